"""Nodes know their memory limit. A file mounted over /proc/meminfo imitates the limit, so nothing enforces it."""

import itertools
import os
import subprocess

import pytest

from cluster import BIN, EVERY_ROLE, LONG_TIMEOUT, Client, Cluster, free_ports, wait_until
from monitoring import get

REFUSAL = "the memory limit of this node allows at most"


@pytest.fixture
def set_limit(mounts, scratch):
    with open(scratch + "/meminfo", "wb") as file:
        subprocess.run(["mount", "--bind", file.name, "/proc/meminfo"], check=True)
        yield lambda mebibytes: os.pwrite(file.fileno(), b"MemTotal: %12d kB\n" % (mebibytes << 10), 0)


def replies(client, *lines):
    return [str(reply) for reply in client.pipeline([line.split() for line in lines])]


def test_a_node_warns_refuses_and_reports_but_stays_ready(set_limit, serving):
    set_limit(500)
    layout = {"a": EVERY_ROLE, "g": ["gateway"], "w": ["acceptor"]}
    options = LONG_TIMEOUT + '[state-machine]\nscript-memory = "64MiB"\nstore-limit = "4GiB"\n'
    cluster = serving(Cluster(layout, options, has_http=True))
    assert cluster.logged("a", "maxmemory is 4096 MiB, but the memory limit of 500 MiB allows only 250 MiB") == 1
    assert [cluster.logged(name, "the kernel may kill") for name in "agw"] == [1, 0, 0]

    client = cluster.client("a")
    expected = {
        "maxmemory 5gb": REFUSAL,
        "maxmemory 4gb": "OK",
        "maxmemory 2gb": "OK",
        "MaxMemory 3GB": REFUSAL,
        "maxmemory 0": "0 is refused",
        "maxmemory x": "a memory value",
        "maxmemory 1mb": "OK",
        "maxmemory 250mb": "OK",
        "maxmemory 251mb": REFUSAL,
        "timeout 0 maxmemory 5gb": "the only parameter",
        "synod-script-memory 76mb": REFUSAL,
        "synod-script-memory 75mb": "OK",
    }
    for (setting, part), reply in zip(expected.items(), replies(client, *["CONFIG SET " + each for each in expected])):
        assert part in reply, setting
    assert replies(client, "MULTI", "CONFIG SET maxmemory 1gb", "EXEC")[2].startswith("EXECABORT")
    assert replies(client, "MULTI", "CONFIG SET maxmemory 100mb", "EXEC")[2] == "['OK']"
    assert replies(client, "EVAL redis.call('config','set','maxmemory','1gb') 0")[0].startswith("ERR")
    assert client("CONFIG", "GET", "maxmemory")[1] == b"%d" % (100 << 20)

    def refuses_for_peer():
        queued = replies(cluster.client("g"), "MULTI", "CONFIG SET maxmemory 251mb", "DISCARD")[1]  # This changes nothing.
        return "the memory limit of node a allows at most" in queued

    wait_until(refuses_for_peer, "a node without a replica checks the memory of the connected ones")

    client("SETRANGE", "large", 2 << 20, "x")
    set_limit(4)
    texts = [
        problem["text"] for node in cluster.status().values() for problem in node["problems"] if problem["code"] == "memory-low"
    ]
    for part in ["MiB of data", "the process of node g", "the process of node w"]:
        assert any(part in text for text in texts), texts
    wait_until(lambda: get(cluster.http["a"], "/readyz?write")[0] == 200, "the node is ready")
    set_limit(100_000)
    assert "memory-low" not in cluster.problems()


def test_the_replicas_of_one_process_share_its_limit(set_limit):
    set_limit(300)
    port = free_ports(3)[0]
    dev = subprocess.Popen(
        [BIN + "/synod-dev", "--resp-port=%d" % port], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    assert "may kill" not in "".join(itertools.takewhile(lambda line: "Ctrl-C" not in line, dev.stdout))
    client = Client(port)
    assert client.retry("CONFIG", "GET", "maxmemory")[1] == b"%d" % (25 << 20)
    assert "%s %d" % (REFUSAL, 50 << 20) in replies(client, "CONFIG SET maxmemory 51mb")[0]
