#include "synod/actors/replica/replica.hpp"

#include "synod/actors/role/check_invariant.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/simulator_hooks.hpp"
#include "synod/messages/batch.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- setup --------------------------------------------------------------------

replica::replica(caf::actor_config& config, environment_ptr environment, recovered before, options opts)
  : observed{config},
    execution_{std::move(before.performed)},
    requests_{*execution_, opts.waiting_limit_bytes},
    proposer_{opts, requests_},
    versions_{execution_->state().newest_version()},
    decisions_{opts.decision_limits()},
    leaders_{opts.peer_limit_bytes},
    environment_{std::move(environment)},
    options_{std::move(opts)},
    acceptors_{options_.peer_limit_bytes},
    replicas_{options_.peer_limit_bytes},
    clients_{options_.peer_limit_bytes},
    reads_{execution_->members(), options_.node, options_.waiting_limit_bytes},
    catch_up_{execution_->members(), options_.window, options_.node},
    followers_{clients_},
    snapshots_{environment_->files(), options_.snapshots, std::move(before.snapshots), environment_->random()},
    copy_{environment_->files(), {options_.snapshots.directory, options_.snapshots.origin, options_.snapshot_bytes_per_second}},
    serving_{environment_->files(), options_.node, options_.snapshot_chunk_bytes},
    comparison_schedule_{options_.compare_interval, clock().now()},
    comparison_{std::move(before.comparison)} {}

replica::behavior_type replica::make_behavior() {
  install_error_handlers(*this, environment_);
  execution_->on_failed = [this](const std::string& text) { failure_log_.log({}, text, clock().now()); };
  set_down_handler([this](const caf::down_msg& down) { on_down(down); });
  delayed_send(this, tick_interval, tick_atom_v);
  if (auto& members = execution_->members(); !members.empty()) {
    configured_ = members.latest().number();
    snapshots_.want(*configured_ > 0 ? members.latest_from() : 0);
  }
  return {
    [this](const peer& change) { on_peer(change); },
    [this](status_atom) { return status(); },
    [this](explain_atom, uint64_t slot) { return explain(slot); },
    [this](const request& request) { on_request(request); },
    [this](forward_atom, const request& request, uint64_t ack_offset) {
      note_ack_offset(ack_offset);
      on_forward(request);
    },
    [this](const message<schema::Query>& query) { on_query(query); },
    [this](const message<schema::Subscribe>& request) { on_subscribe(request); },
    [this](decision_atom, const message<schema::Pvalue>& pvalue, uint64_t ack_offset) {
      note_ack_offset(ack_offset);
      on_decision(pvalue);
    },
    [this](const message<schema::Leading>& leading) { on_leading(leading); },
    [this](const message<schema::Received>& received) { on_received(received); },
    [this](const message<schema::Highest>& highest) { on_highest(highest); },
    [this](const message<schema::Leased>& lease) { on_leased(lease); },
    [this](const message<schema::Learned>& learned) { on_learned(learned); },
    [this](const message<schema::AskSnapshot>& request) { on_ask_snapshot(request); },
    [this](const message<schema::SnapshotChunk>& chunk) { on_snapshot_chunk(chunk); },
    [this](const message<schema::Raise>& raise) { on_raise(raise); },
    [this](const message<schema::Compare>& request) { on_compare(request); },
    [this](const message<schema::StateDigest>& report) { on_state_digest(report); },
    [](const io_completed& completion) { completion.then(completion.failure); },
    [this](wake_atom) {
      if (resumes_at_ && clock().now() >= *resumes_at_)
        resume_work();
      propose();
      serve_reads();
      schedule_expiry();
    },
    [this](follow_atom, uint64_t window_bytes) { on_follow(window_bytes); },
    [this](tick_atom) { on_tick(); },
  };
}

// Roles hold handles to each other. Release them, or the reference cycles keep all roles alive.
void replica::on_exit() {
  leaders_.clear();
  acceptors_.clear();
  replicas_.clear();
  requests_.clear();
  reads_.clear();
  clients_.clear();
  followers_.clear();
  subscribers_.clear();
  serving_.clear();
  acks_.take();
  node_ = nullptr;
}

// -- the paper's handlers (figure 1) ------------------------------------------

// request: add it to `requests`, then propose.
void replica::on_request(const request& request) {
  if (request->isConfiguration())
    return on_configuration(request);
  auto client = current_sender();
  if (!client)
    return report_request(event_kind::ignored, request, "it has no sender");
  if (request->isCommands()
      && (request->getCommands().getOperations().getCount() == 0 || request->getCommands().getSession() == 0))
    return report_request(event_kind::ignored, request, "it has no commands or no session");
  if (is_quarantined())
    return turn_away(request, client);
  if (answer_if_performed(request, client))
    return;
  if (redirect_if_lagging(request, client))
    return report_request(event_kind::refused, request, "this replica is lagging, so new sessions should use another one");
  // The table also sees a request that cannot be accepted: it recognizes repetitions, and remembers refusals.
  auto obstacle = cannot_accept_now(request, client);
  auto queued_before = requests_.queued();
  auto added = requests_.add(request, client, !obstacle, next_cids_known());
  if (added == request_table::outcome::repeated)
    return on_repeated(request, client);
  if (added == request_table::outcome::refused)
    return refuse(request, client, obstacle.value_or(requests_.refusal_reason()));
  auto is_early = requests_.queued() == queued_before;
  send_requests(); // Calls propose(), or forwards to the replica that proposes.
  if (events_.enabled())
    if (auto reason = is_early ? "an earlier request of its session is missing" : cannot_send_requests_now())
      report_request(event_kind::delayed, request, *reason);
}

// propose(): while slot_in < slot_out + WINDOW, move a batch from `requests` to `proposals` and send it to the leader.
void replica::propose() {
  if (!proposes() || !leader_to_ask())
    return; // The requests stay queued.
  auto now = clock().now();
  auto log_time = log_clock_.read(now);
  if (!log_time)
    return; // The leader's heartbeat will bring cluster time.
  auto deadline = execution_->state().machine->next_deadline();
  proposer::replica_view current{*active_,     catch_up_.decided_below(), decisions_.all(), *execution_, *log_time, now,
                                 options_.node};
  while (true) {
    current.version = versions_.next(execution_->state().version);
    current.comparison =
      comparison_schedule_.next(snapshots_.is_near(requests_.bytes()) && !replicas_.empty() && !is_quarantined(), now);
    auto time_is_due = deadline && *deadline <= *log_time && proposer_.in_flight() == 0;
    auto pvalue = proposer_.propose(current, time_is_due || versions_.is_raising() || comparison_schedule_.is_requested());
    if (!pvalue)
      break;
    versions_.forget_raise();
    if (current.comparison != comparison_schedule::mark::NONE)
      comparison_schedule_.on_proposed(now);
    send_proposals({pvalue});
  }
  if (auto next = proposer_.next_proposal_time())
    wake_at(*next);
}

// decision: add it to `decisions`, then perform all slots that are ready. A decision is valid under any ballot.
void replica::on_decision(const message<schema::Pvalue>& pvalue) {
  on_ballot(ballot_of(pvalue->getBallot()), 0);
  if (pvalue->getSlot() >= slot_out())
    history_.received(pvalue->getSlot(), environment_->wall_clock_ms());
  store_decision(pvalue);
  perform_decided();
  if (events_.enabled())
    report_waiting_decision(pvalue->getSlot());
}

// The figure's loop: while slot_out is decided, return a losing proposal to `requests` and perform the decided value.
void replica::perform_decided() {
  auto before = slot_out();
  while (decisions_.has(slot_out())) {
    auto now = clock().now();
    if (cannot_perform_now(now))
      break; // The next ack, tick or installed snapshot resumes the loop.
    auto decided = decisions_.at(slot_out());
    if (!execution_->is_in_batch())
      proposer_.on_decided(decided, now);
    perform(decided, now);
  }
  if (slot_out() != before)
    after_performing(); // Proposes again, because the window has moved.
  if (!execution_->can_perform())
    yield();
}

// perform(): apply the commands that were not performed before, send their responses, and increment slot_out.
void replica::perform(const message<schema::Pvalue>& decided, time_point now) {
  command_sink to{*this};
  auto version_before = execution_->state().version;
  auto outcomes = execution_->perform(decided, to);
  perform_times_.add(clock().now() - now);
  if (auto version = execution_->state().version; version != version_before && version_before.is_set())
    environment_->log().info("replica: version {} is in use from slot {}", to_string(version), decided->getSlot());
  if (execution_->is_in_batch())
    return; // The next turn continues.
  decisions_.next(decided->getSlot());
  update_requests(outcomes, decided->getSlot());
  history_.performed(decided, environment_->wall_clock_ms());
  announce_configuration();
  snapshots_.performed(decided.size_bytes(), execution_->last_batch_work());
  if (auto mark = decided->getValue().getComparison(); mark != comparison_schedule::mark::NONE)
    start_comparison(mark, now);
  auto skipped = followers_.next(decided.size_bytes(), now, [&](auto& size_byte, uint64_t ack_offset) {
    send(caf::actor_cast<follower_actor>(size_byte), decision_atom_v, decided, ack_offset);
  });
  if (skipped > 0)
    events_.ignored("decision for followers", "their windows are full", {{"slot", decided->getSlot()}, {"followers", skipped}});
}

// -- proposals ----------------------------------------------------------------

/// Returns true if the active leader is local, or if its node has no replica. Otherwise this replica forwards its requests.
bool replica::proposes() const {
  auto& members = execution_->members();
  return active_ && !members.empty()
         && (active_->leader == options_.node || !members.for_slot(proposer_.slot_in()).replicas().contains(active_->leader));
}

const peers<leader_actor>::entry* replica::leader_to_ask() const {
  auto* found = active_ ? leaders_.find(active_->leader) : nullptr;
  return found ? found : leaders_.find(options_.node); // The local leader relays to the active one if it can.
}

/// Schedules a check of proposals, reads and deadlines. Ignores a time in the past.
void replica::wake_at(time_point when) {
  auto now = clock().now();
  if (when <= now || (wakes_at_ > now && wakes_at_ <= when))
    return;
  wakes_at_ = when;
  delayed_send(this, when - now, wake_atom_v);
}

/// Sends proposals in slot order while flow control allows. `on_received` and `on_tick` send the rest.
void replica::send_proposals(const std::vector<message<schema::Pvalue>>& pvalues) {
  auto* leader = leader_to_ask();
  auto now = clock().now();
  for (auto& pvalue : pvalues) {
    uint64_t ack_offset = 0;
    auto local = leader && leader->node == options_.node; // A local message only passes a pointer.
    if (!leader || (!local && !leader->flow->admit(pvalue.size_bytes(), now, ack_offset)))
      return events_.delayed("propose", leader ? "the leader has too many unacknowledged bytes" : "no leader is connected",
                             {{"slot", pvalue->getSlot()}});
    send(leader->handle, propose_atom_v, pvalue, ack_offset);
    proposer_.sent(pvalue->getSlot(), now);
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

/// Returns why no slot can be performed now, or `nullopt`.
std::optional<std::string_view> replica::cannot_perform_now(time_point now) const {
  if (execution_->members().empty())
    return "a joining replica needs a snapshot first";
  if (clients_.should_pause(now))
    return "a client must acknowledge earlier replies first";
  if (!execution_->can_perform())
    return "other actors run first";
  return std::nullopt;
}

void replica::report_waiting_decision(slot_number slot) {
  if (!decisions_.has(slot))
    return;
  if (auto reason = decisions_.has(slot_out()) ? cannot_perform_now(clock().now()) : "an earlier decision is missing")
    events_.delayed("decision", *reason, {{"slot", slot}, {"slot_out", slot_out()}});
}

/// Resumes everything that waits for slot_out to advance.
void replica::after_performing() {
  log_clock_.on_log_time(execution_->state().log_time, clock().now());
  send_requests();
  serve_reads();
  serve_subscribers();
  schedule_expiry();
  take_snapshot();
  step_in_background();
  if (catch_up_.is_leader_range_done(slot_out())) {
    report_performed(); // The leader needs the new slot_out before it can decide the next range.
    ask(catch_up_.continue_with_leader(slot_out(), target()));
  }
}

/// Updates the table of requests after a slot was performed, and answers clients whose replies are not results of commands.
void replica::update_requests(const std::vector<execution::outcome>& outcomes, slot_number slot) {
  using kind = execution::outcome::kind;
  for (auto& [what, session, number] : outcomes)
    switch (what) {
      case kind::opened:
        if (auto client = requests_.on_opened(number))
          send(caf::actor_cast<client_actor>(client), opened_reply(number, session));
        break;
      case kind::configured:
        requests_.on_configured();
        break;
      case kind::performed:
        requests_.on_performed(session, number, clock().now());
        break;
      case kind::too_early:
        mark_rare<"replica: a request is decided before its predecessor">();
        events_.delayed("request", "it was decided before an earlier request of its session",
                        {{"session", session}, {"cid", number}, {"slot", slot}});
        requests_.on_too_early(session, number, slot);
        break;
      case kind::ended:
        if (auto client = requests_.on_ended(session))
          send_session_ended(session, client);
    }
}

// -- log time -----------------------------------------------------------------

/// Wakes the replica at the state machine's next deadline, so that it can advance log time with an empty batch. `on_tick` handles
/// deadlines in the past and those after the next tick.
void replica::schedule_expiry() {
  auto deadline = execution_->state().machine->next_deadline();
  if (!deadline || !proposes())
    return;
  auto now = clock().now();
  auto log_time = log_clock_.read(now);
  if (log_time && *deadline > *log_time && *deadline - *log_time <= tick_interval.count())
    wake_at(now + std::chrono::milliseconds{*deadline - *log_time});
}

// -- reconfiguration ----------------------------------------------------------

/// Passes a newly decided configuration to all parts and roles that count votes or query acceptors (section 2.1).
void replica::announce_configuration() {
  auto& members = execution_->members();
  if (members.empty() || members.latest().number() == configured_)
    return;
  configured_ = members.latest().number();
  environment_->log().info("replica: configuration {} applies from slot {}", *configured_, members.latest_from());
  events_.changed("reconfigured", "a configuration was decided",
                  {{"number", *configured_}, {"first_slot", members.latest_from()}});
  reads_.reconfigure(members);
  catch_up_.reconfigure(members);
  snapshots_.want(members.latest_from()); // Removed nodes may leave once this snapshot is durable.
  reported_slot_out_ = 0;
  report_performed();
  reported_durable_ = {};
  report_durable();
}

// -- the active leader --------------------------------------------------------

void replica::on_leading(const message<schema::Leading>& leading) {
  auto announced = ballot_of(leading->getBallot());
  if (active_ && announced < *active_) {
    // An idle leader sends nothing to acceptors, so they never preempt it. Its heartbeats would suppress elections forever.
    if (auto stale = caf::actor_cast<leader_actor>(current_sender())) {
      builder<schema::HigherBallot> higher;
      write(*active_, higher->initBallot());
      send(stale, higher.finish());
    }
    return events_.refused("heartbeat", "a higher ballot is active", {{"ballot", announced}, {"active", *active_}});
  }
  heartbeat_at_ = clock().now();
  catch_up_.note_decided_below(leading->getDecidedBelow());
  full_.on_report(leading->getFull(), *heartbeat_at_);
  report_full_disks();
  if (auto time = leading->getClusterTime(); time.getAtLeast() > 0)
    log_clock_.on_cluster_time(time.getAtLeast(), time.getAtMost(), clock().now());
  on_ballot(announced, leading->getFreeSlot());
}

void replica::report_full_disks() {
  auto full = events_.enabled() && full_.refuses_writes(clock().now());
  if (std::exchange(reported_full_, full) != full)
    events_.changed(full ? "refusing writes" : "accepting writes",
                    full ? "the leader reports full disks" : "no leader reports full disks");
}

/// Switches to the leader of a higher ballot, which has proposals below `free_slot`. Sends all requests again, because the
/// previous leader's later proposals may be lost.
void replica::on_ballot(ballot active, slot_number free_slot) {
  if (active_ && active <= *active_)
    return; // The usual case: the leader has not changed.
  if (active.round > max_round)
    return events_.ignored("ballot", "its round exceeds the limit", {{"ballot", active}});
  active_ = active;
  versions_.forget_raise();
  proposer_.restart(std::max(slot_out(), free_slot));
  events_.changed(proposes() ? "proposing" : "forwarding", "a new leader is active",
                  {{"leader", node_ref{active.leader}}, {"ballot", active}, {"slot_in", proposer_.slot_in()}});
  resend_requests();
}

} // namespace synod
