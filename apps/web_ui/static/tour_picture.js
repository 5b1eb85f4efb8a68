// The tour's picture: clients, replicas and Paxos. It shows only what the events of the run report.
import { cross, differs, html } from "./markup.js";
import { tall, wide } from "./tour_layouts.js";

const replicas = ["a", "b"],
  rows = [0, 1],
  labelWidth = 128;
let layout;

export function hueOf(text = "") {
  if (text.endsWith("blue")) return "b0";
  return text.endsWith("orange") ? "b1" : "";
}

const matching = (events, pattern) =>
  events.filter((event) => Object.entries(pattern).every(([name, value]) => event[name] === value));
const middleOf = ({ y, height }) => y + height / 2;
const label = (x, y, text, style) => html`<text class="${style}" x="${x}" y="${y}">${text}</text>`;
/** The coordinates of the contents are relative to the box. */
const box = ({ x, y, width, height }, style, ...contents) =>
  html`<g transform="translate(${x} ${y})">
    <rect class="box ${style}" width="${width}" height="${height}" rx="12"/>${contents}</g>`;
const cell = ({ x, y, width, height }, text, style) => html`<g class="cell ${text ? style : "vacant"} ${hueOf(text)}">
  <rect x="${x}" y="${y}" width="${width}" height="${height}" rx="6"/>${label(x + width / 2, y + height / 2, text)}</g>`;

/** `style` is "arrives", "travels" or "lost". The last two end before their target. */
function arrow([x1, y1], [x2, y2], text, style, { caption, hasLabel = true } = {}) {
  const at = (share) => [x1 + (x2 - x1) * share, y1 + (y2 - y1) * share],
    [x, y] = at(style === "arrives" ? 0.98 : 0.8);
  const isLevel = Math.abs(y2 - y1) < 40,
    [middleX, middleY] = layout.isWide ? at(Math.abs(y2 - y1) > 200 ? 0.26 : 0.44) : [x1, at(0.4)[1]];
  const place = { x: middleX - labelWidth / 2, y: middleY - (isLevel ? 32 : 11), width: labelWidth, height: 22 };
  const degrees = (Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI;
  const head = html`<path class="head" d="M3 0l-12 -6v12z" transform="translate(${x} ${y}) rotate(${degrees})"/>`;
  return html`<g class="arrow ${style} ${hueOf(text)}"><line x1="${x1}" y1="${y1}" x2="${x}" y2="${y}"/>
    ${style === "lost" ? cross(x, y, 8) : head}
    ${hasLabel && cell(place, text)}</g>
    ${caption && layout.isWide && label(middleX, middleY + 20, caption, "middle")}`;
}

function replicaCard(replica, column, hasSlots, past, event) {
  const performed = matching(past, { kind: "performs", replica }),
    { x } = layout.state;
  const commandRow = (i) => [
    label(x, middleOf(layout.performed(i)), hasSlots ? `slot ${i + 1}` : ["first", "then"][i]),
    cell(layout.performed(i), performed[i]?.command),
  ];
  return box(
    layout.replica(column),
    event?.replica === replica && "acts",
    label(x, layout.isWide ? 24 : 17, `Replica ${replica}`, "name"),
    layout.isWide && [label(x, 48, "has performed"), label(x, 142, "and has the state")],
    rows.map(commandRow),
    cell(layout.state, performed.at(-1)?.state ?? "no color", "state chosen"),
  );
}

/** `a` and `b` are the "performs" events of the two replicas. */
function comparisonText(a, b, hasDiverged) {
  if (hasDiverged) return html`${differs} different ${a.at(-1).state === b.at(-1).state ? "orders" : "states"}`;
  if (a.length === b.length) return "= same state";
  return `replica ${a.length < b.length ? "a" : "b"} lags`;
}

function comparison(past) {
  const [a, b] = replicas.map((replica) => matching(past, { kind: "performs", replica })),
    hasDiverged = a.some((x, i) => b[i] && x.state !== b[i].state);
  const text = label(...layout.comparison, comparisonText(a, b, hasDiverged), "hue middle");
  return html`<g class="comparison ${hasDiverged && "fault"}">${text}</g>`;
}

function slotStatus(chosen, proposed, event) {
  if (chosen) return ["✓ chosen", chosen === event ? "chosen current" : "chosen"];
  return [proposed ? "proposed" : "free", "open"];
}

function slotRow(slot, place, past, event) {
  const [chosen] = matching(past, { kind: "chosen", slot }),
    [proposed] = matching(past, { kind: "proposes", slot, lost: undefined }),
    [status, style] = slotStatus(chosen, proposed, event);
  return [
    label(place.x - 48, middleOf(place), `slot ${slot}`),
    cell(place, (chosen ?? proposed)?.command, style),
    label(place.x + place.width + 10, middleOf(place), status, chosen && "strong"),
  ];
}

function nodeCard(node, place, leader, past, event) {
  const modes = { stops: "✕ down", restarts: "", campaigns: "candidate", loses: "", leads: "★ leader" };
  const kind = matching(past, { node }).findLast((each) => each.kind in modes)?.kind ?? (node === leader && "leads");
  const acts = (event?.node === node && !event.lost) || event?.voters?.includes(node);
  const voteRow = (i) => [
    layout.isWide && label(layout.vote(i).x - 7, middleOf(layout.vote(i)), i + 1, "end"),
    cell(layout.vote(i), matching(past, { kind: "votes", node, slot: i + 1 }).at(-1)?.command, "durable"),
  ];
  const names = [label(12, 0.32 * place.height, `Node ${node}`, "name"), label(12, 0.71 * place.height, modes[kind], "hue mode")];
  return html`<g class="node-card ${kind === "stops" && "fault"}">${box(place, acts && "acts", names, rows.map(voteRow))}</g>`;
}

function paxosBox({ nodes, leader }, past, event) {
  const { paxos } = layout,
    [centre, middle] = [paxos.width / 2, paxos.height / 2];
  if (!nodes) {
    const title = label(centre, middle - 12, "No Paxos", "name middle");
    return box(paxos, "missing", title, label(centre, middle + 12, "Nothing decides the order.", "middle"));
  }
  const voteHeading = (i) => label(layout.node(0).x + layout.vote(i).x + 60, 75, `vote for slot ${i + 1}`, "middle");
  const explanations = [
    label(16, 48, "chooses one command for each slot"),
    label(16, 155, "Slots without a command are left out."),
    label(16, 195, "The votes on each node's disk", "strong"),
  ];
  return box(
    paxos,
    "group",
    label(16, layout.isWide ? 24 : 20, "Paxos", "name"),
    layout.isWide ? explanations : rows.map(voteHeading),
    rows.map((i) => slotRow(i + 1, layout.slot(i), past, event)),
    nodes.map((node, i) => nodeCard(node, layout.node(i), leader, past, event)),
  );
}

/** Draws the run after the events of `past`, and highlights `event`, which may be missing. */
export function picture(run, past, event, isWide) {
  layout = isWide ? wide : tall;
  const numbers = [...new Set(matching(run.events, { kind: "sends" }).map(({ client }) => client))];
  const clientBox = (client) => layout.client(numbers.length > 1 || run.nodes ? client - 1 : 0.5),
    replicaBox = (replica) => layout.replica(replicas.indexOf(replica));
  const clientCard = (client) => {
    const place = clientBox(client),
      latest = run.nodes && matching(past, { client }).at(-1);
    return box(
      place,
      event?.client === client && "acts",
      label(place.width / 2, place.height / 2 - (latest ? 9 : 0), `Client ${client}`, "name middle"),
      latest && label(place.width / 2, place.height / 2 + 10, latest.reply ?? "waits", "middle"),
    );
  };
  const requests = ({ client, command, replicas: targets }) => {
    const arrivalAt = (replica) => matching(past, { replica, command })[0],
      shown = targets.filter((replica) => !arrivalAt(replica) || arrivalAt(replica) === event);
    return shown.map((replica, i) => {
      const ends = [layout.exit(clientBox(client)), layout.entry(replicaBox(replica))],
        hasLabel = isWide || i === shown.length - 1; // On a narrow screen, a client's arrows share one label.
      return arrow(...ends, command, arrivalAt(replica) ? "arrives" : "travels", { hasLabel });
    });
  };
  const presentArrow = ({ kind, replica, client, command, reply, lost, slot }) => {
    const [atReplica, atPaxos] = [layout.exit(replicaBox(replica)), layout.paxosEntry(replicas.indexOf(replica))];
    if (kind === "proposes")
      return arrow(atReplica, atPaxos, command, lost ? "lost" : "arrives", { caption: `proposal for slot ${slot}` });
    if (kind === "performs")
      return slot && arrow(atPaxos, atReplica, command, "arrives", { caption: `decision for slot ${slot}` });
    return arrow(layout.entry(replicaBox(replica)), layout.exit(clientBox(client)), reply, "arrives");
  };
  return html`<svg class="${!isWide && "tall"}" viewBox="0 0 ${layout.size.join(" ")}"
    role="img" aria-label="Clients, replicas and Paxos">
    ${numbers.map(clientCard)}
    ${replicas.map((each, column) => replicaCard(each, column, Boolean(run.nodes), past, event))}
    ${comparison(past)}
    ${paxosBox(run, past, event)}
    ${matching(past, { kind: "sends" }).map(requests)}
    ${event?.replica && presentArrow(event)}</svg>`;
}
