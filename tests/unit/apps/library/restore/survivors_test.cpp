#include "synod/apps/library/restore/survivors.hpp"

#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/library/errors.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::survivors_test {

using namespace synod::test;

namespace {

struct fixture {
  fixture() { config.role_options.at("acceptor").set("segment-size", int64_t{64 << 10}); }

  /// Creates the directory /NAME. Its log has an opening in slot 1, and N commands in each slot N from 2 to 4.
  void create(const std::string& name) {
    auto decided = [](const restore_context::append& append) {
      REQUIRE(!append(pvalue_of({1, 1, 1}, 1, {open_request(5)}, 1)));
      for (uint64_t slot = 2, cid = 1; slot <= 4; cid += slot++) {
        std::vector<std::vector<std::string>> commands(slot, {"INCR", "n"});
        REQUIRE(!append(pvalue_of({1, 1, 1}, slot, {request_of(max_requests, cid, commands)}, 1, slot)));
      }
    };
    auto own = config;
    own.id = 7;
    std::swap(own.nodes.front(), own.nodes.at(static_cast<size_t>(name[0] - 'a')));
    restore_data_directory(tools, "/" + name, own, {{}, 1, decided});
  }

  std::filesystem::path add_snapshot(const std::string& name, slot_number slot_out, bool is_quarantined) {
    std::filesystem::path directory{"/" + name + "/replica"};
    REQUIRE(!files->make_directory(directory));
    auto state = fresh();
    state.slot_out = slot_out;
    state_snapshot source{state, {config.name, config.state_machine, 7}, 99};
    unfinished_file file{*files, snapshot_path(directory, slot_out)};
    for (auto records = source.next(); !records.empty(); records = source.next())
      for (auto& record : records) {
        std::span<const std::byte> parts[]{std::as_bytes(std::span{&record.header, 1}), std::as_bytes(record.content->words())};
        REQUIRE(!file.append(parts));
      }
    REQUIRE(!file.finish());
    state_comparison comparison;
    if (is_quarantined)
      comparison.quarantine();
    REQUIRE(!write_in_place(*files, digest_path(directory), comparison.report(0).content()));
    return snapshot_path(directory, slot_out);
  }

  void write_note(const std::string& name, const frontier_note& note) {
    auto owner = config.find(name)->id;
    REQUIRE(!frontier_files::open(*files, nullptr, "/" + name, owner)->files->write_note(note.encode(owner)));
  }

  /// Returns whether the directory `target` was created.
  bool restore(std::vector<std::filesystem::path> from, const char* target = "/new", std::set<slot_number> failed = {}) try {
    auto keep = [this](const restore_report& found) { report = found; };
    restore_survivors(tools, config, {{false, failed}, std::move(from)}, target, keep);
    return true;
  } catch (const start_error&) {
    return false;
  }

  bool warns_of(std::string_view text) const {
    return std::any_of(report.warnings.begin(), report.warnings.end(), [&](auto& line) { return line.find(text) != line.npos; });
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  registry known = test::with_strings();
  uint64_t random = 1;
  restore_tools tools{known, *files, [this] { return random += 8; }};
  cluster config = dev_cluster(3, 7101, known);
  restore_report report;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a surviving directory that has lost its whole log is a gap") {
  create("a");
  create("b");
  auto image = on.copy();
  std::erase_if(image, [](auto& file) { return file.first.starts_with("/b/acceptor"); });
  on.put_back(image);
  CHECK(!restore({"/a", "/b"}));
  REQUIRE(report.gaps.size() == 1);
  CHECK(report.gaps[0].text == "/b/acceptor: is missing");
}

TEST_CASE_FIXTURE(fixture, "a quarantined replica's snapshot is restored only as the last choice, and with a warning") {
  create("a");
  create("b");
  auto agreed = add_snapshot("a", 2, false), quarantined = add_snapshot("b", 4, true);
  CHECK(restore({"/a", "/b"}));
  CHECK(report.snapshot == agreed);
  CHECK(!warns_of("quarantined"));
  CHECK(restore({"/b"}, "/other"));
  CHECK(report.snapshot == quarantined);
  CHECK(warns_of("is from a quarantined replica"));
}

TEST_CASE_FIXTURE(fixture, "the commands of a failed slot are not reported as performed, also by a second restore") {
  create("a");
  REQUIRE(restore({"/a"}, "/new", {3}));
  CHECK(report.performed == 6);
  CHECK(report.failed == 3);
  REQUIRE(restore({"/new"}, "/again"));
  CHECK(report.performed == 6);
  CHECK(report.failed == 3);
}

TEST_CASE_FIXTURE(fixture, "failed slots need a snapshot without their effects, and their commands are listed") {
  create("a");
  auto earlier = add_snapshot("a", 1, false);
  add_snapshot("a", 3, false);
  REQUIRE(restore({"/a"}, "/new", {2, 3}));
  CHECK(report.snapshot == earlier);
  CHECK(report.performed == 4);
  REQUIRE(report.failed_commands.size() == 5);
  CHECK(report.failed_commands.front() == "slot 2: INCR n");
}

TEST_CASE_FIXTURE(fixture, "an interrupted command fails only if each replica's note proves that it is unfinished") {
  const operation_id interrupted{3, 0, 1};
  for (auto* name : {"a", "b", "c"})
    create(name);
  write_note("a", {interrupted, {{interrupted}}});
  write_note("b", {interrupted, {{interrupted}}});
  auto is_proven = false;
  SUBCASE("c has no note") {
    write_note("c", {});
  }
  SUBCASE("c has finished the command") {
    write_note("c", {operation_id{3, 0, 2}});
  }
  SUBCASE("c does not know its frontier") {
    write_note("c", {std::nullopt, {{interrupted}}});
  }
  SUBCASE("c may be an older copy") {
    write_note("c", {interrupted});
  }
  SUBCASE("c has stopped at the command") {
    write_note("c", {interrupted, {{interrupted}}});
    is_proven = true;
  }
  REQUIRE(restore({"/a", "/b", "/c"}));
  CHECK(report.failed == (is_proven ? 1 : 0));
  CHECK(warns_of("fail-slot=3") == !is_proven);
}

TEST_CASE_FIXTURE(fixture, "a restore performs a command during which all nodes were killed once") {
  const operation_id running{3, 0, 1};
  for (auto* name : {"a", "b", "c"}) {
    create(name);
    write_note(name, {running, {{.operation = running, .attempts = 0, .at = frontier_note::interruption::stage::suspected}}});
  }
  REQUIRE(restore({"/a", "/b", "/c"}));
  CHECK((report.failed == 0 && report.warnings.empty()));
}

TEST_CASE_FIXTURE(fixture, "in a failed slot, the commands before an interrupted one stay") {
  create("a");
  frontier_note::interruption noted{{4, 0, 1}};
  SUBCASE("it has crashed") {}
  SUBCASE("the node was stopped during it") {
    noted.at = frontier_note::interruption::stage::blameless;
  }
  write_note("a", {std::nullopt, noted});
  REQUIRE(restore({"/a"}, "/new", {4}));
  CHECK((report.performed == 6 && report.failed == 3 && report.warnings.empty()));
  REQUIRE(restore({"/new"}, "/again"));
  CHECK((report.performed == 6 && report.failed == 0));
}

TEST_CASE_FIXTURE(fixture, "the report says whether the logs of a majority survive") {
  create("a");
  create("b");
  REQUIRE(restore({"/a"}));
  CHECK_FALSE(report.has_majority);
  REQUIRE(restore({"/a", "/b"}, "/other"));
  CHECK(report.has_majority);
}

} // namespace synod::survivors_test
