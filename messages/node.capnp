# Messages between node actors, and between synod-ctl and a node.
@0x8f2f8d7a6b1c4d05;

using Configuration = import "configuration.capnp".Configuration;
using Configurations = import "configuration.capnp".Configurations;
using Facts = import "facts.capnp";
using Log = import "log.capnp";
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("synod::schema");

enum Standing {
  # Whether the roles of a node run, or why the node waits (admission.hpp).
  running @0;
  empty @1;                  # the node has no data
  emptyMayNotBootstrap @2;       # likewise, but it has belonged to a cluster, or neither auto-bootstrap nor synod-ctl init permits one
  unusable @3;               # the data directory is an older copy, is incomplete, or belongs to a removed node
}

struct Hello {
  # Node to node, answered with a Hello. In the first exchange, the nodes check each other. In the second, they accept each other
  # and attach the handles of their roles. Roles therefore see only peers that have passed both checks.
  version @0 :UInt32;        # the newest protocol version that the sender supports (versions.hpp)
  cluster @1 :Text;
  node @2 :Text;
  roles @3 :List(Text);      # role names, in the order of the handles
  refusal @4 :Text;          # why the sender refuses the receiver; empty otherwise
  clusterId @5 :UInt64;      # random, from the bootstrap or a restore; 0 while the sender has no cluster
  sharedSettings @6 :Text;   # the settings that must be equal on all nodes, one per line
  known @7 :Log.KnownNodes;  # the other nodes' data directories, as the sender knows them
  accepts @8 :Bool;          # the sender has checked the receiver's Hello and accepts it; the handles are attached
  id @9 :UInt32;             # of the sender
  host @10 :Text;            # the sender's address, from its cluster file
  port @11 :UInt16;
  joins @12 :Bool;           # the sender is not a member and wants to join
  configurations @13 :Configurations; # the latest configurations that the sender knows
  starts @14 :List(Log.Start); # the sender's latest starts
  record @15 :UInt64;        # the last record of the sender's log that is known to be durable
  rules @16 :UInt16;         # the newest version of the rules that the sender supports
  hasVotedAsCopy @17 :Bool;  # the sender exits because its directory is an older copy, and has already taken part with it
  machineVersion @18 :UInt16; # the newest version of the state machine that the sender supports
  engineVersion @24 :UInt32; # of the sender's state machine (versions.hpp), or 0
  commands @19 :List(Command); # of the sender's state machine
  struct Command {
    description @0 :Text;    # name, arity and kind
    since @1 :UInt16;        # the version of the state machine that introduced the command
  }
  memoryBytes @25 :UInt64;   # the sender's part of the memory (cluster.hpp); 0 if it is unknown, as from release 1.1
  layout @23 :Text;          # the types of the state machine (actors/role/machine/layout.hpp); may be empty
  # A node also returns its Hello for `get_atom`. Only that reply has the following fields.
  standing @20 :Standing;    # unless running, the Hello has only the sender's description and its settings
  health @21 :Health;
  isSelfSufficient @22 :Bool; # the latest configuration needs no data of removed nodes
}

struct LastRecord {
  # Node to its peers, every second while its acceptor's log grows. They store the number, which later reveals an older copy of
  # the sender's data directory.
  node @0 :UInt32;
  record @1 :UInt64;         # number of the last durable record of the log
}

struct Change {
  # synod-ctl to node: a goal. Repeated until it is reached or refused. The node keeps nothing between two repetitions.
  union {
    apply @0 :Configuration; # the nodes of a cluster file, each with the id of the node that answers at its address, or 0
    removeNode @1 :Text;
    moveLeader @2 :Void;     # make the receiver's leader active; does not change the configuration
    raiseVersion @3 :Void;   # use the newest version that all replicas support; does not change the configuration
    bootstrap @7 :Void;      # permit an empty node to bootstrap a cluster with its peers, for a few seconds
    releaseEngine @8 :Void;  # refuse writes, so that replicas can restart with another version of their engine
  }
  isDryRun @4 :Bool;         # with `apply`: only describe the changes
  waitedMs @5 :UInt32;       # the node trusts only reads and signs of life of this period, which lies within the command
  previous @6 :ChangeState;  # the latest reply, from any node
}

struct ChangeState {
  # Node to synod-ctl: the progress of a Change.
  outcome @0 :Outcome;
  text @1 :Text;             # explains the outcome to the operator
  configuration @2 :UInt64;  # number of the latest configuration that was proposed or awaited for this goal, or 0
  rules @3 :UInt16;          # with `machineVersion`: the version that was proposed, or 0
  machineVersion @4 :UInt16;
  lacksNode @5 :Bool;        # the sender of `apply` should ask the nodes of its file for their ids again
  enum Outcome {
    waits @0;
    done @1;
    refused @2;
  }
}

struct Entry {
  # A figure of a role, for people and metrics (status.hpp). Code lists entries, and never looks one up by its name.
  name @0 :Text;
  union {
    number @1 :Int64;
    text @2 :Text;
    flag @3 :Bool;
    histogram @4 :Facts.Histogram;
  }
  isCounter @5 :Bool;        # `number` never falls while the process runs
  unit @6 :Unit;             # of `number`
  help @7 :Text;
  enum Unit {
    none @0;
    bytes @1;
    milliseconds @2;
    microseconds @3;
  }
}

struct Problem {
  # A condition that needs an operator's attention.
  code @0 :Text;             # stable across releases, for alerts
  text @1 :Text;             # what is wrong, and what to do; empty while the condition is absent
}

struct RoleStatus {
  # Role to its node: the role's status, or its data about one slot for synod-ctl explain.
  role @0 :Text;
  entries @1 :List(Entry);
  problems @2 :List(Problem); # all that the role can detect, including absent ones
  machine @3 :RoleStatus;    # only from a replica: the entries of its state machine
  # At most one of the following is set. They form no union, so that each can be read whatever a peer has sent.
  leader @4 :Facts.LeaderFacts;
  acceptor @5 :Facts.AcceptorFacts;
  replica @6 :Facts.ReplicaFacts;
  gateway @7 :Facts.GatewayFacts;
  slot @8 :Facts.SlotFacts;
  interceptor @9 :Facts.InterceptorFacts;
}

struct Health {
  # Node to its HTTP port, its roles and its peers: what the node can serve now, according to its recent probes.
  noReads @0 :Text;          # why the node cannot serve reads; empty if it can
  noWrites @1 :Text;         # why the node cannot serve writes; empty if it can
  hasMajority @2 :Bool;      # a quorum of acceptors answers
  leader @3 :Text;           # name of the node whose leader is active; empty if no heartbeat arrives
  missingSlots @4 :UInt64;   # the decided slots that the replica of this node's clients has not performed
  failuresTolerated @5 :UInt32; # how many more nodes may fail before writes stop
  voters @6 :List(UInt32);   # the acceptors that answer, can vote and are not about to stop
  isStopping @7 :Bool;
  unusableReplicas @8 :List(UInt32); # quarantined, on a lost node, or alone without the leader; a gateway leaves them at once
  stoppingReplicas @9 :List(UInt32); # of other nodes; a gateway leaves them when its commands are answered
  slowReplicas @10 :List(UInt32); # behind, or remote with late probes, while another replica serves
  localReplicaLags @11 :Bool; # a client that has left the local replica should not return now
  isCutOff @12 :Bool;        # the links to a majority of acceptors are lost; the gateway gives up its session and its clients
  isBusy @13 :Bool;          # the node is unready only because answers are late; overload must not move its clients
  lastLeader @14 :UInt32;    # the node of the highest ballot that is known to be adopted, or 0
  round @15 :ProbeRound;     # the round that has just ended; not set in a report between two rounds
  acceptQuorum @16 :UInt8;   # how many acceptors have synced a write when it is acknowledged
  unreadyReason @17 :Text;   # why a role keeps clients away from the node, or empty; Paxos is not affected
  lostNodes @18 :List(UInt32); # with an open but lost link; a replica that catches up does not wait for them
  crashes @19 :UInt32;       # the node's crashes in a row, while it is in a crash loop (crash_count.hpp); otherwise 0
  slotOut @20 :UInt64;       # of this node's replica; 0 if the node has none, or the replica has no state
  condition @21 :Facts.ReplicaCondition; # of that replica
  lagMs @22 :UInt32;         # as in Performed
  workingReplicas @23 :List(UInt32); # their late answers say nothing about their distance
  memorySettings @24 :List(Facts.ReplicaFacts.MemorySetting); # of this node's replica
  leaderBallot @25 :import "paxos.capnp".Ballot; # of `leader`
  raise @26 :RaiseReport;    # only together with `round`; null from release 1.1
  dataBytes @27 :UInt64;     # as in Performed
}

struct RaiseReport {
  # Whether a node agrees that the version rises by itself (automatic_raise.hpp).
  rules @0 :UInt16;          # with `machineVersion`: the version to which this release rises
  machineVersion @1 :UInt16; # 0 for a user's state machine
  waitSeconds @2 :UInt32;    # until the node has run this release for a day
  isHeld @3 :Bool;           # by the option hold-version
  risk @4 :Text;             # why the raise might fail commands that work now; empty if the node has seen no reason
}

struct ReleaseStart {
  # The content of the file release in a data directory.
  rules @0 :UInt16;          # as in RaiseReport
  machineVersion @1 :UInt16;
  incarnation @2 :UInt32;    # of the latest start of this release; a gap shows that another release has run
  time @3 :Int64;            # for how many milliseconds the node has run this release; up to an hour behind
  risk @4 :Text;             # as in RaiseReport
}

struct ProbeRound {
  # The time between two probes of a node. Rounds measure silence, because a paused process counts none.
  node @0 :UInt32;
  activeNodes @1 :List(UInt32); # this node, and the nodes from which bytes have arrived
  countsSilence @2 :Bool;    # they include a quorum of acceptors, so the silence of the others is not this node's fault
  maxSilentRounds @3 :UInt32; # a peer is lost after so many silent rounds
  front @4 :UInt64;          # the slot_out of the other serving replicas against which lag is measured, or 0
  contacts @5 :List(UInt32); # the active nodes that have also received bytes from this node, according to their latest report
}

struct LastBackup {
  # The content of the file last-backup in a data directory.
  time @0 :Int64;            # milliseconds since 1970
}

struct StoredValue {
  # The content of the file ROLE/NAME, for a role's `stored` value (stored.hpp), and of a `record_file` (storage_files.hpp).
  bytes @0 :Data;            # in the encoding of state machines; a stored value is a pair of its type's layout and its bytes
}

struct ExportCheckpoint {
  # The content of the file NAME.checkpoint next to a role's export file (export_file.hpp).
  bytes @0 :UInt64;          # the size of the export file after its last complete append
  tailHash @1 :UInt64;       # XXH3 of the last 256 of these bytes; recognizes the file
  position @2 :import "client.capnp".Position; # of the last exported notification
}

struct Crashes {
  # The content of the file crashes in a data directory.
  count @0 :UInt32;          # the crashes in a row, if the process that wrote this is gone now
}

struct NodeStatus {
  # Node to synod-ctl, its HTTP port or its gateway: the reply to status or explain.
  node @0 :Text;
  version @1 :Text;
  roles @2 :List(RoleStatus);
  connections @3 :List(Connection);
  struct Connection {
    node @0 :Text;
    up @1 :Bool;
    problem @2 :Text;        # why the connection was refused
    failure @3 :Text;        # why the latest attempt has reached no process; may be empty
    joiner @4 :Text;         # the node's name, if it is connected and wants to become a member; null before release 1.2
    hasCaughtUp @5 :Bool;    # with `joiner`: its replica does not delay that change
  }
  residentBytes @4 :UInt64;  # memory of the node's process; 0: not known
  uptimeMs @5 :UInt64;
  credentials @6 :List(Credential);
  struct Credential {
    option @0 :Text;         # secret-file; for a node with a port for clients also users-file and resp-tls
    id @1 :Text;             # describes what is in use and must be equal on all nodes; "none" if the option is not set
    reloadFailure @2 :Text;  # why the present files are not in use; empty otherwise
    expiry @3 :Text;         # describes a certificate in use that is invalid or expires soon; empty otherwise
    validUntil @4 :Int64;    # of the certificate in use, in seconds since 1970; 0 for other options
  }
  id @7 :UInt32;
  problems @8 :List(Problem); # the present problems that the node knows by itself, including those of its roles
  own @9 :List(RoleStatus);  # the entries of the node actor and of the process
  health @10 :Health;
  members @11 :Configuration; # the latest configuration
  standing @12 :Standing;    # unless running, the status has no roles, connections and members
  waitsFor @13 :List(Text);  # names of the nodes for which a node without roles waits
  replacements @14 :List(Replacement); # only from a member with a replica
  struct Replacement {
    node @0 :Text;           # a disconnected member, under whose name a new node has joined
    needsOperator @1 :Bool;  # the problem not-replaced has the cause; otherwise the replacement is in progress
    text @2 :Text;           # of the problem
  }
  clientRoles @15 :List(Text); # the roles of the node's program that need a port, also if this node does not run them
  membersFrom @16 :UInt64;   # the first slot to which `members` applies
  peerMemory @17 :List(Facts.ReplicaFacts.MemorySetting); # those of the connected replicas on other nodes
  isRestored @18 :Bool;      # a restore has created the cluster, which still has only one acceptor
  preferredLeader @19 :Text; # according to the node's cluster file; empty: none; null without roles
  preferenceDelay @20 :Text; # why this node is preferred and does not take over, as in "lacks contact with a member"; may be empty
  raiseOutlook @21 :Text;    # when the version rises by itself, or why it does not; empty if it is the newest one
  polled @22 :List(Polled);  # only from a node without roles: the nodes that have answered its latest poll
  struct Polled {
    node @0 :Text;
    standing @1 :Standing;
  }
}
