/*
 * Learning a chosen value, and passing it to the local acceptor with `keep` (explanations/catching-up.md).
 *
 * A replica collects the acceptors' pvalues at different moments, while leaders compete. A learned pvalue may reach any acceptor
 * at any later time. Scouts and the replica then find the kept pvalue among the votes, although no commander has counted it.
 *
 * Invariants: A1, A3, A4, C2, R1, and kept: an acceptor has the learned value from then on, unless it replies with `not_kept`.
 * Bounds: three acceptors, three ballots and one slot.
 * Abstractions, in addition to those of common.pml:
 * - One replica stands for all. It may learn the slot repeatedly, under different ballots.
 * - Each Learned carries the value. A refusal because of a full disk or a lease equals a lost `keep`.
 */

#ifndef BALLOTS
#define BALLOTS 3
#endif
#define SLOTS 1
#include "common.pml"

mtype = {
  /* bugs */
  LEARNS_MIXED_BALLOTS,   /* pvalues at a quorum count as a proof, whatever their ballots are */
  KEEPS_BELOW_PROMISE,    /* an acceptor stores a learned pvalue although it has promised a higher ballot */
  KEEPS_WITHOUT_PROMISE,  /* an acceptor stores a learned pvalue without raising its ballot */
  KEEPS_UNDER_OWN_BALLOT, /* an acceptor stores a learned value under the ballot that it has promised */
  KEEPS_OLDER_PVALUE,     /* an acceptor ignores `keep` if it has any pvalue for the slot */
  /* goals */
  REPLACES_OTHER_VALUE,   /* a kept pvalue replaces a value that was not chosen */
  REPLIES_NOT_KEPT,       /* an acceptor refuses a learned pvalue */
  SCOUT_FINDS_KEPT,       /* a scout gets a kept pvalue */
  LEARNS_FROM_KEPT        /* a replica needs a kept pvalue for its proof */
};

/* -- acceptors ------------------------------------------------------------- */

typedef Acceptor {
  byte ballot;
  byte accepted;   /* the ballot of the pvalue */
  byte value;
  bool is_kept;    /* for the goals only: the pvalue came from `keep` */
  bool has_learned /* for the invariants only: the acceptor has received `keep`, and has not refused it */
}
Acceptor acceptor[3];

/* acceptor::store, which serves both p2a and `keep`. */
inline store(node, under, stored_value, by_keep) {
  invariant(A3, under >= acceptor[node].accepted);
  invariant(A4, stored_value == p2a(under, 1).value);
  invariant(A1, under >= acceptor[node].ballot);
  acceptor[node].ballot = (by_keep && bug(KEEPS_WITHOUT_PROMISE) -> acceptor[node].ballot : under);
  acceptor[node].accepted = under;
  acceptor[node].value = stored_value;
  acceptor[node].is_kept = by_keep
}

inline on_p1a(a) {
  d_step {
    !has(promised, a) && b >= acceptor[a].ballot ->
    acceptor[a].ballot = b;
    promised = promised | only(a);
    goal(SCOUT_FINDS_KEPT, acceptor[a].is_kept && acceptor[a].accepted > pmax);
    pmax_value = (acceptor[a].accepted > pmax -> acceptor[a].value : pmax_value);
    pmax = max(pmax, acceptor[a].accepted)
  }
}

/* A p2a for a pvalue that the acceptor has kept gets a vote without another record. */
inline on_p2a(a) {
  d_step {
    p2a(b, s).value != NONE && b >= acceptor[a].ballot ->
    if
    :: acceptor[a].accepted != b -> store(a, b, p2a(b, s).value, false)
    :: else
    fi;
    invariant(kept, !acceptor[a].has_learned || acceptor[a].value == chosen(1));
    count_vote(a)
  }
}

byte keep[BALLOTS + 1]; /* the value that a replica has learned under each ballot, or NONE */

hidden byte kept_under;

/* acceptor::on_keep: a delayed p2a that needs no p2b. */
inline on_keep(a) {
  d_step {
    keep[b] != NONE ->
    kept_under = (bug(KEEPS_UNDER_OWN_BALLOT) && acceptor[a].ballot != NONE -> acceptor[a].ballot : b);
    if
    :: acceptor[a].accepted >= (bug(KEEPS_OLDER_PVALUE) -> 1 : b) ->
       acceptor[a].has_learned = true
    :: else ->
       if
       :: b < acceptor[a].ballot && !bug(KEEPS_BELOW_PROMISE) ->
          goal(REPLIES_NOT_KEPT, true)
       :: else ->
          goal(REPLACES_OTHER_VALUE, acceptor[a].value != NONE && acceptor[a].value != keep[b]);
          store(a, kept_under, keep[b], true);
          acceptor[a].has_learned = true
       fi
    fi;
    invariant(kept, !acceptor[a].has_learned || acceptor[a].value == chosen(1))
  }
}

proctype keeper(byte b) {
end:
  do
  :: on_keep(A) :: on_keep(B) :: on_keep(C)
  od
}

/* -- the replica ----------------------------------------------------------- */

#define agrees(a, under) (reported[a] == under || (bug(LEARNS_MIXED_BALLOTS) && reported[a] != NONE))
#define voters(under) (agrees(A, under) + agrees(B, under) + agrees(C, under))

/* reported_votes::on_learned and reported_votes::chosen: the same ballot at a quorum proves that its value is chosen. */
inline on_learned(a) {
  d_step {
    acceptor[a].accepted != reported[a] ->
    reported[a] = acceptor[a].accepted;
    if
    :: voters(reported[a]) >= 2 ->
       invariant(R1, acceptor[a].value == chosen(1));
       goal(LEARNS_FROM_KEPT, acceptor[a].is_kept && voters(reported[a]) == 2);
       keep[reported[a]] = acceptor[a].value
    :: else
    fi
  }
}

proctype replica() {
  byte reported[3]; /* the ballot in the latest Learned of each acceptor */
end:
  do
  :: on_learned(A) :: on_learned(B) :: on_learned(C)
  :: d_step { reported[A] = NONE; reported[B] = NONE; reported[C] = NONE } /* another replica starts to learn */
  od
}

/* -- leaders --------------------------------------------------------------- */

proctype commander(byte b, s) {
end:
  do
  :: on_p2a(A) :: on_p2a(B) :: on_p2a(C)
  od
}

proctype leader(byte b) {
  byte promised, pmax;
  byte pmax_value = b; /* a replica's proposal, unless the scout gets a pvalue */
end:
  do
  :: on_p1a(A) :: on_p1a(B) :: on_p1a(C)
  :: d_step {
       is_quorum(promised, ABC) ->
       start_commander(1, pmax_value, ABC);
       promised = 0; pmax = NONE; pmax_value = NONE
     }
     break
  od
}

init {
  atomic {
    start_ballots();
    for (i : 1 .. BALLOTS) {
      run keeper(i)
    }
    run replica()
  }
}
