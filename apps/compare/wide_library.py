"""The rows of apps/compare/wide for typed calls and for SQLite. wide_node.cpp has their state machines and loads."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator

from common import EVERY_ROLE, program
from cluster import LONG_TIMEOUT, Client, Cluster
from wide_servers import Connection
from wide_timing import SIZES, Plan, Result, Side, cpu_seconds, timed

CLIENTS = {"node": "within the node", "connect": "through `connect`", "redis": "for a Redis client"}
# Each step has the name of its load, and of its reference.
RESULTS = {
    "a read returns structs": ("read-items", "read-items-bare"),
    "a read returns a map": ("read-map", "read-map-bare"),
    "a write returns structs": ("write-items", "write-items-bare"),
}
ARGUMENTS = {"a read takes structs": ("read-size", "read-size-bare"), "a write takes structs": ("write-size", "write-size-bare")}
NOTIFICATIONS = {
    "a subscriber gets the structs in one notification": ("emit-all", "emit-bare"),
    "a subscriber gets a notification for each struct": ("emit-each", "emit-bare"),
}
STATEMENTS = {
    "select one row": "select-one",
    "select all rows": "select-all",
    "insert one row": "insert-one",
    "insert all rows": "insert-all",
}
ALTERNATING = "a Redis pipeline alternates writes and reads (wall time)"


class LoadedNode(Cluster):
    """One wide-node, whose state machine has `count` items."""

    stdin = subprocess.PIPE

    def __init__(self, state_machine: str, count: int, seed: int) -> None:
        super().__init__({"a": EVERY_ROLE}, LONG_TIMEOUT, program("wide-node"), state_machine)
        self.count, self.seed = count, seed

    def node_command(self, name: str, config: str | None = None) -> list[str]:
        path = self.config if self.state_machine == "values" else os.path.join(self.dir, "plain.sqlite")
        return [self.program, self.state_machine, path, *super().node_command(name, config)[1:]]

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.processes["a"].pid)

    def perform(self, load: str, steps: int) -> None:
        process = self.processes["a"]
        print(steps, self.count, self.seed % 2**64, load, file=process.stdin, flush=True)
        if process.stdout.readline() != "done\n":
            sys.exit(f"wide-node has failed in the load '{load}'")

    def side(self, load: str) -> Side:
        return timed(lambda steps: self.perform(load, steps), self.cpu_seconds)


def compare_typed(plan: Plan, client: str, steps: dict[str, tuple[str, str]], large: int) -> Iterator[Result]:
    for size in SIZES:
        if not (rows := plan.select("typed " + CLIENTS[client], size, list(steps))):
            continue
        with LoadedNode("values", plan.draw_size(size, 10, large), plan.seed) as node, Connection(node.resp["a"]) as connection:

            def side(load: str) -> Side:
                if client != "redis":
                    return node.side(f"{client} {load}")
                return connection.pipelining([Client.encode([load])] * (100 if size == "small" else 1), node.cpu_seconds)

            node.perform("fill", 1)
            for name, step in rows.items():
                synod, bare = map(side, steps[step])
                yield plan.compare(name, synod, bare, "the bare encoding")


def typed(plan: Plan) -> Iterator[Result]:
    for client in ("node", "connect"):
        yield from compare_typed(plan, client, RESULTS | ARGUMENTS, 100_000)
        yield from compare_typed(plan, client, NOTIFICATIONS, 20_000)  # A notification has at most 1 MiB.
    yield from compare_typed(plan, "redis", RESULTS, 100_000)


def compare_orders(plan: Plan, name: str, node: LoadedNode, pairs: int) -> Result:
    """Compares a pipeline in which writes and reads alternate with one that has all writes first."""
    ids = plan.generator(name).choices(range(node.count), k=pairs)
    writes = [Client.encode(["insert-one", each, "name", 1.5]) for each in ids]
    reads = [Client.encode(["select-one", each]) for each in ids]
    orders = [write + read for write, read in zip(writes, reads)], writes + reads
    with Connection(node.resp["a"]) as connection:
        alternating, ordered = (connection.pipelining([b"".join(order)], time.monotonic) for order in orders)
        return plan.compare(name, alternating, ordered, "the sorted pipeline")


def sqlite(plan: Plan) -> Iterator[Result]:
    for size in SIZES:
        if not (rows := plan.select("SQLite", size, [*STATEMENTS, ALTERNATING])):
            continue
        with LoadedNode("table", plan.draw_size(size, 10, 100_000), plan.seed) as node:
            node.perform("fill", 1)
            for name, step in rows.items():
                if step == ALTERNATING:
                    yield compare_orders(plan, name, node, plan.draw_size(size, 10, 200))
                else:
                    yield plan.compare(name, node.side(STATEMENTS[step]), node.side(STATEMENTS[step] + "-plain"), "plain SQLite")
