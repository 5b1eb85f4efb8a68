# Messages that a replica exchanges with leaders, acceptors and other replicas.
@0xd2a6c1d09f6b4e13;

using Configurations = import "configuration.capnp".Configurations;
using Cxx = import "/capnp/c++.capnp";
using Facts = import "facts.capnp";
using Leadership = import "leadership.capnp";
using Paxos = import "paxos.capnp";
$Cxx.namespace("synod::schema");

struct Leading {
  # Active leader to every replica, after the election and every ping interval. Travels after the decisions that it reports.
  ballot @0 :Paxos.Ballot;
  decidedBelow @1 :UInt64;   # the leader knows that every slot below is decided
  freeSlot @2 :UInt64;       # the first slot after all slots that the leader has proposed or knows to be decided
  clusterTime @3 :Leadership.ClusterTime;
  full @4 :List(UInt32);     # acceptors whose full disks prevent a quorum; replicas refuse new requests unless this is empty
  proposer @5 :UInt32;       # the replica to which the others forward requests, unless it is that of the leader's node; or else 0
  awaitsAcceptor @6 :Bool;   # the leader's node was restored, and its cluster file names further acceptors
}

struct Received {
  # Flow control: acknowledges messages to their sender.
  node @0 :UInt32;           # the acknowledging node; 0 for a client or a learner
  ackOffset @1 :UInt64;      # the highest ack offset received
}

struct DecideAgain {
  # Replica to leader: decide [firstSlot, endSlot) again, because the replica cannot learn the values from acceptors.
  # A leader sends it to its successor for the slots that an acceptor may lack (missing_votes.hpp).
  firstSlot @0 :UInt64;
  endSlot @1 :UInt64;
}

struct Performed {
  # Replica to leaders, to its node and to the sender of a probe: its progress, and the configurations that it knows.
  node @0 :UInt32;           # of the replica
  below @1 :UInt64;          # the replica has performed all lower slots
  configurations @2 :Configurations; # covers at least the slots [below, below + WINDOW)
  missing @3 :UInt64;        # number of further slots that are known to be decided
  rules @4 :UInt16;          # the version in use (versions.hpp); both parts are 0 while the replica knows none
  machineVersion @5 :UInt16;
  hasLeader @6 :Bool;        # the active leader's heartbeats arrive
  leader @7 :UInt32;         # the node of that leader
  condition @8 :Facts.ReplicaCondition;
  disksAreFull @9 :Bool;     # the replica refuses writes, because the leader reports full disks
  machineIsFull @10 :Bool;   # the state machine refuses commands that add data
  lagMs @11 :UInt32;         # the time since the front has passed `below`; the highest value if that is unknown
  loadedPercent @12 :UInt8;  # of the snapshot that the replica is loading; `below` is 0 meanwhile
  awaitsAcceptor @13 :Bool;  # the replica refuses writes, because the restored cluster has only one acceptor
  engineChoice @14 :UInt32;  # with `engineVersion`: the engine_choice in use (versions.hpp)
  engineVersion @15 :UInt32;
  memorySettings @16 :List(Facts.ReplicaFacts.MemorySetting); # up to a second old
  leaderBallot @17 :import "paxos.capnp".Ballot; # of `leader`
  raiseRisk @18 :Text;       # why the newest version might fail commands that work now; usually empty
  dataBytes @19 :UInt64;     # the size of the state in memory, up to a second old; 0 if it is unknown
}

struct Raise {
  # Node to its replica, which forwards it to the proposing replica: give the next batch this version.
  rules @0 :UInt16;
  machineVersion @1 :UInt16;
  configuration @2 :UInt64;  # number of the configuration whose replicas all support the version
  engineChoice @3 :UInt32;   # with `engineVersion`: the next engine_choice (versions.hpp), or 0
  engineVersion @4 :UInt32;
}

struct Compare {
  # synod-ctl to a replica, through its node, and on to the proposing replica: mark the next batch for a comparison of states.
  above @0 :UInt64;          # a comparison at a higher slot_out makes another one unnecessary
}

struct RepairLog {
  # Acceptor with a damaged log to a replica, in reply to Durable: new snapshots are needed to truncate the doubted slots.
  # The replica requests a comparison, because every replica then writes a snapshot.
  above @0 :UInt64;          # snapshots at a higher slot_out make further ones unnecessary
}

struct StateDigest {
  # Replica to all replicas: the digest of its state at its latest comparison. Also the content of the file replica/digest.
  node @0 :UInt32;           # of the replica
  slotOut @1 :UInt64;        # the digest covers all lower slots; 0: the replica has no digest
  format @2 :UInt64;         # of the snapshot; only digests of the same format are compared
  digest @3 :UInt64;
  quarantined @4 :Bool;      # a majority of all replicas had another digest
  failedWrites @5 :FailedWrites; # not stored
  conversion @6 :Conversion; # not stored
  enum Conversion {
    # Replicas convert the files of their databases one after the other (conversion_turns.hpp).
    none @0;
    wanted @1;               # the replica waits for its turn
    unavailable @2;          # the replica converts, loads or catches up, so no other one may start
  }
}

struct FailedWrites {
  # The writes for which a replica's state machine has thrown an exception, by second of log time.
  firstSecond @0 :Int64;     # the replica does not know the earlier seconds
  lastSecond @1 :Int64;      # further slots may belong to this second
  slotOut @2 :UInt64;        # the counts cover the lower slots
  counts @3 :List(Count);    # only for seconds with failures
  struct Count {
    second @0 :Int64;
    sum @1 :UInt64;          # each write adds a hash of its slot
  }
}

struct AskHighest {
  # Replica to acceptor: requests the highest accepted slot. One round serves all waiting reads. Nodes send it as a probe.
  round @0 :UInt64;
}

struct Highest {
  # Acceptor to replica: the highest slot it accepted durably; 0: none.
  acceptor @0 :UInt32;
  round @1 :UInt64;
  slot @2 :UInt64;
  cannotVote @3 :Bool;       # the acceptor's disk is full or does not complete a write
}

struct Leased {
  # Leader to the local replica: reads need not ask acceptors before `until`. Replaces the previous Leased.
  until @0 :Int64;           # expiry on environment::boot_clock, in nanoseconds; 0 if there is no lease
  freeSlot @1 :UInt64;       # reads must wait until all lower slots are performed
  configuration @2 :UInt64;  # number of the latest configuration that promised the leader's ballot
}

enum ReplyKind {
  # The answer to a reminder has the type of the large reply, so that it travels after that reply.
  content @0;
  nothingPending @1;         # a reply that has not arrived before this answer is lost
  waitsForDisk @2;
}

struct Learn {
  # Replica to acceptor: report the accepted slots from `firstSlot` on, without making a promise. A value is chosen if a quorum
  # reports the same ballot for its slot.
  firstSlot @0 :UInt64;
  withValues @1 :Bool;       # false requests only the ballots
  number @2 :UInt64;         # of the request; the reply returns it
  maxBytes @3 :UInt32;       # of the reply, unless a single pvalue is larger
  isReminder @4 :Bool;       # only asks whether the reply to request `number` is still to come
}

struct Accepted {
  slot @0 :UInt64;
  ballot @1 :Paxos.Ballot;
}

struct Learned {
  # Acceptor to replica: the reply to Learn, as one chunk of bounded size.
  acceptor @0 :UInt32;
  firstSlot @1 :UInt64;
  nextSlot @2 :UInt64;       # the chunk covers [firstSlot, nextSlot)
  decidedBelow @3 :UInt64;
  accepted @4 :List(Accepted);
  pvalues @5 :List(Data);    # each an encoded Pvalue, in the order of `accepted`, when values were asked for
  number @6 :UInt64;         # of the request
  firstKept @7 :UInt64;      # lower slots are decided and truncated, so they are not reported
  kind @8 :ReplyKind;        # the answer to a reminder has only `acceptor` and `number`
}

struct Durable {
  # Replica to every acceptor: reports durable snapshots, which allow log truncation (PMMC section 4.2).
  # Its node passes the report on to all nodes, so that a removed node knows when it may leave.
  node @0 :UInt32;           # of the replica
  below @1 :UInt64;          # a durable snapshot covers all lower slots
  keepFrom @2 :UInt64;       # asks to keep the slots from here on, because the replica will need them to catch up; or 0
  configurations @3 :Configurations; # the latest known configurations, which determine whose reports count
  latest @4 :UInt64;         # slot_out of the latest snapshot, which may exceed `below`; 0 without a snapshot
  cannotSnapshot @5 :Bool;   # the latest attempt to write a snapshot has failed
  databaseBytes @6 :UInt64;  # size of a state on disk, whose retention points take the place of the snapshots; otherwise 0
}

struct AskSnapshot {
  # Lagging replica (or synod-ctl) to replica: requests a stream of snapshot chunks, or extends that stream.
  # A request that does neither is a reminder.
  above @0 :UInt64;          # the sender's slot_out; only a later snapshot is useful
  token @1 :UInt64;          # the snapshot to continue; 0 accepts any snapshot
  offset @2 :UInt64;         # the received bytes of that snapshot; a new stream starts here
  stream @3 :UInt32;         # changes only if a chunk is lost, or if the download restarts
  endOffset @4 :UInt64;      # send the chunks that start below this offset
}

struct SnapshotChunk {
  # The reply to AskSnapshot.
  node @0 :UInt32;           # the sender
  token @1 :UInt64;          # identifies the snapshot; 0 if none is available, so retry later or at another replica
  slotOut @2 :UInt64;        # the snapshot covers all lower slots
  fileBytes @3 :UInt64;      # of the whole snapshot
  offset @4 :UInt64;
  bytes @5 :Data;
  checksum @6 :UInt64;       # XXH3 over the bytes, seeded with token + offset
  stream @7 :UInt32;         # of the request
  kind @8 :ReplyKind;        # the answer to a reminder has no bytes, and its offset is that of the stream's next chunk
  isPreparing @9 :Bool;      # with token 0: the sender exports its database, and `fileBytes` shows the progress; ask it again
}
