"""A node on a full btrfs or XFS, where even an overwrite may need free space. Skipped without permission to mount."""

import os
import shutil
import subprocess
import time

import pytest

from cluster import EVERY_ROLE, Cluster, ReplyError, wait_until
from disks import Disk

SMALLEST_XFS = 320 << 20


class OnFileSystem(Cluster):
    """Only node a has that file system."""

    def __init__(self, kind, names="a"):
        super().__init__(dict.fromkeys(names, EVERY_ROLE), extra='[acceptor]\nsegment-size = "1MiB"\ndisk-reserve = "12MiB"\n')
        try:
            self.disk = Disk(os.path.join(self.dir, "disk"), SMALLEST_XFS, kind=kind)
        except OSError as problem:
            pytest.skip(str(problem))

    def __exit__(self, kind, value, trace):
        self.kill(*self.processes)
        self.disk.close()
        super().__exit__(kind, value, trace)

    def data(self, name):
        return os.path.join(self.disk.path, "data") if name == "a" else super().data(name)

    def copy_data(self, *options):
        copy = os.path.join(self.disk.path, "copy")
        subprocess.run(["cp", "-a", *options, self.data("a"), copy], check=True)
        return copy

    def fill(self):
        """These file systems free blocks in the background, and have some left when an allocation in advance fails."""
        for _ in range(2):
            subprocess.run(["sync", "-f", self.disk.path], check=True)
            self.disk.fill()
            with open(self.disk.ballast, "ab") as ballast:
                subprocess.run(["cat", "/dev/zero"], stdout=ballast, stderr=subprocess.DEVNULL)
            time.sleep(0.5)

    def write_until_refused(self):
        client = self.client("a", timeout=30)

        def is_refused():
            try:
                client("SET", "filler", "x" * 1000)
                return False
            except ReplyError:
                return True

        wait_until(is_refused, "a write fails", 60)

    def expect_recovery(self):
        self.disk.free()
        self.wait_for_service(limit=60)
        assert self.client("a")("GET", "kept") == b"yes"


def test_a_node_on_a_full_btrfs_serves_reads_and_restarts(mounts, serving):
    cluster = serving(OnFileSystem("btrfs"))
    cluster.client("a")("SET", "kept", "yes")
    cluster.fill()
    cluster.write_until_refused()
    assert cluster.client("a").retry("GET", "kept") == b"yes"
    cluster.kill("a")
    cluster.fill()
    cluster.start("a")
    assert cluster.client("a").retry("GET", "kept") == b"yes"
    cluster.expect_recovery()


@pytest.mark.parametrize("kind", ["btrfs", "xfs"])
def test_a_node_whose_files_share_blocks_with_a_copy_survives_a_full_disk(mounts, serving, kind):
    cluster = serving(OnFileSystem(kind))
    cluster.client("a")("SET", "kept", "yes")
    if kind == "btrfs":
        subprocess.run(["btrfs", "subvolume", "snapshot", cluster.disk.path, cluster.disk.path + "/copy"], check=True)
    else:
        cluster.copy_data("--reflink=always")
    cluster.fill()
    cluster.write_until_refused()
    wait_until(lambda: "disk-full" in cluster.problems(), "status reports the full disk")
    cluster.expect_recovery()


def test_a_node_that_cannot_store_the_start_of_a_peer_keeps_running_and_connects_later(mounts, serving):
    cluster = serving(OnFileSystem("xfs", "abc"))
    cluster.client("a")("SET", "kept", "yes")
    cluster.copy_data("--reflink=always")
    cluster.fill()
    cluster.kill("b")
    cluster.start("b")
    wait_until(lambda: "not-connected" in cluster.problems(), "the full node does not accept its peer")
    assert cluster.client("b").retry("GET", "kept") == b"yes" and cluster.processes["a"].poll() is None
    cluster.expect_recovery()
    wait_until(lambda: not cluster.problems(), "all nodes are connected", 60)


def test_a_sparse_copy_of_a_directory_starts_on_a_full_xfs(mounts, serving):
    cluster = serving(OnFileSystem("xfs"))
    cluster.client("a")("SET", "kept", "yes")
    cluster.kill("a")
    copy = cluster.copy_data("--sparse=always", "--reflink=never")
    shutil.rmtree(cluster.data("a"))
    os.rename(copy, cluster.data("a"))
    cluster.fill()
    cluster.start("a")
    assert cluster.client("a").retry("GET", "kept") == b"yes"
    cluster.expect_recovery()
