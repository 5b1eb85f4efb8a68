"""Makes replicas differ with a command whose effect depends on the host, and checks that they notice it."""

import glob
import json
import os
import shutil

from cluster import wait_until
from members import change, ctl, refused
from orders import orders_cluster, totals


def cluster_with(amounts, extra=""):
    cluster = orders_cluster("111", extra)
    for name, amount in zip("abc", amounts):
        cluster.environment[name]["ORDERS_HOST_AMOUNT"] = amount
    return cluster


def finds(cluster, text, *command):
    status, out, _ = ctl(cluster, *command)
    assert status == 1 and text in out, "%s gave %d, %r: expected %r" % (command, status, out, text)


def restores_from_quarantine(cluster):
    """Node c is stopped and quarantined."""

    def restore(target, *sources):
        status, out, err = ctl(cluster, "restore", *sources, os.path.join(cluster.dir, target))
        assert status == 0, out + err
        return out + err

    assert "is from a quarantined replica" in restore("alone", cluster.data("c")), "restore warns"
    restore("chosen", max(glob.glob(cluster.data("c") + "/replica/*.snapshot")))
    output = restore("both", "--past-gaps", cluster.data("c"), cluster.data("b") + ".early")
    assert "quarantined" not in output, "restore prefers the older snapshot of another replica: " + output


def test_a_replica_that_differs_is_quarantined_and_can_be_repaired():
    with cluster_with("007", '[replica]\nsnapshot-after = "64KiB"\ncompare-interval = "1ms"\n') as cluster:
        cluster.wait_for_service()
        change(cluster, "move-leader", "c")
        assert "all replicas have the same state" in change(cluster, "compare-states"), "equal states are reported"
        cluster.kill("b")
        shutil.copytree(cluster.data("b"), cluster.data("b") + ".early")
        cluster.start("b")
        client = cluster.client("a")
        client("ORDER.LOCAL")
        assert totals(cluster) == [0, 0, 7], "the replicas differ"
        wait_until(
            lambda: client("SET", "filler", "x" * 40000) and "replica-quarantined" in cluster.problems(),
            "a routine comparison notices the difference",
        )
        # Node a reports a dispute with c until the digest of b arrives.
        wait_until(lambda: list(cluster.problems()) == ["replica-quarantined"], "status has one problem")
        assert ctl(cluster, "status")[0] == 1, "status fails"
        assert totals(cluster) == [0, 0, 0], "the clients of c get the majority's replies"
        finds(cluster, "node c is quarantined", "compare-states")
        refused(cluster, "quarantined", "--node=c", "backup", os.path.join(cluster.dir, "backup"))

        cluster.kill("c")
        finds(cluster, "is quarantined", "verify", cluster.data("c"))
        finds(cluster, "node c does not answer", "compare-states")
        restores_from_quarantine(cluster)
        cluster.environment["c"]["ORDERS_HOST_AMOUNT"] = "0"
        for path in glob.glob(cluster.data("c") + "/replica/*.snapshot"):
            shutil.move(path, cluster.dir)
        cluster.start("c")
        wait_until(lambda: ctl(cluster, "compare-states")[0] == 0, "the repaired replica has the same state", limit=60)
        cluster.kill("c")
        cluster.start("c")
        wait_until(lambda: not cluster.problems(), "the quarantine does not return")


def test_a_backup_chooses_the_state_if_all_replicas_differ():
    with cluster_with("123") as cluster:
        cluster.wait_for_service()
        cluster.client("a")("ORDER.LOCAL")
        status, out, _ = ctl(cluster, "--json", "compare-states")
        assert status == 1 and len({replica["digest"] for replica in json.loads(out)["replicas"]}) == 3, out
        wait_until(lambda: list(cluster.problems()) == ["states-differ"], "status reports the difference")
        assert totals(cluster) == [1, 2, 3], "all replicas keep serving"

        backup = os.path.join(cluster.dir, "backup")
        change(cluster, "--node=b", "backup", backup)
        cluster.kill(*"abc")
        for name in "abc":
            shutil.rmtree(cluster.data(name))
        change(cluster, "restore", backup, cluster.data("a"))
        cluster.start(*"abc")
        change(cluster, "apply")
        cluster.wait_for_service()
        change(cluster, "compare-states")
        assert totals(cluster) == [2, 2, 2], "the new cluster has the chosen state"
