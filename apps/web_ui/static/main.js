// Connects the viewer's clicks and keys with the other modules, and opens the recording.
import { act } from "./actions.js";
import { all, draw } from "./drawing.js";
import { goLive, hold, watch } from "./live.js";
import { add } from "./loading.js";
import { clock, element } from "./markup.js";
import { move, pause, targetOf, togglePlay } from "./player.js";
import { frames, nodes, recording } from "./recording.js";
import { readAddress } from "./runs.js";
import { connect, embeddedRecording, isLive, notify, problemOf, reporting, slotHistory, source } from "./sources.js";
import { offerThemes } from "./theme.js";
import { axisOf } from "./timeline.js";
import { change, changes, lastVisible, view } from "./view.js";

const stayAtVisibleStep = () => change({ step: lastVisible((frame) => frame.index > view.step).index });

/** The browser would give the focus back to the panel's button, and the space bar would open the panel again. */
function closePanel(panel) {
  if (!panel.matches(":popover-open")) return;
  panel.hidePopover();
  document.activeElement.blur();
}

function showTab(tab) {
  pause();
  notify("reply");
  change({ tab });
  if (isLive() && (tab === "health" || view.follows)) goLive();
  else if (tab === "protocol") stayAtVisibleStep();
}

function onClick({ target, detail: clickCount }) {
  // Remove the focus after a mouse click, so that the space bar plays.
  if (clickCount > 0 && !target.closest("[popovertarget], form")) target.closest("button, input")?.blur();
  const data = target.closest("[data-move], [data-step], [data-select], [data-act], [data-tab], [data-live]")?.dataset ?? {};
  if (target.closest("[popover] a")) closePanel(target.closest("[popover]"));
  if (target.closest("#notice")) for (const cause of ["reply", "refusal"]) notify(cause);
  if (nodes.length === 0) return;
  if (data.move) move(targetOf(data.move));
  else if (data.step) move(frames[data.step]);
  else if (data.tab) showTab(data.tab);
  else if (data.live !== undefined) goLive();
  else if (data.select !== undefined)
    change({ select: data.select === view.select ? "" : data.select, rememberedSlot: undefined });
  else if (data.act) {
    pause();
    reporting(() => act(...data.act.split(":")));
    closePanel(element("actions"));
  }
}

const latestSlot = () => frames.findLast(({ index, slots }) => slots && index <= view.step)?.slots[0] ?? 1;
const selectedSlot = () => Number(view.select.slice("slot ".length));

function onKey(event) {
  if (event.altKey || event.ctrlKey || event.metaKey || event.target.matches?.("form *") || nodes.length === 0) return;
  if (event.key === "ArrowLeft") move(targetOf(event.shiftKey ? "previous-moment" : "back"));
  else if (event.key === "ArrowRight") move(targetOf(event.shiftKey ? "next-moment" : "forward"));
  else if (event.key === " " && !event.target.matches("button, input, summary")) togglePlay();
  else if (event.key === "s" && view.tab === "protocol") change({ select: `slot ${latestSlot()}` });
  else if (/^Arrow(Up|Down)$/.test(event.key) && view.select.startsWith("slot "))
    change({ select: `slot ${Math.max(1, selectedSlot() + (event.key === "ArrowUp" ? 1 : -1))}` });
  else if (event.key === "Escape") change({ select: "" });
  else return;
  if (event.key !== "Escape") event.preventDefault(); // These keys would also scroll.
}

function seek({ clientX, buttons }) {
  if (buttons !== 1 || frames.length === 0) return;
  const { left, width } = element("timeline").getBoundingClientRect(),
    time = axisOf(width).timeAt(clientX - left);
  if (time !== undefined) move(lastVisible((frame) => frame.t > time));
}

function onPointerDown(event) {
  // Move at once, because new frames may replace the pin before a click ends.
  if (event.target.dataset.step) return move(frames[event.target.dataset.step]);
  element("timeline").setPointerCapture(event.pointerId);
  seek(event);
}

/** A refused command stays in its field, next to the reason. */
async function sendCommand({ node, command }) {
  element("refusal").textContent = "";
  try {
    await act("send", node.value, command.value);
    closePanel(element("actions"));
  } catch (error) {
    element("refusal").textContent = problemOf(error);
  }
}

/** The field would silently join the lines of a pasted text. */
function refuseLines(event) {
  const hasLines = /[\r\n]/.test((event.clipboardData ?? event.dataTransfer).getData("text").replace(/[\r\n]+$/, ""));
  element("refusal").textContent = hasLines ? "✕ This text has several lines. Send one command at a time." : "";
  if (hasLines) event.preventDefault();
}

function onSubmit(id, use) {
  element(id).addEventListener("submit", (event) => {
    event.preventDefault();
    use(event.target.elements);
  });
}

function chooseLayers() {
  const chosen = all("[data-layer]:checked").map((box) => box.dataset.layer);
  change({ layers: chosen.join() });
  if (nodes.length) stayAtVisibleStep();
}

// The playback waits while the panel is open, so that a fault follows the step at which the viewer has aimed.
let release;
element("actions").addEventListener("beforetoggle", ({ newState }) => {
  release?.();
  release = newState === "open" ? hold() : undefined;
  element("refusal").textContent = "";
});
changes.addEventListener("change", draw);
addEventListener("click", onClick);
addEventListener("keydown", onKey);
addEventListener("resize", draw);
addEventListener("hashchange", () => (frames.length || source.kind === "simulator") && readAddress());
onSubmit("command", sendCommand);
onSubmit("lookup", async ({ slot }) => change({ rememberedSlot: await reporting(() => slotHistory(slot.value)) }));
for (const name of ["paste", "drop"]) element("command").addEventListener(name, refuseLines);
element("timeline").addEventListener("pointermove", seek);
element("timeline").addEventListener("pointerdown", onPointerDown);
element("play").addEventListener("click", () => nodes.length && togglePlay());
for (const box of all("[data-layer]")) box.addEventListener("change", chooseLayers);
offerThemes();

await connect();
[clock.startedMs, recording.showsRequests] = [source.started_ms, source.kind === "dev"];
if (source.kind === "file") add(embeddedRecording());
if (isLive()) element("story").textContent = "Waiting for the nodes' first answers.";
if (isLive()) watch(readAddress);
else readAddress();
