// The web UI follows a running synod-dev.
import assert from "node:assert/strict";
import { test } from "node:test";
import { awaitHeadline, awaitText, playUntil, redis, sendCommand, start, withDev } from "./browser.mjs";

const isLive = async (page) => (await page.getAttribute("#live", "aria-pressed")) === "true";
const awaitFrame = (page, kind) =>
  page.evaluate(async (wanted) => {
    const { frames } = await import("./recording.js");
    while (!frames.some((frame) => frame.kind === wanted)) await new Promise((done) => setTimeout(done, 50));
  }, kind);

test("commands that arrive during a playback are played in turn, and Live stays on", () =>
  withDev("live-queue", async (page, port) => {
    redis(port + 1, "SET", "greeting", "hello");
    await awaitHeadline(page, /receives SET greeting/);
    redis(port + 2, "GET", "greeting");
    redis(port + 3, "INCR", "visits");
    const played = await playUntil(page, /answers gateway c with 1/);
    assert.match(played.join("\n"), /with OK[^]*receives GET greeting[^]*with “hello”[^]*receives INCR visits[^]*is chosen/);
    assert.ok(await isLive(page));
  }));

test("a catch-up is one step for each role", () =>
  withDev("live-catch-up", async (page, port) => {
    const node = (await page.textContent(".node.leads b")) === "c" ? "b" : "c";
    await page.getByRole("button", { name: `Stop node ${node}` }).click();
    await awaitHeadline(page, /is stopped/);
    redis(port + 1, "-r", "200", "INCR", "n");
    await playUntil(page, /with 200/);
    await page.getByRole("button", { name: `Start node ${node}` }).click();
    await playUntil(page, /restarts/);
    await awaitFrame(page, "keep");
    await sendCommand(page, node, "GET n");
    await playUntil(page, /returns “200”/);
    const steps = await page.evaluate(async () => {
      const { frames, moveTo } = await import("./recording.js"),
        { story } = await import("./story.js"),
        restart = frames.findLastIndex(({ kind }) => kind === "node starts");
      return frames.filter(({ index, layer }) => index > restart && !layer).map(({ index }) => moveTo(index) ?? story().text);
    });
    assert.ok(steps.length < 30, steps.join("\n"));
    assert.match(steps.join(), RegExp(`Acceptor ${node} catches up`));
    assert.match(steps.join(), RegExp(`Replica ${node} performs slots \\d+ to \\d+`));
  }));

for (const [command, reply] of [
  ["incr text", /^incr text returns the error ERR\.$/],
  ["INCR counter:__rand_int__", /^INCR counter:__rand_int__ returns \d+\.$/], // The other clients send the same text.
])
  test(`during a benchmark, the web UI follows the viewer's own ${command}`, () =>
    withDev("live-own-command", async (page, port) => {
      redis(port + 1, "SET", "text", "words");
      const load = await start("redis-benchmark", ["-p", port + 1, "-t", "incr", "-n", "20000000", "-c", "20"], /INCR/);
      try {
        await awaitFrame(page, "gap");
        await sendCommand(page, "a", command);
        await playUntil(page, RegExp(`A client sends ${command}`));
        const played = (await playUntil(page, reply)).join("\n"),
          [, slot] = played.match(RegExp(`proposes ${command}.* for slot (\\d+)`));
        assert.deepEqual([...new Set(played.match(/(?<=slot )\d+/gi))], [slot], played);
        assert.match(played, /is chosen[^]*answers/);
        for (const [, answered] of played.matchAll(/answers gateway a with (.*)/g)) assert.ok(played.endsWith(answered), played);
        assert.equal(await isLive(page), false, "the view stays at the reply");
      } finally {
        await load.stop();
      }
    }));

test("a blocking command of the viewer holds up no other command", () =>
  withDev("live-blocking", async (page, port) => {
    await sendCommand(page, "a", "BLPOP jobs 0");
    await playUntil(page, /answers an attempt of BLPOP jobs 0/);
    await page.waitForTimeout(1500); // The command now counts as one that waits.
    redis(port + 1, "-r", "30", "INCR", "n");
    await playUntil(page, /answers gateway a with 30/);
    await sendCommand(page, "b", "RPUSH jobs x");
    await playUntil(page, /BLPOP jobs 0 returns jobs, x/);
  }));

test("the playback waits while the panel is open, and a command from the health view shows its reply", () =>
  withDev("live-panel", async (page, port) => {
    redis(port + 1, "SET", "k", "v");
    await awaitHeadline(page, /receives SET k v/);
    await page.getByRole("button", { name: "Commands and faults" }).click();
    assert.equal(await page.locator("#play.playing").count(), 0);
    await page.keyboard.press("Escape");
    await playUntil(page, /with OK/);
    await page.click("[data-tab=health]");
    await sendCommand(page, "b", "INCR k");
    await awaitText(page, "#notice", "INCR k returns the error ERR. Value is not an integer");
  }));
