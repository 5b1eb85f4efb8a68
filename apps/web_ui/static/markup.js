// Templates that escape every value, because keys and values come from clients.
export class Markup {
  constructor(text) {
    this.text = text;
  }
}

function escaped(value) {
  if (value instanceof Markup) return value.text;
  if (Array.isArray(value)) return value.map(escaped).join("");
  if (value === undefined || value === null || value === false) return "";
  return String(value).replace(/[&<>"]/g, (x) => `&#${x.charCodeAt(0)};`);
}

/** @typedef {Markup | string} Text */

/** @type {(parts: TemplateStringsArray, ...values: unknown[]) => Markup} */
export const html = (parts, ...values) => new Markup(parts.reduce((text, part, i) => text + escaped(values[i - 1]) + part));

/** @type {(id: string) => HTMLElement} */
export const element = (id) => document.getElementById(id);
const shownTexts = new WeakMap();

/** Replaces the content of an element if it differs, and keeps the keyboard focus on the same button. Returns whether it did. */
export function show(target, markup) {
  const text = escaped(markup),
    buttons = () => [...target.querySelectorAll("button, a, summary")];
  if (shownTexts.get(target) === text) return false;
  const focused = target.contains(document.activeElement) ? buttons().indexOf(document.activeElement) : -1;
  shownTexts.set(target, text);
  target.innerHTML = text;
  buttons()[focused]?.focus({ preventScroll: true });
  return true;
}

const ruler = document.createElement("canvas").getContext("2d");
ruler.font = "600 11px Inter, system-ui, sans-serif";
/** Returns the pixels that a label in a picture needs at most. */
export const widthOf = (text) => ruler.measureText(text).width;

const segmenter = new Intl.Segmenter();
/** Splits a text where it may be cut. An emoji, a letter with its accents, and an escaped byte each stay whole. */
const charactersOf = (text) =>
  text.split(/(\\x[0-9a-f]{2})/).flatMap((part, i) => (i % 2 ? part : Array.from(segmenter.segment(part), (x) => x.segment)));

export function shortened(text, width) {
  if (widthOf(text) <= width) return text;
  const characters = charactersOf(text),
    cutAt = (length) => `${characters.slice(0, length).join("")}…`;
  return cutAt(lowerBound([...characters.keys()], (i) => widthOf(cutAt(i + 1)) > width));
}

/** @type {(text: string, length?: number) => string} */
export function excerpt(text, length = 40) {
  const characters = text.length > length ? charactersOf(text) : [];
  return characters.length > length + 1 ? `${characters.slice(0, length).join("")}…` : text;
}

/** Shows a client's text. A right-to-left script in it leaves the order of the sentence as it is. */
export const isolated = (text) => html`<bdi>${text}</bdi>`;

/** Returns a command in which a right-to-left key cannot change places with the next argument. */
export const withOrderedKey = (command) => command.replace(/^\w+ \S*[\u0590-\u08ff]\S*(?= )/, "$&\u200e");

/** Whether the pictures lack the width for their hints, and the pixels for the names at their left. */
export let isNarrow = false,
  gutter = 140;
export const narrowAxisGutter = 44;
export function fitPictures(width, hasLanes) {
  const narrowGutter = hasLanes ? 88 : narrowAxisGutter;
  isNarrow = width < 680;
  gutter = isNarrow ? narrowGutter : 140;
}

/** @type {(text: string) => string} */
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);
/** @type {{ startedMs?: number }} With `startedMs`, times are shown as the time of day. */
export const clock = {};
export const timeOfDay = (ms) => new Date(ms).toLocaleTimeString("en-GB");
export const seconds = (us, digits = 3) =>
  clock.startedMs ? timeOfDay(clock.startedMs + us / 1e3) : `${(us / 1e6).toFixed(digits)} s`;

export function duration(us) {
  const millisecond = 1e3,
    second = 1e6,
    minute = 60 * second,
    hour = 60 * minute,
    day = 24 * hour;
  if (us < 10 * millisecond) return `${(us / millisecond).toFixed(1)} ms`;
  if (us < second) return `${Math.round(us / millisecond)} ms`;
  if (us < 2 * minute) return `${(us / second).toFixed(1)} s`;
  if (us < 2 * hour) return `${Math.round(us / minute)} min`;
  if (us < 2 * day) return `${Math.round(us / hour)} h`;
  return `${Math.round(us / day)} d`;
}

export const list = (items) =>
  items.length < 2 ? `${items[0] ?? "none"}` : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;

/** Returns a name for a narrow place. Numbered names, such as "node-1", differ at their end. */
export function narrow(name) {
  if (name.length <= 2) return name;
  const letters = /\d$/.test(name) ? name.slice(-2) : name.slice(0, 2);
  return html`${letters.replace(/\W/, "")}<title>${name}</title>`;
}

export const count = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;

const maxListedSlots = 16; // in one frame

export function slotsText(slots) {
  if (slots.length > 3) return `${slots.length === maxListedSlots ? "at least " : ""}${slots.length} slots`;
  return `${slots.length > 1 ? "slots" : "slot"} ${list(slots)}`;
}

/** Some fonts lack this sign, and compose an illegible one. */
export const differs = html`<tspan class="symbol">≠</tspan>`;

export const cross = (x, y, r = 3.5) =>
  html`<path class="cross" d="M${x - r} ${y - r}l${2 * r} ${2 * r}m0 ${-2 * r}l${-2 * r} ${2 * r}"/>`;

/**
 * Returns the index of the first item for which `isLater` holds, or the length. It must hold for all following items too.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => boolean} isLater
 */
export function lowerBound(items, isLater) {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isLater(items[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}
