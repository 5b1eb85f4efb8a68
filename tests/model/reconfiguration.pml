/*
 * Reconfiguration with WINDOW (explanations/reconfiguration.md).
 *
 * Slot 1 may decide that acceptor D replaces C. The new configuration then applies from slot 1 + WINDOW.
 * The old quorum {A, C} and the new quorum {B, D} have no acceptor in common. A leader may learn of the change late, or never.
 *
 * Invariants: A4, C2, R1, members.
 * Bounds: four acceptors and one change. One search has three ballots, two slots and a WINDOW of 1.
 * Another has two ballots, three slots and a WINDOW of 2.
 * Abstractions, in addition to those of common.pml:
 * - Replicas have no state. A proposal or a progress report may come from any slot_out that a replica can have reached.
 * - A leader that learns of the change starts another election, which is another leader here.
 *   The old ballot may stay in use, as it does for a removed leader.
 * - A leader skips only the decided slots that it knew before its election. Skipping further ones equals losing their p2a's.
 * - `DecideAgain` is left out. truncation.pml has it, for one configuration.
 */

#ifndef BALLOTS
#define BALLOTS 3
#endif
#ifndef SLOTS
#define SLOTS 2
#endif
#ifndef WINDOW
#define WINDOW 1
#endif
#include "common.pml"

mtype = {
  /* bugs */
  BEYOND_WINDOW,        /* a replica also proposes slot_out + WINDOW */
  NO_NEW_ELECTION,      /* a leader accepts proposals for a configuration that has not promised its ballot */
  ASKS_ONLY_OLD,        /* a scout waits only for the configuration of its first slot */
  ASKS_ONLY_NEW,        /* a scout waits only for the latest configuration */
  ADOPTS_UNKNOWN,       /* a leader proposes the pvalues of a configuration that it does not know */
  /* goals */
  NEW_QUORUM_CHOOSES,   /* B and D choose a value without A */
  OLD_QUORUM_FINISHES,  /* the old configuration chooses a slot after the new one has chosen a later slot */
  ADOPTS_FROM_NEW_NODE, /* a leader adopts a value of the new configuration without asking the old one */
  SKIPS_UNKNOWN,        /* a leader gets a pvalue of a configuration that it does not know */
  FILLS_HOLE            /* a leader proposes a no-op below an adopted pvalue */
};

#define OLD ABC
#define NEW ABD
#define NEW_FROM (1 + WINDOW)

/* The configuration of slot s, for a role that knows the configurations up to `latest`. */
#define configuration_of(s, latest) ((s) >= NEW_FROM -> (latest) : OLD)
/* The latest configuration of a replica. */
#define latest_at(slot_out) ((slot_out) > 1 && chosen(1) == CHANGE -> NEW : OLD)

/* -- acceptors ------------------------------------------------------------- */

typedef Acceptor {
  byte ballot;
  byte accepted[SLOTS + 1] /* the ballot of each slot's pvalue; that ballot's p2a has the rest */
}
Acceptor acceptor[4];

/* A scout asks the acceptors of all known configurations that apply from its first slot on. */
#define is_asked(a) has(configuration_of(first_slot, latest) | latest, a)

inline on_p1a(a) {
  d_step {
    is_asked(a) && !has(promised, a) && b >= acceptor[a].ballot ->
    acceptor[a].ballot = b;
    promised = promised | only(a);
    for (i : first_slot .. SLOTS) {
      pmax[i] = max(pmax[i], acceptor[a].accepted[i])
    }
    skip
  }
}

inline on_p2a(a) {
  d_step {
    has(p2a(b, s).configuration, a) && b >= acceptor[a].ballot && acceptor[a].accepted[s] != b ->
    acceptor[a].ballot = b;
    acceptor[a].accepted[s] = b;
    goal(NEW_QUORUM_CHOOSES, a == D && completes_quorum(B));
    goal(OLD_QUORUM_FINISHES, a == C && completes_quorum(A) && is_chosen(SLOTS) && chosen(1) == CHANGE);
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

hidden byte acceptors, is_below_pvalue;

/* The commander counts votes by the configurations that its leader knows. They must include the one that applies to the slot. */
inline propose(s, proposed, known) {
  acceptors = configuration_of(s, known);
  invariant(members, is_chosen_below(s - WINDOW + 1) && acceptors == configuration_of(s, latest_at(s)));
  start_commander(s, proposed, acceptors)
}

/* leader::start_election. Pongs report decided slots but no configurations, so the two facts are independent. */
inline start_election(decided_below) {
  atomic {
    decided_below <= SLOTS && is_chosen_below(decided_below) ->
    first_slot = decided_below;
    if
    :: latest = OLD
    :: chosen(1) == CHANGE -> latest = NEW
    fi
  }
}

/* configurations::promised */
#define is_adopted                                                                      \
  ((is_quorum(promised, configuration_of(first_slot, latest)) || bug(ASKS_ONLY_NEW)) && \
   (is_quorum(promised, latest) || bug(ASKS_ONLY_OLD)))

#define is_known(configuration) (configuration == OLD || latest == NEW)

/* leader::on_adopted: propose the pvalues of known configurations, and a no-op for each hole below them. */
inline on_adopted() {
  d_step {
    is_adopted ->
    is_below_pvalue = false;
    i = SLOTS;
    do
    :: i >= first_slot ->
       goal(SKIPS_UNKNOWN, pmax[i] != NONE && !is_known(p2a(pmax[i], i).configuration));
       if
       :: pmax[i] != NONE && (is_known(p2a(pmax[i], i).configuration) || bug(ADOPTS_UNKNOWN)) ->
          goal(ADOPTS_FROM_NEW_NODE, promised == (only(B) | only(D)) && acceptor[B].accepted[i] == NONE);
          propose(i, p2a(pmax[i], i).value, latest);
          is_below_pvalue = true
       :: pmax[i] == NONE && is_below_pvalue ->
          goal(FILLS_HOLE, true);
          propose(i, NO_OP, latest)
       :: else
       fi;
       pmax[i] = NONE;
       i--
    :: else -> break
    od;
    promised = 0
  }
}

/* R5, in proposer::propose. The replica that lags most knows least, so its proposal stands for all. */
#define lowest_slot_out(s) max(1, (s) - WINDOW + 1 - bug(BEYOND_WINDOW))
#define proposed_configuration(s) configuration_of(s, latest_at(lowest_slot_out(s)))

/* leader::on_propose */
inline on_propose(s, command) {
  d_step {
    first_slot <= s && s <= SLOTS && p2a(b, s).value == NONE && is_chosen_below(lowest_slot_out(s)) &&
    (proposed_configuration(s) == configuration_of(s, latest) || bug(NO_NEW_ELECTION)) ->
    acceptors = proposed_configuration(s);
    propose(s, command, acceptors)
  }
}

proctype leader(byte b) {
  byte first_slot; /* all lower slots are decided */
  byte latest;     /* the latest configuration that was known at the election */
  byte promised;
  byte pmax[SLOTS + 1];
  if
  :: start_election(1) :: start_election(2) :: start_election(3)
  fi;
end_candidate:
  do
  :: on_p1a(A) :: on_p1a(B) :: on_p1a(C) :: on_p1a(D)
  :: on_adopted(); break
  od;
end_active:
  do
  :: on_propose(1, CHANGE) :: on_propose(1, b) :: on_propose(2, b) :: on_propose(3, b)
  od
}

init {
  atomic { start_ballots() }
}
