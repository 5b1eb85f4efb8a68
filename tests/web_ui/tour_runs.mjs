// Makes the five runs of the tour with the real programs, and keeps the events that the tour shows.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { freePorts, redis, run, startDev } from "./browser.mjs";

const [blue, orange] = ["SET color blue", "SET color orange"],
  longWaitUs = 250_000;

/** Each replica is a cluster of its own, so no consensus connects them. The scripts take the place of the network. */
async function withoutConsensus(...scripts) {
  const first = await freePorts(),
    ports = { a: first, b: first + 5 };
  const stores = await Promise.all(Object.values(ports).map((port) => startDev(port, "--nodes=1")));
  const send = (client, command) => ({ kind: "sends", client, command, replicas: Object.keys(ports) });
  const deliver = (replica, command) => {
    assert.equal(redis(ports[replica] + 1, ...command.split(" ")), "OK");
    return { kind: "performs", replica, command, state: `color = ${redis(ports[replica] + 1, "GET", "color")}` };
  };
  try {
    return scripts.map((script) => {
      for (const port of Object.values(ports)) redis(port + 1, "DEL", "color");
      return { events: script(send, deliver) };
    });
  } finally {
    await Promise.all(stores.map((store) => store.stop()));
  }
}

const nodeOf = (actor) => actor.split(" ")[1];
const commandIn = (text) => [blue, orange].find((command) => text?.includes(command));

function* eventsOf({ kind, text, sender, to, node, slots, voters, lost, changes = [], events = [], cause }, earlier, frames) {
  const command = commandIn(kind === "client receives" ? frames.find(({ n }) => n === cause).text : text),
    sent = earlier.find((x) => x.kind === "sends" && x.command === command);
  if (kind === "client sends" && command) yield { kind: "sends", client: command === blue ? 1 : 2, command, replicas: [node] };
  if (kind === "client receives" && command)
    yield { kind: "replies", client: sent.client, replica: sent.replicas[0], reply: text };
  if (kind === "propose" && command)
    yield { kind: "proposes", replica: nodeOf(sender), node: nodeOf(to), slot: slots[0], command, lost };
  if (kind === "chosen" && command) yield { kind, slot: slots[0], command, voters };
  if (kind === "node stops" || kind === "node starts") yield { kind: kind === "node stops" ? "stops" : "restarts", node };
  for (const [table, key, value] of changes) {
    if (value?.durable && commandIn(value.value))
      yield { kind: "votes", node: nodeOf(table), slot: Number(key), command: commandIn(value.value) };
    if (key === "mode" && ["candidate", "active"].includes(value))
      yield { kind: value === "active" ? "leads" : "campaigns", node: nodeOf(table) };
    if (key === "mode" && value === "passive" && earlier.some((x) => x.kind === "campaigns" && x.node === nodeOf(table))) {
      const winningBallot = events.find(({ subject }) => subject === "passive").fields.by;
      yield { kind: "loses", node: nodeOf(table), winner: winningBallot.replace(/^\d+/, "") };
    }
    if (key === "values")
      yield { kind: "performs", replica: nodeOf(table), slot: slots[0], command, state: value[0].join(" = ") };
  }
}

function simulated(scenario) {
  assert.equal(run("synod-sim", `--scenario=${scenario}`, "--seed=1", `--export=${scenario}.html`).status, 0);
  const { frames } = JSON.parse(readFileSync(`${scenario}.html`, "utf8").match(/id="recording">(.*?)<\/script>/s)[1]);
  const [start, end] = ["script", "end"].map((name) => frames.findLastIndex(({ kind }) => kind === name));
  const before = frames.slice(0, start).flatMap(({ changes }) => changes ?? []),
    events = [];
  const commandSlots = frames.filter(({ kind, text }) => kind === "chosen" && commandIn(text)).map(({ slots }) => slots[0]);
  let latestUs;
  for (const frame of frames.slice(start, end))
    for (const event of eventsOf(frame, events, frames)) {
      if (event.slot) event.slot = 1 + commandSlots.filter((slot) => slot < event.slot).length; // Omits the slots of sessions.
      if (events.some((other) => JSON.stringify(other) === JSON.stringify(event))) continue; // Timers repeat proposals.
      if (events.at(-1)?.kind === "votes" && frame.t - latestUs > longWaitUs)
        events.push({ kind: "waits", slot: events.at(-1).slot, us: Math.round((frame.t - latestUs) / 1e5) * 1e5 });
      events.push(event);
      latestUs = frame.t;
    }
  return {
    scenario,
    nodes: before.findLast(([table]) => table === "cluster")[2],
    leader: nodeOf(before.findLast(([, , value]) => value === "active")[0]),
    events,
  };
}

/** Returns the text of apps/web_ui/static/tour_runs.js. */
export async function recordTour() {
  const runs = [
    ...(await withoutConsensus(
      (send, deliver) => [
        send(1, blue),
        deliver("a", blue),
        deliver("b", blue),
        send(1, orange),
        deliver("b", orange),
        deliver("a", orange),
      ],
      (send, deliver) => [
        send(1, blue),
        send(2, orange),
        deliver("a", blue),
        deliver("b", orange),
        deliver("a", orange),
        deliver("b", blue),
      ],
    )),
    ...["tour-two-clients", "tour-leader-fails", "tour-majority-fails"].map(simulated),
  ];
  return `// Recorded by tests/web_ui/tour_runs.mjs. To renew this file: SYNOD_RENEW_TOUR=1 tests/run web-ui
export const runs = [\n${runs.map((each) => JSON.stringify(each).replaceAll('{"kind"', '\n  {"kind"')).join(",\n")}\n];\n`;
}
