"""The time after a restart, a replacement, a flush and a restore. restart_scenarios.cpp has the claims about times."""

import fcntl
import glob
import os
import pathlib
import re
import shutil

import pytest

from cluster import LONG_TIMEOUT, Cluster, ReplyError, wait_until
from members import change, clean_status, ctl, refused
from monitoring import get
from orders import orders_cluster


def snapshots(cluster, name):
    return sorted(glob.glob(cluster.data(name) + "/replica/*.snapshot"))


@pytest.fixture
def with_snapshots(serving):
    cluster = serving(orders_cluster("111"))
    change(cluster, "compare-states")
    return cluster


@pytest.mark.main_use
def test_a_node_votes_and_reports_its_progress_while_it_loads(with_snapshots):
    cluster = with_snapshots
    cluster.kill("b", "c")
    with open(cluster.dir + "/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        cluster.environment["c"]["ORDERS_LOADING_LOCK"] = lock.name
        cluster.launch("c")
        cluster.wait_for_service("ac")
        status, text, _ = ctl(cluster, "status")
        assert status == 1 and "not ready: loading" in text and re.search(r"node c is loading a snapshot: \d+ %", text), text
    assert cluster.processes["c"].stdout.readline().startswith("ready node=c")
    wait_until(lambda: cluster.status()["c"]["ready"], "node c is ready")


def test_an_exception_of_restore_fails_the_start_and_damages_nothing(with_snapshots):
    cluster = with_snapshots
    cluster.kill(*"abc")
    before = [snapshots(cluster, name) for name in "abc"]
    for name in "abc":
        cluster.environment[name]["ORDERS_LOADING_ERROR"] = "the schema is unknown"
        cluster.launch(name)
    for name in "abc":
        assert cluster.processes[name].wait(60) == 1 and cluster.logged(name, "the schema is unknown")
        assert not cluster.logged(name, "damaged")
        del cluster.environment[name]["ORDERS_LOADING_ERROR"]
    cluster.kill(*"abc")
    assert [snapshots(cluster, name) for name in "abc"] == before
    cluster.start(*"abc")
    assert cluster.client("a").retry("GET", "service:a") == b"up"


def test_a_wiped_node_can_replace_another_one_when_ok_to_stop_agrees(serving):
    cluster = serving(Cluster(extra=LONG_TIMEOUT))
    client = cluster.client("b", 60)
    for key in range(100):
        client("SET", key, bytes(1 << 20))
    cluster.kill("a")
    shutil.rmtree(cluster.data("a"))
    cluster.start("a")
    change(cluster, "ok-to-stop", "--wait=60", "b")
    cluster.kill(*"abc")
    cluster.start(*"ac")
    cluster.wait_for_service("ac")
    assert cluster.client("a", 60)("STRLEN", 99) == 1 << 20


def test_only_crashes_keep_a_node_from_counting(serving):
    cluster = serving(Cluster())
    stored_count = pathlib.Path(cluster.data("c"), "crashes")
    for stop in [cluster.terminate] * 3 + [cluster.kill] * 3:
        stop("c")
        before = stored_count.read_bytes()
        cluster.start("c")
        wait_until(lambda: stored_count.read_bytes() != before, "a background job has stored the count for a crash")
        clean_status(cluster)
        if stop == cluster.terminate:
            change(cluster, "ok-to-stop", "--wait=30", "a")
    wait_until(lambda: "node c has crashed 3 times in a row" in ctl(cluster, "ok-to-stop", "a")[1], "ok-to-stop refuses")
    assert "survives 0 more failures" in ctl(cluster, "status")[1]
    change(cluster, "ok-to-stop", "--wait=30", "c")


def test_a_stop_during_the_load_is_no_crash(with_snapshots):
    cluster = with_snapshots
    with open(cluster.dir + "/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        cluster.environment["c"]["ORDERS_LOADING_LOCK"] = lock.name
        for _ in range(4):
            cluster.terminate("c")
            cluster.launch("c")
            wait_until(lambda: "not ready: loading" in ctl(cluster, "status")[1], "node c loads")
        assert "crashed" not in ctl(cluster, "status")[1]


def flush_by_mistake(cluster):
    """Returns the slot that the log names. A write and a snapshot follow."""
    client = cluster.client("a")
    client("SET", "before", "kept")
    change(cluster, "compare-states")
    client.pipeline([["MULTI"], ["SET", "same slot", "lost"], ["FLUSHALL"], ["EXEC"]])
    client("SET", "after", "kept")
    change(cluster, "backup", cluster.dir + "/cautious")
    wait_until(lambda: cluster.logged("b", "FLUSHALL has emptied"), "the flush is logged")
    with open(cluster.log("b")) as log:
        return re.search(r"FLUSHALL has emptied .* user=default slot=(\d+)", log.read())[1]


@pytest.mark.main_use
def test_a_flush_is_undone_and_the_restored_cluster_refuses_writes_until_apply(serving):
    cluster = serving(Cluster(has_http=True))
    slot = flush_by_mistake(cluster)
    cluster.kill(*"abc")
    old = [shutil.move(cluster.data(name), cluster.data(name + ".old")) for name in "abc"]
    report = change(cluster, "restore", "--fail-slot", slot.zfill(20), *old, cluster.data("a"))
    assert "FAILS: slot %s: MULTI; SET same slot lost; FLUSHALL" % slot in report and "too few" not in report, report
    cluster.start(*"abc")
    wait_until(lambda: get(cluster.http["a"], "/readyz")[0] == 200, "node a is ready for reads")
    assert get(cluster.http["a"], "/readyz?write")[1].startswith("restored")
    client = cluster.client("a")
    assert client("MGET", "before", "same slot", "after") == [b"kept", None, b"kept"]
    for name in "ab":
        with pytest.raises(ReplyError, match="NOREPLICAS .* and add them; to run alone"):
            cluster.client(name).retry("SET", "early", "one copy")
    with pytest.raises(ReplyError, match="NOREPLICAS"):
        cluster.client("a", 30)("BLPOP", "queue", 0)
    change(cluster, "apply")
    cluster.wait_for_service()
    assert cluster.client("c")("GET", "early") is None


def test_a_flush_cannot_be_undone_after_the_log_was_truncated(serving):
    cluster = serving(Cluster(extra='[replica]\nsnapshot-after = "64KiB"\n[acceptor]\nsegment-size = "64KiB"\n'))
    slot = flush_by_mistake(cluster)
    client = cluster.client("a")

    def is_truncated():
        client.pipeline([["SET", "filler", bytes(10_000)]] * 20)
        return all(
            int(os.path.basename(snapshots(cluster, name)[0]).split(".")[0]) > int(slot)
            and node["roles"]["acceptor"]["first kept slot"] > int(slot) + 20
            for name, node in cluster.status().items()
        )

    wait_until(is_truncated, "all nodes have dropped the slot", 60)
    cluster.kill(*"abc")
    refused(
        cluster,
        "too late for slot " + slot,
        "restore",
        "--past-gaps",
        "--fail-slot=" + slot,
        *map(cluster.data, "abc"),
        cluster.data("new"),
    )
