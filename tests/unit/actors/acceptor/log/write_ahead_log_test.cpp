#include "actors/acceptor/log/logs.hpp"

#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::log_test {

using namespace synod::test;

namespace {

struct fixture {
  opened_log open(size_t segment_bytes = 64 << 10) {
    files = on.plug();
    return {*files, {"/log", "test", "a", segment_bytes}};
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "records appended during a write share the next write") {
  auto x = open();
  auto& log = *x.log;
  auto before = log.durable();
  auto first = log.append(record_kind::pvalue, numbered(1));
  auto write = log.next_write();
  REQUIRE(write);
  log.append(record_kind::pvalue, numbered(2));
  auto third = log.append(record_kind::pvalue, numbered(3));
  CHECK_FALSE(log.next_write());
  CHECK(log.durable() == before);
  REQUIRE(!write->append());
  log.written();
  CHECK(log.durable() == first.number);
  write = log.next_write();
  REQUIRE(write);
  CHECK_FALSE(log.next_write());
  REQUIRE(!write->append());
  log.written();
  CHECK(log.durable() == third.number);
  CHECK_FALSE(log.next_write());
  CHECK(open().found == numbers(1, 3));
}

TEST_CASE_FIXTURE(fixture, "a write contains only the records appended before it started") {
  auto x = open();
  x.log->append(record_kind::pvalue, numbered(1));
  auto write = x.log->next_write();
  x.log->append(record_kind::pvalue, numbered(2));
  REQUIRE(!write->append());
  CHECK(open().found == numbers(1, 1));
}

TEST_CASE_FIXTURE(fixture, "a log spans many segments, and a record may exceed the segment size") {
  auto x = open();
  auto& log = *x.log;
  for (int64_t i = 1; i <= 2000; ++i) {
    log.append(record_kind::pvalue, numbered(i));
    if (i % 100 == 0)
      REQUIRE(!log.settle());
  }
  auto large = request_of(1, 1, {{std::string(200 << 10, 'x')}});
  auto where = log.append(record_kind::pvalue, pvalue_of({1, 0, 1}, 2001, {large}, 2001).content()).where;
  log.append(record_kind::pvalue, numbered(2002));
  REQUIRE(!log.settle());
  CHECK(where.segment > 3);
  auto back = std::make_shared<std::vector<block_ptr>>();
  auto read = log.read({where}, back);
  CHECK(read.lane == disk::lane::background);
  REQUIRE(!read.run());
  REQUIRE(back->size() == 1);
  CHECK(number_of(back->front()) == 2001);
  CHECK(open().found == numbers(1, 2002));
}

TEST_CASE_FIXTURE(fixture, "the next segment is prepared in the background, and writes to it wait") {
  auto x = open();
  auto& log = *x.log;
  auto segment = log.next_segment();
  REQUIRE(segment);
  CHECK(segment->lane == disk::lane::background);
  CHECK_FALSE(log.next_segment());
  auto first_segment = log.append(record_kind::pvalue, numbered(1)).where.segment;
  int64_t i = 1;
  record_position where;
  do
    where = log.append(record_kind::pvalue, numbered(++i)).where;
  while (where.segment == first_segment);
  auto write = log.next_write(); // All records of the first segment.
  REQUIRE(write);
  REQUIRE(!write->append());
  log.written();
  CHECK_FALSE(log.next_write());
  REQUIRE(!segment->run());
  log.segment_prepared();
  write = log.next_write();
  REQUIRE(write);
  REQUIRE(!write->append());
  log.written();
  CHECK(log.next_segment());
  CHECK(open().found == numbers(1, i));
}

TEST_CASE_FIXTURE(fixture, "a segment that was prepared too small for a large record is prepared again") {
  auto x = open();
  REQUIRE(!x.log->settle());
  auto large = request_of(1, 1, {{std::string(100 << 10, 'x')}});
  x.log->append(record_kind::pvalue, pvalue_of({1, 0, 1}, 1, {large}, 1).content());
  CHECK_FALSE(x.log->next_write());
  REQUIRE(!x.log->settle());
  CHECK(open().found == numbers(1, 1));
}

TEST_CASE_FIXTURE(fixture, "after a failed write, all later writes fail") {
  auto x = open();
  x.log->append(record_kind::pvalue, numbered(1));
  auto first = x.log->next_write();
  on.on_sync = [&] { on.behaviour().error_per_million = 1'000'000; };
  CHECK(first->append());
  on.on_sync = nullptr;
  on.behaviour().error_per_million = 0;
  CHECK(first->append());
}

TEST_CASE_FIXTURE(fixture, "records that a start finds after a failed sync survive a power failure") {
  {
    auto x = open();
    for (auto number : numbers(1, 100)) // The failed sync stores about half of their sectors.
      x.log->append(record_kind::pvalue, numbered(number));
    on.on_sync = [&] { on.behaviour().error_per_million = 1'000'000; };
    REQUIRE(x.log->next_write()->append());
  }
  on.on_sync = nullptr;
  on.behaviour().error_per_million = 0;
  REQUIRE(open().found == numbers(1, 100));
  on.cut_power();
  CHECK(open().found == numbers(1, 100));
}

TEST_CASE_FIXTURE(fixture, "the mark covers neither the write in flight nor queued records") {
  auto x = open();
  x.log->append(record_kind::pvalue, numbered(1));
  REQUIRE(x.log->next_write());
  x.log->append(record_kind::pvalue, numbered(2));
  REQUIRE(!x.log->mark().run());
  auto again = open();
  CHECK(again.log->damage().empty());
  CHECK(again.log->state() == log_state{});
}

TEST_CASE_FIXTURE(fixture, "a log can be closed at any offset in a segment") {
  std::vector<int64_t> all;
  for (int64_t i = 1; i <= 600; ++i) {
    auto x = open(4096);
    CHECK(x.found == all);
    x.log->append(record_kind::pvalue, numbered(i));
    all.push_back(i);
    REQUIRE(!x.log->settle());
    REQUIRE(!x.log->mark().run());
  }
}

TEST_CASE_FIXTURE(fixture, "reading a damaged record returns an error with file and offset") {
  auto x = open();
  auto where = x.log->append(record_kind::pvalue, numbered(1)).where;
  REQUIRE(!x.log->settle());
  std::vector<std::byte> damage(8, std::byte{1});
  std::span<const std::byte> parts[]{damage};
  REQUIRE(!(*files->open("/log/000000000001.log"))->write(where.offset + 40, parts));
  auto failure = to_string(x.log->read({where}, std::make_shared<std::vector<block_ptr>>()).run());
  CHECK(failure.contains("000000000001.log"));
  CHECK(failure.contains("offset " + std::to_string(where.offset) + ": the record is damaged"));
}

namespace {

struct releasing_fixture : fixture {
  /// Appends until a new segment starts, and writes all records. Returns the new segment's number.
  uint64_t fill(opened_log& opened) {
    auto number = opened.log->append(record_kind::pvalue, numbered(++last)).where.segment;
    uint64_t entered = number;
    while (entered == number)
      entered = opened.log->append(record_kind::pvalue, numbered(++last)).where.segment;
    REQUIRE(!opened.log->settle());
    return entered;
  }

  void release(opened_log& opened, uint64_t segment) {
    opened.log->release_before(segment);
    auto work = opened.log->next_release();
    REQUIRE(work);
    REQUIRE(!work->run());
    opened.log->released();
    CHECK_FALSE(opened.log->next_release());
  }

  size_t segments() {
    auto names = *files->list("/log");
    return static_cast<size_t>(std::count_if(names.begin(), names.end(), [](auto& name) { return name.ends_with(".log"); }));
  }

  int64_t last = 0;
};

} // namespace

TEST_CASE_FIXTURE(releasing_fixture, "released segments are reused, and the promise and first kept slot survive") {
  ballot promised{7, 1, 1};
  uint64_t fourth = 0;
  size_t before = 0;
  {
    auto x = open();
    builder<schema::Truncation> truncation;
    truncation->setFirstKept(5);
    x.log->append(record_kind::truncation, truncation.finish().content());
    x.log->append(record_kind::pvalue, value_of(promised, 5, 0).content());
    fill(x), fill(x);
    fourth = fill(x);
    auto kept = x.log->kept_bytes();
    release(x, fourth);
    CHECK(x.log->kept_bytes() == kept - 3 * (size_t{64} << 10));
    before = segments();
    fill(x), fill(x), fill(x);
    CHECK(segments() == before); // No segment was created.
    x.log->release_before(1);
    CHECK_FALSE(x.log->next_release());
  }
  std::vector<int64_t> numbers_found;
  auto again =
    write_ahead_log::open(*files, {"/log", "test", "a", 64 << 10, 0, true}, [&](auto kind, auto& content, auto& where) {
      CHECK(where.segment >= fourth);
      if (kind == record_kind::pvalue) {
        numbers_found.push_back(number_of(content));
      }
    });
  REQUIRE(again);
  CHECK((*again)->state().promised == promised);
  CHECK((*again)->state().first_kept == 5);
  CHECK(numbers_found == numbers(numbers_found.front(), last));
}

TEST_CASE_FIXTURE(releasing_fixture, "the state survives if only leftovers of reused segments are intact") {
  auto x = open();
  uint64_t entered = 0;
  for (int i = 0; i < 4; ++i)
    release(x, entered = fill(x));
  on.damage(log_segments{{"/log", "test", "a"}}.path_of(entered), 0, simulation::simulated_disk::harm::zeroed_block);
  auto again = open();
  REQUIRE(again.log);
  CHECK(again.log->state() == x.log->state());
  CHECK(again.log->durable() == x.log->durable());
  CHECK(again.log->lost().max_slot == last);
  again.log->append(record_kind::pvalue, numbered(++last));
  REQUIRE(!again.log->settle());
  CHECK(open().found.back() == last);
}

TEST_CASE_FIXTURE(releasing_fixture, "a segment is not reused before its release is durable") {
  auto x = open();
  auto kept_from = fill(x);
  x.log->release_before(kept_from);
  fill(x); // Prepares another segment, but does not write the release.
  CHECK(open().found == numbers(1, last));
}

TEST_CASE_FIXTURE(releasing_fixture, "at most max_free released segments are kept for reuse") {
  auto x = open();
  uint64_t entered = 0;
  for (uint64_t i = 0; i < write_ahead_log::max_free + 4; ++i)
    entered = fill(x);
  release(x, entered);
  CHECK(segments() == write_ahead_log::max_free + 2); // Plus the current and the prepared segment.
}

TEST_CASE_FIXTURE(releasing_fixture, "the segment that is written to is never released") {
  auto x = open();
  auto entered = fill(x);
  release(x, entered + 9);
  CHECK(x.log->kept_bytes() <= 64 << 10);
  x.log->append(record_kind::pvalue, numbered(++last));
  REQUIRE(!x.log->settle());
  CHECK(open().found.back() == last);
}

TEST_CASE_FIXTURE(releasing_fixture, "a release does not add a segment whose preparation failed to the extent") {
  simulation::simulated_disk other{1, 7};
  files = other.plug();
  log_segments::options options{"/log", "test", "a", 64 << 10};
  last = 0;
  {
    opened_log opened{*files, options};
    REQUIRE(opened.log);
    auto kept_from = fill(opened);
    while (opened.log->last_segment() == kept_from)
      opened.log->append(record_kind::pvalue, numbered(++last));
    while (auto write = opened.log->next_write()) {
      REQUIRE(!write->append());
      opened.log->written();
    }
    auto segment = opened.log->next_segment();
    REQUIRE(segment);
    opened.log->release_before(kept_from);
    CHECK_FALSE(opened.log->next_release()); // The outcome of the preparation is unknown.
    other.fill(0);
    CHECK(is_disk_full(segment->run()));
    opened.log->segment_failed();
    auto release = opened.log->next_release();
    REQUIRE(release);
    REQUIRE(!release->run());
  }
  other.cut_power();
  files = other.plug();
  opened_log again{*files, options};
  CHECK_MESSAGE(again.log, to_string(again.failure));
}

TEST_CASE_FIXTURE(releasing_fixture, "the log survives a power failure while segments are released or reused") {
  for (uint64_t operations = 0; operations < 40; ++operations) {
    simulation::simulated_disk other{operations, 7};
    files = other.plug();
    log_segments::options options{"/log", "test", "a", 64 << 10};
    last = 0;
    int64_t durable = 0;
    {
      opened_log opened{*files, options};
      REQUIRE(opened.log);
      fill(opened), fill(opened);
      auto kept_from = fill(opened);
      durable = last;
      other.unplug_after(operations);
      opened.log->release_before(kept_from);
      if (auto work = opened.log->next_release(); work && !work->run())
        opened.log->released();
      if (auto segment = opened.log->next_segment())
        static_cast<void>(segment->run());
    }
    other.cut_power();
    files = other.plug();
    opened_log again{*files, options};
    INFO("operations before the power failure: ", operations);
    REQUIRE(again.log);
    REQUIRE(!again.found.empty());
    CHECK(again.found == numbers(again.found.front(), durable));
  }
}

TEST_CASE("the log survives a power failure while a start removes two unused segments") {
  constexpr uint64_t max_operations = 16, repetitions = 20;
  for (uint64_t seed = 0; seed < max_operations * repetitions; ++seed) {
    simulation::simulated_disk device{seed, 7};
    device.behaviour().torn = true;
    log_segments::options options{"/log", "test", "a", 64 << 10};
    auto files = device.plug();
    {
      opened_log opened{*files, options};
      REQUIRE(opened.log);
      opened.log->append(record_kind::pvalue, numbered(1));
      REQUIRE(!opened.log->settle());
    }
    log_segments segments{options};
    REQUIRE(segments.find_extent(*files));
    REQUIRE(!segments.prepare(*files, 3, segments.segment_bytes()));
    files = device.plug();
    device.unplug_after(seed % max_operations);
    std::ignore = opened_log{*files, options};
    device.cut_power();
    files = device.plug();
    INFO("seed: ", seed);
    REQUIRE(opened_log{*files, options}.found == numbers(1, 1));
  }
}

TEST_CASE_FIXTURE(fixture, "if a full disk refuses overwrites, the write and the release are repeated") {
  auto x = open();
  auto& log = *x.log;
  int64_t last = 0;
  while (log.last_segment() < 4)
    log.append(record_kind::pvalue, numbered(++last));
  REQUIRE(!log.settle());
  log.set_disk_full(true);
  on.behaviour().copies_on_write = true;
  on.fill(0);
  log.append(record_kind::pvalue, numbered(++last));
  CHECK(is_disk_full(log.next_write()->append()));
  log.write_failed();
  CHECK_FALSE(log.has_space(record_kind::truncation, 100, false));
  log.release_before(4);
  CHECK(is_disk_full(log.next_release()->run()));
  log.release_failed();
  CHECK_FALSE(log.next_release());

  on.fill(std::nullopt);
  REQUIRE(!log.repeat_write()->append());
  CHECK_FALSE(log.repeat_write());
  log.written();
  log.try_release_again();
  REQUIRE(!log.next_release()->run());
  CHECK_FALSE(on.copy().contains("/log/000000000001.log"));
  CHECK(open().found.back() == last);
}

TEST_CASE_FIXTURE(fixture, "on a full disk, records wait for their segment until a retry succeeds") {
  auto x = open();
  auto& log = *x.log;
  on.fill(0);
  auto segment = log.next_segment();
  REQUIRE(segment);
  CHECK(is_disk_full(segment->run()));
  log.segment_failed();
  CHECK(log.lacks_space());
  CHECK_FALSE(log.next_segment());
  int64_t last = 0;
  while (log.last_segment() == 1)
    log.append(record_kind::pvalue, numbered(++last));
  REQUIRE(!log.settle());
  CHECK_FALSE(log.has_space(record_kind::truncation, 100, false));
  SUBCASE("space is freed") {
    on.fill(std::nullopt);
    log.try_segment_again();
    REQUIRE(!log.settle());
    CHECK_FALSE(log.lacks_space());
    CHECK(open().found == numbers(1, last));
  }
  SUBCASE("the log is reopened on the full disk") {
    CHECK(open().found == numbers(1, last - 1));
  }
}

TEST_CASE_FIXTURE(fixture, "while a segment is missing, pvalues leave half of the last one free, and promises a quarter") {
  auto x = open();
  auto& log = *x.log;
  auto fits = [&](record_kind kind) { return log.has_space(kind, 100, false); };
  on.fill(0);
  CHECK(is_disk_full(log.next_segment()->run()));
  log.segment_failed();
  auto write_until = [&](size_t bytes) {
    while (log.kept_bytes() < bytes)
      log.append(record_kind::pvalue, numbered(1));
  };
  CHECK(fits(record_kind::pvalue));
  write_until(33 << 10);
  CHECK_FALSE(fits(record_kind::pvalue));
  CHECK(fits(record_kind::promise));
  write_until(49 << 10);
  CHECK_FALSE(fits(record_kind::promise));
  CHECK(fits(record_kind::truncation));
  CHECK_FALSE(log.has_space(record_kind::truncation, 16 << 10, false));
}

} // namespace synod::log_test
