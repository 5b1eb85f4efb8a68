"""Nodes restart after missing membership changes, or after all nodes crashed.

As soon as a majority runs, every node must answer reads, even before the first write. Then it must accept writes."""

import time

import pytest

from cluster import Client, Cluster, ReplyError
from members import EXTRA, add, change, join, replace, restart_joined, start_node, wait_for_exit

LIMIT = 20.0


def first_reply(port, *command):
    """Retries the command until it succeeds. Returns the elapsed seconds."""
    start = time.monotonic()
    while True:
        try:
            client = Client(port, timeout=LIMIT)
            client(*command)
            client.close()
            return time.monotonic() - start
        except (OSError, ReplyError) as problem:
            assert time.monotonic() - start < LIMIT, "%s at %d: %s after %.0f s" % (" ".join(command), port, problem, LIMIT)
            time.sleep(0.02)


def serves(cluster, names):
    """Returns the seconds until all nodes have answered a read, and the longest wait for a write after that."""
    start = time.monotonic()
    for name in names:
        first_reply(cluster.resp[name], "GET", "before")
    read = time.monotonic() - start
    return read, max(first_reply(cluster.resp[name], "SET", "after", name) for name in names)


def replaced_while_one_was_away(cluster, writes):
    """c is stopped, a replaced by d; then b and d are killed, and c and d return."""
    cluster.kill("c")
    join(cluster, "d", "b")
    replace(cluster, "a", "d", "--node=b")
    wait_for_exit(cluster, "a")
    write(cluster, "b", writes)
    cluster.kill("b", "d")
    cluster.start("c")
    restart_joined(cluster, "d")
    return "cd"


def removed_while_one_was_away(cluster, writes):
    """c is stopped, d added, a removed; all are killed, and c and d return."""
    cluster.kill("c")
    join(cluster, "d", "b")
    add(cluster, "d", "--node=b")
    write(cluster, "b", writes)
    change(cluster, "remove-node", "a", "--node=b")
    wait_for_exit(cluster, "a")
    write(cluster, "b", writes)
    cluster.kill("b", "d")
    restart_joined(cluster, "d")
    cluster.start("c")
    return "cd"


def all_replaced_but_one(cluster, writes):
    """c is stopped, a and b are replaced by d and e; then d and e are killed, and c and e return."""
    cluster.kill("c")
    join(cluster, "d", "b")
    replace(cluster, "a", "d", "--node=b")
    wait_for_exit(cluster, "a")
    join(cluster, "e", "d")
    replace(cluster, "b", "e", "--node=d")
    wait_for_exit(cluster, "b")
    write(cluster, "e", writes)
    cluster.kill("d", "e")
    start_node(cluster, "c", cluster.config)
    restart_joined(cluster, "e")
    return "ce"


def another_majority(cluster, writes):
    """c is stopped and a and b write; both are killed, and a and c return."""
    cluster.kill("c")
    write(cluster, "b", writes)
    cluster.kill("a", "b")
    cluster.start("a", "c")
    return "ac"


def write(cluster, name, count):
    client = cluster.client(name)
    for first in range(0, count, 50):
        client.pipeline([("SET", "k%d" % i, "x" * 200) for i in range(first, first + 50)])
    client.close()


@pytest.mark.parametrize(
    "outage", [replaced_while_one_was_away, removed_while_one_was_away, all_replaced_but_one, another_majority]
)
@pytest.mark.parametrize("writes", [0, 50, 2000])
def test_a_majority_serves_reads_and_then_writes(serving, outage, writes):
    cluster = serving(Cluster(extra=EXTRA))
    print("first read after %.2f s, first write after another %.2f s" % serves(cluster, outage(cluster, writes)))
