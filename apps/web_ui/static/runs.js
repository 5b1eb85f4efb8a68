// Opens what the address names: a simulated run, a step and a selection.
import { addressOf } from "./controls.js";
import { add } from "./loading.js";
import { element, html, show } from "./markup.js";
import { moments } from "./moments.js";
import { pause } from "./player.js";
import { changesOf, children, frameOf, frames, nodes, recording } from "./recording.js";
import { notify, reporting, simulate, source } from "./sources.js";
import { cancelAddress, change, filter, lastVisible, view, visible } from "./view.js";
/** @import { Run } from "./view.js" */

const runParameters = ["scenario", "seed", "nodes", "mutant", "clients", "faults", "virtual-seconds", "data-types"];
let wantedRun = "";

/** Returns the step to open on: the failure, the viewer's latest action, the start of a scenario, or the first election. */
export function opening() {
  const marker = frames.findLast(({ kind }) => ["branch", "failure"].includes(kind));
  const hasWrites = source.kind === "dev" && visible.some(({ kind, layer }) => kind === "chosen" && !layer);
  if (view.tab === "health" || hasWrites) return lastVisible();
  if (recording.failure) return recording.failure;
  if (marker && source.kind !== "dev") return visible.find(({ index }) => index >= marker.index) ?? lastVisible();
  if (view.run.scenario === "sandbox") return lastVisible();
  const election = moments.find(({ frame }) => changesOf(frame, frame.to, "mode").some(({ is }) => is === "active"));
  return recording.script ?? (election ?? moments.at(-1))?.frame ?? lastVisible();
}

/**
 * Loads a simulated run, unless the web UI has it. Returns false if another run is wanted by then.
 * @param {Run} run
 */
export async function load(run) {
  /** @param {Run} each */
  const originOf = (each) => `${addressOf({ ...each, actions: [], mutant: "" })}`;
  const wanted = (wantedRun = `${addressOf(run)}`);
  if (frames.length && wanted === `${addressOf(view.run)}`) return true;
  const result = await simulate(run, () => wantedRun === wanted);
  if (!result) return false;
  if (originOf(run) !== originOf(view.run) || view.branches.length === 0) view.branches = [[]];
  if (!view.branches.some((actions) => actions.join() === run.actions.join())) view.branches.push(run.actions);
  const pinned = children.get(view.select);
  pause();
  view.run = run;
  add(result);
  filter();
  if (pinned) {
    // Its name has an actor id, which another run may give to another actor.
    const same = [...children.values()].find(({ ballot, slot }) => ballot === pinned.ballot && slot === pinned.slot);
    view.select = same?.name ?? "";
  }
  return true;
}

/** @param {string} select */
function isSelectable(select) {
  const [role, node] = select.split(" ");
  if (role === "slot") return /^slot [1-9]\d{0,14}$/.test(select);
  return children.has(select) || nodes.includes(node);
}

export async function readAddress() {
  const address = new URLSearchParams(location.hash.slice(1)),
    given = Object.fromEntries(runParameters.filter((name) => address.get(name)).map((name) => [name, address.get(name)])),
    run = { ...(given.scenario || given.seed ? given : source.first), actions: address.getAll("do") };
  cancelAddress();
  pause();
  notify("reply");
  if (source.kind === "file") view.run = { ...source.first, actions: [] };
  if (source.kind === "simulator" && !(await reporting(() => load(run)))) {
    if (frames.length === 0)
      show(element("story"), html`<h1>This address names no run.</h1><p>Choose one under “Scenarios”.</p>`);
    return change({});
  }
  const select = address.get("select") ?? "",
    named = frameOf(Number(address.get("frame")));
  Object.assign(view, {
    layers: address.get("layers") ?? "",
    tab: source.kind === "node" || address.get("tab") === "health" ? "health" : "protocol",
  });
  filter();
  change({ step: (named ?? opening()).index, select: isSelectable(select) ? select : "", follows: !named });
}
