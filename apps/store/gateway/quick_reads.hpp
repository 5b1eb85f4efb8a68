// Finds the reads of a blocking state machine that may run within a slot.
#pragma once

#include "synod/apps/store/gateway/gateway_commands.hpp"

#include <absl/container/flat_hash_map.h>

#include <chrono>

namespace synod {

/// A pipeline that alternates writes and reads needs two round trips for each pair, unless its reads are logged. A logged read
/// cannot move to another thread, so a slow one would block its replica. A command therefore counts as quick only after a quick
/// reply. After a slow reply, it needs `replies_after_slow` quick ones in a row.
///
/// Bound: one entry for each command that the gateway knows.
class quick_reads {
public:
  static constexpr std::chrono::milliseconds max_time{100};
  static constexpr unsigned replies_after_slow = 100;

  void on_reply(const gateway_command& command, std::chrono::nanoseconds took) {
    auto& missing = missing_replies_[&command];
    missing = took > max_time ? replies_after_slow : missing - std::min(missing, 1U);
  }
  bool includes(const gateway_command& command) const {
    auto found = missing_replies_.find(&command);
    return found != missing_replies_.end() && found->second == 0;
  }

private:
  absl::flat_hash_map<const gateway_command*, unsigned> missing_replies_;
};

} // namespace synod
