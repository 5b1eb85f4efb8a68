#include "synod/actors/transport/actor_directory.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/role/hosting/pinned.hpp"
#include "synod/messages/roles.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <map>
#include <set>

namespace synod {

namespace {

class actor_directory : public caf::event_based_actor {
public:
  actor_directory(caf::actor_config& config, const registry* known, environment_ptr environment, node_id own)
    : event_based_actor{config}, known_{*known}, environment_{std::move(environment)}, own_{own} {}

  const char* name() const override { return actor_directory_name; }

  caf::behavior make_behavior() override {
    install_error_handlers(*this, environment_);
    set_down_handler([this](const caf::down_msg& down) { on_down(down.source); });
    return {
      [this](const peer& change) { on_peer(change); },
      [this](caf::put_atom, const std::string& name, const handle& actor) { add_name(name, actor); },
      [this](caf::atom_value what, node_id from, node_id to, const std::string& name, const caf::message& arguments,
             const interface& expected) {
        if (to != own_)
          return forward(to, caf::make_message(what, from, to, name, arguments, expected));
        auto owner = from == own_ ? nullptr : current_sender();
        reply(make_response_promise(),
              what == caf::spawn_atom::value ? start(name, arguments, expected, owner) : find(name, expected));
      },
    };
  }

  void on_exit() override {
    for (auto& child : std::exchange(spawned_, {}))
      stop(child.actor);
    names_.clear();
    directories_.clear();
    monitored_.clear();
  }

private:
  using handle = caf::strong_actor_ptr;
  using interface = std::set<std::string>;

  struct spawned {
    handle actor;
    handle owner; // the directory of the node that asked; null: this node
  };

  static void stop(const handle& actor) { caf::anon_send_exit(caf::actor_cast<caf::actor>(actor), caf::exit_reason::kill); }

  static void reply(caf::response_promise promise, const caf::expected<handle>& result) {
    if (result)
      promise.deliver(*result);
    else
      promise.deliver(result.error());
  }

  static caf::error check_interface(const handle& actor, const std::string& name, const interface& expected) {
    auto actual = actor->get()->message_types();
    if (std::includes(actual.begin(), actual.end(), expected.begin(), expected.end()))
      return {};
    return caf::make_error(caf::sec::unexpected_actor_messaging_interface,
                           "the actor '" + name + "' lacks the expected interface");
  }

  void on_peer(const peer& change) {
    if (change.role != actor_directory_name)
      return;
    directories_.erase(change.node);
    if (change.handle)
      directories_.emplace(change.node, caf::actor_cast<caf::actor>(change.handle));
  }

  /// Sends its own request instead of delegating, so that the other directory can monitor this one as the owner.
  void forward(node_id to, caf::message content) {
    auto promise = make_response_promise();
    auto other = directories_.find(to);
    if (other == directories_.end())
      return reply(promise,
                   caf::make_error(caf::sec::cannot_connect_to_node, fmt::format("the node with id {} is not connected", to)));
    if (auto problem = check_sendable(system(), content))
      return reply(promise, problem);
    request(other->second, remote_actors::timeout, std::move(content))
      .then(
        [promise](const handle& actor) {
          if (actor)
            reply(promise, actor);
          else
            reply(promise, caf::sec::request_receiver_down);
        },
        [promise](const caf::error& why) { reply(promise, why); });
  }

  void add_name(const std::string& name, const handle& actor) {
    if (!actor)
      return;
    if (names_.size() >= remote_actors::max_names && !names_.contains(name))
      return environment_->log().warn("an actor cannot be looked up, because this node has {} names already: name={}",
                                      names_.size(), name);
    names_[name] = actor;
    monitor_once(actor);
  }

  caf::expected<handle> find(const std::string& name, const interface& expected) const {
    auto named = names_.find(name);
    if (named == names_.end())
      return caf::make_error(caf::sec::invalid_argument, "the node has no actor with the name '" + name + "'");
    if (auto problem = check_interface(named->second, name, expected))
      return problem;
    return named->second;
  }

  caf::expected<handle> start(const std::string& type, const caf::message& arguments, const interface& expected,
                              const handle& owner) {
    auto refuse = [&](const std::string& why) {
      return caf::make_error(caf::sec::cannot_spawn_actor_from_arguments, "cannot spawn '" + type + "': " + why);
    };
    auto* defined = known_.actor_type(type);
    if (!defined)
      return refuse("the type was not registered with registry::add_actor_type");
    if (spawned_.size() >= remote_actors::max_spawned)
      return refuse(fmt::format("the node runs {} spawned actors already", spawned_.size()));
    handle actor;
    try {
      actor = defined->spawn(environment_, arguments);
    } catch (...) {
      return refuse(text_of(std::current_exception()));
    }
    if (!actor)
      return refuse("the arguments do not have the registered types");
    if (auto problem = check_interface(actor, type, expected)) {
      stop(actor);
      return problem;
    }
    spawned_.push_back({actor, owner});
    monitor_once(actor);
    monitor_once(owner);
    return actor;
  }

  void monitor_once(const handle& actor) {
    if (actor && monitored_.insert(actor.get()).second)
      monitor(actor);
  }

  /// Compares objects, not addresses: a node that reconnects has a new proxy with the same address.
  void on_down(const caf::actor_addr& source) {
    auto* ended = caf::actor_cast<caf::actor_control_block*>(source);
    monitored_.erase(ended);
    std::erase_if(names_, [&](auto& entry) { return entry.second.get() == ended; });
    std::erase_if(spawned_, [&](auto& child) { return child.actor.get() == ended; });
    for (auto& child : spawned_)
      if (child.owner && child.owner.get() == ended)
        stop(child.actor);
  }

  const registry& known_;
  environment_ptr environment_;
  node_id own_;
  std::map<node_id, caf::actor> directories_;
  std::map<std::string, handle> names_;
  std::vector<spawned> spawned_;
  std::set<const caf::actor_control_block*> monitored_;
};

} // namespace

caf::actor spawn_actor_directory(const registry& known, environment_ptr environment, node_id own) {
  auto& system = environment->system();
  return system.spawn<pinned<actor_directory>>(&known, std::move(environment), own);
}

} // namespace synod
