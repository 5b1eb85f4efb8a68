// A learner's conversation with the replicas.
#pragma once

#include "synod/actors/role/flow/flow_control.hpp"
#include "synod/apps/library/roles/decision_order.hpp"
#include "synod/apps/library/roles/learner.hpp"
#include "synod/apps/library/roles/timer_queue.hpp"

namespace synod {

/// Returns the commands of clients in a value. The words point into `pvalue`.
decision decision_of(schema::Pvalue::Reader pvalue);

/// Asks replicas for their decisions, acknowledges them, and passes them on in order. Bounds: those of `decision_order`.
class decision_feed {
public:
  struct callbacks {
    std::function<void(const decision&)> on_decision;
    std::function<void(slot_number first, slot_number end)> on_gap;
  };

  decision_feed(caf::scheduled_actor& self, const identity& where, delayed_call after, callbacks learner);

  void on_replica(const typed_peer<replica_actor>& replica);
  void on_decision(const caf::strong_actor_ptr& sender, const message<schema::Pvalue>& decided, uint64_t ack_offset);
  void describe(status_entries& to) const;

  /// Sends in the role's name, for `send_acks`.
  void send(const auto& to, auto... content) {
    to->eq_impl(caf::make_message_id(), self_.ctrl(), self_.context(), std::move(content)...);
  }

private:
  void deliver();
  void schedule_tick();
  void on_tick();

  caf::scheduled_actor& self_;
  node_id node_;
  bool has_local_replica_;
  delayed_call after_;
  callbacks learner_;
  pending_acks acks_;
  decision_order order_;
  slot_number next_slot_ = 1;
  bool is_tick_scheduled_ = false;
};

} // namespace synod
