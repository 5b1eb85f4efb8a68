// The state that all connections of a gateway share.
#pragma once

#include "synod/actors/redis/gateway/command_statistics.hpp"
#include "synod/actors/redis/gateway/readiness.hpp"
#include "synod/actors/redis/gateway/status_requests.hpp"
#include "synod/actors/redis/waiting/listeners.hpp"
#include "synod/actors/redis/waiting/receipt_tracker.hpp"
#include "synod/actors/role/log_throttle.hpp"

#include <array>
#include <memory>

namespace synod {

/// A setting of the gateway, for CONFIG GET.
struct setting {
  std::string name;
  std::string value;
};

/// The reason why a client was denied access.
enum class denial : uint8_t { wrong_password, no_login, no_permission };

/// The gateway owns these parts, and its connections use them directly. None of them sends a message or reads a clock.
struct gateway_state {
  /// Users without the right to write together put about this much into the log. There are ten ticks in a second.
  static constexpr size_t logged_read_bytes_per_tick = 128u << 10;

  gateway_commands commands;
  std::vector<setting> settings;
  std::vector<std::string> master_names{};   ///< for SENTINEL MASTERS and +switch-master
  bool has_replica = false;                  ///< on the same node
  bool can_watch = true;                     ///< the state machine has key versions
  std::shared_ptr<const user_table> users{}; ///< null if clients need no password
  event_reporter events{};                   ///< Events must not contain keys, values or passwords.
  log_throttle warnings;
  receipt_tracker receipts{0};
  listeners listening;
  readiness node;
  status_requests node_status{};
  command_statistics statistics{};
  std::array<uint64_t, 3> denials{}; ///< by `denial`
  int accept_quorum = 1;             ///< of the latest Health
  size_t logged_read_bytes = 0;      ///< falls with each tick
  client_state::time_point now{};    ///< of the input or reply that is being handled; saves reading the clock for each command

  /// Logs a warning with a client's address, rate-limited for each `warning`.
  void warn(const std::string& warning, const std::string& address) {
    warnings.log(warning, warning + "; address=" + address, now);
  }

  /// Counts and logs a denial. `user` is empty or a name from the users file, never text from the client.
  void report_denied(denial why, std::string_view user, const std::string& address) {
    ++denials[static_cast<size_t>(why)];
    if (why == denial::no_login) // Many client libraries send a command before they log in.
      return;
    auto* cause = why == denial::no_permission ? "refused a command that the user has no right to use"
                  : user.empty()               ? "refused a login with an unknown user name"
                                               : "refused a login with a wrong password";
    auto kind = std::string{cause}.append(user.empty() ? ";" : "; user=").append(user);
    warnings.log(kind, kind + " address=" + address, now);
  }
};

} // namespace synod
