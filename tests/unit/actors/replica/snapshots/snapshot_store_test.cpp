#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "machine_calls.hpp"
#include "test_environment.hpp"

#include "synod/actors/replica/snapshots/state_loader.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::snapshot_store_test {

using namespace synod::test;

namespace {

struct fixture : actor_world {
  fixture() { begin(); }

  /// Simulates a start of the replica.
  void begin() {
    subject.reset();
    files = on.plug();
    auto found = find_snapshots(*files, "/s", origin);
    REQUIRE(found);
    subject = std::make_unique<snapshot_store>(*files, snapshot_store::options{"/s", origin, 1000}, *found, 1);
    test_environment host{system, files.get()};
    runner running;
    execution performed{fresh(), running};
    state_loader loader{host, *subject, performed, {origin, [] { return fresh(); }, is_alone}};
    auto step = loader.start(found->problems, now);
    while (step == state_loader::outcome::continues) {
      CHECK((loader.is_loading() && !performed.has_state()));
      step = loader.on_job_done(loader.next_job().run(), {});
    }
    failure = loader.failure();
    logged = host.logged();
    state = std::make_unique<replicated_state>(performed.install(fresh()));
  }

  void set(const std::string& key, const std::string& value) {
    std::string_view command[]{"SET", key, value};
    test::apply_to(state->machine, command, reply{});
  }

  std::string get(const std::string& key) {
    return std::string{dynamic_cast<const string_machine&>(*state->machine).value_of(key)};
  }

  /// Advances the state to `slot_out` and starts a snapshot.
  void begin_at(slot_number slot_out) {
    state->slot_out = slot_out;
    subject->performed(2000);
    REQUIRE(subject->due(1, now));
    subject->begin(std::make_unique<state_snapshot>(*state, origin, slot_out * 10));
  }

  /// Runs the next disk job. Returns false if there is none.
  bool work() {
    auto next = subject->next_work();
    if (!next)
      return false;
    failure = subject->done(next->run(), now);
    return true;
  }

  void take(slot_number slot_out) {
    begin_at(slot_out);
    while (work()) {
    }
    CHECK_FALSE(failure);
    CHECK_FALSE(subject->taking());
  }

  std::vector<std::string> names() {
    auto found = *files->list("/s");
    std::sort(found.begin(), found.end());
    return found;
  }

  void damage(slot_number slot) {
    std::byte wrong[]{std::byte{0xff}};
    std::span<const std::byte> part{wrong};
    REQUIRE(!(*files->open(snapshot_path("/s", slot)))->write(100, {&part, 1}));
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files;
  snapshot_origin origin{"test", "key-value"};
  std::unique_ptr<replicated_state> state;
  std::unique_ptr<snapshot_store> subject;
  std::string logged; // by the latest start
  bool is_alone = false;
  caf::error failure;
  snapshot_store::time_point now{std::chrono::hours{1}};
};

std::string name_of(slot_number slot) {
  return snapshot_path("", slot).string();
}

} // namespace

TEST_CASE_FIXTURE(fixture,
                  "a snapshot is due after after_bytes, or after a quarter of the last snapshot's size if that is more") {
  subject->performed(999);
  CHECK_FALSE(subject->due(1, now));
  subject->performed(251); // Covers the largest jitter.
  CHECK(subject->due(1, now));
  set("large", std::string(100'000, 'x'));
  take(5);
  subject->performed(25'000);
  CHECK_FALSE(subject->due(1, now));
  subject->performed(8'000);
  CHECK(subject->due(1, now));
}

TEST_CASE_FIXTURE(fixture, "a start restores the newest snapshot, and the second newest counts as durable") {
  CHECK(subject->durable_below() == 1);
  set("k", "1");
  take(5);
  CHECK(subject->durable_below() == 1);
  set("k", "2");
  take(9);
  CHECK(subject->durable_below() == 5);
  set("k", "3");
  begin();
  CHECK(state->slot_out == 9);
  CHECK(get("k") == "2");
  CHECK(subject->durable_below() == 5);
  CHECK(subject->latest()->token == 90);
  CHECK(subject->find(50));
  CHECK_FALSE(subject->find(7));
}

TEST_CASE_FIXTURE(fixture, "the two newest snapshots and the pinned ones are kept") {
  take(5);
  take(9);
  take(12);
  CHECK(names() == std::vector<std::string>{name_of(9), name_of(12)});
  subject->pin(*subject->find(90), now + std::chrono::seconds{1});
  take(15);
  CHECK(names() == std::vector<std::string>{name_of(9), name_of(12), name_of(15)});
  CHECK(subject->durable_below() == 12);
  subject->expire_pins(now);
  CHECK_FALSE(work());
  subject->expire_pins(now + std::chrono::seconds{1});
  CHECK(work());
  CHECK(names() == std::vector<std::string>{name_of(12), name_of(15)});
}

TEST_CASE_FIXTURE(fixture, "a damaged snapshot is skipped at the start, and removed after the next snapshot") {
  set("k", "1");
  take(5);
  set("k", "2");
  take(9);
  damage(9);
  begin();
  REQUIRE(subject->damaged() == 1);
  CHECK(logged.contains(name_of(9)));
  CHECK(state->slot_out == 5);
  CHECK(get("k") == "1");
  CHECK(subject->durable_below() == 1);
  CHECK(names() == std::vector<std::string>{name_of(5), name_of(9)});
  take(7);
  CHECK(names() == std::vector<std::string>{name_of(5), name_of(7)});
  damage(5);
  damage(7);
  begin();
  CHECK(subject->damaged() == 2);
  CHECK(state->slot_out == 1);
  CHECK(get("k").empty());
}

TEST_CASE_FIXTURE(fixture, "the only replica does not start without a usable snapshot, and keeps its files") {
  take(5);
  damage(5);
  is_alone = true;
  begin();
  CHECK(text_of(failure).contains("there is no other replica"));
  CHECK(names() == std::vector<std::string>{name_of(5)});
}

TEST_CASE_FIXTURE(fixture, "a power failure at any point of a snapshot leaves an intact snapshot and no unfinished file") {
  set("k", "1");
  take(5);
  for (uint64_t operations = 0; operations < 20; ++operations) {
    set("k", "2");
    begin_at(9);
    on.unplug_after(operations);
    while (work()) {
    }
    on.cut_power();
    begin();
    INFO("disk operations before the power failure: ", operations);
    CHECK(subject->damaged() == 0);
    CHECK((state->slot_out == 5 || state->slot_out == 9));
    CHECK(get("k") == (state->slot_out == 5 ? "1" : "2"));
    for (auto& name : names())
      CHECK(name.ends_with(".snapshot"));
    if (state->slot_out == 9)
      return;
  }
  FAIL("the new snapshot was never completed");
}

TEST_CASE_FIXTURE(fixture, "a snapshot that cannot be written is aborted, reported, and retried after a pause") {
  take(5);
  begin_at(9);
  on.behaviour().error_per_million = 1'000'000;
  CHECK(work());
  CHECK(text_of(failure).contains("cannot write a snapshot: "));
  CHECK_FALSE(subject->taking());
  CHECK_FALSE(subject->due(1, now));
  on.behaviour().error_per_million = 0;
  while (work()) {
  }
  CHECK(names() == std::vector<std::string>{name_of(5)});
  now += std::chrono::milliseconds{999};
  CHECK_FALSE(subject->due(1, now));
  now += std::chrono::milliseconds{1};
  take(12);
  CHECK(subject->durable_below() == 5);
}

TEST_CASE_FIXTURE(fixture, "a snapshot that is aborted during a write leaves no file") {
  begin_at(9);
  auto first = subject->next_work();
  subject->give_up(now);
  CHECK_FALSE(subject->done(first->run(), now));
  while (work()) {
  }
  CHECK(names().empty());
}

TEST_CASE_FIXTURE(fixture, "a snapshot that is aborted during its final rename leaves no file") {
  begin_at(9);
  std::optional<disk_work> last;
  for (auto next = subject->next_work(); next; next = subject->next_work()) {
    REQUIRE(!next->run());
    last = std::move(next);
    if (names() == std::vector<std::string>{name_of(9)})
      break;
    subject->done({}, now);
  }
  subject->give_up(now);
  CHECK_FALSE(subject->done({}, now));
  while (work()) {
  }
  CHECK(names().empty());
  CHECK(subject->latest() == nullptr);
}

TEST_CASE_FIXTURE(fixture, "a snapshot that overwrites a damaged file is not removed") {
  take(9);
  damage(9);
  begin();
  CHECK(subject->damaged() == 1);
  take(9);
  CHECK(names() == std::vector<std::string>{name_of(9)});
  begin();
  CHECK(subject->damaged() == 0);
  CHECK(state->slot_out == 9);
}

TEST_CASE_FIXTURE(fixture, "a copy of a snapshot under another name does not count as a second one") {
  take(9);
  auto content = on.copy().at("/s/" + name_of(9));
  for (auto& name : {std::string{"9.snapshot"}, name_of(7)})
    REQUIRE(!write_atomically(*files, "/s/" + name, std::span<const std::byte>{content}));
  begin();
  CHECK((state->slot_out == 9 && subject->durable_below() == 1));
  CHECK(logged.contains("has slot_out 9, expected the number in its name"));
  take(20);
  CHECK(names() == std::vector<std::string>{name_of(9), name_of(20), "9.snapshot"});
}

TEST_CASE_FIXTURE(fixture, "a fetched snapshot survives the pending removal of an earlier file with its name") {
  take(9);
  auto fetched = *subject->latest();
  subject->discard_all();
  subject->add(fetched);
  while (work()) {
  }
  CHECK(names() == std::vector<std::string>{name_of(9)});
}

TEST_CASE_FIXTURE(fixture, "a fetched snapshot is removed if two newer ones exist") {
  take(9);
  take(20);
  const snapshot_info fetched{5, 7, 0};
  REQUIRE(!write_snapshot(*files, subject->path_of(fetched), *state, origin, fetched, {}));
  subject->add(fetched);
  while (work()) {
  }
  CHECK(names() == std::vector<std::string>{name_of(9), name_of(20)});
}

TEST_CASE_FIXTURE(fixture, "a fetched snapshot is inserted in slot order") {
  take(9);
  subject->add({5, 7, 100});
  CHECK(subject->latest()->slot_out == 9);
  CHECK(subject->durable_below() == 5);
  subject->add({20, 8, 100});
  CHECK(subject->latest()->slot_out == 20);
  CHECK(subject->durable_below() == 9);
}

TEST_CASE_FIXTURE(fixture, "the memory that is retained for a snapshot has a limit, which lets the next attempt succeed") {
  std::string large(1u << 20, 'x');
  for (int i = 0; i < 80; ++i)
    set(std::to_string(i), large);
  begin_at(9);
  CHECK_FALSE(subject->exceeds_memory_limit());
  for (int i = 0; i < 80; ++i)
    set(std::to_string(i), "small");
  CHECK(subject->held_bytes() > snapshot_store::held_limit_bytes);
  CHECK(subject->exceeds_memory_limit());
  subject->give_up_for_memory(now);
  CHECK(subject->held_bytes() == 0);
  for (int i = 0; i < 80; ++i)
    set(std::to_string(i), large);
  now += std::chrono::minutes{1};
  begin_at(10);
  for (int i = 0; i < 80; ++i)
    set(std::to_string(i), "small");
  CHECK(subject->held_bytes() > snapshot_store::held_limit_bytes);
  CHECK_FALSE(subject->exceeds_memory_limit());
  CHECK(subject->aborted_for_memory() == 1);
}

TEST_CASE_FIXTURE(fixture, "an unreadable snapshot stays until one of the same or a later slot exists") {
  take(10);
  take(30);
  on.refuse_reads("30.snapshot");
  begin();
  REQUIRE(state->slot_out == 10);
  take(20);
  CHECK(std::ranges::contains(names(), snapshot_path("/s", 30).filename().string()));
  take(40);
  CHECK(!std::ranges::contains(names(), snapshot_path("/s", 30).filename().string()));
}

TEST_CASE_FIXTURE(fixture, "an unreadable snapshot is read again only while the replica needs it") {
  take(30);
  on.refuse_reads();
  begin();
  auto reread = [this](slot_number slot_out) {
    now += std::chrono::seconds{2};
    auto job = subject->next_reread(slot_out, now);
    REQUIRE(!(job ? subject->done(job->run(), now) : caf::error{}));
    return job.has_value();
  };
  CHECK(!reread(1)); // Other replicas get time to help.
  CHECK(reread(1));
  CHECK(!subject->returned_snapshot(1));
  on.end_outage();
  CHECK(!reread(30));
  CHECK(reread(29));
  CHECK(subject->returned_snapshot(29));
  CHECK(!subject->returned_snapshot(30));
}

} // namespace synod::snapshot_store_test
