// Chooses the rules version for new batches. The rules define how replicas perform commands, and a release may change them.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/versions.hpp"

#include <algorithm>
#include <map>

namespace synod {

/// Every replica must be able to perform every batch. A release with new rules therefore uses them only when all replicas of the
/// cluster have reported that they support them. Bound: one entry for each connected replica.
class common_rules {
public:
  explicit common_rules(version_range own = rules_versions) : own_{own} {}

  /// Records the newest version that the replica of `node` supports.
  void on_connected(node_id node, uint16_t newest) { reported_[node] = newest; }
  /// Forgets the report, because the node may return with the previous release.
  void on_disconnected(node_id node) { reported_.erase(node); }

  /// Returns the version for the next batch. `performed` is the version of the last performed batch. The result is never lower,
  /// because every replica has to perform that batch anyway.
  uint16_t choose(const node_set& replicas, uint16_t performed) const {
    auto common = own_.newest;
    for (auto replica : replicas) {
      auto report = reported_.find(replica);
      common = std::min(common, report == reported_.end() ? own_.oldest : report->second);
    }
    return std::max({common, performed, own_.oldest});
  }

private:
  version_range own_;
  std::map<node_id, uint16_t> reported_;
};

} // namespace synod
