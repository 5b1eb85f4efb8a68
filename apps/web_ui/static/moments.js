// The key events: the pins of the time axis, and the targets of the outer time buttons.
import { commandStartedBy } from "./commands.js";
import { excerpt } from "./markup.js";
import { changesOf, children, chosenOf, hue, nodeOf, samples, slotOf, table } from "./recording.js";
import { source } from "./sources.js";
/** @import { Frame } from "./recording.js" */

/**
 * @typedef {[label: string, style: string]} Mark
 * @typedef {{ name: string, state: string, mode?: string, ballot?: string, uptime_ms: number }} SampledNode
 */

/** @type {{ frame: Frame, label: string, style: string }[]} A frame may have several. */
export const moments = [];
const minRequestGapUs = 200_000,
  maxLabelLength = 18;

/**
 * A node's web UI has only samples. Each mark says what a sample shows, and not when that began.
 * @param {Frame} frame
 * @returns {Mark[]}
 */
function marksOfSample({ sample, t }) {
  const previous = samples.at(-2);
  /** @type {SampledNode[][]} */
  const [nodes, earlier] = [sample.nodes, previous?.sample.nodes ?? []];
  /** @type {Record<string, string>} */
  const verbs = { up: "answers", down: "is unreachable", waiting: "waits", unknown: "runs" };
  /** @type {Mark[][]} */
  const [states, leaders] = [[], []];
  for (const { name, state, mode, ballot, uptime_ms: uptimeMs } of nodes.toSorted((a, b) => a.name.localeCompare(b.name))) {
    const was = earlier.find((node) => node.name === name),
      hasRestarted =
        previous && was?.state === "up" && 1e3 * uptimeMs < t - previous.t && uptimeMs < was.uptime_ms + (t - previous.t) / 2e3;
    if (state !== (was?.state ?? "up")) states.push([`node ${name} ${verbs[state]}`, state === "down" ? "fault" : ""]);
    else if (hasRestarted) states.push([`node ${name} has restarted`, "fault"]);
    if (mode === "active" && (was?.mode !== mode || was.ballot !== ballot)) leaders.push([`node ${name} leads`, hue(ballot)]);
  }
  return [...states, ...leaders];
}

/**
 * @param {Frame} frame
 * @returns {Mark | undefined}
 */
function markOfElection(frame) {
  const { to } = frame,
    [mode] = to ? changesOf(frame, to, "mode") : [],
    style = () => hue(table(to).get("ballot_num"));
  if (mode?.is === "active") return [`node ${nodeOf(to)} leads`, style()];
  if (table(to).get("mode") === "candidate" && (mode || changesOf(frame, to, "ballot_num").length > 0))
    return [`election by ${nodeOf(to)}`, style()];
  if (mode?.was && mode.is === "passive") return [`leader ${nodeOf(to)} gives up`, style()];
}

/**
 * @param {Frame} frame
 * @returns {Mark | undefined}
 */
function markOfSlot(frame) {
  const { kind, violation, ballot } = frame,
    commander = children.get(frame.to),
    chosen = commander?.end === frame.index && frame.distinctVoters && chosenOf(commander.slot);
  if (violation) return [violation.check === "majority" ? "no majority" : `a second value for slot ${violation.slot}`, "fault"];
  if (frame.countsTwice) return ["a vote counts twice", "fault"];
  if (frame.forged) return [`a forged ${kind}`, "fault"];
  if (frame.firstBallot) return [`slot ${slotOf(frame)} survives`, hue(ballot)];
  if (chosen && chosen.ballot !== ballot && chosen.value === commander.value)
    return [`slot ${slotOf(frame)} stays chosen`, hue(ballot)];
}

/**
 * @param {Frame} frame
 * @returns {Mark | undefined}
 */
function markOfHost(frame) {
  const { kind, node, text } = frame,
    command = commandStartedBy(frame),
    followsMoment = frame.t - (moments.at(-1)?.frame.t ?? -Infinity) < minRequestGapUs;
  if (command) return command.hasClient || !followsMoment ? [excerpt(text, maxLabelLength), ""] : undefined;
  if (kind === "node starts") return frame.changes.some(({ was }) => was === "down") ? [`node ${node} restarts`, ""] : undefined;
  /** @type {Record<string, Mark>} */
  const marks = {
    "node stops": [`node ${node} ${text.split(":")[0]}`, "fault"],
    "node freezes": [`node ${node} freezes`, "fault"],
    "node resumes": [`node ${node} resumes`, ""],
    cut: ["a link is cut", "fault"],
    gap: ["frames omitted", ""],
    "not observed": ["not observed", ""],
    "disk slows": [`disk ${node} slows`, "fault"],
    "disk recovers": [`disk ${node} recovers`, ""],
    failure: ["an action fails", "fault"],
    repaired: ["a link works again", ""],
    operator: ["synod-ctl", ""],
    narration: ["a remark", ""],
    broken: ["a check fails", "fault"],
  };
  return !frame.layer && Object.hasOwn(marks, kind) ? marks[kind] : undefined;
}

/**
 * Adds the key events of the last frame.
 * @param {Frame} frame
 */
export function addMoments(frame) {
  const firstHop = frame.forged ? moments.findLastIndex((moment) => moment.frame === frame.firstHop) : -1;
  if (firstHop >= 0) moments.splice(firstHop, 1);
  if (frame.layer === "housekeeping") return;
  const mark = (frame.violation ? undefined : markOfElection(frame)) ?? markOfSlot(frame) ?? markOfHost(frame);
  const marks = frame.sample && source.kind === "node" ? marksOfSample(frame) : [mark];
  for (const each of marks) if (each) moments.push({ frame, label: each[0], style: each[1] });
}
