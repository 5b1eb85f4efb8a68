// A typed client for actor roles.
#pragma once

#include "synod/actors/library/typed_client.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/messages/roles.hpp"

namespace synod {

/// \cond
/// Sends each call as a request of `self` to a client actor, which is linked to `self`. With a `replica_timeout`, the client
/// also leaves a busy replica after that time.
std::shared_ptr<call_backend> make_role_backend(caf::scheduled_actor& self, const role_context& context,
                                                std::optional<std::chrono::milliseconds> replica_timeout = {});
void forward_peer(call_backend& role_backend, const peer& change);
/// \endcond

/// A `typed_client` that belongs to one role, and also works in the simulator. Use it only in that role's handlers, with
/// `future::then`. The callbacks run as handlers of the role. If the role is a singleton, every call carries its fencing token.
///
///     client_{*this, context, machine}                                       // in the role's constructor
///     [this](const synod::peer& change) { client_.on_peer(change); }         // in its behavior
///     client_.call(add{5}).then([](int64_t total) {}, [](const synod::error& why) {});
template <class State = void>
class role_client : public typed_client<State> {
public:
  role_client(caf::scheduled_actor& self, const role_context& context, const machine<State>& described)
    : typed_client<State>{make_role_backend(self, context), std::make_shared<const basic_machine>(described)} {}
  /// For a state machine without types.
  role_client(caf::scheduled_actor& self, const role_context& context) requires std::is_void_v<State>
    : typed_client<State>{make_role_backend(self, context), nullptr} {}

  /// The role must pass on every `peer` message.
  void on_peer(const peer& change) const { forward_peer(*this->backend_, change); }
};

} // namespace synod
