// How a gateway leads clients to a ready node: it names a master, and disconnects its clients if its own node stays unready.
#include "synod/actors/redis/gateway/gateway.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

/// A node reports that it is unready after about this time without a majority (`health_probes::lifetime`).
constexpr std::chrono::milliseconds time_to_turn_unready{2400};

} // namespace

void gateway::on_health(const message<schema::Health>& health) {
  auto now = event_time_ = clock().now();
  health_ = health;
  auto was_paused = is_health_outdated();
  health_at_ = now;
  if (was_paused && ready_at_) // The node needs a moment to turn ready again, and its clients can then continue.
    ready_at_ = now;
  auto is_ready = health->getNoReads().size() == 0;
  if (was_paused || !is_ready)
    masters_.set_unready();
  if (is_ready) {
    masters_.set_ready(environment_->wall_clock_ms());
    ready_at_ = now;
    stays_unready_ = false;
  }
  masters_.start_round();
  for (auto& [node, other] : gateways_)
    send(other, status_atom_v);
  announce_master();
  // A node that is about to stop has its own way to close connections, in which no command fails.
  if (ready_at_ && now - *ready_at_ > max_silence() - time_to_turn_unready && !health->getIsStopping() && !shutdown_deadline_
      && !std::exchange(stays_unready_, true))
    dismiss_clients();
  review_replica();
}

/// After a pause of this process, the other gateways may have a new master. The old rank would take their clients back.
bool gateway::is_health_outdated() const {
  return clock().now() - health_at_ >= time_to_turn_unready;
}

// -- the master -------------------------------------------------------------------

void gateway::on_other_gateway(const peer& change) {
  gateways_.erase(change.node);
  masters_.on_disconnect(change.node);
  if (change.handle)
    send(gateways_[change.node] = caf::actor_cast<role_actor>(change.handle), status_atom_v);
  announce_master();
}

void gateway::on_gateway_status(const message<schema::RoleStatus>& status) {
  auto sender = std::ranges::find_if(
    gateways_, [this](auto& entry) { return caf::actor_cast<caf::strong_actor_ptr>(entry.second) == current_sender(); });
  if (sender == gateways_.end())
    return events_.ignored("status", "the sender is not a connected gateway");
  auto address = parse_endpoint(text_in(*status, "address"));
  if (!address || (is_loopback(address->host) && options_.spans_hosts))
    return; // The gateway has an earlier release, or serves only the clients on its own host.
  masters_.on_report({sender->first, *address, static_cast<uint64_t>(number_in(*status, "sentinel rank"))});
  announce_master();
}

/// The message goes only to this gateway's subscribers, because each gateway announces its own choice.
void gateway::announce_master() {
  auto change = masters_.take_change();
  if (!change)
    return;
  auto& [from, to] = *change;
  events_.changed("naming another master", "it has been ready for the longest time", {{"address", to_string(to)}});
  auto work_left = static_cast<int64_t>(8 * state_machine::work_per_turn); // Patterns come last, and may miss the message.
  auto announce = [&](std::string_view channel, const std::string& text) {
    key_value::published_message message{key_value::channel_kind::plain, channel, text};
    subscriptions::cursor first;
    subscriptions_.deliver(message, {.slot = UINT64_MAX}, first, work_left, [&](auto& client) { push_to(client, message); });
  };
  for (auto& name : options_.master_names) {
    announce("+sdown", fmt::format("master {} {} {}", name, from.host, from.port)); // node-redis reacts only to this event.
    announce("+switch-master", fmt::format("{} {} {} {} {}", name, from.host, from.port, to.host, to.port));
  }
}

/// Applications that start together with the cluster would otherwise find no master until the node's first report.
bool gateway::is_starting() const {
  constexpr std::chrono::milliseconds three_reports{1300};
  return !ready_at_ && !shutdown_deadline_ && clock().now() - started_ < three_reports;
}

// -- an unready node ----------------------------------------------------------------

/// Closes each connection after the replies to the commands that it has read. Without a majority, these are errors at once.
void gateway::dismiss_clients() {
  if (!clients_.empty())
    environment_->log().warn("gateway disconnects its clients, so that they use another node: this node stays unready ({}); "
                             "clients={}",
                             health_->getNoReads().cStr(), clients_.size());
  for (auto& [id, client] : clients_) {
    client.closes_at = event_time_ + options_.request_timeout + linger_time;
    end_input_of(id, client);
  }
  if (health_->getHasMajority() || session_.idle())
    return;
  unanswered_since_ = event_time_ - max_silence(); // The next commands of a pipeline must not wait again.
  session_.lose_replica(*this);
  session_.end(*this);
  if (replicas_.current())
    session_.begin();
}

} // namespace synod
