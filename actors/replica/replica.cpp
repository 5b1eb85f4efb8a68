#include "synod/actors/replica/replica.hpp"

#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/messages/reminder.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// -- setup --------------------------------------------------------------------

replica::replica(caf::actor_config& config, environment_ptr environment, recovered before, options opts)
  : intercepted{config, *environment},
    environment_{std::move(environment)},
    options_{std::move(opts)},
    comparison_{*environment_,        *execution_,
                options_.node,        options_.snapshots.directory,
                comparison_schedule_, std::move(before.comparison)},
    snapshots_{*this,
               *environment_,
               {options_.node, options_.snapshots, options_.snapshot_bytes_per_second, options_.snapshot_chunk_bytes,
                options_.fresh_state, options_.is_alone},
               std::move(before.snapshots),
               {*execution_, runner_, comparison_, comparison_schedule_, catch_up_, proposer_, leader_, replicas_, acceptors_,
                node_, failure_log_},
               snapshot_callbacks()},
    failures_{*this,
              *environment_,
              {options_.node, options_.command_time_limit, options_.snapshots.reserve_bytes},
              std::move(before.frontier),
              parts_for_failures()} {}

/// Returns a handler with the same parameters, which calls `advance` afterwards.
template <class Handler>
auto replica::then_advance(Handler handler) {
  return [&]<class... Ts>(void (Handler::*)(Ts...) const) {
    return [this, handler](Ts... content) {
      handler(content...);
      advance();
    };
  }(&Handler::operator());
}

replica::behavior_type replica::make_behavior() {
  install_error_handlers(*this, environment_);
  runner_.use_clock(clock());
  execution_->group = options_.group;
  execution_->query_seed = uint64_t{options_.node} << 32;
  execution_->memory_bytes = options_.memory_bytes;
  if (execution_->state().machine.traits().is_blocking())
    use_worker();
  execution_->on_failed = [this](const std::string& text) { failure_log_.log({}, text, clock().now()); };
  execution_->on_warning = [this](std::string_view text) {
    auto line = fmt::format("{} slot={}", text, slot_out());
    warning_log_.log(line, line, clock().now());
  };
  set_down_handler(then_advance([this](const caf::down_msg& down) { on_client_down(down.source); }));
  delayed_send(this, tick_interval, tick_atom_v);
  snapshots_.start();
  return {
    [this](status_atom) { return status(); },
    [this](explain_atom, uint64_t slot) { return history_.explain(slot, slot_out()); },
    [this](loaded_atom) { return snapshots_.on_await_start(); },
    [this](const request& request) { on_request(request); },
    then_advance([this](const peer& change) { on_peer(change); }),
    then_advance([this](forward_atom, const request& request, uint64_t ack_offset) { on_forward(request, ack_offset); }),
    then_advance([this](const message<schema::Query>& query) { on_query(query); }),
    then_advance([this](const message<schema::Awaiting>& awaiting) { on_awaiting(awaiting); }),
    then_advance([this](const message<schema::Probe>& probe) { on_probe(probe); }),
    then_advance([this](read_locally from) { reads_.local().set_reader(current_sender(), from.awaited_slot_out); }),
    then_advance([this](const message<schema::Alive>& alive) { on_alive(alive); }),
    then_advance([this](const message<schema::Health>& health) { on_health(health); }),
    then_advance([this](const message<schema::Subscribe>& request) { on_subscribe(request); }),
    then_advance(
      [this](decision_atom, const message<schema::Pvalue>& pvalue, uint64_t ack_offset) { on_decision(pvalue, ack_offset); }),
    then_advance([this](const message<schema::Leading>& leading) { on_leading(leading); }),
    then_advance([this](const message<schema::Heartbeat>& heartbeat) { on_heartbeat(heartbeat); }),
    then_advance([this](const message<schema::Reminder>& reminder) { on_reminder(reminder); }),
    then_advance([this](const message<schema::Resend>& request) { on_resend(request); }),
    then_advance([this](const message<schema::AskReceived>& question) { note_ack_offset(question->getAckOffset()); }),
    then_advance([this](const message<schema::Received>& received) { on_received(received); }),
    then_advance([this](const message<schema::Highest>& highest) { reads_.on_highest(highest, clock().now()); }),
    then_advance([this](const message<schema::Leased>& lease) { on_leased(lease); }),
    then_advance([this](const message<schema::Learned>& learned) { on_learned(learned); }),
    then_advance([this](not_kept_atom, uint64_t slot) { on_not_kept(slot); }),
    then_advance([this](const message<schema::AskSnapshot>& request) { snapshots_.on_ask_snapshot(request); }),
    then_advance([this](const message<schema::SnapshotChunk>& chunk) { snapshots_.on_snapshot_chunk(chunk); }),
    then_advance([this](const message<schema::Raise>& raise) { on_operator_request("Raise", raise); }),
    then_advance([this](const message<schema::Compare>& request) { on_operator_request("Compare", request); }),
    then_advance([this](const message<schema::RepairLog>& request) { on_repair_log(request); }),
    then_advance([this](const message<schema::StateDigest>& report) { on_state_digest(report); }),
    then_advance([this](const message<schema::OperationReport>& report) { on_operation_report(report); }),
    then_advance([](const io_completed& completion) { completion.then(completion.failure); }),
    then_advance([](wake_atom) {}),
    then_advance([this](turn_atom) { on_turn(); }),
    then_advance([this](follow_atom, uint64_t window_bytes) { on_follow(window_bytes); }),
    then_advance([this](tick_atom) { on_tick(); }),
  };
}

// Roles hold handles to each other. Release them, or the reference cycles keep all roles alive.
void replica::on_exit() {
  leaders_.clear();
  acceptors_.clear();
  replicas_.clear();
  auto is_clean = fail_state() == caf::exit_reason::user_shutdown;
  failures_.stop(is_clean); // Comes first, because a blocking call may never return.
  execution_->abandon();
  snapshots_.stop(is_clean);
  requests_.clear();
  request_service_.clear();
  read_rounds_.clear();
  reads_.local().set_reader(nullptr);
  outbox_.clear();
  subscribers_.clear();
  acks_.take();
  node_ = nullptr;
}

// -- the paper's handlers (figure 1) ------------------------------------------

// The figure calls propose() after each message. Synod's replica may wait for much more. No handler needs to know what, because
// this function follows each one, and does all that has become possible. Its steps must be cheap if they have nothing to do.
void replica::advance() {
  if (getf(is_shutting_down_flag)) // The handler has reported a fatal error.
    return;
  auto start = simulator_hooks::is_simulating ? clock().now() : time_point{};
  do_possible_work();
  if (simulator_hooks::is_simulating) [[unlikely]]
    check_no_work_is_left(start);
}

void replica::do_possible_work() {
  snapshots_.resume_install();
  perform_decided();
  resume_learning();
  send_requests();
  serve_reads();
  serve_subscribers();
  step_after_commands();
  continue_snapshots();
  if (runner_.is_paused() && requests_.bytes() >= options_.waiting_limit_bytes)
    send_requests(); // A task that the steps above have started is a reason to fill the window.
  send_replies();
  send_local_proof();
  schedule_expiry();
  if (runner_.needs_turn(execution_->has_whole_slots()))
    yield();
}

// request: add it to `requests`, then propose.
void replica::on_request(const request& request) {
  using admission = request_service::admission;
  if (request->isConfiguration()) {
    on_configuration(request);
    return advance();
  }
  fence_after_pause();
  auto now = clock().now();
  auto added =
    request_service_.add(request, current_sender(), {request->isOpen() && redirects_clients(now), next_cids_known()}, now);
  advance(); // Calls propose(), or forwards to the replica that proposes.
  if (events_.enabled() && added != admission::finished)
    if (auto reason = added == admission::early ? "an earlier request of its session is missing" : cannot_send_requests_now())
      request_service_.report(event_kind::delayed, request, *reason);
}

// propose(): while slot_in < slot_out + WINDOW, move a batch from `requests` to `proposals` and send it to the leader.
void replica::propose() {
  if (!leader_.route(leaders_))
    return; // The requests stay queued.
  auto now = clock().now();
  if (waits(now).pause_proposals())
    return;
  while (auto proposal = next_proposal(now))
    send_proposals({proposal});
  if (auto next = proposer_.next_proposal_time()) // Some requests wait for a larger batch.
    wake_at(*next, now);
}

// decision: add it to `decisions`, then perform all slots that are ready. A decision is valid under any ballot.
void replica::on_decision(const message<schema::Pvalue>& pvalue, uint64_t ack_offset) {
  note_ack_offset(ack_offset);
  on_ballot(ballot_of(pvalue->getBallot()), 0); // A decision may arrive before the first `Leading` of a new leader.
  if (pvalue->getSlot() >= slot_out())
    history_.received(pvalue->getSlot(), environment_->wall_clock_ms());
  store_decision(pvalue);
  perform_decided();
  if (events_.enabled() && decisions_.has(pvalue->getSlot()))
    if (auto reasons = waits(clock().now()); reasons.stop_batches())
      events_.delayed("decision", reasons.text(), {{"slot", pvalue->getSlot()}, {"slot_out", slot_out()}});
}

// The figure's loop: while slot_out is decided, return a losing proposal to `requests` and perform the decided value.
void replica::perform_decided() {
  auto before = slot_out();
  while (decisions_.has(slot_out())) {
    auto now = clock().now();
    snapshots_.run_background_tasks(now);
    if (waits(now).stop_batches())
      break;
    auto decided = decisions_.at(slot_out());
    auto is_new = !execution_->is_in_batch();
    if (!(is_new ? failures_.admit(decided, now) : failures_.may_continue(now)))
      break; // An operation of this batch may have to fail.
    if (is_new) {
      proposer_.on_decided(decided, now);
      batch_started_ = now;
    }
    perform(decided, now);
  }
  if (slot_out() != before)
    after_performing();
}

// perform(): apply the commands that were not performed before, send their responses, and increment slot_out.
// `execution` applies and increments. A long batch takes several calls, so that other actors run in between.
void replica::perform(const message<schema::Pvalue>& decided, time_point now) {
  request_service_.perform(decided, clock());
  send_replies();
  note_performed(decided, now);
}

// -- proposing and forwarding -------------------------------------------------

/// Returns false if this replica forwards its requests. All replicas propose while a leader without a local replica has chosen
/// none.
bool replica::proposes() const {
  auto& members = execution_->members();
  if (!leader_.adopted() || members.empty())
    return false;
  if (auto chosen = leader_.chosen_proposer())
    return chosen == options_.node;
  return *leader_.node() == options_.node || !members.for_slot(proposer_.slot_in()).replicas().contains(*leader_.node());
}

/// Proposes the queued requests, or forwards them to the replica that proposes (section 4.4).
void replica::send_requests() {
  if (proposes())
    propose();
  if (proposes()) // In the configuration of the new slot_in, the leader's node may have a replica.
    return;
  requests_.hold_writes(false);
  for (auto* next = requests_.next(); next && forward(*next); next = requests_.next())
    requests_.take(0, clock().now());
}

/// Moves a batch from `requests` to `proposals`, and increments slot_in. Returns the proposal, or null if none is due.
message<schema::Pvalue> replica::next_proposal(time_point now) {
  requests_.hold_writes(snapshots_.update_hold(proposer_.in_flight() > 0, now) || stamps_.awaits_engine());
  auto stamp = stamps_.next(proposer_.in_flight(), can_compare_next_snapshot(), now,
                            leader_.refuses_writes(now) || request_service_.awaits_acceptor());
  if (!stamp)
    return {};
  auto proposal = proposer_.propose(view_for_proposer(*stamp, now), stamp->needs_batch);
  if (!proposal)
    return {};
  stamps_.on_proposed(*stamp, now, proposal->getValue().getRequests().size() > 0);
  if (stamp->comparison != comparison_schedule::mark::NONE)
    snapshots_.on_comparison_proposed(proposal->getSlot());
  return proposal;
}

/// Returns whether a snapshot is due soon, and could also serve for a comparison with other replicas.
bool replica::can_compare_next_snapshot() const {
  return snapshots_.files().is_near(requests_.bytes()) && !replicas_.empty() && !comparison_.is_quarantined();
}

proposer::replica_view replica::view_for_proposer(const batch_stamps::stamp& stamp, time_point now) const {
  return {.active = *leader_.adopted(),
          .decided_below = catch_up_.decided_below(),
          .decisions = decisions_.all(),
          .performed = *execution_,
          .time = stamp.time,
          .now = now,
          .self = options_.node,
          .version = stamp.version,
          .engine = stamp.engine,
          .key_for_hashes = stamp.key_for_hashes,
          .memory_bytes = stamp.memory_bytes,
          .era = stamp.era,
          .comparison = stamp.comparison,
          // A blocked replica keeps all that it has proposed. With a full window, the leader turns to another replica.
          .should_fill_window = requests_.bytes() >= options_.waiting_limit_bytes && waits(now).fill_window()};
}

/// Sends proposals in slot order while flow control allows. `on_received` and `on_tick` send the rest.
void replica::send_proposals(const std::vector<message<schema::Pvalue>>& pvalues) {
  auto* leader = leader_.route(leaders_);
  auto now = clock().now();
  for (auto& pvalue : pvalues) {
    uint64_t ack_offset = 0;
    auto local = leader && leader->node == options_.node; // A local message only passes a pointer.
    if (!leader || (!local && !leader->flow->admit(pvalue.size_bytes(), ack_offset)))
      return events_.delayed("propose", leader ? "the leader has too many unacknowledged bytes" : "no leader is connected",
                             {{"slot", pvalue->getSlot()}});
    send_paxos(leader->node, leader->handle, propose_atom_v, pvalue, ack_offset);
    proposer_.sent(pvalue->getSlot(), now);
  }
}

/// Returns false if the proposing replica is not connected or has too many unacknowledged bytes.
bool replica::forward(const request& request) {
  auto* to = leader_.proposer(replicas_);
  uint64_t ack_offset = 0;
  if (!to || !to->flow->admit(request.size_bytes(), ack_offset))
    return false;
  send(to->handle, forward_atom_v, request, ack_offset);
  return true;
}

// A request that another replica has forwarded. That replica sends reminders until it is performed, so it may be dropped here.
void replica::on_forward(const request& request, uint64_t ack_offset) {
  note_ack_offset(ack_offset);
  fence_after_pause();
  propose_forwarded(request);
}

/// A pause causes no election if the leaders' timeouts have grown. Requests have then waited in the sockets of this node.
void replica::fence_after_pause() {
  auto now = environment_->boot_clock();
  if (now - std::exchange(ran_at_, now) >= timing::max_command_wait && proposes())
    request_service_.fence_all(clock().now());
}

void replica::propose_forwarded(const request& request) {
  auto ignore = [&](std::string_view reason) {
    request_service_.report(event_kind::ignored, request, reason, "forwarded request");
  };
  if (!proposes())
    return ignore("this replica does not propose");
  if (request_service::is_too_large(request))
    return ignore("it is too large");
  if (execution_->is_performed(*request))
    return ignore("it was already performed");
  if (!request->isConfiguration() && request_service_.awaits_acceptor())
    return ignore("the restored cluster has only one acceptor");
  if (request->isConfiguration() && leader_.refuses_writes(clock().now())) { // Blocked proposals may occupy the whole window.
    proposer_.restart(slot_out());
    request_service_.requeue(next_cids_known());
  }
  if (auto added = requests_.add(request, nullptr, true, next_cids_known()); added != request_table::outcome::taken)
    ignore(added == request_table::outcome::repeated ? "it is already in progress" : requests_.refusal_reason());
}

// The local node actor requests a reconfiguration. It repeats the request until it is decided, so it may be dropped here.
void replica::on_configuration(const request& request) {
  if (!execution_->has_state())
    return request_service_.report(event_kind::ignored, request, "this replica needs a snapshot first");
  if (execution_->is_performed(*request))
    return request_service_.report(event_kind::ignored, request, "the configuration was already decided");
  if (proposes())
    propose_forwarded(request);
  else if (!forward(request))
    request_service_.report(event_kind::ignored, request,
                            "the proposing replica is unknown, disconnected or blocked by flow control");
}

// Raise or Compare, which the next batch carries. The operator's side repeats the request, so it may be dropped.
template <class Schema>
void replica::on_operator_request(const char* subject, const message<Schema>& content) {
  if (proposes()) {
    stamps_.on_request(*content);
  } else if (auto* to = leader_.proposer(replicas_); to && !replicas_.has(current_sender())) {
    send(to->handle, content);
  } else {
    events_.ignored(subject, "this replica does not propose, and cannot forward it");
  }
}

// RepairLog: a comparison makes every replica write a snapshot. The acceptor repeats its request until its log is truncated.
void replica::on_repair_log(const message<schema::RepairLog>& request) {
  if (slot_out() > request->getAbove()) // This replica may have skipped a comparison that the proposing one counts as done.
    snapshots_.want_durable(request->getAbove() + 1);
  builder<schema::Compare> compare;
  compare->setAbove(request->getAbove());
  on_operator_request("RepairLog", compare.finish());
}

/// Returns why `send_requests` has left requests in the queue, or `nullopt` if there are none or they only wait for the next
/// batch.
std::optional<std::string_view> replica::cannot_send_requests_now() {
  if (proposes() && snapshots_.hold().is_active())
    return "writes wait for a snapshot";
  if (proposes() && stamps_.awaits_engine())
    return "too few replicas with the same engine are connected";
  if (requests_.queued() == 0)
    return std::nullopt;
  if (!leader_.adopted())
    return "no active leader is known";
  if (!proposes())
    return leader_.proposer(replicas_) ? "the proposing replica has too many unacknowledged bytes"
                                       : "no proposing replica is connected";
  if (!leader_.route(leaders_))
    return "no leader is connected";
  if (waits(clock().now()).pause_proposals())
    return "a long command is being performed";
  if (!log_clock_.has_cluster_time())
    return "the leader has not reported cluster time";
  if (proposer_.slot_in() >= slot_out() + options_.window)
    return "the window is full";
  if (!execution_->state().version.is_set())
    return "the version in use is not known";
  return std::nullopt;
}

// -- reminders ----------------------------------------------------------------

/// Names the proposals and forwarded requests that are overdue, because they may be lost.
void replica::send_reminders(time_point now) {
  leaders_.ask_for_late_acks(*this, now);
  replicas_.ask_for_late_acks(*this, now);
  for (auto& reminder : requests_.take_reminders(proposes(), next_cids_known(), now))
    if (auto* to = leader_.proposer(replicas_))
      send(to->handle, reminder);
  if (auto* to = proposes() ? leader_.route(leaders_) : nullptr)
    for (auto& reminder : proposer_.take_reminders(now))
      send_paxos(to->node, to->handle, reminder);
}

void replica::on_reminder(const message<schema::Reminder>& reminder) {
  if (!proposes() || !reminder->isRequest())
    return events_.ignored("Reminder", proposes() ? "it names no request" : "this replica does not propose");
  if (auto reason = requests_.needs_no_copy(reminder->getRequest(), next_cids_known()))
    return events_.ignored("Reminder", *reason, {{"session", reminder->getRequest().getNumber()}});
  send(caf::actor_cast<replica_actor>(current_sender()), resend_for(*reminder, options_.node));
}

void replica::on_resend(const message<schema::Resend>& request) {
  if (proposes() && proposer_.on_resend(request->getReminder())) {
    mark_rare<"replica: sends a lost proposal again">();
    send_proposals(proposer_.unsent());
  } else if (!proposes() && requests_.on_resend(request->getReminder(), next_cids_known())) {
    mark_rare<"replica: forwards a lost request again">();
  } else {
    events_.ignored("Resend", "the value is decided, or another copy is in flight", {{"node", node_ref{request->getNode()}}});
  }
}

// -- decisions ----------------------------------------------------------------

void replica::store_decision(const message<schema::Pvalue>& pvalue) {
  catch_up_.note_decided_below(pvalue->getDecidedBelow());
  auto slot = pvalue->getSlot();
  auto stored_before = decisions_.all().size();
  if (!decisions_.take(pvalue, slot_out())) {
    mark_rare<"replica: drops a decision that is too far ahead">();
    catch_up_.note_dropped_decision(slot);
    events_.ignored("decision", "it exceeds the limits for stored decisions and will be learned later",
                    {{"slot", slot}, {"slot_out", slot_out()}, {"stored_bytes", decisions_.bytes()}});
  } else if (decisions_.all().size() == stored_before) {
    events_.ignored("decision", slot < slot_out() ? "the slot was already performed" : "it is already stored", {{"slot", slot}});
  }
}

/// Returns all reasons for which writes wait. wait_reason.hpp has their effects.
wait_reasons replica::waits(time_point now) const {
  auto& tasks = runner_.tasks();
  auto paused = tasks.paused();
  auto is_decided = decisions_.has(slot_out());
  wait_reasons all;
  all.set(wait_reason::no_decision, !is_decided);
  all.set(wait_reason::no_state, !execution_->has_state());
  all.set(wait_reason::snapshot, snapshots_.delays_batches());
  all.set(wait_reason::query, paused == runner::task::query);
  all.set(wait_reason::background_task, paused == runner::task::background);
  all.set(wait_reason::blocking_call, tasks.is_in_blocking_call());
  all.set(wait_reason::slow_client, is_decided && clients_.should_pause(now));
  all.set(wait_reason::turn_is_over, is_decided && !runner_.present_turn().allows_batches());
  all.set(wait_reason::other_replicas, failures_.is_waiting());
  all.set(wait_reason::long_command, paused == runner::task::batch && !tasks.has_worker());
  all.set(wait_reason::command_in_worker, paused == runner::task::batch && tasks.has_worker());
  all.set(wait_reason::held_writes, snapshots_.hold().is_active());
  all.set(wait_reason::unheld_snapshot, snapshots_.files().delays_writes() && !snapshots_.hold().is_active());
  return all;
}

/// Passes the result of `perform`, which started at `now`, to the parts that the paper does not have.
void replica::note_performed(const message<schema::Pvalue>& decided, time_point now) {
  perform_times_.add(clock().now() - now);
  progress_.log_version(decided->getSlot());
  if (execution_->is_in_batch())
    return; // The next turn continues with this slot.
  lasting_.follow(execution_->state());
  decisions_.next(decided->getSlot());
  history_.performed(decided, environment_->wall_clock_ms());
  announce_configuration();
  if (progress_.take_engine()) {
    report_performed();                           // The node must know the engine before a later read is answered.
    if (execution_->state().engine.is_released()) // Another engine can start only from a commit after this slot.
      snapshots_.want_durable(slot_out());
  }
  snapshots_.performed(decided.size_bytes(), runner_.batch_work());
  longest_batch_ = std::max(longest_batch_, clock().now() - batch_started_);
  comparison_.on_performed(execution_->take_failed_writes());
  if (auto mark = decided->getValue().getComparison(); mark != comparison_schedule::mark::NONE)
    snapshots_.start_comparison(mark, now);
  outbox_.add_for_learners(decided, now);
  send_replies();
}

/// Reports the new slot_out to the parts and peers that wait for it.
void replica::after_performing() {
  log_clock_.on_log_time(execution_->state().log_time, clock().now());
  failures_.on_performed();
  has_postponed_work_ = true;
  if (catch_up_.is_leader_range_done(slot_out())) {
    report_performed(); // The leader needs the new slot_out before it can decide the next range.
    ask(catch_up_.continue_with_leader(slot_out(), gap().target));
  }
}

/// Passes a newly decided configuration to all parts and roles that count votes or query acceptors (section 2.1).
void replica::announce_configuration() {
  if (!progress_.take_configuration())
    return;
  auto& members = execution_->members();
  read_rounds_.reconfigure(members);
  catch_up_.reconfigure(members);
  snapshots_.want_durable(members.latest_from()); // Removed nodes may leave once this snapshot is durable.
  report_performed();
  snapshots_.repeat_durable();
}

// -- the active leader --------------------------------------------------------

void replica::on_leading(const message<schema::Leading>& leading) {
  auto announced = ballot_of(leading->getBallot());
  if (leader_.adopted() && announced < *leader_.adopted())
    return events_.ignored("Leading", "a higher ballot is active", {{"ballot", announced}, {"active", *leader_.adopted()}});
  leader_.on_leading(*leading, clock().now());
  catch_up_.on_leading(leading->getDecidedBelow());
  if (auto time = leading->getClusterTime(); time.getAtLeast() > 0)
    log_clock_.on_cluster_time(time.getAtLeast(), time.getAtMost(), clock().now());
  on_ballot(announced, leading->getFreeSlot());
  follow_proposer();
}

void replica::on_heartbeat(const message<schema::Heartbeat>& heartbeat) {
  leader_.on_heartbeat(*heartbeat, clock().now());
  auto& members = execution_->members();
  if (members.empty())
    return;
  auto sender = heartbeat->getBallot().getLeader();
  if (!members.latest().replicas().contains(sender)) {
    progress_.repeat(progress_reports::news::progress); // Such a leader chooses a proposer among the replicas that report.
    report_performed();
  } else if (auto* to = leaders_.find(sender); to && !members.latest().leaders().contains(options_.node)) {
    send(to->handle, progress_report()); // This replica may have to stand in for that leader's.
  }
}

/// Switches to another proposing replica under the same ballot. The previous one may have left holes from slot_out on.
/// Returns whether it has switched, and therefore sends all requests again.
bool replica::follow_proposer() {
  auto proposer = [this] { return proposes() ? options_.node : leader_.chosen_proposer(); };
  auto before = proposer();
  leader_.update_proposer(replicas_, catch_up_.lost());
  if (proposer() == before)
    return false;
  restart_requests(slot_out(), "the leader's choice of a proposer has changed, or cannot be reached");
  if (proposes() && before != 0)
    request_service_.fence_all(clock().now());
  return true;
}

/// Switches to the leader of a higher ballot, which has proposals below `free_slot`. Sends all requests again, because the
/// previous leader's later proposals may be lost.
void replica::on_ballot(ballot active, slot_number free_slot) {
  if (!leader_.on_ballot(active))
    return; // The usual case: the leader has not changed.
  mark_rare<"replica: the leader changes while a command is paused">(runner_.is_paused());
  stamps_.forget_pending();
  catch_up_.on_new_leader();
  leader_.update_proposer(replicas_, catch_up_.lost());
  restart_requests(std::max(slot_out(), free_slot), "a new leader is active");
  if (auto now = clock().now(); proposes() && leader_.absence(now) >= timing::fence_silence)
    request_service_.fence_all(now);
  progress_.repeat(progress_reports::news::progress); // A gateway may wait for a leader, to evict Sentinel's master.
  report_performed();
}

void replica::restart_requests(slot_number slot_in, const char* reason) {
  proposer_.restart(slot_in);
  events_.changed(proposes() ? "proposing" : "forwarding", reason,
                  {{"leader", node_ref{*leader_.node()}}, {"ballot", *leader_.adopted()}, {"slot_in", slot_in}});
  request_service_.requeue(next_cids_known());
}

} // namespace synod
