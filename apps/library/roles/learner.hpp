// A base class for roles that learn the decisions.
#pragma once

#include "synod/apps/library/roles/role.hpp"

namespace synod {

/// The value that Paxos has chosen for a slot. Many slots have no commands, because they only open a session or advance the time.
struct decision {
  /// A client's command. A retried command can be decided in several slots, and replicas perform it at most once.
  struct command {
    uint64_t session;                    ///< identifies the client
    uint64_t number;                     ///< within the session (the paper's cid); the commands of a transaction share one number
    std::vector<std::string_view> words; ///< the name and the arguments, never empty; valid only during `on_decision`
  };

  uint64_t slot;
  std::vector<command> commands;
};

/// \cond
void start_learning(basic_role& self, std::function<void(const decision&)> on_decision,
                    std::function<void(uint64_t, uint64_t)> on_gap);
/// \endcond

/// A role that learns decisions, as in Lamport's Paxos. The decisions come from the replica of its node, or from all replicas if
/// the node has none. After each start, the two functions below cover every slot from 1 on exactly once, in order.
///
/// A learner never delays the cluster. It therefore misses slots while it is disconnected, if it lags by 16 MiB, or if its
/// replica installs a snapshot. For the effects of commands, without gaps, use `basic_client::subscribe`.
template <class Interface = void>
class learner : public role<Interface> {
protected:
  learner() {
    start_learning(
      *this, [this](const decision& decided) { on_decision(decided); },
      [this](uint64_t first, uint64_t end) { on_gap(first, end); });
  }

  virtual void on_decision(const decision& decided) = 0;
  /// Called before the decision for `end_slot`, if the slots from `first_slot` up to that one will never arrive. The slots
  /// before the role's start are a gap too.
  virtual void on_gap(uint64_t first_slot, uint64_t end_slot) = 0;
};

} // namespace synod
