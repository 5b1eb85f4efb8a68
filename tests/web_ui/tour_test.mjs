// Takes the tour "Why Paxos?" in Chromium, as a newcomer would.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import {
  assertAccessible,
  assertLegible,
  awaitHeadline,
  freePorts,
  playUntil,
  pressUntil,
  startDev,
  withPage,
} from "./browser.mjs";
import { recordTour } from "./tour_runs.mjs";

test("the tour's runs are those that the programs make", async () => {
  const file = new URL("../../apps/web_ui/static/tour_runs.js", import.meta.url),
    recorded = await recordTour();
  if (process.env.SYNOD_RENEW_TOUR) writeFileSync(file, recorded);
  assert.equal(
    readFileSync(file, "utf8"),
    recorded,
    "the runs have changed; run SYNOD_RENEW_TOUR=1 tests/run web-ui, and then tests/run web-ui",
  );
});

async function takeTour(page) {
  const statesAfter = async (...headlines) => {
    for (const expected of headlines) await pressUntil(page, "ArrowRight", expected);
    return (await page.locator(".state text, .comparison text").allTextContents()).join(", ");
  };
  await page.getByRole("button", { name: "Play" }).click();
  await playUntil(page, /the replicas agree/);
  assert.equal(await statesAfter(), "color = orange, color = orange, = same state");
  await page.getByRole("button", { name: "Go to step 2" }).click();
  assert.equal(await statesAfter(/have diverged/), "color = orange, color = blue, ≠ different states");
  assert.match(
    await statesAfter(/for slot \d+ too/, /is chosen/, /is chosen/, /the same order/),
    /^(color = \w+), \1, = same state$/,
  );
  await statesAfter(/crashes/, /starts an election too/, /loses the election/);
  assert.match(await page.textContent("#story p"), /Node \w has the higher ballot/);
  assert.deepEqual((await page.locator("#picture .mode").allTextContents()).sort(), ["", "candidate", "✕ down"]);
  assert.equal(await statesAfter(/new leader/, /reply OK/, /no command is lost/), "color = orange, color = orange, = same state");
  assert.equal(await statesAfter(/only 1 vote/), "no color, no color, = same state");
  assert.equal(await page.locator("#picture .fault").count(), 2);
  await assertAccessible(page);
  assert.equal(await statesAfter(/restarts/, /keeps one order/), "color = blue, color = blue, = same state");
}

test("one click opens the tour, which shows its five claims, also as one file", async () => {
  const dev = await startDev(await freePorts()),
    file = resolve("why-paxos.html");
  await withPage("tour", `${dev.match[1]}/`, async (page) => {
    const theme = () => page.evaluate(() => document.documentElement.style.colorScheme);
    await page.click("#theme");
    await page.reload();
    await page.getByRole("link", { name: "Why Paxos?" }).click();
    await awaitHeadline(page, /Two replicas keep/);
    assert.equal(await theme(), "dark");
    await assertLegible(page, 70);
    await page.getByRole("link", { name: "The leader fails" }).click();
    await awaitHeadline(page, /can fail too/);
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("link", { name: "Save as one file" }).click(),
    ]);
    await download.saveAs(file);
  }).finally(dev.stop);
  await withPage("tour-file", `file://${file}`, takeTour);
});
