# Messages for failure detection and leadership transfer (explanations/liveness.md).
@0xc4df1f5b3f6b2a97;

using Cxx = import "/capnp/c++.capnp";
using Paxos = import "paxos.capnp";
$Cxx.namespace("synod::schema");

struct ClusterTime {
  # The median of the acceptors' wall clocks, in milliseconds since 1970. With an even number of clocks, the fields are the two
  # middle values. Both are 0 if the time is unknown.
  atLeast @0 :Int64;
  atMost @1 :Int64;
}

struct Ping {
  # Leader to leader, every ping interval. The receiver answers with a Pong.
  node @0 :UInt32;
  wallClock @1 :Int64;       # milliseconds since 1970
  ballot @2 :Paxos.Ballot;   # the sender's ballot if it is active, otherwise the ballot that it watches
  clusterTime @3 :ClusterTime; # set only by the active leader
  wasPlanned @4 :Bool;       # the previous leader was stalled or has asked for the sender's election, so there was no conflict
}

enum Fitness {
  # How a leader judges itself (leader_deadlines.hpp).
  passive @0;
  fit @1;
  isolated @2;               # no quorum answers its heartbeats, or no replica is connected
  stalled @3;                # it has contact, but makes no progress
}

struct ElectionCount {
  count @0 :UInt8;           # recent elections with one cause
  age @1 :UInt32;            # milliseconds since the latest one
}

struct Pong {
  # Leader to leader: the reply to a Ping. A Pong of a fit leader or candidate restarts the receiver's timeout.
  node @0 :UInt32;
  ballot @1 :Paxos.Ballot;   # the highest ballot that the sender knows
  active @2 :Bool;           # the sender's ballot is adopted
  wallClock @3 :Int64;
  hasLeaderContact @4 :Bool; # the sender is not active, but has contact with the leader that it watches
  decidedBelow @5 :UInt64;   # all lower slots are decided
  clusterTime @6 :ClusterTime;
  performedBelow @7 :UInt64; # slot_out of the sender's local replica; 0 if unknown, or if the sender cannot take over
  fitness @8 :Fitness;
  stalls @9 :ElectionCount;  # elections that replaced a stalled leader
  takeovers @10 :ElectionCount; # elections that a leader without contact requested
}

struct TakeOver {
  # Leader to leader: start an election. The sender transfers its leadership, or cannot reach the active leader.
  ping @0 :Ping;             # the sender's state; the receiver notes it before it decides, and answers with a Pong
  silence @1 :UInt64;        # milliseconds since the sender's last contact with an active leader
}

struct Heartbeat {
  # Active leader or candidate to acceptors and replicas, every ping interval. Overtakes values.
  ballot @0 :Paxos.Ballot;
  isFit @1 :Bool;            # acceptors should agree to no other election
  transitBytes @2 :UInt64;   # for a replica: the undecided values, and the decisions that it has not acknowledged
}

struct HeartbeatReply {
  # Acceptor to leader, without waiting for the disk.
  acceptor @0 :UInt32;
  ballot @1 :Paxos.Ballot;   # durably promised; a higher one than the leader's preempts the leader
  p1bBytes @2 :UInt64;       # size of the latest p1b, or of the unwritten pvalues that a p1b must wait for
  waitsForDisk @3 :Bool;     # the current write has taken longer than a ping interval
  wallClock @4 :Int64;       # of the acceptor's host, milliseconds since 1970
}

struct AskPreVote {
  # Passive leader to acceptors, before it raises its ballot: do you agree to an election? Only an acceptor that agrees replies.
  node @0 :UInt32;
  number @1 :UInt64;         # repeated in PreVote
  replaces @2 :Paxos.Ballot; # after a TakeOver: agree even if this ballot's leader is fit; otherwise the bottom
}

struct PreVote {
  # Acceptor to leader: this acceptor supports no leader. Promises nothing.
  acceptor @0 :UInt32;
  number @1 :UInt64;
}
