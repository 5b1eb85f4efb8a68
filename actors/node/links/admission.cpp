#include "synod/actors/node/links/admission.hpp"

#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/role/machine/machine_traits.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

bool names_cluster(const admission::answers& all) {
  return std::ranges::any_of(all, [](auto& entry) { return entry.second.hello->getClusterId() != 0; }); // Null reads as empty.
}

} // namespace

std::vector<node_description> admission::peers() const {
  auto others = own_.file.nodes_and_seeds();
  std::erase_if(others, [this](auto& node) { return node.name == own_.name || (!node.name.empty() && !node.has_paxos_role()); });
  return others;
}

message<schema::Hello> admission::hello() const {
  using schema::Standing;
  builder<schema::Hello> built;
  write_sender(own_.file, self(), *built);
  write_roles(self().roles, *built);
  built->setSharedSettings(bootstrap_terms_of(own_.file));
  built->setStanding(own_.defect ? Standing::UNUSABLE : may_bootstrap() ? Standing::EMPTY : Standing::EMPTY_MAY_NOT_BOOTSTRAP);
  return built.finish();
}

std::optional<initial_cluster> admission::on_poll(const answers& all) {
  if (may_bootstrap() && !names_cluster(all)) {
    auto listed = all; // A seed becomes no member, and may be this node. The permission has needed its answer.
    std::erase_if(listed, [this](auto& entry) { return !own_.file.find(entry.first); });
    return try_to_bootstrap(listed);
  }
  round_ = {};
  first_round_ = {};
  return try_to_join(all);
}

/// Returns the hellos that pass the check. The other peers become the reason to wait.
std::vector<message<schema::Hello>> admission::select(const answers& all, peer_check check, std::string goal) {
  std::vector<message<schema::Hello>> passed;
  reason_ = std::move(goal);
  waits_for_.clear();
  for (auto& [name, from] : all)
    if (auto why = from.hello ? (this->*check)(*from.hello) : from.problem) {
      auto* listed = own_.file.find(name);
      reason_ += fmt::format("; {}: {}", listed ? label_of(name, listed->address) : "the seed " + name, *why);
      if (listed)
        waits_for_.push_back(name);
    } else {
      passed.push_back(from.hello);
    }
  return passed;
}

// -- bootstrapping -----------------------------------------------------------------

std::optional<std::string> admission::check_empty(schema::Hello::Reader hello) const {
  if (hello.getStanding() != schema::Standing::EMPTY)
    return "it lacks an operator's permission to bootstrap; see its status";
  return check_settings(bootstrap_terms_of(own_.file), hello);
}

std::optional<initial_cluster> admission::try_to_bootstrap(const answers& all) {
  auto& bootstrap_node = own_.file.bootstrap_node().name;
  auto empty = select(all, &admission::check_empty,
                      "waiting for all nodes to start, so that node " + bootstrap_node + " can bootstrap the cluster");
  if (bootstrap_node != own_.name) {
    if (waits_for_.empty())
      waits_for_ = {bootstrap_node};
    return std::nullopt;
  }
  for (auto& hello : empty) {
    member peer{hello->getId(), hello->getNode().cStr(), hello->getHost().cStr(), hello->getPort(), {}};
    for (auto role : hello->getRoles())
      peer.roles.emplace_back(role.cStr());
    round_[peer.name] = peer;
    memory_bytes_[peer.name] = hello->getMemoryBytes();
  }
  if (round_.size() < all.size())
    return std::nullopt;
  if (round_ != first_round_) {
    first_round_ = std::exchange(round_, {});
    return std::nullopt;
  }
  auto bootstrapped = own_.file;
  node_set ids;
  for (auto& node : bootstrapped.nodes) {
    if (auto found = round_.find(node.name); found != round_.end())
      node = {node.name, found->second.id, {found->second.host, found->second.port}, {}, found->second.roles};
    if (!ids.insert(node.id)) {
      reason_ += "; node " + node.name + " has drawn the id of another node: empty its data directory";
      waits_for_ = {node.name};
      return std::nullopt;
    }
  }
  bootstrapped.machine_options.fit_into(smallest_memory(bootstrapped));
  return initial_cluster{own_.random | 1, bootstrapped.members(), shared_settings_of(bootstrapped)};
}

/// Returns the lowest memory of the replicas that vote, or of all replicas if none does. Returns 0 unless all nodes know theirs,
/// because a node of release 1.1 would not pass all first values on.
uint64_t admission::smallest_memory(const cluster& bootstrapped) const {
  auto has_voter =
    std::ranges::any_of(bootstrapped.nodes, [](auto& node) { return node.has("replica") && node.has("acceptor"); });
  uint64_t smallest = UINT64_MAX;
  for (auto& node : bootstrapped.nodes) {
    auto reported = memory_bytes_.find(node.name);
    auto bytes = reported == memory_bytes_.end() ? own_.file.memory_bytes : reported->second;
    if (bytes == 0 || (node.has("replica") && (node.has("acceptor") || !has_voter)))
      smallest = std::min(smallest, bytes);
  }
  return smallest;
}

// -- joining ------------------------------------------------------------------

std::optional<std::string> admission::check_running(schema::Hello::Reader hello) const {
  auto members = configurations_of(hello.getConfigurations());
  if (members.empty())
    return hello.getStanding() == schema::Standing::UNUSABLE ? "its data directory is unusable" : "its data directory is empty";
  if (auto outdated = check_release(hello))
    return outdated;
  if (own_.file.id != 0 && hello.getClusterId() != own_.file.id)
    return "it belongs to a different cluster; to join that one, move this data directory aside, and keep it";
  auto file = own_.file;
  adopt_first_values(file, hello.getSharedSettings().cStr());
  if (auto differs = check_settings(shared_settings_of(file), hello))
    return differs;
  // The stored addresses may be those of the cluster from which the peer was copied.
  if (has_moved(members, hello.getId(), address_of(hello)) && (own_.defect || !members.knows(self().id)))
    return "it does not run at its stored address; if it has moved, add the node with its new address";
  return own_.defect ? check_serving(hello, members) : std::nullopt;
}

/// Returns why the sender does not prove that the cluster can do without this node's data, or `nullopt`.
std::optional<std::string> admission::check_serving(schema::Hello::Reader hello, const configurations& members) const {
  auto& latest = members.latest();
  auto id = self().id;
  if (auto known = entries_of(hello.getKnown()); latest.find(id) && known[id].has_voted_as_copy)
    return voting_copy_error(own_.name); // A replacement would end the alarm.
  if (latest.find(id) && has_moved(members, id, self().address))
    return "it expects node " + own_.name + " at another address";
  if (!latest.replicas().contains(hello.getId()))
    return "it is not a member with a replica";
  auto health = hello.getHealth();
  if (health.getNoReads().size() > 0)
    return health.getNoReads().cStr();
  node_set voters; // A read alone proves too little, because a lease may have served it.
  for (auto voter : health.getVoters())
    voters.insert(voter);
  if (voters.contains(id) || health.getLastLeader() == id)
    return "it still works with another process of node " + own_.name;
  if (!latest.quorum().satisfied_by(voters) || health.getLeader().size() == 0)
    return "it cannot write";
  if (latest.has_removed(id) && !own_.has_left && !hello.getIsSelfSufficient())
    return "it may still need the data of removed nodes";
  return std::nullopt;
}

/// Returns why this node cannot hold the sender's data, or `nullopt`. A node with about the sender's memory always may, or a
/// cluster that is too full could not replace a member.
std::optional<std::string> admission::check_memory(schema::Hello::Reader hello) const {
  auto own_bytes = own_.file.memory_bytes, data_bytes = hello.getHealth().getDataBytes();
  auto capacity_bytes = own_bytes / 100 * memory_demand::data_percent;
  if (!self().has("replica") || own_bytes == 0 || data_bytes <= capacity_bytes || own_bytes >= hello.getMemoryBytes() / 20 * 19)
    return std::nullopt;
  return fmt::format("waiting, because the cluster has {} MiB of data, and this node's memory of {} MiB holds only {} MiB; "
                     "restart it with more memory, or delete data",
                     data_bytes >> 20, own_bytes >> 20, capacity_bytes >> 20);
}

std::optional<initial_cluster> admission::try_to_join(const answers& all) {
  auto running = select(all, &admission::check_running,
                        own_.is_unreadable
                          ? "waiting until its disk can be read, or for a majority that can replace this node after a minute ("
                              + *own_.defect + ")"
                        : own_.defect ? "waiting for a majority that serves without its data (" + *own_.defect + ")"
                                      : "waiting for a running node of the cluster, because its data directory is empty");
  if (running.empty() && own_.is_unreadable) {
    reason_ += ". The data may be intact: repair the storage, and the node continues by itself";
    return std::nullopt;
  }
  if (running.empty()) {
    reason_ +=
      is_new() && !names_cluster(all)
        ? ". If the cluster had data, list its running members in the node's settings, start the nodes with their volumes, "
          "or restore the cluster. Only if it has never had any data, bootstrap it"
        : ". Start the nodes that have their data; if a majority has lost it, restore the cluster";
    return std::nullopt;
  }
  auto best = running.front();
  for (auto& hello : running) {
    if (hello->getClusterId() != best->getClusterId()) {
      waits_for_ = {best->getNode().cStr(), hello->getNode().cStr()};
      reason_ = fmt::format("waiting, because nodes {} and {} belong to different clusters; stop the nodes of one cluster",
                            waits_for_[0], waits_for_[1]);
      return std::nullopt;
    }
    if (auto too_small = check_memory(*hello)) {
      waits_for_ = {};
      reason_ = *too_small;
      return std::nullopt;
    }
    if (configuration_number_of(*hello) > configuration_number_of(*best))
      best = hello;
  }
  auto is_id_used = !own_.defect && std::ranges::any_of(all, [this](auto& entry) {
    return entries_of(entry.second.hello->getKnown()).contains(self().id);
  });
  return initial_cluster{best->getClusterId(), configurations_of(best->getConfigurations()), best->getSharedSettings().cStr(),
                         is_id_used};
}

} // namespace synod
