#include "synod/actors/node/restore/surviving_nodes.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/role/error_text.hpp"
#include "synod/actors/role/internal/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

void read_known_directories(disk& files, surviving_node& to) {
  if (auto stored = read_message<schema::KnownNodes>(files, to.directory / peer_identities::file_name))
    for (auto node : (*stored)->getNodes())
      to.known.push_back({node.getId(), node.getNode().cStr(), node.getToken()});
  else
    to.unreadable.push_back(text_of(stored.error()));
  if (auto problem = to.members.read(files, to.directory))
    to.unreadable.push_back(text_of(problem));
  if (to.members.empty())
    return;
  for (auto& node : to.members.all().latest().nodes())
    if (node.token != 0)
      to.known.push_back({node.id, node.name, node.token});
}

bool is_removed(node_id id, std::span<const surviving_node> nodes) {
  return std::any_of(nodes.begin(), nodes.end(), [id](auto& node) { return node.members.was_removed(id); });
}

bool knows_a_directory_of(const surviving_node& node, const surviving_node& other) {
  return std::find_first_of(node.known.begin(), node.known.end(), other.known.begin(), other.known.end(),
                            [](auto& a, auto& b) { return a.token == b.token; })
         != node.known.end();
}

/// Returns why the members of `earlier` cannot have become those of `later`, or `nullopt` if they can.
std::optional<std::string> check_history(const surviving_node& earlier, const surviving_node& later) {
  if (!earlier.unreadable.empty() || !later.unreadable.empty() || !earlier.has_started || !later.has_started)
    return std::nullopt;
  if (earlier.members.empty() && later.members.empty()) {
    auto differs = disagreement(earlier.shared_settings, later.shared_settings);
    return differs ? std::optional{fmt::format("one has \"{}\", the other \"{}\"", differs->first, differs->second)}
                   : std::nullopt;
  }
  auto is_consistent = earlier.members.empty() ? later.members.is_member(earlier.id) || later.members.was_removed(earlier.id)
                                               : later.members.empty() || follows(later.members.all(), earlier.members.all());
  if (is_consistent && !contradict(earlier.members.all(), later.members.all()))
    return std::nullopt;
  return fmt::format("configuration {} conflicts with configuration {}", earlier.members.number(), later.members.number());
}

/// Returns why two directories belong to different clusters, or `nullopt` if nothing shows that.
std::optional<std::string> check_pair(const surviving_node& a, const surviving_node& b, std::span<const surviving_node> all) {
  auto origin_of = [](auto& node) {
    auto origin = origin_in(node.shared_settings);
    return origin.empty() ? "nothing" : origin;
  };
  if (origin_of(a) != origin_of(b))
    return fmt::format("one was restored from {}, the other from {}", origin_of(a), origin_of(b));
  for (auto& here : a.known)
    for (auto& there : b.known) {
      // A removed node may have been wiped, and may have met one of the two afterwards. Another cluster may have removed
      // the same ids, but then the two know no directory in common.
      if (here.id == there.id && here.token != there.token && !(is_removed(here.id, all) && knows_a_directory_of(a, b)))
        return fmt::format("they know node '{}' with different data directories ({:016x} and {:016x})", here.name, here.token,
                           there.token);
    }
  return a.members.number() <= b.members.number() ? check_history(a, b) : check_history(b, a);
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
  if (auto reason = data_directory::check_format(*identity))
    return invalid_input(directory.string() + ": " + *reason);
  surviving_node node{directory, identity->getNode().cStr(), identity->getId(), identity->getSharedSettings().cStr()};
  // The state machine must compute the same state again, so its options must not differ.
  auto same = file;
  same.origin = origin_in(node.shared_settings);
  if (auto differs = disagreement(without_members(node.shared_settings), without_members(shared_settings_of(same))))
    return invalid_input(fmt::format("{}: was created with \"{}\", but the cluster file says \"{}\"", directory.string(),
                                     differs->first, differs->second));
  node.has_started = identity->getRequiredEntries().size() > 0;
  for (auto entry : identity->getRequiredEntries())
    if (std::find(names->begin(), names->end(), entry.cStr()) == names->end())
      node.missing.emplace_back(entry.cStr());
  node.known.push_back({node.id, node.name, identity->getToken()});
  read_known_directories(files, node);
  return node;
}

caf::expected<std::vector<std::string>> check_one_cluster(std::span<const surviving_node> nodes) {
  std::vector<std::string> warnings;
  for (auto& node : nodes) {
    for (auto& other : nodes.first(static_cast<size_t>(&node - nodes.data())))
      if (auto reason = check_pair(node, other, nodes))
        return invalid_input(
          fmt::format("{}: belongs to a different cluster than {}: {}; name the directories of only one cluster",
                      node.directory.string(), other.directory.string(), *reason));
    warnings.insert(warnings.end(), node.unreadable.begin(), node.unreadable.end());
    if (is_removed(node.id, nodes))
      warnings.push_back(fmt::format("{}: node '{}' had left the cluster, so this directory lacks the later writes",
                                     node.directory.string(), node.name));
    if (nodes.size() > 1 && std::none_of(nodes.begin(), nodes.end(), [&](auto& other) {
          return &other != &node && knows_a_directory_of(node, other);
        }))
      warnings.push_back(fmt::format("{}: has no node in common with the other directories, and may belong to another cluster",
                                     node.directory.string()));
  }
  return warnings;
}

} // namespace synod
