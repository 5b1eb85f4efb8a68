"""The steps of the tutorial "Experimenting with Paxos". The script `installed` builds its project in $EXPERIMENTS."""

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import time

import pytest

from cluster import BIN, EVERY_ROLE, Client, Cluster, wait_until
from monitoring import get
from readme_test import EXPERIMENTS, blocks, sections

PROJECT = pathlib.Path(os.environ["EXPERIMENTS"])
PROGRAM = str(PROJECT / "build/experiments")
_, MONITOR, SLOW, SECRETIVE, ONE_VALUE, RELAY = blocks(EXPERIMENTS, *sections(EXPERIMENTS))


def simulate(command):
    done = subprocess.run(shlex.split(command), cwd=PROJECT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout


def start_dev(command, directory):
    """Returns the path of the log, when all nodes serve."""
    with open(directory / "log", "w") as log:
        subprocess.Popen(shlex.split(command), cwd=PROJECT, stdout=log, stderr=log)
    wait_until(lambda: get(7100, "/readyz?write")[0] == 200, "all nodes are ready", 60)
    return directory / "log"


def test_the_monitor_logs_the_votes_of_all_nodes(tmp_path):
    log = start_dev(MONITOR, tmp_path)
    Client(7101)("SET", "k", "v")
    wait_until(lambda: set(re.findall(r"monitor: (.) voted ballot=\d[abc] ", log.read_text())) == set("abc"), "three voters")


def test_the_monitor_follows_an_election_on_other_hosts(serving):
    cluster = serving(on_nodes({**dict.fromkeys("abc", EVERY_ROLE + ["reporter"]), "d": ["monitor"]}))
    first = cluster.leader()
    wait_until(lambda: cluster.wait_for_service() and all(cluster.logged("d", x + " voted") for x in "abc"), "three voters", 60)
    cluster.kill(first)
    second = cluster.leader()
    for text in second + " promised", second + " adopted", "the leader is " + second:
        wait_until(lambda: cluster.logged("d", "monitor: " + text), text, 60)


def on_nodes(layout, **options):
    cluster = Cluster(layout, program=PROGRAM, **options)
    cluster.node_command = lambda *args: [PROGRAM, "node", *Cluster.node_command(cluster, *args)[1:]]
    return cluster


@pytest.mark.parametrize("command", [SLOW, SLOW.replace("slow.conf", "relay.conf")], ids=["slow", "relay"])
def test_a_development_cluster_serves_through_interceptors(command, tmp_path):
    start_dev(command, tmp_path)
    assert Client(7101)("SET", "k", "v" * 100_000) == "OK" and Client(7103)("STRLEN", "k") == 100_000
    assert re.search(r"synod_(slow_messages_passed|relay_messages_relayed)_total\S* [1-9]", get(7100, "/metrics")[1])


def test_a_write_waits_for_a_slow_acceptor_that_the_majority_needs(serving):
    cluster = serving(on_nodes({"a": EVERY_ROLE, "b": EVERY_ROLE, "c": EVERY_ROLE + ["slow"]}, extra='[slow]\ndelay = "150ms"'))
    cluster.kill("b")
    cluster.wait_for_service("a")
    start = time.monotonic()
    assert cluster.client("a")("INCR", "n") == 1 and time.monotonic() - start >= 0.15


def test_ok_to_stop_does_not_rely_on_a_node_whose_interceptor_blocks(serving):
    cluster = serving(on_nodes({"a": EVERY_ROLE, "b": EVERY_ROLE, "c": EVERY_ROLE + ["slow"]}, extra='[slow]\ndelay = "1h"'))
    wait_until(lambda: cluster.wait_for_service() and "interceptor-blocks" in cluster.causes(), "status names the role", 60)
    command = [BIN + "/synod-ctl", "--config-file=" + cluster.config, "ok-to-stop", "b"]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == 1 and "node c has the role slow, which blocks" in done.stdout, done.stdout


def test_a_hidden_pvalue_breaks_c2():
    status, output = simulate(SECRETIVE)
    assert status == 1 and "C2" in output and '"forged":true' in (PROJECT / "secretive.html").read_text(), output


@pytest.mark.parametrize("name, invariant", [("secretive", "C2"), ("disloyal", "A3|R1"), ("confused", "A4|R1")])
def test_each_forgery_is_convicted_within_20_seeds(name, invariant):
    status, output = simulate("build/experiments sim %s --seed=1 --runs=20" % name)
    assert status == 1 and re.search("BROKEN: (%s)" % invariant, output) and "experiments sim %s --seed=" % name in output, output


@pytest.mark.parametrize("name", ["relay", "neutral", "lossy", "slow", "monitor"])
def test_an_honest_role_breaks_nothing(name):
    status, output = simulate(RELAY.replace("relay", name))
    assert status == 0, output


@pytest.mark.parametrize("sizes, intersect", [("2 2", True), ("3 1", True), ("1 3", True), ("1 2", False), ("2 1", False)])
def test_one_value_is_chosen_only_if_the_quorums_intersect(sizes, intersect):
    status, output = simulate(ONE_VALUE.replace("2 2", sizes))
    assert (status, "two values are chosen" in output) == ((0, False) if intersect else (1, True)), output


def test_one_value_is_chosen_in_one_process(tmp_path):
    log = start_dev(MONITOR.replace("monitor.conf", "one-value.conf"), tmp_path)
    wait_until(lambda: log.read_text().count(" is chosen") >= 3, "each proposer learns the value", 60)
    assert len(set(re.findall("the value (.) is chosen", log.read_text()))) == 1


def test_one_value_stays_chosen_when_all_nodes_are_killed(start):
    cluster = start(on_nodes(dict.fromkeys("abc", EVERY_ROLE + ["voter", "proposer"])))
    wait_until(lambda: all(cluster.logged(name, " is chosen") for name in "abc"), "each proposer learns the value", 60)
    [value] = [name for name in "abc" if cluster.logged("a", "the value %s is chosen" % name)]
    others = set("abc") - {value}
    cluster.kill(*"abc")
    cluster.start(*others)
    wait_until(lambda: all(cluster.logged(name, "the value %s is" % value) == 2 for name in others), "the same value again", 60)


def test_a_removed_role_needs_no_directory_and_verify_finds_a_destroyed_value(serving):
    cluster = serving(on_nodes(dict.fromkeys("abc", EVERY_ROLE + ["voter"])))
    cluster.client("a").retry("SET", "k", "kept")
    cluster.kill(*"abc")
    value = pathlib.Path(cluster.data("a"), "voter/memory")
    value.write_bytes(bytes(value.stat().st_size))
    found = subprocess.run([BIN + "/synod-ctl", "verify", cluster.data("a")], capture_output=True, text=True)
    assert found.returncode == 1 and "PROBLEM: voter: " in found.stdout

    cluster.layout = dict.fromkeys("abc", EVERY_ROLE)
    cluster.write_config(cluster.config, cluster.layout)
    for name in "abc":
        shutil.rmtree(cluster.data(name) + "/voter")
    cluster.start(*"abc")
    assert cluster.client("c").retry("GET", "k") == b"kept"


def test_a_wrong_option_of_a_simulated_role_gets_one_line():
    status, output = simulate("build/experiments sim one-value 0 2 --runs=20")
    assert status == 2 and len(output.splitlines()) == 1 and "promises" in output
