"""The HTTP port of real processes: probes during the start and the stop, hostile requests, ok-to-stop, and synod-dev."""

import json
import random
import signal
import socket
import subprocess
import time

import pytest

from cluster import BIN, Cluster, ctl, free_ports, wait_until
from monitoring import get, metric, series_of

PATIENCE = 60


def wait_for_readiness(cluster, node, expected, path="/readyz"):
    wait_until(
        lambda: get(cluster.http[node], path)[1].startswith(expected),
        "%s of node %s says '%s'" % (path, node, expected),
        PATIENCE,
    )


def ok_to_stop(cluster, *arguments):
    done = subprocess.run(
        [BIN + "/synod-ctl", "--config-file=" + cluster.config, "ok-to-stop", *arguments],
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE,
    )
    return done.returncode, done.stdout + done.stderr


def exchange(port, request):
    """Returns everything that the port sends until it closes the connection."""
    with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connection:
        connection.sendall(request)
        connection.shutdown(socket.SHUT_WR)
        return connection.makefile("rb").read()


@pytest.fixture
def cluster(start):
    cluster = start(Cluster(has_http=True, top='drain-time = "10min"\n'))
    for node in "abc":
        wait_for_readiness(cluster, node, "ok", "/readyz?write")
    return cluster


def test_hostile_requests_are_refused_and_keep_no_probe_out(cluster):
    port = cluster.http["a"]
    for request, status in [
        (b"SET key value\r\n\r\n", 400),
        (random.Random(1).randbytes(5000), 400),
        (b"GET /" + b"x" * 20000, 431),
        (b"GET /livez HTTP/1.1\r\nContent-Length: 99999999999\r\n\r\n" + bytes(10000), 413),
        (b"DELETE /livez HTTP/1.1\r\n\r\n", 405),
        (b"GET /../etc/passwd HTTP/1.1\r\n\r\n", 404),
    ]:
        reply = exchange(port, request)
        assert reply.startswith(b"HTTP/1.1 %d " % status), "%r gets %r" % (request[:50], reply[:100])
    assert (
        exchange(port, b"GET /readyz HTTP/1.1\r\n\r\nHEAD /metrics HTTP/1.1\r\n\r\n" * 3).count(b"HTTP/1.1 200 OK") == 6
    ), "a pipeline"
    idle = [socket.create_connection(("127.0.0.1", port)) for _ in range(400)]
    assert get(port, "/livez") == (200, "ok\n"), "idle connections keep a probe out"
    assert metric(cluster, "a", "synod_http_connections") <= metric(
        cluster, "a", "synod_http_connections_limit"
    ), "too many connections"
    for connection in idle:
        connection.close()


@pytest.mark.main_use
def test_each_stage_of_a_command_is_timed(cluster):
    names = [
        "gateway_write",
        "gateway_read",
        "replica_batching",
        "replica_decision",
        "replica_perform",
        "replica_read_round",
        "leader_commander",
        "acceptor_sync",
    ]

    def counts(leader):
        series = series_of(get(cluster.http[leader], "/metrics")[1])
        return [series['synod_%s_duration_seconds_count{node="%s"}' % (name, leader)] for name in names]

    def all_counts_rise():  # On a busy machine, the leader can change, and its acceptor can lag.
        leader = cluster.leader()
        client, before = cluster.client(leader), counts(leader)
        for _ in range(20):
            client.retry("SET", "key", "value")
            client.retry("GET", "key")
        return all(later > earlier for earlier, later in zip(before, counts(leader)))

    wait_until(all_counts_rise, "each stage has new samples", PATIENCE)
    assert "synod_acceptor_syncs:" in cluster.client("a")("INFO", "synod").decode(), "INFO synod lacks the acceptor"


@pytest.mark.main_use
def test_a_stopping_node_is_unready_but_serves_and_no_other_node_may_stop(cluster):
    assert (
        ctl("--config-file=" + cluster.config, "ok-to-stop", "--wait", "a") == "node a may stop\n"
    ), "a healthy cluster cannot spare a node"
    assert ok_to_stop(cluster, "x")[0] == 2, "an unknown node"
    client = cluster.client("a")
    cluster.signal("a", signal.SIGTERM)
    wait_for_readiness(cluster, "a", "stopping")
    statuses = [get(cluster.http["a"], path)[0] for path in ("/livez", "/readyz", "/readyz?stopping=404")]
    assert statuses == [200, 503, 404], "statuses of a stopping node: %s" % statuses
    assert client.retry("SET", "key", "late") == "OK", "a stopping node does not serve"
    status, text = ok_to_stop(cluster, "--json", "b")
    assert status == 1 and "node a is not ready (stopping" in json.loads(text)["reason"], text
    begin = time.monotonic()
    assert ok_to_stop(cluster, "--wait=1", "b")[0] == 1 and time.monotonic() - begin >= 1, "--wait=1 does not wait"
    assert cluster.terminate("a") == 0, "a second signal does not end the drain time"
    assert ok_to_stop(cluster, "--wait", "a")[0] == 0, "a node that is down may not stop"


@pytest.mark.main_use
def test_a_node_without_a_majority_is_unready(cluster):
    cluster.kill("a", "b")
    wait_for_readiness(cluster, "c", "no majority")
    assert "synod_majority:no" in cluster.client("c")("INFO", "replication").decode(), "INFO reports a majority"
    wait_until(lambda: metric(cluster, "c", "synod_problem", ',code="no-majority"') == 1, "the problem no-majority", PATIENCE)


def test_a_joining_node_is_live_but_unready(cluster):
    """The node waits for a member, so its start does not end."""
    cluster.kill(*"abc")
    cluster.layout["d"] = cluster.layout["a"]
    cluster.address["d"], cluster.resp["d"], cluster.http["d"] = free_ports(3)
    cluster.write_config(cluster.dir + "/d.conf", "abcd")
    cluster.launch("d", config=cluster.dir + "/d.conf")
    wait_for_readiness(cluster, "d", "starting")
    wait_until(lambda: "node c at 127.0.0.1" in str(get(cluster.http["d"], "/readyz")), "/readyz names an absent node", PATIENCE)
    assert get(cluster.http["d"], "/livez")[0] == 200 and metric(cluster, "d", "synod_node_ready") == 0, "a node that starts"
    cluster.start("a", "b")
    wait_for_readiness(cluster, "d", "joining")


def test_the_only_node_may_never_stop():
    with Cluster(layout={"a": ["acceptor", "leader", "replica", "gateway"]}, has_http=True) as single:
        wait_for_readiness(single, "a", "ok")
        status, text = ok_to_stop(single, "--wait", "a")
        assert status == 1 and "waiting does not help" in text, text


def test_a_busy_port_is_reported():
    cluster = Cluster(has_http=True)
    with socket.create_server(("127.0.0.1", cluster.http["a"])):
        cluster.launch("a")
        assert cluster.processes["a"].wait(PATIENCE) == 1 and cluster.logged("a", "HTTP port: cannot listen") == 1, "a busy port"


@pytest.mark.main_use
def test_synod_dev_has_one_port_for_all_nodes():
    port, first, _, _ = free_ports(4)
    dev = subprocess.Popen([BIN + "/synod-dev", "--resp-port=%d" % first, "--log-level=warn"], stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: get(port, "/readyz?write") == (200, "ok\n"), "all nodes are ready", PATIENCE)
        assert get(port, "/readyz?node=b")[0] == 200 and get(port, "/readyz?node=x")[0] == 404, "the parameter node"
        for path, nodes in ("/metrics", "abc"), ("/metrics?node=b", "b"):
            found = [name for name in series_of(get(port, path)[1]) if name.startswith("synod_replica_slot_out")]
            assert found == ['synod_replica_slot_out{node="%s"}' % node for node in nodes], "%s has %s" % (path, found)
    finally:
        dev.terminate()
    assert dev.wait(PATIENCE) == 0, "synod-dev does not stop cleanly"
