#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/stored_commands.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/machine/machine_traits.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::failed_reads_test {

TEST_CASE("a directory that cannot be listed does not count as one without members") {
  simulation::simulated_disk device{1, 0};
  auto files = device.plug();
  CHECK(!membership{}.read(*files, "/data", 1));
  device.behaviour().refuses_lookups = true;
  CHECK(membership{}.read(*files, "/data", 1) == caf::sec::runtime_error);
}

TEST_CASE("a list of commands is replaced if it is damaged, but not if it is unreadable") {
  simulation::simulated_disk device{1, 0};
  auto files = device.plug();
  machine_traits machine;
  machine.layout = "a layout";
  REQUIRE(!store_commands(*files, "/data", "damaged\n"));
  CHECK(!check_stored_commands(*files, "/data", machine, true)->empty());
  device.refuse_reads();
  auto replacement = check_stored_commands(*files, "/data", machine, true);
  REQUIRE(!replacement);
  CHECK(is_unreadable(replacement.error()));
}

} // namespace synod::failed_reads_test
