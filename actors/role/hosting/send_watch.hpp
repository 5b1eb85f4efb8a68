// Lets a role check in the simulator that a piece of its code sends nothing.
#pragma once

#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"

#include <optional>
#include <string>

namespace synod {

/// Notices the messages that this thread sends to an `observed` actor or into the simulated network. Replaces the thread's
/// observer while it exists, so it must not outlast a step.
class send_watch final : public step_observer {
public:
  send_watch() : replaced_{std::exchange(current, this)} { active = this; }
  ~send_watch() {
    current = replaced_;
    active = nullptr;
  }
  send_watch(const send_watch&) = delete;
  send_watch& operator=(const send_watch&) = delete;

  /// For receivers that are not `observed`. Does nothing without a watch.
  static void note(const caf::mailbox_element& sent) {
    if (active && !active->first_)
      active->first_ = describe(sent.copy_content_to_message());
  }

  /// Returns a description of the first message, or `nullopt` if none was sent.
  const std::optional<std::string>& first() const { return first_; }

private:
  void on_enqueue(const caf::scheduled_actor&, const caf::mailbox_element& element) override { note(element); }
  void on_spawn(caf::scheduled_actor&) override {}
  bool begin_step(caf::scheduled_actor&, caf::mailbox_element*) override { return true; }
  void end_step(caf::scheduled_actor&) override {}
  cause present_cause() override { return nullptr; }
  void with_cause(const cause&, bool, const std::function<void()>& send) override { send(); }

  static constinit inline thread_local send_watch* active = nullptr;

  step_observer* replaced_;
  std::optional<std::string> first_;
};

} // namespace synod
