// The operator's view: a verdict, the problems with their first remedy, the nodes, and curves. All figures are status entries.
import { capital, count, duration, gutter, html, lowerBound, seconds, timeOfDay } from "./markup.js";
import { chip, moments, periods, present, samples, table } from "./recording.js";
import { source } from "./sources.js";
import { span, xAt } from "./timeline.js";

const maxSampleGapUs = 5e6,
  barPitch = 6,
  maxChanges = 30;
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);
const highestSlot = (nodes) => Math.max(0, ...nodes.map((node) => node.slot_out ?? 0));
const presentIndex = () => lowerBound(samples, (frame) => frame.index > present().index) - 1;

/** Returns what has happened between a sample and the one before. A node that has restarted counts from 0 again, so it is skipped. */
function figuresOf(i) {
  const {
      t,
      sample: { nodes, bounds_us: bounds },
    } = samples[i],
    previous = samples[i - 1],
    top = highestSlot(nodes);
  const pairs = nodes
    .map((now) => [t - previous?.t < maxSampleGapUs && previous.sample.nodes.find(({ name }) => name === now.name), now])
    .filter(([was, now]) => was?.reached && now.uptime_ms >= was.uptime_ms);
  const [ahead] = pairs.filter(([was, now]) => was.slot_out && now.slot_out).sort(([a], [b]) => b.slot_out - a.slot_out);
  const gateways = pairs.filter(([was, now]) => was.writes && now.writes);
  const buckets = [...bounds, 0].map((_, k) =>
    sum(gateways.map(([was, now]) => (now.writes.buckets[k] ?? 0) - (was.writes.buckets[k] ?? 0))),
  );
  const lags = nodes.filter((node) => node.slot_out).map(({ name, slot_out: slotOut }) => ({ name, lag: top - slotOut }));
  return {
    rate:
      ahead &&
      (Math.max(0, ahead[1].performed - ahead[0].performed) * 1e3) / Math.max(1, ahead[1].uptime_ms - ahead[0].uptime_ms),
    meanUs: sum(buckets) ? sum(gateways.map(([was, now]) => now.writes.us - was.writes.us)) / sum(buckets) : undefined,
    slowestUs:
      bounds[
        Math.min(
          bounds.length - 1,
          buckets.findLastIndex((number) => number > 0),
        )
      ],
    ...lags.sort((a, b) => b.lag - a.lag)[0],
  };
}
const figures = (i) => (samples[i].figures ??= figuresOf(i));

function verdictOf({ nodes, problems, tolerated }) {
  const acceptors = nodes.filter(({ roles }) => roles.includes("acceptor")),
    reached = acceptors.filter((node) => node.reached);
  const needed = Math.floor(acceptors.length / 2) + 1,
    spare = Math.min(tolerated, reached.length - needed);
  const leader = nodes.filter(({ mode }) => mode === "active").sort((a, b) => parseInt(b.ballot) - parseInt(a.ballot))[0]?.name;
  const servers = nodes.filter(
    ({ reached: isReached, roles }) => isReached && (roles.includes("replica") || roles.includes("gateway")),
  );
  if (reached.length < needed)
    return [
      source.kind === "node" ? "This node reaches no majority." : "The cluster cannot serve.",
      `${reached.length} of ${count(acceptors.length, "acceptor")} ${reached.length === 1 ? "answers" : "answer"}. Reads and writes need ${needed}.${
        servers.some((node) => !node.no_reads) ? " A node needs up to 2.4 s to notice that." : ""
      }`,
    ];
  if (tolerated === undefined)
    return ["The cluster cannot serve.", "Enough acceptors run, but no node has had answers from a majority of them."];
  const has = (role, all) => all.some(({ roles }) => roles.includes(role));
  const missing = ["replica", "leader", "gateway"].find(
    (role) =>
      has(role, nodes) &&
      !has(
        role,
        nodes.filter((node) => node.reached),
      ),
  );
  if (missing)
    return [
      `No node with a ${missing} answers.`,
      missing === "gateway"
        ? "Redis clients cannot reach the cluster."
        : "The acceptors keep the log, but no write can be performed.",
    ];
  if (!leader) return ["Writes wait for an election.", "A majority answers, so a new leader should take over soon."];
  if (servers.every((node) => node.no_writes))
    return [
      servers.every((node) => node.no_reads) ? "No node is ready for clients." : "The cluster serves only reads.",
      `${capital(servers[0]?.no_writes ?? "no replica answers")}.`,
    ];
  if (spare < 1 && acceptors.length > 2)
    return [
      "The cluster serves, but cannot lose another node.",
      `Node ${leader} leads. If one more of the nodes that it needs fails, writes stop.`,
    ];
  return [
    problems.length ? `The cluster serves, and has ${count(problems.length, "problem")}.` : "The cluster is healthy.",
    `Node ${leader} leads. ${spare > 0 ? `The cluster survives ${count(spare, "more failure")}` : `With ${count(acceptors.length, "acceptor")}, the cluster survives no failure`}.`,
  ];
}

function problemRow({ code, node, text }) {
  const [what, ...remedy] = text.split("; "),
    isPresent = ({ sample }) => sample.problems.some((x) => x.code === code && x.node === node);
  let first = presentIndex();
  while (first > 0 && isPresent(samples[first - 1])) first--;
  return html`<div class="problem fault"><b>✕ ${code}</b><span>${capital(what)}. <span class="quiet">${remedy.length > 0 && `${capital(remedy.join("; "))}.`}</span></span>
    <time>${first === presentIndex() ? "new" : `for ${duration(present().t - samples[first].t)}`}</time></div>`;
}

function nodeRow(
  { name, reached, no_reads: noReads, no_writes: noWrites, mode, promised, slot_out: slotOut, uptime_ms: uptime },
  _,
  all,
) {
  const slotIn = ({ sample }) => sample.nodes.find((node) => node.name === name)?.slot_out;
  const lastKnown = !reached && samples.findLast((frame) => frame.index < present().index && slotIn(frame));
  if (!reached)
    return html`<tr><td>${name}<td class="fault">✕ unreachable<td class="quiet" colspan="5">${lastKnown && `last known: slot_out ${slotIn(lastKnown)}`}`;
  return html`<tr><td>${name}<td class="${noWrites && "fault"}" title="${noWrites}">${noReads ? "✕ not ready" : noWrites ? "✕ only reads" : "✓ ready"}
    <td>${mode ?? "–"}<td>${promised ? chip(promised) : "–"}<td>${slotOut ?? "–"}<td>${slotOut ? highestSlot(all) - slotOut : "–"}<td>${duration(1e3 * uptime)}`;
}

export function assessment() {
  const sample = table("health").get("sample");
  if (!sample)
    return html`<div class="verdict"><h1>The nodes are starting.</h1><p>No node has reported its status up to this step.</p></div>`;
  const [what, why] = verdictOf(sample);
  return html`<div class="verdict"><h1>${what}</h1><p>${why}</p></div>
    <div class="title"><h2>Problems</h2></div>
    <div class="problems">${sample.problems.length ? sample.problems.map(problemRow) : html`<div class="problem"><b>✓ none</b></div>`}</div>
    <table><tr><th>Nodes<th>serves clients<th>leader<th>promised ballot<th>slot_out<th>lag in slots<th>uptime${sample.nodes.map(nodeRow)}</table>`;
}

/** Returns 1, 2 or 5 times a power of ten, at least `value` and at least 10. */
const roundUp = (value) =>
  [1, 2, 5, 10].map((x) => x * 10 ** Math.floor(Math.log10(Math.max(10, value)))).find((x) => x >= value);
const short = (number) =>
  number >= 1e6
    ? `${+(number / 1e6).toFixed(1)}M`
    : number >= 1e4
      ? `${Math.round(number / 1e3)}k`
      : `${+number.toFixed(number < 10 ? 1 : 0)}`;

export function curves(width, height) {
  const x = (time) => xAt(time, width),
    at = presentIndex(),
    now = at >= 0 ? figures(at) : {};
  const highest = (indices, key) => Math.max(...indices.map((i) => figures(i)[key] ?? -1));
  // Samples that share a few pixels become one column with their highest values.
  const columns = [
    ...Map.groupBy(
      [...samples.keys()].filter((i) => samples[i].t >= span().begin),
      (i) => Math.floor(x(samples[i].t) / barPitch),
    ).values(),
  ].map((all) => {
    const right = x(samples[all.at(-1)].t),
      left = all[0] > 0 && figures(all[0]).rate !== undefined ? x(samples[all[0] - 1].t) : right - barPitch;
    return {
      left: Math.max(gutter, left),
      right,
      ...Object.fromEntries(["rate", "meanUs", "slowestUs", "lag"].map((key) => [key, highest(all, key)])),
    };
  });
  const [maxRate, maxLag] = ["rate", "lag"].map((key) => roundUp(Math.max(0, ...columns.map((each) => each[key]))));
  const share = (us) => Math.min(1, Math.max(0, Math.log10(us / 100) / 4));
  const bars = (key, limit) => (y) =>
    columns.map(
      ({ left, right, [key]: value }) =>
        value > 0 &&
        html`<rect class="bar" x="${left + 1}"
    y="${Math.min(y(value / limit), y(0) - 1.5)}" width="${Math.max(1, right - left - 2)}" height="${Math.max(1.5, y(0) - y(value / limit))}" rx="1.5"/>`,
    );
  const charts = [
    {
      title: "Writes",
      figure: now.rate === undefined ? "–" : short(now.rate),
      meaning: "per second",
      ticks: [
        [0, "0"],
        [1, `${short(maxRate)}/s`],
      ],
      draw: bars("rate", maxRate),
    },
    {
      title: "Write latency",
      figure: now.meanUs ? duration(now.meanUs) : "–",
      meaning: "mean",
      ticks: [
        [0, "0.1 ms"],
        [1, "1 s"],
      ],
      draw: (y) =>
        columns.map(
          ({ left, right, meanUs, slowestUs }) =>
            meanUs > 0 &&
            html`<g transform="translate(${(left + right) / 2})">
        <line class="curve" y1="${y(share(meanUs))}" y2="${y(share(slowestUs))}"/><circle class="dot" cy="${y(share(meanUs))}" r="2.4"/></g>`,
        ),
    },
    {
      title: "Replica lag",
      figure: now.lag === undefined ? "–" : `${short(now.lag)} slot${now.lag === 1 ? "" : "s"}`,
      meaning: now.lag ? `worst: node ${now.name}` : "of nodes that answer",
      ticks: [
        [0, "0"],
        [1, short(maxLag)],
      ],
      draw: bars("lag", maxLag),
    },
  ];
  const pitch = height / charts.length,
    scale = (i) => (part) => i * pitch + 20 + (pitch - 32) * (1 - part),
    cursor = x(present().t);
  const labelledUntil = [0, 0, 0]; // for each line of labels
  const outage = ({ node, state, from, to }) => {
    const [left, right] = [x(from.t), to ? x(to.t) : width],
      line = right - left > 70 ? labelledUntil.findIndex((end) => end <= left) : -1;
    if (line >= 0) labelledUntil[line] = left + 100;
    return html`<g class="fault"><rect class="outage" x="${left}" width="${right - left}" height="${height}"/>
      ${line >= 0 && html`<text class="hue" x="${left + 6}" y="${9 + 20 * line}">${node} is ${source.kind === "node" ? "unreachable" : state}</text>`}</g>`;
  };
  return html`<svg width="${width}" height="${height}" role="img" aria-label="Curves of writes, latency and lag">
    ${periods.filter(({ role, state }) => role === "node" && state !== "up").map(outage)}
    ${charts.map(({ ticks, draw }, i) => [ticks.map(([part]) => html`<line class="lane" x1="${gutter}" x2="${width}" y1="${scale(i)(part)}" y2="${scale(i)(part)}"/>`), draw(scale(i))])}
    <rect class="veil" x="${cursor}" width="${Math.max(0, width - cursor)}" height="${height}"/>
    ${charts.map(
      ({ title, figure, meaning, ticks }, i) => html`<g transform="translate(0 ${scale(i)(1)})">
      <text class="name">${title}</text><text class="figure" y="22">${figure}</text><text y="42">${meaning}</text></g>
      ${ticks.map(([part, text]) => html`<text class="end" x="${gutter - 6}" y="${scale(i)(part)}">${text}</text>`)}`,
    )}
    <line class="cursor" x1="${cursor}" x2="${cursor}" y2="${height}"/></svg>`;
}

export function recentChanges() {
  const shown = moments.filter(
    ({ frame }) => frame.index <= present().index && !["chosen", "client", "request", "read", "gap"].includes(frame.kind),
  );
  return html`<h2>Recent changes</h2><div class="changes">${shown
    .slice(-maxChanges)
    .reverse()
    .map(
      ({ frame, label, style }) => html`
    <button class="${style}" data-step="${frame.index}"><time>${seconds(frame.t)}</time><i></i>${capital(label)}</button>`,
    )}</div>`;
}

/** Shows what the nodes remember of a slot, as synod-ctl explain does. */
export function rememberedSlot({ slot, ballot, commands, events, unknown }) {
  return html`<h2>Slot ${slot}<button data-select="">Close ✕</button></h2>
    <p>${ballot ? html`Chosen under ${chip(ballot)}${commands && `: ${commands}`}.` : "No node has a record of a decision."}</p>
    <dl class="history wide">${events.map(({ ms, actor, text }) => html`<dt>${timeOfDay(ms)}.${String(ms % 1000).padStart(3, "0")}<dd><b>${capital(actor)}:</b> ${text}`)}</dl>
    ${unknown.map((sentence) => html`<p class="quiet remark">${sentence}</p>`)}`;
}
