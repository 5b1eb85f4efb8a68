// A base class for roles that take part in Paxos.
#pragma once

#include "synod/apps/library/roles/learner.hpp"

namespace synod {

class interception;
struct diverted_message;

/// A message of the six kinds that the paper's roles exchange (PMMC figures 1, 4, 6 and 7). Immutable, and cheap to copy. The
/// number, batching and timing of these messages may change in later releases.
class paxos_message {
public:
  enum kind : uint8_t {
    propose,  ///< replica to leader
    p1a,      ///< scout to acceptor
    p1b,      ///< acceptor to scout; a large reply has several parts, each with its own p1a
    p2a,      ///< commander to acceptor
    p2b,      ///< acceptor to the commanders of a leader
    decision, ///< commander to replica
  };

  kind what() const;
  /// Returns the node of the built-in role that has sent the message, also after a relay.
  node_id from() const;
  /// Returns the node of the built-in role that should get the message.
  node_id to() const;
  /// Returns the sender's ballot. A propose has the ballot that its replica believes to be active.
  ballot under() const;
  /// Returns the slot of the value, the slots of a p1b's pvalues, or those for which a p2b votes. A p1a has none, and neither has
  /// a p2b that only preempts or acknowledges.
  std::vector<uint64_t> slots() const;
  /// Returns the encoded size, including any values.
  size_t bytes() const;
  /// Returns the slot and the commands of a propose, p2a or decision. The words are valid while a copy of this message exists.
  /// Throws `std::logic_error` for another kind.
  synod::decision value() const;

  /// \cond
  explicit paxos_message(std::shared_ptr<const diverted_message> content) : content_{std::move(content)} {}
  paxos_message(const paxos_message&) = default; // Without a move, no message is ever empty.
  paxos_message& operator=(const paxos_message&) = default;
  const diverted_message& content() const { return *content_; }
  /// \endcond

private:
  std::shared_ptr<const diverted_message> content_;
};

/// Returns the paper's name of the message.
std::string to_string(paxos_message::kind what);

/// Returns a line such as "p2a: from=1 to=2 ballot=<1,1.1> slots=7 bytes=120", with the ids of nodes.
std::string to_string(const paxos_message& message);

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverloaded-virtual"

/// \cond
/// Makes a handler with this parameter an error. Without `override`, it would compile, and would never be called.
class interceptor_handlers_take_the_message_by_value {
  virtual void on_send(const paxos_message&) final {}
  virtual void on_receive(const paxos_message&) final {}
  virtual void on_relay(const paxos_message&) final {}

protected:
  virtual ~interceptor_handlers_take_the_message_by_value() = default;
};
/// \endcond

/// The functions that an `interceptor` has in addition to those of a role.
class basic_interceptor : interceptor_handlers_take_the_message_by_value {
public:
  /// While the messages that wait for the role, or that it holds, exceed one of these limits, further ones are dropped. `status`
  /// then reports `interceptor-full`. A value counts once, even if several messages have it.
  static constexpr size_t max_held_bytes = 64u << 20;
  static constexpr size_t max_held_messages = basic_role::max_timers / 2; ///< so that each can have a timer

  /// Lets the message continue its way, in the name of its sender. Call it at once, later, repeatedly or never. Throws
  /// `std::logic_error` for a message of another node's interceptor.
  void pass(const paxos_message& message);

  /// Hands a p2a or a decision from `on_send` or `on_relay` to the interceptor of node `relay`. That role gets it in `on_receive`
  /// if its node is the destination, and otherwise in `on_relay`. A value crosses each link once, however many messages have it.
  ///
  /// Acts like `pass` for other messages, if `relay` or the destination has no reachable interceptor, and after eight hops. So it
  /// does for a p2a that the leader repeats long after its first copy, so that a broken relay only delays a slot.
  void pass_through(node_id relay, const paxos_message& message);

  /// Returns the other nodes that have an interceptor, are connected and are not lost, in ascending order. Omits a node for five
  /// minutes after it has passed values on too slowly. Such a node can still be a destination.
  std::vector<node_id> relays() const;

protected:
  /// Gets what the built-in roles of this node send, also to each other.
  virtual void on_send(paxos_message message) { pass(message); } // NOLINT(performance-unnecessary-value-param)
  /// Gets what arrives for the built-in roles of this node. A message within the node passes both functions.
  virtual void on_receive(paxos_message message) { pass(message); } // NOLINT(performance-unnecessary-value-param)
  /// Gets what another node's interceptor has handed over with `pass_through`, unless this node is the destination.
  virtual void on_relay(paxos_message message) { pass(message); } // NOLINT(performance-unnecessary-value-param)

  /// \cond
  explicit basic_interceptor(basic_role& self);
  ~basic_interceptor() override = default;
  /// \endcond

private:
  interception& interception_;
};

#pragma GCC diagnostic pop

/// A role that stands in front of the replica, the leader and the acceptor of its node. All `paxos_message`s of these roles pass
/// through it, and all other messages bypass it, such as heartbeats and reads. A node has at most one interceptor, and that role
/// is no singleton.
///
/// On real nodes, an interceptor can delay, drop, repeat and reroute. It can therefore stop progress, but cannot make replicas
/// differ or lose an acknowledged write. Unlike a network, it can hold back one command while its node looks healthy, so that the
/// command takes effect long after its client's timeout. synod/simulation.hpp has forgeries for the simulator.
template <class Interface = void>
class interceptor : public role<Interface>, public basic_interceptor {
protected:
  interceptor() : basic_interceptor(static_cast<basic_role&>(*this)) {}
};

} // namespace synod
