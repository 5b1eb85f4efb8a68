// A file to which a role appends each notification exactly once.
#pragma once

#include "synod/apps/library/roles/role.hpp"

#include <deque>

namespace synod {

class checkpointed_file;

/// The file `exports/ROLE/NAME` in the node's data directory, with the position of its last notification. The file has only the
/// role's bytes. After a crash, an unfinished append is removed, so the file and the position always match. The simulator runs
/// this class on its own disks.
///
/// The file grows without a limit. To rotate it, rename it: a running append finishes there, and the next one creates a new file.
/// The position is in `NAME.checkpoint`, which must stay. Backups contain neither file.
class export_file {
public:
  /// Opens or creates the file, and blocks. The object must be a member of `owner`, which must be no singleton. Throws
  /// `start_error` if the disk fails, or if the file has lost its checkpoint.
  export_file(basic_role& owner, const std::string& name);
  export_file(const export_file&) = delete;

  /// Returns the position of the last finished append, or `position{}` if there was none. Subscribe from there.
  const position& last_position() const { return last_position_; }

  /// Appends `bytes` in another thread, and calls `on_durable` when they and `last` are synced. While the disk is full, tries
  /// again each second. Any other failure stops the node. Throws `std::logic_error` if the previous append has not finished.
  void append(std::string bytes, const position& last, std::function<void()> on_durable);

private:
  basic_role& owner_;
  std::shared_ptr<checkpointed_file> file_;       // The disk's thread may outlive the role.
  std::deque<std::function<void()>>& on_durable_; // of the unfinished append; the role drops it when it stops
  position last_position_;
};

/// \cond
std::filesystem::path export_path(const std::filesystem::path& data_directory, const std::string& role, const std::string& name);
/// \endcond

} // namespace synod
