# Failing an operation in place: the message between replicas, and what a replica stores about it.
# explanations/crashing-command.md has the rules.
@0xc4f19a7be3d05286;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("synod::schema");

struct OperationId {
  # Names a command or a whole transaction in the log.
  slot @0 :UInt64;
  request @1 :UInt32;        # index within the batch
  index @2 :UInt32;          # within the request
}

enum InterruptionCause {
  # Why an attempt to perform an operation has ended. If replicas differ, the last one that applies counts.
  crash @0;                  # a fatal signal, or an exception that stops the node
  storage @1;                # the state machine's database has failed, or its disk is full
  damage @2;                 # the database has reported damage, which a bug could cause on all replicas
  memory @3;
  timeLimit @4;
  # The state machine has undone the operation, and its process continues:
  writeTime @5;
  diskSpace @6;
}

struct Failure {
  # An operation that no replica performs, because it has interrupted all of them.
  operation @0 :OperationId;
  cause @1 :InterruptionCause; # determines the error reply
}

struct OperationReport {
  # Replica to all replicas, while it cannot start its next batch alone. A replica that has performed that batch replies with its
  # own report. Sent only under rules 2 and later.
  node @0 :UInt32;           # of the sender
  position @1 :OperationId;  # the sender knows the outcome of each earlier operation
  failures @2 :List(Failure); # before `position`: all those of the latest slot that has any
  stage @3 :Stage;
  cause @4 :InterruptionCause; # after an abstention
  hasPerformed @5 :Bool;     # with `stuck`: the sender's frontier is known, and is past `position`
  enum Stage {
    running @0;              # the sender needs no reply
    following @1;            # it waits until a peer is past the slot of `position`
    stuck @2;                # the operation at `position` has interrupted it, but it cannot abstain
    willing @3;              # likewise, but it will abstain as soon as all replicas are willing
    promised @4 $Cxx.name("abstained"); # it will not be the first to perform that operation, and has stored that
  }
}

struct Promises $Cxx.name("Abstentions") {
  # The content of the file replica.frontier/promises.
  node @0 :UInt32;           # the owner
  forgottenBelow @1 :UInt64; # entries of lower slots may have been dropped
  entries @2 :List(Entry);   # in the order of the log
  struct Entry {
    slot @0 :UInt64;
    request @1 :UInt32;
    index @2 :UInt32;
    cause @3 :InterruptionCause;
    outcome @4 :Outcome;
  }
  enum Outcome {
    unknown @0;
    failed @1;
    performed @2;            # another replica has finished the operation
  }
}

struct FailureHistory {
  # The part of the replicated state that describes the operations that have failed in place.
  latest @0 :List(Failure);  # all those of the latest slot that has any
  count @1 :UInt64;          # since the cluster was created
  command @2 :Text;          # the name of the last one
  logTime @3 :Int64;         # of the last one
}
