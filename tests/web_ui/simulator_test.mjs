// Uses synod-sim --view in Chromium, as a person would.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  act,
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
  withView,
} from "./browser.mjs";

const serve = (port) => start("synod-sim", ["--view", `--http-port=${port}`], /http:\S+/);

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

test("the viewer kills and restarts a node, cuts a link and slows a disk", () =>
  withView("faults", "#scenario=sandbox&nodes=5", async (page) => {
    await page.getByRole("button", { name: "Kill node a" }).click();
    await awaitHeadline(page, /Node a is killed while it leads/);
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
      [
        "Two replicas propose",
        /proposes APPEND word \w+ for slot \d+\.$/,
        /APPEND word \w+ for slot \d+ too/,
        /APPEND word \w+ for slot \d+\.$/,
      ],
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

test("dropping a message that has waited at a frozen node changes no earlier step", () =>
  withView("frozen-drop", "", async (page) => {
    const earlierSteps = () =>
      page.evaluate(async () => {
        const { frames, present } = await import("./recording.js");
        return frames.slice(0, present().index).map(({ kind, t, to, text }) => [kind, t, to, text].join());
      });
    await act(page, "freeze:b", /Node b freezes/);
    await act(page, "freeze:c", /Node c freezes/);
    await sendCommand(page, "a", "SET k v");
    await pressUntil(page, "ArrowRight", /b and c are frozen/);
    await act(page, "resume:b", /Node b resumes/);
    await pressUntil(page, "ArrowRight", /Acceptor b accepts/);
    const before = await earlierSteps();
    await act(page, "drop", /“p2a” .* to acceptor b is lost/);
    assert.deepEqual((await earlierSteps()).slice(0, -1), before); // The last frame marks the branch.
    await pressUntil(page, "ArrowRight", /SET k v returns OK/);
  }));

test("the sidebar does not claim that a frozen leader works, and a dead node gets no command", () =>
  withView("frozen-leader", "", async (page) => {
    await act(page, "freeze:a", /Node a freezes/);
    assert.match(await page.textContent("#cluster"), /Node a leads, but is frozen/);
    await act(page, "kill:b", /Node b is killed/);
    await sendCommand(page, "b", "SET k v");
    await pressUntil(page, "ArrowRight", /SET k v is not sent: connection refused/);
  }));

test("a run says that it lacks the event of an action, and the viewer can act from there", () =>
  withView("missing-event", "#scenario=sandbox&do=node-stops.b.1:kill:a", async (page) => {
    assert.match(await page.innerText("#story"), /event before action 1 does not happen/);
    await act(page, "kill:c", /Node c is killed/);
  }));

test("opening the panel pauses the playback", () =>
  withView("aim", "", async (page) => {
    await sendCommand(page, "a", "SET k v");
    await playUntil(page, /accepts slot/);
    const aimed = await headline(page);
    await page.getByRole("button", { name: "Commands and faults" }).click();
    await page.evaluate(() => window.playStep?.());
    await page.locator('#actions [data-act^="kill:a"]').click();
    await awaitHeadline(page, /Node a is killed/);
    await page.keyboard.press("ArrowLeft");
    assert.equal(await headline(page), aimed);
    await page.keyboard.press("ArrowRight");
    await page.getByRole("button", { name: "Commands and faults" }).click();
    assert.equal(await page.inputValue("#command select"), "b", "the form offers a node that runs");
  }));

test("a pinned scout keeps its variables after its end, and on a branch", () =>
  withView("pinned", "#scenario=value-survives-its-leader", async (page) => {
    await pressUntil(page, "Shift+ArrowRight", /wins the election/);
    await page.locator('#diagram [data-select^="scout"] text').last().click();
    const variables = /Scout of leader[^]*It has ended[^]*waitfor[^]*pvalues[^]*0a\s*, \d+, #/;
    assert.match(await page.innerText("#inspector"), variables);
    await act(page, "start:a", /Node a restarts/);
    assert.match(await page.innerText("#inspector"), variables);
  }));

test("a command from the health view shows its reply", () =>
  withView("health-reply", "#tab=health", async (page) => {
    await sendCommand(page, "b", "GET started");
    await awaitText(page, "#notice", "GET started returns “yes”.");
  }));

test("the address of a random run names its seed and its options", () =>
  withView(
    "random",
    "",
    async (page) => {
      await page.waitForURL(/seed=7&clients=2&virtual-seconds=2&frame=/);
      assert.equal(await page.title(), "A random run with seed 7 – Synod");
      await withView("random-shared", new URL(page.url()).hash, async (other) => {
        for (const part of ["#story", "#position", "#slots"])
          assert.equal(await other.innerText(part), await page.innerText(part));
      });
    },
    { words: ["--seed=7", "--clients=2", "--virtual-seconds=2"] },
  ));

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
  return withView("seed", "", async (page) => assert.match(await headline(page), /“A1” fails/), {
    program: "find-mutants",
    words: [...mutant, ...options],
  });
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
