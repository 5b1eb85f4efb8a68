// Finds out whether the newest version might fail commands that work now.
#pragma once

#include "synod/actors/replica/snapshots/commit_schedule.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/machine/self_raising.hpp"

#include <chrono>
#include <string>

namespace synod {

/// The observations of a replica that matter for a raise of the version.
struct raise_facts {
  const replicated_state& state;
  const stored_commit& latest_commit;
  std::chrono::nanoseconds longest_batch;       ///< since the start of the process
  std::chrono::milliseconds command_time_limit; ///< 0: none
};

/// Returns why the version must not rise by itself, or an empty text.
inline std::string raise_risk(const raise_facts& facts) {
  const auto& state = facts.state;
  const auto& traits = state.machine.traits();
  if (!state.version.is_set() || state.version.includes(automatic_version(*state.machine, traits)))
    return {};
  if (state.version.rules < first_rules_with_failures && traits.storage)
    return "the database has rules 1: later rules limit the time of a write, and change the meaning of 'localtime' in SQL";
  if (state.version.rules < first_rules_with_failures && facts.command_time_limit.count() > 0
      && facts.longest_batch > facts.command_time_limit / 2)
    return "a write has used more than half of replica.command-time-limit, which applies from rules 2 on";
  if (traits.engine.version != 0 && state.members.latest().replicas().size() == 1)
    return "the only replica would serve no clients while it converts its database";
  return traits.limits && facts.latest_commit.raise_risk.empty() ? traits.limits->raise_risk() : facts.latest_commit.raise_risk;
}

} // namespace synod
