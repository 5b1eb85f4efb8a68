# Messages between clients (including gateways) and replicas.
@0xa95bd9b76b8d30cf;

using Configuration = import "configuration.capnp".Configuration;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("synod::schema");

struct Operations {
  # A sequence of commands, transactions and other operations, packed as described in operations.hpp. Cap'n Proto lists of
  # arguments would need up to twice the bytes.
  count @0 :UInt32;
  packed @1 :Data;
  lost @2 :Lost;             # the earlier requests that are missing in a log built by synod-ctl restore
  enum Lost {
    nothing @0;
    commands @1;             # earlier commands of the session, which continues with these
    session @2;              # also the request that opened the session
  }
  takesPacked @3 :Bool;      # the client can read replies of the shape `packed`
}

struct Open {
  # Opens a session. While the session exists, repeating the request with the same number returns the same session.
  number @0 :UInt64;         # random, chosen by the client
  keepResults @1 :Bool;      # store recent replies in the replicated state, so that the client can retry at another replica
  replaces @2 :UInt64;       # the client's previous session, or 0. That session is closed in the same step, so that its
                             # commands in flight cannot be performed after commands of the new session.
  skippedFrom @3 :UInt64;    # the cid from which a fence has skipped that session's commands, or 0. The new session repeats
                             # them, so a restore from logs must leave them out.
}

struct Commands {
  # <session, firstCid + i, operation i>: a session's commands with consecutive numbers.
  session @0 :UInt64;
  firstCid @1 :UInt64;       # from 1
  operations @2 :Operations;
}

struct Request {
  # Client to replica, which proposes it in a batch (paxos.capnp) or forwards it to the proposing replica.
  union {
    open @0 :Open;
    commands @1 :Commands;
    configuration @2 :Configuration; # the next configuration; skipped if its number is already used
    close @3 :UInt64;        # closes this session; only replicas request it, when a gateway is silent
  }
  onlyFences @4 :Bool;       # for `close`, from rules 3 on: the session stays open, but all its further commands are skipped
}

struct Alive {
  # Gateway to its replica, in each round of probes: the session is in use. The replica passes it on to the other replicas.
  # A session without `keepResults` needs these messages to stay open.
  node @0 :UInt32;           # of the gateway
  number @1 :UInt64;         # of the gateway's latest Open, or 0; its previous session counts as in use until this one is open
  session @2 :UInt64;        # 0 until the session is open; the replica reports it if this session has ended
  wantsOwners @3 :Bool;      # the gateway's replica sends SessionOwners now, and after each change until the next Alive
  evicted @4 :UInt32;        # the proposing replica closes the sessions of this node's gateway at once; or 0
  closedStreams @5 :List(UInt32); # of Query.streams: the gateway's replica stops their parallel queries, and replies with errors
  repeatedBytes @6 :UInt32;  # of the commands that the gateway is sending again after a fence; they postpone the next fence
  evictedSession @7 :UInt64; # with `evicted`: later sessions stay open, because they may be those of a new process; 0 if unknown
}

struct SessionOwners {
  # Replica to a gateway that looks for Sentinel's next master: the gateways whose commands can still take effect.
  nodes @0 :List(UInt32);    # the gateways with an open session; 0 means sessions that no Alive has named
  slotOut @1 :UInt64;        # of the replica
  leader @2 :UInt32;         # the node of the highest ballot that the replica knows to be adopted, or 0
}

struct Query {
  # Client or gateway to replica: read-only operations, which take no slot.
  number @0 :UInt64;         # chosen by the client; repeated in QueryReplies
  operations @1 :Operations; # commands and versions
  streams @2 :List(UInt32);  # for each command, such as its connection; a client's reads stay in order only within a stream.
                             # Without this list, all operations belong to stream 0.
  first @3 :UInt32;          # index of the first operation that the client awaits; the replica skips earlier ones
}

struct Awaiting {
  # Client to replica: names the first read that the client still awaits. The replica drops this client's earlier reads.
  # A busy replica replies with Busy, so that the client does not take it for dead. Both messages overtake values.
  number @0 :UInt64;         # of a Query
  first @1 :UInt32;          # index of an operation in that query
  bytes @2 :UInt64;          # of the client's unanswered requests and queries, which may still be in transit
}

struct Busy {
  # Replica to client, in reply to Awaiting: keep waiting, because another replica would not be faster.
  delaysWrites @0 :Bool;     # everything waits for decided commands or large values; otherwise only reads wait for their turn
}

struct Probe {
  # Node to replica, to check its readiness. The replica sends Performed at once, and QueryReplies after an empty read.
  number @0 :UInt64;         # repeated in QueryReplies
}

struct Reply {
  # The result of one operation. A gateway translates it into its client's protocol.
  union {
    nil @0 :Void;
    status @1 :Text;
    error @2 :Text;
    integer @3 :Int64;
    bulk @4 :Data;
    array @5 :List(Reply);
    noArray @6 :Void;        # the null array of RESP2: a transaction that was not performed
  }
  shape @7 :Shape;           # what the value means, for protocols with more types; a reader may ignore it
  enum Shape {
    plain @0;
    decimal @1;              # `bulk` is a floating-point number
    set @2;                  # `array` has distinct elements in no particular order
    map @3;                  # `array` has keys and values in turn
    pairs @4;                # the same, but the order matters, and keys may repeat
    nestedMap @5;            # each element of `array` is an array of a key and its value
    boolean @6;              # `integer` is 0 or 1
    bigNumber @7;            # `bulk` is an integer of any size, or `integer` has the bits of a UInt64
    verbatim @8;             # `bulk` is a format of three letters, a colon and a text
    encoded @9;              # `bulk` is a typed result that is too large for arrays; only the library can decode it
    packed @10;              # `bulk` has nested arrays (packed_reply.hpp); from rules 3 on, and only with `takesPacked`
    refusal @11;             # `array` has the error of a std::expected, as a text for Redis clients and as a value
  }
  errorKind @8 :ErrorKind;   # for `error`; the text proves nothing, because a state machine can return any text
  enum ErrorKind {
    unmarked @0;             # the outcome is unknown: the reply was lost, or was kept or sent without its kind
    failed @1;               # the state machine has run the command, and its changes may remain
    refused @2;              # the command has not run
    stale @3;                # the same, because its fencing token is stale
    interrupted @4;          # the operation has failed in place
  }
}

struct Replies {
  # Client actor to the requesting actor: one reply for each operation, in order.
  replies @0 :List(Reply);
}

struct Opened {
  # Replica to client: the result of an Open.
  number @0 :UInt64;         # from the Open
  union {
    session @1 :UInt64;      # the session's id
    refused @2 :Void;        # see `reason`
    tooMany @3 :Void;        # the session limit is reached
    lagging @5 :Void;        # the replica does not serve (ReplicaCondition); try another replica
  }
  reason @4 :Text;           # the error for the client, with its code; empty if the replica's queue is full
  continues @6 :Bool;        # the replaced session was open until this one was opened; false if the replica cannot know
}

struct CommandReplies {
  # Replica to client: replies to commands <session, firstCid + i>, in order.
  session @0 :UInt64;
  firstCid @1 :UInt64;
  replies @2 :List(Reply);
  replyCount @3 :UInt32;     # number of valid entries at the front of `replies`; the rest follows in another message
  sessionEnded @4 :Bool;     # the session is unknown or closed, so no further commands of it will be performed
  refused @5 :Bool;          # the replica did not accept the commands; see `reason`
  ackOffset @6 :UInt64;      # flow control; the client returns it in Received
  reason @7 :Text;           # the error for the client, with its code; empty if the replica's queue is full
  commandTime @8 :UInt16;    # mean microseconds for performing one of the commands; saturates; 0 if short or unknown
  fenced @9 :Bool;           # with `refused`: a fence skips all commands from `firstCid` on, so the next session may repeat them
}

struct QueryReplies {
  # Replica to client: replies to the operations of a query, starting at index `first`. Streams may overtake each other.
  number @0 :UInt64;         # from the Query or Probe
  first @1 :UInt32;
  replies @2 :List(Reply);
  replyCount @3 :UInt32;     # number of valid entries at the front of `replies`; the rest follows in another message
  refused @4 :Bool;          # nothing was read, because too many reads wait at the replica
  ackOffset @5 :UInt64;      # flow control; the client returns it in Received
}

struct Position {
  # A point in the sequence of notifications (position.hpp).
  slot @0 :UInt64;
  index @1 :UInt32;
  checksum @2 :UInt64;
}

struct Subscribe {
  # Client to replica: send the next notifications, once. The subscriber asks again when it wants more.
  number @0 :UInt64;         # chosen by the client; repeated in Notifications
  after @1 :Position;
  continues @2 :Bool;        # false for a subscriber's first request, which is answered at once and only from kept notifications.
                             # A later one waits up to a second for a notification, and may use the replica's buffer.
  isReminder @3 :Bool;       # only asks about the request with this number. The answer is `ahead`, unless that request still waits.
}

struct Notifications {
  # Replica to client: all notifications between `after` and `next`, possibly none.
  number @0 :UInt64;         # from the Subscribe
  after @1 :Position;        # from the Subscribe
  packed @2 :Data;           # in order (position.hpp); about 256 KiB, or one larger notification
  next @3 :Position;         # for the next Subscribe
  outcome @4 :Outcome;
  reason @5 :Text;           # for the last three outcomes
  enum Outcome {
    delivered @0;
    ahead @1;                # the replica has not performed the slot of `after`; ask again
    truncated @2;            # notifications after `after` are no longer kept
    unknown @3;              # `after` belongs to another history
    refused @4;              # too many subscribers wait
  }
}
