#!/usr/bin/python3
"""Most disks of a cluster are lost for good: a new one begins with what is left in the data directories of the others."""

import json
import os
import shutil
import signal
import subprocess
import sys

from cluster import BIN, Cluster, check, free_ports, wait_until

GATEWAY = '[gateway]\nrequest-timeout = "2s"\n'
# Snapshots come soon, or never.
SNAPSHOTS = GATEWAY + '[replica]\nsnapshot-after = "64KiB"\n[acceptor]\nsegment-size = "64KiB"\n'


def ctl(cluster, *args):
    """Exit status, what was printed, and what was said on standard error."""
    done = subprocess.run([os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, *args],
                          capture_output=True, text=True, timeout=90)
    return done.returncode, done.stdout, done.stderr


def files_of(directory):
    found = {}
    for place, _, names in os.walk(directory):
        for name in names:
            with open(os.path.join(place, name), "rb") as f:
                found[os.path.join(place, name)] = f.read()
    return found


def restore(cluster, node, old, *options):
    """The new directory takes the place of the node's; returns what was told."""
    new = os.path.join(cluster.dir, "new")
    before = [files_of(each) for each in old]
    status, out, said = ctl(cluster, "--json", "--node=" + node, "restore", *old, new, *options)
    check(status == 0, "restore: %s%s" % (out, said))
    check([files_of(each) for each in old] == before, "a directory that was read has changed")
    for name in cluster.layout:
        shutil.rmtree(cluster.data(name), ignore_errors=True)
    os.rename(new, cluster.data(node))
    return json.loads(out)


def write(cluster, node, prefix, count):
    client = cluster.client(node)
    for i in range(count):
        check(client("SET", "%s:%d" % (prefix, i), i) == "OK", "a write")
        client("INCR", "count")
    client.close()


def wait_for_acceptor(cluster, node):
    """Acceptors that a leader does not need get pvalues a little later."""
    last = max(each["roles"]["acceptor"]["highest slot"] for each in cluster.status().values() if "roles" in each)
    wait_until(lambda: cluster.status()[node]["roles"]["acceptor"]["highest slot"] >= last, "slot %d is accepted at %s" % (last, node))


def holds(client, prefix, count):
    missing = [i for i in range(count) if client("GET", "%s:%d" % (prefix, i)) != b"%d" % i]
    check(not missing, "of %d keys %s: %d are missing, the first one is %d" % (count, prefix, len(missing), (missing or [0])[0]))


class FirstTwo(Cluster):
    """Nodes a and c start first. Both are needed for each slot then, so node c has them all."""

    def __enter__(self):
        try:
            self.start("a", "c")
            self.wait_for_service(["a", "c"])
            self.start("b")
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self


def one_disk_is_left(extra, count):
    """The new cluster has that node alone, whatever the cluster file says, and others join it."""
    with FirstTwo(extra=extra) as cluster:
        cluster.wait_for_service()
        write(cluster, "a", "key", count)
        wait_for_acceptor(cluster, "c")
        cluster.kill("a", "b", "c")
        told = restore(cluster, "c", [cluster.data("c")])
        check(not told["gaps"], told)
        check(told["slot_out"] > 1 or "snapshot-after" not in extra, told)
        cluster.start("c")
        cluster.wait_for_service(["c"], limit=20)
        client = cluster.client("c")
        holds(client, "key", count)
        check(client("GET", "count") == b"%d" % count, "an INCR was performed twice, or not at all")
        cluster.address["d"], cluster.resp["d"] = free_ports(2)
        cluster.write_config(cluster.config, ["c", "d"])
        cluster.launch("d", "--join")
        check(cluster.processes["d"].stdout.readline().startswith("ready"), "a node joins")
        wait_until(lambda: ctl(cluster, "add-node", "d")[0] == 0, "a node is added to the new cluster", 30)
        holds(cluster.client("d"), "key", count)
        client.close()
        return told


def copy_with_gap(cluster, node, copy):
    """Copies the node's directory as it is now. Returns whether the copy has a gap; without one it is removed."""
    cluster.signal(node, signal.SIGSTOP)
    shutil.copytree(cluster.data(node), copy)
    cluster.signal(node, signal.SIGCONT)
    unused = os.path.join(cluster.dir, "unused")
    _, out, _ = ctl(cluster, "--node=" + node, "restore", copy, unused)
    shutil.rmtree(unused, ignore_errors=True)
    if "GAP" not in out:
        shutil.rmtree(copy)
    return "GAP" in out


def behind_a_gap():
    """Node c has missed slots; what it has accepted since is there all the same, and so is what comes from clients that went on."""
    with Cluster(extra=GATEWAY) as cluster:
        cluster.wait_for_service()
        write(cluster, "a", "before", 50)
        wait_for_acceptor(cluster, "c")
        kept = os.path.join(cluster.dir, "kept")
        for _ in range(10):  # A new leader decides the last slots again, and may fill the gap.
            cluster.kill("c")
            write(cluster, "a", "lost", 50)
            cluster.start("c")
            cluster.wait_for_service(["c"])
            cluster.signal("b", signal.SIGSTOP)  # So that c has to accept what follows.
            write(cluster, "a", "after", 50)
            wait_for_acceptor(cluster, "c")
            cluster.signal("b", signal.SIGCONT)
            if copy_with_gap(cluster, "c", kept):
                break
        cluster.kill("a", "b", "c")
        status, out, said = ctl(cluster, "--node=c", "restore", kept, os.path.join(cluster.dir, "new"))
        check(status == 1 and "GAP: slots" in out and "--past-gaps" in said, "a gap does not stop it: %s%s" % (out, said))
        told = restore(cluster, "c", [kept], "--past-gaps")
        cluster.start("c")
        cluster.wait_for_service(["c"], limit=20)
        client = cluster.client("c")
        holds(client, "before", 50)
        holds(client, "after", 50)
        first = told["gaps"][0]["first"]
        status, out, _ = ctl(cluster, "explain", str(first))
        check(status == 0 and "lost" in out, "explain of a lost slot: " + out)
        write(cluster, "c", "new", 1)
        client.close()
        cluster.kill("c")
        status, _, said = ctl(cluster, "--node=c", "restore", cluster.data("c"), kept, os.path.join(cluster.dir, "new"))
        check(status == 1 and "belongs to a different cluster" in said, "directories of two clusters are mixed: " + said)


def a_slot_fails():
    """The commands of one slot count as failed."""
    with Cluster(extra=GATEWAY) as cluster:
        cluster.wait_for_service()
        write(cluster, "a", "before", 5)
        # Of all nodes: the gateway of node a may use another node's replica, and its own may have performed less.
        slot = max(each["roles"]["replica"]["slot_out"] for each in cluster.status().values())
        check(cluster.client("a")("SET", "bad", "x") == "OK", "a write")
        write(cluster, "a", "after", 5)
        cluster.kill("a", "b", "c")
        all_three = [cluster.data(name) for name in "abc"]
        status, _, said = ctl(cluster, "--node=a", "restore", *all_three, os.path.join(cluster.dir, "no"), "--fail-slot=99999")
        check(status == 1 and "99999" in said, said)
        restore(cluster, "a", all_three, "--fail-slot=%d" % slot)
        cluster.start("a")
        cluster.wait_for_service(["a"], limit=20)
        status, out, _ = ctl(cluster, "explain", str(slot))
        check(status == 0 and "--fail-slot" in out, "explain of a slot that failed: " + out)
        client = cluster.client("a")
        check(client("GET", "bad") is None, "a command has an effect that counts as failed")
        holds(client, "before", 5)
        holds(client, "after", 5)
        client.close()


def refused():
    with Cluster(extra=GATEWAY) as cluster:
        cluster.wait_for_service()
        new = os.path.join(cluster.dir, "new")
        for why, status, args in (("another process uses", 1, ["--node=c", "restore", cluster.data("c"), new]),
                                  ("--node is required", 2, ["restore", cluster.data("c"), new]),
                                  ("is not empty", 1, ["--node=c", "restore", cluster.data("c"), cluster.data("b")]),
                                  ("not a data directory", 2, ["--node=c", "restore", cluster.log("c"), cluster.data("b"), new])):
            got, out, said = ctl(cluster, *args)
            check(got == status and why in said, "%s gave %d, %r: expected %r" % (" ".join(args), got, out + said, why))


one_disk_is_left(GATEWAY, 200)
one_disk_is_left(SNAPSHOTS, 2000)
print("survivors: one disk of three is left, with and without a snapshot; another node joins")
behind_a_gap()
print("survivors: with a gap")
a_slot_fails()
refused()
print("survivors: a slot counts as failed; what cannot be restored is refused")
