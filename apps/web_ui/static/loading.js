// Adds the server's frames to the recording, with all that follows from them.
import { forgetCommands, trackCommands } from "./commands.js";
import { deriveFacts, followChanges, forgetFacts } from "./facts.js";
import { firstLayerOf, forgetLayers, refineLayer } from "./layers.js";
import { withOrderedKey } from "./markup.js";
import { addMoments, moments } from "./moments.js";
import { append, atEnd, hue, recording, restart, samples, table, withoutPrefixes } from "./recording.js";

/**
 * A result of `recorder::to_json`. With the state `before`, it replaces all earlier frames.
 * @typedef {{ title: string, omitted: number, before?: Record<string, Record<string, any>>, frames: any[] }} Result
 */

/**
 * @param {any} raw
 * @param {any} [next]
 */
function load(raw, next) {
  const frame = append(raw),
    { kind } = frame;
  if (kind === "request") frame.isAttempt = /^gateway\|(attempt|retry) /.test(frame.text);
  if (["request", "forward", "read"].includes(kind)) frame.text = withoutPrefixes(frame.text);
  if (kind === "health sample" && table("health").has("sample")) {
    frame.sample = table("health").get("sample");
    samples.push(frame);
  }
  if (kind === "client sends") frame.text = withOrderedKey(frame.text);
  if (kind === "broken") recording.failure = frame;
  if (kind === "script") recording.script = frame;
  frame.isImportant = followChanges(frame, frame.changes) && !["begin", "health sample"].includes(kind);
  frame.layer = firstLayerOf(frame, next);
  deriveFacts(frame);
  trackCommands(frame);
  refineLayer(frame);
  addMoments(frame);
  hue(frame.ballot); // Assign colours in the order of the frames, whichever step is drawn first.
}

/** @param {Result} result */
export function add({ title, omitted, before, frames: added }) {
  if (before) {
    restart(before);
    forgetFacts();
    forgetCommands();
    forgetLayers();
    moments.length = 0;
    Object.assign(recording, { title, omitted });
  }
  atEnd(() => {
    const initialChanges = Object.entries(before ?? {}).flatMap(([name, entries]) =>
      Object.entries(entries).map(([key, is]) => ({ table: name, key, is, was: null })),
    );
    followChanges({ ...added[0], index: 0 }, initialChanges);
    added.forEach((raw, i) => load(raw, added[i + 1]));
  });
}
