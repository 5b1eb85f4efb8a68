// The operator's view: a verdict, the problems with their first remedy, and the nodes. All figures are status entries.
import { commandStartedBy } from "./commands.js";
import { highestSlot, presentSample } from "./curves.js";
import { capital, count, duration, html, seconds, timeOfDay } from "./markup.js";
import { moments } from "./moments.js";
import { chip, present, samples, table } from "./recording.js";
import { maxSampleGapUs } from "./samples.js";
import { source } from "./sources.js";

const maxChanges = 30;
const isUp = ({ state }) => state === "up";

/** A waiting node has no links, so it knows only which nodes have answered its polls. */
function verdictOfWaiting(nodes, own) {
  const acceptors = nodes.filter(({ roles }) => roles.includes("acceptor")),
    mayHaveMajority = 2 * acceptors.filter(({ state }) => state !== "waiting").length > acceptors.length;
  return [
    mayHaveMajority ? "This node cannot see the cluster's health." : "The cluster cannot serve.",
    `Node ${own} waits, and runs no roles. The problems below say why.`,
  ];
}

function verdictOf({ nodes, problems, tolerated, own }) {
  if (nodes.find(({ name }) => name === own)?.state === "waiting") return verdictOfWaiting(nodes, own);
  const acceptors = nodes.filter(({ roles }) => roles.includes("acceptor")),
    reached = acceptors.filter(isUp);
  const needed = Math.floor(acceptors.length / 2) + 1,
    spare = Math.min(tolerated, reached.length - needed);
  const [latestLeader] = nodes.filter(({ mode }) => mode === "active").sort((a, b) => parseInt(b.ballot) - parseInt(a.ballot));
  const leader = latestLeader?.name;
  const servers = nodes.filter(isUp).filter(({ roles }) => roles.includes("replica") || roles.includes("gateway"));
  if (reached.length < needed) {
    const answers = `${reached.length} of ${count(acceptors.length, "acceptor")} ${reached.length === 1 ? "answers" : "answer"}`;
    const delay = servers.some((node) => !node.no_reads) ? " A node needs up to 2.4 s to notice that." : "";
    return [
      source.kind === "node" ? "This node reaches no majority." : "The cluster cannot serve.",
      `${answers}. Reads and writes need ${needed}.${delay}`,
    ];
  }
  if (tolerated === undefined)
    return ["The cluster cannot serve.", "Enough acceptors run, but no node has had answers from a majority of them."];
  const has = (role, all) => all.some(({ roles }) => roles.includes(role));
  const reachedNodes = nodes.filter(isUp);
  const missing = ["replica", "leader", "gateway"].find((role) => has(role, nodes) && !has(role, reachedNodes));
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
  const tolerance =
    spare > 0
      ? `The cluster survives ${count(spare, "more failure")}`
      : `With ${count(acceptors.length, "acceptor")}, the cluster survives no failure`;
  const withoutProblems = nodes.every((node) => isUp(node) && !node.no_reads) ? "The cluster is healthy." : "The cluster serves.";
  return [
    problems.length ? `The cluster serves, and has ${count(problems.length, "problem")}.` : withoutProblems,
    `Node ${leader} leads. ${tolerance}.`,
  ];
}

/** Returns how long a problem has lasted. Its start is known only if the sample just before it lacks the problem. */
function ageOf({ code, node }) {
  const hasProblem = ({ sample }) => sample.problems.some((x) => x.code === code && x.node === node),
    followsSample = (i) => samples[i].t - samples[i - 1]?.t <= maxSampleGapUs;
  let first = presentSample();
  while (followsSample(first) && hasProblem(samples[first - 1])) first--;
  const age = first < presentSample() && duration(present().t - samples[first].t);
  if (followsSample(first)) return age ? `for ${age}` : "new";
  const earliest = samples.findLastIndex((each, i) => i < first && !hasProblem(each)) + 1;
  if (earliest < first) return `first seen at ${seconds(samples[earliest].t)}`;
  return age ? `for at least ${age}` : "start not observed";
}

function problemRow(problem) {
  const [what, ...remedy] = problem.text.split("; "),
    advice = remedy.length > 0 && `${capital(remedy.join("; "))}.`;
  return html`<div class="problem fault"><b>✕ ${problem.code}</b>
    <span>${capital(what)}. <span class="quiet">${advice}</span></span>
    <time>${ageOf(problem)}</time></div>`;
}

/** Uses the words of synod-ctl status. */
function readiness({ state, no_reads: noReads, no_writes: noWrites }) {
  if (state !== "up") return { down: "✕ unreachable", waiting: "✕ not ready: waiting", unknown: "runs; state unknown" }[state];
  if (noReads) return "✕ not ready";
  return noWrites ? "✕ not ready for writes" : "✓ ready";
}

function lastKnownOf(name) {
  const slotOutAt = ({ sample }) => sample.nodes.find((node) => node.name === name)?.slot_out;
  const lastKnown = samples.findLast((frame) => frame.index < present().index && slotOutAt(frame));
  return lastKnown && `last known: slot_out ${slotOutAt(lastKnown)}`;
}

function nodeRow(node, { nodes, own }) {
  const { name, state, no_writes: noWrites, mode, promised, slot_out: slotOut, uptime_ms: uptimeMs } = node,
    hasFault = state !== "unknown" && (state !== "up" || noWrites);
  const start = html`<tr><td>${name}${name === own && html` <small>this node</small>`}
    <td class="${hasFault && "fault"}" title="${noWrites}">${readiness(node)}`;
  if (state !== "up") return html`${start}<td class="quiet" colspan="5">${lastKnownOf(name)}`;
  return html`${start}<td>${mode ?? "–"}
    <td class="detail">${promised ? chip(promised) : "–"}<td class="detail">${slotOut ?? "–"}
    <td>${slotOut ? highestSlot(nodes) - slotOut : "–"}<td>${duration(1e3 * uptimeMs)}`;
}

function pastNotice() {
  const latest = samples.at(-1);
  return html`<p class="past" role="status"><span><b>This is the past, at ${seconds(present().t)}.</b>
    ${latest && `At ${seconds(latest.t)}: ${verdictOf(latest.sample)[0]}`}</span>
    <button data-live>Go to the present</button></p>`;
}

/** `isPast`: the viewer has left the present of a running cluster. */
export function assessment(isPast) {
  const sample = table("health").get("sample"),
    time = isPast && html`<span class="quiet">At ${seconds(present().t)}:</span> `;
  const verdict = (what, why) => html`${isPast && pastNotice()}<div class="verdict"><h1>${time}${what}</h1><p>${why}</p></div>`;
  if (present().kind === "not observed")
    return verdict(
      "Not observed.",
      `This node has no samples for ${duration(present().length)}, so anything may have happened then.`,
    );
  if (!sample) return verdict("The nodes are starting.", "No node has reported its status up to this step.");
  const problems = sample.problems.length ? sample.problems.map(problemRow) : html`<div class="problem"><b>✓ none</b></div>`;
  const headings = html`<tr><th>Nodes<th>serves clients<th>leader
    <th class="detail">promised ballot<th class="detail">slot_out<th>lag in slots<th>uptime`;
  const byName = sample.nodes.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return html`${verdict(...verdictOf(sample))}
    <div class="title"><h2>Problems</h2></div>
    <div class="problems">${problems}</div>
    <table>${headings}${byName.map((node) => nodeRow(node, sample))}</table>`;
}

export function recentChanges() {
  const shown = moments.filter(
    ({ frame }) => frame.index <= present().index && !["chosen", "gap"].includes(frame.kind) && !commandStartedBy(frame),
  );
  const row = ({ frame, label, style }) => html`
    <button class="${style}" data-step="${frame.index}"><time>${seconds(frame.t)}</time><i></i>${capital(label)}</button>`;
  return html`<h2>Recent changes</h2><div class="changes">${shown.slice(-maxChanges).reverse().map(row)}</div>`;
}

/** Shows what the nodes remember of a slot, as synod-ctl explain does. */
export function rememberedSlot({ slot, ballot, commands, events, unknown }) {
  const preciseTime = (ms) => `${timeOfDay(ms)}.${String(ms % 1000).padStart(3, "0")}`;
  const row = ({ ms, actor, text }) => html`<dt>${preciseTime(ms)}<dd><b>${capital(actor)}:</b> ${text}`;
  return html`<h2>Slot ${slot}<button data-select="">Close ✕</button></h2>
    <p>${ballot ? html`Chosen under ${chip(ballot)}${commands && `: ${commands}`}.` : "No node has a record of a decision."}</p>
    <dl class="history wide">${events.map(row)}</dl>
    ${unknown.map((sentence) => html`<p class="quiet remark">${sentence}</p>`)}`;
}
