"""Samples the resource use of every process and data directory once per second, and detects growth.

Also measures stalls of the machine itself, which explain pauses that no node has caused."""

import os
import statistics
import time
from typing import NamedTuple

from cluster import check

MIB = 1 << 20
SNAPSHOT_AFTER = 64 << 10
SEGMENT = 64 << 10
SPARE = 4 << 20
DISK, DISK_RESERVE = 64 << 20, 8 << 20  # per site
# Small limits make log truncation, segment reuse and snapshot transfers with many chunks frequent.
OPTIONS = """
[replica]
snapshot-after = "%dKiB"
snapshot-chunk = "16KiB"
[acceptor]
segment-size = "%dKiB"
spare-limit = "%dKiB"
cache-size = "1MiB"
disk-reserve = "%dMiB"
[gateway]
request-timeout = "3s"
""" % (
    SNAPSHOT_AFTER >> 10,
    SEGMENT >> 10,
    SPARE >> 10,
    DISK_RESERVE >> 20,
)
WRITTEN_MEANWHILE = 4 << 20  # bytes logged while a snapshot is written; clients write less than 1 MB/s


class Sample(NamedTuple):
    at: float
    process: int
    memory: int
    descriptors: int
    threads: int
    disk: int


# Allowed growth of the median from the second to the last quarter of the samples: (relative, absolute). It covers the noise:
# memory grows in huge pages of 2 MiB, connections open and close, and a directory's size varies between snapshots.
TOLERANCES = {
    "memory": (0.25, 32 * MIB),
    "descriptors": (0.0, 16),
    "threads": (0.0, 2),
    "disk": (0.0, int(2.5 * SNAPSHOT_AFTER) + 10 * SEGMENT + WRITTEN_MEANWHILE),
}
MIN_SAMPLES = 24  # Fewer samples show no trend.


def disk_bound(snapshot):
    """Returns the documented size limit of a data directory for snapshots of `snapshot` bytes.

    Assumes the worst case: both other replicas fetch a snapshot, and the log after it is kept meanwhile."""
    after = max(SNAPSHOT_AFTER, snapshot / 4)
    return 3 * snapshot + 2.5 * after + WRITTEN_MEANWHILE + 10 * SEGMENT + 2 * snapshot + SPARE


def directory_bytes(path):
    """Returns the disk usage of the directory and the size of its largest snapshot."""
    total, snapshot = 0, 0
    for directory, _, names in os.walk(path):
        for name in names:
            try:
                found = os.stat(os.path.join(directory, name))
            except FileNotFoundError:
                continue  # The node has just deleted the file.
            total += found.st_blocks * 512
            if name.endswith(".snapshot"):
                snapshot = max(snapshot, found.st_size)
    return total, snapshot


def process_usage(process):
    """Returns the resident bytes, the number of open descriptors and the number of threads."""
    with open("/proc/%d/status" % process) as f:
        fields = dict(line.split(":", 1) for line in f)
    return (1024 * int(fields["VmRSS"].split()[0]), len(os.listdir("/proc/%d/fd" % process)), int(fields["Threads"]))


class Machine:
    """Measures how late a sleeping thread wakes up, and how long it takes to write and sync a small file."""

    def __init__(self, directory):
        self.path = os.path.join(directory, "machine")
        self.seen = []  # (time, wake-up delay, sync duration), in seconds

    def follow(self, load):
        due = time.monotonic() + 1
        with open(self.path, "wb", buffering=0) as f:
            while not load.stopping.wait(max(0.0, due - time.monotonic())):
                begin = time.monotonic()
                os.pwrite(f.fileno(), os.urandom(4096), 0)
                os.fdatasync(f.fileno())
                end = time.monotonic()
                self.seen.append((end, begin - due, end - begin))
                due = end + 1

    def longest(self, begin, end):
        """Returns the longest wake-up delay and the longest sync between `begin` and `end`."""
        selected = [each for each in self.seen if begin <= each[0] < end]
        return max((each[1] for each in selected), default=0.0), max((each[2] for each in selected), default=0.0)


class Watch:
    def __init__(self, cluster):
        self.cluster = cluster
        self.samples = {node: [] for node in cluster.layout}  # by site, including replaced nodes
        self.snapshot = 0  # bytes of the largest snapshot so far

    def follow(self, load):
        while not load.stopping.wait(1.0):
            for node in {*self.cluster.layout, *self.cluster.processes}:  # includes joining nodes
                self.sample(node)

    def sample(self, node):
        process = self.cluster.processes.get(node)
        disk, snapshot = directory_bytes(self.cluster.data(node))
        self.snapshot = max(self.snapshot, snapshot)
        check(
            disk <= disk_bound(self.snapshot),
            "the data directory of node %s takes %d bytes; the limit is %d with snapshots of %d bytes"
            % (node, disk, disk_bound(self.snapshot), self.snapshot),
        )
        if process is None:
            return  # A fault has killed the node.
        try:
            seen = process_usage(process.pid)
        except (KeyError, OSError):  # The process has exited. A zombie has no VmRSS.
            check(
                self.cluster.processes.get(node) is not process or process.poll() is None,
                "node %s exited unexpectedly with status %s" % (node, process.poll()),
            )
            return
        self.samples.setdefault(node, []).append(Sample(time.monotonic(), process.pid, *seen, disk))

    def find_leaks(self):
        """Returns a description of each resource that has grown beyond its tolerance."""
        problems = []
        for node, samples in self.samples.items():
            problems += grown("node %s" % node, samples)
            problems += grown("one process of node %s" % node, longest_lived(samples))
        return problems

    def medians(self, node, begin, end):
        """Returns the median of each resource between `begin` and `end`, or None if the node was not running."""
        selected = [each for each in self.samples[node] if begin <= each.at < end]
        return (
            {what: int(statistics.median(getattr(each, what) for each in selected)) for what in TOLERANCES} if selected else None
        )


def longest_lived(samples):
    """Returns the samples of the process that lived longest."""
    lives = {}
    for each in samples:
        lives.setdefault(each.process, []).append(each)
    return max(lives.values(), key=len, default=[])


def grown(subject, samples):
    if len(samples) < MIN_SAMPLES:
        return []
    quarter = len(samples) // 4
    problems = []
    for what, (share, more) in TOLERANCES.items():
        before = statistics.median(getattr(each, what) for each in samples[quarter : 2 * quarter])
        after = statistics.median(getattr(each, what) for each in samples[-quarter:])
        if after > before * (1 + share) + more:
            problems.append(
                "%s: %s has grown from %d to %d, between the second and the last quarter of %d s"
                % (subject, what, before, after, samples[-1].at - samples[0].at)
            )
    return problems
