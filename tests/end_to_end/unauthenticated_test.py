"""Unauthenticated connections to a node's port are refused at a bounded cost, while the cluster keeps serving."""

import contextlib
import functools
import hashlib
import hmac
import os
import random
import select
import socket
import ssl
import subprocess
import time

from cluster import Cluster, Load, make_certificate, write_private
from members import ctl

SECRET = "right0123456789abcdef"
NOT_PROVEN = "it did not prove that it knows the cluster's secret"


def connect(port):
    s = socket.create_connection(("127.0.0.1", port), timeout=20)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return s


def read(s, count):
    """Reads `count` bytes, or fewer if the node closes the connection."""
    got = b""
    try:
        while len(got) < count:
            more = s.recv(count - len(got))
            if not more:
                break
            got += more
    except ConnectionError:
        pass
    return got


def is_closed(s):
    """Returns whether the node closes the connection. Skips a TLS alert or a partial handshake before that."""
    return len(read(s, 4096)) < 4096


def openssl_client(port, name="", version="synod/13", key=None):
    """Starts a client that knows the secret, and sends its standard input after the handshake."""
    derive = lambda purpose: hmac.digest(purpose, SECRET.encode() + b"\ntest", hashlib.sha256).hex()
    identity = "\n".join([derive(b"Synod link key id")[:16], "process", name, "test"])
    return subprocess.Popen(
        [
            "openssl",
            "s_client",
            "-connect",
            "127.0.0.1:%d" % port,
            "-tls1_3",
            "-quiet",
            "-alpn",
            version,
            "-psk",
            key or derive(b"Synod link key"),
            "-psk_identity",
            identity,
        ],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    )


def talk(port, data=b"", **options):
    """Returns what the node sends after the handshake, until it closes the connection."""
    return openssl_client(port, **options).communicate(data, timeout=60)[0]


def relay(listener, port):
    """Forwards one connection to a port until one side closes it. Returns the chunks that the connecting side has sent."""
    sent = []
    with listener.accept()[0] as client, connect(port) as server, contextlib.suppress(ConnectionError):
        while True:
            source = select.select([client, server], [], [], 60)[0][0]
            if not (data := source.recv(65536)):
                break
            (server if source is client else client).sendall(data)
            sent += [data] if source is client else []
    return sent


def listen(port=0):
    listener = socket.create_server(("127.0.0.1", port))
    listener.settimeout(60)
    return listener


@functools.cache
def recorded_handshake(cluster):
    with listen() as listener, openssl_client(listener.getsockname()[1], "b") as client:
        sent = relay(listener, cluster.address["a"])
        assert b"\na\n" in client.stdout.read(), "a client with the secret does not receive the node's name"
    return sent


def status_of(cluster, node):
    return cluster.status()[node]


def wait_until(condition, text, limit=15.0):
    deadline = time.monotonic() + limit
    while not condition():
        assert time.monotonic() < deadline, text
        time.sleep(0.05)


def start_load(cluster):
    """Starts a load on every node. All of its commands must succeed."""
    load = Load()

    def client(name):
        c = cluster.client(name, timeout=20)
        n = 0
        while not load.stopping.is_set():
            n += 1
            assert c("INCR", "n:" + name) == n, "INCR at node %s" % name

    for name in "abc":
        load.run(client, name)
    return load


def frame_without_handshake(cluster):
    for port in cluster.address.values():
        with connect(port) as s:
            s.sendall(b"\x01" + bytes(39))
            assert is_closed(s), "a connection without a handshake stays open"
    wait_until(
        lambda: all("it is not a process of Synod" in open(cluster.log(name)).read() for name in "abc"),
        "the refusal is not logged",
    )


def random_bytes(cluster):
    rng = random.Random(3)
    valid = recorded_handshake(cluster)[0]
    for i in range(400):
        with connect(cluster.address["a"]) as s:
            data = bytearray(rng.randbytes(rng.randint(1, 20000)))
            if i % 2:  # Start with a valid handshake in which one bit is flipped.
                data[: len(valid)] = valid
                data[rng.randrange(len(valid))] ^= 1 << rng.randrange(8)
            try:
                s.sendall(data)
            except ConnectionError:
                pass


def silent_connections(cluster):
    """Connections that send nothing use a bounded number of descriptors."""
    held = [connect(cluster.address["a"]) for _ in range(3000)]
    status_of(cluster, "a")  # This connection is accepted after all the others.
    used = len(os.listdir("/proc/%d/fd" % cluster.processes["a"].pid))
    assert used < 1024 + 100, "%d descriptors are in use" % used
    assert is_closed(held[0]), "the oldest connection must be closed"
    for s in held:
        s.close()


def half_handshakes(cluster):
    hello = recorded_handshake(cluster)[0]
    for size in range(1, len(hello), 17):
        with connect(cluster.address["a"]) as s:
            s.sendall(hello[:size])


def replayed_handshake(cluster):
    """Uses node c, because node a already rate-limits log lines about this peer name."""
    with connect(cluster.address["c"]) as s:
        s.sendall(b"".join(recorded_handshake(cluster)))
        assert is_closed(s), "a replayed handshake is accepted"
    wait_until(lambda: cluster.logged("c", "node b is refused: " + NOT_PROVEN), "a replayed handshake is not logged")
    assert talk(cluster.address["a"], key="00" * 32) == b"", "the id of a key is accepted without the key"


def random_frames(cluster):
    """A member that sends malformed frames loses its own link only."""
    rng = random.Random(4)
    for _ in range(20):
        assert b"\na\n" in talk(cluster.address["a"], rng.randbytes(2000)), "the handshake fails"


def other_version(cluster):
    assert talk(cluster.address["c"], name="a", version="synod/999") == b"", "another version is accepted"
    wait_until(lambda: cluster.logged("c", "it has no protocol version in common"), "another version is not logged")
    assert talk(cluster.address["c"], name="a", version="synod/12") == b"", "a node of 0.10.0 is accepted"
    assert b"\nc\n" in talk(cluster.address["c"], bytes(100), version="synod/14,synod/13"), "the next release is refused"


def test_all_kinds_of_unauthenticated_clients_together_cost_little_memory_and_fail_no_client():
    with Cluster(secret=SECRET) as cluster:
        cluster.wait_for_service()
        before = {name: cluster.resident_bytes(name) for name in "abc"}
        load = start_load(cluster)
        for part in (
            frame_without_handshake,
            random_bytes,
            silent_connections,
            half_handshakes,
            replayed_handshake,
            random_frames,
            other_version,
        ):
            part(cluster)
            assert not load.problems, "a client failed during %s: %s" % (part.__name__, load.problems)
        load.stop()
        for name in "abc":
            grown = cluster.resident_bytes(name) - before[name]
            assert grown < 100 << 20, "unauthenticated clients cost node %s %d MiB" % (name, grown >> 20)
        log = open(cluster.log("a")).read()
        assert log.count(" is refused: ") < 100, "refusals flood the log"


def test_a_restarted_node_connects_to_a_flooded_peer():
    with Cluster() as cluster:
        cluster.wait_for_service()
        cluster.kill("b")
        load = Load()

        def flood():
            held = []
            while not load.stopping.is_set():
                held.append(connect(cluster.address["c"]))
                if len(held) > 200:
                    held.pop(0).close()
                time.sleep(0.001)
            for s in held:
                s.close()

        load.run(flood)
        cluster.start("b")
        wait_until(lambda: status_of(cluster, "c").get("connections", {}).get("b"), "node b cannot connect")
        load.stop()


def test_a_node_refuses_impostors():
    """A node refuses a server with a certificate instead of the secret, and a connection that leads back to itself."""
    with Cluster(secret=SECRET) as cluster:
        cluster.kill("b")
        stem = os.path.join(cluster.dir, "impostor")
        make_certificate(stem)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(stem + ".crt", stem + ".key")
        context.set_alpn_protocols(["synod/13"])
        with listen(cluster.address["b"]) as listener:

            def pretend():
                with contextlib.suppress(OSError), context.wrap_socket(listener.accept()[0], server_side=True) as s:
                    s.sendall(b"process\nb\n")
                    assert s.recv(1) == b"", "a node talks to a server that does not know the secret"
                return cluster.logged("a", NOT_PROVEN)

            wait_until(pretend, "a server with a certificate is not refused", 60)
            wait_until(
                lambda: relay(listener, cluster.address["a"]) and cluster.logged("a", "leads back to this process"),
                "a reflected handshake is not refused",
                60,
            )


def test_status_does_not_blame_a_member_for_an_impostor_with_its_name():
    with Cluster(secret=SECRET) as cluster:
        cluster.kill("b")
        talk(cluster.address["a"], name="b", key="00" * 32)
        wait_until(lambda: cluster.logged("a", "that claims to be node b"), "the refusal is not logged")
        assert "node-refused" not in cluster.problems(), "status blames the member: %s" % cluster.problems()


def test_a_wrong_secret_is_refused_and_reported_on_both_sides():
    """A node or synod-ctl with a different secret is refused, and both sides report the reason."""
    cluster = Cluster()
    secrets = {}
    for which in ("right", "wrong"):
        secrets[which] = cluster.config + "." + which
        write_private(secrets[which] + ".secret", "%s0123456789abcdef\n" % which)
        with open(secrets[which], "w") as f:
            f.write('secret-file = "%s"\n' % os.path.basename(secrets[which] + ".secret") + open(cluster.config).read())
    plain, cluster.config = cluster.config, secrets["right"]
    text = "it uses another secret"
    with cluster:
        cluster.wait_for_service()
        for command in ["apply"], ["remove-node", "c"], ["raise-version"]:
            status, _, error = ctl(cluster, *command, config=secrets["wrong"])
            assert status == 1 and text in error and "waiting" not in error, error
        cluster.kill("b")
        cluster.config = secrets["wrong"]
        cluster.start("b")
        own = status_of(cluster, "b")
        assert own["reached"], "synod-ctl cannot reach node b with the same secret"
        wait_until(lambda: text in cluster.refusal("b", "c"), "node b does not report the wrong secret")
        assert text in status_of(cluster, "a")["problem"], "synod-ctl does not report the wrong secret: %s" % status_of(
            cluster, "a"
        )
        cluster.config = secrets["right"]
        # b connects to c, and a to b.
        wait_until(lambda: text in cluster.refusal("c", "b"), "node c does not report the wrong secret")
        wait_until(lambda: text in cluster.refusal("a", "b"), "node a does not report the wrong secret")
        for name in "abc":
            assert text in open(cluster.log(name)).read(), "node %s does not log why" % name
        cluster.config = plain
        assert text in status_of(cluster, "a")["problem"], "the cluster's name is accepted instead of the secret"
        cluster.config = secrets["right"]
        cluster.kill("b")
        cluster.start("b")
        cluster.wait_for_service()
        wait_until(
            lambda: not status_of(cluster, "a").get("problems") and not status_of(cluster, "c").get("problems"),
            "status still reports a problem",
        )
