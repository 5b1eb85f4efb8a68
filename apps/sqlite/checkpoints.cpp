#include "synod/apps/sqlite/checkpoints.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/library/encoding.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::sqlite {

namespace {

constexpr auto& due_frames = shrinkable<"sqlite: frames of the WAL before a checkpoint", 4096, 4>();

struct last_checkpoint {
  commit_position position;
  uint32_t unfinished_frames = 0; // the length of the WAL, until the file has all of it
};

std::filesystem::path record_path(const std::filesystem::path& database) {
  return database.parent_path() / "checkpoint";
}

bool may_be_unfinished(const std::filesystem::path& database) try {
  auto bytes = record_file{record_path(database)}.read();
  return bytes && encoding::decode<last_checkpoint>(*bytes).unfinished_frames != 0;
} catch (const error&) { // `check` reports it.
  return true;
}

} // namespace

// Writing the pages again would not suffice: ext4 reads such a page as zeros if its block was new at the failure. A large file
// stays in the cache unless a checkpoint was in progress.
void checkpoints::evict_unproven(const std::filesystem::path& database) {
  evict_from_cache(database.string() + "-wal");
  if (may_be_unfinished(database))
    evict_from_cache(database);
}

checkpoints::checkpoints(const connection& of, const std::filesystem::path& database)
  : connection_{of}, file_{record_path(database)} {
  sqlite3_wal_autocheckpoint(connection_.get(), 0);
}

checkpoints::~checkpoints() {
  connection_.configure(SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !is_wal_empty());
}

void checkpoints::check(std::string_view mark) try {
  auto bytes = file_.read();
  if (!bytes)
    return;
  auto [recorded, unfinished_frames] = encoding::decode<last_checkpoint>(*bytes);
  auto position = position_of_mark(mark); // An unfinished checkpoint may also have left no mark.
  // The replica refuses the database of another cluster, but it would delete a damaged one.
  if (position && (position->cluster_id != recorded.cluster_id || position->slot_out > recorded.slot_out))
    return;
  if ((position && position->slot_out < recorded.slot_out) || wal_frames() < unfinished_frames)
    throw native_error{fmt::format("the WAL has lost commits before slot {}, or the file is an older copy", recorded.slot_out),
                       SQLITE_CORRUPT};
} catch (const decode_error& why) {
  throw native_error{why.what(), SQLITE_CORRUPT};
} catch (const error& why) {
  throw native_error{why.what(), SQLITE_IOERR_READ};
}

void checkpoints::run_if_due(std::string_view mark) {
  if (wal_frames() >= due_frames)
    run(mark);
}

bool checkpoints::is_wal_large() const {
  return wal_frames() >= 4 * due_frames;
}

// If one call of SQLite copied and emptied the WAL, a crash after that call would look like a deleted WAL.
checkpoints::outcome checkpoints::truncate(std::string_view mark) {
  auto result = run(mark);
  return result == outcome::finished && !connection_.truncate_wal() ? outcome::hindered : result;
}

checkpoints::outcome checkpoints::run(std::string_view mark) {
  auto position = position_of_mark(mark);
  if (!record(position, wal_frames()))
    return outcome::lacks_space;
  int frames = 0, copied = 0;
  auto code = sqlite3_wal_checkpoint_v2(connection_.get(), "main", SQLITE_CHECKPOINT_PASSIVE, &frames, &copied);
  if (code == SQLITE_BUSY || code == SQLITE_FULL) // The next checkpoint copies the same frames again.
    return code == SQLITE_BUSY ? outcome::hindered : outcome::lacks_space;
  // SQLite does not sync a hindered checkpoint, but reads its pages from the file. The disk must not lose them unnoticed.
  if (auto* file = file_of(SQLITE_FCNTL_FILE_POINTER); code == SQLITE_OK && copied != frames)
    code = file->pMethods->xSync(file, SQLITE_SYNC_NORMAL);
  if (code != SQLITE_OK)
    throw native_error{fmt::format("a checkpoint has failed: {}", sqlite3_errstr(code)), code};
  if (copied != frames)
    return outcome::hindered;
  return record(position, 0) ? outcome::finished : outcome::lacks_space;
}

/// Returns false if the disk is full.
bool checkpoints::record(std::optional<commit_position> position, uint32_t unfinished_frames) try {
  return !position || file_.write(encoding::encode(last_checkpoint{*position, unfinished_frames}));
} catch (const error& why) {
  throw native_error{why.what(), SQLITE_IOERR};
}

/// Returns the number of valid frames. SQLite's functions report it only with a checkpoint, so this reads `mxFrame` from the
/// header of the WAL's index, whose format SQLite documents.
uint32_t checkpoints::wal_frames() const {
  constexpr int region_bytes = 32768, max_frame_word = 4;
  auto* file = file_of(SQLITE_FCNTL_FILE_POINTER);
  volatile void* index = nullptr;
  if (file->pMethods->xShmMap(file, 0, region_bytes, 0, &index) != SQLITE_OK || !index)
    throw native_error{"cannot read the index of the WAL", SQLITE_IOERR_SHMMAP};
  return static_cast<volatile uint32_t*>(index)[max_frame_word];
}

bool checkpoints::is_wal_empty() const {
  auto* wal = file_of(SQLITE_FCNTL_JOURNAL_POINTER);
  sqlite3_int64 size = 0;
  return wal && wal->pMethods && wal->pMethods->xFileSize(wal, &size) == SQLITE_OK && size == 0;
}

sqlite3_file* checkpoints::file_of(int request) const {
  sqlite3_file* file = nullptr;
  sqlite3_file_control(connection_.get(), "main", request, &file);
  return file;
}

} // namespace synod::sqlite
