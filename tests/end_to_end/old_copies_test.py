"""A node that starts with an older copy of its data directory logs the reason and exits. Clones never meet the real cluster."""

import os
import shutil
import signal
import subprocess
import sys
import time

from cluster import EVERY_ROLE, Cluster, free_ports, wait_until
from members import change

EXTRA = '[gateway]\nrequest-timeout = "2s"\n'


def write(cluster, node):
    cluster.wait_for_service([node])  # A node that was stopped for over a second first disconnects its writers.
    client = cluster.client(node)
    for i in range(20):
        assert client.retry("SET", "key:%d" % i, time.monotonic_ns()) == "OK", "a write failed"
    client.close()


def check_exits_as_old_copy(process, log):
    assert process.wait(30) == 1, "exit status %s" % process.returncode
    process.stdout.close()
    with open(log) as f:
        text = f.read()
    assert "is an older copy" in text and "Start the node again" in text, text


def roll_back(cluster, copy):
    """Starts node c from the copy, together with node a, and expects c to exit. Then restores its current directory."""
    for name in list(cluster.processes):
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name
    later = cluster.data("c") + ".later"
    os.rename(cluster.data("c"), later)
    os.rename(copy, cluster.data("c"))
    cluster.launch("c")
    cluster.launch("a")
    check_exits_as_old_copy(cluster.processes.pop("c"), cluster.log("c"))
    shutil.rmtree(cluster.data("c"))
    os.rename(later, cluster.data("c"))
    cluster.start("b", "c")
    cluster.wait_for_service(["b", "c"])


def copy_between_starts(cluster):
    cluster.terminate("c")
    copy = os.path.join(cluster.dir, "copy")
    shutil.copytree(cluster.data("c"), copy)
    connections = cluster.logged("a", "connected with node c")
    cluster.start("c")
    cluster.wait_for_service(["c"])
    # Only node a runs later, so it must know of this start.
    wait_until(lambda: cluster.logged("a", "connected with node c") > connections, "node a connects with node c", 60)
    return copy


def test_an_older_copy_of_a_stopped_node_exits():
    with Cluster(extra=EXTRA) as cluster:
        cluster.wait_for_service()
        copy = copy_between_starts(cluster)
        write(cluster, "a")
        roll_back(cluster, copy)


def test_an_older_copy_of_a_running_node_exits():
    """The copy is taken while the node runs, like a snapshot of a virtual machine."""
    with Cluster(extra=EXTRA) as cluster:
        cluster.wait_for_service()
        copy = os.path.join(cluster.dir, "copy")
        cluster.signal("c", signal.SIGSTOP)
        shutil.copytree(cluster.data("c"), copy)
        cluster.signal("c", signal.SIGCONT)
        write(cluster, "c")
        wait_until(lambda: cluster.status()["c"]["roles"]["acceptor"]["durable record"] > 20, "node c has logged the writes")
        time.sleep(3)  # The other nodes record c's log position every second. No event shows that they have done so.
        roll_back(cluster, copy)


def test_a_copy_on_another_host_exits_and_the_original_continues():
    """A second process starts from a copy of a running node's directory. The copy exits and the original continues."""
    with Cluster(extra=EXTRA) as cluster:
        cluster.wait_for_service()
        copy = copy_between_starts(cluster)
        copy_config = os.path.join(cluster.dir, "there.conf")
        original_ports = dict(cluster.address), dict(cluster.resp)
        cluster.address["c"], cluster.resp["c"] = free_ports(2)
        cluster.write_config(copy_config, cluster.layout)
        cluster.address, cluster.resp = original_ports
        log = os.path.join(cluster.dir, "copy.log")
        with open(log, "w") as log_file:
            second = subprocess.Popen(
                [cluster.program, "--config-file=" + copy_config, "--node=c", "--data-dir=" + copy],
                stdout=subprocess.PIPE,
                stderr=log_file,
            )
        check_exits_as_old_copy(second, log)
        assert cluster.processes["c"].poll() is None, "the original node has exited"
        cluster.kill("b")
        cluster.wait_for_service(["a", "c"])


def test_a_staging_clone_never_contacts_the_real_cluster():
    """Copies of all directories start at other addresses, while the real cluster is idle and while it is busy."""
    with Cluster(extra=EXTRA) as real:
        real.wait_for_service()
        write(real, "a")
        for is_busy in (False, True):
            staging = Cluster({name: EVERY_ROLE for name in "abc"}, extra=EXTRA)
            try:
                for name in "abc":
                    real.signal(name, signal.SIGSTOP)
                for name in "abc":
                    shutil.copytree(real.data(name), staging.data(name))
                    real.signal(name, signal.SIGCONT)
                if is_busy:
                    write(real, "a")
                staging.start("a", "b")
                wait_until(lambda: all(staging.logged(name, "peer=c") for name in "ab"), "staging has looked for c")
                staging.start("c")
                assert staging.client("a").retry("FLUSHALL") == "OK", "staging does not serve"
                staging.wait_for_service()
                assert {node["address"] for node in staging.status().values()} == {
                    "127.0.0.1:%d" % x for x in staging.address.values()
                }, "synod-ctl ignores the addresses of its cluster file"
                assert all(real.client(name)("EXISTS", "key:19") == 1 for name in "abc"), "the real cluster has lost data"
                assert not any(real.logged(name, "cannot work with") for name in "abc"), "staging has contacted the real cluster"
            finally:
                staging.__exit__(*sys.exc_info())


def test_a_clone_of_a_stopped_node_is_refused():
    """A copy at another address is refused, and the real node can return."""
    with Cluster(extra=EXTRA) as cluster:
        cluster.wait_for_service()
        cluster.terminate("a")
        shutil.copytree(cluster.data("a"), cluster.data("a") + ".real")
        real_port, cluster.address["a"] = cluster.address["a"], free_ports(1)[0]
        cluster.write_config(cluster.config + ".clone", cluster.layout)
        cluster.address["a"] = real_port
        cluster.launch("a", config=cluster.config + ".clone")
        for name in "bc":
            wait_until(lambda: "claims to be node 'a'" in cluster.refusal(name, "a"), "node %s refuses the clone" % name)
        cluster.kill("a")
        shutil.rmtree(cluster.data("a"))
        os.rename(cluster.data("a") + ".real", cluster.data("a"))
        cluster.start("a")
        cluster.wait_for_service()


def test_a_copy_from_before_the_growth_stays_stopped():
    with Cluster(layout={"a": EVERY_ROLE}) as cluster:
        write(cluster, "a")
        assert cluster.terminate("a") == 0
        copy, alone = cluster.dir + "/copy", cluster.dir + "/alone.conf"
        shutil.copytree(cluster.data("a"), copy)
        shutil.copy(cluster.config, alone)
        cluster.start("a")
        for name in "bc":
            cluster.layout[name] = EVERY_ROLE
            cluster.address[name], cluster.resp[name] = free_ports(2)
        cluster.write_config(cluster.config, cluster.layout)
        cluster.start("b", "c")
        change(cluster, "apply")
        write(cluster, "b")
        cluster.kill("a")
        shutil.rmtree(cluster.data("a"))
        os.rename(copy, cluster.data("a"))
        cluster.launch("a", config=alone)
        assert cluster.processes["a"].wait(30) == 2
        write(cluster, "b")
        cluster.kill(*"abc")
        cluster.launch("a", config=alone)
        assert cluster.processes["a"].wait(30) == 2
        assert cluster.logged("a", "delete the file " + cluster.data("a") + "/second-cluster") == 2
