#include "synod/actors/role/user_table.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <doctest/doctest.h>

namespace synod::user_table_test {

TEST_CASE("a user logs in with any of its own passwords") {
  auto abc = user_table::hash("abc"), other = user_table::hash("other");
  CHECK(abc == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"); // FIPS 180-2, appendix B.1
  auto table = user_table::parse("# comment\n\n app read,admin " + abc + "\t" + other + "\r\nlog write " + other, "users");
  REQUIRE(table);
  auto app = table->authenticate("app", abc);
  REQUIRE(app);
  CHECK((app->rights.read && app->rights.admin && !app->rights.write));
  CHECK(table->authenticate("app", other));
  CHECK(!table->authenticate("log", abc));
  CHECK(!table->authenticate("App", abc));
  CHECK(!table->authenticate("app", ""));
}

TEST_CASE("an error in a users file names the line and quotes no password") {
  auto hash = user_table::hash("abc");
  for (auto& line :
       std::vector<std::string>{"b", "b read", "b hunter2", "b read hunter2", "b , " + hash, "b hunter2 " + hash,
                                "b read " + hash + " hunter2", "b read " + hash + "0", "a write " + hash, "b\x01 read " + hash}) {
    auto table = user_table::parse("a read " + hash + "\n" + line, "users");
    REQUIRE_MESSAGE(!table, line);
    CHECK(text_of(table.error()).starts_with("users:2: "));
    CHECK(!text_of(table.error()).contains("hunter2"));
  }
}

TEST_CASE("a denied command includes its subcommands, and changes the fingerprint") {
  auto hash = user_table::hash("abc");
  auto table = user_table::parse("a read,-FLUSHALL,write,-xgroup,-config|set " + hash, "users");
  REQUIRE(table);
  auto rights = table->authenticate("a", hash)->rights;
  for (auto* command : {"flushall", "xgroup|destroy", "config|set"})
    CHECK(rights.denies(command));
  CHECK_FALSE((rights.denies("flushdb") || rights.denies("config|get")));
  CHECK(table->fingerprint() != user_table::parse("a read,write " + hash, "users")->fingerprint());
  CHECK_FALSE(user_table::parse("a read,- " + hash, "users"));
}

TEST_CASE("case, spaces and comments do not change a user") {
  auto hash = user_table::hash("abc");
  auto plain = user_table::parse("a read,write,-del " + hash, "users")->fingerprint();
  for (std::string rights : {"READ,Write,-DEL", "read, write, -del", "read write -del", "read ,write,-del,"})
    CHECK(user_table::parse("a " + rights + " " + hash + " # a read " + hash, "users")->fingerprint() == plain);
}

TEST_CASE("a denial that would deny nothing is refused with its line") {
  auto refusal = [](const std::string& denial, const std::set<std::string>& commands) {
    auto table = user_table::parse("#\na read," + denial + " " + user_table::hash("abc"), "users", commands);
    return table ? "" : text_of(table.error());
  };
  for (std::string denial : {"-@dangerous", "-flush*"})
    CHECK(refusal(denial, {}).starts_with("users:2: '" + denial + "' would deny nothing"));
  CHECK(refusal("-flushal", {"flushall"}).starts_with("users:2: '-flushal' would deny nothing"));
  CHECK(refusal("-FLUSHALL", {"flushall"}).empty());
}

} // namespace synod::user_table_test
