// The health view's history: writes, latency and lag, with the outages and the times without samples.
import { periods } from "./facts.js";
import { duration, gutter, html, isNarrow, lowerBound, widthOf } from "./markup.js";
import { present, samples } from "./recording.js";
import { maxSampleGapUs } from "./samples.js";
import { axisOf, span, stateText, unobservedTimes } from "./timeline.js";

/**
 * What has happened between a sample and the one before. `name` is the node with the highest `lag`.
 * @typedef {{ rate?: number, meanUs?: number, slowestUs?: number, lag?: number, name?: string }} Figures
 * @typedef {{ left: number, right: number, rate: number, meanUs: number, slowestUs: number, lag: number }} Column
 * @typedef {(share: number) => number} Scale
 * @typedef {{ title: string, figure: string, meaning: string, ticks: [string, string], draw: (y: Scale) => unknown }} Chart
 */

const barPitch = 6;
/** @type {WeakMap<object, Figures>} by frame */
const knownFigures = new WeakMap();

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);
/** @param {{ slot_out?: number }[]} nodes */
export const highestSlot = (nodes) => Math.max(0, ...nodes.map((node) => node.slot_out ?? 0));
/** Returns the index of the latest sample up to the present step, or -1. */
export const presentSample = () => lowerBound(samples, (frame) => frame.index > present().index) - 1;

/**
 * Returns the commands per second that a node has performed between two of its reports.
 * @param {any[]} reports
 */
const rateOf = ([was, now]) => (Math.max(0, now.performed - was.performed) * 1e3) / Math.max(1, now.uptime_ms - was.uptime_ms);

/**
 * Skips restarted nodes, because they count from 0 again.
 * @param {number} i
 * @returns {Figures}
 */
function figuresOf(i) {
  /** @type {{ nodes: any[], bounds_us: number[] }} */
  const { nodes, bounds_us: bounds } = samples[i].sample;
  /** @type {any[]} */
  const earlier = samples[i].t - samples[i - 1]?.t <= maxSampleGapUs ? samples[i - 1].sample.nodes : [];
  const pairs = nodes
    .map((now) => [earlier.find(({ name }) => name === now.name), now])
    .filter(([was, now]) => was?.reached && now.uptime_ms >= was.uptime_ms);
  const [ahead] = pairs.filter(([was, now]) => was.slot_out && now.slot_out).sort(([a], [b]) => b.slot_out - a.slot_out);
  const gateways = pairs.filter(([was, now]) => was.writes && now.writes);
  const buckets = [...bounds, 0].map((_, k) =>
    sum(gateways.map(([was, now]) => (now.writes.buckets[k] ?? 0) - (was.writes.buckets[k] ?? 0))),
  );
  const lags = nodes
    .filter((node) => node.slot_out)
    .map(({ name, slot_out: slotOut }) => ({ name, lag: highestSlot(nodes) - slotOut }));
  const slowestBucket = buckets.findLastIndex((number) => number > 0);
  return {
    rate: ahead && rateOf(ahead),
    meanUs: sum(buckets) ? sum(gateways.map(([was, now]) => now.writes.us - was.writes.us)) / sum(buckets) : undefined,
    slowestUs: bounds[Math.min(bounds.length - 1, slowestBucket)],
    ...lags.sort((a, b) => b.lag - a.lag)[0],
  };
}

/** @param {number} i */
function figures(i) {
  const found = knownFigures.get(samples[i]) ?? figuresOf(i);
  knownFigures.set(samples[i], found);
  return found;
}

/**
 * Returns 1, 2 or 5 times a power of ten, at least `value` and at least 10.
 * @param {number} value
 */
const roundUp = (value) =>
  [1, 2, 5, 10].map((x) => x * 10 ** Math.floor(Math.log10(Math.max(10, value)))).find((x) => x >= value) ?? value;

/** @param {number} number */
function short(number) {
  if (number >= 1e6) return `${Number((number / 1e6).toFixed(1))}M`;
  if (number >= 1e4) return `${Math.round(number / 1e3)}k`;
  return `${Number(number.toFixed(number < 10 ? 1 : 0))}`;
}

/**
 * Samples that share a few pixels become one column with their highest values.
 * @param {(time: number) => number} x
 * @returns {Column[]}
 */
function columnsOf(x) {
  const { begin } = span(),
    groups = Map.groupBy(
      [...samples.keys()].filter((i) => samples[i].t >= begin),
      (i) => Math.floor(x(samples[i].t) / barPitch),
    );
  return [...groups.values()].map((all) => {
    /** @param {"rate" | "meanUs" | "slowestUs" | "lag"} key */
    const highest = (key) => Math.max(...all.map((i) => figures(i)[key] ?? -1));
    const [first] = all,
      right = x(samples[all[all.length - 1]].t),
      left = figures(first).rate === undefined ? right - barPitch : x(samples[first - 1].t);
    return {
      left: Math.max(gutter, left),
      right,
      rate: highest("rate"),
      meanUs: highest("meanUs"),
      slowestUs: highest("slowestUs"),
      lag: highest("lag"),
    };
  });
}

/**
 * @param {Column[]} columns
 * @param {Figures} now
 * @returns {Chart[]}
 */
function chartsOf(columns, { rate, meanUs, lag, name }) {
  /** @param {"rate" | "lag"} key */
  const limitOf = (key) => roundUp(Math.max(0, ...columns.map((each) => each[key])));
  /** @type {(key: "rate" | "lag", limit: number) => Chart["draw"]} */
  const bars = (key, limit) => (y) =>
    columns.map(({ left, right, [key]: value }) => {
      const height = Math.max(1.5, y(0) - y(value / limit));
      return (
        value > 0 &&
        html`<rect class="bar" x="${left + 1}" y="${y(0) - height}"
          width="${Math.max(1, right - left - 2)}" height="${height}" rx="1.5"/>`
      );
    });
  /** @param {number} us */
  const share = (us) => Math.min(1, Math.max(0, Math.log10(us / 100) / 4));
  /** @type {Chart["draw"]} */
  const latencies = (y) =>
    columns
      .filter((column) => column.meanUs > 0)
      .map(
        (column) => html`<g transform="translate(${(column.left + column.right) / 2})">
        <line class="curve" y1="${y(share(column.meanUs))}" y2="${y(share(column.slowestUs))}"/>
        <circle class="dot" cy="${y(share(column.meanUs))}" r="2.4"/></g>`,
      );
  const lagText = `${short(lag ?? 0)} ${lag === 1 ? "slot" : "slots"}`;
  return [
    {
      title: "Writes",
      figure: rate === undefined ? "–" : short(rate),
      meaning: "per second",
      ticks: ["0", `${short(limitOf("rate"))}/s`],
      draw: bars("rate", limitOf("rate")),
    },
    {
      title: "Write latency",
      figure: meanUs ? duration(meanUs) : "–",
      meaning: "mean",
      ticks: ["0.1 ms", "1 s"],
      draw: latencies,
    },
    {
      title: "Replica lag",
      figure: lag === undefined ? "–" : lagText,
      meaning: lag ? `worst: node ${name}` : "of nodes that answer",
      ticks: ["0", short(limitOf("lag"))],
      draw: bars("lag", limitOf("lag")),
    },
  ];
}

/**
 * @param {(time: number) => number} x
 * @param {number} width
 * @param {number} height
 */
function bands(x, width, height) {
  const labelledUntil = [0, 0, 0]; // for each line of labels
  /** @type {(style: string, label: string, left: number, right: number) => unknown} */
  const band = (style, label, left, right) => {
    const line = right - left > widthOf(label) ? labelledUntil.findIndex((end) => end <= left) : -1;
    if (line >= 0) labelledUntil[line] = left + widthOf(label) + 12;
    return html`<g class="${style}">
      <rect class="outage" x="${left}" width="${right - left}" height="${height}"><title>${label}</title></rect>
      ${line >= 0 && html`<text class="hue" x="${left + 6}" y="${(isNarrow ? 36 : 9) + 16 * line}">${label}</text>`}</g>`;
  };
  const outages = periods.filter(({ role, state }) => role === "node" && ["down", "frozen"].includes(state));
  return [
    outages.map(({ node, state, from, to }) => band("fault", `${node} is ${stateText(state)}`, x(from.t), to ? x(to.t) : width)),
    unobservedTimes().map(({ from, to }) => {
      const label = `not observed for ${duration(to - from)}`;
      return band("unknown", x(to) - x(from) > widthOf(label) + 6 ? label : "not observed", x(from), x(to));
    }),
  ];
}

/**
 * @param {number} width
 * @param {number} height
 */
export function curves(width, height) {
  const { x } = axisOf(width),
    isObserved = presentSample() >= 0 && present().kind !== "not observed",
    charts = chartsOf(columnsOf(x), isObserved ? figures(presentSample()) : {}),
    pitch = height / charts.length,
    top = isNarrow ? 28 : 20,
    cursor = x(present().t);
  /** @type {(i: number) => Scale} */
  const scale = (i) => (share) => i * pitch + top + (pitch - top - 12) * (1 - share);
  /** @type {(chart: Chart, i: number) => unknown} */
  const plot = ({ draw }, i) => {
    const y = scale(i);
    return [
      [0, 1].map((share) => html`<line class="lane" x1="${gutter}" x2="${width}" y1="${y(share)}" y2="${y(share)}"/>`),
      draw(y),
    ];
  };
  /** @type {(chart: Chart, i: number) => unknown} */
  const legend = ({ title, figure, meaning, ticks }, i) => {
    const y = scale(i);
    const words = isNarrow
      ? html`<text class="halo" y="-16"><tspan class="name">${title}</tspan>
          <tspan class="strong" dx="6">${figure}</tspan> ${meaning}</text>`
      : html`<text class="name">${title}</text><text class="figure" y="22">${figure}</text><text y="42">${meaning}</text>`;
    return html`<g transform="translate(0 ${y(1)})">${words}</g>
      ${ticks.map((text, share) => html`<text class="end" x="${gutter - 6}" y="${y(share)}">${text}</text>`)}`;
  };
  return html`<svg width="${width}" height="${height}" role="img" aria-label="Curves of writes, latency and lag">
    ${bands(x, width, height)}
    ${charts.map(plot)}
    <rect class="veil" x="${cursor}" width="${Math.max(0, width - cursor)}" height="${height}"/>
    ${charts.map(legend)}
    <line class="cursor" x1="${cursor}" x2="${cursor}" y2="${height}"/></svg>`;
}
