/*
 * Failing an operation that interrupts every replica, for example by a crash (actors/replica/failures/).
 *
 * Any replica may answer a client alone. An operation may therefore fail only if no replica has finished it, and none ever will.
 *
 * 1. Frontier: the first operation that no process of a data directory has finished. A new directory knows its frontier.
 *    A restarted replica takes it from the page, or else from the note, or else from its first read.
 * 2. Page and note: a process keeps its frontier in a page of shared memory, which a token on disk names. A process without a
 *    page erases the token. The note is a copy on disk, which a process removes before it runs that operation.
 * 3. Stuck: a replica whose frontier was interrupted replays up to that operation, and reports it.
 * 4. Abstention: when all replicas of the operation's configuration are stuck, each one durably abstains from it.
 * 5. Failure: with the abstentions of all these replicas, the operation fails. The state records the last failed operation.
 * 6. Following: a replica that has abstained, or is outside that configuration, waits for a peer that is past the operation.
 *    If the peer's last failed operation is an earlier one, the replica runs it. If it is this one, the replica fails it.
 *    If it is a later one, the replica fetches a snapshot.
 * 7. Forgetting: an abstention stays until the replica's older snapshot is past it.
 *
 * Invariants: R3, which here means that all replicas give an operation the same outcome; with -DPROGRESS also `finishes`.
 * Bounds: three replicas and two operations. The first operation has the replicas OLD, and the second has NEW.
 * By default, C replaces B. Further searches add or remove C. Only processes of A may lack a page.
 * Abstractions:
 * - Paxos is a counter of decided operations, and the state of a replica is its position.
 * - A sent message is never removed, so it may arrive at any time, or never. A node that is down takes no step.
 * - Only the page of the stored token exists. A start is one step, because the process performs nothing before its end.
 * - Each attempt may finish or be interrupted, on any replica, also in a replay.
 * - Without -DPROGRESS, a replica may abstain without being stuck, because safety must not depend on rule 3.
 * - With -DPROGRESS, some operations interrupt each attempt. The other faults end at some time. Every process has a page, but
 *   writes no note when it dies. All replicas must then get past both operations.
 *   That search finds deadlocks, but no livelocks, and a stuck replica makes
 *   no further attempt by itself.
 */

#include "basics.pml"

#ifndef OLD
#define OLD AB
#endif
#ifndef NEW
#define NEW AC
#endif
#define AB 3
#define AC 5
#define ONLY_A 1
#define ONLY_B 2

mtype = {
  /* bugs */
  MAJORITY_SUFFICES,      /* the abstentions of a majority fail an operation */
  COUNTS_LATEST,          /* the abstentions of the latest configuration fail an earlier operation */
  COUNTS_EARLIER,         /* the abstentions of the replicas that have stayed fail a later operation */
  IGNORES_FRONTIER,       /* a replica abstains without knowing its frontier */
  KEEPS_NOTE,             /* the note stays while its operation runs */
  NOTES_POSITION,         /* the note has the position of a replay, and not the frontier */
  KEEPS_TOKEN,            /* a process without a page leaves the token of an earlier page */
  PAGE_ON_DISK,           /* the page is a mapped file, so an older content outlasts a power cut */
  FORGETS_ABSTENTION,     /* a restart loses the abstentions */
  WITHDRAWS_ABSTENTION,   /* an abstention ends after a timeout */
  DROPS_ABSTENTION_EARLY, /* an abstention is dropped before the older snapshot is past it */
  JOINER_RUNS_FIRST,      /* a new member runs an operation of the previous configuration without a report */
  REMOVED_RUNS_FIRST,     /* a removed member runs an operation of the next configuration without a report */
  PAST_MEANS_DONE,        /* a following replica runs each operation that a peer is past */
  LATER_MEANS_DONE,       /* it runs an operation if the peer's last failed one is a later one */
  NEVER_FOLLOWS,          /* progress: a replica that has abstained ignores all reports */
  /* progress: the known limit */
  LOSES_POWER,            /* a host loses its page */
  /* goals */
  FAILS_BOTH,             /* both configurations fail their operation */
  RUNS_AFTER_ABSTENTION,  /* a replica runs an operation from which it has abstained, because a peer has finished it */
  JOINER_FAILS,           /* a new member fails an operation of the previous configuration */
  REMOVED_FAILS           /* a removed member fails an operation of the next configuration */
};

#define OPERATIONS 2
#define UNKNOWN 0
#define NO_PAGE 255
#define PERFORMED 1
#define FAILED 2

/* A set of operations or positions has one bit for each, like a set of nodes. */
#define below(operation) (only(operation) - 1)
#define members_of(operation) ((operation) == 1 -> OLD : NEW)

byte decided;
byte outcome[OPERATIONS + 1];  /* for R3, and as the content of each state */
byte abstentions[OPERATIONS + 1]; /* messages: the replicas that have abstained from each operation */
byte reported;                 /* messages: the positions that replicas have reported */

#define last_failed(position) (position > 2 && outcome[2] == FAILED -> 2 : (outcome[1] == FAILED -> 1 : 0))

#ifdef PROGRESS
bool have_faults_ended;
byte poison;                   /* the operations that interrupt each attempt */
byte stuck_at[OPERATIONS + 1]; /* messages: the replicas that are stuck at each operation */
byte done;                     /* the replicas that are past both operations */
#define is_faulty (!have_faults_ended)
#define is_poison has(poison, at)
#define may_abstain (is_stuck && stuck_at[at] == members_of(at))
#define record_position() done = (at > OPERATIONS -> done | only(r) : done & ~only(r))
#else
#define is_faulty true
#define is_poison false
#define may_abstain true
#define record_position() skip
#endif

/* -- the conditions of replica r, at its next operation --------------------- */

#define is_ready (at <= decided)
#define is_member has(members_of(at), r)
#define has_abstained has(abstained, at)
#define is_note_gone (note == UNKNOWN || note > at || bug(KEEPS_NOTE))

#define ignores_configuration ((bug(JOINER_RUNS_FIRST) && at == 1) || (bug(REMOVED_RUNS_FIRST) && at == 2))
#define follows (has_abstained || (!is_member && !ignores_configuration))
#define is_reported(position) (position > at && has(reported, position) && !(bug(NEVER_FOLLOWS) && has_abstained))
#define shows_performed(position) \
  (is_reported(position) \
   && (last_failed(position) < at || bug(PAST_MEANS_DONE) || (bug(LATER_MEANS_DONE) && last_failed(position) > at)))
#define shows_failed(position) (is_reported(position) && last_failed(position) == at)
#define may_run (is_ready && (!follows || shows_performed(2) || shows_performed(3)))
/* While faults last, a replica may install any snapshot. Afterwards, only rule 6 makes it do so. */
#define may_install(position) (is_reported(position) && (is_faulty || (follows && last_failed(position) > at)))

#define needed (bug(COUNTS_LATEST) || bug(COUNTS_EARLIER) -> counted_wrongly : members_of(at))
#define counted_wrongly ((at == 1) == bug(COUNTS_LATEST) -> OLD & NEW : members_of(at))
#define have_all_abstained (bug(MAJORITY_SUFFICES) -> 2 * size(abstentions[at]) > size(needed) : (abstentions[at] & needed) == needed)

/* -- steps ------------------------------------------------------------------ */

inline move_to(position) {
  at = position;
  frontier = (frontier != UNKNOWN && frontier < at -> at : frontier);
  page = (is_mapped -> frontier : page);
  is_stuck = is_stuck && frontier == note;
  record_position()
}

inline finish(result) {
  invariant(R3, outcome[at] == UNKNOWN || outcome[at] == result);
  outcome[at] = result;
  goal(FAILS_BOTH, outcome[1] == FAILED && outcome[2] == FAILED);
  goal(RUNS_AFTER_ABSTENTION, has_abstained && result == PERFORMED);
  goal(JOINER_FAILS, !is_member && at == 1 && result == FAILED);
  goal(REMOVED_FAILS, !is_member && at == 2 && result == FAILED);
  abstained = (bug(DROPS_ABSTENTION_EARLY) -> abstained & ~only(at) : abstained);
  move_to(at + 1);
  reported = reported | only(at)
}

inline write_note() {
  note = (frontier != UNKNOWN && bug(NOTES_POSITION) -> at : frontier)
}

inline lose_power() {
  page = (bug(PAGE_ON_DISK) && page != NO_PAGE -> 1 : NO_PAGE)
}

/* The next process loads the older snapshot. It stores what it has inherited as the note, together with the new token. */
inline restart(gets_page) {
  at = snapshot;
  frontier = (page != NO_PAGE -> page : note);
  note = frontier;
  is_mapped = gets_page;
  page = (is_mapped -> frontier : (bug(KEEPS_TOKEN) -> page : NO_PAGE));
  abstained = (bug(FORGETS_ABSTENTION) -> 0 : abstained);
  record_position()
}

proctype replica(byte r) {
  byte at = 1, frontier = 1;         /* in memory */
  byte snapshot = 1, note, abstained; /* on disk */
  byte page = 1;                     /* in shared memory: the frontier in the page of the stored token */
  bool is_mapped = true;             /* the process writes to that page */
  bool is_stuck;                     /* in the page and the note: the frontier's operation was interrupted */
end:
  do
  /* Rule 1: a read waits for each operation that an earlier process may have finished. */
  :: d_step { frontier == UNKNOWN -> frontier = decided + 1; page = (is_mapped -> frontier : page) }
  /* Rule 2 */
  :: d_step { may_run && !is_note_gone && (is_faulty || !(is_stuck && is_poison)) -> note = UNKNOWN; is_stuck = false }
  :: d_step { may_run && is_note_gone && !is_poison -> finish(PERFORMED) }
  :: d_step { is_faulty -> restart(true) }
#ifdef PROGRESS
  :: d_step {
       may_run && is_note_gone && (is_faulty || (is_poison && frontier == at)) ->
       is_stuck = is_stuck || frontier == at; restart(true)
     }
  :: d_step { is_faulty && bug(LOSES_POWER) -> lose_power(); restart(true) }
  /* Rule 3 */
  :: d_step { is_stuck && frontier == at && is_member && !has(stuck_at[at], r) -> stuck_at[at] = stuck_at[at] | only(r) }
#else
  :: d_step { r == A -> restart(false) }
  :: d_step { write_note(); page = NO_PAGE; restart(true) } /* a clean stop */
  :: d_step { lose_power(); restart(true) }
#endif
  /* Rule 4 */
  :: d_step {
       is_ready && is_member && !has_abstained && may_abstain && (frontier == at || bug(IGNORES_FRONTIER)) ->
       abstained = abstained | only(at);
       abstentions[at] = abstentions[at] | only(r)
     }
  :: d_step { bug(WITHDRAWS_ABSTENTION) && has_abstained -> abstained = abstained & ~only(at) }
  /* Rules 5 and 6 */
  :: d_step { is_ready && follows && (have_all_abstained || shows_failed(2) || shows_failed(3)) -> finish(FAILED) }
  :: d_step { may_install(2) -> move_to(2) }
  :: d_step { may_install(3) -> move_to(3) }
  /* Rule 7 */
  :: d_step { snapshot < at -> snapshot = at; abstained = abstained & ~below(at) }
  od
}

init {
  byte r;
  atomic {
#ifdef PROGRESS
    select(poison : 0 .. below(OPERATIONS));
    poison = poison << 1;
#endif
    for (r : A .. D) {
      if
      :: has(OLD | NEW, r) -> run replica(r)
      :: else
      fi
    }
  }
end:
  do
  :: d_step { decided < OPERATIONS -> decided++ }
#ifdef PROGRESS
  :: d_step { !have_faults_ended -> have_faults_ended = true }
  :: timeout -> invariant(finishes, done == (OLD | NEW)); break
#endif
  od
}
