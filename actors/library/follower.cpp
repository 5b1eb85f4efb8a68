#include "synod/actors/library/follower.hpp"

#include "synod/actors/role/peers.hpp"

namespace synod {

follower::follower(caf::actor_config& config, const role_context& context)
  : follower_role_actor::base{config},
    role_{context.role},
    node_{context.self.node},
    has_local_replica_{context.self.self().has("replica")} {}

follower::behavior_type follower::make_behavior() {
  return {
    [this](const peer& change) {
      if (change.role == "replica" && change.handle && (!has_local_replica_ || change.node == node_))
        send(caf::actor_cast<replica_actor>(change.handle), follow_atom_v, uint64_t{decision_order::max_bytes});
      on_peer(change);
    },
    [this](status_atom) {
      status_entries entries;
      describe(entries);
      entries.counter("missed slots", order_.skipped(), "Decisions that no replica has sent to this role");
      return role_status(role_.c_str(), entries);
    },
    [this](decision_atom, const decision& decided, uint64_t ack_offset) {
      acks_.note(current_sender(), ack_offset);
      if (acks_.urgent())
        send_acks(*this, acks_, node_);
      order_.add(decided, clock().now());
      deliver();
      schedule_tick();
    },
    [this](tick_atom) {
      is_tick_scheduled_ = false;
      send_acks(*this, acks_, node_);
      deliver();
      if (!order_.empty())
        schedule_tick();
    },
  };
}

void follower::on_exit() {
  acks_.take();
}

void follower::deliver() {
  while (auto decided = order_.take(clock().now()))
    on_decision(decided);
}

void follower::schedule_tick() {
  constexpr std::chrono::milliseconds max_ack_delay{50};
  if (!std::exchange(is_tick_scheduled_, true))
    delayed_send(this, max_ack_delay, tick_atom_v);
}

} // namespace synod
