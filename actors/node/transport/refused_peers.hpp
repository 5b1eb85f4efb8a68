// Records refused incoming connections.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/log_throttle.hpp"

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace synod {

/// Remembers why handshakes were refused, for the node's status, and limits the log lines about them. Each node of the cluster
/// file gets at most one line per `log_throttle::interval`; all other peers share one such limit. Safe to use from any thread.
///
/// Names are unverified claims of the peers. Bound: one entry per node of the cluster file, plus one.
class refused_peers {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::seconds remembered_for{10};

  explicit refused_peers(std::shared_ptr<const cluster> config) : config_{std::move(config)} {}

  /// Records a refusal of the address `from`, which claimed `name` (may be empty). Returns the log line, or `nullopt` if
  /// throttled.
  std::optional<std::string> refused(const std::string& from, const std::string& name, const std::string& why, time_point now);
  /// Forgets the refusal of a node after its successful handshake.
  void forget(const std::string& name);
  /// Returns the last refusal of the node within `remembered_for`, or `nullopt` if there is none.
  std::optional<std::string> why(const std::string& name, time_point now) const;

private:
  struct refusal {
    std::string text;
    time_point when;
  };

  std::shared_ptr<const cluster> config_;
  mutable std::mutex mutex_;
  std::map<std::string, refusal> nodes_;
  std::map<std::string, log_throttle> throttles_; // by node name; unknown peers share the empty name
};

} // namespace synod
