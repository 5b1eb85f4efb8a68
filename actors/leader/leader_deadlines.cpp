#include "synod/actors/leader/leader_deadlines.hpp"

namespace synod {

void leader_deadlines::on_heartbeat_sent(node_id acceptor, time_point now) {
  auto& asked_at = acceptors_[acceptor].asked_at;
  asked_at = asked_at.value_or(now);
}

void leader_deadlines::on_reply(schema::HeartbeatReply::Reader reply) {
  if (auto known = acceptors_.find(reply.getAcceptor()); known != acceptors_.end())
    known->second = {std::nullopt, std::min<uint64_t>(reply.getP1bBytes(), message_limit_bytes), reply.getWaitsForDisk()};
}

void leader_deadlines::on_bytes(node_id node, time_point start) {
  if (auto known = acceptors_.find(node); known != acceptors_.end())
    known->second.bytes_at = start;
}

node_set leader_deadlines::answering(const peer_view& view, time_point now) const {
  auto is_in_time = [&](const acceptor_state& state) {
    auto asked_at = state.asked_at.value_or(now);
    return now - std::max(asked_at, state.bytes_at) < times_.min_timeout && now - asked_at < times_.role_silence();
  };
  node_set found;
  for (auto& connected : view.acceptors) {
    auto known = acceptors_.find(connected.node);
    if (known == acceptors_.end() || is_in_time(known->second))
      found.insert(connected.node);
  }
  return found;
}

schema::Fitness leader_deadlines::assess(const peer_view& view, const task& work, time_point now) {
  auto nodes = answering(view, now);
  if (view.replicas.empty() || !view.members.promised(work.first_slot, work.end_slot, nodes)) {
    deadline_start_ = now; // A quorum that returns needs time for the waiting work.
    return schema::Fitness::ISOLATED;
  }
  return work.since && has_missed_deadline(view, nodes, work, now) ? schema::Fitness::STALLED : schema::Fitness::FIT;
}

bool leader_deadlines::has_missed_deadline(const peer_view& view, const node_set& answering, const task& work, time_point now) {
  if (std::exchange(progress_at_, *work.since) != *work.since)
    max_bytes_ = 0;
  node_set possibly_fast; // Another leader may reach the acceptors that do not answer here.
  for (auto node : view.members.acceptors(work.first_slot, work.end_slot)) {
    if (!answering.contains(node)) {
      possibly_fast.insert(node);
      continue;
    }
    auto& state = acceptors_[node];
    if (!state.waits_for_disk)
      possibly_fast.insert(node);
    max_bytes_ =
      std::max(max_bytes_, work.is_phase_1 ? state.p1b_bytes : view.acceptors.find(node)->flow->unacknowledged_bytes());
  }
  if (!view.members.promised(work.first_slot, work.end_slot, possibly_fast))
    deadline_start_ = now;
  return now - std::max(progress_at_, deadline_start_) > (work.timeout + timing::allowance(max_bytes_)) * (1 << work.doublings);
}

} // namespace synod
