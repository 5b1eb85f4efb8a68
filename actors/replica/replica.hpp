// The replica: performs the decided batches and answers clients.
#pragma once

#include "synod/actors/replica/catch_up/catch_up.hpp"
#include "synod/actors/replica/clients/clients.hpp"
#include "synod/actors/replica/clients/followers.hpp"
#include "synod/actors/replica/comparison/comparison_schedule.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/decisions.hpp"
#include "synod/actors/replica/full_disks.hpp"
#include "synod/actors/replica/log_clock.hpp"
#include "synod/actors/replica/notifications/subscribers.hpp"
#include "synod/actors/replica/performed_history.hpp"
#include "synod/actors/replica/proposer.hpp"
#include "synod/actors/replica/reads/read_rounds.hpp"
#include "synod/actors/replica/request_table.hpp"
#include "synod/actors/replica/snapshots/snapshot_copy.hpp"
#include "synod/actors/replica/snapshots/snapshot_serving.hpp"
#include "synod/actors/replica/snapshots/snapshots.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/replica/version_choice.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/log_throttle.hpp"
#include "synod/actors/role/peers.hpp"
#include "synod/actors/role/step_observer.hpp"

#include <spdlog/logger.h>

#include <functional>
#include <map>
#include <string>
#include <utility>

namespace synod {

/// Proposes client requests for slots, and performs the decided values in slot order (PMMC section 2.1, figure 1).
///
/// A write passes `on_request`, `propose`, the leader and acceptors, `on_decision` and `perform`. Unlike in the paper, a slot
/// holds a batch, and replicas forward requests to the replica on the active leader's node, so that only one proposes.
///
/// The actor sends and receives. Its state is in plain classes, each in a header of the same name unless noted:
///
///     figure 1      request_table      `requests`, ordered within each session
///                   proposer           `slot_in`, `proposals`, batching
///                   decisions          `decisions` that are not performed yet
///                   execution          `state`, `slot_out`; applies batches to the state machine
///                   session_table      performs each command once and in order (session_table.hpp)
///     batches       log_clock          the log time of a new batch
///                   version_choice     the version of a new batch
///     reads         read_rounds        linearizable reads without a slot, by quorum or lease (section 4.5)
///                   held_reads         the order of reads that wait for flow control
///     catching up   catch_up, learner  obtain missed decisions from the acceptors or the leader
///     snapshots     snapshots          writes and keeps local snapshots (section 4.2); the format is in snapshot_file.hpp
///                   snapshot_copy      fetches a snapshot from another replica
///                   snapshot_serving   serves snapshots to other replicas and for backups
///     comparing     comparison_schedule  marks the batches after which all replicas take a snapshot
///                   state_comparison   compares the digests of those snapshots; quarantines a replica that differs
///     clients       clients            flow control for replies
///                   reply_packer       splits replies into messages
///                   followers          subscribers to decisions
///                   subscribers        subscribers to notifications (notifications/)
///                   full_disks         refuses writes while the acceptors lack disk space
///     diagnostics   performed_history  when recent slots were received and performed
///
/// The source files of the actor:
///
///     replica.cpp            start here: figure 1, then proposals, decisions, log time, reconfiguration, the active leader
///     replica_requests.cpp   repeated, refused and forwarded requests; Raise
///     replica_reads.cpp      Query, AskHighest, Highest, Leased
///     replica_notifications.cpp  Subscribe
///     replica_catch_up.cpp   Learn, Learned, DecideAgain
///     replica_snapshots.cpp  taking, serving, fetching and installing snapshots; Durable
///     replica_comparison.cpp Compare, StateDigest
///     replica_peers.cpp      peers, acks, the timer, progress reports
///     replica_turns.cpp      yielding to other actors during long work
///     replica_status.cpp     status, and the history of a slot
///     replica_role.cpp       options, and recovery at the start
///
/// Bounds: those of the parts, and `peer_limit_bytes` in flight to each remote replica or leader. Further messages wait here.
class replica : public observed<replica_actor::base> {
public:
  struct options : proposer::limits {
    node_id node;
    uint64_t peer_limit_bytes;
    size_t waiting_limit_bytes; ///< applies separately to requests, reads and stored decisions
    synod::snapshots::options snapshots;
    uint64_t snapshot_bytes_per_second;                   ///< rate limit for fetching a snapshot
    size_t snapshot_chunk_bytes;                          ///< chunk size for serving a snapshot
    std::function<replicated_state()> fresh_state;        ///< creates the state before slot 1
    std::chrono::milliseconds compare_interval{0};        ///< minimum time between routine comparisons; 0: none
    std::chrono::milliseconds leader_silence_limit{2000}; ///< without a heartbeat for this time, the replica reports no leader
    std::map<std::string, int64_t> file_options{};        ///< the cluster file's values for `state_machine::changeable_options`

    /// Returns the bounds for stored decisions. They cover the slots that others have in flight, with a margin.
    decisions::limits decision_limits() const { return {std::max(2 * window, min_slots_ahead), waiting_limit_bytes}; }
    static constexpr uint64_t min_slots_ahead = 64;
  };

  /// The state that was recovered from snapshots before the actor starts.
  struct recovered {
    std::unique_ptr<execution> performed;
    synod::snapshots::inventory snapshots;
    state_comparison comparison = {};
  };

  replica(caf::actor_config& config, environment_ptr environment, recovered before, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "replica"; }

  // For records and the simulator's invariant checks.
  slot_number slot_out() const { return execution_->slot_out(); }
  uint64_t leased_rounds() const { return reads_.leased_rounds(); }
  const execution& performed() const { return *execution_; }
  const proposer& proposals() const { return proposer_; }
  const request_table& requests() const { return requests_; }
  const read_rounds& reads() const { return reads_; }
  const decisions& stored_decisions() const { return decisions_; }
  uint64_t max_unacknowledged_bytes() const {
    return std::max(replicas_.max_unacknowledged_bytes(), leaders_.max_unacknowledged_bytes());
  }
  const synod::snapshots& snapshots() const { return snapshots_; }
  uint64_t max_unacknowledged_client_bytes() const { return clients_.max_unacknowledged_bytes(); }
  bool is_quarantined() const { return comparison_.is_quarantined(); }
  state_comparison::verdict verdict() const;
  const options& limits() const { return options_; }
  message<schema::RoleStatus> status() const;

private:
  using request = message<schema::Request>;
  using time_point = caf::actor_clock::time_point;
  class query_sink;

  /// Sends replies to commands to the client that waits for them.
  class command_sink : public execution::replies {
  public:
    explicit command_sink(replica& self, caf::strong_actor_ptr client = nullptr) : self_{self}, client_{std::move(client)} {}

    bool wanted(uint64_t session) override {
      client_ = self_.requests_.client_of(session);
      return client_ != nullptr;
    }
    bool can_send() override { return self_.clients_.can_send_command_replies(client_); }
    void send(builder<schema::CommandReplies>& part) override {
      if (!self_.is_quarantined())
        self_.send_to_client(client_, part);
    }

  private:
    replica& self_;
    caf::strong_actor_ptr client_;
  };

  static constexpr std::chrono::milliseconds tick_interval{50};
  static constexpr std::chrono::milliseconds report_interval{1000};

  // -- the paper's handlers (figure 1)

  void on_request(const request& request);
  void propose();
  void on_decision(const message<schema::Pvalue>& pvalue);
  void perform_decided();
  void perform(const message<schema::Pvalue>& decided, time_point now);

  // -- proposals

  bool proposes() const;
  const peers<leader_actor>::entry* leader_to_ask() const;
  void wake_at(time_point when);
  void send_proposals(const std::vector<message<schema::Pvalue>>& pvalues);

  // -- decisions

  void store_decision(const message<schema::Pvalue>& pvalue);
  std::optional<std::string_view> cannot_perform_now(time_point now) const;
  void report_waiting_decision(slot_number slot);
  void update_requests(const std::vector<execution::outcome>& outcomes, slot_number slot);
  void after_performing();

  // -- long work

  void yield(std::chrono::nanoseconds pause = std::chrono::microseconds{1});
  bool waits_for_turn() const { return !execution_->can_perform() && decisions_.has(slot_out()); }
  void resume_work();
  void step_in_background();

  // -- log time, reconfiguration, the active leader

  void schedule_expiry();
  void announce_configuration();
  void on_leading(const message<schema::Leading>& leading);
  bool has_leader() const { return active_ && heartbeat_at_ && clock().now() - *heartbeat_at_ < options_.leader_silence_limit; }
  void report_full_disks();
  void on_ballot(ballot active, slot_number free_slot);

  // -- repeated, refused and forwarded requests

  void on_configuration(const request& request);
  void on_forward(const request& request);
  void on_raise(const message<schema::Raise>& raise);
  /// Passes an operator's request on to the proposing replica. The operator's side repeats the request, so it may be dropped.
  template <class Schema>
  void send_to_proposer(const char* subject, const message<Schema>& content) {
    auto* to = active_ && !replicas_.has(current_sender()) ? replicas_.find(active_->leader) : nullptr;
    if (to)
      send(to->handle, content);
    else
      events_.ignored(subject, "this replica does not propose, and cannot forward it");
  }
  /// Returns why a new request must be refused, or `nullopt`. The reasons are full disks, an oversized request, and a client with
  /// too many unacknowledged replies. `request_table` has further limits.
  std::optional<std::string_view> cannot_accept_now(const request& request, const caf::strong_actor_ptr& client);
  void on_repeated(const request& request, const caf::strong_actor_ptr& client);
  bool next_cids_known() const;
  void send_requests();
  bool forward(const request& request);
  bool redirect_if_lagging(const request& request, const caf::strong_actor_ptr& client);
  void redirect(const request& request, const caf::strong_actor_ptr& client);
  void turn_away(const request& request, const caf::strong_actor_ptr& client);
  bool answer_if_performed(const request& request, const caf::strong_actor_ptr& client);
  void refuse(const request& request, const caf::strong_actor_ptr& client, std::string_view reason);
  /// Builds the reply to an open request. `session` is 0 if the session table is full.
  static message<schema::Opened> opened_reply(uint64_t number, uint64_t session);
  void send_session_ended(uint64_t session, const caf::strong_actor_ptr& client);
  void requeue_requests();
  void resend_requests();
  std::optional<std::string_view> cannot_send_requests_now() const;
  void report_request(event_kind kind, const request& request, std::string_view reason, const char* subject = "request") const;

  // -- reads

  void on_query(const message<schema::Query>& query);
  void on_highest(const message<schema::Highest>& highest);
  void on_leased(const message<schema::Leased>& lease);
  void report_lease_expiry();
  void refuse_query(uint64_t number, const caf::strong_actor_ptr& client, std::string_view reason);
  void serve_reads();
  void answer(read_rounds::read query);
  void serve_held(const caf::strong_actor_ptr& client);
  void serve_all_held();
  void hold(read_rounds::read query);

  // -- notifications

  void on_subscribe(const message<schema::Subscribe>& request);
  void serve_subscribers();
  subscribers::source notification_source() const;

  // -- catching up

  void on_learned(const message<schema::Learned>& learned);
  void perform_learned(std::vector<message<schema::Pvalue>> chosen, slot_number before);
  void resume_learning();
  /// Returns the slot_out that this replica has to reach.
  slot_number target() const { return catch_up_.target(decisions_.all(), reads_.waits_for()); }
  slot_number missing_slots() const { return target() - std::min(target(), slot_out()); }
  bool is_behind() const { return missing_slots() >= options_.window && catch_up_.is_lagging(clock().now()); }
  void ask(const catch_up::plan& plan);

  // -- snapshots

  void on_ask_snapshot(const message<schema::AskSnapshot>& request);
  void on_snapshot_chunk(const message<schema::SnapshotChunk>& chunk);
  void take_snapshot();
  void submit(disk_work work, std::function<void(const caf::error&)> then = {});
  void on_copied(const caf::error& failure);
  void fetch_snapshot();
  void install(snapshot_copy::restored fetched);
  void dispose(replicated_state obsolete);
  slot_number first_needed_slot();
  void report_durable();

  // -- comparing states

  void on_compare(const message<schema::Compare>& request);
  void start_comparison(comparison_schedule::mark mark, time_point now);
  bool is_comparing() const { return snapshots_.taking() && snapshots_.last_started() == comparison_schedule_.marked(); }
  void set_digest(state_digest digest);
  void on_state_digest(const message<schema::StateDigest>& report);
  bool judge_state();
  std::string differing_replicas() const;
  void publish_digest();
  void report_digest();

  // -- peers and timer

  void on_peer(const peer& change);
  void on_follow(uint64_t window_bytes);
  void on_received(const message<schema::Received>& received);
  void on_down(const caf::down_msg& down);
  void on_tick();
  void report_performed();
  message<schema::Performed> progress_report() const;
  void log_changed_options();
  bool gets_progress_reports(const peers<leader_actor>::entry& to) const;

  /// Sends a reply with an ack offset, and counts it for flow control.
  template <class Schema>
  void send_to_client(const caf::strong_actor_ptr& client, builder<Schema>& outgoing) {
    auto [ack_offset, fresh] = clients_.sent(client, outgoing.sizeInWords() * sizeof(capnp::word), clock().now());
    if (fresh && !followers_.has(client)) // Otherwise it is monitored already.
      monitor(client);
    outgoing->setAckOffset(ack_offset);
    send(caf::actor_cast<client_actor>(client), outgoing.finish());
  }
  void note_ack_offset(uint64_t ack_offset);

  // -- status

  void describe_slots(status_entries& to) const;
  void describe_clients(status_entries& to) const;
  void describe_snapshots(status_entries& to) const;
  void describe_comparison(status_entries& to) const;
  std::string name_of(node_id node) const;
  message<schema::RoleStatus> explain(slot_number slot) const;

  // The state of figure 1.
  std::unique_ptr<execution> execution_;
  request_table requests_;
  proposer proposer_;
  version_choice versions_;
  decisions decisions_;
  peers<leader_actor> leaders_;

  environment_ptr environment_;
  event_reporter events_{*environment_, "replica"};
  options options_;
  peers<acceptor_actor> acceptors_;
  node_set connected_acceptors_; // the nodes of `acceptors_`
  peers<replica_actor> replicas_;
  clients clients_;

  std::optional<ballot> active_;           // the highest ballot that is known to be adopted; identifies the active leader
  std::optional<time_point> heartbeat_at_; // of the active leader

  read_rounds reads_;
  catch_up catch_up_;
  followers followers_;
  subscribers subscribers_;
  synod::snapshots snapshots_;
  snapshot_copy copy_;
  snapshot_serving serving_;
  backoff repeat_durable_{report_interval, report_interval};
  std::pair<slot_number, slot_number> reported_durable_; // at the last report: durable_below, slot of the fetched snapshot
  comparison_schedule comparison_schedule_;
  state_comparison comparison_;
  backoff repeat_digest_{report_interval, report_interval};
  bool is_digest_stored_ = true;
  slot_number logged_dispute_ = 0;
  log_clock log_clock_;
  full_disks full_;
  bool reported_full_ = false;                     // in the last event
  pending_acks acks_;                              // to be sent
  std::optional<uint64_t> configured_;             // number of the latest configuration that the parts know
  std::optional<uint64_t> reported_configuration_; // to all connected leaders
  slot_number reported_slot_out_ = 0;              // to leaders and the node actor; 0 forces a report
  bool reported_lagging_ = false;
  std::chrono::nanoseconds lease_until_{0}; // for events only; 0 without a lease
  backoff repeat_performed_{report_interval, report_interval};
  node_actor node_;
  performed_history history_;
  latency_histogram perform_times_;
  std::map<std::string, int64_t> logged_options_ = options_.file_options;
  log_throttle failure_log_{[this](const std::string& line) { environment_->log().error("replica: {}", line); }};
  time_point wakes_at_{};                 // when the next wake_atom arrives
  std::optional<time_point> resumes_at_;  // set by `yield`
  std::optional<slot_number> learned_at_; // slot_out when learned values arrived that wait for a turn
};

} // namespace synod
