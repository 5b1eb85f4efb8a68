// A node records only samples of the health. This module turns them into the changes that steps would have made, so that the
// picture and the time axis work without steps.

/** @typedef {Map<string, [table: string, key: string, value: unknown]>} Entries */

/** Samples are up to 2 s apart, and a silent node delays one by 2.5 s. After a longer time, anything may have happened. */
export const maxSampleGapUs = 5e6;
const sampleLifetimeUs = 1e6;

/** @type {Entries} */
let entries = new Map();
/** @type {number | undefined} */
let sampledAt;

/** @param {any} sample */
function entriesOf(sample) {
  /** @type {Entries} */
  const all = new Map();
  /** @type {(table: string, key: string, value: unknown) => unknown} */
  const set = (table, key, value) => all.set(`${table}/${key}`, [table, key, value ?? null]);
  const acceptors = [];
  for (const { name, roles, state, mode, ballot, promised, slot_out: slotOut, connected = [] } of sample.nodes) {
    set("roles", name, roles);
    set("nodes", name, state);
    set(`leader ${name}`, "ballot_num", mode === "passive" ? null : ballot);
    set(`leader ${name}`, "mode", mode);
    set(`acceptor ${name}`, "ballot_num", promised);
    set(`replica ${name}`, "slot_out", slotOut);
    for (const other of connected) set("links", `${name} ${other}`, true);
    if (roles.includes("acceptor")) acceptors.push(name);
  }
  set("cluster", "acceptors", acceptors);
  set("health", "sample", sample);
  return all;
}

/** Returns the entries of a time without samples. Only the members remain. */
function unobservedEntries() {
  /** @type {Entries} */
  const all = new Map();
  for (const [id, [table, key, value]] of entries)
    if (["roles", "cluster", "nodes"].includes(table)) all.set(id, [table, key, table === "nodes" ? "unobserved" : value]);
  return all;
}

/**
 * The roles of a removed member stay, because earlier frames show that node.
 * @param {Entries} next
 */
function changesTo(next) {
  const removals = [...entries]
    .filter(([id, [table]]) => !next.has(id) && table !== "roles")
    .map(([, [table, key]]) => [table, key, null]);
  const updates = [...next].filter(([id, entry]) => JSON.stringify(entry) !== JSON.stringify(entries.get(id)));
  entries = next;
  return [...removals, ...updates.map(([, entry]) => entry)];
}

/**
 * Returns the frames with their changes, and with a frame "not observed" for each time without samples.
 * @param {{ n: number, t: number, changes?: any[][] }[]} frames of a node
 * @param {boolean} isStart the frames replace all earlier ones
 */
export function withChanges(frames, isStart) {
  if (isStart) [entries, sampledAt] = [new Map(), undefined];
  return frames.flatMap((frame) => {
    const sample = frame.changes?.[0][2],
      since = sampledAt ?? frame.t;
    sampledAt = frame.t;
    if (!sample) return [];
    const gap = { kind: "not observed", n: frame.n - 0.5, t: since + sampleLifetimeUs, length: frame.t - since };
    const before = gap.length > maxSampleGapUs ? [{ ...gap, changes: changesTo(unobservedEntries()) }] : [];
    return [...before, { ...frame, changes: changesTo(entriesOf(sample)) }];
  });
}
