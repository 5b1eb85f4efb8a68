// The slot table: the command of each slot, the votes of each acceptor, and the progress and the values of each replica.
import { textOfSlot } from "./commands.js";
import { differs, gutter, html, isNarrow, narrow, shortened, widthOf } from "./markup.js";
import { changesOf, chosenOf, hue, nodeOf, nodesWith, present, roleOf, statusOf, table } from "./recording.js";

const minColumn = 31,
  maxCommandWidth = 130,
  valuesShare = 0.27,
  yChosen = 20,
  valueRowHeight = 17;

/** Returns the chosen value of a slot, or else a proposal for it. */
const valueOf = (slot) =>
  chosenOf(slot) ??
  [...table("children").values()].findLast((child) => child.slot === slot) ??
  nodesWith("acceptor")
    .map((node) => table(`acceptor ${node} accepted`).get(String(slot)))
    .find((vote) => vote?.value);

/** SVG has no element that isolates a right-to-left text. Without a mark after it, a key would change places with its value. */
const inOrder = (text) => (/[\u0590-\u08ff]/.test(text) ? `${text}\u200e` : text);

function columnOf(slot) {
  const entry = valueOf(slot),
    number = slot < 1000 ? slot : `…${String(slot).slice(-2)}`,
    hasCommand = entry && !entry.housekeeping;
  const label = hasCommand ? `${number}: ${shortened(textOfSlot(slot, entry.value), maxCommandWidth)}` : number;
  return { entry, label, width: hasCommand ? widthOf(label) + 14 : minColumn };
}

/** Returns the columns that fit into `room`, by slot. They include `last`, and as many earlier slots as possible. */
function columnsUpTo(last, room) {
  const columns = new Map();
  let first = last,
    used = columnOf(last).width;
  for (; first > 1; first--) {
    used += columnOf(first - 1).width;
    if (used > room - minColumn) break;
  }
  for (let slot = first, left = gutter; ; slot++) {
    const column = columnOf(slot),
      fits = left + column.width <= gutter + room;
    if (!fits) return columns;
    columns.set(slot, { ...column, left });
    left += column.width;
  }
}

/** A vote may have another value than the command above it: an old one that has lost, or one that a bug has proposed. */
const hasOtherValue = (slot, vote) => Boolean(vote.value) && vote.value !== valueOf(slot).value;

function voteStyle(slot, vote) {
  if (!vote.durable) return "open";
  return chosenOf(slot)?.value === vote.value ? "" : "durable";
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
      ?.map(([key, value]) => `${inOrder(key)} = ${inOrder(value)}`)
      .join(" · ");
  const hasValues = replicas.some(valuesOf),
    right = hasValues && !isNarrow ? width * (1 - valuesShare) : width,
    xValues = right + 18,
    yValues = height + 12, // on a narrow screen
    fullHeight = hasValues && isNarrow ? yValues + replicas.length * valueRowHeight : height;
  const latest = columnsUpTo(Math.max(1, valueOf(highest + 1) ? highest + 1 : highest), right - gutter);
  const [firstCurrent] = current;
  const columns = current.length === 0 || latest.has(firstCurrent) ? latest : columnsUpTo(firstCurrent, right - gutter);
  const numbers = [...columns.keys()],
    [first] = numbers,
    xOf = (slot) => columns.get(slot).left + columns.get(slot).width / 2;
  const voteHeight = rowHeight - (isTight ? 1 : 3);
  const cell = (slot, y, style, text, cellHeight = voteHeight) => {
    const column = columns.get(slot);
    return html`<g class="cell ${style}">
      <rect x="${column.left + 2.5}" y="${y - cellHeight / 2}" width="${column.width - 5}" height="${cellHeight}" rx="4"/>
      <text x="${xOf(slot)}" y="${y}">${text}</text></g>`;
  };
  const head = ([slot, { entry, label }]) => {
    const headCell = (style) => cell(slot, yChosen, style, label, 17);
    if (chosenOf(slot))
      return headCell(`chosen ${entry.housekeeping ? "" : hue(entry.ballot)} ${isCurrent(slot) ? "current" : ""}`);
    if (isOmitted(slot)) return headCell("");
    if (entry) return headCell(`open ${hue(entry.ballot)}`);
    return html`<text class="middle" x="${xOf(slot)}" y="${yChosen}">${label}</text>`;
  };
  const row = (node, y) => {
    const hasFault = statusOf(node) && statusOf(node) !== "up";
    return html`<text class="middle lane-name" x="${gutter - 10}" y="${y}">${narrow(node)}</text>
      ${hasFault && html`<rect class="down" x="${gutter}" y="${y - 4.5}" width="${right - gutter}" height="9"/>`}`;
  };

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
        // In a run of votes with the same ballot, only the first and the last show that ballot.
        const isNamed = slot === first || [slot - 1, slot + 1].some((other) => voteOf(other)?.ballot !== vote.ballot);
        const shortBallot = vote.ballot.length > 4 ? parseInt(vote.ballot) : vote.ballot;
        if (hasOtherValue(slot, vote)) {
          const other = shortened(textOfSlot(slot, vote.value), columns.get(slot).width - 20);
          const label = html`${differs} ${other.length > 3 && other}<title>another value, under ${vote.ballot}</title>`;
          return cell(slot, y, `other ${hue(vote.ballot)} ${voteStyle(slot, vote)}`, label);
        }
        return cell(slot, y, `${hue(vote.ballot)} ${voteStyle(slot, vote)}`, isNamed && shortBallot);
      }),
    ];
  };

  const replica = (node, index) => {
    const slotOut = table(`replica ${node}`).get("slot_out"),
      decisions = table(`replica ${node} decisions`),
      y = yReplicas + index * replicaHeight;
    const end = columns.get(Math.max(first, slotOut))?.left ?? right,
      label = `slot_out ${slotOut}`;
    const lineEnd = xValues - 8,
      lineStart = Math.min(end + widthOf(label) + 4, lineEnd);
    return [
      row(node, y),
      valuesOf(node) && !isNarrow && html`<line class="lane" x1="${lineStart}" x2="${lineEnd}" y1="${y}" y2="${y}"/>`,
      slotOut > first && html`<line class="performed" x1="${gutter + 4}" x2="${end - 4}" y1="${y}" y2="${y}"/>`,
      numbers
        .filter((slot) => decisions.has(String(slot)))
        .map((slot) => html`<circle class="waiting" cx="${xOf(slot)}" cy="${y}" r="3.2"/>`),
      slotOut &&
        html`<text class="halo" x="${Math.min(end + 4, Math.min(width, right + 10) - widthOf(label))}" y="${y}">${label}</text>`,
      isNarrow ? valuesBelow(node, yValues + index * valueRowHeight) : values(node, xValues, y),
    ];
  };

  const values = (node, x, y) => {
    const isChanged = changesOf(present(), `replica ${node}`, "values").length > 0;
    return (
      valuesOf(node) &&
      html`<text class="values halo ${isChanged && "strong"}" data-select="replica ${node}"
      x="${x}" y="${y}">${shortened(valuesOf(node), width - x)}</text>`
    );
  };
  const valuesBelow = (node, y) =>
    hasValues && [
      html`<text class="middle lane-name" x="${gutter - 10}" y="${y}">${narrow(node)}</text>`,
      values(node, gutter + 4, y),
    ];

  const clickTarget = ([slot, column]) => {
    const detail = column.entry ? `: ${textOfSlot(slot, column.entry.value)}` : isOmitted(slot) && ": not recorded";
    return html`<rect class="column ${isCurrent(slot) && "current"}" data-select="slot ${slot}" x="${column.left}" y="8"
      width="${column.width}" height="${height - 9}" rx="5"><title>slot ${slot}${detail}</title></rect>`;
  };
  const heading = (y, title, hint) =>
    html`<text class="name" y="${y}">${title}</text>${hint && !isNarrow && html`<text y="${y + 15}">${hint}</text>`}`;

  return html`<svg class="${isTight && "tight"}" width="${width}" height="${fullHeight}" role="img" aria-label="Slot table">
    ${heading(yChosen, "Commands")}
    ${heading(yAcceptors, "Acceptors", acceptors.length > 1 && "ballot of each vote")}
    ${heading(yReplicas, "Replicas", replicas.length > 1 && "slots performed")}
    ${right < width && html`<text class="name" x="${xValues}" y="${yReplicas - 19}">State of each replica</text>`}
    ${fullHeight > height && heading(yValues, "State")}
    ${[...columns].map(head)}${acceptors.map(acceptor)}${replicas.map(replica)}
    ${[...columns].map(clickTarget)}
  </svg>`;
}
