"""A cluster forms once. Nodes with empty or unusable data directories wait for it, and never form a second one."""

import glob
import os
import shutil

import pytest

from cluster import EVERY_ROLE, Cluster, ReplyError, free_ports, wait_until
from members import change, ctl, refused, wait_for_exit

QUICK_HEALING = 'healing-interval = "1s"\n'


def wait_for_log(cluster, name, text):
    wait_until(lambda: cluster.logged(name, text), "node %s logs '%s'" % (name, text), 60)


def wait_for_problem(cluster, code, text=""):
    wait_until(lambda: code in (found := cluster.problems()) and text in found[code], "status reports %s: %s" % (code, text), 60)


def wipe(cluster, names):
    cluster.kill(*[name for name in names if name in cluster.processes])
    for name in names:
        shutil.rmtree(cluster.data(name))


def expect_healing(cluster, name):
    """Waits until the node has set its data aside and is a member again. Then a majority needs it."""
    wait_for_log(cluster, name, "deleted the data that was set aside")
    assert not os.path.exists(cluster.data(name) + "/previous")
    cluster.kill("a")
    cluster.wait_for_service("bc")
    assert cluster.client(name).retry("GET", "key") == b"value"


@pytest.fixture
def cluster(serving):
    cluster = serving(Cluster(top=QUICK_HEALING))
    cluster.client("a").retry("SET", "key", "value")
    return cluster


def test_a_new_cluster_waits_for_all_nodes_and_for_equal_files(cluster):
    wipe(cluster, "abc")
    for name in "ab":
        cluster.launch(name)
    absent = "bootstrap the cluster; node c at 127.0.0.1:%d" % cluster.address["c"]
    wait_for_log(cluster, "a", absent)
    wait_for_problem(cluster, "waiting", absent)
    cluster.write_config(cluster.config + ".two", "ac")
    cluster.launch("c", config=cluster.config + ".two")
    wait_for_problem(cluster, "waiting", "node b has role acceptor")
    assert cluster.terminate("c") == 0
    cluster.start("c")
    cluster.wait_for_service()


@pytest.mark.main_use
def test_two_new_nodes_join_a_single_node_that_has_data(serving):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    cluster.client("a")("SET", "lock", "first")
    cluster.kill("a")
    for name in "bc":
        cluster.address[name], cluster.resp[name] = free_ports(2)
    cluster.write_config(cluster.config, "bca")
    for name in "bc":
        cluster.launch(name)
    wait_for_log(cluster, "b", "bootstrap the cluster; node a at")
    cluster.start("a")
    cluster.wait_for_service()
    assert cluster.client("b")("SET", "lock", "second", "NX") is None, "the lock has two holders"
    wait_for_problem(cluster, "file-differs", "start the new nodes and add them")
    change(cluster, "apply")
    wait_until(lambda: not cluster.problems(), "status has no problem")
    cluster.kill("a")
    cluster.wait_for_service("bc")
    assert cluster.client("c").retry("GET", "lock") == b"first"


def test_two_wiped_nodes_serve_nothing_until_the_survivor_is_restored(cluster):
    cluster.kill("b")
    cluster.client("c").retry("SET", "key", "accepted by c")
    cluster.kill("c")
    wipe(cluster, "ab")
    for name in "ab":
        cluster.launch(name)
    wait_for_log(cluster, "a", "bootstrap the cluster; node c at")
    cluster.start("c")
    wait_for_problem(cluster, "data-lost", "restore the cluster")
    for name in "abc":
        with pytest.raises((ReplyError, ConnectionError)):
            cluster.client(name, timeout=30)("GET", "key")
    cluster.kill("c")
    wipe(cluster, "ab")
    change(cluster, "restore", "--past-gaps", cluster.data("c"), cluster.data("a"))
    wipe(cluster, "c")
    cluster.start(*"abc")
    change(cluster, "apply")
    assert cluster.client("b").retry("GET", "key") == b"accepted by c"


class Explicit(Cluster):
    """A cluster with the default of auto-bootstrap."""

    auto_bootstrap = False

    def __enter__(self):
        for name in self.layout:
            self.launch(name)
        return self


@pytest.mark.main_use
@pytest.mark.parametrize("names", ["a", "abc"])
def test_init_bootstraps_once_and_nodes_without_their_volumes_wait(start, names):
    cluster = start(Explicit({name: EVERY_ROLE for name in names}))
    assert "is bootstrapped" in change(cluster, "init")
    cluster.client("a")("SET", "key", "value")
    assert "nothing was changed" in change(cluster, "init")
    change(cluster, "backup", cluster.dir + "/backup")
    wipe(cluster, names)
    for name in names:
        cluster.launch(name)
    wait_for_problem(
        cluster, "waiting", "with their volumes, or restore the cluster. Only if it has never had any data, bootstrap it"
    )
    cluster.kill("a")
    refused(cluster, "node a at", "init", "--timeout=1")
    change(cluster, "restore", cluster.dir + "/backup", cluster.data("a"))
    cluster.start("a")
    wait_until(lambda: ctl(cluster, "apply")[0] == 0, "the other nodes are members", 60)
    assert cluster.client(names[-1]).retry("GET", "key") == b"value"


def test_init_refuses_a_node_that_has_belonged_to_a_cluster(cluster):
    wipe(cluster, "ab")
    cluster.kill("c")
    os.remove(cluster.data("c") + "/nodes")
    for name in "abc":
        cluster.launch(name)
    refused(cluster, "node c has belonged to a cluster", "init")


def test_init_fails_if_the_existing_cluster_cannot_serve(cluster):
    wipe(cluster, "ab")
    cluster.start(*"ab")
    wait_for_problem(cluster, "data-lost")
    wait_until(lambda: ctl(cluster, "init", "--timeout=1")[0] == 1, "init fails")
    refused(cluster, "the cluster exists, but", "init", "--timeout=1")


def test_a_corrected_cluster_file_ends_its_problem_without_a_restart(cluster):
    change(cluster, "remove-node", "c")
    wait_for_exit(cluster, "c")
    wait_for_problem(cluster, "file-differs", "names node 'c'")
    cluster.write_config(cluster.config, "ab")
    wait_until(lambda: not cluster.problems(), "status has no problem")


@pytest.mark.parametrize("missing", ["nodes", "acceptor/extent", "acceptor/0*"])
def test_an_incomplete_directory_is_set_aside_only_while_a_majority_serves(cluster, missing):
    cluster.kill("b", "c")
    os.remove(min(glob.glob(cluster.data("c") + "/" + missing)))
    cluster.launch("c")
    wait_for_problem(cluster, "waiting", "no majority")
    assert "previous" not in os.listdir(cluster.data("c"))
    cluster.start("b")
    expect_healing(cluster, "c")


@pytest.mark.parametrize("shortened", ["nodes", "configurations", "acceptor/extent", "acceptor/0*"])
def test_a_shortened_file_heals(cluster, shortened):
    cluster.kill("c")
    path = min(glob.glob(cluster.data("c") + "/" + shortened))
    os.truncate(path, os.path.getsize(path) // 3)
    cluster.launch("c")
    expect_healing(cluster, "c")


def test_copies_from_before_the_bootstrap_count_as_wiped(start):
    cluster = start(Cluster())
    for name in "abc":
        wipe(cluster, name)
    for name in "bc":
        cluster.launch(name)
        wait_until(lambda: cluster.status()[name]["reached"], "the node waits")
        shutil.copytree(cluster.data(name), cluster.data(name + "-copy"))
    cluster.start("a")
    wait_until(lambda: not cluster.problems() and all(cluster.status()["a"]["connections"].values()), "node a knows both", 60)
    for name in "bc":
        wipe(cluster, name)
        os.rename(cluster.data(name + "-copy"), cluster.data(name))
    cluster.start("b", "c")
    wait_until(lambda: cluster.causes() == ["data-lost"], "status names one cause", 60)


@pytest.mark.parametrize("was_replaced", [False, True], ids=["older copy", "volume that returns"])
def test_an_outdated_directory_heals_after_one_restart(cluster, was_replaced):
    cluster.kill("c")
    (shutil.move if was_replaced else shutil.copytree)(cluster.data("c"), cluster.data("kept"))
    cluster.start("c")
    wait_until(
        lambda: not cluster.problems() and list(cluster.status()["c"]["connections"].values()) == [True, True],
        "both peers know the new start",
        60,
    )
    if was_replaced:
        change(cluster, "apply")  # Waits for the end of the replacement.
    wipe(cluster, "c")
    os.rename(cluster.data("kept"), cluster.data("c"))
    cluster.launch("c")
    assert cluster.processes["c"].wait(60) == 1, "systemd would not restart the node"
    cluster.kill("c")
    cluster.start("c")
    expect_healing(cluster, "c")
