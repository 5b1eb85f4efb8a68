/*
 * The replacement of a wiped node (config/manual/explanations/healing.md), together with log truncation.
 *
 * Each node has an acceptor and a replica. D is the new id on C's host, and slot 1 may decide that D replaces C.
 * A node may be wiped at any moment, but only one node that is still needed. C is needed until two of A, B and D have reported
 * a snapshot of the old configuration's slots. C may also run until then, as it does when an operator replaces it.
 *
 * Invariants: A4, C2, R1, and durable writes: each chosen slot is in a surviving snapshot, or a surviving quorum can recover it.
 * Bounds: four nodes, one change, two wipes and a WINDOW of 1. B is never wiped, and only B truncates its log.
 * One search has two ballots and two slots. Another has three ballots and one slot.
 * Abstractions, in addition to those of common.pml:
 * - Leaders and proposals are those of reconfiguration.pml. A p1b has one chunk, and a truncation is durable at once.
 * - Ballot 1 belongs to the old configuration. It needs no scout, because no lower ballot exists.
 * - A replica has one snapshot, which counts for truncation too. The report of a wiped node remains in effect.
 * - Only a replica with a state reports. The report of a replica that loads a snapshot allows no truncation.
 * - The conditions under which members wait are left out, because a replacement must be safe at any time.
 */

#ifndef BALLOTS
#define BALLOTS 2
#endif
#ifndef SLOTS
#define SLOTS 2
#endif
#include "common.pml"

mtype = {
  /* bugs */
  KEEPS_ID,                /* a wiped node votes again under its old id */
  KEEPS_ID_AFTER_CATCH_UP, /* the same, but the node first learns which slots are decided */
  COUNTS_BY_NAME,          /* a scout counts the promise of D as that of C */
  ONE_SNAPSHOT,            /* one snapshot suffices for truncation */
  TRUNCATION_COUNTS_OLD,   /* an acceptor keeps the report of the removed replica */
  DONE_WITHOUT_SNAPSHOTS,  /* C is released as soon as the change is decided */
  DONE_COUNTS_OLD,         /* the snapshot of C counts for its own release */
  /* goals */
  REPLACES_WIPED_NODE,     /* A and B choose the change after C was wiped */
  SURVIVES_SECOND_WIPE,    /* B and D choose a value after A and C were wiped */
  ONLY_NEW_NODE_HAS_IT     /* a slot survives only in the snapshot of D */
};

#define OLD ABC
#define NEW ABD
#define NEW_FROM 2
#define is_changed (chosen(1) == CHANGE)

/* The latest configuration of a replica. With a WINDOW of 1, it applies to the replica's slot_out. */
#define latest_at(slot_out) ((slot_out) >= NEW_FROM && is_changed -> NEW : OLD)
#define configuration_of(s, latest) ((s) >= NEW_FROM -> (latest) : OLD)

typedef Node {
  byte ballot;
  byte first_kept = 1;
  byte accepted[SLOTS + 1]; /* the ballot of each slot's pvalue */
  byte snapshot = 1         /* the slot_out that the replica has reported */
}
Node node[4];
byte wiped; /* a set */

/* The set of nodes whose field meets the condition. */
#define nodes_with(field, condition)                                 \
  ((node[A].field condition) << A | (node[B].field condition) << B | \
   (node[C].field condition) << C | (node[D].field condition) << D)
#define snapshots_below(slot) nodes_with(snapshot, >= (slot))

#define answers(a) (!has(wiped, a) || bug(KEEPS_ID) || bug(KEEPS_ID_AFTER_CATCH_UP))

/* -- snapshots, truncation and wipes --------------------------------------- */

/*
 * log_truncation::first_kept counts the replicas of the latest configuration that the acceptor knows.
 * Each report carries its sender's configurations, so the acceptor knows at least the one at the reported slot.
 */
#define may_keep_from(slot)                                                                                      \
  (is_quorum(snapshots_below(slot), latest_at(slot)) || (is_changed && is_quorum(snapshots_below(slot), NEW)) || \
   (bug(TRUNCATION_COUNTS_OLD) && is_quorum(snapshots_below(slot), OLD)) || (bug(ONE_SNAPSHOT) && snapshots_below(slot) != 0))

/* membership::is_self_sufficient */
#define is_old_node_released                                                                  \
  (is_changed && (is_quorum(snapshots_below(NEW_FROM), NEW) || bug(DONE_WITHOUT_SNAPSHOTS) || \
                  (bug(DONE_COUNTS_OLD) && is_quorum(snapshots_below(NEW_FROM), OLD))))
#define needed_nodes (is_old_node_released -> NEW : OLD | NEW)

proctype host(byte n) {
end:
  do
  :: d_step { /* the replica writes or fetches a snapshot */
       !has(wiped, n) && node[n].snapshot <= SLOTS && is_chosen(node[n].snapshot) ->
       node[n].snapshot++
     }
  :: d_step { /* the acceptor truncates its log */
       n == B && node[n].first_kept <= SLOTS && may_keep_from(node[n].first_kept + 1) ->
       node[n].accepted[node[n].first_kept] = NONE;
       node[n].first_kept++
     }
  :: d_step { /* the wipe */
       n != B && !has(wiped, n) && size((wiped | only(n)) & needed_nodes) <= 1 ->
       wiped = wiped | only(n);
       node[n].ballot = NONE;
       node[n].first_kept = 1;
       for (i : 1 .. SLOTS) {
         node[n].accepted[i] = NONE;
         node[n].first_kept = (bug(KEEPS_ID_AFTER_CATCH_UP) && is_chosen_below(i + 1) -> i + 1 : node[n].first_kept)
       }
       skip
     }
  od
}

/* -- durability ------------------------------------------------------------ */

#define surviving_snapshots(s) (snapshots_below((s) + 1) & ~wiped)
#define surviving_logs(s) (nodes_with(first_kept, <= (s)) & ~wiped)
#define survives(s) (!is_chosen(s) || surviving_snapshots(s) != 0 || is_quorum(surviving_logs(s), latest_at(s)))

proctype observer() {
end:
  do
  :: d_step {
       invariant(durable, survives(1) && survives(SLOTS));
       goal(ONLY_NEW_NODE_HAS_IT, surviving_snapshots(1) == only(D) && (surviving_logs(1) & OLD) == 0)
     }
  od
}

/* -- acceptors ------------------------------------------------------------- */

#define counted_as(a) (bug(COUNTS_BY_NAME) && a == D && latest == OLD -> C : a)

inline on_p1a(a) {
  d_step {
    has(configuration_of(first_slot, latest) | latest, counted_as(a)) && !has(promised, counted_as(a)) &&
    answers(a) && b >= node[a].ballot ->
    node[a].ballot = b;
    promised = promised | only(counted_as(a));
    decided_below = max(decided_below, node[a].first_kept);
    for (i : 1 .. SLOTS) {
      pmax[i] = (i < decided_below -> NONE : max(pmax[i], node[a].accepted[i]))
    }
    skip
  }
}

inline on_p2a(a) {
  d_step {
    has(p2a(b, s).configuration, a) && answers(a) && b >= node[a].ballot &&
    (s < node[a].first_kept -> !has(p2a(b, s).votes, a) : node[a].accepted[s] != b) ->
    node[a].ballot = b;
    node[a].accepted[s] = (s < node[a].first_kept -> NONE : b);
    goal(REPLACES_WIPED_NODE, has(wiped, C) && p2a(b, s).value == CHANGE && a == B && completes_quorum(A));
    goal(SURVIVES_SECOND_WIPE, wiped == (only(A) | only(C)) && a == D && completes_quorum(B));
    count_vote(a)
  }
}

proctype commander(byte b, s) {
end:
  do
  :: on_p2a(A) :: on_p2a(B) :: on_p2a(C) :: on_p2a(D)
  od
}

/* -- leaders --------------------------------------------------------------- */

hidden byte acceptors;

inline start_election(slot_out) {
  atomic {
    b > 1 && is_chosen_below(slot_out) ->
    first_slot = slot_out;
    decided_below = slot_out;
    if
    :: latest = OLD
    :: is_changed -> latest = NEW
    fi
  }
}

/* The leader proposes a slot only if it knows the slot's configuration, whose quorum has then promised the ballot. */
#define may_propose(s) (s >= decided_below && is_chosen_below(s) && latest_at(s) == configuration_of(s, latest))

/* leader::on_adopted. With a WINDOW of 1, there are no holes to fill. */
inline on_adopted() {
  d_step {
    is_quorum(promised, configuration_of(first_slot, latest)) && is_quorum(promised, latest) ->
    for (i : 1 .. SLOTS) {
      if
      :: pmax[i] != NONE && may_propose(i) -> acceptors = latest_at(i); start_commander(i, p2a(pmax[i], i).value, acceptors)
      :: else
      fi;
      pmax[i] = NONE
    }
    promised = 0;
    first_slot = 0
  }
}

inline on_propose(s, command) {
  d_step {
    may_propose(s) && p2a(b, s).value == NONE ->
    acceptors = latest_at(s);
    start_commander(s, command, acceptors)
  }
}

proctype leader(byte b) {
  byte first_slot;    /* the first slot that the scout asks for */
  byte decided_below; /* also counts the first kept slots of the p1b's */
  byte latest;        /* the latest configuration that was known at the election */
  byte promised;
  byte pmax[SLOTS + 1];
  if
  :: d_step { b == 1 -> latest = OLD }; goto end_active
  :: start_election(1) :: start_election(SLOTS)
  fi;
end_candidate:
  do
  :: on_p1a(A) :: on_p1a(B) :: on_p1a(C) :: on_p1a(D)
  :: on_adopted(); break
  od;
end_active:
  do
  :: on_propose(1, CHANGE) :: on_propose(1, b) :: on_propose(SLOTS, b)
  od
}

init {
  atomic {
    start_ballots();
    run host(A); run host(B); run host(C); run host(D);
    run observer()
  }
}
