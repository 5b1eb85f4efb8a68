// The order in which the connections of unauthenticated peers are served and evicted.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace synod {

/// Treats hosts fairly, so that a flood from some hosts does not delay the others. Hosts are served in turn, and the host with
/// the most connections loses one first. Against a flood from many hosts, those that have proved themselves before are preferred.
///
/// Connections have increasing ids. A host is a numeric address; all IPv6 addresses of a /64 network count as one host.
class handshake_queue {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr size_t max_known_hosts = 4096; ///< a further host replaces another one

  /// Adds a connection that waits for input.
  void add(uint64_t id, const std::string& host, time_point now);
  void remove(uint64_t id);
  /// Notes that the connection has input.
  void set_ready(uint64_t id);
  /// Prefers a connection in which time was invested. It is served before all others. Among those of its host, it is evicted
  /// later than those that were added before `until`. The connection must not be ready.
  void protect(uint64_t id, time_point until);
  /// Notes that a connection of this host has proved who it is.
  void set_known(const std::string& host);

  bool has_ready() const { return !ready_.empty() || has_protected_ready(); }
  bool has_protected_ready() const { return !protected_ready_.empty(); }
  enum class order {
    in_turn,    ///< the oldest connection of the next host
    known_host, ///< the newest connection of a known host, or else as `in_turn`
    newest,     ///< the newest connection
  };
  /// Returns a ready connection, which then waits for input again. Requires `has_ready`.
  uint64_t take_ready(order which = order::in_turn);
  /// Returns the connection to evict next. The queue must not be empty.
  uint64_t next_victim() const;

private:
  struct entry {
    std::string host;
    time_point rank;
    bool is_protected = false;
  };
  struct host_entry {
    std::set<std::pair<time_point, uint64_t>> ranks; // the next victim first
    bool is_known = false;
  };

  uint64_t choose(order which);
  void set_waiting(uint64_t id);

  std::map<uint64_t, entry> entries_;
  std::map<std::string, host_entry> hosts_;
  std::map<std::string, std::set<uint64_t>> ready_; // unprotected connections by host; has no empty sets
  std::set<uint64_t> protected_ready_;
  std::set<std::string> known_;
  std::string last_served_;
};

} // namespace synod
