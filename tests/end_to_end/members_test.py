"""Adds, removes, replaces and moves members of a running cluster while clients keep writing."""

import concurrent.futures
import itertools
import os
import shutil
import signal
import subprocess
import time

import pytest

from cluster import BIN, EVERY_ROLE, Client, Cluster, Load, ReplyError, free_ports, wait_until
from members import EXTRA, add, change, ctl, file_for, join, refused, replace, restart_joined, start_node, wait_for_exit
from monitoring import get, series_of

LONGEST_PAUSE = 3.0


def change_when_connected(cluster, *args):
    """Retries a change, because a node that has just started refuses changes until it has connected to a majority."""

    def changed():
        status, out, err = ctl(cluster, *args)
        assert status == 0 or "are reachable" in err, "%s: %s%s" % (" ".join(args), out, err)
        return status == 0

    wait_until(changed, "%s: a majority is reached" % " ".join(args))


class Writers:
    """Clients that increment counters at the nodes currently in `names`. stop() checks that no increment is lost or repeated."""

    def __init__(self, cluster, names, count=3):
        self.cluster = cluster
        self.names = list(names)
        self.acknowledged = {}
        self.unknown = {}
        self.pauses = {}
        self.load = Load()
        for i in range(count):
            self.load.run(self.write, i)

    def write(self, me):
        key, client, turn, value = "counter:%d" % me, None, me, 0
        self.acknowledged[me] = self.unknown[me] = 0
        self.pauses[me] = 0.0
        last = time.monotonic()
        while not self.load.stopping.is_set():
            try:
                if client is None:
                    turn += 1
                    client = Client(self.cluster.resp[self.names[turn % len(self.names)]], timeout=5)
                value, previous = client("INCR", key), value
                assert value > previous, "an acknowledged increment is lost"
                client("SET", "%s:%d" % (key, self.acknowledged[me] % 500), "x" * 200)
                self.acknowledged[me] += 1
                now = time.monotonic()
                self.pauses[me], last = max(self.pauses[me], now - last), now
            except (OSError, ConnectionError, ReplyError):
                self.unknown[me] += 1
                if client is not None:
                    client.close()
                client = None

    def stop(self, at):
        self.load.stop()
        client = Client(self.cluster.resp[at], timeout=20)
        for me, count in self.acknowledged.items():
            have = int(client("GET", "counter:%d" % me))
            assert (
                count <= have <= count + self.unknown[me]
            ), "client %d: %d increments acknowledged, %d of unknown outcome, but the counter is %d" % (
                me,
                count,
                self.unknown[me],
                have,
            )
        client.close()
        return max(self.pauses.values())


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=EXTRA))


@pytest.mark.main_use
def test_a_cluster_grows_to_five_nodes_and_shrinks_under_load(cluster):
    writers = Writers(cluster, "abc")
    join(cluster, "d", "a")
    add(cluster, "d")
    join(cluster, "e", "b")
    add(cluster, "e")
    client = Client(cluster.resp["e"], timeout=10)
    client("SET", "five", "nodes")
    client.close()
    # Five acceptors tolerate two failures.
    writers.names = ["c", "d", "e"]
    cluster.kill("a")
    cluster.kill("b")
    time_to_write = cluster.wait_for_service(["c", "d", "e"])
    cluster.start("a", "b")
    writers.names = ["a", "b", "c"]
    # Two concurrent changes at different nodes must both succeed.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        first = pool.submit(change_when_connected, cluster, "remove-node", "d", "--node=c")
        time.sleep(0.1)
        change_when_connected(cluster, "remove-node", "e", "--node=a")
        first.result()
    wait_for_exit(cluster, "d")
    wait_for_exit(cluster, "e")
    pause = writers.stop("b")
    print("with two of five nodes killed, writes resumed after %.1f s; longest pause %.1f s" % (time_to_write, pause))


def test_all_nodes_are_replaced_under_load(cluster):
    writers = Writers(cluster, "abc")
    leader = cluster.leader()
    order = sorted("abc", key=lambda each: each != leader)  # The active leader's node first.
    names = list("abc")
    for old, new in zip(order, "xyz"):
        other = next(each for each in names if each != old)
        join(cluster, new, other)
        writers.names = [each for each in names if each != old]
        replace(cluster, old, new)
        names = [each for each in names if each != old] + [new]
        writers.names = names
        wait_for_exit(cluster, old)
    pause = writers.stop("z")
    assert pause < LONGEST_PAUSE, "a client waited %.1f s while nodes were replaced" % pause
    # The new nodes must be able to restart without any original node.
    for each in "xyz":
        cluster.terminate(each)
    for each in "xyz":
        cluster.processes.pop(each, None)
        restart_joined(cluster, each)
    cluster.wait_for_service(["x", "y", "z"])
    print("longest pause %.2f s" % pause)


@pytest.mark.long
def test_unsafe_changes_are_refused_and_a_name_can_be_used_again(cluster):
    client = Client(cluster.resp["a"])
    client("SET", "k", "v")
    refused(cluster, "node d does not answer", "apply", config=file_for(cluster, "d", "a"))
    refused(cluster, "unknown node 'q'; members are: ", "remove-node", "q")
    cluster.signal("b", signal.SIGSTOP)  # The node stays connected but does not answer.
    refused(
        cluster, "no majority would be left: 1 of 2 acceptors are reachable, but 2 are needed", "remove-node", "c", "--node=a"
    )
    cluster.signal("b", signal.SIGCONT)
    client("SET", "k", "u")
    join(cluster, "d", "a")
    cluster.kill("c")
    cluster.kill("d")
    change(cluster, "remove-node", "c", "--node=a")  # Allowed, because both remaining nodes are reachable.
    client("SET", "k", "w")
    cluster.kill("b")
    refused(
        cluster,
        "the current members cannot decide the change: 1 of 2 acceptors are reachable, but 2 are needed",
        "remove-node",
        "b",
        "--node=a",
    )
    cluster.start("b")
    cluster.wait_for_service(["a", "b"])
    # A node that was removed while it was down learns of its removal, and exits.
    line = start_node(cluster, "c", cluster.config)
    assert line.startswith("ready"), "c does not start: %r" % line
    wait_for_exit(cluster, "c")
    shutil.rmtree(cluster.data("c"))

    # Its name can be used again, after another node has joined.
    start_node(cluster, "d", file_for(cluster, "d", "a"))
    add(cluster, "d")
    start_node(cluster, "c", cluster.config)
    change(cluster, "apply")
    for path in cluster.config, os.path.join(cluster.dir, "d.conf"):
        cluster.write_config(path, "abcd")
    wait_until(lambda: not cluster.problems(), "all four nodes work together")
    cluster.kill("a")
    cluster.wait_for_service("bcd")
    client = cluster.client("c")
    assert client("GET", "k") == b"w", "a value is gone"
    client.close()


def wipe(cluster, name):
    cluster.kill(name)
    shutil.rmtree(cluster.data(name))
    cluster.start(name)


def metric(cluster, name, series):
    return series_of(get(cluster.http[name], "/metrics")[1]).get('synod_%s{node="%s"}' % (series, name))


def wait_for_redundancy(cluster):
    """All nodes serve, can lose any one node, and hold the data of all former members."""
    wait_until(
        lambda: all(
            metric(cluster, name, series) == 1
            for name in "abc"
            for series in ("node_ready", "node_failures_tolerated", "node_self_sufficient")
        ),
        "full redundancy",
        120,
    )


@pytest.mark.main_use
def test_a_wiped_node_becomes_a_member_by_itself_but_not_twice_in_a_row(serving):
    cluster = serving(Cluster(extra=EXTRA, has_http=True))
    cluster.client("a")("SET", "k", "v")
    assert metric(cluster, "a", "node_replacements_total") == 0
    wipe(cluster, "c")
    wait_for_redundancy(cluster)
    assert metric(cluster, "a", "node_replacements_total") == 1 and cluster.logged("a", "node c was replaced") == 1
    wait_until(lambda: not cluster.problems(), "status reports no problem")
    wipe(cluster, "c")
    wait_until(lambda: "add the node" in cluster.problems().get("not-replaced", ""), "status names the next step")
    for _ in range(2):
        assert "configuration 2 applies" in change(cluster, "apply")
    cluster.kill("a")
    assert cluster.client("c").retry("GET", "k") == b"v", "the new node lacks the value"


@pytest.mark.long
def test_ten_wipes_under_load_lose_no_write(serving):
    """To measure, set SYNOD_WIPE_MEGABYTES=100 and pass -s."""
    cluster = serving(Cluster(top='healing-interval = "1s"\n', has_http=True))
    batches = [
        {"data:%d:%d" % (i, j): os.urandom(10_000) for j in range(100)}
        for i in range(int(os.environ.get("SYNOD_WIPE_MEGABYTES", 1)))
    ]
    for batch in batches:
        cluster.client("a").retry("MSET", *(part for pair in batch.items() for part in pair))
    writers = Writers(cluster, "abc")
    seconds = []
    for name in "abcabcabca":
        before, started = dict(writers.acknowledged), time.monotonic()
        wipe(cluster, name)
        wait_for_redundancy(cluster)
        seconds.append(round(time.monotonic() - started, 1))
        wait_until(lambda: all(writers.acknowledged[me] > count for me, count in before.items()), "all clients write")
    pause = writers.stop("a")
    for name, batch in itertools.product("abc", batches):
        assert cluster.client(name).retry("MGET", *batch) == list(batch.values()), "node %s has lost data" % name
    assert cluster.logged("b", "configuration 10:") and not cluster.logged("b", "configuration 11:"), "one change for each wipe"
    print("seconds until full redundancy with %d MB: %s; longest pause %.1f s" % (len(batches), seconds, pause))


@pytest.mark.main_use
def test_apply_prints_its_plan_and_turns_one_node_into_three(serving):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    cluster.client("a")("SET", "k", "v")
    join(cluster, "b", "a")
    cluster.config = file_for(cluster, "c", "ab")
    refused(cluster, "node c does not answer", "apply", "--dry-run")
    cluster.start("c")
    plan = ["add node %s at 127.0.0.1:%d" % (name, cluster.address[name]) for name in "cb"]
    assert change(cluster, "apply", "--dry-run").splitlines() == plan
    assert not cluster.logged("a", "configuration 1"), "a dry run has proposed a change"
    assert "configuration 2 applies" in change(cluster, "apply")
    assert "stay until you remove them: c" in add(cluster, "b"), "an outdated file"
    cluster.kill("a")
    assert cluster.client("b").retry("GET", "k") == b"v"


def test_apply_waits_for_a_wiped_node_that_is_still_starting(cluster):
    cluster.client("a").retry("SET", "k", "v")
    cluster.kill("c")
    shutil.rmtree(cluster.data("c"))
    command = [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "apply"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as applying:
        assert any("node c does not answer, and may be starting" in line for line in applying.stderr)
        cluster.launch("c")
        out, err = applying.communicate(timeout=90)
    assert applying.returncode == 0 and "configuration 1 applies" in out, out + err


def test_a_node_that_missed_the_first_change_starts_with_the_updated_file(cluster):
    cluster.kill("b")
    join(cluster, "d", "a")
    replace(cluster, "c", "d")
    wait_for_exit(cluster, "c")
    cluster.write_config(cluster.config, "abd")
    cluster.start("b")
    cluster.wait_for_service("b")
    cluster.kill("a")
    cluster.wait_for_service("bd")


def test_the_old_host_is_unneeded_after_remove_node():
    """The only node is destroyed as soon as remove-node has succeeded, and its successor is killed."""
    with Cluster({"a": EVERY_ROLE}) as cluster:
        cluster.wait_for_service()
        client = cluster.client("a")
        for i in range(100):
            client("SET", i, "x" * (1 << 20))
        join(cluster, "b", "a")
        replace(cluster, "a", "b")
        cluster.kill("a", "b")
        shutil.rmtree(cluster.data("a"))
        restart_joined(cluster, "b")
        assert cluster.client("b").retry("EXISTS", *range(100)) == 100, "keys are lost"
        cluster.wait_for_service("b")
        assert "no longer needed" in change(
            cluster, "remove-node", "a", config=file_for(cluster, "b", "")
        ), "the repeated command fails"


def test_status_reports_two_separately_restored_clusters():
    """Each survivor restores for itself. Status reports two clusters, and lists members that its cluster file lacks."""
    with Cluster() as cluster:
        cluster.wait_for_service()
        cluster.kill("c")
        assert "node c at" in ctl(cluster, "status", config=file_for(cluster, "a", "b"))[1], "status omits a member"
        cluster.kill("a", "b")
        for name in "ab":
            os.rename(cluster.data(name), cluster.data(name) + ".old")
            change(
                cluster,
                "restore",
                "--past-gaps",
                cluster.data(name) + ".old",
                cluster.data(name),
                config=file_for(cluster, name, ""),
            )
        cluster.start("a", "b")
        assert "different-clusters" in cluster.problems(), "status reports only %s" % cluster.problems()


def test_status_is_correct_on_nodes_without_a_replica():
    """Nodes without a replica report no removed node as missing, and status notices that all replicas have lost their state."""
    layout = {"a": ["acceptor", "leader"], "b": ["replica", "gateway"], "c": ["gateway"]}
    with Cluster(layout, extra=EXTRA) as cluster:
        cluster.wait_for_service()
        wait_until(lambda: cluster.status()["a"]["uptime ms"] > 5000, "status stops tolerating missing connections")
        change(cluster, "remove-node", "c")
        wait_for_exit(cluster, "c")
        wait_until(lambda: not cluster.problems(), "status has no problem after a clean removal")
    del layout["c"]
    with Cluster(layout, extra=EXTRA) as cluster:
        client = cluster.client("b")
        wait_until(
            lambda: client.retry("SET", "k", "x" * 100_000) and cluster.status()["a"]["roles"]["acceptor"]["first kept slot"] > 1,
            "the log is truncated",
        )
        cluster.kill("a", "b")
        shutil.rmtree(cluster.data("b"))
        cluster.start("a", "b")
        assert "state-lost" in cluster.problems(), "status reports only %s" % cluster.problems()


def test_the_leader_and_a_node_can_move(cluster):
    client = Client(cluster.resp["a"])
    cluster.leader()
    for each in "cab":
        change(cluster, "move-leader", each)
        wait_until(
            lambda: cluster.leader() == each, "node %s leads" % each
        )  # The previous leader may notice its preemption later.
    cluster.terminate("c")
    with open(cluster.config) as f:
        text = f.read()
    port = free_ports(1)[0]
    elsewhere = os.path.join(cluster.dir, "moved.conf")
    with open(elsewhere, "w") as f:
        f.write(text.replace("127.0.0.1:%d" % cluster.address["c"], "127.0.0.1:%d" % port))
    line = start_node(cluster, "c", elsewhere)
    assert line.startswith("ready"), "c does not start at its new address: %r" % line
    change(cluster, "apply", config=elsewhere)
    cluster.wait_for_service(["c"])
    cluster.kill("a")
    cluster.wait_for_service(["b", "c"])  # Proves that b and c are connected.
    client.close()


def test_a_new_node_may_reuse_the_address_of_a_lost_one(cluster):
    """A new node reuses the address of a lost one. Status shows the new name, even with an old cluster file."""
    cluster.kill("b")
    cluster.address["d"], cluster.resp["d"] = cluster.address["b"], cluster.resp["b"]
    join(cluster, "d", "a")
    refused(cluster, "remove node b first", "apply", config=file_for(cluster, "d", "a"))
    change(cluster, "remove-node", "b")
    add(cluster, "d")
    found = cluster.status()
    assert sorted(found) == ["a", "c", "d"], "status shows %s" % sorted(found)
    refused(cluster, "its address is used by node d", "move-leader", "b")


def test_nodes_that_have_all_moved_start_with_the_old_file(cluster):
    """All nodes change their addresses, and then restart with the old cluster file."""
    old = dict(cluster.address)
    for each in "abc":
        port = free_ports(1)[0]
        cluster.terminate(each)
        cluster.address[each] = port
        cluster.write_config(cluster.config, cluster.layout)
        cluster.start(each)
        change(cluster, "apply")
        cluster.wait_for_service()
    cluster.kill(*"abc")
    cluster.address = old
    cluster.write_config(cluster.config, cluster.layout)
    cluster.start(*"abc")
    time_to_write = cluster.wait_for_service()
    wait_until(lambda: list(cluster.problems()) == ["address-changed"], "synod-ctl finds the nodes at the addresses of its file")
    change(cluster, "apply")
    wait_until(lambda: not cluster.problems(), "one change records all addresses")
    assert "other nodes first try" in open(cluster.log("a")).read(), "node a does not log that its address differs"
    print("writes after %.1f s" % time_to_write)


def test_one_change_records_swapped_addresses(cluster):
    for each in "abc":
        assert cluster.terminate(each) == 0
    cluster.address = dict(zip("abc", (cluster.address[each] for each in "bca")))
    cluster.write_config(cluster.config, cluster.layout)
    cluster.start(*"abc")
    cluster.wait_for_service()
    assert "add the node with its new address" in cluster.problems()["address-changed"]
    change(cluster, "apply")
    wait_until(lambda: not cluster.problems(), "the members have stored the addresses")


def test_a_removed_directory_does_not_start(cluster):
    change(cluster, "remove-node", "c")
    wait_for_exit(cluster, "c")
    cluster.launch("c")
    assert cluster.processes["c"].wait(20) == 2 and cluster.logged("c", "move the data directory aside")
    cluster.kill("c")
    os.rename(cluster.data("c"), cluster.data("c") + ".removed")
    cluster.start("c")
    refused(cluster, "stop its process", "remove-node", "c")
    change(cluster, "apply")
    cluster.kill("a")
    cluster.wait_for_service("bc")
