// One sentence on what happens at the present step, and one or two on why. Each claim follows from the facts of the recording.
// A rule of Paxos says "must" or "may", because a role with a bug can break it.
import { html, isolated } from "./markup.js";
import { nodeOf, present, statusOf, table } from "./recording.js";
import { clientStories, progressStory } from "./story_clients.js";
import { electionStories, modeStory } from "./story_elections.js";
import { hostStories } from "./story_hosts.js";
import { slotStories, violationStory } from "./story_slots.js";
import { isCut, nameOf, paragraph, rolesReason, subjectOf } from "./story_words.js";

/** For each kind of frame, a function that returns what happens and why, or nothing if a general description is enough. */
const stories = new Map(Object.entries({ ...hostStories, ...electionStories, ...slotStories, ...clientStories }));

function whyLost(fromNode, toNode) {
  if (statusOf(toNode) === "down") return `Node ${toNode} is down. `;
  return isCut(fromNode, toNode) ? "The link is cut. " : "";
}

function lost({ kind, sender, to, slots, ballot }) {
  const isVote = slots?.every((slot) => table(`${sender} accepted`).get(String(slot))?.ballot === ballot);
  const recovery = {
    p2a: "The commander needs only a majority of votes, and asks again if too few arrive.",
    p2b: isVote && "The vote stays on the acceptor's disk, where a later request or a scout can find it.",
    decision: "Decisions are not sent twice. A replica that notices a hole learns the value from the acceptors.",
  }[kind];
  return [
    `The message “${kind}” from ${nameOf(sender)} to ${nameOf(to)} is lost.`,
    whyLost(nodeOf(sender), nodeOf(to)) +
      (recovery || "Paxos tolerates the loss of any message. Timers repeat whatever is still needed."),
  ];
}

function forged({ forged: isForged, kind, sender, to, slots }) {
  if (!isForged) return undefined;
  return [
    `${subjectOf(to)} gets a forged ${kind} from ${nameOf(sender)}.`,
    paragraph(
      kind === "p1b" && !slots ? "An interceptor has changed it, and it reports no vote." : "An interceptor has changed it.",
      "Paxos survives lost, late and repeated messages, but no false ones.",
    ),
  ];
}

/** Describes any step, also those of users' roles. */
function plain({ kind, sender, to, text, events: [first] }) {
  const origin = sender ? ` from ${nameOf(sender)}` : "";
  const action = kind === "begin" ? "starts" : `handles “${kind}”${origin}`;
  return [`${subjectOf(to)} ${action}.`, first ? `It is now ${first.subject}: ${first.reason}.` : isolated(text)];
}

function storyOf(frame) {
  if (frame.lost) return lost(frame);
  const change = () => frame.to && (modeStory(frame) ?? progressStory(frame));
  return (
    violationStory(frame) ?? forged(frame) ?? change() ?? stories.get(frame.kind)?.(frame) ?? rolesReason(frame) ?? plain(frame)
  );
}

export function story() {
  const [what, why] = storyOf(present());
  return html`<h1>${what}</h1><p>${why}</p>`;
}
