// Copies the keys of one database from Redis to Synod.
#pragma once

#include "synod/apps/store/import/import_report.hpp"
#include "synod/apps/store/import/key_reader.hpp"

namespace synod::ctl {

/// Builds each key under a temporary name, and renames it when all its commands have succeeded. An interruption therefore never
/// leaves a part of a key under its real name. A key that Synod has already is compared instead, unless it is to be replaced.
///
/// The temporary names start with the name of a marker key, which is unique for the import. A later import cannot know whether
/// this one is still running, and deletes its temporary keys together with the marker. Keys are renamed only if the marker has
/// outlasted their last command.
///
/// Bound: works on the keys of one SCAN at a time. Before a large key, complete keys are renamed if a limit below is reached.
class key_copier {
public:
  static constexpr size_t max_unpublished_bytes = 16u << 20;
  static constexpr std::chrono::seconds max_unpublished_time{1}; ///< A queued PEXPIRE would make its key expire late.

  enum class mode {
    keep,    ///< compares existing keys
    replace, ///< overwrites existing keys
    mirror,  ///< also leaves busy keys to the caller, instead of reporting them
  };

  key_copier(redis_client& source, redis_client& target, import_report& report, mode how);

  /// Deletes the temporary keys of all other imports in a database.
  void delete_leftovers(uint32_t database);
  /// Copies a database to the one with the same number. Deletes its own temporary keys after a failure, if Synod is reachable.
  void copy_database(uint32_t database);
  /// Reports or deletes the keys of a database that only Synod has.
  void check_extra_keys(uint32_t database, bool deletes);
  /// Deletes its own temporary keys after a failure, or warns if Synod is unreachable.
  void clean_up();

  /// Selects the database on both sides, for the functions below.
  void select(uint32_t database);
  uint32_t database() const { return database_; }
  /// Copies these keys, and deletes those that the source does not have. Returns the keys as they were read.
  std::vector<scanned_key> mirror(std::span<const std::string_view> names);
  /// Returns the keys of the source whose copies differ, each with its `problem`. Counts the equal keys.
  std::vector<scanned_key> find_differences(std::span<const std::string_view> names);

private:
  std::vector<std::string_view> missing_in_source(const redis_reply& names, uint32_t database);
  void delete_temporary_keys(const std::string& prefix);
  void copy_keys(const redis_reply& names);
  void compare(std::vector<scanned_key>& keys);
  void count_equal(const scanned_key& key);
  void create(std::vector<scanned_key>& keys);
  void write(scanned_key& key, const redis_command& command);
  void publish(std::span<scanned_key> keys);
  void count_renamed(scanned_key& key, const redis_reply& reply);

  redis_client& source_;
  redis_client& target_;
  import_report& report_;
  mode mode_;
  bool is_source_synod_;
  std::string marker_;
  key_reader copying_reader_;
  key_reader source_reader_; // writes nothing
  key_reader target_reader_; // writes nothing
  uint32_t database_ = 0;    // selected in the source
  size_t unpublished_bytes_ = 0;
};

} // namespace synod::ctl
