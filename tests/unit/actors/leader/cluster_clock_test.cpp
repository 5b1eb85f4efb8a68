#include "synod/actors/leader/cluster_clock.hpp"
#include "synod/messages/message.hpp"

#include <doctest/doctest.h>

namespace synod::cluster_clock_test {

using std::chrono::milliseconds;

namespace {

using time_point = cluster_clock::time_point;

constexpr time_point now{std::chrono::hours{5}};

struct fixture {
  /// Returns the cluster time, and checks that it is a single value.
  std::optional<int64_t> time(int64_t local_ms, time_point when = now) {
    auto found = subject.median(local_ms, when);
    CHECK((!found || found->at_least == found->at_most));
    return found ? std::optional{found->at_least} : std::nullopt;
  }

  cluster_clock subject{1, configuration{node_set{}, node_set{}, node_set{1, 2, 3}}, milliseconds{1000}};
};

using interval = cluster_clock::interval;

} // namespace

TEST_CASE_FIXTURE(fixture, "the cluster time is the median of three clocks, whichever is wrong") {
  subject.note(2, 10'000, now);
  subject.note(3, 10'010, now);
  CHECK(time(10'005) == 10'005);
  CHECK(time(99'000) == 10'010);
  CHECK(time(1) == 10'000);
  subject.note(2, 77'000, now);
  CHECK(time(10'005) == 10'010);
  CHECK(time(10'020) == 10'020);
}

TEST_CASE_FIXTURE(fixture, "two of three clocks give an interval, and one gives no cluster time") {
  CHECK_FALSE(time(10'000));
  subject.note(2, 12'000, now);
  CHECK(subject.median(10'000, now) == interval{10'000, 12'000});
  CHECK(subject.median(99'000, now) == interval{12'000, 99'000});
}

TEST_CASE_FIXTURE(fixture, "readings advance with the steady clock") {
  subject.note(2, 10'000, now);
  subject.note(3, 10'000, now);
  CHECK(time(99'000, now + milliseconds{2500}) == 12'500);
  subject.note(3, 80'000, now + milliseconds{2500}); // A higher reading replaces the previous one.
  CHECK(time(99'000, now + milliseconds{2500}) == 80'000);
}

TEST_CASE_FIXTURE(fixture, "a lower reading counts only after the sample window") {
  subject.note(2, 10'000, now);
  subject.note(3, 10'000, now);
  auto later = now + milliseconds{4000};
  subject.note(2, 10'000, later);
  CHECK(time(99'000, later) == 14'000);
  later = now + milliseconds{6000};
  subject.note(2, 10'000, later); // The clock has jumped back.
  CHECK(time(1, later) == 10'000);
}

TEST_CASE_FIXTURE(fixture, "old readings are ignored, and without a quorum the median is extrapolated") {
  subject.note(2, 10'000, now);
  subject.note(3, 10'000, now + std::chrono::seconds{5});
  CHECK(time(99'000, now + std::chrono::seconds{10}) == 20'000);
  CHECK(subject.median(1, now + std::chrono::seconds{12}) == interval{1, 17'000});
  subject.note(2, 19'000, now + std::chrono::seconds{12});
  CHECK(time(17'000, now + std::chrono::seconds{12}) == 17'000);
  CHECK(time(99'000, now + std::chrono::hours{1}) == 17'000 + 3'588'000);
}

TEST_CASE_FIXTURE(fixture, "the first cluster time may use old readings") {
  cluster_clock elsewhere{9, configuration{node_set{}, node_set{}, node_set{1, 2, 3}}, milliseconds{1000}};
  elsewhere.note(1, 10'000, now);
  elsewhere.note(2, 40'000, now + std::chrono::seconds{30});
  CHECK(elsewhere.median(5000, now + std::chrono::seconds{30}) == interval{40'000, 40'000});
}

TEST_CASE_FIXTURE(fixture, "readings of zero, of the local node and of nodes without an acceptor are ignored") {
  subject.note(7, 1, now);
  subject.note(1, 1, now);
  subject.note(3, 0, now);
  CHECK_FALSE(time(10'000));
  subject.note(2, 12'000, now);
  CHECK(subject.median(10'000, now) == interval{10'000, 12'000});
  cluster_clock elsewhere{9, configuration{node_set{}, node_set{}, node_set{1, 2, 3}}, milliseconds{1000}};
  elsewhere.note(1, 10'000, now);
  CHECK_FALSE(elsewhere.median(5000, now));
  elsewhere.note(2, 10'000, now);
  CHECK(elsewhere.median(5000, now) == interval{10'000, 10'000});
}

TEST_CASE_FIXTURE(fixture, "a node alone is its own majority") {
  cluster_clock alone{1, configuration{node_set{}, node_set{}, node_set{1}}, milliseconds{1000}};
  CHECK(alone.median(10'000, now) == interval{10'000, 10'000});
}

TEST_CASE_FIXTURE(fixture, "a wrong local clock is reported once, and so is its correction") {
  CHECK_FALSE(subject.check_local_clock(10'000, now));
  subject.set_from_leader({10'000, 10'100}, now);
  for (auto wrong : {11'500, 8500}) {
    CHECK_FALSE(subject.check_local_clock(10'900, now));
    CHECK(subject.check_local_clock(wrong, now) == true);
    CHECK_FALSE(subject.check_local_clock(wrong, now));
    CHECK(subject.check_local_clock(10'000, now) == false);
  }
  CHECK(subject.check_local_clock(99'000, now) == true);
  // The cluster time is too old for a comparison.
  CHECK_FALSE(subject.check_local_clock(10'000, now + std::chrono::minutes{1}));
}

TEST_CASE("an unknown cluster time stays unknown in a message") {
  builder<schema::ClusterTime> built;
  write(std::nullopt, *built);
  CHECK_FALSE(interval_of(*built));
  write(interval{5, 7}, *built);
  CHECK(interval_of(*built) == interval{5, 7});
}

} // namespace synod::cluster_clock_test
