// The cluster at a glance: who runs, who leads, which links work.
import { switchOf } from "./controls.js";
import { capital, cross, html, list } from "./markup.js";
import {
  brokenStep,
  chip,
  hue,
  majority,
  nodeOf,
  nodes,
  nodesWith,
  present,
  statusOf,
  table,
  usersRoles,
  voters,
} from "./recording.js";
import { source } from "./sources.js";
import { isCut, waiting } from "./story_words.js";
import { stateText } from "./timeline.js";

const [width, height] = [296, 274];
/** The centres of full-size cards, by the number of nodes. */
const fixedCentres = {
  1: [[148, 120]],
  2: [
    [148, 56],
    [148, 218],
  ],
  3: [
    [148, 56],
    [64, 218],
    [232, 218],
  ],
};
const maxCardRows = 3;
const powerIcon = html`<svg class="icon" viewBox="0 0 16 16"><path d="M8 2v5M4.6 4.4a5 5 0 1 0 6.8 0"/></svg>`;
let isCompact, isGrid, cardWidth, cardHeight;

function centre(node) {
  const index = nodes.indexOf(node),
    angle = (2 * Math.PI * index) / nodes.length;
  if (!isCompact) return fixedCentres[nodes.length][index];
  if (isGrid) return [(((index % 4) + 0.5) * width) / 4, ((Math.floor(index / 4) + 0.5) * height) / Math.ceil(nodes.length / 4)];
  return [width / 2 - (Math.sin(angle) * (width - cardWidth)) / 2, height / 2 - (Math.cos(angle) * (height - cardHeight)) / 2];
}

function link([a, b]) {
  const [[x1, y1], [x2, y2]] = [centre(a), centre(b)],
    { sender, to, ballot } = present(),
    directions = [`${a} ${b}`, `${b} ${a}`];
  const hasCut = isCut(a, b),
    works = !hasCut && directions.every((key) => table("links").has(key)) && [a, b].every((node) => statusOf(node) !== "down");
  const isBusy = [a, b].every((node) => [nodeOf(sender), nodeOf(to)].includes(node));
  if (![a, b].every((node) => ["up", "down", "frozen"].includes(statusOf(node))) || (isGrid && !hasCut && !isBusy)) return "";
  const style = html`${!works && "broken"} ${isBusy && `busy ${hue(ballot)}`}`;
  return html`<line class="link ${style}" x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}"/>
    ${hasCut && cross((x1 + x2) / 2, (y1 + y2) / 2, 4)}`;
}

function cardLabel(node, status, mode) {
  if (status === "up") return { active: "leads", candidate: "candidate" }[mode] ?? (table("slow disks").has(node) && "slow disk");
  if (isCompact && source.kind === "node") return { down: "no answer", waiting: "waiting" }[status] ?? "?";
  return stateText(status) ?? (isCompact ? "off" : "not started");
}

function powerButton(node, action) {
  const label = `${capital(action)} node ${node}`;
  return html`<button class="switch" data-act="${action}:${node}:" title="${label}" aria-label="${label}">${powerIcon}</button>`;
}

function card(node, selected, isControlled) {
  const [x, y] = centre(node),
    status = statusOf(node),
    leader = table(`leader ${node}`),
    mode = leader.get("mode");
  const label = cardLabel(node, status, mode);
  const leaderStyle = () => `${hue(leader.get("ballot_num"))} ${mode === "active" ? "leads" : ""}`;
  const style = status === "up" ? label && leaderStyle() : ["down", "frozen"].includes(status) && "fault";
  const slotOut = table(`replica ${node}`).get("slot_out"),
    promised = table(`acceptor ${node}`).get("ballot_num");
  const values = {
    replica: slotOut && `${slotOut < 1e3 ? "next " : ""}${slotOut}`,
    leader: mode === "passive" ? mode : mode && chip(leader.get("ballot_num")),
    acceptor: promised && chip(promised),
  };
  const action = isControlled && switchOf(node),
    power = action && powerButton(node, action);
  const roles = [...Object.keys(values), ...usersRoles].filter((role) => nodesWith(role).includes(node)).slice(0, maxCardRows);
  const row = (role) => {
    const actor = `${role} ${node}`;
    const roleName = isCompact ? role.charAt(0).toUpperCase() : role;
    const content = html`<span>${roleName}</span><span>${!isCompact && values[role]}</span>`;
    return html`<button data-select="${actor}" title="${actor}" aria-pressed="${String(selected === actor)}">${content}</button>`;
  };
  const name = html`<b class="${node.length > 2 && "long"}" title="${node}">${node}</b>`;
  return html`<div class="node ${style} ${isCompact && "compact"}" role="group" aria-label="Node ${node}"
    style="left: ${x - cardWidth / 2}px; top: ${y - cardHeight / 2}px; width: ${cardWidth}px; height: ${cardHeight}px">
    <div>${name}${label}${!isCompact && power}</div>${roles.map(row)}${isCompact && power}</div>`;
}

/** Returns the width and the height of a card in pixels. */
function cardSize() {
  if (!isCompact) return [128, 112];
  return nodes.length > 7 ? [70, 46] : [nodes.length > 5 ? 78 : 86, 50];
}

function summary(running) {
  const all = voters().length,
    verb = source.kind === "node" ? "answer" : "run";
  if (running !== all) {
    const verdict = running >= majority() ? "still a majority" : "no majority";
    return `${running} of ${all} acceptors ${verb}${running === 1 ? "s" : ""}: ${verdict}.`;
  }
  const quorum = `a decision needs ${majority()}`;
  if (all > 1) return `All ${all} acceptors ${verb}; ${quorum}.`;
  return `Acceptor ${list(voters())} ${verb}s; ${quorum}.`;
}

function brokenRule({ violation, check }) {
  if (!violation) return `The check “${check}” has failed.`;
  if (violation.check === "majority") return `Slot ${violation.slot} is decided without a majority.`;
  return `${violation.check} is broken: slot ${violation.slot} has two values.`;
}

function remark(running) {
  if (brokenStep()) return html`<b class="fault">${brokenRule(brokenStep())}</b>`;
  const leaders = nodes.filter((node) => table(`leader ${node}`).get("mode") === "active");
  if (leaders.length > 1) return `Nodes ${list(leaders)} believe that they lead. Only the highest ballot can get a majority.`;
  if (waiting()) return waiting();
  if (running < majority()) return "New commands must wait.";
  const [leader] = leaders;
  if (!leader) return "No leader is active.";
  if (statusOf(leader) === "frozen") return `Node ${leader} leads, but is frozen.`;
  const reached = voters().filter((node) => statusOf(node) === "up" && !isCut(node, leader));
  if (reached.length < majority()) return `Node ${leader} leads, but is cut off from the majority.`;
  return `Node ${leader} leads, and puts the commands in order.`;
}

/** A node's web UI may know nothing about the others. */
function caption() {
  const running = voters().filter((node) => statusOf(node) === "up").length;
  if (nodes.some((node) => statusOf(node) === "unobserved")) return "No node was observed at this time.";
  if (source.kind === "node" && nodes.some((node) => statusOf(node) === "waiting")) return "This node waits, and has no links.";
  return html`${summary(running)}<br>${remark(running)}`;
}

export function cluster(selected, isControlled) {
  [isCompact, isGrid] = [nodes.length > 3, nodes.length > 9];
  [cardWidth, cardHeight] = cardSize();
  const pairs = nodes.flatMap((one, i) => nodes.slice(i + 1).map((other) => [one, other]));
  const links = html`<svg width="${width}" height="${height}">${pairs.map(link)}</svg>`;
  return html`<h2>Cluster</h2><p>${caption()}</p>
    <div class="nodes">${links}${nodes.map((node) => card(node, selected, isControlled))}</div>`;
}
