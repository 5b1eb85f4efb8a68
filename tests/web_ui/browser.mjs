// Starts Chromium and Synod's programs. `tests/run web-ui` runs the tests in build/web_ui, where they leave their screenshots.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { resolve } from "node:path";

const installed = createRequire(resolve("package.json")),
  { chromium } = installed("playwright-core");
const find = (program) => spawnSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).stdout.trim();
const pathOf = (program) => (/^(redis|openssl)/.test(program) ? program : resolve(process.env.SYNOD_BIN, program));
const running = new Set();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

export const browser = await chromium.launch({ executablePath: find("chromium"), args: ["--disable-background-networking"] });
/** Returns a browser of Puppeteer, because Playwright needs a patched Firefox. */
export const launchFirefox = () =>
  installed("puppeteer-core").launch({ browser: "firefox", executablePath: find("firefox-esr") });
/** The last argument may be an object with the program's `input`. */
export function run(program, ...words) {
  const options = typeof words.at(-1) === "object" ? words.pop() : {};
  return spawnSync(pathOf(program), words, { encoding: "utf8", ...options });
}

/** Starts a program, and waits until its output matches. Returns the match and a function that stops the program. */
export async function start(program, options, ready) {
  const child = spawn(pathOf(program), options),
    exit = once(child, "exit");
  let output = "";
  running.add(child);
  const match = await new Promise((found, failed) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (text) => (output += text).match(ready) && found(output.match(ready)));
    exit.then(() => failed(new Error(`${program} has exited: ${output}`)));
  });
  const stop = async (signal = "SIGTERM") => {
    child.kill(signal);
    return (await exit)[0];
  };
  return { match, stop, signal: (name) => child.kill(name) };
}

export const startDev = (port, ...more) => start("synod-dev", [`--resp-port=${port + 1}`, ...more], /at work: (\S+)[^]*Ctrl-C/);
export const redis = (port, ...command) => run("redis-cli", "-p", port, ...command).stdout.trim();

/** Returns the first of some free ports. They lie below those of the other tests and of outgoing connections. */
export async function freePorts(count = 10) {
  const isFree = (port) =>
    new Promise((done) => {
      const server = createServer()
        .on("error", () => done(false))
        .listen(port, "127.0.0.1", () => server.close(() => done(true)));
    });
  for (let first = 8000; ; first += 10)
    if ((await Promise.all(Array.from({ length: count }, (_, i) => isFree(first + i)))).every(Boolean)) return first;
}

/** Calls `use` with a page, and takes a screenshot. Fails on any error of the web UI, and on any request to another address. */
export async function withPage(name, address, use, options = {}) {
  const page = await browser.newPage({ viewport: { width: 1366, height: 768 }, ...options }),
    problems = [];
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => problems.push(error.stack));
  page.on("console", (message) => message.text().startsWith("Failed to load resource") || problems.push(message.text()));
  page.on(
    "request",
    (request) =>
      request.url().startsWith("data:") || request.url().startsWith(address.split("#")[0]) || problems.push(request.url()),
  );
  try {
    await page.addInitScript(() => {
      // The web UI plays only when a test calls `playUntil`, so a slow machine misses no step.
      Object.assign(window, {
        setInterval: (tick) => (window.playStep = tick) && 1,
        clearInterval: () => (window.playStep = undefined),
      });
    });
    await page.goto(address);
    await page.waitForSelector("main:visible h1");
    await use(page);
  } finally {
    await page.screenshot({ path: `${name}.png` });
    await page.close();
    assert.deepEqual(problems, []);
  }
}

/** Like `withPage`, for a new process of `synod-sim --view`. */
export async function withView(name, fragment, use, { program = "synod-sim", words = [], ...options } = {}) {
  const server = await start(program, [...words, "--view", "--http-port=0"], /http:\S+/);
  await withPage(name, `${server.match[0]}/${fragment}`, use, options).finally(async () => assert.equal(await server.stop(), 0));
}

/** Like `withPage`, for a new process of synod-dev. `use` also gets the web UI's port, which the Redis ports follow. */
export async function withDev(name, use, { words = [], ...options } = {}) {
  const port = await freePorts(),
    dev = await startDev(port, ...words);
  assert.equal(redis(port + 1, "GET", "nothing"), ""); // The first election is over.
  await withPage(name, `${dev.match[1]}/`, (page) => use(page, port), options).finally(async () =>
    assert.equal(await dev.stop(), 0),
  );
}

export const headline = (page) => page.textContent("main:visible h1");
export const awaitText = (page, selector, expected) => page.locator(selector).filter({ hasText: expected }).first().waitFor();
export const awaitHeadline = (page, expected) => awaitText(page, "main:visible h1", expected);

export async function pressUntil(page, key, expected) {
  for (let i = 0; i < 200 && !expected.test(await headline(page)); i++) await page.keyboard.press(key);
  assert.match(await headline(page), expected);
}

/** Lets a page that is playing go on up to a headline. Returns all headlines on the way. */
export async function playUntil(page, expected) {
  await page.evaluate(() => (window.played = []));
  await page.waitForFunction((pattern) => {
    const text = document.querySelector("#story h1").textContent;
    if (window.played.at(-1) !== text) window.played.push(text);
    return RegExp(pattern).test(text) || void window.playStep?.();
  }, expected.source);
  return page.evaluate(() => window.played);
}

/** Clicks a button or a link of the panel that a button of the header opens. */
export async function choose(page, panel, selector) {
  await page.getByRole("button", { name: panel }).click();
  await page.locator(":popover-open").locator(selector).click();
}

export async function act(page, action, expected) {
  await choose(page, "Commands and faults", `[data-act^="${action}"]`);
  await awaitHeadline(page, expected);
}

export async function submitCommand(page, node, command) {
  await page.getByRole("button", { name: "Commands and faults" }).click();
  await page.selectOption("#command select", node);
  await page.fill("#command input", command);
  await page.keyboard.press("Enter");
}

export async function sendCommand(page, node, command) {
  await submitCommand(page, node, command);
  await page.locator("#actions").waitFor({ state: "hidden" });
}

/** Returns the median time of 40 key presses in milliseconds, including the layout and the next frame. */
export const stepTime = (page, options) =>
  page.evaluate(async (more) => {
    const times = [];
    while (times.length < 40) {
      await new Promise(requestAnimationFrame);
      const start = performance.now();
      dispatchEvent(new KeyboardEvent("keydown", more));
      await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
      times.push(performance.now() - start);
    }
    return Math.round(times.sort((a, b) => a - b)[20]);
  }, options);

/** Fails if axe-core finds a violation of its usual rules, or a name that differs from the visible label. */
export async function assertAccessible(page) {
  await page.evaluate(installed("axe-core").source);
  const { violations } = await page.evaluate(() =>
    window.axe.run({ resultTypes: ["violations"], rules: { "label-content-name-mismatch": { enabled: true } } }),
  );
  assert.deepEqual(
    violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`)),
    [],
  );
}

/** Goes forward by some steps, or stays for 0. Fails if two labels of the pictures overlap at one of them. */
export const assertLegible = async (page, steps) =>
  assert.deepEqual(
    await page.evaluate((count) => {
      const problems = new Set(),
        lineGap = 3.5; // The box of a text is higher than its letters.
      for (let step = 0; step <= count; step++) {
        if (step > 0) dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight" }));
        const labels = [...document.querySelectorAll("main svg text")]
          .map((label) => [label.textContent, label.getBoundingClientRect()])
          .filter(([, box]) => box.width);
        for (const [i, [one, a]] of labels.entries())
          for (const [other, b] of labels.slice(0, i))
            if (a.left < b.right && b.left < a.right && a.top < b.bottom - lineGap && b.top < a.bottom - lineGap)
              problems.add(`${one} covers ${other}`);
      }
      return [...problems];
    }, steps),
    [],
  );
