// The directory of a state machine that lives on disk.
#pragma once

#include "synod/actors/replica/snapshots/snapshot_file.hpp"

namespace synod {

/// Opens, commits and replaces the database in `replica/state` (`machine_storage`). These invariants hold:
///
/// - S1: after `open`, the data and the mark describe the same slot_out.
/// - S2: commits happen only between batches, and never after a storage failure.
/// - S3: the replica reports only commits that have returned in this process. A killed process may leave an unsynced commit
///   visible, so each start commits once.
/// - S4: a directory is deleted only after a verified and synced snapshot file can replace it. A failed read is no damage, so
///   the file must then have all slots that the directory may have.
///
/// A new database is built under a temporary name, so the directory always has a mark. A crash repeats the build from the same
/// file.
///
/// All functions block. Copies of this object may be used in any thread.
class state_directory {
public:
  static constexpr const char* name = "state";
  /// Exists while the directory is known to be damaged, and contains the reason.
  static constexpr const char* damage_file = "state-damaged";
  /// Exists after a failed read, until a start has read all files of the directory.
  static constexpr const char* unreadable_file = "state-unreadable";

  /// `directory` is that of the replica. `files` must outlive this object.
  state_directory(disk& files, std::filesystem::path directory, snapshot_origin origin)
    : files_{&files}, directory_{std::move(directory)}, origin_{std::move(origin)} {}

  /// A snapshot file in the directory.
  struct replacement {
    slot_number slot_out = 0;    ///< 0: there is none
    bool is_verified = false;    ///< it was just fetched, and the closed directory is known to be older
    bool replaces_damage = true; ///< false keeps a damaged directory, because it may be the only copy
    bool may_be_missing = true;  ///< false creates no empty database, because the only copy was an unusable file
  };
  struct outcome {
    stored_commit commit{}; ///< unset if the directory is damaged, or if a joining replica has none
    std::string damage{};
    bool is_unreadable = false; ///< `damage` describes a failed read, so a later call may succeed
  };
  /// Loads the fresh state `into` from the directory, or from the file if that is newer. Without both, creates a database for a
  /// state that has members. `caf::sec::invalid_argument` means that the file is damaged.
  caf::expected<outcome> load(replicated_state& into, const replacement& file, const progress& on_progress) const;

  /// Opens the directory into the fresh state `into`, and does not commit. Reports damage as an error.
  caf::error open(replicated_state& into) const;
  /// Commits with these points, unless the storage has failed. The caller must check `machine_storage::failure` afterwards.
  stored_commit commit(replicated_state& state, const retention_points& points) const;
  /// Commits like `commit`, converts the files to the format of the rules in use, and closes them. Returns why they have kept
  /// their format, or an empty text. An error means that the storage has failed.
  caf::expected<std::string> convert(replicated_state& state, const retention_points& points, const progress& on_progress) const;
  /// Makes the next start replace a damaged directory, or read all of an unreadable one. Ignores errors, because the database
  /// then reports its failure again.
  void record_failure(const storage_failure& found) const;

private:
  /// The result of opening a directory.
  struct contents {
    std::string mark{}; // empty: there is none
    mark_description described{};
    std::string damage{};
    bool is_unreadable = false;
  };

  std::filesystem::path path() const { return directory_ / name; }
  caf::expected<contents> inspect(replicated_state& state) const;
  caf::expected<contents> inspect_after(const std::vector<std::string>& names, replicated_state& state, bool has_other_copy,
                                        const progress& on_progress) const;
  caf::error recorded(caf::error problem, replicated_state& state) const;
  caf::expected<outcome> commit_after_open(replicated_state& state, const retention_points& points) const;
  caf::error remove_directory(const std::vector<std::string>& names) const;
  caf::error build(replicated_state& into, slot_number snapshot, const progress& on_progress) const;

  disk* files_;
  std::filesystem::path directory_;
  snapshot_origin origin_;
};

} // namespace synod
