// The parts of the replicated state that never fall or change.
#pragma once

#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"

namespace synod {

/// The figures of a state between two slots that each later state must keep or exceed, also one from a snapshot.
struct lasting_facts {
  int64_t log_time = 0;
  cluster_version version{};
  uint64_t configuration = 0;
  uint32_t engine_choices = 0;
  uint64_t failures = 0;
  hash_key key_for_hashes{};

  /// Checks a later state, and takes its figures. Only the simulator and the tests do so, because all replicas would stop at the
  /// same slot.
  void follow(const replicated_state& next) {
    if (!checks_costly_invariants || next.members.empty()) // A joiner starts without a state.
      return;
    auto require = [&](bool holds, const char* what) {
      check_invariant(holds, "lasting", "{} before slot {}", what, next.slot_out);
    };
    require(next.log_time >= log_time, "log time has fallen");
    require(next.version.includes(version), "the version in use has fallen");
    require(next.members.latest().number() >= configuration, "a configuration was lost");
    require(next.engine.number >= engine_choices, "a choice of the engine was lost");
    require(next.failures.count >= failures, "a failure in place was lost");
    auto may_get_key = !version.is_set() || (!key_for_hashes.is_set() && next.machine.traits().needs_secret);
    require(may_get_key || next.key_for_hashes == key_for_hashes, "the key for hashes has changed");
    *this = {next.log_time,      next.version,        next.members.latest().number(),
             next.engine.number, next.failures.count, next.key_for_hashes};
  }
};

} // namespace synod
