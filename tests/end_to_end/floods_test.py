"""Floods of unauthenticated clients on all ports cause no election, a restarted member rejoins, and a new client can log in.

With --measure, prints the rate and the latency of established clients with and without each flood."""

import collections
import contextlib
import functools
import hashlib
import hmac
import json
import multiprocessing
import os
import random
import select
import socket
import subprocess
import time

import pytest

from cluster import BIN, NO_HOST_POLICY, Load, wait_until
from secure_cluster import PASSWORD, SecureCluster

SECRET = "right0123456789abcdef"
PROCESSORS = sorted(os.sched_getaffinity(0))


@functools.cache
def recorded_hello(group, for_nodes=False):
    """Returns a ClientHello. The one for nodes is valid, as if it was recorded from a member."""
    derive = lambda purpose: hmac.digest(purpose, SECRET.encode() + b"\ntest", hashlib.sha256).hex()
    identity = "\n".join([derive(b"Synod link key id")[:16], "process", "b", "test"])
    member = ["-alpn", "synod/13", "-psk", derive(b"Synod link key"), "-psk_identity", identity] * for_nodes
    with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(
        ["openssl", "s_client", "-connect", "127.0.0.1:%d" % listener.getsockname()[1], "-tls1_3", "-groups", group, *member],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env={**os.environ, **NO_HOST_POLICY},
    ):
        with listener.accept()[0] as client:
            return client.recv(65536)


# Each flood keeps `connections` to each port. It sends `data`, and connects again when `waits_for` has happened.
# With `hosts`, it comes from that many addresses. Otherwise it comes from the address of the clients and the members.
Flood = collections.namedtuple("Flood", "has_tls to_nodes data connections waits_for hosts", defaults=[0])
FLOODS = {
    "ffdhe8192 hellos": Flood(True, False, lambda: recorded_hello("ffdhe8192"), 16, "reply"),
    "X25519 hellos": Flood(True, False, lambda: recorded_hello("X25519"), 16, "reply"),
    "P-384 hellos, many connections": Flood(True, False, lambda: recorded_hello("P-384"), 100, "reply"),
    "hellos without waiting": Flood(True, False, lambda: recorded_hello("X25519"), 16, "nothing"),
    "silent connections": Flood(True, False, lambda: b"", 1500, "close"),
    "replayed member hellos": Flood(True, True, lambda: recorded_hello("X25519", True), 200, "reply"),
    "member hellos with ffdhe8192": Flood(True, True, lambda: recorded_hello("ffdhe8192", True), 16, "reply"),
    "silent connections to node ports": Flood(True, True, lambda: b"", 1500, "close"),
    "hellos from 1500 hosts": Flood(True, False, lambda: recorded_hello("P-384"), 1500, "reply", 1500),
    "member hellos from 1500 hosts": Flood(True, True, lambda: recorded_hello("X25519", True), 1500, "reply", 1500),
    "wrong passwords": Flood(False, False, lambda: b"AUTH guess\r\n" * 1000, 16, "close"),
    "unknown commands": Flood(False, False, lambda: b"a\n" * 30000, 16, "close"),
    "empty lines": Flood(False, False, lambda: b"\n" * 60000, 200, "close"),
    "connects without waiting": Flood(False, False, lambda: b"", 16, "nothing"),
}


def attack(flood, data, ports):
    os.nice(10)  # A real attacker has CPUs of its own.
    os.sched_setaffinity(0, PROCESSORS[-1:])
    poll, sockets, end = select.epoll(), {}, time.monotonic() + 300
    rng = random.Random(1)

    def connect(port):
        s = socket.socket()
        s.setblocking(False)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")  # No ports are lost to TIME_WAIT.
        if flood.hosts:
            s.bind(("127.1.%d.%d" % divmod(rng.randrange(flood.hosts), 250), 0))
        s.connect_ex(("127.0.0.1", port))
        sockets[s.fileno()] = s, port
        poll.register(s, select.EPOLLOUT)

    def is_done(s, events):
        with contextlib.suppress(OSError):
            if events != select.EPOLLOUT:
                return not s.recv(65536) or flood.waits_for == "reply"
            s.send(data)
            poll.modify(s, select.EPOLLIN)
            return flood.waits_for == "nothing"
        return True

    for port in ports * flood.connections:
        connect(port)
    while time.monotonic() < end:
        for descriptor, events in poll.poll(1):
            if is_done(sockets[descriptor][0], events):
                s, port = sockets.pop(descriptor)
                s.close()
                connect(port)


@contextlib.contextmanager
def flooding(cluster, *floods):
    attackers = [
        multiprocessing.Process(
            target=attack,
            daemon=True,
            args=(flood, flood.data(), list((cluster.address if flood.to_nodes else cluster.resp).values())),
        )
        for flood in floods
    ]
    for attacker in attackers:
        attacker.start()
    try:
        yield
        assert all(attacker.is_alive() for attacker in attackers), "the flood has ended early"
    finally:
        for attacker in attackers:
            attacker.kill()
            attacker.join()


def make_cluster(has_tls):
    return SecureCluster(nodes="abc", has_tls=has_tls, rsa_bits=2048, secret=SECRET)


def listener_seconds(cluster, name):
    """Returns the CPU time of a node's listener threads."""
    tasks = "/proc/%d/task/" % cluster.processes[name].pid
    stats = [open(tasks + task + "/stat").read().split() for task in os.listdir(tasks)]
    return sum(int(stat[13]) + int(stat[14]) for stat in stats if stat[1] == "(synod.listener)") / os.sysconf("SC_CLK_TCK")


# Floods run one at a time, because an overloaded host causes elections by itself.
@pytest.mark.xdist_group("floods")
@pytest.mark.parametrize(
    "has_tls, names",
    [
        pytest.param(
            True, ["ffdhe8192 hellos", "X25519 hellos", "replayed member hellos", "member hellos with ffdhe8192"], id="hellos"
        ),
        pytest.param(True, ["hellos from 1500 hosts", "member hellos from 1500 hosts"], id="many-hosts"),
        pytest.param(False, ["wrong passwords", "empty lines", "silent connections to node ports"], id="plain"),
    ],
)
def test_a_flood_causes_no_election_and_locks_out_no_member_or_client(has_tls, names):
    with make_cluster(has_tls) as cluster:
        cluster.wait_for_service()
        leader = cluster.leader()
        restarted = "b" if leader != "b" else "c"
        elections = lambda: sum(cluster.logged(name, "won the election") for name in "abc")
        before, load, client = elections(), Load(), cluster.connect(node=leader)

        def write():
            while not load.stopping.wait(0.002):
                client("INCR", "n")

        load.run(write)
        started = time.monotonic()
        with flooding(cluster, *(FLOODS[name] for name in names)):
            wait_until(lambda: cluster.logged(leader, "suppressed"), "the flood has lasted for one interval of the log", 60)
            assert elections() == before, "the flood has caused an election"
            cluster.kill(restarted)
            cluster.start(restarted)
            wait_until(lambda: cluster.logged(restarted, "connected with node " + leader) > 1, "the member rejoins", 60)
            # The restarted node knows no client's host, so it cannot distinguish this one from the many hosts of a flood.
            cluster.wait_for_service("abc".replace(restarted, "") if FLOODS[names[0]].hosts else "abc", limit=60)
            wait_until(lambda: listener_seconds(cluster, leader) > 0, "the listeners have used one tick of the clock", 120)
            # Each of the two threads has a burst of 0.5 s and a sixteenth of the time. The rest allows for this test's clients.
            used, allowed = listener_seconds(cluster, leader), 2 * (1 + (time.monotonic() - started) / 12)
            assert 0 < used < allowed, "the listeners have used %.1f s instead of at most %.1f s" % (used, allowed)
        load.stop()
        assert elections() == before, "the restart during the flood has caused an election"


@pytest.mark.measurement
@pytest.mark.parametrize("name", FLOODS)
def test_established_clients_are_served_during_a_flood(request, name):
    """Measures one cluster without the flood, and then with it."""
    flood = FLOODS[name]
    os.sched_setaffinity(0, PROCESSORS[:-1])  # The last CPU is the attacker's.
    request.addfinalizer(lambda: os.sched_setaffinity(0, PROCESSORS))
    with make_cluster(flood.has_tls) as cluster:
        cluster.wait_for_service()
        bench = [
            os.path.join(BIN, "synod-bench"),
            *("--target=127.0.0.1:%d" % port for port in cluster.resp.values()),
            "--json",
            "--clients=12",
            "--seconds=3",
            *["--tls", "--tls-authorities=" + cluster.path("server.crt")] * flood.has_tls,
        ]
        for floods in [], [flood]:
            warm_up = (
                1 if not floods else 6 if flood.data() else 12
            )  # The listeners must have noticed the flood and used their burst.
            with subprocess.Popen(
                [*bench, "--warm-up=%d" % warm_up],
                stdout=subprocess.PIPE,
                env={**os.environ, "SYNOD_PASSWORD": PASSWORD["password"]},
            ) as load:
                time.sleep(1)  # The clients connect first.
                with flooding(cluster, *floods):
                    result = json.loads(load.communicate()[0])
                    started = time.monotonic()
                    cluster.wait_for_service("a", 60)
                    print(
                        "%-33s %-8s %6d writes/s, p99 %6.1f ms, %d errors; a new client needs %.2f s"
                        % (
                            name,
                            "flood" if floods else "no flood",
                            result["rate"],
                            result["writes"]["p99"],
                            sum(result["errors"].values()) + result["lost_connections"],
                            time.monotonic() - started,
                        ),
                        flush=True,
                    )
