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

/// Versions of the rules by which a replica performs requests, for any state machine.
constexpr version_range rules_versions{1, 1};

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

} // namespace synod
