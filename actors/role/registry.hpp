// The roles and state machines that a program knows by name.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/messages/roles.hpp"

#include <functional>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

namespace synod {

class page_factory;

/// Roles and state machines by name; the built-in ones (actors/node/process/built_in.hpp) are registered like any other.
class registry {
public:
  /// Spawns an actor. Returns null if the arguments have the wrong types.
  using actor_factory = std::function<caf::strong_actor_ptr(const environment_ptr&, caf::message arguments)>;

  /// Registers a definition, replacing an earlier one of the same name, even a built-in one.
  void add(role_definition role) { roles_[role.name] = std::move(role); }
  void add(state_machine_definition machine) { machines_[machine.name] = std::move(machine); }

  /// Selects the state machine of cluster files that name none. The default is "key-value".
  void set_default_machine(std::string name) { default_machine_ = std::move(name); }
  const std::string& default_machine() const { return default_machine_; }

  /// For `with_page`. Without a page, which is the default, HTTP ports serve only health and metrics.
  void set_page(std::shared_ptr<const page_factory> page) { page_ = std::move(page); }
  const page_factory* page() const { return page_.get(); }

  /// Creates a state machine that can open and export the database in a folder, or returns null for another kind of database.
  using reader_factory = std::unique_ptr<state_machine> (*)(const std::filesystem::path& folder);
  /// Lets `restore` read the databases of state machines that are not registered.
  void set_database_reader(reader_factory make) { database_reader_ = make; }
  reader_factory database_reader() const { return database_reader_; }

  /// Lets the types of a `CAF_BEGIN_TYPE_ID_BLOCK` travel between hosts. The ids from 30000 to 30999 are reserved
  /// for Synod. Each type needs an `inspect` function, and must be registered on every node that sends
  /// or receives it.
  template <class IdBlock>
  void add_messages() {
    message_types_.push_back([](caf::actor_system_config& config) { config.add_message_types<IdBlock>(); });
  }

  /// Lets roles on any node spawn the actor class `Actor` here as `name` (`remote_actors::spawn`). Its constructor takes
  /// `caf::actor_config&`, optionally an `environment_ptr`, and then `Arguments`.
  template <class Actor, class... Arguments>
  void add_actor_type(const std::string& name) {
    actor_types_[name] = [name](const environment_ptr& environment, caf::message arguments) {
      if (!arguments.match_elements<std::decay_t<Arguments>...>())
        return caf::strong_actor_ptr{};
      return spawn_from<Actor, std::decay_t<Arguments>...>(environment, name, arguments, std::index_sequence_for<Arguments...>{});
    };
  }

  /// Registers Synod's message types and those of `add_messages`, before an actor system is created.
  void add_messages_to(caf::actor_system_config& config) const {
    register_message_types(config);
    for (auto& message_type : message_types_)
      message_type(config);
  }

  /// Lets cluster files name unregistered roles and state machines, whose options are then not checked. This is for tools that
  /// only inspect a cluster.
  registry& accept_unknown() {
    accepts_unknown_ = true;
    return *this;
  }
  bool accepts_unknown() const { return accepts_unknown_; }

  /// Each lookup returns null if the name is not registered.
  const role_definition* role(const std::string& name) const { return find(roles_, name); }
  const state_machine_definition* machine(const std::string& name) const { return find(machines_, name); }
  const actor_factory* actor_type(const std::string& name) const { return find(actor_types_, name); }
  const std::map<std::string, role_definition>& roles() const { return roles_; }
  const std::map<std::string, state_machine_definition>& machines() const { return machines_; }

private:
  template <class Actor, class... Ts, size_t... Is>
  static caf::strong_actor_ptr spawn_from(const environment_ptr& environment, const std::string& name,
                                          const caf::message& spawn_arguments, std::index_sequence<Is...>) {
    auto spawn = [&](auto&... first) {
      auto actor =
        environment->system().spawn<hosted_actor<Actor>>(environment, name, first..., spawn_arguments.get_as<Ts>(Is)...);
      return caf::actor_cast<caf::strong_actor_ptr>(actor);
    };
    if constexpr (std::is_constructible_v<Actor, caf::actor_config&, environment_ptr, Ts...>)
      return spawn(environment);
    else
      return spawn();
  }

  template <class T>
  static const T* find(const std::map<std::string, T>& map, const std::string& name) {
    auto found = map.find(name);
    return found == map.end() ? nullptr : &found->second;
  }

  std::map<std::string, role_definition> roles_;
  std::map<std::string, state_machine_definition> machines_;
  std::map<std::string, actor_factory> actor_types_;
  std::vector<void (*)(caf::actor_system_config&)> message_types_;
  std::string default_machine_ = cluster{}.state_machine;
  std::shared_ptr<const page_factory> page_;
  reader_factory database_reader_ = nullptr;
  bool accepts_unknown_ = false;
};

} // namespace synod
