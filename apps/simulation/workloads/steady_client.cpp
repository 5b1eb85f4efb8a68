#include "synod/apps/simulation/workloads/steady_client.hpp"

#include "synod/messages/operations.hpp"

#include <algorithm>

namespace synod::simulation {

namespace {

constexpr std::chrono::seconds startup_time{5}; // time for the cluster to start before the first probe
constexpr std::chrono::seconds pause{1};        // between probes and between retries

} // namespace

steady_client::steady_client(run_context& context) : context_{context}, random_{context.drawn.options.seed, "steady client"} {
  strand_.process = ++context.processes;
  roles_.push_back({"client",
                    make_client_endpoint(context.time, [this](uint64_t, const caf::message& content) { on_message(content); }),
                    &strand_});
}

void steady_client::on_message(const caf::message& content) {
  if (content.match_elements<message<schema::Opened>>()) {
    if (auto& opened = content.get_as<message<schema::Opened>>(0); opened->isSession() || opened->isTooMany())
      on_reply(opened->getNumber(), &probe::opened);
  } else if (content.match_elements<message<schema::QueryReplies>>()) {
    if (auto& replies = content.get_as<message<schema::QueryReplies>>(0); !replies->getRefused())
      on_reply(replies->getNumber(), &probe::read);
  }
}

void steady_client::on_peer(uint32_t other, const std::string& role_name, const caf::strong_actor_ptr& handle) {
  if (role_name == "replica")
    probes_[other].replica = handle;
}

void steady_client::start() {
  if (!context_.drawn.spared.empty())
    context_.time.after(startup_time, [this] { probe_replicas(); });
}

void steady_client::probe_replicas() {
  if (finished_)
    return;
  // The bootstrap needs all nodes, including those with faults.
  auto is_bootstrapped =
    std::ranges::all_of(context_.drawn.spared, [this](auto node) { return context_.hosts[node]->has_roles(); });
  for (auto& [node, probe] : probes_) {
    if (!is_bootstrapped || !context_.drawn.spares(node))
      continue;
    if (probe.number == 0) {
      start_probe(probe);
    } else if (context_.time.now() - probe.since > max_wait) {
      return context_.checks->fail("liveness",
                                   fmt::format("a majority is healthy and connected, but replica {} has not answered {} for {} s",
                                               context_.drawn.config->nodes[node].name, probe.opened ? "a read" : "a request",
                                               max_wait.count()));
    }
    send_probe(probe);
  }
  context_.time.after(pause, [this] { probe_replicas(); });
}

void steady_client::start_probe(probe& fresh) {
  fresh = {fresh.replica, random_.next() | 1, context_.time.now()}; // The number is never 0.
}

void steady_client::probe_service() {
  is_served_ = false;
  for (uint32_t node = 0; node < context_.drawn.config->nodes.size(); ++node)
    start_probe(probes_[node]);
  retry_service();
}

void steady_client::retry_service() {
  if (is_served_)
    return;
  for (auto& [node, probe] : probes_)
    send_probe(probe);
  context_.time.after(duration{pause} / 4, [this] { retry_service(); });
}

void steady_client::start_final_reads(const std::vector<uint32_t>& nodes) {
  final_nodes_ = nodes;
  for (auto node : nodes) {
    start_probe(probes_[node]);
    probes_[node].opened = true; // Skip opening a session, which would be a write.
  }
  retry_final_reads();
}

void steady_client::retry_final_reads() {
  for (auto node : final_nodes_)
    send_probe(probes_[node]);
  if (!describe_pending().empty())
    context_.time.after(pause, [this] { retry_final_reads(); });
}

std::string steady_client::describe_pending() const {
  std::string names;
  for (auto node : final_nodes_)
    if (!probes_.at(node).read)
      names += (names.empty() ? "" : ", ") + context_.drawn.config->nodes[node].name;
  return names;
}

void steady_client::send_probe(probe& probe) {
  if (!probe.replica)
    return;
  if (!probe.opened) {
    builder<schema::Request> open;
    open->initOpen().setNumber(probe.number);
    send_as_client(roles_.front().handle, probe.replica, open.finish());
  }
  if (!probe.read) {
    builder<schema::Query> query;
    query->setNumber(probe.number);
    operation_writer versions;
    versions.versions({"r0"});
    versions.write(query->initOperations());
    send_as_client(roles_.front().handle, probe.replica, query.finish());
  }
}

void steady_client::on_reply(uint64_t number, bool probe::* which) {
  for (auto& [node, pending_probe] : probes_)
    if (pending_probe.number == number) {
      pending_probe.*which = true;
      if (!pending_probe.opened || !pending_probe.read)
        continue;
      pending_probe.number = 0;
      is_served_ = true;
      if (!finished_)
        longest_ = std::max(longest_, context_.time.now() - pending_probe.since);
    }
}

} // namespace synod::simulation
