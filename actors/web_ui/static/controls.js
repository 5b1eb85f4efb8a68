// The panels for commands, faults, branches, scenarios and mutants. A button with `data-act` names its action, a node and an argument.
import { capital, html, seconds } from "./markup.js";
import { latestStatusOf, nodeOf, nodes, present, statusOf, table } from "./recording.js";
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
export const titleOf = (scenario) =>
  Object.hasOwn(featured, scenario) ? featured[scenario] : scenario === "sandbox" ? "Your own cluster" : scenario;

/** Returns the part of the address that names a run. */
export const addressOf = ({ actions = [], ...run }) =>
  new URLSearchParams([...Object.entries(run).filter(([, value]) => value), ...actions.map((x) => ["do", x])]);

/** Returns the action that stops or starts a node, or nothing if the present step shows another state than the running cluster has. */
export function switchOf(node) {
  const status = statusOf(node);
  if (source.kind === "dev" ? status === latestStatusOf(node) : status)
    return status === "down" ? "start" : source.kind === "dev" ? "stop" : "kill";
}

function nodeRow(node) {
  const status = source.kind === "dev" ? latestStatusOf(node) : statusOf(node),
    isSlow = table("slow disks").has(node);
  const buttons =
    source.kind === "dev"
      ? [status === "down" ? button("Start", "start", node) : button("Stop", "stop", node)]
      : [
          status === "down"
            ? button("Restart", "start", node)
            : [
                button("Kill", "kill", node),
                button("Cut the power", "power", node),
                status === "frozen" ? button("Resume", "resume", node) : button("Freeze", "freeze", node),
              ],
          isSlow ? button("Repair the disk", "fast", node) : button("Slow the disk", "slow", node),
        ];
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
      send: `${argument} at ${node}`,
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

export function faults(run, branches) {
  if (source.kind === "dev")
    return html`<h2>Stop or start a node</h2>${nodes.map(nodeRow)}
      <small>These act on the running cluster now. A stop is abrupt, like a crash: the node's clients lose their connections.</small>`;
  const { kind, packet, lost, sender, to, t } = present(),
    started = nodes.filter(statusOf);
  const branch = (actions) =>
    html`<a href="#${addressOf({ ...run, actions })}" aria-current="${String(actions.join() === run.actions.join())}">${
      actions.length ? capital(actions.map(describe).join(", ")) : "Without your actions"
    }</a>`;
  return html`<h2>Inject a fault</h2>${nodes.map(nodeRow)}
    ${started.length > 1 && html`<p><span><b>Links</b></span>${started.flatMap((a, i) => started.slice(i + 1).map((b) => [a, b])).map(linkButton)}</p>`}
    <p><span><b>Message</b></span>${
      packet && !lost
        ? button(`Drop this ${kind} from node ${nodeOf(sender)} to node ${nodeOf(to)}`, "drop", "", packet)
        : html`<small>Step to a message between two nodes to drop it.</small>`
    }</p>
    <p><span><b>Time</b></span>${button("Let 5 s pass", "wait")}</p>
    <small>These act right after the present step, at ${seconds(t)}; a drop replaces it. Each starts a branch, in which the scenario's script no longer runs.</small>
    ${branches.length > 1 && html`<h2>Branches</h2><nav>${branches.map(branch)}</nav>`}`;
}

export function scenarioMenu(run) {
  const claims = new Map(source.scenarios);
  const link = (
    scenario,
  ) => html`<a href="#${addressOf({ scenario, mutant: run.mutant })}" aria-current="${String(scenario === run.scenario)}">
    <b>${titleOf(scenario)}</b> ${capital(claims.get(scenario))}.</a>`;
  const size = (count) =>
    html`<a href="#${addressOf({ scenario: "sandbox", nodes: count, mutant: run.mutant })}" aria-label="Your own cluster of ${count}">${count}</a>`;
  return html`<h2>Scenarios <span class="quiet">the address names the run and the step, so you can share it</span></h2>
    <p><b>Your own cluster</b> Number of nodes: ${[1, 2, 3, 4, 5, 6, 7].map(size)}</p><nav>${Object.keys(featured).map(link)}</nav>
    <details><summary>All other scenarios</summary><nav>${[...claims.keys()].filter((x) => !Object.hasOwn(featured, x)).map(link)}</nav></details>`;
}

export function mutantMenu(run) {
  const base = run.scenario ? run : { scenario: "sandbox" };
  const row = ([mutant, bug, scenario]) => html`<p><span>${capital(bug)}.</span>
    <a class="button" href="#${addressOf({ ...base, mutant: mutant === run.mutant ? "" : mutant })}" aria-current="${String(mutant === run.mutant)}"
      title="Switch ${mutant}">${mutant === run.mutant ? "Switch off" : "Switch on"}</a>
    <a class="button" href="#${addressOf({ scenario, mutant })}" title="Show ${mutant}">Show me</a></p>`;
  return html`<h2>Try to break it</h2><small>Switch a bug on, then find the commands and faults that break an invariant. The web UI stops at that step.</small>
    ${source.mutants.map(row)}`;
}
