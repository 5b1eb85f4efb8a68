"""The clients of the soak test for programs that embed Synod, and their history.

Each process of soak-node appends unique items to a list in each group, and reads that list. A failed write that was certainly not
performed stays out of the history, so the checker reports its item if a read returns it."""

import collections
import itertools
import random
import threading
import time

from checker import UNKNOWN, Operation, check_list
from cluster import Failure, check
from embedded_cluster import OUTSIDE

ITEMS_PER_LIST = 100
CALL_LIMIT = 90  # seconds; the library's timeout is 10 s, and a stopped process adds to that
THINK_TIME = 0.1  # the mean seconds between two calls of a client
LARGE_SHARE, LARGE_BYTES = 0.1, 20_000  # Such writes take the relays, and cause snapshots.
SLOW_SHARE, SLOW_STEPS = 0.05, 100_000  # Such queries take about 20 ms, so they run in parallel.
LOCAL_SHARE = 0.4  # of the reads


class Clients:
    def __init__(self, cluster):
        self.cluster = cluster
        self.lock = threading.Lock()
        self.history = collections.defaultdict(list)  # by group and key
        self.writes = collections.Counter()  # by group
        self.counts = collections.Counter()  # by outcome
        self.lengths = collections.Counter()  # of the longest local read, by node, group and key

    def spawn(self, load, seed):
        for name, number in itertools.product([*self.cluster.hosts, OUTSIDE], range(2)):
            load.run(self.follow, load, name, random.Random("%s %s %d" % (seed, name, number)))

    def follow(self, load, name, rng):
        while not load.stopping.wait(rng.expovariate(1 / THINK_TIME)):
            group = rng.randrange(self.cluster.count)
            if name not in self.cluster.processes:
                continue
            if rng.random() < 0.5:
                self.append(name, group, LARGE_BYTES if rng.random() < LARGE_SHARE else 0)
            else:
                read = self.read_locally if name != OUTSIDE and rng.random() < LOCAL_SHARE else self.read
                read(name, group, self.key(group), SLOW_STEPS if rng.random() < SLOW_SHARE else 0)

    def key(self, group):
        return "list%d" % (self.writes[group] // ITEMS_PER_LIST)

    def call(self, name, *words):
        """Returns the outcome and its text, and the start and the end of the call."""
        start = time.monotonic_ns()
        try:
            outcome, text = self.cluster.callers[name].start(*words).result(CALL_LIMIT)
        except TimeoutError:
            raise Failure("the call %s of %s has no outcome after %d s" % (words, name, CALL_LIMIT)) from None
        check(outcome not in ("error", "interrupted"), "the sound call %s of %s has failed: %s" % (words, name, text))
        return outcome, text, start, time.monotonic_ns()

    def append(self, name, group, padding=0, flaw="sound"):
        """Returns whether the write was acknowledged."""
        with self.lock:
            key, item = self.key(group), "%s-%d" % (name, self.counts["writes"])
            self.counts["writes"] += 1
            # The entry comes first, because a restore must find the writes that are in flight.
            write = Operation(item, time.monotonic_ns(), UNKNOWN, item)
            self.history[group, key].append(write)
        outcome, text, _, end = self.call(name, group, flaw, key, item, padding)
        with self.lock:
            self.counts["writes " + outcome] += 1
            self.writes[group] += outcome != "not-performed"
            if outcome == "done":
                write.end, write.saw = end, int(text)
            elif outcome == "not-performed":
                self.history[group, key].remove(write)
        return outcome == "done"

    def read(self, name, group, key, steps=0):
        """Returns whether the read has succeeded."""
        outcome, text, start, end = self.call(name, group, "items", key, "-", steps)
        if outcome == "done":
            with self.lock:
                self.counts["reads"] += 1
                self.history[group, key].append(Operation("%s at %d" % (name, start), start, end, None, tuple(text.split())))
        return outcome == "done"

    def read_locally(self, name, group, key, steps):
        """A local read must be like a linearizable one that has started its age earlier."""
        lengths = self.lengths  # A restore replaces this object.
        earlier_length = lengths[name, group, key]
        outcome, text, start, end = self.call(name, group, "local-items", key, "-", steps)
        if outcome != "done":
            return
        age_ms, *items = text.split()
        check(len(items) >= earlier_length, "a local read of %s at %s has gone back in time" % (key, name))
        with self.lock:
            self.counts["local reads" if int(age_ms) < 2000 else "local reads older than 2 s"] += 1
            lengths[name, group, key] = max(lengths[name, group, key], len(items))
            described = "%s locally at %d, with an age of %s ms" % (name, start, age_ms)
            self.history[group, key].append(Operation(described, start - int(age_ms) * 1_000_000, end, None, tuple(items)))

    def await_service(self, limit):
        """Returns how long it took until each process could do a large write and a slow read in each group."""
        begin = time.monotonic()
        for name, group in itertools.product([*self.cluster.layout, OUTSIDE], range(self.cluster.count)):
            while not (self.append(name, group, LARGE_BYTES) and self.read(name, group, self.key(group), SLOW_STEPS)):
                check(time.monotonic() - begin < limit, "group %d does not serve %s within %d s" % (group, name, limit))
                time.sleep(0.1)
        return time.monotonic() - begin

    def read_all(self, names):
        for name, (group, key) in itertools.product(names, list(self.history)):
            check(self.read(name, group, key), "%s cannot read %s of group %d" % (name, key, group))

    def check(self):
        with self.lock:
            for (group, key), operations in self.history.items():
                problem = check_list(operations)
                check(problem is None, "the history of %s in group %d is not linearizable: %s" % (key, group, problem))

    def go_back_to(self, moment):
        """A backup may lack each write that had not returned at its start. Call this while no process runs."""
        self.check()
        with self.lock:
            self.lengths = collections.Counter()
            for operations in self.history.values():
                operations[:] = [
                    each if each.end < moment else Operation(each.client, each.call, UNKNOWN, each.wrote)
                    for each in operations
                    if each.end < moment or each.wrote is not None
                ]
