#include "synod/actors/role/records/durable_message.hpp"

#include "harness.hpp"

#include "synod/apps/simulation/world/simulated_disk.hpp"
#include "synod/messages/log.capnp.h"

#include <doctest/doctest.h>

namespace synod::durable_message_test {

using namespace synod::test;

namespace {

struct fixture {
  static block_ptr numbered(uint32_t number) {
    builder<schema::Incarnation> x;
    x->setNumber(number);
    return x.finish().content();
  }

  caf::error write(uint32_t number) { return write_in_place(*files, "/data/number", numbered(number)); }

  /// Returns the stored number, or 0 on error.
  uint32_t read() {
    auto found = read_message<schema::Incarnation>(*files, "/data/number");
    return found ? (*found)->getNumber() : 0;
  }

  void damage(size_t offset) {
    std::vector<std::byte> bytes(1, std::byte{0x77});
    std::span<const std::byte> parts[]{bytes};
    REQUIRE(!(*files->open("/data/number"))->write(offset, parts));
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
};

} // namespace

TEST_CASE_FIXTURE(fixture, "write_in_place updates an existing file on a full disk") {
  REQUIRE(!write(1));
  CHECK(read() == 1);
  on.fill(0);
  CHECK(is_disk_full(write_message(*files, "/data/other", numbered(1))));
  REQUIRE(!write(2));
  CHECK(read() == 2);
}

TEST_CASE_FIXTURE(fixture, "write_in_place converts a file from write_message") {
  REQUIRE(!write_message(*files, "/data/number", numbered(5)));
  CHECK(read() == 5);
  REQUIRE(!write(6));
  CHECK(read() == 6);
  on.fill(0);
  REQUIRE(!write(7));
  CHECK(read() == 7);
}

TEST_CASE_FIXTURE(fixture, "one damaged copy is tolerated, and two are detected") {
  REQUIRE(!write(1));
  REQUIRE(!write(2));
  SUBCASE("the first") {
    damage(20);
    CHECK(read() == 2);
    REQUIRE(!write(3));
    CHECK(read() == 3);
  }
  SUBCASE("the second") {
    damage(copy_unit_bytes + 20);
    CHECK(read() == 2);
  }
  SUBCASE("both") {
    damage(0);
    damage(copy_unit_bytes + 8);
    CHECK(read() == 0);
  }
}

TEST_CASE("a write starts with the damaged copy, so that a torn write cannot destroy both") {
  auto interrupted_between_copies = false;
  for (uint64_t operations = 0; operations < 8; ++operations) {
    fixture x;
    REQUIRE(!x.write(1));
    x.damage(copy_unit_bytes + 20);
    x.on.unplug_after(operations);
    x.write(2);
    x.on.unplug();
    x.files = x.on.plug();
    auto first = x.read();
    x.damage(20);
    auto second = x.read();
    CHECK((first == 1 || second == 2));
    interrupted_between_copies |= first == 1 && second == 2;
  }
  CHECK(interrupted_between_copies);
}

TEST_CASE_FIXTURE(fixture, "the file grows with its message, up to the size limit") {
  for (size_t bytes : {10, 4000, 4100, 9000, 4000, 20'000, 40'000, 10}) {
    builder<schema::Identity> grown{bytes + 64};
    grown->setSharedSettings(std::string(bytes, 'x'));
    REQUIRE(!write_in_place(*files, "/data/grown", grown.finish().content()));
    auto found = read_message<schema::Identity>(*files, "/data/grown");
    REQUIRE(found);
    CHECK((*found)->getSharedSettings().size() == bytes);
  }
  builder<schema::Identity> too_large{70'000};
  too_large->setSharedSettings(std::string(70'000, 'x'));
  CHECK(write_in_place(*files, "/data/grown", too_large.finish().content()));
}

TEST_CASE("a completed write survives a power failure at any time") {
  simulation::random_stream random{1, "in place"};
  fixture x;
  REQUIRE(!x.write(1));
  uint32_t acknowledged = 1, interrupted = 0, newer = 0;
  for (int i = 0; i < 1000; ++i) {
    x.files = x.on.plug();
    x.on.behaviour().torn = random.below(2) == 0;
    auto found = x.read();
    REQUIRE(found >= acknowledged);
    newer += found > acknowledged;
    if (random.below(2) == 0)
      x.on.unplug_after(random.below(5));
    auto failure = x.write(found + 1);
    if (x.on.plugged() && !failure)
      acknowledged = found + 1;
    else
      ++interrupted;
    x.on.unplug();
    x.on.cut_power();
  }
  CHECK(interrupted > 100);
  CHECK(newer > 10); // Some interrupted writes took effect.
}

TEST_CASE("a long message survives a failed sync, a restart, and a power failure during the next write") {
  auto write = [](disk& files, char letter) {
    builder<schema::Identity> content{4000};
    content->setSharedSettings(std::string(3000, letter));
    return write_in_place(files, "/data/long", content.finish().content());
  };
  for (uint64_t seed = 0; seed < 300; ++seed) {
    simulation::simulated_disk on{seed, 0};
    on.behaviour().torn = true;
    REQUIRE(!write(*on.plug(), 'a'));
    on.fail_once(simulation::disk_operation::sync, seed % 3);
    std::ignore = write(*on.plug(), 'b');
    on.cancel_failures();
    auto restarted = on.plug();
    on.unplug_after(seed / 3 % 6);
    std::ignore = write(*restarted, 'c');
    on.cut_power();
    REQUIRE_MESSAGE(read_message<schema::Identity>(*on.plug(), "/data/long"), "seed ", seed);
  }
}

TEST_CASE_FIXTURE(fixture, "a file that cannot be opened is not replaced, and one that cannot be read is not damaged") {
  REQUIRE(!write(1));
  on.fail_once(simulation::disk_operation::read);
  CHECK(write(2));
  on.refuse_reads();
  CHECK(read_message_words(*files, "/data/number").error() == caf::sec::runtime_error);
  on.end_outage();
  CHECK(read() == 1);
}

} // namespace synod::durable_message_test
