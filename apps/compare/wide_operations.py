"""The rows of apps/compare/wide for an operator's work. Synod's figures include the CPU time of synod-ctl."""

import os
import resource
from collections.abc import Callable, Iterator

from common import EVERY_ROLE, Processes, redis_cli, start_synod, wait_until
from cluster import LONG_TIMEOUT, Client, ctl
from wide_servers import Connection, Valkey
from wide_timing import SIZES, Plan, Result, Side, cpu_seconds

BACKUP, COMPARE, RESTART = "backup (`SAVE`)", "compare-states (`DEBUG DIGEST`)", "restart from a snapshot"


class Stores:
    """One Synod node and one Valkey with the same keys. Each operation returns its CPU time."""

    def __init__(self, processes: Processes, plan: Plan, size: str) -> None:
        self.cluster = start_synod(processes, [EVERY_ROLE], has_tls=False, tables=LONG_TIMEOUT)
        self.valkey = Valkey(processes)
        generator = plan.generator("operations", size)
        pairs = [
            (generator.randbytes(8).hex(), generator.randbytes(50).hex()) for _ in range(plan.draw_size(size, 1000, 200_000))
        ]
        commands = [Client.encode(["MSET", *sum(pairs[i : i + 100], ())]) for i in range(0, len(pairs), 100)]
        for port in (self.cluster.resp["n0"], self.valkey.port):
            with Connection(port) as connection:
                connection.exchange(b"".join(commands))
        # Both stores write a snapshot, so that a restart replays no log.
        self.control("compare-states")
        self.ask_valkey("BGREWRITEAOF")
        wait_until(lambda: "aof_rewrite_in_progress:0" in redis_cli(self.valkey.port, "INFO"), "Valkey has rewritten its log")

    def node_seconds(self) -> float:
        return cpu_seconds(self.cluster.processes["n0"].pid)

    def control(self, *words: str) -> float:
        def clock() -> float:
            children = resource.getrusage(resource.RUSAGE_CHILDREN)
            return self.node_seconds() + children.ru_utime + children.ru_stime

        self.cluster.wait_for_service()  # After this write, the node cannot reuse its latest snapshot.
        before = clock()
        ctl("--config-file=" + self.cluster.config, *words)
        return clock() - before

    def back_up_node(self) -> float:
        path = os.path.join(self.cluster.dir, "backup")
        seconds = self.control("backup", path)
        os.remove(path)
        return seconds

    def restart_node(self) -> float:
        self.cluster.terminate("n0")
        self.cluster.start("n0")
        self.cluster.wait_for_service()
        return self.node_seconds()

    def ask_valkey(self, *words: str) -> float:
        with Connection(self.valkey.port) as connection:
            before = self.valkey.cpu_seconds()
            connection.exchange(Client.encode(words))
            return self.valkey.cpu_seconds() - before

    def restart_valkey(self) -> float:
        self.valkey.stop()
        self.valkey.start()
        return self.valkey.cpu_seconds()


def repeated(operation: Callable[[], float]) -> Side:
    return lambda steps: sum(operation() for _ in range(steps))


def operations(plan: Plan) -> Iterator[Result]:
    for size in SIZES:
        if not (rows := plan.select("operations", size, [BACKUP, COMPARE, RESTART])):
            continue
        with Processes() as processes:
            stores = Stores(processes, plan, size)
            sides: dict[str, tuple[Callable[[], float], Callable[[], float]]] = {
                BACKUP: (stores.back_up_node, lambda: stores.ask_valkey("SAVE")),
                COMPARE: (lambda: stores.control("compare-states"), lambda: stores.ask_valkey("DEBUG", "DIGEST")),
                RESTART: (stores.restart_node, stores.restart_valkey),
            }
            for name, step in rows.items():
                synod, valkey = map(repeated, sides[step])
                yield plan.compare(name, synod, valkey, "Valkey")
