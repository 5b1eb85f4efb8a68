// The parts that all connections of a gateway share.
#pragma once

#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/apps/store/gateway/access_control.hpp"
#include "synod/apps/store/gateway/command_statistics.hpp"
#include "synod/apps/store/gateway/master_choice.hpp"
#include "synod/apps/store/gateway/readiness.hpp"
#include "synod/apps/store/gateway/status_requests.hpp"
#include "synod/apps/store/waiting/listeners.hpp"
#include "synod/apps/store/waiting/receipt_tracker.hpp"

namespace synod {

/// A setting of the gateway, for CONFIG GET.
struct setting {
  std::string name;
  std::string value;
};

/// The facts about a gateway that never change while it runs.
struct gateway_profile {
  gateway_commands commands;
  std::vector<setting> settings;
  std::vector<std::string> master_names{}; ///< for SENTINEL MASTERS and +switch-master
  bool has_replica = false;                ///< on the same node
  bool can_watch = true;                   ///< the state machine has key versions
  bool may_block = false;                  ///< a read of the state machine may take seconds
  bool has_readers = false;                ///< slow reads move to other threads
};

/// The gateway owns these parts, and lends them to each connection that it creates. No part sends a message or reads a clock.
struct shared_parts {
  // Only the gateway changes these.
  const gateway_profile& profile;
  const readiness& node;
  const master_choice& masters;
  const client_state::time_point& now; ///< of the input or reply that is being handled; saves reading the clock for each command

  // Clients that wait for data or for a status, or hold an element.
  waiters& waiting;
  subscriptions& subscribed;
  listeners& listening;
  receipt_tracker& receipts;
  status_requests& node_status;

  access_control& access;
  command_statistics& statistics;
  slow_log& slow;
  log_throttle& warnings;
  const event_reporter& events; ///< Events must not contain keys, values or passwords.

  /// Logs a warning with a client's address, rate-limited for each `warning`.
  void warn(const std::string& warning, const std::string& address) const {
    warnings.log(warning, warning + "; address=" + address, now);
  }
};

} // namespace synod
