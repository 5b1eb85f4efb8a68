// Part of class leader: its status.
#include "synod/actors/leader/leader.hpp"

#include "synod/messages/facts.hpp"
#include "synod/messages/status.hpp"

#include <algorithm>

namespace synod {

message<schema::RoleStatus> leader::status() const {
  auto* leading = std::get_if<active>(&state_);
  auto& watched = detector_.watched();
  auto has_lease = leading && leading->lease.is_held({peers_->members, leading->decided.below()});
  auto lacks_majority = leading && !has_majority(*leading);
  builder<schema::RoleStatus> built{status_bytes};
  auto facts = built->initLeader();
  facts.setState(leading ? leader_state::ACTIVE : is_candidate() ? leader_state::CANDIDATE : leader_state::PASSIVE);
  write(ballot_, facts.initBallot());
  if (watched && !leading)
    write(*watched, facts.initWatched());
  facts.setLacksMajority(lacks_majority);
  facts.setLease(options_.leasing.length.count() == 0 ? lease_state::OFF : has_lease ? lease_state::HELD : lease_state::NOT_HELD);
  facts.setDecidedBelow(leading ? leading->decided.below() : elections_.decided_below());
  facts.setProposals(proposals());
  facts.setBlockedSlot(blocked_.get(running_time()));
  status_entries all;
  all.text("state", state_text(facts), "Passive, candidate or active")
    .flag("active", leading != nullptr, "Whether the ballot of this leader is adopted")
    .text("ballot", elections_.name_of(ballot_), "The latest ballot of this leader")
    .gauge("ballot round", ballot_.round, "Round of the latest ballot of this leader")
    .text("majority",
          !leading         ? "-"
          : lacks_majority ? "does not answer"
                           : "answers",
          "Whether a majority answers the active leader's heartbeats")
    .gauge("configuration", peers_->members.latest().number(), "Number of the latest known configuration")
    .text("lease", lease_text(facts), "State of the lease")
    .flag("lease held", has_lease, "Whether this leader holds a lease")
    .text("watched ballot", facts.hasWatched() ? elections_.name_of(ballot_of(facts.getWatched())) : "-",
          "The ballot of the leader that seems to be active")
    .gauge("decided below", facts.getDecidedBelow(), "All lower slots are known to be decided")
    .gauge("proposals", proposals(), "Slots with a running commander")
    .gauge("proposals limit", options_.max_proposals(), "Limit for the slots with a running commander")
    .counter("decisions", decisions_, "Slots that the commanders of this leader have decided")
    .histogram("commander duration", commander_times_, "Time from the p2a of a slot to the votes of a quorum")
    .gauge("full acceptors", leading ? leading->blocking.size() : 0, "Acceptors whose full disks prevent a quorum")
    .gauge("deferred acceptors", leading ? peers_->deferred.size() : 0, "Acceptors outside the thrifty quorum");
  elections_.describe(all);
  all.gauge("max unacknowledged peer bytes", in_bytes(max_unacknowledged_bytes()), "Most bytes in flight to one peer")
    .gauge("peer limit bytes", in_bytes(options_.peer_limit_bytes), "Limit for the bytes in flight to one peer")
    .problem("slot-blocked", facts.getBlockedSlot() != 0,
             fmt::format("the leader of this node waits for slot {}, because damaged logs may have lost its value; start all "
                         "acceptors, and if all are running, restore the cluster from all data directories",
                         facts.getBlockedSlot()))
    .problem("leader-stalled", fitness_ == schema::Fitness::STALLED && facts.getBlockedSlot() == 0,
             "a majority of acceptors answers the leader of this node, but their votes are overdue; check the disks of the "
             "acceptors and the bandwidth of the links")
    .problem("no-majority", lacks_majority,
             "no majority of acceptors answers the leader of this node, so it cannot decide commands; start or reconnect the "
             "missing acceptors");
  all.write("leader", *built);
  return built.finish();
}

uint64_t leader::max_unacknowledged_bytes() const {
  return std::max(peers_->acceptors.max_unacknowledged_bytes(), peers_->replicas.max_unacknowledged_bytes());
}

} // namespace synod
