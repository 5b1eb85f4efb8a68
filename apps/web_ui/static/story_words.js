// The phrases that several stories share.
import { capital, html, list } from "./markup.js";
import { children, chosenOf, frames, majority, nodeOf, present, roleOf, statusOf, table, voters } from "./recording.js";
/** @import { Text } from "./markup.js" */
/** @import { Frame } from "./recording.js" */

/**
 * @typedef {[what: Text, why: Text]} Story
 * @typedef {Record<string, (frame: Frame) => Story | undefined>} Stories by the kind of frame
 */

const longWaitUs = 50_000;

/** @param {string} name */
export const rule = (name) =>
  html`<button class="rule" popovertarget="invariants" title="The invariant at work">${name}</button>`;
/** @type {(...parts: Text[]) => Text} Joins texts and markup with spaces. */
export const paragraph = (...parts) => parts.reduce((joined, part) => html`${joined} ${part}`);
/** @param {string} text */
export const sentence = (text) => capital(text).replace(/[^.]$/u, "$&.");
/** @type {(a: string, b: string) => boolean} */
export const isCut = (a, b) => table("cuts").has(`${a} ${b}`) || table("cuts").has(`${b} ${a}`);

/** @param {string} [actor] */
export function nameOf(actor) {
  if (children.has(actor)) return `the ${roleOf(actor)}`;
  return !actor || nodeOf(actor) === "client" ? "a client" : actor;
}

/** @param {string} [actor] */
export const subjectOf = (actor) => capital(nameOf(actor));

/**
 * Returns why the scout or commander on `asker` has no answers from the `missing` nodes.
 * @param {string[]} missing
 * @param {string} asker
 */
function whyMissing(missing, asker) {
  /** @param {string} node */
  const causeOf = (node) => {
    if (statusOf(node) === "frozen") return "frozen";
    if (statusOf(node) !== "up") return "down";
    return isCut(node, asker) ? "cut off" : "silent";
  };
  const reasons = [...Map.groupBy(missing, causeOf)].map(([cause, affected]) => {
    if (cause === "cut off") return `${asker} is cut off from ${list(affected)}`;
    if (cause === "silent") return `no answer of ${list(affected)} has arrived`;
    return `${list(affected)} ${affected.length > 1 ? "are" : "is"} ${cause}`;
  });
  return reasons.join(", and ");
}

/**
 * Returns a sentence on a scout or commander that has waited long, or undefined.
 * @param {string} [name] the default is the one that has waited longest
 */
export function waiting(name) {
  const running = [...table("children").keys()].flatMap((each) => children.get(each) ?? []),
    child = name ? children.get(name) : running.sort((a, b) => a.start - b.start)[0];
  /** @type {string[] | undefined} */
  const answered = table("children").get(child?.name ?? "")?.answered;
  if (!child || !answered || present().t - frames[child.start].t < longWaitUs) return undefined;
  const missing = (child.acceptors ?? voters()).filter((node) => !answered.includes(node)),
    causes = whyMissing(missing, child.node),
    progress = `${answered.length} of ${child.needed ?? majority()}`;
  if (!child.slot) return `Ballot ${child.ballot} has ${progress} promises; ${causes}.`;
  if (chosenOf(child.slot)) return `The commander of slot ${child.slot} has received ${progress} votes; ${causes}.`;
  return `Slot ${child.slot} has ${progress} votes; ${causes}.`;
}

/**
 * Quotes the role's own reason, if it has ignored, refused or delayed the message.
 * @param {Frame} frame
 * @returns {Story | undefined}
 */
export function rolesReason({ to, events: [first] }) {
  if (!first || first.kind === "changed") return undefined;
  const up = voters().filter((node) => statusOf(node) === "up").length,
    shortage = ` Only ${up} of ${voters().length} acceptors ${up === 1 ? "runs" : "run"}, and a decision needs ${majority()}.`;
  return [
    `${subjectOf(to)} has ${first.kind} the message “${first.subject}”.`,
    sentence(first.reason) + (up < majority() ? shortage : ""),
  ];
}
