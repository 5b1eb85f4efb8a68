#include "synod/apps/sqlite/verification.hpp"

#include "synod/apps/library/errors.hpp"
#include "synod/apps/sqlite/page_checksum.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <fstream>
#include <unordered_set>
#include <utility>

namespace synod::sqlite {

namespace {

class file_reader {
public:
  explicit file_reader(const std::filesystem::path& path) : path_{path}, file_{path, std::ios::binary} {
    if (!file_)
      throw error{path.string() + ": cannot open"};
  }

  /// Returns false at the end of the file.
  bool read(std::span<uint8_t> into) {
    offset_ = std::exchange(next_offset_, next_offset_ + into.size());
    file_.read(reinterpret_cast<char*>(into.data()), std::ssize(into));
    if (file_.bad())
      throw error{fmt::format("{}: cannot read at offset {}", path_.string(), offset_)};
    return !file_.eof();
  }
  /// Returns the offset of the latest read.
  uint64_t offset() const { return offset_; }
  error damage_at(uint64_t offset) const {
    return error{fmt::format("{}: the page at offset {} has a wrong checksum", path_.string(), offset)};
  }

private:
  std::filesystem::path path_;
  std::ifstream file_;
  uint64_t offset_ = 0, next_offset_ = 0;
};

/// Returns the numbers of the pages in the WAL. A checkpoint may have torn their copies in the database file.
std::unordered_set<uint32_t> verify_wal(const std::filesystem::path& path) {
  using namespace wal_layout;
  constexpr int header_salt = 4, frame_salt = 2, pages_after_commit = 1;
  std::unordered_set<uint32_t> numbers;
  if (!std::filesystem::exists(path))
    return numbers;
  file_reader wal{path};
  std::array<uint8_t, header_bytes> header{};
  std::array<uint8_t, frame_header_bytes> frame{};
  std::optional<uint64_t> first_wrong;
  int later_commits = 0;
  page content;
  // A frame with another salt is from an earlier use of the file.
  for (wal.read(header); wal.read(frame) && wal.read(content);) {
    if (field(frame.data(), frame_salt) != field(header.data(), header_salt))
      continue;
    numbers.insert(field(frame.data(), 0));
    if (!first_wrong && !seal_of(content))
      first_wrong = wal.offset();
    if (first_wrong && field(frame.data(), pages_after_commit) != 0 && ++later_commits == 2) // The last commit may be torn.
      throw wal.damage_at(*first_wrong);
  }
  return numbers;
}

} // namespace

bool verify_pages(const std::filesystem::path& database, const progress& on_progress) {
  constexpr uint64_t lock_page_offset = 1 << 30; // SQLite never writes that page.
  constexpr int page_count_field = 7;
  file_reader file{database};
  page content{};
  auto has_page = file.read(content);
  if (!announces_checksums(content.data()))
    return false;
  auto in_wal = verify_wal(database.string() + "-wal");
  auto expected_pages = in_wal.contains(1) ? 0 : wal_layout::field(content.data(), page_count_field);
  auto total_bytes = std::filesystem::file_size(database);
  for (uint32_t number = 1; has_page || number <= expected_pages; ++number, has_page = file.read(content)) {
    auto found = has_page ? seal_of(content) : std::nullopt;
    if (!(found && found->number == number) && !in_wal.contains(number) && file.offset() != lock_page_offset)
      throw file.damage_at(file.offset());
    if (on_progress)
      on_progress(std::min(file.offset(), total_bytes), total_bytes);
  }
  return true;
}

} // namespace synod::sqlite
