// Follows single commands through requests, slots and replies. A session and a cid identify a write, and a query's number and an
// index identify a read. A text identifies nothing, because many clients may send the same one.
import { commandOf, nodeOf, recording, slotOf } from "./recording.js";
/** @import { Frame, Range } from "./recording.js" */

/**
 * `start` and `end` are steps of its client, if the recording has those. Otherwise they are steps of a replica. `end` is a gap if
 * the reply is omitted. `request` is the latest step in which a replica receives it.
 * @typedef {{ text: string, start: Frame, end?: Frame, hasClient: boolean, request?: Frame }} Command
 */

/** @type {Command[]} In the order of their starts. */
export const commands = [];
/** @type {Map<string, Map<number, Command>>} The commands without a replica's reply, by sequence and number. */
const inFlight = new Map();
/** @type {Map<number, { value: string, ranges: Range[], tracked: Command[] }>} The latest value that has a commander, by slot. */
const slotContents = new Map();
/** @type {Set<Frame>} The frames "submitted" of the reads that no replica has received. */
const submittedReads = new Set();
const replyKinds = ["command replies", "query replies"];

export function forgetCommands() {
  commands.length = 0;
  inFlight.clear();
  submittedReads.clear();
  slotContents.clear();
}

/** @param {Range[]} ranges */
export const countOf = (ranges) => ranges.reduce((total, [, , count]) => total + count, 0);

/**
 * Returns the text of several commands. A command of the viewer or of the scenario comes first.
 * @param {string} text names the first of the commands
 * @param {Range[]} ranges
 * @param {Command[]} tracked
 */
export function textOf(text, ranges, tracked) {
  const known = tracked.find(({ hasClient }) => hasClient);
  return known && countOf(ranges) > 1 ? `${known.text} and ${countOf(ranges) - 1} more` : text;
}

/**
 * @param {number} slot
 * @param {string} value
 */
export function textOfSlot(slot, value) {
  const known = slotContents.get(slot);
  return known?.value === value ? textOf(commandOf(value), known.ranges, known.tracked) : commandOf(value);
}

/** @param {Frame} frame */
export const commandStartedBy = (frame) => frame.tracked.find(({ start }) => start === frame);

/**
 * @param {Frame} start
 * @param {boolean} hasClient
 */
function startCommand(start, hasClient) {
  const command = { text: start.text, start, hasClient };
  commands.push(command);
  return command;
}

/**
 * @param {Range} range
 * @param {Command} command
 */
function identify([sequence, number], command) {
  inFlight.set(sequence, (inFlight.get(sequence) ?? new Map()).set(number, command));
}

/**
 * Each gateway numbers its queries from 1, so a read keeps its identity only together with its replica.
 * @param {Frame} frame
 * @returns {Range[]}
 */
function rangesOf({ kind, commands: ranges, to, sender }) {
  const replica = nodeOf(kind === "read" ? to : sender);
  return ranges.map(([sequence, ...numbers]) => [sequence.startsWith("query") ? `${sequence} ${replica}` : sequence, ...numbers]);
}

/**
 * Returns the known commands in a range, and forgets them if they `end`.
 * @param {Range} range
 * @param {boolean} end
 */
function commandsIn([sequence, first, count], end) {
  const known = inFlight.get(sequence) ?? new Map(),
    found = [...known].filter(([number]) => first <= number && number < first + count);
  for (const [number] of end ? found : []) known.delete(number);
  if (known.size === 0) inFlight.delete(sequence);
  return found;
}

/**
 * Finds the submitted reads in a query. If two gateways have a query of this number, each uses the replica of its own node.
 * @param {Frame} query
 * @param {Range} range with the replica
 */
function identifyReads(query, [sequence]) {
  const candidates = [...submittedReads].filter(({ commands: [[submittedTo]] }) => submittedTo === query.commands[0][0]),
    gateway = (candidates.find(({ cause }) => cause?.node === nodeOf(query.to)) ?? candidates[0])?.cause?.node;
  for (const submitted of candidates.filter(({ cause }) => cause?.node === gateway)) {
    submittedReads.delete(submitted);
    for (const command of submitted.tracked) identify([sequence, submitted.commands[0][1], 1], command);
  }
}

/** @param {Frame} frame of a message that names its commands */
function trackMessage(frame) {
  const { kind } = frame,
    ranges = rangesOf(frame),
    isReply = replyKinds.includes(kind) && !frame.lost;
  if (kind === "read") identifyReads(frame, ranges[0]);
  frame.tracked = ranges.flatMap((range) => commandsIn(range, isReply).map(([, command]) => command));
  if (["request", "read"].includes(kind) && frame.tracked.length === 0 && !frame.sender && recording.showsRequests) {
    frame.tracked = [startCommand(frame, false)];
    identify(ranges[0], frame.tracked[0]);
  }
  if (["request", "read"].includes(kind)) for (const command of frame.tracked) command.request = frame;
  for (const command of isReply ? frame.tracked : []) if (!command.hasClient) command.end = frame;
}

/**
 * The replies of the commands in flight are omitted. Only a client's own steps are recorded in any case.
 * @param {Frame} gap
 */
function endAtGap(gap) {
  for (const known of inFlight.values())
    for (const [number, command] of known) {
      if (command.hasClient) continue;
      command.end = gap;
      known.delete(number);
    }
}

/**
 * Returns the slots for which a frame does work.
 * @param {Frame} frame
 */
function slotsOf({ kind, slots, changes }) {
  const { was, is } = changes.find((change) => change.key === "slot_out" && change.was) ?? {};
  if (is - was === 1) return [was];
  return ["p1b", "adopted"].includes(kind) ? [] : (slots ?? []);
}

/**
 * Sets `tracked` and `servesCommands` of the last frame.
 * @param {Frame} frame
 */
export function trackCommands(frame) {
  const { kind, cause, text } = frame;
  if (kind === "client sends") frame.tracked = [startCommand(frame, true)];
  else if (["client receives", "submitted", "ask highest", "highest"].includes(kind)) frame.tracked = cause?.tracked ?? [];
  else if (frame.commands.length > 0) trackMessage(frame);
  if (kind === "submitted" && frame.commands[0][0].startsWith("query")) submittedReads.add(frame);
  else if (kind === "submitted") for (const command of frame.tracked) identify(frame.commands[0], command);
  if (kind === "client receives") for (const command of frame.tracked) command.end = frame;
  if (kind === "gap") endAtGap(frame);
  if (kind === "p2a" && slotContents.get(slotOf(frame))?.value !== text)
    slotContents.set(slotOf(frame), { value: text, ranges: frame.commands, tracked: frame.tracked });
  const contents = kind === "propose" ? [] : slotsOf(frame).flatMap((slot) => slotContents.get(slot) ?? []);
  if (contents.length > 0 && !replyKinds.includes(kind))
    frame.tracked = [...new Set([...frame.tracked, ...contents.flatMap(({ tracked }) => tracked)])];
  frame.servesCommands =
    frame.commands.length > 0 || frame.tracked.length > 0 || contents.some(({ ranges }) => ranges.length > 0);
}

/**
 * Returns whether a proposal has the same commands as a value that has a commander.
 * @param {Frame} proposal
 * @param {string} value
 */
export function hasSameCommands(proposal, value) {
  const known = slotContents.get(slotOf(proposal));
  if (proposal.commands.length === 0) return commandOf(proposal.text) === commandOf(value);
  return known?.value === value && String(known.ranges) === String(proposal.commands);
}
