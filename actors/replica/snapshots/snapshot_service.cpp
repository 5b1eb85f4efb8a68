#include "synod/actors/replica/snapshots/snapshot_service.hpp"

#include "synod/actors/role/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds max_quiet_stall{20}; // a longer step of a snapshot causes a warning
constexpr std::chrono::seconds durable_interval{1};

} // namespace

snapshot_service::snapshot_service(environment& host, snapshots& local, execution& state, const state_comparison& comparison,
                                   const options& settings)
  : host_{host},
    execution_{state},
    comparison_{comparison},
    here_{settings.node},
    origin_{settings.origin},
    local_{local},
    serving_{host.files(), here_, settings.chunk_bytes} {}

// -- taking -------------------------------------------------------------------

bool snapshot_service::is_due(time_point now) const {
  return execution_.has_state() && !comparison_.is_quarantined() && local_.due(execution_.slot_out(), now);
}

bool snapshot_service::update_hold(bool has_proposals, time_point now) {
  if (!may_delay_writes_)
    return false;
  hold_.update(is_due(now) || local_.delays_writes(), has_proposals, execution_.slot_out(), now);
  return hold_.is_active();
}

std::optional<disk_work> snapshot_service::next_write(time_point now) {
  if (comparison_.is_quarantined())
    return std::nullopt;
  if (execution_.has_state()) // An old file may be the only usable one.
    local_.expire_pins(now);
  mark_rare<"replica: a snapshot is due within a batch">(execution_.is_in_batch() && is_due(now));
  if (is_due(now) && !hold_.is_draining() && !execution_.is_in_batch()) {
    local_.begin(execution_.begin_snapshot<state_snapshot>(origin_, std::max<uint64_t>(1, host_.random())));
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

message<schema::Durable> snapshot_service::take_report(snapshot_fetcher::needed_log needed, time_point now) {
  // A wrong state must not count as a copy of the log.
  auto below = comparison_.is_quarantined() ? 1 : local_.durable_below();
  if (reported_ == std::pair{below, needed.snapshot} && now < next_report_)
    return {};
  next_report_ = now + durable_interval;
  reported_ = {below, needed.snapshot};
  builder<schema::Durable> durable;
  durable->setNode(here_);
  if (execution_.has_state())
    write(execution_.members(), durable->initConfigurations());
  if (auto* latest = local_.latest(); latest && !comparison_.is_quarantined())
    durable->setLatest(latest->slot_out);
  durable->setBelow(below);
  durable->setKeepFrom(needed.keep_from);
  durable->setCannotSnapshot(local_.has_failed() || comparison_.is_quarantined());
  return durable.finish();
}

// -- serving ------------------------------------------------------------------

message<schema::SnapshotChunk> snapshot_service::on_ask(const message<schema::AskSnapshot>& request,
                                                        const caf::strong_actor_ptr& from, time_point now) {
  if (comparison_.is_quarantined() || !execution_.has_state()) { // A load would delay the chunks.
    events_.refused("AskSnapshot", execution_.has_state() ? "this replica is quarantined" : "this replica has no state");
    return serving_.empty_reply();
  }
  auto* latest = local_.latest();
  if (execution_.slot_out() > request->getAbove() && (!latest || latest->slot_out <= request->getAbove()))
    local_.want(request->getAbove() + 1); // No snapshot is recent enough, so take one for the next request.
  auto answer = serving_.on_ask(from, *request, local_, now);
  if (answer && answer->getToken() == 0)
    events_.refused("AskSnapshot", serving_.refusal_reason(), {{"above", request->getAbove()}, {"offset", request->getOffset()}});
  return answer;
}

message<schema::SnapshotChunk> snapshot_service::on_read(const caf::strong_actor_ptr& from, const caf::error& failure) {
  if (failure)
    events_.refused("AskSnapshot", "the snapshot file cannot be read");
  if (failure == caf::sec::invalid_argument && local_.replace_damaged(serving_.token_for(from))) {
    mark_rare<"snapshots: a source finds damage">();
    host_.log().error("replica: {}; a new snapshot replaces it; check the disk", text_of(failure));
  }
  auto chunk = serving_.done(from, failure);
  return comparison_.is_quarantined() ? serving_.empty_reply() : chunk;
}

void snapshot_service::describe(status_entries& to) const {
  to.gauge("durable below", local_.durable_below(), "All lower slots are in two snapshots")
    .counter("snapshots taken", local_.taken(), "Completed snapshots")
    .counter("snapshots damaged", local_.damaged(), "Snapshots that were unusable at the start or during a transfer")
    .counter("snapshots aborted", local_.aborted_for_memory(), "Snapshots that retained too much memory")
    .gauge("snapshot bytes", in_bytes(local_.bytes()), "Size of the snapshots on disk")
    .gauge("snapshot bytes held", in_bytes(local_.held_bytes()), "Memory that the snapshot in progress retains")
    .gauge("max snapshot pause us", local_.max_stall(), "The longest step of a snapshot, during which commands waited");
}

} // namespace synod
