// The leader: gets proposals decided under its ballots.
#pragma once

#include "synod/actors/leader/blocked_slot.hpp"
#include "synod/actors/leader/cluster_clock.hpp"
#include "synod/actors/leader/commander.hpp"
#include "synod/actors/leader/elections.hpp"
#include "synod/actors/leader/full_acceptors.hpp"
#include "synod/actors/leader/in_flight_proposals.hpp"
#include "synod/actors/leader/leader_deadlines.hpp"
#include "synod/actors/leader/lease_service.hpp"
#include "synod/actors/leader/missing_votes.hpp"
#include "synod/actors/leader/pre_vote.hpp"
#include "synod/actors/leader/proposal_history.hpp"
#include "synod/actors/leader/proposer_choice.hpp"
#include "synod/actors/leader/scout.hpp"
#include "synod/actors/leader/slot_recovery.hpp"
#include "synod/actors/leader/thrifty_quorum.hpp"
#include "synod/actors/leader/waiting_for_credit.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/hosting/intercepted.hpp"

#include <variant>

namespace synod {

/// Gets the replicas' proposals decided, by spawning scouts and commanders (PMMC section 2.4, figure 7).
///
///     passive --pre-vote or request--> candidate --adopted--> active
///        ^------------preempted------------+---------------------+
///
/// A passive leader or candidate stores no proposals, because replicas propose again under each new ballot. A newly active
/// leader skips the slots that acceptors know to be decided, proposes the adopted pvalues, and fills holes with no-ops.
///
/// Additions to the paper:
/// - `elections` decides when to compete for leadership, and finds a successor if the local replica lags.
/// - `leader_deadlines` judges whether this leader is fit. `pre_vote` prevents elections while another one is.
/// - `proposer_choice` names the replica that proposes if this node has none.
/// - `slot_recovery` decides slots again whose values a replica cannot learn from acceptors.
/// - `missing_votes` names the slots that a successor decides again, so that a transfer leaves no gap in an acceptor's log.
/// - Replicas report new configurations (section 2.1). The active leader then starts another election, because it needs promises
///   from the new acceptors. A leader that was removed asks another leader to take over.
/// - `full_acceptors` stops clients' writes while no quorum has disk space. `thrifty_quorum` defers the p2a's to slow acceptors.
/// - `lease_service` lets the local replica answer reads without asking acceptors.
/// - `cluster_clock` computes the cluster time, which `Leading` carries to the replicas.
///
/// Bounds: `max_proposals()` in flight, each at most `pvalue_limit_bytes`, and less than `window` slots after the first undecided
/// slot (R5). Other proposals are dropped; replicas send reminders. Each peer may have `peer_limit_bytes` unacknowledged. Above
/// that, p2a's wait, and decisions are dropped.
class leader : public intercepted<leader_actor::base> {
public:
  struct options {
    node_id node;
    bool first;                ///< starts an election immediately; the other leaders wait for a timeout
    uint32_t incarnation;      ///< durable, and higher than at any earlier start of this leader (C1)
    configurations members;    ///< the configurations known at startup
    uint64_t window;           ///< WINDOW of the replicas (R5)
    uint64_t peer_limit_bytes; ///< maximum of unacknowledged bytes for each peer
    timing times;
    std::chrono::milliseconds clock_limit; ///< a larger difference between wall clock and cluster time is logged
    synod::lease::terms leasing{};
    bool awaits_acceptor = false; ///< see `cluster::awaits_acceptor`; passed on to the replicas

    /// One window of adopted pvalues, one window of new proposals, and a reserve for slot recovery.
    size_t max_proposals() const { return 2 * window + 2 * slot_recovery::max_slots; }
  };

  // -- setup ------------------------------------------------------------------

  /// A stopping node waits this long for the reply to `close_atom`.
  static constexpr std::chrono::seconds max_leadership_transfer_time{1};

  leader(caf::actor_config& config, environment_ptr environment, options settings);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "leader"; }

  // For the recorder and the simulator's invariant checks.
  ballot own_ballot() const { return ballot_; }
  bool leads() const { return std::holds_alternative<active>(state_); }
  bool is_candidate() const { return std::holds_alternative<candidate>(state_); }
  size_t proposals() const { return leads() ? std::get<active>(state_).proposals.size() : 0; }
  const options& limits() const { return options_; }
  uint64_t max_unacknowledged_bytes() const;
  message<schema::RoleStatus> status() const;

private:
  using time_point = caf::actor_clock::time_point;

  enum class open_requests { keep, remind }; // the unanswered p1a's and p2a's

  struct running_scout {
    scout_actor scout;
    uint64_t number = 0;
    backoff retry{first_retry_pause, last_retry_pause};
    time_point progress_at{}; // the start, or the latest p1b

    /// Returns true once for each reminder that is due.
    bool take_retry(time_point now) {
      if (!scout || !retry.due(now))
        return false;
      retry.tried(now);
      return true;
    }
  };

  // The three states. The paper's `active` flag is false in `passive` and `candidate`.
  struct passive {};
  struct candidate {
    running_scout adoption;
  };
  struct active {
    active(slot_number first, uint64_t latest, lease_service leasing, time_point now)
      : first_slot{first}, configuration{latest}, decided{first}, votes{first}, lease{std::move(leasing)}, thrifty{now} {}

    slot_number first_slot; // all lower slots were already decided when the ballot was adopted
    uint64_t configuration; // number of the latest configuration whose acceptors promised the ballot
    in_flight_proposals<commander_actor> proposals;
    decided_slots decided;
    missing_votes votes;
    waiting_for_credit waiting;
    slot_recovery recovery;
    running_scout recovery_scout;
    lease_service lease;
    time_point decided_at{}; // time of the latest decision
    thrifty_quorum thrifty;
    std::vector<message<schema::Pvalue>> deferred; // still to be sent to the acceptors outside the thrifty quorum
    size_t deferred_bytes = 0;
    node_set blocking; // acceptors whose full disks prevent a quorum

    /// Returns whether the configuration with this number has promised the ballot, so that its slots may be proposed.
    bool is_promised_by(uint64_t number) const { return number <= configuration; }
    /// Returns since when proposals have waited without any decision, or `nullopt` if there is no proposal.
    std::optional<time_point> waits_since() const {
      return proposals.empty() ? std::nullopt : std::optional{std::max(proposals.begin()->second.since, decided_at)};
    }
    /// Returns the first slot after all slots that are in flight or known to be decided.
    slot_number free_slot() const { return std::max(decided.end(), proposals.end_slot()); }
    /// Returns whether full disks forbid proposing `slot`. Holes are still filled, because reads wait for the slots after them.
    bool disks_block(slot_number slot) const { return !blocking.empty() && slot >= free_slot(); }
  };

  // -- the paper's handlers (figure 7) ----------------------------------------

  void on_propose(const message<schema::Pvalue>& proposal, uint64_t ack_offset);
  void on_adopted(adopted& result);
  void propose_pmax(active& leading, const pvalue_map& pmax);
  void on_preempted(ballot by);

  // -- additions to figure 7 --------------------------------------------------

  static void note_progress_of_proposer(active& leading, schema::Pvalue::Reader proposal);
  /// Returns the proposal, or a no-op for its slot if full disks leave no space for the requests of clients.
  message<schema::Pvalue> storable_value(const active& leading, const message<schema::Pvalue>& proposal) const;
  /// Returns why no commander can start for the proposal now, or `nullopt` if one can. The reasons are full disks, a
  /// configuration that has not promised the ballot, a slot beyond the window, and too many proposals in flight.
  std::optional<std::string_view> cannot_propose_now(const active& leading, slot_number slot, uint64_t configuration,
                                                     bool changes_members) const;
  void start_election(const elections::cause& why);
  active& become_active(const adopted& result);
  void announce_leadership(active& leading);
  void step_down(paxos_event::kind cause = paxos_event::abandoned);

  // -- scouts and commanders --------------------------------------------------

  running_scout start_scout(ballot under, slot_number first, slot_number end);
  void start_commander(active& leading, slot_number slot, const message<schema::Pvalue>& proposal);
  /// Returns the scout with this number, or null if it has stopped.
  running_scout* find_scout(uint64_t number);
  void on_p1b(const message<schema::P1b>& p1b);
  void on_slot_in_doubt(const slot_in_doubt& report);
  void on_p2b(const message<schema::P2b>& p2b);
  void on_decided(const decided& decision);
  void stop_scouts_and_commanders();

  // -- slot recovery ----------------------------------------------------------

  void on_decide_again(const message<schema::DecideAgain>& request);
  void forward_decide_again(const message<schema::DecideAgain>& request);
  void on_recovered(active& leading, adopted& result);
  /// Returns the slots that a healthy acceptor may lack if this leader steps down now, or `nullopt` if there are none.
  std::optional<slot_recovery::range> slots_without_all_votes(const active& leading) const;
  void ask_successor_to_decide_again(schema::Ping::Reader of_successor);

  // -- configurations ---------------------------------------------------------

  void on_performed(const message<schema::Performed>& report);
  void on_alive(const message<schema::Alive>& alive);
  void skip_decided(slot_number below);
  void reconfigure(const configurations& members);

  // -- reminders and flow control ---------------------------------------------

  void on_reminder(const message<schema::Reminder>& reminder);
  void on_resend(const message<schema::Resend>& request);
  void note_ack_offset(uint64_t ack_offset);
  void on_received(const message<schema::Received>& received);
  void on_send_blocked(const send_blocked& blocked);
  void send_waiting(active& leading, node_id acceptor);

  // -- heartbeats and fitness (leader_elections.cpp) ---------------------------

  void send_heartbeats();
  void on_heartbeat_reply(const message<schema::HeartbeatReply>& reply);
  void on_health(schema::Health::Reader health);
  void update_fitness();
  void log_fitness(const active& leading);
  /// Returns whether a quorum of acceptors answers the heartbeats.
  bool has_majority(const active& leading) const;

  // -- elections, transfers and pings (leader_elections.cpp) -------------------

  void seek_election();
  void on_pre_vote(const message<schema::PreVote>& answer);
  void ask_to_lead(std::optional<node_id> successor);
  void on_take_over(const message<schema::TakeOver>& request);
  void on_lead();
  bool accepts_request_to_lead() const;
  caf::result<caf::ok_atom> on_retire();
  void finish_transfer();
  void send_pings();
  message<schema::Ping> make_ping();
  void on_ping(schema::Ping::Reader ping);
  void answer_ping();
  void on_pong(const message<schema::Pong>& pong);

  // -- full and slow acceptors (leader_peers.cpp) -----------------------------

  /// Returns whether proposals have waited for a timeout without any decision, whatever their size.
  bool is_slow(const active& leading) const;
  void note_disk_state(node_id acceptor, bool full);
  void update_full_acceptors(active& leading);
  void transfer_if_disks_full(active& leading);
  void update_thrifty_quorum(active& leading);
  void defer_p2a(active& leading, const message<schema::Pvalue>& pvalue);
  void on_deferral_timer();
  void send_deferred();

  // -- lease (leader_peers.cpp) -------------------------------------------

  void on_lease(const message<schema::Lease>& lease);
  void publish_lease(active& leading);
  // Both functions ignore a null message.
  void send_leased(const message<schema::Leased>& change);
  void send_ask_lease(const message<schema::AskLease>& request);

  // -- cluster time (leader_peers.cpp) ----------------------------------------

  std::optional<cluster_clock::interval> cluster_time();

  // -- peers and timer (leader_peers.cpp) -------------------------------------

  /// Returns the time for all timeouts. It excludes pauses of this process, in which no answer could arrive.
  time_point running_time() const { return environment_->running_time(clock()); }
  void on_tick();
  void on_ping_interval(time_point now);
  void check_wall_clock(time_point now);
  void tick_while_active(active& leading, time_point now);
  node_id choose_proposer();
  void send_leading(const active& leading);
  void on_peer(const peer& change);
  void on_leader_peer(const typed_peer<leader_actor>& change);
  /// Passes a new view to all scouts and commanders.
  void update_peers(peer_view_ptr view, open_requests unanswered);

  environment_ptr environment_;
  event_reporter events_;
  options options_;
  ballot ballot_;
  std::variant<passive, candidate, active> state_;
  peer_view_ptr peers_;
  slot_number configured_below_ = 1; // the configurations of all lower slots are known
  peers<leader_actor> leaders_;      // without this leader
  failure_detector detector_;
  leader_transfer transfer_;
  proposer_choice proposer_{options_.times.min_timeout};
  elections elections_;
  pre_vote pre_vote_{options_.node, options_.times};
  leader_deadlines deadlines_{options_.times};
  schema::Fitness fitness_ = schema::Fitness::PASSIVE;
  cluster_clock clock_;
  full_acceptors full_;
  blocked_slot blocked_;
  std::optional<slot_recovery::range> for_successor_; // from `slots_without_all_votes`, until another leader is active
  time_point next_pings_{};
  bool is_deferred_timer_set_ = false; // a timer for `send_deferred` is running
  pending_acks acks_;                  // for received proposals
  caf::typed_response_promise<caf::ok_atom> transfer_reply_;
  uint64_t scouts_ = 0;
  uint64_t decisions_ = 0;
  latency_histogram commander_times_;
  proposal_history history_;
};

} // namespace synod
