#include "machine_calls.hpp"
#include "synod/actors/node/restore/restore.hpp"

#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::restore_test {

using namespace synod::test;

namespace {

constexpr slot_number slot_out = 42;

struct fixture {
  fixture() {
    REQUIRE(!files->make_directory("/backups"));
    write_backup();
    config = dev_cluster(3, 7101, test::with_strings());
    config.name = "new";
    config.role_options.at("acceptor")
      .set("segment-size", int64_t{64 << 10}); // Small, because the test writes one for every simulated crash.
  }

  void write_backup() {
    auto state = fresh();
    state.slot_out = slot_out;
    state.log_time = 77;
    state.members = configurations{configuration{{8, 9}, {8, 9}, {8, 9}, 3}};
    for (int i = 0; i < 100; ++i) {
      auto key = "key " + std::to_string(i);
      std::string_view command[]{"SET", key, "value"};
      test::apply_to(state.machine, command, reply{});
    }
    state.sessions.open(5, 65536, true, 3);
    state_snapshot source{state, {"old", "key-value"}, 99};
    unfinished_file file{*files, backup};
    for (auto records = source.next(); !records.empty(); records = source.next())
      for (auto& record : records) {
        std::span<const std::byte> parts[]{std::as_bytes(std::span{&record.header, 1}), std::as_bytes(record.content->words())};
        REQUIRE(!file.append(parts));
      }
    REQUIRE(!file.finish());
  }

  std::string restore() {
    auto restored = restore_from_backup({test::with_strings(), *files, [this] { return random += 7; }}, config, backup, "/data");
    return restored ? std::string{} : text_of(restored.error());
  }

  bool has_identity() {
    auto names = files->list("/data");
    return names && std::find(names->begin(), names->end(), "identity") != names->end();
  }

  /// Returns the findings of the roles' `verify` hooks, with problems marked.
  std::string stored() {
    std::string all;
    std::string cluster = config.name, node = config.nodes.front().name;
    std::filesystem::path data{"/data"};
    std::function<void(const finding&)> on_finding = [&](const finding& finding) {
      all += (finding.is_problem ? "PROBLEM " : "") + finding.text + "\n";
    };
    std::function<progress(const std::string&)> reading = [](const std::string&) { return progress{}; };
    for (auto* name : {"acceptor", "replica"})
      test::with_strings().role(name)->verify({*files, data, cluster, node, on_finding, reading});
    return all;
  }

  bool is_whole() {
    auto all = stored();
    return !all.contains("PROBLEM") && all.contains("first kept slot 42, highest slot 41") && all.contains("every slot below 42");
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  std::filesystem::path backup{"/backups/one"};
  data_directory directory{"/data", "new", "a"};
  cluster config;
  uint64_t random = 1;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a restored node starts with the backup's slot and state, in a new cluster") {
  REQUIRE(restore() == "");
  CHECK(is_whole());
  auto wrong = directory.read(*files);
  REQUIRE_MESSAGE(!wrong, text_of(wrong));
  CHECK_FALSE(directory.defect());
  CHECK(directory.has_stored("acceptor"));
  CHECK(directory.has_stored("replica"));
  CHECK(directory.cluster_id() != 0);
  auto into = fresh();
  auto read = restore_snapshot(*files, snapshot_path("/data/replica", slot_out), {"new", "key-value"}, into);
  REQUIRE_MESSAGE(read, text_of(read.error()));
  CHECK(into.slot_out == slot_out);
  CHECK(into.log_time == 77);
  CHECK(into.members.latest().acceptors() == node_set{directory.id()}); // Not those of the old cluster.
  CHECK(into.sessions.size() == 1);
  builder<schema::Reply> value;
  std::string_view command[]{"GET", "key 7"};
  test::apply_to(into.machine, command, reply{*value});
  CHECK(view(value->asReader().getBulk()) == "value");
}

TEST_CASE_FIXTURE(fixture, "restore refuses a non-empty directory and a backup of another state machine") {
  REQUIRE(!files->make_directory("/data"));
  REQUIRE(files->create("/data/something"));
  CHECK(restore()
        == "/data: is not empty (found 'something'): restore never overwrites data; choose another directory, or rename this one "
           "and keep it");
  REQUIRE(!files->remove("/data/something"));
  config.state_machine = "other";
  CHECK(restore() == "/backups/one: was written by state machine 'key-value', but the cluster file says 'other'");
}

TEST_CASE_FIXTURE(fixture, "a crash during restore leaves a complete data directory or no valid one") {
  on.behaviour().torn = true;
  auto partial = 0, whole = 0;
  for (uint64_t operations = 0; whole == 0; ++operations) {
    REQUIRE(operations < 1000);
    on.unplug_after(operations);
    static_cast<void>(restore());
    auto finished = on.plugged();
    on.unplug();
    on.cut_power();
    files = on.plug();
    if (has_identity()) {
      CHECK(is_whole());
      CHECK(!directory.read(*files));
    } else if (auto wrong = directory.read(*files)) {
      ++partial;
      CHECK(text_of(wrong).contains("is not empty and not a data directory"));
    }
    if (!has_identity()) { // The same command completes it.
      CHECK(restore() == "");
      CHECK(is_whole());
    }
    whole += finished;
    on.erase();
    files = on.plug();
    REQUIRE(!files->make_directory("/backups"));
    write_backup();
  }
  CHECK(partial > 5);
}

} // namespace synod::restore_test
