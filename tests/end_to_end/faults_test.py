"""Kills nodes one by one and all at once, and suspends one, while clients on all nodes run a mixed load.

No acknowledged write is lost, no increment is performed twice, pipelined appends happen once and in order, and transfers keep the
total. A suspended node costs the others a bounded amount of memory.

Service must return after each fault. The scenarios of regression-sim check how soon."""

import contextlib
import random
import signal
import time

import pytest

from cluster import Load, ReplyError, wait_until

ACCOUNTS = 8
TOTAL = 1000 * ACCOUNTS


class Session:
    """A client that reconnects to its node until the load stops."""

    def __init__(self, cluster, node, load):
        self.cluster, self.node, self.load, self.connection = cluster, node, load, None

    def get(self):
        while not self.connection and not self.load.stopping.is_set():
            try:
                self.connection = self.cluster.client(self.node, timeout=20)
            except OSError:
                time.sleep(0.02)
        return self.connection

    def drop(self):
        if self.connection:
            self.connection.close()
        self.connection = None


def writer(session, name, acknowledged):
    """Sets its own key to increasing numbers. Records the last acknowledged and the last attempted value."""
    n = 0
    while not session.load.stopping.is_set():
        c = session.get()
        if not c:
            return
        n += 1
        acknowledged[name] = (acknowledged.get(name, (0, 0))[0], n)
        try:
            if c("SET", name, n) == "OK":
                acknowledged[name] = (n, n)
            assert int(c("GET", name)) >= acknowledged[name][0], "%s is older than an acknowledged write" % name
        except (OSError, ConnectionError, ReplyError):
            session.drop()


def incrementer(session, key, counts):
    """Counts attempted and acknowledged increments, and checks that the results increase."""
    seen = 0
    while not session.load.stopping.is_set():
        c = session.get()
        if not c:
            return
        try:
            counts["tried"] += 1
            value = c("INCR", key)
            counts["acknowledged"] += 1
            assert value > seen, "INCR %s returned %s after %s" % (key, value, seen)
            seen = value
        except (OSError, ConnectionError, ReplyError):
            session.drop()


def appender(session, key, state):
    """Pipelines numbered appends and records the acknowledged ones. Never sends a number twice."""
    while not session.load.stopping.is_set():
        c = session.get()
        if not c:
            return
        first = state["next"]
        batch = list(range(first, first + 20))
        state["next"] += len(batch)
        try:
            c.send(*[["APPEND", key, "%08d" % n] for n in batch])
            for n in batch:
                if not isinstance(c.read(), ReplyError):
                    state["acknowledged"].add(n)
        except (OSError, ConnectionError):
            session.drop()


def transferrer(session, seed):
    rng = random.Random(seed)
    while not session.load.stopping.is_set():
        c = session.get()
        if not c:
            return
        try:
            a, b = ("account:%d" % n for n in rng.sample(range(ACCOUNTS), 2))
            c("WATCH", a, b)
            x, y = int(c("GET", a)), int(c("GET", b))
            amount = rng.randint(1, 10)
            c("MULTI")
            c("SET", a, x - amount)
            c("SET", b, y + amount)
            c("EXEC")
        except (OSError, ConnectionError, ReplyError):
            session.drop()


def auditor(session):
    while not session.load.stopping.is_set():
        c = session.get()
        if not c:
            return
        try:
            values = c("MGET", *["account:%d" % n for n in range(ACCOUNTS)])
        except (OSError, ConnectionError, ReplyError):
            session.drop()
            continue
        total = sum(int(v) for v in values)
        assert total == TOTAL, "the accounts hold %d, not %d" % (total, TOTAL)


def await_service(cluster, names, what):
    print("%s: service after %.2f s" % (what, cluster.wait_for_service(names)), flush=True)


def check_appends(value, state, key):
    numbers = [int(value[i : i + 8]) for i in range(0, len(value), 8)]
    assert numbers == sorted(set(numbers)), "%s is out of order or has duplicates" % key
    missing = state["acknowledged"] - set(numbers)
    assert not missing, "%s lost acknowledged appends: %s" % (key, sorted(missing)[:5])


@contextlib.contextmanager
def mixed_load(cluster):
    """Runs clients on all nodes, and checks the data afterwards. Yields a function that waits for their progress on some nodes."""
    c = cluster.client("a")
    c("MSET", *[x for n in range(ACCOUNTS) for x in ("account:%d" % n, 1000)])
    load = Load()
    acknowledged, appends = {}, {}
    counts = {}
    for node in "abc":
        for i in range(2):
            load.run(writer, Session(cluster, node, load), "key:%s%d" % (node, i), acknowledged)
        counts[node] = {"tried": 0, "acknowledged": 0}
        load.run(incrementer, Session(cluster, node, load), "counter", counts[node])
        appends[node] = {"next": 0, "acknowledged": set()}
        load.run(appender, Session(cluster, node, load), "list:" + node, appends[node])
        load.run(transferrer, Session(cluster, node, load), node)
        load.run(auditor, Session(cluster, node, load))

    def await_progress(nodes, min_seconds):
        wanted = {node: counts[node]["acknowledged"] + 50 for node in nodes}
        time.sleep(min_seconds)  # A fast machine would otherwise write very little between two faults.
        wait_until(
            lambda: load.problems or all(counts[node]["acknowledged"] >= wanted[node] for node in nodes), "50 increments", 60
        )
        assert not load.problems, "a client failed"

    await_progress("abc", min_seconds=2)
    yield await_progress
    await_progress("abc", min_seconds=2)
    load.stop()
    for name in "abc":
        c = cluster.client(name)
        for key, (acked, tried) in acknowledged.items():
            value = int(c("GET", key) or 0)
            assert acked <= value <= tried, "%s is %d at %s, acknowledged %d, tried %d" % (key, value, name, acked, tried)
        counter = int(c("GET", "counter"))
        acked = sum(x["acknowledged"] for x in counts.values())
        tried = sum(x["tried"] for x in counts.values())
        assert acked <= counter <= tried, "counter is %d, acknowledged %d, tried %d" % (counter, acked, tried)
        for node, state in appends.items():
            check_appends(c("GET", "list:" + node), state, "list:" + node)
    print(
        "acknowledged: %d sets, %d increments, %d appends"
        % (sum(a for a, _ in acknowledged.values()), acked, sum(len(x["acknowledged"]) for x in appends.values()))
    )
    for name in "abc":
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name


@pytest.mark.long
@pytest.mark.main_use
def test_no_write_is_lost_or_repeated_when_nodes_are_killed(cluster):
    with mixed_load(cluster) as await_progress:
        for victim in ["a", "b", "c", cluster.leader()]:
            cluster.kill(victim)
            await_service(cluster, [n for n in "abc" if n != victim], "killed %s" % victim)
            await_progress("abc".replace(victim, ""), min_seconds=0.5)
            cluster.start(victim)
            await_service(cluster, "abc", "restarted %s" % victim)
        for name in "abc":
            cluster.kill(name)
        cluster.start(*"abc")
        await_service(cluster, "abc", "killed all three")


@pytest.mark.long
def test_a_suspended_leader_costs_the_other_nodes_bounded_memory(cluster):
    with mixed_load(cluster):
        victim = cluster.leader()
        others = [n for n in "abc" if n != victim]
        before = {n: cluster.resident_bytes(n) for n in others}
        cluster.signal(victim, signal.SIGSTOP)
        await_service(cluster, others, "stopped %s" % victim)
        time.sleep(10)
        grown = {n: cluster.resident_bytes(n) - before[n] for n in others}
        print("stopped 10 s: the others grew by %s MiB" % {n: g >> 20 for n, g in grown.items()}, flush=True)
        assert max(grown.values()) < 160 << 20, "a stopped node cost %s" % grown
        cluster.signal(victim, signal.SIGCONT)
        await_service(cluster, "abc", "continued %s" % victim)
