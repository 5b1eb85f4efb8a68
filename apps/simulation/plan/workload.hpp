// The commands and checks with which a user's state machine is simulated.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/machine/machine_context.hpp"
#include "synod/actors/role/machine_definition.hpp"
#include "synod/apps/library/machine.hpp"
#include "synod/apps/simulation/plan/random_stream.hpp"

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace synod {
class basic_role;
}

namespace synod::simulation {

/// A command of one client, with its outcome.
struct issued_command {
  std::span<const std::string> command;
  uint32_t client;
  duration called;                  ///< virtual time
  std::optional<duration> returned; ///< `nullopt`: the command may or may not have been performed
  std::optional<std::string> reply; ///< `nil`, `OK`, `5`, `"bytes"`, `[1 2]`, `ERR ...`; `nullopt`: unknown
};

/// A user's role on a simulated node. Valid only during the call that gets it.
struct running_role {
  const std::string& node;
  const std::string& role;
  const basic_role* object; ///< for a `dynamic_cast` to the role's class; null if a singleton is not active on this node
  std::map<std::string, std::string> status; ///< the role's entries, by name; only for `workload::check_roles`
  /// Returns the content of the role's `export_file` with that name. The result is empty if there is no such file.
  std::function<std::string(const std::string& name)> exported;
  bool is_member; ///< false if the node waits to join or was removed; two such nodes are not connected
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
  using generator = std::function<std::vector<std::string>(random_stream& random, uint32_t client)>;

  std::string machine;                        ///< the state machine's name in the registry
  std::map<std::string, std::string> options; ///< the table [state-machine]; values use the cluster file's syntax
  std::vector<std::string> roles;             ///< names of the user's roles; see `places`

  /// Returns the next command of a client. Use only `random` for choices, so that the same seed gives the same run. The command
  /// must match the state machine's command table and have at most `max_command_bytes`. The simulator may discard a command, or
  /// repeat a read.
  generator next;
  static constexpr size_t max_command_bytes = 512;

  /// An optional check at the end of a run. `state` results from the decided commands. `all` has the clients' commands in the
  /// order of their calls. Returns a description of the problem, or `nullopt` if there is none.
  std::function<std::optional<std::string>(const state_machine& state, std::span<const issued_command> all)> check;

  /// The tables of the user's roles, by role and option. Values use the cluster file's syntax.
  std::map<std::string, std::map<std::string, std::string>> role_options{};
  /// Returns whether a node gets a role. `node.roles` has its built-in roles. Without this function, each role runs on random
  /// nodes, and on at least one.
  std::function<bool(const std::string& role, const node_description& node)> places{};
  /// An optional check after each step of a node, with that node's roles. Returns a description of the problem, or `nullopt`.
  /// Each run gets its own copy of the function, which may therefore remember earlier steps.
  std::function<std::optional<std::string>(std::span<const running_role> roles)> check_step{};
  /// An optional check at the end of a run, with the roles of all running nodes. The faults have then ended. While the function
  /// reports a problem, it is called again for up to 30 virtual seconds, so that roles can finish their work.
  std::function<std::optional<std::string>(const state_machine& state, std::span<const running_role> roles)> check_roles{};

  struct release {
    state_machine_definition machine; ///< has the same name as the later one
    generator next;                   ///< the commands that clients send until the version is raised
  };
  /// The release before the one in the registry, for the fault `releases`. In runs with that fault, nodes start with this
  /// release, are upgraded and go back. Then all are upgraded, and the version is raised. Roles and checks are always the later
  /// ones.
  std::optional<release> earlier{};
  /// For Synod's own tests: a write of a state on disk, with a key and a flag. With the flag 1, it changes the state and never
  /// ends. The fault `interrupt` sends it, and lets the replicas undo it.
  std::string runaway_command{};
};

/// Returns a workload whose clients send random ones of these commands of a `machine`.
template <class... Commands>
workload examples(const basic_machine& machine, const Commands&... commands) {
  static_assert(sizeof...(Commands) > 0, "A workload needs at least one command.");
  std::vector<std::vector<std::string>> all{machine.words_of(commands)...};
  return {machine.name(), {}, {}, [all](random_stream& random, uint32_t) { return all[random.below(all.size())]; }, {}};
}

/// Answers a read from the state that a check gets. By default, the read sees the features of all versions.
reply_value query_words(const state_machine& state, const std::vector<std::string>& words,
                        const machine_context& at = {.version = UINT16_MAX});

/// The same for a read of a `machine`. Throws `command_error` like a client.
template <class State, class Command>
result_of<State, Command> query(const machine<State>& machine, const state_machine& state, const Command& command) {
  return encoding::from_reply<result_of<State, Command>>(query_words(state, machine.words_of(command)));
}

} // namespace synod::simulation
