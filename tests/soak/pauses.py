"""Measures pauses in which no write was acknowledged, for each kind of fault and outside of faults."""

import threading
import time

OUTSIDE = "outside of faults"
EVERYWHERE = "every node"  # pseudo node that pauses only while no node acknowledges writes
MIN_PAUSE = 0.1  # seconds; shorter pauses are not recorded


class CurrentPause:
    """The time of the last acknowledged write at one node (or at any node), and the faults since then."""

    def __init__(self, now):
        self.last = now
        self.faults = set()
        self.down = False


class Pauses:
    """Attributes each pause to the faults that it overlaps. A fault lasts until all nodes serve again.

    The pause of a node that the fault itself has taken down is not counted."""

    def __init__(self, nodes):
        self.lock = threading.Lock()
        now = time.monotonic()
        self.begin = now
        self.current = {pause: CurrentPause(now) for pause in (*nodes, EVERYWHERE)}
        self.active_fault = None
        self.down = ()
        self.total_outages = set()  # faults that take down all nodes
        self.notable = []  # (end time, fault, node, seconds)

    def acknowledged(self, node):
        with self.lock:
            now = time.monotonic()
            for name in (node, EVERYWHERE):
                self.end_pause(name, now)

    def end_pause(self, name, now):
        pause = self.current[name]
        seconds = now - pause.last
        if seconds > MIN_PAUSE and not pause.down:
            for fault in pause.faults or {OUTSIDE}:
                self.notable.append((now, fault, name, seconds))
        pause.last = now
        pause.faults = {self.active_fault} - {None}
        pause.down = name in self.down

    def begin_fault(self, name, down):
        with self.lock:
            self.active_fault, self.down = name, down
            if len(down) == len(self.current) - 1:
                self.total_outages.add(name)
            for each, pause in self.current.items():
                pause.faults.add(name)
                pause.down |= each in down

    def end_fault(self):
        with self.lock:
            self.active_fault, self.down = None, ()

    def longest(self, fault, begin=0.0, end=float("inf")):
        """Returns the longest pause of the whole cluster and of any single node, among those that ended between `begin` and
        `end`.

        A value is 0 if no pause was recorded. The second value is None if the fault takes down all nodes."""
        with self.lock:
            selected = [each for each in self.notable if each[1] == fault and begin <= each[0] < end]
        everywhere = max((each[3] for each in selected if each[2] == EVERYWHERE), default=0.0)
        anywhere = max((each[3] for each in selected if each[2] != EVERYWHERE), default=0.0)
        return everywhere, None if fault in self.total_outages else anywhere

    def longest_end(self, fault):
        """Returns when the longest pause ended, in seconds since the start, or None if no pause was recorded."""
        with self.lock:
            selected = [each for each in self.notable if each[1] == fault]
        return max(selected, key=lambda each: each[3])[0] - self.begin if selected else None

    def faults(self):
        with self.lock:
            return sorted({each[1] for each in self.notable} - {OUTSIDE})
