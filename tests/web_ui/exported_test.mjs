// Uses exported pages in Chromium, as a person would.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import { assertLegible, headline, pressUntil, run, stepTime, withPage } from "./browser.mjs";

async function withExport(name, options, use, { program = "synod-sim", edit = (text) => text } = {}) {
  const file = resolve(`${name}.html`);
  assert.match(run(program, ...options, `--export=${file}`).stderr, /in a browser/);
  writeFileSync(file, edit(readFileSync(file, "utf8")));
  await withPage(name, `file://${file}`, use);
}

const scenario = (name) => [`--scenario=${name}`, "--seed=1"];

test("a write is accepted, durable, chosen, performed and answered", () =>
  withExport("write", scenario("first-write"), async (page) => {
    assert.equal(await page.title(), "A first write – Synod");
    for (const expected of [
      /sends SET greeting hello/,
      /proposes SET/,
      /accepts slot/,
      /on disk/,
      /is chosen/,
      /performs/,
      /returns OK/,
    ])
      await pressUntil(page, "ArrowRight", expected);
  }));

test("a forged p1b leads to a second chosen value, and to the broken invariant", () =>
  withExport(
    "forgery",
    ["sim", "secretive", ...scenario("chosen-value-stays-chosen")],
    async (page) => {
      for (const expected of [/C2/, /chosen a second time/, /breaks A5/, /breaks C2/, /forged p1b from acceptor/])
        await pressUntil(page, "ArrowLeft", expected);
    },
    { program: "experiments" },
  ));

test("a replica's value changes when it performs the slot", () =>
  withExport("values", scenario("first-write"), async (page) => {
    const holders = () => page.locator("#slots .values", { hasText: "greeting = hello" }).count();
    await pressUntil(page, "ArrowRight", /is chosen/);
    assert.match(await page.textContent("#slots .chosen.current"), /SET greeting hello/);
    assert.equal(await holders(), 0);
    await pressUntil(page, "ArrowRight", /performs/);
    assert.equal(await holders(), 1);
  }));

test("housekeeping is shown only on request, and no labels overlap", () =>
  withExport("labels", scenario("first-write"), async (page) => {
    await pressUntil(page, "Shift+ArrowLeft", /wins the election/);
    await pressUntil(page, "ArrowRight", /proposes/);
    assert.match(await headline(page), /proposes SET/);
    await page.getByLabel("Housekeeping").check();
    await pressUntil(page, "ArrowLeft", /proposes the opening of a session/);
    await assertLegible(page, 60);
  }));

test("a long heading of the inspector stays clear of the hint next to it", () =>
  withExport("heading", scenario("first-write"), async (page) => {
    await page.setViewportSize({ width: 1400, height: 800 });
    await pressUntil(page, "ArrowRight", /completes a majority/);
    assert.match(await page.textContent("#inspector h2"), /Commander of leader a/);
    const { titleLines, hint } = await page.locator("#inspector h2").evaluate((heading) => {
      const title = document.createRange();
      title.selectNode(heading.firstChild);
      return { titleLines: [...title.getClientRects()], hint: heading.lastElementChild.getBoundingClientRect() };
    });
    const [title] = titleLines;
    assert.equal(titleLines.length, 1, "the heading wraps");
    assert.ok(hint.top >= title.bottom || hint.left >= title.right + 8, "the hint touches the heading");
  }));

test("the web UI says why a write waits", () =>
  withExport("frozen", scenario("majority-freezes"), (page) =>
    pressUntil(page, "ArrowRight", /^Slot \d+ has 1 of 2 votes; b and c are frozen\.$/),
  ));

test("a slot's history names the ballot that chose it", () =>
  withExport("survives", scenario("value-survives-its-leader"), async (page) => {
    await pressUntil(page, "Shift+ArrowRight", /is chosen/);
    await page.click(`[data-select="slot ${(await headline(page)).match(/\d+/)}"]`);
    assert.match(await page.innerText("#inspector"), /SET value kept[^]*under 0a[^]*scout of 1\w finds[^]*Chosen under 1\w/);
  }));

test("going back restores the state, and the address restores the step", () =>
  withExport("back", scenario("replica-catches-up"), async (page) => {
    const picture = async () => (await page.innerHTML("aside")) + (await page.innerHTML("#slots")) + (await headline(page));
    const first = await picture();
    for (const button of ["forward", "back"]) for (let i = 0; i < 30; i++) await page.click(`[data-move="${button}"]`);
    assert.equal(await picture(), first);
    await pressUntil(page, "ArrowRight", /Replica c performs slots/);
    const [later, oldAddress] = [await picture(), page.url()];
    await page.waitForURL((address) => address.href !== oldAddress);
    await page.reload();
    await page.waitForSelector("h1");
    assert.equal(await picture(), later);
  }));

test("a failing run opens at its failure", () => {
  const mutant = ["--run", "forgets-ballot"];
  const options = run("find-mutants", ...mutant, "--seed=1", "--runs=50")
    .stdout.match(/To repeat it: +synod-sim (.*)/)[1]
    .split(" ");
  return withExport(
    "failure",
    [...mutant, ...options],
    async (page) => {
      assert.match(await headline(page), /“A1” fails/);
      assert.match(await page.textContent("#verdict"), /A1 is broken/);
    },
    { program: "find-mutants" },
  );
});

test("a key is shown as text", () =>
  withExport(
    "markup",
    scenario("first-write"),
    async (page) => {
      await pressUntil(page, "ArrowRight", /proposes SET <img src=x>/);
      assert.equal(await page.locator("img").count(), 0);
    },
    { edit: (text) => text.replaceAll("SET greeting", "SET \\u003cimg src=x>") },
  ));

for (const [seed, nodes] of [
  [1, 1],
  [2, 3],
  [3, 7],
])
  test(`steps of all kinds have a sentence that accuses no role, with ${nodes} acceptors`, (context) =>
    withExport(`nodes-${nodes}`, [`--seed=${seed}`, `--nodes=${nodes}`], async (page) => {
      const bad = await page.evaluate(async () => {
        const { frames, moveTo } = await import("recording.js"),
          { story } = await import("story.js"),
          { assessment } = await import("health.js");
        const textOf = ({ index, sample }) => moveTo(index) ?? (sample ? assessment() : story()).text;
        return frames
          .filter((frame) =>
            /undefined|null|NaN|\[object|<h1>\s*<\/|a bug|breaks|is broken|twice,|ignores it/.test(textOf(frame)),
          )
          .slice(0, 3)
          .map(textOf);
      });
      assert.deepEqual(bad, []);
      context.diagnostic(
        `a step to the next key event takes ${await stepTime(page, { key: "ArrowRight", shiftKey: true })} ms (median of 40)`,
      );
      const { x, y, width } = await page.locator("#timeline").boundingBox(),
        before = await page.textContent("#position");
      await page.mouse.click(x + 0.7 * width, y + 60);
      assert.notEqual(await page.textContent("#position"), before);
    }));
