// Phase 2: how a slot gets its value, and which step breaks a rule.
import { hasSameCommands, textOf, textOfSlot } from "./commands.js";
import { isHigher } from "./facts.js";
import { html, isolated, list, slotsText } from "./markup.js";
import {
  changesOf,
  children,
  chip,
  chosenOf,
  commandOf,
  frames,
  hashOf,
  majority,
  nodeOf,
  owner,
  roleOf,
  slotOf,
  statusOf,
  table,
  voters,
} from "./recording.js";
import { between, refusal } from "./story_elections.js";
import { nameOf, paragraph, rolesReason, rule, subjectOf, waiting } from "./story_words.js";
/** @import { Frame } from "./recording.js" */
/** @import { Stories, Story } from "./story_words.js" */

const lateMs = 20;
/** @type {(slot: number, value: string) => import("./markup.js").Text} The hash separates values with the same text. */
const valueText = (slot, value) => html`${isolated(textOfSlot(slot, value))} (${hashOf(value)})`;

/**
 * Describes a step whose own facts break a rule.
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
export function violationStory(frame) {
  const { violation, to, sender, distinctVoters = [] } = frame;
  if (!violation) return undefined;
  const { check, slot, value = "", ballot = "", chosen } = violation;
  if (check === "majority") {
    const decision = `decides slot ${slot} with ${distinctVoters.length} of ${children.get(to)?.acceptors.length} votes.`;
    return [
      frame.countsTwice
        ? `The commander counts the vote of ${nameOf(sender)} twice, and ${decision}`
        : `The commander ${decision}`,
      html`The value is not chosen. The next leader may never find it, and may decide another one for this slot. ${rule("R1")}`,
    ];
  }
  const values = paragraph(
    html`A majority has chosen ${valueText(slot, chosen.value)} under ${chip(chosen.ballot)}.`,
    html`The value of ballot ${chip(ballot)} is ${valueText(slot, value)}.`,
  );
  const wasIgnored = frames.some((x) => x.ballot === ballot && x.ignoredSlots?.includes(slot)),
    cause = wasIgnored ? "The leader has ignored the vote that its scout found." : "Replicas can now differ.";
  const election = frame.kind === "adopted" ? " wins the election and" : "";
  if (check === "C2")
    return [
      `Leader ${owner(ballot)}${election} proposes a second value for slot ${slot}, which breaks C2.`,
      paragraph(values, cause, rule("C2")),
    ];
  const what = to
    ? `${subjectOf(to)} accepts a second value for slot ${slot}, which breaks A5.`
    : `Slot ${slot} is chosen a second time, with another value.`;
  return [what, paragraph(values, cause, rule("A5"))];
}

/** @param {Frame} frame */
function explainProposal({ members, lostSlot }) {
  if (members)
    return paragraph(
      "A membership change is a value like any other.",
      "It applies WINDOW slots later, so all nodes agree on the acceptors of each slot.",
    );
  if (lostSlot) return `The proposal for slot ${lostSlot} has not won, so the replica tries another slot.`;
  return "The leader spawns a commander, whose only task is to get this value accepted by a majority.";
}

/**
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
function propose(frame) {
  const slot = slotOf(frame),
    commands = isolated(textOf(commandOf(frame.text), frame.commands, frame.tracked)),
    what = html`${subjectOf(frame.sender)} proposes ${commands} for slot ${slot}`;
  if (changesOf(frame, "children").some(({ is }) => is?.slot === slot)) return [html`${what}.`, explainProposal(frame)];
  const own = [...table("children").values()].find((child) => child.slot === slot && child.node === nodeOf(frame.to)),
    rival = own ?? chosenOf(slot);
  if (!rival) return rolesReason(frame) ?? [html`${what}.`, "The leader starts no commander for it in this step."];
  const holder = own ? "The leader has" : "A majority has chosen";
  if (hasSameCommands(frame, rival.value)) return [html`${what} again.`, `${holder} this proposal already.`];
  return [
    html`${what} too.`,
    paragraph(
      html`${holder} ${isolated(textOfSlot(slot, rival.value))} for this slot already.`,
      "A slot gets only one value.",
      rule("C1"),
    ),
  ];
}

/**
 * @param {Frame} frame
 * @param {import("./recording.js").Change} vote
 */
function explainVote({ sender, ballot, t, cause, followsLoss }, { key: slot, is, was }) {
  const chosen = chosenOf(slot),
    delayMs = Math.round((t - (cause?.t ?? t)) / 1000);
  if (chosen && chosen.value !== is.value)
    return html`This vote comes too late: the slot was chosen under ${chip(chosen.ballot)}, with another value.`;
  if (chosen && isHigher(ballot, chosen.ballot))
    return html`The slot was chosen under ${chip(chosen.ballot)}, and this leader proposes the same value. ${rule("C2")}`;
  if (followsLoss) return "One copy of this p2a was lost, but the leader has sent another one.";
  if (statusOf(nodeOf(sender)) === "down") return "The sender is dead, but its message was already in the network.";
  if (was && was.ballot !== ballot) return html`The vote replaces its vote under ${chip(was.ballot)}. ${rule("A2")}`;
  if (chosen && delayMs > lateMs)
    return `This p2a has taken ${delayMs} ms. The slot is chosen already, because a majority suffices.`;
  if (chosen)
    return "The slot is chosen already. A leader asks the fastest majority first, and the other acceptors up to 20 ms later.";
  const place = is.durable ? "" : " The vote is only in memory so far, and does not count yet.";
  return html`It has promised no higher ballot.${place} ${rule("A2")}`;
}

/**
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
function p2a(frame) {
  const { to, ballot } = frame,
    slot = String(slotOf(frame)),
    [vote] = changesOf(frame, `${to} accepted`, slot);
  if (vote?.is) return [html`${subjectOf(to)} accepts slot ${slot} under ballot ${chip(ballot)}.`, explainVote(frame, vote)];
  const hasVoted = table(`${to} accepted`).get(slot)?.ballot === ballot;
  return (
    refusal(frame) ??
    rolesReason(frame) ??
    (hasVoted ? [`${subjectOf(to)} is asked again for its vote for slot ${slot}.`, "It has voted already."] : undefined)
  );
}

/**
 * @param {Frame} frame
 * @returns {Story}
 */
function chosen(frame) {
  const { ballot = "", voters: names = [], firstBallot } = frame,
    acceptorsHave = names.length > 1 ? `acceptors ${list(names.toSorted())} have` : `acceptor ${list(names)} has`,
    what = `Slot ${slotOf(frame)} is chosen: ${acceptorsHave} its value on disk.`;
  if (firstBallot)
    return [
      what,
      paragraph(
        html`Leader ${owner(firstBallot)} proposed this value first, under ballot ${chip(firstBallot)}.`,
        html`Leader ${owner(ballot)} has proposed the same value again under ${chip(ballot)}.`,
        rule("C2"),
      ),
    ];
  return [
    what,
    paragraph(
      html`That is a majority under ballot ${chip(ballot)}, so no later ballot may choose another value.`,
      "No actor knows this until the votes arrive.",
      rule("A5"),
    ),
  ];
}

/**
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
function p2b(frame) {
  const { sender, to, slots, ballot, distinctVoters = [] } = frame,
    commander = children.get(to);
  if (!commander)
    return (
      slots && [
        `The vote of ${nameOf(sender)} for ${slotsText(slots)} arrives.`,
        "A leader passes a vote on to the commander of that slot, if one still runs.",
      ]
    );
  const { slot, needed, acceptors } = commander,
    earlier = chosenOf(slot),
    hasEnded = commander.end === frame.index;
  if (ballot !== commander.ballot)
    return [
      html`The commander learns that ${nameOf(sender)} has promised ${chip(ballot)}.`,
      hasEnded ? "It notifies its leader, and ends." : "That is no vote under its ballot.",
    ];
  if (frame.countsTwice)
    return [
      `The commander counts the vote of ${nameOf(sender)} twice${hasEnded ? `, and decides slot ${slot}` : ""}.`,
      paragraph(
        `That is a bug: it has received ${distinctVoters.length} of ${acceptors.length} votes, and a decision needs ${needed}.`,
        earlier?.value === commander.value ? "By luck, a majority has the value on disk already." : "The value is not chosen.",
      ),
    ];
  if (!hasEnded)
    return [
      `The vote of ${nameOf(sender)} for slot ${slot} arrives.`,
      `A decision needs ${needed} votes, a majority of the ${acceptors.length} acceptors.`,
    ];
  if (2 * distinctVoters.length <= acceptors.length)
    return [
      `The commander decides slot ${slot} with ${distinctVoters.length} of ${acceptors.length} votes.`,
      "That is a bug. By luck, a majority has a value on disk already.",
    ];
  if (earlier && earlier.value === commander.value && isHigher(ballot, earlier.ballot))
    return [
      `Slot ${slot} is decided, with the value that was chosen before.`,
      paragraph(
        html`It was first chosen under ${chip(earlier.ballot)}.`,
        html`Any two majorities share an acceptor, so the scout of ${chip(ballot)} had to find it.`,
        rule("C2"),
      ),
    ];
  return [
    `The vote of ${nameOf(sender)} completes a majority for slot ${slot}.`,
    "The commander sends the decision to all replicas, and ends.",
  ];
}

/** @type {Stories} */
export const slotStories = {
  propose,
  p2a,
  "io completed": ({ to, slots }) =>
    slots && [
      `${subjectOf(to)} has its vote for ${slotsText(slots)} on disk.`,
      html`Now the vote survives a power cut, so the acceptor may report it. ${rule("A3")}`,
    ],
  chosen,
  p2b,
  tick: ({ to }) =>
    children.has(to)
      ? [
          waiting(to) ?? `The ${roleOf(to)} still waits for answers.`,
          `It needs ${majority()} of the ${voters().length} acceptors, because the others might decide differently.`,
        ]
      : undefined,
  reminder: between(
    (a, b) => `${a} reminds ${b} of an earlier message.`,
    "A value may be large and only late, so a timer repeats just its name.",
  ),
  resend: between(
    (a, b) => `${a} asks ${b} for another copy.`,
    "The reminder has arrived without its message, so that message is lost.",
  ),
};
