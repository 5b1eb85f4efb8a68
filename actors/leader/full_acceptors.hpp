// How a leader treats acceptors whose disks are full.
#pragma once

#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/configuration.hpp"

#include <map>

namespace synod {

/// Tracks the acceptors that report a full disk. Acceptors repeat the report, and each report expires after `report_lifetime`.
/// A lost message or a failed host therefore leaves no stale entry.
///
/// If the other acceptors form a quorum, the leader skips the full ones. If a quorum needs full acceptors, the leader accepts
/// no requests of clients. Two kinds of slots are still decided, using the acceptors' disk reserve:
/// - Slots in flight and holes, because a replica answers a read only after it has performed the highest accepted slot.
/// - A membership change and the WINDOW slots after it, because log truncation may wait for a replica that must be replaced.
class full_acceptors {
public:
  using time_point = backoff::time_point;

  static constexpr std::chrono::seconds report_lifetime{5};

  /// Records a report. Returns whether the acceptor's state has changed.
  bool record(node_id acceptor, bool full, time_point now) {
    if (!full)
      return full_until_.erase(acceptor) > 0;
    return full_until_.insert_or_assign(acceptor, now + report_lifetime).second;
  }

  struct assessment {
    node_set skipped;  ///< full acceptors that a quorum does not need; they get no p2a's
    node_set blocking; ///< full acceptors without which there is no quorum

    bool operator==(const assessment&) const = default;
  };

  /// Classifies the connected acceptors. A leader that `is_slow` may get no quorum from those with space, so it skips none.
  assessment assess(const node_set& connected, const quorum& accept, bool is_slow, time_point now) {
    std::erase_if(full_until_, [&](auto& entry) { return entry.second <= now; });
    assessment result;
    if (full_until_.empty())
      return result;
    node_set full, others;
    for (auto node : connected)
      (full_until_.contains(node) ? full : others).insert(node);
    if (!accept.satisfied_by(others))
      result.blocking = accept.satisfied_by(connected) ? full : node_set{};
    else if (!is_slow)
      result.skipped = full;
    return result;
  }

  /// Returns whether the acceptors without a report form a quorum. Another leader that reaches them could then decide new slots.
  bool quorum_may_have_space(const node_set& all, const quorum& accept) const {
    node_set rest;
    for (auto node : all)
      if (!full_until_.contains(node))
        rest.insert(node);
    return accept.satisfied_by(rest);
  }

private:
  std::map<node_id, time_point> full_until_;
};

} // namespace synod
