// The versions and commands that a node's program supports.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/messages/node.capnp.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

namespace synod {

/// Returns why the sender's release is too old for this one, or `nullopt` if it is not.
std::optional<std::string> check_release(schema::Hello::Reader hello);

/// Describes a release in a hello. Two releases must agree on all commands up to the lower of their versions. Otherwise their
/// replicas would perform the same batch differently, typically because a new command lacks `command_spec::since`.
class release {
public:
  /// Describes a state machine without commands.
  release() = default;
  explicit release(const machine_traits& machine);

  cluster_version newest() const { return newest_; }
  engine_version engine() const { return engine_; }
  void write(schema::Hello::Builder hello) const;
  /// Returns why the sender's commands or types conflict with those of this release, or `nullopt` if they do not.
  std::optional<std::string> conflict_with(schema::Hello::Reader hello) const;

private:
  using command_set = std::set<std::pair<std::string, uint16_t>>; // description and version

  cluster_version newest_{rules_versions.newest, 1};
  engine_version engine_ = 0;
  command_set commands_;
  std::string layout_;
};

} // namespace synod
