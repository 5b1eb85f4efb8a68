"""A leader that gets SIGTERM transfers its leadership before it stops, and no write fails.

With --measure, prints the longest wait for a write in each of 40 failovers after SIGKILL and after SIGTERM."""

import statistics
import time

import pytest

from cluster import Load, wait_until


def longest_wait(cluster, stop):
    """Stops the leader's node while a client writes through another node, and starts it again. Returns milliseconds."""
    wait_until(
        lambda: not cluster.problems() and all(all(x["connections"].values()) for x in cluster.status().values()), "healthy", 60
    )
    leader = cluster.leader()
    client, load, waits = cluster.client("b" if leader == "a" else "a", 60), Load(), []

    def write():
        while not load.stopping.is_set():
            started = time.monotonic()
            client("INCR", "n")
            waits.append(time.monotonic() - started)

    def await_writes(count):
        first = len(waits)
        for wanted in range(first, first + count + 1, 100):  # A busy machine is slow, so the time limit applies to each step.
            wait_until(lambda: len(waits) > wanted or load.problems, "100 further writes", 60)

    load.run(write)
    await_writes(300)
    stop(leader)
    await_writes(1000)
    load.stop()
    client.close()
    cluster.start(leader)
    cluster.wait_for_service()
    return 1000 * max(waits)


@pytest.mark.main_use
def test_a_leader_hands_over_before_it_stops_and_no_write_fails(cluster):
    def stop(node):
        assert cluster.terminate(node) == 0, "the leader does not stop cleanly"

    longest_wait(cluster, stop)
    assert any(
        cluster.logged(node, "transfers its leadership") for node in "abc"
    ), "the leader has not transferred its leadership"


@pytest.mark.measurement
@pytest.mark.parametrize("name", ["SIGKILL", "SIGTERM"])
def test_writes_continue_through_40_failovers(cluster, name):
    times = [longest_wait(cluster, cluster.kill if name == "SIGKILL" else cluster.terminate) for _ in range(40)]
    print("%s: median %.0f ms, longest %.0f ms" % (name, statistics.median(times), max(times)))
