#include "synod/apps/store/gateway/json_arguments.hpp"

#include "apps/store/gateway/connection_fixture.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/capnp_messages.hpp"
#include "synod/apps/library/machine.hpp"

#include <doctest/doctest.h>

#include <map>
#include <set>

namespace synod::json_arguments_test {

namespace {

using std::vector;

struct item {
  std::string name = "tea";
  int8_t count = 1;
  vector<item> parts{};
};

/// Returns the argument that replicas receive for a field of the type `T`, or the error.
template <class T>
std::string translated(std::string_view text, size_t spare_bytes = 1000) try {
  auto words = translate_json_arguments(encoding::facts_of<std::tuple<T>>(), vector<std::string_view>{"name", text}, spare_bytes);
  return words.empty() ? std::string{text} : words[1];
} catch (const decode_error& why) {
  return why.what();
}

template <class T>
bool means(std::string_view text, const T& value) {
  return translated<T>(text) == encoding::to_argument(value);
}

struct tag {
  std::string name;
  vector<int> numbers;
};
struct tags {
  void apply(const tag&) {}
};

struct fixture : test::connection_fixture {
  fixture() { services_.profile.commands = {local_commands(), typed->traits().commands}; }

  state_machine_definition definition = machine<tags>("tags").command<tag>("tag");
  std::unique_ptr<state_machine> typed = definition.make(option_values{definition.options}, 0);
};

} // namespace

TEST_CASE("a JSON argument gets the bytes that a C++ client sends") {
  enum class colour : int8_t { red = -1 };
  using std::chrono::seconds;
  CHECK(means("[]", vector<int>{}));
  CHECK(means(" [-9223372036854775808,\n9223372036854775807] ", vector{INT64_MIN, INT64_MAX}));
  CHECK(means("[18446744073709551615]", std::set{UINT64_MAX}));
  CHECK(means("[-128, 127]", std::array<int8_t, 2>{-128, 127}));
  CHECK(means("[true, false, 1, 0]", vector{true, false, true, false}));
  CHECK(means("[0.1, 2]", vector{0.1, 2.0}));
  CHECK(means(R"([["a\u0000", "é"], []])", vector<vector<std::string>>{{{"a\0", 2}, "é"}, {}}));
  CHECK(means("[-1, 5, 6, []]", std::tuple{colour::red, seconds{5}, std::chrono::sys_seconds{seconds{6}}, std::tuple{}}));
  CHECK(means("[null, 1]", std::optional{vector<std::optional<int>>{{}, 1}}));
  CHECK(means("[[0, null], [1, 7]]", vector<std::variant<std::monostate, int>>{{}, 7}));
  CHECK(means(R"([[1, "one"]])", std::map<int, std::string>{{1, "one"}}));
  CHECK(means(R"({"b": 2, "a": 1})", std::map<std::string, int>{{"a", 1}, {"b", 2}}));
  CHECK(means(R"({"parts": [{"count": 3}, {}], "name": "box"})", item{"box", 1, {{"tea", 3}, {}}}));
}

TEST_CASE("strings and binary arguments stay as they are") {
  CHECK(translated<std::string>("[1]") == "[1]");
  CHECK(translated<std::optional<std::string>>("[1]") == "[1]");
  for (auto& numbers : {vector<int>{}, vector(91, 1), vector(40, 20)})
    CHECK(means(encoding::to_argument(numbers), numbers));
}

TEST_CASE("JSON of 92 bytes never passes for a binary list of 91 elements") {
  auto padding = std::string(88, ' ');
  CHECK(means("[1" + padding + " ]", vector{1}));
  CHECK(translated<vector<int>>("[1" + padding + ",]").starts_with("argument 1: invalid JSON"));
}

TEST_CASE("JSON that does not match its type is refused with the reason") {
  CHECK(translated<vector<int8_t>>("[128]") == "argument 1: expected int8, found 128");
  CHECK(translated<vector<int8_t>>("[-129]") == "argument 1: expected int8, found -129");
  CHECK(translated<vector<uint16_t>>("[65536]") == "argument 1: expected uint16, found 65536");
  CHECK(translated<vector<uint64_t>>("[-1]") == "argument 1: expected uint64, found -1");
  CHECK(translated<vector<uint64_t>>("[18446744073709551616]").starts_with("argument 1: expected uint64"));
  CHECK(translated<vector<int>>("[1.5]") == "argument 1: expected int32, found 1.5");
  CHECK(translated<vector<bool>>("[2]") == "argument 1: expected bool, found 2");
  CHECK(translated<vector<double>>("[1e999]").starts_with("argument 1: invalid JSON"));
  CHECK(translated<vector<std::string>>("[1]") == "argument 1: expected bytes, found 1");
  CHECK(translated<std::set<int>>("{}") == "argument 1: expected set(int32), found an object");
  CHECK(translated<std::array<int, 2>>("[1]") == "argument 1: expected array2(int32), found an array of length 1");
  CHECK(translated<std::variant<int>>("[1, 1]").starts_with("argument 1: expected variant"));
  CHECK(translated<item>(R"({"nmae": ""})") == "argument 1: the struct has no field 'nmae'");
  CHECK(translated<vector<message<schema::Reply>>>(R"([""])").ends_with("has no JSON form"));
}

TEST_CASE("the size and depth of JSON arguments are limited") {
  CHECK(translated<vector<int>>("[" + std::string(max_json_argument_bytes, ' ') + "]").ends_with("limit of 1 MiB"));
  CHECK(translated<vector<double>>("[0.1]", 5).ends_with("command-limit"));
  CHECK(translated<vector<double>>("[0.1]", 6) == encoding::to_argument(vector{0.1}));
  std::string opening, closing;
  for (int i = 0; i < 50'000; ++i) {
    opening += R"({"parts":[)";
    closing += "]}";
  }
  CHECK(translated<item>(opening + closing).ends_with("are nested"));
}

TEST_CASE_FIXTURE(fixture, "a connection submits each command with its own translated arguments, also after a wait") {
  services_.full = true;
  say("TAG [0] [1,2]\r\nTAG b [3]");
  services_.full = false;
  subject.resume();
  CHECK(submitted(0) == "decide TAG [0] \2\2\4");
  CHECK(submitted(1) == "decide TAG b \1\6");
}

TEST_CASE_FIXTURE(fixture, "a transaction queues translated arguments, and is discarded after invalid JSON") {
  say("MULTI");
  CHECK(say("TAG a [1]") == "+QUEUED\r\n");
  CHECK(subject.view().queue.commands().at(0).args.at(2) == "\1\2");
  CHECK(say("TAG a [1").starts_with("-ERR cannot decode the command: argument 2: invalid JSON"));
  CHECK(say("EXEC").starts_with("-EXECABORT"));
  CHECK(services_.all.empty());
}

} // namespace synod::json_arguments_test
