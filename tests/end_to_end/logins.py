#!/usr/bin/python3
"""Clients with TLS and passwords; certificates and users that change while the node runs."""

import hashlib
import json
import os
import socket
import ssl
import subprocess

import redis

from cluster import BIN, EVERY_ROLE, Client, Cluster, Failure, check, ctl, make_certificate, wait_until, write_private

PASSWORD = json.loads(ctl("--json", "hash-password"))
RIGHTS = {"default": "read,write", "reader": "read", "writer": "write", "operator": "admin"}


class SecureCluster(Cluster):
    def __init__(self, extra=""):
        super().__init__({"a": EVERY_ROLE}, top='users-file = "users"\n',
                         extra='[resp-tls]\ncertificate = "server.crt"\nkey = "server.key"\n' + extra)
        self.port = self.resp["a"]
        self.certificate = make_certificate(self.path("server"))
        self.set_users(RIGHTS)

    def path(self, name):
        return os.path.join(self.dir, name)

    def set_users(self, rights):
        write_private(self.path("users"), "".join("%s %s %s\n" % (*each, PASSWORD["hash"]) for each in rights.items()))

    def connect(self, user="default", trusted=None, own=None):
        context = ssl.create_default_context(cadata=trusted or self.certificate)
        if own:
            context.load_cert_chain(self.path(own + ".crt"), self.path(own + ".key"))
        client = Client(self.port, 60, context)
        if user:
            check(client("AUTH", user, PASSWORD["password"]) == "OK", "AUTH")
        return client

    def client(self, name, timeout=None):
        return self.connect()


def reply_to(client, *command):
    return str(client.pipeline([command])[0])


def failure_of(action):
    try:
        action()
    except (OSError, redis.RedisError) as problem:
        return repr(problem)
    raise Failure("an action succeeds that must fail")


def run(*command, text="", **variables):
    return subprocess.run(command, input=text, capture_output=True, text=True, timeout=120, env={**os.environ, **variables})


def passwords(_):
    check(hashlib.sha256(PASSWORD["password"].encode()).hexdigest() == PASSWORD["hash"], "the hash is not SHA-256")
    own = lambda text: run(os.path.join(BIN, "synod-ctl"), "hash-password", "--stdin", text=text)
    check(own(PASSWORD["password"] + "\n").stdout == "hash %s\n" % PASSWORD["hash"], "hash-password --stdin")
    check(own("short\n").returncode == 2, "a short password is accepted")


def real_clients(cluster):
    cli = ["redis-cli", "--tls", "--cacert", cluster.path("server.crt"), "-p", str(cluster.port)]
    check(run(*cli, "-3", "set", "k", "v", REDISCLI_AUTH=PASSWORD["password"]).stdout == "OK\n", "redis-cli --tls")
    check("WRONGPASS" in run(*cli, "get", "k", REDISCLI_AUTH="wrong").stderr, "redis-cli with a wrong password")
    python = lambda password: redis.from_url("rediss://reader:%s@127.0.0.1:%d" % (password, cluster.port),
                                             ssl_ca_certs=cluster.path("server.crt"))
    check(python(PASSWORD["password"]).get("k") == b"v", "redis-py")
    check("invalid username-password" in failure_of(python("wrong").ping), "redis-py with a wrong password")
    bench = [os.path.join(BIN, "synod-bench"), "--target=127.0.0.1:%d" % cluster.port, "--tls", "--requests=200", "--warm-up=0",
             "--clients=4", "--pipeline=4", "--reads=50", "--keys=5", "--value-bytes=1-300000"]
    check("TLS has failed" in run(*bench).stderr, "synod-bench trusts an unknown certificate")
    bench.append("--tls-authorities=" + cluster.path("server.crt"))
    check("WRONGPASS" in run(*bench, SYNOD_PASSWORD="wrong").stderr, "synod-bench with a wrong password")
    write_private(cluster.path("password"), PASSWORD["password"] + "\n")
    done = run(*bench, "--password-file=" + cluster.path("password"))
    check(done.returncode == 0 and "errors" not in done.stdout, "synod-bench: %s" % (done,))


def rights(cluster):
    needs = {("GET", "k"): "read", ("TTL", "k"): "read", ("WATCH", "k"): "read", ("SET", "k", "v"): "write", ("FLUSHALL",): "write",
             ("CLIENT", "LIST"): "admin", ("CLIENT", "KILL", "ID", 9999): "admin", ("CONFIG", "GET", "port"): "admin", ("INFO",): ""}
    for user, has in RIGHTS.items():
        client = cluster.connect(user)
        check(client("ACL", "WHOAMI") == user.encode(), "ACL WHOAMI")
        for command, needed in needs.items():
            check(reply_to(client, *command).startswith("NOPERM") == (needed not in has), "%s as %s" % (command, user))
    client = cluster.connect(None)
    for command, expected in [(("HELLO", 3), "NOAUTH HELLO must"), (("AUTH", PASSWORD["hash"]), "WRONGPASS"), (("PING",), "NOAUTH"),
                              (("HELLO", 3, "AUTH", "reader", PASSWORD["password"]), "{"), (("AUTH", "wrong"), "WRONGPASS"),
                              (("PING",), "PONG"), (("RESET",), "RESET"), (("PING",), "NOAUTH"),
                              (("MGET", *range(10)), "ERR Protocol error: unauthenticated multibulk length")]:
        check(reply_to(client, *command).startswith(expected), "%s: expected %s" % (command, expected))


def large_values_and_hostile_bytes(cluster):
    client, value = cluster.connect(), os.urandom(2 << 20)
    for data in (b"PING\r\n", os.urandom(5000), b"\x16\x03\x01\x00\x50" + os.urandom(80)):
        with socket.create_connection(("127.0.0.1", cluster.port)) as stranger:
            stranger.sendall(data)
    wait_until(lambda: cluster.logged("a", "TLS with a client has failed"), "logged")
    check(client.pipeline([("SET", "large", value)] + [("GET", "large")] * 8) == ["OK"] + [value] * 8, "large values")


def crowded_port(cluster):
    client = cluster.connect()
    strangers = [socket.create_connection(("127.0.0.1", cluster.port)) for _ in range(40)]
    check(cluster.connect()("PING") == client("PING") == "PONG", "strangers lock out a user")
    for each in strangers:
        each.close()


def changed_users(cluster):
    reader, writer = cluster.connect("reader"), cluster.connect("writer")
    cluster.set_users({"default": "read,write", "reader": "read,write", "new": "read"})
    wait_until(lambda: reply_to(reader, "SET", "k", "v") == "OK", "gave an open connection its new right")
    check("TimeoutError" not in failure_of(writer.read), "the connection of a deleted user stays open")
    check(cluster.connect("new")("GET", "k") == b"v", "a new user")
    os.chmod(cluster.path("users"), 0o666)
    wait_until(lambda: cluster.logged("a", "everybody on this host can change it"), "refused a file that all can write")
    os.chmod(cluster.path("users"), 0o644)


def changed_certificates(cluster):
    client, first = cluster.connect(), cluster.certificate
    cluster.certificate = make_certificate(cluster.path("server"))
    wait_until(lambda: cluster.logged("a", "resp-tls was reloaded"), "reloaded")
    check("CERTIFICATE_VERIFY_FAILED" in failure_of(lambda: cluster.connect(trusted=first)), "the old certificate is in use")
    write_private(cluster.path("server.crt"), first)
    wait_until(lambda: cluster.logged("a", "server.key: expected the key of"), "refused a certificate with another key")
    expired = make_certificate(cluster.path("server"), expired=True)
    wait_until(lambda: cluster.logged("a", "the certificate has expired"), "refused an expired certificate")
    check(client("PING") == cluster.connect()("PING") == "PONG", "old and new connections")
    cluster.kill("a")
    cluster.start("a")
    check(cluster.logged("a", "clients will refuse it"), "a start with an expired certificate is not logged")
    check("expired" in failure_of(lambda: cluster.connect(trusted=expired)), "a client accepts an expired certificate")
    cluster.kill("a")
    os.remove(cluster.path("server.key"))
    cluster.launch("a")
    check(cluster.processes["a"].wait(60) == 2 and cluster.logged("a", "server.key: cannot be read"), "a start without the key")


def client_certificates():
    cluster = SecureCluster('client-authorities = "authorities"\n')
    write_private(cluster.path("authorities"), make_certificate(cluster.path("known")) + make_certificate(cluster.path("old"), expired=True))
    make_certificate(cluster.path("unknown"))
    with cluster:
        check(cluster.connect(own="known")("PING") == "PONG", "a client with a certificate")
        for own in (None, "unknown", "old"):
            failure_of(lambda: cluster.connect(own=own))


with SecureCluster("[gateway]\nmax-clients = 30\n") as running:
    running.wait_for_service()
    for test in (passwords, real_clients, rights, large_values_and_hostile_bytes, crowded_port, changed_users, changed_certificates):
        test(running)
        print("logins: " + test.__name__, flush=True)
client_certificates()
