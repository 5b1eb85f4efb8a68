// How a gateway stops without leaving a command unanswered.
#include "synod/actors/redis/gateway/gateway.hpp"

#include <algorithm>

namespace synod {

void gateway::on_exit_message(const caf::exit_msg& exit_message) {
  if (exit_message.source != address()) // See `install_error_handlers`.
    return events_.ignored("exit message", "another actor sent it");
  if (exit_message.reason != caf::exit_reason::normal)
    return quit(exit_message.reason);
  events_.changed("shutting down", "an orderly exit was requested", {{"clients", clients_.size()}});
  shutdown_deadline_ = clock().now() + shutdown_timeout;
  for (auto& [id, client] : clients_)
    if (!client.is_finishing)
      end_input_of(id, client);
  on_turn_end();
  exit_if_drained();
}

void gateway::exit_if_drained() {
  if (!shutdown_deadline_)
    return;
  auto now = clock().now();
  if (now >= *shutdown_deadline_ && !std::exchange(is_out_of_time_, true)) {
    session_.end(*this);
    for (auto& [id, client] : clients_)
      mark_dirty(client, id);
    on_turn_end();
  }
  auto has_all = [this](auto& entry) { return entry.second.is_finishing && sockets_->unsent_bytes(entry.first) == 0; };
  if (!lingers_until_ && (is_out_of_time_ || std::all_of(clients_.begin(), clients_.end(), has_all)))
    lingers_until_ = now + linger_time;
  if (clients_.empty() || (lingers_until_ && now >= *lingers_until_))
    quit(caf::exit_reason::user_shutdown);
}

void gateway::on_exit() {
  if (is_out_of_time_)
    for (auto& [id, client] : clients_)
      if (!client.is_finishing || sockets_->unsent_bytes(id) > 0)
        warn("the node stops before a client has read all its replies", client.state.remote());
  for (auto id : dirty_) // Send the last replies before the sockets close.
    if (auto found = clients_.find(id); found != clients_.end())
      send_output(id, found->second.state);
  warnings_.flush(clock().now() + log_throttle::interval);
  sockets_->stop();
  clients_.clear();
  replicas_.clear();
  other_replicas_.clear();
  gateways_.clear();
  node_ = nullptr;
}

} // namespace synod
