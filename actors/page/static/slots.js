// The slot table: what each acceptor has voted for, what is chosen, and how far each replica has come.
import { gutter, html, narrow } from "./markup.js";
import { hue, nodeOf, nodesWith, present, roleOf, statusOf, table } from "./recording.js";

const column = 31, yChosen = 20;

export function slots(selected, width) {
  const acceptors = nodesWith("acceptor"), replicas = nodesWith("replica"), isTight = acceptors.length + replicas.length > 8;
  const [rowHeight, replicaHeight, yAcceptors] = isTight ? [13, 10, 40] : [20, 15, 46], yReplicas = yAcceptors + acceptors.length * rowHeight + 3;
  const height = yReplicas + replicas.length * replicaHeight - 3, performed = Math.max(0, ...replicas.map((node) => table(`replica ${node}`).get("slot_out") ?? 0));
  const isOmitted = (slot) => slot < performed && !chosenOf(slot); // It was chosen outside of the recorded windows.
  const focus = roleOf(selected) === "slot" && Number(nodeOf(selected)), chosenOf = (slot) => table("chosen").get(String(slot));
  const shown = Math.floor((width - gutter) / column), highest = Math.max(0, performed - 1, ...[...table("chosen").keys()].map(Number));
  const current = focus ? [focus] : present().slots ?? [], isCurrent = (slot) => current.length < 4 && current.includes(slot);
  const last = focus || (current[0] < highest - shown + 12 ? current[0] : highest);
  const first = Math.max(1, Math.ceil((last + 4) / 8) * 8 - shown + 1); // Moves eight slots at a time.
  const numbers = Array.from({ length: shown }, (_, i) => first + i), xOf = (slot) => gutter + (slot - first + 0.5) * column;
  const cell = (slot, y, style, text, half = rowHeight / 2 - 1.5 + isTight) => html`<g class="cell ${style}">
    <rect x="${xOf(slot) - 13}" y="${y - half}" width="26" height="${2 * half}" rx="4"/><text x="${xOf(slot)}" y="${y}">${text}</text></g>`;
  const label = (slot) => slot < 1000 ? slot : `…${String(slot).slice(-2)}`;
  const row = (node, y) => html`<text class="middle lane-name" x="${gutter - 14}" y="${y}">${narrow(node)}</text>
    ${statusOf(node) && statusOf(node) !== "up" && html`<rect class="down" x="${gutter}" y="${y - 4.5}" width="${width}" height="9"/>`}`;

  const acceptor = (node, index) => {
    const voteOf = (slot) => table(`acceptor ${node} accepted`).get(String(slot)), y = yAcceptors + index * rowHeight;
    return [row(node, y), numbers.map((slot) => {
      const vote = voteOf(slot);
      if (slot < table(`acceptor ${node}`).get("first_kept")) return html`<text class="middle" x="${xOf(slot)}" y="${y}">–<title>truncated</title></text>`;
      if (isOmitted(slot)) return "";
      if (!vote) return slot <= highest && html`<circle class="absent" cx="${xOf(slot)}" cy="${y}" r="1.2"/>`;
      const isNamed = slot === first || [slot - 1, slot + 1].some((other) => voteOf(other)?.ballot !== vote.ballot); // Only the ends of a run.
      return cell(slot, y, `${hue(vote.ballot)} ${!vote.durable ? "open" : chosenOf(slot)?.value === vote.value ? "" : "durable"}`, isNamed && (vote.ballot.length > 4 ? parseInt(vote.ballot) : vote.ballot));
    })];
  };

  const replica = (node, index) => {
    const slotOut = table(`replica ${node}`).get("slot_out"), decisions = table(`replica ${node} decisions`), y = yReplicas + index * replicaHeight;
    const end = Math.min(xOf(Math.max(first, slotOut)) - column / 2, width - 90);
    return [row(node, y), slotOut > first && html`<line class="performed" x1="${gutter + 4}" x2="${end - 4}" y1="${y}" y2="${y}"/>`,
      numbers.filter((slot) => decisions.has(String(slot))).map((slot) => html`<circle class="waiting" cx="${xOf(slot)}" cy="${y}" r="3.2"/>`),
      slotOut && html`<text class="halo" x="${end + 4}" y="${y}">slot_out ${slotOut}</text>`];
  };

  return html`<svg class="${isTight && "tight"}" width="${width}" height="${height}" role="img" aria-label="Slot table">
    <text class="name" y="${yChosen}">Chosen</text>
    <text class="name" y="${yAcceptors}">Acceptors</text>${acceptors.length > 1 && html`<text y="${yAcceptors + 15}">ballot of each vote</text>`}
    <text class="name" y="${yReplicas}">Replicas</text>${replicas.length > 1 && html`<text y="${yReplicas + 15}">slots performed</text>`}
    ${numbers.map((slot) => chosenOf(slot) ? cell(slot, yChosen, `chosen ${hue(chosenOf(slot).ballot)} ${isCurrent(slot) ? "current" : ""}`, label(slot), 8.5)
      : isOmitted(slot) ? cell(slot, yChosen, "", html`${label(slot)}<title>not recorded</title>`, 8.5) : html`<text class="middle" x="${xOf(slot)}" y="${yChosen}">${label(slot)}</text>`)}
    ${acceptors.map(acceptor)}${replicas.map(replica)}
    ${numbers.map((slot) => html`<rect class="column ${isCurrent(slot) && "current"}" data-select="slot ${slot}" x="${xOf(slot) - column / 2}" y="8"
      width="${column}" height="${height - 9}" rx="5"><title>slot ${slot}</title></rect>`)}
  </svg>`;
}
