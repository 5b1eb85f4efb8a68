// Tracks whether full disks prevent the cluster from accepting writes.
#pragma once

#include "synod/messages/roles.hpp"

#include <chrono>
#include <string>

namespace synod {

/// The active leader's latest report of acceptors whose disks are full. The replica refuses new requests while the report names
/// any. The report expires, because without heartbeats the problem is the missing leader and not disk space.
class full_disks {
public:
  using time_point = caf::actor_clock::time_point;

  static constexpr std::chrono::seconds report_lifetime{5};

  void on_report(capnp::List<uint32_t>::Reader nodes, time_point now) {
    nodes_.clear();
    for (auto node : nodes)
      nodes_.insert(node);
    until_ = now + report_lifetime;
  }

  bool refuses_writes(time_point now) const { return !nodes_.empty() && now < until_; }

  /// Returns the explanation for a refused client. `name_of` maps a node id to its name.
  template <class NameOf>
  std::string explanation(NameOf name_of) const {
    std::string names;
    for (auto node : nodes_)
      names += (names.empty() ? "" : ", ") + name_of(node);
    return "the disks of too many nodes are full (" + names + "): writes are refused until space is freed; reads still work";
  }

private:
  node_set nodes_;
  time_point until_{};
};

} // namespace synod
