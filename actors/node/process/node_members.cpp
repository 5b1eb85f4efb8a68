// The part of the node actor that learns configurations and adapts the links to them.
#include "synod/actors/node/process/node_manager.hpp"

#include "synod/actors/transport/actor_directory.hpp"

#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

namespace {

/// A node without a replica cannot see when a configuration applies, and assumes it after this time.
constexpr std::chrono::minutes assumed_to_apply_after{1};

} // namespace

// -- configurations -----------------------------------------------------------

/// Adopts and stores these configurations if they are later than the known ones. Returns whether they were.
bool node_manager::learn(const configurations& reported) {
  if (!options_.members.learn(reported))
    return false;
  learned_at_ = clock().now();
  events_.changed("using a later configuration", "the local replica or a peer reported it",
                  {{"configuration", reported.latest().number()}, {"from_slot", reported.latest_from()}});
  std::vector<std::string> names;
  for (auto& peer_node : reported.latest().nodes())
    names.push_back(peer_node.name);
  options_.log->info("configuration {}: {}", reported.latest().number(), fmt::join(names, ", "));
  config_ = std::make_shared<const cluster>(options_.members.now(*options_.file, options_.self));
  hello_ = hello_exchange{config_, options_.self, options_.token, options_.known, options_.own_release};
  if (auto* own = reported.latest().find(options_.self); own && own->token != 0 && own->token != options_.token) {
    options_.fatal("node: " + replaced_directory_error(own->name, options_.token, own->token));
    return true;
  }
  update_links();
  store_identities([] {});
  store_members();
  return true;
}

/// Stores the configurations, then passes them on to all peers. A full disk only postpones this: after a crash, the node would
/// learn them again.
void node_manager::store_members() {
  options_.files->submit(disk::lane::background, options_.members.remember(*options_.files, options_.directory),
                         when_stored(
                           [this] {
                             if (options_.members.has_left())
                               options_.leave();
                             repeat_hellos();
                           },
                           [this] {
                             retry_store_ = true;
                             events_.delayed("storing the configuration", "the disk is full");
                           }));
}

/// Creates a link entry for every member, and a connector where this node is the connecting side.
void node_manager::update_links() {
  if (!options_.connects)
    return;
  for (auto& peer_node : options_.members.all().latest().nodes()) {
    if (peer_node.name == self().name) // This node, its predecessor or its successor.
      continue;
    auto& link = links_[peer_node.id];
    auto fresh = std::exchange(link.name, peer_node.name).empty();
    link.address = config_->find(peer_node.id)->address;
    link.joiner.reset();
    if (fresh)
      link.lost_at = clock().now();
    auto connects = !link.connector && !link.other && connects_to(peer_node);
    if (connects)
      link.connector = options_.links.make_connector(link.name);
    if (link.other && is_remembered(peer_node)) // The peer may have been a joiner until now.
      options_.known->accept(peer_node.id, peer_node.name, link.token, link.start, link.announced);
    if (connects && is_running_)
      connect(peer_node.id);
  }
}

bool node_manager::connects_to(const member& other) const {
  auto* own = options_.members.all().latest().find(options_.self);
  if (!own)
    return true;
  return own->since != other.since ? own->since > other.since : own->name < other.name;
}

/// A removed node is needed until the next configuration applies, because its acceptor still votes on the earlier slots.
bool node_manager::is_needed(node_id other) const {
  auto& members = options_.members;
  auto performed = performed_.find(options_.self);
  auto applies = performed != performed_.end() ? performed->second >= members.all().latest_from()
                                               : clock().now() - learned_at_ > assumed_to_apply_after;
  return members.is_member(other) || (!applies && members.was_removed(other));
}

void node_manager::forget_links() {
  std::erase_if(links_, [this](auto& entry) {
    auto& [other, link] = entry;
    if (link.other || is_needed(other))
      return false;
    if (link.connector)
      send_exit(link.connector, caf::exit_reason::user_shutdown);
    return true;
  });
}

/// Records the peer's identity. For a joiner, also records the description with which it can be added as a member.
void node_manager::note_hello(node_id other, const schema::Hello::Reader& hello) {
  auto& link = links_.at(other);
  link.token = hello.getToken();
  link.start = link.trusted_start = start_of(hello);
  link.announced = address_of(hello);
  link.newest = cluster_version::of(hello);
  link.joiner.reset();
  if (options_.members.is_member(other))
    return;
  link.name = hello.getNode().cStr();
  link.joiner = member{other, link.name, hello.getHost().cStr(), hello.getPort(), {}, 0, link.token};
  for (auto role : hello.getRoles())
    if (role != actor_directory_name && role != embedded_client_name)
      link.joiner->roles.emplace_back(role.cStr());
  std::sort(link.joiner->roles.begin(), link.joiner->roles.end());
}

/// Returns this node and the connected peers that have sent something since the given time. A frozen process stays connected for
/// a while, so a connection alone proves little.
node_set node_manager::reachable(caf::actor_clock::time_point active_since) const {
  auto within = clock().now() - active_since;
  node_set found{options_.self};
  for (auto& [other, link] : links_)
    if (link.other && options_.links.silence_of(link.other) <= within)
      found.insert(other);
  return found;
}

// -- reports from replicas ----------------------------------------------------

// Performed comes from the local replica, with the decided configurations, from a joiner that reports its progress,
// or from another replica in reply to a probe.
void node_manager::on_performed(const message<schema::Performed>& reported) {
  auto from = reported->getNode();
  probes_.on_report(reported);
  if (from != options_.self) {
    if (links_.contains(from))
      performed_[from] = reported->getBelow();
    else if (options_.connects)
      events_.ignored("performed", "the sender is neither the local replica nor a known peer", {{"peer", node_ref{from}}});
    return;
  }
  performed_[options_.self] = reported->getBelow();
  slots_behind_ = reported->getMissing();
  last_report_ = reported;
  learn(configurations_of(reported->getConfigurations()));
  if (options_.members.is_member(options_.self))
    return;
  for (auto& [other, link] : links_)
    if (link.other)
      send(caf::actor_cast<node_actor>(link.other), reported);
}

// Durable has three uses. A peer reports the last durable record of its log. The local replica reports a snapshot, which is
// forwarded to the peers. From these reports, every node knows whether the data of removed nodes is still needed.
void node_manager::on_durable(const message<schema::Durable>& reported) {
  auto& members = options_.members;
  if (reported->getRecord() > 0) {
    if (auto link = links_.find(reported->getNode()); link != links_.end() && link->second.other == current_sender())
      options_.known->note_record(link->first, {link->second.start, reported->getRecord()});
    else
      events_.ignored("durable", "the sender is not the connected peer", {{"peer", node_ref{reported->getNode()}}});
    return;
  }
  if (reported->getNode() == options_.self && members.number() > 0)
    for (auto& [other, link] : links_)
      if (link.other)
        send(caf::actor_cast<node_actor>(link.other), reported);
  members.note_durable(reported->getNode(), reported->getLatest());
  leave_if_not_needed();
}

void node_manager::leave_if_not_needed() {
  auto& members = options_.members;
  if (is_leaving_ || !members.may_leave(options_.self) || is_change_awaited())
    return;
  is_leaving_ = true;
  events_.changed("leaving", "the node was removed and enough members have durable snapshots",
                  {{"configuration", members.number()}});
  options_.log->warn("this node was removed from the cluster by configuration {} and is no longer needed; stopping",
                     members.number());
  members.leave();
  store_members();
}

} // namespace synod
