// What the frames prove together: how long a state lasts, who has voted, and which step breaks a rule. These facts compare values
// and count nodes. They never assume that the roles are correct.
import { changesOf, children, chosenOf, frames, nodeOf, recording, roleOf, slotOf, table } from "./recording.js";
/** @import { Change, Frame } from "./recording.js" */

/**
 * A scout or a commander, with the indices of its first and last frame. Only a commander has a slot.
 * @typedef {object} Child
 * @property {string} name
 * @property {string} role
 * @property {string} node
 * @property {string} ballot
 * @property {number} slot
 * @property {string} value
 * @property {string[]} acceptors
 * @property {number} needed
 * @property {boolean} housekeeping
 * @property {number} start
 * @property {number} [end]
 * @property {string[]} [lastAnswered] the acceptors that it has counted in the end
 * @property {string[]} senders whose votes a commander has received
 * @property {Map<number, { ballot: string, value: string } | undefined>} found a scout's highest vote by slot, if it is known
 * @property {number} [shownAge]
 */
/**
 * `value` and `ballot` contradict `chosen`. The check "majority" has neither.
 * @typedef {{ check: "C2" | "A5" | "majority", slot: number, value?: string, ballot?: string, chosen?: any }} Violation
 */
/**
 * A time in which a node or a role was in one state. `to` is missing if the period lasts.
 * @typedef {{ node: string, role: string, state: string, ballot?: string, from: Frame, to?: Frame }} Period
 */

/** @type {Period[]} */
export const periods = [];
/** @type {Map<string, Period | undefined>} */
const openPeriods = new Map();
/** @type {Map<string | undefined, number[]>} by ballot */
const ranks = new Map();
/** @type {Map<string, string>} by slot and value */
const firstBallots = new Map();
/** @type {Map<string, { slot: number, wasIgnored: boolean }>} by sender and commands */
const proposals = new Map();
/** @type {Set<string>} the acceptor, the ballot and the slot of each lost p2a */
const lostP2as = new Set();
/** @type {Record<string, string>} */
const receivers = { p1a: "acceptor", p2a: "acceptor", learn: "acceptor", p1b: "leader", p2b: "leader", propose: "leader" };

export function forgetFacts() {
  periods.length = 0;
  for (const map of [openPeriods, ranks, firstBallots, proposals, lostP2as]) map.clear();
}

/**
 * Returns false also if the recording lacks the scouts and commanders of either ballot.
 * @param {string} [ballot]
 * @param {string} [other]
 */
export function isHigher(ballot, other) {
  const [own, others] = [ranks.get(ballot), ranks.get(other)];
  return Boolean(own && others && (own.map((part, i) => part - others[i]).find(Boolean) ?? 0) > 0);
}

/**
 * @param {Frame} frame
 * @param {Omit<Period, "from">} next has an empty state if nothing follows
 */
function enter(frame, next) {
  const key = `${next.role} ${next.node}`,
    open = openPeriods.get(key),
    period = next.state ? { ...next, from: frame } : undefined;
  if (open) open.to = frame;
  if (period) periods.push(period);
  openPeriods.set(key, period);
}

/**
 * @param {Frame} frame
 * @param {Change} change of the table of children
 */
function followChild(frame, { key, is, was }) {
  const known = children.get(key);
  if (known && !is) Object.assign(known, { end: frame.index, lastAnswered: was.answered });
  if (known || !is) return;
  children.set(key, { ...is, name: key, role: roleOf(key), start: frame.index, senders: [...is.answered], found: new Map() });
  ranks.set(is.ballot, is.rank);
  if (is.slot && !firstBallots.has(`${is.slot} ${is.value}`)) firstBallots.set(`${is.slot} ${is.value}`, is.ballot);
}

/**
 * Updates the children and the periods. Returns whether a change is important enough to show its frame by default.
 * @param {Frame} frame
 * @param {Change[]} changes
 */
export function followChanges(frame, changes) {
  /** @param {Change} change */
  const follow = (change) => {
    const { table: name, key, is, was } = change,
      [role, node, set] = name.split(" "),
      mode = table(name).get("mode");
    if (name === "children") followChild(frame, change);
    if (name === "nodes") enter(frame, { node: key, role: "node", state: is });
    if (role === "leader")
      enter(frame, { node, role, state: mode === "passive" ? "" : mode, ballot: table(name).get("ballot_num") });
    if (role === "acceptor" && key === "ballot_num") enter(frame, { node, role, state: is && "held", ballot: is });
    if (name === "children") return !was;
    return set === "accepted" ? Boolean(is) : ["mode", "ballot_num", "slot_out"].includes(key);
  };
  return changes.map(follow).includes(true);
}

/**
 * A leader only passes messages between the acceptors and its scouts and commanders. The views draw one arrow for both hops.
 * @param {Frame} frame
 */
function shortenPath(frame) {
  const { cause } = frame,
    [starter, receiver] = [children.get(cause?.to), children.get(frame.to)];
  if (!cause) return;
  if (cause.kind === "begin" && starter) frame.cause = frames[starter.start];
  if (frame.kind === "p2a")
    frame.sender = changesOf(cause, "children").find((x) => x.is?.slot === slotOf(frame))?.key ?? frame.sender;
  if (!receiver || !["p1b", "p2b"].includes(cause.kind)) return;
  const { kind, sender, ballot, forged } = cause;
  Object.assign(
    frame,
    { kind, sender, ballot, forged, cause: cause.cause, firstHop: cause },
    receiver.slot && { slots: [receiver.slot] },
  );
}

/**
 * Counts the acceptors that have sent a vote, whatever the commander believes.
 * @param {Frame} frame
 * @param {Child} commander
 * @returns {Violation | undefined}
 */
function countVote(frame, commander) {
  const voter = nodeOf(frame.sender),
    counted = changesOf(frame, "children", commander.name).find(({ is, was }) => is?.answered.length > was?.answered.length);
  frame.countsTwice = Boolean(counted) && commander.senders.includes(voter);
  if (!commander.senders.includes(voter)) commander.senders.push(voter);
  frame.distinctVoters = commander.senders.toSorted();
  const lacksMajority = commander.end === frame.index && 2 * commander.senders.length <= commander.acceptors.length;
  if (lacksMajority && !chosenOf(commander.slot)) return { check: "majority", slot: commander.slot };
}

/**
 * Finds a commander, a vote or a choice with another value than the one that a lower ballot has chosen.
 * @param {Frame} frame
 * @returns {Violation | undefined}
 */
function findSecondValue(frame) {
  for (const { table: name, key, is, was } of frame.changes) {
    const isNewCommander = name === "children" && !was,
      isNewVote = name.endsWith(" accepted") && frame.kind === "p2a",
      slot = Number(is?.slot ?? key);
    if (!is?.value || !(isNewCommander || isNewVote || name === "chosen")) continue;
    const chosen = name === "chosen" ? was : chosenOf(slot);
    if (chosen && chosen.value !== is.value && (name === "chosen" || isHigher(is.ballot, chosen.ballot)))
      return { check: isNewCommander ? "C2" : "A5", slot, value: is.value, ballot: is.ballot, chosen };
  }
}

/** @param {Frame} frame */
function noteProposal(frame) {
  const key = `${frame.sender} ${frame.commands}`,
    earlier = proposals.get(key);
  if (earlier?.wasIgnored && earlier.slot !== slotOf(frame)) frame.lostSlot = earlier.slot;
  proposals.set(key, { slot: slotOf(frame), wasIgnored: !frame.isImportant });
}

/**
 * @param {Frame} frame
 * @param {Child} scout
 */
function noteReportedVotes({ sender, slots = [] }, { found, ballot }) {
  for (const slot of slots) {
    const vote = table(`${sender} accepted`).get(String(slot));
    if (!isHigher(ballot, vote?.ballot))
      found.set(slot, undefined); // A later vote has replaced the reported one.
    else if (!found.has(slot) || isHigher(vote.ballot, found.get(slot)?.ballot)) found.set(slot, vote);
  }
}

/**
 * Returns the slots for which the scout has found a vote, while its leader proposes a value that no acceptor has.
 * @param {Frame} adoption
 */
function ignoredSlotsOf(adoption) {
  const found = children.get(adoption.sender)?.found;
  /** @type {(commander: Child) => boolean} */
  const hasOwnValue = ({ slot, value, acceptors }) =>
    [found?.get(slot), ...acceptors.map((node) => table(`acceptor ${node} accepted`).get(String(slot)))].every(
      (vote) => vote?.value !== value,
    );
  return changesOf(adoption, "children").flatMap(({ is }) => (found?.get(is?.slot)?.value && hasOwnValue(is) ? [is.slot] : []));
}

/** @param {Frame} frame */
function noteSyncedVotes(frame) {
  const synced = changesOf(frame, `${frame.to} accepted`).filter(({ is }) => is?.durable);
  if (synced.length > 0) Object.assign(frame, { slots: synced.map(({ key }) => Number(key)), ballot: synced[0].is.ballot });
}

/**
 * Adds the facts of the last frame to it.
 * @param {Frame} frame
 */
export function deriveFacts(frame) {
  if (roleOf(frame.to) === "node") frame.to = `${receivers[frame.kind] ?? "replica"} ${nodeOf(frame.to)}`;
  shortenPath(frame);
  const { kind, ballot } = frame,
    receiver = children.get(frame.to),
    firstBallot = kind === "chosen" ? firstBallots.get(`${slotOf(frame)} ${frame.text}`) : undefined;
  if (kind === "p2a" && frame.lost) lostP2as.add(`${frame.to} ${ballot} ${slotOf(frame)}`);
  else if (kind === "p2a") frame.followsLoss = lostP2as.has(`${frame.to} ${ballot} ${slotOf(frame)}`);
  if (kind === "io completed") noteSyncedVotes(frame);
  if (kind === "propose" && frame.commands.length > 0 && !frame.lost) noteProposal(frame);
  if (firstBallot !== ballot) frame.firstBallot = firstBallot;
  if (kind === "p1b" && receiver && ballot === receiver.ballot) noteReportedVotes(frame, receiver);
  if (kind === "adopted") frame.ignoredSlots = ignoredSlotsOf(frame);
  const isVote = kind === "p2b" && receiver && ballot === receiver.ballot;
  frame.violation = isVote ? countVote(frame, receiver) : findSecondValue(frame);
  if (frame.violation) recording.violation ??= frame;
}
