// How a gateway chooses its replica and detects the loss of a majority.
#include "synod/actors/redis/gateway/gateway.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

namespace {

bool lists(capnp::List<uint32_t>::Reader nodes, node_id wanted) {
  for (auto node : nodes)
    if (node == wanted)
      return true;
  return false;
}

} // namespace

void gateway::on_peer(const peer& change) {
  if (change.role == "node" && change.node == options_.node)
    node_ = caf::actor_cast<node_actor>(change.handle);
  if (change.role == "gateway" && change.node != options_.node)
    on_other_gateway(change);
  if (change.role != "replica")
    return; // The node announces every role.
  latencies_.forget(change.node);
  other_replicas_.erase(change.node);
  if (change.node == options_.node)
    local_backoff_ = make_local_backoff();
  else if (change.handle)
    other_replicas_[change.node] = caf::actor_cast<replica_actor>(change.handle);
  if (replicas_.renew(change))
    lose_replica("the connection to the replica was lost");
  if (!replicas_.current())
    choose_replica(clock().now());
  flush();
}

void gateway::lose_replica(const char* why) {
  events_.changed("without a replica", why, {{"replica", node_ref{replicas_.node()}}});
  environment_->log().warn("gateway stopped using a replica: {}; opening a new session; replica={}", why,
                           name_of_node(replicas_.node()));
  waits_to_leave_ = false;
  session_.lose_replica(*this);
}

/// Chooses the local replica if it is connected and its backoff has expired, otherwise a faster replica than the previous
/// one, or else the next replica by node id.
void gateway::choose_replica(time_point now) {
  auto previous = replicas_.node();
  auto faster = faster_replica();
  latencies_.forget(previous); // Old samples must not lead back to a replica that has failed since.
  auto prefers_local = local_backoff_.due(now) && replicas_.has_local() && !avoids(options_.node);
  if (!replicas_.choose(prefers_local))
    return events_.delayed("commands", "no replica is connected");
  while (has_better_replica() || (faster && replicas_.node() != *faster))
    replicas_.choose(false);
  if (replicas_.node() != previous)
    environment_->log().info("gateway now uses the replica of {}",
                             replicas_.is_local() ? "this node" : "node " + name_of_node(replicas_.node()));
  events_.changed("using a replica",
                  prefers_local ? "the local replica is preferred"
                  : faster      ? "it answers faster"
                                : "it is the next connected replica",
                  {{"replica", node_ref{replicas_.node()}}});
  chosen_ = answered_ = now;
  session_.begin();
  feed_.repeat_request();
}

/// Switches replicas if the current one does not answer, or if the local one has become available.
void gateway::check_replica(time_point now, bool timed_out) {
  auto silent = (timed_out || !has_majority()) && now - answered_ >= options_.request_timeout && replicas_.size() > 1;
  auto to_local =
    !replicas_.is_local() && local_backoff_.due(now) && replicas_.has_local() && !avoids(options_.node) && session_.idle();
  if (!replicas_.current() || (!silent && !to_local))
    return;
  leave_replica(silent ? "the replica did not answer within request-timeout" : "the local replica is available", now);
}

bool gateway::has_majority() const {
  return !is_out_of_time_ && (!unanswered_since_ || clock().now() - *unanswered_since_ < max_silence());
}

void gateway::note_reply(bool to_probe) {
  last_reply_ = event_time_ = clock().now();
  if (!to_probe)
    answered_ = last_reply_;
  if (!has_majority() && !is_out_of_time_)
    environment_->log().info("gateway accepts commands again: a majority answers");
  if (unanswered_since_)
    events_.changed("in contact with a majority", "a replica answered");
  unanswered_since_.reset();
}

/// Sends a probe (a read of the gateway's own) while commands wait and nothing is answered. Probes distinguish a lost majority
/// from a cluster that can only read, for example because disks are full. Probes also detect that a majority is back, because
/// the commands of clients are refused until then.
void gateway::probe_majority(time_point now, bool timed_out) {
  constexpr std::chrono::milliseconds interval{500};
  if (timed_out && !unanswered_since_) {
    unanswered_since_ = std::max(last_reply_, now - options_.request_timeout);
    events_.changed("probing for a majority", "a command timed out");
  }
  auto waits = !session_.idle() && now - last_reply_ >= interval;
  if ((!unanswered_since_ && !waits) || !replicas_.current() || now - probed_ < interval)
    return;
  probed_ = now;
  send_probe(replicas_.current(), probe_number);
}

void gateway::send_probe(const replica_actor& to, uint64_t number) {
  builder<schema::Query> probe;
  probe->setNumber(number);
  operation_writer versions;
  versions.versions({""});
  versions.write(probe->initOperations());
  send(to, probe.finish());
}

void gateway::on_latency_probe(schema::QueryReplies::Reader replies) {
  for (auto& [node, replica] : other_replicas_)
    if (!replies.getRefused() && caf::actor_cast<caf::strong_actor_ptr>(replica) == current_sender())
      latencies_.on_answer(node, clock().now());
}

/// Returns a usable replica that is clearly faster than the one that was chosen last, or `nullopt`.
std::optional<node_id> gateway::faster_replica() const {
  auto faster = replicas_.has_local() ? std::nullopt : latencies_.faster_than(replicas_.node());
  return faster && !avoids(*faster) ? faster : std::nullopt;
}

bool gateway::avoids(node_id replica) const {
  return health_ && (lists(health_->getUnusableReplicas(), replica) || lists(health_->getStoppingReplicas(), replica));
}

/// Returns whether the current replica should be left for another one.
bool gateway::has_better_replica() const {
  return replicas_.current() && avoids(replicas_.node()) && replicas_.any([this](node_id other) { return !avoids(other); });
}

/// Follows each report of the node's health. Without that report, commands would wait for request-timeout at a quarantined or
/// frozen replica.
void gateway::review_replica() {
  for (auto& [node, replica] : other_replicas_)
    if (!replicas_.has_local() && other_replicas_.size() > 1 && latencies_.start_probe(node, event_time_))
      send_probe(replica, latency_probe_number);
  if (has_better_replica() && lists(health_->getUnusableReplicas(), replicas_.node()))
    leave_replica("the replica is quarantined or does not answer", clock().now());
  waits_to_leave_ = has_better_replica() || faster_replica();
  flush();
}

void gateway::flush() {
  if (waits_to_leave_ && session_.in_flight() > 0)
    return;
  if (std::exchange(waits_to_leave_, false) && (has_better_replica() || faster_replica()))
    leave_replica(has_better_replica() ? "the node of the replica is about to stop" : "another replica answers faster",
                  clock().now());
  request_notifications();
  report_subscribers();
  replicas_.flush(*this, session_);
}

/// Switches to another replica. Leaving the local replica starts its backoff.
void gateway::leave_replica(const char* why, time_point now) {
  auto is_local = replicas_.is_local();
  if (is_local && answered_ - chosen_ > local_backoff_.pause()) // The replica worked for longer than the pause.
    local_backoff_.reset();
  if (is_local)
    local_backoff_.tried(now);
  lose_replica(why);
  choose_replica(now);
}

/// Leaves a replica that reports that it is lagging. All replicas may be lagging, so each switch waits longer than the last.
void gateway::on_replica_lagging() {
  auto now = clock().now();
  auto is_current = replicas_.current() && current_sender() == caf::actor_cast<caf::strong_actor_ptr>(replicas_.current());
  if (!is_current || session_.session() != 0)
    return events_.ignored("lag report", "it answers an earlier request");
  if (replicas_.size() < 2)
    return events_.ignored("lag report", "no other replica is connected", {{"replica", node_ref{replicas_.node()}}});
  if (!lagging_backoff_.due(now))
    return events_.ignored("lag report", "the last switch is too recent", {{"replica", node_ref{replicas_.node()}}});
  lagging_backoff_.tried(now);
  leave_replica("the replica is lagging", now);
  flush();
}

} // namespace synod
