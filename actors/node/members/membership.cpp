#include "synod/actors/node/members/membership.hpp"

#include "synod/actors/role/internal/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

node_description description_of(const member& node, const cluster& file) {
  node_description found{node.name, node.id, {node.host, node.port}, {}, node.roles};
  if (auto* known = file.find(node.name))
    found.resp = known->resp;
  return found;
}

/// Returns one line for each node with a Paxos role. Other roles may differ between cluster files.
std::string paxos_member_lines(const configuration& members) {
  std::string text;
  for (auto& node : members.nodes()) {
    std::string roles;
    for (auto* role : {"acceptor", "leader", "replica"})
      if (node.has(role))
        roles.append(" ").append(role);
    if (!roles.empty())
      text += fmt::format("{} {}{}\n", node.id, node.name, roles);
  }
  return text;
}

} // namespace

caf::error membership::read(disk& files, const std::filesystem::path& directory) {
  auto names = files.list(directory);
  if (!names || std::find(names->begin(), names->end(), file_name) == names->end())
    return caf::none; // `data_directory` reports an unreadable directory.
  auto found = read_message<schema::KnownConfigurations>(files, directory / file_name);
  if (!found)
    return found.error();
  auto reported = configurations_of((*found)->getLast());
  auto initial = configurations_of((*found)->getInitial());
  if (reported.empty())
    return damaged_message(directory / file_name);
  all_ = std::move(reported);
  initial_ = std::move(initial);
  left_ = (*found)->getLeft();
  is_stored_ = true;
  return caf::none;
}

bool membership::learn(const configurations& reported) {
  if (reported.empty() || (!all_.empty() && reported.latest().number() <= number()))
    return false;
  all_ = reported;
  is_stored_ = false;
  durable_replicas_.clear();
  return true;
}

void membership::note_durable(node_id replica, slot_number latest) {
  if (!all_.empty() && latest >= all_.latest_from() && all_.latest().replicas().contains(replica))
    durable_replicas_.insert(replica);
}

bool membership::may_leave(node_id node) const {
  return was_removed(node) && durable_replicas_.size() >= all_.latest().durable_needed();
}

std::function<caf::error()> membership::remember(disk& files, const std::filesystem::path& directory) const {
  builder<schema::KnownConfigurations> known;
  write(initial_, known->initInitial());
  write(all_, known->initLast());
  known->setLeft(left_);
  return
    [&files, path = directory / file_name, content = known.finish().content()] { return write_message(files, path, content); };
}

bool follows(const configurations& later, const configurations& earlier) {
  auto from = earlier.latest_from();
  if (later.first_slot() > from)
    return true; // `later` no longer contains that configuration, so there is nothing to compare.
  return paxos_member_lines(later.for_slot(from)) == paxos_member_lines(earlier.latest());
}

cluster membership::now(const cluster& file, node_id self) const {
  auto current = file;
  current.decided = all_;
  current.first_members = initial_;
  if (number() == 0 && !initial_.empty())
    return current; // Until the first change, the addresses of the cluster file apply.
  current.nodes.clear();
  for (auto& node : all_.latest().nodes())
    if (node.id != self)
      current.nodes.push_back(description_of(node, file));
  if (auto* own = file.find(self))
    current.nodes.push_back(*own);
  return current;
}

std::optional<std::string> membership::role_mismatch(const cluster& file, node_id self) const {
  auto* known = all_.empty() || number() == 0 ? nullptr : all_.latest().find(self);
  auto* own = file.find(self);
  if (!known || !own)
    return std::nullopt;
  for (auto* role : {"acceptor", "leader", "replica"})
    if (known->has(role) != own->has(role))
      return fmt::format("node '{}' has {}role {} in the cluster file, unlike in configuration {}: to change the roles acceptor, "
                         "leader or replica, replace the node (synod-ctl replace-node)",
                         own->name, own->has(role) ? "" : "no ", role, number());
  return std::nullopt;
}

std::vector<std::string> membership::address_mismatches(const cluster& file, node_id self) const {
  std::vector<std::string> all;
  if (number() == 0) // Until the first change, the addresses of the cluster file apply.
    return all;
  for (auto& node : file.nodes) {
    auto* known = all_.latest().find(node.id);
    auto here = to_string(node.address);
    auto decided = known ? to_string(endpoint{known->host, known->port}) : here;
    if (decided == here)
      continue;
    all.push_back(node.id == self
                    ? fmt::format("this node listens at {} (cluster file), but other nodes first try {}; "
                                  "to update the configuration, run synod-ctl set-address {} {}",
                                  here, decided, node.name, here)
                    : fmt::format("node {} is at {} in the cluster file, and at {} in configuration {}: trying both addresses",
                                  node.name, here, decided, number()));
  }
  return all;
}

std::optional<std::string> membership::contradiction(const cluster& file) const {
  if (number() == 0)
    return std::nullopt;
  auto& now = all_.latest();
  for (auto& node : file.nodes) {
    auto* known = now.find(node.name);
    if (!known)
      return fmt::format("the cluster file names node '{}', which is not in configuration {}", node.name, now.number());
    if (known->id != node.id)
      return fmt::format("node '{}' has id {} in the cluster file, and {} in configuration {}", node.name, node.id, known->id,
                         now.number());
  }
  for (auto& node : now.nodes())
    if (!file.find(node.name))
      return fmt::format("configuration {} has node '{}', which the cluster file does not name", now.number(), node.name);
  return std::nullopt;
}

} // namespace synod
