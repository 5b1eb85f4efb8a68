# The parts of a RoleStatus (node.capnp) that code reads: synod-ctl, the web UI and other gateways.
@0xa41c7be2905d63f8;

using Cxx = import "/capnp/c++.capnp";
using Paxos = import "paxos.capnp";
$Cxx.namespace("synod::schema");

struct Histogram {
  counts @0 :List(UInt64);   # for each bucket of latency_histogram; not cumulative
  sumNs @1 :UInt64;
}

struct LeaderFacts {
  state @0 :State;
  ballot @1 :Paxos.Ballot;   # the latest ballot of this leader
  watched @2 :Paxos.Ballot;  # set if another leader seems to be active
  lacksMajority @3 :Bool;    # the leader is active, but no majority of acceptors answers
  lease @4 :LeaseState;
  decidedBelow @5 :UInt64;   # all lower slots are known to be decided
  proposals @6 :UInt64;      # slots with a running commander
  blockedSlot @7 :UInt64;    # phase 1 waits for this slot, because damaged logs may have lost its value; or 0
  enum State {
    passive @0;
    candidate @1;
    active @2;
  }
  enum LeaseState {
    off @0;
    notHeld @1;
    held @2;
  }
}

struct AcceptorFacts {
  ballot @0 :Paxos.Ballot;   # the highest promised ballot
  highestSlot @1 :UInt64;    # with a durable pvalue
  decidedBelow @2 :UInt64;   # all lower slots are known to be decided
  firstKept @3 :UInt64;      # all lower slots were truncated
  logBytes @4 :UInt64;
  awaitedReplicas @5 :List(UInt32); # their missing snapshots prevent log truncation
  doubtedSlot @6 :UInt64;    # the log is damaged, and may have lost votes up to this slot; or 0
  syncUs @7 :UInt64;         # how long a write to the log takes at present; 0 until the first measurement
}

enum ReplicaCondition {
  # The last one that applies counts. A replica *serves* while it is current or working.
  current @0;
  working @1;                # commands wait for a long command, a snapshot or large values in transit
  behind @2;                 # it needs a snapshot, or has lagged too far and has not caught up since
  stalled @3;                # a blocking call of the state machine does not return, or the replica is stuck at an operation
  loading @4;                # it loads a snapshot, so its slot_out says nothing about its progress
  quarantined @5;            # its state differs from that of a majority
}

struct ReplicaFacts {
  slotOut @0 :UInt64;
  durableBelow @1 :UInt64;   # all lower slots are in two snapshots
  snapshotBytes @2 :UInt64;  # on disk
  commandsPerformed @3 :UInt64;
  sessions @4 :UInt64;       # open sessions in the whole cluster
  version @5 :Version;       # in use
  newestVersion @6 :Version; # that the replica's release supports
  comparison :group {
    slot @7 :UInt64;         # slot_out of the latest comparison of states
    isRunning @8 :Bool;      # the snapshot for that comparison is in progress
    digestSlot @9 :UInt64;   # slot_out of the latest digest; 0: the replica has no digest
    digest @10 :UInt64;
    format @11 :UInt64;      # only digests of the same format are compared
    isDisputed @12 :Bool;    # digests differ, and none has a majority
    isQuarantined @13 :Bool; # a majority had another digest
  }
  memorySettings @14 :List(MemorySetting); # empty if the memory limit is unknown
  latestSnapshot @15 :UInt64; # its slot_out; 0 without a snapshot
  condition @16 :ReplicaCondition;
  engineChoice @17 :UInt32;  # with `engineVersion`: the engine_choice in use (versions.hpp)
  engineVersion @18 :UInt32; # before the first choice, the replica's own version
  lastInterrupted :group {
    command @19 :Text;       # the name of the latest operation that has failed in place; empty if there is none
    logTime @20 :Int64;      # of that failure, in milliseconds since 1970
  }
  lacksHashKey @21 :Bool;    # the state machine wants a hash_key, but the cluster has started without one
  struct MemorySetting {
    name @0 :Text;           # of a replicated setting of the state machine
    bytes @1 :UInt64;        # its present value
    maxBytes @2 :UInt64;     # the highest value for which this node has the memory
    node @3 :Text;           # only in NodeStatus.peerMemory: the name of that node
  }
  struct Version {
    rules @0 :UInt16;        # see versions.hpp
    machineVersion @1 :UInt16;
  }
}

struct GatewayFacts {
  host @0 :Text;             # with `port`: the address that SENTINEL gives to clients
  port @1 :UInt16;
  listeningPort @2 :UInt16;
  canBeMaster @3 :Bool;      # SENTINEL may name this gateway
  clients @4 :UInt64;
  commands @5 :UInt64;       # passed to a replica
  commandsTimedOut @6 :UInt64;
  commandsWaiting @7 :UInt64;
  writeDurations @8 :Histogram;
  isMaster @9 :Bool;         # unused
  sentinelHost @10 :Text;    # with `sentinelPort`: the node's `sentinel` address; empty if it has none
  sentinelPort @11 :UInt16;
  appointment @12 :Appointment; # the latest one that the gateway knows
  trustsMaster @13 :Bool;    # the appointed gateway answers, and can be the master
  session @14 :UInt64;       # of this gateway; 0 without one, and from release 1.1
  struct Appointment {
    term @0 :UInt64;         # a higher term replaces a lower one; 0 if the gateway knows no master
    node @1 :UInt32;
    host @2 :Text;           # with `port`: the master's address for clients
    port @3 :UInt16;
  }
}

struct SlotFacts {
  # A role's data about one slot. Each role fills its own group. Times are milliseconds since 1970, or 0 if unknown.
  ballot @0 :Paxos.Ballot;   # set if the role has proposed, accepted or performed a pvalue
  proposer @1 :UInt32;       # of that pvalue; 0 if unknown
  value @2 :Value;           # of that pvalue; not set if unknown
  leader :group {
    proposedAt @3 :Int64;
    decidedAt @4 :Int64;
  }
  acceptor :group {
    vote @5 :Vote;
    firstKept @6 :UInt64;    # all lower slots were truncated
    lastBallot @7 :Paxos.Ballot; # set if the times of a vote are known, even after truncation
    acceptedAt @8 :Int64;
    durableAt @9 :Int64;
  }
  replica :group {
    slotOut @10 :UInt64;
    receivedAt @11 :Int64;   # of a leader's decision
    performedAt @12 :Int64;
  }
  struct Value {
    requests @0 :UInt32;
    bytes @1 :UInt64;
    commands @2 :Text;       # their names, for people; set only by acceptors
  }
  enum Vote {
    unknown @0;
    none @1;
    notDurable @2;
    durable @3;
    truncated @4;
  }
}

struct InterceptorFacts {
  # A user's role through which the paper's messages of its node pass. Both numbers count messages since the node's start.
  diverted @0 :UInt64;
  passed @1 :UInt64;
  blocks @2 :Bool;           # for some seconds, it has passed no message of some kind
}
