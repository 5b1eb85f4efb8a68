# Questions that timers repeat instead of large messages (explanations/liveness.md).
@0xe3b58f1c7a9d2046;
using Cxx = import "/capnp/c++.capnp";
using Paxos = import "paxos.capnp";
$Cxx.namespace("synod::schema");

struct PvalueName {
  # The parts of a Pvalue that show whether a role has it, and whether the role would accept it.
  ballot @0 :Paxos.Ballot;
  slot @1 :UInt64;
  configuration @2 :UInt64;
  bytes @3 :UInt32;
  changesMembers @4 :Bool;   # the value is a new configuration
}

struct RequestName {
  # The same for a client's Request.
  number @0 :UInt64;         # the session, or the number of an Open
  firstCid @1 :UInt64;
  count @2 :UInt32;          # of the commands; 0 for an Open
  bytes @3 :UInt32;
}

struct Reminder {
  # Names a message that has had no effect for some time. The reminder travels after that message, in the same lane.
  # The receiver replies with Resend only if the message or its reply is lost, and another copy would help now.
  copy @0 :UInt32;           # changes with each copy of the message, so that the sender can ignore an outdated Resend
  union {
    pvalue @1 :PvalueName;   # a p2a to an acceptor, which repeats its p2b if it has one; or a proposal to a leader
    request @2 :RequestName; # a request that was forwarded to the proposing replica
    p1a @3 :Paxos.P1a;       # here, the reply is the large part
  }
}

struct Resend {
  # The reply to a Reminder: send that message again. Travels after any P1b, so the scout has that reply unless it was lost.
  node @0 :UInt32;           # the sender
  reminder @1 :Reminder;
}

struct AskReceived {
  # Flow control, after a second without an acknowledgement. The receiver treats it as an empty value with this ack offset.
  ackOffset @0 :UInt64;
}
