// The words of the tour. tests/web_ui/tour_test.mjs checks that the runs show what `end` claims.
import { duration, list } from "./markup.js";

export const steps = [
  {
    title: "One client",
    lesson: [
      "A service survives a crash if several machines keep a copy of its state. These copies are the replicas.",
      "Replicas that perform the same commands in the same order reach the same state. " +
        "Together, they are a replicated state machine.",
    ],
    start: [
      "Two replicas keep the same data, so that one of them may fail.",
      "One client sends each command to both, and waits for their replies. Press Next to follow it.",
    ],
    end: [
      "With one client, the replicas agree.",
      "Both have performed the same commands in the same order. So far, Paxos is not needed.",
    ],
  },
  {
    title: "Two clients, no consensus",
    lesson: [
      "A network delays each message by a different time. " +
        "Commands that are sent at once can therefore reach the replicas in different orders.",
      "Each replica works correctly, and their states still diverge.",
    ],
    start: [
      "Now two clients write at the same time.",
      "Client 1 is close to replica a, and client 2 is close to replica b. Each replica performs a command when it arrives.",
    ],
    end: [
      "The replicas have diverged, although nothing has failed.",
      "A reader gets orange from replica a and blue from replica b. " +
        "The replicas must agree on one order before they perform a command.",
    ],
  },
  {
    title: "Two clients, with slots",
    lesson: [
      "The order is a table of numbered slots. A replica proposes a command for a free slot, and waits.",
      "Different replicas may propose different commands for one slot. Paxos chooses one of them: that is consensus.",
      "Replicas perform only chosen commands, slot by slot.",
    ],
    start: [
      "The same two clients write again, and now Paxos decides the order.",
      "Nodes c, d and e run Paxos. One of them, the leader, asks all three to vote for a command, and two votes choose it.",
    ],
    end: [
      "Both replicas have the same order, and the same state.",
      "Either order would have been correct. Paxos ensures that all replicas use the same one.",
    ],
  },
  {
    title: "The leader fails",
    lesson: [
      "One server could fill the slots alone, but its crash would stop everything. So Paxos runs on several nodes.",
      "To survive f failures, Paxos needs 2f\u00a0+\u00a01 nodes. Three survive one.",
      "Any two majorities share a node. A new leader therefore cannot miss a chosen command.",
    ],
    start: ["The nodes that decide the order can fail too.", "First, one write succeeds as before. Then the leader crashes."],
    end: [
      "The leader has failed, and no command is lost.",
      "Two of three nodes are still a majority. The client has noticed only a delay.",
    ],
  },
  {
    title: "Too many nodes fail",
    lesson: [
      "If more than f nodes fail, no majority is left.",
      "A node cannot know whether the others are dead or only unreachable. They might be choosing another command.",
      "So Paxos waits. The service pauses, but the replicas never diverge.",
    ],
    start: ["Now two of the three nodes fail.", "Three nodes tolerate only one failure. Should the last node decide alone?"],
    end: [
      "Paxos keeps one order, and makes progress while a majority works.",
      "The tour ends here. In a usual Synod cluster, each node has a replica and also runs Paxos. " +
        "The part that votes is called the acceptor.",
    ],
  },
];

function explainSending(replicas, previousEvent) {
  if (previousEvent?.kind === "sends") return "The other client's command is still in flight. Which one comes first?";
  if (replicas.length > 1) return "The two messages travel separately, and one may take longer.";
  return "One replica is enough, because Paxos passes each chosen command to both.";
}

function explainProposal(previousAttempt) {
  if (!previousAttempt) return "The replica waits for the decision before it performs the command. The leader asks for votes.";
  if (previousAttempt.lost) return "This time, the proposal goes to the new leader.";
  return `Another command has won slot ${previousAttempt.slot}, so the replica tries the next slot.`;
}

const voteCount = (events, slot) => events.filter((event) => event.kind === "votes" && event.slot === slot).length;

const stories = {
  sends: ({ client, command, replicas }, earlier) => [
    `Client ${client} sends ${command} to ${replicas.length > 1 ? "both replicas" : `replica ${replicas[0]}`}.`,
    explainSending(replicas, earlier.at(-1)),
  ],
  proposes: ({ replica, command, slot, node, lost }, earlier) => {
    const what = `Replica ${replica} proposes ${command} for slot ${slot}`,
      proposals = earlier.filter(({ kind }) => kind === "proposes");
    const previousAttempt = proposals.findLast((x) => x.command === command);
    if (lost) return [`${what}, and gets no answer.`, `The replica cannot know that node ${node} is down. It keeps the command.`];
    if (proposals.some((x) => x.slot === slot && x.command !== command))
      return [`${what} too.`, "Two commands compete for one slot. The leader keeps the first proposal."];
    return [`${what}.`, explainProposal(previousAttempt)];
  },
  chosen: ({ slot, command, voters }) => [
    `${command} is chosen for slot ${slot}.`,
    `Nodes ${list(voters)} have written their votes to disk. They are a majority, so this slot can never change.`,
  ],
  performs: ({ replica, command, slot, state }) => [
    `Replica ${replica} ${slot ? `performs slot ${slot}:` : "receives and performs"} ${command}.`,
    `Its state is now ${state}.`,
  ],
  replies: ({ client, reply }) => [
    `Client ${client} gets the reply ${reply}.`,
    "Its command has a slot, and is on the disks of a majority.",
  ],
  stops: ({ node }, earlier) => [
    `Node ${node} crashes.`,
    earlier.some(({ kind }) => kind === "stops")
      ? "One of three nodes is left, which is no majority."
      : "The other nodes cannot know whether it is dead, slow or unreachable.",
  ],
  campaigns: ({ node }, earlier) =>
    earlier.at(-1).kind === "campaigns"
      ? [
          `Node ${node} starts an election too.`,
          `Node ${earlier.at(-1).node} is a candidate as well. Their ballots differ, and the higher one prevails.`,
        ]
      : [
          `Node ${node} suspects the silent leader, and starts an election.`,
          "The leader might only be slow. So this node picks a higher number, a ballot. " +
            "A majority promises to refuse lower ballots, and reports its votes.",
        ],
  loses: ({ node, winner }) => [
    `Node ${node} loses the election, and gives up.`,
    `Node ${winner} has the higher ballot. Node ${node} does not compete with a still higher one, and goes on voting.`,
  ],
  leads: ({ node }) => [`Node ${node} is the new leader.`, "A majority has promised. All chosen commands keep their slots."],
  waits: ({ slot, us }, earlier) => [
    `After ${duration(us)}, slot ${slot} still has only ${voteCount(earlier, slot)} vote. The cluster waits.`,
    "A decision needs 2 votes. " +
      "After a long wait, the client learns only that the outcome is unknown: the command may still be chosen.",
  ],
  restarts: ({ node }) => [`Node ${node} restarts.`, "The node finds its earlier votes on its disk. A majority can vote again."],
};

/** Returns what happens and why, or nothing for a vote. The next scene shows that vote. */
export const sentencesOf = (event, earlier) => stories[event.kind]?.(event, earlier);
