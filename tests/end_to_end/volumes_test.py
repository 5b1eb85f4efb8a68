"""A volume counts as empty although its file system has created entries in it."""

import pathlib
import re
import subprocess

import pytest

from cluster import CONFIG, EVERY_ROLE, Cluster, ctl
from groups import Groups

ENTRIES = [".snapshot", ".zfs", ".snapshots", "lost+found", "#recycle"]


def make_volume(path):
    """Returns a function that checks that no entry has changed."""
    tops = [pathlib.Path(path, name) for name in ENTRIES]
    for top in tops:
        (top / "hourly.0/acceptor").mkdir(parents=True)
        (top / "hourly.0/identity").write_text("an earlier copy")

    def look():
        return {path: path.stat().st_ctime_ns for top in tops for path in [top, *top.rglob("*")]}

    before = look()
    return lambda: look() == before


@pytest.mark.main_use
def test_a_node_starts_and_is_restored_on_a_volume_with_snapshots(serving):
    old, new = Cluster({"a": EVERY_ROLE}), Cluster({"a": EVERY_ROLE})
    checks = [make_volume(old.data("a")), make_volume(new.data("a"))]
    serving(old).client("a")("SET", "kept", "yes")
    assert old.terminate("a") == 0
    ctl("verify", old.data("a"))
    ctl("--config-file=" + new.config, "restore", old.data("a"), new.data("a"))
    assert serving(new).client("a").retry("GET", "kept") == b"yes"
    assert all(is_untouched() for is_untouched in checks)


def test_groups_start_on_volumes_with_snapshots(start):
    cluster = Groups(2)
    checks = [make_volume(cluster.data("a")), make_volume(cluster.data("b") + "/1")]
    assert start(cluster).ask("a", "add 0") == 1
    assert pathlib.Path(cluster.data("a")).stat().st_mode & 0o77 == 0
    assert all(is_untouched() for is_untouched in checks)


def test_the_manual_moves_only_the_data_of_a_volume_aside(serving, scratch):
    cluster = Cluster({"a": EVERY_ROLE})
    is_untouched = make_volume(cluster.data("a"))
    assert serving(cluster).terminate("a") == 0
    [line] = re.findall(r"^find /var/lib/synod/.*", pathlib.Path(CONFIG, "manual/operators/backup.md").read_text(), re.MULTILINE)
    subprocess.run(["sh", "-ec", "node=a; previous=%s; %s" % (scratch, line.replace("/var/lib/synod", cluster.dir))], check=True)
    assert sorted(path.name for path in pathlib.Path(cluster.data("a")).iterdir()) == sorted(ENTRIES)
    assert is_untouched()
