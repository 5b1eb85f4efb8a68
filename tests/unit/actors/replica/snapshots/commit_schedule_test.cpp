#include "synod/actors/replica/snapshots/commit_schedule.hpp"

#include <doctest/doctest.h>

namespace synod::commit_schedule_test {

constexpr uint64_t mebibyte = 1u << 20, max_work = std::chrono::nanoseconds{commit_schedule::max_work}.count();

struct fixture {
  void commit(slot_number slot_out) {
    subject.on_committed({slot_out, subject.next_points(slot_out), std::string(mark_bytes, 'm'), directory_bytes});
  }

  commit_schedule subject{64 * mebibyte};
  uint64_t mark_bytes = 1000, directory_bytes = 400 * mebibyte;
};

TEST_CASE_FIXTURE(fixture, "a commit is due after enough work or bytes, and a large mark raises both limits") {
  commit(1);
  subject.performed(16 * mebibyte - 1, max_work - 1);
  CHECK_FALSE(subject.is_due(2));
  SUBCASE("work") {
    subject.performed(0, 1);
  }
  SUBCASE("bytes") {
    subject.performed(1, 0);
  }
  CHECK(subject.is_due(3));
  mark_bytes = 20 * mebibyte;
  commit(3);
  subject.performed(32 * mebibyte, 4 * max_work);
  CHECK_FALSE(subject.is_due(4));
}

TEST_CASE_FIXTURE(fixture, "retention points are a quarter of the directory apart, within limits") {
  uint64_t distance = 100;
  SUBCASE("a small directory") {
    directory_bytes = mebibyte, distance = 64;
  }
  SUBCASE("a large directory") {
    directory_bytes = 10'000 * mebibyte, distance = 256;
  }
  SUBCASE("in between") {}
  commit(1);
  for (slot_number slot_out = 2; slot_out <= 2 * distance + 50; ++slot_out) {
    subject.performed(mebibyte, 0);
    if (subject.is_due(slot_out))
      commit(slot_out);
  }
  CHECK(subject.latest().points.older == distance + 1);
  CHECK(subject.latest().points.newer == 2 * distance + 1);
}

TEST_CASE_FIXTURE(fixture, "many small slots bring the next retention point closer") {
  commit(1);
  subject.performed(64 * mebibyte, 0);
  CHECK(subject.next_points(commit_schedule::max_point_slots).newer == 1);
  CHECK(subject.next_points(commit_schedule::max_point_slots + 1).newer > 1);
}

TEST_CASE_FIXTURE(fixture, "a wanted retention point is set once, when its slot is reached") {
  commit(1);
  subject.want_point(5);
  CHECK_FALSE(subject.is_due(4));
  CHECK(subject.is_due(5));
  commit(5);
  CHECK(subject.latest().points.newer == 5);
  CHECK_FALSE(subject.is_due(6));
}

} // namespace synod::commit_schedule_test
