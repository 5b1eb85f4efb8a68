// Part of class replica: sends the messages, and runs the timers, that its parts ask for.
#include "synod/actors/replica/raise_risk.hpp"
#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/hosting/send_watch.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

template <class Handle>
bool is_peer_on(node_id node, const peers<Handle>& connected, const caf::strong_actor_ptr& sender) {
  return sender && caf::actor_cast<caf::strong_actor_ptr>(connected.handle_of(node)) == sender;
}

} // namespace

// -- clients ------------------------------------------------------------------

void replica::send_replies() {
  outbox_.drain([this](client_outbox::entry&& entry) {
    if (entry.needs_monitor)
      monitor(entry.to);
    auto send_content = [&]<class Content>(Content& content) {
      if constexpr (std::is_same_v<Content, client_outbox::decision>)
        send(caf::actor_cast<learner_actor>(std::move(entry.to)), decision_atom_v, std::move(content.pvalue), content.ack_offset);
      else if constexpr (std::is_same_v<Content, message<schema::SessionOwners>>)
        send(caf::actor_cast<session_watcher_actor>(std::move(entry.to)), std::move(content));
      else
        send(caf::actor_cast<client_actor>(std::move(entry.to)), std::move(content));
    };
    std::visit(send_content, entry.content);
  });
}

void replica::on_client_down(const caf::actor_addr& client) {
  outbox_.forget(client);
  read_rounds_.forget(client);
}

// Alive: a gateway uses its session. The gateway's replica passes the message on to all other replicas.
void replica::on_alive(const message<schema::Alive>& alive) {
  if (alive->getEvicted() != 0 && proposes())
    request_service_.evict(alive->getEvicted(), alive->getEvictedSession(), clock().now());
  if (auto relay = replicas_.node_of(current_sender()).or_else([this] { return leaders_.node_of(current_sender()); }))
    return request_service_.on_alive(*alive, nullptr, *relay);
  for (auto& to : replicas_)
    send(to.handle, alive);
  if (auto* to = leader_.names_proposer() ? leader_.route(leaders_) : nullptr)
    send(to->handle, alive); // Two replicas without a link between them would otherwise close each other's sessions.
  request_service_.on_alive(*alive, current_sender());
  for (auto stream : alive->getClosedStreams())
    reads_.parallel().close(current_sender(), stream, clock().now());
}

// Health: the local node has completed a round of probes. The silence of sessions is measured in these rounds.
void replica::on_health(const message<schema::Health>& health) {
  auto now = clock().now();
  node_set lost;
  for (auto node : health->getLostNodes())
    lost.insert(node);
  node_set silent;
  for (auto node : connected_acceptors_)
    if (!lists_node(health->getRound().getContacts(), node))
      silent.insert(node);
  catch_up_.set_lost(std::move(lost));
  catch_up_.set_silent(std::move(silent));
  follow_proposer();
  transfers_.update(transit_bytes(0, now), slot_out(), now);
  failures_.on_round(health->getRound().getFront());
  update_condition(health->getRound().getFront(), now);
  for (auto& fence : request_service_.end_round(health->getRound(), proposes(), now))
    forward(fence); // The next round repeats a lost one.
}

// Query: a read, which takes no slot (section 4.5).
void replica::on_query(const message<schema::Query>& query) {
  auto client = current_sender();
  if (!client)
    return events_.ignored("Query", "it has no sender", {{"number", query->getNumber()}});
  reads_.on_query(query, client);
}

void replica::on_awaiting(const message<schema::Awaiting>& awaiting) {
  auto client = current_sender();
  if (!client)
    return events_.ignored("Awaiting", "it has no sender");
  auto now = clock().now();
  auto is_working = waits(now).reply_busy() || transfer_watch::is_large(transit_bytes(awaiting->getBytes(), now));
  reads_.on_awaiting(*awaiting, client, is_working && !redirects_clients(now), condition_.is_machine_stalled());
}

/// Returns the size of the values for which commands may wait here. Returns 0 if waiting is useless.
uint64_t replica::transit_bytes(uint64_t from_client, time_point now) const {
  auto at_leader = leader_.transit_bytes(now);
  if (!at_leader || redirects_clients(now))
    return 0;
  return std::max<uint64_t>({from_client, requests_.bytes(), *at_leader, clients_.max_unacknowledged_bytes()});
}

// Probe: an empty read takes the same path as the reads of clients, so its answer shows that they are served.
void replica::on_probe(const message<schema::Probe>& probe) {
  if (!current_sender())
    return events_.ignored("Probe", "it has no sender");
  if (execution_->has_state() || snapshots_.loader().awaits_state())
    send(caf::actor_cast<node_actor>(current_sender()), progress_report());
  builder<schema::Query> query;
  query->setNumber(probe->getNumber());
  operation_writer no_keys;
  no_keys.versions({});
  no_keys.write(query->initOperations());
  auto read = [this, query = query.finish(), node = current_sender(), now = environment_->boot_clock()](const caf::error&) {
    reads_.on_query(query, node, now);
  };
  if (options_.lease.count() == 0)
    return read({});
  // The answer must cover all writes until now, but the probe may have waited. A `Leased` that is still in the mailbox can
  // announce a slot that another replica has acknowledged. So the read enters the mailbox again, after that message.
  disk::completion{caf::actor_cast<caf::actor>(this), read}.notify({});
}

void replica::on_leased(const message<schema::Leased>& lease) {
  if (!is_peer_on(options_.node, leaders_, current_sender()))
    return events_.ignored("Leased", "the sender is not the local leader");
  reads_.on_leased(lease);
}

/// Starts or retries a read round if one is due, and answers the queries that are ready.
void replica::serve_reads() {
  if (read_rounds_.is_idle() || !execution_->has_state())
    return; // Without a state, the queries wait, or their clients use another replica.
  auto now = clock().now();
  do {
    auto [ask_highest, nodes] = reads_.next_round(connected_acceptors_, now);
    for (auto node : nodes)
      if (auto* to = acceptors_.find(node))
        send(to->handle, ask_highest);
    if (read_rounds_.has_ready(slot_out())) // Full disks stop log time, and must not stop reads too.
      reads_.answer_ready(leader_.refuses_writes(now) ? execution_->state().log_time : log_clock_.read_lower_bound(now), now);
  } while (read_rounds_.must_ask(now)); // After a reconfiguration, queries need another round.
  reads_.answer_held();
  send_replies();
  for (auto next : {read_rounds_.next_round_time(), read_rounds_.retry_time()})
    if (next)
      wake_at(*next, now);
}

void replica::send_local_proof() {
  auto& local = reads_.local();
  if (local.reader())
    if (auto proof = local.take_report(execution_->has_state(), comparison_.is_quarantined(), slot_out()))
      send(caf::actor_cast<session_actor>(local.reader()), *proof);
}

void replica::on_follow(uint64_t window_bytes) {
  if (outbox_.follow(current_sender(), window_bytes))
    monitor(current_sender());
}

// Subscribe: send the next notifications, now or when there are some.
void replica::on_subscribe(const message<schema::Subscribe>& request) {
  auto& client = current_sender();
  if (!client || comparison_.is_quarantined()) // Without a reply, the client tries another replica.
    return events_.ignored("Subscribe", client ? "this replica is quarantined" : "it has no sender");
  if (auto reply = subscribers_.add(client, *request, notification_source()))
    send(caf::actor_cast<subscriber_actor>(client), reply);
}

void replica::serve_subscribers() {
  if (comparison_.is_quarantined())
    subscribers_.clear();
  if (subscribers_.size() > 0 && !execution_->is_in_batch())
    for (auto& [client, reply] : subscribers_.take_replies(notification_source()))
      send(caf::actor_cast<subscriber_actor>(client), reply);
}

subscribers::source replica::notification_source() const {
  auto now = clock().now();
  return {execution_->state().notifications, slot_out(), leader_.is_alive(now), now, execution_->is_in_batch()};
}

// -- catching up --------------------------------------------------------------

void replica::continue_catching_up(time_point now) {
  if (snapshots_.loader().is_loading())
    return;
  if (decisions_.has(slot_out()))
    catch_up_.note_busy(slot_out());
  catch_up_.set_fit_leader(leader_.fit_after(now - options_.times.support()));
  ask(catch_up_.on_tick(slot_out(), gap().target, connected_acceptors_, now));
  ask(catch_up_.take_reminders(now));
}

void replica::ask(const catch_up::plan& plan) {
  // A replica without a state could not perform the slots, and deciding them again would delay all writes.
  auto asks_leader = plan.leader_below > 0 && execution_->has_state();
  if (auto* to = asks_leader ? leader_.route(leaders_) : nullptr)
    send(to->handle, catch_up_.decide_again(to->node, plan.leader_below, gap()));
  else if (asks_leader && gap().missing() > 0)
    events_.delayed("DecideAgain", "no leader is connected", {{"slot_out", slot_out()}});
  for (auto& learn : plan.acceptors)
    if (auto* to = acceptors_.find(learn.acceptor))
      send(to->handle, catch_up_.learn(learn, gap()));
}

void replica::on_learned(const message<schema::Learned>& learned) {
  if (!execution_->has_state())
    return events_.ignored("Learned", "this replica needs a snapshot first");
  catch_up_.report_if_late(*learned, slot_out());
  perform_learned(catch_up_.on_learned(learned), slot_out());
}

/// A reply may contain more values than `decisions_` can store, so they are performed in between. `before` is slot_out at the
/// time of the reply.
void replica::perform_learned(std::vector<message<schema::Pvalue>> chosen, slot_number before) {
  auto has_values = !chosen.empty();
  for (auto from = slot_out(); !chosen.empty();) {
    check_invariant(chosen.back()->getSlot() < slot_out() + options_.window, "members",
                    "slot {} is learned with slot_out {}, so its configuration is unknown", chosen.back()->getSlot(), slot_out());
    for (auto& pvalue : chosen) {
      if (decisions_.has(slot_out()) && !decisions_.can_store(pvalue, slot_out()))
        perform_decided();
      keep_locally(pvalue);
      store_decision(pvalue);
    }
    perform_decided();
    chosen.clear();
    if (slot_out() > std::exchange(from, slot_out()))
      chosen = catch_up_.next_chosen(slot_out()); // The configuration of the next WINDOW slots is known only now.
  }
  if (slot_out() > before && gap().missing() == 0)
    events_.changed("caught up", "it has learned all missing slots", {{"slot_out", slot_out()}});
  if (catch_up_.needs_snapshot(slot_out()))
    snapshots_.fetch();
  if (snapshots_.receiver().in_progress())
    return; // Values would compete with the snapshot for the link.
  if (has_values && waits(clock().now()).defer_learning())
    learned_at_ = learned_at_.value_or(before);
  if (!learned_at_)
    ask(slot_out() > before ? catch_up_.on_progress(slot_out(), gap().target, connected_acceptors_, clock().now())
                            : catch_up_.on_no_progress(slot_out(), gap().target, connected_acceptors_));
}

/// Otherwise each yield would stop the learning until a retry is due.
void replica::resume_learning() {
  if (!learned_at_ || waits(clock().now()).defer_learning())
    return;
  mark_rare<"replica: resumes learning after a turn">();
  perform_learned(catch_up_.next_chosen(slot_out()), *std::exchange(learned_at_, std::nullopt));
}

/// Passes a learned pvalue to the local acceptor, so that a restore from this node alone has all that the node has served.
/// A joining node needs no log, because it writes a snapshot when it becomes a member.
void replica::keep_locally(const message<schema::Pvalue>& learned) {
  auto* local = acceptors_.find(options_.node);
  auto slot = learned->getSlot();
  if (local && slot >= slot_out() && execution_->members().for_slot(slot).acceptors().contains(options_.node))
    send(local->handle, keep_atom_v, learned);
}

void replica::on_not_kept(slot_number slot) {
  if (!is_peer_on(options_.node, acceptors_, current_sender()))
    return events_.ignored("not_kept", "the sender is not the local acceptor");
  snapshots_.note_hole(slot);
}

// -- snapshots ----------------------------------------------------------------

replica_snapshots::callbacks replica::snapshot_callbacks() {
  return {.gap = [this] { return gap(); },
          .on_unloaded = [this] { on_unloaded(); },
          .on_load_step = [this] { on_load_step(); },
          .on_loaded = [this](time_point now) { on_loaded(now); }};
}

void replica::on_unloaded() {
  catch_up_.reconfigure({}); // Nothing can be learned without members.
  learned_at_.reset();
}

void replica::on_load_step() {
  progress_.repeat(progress_reports::news::configuration);
  report_performed();
}

/// Continues with the loaded state, as if its slots had been performed here.
void replica::on_loaded(time_point now) {
  lasting_.follow(execution_->state());
  progress_.on_loaded();
  decisions_.skip_to(slot_out());
  proposer_.jump_to(slot_out());
  log_clock_.on_log_time(execution_->state().log_time, now);
  read_rounds_.reconfigure(execution_->members());
  catch_up_.reconfigure(execution_->members());
  announce_configuration();
  report_performed();
  request_service_.requeue(next_cids_known());
  perform_decided(); // The stored decisions need not be learned.
  snapshots_.report_durable();
  ask(catch_up_.on_loaded(slot_out(), gap().target, connected_acceptors_, now));
}

void replica::on_state_digest(const message<schema::StateDigest>& report) {
  if (!is_peer_on(report->getNode(), replicas_, current_sender()))
    return events_.ignored("StateDigest", "the sender is not a connected replica", {{"replica", node_ref{report->getNode()}}});
  snapshots_.on_state_digest(*report);
}

// -- failures in place --------------------------------------------------------

failure_service::other_parts replica::parts_for_failures() {
  return {.performed = *execution_,
          .running = runner_,
          .replicas = replicas_,
          .is_quarantined = [this] { return comparison_.is_quarantined(); },
          .restart_slot = [this] { return snapshots_.taker().restart_slot(); },
          .want_snapshot = [this] { snapshots_.want_durable(slot_out()); }};
}

void replica::on_operation_report(const message<schema::OperationReport>& report) {
  if (!is_peer_on(report->getNode(), replicas_, current_sender()))
    return events_.ignored("OperationReport", "the sender is not a connected replica",
                           {{"replica", node_ref{report->getNode()}}});
  failures_.on_report(*report);
}

// -- the condition ------------------------------------------------------------

replica_condition::facts replica::condition_facts(time_point now) const {
  auto& tasks = runner_.tasks();
  auto reasons = waits(now);
  auto is_suspended = snapshots_.files().delays_writes() || reasons.suspend_commands();
  auto is_in_task = runner_.is_paused() && !is_suspended;
  auto is_idle = reasons.are_idle();
  auto has_backlog = !is_idle && runner_.present_turn().is_backlog(slot_out());
  return {.slot_out = slot_out(),
          .received_below = is_idle || is_suspended ? 0 : decisions_.end(),
          .task = is_in_task ? std::optional{execution_->commands_performed() + tasks.started()} : std::nullopt,
          .is_suspended = is_suspended,
          .is_in_query = tasks.paused() == runner::task::query,
          .has_backlog = has_backlog,
          .is_working = is_suspended || is_in_task || has_backlog || (runner_.is_timed() && execution_->is_in_batch())
                        || transfers_.is_in_grace_period(now),
          .is_in_blocking_call = tasks.is_in_blocking_call(),
          .needs_snapshot =
            execution_->has_state() ? snapshots_.receiver().wanted() && gap().missing() > 0 : !snapshots_.loader().is_loading(),
          .is_loading = snapshots_.loader().awaits_state(),
          .is_quarantined = comparison_.is_quarantined(),
          .is_stuck = failures_.standstill().has_value()};
}

void replica::update_condition(slot_number front, time_point now) {
  if (front == 0 && execution_->has_state() && !execution_->members().latest().find(options_.node))
    front = catch_up_.decided_below(); // A joiner must not count as caught up before the members have reported.
  auto before = condition(now);
  auto was_busy = condition_.busy_time(slot_out()).has_value();
  condition_.end_round(front, condition_facts(now));
  auto after = condition(now);
  if (condition_.busy_time(slot_out()) && !was_busy)
    warning_log_.log("busy", fmt::format("{}; slot={}", busy_text(), slot_out()), now);
  if (after != before && condition_.is_machine_stalled())
    environment_->log().warn("replica: the state machine {}; this node is unready until it returns; slot={}{}", stall_text(),
                             slot_out(), endless_command_advice());
  if (after != before && after == schema::ReplicaCondition::BEHIND)
    warning_log_.log(
      "behind",
      fmt::format("lags behind the others, so this node is unready until it has caught up; slot={} front={}", slot_out(), front),
      now);
  report_performed();
}

std::string replica::stall_text() const {
  auto task = runner_.tasks().paused();
  return fmt::format("has not returned from {} for more than {} s",
                     task == runner::task::batch   ? "a command"
                     : task == runner::task::query ? "a query"
                                                   : "a commit, a snapshot or its description",
                     replica_condition::max_blocked_time.count());
}

/// Returns the end of a sentence about a long task, or an empty text unless that task is a command.
std::string replica::endless_command_advice() const {
  if (!condition_.may_be_endless() || runner_.tasks().paused() != runner::task::batch)
    return "";
  return "; " + runner_.tracker().advice_while_running();
}

std::string replica::busy_text() const {
  auto activity = runner_.tasks().activity();
  if (auto running = runner_.tracker().running(); activity.empty() && running && *running->command)
    activity = fmt::format("the command '{}'", running->command);
  auto time = condition_.busy_time(slot_out()).value_or(timing::milliseconds{0});
  return fmt::format("long commands have made all others wait for {} s{}", time / std::chrono::seconds{1},
                     activity.empty() ? "" : ", most recently " + activity);
}

// -- peers --------------------------------------------------------------------

void replica::on_peer(const peer& change) {
  if (auto leader = change.as<leader_actor>()) {
    leaders_.renew(*leader);
    progress_.repeat(progress_reports::news::configuration);
    report_performed();
  } else if (auto own = change.as<node_actor>(); own && own->node == options_.node) {
    node_ = own->handle;
    progress_.repeat(progress_reports::news::progress);
    report_performed();
    snapshots_.repeat_durable();
  } else if (auto acceptor = change.as<acceptor_actor>()) {
    acceptors_.renew(*acceptor);
    connected_acceptors_ = acceptors_.nodes();
    snapshots_.repeat_durable();
    ask(catch_up_.on_acceptor(change.node, slot_out(), connected_acceptors_));
    read_rounds_.on_acceptor();
  } else if (auto other = change.as<replica_actor>(); other && other->node != options_.node) {
    if (change.handle && !change.newest.is_set())
      stamps_.on_local_peer(change.node);
    else
      stamps_.on_peer(change.node, change.newest, change.engine, change.voter_memory_bytes);
    replicas_.renew(*other);
    comparison_.on_peer(change.node);
    snapshots_.on_peer(change.node);
    failures_.on_peer(change);
    snapshots_.report_digest();
    auto* to = follow_proposer() ? nullptr : leader_.proposer(replicas_);
    if (to && to->node == change.node) // Requests on the old connection may be lost.
      request_service_.requeue(next_cids_known());
  }
}

// Received: the sender acknowledges bytes, so flow control allows further messages.
void replica::on_received(const message<schema::Received>& received) {
  auto& from = current_sender();
  if (!from)
    return events_.ignored("Received", "it has no sender");
  auto node = received->getNode();
  auto ack_offset = received->getAckOffset();
  auto report_stale = [&] {
    events_.ignored("Received", "it acknowledges no bytes in flight", {{"node", node_ref{node}}, {"ack_offset", ack_offset}});
  };
  if (leaders_.has(from)) {
    if (events_.enabled() && !leaders_.awaits(node, ack_offset))
      report_stale();
    if (leaders_.received(node, ack_offset) && proposes())
      send_proposals(proposer_.unsent());
  } else if (replicas_.has(from)) {
    if (events_.enabled() && !replicas_.awaits(node, ack_offset))
      report_stale();
    replicas_.received(node, ack_offset);
  } else if (!clients_.received(from, ack_offset, clock().now())) {
    report_stale();
  }
}

void replica::note_ack_offset(uint64_t ack_offset) {
  acks_.note(current_sender(), ack_offset);
  if (acks_.urgent())
    send_acks(*this, acks_, options_.node);
}

/// Reports slot_out and the configurations to leaders and the node actor. A leader needs the configurations to count votes. It
/// should also not stay active for long while its local replica lags too far to propose.
void replica::report_performed() {
  auto now = clock().now();
  progress_.note_condition(condition(now), condition_.lag_ms(condition_facts(now)));
  auto news = progress_.take_news(gap(), snapshots_.loader().awaits_state(), now);
  if (news == progress_reports::news::none)
    return;
  auto report = progress_report();
  // A leader gets progress from its local replica, or from all replicas if it has none. A replica that sends DecideAgain
  // reports too, because the leader would otherwise ignore the request for the next range.
  auto is_for_all = news == progress_reports::news::configuration || catch_up_.asks_leader() || !execution_->has_state();
  for (auto& to : leaders_)
    if (is_for_all || to.node == options_.node || !execution_->members().latest().replicas().contains(to.node))
      send(to.handle, report);
  if (node_)
    send(node_, report);
}

message<schema::Performed> replica::progress_report() const {
  auto now = clock().now();
  builder<schema::Performed> performed;
  performed->setNode(options_.node);
  performed->setCondition(condition(now));
  performed->setLagMs(condition_.lag_ms(condition_facts(now)));
  performed->setHasLeader(leader_.is_alive(now));
  performed->setLeader(leader_.node().value_or(0));
  write(leader_.adopted().value_or(ballot{}), performed->initLeaderBallot());
  if (snapshots_.loader().awaits_state()) {
    performed->setLoadedPercent(static_cast<uint8_t>(snapshots_.loader().percent()));
    return performed.finish();
  }
  performed->setBelow(slot_out());
  performed->setMissing(gap().missing());
  execution_->state().version.write(*performed);
  execution_->state().engine.write(*performed);
  write(execution_->members(), performed->initConfigurations());
  performed->setDisksAreFull(leader_.refuses_writes(now));
  performed->setAwaitsAcceptor(request_service_.awaits_acceptor());
  performed->setMachineIsFull(execution_->state().machine.is_full());
  if (auto risk =
        raise_risk({execution_->state(), snapshots_.background().latest_commit(), longest_batch_, options_.command_time_limit});
      !risk.empty())
    performed->setRaiseRisk(risk);
  progress_.memory().write_settings(snapshots_.background().has_storage() ? 0 : snapshots_.files().latest_bytes(), *performed);
  return performed.finish();
}

// -- timers and turns ---------------------------------------------------------

/// `on_entered` runs in the replica's thread.
std::unique_ptr<worker> replica::make_worker(std::function<void()> on_entered) {
  return environment_->make_worker([self = address(), then = [on_entered = std::move(on_entered)](const caf::error&) {
    on_entered();
  }] { disk::completion{caf::actor_cast<caf::actor>(self), then}.notify({}); });
}

void replica::use_readers(unsigned threads) {
  auto& parallel = reads_.parallel();
  auto on_failure = [this](const storage_failure& found) { return snapshots_.record_failure(found), true; };
  for (unsigned i = 0; i < threads; ++i)
    parallel.add_thread(std::bind_front(&replica::make_worker, this), on_failure);
  parallel.on_finished = [this] { yield(); };
  execution_->on_abandon = [&parallel] { parallel.abandon(); };
  snapshots_.commit_for(parallel);
}

void replica::use_worker() {
  auto on_entered = [this] {
    runner_.on_worker_entered();
    if (condition_.is_machine_stalled())
      environment_->log().info("replica: the state machine has returned; this node serves clients again");
    condition_.on_call_returned();
  };
  // A bug of the database could report damage for one write on all replicas. They would then all discard their databases. A lone
  // replica has no second opinion.
  auto on_failure = [this](const storage_failure& found) {
    auto& tracker = runner_.tracker();
    auto is_certain = !found.is_damage || !tracker.running() || !tracker.may_fail()
                      || execution_->members().for_slot(slot_out()).replicas().size() == 1;
    if (is_certain)
      snapshots_.record_failure(found);
    return is_certain;
  };
  runner_.use_worker(make_worker(on_entered), on_failure);
  if (auto threads = execution_->state().machine.traits().reader_threads; threads > 0 && snapshots_.background().has_storage())
    use_readers(threads);
  if (snapshots_.background().has_storage()) // Reads need no leader, so cluster time may be unknown.
    execution_->read_present = [this] {
      auto time = log_clock_.read_lower_bound(clock().now());
      return time ? *time : environment_->wall_clock_ms();
    };
}

void replica::begin_turn() {
  runner_.begin_turn(waits(clock().now()).free_reads() ? std::nullopt : std::optional{slot_out()});
}

/// Retries, timeouts and periodic reports.
void replica::on_tick() {
  delayed_send(this, tick_interval, tick_atom_v);
  auto now = clock().now();
  fence_after_pause();
  failure_log_.flush(now);
  warning_log_.flush(now);
  snapshots_.on_tick();
  send_acks(*this, acks_, options_.node);
  if (!runner_.present_turn().has_yielded())
    begin_turn(); // Light work never needs to yield.
  failures_.on_tick();
  if (execution_->is_in_batch())
    failures_.update_limits(execution_->undone() ? snapshots_.files().is_exporting() : waits(now).suspend_commands());
  catch_up_.skip_with_snapshot(failures_.needs_snapshot() ? slot_out() : 0);
  send_reminders(now);
  if (proposes())
    send_proposals(proposer_.unsent());
  requests_.forget_unknown();
  for (auto& idle : outbox_.forget_idle())
    demonitor(idle->address());
  progress_.note_leader(leader_.is_alive(now));
  report_performed(); // The leader needs the new slot_out before it can decide the next range again.
  continue_catching_up(now);
  snapshots_.cover_hole();
  snapshots_.fetch();
  snapshots_.report_durable();
  snapshots_.report_digest();
  leader_.report_full_disks(now);
}

/// Schedules a call of `advance`. Ignores a time in the past. Pass the `now` at which you have decided to wait, because `when`
/// may have passed since.
void replica::wake_at(time_point when, time_point now) {
  if (when <= now || (wakes_at_ > now && wakes_at_ <= when))
    return;
  wakes_at_ = when;
  delayed_send(this, when - now, wake_atom_v);
}

/// Wakes the replica at the state machine's next deadline, so that it can advance log time with an empty batch. `propose` handles
/// deadlines in the past, and the next tick those after it.
void replica::schedule_expiry() {
  auto deadline = stamps_.next_deadline();
  if (!deadline || !proposes())
    return;
  auto now = clock().now();
  auto log_time = log_clock_.read(now);
  if (log_time && *deadline > *log_time && *deadline - *log_time <= tick_interval.count())
    wake_at(now + std::chrono::milliseconds{*deadline - *log_time}, now);
}

/// Continues after the other actors and the sockets have had their turn. A plain message could be handled before those.
/// Only this one timer ends the pause. If other timers did, each would add a chain of turns, and starve the node's other actors.
void replica::yield(std::chrono::nanoseconds pause) {
  if (runner_.yield())
    delayed_send(this, pause, turn_atom_v);
}

void replica::on_turn() {
  if (auto pause = runner_.on_timer())
    return yield(*pause);
  begin_turn();
  runner_.resume_query_or_background_task(decisions_.end());
  // Slow batches and their commits may alternate. The end of a commit is then the only moment between two tasks.
  serve_reads();
  send_replies();
  continue_snapshots();
}

/// Lets the state machine do postponed work after commands, as `machine_work::background_step` states.
void replica::step_after_commands() {
  if (!has_postponed_work_ || runner_.present_turn().has_yielded() || runner_.is_paused() || snapshots_.files().delays_writes())
    return;
  has_postponed_work_ = execution_->background_step();
  if (has_postponed_work_)
    yield();
}

/// While writes wait for a snapshot, the state machine has time to serialize it.
void replica::continue_snapshots() {
  auto has_released_writes = snapshots_.take();
  auto may_step = snapshots_.files().delays_writes() && execution_->state().machine.traits().snapshots_may_delay_writes;
  if (has_released_writes || (may_step && !runner_.present_turn().has_yielded() && execution_->background_step()))
    yield();
}

/// For the simulator: finds work that only a later message would resume. `start` is the time before the first attempt.
void replica::check_no_work_is_left(time_point start) {
  if (runner_.present_turn().has_yielded() || clock().now() != start)
    return; // The next turn continues, or further work may have become due.
  auto figures = [this] {
    return std::to_array<std::pair<const char*, uint64_t>>({{"slot_out", slot_out()},
                                                            {"slot_in", proposer_.slot_in()},
                                                            {"the queued requests", requests_.queued()},
                                                            {"the tasks", runner_.tasks().started()},
                                                            {"the read round", read_rounds_.round()},
                                                            {"the waiting reads", read_rounds_.bytes()},
                                                            {"the subscribers", subscribers_.size()},
                                                            {"the jobs for snapshots", snapshots_.submitted_jobs()},
                                                            {"the jobs for failures", failures_.is_writing()},
                                                            {"the learning", learned_at_.has_value()},
                                                            {"the next turn", runner_.present_turn().has_yielded()},
                                                            {"the timer", wakes_at_.time_since_epoch().count()}});
  };
  auto before = figures();
  send_watch sent;
  do_possible_work();
  check_invariant(!sent.first(), "no work is left", "a second attempt has sent {} at slot_out {}", sent.first().value_or(""),
                  slot_out());
  for (size_t i = 0; auto [name, value] : figures())
    check_invariant(value == before[i++].second, "no work is left", "a second attempt has changed {} at slot_out {}", name,
                    slot_out());
}

} // namespace synod
