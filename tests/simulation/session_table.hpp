// A typed state whose sessions end at deadlines.
#pragma once

#include "synod/apps/library/machine.hpp"

#include <algorithm>
#include <map>
#include <ranges>

namespace synod::test {

struct keep_alive {
  std::string name;
  int32_t length_ms;
};
struct count_sessions {};
struct count_granted_ms {};
struct session_ended {
  std::string name;
};
/// The first command of each scenario.
struct ignored_write {
  std::string key, value;
};

/// The release without deadlines.
struct endless_sessions {
  std::map<std::string, step::time> ends;
  int64_t granted_ms = 0;
  uint64_t history = 0; ///< differs if a replica ends a session at another position

  void apply(const ignored_write&) {}
  void apply(const keep_alive& session, step& at) { ends[session.name] = at.now + std::chrono::milliseconds{session.length_ms}; }
  size_t query(const count_sessions&) const { return ends.size(); }
  int64_t query(const count_granted_ms&) const { return granted_ms; }
};

struct session_table : endless_sessions {
  SYNOD_FIELDS(ends, granted_ms, history);

  std::optional<step::time> next_deadline() const {
    return ends.empty() ? std::nullopt : std::optional{std::ranges::min(ends | std::views::values)};
  }
  /// Ends only one session, so that the library must repeat the call.
  void on_deadline(step& at) {
    auto first = std::ranges::min_element(ends, {}, [](auto& entry) { return entry.second; });
    at.emit(session_ended{first->first});
    history = history * 31 + at.position.slot + at.random();
    ends.erase(first);
  }
  void on_outage(std::chrono::milliseconds length, step&) {
    granted_ms += length.count();
    for (auto& [name, end] : ends)
      end += length;
  }
};

template <class State = session_table>
machine<State> sessions_machine() {
  return machine<State>("sessions")
    .template command<ignored_write>("set")
    .template command<keep_alive>("keep")
    .template command<count_sessions>("count")
    .template command<count_granted_ms>("granted")
    .template notification<session_ended>();
}

} // namespace synod::test
