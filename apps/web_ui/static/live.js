// Follows a running cluster. A command takes a millisecond, and its playback several seconds, so commands wait in a queue. If
// that queue is long, the playback skips to the latest command. The viewer's own commands are never skipped.
import { commands, commandStartedBy } from "./commands.js";
import { add } from "./loading.js";
import { html, lowerBound } from "./markup.js";
import { isPlaying, pause, playWith, stepMs } from "./player.js";
import { frames, nodes } from "./recording.js";
import { maxSampleGapUs } from "./samples.js";
import { notify, poll, source } from "./sources.js";
import { clientReceives } from "./story_clients.js";
import { change, filter, lastVisible, view, visible } from "./view.js";
/** @import { Command } from "./commands.js" */
/** @import { Frame } from "./recording.js" */

const maxFrames = 100_000,
  maxQueuedCommands = 8,
  concurrentUs = 200_000,
  maxQuickUs = 1e6,
  hurriedStepMs = 250;
/** @type {Set<number>} The numbers of the frames that start the viewer's commands, until their replies are shown. */
const own = new Set();
/** @type {Command[]} The commands whose start has been played, and whose end has not. */
let followed = [];
// Indices of frames: the last one that needs no playback, and the one before which commands are skipped.
let seen = -1,
  skippedBelow = 0;
let holds = 0;

/** @param {Command} command */
const isOwn = (command) => own.has(command.start.n);
const queued = () => commands.slice(lowerBound(commands, ({ start }) => start.index > Math.max(seen, view.step)));

/** @param {Frame} frame */
function isPlayed(frame) {
  const started = commandStartedBy(frame),
    isSkipped = frame.index < skippedBelow;
  if (started && isOwn(started)) return true;
  if (started) return !isSkipped && !followed.some(({ start }) => frame.t - start.t < concurrentUs);
  if (followed.some((command) => frame.tracked.includes(command) || command.end === frame)) return true;
  if (isSkipped && (frame.slots || frame.kind === "gap")) return false;
  return Boolean(frame.catchUp) || !frame.servesCommands;
}

/**
 * A command that waits, such as BLPOP, must not hold up the others.
 * @param {Command} command
 */
const isOwnAndQuick = (command) => isOwn(command) && (command.end ?? frames[frames.length - 1]).t - command.start.t < maxQuickUs;

function nextFrame() {
  const waiting = queued(),
    firstOwn = waiting.find(isOwn),
    playsOwn = followed.some(isOwnAndQuick);
  if (waiting.length > maxQueuedCommands)
    skippedBelow = playsOwn || firstOwn ? frames.length : waiting[waiting.length - 1].start.index;
  if (firstOwn && !playsOwn) [followed, seen] = [followed.filter(isOwn), firstOwn.start.index - 1];
  const next = visible.slice(lowerBound(visible, ({ index }) => index > Math.max(seen, view.step))).find(isPlayed);
  seen = next?.index ?? frames.length - 1;
  return next;
}

/** Shows the next step, and returns the time for reading it. Under load, the view stays at the reply to the viewer's command. */
function advance() {
  const next = nextFrame();
  if (!next) return 0;
  const started = commandStartedBy(next),
    ended = followed.filter(({ end }) => end && end.index <= next.index);
  followed = [...followed.filter((command) => !ended.includes(command)), ...(started ? [started] : [])];
  const stays = ended.some(isOwn) && skippedBelow > next.index && !followed.some(isOwn) && !queued().some(isOwn);
  for (const { start } of ended) own.delete(start.n);
  change({ step: next.index, follows: !stays });
  if (stays) return 0;
  if (ended.length > 0) return 2 * stepMs;
  return queued().length > 0 ? hurriedStepMs : stepMs;
}

/** The health view has no steps, so it shows the reply in a notice. */
function announceReplies() {
  for (const { start, end } of commands.filter(isOwn)) {
    if (!end) continue;
    own.delete(start.n);
    announceReply(end);
  }
}

/** @param {Frame} reply */
export function announceReply(reply) {
  const [what, why] = clientReceives(reply);
  notify("reply", reply.reply === "error" ? html`${what} ${why}` : what);
}

function follow() {
  if (view.tab === "health") announceReplies();
  if (!view.follows) return change({});
  if (view.tab === "health") return change({ step: lastVisible().index });
  if (!isPlaying() && holds === 0) playWith(advance, advance());
  change({});
}

/** Makes the playback start with the next frame that arrives. */
export function forgetQueue() {
  pause();
  [followed, seen] = [[], frames.length - 1];
  for (const { start, end } of commands) if (end) own.delete(start.n);
}

export function goLive() {
  forgetQueue();
  change({ follows: true, step: lastVisible().index });
}

/** The frames were replaced, because there were too many. A command of the viewer may still wait for its playback. */
function continueWithNewFrames() {
  const first = commands.find(isOwn);
  if (!first) return goLive();
  [followed, seen] = [[], -1];
  change({ step: lastVisible(({ index }) => index >= first.start.index).index });
  follow();
}

/** Stops the playback until the result is called. The queue stays. */
export function hold() {
  ++holds;
  pause();
  return () => {
    --holds;
    if (source.kind === "dev" && nodes.length > 0) follow();
  };
}

/** @param {number} number of the frame that starts a command of the viewer */
export const noteOwnCommand = (number) => own.add(number);

/**
 * Polls a running cluster. A viewer who has paused keeps all frames, and gets no further ones at a limit.
 * @param {() => Promise<void>} open shows the first frames
 */
export function watch(open) {
  let isOpen = false,
    isNew = false,
    isOvertaken = false;
  const wants = () => {
    const isFull = isOvertaken || frames.length >= maxFrames;
    notify("limit", isFull && !view.follows ? "The web UI gets no further frames until you press Live." : "");
    if (!isFull) return "more";
    return view.follows ? "all" : "nothing";
  };
  /** @type {(result: import("./loading.js").Result, hasMore: boolean) => void} */
  const use = (result, hasMore) => {
    isOvertaken = Boolean(result.before) && isOpen && !view.follows;
    if (isOvertaken) return;
    if (result.before) {
      pause();
      [isNew, view.step, skippedBelow] = [true, 0, 0];
    }
    add(result);
    filter();
    // A node without a viewer may have only old samples. The first request starts a new one.
    const isOutdated = (source.elapsed_us ?? 0) - frames[frames.length - 1]?.t > maxSampleGapUs / 2;
    if (hasMore || nodes.length === 0 || isOutdated) return;
    if (!isOpen) open().then(forgetQueue);
    else if (isNew) continueWithNewFrames();
    else follow();
    [isOpen, isNew] = [true, false];
  };
  poll(wants, use);
}
