// A base class for roles that learn the decisions.
#pragma once

#include "synod/actors/library/decision_order.hpp"
#include "synod/actors/library/role_of.hpp"
#include "synod/actors/role/flow_control.hpp"
#include "synod/messages/status.hpp"

namespace synod {

/// The interface of a `follower`.
using follower_role_actor =
  role_actor::extend<caf::reacts_to<decision_atom, message<schema::Pvalue>, uint64_t>, caf::reacts_to<tick_atom>>;

/// A role that learns decisions (a learner, in Lamport's terms). It follows the replica of its node, or all replicas if the node
/// has none. Register a derived class with `role_of`. All functions run as handlers of the actor.
///
/// A follower never delays the cluster, and so can miss slots: while it is disconnected, if it lags by 16 MiB, or if its replica
/// installs a snapshot. Its counter "missed slots" shows that. A `role_client` has subscriptions, which resume without gaps.
class follower : public follower_role_actor::base {
public:
  /// Has `getSlot()` and `getValue()`, the batch of requests (messages/batch.hpp). A request may be decided in several slots.
  using decision = message<schema::Pvalue>;

  follower(caf::actor_config& config, const role_context& context);

  /// Called once for each slot, in order. After a restart, it starts at any slot, also at one that it has seen before.
  virtual void on_decision(const decision& decided) = 0;
  /// Adds the role's metrics and problems.
  virtual void describe(status_entries&) const {}
  /// Called when another role becomes reachable or is lost.
  virtual void on_peer(const peer&) {}

  /// \cond
  behavior_type make_behavior() override;
  void on_exit() override;
  /// \endcond

private:
  void deliver();
  void schedule_tick();

  std::string role_;
  node_id node_;
  bool has_local_replica_;
  bool is_tick_scheduled_ = false;
  pending_acks acks_;
  decision_order order_;
};

} // namespace synod
