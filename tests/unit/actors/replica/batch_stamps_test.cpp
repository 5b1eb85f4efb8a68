#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "synod/actors/replica/batch_stamps.hpp"

#include "synod/actors/role/machine/machine_wrapper.hpp"

#include <doctest/doctest.h>

namespace synod::batch_stamps_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

constexpr cluster_version none{}, first{1, 1}, second{1, 2}, third{2, 3};

struct fixture : actor_world {
  batch_stamps::stamp stamp_under(cluster_version in_use) {
    state.version = in_use;
    time_source.on_cluster_time(5000, 5000, start);
    return subject.next(0, false, start).value();
  }
  bool raise_to(cluster_version version) {
    builder<schema::Raise> request;
    version.write(*request);
    request->setConfiguration(state.members.latest().number());
    return subject.on_request(request->asReader());
  }

  caf::actor_clock::time_point start{1h};
  replicated_state state = fresh();
  comparison_schedule schedule{0ms, start};
  log_clock time_source;
  batch_stamps subject{state, time_source, schedule, third, [] { return uint64_t{7}; }};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a requested comparison needs one batch, which waits for cluster time") {
  CHECK(subject.on_request(schema::Compare::Reader{}));
  CHECK_FALSE(subject.next(0, false, start).has_value());
  time_source.on_cluster_time(5000, 5000, start);
  auto stamp = subject.next(0, false, start).value();
  CHECK(stamp.time == 5000);
  CHECK(stamp.needs_batch);
  subject.on_proposed(stamp, start);
  CHECK_FALSE(subject.next(0, false, start)->needs_batch);
}

TEST_CASE_FIXTURE(fixture, "only the first batch of a cluster has a hash key, if its state machine wants one") {
  struct with_hashes final : machine_wrapper, machine_hashing {
    using machine_wrapper::machine_wrapper;
    machine_traits traits() override { return {.hashing = this}; }
    void use_hash_key(hash_key) override {}
  };
  CHECK_FALSE(stamp_under(none).key_for_hashes.is_set());
  state.machine = std::make_unique<with_hashes>(std::move(state.machine).release());
  batch_stamps keyed{state, time_source, schedule, third, [] { return uint64_t{7}; }};
  CHECK(keyed.next(0, false, start).value().key_for_hashes == hash_key{7, 7});
  state.version = first;
  CHECK_FALSE(keyed.next(0, false, start).value().key_for_hashes.is_set());
}

TEST_CASE_FIXTURE(fixture, "batches have no engine until a majority of the replicas has the same one") {
  struct with_engine : machine_wrapper {
    using machine_wrapper::machine_wrapper;
    machine_traits traits() override { return {.engine = {"abacus", 1}}; }
  };
  state.machine = std::make_unique<with_engine>(std::move(state.machine).release());
  state.members = configurations{configuration{node_set{1, 2, 3}, node_set{1}, node_set{1}}};
  time_source.on_cluster_time(5000, 5000, start);
  subject.on_peer(2, third, 2);
  auto waits = [&] { return subject.awaits_engine() && subject.next(0, false, start + 1h).value().engine == engine_choice{}; };
  CHECK(waits());
  subject.on_peer(3, third, 2);
  CHECK(subject.next(0, false, start + 1h).value().engine == engine_choice{1, 2});
  subject.on_peer(3, {});
  CHECK(waits());
  subject.on_peer(3, third, 3);
  CHECK(waits());
  subject.on_peer(2, {});
  subject.on_peer(3, {});
  CHECK(waits());
  state.members = configurations{configuration{node_set{1, 2}, node_set{1}, node_set{1}}};
  CHECK(subject.next(0, false, start + 1h).value().engine == engine_choice{1, 1});
}

TEST_CASE_FIXTURE(fixture, "a new cluster starts at the newest version that the connected replicas support") {
  CHECK(stamp_under(none).version == third);
  subject.on_peer(7, second);
  CHECK(stamp_under(none).version == second);
  subject.on_peer(7, none);
  CHECK(stamp_under(none).version == third);
}

TEST_CASE_FIXTURE(fixture, "the version of an existing cluster rises only on request, and never falls") {
  subject.on_peer(7, third);
  CHECK(stamp_under(first).version == first);
  CHECK_FALSE(raise_to({2, 4}));
  CHECK_FALSE(stamp_under(first).needs_batch);
  CHECK(raise_to(second));
  CHECK(stamp_under(first).version == second);
  CHECK(stamp_under(third).version == third);
  subject.forget_pending();
  CHECK(stamp_under(first).version == first);
}

TEST_CASE("an idle cluster needs a batch for its hourly comparison, unless routine comparisons are off") {
  const comparison_schedule::time_point start{}, next_hour = start + std::chrono::hours{1};
  comparison_schedule hourly{std::chrono::minutes{10}, start};
  CHECK_FALSE(hourly.needs_batch(next_hour - std::chrono::seconds{1}));
  CHECK(hourly.needs_batch(next_hour));
  hourly.on_proposed(next_hour);
  CHECK_FALSE(hourly.needs_batch(next_hour));
  CHECK_FALSE(comparison_schedule{{}, start}.needs_batch(next_hour));
}

} // namespace synod::batch_stamps_test
