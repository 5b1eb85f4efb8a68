"""Clients that send pipelines of reads and writes to all nodes, and record the results in the history."""

import random
import socket
import struct
import threading
import time

from checker import UNKNOWN, Operation
from cluster import Failure, ReplyError, check
from history import COUNTERS, ITEM, LISTS, REGISTERS, seen_value, value_of
from structures import NO_RESULT

PER_NODE = 4  # clients of each class
TIMEOUT = 4.0  # seconds for a reply: longer than request-timeout
MAX_PIPELINED = 6
SIZES = (30, 1500)  # bytes of a register's value
# The number of contended registers, and their share of the accesses.
HOT, HOT_SHARE = 4, 0.5
# Relative frequencies of the operations.
MIX = {"SET": 35, "GET": 30, "INCR": 12, "APPEND": 12, "count": 6, "list": 5}


RESULT_LOST = "ERR the command was performed, its result is no longer kept"


class Resets:
    """Asks clients to reset their connections while commands are in flight."""

    def __init__(self):
        self.number = 0

    def ask(self):
        self.number += 1


class Counts:
    def __init__(self):
        self.lock = threading.Lock()
        self.of = dict.fromkeys(
            (
                "acknowledged writes",
                "reads",
                "performed with a lost result",
                "writes of unknown outcome",
                "not performed",
                "refused by full disks",
                "refused by one full disk",
            ),
            0,
        )

    def add(self, what, count=1):
        with self.lock:
            self.of[what] += count

    def now(self):
        with self.lock:
            return dict(self.of)


class Request:
    """One command, or the commands of a transaction. The last reply shows the outcome, which a subclass records."""

    def __init__(self, client, commands, writes):
        self.client, self.commands, self.writes = client, commands, writes
        self.words = commands[-1]

    def record(self, operation, reply):
        raise NotImplementedError

    def read_reply(self, connection):
        for words in self.commands[:-1]:
            reply = connection.read()
            check(reply in ("OK", "QUEUED"), "%s returned %r" % (words, reply))
        return connection.read()

    def answered(self, call, reply):
        """Records the reply. Returns whether it acknowledges a write."""
        if isinstance(reply, ReplyError):
            return self.refused(call, str(reply))
        self.record(Operation(self.client.name, call, time.monotonic_ns()), reply)
        wrote = self.writes and reply is not None  # A blocking command can also time out without a majority.
        self.client.counts.add("acknowledged writes" if wrote else "reads")
        return wrote

    def refused(self, call, text):
        if text == RESULT_LOST:
            self.performed(call)
        elif text.startswith("UNKNOWN"):  # Also for reads: those that follow a write in flight go through the log.
            self.lost(call)
        elif text.startswith("DISKFULL the command was not performed: "):
            full = self.client.cluster.full_disks(call)
            check(full > 0, "%s returned %s, but no disk is full" % (self.words[:2], text))
            # A single full disk causes refusals only if the leader also cannot reach another node.
            self.client.counts.add("refused by full disks" if full > 1 else "refused by one full disk")
        else:
            fits = text.startswith("TRYAGAIN") or (not self.writes and text.startswith("TIMEOUT"))
            check(fits, "%s returned %s" % (self.words[:2], text))
            self.client.counts.add("not performed")
        return False

    def performed(self, call):
        """Records a write that was performed but has no result, because the replica loaded a snapshot that already contains
        it."""
        if self.writes:
            self.record(Operation(self.client.name, call, time.monotonic_ns()), NO_RESULT)
            self.client.counts.add("performed with a lost result")

    def lost(self, call):
        """Records a write of unknown outcome."""
        if self.writes:
            self.record(Operation(self.client.name, call, UNKNOWN), NO_RESULT)
            self.client.counts.add("writes of unknown outcome")


class Command(Request):
    """A command on one string. Records its outcome in the key's window."""

    def __init__(self, client, window, key, words, wrote):
        super().__init__(client, [words], wrote is not None)
        self.window, self.key, self.wrote = window, key, wrote

    def record(self, operation, reply):
        operation.wrote = self.wrote
        if reply is not NO_RESULT:
            operation.saw = self.saw(reply)
            self.window.succeeded.add(self.words[0])
        self.window.add(self.key, operation)

    def saw(self, reply):
        if self.words[0] == "GET":
            return seen_value(self.key[0], reply)
        if self.words[0] == "SET":
            check(reply == "OK", "SET returned %r" % reply)
            return None
        check(isinstance(reply, int), "%s returned %r" % (self.words[0], reply))
        if self.words[0] == "INCR":
            return reply
        check(reply % ITEM == 0, "APPEND of %d bytes returned %r" % (ITEM, reply))
        return reply // ITEM


class StructureRequest(Request):
    """A random request of one of the workloads in structures.py."""

    def __init__(self, client, window, structure):
        self.window = window
        self.kind = client.rng.choices(list(structure.MIX), structure.MIX.values())[0]
        commands, self.record_in_structure = structure.draw(self.kind, client.rng, client.fresh_name().encode())
        super().__init__(client, commands, any(words[0] not in ("MULTI", "EXEC", "LRANGE", "XREAD") for words in commands))

    def record(self, operation, reply):
        self.record_in_structure(operation, reply)
        if reply and reply is not NO_RESULT and self.words[0] == self.kind:  # A stream may have sent another command instead.
            self.window.succeeded.add(self.kind)


class Client:
    """A client of one node, which uses strings. Reconnects whenever the connection is lost."""

    PAUSE = 0.04  # maximum seconds between two pipelines; leaves CPU time for other tests

    def __init__(self, number, node, cluster, history, counts, pauses, resets, seed):
        self.name, self.node = "c%d" % number, node
        self.cluster, self.history, self.counts, self.pauses, self.resets = cluster, history, counts, pauses, resets
        self.rng = random.Random("%s %d" % (seed, number))
        self.connection = None
        self.resets_seen = 0
        self.written = 0

    def run(self, load):
        try:
            while not load.stopping.is_set():
                if not self.connection and not self.connect():
                    load.stopping.wait(0.05)
                    continue
                window = self.history.enter()
                try:
                    self.pipeline([self.draw(window) for _ in range(self.rng.randint(1, MAX_PIPELINED))])
                finally:
                    window.leave()
                load.stopping.wait(self.rng.uniform(0, self.PAUSE))
        finally:
            self.drop()

    def connect(self):
        try:
            self.connection = self.cluster.client(self.node, TIMEOUT)
        except OSError:
            return False
        return True

    def drop(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def draw(self, window):
        what = self.rng.choices(list(MIX), MIX.values())[0]
        if what in ("SET", "GET"):
            hot = self.rng.random() < HOT_SHARE
            key = window.key("r", self.rng.randrange(HOT) if hot else self.rng.randrange(HOT, REGISTERS))
        else:
            kind, count = ("l", LISTS) if what in ("APPEND", "list") else ("c", COUNTERS)
            key = window.key(kind, self.rng.randrange(count))
        if what == "SET":
            name = self.fresh_name()
            return Command(self, window, key, ["SET", key, value_of(name, self.rng.randint(*SIZES))], name)
        if what == "APPEND":
            item = self.fresh_name().ljust(ITEM, ".")
            return Command(self, window, key, ["APPEND", key, item], item)
        if what == "INCR":
            return Command(self, window, key, ["INCR", key], self.fresh_name())
        return Command(self, window, key, ["GET", key], None)

    def fresh_name(self):
        self.written += 1
        return "%s-%d" % (self.name, self.written)

    def pipeline(self, requests):
        call = time.monotonic_ns()
        answered = 0
        try:
            self.connection.send(*[words for each in requests for words in each.commands])
            self.reset_if_asked()
            for each in requests:
                reply = each.read_reply(self.connection)
                answered += 1
                if each.answered(call, reply):
                    self.pauses.acknowledged(self.node)
        except OSError:
            self.drop()
            for each in requests[answered:]:
                each.lost(call)
        except UnicodeDecodeError as problem:
            raise Failure("a reply is damaged: %s" % problem) from problem

    def reset_if_asked(self):
        """Resets the connection on request. The node may or may not have read the commands just sent."""
        if self.resets_seen != self.resets.number:
            self.resets_seen = self.resets.number
            self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            raise ConnectionResetError("by the client itself")


class StructureClient(Client):
    """A client that uses transactions, queues and streams."""

    PAUSE = 0.1

    def draw(self, window):
        return StructureRequest(self, window, self.rng.choice(window.structures))


def spawn(load, cluster, history, counts, pauses, resets, seed):
    """Starts the clients of all nodes."""
    clients = [(kind, node) for kind in (Client, StructureClient) for node in cluster.resp for _ in range(PER_NODE)]
    for number, (kind, node) in enumerate(clients):
        load.run(kind(number, node, cluster, history, counts, pauses, resets, seed).run, load)
