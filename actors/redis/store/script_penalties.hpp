// Keeps endless scripts from piling up.
#pragma once

#include "synod/actors/redis/collections/trees.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>

namespace synod::redis {

/// The scripts that have recently reached a limit after much work. Such a script gets only a small part of the work limit for
/// some time. Its cheap calls still succeed, while the retries of an endless call end quickly, also those that are already
/// decided.
///
/// This is replicated state. A transaction never undoes it.
///
/// Bound: `max_scripts`; a further script replaces the one whose penalty ends first.
class script_penalties {
public:
  static constexpr size_t max_scripts = 16;
  static constexpr uint64_t divisor = 100; ///< of the limit

  /// Returns the length of a penalty in milliseconds. It counts from the script's start, so it must exceed by far the time of a
  /// script at the limit, also on a slow host.
  static int64_t length_ms(uint64_t work_limit) { return std::max<int64_t>(60'000, static_cast<int64_t>(work_limit / 40'000)); }

  /// `until` is in log time.
  void add(std::string_view sha, int64_t until);
  bool has(std::string_view sha) const { return ends_.contains(sha); }
  void expire(int64_t now) {
    std::erase_if(ends_, [now](auto& entry) { return entry.second <= now; });
  }
  void clear() { ends_.clear(); }
  /// Returns when the first penalty ends, or `nullopt` if there is none.
  std::optional<int64_t> next_deadline() const;
  /// Returns the SHA-1s, separated by commas.
  std::string names() const;

  /// Returns the content for a snapshot.
  tree items() const;
  void restore(const tree& items);

private:
  using by_sha = std::map<std::string, int64_t, std::less<>>;

  by_sha::const_iterator first_to_end() const;

  by_sha ends_;
};

} // namespace synod::redis
