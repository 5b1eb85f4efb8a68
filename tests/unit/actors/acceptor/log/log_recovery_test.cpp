#include "actors/acceptor/log/logs.hpp"
#include "temporary_directory.hpp"

#include "synod/actors/node/storage/local_disk.hpp"

#include <doctest/doctest.h>

#include <fstream>

namespace synod::recovery_test {

using namespace synod::test;
namespace fs = std::filesystem;

namespace {

struct fixture {
  log_segments::options options() const { return {directory.path(), "test", "a", 64 << 10, 0x5eed}; }

  /// Reopens the log and returns the numbers of its pvalues.
  std::vector<int64_t> replayed(const log_segments::options& with) {
    opened_log opened{files, with};
    failure = opened.failure;
    cut = opened.log ? opened.log->cut() : "";
    damage = opened.log && !opened.log->damage().empty() ? opened.log->damage().front().text : "";
    return opened.found;
  }
  std::vector<int64_t> replayed() { return replayed(options()); }

  /// Writes records and syncs after each. Unless `closes` is set, leaves the log as a crash would.
  void write(int64_t first, int64_t last, bool closes = false) {
    opened_log opened{files, options()};
    REQUIRE(opened.log);
    for (auto i = first; i <= last; ++i) {
      opened.log->append(record_kind::pvalue, numbered(i));
      REQUIRE(!opened.log->settle());
    }
    if (closes)
      REQUIRE(!opened.log->mark().run());
  }

  fs::path segment(int number = 1) const { return log_segments{options()}.path_of(static_cast<uint64_t>(number)); }

  /// Returns the offset of the pvalue with this number.
  size_t offset_of(int64_t number) {
    size_t offset = 0;
    log_segments segments{options()};
    REQUIRE(scan_log(files, segments, [&](record_kind kind, auto& content, auto& where) {
      if (kind == record_kind::pvalue && number_of(content) == number)
        offset = where.offset;
    }));
    REQUIRE(offset > 0);
    return offset;
  }

  std::string bytes() const {
    std::ifstream in{segment(), std::ios::binary};
    return {std::istreambuf_iterator<char>{in}, {}};
  }

  void overwrite(size_t offset, std::string with) {
    std::fstream file{segment(), std::ios::in | std::ios::out | std::ios::binary};
    file.seekp(static_cast<std::streamoff>(offset));
    file.write(with.data(), static_cast<std::streamsize>(with.size()));
  }

  int last() const {
    int number = 1;
    while (fs::exists(segment(number + 1)))
      ++number;
    return number;
  }

  std::string problem() const { return to_string(failure); }

  temporary_directory directory;
  local_disk files;
  caf::error failure;
  std::string cut;
  std::string damage;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "synced records survive a crash, in order") {
  write(1, 5);
  CHECK(replayed() == numbers(1, 5));
  write(6, 9);
  CHECK(replayed() == numbers(1, 9));
  CHECK(cut.empty());
}

TEST_CASE_FIXTURE(fixture, "a torn tail is cut and reported, and new records overwrite it") {
  write(1, 5);
  overwrite(offset_of(5) + 40, "torn");
  CHECK(replayed() == numbers(1, 4));
  CHECK(cut.contains("cut "));
  write(50, 52);
  CHECK(replayed() == std::vector<int64_t>{1, 2, 3, 4, 50, 51, 52});
}

TEST_CASE_FIXTURE(fixture, "a write that is torn within a record header is reported") {
  write(1, 4);
  for (auto kept : {offsetof(record_header, durable), offsetof(record_header, words)}) {
    write(5, 5);
    overwrite(offset_of(5) + kept, std::string(record_bytes(numbered(5)) - kept, '\0'));
    CHECK(replayed() == numbers(1, 4));
    CHECK(cut.contains("cut "));
  }
}

TEST_CASE_FIXTURE(fixture, "a flipped bit in the header of the last record is reported") {
  write(1, 4);
  for (size_t byte = 0; byte < record_header_bytes; ++byte) {
    write(5, 5);
    auto offset = offset_of(5) + byte;
    overwrite(offset, {static_cast<char>(bytes()[offset] ^ 4)});
    CHECK(replayed() == numbers(1, 4));
    CHECK(cut.contains("cut "));
  }
}

TEST_CASE_FIXTURE(fixture, "a torn tail is zeroed, so that it cannot be mistaken for later records") {
  write(1, 9);
  auto end = offset_of(3);
  overwrite(offset_of(3) + 40, "torn");
  // Tear records 4 to 9, too. Otherwise they would prove that record 3 was durable.
  for (auto i = 4; i <= 9; ++i)
    overwrite(end + static_cast<size_t>(i - 3) * record_bytes(numbered(1)) + 16, std::string(8, '\1'));
  overwrite(end + 2 * disk::block_bytes, "remains");
  replayed();
  CHECK(!failure);
  auto after = bytes();
  CHECK(after.find_first_not_of('\0', end) == std::string::npos);
}

TEST_CASE_FIXTURE(fixture, "a torn tail is also zeroed in a log that was once closed cleanly") {
  write(1, 2, true);
  write(3, 5);
  auto end = offset_of(5);
  overwrite(end + 2 * disk::block_bytes, "remains");
  overwrite(end + 40, "torn");
  CHECK(replayed() == numbers(1, 4));
  CHECK(bytes().find_first_not_of('\0', end) == std::string::npos);
}

TEST_CASE_FIXTURE(fixture, "the remains of the first write after a clean shutdown are zeroed") {
  write(1, 2, true);
  size_t end = 0;
  {
    opened_log opened{files, options()};
    end = opened.log->append(record_kind::pvalue, numbered(3)).where.offset;
    for (int64_t i = 4; i <= 200; ++i)
      opened.log->append(record_kind::pvalue, numbered(i));
    REQUIRE(!opened.log->settle());
  }
  overwrite(end, std::string(record_bytes(numbered(3)), '\0'));
  CHECK(replayed() == numbers(1, 2));
  CHECK(bytes().find_first_not_of('\0', end) == std::string::npos);
}

TEST_CASE_FIXTURE(fixture, "records of one unfinished sync may be lost in any combination") {
  write(1, 3);
  {
    opened_log opened{files, options()};
    for (int64_t i = 4; i <= 6; ++i)
      opened.log->append(record_kind::pvalue, numbered(i));
    REQUIRE(!opened.log->settle());
  }
  overwrite(offset_of(4) + 50, "gone");
  CHECK(replayed() == numbers(1, 3));
  CHECK(!failure);
}

TEST_CASE_FIXTURE(fixture, "damage before the last sync is skipped, and reported with file and offset at every start") {
  write(1, 6);
  auto offset = offset_of(4);
  overwrite(offset + 50, "damage");
  for (int start = 0; start < 2; ++start) {
    CHECK(replayed() == std::vector<int64_t>{1, 2, 3, 5, 6});
    CHECK(damage == segment().string() + ": offset " + std::to_string(offset) + ": record 5 is damaged");
    CHECK(cut.empty());
  }
}

TEST_CASE_FIXTURE(fixture, "after a damaged end, the log continues in a new segment and with new numbers") {
  SUBCASE("marked by a stop") {
    write(1, 5, true);
  }
  SUBCASE("marked by a start") {
    write(1, 5);
    replayed();
  }
  overwrite(offset_of(5) + 40, "damage");
  auto before = bytes();
  CHECK(opened_log{files, options()}.log->durable() == 6);
  write(6, 6);
  CHECK(replayed() == std::vector<int64_t>{1, 2, 3, 4, 6});
  CHECK(damage.ends_with("record 6 is damaged"));
  CHECK(bytes() == before);
}

TEST_CASE_FIXTURE(fixture, "D1: a doubt survives the release of its segment, and ends with the truncation of its slots") {
  write(1, 5, true);
  overwrite(offset_of(5) + 40, "damage");
  for (slot_number first_kept : {5u, 6u}) {
    opened_log opened{files, options()};
    CHECK(opened.log->lost() == doubt{{1, 0, 1}, 5});
    CHECK(opened.log->damage().empty() == (first_kept == 6));
    builder<schema::Truncation> truncation;
    truncation->setFirstKept(first_kept);
    opened.log->append(record_kind::truncation, truncation.finish().content());
    REQUIRE(!opened.log->settle());
    opened.log->release_before(std::nullopt);
    if (auto release = opened.log->next_release())
      REQUIRE(!release->run());
  }
  CHECK(opened_log{files, options()}.log->lost() == doubt{});
}

TEST_CASE_FIXTURE(fixture, "a closed log can be reopened and extended") {
  write(1, 5, true);
  write(6, 7, true);
  CHECK(replayed() == numbers(1, 7));
}

TEST_CASE_FIXTURE(fixture, "a truncated or missing file is refused") {
  write(1, 2000);
  SUBCASE("cut short") {
    fs::resize_file(segment(2), 5000);
  }
  SUBCASE("empty") {
    fs::resize_file(segment(2), 0);
  }
  SUBCASE("the first segment is missing") {
    fs::remove(segment(1));
  }
  SUBCASE("a middle segment is missing") {
    fs::remove(segment(2));
  }
  SUBCASE("the last segment is missing") {
    fs::remove(segment(last()));
  }
  SUBCASE("only the first segment remains") {
    for (auto number = last(); number > 1; --number)
      fs::remove(segment(number));
  }
  SUBCASE("all segments are missing") {
    for (auto number = last(); number > 0; --number)
      fs::remove(segment(number));
  }
  SUBCASE("the extent file is missing") {
    fs::remove(log_segments{options()}.extent_path());
  }
  SUBCASE("the last used segment is cut short") {
    fs::resize_file(segment(last() - 1), 5000); // The very last segment is only prepared.
  }
  replayed();
  CHECK(problem().contains("damaged"));
}

TEST_CASE_FIXTURE(fixture, "a record forged in a client's value is ignored") {
  write(1, 3);
  auto offset = offset_of(3);
  // The forged record follows a torn record, and claims that the torn one was durable.
  auto content = numbered(9);
  auto header = header_of(90, 89, record_kind::pvalue, content, 0);
  std::string forged(reinterpret_cast<const char*>(&header), record_header_bytes);
  forged.append(reinterpret_cast<const char*>(content->words().data()), content->size_bytes());
  overwrite(offset + 40, "torn");
  overwrite(offset + record_bytes(numbered(3)), forged);
  CHECK(replayed() == numbers(1, 2));
  CHECK(!failure);
  CHECK(cut.contains("cut "));
}

TEST_CASE_FIXTURE(fixture, "a log of another node is refused") {
  write(1, 3);
  auto other = options();
  other.node = "b";
  replayed(other);
  CHECK(problem().contains("belongs to node 'a'"));
}

TEST_CASE_FIXTURE(fixture, "recovery removes a prepared but unused segment") {
  write(1, 3);
  CHECK(fs::exists(segment(2)));
  CHECK(replayed() == numbers(1, 3));
  CHECK_FALSE(fs::exists(segment(2)));
  CHECK(cut.empty());
}

TEST_CASE_FIXTURE(fixture, "the error for an unwritable directory names the path") {
  auto on_full_disk = options();
  on_full_disk.directory = "/dev/full/log";
  replayed(on_full_disk);
  CHECK(problem().contains("/dev/full"));
}

} // namespace synod::recovery_test
