"""Real nodes use the data directories and the backup of each release in tests/samples."""

import pathlib
import shutil

import pytest

from cluster import EVERY_ROLE, Cluster
from ledgers import SAMPLE_ROWS, Ledger
from members import EXTRA, change

RELEASES = sorted((pathlib.Path(__file__).parent / "../samples").glob("[0-9]*"))
pytestmark = [pytest.mark.main_use, pytest.mark.sanitized]
each_release = pytest.mark.parametrize("release", [pytest.param(path, id=path.name) for path in RELEASES])
since_0_10 = pytest.mark.parametrize("release", [pytest.param(path, id=path.name) for path in RELEASES if path.name != "0.9.0"])


def writes(cluster, node):
    return cluster.client(node, timeout=60).retry("LRANGE", "writes", 0, -1)


@each_release
def test_nodes_continue_with_the_data_directories_of_a_release(serving, release):
    cluster = Cluster(dict.fromkeys("ab", EVERY_ROLE), extra=EXTRA)
    for node in "ab":
        shutil.copytree(release / "data" / node, cluster.data(node))
    serving(cluster)
    assert writes(cluster, "a") == writes(cluster, "b") == [b"in the snapshot", b"in the log"]
    change(cluster, "compare-states")


@each_release
def test_the_backup_of_a_release_is_restored(serving, release):
    cluster = Cluster({"a": EVERY_ROLE}, extra=EXTRA)
    change(cluster, "restore", shutil.copy(release / "backup", cluster.dir), cluster.data("a"))
    assert writes(serving(cluster), "a") == [b"in the snapshot"]


@each_release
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


@since_0_10
def test_a_backup_keeps_the_values_and_settings_of_version_2(serving, release):
    cluster = Cluster({"a": EVERY_ROLE}, extra=EXTRA)
    change(cluster, "restore", shutil.copy(release / "backup", cluster.dir), cluster.data("a"))
    client = serving(cluster).client("a", timeout=60)
    assert (client("PFADD", "visitors", "anna"), client("PFCOUNT", "visitors")) == (0, 2)
    assert client("CONFIG", "GET", "proto-max-bulk-len")[1] == b"2097152"


def rows(cluster, node):
    return cluster.call(node, "TEXT", SAMPLE_ROWS).splitlines()


@since_0_10
def test_nodes_continue_with_the_databases_of_a_release(serving, release):
    """Node a performs the last command again, and must get the random numbers and the time that node b has stored."""
    cluster = Ledger(EXTRA, layout=dict.fromkeys("ab", EVERY_ROLE))
    for node in "ab":
        shutil.copytree(release / "database/data" / node, cluster.data(node))
    serving(cluster)
    assert rows(cluster, "a") == rows(cluster, "b") == (release / "database/rows.txt").read_bytes().splitlines()
    cluster.must("compare-states")


@since_0_10
def test_the_backup_of_a_database_is_restored(serving, release):
    cluster = Ledger(EXTRA, layout={"a": EVERY_ROLE})
    cluster.must("restore", shutil.copy(release / "database/backup", cluster.dir), cluster.data("a"))
    assert rows(serving(cluster), "a") == (release / "database/rows.txt").read_bytes().splitlines()[:1]
