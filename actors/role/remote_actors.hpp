// Looks up and spawns actors on any node of the cluster.
#pragma once

#include "synod/messages/configuration.hpp"

#include <caf/all.hpp>

#include <chrono>
#include <string>
#include <utility>

namespace synod {

/// Replaces CAF's `remote_lookup` and `remote_spawn`. Those block the thread that has to deliver their answer, so Synod refuses
/// them. A role gets this object from `actors()`. It works the same between hosts, in synod-dev and in the simulator.
///
/// `lookup` and `spawn` return at once. Later they call `then(caf::expected<Handle>)` exactly once, as a handler of the actor
/// `self`. They fail if the node is not connected, if the actor lacks the interface of `Handle`, or after `timeout`. A handle to
/// an actor on another host is valid until the link to that host closes: monitor the actor, and look it up or spawn it again.
class remote_actors {
public:
  static constexpr size_t max_names = 1024;   ///< on each node; further names are ignored, with a warning in the log
  static constexpr size_t max_spawned = 1024; ///< running on each node; further calls of `spawn` fail
  static constexpr std::chrono::seconds timeout{10};

  remote_actors() = default;
  /// `directory`: the `actor_directory` of the node `own`.
  remote_actors(caf::actor directory, node_id own) : directory_{std::move(directory)}, own_{own} {}

  /// Lets all nodes look up an actor of this node as `name`, until the actor stops or another one gets the name.
  template <class Handle>
  void add_name(std::string name, const Handle& actor) const {
    caf::anon_send(directory_, caf::put_atom::value, std::move(name), caf::actor_cast<caf::strong_actor_ptr>(actor));
  }

  /// Finds the actor that has `name` on `node`.
  template <class Handle, class Self, class Then>
  void lookup(Self* self, node_id node, std::string name, Then then) const {
    ask<Handle>(self, caf::get_atom::value, node, std::move(name), {}, std::move(then));
  }

  /// Spawns an actor on `node`. Its `type` and the types of `arguments` are those given to `registry::add_actor_type`. The actor
  /// runs until it quits, or until `node` loses its link to this node. It does not stop with `self` unless you link them, nor
  /// after a timeout of this call. Its failure is reported to its monitors only.
  template <class Handle, class Self, class Then>
  void spawn(Self* self, node_id node, std::string type, caf::message arguments, Then then) const {
    ask<Handle>(self, caf::spawn_atom::value, node, std::move(type), std::move(arguments), std::move(then));
  }

private:
  template <class Handle, class Self, class Then>
  void ask(Self* self, caf::atom_value action, node_id node, std::string name, caf::message arguments, Then then) const {
    auto interface = self->system().template message_types<Handle>();
    self->request(directory_, timeout, action, own_, node, std::move(name), std::move(arguments), std::move(interface))
      .then([then](caf::strong_actor_ptr& actor) mutable { then(caf::expected<Handle>{caf::actor_cast<Handle>(actor)}); },
            [then](caf::error& why) mutable { then(caf::expected<Handle>{std::move(why)}); });
  }

  caf::actor directory_;
  node_id own_ = 0;
};

} // namespace synod
