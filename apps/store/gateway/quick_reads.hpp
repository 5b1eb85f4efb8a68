// Finds the reads of a blocking state machine that may run within a slot.
#pragma once

#include "synod/messages/operations.hpp"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <chrono>
#include <string>

namespace synod {

/// A pipeline that alternates writes and reads needs two round trips for each pair, unless its reads are logged. A logged read
/// cannot move to another thread, so a slow one would block its replica. A kind of read therefore counts as quick only after a
/// quick reply. After a slow reply, it needs `replies_after_slow` quick ones in a row.
///
/// A connection logs reads until their expected times add up to `max_time`, and then awaits their replies.
///
/// Bound: `max_kinds` entries.
class quick_reads {
public:
  using duration = std::chrono::nanoseconds;

  static constexpr duration max_time = std::chrono::milliseconds{100};
  static constexpr duration min_time = max_time / 64; ///< limits the harm of reads that turn slow
  static constexpr unsigned replies_after_slow = 100;
  static constexpr size_t max_kinds = 4096;

  /// Reads are of one kind if their words differ only in the values of digits. Never returns 0.
  static size_t kind_of(arguments words) {
    std::string masked;
    for (auto word : words)
      masked.append(word).push_back(' ');
    std::ranges::replace_if(masked, [](char letter) { return letter >= '1' && letter <= '9'; }, '0');
    return std::hash<std::string>{}(masked) | 1U;
  }

  void on_reply(size_t kind, duration took) {
    if (kinds_.size() == max_kinds && !kinds_.contains(kind))
      kinds_.clear();
    auto& known = kinds_[kind];
    if (took > max_time)
      known = {.missing_replies = replies_after_slow};
    else
      known = {std::min(known.fastest, took), known.missing_replies - std::min(known.missing_replies, 1U)};
  }
  /// Returns more than `max_time` unless the kind is quick.
  duration expected_time(size_t kind) const {
    auto found = kinds_.find(kind);
    return found == kinds_.end() || found->second.missing_replies > 0 ? 2 * max_time : std::max(found->second.fastest, min_time);
  }

private:
  struct history {
    duration fastest = max_time; // since the last slow reply
    unsigned missing_replies = 0;
  };

  absl::flat_hash_map<size_t, history> kinds_;
};

} // namespace synod
