// The options and the result of a restore.
#pragma once

#include <cstdint>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

namespace synod {

/// The decisions that a restore from surviving data directories may need.
struct restore_options {
  bool past_gaps = false; ///< continue after lost slots, lost commands and damage, although acknowledged writes may be missing
  /// The commands of these slots count as failed, except those before one that has stopped a replica. The restore then starts
  /// from an earlier snapshot.
  std::set<uint64_t> fail_slots{};
};

/// Evidence that a restore from surviving data directories loses writes.
struct restore_gap {
  enum class kind : uint8_t {
    slots,    ///< no log has the slots from `first` to `last`
    opening,  ///< slot `first` has opened `session`, but its surviving value does not: that value was never chosen
    commands, ///< no surviving slot has the cids from `first` to `last` of `session`, although later cids exist
    damage,   ///< a part of a log is unreadable
    diverged, ///< different values were decided for slot `first`: older copies of the directories have formed a majority
  };
  kind what;
  std::string text; ///< for the operator
  uint64_t first = 0;
  uint64_t last = 0;
  uint64_t session = 0;
};

/// The contents of the sources, and what the new cluster will do with them. A backup has no log, so it has no slots after its
/// snapshot, and no gaps.
struct restore_report {
  std::string backup{};             ///< describes the backup; empty for surviving directories
  std::filesystem::path snapshot{}; ///< a file or a database; empty if there is none
  uint64_t slot_out = 1;            ///< the snapshot has all lower slots
  uint64_t accepted = 0;            ///< slots from `slot_out` on that have a pvalue
  uint64_t end = 1;                 ///< after the last of them
  std::vector<restore_gap> gaps{};
  uint64_t performed = 0;                     ///< commands after the snapshot; a transaction counts as one
  uint64_t skipped = 0;                       ///< duplicates, and commands of sessions that had ended
  uint64_t failed = 0;                        ///< commands of `fail_slots`, and those that the old cluster had failed
  std::vector<std::string> failed_commands{}; ///< describes the first `max_listed` of them, each with its slot
  /// The logs of a majority of the latest acceptors were read. Otherwise acknowledged writes may be missing, even without a gap.
  bool has_majority = false;
  std::vector<std::string> warnings{};
  std::vector<std::string> changed_results{}; ///< between the version of a backup and that of the new cluster

  static constexpr size_t max_listed = 1000;
};

/// Returns the name of the enumerator.
constexpr const char* name_of(restore_gap::kind what) {
  constexpr const char* names[] = {"slots", "opening", "commands", "damage", "diverged"};
  return names[static_cast<size_t>(what)];
}

} // namespace synod
