"""Real nodes use the data directories and the backup of each release in tests/samples."""

import pathlib
import shutil

import pytest

from cluster import EVERY_ROLE, Cluster
from members import EXTRA, change

RELEASES = sorted((pathlib.Path(__file__).parent / "../samples").glob("[0-9]*"))
pytestmark = [pytest.mark.main_use, pytest.mark.sanitized, pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)]


def writes(cluster, node):
    return cluster.client(node, timeout=60).retry("LRANGE", "writes", 0, -1)


def test_nodes_continue_with_the_data_directories_of_a_release(serving, release):
    cluster = Cluster(dict.fromkeys("ab", EVERY_ROLE), extra=EXTRA)
    for node in "ab":
        shutil.copytree(release / "data" / node, cluster.data(node))
    serving(cluster)
    assert writes(cluster, "a") == writes(cluster, "b") == [b"in the snapshot", b"in the log"]
    change(cluster, "compare-states")


def test_the_backup_of_a_release_is_restored(serving, release):
    cluster = Cluster({"a": EVERY_ROLE}, extra=EXTRA)
    change(cluster, "restore", shutil.copy(release / "backup", cluster.dir), cluster.data("a"))
    assert writes(serving(cluster), "a") == [b"in the snapshot"]


def test_later_commands_wait_for_raise_version(serving, release):
    cluster = Cluster({"a": EVERY_ROLE}, extra=EXTRA)
    change(cluster, "restore", shutil.copy(release / "backup", cluster.dir), cluster.data("a"))
    client = serving(cluster).client("a", timeout=60)
    commands = [("PFADD", "h", 1), ("SORT_RO", "none"), ("EVAL", "return redis.call('pfcount', 'h')", 0),
                ("CONFIG", "SET", "proto-max-bulk-len", "9mb"), ("SUNIONSTORE", "united", *["wide"] * 300)]
    client("SADD", "wide", "x" * 1_000_000)
    assert [isinstance(reply, Exception) for reply in client.pipeline(commands)] == [release.name == "0.9.0"] * 5
    change(cluster, "raise-version")
    assert client.pipeline(commands)[1:] == [[], 1, "OK", 1]
