#include "synod/actors/node/storage/verify.hpp"

#include "actors/acceptor/log/logs.hpp"
#include "temporary_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"

#include <doctest/doctest.h>

#include <fstream>

namespace synod::verify_test {

using namespace synod::test;
namespace fs = std::filesystem;

namespace {

struct fixture {
  fixture() {
    auto config = dev_cluster(1, 7101, with_strings());
    config.id = 7;
    data_directory directory{path, "test", "a"};
    REQUIRE(!directory.read(files));
    REQUIRE(!directory.enter(files, config, 1));
    REQUIRE(!directory.count_start(files));
    write_log();
    peer_identities known;
    REQUIRE(!known.open(files, path));
    REQUIRE(!directory.seal(files, config));
  }

  void write_log() {
    opened_log opened{files, {path / "acceptor", "test", "a", 64 << 10, 7}};
    REQUIRE(opened.log);
    for (int64_t i = 1; i <= 20; ++i) {
      last_offset = opened.log->append(record_kind::pvalue, numbered(i)).where.offset;
      REQUIRE(!opened.log->settle());
    }
  }

  bool verify() {
    problems.clear();
    all.clear();
    return verify_data_directory(test::with_strings(), files, path, [&](const finding& finding) {
      all += finding.part + ": " + finding.text + "\n";
      if (finding.is_problem)
        problems.push_back(finding.part + ": " + finding.text);
    });
  }

  void flip(const fs::path& file, std::streamoff offset) {
    std::fstream f{file, std::ios::in | std::ios::out | std::ios::binary};
    f.seekg(offset);
    auto byte = static_cast<char>(f.get() ^ 1);
    f.seekp(offset);
    f.put(byte);
  }

  /// Returns the size and modification time of each entry.
  std::map<std::string, std::pair<uintmax_t, fs::file_time_type>> names() const {
    std::map<std::string, std::pair<uintmax_t, fs::file_time_type>> found;
    for (auto& each : fs::recursive_directory_iterator{path})
      found[each.path()] = {each.is_regular_file() ? each.file_size() : 0, each.last_write_time()};
    return found;
  }

  temporary_directory directory;
  fs::path path = directory.path() / "a";
  local_disk files;
  std::vector<std::string> problems;
  std::string all;
  uint64_t last_offset = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "verify reports each part of an intact directory and changes nothing") {
  auto before = names();
  CHECK(verify());
  CHECK(problems.empty());
  CHECK(all.contains("identity: belongs to node 'a' (id 1) of cluster 'test'"));
  CHECK(all.contains("incarnation: started 1 times"));
  CHECK(all.contains("acceptor: segments 1 to 1 are intact, up to record 21"));
  CHECK(names() == before);
}

TEST_CASE_FIXTURE(fixture, "verify reports its progress through a large part") {
  std::string what;
  uint64_t last = 0, of = 0;
  CHECK(verify_data_directory(
    test::with_strings(), files, path, [](const finding&) {},
    [&](const std::string& part) {
      what = part;
      return [&](uint64_t bytes, uint64_t of_bytes) {
        CHECK(bytes > last);
        last = bytes;
        of = of_bytes;
      };
    }));
  CHECK(what == "acceptor: the log");
  CHECK(last > 20 * 64);
  CHECK(of > 0);
  CHECK(of % (64 << 10) == 0); // Whole segments.
}

TEST_CASE_FIXTURE(fixture, "verify reports every damaged part, with file and offset") {
  flip(path / "acceptor" / "000000000001.log", 1000);
  for (auto copy : {uintmax_t{0}, fs::file_size(path / "incarnation") / 2}) // The file holds two copies.
    flip(path / "incarnation", static_cast<std::streamoff>(copy + 20));
  CHECK_FALSE(verify());
  REQUIRE(problems.size() == 2);
  CHECK(problems[0].contains("incarnation"));
  CHECK(problems[1].contains("000000000001.log: offset "));
  CHECK(problems[1].contains("is damaged"));
}

TEST_CASE_FIXTURE(fixture, "verify reports damaged configurations") {
  std::ofstream{path / "configurations"} << std::string(64, 'x');
  CHECK_FALSE(verify());
  CHECK(all.contains("configurations: is damaged"));
}

TEST_CASE_FIXTURE(fixture, "verify reports an unfinished write, but not as damage") {
  auto log = path / "acceptor" / "000000000001.log";
  flip(log, static_cast<std::streamoff>(last_offset + 50));
  CHECK(verify());
  CHECK(all.contains("cut an unfinished write"));
  CHECK(all.contains("may have been acknowledged"));
}

TEST_CASE_FIXTURE(fixture, "verify reports missing parts") {
  SUBCASE("a role's directory") {
    fs::remove_all(path / "acceptor");
    CHECK_FALSE(verify());
    CHECK(problems.at(0).contains("is incomplete: missing acceptor"));
  }
  SUBCASE("the last segment") {
    fs::remove(path / "acceptor" / "000000000002.log");
    CHECK_FALSE(verify());
    CHECK(problems.at(0).contains("is missing, although the log extends to segment 2"));
  }
  SUBCASE("identity") {
    fs::remove(path / "identity");
    CHECK_FALSE(verify());
    CHECK(problems.at(0).contains("identity"));
  }
  SUBCASE("the whole directory") {
    fs::remove_all(path);
    CHECK_FALSE(verify());
    CHECK(problems.at(0).contains("is not a directory"));
    CHECK_FALSE(fs::exists(path));
  }
}

TEST_CASE_FIXTURE(fixture, "verify refuses a directory that is in use") {
  directory_lock lock;
  REQUIRE(!lock.acquire(path));
  CHECK_FALSE(verify());
  CHECK(problems.at(0).contains("another process uses this data directory"));
}

} // namespace synod::verify_test
