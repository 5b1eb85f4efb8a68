"""Snapshots and log truncation keep disk and memory use flat. A node recovers from a long outage and from damaged snapshots."""

import os
import subprocess

import pytest

from cluster import BIN, Client, Cluster, wait_until

SNAPSHOT_AFTER = 256 << 10
SEGMENT = 64 << 10
KEYS = 1000
EXTRA = '\n[replica]\nsnapshot-after = "256KiB"\n[acceptor]\nsegment-size = "64KiB"\n'


def write(client, rounds, prefix):
    """Sets every key `rounds` times, to values that start with `prefix`."""
    for i in range(rounds):
        replies = client.pipeline([["SET", "key:%d" % k, ("%s.%d." % (prefix, i)).ljust(100, "x")] for k in range(KEYS)])
        others = [each for each in replies if each != "OK"]
        assert not others, "SETs returned %r" % others[:3]


def disk_bytes(path):
    total = 0
    for directory, _, names in os.walk(path):
        for name in names:
            try:
                total += os.stat(os.path.join(directory, name)).st_blocks * 512
            except FileNotFoundError:
                pass  # The node has just deleted the file.
    return total


def memory_bytes(process):
    with open("/proc/%d/status" % process.pid) as f:
        return 1024 * int(next(line for line in f if line.startswith("VmRSS")).split()[1])


def role(cluster, node, name):
    return cluster.status()[node]["roles"][name]


def verify(path):
    done = subprocess.run([os.path.join(BIN, "synod-ctl"), "verify", path], capture_output=True, text=True)
    return done.returncode, done.stdout


def snapshots(cluster, name):
    directory = os.path.join(cluster.data(name), "replica")
    return [os.path.join(directory, each) for each in sorted(os.listdir(directory)) if each.endswith(".snapshot")]


def damage(path):
    with open(path, "r+b") as f:
        f.seek(os.path.getsize(path) // 2)
        byte = f.read(1)
        f.seek(-1, os.SEEK_CUR)
        f.write(bytes([byte[0] ^ 0x10]))


def wait_for_log(cluster, name, offset, text):
    """Waits for a log line. Replies can precede it, because a gateway may use a remote replica while the local one catches up."""

    def is_logged():
        with open(cluster.log(name), errors="replace") as f:
            f.seek(offset)
            return text in f.read()

    wait_until(is_logged, "'%s' in the log of %s" % (text, name), limit=30)


def check_values(cluster, name, prefix):
    client = Client(cluster.resp[name], timeout=30)
    for key in (0, KEYS // 2, KEYS - 1):
        value = client.retry("GET", "key:%d" % key, limit=60)
        assert value is not None and value.startswith(prefix.encode()), "%s has %r for key %d" % (name, value, key)
    client.close()


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=EXTRA))


def test_disk_and_memory_use_stay_flat(cluster):
    client = Client(cluster.resp["a"], timeout=30)
    write(client, 40, "warm")
    # The documented limit: three snapshots of KEYS small values, plus the untruncated log.
    snapshot = KEYS * 200
    limit = 3 * snapshot + 2.5 * 1.25 * SNAPSHOT_AFTER + 10 * SEGMENT + (1 << 20)
    before = {name: memory_bytes(cluster.processes[name]) for name in cluster.layout}
    for i in range(20):
        write(client, 10, "flat%d" % i)
        # The limit may be exceeded only while a snapshot is written, which takes longer on a busy machine.
        wait_until(
            lambda: all(disk_bytes(cluster.data(name)) < limit for name in cluster.layout),
            "every data directory below %d bytes" % limit,
        )
    for name in cluster.layout:
        grown = memory_bytes(cluster.processes[name]) - before[name]
        assert grown < 32 << 20, "node %s has grown by %d bytes" % (name, grown)
        acceptor = role(cluster, name, "acceptor")
        assert acceptor["first kept slot"] > 1, "acceptor %s never truncated its log" % name
    client.close()


@pytest.mark.main_use
def test_a_node_catches_up_from_a_snapshot_and_all_nodes_restart_from_theirs(cluster):
    """A node is down until the slots that it lacks are truncated, so it must fetch a snapshot."""
    write(cluster.client("a", timeout=30), 40, "before")
    wait_until(lambda: len(snapshots(cluster, "c")) >= 2, "two snapshots at c")
    cluster.kill("c")
    cluster.wait_for_service("a")
    client = Client(cluster.resp["a"], timeout=30)
    write(client, 60, "away")
    client.close()
    offset = os.path.getsize(cluster.log("c"))
    cluster.start("c")
    check_values(cluster, "c", "away")
    wait_for_log(cluster, "c", offset, "installed a snapshot of slot")
    for name in cluster.layout:
        cluster.terminate(name)
    for name in cluster.layout:
        status, output = verify(cluster.data(name))
        assert status == 0 and "no problems found" in output, "verify of %s says\n%s" % (name, output)
    cluster.start(*cluster.layout)
    for name in cluster.layout:
        check_values(cluster, name, "away")


def test_a_node_recovers_from_damaged_snapshots(cluster):
    write(cluster.client("a", timeout=30), 60, "away")
    status, output = verify(cluster.data("c"))
    assert status == 1 and "another process uses" in output, "verify of a running node printed\n%s" % output
    for count in (1, 2):
        wait_until(lambda: len(snapshots(cluster, "c")) >= 2, "two snapshots at c")
        cluster.kill("c")
        files = snapshots(cluster, "c")
        for each in files[:-2]:
            os.remove(each)  # The node was killed before it deleted this old snapshot.
        files = files[-2:]
        assert len(files) == 2, "c has %d snapshots" % len(files)
        for each in files[-count:]:
            damage(each)
        status, output = verify(cluster.data("c"))
        assert status == 1 and output.count("PROBLEM: replica") == count and files[-1] in output, "verify says\n%s" % output
        offset = os.path.getsize(cluster.log("c"))
        cluster.start("c")
        check_values(cluster, "c", "away" if count == 1 else "again")
        wait_for_log(cluster, "c", offset, "the snapshot is damaged")
        if count == 1:
            wait_for_log(cluster, "c", offset, "continuing from the snapshot of slot")
            client = Client(cluster.resp["c"], timeout=30)
            write(client, 20, "again")  # New snapshots replace the damaged one.
            client.close()
            wait_until(lambda: files[-1] not in snapshots(cluster, "c"), "the damaged snapshot removed")
        else:
            wait_for_log(cluster, "c", offset, "no snapshot can be used")
