#include "synod/actors/replica/comparison/comparison_schedule.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::state_comparison_test {

namespace {

using verdict = state_comparison::verdict;
using mark = comparison_schedule::mark;
using namespace std::chrono_literals;

constexpr state_digest own{10, 1, 100}, other{10, 1, 200}, third{10, 1, 300};

/// Returns the verdict of node 0. Nodes 1, 2 and so on have the digests in `reports`.
verdict judged(const node_set& replicas, std::initializer_list<state_digest> reports) {
  state_comparison subject, peer;
  subject.set_own(own);
  node_id node = 0;
  for (auto& digest : reports) {
    peer.set_own(digest);
    subject.on_report(*peer.report(++node));
  }
  return subject.judge(replicas, 0);
}

} // namespace

TEST_CASE("the stored digest of another node is refused, but its quarantine stays") {
  simulation::simulated_disk device{1, 0};
  auto files = device.plug();
  REQUIRE(!files->make_directory("/replica"));
  state_comparison stored;
  stored.set_own(own);
  REQUIRE(!write_in_place(*files, digest_path("/replica"), stored.report(1).content()));
  CHECK(read_comparison(*files, "/replica", 1)->own() == own);
  CHECK(read_comparison(*files, "/replica", 2).error() == caf::sec::invalid_argument);
  stored.quarantine();
  REQUIRE(!write_in_place(*files, digest_path("/replica"), stored.report(1).content()));
  CHECK(read_comparison(*files, "/replica", 2)->is_quarantined());
}

TEST_CASE("a replica is outvoted only by equal digests of a majority of all replicas") {
  CHECK(judged({0, 1, 2}, {other, other}) == verdict::outvoted);
  CHECK(judged({0, 1, 2}, {other}) == verdict::disputed);
  CHECK(judged({0, 1, 2}, {other, third}) == verdict::disputed);
  CHECK(judged({0, 1, 2}, {other, own}) == verdict::agreed);
  CHECK(judged({0, 1}, {other}) == verdict::disputed);
  CHECK(judged({0, 1, 2, 3}, {other, other}) == verdict::disputed);
  CHECK(judged({0, 1, 2, 3, 4}, {other, other}) == verdict::disputed);
  CHECK(judged({0, 1, 2, 3, 4}, {own}) == verdict::agreed);
}

TEST_CASE("digests of other slots, of other formats and of non-members do not count") {
  constexpr state_digest later{11, 1, 200}, other_format{10, 2, 200};
  CHECK(judged({0, 1, 2}, {later, later}) == verdict::none);
  CHECK(judged({0, 1, 2}, {other_format, other_format}) == verdict::none);
  CHECK(judged({0, 3, 4}, {other, other}) == verdict::none);
}

TEST_CASE("a routine comparison waits for its interval and for a snapshot, but for at most an hour") {
  comparison_schedule::time_point start{1h};
  comparison_schedule subject{10min, start};
  CHECK(subject.next(false, start) == mark::NONE);
  CHECK(subject.next(true, start) == mark::ROUTINE);
  subject.on_proposed(start);
  CHECK(subject.next(true, start + 9min) == mark::NONE);
  CHECK(subject.next(true, start + 10min) == mark::ROUTINE);
  CHECK(subject.next(false, start + 59min) == mark::NONE);
  CHECK(subject.next(false, start + 1h) == mark::ROUTINE);
}

TEST_CASE("a large state is compared less often, but daily unless the interval is longer") {
  auto is_due_after = [](std::chrono::hours pause, uint64_t mebibytes, std::chrono::minutes interval = 10min) {
    comparison_schedule::time_point start{1h};
    comparison_schedule subject{interval, start};
    subject.set_snapshot_bytes(mebibytes << 20);
    return !subject.needs_batch(start + pause - 1s) && subject.needs_batch(start + pause);
  };
  CHECK(is_due_after(1h, 256));
  CHECK(is_due_after(4h, 1024));
  CHECK(is_due_after(24h, 100'000));
  CHECK(is_due_after(48h, 1, 48h));
}

TEST_CASE("a repeated request causes one comparison, also without routine comparisons") {
  comparison_schedule::time_point start{1h};
  comparison_schedule subject{0ms, start};
  CHECK(subject.next(true, start + 48h) == mark::NONE);
  CHECK(subject.request(5));
  CHECK(subject.next(false, start) == mark::REQUESTED);
  subject.on_started(6, start);
  CHECK_FALSE(subject.request(5));
  CHECK(subject.next(false, start) == mark::NONE);
  CHECK(subject.request(6));
}

} // namespace synod::state_comparison_test
