// Phase 1, and the messages with which leaders watch each other.
import { isHigher } from "./facts.js";
import { html, slotsText } from "./markup.js";
import { changesOf, children, chip, owner, table } from "./recording.js";
import { nameOf, paragraph, rolesReason, rule, subjectOf } from "./story_words.js";
/** @import { Frame } from "./recording.js" */
/** @import { Stories, Story } from "./story_words.js" */

/** @type {(frame: Frame, state: string) => import("./recording.js").RoleEvent | undefined} */
const eventOf = (frame, state) => frame.events.find((x) => x.kind === "changed" && x.subject === state);

/** @param {Frame} frame */
function explainElection(frame) {
  const cause = eventOf(frame, "candidate")?.fields.cause?.replace("is connected, but", "seems connected, but");
  return paragraph(
    `The reason: ${cause ?? "unknown"}.`,
    "A ballot is a round and a node. The leader spawns a scout, which asks the acceptors to promise this ballot.",
  );
}

/**
 * @param {Frame} frame
 * @param {string} ballot
 */
function explainAdoption({ slots, ignoredSlots = [] }, ballot) {
  if (ignoredSlots.length > 0)
    return paragraph(
      `The scout found a vote for ${slotsText(ignoredSlots)}, but the leader ignores it and proposes another value.`,
      "That is a bug, because the value may be chosen already.",
      rule("C2"),
    );
  if (slots)
    return paragraph(
      `The scout found a vote for ${slotsText(slots)}.`,
      "Such a value may be chosen already, so the leader must propose no other one.",
      rule("C2"),
    );
  return paragraph(
    html`Ballot ${chip(ballot)} is node ${owner(ballot)}'s attempt to lead in round ${parseInt(ballot)}.`,
    "No acceptor reported a vote for an open slot, so the leader may propose any value.",
  );
}

/**
 * Describes a change of a leader's mode, which matters more than the message that caused it.
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
export function modeStory(frame) {
  const { to, kind } = frame,
    [mode] = changesOf(frame, to, "mode"),
    ballot = table(to).get("ballot_num");
  if (table(to).get("mode") === "candidate" && (mode || changesOf(frame, to, "ballot_num").length))
    return [html`${subjectOf(to)} starts an election with ballot ${chip(ballot)}.`, explainElection(frame)];
  if (mode?.is === "active")
    return [html`${subjectOf(to)} wins the election: a majority has promised ${chip(ballot)}.`, explainAdoption(frame, ballot)];
  if (!mode?.was || mode.is !== "passive") return undefined;
  return [
    kind === "preempted"
      ? html`${subjectOf(to)} is preempted by ballot ${chip(frame.ballot)}.`
      : `${subjectOf(to)} becomes passive.`,
    paragraph(
      `The reason: ${eventOf(frame, "passive")?.reason ?? "unknown"}.`,
      "A passive leader watches the active one, instead of competing with a higher ballot.",
    ),
  ];
}

/**
 * Describes an acceptor that gets a p1a or a p2a after it has promised a higher ballot.
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
export function refusal({ to, ballot, events }) {
  const promised = table(to).get("ballot_num");
  if (!isHigher(promised, ballot) || events.length === 0) return undefined;
  return [
    html`${subjectOf(to)} refuses ballot ${chip(ballot)}.`,
    html`It has promised the higher ballot ${chip(promised)}. Its answer preempts the sender's leader. ${rule("A1")}`,
  ];
}

/**
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
function p1a(frame) {
  const { to, ballot } = frame;
  if (changesOf(frame, to, "ballot_num").length)
    return [
      html`${subjectOf(to)} promises ballot ${chip(ballot)}.`,
      html`From now on it must refuse all lower ballots, so an earlier leader can get no more votes from it. ${rule("A1")}`,
    ];
  const promised = chip(table(to).get("ballot_num"));
  return (
    refusal(frame) ?? rolesReason(frame) ?? [`The scout asks ${to} for its votes.`, html`The acceptor has promised ${promised}.`]
  );
}

/**
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
function p1b(frame) {
  const { sender, to, ballot, slots } = frame,
    scout = children.get(to);
  if (!scout)
    return (
      rolesReason(frame) ?? [
        `${subjectOf(to)} receives the answer of ${nameOf(sender)}.`,
        "A leader passes such answers on to its scout.",
      ]
    );
  if (ballot !== scout.ballot)
    return [
      html`The scout learns that ${nameOf(sender)} has promised ${chip(ballot)}.`,
      isHigher(scout.ballot, ballot)
        ? "That is no promise of the scout's ballot."
        : "One higher ballot is enough to end the election.",
    ];
  if (!slots)
    return [
      html`${subjectOf(sender)} confirms its promise of ${chip(ballot)} and reports no votes.`,
      "The scout has asked only for the slots that its leader does not know to be decided.",
    ];
  return [
    `${subjectOf(sender)} confirms its promise and reports its ${slots.length > 1 ? "votes" : "vote"} for ${slotsText(slots)}.`,
    "The scout cannot know whether a reported value is chosen. It keeps the value with the highest ballot for each slot.",
  ];
}

/**
 * Returns the story of a message that needs no more than its two actors.
 * @param {(sender: string, receiver?: string) => string} what
 * @param {string} why
 * @returns {Stories[string]}
 */
export const between = (what, why) => (frame) => (frame.sender ? [what(subjectOf(frame.sender), frame.to), why] : undefined);

/** @type {Stories} */
export const electionStories = {
  p1a,
  p1b,
  adopted: (frame) =>
    rolesReason(frame) ?? [
      `${subjectOf(frame.to)} receives the votes that its scout has found.`,
      "An active leader runs a scout when a replica cannot find out which values are chosen. It then decides those slots again.",
    ],
  ping: between(
    (a, b) => `${a} pings ${b}.`,
    "Leaders watch each other. A long silence of the active leader starts an election.",
  ),
  pong: between((a, b) => `${a} answers the ping of ${b}.`, "While the active leader answers, the others stay passive."),
  "take over": between(
    (a, b) => `${a} asks ${b} to take over.`,
    "The sender transfers its leadership, or cannot reach the active leader.",
  ),
  leading: between((a, b) => `${a} reports its progress to ${b}.`, "The replica learns who leads and which slots are decided."),
  heartbeat: between(
    (a, b) => `${a} sends a heartbeat to ${b}.`,
    "Heartbeats overtake large values, so a slow leader is not taken for a dead one.",
  ),
  "heartbeat reply": between(
    (a, b) => `${a} answers the heartbeat of ${b}.`,
    "A leader that gets no answers from a majority may be replaced.",
  ),
  "ask pre vote": between(
    (a, b) => `${a} asks ${b} whether it has lost the active leader too.`,
    "One bad link must not cause an election, so a majority has to agree first.",
  ),
  "pre vote": between(
    (a, b) => `${a} agrees that ${b} may start an election.`,
    "This is no promise. It only says that no working leader sends heartbeats.",
  ),
};
