# Messages between leaders (for their scouts and commanders) and acceptors.
@0xb7d0c6a1f2e34851;

using Cxx = import "/capnp/c++.capnp";
using Client = import "client.capnp";
$Cxx.namespace("synod::schema");

struct Ballot {
  # <round, leader id>, ordered lexicographically; all zero is the bottom, below every ballot.
  round @0 :UInt64;
  leader @1 :UInt32;         # the id of the leader's node
  incarnation @2 :UInt32;    # counts the starts of that node, from 1; durable, so that no ballot is used twice (C1)
}

struct Batch {
  # The value of one slot: requests that are performed in order, in one step. An empty batch is a no-op.
  time @0 :Int64;            # log time, in milliseconds since 1970; 0 leaves the log time unchanged
  requests @1 :List(Client.Request);
  rules @2 :UInt16;          # version of the rules for performing commands (versions.hpp); 0 in a leader's no-op
  lost @3 :Bool;             # no surviving log had a value for this slot (synod-ctl restore --past-gaps)
  failed @4 :Bool;           # all commands count as failed (synod-ctl restore --fail-slot)
  machineVersion @5 :UInt16; # version of the state machine; 0 means 1. A version above the one in use raises that one.
  comparison @6 :Comparison; # replicas take a snapshot after this batch, and compare digests of it
  engineChoice @7 :UInt32;   # with `engineVersion`: an engine_choice (versions.hpp), which applies if it is a later one
  engineVersion @8 :UInt32;
  hashKeyLow @9 :UInt64;     # with `hashKeyHigh`: the cluster's hash_key (hash_key.hpp); counts only while the cluster awaits one
  hashKeyHigh @10 :UInt64;
  memoryBytes @11 :UInt64;   # of the smallest voting replica, while a restored cluster gets its members; otherwise 0
  era @12 :UInt64;           # from rules 3 on: the proposer's cluster id while the state has another era (notification_log.hpp); or 0
  enum Comparison {
    none @0;
    routine @1;
    requested @2;            # by synod-ctl compare-states
  }
}

struct Pvalue {
  # <ballot, slot, value>. The same block of memory serves as proposal, p2a, log record and decision.
  ballot @0 :Ballot;
  slot @1 :UInt64;
  decidedBelow @2 :UInt64;   # all lower slots were decided when the pvalue was built
  value @3 :Batch;
  configuration @4 :UInt64;  # number of the configuration that applies to the slot
  proposer @5 :UInt32;       # the node whose replica proposed the value, or whose leader proposed the no-op
}

struct Doubt {
  # An acceptor's log is damaged. Each lost vote had at most this slot and at most this ballot (D1).
  ballot @0 :Ballot;
  slot @1 :UInt64;           # 0: no vote is lost
}

struct P1a {
  # Scout to acceptor: promise to accept nothing below `ballot`, and report the accepted pvalues from `firstSlot` on.
  ballot @0 :Ballot;
  scout @1 :UInt64;          # identifies the scout; repeated in P1b
  firstSlot @2 :UInt64;
  endSlot @3 :UInt64;        # exclusive; 0 means unlimited
}

struct P1b {
  # Acceptor to leader: the promised ballot, and one chunk of the accepted pvalues of about 1 MiB at most.
  acceptor @0 :UInt32;
  ballot @1 :Ballot;
  scout @2 :UInt64;
  firstSlot @3 :UInt64;      # the chunk covers slots from here ...
  nextSlot @4 :UInt64;       # ... up to, not including, this one; 0: this chunk is the last
  decidedBelow @5 :UInt64;   # the acceptor knows that every slot below is decided
  pvalues @6 :List(Data);    # each an encoded Pvalue, one per slot, the one with the highest ballot
  wallClock @7 :Int64;       # like that of HeartbeatReply, for leaders of release 1.1
  firstKept @8 :UInt64;      # lower slots are decided and truncated, so their pvalues are not reported
  full @9 :Bool;             # as in P2b
  doubt @10 :Doubt;          # `pvalues` may lack these votes
}

struct AskLease {
  # Active leader to acceptors, periodically: promise no ballot of another node for the duration of a lease.
  ballot @0 :Ballot;         # the active ballot
  requestedAt @1 :Int64;     # send time on the leader's boot clock, in nanoseconds; repeated in Lease
  releases @2 :Bool;         # releases the lease of this ballot and of the sender's earlier ballots
}

struct Lease {
  # Acceptor to leader: grants the lease for the duration in the cluster file, unless `waitingBallot` is set.
  acceptor @0 :UInt32;
  ballot @1 :Ballot;         # the leader's ballot, which the acceptor has durably promised
  requestedAt @2 :Int64;
  waitingBallot @3 :Ballot;  # if not the bottom: this ballot waits for the lease to expire, so the lease is not renewed
}

struct P2b {
  # Acceptor to leader: `slots` were durably accepted under `ballot`. A ballot higher than the leader's preempts the leader.
  # Otherwise, a P2b without slots is not a vote: the acceptor declines for lack of disk space, or only reports `full`.
  acceptor @0 :UInt32;
  ballot @1 :Ballot;
  slots @2 :List(UInt64);    # all slots that one sync made durable
  ackOffset @3 :UInt64;      # flow control: the highest ack offset received from this leader, or 0
  wallClock @4 :Int64;       # like that of HeartbeatReply, for leaders of release 1.1
  full @5 :Bool;             # free disk space is below the reserve, so the leader should send no new slots
}

struct Envelope {
  # Interceptor to interceptor, with a Pvalue: pass this p2a or decision on, in the name of the leader of its ballot.
  isDecision @0 :Bool;       # otherwise a p2a
  to @1 :UInt32;             # the node of the acceptor or replica
  ackOffset @2 :UInt64;      # for the flow control between the leader and that role
  hops @3 :UInt8;            # the links that the message has crossed, including this one
  sender @4 :UInt32;         # the node at the start of this link
  sentAtMs @5 :UInt64;       # by the monotonic clock of that node
}

struct SlowRelay {
  # Interceptor to all interceptors: the envelopes of this node arrive late, so give it no values to pass on (slow_relays.hpp).
  node @0 :UInt32;
}
