"""The programs of the build without the store. The stage `core` runs this file."""

import contextlib
import subprocess

import pytest

from cluster import BIN, Cluster, ReplyError, ctl, wait_until
from readme_test import EXAMPLE, ROOT, blocks, run


@pytest.mark.parametrize("program", ["counter-dev", "counter-node", "synod-ctl"])
def test_a_program_contains_neither_the_store_nor_lua(program):
    symbols = subprocess.check_output(["nm", "--demangle", BIN + "/" + program], text=True)
    assert "synod::acceptor::" in symbols
    assert not [name for name in ("synod::redis::machine", "lua_", "mpfr") if name in symbols]


def test_the_development_cluster_counts_and_has_the_web_ui():
    web_ui = """python3 -c 'import urllib.request as r; print(r.urlopen("http://127.0.0.1:7100/").read())'"""
    output = run(ROOT, *blocks(EXAMPLE, "Building without the store"), web_ui)
    counts = [line for line in output.splitlines() if line.isdigit()]  # The banner of counter-dev may come between them.
    assert counts == ["0", "5"] and "Why Paxos?" in output


def test_three_nodes_keep_the_count_when_their_leader_is_killed(start):
    cluster = Cluster(program="counter-node", state_machine="counter", secret=ctl("make-secret"))
    cluster.auto_bootstrap = False
    cluster.write_config(cluster.config, cluster.layout)
    cluster.start = lambda *names: [cluster.launch(name) for name in names]  # No node is ready before init.
    start(cluster)
    ctl("--config-file=" + cluster.config, "init")
    leader = cluster.leader()
    assert cluster.client(leader)("ADD", 5) == 5
    cluster.kill(leader)

    def has_the_count(name):
        with contextlib.suppress(OSError, ReplyError):
            return cluster.client(name)("VALUE") == 5

    wait_until(lambda: all(map(has_the_count, cluster.processes)), "the other nodes serve", 60)
    assert [cluster.client(name)("ADD", 1) for name in cluster.processes] == [6, 7]
