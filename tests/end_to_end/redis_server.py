"""Debian's redis-server, and a parser that keeps the type of each reply."""

import shutil
import subprocess
import tempfile
import time

from cluster import Client, check, free_ports

PATIENCE = 90  # seconds
# redis-check-rdb is the server's binary under another name. Installing the redis-server package would start a service.
REDIS_SERVER = shutil.which("redis-check-rdb")


def has_redis_7():
    """Synod replies as Redis 7 does."""
    return bool(REDIS_SERVER) and b" v=7." in subprocess.check_output(["redis-server", "--version"], executable=REDIS_SERVER)


class RedisServer:
    def __init__(self, *options, program=REDIS_SERVER):
        self.options, self.program = options, program

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="redis-test-")
        self.port = free_ports(1)[0]
        self.process = subprocess.Popen(
            ["redis-server", "--port", str(self.port), "--bind", "127.0.0.1", "--save", "", "--dir", self.dir, *self.options],
            executable=self.program,
            stdout=subprocess.DEVNULL,
        )
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                Client(self.port)("PING")
                return self
            except OSError:
                check(time.monotonic() < deadline, "redis-server does not start")
                time.sleep(0.05)

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


class Reader:
    """Parses replies into trees of (type, content)."""

    def __init__(self, sock):
        self.sock, self.file = sock, sock.makefile("rb")

    def line(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("closed")
        return line[:-2]

    def reply(self):
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind in b"$=":
            return (kind, None) if int(rest) < 0 else (kind, self.file.read(int(rest) + 2)[:-2])
        if kind in b"*~%>":
            count = int(rest) * (2 if kind == b"%" else 1)
            return (kind, None) if count < 0 else (kind, [self.reply() for _ in range(count)])
        return (kind, int(rest) if kind == b":" else rest)
