// A replica's knowledge of the active leader.
#pragma once

#include "synod/actors/role/events.hpp"
#include "synod/actors/role/flow/peers.hpp"

#include <optional>

namespace synod {

/// The highest ballot that is known to be adopted, and the latest heartbeat of its leader. The replica refuses writes while
/// `Leading` names acceptors with full disks. This report expires, because without heartbeats the problem is the missing leader.
class active_leader {
public:
  using time_point = caf::actor_clock::time_point;

  static constexpr std::chrono::seconds full_disks_lifetime{5};

  active_leader(node_id own_node, std::chrono::milliseconds silence_limit, event_reporter events = {},
                bool awaits_acceptor = false)
    : own_node_{own_node}, silence_limit_{silence_limit}, events_{events}, awaits_acceptor_{awaits_acceptor} {}

  /// Returns the active ballot, or `nullopt` if none is known.
  const std::optional<ballot>& adopted() const { return adopted_; }
  std::optional<node_id> node() const { return adopted_ ? std::optional{adopted_->leader} : std::nullopt; }
  bool is_alive(time_point now) const { return adopted_ && heartbeat_at_ && now - *heartbeat_at_ < silence_limit_; }
  /// An isolated leader is alive for its own node, but not fit.
  bool is_fit(time_point now) const { return transit_bytes(now).has_value(); }
  /// Returns `Heartbeat.transitBytes`, or `nullopt` if the leader is silent or unfit.
  std::optional<uint64_t> transit_bytes(time_point now) const { return is_alive(now) ? transit_bytes_ : std::nullopt; }
  /// Returns the ballot of the latest fit heartbeat, or `nullopt` if none has arrived after `start`.
  std::optional<ballot> fit_after(time_point start) const { return fit_at_ > start ? fit_ : std::nullopt; }
  /// Returns for how long no active leader has sent a fit heartbeat.
  time_point::duration absence(time_point now) const { return now - served_at_; }
  const node_set& full_disks() const { return full_disks_; }
  bool refuses_writes(time_point now) const { return !full_disks_.empty() && now - *heartbeat_at_ < full_disks_lifetime; }
  /// Returns `Leading.awaitsAcceptor`, or the constructor's argument until that message arrives.
  bool awaits_acceptor() const { return awaits_acceptor_; }

  /// Returns the replica that a leader without a local replica has chosen to propose, or 0.
  node_id chosen_proposer() const { return chosen_; }
  /// Returns whether the active leader has named a replica, even one that this node cannot reach.
  bool names_proposer() const { return named_by_ == adopted_ && named_ != 0; }
  /// Returns the chosen replica, or else the one on the active leader's node. Returns null if it is not connected.
  const auto* proposer(const peers<replica_actor>& replicas) const {
    return adopted_ ? replicas.find(chosen_ != 0 ? chosen_ : adopted_->leader) : nullptr;
  }
  /// Accepts the leader's latest choice if this node reaches that replica.
  void update_proposer(const peers<replica_actor>& replicas, const node_set& lost) {
    chosen_ = names_proposer() && (named_ == own_node_ || (replicas.find(named_) && !lost.contains(named_))) ? named_ : 0;
  }
  /// Returns the active leader, or else the local one, which relays DecideAgain. Returns null if neither is connected.
  const auto* route(const peers<leader_actor>& leaders) const {
    auto* direct = adopted_ ? leaders.find(adopted_->leader) : nullptr;
    return direct ? direct : leaders.find(own_node_);
  }

  /// Returns true if the ballot replaces the active one.
  bool on_ballot(ballot reported) {
    if (adopted_ && reported <= *adopted_)
      return false;
    if (reported.round > max_round)
      events_.ignored("ballot", "its round exceeds the limit", {{"ballot", reported}});
    else
      adopted_ = reported;
    return adopted_ == reported;
  }

  /// A fit candidate counts too, because its phase 1 may have to move large values.
  void on_heartbeat(schema::Heartbeat::Reader heartbeat, time_point now) {
    auto under = ballot_of(heartbeat.getBallot());
    if (adopted_ && (under == *adopted_ || (under > *adopted_ && heartbeat.getIsFit()))) {
      heartbeat_at_ = now;
      transit_bytes_ = heartbeat.getIsFit() ? std::optional{heartbeat.getTransitBytes()} : std::nullopt;
    }
    if (heartbeat.getIsFit() && under == adopted_)
      served_at_ = now;
    if (heartbeat.getIsFit() && under >= adopted_.value_or(under)) {
      fit_ = under;
      fit_at_ = now;
    }
  }

  void on_leading(schema::Leading::Reader leading, time_point now) {
    heartbeat_at_ = now;
    awaits_acceptor_ = leading.getAwaitsAcceptor();
    named_ = leading.getProposer();
    named_by_ = ballot_of(leading.getBallot());
    full_disks_.clear();
    for (auto acceptor : leading.getFull())
      full_disks_.insert(acceptor);
    report_full_disks(now);
  }

  /// Reports an event if `refuses_writes` has changed. Call periodically.
  void report_full_disks(time_point now) {
    auto full = events_.enabled() && refuses_writes(now);
    if (std::exchange(has_reported_full_, full) != full)
      events_.changed(full ? "refusing writes" : "accepting writes",
                      full ? "the leader reports full disks" : "no leader reports full disks");
  }

private:
  node_id own_node_;
  std::chrono::milliseconds silence_limit_;
  event_reporter events_;
  bool awaits_acceptor_;
  std::optional<ballot> adopted_;
  std::optional<time_point> heartbeat_at_;
  std::optional<uint64_t> transit_bytes_;
  std::optional<ballot> fit_;
  time_point fit_at_{};
  time_point served_at_{}; // likewise, without the heartbeats of candidates
  node_id named_ = 0;      // `Leading.proposer`
  ballot named_by_;
  node_id chosen_ = 0;
  node_set full_disks_;
  bool has_reported_full_ = false; // in the last event
};

} // namespace synod
