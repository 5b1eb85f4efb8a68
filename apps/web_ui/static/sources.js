// Where the frames come from: the file itself, a running cluster, or the simulator. Requests are repeated until they succeed.
import { capital, element, show } from "./markup.js";
import { withChanges } from "./samples.js";

const retryMs = 1000,
  pollMs = 400,
  simulationPollMs = 40,
  requestTimeoutMs = 4000,
  runTimeoutMs = 20_000;
const embedded = element("recording");
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
let token;

/**
 * A file and the simulator name their `first` run, and the simulator offers `scenarios` and `mutants`. A node says when it has
 * started, and how long it had run when the page was opened.
 * @type {{ kind: "file" | "dev" | "node" | "simulator", first?: Record<string, string>, scenarios?: string[][],
 *   mutants?: string[][], started_ms?: number, elapsed_us?: number }}
 */
export const source = { kind: "file", first: embedded ? JSON.parse(element("run").textContent) : undefined };
export const isLive = () => ["dev", "node"].includes(source.kind);
export const embeddedRecording = () => JSON.parse(embedded.textContent);

/** Shows a line in the header, or removes it. A notice of one `cause` does not remove that of another. */
export function notify(cause, /** @type {import("./markup.js").Text} */ text = "") {
  const notice = element("notice");
  if (!text && notice.dataset.cause !== cause) return;
  show(notice, text);
  notice.dataset.cause = cause;
}

/** The server has refused the content of a request, so a repetition would not help. */
export class Refusal extends Error {}

export const problemOf = (error) => `✕ ${error instanceof Refusal ? capital(error.message) : "The request has failed"}.`;

/** Returns the result of `work`. Shows its failure as a notice, and then returns undefined. */
export async function reporting(work) {
  notify("refusal");
  try {
    return await work();
  } catch (error) {
    notify("refusal", problemOf(error));
  }
}

/** Returns the JSON of the response, or undefined if the server is still working. */
async function requestOnce(path, parameters = {}, method = "GET") {
  const query = Object.entries(parameters)
    .map(([name, value]) => `${name}=${encodeURIComponent(String(value).toWellFormed())}`)
    .join("&");
  const base = location.origin + location.pathname; // Without a user name, which fetch refuses.
  const address = new URL(`data/${path}?${query}`, base);
  const response = await fetch(address, {
    method,
    headers: { "Synod-Token": token ?? "" },
    signal: AbortSignal.timeout(path === "run" ? runTimeoutMs : requestTimeoutMs),
  });
  if (response.status === 202) return;
  if (response.ok) return response.json();
  const isRefused = [400, 429, 431].includes(response.status),
    reason = response.status === 431 ? "the actions are too long for one address" : (await response.text()).trim();
  throw isRefused ? new Refusal(reason) : new Error(reason);
}

/** Another token means another process. Its frames do not continue those in the web UI. */
async function introduce() {
  const about = await requestOnce("about");
  if (token && token !== about.token && (about.source.kind !== "simulator" || source.kind !== "simulator")) {
    history.replaceState(null, "", location.pathname);
    location.reload();
    await new Promise(() => {});
  }
  token = about.token;
  Object.assign(source, about.source);
}

async function persistently(attempt) {
  for (let isLost = false; ; isLost = true) {
    try {
      if (isLost) await introduce();
      const result = await attempt();
      notify("connection");
      return result;
    } catch (error) {
      if (error instanceof Refusal) throw error;
      notify("connection", "✕ The connection is lost, so this page is out of date. Retrying.");
      await pause(retryMs);
    }
  }
}

export const connect = () => embedded || persistently(introduce);
export const slotHistory = (number) => persistently(() => requestOnce("slot", { number }));
/** Is not repeated, because the first attempt may have taken effect. */
export const actOnCluster = (action, node, argument) => requestOnce("act", { action, node, argument }, "POST");

/** Returns the recording of a simulated run, or undefined if `isWanted` turns false meanwhile. */
export async function simulate({ actions, ...run }, isWanted) {
  const parameters = { ...run, ...Object.fromEntries(actions.map((action, i) => [`do${i + 1}`, action])) };
  for (const start = performance.now(); isWanted(); await pause(simulationPollMs)) {
    const result = await persistently(() => requestOnce("run", parameters, "POST"));
    notify("simulation", !result && performance.now() - start > 500 ? "Simulating…" : "");
    if (result) return isWanted() ? result : undefined;
  }
}

/**
 * Polls the frames of a running cluster, and calls `use` with each result and with whether more is waiting.
 * `wants` returns "more", "nothing", or "all" for a new start from the oldest frame of the server.
 */
export async function poll(wants, use) {
  for (let from; ;) {
    const wanted = wants();
    if (wanted === "all") from = undefined;
    const result = wanted !== "nothing" && (await persistently(() => requestOnce("frames", from === undefined ? {} : { from })));
    const hasMore = result.next < result.end;
    if (result?.frames?.length) {
      if (source.kind === "node") result.frames = withChanges(result.frames, Boolean(result.before));
      from = result.next;
      use(result, hasMore);
    }
    if (!hasMore) await pause(pollMs);
  }
}
