// The base of the built-in roles that exchange the paper's messages.
#pragma once

#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"

namespace synod {

/// Routes the paper's messages of a role through the interceptor of its node, if there is one. A second actor in front of the
/// role would be simpler, but the recorder and the simulator's checks find a role by its handle.
template <class Base>
class intercepted : public observed<Base> {
public:
  /// The derived class must keep `host` alive.
  intercepted(caf::actor_config& config, environment& host) : observed<Base>{config}, hooks_{host.hooks()} {}

  using observed<Base>::enqueue;
  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override {
    if (auto* diverting = hooks_.interceptor()) [[unlikely]]
      if ((is_paxos_message(element->content()) || must_follow_values(element->content()))
          && diverting->divert_received(*this, *element))
        return;
    observed<Base>::enqueue(std::move(element), unit);
  }

protected:
  static constexpr node_id unknown_node = 0;

  const paxos_hooks& hooks() const { return hooks_; }

  /// Like `send`, for the paper's messages and those that must follow them. `to` is the node of `receiver`, or `unknown_node`.
  template <class Receiver, class... Ts>
  void send_paxos(node_id to, const Receiver& receiver, Ts&&... content) {
    if (auto* diverting = hooks_.interceptor()) [[unlikely]]
      return diverting->divert_sent(this->ctrl(), to, caf::actor_cast<caf::strong_actor_ptr>(receiver),
                                    caf::make_message(std::forward<Ts>(content)...));
    this->send(receiver, std::forward<Ts>(content)...);
  }

private:
  const paxos_hooks& hooks_;
};

} // namespace synod
