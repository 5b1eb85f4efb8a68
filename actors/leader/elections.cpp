#include "synod/actors/leader/elections.hpp"

#include "synod/actors/role/check_invariant.hpp"

#include <spdlog/spdlog.h>

namespace synod {

elections::elections(environment& host, failure_detector& detector, leader_transfer& transfer, ballot first,
                     const configurations& members, std::chrono::milliseconds min_timeout)
  : host_{host}, members_{members}, min_timeout_{min_timeout}, detector_{detector}, transfer_{transfer}, latest_{first} {}

void elections::reconfigure(const configurations& members) {
  members_ = members;
  note_decided_below(members.first_slot());
}

// -- this leader's elections --------------------------------------------------

std::optional<elections::cause> elections::timeout(const node_set& connected, time_point now) const {
  if (!may_lead() || !detector_.timed_out(now))
    return std::nullopt;
  auto& watched = detector_.watched();
  if (!watched || watched->leader == latest_.leader)
    return cause{trigger::timeout, "no active leader is known"};
  auto* state = connected.contains(watched->leader) ? "is connected, but has not confirmed in time that it leads a majority"
                                                    : "is disconnected";
  return cause{trigger::timeout, fmt::format("the leader on node {} {}", node_name(watched->leader), state)};
}

bool elections::accepts_request(time_point now) const {
  if (!detector_.watched_is_alive(now)) {
    events_.ignored("request to lead", "this leader has no contact with the active leader");
    return false;
  }
  if (!may_lead()) {
    events_.ignored("request to lead", "this leader is stopping, or is not in the latest configuration");
    return false;
  }
  return true;
}

elections::cause elections::cause_of_take_over(schema::Ping::Reader ping) const {
  auto name = node_name(ping.getNode());
  if (ballot_of(ping.getBallot()).leader == ping.getNode())
    return cause{trigger::plan, fmt::format("node {} transfers its leadership", name)};
  return cause{trigger::request, fmt::format("node {} cannot reach the active leader and asked this node to lead", name)};
}

ballot elections::start(const cause& why, time_point now) {
  auto fresh = started_ == 0 && !detector_.watched(); // The paper's first ballot is <0, leader>.
  ballot next{fresh ? 0 : detector_.next_round(latest_.round), latest_.leader, latest_.incarnation};
  check_invariant(fresh || next > latest_, "C1", "leader {} would go from ballot {} to {}", latest_.leader, to_string(latest_),
                  to_string(next));
  latest_ = next;
  trigger_ = why.kind;
  started_at_ = now;
  ++started_;
  host_.log().info("leader starts an election: {}; candidate={} ballot={}", why.text, node_name(latest_.leader),
                   name_of(latest_));
  events_.changed("candidate", "an election starts", {{"ballot", latest_}, {"cause", why.text}});
  return latest_;
}

void elections::on_won() {
  check_invariant(last_won_ < latest_, "C1", "leader {} would be active under {} for a second time", latest_.leader,
                  to_string(latest_));
  last_won_ = latest_;
  ++won_;
}

void elections::on_preempted(ballot by, time_point now) {
  ++preemptions_;
  detector_.preempted(by, now);
  host_.log().info("leader is passive: {} a higher ballot of node {}; ballot={} higher_ballot={} timeout_ms={}",
                   last_won_ == latest_ ? "preempted by" : "lost the election to", node_name(by.leader), name_of(latest_),
                   name_of(by), detector_.timeout().count());
  events_.changed("passive", "preempted by a higher ballot", {{"by", by}, {"leader", node_ref{by.leader}}});
}

std::optional<ballot> elections::on_pong(schema::Pong::Reader pong, const node_set& connected, time_point now) {
  if (pong.getDecidedBelow() > decided_below_)
    detector_.on_decisions(pong.getDecidedBelow() - decided_below_);
  auto reported = ballot_of(pong.getBallot());
  if (reported.round > max_round) {
    events_.ignored("Pong", "the round is out of range", {{"ballot", reported}});
    return std::nullopt;
  }
  detector_.on_pong(pong, connected, now);
  if (!pong.getActive() || reported.leader != pong.getNode() || detector_.watched() != reported)
    return std::nullopt;
  if (std::exchange(logged_winner_, reported) != reported)
    host_.log().info("the active leader is on node {0}; ballot={1} leader={0}", node_name(reported.leader), name_of(reported));
  return reported;
}

bool elections::yields_to(ballot active, time_point now) const {
  // A p1a with a higher ballot is already in flight, and will preempt that leader. A candidate that gave up now would leave the
  // cluster without a leader. So give up only when the acceptors evidently do not promise, for example because of a lease.
  if (trigger_ != trigger::timeout || (active <= latest_ && now - started_at_ < min_timeout_))
    return false;
  host_.log().info("leader cancels its election: the active leader on node {} answers; ballot={}", node_name(active.leader),
                   name_of(latest_));
  events_.changed("passive", "the active leader answers", {{"leader", node_ref{active.leader}}});
  return true;
}

// -- other leaders' elections -------------------------------------------------

std::optional<node_id> elections::take_relay(const cause& why, const node_set& connected, time_point now) {
  auto relay = detector_.take_relay(connected, now);
  if (!relay)
    return std::nullopt;
  host_.log().info("leader asks node {}, which is better connected, to start an election: {}", node_name(*relay), why.text);
  return chosen(*relay, "the successor still has contact with the active leader");
}

std::optional<node_id> elections::successor(slot_number decided_below, const node_set& connected, time_point now) {
  if (may_lead()) {
    if (auto best = transfer_.successor(decided_below, connected, now))
      return chosen(*best, "the local replica lags too far to propose");
    return std::nullopt;
  }
  std::vector<node_id> eligible;
  for (auto node : members_.latest().leaders())
    if (connected.contains(node))
      eligible.push_back(node);
  std::stable_partition(eligible.begin(), eligible.end(),
                        [&](auto node) { return transfer_.is_ready(node, decided_below, now); });
  if (eligible.empty())
    return std::nullopt;
  // Round robin, because some leaders may be unable to take over.
  return chosen(eligible[transfer_requests_++ % eligible.size()],
                is_retiring_ ? "this node is stopping" : "this leader was removed from the configuration");
}

std::optional<node_id> elections::successor_for_full_disks(const node_set& connected, time_point now) {
  if (connected.empty() || !full_disks_retry_.due(now))
    return std::nullopt;
  full_disks_retry_.tried(now);
  auto next = std::upper_bound(connected.begin(), connected.end(), latest_.leader);
  return chosen(next == connected.end() ? *connected.begin() : *next, "no connected quorum has disk space");
}

void elections::on_disks_changed(time_point now) {
  full_disks_retry_.reset();
  full_disks_retry_.tried(now);
}

node_id elections::chosen(node_id successor, const char* reason) const {
  events_.changed("asking another leader to take over", reason, {{"successor", node_ref{successor}}});
  return successor;
}

void elections::describe(status_entries& to) const {
  to.counter("elections", started_, "Elections that this leader has started")
    .counter("adopted", won_, "Elections that this leader has won")
    .counter("preempted", preemptions_, "Times that a higher ballot has preempted this leader")
    .gauge("timeout ms", detector_.timeout(), "Silence of the active leader after which an election starts");
}

} // namespace synod
