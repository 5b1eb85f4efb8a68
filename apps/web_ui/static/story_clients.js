// Clients, their commands and replies, and the replicas that perform them.
import { countOf, textOf } from "./commands.js";
import { count, excerpt, html, isolated } from "./markup.js";
import { brokenStep, changesOf, majority, slotOf, table, voters } from "./recording.js";
import { between } from "./story_elections.js";
import { nameOf, paragraph, rolesReason, rule, sentence, subjectOf } from "./story_words.js";
/** @import { Text } from "./markup.js" */
/** @import { Frame } from "./recording.js" */
/** @import { Stories, Story } from "./story_words.js" */

/** @param {Frame} frame */
const commandsOf = ({ text, commands, tracked }) => isolated(textOf(text, commands, tracked));

/**
 * Only the type of a reply says whether it is an error. Quotation marks separate a stored text from the same word of the server.
 * @param {Frame} frame
 * @returns {Text}
 */
function replyText({ reply, text }) {
  if (reply === "error") return html`the error ${isolated(excerpt(text.split(" ")[0]))}`;
  if (reply === "text") return text ? html`“${isolated(excerpt(text))}”` : "an empty string";
  return isolated(excerpt(text) || "an empty string");
}

/**
 * Describes the end of a command of the viewer or of the scenario.
 * @param {Frame} frame
 * @returns {Story}
 */
export function clientReceives(frame) {
  const { reply, text, cause } = frame,
    asked = isolated(cause ? excerpt(cause.text) : "A command");
  if (reply === "unsent") return [html`${asked} is not sent: ${text}.`, "A client must then connect to another node."];
  if (reply === "none")
    return [html`${asked} gets no reply: ${text}.`, "Without a reply, a client cannot know whether a write was performed."];
  const what = html`${asked} returns ${replyText(frame)}.`;
  if (reply === "error") return [what, isolated(sentence(text.slice(text.indexOf(" ") + 1).replace(/[\s:,]+$/, "")))];
  if (brokenStep()) return [what, "A rule is broken, so this reply may be wrong."];
  if (!frame.tracked[0]?.request) return [what, "A gateway answers some commands by itself, without a replica."];
  return [what, "A reply reflects every write that was acknowledged before the command was sent."];
}

/**
 * A message with several replies has only the text of the first one, which may belong to another client.
 * @param {Frame} frame
 */
function answer(frame) {
  const { sender, to, commands, tracked, reply } = frame,
    known = tracked.find(({ hasClient }) => hasClient);
  const including = known && html`, including ${isolated(excerpt(known.text))}`;
  if (countOf(commands) > 1)
    return html`${subjectOf(sender)} answers ${countOf(commands)} commands of ${nameOf(to)}${including}.`;
  return html`${subjectOf(sender)} answers ${nameOf(to)}${reply && html` with ${replyText(frame)}`}.`;
}

/**
 * @param {Frame} frame
 * @returns {Story}
 */
function commandReplies(frame) {
  const { sender, to, reply, tracked, commands } = frame;
  if (!reply)
    return [answer(frame), "The answer has no result: the replica has refused the commands, or their session has ended."];
  if (tracked[0]?.request?.isAttempt && countOf(commands) === 1)
    return [
      html`${subjectOf(sender)} answers an attempt of ${isolated(excerpt(tracked[0].text))}.`,
      `If the attempt has found nothing, the command waits at ${nameOf(to)}, which tries again after a change of its key.`,
    ];
  if (reply === "error") return [answer(frame), "An error is a result too, and the gateway passes it on to its client."];
  return [answer(frame), "A replica may confirm a write only after it is on a majority of the disks."];
}

/**
 * Describes a replica's progress, or a step that stands for a catch-up. Both matter more than the message that caused them.
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
export function progressStory(frame) {
  const { kind, to, catchUp } = frame,
    [slotOut] = changesOf(frame, to, "slot_out");
  if (catchUp?.count)
    return [
      `${subjectOf(to)} catches up: it stores the decided values of ${count(catchUp.count, "slot")}.`,
      "The acceptor has missed these slots. With its copies, they survive the loss of one more disk.",
    ];
  if (!slotOut?.was || !(slotOut.is > slotOut.was)) return undefined;
  const first = catchUp?.slotOut ?? slotOut.was,
    slots = slotOut.is - first > 1 ? `slots ${first} to ${slotOut.is - 1}` : `slot ${first}`;
  const order = "All replicas perform the same commands in the same order, so they reach the same state.";
  return [
    `${subjectOf(to)} ${kind === "io completed" ? "advances past" : "performs"} ${slots}.`,
    paragraph(
      kind === "learned" ? "It catches up: the reports of the acceptors prove which values are chosen." : "",
      brokenStep() ? "A rule is broken, so the replicas may reach different states." : order,
      rule("R3"),
    ),
  ];
}

/**
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
function decision(frame) {
  const { to } = frame,
    slotOut = table(to).get("slot_out");
  if (!changesOf(frame, `${to} decisions`).some(({ is }) => is)) return undefined;
  return [
    `${subjectOf(to)} receives the decision for slot ${slotOf(frame)}.`,
    slotOut < slotOf(frame)
      ? html`It must perform slot ${slotOut} first. ${rule("R2")}`
      : "It performs this slot in a later step.",
  ];
}

/** @type {Stories} */
export const clientStories = {
  "client sends": ({ node, text }) => [
    html`A client sends ${isolated(excerpt(text))} to node ${node}.`,
    "The node's gateway passes commands to a replica. Any node accepts any command.",
  ],
  "client receives": clientReceives,
  request: (frame) =>
    rolesReason(frame) ?? [
      html`${subjectOf(frame.to)} receives ${commandsOf(frame)}.`,
      "The replica may perform a write only after the cluster has agreed on its slot.",
    ],
  forward: between(
    (a, b) => `${a} forwards the request to ${b}.`,
    "Usually only the replica on the leader's node proposes, so that replicas do not compete for slots.",
  ),
  decision,
  opened: between(
    (a, b) => `${a} answers the request of ${nameOf(b)} for a session.`,
    "A session lets the replicas perform each command at most once.",
  ),
  "command replies": commandReplies,
  learn: between((a, b) => `${a} asks ${b} for its votes.`, "A replica can catch up without the leader."),
  learned: between(
    (a, b) => `${a} reports its votes to ${b}.`,
    "A value counts as chosen if a majority reports the same ballot, or if the acceptor knows that the slot is decided.",
  ),
  "decide again": between(
    (a) => `${a} asks the leader to decide some slots again.`,
    "The acceptors that have answered do not prove which values are chosen.",
  ),
  read: (frame) => [
    html`${subjectOf(frame.to)} receives ${commandsOf(frame)}.`,
    "A read needs no slot. The replica finds out the highest accepted slot, and waits until it has performed that slot.",
  ],
  "ask highest": between(
    (a, b) => `${a} asks ${b} for its highest slot.`,
    "Every acknowledged write is on a majority, so any majority knows of it.",
  ),
  highest: ({ sender, to }) => [
    `${subjectOf(sender)} reports its highest slot to ${to}.`,
    `A read needs ${majority()} of ${voters().length} answers.`,
  ],
  "query replies": (frame) => [
    answer(frame),
    "The answer must reflect every write that was acknowledged before the read started.",
  ],
};
