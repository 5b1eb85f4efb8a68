# The records of a snapshot file, in this order: head, sessions, notifications, chunks of the state, end.
@0xe3b1f0a97c5d2486;

using Client = import "client.capnp";
using Configurations = import "configuration.capnp".Configurations;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("synod::schema");

struct SnapshotHead {
  # Identifies the snapshot, its cluster and its slot.
  formatVersion @0 :UInt32;
  cluster @1 :Text;
  clusterId @14 :UInt64;     # a restored cluster has the same name, but another id
  stateMachine @2 :Text;     # name of the state machine
  token @3 :UInt64;          # random id of the snapshot; seeds the checksums of all other records
  slotOut @4 :UInt64;        # every slot below was performed
  logTime @5 :Int64;
  sessionsExpiredAt @6 :Int64; # log time of the last check for expired sessions
  configurations @7 :Configurations; # the latest configurations
  commandsFailed @8 :UInt64; # number of commands for which the state machine threw an exception
  rules @9 :UInt16;          # the version in use (versions.hpp); both parts are 0 before the cluster's first batch
  machineVersion @10 :UInt16;
  engineChoice @15 :UInt32;  # with `engineVersion`: the engine_choice in use (versions.hpp)
  engineVersion @16 :UInt32;
  lastDropped @11 :Client.Position; # of the last notification that is not kept
  singletons @12 :List(Singleton);
  struct Singleton {
    name @0 :Data;
    token @1 :Int64;
    renewals @2 :Int64;
    ttlMs @3 :Int64;         # 0: no holder
  }
  mark @13 :Mark;            # set only in the mark of a database, which has no chunks
  struct Mark {
    clusterId @0 :UInt64;    # must match, and is never 0
    olderPoint @1 :UInt64;   # slot_out of the second newest retention point
    newerPoint @2 :UInt64;
    bytesSincePoint @3 :UInt64; # of the values that were performed after the newer point
  }
  failures @17 :import "interruption.capnp".FailureHistory; # not set until an operation has failed in place
  hashKeyLow @18 :UInt64;    # with `hashKeyHigh`: the cluster's hash_key (hash_key.hpp); both are 0 if it has none
  hashKeyHigh @19 :UInt64;
  eras @20 :List(Era);       # in order (notification_log.hpp); not set before the first one
  struct Era {
    firstSlot @0 :UInt64;
    id @1 :UInt64;
  }
}

struct SnapshotSessions {
  # A part of the session table, in any order.
  sessions @0 :List(Session);
  struct Session {
    id @0 :UInt64;
    number @1 :UInt64;       # from the Open request
    nextCid @2 :UInt64;
    used @3 :Int64;          # log time of the last use
    keepResults @4 :Bool;
    results @5 :List(Result);
    isFenced @6 :Bool;       # all further commands are skipped
  }
  struct Result {
    cid @0 :UInt64;
    reply @1 :Client.Reply;
  }
}

struct SnapshotNotifications {
  # A part of the kept notifications, in order.
  packed @0 :Data;           # position.hpp
}

struct SnapshotState {
  # A chunk of the state machine's serialized state. A large chunk spans several records.
  bytes @0 :Data;
  continues @1 :Bool;        # the chunk continues in the next record
}

struct SnapshotEnd {
  # The last record. A snapshot without it is incomplete.
  sessions @0 :UInt64;       # total number of sessions
}
