#include "synod/actors/node/members/hello.hpp"

#include "synod/actors/node/members/membership.hpp"
#include "synod/actors/node/members/shared_settings.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

hello_exchange::hello_exchange(std::shared_ptr<const cluster> config, node_id self, uint64_t token,
                               std::shared_ptr<const peer_identities> known)
  : config_{std::move(config)},
    self_{self},
    token_{token},
    known_{std::move(known)},
    shared_settings_{shared_settings_of(*config_)},
    members_{config_->members()} {}

message<schema::Hello> hello_exchange::opening() const {
  return make(nullptr, {});
}

message<schema::Hello> hello_exchange::accepting(const std::vector<std::string>& roles) const {
  return make(&roles, {});
}

message<schema::Hello> hello_exchange::refusing(const std::string& why) const {
  return make(nullptr, why);
}

message<schema::Hello> hello_exchange::make(const std::vector<std::string>* roles, const std::string& refusal) const {
  builder<schema::Hello> built;
  built->setVersion(protocol_versions.newest);
  built->setRules(rules_versions.newest);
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
  built->setRecord(known_->own.record);
  known_->write(built->initKnown());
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
  auto* found = config_->find(std::string{hello.getNode().cStr()});
  return found && found->id != self_ && latest().find(found->id) ? found : nullptr;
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
  if (auto problem = check_directories(hello))
    return problem;
  if (hello.getRefusal().size() > 0)
    return fmt::format("refused by the peer: {}", hello.getRefusal().cStr());
  return std::nullopt;
}

/// Members are compared only if both nodes know the same configuration. Otherwise the later one must extend the earlier one.
std::optional<std::string> hello_exchange::check_members(schema::Hello::Reader hello) const {
  auto same = configuration_number_of(hello) == latest().number();
  auto* sender = sender_of(hello);
  if (!sender && same && !hello.getJoins() && !was_member(hello.getId()))
    return fmt::format("node '{}' is not listed as a peer in the cluster file", hello.getNode().cStr());
  if (!sender && (hello.getId() == 0 || hello.getId() == self_ || latest().find(hello.getId())))
    return fmt::format("node '{}' has id {}, which is invalid or belongs to another node", hello.getNode().cStr(), hello.getId());
  if (!sender && latest().find(std::string{hello.getNode().cStr()}))
    return fmt::format("a node named '{}' already exists", hello.getNode().cStr());
  if (auto reported = configurations_of(hello.getConfigurations());
      !same
      && (reported.empty()
          || !(configuration_number_of(hello) > latest().number() ? follows(reported, members_) : follows(members_, reported))))
    return fmt::format(
      "the nodes belong to different clusters: local configuration {} conflicts with the peer's configuration {}",
      latest().number(), configuration_number_of(hello));
  std::string here = shared_settings_, there = hello.getSharedSettings().cStr();
  if (origin_in(here) != origin_in(there)) {
    auto described = [](const std::string& origin) { return origin.empty() ? "not restored" : "restored from " + origin; };
    return fmt::format("the data directories differ: local=\"{}\" peer=\"{}\"; restore the same backup for every node",
                       described(origin_in(here)), described(origin_in(there)));
  }
  auto differs = same ? disagreement(here, there) : disagreement(without_members(here), without_members(there));
  if (differs)
    return fmt::format("the cluster files differ: local=\"{}\" peer=\"{}\"", differs->first, differs->second);
  if (sender && sender->id != hello.getId())
    return fmt::format("node '{}' has id {}, expected {}", sender->name, hello.getId(), sender->id);
  return std::nullopt;
}

/// Checks the sender's own directory first: if that was replaced, its claims about other nodes may also be wrong.
std::optional<std::string> hello_exchange::check_directories(schema::Hello::Reader hello) const {
  if (auto problem = known_->differs({{hello.getNode().cStr(), hello.getToken()}}))
    return replaced_directory_error(*problem);
  if (known_->is_older_copy(hello.getNode().cStr(), history_of(hello.getStarts(), hello.getRecord())))
    return older_copy_error(hello.getNode().cStr());
  if (auto* added = latest().find(hello.getId()); added && added->token != 0 && added->token != hello.getToken())
    return replaced_directory_error({added->name, added->token, hello.getToken()});
  auto reported = tokens_of(hello.getKnown());
  if (auto mine = reported.find(self().name); mine != reported.end() && mine->second.token != token_)
    return "the peer knows this node with a different data directory: "
           + replaced_directory_error({self().name, mine->second.token, token_});
  if (auto problem = known_->differs(directories_in(hello)))
    return fmt::format("the peer knows node '{}' with a different data directory: {}", problem->node,
                       replaced_directory_error(*problem));
  return std::nullopt;
}

bool hello_exchange::has_seen_later_start(schema::Hello::Reader hello) const {
  if (hello.getCluster() != config_->name.c_str())
    return false;
  for (auto node : hello.getKnown().getNodes())
    if (node.getNode() == self().name.c_str() && node.getToken() == token_ && node.getStart() != 0)
      return !known_->own.contains({node.getStart(), node.getRecord()});
  return false;
}

peer_identities::tokens hello_exchange::directories_in(schema::Hello::Reader hello) const {
  auto reported = tokens_of(hello.getKnown());
  std::erase_if(reported, [this](auto& entry) {
    auto* node = config_->find(entry.first);
    return !node || node->id == self_ || !is_remembered(*node);
  });
  if (auto* sender = sender_of(hello); sender && is_remembered(*sender))
    reported.insert_or_assign(sender->name, peer_identities::directory{hello.getToken(), start_of(hello)});
  return reported;
}

} // namespace synod
