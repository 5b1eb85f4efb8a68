#include "actors/acceptor/log/logs.hpp"

#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace synod::segments_test {

using namespace synod::test;

namespace {

struct fixture {
  void make(const std::string& name) { REQUIRE(!write_atomically(*files, "/log/" + name, std::vector<std::byte>(4096))); }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  log_segments segments{{"/log", "test", "a", 8192}};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "segment numbers need not start at 1, and other files are ignored") {
  CHECK(segments.list(*files, 1)->empty());
  for (auto number : {12, 10, 11})
    REQUIRE(!segments.prepare(*files, static_cast<uint64_t>(number), 4096));
  make("note.txt");
  make("x1.log");
  auto found = segments.list(*files, 1);
  REQUIRE(found);
  CHECK(*found == std::vector<uint64_t>{10, 11, 12});
}

TEST_CASE_FIXTURE(fixture, "temporary files left by a crash are removed") {
  make("000000000002.log.new");
  CHECK(segments.list(*files, 1)->empty());
  REQUIRE(!segments.clean_up(*files, 1));
  CHECK(files->list("/log")->empty());
}

TEST_CASE_FIXTURE(fixture, "segments before the first one are ignored and removed, even with gaps") {
  for (auto number : {2, 4, 5, 6})
    REQUIRE(!segments.prepare(*files, static_cast<uint64_t>(number), 4096));
  CHECK(*segments.list(*files, 5) == std::vector<uint64_t>{5, 6});
  REQUIRE(!segments.clean_up(*files, 5));
  CHECK(files->list("/log")->size() == 3); // Including the extent file.
}

TEST_CASE_FIXTURE(fixture, "a free segment is reused unchanged if its size matches") {
  REQUIRE(!segments.prepare(*files, 1, 4096));
  auto content = std::vector<std::byte>(4096, std::byte{7});
  std::span<const std::byte> parts[]{content};
  REQUIRE(!(*segments.open(*files, 1))->write(0, parts));
  REQUIRE(!segments.prepare(*files, 5, 4096, 5, 1));
  CHECK(*segments.list(*files, 1) == std::vector<uint64_t>{5});
  std::vector<std::byte> bytes(4096);
  REQUIRE(!(*segments.open(*files, 5))->read(0, bytes));
  CHECK(bytes == content);
  REQUIRE(!segments.prepare(*files, 6, 8192, 6, 5));
  CHECK(*segments.list(*files, 1) == std::vector<uint64_t>{6});
  CHECK((*segments.open(*files, 6))->size() == 8192);
  auto extent = segments.find_extent(*files);
  CHECK((*extent)->first == 6);
  CHECK((*extent)->last == 6);
}

TEST_CASE_FIXTURE(fixture, "a new segment has the requested size and contains zeros") {
  REQUIRE(!segments.prepare(*files, 1, 3u << 20));
  auto file = segments.open(*files, 1);
  REQUIRE(file);
  CHECK((*file)->size() == 3u << 20);
  std::vector<std::byte> bytes(3u << 20, std::byte{1});
  REQUIRE(!(*file)->read(0, bytes));
  CHECK(std::all_of(bytes.begin(), bytes.end(), [](auto byte) { return byte == std::byte{0}; }));
}

TEST_CASE_FIXTURE(fixture, "a segment without a cluster id belongs to no cluster") {
  log_segments own{{"/log", "test", "a", 8192, 0, false, uint64_t{7} << 32}};
  message<schema::SegmentStart> start{segments.start_of(1, 8192)};
  CHECK(to_string(own.check_start(*start, 1, 8192)).contains("bootstrapped or restored separately"));
}

TEST_CASE_FIXTURE(fixture, "errors for a wrong version or node name the found and the expected value") {
  builder<schema::SegmentStart> older;
  older->setFormatVersion(1);
  auto refused = to_string(segments.check_start(*older.finish(), 1, 8192));
  CHECK(refused.contains("has format version 1, expected 5"));
  log_segments others{{"/log", "test", "b", 8192}};
  message<schema::SegmentStart> start{others.start_of(1, 8192)};
  CHECK(to_string(segments.check_start(*start, 1, 8192)).contains("belongs to node 'b' of cluster 'test', not to 'a'"));
  CHECK(!others.check_start(*start, 1, 8192));
  CHECK(to_string(others.check_start(*start, 1, 8191)).contains("truncated at offset 8191"));
  CHECK(to_string(others.check_start(*start, 2, 8192)).contains("the header belongs to segment 1"));
}

} // namespace synod::segments_test
