// Reads the databases in the data directories of stopped nodes.
#pragma once

#include "synod/apps/library/restore/restore.hpp"
#include "synod/apps/library/restore/surviving_nodes.hpp"

namespace synod {

/// Turns a surviving `state_directory` into a snapshot file. Opening a database changes its files, so this class opens a copy.
/// The copy and the file lie in a temporary directory of the new data directory, which the destructor removes. All functions
/// block, and throw `start_error`.
///
/// Bounds on disk: one copy and one snapshot.
class surviving_databases {
public:
  /// `tools` and `file` must outlive this object.
  surviving_databases(const restore_tools& tools, const cluster& file, const std::filesystem::path& target)
    : tools_{tools}, file_{file}, directory_{target / restore_scratch_directory} {}
  ~surviving_databases();

  /// Returns whether the program has the state machine, or another reader for the node's database.
  bool can_open(const surviving_node& node) const;
  /// Returns the slot_out of the node's last commit.
  slot_number slot_out(const surviving_node& node);
  /// Writes a snapshot of that commit, and returns its path.
  std::filesystem::path export_snapshot(const surviving_node& node);

private:
  replicated_state open_copy(const surviving_node& node);
  std::unique_ptr<state_machine> reader_for(const surviving_node& node) const;

  const restore_tools& tools_;
  const cluster& file_;
  std::filesystem::path directory_;
  std::filesystem::path copied_; // the data directory whose database is in `directory_`
  bool is_created_ = false;
};

/// Adds a snapshot of its database to the data directory of a stopped node, and returns the path. Any synod-ctl can then restore
/// from that directory. The node's next start deletes the snapshot. Blocks, and throws `start_error`.
std::filesystem::path export_database(const restore_tools& tools, const cluster& file, const std::filesystem::path& directory);

} // namespace synod
