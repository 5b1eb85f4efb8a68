#include "machine_calls.hpp"
#include "synod/apps/library/restore/restore.hpp"

#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/errors.hpp"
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

  std::string restore() try {
    restore_tools tools{test::with_strings(), *files, [this] { return random += 7; }};
    tools.lock = [this](auto&) { return on_lock(); };
    restore_from_backup(tools, config, backup, "/data");
    return {};
  } catch (const start_error& why) {
    return why.what();
  }

  /// Leaves what a restore leaves if it is killed before its last step.
  void restore_with_marker() {
    REQUIRE(restore() == "");
    REQUIRE(files->create("/data/restoring.new"));
  }

  void count_start() {
    REQUIRE(!directory.read(*files));
    REQUIRE(!directory.count_start(*files));
  }

  void check_refusal(const char* reason) {
    auto before = on.copy();
    auto refusal = restore();
    CHECK_MESSAGE(refusal.contains(reason), refusal);
    CHECK((on.copy() == before));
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
  std::function<caf::error()> on_lock = [] { return caf::error{}; };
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
  CHECK(restore() == "/backups/one: was written by state machine 'key-value', but the node's settings say 'other'");
}

TEST_CASE_FIXTURE(fixture, "a repeated restore deletes nothing that a node may have used") {
  restore_with_marker();
  SUBCASE("the directory is complete") {
    check_refusal("is not empty");
  }
  SUBCASE("a node has started, and has then lost its identity") {
    count_start();
    REQUIRE(!files->remove("/data/identity"));
    check_refusal("is not empty");
  }
  SUBCASE("the number of starts is unknown") {
    count_start();
    REQUIRE(!files->remove("/data/identity"));
    SUBCASE("its file is damaged") {
      REQUIRE(files->create("/data/incarnation"));
      check_refusal("incarnation: is damaged");
    }
    SUBCASE("its file is missing, but another file shows a start") {
      REQUIRE(!files->remove("/data/incarnation"));
      REQUIRE(files->create("/data/nodes"));
      check_refusal("is not empty (found 'nodes')");
    }
  }
  SUBCASE("only the identity is left, which shows that the node has had data") {
    for (auto names = files->list("/data"); auto& name : *names)
      if (name != "identity")
        REQUIRE(!files->remove("/data/" + name));
    check_refusal("is not empty (found 'identity')");
  }
  SUBCASE("the identity is damaged") {
    REQUIRE(files->create("/data/identity"));
    check_refusal("identity: is damaged");
  }
  SUBCASE("no marker shows that a restore has written the files") {
    REQUIRE(!files->remove("/data/identity"));
    REQUIRE(!files->remove("/data/restoring.new"));
    check_refusal("is not empty");
  }
  SUBCASE("the directory has a further file") {
    REQUIRE(!files->remove("/data/identity"));
    REQUIRE(files->create("/data/photo.jpg"));
    check_refusal("is not empty (found 'photo.jpg')");
  }
}

TEST_CASE_FIXTURE(fixture, "a repeated restore keeps the entries of the volume, and the snapshot that it has exported") {
  restore_with_marker();
  REQUIRE(!files->remove("/data/identity"));
  for (auto* name : {"/data/.zfs", "/data/.snapshot", "/data/restore.new"}) {
    REQUIRE(!files->make_directory(name));
    REQUIRE(files->create(std::filesystem::path{name} / "kept"));
  }
  CHECK(restore() == "");
  CHECK(is_whole());
  CHECK(std::ranges::count_if(on.copy(), [](auto& file) { return file.first.ends_with("/kept"); }) == 3);
  CHECK_FALSE(on.copy().contains("/data/restoring.new"));
}

TEST_CASE_FIXTURE(fixture, "a restore replaces the identity of a node that has only waited") {
  REQUIRE(!directory.read(*files));
  REQUIRE(!directory.open(*files, [] { return node_id{5}; }));
  SUBCASE("if nothing else is there") {
    CHECK(restore() == "");
    CHECK(is_whole());
  }
  SUBCASE("but not next to a log, even with a marker") {
    REQUIRE(!files->make_directory("/data/acceptor"));
    REQUIRE(files->create("/data/acceptor/extent"));
    REQUIRE(files->create("/data/restoring.new"));
    check_refusal("is not empty (found 'acceptor')");
  }
  SUBCASE("but not while the node runs") {
    on_lock = [] { return runtime_failure("is locked"); };
    check_refusal("is locked");
  }
  SUBCASE("but not if the node has found a cluster before the restore has the lock") {
    on_lock = [this] { return directory.enter(*files, restored_cluster({with_strings(), *files, [] { return 3; }}, config), 3); };
    CHECK(restore().contains("is not empty"));
    REQUIRE(!directory.read(*files));
    CHECK(directory.cluster_id() == 3);
  }
}

TEST_CASE_FIXTURE(fixture, "a restore creates nothing from a damaged backup") {
  on.damage(backup, 8 * on.copy().at(backup).size() / 2, simulation::simulated_disk::harm::flipped_bit);
  check_refusal("/backups/one");
}

TEST_CASE_FIXTURE(fixture, "a restore with a failed write leaves no identity, unless its data is whole") {
  on.behaviour().error_per_million = 50'000;
  auto failures = 0;
  for (int attempt = 0; attempt < 200; ++attempt) {
    auto has_failed = !restore().empty();
    failures += has_failed;
    auto rate = std::exchange(on.behaviour().error_per_million, 0);
    CHECK((has_identity() ? is_whole() : has_failed));
    if (has_identity()) {
      CHECK(on.copy().contains("/data/configurations"));
      REQUIRE(!files->remove("/data"));
    }
    on.behaviour().error_per_million = rate;
  }
  CHECK(failures > 50);
}

TEST_CASE_FIXTURE(fixture, "a crash during restore leaves a complete data directory or no valid one") {
  on.behaviour().torn = true;
  auto has_waited = false;
  SUBCASE("in a new directory") {}
  SUBCASE("in the directory of a node that has only waited") {
    has_waited = true;
  }
  auto partial = 0, whole = 0;
  for (uint64_t operations = 0; whole == 0; ++operations) {
    REQUIRE(operations < 1000);
    if (has_waited) {
      REQUIRE(!directory.read(*files));
      REQUIRE(!directory.open(*files, [] { return node_id{5}; }));
    }
    on.unplug_after(operations);
    static_cast<void>(restore());
    auto finished = on.plugged();
    on.unplug();
    on.cut_power();
    files = on.plug();
    auto is_waiting = has_waited && has_identity() && !directory.read(*files) && directory.is_empty();
    if (is_waiting) { // A node would treat the directory as empty, so it must have no data.
      CHECK(std::ranges::none_of(on.copy(), [](auto& file) { return file.first.starts_with("/data/replica/"); }));
    } else if (has_identity()) {
      CHECK(is_whole());
      CHECK(!directory.read(*files));
    } else if (auto wrong = directory.read(*files)) {
      ++partial;
      CHECK(text_of(wrong).contains("is not empty and not a data directory"));
    }
    if (is_waiting || !has_identity()) { // The same command completes it.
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
