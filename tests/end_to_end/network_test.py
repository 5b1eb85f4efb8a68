"""Network faults between three hosts. Needs root, like hosts.py.

Slow links and a passive node with a bad link cause no elections. When the active leader is cut off from one or both other hosts, the majority makes progress, and the
isolated host catches up afterwards. A reset connection causes no election.

The scenarios of regression-sim check how soon service returns, and that leaders do not duel."""

import os
import random
import socket
import subprocess
import time

import pytest
import redis

from cluster import Cluster
from hosts import HOSTS, OUTAGES, TAG
from members import ctl
from network import ip

LARGEST_VALUE = 8 << 20


def wait_for(hosts, name, limit):
    begin = time.monotonic()
    while hosts.command(name, "SET", "probe", "1")[0] != "OK":
        assert time.monotonic() - begin < limit, "no service at %s within %s s" % (name, limit)
    return time.monotonic() - begin


def wait_until(condition, text, limit):
    begin = time.monotonic()
    while not condition():
        assert time.monotonic() - begin < limit, "%s within %s s" % (text, limit)
        time.sleep(0.05)


@pytest.fixture
def hosts(start_hosts):
    hosts = start_hosts()
    for name in HOSTS:
        wait_for(hosts, name, 30)
    wait_until(lambda: hosts.logged("connected with node") >= 6, "the hosts do not connect", 30)
    return hosts


@pytest.mark.alone
@pytest.mark.parametrize("mbit", [100, 24])
def test_a_large_value_crosses_each_slow_link_once_without_an_election(hosts, mbit):
    wait_until(hosts.uses_local_replicas, "a gateway does not return to its local replica", 60)
    value = os.path.join(hosts.dir, "value")
    with open(value, "wb") as f:
        f.write(random.Random(1).randbytes(LARGEST_VALUE))
    if not hosts.slow_down(mbit):
        pytest.skip("this kernel cannot slow down a link")
    events = lambda: (hosts.logged("starts an election"), hosts.logged("lost connection to node"))
    before, sent = events(), hosts.sent_bytes()
    with open(value, "rb") as f:
        assert hosts.command(hosts.leader(), "-x", "SET", "large", stdin=f, limit=60)[0] == "OK"
    for name in HOSTS:
        assert hosts.command(name, "STRLEN", "large", limit=60)[0] == str(LARGEST_VALUE)
    assert events() == before, "elections and closed links"
    assert hosts.sent_bytes() - sent < 2.5 * LARGEST_VALUE, "more than one copy for each passive node"


@pytest.mark.long
def test_a_passive_node_that_loses_packets_changes_the_leader_at_most_once(hosts):
    wait_until(hosts.uses_local_replicas, "a gateway does not return to its local replica", 60)
    leader = hosts.leader()
    victim, other = (name for name in HOSTS if name != leader)
    elections = hosts.logged("won the election")
    if not hosts.lose_packets(victim, 20):
        pytest.skip("this kernel cannot drop packets")
    writes, end = 0, time.monotonic() + 15
    while time.monotonic() < end:
        writes += 1
        assert hosts.command((leader, other)[writes % 2], "INCR", "n")[0] == str(writes)
    assert hosts.logged("won the election") <= elections + 1


def test_the_majority_continues_without_an_isolated_leader_which_then_catches_up(hosts):
    hosts.increment("a", 1, 120)
    wait_until(hosts.uses_local_replicas, "a gateway does not return to its local replica", 60)
    victim = hosts.leader()
    others = [n for n in HOSTS if n != victim]
    lost = hosts.logged("lost connection to node")
    hosts.cut(victim)
    for name in others:  # A command that is sent during the election may time out.
        wait_for(hosts, name, 30)
    hosts.increment(others[0], 2, 15)
    hosts.increment(others[1], 3, 15)
    out, _ = hosts.command(victim, "GET", "n")
    assert out.startswith(OUTAGES), "an isolated host must not answer reads: %s" % out
    out, _ = hosts.command(victim, "SET", "n", "100")
    assert out.startswith(OUTAGES), "an isolated host must not acknowledge writes: %s" % out
    # Wait until both sides have closed the connections, because recovery is harder then.
    wait_until(lambda: hosts.logged("lost connection to node") >= lost + 4, "both sides do not detect the cut", 20)
    hosts.heal(victim)
    wait_for(hosts, victim, 30)
    value = int(hosts.command(victim, "GET", "n")[0])
    assert value == 3, "after healing: %s" % value
    for name in HOSTS:
        wait_for(hosts, name, 30)
    wait_until(hosts.uses_local_replicas, "a gateway does not return to its local replica", 60)


def test_commands_at_a_host_that_is_cut_off_never_take_effect(start_hosts):
    hosts = start_hosts(top="allow-plain-traffic = true\n", ports='resp = "0.0.0.0:7201"')
    ip("address", "add", "10.77.0.9/24", "dev", TAG)
    cut, heal = hosts.fault("cut-off-from-peers")
    for name in HOSTS:
        wait_for(hosts, name, 30)
    victim = hosts.leader()
    other = next(n for n in HOSTS if n != victim)
    old, new = (redis.Redis(HOSTS[name], 7201, socket_timeout=30) for name in (victim, other))
    wait_until(old.sentinel_masters, "the node is not ready", 30)
    late = {command: old.connection_pool.get_connection("") for command in ("BRPOP jobs 2", "DEL lock", "SET session old")}
    cut(victim)
    for command, connection in late.items():
        connection.send_command(*command.split())
    for connection in late.values():
        with pytest.raises(redis.ConnectionError):
            connection.read_response()
    wait_until(lambda: new.info("synod")["synod_replica_sessions"] <= 2, "the session is not closed", 30)
    new.mset({"lock": "second", "session": "new"})
    new.lpush("jobs", "job")
    heal(victim)
    wait_for(hosts, victim, 30)
    wait_until(hosts.uses_local_replicas, "a gateway does not return to its local replica", 30)
    cut(other)
    wait_for(hosts, victim, 30)
    assert (old.llen("jobs"), old.get("lock"), old.get("session")) == (1, b"second", b"new"), "a late command was performed"


@pytest.mark.long
def test_commands_that_tcp_retransmits_after_a_pause_of_the_host_never_take_effect(start_hosts):
    hosts = start_hosts(top="allow-plain-traffic = true\n", ports='resp = "0.0.0.0:7201"')
    ip("address", "add", "10.77.0.9/24", "dev", TAG)
    for name in HOSTS:
        wait_for(hosts, name, 30)
    freeze, resume = hosts.fault("frozen")
    other = hosts.leader()
    victim = next(n for n in HOSTS if n != other)
    old, new = (redis.Redis(HOSTS[name], 7201, socket_timeout=30) for name in (victim, other))
    late = [old.connection_pool.get_connection("") for _ in range(8)]
    freeze(victim)
    hosts.cut(victim)
    for connection in late:  # The retransmissions then arrive at different times.
        connection.send_command("SET", "key", "old")
        time.sleep(0.5)
        connection.disconnect()
    wait_until(lambda: new.info("synod")["synod_replica_sessions"] <= 2, "the session is not closed", 30)
    new.set("key", "new")
    hosts.heal(victim)
    resume(victim)
    wait_for(hosts, victim, 30)
    unacknowledged = ["ss", "-Htn", "state", "fin-wait-1", "dst", HOSTS[victim]]
    wait_until(lambda: not subprocess.check_output(unacknowledged), "the retransmissions do not end", 60)
    wait_for(hosts, victim, 30)
    assert new.get("key") == b"new", "a late command was performed"
    assert hosts.logged("this process was paused or overloaded") > 0


def test_all_hosts_serve_while_the_leader_is_cut_off_from_one(hosts):
    victim = hosts.leader()
    other = [n for n in HOSTS if n != victim][0]
    hosts.command("a", "SET", "n", "0")
    wait_until(
        hosts.uses_local_replicas, "a gateway does not return to its local replica", 60
    )  # The cut could hit a remote replica.
    hosts.cut(victim, other)
    for i in range(1, 31):
        hosts.increment("abc"[i % 3], i, 15)
    hosts.heal(victim, other)
    wait_for(hosts, victim, 30)


def test_a_reset_connection_causes_no_election(hosts):
    victim = hosts.leader()
    other = [n for n in HOSTS if n != victim][0]
    elections = hosts.logged("leader is active")
    assert elections > 0, "the first election is not logged"
    for i in range(1, 9):
        wait_until(lambda: hosts.connections(victim, other), "the hosts do not connect", 30)
        if not hosts.reset(victim, other):
            pytest.skip("this kernel resets no connections")
        hosts.increment("abc"[i % 3], i, 15)
    assert hosts.logged("lost connection to node") > 0, "the nodes have noticed no reset"
    assert hosts.logged("leader is active") == elections, "a reset connection caused an election"


def test_the_status_names_a_silent_name_server(start_hosts, start, scratch):
    name_server = start(socket.socket(type=socket.SOCK_DGRAM))
    name_server.bind(("127.0.0.1", 53))
    with open(scratch + "/resolv.conf", "w") as file:
        file.write("nameserver 127.0.0.1\noptions timeout:30\n")
    cluster = start(Cluster(secret=os.urandom(16).hex()))
    cluster.wait_for_service()
    subprocess.run(["mount", "--bind", file.name, "/etc/resolv.conf"], check=True)
    cluster.kill("a", "c")
    with open(cluster.config) as right, open(cluster.config + ".named", "w") as named:
        named.write(right.read().replace(cluster.peer_address("c"), "c.synod.test:7101"))
    cluster.launch("a", config=named.name)
    cause = "the name server does not answer for c.synod.test"
    wait_until(lambda: cluster.logged("a", cause), "the log has no cause", 25)
    # The node alternates between this address and the stored one.
    wait_until(lambda: cause in ctl(cluster, "status", "--node=a")[1], "the status has no cause", 25)
    assert cluster.terminate("a") == 0
