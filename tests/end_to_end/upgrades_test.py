"""Upgrades a cluster to a release whose state machine has the new command ORDER, goes back, and raises the version."""

import os

import pytest

from cluster import ReplyError, wait_until
from members import change, file_for, clean_status, ctl, join, refused
from orders import orders_cluster, totals


def install(cluster, release, *names):
    for name in names:
        assert cluster.terminate(name) == 0, "node %s stops cleanly" % name
        cluster.environment[name] = {"ORDERS_RELEASE": release}
        cluster.start(name)
        cluster.wait_for_service([name])
        wait_until(lambda: not cluster.problems(), "status has no problem")
        change(cluster, "compare-states")


def reply(cluster, name, *command):
    return cluster.client(name).pipeline([command])[0]


def check_refused(cluster, name):
    answer = reply(cluster, name, "ORDER", 7)
    assert isinstance(answer, ReplyError) and "synod-ctl raise-version" in str(answer), "ORDER at %s returns %r" % (name, answer)


def stops_as_too_old(cluster, name):
    before = cluster.logged(name, "upgrade this node")
    cluster.environment[name] = {"ORDERS_RELEASE": "1"}
    cluster.launch(name)
    assert cluster.processes[name].wait(30) != 0, "the previous release fails"
    assert cluster.logged(name, "upgrade this node") > before, "the previous release says what to do"
    cluster.kill(name)
    cluster.environment[name] = {"ORDERS_RELEASE": "2"}
    cluster.start(name)


@pytest.mark.long
def test_nodes_can_go_back_until_the_version_is_raised():
    with orders_cluster("111") as cluster:
        cluster.wait_for_service()
        install(cluster, "2", "a", "b")
        check_refused(cluster, "a")
        transaction = cluster.client("b").pipeline([["MULTI"], ["SET", "part", 1], ["ORDER", 7], ["EXEC"]])
        assert str(transaction[-1]).startswith("EXECABORT") and reply(cluster, "c", "GET", "part") is None, "%r" % transaction
        assert totals(cluster) == [0, 0, 0], "no replica has performed ORDER"
        out = clean_status(cluster)
        assert "synod-ctl raise-version" in out and "node b supports 2" in out, out
        refused(cluster, "node c supports only up to version 1", "raise-version")
        install(cluster, "2", "c")
        cluster.kill(*"abc")  # The replicas start without a snapshot, and so without a version.
        cluster.start(*"abc")
        cluster.wait_for_service()
        check_refused(cluster, "c")
        install(cluster, "1", *"abc")
        install(cluster, "2", *"abc")
        cluster.kill("c")
        refused(cluster, "node c does not answer", "raise-version")
        cluster.start("c")
        assert change(cluster, "raise-version").startswith("version 2 (rules 3) is in use"), "the version rises"
        assert "already in use" in change(cluster, "raise-version"), "the command can be repeated"
        assert reply(cluster, "a", "ORDER", 7) == 7 and totals(cluster) == [7, 7, 7], "all replicas perform ORDER"

        cluster.kill("c")
        stops_as_too_old(cluster, "c")  # in the log
        for name in "abc":  # Node d below then gets a snapshot of the new version. With an older one, it would stop like c.
            change(cluster, "--node=" + name, "backup", os.path.join(cluster.dir, "backup-" + name))
        cluster.kill("c")
        stops_as_too_old(cluster, "c")  # in the snapshot
        cluster.wait_for_service()
        assert totals(cluster) == [7, 7, 7], "the previous release has damaged nothing"

        cluster.environment["d"] = {"ORDERS_RELEASE": "1"}
        join(cluster, "d", "abc")
        refused(cluster, "node d supports up to version 1", "apply", config=os.path.join(cluster.dir, "d.conf"))
        status, out, _ = ctl(cluster, "--json", "status", config=os.path.join(cluster.dir, "d.conf"))
        assert status == 1 and "release-too-old" in out, out
        cluster.kill("d")


def test_a_new_cluster_has_the_newest_version_although_a_node_is_down():
    cluster = orders_cluster("222")
    cluster.layout = {name: cluster.layout[name] for name in "ab"}
    cluster.launch_for_bootstrap("c", "abc")
    with cluster:
        cluster.wait_for_service("ab")
        assert reply(cluster, "a", "ORDER", 7) == 7, "a new cluster has the newest version"


def test_a_backup_keeps_the_version():
    with orders_cluster("111") as cluster:
        for round_number, release in enumerate("12"):
            cluster.wait_for_service()
            backup = os.path.join(cluster.dir, "backup" + release)
            change(cluster, "backup", backup)
            cluster.kill(*"abc")
            for name in "abc":
                os.rename(cluster.data(name), cluster.data(name) + release)
                cluster.environment[name] = {"ORDERS_RELEASE": "2"}
            change(cluster, "restore", backup, cluster.data("a"))
            cluster.start(*"abc")
            change(cluster, "apply")
            cluster.wait_for_service()
            if round_number == 0:
                check_refused(cluster, "a")
                change(cluster, "raise-version")
            assert reply(cluster, "a", "ORDER", 7) == 7 * (round_number + 1), "ORDER works from version 2 on"


def test_a_restore_from_survivors_keeps_the_version():
    with orders_cluster("111") as cluster:
        cluster.wait_for_service()
        install(cluster, "2", *"abc")
        for raises in False, True:
            if raises:
                change(cluster, "raise-version")
                cluster.client("a")("ORDER", 7)
            cluster.kill(*cluster.processes)
            old = [cluster.data(name) + str(raises) for name in ("a" if raises else "abc")]
            for path in old:
                os.rename(path[: -len(str(raises))], path)
            change(cluster, "--node=a", "restore", "--past-gaps", *old, cluster.data("a"))
            cluster.launch("a", config=file_for(cluster, "a", ""))
            cluster.wait_for_service("a")
            if raises:
                assert reply(cluster, "a", "ORDER", 7) == 14, "the restored log has the raised version"
            else:
                check_refused(cluster, "a")


def test_a_release_that_adds_a_command_without_a_version_is_refused():
    cluster = orders_cluster("112")
    cluster.environment["c"]["ORDERS_FORGETS_VERSION"] = "1"
    with cluster:
        cluster.wait_for_service("ab")
        wait_until(
            lambda: "order, arity 2, write, since version 1" in cluster.refusal("a", "c"), "a refuses c and names the command"
        )
