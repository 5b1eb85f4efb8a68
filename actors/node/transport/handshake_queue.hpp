// The order in which incomplete handshakes are served and evicted.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace synod {

/// Treats hosts fairly, so that a flood from some hosts does not delay the others. Hosts are served in turn, and the host with
/// the most connections loses one first. Connections have increasing ids.
class handshake_queue {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Adds a connection that waits for input. `host` is a numeric address. All IPv6 addresses of a /64 network count as one host.
  void add(uint64_t id, const std::string& host, time_point now);
  void remove(uint64_t id);
  /// Notes that the connection has input.
  void set_ready(uint64_t id);
  /// Prefers a connection in which time was invested. Among those of its host, it is served first, and evicted later than those
  /// that were added before `until`. The connection must not be ready.
  void protect(uint64_t id, time_point until);

  bool has_ready() const { return !ready_.empty(); }
  enum class order { oldest, newest };
  /// Returns a ready connection of the next host, which then waits for input again. Requires `has_ready`.
  uint64_t take_ready(order which = order::oldest);

  struct victim {
    uint64_t id;
    std::optional<time_point> idle_since; ///< `nullopt`: the connection is ready
  };
  /// Returns the connection to evict next. The queue must not be empty.
  victim next_victim() const;

private:
  using ranking = std::set<std::pair<time_point, uint64_t>>; // the next victim first

  struct entry {
    std::string host;
    time_point rank;
    bool is_protected = false;
  };

  using turn = std::pair<bool, uint64_t>; // protected connections first, then by id
  turn turn_of(uint64_t id) const { return {!entries_.at(id).is_protected, id}; }
  void set_waiting(uint64_t id);

  std::map<uint64_t, entry> entries_;
  std::map<std::string, ranking> hosts_;
  std::map<std::string, std::set<turn>> ready_; // by host; has no empty sets
  std::string last_served_;
};

} // namespace synod
