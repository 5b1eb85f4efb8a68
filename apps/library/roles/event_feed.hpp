// The events of Paxos for one user's role.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/roles/callback_queue.hpp"

namespace synod {

/// Numbers the events of a node for each call of `basic_role::observe`, and passes them to the role's callbacks.
///
/// Bound: `basic_role::max_waiting_events`. Further events are dropped, but use up their numbers.
class event_feed final : paxos_hooks::event_sink {
public:
  using callback = std::function<void(const paxos_event&)>;

  /// Requires that the role has started. `context` must outlive this object.
  event_feed(role_lifecycle_ptr role, const role_context& context);
  ~event_feed() { hooks_.remove_sink(*this); }

  void add(const std::vector<paxos_event::kind>& kinds, callback deliver);
  void describe(status_entries& to) const;

private:
  struct observer {
    uint32_t kinds; // a bit for each
    callback deliver;
    uint64_t events = 0;
  };

  void on_event(const paxos_event& event) override;

  const role_context& context_;
  paxos_hooks& hooks_ = context_.environment->hooks();
  uint64_t dropped_ = 0;
  int64_t next_warning_us_ = 0;
  std::deque<observer> observers_; // A callback may add an observer.
  callback_queue<std::pair<const observer*, paxos_event>> waiting_;
};

} // namespace synod
