"""The example scheduler on three hosts under kills, pauses and partitions, and after a restore."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

import pytest

from cluster import BIN, EVERY_ROLE, Client, Cluster, Load, ReplyError, ctl, free_ports, wait_until
from hosts import HOSTS

ROLES = EVERY_ROLE + ["scheduler", "exporter", "clock-agent", "clock-monitor"]
SUBMIT = os.path.join(BIN, "submit")


def changes(data_directory):
    """Returns number, event, id and token of each complete line."""
    with open(os.path.join(data_directory, "exports/exporter/changes")) as f:
        return [(int(x[0]), x[1], int(x[2]), int(x[3])) for x in (line.split() for line in f if line.endswith("\n"))]


def last_token(hosts, name):
    return max((token for *_, token in changes(os.path.join(hosts.dir, name))), default=0)


def agents(hosts, name):
    """Returns the number of agents that the clock monitor of a node knows, or None."""
    found = re.search(r"clock_monitor_agents:(\d+)", hosts.command(name, "INFO", "synod")[0])
    return found and int(found[1])


def holder(hosts):
    """Waits for the node that holds the singleton. Returns the node and its token."""

    def active():
        text = hosts.run("a", os.path.join(BIN, "synod-ctl"), "--config-file=" + hosts.config, "--json", "status")
        return [
            (x["node"], x["roles"]["scheduler"]["singleton token"])
            for x in json.loads(text)
            if x.get("roles", {}).get("scheduler", {}).get("singleton active") == "yes"
        ]

    found = []
    wait_until(lambda: found.extend(active()) or found, "a node holds the singleton", 60)
    return found[-1]


@pytest.mark.long
def test_each_job_runs_once_under_kills_pauses_and_partitions(start_hosts):
    hosts = start_hosts("scheduler", ROLES, state_machine="jobs", extra='[scheduler]\nsingleton-ttl = "2s"\ninterval = "20ms"\n')
    load = Load()

    def schedule(name):
        while not load.stopping.wait(0.05):
            try:
                hosts.command(name, "SCHEDULE", "job", "100", limit=1)
            except subprocess.TimeoutExpired:
                pass

    def kill(name, number):
        hosts.processes[name].send_signal(number)
        assert hosts.processes[name].wait() == (0 if number == signal.SIGTERM else -number), "the exit status"

    for name in HOSTS:
        load.run(schedule, name)
    kinds = [
        (lambda x: kill(x, signal.SIGKILL), hosts.start),
        (lambda x: kill(x, signal.SIGTERM), hosts.start),
        (hosts.cut, hosts.heal),
        (lambda x: hosts.processes[x].send_signal(signal.SIGSTOP), lambda x: hosts.processes[x].send_signal(signal.SIGCONT)),
    ]
    for begin, end in kinds * 2:
        victim, token = holder(hosts)
        witness = next(name for name in HOSTS if name != victim)
        begin(victim)
        wait_until(lambda: last_token(hosts, witness) > token, "another node runs jobs", 60)
        wait_until(lambda: agents(hosts, witness) == 2, "a monitor notices the loss", 60)
        end(victim)
        wait_until(lambda: agents(hosts, witness) == 3, "the monitor notices the return", 60)
        wait_until(lambda: last_token(hosts, victim) > token, "the previous holder writes its export again", 60)
    load.stop()
    output = hosts.run("b", SUBMIT, hosts.config, "last", "200", limit=60)
    assert output.endswith("is finished"), "a client that is no member follows its job: " + output

    def logs():
        return [changes(os.path.join(hosts.dir, name)) for name in HOSTS]

    def ids(log, event):
        return sorted(x[2] for x in log if x[1] == event)

    wait_until(
        lambda: (all := logs())[0] == all[1] == all[2] and ids(all[0], "scheduled") == ids(all[0], "finished"),
        "each job has finished once, and the exports are equal",
        60,
    )
    log = logs()[0]
    tokens = [token for *_, token in log if token]
    assert [number for number, *_ in log] == list(range(1, len(log) + 1)), "each change is in the log once"
    assert tokens == sorted(tokens), "a command with a stale token was performed"
    print("scheduler: %d changes in %d tenures" % (len(log), len(set(tokens))))


@pytest.mark.long
def test_an_export_has_each_change_once_after_20_kills():
    """Node a is never killed, so its file is the reference. The others are killed just after their files have grown."""
    with Cluster(
        dict.fromkeys("abc", ROLES), program="scheduler", state_machine="jobs", extra='[scheduler]\nsingleton-ttl = "1s"\n'
    ) as cluster:
        files = {name: pathlib.Path(cluster.data(name), "exports/exporter/changes") for name in "abc"}
        load = Load()

        def schedule():
            while not load.stopping.wait(0.005):
                with contextlib.suppress(OSError, ReplyError):
                    Client(cluster.resp["a"])("SCHEDULE", "job", "0")

        subprocess.run([SUBMIT, cluster.config, "first", "0"], check=True, stdout=subprocess.DEVNULL, timeout=60)
        load.run(schedule)
        for victim in "bc" * 10:
            size = files["a"].stat().st_size
            wait_until(
                lambda: files[victim].exists() and files[victim].stat().st_size > size, "node %s has caught up" % victim, 60
            )
            size, deadline = files[victim].stat().st_size, time.monotonic() + 60
            while files[victim].stat().st_size == size:  # A pause would miss the time before the checkpoint.
                assert time.monotonic() < deadline, "the export has stopped"
            cluster.kill(victim)
            cluster.start(victim)
        load.stop()
        wait_until(lambda: len({file.read_bytes() for file in files.values()}) == 1, "the files are equal", 60)
        numbers = [number for number, *_ in changes(cluster.data("b"))]
        assert numbers == list(range(1, len(numbers) + 1))


@pytest.mark.main_use
def test_an_export_continues_after_a_restore():
    """An export may continue in a restored cluster only if the backup contains its last change. Tokens keep rising."""
    with Cluster({"a": ROLES}, program="scheduler", state_machine="jobs", extra='[scheduler]\nsingleton-ttl = "1s"\n') as cluster:

        def run_job():
            subprocess.run([SUBMIT, cluster.config, "job", "0"], check=True, stdout=subprocess.DEVNULL, timeout=60)
            wait_until(
                lambda: len(log := changes(cluster.data("a"))) > len(before) and log[-1][1] == "finished", "the job is logged"
            )
            return changes(cluster.data("a"))

        def start_restored(log):
            shutil.rmtree(cluster.data("a"))
            ctl("--config-file=" + cluster.config, "--node=a", "restore", backup, cluster.data("a"))
            shutil.copytree(os.path.join(cluster.dir, log), os.path.join(cluster.data("a"), "exports"))
            cluster.launch("a")

        backup, before = os.path.join(cluster.dir, "backup"), []
        before = run_job()
        ctl("--config-file=" + cluster.config, "backup", backup)
        shutil.copytree(os.path.join(cluster.data("a"), "exports"), os.path.join(cluster.dir, "contained"))
        assert cluster.terminate("a") == 0, "a clean stop"
        cluster.start("a")
        lost = run_job()
        shutil.copytree(os.path.join(cluster.data("a"), "exports"), os.path.join(cluster.dir, "lost"))
        cluster.kill("a")
        start_restored("lost")
        assert cluster.processes["a"].wait(60) == 1 and cluster.logged(
            "a", "belongs to another history"
        ), "the position is refused"
        start_restored("contained")
        after = run_job()
        assert after[: len(before)] == before and after[len(before)][0] == len(before) + 1, "the export continues"
        assert after[-1][3] > lost[-1][3], "the token has not risen"


@pytest.mark.main_use
def test_an_embedded_node_joins_and_receives_all_changes():
    with Cluster({"a": ROLES}, program="scheduler", state_machine="jobs") as cluster:
        cluster.layout["b"], cluster.address["b"] = [role for role in ROLES if role != "gateway"], free_ports(1)[0]
        cluster.write_config(cluster.config, cluster.layout)
        subprocess.run([SUBMIT, cluster.config, "job", "0"], check=True, stdout=subprocess.DEVNULL, timeout=60)
        cluster.launch("b")
        assert cluster.processes["b"].stdout.readline().startswith("ready"), "an embedded node joins"
        ctl("--config-file=" + cluster.config, "--node=a", "apply")
        wait_until(lambda: not cluster.problems() and len(changes(cluster.data("b"))) == 3, "the new node has all changes", 60)
