#include "synod/apps/library/embedding/local_directories.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/apps/library/process/memory_limits.hpp"
#include "synod/apps/library/process/startup.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <deque>

namespace synod {

namespace {

/// Returns the cluster of any node that has one. Otherwise applies the rule for bootstrapping, without a network.
initial_cluster cluster_of_nodes(const std::map<std::string, startup>& nodes, const cluster& file) {
  for (auto& [name, node] : nodes)
    if (!node.must_wait())
      return {node.config()->id, node.members().all(), shared_settings_of(*node.config())};
  auto bootstrap_node = nodes.at(file.bootstrap_node().name).rule();
  admission::answers all;
  for (auto& other : bootstrap_node.peers())
    all[other.name] = {nodes.at(other.name).rule().hello()};
  for (int round = 0; round < 2; ++round)
    if (auto bootstrapped = bootstrap_node.on_poll(all))
      return *bootstrapped;
  throw start_error{"cannot bootstrap the cluster: " + bootstrap_node.reason(), true};
}

} // namespace

std::filesystem::path make_temporary_directory(const std::string& prefix) {
  std::error_code missing;
  std::string pattern = (std::filesystem::temp_directory_path(missing) / (prefix + "-XXXXXX")).string();
  if (missing || !::mkdtemp(pattern.data()))
    throw host_failure("cannot create a temporary directory " + pattern);
  return pattern;
}

void prepare_directories(cluster& file, const std::filesystem::path& parent) {
  file.memory_bytes = memory_limits{}.part_of(file, nullptr); // The default limits of a new cluster follow from it.
  file.auto_bootstrap = true;                                 // synod-ctl init could not reach these nodes.
  local_disk files;
  std::deque<directory_lock> locks;
  std::map<std::string, startup> nodes;
  auto next_id = random_node_id() / 2; // Ascending ids list the nodes in the order of the file.
  for (auto& described : file.nodes) {
    auto& node = nodes
                   .try_emplace(described.name, std::make_shared<const cluster>(file), described.name,
                                directory_of(file, parent / described.name))
                   .first->second;
    throw_if(node.load(files));
    if (auto defect = node.defect())
      throw start_error{*defect, true};
    throw_if(locks.emplace_back().acquire(node.path()));
    throw_if(node.open(files, [&] { return ++next_id; }, uint64_t{random_node_id()} << 32 | random_node_id()));
  }
  auto found = cluster_of_nodes(nodes, file);
  for (auto& described : file.nodes) {
    auto& node = nodes.at(described.name);
    if ((described.has_paxos_role() && !found.members.latest().find(node.self().id))
        || (!node.must_wait() && node.config()->id != found.id))
      throw start_error{node.path().string()
                          + ": is new, was wiped, or belongs to another cluster than the other directories. Nodes "
                            "in one process cannot change their members: use the original nodes and directories",
                        true};
    if (node.must_wait())
      throw_if(node.enter(files, found));
    if (auto differs = node.members().contradiction(file))
      throw start_error{node.path().string() + ": " + *differs + ". Nodes in one process cannot change their members", true};
    described.id = node.self().id;
  }
}

} // namespace synod
