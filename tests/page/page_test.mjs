// Uses exported pages in Chromium, as a person would. `tests/run page` runs it in build/page, where it leaves its screenshots.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { after, test } from "node:test";

const { chromium } = createRequire(resolve("package.json"))("playwright-core");
const run = (program, ...options) => spawnSync(resolve(process.env.SYNOD_BIN, program), options, { encoding: "utf8" });
const executablePath = spawnSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).stdout.trim();
const browser = await chromium.launch({ executablePath, args: ["--disable-background-networking"] });
after(() => browser.close());

/** Exports a run, and calls `use` with its page. Fails on any error of the page, and on any request to the network. */
async function withPage(name, options, use, { program = "synod-sim", edit = (text) => text } = {}) {
  const file = resolve(`${name}.html`), problems = [];
  assert.match(run(program, ...options, `--export=${file}`).stderr, /in a browser/);
  writeFileSync(file, edit(readFileSync(file, "utf8")));
  const page = await browser.newPage({ viewport: { width: 1366, height: 768 } });
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (message) => problems.push(message.text()));
  page.on("request", (request) => /^(file|data):/.test(request.url()) || problems.push(request.url()));
  await page.goto(`file://${file}`);
  await use(page);
  await page.screenshot({ path: `${name}.png` });
  await page.close();
  assert.deepEqual(problems, []);
}

const scenario = (name) => [`--scenario=${name}`, "--seed=1"];
const headline = (page) => page.textContent("h1");

async function pressUntil(page, key, expected) {
  for (let i = 0; i < 200 && !expected.test(await headline(page)); i++) await page.keyboard.press(key);
  assert.match(await headline(page), expected);
}

test("a write is accepted, durable, chosen, performed and answered", () => withPage("write", scenario("first-write"), async (page) => {
  for (const expected of [/sends SET greeting hello/, /proposes SET/, /accepts slot/, /on disk/, /is chosen/, /performs/, /returns OK/])
    await pressUntil(page, "ArrowRight", expected);
}));

test("the page says why a write waits", () => withPage("frozen", scenario("majority-freezes"), (page) =>
  pressUntil(page, "ArrowRight", /^Slot \d+ has 1 of 2 votes; b and c are frozen\.$/)));

test("a slot's history names the ballot that chose it", () => withPage("survives", scenario("value-survives-its-leader"), async (page) => {
  await pressUntil(page, "Shift+ArrowRight", /is chosen/);
  await page.click(`[data-select="slot ${(await headline(page)).match(/\d+/)}"]`);
  assert.match(await page.innerText("#inspector"), /SET value kept[^]*under 0a[^]*scout of 1\w finds[^]*Chosen under 1\w/);
}));

test("going back restores the state, and the address restores the step", () => withPage("back", scenario("replica-catches-up"), async (page) => {
  const picture = async () => await page.innerHTML("aside") + await page.innerHTML("#slots") + await headline(page);
  const first = await picture();
  for (const button of ["forward", "back"])
    for (let i = 0; i < 30; i++) await page.click(`[data-move="${button}"]`);
  assert.equal(await picture(), first);
  await pressUntil(page, "ArrowRight", /Replica c performs slots/);
  const [later, oldAddress] = [await picture(), page.url()];
  await page.waitForURL((address) => address.href !== oldAddress);
  await page.reload();
  assert.equal(await picture(), later);
}));

test("a failing run opens at its failure", () => {
  const mutant = ["--run", "forgets-ballot"];
  const options = run("find-mutants", ...mutant, "--seed=1", "--runs=50").stdout.match(/To repeat it: +synod-sim (.*)/)[1].split(" ");
  return withPage("failure", [...mutant, ...options], async (page) => {
    assert.match(await headline(page), /“A1” fails/);
    assert.match(await page.textContent("#verdict"), /A1 is broken/);
  }, { program: "find-mutants" });
});

test("a key is shown as text", () => withPage("markup", scenario("first-write"), async (page) => {
  await pressUntil(page, "ArrowRight", /proposes SET <img src=x>/);
  assert.equal(await page.locator("img").count(), 0);
}, { edit: (text) => text.replaceAll("SET greeting", "SET \\u003cimg src=x>") }));

for (const [seed, nodes] of [[1, 1], [2, 3], [4, 5], [3, 7]])
  test(`steps of all kinds have a sentence, with ${nodes} acceptors`, (context) =>
    withPage(`nodes-${nodes}`, [`--seed=${seed}`, `--nodes=${nodes}`], async (page) => {
      const { bad, times } = await page.evaluate(async () => {
        const { records, moveTo } = await import("recording.js"), { story } = await import("story.js");
        const bad = records.filter(({ index }) => moveTo(index) ?? /undefined|null|NaN|\[object|<h1>\s*</.test(story().text));
        const times = Array.from({ length: 40 }, () => {
          const start = performance.now();
          dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight", shiftKey: true }));
          document.body.getBoundingClientRect();
          return performance.now() - start;
        });
        return { bad: bad.slice(0, 3).map(({ index }) => moveTo(index) ?? story().text), times: times.sort((a, b) => a - b) };
      });
      assert.deepEqual(bad, []);
      context.diagnostic(`a step takes ${times[20].toFixed(0)} ms without painting (median of 40)`);
      const { x, y, width } = await page.locator("#timeline").boundingBox(), before = await page.textContent("#position");
      await page.mouse.click(x + 0.7 * width, y + 60);
      assert.notEqual(await page.textContent("#position"), before);
    }));
