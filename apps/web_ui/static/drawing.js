// Draws the whole page from the view and the recording. No step waits for an animation.
import { cluster } from "./cluster.js";
import { faults, gatewayOptions, mutantMenu, scenarioMenu, titleOf } from "./controls.js";
import { curves } from "./curves.js";
import { diagram, minHeight, removeCoveredLabels } from "./diagram.js";
import { assessment, recentChanges, rememberedSlot } from "./health.js";
import { inspector } from "./inspector.js";
import { element, fitPictures, html, lowerBound, seconds, show } from "./markup.js";
import { frames, moveTo, nodes, nodesWith, present, recording, samples } from "./recording.js";
import { slots } from "./slots.js";
import { isLive, source } from "./sources.js";
import { story } from "./story.js";
import { span, timeline } from "./timeline.js";
import { view, visible } from "./view.js";
/** @import { Frame } from "./recording.js" */

/** @param {string} selector */
export const all = (selector) => /** @type {HTMLElement[]} */ ([...document.querySelectorAll(selector)]);
const isScripted = () => source.kind === "simulator" && Boolean(view.run.scenario);
const isControlled = () => source.kind === "dev" || (isScripted() && frames.length > 0);

/**
 * Returns the actor that the inspector shows for a step.
 * @param {Frame} frame
 * @returns {string}
 */
function actorOf({ kind, voters, lost, sender, to, node, cause, index }) {
  const culprit = kind === "broken" && (cause ?? frames.findLast((frame) => frame.index < index && frame.to));
  if (culprit) return actorOf(culprit);
  if (kind === "chosen") return `acceptor ${voters?.at(-1)}`;
  const acceptors = nodesWith("acceptor");
  return (lost ? sender : to) ?? `acceptor ${acceptors.find((each) => each === node) ?? acceptors[0]}`;
}

function sourceTitle() {
  const { scenario, seed, actions } = view.run,
    own = source.kind === "node" && samples.at(-1)?.sample.own;
  if (isLive()) return `${own ? `Node ${own} of cluster` : "Cluster"} ${recording.title ?? ""}`;
  if (scenario) return titleOf(scenario) + (actions.length ? ", your branch" : "");
  return seed ? `A random run with seed ${seed}` : "";
}

function verdict() {
  const check = recording.failure?.check;
  if (!check) return frames.length > 0 && "✓ No invariant is broken";
  const named = /^[ACR]\d$/.test(check) ? `${check} is broken` : `The check “${check}” fails`;
  return html`<b class="fault">✕ ${check === "scenario" ? "The scenario fails" : named}</b>`;
}

function drawHeader() {
  const { mutant } = view.run,
    offers = [source.kind, source.scenarios?.length && "scenarios", isScripted() && "script"],
    omitted = source.kind === "node" ? 0 : recording.omitted,
    title = sourceTitle();
  for (const part of all("[data-only]")) part.hidden = !part.dataset.only?.split(" ").some((x) => offers.includes(x));
  for (const tab of all("[data-tab]")) tab.ariaPressed = String(tab.dataset.tab === view.tab);
  element("live").ariaPressed = String(view.follows);
  document.title = title ? `${title} – Synod` : "Synod";
  show(element("source"), html`${title}${omitted > 0 && `; the first ${omitted.toLocaleString("en")} frames are omitted`}`);
  element("source").title = isLive() || isScripted() ? title : `To repeat it: ${recording.title}`;
  show(element("mutant"), mutant ? html`<b class="fault">Bug: ${mutant}</b>` : "Try to break it");
  element("mutant").ariaLabel = mutant ? `Try to break it. Bug: ${mutant}` : null;
  show(element("verdict"), verdict());
  if (!source.scenarios?.length) return;
  show(element("scenarios"), scenarioMenu(view.run));
  show(element("mutants"), mutantMenu(view.run));
}

/** @param {number} width */
function drawHealth(width) {
  show(element("cluster"), cluster("", isControlled()));
  show(element("inspector"), view.rememberedSlot ? rememberedSlot(view.rememberedSlot) : recentChanges());
  show(element("assessment"), assessment(isLive() && !view.follows));
  show(element("curves"), curves(width, element("curves").clientHeight));
}

/** @param {number} width */
function drawProtocol(width) {
  const selected = view.select || actorOf(present());
  for (const box of all("[data-layer]")) Object.assign(box, { checked: view.layers.includes(box.dataset.layer ?? "") });
  show(element("cluster"), cluster(selected, isControlled()));
  show(element("inspector"), inspector(selected, view.select !== ""));
  show(element("story"), story());
  show(element("slots"), slots(selected, width));
  element("diagram").style.minHeight = `${minHeight()}px`;
  show(element("diagram"), diagram(visible, selected, width, element("diagram").clientHeight));
  removeCoveredLabels(element("diagram"));
}

function drawFooter() {
  const { t } = present(),
    place = lowerBound(visible, (x) => x.index > view.step),
    unit = view.tab === "health" ? "sample" : "step";
  const width = element("timeline").clientWidth; // A small screen hides it.
  show(element("timeline"), width > 0 && timeline(width));
  show(element("position"), html`<b>${seconds(t)}</b><span>${unit} ${place} of ${visible.length}</span>`);
  Object.assign(element("timeline"), {
    ariaValueMin: span().begin,
    ariaValueNow: t,
    ariaValueMax: span().end,
    ariaValueText: seconds(t),
  });
}

/** Keeps the chosen node while it runs. A new list of options would forget the choice. */
function drawActions() {
  const select = /** @type {HTMLSelectElement} */ (element("gateways")),
    chosen = select.value;
  show(element("faults"), faults(view.run, view.branches));
  if (!show(select, gatewayOptions())) return;
  const running = [...select.options].filter((option) => option.dataset.state === "up");
  select.value = (running.find(({ value }) => value === chosen) ?? running[0] ?? select.options[0])?.value;
}

export function draw() {
  drawHeader();
  if (nodes.length === 0) return;
  moveTo(view.step);
  const isHealth = view.tab === "health";
  [element("health").hidden, element("protocol").hidden] = [!isHealth, isHealth];
  const width = element(isHealth ? "curves" : "diagram").clientWidth;
  fitPictures(width, !isHealth);
  if (isHealth) drawHealth(width);
  else drawProtocol(width);
  if (isControlled()) drawActions();
  drawFooter();
}
