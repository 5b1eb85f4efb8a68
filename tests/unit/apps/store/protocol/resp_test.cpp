#include "synod/apps/store/protocol/resp.hpp"

#include "synod/messages/message.hpp"

#include <doctest/doctest.h>

#include <random>

namespace synod::resp_test {

using namespace std::string_literals;
using resp::parser;

namespace {

using command = std::vector<std::string>;

/// Feeds `bytes` in chunks and returns the commands. An error is returned as {"error", text}.
std::vector<command> parse(const std::string& bytes, size_t chunk_bytes = SIZE_MAX, size_t limit = 1000) {
  parser subject{{limit}};
  std::vector<command> found;
  for (size_t i = 0; i < bytes.size();) {
    auto size = std::min(chunk_bytes, bytes.size() - i);
    subject.feed(std::string_view{bytes}.substr(i, size));
    i += size;
    for (auto next = subject.next(); next != parser::outcome::incomplete; next = subject.next()) {
      if (next == parser::outcome::command)
        found.emplace_back(subject.arguments().begin(), subject.arguments().end());
      else
        found.push_back({"error", subject.error()});
      if (next == parser::outcome::broken)
        return found;
    }
  }
  return found;
}

std::string array(const command& args) {
  std::string bytes = "*" + std::to_string(args.size()) + "\r\n";
  for (auto& word : args)
    bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
  return bytes;
}

std::string error_of(const std::string& bytes) {
  auto found = parse(bytes);
  return found.size() == 1 && found[0][0] == "error" ? found[0][1] : "no error";
}

} // namespace

TEST_CASE("commands are parsed for every chunk size") {
  const std::vector<command> sent{{"SET", "k", "v"}, {"GET", std::string("bin\0\r\nary", 9)}, {"PING"}, {"SET", "", ""}};
  std::string bytes;
  for (auto& each : sent)
    bytes += array(each);
  for (size_t chunk_bytes = 1; chunk_bytes <= bytes.size(); ++chunk_bytes)
    CHECK(parse(bytes, chunk_bytes) == sent);
}

TEST_CASE("inline commands are split at blanks, with quotes as in redis-cli") {
  CHECK(parse("PING\r\n") == std::vector<command>{{"PING"}});
  CHECK(parse("  SET  k \"a b\\x41\\n\"\n") == std::vector<command>{{"SET", "k", "a bA\n"}});
  CHECK(parse("ECHO 'it\\'s'\r\n") == std::vector<command>{{"ECHO", "it's"}});
  CHECK(parse("\r\n\r\nPING\r\n") == std::vector<command>{{"PING"}});
  CHECK(error_of("SET k \"open\r\n") == "Protocol error: unbalanced quotes in request");
  CHECK(error_of("SET \"a\"b\r\n") == "Protocol error: unbalanced quotes in request");
  CHECK(error_of("SET 'a\0'\r\n"s) == "Protocol error: unbalanced quotes in request");
  CHECK(parse("SET k he\"llo\"\r\n") == std::vector<command>{{"SET", "k", "hello"}});
  CHECK(parse("SET k a\"b c\"\r\n") == std::vector<command>{{"SET", "k", "ab c"}});
  CHECK(parse("SET k '' a\vb\r\n") == std::vector<command>{{"SET", "k", "", "a\vb"}});
  CHECK(parse("\vECHO \"\\q\\x4\\\"\"\r\n") == std::vector<command>{{"ECHO", "qx4\""}});
}

TEST_CASE("protocol errors have Redis's texts") {
  CHECK(error_of("*x\r\n") == "Protocol error: invalid multibulk length");
  CHECK(error_of("*2147483648\r\n") == "Protocol error: invalid multibulk length");
  CHECK(error_of("*01\r\n") == "Protocol error: invalid multibulk length");
  CHECK(error_of("*\r\n") == "Protocol error: invalid multibulk length");
  CHECK(error_of("*1\r\n$04\r\n") == "Protocol error: invalid bulk length");
  CHECK(parse("*1\r\nx").empty()); // The line is incomplete.
  CHECK(error_of("*99999999999999999999\r\n") == "Protocol error: invalid multibulk length");
  CHECK(error_of("*1\r\n$-1\r\n") == "Protocol error: invalid bulk length");
  CHECK(error_of("*1\r\n$536870913\r\n") == "Protocol error: invalid bulk length");
  CHECK(error_of("*1\r\n$abc\r\n") == "Protocol error: invalid bulk length");
  CHECK(error_of("*1\r\n:5\r\n") == "Protocol error: expected '$', got ':'");
  CHECK(error_of(std::string(70000, 'x')) == "Protocol error: too big inline request");
  CHECK(error_of("*" + std::string(70000, '1')) == "Protocol error: too big mbulk count string");
  CHECK(error_of("*1\r\n$" + std::string(70000, '1')) == "Protocol error: too big bulk count string");
}

TEST_CASE("empty and negative arrays are skipped") {
  CHECK(parse("*0\r\n*-1\r\n*-10\r\nPING\r\n") == std::vector<command>{{"PING"}});
}

TEST_CASE("a command above the limit is skipped, and the next command is parsed") {
  auto bytes = array({"SET", "k", std::string(5000, 'x')}) + array({"PING"});
  for (size_t chunk_bytes : {size_t{1}, size_t{100}, bytes.size()}) {
    auto found = parse(bytes, chunk_bytes);
    REQUIRE(found.size() == 2);
    CHECK(found[0][1].contains("larger than the limit of 1000 bytes"));
    CHECK(found[1] == command{"PING"});
  }
}

TEST_CASE("a command with very many arguments is too large, but no protocol error") {
  auto bytes = "*1048577\r\n" + std::string{"$1\r\nx\r\n"};
  for (int i = 0; i < 1048576; ++i)
    bytes += "$1\r\nx\r\n";
  auto found = parse(bytes + array({"PING"}));
  REQUIRE(found.size() == 2);
  CHECK(found[0][1].contains("larger than the limit"));
  CHECK(found[1] == command{"PING"});
}

TEST_CASE("a parser holds no more than one command") {
  parser subject{{1000}};
  subject.feed("*2\r\n$400000000\r\n");
  for (int i = 0; i < 1000; ++i) {
    subject.feed(std::string(10000, 'x'));
    CHECK(subject.next() == parser::outcome::incomplete);
    REQUIRE(subject.buffered_bytes() < 20000);
  }
}

TEST_CASE("random bytes give the same result for any chunk size") {
  std::mt19937 random{1};
  const std::string alphabet = "*$:+-0123456789\r\n\"'\\x ab";
  for (int run = 0; run < 20000; ++run) {
    std::string bytes;
    for (auto size = random() % 60; bytes.size() < size;)
      bytes += alphabet[random() % alphabet.size()];
    auto whole = parse(bytes);
    REQUIRE(parse(bytes, 1 + random() % 5) == whole);
  }
}

TEST_CASE("replies are written in the version of the connection") {
  auto written = [](int version, auto write) {
    std::string bytes;
    resp::writer out{bytes, version};
    write(out);
    return bytes;
  };
  CHECK(written(2, [](auto& out) { out.nil(); }) == "$-1\r\n");
  CHECK(written(3, [](auto& out) { out.nil(); }) == "_\r\n");
  CHECK(written(2, [](auto& out) { out.no_array(); }) == "*-1\r\n");
  CHECK(written(3, [](auto& out) { out.map(2); }) == "%2\r\n");
  CHECK(written(2, [](auto& out) { out.map(2); }) == "*4\r\n");
  CHECK(written(2, [](auto& out) { out.error("ERR a\r\n+b"); }) == "-ERR a  +b\r\n");
  builder<schema::Reply> reply;
  auto list = reply->initArray(3);
  list[0].setInteger(-5);
  list[1].setBulk(as_data("x"));
  auto built = reply.finish();
  CHECK(written(2, [&](auto& out) { out.reply(*built); }) == "*3\r\n:-5\r\n$1\r\nx\r\n$-1\r\n");
}

TEST_CASE("a writer stops one byte after its limit") {
  std::string bytes = "1234";
  resp::writer out{bytes, 2, 20};
  out.bulk("abcde"); // 11 bytes
  CHECK_FALSE(out.full());
  out.in_version(3).status("123456");
  CHECK(out.full());
  CHECK(bytes.size() == 21);
  out.error("more");
  CHECK(bytes == "1234$5\r\nabcde\r\n+12345");
}

TEST_CASE("a parser frees its buffers after a large command") {
  std::string many = "*60000\r\n";
  for (int i = 0; i < 60000; ++i)
    many += "$0\r\n\r\n";
  for (auto& large : {"*1\r\n$900000\r\n" + std::string(900'000, 'x') + "\r\n", many})
    for (auto* next : {"", "PING\r\nPI"}) {
      resp::parser subject{{1u << 20}};
      subject.feed(large);
      REQUIRE(subject.next() == resp::parser::outcome::command);
      CHECK(subject.held_bytes() > 800'000);
      subject.feed(next);
      auto follows = *next != '\0';
      CHECK(subject.next() == (follows ? resp::parser::outcome::command : resp::parser::outcome::incomplete));
      CHECK(subject.held_bytes() < 100'000);
    }
}

TEST_CASE("a parser frees the commands of a pipeline, even if each part of the input ends within a command") {
  resp::parser subject{{1u << 20}};
  subject.feed("*2\r\n$4\r\nECHO\r\n$50000\r\n");
  for (int i = 0; i < 100; ++i) {
    REQUIRE(subject.next() == resp::parser::outcome::incomplete);
    subject.feed(std::string(50'000, 'x') + "\r\n*2\r\n$4\r\nECHO\r\n$50000\r\n");
    REQUIRE(subject.next() == resp::parser::outcome::command);
  }
  CHECK(subject.held_bytes() < 200'000);
}

TEST_CASE("the length of an argument takes no memory before its bytes arrive") {
  resp::parser subject{{32u << 20}};
  subject.feed("*1\r\n$30000000\r\nstart");
  CHECK(subject.next() == resp::parser::outcome::incomplete);
  CHECK(subject.held_bytes() < 1000);
}

TEST_CASE("an inline command has the limits of other commands") {
  auto outcome_of = [](const std::string& bytes, bool awaits_login) {
    resp::parser subject{{20'000}};
    subject.awaits_login(awaits_login);
    subject.feed(bytes);
    return subject.next();
  };
  using outcome = resp::parser::outcome;
  CHECK(outcome_of("a b c d e f g h i j\n", true) == outcome::command);
  CHECK(outcome_of("a b c d e f g h i j k\n", true) == outcome::broken);
  CHECK(outcome_of(std::string(17'000, 'a'), true) == outcome::broken);
  CHECK(outcome_of(std::string(17'000, 'a') + "\n", true) == outcome::broken);
  CHECK(outcome_of(std::string(17'000, 'a') + "\n", false) == outcome::command);
  CHECK(outcome_of(std::string(20'000, 'a') + "\n", false) == outcome::too_large);
}

TEST_CASE("the words of an inline command are freed while the next command is incomplete") {
  resp::parser subject{{}};
  std::string line;
  for (int i = 0; i < 32'000; ++i)
    line += "a ";
  subject.feed(line + "\nx");
  CHECK(subject.next() == resp::parser::outcome::command);
  CHECK(subject.next() == resp::parser::outcome::incomplete);
  CHECK(subject.held_bytes() < 2 * line.size());
}

TEST_CASE("a command with one wrong byte gives the same result whole and byte by byte") {
  auto valid = array({"SET", "", "0123456789"}) + array({"PING"});
  for (size_t limit : {60, 61})
    for (size_t i = 0; i < valid.size(); ++i)
      for (auto byte : "*$-/019:\r\n\xff")
        for (size_t replaced : {0, 1}) {
          auto bytes = std::string{valid}.replace(i, replaced, 1, byte);
          REQUIRE(parse(bytes, SIZE_MAX, limit) == parse(bytes, 1, limit));
        }
  CHECK(error_of("*1\r\n$18446744073709551617\r\nx\r\n") == "Protocol error: invalid bulk length");
}

} // namespace synod::resp_test
