// The replica: performs the decided batches and answers clients.
#pragma once

#include "synod/actors/replica/batch_stamps.hpp"
#include "synod/actors/replica/comparison/comparison_service.hpp"
#include "synod/actors/replica/decisions.hpp"
#include "synod/actors/replica/failures/failure_service.hpp"
#include "synod/actors/replica/notifications/subscribers.hpp"
#include "synod/actors/replica/performed_history.hpp"
#include "synod/actors/replica/progress_reports.hpp"
#include "synod/actors/replica/proposer.hpp"
#include "synod/actors/replica/reads/read_service.hpp"
#include "synod/actors/replica/replica_condition.hpp"
#include "synod/actors/replica/replica_snapshots.hpp"
#include "synod/actors/replica/request_service.hpp"
#include "synod/actors/replica/state/lasting_facts.hpp"
#include "synod/actors/replica/wait_reason.hpp"
#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/actors/role/flow/transfer_watch.hpp"
#include "synod/actors/role/hosting/intercepted.hpp"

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
/// After each handler, `advance` does all that has become possible. `waits` says why the next batch does not
/// run.
///
/// The actor sends and receives. Its state is in parts, which return the messages and disk jobs that they need:
///
///     request_table     `requests`
///     request_service   admits and answers requests; closes silent sessions: Alive, Health
///     proposer          `slot_in`, `proposals`, batching; `batch_stamps` adds log time and version
///     decisions         `decisions` that are not performed
///     state/            `state`, `slot_out`; performs each command once and in order
///     runner/           runs the calls of the state machine in turns, on a fiber or in a worker
///     reads/            linearizable reads without a slot (section 4.5): Query, Awaiting, Probe, AskHighest, Highest, Leased;
///                       local reads
///     catch_up/         obtains missed decisions: Learn, Learned, DecideAgain, keep
///     replica_snapshots takes, serves, fetches and loads snapshots (section 4.2): AskSnapshot, SnapshotChunk, Durable;
///                       commits a state on disk
///     comparison/       quarantines a replica whose state differs: StateDigest
///     failures/         fails an operation that interrupts every replica: OperationReport
///     notifications/    Subscribe, Notifications
///     replica_condition measures the lag, and judges whether this replica serves: Health, Performed
///     clients/          flow control for clients and learners
///
/// replica.cpp is figure 1. replica_parts.cpp connects the other parts with peers and timers.
///
/// Bounds: those of the parts, and `peer_limit_bytes` in flight to each remote replica or leader. Further messages wait here.
class replica : public intercepted<replica_actor::base> {
public:
  struct options : proposer::limits {
    node_id node;
    uint64_t peer_limit_bytes;
    size_t waiting_limit_bytes; ///< applies separately to requests, reads and stored decisions
    snapshot_store::options snapshots;
    uint64_t snapshot_bytes_per_second;            ///< rate limit for fetching a snapshot
    size_t snapshot_chunk_bytes;                   ///< chunk size for serving a snapshot
    std::function<replicated_state()> fresh_state; ///< creates the state before slot 1
    std::chrono::milliseconds compare_interval{0}; ///< minimum time between routine comparisons; 0: none
    timing times{};
    std::chrono::milliseconds lease{0};              ///< of [leader]; delays elections
    std::map<std::string, int64_t> file_options{};   ///< the cluster file's values for `machine_limits::changeable_options`
    bool is_alone = false;                           ///< the cluster has no other replica
    bool awaits_acceptor = false;                    ///< see `cluster::awaits_acceptor`
    std::chrono::milliseconds command_time_limit{0}; ///< 0: none
    key_group group{};
    uint64_t memory_bytes = 0; ///< see `cluster::memory_bytes`
    restored_memory memory_after_restore{};

    /// Returns the bounds for stored decisions. They cover the slots that others have in flight, with a margin.
    decisions::limits decision_limits() const { return {std::max(2 * window, min_slots_ahead), waiting_limit_bytes}; }
    static constexpr uint64_t min_slots_ahead = 64;
  };

  /// The files that the replica has found before the actor starts. The actor loads the latest snapshot itself.
  struct recovered {
    snapshot_store::inventory snapshots = {};
    state_comparison comparison = {};
    frontier_files::contents frontier = {};
  };

  replica(caf::actor_config& config, environment_ptr environment, recovered before, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "replica"; }

  /// Read access for the web UI and for the simulator's invariant checks.
  struct parts_view {
    const options& limits;
    const runner& running;
    const request_table& requests;
    const proposer& proposals;
    const synod::decisions& decisions;
    const read_rounds& reads;
    const local_reads& local;
    const snapshot_store& snapshots;
    const snapshot_taker& durability;
    const background_tasks& background;
    const comparison_service& comparison;
    const failure_service& failures;
    const synod::clients& clients;
    uint64_t max_unacknowledged_peer_bytes;
  };
  parts_view parts() const;
  slot_number slot_out() const { return execution_->slot_out(); }
  const execution& performed() const { return *execution_; }
  bool is_loading() const { return snapshots_.loader().awaits_state(); }
  message<schema::RoleStatus> status() const;

private:
  using request = message<schema::Request>;
  using time_point = caf::actor_clock::time_point;

  static constexpr std::chrono::milliseconds tick_interval{50};

  // -- the paper's handlers (figure 1)

  template <class Handler>
  auto then_advance(Handler handler);
  void advance();
  void do_possible_work();
  void on_request(const request& request);
  void propose();
  void on_decision(const message<schema::Pvalue>& pvalue, uint64_t ack_offset);
  void perform_decided();
  void perform(const message<schema::Pvalue>& decided, time_point now);

  // -- proposing and forwarding

  bool proposes() const;
  bool next_cids_known() const { return proposer_.next_cids_known(gap()); }
  void send_requests();
  message<schema::Pvalue> next_proposal(time_point now);
  bool can_compare_next_snapshot() const;
  proposer::replica_view view_for_proposer(const batch_stamps::stamp& stamp, time_point now) const;
  void send_proposals(const std::vector<message<schema::Pvalue>>& pvalues);
  bool forward(const request& request);
  void on_forward(const request& request, uint64_t ack_offset);
  void fence_after_pause();
  void propose_forwarded(const request& request);
  void on_configuration(const request& request);
  template <class Schema>
  void on_operator_request(const char* subject, const message<Schema>& content);
  void on_repair_log(const message<schema::RepairLog>& request);
  std::optional<std::string_view> cannot_send_requests_now();

  // -- reminders
  void send_reminders(time_point now);
  void on_reminder(const message<schema::Reminder>& reminder);
  void on_resend(const message<schema::Resend>& request);

  // -- decisions

  void store_decision(const message<schema::Pvalue>& pvalue);
  wait_reasons waits(time_point now) const;
  void note_performed(const message<schema::Pvalue>& decided, time_point now);
  void after_performing();
  void announce_configuration();

  // -- the active leader

  void on_leading(const message<schema::Leading>& leading);
  void on_heartbeat(const message<schema::Heartbeat>& heartbeat);
  bool follow_proposer();
  void on_ballot(ballot active, slot_number free_slot);
  void restart_requests(slot_number slot_in, const char* reason);

  // -- clients

  void send_replies();
  void on_client_down(const caf::actor_addr& client);
  void on_alive(const message<schema::Alive>& alive);
  void on_health(const message<schema::Health>& health);
  void on_query(const message<schema::Query>& query);
  void on_awaiting(const message<schema::Awaiting>& awaiting);
  uint64_t transit_bytes(uint64_t from_client, time_point now) const;
  void on_probe(const message<schema::Probe>& probe);
  void on_leased(const message<schema::Leased>& lease);
  void serve_reads();
  void send_local_proof();
  void on_follow(uint64_t window_bytes);
  void on_subscribe(const message<schema::Subscribe>& request);
  void serve_subscribers();
  subscribers::source notification_source() const;

  // -- catching up

  slot_gap gap() const { return {slot_out(), catch_up_.target(decisions_.all(), read_rounds_.waits_for())}; }
  void continue_catching_up(time_point now);
  void ask(const catch_up::plan& plan);
  void on_learned(const message<schema::Learned>& learned);
  void perform_learned(std::vector<message<schema::Pvalue>> chosen, slot_number before);
  void resume_learning();
  void keep_locally(const message<schema::Pvalue>& learned);
  void on_not_kept(slot_number slot);

  // -- snapshots

  replica_snapshots::callbacks snapshot_callbacks();
  void continue_snapshots();
  void on_unloaded();
  void on_load_step();
  void on_loaded(time_point now);
  void on_state_digest(const message<schema::StateDigest>& report);

  // -- failures in place

  failure_service::other_parts parts_for_failures();
  void on_operation_report(const message<schema::OperationReport>& report);

  // -- the condition

  replica_condition::facts condition_facts(time_point now) const;
  schema::ReplicaCondition condition(time_point now) const { return condition_.judge(condition_facts(now)); }
  /// Returns whether clients should use another replica.
  bool redirects_clients(time_point now) const { return !replicas_.empty() && !is_serving(condition(now)); }
  void update_condition(slot_number front, time_point now);
  std::string stall_text() const;
  std::string endless_command_advice() const;
  std::string busy_text() const;

  // -- peers

  void on_peer(const peer& change);
  void on_received(const message<schema::Received>& received);
  void note_ack_offset(uint64_t ack_offset);
  void report_performed();
  message<schema::Performed> progress_report() const;

  // -- timers and turns

  void use_worker();
  void use_readers(unsigned threads);
  std::unique_ptr<worker> make_worker(std::function<void()> on_entered);
  void begin_turn();
  void on_tick();
  void wake_at(time_point when, time_point now);
  void schedule_expiry();
  void yield(std::chrono::nanoseconds pause = std::chrono::microseconds{1});
  void on_turn();
  void step_after_commands();
  void check_no_work_is_left(time_point start);

  environment_ptr environment_;
  event_reporter events_{*environment_, "replica"};
  options options_;
  log_throttle warning_log_{[this](const std::string& line) { environment_->log().warn("replica: {}", line); }};
  log_throttle failure_log_{[this](const std::string& line) { environment_->log().error("replica: {}", line); }};

  peers<leader_actor> leaders_{options_.peer_limit_bytes};
  peers<replica_actor> replicas_{options_.peer_limit_bytes};
  peers<acceptor_actor> acceptors_{options_.peer_limit_bytes};
  node_set connected_acceptors_; // the nodes of `acceptors_`
  node_actor node_;
  pending_acks acks_; // to be sent
  transfer_watch transfers_;
  active_leader leader_{options_.node, options_.times.role_silence() + options_.lease, events_, options_.awaits_acceptor};
  clients clients_{options_.peer_limit_bytes};
  client_outbox outbox_{clock(), clients_, events_};

  // A part refers only to parts that precede it.
  runner runner_;
  std::unique_ptr<execution> execution_ = std::make_unique<execution>(options_.fresh_state(), runner_);
  comparison_schedule comparison_schedule_{options_.compare_interval, clock().now()};
  comparison_service comparison_;
  request_table requests_{*execution_, options_.waiting_limit_bytes};
  request_service request_service_{requests_, *execution_, leader_, comparison_.digests(), outbox_, events_};
  proposer proposer_{options_, requests_};
  decisions decisions_{options_.decision_limits()};
  log_clock log_clock_;
  std::chrono::nanoseconds started_at_ = environment_->boot_clock();
  batch_stamps stamps_{execution_->state(),
                       log_clock_,
                       comparison_schedule_,
                       execution_->state().newest_version(),
                       [this] { return environment_->random(); },
                       events_,
                       options_.memory_after_restore,
                       options_.snapshots.origin.cluster_id};
  read_rounds read_rounds_{execution_->members(), options_.waiting_limit_bytes};
  read_service reads_{*environment_, read_rounds_, *execution_, runner_, comparison_.digests(), outbox_};
  catch_up catch_up_{execution_->members(), options_.window, options_.node, events_};
  replica_snapshots snapshots_;
  failure_service failures_;
  subscribers subscribers_;
  progress_reports progress_{*environment_, execution_->state(), options_.window, options_.file_options};

  lasting_facts lasting_;
  performed_history history_;
  latency_histogram perform_times_;
  std::chrono::nanoseconds ran_at_ = environment_->boot_clock();
  time_point batch_started_{};
  time_point::duration longest_batch_{0};
  replica_condition condition_{options_.times.max_lag()};
  time_point wakes_at_{};                 // when the next wake_atom arrives
  bool has_postponed_work_ = false;       // of the state machine, perhaps
  std::optional<slot_number> learned_at_; // slot_out when learned values arrived that wait for a turn
};

} // namespace synod
