// Part of class replica: compares the state with those of the other replicas.
#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/internal/durable_message.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// Compare: synod-ctl asks for a comparison, and repeats the request until the replicas have started it.
void replica::on_compare(const message<schema::Compare>& request) {
  if (!proposes())
    return send_to_proposer("Compare", request);
  if (!comparison_schedule_.request(request->getAbove()))
    return events_.ignored("Compare", "a later comparison has already started");
  propose();
}

/// Starts the snapshot for a comparison. Call directly after performing a marked batch.
void replica::start_comparison(comparison_schedule::mark mark, time_point now) {
  if (is_quarantined() || slot_out() <= comparison_.own().slot_out)
    return events_.ignored("comparison", "the replica is quarantined or has this digest", {{"slot_out", slot_out()}});
  if (is_comparing() && mark == comparison_schedule::mark::ROUTINE) // A slow replica would never finish a snapshot.
    return events_.ignored("comparison", "the previous one is in progress", {{"slot_out", slot_out()}});
  comparison_schedule_.on_started(slot_out(), now);
  snapshots_.restart_at(slot_out(), now);
  take_snapshot();
}

/// Replaces this replica's digest. An empty digest means that the state has been replaced.
void replica::set_digest(state_digest digest) {
  comparison_.set_own(digest);
  judge_state();
  publish_digest();
}

void replica::on_state_digest(const message<schema::StateDigest>& report) {
  auto* from = replicas_.find(report->getNode());
  if (!from || caf::actor_cast<caf::strong_actor_ptr>(from->handle) != current_sender())
    return events_.ignored("StateDigest", "the sender is not a connected replica", {{"replica", node_ref{report->getNode()}}});
  comparison_.on_report(*report);
  if (judge_state())
    publish_digest();
}

state_comparison::verdict replica::verdict() const {
  auto& members = execution_->members();
  return members.empty() ? state_comparison::verdict::none : comparison_.judge(members.latest().replicas(), options_.node);
}

std::string replica::differing_replicas() const {
  std::string names;
  if (auto& members = execution_->members(); !members.empty())
    for (auto node : comparison_.differing(members.latest().replicas()))
      names += (names.empty() ? "" : ", ") + name_of(node);
  return names;
}

/// Returns true if the replica enters the quarantine.
bool replica::judge_state() {
  auto slot = comparison_.own().slot_out;
  auto result = verdict();
  if (result == state_comparison::verdict::disputed && std::exchange(logged_dispute_, slot) != slot)
    environment_->log().warn("replica: the state before slot {0} differs from that of node {1}; see synod-ctl status; slot={0}",
                             slot, differing_replicas());
  if (result != state_comparison::verdict::outvoted || is_quarantined())
    return false;
  mark_rare<"replica: is quarantined">();
  comparison_.quarantine();
  environment_->log().error(
    "replica: the state before slot {0} differs from that of a majority ({1}); the replica is quarantined "
    "and serves no clients; the runbook has the repair; slot={0}",
    slot, differing_replicas());
  events_.changed("quarantined", "a majority has another state", {{"slot_out", slot}});
  snapshots_.give_up(clock().now());
  report_durable();
  return true;
}

/// Stores a changed digest or quarantine, and sends it to the other replicas.
void replica::publish_digest() {
  is_digest_stored_ = false;
  repeat_digest_ = {report_interval, report_interval};
  report_digest();
}

/// Repeats the report, because messages may be lost, and repeats a write that has failed.
void replica::report_digest() {
  auto now = clock().now();
  if ((comparison_.own().slot_out == 0 && is_digest_stored_) || !repeat_digest_.due(now))
    return;
  repeat_digest_.tried(now);
  auto report = comparison_.report(options_.node);
  for (auto& to : replicas_)
    send(to.handle, report);
  if (std::exchange(is_digest_stored_, true))
    return;
  auto store = [&files = environment_->files(), path = digest_path(options_.snapshots.directory), report] {
    return write_in_place(files, path, report.content());
  };
  submit({disk::lane::bulk, store}, [this](const caf::error& failure) {
    if (!failure)
      return;
    is_digest_stored_ = false;
    failure_log_.log({}, "cannot store the digest of the state: " + text_of(failure) + "; retrying", clock().now());
  });
}

} // namespace synod
