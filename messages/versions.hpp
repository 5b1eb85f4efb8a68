// The versions that this release supports. Each range must include the newest version of the previous release.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

namespace synod {

/// The version of this release of Synod, such as "0.1.0".
extern const char* const release_version;

/// Both ends are included. Versions start at 1.
struct version_range {
  uint16_t oldest;
  uint16_t newest;
};

/// Versions of the protocol between processes. Two processes connect if their ranges overlap. Release 0.10.0 had
/// version 12. That release was never published, so its nodes are refused.
constexpr version_range protocol_versions{13, 13};

/// Versions of the rules by which a replica performs requests, for any state machine. Release 1.0 has version 1. Version 2
/// fails an operation that interrupts every replica, and changes some results of SQL (see the changelog). Version 3 refuses
/// more harmful SQL, gives SQLite's pages checksums, packs large results, and has fences for sessions.
constexpr version_range rules_versions{1, 3};
constexpr uint16_t first_rules_with_fences = 3;

/// Returns the results that change with this version of the rules, for operators. `has_engine` includes those of SQL.
std::string changes_of_rules(uint16_t version, bool has_engine);

/// Determines how a batch is performed. The version in use is part of the replicated state, and neither part ever falls.
struct cluster_version {
  uint16_t rules = 0;
  uint16_t machine = 0; ///< the version of the state machine

  /// Returns false for the version of a state that has performed no batch of a replica.
  bool is_set() const { return rules != 0; }
  /// Returns whether both parts are at least those of `other`.
  bool includes(cluster_version other) const { return rules >= other.rules && machine >= other.machine; }
  bool operator==(const cluster_version&) const = default;

  static constexpr cluster_version higher(cluster_version a, cluster_version b) {
    return {std::max(a.rules, b.rules), std::max(a.machine, b.machine)};
  }
  static constexpr cluster_version lower(cluster_version a, cluster_version b) {
    return {std::min(a.rules, b.rules), std::min(a.machine, b.machine)};
  }
  /// Both functions take any schema with the fields `rules` and `machineVersion`.
  static cluster_version of(auto reader) { return {reader.getRules(), reader.getMachineVersion()}; }
  void write(auto builder) const {
    builder.setRules(rules);
    builder.setMachineVersion(machine);
  }
};

/// Returns a text such as "3 (rules 1)".
std::string to_string(cluster_version version);

/// The version of a library on which the results of a state machine depend, such as SQLite. 3'040'001 means 3.40.1.
using engine_version = uint32_t;

/// Names the one version of that library, the *engine*, that may perform writes. It is part of the replicated state. A batch
/// changes it if the batch has a higher `number`, so a late proposal never brings an earlier choice back.
struct engine_choice {
  uint32_t number = 0; ///< counts the choices; 0 before the first batch, and for a state machine without an engine
  engine_version version = 0;

  /// Returns whether an operator has released the engine. Writes are then refused, and replicas may have any version.
  bool is_released() const { return number != 0 && version == 0; }
  engine_choice followed_by(engine_version next) const { return {number + 1, next}; }
  bool operator==(const engine_choice&) const = default;

  static constexpr engine_choice later(engine_choice first, engine_choice second) {
    return second.number > first.number ? second : first;
  }
  /// Both functions take any schema with the fields `engineChoice` and `engineVersion`.
  static engine_choice of(auto reader) { return {reader.getEngineChoice(), reader.getEngineVersion()}; }
  void write(auto builder) const {
    builder.setEngineChoice(number);
    builder.setEngineVersion(version);
  }
};

/// Returns a text such as "3.40.1".
std::string engine_text(engine_version version);

} // namespace synod
