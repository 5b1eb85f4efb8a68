// The selected actor's variables as the paper names them, or the selected slot's history.
import { textOfSlot } from "./commands.js";
import { capital, html, isolated, list, seconds } from "./markup.js";
import {
  changesOf,
  children,
  chip,
  commandOf,
  hashOf,
  majority,
  nodeOf,
  present,
  frames,
  roleOf,
  statusOf,
  table,
  voters,
} from "./recording.js";

const maxRows = 4;
const row = (value, note, isChanged) =>
  html`<p class="${isChanged && "changed"}"><span>${value}</span><small>${note}</small></p>`;
const variable = (name, meaning, rows) => html`<div class="variable"><div><code>${name}</code>${meaning}</div>${rows}</div>`;
const pvalue = (slot, { ballot, value }) =>
  html`⟨ ${chip(ballot)}, ${slot}, <code title="${commandOf(value)}">${hashOf(value)}</code> ⟩`;

function scalar(actor, name, meaning, view = (value) => value ?? "none") {
  const [change] = changesOf(present(), actor, name);
  return variable(
    name,
    meaning,
    row(view(table(actor).get(name)), change?.was && html`was ${view(change.was)}`, Boolean(change)),
  );
}

/** `entries` has pairs of a slot and a pvalue. `noteOf` returns a text for the entries that the present step has changed. */
function pvalues(name, meaning, entries, noteOf = () => "") {
  const latest = [...entries].sort(([a], [b]) => b - a);
  const first = Math.max(0, latest.findIndex(([slot]) => noteOf(slot)) - 1),
    shown = latest.slice(first, first + maxRows),
    rest = latest.length - shown.length;
  return variable(name, meaning, [
    shown.map(([slot, x]) => row(pvalue(slot, x), noteOf(slot) || (x.durable === false && "not on disk"), Boolean(noteOf(slot)))),
    (rest > 0 || !latest.length) && row(html`<span class="quiet">${rest ? `and ${rest} more` : "empty"}</span>`),
  ]);
}

function changeIn(name) {
  const changes = new Map(changesOf(present(), name).map((change) => [change.key, change]));
  return (slot) => {
    const { is, was } = changes.get(slot) ?? {};
    if (!is) return;
    if (!was) return "new";
    return was.ballot !== is.ballot ? html`was ${chip(was.ballot)}` : "now on disk";
  };
}

function lifeOf({ start, needed }, isRunning) {
  if (isRunning) return `It ends when ${needed ?? majority()} acceptors have answered.`;
  return present().index < start ? "It has not started." : "It has ended.";
}

function child(actor) {
  const first = children.get(actor),
    running = table("children").get(actor),
    hasEnded = !running && present().index >= first.start,
    answered = hasEnded ? first.lastAnswered : (running ?? first).answered,
    { ballot, slot, acceptors } = first;
  const life = lifeOf(first, Boolean(running));
  const waitfor = variable(
    "waitfor",
    "acceptors that have not answered",
    row(
      list((acceptors ?? voters()).filter((node) => !answered.includes(node))),
      "",
      changesOf(present(), "children", actor).length > 0,
    ),
  );
  if (slot)
    return [`Runs phase 2 for one slot. ${life}`, [pvalues("⟨b, s, c⟩", "ballot, slot and value", [[slot, first]]), waitfor]];
  const votes = hasEnded
    ? [...first.found].filter(([, vote]) => vote)
    : (running ?? first).pvalues.map((vote) => [vote.slot, vote]);
  const reported = pvalues("pvalues", "votes reported so far", votes);
  return [`Runs phase 1 for one ballot. ${life}`, [variable("b", "the ballot", row(chip(ballot))), waitfor, reported]];
}

function replicaState(actor) {
  const values = table(actor).get("values"),
    isChanged = changesOf(present(), actor, "values").length > 0;
  const rows = values.map(([key, value], i) => row(html`${isolated(key)} = ${isolated(value)}`, "", i === 0 && isChanged));
  return variable("state", "keys of the latest commands", rows);
}

function entriesOf(actor) {
  const [change] = changesOf(present(), "entries", actor);
  return table("entries")
    .get(actor)
    .rows.map(([name, value, help]) => {
      const was = change?.was?.rows.find(([other]) => other === name)?.[1],
        isChanged = was !== undefined && was !== value;
      return variable(name, help, row(value, isChanged && `was ${was}`, isChanged));
    });
}

function role(actor) {
  const node = nodeOf(actor);
  if (statusOf(node) === "down" && roleOf(actor) !== "acceptor") return ["Its node is down."];
  switch (roleOf(actor)) {
    case "acceptor":
      return [
        "The cluster's memory. It writes each promise and vote to disk before it answers.",
        [
          scalar(actor, "ballot_num", "refuses all lower ballots", chip),
          pvalues("accepted", "its votes: ballot, slot, value", table(`${actor} accepted`), changeIn(`${actor} accepted`)),
        ],
      ];
    case "leader":
      return [
        "Gets proposals decided.",
        [
          scalar(actor, "ballot_num", "its latest ballot", chip),
          scalar(actor, "mode", "active after a majority's promise"),
          pvalues(
            "proposals",
            "each has a commander",
            [...table("children").values()].filter((x) => x.node === node && x.slot).map((x) => [x.slot, x]),
          ),
        ],
      ];
    case "replica":
      return [
        "Holds a copy of the state, and performs the decided commands in slot order.",
        [
          table(actor).has("values") && replicaState(actor),
          scalar(actor, "slot_in", "next slot to propose"),
          scalar(actor, "slot_out", "next slot to perform"),
          pvalues("decisions", "waiting for an earlier slot", table(`${actor} decisions`), changeIn(`${actor} decisions`)),
        ],
      ];
    case "gateway":
      return ["Talks to the clients, and passes their commands to a replica."];
    default:
      return table("entries").has(actor)
        ? ["The role reports these entries in its function describe.", entriesOf(actor)]
        : ["This actor has no variables of the paper."];
  }
}

function slotHistory(slot) {
  const entries = new Map();
  const note = (frame, key, text) => {
    if (!entries.has(key)) entries.set(key, { frame, text, nodes: new Set() });
    entries.get(key).nodes.add(nodeOf(frame.to));
  };
  const who = (noun, nodes, one, several) =>
    `${noun}${nodes.size > 1 ? "s" : ""} ${list([...nodes].sort())} ${nodes.size > 1 ? several : one}`;
  let value;
  for (let i = 0; i <= present().index; i++) {
    const frame = frames[i],
      [frameSlot] = frame.slots ?? [];
    if (frame.kind === "chosen" && frameSlot === slot)
      note(frame, `chosen ${i}`, () => html`<b>Chosen under ${chip(frame.ballot)}.</b>`);
    if (frame.kind === "p1b" && children.has(frame.to) && frame.slots?.includes(slot))
      note(frame, `found ${frame.ballot}`, () => html`The scout of ${chip(frame.ballot)} finds a vote.`);
    for (const { table: name, key, is, was } of frame.changes) {
      if (name === "children" && !was && is.slot === slot) {
        value = is.value;
        note(frame, key, () => html`Leader ${is.node} proposes <code>${hashOf(is.value)}</code> under ${chip(is.ballot)}.`);
      } else if (key === "slot_out" && was && was <= slot && slot < is) {
        note(frame, "performed", (nodes) => `${who("Replica", nodes, "performs", "perform")} it.`);
      } else if (is && Number(key) === slot && name.endsWith(" accepted")) {
        note(frame, `${is.durable} ${is.ballot}`, (nodes) =>
          is.durable
            ? html`${who("Acceptor", nodes, "has", "have")} the vote under ${chip(is.ballot)} on disk.`
            : html`${who("Acceptor", nodes, "accepts", "accept")} <code>${hashOf(is.value)}</code> under ${chip(is.ballot)}.`,
        );
      }
    }
  }
  value = table("chosen").get(String(slot))?.value ?? value;
  const historyRow = ({ frame, text, nodes }) => html`
    <dt data-step="${frame.index}">${seconds(frame.t)}<dd data-step="${frame.index}">${text(nodes)}`;
  return [
    value
      ? html`Value <code>${hashOf(value)}</code>: ${isolated(textOfSlot(slot, value))}`
      : "No proposal for this slot is recorded up to this step.",
    html`<dl class="history">${[...entries.values()].map(historyRow)}</dl>`,
  ];
}

/** Returns a sentence on the selected slot or actor, and the markup below that sentence. */
function contentOf(selected) {
  if (roleOf(selected) === "slot") return slotHistory(Number(nodeOf(selected)));
  return children.has(selected) ? child(selected) : role(selected);
}

function headingOf(selected) {
  const known = children.get(selected);
  if (known) return `${known.role} of leader ${known.node}`;
  return nodeOf(selected) === "client" ? "client" : selected;
}

export function inspector(selected, isPinned) {
  const [purpose, body] = contentOf(selected);
  const closeOrHint = isPinned ? html`<button data-select="">Close ✕</button>` : html`<span>follows the present step</span>`;
  return html`<h2>${capital(headingOf(selected))} ${closeOrHint}</h2><p>${purpose}</p>${body}`;
}
