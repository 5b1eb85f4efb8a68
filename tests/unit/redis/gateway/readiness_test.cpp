#include "synod/actors/redis/gateway/readiness.hpp"

#include <doctest/doctest.h>

namespace synod::readiness_test {

TEST_CASE("a gateway that is cut off disconnects its clients twice, and then refuses commands") {
  readiness subject;
  builder<schema::Health> health;
  health->setIsCutOff(true);
  using action = readiness::action;
  CHECK(subject.on_health({}) == action::none);
  for (auto expected : {action::disconnect_all, action::disconnect_writers, action::disconnect_writers, action::disconnect_all}) {
    CHECK_FALSE(subject.refuses_commands());
    CHECK(subject.on_health(health->asReader()) == expected);
  }
  CHECK(subject.refuses_commands());
  CHECK(subject.on_health(health->asReader()) == action::disconnect_refused);
  CHECK(subject.on_health({}) == action::resume);
}

TEST_CASE("after a freeze, a gateway waits while closed connections arrive, but not for ever") {
  using namespace std::chrono_literals;
  for (auto [arrivals, expected] : {std::pair{0ms, 200ms}, {1000ms, 1200ms}, {9000ms, 3200ms}}) {
    readiness subject;
    const readiness::time_point resumed{1h};
    auto now = resumed;
    for (subject.on_tick(now, false); subject.is_resuming(now); subject.on_tick(now += 100ms, false))
      if (now - resumed < arrivals)
        subject.on_end_of_input();
    CHECK(now - resumed == expected);
  }
}

TEST_CASE("after a freeze, a gateway waits until its backlog has been empty once, but not for ever") {
  using namespace std::chrono_literals;
  for (auto [empty_at, expected] : {std::pair{0s, 200ms}, {9s, 9200ms}, {60s, 30200ms}}) {
    readiness subject;
    const readiness::time_point resumed{1h};
    auto now = resumed - 100ms;
    while (subject.is_resuming(now)) {
      now += 100ms;
      subject.on_tick(now, now - resumed != empty_at);
    }
    CHECK(now - resumed == expected);
  }
}

} // namespace synod::readiness_test
