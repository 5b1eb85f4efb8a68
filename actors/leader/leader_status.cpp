// Part of class leader: its status.
#include "synod/actors/leader/leader.hpp"

#include "synod/messages/status.hpp"

#include <algorithm>

namespace synod {

message<schema::RoleStatus> leader::status() const {
  constexpr const char* names[] = {"passive", "candidate", "active"};
  auto* leading = std::get_if<active>(&state_);
  auto& watched = elections_.detector().watched();
  auto has_lease = leading && leading->lease.is_held({peers_->members, leading->decided.below()});
  auto lacks_majority = leading && !has_majority(*leading);
  status_entries all;
  all.text("state", names[state_.index()], "Passive, candidate or active")
    .flag("active", leading != nullptr, "Whether the ballot of this leader is adopted")
    .text("ballot", to_string(ballot_), "The latest ballot of this leader")
    .gauge("ballot round", ballot_.round, "Round of the latest ballot of this leader")
    .text("majority",
          !leading         ? "-"
          : lacks_majority ? "does not answer"
                           : "answers",
          "Whether the active leader gets votes")
    .gauge("configuration", peers_->members.latest().number(), "Number of the latest known configuration")
    .text("lease",
          options_.leasing.length.count() == 0 ? "off"
          : has_lease                          ? "held"
                                               : "not held",
          "State of the lease")
    .flag("lease held", has_lease, "Whether this leader holds a lease")
    .text("watched ballot", watched && !leading ? to_string(*watched) : "-", "The ballot of the leader that seems to be active")
    .gauge("decided below", leading ? leading->decided.below() : elections_.decided_below(),
           "All lower slots are known to be decided")
    .gauge("proposals", proposals(), "Slots with a running commander")
    .gauge("proposals limit", options_.max_proposals(), "Limit for the slots with a running commander")
    .counter("decisions", decisions_, "Slots that the commanders of this leader have decided")
    .histogram("commander duration", commander_times_, "Time from the p2a of a slot to the votes of a quorum")
    .gauge("full acceptors", leading ? leading->blocking.size() : 0, "Acceptors whose full disks prevent a quorum")
    .gauge("deferred acceptors", leading ? peers_->deferred.size() : 0, "Acceptors outside the thrifty quorum");
  elections_.describe(all);
  all.gauge("max unacknowledged peer bytes", in_bytes(max_unacknowledged_bytes()), "Most bytes in flight to one peer")
    .gauge("peer limit bytes", in_bytes(options_.peer_limit_bytes), "Limit for the bytes in flight to one peer (peer-limit)")
    .problem("no-majority", lacks_majority,
             "no majority of acceptors answers the leader of this node, so it cannot decide commands; start or reconnect the "
             "missing acceptors");
  return role_status("leader", all);
}

uint64_t leader::max_unacknowledged_bytes() const {
  return std::max({peers_->acceptors.max_unacknowledged_bytes(), peers_->replicas.max_unacknowledged_bytes(),
                   leaders_.max_unacknowledged_bytes()});
}

} // namespace synod
