"""Real clusters whose clients need TLS and a password."""

import hashlib
import os
import ssl
import subprocess

import redis

from cluster import EVERY_ROLE, NO_HOST_POLICY, Client, Cluster, Failure, check, make_certificate, write_private

PASSWORD = {"password": "0123456789abcdef" * 4}
PASSWORD["hash"] = hashlib.sha256(PASSWORD["password"].encode()).hexdigest()
RIGHTS = {"default": "read,write", "reader": "read", "writer": "write", "operator": "admin"}


class SecureCluster(Cluster):
    def __init__(self, extra="", nodes="a", has_users=True, has_tls=True, rsa_bits=None, secret=None, has_http=False):
        """`extra` continues the table [resp-tls]."""
        super().__init__(
            {name: EVERY_ROLE for name in nodes},
            top='users-file = "users"\n' * has_users,
            secret=secret,
            has_http=has_http,
            extra='[resp-tls]\ncertificate = "server.crt"\nkey = "server.key"\n' * has_tls + extra,
        )
        self.port, self.has_users, self.has_tls = self.resp["a"], has_users, has_tls
        self.certificate = make_certificate(self.path("server"), rsa_bits=rsa_bits)
        self.set_users(RIGHTS)

    def path(self, name):
        return os.path.join(self.dir, name)

    def set_users(self, rights):
        write_private(self.path("users"), "".join("%s %s %s\n" % (*each, PASSWORD["hash"]) for each in rights.items()))

    def connect(self, user="default", trusted=None, own=None, node="a"):
        context = ssl.create_default_context(cadata=trusted or self.certificate)
        if own:
            context.load_cert_chain(self.path(own + ".crt"), self.path(own + ".key"))
        client = Client(self.resp[node], 60, context if self.has_tls else None)
        if user and self.has_users:
            check(client("AUTH", user, PASSWORD["password"]) == "OK", "AUTH")
        return client

    def client(self, name, timeout=None):
        return self.connect(node=name)


def reply_to(client, *command):
    return str(client.pipeline([command])[0])


def failure_of(action):
    try:
        action()
    except (OSError, redis.RedisError) as problem:
        return "%s: %s" % (type(problem).__name__, problem)
    raise Failure("an action succeeds that must fail")


def is_disconnected(client):
    return "TimeoutError" not in failure_of(client.read)


def run(*command, text="", **variables):
    return subprocess.run(
        command,
        input=text,
        capture_output=True,
        text=True,
        errors="replace",
        timeout=120,
        env={**os.environ, **NO_HOST_POLICY, **variables},
    )
