// The commands and checks with which a user's state machine is simulated.
#pragma once

#include "synod/actors/role/state_machine.hpp"
#include "synod/actors/simulation/random.hpp"

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace synod::simulation {

/// A command of one client, with its outcome.
struct issued_command {
  std::span<const std::string> command;
  uint32_t client;
  duration called;                  ///< virtual time
  std::optional<duration> returned; ///< `nullopt`: the command may or may not have been performed
  std::optional<std::string> reply; ///< `nil`, `OK`, `5`, `"bytes"`, `[1 2]`, `ERR ...`; `nullopt`: unknown
};

/// The user's part of a simulation. The cluster, faults and clients are drawn as for the built-in state machine. The clients send
/// the commands that `next` generates.
///
/// Even without `check`, the simulator verifies that:
/// - the Paxos invariants hold and all replicas reach the same state;
/// - every command is performed at most once, in its session's order;
/// - the reply to a write is the result of `apply` in the decided order;
/// - the reply to a read is the result of `query` in some state between the call and the return.
struct workload {
  std::string machine;                        ///< the state machine's name in the registry
  std::map<std::string, std::string> options; ///< the table [state-machine]; values use the cluster file's syntax
  std::vector<std::string> roles;             ///< names of the user's roles; each runs on at least one node

  /// Returns the next command of a client. Use only `random` for choices, so that the same seed gives the same run. The command
  /// must match the state machine's command table and have at most `max_command_bytes`.
  std::function<std::vector<std::string>(random_stream& random, uint32_t client)> next;
  static constexpr size_t max_command_bytes = 512;

  /// An optional check at the end of a run. `state` results from the decided commands. `all` has the clients' commands in the
  /// order of their calls. Returns a description of the problem, or `nullopt` if there is none.
  std::function<std::optional<std::string>(const state_machine& state, std::span<const issued_command> all)> check;
};

} // namespace synod::simulation
