#include "synod/actors/replica/snapshots/snapshot_taker.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds max_quiet_stall{20}; // a longer step of a snapshot causes a warning
constexpr std::chrono::seconds durable_interval{1};

} // namespace

// -- durable slots ------------------------------------------------------------

retention_points snapshot_taker::points() const {
  return background_.has_storage() ? background_.latest_commit().points
                                   : retention_points{local_.durable_below(), std::max<slot_number>(1, restart_slot())};
}

slot_number snapshot_taker::restart_slot() const {
  return background_.has_storage() ? background_.latest_commit().slot_out : local_.latest() ? local_.latest()->slot_out : 0;
}

// -- taking -------------------------------------------------------------------

bool snapshot_taker::is_due(time_point now) const {
  return execution_.has_state() && !comparison_.is_quarantined() && local_.due(background_.snapshot_slot_out(), now);
}

std::optional<disk_work> snapshot_taker::next_write(bool may_start, time_point now) {
  if (comparison_.is_quarantined()) {
    background_.run(now); // Without commits, the open transaction would grow forever.
    return std::nullopt;
  }
  if (execution_.has_state()) // An old file may be the only usable one.
    local_.expire_pins(now);
  mark_rare<"replica: a snapshot is due within a batch">(execution_.is_in_batch() && is_due(now));
  if (is_due(now) && may_start && (!execution_.is_in_batch() || execution_.undone()) && !execution_.is_paused())
    begin_snapshot(now);
  background_.run(now);
  if (local_.exceeds_memory_limit()) {
    host_.log().warn("replica: snapshot aborted: the state changes faster than the disk writes; retrying with "
                     "more memory: held_bytes={}",
                     local_.held_bytes());
    mark_rare<"replica: aborts a snapshot that holds too much memory">();
    local_.give_up_for_memory(now);
  }
  auto work = local_.next_work(background_.has_output());
  if (!work)
    work = local_.next_reread(execution_.slot_out(), now);
  background_.run(now); // The state machine produces the next chunk while the disk writes this one.
  return work;
}

void snapshot_taker::begin_snapshot(time_point now) {
  auto slot_out = background_.snapshot_slot_out();
  auto is_undone = execution_.undone().has_value();
  check_invariant(execution_.has_whole_slots() || is_undone, "atomic batches",
                  "a snapshot would start within slot {}, or without a state", slot_out);
  mark_rare<"replica: exports its latest commit while a write is undone">(is_undone);
  auto token = std::max<uint64_t>(1, host_.random());
  auto chunks = background_.begin_snapshot();
  auto of_present_state = [&](auto& state) { return std::make_unique<state_snapshot>(state, origin_, token, std::move(chunks)); };
  local_.begin(is_undone ? snapshot_of_mark(background_.latest_commit().mark, execution_.state(), token, std::move(chunks))
                         : execution_.lend_for_saving(of_present_state),
               state_bytes(), now);
  events_.changed("writing a snapshot", "enough bytes were performed, or a snapshot was requested", {{"slot_out", slot_out}});
  if (local_.is_exporting())
    host_.log().info("replica: exporting its database for another replica or a backup: slot_out={} database_bytes={}", slot_out,
                     state_bytes());
}

void snapshot_taker::note_stall(time_point::duration length) {
  auto stall = std::chrono::duration_cast<std::chrono::microseconds>(length);
  local_.note_stall(stall);
  if (stall > max_quiet_stall)
    host_.log().warn("replica: serializing a part of a snapshot delayed commands by {} ms", stall.count() / 1000);
}

std::optional<state_digest> snapshot_taker::on_written(const caf::error& failure, time_point now) {
  auto digests_before = local_.digests();
  if (auto problem = local_.done(failure, now))
    host_.log().error("replica: {}", text_of(problem));
  if (auto earlier = local_.returned_snapshot(execution_.slot_out()))
    host_.fatal("replica: a snapshot is readable again, and a restart loads it; the start had failed to read "
                + text_of(earlier));
  if (local_.digests() == digests_before)
    return std::nullopt;
  events_.changed("done with its snapshot", "the file is synced", {{"durable_below", points().older}});
  return local_.last_digest();
}

message<schema::Durable> snapshot_taker::take_report(snapshot_catch_up::needed_log needed, time_point now) {
  // A wrong state must not count as a copy of the log. Without a state, the report has no configurations, so an acceptor
  // that has missed a membership change would count the snapshots of a removed replica.
  auto counted = comparison_.is_quarantined() || !execution_.has_state() ? retention_points{} : points();
  auto exported = comparison_.is_quarantined() ? 0 : local_.first_export();
  if (reported_ == std::array{counted.older, needed.snapshot, exported} && now < next_report_)
    return {};
  next_report_ = now + durable_interval;
  reported_ = {counted.older, needed.snapshot, exported};
  builder<schema::Durable> durable;
  durable->setNode(own_node_);
  if (execution_.has_state())
    write(execution_.members(), durable->initConfigurations());
  if (restart_slot() != 0 && !comparison_.is_quarantined())
    durable->setLatest(counted.newer);
  durable->setBelow(counted.older);
  // An export is useless without the log after it, and its receiver may wait for minutes before it learns the slot.
  durable->setKeepFrom(exported != 0 && (needed.keep_from == 0 || exported < needed.keep_from) ? exported : needed.keep_from);
  durable->setCannotSnapshot((local_.has_failed() && !background_.has_storage()) || comparison_.is_quarantined());
  durable->setDatabaseBytes(background_.latest_commit().directory_bytes);
  auto reported = std::max(durable->getBelow(), durable->getLatest());
  check_invariant(reported <= std::max<slot_number>(1, restart_slot()), "truncated",
                  "the slots below {} would count as durable, but a restart continues at {}", reported, restart_slot());
  return durable.finish();
}

void snapshot_taker::describe(status_entries& to) const {
  background_.describe(to);
  to.gauge("durable below", points().older, "All lower slots are in two snapshots, or before a database's two retention points")
    .counter("snapshots taken", local_.taken(), "Completed snapshots")
    .counter("snapshots damaged", local_.damaged(), "Snapshots that were unusable at the start or during a transfer")
    .counter("snapshots aborted", local_.aborted_for_memory(), "Snapshots that retained too much memory")
    .gauge("snapshot bytes", in_bytes(local_.bytes()), "Size of the snapshots on disk")
    .gauge("snapshot bytes held", in_bytes(local_.held_bytes()), "Memory that the snapshot in progress retains")
    .gauge("max snapshot pause us", local_.max_stall(), "The longest step of a snapshot, during which commands waited");
  if (auto failure = local_.unreadable_ahead(execution_.slot_out()))
    to.problem("snapshot-unreadable", true,
               "the replica of this node cannot read its snapshot, which may be intact: " + text_of(failure)
                 + "; repair the storage, and the node continues by itself");
}

} // namespace synod
