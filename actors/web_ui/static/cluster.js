// The cluster at a glance: who runs, who leads, which links work.
import { switchOf } from "./controls.js";
import { capital, cross, html, list } from "./markup.js";
import { chip, hue, majority, nodeOf, nodes, nodesWith, present, statusOf, table, usersRoles, voters } from "./recording.js";
import { source } from "./sources.js";
import { waiting } from "./story.js";

const [width, height] = [296, 274];
let isCompact, isGrid, cardWidth, cardHeight;

function centre(node) {
  const index = nodes.indexOf(node),
    angle = (2 * Math.PI * index) / nodes.length;
  if (!isCompact)
    return [
      [[148, 120]],
      [
        [148, 56],
        [148, 218],
      ],
      [
        [148, 56],
        [64, 218],
        [232, 218],
      ],
    ][nodes.length - 1][index];
  if (isGrid) return [(((index % 4) + 0.5) * width) / 4, ((Math.floor(index / 4) + 0.5) * height) / Math.ceil(nodes.length / 4)];
  return [width / 2 - (Math.sin(angle) * (width - cardWidth)) / 2, height / 2 - (Math.cos(angle) * (height - cardHeight)) / 2];
}

function link([a, b]) {
  const [[x1, y1], [x2, y2]] = [centre(a), centre(b)],
    { sender, to, ballot } = present(),
    directions = [`${a} ${b}`, `${b} ${a}`];
  const isCut = directions.some((key) => table("cuts").has(key)),
    works = !isCut && directions.every((key) => table("links").has(key)) && [a, b].every((node) => statusOf(node) !== "down");
  const isBusy = [a, b].every((node) => [nodeOf(sender), nodeOf(to)].includes(node));
  if (![a, b].every(statusOf) || (isGrid && !isCut && !isBusy)) return "";
  return html`<line class="link ${!works && "broken"} ${isBusy && `busy ${hue(ballot)}`}" x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}"/>
    ${isCut && cross((x1 + x2) / 2, (y1 + y2) / 2, 4)}`;
}

function card(node, selected, isControlled) {
  const [x, y] = centre(node),
    status = statusOf(node),
    leader = table(`leader ${node}`),
    mode = leader.get("mode");
  const label =
    status === "up"
      ? ({ active: "leads", candidate: "candidate" }[mode] ?? (table("slow disks").has(node) && "slow disk"))
      : source.kind === "node"
        ? "no answer"
        : (status ?? (isCompact ? "off" : "not started"));
  const style =
    status !== "up" ? status && "fault" : label && `${hue(leader.get("ballot_num"))} ${mode === "active" ? "leads" : ""}`;
  const slotOut = table(`replica ${node}`).get("slot_out"),
    promised = table(`acceptor ${node}`).get("ballot_num");
  const values = {
    replica: slotOut && `${slotOut < 1e3 ? "next " : ""}${slotOut}`,
    leader: mode === "passive" ? mode : mode && chip(leader.get("ballot_num")),
    acceptor: promised && chip(promised),
  };
  const action = isControlled && !isCompact && switchOf(node);
  const roles = [...Object.keys(values), ...usersRoles].filter((role) => nodesWith(role).includes(node)).slice(0, 3); // The card has three rows.
  const row = (role) => html`<button data-select="${role} ${node}" title="${role} ${node}"
    aria-pressed="${String(selected === `${role} ${node}`)}"><span>${isCompact ? role[0].toUpperCase() : role}</span><span>${!isCompact && values[role]}</span></button>`;
  return html`<div class="node ${style} ${isCompact && "compact"}" role="group" aria-label="Node ${node}"
    style="left: ${x - cardWidth / 2}px; top: ${y - cardHeight / 2}px; width: ${cardWidth}px; height: ${cardHeight}px">
    <div><b class="${node.length > 2 && "long"}" title="${node}">${node}</b>${label}${
      action &&
      html`<button class="switch" data-act="${action}:${node}:" title="${capital(action)} node ${node}"
      aria-label="${capital(action)} node ${node}"><svg class="icon" viewBox="0 0 16 16"><path d="M8 2v5M4.6 4.4a5 5 0 1 0 6.8 0"/></svg></button>`
    }</div>${roles.map(row)}</div>`;
}

export function cluster(selected, isControlled) {
  [isCompact, isGrid] = [nodes.length > 3, nodes.length > 9];
  [cardWidth, cardHeight] = !isCompact ? [128, 112] : nodes.length > 7 ? [66, 46] : [78, 50];
  const all = voters().length,
    up = voters().filter((node) => statusOf(node) === "up").length;
  const pairs = nodes.flatMap((one, i) => nodes.slice(i + 1).map((other) => [one, other]));
  const summary =
    up === all
      ? `${all > 4 ? `All ${all} acceptors run` : all > 1 ? `Acceptors ${list(voters())} run` : `Acceptor ${voters()[0]} runs`}; ${majority()} can decide.`
      : `${up} of ${all} acceptors ${up === 1 ? "runs" : "run"}: ${up >= majority() ? "still a" : "no"} majority.`;
  const leaders = nodes.filter((node) => table(`leader ${node}`).get("mode") === "active");
  const remark =
    present().kind === "broken"
      ? "A check has failed."
      : leaders.length > 1
        ? `Nodes ${list(leaders)} believe that they lead. Only the highest ballot can get a majority.`
        : (waiting() ?? (up < majority() ? "No command can be performed." : "The nodes agree on one order of commands."));
  return html`<h2>Cluster</h2><p>${summary}<br>${remark}</p>
    <div class="nodes"><svg width="${width}" height="${height}">${pairs.map(link)}</svg>${nodes.map((node) => card(node, selected, isControlled))}</div>`;
}
