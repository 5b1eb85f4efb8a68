// What happens to the nodes and to the run as a whole.
import { count, duration, element, html, list, slotsText } from "./markup.js";
import { changesOf, frames, majority, nodesWith, recording, table, voters } from "./recording.js";
import { source } from "./sources.js";
import { violationStory } from "./story_slots.js";
import { paragraph, sentence, waiting } from "./story_words.js";
import { view } from "./view.js";
/** @import { Frame } from "./recording.js" */
/** @import { Stories, Story } from "./story_words.js" */

/** Returns the sentence that the scenario demonstrates, or undefined if the run has none. */
function claim() {
  const [, text] = recording.script?.text.match(/: (.+)/) ?? [];
  return text ? sentence(text) : undefined;
}

/** @param {string} node */
function explainFirstStart(node) {
  const quorum = `${majority()} of ${voters().length} acceptors`;
  if (table("chosen").size === 0) return `Nothing can be decided until a majority, ${quorum}, is connected and has a leader.`;
  if (table("cluster").has("acceptors") && !voters().includes(node) && nodesWith("acceptor").includes(node))
    return "It is not a member, so it does not vote. It copies the state, and waits until the cluster decides to add it.";
  return "It connects to the other nodes, and learns the slots that are decided.";
}

/**
 * @param {Frame} frame
 * @returns {Story}
 */
function nodeStarts(frame) {
  const [status] = changesOf(frame, "nodes");
  if (!status?.was) return [`Node ${frame.node} starts.`, explainFirstStart(status?.key)];
  return [
    `Node ${frame.node} restarts.`,
    "Its roles remember only what is on its disk. An acceptor must find its promise and its votes there.",
  ];
}

/**
 * @param {Frame} frame
 * @returns {Story}
 */
function nodeStops(frame) {
  const open = changesOf(frame, "children").flatMap((x) => x.was.slot ?? []),
    [mode] = changesOf(frame, `leader ${frame.node}`, "mode");
  const what = `Node ${frame.node} ${frame.text}${mode?.was === "active" ? " while it leads" : ""}.`;
  if (open.length === 0) return [what, "Only what it has synced to disk is sure to survive."];
  return [
    what,
    paragraph(
      `It leaves ${slotsText(open)} unfinished.`,
      "Messages that it has sent may still arrive, and the next leader must find out what they achieved.",
    ),
  ];
}

/**
 * @param {Frame} frame
 * @returns {Story}
 */
function gap({ length, changes }) {
  const { was, is } = changes.find((x) => x.key === "slot_out" && x.was) ?? {};
  const progress = is ? `, in which ${count(is - was, "slot")} ${is - was > 1 ? "were" : "was"} performed` : "";
  return [
    `The frames omit ${duration(length)}${progress}.`,
    "Under load, the web UI gets only windows of consecutive steps, so that the cluster keeps its speed.",
  ];
}

/** @returns {Story} */
function end() {
  const invitation = source.kind === "file" ? "" : "Go back to any step, and change the story with “Commands and faults”.";
  if (claim() && !frames.some(({ kind }) => ["branch", "failure"].includes(kind)))
    return ["The story is over.", `${claim()} ${invitation}`];
  return [
    waiting() ?? "The simulation has run up to here.",
    "Send a command or inject a fault with “Commands and faults”, here or at any earlier step. “Scenarios” has stories to watch.",
  ];
}

/** @returns {Story} */
function script() {
  const start =
    table("chosen").size > 0 ? "The cluster has chosen its first slots, for sessions and one write at each node. " : "";
  return [claim() ?? "The cluster is ready.", `${start}Press space to play, or → for one step.`];
}

/**
 * @param {Frame} frame
 * @returns {Story}
 */
function broken({ check, text }) {
  const what = check === "scenario" ? "The scenario does not go as its script expects." : `The check “${check}” fails.`,
    taken = frames.findLast(({ action }) => action)?.action ?? 0,
    advice = `${taken < view.run.actions.length ? "Your next action is left out. " : ""}Step back to see how it happened.`,
    culprit = recording.violation?.violation?.check === check && recording.violation && violationStory(recording.violation);
  if (culprit) return [what, paragraph(...culprit, advice)];
  const definition = [...element("invariants").querySelectorAll("dt")]
    .find((x) => x.textContent === check)
    ?.nextSibling?.textContent?.trim();
  const details = text.replace(/<(\d+\w+),(\d+),(#\w+|no-op)[^>]*>/g, "⟨$1, $2, $3⟩");
  return [what, html`${definition ? `${check} says: ${definition} Here: ${details}.` : sentence(details)} ${advice}`];
}

/** @param {Frame} frame */
const linkOf = ({ node, other }) => `The link between ${list([node, other].sort())}`;

/** @type {Stories} */
export const hostStories = {
  "node starts": nodeStarts,
  "node stops": nodeStops,
  "node freezes": ({ node }) => [
    `Node ${node} freezes.`,
    "Its messages wait in their mailboxes. The other nodes cannot know whether it is slow or dead.",
  ],
  "node resumes": ({ node }) => [
    `Node ${node} resumes.`,
    "It handles the messages that have waited. Ballots protect it from acting on old knowledge.",
  ],
  connected: ({ node, other }) => [`Node ${node} is connected with ${other}.`, "Their roles can now exchange messages."],
  disconnected: ({ node, other }) => [
    `Node ${node} loses its connection with ${other}.`,
    "Running nodes keep trying to connect.",
  ],
  cut: (frame) => [`${linkOf(frame)} is cut.`, "Nodes notice the missing messages only by a timeout."],
  repaired: (frame) => [`${linkOf(frame)} works again.`, "The nodes connect again if their connection has ended."],
  "disk slows": ({ node }) => [
    `The disk of node ${node} becomes slow.`,
    "Each write now takes longer. A decision waits for this disk only if the faster ones are no majority.",
  ],
  "disk recovers": ({ node }) => [`The disk of node ${node} is fast again.`, "Its acceptor can vote without delay."],
  fault: ({ text }) => [
    `Fault: ${text.toLowerCase()}.`,
    "The simulator injects faults, and checks the invariants after every step.",
  ],
  operator: ({ text }) => [
    `${text.replace("THE OPERATOR RUNS", "An operator runs")}.`,
    "An operator can change a cluster while it runs.",
  ],
  failure: ({ text }) => ["An action has failed.", sentence(text)],
  narration: ({ text }) => [text.split(" | ")[0], text.split(" | ")[1]],
  gap,
  end,
  script,
  broken,
};
