// Builds the file that replaces a database.
#pragma once

#include "synod/apps/sqlite/options.hpp"

#include <filesystem>

namespace synod::sqlite {

/// A new file next to a database, for a restore or a conversion. The database stays unchanged until `replace_database`, which is
/// atomic. All functions block, and throw like `load_dump`, or `error`.
class next_file {
public:
  /// Removes the file that an earlier object may have left, and syncs the directory.
  static void remove_leftover(const std::filesystem::path& database);

  explicit next_file(std::filesystem::path database);
  /// Removes the file, unless it has replaced the database.
  ~next_file();
  next_file(const next_file&) = delete;
  next_file& operator=(const next_file&) = delete;

  /// Writes a dump and a mark, durably.
  void fill(const std::function<std::string()>& read, std::string_view mark, bool has_checksums, const database_options& options);
  /// Requires that the database is closed, and that its WAL is empty.
  void replace_database();

private:
  std::filesystem::path database_;
  std::filesystem::path path_;
};

} // namespace synod::sqlite
