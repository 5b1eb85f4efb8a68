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
  built->setAgreement(shared_settings_);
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
    built->setTakes(true);
    auto names = built->initRoles(static_cast<unsigned>(roles->size()));
    for (unsigned i = 0; i < names.size(); ++i)
      names.set(i, (*roles)[i]);
  }
  return built.finish();
}

const node_description* hello_exchange::sender_of(schema::Hello::Reader x) const {
  auto* found = config_->find(std::string{x.getNode().cStr()});
  return found && found->id != self_ && latest().find(found->id) ? found : nullptr;
}

uint64_t configuration_number_of(schema::Hello::Reader x) {
  auto list = x.getConfigurations().getList();
  return list.size() == 0 ? 0 : list[list.size() - 1].getConfiguration().getNumber();
}

uint64_t start_of(schema::Hello::Reader x) {
  auto all = x.getStarts();
  return all.size() == 0 ? 0 : all[all.size() - 1].getNumber();
}

std::string hello_exchange::refusal_of(schema::Hello::Reader x) const {
  if (x.getCluster() != config_->name.c_str())
    return fmt::format("the peer belongs to cluster '{}', expected '{}'", x.getCluster().cStr(), config_->name);
  if (auto wrong = refusal_of_members(x); !wrong.empty())
    return wrong;
  if (auto wrong = refusal_of_directories(x); !wrong.empty())
    return wrong;
  return x.getRefusal().size() > 0 ? fmt::format("refused by the peer: {}", x.getRefusal().cStr()) : std::string{};
}

/// Who knows of a later configuration is right.
std::string hello_exchange::refusal_of_members(schema::Hello::Reader x) const {
  auto same = configuration_number_of(x) == latest().number();
  auto* sender = sender_of(x);
  if (!sender && same && !x.getJoins() && !was_member(x.getId()))
    return fmt::format("node '{}' is not listed as a peer in the cluster file", x.getNode().cStr());
  if (!sender && (x.getId() == 0 || x.getId() == self_ || latest().find(x.getId())))
    return fmt::format("node '{}' has id {}, which is invalid or belongs to another node", x.getNode().cStr(), x.getId());
  if (!sender && latest().find(std::string{x.getNode().cStr()}))
    return fmt::format("a node named '{}' already exists", x.getNode().cStr());
  if (auto told = configurations_of(x.getConfigurations());
      !same
      && (told.empty() || !(configuration_number_of(x) > latest().number() ? follows(told, members_) : follows(members_, told))))
    return fmt::format(
      "the nodes belong to different clusters: local configuration {} conflicts with the peer's configuration {}",
      latest().number(), configuration_number_of(x));
  std::string here = shared_settings_, there = x.getAgreement().cStr();
  auto differs = same ? disagreement(here, there) : disagreement(without_members(here), without_members(there));
  if (differs)
    return fmt::format("the cluster files differ: local=\"{}\" peer=\"{}\"", differs->first, differs->second);
  if (sender && sender->id != x.getId())
    return fmt::format("node '{}' has id {}, expected {}", sender->name, x.getId(), sender->id);
  return {};
}

/// The sender's own first: what it knows of others may be wrong, too, when it is another one.
std::string hello_exchange::refusal_of_directories(schema::Hello::Reader x) const {
  if (auto wrong = known_->differs({{x.getNode().cStr(), x.getToken()}}))
    return another_directory(*wrong);
  if (known_->is_older_copy(x.getNode().cStr(), history_of(x.getStarts(), x.getRecord())))
    return older_copy(x.getNode().cStr());
  if (auto* added = latest().find(x.getId()); added && added->token != 0 && added->token != x.getToken())
    return another_directory({added->name, added->token, x.getToken()});
  auto told = tokens_of(x.getKnown());
  if (auto mine = told.find(self().name); mine != told.end() && mine->second.token != token_)
    return "the peer knows this node with a different data directory: "
           + another_directory({self().name, mine->second.token, token_});
  if (auto wrong = known_->differs(directories_in(x)))
    return fmt::format("the peer knows node '{}' with a different data directory: {}", wrong->node, another_directory(*wrong));
  return {};
}

bool hello_exchange::has_seen_later_start(schema::Hello::Reader x) const {
  if (x.getCluster() != config_->name.c_str())
    return false;
  for (auto each : x.getKnown().getNodes())
    if (each.getNode() == self().name.c_str() && each.getToken() == token_ && each.getStart() != 0)
      return !known_->own.contains({each.getStart(), each.getRecord()});
  return false;
}

peer_identities::tokens hello_exchange::directories_in(schema::Hello::Reader x) const {
  auto told = tokens_of(x.getKnown());
  std::erase_if(told, [this](auto& each) {
    auto* node = config_->find(each.first);
    return !node || node->id == self_ || !is_remembered(*node);
  });
  if (auto* sender = sender_of(x); sender && is_remembered(*sender))
    told.insert_or_assign(sender->name, peer_identities::directory{x.getToken(), start_of(x)});
  return told;
}

} // namespace synod
