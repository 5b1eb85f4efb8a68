// Evidence that a restore from surviving data directories loses writes.
#pragma once

#include <cstdint>
#include <string>

namespace synod {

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

/// Returns the name in synod-ctl's JSON.
constexpr const char* name_of(restore_gap::kind what) {
  constexpr const char* names[] = {"slots", "opening", "commands", "damage", "diverged"};
  return names[static_cast<size_t>(what)];
}

} // namespace synod
