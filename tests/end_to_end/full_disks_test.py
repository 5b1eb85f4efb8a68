"""Disks fill up under load and are freed again, and one disk fails.

One full disk of three does not affect clients. With two, writes are refused with DISKFULL and reads continue at every node. No
acknowledged write is lost or performed twice, even if nodes restart meanwhile. Writes resume automatically when space is freed. A
node whose disk fails logs the reason and exits, and the others continue. If the logs have filled the disks because a replica is
lost, a replacement lets writes resume.

Each node has its own small file system. Skipped without permission to mount."""

import os
import re
import shutil
import subprocess
import time

import pytest

from cluster import EVERY_ROLE, Cluster, Load, ReplyError, ctl, free_ports, wait_until
from disks import Disk

DISK = 48 << 20
RESERVE = 12 << 20
EXTRA = """
[replica]
snapshot-after = "1MiB"
[acceptor]
segment-size = "1MiB"
disk-reserve = "%s"
"""
REFUSED = re.compile(r"DISKFULL the command was not performed: the disks of too many nodes are full \(([a-z, ]+)\)")
EXPECTED_ERRORS = ("UNKNOWN", "TRYAGAIN", "TIMEOUT", "DISKFULL")

# A preloaded library that injects disk errors: fdatasync returns EIO, and io_uring requests get an invalid descriptor.
FAILING_SYNC = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <liburing.h>
#include <stdlib.h>
#include <unistd.h>
#include <sys/syscall.h>
static int fails(void) { return access(getenv("SYNC_FAILS_IF_EXISTS"), F_OK) == 0; }
int fdatasync(int file) {
  if (!fails())
    return syscall(SYS_fdatasync, file);
  errno = EIO;
  return -1;
}
int io_uring_queue_init(unsigned entries, struct io_uring *ring, unsigned flags) {
  if (getenv("NO_RING"))
    return -EPERM;
  return ((int (*)(unsigned, struct io_uring *, unsigned))dlsym(RTLD_NEXT, "io_uring_queue_init"))(entries, ring, flags);
}
int io_uring_submit(struct io_uring *ring) {
  if (fails())
    ring->sq.sqes[(ring->sq.sqe_tail - 1) & ring->sq.ring_mask].fd = -1;
  return ((int (*)(struct io_uring *))dlsym(RTLD_NEXT, "io_uring_submit"))(ring);
}
"""


class SmallDisks(Cluster):
    """Every node has a disk of its own, of DISK bytes."""

    def __init__(self, reserve, layout=None):
        super().__init__(layout, extra=EXTRA % reserve)
        try:
            self.disks = {name: Disk(os.path.join(self.dir, "disk-" + name), DISK) for name in self.layout}
        except OSError as problem:
            pytest.skip(str(problem))

    def __exit__(self, kind, value, trace):
        for name in list(self.processes):
            self.kill(name)
        for disk in self.disks.values():
            disk.close()
        super().__exit__(kind, value, trace)

    def data(self, name):
        return os.path.join(self.disks[name].path, "data")

    def fill(self, name, left=0):
        self.disks[name].fill(left)

    def free(self, name):
        self.disks[name].free()

    def acceptor(self, name):
        return self.status()[name]["roles"]["acceptor"]


def try_set(client, key, value):
    """Returns "OK" or the text of the error."""
    try:
        return client("SET", key, value)
    except ReplyError as problem:
        return str(problem)


def counter(cluster, name, load, counts):
    """Increments a counter despite errors, and counts the outcomes."""
    client = cluster.client(name, timeout=30)
    while not load.stopping.is_set():
        counts["tried"] += 1
        try:
            client("INCR", "counter:" + name)
            counts["acknowledged"] += 1
        except ReplyError as problem:
            text = str(problem)
            assert text.startswith(EXPECTED_ERRORS), text
            counts["unknown"] += text.startswith("UNKNOWN")
            counts["refused"] += text.startswith("DISKFULL")
            time.sleep(0.02)
    client.close()


def reader(cluster, name, load, times):
    """Reads continuously and records the latencies. Reads must succeed however many disks are full."""
    client = cluster.client(name, timeout=30)
    while not load.stopping.is_set():
        begin = time.monotonic()
        assert client("GET", "kept") == b"since the beginning", "a read returned the wrong value"
        times.append(time.monotonic() - begin)
        time.sleep(0.005)
    client.close()


def refused(cluster, name):
    """Tries a write. Returns the nodes that the DISKFULL error names, or an empty list for any other reply."""
    client = cluster.client(name, timeout=30)
    found = REFUSED.match(try_set(client, "refused:" + name, "x"))
    client.close()
    return sorted(found.group(1).split(", ")) if found else []


def reads_everywhere(cluster):
    for name in cluster.layout:
        client = cluster.client(name, timeout=30)
        assert client("GET", "kept") == b"since the beginning", "node %s returned the wrong value" % name
        client.close()


@pytest.mark.long
def test_full_disks_refuse_writes_serve_reads_and_lose_nothing(mounts, serving):
    cluster = serving(SmallDisks("%dMiB" % (RESERVE >> 20)))
    client = cluster.client("a")
    client("SET", "kept", "since the beginning")
    leader = cluster.leader()
    one, other = [name for name in cluster.layout if name != leader]

    load, counts, times = Load(), {}, []
    for name in cluster.layout:
        counts[name] = {"tried": 0, "acknowledged": 0, "unknown": 0, "refused": 0}
        load.run(counter, cluster, name, load, counts[name])
        load.run(reader, cluster, name, load, times)

    # One full disk: writes continue, also through that node's gateway.
    cluster.fill(one, left=RESERVE // 2)
    wait_until(lambda: cluster.acceptor(one)["full"] == "yes", "a full disk is reported at " + one)
    wait_until(lambda: cluster.acceptor(one)["disk free bytes"] <= RESERVE // 2, "the free bytes are reported")
    before = {name: each["acknowledged"] for name, each in counts.items()}
    wait_until(lambda: all(each["acknowledged"] > before[name] + 50 for name, each in counts.items()), "writes at every node")
    accepts = lambda: {name: cluster.acceptor(name)["accepts"] for name in cluster.layout}
    first = accepts()
    wait_until(lambda: accepts()[other] > first[other] + 100, "100 more slots are accepted")
    grown = {name: x - first[name] for name, x in accepts().items()}
    assert grown[one] < grown[other] / 2, "the full acceptor still accepts new pvalues: %s" % grown

    # Two full disks: all nodes refuse writes, and reads stay correct.
    cluster.fill(other, left=RESERVE // 2)
    for name in cluster.layout:
        wait_until(lambda: refused(cluster, name) == sorted([one, other]), "a refusal at %s" % name)
    # All disks completely full.
    for name in cluster.layout:
        cluster.fill(name)
    wait_until(lambda: all(cluster.acceptor(name)["full"] == "yes" for name in cluster.layout), "all disks are reported as full")
    now = len(times)
    wait_until(lambda: len(times) > now + 100, "reads")
    load.stop()
    assert all(each["refused"] > 0 for each in counts.values()), "not every client was refused: %s" % counts
    assert max(times) < 5, "a read took %.1f s" % max(times)
    for name in cluster.layout:
        assert cluster.logged(name, "the disk is full") == 1, "node %s must log its full disk exactly once" % name

    # Restart single nodes and then all nodes, without any free space.
    for names in ([leader], [one], list(cluster.layout), list(cluster.layout)):
        for name in names:
            cluster.kill(name)
        for name in names:
            cluster.fill(name)  # Also take the space that the previous start released.
        cluster.start(*names)
        wait_until(lambda: bool(cluster.leader()), "a leader")
        reads_everywhere(cluster)
    for name in cluster.layout:
        wait_until(lambda: refused(cluster, name), "a refusal at %s after a restart" % name)

    # Free the disks.
    for name in cluster.layout:
        assert cluster.logged(name, "disk space is available again") == 0, (
            "node %s reported free space while its disk was full" % name
        )
        cluster.free(name)
    took = cluster.wait_for_service(limit=20)
    for name in cluster.layout:
        wait_until(lambda: cluster.acceptor(name)["full"] == "no", "free space is reported at %s" % name)
        assert cluster.logged(name, "disk space is available again") == 1, "node %s must log the free space exactly once" % name
    for name, each in counts.items():
        value = int(cluster.client(name)("GET", "counter:" + name))
        assert (
            each["acknowledged"] <= value <= each["acknowledged"] + each["unknown"]
        ), "the counter of %s is %d, but the outcomes were %s" % (name, value, each)
    print(
        "full disks: %d writes acknowledged, %d refused, %d of unknown outcome, the longest read took %.0f ms; back in %.1f s"
        % (
            sum(x["acknowledged"] for x in counts.values()),
            sum(x["refused"] for x in counts.values()),
            sum(x["unknown"] for x in counts.values()),
            1000 * max(times),
            took,
        )
    )


def test_without_a_reserve_writes_are_accepted_until_no_segment_can_be_created(mounts, serving):
    cluster = serving(SmallDisks("0"))
    client = cluster.client("a", timeout=30)
    client("SET", "kept", "since the beginning")
    for name in cluster.layout:
        cluster.fill(name)
    written, reply = 0, "OK"
    while reply == "OK":
        assert written < 10000, "full disks never refuse writes"
        reply = try_set(client, "key:%d" % written, "x" * 10000)
        written += reply == "OK"
    wait_until(lambda: refused(cluster, "b"), "a refusal without a reserve")
    reads_everywhere(cluster)
    for name in cluster.layout:
        cluster.kill(name)
    cluster.start(*cluster.layout)
    cluster.leader()
    reads_everywhere(cluster)
    client = cluster.client("c", timeout=30)
    assert len(client("GET", "key:%d" % (written - 1))) == 10000, "the last acknowledged write is lost"
    for name in cluster.layout:
        cluster.free(name)
    took = cluster.wait_for_service(limit=30)
    print("without a reserve: %d writes before the first refusal; recovered in %.1f s" % (written, took))


@pytest.mark.long
def test_replacing_a_lost_replica_frees_the_disks_that_the_logs_have_filled(mounts, serving):
    """Nothing frees disk space here except log truncation."""
    cluster = serving(SmallDisks("%dMiB" % (RESERVE >> 20), {"a": EVERY_ROLE, "b": EVERY_ROLE, "w": ["acceptor"]}))
    client = cluster.client("a", timeout=30)
    cluster.kill("b")
    wait_until(
        lambda: "snapshot of replica b;" in cluster.problems().get("truncation-blocked", ""), "status names the replica", 60
    )
    assert "disk-full" not in cluster.problems(), "the warning must come before a disk is full"
    written = 0
    while not (reply := try_set(client, "key", "%-100000d" % (written + 1))).startswith("DISKFULL"):
        written += reply == "OK"
        assert written < 1000, "the logs do not fill the disks"
    cluster.address["d"], cluster.resp["d"] = free_ports(2)
    cluster.disks["d"] = Disk(os.path.join(cluster.dir, "disk-d"), DISK)
    cluster.write_config(cluster.config, "awd")
    cluster.start("d")
    ctl("--config-file=" + cluster.config, "apply")
    ctl("--config-file=" + cluster.config, "remove-node", "b")
    cluster.wait_for_service("ad")
    assert int(cluster.client("d")("GET", "key")) in (written, written + 1), "the last acknowledged write is lost"
    wait_until(lambda: not cluster.problems(), "status reports no problem", 60)
    for i in range(2 * DISK // 100000):
        client.retry("SET", "key", "%-100000d" % i)
    print("a witness: writes resume after a replacement; %d writes had filled the disks" % written)


@pytest.mark.parametrize(
    "environment, why", [({"NO_RING": "1"}, "Input/output error"), ({}, "Bad file descriptor")], ids=["sync", "io_uring"]
)
def test_a_leader_whose_disk_fails_exits_and_the_others_continue(serving, environment, why):
    if not shutil.which("cc"):
        pytest.skip("needs a C compiler")
    cluster = Cluster()
    library = os.path.join(cluster.dir, "failing_sync.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library], input=FAILING_SYNC, text=True, check=True)
    fails = {name: os.path.join(cluster.dir, "fails-" + name) for name in cluster.layout}
    for name in cluster.layout:
        cluster.environment[name] = {"LD_PRELOAD": library, "SYNC_FAILS_IF_EXISTS": fails[name], **environment}
    serving(cluster)
    if cluster.logged("a", "io_uring cannot be used") and not environment:
        pytest.skip("io_uring is not available")
    reads = cluster.client("b", timeout=30)
    reads("SET", "kept", "since the beginning")
    victim = cluster.leader()
    open(fails[victim], "w").close()
    others = [name for name in cluster.layout if name != victim]
    took = cluster.wait_for_service(others, limit=20)
    process = cluster.processes.pop(victim)
    assert process.wait(10) == 1, "the node exited with status %s" % process.returncode
    process.stdout.close()
    log_text = open(cluster.log(victim)).read()  # Any file may fail first.
    assert (why in log_text or "Input/output error" in log_text) and "; exiting" in log_text, "the node did not log why it exited"
    os.remove(fails[victim])
    cluster.start(victim)
    cluster.wait_for_service([victim], limit=20)
    print("failing disk (%s): the other nodes serve after %.1f s" % (why, took))
