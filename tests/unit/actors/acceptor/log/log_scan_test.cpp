#include "synod/actors/acceptor/log/log_scan.hpp"

#include "actors/acceptor/log/logs.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::log_scan_test {

using namespace synod::test;

namespace {

struct fixture {
  static constexpr int64_t count = 100; // fills several segments

  fixture() {
    opened_log opened{*files, options};
    REQUIRE(opened.log);
    for (int64_t i = 1; i <= count; ++i) {
      positions.push_back(opened.log->append(record_kind::pvalue, numbered(i)).where);
      REQUIRE(!opened.log->settle());
    }
    REQUIRE(positions.back().segment >= 3);
    REQUIRE(!opened.log->mark().run());
  }

  /// Returns the numbers of the intact pvalues.
  std::vector<int64_t> salvage() {
    std::vector<int64_t> found;
    log_segments segments{{"/log", "test", "a"}};
    auto visit = [&](record_kind kind, const block_ptr& content, const record_position&) {
      if (kind == record_kind::pvalue)
        found.push_back(number_of(content));
    };
    auto result = scan_log(*files, segments, visit, {});
    REQUIRE(result);
    lost = result->last.lost;
    damage.clear();
    for (auto& failure : result->missing)
      damage.push_back(text_of(failure));
    for (auto& range : result->damage)
      damage.push_back(range.text);
    return found;
  }

  std::filesystem::path path_of(uint64_t segment) const { return log_segments{options}.path_of(segment); }

  void flip(uint64_t segment, size_t bit) { on.damage(path_of(segment), bit, simulation::simulated_disk::harm::flipped_bit); }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  log_segments::options options{"/log", "test", "a", log_segments::smallest_bytes, 0x5eed};
  std::vector<record_position> positions;
  std::vector<std::string> damage;
  doubt lost;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "an intact log is salvaged without a report of damage") {
  CHECK(salvage() == numbers(1, count));
  CHECK(damage.empty());
}

TEST_CASE_FIXTURE(fixture, "any flipped bit in a record loses only that record, and is reported with its offset") {
  for (auto number : {int64_t{1}, int64_t{50}, count}) {
    auto where = positions[static_cast<size_t>(number - 1)];
    auto others = numbers(1, count);
    std::erase(others, number);
    for (auto bit = where.offset * 8; bit < (where.offset + where.bytes) * 8; ++bit) {
      flip(where.segment, bit);
      REQUIRE(salvage() == others);
      REQUIRE(damage.size() == 1);
      REQUIRE(lost == doubt{{1, 0, 1}, static_cast<slot_number>(number)});
      REQUIRE(damage[0].starts_with(path_of(where.segment).string() + ": offset " + std::to_string(where.offset) + ":"));
      flip(where.segment, bit);
    }
  }
}

TEST_CASE_FIXTURE(fixture, "a damaged segment start or a missing extent loses no pvalue") {
  SUBCASE("the first segment") {
    flip(1, 400);
  }
  SUBCASE("a later segment") {
    flip(2, 400);
  }
  SUBCASE("the extent") {
    REQUIRE(!files->remove("/log/extent"));
  }
  CHECK(salvage() == numbers(1, count));
  CHECK(damage.size() == 1);
}

TEST_CASE_FIXTURE(fixture, "a missing segment is reported, and the others are read") {
  for (uint64_t missing : {positions.back().segment, uint64_t{1}}) {
    REQUIRE(!files->remove(path_of(missing)));
    std::erase_if(positions, [&](auto& where) { return where.segment == missing; });
    CHECK(salvage().size() == positions.size());
    REQUIRE(!damage.empty());
    CHECK(damage[0].starts_with(path_of(missing).string() + ": is missing"));
  }
}

TEST_CASE("an unreadable block loses only the records in it, and is reported") {
  simulation::simulated_disk on{1, 0};
  auto files = on.plug();
  opened_log opened{*files, {"/log", "test", "a", 256 << 10, 0x5eed}};
  REQUIRE(opened.log);
  std::vector<record_position> positions;
  for (int64_t i = 1; i <= 1000; ++i)
    positions.push_back(opened.log->append(record_kind::pvalue, numbered(i)).where);
  REQUIRE(!opened.log->settle());
  REQUIRE(positions.back().segment == 1);
  REQUIRE(!opened.log->mark().run());
  auto intact = on.copy();
  for (size_t bad = 0; bad <= positions.back().offset; bad += disk::block_bytes) {
    on.put_back(intact);
    on.damage("/log/000000000001.log", 8 * bad, simulation::simulated_disk::harm::unreadable_block);
    on.damage("/log/extent", 8 * (bad % (2 * disk::block_bytes)), simulation::simulated_disk::harm::unreadable_block);
    std::vector<int64_t> readable, found;
    for (size_t i = 0; i < positions.size(); ++i)
      if (positions[i].offset >= bad + disk::block_bytes || positions[i].offset + positions[i].bytes <= bad)
        readable.push_back(static_cast<int64_t>(i + 1));
    auto visit = [&](record_kind kind, const block_ptr& content, const record_position&) {
      if (kind == record_kind::pvalue)
        found.push_back(number_of(content));
    };
    log_segments segments{{"/log", "test", "a"}};
    auto log = scan_log(*files, segments, visit);
    REQUIRE(log);
    REQUIRE(found == readable);
    auto hides_end = bad + disk::block_bytes > positions.back().offset; // Further records could follow the mark in that block.
    CHECK(log->missing.size() == (hides_end ? 1 : 0));
    CHECK(static_cast<bool>(log->unknown_end) == hides_end);
    CHECK(log->damage.size() == 1);
  }
}

TEST_CASE("whichever block is unreadable at a start, the next start finds every record, and no damage") {
  constexpr size_t segment_bytes = 4 * disk::block_bytes;
  const log_segments::options options{"/log", "test", "a", segment_bytes, 0x5eed};
  simulation::simulated_disk on{1, 0};
  auto files = on.plug();
  opened_log first{*files, options};
  for (int64_t i = 1; i <= 200; ++i) {
    first.log->append(record_kind::pvalue, numbered(i));
    REQUIRE(!(i % 40 == 0 ? first.log->settle() : caf::error{}));
    REQUIRE(!(i == 120 ? first.log->mark().run() : caf::error{}));
  }
  const auto intact = on.copy();
  int refused = 0, doubted = 0;
  for (uint64_t segment = 1; segment <= first.log->last_segment() + 1; ++segment)
    for (size_t offset = 0; offset < segment_bytes; offset += disk::block_bytes) {
      on.put_back(intact);
      on.refuse_reads(log_segments{options}.path_of(segment), offset, offset + 1);
      auto has_unknown_end = static_cast<bool>(unreadable_log_end(*files, options));
      const opened_log during{*files, options};
      CHECK(has_unknown_end == !during.log);
      if (during.log) {
        CHECK((during.found.size() == 200 || during.log->lacks_unreadable_records()));
        doubted += during.log->lacks_unreadable_records() ? 1 : 0;
        during.log->release_before(during.positions.front().segment);
        auto release = during.log->next_release();
        REQUIRE(!(release ? release->run() : caf::error{}));
      } else {
        ++refused;
        CHECK(during.failure == caf::sec::runtime_error);
        CHECK(on.copy() == intact);
      }
      on.end_outage();
      const opened_log after{*files, options};
      REQUIRE(after.log);
      CHECK(after.found == numbers(1, 200));
      CHECK(!after.log->lost());
    }
  CHECK(refused > 1);
  CHECK(doubted > 1);
}

TEST_CASE_FIXTURE(fixture, "an unreadable segment before that of the mark hides no end, even if no later record is intact") {
  auto last = positions.back().segment;
  on.damage(path_of(last), 0, simulation::simulated_disk::harm::zeroed_block);
  on.refuse_reads(path_of(last - 1));
  CHECK(!unreadable_log_end(*files, options));
  {
    const opened_log during{*files, options};
    REQUIRE(during.log);
    CHECK(during.log->lacks_unreadable_records());
    CHECK(during.log->lost().max_slot == count);
    during.log->append(record_kind::pvalue, numbered(count + 1));
    REQUIRE(!during.log->settle());
  }
  on.end_outage();
  const opened_log after{*files, options};
  REQUIRE(after.log);
  auto expected = numbers(1, std::ranges::count_if(positions, [&](auto& where) { return where.segment < last; }));
  expected.push_back(count + 1);
  CHECK(after.found == expected);
  CHECK(after.log->lost().max_slot == count);
}

TEST_CASE_FIXTURE(fixture, "the segment of unreadable records stays until their slots are truncated") {
  on.refuse_reads(path_of(1));
  const opened_log opened{*files, options};
  REQUIRE(opened.log);
  auto& log = *opened.log;
  log.release_before(opened.positions.front().segment);
  CHECK(!log.next_release());
  CHECK(!log.retry_unreadable().run());
  on.end_outage();
  CHECK(log.retry_unreadable().run());
  builder<schema::Truncation> truncation;
  truncation->setFirstKept(log.lost().max_slot + 1);
  log.append(record_kind::truncation, truncation.finish().content());
  REQUIRE(!log.settle());
  log.release_before(opened.positions.front().segment);
  CHECK(log.next_release());
}

TEST_CASE_FIXTURE(fixture, "no single failed read makes a file of the log count as missing") {
  for (uint64_t skipped = 0; skipped < 30; ++skipped) {
    on.fail_once(simulation::disk_operation::read, skipped);
    CHECK(!missing_log_file(*files, "/log"));
  }
}

TEST_CASE_FIXTURE(fixture, "the log of another node is not salvaged") {
  log_segments segments{{"/log", "test", "b"}};
  CHECK(!scan_log(*files, segments, [](auto...) {}, {}));
}

} // namespace synod::log_scan_test
