/*
 * Log truncation (explanations/catching-up.md).
 *
 * Replicas write snapshots, and each acceptor drops the slots that two snapshots cover, at any moment.
 * Meanwhile, leaders are elected, and decide slots again for lagging replicas. A p1b comes in chunks of one slot.
 *
 * Invariants: A4, C2, R1, truncated, and linearizable reads.
 * Bounds: three acceptors and three replicas. Only acceptor A can crash between a truncation and its sync.
 * Two searches have three ballots and one slot, which ballot 2 or 3 may decide again.
 * A third has two ballots and two slots, and no slot is decided again.
 * Abstractions, in addition to those of common.pml:
 * - A replica is only the snapshot that it reports. It may have written or fetched that snapshot, and never loses it.
 * - Reservations are left out, because they only delay truncation.
 * - Ballot 1 needs no scout, because no lower ballot exists.
 * - Each scout asks for all slots. The scout for `DecideAgain` needs no request, and starts again when it has finished.
 */

#ifndef BALLOTS
#define BALLOTS 3
#endif
#ifndef SLOTS
#define SLOTS 1
#endif
#ifndef RECOVERING
#define RECOVERING 3 /* the ballot that decides slots again; 0: none */
#endif
#include "common.pml"

mtype = {
  /* bugs */
  ONE_SNAPSHOT,                /* one snapshot suffices for truncation */
  DROPS_FIRST_KEPT,            /* an acceptor also drops the first slot that the snapshots lack */
  RELEASES_BEFORE_SYNC,        /* an acceptor reuses segments before its truncation record is durable */
  HIDES_TRUNCATION,            /* truncation does not raise the decided_below of a p1b */
  READS_ONLY_FIRST_CHUNK,      /* a scout ignores the first kept slot of later chunks */
  RECOVERY_IGNORES_FIRST_KEPT, /* a leader decides truncated slots again */
  RECOVERY_OMITS_DECIDED,      /* a p1b for DecideAgain omits decided slots, as one for an election does */
  VOTES_BELOW_BALLOT,          /* an acceptor votes for a truncated slot under any ballot */
  HIGHEST_OMITS_TRUNCATED,     /* Highest counts only the stored pvalues */
  /* goals */
  ALL_TRUNCATE,                /* all acceptors drop all slots */
  CRASH_UNDOES_TRUNCATION,     /* an acceptor restarts with slots that it had dropped */
  TRUNCATES_BETWEEN_CHUNKS,    /* a scout learns of a truncation from a later chunk */
  VOTES_FOR_LOST_VALUE,        /* an acceptor votes in a truncated slot for a value that was not chosen */
  DECIDES_AGAIN                /* a leader proposes a slot that it had skipped in its election */
};

/* -- replicas -------------------------------------------------------------- */

byte snapshot[3] = 1; /* the slot_out in each replica's Durable */

/* The number of snapshots that cover all lower slots. */
#define snapshots_below(slot) ((snapshot[A] >= (slot)) + (snapshot[B] >= (slot)) + (snapshot[C] >= (slot)))

/* Replicas are interchangeable, so A may be the most advanced one, and C the least advanced one. */
inline write_snapshot(r) {
  d_step {
    snapshot[r] <= SLOTS && is_chosen(snapshot[r]) && snapshots_below(snapshot[r] + 1) == r ->
    snapshot[r]++
  }
}

proctype replicas() {
end:
  do
  :: write_snapshot(A) :: write_snapshot(B) :: write_snapshot(C)
  od
}

/* -- acceptors ------------------------------------------------------------- */

typedef Acceptor {
  byte ballot;
  byte first_kept = 1;
  byte synced_first_kept = 1;
  byte accepted[SLOTS + 1] /* the ballot of each slot's pvalue in the log, until its segment is reused */
}
Acceptor acceptor[3];

#define is_truncated(a, s) ((s) < acceptor[a].first_kept)
#define stored(a, s) (is_truncated(a, s) -> NONE : acceptor[a].accepted[s])

inline release_segments() {
  for (i : 1 .. acceptor[a].first_kept - 1) {
    acceptor[a].accepted[i] = NONE
  }
  skip
}

/* acceptor::on_durable. Reports may be late, so the acceptor can stop at any slot that the snapshots cover. */
#define may_truncate (snapshots_below(acceptor[a].first_kept + 1 - bug(DROPS_FIRST_KEPT)) >= 2 - bug(ONE_SNAPSHOT))

proctype acceptor_log(byte a) {
end:
  do
  :: d_step {
       acceptor[a].first_kept <= SLOTS && may_truncate ->
       acceptor[a].first_kept++;
       invariant(truncated, snapshots_below(acceptor[a].first_kept) >= 2);
       goal(ALL_TRUNCATE, is_truncated(A, SLOTS) && is_truncated(B, SLOTS) && is_truncated(C, SLOTS));
       if
       :: a != A -> acceptor[a].synced_first_kept = acceptor[a].first_kept; release_segments()
       :: a == A && bug(RELEASES_BEFORE_SYNC) -> release_segments()
       :: else
       fi
     }
  :: d_step { /* the sync */
       acceptor[a].synced_first_kept < acceptor[a].first_kept ->
       acceptor[a].synced_first_kept = acceptor[a].first_kept;
       release_segments()
     }
  :: d_step { /* a crash before the sync */
       acceptor[a].synced_first_kept < acceptor[a].first_kept ->
       acceptor[a].first_kept = acceptor[a].synced_first_kept;
       goal(CRASH_UNDOES_TRUNCATION, stored(a, 1) != NONE)
     }
  od
}

/* acceptor::accept. A truncated slot gets a vote once the truncation is durable, but its pvalue is not stored. */
inline on_p2a(a) {
  d_step {
    p2a(b, s).value != NONE && (b >= acceptor[a].ballot || (bug(VOTES_BELOW_BALLOT) && is_truncated(a, s))) &&
    (is_truncated(a, s) -> s < acceptor[a].synced_first_kept && !has(p2a(b, s).votes, a) : acceptor[a].accepted[s] != b) ->
    acceptor[a].ballot = max(acceptor[a].ballot, b);
    acceptor[a].accepted[s] = (is_truncated(a, s) -> NONE : b);
    goal(VOTES_FOR_LOST_VALUE, is_truncated(a, s) && p2a(b, s).value != chosen(s));
    count_vote(a)
  }
}

proctype commander(byte b, s) {
end:
  do
  :: on_p2a(A) :: on_p2a(B) :: on_p2a(C)
  od
}

/* -- reads ----------------------------------------------------------------- */

/* Whether an acceptor's Highest is at least s. Supports up to two slots. */
#define reports(a, s) (stored(a, s) != NONE || stored(a, SLOTS) != NONE || (is_truncated(a, s) && !bug(HIGHEST_OMITS_TRUNCATED)))
/* A read must wait for each chosen slot, whichever quorum it asks. */
#define is_visible(s) (!is_chosen(s) || reports(A, s) + reports(B, s) + reports(C, s) >= 2)

proctype reader() {
end:
  do
  :: d_step { invariant(linearizable, is_visible(1) && is_visible(SLOTS)) }
  od
}

/* -- leaders --------------------------------------------------------------- */

#define is_active (first_slot != 0)
#define has_answered(a) (chunks[a] == SLOTS)
#define has_quorum (has_answered(A) + has_answered(B) + has_answered(C) >= 2)

hidden byte decided_below, omitted_below, reported;

/*
 * acceptor::queue_p1b and scout::gather. The pvalue of a later slot may have shown the acceptor that slot 1 is decided.
 * A p1b for an election omits all decided slots, and one for DecideAgain only the truncated ones.
 * The leader skips the same slots.
 */
inline on_p1a(a) {
  atomic {
    (!is_active || b == RECOVERING) && !has_quorum && !has_answered(a) && b >= acceptor[a].ballot ->
    if
    :: decided_below = 1
    :: is_chosen(1) -> decided_below = 2
    fi;
    d_step {
      acceptor[a].ballot = b;
      chunks[a]++;
      omitted_below = (is_active && !bug(RECOVERY_OMITS_DECIDED) -> 1 : decided_below);
      pmax[chunks[a]] = max(pmax[chunks[a]], (chunks[a] < omitted_below -> NONE : stored(a, chunks[a])));
      decided_below = (bug(HIDES_TRUNCATION) -> decided_below : max(decided_below, acceptor[a].first_kept));
      reported = (is_active -> acceptor[a].first_kept : decided_below);
      goal(TRUNCATES_BETWEEN_CHUNKS, chunks[a] == 2 && is_truncated(a, 2) && skip_below == 1);
      skip_below = (bug(READS_ONLY_FIRST_CHUNK) && chunks[a] > 1 -> skip_below : max(skip_below, reported))
    }
  }
}

inline reset_scout() {
  for (i : 1 .. SLOTS) {
    pmax[i] = NONE
  }
  chunks[A] = 0; chunks[B] = 0; chunks[C] = 0;
  skip_below = 1
}

/* leader::on_adopted: propose the pvalues from the first undecided slot on, and a no-op for each hole below them. */
inline on_adopted() {
  d_step {
    !is_active && has_quorum ->
    first_slot = skip_below;
    for (i : first_slot .. SLOTS) {
      if
      :: pmax[i] != NONE -> start_commander(i, p2a(pmax[i], i).value, ABC)
      :: pmax[i] == NONE && pmax[SLOTS] != NONE -> start_commander(i, NO_OP, ABC)
      :: else
      fi
    }
    reset_scout()
  }
}

/* leader::on_recovered and slot_recovery::finish */
inline on_recovered() {
  d_step {
    is_active && has_quorum ->
    for (i : (bug(RECOVERY_IGNORES_FIRST_KEPT) -> 1 : skip_below) .. SLOTS) {
      if
      :: i >= first_slot && p2a(b, i).value != NONE /* in flight, or decided under this ballot */
      :: else ->
         if
         :: pmax[i] != NONE -> goal(DECIDES_AGAIN, i < first_slot); start_commander(i, p2a(pmax[i], i).value, ABC)
         :: pmax[i] == NONE && i >= first_slot -> start_commander(i, NO_OP, ABC)
         :: else
         fi
      fi
    }
    reset_scout()
  }
}

inline on_propose(s) {
  d_step { is_active && s >= first_slot && p2a(b, s).value == NONE -> start_commander(s, b, ABC) }
}

proctype leader(byte b) {
  byte first_slot = (b == 1); /* 0 until the ballot is adopted; all lower slots are decided */
  byte chunks[3];             /* the scout's chunks from each acceptor */
  byte skip_below = 1;        /* the scout's highest decided_below or first kept slot */
  byte pmax[SLOTS + 1];
end:
  do
  :: on_p1a(A) :: on_p1a(B) :: on_p1a(C)
  :: on_adopted()
  :: on_recovered()
  :: on_propose(1) :: on_propose(SLOTS)
  od
}

init {
  atomic {
    start_ballots();
    run replicas();
    run acceptor_log(A); run acceptor_log(B); run acceptor_log(C);
    run reader()
  }
}
