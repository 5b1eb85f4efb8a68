// Uses the pages of synod-dev in Chromium, as a person would.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import {
  assertAccessible,
  assertLegible,
  awaitHeadline,
  awaitText,
  choose,
  freePorts,
  headline,
  playUntil,
  pressUntil,
  redis,
  run,
  sendCommand,
  start,
  startDev,
  stepTime,
  withDev,
  withPage,
} from "./browser.mjs";

/** Presses Live until the text of an element matches. */
const awaitLive = (page, id, expected) =>
  page.waitForFunction(
    ([name, pattern]) =>
      document.getElementById("live").click() ?? RegExp(pattern).test(document.getElementById(name).textContent),
    [id, expected.source],
    { polling: 100 },
  );

test("synod-dev opens on its first election, and follows commands to their replies", () =>
  withDev("dev", async (page, port) => {
    assert.match(await headline(page), /wins the election/);
    await page.screenshot({ path: "dev-opening.png" });
    assert.doesNotMatch(await page.textContent("#diagram"), /request|decide again|open/);
    assert.equal(redis(port + 2, "SET", "greeting", "<i>hello</i>"), "OK");
    for (const expected of [
      /receives SET greeting <i>hello<\/i>/,
      /is chosen/,
      /completes a majority/,
      /answers gateway b with OK/,
    ])
      await playUntil(page, expected);
    assert.match(await page.textContent("#slots"), /\d: SET greeting <i[^]*greeting = <i>hello<\/i>/);
    await assertAccessible(page);
    await sendCommand(page, "c", "GET greeting");
    await awaitHeadline(page, /sends GET greeting/);
    await playUntil(page, /GET greeting returns “<i>hello<\/i>”/);
    await page.goto(new URL("/", page.url()).href); // After a write, the web UI opens on the present.
    await awaitText(page, "#slots", /greeting = <i>hello/);
  }));

test("a replica shows the values of the latest keys, short and printable", () =>
  withDev("dev-values", async (page, port) => {
    await page.click('#cluster [data-select="replica a"]');
    for (const [command, expected] of [
      [["MSET", "x", "1", "long", `\t${"v".repeat(999)}`], /x = 1\s*long = \\x09v{36}…/],
      [["INCR", "x"], /x = 2\s*long/],
      [["-n", "2", "ZADD", "z", "1", "m"], /z in database 2 = \(zset of 1\)/],
      [
        ["EVAL", "redis.call('RPUSH', KEYS[1], 1, 2)", "1", "jobs", "other"],
        /commands\s*jobs = \(list of 2\)\s*z in.*x = 2\s*slot_in/,
      ],
      [["FLUSHALL"], /jobs = \(nil\)/],
    ]) {
      redis(port + 1, ...command);
      await awaitLive(page, "inspector", expected);
    }
    await assertLegible(page, 1);
  }));

test("commands are shown without the gateway's prefixes", () =>
  withDev("dev-prefixes", async (page, port) => {
    for (const [command, expected] of [
      ["-n 2 SET k v", /slot \d+: SET k v in database 2/],
      ["BZPOPMIN z 0.01", /slot \d+: BZPOPMIN z 0.01/],
      ["BLPOP jobs 0.01", /jobs = \(nil\)[^]*slot \d+: BLPOP jobs 0.01/],
      ["CONFIG SET synod-receipt-keys q", /slot \d+: CONFIG set synod/],
    ]) {
      redis(port + 1, ...command.split(" "));
      await awaitLive(page, "slots", expected);
      assert.doesNotMatch(await page.textContent("body"), /(gateway|config)\|/);
    }
  }));

test("a click stops the leader, the application fails over, and another click starts the node", () =>
  withDev(
    "dev-failover",
    async (page, port) => {
      const leader = await page.textContent(".node.leads b"),
        index = "abc".indexOf(leader);
      const [own, other, third] = [0, 1, 2].map((i) => port + 1 + ((index + i) % 3));
      await page.getByRole("button", { name: `Stop node ${leader}` }).click();
      await awaitHeadline(page, /is stopped while it leads/);
      await page.keyboard.press(" "); // The cluster goes on while the web UI pauses.
      assert.notEqual(run("redis-cli", "-p", own, "PING").status, 0);
      assert.equal(redis(other, "INCR", "n"), "1");
      await page.click("[data-tab=health]");
      await awaitHeadline(page, /cannot lose another node/);
      await page.screenshot({ path: "dev-health.png" });
      await assertAccessible(page);
      await choose(page, "Commands and faults", `[data-act="stop:${"abc"[third - port - 1]}:"]`);
      await awaitHeadline(page, /cannot serve/);
      for (const stopped of [own, third]) {
        await choose(page, "Commands and faults", `[data-act="start:${"abc"[stopped - port - 1]}:"]`);
        await awaitText(page, `tr:has(td:text-is("${"abc"[stopped - port - 1]}"))`, "✓ ready");
      }
      await awaitHeadline(page, /is healthy/);
      assert.equal(redis(own, "INCR", "n"), "2");
    },
    { colorScheme: "dark" },
  ));

test("under load, the web UI gets windows and says what it omits", (context) =>
  withDev("dev-load", async (page, port) => {
    const load = await start("redis-benchmark", ["-p", port + 1, "-t", "set", "-n", "20000000", "-c", "20"], /SET/);
    try {
      await page.locator('.pin:has-text("frames omitted")').nth(2).waitFor();
      await page.locator('.pin:has-text("frames omitted")').first().dispatchEvent("pointerdown");
      assert.match(await headline(page), /The frames omit .*, in which \d+ slots were performed/);
      await pressUntil(page, "ArrowRight", /is chosen/);
      context.diagnostic(`a step takes ${await stepTime(page, { key: "ArrowRight" })} ms during redis-benchmark (median of 40)`);
      await page.screenshot({ path: "dev-load-protocol.png" });
      await page.click("[data-tab=health]");
      await awaitText(page, "#curves .figure", /^\d[\d.]*k?$/);
    } finally {
      await load.stop();
    }
  }));

test("the verdict counts roles on separate nodes, which may have long names", async () => {
  const port = await freePorts(),
    roles = {
      "1-east": "replica leader gateway",
      "2-west-of-town": "replica leader",
      x: "acceptor",
      y: "acceptor",
      z: "acceptor",
    };
  writeFileSync(
    "roles.conf",
    `cluster = "test"\n${Object.entries(roles)
      .map(
        ([name, own], i) => `[[node]]\nname = "${name}"
address = "127.0.0.1:${port + 2 + i}"\nroles = ${JSON.stringify(own.split(" "))}\n${i === 0 ? `resp = "127.0.0.1:${port + 1}"` : ""}\n`,
      )
      .join("")}`,
  );
  const dev = await start("synod-dev", ["--config-file=roles.conf"], /at work: (\S+)[^]*Ctrl-C/);
  assert.equal(redis(port + 1, "SET", "key", "value"), "OK");
  await withPage("roles", `${dev.match[1]}/`, async (page) => {
    await pressUntil(page, "ArrowLeft", /a majority has promised \d+\/[12]-/);
    await pressUntil(page, "ArrowRight", /performs/);
    await page.screenshot({ path: "roles-protocol.png" });
    await page.click("[data-tab=health]");
    for (const [node, verdict] of [
      ["2-west-of-town", /cannot lose another node/],
      ["1-east", /No node with a replica answers/],
    ]) {
      await choose(page, "Commands and faults", `[data-act="stop:${node}:"]`);
      await awaitHeadline(page, verdict);
    }
  }).finally(dev.stop);
});

test("the web UI shows a lost connection, and then the next process", async () => {
  const port = await freePorts(),
    first = await startDev(port);
  let second;
  await withPage("dev-restart", `${first.match[1]}/`, async (page) => {
    await first.stop();
    await awaitText(page, "#notice", "connection is lost");
    second = await startDev(port, "--nodes=1");
    await awaitText(page, "#cluster", "Acceptor a runs");
    assert.equal(await page.textContent("#notice"), "");
  }).finally(() => Promise.all([first.stop(), second?.stop()]));
});
