"""The soak test's mode for programs that embed Synod. The seed selects the program's features and the faults.

A run fails if an acknowledged write is missing or repeated, a read is staler than it claims, replicas differ, a node exits without
a cause, or service does not return by itself."""

import random

from cluster import Load, check
from embedded_clients import Clients
from embedded_cluster import OUTSIDE, EmbeddedCluster, Program
from embedded_faults import SERVICE_LIMIT, EmbeddedNemesis
from nemesis import START_LIMIT


def cluster_of(seed):
    return EmbeddedCluster(Program.draw(random.Random("program %d" % seed)))


def soak(cluster, seed, minutes):
    """Runs the test. Raises an exception if a check fails."""
    print(cluster.features, flush=True)
    clients, load = Clients(cluster), Load()
    nemesis = EmbeddedNemesis(cluster, clients, seed, 60 * minutes)
    try:
        bootstrap(cluster, clients)
        load.run(cluster.supervise, load)
        clients.spawn(load, seed)
        try:
            nemesis.follow(load)
        finally:
            load.stop()
        check_after_restart(cluster, clients)
    except Exception:
        print("the last faults:", *nemesis.recent, sep="\n  ", flush=True)
        raise
    print("faults:", ", ".join("%s %d" % each for each in sorted(nemesis.done.items())))
    if nemesis.unsupported:
        print("faults that this machine does not support:", ", ".join(nemesis.unsupported))
    print("checked:", ", ".join("%d %s" % (count, what) for what, count in sorted(clients.counts.items())))


def bootstrap(cluster, clients):
    cluster.start(*cluster.layout)
    if cluster.features.in_code:
        outcome, text, *_ = clients.call(cluster.hosts_of(0)[0], 0, "bootstrap")
        check(outcome == "done", "bootstrap() has failed: " + text)
    else:
        cluster.must("init")
    cluster.start(OUTSIDE)
    for group in range(cluster.count):
        outcome, text, *_ = clients.call(OUTSIDE, group, "setup")
        check(outcome == "done", "the first write of group %d has failed: %s" % (group, text))
    cluster.await_health()


def check_after_restart(cluster, clients):
    """Verifies the files of the stopped nodes, reads all lists at each restarted node, and compares the replicas."""
    cluster.await_health()
    for node in cluster.layout:
        status = cluster.terminate(node, START_LIMIT)
        check(status == 0, "node %s exited with status %s after SIGTERM" % (node, status))
    for node in cluster.layout:
        cluster.must("verify", cluster.data(node))
    cluster.start(*cluster.layout)
    clients.await_service(SERVICE_LIMIT)
    clients.read_all(cluster.layout)
    clients.check()
    cluster.must("compare-states")
    cluster.check_logs()
