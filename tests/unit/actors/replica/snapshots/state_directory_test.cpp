#include "actors/replica/fresh_state.hpp"

#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::state_directory_test {

using namespace synod::test;

namespace {

/// A database that stores only its mark.
struct stored_mark final : machine_wrapper, machine_storage {
  explicit stored_mark(disk& on) : machine_wrapper{fresh().machine.release()}, files{on} {}

  machine_traits traits() override {
    auto all = machine_wrapper::traits();
    all.storage = this;
    return all;
  }
  std::string open(const std::filesystem::path& directory) override {
    path = directory / "mark";
    auto file = files.open(path);
    std::string mark(file ? (*file)->size() : 0, ' ');
    REQUIRE((!file || !(*file)->read(0, std::as_writable_bytes(std::span{mark}))));
    return mark;
  }
  void commit(std::string_view mark) override { REQUIRE(!write_atomically(files, path, std::as_bytes(std::span{mark}))); }
  void close() override {}
  std::optional<storage_failure> failure() const override { return failed; }

  disk& files;
  std::filesystem::path path;
  std::optional<storage_failure> failed;
};

struct fixture {
  explicit fixture(uint64_t seed = 1) : on{seed, 0} { REQUIRE(start() == "1"); }

  state_directory subject() const { return {*files, "/r", origin}; }

  /// Returns the slot_out of the loaded database, or "damaged", or an error.
  std::string start(const state_directory::replacement& file = {}) {
    files = on.plug();
    state.machine = std::make_unique<stored_mark>(*files);
    state.slot_out = 1;
    auto loaded = subject().load(state, file, {});
    if (!loaded)
      return text_of(loaded.error());
    return loaded->damage.empty() ? std::to_string(state.slot_out) : "damaged";
  }
  void commit(slot_number slot_out) {
    state.slot_out = slot_out;
    subject().commit(state, {});
  }
  void add_snapshot(slot_number slot_out) {
    auto source = fresh();
    source.slot_out = slot_out;
    REQUIRE(!write_snapshot(*files, snapshot_path("/r", slot_out), source, origin, {slot_out, 7}, {}));
  }

  simulation::simulated_disk on;
  std::unique_ptr<disk> files;
  snapshot_origin origin{"test", "key-value", 11};
  replicated_state state = fresh();
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a start uses the newer one of a database and a snapshot file") {
  commit(10);
  add_snapshot(5);
  CHECK(start({.slot_out = 5}) == "10");
  add_snapshot(20);
  CHECK(start({.slot_out = 20}) == "20");
  CHECK(start() == "20");
}

TEST_CASE_FIXTURE(fixture, "S4: a damaged snapshot file does not replace a database") {
  commit(10);
  add_snapshot(20);
  auto path = snapshot_path("/r", 20).string();
  on.damage(path, 8 * on.copy().at(path).size() - 1, simulation::simulated_disk::harm::flipped_bit);
  CHECK(start({.slot_out = 20}).ends_with("the snapshot is damaged"));
  CHECK(start() == "10");
}

TEST_CASE_FIXTURE(fixture, "a damaged database is replaced once, and never if it is the only copy") {
  commit(10);
  subject().record_failure({"a page is malformed", true});
  CHECK(start() == "damaged");
  add_snapshot(5);
  CHECK(start({.slot_out = 5, .replaces_damage = false}) == "damaged");
  CHECK(start({.slot_out = 5}) == "5");
  commit(30);
  CHECK(start() == "30");
}

TEST_CASE_FIXTURE(fixture, "the database of another cluster with the same name is refused, and stays") {
  commit(10);
  origin.cluster_id = 12;
  CHECK(start().contains("belongs to cluster 'test' with id 000000000000000b"));
  origin.cluster_id = 11;
  CHECK(start() == "10");
}

TEST_CASE_FIXTURE(fixture, "S2: a database does not commit after a failure") {
  commit(10);
  static_cast<stored_mark*>(state.machine.traits().storage)->failed = storage_failure{"the disk is full"};
  commit(20);
  CHECK(start() == "10");
}

TEST_CASE("the first commits of a new database survive a power cut") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    fixture node{seed};
    node.commit(10);
    node.on.cut_power();
    CHECK(node.start() == "10");
  }
}

} // namespace synod::state_directory_test
