// Chooses the version of new batches.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/versions.hpp"

#include <map>

namespace synod {

/// A batch has the version in use, with two exceptions. The first batch of a cluster has the newest version that this replica and
/// the connected ones support. The next batch after `raise` has the version that the operator asked for. A version never rises by
/// itself, because operators could then never go back to the previous release.
///
/// Bound: one entry for each connected replica.
class version_choice {
public:
  explicit version_choice(cluster_version own_newest) : own_newest_{own_newest} {}

  /// Records the newest version that the replica of `node` supports. A version that is not set removes the entry.
  void on_peer(node_id node, cluster_version newest) {
    if (newest.is_set())
      connected_[node] = newest;
    else
      connected_.erase(node);
  }

  /// Asks for a batch with this version. Returns false if this release does not support the version.
  bool raise(cluster_version to) {
    if (!own_newest_.includes(to))
      return false;
    raise_ = to;
    return true;
  }
  /// Returns whether a batch is needed even without requests.
  bool is_raising() const { return raise_.is_set(); }
  /// Call after each proposal, and when the active leader changes. The node repeats its request until it succeeds.
  void forget_raise() { raise_ = {}; }

  /// Returns the version of the next batch.
  cluster_version next(cluster_version in_use) const {
    if (in_use.is_set())
      return cluster_version::higher(in_use, raise_);
    auto common = own_newest_;
    for (auto& [node, newest] : connected_)
      common = cluster_version::lower(common, newest);
    return common;
  }

private:
  cluster_version own_newest_;
  cluster_version raise_;
  std::map<node_id, cluster_version> connected_;
};

} // namespace synod
