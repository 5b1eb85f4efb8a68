#include "synod/actors/acceptor/log/salvage.hpp"

#include "acceptor/log/logs.hpp"

#include "synod/actors/role/error_text.hpp"
#include "synod/actors/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::salvage_test {

using namespace synod::test;

namespace {

/// A read-only view of a disk on which one block of the first segment is unreadable.
struct worn_disk : disk {
  struct worn_file : file {
    worn_file(worn_disk& owner, std::unique_ptr<file> source) : on{owner}, real{std::move(source)} {}
    size_t size() const override { return real->size(); }
    caf::error write(size_t, std::span<const std::span<const std::byte>>) override { return refused(); }
    caf::error sync() override { return refused(); }
    caf::error read(size_t offset, std::span<std::byte> into) const override {
      return on.is_bad(offset, into.size()) ? runtime_failure("Input/output error") : real->read(offset, into);
    }

    worn_disk& on;
    std::unique_ptr<file> real;
  };
  using path = std::filesystem::path;
  using opened = caf::expected<std::unique_ptr<file>>;

  worn_disk(disk& source, size_t block) : real{source}, bad_offset{block * block_bytes} {}
  static caf::error refused() { return runtime_failure("the disk is read-only"); }
  bool is_bad(size_t offset, size_t bytes) const { return offset < bad_offset + block_bytes && offset + bytes > bad_offset; }

  opened open(const path& name) override {
    auto found = real.open(name);
    if (found && name.filename() == "000000000001.log")
      return std::unique_ptr<file>{std::make_unique<worn_file>(*this, std::move(*found))};
    return found;
  }
  caf::expected<std::vector<std::string>> list(const path& directory) override { return real.list(directory); }
  caf::error make_directory(const path&) override { return refused(); }
  opened open_to_append(const path&) override { return refused(); }
  opened create(const path&) override { return refused(); }
  caf::error rename(const path&, const path&) override { return refused(); }
  caf::error remove(const path&) override { return refused(); }
  caf::error sync_directory(const path&) override { return refused(); }
  caf::expected<uint64_t> free_bytes(const path&) override { return refused(); }
  void submit(lane, std::function<caf::error()>, completion) override {}

  disk& real;
  size_t bad_offset;
};

struct fixture {
  static constexpr int64_t count = 100; // fills three segments

  fixture() {
    opened_log opened{*files, options};
    REQUIRE(opened.log);
    for (int64_t i = 1; i <= count; ++i) {
      positions.push_back(opened.log->append(record_kind::pvalue, numbered(i)).where);
      REQUIRE(!opened.log->settle());
    }
    REQUIRE(positions.back().segment >= 3);
  }

  /// Returns the numbers of the intact pvalues.
  std::vector<int64_t> salvage() {
    std::vector<int64_t> found;
    log_segments segments{{"/log", "test", "a"}};
    auto visit = [&](record_kind kind, const block_ptr& content, const record_position&) {
      if (kind == record_kind::pvalue)
        found.push_back(number_of(content));
    };
    auto result = salvage_log(*files, segments, visit, {});
    REQUIRE(result);
    damage = *result;
    return found;
  }

  std::filesystem::path path_of(uint64_t segment) const { return log_segments{options}.path_of(segment); }

  void flip(uint64_t segment, size_t bit) {
    auto file = std::move(*files->open(path_of(segment)));
    std::byte changed[1];
    REQUIRE(!file->read(bit / 8, changed));
    changed[0] ^= std::byte{1} << bit % 8;
    std::span<const std::byte> part{changed};
    REQUIRE(!file->write(bit / 8, {&part, 1}));
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  log_segments::options options{"/log", "test", "a", log_segments::smallest_bytes, 0x5eed};
  std::vector<record_position> positions;
  std::vector<std::string> damage;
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
  for (size_t block = 0; block <= positions.back().offset / disk::block_bytes; ++block) {
    worn_disk worn{*files, block};
    std::vector<int64_t> readable, found;
    for (size_t i = 0; i < positions.size(); ++i)
      if (!worn.is_bad(positions[i].offset, positions[i].bytes))
        readable.push_back(static_cast<int64_t>(i + 1));
    auto visit = [&](record_kind kind, const block_ptr& content, const record_position&) {
      if (kind == record_kind::pvalue)
        found.push_back(number_of(content));
    };
    log_segments segments{{"/log", "test", "a"}};
    auto damage = salvage_log(worn, segments, visit, {});
    REQUIRE(damage);
    REQUIRE(found == readable);
    CHECK(std::count(damage->begin(), damage->end(), "Input/output error") == 1);
  }
}

TEST_CASE_FIXTURE(fixture, "the log of another node is not salvaged") {
  log_segments segments{{"/log", "test", "b"}};
  CHECK(!salvage_log(*files, segments, [](auto...) {}, {}));
}

} // namespace synod::salvage_test
