"""Clusters of orders-node, whose state machine has two releases."""

from cluster import Cluster


def orders_cluster(releases, extra=""):
    """`releases` has the release of each of the nodes a, b and c."""
    cluster = Cluster(program="orders-node", state_machine="orders", extra=extra)
    for name, release in zip("abc", releases):
        cluster.environment[name] = {"ORDERS_RELEASE": release}
    return cluster


def totals(cluster):
    return [cluster.client(name).retry("TOTAL") for name in "abc"]
