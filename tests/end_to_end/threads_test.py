"""Keeps all threads of a node busy at once: sockets, disk, links and roles.

Meant for the thread sanitizer, whose reports fail the test, but runs in every build."""

import glob
import os
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import BIN, Client, Cluster, ReplyError, free_ports, wait_until
from groups import Groups, ask
from ledgers import Ledger, Transfers, numbers

SECONDS = 4
SUPPRESSIONS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tools/thread-suppressions.txt")

pytestmark = pytest.mark.sanitized


def load(port, clients, pipeline, seconds=SECONDS):
    """Runs redis-benchmark against one gateway for `seconds`."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        try:
            subprocess.run(
                [
                    "redis-benchmark",
                    "-p",
                    str(port),
                    "-t",
                    "set,get,incr",
                    "-c",
                    str(clients),
                    "-P",
                    str(pipeline),
                    "-n",
                    "2000",
                    "-r",
                    "1000",
                    "-d",
                    "64",
                    "-q",
                ],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                timeout=deadline + 5 - time.monotonic(),
            )
        except subprocess.TimeoutExpired:
            pass  # redis-benchmark hangs if the node has stopped.


def abort_connections(port, seconds=SECONDS):
    """Opens connections and closes them in the middle of a command or of a reply."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        c = Client(port, timeout=60)
        c.sock.sendall(b"*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGE")
        c.close()
        c = Client(port, timeout=60)
        c.pipeline([["WATCH", "key"], ["MULTI"], ["SET", "key", "v" * 100000], ["EXEC"]])
        c.send(["GET", "key"])
        c.close()


def start_threads(*calls):
    """Returns one future for each call. Its `result()` waits for the thread and raises the thread's exception."""
    pool = ThreadPoolExecutor(len(calls))
    threads = [pool.submit(*call) for call in calls]
    pool.shutdown(wait=False)
    return threads


def poll_status(cluster, seconds=SECONDS):
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        cluster.status()


@pytest.fixture(autouse=True)
def no_sanitizer_reports(monkeypatch, scratch):
    options = "log_path=%s/report:suppressions=%s:history_size=4:second_deadlock_stack=1" % (scratch, SUPPRESSIONS)
    monkeypatch.setenv("TSAN_OPTIONS", options, prepend=":")
    yield
    if reports := [open(path, errors="replace").read()[:20000] for path in sorted(glob.glob(scratch + "/*"))]:
        pytest.fail("the thread sanitizer reports:\n" + "\n".join(reports))


@pytest.mark.long
def test_nodes_have_no_data_race_under_load_and_faults():
    with Cluster() as cluster:
        cluster.wait_for_service(limit=60)
        ports = cluster.resp
        threads = start_threads(
            (load, ports["a"], 20, 1), (load, ports["b"], 20, 16), (abort_connections, ports["c"]), (poll_status, cluster)
        )
        for t in threads:
            t.result()
        # Break and restore links under load: suspend and resume one node, kill and restart another.
        threads = start_threads((load, ports["a"], 10, 4, 2 * SECONDS))
        cluster.signal("b", signal.SIGSTOP)
        time.sleep(SECONDS + 1)  # Long enough for the other nodes to time out.
        cluster.signal("b", signal.SIGCONT)
        cluster.kill("c")
        cluster.start("c")
        for t in threads:
            t.result()
        cluster.wait_for_service(limit=60)
        threads = start_threads((load, ports["a"], 10, 4, 2))
        for name in "cba":
            assert cluster.terminate(name, limit=60) == 0, "node %s did not stop cleanly under load" % name
        for t in threads:
            t.result()


@pytest.mark.long
def test_the_worker_of_a_database_has_no_data_race():
    with Ledger('[replica]\nsnapshot-after = "64KiB"\n[acceptor]\nsegment-size = "64KiB"\n') as cluster:
        cluster.wait_for_service(limit=60)
        cluster.open_accounts()
        cluster.fill(10)
        transfers = Transfers(cluster, 8)
        slow_queries = [(cluster.number, "b", numbers(500_000) + "SELECT count(*) FROM n")] * 3
        for t in start_threads((poll_status, cluster), *slow_queries):
            t.result()
        assert cluster.replica("b")["parallel queries"] >= 3
        with pytest.raises(ReplyError, match="^INTERRUPTED"):
            cluster.sql("a", numbers(-1) + "SELECT max(i) FROM n")
        cluster.kill("c")
        shutil.rmtree(cluster.data("c"))
        cluster.launch("c")
        wait_until(lambda: cluster.ctl("status").returncode == 0, "c has healed", 120)
        cluster.must("compare-states")
        assert transfers.stop()["acknowledged"] > 0
        client = cluster.client("a")  # The node drops the query of a closed connection.
        client.send(["TEXT", numbers(-1) + "SELECT max('x' || i) FROM n"])  # The stop waits for the worker.
        wait_until(lambda: cluster.replica("a")["slow queries"] > 0, "the query runs", 60)
        for name in "abc":
            assert cluster.terminate(name, limit=60) == 0, "node %s did not stop cleanly" % name


def test_the_groups_of_a_process_have_no_data_race(start):
    cluster = start(Groups(2, "abcd"))
    cluster.await_health()
    client = cluster.connect(start)
    ask(client, "start 4 100 0")
    cluster.ask("d", "start 4 100 0")
    cluster.place(d=[0])
    cluster.must("--group=1", "remove-node", "d")
    wait_until(lambda: cluster.ask("d", "status")["groups"] == [0], "group 1 has left", 60)
    assert cluster.ask("d", "stop")["wrong"] == ask(client, "stop")["wrong"] == 0
    for name in "abcd":
        assert cluster.terminate(name, limit=60) == 0, "node %s did not stop cleanly" % name


def test_synod_dev_has_no_data_race_under_load():
    port = free_ports(4)[1]  # The web UI uses the port before this one.
    dev = subprocess.Popen([os.path.join(BIN, "synod-dev"), "--resp-port=%d" % port], stdout=subprocess.PIPE, text=True)
    try:
        for line in dev.stdout:
            if line.startswith("Ctrl-C"):
                break
        while isinstance(Client(port, timeout=60).pipeline([["SET", "waits", "1"]])[0], Exception):
            time.sleep(0.05)  # The first election is in progress.
        for t in start_threads((load, port, 20, 1), (load, port + 1, 20, 16), (abort_connections, port + 2)):
            t.result()
    finally:
        dev.terminate()
        assert dev.wait(60) == 0, "synod-dev did not stop cleanly"
