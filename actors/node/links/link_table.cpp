#include "synod/actors/node/links/link_table.hpp"

#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/transport/actor_directory.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

void log_unreachable(spdlog::logger& log, const peer_link& link) {
  log.warn("node {0} is unreachable at {1}: {2}; retrying; peer={0}", link.name, to_string(link.address),
           link.failure.empty() ? "it does not answer" : link.failure);
}

} // namespace

constexpr std::chrono::seconds refusal_lifetime{20}; // A refused node that still runs retries sooner than this.

link_table::link_table(node_description self, const membership& members, transport functions, uint64_t seed, spdlog::logger& log)
  : self_{std::move(self)},
    members_{members},
    transport_{std::move(functions)},
    random_{static_cast<std::minstd_rand::result_type>(seed | 1)},
    log_{log} {}

const peer_link::up* link_table::connection_to(node_id other) const {
  return links_.contains(other) ? links_.at(other).connection() : nullptr;
}

bool link_table::leads_to(node_id other, const caf::strong_actor_ptr& actor) const {
  return connection_to(other) && connection_to(other)->actor == actor;
}

node_set link_table::active_since(time_point since, time_point now) const {
  node_set found{self_.id};
  for (auto& [other, link] : links_)
    if (link.connection() && transport_.silence_of(link.connection()->actor) <= now - since)
      found.insert(other);
  return found;
}

std::vector<caf::strong_actor_ptr> link_table::connected_members() const {
  std::vector<caf::strong_actor_ptr> found;
  for (auto& [other, link] : links_)
    if (link.connection() && members_.is_member(other))
      found.push_back(link.connection()->actor);
  return found;
}

std::vector<member> link_table::joiners_named(const std::string& name) const {
  std::vector<member> found;
  for (auto& [other, link] : links_)
    if (auto* up = link.connection(); up && up->is_joiner && link.name == name && !members_.was_removed(other)) {
      auto roles = up->roles;
      std::erase_if(roles, [](auto& role) { return role == actor_directory_name || role == embedded_client_name; });
      std::sort(roles.begin(), roles.end());
      found.push_back({other, name, up->announced.host, up->announced.port, roles, 0});
    }
  return found;
}

bool link_table::is_second_process(schema::Hello::Reader hello) const {
  auto* first = connection_to(hello.getId());
  return first && first->start != start_of(hello) && !transport_.is_gone(first->actor);
}

// -- adding and removing ------------------------------------------------------

std::vector<node_id> link_table::add_members(const cluster& config, time_point now) {
  std::vector<node_id> to_connect;
  for (auto& other : members_.all().latest().nodes()) {
    if (other.name == self_.name) // This node, its predecessor or its successor.
      continue;
    auto& link = links_[other.id];
    if (std::exchange(link.name, other.name).empty())
      link.absent_since = now;
    link.address = config.find(other.id)->address;
    if (link.connection()) {
      link.note_member();
    } else if (!link.connector && connects_to(other)) {
      link.connector = transport_.make_connector(link.name);
      to_connect.push_back(other.id);
    }
  }
  return to_connect;
}

bool link_table::add_sender(schema::Hello::Reader hello) {
  if (links_.contains(hello.getId()))
    return true;
  if (links_.size() >= members_.all().latest().nodes().size() + max_joiners)
    return false;
  auto& link = links_[hello.getId()];
  link.name = hello.getNode().cStr();
  link.address = address_of(hello);
  return true;
}

std::vector<connector_actor> link_table::remove_if(const std::function<bool(node_id)>& is_obsolete) {
  std::vector<connector_actor> unused;
  for (auto& [other, link] : links_)
    if (link.connector && is_obsolete(other))
      unused.push_back(link.connector);
  std::erase_if(links_, [&](auto& entry) { return is_obsolete(entry.first); });
  return unused;
}

// -- connecting ---------------------------------------------------------------

bool link_table::connects_to(const member& other) const {
  auto* own = members_.all().latest().find(self_.id);
  return !own || (own->since != other.since ? own->since > other.since : own->name < other.name);
}

std::optional<endpoint> link_table::next_address(node_id other, const cluster& file) {
  auto& link = links_.at(other);
  std::vector<endpoint> addresses;
  if (auto* listed = file.find(link.name))
    addresses.push_back(listed->address);
  if (trusts_stored_address(members_.all(), self_.id, self_.address, other))
    addresses.push_back(link.address);
  std::erase_if(addresses, [](auto& address) { return address.port == 0; });
  // A node may have taken over the address of a lost one. A joiner of the same name is dialled once, to prove that.
  for (auto& entry : links_)
    if (auto* up = entry.second.connection(); up && !(up->is_joiner && entry.second.name == link.name))
      std::erase_if(addresses, [up](auto& address) { return to_string(address) == to_string(up->announced); });
  if (addresses.empty() || connection_to(link.found_instead))
    return std::nullopt;
  link.uses_file_address = !link.uses_file_address && to_string(addresses.front()) != to_string(addresses.back());
  return link.uses_file_address ? addresses.front() : addresses.back();
}

std::optional<node_description> link_table::next_to_ask(const cluster& file, time_point now) {
  if (has_moved(members_.all(), self_.id, self_.address)) // A moved node may be a clone.
    return std::nullopt;
  std::set<std::string> skipped{self_.name};
  node_set present{self_.id};
  for (auto& [other, link] : links_) {
    if (link.connection() || now - link.absent_since < absence_warning_delay)
      present.insert(other);
    if (link.connection() || (link.connector && link.found_instead == 0)) // A second connection would close the link's own.
      skipped.insert(link.name);
  }
  if (members_.all().latest().quorum().satisfied_by(present))
    return std::nullopt;
  auto all = file.nodes_and_seeds();
  for (size_t tried = 0; tried < all.size(); ++tried)
    if (auto& node = all[file_position_++ % all.size()]; !skipped.contains(node.name))
      return node;
  return std::nullopt;
}

bool link_table::add_connector(node_id other) {
  auto* link = find(other);
  if (!link || link->connector || link->connection())
    return false;
  links_.at(other).connector = transport_.make_connector(link->name);
  return true;
}

std::chrono::milliseconds link_table::back_off(node_id other, time_point now) {
  auto& link = links_.at(other);
  link.end_attempt();
  auto pause = link.retry.pause();
  link.retry.tried(now);
  return pause + std::chrono::milliseconds{std::uniform_int_distribution<int64_t>{0, pause.count() / 2}(random_)};
}

connector_actor link_table::set_up(schema::Hello::Reader hello, caf::strong_actor_ptr sender) {
  check_invariant(hello.getId() != self_.id, "own node", "node {} has the id of this node", hello.getNode().cStr());
  auto& link = links_.at(hello.getId());
  auto* as_member = members_.all().latest().find(hello.getId());
  peer_link::up established{std::move(sender), start_of(hello), address_of(hello), cluster_version::of(hello),
                            hello.getEngineVersion()};
  for (auto role : hello.getRoles())
    established.roles.emplace_back(role.cStr());
  established.is_joiner = !as_member;
  link.set_up(std::move(established));
  if (!as_member)
    link.name = hello.getNode().cStr();
  log_.info("connected with node {0}{1}; peer={0}", link.name, as_member ? "" : ", which is not a member");
  auto peer_reconnects = as_member && !connects_to(*as_member);
  return peer_reconnects ? std::exchange(link.connector, {}) : connector_actor{};
}

// -- reporting ----------------------------------------------------------------

void link_table::note_refusal(node_id other, const std::string& why, time_point now) {
  auto* link = find(other);
  if (!link || (link->uses_file_address && !link->connection())) // The stored address may be right.
    return;
  if (!link->refused || link->refused->reason != why)
    log_.error("cannot work with node {0} at {1}: {2}; peer={0}", link->name, to_string(link->address), why);
  links_.at(other).refused = peer_link::refusal{why, now};
}

void link_table::note_unknown_node(const std::string& name, const std::string& why) {
  if (unauthenticated_.size() >= max_unauthenticated)
    unauthenticated_.clear();
  if (unauthenticated_.insert(name).second)
    log_.warn("refused a node: {}", why);
}

void link_table::note_failure(node_id other, const std::string& why) {
  auto* link = find(other);
  if (!link || link->connection() || link->failure == why)
    return;
  links_.at(other).failure = why;
  if (link->is_absence_logged)
    log_unreachable(log_, *link);
}

std::vector<node_id> link_table::report_absent(time_point now) {
  std::vector<node_id> absent;
  for (auto& [other, link] : links_) {
    // Refusals expire, because the peer may have been repaired, and may now just have a wrong address for this node.
    if (link.refused && now - link.refused->time >= refusal_lifetime)
      link.refused.reset();
    if (link.connection() || link.is_absence_logged || link.refused || now - link.absent_since < absence_warning_delay)
      continue;
    link.is_absence_logged = true;
    if (link.connector)
      log_unreachable(log_, link);
    else
      log_.warn("node {0} has not connected to this node at {1}; connecting to it at {2} instead; peer={0}", link.name,
                to_string(self_.address), to_string(link.address));
    absent.push_back(other);
  }
  return absent;
}

void link_table::describe(schema::NodeStatus::Builder status, status_entries& entries, time_point now) const {
  entries.problem("different-clusters", other_cluster_ && now - other_cluster_->second < refusal_lifetime,
                  (other_cluster_ ? other_cluster_->first : "")
                    + " belongs to another cluster of this name, which was bootstrapped, restored or copied separately; each "
                      "cluster may have writes that the other lacks, so delete nothing; stop the nodes of the cluster that you "
                      "give up");
  std::vector<node_id> shown;
  for (auto& [other, link] : links_)
    if (link.connection() || members_.is_member(other))
      shown.push_back(other);
  auto connections = status.initConnections(static_cast<unsigned>(shown.size()));
  for (unsigned i = 0; i < connections.size(); ++i) {
    auto& link = links_.at(shown[i]);
    if (auto* up = link.connection(); up && up->is_joiner && !members_.is_member(shown[i]) && !members_.was_removed(shown[i])) {
      connections[i].setJoiner(link.name);
      connections[i].setHasCaughtUp(link.has_caught_up || !std::ranges::contains(up->roles, "replica"));
    }
    auto is_namesake = link.connection() && link.connection()->is_joiner && members_.all().latest().find(link.name);
    connections[i].setNode(link.name + (is_namesake ? "(not-a-member)" : ""));
    connections[i].setFailure(link.failure);
    if (link.connection()) {
      connections[i].setUp(true);
    } else if (link.refused) {
      connections[i].setProblem(link.refused->reason);
      entries.problem(
        "node-refused", true,
        fmt::format("this node cannot work with node {}: {}; check the logs of both nodes", link.name, link.refused->reason));
    } else if (now - link.absent_since >= absence_warning_delay) {
      entries.problem("not-connected", true,
                      "this node is not connected to node " + link.name + "; check that node and the network");
    }
  }
}

} // namespace synod
