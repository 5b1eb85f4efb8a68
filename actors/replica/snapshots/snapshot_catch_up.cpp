#include "synod/actors/replica/snapshots/snapshot_catch_up.hpp"

#include <spdlog/spdlog.h>

namespace synod {

std::pair<node_id, message<schema::AskSnapshot>> snapshot_catch_up::next_request(const catch_up& learning,
                                                                                 const node_set& replicas,
                                                                                 std::optional<node_id> leading,
                                                                                 slot_number min_slot_out, time_point now) {
  auto was_wanted = receiver_.wanted();
  if (!was_wanted && execution_.is_paused())
    return {}; // The client of the long command would lose its result.
  if (learning.needs_snapshot(execution_.slot_out()) && !comparison_.is_quarantined())
    receiver_.want(std::max(execution_.highest_slot_out(), min_slot_out - 1));
  else if (receiver_.wanted())
    receiver_.give_up();
  auto* cause = !execution_.has_state()                 ? "it has no state"
                : learning.skips(execution_.slot_out()) ? "it cannot perform the next slot by itself"
                : learning.is_stranded()                ? "the connected acceptors cannot provide the missing slots"
                                                        : "the missing slots were truncated";
  if (receiver_.wanted() && !was_wanted)
    events_.changed("looking for a snapshot", cause, {{"slot_out", execution_.slot_out()}});
  else if (!receiver_.wanted() && was_wanted)
    events_.changed("continuing without a snapshot", "the log may provide the missing slots",
                    {{"slot_out", execution_.slot_out()}});
  for (auto& work : {receiver_.discard(), receiver_.check_space(now)})
    if (work)
      host_.files().submit(work->lane, work->run, {});
  if (receiver_.should_report_no_source(now))
    host_.log().error("replica: cannot catch up from slot {}: {}, and no other replica offers a snapshot; check that the "
                      "other nodes are running and reachable",
                      execution_.slot_out(), cause);
  auto next_chunk = receiver_.to_ask(replicas, leading, now);
  if (!next_chunk)
    return {};
  builder<schema::AskSnapshot> ask;
  ask->setAbove(next_chunk->above);
  ask->setToken(next_chunk->token);
  ask->setOffset(next_chunk->offset);
  ask->setStream(next_chunk->stream);
  ask->setEndOffset(next_chunk->end_offset);
  return {next_chunk->replica, ask.finish()};
}

void snapshot_catch_up::on_chunk(const message<schema::SnapshotChunk>& chunk) {
  auto fresh = !receiver_.in_progress();
  if (auto reason = receiver_.on_chunk(*chunk))
    events_.ignored("SnapshotChunk", *reason, {{"replica", node_ref{chunk->getNode()}}, {"offset", chunk->getOffset()}});
  if (fresh && receiver_.in_progress()) {
    host_.log().info("replica: fetching a snapshot from node {}: bytes={} slot_out={}", execution_.name_of(chunk->getNode()),
                     receiver_.bytes(), receiver_.slot_out());
    events_.changed("fetching a snapshot", "the first chunk arrived",
                    {{"replica", node_ref{chunk->getNode()}}, {"slot_out", receiver_.slot_out()}});
  }
}

snapshot_receiver::outcome snapshot_catch_up::on_job_done(const caf::error& failure, time_point now) {
  auto next = receiver_.done(failure, now);
  if (next == snapshot_receiver::outcome::failed)
    log_failure();
  return next;
}

void snapshot_catch_up::log_failure() {
  host_.log().warn("replica: cannot use the fetched snapshot: {}; trying the next replica after a pause", receiver_.problem());
}

std::optional<snapshot_info> snapshot_catch_up::take_if_useful() {
  auto fetched = receiver_.info();
  if (comparison_.is_quarantined()) { // The fetch has started before the quarantine.
    receiver_.finish();
    return std::nullopt;
  }
  if (fetched.slot_out <= execution_.highest_slot_out()) {
    mark_rare<"replica: has passed the snapshot that it has fetched">();
    events_.ignored("fetched snapshot", "its slots were already performed",
                    {{"snapshot", fetched.slot_out}, {"slot_out", execution_.slot_out()}});
    local_.add(fetched);
    receiver_.finish();
    return std::nullopt;
  }
  return fetched;
}

void snapshot_catch_up::on_loaded() {
  if (receiver_.in_progress())
    receiver_.finish();
  receiver_.installed();
}

void snapshot_catch_up::on_unusable(const caf::error& why, time_point now) {
  local_.discard(receiver_.info());
  receiver_.fail(why, now);
  log_failure();
}

// Acceptors keep the slots after a fetched snapshot until the replica has caught up, or it would need another snapshot.
snapshot_catch_up::needed_log snapshot_catch_up::on_progress(slot_gap gap) {
  receiver_.note_progress(gap.slot_out, gap.target);
  if (auto fetched = receiver_.slot_out(); fetched != 0)
    return {.snapshot = fetched, .keep_from = fetched};
  return {.keep_from = receiver_.catching_up() ? gap.slot_out : 0};
}

void snapshot_catch_up::describe(status_entries& to) const {
  to.gauge("snapshot bytes fetched", in_bytes(receiver_.fetched_bytes()), "Received part of the snapshot that is being fetched")
    .gauge("snapshot bytes to fetch", in_bytes(receiver_.bytes()), "Size of the snapshot that is being fetched")
    .gauge("snapshot bytes prepared", in_bytes(receiver_.prepared_bytes()), "Progress of the export for which this replica waits")
    .gauge("repeated snapshot installs", receiver_.repeated_installs(), "Snapshots that were fetched without catching up")
    .problem(
      "no-space-for-snapshot", receiver_.lacks_space(),
      "the disk of this node has no space for the snapshot that its replica needs; enlarge the disk, or move the directory "
      "'previous' out of the data directory if it exists")
    .problem("snapshot-loop", receiver_.repeated_installs() >= max_repeated_installs,
             fmt::format("the replica of this node has fetched {} snapshots without catching up; raise snapshot-rate of "
                         "[replica], or spare-limit of [acceptor]",
                         receiver_.repeated_installs()));
}

} // namespace synod
