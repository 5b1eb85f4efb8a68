"""Injects random faults with pauses between them. Two faults may coincide if together they leave a majority intact.

To add a fault, derive a class from Fault and list it in FAULTS. The faults of this file never destroy durable state: they do not
shorten a log or wipe a directory, and they delete only the newer of two snapshots."""

import contextlib
import os
import random
import shutil
import signal
import socket
import subprocess
import time
from collections import Counter, deque

from cluster import Failure, check
from loopback import ports_of, silent_ports, slow_ports
from resources import DISK_RESERVE

PAUSE = (0.5, 4.0)  # seconds between two faults
# Ranges for the seconds that a fault lasts. Some bugs show only between two timeouts, such as those of elections (0.5 to 5 s)
# and of requests (3 s), so every range is used equally often.
DURATIONS = ((0.2, 0.5), (0.5, 1.0), (1.0, 2.0), (2.0, 3.0), (3.0, 5.0), (5.0, 10.0))
START_LIMIT = 60  # seconds for starting or stopping nodes
SERVICE_LIMIT = 30.0  # seconds until every node acknowledges writes again


@contextlib.contextmanager
def time_limit(seconds, what):
    """Raises Failure if the block takes longer than `seconds`. Works only in the main thread."""

    def late(*_):
        raise Failure("%s takes longer than %d s" % (what, seconds))

    before = signal.signal(signal.SIGALRM, late)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


class Fault:
    """A fault that lasts from begin() to end(). `nodes` is empty if it targets no particular node."""

    name = ""
    affected = 0  # the number of nodes that the fault targets
    serves = False  # whether these nodes must still serve their clients
    restarts = False  # whether their processes exit
    loses_data = False  # whether they lose a directory, or their shared memory

    def __init__(self, nemesis, nodes):
        self.nemesis, self.cluster, self.nodes = nemesis, nemesis.cluster, nodes

    @classmethod
    def possible(cls, cluster):
        """Returns whether this machine supports the fault."""
        return True

    def begin(self):
        raise NotImplementedError

    def end(self):
        raise NotImplementedError


class Kill(Fault):
    name, affected, restarts = "killed", 1, True

    def begin(self):
        self.cluster.kill(*self.nodes)

    def end(self):
        self.cluster.start(*self.nodes)


class KillAll(Kill):
    name, affected = "all killed", 3


class Terminate(Kill):
    name = "terminated"

    def begin(self):
        for node in self.nodes:
            status = self.cluster.terminate(node, START_LIMIT)
            check(status == 0, "node %s exited with status %s after SIGTERM" % (node, status))


class LoseSnapshot(Kill):
    """Deletes the newer of two snapshots. This is allowed because only the older one counts as durable."""

    name = "lost its newest snapshot"

    def begin(self):
        super().begin()
        for directory in (each for node in self.nodes for each in self.cluster.replica_directories(node)):
            stored = sorted(each for each in os.listdir(directory) if each.endswith(".snapshot"))
            if len(stored) > 1:
                os.remove(os.path.join(directory, stored[-1]))


class Stop(Fault):
    name, affected = "stopped", 1

    def begin(self):
        self.signal(signal.SIGSTOP)

    def end(self):
        self.signal(signal.SIGCONT)

    def signal(self, number):
        for node in self.nodes:
            self.cluster.signal(node, number)


class PauseHost(Stop):
    """Like a paused virtual machine, the node's kernel acknowledges no packet either. TCP therefore retransmits old commands later."""

    name = "host paused"

    @classmethod
    def possible(cls, cluster):
        return cluster.loopback.supports(silent_ports([1]))

    def begin(self):
        super().begin()
        ports = [port for node in self.nodes for port in ports_of(self.cluster.processes[node].pid)]
        self.silence = self.cluster.loopback.start(silent_ports(ports or [1]))  # The process may have crashed.

    def end(self):
        self.silence.close()
        super().end()


class SlowLinks(Fault):
    """Delays the packets between all nodes, and limits their total rate. The clients' connections stay fast."""

    name = "slow links"
    # The guarantees expect 8 Mbit/s for each link. Here three ports share the rate, and four idle nodes already send 1.5 Mbit/s.
    MEGABITS_PER_SECOND, ROUND_TRIP_SECONDS = (8, 16, 32), (0.01, 0.05, 0.2)

    def __init__(self, nemesis, nodes):
        super().__init__(nemesis, nodes)
        self.rate, self.round_trip = nemesis.rng.choice(self.MEGABITS_PER_SECOND), nemesis.rng.choice(self.ROUND_TRIP_SECONDS)

    @classmethod
    def possible(cls, cluster):
        return cluster.loopback.supports(slow_ports([1], megabits_per_second=1, round_trip_seconds=0))

    def begin(self):
        ports = self.cluster.peer_ports()
        self.slowness = self.cluster.loopback.start(slow_ports(ports, self.rate * (len(ports) // 3), self.round_trip))

    def end(self):
        self.slowness.close()


class ResetClients(Fault):
    """The clients reset their own connections right after sending commands."""

    name = "clients reset"

    def begin(self):
        self.nemesis.resets.ask()

    def end(self):
        self.nemesis.resets.ask()


class ResetLinks(Fault):
    """Resets all connections between nodes."""

    name = "links reset"

    @classmethod
    def possible(cls, cluster):
        """Needs root and kernel support for `ss -K`."""
        if not shutil.which("ss"):
            return False
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            with socket.create_connection(("127.0.0.1", port)) as one, server.accept()[0]:
                reset_connections(port)
                one.settimeout(0.1)
                try:
                    one.recv(1)
                except TimeoutError:
                    return False
                except ConnectionError:
                    pass  # The reset worked.
                return True

    def begin(self):
        for port in self.cluster.peer_ports():
            reset_connections(port)

    def end(self):
        self.begin()


def reset_connections(port):
    subprocess.run(
        ["ss", "-K", "-tn", "src 127.0.0.1 and dst 127.0.0.1 and ( sport = :%d or dport = :%d )" % (port, port)],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )


class ReplaceNode(Fault):
    """Replaces a node by one with a new name and an empty data directory.

    The old node is either killed first or exits after its removal. Sometimes it runs the active leader."""

    name, affected, restarts = "replaced", 1, True
    DEAD_SHARE, LEADER_SHARE = 0.5, 0.4

    def __init__(self, nemesis, nodes):
        super().__init__(nemesis, nodes)
        self.dead, self.leads = nemesis.rng.random() < self.DEAD_SHARE, nemesis.rng.random() < self.LEADER_SHARE
        self.serves = not self.dead
        self.name = ("leader " if self.leads else "") + ("killed and " if self.dead else "") + self.name
        self.by = {}

    def begin(self):
        for node in self.nodes:
            if self.leads:
                self.cluster.lead(node)
            if self.dead:
                self.cluster.kill(node)
            self.by[node] = self.cluster.join(node)

    def end(self):
        for node in self.nodes:
            self.cluster.replace(node, self.by[node])


class FullDisk(Fault):
    """Fills a disk completely, or until slightly less than the reserve is free. The node must detect this, and later recover.

    The node counts as affected because it accepts no new values. The other acceptors do, so writes continue at all nodes."""

    name, affected, serves = "disk full", 1, True

    def __init__(self, nemesis, nodes):
        super().__init__(nemesis, nodes)
        self.left = nemesis.rng.choice((0, DISK_RESERVE * 3 // 4))

    @classmethod
    def possible(cls, cluster):
        return bool(cluster.disks)

    def begin(self):
        self.cluster.fill(self.nodes, self.left)

    def end(self):
        self.cluster.free(self.nodes)


class AllDisksFull(FullDisk):
    """Writes are refused immediately and have no effect. Reads continue."""

    name, affected, serves = "all disks full", 3, False


class Nemesis:
    """Draws faults from a shuffled deck, so that all kinds are equally frequent. A subclass checks the cluster after each round.

    Only the drawn pauses and durations count as time, so the faults of a seed do not depend on the machine's speed."""

    FAULTS = ()
    MINORITY = 1
    TWO_SHARE = 0.35  # probability that a second fault is added
    ROUND_LIMIT = START_LIMIT + 10  # seconds

    def __init__(self, cluster, seed, seconds):
        self.cluster = cluster
        self.rng = random.Random("faults %s" % seed)
        self.begin, self.seconds = time.monotonic(), seconds
        self.planned_seconds = 0  # the sum of the pauses and durations drawn so far
        self.possible = [each for each in self.FAULTS if each.possible(cluster)]
        self.unsupported = [each.name for each in self.FAULTS if each not in self.possible]
        self.deck = []
        self.durations = []  # a second deck
        self.done = Counter()
        self.recent = deque(maxlen=20)  # printed if the test fails

    def follow(self, load):
        """Injects faults until the time is up or a check has failed."""
        while self.planned_seconds < self.seconds and not self.wait(load, self.rng.uniform(*PAUSE)):
            self.round(load, self.draw(), self.draw_duration())

    def wait(self, load, seconds):
        """Advances the run by `seconds`. Returns whether the load has stopped."""
        self.planned_seconds += seconds
        return load.stopping.wait(seconds)

    def round(self, load, faults, seconds):
        self.log(
            "%s for %.1f s: %s"
            % (name_of(faults), seconds, ", ".join(self.cluster.node_name(node) for each in faults for node in each.nodes) or "-")
        )
        with time_limit(self.ROUND_LIMIT, name_of(faults)):
            for each in faults:
                each.begin()
            self.wait(load, seconds)
            for each in self.in_order_of_ends(faults):
                each.end()
        self.log("all nodes serve, after %.2f s" % self.await_service(faults))
        self.done.update(each.name for each in faults)

    def in_order_of_ends(self, faults):
        return faults

    def await_service(self, faults):
        """Returns the seconds until the cluster has recovered."""
        raise NotImplementedError

    def draw_duration(self):
        self.durations = self.durations or self.rng.sample(DURATIONS, len(DURATIONS))
        return self.rng.uniform(*self.durations.pop())

    def draw(self):
        first = self.deal()
        if first.affected > self.MINORITY or self.rng.random() > self.TWO_SHARE:
            return [first]
        return [first, self.deal(besides=first)]

    def deal(self, besides=None):
        """Returns the first fault in the deck that is allowed now."""
        while True:
            for kind in sorted(self.deck, key=self.rank):
                if self.fits(kind, besides):
                    self.deck.remove(kind)
                    return kind(self, self.targets(kind))
            self.deck += self.rng.sample(self.possible, len(self.possible))

    def rank(self, kind):
        """Kinds with a lower rank are dealt first."""
        return 0

    def fits(self, kind, besides):
        return besides is None or (kind is not type(besides) and kind.affected + besides.affected <= self.MINORITY)

    def targets(self, kind):
        nodes = list(self.cluster.layout)
        return nodes if kind.affected > self.MINORITY else self.rng.sample(nodes, kind.affected)

    def log(self, text):
        self.recent.append("at %.2f s %s" % (time.monotonic() - self.begin, text))
        with open(os.path.join(self.cluster.dir, "faults"), "a") as f:
            print(time.strftime("%H:%M:%S"), self.recent[-1], file=f)


def name_of(faults):
    return " and ".join(sorted(each.name for each in faults))


class StoreNemesis(Nemesis):
    """Processes must live long enough to reveal leaks. In each third of the run, one node is therefore spared from individual
    restarts, and all nodes are killed together only in the first half."""

    FAULTS = (
        Kill,
        KillAll,
        Terminate,
        LoseSnapshot,
        Stop,
        PauseHost,
        SlowLinks,
        ResetClients,
        ResetLinks,
        ReplaceNode,
        FullDisk,
        AllDisksFull,
    )

    def __init__(self, cluster, resets, pauses, seed, seconds):
        super().__init__(cluster, seed, seconds)
        self.resets, self.pauses = resets, pauses
        self.spared = [self.rng.choice(list(cluster.layout)) for _ in range(3)]

    def part(self):
        """Returns the progress of the run in thirds, from 0 to just below 3."""
        return min(2.999, 3 * self.planned_seconds / self.seconds)

    def round(self, load, faults, seconds):
        self.pauses.begin_fault(name_of(faults), [node for each in faults for node in each.nodes if not each.serves])
        super().round(load, faults, seconds)
        self.pauses.end_fault()

    def await_service(self, faults):
        return self.cluster.wait_for_service(limit=SERVICE_LIMIT)

    def rank(self, kind):
        return not self.kills_all(kind)  # Such faults are rarely allowed.

    def fits(self, kind, besides):
        return super().fits(kind, besides) and (not self.kills_all(kind) or self.part() % 1 < 0.5)

    def kills_all(self, kind):
        return kind.restarts and kind.affected > self.MINORITY

    def targets(self, kind):
        spared = self.spared[int(self.part())] if kind.restarts and not self.kills_all(kind) else None
        return self.rng.sample([node for node in self.cluster.layout if node != spared], kind.affected)
