#include "synod/actors/replica/failures/frontier_files.hpp"

#include "synod/apps/simulation/hosts/simulated_pages.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::frontier_files_test {

constexpr node_id owner = 7;
constexpr operation_id risky{5, 1, 2}, after_risky{5, 1, 3};
const std::string directory = "/data/replica.frontier";

struct host {
  uint64_t program_id = 1;

  /// Starts a process, which ends the previous one like a kill.
  caf::expected<frontier_files::contents> try_start(bool has_pages = true) {
    found = {};
    files = storage.plug();
    return frontier_files::open(*files, has_pages ? &pages : nullptr, "/data", owner, program_id);
  }
  frontier_note start(bool has_pages = true) {
    auto opened = try_start(has_pages);
    REQUIRE(opened);
    return (found = *opened).note;
  }
  void perform(const operation_id& id) {
    REQUIRE(!found.files->remove_note());
    operation_tracker tracker{{owner, found.page}};
    tracker.begin(id);
    REQUIRE(tracker.finish());
  }
  void cut_power() {
    storage.cut_power();
    pages.clear();
  }
  void store_abstention() {
    found.abstained.set({risky}, abstentions::outcome::UNKNOWN);
    REQUIRE(!found.files->store(found.abstained));
  }
  bool is_durable() const {
    return std::ranges::all_of(storage.copy(), [this](auto& file) { return storage.is_synced(file.first); });
  }
  void change(const std::function<void(simulation::simulated_disk::image&)>& how) {
    auto image = storage.copy();
    how(image);
    storage.put_back(image);
  }

  simulation::simulated_disk storage{1, 0};
  simulation::simulated_pages pages{0};
  std::unique_ptr<disk> files;
  frontier_files::contents found;
};

TEST_CASE_FIXTURE(host, "only a new directory knows its frontier without a note or a page") {
  CHECK(start().frontier == operation_id{1});
  CHECK_FALSE(found.has_stored_note);
  cut_power();
  CHECK(start() == frontier_note{});
  CHECK_FALSE(found.has_stored_note);
}

TEST_CASE_FIXTURE(host, "a process stores the note of the previous page, and removes that page") {
  start();
  perform(risky);
  std::weak_ptr first = found.page;
  CHECK(start().frontier == after_risky);
  CHECK((first.expired() && found.has_stored_note && is_durable()));
  cut_power();
  CHECK(start().frontier == after_risky);
  CHECK(start().frontier == after_risky);
}

TEST_CASE_FIXTURE(host, "after a process without a page, an earlier page does not count") {
  start();
  perform(risky);
  CHECK(start(false) == frontier_note{});
  CHECK((!found.page && found.why_no_page.empty()));
  CHECK(start() == frontier_note{});
}

TEST_CASE_FIXTURE(host, "a start that cannot store its token fails, and keeps the previous page") {
  start();
  perform(risky);
  storage.on_sync = [this] { storage.behaviour().error_per_million = 1'000'000; };
  CHECK_FALSE(try_start());
  storage.on_sync = {};
  storage.behaviour() = {};
  CHECK(start().frontier == after_risky);
}

TEST_CASE_FIXTURE(host, "the note and the abstentions are durable when their functions return, also on a full disk") {
  start();
  storage.fill(0);
  REQUIRE(!found.files->write_note(frontier_note{risky}.encode(owner)));
  CHECK(is_durable());
  REQUIRE(!found.files->remove_note());
  CHECK(is_durable());
  store_abstention();
  CHECK(is_durable());
  start();
  CHECK(found.abstained.open_in(risky.slot));
  storage.behaviour().error_per_million = 1'000'000;
  CHECK(found.files->remove_note());
}

TEST_CASE_FIXTURE(host, "a start syncs the abstentions that a killed process has only written") {
  start();
  store_abstention();
  auto file = files->open(directory + "/promises");
  const std::array<std::byte, 1> other{std::byte{1}};
  const std::span<const std::byte> part{other};
  REQUIRE(!(*file)->write((*file)->size() - 1, {&part, 1}));
  REQUIRE_FALSE(is_durable());
  start();
  CHECK(is_durable());
}

TEST_CASE_FIXTURE(host, "after a clean stop, the note keeps the interruption for a restore, but the replica tries again") {
  using interruption = frontier_note::interruption;
  start();
  const frontier_note stopped{risky, interruption{.operation = risky, .attempts = 0, .at = interruption::stage::released}};
  REQUIRE(!found.files->write_note(stopped.encode(owner)));
  found.files->remove_page();
  CHECK(start() == frontier_note{risky});
  CHECK(frontier_files::read_note(*files, "/data", owner) == stopped);
}

TEST_CASE_FIXTURE(host, "a note of the wrong size is replaced") {
  start();
  change([](auto& image) { image[directory + "/note"].resize(2 * disk::block_bytes); });
  CHECK(start() == frontier_note{});
  CHECK(storage.copy().at(directory + "/note").size() == disk::block_bytes);
}

TEST_CASE_FIXTURE(host, "abstentions that are missing, damaged or foreign stop the start") {
  start();
  CHECK_FALSE(frontier_files::read_abstentions(*files, "/data", owner + 1));
  SUBCASE("missing") {
    change([](auto& image) { image.erase(directory + "/promises"); });
  }
  SUBCASE("damaged") {
    change([](auto& image) { image[directory + "/promises"].assign(100, std::byte{1}); });
  }
  CHECK(try_start().error() == caf::sec::invalid_argument);
}

TEST_CASE_FIXTURE(host, "a page that is gone is reported, unless the host has restarted or the process has stopped cleanly") {
  start();
  cut_power();
  start();
  CHECK(found.why_no_page.empty());
  found.files->remove_page();
  start();
  CHECK(found.why_no_page.empty());
  for (uint64_t token = 1; token < 10; ++token)
    pages.remove(token);
  start();
  CHECK(found.why_no_page.contains("was deleted"));
  CHECK(found.page);
}

TEST_CASE_FIXTURE(host, "another program tries an operation again that has interrupted the previous one") {
  start();
  operation_tracker tracker{{owner, found.page}};
  tracker.set_facts({.can_fail = true});
  tracker.begin(risky);
  tracker.freeze(interruption_cause::CRASH);
  CHECK(start().interrupted);
  ++program_id;
  auto note = start();
  CHECK((!note.interrupted && note.frontier == risky));
}

} // namespace synod::frontier_files_test
