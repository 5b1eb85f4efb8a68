#include "synod/actors/node/links/hello_exchange.hpp"

#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

hello_exchange::hello_exchange(std::shared_ptr<const cluster> config, node_id self, uint64_t token,
                               std::shared_ptr<const peer_identities> known, release own_release)
  : config_{std::move(config)},
    self_{self},
    token_{token},
    known_{std::move(known)},
    shared_settings_{shared_settings_of(*config_)},
    members_{config_->members()},
    release_{std::move(own_release)} {}

message<schema::Hello> hello_exchange::opening() const {
  return make(nullptr, {});
}

message<schema::Hello> hello_exchange::accepting(const std::vector<std::string>& roles) const {
  return make(&roles, {});
}

message<schema::Hello> hello_exchange::refusing(const std::string& why, bool has_voted_as_copy) const {
  return make(nullptr, why, has_voted_as_copy);
}

message<schema::Hello> hello_exchange::make(const std::vector<std::string>* roles, const std::string& refusal,
                                            bool has_voted_as_copy) const {
  builder<schema::Hello> built;
  built->setVersion(protocol_versions.newest);
  release_.write(*built);
  built->setCluster(config_->name);
  built->setNode(self().name);
  built->setToken(token_);
  built->setSharedSettings(shared_settings_);
  built->setId(self_);
  built->setHost(self().address.host);
  built->setPort(self().address.port);
  built->setJoins(!latest().find(self_) && !was_member(self_));
  write(members_, built->initConfigurations());
  write(known_->own, built->initStarts(static_cast<unsigned>(known_->own.starts.size())));
  built->setRecord(known_->own.record_number);
  known_->write(built->initKnown());
  built->setHasVotedAsCopy(has_voted_as_copy);
  if (!refusal.empty())
    built->setRefusal(refusal);
  if (roles) {
    built->setAccepts(true);
    auto names = built->initRoles(static_cast<unsigned>(roles->size()));
    for (unsigned i = 0; i < names.size(); ++i)
      names.set(i, (*roles)[i]);
  }
  return built.finish();
}

const node_description* hello_exchange::sender_of(schema::Hello::Reader hello) const {
  auto* found = latest().find(std::string{hello.getNode().cStr()});
  if (!found || found->id == self_)
    return nullptr;
  // With another id, the sender is another node of that name, unless its cluster file has wrong ids.
  auto claims_name = !hello.getJoins() && !was_member(hello.getId()) && configuration_number_of(hello) == latest().number();
  return found->id == hello.getId() || claims_name ? config_->find(found->id) : nullptr;
}

endpoint address_of(schema::Hello::Reader hello) {
  return {hello.getHost().cStr(), hello.getPort()};
}

uint64_t configuration_number_of(schema::Hello::Reader hello) {
  auto list = hello.getConfigurations().getList();
  return list.size() == 0 ? 0 : list[list.size() - 1].getConfiguration().getNumber();
}

uint64_t start_of(schema::Hello::Reader hello) {
  auto all = hello.getStarts();
  return all.size() == 0 ? 0 : all[all.size() - 1].getNumber();
}

std::optional<std::string> hello_exchange::check(schema::Hello::Reader hello) const {
  if (hello.getCluster() != config_->name.c_str())
    return fmt::format("the peer belongs to cluster '{}', expected '{}'", hello.getCluster().cStr(), config_->name);
  if (auto problem = check_members(hello))
    return problem;
  if (auto problem = release_.conflict_with(hello))
    return problem;
  return check_directories(hello);
}

bool hello_exchange::is_expected(const member& stored, const endpoint& address, const cluster& file) const {
  auto* listed = file.find(stored.name);
  auto* known = known_->find(stored.id);
  return (stored.host == address.host && stored.port == address.port)
         || (listed && to_string(listed->address) == to_string(address)) || (known && known->was_at(address));
}

/// A node can join a cluster of clones only after a clone's address was changed. An unknown sender must not report such a change.
std::optional<std::string> hello_exchange::check_moves(schema::Hello::Reader hello, const cluster& file) const {
  auto reported = configurations_of(hello.getConfigurations());
  for (auto number = configuration_number_of(hello); number > latest().number() && reported.find(number); --number)
    for (auto& node : reported.find(number)->nodes()) {
      auto* stored = latest().find(node.id);
      auto* before = reported.find(number - 1) ? reported.find(number - 1)->find(node.id) : nullptr;
      if (stored && (!before || *before != node) && !is_expected(*stored, {node.host, node.port}, file))
        return fmt::format("the unknown node '{}' reports that node '{}' has moved to {}:{}, so it may belong to a copy of this "
                           "cluster. If the node has moved, update the cluster file of node {}",
                           hello.getNode().cStr(), node.name, node.host, node.port, self().name);
    }
  return std::nullopt;
}

std::optional<std::string> hello_exchange::check_address(schema::Hello::Reader hello, const cluster& file) const {
  auto* stored = last_description(members_, hello.getId());
  if (!stored)
    return check_moves(hello, file);
  if (is_expected(*stored, address_of(hello), file))
    return std::nullopt;
  auto announced = to_string(address_of(hello)), expected = to_string(endpoint{stored->host, stored->port});
  return fmt::format("a process at {0} claims to be node '{1}', which is expected at {2}, so it may run on a copy of that node's "
                     "data directory; stop such a copy. Only if the node itself has moved, run synod-ctl set-address {1} {0}, or "
                     "update the cluster file of "
                     "node {3}",
                     announced, stored->name, expected, self().name);
}

/// Members are compared only if both nodes know the same configuration. Otherwise the later one must extend the earlier one.
std::optional<std::string> hello_exchange::check_members(schema::Hello::Reader hello) const {
  auto same = configuration_number_of(hello) == latest().number();
  auto* sender = sender_of(hello);
  if (!sender && same && !hello.getJoins() && !was_member(hello.getId()))
    return fmt::format("node '{}' is not listed as a peer in the cluster file", hello.getNode().cStr());
  if (!sender && (hello.getId() == 0 || hello.getId() == self_ || latest().find(hello.getId())))
    return fmt::format("node '{}' has id {}, which is invalid or belongs to another node", hello.getNode().cStr(), hello.getId());
  if (auto reported = configurations_of(hello.getConfigurations());
      contradict(reported, members_)
      || (!same
          && (reported.empty()
              || !(configuration_number_of(hello) > latest().number() ? follows(reported, members_)
                                                                      : follows(members_, reported)))))
    return fmt::format(
      "the nodes belong to different clusters: local configuration {} conflicts with the peer's configuration {}",
      latest().number(), configuration_number_of(hello));
  std::string here = shared_settings_, there = hello.getSharedSettings().cStr();
  if (origin_in(here) != origin_in(there)) {
    auto described = [](const std::string& origin) { return origin.empty() ? "not restored" : "restored from " + origin; };
    return fmt::format("the data directories differ: local=\"{}\" peer=\"{}\"; restore the same backup for every node",
                       described(origin_in(here)), described(origin_in(there)));
  }
  // A node without a Paxos role may start with an empty directory at any time, and never performs the log.
  auto has_no_paxos_role = [](const node_description* node) { return node && !node->has_paxos_role(); };
  if (has_no_paxos_role(sender) || has_no_paxos_role(&self()))
    here = without_first_values(here, *config_); // `disagreement` ignores an option that one side lacks.
  auto differs = same ? disagreement(here, there) : disagreement(without_members(here), without_members(there));
  if (differs)
    return fmt::format("the cluster files differ: local=\"{}\" peer=\"{}\"", differs->first, differs->second);
  if (sender && sender->id != hello.getId())
    return fmt::format("node '{}' has id {}, expected {}", sender->name, hello.getId(), sender->id);
  return std::nullopt;
}

/// Checks the sender's own directory first: if that was replaced, its claims about other nodes may also be wrong.
std::optional<std::string> hello_exchange::check_directories(schema::Hello::Reader hello) const {
  std::string sender = hello.getNode().cStr();
  if (auto why = known_->check(hello.getId(), sender, hello.getToken(), history_of(hello.getStarts(), hello.getRecord())))
    return why;
  if (auto* added = latest().find(hello.getId()); added && added->token != 0 && added->token != hello.getToken())
    return replaced_directory_error(sender, hello.getToken(), added->token);
  auto reported = entries_of(hello.getKnown());
  if (auto own = reported.find(self_); own != reported.end() && own->second.token != token_)
    return "the peer knows this node with a different data directory: "
           + replaced_directory_error(self().name, token_, own->second.token);
  // A node that still counts the third node as a member may have decided slots with it, even if it was removed later.
  auto peer_members = configurations_of(hello.getConfigurations());
  auto is_member = [&](node_id node) {
    return latest().find(node) || (!peer_members.empty() && peer_members.latest().find(node));
  };
  for (auto& [node, there] : reported)
    if (auto* here = known_->find(node); here && here->token != there.token && is_member(node))
      return fmt::format(
        "the peer knows node '{0}' with a different data directory: node {1} has worked with token={2:016x}, and node {3} with "
        "token={4:016x}. The two sides may hold different decisions, so they never form a majority. Choose the side whose writes "
        "you need. If it has a majority, start each node of the other side with an empty directory and --join, and run synod-ctl "
        "replace-node for it. Otherwise run synod-ctl restore with the directories of the chosen side",
        here->name, self().name, here->token, sender, there.token);
  return std::nullopt;
}

std::optional<directory_history::start> hello_exchange::missing_start(schema::Hello::Reader hello) const {
  auto reported = entries_of(hello.getKnown());
  if (auto own = reported.find(self_); own != reported.end())
    for (auto start : {own->second.seen, own->second.reported})
      if (start.number != 0 && !known_->own.contains(start))
        return start;
  return std::nullopt;
}

peer_identities::entries hello_exchange::reports_in(schema::Hello::Reader hello) const {
  auto reported = sender_of(hello) ? entries_of(hello.getKnown()) : peer_identities::entries{};
  std::erase_if(reported, [this](auto& entry) {
    auto* described = last_description(members_, entry.first);
    return entry.first == self_ || !described || described->name != entry.second.name || !is_remembered(*described);
  });
  return reported;
}

} // namespace synod
