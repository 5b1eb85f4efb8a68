// The slot table: the command of each slot, the votes of each acceptor, and the progress and the values of each replica.
import { gutter, html, narrow, shortened, widthOf } from "./markup.js";
import { changesOf, commandOf, hue, nodeOf, nodesWith, present, roleOf, statusOf, table } from "./recording.js";

const minColumn = 31,
  maxCommandWidth = 130,
  valuesShare = 0.27,
  yChosen = 20;
const chosenOf = (slot) => table("chosen").get(String(slot));

/** Returns the chosen value of a slot, or else a proposal for it. */
const valueOf = (slot) =>
  chosenOf(slot) ??
  [...table("children").values()].findLast((child) => child.slot === slot) ??
  nodesWith("acceptor")
    .map((node) => table(`acceptor ${node} accepted`).get(String(slot)))
    .find((vote) => vote?.value);

function columnOf(slot) {
  const entry = valueOf(slot),
    number = slot < 1000 ? slot : `…${String(slot).slice(-2)}`,
    hasCommand = entry && !entry.housekeeping;
  const label = hasCommand ? `${number}: ${shortened(commandOf(entry.value), maxCommandWidth)}` : number;
  return { entry, label, width: hasCommand ? widthOf(label) + 14 : minColumn };
}

/** Returns the columns that fit into `room`, by slot. They include `last`, and as many earlier slots as possible. */
function columnsUpTo(last, room) {
  const columns = new Map();
  let first = last;
  for (let used = columnOf(last).width; first > 1 && (used += columnOf(first - 1).width) <= room - minColumn;) first--;
  for (let slot = first, left = gutter, next; left + (next = columnOf(slot)).width <= gutter + room; left += next.width)
    columns.set(slot++, { ...next, left });
  return columns;
}

export function slots(selected, width) {
  const acceptors = nodesWith("acceptor"),
    replicas = nodesWith("replica"),
    isTight = acceptors.length + replicas.length > 8;
  const [rowHeight, replicaHeight, yAcceptors] = isTight ? [13, 10, 40] : [20, 15, 46],
    yReplicas = yAcceptors + acceptors.length * rowHeight + 3;
  const height = yReplicas + replicas.length * replicaHeight - 3,
    performed = Math.max(0, ...replicas.map((node) => table(`replica ${node}`).get("slot_out") ?? 0));
  const isOmitted = (slot) => slot < performed && !chosenOf(slot); // It was chosen outside of the recorded windows.
  const focus = roleOf(selected) === "slot" && Number(nodeOf(selected));
  const highest = Math.max(0, performed - 1, ...[...table("chosen").keys()].map(Number));
  const current = focus ? [focus] : (present().slots ?? []),
    isCurrent = (slot) => current.length < 4 && current.includes(slot);
  const valuesOf = (node) =>
    table(`replica ${node}`)
      .get("values")
      ?.map(([key, value]) => `${key} = ${value}`)
      .join(" · ");
  const right = replicas.some(valuesOf) ? width * (1 - valuesShare) : width,
    xValues = right + 18;
  const latest = columnsUpTo(Math.max(1, valueOf(highest + 1) ? highest + 1 : highest), right - gutter);
  const columns = current.length === 0 || latest.has(current[0]) ? latest : columnsUpTo(current[0], right - gutter);
  const numbers = [...columns.keys()],
    [first] = numbers,
    xOf = (slot) => columns.get(slot).left + columns.get(slot).width / 2;
  const cell = (slot, y, style, text, half = rowHeight / 2 - 1.5 + isTight) => html`<g class="cell ${style}">
    <rect x="${columns.get(slot).left + 2.5}" y="${y - half}" width="${columns.get(slot).width - 5}" height="${2 * half}" rx="4"/><text x="${xOf(slot)}" y="${y}">${text}</text></g>`;
  const head = ([slot, { entry, label }]) =>
    chosenOf(slot)
      ? cell(
          slot,
          yChosen,
          `chosen ${entry.housekeeping ? "" : hue(entry.ballot)} ${isCurrent(slot) ? "current" : ""}`,
          label,
          8.5,
        )
      : isOmitted(slot)
        ? cell(slot, yChosen, "", label, 8.5)
        : entry
          ? cell(slot, yChosen, `open ${hue(entry.ballot)}`, label, 8.5)
          : html`<text class="middle" x="${xOf(slot)}" y="${yChosen}">${label}</text>`;
  const row = (node, y) => html`<text class="middle lane-name" x="${gutter - 14}" y="${y}">${narrow(node)}</text>
    ${statusOf(node) && statusOf(node) !== "up" && html`<rect class="down" x="${gutter}" y="${y - 4.5}" width="${right - gutter}" height="9"/>`}`;

  const acceptor = (node, index) => {
    const voteOf = (slot) => table(`acceptor ${node} accepted`).get(String(slot)),
      y = yAcceptors + index * rowHeight;
    return [
      row(node, y),
      numbers.map((slot) => {
        const vote = voteOf(slot);
        if (slot < table(`acceptor ${node}`).get("first_kept"))
          return html`<text class="middle" x="${xOf(slot)}" y="${y}">–<title>truncated</title></text>`;
        if (isOmitted(slot)) return "";
        if (!vote) return slot <= highest && html`<circle class="absent" cx="${xOf(slot)}" cy="${y}" r="1.2"/>`;
        const isNamed = slot === first || [slot - 1, slot + 1].some((other) => voteOf(other)?.ballot !== vote.ballot); // Only the ends of a run.
        return cell(
          slot,
          y,
          `${hue(vote.ballot)} ${!vote.durable ? "open" : chosenOf(slot)?.value === vote.value ? "" : "durable"}`,
          isNamed && (vote.ballot.length > 4 ? parseInt(vote.ballot) : vote.ballot),
        );
      }),
    ];
  };

  const replica = (node, index) => {
    const slotOut = table(`replica ${node}`).get("slot_out"),
      decisions = table(`replica ${node} decisions`),
      y = yReplicas + index * replicaHeight;
    const end = columns.get(Math.max(first, slotOut))?.left ?? right,
      label = `slot_out ${slotOut}`;
    const isChanged = changesOf(present(), `replica ${node}`, "values").length > 0;
    return [
      row(node, y),
      valuesOf(node) &&
        html`<line class="lane" x1="${Math.min(end + widthOf(label) + 4, xValues - 8)}" x2="${xValues - 8}" y1="${y}" y2="${y}"/>`,
      slotOut > first && html`<line class="performed" x1="${gutter + 4}" x2="${end - 4}" y1="${y}" y2="${y}"/>`,
      numbers
        .filter((slot) => decisions.has(String(slot)))
        .map((slot) => html`<circle class="waiting" cx="${xOf(slot)}" cy="${y}" r="3.2"/>`),
      slotOut && html`<text class="halo" x="${Math.min(end + 4, right + 10 - widthOf(label))}" y="${y}">${label}</text>`,
      valuesOf(node) &&
        html`<text class="values halo ${isChanged && "strong"}" data-select="replica ${node}" x="${xValues}" y="${y}">${shortened(valuesOf(node), width - xValues)}</text>`,
    ];
  };

  return html`<svg class="${isTight && "tight"}" width="${width}" height="${height}" role="img" aria-label="Slot table">
    <text class="name" y="${yChosen}">Commands</text>
    <text class="name" y="${yAcceptors}">Acceptors</text>${acceptors.length > 1 && html`<text y="${yAcceptors + 15}">ballot of each vote</text>`}
    <text class="name" y="${yReplicas}">Replicas</text>${replicas.length > 1 && html`<text y="${yReplicas + 15}">slots performed</text>`}
    ${right < width && html`<text class="name" x="${xValues}" y="${yReplicas - 19}">State of each replica</text>`}
    ${[...columns].map(head)}${acceptors.map(acceptor)}${replicas.map(replica)}
    ${[...columns].map(
      ([
        slot,
        column,
      ]) => html`<rect class="column ${isCurrent(slot) && "current"}" data-select="slot ${slot}" x="${column.left}" y="8"
      width="${column.width}" height="${height - 9}" rx="5"><title>slot ${slot}${column.entry ? `: ${commandOf(column.entry.value)}` : isOmitted(slot) && ": not recorded"}</title></rect>`,
    )}
  </svg>`;
}
