#include "synod/actors/replica/snapshots/snapshot_service.hpp"

#include "synod/actors/role/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds max_quiet_stall{20}; // a longer step of a snapshot causes a warning
constexpr std::chrono::seconds durable_interval{1};
constexpr uint32_t max_repeated_installs = 3;

} // namespace

snapshot_service::snapshot_service(environment& host, snapshots& local, execution& state, const state_comparison& comparison,
                                   const options& settings)
  : host_{host},
    execution_{state},
    comparison_{comparison},
    here_{settings.node},
    origin_{settings.local.origin},
    local_{local},
    copy_{host.files(), {settings.local.directory, origin_, settings.fetched_bytes_per_second}},
    serving_{host.files(), here_, settings.chunk_bytes} {
  if (auto& members = state.members(); !members.empty() && members.latest().number() > 0)
    local_.want(members.latest_from()); // Removed nodes may leave once this snapshot is durable.
}

// -- taking -------------------------------------------------------------------

bool snapshot_service::update_hold(bool has_proposals, time_point now) {
  if (!may_delay_writes_)
    return false;
  auto is_due = local_.due(execution_.slot_out(), now) && !comparison_.is_quarantined();
  hold_.update(is_due || local_.delays_writes(), has_proposals, execution_.slot_out(), now);
  return hold_.is_active();
}

std::optional<disk_work> snapshot_service::next_write(time_point now) {
  if (comparison_.is_quarantined())
    return std::nullopt;
  local_.expire_pins(now);
  mark_rare<"replica: a snapshot is due within a batch">(execution_.is_in_batch() && local_.due(execution_.slot_out(), now));
  if (local_.due(execution_.slot_out(), now) && !hold_.is_draining() && !execution_.is_in_batch()) {
    local_.begin(std::make_unique<state_snapshot>(execution_.state(), origin_, std::max<uint64_t>(1, host_.random())));
    events_.changed("writing a snapshot", "enough bytes were performed, or a snapshot was requested",
                    {{"slot_out", execution_.slot_out()}});
  }
  if (local_.exceeds_memory_limit()) {
    host_.log().warn("replica: snapshot aborted: the state changes faster than the disk writes; retrying with "
                     "more memory: held_bytes={}",
                     local_.held_bytes());
    mark_rare<"replica: aborts a snapshot that holds too much memory">();
    local_.give_up_for_memory(now);
  }
  return local_.next_work();
}

void snapshot_service::note_stall(time_point::duration length) {
  auto stall = std::chrono::duration_cast<std::chrono::microseconds>(length);
  local_.note_stall(stall);
  if (stall > max_quiet_stall)
    host_.log().warn("replica: serializing a part of a snapshot delayed commands by {} ms", stall.count() / 1000);
}

std::optional<state_digest> snapshot_service::on_written(const caf::error& failure, time_point now) {
  auto taken_before = local_.taken();
  if (auto problem = local_.done(failure, now))
    host_.log().error("replica: {}", text_of(problem));
  if (local_.taken() == taken_before)
    return std::nullopt;
  events_.changed("done with its snapshot", "the file is synced", {{"durable_below", local_.durable_below()}});
  return local_.last_digest();
}

message<schema::Durable> snapshot_service::take_report(slot_gap gap, time_point now) {
  // A wrong state must not count as a copy of the log.
  auto below = comparison_.is_quarantined() ? 1 : local_.durable_below();
  copy_.note_progress(gap.slot_out, gap.target);
  if (reported_ == std::pair{below, copy_.slot_out()} && now < next_report_)
    return {};
  next_report_ = now + durable_interval;
  reported_ = {below, copy_.slot_out()};
  builder<schema::Durable> durable;
  durable->setNode(here_);
  if (!execution_.members().empty())
    write(execution_.members(), durable->initConfigurations());
  if (auto* latest = local_.latest(); latest && !comparison_.is_quarantined())
    durable->setLatest(latest->slot_out);
  durable->setBelow(below);
  // Acceptors keep the slots after a fetched snapshot until the replica has caught up, or it would need another snapshot.
  durable->setKeepFrom(copy_.slot_out() != 0 ? copy_.slot_out() : copy_.catching_up() ? gap.slot_out : 0);
  durable->setCannotSnapshot(local_.has_failed() || comparison_.is_quarantined());
  return durable.finish();
}

// -- serving ------------------------------------------------------------------

snapshot_service::answer snapshot_service::on_ask(const message<schema::AskSnapshot>& request, const caf::strong_actor_ptr& from,
                                                  time_point now) {
  if (comparison_.is_quarantined()) {
    events_.refused("AskSnapshot", "this replica is quarantined");
    return {.refusal = serving_.empty_reply()};
  }
  auto* latest = local_.latest();
  if (execution_.slot_out() > request->getAbove() && (!latest || latest->slot_out <= request->getAbove()))
    local_.want(request->getAbove() + 1); // No snapshot is recent enough, so take one for the next request.
  if (auto work = serving_.on_ask(from, *request, local_, now))
    return {.read = std::move(work)};
  if (serving_.is_reading_for(from)) {
    events_.ignored("AskSnapshot", "a chunk is already being read for this sender", {{"offset", request->getOffset()}});
    return {};
  }
  events_.refused("AskSnapshot", serving_.refusal_reason(), {{"above", request->getAbove()}, {"offset", request->getOffset()}});
  return {.refusal = serving_.empty_reply()};
}

message<schema::SnapshotChunk> snapshot_service::on_read(const caf::strong_actor_ptr& from, const caf::error& failure) {
  if (failure)
    events_.refused("AskSnapshot", "the snapshot file cannot be read");
  if (failure == caf::sec::invalid_argument && local_.replace_damaged(serving_.token_for(from)))
    host_.log().error("replica: {}; a new snapshot replaces it; check the disk", text_of(failure));
  auto chunk = serving_.done(from, failure);
  return comparison_.is_quarantined() ? serving_.empty_reply() : chunk;
}

// -- fetching -----------------------------------------------------------------

std::pair<node_id, message<schema::AskSnapshot>> snapshot_service::next_request(const catch_up& learning,
                                                                                const node_set& replicas,
                                                                                std::optional<node_id> leading, time_point now) {
  auto was_wanted = copy_.wanted();
  if (!was_wanted && execution_.is_paused())
    return {}; // The client of the long command would lose its result.
  if (learning.needs_snapshot(execution_.slot_out()) && !comparison_.is_quarantined())
    copy_.want(execution_.slot_out());
  else if (copy_.wanted())
    copy_.give_up();
  auto* cause = execution_.members().empty() ? "it is joining and has no state"
                : learning.is_stranded()     ? "the connected acceptors cannot provide the missing slots"
                                             : "the missing slots were truncated";
  if (copy_.wanted() && !was_wanted)
    events_.changed("looking for a snapshot", cause, {{"slot_out", execution_.slot_out()}});
  else if (!copy_.wanted() && was_wanted)
    events_.changed("continuing without a snapshot", "the log may provide the missing slots",
                    {{"slot_out", execution_.slot_out()}});
  if (auto work = copy_.discard())
    host_.files().submit(work->lane, std::move(work->run), {});
  if (copy_.should_report_no_source(now))
    host_.log().error("replica: cannot catch up from slot {}: {}, and no other replica offers a snapshot; check that the "
                      "other nodes are running and reachable",
                      execution_.slot_out(), cause);
  auto next_chunk = copy_.to_ask(replicas, leading, now);
  if (!next_chunk)
    return {};
  builder<schema::AskSnapshot> ask;
  ask->setAbove(next_chunk->above);
  ask->setToken(next_chunk->token);
  ask->setOffset(next_chunk->offset);
  return {next_chunk->replica, ask.finish()};
}

std::optional<disk_work> snapshot_service::on_chunk(const message<schema::SnapshotChunk>& chunk) {
  auto fresh = !copy_.in_progress();
  auto work = copy_.on_chunk(*chunk);
  if (!work)
    events_.ignored("SnapshotChunk", copy_.ignore_reason(),
                    {{"replica", node_ref{chunk->getNode()}}, {"offset", chunk->getOffset()}});
  if (fresh && copy_.in_progress()) {
    host_.log().info("replica: fetching a snapshot from node {}: bytes={} slot_out={}", execution_.name_of(chunk->getNode()),
                     copy_.bytes(), copy_.slot_out());
    events_.changed("fetching a snapshot", "the first chunk arrived",
                    {{"replica", node_ref{chunk->getNode()}}, {"slot_out", copy_.slot_out()}});
  }
  return work;
}

bool snapshot_service::install(time_point now) {
  auto fetched = copy_.take();
  if (comparison_.is_quarantined()) { // The fetch has started before the quarantine.
    dispose(std::move(fetched.state));
    return false;
  }
  local_.add(fetched.info);
  if (fetched.state.slot_out <= execution_.slot_out()) {
    mark_rare<"replica: has passed the snapshot that it has fetched">();
    events_.ignored("fetched snapshot", "its slots were already performed",
                    {{"snapshot", fetched.state.slot_out}, {"slot_out", execution_.slot_out()}});
    dispose(std::move(fetched.state));
    return false;
  }
  events_.changed("continuing from a snapshot", "the fetched file is intact", {{"slot_out", fetched.state.slot_out}});
  host_.log().info("replica: installed a snapshot of slot {}, skipping {} slots", fetched.state.slot_out,
                   fetched.state.slot_out - execution_.slot_out());
  mark_rare<"replica: installs a snapshot">();
  local_.give_up(now); // A snapshot in progress refers to the old state.
  copy_.installed();
  dispose(execution_.install(std::move(fetched.state)));
  return true;
}

/// Destroys a state in a disk job, because freeing a large state would block the replica.
void snapshot_service::dispose(replicated_state obsolete) {
  auto moved = std::make_shared<std::optional<replicated_state>>(std::move(obsolete));
  auto destroy = [moved] {
    moved->reset();
    return caf::error{};
  };
  host_.files().submit(disk::lane::bulk, destroy, {});
}

void snapshot_service::describe(status_entries& to) const {
  to.gauge("durable below", local_.durable_below(), "All lower slots are in two snapshots")
    .counter("snapshots taken", local_.taken(), "Completed snapshots")
    .counter("snapshots damaged", local_.damaged(), "Snapshots that were unusable at the start or during a transfer")
    .counter("snapshots aborted", local_.aborted_for_memory(), "Snapshots that retained too much memory")
    .gauge("snapshot bytes", in_bytes(local_.bytes()), "Size of the snapshots on disk")
    .gauge("snapshot bytes held", in_bytes(local_.held_bytes()), "Memory that the snapshot in progress retains")
    .gauge("max snapshot pause us", local_.max_stall(), "The longest step of a snapshot, during which commands waited")
    .gauge("snapshot bytes fetched", in_bytes(copy_.fetched_bytes()), "Received part of the snapshot that is being fetched")
    .gauge("snapshot bytes to fetch", in_bytes(copy_.bytes()), "Size of the snapshot that is being fetched")
    .gauge("repeated snapshot installs", copy_.repeated_installs(), "Snapshots that were fetched without catching up")
    .problem("no-space-for-snapshot", copy_.lacks_space(),
             "the disk of this node has no space for the snapshot that its replica needs; enlarge the disk, or move the folder "
             "'previous' out of the data directory if it exists")
    .problem("snapshots-in-vain", copy_.repeated_installs() >= max_repeated_installs,
             fmt::format("the replica of this node has fetched {} snapshots without catching up; raise snapshot-rate of "
                         "[replica], or spare-limit of [acceptor]",
                         copy_.repeated_installs()));
}

} // namespace synod
