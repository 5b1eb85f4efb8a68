# Messages between leaders, for failure detection and leadership transfer.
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
  wasPlanned @4 :Bool;       # the sender became active in a planned election, which does not count as a conflict
}

struct Pong {
  # Leader to leader: the reply to a Ping. A Pong of the active leader restarts the receiver's timeout.
  node @0 :UInt32;
  ballot @1 :Paxos.Ballot;   # the highest ballot that the sender knows
  active @2 :Bool;           # the sender is active and not stalled
  wallClock @3 :Int64;
  hasLeaderContact @4 :Bool; # the sender is not active, but has contact with the leader that it watches
  decidedBelow @5 :UInt64;   # all lower slots are decided
  clusterTime @6 :ClusterTime;
  performedBelow @7 :UInt64; # slot_out of the sender's local replica; 0 if unknown
}

struct TakeOver {
  # Leader to leader: start an election. The sender transfers its leadership, or cannot reach the active leader.
  ping @0 :Ping;             # the sender's state; the receiver notes it before it decides, and answers with a Pong
}
