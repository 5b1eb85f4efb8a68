// Moves the view in time: by hand, or step by step with a timer.
import { element, lowerBound } from "./markup.js";
import { moments } from "./moments.js";
import { change, lastVisible, view, visible } from "./view.js";
/** @import { Frame } from "./recording.js" */

export const stepMs = 700;
/** @type {ReturnType<typeof setInterval> | undefined} */
let timer;

export const isPlaying = () => timer !== undefined;

/** @param {string} name of a time button */
export function targetOf(name) {
  const candidates = name.endsWith("moment") ? moments.map(({ frame }) => frame) : visible;
  if (/back|previous/.test(name)) return candidates[lowerBound(candidates, (x) => x.index >= view.step) - 1];
  return candidates[lowerBound(candidates, (x) => x.index > view.step)] ?? (name === "next-moment" ? lastVisible() : undefined);
}

export function pause() {
  clearInterval(timer);
  timer = undefined;
  element("play").classList.remove("playing");
}

/**
 * Calls `advance` after a delay. It returns the delay until its next call, or 0 to end the playback.
 * @param {() => number} advance
 * @param {number} delayMs
 */
export function playWith(advance, delayMs) {
  pause();
  if (delayMs === 0) return;
  timer = setInterval(() => playWith(advance, advance()), delayMs);
  element("play").classList.add("playing");
}

/**
 * Plays all visible steps up to `last`. A step that breaks a rule ends the playback too.
 * @param {Frame} [last]
 */
export function play(last) {
  playWith(() => {
    const next = targetOf("forward");
    if (next) change({ step: next.index });
    return !next || next === last || next.violation ? 0 : stepMs;
  }, stepMs);
}

export function togglePlay() {
  if (!isPlaying()) return play();
  pause();
  change({ follows: false });
}

/**
 * Moves as the viewer asks. The web UI then stays there.
 * @param {Frame} [target]
 */
export function move(target) {
  pause();
  if (target) change({ step: target.index, follows: false });
}
