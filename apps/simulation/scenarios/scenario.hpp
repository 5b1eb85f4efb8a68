// Stories about a whole cluster, in virtual time.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/apps/simulation/checks/run_result.hpp"

#include <span>

namespace synod::simulation {

class scripted_cluster;

/// The initial members of a scenario, named a, b, c, ... Three idle hosts for new nodes follow them.
struct scenario_cluster {
  unsigned full_nodes = 3;                         ///< with all roles
  unsigned witnesses = 0;                          ///< with only an acceptor
  const char* options = "";                        ///< tables of the cluster file; `[acceptor]` is open at the start
  std::optional<orders_release> release{};         ///< if set, the state machine has the commands of orders.hpp
  unsigned gateways = 0;                           ///< with only a gateway; they follow the witnesses
  bool full_nodes_vote = true;                     ///< false: only the witnesses have acceptors
  bool full_nodes_lead = true;                     ///< false: only the witnesses have leaders
  bool is_running = true;                          ///< false: the script starts the nodes, whose disks are empty
  state_machine_definition (*machine)() = nullptr; ///< replaces the store; needs a command `set` with two arguments
  role_definition (*role)() = nullptr;             ///< replaces the role of the same name; an interceptor runs on all nodes
  unsigned nodes_without_leader = 0;               ///< the last of the full nodes

  static constexpr unsigned idle_hosts = 3;
  unsigned members() const { return full_nodes + witnesses + gateways; }
};

/// A script of commands and faults with exact limits. The seed varies only the order of steps and the small delays, so the claim
/// must hold for every seed. All invariants are checked too.
struct scenario {
  const char* name;
  const char* claim;
  void (*play)(scripted_cluster& cluster);
  scenario_cluster cluster{};
};

/// Returns the scenarios of the paper and of the tour. Those that guard against regressions are in tests/simulation/scenarios/.
std::span<const scenario> paper_scenarios();

/// Runs `options.story` with `options.seed`. A false claim is reported as a violation of "scenario".
run_result run_scenario(const run_options& options, const registry& known, tracing traced);

} // namespace synod::simulation
