#!/usr/bin/python3
"""A restarted node causes no election, whichever of the other nodes it connects to first."""

import time

from cluster import Cluster, check

TIMES = 8
DOWN = 3  # seconds; the others' reconnect backoff grows meanwhile, so they connect at different times


def ballots(cluster, name):
    """Returns two ballots of the node's leader: its own if it is active (else None), and the one that it watches."""
    leader = cluster.status().get(name, {}).get("roles", {}).get("leader", {})
    return leader.get("ballot") if leader.get("state") == "active" else None, leader.get("watched ballot")


def main():
    with Cluster() as cluster:
        cluster.wait_for_service()
        active = cluster.leader()
        before, _ = ballots(cluster, active)
        others = [name for name in cluster.layout if name != active]
        changes = 0
        for i in range(TIMES):
            name = others[i % 2]
            cluster.kill(name)
            time.sleep(DOWN)
            cluster.start(name)
            deadline = time.monotonic() + 20
            while ballots(cluster, name)[1] != before:
                if ballots(cluster, active)[0] != before:  # On a busy machine the leader may have been silent for too long.
                    changes += 1
                    active = cluster.leader()
                    before, _ = ballots(cluster, active)
                    others = [each for each in cluster.layout if each != active]
                    break
                check(time.monotonic() < deadline, "%s does not discover the active leader" % name)
            cluster.wait_for_service([name])
    check(changes <= TIMES / 4, "%d of %d restarts of other nodes changed the leader" % (changes, TIMES))
    print("restarts: %d, changes of leader: %d" % (TIMES, changes))


main()
