#include "actors/acceptor/log/logs.hpp"

#include "synod/actors/role/cached_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::simulated_disk_test {

using namespace synod::test;
using synod::simulation::random_stream;
using synod::simulation::simulated_disk;

namespace {

/// Uses a write-ahead log across restarts. Records are numbered. A record counts as acknowledged once it was synced or replayed,
/// and must never be missing afterwards.
struct disk_owner {
  explicit disk_owner(uint64_t seed) : disk{seed, 0}, random{seed, "lives"} {}

  /// Simulates one process: opens the log, checks its records, and appends more. Returns whether the log could be opened.
  bool run_process() {
    auto files = disk.plug();
    if (random.below(4) == 0)
      disk.unplug_after(random.below(150));
    opened_log opened{*files, {"/log", "test", "a", 8 << 10}};
    if (!disk.plugged())
      return false; // The process died while opening the log.
    if (!opened.log) {
      CHECK_MESSAGE(text_of(opened.failure).contains("(simulated)"), text_of(opened.failure));
      return false;
    }
    auto& found = opened.found;
    CHECK_MESSAGE(static_cast<int64_t>(found.size()) >= acknowledged, found.size(), " records are there, ", acknowledged,
                  " were acknowledged");
    CHECK(found == numbers(1, static_cast<int64_t>(found.size())));
    acknowledged = static_cast<int64_t>(found.size());
    CHECK(opened.log->damage().empty());
    cuts += !opened.log->cut().empty();
    append(*opened.log);
    return true;
  }

  void append(write_ahead_log& log) {
    auto last = acknowledged;
    for (auto left = random.below(100); left > 0; --left) {
      log.append(record_kind::pvalue, numbered(++last));
      if (random.below(3) > 0)
        continue;
      if (log.settle())
        return; // The log is unusable after an error.
      if (disk.plugged())
        acknowledged = last;
    }
    if (random.below(10) == 0)
      static_cast<void>(log.mark().run());
  }

  static std::string text_of(const caf::error& problem) { return caf::to_string(problem); }

  simulated_disk disk;
  random_stream random;
  int64_t acknowledged = 0;
  int cuts = 0;
};

} // namespace

TEST_CASE("the log keeps acknowledged records across kills, power cuts and failed writes") {
  uint64_t lives = 0;
  auto cuts = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    disk_owner subject{seed};
    for (int life = 0; life < 40; ++life) {
      subject.disk.behaviour().torn = subject.random.below(2) == 0;
      subject.disk.behaviour().error_per_million = subject.random.below(3) == 0 ? 30'000 : 0;
      lives += subject.run_process();
      subject.disk.unplug();
      if (subject.random.below(2) == 0)
        subject.disk.cut_power();
    }
    CHECK(subject.acknowledged > 0);
    cuts += subject.cuts;
  }
  CHECK(lives > 1000);
  CHECK(cuts > 30);
}

TEST_CASE("records replayed from a completely full segment become durable") {
  constexpr int64_t count = 100;
  log_segments sizes{{"/log", "test", "a", 0}};
  auto full = sizes.start_bytes() + count * record_bytes(numbered(1));
  log_segments::options options{"/log", "test", "a", full};
  simulated_disk disk{1, 0};
  {
    auto files = disk.plug();
    opened_log opened{*files, options};
    REQUIRE(opened.log);
    for (int64_t i = 1; i <= count; ++i)
      opened.log->append(record_kind::pvalue, numbered(i));
    disk.on_sync = [&] { disk.behaviour().error_per_million = 1'000'000; }; // Fail the sync, not the write.
    REQUIRE(opened.log->settle());
    disk.on_sync = nullptr;
    disk.behaviour().error_per_million = 0;
  }
  {
    auto files = disk.plug();
    CHECK(opened_log{*files, options}.found == numbers(1, count));
  }
  disk.unplug();
  disk.cut_power();
  auto files = disk.plug();
  CHECK(opened_log{*files, options}.found == numbers(1, count));
}

TEST_CASE("a simulated_disk may lose data that was not synced successfully") {
  simulated_disk subject{1, 0};
  auto read = [&] {
    auto files = subject.plug();
    auto file = files->open("/f");
    REQUIRE(file);
    std::vector<std::byte> bytes(2 * simulated_disk::sector_bytes);
    REQUIRE(!(*file)->read(0, bytes));
    return std::pair{static_cast<char>(bytes.front()), static_cast<char>(bytes.back())};
  };
  auto write = [&](char what, bool syncs) {
    auto files = subject.plug();
    auto file = files->open("/f");
    REQUIRE(file);
    std::vector<std::byte> bytes(2 * simulated_disk::sector_bytes, static_cast<std::byte>(what));
    std::span<const std::byte> parts[]{bytes};
    REQUIRE(!(*file)->write(0, parts));
    return syncs ? (*file)->sync() : caf::error{};
  };
  auto sync = [&] {
    auto files = subject.plug();
    return (*files->open("/f"))->sync();
  };
  REQUIRE(!write_atomically(*subject.plug(), "/f", std::vector<std::byte>(2 * simulated_disk::sector_bytes)));
  REQUIRE(!write('a', true));
  subject.cut_power();
  CHECK(read() == std::pair{'a', 'a'});

  SUBCASE("a kill loses nothing") {
    REQUIRE(!write('b', false));
    subject.unplug();
    CHECK(read() == std::pair{'b', 'b'});
  }
  SUBCASE("a power cut may lose any unsynced sector") {
    auto lost = 0, torn = 0;
    subject.behaviour().torn = true;
    for (int i = 0; i < 100; ++i) {
      REQUIRE(!write('a', true));
      REQUIRE(!write('b', false));
      subject.cut_power();
      lost += read() == std::pair{'a', 'a'};
      torn += read().first != read().second;
    }
    CHECK(lost > 0);
    CHECK(torn > 0);
  }
  SUBCASE("after a failed sync, data becomes durable only if it is written again") {
    auto lost = 0;
    for (int i = 0; i < 100; ++i) {
      REQUIRE(!write('a', true));
      subject.behaviour().error_per_million = 0;
      REQUIRE(!write('b', false));
      subject.behaviour().error_per_million = 1'000'000;
      CHECK(sync());
      subject.behaviour().error_per_million = 0;
      CHECK(!sync());
      CHECK(read() == std::pair{'b', 'b'});
      subject.cut_power();
      lost += read() != std::pair{'b', 'b'};
      REQUIRE(!write('b', true));
      subject.cut_power();
      CHECK(read() == std::pair{'b', 'b'});
    }
    CHECK(lost > 0);
  }
  SUBCASE("the data of a refused sync stays visible until an eviction, although the next sync succeeds") {
    subject.behaviour().refuses_syncs = true;
    REQUIRE(!write('b', false));
    CHECK(sync());
    subject.end_outage();
    CHECK(!sync());
    CHECK(read() == std::pair{'b', 'b'});
    CHECK(subject.evict());
    CHECK(read() == std::pair{'a', 'a'});
  }
  SUBCASE("an eviction keeps dirty sectors, also if their previous sync has failed") {
    REQUIRE(!write('b', false));
    subject.fail_once(simulated_disk::operation::sync);
    CHECK(sync());
    REQUIRE(!write('c', false));
    CHECK(!subject.evict());
    CHECK(read() == std::pair{'c', 'c'});
  }
}

TEST_CASE("new blocks whose sync has failed become durable only if they are evicted before they are written again") {
  for (auto is_evicted : {false, true}) {
    simulated_disk subject{1, 0};
    auto files = subject.plug();
    auto file = std::move(*files->create("/f"));
    const std::vector content(disk::block_bytes, std::byte{7});
    const std::span<const std::byte> parts[] = {content};
    REQUIRE(!file->write(0, parts));
    subject.fail_once(simulated_disk::operation::sync);
    REQUIRE(file->sync());
    REQUIRE(!(is_evicted ? evict(*file) : caf::error{}));
    REQUIRE(!file->write(0, parts));
    REQUIRE(!evict(*file));
    CHECK((subject.copy().at("/f") == content) == is_evicted);
  }
}

TEST_CASE("refused reads leave the data intact, and fail like those of a bad block") {
  simulated_disk subject{1, 0};
  auto files = subject.plug();
  const std::vector content(3 * disk::block_bytes, std::byte{7});
  REQUIRE(!write_atomically(*files, "/d/f", content));
  auto file = std::move(*files->open("/d/f"));
  std::vector<std::byte> found(content.size());
  auto read_block = [&](size_t block) { return file->read(block * disk::block_bytes, std::span{found}.first(10)); };
  SUBCASE("in a range") {
    subject.refuse_reads("/f", disk::block_bytes + 100, disk::block_bytes + 101);
    CHECK(!read_block(0));
    CHECK(is_unreadable(read_block(1)));
    CHECK(!read_block(2));
    CHECK(is_unreadable(file->read(0, found)));
    const simulated_disk::inspection by_check;
    CHECK(!read_block(1));
  }
  SUBCASE("once") {
    subject.fail_once(simulated_disk::operation::read, 1);
    CHECK(!read_block(0));
    CHECK(is_unreadable(read_block(0)));
  }
  SUBCASE("of a directory") {
    subject.behaviour().refuses_lookups = true;
    CHECK(!find_entry(*files, "/d", "f"));
    CHECK(!is_missing_file(files->open("/d/f").error()));
  }
  subject.end_outage();
  CHECK(!file->read(0, found));
  CHECK(found == content);
  CHECK(is_missing_file(files->open("/d/other").error()));
}

TEST_CASE("the new name of a directory is certain to survive a power cut only if its parent was synced") {
  auto names_after_cut = [](bool is_synced) {
    std::set<std::string> all;
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      simulated_disk subject{seed, 0};
      auto files = subject.plug();
      REQUIRE(!write_atomically(*files, "/d/old/file", std::span<const std::byte>{}));
      REQUIRE(!files->rename("/d/old", "/d/new"));
      REQUIRE(!files->sync_directory(is_synced ? "/d" : "/d/new"));
      subject.cut_power();
      REQUIRE(subject.copy().size() == 1);
      all.insert(subject.copy().begin()->first);
    }
    return all;
  };
  CHECK(names_after_cut(true) == std::set<std::string>{"/d/new/file"});
  CHECK(names_after_cut(false) == std::set<std::string>{"/d/new/file", "/d/old/file"});
}

TEST_CASE("a file name is certain to survive a power cut only if its directory was synced") {
  int made = 0, renamed = 0, removed = 0;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    CAPTURE(seed);
    simulated_disk subject{seed, 0};
    auto files = subject.plug();
    subject.behaviour().torn = true;
    for (auto* name : {"/d/kept", "/d/old", "/d/doomed"})
      REQUIRE(files->create(name));
    REQUIRE(!files->sync_directory("/d"));
    REQUIRE(files->create("/d/made"));
    REQUIRE(!files->rename("/d/old", "/d/renamed"));
    REQUIRE(!files->remove("/d/doomed"));
    subject.cut_power();
    auto after = subject.plug();
    auto names = *after->list("/d");
    auto has = [&](const char* name) { return std::count(names.begin(), names.end(), name) > 0; };
    CHECK(has("kept"));
    CHECK(has("old") != has("renamed"));
    made += has("made");
    renamed += has("renamed");
    removed += !has("doomed");
  }
  for (auto count : {made, renamed, removed}) {
    CHECK(count > 10);
    CHECK(count < 90);
  }
}

TEST_CASE("file names survive a kill, and synced file names survive a power cut") {
  simulated_disk subject{1, 0};
  auto files = subject.plug();
  REQUIRE(files->create("/d/a"));
  REQUIRE(!files->rename("/d/a", "/d/b"));
  auto next = subject.plug();
  CHECK(*next->list("/d") == std::vector<std::string>{"b"});
  REQUIRE(!next->sync_directory("/d"));
  subject.cut_power();
  CHECK(*subject.plug()->list("/d") == std::vector<std::string>{"b"});
}

TEST_CASE("a file is replaced atomically, whenever the power fails") {
  auto content = [](char what) { return std::vector<std::byte>(3000, static_cast<std::byte>(what)); };
  int before = 0, after = 0;
  for (uint64_t seed = 0; seed < 200; ++seed) {
    CAPTURE(seed);
    simulated_disk subject{seed, 0};
    subject.behaviour().torn = seed % 2 == 0;
    REQUIRE(!write_atomically(*subject.plug(), "/d/f", content('a')));
    auto files = subject.plug();
    subject.unplug_after(seed % 7);
    static_cast<void>(write_atomically(*files, "/d/f", content('b')));
    auto acknowledged = subject.plugged();
    subject.cut_power();
    auto next = subject.plug();
    auto file = next->open("/d/f");
    REQUIRE(file);
    REQUIRE((*file)->size() == 3000);
    std::vector<std::byte> found(3000);
    REQUIRE(!(*file)->read(0, found));
    auto is_new = found == content('b');
    CHECK((is_new || found == content('a')));
    if (acknowledged)
      CHECK(is_new);
    (is_new ? after : before)++;
  }
  CHECK(before > 20);
  CHECK(after > 20);
}

TEST_CASE("after a power cut, a file with unsynced growth has its old or its new size") {
  int grown = 0;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    simulated_disk subject{seed, 0};
    REQUIRE(!write_atomically(*subject.plug(), "/f", std::vector<std::byte>(100, std::byte{1})));
    std::vector<std::byte> more(2000, std::byte{2});
    std::span<const std::byte> parts[]{more};
    auto files = subject.plug();
    REQUIRE(!(*files->open("/f"))->write(100, parts));
    subject.cut_power();
    auto size = (*subject.plug()->open("/f"))->size();
    CHECK((size == 100 || size == 2100));
    grown += size == 2100;
  }
  CHECK(grown > 5);
  CHECK(grown < 45);
}

TEST_CASE("an unplugged simulated_disk ignores modifications") {
  simulated_disk subject{1, 0};
  auto files = subject.plug();
  REQUIRE(files->create("/d/a"));
  subject.unplug_after(2);
  REQUIRE(files->create("/d/b"));
  REQUIRE(files->create("/d/c"));
  CHECK(subject.plugged());
  REQUIRE(files->create("/d/d"));
  CHECK_FALSE(subject.plugged());
  CHECK(!files->remove("/d/a"));
  files->submit(disk::lane::durable,
                [] {
                  FAIL("a job ran on an unplugged simulated_disk");
                  return caf::error{};
                },
                {});
  CHECK(subject.plug()->list("/d")->size() == 3);
}

TEST_CASE("on a full disk, files cannot grow but can be overwritten") {
  simulated_disk on{1, 0};
  auto files = on.plug();
  std::vector<std::byte> bytes(1000, std::byte{1});
  std::span<const std::byte> part{bytes};
  CHECK(*files->free_bytes("/d") == simulated_disk::unlimited_bytes);
  REQUIRE(!write_atomically(*files, "/d/one", part));
  on.fill(1500);
  CHECK(*files->free_bytes("/d") == 1500);
  REQUIRE(!write_atomically(*files, "/d/two", part));
  auto failure = write_atomically(*files, "/d/three", part);
  CHECK(is_disk_full(failure));
  CHECK(caf::to_string(failure).contains("No space left on device (simulated)"));
  CHECK(*files->free_bytes("/d") == 500); // The partial file was removed.
  auto file = files->open("/d/two");
  REQUIRE(file);
  CHECK(!(*file)->write(0, {&part, 1}));
  CHECK(!(*file)->sync());
  REQUIRE(!files->remove("/d/one"));
  CHECK(!write_atomically(*files, "/d/three", part));
  on.fill(0);
  CHECK(is_disk_full(files->create("/d/four").error()));
  on.fill(std::nullopt);
  CHECK(!write_atomically(*files, "/d/four", part));
}

} // namespace synod::simulated_disk_test
