"""A leader that gets SIGTERM hands over before it stops, and no write fails.

With --measure, prints the longest wait for a write in each of 40 failovers after SIGKILL and after SIGTERM instead."""

import statistics
import sys
import time

from cluster import Cluster, Load, check, wait_until


def longest_wait(cluster, stop):
    """Stops the leader's node while a client writes through another node, and starts it again. Returns milliseconds."""
    wait_until(lambda: not cluster.problems() and all(all(x["connections"].values()) for x in cluster.status().values()), "healthy", 60)
    leader = cluster.leader()
    client, load, waits = cluster.client("b" if leader == "a" else "a", 60), Load(), []

    def write():
        while not load.stopping.is_set():
            started = time.monotonic()
            client("INCR", "n")
            waits.append(time.monotonic() - started)
    load.run(write)
    wait_until(lambda: len(waits) > 300 or load.problems, "writes before the stop", 60)
    stop(leader)
    before = len(waits)
    wait_until(lambda: len(waits) > before + 1000 or load.problems, "writes after the stop", 60)
    load.stop()
    client.close()
    cluster.start(leader)
    cluster.wait_for_service()
    return 1000 * max(waits)


with Cluster() as running:
    running.wait_for_service()
    if sys.argv[1:] == ["--measure"]:
        for name, action in ("SIGKILL", running.kill), ("SIGTERM", running.terminate):
            times = [longest_wait(running, action) for _ in range(40)]
            print("%s: median %.0f ms, longest %.0f ms" % (name, statistics.median(times), max(times)), flush=True)
    else:
        longest_wait(running, lambda node: check(running.terminate(node) == 0, "the leader does not stop cleanly"))
        assert any(running.logged(node, "transfers its leadership") for node in "abc"), "the leader has not handed over"
        print("failovers: " + __doc__.splitlines()[0])
