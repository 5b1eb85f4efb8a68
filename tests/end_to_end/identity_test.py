"""Nodes detect data directories that are wiped, replaced or incomplete, and cluster files that disagree."""

import os
import shutil
import subprocess
import sys
import time

import pytest

from cluster import BIN, Cluster, ReplyError, free_ports

ALL = ["replica", "leader", "acceptor", "gateway"]


def wait_until(condition, text, limit=15.0):
    deadline = time.monotonic() + limit
    while not condition():
        assert time.monotonic() < deadline, text
        time.sleep(0.05)


def log_of(cluster, name):
    with open(cluster.log(name), errors="replace") as f:
        return f.read()


def start_refused(cluster, name):
    """Runs a node that is expected to refuse to start. Returns its exit status and standard error."""
    done = subprocess.run([cluster.program, "--config-file=" + cluster.config, "--node=" + name, "--data-dir=" + cluster.data(name)],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=20)
    return done.returncode, done.stderr


def stop_all(cluster):
    for name in list(cluster.processes):
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name


def write_keys(cluster, node, prefix, count):
    c = cluster.client(node)
    for i in range(count):
        assert c("SET", "%s%d" % (prefix, i), i) == "OK", "a write failed"
    c.close()


def test_a_node_with_data_refuses_a_majority_of_wiped_nodes():
    with Cluster() as cluster:
        cluster.wait_for_service()
        write_keys(cluster, "a", "old", 20)
        stop_all(cluster)
        for name in "ab":
            shutil.rmtree(cluster.data(name))
        cluster.start("a", "b")
        cluster.wait_for_service(["a", "b"])
        write_keys(cluster, "a", "new", 20)
        cluster.start("c")
        for other in "ab":
            wait_until(lambda: "data directory of node '%s' was wiped or replaced" % other in cluster.refusal("c", other),
                       "node c accepts the wiped node %s" % other)
        assert "Put its original data directory back" in log_of(cluster, "c"), "the log does not explain the remedy"
        a = cluster.client("a")
        assert [a("GET", "new%d" % i) for i in range(20)] == [b"%d" % i for i in range(20)], "writes acknowledged by a and b are lost"
        assert a("GET", "old0") is None, "the old data of node c appeared at the wiped nodes"


def reports_wiped(cluster, at, of):
    """Returns whether node `at` reports that the data directory of node `of` was wiped or replaced."""
    return "data directory of node '%s' was wiped or replaced" % of in cluster.refusal(at, of)


@pytest.mark.long
def test_a_wiped_node_is_refused_until_its_directory_is_back():
    with Cluster(extra='[gateway]\nrequest-timeout = "1s"\n') as cluster:
        cluster.wait_for_service()
        for lost, other, third in ("abc", "bca", "cab"):
            # Only `lost` and `other` accept this write. A majority of the wiped node and `third` would lose it.
            cluster.kill(third)
            cluster.wait_for_service([lost, other])
            assert cluster.client(other).retry("SET", "k" + lost, "acknowledged") == "OK", "a write failed"
            cluster.kill(lost)
            cluster.kill(other)
            os.rename(cluster.data(lost), cluster.data(lost) + ".kept")
            cluster.start(lost, third)
            wait_until(lambda: reports_wiped(cluster, third, lost), "node %s accepts the wiped node %s" % (third, lost))
            wait_until(lambda: cluster.refusal(lost, third) != "", "node %s does not report why it is refused" % lost)
            for at in (lost, third):
                assert not cluster.status()[at]["connections"][third if at == lost else lost], "the wiped node is connected"
                try:
                    cluster.client(at, timeout=20)("SET", "x", "lost")
                    pytest.fail("a wiped node was part of a majority")
                except ReplyError as reply:
                    assert "no majority" in str(reply), str(reply)
            cluster.start(other)
            cluster.wait_for_service([other, third])
            wait_until(lambda: reports_wiped(cluster, other, lost), "node %s accepts the wiped node %s" % (other, lost))
            cluster.kill(lost)
            shutil.rmtree(cluster.data(lost))
            os.rename(cluster.data(lost) + ".kept", cluster.data(lost))
            cluster.start(lost)
            cluster.wait_for_service()
            assert cluster.client(lost).retry("GET", "k" + lost) == b"acknowledged", \
                "node %s lacks data although its directory is back" % lost


def test_peers_connect_to_a_repaired_node_that_has_wrong_addresses():
    """A refused node returns with its own directory but wrong peer addresses. The peers then connect to it."""
    with Cluster() as cluster:
        cluster.wait_for_service()
        for other in "bc":  # Node a would refuse a peer at an unexpected address if it had never met that peer.
            wait_until(lambda: "connected with node %s" % other in log_of(cluster, "a"), "node a does not meet %s" % other)
        cluster.kill("a")  # Normally node a opens the connections.
        os.rename(cluster.data("a"), cluster.data("a") + ".kept")
        cluster.start("a")
        for other in "bc":
            wait_until(lambda: reports_wiped(cluster, other, "a"), "node %s accepts the wiped node a" % other)
        cluster.kill("a")
        shutil.rmtree(cluster.data("a"))
        os.rename(cluster.data("a") + ".kept", cluster.data("a"))
        right = dict(cluster.address)
        cluster.address.update(zip("bc", free_ports(2)))
        wrong = os.path.join(cluster.dir, "wrong.conf")
        cluster.write_config(wrong, cluster.layout)
        cluster.address = right
        cluster.launch("a", config=wrong)
        assert cluster.processes["a"].stdout.readline().startswith("ready"), "node a does not start"
        for other in "bc":
            wait_until(lambda: "connected with node %s" % other in log_of(cluster, "a").split("cannot work with node ")[-1],
                       "node %s does not connect with a" % other, 40)
        wait_until(lambda: not any(cluster.refusal(at, of) for at, of in ("ab", "ac", "ba", "ca")), "status still reports the refusal")
        assert cluster.client("a", timeout=20).retry("SET", "k", "v") == "OK", "node a does not serve"


def test_a_node_detects_a_wiped_peer_that_it_has_never_met():
    """Nodes share the incarnations that they know, so a node detects a wiped peer that it has never met."""
    with Cluster() as cluster:
        cluster.kill("c")
        shutil.rmtree(cluster.data("c"))
        for name in "ab":
            cluster.terminate(name)
            shutil.rmtree(cluster.data(name))
        original = cluster.config
        with open(original) as f:
            text = f.read()
        unused_port = str(free_ports(1)[0])

        def start(name, other):  # Starts `name` with a wrong address for `other`.
            cluster.config = original + "." + name
            with open(cluster.config, "w") as f:
                f.write(text.replace(str(cluster.address[other]), unused_port))
            cluster.start(name)
            cluster.config = original

        cluster.start("a")
        start("b", "c")
        cluster.wait_for_service(["a", "b"])
        start("c", "b")
        cluster.wait_for_service(["c"])
        assert not cluster.status()["b"]["connections"]["c"], "b reaches c"
        cluster.kill("c")
        shutil.rmtree(cluster.data("c"))
        cluster.kill("a")
        cluster.terminate("b")
        cluster.start("b", "c")
        wait_until(lambda: reports_wiped(cluster, "b", "c"), "node b accepts the wiped node c, which only a had met before")


def test_a_gateway_only_node_may_restart_with_an_empty_directory():
    with Cluster({**{n: ALL for n in "abc"}, "g": ["gateway"]}) as cluster:
        cluster.wait_for_service()
        cluster.kill("g")
        shutil.rmtree(cluster.data("g"))
        cluster.start("g")
        cluster.wait_for_service(["g"])


def test_both_nodes_report_different_node_ids():
    with Cluster({n: ALL for n in "ab"}) as cluster:
        for name in "ab":
            cluster.kill(name)
            shutil.rmtree(cluster.data(name))
        with open(cluster.config) as f:
            text = f.read()
        for name, ids in (("a", (9, 1)), ("b", (1, 2))):
            cluster.config = "%s.%s" % (cluster.config, name)
            with open(cluster.config, "w") as f:
                f.write(text.replace('name = "a"', 'name = "a"\nid = %d' % ids[0]).replace('name = "b"', 'name = "b"\nid = %d' % ids[1]))
            cluster.start(name)
        for at, other in ("ab", "ba"):
            wait_until(lambda: "the cluster files differ" in cluster.refusal(at, other), "node %s does not report the difference" % at)


def test_an_address_that_leads_to_the_wrong_node_is_reported():
    """An address that leads to the wrong node is reported, and does not disturb the valid connection to that node."""
    with Cluster(secret="needed for a host name") as cluster:
        cluster.wait_for_service()
        cluster.kill("a")
        with open(cluster.config) as f:
            text = f.read()
        cluster.config += ".wrong"
        with open(cluster.config, "w") as f:
            f.write(text.replace("127.0.0.1:%d" % cluster.address["b"], "127.1:%d" % cluster.address["c"]))  # c's address, spelled differently
        cluster.start("a")
        wait_until(lambda: "it is node 'c'" in cluster.refusal("a", "b"), "node a does not report which node it has reached")
        cluster.wait_for_service(["a", "c"])
        time.sleep(2)  # Allow more connection attempts. They must have no effect, so there is no event to wait for.
        status = cluster.status()
        assert status["a"]["connections"]["c"] and status["c"]["connections"]["a"], "nodes a and c must stay connected"


def test_files_with_different_members_define_different_clusters():
    """Cluster files with different members define different clusters, even if the name is the same."""
    five = {n: ALL for n in "abcde"}
    cluster = Cluster(five)
    try:
        with open(cluster.config) as f:
            parts = f.read().split("[[node]]")
        three_file = cluster.config + ".three"
        with open(three_file, "w") as f:
            f.write("[[node]]".join([parts[0]] + list(reversed(parts[1:4]))))
        five_file, cluster.config = cluster.config, three_file
        cluster.start("a", "b")
        cluster.config = five_file
        cluster.start("c", "d", "e")
        cluster.wait_for_service(["a", "b", "c", "d", "e"])
        # Each group is a majority according to its own file. The groups must refuse each other.
        for at, other in (("c", "a"), ("c", "b")):
            wait_until(lambda: "the cluster files differ" in cluster.refusal(at, other), "nodes %s and %s connect" % (at, other))
        for at in "ac":
            wait_until(lambda: all(part in log_of(cluster, at) for part in ("(not set)", "node ")),
                       "node %s does not log the values that differ" % at)
    except BaseException:
        cluster.__exit__(*sys.exc_info())
        raise
    cluster.__exit__(None, None, None)


def names_remedy(text):
    return "bring back the missing files" in text or "put the missing file back" in text


def test_a_node_refuses_an_incomplete_directory_and_names_the_missing_part():
    with Cluster(extra='[acceptor]\nsegment-size = "64KiB"\n') as cluster:
        cluster.wait_for_service()
        c = cluster.client("a")
        for i in range(30):
            assert c("SET", "k%d" % i, "x" * 10000) == "OK", "a write failed"
        c.close()
        stop_all(cluster)
        directory = cluster.data("b")
        kept = directory + ".kept"
        os.rename(directory, kept)
        segments = sorted(n for n in os.listdir(os.path.join(kept, "acceptor")) if n.endswith(".log"))
        assert len(segments) > 3, "too few segments for this test: %s" % segments
        for what in ("acceptor", "incarnation", "nodes", "acceptor/extent", "acceptor/" + segments[0], "acceptor/" + segments[-1],
                     "acceptor/" + segments[2]):
            shutil.copytree(kept, directory)
            path = os.path.join(directory, what)
            shutil.rmtree(path) if os.path.isdir(path) else os.remove(path)
            status, text = start_refused(cluster, "b")
            assert status == 2 and what in text and names_remedy(text), "without %s: exit status %d, %s" % (what, status, text)
            shutil.rmtree(directory)
        shutil.copytree(kept, directory)  # Simulates a separate file system for the log that was reformatted.
        for name in os.listdir(os.path.join(directory, "acceptor")):
            os.remove(os.path.join(directory, "acceptor", name))
        os.mkdir(os.path.join(directory, "acceptor", "lost+found"))
        for stray in (None, "a file"):
            if stray:
                with open(os.path.join(directory, "acceptor", stray), "w"):
                    pass
            status, text = start_refused(cluster, "b")
            assert status == 2 and "acceptor" in text and names_remedy(text), "an empty log: exit status %d, %s" % (status, text)
        shutil.rmtree(directory)
        os.rename(kept, directory)
        cluster.start("a", "b", "c")
        cluster.wait_for_service()
        assert cluster.client("b")("STRLEN", "k29") == 10000, "node b lacks data although its directory is complete"


def test_synod_dev_detects_a_wiped_directory():
    """synod-dev also detects a wiped directory, although its nodes use no network."""
    cluster = Cluster()
    try:
        directory = os.path.join(cluster.dir, "dev")
        args = [os.path.join(BIN, "synod-dev"), "--config-file=" + cluster.config, "--data-dir=" + directory]
        for emptied in (None, "b"):
            if emptied:
                shutil.rmtree(os.path.join(directory, emptied))
            dev = subprocess.Popen(args, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            if not emptied:
                assert "Synod" in dev.stdout.readline(), "synod-dev does not start"
                cluster.wait_for_service()
                dev.terminate()
            _, text = dev.communicate(timeout=20)
            assert dev.returncode == (2 if emptied else 0), "exit status %d: %s" % (dev.returncode, text)
        assert "data directory of node 'b' was wiped or replaced" in text, text
    finally:
        cluster.__exit__(None, None, None)
