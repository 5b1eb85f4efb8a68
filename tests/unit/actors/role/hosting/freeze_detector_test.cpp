#include "synod/actors/role/hosting/freeze_detector.hpp"

#include <doctest/doctest.h>

namespace synod::freeze_detector_test {

using namespace std::chrono_literals;

constexpr freeze_detector::time_point start{1h};

TEST_CASE("neither an idle loop nor a slightly late timer is a freeze") {
  freeze_detector subject;
  CHECK(subject.frozen_time(start) == 0ms);
  subject.expect(start + 1min);
  CHECK(subject.resume(start + 1min + freeze_detector::tolerance) == 0ms);
}

TEST_CASE("a freeze counts before the loop has run its timers, and only once") {
  freeze_detector subject;
  subject.expect(start);
  auto now = start + freeze_detector::tolerance + 4s;
  subject.expect(now);
  CHECK(subject.frozen_time(now) == 4s);
  CHECK(subject.resume(now) == 4s);
  CHECK(subject.frozen_time(now + 1s) == 4s);
}

} // namespace synod::freeze_detector_test
