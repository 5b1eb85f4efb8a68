"""Records the clients' operations in time windows. Each window is checked and then discarded.

Key names contain the window's number, so a window holds the complete history of its keys and can be checked alone. The history
starts with absent keys and ends with reads of all keys through every available node. These reads happen two windows later, so
that acknowledged writes must survive further faults. A write of unknown outcome that is performed even later is never read.

Memory is bounded by `KEPT` windows, the current one, and the one being checked. The current window grows while an old one cannot
be read; after `PATIENCE` the test fails."""

import threading
import time
from collections import Counter

from checker import UNKNOWN, Operation, check_counter, check_list, check_register
from cluster import Failure, ReplyError, check
from structures import STRUCTURES, multi

WINDOW = 5.0  # seconds
KEPT = 2
PATIENCE = 30.0  # seconds to wait for any node to answer
READ_TIMEOUT = 4.0  # seconds for one node to return a window's keys
ITEM = 16  # bytes per list item
REGISTERS, COUNTERS, LISTS = 250, 4, 4
CHECKS = {"r": check_register, "c": check_counter, "l": check_list}
KINDS = ("SET", "GET", "INCR", "APPEND", *(kind for each in STRUCTURES for kind in each.MIX))
MAX_IDLE_WINDOWS = 24  # Each kind of request must succeed once in this many windows, because an empty history passes every check.


def value_of(name, size):
    """Returns a register value: a unique name and the size, padded to that size."""
    return ("%s/%d/" % (name, size)).ljust(size, "x")


def seen_value(kind, reply):
    """Converts the reply to a GET into the form that the checker expects for this kind of key."""
    if kind == "c":
        return int(reply or 0)
    if kind == "l":
        text = (reply or b"").decode()
        return tuple(text[i : i + ITEM] for i in range(0, len(text), ITEM))
    if reply is None:
        return None
    text = reply.decode()
    fields = text.split("/")
    whole = len(fields) == 3 and fields[1].isdigit() and text == value_of(fields[0], int(fields[1]))
    return fields[0] if whole else text  # The checker reports a damaged value as never written.


class Window:
    def __init__(self, number):
        self.number = number
        self.begin = time.monotonic()
        self.lock = threading.Lock()
        self.operations = {
            self.key(kind, i): [] for kind, count in (("r", REGISTERS), ("c", COUNTERS), ("l", LISTS)) for i in range(count)
        }
        self.structures = [each(self) for each in STRUCTURES]
        self.final_states = {}  # by structure, then by node: the replies to its final reads
        self.succeeded = set()  # kinds of requests; a pop counts only if it has returned an element
        self.active_clients = 0

    def key(self, kind, i):
        return "%s:%d:%d" % (kind, self.number, i)

    def add(self, key, operation):
        with self.lock:
            self.operations[key].append(operation)

    def enter(self):
        with self.lock:
            self.active_clients += 1

    def leave(self):
        with self.lock:
            self.active_clients -= 1


class History:
    def __init__(self, cluster):
        self.cluster = cluster
        self.lock = threading.Lock()
        self.windows = [Window(1)]  # oldest first; the last one is current
        self.checked = Counter({"windows": 0, "operations": 0, "of unknown outcome": 0})
        self.last_success = dict.fromkeys(KINDS, 0)  # window numbers

    def enter(self):
        """Returns the current window, which is not checked until the caller has called leave()."""
        with self.lock:
            self.windows[-1].enter()
            return self.windows[-1]

    def follow(self, load):
        """Starts new windows and checks old ones until the load stops."""
        while not load.stopping.wait(max(0.0, self.windows[-1].begin + WINDOW - time.monotonic())):
            with self.lock:
                self.windows.append(Window(self.windows[-1].number + 1))
            if len(self.windows) > KEPT + 1:
                self.retire(load.stopping)

    def finish(self):
        """Checks the remaining windows after all clients have stopped. Every node must answer."""
        while self.windows:
            window = self.windows[0]
            check(window.active_clients == 0, "a client is still running")
            answered = self.read(window)
            check(answered == len(self.cluster.layout), "only %d nodes answer" % answered)
            self.check(self.windows.pop(0))
        self.check_progress(since=1)

    def retire(self, stopping):
        """Reads, checks and deletes the oldest window. Returns early if the load stops."""
        window = self.windows[0]
        deadline = time.monotonic() + PATIENCE
        while window.active_clients > 0 or not self.read(window):
            check(
                time.monotonic() < deadline,
                "window %d cannot be read: %d clients still use it" % (window.number, window.active_clients),
            )
            if stopping.wait(0.1):
                return
        self.check(window)
        while not self.remove(window):
            check(time.monotonic() < deadline + PATIENCE, "window %d cannot be removed" % window.number)
            if stopping.wait(0.1):
                break
        self.windows.pop(0)

    def read(self, window):
        """Reads all keys through every node. Returns the number of nodes that answered."""
        return sum(self.read_at(window, node) for node in self.cluster.layout)

    def read_at(self, window, node):
        keys = list(window.operations)
        call = time.monotonic_ns()
        try:
            replies = self.ask(node, [["GET", key] for key in keys])
            states = [self.ask(node, multi(each.final_reads()))[-1] for each in window.structures]
        except OSError:
            return False
        if any(isinstance(reply, ReplyError) for reply in replies + states):
            return False
        end = time.monotonic_ns()
        for key, reply in zip(keys, replies):
            window.add(key, Operation("the last reader at " + node, call, end, None, seen_value(key[0], reply)))
        for structure, state in zip(window.structures, states):
            window.final_states.setdefault(structure, {})[node] = state
        return True

    def ask(self, node, commands):
        client = self.cluster.client(node, READ_TIMEOUT)
        try:
            return client.pipeline(commands)
        finally:
            client.close()

    def remove(self, window):
        keys = [*window.operations, *(key for each in window.structures for key in each.keys)]
        for node in self.cluster.layout:
            try:
                if not isinstance(self.ask(node, [["DEL", *keys]])[0], ReplyError):
                    return True
            except OSError:
                pass  # Try the next node.
        return False

    def check(self, window):
        for key, operations in window.operations.items():
            problem = CHECKS[key[0]](operations)
            check(problem is None, "the history of key %s is not linearizable: %s" % (key, problem))
        for structure in window.structures:
            self.check_structure(structure, window.final_states[structure])
        self.last_success.update(dict.fromkeys(window.succeeded, window.number))
        self.check_progress(since=window.number - MAX_IDLE_WINDOWS + 1)
        self.checked["windows"] += 1
        for operations in window.operations.values():
            self.checked["operations"] += len(operations)
            self.checked["of unknown outcome"] += sum(each.end == UNKNOWN for each in operations)

    def check_structure(self, structure, states):
        """Checks the history against each node's final state. These can differ by late writes of unknown outcome."""
        for node, state in states.items():
            try:
                counts = structure.check(*state)
            except Failure as problem:
                raise Failure(
                    "the history of %s, with the final read at node %s: %s" % (", ".join(structure.keys), node, problem)
                ) from None
        self.checked.update(counts)

    def check_progress(self, since):
        idle = [kind for kind, number in self.last_success.items() if number < since]
        check(not idle, "no progress: no %s has succeeded since window %d" % (" and no ".join(idle), since))
