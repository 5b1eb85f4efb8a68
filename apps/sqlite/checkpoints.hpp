// Copies the WAL into the database file.
#pragma once

#include "synod/apps/library/embedding/storage_files.hpp"
#include "synod/apps/sqlite/connection.hpp"

namespace synod::sqlite {

/// Replaces SQLite's automatic checkpoints by recorded ones, so that a damaged WAL is noticed.
///
/// After a crash, SQLite silently drops its WAL from the first damaged frame on. Without a checkpoint, that gives an older
/// commit, which is harmless. Otherwise it mixes the pages of two commits, and the replay would repeat or skip commands:
///
/// - The remaining frames hide newer pages of the file. The mark is then below the slot of the last checkpoint.
/// - The file has only a part of the dropped frames. The WAL is then shorter than at the start of an unfinished checkpoint.
///   The same holds for a WAL that someone has deleted, because the end of a checkpoint is recorded before the WAL is emptied.
///
/// The file `checkpoint` has both figures. Release 1.0 leaves its slot too low, which accuses no database.
/// All functions block, and throw `native_error`. Checkpoints for a mark that no replica has made are not recorded.
class checkpoints {
public:
  enum class outcome { finished, hindered, lacks_space }; ///< Readers hinder a checkpoint.

  /// Call it before any connection of this process opens the database. After a failed sync of an earlier process, the page cache
  /// has data that the disk lacks. This drops such pages, so that SQLite recovers from what is stored.
  static void evict_unproven(const std::filesystem::path& database);

  /// `of` must outlive this object, and must use a WAL before the other calls. Closing it removes only an empty WAL.
  checkpoints(const connection& of, const std::filesystem::path& database);
  ~checkpoints();
  checkpoints(const checkpoints&) = delete;
  checkpoints& operator=(const checkpoints&) = delete;

  /// Reports damage if the database has lost commits. Call it before the first write, with the mark of the last commit.
  void check(std::string_view mark);

  // The next functions need the mark of a synced commit, and no open transaction. A reader or a full disk only delays a
  // checkpoint. After any other error, the file may lack pages that SQLite never copies again, so the process must stop.

  /// Makes a checkpoint if the WAL has 16 MiB.
  void run_if_due(std::string_view mark);
  /// Returns whether readers have let the WAL grow to 64 MiB.
  bool is_wal_large() const;
  /// Makes a checkpoint, and then empties the WAL. Never waits for a reader.
  outcome truncate(std::string_view mark);

private:
  outcome run(std::string_view mark);
  bool record(std::optional<commit_position> position, uint32_t unfinished_frames);
  uint32_t wal_frames() const;
  bool is_wal_empty() const;
  sqlite3_file* file_of(int request) const;

  const connection& connection_;
  record_file file_;
};

} // namespace synod::sqlite
