// Holds what the viewer has chosen, keeps it in the address, and redraws everything from it. No step waits for an animation.
import { cluster } from "cluster.js";
import { diagram, minHeight } from "diagram.js";
import { inspector } from "inspector.js";
import { html, lowerBound, seconds, show } from "markup.js";
import { failure, moments, moveTo, nodesWith, present, recording, records } from "recording.js";
import { slots } from "slots.js";
import { story } from "story.js";
import { begin, end, timeAt, timeline } from "timeline.js";

const playIntervalMs = 700;
const element = (id) => document.getElementById(id);
const boxes = [...document.querySelectorAll("[data-layer]")];
const view = {};
let visible, player, addressTimer;

/** Returns a step that is worth seeing: the failure, the first event of a scenario, or the first election. */
function opening() {
  const script = records.find((record) => record.kind === "script")?.index ?? -1;
  const moment = moments.find(({ record, label }) => record.index > script && (script >= 0 || label.endsWith("leads")));
  return (failure ?? moment?.record ?? records[0]).index;
}

function readAddress() {
  const address = new URLSearchParams(location.hash.slice(1)), step = parseInt(address.get("record"));
  Object.assign(view, { step: records[step] ? step : opening(), select: address.get("select") ?? "", layers: address.get("layers") ?? "" });
  for (const box of boxes) box.checked = view.layers.includes(box.dataset.layer);
  filter();
  draw();
}

const lastVisible = (isLater) => visible[Math.max(0, lowerBound(visible, isLater) - 1)].index;

function filter() {
  visible = records.filter((record) => !record.layer || view.layers.includes(record.layer) || view.layers.includes("details"));
  if (visible.length === 0) visible = records;
  view.step = lastVisible((record) => record.index > view.step);
}

function actorOf({ kind, voters, lost, sender, to, node, text }) {
  const [named] = kind === "broken" && text.match(/(acceptor|leader|replica) [a-z]\b/) || [];
  if (named) return named;
  if (kind === "chosen") return `acceptor ${voters.at(-1)}`;
  return (lost ? sender : to) ?? `acceptor ${nodesWith("acceptor").includes(node) ? node : nodesWith("acceptor")[0]}`;
}

function draw() {
  moveTo(view.step);
  const { t } = present(), selected = view.select || actorOf(present()), width = element("timeline").clientWidth;
  show(element("cluster"), cluster(selected));
  show(element("inspector"), inspector(selected, view.select !== ""));
  show(element("story"), story());
  show(element("slots"), slots(selected, width));
  show(element("diagram"), diagram(visible, selected, width, element("diagram").clientHeight));
  show(element("timeline"), timeline(width));
  show(element("position"), html`<b>${seconds(t)}</b><span>step ${lowerBound(visible, (x) => x.index > view.step)} of ${visible.length}</span>`);
  Object.assign(element("timeline"), { ariaValueMin: begin, ariaValueNow: t, ariaValueMax: end, ariaValueText: seconds(t) });
}

function change(changes) {
  Object.assign(view, changes);
  draw();
  const { step: record, select, layers } = view;
  const address = new URLSearchParams(Object.entries({ record, select, layers }).filter(([, value]) => value !== ""));
  clearTimeout(addressTimer); // Browsers limit how often a page may change its address.
  addressTimer = setTimeout(() => history.replaceState(null, "", `#${address}`), 200);
}

function move(name) {
  const candidates = name.endsWith("moment") ? moments.map(({ record }) => record) : visible;
  const target = /back|previous/.test(name) ? candidates[lowerBound(candidates, (x) => x.index >= view.step) - 1]
    : candidates[lowerBound(candidates, (x) => x.index > view.step)];
  if (target) change({ step: target.index });
  else play(false);
}

function play(isOn = !player) {
  clearInterval(player);
  player = isOn && setInterval(() => move("forward"), playIntervalMs);
  element("play").classList.toggle("playing", isOn);
}

function seek({ clientX, buttons }) {
  const { left, width } = element("timeline").getBoundingClientRect(), time = timeAt(clientX - left, width);
  if (buttons === 1 && time >= begin) change({ step: lastVisible((record) => record.t > time) });
}

addEventListener("click", ({ target }) => {
  const { move: name, step, select } = target.closest("[data-move], [data-step], [data-select]")?.dataset ?? {};
  if (name) move(name);
  else if (step) change({ step: Number(step) });
  else if (select !== undefined) change({ select: select === view.select ? "" : select });
});
addEventListener("keydown", (event) => {
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  if (event.key === "ArrowLeft") move(event.shiftKey ? "previous-moment" : "back");
  else if (event.key === "ArrowRight") move(event.shiftKey ? "next-moment" : "forward");
  else if (event.key === " " && !event.target.matches("button, input")) play();
  else if (event.key === "Escape") change({ select: "" });
  else return;
  if (event.key !== "Escape") event.preventDefault(); // These keys would also scroll.
});
addEventListener("resize", draw);
addEventListener("hashchange", readAddress);
element("timeline").addEventListener("pointermove", seek);
element("timeline").addEventListener("pointerdown", (event) => {
  if (event.target.dataset.step) return;
  element("timeline").setPointerCapture(event.pointerId);
  seek(event);
});
element("play").addEventListener("click", () => play());
element("theme").addEventListener("click", () => {
  const { style } = document.documentElement;
  const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = isDark ? "light" : "dark";
});
for (const box of boxes)
  box.addEventListener("change", () => {
    view.layers = boxes.filter((each) => each.checked).map((each) => each.dataset.layer).join();
    filter();
    change({});
  });

show(element("source"), html`<code>${recording.title}</code>${recording.omitted > 0 && ` omits its first ${recording.omitted.toLocaleString("en")} records`}`);
show(element("verdict"), failure ? html`<b class="fault">✕ ${failure.text.split(":")[0]} is broken</b>` : "✓ No invariant is broken");
element("source").title = element("source").textContent;
element("diagram").style.minHeight = `${minHeight}px`;
readAddress();
