"""Nodes detect data directories that are wiped, replaced or incomplete, and wrong addresses."""

import glob
import os
import shutil
import subprocess
import time

import pytest

from cluster import BIN, Cluster, ReplyError, free_ports

ALL = ["replica", "leader", "acceptor", "gateway"]
NO_HEALING = "self-healing = false\n"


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
    done = subprocess.run(
        [cluster.program, "--config-file=" + cluster.config, "--node=" + name, "--data-dir=" + cluster.data(name)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        timeout=20,
    )
    return done.returncode, done.stderr


def stop_all(cluster):
    for name in list(cluster.processes):
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name


@pytest.mark.long
def test_without_healing_a_wiped_node_does_not_vote_until_its_directory_is_back():
    with Cluster(top=NO_HEALING, extra='[gateway]\nrequest-timeout = "1s"\n') as cluster:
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
            wait_until(lambda: "data-lost" in cluster.problems(), "status does not report the wiped node", 60)
            for at in (lost, third):
                try:
                    cluster.client(at, timeout=20)("SET", "x", "lost")
                    pytest.fail("a wiped node was part of a majority")
                except ReplyError as reply:
                    assert "no majority" in str(reply), str(reply)
            cluster.start(other)
            cluster.wait_for_service([other, third])
            cluster.kill(lost)
            shutil.rmtree(cluster.data(lost))
            os.rename(cluster.data(lost) + ".kept", cluster.data(lost))
            cluster.start(lost)
            cluster.wait_for_service()
            assert cluster.client(lost).retry("GET", "k" + lost) == b"acknowledged", (
                "node %s lacks data although its directory is back" % lost
            )


def test_a_node_with_wrong_addresses_in_its_file_uses_the_stored_ones(cluster):
    cluster.kill("a")
    cluster.address.update(zip("bc", free_ports(2)))
    cluster.write_config(cluster.config, cluster.layout)
    cluster.start("a")
    cluster.wait_for_service()


def test_a_gateway_only_node_may_restart_with_an_empty_directory():
    with Cluster({**{n: ALL for n in "abc"}, "g": ["gateway"]}) as cluster:
        cluster.wait_for_service()
        cluster.kill("g")
        shutil.rmtree(cluster.data("g"))
        cluster.start("g")
        cluster.wait_for_service(["g"])


def test_an_address_that_leads_to_the_wrong_node_is_reported():
    """An address that leads to the wrong node is reported, and does not disturb the valid connection to that node."""
    with Cluster(secret="0123456789abcdef") as cluster:  # A host name needs a secret.
        cluster.wait_for_service()
        cluster.kill("a")
        with open(cluster.config) as f:
            text = f.read()
        cluster.config += ".wrong"
        with open(cluster.config, "w") as f:
            f.write(
                text.replace("127.0.0.1:%d" % cluster.address["b"], "127.1:%d" % cluster.address["c"])
            )  # c's address, spelled differently
        cluster.start("a")
        wait_until(lambda: "node b is at 127.1:" in log_of(cluster, "a"), "node a does not report the address")
        cluster.wait_for_service(["a", "c"])
        time.sleep(2)  # Allow more connection attempts. They must have no effect, so there is no event to wait for.
        status = cluster.status()
        assert status["a"]["connections"]["c"] and status["c"]["connections"]["a"], "nodes a and c must stay connected"


def names_remedy(text):
    return "Put the latest data directory back" in text


def test_without_healing_a_node_refuses_an_incomplete_directory_and_names_the_missing_part():
    with Cluster(top=NO_HEALING, extra='[acceptor]\nsegment-size = "64KiB"\n') as cluster:
        cluster.wait_for_service()
        c = cluster.client("a")
        for i in range(30):
            assert c("SET", "k%d" % i, "x" * 10000) == "OK", "a write failed"
        # The acceptor of node b may lag, or may have connected late.
        wait_until(
            lambda: c.retry("SET", "more", "x" * 10000) and len(glob.glob(cluster.data("b") + "/acceptor/*.log")) > 3,
            "node b has too few segments",
            60,
        )
        c.close()
        stop_all(cluster)
        directory = cluster.data("b")
        kept = directory + ".kept"
        os.rename(directory, kept)
        segments = sorted(n for n in os.listdir(os.path.join(kept, "acceptor")) if n.endswith(".log"))
        assert len(segments) > 3, "too few segments for this test: %s" % segments
        for what in (
            "acceptor",
            "incarnation",
            "nodes",
            "acceptor/extent",
            "acceptor/" + segments[0],
            "acceptor/" + segments[-1],
            "acceptor/" + segments[2],
        ):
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
        assert "/b: is new, was wiped" in text, text
    finally:
        cluster.__exit__(None, None, None)
