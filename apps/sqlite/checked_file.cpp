#include "synod/apps/sqlite/checked_file.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <system_error>
#include <utility>

namespace synod::sqlite {

namespace {

constexpr int database_header_bytes = 100;

bool has_read(int code) {
  return code == SQLITE_OK || code == SQLITE_IOERR_SHORT_READ; // The latter has filled the rest with zeros.
}

} // namespace

int checked_file::open() {
  if (is_wal_)
    return SQLITE_OK;
  std::array<uint8_t, database_header_bytes> header{};
  auto code = read_bytes(header.data(), header.size(), 0);
  owner_.has_checksums_ = announces_checksums(header.data());
  return has_read(code) ? SQLITE_OK : code;
}

// The index of the WAL outlives a process if another program has the database open. It counts the frames that checkpoints have
// copied, although their sync may have failed. The first mapping resets that count, so they are copied again.
int checked_file::map_index(int region, int size, int extends, volatile void** index) {
  constexpr int copied_frames_word = 24;
  auto code = base_.xShmMap(file_, region, size, extends, index);
  if (code == SQLITE_OK && region == 0 && *index && owner_.is_writer_ && !std::exchange(has_mapped_index_, true))
    static_cast<volatile uint32_t*>(*index)[copied_frames_word] = 0;
  return code;
}

// -- reading ------------------------------------------------------------------------

int checked_file::read(uint8_t* bytes, int size, int64_t offset) {
  // SQLite checks whole frames by itself. It reads the header of the file even if only the WAL has an intact first page.
  if (!owner_.has_checksums_ || (is_wal_ ? size != page_bytes : offset + size <= database_header_bytes))
    return read_bytes(bytes, size, offset);
  if (size == page_bytes && (is_wal_ || offset % page_bytes == 0))
    return read_page(std::span<uint8_t, page_bytes>{bytes, page_bytes}, offset);
  for (page whole; size > 0;) { // From 3.45 on, SQLite reads parts of large values past its cache.
    auto start = static_cast<int>(offset % page_bytes), count = std::min(size, page_bytes - start);
    if (auto code = read_page(whole, offset - start); code != SQLITE_OK)
      return code;
    bytes = std::copy_n(&whole[start], count, bytes);
    size -= count;
    offset += count;
  }
  return SQLITE_OK;
}

int checked_file::read_bytes(uint8_t* bytes, int size, int64_t offset) {
  auto code = owner_.has_fault_ ? SQLITE_IOERR_READ : base_.xRead(file_, bytes, size, offset);
  return has_read(code) ? code : check(SQLITE_IOERR_READ, "read");
}

// Damage costs a copy of the whole state, so one wrong transfer from the disk must not count.
int checked_file::read_page(std::span<uint8_t, page_bytes> into, int64_t offset) {
  owner_.has_read_unwritten_page |= is_unwritten(offset);
  for (int attempt = 0; attempt < 2; ++attempt) {
    if (auto code = read_bytes(into.data(), page_bytes, offset); !has_read(code))
      return code;
    if (is_intact(into, offset))
      return SQLITE_OK;
  }
  if (unsynced_.contains(offset))
    owner_.report(path_, fmt::format("the disk has lost the write at offset {}", offset), {});
  else
    owner_.report(path_, fmt::format("the page at offset {} has a wrong checksum", offset), {.text = {}, .is_damage = true});
  return SQLITE_IOERR_DATA;
}

bool checked_file::is_intact(std::span<const uint8_t, page_bytes> content, int64_t offset) const {
  auto found = seal_of(content);
  if (is_wal_) {
    auto written = unsynced_.find(offset);
    return found && (written == unsynced_.end() || written->second == *found);
  }
  auto number = offset / page_bytes + 1;
  return found ? found->number == number : is_unwritten(offset) && std::ranges::count(content, 0) == page_bytes;
}

// -- writing ------------------------------------------------------------------------

int checked_file::write(const uint8_t* bytes, int size, int64_t offset) {
  if (!is_wal_ && offset == 0)
    owner_.has_checksums_ = announces_checksums(bytes);
  if (!owner_.has_checksums_ || (is_wal_ && offset == 0))
    return write_bytes(bytes, size, offset);
  if (is_wal_ && size == wal_layout::frame_header_bytes) {
    unsynced_[offset + size].number = wal_layout::field(bytes, 0);
    return write_bytes(bytes, size, offset);
  }
  auto frame = unsynced_.find(offset);
  check_invariant(size == page_bytes && (is_wal_ ? frame != unsynced_.end() : offset % page_bytes == 0), "checksums",
                  "SQLite writes {} bytes at offset {} of {}, which is no page", size, offset, path_);
  page sealed;
  std::copy_n(bytes, page_bytes, sealed.begin());
  if (is_wal_)
    frame->second = seal(sealed, frame->second.number);
  else
    seal(sealed, static_cast<uint32_t>(offset / page_bytes + 1));
  return write_bytes(sealed.data(), page_bytes, offset);
}

int checked_file::write_bytes(const uint8_t* bytes, int size, int64_t offset) {
  auto code = owner_.has_fault_ ? SQLITE_IOERR_WRITE : base_.xWrite(file_, bytes, size, offset);
  return code == SQLITE_FULL ? code : check(code, "write");
}

int checked_file::sync(int flags) {
  auto code = check(owner_.has_fault_ ? SQLITE_IOERR_FSYNC : base_.xSync(file_, flags), "sync");
  unsynced_.clear();
  return code;
}

int checked_file::truncate(int64_t size) {
  return check(owner_.has_fault_ ? SQLITE_IOERR_TRUNCATE : base_.xTruncate(file_, size), "truncate");
}

// -- faults -------------------------------------------------------------------------

/// Reports any error as a fault, and returns `code`.
int checked_file::check(int code, const char* action) {
  if (code == SQLITE_OK)
    return code;
  int number = 0;
  base_.xFileControl(file_, SQLITE_FCNTL_LAST_ERRNO, &number);
  owner_.report(path_, fmt::format("cannot {}: {}", action, std::generic_category().message(number)),
                {.text = {}, .is_unreadable = code == SQLITE_IOERR_READ});
  return code;
}

} // namespace synod::sqlite
