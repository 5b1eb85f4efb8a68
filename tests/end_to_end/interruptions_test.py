"""Commands that crash replicas, never return or allocate without end, with real processes under a supervisor."""

import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
import time

import pytest

from cluster import BIN, EVERY_ROLE, Cluster, Load, ReplyError, free_ports, wait_until
from isolation import memory_cgroup
from monitoring import get
from supervisor import Supervisor

PROGRAM = os.path.join(BIN, "breaking-node")
MACHINES = ["typed", "blocking", "database"]
IMMUNE = {"IS_IMMUNE": "1"}
MILLION = 1_000_000
CRASHED = "command_interrupted: INTERRUPTED the command has crashed on every replica, and has had no effect"


class Counters(Cluster):
    def __init__(self, machine, time_limit="4min", **options):
        extra = '[replica]\ncommand-time-limit = "%s"\n' % time_limit
        super().__init__(program="breaking-node", state_machine=machine, extra=extra, has_http=True, **options)

    def call(self, node, *command):
        with contextlib.closing(self.client(node, 60)) as client:
            return client(*command)

    def start_breaking(self, how):
        """Returns a function that waits for the outcome of the call."""
        caller = subprocess.Popen([PROGRAM, "call", self.config, self.state_machine, how], stdout=subprocess.PIPE, text=True)
        return lambda: caller.communicate(timeout=120)[0]

    def ctl(self, *args):
        return subprocess.run(
            [PROGRAM, "ctl", "--config-file=" + self.config, *args], capture_output=True, text=True, timeout=120
        )

    def must(self, *args):
        done = self.ctl(*args)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def await_health(self):
        wait_until(lambda: self.ctl("status").returncode == 0, "status is healthy", 90)

    def await_status(self, *parts):
        wait_until(lambda: all(part in self.ctl("status").stdout for part in parts), "status says %s" % (parts,), 45)

    def add_node(self, name):
        self.layout[name] = EVERY_ROLE
        self.address[name], self.resp[name] = free_ports(2)
        self.write_config(self.config, self.layout)
        self.start(name)

    def crashes(self, node):
        return self.logged(node, "the command 'break' of slot")


@pytest.fixture
def supervised(serving, start):
    def start_cluster(*args, environment={}, **options):
        cluster = Counters(*args, **options)
        cluster.environment.update(environment)
        cluster.supervisor = start(Supervisor(serving(cluster)))
        assert cluster.call("a", "ADD", 1) == 1
        return cluster

    return start_cluster


@contextlib.contextmanager
def other_writes(cluster):
    """Adds 1 again and again. Afterwards, each acknowledged write must count once, and the command that breaks must not count."""
    load, results, unknown = Load(), [1], []

    def write(node):
        while not load.stopping.wait(0.005):
            try:
                client = cluster.client(node, 60)
            except OSError:
                continue
            try:
                while not load.stopping.is_set():
                    results.append(client("ADD", 1))
            except (OSError, ReplyError):
                unknown.append(node)
            client.close()

    for node in cluster.layout:
        load.run(write, node)
    wait_until(lambda: len(results) > 20, "the other writes start")
    yield
    before = len(results)
    wait_until(lambda: len(results) > before + 20, "the other writes continue", 60)
    load.stop()
    cluster.await_health()
    totals = {cluster.call(node, "TOTAL") for node in cluster.layout}
    assert len(set(results)) == len(results) and len(totals) == 1
    assert max(results) <= min(totals) <= len(results) + len(unknown) < MILLION


@pytest.mark.parametrize("machine", MACHINES)
@pytest.mark.parametrize("how", ["segfault", "abort", "overflow", "terminate"])
def test_a_command_that_crashes_every_replica_fails(supervised, machine, how):
    cluster = supervised(machine)
    with other_writes(cluster):
        assert cluster.start_breaking(how)().startswith(CRASHED)
    for node in "abc":
        assert cluster.crashes(node) == cluster.supervisor.restarts[node] == 1
        assert cluster.logged(node, "the command 'break' has crashed on every replica, so it has failed")
        metric = 'synod_replica_last_interrupted_command_timestamp_seconds{node="%s",command="break"} ' % node
        assert metric in get(cluster.http[node], "/metrics")[1]


@pytest.mark.parametrize("machine, how", [("typed", "spin"), ("typed", "pause"), ("blocking", "spin"), ("database", "spin")])
def test_a_command_that_never_returns_fails_after_its_limit(supervised, machine, how):
    cluster = supervised(machine, "3s")
    with other_writes(cluster):
        assert "INTERRUPTED the command has exceeded its time limit on every replica" in cluster.start_breaking(how)()
    assert all(cluster.logged(node, "has run for 3000 ms (replica.command-time-limit)") == 1 for node in "abc")


@pytest.mark.parametrize("machine", MACHINES)
def test_a_command_that_throws_bad_alloc_fails(supervised, machine):
    cluster = supervised(machine)
    with other_writes(cluster):
        assert "INTERRUPTED the command has run out of memory on every replica" in cluster.start_breaking("bad-alloc")()


@pytest.mark.parametrize("machine", MACHINES)
@pytest.mark.parametrize("how", ["segfault", "kill", "other-thread"])
def test_a_command_fails_after_two_deaths_without_a_known_cause(supervised, machine, how):
    cluster = supervised(machine, environment=dict.fromkeys("abc", {"HAS_OWN_HANDLER": "1"}))
    with other_writes(cluster):
        assert cluster.start_breaking(how)().startswith(CRASHED)
    assert cluster.supervisor.restarts == dict.fromkeys("abc", 2)
    assert all(cluster.logged(node, "an earlier process has ended during a command") == 1 for node in "abc")


@pytest.mark.parametrize("machine", ["typed", "database"])
def test_a_command_that_the_kernel_kills_for_memory_fails(start, supervised, monkeypatch, machine):
    try:
        prefixes = {node: start(memory_cgroup(300 << 20)) for node in "abc"}
    except OSError as problem:
        pytest.skip("a memory limit needs a cgroup: %s" % problem)
    monkeypatch.setattr(Counters, "command_prefix", lambda _, node: prefixes[node])
    cluster = supervised(machine)
    with other_writes(cluster):
        assert cluster.start_breaking("allocate")().startswith(CRASHED)
    assert cluster.supervisor.restarts == dict.fromkeys("abc", 2)


def test_a_command_may_read_a_mapped_file_that_exceeds_the_memory(mounts, scratch, supervised):
    with open(scratch + "/meminfo", "w") as file:
        file.write("MemTotal: %d kB\n" % (400 << 10))
    subprocess.run(["mount", "--bind", file.name, "/proc/meminfo"], check=True)
    cluster = supervised("typed")
    assert cluster.start_breaking("map")() == "%d\n" % (MILLION + 1)
    assert not cluster.supervisor.restarts


def test_one_kill_of_all_nodes_fails_no_command(supervised):
    cluster = supervised("blocking")
    outcome = cluster.start_breaking("sleep")
    wait_until(lambda: all(cluster.logged(node, "the command sleeps") for node in "abc"), "all replicas run the command")
    for node in "abc":
        cluster.signal(node, signal.SIGKILL)
    assert outcome() == "%d\n" % (MILLION + 1)
    assert not any(cluster.logged(node, "is stuck") for node in "abc")


def test_a_crash_leaves_its_note_although_standard_error_is_blocked(supervised):
    cluster = supervised("typed")
    _, blocked = os.pipe()
    os.write(blocked, bytes(fcntl.fcntl(blocked, fcntl.F_GETPIPE_SZ)))
    assert cluster.terminate("c") == 0
    cluster.stderr["c"] = blocked
    cluster.start("c")
    cluster.wait_for_service()
    cluster.lose_page("c")
    crashing = cluster.processes["c"]
    assert cluster.start_breaking("segfault")().startswith(CRASHED)
    assert crashing.returncode == -signal.SIGSEGV


@pytest.mark.parametrize("machine", ["typed", "blocking"])
@pytest.mark.parametrize("function", ["begin_batch", "snapshot", "restore"])
def test_the_log_names_a_crash_outside_of_commands(serving, machine, function):
    cluster = serving(Counters(machine, layout={"a": EVERY_ROLE}))
    if function == "restore":
        cluster.must("backup", cluster.dir + "/backup")
    assert cluster.terminate("a") == 0
    cluster.environment["a"] = {"CRASHES_IN": function}
    cluster.launch("a")
    if function == "snapshot":
        cluster.wait_for_service()
        cluster.ctl("compare-states")
    assert cluster.processes["a"].wait(30) == -signal.SIGSEGV
    with open(cluster.log("a")) as log:
        assert re.search(r"the state machine's %s at slot \d+ was running at a crash with signal 11" % function, log.read())


def test_only_a_clean_stop_removes_the_page(serving):
    cluster = serving(Counters("typed", layout={"a": EVERY_ROLE}))
    cluster.kill("a")
    first = cluster.page("a")
    assert os.stat(first).st_mode & 0o777 == 0o600
    cluster.start("a")
    assert (
        [os.path.join(os.path.dirname(first), name) for name in os.listdir(os.path.dirname(first))]
        == [cluster.page("a")]
        != [first]
    )
    assert cluster.terminate("a") == 0
    assert os.listdir(os.path.dirname(first)) == []


def test_the_status_names_a_node_without_a_page(mounts, serving, monkeypatch):
    read_only = 'mount -t tmpfs -o ro none /dev/shm && exec "$@"'
    monkeypatch.delenv("RUNTIME_DIRECTORY")
    monkeypatch.setattr(Counters, "command_prefix", lambda *_: ["unshare", "--mount", "sh", "-c", read_only, "sh"])
    cluster = serving(Counters("typed", layout={"a": EVERY_ROLE}))
    assert "/dev/shm: Read-only file system" in cluster.problems()["no-shared-page"]


@pytest.mark.long
def test_a_runtime_directory_that_each_restart_deletes_is_reported_and_avoided(mounts, supervised, monkeypatch):
    subprocess.run(["mount", "-t", "tmpfs", "none", "/dev/shm"], check=True)
    like_systemd = 'export RUNTIME_DIRECTORY=/dev/shm/$0; rm -rf /dev/shm/$0; mkdir /dev/shm/$0; exec "$@"'
    monkeypatch.setattr(Counters, "command_prefix", lambda _, node: ["sh", "-c", like_systemd, node])
    cluster = supervised("typed")
    for node in "abc":
        cluster.kill(node)
        cluster.start(node)
        cluster.wait_for_service()
        assert cluster.call(node, "ADD", 0) == 1
    assert "was deleted, although the host has not restarted" in cluster.problems()["no-shared-page"]
    assert cluster.start_breaking("kill")().startswith(CRASHED)
    assert cluster.call("a", "ADD", 1) == 2
    assert cluster.terminate("a") == 0
    cluster.start("a")
    assert os.listdir("/dev/shm/a"), "a clean restart does not return to the operator's directory"


def test_a_copy_on_the_same_host_leaves_the_page_of_the_original(serving):
    cluster = serving(Counters("typed", layout={"a": EVERY_ROLE}))
    page = cluster.page("a")
    copy = Counters("typed", layout={"a": EVERY_ROLE})
    cluster.signal("a", signal.SIGSTOP)
    os.waitid(os.P_PID, cluster.processes["a"].pid, os.WSTOPPED)
    shutil.copytree(cluster.data("a"), copy.data("a"))
    with copy:
        assert copy.terminate("a") == 0
    assert os.path.exists(page)


def test_a_pause_of_all_hosts_does_not_count_towards_the_limit(supervised):
    cluster = supervised("typed", "6s")
    outcome = cluster.start_breaking("pause")
    cluster.await_status("long commands have made all others wait")
    for number in signal.SIGSTOP, signal.SIGCONT:
        for node in "abc":
            cluster.signal(node, number)
        time.sleep(7 if number == signal.SIGSTOP else 0.5)  # The claim is about this time.
    assert not any(cluster.crashes(node) for node in "abc")
    assert "time limit" in outcome()


@pytest.mark.parametrize("machine", ["typed", "database"])
def test_nodes_that_are_stopped_during_an_endless_command_can_still_fail_it(supervised, machine):
    cluster = supervised(machine)
    outcome = cluster.start_breaking("spin")
    # The third replica may lack the decision, because a blocked node sends nothing.
    wait_until(lambda: sum(cluster.logged(node, "the node exits after") for node in "abc") >= 2, "the logs name the command", 60)
    cluster.extra = cluster.extra.replace("4min", "1s")
    cluster.write_config(cluster.config, cluster.layout)
    for node in "abc":
        cluster.signal(node, signal.SIGTERM)
    assert "time limit" in outcome()
    assert cluster.call("a", "ADD", 1) == 2


@pytest.mark.parametrize("machine", MACHINES)
@pytest.mark.parametrize("immune", ["c", "bc"])
def test_a_command_that_crashes_only_some_replicas_never_fails(supervised, machine, immune):
    cluster = supervised(machine, environment=dict.fromkeys(immune, IMMUNE))
    stuck = [node for node in "abc" if node not in immune]
    assert cluster.start_breaking("segfault")() == "%d\n" % (MILLION + 1)
    wait_until(lambda: all(cluster.supervisor.restarts[node] == 2 for node in stuck), "the replicas try twice", 60)
    named = ["the replica of node %s is stuck at the command 'break'" % node for node in stuck]
    cluster.await_status(*named, "has performed it, so it cannot fail; the replica skips it by fetching a snapshot in")
    cluster.wait_for_service("c")
    assert cluster.call("c", "ADD", 1) == MILLION + 2
    cluster.await_health()
    assert [cluster.call(node, "TOTAL") for node in "abc"] == [MILLION + 2] * 3
    assert cluster.supervisor.restarts == dict.fromkeys(stuck, 2)


def test_the_time_limit_ends_when_one_peer_has_performed_the_command(supervised):
    cluster = supervised("blocking", "3s", environment={"c": IMMUNE})
    assert cluster.start_breaking("sleep")() == "%d\n" % (MILLION + 1)
    wait_until(lambda: all(cluster.logged(node, "has slept") for node in "ab"), "the slow replicas finish the command", 30)
    assert not cluster.supervisor.restarts


@pytest.mark.parametrize("machine", MACHINES)
@pytest.mark.parametrize("stop", ["terminate", "kill"])
def test_a_failure_waits_for_a_missing_replica(supervised, machine, stop):
    cluster = supervised(machine)
    getattr(cluster, stop)("c")
    outcome = cluster.start_breaking("abort")
    cluster.await_status("is stuck at the command 'break' (slot=", "node c has not reported that")
    cluster.launch("c")
    assert outcome().startswith(CRASHED)
    cluster.wait_for_service()
    assert cluster.call("c", "ADD", 1) == 2


@pytest.mark.parametrize("machine", MACHINES)
def test_a_restore_fails_a_command_for_which_a_replica_cannot_abstain(supervised, machine):
    cluster = supervised(machine)
    cluster.kill("c")
    cluster.lose_page("c")
    cluster.start_breaking("abort")
    cluster.await_status("node c has not reported that")
    cluster.launch("c")
    cluster.await_status(
        "the command cannot fail, because node c may have performed it before its host went down", "restore the cluster"
    )
    option = "--" + re.search(r"fail-slot=\d+", cluster.ctl("status").stdout)[0]
    assert "FAILS: " in restore(cluster, option, *map(cluster.data, "abc"))
    assert cluster.call("a", "ADD", 1) == 2


@pytest.mark.parametrize("machine", ["typed", "blocking"])
def test_a_restored_node_never_fails_an_acknowledged_command(supervised, machine):
    cluster = supervised(machine, environment=dict.fromkeys("abc", IMMUNE))
    assert cluster.start_breaking("bad-alloc")() == "%d\n" % (MILLION + 1)
    assert cluster.call("a", "ADD", 1) == MILLION + 2
    del cluster.environment["a"]
    restore(cluster, *map(cluster.data, "abc"), serves=False)
    cluster.await_status("the command cannot fail, because node a got past it before a restart or a restore")
    cluster.environment["a"] = IMMUNE
    assert cluster.terminate("a") == 0
    cluster.launch("a")
    cluster.wait_for_service("a")
    assert cluster.call("a", "TOTAL") == MILLION + 2


def restore(cluster, *sources, serves=True):
    """Replaces the cluster by a restored node a. Returns the report."""
    cluster.kill(*cluster.processes)
    cluster.layout = {"a": EVERY_ROLE}
    cluster.write_config(cluster.config, cluster.layout)
    report = cluster.must("restore", *sources, cluster.data("new"))
    shutil.rmtree(cluster.data("a"))
    os.rename(cluster.data("new"), cluster.data("a"))
    cluster.launch("a")
    if serves:
        cluster.wait_for_service("a")
    return report


@pytest.mark.parametrize("machine", MACHINES)
def test_nothing_runs_a_failed_command_again(supervised, machine):
    cluster = supervised(machine)
    assert cluster.start_breaking("segfault")().startswith(CRASHED)
    cluster.await_health()
    cluster.kill(*"abc")
    for node in "abc":
        shutil.copytree(cluster.data(node), cluster.data("early-" + node))
        cluster.launch(node)
    cluster.await_health()
    cluster.kill("b")
    shutil.rmtree(cluster.data("b"))
    cluster.launch("b")
    cluster.await_health()
    cluster.add_node("d")
    cluster.must("apply")
    cluster.must("compare-states")
    assert [cluster.call(node, "TOTAL") for node in "abcd"] == [1] * 4
    cluster.must("backup", cluster.dir + "/backup")
    for sources in [cluster.dir + "/backup"], [cluster.data("early-" + node) for node in "abc"]:
        restore(cluster, *sources)
        assert cluster.call("a", "ADD", 1) == 2
    assert [cluster.crashes(node) for node in "abcd"] == [1, 1, 1, 0]


def test_a_node_without_its_abstentions_does_not_take_part(supervised):
    cluster = supervised("typed")
    assert cluster.terminate("c") == 0
    os.remove(cluster.data("c") + "/replica.frontier/promises")
    assert "promises: is missing" in cluster.ctl("verify", cluster.data("c")).stdout
    cluster.launch("c")
    wait_until(lambda: cluster.logged("c", "joins with a new id"), "the node sets its data aside", 60)
    cluster.await_health()


def call_embedded(directory, how):
    if not os.path.exists(directory + "/cluster.conf"):
        Counters("typed", "1s", layout={"a": ["replica", "leader", "acceptor"]}, directory=directory)
    return subprocess.run([PROGRAM, "embedded", directory, how], capture_output=True, text=True, timeout=60)


@pytest.mark.parametrize("how, attempts", [("segfault", 2), ("bad-alloc", 2), ("kill", 3), ("spin", 1), ("pause", 1)])
def test_an_embedded_node_with_its_own_options_recovers(scratch, how, attempts):
    for _ in range(attempts):
        ended = call_embedded(scratch, how)
        assert ended.returncode != 0 and (how == "kill" or "command 'break'" in ended.stderr)
    assert call_embedded(scratch, "none").stdout == "%d\n" % MILLION


def test_a_child_that_crashes_leaves_no_note(scratch):
    assert call_embedded(scratch, "fork").stdout == "%d\n" % MILLION
    with open(scratch + "/data/replica.frontier/note", "rb") as note:
        assert not any(note.read(64))


@pytest.mark.parametrize("how", ["overflow", "bad-alloc"])
def test_a_local_cluster_names_the_command(how):
    ended = subprocess.run([PROGRAM, "local", how], capture_output=True, text=True, timeout=60)
    assert ended.returncode != 0 and "command 'break'" in ended.stderr


def test_a_development_cluster_names_the_command():
    cluster = Counters("blocking")
    dev = subprocess.Popen([PROGRAM, "dev", "--config-file=" + cluster.config], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    dev.stdout.readline()
    with pytest.raises(OSError):
        cluster.call("a", "BREAK", "abort")
    assert b"the command 'break' of slot" in dev.communicate(timeout=60)[1]
