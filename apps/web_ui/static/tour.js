// The tour "Why Paxos?": five recorded runs, one scene at a time. The address names the step and the scene.
import { element, html, show } from "./markup.js";
import { offerThemes } from "./theme.js";
import { hueOf, picture } from "./tour_picture.js";
import { runs } from "./tour_runs.js";
import { sentencesOf, steps } from "./tour_story.js";

const playIntervalMs = 3000,
  wideScreen = matchMedia("(width >= 700px)");
/** Returns the scenes of a run: its start, each event that has a sentence, and its end. A scene has the events up to it. */
function scenesOf({ events }, step) {
  const middle = events.map((event, i) => ({
    event,
    past: events.slice(0, i + 1),
    sentences: sentencesOf(event, events.slice(0, i)),
  }));
  return [
    { past: [], sentences: steps[step].start },
    ...middle.filter(({ sentences }) => sentences),
    { past: events, sentences: steps[step].end },
  ];
}
const scenes = runs.map(scenesOf);
const withColours = (text) =>
  text.split(/(SET color \w+)/).map((part, i) => (i % 2 ? html`<span class="ballot ${hueOf(part)}">${part}</span>` : part));
let step, scene, player;

function originOf(scenario) {
  if (!scenario)
    return "Recorded from two real Synod stores that are not connected. A script has delivered the commands in this order.";
  const command = html`<code>apps/run synod-sim --view</code> <code>--scenario=${scenario} --seed=1</code>`;
  return html`Recorded from Synod's real roles. To see all messages, run ${command}`;
}

function nextButtonLabel() {
  if (scenes[step][scene + 1]) return "Next";
  return scenes[step + 1] ? `Go to step ${step + 2}` : "Start again";
}

function go(wantedStep, wantedScene) {
  step = scenes[wantedStep] ? wantedStep : 0;
  scene = scenes[step][wantedScene] ? wantedScene : 0;
  const {
      sentences: [what, why],
      past,
      event,
    } = scenes[step][scene],
    last = scenes[step].length - 1,
    { scenario } = runs[step];
  show(
    element("steps"),
    steps.map(
      ({ title, lesson }, i) => html`<a href="#${i + 1}" aria-current="${i === step ? "step" : "false"}" title="${title}">
    <i>${i + 1}</i><div><b>${title}</b>${i === step && lesson.map((text) => html`<p>${text}</p>`)}</div></a>`,
    ),
  );
  show(
    element("lesson"),
    steps[step].lesson.map((text) => html`<p>${text}</p>`),
  );
  show(element("origin"), originOf(scenario));
  show(element("story"), html`<h1>${withColours(what)}</h1><p>${why}</p>`);
  show(element("picture"), picture(runs[step], past, event, wideScreen.matches));
  // A small screen shows only a part of the picture.
  [...document.querySelectorAll("#picture .acts")].at(-1)?.scrollIntoView({ block: "nearest" });
  Object.assign(element("scene"), { max: last, value: scene });
  element("back").disabled = step === 0 && scene === 0;
  element("next").textContent = nextButtonLabel();
  if (scene === last) play(false);
  history.replaceState(null, "", `#${step + 1}.${scene}`);
}

const next = () => (scenes[step][scene + 1] ? go(step, scene + 1) : go(step + 1, 0));
const back = () => (scene > 0 ? go(step, scene - 1) : step > 0 && go(step - 1, scenes[step - 1].length - 1));

/** Plays up to the end of a step. */
function play(isOn) {
  clearInterval(player);
  player = isOn && setInterval(next, playIntervalMs);
  element("auto").textContent = isOn ? "Pause" : "Play";
  if (isOn) next();
}

function readAddress() {
  const [number, wantedScene] = location.hash.slice(1).split(".").map(Number);
  go(number - 1, wantedScene);
}

function byHand(move) {
  play(false);
  move();
}

element("next").addEventListener("click", () => byHand(next));
element("back").addEventListener("click", () => byHand(back));
element("auto").addEventListener("click", () => play(!player));
element("scene").addEventListener("input", ({ target }) => byHand(() => go(step, target.valueAsNumber)));
addEventListener("hashchange", () => byHand(readAddress));
addEventListener("keydown", (event) => {
  const move = { ArrowRight: next, ArrowLeft: back }[event.key];
  if (!move || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault(); // The slider would move too.
  byHand(move);
});
wideScreen.addEventListener("change", () => go(step, scene));
offerThemes();
for (const link of document.querySelectorAll("[data-needs-server]")) link.hidden = import.meta.url.startsWith("data:");
readAddress();
