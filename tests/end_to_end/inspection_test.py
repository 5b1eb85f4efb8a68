"""Tests `synod-ctl status`, `explain` and the progress output of `verify`."""

import contextlib
import json
import os
import pty
import pathlib
import re
import shutil
import socket
import subprocess
import time

import pytest

from cluster import BIN, LONG_TIMEOUT, Cluster, wait_until
from members import clean_status

EXTRA = '\n[replica]\nsnapshot-after = "256KiB"\n[acceptor]\nsegment-size = "64KiB"\n'


def ctl(cluster, *args):
    done = subprocess.run(
        [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, *args], stdout=subprocess.PIPE, text=True, timeout=60
    )
    return done.returncode, done.stdout


def explain(cluster, slot):
    status, text = ctl(cluster, "--json", "explain", str(slot))
    assert status == 0, "explain exited with %d" % status
    return json.loads(text)


def role(report, node, name):
    return next(x for x in report["nodes"] if x["node"] == node)["roles"][name]


def slot_of(cluster, command):
    """Returns the most recent slot that contains this command."""
    last = max(x["roles"]["replica"]["slot_out"] for x in cluster.status().values()) - 1
    for slot in range(last, max(0, last - 20), -1):
        if command in (explain(cluster, slot)["chosen"] or {}).get("commands", ""):
            return slot
    pytest.fail("%s is in none of the last slots" % command)


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=EXTRA))


@pytest.mark.main_use
def test_status_prints_a_verdict_and_on_request_a_table_for_each_role(serving):
    cluster = serving(Cluster(extra=LONG_TIMEOUT))
    leader = cluster.leader()
    text = clean_status(cluster)
    assert len(text.splitlines()) == 5 and re.search(r"leads under ballot \d+%s$" % leader, text, re.M), text
    wait_until(
        lambda: ctl(cluster, "status")[1].startswith("The cluster is healthy, and survives 1 more failure.\n"), "the verdict"
    )
    text = clean_status(cluster, "--tables")
    for title in ("node ", "leader ", "replica ", "acceptor ", "gateway "):
        assert len(re.findall("^" + title, text, re.M)) == 1, "expected one table per role:\n" + text
    assert len(re.findall("^[abc] ", text, re.M)) == 18, "expected one row per node in each of six tables:\n" + text
    assert "PROBLEM" not in text, text
    wait_until(
        lambda: "synod_majority:yes\r\nsynod_leader:%s\r\nsynod_slots_behind:0\r\n" % leader
        in cluster.client("c")("INFO", "replication").decode(),
        "INFO names the leader",
    )
    statuses = cluster.status()
    assert all(x["resident bytes"] > 1 << 20 and x["uptime ms"] > 0 for x in statuses.values()), (
        "memory and uptime: %s" % statuses
    )


@pytest.mark.main_use
def test_explain_shows_the_steps_of_a_recent_slot_in_order(serving):
    cluster = serving(Cluster(extra=LONG_TIMEOUT))
    c = cluster.client("b")
    before = time.time() * 1000
    c("SETRANGE", "k", 0, "value")
    after = time.time() * 1000
    slot = slot_of(cluster, "SETRANGE")
    leader = cluster.leader()
    # The reply at node b can precede these events at the leader's node.
    wait_until(lambda: "durable at ms" in role(explain(cluster, slot), leader, "acceptor"), "the vote is durable")
    wait_until(lambda: "performed at ms" in role(explain(cluster, slot), leader, "replica"), "the slot is performed")
    report = explain(cluster, slot)
    chosen = report["chosen"]
    assert chosen["proposer"] == leader, "the proposer must be the leader's local replica: %s" % chosen
    accepted = [x for x in report["nodes"] if x["roles"]["acceptor"].get("ballot") == chosen["ballot"]]
    assert len(accepted) >= 2, "a majority must have accepted the value: %s" % report
    own = role(report, leader, "leader")
    when = [
        before - 2,
        own["proposed at ms"],
        own["decided at ms"],
        role(report, leader, "replica")["performed at ms"] + 1,
        after + 1000,
    ]
    assert when == sorted(when), "the times are out of order: %s" % when
    text = ctl(cluster, "explain", str(slot))[1]
    for part in (
        "Slot %d: chosen under ballot %s, proposed by node %s" % (slot, re.search(r"\d+", chosen["ballot"])[0] + leader, leader),
        "SETRANGE",
        "starts a commander",
        "vote is durable",
        "performs the commands",
    ):
        assert part in text, "%r is not in\n%s" % (part, text)


def test_explain_reads_an_old_slot_from_the_logs(cluster):
    """After a restart, `explain` reads the ballot and the commands from the acceptors' logs, until the slot is truncated."""
    cluster.client("b")("SETRANGE", "k", 0, "value")
    slot = slot_of(cluster, "SETRANGE")
    before = explain(cluster, slot)["chosen"]["ballot"]
    for _ in range(10):
        for name in "abc":
            cluster.terminate(name)
        cluster.start(*"abc")
        cluster.wait_for_service()
        report = explain(cluster, slot)
        acceptors = [role(report, name, "acceptor") for name in "abc"]
        assert any("SETRANGE" in x.get("commands", "") for x in acceptors), "no acceptor's log has the command: %s" % report
        if report["chosen"]["ballot"] == before:
            break
        before = report["chosen"]["ballot"]  # The slot was proposed again for a replica that reached too few acceptors.
    assert all("accepted at ms" not in x for x in acceptors), "times must be unknown after a restart: %s" % report
    assert "in its log; it keeps times only" in ctl(cluster, "explain", str(slot))[1], "explain must mention the missing times"
    c = cluster.client("a")
    deadline = time.monotonic() + 60
    while any(role(explain(cluster, slot), name, "acceptor")["state"] != "truncated" for name in "abc"):
        assert time.monotonic() < deadline, "the slot is not truncated: %s" % explain(cluster, slot)
        c.pipeline([["SET", "key:%d" % k, "x" * 1000] for k in range(500)])
    assert "has truncated the slot" in ctl(cluster, "explain", str(slot))[1], "explain must mention the truncation"
    status, text = ctl(cluster, "explain", "1000000000")
    assert status == 0 and "no queried node has a record" in text and "has not performed the slot" in text, text


def test_status_and_explain_name_a_node_that_is_down(cluster):
    cluster.terminate("c")
    status, text = ctl(cluster, "status")
    assert status == 1 and "PROBLEM: node c at" in text, text
    status, text = ctl(cluster, "explain", "1")
    assert status == 1 and "Node c at" in text, text


def test_a_lost_majority_has_one_problem_for_each_missing_node(cluster):
    cluster.kill("b", "c")
    wait_until(lambda: "no-majority" in cluster.problems(), "node a notices the outage", 60)
    wait_until(lambda: cluster.causes() == ["not-reached", "not-reached"], "status names only the missing nodes", 60)
    assert ctl(cluster, "status")[1].startswith("The cluster cannot serve.")


def test_a_name_that_does_not_resolve_is_reported_as_that(start):
    cluster = start(Cluster(secret="0123456789abcdef" * 4))
    cluster.kill("a", "b", "c")
    shutil.rmtree(cluster.data("a"))
    config = pathlib.Path(cluster.config)
    config.write_text(
        config.read_text().replace("127.0.0.1:%d" % cluster.address["c"], "x" * 64 + ".invalid:1")
    )  # Needs no name server.
    assert ".invalid does not resolve" in ctl(cluster, "status")[1]
    cluster.launch("a")
    wait_until(lambda: cluster.logged("a", ".invalid does not resolve"), "the node logs the cause", 60)


def test_nodes_are_asked_in_parallel(cluster):
    """Silent listeners replace two nodes. `status` must connect to both before it gives up on one."""
    for name in "abc":  # Node a would connect to the listeners too.
        cluster.terminate(name)
    with socket.create_server(("127.0.0.1", cluster.address["b"])) as b, socket.create_server(
        ("127.0.0.1", cluster.address["c"])
    ) as c:
        for listener in b, c:
            listener.settimeout(30)
        with subprocess.Popen(
            [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "status"], stdout=subprocess.DEVNULL
        ) as status:
            for accepted in [listener.accept()[0] for listener in (b, c)]:
                with accepted, contextlib.suppress(BlockingIOError):
                    while True:
                        assert accepted.recv(
                            65536, socket.MSG_DONTWAIT
                        ), "status has given up on one node before it asked the other"
            status.kill()


def test_verify_shows_its_progress_only_on_a_terminal(cluster):
    directory, client = cluster.data("c"), cluster.client("c")
    wait_until(
        lambda: client.retry("SET", "k", bytes(100_000)) and any(pathlib.Path(directory).glob("replica/*.snapshot")),
        "a snapshot",
        60,
    )
    cluster.terminate("c")
    args = [os.path.join(BIN, "synod-ctl"), "verify", directory]
    ours, theirs = pty.openpty()
    done = subprocess.run(args, stdout=subprocess.PIPE, stderr=theirs, text=True, timeout=60)
    os.close(theirs)
    shown = os.read(ours, 65536).decode()
    os.close(ours)
    assert done.returncode == 0, done.stdout
    assert "reading acceptor: the log" in shown and "reading replica: " in shown, "on the terminal: %r" % shown
    assert "reading" not in done.stdout, done.stdout
    done = subprocess.run(args, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60)
    assert done.stderr == "", "without a terminal: %r" % done.stderr
