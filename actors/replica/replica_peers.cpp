// Part of class replica: peers, followers, acks, the timer and progress reports.
#include "synod/actors/replica/replica.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// -- peers and timer ----------------------------------------------------------

void replica::on_peer(const peer& change) {
  if (change.role == "replica")
    versions_.on_peer(change.node, change.newest);
  if (change.role == "leader") {
    leaders_.renew(change);
    reported_slot_out_ = 0; // Force a report to the new peer.
    reported_configuration_.reset();
    report_performed();
  } else if (change.role == "node" && change.node == options_.node) {
    node_ = caf::actor_cast<node_actor>(change.handle);
    reported_slot_out_ = 0;
    report_performed();
  } else if (change.role == "acceptor") {
    acceptors_.renew(change);
    connected_acceptors_ = acceptors_.nodes();
    reported_durable_ = {}; // Force a report to the new peer.
    report_durable();
    ask(catch_up_.on_acceptor(change.node, slot_out(), connected_acceptors_));
    reads_.on_acceptor();
    serve_reads();
  } else if (change.role == "replica" && change.node != options_.node) {
    replicas_.renew(change);
    comparison_.forget(change.node); // The replica may have been repaired.
    repeat_digest_ = {report_interval, report_interval};
    report_digest();
    if (change.handle && active_ && change.node == active_->leader) // Requests on the old connection may be lost.
      resend_requests();
  }
}

void replica::on_follow(uint64_t window_bytes) {
  auto& from = current_sender();
  if (from && followers_.follow(from, window_bytes) && !clients_.knows(from)) // Otherwise it is monitored already.
    monitor(from);
  if (events_.enabled() && !followers_.has(from))
    events_.ignored("follow", from ? "there are too many followers" : "it has no sender", {{"followers", followers_.size()}});
}

void replica::on_down(const caf::down_msg& down) {
  followers_.forget(down.source);
  clients_.forget(down.source);
  reads_.forget(down.source);
}

// Received: the sender acknowledges bytes. Send the messages that flow control has delayed.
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
    if (replicas_.received(node, ack_offset))
      send_requests();
  } else {
    if (!clients_.received(from, ack_offset, clock().now()))
      report_stale();
    perform_decided();
    serve_held(from);
  }
}

void replica::note_ack_offset(uint64_t ack_offset) {
  acks_.note(current_sender(), ack_offset);
  if (acks_.urgent())
    send_acks(*this, acks_, options_.node);
}

void replica::on_tick() {
  delayed_send(this, tick_interval, tick_atom_v);
  auto now = clock().now();
  failure_log_.flush(now);
  send_acks(*this, acks_, options_.node);
  if (!resumes_at_)
    execution_->begin_turn(); // Light work never needs to yield.
  perform_decided();
  serve_reads();
  serve_all_held();
  serve_subscribers();
  requests_.send_again(proposes(), next_cids_known(), now);
  if (proposes())
    send_proposals(proposer_.due(now));
  send_requests();
  schedule_expiry();
  requests_.forget_unknown();
  for (auto& idle : clients_.forget_idle())
    if (!followers_.has(idle))
      demonitor(idle->address());
  report_performed(); // The leader needs the new slot_out before it can decide the next range again.
  if (execution_->is_in_batch())
    catch_up_.note_busy();
  ask(catch_up_.on_tick(slot_out(), target(), connected_acceptors_, now));
  take_snapshot();
  fetch_snapshot();
  report_durable();
  report_digest();
  report_full_disks();
}

/// Reports slot_out and the configurations to leaders and the node actor. A leader needs the configurations to count votes. It
/// should also not stay active for long while its local replica lags too far to propose.
void replica::report_performed() {
  auto& members = execution_->members();
  auto missing = missing_slots();
  auto lags = missing >= options_.window;
  if (auto now = clock().now(); repeat_performed_.due(now)) { // A lost report would leave a leader in an old configuration.
    repeat_performed_.tried(now);
    reported_slot_out_ = 0;
    reported_configuration_.reset();
    log_changed_options();
  }
  if ((reported_slot_out_ == slot_out() && reported_lagging_ == lags) || members.empty())
    return;
  reported_slot_out_ = slot_out();
  if (reported_lagging_ != lags)
    events_.changed(lags ? "lagging" : "within the window",
                    lags ? "at least WINDOW slots are missing" : "fewer than WINDOW slots are missing",
                    {{"slot_out", slot_out()}, {"missing", missing}});
  reported_lagging_ = lags;
  auto report = progress_report();
  // Every leader gets a new configuration, because its local replica may be lagging.
  auto all = std::exchange(reported_configuration_, configured_) != configured_;
  for (auto& to : leaders_)
    if (all || gets_progress_reports(to))
      send(to.handle, report);
  if (node_)
    send(node_, report);
}

message<schema::Performed> replica::progress_report() const {
  auto now = clock().now();
  builder<schema::Performed> performed;
  performed->setNode(options_.node);
  performed->setBelow(slot_out());
  performed->setMissing(missing_slots());
  performed->setIsBehind(is_behind());
  execution_->state().version.write(*performed);
  write(execution_->members(), performed->initConfigurations());
  performed->setHasLeader(has_leader());
  performed->setLeader(active_ ? active_->leader : 0);
  performed->setQuarantined(is_quarantined());
  performed->setDisksAreFull(full_.refuses_writes(now));
  performed->setMachineIsFull(execution_->state().machine->is_full());
  return performed.finish();
}

/// A leader gets progress reports from its local replica, or from all replicas if it has none. A replica that sends
/// DecideAgain reports too, because the leader would otherwise ignore the request for the next range.
bool replica::gets_progress_reports(const peers<leader_actor>::entry& to) const {
  return to.node == options_.node || catch_up_.asks_leader() || !execution_->members().latest().replicas().contains(to.node);
}

/// The state machine's options may change by a command or with a snapshot. An operator who edits the file must learn that.
void replica::log_changed_options() {
  if (options_.file_options.empty() || !execution_->state().version.is_set() || missing_slots() > 0)
    return;
  for (auto& [name, value] : execution_->state().machine->changeable_options())
    if (auto in_file = options_.file_options.find(name); in_file != options_.file_options.end()
                                                         && std::exchange(logged_options_[name], value) != value
                                                         && in_file->second != value)
      environment_->log().info(
        "replica: {0} of the cluster file is ignored, because it gives only the first value of a replicated "
        "setting: in_use={1} file={2}",
        name, value, in_file->second);
}

} // namespace synod
