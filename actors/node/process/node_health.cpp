// The part of the node actor that probes its health, announces its stop and records backups.
#include "synod/actors/node/process/node_manager.hpp"

#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/internal/durable_message.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/actors/role/peers.hpp"

#include <spdlog/spdlog.h>

namespace synod {

message<schema::Health> node_manager::health() const {
  auto now = clock().now();
  auto& members = options_.members.all().latest();
  auto linked = reachable(now - health_probes::lifetime);
  for (auto other : in_process_)
    linked.insert(other);
  return probes_.judge(members, linked, now);
}

void node_manager::on_probe_timer() {
  delayed_send(this, health_probes::interval, wake_atom_v);
  auto now = clock().now();
  // After a pause of this process, old answers say nothing about the other nodes.
  if (now - std::exchange(probed_at_, now) >= health_probes::lifetime - health_probes::interval)
    majority_at_ = leader_at_ = now;
  send_probes();
  if (probes_.is_stopping()) // A peer may have connected since the first announcement.
    announce_stop();
  report_health();
}

void node_manager::send_probes() {
  for (auto& [to, content] : probes_.due(clock().now()))
    to->enqueue(ctrl(), caf::make_message_id(), std::move(content), context());
}

void node_manager::on_probe_read(const message<schema::QueryReplies>& replies) {
  if (!probes_.on_read(*replies))
    events_.ignored("answer to a probe", "a later probe is in flight, or the replica has disconnected");
  builder<schema::Received> received;
  received->setAckOffset(replies->getAckOffset());
  send(caf::actor_cast<ack_receiver>(current_sender()), received.finish());
  send_probes();
}

/// Passes the health to the gateway, and logs when the majority is lost or back.
void node_manager::report_health() {
  auto now = clock().now();
  auto judged = health();
  if (auto gateway = role("gateway"))
    caf::anon_send(gateway, judged);
  if (judged->getHasMajority())
    majority_at_ = now;
  if (judged->getLeader().size() > 0)
    leader_at_ = now;
  // After a start, the other nodes need some time to connect.
  auto patience = has_majority_ ? health_probes::interval : absence_warning_delay;
  if (options_.connects && (judged->getHasMajority() || now - majority_at_ >= patience))
    log_majority(judged->getHasMajority());
}

void node_manager::log_majority(bool has_quorum) {
  if (std::exchange(has_majority_, has_quorum) == has_quorum)
    return;
  auto& members = options_.members.all().latest();
  auto answering = probes_.answering(members, clock().now()).size();
  events_.changed(has_quorum ? "connected to a majority" : "without a majority",
                  has_quorum ? "enough acceptors answer" : "too few acceptors answer",
                  {{"answering", answering}, {"acceptors", members.acceptors().size()}});
  if (options_.report_status)
    options_.report_status(has_quorum ? "a majority is reachable" : "no majority is reachable: commands cannot be performed");
  if (has_quorum)
    options_.log->info("a majority is reachable");
  else
    options_.log->error("no majority: {0} of {1} acceptors answer this node, counting its own; its clients get errors; "
                        "connected_acceptors={0}",
                        answering, members.acceptors().size());
}

void node_manager::announce_stop() {
  for (auto& [other, link] : links_)
    if (link.other)
      send(caf::actor_cast<node_actor>(link.other), stopping_atom_v, options_.self);
}

// The process announces its stop, or a peer passes such an announcement on.
void node_manager::on_stopping(node_id stopping) {
  auto from = links_.find(stopping);
  auto is_own = stopping == options_.self && !current_sender();
  if (!is_own && (from == links_.end() || !from->second.other || from->second.other != current_sender()))
    return events_.ignored("announcement of a stop", "the sender is not that node", {{"peer", node_ref{stopping}}});
  probes_.on_stopping(stopping);
  if (is_own) {
    events_.changed("unready", "the node is about to stop");
    announce_stop();
  }
  report_health();
}

/// The time is stored, because a rolling restart would otherwise raise a false alert. A failure to store it loses nothing else.
void node_manager::on_backup() {
  options_.last_backup_ms = options_.host->wall_clock_ms();
  builder<schema::LastBackup> stored;
  stored->setTime(options_.last_backup_ms);
  auto store = [&files = *options_.files, path = options_.directory / last_backup_file, content = stored.finish().content()] {
    return write_in_place(files, path, content);
  };
  options_.files->submit(disk::lane::background, store, {caf::actor_cast<caf::actor>(this), [this](const caf::error& failure) {
                                                           if (failure)
                                                             options_.log->warn("cannot store the time of the backup: {}",
                                                                                text_of(failure));
                                                         }});
}

} // namespace synod
