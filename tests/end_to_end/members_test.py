"""Adds, removes, replaces and moves members of a running cluster while clients keep writing."""

import concurrent.futures
import os
import shutil
import signal
import subprocess
import time

import pytest

from cluster import EVERY_ROLE, Client, Cluster, Load, ReplyError, free_ports, wait_until
from members import EXTRA, change, ctl, file_for, join, refused, restart_joined, start_node, wait_for_exit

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
        key, client, turn = "counter:%d" % me, None, me
        self.acknowledged[me] = self.unknown[me] = 0
        self.pauses[me] = 0.0
        last = time.monotonic()
        while not self.load.stopping.is_set():
            try:
                if client is None:
                    turn += 1
                    client = Client(self.cluster.resp[self.names[turn % len(self.names)]], timeout=5)
                client("INCR", key)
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
            assert count <= have <= count + self.unknown[me], \
                "client %d: %d increments acknowledged, %d of unknown outcome, but the counter is %d" % (me, count, self.unknown[me], have)
        client.close()
        return max(self.pauses.values())


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=EXTRA))


@pytest.mark.main_use
def test_a_cluster_grows_to_five_nodes_and_shrinks_under_load(cluster):
    writers = Writers(cluster, "abc")
    join(cluster, "d", "a")
    change(cluster, "add-node", "d")
    join(cluster, "e", "b")
    change(cluster, "add-node", "e")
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
        change(cluster, "replace-node", old, new, config=file_for(cluster, new, [other]))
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
def test_unsafe_changes_are_refused_and_a_removed_node_stays_out(cluster):
    client = Client(cluster.resp["a"])
    client("SET", "k", "v")
    refused(cluster, "node 'd' has not joined", "add-node", "d")
    refused(cluster, "node 'a' is already a member", "add-node", "a")
    refused(cluster, "unknown node 'q'; members are: ", "remove-node", "q")
    refused(cluster, "is already at 127.0.0.1:%d" % cluster.address["b"], "set-address", "b", "127.0.0.1:%d" % cluster.address["b"])
    cluster.signal("b", signal.SIGSTOP)  # The node stays connected but does not answer.
    refused(cluster, "no majority would be left: 1 of 2 acceptors are reachable, but 2 are needed", "remove-node", "c", "--node=a")
    cluster.signal("b", signal.SIGCONT)
    client("SET", "k", "u")
    join(cluster, "d", "a")
    cluster.kill("c")
    cluster.kill("d")
    change(cluster, "remove-node", "c", "--node=a")  # Allowed, because both remaining nodes are reachable.
    client("SET", "k", "w")
    cluster.kill("b")
    for change_of_b in ("set-address", "b", "127.0.0.1:1"), ("remove-node", "b"):
        refused(cluster, "the current members cannot decide the change: 1 of 2 acceptors are reachable, but 2 are needed", *change_of_b,
                "--node=a")
    cluster.start("b")
    cluster.wait_for_service(["a", "b"])
    # A node that was removed while it was down learns of its removal, exits, and refuses later starts.
    line = start_node(cluster, "c", cluster.config)
    assert line.startswith("ready"), "c does not start: %r" % line
    wait_for_exit(cluster, "c")
    again = subprocess.run([cluster.program, "--config-file=" + cluster.config, "--node=c", "--data-dir=" + cluster.data("c")],
                           capture_output=True, text=True, timeout=20)
    assert again.returncode == 2 and "was removed from the cluster and has left" in again.stderr, "c: %r" % again.stderr
    shutil.rmtree(cluster.data("c"))

    # Its name can be used again, after another node has joined.
    start_node(cluster, "d", file_for(cluster, "d", "a"))
    change(cluster, "add-node", "d")
    start_node(cluster, "c", cluster.config, "--join")
    change(cluster, "add-node", "c")
    wait_until(lambda: not cluster.problems(), "all four nodes work together")
    cluster.kill("a")
    cluster.wait_for_service("bcd")
    client = cluster.client("c")
    assert client("GET", "k") == b"w", "a value is gone"
    client.close()


@pytest.mark.main_use
def test_a_wiped_node_logs_how_to_replace_it_and_that_works(cluster):
    client = Client(cluster.resp["a"])
    client("SET", "k", "v")
    cluster.terminate("c")
    shutil.rmtree(cluster.data("c"))
    start_node(cluster, "c", cluster.config)
    wait_until(lambda: cluster.logged("c", "--join, then run synod-ctl replace-node c"), "node c logs how to replace it")
    for number in (1, 2):
        cluster.kill("c")
        shutil.rmtree(cluster.data("c"))
        start_node(cluster, "c", cluster.config, "--join")
        wait_until(lambda: "replace-node c" in cluster.problems().get("not-reached", ""), "status names the next step")
        assert "configuration %d applies" % number in change(cluster, "replace-node", "c"), "there is another change"
        cluster.terminate("c")
        cluster.start("c")
        assert cluster.client("c").retry("GET", "k") == b"v", "the new node lacks the value"
        wait_until(lambda: not cluster.problems(), "status reports no problem")
    assert "nothing was changed" in change(cluster, "replace-node", "c"), "the repeated command hides that it changes nothing"
    client.close()


def test_a_node_that_missed_the_first_change_starts_with_the_updated_file(cluster):
    cluster.kill("b")
    join(cluster, "d", "a")
    change(cluster, "replace-node", "c", "d")
    wait_for_exit(cluster, "c")
    cluster.write_config(cluster.config, "abd")
    cluster.start("b")
    cluster.wait_for_service("b")
    cluster.kill("a")
    cluster.wait_for_service("bd")


def test_the_old_host_is_unneeded_after_replace_node():
    """The only node is destroyed as soon as replace-node has succeeded, and its successor is killed."""
    with Cluster({"a": EVERY_ROLE}) as cluster:
        cluster.wait_for_service()
        client = cluster.client("a")
        for i in range(100):
            client("SET", i, "x" * (1 << 20))
        join(cluster, "b", "a")
        change(cluster, "replace-node", "a", "b")
        cluster.kill("a", "b")
        shutil.rmtree(cluster.data("a"))
        restart_joined(cluster, "b")
        assert cluster.client("b").retry("EXISTS", *range(100)) == 100, "keys are lost"
        cluster.wait_for_service("b")
        assert "no longer needed" in change(cluster, "replace-node", "a", "b", config=file_for(cluster, "b", "")), \
            "the repeated command fails"


def test_status_reports_two_separately_restored_clusters():
    """Each survivor restores for itself. Status reports two clusters, and lists members that its cluster file lacks."""
    with Cluster() as cluster:
        cluster.wait_for_service()
        cluster.kill("c")
        assert "node c at" in ctl(cluster, "status", config=file_for(cluster, "a", "b"))[1], "status omits a member"
        cluster.kill("a", "b")
        for name in "ab":
            os.rename(cluster.data(name), cluster.data(name) + ".old")
            change(cluster, "--node=" + name, "restore", "--past-gaps", cluster.data(name) + ".old", cluster.data(name))
        cluster.start("a", "b")
        assert "different-clusters" in cluster.problems(), "status reports only %s" % cluster.problems()


def test_status_is_correct_on_nodes_without_a_replica():
    """Nodes without a replica report no removed node as missing, and status notices that all replicas have lost their state."""
    layout = {"a": ["acceptor", "leader"], "b": ["replica", "gateway"], "c": ["gateway"]}
    with Cluster(layout, extra=EXTRA) as cluster:
        cluster.wait_for_service()
        wait_until(lambda: cluster.status()["a"]["uptime ms"] > 5000, "status stops excusing missing connections")
        change(cluster, "remove-node", "c")
        wait_for_exit(cluster, "c")
        assert not cluster.problems(), "after a clean removal: %s" % cluster.problems()
    del layout["c"]
    with Cluster(layout, extra=EXTRA) as cluster:
        client = cluster.client("b")
        wait_until(lambda: client.retry("SET", "k", "x" * 100_000) and cluster.status()["a"]["roles"]["acceptor"]["first kept slot"] > 1,
                   "the log is truncated")
        cluster.kill("a", "b")
        shutil.rmtree(cluster.data("b"))
        cluster.start("a", "b")
        assert "state-lost" in cluster.problems(), "status reports only %s" % cluster.problems()


def test_move_leader_and_set_address_work(cluster):
    client = Client(cluster.resp["a"])
    cluster.leader()
    for each in "cab":
        change(cluster, "move-leader", each)
        assert cluster.leader() == each, "node %s does not lead" % each
    cluster.terminate("c")
    with open(cluster.config) as f:
        text = f.read()
    port = free_ports(1)[0]
    elsewhere = os.path.join(cluster.dir, "moved.conf")
    with open(elsewhere, "w") as f:
        f.write(text.replace("127.0.0.1:%d" % cluster.address["c"], "127.0.0.1:%d" % port))
    change(cluster, "set-address", "c", "127.0.0.1:%d" % port)
    line = start_node(cluster, "c", elsewhere)
    assert line.startswith("ready"), "c does not start at its new address: %r" % line
    cluster.wait_for_service(["c"])
    cluster.kill("a")
    cluster.wait_for_service(["b", "c"])  # Proves that b and c are connected.
    client.close()


def test_a_new_node_may_reuse_the_address_of_a_lost_one(cluster):
    """A new node reuses the address of a lost one. Status shows the new name, even with an old cluster file."""
    cluster.kill("b")
    cluster.address["d"], cluster.resp["d"] = cluster.address["b"], cluster.resp["b"]
    join(cluster, "d", "a")
    change(cluster, "replace-node", "b", "d", config=file_for(cluster, "d", "a"))
    found = cluster.status()
    assert sorted(found) == ["a", "c", "d"], "status shows %s" % sorted(found)
    refused(cluster, "its address is used by node d", "move-leader", "b")


def test_nodes_that_have_all_moved_start_with_the_old_file(cluster):
    """All nodes change their addresses, and then restart with the old cluster file."""
    old = dict(cluster.address)
    for each in "abc":
        port = free_ports(1)[0]
        change(cluster, "set-address", each, "127.0.0.1:%d" % port)
        cluster.terminate(each)
        cluster.address[each] = port
        cluster.write_config(cluster.config, cluster.layout)
        cluster.start(each)
        cluster.wait_for_service()
    cluster.kill(*"abc")
    cluster.address = old
    cluster.write_config(cluster.config, cluster.layout)
    cluster.start(*"abc")
    time_to_write = cluster.wait_for_service()
    wait_until(lambda: not cluster.problems(), "synod-ctl finds the nodes at the addresses of its file")
    assert "other nodes first try" in open(cluster.log("a")).read(), "node a does not log that its address differs"
    print("writes after %.1f s" % time_to_write)
