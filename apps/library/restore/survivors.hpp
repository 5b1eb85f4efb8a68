// Creates a new cluster from the data directories that have survived the loss of a majority.
#pragma once

#include "synod/apps/library/restore/restore.hpp"
#include "synod/apps/library/restore/surviving_commands.hpp"

#include <set>

namespace synod {

struct survivor_options {
  std::vector<std::filesystem::path> directories; ///< of stopped nodes of one cluster
  bool past_gaps = false;                         ///< continue after gaps, instead of refusing
  std::set<slot_number> failed_slots{}; ///< their commands count as failed, so the restore starts from an earlier snapshot
};

/// The contents of the surviving directories, and what the new cluster will do with them.
struct survivor_report {
  std::filesystem::path snapshot; ///< a file or a database; empty if there is none
  slot_number slot_out = 1;       ///< of the snapshot
  uint64_t accepted = 0;          ///< slots from `slot_out` on that have a pvalue
  slot_number end = 1;            ///< after the last of them
  std::vector<restore_gap> gaps;
  uint64_t performed = 0;                   ///< commands after the snapshot; a transaction counts as one
  uint64_t skipped = 0;                     ///< duplicates, and commands of sessions that had ended
  uint64_t failed = 0;                      ///< commands that `surviving_failures` has selected
  std::vector<std::string> failed_commands; ///< describes the first `max_listed` of them, each with its slot
  bool has_majority = false;                ///< the logs of a majority of the latest acceptors were read
  std::vector<std::string> warnings;

  static constexpr size_t max_listed = 1000;
};

/// Creates the data directory of a new cluster's only node. Calls `on_report` before it creates anything, also if it then stops
/// at a gap. Never changes the surviving directories. Returns the new cluster. Blocks, and throws `start_error`.
cluster restore_survivors(const restore_tools& tools, const cluster& file, const survivor_options& options,
                          const std::filesystem::path& directory, const std::function<void(const survivor_report&)>& on_report);

} // namespace synod
