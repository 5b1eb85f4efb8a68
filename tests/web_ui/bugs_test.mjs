// Switches on the bugs of “Try to break it”, as a student would.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  act,
  assertAccessible,
  awaitHeadline,
  awaitText,
  choose,
  headline,
  playUntil,
  pressUntil,
  sendCommand,
  withView,
} from "./browser.mjs";

const showBug = (page, mutant) => choose(page, "Try to break it", `[title="Show ${mutant}"]`);
const switchBug = (page, mutant) => choose(page, "Try to break it", `[title="Switch ${mutant}"]`);

test("each mutant fails its check, and the real role does not", () =>
  withView("mutants", "", async (page) => {
    for (const [mutant, check] of [
      ["forgets-ballot", "A1"],
      ["commander-minority", "majority"],
      ["ignores-adopted", "C2"],
    ]) {
      await showBug(page, mutant);
      await awaitHeadline(page, `“${check}” fails`);
      assert.doesNotMatch(await page.textContent("#diagram"), /mutant/);
      await page.screenshot({ path: `${mutant}.png` });
      await switchBug(page, mutant);
      await awaitText(page, "#verdict", "No invariant is broken");
    }
    await page.getByRole("button", { name: "Try to break it" }).click();
    await assertAccessible(page);
  }));

test("the step that breaks C2 says so, and the playback stops there", () =>
  withView("second-proposal", "", async (page) => {
    await showBug(page, "ignores-adopted");
    await awaitHeadline(page, "“C2” fails");
    await pressUntil(page, "ArrowLeft", /reports its vote/);
    await page.keyboard.press(" ");
    await playUntil(page, /proposes a second value for slot \d+, which breaks C2/);
    assert.equal(await page.locator("#play.playing").count(), 0);
    assert.match(
      await page.textContent("#story p"),
      /has chosen SET value chosen.*is a no-op.*has ignored the vote that its scout found/,
    );
    assert.match(await page.textContent("#cluster"), /C2 is broken: slot \d+ has two values/);
  }));

test("a vote for another value is not shown as one for the chosen command", () =>
  withView(
    "second-vote",
    "",
    async (page) => {
      await pressUntil(page, "ArrowLeft", /accepts a second value/);
      assert.match(await page.textContent("#slots .cell.other"), /≠.*another value, under 1/);
    },
    { program: "experiments", words: ["sim", "secretive", "--scenario=chosen-value-stays-chosen"] },
  ));

test("the commander's double count is named, on the student's command", () =>
  withView("double-count", "", async (page) => {
    await switchBug(page, "commander-minority");
    await awaitText(page, "#mutant", "Bug");
    assert.match(await page.textContent("#verdict"), /No invariant is broken/);
    await sendCommand(page, "b", "SET mine 1");
    await awaitHeadline(page, "“majority” fails");
    await page.keyboard.press("ArrowLeft");
    assert.match(await headline(page), /counts the vote of acceptor a twice, and decides slot \d+ with 1 of 3 votes/);
    assert.match(await page.textContent("#slots"), /SET mine 1/);
    assert.doesNotMatch(await page.textContent("#story"), /R1 says|completes a majority/);
  }));

for (const startsWithBug of [false, true])
  test(`a story stays the same when a bug is switched ${startsWithBug ? "off" : "on"}`, () =>
    withView(
      `same-story-${startsWithBug}`,
      `#scenario=sandbox${startsWithBug ? "&mutant=ignores-adopted" : ""}`,
      async (page) => {
        const stepBeforeKill = async () => {
          await pressUntil(page, "Shift+ArrowLeft", /Node a is killed/);
          await page.keyboard.press("ArrowLeft");
          return [await headline(page), await page.textContent("#position b")];
        };
        await sendCommand(page, "a", "SET mine 1");
        await pressUntil(page, "Shift+ArrowLeft", /sends SET mine/);
        await pressUntil(page, "ArrowRight", /is chosen/);
        await act(page, "kill:a", startsWithBug ? /“C2” fails/ : /Node a is killed/);
        const before = await stepBeforeKill();
        await switchBug(page, "ignores-adopted");
        await awaitText(page, "#verdict", startsWithBug ? "No invariant is broken" : "C2 is broken");
        assert.deepEqual(await stepBeforeKill(), before);
      },
    ));
