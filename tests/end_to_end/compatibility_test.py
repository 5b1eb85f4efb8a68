"""Real nodes use the data directories and the backup of each release in tests/compatibility."""

import pathlib
import shlex
import shutil
import subprocess

import pytest

from cluster import BIN, EVERY_ROLE, Cluster
from ledgers import LATER_SQLITE, SAMPLE_ROWS, Ledger
from members import EXTRA, change

FIXTURES = pathlib.Path(__file__).parent / "../compatibility"
RELEASES = sorted(FIXTURES.glob("[0-9]*"))
FROM_0_10 = FIXTURES / "from-0.10.0"
pytestmark = [pytest.mark.main_use, pytest.mark.sanitized]
each_release = pytest.mark.parametrize("release", [pytest.param(path, id=path.name) for path in RELEASES])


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
def test_a_backup_keeps_hyperloglogs_and_settings(serving, release):
    cluster = Cluster({"a": EVERY_ROLE}, extra=EXTRA)
    change(cluster, "restore", shutil.copy(release / "backup", cluster.dir), cluster.data("a"))
    client = serving(cluster).client("a", timeout=60)
    assert (client("PFADD", "visitors", "anna"), client("PFCOUNT", "visitors")) == (0, 2)
    assert client("CONFIG", "GET", "proto-max-bulk-len")[1] == b"2097152"


def rows(cluster, node):
    return cluster.call(node, "TEXT", SAMPLE_ROWS).splitlines()


@each_release
def test_nodes_continue_with_the_databases_of_a_release(serving, release):
    """Node a performs the last command again, and must get the random numbers and the time that node b has stored."""
    cluster = Ledger(EXTRA, layout=dict.fromkeys("ab", EVERY_ROLE))
    for node in "ab":
        shutil.copytree(release / "database/data" / node, cluster.data(node))
        cluster.environment[node] = LATER_SQLITE
    serving(cluster)
    assert rows(cluster, "a") == rows(cluster, "b") == (release / "database/rows.txt").read_bytes().splitlines()
    cluster.must("compare-states")


@each_release
def test_the_backup_of_a_database_is_restored(serving, release):
    cluster = Ledger(EXTRA, layout={"a": EVERY_ROLE})
    cluster.must("restore", shutil.copy(release / "database/backup", cluster.dir), cluster.data("a"))
    assert rows(serving(cluster), "a") == (release / "database/rows.txt").read_bytes().splitlines()[:1]


def cluster_for(fixture, nodes):
    """Returns a cluster that is not started, and the command line of its synod-ctl."""
    layout = dict.fromkeys(nodes, EVERY_ROLE)
    cluster = Ledger(EXTRA, layout=layout) if fixture.startswith("sqlite") else Cluster(layout, extra=EXTRA)
    program = [cluster.program, "ctl"] if fixture.startswith("sqlite") else [BIN + "/synod-ctl"]
    return cluster, [*program, "--config-file=" + cluster.config]


@pytest.mark.parametrize("fixture", ["store", "store-version-1", "sqlite"])
def test_a_backup_of_0_10_0_is_restored_with_all_its_data(serving, fixture):
    cluster, ctl = cluster_for(fixture, "a")
    subprocess.run([*ctl, "restore", shutil.copy(FROM_0_10 / (fixture + ".backup"), cluster.dir), cluster.data("a")], check=True)
    client = serving(cluster).client("a", timeout=60)
    for line in (FROM_0_10 / (fixture + ".txt")).read_text().splitlines():
        command, reply = line.split(" => ")
        assert repr(client(*shlex.split(command))) == reply, command


def content_of(directory):
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in [directory, *directory.rglob("*")]}


def copy_of(fixture, cluster):
    return pathlib.Path(shutil.copytree(FROM_0_10 / fixture, cluster.data("old-" + fixture)))


def assert_refused(command, status, text):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    assert done.returncode == status and text in done.stdout, done.stdout


@pytest.mark.parametrize("fixture", ["store", "store-version-1", "sqlite"])
def test_a_node_refuses_a_data_directory_of_0_10_0_untouched_and_advises_a_restore(fixture):
    cluster, ctl = cluster_for(fixture, "ab")
    data = copy_of(fixture, cluster)
    before = content_of(data)
    node = [cluster.program, "--config-file=" + cluster.config, "--node=a", "--data-dir", data]
    for command, status in (node, 2), ([*ctl, "verify", data], 1):
        assert_refused(command, status, "restore the cluster")
        assert content_of(data) == before, command


@pytest.mark.parametrize("has_snapshot", [True, False], ids=["snapshot", "only-log"])
@pytest.mark.parametrize("fixture", ["store", "store-version-1"])
def test_a_data_directory_of_format_7_is_restored_with_its_log(serving, fixture, has_snapshot):
    cluster, ctl = cluster_for(fixture, "a")
    data = copy_of(fixture, cluster)
    if not has_snapshot:
        next(data.glob("replica/*.snapshot")).unlink()
    before = content_of(data)
    done = subprocess.run([*ctl, "restore", data, cluster.data("a")], capture_output=True, text=True, check=True)
    assert done.stderr == "" and ("no snapshot" not in done.stdout) == has_snapshot, done
    assert content_of(data) == before
    assert writes(serving(cluster), "a") == [b"in the snapshot", b"in the log"]
    assert cluster.client("a")("PFCOUNT", "visitors") == (2 if fixture == "store" else 0)


def test_a_restore_of_format_7_takes_no_log_of_another_cluster():
    cluster, ctl = cluster_for("store", "a")
    data = copy_of("store", cluster)
    shutil.copytree(RELEASES[0] / "data/a/acceptor", data / "acceptor", dirs_exist_ok=True)
    assert_refused([*ctl, "restore", data, cluster.data("a")], 1, "bootstrapped or restored separately")


@pytest.mark.parametrize("fixtures", [["sqlite-committed"], ["sqlite", "sqlite-committed"]], ids=["one", "both"])
@pytest.mark.parametrize("has_machine", [True, False], ids=["own-ctl", "synod-ctl"])
def test_data_directories_of_format_8_are_restored(serving, fixtures, has_machine):
    cluster, ctl = cluster_for("sqlite", "a")
    ctl = ctl if has_machine else [BIN + "/synod-ctl", ctl[-1]]
    copies = [copy_of(fixture, cluster) for fixture in fixtures]
    before = list(map(content_of, copies))
    subprocess.run([*ctl, "restore", *copies, cluster.data("a")], check=True)
    assert list(map(content_of, copies)) == before
    assert rows(serving(cluster), "a") == (FROM_0_10 / "rows.txt").read_bytes().splitlines()


def test_sql_that_is_only_in_a_log_of_0_10_0_is_never_performed_with_other_rules():
    cluster, ctl = cluster_for("sqlite", "a")
    data = copy_of("sqlite", cluster)
    before = content_of(data)
    for text in "VALUES('in the log'", "may perform it with another result", "with release 0.10.0, take a backup":
        assert_refused([*ctl, "restore", "--past-gaps", data, cluster.data("a")], 1, text)
    assert content_of(data) == before
    assert list(pathlib.Path(cluster.data("a")).glob("*")) == []
