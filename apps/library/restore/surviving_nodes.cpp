#include "synod/apps/library/restore/surviving_nodes.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/node/storage/volume_entries.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

bool is_removed(node_id id, std::span<const surviving_node> nodes) {
  return std::any_of(nodes.begin(), nodes.end(), [id](auto& node) { return node.members.was_removed(id); });
}

/// Returns why two directories belong to different clusters, or `nullopt` if nothing shows that.
std::optional<std::string> check_pair(const surviving_node& a, const surviving_node& b) {
  if (a.cluster_id != b.cluster_id && a.cluster_id != 0 && b.cluster_id != 0)
    return "they were bootstrapped or restored separately";
  if (contradict(a.members.all(), b.members.all())) // Clones have the same cluster id.
    return fmt::format("configuration {} conflicts with configuration {}", a.members.number(), b.members.number());
  return std::nullopt;
}

} // namespace

caf::expected<surviving_node> read_surviving_node(disk& files, const std::filesystem::path& directory, const cluster& file) {
  auto names = files.list(directory);
  if (!names)
    return names.error();
  if (std::find(names->begin(), names->end(), data_directory::identity_file) == names->end())
    return invalid_input(directory.string() + ": is not a data directory of a node: it has no file 'identity'");
  auto stored = read_message<schema::Identity>(files, directory / data_directory::identity_file);
  if (!stored)
    return stored.error();
  auto& identity = *stored;
  if (auto reason = data_directory::check_format(*identity); reason && !data_directory::can_restore(*identity))
    return invalid_input(directory.string() + ": " + *reason);
  surviving_node node{directory, identity->getNode().cStr(), identity->getId(), identity->getClusterId()};
  node.has_replica = std::ranges::contains(*names, "replica");
  node.has_previous = std::ranges::contains(*names, data_directory::previous_directory);
  node.is_before_1_0 = identity->getFormatVersion() < data_directory::format_version;
  if (node.cluster_id == 0)
    return node;
  // The state machine must compute the same state again, so its options must not differ.
  if (auto differs = disagreement(identity->getSharedSettings().cStr(), shared_settings_of(file)))
    return invalid_input(fmt::format("{}: was created with \"{}\", but the node's settings say \"{}\"", directory.string(),
                                     differs->first, differs->second));
  for (auto entry : identity->getRequiredEntries())
    if (std::find(names->begin(), names->end(), entry.cStr()) == names->end())
      node.missing.emplace_back(entry.cStr());
  if (std::ranges::contains(*names, "acceptor")) {
    auto log = files.list(directory / "acceptor");
    node.has_log =
      !log || !std::ranges::all_of(*log, [](auto& name) { return name.ends_with(unfinished_suffix) || is_volume_entry(name); });
    for (auto entry : identity->getRequiredEntries())
      node.has_log |= entry == "acceptor";
  }
  auto problem = node.members.read(files, directory, node.cluster_id);
  auto lacks_only_id = problem && node.is_before_1_0 && !node.members.read(files, directory, 0);
  if (problem && !lacks_only_id)
    node.unreadable.push_back(text_of(problem));
  return node;
}

std::vector<std::string> check_one_cluster(std::span<const surviving_node> nodes) {
  std::vector<std::string> warnings;
  for (auto& node : nodes) {
    for (auto& other : nodes.first(static_cast<size_t>(&node - nodes.data())))
      if (auto reason = check_pair(node, other))
        throw bad_input(fmt::format("{}: belongs to a different cluster than {}: {}; name the directories of only one cluster",
                                    node.directory.string(), other.directory.string(), *reason));
    warnings.insert(warnings.end(), node.unreadable.begin(), node.unreadable.end());
    if (is_removed(node.id, nodes))
      warnings.push_back(fmt::format("{}: node '{}' had left the cluster, so this directory lacks the later writes",
                                     node.directory.string(), node.name));
  }
  return warnings;
}

} // namespace synod
