#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "machine_calls.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"

#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::snapshot_file_test {

using namespace synod::test;

namespace {

struct fixture {
  fixture() { REQUIRE(!files->make_directory("/s")); }

  void set(const std::string& key, const std::string& value) {
    std::string_view command[]{"SET", key, value};
    test::apply_to(state.machine, command, reply{});
  }

  /// Writes a complete snapshot.
  void write(slot_number slot_out = 7) {
    state.slot_out = slot_out;
    state_snapshot source{state, origin, 99};
    unfinished_file file{*files, path};
    bytes = 0;
    for (auto records = source.next(); !records.empty(); records = source.next())
      for (auto& record : records) {
        std::span<const std::byte> parts[]{std::as_bytes(std::span{&record.header, 1}), std::as_bytes(record.content->words())};
        bytes += record_bytes(record.content);
        REQUIRE(!file.append(parts));
      }
    REQUIRE(!file.finish());
  }

  std::string problem(caf::sec expected = caf::sec::invalid_argument) {
    auto into = fresh();
    auto restored = restore_snapshot(*files, path, origin, into);
    auto checked = check_snapshot(*files, path, origin);
    CHECK(static_cast<bool>(restored) == static_cast<bool>(checked));
    if (restored)
      return {};
    CHECK(restored.error() == expected);
    return text_of(restored.error());
  }

  void overwrite(size_t offset, std::byte with) {
    std::span<const std::byte> part{&with, 1};
    REQUIRE(!(*files->open(path))->write(offset, {&part, 1}));
  }

  std::vector<std::byte> content() {
    std::vector<std::byte> all(bytes);
    REQUIRE(!(*files->open(path))->read(0, all));
    return all;
  }

  void write(std::span<const std::byte> all) { REQUIRE(!write_atomically(*files, path, all)); }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  snapshot_origin origin{"test", "key-value"};
  std::filesystem::path path = snapshot_path("/s", 7);
  replicated_state state = fresh();
  size_t bytes = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a snapshot restores the state machine, the sessions with their results, log time and slot_out") {
  set("k", "v");
  set("large", std::string(3u << 20, 'x')); // Larger than one record.
  state.sessions.open(5, 65536, true, 3);
  builder<schema::Reply> kept;
  kept->setBulk(as_data("result"));
  state.sessions.advance(65536, 4);
  state.sessions.keep(65536, 1, *kept.finish());
  state.sessions.expire(100);
  state.log_time = 100;
  write();
  auto into = fresh();
  auto found = restore_snapshot(*files, path, origin, into);
  REQUIRE(found);
  CHECK(*found == snapshot_info{7, 99, bytes});
  CHECK(into.slot_out == 7);
  CHECK(into.log_time == 100);
  CHECK(into.sessions.next_cid(65536) == 2);
  CHECK(view(into.sessions.result(65536, 1)->getBulk()) == "result");
  CHECK(into.sessions.expired_at() == 100);
  auto& machine = dynamic_cast<const string_machine&>(*into.machine);
  CHECK(machine.value_of("k") == "v");
  CHECK(machine.value_of("large").size() == 3u << 20);
  CHECK(*read_snapshot_header(*files, path, origin) == *found);
}

TEST_CASE_FIXTURE(fixture, "a snapshot without a cluster id belongs to no cluster") {
  write();
  origin.cluster_id = 7;
  CHECK(problem(caf::sec::runtime_error) == text_of(other_cluster_error(path)));
}

TEST_CASE_FIXTURE(fixture, "snapshots work for an empty state and for more sessions than fit into one record") {
  write();
  CHECK(problem().empty());
  for (uint64_t i = 1; i <= 3000; ++i)
    state.sessions.open(i, i, false, 0);
  write();
  auto into = fresh();
  REQUIRE(restore_snapshot(*files, path, origin, into));
  CHECK(into.sessions.size() == 3000);
}

TEST_CASE_FIXTURE(fixture, "a flipped bit at any position is reported with file and offset") {
  set("k", "v");
  state.sessions.open(5, 65536, true, 3);
  write();
  auto whole = content();
  for (size_t offset = 0; offset < bytes; ++offset) {
    overwrite(offset, whole[offset] ^ std::byte{4});
    INFO("offset ", offset);
    CHECK(problem().contains("00000000000000000007.snapshot: offset "));
    overwrite(offset, whole[offset]);
  }
  CHECK(problem().empty());
}

TEST_CASE_FIXTURE(fixture, "a truncated snapshot and one with trailing bytes are reported as damaged") {
  set("k", "v");
  write();
  auto whole = content();
  for (size_t size = 8; size < bytes; size += 8) {
    write(std::span{whole}.first(size));
    CHECK(problem().contains("damaged"));
  }
  auto longer = whole;
  longer.resize(bytes + 8);
  write(longer);
  CHECK(problem().contains("damaged"));
}

TEST_CASE_FIXTURE(fixture, "a snapshot that lacks whole records is reported as damaged") {
  set("k", "v");
  state_snapshot source{state, origin, 99};
  unfinished_file file{*files, path};
  for (auto records = source.next(); !records.empty(); records = source.next())
    for (auto& record : records) {
      if (record.header.kind == record_kind::snapshot_chunk)
        continue;
      std::span<const std::byte> parts[]{std::as_bytes(std::span{&record.header, 1}), std::as_bytes(record.content->words())};
      REQUIRE(!file.append(parts));
    }
  REQUIRE(!file.finish());
  CHECK(problem().contains("a record is missing or invalid"));
}

TEST_CASE_FIXTURE(fixture, "records from another snapshot are reported as damage") {
  set("k", "v");
  write();
  auto whole = content();
  state_snapshot other{state, origin, 98};
  std::vector<std::byte> mixed;
  for (auto records = other.next(); !records.empty(); records = other.next())
    for (auto& record : records) {
      auto header = std::as_bytes(std::span{&record.header, 1});
      auto words = std::as_bytes(record.content->words());
      mixed.insert(mixed.end(), header.begin(), header.end());
      mixed.insert(mixed.end(), words.begin(), words.end());
    }
  REQUIRE(mixed.size() == whole.size());
  std::copy(whole.begin(), whole.begin() + 200, mixed.begin());
  write(mixed);
  CHECK(problem().contains("damaged"));
}

TEST_CASE_FIXTURE(fixture, "a snapshot of another cluster or state machine is refused with both names, and is not damaged") {
  write();
  origin.cluster = "other";
  CHECK(problem(caf::sec::runtime_error)
          .contains("belongs to cluster 'test' with state machine 'key-value', expected 'other' with 'key-value'"));
  origin = {"test", "bank"};
  CHECK(problem(caf::sec::runtime_error).contains("expected 'test' with 'bank'"));
}

TEST_CASE_FIXTURE(fixture, "a state machine must read all its chunks, but need not read past the last one") {
  struct reads : state_machine {
    explicit reads(int chunks) : chunks_{chunks} {}
    machine_traits traits() override { return {}; }
    void apply(arguments, reply, context&) override {}
    void query(arguments, reply, const context&) const override {}
    void snapshot(const chunk_writer& write) const override { write("one"), write("two"); }
    void restore(const chunk_reader& read, uint16_t) override {
      for (int i = 0; i < chunks_; ++i)
        read();
    }
    int chunks_;
  };
  state.machine = std::make_unique<reads>(2);
  write();
  for (int chunks : {1, 2, 3}) {
    auto into = fresh();
    into.machine = std::make_unique<reads>(chunks);
    CHECK(static_cast<bool>(restore_snapshot(*files, path, origin, into)) == (chunks > 1));
  }
}

TEST_CASE_FIXTURE(fixture, "empty chunks are restored, unless the state machine reads until the first one") {
  struct with_gaps : state_machine {
    machine_traits traits() override { return {}; }
    void apply(arguments, reply, context&) override {}
    void query(arguments, reply, const context&) const override {}
    void snapshot(const chunk_writer& write) const override { write(""), write("7"), write(""); }
    void restore(const chunk_reader& read, uint16_t) override {
      restored.clear();
      if (counts)
        restored = {read(), read()};
      else
        for (auto chunk = read(); !chunk.empty(); chunk = read())
          restored.push_back(chunk);
    }
    bool counts = true;
    std::vector<std::string> restored;
  };
  state.machine = std::make_unique<with_gaps>();
  write();
  CHECK(check_snapshot(*files, path, origin));
  for (auto counts : {true, false}) {
    auto into = fresh();
    auto owned = std::make_unique<with_gaps>();
    auto& machine = *owned;
    into.machine = std::move(owned);
    machine.counts = counts;
    CHECK(restore_snapshot(*files, path, origin, into));
    CHECK(machine.restored == (counts ? std::vector<std::string>{"", "7"} : std::vector<std::string>{"7"}));
  }
}

TEST_CASE_FIXTURE(fixture, "a snapshot may end after a step without output, and an exception in restore is no damage") {
  struct idle_source : snapshot_source {
    output next() override { return steps++ == 0 ? output{pending{}} : output{end{}}; }
    uint64_t digest() const override { return 0; }
    int steps = 0;
  };
  struct idle_machine : machine_wrapper {
    using machine_wrapper::machine_wrapper;
    std::unique_ptr<snapshot_source> begin_snapshot() override { return std::make_unique<idle_source>(); }
  };
  state.machine = std::make_unique<idle_machine>(fresh().machine.release());
  write();
  CHECK(check_snapshot(*files, path, origin));
  auto into = fresh();
  auto refused = restore_snapshot(*files, path, origin, into);
  REQUIRE_FALSE(refused);
  CHECK(refused.error() != caf::sec::invalid_argument);
  CHECK(text_of(refused.error()).ends_with("the snapshot is empty"));
}

TEST_CASE("a snapshot's file name encodes its slot") {
  CHECK(snapshot_path("/s", 7).filename() == "00000000000000000007.snapshot");
  CHECK(snapshot_slot("00000000000000000007.snapshot") == 7);
  CHECK(snapshot_slot("7.snapshot") == 7);
  for (auto* name : {"7", "x7.snapshot", "7x.snapshot", ".snapshot", "7.snapshot.new", "snapshot"})
    CHECK_FALSE(snapshot_slot(name));
}

TEST_CASE_FIXTURE(fixture, "restoring a snapshot reports its progress") {
  for (int i = 0; i < 100; ++i)
    set("key" + std::to_string(i), std::string(1000, 'x'));
  write();
  uint64_t last = 0;
  size_t times = 0;
  auto on_progress = [&](uint64_t done, uint64_t of_bytes) {
    CHECK(of_bytes == bytes);
    CHECK(done > last);
    last = done;
    ++times;
  };
  auto into = fresh();
  REQUIRE(restore_snapshot(*files, path, origin, into, on_progress));
  CHECK(last == bytes);
  CHECK(times > 1);
}

TEST_CASE_FIXTURE(fixture, "a snapshot keeps the version in use, and an earlier release does not mistake it for damage") {
  state = fresh_with_orders(true);
  state.version = {rules_versions.newest, 2};
  machine_context raised{.version = 2};
  state.machine->begin_batch(raised); // Its snapshots now need a `restore` with that version.
  write();
  auto later = fresh_with_orders(true), earlier = fresh_with_orders(false);
  REQUIRE(restore_snapshot(*files, path, origin, later));
  CHECK(later.version == cluster_version{rules_versions.newest, 2});
  CHECK(later.machine_version() == 2);
  auto refused = restore_snapshot(*files, path, origin, earlier);
  REQUIRE_FALSE(refused);
  CHECK(refused.error() != caf::sec::invalid_argument);
  CHECK(text_of(refused.error()).ends_with("upgrade this node"));
}

} // namespace synod::snapshot_file_test
