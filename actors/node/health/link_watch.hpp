// Finds the peers whose links are lost.
#pragma once

#include "synod/messages/configuration.hpp"

#include <algorithm>
#include <map>

namespace synod {

/// A peer is *lost* after `max_silent_rounds` rounds of probes in which no byte has arrived from it. The peer is also lost if it
/// reports for that long that nothing arrives from this node. A peer that was never connected is lost after `startup_rounds`.
///
/// Any byte counts, and no answer is required. Answers are late after a large value on a slow link, and the clients that a node
/// disconnects would send that value again. The unit is a round, because a paused process must not blame its peers.
///
/// Bound: one entry for each peer that was connected in the last `startup_rounds + max_silent_rounds`.
class link_watch {
public:
  static constexpr unsigned startup_rounds = 25;

  explicit link_watch(unsigned max_silent_rounds) : max_silent_rounds_{max_silent_rounds} {}

  /// `active` has the nodes from which bytes have arrived in this round.
  void end_round(const node_set& active) {
    ++rounds_;
    for (auto& [node, link] : links_)
      ++link.silent_rounds;
    for (auto node : active) {
      auto& link = links_[node];
      link.silent_rounds = 0;
      link.one_way_rounds = link.peer_receives ? 0 : link.one_way_rounds + 1;
    }
    std::erase_if(links_, [this](auto& entry) { return entry.second.silent_rounds > startup_rounds + max_silent_rounds_; });
  }
  /// Notes whether a peer has received bytes from this node in its own latest round.
  void on_report(node_id other, bool peer_receives) {
    if (auto found = links_.find(other); found != links_.end())
      found->second.peer_receives = peer_receives;
  }

  bool is_lost(node_id other) const {
    auto found = links_.find(other);
    if (found == links_.end())
      return rounds_ >= startup_rounds;
    return std::max(found->second.silent_rounds, found->second.one_way_rounds) >= max_silent_rounds_;
  }
  /// Returns those of `nodes` that are not lost.
  node_set reachable(const node_set& nodes) const {
    node_set found;
    for (auto node : nodes)
      if (!is_lost(node))
        found.insert(node);
    return found;
  }
  /// Returns the nodes with which bytes have passed in both directions in the latest round.
  node_set contacts() const {
    node_set found;
    for (auto& [node, link] : links_)
      if (link.silent_rounds == 0 && link.one_way_rounds == 0)
        found.insert(node);
    return found;
  }
  unsigned max_silent_rounds() const { return max_silent_rounds_; }

private:
  struct link_state {
    unsigned silent_rounds = 0;
    unsigned one_way_rounds = 0;
    bool peer_receives = true;
  };

  unsigned max_silent_rounds_;
  uint64_t rounds_ = 0;
  std::map<node_id, link_state> links_;
};

} // namespace synod
