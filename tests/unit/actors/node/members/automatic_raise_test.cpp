#include "synod/actors/node/members/automatic_raise.hpp"

#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::automatic_raise_test {

constexpr cluster_version target{3, 4};

TEST_CASE("the day of a release continues across its starts without the downtime, and begins again after another release") {
  simulation::simulated_disk device{1, 0};
  auto files = device.plug();
  REQUIRE(!files->make_directory("/data"));
  auto start = [&](cluster_version of_release, uint32_t incarnation, int64_t time_ms, const char* risk = "") {
    release_start found{of_release, incarnation, time_ms, risk};
    found.continue_stored(*files, "/data");
    REQUIRE(!found.store(*files, "/data", time_ms + 30)());
    return found;
  };
  CHECK(start(target, 7, 100, "a risk").time_ms == 100);
  CHECK(start(target, 8, 200).time_ms == 170);
  auto after_going_back = start(target, 10, 300);
  CHECK(after_going_back.time_ms == 300);
  CHECK(after_going_back.risk == "a risk");
  auto of_next_release = start({4, 4}, 11, 400);
  CHECK(of_next_release.time_ms == 400);
  CHECK(of_next_release.risk.empty());
}

} // namespace synod::automatic_raise_test
