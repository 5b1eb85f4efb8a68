"""After the permanent loss of a majority of disks, a new cluster is restored from the surviving data directories."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys

import pytest

from cluster import BIN, EVERY_ROLE, Cluster, Failure, free_ports, wait_until

GATEWAY = '[gateway]\nrequest-timeout = "8s"\n'  # No write may time out, even on a busy machine.
# With these options snapshots are frequent. Without them, the test takes none.
SNAPSHOTS = GATEWAY + '[replica]\nsnapshot-after = "64KiB"\n[acceptor]\nsegment-size = "64KiB"\n'
# Node c keeps its gaps, because it has no replica that would fill them.
WITH_GAPS = {"a": EVERY_ROLE, "b": EVERY_ROLE, "c": ["acceptor", "gateway"]}


def ctl(cluster, *args):
    """Runs synod-ctl. Returns the exit status, standard output and standard error."""
    done = subprocess.run(
        [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, *args], capture_output=True, text=True, timeout=90
    )
    return done.returncode, done.stdout, done.stderr


def files_of(directory):
    found = {}
    for parent, _, names in os.walk(directory):
        for name in names:
            with open(os.path.join(parent, name), "rb") as f:
                found[os.path.join(parent, name)] = f.read()
    return found


def restore(cluster, node, old, *options):
    """Restores from the directories `old`, and replaces the node's directory by the result. The node will run alone. Returns synod-ctl's report."""
    new = os.path.join(cluster.dir, "new")
    cluster.layout = {**cluster.layout, node: EVERY_ROLE}
    cluster.write_config(cluster.config, sorted(cluster.layout, key=lambda name: name != node))
    before = [files_of(each) for each in old]
    status, out, err = ctl(cluster, "--json", "restore", *old, new, *options)
    assert status == 0, "restore: %s%s" % (out, err)
    assert [files_of(each) for each in old] == before, "restore modified a source directory"
    for name in cluster.layout:
        shutil.rmtree(cluster.data(name), ignore_errors=True)
    os.rename(new, cluster.data(node))
    cluster.write_config(cluster.config, [node])
    return json.loads(out)


def write(cluster, node, prefix, count):
    client = cluster.client(node)
    for i in range(count):
        assert client("SET", "%s:%d" % (prefix, i), i) == "OK", "a write failed"
        client("INCR", "count")
    client.close()


def wait_for_acceptor(cluster, node):
    """Waits until the acceptor has caught up. Acceptors outside the thrifty quorum receive pvalues later."""
    last = max(
        each["roles"]["acceptor"]["highest slot"] for each in cluster.status().values() if "acceptor" in each.get("roles", {})
    )
    wait_until(
        lambda: cluster.status()[node]["roles"]["acceptor"]["highest slot"] >= last, "slot %d is accepted at %s" % (last, node)
    )


def check_data(client, prefix, count):
    values = client.pipeline([("GET", "%s:%d" % (prefix, i)) for i in range(count)])
    missing = [i for i in range(count) if values[i] != b"%d" % i]
    assert not missing, "of %d keys %s: %d are missing, the first one is %d" % (count, prefix, len(missing), (missing or [0])[0])


class FirstTwo(Cluster):
    """Stops node b before it finds the cluster, and starts it last. Until then every quorum includes node c, so c misses none of the first slots."""

    def __enter__(self):
        try:
            self.launch_for_bootstrap("b", self.layout)
            self.start(*(name for name in self.layout if name != "b"))
            self.kill("b")
            self.wait_for_service(["a", "c"])
            self.start("b")
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self


@pytest.mark.long
@pytest.mark.parametrize("extra, count", [(GATEWAY, 200), (SNAPSHOTS, 2000)], ids=["log", "snapshot"])
def test_one_disk_of_three_restores_all_writes(extra, count):
    """The restored cluster consists of the surviving node only, regardless of the cluster file. Other nodes can join."""
    with FirstTwo(extra=extra) as cluster:
        cluster.wait_for_service()
        write(cluster, "a", "key", count)
        wait_for_acceptor(cluster, "c")
        cluster.kill("a", "b", "c")
        report = restore(cluster, "c", [cluster.data("c")])
        assert not report["gaps"], report
        assert report["slot_out"] > 1 or "snapshot-after" not in extra, report
        cluster.start("c")
        cluster.wait_for_service(["c"], limit=20)
        client = cluster.client("c")
        check_data(client, "key", count)
        assert client("GET", "count") == b"%d" % count, "an INCR was performed twice, or not at all"
        cluster.address["d"], cluster.resp["d"] = free_ports(2)
        cluster.write_config(cluster.config, ["c", "d"])
        cluster.launch("d")
        assert cluster.processes["d"].stdout.readline().startswith("ready"), "node d does not join"
        wait_until(lambda: ctl(cluster, "apply")[0] == 0, "a node is added to the new cluster", 30)
        check_data(cluster.client("d"), "key", count)
        client.close()


def copy_with_gap(cluster, node, copy, gap="GAP"):
    """Copies the node's directory as it is now. Returns whether the copy has a gap; without one it is removed."""
    cluster.signal(node, signal.SIGSTOP)
    shutil.copytree(cluster.data(node), copy)
    cluster.signal(node, signal.SIGCONT)
    unused = os.path.join(cluster.dir, "unused")
    _, out, _ = ctl(cluster, "restore", copy, unused)
    shutil.rmtree(unused, ignore_errors=True)
    if gap not in out:
        shutil.rmtree(copy)
    return gap in out


def test_a_restore_passes_a_gap_only_on_request():
    """The survivor has missed slots. --past-gaps keeps the later commands, even of sessions that lost commands in the gap."""
    with FirstTwo(WITH_GAPS, extra=GATEWAY) as cluster:
        cluster.wait_for_service()
        write(cluster, "a", "before", 50)
        wait_for_acceptor(cluster, "c")
        kept = os.path.join(cluster.dir, "kept")
        for _ in range(10):  # A new leader decides the last slots again, and may fill the gap.
            cluster.kill("c")
            write(cluster, "a", "lost", 50)
            cluster.start("c")
            cluster.wait_for_service(["c"])
            cluster.signal("b", signal.SIGSTOP)  # Forces c to accept the following writes.
            cluster.wait_for_service(["a"])
            write(cluster, "a", "after", 50)
            wait_for_acceptor(cluster, "c")
            cluster.signal("b", signal.SIGCONT)
            if copy_with_gap(cluster, "c", kept):
                break
        cluster.kill("a", "b", "c")
        status, out, err = ctl(cluster, "restore", kept, os.path.join(cluster.dir, "new"))
        assert (
            status == 1 and "GAP: slots" in out and "will perform" in out and "past-gaps" in err
        ), "restore must stop at a gap: %s%s" % (out, err)
        report = restore(cluster, "c", [kept], "--past-gaps")
        cluster.start("c")
        cluster.wait_for_service(["c"], limit=20)
        client = cluster.client("c")
        check_data(client, "before", 50)
        check_data(client, "after", 50)
        first = report["gaps"][0]["first"]
        status, out, _ = ctl(cluster, "explain", str(first))
        assert status == 0 and "lost" in out, "explain of a lost slot: " + out
        write(cluster, "c", "new", 1)
        client.close()
        cluster.kill("c")
        status, _, err = ctl(cluster, "restore", cluster.data("c"), kept, os.path.join(cluster.dir, "new"))
        assert status == 1 and "belongs to a different cluster" in err, "directories of two clusters are mixed: " + err


def hide_openings(cluster):
    """Node c accepts values that are never chosen. Nodes a and b restart, and open their sessions in the same slots."""

    def highest_slot():  # synod-ctl would wait for the frozen nodes, until node d refuses writes.
        return int(re.search(rb"synod_acceptor_highest_slot:(\d+)", cluster.client("c")("INFO", "synod"))[1])

    wait_until(lambda: ctl(cluster, "move-leader", "d")[0] == 0, "node d leads")
    cluster.wait_for_service()
    wait_for_acceptor(cluster, "c")
    clients = [cluster.client("d") for _ in range(2)]
    for name in "ab":
        cluster.signal(name, signal.SIGSTOP)
    for client in clients:
        with contextlib.suppress(
            Failure, OSError
        ):  # On a busy machine, d may notice the outage first. The caller then finds no gap.
            before = highest_slot()
            client.send(["SET", "in flight", "never chosen"])
            wait_until(lambda: highest_slot() > before, "only node c accepts a write", 3)
    cluster.kill(*cluster.layout)
    cluster.start("a", "b")
    cluster.wait_for_service(["a", "b"])
    cluster.start("c", "d")
    cluster.wait_for_service(["c", "d"])
    cluster.signal("b", signal.SIGSTOP)  # Forces c to accept a write, so that it misses none of the following ones.
    cluster.wait_for_service(["a"])
    cluster.signal("b", signal.SIGCONT)
    cluster.wait_for_service()
    wait_for_acceptor(cluster, "c")


def test_a_restore_keeps_the_commands_of_sessions_with_hidden_openings():
    """A value that was never chosen hides the opening of a session. --past-gaps keeps the commands of that session."""
    with FirstTwo({**WITH_GAPS, "d": ["replica", "leader", "gateway"]}, extra=GATEWAY) as cluster:
        for _ in range(30):  # The leader decides the hidden slots again if d asks for them before it has reached both peers.
            hide_openings(cluster)
            if copy_with_gap(cluster, "c", os.path.join(cluster.dir, "copy"), "never chosen"):
                break
        for name in "ab":
            write(cluster, name, "through " + name, 500)
        wait_for_acceptor(cluster, "c")
        cluster.kill(*cluster.layout)
        status, out, err = ctl(cluster, "restore", cluster.data("c"), os.path.join(cluster.dir, "new"))
        assert status == 1 and "never chosen" in out and "will perform" in out, "restore must stop at the gap: %s%s" % (out, err)
        report = restore(cluster, "c", [cluster.data("c")], "--past-gaps")
        assert report["performed"] > 2000, report
        cluster.start("c")
        cluster.wait_for_service(["c"], limit=20)
        client = cluster.client("c")
        for name in "ab":
            check_data(client, "through " + name, 500)
        assert client("GET", "count") == b"1000", "an INCR was performed twice, or not at all"
        client.close()


@pytest.mark.main_use
def test_a_flipped_bit_loses_only_the_write_in_its_record():
    with FirstTwo(extra=GATEWAY) as cluster:
        write(cluster, "a", "before", 20)
        assert cluster.client("a")("SET", "damaged", "a unique value") == "OK", "a write failed"
        write(cluster, "a", "after", 20)
        wait_for_acceptor(cluster, "c")
        cluster.kill("a", "b", "c")
        new = os.path.join(cluster.dir, "new")
        with open(os.path.join(cluster.data("c"), "acceptor", "000000000001.log"), "r+b") as log:
            log.seek(log.read().index(b"a unique value"))
            log.write(b"A")
        status, out, err = ctl(cluster, "--json", "restore", cluster.data("c"), new)
        assert status == 1 and "damage" in [gap["kind"] for gap in json.loads(out)["gaps"]], out + err
        restore(cluster, "c", [cluster.data("c")], "--past-gaps")
        cluster.start("c")
        cluster.wait_for_service(["c"], limit=20)
        client = cluster.client("c")
        assert client("GET", "damaged") is None, "the damaged write was performed"
        check_data(client, "before", 20)
        check_data(client, "after", 20)
        client.close()


def test_the_commands_of_a_failed_slot_have_no_effect():
    with Cluster(extra=GATEWAY) as cluster:
        cluster.wait_for_service()
        write(cluster, "a", "before", 5)
        # Take the maximum, because the gateway of node a may use a remote replica while the local one lags.
        slot = max(each["roles"]["replica"]["slot_out"] for each in cluster.status().values())
        assert cluster.client("a")("SET", "bad", "x") == "OK", "a write failed"
        write(cluster, "a", "after", 5)
        cluster.kill("a", "b", "c")
        all_three = [cluster.data(name) for name in "abc"]
        status, _, err = ctl(cluster, "--node=a", "restore", *all_three, os.path.join(cluster.dir, "no"), "--fail-slot=99999")
        assert status == 1 and "99999" in err, err
        restore(cluster, "a", all_three, "--fail-slot=%d" % slot)
        cluster.start("a")
        cluster.wait_for_service(["a"], limit=20)
        status, out, _ = ctl(cluster, "explain", str(slot))
        assert status == 0 and "--fail-slot" in out, "explain of a slot that failed: " + out
        client = cluster.client("a")
        assert client("GET", "bad") is None, "a command of the failed slot had an effect"
        check_data(client, "before", 5)
        check_data(client, "after", 5)
        client.close()


def test_invalid_restores_are_refused():
    with Cluster(extra=GATEWAY) as cluster:
        cluster.wait_for_service()
        new = os.path.join(cluster.dir, "new")
        for why, status, args in (
            ("another process uses", 1, ["restore", cluster.data("c"), new]),
            ("creates only node 'a'", 2, ["--node=c", "restore", cluster.data("c"), new]),
            ("is not empty", 1, ["restore", cluster.data("c"), cluster.data("b")]),
            ("not a data directory", 2, ["restore", cluster.log("c"), cluster.data("b"), new]),
        ):
            got, out, err = ctl(cluster, *args)
            assert got == status and why in err, "%s gave %d, %r: expected %r" % (" ".join(args), got, out + err, why)
