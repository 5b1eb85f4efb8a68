// Checks the sentences of each step of each scenario, with and without each bug, against the state that the server has recorded.
// This file adds up the frames by itself, so it shares no conclusion with the web UI.
import assert from "node:assert/strict";
import { test } from "node:test";
import { withView } from "./browser.mjs";

const namesIn = (text) => text.split(/, | and /);
const nodeOf = (actor) => actor.split(" ")[1];

/** The recorded state after a frame, and the messages up to it. */
class State {
  tables = new Map();
  past = [];
  commanders = new Map(); // also those that have ended

  add(frame) {
    this.frame = frame;
    this.modeBefore = this.table(`leader ${frame.node}`).get("mode");
    this.past.push(frame);
    for (const [table, key, value] of frame.changes ?? []) {
      if (value === null) this.table(table).delete(key);
      else this.table(table).set(key, value);
      if (table === "children" && value?.slot) this.commanders.set(key, value);
    }
  }

  table = (name) => this.tables.getOrInsert(name, new Map());
  vote = (node, slot) => this.table(`acceptor ${node} accepted`).get(String(slot));
  chosen = (slot) => this.table("chosen").get(String(slot));
  has = (status, nodes) => namesIn(nodes).every((node) => this.table("nodes").get(node) === status);
  commander = () => this.commanders.get(this.frame.to);
  slot = () => this.commander()?.slot ?? this.frame.slots[0];
  ofSlot = (slot) => [...this.commanders.values()].filter((commander) => commander.slot === Number(slot));
  isMajority = (
    count,
    acceptors = this.table("cluster").get("acceptors") ??
      [...this.table("roles")].filter(([, roles]) => roles.includes("acceptor")),
  ) => 2 * count > acceptors.length;
  /** Returns the acceptors' messages that have reached a leader. */
  answers = (kind, ballot) =>
    this.past.filter((x) => x.kind === kind && x.ballot === ballot && !x.lost && x.sender?.startsWith("acceptor"));
  /** Returns the senders of the votes that the present step's commander has got from its leader, with repetitions. */
  voters = () => {
    const causes = this.past.filter(({ kind, to }) => kind === "vote" && to === this.frame.to).map(({ cause }) => cause);
    return this.answers("p2b", this.commander().ballot)
      .filter(({ n }) => causes.includes(n))
      .map(({ sender }) => nodeOf(sender));
  };
  /** Returns whether a slot has a commander with another value than the chosen one, and a higher round. */
  hasSecondValue = (slot) =>
    this.ofSlot(slot).some(
      ({ value, ballot }) =>
        this.chosen(slot) && value !== this.chosen(slot).value && parseInt(ballot) > parseInt(this.chosen(slot).ballot),
    );
}

/** Each pattern is a claim, and its function says whether the claim holds. */
const claims = [
  [/Acceptor (\w) accepts slot (\d+) under ballot (\w+)/, (s, node, slot, ballot) => s.vote(node, slot).ballot === ballot],
  [/Acceptor (\w) accepts slot (\d+).*only in memory/, (s, node, slot) => !s.vote(node, slot).durable],
  [
    /Acceptor (\w) accepts slot (\d+).*(?:chosen already|the same value)/,
    (s, node, slot) => s.vote(node, slot).value === s.chosen(slot).value,
  ],
  [/Acceptor (\w) has its vote for slot (\d+) on disk/, (s, node, slot) => s.vote(node, slot).durable],
  [/Acceptor (\w) promises ballot (\w+)/, (s, node, ballot) => s.table(`acceptor ${node}`).get("ballot_num") === ballot],
  [
    /refuses ballot (\d+)(\w).*the higher ballot (\d+)(\w)/,
    (s, round, node, higher, by) => higher - round > 0 || (higher === round && by > node),
  ],
  [
    /Slot (\d+) is chosen: acceptors? (.+?) ha(?:ve|s) its value on disk/,
    (s, slot, nodes) =>
      namesIn(nodes).every((node) => s.vote(node, slot).durable && s.vote(node, slot).value === s.chosen(slot).value) &&
      s.isMajority(new Set(namesIn(nodes)).size, s.ofSlot(slot).at(-1).acceptors),
  ],
  [
    /Slot (\d+) is chosen.*proposed this value first, under ballot (\w+)/,
    (s, slot, ballot) => s.ofSlot(slot).some((x) => x.ballot === ballot && x.value === s.chosen(slot).value),
  ],
  [
    /completes a majority|with the value that was chosen before/,
    (s) => s.isMajority(new Set(s.voters()).size, s.commander().acceptors) && s.chosen(s.slot()).value === s.commander().value,
  ],
  [/^The commander counts the vote of acceptor (\w) twice/, (s, node) => s.voters().filter((voter) => voter === node).length > 1],
  [/^The commander.*decides slot (\d+) with (\d) of/, (s, slot, count) => new Set(s.voters()).size === Number(count)],
  [/^The commander.*The value is not chosen/, (s) => !s.chosen(s.slot())],
  [
    /a majority has promised (\w+)/,
    (s, ballot) => s.isMajority(new Set(s.answers("p1b", ballot).map(({ sender }) => sender)).size),
  ],
  [/has promised (\w+)\. .*No acceptor reported a vote/, (s) => !s.past.some(({ to, slots }) => to === s.frame.sender && slots)],
  [
    /has promised (\w+)\. The scout found a vote for slot (\d+)/,
    (s, ballot, slot) => s.answers("p1b", ballot).some(({ slots }) => slots?.includes(Number(slot))),
  ],
  [
    /has promised (\w+)\. .* slot (\d+), but the leader ignores it/,
    (s, ballot, slot) => !s.ofSlot(slot).some((x) => x.ballot === ballot && x.value === s.ofSlot(slot)[0].value),
  ],
  [/Acceptor (\w) confirms its promise and reports its vote for slot (\d+)/, (s, node, slot) => s.vote(node, slot)],
  [/second value for slot (\d+)|slot (\d+) has two values/, (s, one, other) => s.hasSecondValue(one ?? other)],
  [
    /proposes .* for slot (\d+)\. The leader spawns a commander/,
    (s, slot) => s.frame.changes.some(([, , value]) => value?.slot === Number(slot)),
  ],
  [/proposes .* for slot (\d+) too/, (s, slot) => s.ofSlot(slot).length > 0],
  [
    /Replica (\w) performs slots? (?:\d+ to )?(\d+)/,
    (s, node, slot) => s.table(`replica ${node}`).get("slot_out") - slot === 1 && s.chosen(slot),
  ],
  [
    /^(?:Slot \d+|Ballot \w+) has (\d) of (\d)/,
    (s, count, needed) => count < needed && s.table("children").get(s.frame.to)?.answered.length !== Number(needed),
  ],
  [/; ((?:\w, )*\w(?: and \w)?) (?:is|are) (frozen|down)/, (s, nodes, status) => s.has(status, nodes)],
  [/is lost\. Node (\w) is down/, (s, node) => s.has("down", node)],
  [/from acceptor (\w) .* is lost.*The vote stays/, (s, node) => s.frame.slots.every((slot) => s.vote(node, slot).durable)],
  [/while it leads/, (s) => s.modeBefore === "active"],
  [
    / returns (the error )?/,
    (s, isError) => s.frame.kind !== "client receives" || Boolean(isError) === (s.frame.reply === "error"),
  ],
  [/Node (\w) leads, and puts/, (s, node) => s.table(`leader ${node}`).get("mode") === "active"],
  [
    /(\d) of (\d) acceptors runs?: (no|still a) majority/,
    (s, count, all, verdict) =>
      2 * count > all === (verdict !== "no") && [...s.table("nodes").values()].filter((x) => x === "up").length >= count,
  ],
];

/** Opens a run. Returns its frames as the server sends them, and the story and the sidebar's sentences of each. */
const read = (page, run) =>
  page.evaluate(async (wanted) => {
    const [{ simulate }, { add }, { frames, moveTo }, { story }, { cluster }] = await Promise.all(
      ["sources", "loading", "recording", "story", "cluster"].map((name) => import(`./${name}.js`)),
    );
    const result = await simulate({ ...wanted, actions: [] }, () => true),
      raw = JSON.stringify(result.frames);
    const textOf = (markup) => markup.replace(/<\/h1>|<br>/g, " ").replace(/<[^>]*>/g, "");
    add(result);
    const texts = frames.map(
      ({ index }) => moveTo(index) ?? [textOf(story().text), textOf(cluster("").text.match(/<p>.*?<\/p>/s)[0])],
    );
    return [raw, JSON.stringify(texts)];
  }, run);

function check(run, frames, texts, used) {
  const state = new State();
  let hasSecondValue = false;
  for (const [i, frame] of frames.entries()) {
    state.add(frame);
    const [story, sidebar] = texts[i],
      where = `${run.scenario} ${run.mutant ?? ""}, frame ${frame.n}: ${story} ${sidebar}`;
    for (const [pattern, holds] of claims)
      for (const match of [story, sidebar].map((text) => text.match(pattern)).filter(Boolean)) {
        assert.ok(holds(state, ...match.slice(1)), `${pattern} is false in ${where}`);
        used.add(pattern);
      }
    assert.doesNotMatch(where, /undefined|null|NaN|\[object|\\x/);
    if (!run.mutant) assert.doesNotMatch(story + sidebar, /bug|breaks|broken|twice, and/, where);
    if (
      !hasSecondValue &&
      (frame.changes ?? []).some(([table, , value]) => table === "children" && state.hasSecondValue(value?.slot))
    ) {
      assert.match(story, /breaks C2/, where);
      hasSecondValue = true;
    }
    if (hasSecondValue) assert.match(sidebar, /is broken/, where);
  }
}

test("each sentence of each scenario and each bug holds in the recorded state", () =>
  withView("sentences", "", async (page) => {
    const { scenarios, mutants } = await page.evaluate(async () => (await import("./sources.js")).source),
      used = new Set();
    for (const [scenario] of scenarios)
      for (const run of [{ scenario }, ...mutants.map(([mutant]) => ({ scenario, mutant }))])
        check(run, ...(await read(page, run)).map((text) => JSON.parse(text)), used);
    assert.deepEqual(
      claims.map(([pattern]) => pattern).filter((pattern) => !used.has(pattern)),
      [],
      "no step has made these claims",
    );
  }));
