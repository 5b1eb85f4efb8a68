"""The wall clock of the leader's node jumps forward and back. Keys do not expire early, their TTL does not follow the jump,
and sessions survive. The scenario clock-jumps of regression-sim checks that keys do not expire late."""

import glob
import os
import time

import pytest

from cluster import Cluster, wait_until

FAKETIME = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")


class Clock:
    """Fakes the wall clock of a node. Its monotonic clock is unaffected."""

    def __init__(self, cluster, name):
        self.file = os.path.join(cluster.dir, name + ".clock")
        self.step(0)
        cluster.environment[name] = {
            "LD_PRELOAD": FAKETIME[0],
            "FAKETIME_TIMESTAMP_FILE": self.file,
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }

    def step(self, seconds):
        with open(self.file + ".new", "w") as f:
            f.write("%+d\n" % seconds)
        os.rename(self.file + ".new", self.file)


def measure_lifetime(client, key, limit):
    """Sets the key with EX 2 and returns the seconds until it has expired."""
    begin = time.monotonic()  # Before the SET, so that a slow reply does not shorten the result.
    assert client("SET", key, "v", "EX", 2) == "OK", "SET with EX 2 failed"
    while client("GET", key) is not None:
        assert time.monotonic() - begin < limit, "%s lives longer than %s s" % (key, limit)
        time.sleep(0.01)
    return time.monotonic() - begin


@pytest.fixture
def cluster(serving):
    if not FAKETIME:
        pytest.skip("libfaketime is missing; tests/run installs it")
    cluster = Cluster()
    cluster.clocks = {name: Clock(cluster, name) for name in cluster.layout}
    return serving(cluster)


def test_jumps_of_one_wall_clock_expire_no_key_early(cluster):
    leader = cluster.leader()
    clock, c = cluster.clocks[leader], cluster.client(leader)
    assert c("TIME")[0].isdigit() and abs(int(c("TIME")[0]) - time.time()) < 3, "the clock must be correct at the start"
    requested = time.monotonic()
    assert c("SET", "lock", "v", "EX", 600) == "OK", "a lock for 10 minutes"
    taken = time.monotonic()
    for step in (60, 3600, -40, 0):
        clock.step(step)
        assert abs(int(c("TIME")[0]) - time.time() - step) < 3, "the clock did not jump by %d s" % step
        lived = measure_lifetime(c, "short", 15)
        assert lived > 1.8, "with the clock %+d s off, EX 2 lives %.2f s" % (step, lived)
        asked = time.monotonic()
        age = 600 - c("PTTL", "lock") / 1000
        # Both commands were performed between their sending and their reply, so these bounds also hold on a busy machine.
        assert (
            asked - taken - 0.5 < age < time.monotonic() - requested + 0.5
        ), "with the clock %+d s off, the lock is %.2f s old, not %.2f" % (step, age, asked - taken)
    wait_until(lambda: cluster.logged(leader, "wall clock is far from the others'"), "the wrong clock is logged")


def test_keys_that_expire_during_an_outage_are_gone_afterwards(cluster):
    leader = cluster.leader()
    c = cluster.client(leader)
    assert c("SET", "old", "v", "EX", 3) == "OK" and c("SET", "long", "v", "EX", 1000) == "OK", "two keys"
    for name in list(cluster.processes):
        cluster.kill(name)
    for each in cluster.clocks.values():
        each.step(500)
    cluster.start(*cluster.layout)
    c = cluster.client(leader)
    assert c.retry("GET", "old") is None, "the first read finds a key that expired during the outage"
    cluster.wait_for_service()
    assert 450 < c("TTL", "long") < 510, "wrong TTL after the outage: %s" % c("TTL", "long")
