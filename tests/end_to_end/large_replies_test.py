"""Large replies and many unread replies use bounded memory. A client that reads its replies is never disconnected."""

import signal
import socket

import pytest

from cluster import Cluster, ReplyError

MIB = 1 << 20
PATIENCE = 300  # seconds


def peak_bytes(cluster, node, since_now=False):
    """Returns the peak resident memory of the node. `since_now` resets the peak first."""
    pid = cluster.processes[node].pid
    if since_now:
        with open("/proc/%d/clear_refs" % pid, "w") as f:
            f.write("5")
    with open("/proc/%d/status" % pid) as f:
        return next(int(line.split()[1]) * 1024 for line in f if line.startswith("VmHWM"))


def error_of(client, *command):
    try:
        client(*command)
    except ReplyError as problem:
        return str(problem)
    return ""


@pytest.fixture
def cluster(serving):
    # Gigabytes are read here: on a busy machine some replies take longer than the usual request-timeout.
    cluster = serving(Cluster(extra='[gateway]\nrequest-timeout = "%ds"\n' % PATIENCE))
    client = cluster.client("a", timeout=PATIENCE)
    client("SET", "big", "x" * (7 * MIB))
    client("SET", "other", "1")
    client.close()
    return cluster


@pytest.mark.alone
def test_a_reply_above_the_limit_is_refused_with_bounded_memory(cluster):
    c = cluster.client("a", timeout=PATIENCE)
    before = peak_bytes(cluster, "a", since_now=True)
    assert sum(len(x) for x in c("MGET", *["big"] * 8)) == 56 * MIB, "a reply of 56 MiB"
    for keys in (60, 5000, 200000):
        assert "larger than the limit" in error_of(c, "MGET", *["big"] * keys), "MGET of %d large values" % keys
    c("MULTI")
    for _ in range(60):
        c("GET", "big")
    assert "nothing was changed" in error_of(c, "EXEC"), "EXEC of 60 large values"
    assert c("GET", "other") == b"1", "the connection must stay usable"
    c.close()
    grown = peak_bytes(cluster, "a") - before
    assert grown < 600 * MIB, "large replies cost %d MiB" % (grown // MIB)
    for node in ("b", "c"):
        assert cluster.resident_bytes(node) < 200 * MIB, "node %s uses memory for another node's replies" % node


@pytest.mark.alone
def test_pipelined_large_replies_use_bounded_memory(cluster):
    before = peak_bytes(cluster, "a", since_now=True)
    reader = cluster.client("a", timeout=PATIENCE)
    reader.send(*[("GET", "big")] * 40)
    for i in range(40):
        assert len(reader.read()) == 7 * MIB, "reply %d of 40" % i
    idle = cluster.client("a", timeout=PATIENCE)
    idle.send(*[("GET", "big")] * 64, ("INCR", "behind"), ("PING",))
    other = cluster.client("a", timeout=60)
    for _ in range(100):
        assert other("GET", "other") == b"1", "others are served"
    for i in range(64):
        assert len(idle.read()) == 7 * MIB, "reply %d of 64" % i
    assert idle.read() == 1 and idle.read() == "PONG", "the commands after the large replies"
    grown = peak_bytes(cluster, "a") - before
    assert grown < 600 * MIB, "pipelined large replies cost %d MiB" % (grown // MIB)


@pytest.mark.alone
def test_clients_that_share_a_query_get_their_own_replies(cluster):
    """The reads of several clients share a query. Each client must get its own replies, in order."""
    clients = [cluster.client("a", timeout=PATIENCE) for _ in range(6)]
    for each in clients:
        each("PING")
    sizes = [[2 * MIB + 10 * i + j for j in range(6)] for i in range(len(clients))]
    cluster.signal("a", signal.SIGSTOP)  # The node then reads all commands in one turn.
    for each, own in zip(clients, sizes):
        each.send(*[("GETRANGE", "big", 1, size) for size in own])
    cluster.signal("a", signal.SIGCONT)
    received = [[len(each.read()) for _ in own] for each, own in zip(clients, sizes)]
    assert received == sizes, "replies are mixed up: %s" % received


@pytest.mark.alone
def test_large_replies_during_watch_use_bounded_memory(cluster):
    """Reads in the same round as a WATCH respect the reply budget. The scenario clients-read-nothing checks the delay of WATCH."""
    before = peak_bytes(cluster, "a", since_now=True)
    idle = [cluster.client("a", timeout=PATIENCE) for _ in range(40)]
    watching = [cluster.client("a", timeout=PATIENCE) for _ in idle]
    for each, other in zip(idle, watching):
        each.send(*[("GET", "big")] * 20)
        other.send(("WATCH", "other"))
    for each in watching:
        reply = each.read()
        assert reply == "OK", "WATCH: %r" % reply
    grown = peak_bytes(cluster, "a") - before
    assert grown < 1000 * MIB, "large replies during WATCH cost %d MiB" % (grown // MIB)
    for each in idle + watching:
        each.close()


@pytest.mark.alone
def test_a_client_that_reads_only_after_its_last_command_stays_connected(serving):
    cluster = serving(Cluster())
    count = 300000
    c = cluster.client("a", timeout=PATIENCE)
    c("SET", "hundred", "x" * 100)
    s = socket.create_connection(("127.0.0.1", cluster.resp["a"]), 60)
    s.sendall(b"*2\r\n$3\r\nGET\r\n$7\r\nhundred\r\n" * count)
    missing = count * len(b"$100\r\n" + b"x" * 100 + b"\r\n")
    while missing > 0:
        got = s.recv(MIB)
        assert got, "the connection was closed; %d bytes of replies are missing" % missing
        missing -= len(got)
    s.close()
