#include "synod/actors/replica/replica_snapshots.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

namespace synod {

replica_snapshots::replica_snapshots(replica_actor::base& actor, environment& host, const options& settings,
                                     snapshot_store::inventory stored, other_parts parts, callbacks owner)
  : actor_{actor},
    host_{host},
    parts_{parts},
    owner_{std::move(owner)},
    database_{host.files(), settings.files.directory, settings.files.origin},
    files_{host.files(), settings.files, stored, host.random()},
    sender_{host.files(), settings.node, settings.chunk_bytes},
    background_{parts.performed, parts.running, database_, settings.files.after_bytes},
    taker_{host, files_, background_, parts.performed, parts.comparison.digests(), settings.node, settings.files.origin},
    receiver_{host.files(), {settings.files.directory, settings.files.origin, settings.bytes_per_second, settings.chunk_bytes}},
    catch_up_{host, files_, parts.performed, parts.comparison.digests(), receiver_},
    loader_{host,
            files_,
            parts.performed,
            {settings.files.origin, settings.fresh_state, settings.is_alone,
             background_.has_storage() ? std::optional{database_} : std::nullopt}},
    conversion_{host, settings.node, settings.files.directory, settings.files.reserve_bytes},
    start_problems_{std::move(stored.problems)} {}

void replica_snapshots::start() {
  continue_loading(loader_.start(std::exchange(start_problems_, {}), clock().now()));
}

void replica_snapshots::stop(bool is_clean) {
  background_.stop(is_clean);
  loader_.cancel();
  if (started_.pending())
    started_.deliver(caf::make_error(caf::sec::request_receiver_down));
  sender_.clear();
}

void replica_snapshots::on_tick() {
  auto now = clock().now();
  loader_.on_tick();
  if (!receiver_.in_progress() && receiver_.prepared_bytes() == 0 && loader_.retry_if_due(now))
    continue_loading(state_loader::outcome::continues);
  auto is_serving =
    parts_.performed.has_state() && !receiver_.wanted() && !receiver_.catching_up() && !parts_.comparison.is_quarantined();
  conversion_.on_tick(background_.latest_commit(), is_serving, now);
  parts_.comparisons_due.set_snapshot_bytes(taker_.state_bytes());
}

// -- taking -------------------------------------------------------------------

/// `then` is called when the work is done or has failed.
void replica_snapshots::submit(disk_work work, std::function<void(const caf::error&)> then) {
  ++submitted_jobs_;
  host_.files().submit(work.lane, std::move(work.run), {caf::actor_cast<caf::actor>(&actor_), std::move(then)});
}

void replica_snapshots::performed(uint64_t bytes, uint64_t work) {
  if (background_.has_storage())
    background_.performed(bytes, work);
  else
    files_.performed(bytes, work);
}

void replica_snapshots::want_durable(slot_number below) {
  if (background_.has_storage())
    background_.want_point(below);
  else
    files_.want(below);
}

bool replica_snapshots::update_hold(bool has_proposals, time_point now) {
  if (!may_delay_writes_)
    return false;
  hold_.update(taker_.is_due(now) || files_.delays_writes(), has_proposals, slot_out(), now);
  return hold_.is_active();
}

bool replica_snapshots::delays_batches() const {
  return files_.delays_writes()
         && (parts_.running.is_paused() || !parts_.performed.state().machine.traits().snapshots_may_delay_writes);
}

void replica_snapshots::cover_hole() {
  if (last_hole_ != 0 && slot_out() > last_hole_ && slot_out() >= parts_.catching_up.decided_below())
    want_durable(std::exchange(last_hole_, 0) + 1);
}

bool replica_snapshots::take() {
  auto start = clock().now();
  if (files_.is_idle(slot_out(), start) && hold_.is_idle() && !parts_.running.tasks().has_worker())
    return false;
  auto was_holding = hold_.is_active(), was_waiting = delays_batches();
  // The snapshot of a comparison must start at its slot.
  auto awaits_proposals = parts_.proposals.in_flight() > 0 && (files_.taking() || parts_.comparisons_due.marked() != slot_out());
  update_hold(awaits_proposals, start);
  if (auto work = taker_.next_write(!hold_.is_draining(), start))
    submit(std::move(*work), [this](auto& failure) { on_snapshot_written(failure); });
  taker_.note_stall(clock().now() - start);
  return !update_hold(awaits_proposals, start) && (was_holding || (was_waiting && !delays_batches()));
}

void replica_snapshots::on_snapshot_written(const caf::error& failure) {
  auto digest = taker_.on_written(failure, clock().now());
  if (digest && digest->slot_out == parts_.comparisons_due.marked()) {
    parts_.comparison.set_digest(*digest);
    judge_state();
    report_digest();
  }
  report_durable();
}

void replica_snapshots::report_durable() {
  auto needed = loader_.is_loading() ? snapshot_catch_up::needed_log{loader_.slot_out(), loader_.slot_out()}
                                     : catch_up_.on_progress(owner_.gap());
  auto report = taker_.take_report(needed, clock().now());
  if (!report)
    return;
  for (auto& to : parts_.acceptors)
    actor_.send(to.handle, report);
  if (parts_.node)
    actor_.send(parts_.node, report);
}

void replica_snapshots::repeat_durable() {
  taker_.repeat_report();
  report_durable();
}

// -- serving and fetching -----------------------------------------------------

void replica_snapshots::on_ask_snapshot(const message<schema::AskSnapshot>& request) {
  auto& from = actor_.current_sender();
  if (!from)
    return events_.ignored("AskSnapshot", "it has no sender");
  if (auto answer = answer_to(request, from, clock().now()))
    actor_.send(caf::actor_cast<replica_actor>(from), answer);
  send_snapshot_chunks(from);
}

/// Returns a refusal or the answer to a reminder, or null if the request asks for further chunks.
message<schema::SnapshotChunk> replica_snapshots::answer_to(const message<schema::AskSnapshot>& request,
                                                            const caf::strong_actor_ptr& from, time_point now) {
  if (parts_.comparison.is_quarantined() || !parts_.performed.has_state()) { // A load would delay the chunks.
    events_.refused("AskSnapshot", parts_.performed.has_state() ? "this replica is quarantined" : "this replica has no state");
    return sender_.empty_reply();
  }
  auto* latest = files_.latest();
  auto needs_new = slot_out() > request->getAbove() && (!latest || latest->slot_out <= request->getAbove());
  if (needs_new)
    files_.want(request->getAbove() + 1); // No snapshot is recent enough, so take one for the next request.
  if (needs_new && parts_.performed.undone() && request->getAbove() < background_.snapshot_slot_out()) {
    files_.want_only(request->getAbove() + 1); // A later slot is out of reach for now, and its request will be repeated.
    take();
  }
  if (needs_new && parts_.running.overdue() && is_replica_of_slot(from))
    parts_.running.stop_overdue(); // The write occupies the worker, and cannot fail without that replica.
  if (needs_new && background_.has_storage()
      && !files_.waits_to_retry(now)) // After a refusal, the next replica would export too.
    return sender_.preparing_reply(files_.bytes_in_progress());
  auto answer = sender_.on_ask(from, *request, files_, now);
  if (answer && answer->getToken() == 0)
    events_.refused("AskSnapshot", sender_.refusal_reason(), {{"above", request->getAbove()}, {"offset", request->getOffset()}});
  return answer;
}

bool replica_snapshots::is_replica_of_slot(const caf::strong_actor_ptr& handle) const {
  return std::ranges::any_of(parts_.performed.members().for_slot(slot_out()).replicas(), [&](node_id node) {
    return caf::actor_cast<caf::strong_actor_ptr>(parts_.replicas.handle_of(node)) == handle;
  });
}

message<schema::SnapshotChunk> replica_snapshots::chunk_after_read(const caf::strong_actor_ptr& from, const caf::error& failure) {
  if (failure)
    events_.refused("AskSnapshot", "the snapshot file cannot be read");
  if (failure == caf::sec::invalid_argument && files_.replace_damaged(sender_.token_for(from))) {
    mark_rare<"snapshots: a source finds damage">();
    host_.log().error("replica: {}; a new snapshot replaces it; check the disk", text_of(failure));
  }
  auto chunk = sender_.done(from, failure);
  return parts_.comparison.is_quarantined() ? sender_.empty_reply() : chunk;
}

/// Reads and sends the requested chunks, one after the other.
void replica_snapshots::send_snapshot_chunks(const caf::strong_actor_ptr& to) {
  if (auto read = sender_.next_read(to, files_))
    submit(std::move(*read), [this, to](auto& failure) {
      actor_.send(caf::actor_cast<replica_actor>(to), chunk_after_read(to, failure));
      send_snapshot_chunks(to);
    });
}

/// Returns `nullopt` if no snapshot may replace the state now. An unreadable database may be intact, and log truncation may have
/// counted on it. The snapshot of a lagging replica would then lose slots.
std::optional<slot_number> replica_snapshots::min_fetched_slot_out() {
  constexpr unsigned min_failed_reads = 3; // A short outage needs no copy.
  if (loader_.failed_reads() == 0)
    return 1;
  auto decided_below = parts_.catching_up.decided_below();
  if (loader_.failed_reads() < min_failed_reads || !parts_.leader.is_alive(clock().now()) || decided_below == 1)
    return std::nullopt;
  if (std::exchange(unreadable_ballot_, parts_.leader.adopted())
      != parts_.leader.adopted()) // No export could meet a rising limit.
    unreadable_below_ = decided_below;
  return unreadable_below_;
}

void replica_snapshots::fetch() {
  auto min_slot_out = min_fetched_slot_out();
  if (loader_.is_loading() || is_install_due_ || !min_slot_out)
    return;
  if (auto [source, ask_snapshot] =
        catch_up_.next_request(parts_.catching_up, parts_.catching_up.reachable(parts_.replicas.nodes()), parts_.leader.node(),
                               *min_slot_out, clock().now());
      ask_snapshot)
    actor_.send(parts_.replicas.handle_of(source), ask_snapshot);
  if (auto work = receiver_.next_write())
    submit(std::move(*work), [this](auto& failure) { on_received(failure); });
}

void replica_snapshots::on_snapshot_chunk(const message<schema::SnapshotChunk>& chunk) {
  if (is_install_due_)
    return events_.ignored("SnapshotChunk", "a fetched snapshot waits to be loaded");
  auto fresh = !receiver_.in_progress();
  catch_up_.on_chunk(chunk);
  fetch();
  if (fresh && receiver_.in_progress())
    report_durable(); // The acceptors must keep the slots after this snapshot.
}

void replica_snapshots::on_received(const caf::error& failure) {
  using outcome = snapshot_receiver::outcome;
  switch (catch_up_.on_job_done(failure, clock().now())) {
    case outcome::needs_more:
      return fetch();
    case outcome::complete:
      return submit(receiver_.verify(), [this](auto& why) { on_received(why); });
    case outcome::verified:
      return install_snapshot();
    case outcome::failed:
      return; // A later tick asks the next replica.
  }
}

// -- loading ------------------------------------------------------------------

void replica_snapshots::resume_install() {
  if (is_install_due_)
    install_snapshot();
  else if (conversion_.stage() == conversion_turns::stage::WANTED)
    convert_if_due();
}

/// Waits for the end of snapshots too, because loading would remove an export that a backup or a replica still reads.
void replica_snapshots::convert_if_due() {
  auto now = clock().now();
  auto is_idle = parts_.performed.has_whole_slots() && !receiver_.wanted() && !parts_.running.is_paused() && !files_.taking()
                 && !files_.latest() && !background_.has_source();
  if (!is_idle || !conversion_.is_due(parts_.performed.members().latest().replicas(), now))
    return;
  conversion_.on_started(now);
  loader_.convert(background_.prepare_commit(), background_.latest_commit().directory_bytes, now);
  background_.on_loaded({});
  continue_loading(state_loader::outcome::continues);
}

/// Replaces the state by the fetched snapshot, unless that has become useless.
void replica_snapshots::install_snapshot() {
  auto& tasks = parts_.running.tasks();
  if (tasks.has_worker()) { // Only the worker may end a snapshot of the old state.
    files_.give_up(clock().now());
    background_.run(clock().now());
  }
  is_install_due_ = tasks.has_worker() ? parts_.running.is_paused() : tasks.paused() == runner::task::query;
  if (is_install_due_)
    return; // `resume_install` tries again.
  auto fetched = catch_up_.take_if_useful();
  if (!fetched)
    return;
  if (parts_.comparison.has_digest()) {
    parts_.comparison.set_digest({});
    report_digest();
  }
  background_.on_loaded({});
  loader_.install(*fetched, clock().now());
  continue_loading(state_loader::outcome::continues);
}

void replica_snapshots::continue_loading(state_loader::outcome step) {
  if (step == state_loader::outcome::loaded)
    return on_loaded();
  if (step == state_loader::outcome::continues) {
    owner_.on_unloaded();
    submit(loader_.next_job(), [this](auto& failure) { continue_loading(loader_.on_job_done(failure, clock().now())); });
  } else if (step == state_loader::outcome::fatal) {
    return host_.fatal("replica: " + text_of(loader_.failure()) + "; the next start tries again");
  } else if (step == state_loader::outcome::needs_snapshot) {
    if (started_.pending())
      started_.deliver(caf::ok_atom_v);
  } else if (!loader_.is_starting()) {
    catch_up_.on_unusable(loader_.failure(), clock().now());
  } else if (started_.pending()) {
    started_.deliver(loader_.failure());
  }
  owner_.on_load_step();
}

void replica_snapshots::on_loaded() {
  auto now = clock().now();
  if (started_.pending())
    started_.deliver(caf::ok_atom_v);
  background_.on_loaded(loader_.commit());
  if (auto problem = loader_.take_conversion())
    conversion_.on_finished(std::move(*problem), now);
  if (!files_.latest() && slot_out() == 1) // An operator ends a quarantine by removing the snapshots and the database.
    parts_.comparison.forget_state();
  else
    catch_up_.on_loaded();
  parts_.comparison.on_loaded();
  report_digest();
  owner_.on_loaded(now);
}

caf::result<caf::ok_atom> replica_snapshots::on_await_start() {
  if (!loader_.is_starting())
    return caf::ok_atom_v;
  if (loader_.failure())
    return loader_.failure();
  return started_ = actor_.make_response_promise<caf::ok_atom>();
}

// -- comparing states ---------------------------------------------------------

void replica_snapshots::start_comparison(comparison_schedule::mark mark, time_point now) {
  if (background_.has_storage()) // A damaged log waits for this point.
    want_durable(slot_out());
  if (mark == comparison_schedule::mark::ROUTINE && files_.is_exporting())
    return events_.ignored("comparison", "an export is in progress", {{"slot_out", slot_out()}});
  if (!parts_.comparison.start(mark, files_.slot_in_progress(), now))
    return;
  files_.restart_at(slot_out(), now);
  take();
}

void replica_snapshots::on_state_digest(schema::StateDigest::Reader report) {
  parts_.comparison.on_report(report);
  conversion_.on_report(report, clock().now());
  judge_state();
}

void replica_snapshots::judge_state() {
  if (!parts_.comparison.judge())
    return;
  files_.give_up(clock().now()); // The replica has just entered the quarantine.
  report_durable();
  report_digest();
}

void replica_snapshots::report_digest() {
  auto report = parts_.comparison.take_report(clock().now(), conversion_.stage(), conversion_.needs_reports());
  if (!report)
    return;
  for (auto& to : parts_.replicas)
    actor_.send(to.handle, report->content);
  if (report->store)
    submit(std::move(*report->store), [this](const caf::error& failure) {
      if (!failure)
        return;
      parts_.comparison.on_store_failed();
      parts_.failure_log.log({}, "cannot store the digest of the state: " + text_of(failure) + "; retrying", clock().now());
    });
}

} // namespace synod
