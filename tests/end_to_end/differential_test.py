"""Sends the same random commands to Synod and to Debian's redis-server, and compares the replies byte for byte.

If replies differ, the test prints a minimized sequence with both replies. The option --seed=N replaces the fixed seeds.
"""

import random
import socket
import time

import pytest

import redis_commands
from cluster import LONG_TIMEOUT, Client, Cluster
from redis_server import Reader, RedisServer, has_redis_7

SEEDS = [1, 2, 3, 4]
SEQUENCES_PER_SEED = 150
PATIENCE = 90.0  # seconds after which a reply counts as missing


class Peer:
    """One of the two servers, with the connections of a sequence."""

    def __init__(self, ports):
        self.ports = ports
        self.control = [Client(port, PATIENCE) for port in ports]
        self.connections = {}

    def reset(self):
        self.close()
        for each in self.control:
            each("FLUSHALL")
        deadline = time.monotonic() + PATIENCE
        while any(self.control[0]("PUBSUB", what) for what in ["CHANNELS", "SHARDCHANNELS", "NUMPAT"]):
            assert time.monotonic() < deadline, "the subscriptions of closed connections are still counted"
            time.sleep(0.005)

    def close(self):
        for sock, _ in self.connections.values():
            sock.close()
        self.connections = {}

    def connect(self, index):
        sock = socket.create_connection(("127.0.0.1", self.ports[index % len(self.ports)]), timeout=PATIENCE)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return sock, Reader(sock)

    def send(self, index, commands):
        """Sends a pipeline and returns the replies. The list is shorter if the connection closes."""
        if index not in self.connections:
            self.connections[index] = self.connect(index)
        sock, reader = self.connections[index]
        replies = []
        try:
            sock.sendall(b"".join(Client.encode(c) for c in commands))
            for _ in commands:
                replies.append(reader.reply())
        except socket.timeout:
            replies.append(("silent", None))
        except OSError:
            replies.append(("closed", None))
            del self.connections[index]
        return replies

    def raw(self, data):
        """Sends bytes on a new connection, shuts down its sending side, and returns all replies."""
        sock, reader = self.connect(0)
        replies = []
        try:
            sock.sendall(data)
            sock.shutdown(socket.SHUT_WR)
            while True:
                replies.append(reader.reply())
        except socket.timeout:
            replies.append(("silent", None))
        except OSError:
            pass
        sock.close()
        return replies

    def wait_until_gone(self, key):
        deadline = time.monotonic() + PATIENCE
        while self.control[0]("EXISTS", key):
            assert time.monotonic() < deadline, "a key does not expire"
            time.sleep(0.005)


# -- allowed differences ------------------------------------------------------------

TIMES = {b"ttl": 2, b"pttl": 3000, b"expiretime": 2, b"pexpiretime": 3000}  # tolerances; the servers are asked in turn
# Replies that are specific to each server. DBSIZE includes expired keys that are not removed yet.
SERVER_SPECIFIC = {
    b"time",
    b"info",
    b"randomkey",
    b"dbsize",
    b"command",
    (b"client", b"id"),
    (b"client", b"list"),
    (b"client", b"info"),
    (b"client", b"help"),
    (b"command", b"count"),
    (b"command", b"help"),
    (b"config", b"help"),
}
UNORDERED = {b"smembers", b"sinter", b"sunion", b"sdiff", b"spop", b"hkeys", b"hvals"}
RANDOM = {b"srandmember", b"hrandfield", b"zrandmember"}


def without_times(reply):
    """Removes times and the figures of Redis's radix tree from a reply of XINFO or XPENDING."""
    kind, items = reply
    if not isinstance(items, list):
        return reply
    if [x[0] for x in items] in ([b"$", b"$", b":", b":"], [b"$", b":", b":"]):  # a pending entry
        return items[:-2] + items[-1:]
    hidden = {(b"$", x) for x in [b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes"]}
    return kind, [
        without_times(x) for i, x in enumerate(items) if i == 0 or isinstance(items[i - 1][1], list) or items[i - 1] not in hidden
    ]


def same(command, a, b):
    """Returns whether Synod's reply `b` is equivalent to Redis's reply `a`."""
    if a == b:
        return True
    name = command[0].lower() if command else b""
    both = (name, command[1].lower()) if len(command) > 1 else None
    if a[0] != b[0]:
        return False
    if a[0] == b"-":
        return a[1] == b[1]
    if name in TIMES and a[0] == b":":
        return min(a[1], b[1]) > 0 and abs(a[1] - b[1]) <= TIMES[name]
    if name in RANDOM and a[0] == b"$":
        return (a[1] is None) == (b[1] is None)
    if (name in SERVER_SPECIFIC and both is None) or name in (b"info",) or both in SERVER_SPECIFIC:
        return True
    if not isinstance(a[1], list) or not isinstance(b[1], list):
        return False
    if name == b"hello" or a[1][:1] == [(b"$", b"server")]:
        return [x for x in a[1] if x[0] != b":"] == [x for x in b[1] if x[0] != b":"]  # Ignore the client id.
    if name in UNORDERED or (name == b"pubsub" and b"channels" in both[1]):
        return sorted(a[1]) == sorted(b[1])
    if name == b"hgetall":
        return settings(a[1]) == settings(b[1])
    if name in (b"sscan", b"hscan", b"zscan"):
        members = {b"sscan": sorted, b"hscan": settings, b"zscan": lambda items: [(x, float(y[1])) for x, y in settings(items)]}[
            name
        ]
        return members(a[1][1][1]) == members(b[1][1][1]) or a[1][0] != b[1][0] or any(x.lower() == b"count" for x in command)
    if name in RANDOM:
        return [x[0] for x in a[1]] == [x[0] for x in b[1]]
    if name in (b"xinfo", b"xpending"):
        return without_times(a) == without_times(b)
    if name == b"keys":
        return sorted(a[1]) == sorted(b[1])
    if name == b"scan":  # Cursors differ, so compare only scans that return all keys at once.
        return b"1000000" not in command or command[1] != b"0" or sorted(a[1][1][1]) == sorted(b[1][1][1])
    if both == (b"command", b"info") and len(command) == 2:
        return True
    if both == (b"command", b"info"):
        return all(x == y or same_command_info(x, y) for x, y in zip(a[1], b[1]))
    if both == (b"config", b"get"):
        return settings(a[1]) == settings(b[1]) or any(b"*" in x or b"?" in x for x in command[2:])
    if not command:  # the reply to an EXEC that was sent as raw bytes
        return len(a[1]) == len(b[1]) and all(same([], x, y) for x, y in zip(a[1], b[1]))
    return False


def settings(items):
    return sorted(zip(items[::2], items[1::2]))


def same_command_info(a, b):
    """Synod leaves out most flags, and everything after the key positions."""
    return a[1] and b[1] and a[1][:2] + a[1][3:6] == b[1][:2] + b[1][3:6] and set(b[1][2][1]) <= set(a[1][2][1])


class Comparison:
    """Compares replies. Tracks each connection's transaction, to match the elements of EXEC's reply with their commands."""

    def __init__(self):
        self.queued = {}

    def differs(self, index, commands, theirs, ours):
        queue = self.queued.setdefault(index, [])
        for i, (a, b) in enumerate(zip(theirs, ours)):
            command = commands[i] if i < len(commands) else []
            name = command[0].lower() if command else b""
            if name == b"exec" and a[0] == b[0] == b"*" and a[1] is not None and b[1] is not None:
                if len(a[1]) != len(b[1]) or not all(same(c, x, y) for c, x, y in zip(queue, a[1], b[1])):
                    return i
            elif not same(command, a, b):
                return i
            if a == (b"+", b"QUEUED"):
                queue.append(command)
            elif name in (b"exec", b"discard", b"reset", b"quit"):
                queue.clear()
        return None if len(theirs) == len(ours) else min(len(theirs), len(ours))


# -- a sequence --------------------------------------------------------------------


class Outage(Exception):
    """Synod was temporarily unavailable, so the sequence must be repeated."""


def run(steps, theirs, ours):
    """Runs the steps on both servers. Returns the first difference as text, or None."""
    for _ in range(5):
        try:
            return run_once(steps, theirs, ours)
        except Outage as outage:
            print("differential: retrying after: %s" % outage, flush=True)
    pytest.fail("Synod was unavailable in all five attempts")


def run_once(steps, theirs, ours):
    theirs.reset()
    ours.reset()
    comparison = Comparison()
    for step in steps:
        if step[0] == "expire":
            send = ("send", step[1], [[b"PEXPIRE", step[2], b"20"]])
        else:
            send = step
        if step[0] == "count":  # RESET does not wait until the cluster has counted its change.
            send, deadline = ("send", *step[1:]), time.monotonic() + 2
            while not same(step[2][0], theirs.send(*step[1:])[0], ours.send(*step[1:])[0]) and time.monotonic() < deadline:
                time.sleep(0.005)
        if send[0] == "send":
            commands, replies = send[2], (theirs.send(*send[1:]), ours.send(*send[1:]))
        else:
            commands, replies = [], (theirs.raw(b"".join(send[1])), ours.raw(b"".join(send[1])))
        where = comparison.differs(send[1] if send[0] == "send" else None, commands, *replies)
        outages = [
            x[1] for x in replies[1] if x[0] == b"-" and x[1].split(b" ")[0] in (b"UNKNOWN", b"TRYAGAIN", b"TIMEOUT", b"DISKFULL")
        ]
        if outages:
            raise Outage(outages[0].decode())
        if where is not None:
            asked = commands[where] if where < len(commands) else send
            return "%r\n  Redis: %s\n  Synod: %s" % (asked, format_reply(replies[0], where), format_reply(replies[1], where))
        if step[0] == "expire" and replies[0] == [(b"+", b"QUEUED")]:  # After EXEC, later commands would race with the expiry.
            persist = [[b"PERSIST", step[2]]]
            comparison.differs(step[1], persist, theirs.send(step[1], persist), ours.send(step[1], persist))
        if step[0] == "expire" and replies[0] == [(b":", 1)]:  # Within MULTI it was only queued.
            ours.wait_until_gone(step[2])
            time.sleep(0.03)
            if len(step[2]) % 2 == 0:  # Test both cases: Redis has removed the expired key, or may still store it.
                theirs.wait_until_gone(step[2])
    return None


def format_reply(replies, where):
    return repr(replies[where])[:1500] if where < len(replies) else "nothing"


def smaller(steps):
    """Yields each variant of `steps` that lacks one step, command or argument."""
    for i in reversed(range(len(steps))):
        yield steps[:i] + steps[i + 1 :]
    for i, step in enumerate(steps):
        if step[0] == "expire":
            continue
        parts = step[-1]
        for j in reversed(range(len(parts))):
            if len(parts) > 1:
                yield steps[:i] + [step[:-1] + (parts[:j] + parts[j + 1 :],)] + steps[i + 1 :]
            if step[0] == "send":
                for k in reversed(range(1, len(parts[j]))):
                    fewer = parts[j][:k] + parts[j][k + 1 :]
                    yield steps[:i] + [step[:-1] + (parts[:j] + [fewer] + parts[j + 1 :],)] + steps[i + 1 :]


def shrunk(steps, theirs, ours, max_tries=400):
    """Returns the smallest sequence found whose replies still differ."""
    tries, again = 0, True
    while again and tries < max_tries:
        again = False
        for candidate in smaller(steps):
            tries += 1
            if candidate and run(candidate, theirs, ours):
                steps, again = candidate, True
                break
            if tries >= max_tries:
                break
    return steps


REPETITIONS = 10


def compare(seed, theirs, ours):
    """Returns what differs in one sequence, or None. On a busy machine the servers may be asked seconds apart, so only a difference that
    appears again counts."""
    steps = redis_commands.sequence(random.Random(seed))
    first = run(steps, theirs, ours)
    if not first:
        return None
    if not any(run(steps, theirs, ours) for _ in range(REPETITIONS)):
        print("differential: sequence %d differed once, and not in %d repetitions: %s" % (seed, REPETITIONS, first), flush=True)
        return None
    print("differential: sequence %d differs; minimizing it" % seed, flush=True)
    steps = shrunk(steps, theirs, ours)
    difference = run(steps, theirs, ours) or first
    return "seed %d:\n%s\n%s" % (seed, "\n".join("  %r" % (x,) for x in steps), difference)


def pytest_generate_tests(metafunc):
    if "seed" in metafunc.fixturenames:
        fixed = [pytest.param(SEEDS[0], marks=pytest.mark.main_use), *SEEDS[1:]]
        metafunc.parametrize("seed", metafunc.config.getoption("seed") or fixed)


def sequence_seeds(seed):
    return range(seed * 1000, seed * 1000 + SEQUENCES_PER_SEED)


@pytest.mark.long
@pytest.mark.sanitized
def test_replies_equal_those_of_redis(start, serving, seed):
    if not has_redis_7():
        pytest.skip("the comparison with Redis needs redis-tools 7, which Debian 12 has")
    theirs = Peer([start(RedisServer()).port])
    ours = Peer(list(serving(Cluster(extra=LONG_TIMEOUT)).resp.values()))
    for each in sequence_seeds(seed):
        if difference := compare(each, theirs, ours):
            pytest.fail(difference)


def test_sorting_by_numbers_equals_that_of_redis(start, serving):
    if not has_redis_7():
        pytest.skip("the comparison with Redis needs redis-tools 7, which Debian 12 has")
    theirs, ours = Peer([start(RedisServer()).port]), Peer(list(serving(Cluster(extra=LONG_TIMEOUT)).resp.values()))
    numbers = ["10", "2", "2.0", "-inf", " 7", "", "0x10", "1e2"]
    commands = [
        ["RPUSH", "list", *numbers],
        ["SADD", "set", *numbers],
        ["ZADD", "zset", 1, 10, 2, 2, 0, 5],
        ["RPUSH", "words", 1, "2 "],
        ["MSET", "w-10", 1, "w-2", -1, "w-5", 1],
        ["HSET", "h-2", "f", 9],
    ]
    for key in "list", "set", "zset", "words", "absent", "w-2":
        for by in [], ["BY", "w-*"], ["BY", "h-*->f"], *([["BY", "nothing"]] if key != "set" else []):
            for rest in [], ["DESC"], ["LIMIT", 1, 2, "DESC"], ["LIMIT", 9, 1], ["GET", "w-*", "GET", "#", "STORE", "out"]:
                commands += [["SORT", key, *by, *rest], ["LRANGE", "out", 0, -1]]
    for command, a, b in zip(commands, theirs.send(0, commands), ours.send(0, commands), strict=True):
        assert a == b, command


def test_the_fixed_seeds_send_every_command():
    steps = [step for seed in SEEDS for each in sequence_seeds(seed) for step in redis_commands.sequence(random.Random(each))]
    sent = {command[0].upper() for step in steps if step[0] in ("send", "count") for command in step[2] if command}
    assert not {name.encode() for name in redis_commands.command_names()} - sent
