"""Clients with TLS and passwords; users that change while the node runs; limits for clients without a login."""

import asyncio
import hashlib
import json
import os
import random
import re
import socket
import ssl
import time

import pytest
import redis

from cluster import BIN, ctl, wait_until, write_private
from secure_cluster import PASSWORD, RIGHTS, SecureCluster, failure_of, is_disconnected, reply_to, run


@pytest.fixture
def cluster(serving):
    return serving(SecureCluster("[gateway]\nmax-clients = 30\n"))


def test_hash_password_prints_sha256_and_refuses_short_passwords():
    generated = json.loads(ctl("--json", "hash-password"))
    assert hashlib.sha256(generated["password"].encode()).hexdigest() == generated["hash"], "the hash is not SHA-256"
    own = lambda text: run(os.path.join(BIN, "synod-ctl"), "hash-password", "--stdin", text=text)
    assert own(PASSWORD["password"] + "\n").stdout == "hash %s\n" % PASSWORD["hash"], "hash-password --stdin"
    assert own("short\n").returncode == 2, "a short password is accepted"


@pytest.mark.main_use
def test_a_user_logs_in_with_the_output_of_hash_password(cluster):
    generated = json.loads(ctl("--json", "hash-password"))
    write_private(cluster.path("users"), "new read %s\n" % generated["hash"])
    wait_until(lambda: reply_to(cluster.connect(None), "AUTH", "new", generated["password"]) == "OK", "the new user logs in", 60)


@pytest.mark.main_use
def test_real_clients_log_in_over_tls(cluster):
    cli = ["redis-cli", "--tls", "--cacert", cluster.path("server.crt"), "-p", str(cluster.port)]
    assert run(*cli, "-3", "set", "k", "v", REDISCLI_AUTH=PASSWORD["password"]).stdout == "OK\n", "redis-cli --tls"
    assert "WRONGPASS" in run(*cli, "get", "k", REDISCLI_AUTH="wrong").stderr, "redis-cli with a wrong password"
    python = lambda password: redis.from_url(
        "rediss://reader:%s@127.0.0.1:%d" % (password, cluster.port), ssl_ca_certs=cluster.path("server.crt")
    )
    assert python(PASSWORD["password"]).get("k") == b"v", "redis-py"
    assert "invalid username-password" in failure_of(python("wrong").ping), "redis-py with a wrong password"
    bench = [
        os.path.join(BIN, "synod-bench"),
        "--target=127.0.0.1:%d" % cluster.port,
        "--tls",
        "--requests=200",
        "--warm-up=0",
        "--clients=4",
        "--pipeline=4",
        "--reads=50",
        "--keys=5",
        "--value-bytes=1-300000",
    ]
    assert "TLS has failed" in run(*bench).stderr, "synod-bench trusts an unknown certificate"
    bench.append("--tls-authorities=" + cluster.path("server.crt"))
    assert "WRONGPASS" in run(*bench, SYNOD_PASSWORD="wrong").stderr, "synod-bench with a wrong password"
    write_private(cluster.path("password"), PASSWORD["password"] + "\n")
    done = run(*bench, "--password-file=" + cluster.path("password"))
    assert done.returncode == 0 and "errors" not in done.stdout, "synod-bench: %s" % (done,)


@pytest.mark.main_use
def test_each_command_needs_its_right(cluster):
    needs = {
        ("GET", "k"): "read",
        ("TTL", "k"): "read",
        ("WATCH", "k"): "read",
        ("SET", "k", "v"): "write",
        ("FLUSHALL",): "write",
        ("CLIENT", "LIST"): "",
        ("CLIENT", "KILL", "ID", 9999): "admin",
        ("CONFIG", "GET", "port"): "admin",
        ("INFO",): "",
        ("SENTINEL", "MASTERS"): "",
        ("ROLE",): "",
        ("CONFIG", "GET", "*"): "admin",
        ("CONFIG", "SET", "maxmemory", "100mb"): "admin",
        ("SLOWLOG", "GET"): "admin",
    }
    for user, has in RIGHTS.items():
        client = cluster.connect(user)
        assert client("ACL", "WHOAMI") == user.encode(), "ACL WHOAMI"
        for command, needed in needs.items():
            assert reply_to(client, *command).startswith("NOPERM") == (needed not in has), "%s as %s" % (command, user)
    client = cluster.connect(None)
    for command, expected in [
        (("HELLO", 3), "NOAUTH HELLO must"),
        (("AUTH", PASSWORD["hash"]), "WRONGPASS"),
        (("PING",), "NOAUTH"),
        (("HELLO", 3, "AUTH", "reader", PASSWORD["password"]), "{"),
        (("AUTH", "wrong"), "WRONGPASS"),
        (("PING",), "PONG"),
        (("RESET",), "RESET"),
        (("PING",), "NOAUTH"),
        (("MGET", *range(10)), "ERR Protocol error: unauthenticated multibulk length"),
    ]:
        assert reply_to(client, *command).startswith(expected), "%s: expected %s" % (command, expected)


def test_tls_carries_large_values_and_refuses_hostile_bytes(cluster):
    rng = random.Random(1)
    client, value = cluster.connect(), rng.randbytes(2 << 20)
    for data in (b"PING\r\n", rng.randbytes(5000), b"\x16\x03\x01\x00\x50" + rng.randbytes(80)):
        with socket.create_connection(("127.0.0.1", cluster.port)) as unauthenticated:
            unauthenticated.sendall(data)
    wait_until(lambda: cluster.logged("a", "is refused: TLS has failed"), "logged")
    assert client.pipeline([("SET", "large", value)] + [("GET", "large")] * 8) == ["OK"] + [value] * 8, "large values"


def test_only_clients_with_a_login_count_against_max_clients(cluster):
    client = cluster.connect()
    unauthenticated = [socket.create_connection(("127.0.0.1", cluster.port)) for _ in range(40)] + [
        cluster.connect(None) for _ in range(40)
    ]
    assert cluster.connect()("PING") == client("PING") == "PONG", "unauthenticated clients lock out a user"
    users = [reply_to(each, "AUTH", PASSWORD["password"]) for each in unauthenticated[40:]]
    assert users.count("OK") < 30 and users[-1] == "ERR max number of clients reached", "logins exceed max-clients: %s" % users
    for each in unauthenticated:
        each.close()
    wait_until(lambda: b"connected_clients:1\r" in client("INFO", "clients"), "closed connections are released")


def test_only_an_administrator_lists_the_connections_of_other_users(cluster):
    clients = {user: cluster.connect(user) for user in RIGHTS}
    for user, client in clients.items():
        listed = set(re.findall(r" user=(\S+)", client("CLIENT", "LIST").decode()))
        assert listed >= set(RIGHTS) if "admin" in RIGHTS[user] else listed == {user}


def test_five_wrong_passwords_close_the_connection_and_are_counted(cluster):
    client = cluster.connect()
    count = lambda: int(client("INFO", "stats").decode().split("acl_access_denied_auth:")[1].split()[0])
    before, guesser = count(), cluster.connect(None)
    guesser.send(*[("AUTH", "operator", "guess")] * 100)
    assert all("WRONGPASS" in str(guesser.read()) for _ in range(5)) and is_disconnected(guesser), "the sixth guess is answered"
    assert count() == before + 5, "INFO does not count the failures"
    assert reply_to(client, "SLOWLOG", "LEN").startswith("NOPERM")
    assert b"acl_access_denied_cmd:0" not in client("INFO", "stats"), "INFO does not count denied commands"
    is_counted = lambda: any(
        "wrong password; user=operator" in line and "suppressed: count=3" in line for line in open(cluster.log("a"))
    )
    wait_until(is_counted, "the suppressed failures are logged")


def test_a_reader_cannot_fill_the_log_at_full_speed(cluster):
    """Ten ticks in a second allow 1.25 MiB, so this takes more than two seconds even on a fast machine."""
    reader, started = cluster.connect("reader"), time.monotonic()
    assert reader.pipeline([("TTL", "k" * 100_000)] * 30) == [-2] * 30, "large reads fail"
    assert time.monotonic() - started > 2, "a user without the right to write fills the log at full speed"


@pytest.mark.main_use
def test_a_changed_users_file_applies_to_open_connections(cluster):
    reader, writer = cluster.connect("reader"), cluster.connect("writer")
    cluster.set_users({"default": "read,write", "reader": "read,write", "new": "read"})
    wait_until(lambda: reply_to(reader, "SET", "k", "v") == "OK", "gave an open connection its new right")
    assert is_disconnected(writer), "the connection of a deleted user stays open"
    assert cluster.connect("new")("GET", "k") == b"v", "a new user"
    os.chmod(cluster.path("users"), 0o666)
    wait_until(lambda: cluster.logged("a", "everybody on this host can change it"), "refused a file that all can write")
    os.chmod(cluster.path("users"), 0o644)


def test_a_storm_of_honest_clients_is_no_flood():
    """More clients than the listener holds connect at once, and log in only when all of them are connected.

    A handshake that waits for 5 s in a full queue counts as a flood. So the handshakes overlap, and the queue is short."""

    async def log_in(cluster, context):
        connections = [socket.create_connection(("127.0.0.1", cluster.port), 60) for _ in range(80)]
        handshakes = (asyncio.open_connection(sock=each, ssl=context, server_hostname="127.0.0.1") for each in connections)
        streams = await asyncio.gather(*handshakes)
        for _, writer in streams:
            writer.write(b"AUTH %s\r\n" % PASSWORD["password"].encode())
        replies = {await asyncio.wait_for(reader.readline(), 60) for reader, _ in streams}
        for _, writer in streams:
            writer.transport.abort()
        return replies

    cluster = SecureCluster()
    write_private(
        cluster.path("limited"), '#!/bin/sh\nulimit -n 256\nexec %s "$@"' % cluster.program
    )  # The listener then holds 16.
    cluster.program = cluster.path("limited")
    os.chmod(cluster.program, 0o700)
    with cluster:
        replies = asyncio.run(log_in(cluster, ssl.create_default_context(cadata=cluster.certificate)))
        assert replies == {b"+OK\r\n"}, "honest clients fail"


def test_unauthenticated_clients_use_bounded_memory_and_lock_out_no_user():
    with SecureCluster(has_tls=False) as cluster:
        cluster.wait_for_service()
        before, unauthenticated = cluster.resident_bytes("a"), []
        for i in range(3000):
            unauthenticated.append(socket.create_connection(("127.0.0.1", cluster.port), 60))
            unauthenticated[-1].sendall(
                b"a " * 8000 + b"\nx" if i % 3 == 0 else b"*3\r\n" + (b"$15000\r\n" + bytes(15000) + b"\r\n") * 2
            )
        wait_until(
            lambda: cluster.logged("a", "the oldest of too many clients without a login"),
            "unauthenticated clients are evicted",
            60,
        )
        assert cluster.connect()("PING") == "PONG", "unauthenticated clients lock out a user"
        grown = cluster.resident_bytes("a") - before
        assert grown < 64 << 20, "unauthenticated clients hold %d MiB" % (grown >> 20)
        endless = cluster.connect(None)
        endless.sock.sendall(b"\r\n" * 20000)
        endless.sock.settimeout(20)  # The time to log in is longer.
        assert is_disconnected(endless), "an unauthenticated client may send without end"
