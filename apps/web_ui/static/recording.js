// The frames, and the state after any of them. The state is the sum of the recorded changes, so no module imitates a role.
import { excerpt, html, withOrderedKey } from "./markup.js";
/** @import { Command } from "./commands.js" */
/** @import { Child, Violation } from "./facts.js" */

/**
 * @typedef {{ table: string, key: string, is: any, was: any }} Change
 * @typedef {[sequence: string, first: number, count: number]} Range
 * @typedef {{ kind: string, subject: string, reason: string, fields: Record<string, string> }} RoleEvent
 */
/**
 * The fields that ../steps/README.md describes, and those that `load` in loading.js adds.
 * @typedef {object} Frame
 * @property {number} n
 * @property {number} t
 * @property {number} index in `frames`
 * @property {string} kind
 * @property {string} text
 * @property {string} [to]
 * @property {string} [sender]
 * @property {string} [node]
 * @property {string} [other]
 * @property {Frame} [cause]
 * @property {string} [ballot]
 * @property {number[]} [slots]
 * @property {string[]} [voters]
 * @property {Range[]} commands
 * @property {boolean} [members]
 * @property {"error" | "text" | "other" | "none" | "unsent"} [reply]
 * @property {boolean} [lost]
 * @property {boolean} [forged]
 * @property {boolean} [droppable]
 * @property {string} [event]
 * @property {string} [check]
 * @property {number} [action]
 * @property {number} [length]
 * @property {RoleEvent[]} events
 * @property {Change[]} changes
 * @property {any} [sample] of the health
 * @property {Frame} [firstHop] the leader's step that has passed the message on to its scout or commander
 * @property {boolean} [isImportant] changes a variable of the paper
 * @property {boolean} [isAttempt] the first command is one attempt of a blocking command
 * @property {boolean} [followsLoss] an earlier copy of the p2a was lost
 * @property {boolean} [isProbe] belongs to a node's check of its own health
 * @property {string} [layer] that the viewer must switch on to see the frame
 * @property {Violation} [violation]
 * @property {string[]} [distinctVoters] whose votes the commander has received
 * @property {boolean} [countsTwice]
 * @property {number[]} [ignoredSlots] for which a new leader proposes other values than its scout has found
 * @property {string} [firstBallot] under which the chosen value was proposed first, if that is another one
 * @property {number} [lostSlot] for which the same commands were proposed in vain
 * @property {Command[]} tracked the commands in this step whose start is recorded
 * @property {boolean} [servesCommands] also if they are not tracked
 * @property {{ first: Frame, slots: Set<number>, count: number, slotOut?: number }} [catchUp] up to this step
 */

/**
 * `showsRequests`: whether any client's request is a key event. `failure` is the report of a check, and `violation` the first
 * step whose own facts break a rule of Paxos.
 * @type {{ title?: string, omitted: number, showsRequests?: boolean, script?: Frame, failure?: Frame, violation?: Frame }}
 */
export const recording = { omitted: 0 };
/** @type {Frame[]} */
export const frames = [];
/** @type {Frame[]} The frames that have a sample of the health. */
export const samples = [];
/** @type {string[]} Of the whole recording. */
export let nodes = [];
/** @type {string[]} Likewise. */
export let usersRoles = [];
/** @type {Map<string | undefined, Child>} Scouts and commanders by name. */
export const children = new Map();

/** @type {(actor?: string) => string} */
export const roleOf = (actor) => actor?.split(" ")[0];
/** @type {(actor?: string) => string} */
export const nodeOf = (actor) => children.get(actor)?.node ?? actor?.split(" ")[1];
/** @type {(frame: Frame) => number} Returns the first slot of a frame. */
export const slotOf = ({ slots }) => slots?.[0];

// -- the state ----------------------------------------------------------------------

// `tables` is the state after the present frame, and `latest` after the last one. While frames are loaded, both are the same.
let tables = new Map(),
  latest = new Map(),
  position = -1;

/** @type {(name?: string) => Map<string, any>} Returns a table after the present frame. ../steps/README.md lists the tables. */
export const table = (name) => tables.get(name) ?? tables.set(name, new Map()).get(name);
export const latestStatusOf = (node) => latest.get("nodes")?.get(node);
/** @type {() => Frame} */
export const present = () => frames[position];

const put = (name, key, value) => (value === null ? table(name).delete(key) : table(name).set(key, value));

/** Applies or undoes changes until the state is that after this frame. */
export function moveTo(index) {
  while (position < index) for (const change of frames[++position].changes) put(change.table, change.key, change.is);
  while (position > index)
    for (const change of frames[position--].changes.toReversed()) put(change.table, change.key, change.was);
}

/** @type {(frame: Frame, table?: string, key?: string) => Change[]} */
export const changesOf = (frame, name, key) =>
  frame.changes.filter((x) => x.table === name && (key === undefined || x.key === key));
export const statusOf = (node) => table("nodes").get(node);
/** @type {(role: string) => string[]} */
export const nodesWith = (role) => nodes.filter((node) => latest.get("roles").get(node).includes(role));
/** @type {() => string[]} */
export const voters = () => table("cluster").get("acceptors")?.toSorted() ?? nodesWith("acceptor");
export const majority = () => Math.floor(voters().length / 2) + 1;
/** @type {(slot: number | string) => { ballot: string, value: string, housekeeping: boolean } | undefined} */
export const chosenOf = (slot) => table("chosen").get(String(slot));
/** Returns the first step up to the present one at which a rule is broken, or undefined. */
export const brokenStep = () => [recording.violation, recording.failure].find((frame) => frame?.index <= position);

// -- ballots ------------------------------------------------------------------------

const hues = new Map();

/** Returns the CSS class for the colour of a ballot. Ballots get the four colours in turn. */
export function hue(ballot) {
  if (!ballot) return "";
  if (!hues.has(ballot)) hues.set(ballot, `b${hues.size % 4}`);
  return hues.get(ballot);
}

export const owner = (ballot) => ballot.replace(/^\d+\/?|\.\d+$/g, "");

export function chip(ballot) {
  if (!ballot) return "none";
  const title = `Ballot of round ${parseInt(ballot)}, led by node ${owner(ballot)}`;
  return html`<span class="ballot ${hue(ballot)}" title="${title}">${ballot}</span>`;
}

export const hashOf = (value) => value.split(" ")[0];
export const commandOf = (value) => withoutPrefixes(value.slice(value.indexOf(" ") + 1));

/**
 * Returns a command as its client sent it.
 * `for_gateways` in apps/store/protocol/store_contract.hpp lists what gateways add.
 */
export function withoutPrefixes(text) {
  const [, name, database, rest, more = ""] = text.match(/^gateway\|(\w+) (\d+) ?(.*?)( and \d+ more)?$/) ?? [];
  if (!name) return withOrderedKey(text.replace(/^config\|/, "CONFIG "));
  if (name === "subscribers") return `a count of subscribers${more}`;
  if (name === "settle") return `a settlement of receipts${more}`;
  return (
    excerpt(rest.replace(name === "restrict" ? /^\S* / : /^gateway\|\w+ \d+ /, "")) +
    (database === "0" ? "" : ` in database ${database}`) +
    more
  );
}

// -- for loading.js -----------------------------------------------------------------

const byNumber = new Map();
/** @type {(number: number) => Frame | undefined} */
export const frameOf = (number) => byNumber.get(number);

/**
 * Forgets all frames, and starts from this state.
 * @param {Record<string, Record<string, any>>} before
 */
export function restart(before) {
  const initial = () => new Map(Object.entries(before).map(([name, entries]) => [name, new Map(Object.entries(entries))]));
  frames.length = samples.length = 0;
  for (const map of [children, hues, byNumber]) map.clear();
  [tables, latest, position] = [initial(), initial(), -1];
  recording.script = recording.failure = recording.violation = undefined;
}

/**
 * Calls `load`, for which `table` returns the state after the last frame.
 * @param {() => void} load
 */
export function atEnd(load) {
  const shown = tables;
  tables = latest;
  load();
  nodes = [...table("roles").keys()].sort();
  usersRoles = [...new Set([...table("roles").values()].flat())].filter(
    (x) => !["acceptor", "gateway", "leader", "replica"].includes(x),
  );
  tables = shown;
}

/**
 * Adds a frame of the server, and applies its changes. Call it within `atEnd`.
 * @param {any} raw
 * @returns {Frame}
 */
export function append(raw) {
  const changes = (raw.changes ?? []).map(([name, key, is]) => {
    const was = table(name).get(key) ?? null;
    put(name, key, is);
    return { table: name, key, is, was };
  });
  const frame = { text: "", events: [], commands: [], tracked: [], ...raw };
  Object.assign(frame, { index: frames.length, cause: byNumber.get(raw.cause), changes });
  byNumber.set(frame.n, frame);
  frames.push(frame);
  return frame;
}
