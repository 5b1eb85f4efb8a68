// The panels for commands, faults, branches, scenarios and mutants.
// A button with `data-act` names its action, a node and an argument.
import { capital, excerpt, html, seconds } from "./markup.js";
import { latestStatusOf, nodeOf, nodes, nodesWith, present, statusOf, table } from "./recording.js";
import { source } from "./sources.js";

const featured = {
  "first-write": "A first write",
  "two-proposals-for-one-slot": "Two replicas propose for one slot",
  "majority-freezes": "A majority freezes",
  "duelling-leaders": "Duelling leaders",
  "value-survives-its-leader": "A value survives its leader",
  "chosen-value-stays-chosen": "A chosen value stays chosen",
  "replica-catches-up": "A replica catches up",
  "fourth-member": "A membership change",
};
const button = (label, action, node = "", argument = "") =>
  html`<button data-act="${action}:${node}:${argument}">${label}</button>`;

export function titleOf(scenario) {
  if (Object.hasOwn(featured, scenario)) return featured[scenario];
  return scenario === "sandbox" ? "Your own cluster" : scenario;
}

/** @type {(parts: { actions?: string[], [name: string]: unknown }) => URLSearchParams} Omits the parts without a value. */
export const addressOf = ({ actions = [], ...run }) =>
  new URLSearchParams([...Object.entries(run).filter(([, value]) => value), ...actions.map((x) => ["do", x])]);

/** Returns the action that stops or starts a node, or nothing if the node's status at the present step is out of date. */
export function switchOf(node) {
  const status = statusOf(node);
  const canSwitch = source.kind === "dev" ? status === latestStatusOf(node) : status;
  if (!canSwitch) return;
  if (status === "down") return "start";
  return source.kind === "dev" ? "stop" : "kill";
}

function nodeButtons(node, status) {
  if (source.kind === "dev") return [status === "down" ? button("Start", "start", node) : button("Stop", "stop", node)];
  const disk = table("slow disks").has(node) ? button("Repair the disk", "fast", node) : button("Slow the disk", "slow", node);
  if (status === "down") return [button("Restart", "start", node), disk];
  const freeze = status === "frozen" ? button("Resume", "resume", node) : button("Freeze", "freeze", node);
  return [button("Kill", "kill", node), button("Cut the power", "power", node), freeze, disk];
}

/** Actions meet a running cluster in its latest state, and a simulated one at the present step. */
const actualStatusOf = (node) => (source.kind === "dev" ? latestStatusOf(node) : statusOf(node));

export function gatewayOptions() {
  const option = (node, status) =>
    html`<option value="${node}" data-state="${status}">at node ${node}${status !== "up" && ` (${status})`}`;
  return nodesWith("gateway").map((node) => actualStatusOf(node) && option(node, actualStatusOf(node)));
}

function nodeRow(node) {
  const status = actualStatusOf(node);
  const buttons = nodeButtons(node, status);
  return status && html`<p><span><b>Node ${node}</b> ${status}</span>${buttons}</p>`;
}

function linkButton([a, b]) {
  return table("cuts").has(`${a} ${b}`) ? button(`Repair ${a}–${b}`, "repair", a, b) : button(`Cut ${a}–${b}`, "cut", a, b);
}

function describe(action) {
  const [, name, node, ...rest] = action.split(":"),
    argument = rest.join(":");
  return (
    {
      send: `send ${excerpt(argument)} at ${node}`,
      cut: `cut ${node}–${argument}`,
      repair: `repair ${node}–${argument}`,
      drop: "drop a message",
      wait: "wait",
      power: `cut the power of ${node}`,
      slow: `slow disk ${node}`,
      fast: `repair disk ${node}`,
    }[name] ?? `${name} ${node}`
  );
}

function dropButton({ kind, droppable, firstHop, lost, sender, to }) {
  if (!(firstHop?.droppable ?? droppable) || lost) return html`<small>Step to a message between two nodes to drop it.</small>`;
  return button(`Drop this ${kind} from node ${nodeOf(sender)} to node ${nodeOf(to)}`, "drop");
}

export function faults(run, branches) {
  if (source.kind === "dev")
    return html`<h2>Stop or start a node</h2>${nodes.map(nodeRow)}
      <small>These act on the running cluster now.
        A stop is abrupt, like a crash: the node's clients lose their connections.</small>`;
  const started = nodes.filter(statusOf);
  const pairs = started.flatMap((a, i) => started.slice(i + 1).map((b) => [a, b]));
  const branch = (actions) => {
    const isCurrent = actions.join() === run.actions.join();
    const label = actions.length ? actions.map(describe).join(", ") : "without your actions";
    return html`<a href="#${addressOf({ ...run, actions })}" aria-current="${String(isCurrent)}">${capital(label)}</a>`;
  };
  return html`<h2>Inject a fault</h2>${nodes.map(nodeRow)}
    ${pairs.length > 0 && html`<p><span><b>Links</b></span>${pairs.map(linkButton)}</p>`}
    <p><span><b>Message</b></span>${dropButton(present())}</p>
    <p><span><b>Time</b></span>${button("Let 5 s pass", "wait")}</p>
    <small>These act right after the present step, at ${seconds(present().t)}; a drop replaces it.
      Each starts a branch, in which the scenario's script no longer runs.</small>
    ${branches.length > 1 && html`<h2>Branches</h2><nav>${branches.map(branch)}</nav>`}`;
}

export function scenarioMenu(run) {
  const claims = new Map(source.scenarios);
  const link = (scenario) => {
    const address = addressOf({ scenario, mutant: run.mutant });
    return html`<a href="#${address}" aria-current="${String(scenario === run.scenario)}">
      <b>${titleOf(scenario)}</b> ${capital(claims.get(scenario))}.</a>`;
  };
  const sandboxLink = (count) => {
    const address = addressOf({ scenario: "sandbox", nodes: count, mutant: run.mutant });
    return html`<a href="#${address}" aria-label="Your own cluster of ${count}">${count}</a>`;
  };
  const others = [...claims.keys()].filter((scenario) => !Object.hasOwn(featured, scenario));
  return html`<h2>Scenarios <span class="quiet">the address names the run and the step, so you can share it</span></h2>
    <p><b>Your own cluster</b> Number of nodes: ${[1, 2, 3, 4, 5, 6, 7].map(sandboxLink)}</p>
    <nav>${Object.keys(featured).map(link)}</nav>
    <details><summary>All other scenarios</summary><nav>${others.map(link)}</nav></details>`;
}

export function mutantMenu(run) {
  const base = run.scenario ? run : { scenario: "sandbox" };
  const row = ([mutant, bug, scenario]) => {
    const isOn = mutant === run.mutant;
    return html`<p><span>${capital(bug)}.</span>
      <a class="button" href="#${addressOf({ ...base, mutant: isOn ? "" : mutant })}" aria-current="${String(isOn)}"
        title="Switch ${mutant}">${isOn ? "Switch off" : "Switch on"}</a>
      <a class="button" href="#${addressOf({ scenario, mutant })}" title="Show ${mutant}">Show me</a></p>`;
  };
  return html`<h2>Try to break it</h2>
    <small>Switch a bug on, then find the commands and faults that break an invariant. The web UI stops at that step.
      Your actions stay, so you can compare one story with and without the bug.</small>
    ${source.mutants.map(row)}`;
}
