#include "redis/gateway/connection_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::connection_login_test {

namespace {

struct fixture : test::connection_fixture {
  fixture() { set_user("read,write"); }

  /// Returns whether the connection may stay open.
  bool set_user(const std::string& rights, const char* password = "right") {
    services_.known_users = *user_table::parse("app " + rights + " " + user_table::hash(password), "users");
    return subject.renew_login(*services_.known_users);
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "before a login, every command except AUTH, HELLO, RESET and QUIT is refused") {
  for (auto& each : services_.table) {
    std::string line = each.spec.name;
    if (line == "auth" || line == "hello" || line == "reset" || line == "quit")
      continue;
    for (int i = 1; i < std::abs(each.spec.arity); ++i)
      line += " help";
    CHECK_MESSAGE(say(line).ends_with("NOAUTH Authentication required.\r\n"), line);
  }
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "a transaction fails if its user has lost a right since the commands were queued") {
  CHECK(say("AUTH app right\r\nMULTI\r\nSET a 1") == "+OK\r\n+OK\r\n+QUEUED\r\n");
  CHECK(set_user("read"));
  CHECK(say("EXEC").starts_with("-EXECABORT Transaction discarded because of: NOPERM"));
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "a login ends when its password is deleted") {
  CHECK(say("AUTH app right") == "+OK\r\n");
  CHECK(!set_user("read,write", "new"));
  CHECK(say("GET a").starts_with("-NOAUTH"));
}

TEST_CASE_FIXTURE(fixture, "the time to log in starts again when RESET ends a login") {
  constexpr std::chrono::seconds limit{30};
  auto later = connection::time_point{} + 2 * limit;
  say("AUTH app wrong\r\nRESET");
  CHECK(!subject.is_late_to_log_in({}, limit));
  CHECK(subject.is_late_to_log_in(later, limit));
  say("AUTH app right\r\nRESET");
  CHECK(subject.awaits_login());
  CHECK(!subject.is_late_to_log_in(services_.now(), limit));
  CHECK(subject.is_late_to_log_in(services_.now() + 2 * limit, limit));
}

} // namespace synod::connection_login_test
