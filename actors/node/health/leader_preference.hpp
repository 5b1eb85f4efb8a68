// Returns the leadership to the preferred node.
#pragma once

#include "synod/actors/role/timing.hpp"

#include <caf/actor_clock.hpp>

#include <optional>

namespace synod {

/// Decides when the node that `leader.preferred` names starts an election, as it would for synod-ctl move-leader.
///
/// The node waits for `timing::steady_contact`, during which another node leads, and this one could replace it. It also needs
/// contact with every member in that time. Otherwise it would undo a takeover, and cut a node off again.
///
/// The node cannot foresee whether it will be a good leader, for example with a slow disk. After each attempt and after each loss
/// of the leadership, it therefore pauses for `timing::preference_pause`. A restart ends that pause.
class leader_preference {
public:
  using time_point = caf::actor_clock::time_point;

  enum class leading { no_node, this_node, other_node };

  /// The node's view at the end of a round of probes.
  struct round {
    leading leader;
    bool is_preferred;
    bool is_fit;       ///< the node is ready for writes, has caught up, and is not in a crash loop
    bool has_contacts; ///< bytes have passed to and from every member with a Paxos role
  };

  /// Why the preferred node starts no election, although another node leads.
  enum class delay { none, unfit, no_contact, pause, short_contact };

  explicit leader_preference(timing times) : times_{times} {}

  /// Returns whether the node must start an election now.
  bool on_round(const round& seen, time_point now);
  /// Returns the reason of the latest round.
  delay why_not() const { return why_not_; }

private:
  timing times_;
  delay why_not_ = delay::none;
  bool has_led_ = false;                    // no other node has led since this one
  std::optional<time_point> contact_at_;    // the latest round with all contacts
  std::optional<time_point> steady_since_;  // all conditions have held since then
  std::optional<time_point> pause_started_; // the latest attempt or loss
};

/// Returns the reason for an operator, or an empty text for `none`.
const char* to_string(leader_preference::delay reason);

} // namespace synod
