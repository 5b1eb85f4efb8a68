// The whole recording on a time axis: who led, who was down, and where the key events are.
import { periods } from "./facts.js";
import { clock, gutter, html, isNarrow, narrow, narrowAxisGutter, seconds, shortened } from "./markup.js";
import { moments } from "./moments.js";
import { hue, nodes, present, recording, frames } from "./recording.js";
import { source } from "./sources.js";

const minShownGapUs = 15e6,
  tickSeconds = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30, 60, 300, 1800, 7200],
  tickPitch = 84;

/** The axis of a scenario starts with its script, because the idle seconds before would fill it. */
export function span() {
  const last = frames.at(-1).t,
    begin = recording.script?.t < last ? recording.script.t : frames[0].t;
  return { begin, end: Math.max(last, begin + 1) };
}

/** Returns the times without samples. `shown` is shorter than a long one, because a healthy month would hide an outage. */
export function unobservedTimes() {
  const gaps = moments
    .filter(({ frame }) => frame.kind === "not observed")
    .map(({ frame }) => ({ from: frame.t, to: frames[frame.index + 1].t }));
  const observed = gaps.reduce((rest, { from, to }) => rest - (to - from), span().end - span().begin);
  return gaps.map((gap) => ({ ...gap, shown: Math.min(gap.to - gap.from, Math.max(minShownGapUs, observed / 5 / gaps.length)) }));
}

/** Converts between times and pixels. `timeAt` returns undefined for a pixel left of the axis. */
export function axisOf(width) {
  const { begin, end } = span(),
    gaps = unobservedTimes(),
    left = isNarrow ? narrowAxisGutter : gutter;
  const savedIn = ({ from, to, shown }, time) => Math.min(Math.max(0, time - from), to - from) * (1 - shown / (to - from));
  const folded = (time) => gaps.reduce((rest, gap) => rest - savedIn(gap, time), Math.max(0, time - begin));
  const length = folded(end);
  const unfolded = (offset) => {
    const gap = gaps.findLast(({ from }) => folded(from) <= offset);
    if (!gap) return begin + offset;
    const past = offset - folded(gap.from);
    return past < gap.shown ? gap.from + ((gap.to - gap.from) * past) / gap.shown : gap.to + past - gap.shown;
  };
  const minTickUs = clock.startedMs ? 1e6 : 0; // A time of day has whole seconds.
  const tickUs =
    tickSeconds.map((s) => s * 1e6).find((us) => us >= minTickUs && (length / us) * tickPitch <= width - left) ?? length;
  const firstTick = Math.ceil(begin / tickUs) * tickUs - begin;
  return {
    left,
    x: (time) => left + ((width - left) * folded(time)) / length,
    timeAt: (x) => (x < left ? undefined : unfolded((length * (x - left)) / (width - left))),
    ticks: Array.from({ length: Math.floor((length - firstTick) / tickUs) + 1 }, (_, i) => unfolded(firstTick + i * tickUs)),
    tickDigits: Math.max(0, 6 - Math.floor(Math.log10(tickUs))),
  };
}

/** Returns the words for a node's state. A node cannot know whether another one is down. */
export function stateText(state) {
  return (source.kind === "node" && { down: "unreachable", unknown: "runs", unobserved: "not observed" }[state]) || state;
}

export function timeline(width) {
  const { begin, end } = span(),
    spacing = Math.min(12, 32 / Math.max(1, nodes.length - 1)),
    hasLabels = spacing >= 8;
  const { x, ticks, tickDigits, left: axisStart } = axisOf(width),
    yOf = (node) => 27 + spacing * nodes.indexOf(node);
  const next = moments.find(({ frame }) => frame.index > present().index),
    nextLabel = shortened(next?.label ?? "none", gutter - 20),
    now = x(present().t);
  const period = ({ node, role, state, ballot, from, to }) => {
    const [left, right, y] = [x(from.t), x(to?.t ?? end), yOf(node)];
    const label = (text) =>
      right - left > 84 &&
      html`<text class="hue middle halo" x="${(left + right) / 2}" y="${y}">${!hasLabels && `${node} `}${text}</text>`;
    if (state === "up") return html`<line class="up" x1="${left}" x2="${right}" y1="${y}" y2="${y}"/>`;
    if (role === "node")
      return html`<g class="${["down", "frozen"].includes(state) ? "fault" : "unknown"}">
        <rect class="down" x="${left}" y="${y - 0.38 * spacing}" width="${right - left}" height="${0.76 * spacing}"/>
        ${label(stateText(state))}</g>`;
    if (state !== "active") return "";
    return html`<g class="${hue(ballot)}">
      <rect class="span" x="${left}" y="${y - 2}" width="${right - left}" height="4" rx="2"/>${label("leads")}</g>`;
  };
  const pins = new Map(); // At most one in four pixels, and a fault if there is one.
  for (const moment of moments) {
    const place = Math.round(x(moment.frame.t) / 4);
    if (moment.frame.t >= begin && pins.get(place)?.style !== "fault") pins.set(place, moment);
  }
  const pin = ({ frame, label, style }) =>
    html`<circle class="pin ${style}" data-step="${frame.index}"
    cx="${x(frame.t)}" cy="13" r="4"><title>${label}</title></circle>`;
  const hasSpace = (time) => Math.abs(x(time) - now) > 34 && x(time) < width - 8;
  const tickLabel = (time) => html`<text class="middle" x="${x(time)}" y="71">${seconds(time, tickDigits)}</text>`;
  const laneName = (node) => html`<text class="middle lane-name" x="${axisStart - 12}" y="${yOf(node)}">${narrow(node)}</text>`;
  return html`<svg class="${spacing < 12 && "tight"}" width="${width}" height="80">
    ${!isNarrow && html`<text class="name" y="29">Next key event</text><text y="45">${nextLabel}</text>`}
    ${hasLabels && nodes.map(laneName)}
    ${ticks.filter(hasSpace).map(tickLabel)}
    ${periods.filter((each) => each.state === "up").map(period)}${periods.filter((each) => each.state !== "up").map(period)}
    ${[...pins.values()].map(pin)}
    <line class="cursor" x1="${now}" x2="${now}" y1="19" y2="64"/>
    <rect class="handle" x="${now - 5}" y="61" width="10" height="14" rx="3"/>
  </svg>`;
}
