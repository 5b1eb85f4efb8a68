#include "synod/apps/library/roles/timer_queue.hpp"

#include <doctest/doctest.h>

namespace synod::timer_queue_test {

using namespace std::chrono_literals;

constexpr timer_queue::time_point start{};

TEST_CASE("timers expire by their deadlines, and equal ones in the order of their creation") {
  timer_queue subject;
  std::string order;
  subject.add(start + 2s, {}, [&] { order += "b"; });
  subject.add(start + 2s, {}, [&] { order += "c"; });
  subject.add(start + 1s, {}, [&] { order += "a"; });
  subject.cancel(subject.add(start + 1s, {}, [&] { order += "x"; }));
  CHECK(!subject.take(start + 999ms));
  while (auto due = subject.take(start + 2s))
    (*due)();
  CHECK(order == "abc");
  CHECK(subject.size() == 0);
}

TEST_CASE("a periodic timer skips missed calls, and keeps its phase") {
  timer_queue subject;
  subject.add(start + 1s, 1s, [] {});
  CHECK(subject.take(start + 3500ms));
  CHECK(subject.next_deadline() == start + 4s);
}

} // namespace synod::timer_queue_test
