#include "synod/actors/node/links/hello_exchange.hpp"

#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

hello_exchange::hello_exchange(std::shared_ptr<const cluster> config, node_id self, std::shared_ptr<const peer_identities> known,
                               release own_release)
  : config_{std::move(config)},
    self_{self},
    known_{std::move(known)},
    shared_settings_{shared_settings_of(*config_)},
    members_{config_->members()},
    release_{std::move(own_release)} {}

message<schema::Hello> hello_exchange::opening() const {
  return make([](auto) {});
}

message<schema::Hello> hello_exchange::describing(schema::Health::Reader health, bool is_self_sufficient) const {
  return make([&](auto hello) {
    hello.setHealth(health);
    hello.setIsSelfSufficient(is_self_sufficient);
  });
}

message<schema::Hello> hello_exchange::accepting(const std::vector<std::string>& roles) const {
  return make([&](auto hello) {
    hello.setAccepts(true);
    write_roles(roles, hello);
  });
}

message<schema::Hello> hello_exchange::refusing(const std::string& why, bool has_voted_as_copy) const {
  return make([&](auto hello) {
    hello.setRefusal(why);
    hello.setHasVotedAsCopy(has_voted_as_copy);
  });
}

message<schema::Hello> hello_exchange::make(const std::function<void(schema::Hello::Builder)>& complete) const {
  builder<schema::Hello> built;
  write_sender(*config_, self(), *built);
  release_.write(*built);
  built->setSharedSettings(shared_settings_);
  built->setJoins(!latest().find(self_) && !was_member(self_));
  write(members_, built->initConfigurations());
  write(known_->own, built->initStarts(static_cast<unsigned>(known_->own.starts.size())));
  built->setRecord(known_->own.record_number);
  known_->write(built->initKnown());
  complete(*built);
  return built.finish();
}

void write_sender(const cluster& config, const node_description& self, schema::Hello::Builder to) {
  to.setVersion(protocol_versions.newest);
  to.setCluster(config.name);
  to.setClusterId(config.id);
  to.setNode(self.name);
  to.setId(self.id);
  to.setHost(self.address.host);
  to.setPort(self.address.port);
  to.setMemoryBytes(config.memory_bytes);
}

void write_roles(const std::vector<std::string>& roles, schema::Hello::Builder to) {
  auto names = to.initRoles(static_cast<unsigned>(roles.size()));
  for (unsigned i = 0; i < names.size(); ++i)
    names.set(i, roles[i]);
}

const node_description* hello_exchange::sender_of(schema::Hello::Reader hello) const {
  auto* found = hello.getId() == self_ ? nullptr : config_->find(hello.getId());
  return found && hello.getNode() == found->name.c_str() ? found : nullptr;
}

std::optional<std::string> check_settings(const std::string& own, schema::Hello::Reader hello) {
  if (auto differs = disagreement(own, hello.getSharedSettings().cStr()))
    return fmt::format("the nodes' settings differ: local=\"{}\" peer=\"{}\"", differs->first, differs->second);
  return std::nullopt;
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
  if (hello.getClusterId() != config_->id)
    return fmt::format("the nodes belong to different clusters, which were bootstrapped or restored separately: local={:016x} "
                       "peer={:016x}; delete no data directory, and see the cluster's status",
                       config_->id, hello.getClusterId());
  if (auto problem = check_members(hello))
    return problem;
  if (auto problem = release_.conflict_with(hello))
    return problem;
  if (known_->is_older_copy(hello.getId(), history_of(hello.getStarts(), hello.getRecord())))
    return older_copy_error(hello.getNode().cStr());
  return check_settings(shared_settings_, hello);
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
                           "cluster. If the node has moved, update the settings of node {}",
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
                     "data directory; stop such a copy. Only if the node itself has moved, add it with the new address, or "
                     "update the settings of node {3}",
                     announced, stored->name, expected, self().name);
}

std::optional<std::string> hello_exchange::check_members(schema::Hello::Reader hello) const {
  if (!sender_of(hello) && (hello.getId() == 0 || config_->find(hello.getId())))
    return fmt::format("node '{}' has id {}, which is invalid or belongs to another node", hello.getNode().cStr(), hello.getId());
  if (auto reported = configurations_of(hello.getConfigurations()); reported.empty() || contradict(reported, members_))
    return fmt::format(
      "the nodes belong to different clusters: local configuration {} conflicts with the peer's configuration {}",
      latest().number(), configuration_number_of(hello));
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

bool hello_exchange::proves_second_cluster(schema::Hello::Reader hello) const {
  if (!latest().quorum().satisfied_by({self_}))
    return false;
  auto reported = configurations_of(hello.getConfigurations());
  for (auto number = configuration_number_of(hello); number > latest().number() && reported.find(number); --number)
    if (auto* own = reported.find(number)->find(self_);
        own && own->host == self().address.host && own->port == self().address.port)
      return true;
  return false;
}

bool hello_exchange::is_of_other_cluster(schema::Hello::Reader hello) const {
  if (hello.getCluster() != config_->name.c_str() || hello.getClusterId() == 0)
    return false;
  return hello.getClusterId() != config_->id || contradict(configurations_of(hello.getConfigurations()), members_)
         || (!members_.knows(hello.getId()) && missing_start(hello));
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
