// The main paths in Debian's Firefox. The playback runs in real time here.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { freePorts, launchFirefox, redis, run, start, startDev } from "./browser.mjs";
import { withNodes } from "./nodes.mjs";

const headline = "main:not([hidden]) h1",
  phone = { width: 390, height: 844 };
let firefox;

const textOf = (page, selector) => page.$eval(selector, (part) => part.textContent);
const awaitText = (page, selector, expected) =>
  page.waitForFunction(
    (where, pattern) => RegExp(pattern).test(document.querySelector(where)?.textContent),
    { polling: 50 },
    selector,
    expected.source,
  );

/** Fails on any error of the page, and if it scrolls sideways. */
async function withPage(name, address, use, viewport = { width: 1366, height: 768 }) {
  const page = await firefox.newPage(),
    problems = [];
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => problems.push(error.message));
  try {
    await page.setViewport(viewport);
    await page.goto(address);
    await page.waitForSelector(headline);
    await use(page);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  } finally {
    await page.screenshot({ path: `${name}.png` });
    await page.close();
    assert.deepEqual(problems, []);
  }
}

async function stepUntil(page, expected) {
  for (let i = 0; i < 200 && !expected.test(await textOf(page, headline)); i++) await page.keyboard.press("ArrowRight");
  assert.match(await textOf(page, headline), expected);
}

async function choose(page, panel, selector, expected) {
  await page.click(`[popovertarget="${panel}"]`);
  await page.click(`#${panel} ${selector}`);
  await awaitText(page, headline, expected);
}

async function sendCommand(page, command) {
  await page.click('[popovertarget="actions"]');
  await page.type("#command input", command);
  await page.keyboard.press("Enter");
  await awaitText(page, headline, /A client sends/);
}

async function withSimulator(use) {
  const server = await start("synod-sim", ["--view", "--http-port=0"], /http:\S+/);
  await use(`${server.match[0]}/`).finally(server.stop);
}

describe("in Firefox", () => {
  before(async () => (firefox = await launchFirefox()));
  after(() => firefox.close());

  test("synod-dev follows a write and a failover", async () => {
    const port = await freePorts(),
      dev = await startDev(port);
    redis(port + 1, "GET", "nothing"); // The first election is over.
    await withPage("firefox-dev", `${dev.match[1]}/`, async (page) => {
      await sendCommand(page, "SET city Zürich");
      await awaitText(page, headline, /SET city Zürich returns OK/);
      await page.click(".node.leads .switch");
      await awaitText(page, headline, /wins the election/);
      await page.click("[data-tab=health]");
      await awaitText(page, headline, /cannot lose another node/);
    }).finally(dev.stop);
  });

  test("the simulator loses its majority, shares its address, and shows a bug", () =>
    withSimulator((address) =>
      withPage("firefox-simulator", address, async (page) => {
        for (const node of "bc") await choose(page, "actions", `[data-act^="freeze:${node}"]`, RegExp(`Node ${node} freezes`));
        await sendCommand(page, "SET k v");
        await stepUntil(page, /b and c are frozen/);
        await page.waitForFunction(() => /frame=.*do=.*do=.*do=/.test(location.hash));
        const shared = await page.evaluate(() => location.href);
        await choose(page, "menu-mutants", '[title="Show ignores-adopted"]', /“C2” fails/);
        await withPage("firefox-shared", shared, (other) => awaitText(other, "#cluster", /no majority/));
      }),
    ));

  test("both exports open from a file, on a phone", async () => {
    const [story, tour] = ["firefox-story.html", "firefox-tour.html"].map((name) => resolve(name));
    run("synod-sim", "--scenario=value-survives-its-leader", "--seed=1", `--export=${story}`);
    await withPage("firefox-export", `file://${story}`, (page) => stepUntil(page, /is chosen/), phone);
    await withSimulator(async (address) => writeFileSync(tour, await (await fetch(`${address}why-paxos.html`)).text()));
    await withPage("firefox-tour", `file://${tour}`, (page) => stepUntil(page, /keeps one order/), phone);
  });

  test("synod-node shows an outage", () =>
    withNodes((cluster) =>
      withPage("firefox-node", cluster.addressOf("a"), async (page) => {
        await awaitText(page, headline, /is healthy/);
        await cluster.kill("c");
        await awaitText(page, headline, /cannot lose another node/);
        assert.match(await textOf(page, ".changes"), /Node c is unreachable/);
      }),
    ));
});
