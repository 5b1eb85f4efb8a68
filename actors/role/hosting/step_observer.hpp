// Lets one object per thread follow every step of the roles.
#pragma once

#include "synod/actors/role/hosting/pinned.hpp"
#include "synod/actors/role/running/loop_activity.hpp"

#include <caf/mailbox_element.hpp>
#include <caf/scheduled_actor.hpp>

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

namespace synod {

/// Identifies an operation of a client: a command by its session and its cid, and a read by its query's number and its index.
struct command_id {
  bool is_read = false;
  uint64_t sequence = 0; ///< the session, or the query
  uint64_t number = 0;   ///< the cid, or the index

  bool operator==(const command_id&) const = default;
};

/// Receives the steps of the `observed` actors that run in its thread. A step handles one message, or creates the behavior.
/// The arguments are valid only during a call. The functions must not throw, send messages or change an actor.
class step_observer {
public:
  /// The observer of this thread, or null. Without one, each message costs two tests of this pointer.
  static constinit inline thread_local step_observer* current = nullptr;

  /// Called before the constructor of the actor's own class, so its virtual functions are not usable yet.
  virtual void on_spawn(caf::scheduled_actor& spawned) = 0;
  /// Called in the thread of the sender. The address of `element` identifies the message until its step.
  virtual void on_enqueue(const caf::scheduled_actor& to, const caf::mailbox_element& element) = 0;
  /// `element` is null for the first step, which creates the behavior. Returns false if the message is lost instead, which only
  /// the simulator may choose.
  virtual bool begin_step(caf::scheduled_actor& self, caf::mailbox_element* element) = 0;
  /// Called also if the step has thrown an exception.
  virtual void end_step(caf::scheduled_actor& self) = 0;

  /// While this returns true, a gateway calls `on_operation` for all its operations in flight whenever it has sent some.
  virtual bool watches_clients() const { return false; }
  virtual void on_operation(std::string_view /*client_address*/, const command_id& /*sent*/) {}

  /// Identifies the step from which a message comes. Only the observer knows the type. Null: from no step.
  using cause = std::shared_ptr<const void>;
  /// Returns the cause of a message that is sent or enqueued now.
  virtual cause present_cause() = 0;
  /// Runs `send`, whose messages count as coming from `earlier` instead of the present step.
  virtual void with_cause(const cause& earlier, bool is_forged, const std::function<void()>& send) = 0;

  /// These two functions also work without an observer.
  static cause cause_now() { return current ? current->present_cause() : nullptr; }
  static void send_from(const cause& earlier, const std::function<void()>& send, bool is_forged = false) {
    if (current)
      current->with_cause(earlier, is_forged, send);
    else
      send();
  }

protected:
  ~step_observer() = default;
};

/// Fails the request if a role has sent it through a `caf::scoped_actor`, whose wait would never end. Returns whether it did.
/// `response` is the id that the requester waits for.
bool refuse_wait(caf::abstract_actor& requester, caf::message_id response);

/// Reports the steps of an actor to `step_observer::current`, and its name to `loop_activity`. `Base` is an event-based actor,
/// such as `acceptor_actor::base`.
template <class Base>
class observed : public pinned<Base> {
public:
  template <class... Ts>
  explicit observed(caf::actor_config& config, Ts&&... args) : pinned<Base>{config, std::forward<Ts>(args)...} {
    if (auto* observer = step_observer::current) [[unlikely]]
      observer->on_spawn(*this);
  }

  using pinned<Base>::enqueue;
  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override {
    if (element->mid.is_request() && element->sender && refuse_wait(*element->sender->get(), element->mid.response_id()))
      [[unlikely]]
      return;
    if (auto* observer = step_observer::current) [[unlikely]]
      observer->on_enqueue(*this, *element);
    pinned<Base>::enqueue(std::move(element), unit);
  }

  caf::resumable::resume_result resume(caf::execution_unit* unit, size_t max_messages) override {
    loop_activity::turn running{this->name()};
    return Base::resume(unit, max_messages);
  }

  void initialize() override {
    observed_step step{*this, nullptr};
    Base::initialize();
  }

  caf::invoke_message_result consume(caf::mailbox_element& element) override {
    observed_step step{*this, &element};
    return step.is_lost ? caf::invoke_message_result::dropped : Base::consume(element);
  }

private:
  struct observed_step {
    observed_step(caf::scheduled_actor& actor, caf::mailbox_element* element) : self{actor} {
      if (observer) [[unlikely]]
        is_lost = !observer->begin_step(self, element);
    }
    ~observed_step() {
      if (observer) [[unlikely]]
        observer->end_step(self);
    }

    caf::scheduled_actor& self;
    step_observer* observer = step_observer::current;
    bool is_lost = false;
  };
};

} // namespace synod
