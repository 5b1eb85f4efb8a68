// Commands and replies stay what the viewer has typed and what the server has sent, in the simulator and in synod-dev.
import assert from "node:assert/strict";
import { test } from "node:test";
import { awaitText, playUntil, redis, sendCommand, submitCommand, withDev, withView } from "./browser.mjs";

const long = "x".repeat(300),
  scientist = "👩\u200d🔬";

async function checkTexts(page) {
  for (const [command, expected] of [
    ['set msg "ERR only a value"', /returns OK\.$/],
    ["get msg", /^get msg returns “ERR only a value”\.$/],
    ["LPUSH msg x", /returns the error WRONGTYPE\.$/],
    ['ECHO "(connection closed)"', /returns “\(connection closed\)”\.$/],
    ['ECHO ""', /returns an empty string/],
    ["SET url http:", /^SET url http: returns OK/],
    ["GET url", /returns “http:”/],
    [`SET long ${long}`, /^SET long x+… returns OK/],
    ["STRLEN long", /returns 300\.$/],
    [`ECHO ${scientist.repeat(45)}`, RegExp(`^ECHO (${scientist})+[^ ]*… returns “(${scientist}){40}…”`)],
    ["ECHO a\u202eb", /returns “a\\xe2\\x80\\xaeb”/],
    ["SET Zürich 東京", /^SET Zürich 東京 returns OK/],
  ]) {
    await sendCommand(page, "a", command);
    await playUntil(page, expected);
  }
  assert.match(await page.textContent("#slots"), /SET Zürich 東京[^]*Zürich = 東京/);
  await submitCommand(page, "a", "multi");
  await awaitText(page, "#refusal", "Each command gets its own connection, so MULTI would have no effect");
  await page.locator("#actions").getByRole("button", { name: "Close" }).click();
  await submitCommand(page, "a", `SET long ${long.repeat(4)}`);
  await awaitText(page, "#refusal", "The command has 1209 bytes, and the web UI sends at most 1000.");
  assert.equal((await page.inputValue("#command input")).length, 1209);
  await page.fill("#command input", "");
  assert.equal(await page.locator("#command").evaluate((form) => form.checkValidity()), false);
  const isPasted = await page.locator("#command input").evaluate((input) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData("text", "SET a 1\nSET b 2\n");
    return input.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
  });
  assert.equal(isPasted, false);
  await awaitText(page, "#refusal", "several lines");
  await page.keyboard.press("Escape");
}

test("the simulator sends commands as typed, and a reply's type decides", () => withView("texts-simulator", "", checkTexts));

test("synod-dev sends commands as typed, and a reply's type decides", () =>
  withDev("texts-dev", async (page, port) => {
    await checkTexts(page);
    assert.deepEqual([redis(port + 1, "GET", "url"), redis(port + 1, "GET", "long")], ["http:", long]);
    assert.equal(redis(port + 1, "CONFIG", "SET", "maxmemory", "1mb"), "OK");
    for (let i = 0; i < 4; i++) redis(port + 1, "SETRANGE", `filler${i}`, "500000", "x");
    await sendCommand(page, "a", "SET full yes");
    await playUntil(page, /^SET full yes returns the error OOM\.$/);
  }));
