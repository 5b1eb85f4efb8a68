#include "synod/actors/redis/gateway/majority_watch.hpp"

#include <doctest/doctest.h>

namespace synod::majority_watch_test {

using namespace std::chrono_literals;

constexpr std::chrono::steady_clock::time_point start{1h};

TEST_CASE("the majority is lost after a timeout and five silent seconds, and is back with the next reply") {
  majority_watch subject{1s};
  subject.on_reply(start);
  CHECK_FALSE(subject.is_lost(start + 1min));
  subject.on_timeout(start + 1s);
  CHECK(subject.start_probe(start + 1s));
  CHECK_FALSE(subject.start_probe(start + 1499ms));
  CHECK_FALSE(subject.is_lost(start + 4999ms));
  CHECK(subject.is_lost(start + 5s));
  subject.on_reply(start + 6s);
  CHECK_FALSE(subject.is_lost(start + 6s));
}

} // namespace synod::majority_watch_test
