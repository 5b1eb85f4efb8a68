// Makes the README's picture from a scenario: build/web_ui/picture.png. Copy it to config/manual/start/web-ui.png after a change of the web UI.
// The picture looks best with the package fonts-inter.
import { browser, pressUntil, start, withPage } from "./browser.mjs";

const server = await start("synod-sim", ["--view", "--http-port=0"], /http:\S+/);
await withPage(
  "picture",
  `${server.match[0]}/#scenario=value-survives-its-leader&seed=2`,
  async (page) => {
    await pressUntil(page, "Shift+ArrowRight", /wins the election/);
    await pressUntil(page, "Shift+ArrowRight", /is chosen/);
  },
  { viewport: { width: 1540, height: 860 } },
);
await Promise.all([server.stop(), browser.close()]);
