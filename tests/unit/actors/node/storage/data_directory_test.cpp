#include "harness.hpp"
#include "temporary_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"
#include "synod/messages/log.capnp.h"

#include <xxhash.h>

#include <doctest/doctest.h>

namespace synod::data_directory_test {

using namespace synod::test;

namespace {

struct fixture {
  caf::error open(const char* cluster = "test", const char* node = "a") {
    files = on.plug();
    return start(cluster, node);
  }

  /// Takes the steps that precede the start of the roles.
  caf::error start(const char* cluster = "test", const char* node = "a") {
    subject = {"/data", cluster, node};
    auto wrong = subject.read(*files);
    if (!wrong)
      wrong = subject.open(*files, [this] { return drawn_id; });
    if (!wrong && subject.is_empty())
      wrong = subject.enter(*files, config, subject.id());
    return wrong || subject.defect() ? wrong : subject.count_start(*files);
  }

  /// Writes over one byte of a file.
  void damage(const char* file, size_t offset) {
    files = on.plug();
    std::vector<std::byte> bytes(1, std::byte{0x77});
    std::span<const std::byte> parts[]{bytes};
    REQUIRE(!(*files->open(file))->write(offset, parts));
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files;
  data_directory subject{"/data", "test", "a"};
  node_id drawn_id = 1;
  synod::cluster config = dev_cluster(3, 7101, with_strings());
};

} // namespace

TEST_CASE_FIXTURE(fixture, "each start increments the incarnation") {
  for (uint32_t start = 1; start <= 3; ++start) {
    CHECK(!open());
    CHECK(subject.incarnation() == start);
  }
}

TEST_CASE_FIXTURE(fixture, "a power failure never causes the incarnation of a successful start to be reused") {
  simulation::random_stream random{1, "starts"};
  uint32_t last = 0;
  int interrupted = 0;
  for (int i = 0; i < 500; ++i) {
    files = on.plug();
    on.behaviour().torn = random.below(2) == 0;
    if (random.below(2) == 0)
      on.unplug_after(random.below(8));
    auto wrong = start();
    if (on.plugged()) {
      REQUIRE_MESSAGE(!wrong, text_of(wrong));
      CHECK(subject.incarnation() > last);
      last = subject.incarnation();
    } else {
      ++interrupted;
    }
    on.unplug();
    if (random.below(2) == 0)
      on.cut_power();
  }
  CHECK(interrupted > 100);
}

TEST_CASE_FIXTURE(fixture, "a directory keeps its id until it is wiped") {
  REQUIRE(!open());
  CHECK(subject.id() == 1);
  drawn_id = 2;
  REQUIRE(!open());
  CHECK(subject.id() == 1);
  on.erase();
  REQUIRE(!open());
  CHECK(subject.id() == 2);
}

TEST_CASE_FIXTURE(fixture, "a directory that lacks an entry from its last start has a defect") {
  REQUIRE(!open());
  REQUIRE(files->create("/data/acceptor/000000000001.log"));
  REQUIRE(files->create("/data/nodes"));
  REQUIRE(!subject.seal(*files, config));
  REQUIRE(!open());
  std::string gone;
  SUBCASE("a role's directory with only lost+found and an unfinished file") {
    gone = "acceptor";
    REQUIRE(!files->remove("/data/acceptor/000000000001.log"));
    REQUIRE(files->create("/data/acceptor/extent.new"));
    REQUIRE(files->create("/data/acceptor/lost+found/x"));
  }
  SUBCASE("a role's directory") {
    gone = "acceptor";
    REQUIRE(!files->remove("/data/acceptor/000000000001.log"));
  }
  SUBCASE("the incarnation") {
    gone = "incarnation";
    REQUIRE(!files->remove("/data/incarnation"));
  }
  SUBCASE("the known nodes") {
    gone = "nodes";
    REQUIRE(!files->remove("/data/nodes"));
  }
  REQUIRE(!open());
  CHECK(subject.defect().value().contains("missing " + gone + " (had data"));
}

TEST_CASE_FIXTURE(fixture, "has_stored reports whether a role had data at an earlier start") {
  REQUIRE(!open());
  CHECK_FALSE(subject.has_stored("acceptor"));
  REQUIRE(files->create("/data/acceptor/000000000001.log"));
  REQUIRE(!subject.seal(*files, config));
  REQUIRE(files->create("/data/nodes"));
  REQUIRE(!open());
  CHECK(subject.has_stored("acceptor"));
  CHECK_FALSE(subject.has_stored("replica"));
}

TEST_CASE_FIXTURE(fixture, "a start that failed before sealing can be repeated") {
  REQUIRE(!open()); // Not sealed.
  REQUIRE(!open());
  CHECK(subject.incarnation() == 2);
}

TEST_CASE_FIXTURE(fixture, "a directory of another node or cluster is refused") {
  REQUIRE(!open());
  for (auto [cluster, node] : {std::pair{"test", "b"}, std::pair{"other", "a"}}) {
    auto wrong = open(cluster, node);
    REQUIRE(wrong);
    CHECK(wrong == caf::sec::invalid_argument);
    CHECK(text_of(wrong).contains("belongs to node 'a' of cluster 'test'"));
  }
}

TEST_CASE_FIXTURE(fixture, "a directory that was made by another version is refused, and both versions are named") {
  builder<schema::Identity> older;
  older->setFormatVersion(6);
  older->setCluster("test");
  older->setNode("a");
  auto content = older.finish();
  std::vector<uint64_t> words{XXH3_64bits(content.words().data(), content.size_bytes())};
  words.insert(words.end(), content.words().begin(), content.words().end());
  files = on.plug();
  REQUIRE(!write_atomically(*files, "/data/identity", std::as_bytes(std::span{words})));
  auto before = on.copy();
  auto wrong = open();
  REQUIRE(wrong);
  CHECK((on.copy() == before));
  CHECK(wrong == caf::sec::invalid_argument);
  CHECK(text_of(wrong).contains("has format version 6, but a node of this release needs version 9"));
}

TEST_CASE_FIXTURE(fixture, "a directory that holds something else is refused") {
  files = on.plug();
  REQUIRE(files->create("/data/identity.new"));
  REQUIRE(files->create("/data/photo.jpg"));
  auto wrong = open();
  REQUIRE(wrong);
  CHECK(wrong == caf::sec::invalid_argument);
  CHECK(text_of(wrong).contains("photo.jpg"));
  REQUIRE(!files->remove("/data/photo.jpg"));
  CHECK(!open());
}

TEST_CASE_FIXTURE(fixture, "a damaged file is refused") {
  REQUIRE(!open());
  auto file = std::string{"/data/incarnation"};
  SUBCASE("identity") {
    file = "/data/identity";
  }
  SUBCASE("incarnation") {}
  auto opened = files->open(file);
  REQUIRE(opened);
  for (auto copy : {size_t{0}, (*opened)->size() / 2}) // The file holds two copies.
    damage(file.c_str(), copy + 20);
  auto wrong = open();
  REQUIRE(wrong);
  CHECK(wrong == caf::sec::invalid_argument);
  CHECK(text_of(wrong).contains(file + ": is damaged"));
}

TEST_CASE_FIXTURE(fixture, "reading a directory writes no file") {
  files = on.plug();
  CHECK(!subject.read(*files));
  CHECK(files->list("/data")->empty());
}

TEST_CASE_FIXTURE(fixture, "a power cut while data is set aside loses no file, and never gives the new id any old data") {
  REQUIRE(!open());
  for (auto* path : {"/data/acceptor/log", "/data/nodes", "/data/notes.txt", "/data/previous/acceptor/earlier"})
    REQUIRE(files->create(path));
  REQUIRE(!subject.mark_as_older_copy(*files));
  auto before = on.copy();
  on.behaviour().torn = true;
  for (uint64_t operations = 0, is_complete = false; !is_complete; ++operations) {
    on.put_back(before);
    REQUIRE(!open());
    on.unplug_after(operations);
    std::ignore = subject.set_aside(*files, 2, {"acceptor"});
    is_complete = on.plugged();
    on.cut_power();
    REQUIRE(!open());
    auto after = on.copy();
    auto is_moved = subject.id() == 2;
    CHECK((is_moved || !is_complete));
    CHECK(subject.defect().has_value() != is_moved);
    for (std::string name : {"acceptor/log", "nodes"}) {
      CHECK(after.contains("/data/" + name) != is_moved);
      CHECK(after.contains("/data/previous/" + name) == is_moved);
    }
    CHECK(after.contains("/data/notes.txt"));
  }
  CHECK_FALSE(on.copy().contains("/data/previous/acceptor/earlier"));
}

TEST_CASE_FIXTURE(fixture, "a disk error is reported as a failure of the host, not as a wrong directory") {
  REQUIRE(!open());
  files = on.plug();
  on.behaviour().error_per_million = 1'000'000;
  auto wrong = start();
  REQUIRE(wrong);
  CHECK(wrong != caf::sec::invalid_argument);
}

TEST_CASE("one process at a time uses a directory") {
  temporary_directory directory;
  directory_lock first, second;
  CHECK(!first.acquire(directory.path()));
  auto wrong = second.acquire(directory.path());
  REQUIRE(wrong);
  CHECK(text_of(wrong).contains("another process uses this data directory"));
}

TEST_CASE("the lock applies to the directory itself and needs no file") {
  temporary_directory directory;
  directory_lock first, second, third;
  CHECK(!first.acquire(directory.path()));
  std::filesystem::remove_all(directory.path());
  CHECK(text_of(second.acquire(directory.path())).contains("cannot open"));
  std::filesystem::create_directory(directory.path());
  CHECK(!third.acquire(directory.path())); // A new directory with the same name.
  CHECK(std::filesystem::is_empty(directory.path()));
}

TEST_CASE_FIXTURE(fixture, "a node can start on a full disk") {
  REQUIRE(!open());
  REQUIRE(!write_atomically(*files, "/data/nodes", std::vector<std::byte>(8)));
  REQUIRE(!subject.seal(*files, config));
  REQUIRE(!write_atomically(*files, "/data/replica/snapshot", std::vector<std::byte>(100)));
  on.fill(0);
  for (uint32_t start = 2; start <= 4; ++start) {
    REQUIRE(!open());
    CHECK(subject.incarnation() == start);
    CHECK(!subject.seal(*files, config)); // Adds a required entry to `identity`.
    CHECK(subject.has_stored("replica"));
  }
}

TEST_CASE_FIXTURE(fixture, "the directory of a user's role is required only while the node lists that role") {
  config.nodes.front().roles.emplace_back("mine");
  REQUIRE(!open());
  REQUIRE(files->create("/data/mine/value"));
  REQUIRE(!subject.seal(*files, config));
  REQUIRE(!open());
  CHECK(subject.has_stored("mine")); // The role may return to its data.
  REQUIRE(!files->remove("/data/mine/value"));
  REQUIRE(!subject.read(*files, {"mine"}));
  CHECK(subject.defect());
  REQUIRE(!open());
  CHECK_FALSE(subject.defect());
  REQUIRE(!subject.read(*files, {"mine"})); // The role returns without data.
  CHECK_FALSE((subject.defect() || subject.has_stored("mine")));
}

} // namespace synod::data_directory_test
