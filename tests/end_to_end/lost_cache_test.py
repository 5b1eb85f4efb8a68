"""Acknowledged writes survive a power failure that loses the disk's write cache.

The disk is a loop device whose image lies in another loop-mounted file system. Flushed data reaches the outer image. All other
data is only in memory, so a copy of the outer image lacks it. Skipped without permission to mount."""

import os
import shutil
import signal

import pytest

from cluster import Cluster, wait_until
from isolation import run
from ledgers import Ledger

KEYS = 200


def mount(image, mount_point):
    os.makedirs(mount_point, exist_ok=True)
    run("mount", "-o", "loop", image, mount_point)


def make(image, size):
    with open(image, "wb") as f:
        f.truncate(size)
    run("mkfs.ext4", "-q", "-m", "0", image)


def grow_log(ledger):
    """Returns the first kept slot. Truncation needs a log that grows faster than the database and its WAL."""
    ledger.sql("a", "DELETE FROM accounts WHERE name = '%s'" % ("x" * 100_000))
    return ledger.status()["a"]["roles"]["acceptor"]["first kept slot"]


@pytest.mark.parametrize("kind", [Cluster, Ledger], ids=["store", "sqlite"])
def test_acknowledged_writes_survive_the_loss_of_the_write_cache(mounts, kind):
    """SQLite's commits allow log truncation, so only their syncs keep the early writes."""
    is_sql = kind is Ledger
    extra = '[acceptor]\nsegment-size = "1MiB"\ndisk-reserve = "1MiB"\n' + is_sql * '[replica]\nsnapshot-after = "4KiB"\n'
    with kind(layout={"a": ["replica", "leader", "acceptor", "gateway"]}, extra=extra) as cluster:
        cluster.kill("a")
        shutil.rmtree(cluster.data("a"))
        outer, after, mount_point = (os.path.join(cluster.dir, name) for name in ("outer.image", "after.image", "outer"))
        mounted = []
        try:
            try:
                make(outer, 96 << 20)
                mount(outer, mount_point)
                mounted.append(mount_point)
                make(os.path.join(mount_point, "device"), 64 << 20)
                mount(os.path.join(mount_point, "device"), cluster.data("a"))
                mounted.append(cluster.data("a"))
            except OSError as why:
                pytest.skip("no file can be mounted here: %s" % why)
            cluster.start("a")
            cluster.wait_for_service()
            run("sync", "--file-system", mount_point)
            client = cluster.client("a")
            not_synced = os.path.join(cluster.data("a"), "not synced")
            with open(not_synced, "wb") as f:
                f.write(b"x" * 8192)
            if is_sql:
                client("CREATE")
            for i in range(KEYS):
                assert client("OPEN" if is_sql else "SET", "key:%d" % i, i) == "OK", "a write failed"
                if is_sql and i == KEYS // 2:
                    wait_until(lambda: grow_log(cluster) > 1, "the log is truncated")
            cluster.signal("a", signal.SIGSTOP)
            shutil.copyfile(outer, after)  # Simulates the power failure.
            cluster.kill("a")
            for each in reversed(mounted):
                run("umount", each)
            mounted.clear()
            mount(after, mount_point)
            mounted.append(mount_point)
            mount(os.path.join(mount_point, "device"), cluster.data("a"))
            mounted.append(cluster.data("a"))
            assert (
                not os.path.exists(not_synced) or os.path.getsize(not_synced) == 0
            ), "unsynced data survived, so the test proves nothing"
            cluster.start("a")
            cluster.wait_for_service()
            client = cluster.client("a")
            lost = [i for i in range(KEYS) if client("BALANCE" if is_sql else "GET", "key:%d" % i) not in (i, b"%d" % i)]
            assert not lost, "%d acknowledged writes are lost" % len(lost)
            client.close()
        finally:
            cluster.kill(*cluster.processes)
            for each in reversed(mounted):
                run("umount", "--lazy", each)
