// Lets replicas convert the files of their databases one after the other.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/replica.capnp.h"

#include <caf/actor_clock.hpp>

#include <map>

namespace synod {

/// A replica serves no clients while it converts its files (`storage_format`). It therefore starts only if all other replicas
/// report that they serve, and none with a lower id waits too. It first announces its wish for `notice`, so that two replicas
/// do not start on outdated reports. An overlap would delay clients, but lose nothing.
///
/// Reports travel every second while some replica wants a turn.
///
/// Bound: one report for each connected replica.
class conversion_turns {
public:
  using time_point = caf::actor_clock::time_point;
  using stage = schema::StateDigest::Conversion;

  static constexpr std::chrono::seconds notice{2}, max_report_age{2};

  explicit conversion_turns(node_id self) : self_{self} {}

  /// Call it periodically.
  void set_own(stage present, time_point now);
  stage own() const { return own_; }
  void on_report(node_id replica, stage reported, time_point now) { reports_[replica] = {reported, now}; }
  /// Call it when a replica connects or disconnects.
  void forget(node_id replica) { reports_.erase(replica); }

  /// Returns whether any replica waits for its turn, and therefore for reports.
  bool needs_reports() const;
  /// Returns whether it is this replica's turn.
  bool may_start(const node_set& replicas, time_point now) const;

private:
  struct report {
    stage reported;
    time_point received;
  };

  node_id self_;
  stage own_ = stage::NONE;
  time_point own_since_{};
  std::map<node_id, report> reports_;
};

} // namespace synod
