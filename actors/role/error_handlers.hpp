// How roles handle unexpected messages, errors and exceptions.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/step_observer.hpp"

#include <caf/all.hpp>

#include <functional>
#include <string>
#include <utility>

namespace synod {

/// Makes a role survive stray messages. Call it in `make_behavior`; `spawn_role` does that for you. The role then ignores
/// messages without a handler, errors that are not responses to its requests, and exit messages of other actors. Only
/// `anon_send_exit` stops it. An exception from one of its handlers stops the process with the reason, because a node must not
/// run without one of its roles.
void install_error_handlers(caf::scheduled_actor& self, environment_ptr environment);

/// Makes an exception in a role's child actor, such as a scout, stop the process.
void install_child_error_handlers(caf::scheduled_actor& self, environment_ptr environment);

/// Overload for actors without an environment. `fatal` must stop the process.
void install_error_handlers(caf::scheduled_actor& self, std::function<void(const std::string& why)> fatal);

/// The part of `hosted_actor` that does not depend on the actor's class.
class actor_host {
protected:
  /// An exception from a handler of `self` stops that actor, and its monitors receive the text. For roles,
  /// `install_error_handlers` replaces this.
  actor_host(caf::scheduled_actor& self, environment_ptr environment);
  ~actor_host() = default;

  /// Logs an error, once for each type, if the message comes from another node of this process and could not travel between
  /// hosts.
  void check_types(caf::mailbox_element& incoming) const;

  environment_ptr host_environment_;
};

/// A user's actor on a node. In synod-dev it reports unregistered message types, which would be lost between real hosts.
template <class Actor>
class hosted_actor : public observed<Actor>, public actor_host {
public:
  template <class... Ts>
  hosted_actor(caf::actor_config& config, environment_ptr environment, Ts&&... args)
    : observed<Actor>{config, std::forward<Ts>(args)...}, actor_host{*this, std::move(environment)} {}

  using observed<Actor>::enqueue;
  void enqueue(caf::mailbox_element_ptr incoming, caf::execution_unit* unit) override {
    actor_host::check_types(*incoming);
    observed<Actor>::enqueue(std::move(incoming), unit);
  }
};

/// A user's role, to which `install_error_handlers` is applied.
template <class Role>
class robust_role : public hosted_actor<Role> {
public:
  using hosted_actor<Role>::hosted_actor;

  typename Role::behavior_type make_behavior() override {
    install_error_handlers(*this, this->host_environment_); // First, so that the role can replace these handlers.
    return Role::make_behavior();
  }
};

/// Spawns a user's role; call it from `role_definition::spawn`. `Role` is a typed actor class whose constructor takes
/// `caf::actor_config&` and `args`.
template <class Role, class... Ts>
caf::expected<caf::actor> spawn_role(const role_context& context, Ts&&... args) {
  auto spawned = context.environment->system().spawn<robust_role<Role>>(context.environment, std::forward<Ts>(args)...);
  return caf::actor_cast<caf::actor>(spawned);
}

} // namespace synod
