"""A flipped bit in a log or a snapshot causes no wrong answer, and the cluster repairs it."""

import json
import os
import pathlib
import struct
import subprocess

from cluster import BIN, Cluster, ReplyError, ctl, wait_until

PATIENCE = 60


def files_with(cluster, node, pattern, text):
    return [each for each in pathlib.Path(cluster.data(node)).glob(pattern) if text in each.read_bytes()]


def flip(cluster, node, pattern, text):
    """Flips a bit of each occurrence of `text` in the latest matching file that has one."""
    path = max(files_with(cluster, node, pattern, text))
    path.write_bytes(path.read_bytes().replace(text, bytes([text[0] ^ 1]) + text[1:]))


def write_until_accepted(cluster, node, value):
    """Sets the key `node` until that node has voted for it. An acceptor that connects late misses the first writes."""

    def is_accepted():
        cluster.client("a").retry("SET", node, value)
        return files_with(cluster, node, "acceptor/*.log", value)

    wait_until(is_accepted, "the vote of " + node, PATIENCE)


def role(cluster, node, name):
    return cluster.status()[node]["roles"][name]


def wait_for_marks(cluster, nodes):
    """Waits until the nodes have all slots so far, and their marks prove that."""
    slot = role(cluster, "a", "replica")["slot_out"] - 1
    for node in nodes:
        extent = pathlib.Path(cluster.data(node), "acceptor", "extent")
        # LogExtent.mark.highestSlot follows the head of the copy, the head of the message, and five fields.
        wait_until(
            lambda: struct.unpack_from("<Q", extent.read_bytes(), 8 * (2 + 2 + 5))[0] >= slot, "the mark of " + node, PATIENCE
        )


def verify(cluster, node):
    done = subprocess.run([os.path.join(BIN, "synod-ctl"), "verify", cluster.data(node)], capture_output=True, text=True)
    return done.returncode, done.stdout


def wait_for_repair(cluster, node):
    wait_until(lambda: role(cluster, node, "acceptor")["doubted slot"] == 0, "the repair of " + node, PATIENCE)
    assert role(cluster, node, "acceptor")["damaged ranges"] > 0 and cluster.logged(node, "damaged; ")


def test_the_cluster_waits_for_the_only_intact_copy_of_a_write():
    with Cluster() as cluster:
        cluster.kill("c")
        cluster.wait_for_service(["a", "b"])
        cluster.client("a").retry("SET", "k", "precious")
        wait_for_marks(cluster, "ab")
        cluster.kill("a", "b")
        flip(cluster, "b", "acceptor/*.log", b"precious")
        cluster.start("b", "c")
        wait_until(lambda: {"slot-blocked", "log-damaged"} <= set(cluster.problems()), "status names the slot", PATIENCE)
        assert isinstance(cluster.client("b", PATIENCE).pipeline([["GET", "k"]])[0], ReplyError)
        cluster.start("a")
        cluster.wait_for_service()
        assert [cluster.client(node).retry("GET", "k") for node in "abc"] == [b"precious"] * 3
        wait_for_repair(cluster, "b")


def test_nodes_with_different_damaged_records_serve_and_are_repaired():
    with Cluster() as cluster:
        for node in "abc":
            write_until_accepted(cluster, node, b"value at " + node.encode())
        wait_for_marks(cluster, "abc")
        cluster.kill("a", "b", "c")
        for node in "ab":
            flip(cluster, node, "acceptor/*.log", b"value at " + node.encode())
            status, output = verify(cluster, node)
            assert status == 1 and "votes up to slot" in output, output
        report = json.loads(
            ctl(
                "--config-file=" + cluster.config,
                "--json",
                "--node=a",
                "restore",
                *map(cluster.data, "abc"),
                os.path.join(cluster.dir, "new")
            )
        )
        assert report["gaps"] == [] and "no write is lost" in str(report), report
        cluster.start("a", "b", "c")
        cluster.wait_for_service()
        for node in "abc":
            assert cluster.client(node).retry("MGET", "a", "b") == [b"value at a", b"value at b"]
        for node in "ab":
            wait_for_repair(cluster, node)
        cluster.terminate("a")
        assert verify(cluster, "a")[0] == 0


def test_sources_replace_their_damaged_snapshots():
    with Cluster() as cluster:
        cluster.kill("c")
        cluster.wait_for_service(["a", "b"])
        cluster.client("a").retry("SET", "k", "precious")
        slot = role(cluster, "a", "replica")["slot_out"]
        for taken in (1, 2):
            subprocess.run(
                [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "compare-states"], capture_output=True
            )
            wait_until(
                lambda: all(role(cluster, node, "replica")["snapshots taken"] >= taken for node in "ab"), "snapshots", PATIENCE
            )
        for node in "ab":
            wait_until(lambda: role(cluster, node, "acceptor")["first kept slot"] >= slot, "log truncation", PATIENCE)
            flip(cluster, node, "replica/*.snapshot", b"precious")
        cluster.start("c")
        wait_until(lambda: role(cluster, "c", "replica")["slot_out"] >= slot, "c catches up", PATIENCE)
        assert cluster.client("c").retry("GET", "k") == b"precious"
        assert sum(role(cluster, node, "replica")["snapshots damaged"] for node in "ab") > 0
