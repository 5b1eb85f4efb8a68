// The typed interface of every role: its table of contents.
#pragma once

#include "synod/messages/ballot.hpp"
#include "synod/messages/client.capnp.h"
#include "synod/messages/configuration.hpp"
#include "synod/messages/interruption.capnp.h"
#include "synod/messages/leadership.capnp.h"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"
#include "synod/messages/paxos.capnp.h"
#include "synod/messages/reminder.capnp.h"
#include "synod/messages/replica.capnp.h"
#include "synod/messages/versions.hpp"

#include <caf/all.hpp>

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// A role on some node, with the interface `Handle`.
template <class Handle>
struct typed_peer {
  node_id node = 0;
  Handle handle;           ///< null if the role has disconnected
  std::string node_name{}; ///< as in the cluster file
  std::string role{};      ///< the role's name
};

/// The name of the built-in role that has the interface `Handle`.
template <class Handle>
inline constexpr std::string_view role_name_of;

/// Node to its local roles: the role `role` of node `node` is reachable at `handle`. A null handle means that it has
/// disconnected.
struct peer {
  node_id node = 0;
  std::string role;
  caf::strong_actor_ptr handle;
  cluster_version newest{};  ///< the newest version that the node supports; not set for a node of this process
  engine_version engine = 0; ///< of the node's state machine; likewise
  std::string node_name{};
  uint64_t voter_memory_bytes = 0; ///< `cluster::memory_bytes` of a node with an acceptor, or else 0

  /// Returns this message with a typed handle, or `nullopt` if it concerns another role than the built-in one for `Handle`.
  template <class Handle>
  std::optional<typed_peer<Handle>> as() const {
    static_assert(!role_name_of<Handle>.empty(), "No built-in role has this interface.");
    return role == role_name_of<Handle> ? std::optional{cast<Handle>()} : std::nullopt;
  }
  /// Like `as`, but the caller has checked the interface.
  template <class Handle>
  typed_peer<Handle> cast() const {
    return {node, caf::actor_cast<Handle>(handle), node_name, role};
  }
};

/// A role to its node, whose handle arrives as a `peer`. The node is unready while the latest report of any role has a reason.
/// Never serialized.
struct role_readiness {
  std::string role;
  std::string unready_reason; ///< why the role cannot serve, for /readyz; empty if the role is ready
};

/// For each slot, the pvalue with the highest ballot (pmax).
using pvalue_map = std::map<slot_number, message<schema::Pvalue>>;

/// Scout to its leader: a quorum has promised the ballot. Never serialized.
struct adopted {
  uint64_t scout = 0;
  ballot promised;
  uint64_t configuration = 0;        ///< number of the latest configuration that the scout knew
  slot_number first_slot = 1;        ///< start of the requested range
  slot_number end_slot = UINT64_MAX; ///< the scout has dropped the slots from here on, because of their size
  slot_number decided_below = 1;     ///< all lower slots are decided; the maximum of the acceptors' reports
  slot_number first_kept = 1;        ///< lower slots are decided, but an acceptor has truncated their pvalues
  pvalue_map pvalues;
};

/// Scout or commander to its leader: an acceptor has promised a higher ballot. Never serialized.
struct preempted {
  ballot by;
};

/// Scout to its leader: a quorum has promised, but damaged logs may have lost the slot's value (D2). Never serialized.
struct slot_in_doubt {
  uint64_t scout = 0;
  slot_number slot = 0;
};

/// Commander to its leader: the slot is decided, and the commander stops. Never serialized.
struct decided {
  slot_number slot = 0;
  ballot under;
};

/// Commander to its leader: flow control blocks the slot's p2a to this acceptor. Never serialized.
struct send_blocked {
  node_id acceptor = 0;
  slot_number slot = 0;
};

/// A client to the replica of its node: answer my queries from your present state, and send me `local_proof`. Never serialized.
struct read_locally {
  slot_number awaited_slot_out = 0; ///< if not 0, the replica also sends a proof when it has performed all lower slots
};

/// Replica to the client that reads locally, after each change. Never serialized.
struct local_proof {
  /// The state has every write that was acknowledged before this time of `environment::boot_clock`, and so have all later states.
  std::chrono::nanoseconds time{0};
  const char* refusal = nullptr; ///< if set, why the replica answers no local read; a literal
  slot_number slot_out = 0;      ///< the replica has performed all lower slots, and perhaps more

  bool operator==(const local_proof&) const = default;
};

/// From a disk to the role that submitted work to it (actors/role/disk.hpp): the work is done, or has failed. The role calls
/// `then` with the failure. Stays in the process.
struct io_completed {
  std::function<void(const caf::error& failure)> then;
  caf::error failure;
};

} // namespace synod

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::peer)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::role_readiness)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::adopted)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::preempted)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::slot_in_doubt)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::decided)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::send_blocked)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::read_locally)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::local_proof)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::io_completed)

// CAF sends the names of types as spelled below, so renaming one changes the protocol. The ids exist only at compile time, and
// leave the usual range to applications.
CAF_BEGIN_TYPE_ID_BLOCK(synod, 30000)
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::P1a>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::P1b>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Pvalue>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::P2b>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::AskLease>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Lease>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Leading>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Received>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::DecideAgain>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Performed>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Raise>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Compare>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::RepairLog>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::StateDigest>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::AskHighest>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Highest>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Leased>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Learn>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Learned>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Durable>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::AskSnapshot>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::SnapshotChunk>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Operations>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Replies>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Request>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Query>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Awaiting>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Busy>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Probe>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Opened>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::CommandReplies>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::QueryReplies>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Ping>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Pong>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::TakeOver>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Heartbeat>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::HeartbeatReply>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::AskPreVote>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::PreVote>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Reminder>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Resend>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::AskReceived>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Hello>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::LastRecord>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::RoleStatus>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::NodeStatus>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Change>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::ChangeState>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Health>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Subscribe>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Notifications>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Alive>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::SessionOwners>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::Envelope>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::OperationReport>) )
CAF_ADD_TYPE_ID(synod, (synod::message<synod::schema::SlowRelay>) )

CAF_ADD_ATOM(synod, synod, perform_atom, "perform")     // to a client actor
CAF_ADD_ATOM(synod, synod, query_atom, "query")         // to a client actor
CAF_ADD_ATOM(synod, synod, subscribe_atom, "subscribe") // to a client actor
CAF_ADD_ATOM(synod, synod, propose_atom, "propose")     // replica to leader
CAF_ADD_ATOM(synod, synod, p2a_atom, "p2a")             // commander to acceptor
CAF_ADD_ATOM(synod, synod, decision_atom, "decision")   // commander to replica; replica to learners
CAF_ADD_ATOM(synod, synod, keep_atom, "keep")           // replica to its local acceptor
CAF_ADD_ATOM(synod, synod, not_kept_atom, "not_kept")   // the refusal of a keep
CAF_ADD_ATOM(synod, synod, forward_atom, "forward")     // replica to replica
CAF_ADD_ATOM(synod, synod, follow_atom, "follow")       // learner to replica
CAF_ADD_ATOM(synod, synod, status_atom, "status")
CAF_ADD_ATOM(synod, synod, explain_atom, "explain")
CAF_ADD_ATOM(synod, synod, health_atom, "health")
CAF_ADD_ATOM(synod, synod, peers_atom, "peers")       // the web UI to its node
CAF_ADD_ATOM(synod, synod, record_atom, "record")     // node to its acceptor
CAF_ADD_ATOM(synod, synod, loaded_atom, "loaded")     // a starting node to its replica
CAF_ADD_ATOM(synod, synod, lead_atom, "lead")         // node to its leader: start an election
CAF_ADD_ATOM(synod, synod, stopping_atom, "stopping") // process to its node; node to its peers
CAF_ADD_ATOM(synod, synod, backup_atom, "backup")     // synod-ctl to a node
CAF_ADD_ATOM(synod, synod, tick_atom, "tick")         // a role's periodic timer
CAF_ADD_ATOM(synod, synod, sync_atom, "sync")         // acceptor to itself: sync the pending log records
CAF_ADD_ATOM(synod, synod, lease_atom, "lease")       // acceptor to itself: the lease that delays a ballot may have expired
CAF_ADD_ATOM(synod, synod, later_atom, "later")       // leader to itself: send the deferred p2a's
CAF_ADD_ATOM(synod, synod, wake_atom, "wake")         // an actor to itself: a deadline is due
CAF_ADD_ATOM(synod, synod, turn_atom, "turn")         // replica to itself: the other actors have had their turn
CAF_END_TYPE_ID_BLOCK(synod)

namespace synod {

/// The messages that every role handles. `synod::role` does that for users.
using role_actor =
  caf::typed_actor<caf::reacts_to<peer>,                                             // from its node
                   caf::replies_to<status_atom>::with<message<schema::RoleStatus>>>; // from its node, for synod-ctl

/// A role that keeps a history of recent slots (`role_definition::explains`).
using slot_actor =
  role_actor::extend<caf::replies_to<explain_atom, uint64_t>::with<message<schema::RoleStatus>>>; // from its node, with a slot

/// Promises ballots and accepts pvalues, durably. In all interfaces, the number after a Pvalue or Request is the ack offset for
/// flow control, which the receiver returns to the sender.
using acceptor_actor =
  slot_actor::extend<caf::reacts_to<message<schema::P1a>>,                        // from a leader, for its scout
                     caf::reacts_to<p2a_atom, message<schema::Pvalue>, uint64_t>, // from a leader, for a commander
                     caf::reacts_to<message<schema::AskLease>>,                   // from the active leader
                     caf::reacts_to<message<schema::Reminder>>,                   // from a leader, for a scout or commander
                     caf::reacts_to<message<schema::AskReceived>>,                // from a leader, for flow control
                     caf::reacts_to<message<schema::Heartbeat>>,                  // from the active leader or a candidate
                     caf::reacts_to<message<schema::AskPreVote>>,                 // from a passive leader
                     caf::reacts_to<message<schema::AskHighest>>,                 // from a replica, for reads; from a node
                     caf::reacts_to<message<schema::Learn>>,                      // from a lagging replica
                     caf::reacts_to<keep_atom, message<schema::Pvalue>>,          // from the local replica, which has learned it
                     caf::reacts_to<message<schema::Durable>>,                    // from a replica, for log truncation
                     caf::replies_to<record_atom>::with<uint64_t>,                // from its node: the last durable record
                     caf::reacts_to<sync_atom>,                                   // from itself
                     caf::reacts_to<wake_atom>,                                   // from itself: store the mark
                     caf::reacts_to<lease_atom>,                                  // from itself
                     caf::reacts_to<tick_atom>,                                   // from itself: check the disk space
                     caf::reacts_to<io_completed>>;                               // from the disk

/// Gets slots decided under its ballots.
using leader_actor =
  slot_actor::extend<caf::reacts_to<propose_atom, message<schema::Pvalue>, uint64_t>, // from a replica
                     caf::reacts_to<message<schema::P1b>>,                            // from an acceptor, to a scout
                     caf::reacts_to<message<schema::P2b>>,                            // from an acceptor, to commanders
                     caf::reacts_to<message<schema::Lease>>,                          // from an acceptor
                     caf::reacts_to<adopted>, caf::reacts_to<preempted>,              // from its scout or a commander
                     caf::reacts_to<slot_in_doubt>,                                   // from its scout
                     caf::reacts_to<decided>, caf::reacts_to<send_blocked>,           // from a commander
                     caf::reacts_to<message<schema::DecideAgain>>,                    // from a replica that cannot learn slots
                     caf::reacts_to<message<schema::Performed>>,                      // from a replica
                     caf::reacts_to<message<schema::Alive>>,                          // from a replica, for the others
                     caf::reacts_to<message<schema::Received>>,                       // from a replica, for flow control
                     caf::reacts_to<message<schema::AskReceived>>,                    // likewise
                     caf::reacts_to<message<schema::Reminder>>,                       // from a replica, for a proposal
                     caf::reacts_to<message<schema::Resend>>,                         // from an acceptor, to a scout or commander
                     caf::reacts_to<message<schema::HeartbeatReply>>,                 // from an acceptor
                     caf::reacts_to<message<schema::PreVote>>,                        // from an acceptor
                     caf::reacts_to<message<schema::Ping>>,                           // from another leader
                     caf::reacts_to<message<schema::TakeOver>>,                       // from another leader
                     caf::reacts_to<message<schema::Health>>,                         // from its node, after each round
                     caf::reacts_to<lead_atom>,                                       // from its node, for an operator
                     caf::reacts_to<message<schema::Pong>>,                           // from another leader
                     caf::replies_to<caf::close_atom>::with<caf::ok_atom>,            // from its node, before a clean stop
                     caf::reacts_to<later_atom>,                                      // from itself
                     caf::reacts_to<tick_atom>>;

/// Performs the decided batches and answers clients.
using replica_actor =
  slot_actor::extend<caf::reacts_to<message<schema::Request>>,                         // from a client
                     caf::reacts_to<forward_atom, message<schema::Request>, uint64_t>, // from another replica
                     caf::reacts_to<message<schema::Query>>,                           // from a client: read-only
                     caf::reacts_to<message<schema::Awaiting>>,                        // from a client
                     caf::reacts_to<message<schema::Probe>>,                           // from a node
                     caf::reacts_to<read_locally>,                                     // from a client of its node
                     caf::reacts_to<message<schema::Alive>>,                           // from a gateway, or through its replica
                     caf::reacts_to<message<schema::Health>>,                          // from its node, in each round
                     caf::reacts_to<message<schema::Subscribe>>,                       // from a client
                     caf::reacts_to<decision_atom, message<schema::Pvalue>, uint64_t>, // from a leader, for a commander
                     caf::reacts_to<message<schema::Leading>>,                         // from the active leader
                     caf::reacts_to<message<schema::Heartbeat>>,                       // from the active leader or a candidate
                     caf::reacts_to<message<schema::Reminder>>,        // from a replica that has forwarded a request
                     caf::reacts_to<message<schema::Resend>>,          // from a leader or the proposing replica
                     caf::reacts_to<message<schema::AskReceived>>,     // from a replica or leader, for flow control
                     caf::reacts_to<message<schema::Received>>,        // from a replica, leader or client, for flow control
                     caf::reacts_to<message<schema::Highest>>,         // from an acceptor
                     caf::reacts_to<message<schema::Leased>>,          // from the local leader
                     caf::reacts_to<message<schema::Learned>>,         // from an acceptor
                     caf::reacts_to<message<schema::AskSnapshot>>,     // from a lagging replica
                     caf::reacts_to<message<schema::SnapshotChunk>>,   // from the replica that it asked
                     caf::reacts_to<message<schema::Raise>>,           // from its node or another replica
                     caf::reacts_to<message<schema::Compare>>,         // from synod-ctl or another replica
                     caf::reacts_to<not_kept_atom, uint64_t>,          // from the local acceptor, with the slot
                     caf::reacts_to<message<schema::RepairLog>>,       // from an acceptor
                     caf::reacts_to<message<schema::StateDigest>>,     // from another replica
                     caf::reacts_to<message<schema::OperationReport>>, // from another replica
                     caf::reacts_to<io_completed>,                     // from the disk, for snapshots
                     caf::reacts_to<wake_atom>,                        // from itself
                     caf::reacts_to<turn_atom>,                        // from itself
                     caf::replies_to<loaded_atom>::with<caf::ok_atom>, // from its starting node; answered after the first load
                     caf::reacts_to<follow_atom, uint64_t>,            // from a learner, with its limit of unacknowledged bytes
                     caf::reacts_to<tick_atom>>;

/// An actor that sends requests and queries to replicas.
using client_actor = caf::typed_actor<caf::reacts_to<message<schema::Opened>>, caf::reacts_to<message<schema::CommandReplies>>,
                                      caf::reacts_to<message<schema::QueryReplies>>, caf::reacts_to<message<schema::Busy>>>;

/// An actor that sends Subscribe to replicas.
using subscriber_actor = caf::typed_actor<caf::reacts_to<message<schema::Notifications>>>;

/// A gateway that sets `Alive.wantsOwners`.
using session_watcher_actor = caf::typed_actor<caf::reacts_to<message<schema::SessionOwners>>>;

/// A client for the other actors of its process (actors/client/client.hpp).
using session_actor =
  role_actor::extend<caf::replies_to<perform_atom, message<schema::Operations>>::with<message<schema::Replies>>,
                     caf::replies_to<query_atom, message<schema::Operations>>::with<message<schema::Replies>>, // read-only
                     // The same two with a timeout in milliseconds.
                     caf::replies_to<perform_atom, message<schema::Operations>, int64_t>::with<message<schema::Replies>>,
                     caf::replies_to<query_atom, message<schema::Operations>, int64_t>::with<message<schema::Replies>>,
                     caf::replies_to<subscribe_atom, message<schema::Subscribe>>::with<message<schema::Notifications>>,
                     caf::reacts_to<message<schema::Notifications>>,  // from a replica
                     caf::reacts_to<message<schema::Opened>>,         // from a replica
                     caf::reacts_to<message<schema::CommandReplies>>, // from a replica
                     caf::reacts_to<message<schema::QueryReplies>>,   // from a replica
                     caf::reacts_to<message<schema::Busy>>,           // from a replica
                     caf::reacts_to<local_proof>,                     // from the local replica, after `read_locally`
                     caf::reacts_to<wake_atom>,                       // for timeouts, and for a derived class
                     caf::reacts_to<tick_atom>>;

/// Lets clients of some protocol use the state machine.
using gateway_actor = role_actor::extend<caf::reacts_to<message<schema::Opened>>,         // from its replica
                                         caf::reacts_to<message<schema::CommandReplies>>, // from its replica
                                         caf::reacts_to<message<schema::QueryReplies>>,   // from its replica
                                         caf::reacts_to<message<schema::Health>>,         // from its node
                                         caf::reacts_to<message<schema::NodeStatus>>,     // from its node, for INFO
                                         caf::reacts_to<tick_atom>>;

/// Receives a replica's decisions in slot order after sending `follow_atom`. Must return the ack offsets in `Received`.
using learner_actor = caf::typed_actor<caf::reacts_to<decision_atom, message<schema::Pvalue>, uint64_t>>;

/// Passes a p2a or a decision on. Every `synod::interceptor` handles this message, which has no sender.
using relay_actor = caf::typed_actor<caf::reacts_to<message<schema::Envelope>, message<schema::Pvalue>>,
                                     caf::reacts_to<message<schema::SlowRelay>>>;

/// Manages the roles of one node, and connects them with the roles of other nodes.
using node_actor =
  caf::typed_actor<caf::replies_to<message<schema::Hello>, std::vector<caf::strong_actor_ptr>>::with<
                     message<schema::Hello>, std::vector<caf::strong_actor_ptr>>, // from the node at the other end
                   caf::reacts_to<message<schema::Performed>>,                    // from its replica; from a node that joins
                   caf::reacts_to<message<schema::Durable>>,                      // from its replica or another node
                   caf::reacts_to<message<schema::LastRecord>>,                   // from another node
                   caf::replies_to<message<schema::Change>>::with<message<schema::ChangeState>>, // from synod-ctl
                   caf::reacts_to<message<schema::Query>>,                                       // from synod-ctl, to its replica
                   caf::reacts_to<message<schema::Request>>,                    // from a client that is no member, to its replica
                   caf::reacts_to<message<schema::Subscribe>>,                  // likewise
                   caf::reacts_to<message<schema::Awaiting>>,                   // likewise
                   caf::reacts_to<message<schema::AskSnapshot>>,                // from synod-ctl, to its replica: a backup
                   caf::reacts_to<message<schema::Compare>>,                    // from synod-ctl, to its replica
                   caf::reacts_to<tick_atom>,                                   // from itself, every second
                   caf::reacts_to<caf::connect_atom, uint32_t>,                 // from itself: connect to that node again
                   caf::reacts_to<io_completed>,                                // from the disk
                   caf::reacts_to<peer>,                                        // from its process, if that hosts all nodes
                   caf::reacts_to<wake_atom>,                                   // from itself: send the next probes
                   caf::reacts_to<message<schema::Highest>>,                    // from an acceptor, for a probe
                   caf::reacts_to<message<schema::QueryReplies>>,               // from a replica, for a probe
                   caf::reacts_to<message<schema::Health>>,                     // from a peer, in each round
                   caf::reacts_to<role_readiness>,                              // from a local role
                   caf::reacts_to<stopping_atom, uint32_t>,                     // that node will stop soon
                   caf::replies_to<backup_atom>::with<caf::ok_atom>,            // from synod-ctl: a backup is complete
                   caf::replies_to<health_atom>::with<message<schema::Health>>, // from the HTTP port
                   caf::replies_to<peers_atom>::with<std::vector<caf::strong_actor_ptr>>,      // the connected members
                   caf::replies_to<status_atom>::with<message<schema::NodeStatus>>,            // from synod-ctl
                   caf::replies_to<explain_atom, uint64_t>::with<message<schema::NodeStatus>>, // from synod-ctl, with a slot
                   caf::replies_to<caf::get_atom>::with<message<schema::Hello>>>; // from a node that joins, from synod-ctl

template <>
inline constexpr std::string_view role_name_of<acceptor_actor> = "acceptor";
template <>
inline constexpr std::string_view role_name_of<leader_actor> = "leader";
template <>
inline constexpr std::string_view role_name_of<replica_actor> = "replica";
template <>
inline constexpr std::string_view role_name_of<node_actor> = "node";

/// Registers all message types. Call before creating the actor system.
void register_message_types(caf::actor_system_config& config);

} // namespace synod
