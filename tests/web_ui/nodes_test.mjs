// Uses the health view of synod-node in Chromium, as an operator would.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertAccessible, awaitHeadline, awaitText, browser, headline, redis, run, withPage } from "./browser.mjs";
import { withNodes } from "./nodes.mjs";

const unviewedMs = 17_000; // Sampling ends after 10 s without a viewer, and a gap has more than 5 s.
const changesOf = async (page) => (await page.locator(".changes button").allInnerTexts()).map((row) => row.split("\n").at(-1));
const withHealthyPage = (name, cluster, use, node = "a") =>
  withPage(name, cluster.addressOf(node), (page) => awaitHeadline(page, /is healthy/).then(() => use(page)));

test("synod-node shows the health of all nodes and a slot's history, but no keys and no controls", () =>
  withNodes((cluster) =>
    withHealthyPage(
      "node",
      cluster,
      async (page) => {
        assert.equal(await page.textContent("#source"), "Node b of cluster test");
        assert.doesNotMatch(await page.textContent(".changes"), /unreachable/, "a start is no outage of the other nodes");
        assert.deepEqual(await page.locator("td:first-child").allInnerTexts(), ["a", "b this node", "c"]);
        assert.equal(redis(cluster.portOf("resp", "b"), "SET", "secret-key", "secret-value"), "OK");
        const status = JSON.parse(cluster.ctl("--json", "status").stdout);
        await page.fill("#lookup input", String(status[1].roles.replica.slot_out - 1));
        await page.keyboard.press("Enter");
        await awaitText(page, "#inspector", /Chosen under \d+[abc]: SET[^]*Acceptor [abc]: accepts[^]*Replica b: performs/);
        assert.doesNotMatch(await page.content(), /secret-(key|value)/);
        assert.equal(await page.locator("[data-act]:visible, [data-tab]:visible, .main-action:visible").count(), 0);
        cluster.freeze("c");
        await awaitText(page, ".problems", /Node c at .* is unreachable/);
        await awaitHeadline(page, /cannot lose another node/);
      },
      "b",
    ),
  ));

test("an outage without a viewer is in the history, and a time without samples is a band", () =>
  withNodes(async (cluster) => {
    await withHealthyPage("node-before-outage", cluster, () => {});
    await sleep(unviewedMs);
    await Promise.all(["b", "c"].map(cluster.kill));
    await sleep(12_000);
    await withPage("node-outage", cluster.addressOf("a"), async (page) => {
      assert.match(await headline(page), /reaches no majority/);
      const [, seconds] = (await page.locator(".problem time").first().textContent()).match(/^for at least ([\d.]+) s$/);
      assert.ok(seconds > 5, `${seconds} s`);
      for (const band of [/b is unreachable/, /c is unreachable/, /not observed/])
        assert.match(await page.textContent("#curves"), band);
      await page.getByRole("button", { name: "Not observed" }).first().click();
      assert.match(await headline(page), /Not observed/);
      assert.doesNotMatch(await page.textContent("#cluster"), /leads|unreachable/);
    });
    await sleep(unviewedMs);
    await Promise.all(["b", "c"].map(cluster.start));
    await sleep(unviewedMs);
    await withHealthyPage("node-after-outage", cluster, async (page) => {
      const changes = await changesOf(page),
        latestAnswer = Math.min(...["b", "c"].map((node) => changes.indexOf(`Node ${node} answers`)));
      assert.ok(changes.slice(0, latestAnswer).includes("Not observed"), `the outage ends before the last gap: ${changes}`);
    });
  }));

test("the web UI lists all changes of one sample, and says when it shows the past", () =>
  withNodes(async (cluster) => {
    const leaderOf = () => cluster.ctl("status").stdout.match(/^(\w) .*leads under/m)?.[1];
    while (!leaderOf()) await sleep(100);
    const leader = leaderOf(),
      [own, other] = ["a", "b", "c"].filter((name) => name !== leader);
    await withHealthyPage(
      "node-past",
      cluster,
      async (page) => {
        await cluster.kill(leader);
        await awaitText(page, ".changes", RegExp(`Node [${own}${other}] leads[^]*Node ${leader} is unreachable`));
        await page
          .locator(".changes button", { hasText: `Node ${leader} leads` })
          .first()
          .click();
        await page.waitForURL(/frame=/);
        await cluster.kill(other);
        await page.reload();
        await awaitText(page, ".past", /This is the past, at \d\d:[^]*reaches no majority/);
        assert.match(await headline(page), /^At \d\d:\d\d:\d\d: /);
        await page.screenshot({ path: "node-past-notice.png" });
        await assertAccessible(page);
        await page.getByRole("button", { name: "Go to the present" }).click();
        await awaitHeadline(page, /^This node reaches no majority/);
      },
      own,
    );
  }));

test("before init, the health view has the words of synod-ctl status", () =>
  withNodes(
    (cluster) =>
      withPage("node-waiting", cluster.addressOf("b"), async (page) => {
        const states = () => page.locator("td:nth-child(2)").allInnerTexts();
        await page.locator("td", { hasText: "waiting" }).nth(2).waitFor();
        assert.deepEqual(await states(), Array(3).fill("✕ not ready: waiting"));
        const { stdout } = cluster.ctl("status");
        assert.equal(stdout.match(/not ready: waiting/g).length, 3);
        assert.ok(stdout.startsWith(await headline(page)));
        assert.doesNotMatch(await page.innerText("#assessment"), /down|unreachable/);
        await page.screenshot({ path: "node-before-init.png" });
        await cluster.kill("c");
        await awaitText(page, 'tr:has(td:text-is("c"))', "unreachable");
        await cluster.start("c");
        assert.equal(cluster.ctl("init").status, 0);
        await awaitHeadline(page, /is healthy/);
      }),
    { prepare: () => "" },
  ));

test("the health view works with a login and TLS", () => {
  const password = "a-password-for-this-test";
  const prepare = (directory) => {
    const subject = ["-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1"];
    const files = ["-keyout", `${directory}/tls.key`, "-out", `${directory}/tls.crt`];
    assert.equal(run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", ...subject, ...files).status, 0);
    const hash = run("synod-ctl", "hash-password", "--stdin", { input: password }).stdout.trim().split(" ").at(-1);
    writeFileSync(`${directory}/users`, `viewer monitor ${hash}\n`, { mode: 0o600 });
    return 'auto-bootstrap = true\nusers-file = "users"\nhttp-tls = true';
  };
  return withNodes(
    async (cluster) => {
      const address = cluster.addressOf("a").replace("http:", "https:"),
        stranger = await browser.newContext({ ignoreHTTPSErrors: true });
      assert.equal((await stranger.request.get(address)).status(), 401);
      await stranger.close();
      await withPage(
        "node-login",
        address,
        async (page) => {
          await awaitHeadline(page, /is healthy/);
          await page.fill("#lookup input", "1");
          await page.keyboard.press("Enter");
          await awaitText(page, "#inspector", /Chosen under/);
        },
        { ignoreHTTPSErrors: true, httpCredentials: { username: "viewer", password } },
      );
    },
    { prepare, tables: '[resp-tls]\ncertificate = "tls.crt"\nkey = "tls.key"', httpHost: "0.0.0.0" },
  );
});

test("each group has a health view of its own", () =>
  withNodes(
    async (cluster) => {
      for (const group of [0, 1])
        await withPage(`node-group-${group}`, `http://127.0.0.1:${cluster.portOf("http", "c") + group}/`, async (page) => {
          await awaitHeadline(page, /is healthy/);
          assert.equal(await page.textContent("#source"), `Node c of cluster test.${group}-of-2`);
        });
    },
    { prepare: () => "auto-bootstrap = true\ngroups = 2", hasGateways: false },
  ));
