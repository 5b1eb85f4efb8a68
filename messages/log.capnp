# Records on disk. An accepted pvalue is logged as the unchanged Pvalue message (paxos.capnp).
@0x9c55a9f3d46e7b21;

using Configurations = import "configuration.capnp".Configurations;
using Cxx = import "/capnp/c++.capnp";
using Paxos = import "paxos.capnp";
$Cxx.namespace("synod::schema");

struct Promise {
  # The acceptor's ballot, when a p1a raised it.
  ballot @0 :Paxos.Ballot;
}

struct Truncation {
  # Log truncation: the acceptor has dropped all slots below `firstKept`.
  firstKept @0 :UInt64;
}

struct SegmentStart {
  # The first record of each log segment.
  formatVersion @0 :UInt32;
  cluster @1 :Text;
  node @2 :Text;
  segment @3 :UInt64;
  size @4 :UInt64;           # of the file, in bytes; fixed when the segment starts
  token @5 :UInt64;          # random id of the log; seeds the checksums of all records except SegmentStart
  clusterIdPrefix @6 :UInt32; # the upper half of the cluster's id, because this record must keep its size
}

struct LogExtent {
  # The range of segments that form the log. Stored in a separate file, which is written before the first segment.
  lastSegment @0 :UInt64;    # all segments up to this number exist, but may be unused
  token @1 :UInt64;          # of the log
  firstSegment @2 :UInt64;   # earlier segments may be reused
  mark :group {              # a durable record, and the acceptor's state after it
    record @3 :UInt64;
    segment @4 :UInt64;
    promised @5 :Paxos.Ballot;
    highestSlot @6 :UInt64;
    firstKept @7 :UInt64;
    doubt @8 :Paxos.Doubt;   # outlives the segments with the damage
  }
}

struct Identity {
  # Identifies a data directory and its owner.
  formatVersion @0 :UInt32;
  cluster @1 :Text;
  node @2 :Text;
  id @3 :UInt32;             # the random id of the node, and so of this directory; used in votes, ballots and messages
  clusterId @4 :UInt64;      # 0 until the node has bootstrapped or found its cluster; never changes afterwards
  requiredEntries @5 :List(Text); # the directory's entries at the last start; the directory is incomplete if one is missing
  sharedSettings @6 :Text;   # one per line
  state @7 :State;
  enum State {
    empty @0;                # no role has run with this id
    inUse @1;
    olderCopy @2;            # a member knows a later state of this directory
    moving @3;               # `id` is new, and `requiredEntries` are being moved into the directory previous
  }
}

struct KnownNodes {
  # The data directories of other nodes, as reported by those nodes or by their peers.
  nodes @0 :List(Known);
  struct Known {
    node @0 :Text;           # the name, for messages; a later node may have the same name
    start @1 :UInt64;        # number of the latest start in which the writer has accepted that node; 0: none
    record @2 :UInt64;       # the last record of the node's log that is known to be durable since then
    id @3 :UInt32;
    reported @4 :Start;      # the latest other start in which a third node has accepted it, with its last durable record
    hasVotedAsCopy @5 :Bool; # an older copy of the directory has taken part in the protocol
    address @6 :UInt64;      # XXH3 of the "HOST:PORT" that the node announced in `start`; 0: unknown
  }
}

struct KnownConfigurations {
  # The decided configurations that a node knows.
  initial @0 :Configurations; # the initial configuration; empty if this node joined later
  last @1 :Configurations;   # the latest configurations
  left @2 :Bool;             # the node was removed and has shut down
  isRestored @3 :Bool;       # synod-ctl restore has created this directory, and no second acceptor has become a member
  clusterId @4 :UInt64;      # must equal that of the Identity
}

struct Incarnation {
  # Counts the starts of this node.
  number @0 :UInt32;
  starts @1 :List(Start);    # the latest starts in order, padded with zeros to keep the file size constant
}

struct Start {
  # One start of a node. Other nodes detect an older copy of the data directory because it lacks the latest starts.
  number @0 :UInt64;         # the incarnation in the upper half, random in the lower half
  record @1 :UInt64;         # the last record of the acceptor's log at this start
}
