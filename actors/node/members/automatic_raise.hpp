// Decides when the version of a cluster rises without an operator.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/messages/configuration.hpp"
#include "synod/messages/node.capnp.h"
#include "synod/messages/versions.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace synod {

/// The content of the optional file `release-start`. Each start of a node writes it, so a missing start shows that another
/// release has run meanwhile.
struct release_start {
  static constexpr const char* file_name = "release-start";

  cluster_version target; ///< see `automatic_version`
  uint32_t incarnation = 0;
  int64_t time_ms = 0; ///< when the node would have started, since 1970, if it had run this release without a break
  std::string risk{};  ///< the first reason for which the raise might fail commands that work now

  /// Takes the time and the risk over from the stored file, as far as they apply to this start. Blocks.
  void continue_stored(disk& files, const std::filesystem::path& directory);
  /// Returns the disk job that writes the file.
  std::function<caf::error()> store(disk& files, const std::filesystem::path& directory, int64_t now_ms) const;
};

/// Fixes that change results need a new version, and operators forget to raise it. The version therefore rises when all members
/// have run their release for `trial_time`, in which an operator can still go back. That cannot be undone, so one member that
/// holds the version or knows a risk prevents it. Each node reports its part in each round of probes.
///
/// Bound: one report for each connected node.
class automatic_raise {
public:
  using time_point = caf::actor_clock::time_point;

  static constexpr std::chrono::hours trial_time{24};
  /// A node with an older report may have stopped in order to go back.
  static constexpr std::chrono::seconds max_report_age{1};

  struct outlook {
    enum class kind {
      needless, ///< the version is in use, or no version is known
      unready,  ///< a member does not answer, or runs another release
      held,     ///< by an option
      risky,    ///< an operator must decide
      planned,  ///< after `wait`
    };

    kind what = kind::needless;
    std::string reason{}; ///< for `unready`, `held` and `risky`; names the node
    std::chrono::seconds wait{0};
  };

  automatic_raise(node_id self, release_start start, bool is_held) : self_{self}, start_{std::move(start)}, is_held_{is_held} {}

  const release_start& start() const { return start_; }
  /// Keeps the first risk, because a command that runs once a day may not run again before the raise. Returns true if `start`
  /// has changed.
  bool note_risk(std::string_view risk);

  /// Returns true once for each hour of `trial_time`. The caller then stores `start`, so that a crash loses little of it.
  bool take_hour(int64_t wall_clock_ms) {
    auto hours =
      std::min(std::chrono::floor<std::chrono::hours>(std::chrono::milliseconds{wall_clock_ms - start_.time_ms}), trial_time);
    return std::exchange(stored_hours_, hours) != hours;
  }

  /// Writes this node's report, and notes it like that of a peer.
  void report(schema::RaiseReport::Builder to, int64_t wall_clock_ms, time_point now);
  /// The report of a node of release 1.1 is empty.
  void on_report(node_id node, schema::RaiseReport::Reader report, time_point now);

  outlook judge(cluster_version in_use, const configuration& members, time_point now) const;

private:
  struct node_report {
    cluster_version target;
    std::chrono::seconds wait;
    bool is_held;
    std::string risk;
    time_point received;
  };

  node_id self_;
  release_start start_;
  bool is_held_;
  std::chrono::hours stored_hours_{0};
  std::map<node_id, node_report> reports_;
};

} // namespace synod
