// Keeps an actor with the scheduler of its own actor system.
#pragma once

#include <caf/execution_unit.hpp>
#include <caf/mailbox_element.hpp>

namespace synod {

/// CAF resumes an idle actor in the thread of the sender, even if the sender belongs to another actor system. An actor of this
/// class runs only in its own system. `Base` is an event-based actor. All roles have this class. Use it for a role's child that
/// gets messages from the application's actors, as in `spawn<pinned<child>>()`.
template <class Base>
class pinned : public Base {
public:
  template <class... Ts>
  explicit pinned(caf::actor_config& config, Ts&&... args) : Base{config, std::forward<Ts>(args)...} {}

  using Base::enqueue;
  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override {
    Base::enqueue(std::move(element), unit && &unit->system() == &this->home_system() ? unit : nullptr);
  }
};

} // namespace synod
