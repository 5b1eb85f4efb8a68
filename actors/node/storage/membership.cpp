#include "synod/actors/node/storage/membership.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

bool is_paxos_role(const std::string& role) {
  return role == "acceptor" || role == "leader" || role == "replica";
}

/// Returns the number of the latest configuration in the list that changes the node's address, or 0 if none does.
uint64_t last_move(const configurations& all, node_id node) {
  for (auto number = all.latest().number(); all.find(number - 1); --number) {
    auto *before = all.find(number - 1)->find(node), *after = all.find(number)->find(node);
    if (before && after && (before->host != after->host || before->port != after->port))
      return number;
  }
  return 0;
}

} // namespace

caf::error membership::read(disk& files, const std::filesystem::path& directory, uint64_t cluster_id) {
  if (auto has_file = find_entry(files, directory, file_name); !has_file || !*has_file)
    return has_file ? caf::error{} : has_file.error();
  auto found = read_message<schema::KnownConfigurations>(files, directory / file_name);
  if (!found)
    return found.error();
  if ((*found)->getClusterId() != cluster_id)
    return invalid_input(directory.string()
                         + ": the files 'identity' and 'configurations' belong to clusters that were bootstrapped or restored "
                           "separately; put the right file back. Only if a majority runs, you can instead move the data "
                           "directory aside, and start the node");
  auto reported = configurations_of((*found)->getLast());
  auto initial = configurations_of((*found)->getInitial());
  if (reported.empty())
    return damaged_message(directory / file_name);
  all_ = std::move(reported);
  initial_ = std::move(initial);
  left_ = (*found)->getLeft();
  is_restored_ = (*found)->getIsRestored();
  return caf::none;
}

bool membership::has_left(disk& files, const std::filesystem::path& directory) {
  auto identity = read_message<schema::Identity>(files, directory / data_directory::identity_file);
  if (!identity || data_directory::check_format(**identity))
    return false;
  membership stored;
  return !stored.read(files, directory, (*identity)->getClusterId()) && stored.has_left();
}

bool membership::is_retired(const node_description& self) const {
  auto* successor = left_ ? all_.latest().find(self.name) : nullptr;
  return left_ && (!successor || has_moved(all_, successor->id, self.address));
}

void membership::begin(const configurations& reported, node_id self) {
  *this = {};
  all_ = reported;
  if (auto* first = all_.find(0); first && first->find(self))
    initial_ = configurations{*first};
}

bool membership::learn(const configurations& reported, node_id self) {
  if (reported.empty() || (!all_.empty() && reported.latest().number() <= number()))
    return false;
  auto was_known = is_member(self) || was_removed(self);
  all_ = reported;
  left_ |= was_known && !is_member(self) && !was_removed(self);
  is_restored_ &= all_.latest().acceptors().size() == 1;
  std::erase_if(snapshots_, [this](auto& entry) { return !is_member(entry.first); });
  return true;
}

void membership::note_durable(node_id replica, slot_number latest) {
  if (is_member(replica))
    snapshots_[replica] = latest; // The slot falls if the replica is quarantined or has lost its snapshots.
}

node_set membership::replicas_without_snapshot() const {
  node_set lacking;
  for (auto replica : all_.latest().replicas())
    if (auto found = snapshots_.find(replica); found == snapshots_.end() || found->second < all_.latest_from())
      lacking.insert(replica);
  return lacking;
}

bool membership::is_self_sufficient() const {
  return all_.latest().replicas().size() - replicas_without_snapshot().size() >= all_.latest().durable_needed();
}

bool membership::awaits_snapshots(node_id node, const node_set& connected) const {
  auto* added = is_member(node) ? all_.latest().find(node) : nullptr;
  if (!added || number() == 0 || added->since != number() || is_self_sufficient())
    return false;
  auto lacking = replicas_without_snapshot();
  if (added->has("replica"))
    return lacking.contains(node);
  return added->has("acceptor") && std::ranges::any_of(lacking, [&](auto replica) { return connected.contains(replica); });
}

bool membership::may_leave(node_id node) const {
  if (!was_removed(node))
    return false;
  auto* old = last_description(all_, node);
  auto is_displaced = [&](node_id replica) { return old && !has_moved(all_, replica, {old->host, old->port}); };
  return is_self_sufficient()
         || (all_.latest().replicas().size() > 1 && std::ranges::all_of(replicas_without_snapshot(), is_displaced));
}

std::function<caf::error()> membership::remember(disk& files, const std::filesystem::path& directory, uint64_t cluster_id) const {
  builder<schema::KnownConfigurations> known;
  write(initial_, known->initInitial());
  write(all_, known->initLast());
  known->setClusterId(cluster_id);
  known->setLeft(left_);
  known->setIsRestored(is_restored_);
  return
    [&files, path = directory / file_name, content = known.finish().content()] { return write_in_place(files, path, content); };
}

node_description description_of(const member& node, const cluster& file) {
  auto* listed = file.find(node.name);
  auto found = listed ? *listed : node_description{node.name, 0, {}, {}, node.roles};
  found.id = node.id;
  found.address = {node.host, node.port};
  std::erase_if(found.roles, [&](auto& role) { return is_paxos_role(role) && !node.has(role); });
  for (auto& role : node.roles)
    if (is_paxos_role(role) && !found.has(role))
      found.roles.push_back(role);
  return found;
}

const member* last_description(const configurations& all, node_id node) {
  for (auto* next = all.empty() ? nullptr : &all.latest(); next; next = all.find(next->number() - 1))
    if (auto* found = next->find(node))
      return found;
  return nullptr;
}

bool has_moved(const configurations& all, node_id node, const endpoint& runs_at) {
  auto* stored = last_description(all, node);
  return stored && (stored->host != runs_at.host || stored->port != runs_at.port);
}

bool trusts_stored_address(const configurations& all, node_id self, const endpoint& runs_at, node_id other) {
  auto* described = last_description(all, other);
  return !has_moved(all, self, runs_at)
         && (!described || std::max(described->since, last_move(all, other)) >= last_move(all, self));
}

bool contradict(const configurations& first, const configurations& second) {
  for (auto number = first.empty() ? 0 : first.latest().number(); first.find(number); --number)
    if (auto* other = second.find(number); other && *other != *first.find(number))
      return true;
  return false;
}

cluster membership::now(const cluster& file, node_id self) const {
  auto current = file;
  current.decided = all_;
  current.first_members = initial_;
  current.acceptors_after_restore = is_restored_ ? file.nodes_with("acceptor").size() : 0;
  current.awaits_acceptor =
    current.acceptors_after_restore > 1 || (is_restored_ && file.nodes_and_seeds().size() > file.nodes.size());
  current.nodes.clear();
  for (auto& node : all_.latest().nodes())
    if (node.id != self)
      current.nodes.push_back(description_of(node, file));
  if (auto* own = file.find(self))
    current.nodes.push_back(*own);
  auto file_position = [&](auto& node) { return std::ranges::find(file.nodes, node.name, &node_description::name); };
  std::stable_sort(current.nodes.begin(), current.nodes.end(),
                   [&](auto& a, auto& b) { return file_position(a) < file_position(b); });
  return current;
}

std::optional<std::string> membership::role_mismatch(const cluster& file, node_id self) const {
  auto* known = all_.empty() ? nullptr : all_.latest().find(self);
  auto* own = file.find(self);
  if (!known || !own)
    return std::nullopt;
  for (auto* role : {"acceptor", "leader", "replica"})
    if (known->has(role) != own->has(role))
      return fmt::format("node '{}' has {}role {} in its settings, unlike in configuration {}: undo that edit. To change the "
                         "roles acceptor, leader or replica, the other nodes must serve without this one: then move its data "
                         "directory aside, keep that, start the node, and add it",
                         own->name, own->has(role) ? "" : "no ", role, number());
  return std::nullopt;
}

std::vector<std::string> membership::address_mismatches(const cluster& file, node_id self) const {
  std::vector<std::string> all;
  for (auto& node : file.nodes) {
    auto* known = node.id == self ? all_.latest().find(self) : all_.latest().find(node.name);
    auto here = to_string(node.address);
    auto decided = known ? to_string(endpoint{known->host, known->port}) : here;
    if (decided == here)
      continue;
    all.push_back(node.id == self
                    ? fmt::format("this node listens at {}, but other nodes first try {}, so it connects only to the "
                                  "addresses in its settings; to update the configuration, add the node with its new address",
                                  here, decided)
                    : fmt::format("node {} is at {} in this node's settings, and at {} in configuration {}", node.name, here,
                                  decided, number()));
  }
  return all;
}

std::optional<std::string> membership::contradiction(const cluster& file) const {
  if (file.is_from_program)
    return std::nullopt;
  auto& now = all_.latest();
  for (auto& node : file.nodes)
    if (node.has_paxos_role() && !now.find(node.name))
      return fmt::format("the cluster file names node '{}', which is not in configuration {}", node.name, now.number());
  for (auto& node : now.nodes())
    if (std::ranges::any_of(node.roles, is_paxos_role) && !file.find(node.name))
      return fmt::format("configuration {} has node '{}', which the cluster file does not name", now.number(), node.name);
  return std::nullopt;
}

std::string removed_node_error(const std::string& name, const std::filesystem::path& directory) {
  return fmt::format("{}: node '{}' was removed from the cluster and has left. To add this host again, move the data directory "
                     "aside, start the node, and add it",
                     directory.string(), name);
}

} // namespace synod
