// Opens each view on small and large screens, in both themes, and leaves a screenshot of each.
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { assertAccessible, assertLegible, awaitHeadline, pressUntil, run, withPage, withView } from "./browser.mjs";
import { withNodes } from "./nodes.mjs";

const screens = [
  [360, 640],
  [390, 844],
  [768, 1024],
  [960, 1000],
  [1440, 900],
];

/** Calls `check` on each screen and in each theme. */
async function onEachScreen(page, name, check) {
  for (const [width, height] of screens)
    for (const colorScheme of ["light", "dark"]) {
      await page.setViewportSize({ width, height });
      await page.emulateMedia({ colorScheme });
      await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
      await page.screenshot({ path: `screen-${name}-${width}-${colorScheme}.png` });
      const tooWide = await page.evaluate(() =>
        [document.documentElement, ...document.querySelectorAll("main")].some((x) => x.scrollWidth > x.clientWidth),
      );
      assert.equal(tooWide, false, `${name} scrolls sideways at ${width} pixels`);
      await check(width, `${name} at ${width} pixels`);
      if (colorScheme === "dark") await assertAccessible(page);
    }
}

/** Fails unless a click at the middle of each element would reach it, without scrolling. */
async function assertInView(page, where, ...selectors) {
  for (const selector of selectors) {
    // A live page replaces its elements, so the search and the check must be one step.
    const isReached = await page.evaluate((wanted) => {
      const part = [...document.querySelectorAll(wanted)].at(wanted.endsWith(".values") ? -1 : 0),
        { left, top, width, height } = part.getBoundingClientRect(),
        found = document.elementFromPoint(left + width / 2, top + height / 2);
      return part.contains(found) || (part instanceof SVGElement && part.closest("section, #picture").contains(found));
    }, selector);
    assert.ok(isReached, `${selector} is out of view: ${where}`);
  }
}

const checkProtocol = (page) => async (width, where) => {
  await assertInView(page, where, "#story h1", "#diagram .now", "#diagram .chosen.current", '[data-move="forward"]', "#play");
  if (width >= 960) await assertInView(page, where, "#slots .values");
  await assertLegible(page, 0);
};

test("the sentence, the picture and the buttons fit on each screen", () =>
  withView("screens", "#scenario=value-survives-its-leader&seed=2", async (page) => {
    await pressUntil(page, "Shift+ArrowRight", /is chosen/);
    await onEachScreen(page, "protocol", checkProtocol(page));
    await page.getByRole("button", { name: "Commands and faults" }).click();
    await onEachScreen(page, "panel", (_, where) =>
      assertInView(page, where, "#command button", '#actions [data-act^="slow:c"]'),
    );
  }));

test("an export fits on each screen", async () => {
  const file = resolve("screens.html");
  run("synod-sim", "--scenario=first-write", "--seed=1", `--export=${file}`);
  await withPage("screens-export", `file://${file}`, async (page) => {
    await pressUntil(page, "ArrowRight", /is chosen/);
    await onEachScreen(page, "export", checkProtocol(page));
  });
});

test("the tour fits on each screen, with legible labels", () =>
  withView("screens-tour", "", async (page) => {
    await page.getByRole("link", { name: "Why Paxos?" }).click();
    await page.getByRole("link", { name: "The leader fails" }).click();
    await awaitHeadline(page, /can fail too/);
    await pressUntil(page, "ArrowRight", /proposes SET color orange.*\d\.$/);
    await onEachScreen(page, "tour", async (_, where) => {
      await assertInView(page, where, "#story h1", "#picture .state", "#next", "#picture .node-card .acts");
      const { height } = await page.locator("#picture .state text").first().boundingBox();
      assert.ok(height >= 13, `a label has ${height} pixels: ${where}`);
    });
    await page.setViewportSize({ width: 360, height: 640 });
    await page.locator("#steps a").first().click();
    await awaitHeadline(page, /Two replicas keep/);
    await assertLegible(page, 70);
  }));

test("the health view shows its verdict first on each screen", () =>
  withNodes((cluster) =>
    withPage("screens-health", cluster.addressOf("a"), async (page) => {
      await awaitHeadline(page, /is healthy/);
      run("redis-benchmark", "-p", cluster.portOf("resp", "a"), "-t", "set", "-n", "20000", "-c", "4");
      await cluster.kill("c");
      await awaitHeadline(page, /cannot lose another node/);
      await onEachScreen(page, "health", (_, where) => assertInView(page, where, ".verdict h1", ".problem b"));
    }),
  ));
