"""The servers of apps/compare/wide, and a client that is fast enough to keep them busy."""

import dataclasses
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from typing import Self

from common import EVERY_ROLE, Processes, free_ports, redis_cli, start_synod, valkey_program, wait_until
from cluster import LONG_TIMEOUT, Client
from wide_timing import Side, cpu_seconds, timed

END = "end-of-pipeline"
ERROR = re.compile(rb"\n-([A-Z]{3}.*)")  # also within an array; no value of the benchmark has such a line


class Connection:
    """Sends pipelines, and only searches the replies for errors, because parsing them would take most of a run's time."""

    def __init__(self, port: int) -> None:
        self.client = Client(port, timeout=120)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.client.close()

    def exchange(self, commands: bytes) -> None:
        self.client.sock.sendall(commands + Client.encode(["ECHO", END]))
        self.drain()

    def drain(self) -> None:
        """Reads up to END. Exits after an error reply."""
        received = b"\n"
        while not received.endswith(END.encode() + b"\r\n"):
            if not (chunk := self.client.sock.recv(1 << 18)):
                sys.exit(f"the server at port {self.client.target[0]} has closed the connection")
            received = received[-len(END) - 2 :] + chunk
            if b"-" in received and (error := ERROR.search(received)):
                sys.exit(f"error reply at port {self.client.target[0]}: {error[1].decode(errors='replace')}")

    def pipelining(self, steps: list[bytes], clock: Callable[[], float], subscribers: Sequence["Connection"] = ()) -> Side:
        """Returns a side that sends `steps` as one pipeline, again and again. The subscribers listen to the channel `news`."""
        last = Client.encode(["PUBLISH", "news", END]) if subscribers else b""

        def perform(count: int) -> None:
            for done in range(0, count, len(steps)):
                self.exchange(b"".join(steps[: count - done]) + last)
                for subscriber in subscribers:
                    subscriber.drain()

        return timed(perform, clock)


@dataclasses.dataclass
class Server:
    """A Redis port, and the processes whose CPU time counts."""

    name: str
    port: int
    pids: list[int]

    def cpu_seconds(self) -> float:
        return cpu_seconds(*self.pids)


def start_node(processes: Processes) -> Server:
    cluster = start_synod(processes, [EVERY_ROLE], has_tls=False, tables=LONG_TIMEOUT)
    return Server("a whole node", cluster.resp["n0"], [cluster.processes["n0"].pid])


def start_gateway(processes: Processes) -> Server:
    """Starts a gateway-only node, and a whole node that serves it."""
    cluster = start_synod(processes, [EVERY_ROLE, ["gateway"]], has_tls=False, tables=LONG_TIMEOUT)
    return Server("a gateway-only node", cluster.resp["n1"], [process.pid for process in cluster.processes.values()])


class Valkey(Server):
    """One Valkey that syncs each write."""

    def __init__(self, processes: Processes) -> None:
        super().__init__("Valkey", free_ports(1)[0], [])
        self.directory = tempfile.mkdtemp(dir=processes.directory)
        processes.callback(self.stop)
        self.start()

    def start(self) -> None:
        options = "--bind 127.0.0.1 --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0"
        self.process = subprocess.Popen(
            [valkey_program(), *options.split(), "--save", "", "--enable-debug-command", "local", "--port", str(self.port)],
            cwd=self.directory,
            stdout=subprocess.DEVNULL,
        )
        self.pids = [self.process.pid]
        wait_until(lambda: redis_cli(self.port, "EXISTS", "missing") == "0\n", "Valkey serves")

    def stop(self) -> None:
        Processes.stop(self.process)
