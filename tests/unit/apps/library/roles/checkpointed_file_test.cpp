#include "synod/apps/library/roles/checkpointed_file.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::checkpointed_file_test {

namespace {

constexpr const char* path = "/exports/lines";

struct fixture {
  explicit fixture(uint64_t seed = 1) : device{seed, 0} {
    REQUIRE(!restart());
    REQUIRE(!subject->append("first\n", {1}));
  }

  caf::error restart() {
    files = device.plug();
    return subject.emplace(*files, path).open();
  }

  std::string content() const {
    auto bytes = device.copy().at(path);
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }

  simulation::simulated_disk device;
  std::unique_ptr<disk> files;
  std::optional<checkpointed_file> subject;
};

} // namespace

TEST_CASE("after a power cut at any operation, an export matches its position, also if it was just rotated") {
  const std::string second(2000, 'x');
  for (auto is_rotated : {false, true})
    for (uint64_t seed = 0; seed < 200; ++seed) {
      fixture with{seed};
      if (is_rotated) {
        REQUIRE(!with.files->rename(path, "/exports/rotated"));
        REQUIRE(!with.files->sync_directory("/exports"));
      }
      with.device.behaviour().torn = true;
      with.device.unplug_after(seed % 20);
      auto is_acknowledged = !with.subject->append(second, {2}) && with.device.plugged();
      with.device.cut_power();
      REQUIRE(!with.restart());
      auto has_second = with.subject->last_position().slot == 2;
      CHECK(with.content() == (is_rotated ? "" : "first\n") + (has_second ? second : ""));
      CHECK((has_second || !is_acknowledged));
    }
}

TEST_CASE_FIXTURE(fixture, "the position that an export finds after a failed sync survives an eviction and a power cut") {
  device.on_sync = [this, syncs = 0]() mutable { device.behaviour().refuses_syncs = ++syncs > 1; }; // The first is of the export.
  REQUIRE(subject->append("second\n", {2}));
  device.on_sync = nullptr;
  device.end_outage();
  REQUIRE(!restart());
  REQUIRE(subject->last_position().slot == 2);
  device.evict();
  device.cut_power();
  REQUIRE(!restart());
  CHECK(subject->last_position().slot == 2);
  CHECK(content() == "first\nsecond\n");
}

TEST_CASE_FIXTURE(fixture, "an export is unchanged after a full disk, and continues later") {
  device.fill(3);
  CHECK(is_disk_full(subject->append("second\n", {2})));
  CHECK(content() == "first\n");
  device.fill(0);
  REQUIRE(!restart());
  device.fill(std::nullopt);
  CHECK(!subject->append("second\n", {2}));
  CHECK(content() == "first\nsecond\n");
}

TEST_CASE_FIXTURE(fixture, "a file that an operator has put in the place of an export loses no byte") {
  const std::string other = "a longer, older file\n";
  REQUIRE(!write_atomically(*files, path, std::as_bytes(std::span{other})));
  REQUIRE(!restart());
  CHECK(!subject->append("second\n", {2}));
  CHECK(content() == other + "second\n");
}

TEST_CASE_FIXTURE(fixture, "an export without its checkpoint is refused, and kept") {
  REQUIRE(!files->remove("/exports/lines.checkpoint"));
  CHECK(text_of(restart()).starts_with("/exports/lines.checkpoint: is missing"));
  CHECK(content() == "first\n");
}

} // namespace synod::checkpointed_file_test
