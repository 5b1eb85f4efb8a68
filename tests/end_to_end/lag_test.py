"""A node that lags, a short outage, and nodes that return. The cases with hosts need root.

The scenarios in lag_scenarios.cpp and cut_scenarios.cpp check the times."""

import subprocess
import time

import pytest
import redis

from cluster import EVERY_ROLE, Cluster, Load, wait_until
from hosts import HOSTS, TAG
from members import change, ctl, refused
from network import ip, limit_rate

PATIENCE = 90  # seconds


def wait_for_service(hosts):
    wait_until(lambda: ctl(hosts.cluster, "status")[0] == 0 and hosts.uses_local_replicas(), "the cluster is healthy", PATIENCE)


def page(hosts, name, path):
    return hosts.run(name, "curl", "--silent", "--noproxy", "*", "127.0.0.1:7401/" + path)


@pytest.fixture
def hosts(start_hosts):
    hosts = start_hosts(top="allow-plain-traffic = true\n", ports='resp = "0.0.0.0:7201"\nhttp = "7401"')
    ip("address", "add", "10.77.0.9/24", "dev", TAG)
    wait_for_service(hosts)
    # The status can be healthy while a node that has just started is unready.
    wait_until(lambda: hosts.logged("connected with node") >= 6, "all links are up", PATIENCE)
    wait_until(lambda: all(page(hosts, name, "readyz") == "ok" for name in HOSTS), "all nodes are ready", PATIENCE)
    return hosts


@pytest.mark.alone
def test_a_node_that_receives_less_than_the_others_write_is_reported_and_answers_its_clients(hosts):
    leader = hosts.leader()
    slow, other = (name for name in HOSTS if name != leader)
    limit_rate(TAG + slow, 10, burst="64kb", latency="20ms")
    writer, load = redis.Redis(HOSTS[leader], 7201), Load()

    def write_17_mbit():
        while not load.stopping.wait(0.45):
            writer.set("large", bytes(1_000_000))

    load.run(write_17_mbit)
    wait_until(lambda: "lagging" in page(hosts, slow, "readyz"), "/readyz fails", PATIENCE)
    assert "replica-behind" in ctl(hosts.cluster, "status")[1]
    metrics = page(hosts, slow, "metrics").splitlines()
    assert [float(line.split()[-1]) >= 1 for line in metrics if line.startswith("synod_replica_lag_seconds")] == [True]
    status, *output = ctl(hosts.cluster, "ok-to-stop", other)
    assert status == 1 and "lags by" in "".join(output)
    refused(hosts.cluster, "lags by", "move-leader", slow)
    wait_until(
        lambda: hosts.command(slow, "SET", "small", "1", limit=PATIENCE)[0] == "OK" and not hosts.uses_local_replicas(),
        "the gateway uses another replica",
        PATIENCE,
    )
    load.stop()
    wait_for_service(hosts)


@pytest.mark.alone
def test_a_short_loss_of_all_packets_disconnects_no_client(hosts):
    clients = [redis.Connection(address, 7201, socket_timeout=PATIENCE) for address in HOSTS.values()]

    def set_ports(state):  # The bridge drops the packets silently, so TCP backs off.
        subprocess.run(
            ["bridge", "-batch", "-"],
            input="".join(f"link set dev {TAG}{name} state {state}\n" for name in HOSTS),
            text=True,
            check=True,
        )

    for client in clients:
        client.connect()
    for seconds in 0.8, 1.2:
        set_ports(0)
        time.sleep(seconds)
        set_ports(3)
        for client in clients:
            client.send_command("SET", "key", "value")
            assert client.read_response() == b"OK"
        wait_for_service(hosts)
    assert hosts.logged("disconnects its clients") == 0


@pytest.mark.parametrize("leads", [False, True])
def test_the_metrics_of_an_isolated_node_show_its_age(hosts, leads):
    leader = hosts.leader()
    node = next(name for name in HOSTS if (name == leader) == leads)

    def seconds(name):
        return next(float(line.split()[-1]) for line in page(hosts, node, "metrics").splitlines() if line.startswith(name))

    names = ["synod_replica_lag_seconds", "synod_replica_local_read_age_seconds"]
    hosts.cut(node)
    wait_until(lambda: min(map(seconds, names)) >= 3, "both metrics grow", PATIENCE)
    hosts.heal(node)
    wait_until(lambda: max(map(seconds, names)) < 1, "both metrics fall", PATIENCE)


def test_a_node_that_returns_before_its_address_for_clients_keeps_running(start_hosts):
    hosts = start_hosts(ports='resp = "127.0.0.1:7201"')
    hosts.increment("a", 1, PATIENCE)
    wait_until(lambda: hosts.cluster.logged("a", "connected with node") >= 2, "both links are up", PATIENCE)  # A write needs one.
    hosts.network.ip("a", "address", "delete", "127.0.0.1/8", "dev", "lo")
    hosts.cut("a")
    wait_until(lambda: hosts.cluster.logged("a", "lost connection to node") >= 2, "the links close", PATIENCE)
    sessions = lambda: hosts.command("b", "INFO", "synod")[0].split()
    wait_until(lambda: "synod_replica_sessions:2" in sessions(), "the others close the node's session", PATIENCE)
    hosts.heal("a")
    wait_until(
        lambda: "synod_replica_sessions:3" in sessions() or hosts.processes["a"].poll() is not None, "the node returns", PATIENCE
    )
    assert hosts.processes["a"].poll() is None
    hosts.network.ip("a", "address", "add", "127.0.0.1/8", "dev", "lo")
    hosts.increment("a", 2, PATIENCE)


def test_a_restore_from_a_returned_node_has_all_keys_that_the_node_has_served(cluster, serving):
    leader = cluster.leader()
    absent = next(name for name in "abc" if name != leader)

    def write(first):
        client = cluster.client(leader)
        for key in range(first, first + 100):
            client.retry("SET", "key:%d" % key, key)

    write(0)
    cluster.kill(absent)
    write(100)
    cluster.start(absent)
    write(200)
    assert len(cluster.client(absent).retry("KEYS", "key:*")) == 300
    cluster.kill(next(name for name in "abc" if name not in (leader, absent)))
    cluster.client(leader).retry("SET", "needs the vote of the returned node", 1)
    cluster.kill(leader, absent)
    restored = Cluster({"a": EVERY_ROLE})
    change(restored, "restore", cluster.data(absent), restored.data("a"))
    assert len(serving(restored).client("a")("KEYS", "key:*")) == 300
