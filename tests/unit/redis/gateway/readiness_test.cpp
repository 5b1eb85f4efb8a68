#include "synod/actors/redis/gateway/readiness.hpp"

#include <doctest/doctest.h>

namespace synod::readiness_test {

using namespace std::chrono_literals;

constexpr std::chrono::steady_clock::time_point start{1h};

TEST_CASE("clients are dismissed once when a ready node stays unready") {
  readiness subject{{1, {}}, 5s};
  builder<schema::Health> health;
  health->setNoReads("no majority");
  auto unready = health.finish();
  CHECK_FALSE(subject.on_health({}, start, 1));
  for (auto passed : {1s, 2s, 3s, 4s})
    CHECK(subject.on_health(*unready, start + passed, 1) == (passed == 3s));
  CHECK(subject.stays_unready());
  subject.on_health({}, start + 5s, 1);
  CHECK_FALSE(subject.stays_unready());
}

} // namespace synod::readiness_test
