// Part of class replica: taking, serving, fetching and installing snapshots.
#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

/// A step of a snapshot that blocks the replica for longer than this causes a warning.
constexpr std::chrono::milliseconds max_quiet_stall{20};

} // namespace

/// `then` is called when the work is done or has failed.
void replica::submit(disk_work work, std::function<void(const caf::error&)> then) {
  auto self = then ? caf::actor_cast<caf::actor>(this) : nullptr;
  environment_->files().submit(work.lane, std::move(work.run), {self, std::move(then)});
}

/// Starts a snapshot if one is due, and submits the next disk job.
void replica::take_snapshot() {
  if (is_quarantined())
    return; // The snapshots stay as they are, because the operator may find that this replica was the correct one.
  auto now = clock().now();
  snapshots_.expire_pins(now);
  mark_rare<"replica: a snapshot is due within a batch">(execution_->is_in_batch() && snapshots_.due(slot_out(), now));
  if (snapshots_.due(slot_out(), now) && !execution_->is_in_batch()) {
    snapshots_.begin(std::make_unique<state_snapshot>(execution_->state(), options_.snapshots.origin,
                                                      std::max<uint64_t>(1, environment_->random())));
    events_.changed("writing a snapshot", "enough bytes were performed, or a snapshot was requested", {{"slot_out", slot_out()}});
  }
  if (snapshots_.exceeds_memory_limit()) {
    environment_->log().warn("replica: snapshot aborted: the state changes faster than the disk writes; retrying with "
                             "more memory: held_bytes={}",
                             snapshots_.held_bytes());
    mark_rare<"replica: aborts a snapshot that holds too much memory">();
    snapshots_.give_up_for_memory(now);
  }
  if (auto work = snapshots_.next_work())
    submit(std::move(*work), [this](auto& failure) {
      auto taken_before = snapshots_.taken();
      if (auto problem = snapshots_.done(failure, clock().now()))
        environment_->log().error("replica: {}", text_of(problem));
      if (snapshots_.taken() > taken_before)
        events_.changed("done with its snapshot", "the file is synced", {{"durable_below", snapshots_.durable_below()}});
      if (snapshots_.taken() > taken_before && snapshots_.last_started() == comparison_schedule_.marked())
        set_digest(snapshots_.last_digest());
      report_durable();
      take_snapshot();
    });
  auto stall = std::chrono::duration_cast<std::chrono::microseconds>(clock().now() - now);
  snapshots_.note_stall(stall);
  if (stall > max_quiet_stall)
    environment_->log().warn("replica: serializing a part of a snapshot delayed commands by {} ms", stall.count() / 1000);
}

/// Returns the first slot that acceptors should keep for this replica, or 0 if it has no such need. During a fetch this is the
/// snapshot's slot. Afterwards it is slot_out, until the replica has caught up.
slot_number replica::first_needed_slot() {
  copy_.note_progress(slot_out(), target());
  return copy_.slot_out() != 0 ? copy_.slot_out() : copy_.catching_up() ? slot_out() : 0;
}

/// Sends Durable. Acceptors truncate the slots that enough replicas hold durably (section 4.2), except those from
/// `first_needed_slot` on.
void replica::report_durable() {
  auto now = clock().now();
  auto below = is_quarantined() ? 1 : snapshots_.durable_below(); // A wrong state must not count as a copy of the log.
  auto keep_from = first_needed_slot();
  if (reported_durable_ == std::pair{below, copy_.slot_out()} && !repeat_durable_.due(now))
    return;
  repeat_durable_.tried(now);
  reported_durable_ = {below, copy_.slot_out()};
  builder<schema::Durable> durable;
  durable->setNode(options_.node);
  if (!execution_->members().empty())
    write(execution_->members(), durable->initConfigurations());
  if (auto* latest = snapshots_.latest(); latest && !is_quarantined())
    durable->setLatest(latest->slot_out);
  durable->setBelow(below);
  durable->setKeepFrom(keep_from);
  durable->setCannotSnapshot(snapshots_.has_failed() || is_quarantined());
  auto report = durable.finish();
  for (auto& to : acceptors_)
    send(to.handle, report);
  if (node_)
    send(node_, report);
}

// -- serving snapshots --------------------------------------------------------

void replica::on_ask_snapshot(const message<schema::AskSnapshot>& request) {
  auto& from = current_sender();
  if (!from)
    return events_.ignored("AskSnapshot", "it has no sender");
  if (is_quarantined()) {
    events_.refused("AskSnapshot", "this replica is quarantined");
    return send(caf::actor_cast<replica_actor>(from), serving_.empty_reply());
  }
  auto* latest = snapshots_.latest();
  if (slot_out() > request->getAbove() && (!latest || latest->slot_out <= request->getAbove()))
    snapshots_.want(request->getAbove() + 1); // No snapshot is recent enough, so take one for the next request.
  if (auto work = serving_.on_ask(from, *request, snapshots_, clock().now()))
    return submit(std::move(*work), [this, from](auto& failure) {
      if (failure)
        events_.refused("AskSnapshot", "the snapshot file cannot be read");
      auto chunk = serving_.done(from, failure);
      send(caf::actor_cast<replica_actor>(from), is_quarantined() ? serving_.empty_reply() : chunk);
    });
  if (serving_.is_reading_for(from))
    return events_.ignored("AskSnapshot", "a chunk is already being read for this sender", {{"offset", request->getOffset()}});
  events_.refused("AskSnapshot", serving_.refusal_reason(), {{"above", request->getAbove()}, {"offset", request->getOffset()}});
  send(caf::actor_cast<replica_actor>(from), serving_.empty_reply());
}

// -- fetching a snapshot ------------------------------------------------------

/// Requests the next snapshot chunk, if the replica can catch up only with a snapshot.
void replica::fetch_snapshot() {
  auto was_wanted = copy_.wanted();
  if (catch_up_.needs_snapshot(slot_out()) && !is_quarantined())
    copy_.want(slot_out());
  else if (copy_.wanted())
    copy_.give_up();
  auto* cause = execution_->members().empty() ? "it is joining and has no state"
                : catch_up_.is_stranded()     ? "the connected acceptors cannot provide the missing slots"
                                              : "the missing slots were truncated";
  if (copy_.wanted() && !was_wanted)
    events_.changed("looking for a snapshot", cause, {{"slot_out", slot_out()}});
  else if (!copy_.wanted() && was_wanted)
    events_.changed("continuing without a snapshot", "the log may provide the missing slots", {{"slot_out", slot_out()}});
  if (auto work = copy_.discard())
    submit(std::move(*work));
  if (copy_.should_report_no_source(clock().now()))
    environment_->log().error("replica: cannot catch up from slot {}: {}, and no other replica offers a snapshot; check that the "
                              "other nodes are running and reachable",
                              slot_out(), cause);
  auto leading = active_ ? std::optional{active_->leader} : std::nullopt;
  auto next_chunk = copy_.to_ask(replicas_.nodes(), leading, clock().now());
  if (!next_chunk)
    return;
  builder<schema::AskSnapshot> ask;
  ask->setAbove(next_chunk->above);
  ask->setToken(next_chunk->token);
  ask->setOffset(next_chunk->offset);
  send(replicas_.handle_of(next_chunk->replica), ask.finish());
}

void replica::on_snapshot_chunk(const message<schema::SnapshotChunk>& chunk) {
  auto fresh = !copy_.in_progress();
  if (auto work = copy_.on_chunk(*chunk))
    submit(std::move(*work), [this](auto& failure) { on_copied(failure); });
  else
    events_.ignored("SnapshotChunk", copy_.ignore_reason(),
                    {{"replica", node_ref{chunk->getNode()}}, {"offset", chunk->getOffset()}});
  if (fresh && copy_.in_progress()) {
    environment_->log().info("replica: fetching a snapshot from node {}: bytes={} slot_out={}", name_of(chunk->getNode()),
                             copy_.bytes(), copy_.slot_out());
    events_.changed("fetching a snapshot", "the first chunk arrived",
                    {{"replica", node_ref{chunk->getNode()}}, {"slot_out", copy_.slot_out()}});
    report_durable();
  }
}

void replica::on_copied(const caf::error& failure) {
  using outcome = snapshot_copy::outcome;
  switch (copy_.done(failure, clock().now())) {
    case outcome::needs_more:
      return fetch_snapshot();
    case outcome::complete:
      return submit(copy_.restore(options_.fresh_state()), [this](auto& why) { on_copied(why); });
    case outcome::restored:
      return install(copy_.take());
    case outcome::failed:
      environment_->log().warn("replica: cannot use the fetched snapshot: {}; trying the next replica after a pause",
                               copy_.problem());
  }
}

/// Replaces the state by a fetched one, unless the replica has passed that state in the meantime (R4).
void replica::install(snapshot_copy::restored fetched) {
  if (is_quarantined()) // The fetch has started before the quarantine.
    return dispose(std::move(fetched.state));
  auto now = clock().now();
  snapshots_.add(fetched.info);
  if (fetched.state.slot_out <= slot_out()) {
    mark_rare<"replica: has passed the snapshot that it has fetched">();
    events_.ignored("fetched snapshot", "its slots were already performed",
                    {{"snapshot", fetched.state.slot_out}, {"slot_out", slot_out()}});
    return dispose(std::move(fetched.state));
  }
  events_.changed("continuing from a snapshot", "the fetched file is intact", {{"slot_out", fetched.state.slot_out}});
  environment_->log().info("replica: installed a snapshot of slot {}, skipping {} slots", fetched.state.slot_out,
                           fetched.state.slot_out - slot_out());
  mark_rare<"replica: installs a snapshot">();
  snapshots_.give_up(now); // A snapshot in progress refers to the old state.
  copy_.installed();
  dispose(execution_->install(std::move(fetched.state)));
  if (comparison_.own().slot_out != 0)
    set_digest({});
  decisions_.skip_to(slot_out());
  proposer_.jump_to(slot_out());
  log_clock_.on_log_time(execution_->state().log_time, now);
  announce_configuration();
  resend_requests();
  perform_decided();
  serve_reads();
  schedule_expiry();
  report_durable();
  ask(catch_up_.on_progress(slot_out(), target(), connected_acceptors_, now));
}

/// Destroys a state in a disk job, because freeing a large state would block the replica.
void replica::dispose(replicated_state obsolete) {
  auto moved = std::make_shared<std::optional<replicated_state>>(std::move(obsolete));
  submit({disk::lane::bulk, [moved]() -> caf::error {
            moved->reset();
            return caf::none;
          }});
}

} // namespace synod
