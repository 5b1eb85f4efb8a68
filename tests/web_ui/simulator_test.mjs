// Uses synod-sim --view in Chromium, as a person would.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertAccessible,
  awaitHeadline,
  awaitText,
  choose,
  freePorts,
  headline,
  playUntil,
  pressUntil,
  run,
  sendCommand,
  start,
  withPage,
} from "./browser.mjs";

const serve = (port, program = "synod-sim", options = []) =>
  start(program, [...options, "--view", `--http-port=${port}`], /http:\S+/);

async function withView(name, fragment, use, ...program) {
  const server = await serve(0, ...program);
  await withPage(name, `${server.match[0]}/${fragment}`, use).finally(async () => assert.equal(await server.stop(), 0));
}

async function act(page, action, expected) {
  await choose(page, "Commands and faults", `[data-act^="${action}"]`);
  await awaitHeadline(page, expected);
}

test("a write waits while two nodes are frozen, and is chosen when one resumes", () =>
  withView("sandbox", "", async (page) => {
    await act(page, "freeze:b", /Node b freezes/);
    await act(page, "freeze:c", /Node c freezes/);
    await sendCommand(page, "a", "SET <b>key</b> value");
    await awaitHeadline(page, "sends SET <b>key</b> value");
    await pressUntil(page, "ArrowRight", /^Slot \d+ has 1 of 2 votes; b and c are frozen\.$/);
    await page.click("[data-tab=health]");
    await pressUntil(page, "ArrowRight", /cannot serve/);
    assert.match(await page.innerText(".problems"), /not-reached[^]*Node b .* is unreachable[^]*Check the node's process/);
    await page.screenshot({ path: "sandbox-health.png" });
    await page.click("[data-tab=protocol]");
    await act(page, "resume:c", /Node c resumes/);
    await pressUntil(page, "ArrowRight", /returns OK/);
  }));

test("the story distinguishes values from errors, and shortens commands", () =>
  withView("replies", "", async (page) => {
    for (const [command, expected] of [
      ["ECHO ERROR", /returns ERROR\.$/],
      ["LPUSH started x", /returns the error WRONGTYPE/],
      ['ECHO ""', /returns an empty string/],
      [`GET ${"é".repeat(50)}`, /^GET .{36}… returns \(nil\)/],
    ]) {
      await sendCommand(page, "a", command);
      await awaitHeadline(page, /sends .{1,41} to node/);
      await pressUntil(page, "ArrowRight", expected);
    }
  }));

test("the viewer kills and restarts a node, cuts a link and slows a disk", () =>
  withView("faults", "#scenario=sandbox&nodes=5", async (page) => {
    await act(page, "kill:a", /Node a is killed while it leads/);
    await pressUntil(page, "Shift+ArrowRight", /wins the election/);
    await act(page, "wait", /has run up to here/);
    await act(page, "start:a", /Node a restarts/);
    await act(page, "cut:d:e", /link between d and e is cut/);
    for (const node of "abc") await act(page, `slow:${node}`, RegExp(`disk of node ${node} becomes slow`));
    await sendCommand(page, "b", "MGET a b");
    await awaitHeadline(page, /sends MGET/);
    await pressUntil(page, "ArrowRight", /returns \(nil\), \(nil\)/);
    await sendCommand(page, "b", "INCR n");
    await awaitHeadline(page, /sends INCR/);
    const before = parseFloat(await page.textContent("#position b"));
    await pressUntil(page, "ArrowRight", /returns 1/);
    assert.ok(parseFloat(await page.textContent("#position b")) - before >= 0.2);
    assert.ok(
      await page.evaluate(
        () => document.getElementById("protocol").scrollHeight <= document.getElementById("protocol").clientHeight,
      ),
    );
  }));

test("dropping a message starts a branch, which has an address of its own", () =>
  withView("branch", "#scenario=first-write", async (page) => {
    await pressUntil(page, "ArrowRight", /Acceptor [bc] accepts slot/);
    const time = await page.textContent("#position b");
    await act(page, "drop", /“p2a” .* is lost/);
    assert.equal(await page.textContent("#position b"), time);
    await page.waitForURL(/frame=.*do=/);
    await withPage("branch-shared", page.url(), async (other) => assert.equal(await headline(other), await headline(page)));
    await pressUntil(page, "ArrowRight", /returns OK/);
    await pressUntil(page, "Shift+ArrowLeft", /sends SET greeting/);
    await act(page, "kill:c", /Node c is killed/);
    await page.getByRole("button", { name: "Commands and faults" }).click();
    assert.deepEqual(await page.locator("#faults nav a").allInnerTexts(), ["Without your actions", "Drop a message", "Kill c"]);
    await page.screenshot({ path: "branches.png" });
    await page.getByRole("link", { name: "Drop a message" }).click();
    await awaitHeadline(page, /is lost/);
  }));

test("a slot's history names the ballot that chose it first", () =>
  withView("first-ballot", "#scenario=chosen-value-stays-chosen", async (page) => {
    await pressUntil(page, "ArrowRight", /is chosen/);
    await page.keyboard.press("s");
    await pressUntil(page, "ArrowRight", /decided, with the value that was chosen before/);
    assert.match(await page.innerText("#inspector"), /Chosen under 0a[^]*finds a vote[^]*proposes #\w+ under 1/);
  }));

test("the menu offers the stories", () =>
  withView("menu", "", async (page) => {
    for (const [title, ...expected] of [
      ["A first write", /is chosen/],
      ["Duelling leaders", /starts an election/, /starts an election/, /refuses ballot/, /preempted|passive/],
      ["A value survives", /loses its power/, /wins/, /is chosen/],
      ["A replica catches up", /restarts/, /performs slots/],
      ["Two replicas propose", /proposes APPEND word \w+ for slot 5\.$/, /for slot 5 too/, /for slot 6/],
    ]) {
      await choose(page, "Scenarios", `a:has-text("${title}")`);
      await awaitText(page, "#source", title);
      await page.keyboard.press(" ");
      await playUntil(page, expected.shift());
      for (const step of expected) await pressUntil(page, "ArrowRight", step);
    }
    await choose(page, "Scenarios", 'a:has-text("A membership change")');
    await awaitText(page, "#source", "A membership change");
    await pressUntil(page, "Shift+ArrowRight", /operator runs synod-ctl apply d/);
    for (const step of [/proposes configuration 1/, /d is a member/]) await pressUntil(page, "ArrowRight", step);
    await page.getByRole("button", { name: "Scenarios" }).click();
  }));

test("each mutant breaks its invariant, and the real role does not", () =>
  withView("mutants", "", async (page) => {
    for (const [mutant, invariant] of [
      ["forgets-ballot", "A1"],
      ["commander-minority", "R1"],
      ["ignores-adopted", "C2"],
    ]) {
      await choose(page, "Try to break it", `[title="Show ${mutant}"]`);
      await awaitHeadline(page, `“${invariant}” fails`);
      await page.screenshot({ path: `${mutant}.png` });
      await choose(page, "Try to break it", `[title="Switch ${mutant}"]`);
      await awaitText(page, "#verdict", "No invariant is broken");
    }
    await page.getByRole("button", { name: "Try to break it" }).click();
    await assertAccessible(page);
  }));

test("a pending change of the address does not undo a click on a link", () =>
  withView("late-address", "#scenario=first-write", async (page) => {
    await page.evaluate(() => {
      const realTimeout = window.setTimeout,
        pending = [];
      window.setTimeout = (work) => pending.push(work) && 0;
      dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight" }));
      window.setTimeout = realTimeout;
      location.hash = "scenario=value-survives-its-leader"; // The browser reports this later, so a timer can run first.
      pending.forEach((work) => work());
    });
    await awaitText(page, "#source", "A value survives");
  }));

test("an address cannot select a slot without a number", () =>
  withView("wrong-slot", "#select=slot+a", async (page) => {
    assert.match(await page.textContent("#inspector h2"), /follows the present step/);
  }));

test("a failing seed opens at its failure", () => {
  const mutant = ["--run", "forgets-ballot"];
  const options = run("find-mutants", ...mutant, "--seed=1", "--runs=50")
    .stdout.match(/To repeat it: +synod-sim (.*)/)[1]
    .split(" ");
  return withView("seed", "", async (page) => assert.match(await headline(page), /“A1” fails/), "find-mutants", [
    ...mutant,
    ...options,
  ]);
});

test("a wrong address and a lost connection are shown, and the web UI recovers", async () => {
  const port = await freePorts(),
    first = await serve(port);
  let second;
  await withPage("lost", `${first.match[0]}/`, async (page) => {
    await page.goto(`${first.match[0]}/#scenario=nothing`);
    await awaitText(page, "#notice", "no scenario 'nothing'");
    await first.stop();
    await choose(page, "Scenarios", 'a:has-text("A first write")');
    await awaitText(page, "#notice", "connection is lost");
    second = await serve(port);
    await awaitHeadline(page, /A write takes less than/);
  }).finally(() => Promise.all([first.stop(), second?.stop()]));
});
