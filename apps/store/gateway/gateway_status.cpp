// A gateway's INFO and status.
#include "synod/apps/store/gateway/gateway.hpp"

#include "synod/actors/role/timing.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/messages/facts.hpp"
#include "synod/messages/versions.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

/// Builds the gateway's sections of INFO.
class info_text {
public:
  explicit info_text(arguments sections) : sections_{sections} {}

  /// Starts a section and returns true, if the client has asked for it.
  bool begin(std::string_view title, decltype(&redis::wants_section) wants = redis::wants_section) {
    auto wanted = wants(sections_, lower_case(title));
    if (wanted)
      built_.push_back({fmt::format("# {}\r\n", title)});
    return wanted;
  }

  void line(std::string_view name, const auto& value) {
    auto& lines = built_.back().lines;
    auto start = std::ssize(lines);
    fmt::format_to(std::back_inserter(lines), "{}:{}", name, value);
    std::replace_if(lines.begin() + start, lines.end(), [](char letter) { return letter == '\r' || letter == '\n'; }, ' ');
    lines += "\r\n";
  }

  info_sections take() { return std::move(built_); }

private:
  arguments sections_;
  info_sections built_;
};

void add_replication(info_text& to, schema::Health::Reader health) {
  auto has_leader = health.getHasMajority() && health.getLeader().size() > 0;
  to.line("role", "master");
  to.line("connected_slaves", 0);
  to.line("synod_majority", health.getHasMajority() ? "yes" : "no");
  to.line("synod_leader", has_leader ? health.getLeader().cStr() : "-");
  if (has_leader)
    to.line("synod_slots_behind", health.getMissingSlots());
  to.line("synod_ready", health.getHasMajority() && why_unready(health).empty() ? "yes" : "no");
  to.line("synod_failures_tolerated", health.getFailuresTolerated());
}

void add_machine_counters(info_text& to, schema::NodeStatus::Reader status) {
  for (auto role : status.getRoles())
    for (auto entry : role.getMachine().getEntries())
      if (entry.getIsCounter())
        to.line(snake_case(entry.getName().cStr()), value_text(entry));
}

void add_command_statistics(info_text& to, const command_statistics& statistics) {
  std::map<std::string, command_statistics::usage> by_name; // CONFIG has a local and a replicated form.
  for (auto& [command, usage] : statistics.by_command()) {
    by_name[command->spec.name].calls += usage.calls;
    by_name[command->spec.name].time += usage.time;
  }
  for (auto& [name, usage] : by_name) {
    auto us = usage.time / std::chrono::microseconds{1};
    to.line("cmdstat_" + name, fmt::format("calls={},usec={},usec_per_call={:.2f}", usage.calls, us,
                                           static_cast<double>(us) / static_cast<double>(usage.calls)));
  }
}

void add_all_entries(info_text& to, schema::NodeStatus::Reader status) {
  for (auto part : parts_of(status))
    for (auto entry : part.getEntries())
      to.line(snake_case(fmt::format("synod {} {}", part.getRole().cStr(), entry.getName().cStr())), value_text(entry));
}

std::string seconds_text(std::chrono::microseconds time) {
  return fmt::format("{}.{:06}", time.count() / 1'000'000, time.count() % 1'000'000);
}

} // namespace

// -- INFO -----------------------------------------------------------------------

bool gateway::await_status(uint64_t client_id, status_scope needed) {
  // During a shutdown, a slow role must not delay the commands after INFO beyond the deadline.
  if (shutdown_ || !node_ || node_status_.await(client_id, needed))
    return true;
  request_status();
  return false;
}

void gateway::request_status() {
  auto delay = node_status_.next_request(clock().now());
  if (!delay)
    return;
  if (node_status_.scope() != status_scope::whole)
    send(this, health_atom_v); // Requests must start in a message handler.
  else if (delay->count() > 0)
    delayed_send(node_, *delay, status_atom_v);
  else
    send(node_, status_atom_v);
}

/// A part that does not arrive stays empty.
void gateway::request_brief_status() {
  auto built = std::make_shared<builder<schema::NodeStatus>>(4U << 10);
  auto asks_replica = local_replica_ && node_status_.scope() == status_scope::machine;
  auto finish_one = [this, built, missing = std::make_shared<int>(asks_replica ? 2 : 1)] {
    if (--*missing == 0)
      on_node_status(built->finish());
  };
  auto on_error = [finish_one](const caf::error&) { finish_one(); };
  auto on_health = [built, finish_one](const message<schema::Health>& health) {
    (*built)->setHealth(*health);
    finish_one();
  };
  auto on_replica = [built, finish_one](const message<schema::RoleStatus>& status) {
    (*built)->initRoles(1)[0].setMachine(status->getMachine());
    finish_one();
  };
  request(node_, timing::status_timeout, health_atom_v).then(on_health, on_error);
  if (asks_replica)
    request(local_replica_, timing::status_timeout, status_atom_v).then(on_replica, on_error);
}

void gateway::on_node_status(const message<schema::NodeStatus>& status) {
  if (!node_status_.is_in_flight())
    return events_.ignored("NodeStatus", "it was not requested");
  for (auto id : node_status_.on_status(status))
    clients_.touch(id);
  request_status();
}

info_sections gateway::info(arguments sections) const {
  info_text text{sections};
  auto wants = [&](std::string_view section) { return redis::wants_section(sections, section); };
  auto usage = wants("server") || wants("cpu") || wants("memory") ? environment_->usage() : process_usage{};
  if (text.begin("Server")) {
    auto uptime = clock().now() - readiness_.started();
    text.line("redis_version", "7.0.15");
    text.line("synod_version", release_version);
    text.line("redis_mode", "standalone");
    text.line("synod_node", options_.node_name);
    text.line("os", "Linux");
    text.line("arch_bits", 8 * sizeof(void*));
    text.line("process_id", usage.id);
    text.line("tcp_port", sockets_->port());
    text.line("uptime_in_seconds", uptime / std::chrono::seconds{1});
    text.line("uptime_in_days", uptime / std::chrono::days{1});
  }
  if (text.begin("Clients")) {
    text.line("connected_clients", clients_.size());
    text.line("maxclients", options_.max_clients);
    text.line("unread_reply_bytes", unread_bytes());
    text.line("blocked_clients", waiting_.blocked());
    text.line("pubsub_clients", subscribed_.client_count());
  }
  if (text.begin("Persistence")) // Tools wait while one of these is set. Synod's snapshots need no waiting.
    for (auto* name : {"loading", "rdb_bgsave_in_progress", "aof_rewrite_in_progress"})
      text.line(name, 0);
  if (text.begin("Stats")) {
    auto& counted = clients_.counted();
    text.line("total_connections_received", counted.connections);
    text.line("rejected_connections", counted.refused);
    text.line("total_commands_processed", session_.submitted());
    text.line("instantaneous_ops_per_sec", rate_.per_second);
    text.line("total_net_input_bytes", counted.input_bytes);
    text.line("total_net_output_bytes", counted.output_bytes);
    text.line("commands_timed_out", session_.timed_out());
    text.line("acl_access_denied_auth", access_.denials(denial::wrong_password));
    text.line("acl_access_denied_cmd", access_.denials(denial::no_permission));
    text.line("synod_denied_without_login", access_.denials(denial::no_login));
    text.line("evicted_keys", 0); // A full store evicts nothing.
    add_machine_counters(text, node_status_.latest(status_scope::machine));
  }
  if (text.begin("Replication"))
    add_replication(text, node_status_.latest(status_scope::health).getHealth());
  if (text.begin("CPU")) {
    text.line("used_cpu_sys", seconds_text(usage.system_time));
    text.line("used_cpu_user", seconds_text(usage.user_time));
  }
  if (text.begin("Cluster")) // Redis Cluster
    text.line("cluster_enabled", 0);
  if (text.begin("Commandstats", redis::wants_extra_section))
    add_command_statistics(text, statistics_);
  if (text.begin("Synod", redis::wants_extra_section))
    add_all_entries(text, node_status_.latest());
  if (text.begin("Memory")) { // The last section, because the state machine has more lines for it.
    text.line("used_memory_rss", usage.resident_bytes);
    text.line("used_memory_peak", usage.peak_resident_bytes);
    text.line("used_memory_peak_human", redis::format_size(usage.peak_resident_bytes));
  }
  return text.take();
}

// -- status ---------------------------------------------------------------------

void gateway::write_sentinel_facts(schema::GatewayFacts::Builder facts) const {
  masters_.write(facts);
  facts.setHost(options_.address.host);
  facts.setPort(options_.address.port);
  if (sentinel_) {
    facts.setSentinelHost(options_.sentinel_address.host);
    facts.setSentinelPort(options_.sentinel_address.port);
  }
}

message<schema::RoleStatus> gateway::status_for_gateways() const {
  builder<schema::RoleStatus> built{512};
  built->setRole("gateway");
  write_sentinel_facts(built->initGateway());
  return built.finish();
}

message<schema::RoleStatus> gateway::status() const {
  auto* master = masters_.master();
  auto& counted = clients_.counted();
  builder<schema::RoleStatus> built{status_bytes};
  auto facts = built->initGateway();
  write_sentinel_facts(facts);
  facts.setListeningPort(sockets_->port());
  facts.setClients(clients_.size());
  facts.setCommands(session_.submitted());
  facts.setCommandsTimedOut(session_.timed_out());
  facts.setCommandsWaiting(session_.waiting());
  statistics_.writes().write(facts.initWriteDurations());
  status_entries all;
  all.gauge("port", sockets_->port(), "The port for Redis clients")
    .text("address", to_string(options_.address), "The address for Redis clients")
    .text("sentinel master", master ? to_string(master->address) : "-", "The node that SENTINEL names")
    .gauge("clients", clients_.size(), "Connected clients")
    .gauge("clients limit", options_.max_clients, "Limit for clients that have logged in (max-clients)")
    .gauge("blocked clients", waiting_.blocked(), "Clients that wait in a blocking command")
    .gauge("subscribed clients", subscribed_.client_count(), "Clients with subscriptions")
    .gauge("subscription bytes", in_bytes(subscribed_.bytes()), "Size of all subscriptions, with their overhead")
    .counter("connections", counted.connections, "Accepted connections")
    .counter("refused connections", counted.refused, "Connections that were refused because of max-clients")
    .counter("dropped connections", dropped_connections_,
             "Connections that were closed because the majority or the session was lost")
    .counter("commands", session_.submitted(), "Commands and transactions that were passed to a replica")
    .counter("commands timed out", session_.timed_out(), "Commands without a reply within request-timeout")
    .gauge("commands waiting", session_.waiting(), "Commands that wait for a decision")
    .histogram("read duration", statistics_.reads(), "Time from the start of a read to its reply")
    .histogram("write duration", statistics_.writes(), "Time from the start of a write or transaction to its reply")
    .gauge("bytes in flight", in_bytes(session_.bytes_at_replica()), "Writes that were sent and have no reply")
    .gauge("outstanding bytes", in_bytes(std::max(outstanding_bytes(), read_bytes())),
           "Writes or reads without a reply, whichever are more")
    .gauge("outstanding limit bytes", in_bytes(options_.outstanding_limit_bytes), "Above it, commands wait (outstanding-limit)")
    .gauge("unread reply bytes", in_bytes(unread_bytes()), "Replies that clients have not read")
    .gauge("held input bytes", in_bytes(clients_.held_input_bytes()), "Unfinished commands and queued transactions")
    .gauge("unread reply limit bytes", in_bytes(options_.unread_limit_bytes),
           "Limit for unread replies and held input together (unread-limit)")
    .counter("error replies", statistics_.error_replies(), "Commands that were refused or have failed, for example with OOM")
    .counter("received bytes", in_bytes(counted.input_bytes), "Input from clients")
    .counter("sent bytes", in_bytes(counted.output_bytes), "Output to clients")
    .counter("failed logins", access_.denials(denial::wrong_password), "Logins with a wrong user name or password")
    .counter("commands without login", access_.denials(denial::no_login), "Commands that were refused before a login")
    .counter("commands without permission", access_.denials(denial::no_permission),
             "Commands that were refused for lack of a right")
    .gauge("session", session_.session(), "Id of the open session, or 0");
  if (sentinel_)
    all.gauge("sentinel clients", sentinel_->clients(), "Connected clients of the sentinel port");
  all.write("gateway", *built);
  return built.finish();
}

} // namespace synod
