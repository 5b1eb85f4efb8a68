// Decides which steps the viewer sees by default. Each other frame has a layer, which a checkbox shows.
import { changesOf, children, frames, nodeOf, recording, statusOf } from "./recording.js";
/** @import { Frame } from "./recording.js" */

const layers = new Map(
  Object.entries({
    reads: "read, ask highest, highest, query replies",
    heartbeats: `heartbeat, heartbeat reply, ask pre vote, pre vote, ping, pong, take over, lead, leading, ask lease, lease,
      leased, connected, disconnected`,
    housekeeping: "decide again, open, opened",
    details: `alive, ask received, awaiting, begin, close, compare, credit, decided, down msg, durable, envelope, error, exit msg,
      explain, follow, health, io completed, keep, last record, later, learn, learned, message, peer, peer view, perform,
      performed, probe, query, received, record, reminder, repair log, resend, role status, send blocked, session owners,
      state digest, status, sync, tick, turn, wake`,
    never: "branch, health sample, submitted",
  }).flatMap(([layer, kinds]) => kinds.split(/,\s+/).map((kind) => [kind, layer])),
);
const learningRoundUs = 2000,
  maxRepetitionGapUs = 3e6,
  maxCatchUpPauseUs = 1e6;
/** @type {Map<string, number>} the time of the latest one */
const repetitions = new Map();
/** @type {Set<number>} */
const housekeepingSlots = new Set();
/** @type {Map<string | undefined, Frame>} the latest step of each actor's catch-up */
const catchUps = new Map();

export function forgetLayers() {
  for (const known of [repetitions, housekeepingSlots, catchUps]) known.clear();
}

/**
 * A replica asks the acceptors again and again while it waits. Only the round that helps is shown by default.
 * @param {Frame} frame
 */
function showLearning({ index, t, to }) {
  for (let i = index; i >= 0 && t - frames[i].t < learningRoundUs; i--)
    if (frames[i].kind.startsWith("learn") && !frames[i].lost && [frames[i].to, frames[i].sender].includes(to))
      frames[i].layer = undefined;
}

/**
 * A scout or commander that waits is shown each time that its age has doubled.
 * @param {Frame} frame
 */
function hasWaitedLonger({ kind, to, t }) {
  const child = children.get(to);
  if (kind !== "tick" || !child || t - frames[child.start].t < 2 * (child.shownAge ?? 0)) return false;
  child.shownAge = t - frames[child.start].t;
  return true;
}

/**
 * Timers repeat a message until it helps. Only the first repetition is shown by default.
 * @param {Frame} frame
 */
function repeats({ index, kind, to, slots, ballot, text, lost, events, changes, t }) {
  if (changes.length || !(lost || events.length || ["p1a", "p2a"].includes(kind)) || frames[index - 1]?.kind === "branch")
    return false;
  const key = [kind, to, slots, ballot, text, lost, events[0]?.reason].join(),
    isRepeated = t - (repetitions.get(key) ?? -Infinity) < maxRepetitionGapUs;
  repetitions.set(key, t);
  return isRepeated;
}

/**
 * Returns the layer that follows from the frame's own message, or undefined if the frame is always shown.
 * @param {Frame} frame
 * @param {{ kind: string, t: number }} [next]
 */
export function firstLayerOf(frame, next) {
  const { kind, cause } = frame,
    layer = layers.get(kind),
    isProbe = kind === "read" ? frame.commands.length === 0 : layer === "reads" && (!cause || cause.isProbe);
  frame.isProbe = isProbe || kind === "probe";
  if (frames[frame.index - 1]?.kind === "branch" && frame.lost) return undefined;
  if (frame.lost && statusOf(nodeOf(frame.to)) === "down" && kind !== "p2b") return layer ?? "details";
  const isOfClient = recording.showsRequests && ["read", "query replies"].includes(kind) && !isProbe;
  if (frame.isImportant || isOfClient || hasWaitedLonger(frame)) return undefined;
  const isOtherDirection = ["cut", "repaired"].includes(kind) && next?.kind === kind && next.t === frame.t;
  return isProbe || isOtherDirection || repeats(frame) ? "details" : layer;
}

/**
 * Returns whether a step serves only sessions or the log's time. Elections and the viewer's own actions never count.
 * @param {Frame} frame
 */
function isHousekeeping({ index, kind, to, slots, cause, changes, commands, members }) {
  if (frames[index - 1]?.kind === "branch" || changes.some(({ key }) => ["mode", "ballot_num", "values"].includes(key)))
    return false;
  const startsCommander = changes.some(({ table }) => table === "children");
  if (["request", "forward"].includes(kind) || (kind === "propose" && !startsCommander)) return commands.length === 0 && !members;
  if (kind === "command replies") return cause?.layer === "housekeeping";
  const { was, is } = changes.find(({ key }) => key === "slot_out") ?? {};
  for (let slot = was; slot < is; slot++) if (!housekeepingSlots.has(slot)) return false;
  return kind !== "p1b" && (children.get(to)?.housekeeping || slots?.every((slot) => housekeepingSlots.has(slot)));
}

/**
 * A node that has missed many slots needs a step for each of them. The last step stands for all.
 * @param {Frame} frame
 */
function summarizeCatchUp(frame) {
  const previous = catchUps.get(frame.to),
    [slotOut] = changesOf(frame, frame.to, "slot_out"),
    votes = changesOf(frame, `${frame.to} accepted`).filter(({ is }) => is),
    earlier = previous && frame.t - previous.t < maxCatchUpPauseUs ? previous.catchUp : undefined;
  const continues = frame.kind === "io completed" ? votes.every(({ key }) => earlier?.slots.has(Number(key))) : false;
  if (!frame.isImportant || !(["keep", "learned"].includes(frame.kind) || (continues && votes.length > 0))) return;
  if (!earlier && frame.kind === "learned") showLearning(frame);
  if (earlier && previous) previous.layer = "details";
  const slots = earlier?.slots ?? new Set();
  for (const { key } of votes) slots.add(Number(key));
  frame.catchUp = { first: earlier?.first ?? frame, slots, slotOut: earlier?.slotOut ?? slotOut?.was, count: slots.size };
  catchUps.set(frame.to, frame);
}

/**
 * Corrects the layers with the facts of the last frame.
 * @param {Frame} frame
 */
export function refineLayer(frame) {
  for (const { is, was } of changesOf(frame, "children"))
    if (!was) housekeepingSlots[is.housekeeping ? "add" : "delete"](is.slot);
  if (frame.firstHop && !frame.firstHop.isImportant) frame.firstHop.layer = "details";
  summarizeCatchUp(frame);
  const isSummary = frame.catchUp && frame.catchUp.first !== frame; // Its own slot says nothing about the others.
  if (frame.violation || frame.countsTwice) frame.layer = undefined;
  else if (!frame.layer && !frame.forged && !isSummary && isHousekeeping(frame)) frame.layer = "housekeeping";
}
