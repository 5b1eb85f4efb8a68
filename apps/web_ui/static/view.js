// What the viewer has chosen. The address keeps it, and everything is drawn from it.
import { addressOf } from "./controls.js";
import { lowerBound } from "./markup.js";
import { frames, recording } from "./recording.js";
import { isLive, source } from "./sources.js";
/** @import { Frame } from "./recording.js" */

/**
 * A simulated run: the parameters that name it, and the viewer's actions.
 * @typedef {{ scenario?: string, seed?: string, mutant?: string, actions: string[] }} Run
 */
/**
 * @typedef {object} View
 * @property {number} step the index of the present frame
 * @property {string} select a pinned actor or slot
 * @property {string} layers
 * @property {string} tab "protocol" or "health"
 * @property {boolean} follows the web UI moves to what happens next in a running cluster
 * @property {Run} run
 * @property {string[][]} branches the actions of each branch of that run
 * @property {any} [rememberedSlot] the nodes' answer about a slot
 */

const addressDelayMs = 200; // Browsers limit how often a page may change its address.

/** @type {View} */
export const view = { step: 0, select: "", layers: "", tab: "protocol", follows: true, run: { actions: [] }, branches: [] };
/** @type {Frame[]} The frames to which the viewer can step. */
export let visible = [];
/** Dispatches the event "change". */
export const changes = new EventTarget();
/** @type {ReturnType<typeof setTimeout> | undefined} */
let addressTimer;

/** Call it after each change of the frames. */
export function filter() {
  /** @param {Frame} frame */
  const isShown = ({ layer }) =>
    !layer ||
    view.layers.includes(layer) ||
    (view.layers.includes("details") && layer !== "never") ||
    (layer === "housekeeping" && recording.failure); // Any slot may have caused the failure.
  visible = frames.filter(view.tab === "health" ? ({ sample, kind }) => sample || kind === "not observed" : isShown);
  if (visible.length === 0) visible = [...frames];
}

/**
 * Returns the last visible frame before the first one for which `isLater` holds.
 * @param {(frame: Frame) => boolean} isLater
 */
export const lastVisible = (isLater = () => false) => visible[Math.max(0, lowerBound(visible, isLater) - 1)];

export const cancelAddress = () => clearTimeout(addressTimer);

function updateAddress() {
  const address = addressOf({
    ...(source.kind === "simulator" && view.run),
    tab: view.tab === "health" && source.kind !== "node" && view.tab,
    frame: !(isLive() && view.follows) && frames[view.step]?.n,
    select: view.select,
    layers: view.layers,
  });
  const known = location.hash; // A link may change the address before the timer runs, and `hashchange` may come after it.
  cancelAddress();
  addressTimer = setTimeout(() => location.hash === known && history.replaceState(null, "", `#${address}`), addressDelayMs);
}

/** @param {Partial<View>} choices */
export function change(choices) {
  Object.assign(view, choices);
  if ("layers" in choices || "tab" in choices) filter();
  changes.dispatchEvent(new Event("change"));
  if (Object.keys(choices).length > 0) updateAddress();
}
