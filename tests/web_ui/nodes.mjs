// Starts three processes of synod-node.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { freePorts, run, start } from "./browser.mjs";

const names = ["a", "b", "c"];

/**
 * Calls `use` with the cluster. `prepare` gets its directory, and returns the first lines of the cluster file. `tables` end that
 * file. Each port is followed by a free one, for a second group.
 */
export async function withNodes(
  use,
  { prepare = () => "auto-bootstrap = true", tables = "", httpHost = "127.0.0.1", hasGateways = true } = {},
) {
  const first = await freePorts(20),
    directory = mkdtempSync("nodes-"),
    file = `${directory}/cluster.conf`,
    running = new Map();
  const portOf = (kind, name) => first + 6 * ["link", "resp", "http"].indexOf(kind) + 2 * names.indexOf(name);
  const table = (name) => `[[node]]\nname = "${name}"\naddress = "127.0.0.1:${portOf("link", name)}"
http = "${httpHost}:${portOf("http", name)}"\n${hasGateways ? `resp = "127.0.0.1:${portOf("resp", name)}"` : ""}
roles = ["replica", "leader", "acceptor"${hasGateways ? ', "gateway"' : ""}]\n`;
  writeFileSync(file, `cluster = "test"\n${prepare(directory)}\n${tables}\n${names.map(table).join("")}`);
  const cluster = {
    portOf,
    addressOf: (name) => `http://127.0.0.1:${portOf("http", name)}/`,
    ctl: (...words) => run("synod-ctl", `--config-file=${file}`, ...words),
    start: async (name) => {
      const options = [`--config-file=${file}`, `--node=${name}`, `--data-dir=${directory}/${name}`];
      running.set(name, await start("synod-node", options, /listening for health checks/));
    },
    kill: (name) => running.get(name).stop("SIGKILL"),
    freeze: (name) => running.get(name).signal("SIGSTOP"),
  };
  try {
    await Promise.all(names.map(cluster.start));
    await use(cluster);
  } finally {
    await Promise.all(names.filter((name) => running.has(name)).map(cluster.kill));
    rmSync(directory, { recursive: true });
  }
}
