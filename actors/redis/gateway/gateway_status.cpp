// A gateway's INFO and status, and its list of clients.
#include "synod/actors/redis/gateway/gateway.hpp"

#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/messages/versions.hpp"

namespace synod {

std::string gateway::info(arguments sections) const {
  std::string text;
  auto begin = [&](std::string_view name, std::string_view title) {
    auto wanted = redis::wants_section(sections, name);
    if (wanted)
      text.append(text.empty() ? "" : "\r\n").append("# ").append(title).append("\r\n");
    return wanted;
  };
  auto line = [&](std::string_view name, const std::string& value) {
    text.append(name).append(":").append(value).append("\r\n");
  };
  if (begin("server", "Server")) {
    auto uptime = std::chrono::duration_cast<std::chrono::seconds>(clock().now() - started_);
    line("redis_version", "7.0.15");
    line("synod_version", release_version);
    line("redis_mode", "standalone");
    line("synod_node", options_.node_name);
    line("tcp_port", std::to_string(sockets_->port()));
    line("uptime_in_seconds", std::to_string(uptime.count()));
  }
  if (begin("clients", "Clients")) {
    line("connected_clients", std::to_string(clients_.size()));
    line("maxclients", std::to_string(options_.max_clients));
    line("unread_reply_bytes", std::to_string(unread_bytes_));
    line("blocked_clients", "0"); // No command blocks.
  }
  if (begin("persistence", "Persistence"))
    line("loading", "0");
  if (begin("stats", "Stats")) {
    line("total_connections_received", std::to_string(connections_));
    line("rejected_connections", std::to_string(refused_));
    line("total_commands_processed", std::to_string(session_.submitted()));
    line("commands_timed_out", std::to_string(session_.timed_out()));
    line("acl_access_denied_auth", std::to_string(denials_[static_cast<size_t>(denial::wrong_password)]));
    line("acl_access_denied_cmd", std::to_string(denials_[static_cast<size_t>(denial::no_permission)]));
    line("synod_denied_without_login", std::to_string(denials_[static_cast<size_t>(denial::no_login)]));
  }
  if (begin("replication", "Replication")) {
    line("role", "master");
    line("connected_slaves", "0");
    auto is_known = has_majority() && leader_ != "-"; // False until the replica knows a leader.
    line("synod_majority", is_known ? "yes" : "no");
    line("synod_leader", is_known ? leader_ : "-");
    if (is_known)
      line("synod_slots_behind", std::to_string(slots_behind_));
  }
  return text;
}

std::vector<client_view> gateway::clients() const {
  std::vector<client_view> all;
  for (auto& [id, client] : clients_)
    if (!client.ended) {
      all.push_back(client.state.view());
      all.back().unsent_bytes += sockets_->unsent_bytes(id);
    }
  return all;
}

void gateway::disconnect_client(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  found->second.ended = true; // Closing is deferred, because the caller may still refer to the connection.
  mark_dirty(found->second, id);
}

message<schema::RoleStatus> gateway::status() const {
  auto number = [](uint64_t value) { return static_cast<int64_t>(value); };
  return role_status("gateway", {{"port", number(sockets_->port())},
                                 {"clients", number(clients_.size())},
                                 {"commands", number(session_.submitted())},
                                 {"commands timed out", number(session_.timed_out())},
                                 {"commands waiting", number(session_.waiting())},
                                 {"bytes in flight", number(session_.bytes_at_replica())},
                                 {"unread reply bytes", number(unread_bytes_)},
                                 {"session", number(session_.session())}});
}

} // namespace synod
