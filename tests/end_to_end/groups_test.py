"""Groups and the preferred leader, with real processes."""

import binascii
import json
import os
import pathlib
import resource
import shutil
import signal
import subprocess

import pytest

from cluster import BIN, Cluster, free_ports, wait_until
from groups import Groups, ask
from supervisor import Supervisor


def files_of(directory):
    return {path: path.is_file() and path.read_bytes() for path in pathlib.Path(directory).rglob("*")}


def assert_exact(result):
    assert result["acknowledged"] > 0 and result["failed"] == 0 and result["wrong"] == 0, result


def test_a_single_cluster_follows_its_preferred_leader(start):
    cluster = start(Groups(1, extra='[leader]\npreferred = "c"\n'))
    cluster.await_leaders("c")
    cluster.kill("c")
    assert cluster.ask("a", "add 0") == 1
    cluster.start("c")
    cluster.await_leaders("c")
    assert "the preferred node c will lead again" in cluster.must("move-leader", "a")


def test_running_nodes_follow_an_edit_of_the_preferred_leader(start):
    cluster = start(Groups(1, extra='[leader]\npreferred = "c"\n'))
    cluster.await_leaders("c")
    assert cluster.terminate("b") == 0  # If node b has led at the start, it would pause.
    cluster.start("b")
    cluster.extra = '[leader]\npreferred = "b"\n'
    cluster.place()
    cluster.await_leaders("b")


def test_the_key_leads_moves_the_leaders_of_running_nodes_and_the_status_explains_a_delay(start):
    cluster = start(Groups(2))
    cluster.await_leaders("ab")
    cluster.leads = {"a": []}
    cluster.place()
    cluster.await_leaders("bc")
    cluster.must("--group=0", "move-leader", "c")
    wait_until(lambda: "the preferred leader b waits 10 minutes" in cluster.ctl("status").stdout, "the status has the reason")
    own = json.loads(cluster.must("--group=0", "--json", "status"))[1]["own"]["node"]
    assert (own["preferred"], own["preference delay"]) == ("yes", 3)

    cluster.kill("a")
    report = cluster.ctl("status").stdout
    assert report.count("PROBLEM") == 1 and len(report.splitlines()) == 4 and "node a" in report, report
    cluster.leads = {"a": [0]}
    cluster.write_config(cluster.dir + "/other.conf", cluster.layout)
    cluster.launch("a", config=cluster.dir + "/other.conf")
    wait_until(lambda: "the nodes' settings differ in the preferred leader" in cluster.ctl("status").stdout, "the difference", 60)


def test_run_program_raises_the_limit_on_files_reloads_drains_and_stops_during_an_endless_command(start):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 4096:
        pytest.skip("the hard limit on open files is too low")
    cluster = Groups(12, "a", top='drain-time = "1s"\n')
    cluster.base_environment = {**cluster.base_environment, "MAY_BLOCK": "1"}
    cluster.command_prefix = lambda name: ["prlimit", "--nofile=64:4096"]
    start(cluster).await_health()
    cluster.signal("a", signal.SIGHUP)
    wait_until(lambda: cluster.logged("a", "SIGHUP was received") == 12, "all groups reload")
    assert cluster.terminate("a", 60) == 0
    log = pathlib.Path(cluster.log("a")).read_text()
    assert log.rindex("drain_time_ms=1000") < log.index("the program has stopped its work") < log.index("shutting down")

    cluster.start("a")
    assert cluster.ask("a", "add 3") == 1
    cluster.ask("a", "hang 3")
    wait_until(lambda: "group 3: the call has timed out" in str(cluster.ask("a", "add 3 1")), "a timeout names its group")
    assert cluster.terminate("a", 60) == 1


def test_each_group_knows_its_own_keys(start):
    cluster = start(Groups(3, "a"))
    for group in range(3):
        expected = "".join(key for key in "0123456789" if binascii.crc_hqx(key.encode(), 0) % 16384 * 3 // 16384 == group)
        assert cluster.ask("a", "owner %d" % group) == expected != ""


@pytest.mark.long
def test_a_node_finds_a_group_whose_members_have_all_changed_while_it_was_away(start):
    cluster = Groups(2, "ab")
    cluster.place(a=[0], b=[1])
    start(cluster)
    assert cluster.ask("a", "add 1") == 1
    cluster.signal("a", signal.SIGSTOP)
    cluster.place(c=[1])
    cluster.start("c")
    cluster.must("--group=1", "apply")
    cluster.must("--group=1", "remove-node", "b")
    assert cluster.processes["b"].wait(60) == 0
    cluster.place(b=[])
    os.rename(cluster.config, cluster.config + ".later")
    cluster.signal("a", signal.SIGCONT)
    wait_until(lambda: cluster.ask("a", "status")["why"].startswith("group 1: no replica"), "the node is unready", 60)
    assert not cluster.ask("a", "status")["ready"]
    os.rename(cluster.config + ".later", cluster.config)
    assert cluster.ask("a", "add 1") == 2
    wait_until(lambda: cluster.ask("a", "status")["ready"], "the node is ready", 60)


def test_the_daily_backup_deletes_old_directories_and_leftovers(start):
    cluster = start(Groups(2, "a"))
    cluster.await_health()
    tools, backups = pathlib.Path(cluster.dir, "tools"), pathlib.Path(cluster.dir, "backups")
    for directory in tools, backups / "unverified/x", backups / "unverified.0123abcd.new/x":
        directory.mkdir(parents=True)
    (tools / "synod-ctl").write_text('#!/bin/sh\nexec %s/synod-ctl --config-file=%s "$@"\n' % (BIN, cluster.config))
    (tools / "synod-ctl").chmod(0o700)
    script = pathlib.Path(__file__).parents[2] / "config/debian/rotate-backups"
    for _ in range(3):
        subprocess.run(["sh", script, backups, "2"], env={"PATH": "%s:%s" % (tools, os.environ["PATH"])}, check=True)
    assert sorted(path.name[:2] for path in backups.iterdir()) == ["2-", "3-"]


def test_directories_that_have_only_waited_accept_another_number_of_groups(start):
    cluster = Groups(2, "a")
    cluster.auto_bootstrap = False
    cluster.place()
    start(cluster)
    for count in 3, 1, 2:
        assert cluster.terminate("a") == 0
        cluster.count = count
        cluster.place()
        cluster.start("a")
    cluster.must("init")
    assert cluster.ask("a", "add 1") == 1


def test_the_same_command_completes_an_interrupted_restore_of_groups(start):
    cluster = start(Groups(3, "a"))
    assert [cluster.ask("a", "add %d" % group) for group in range(3)] == [1, 1, 1]
    backup, data = cluster.dir + "/backup", cluster.data("a")
    cluster.must("backup", backup)
    cluster.kill("a")
    shutil.rmtree(data)
    for group in 0, 1:
        cluster.must("--group=%d" % group, "restore", backup, data)
    os.remove(data + "/1/identity")  # The kill has come before the last file.
    pathlib.Path(data, "1/restoring.new").touch()
    assert "group 0 keeps the data of an earlier restore" in cluster.ctl("restore", backup, data).stderr
    assert "never overwrites data" in cluster.ctl("restore", backup, data).stderr
    cluster.start("a")
    assert [cluster.ask("a", "add %d" % group) for group in range(3)] == [2, 2, 2]
    cluster.must("--group=2", "restore", backup, cluster.dir + "/2")
    assert os.listdir(cluster.dir + "/2") == ["2"]


def test_synod_ctl_covers_all_groups(start):
    cluster = Groups(3)
    cluster.auto_bootstrap = False
    cluster.place()
    start(cluster)
    assert cluster.must("init").splitlines() == ["group %d: cluster 'test.%d-of-3' is bootstrapped" % (g, g) for g in range(3)]
    cluster.await_health()
    assert [line.split(",")[0] for line in cluster.must("status").splitlines()] == ["group %d: healthy" % g for g in range(3)]
    assert cluster.must("--group=1", "status").startswith("The cluster is healthy")
    for command in ["compare-states"], ["raise-version"], ["apply"], ["ok-to-stop", "--wait", "b"], ["move-leader", "a"]:
        assert [each["group"] for each in json.loads(cluster.must("--json", *command))] == [0, 1, 2]
    assert cluster.leaders() == ["a", "a", "a"]
    for command in ["explain", "1"], ["restore", "--fail-slot=1", "x", "y"], ["import", "redis://127.0.0.1:1"], ["backup", "-"]:
        done = cluster.ctl(*command)
        assert done.returncode == 2 and "--group" in done.stderr
    for command in ["--group=3", "status"], ["remove-node", "z"], ["move-leader", "z"], ["ok-to-stop", "z"]:
        done = cluster.ctl(*command)
        assert done.returncode == 2 and "unknown" in done.stderr
    backup = cluster.dir + "/backup"
    cluster.must("backup", backup)
    assert sorted(os.listdir(backup)) == ["test.%d-of-3.backup" % g for g in range(3)]
    assert cluster.must("verify", backup).count("is intact") == 3
    assert [each["group"] for each in json.loads(cluster.must("--json", "verify", backup))] == [0, 1, 2]
    os.remove(backup + "/test.1-of-3.backup")
    assert "the backup of group 1 is missing" in cluster.ctl("verify", backup).stderr
    shutil.copy(backup + "/test.0-of-3.backup", backup + "/test.1-of-3.backup")
    assert cluster.ctl("verify", backup).returncode == 1
    assert cluster.terminate("c") == 0
    assert cluster.must("verify", cluster.data("c")).count("no problems found") == 3
    assert cluster.logged("c", " c/2: started Synod") == 1
    os.remove(cluster.data("c") + "/1/identity")
    assert cluster.ctl("verify", cluster.data("c")).returncode == 1


def test_init_continues_a_bootstrap_but_replaces_no_lost_group(start):
    cluster = Groups(2, "ab")
    cluster.auto_bootstrap = False
    cluster.place(a=[0, 1], b=[1])
    start(cluster).kill("b")
    assert cluster.ctl("init", "--timeout=5").returncode == 1
    cluster.must("--group=0", "init")
    cluster.start("b")
    assert "'test.1-of-2' is bootstrapped" in cluster.must("init")
    assert cluster.ask("a", "add 1") == 1
    cluster.must("--node=b", "backup", cluster.dir + "/backup")
    cluster.kill("a", "b")
    for name in "ab":
        os.rename(cluster.data(name) + "/1", cluster.data(name) + "/1.old")
    cluster.start("a", "b")
    for options in [], ["--group=1"]:
        assert "these groups are empty or unreachable: 1." in cluster.ctl(*options, "init").stderr
    cluster.kill("a")
    cluster.must("--group=1", "restore", cluster.dir + "/backup", cluster.data("a"))
    cluster.start("a")
    cluster.must("apply")
    assert cluster.ask("b", "add 1") == 2
    cluster.kill("a", "b")
    for name in "ab":
        shutil.rmtree(cluster.data(name) + "/1")
    cluster.start("a", "b")
    cluster.must("--group=1", "init", "--without-keys")
    assert cluster.ask("b", "add 1") == 1


def test_init_refuses_after_a_split_that_has_restored_only_some_groups(start):
    old = start(Groups(2))
    assert old.ask("a", "add 1") == 1
    old.await_health()
    backup = old.dir + "/backup"
    old.must("backup", backup)
    old.kill(*"abc")
    cluster = Groups(4)
    cluster.auto_bootstrap = False
    cluster.place()
    for group in range(3):
        cluster.must("--group=%d" % group, "restore", backup, cluster.data("a"))
    early = subprocess.Popen([os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "init"], stderr=subprocess.PIPE)
    assert b"waiting up to" in early.stderr.readline()
    start(cluster)
    # This init refuses as soon as one restored group runs, so it may also name groups that are still starting.
    assert b"these groups are empty or unreachable: " in early.communicate(timeout=90)[1] and early.returncode == 1
    only_last = "these groups are empty or unreachable: 3."
    wait_until(lambda: only_last in cluster.ctl("status").stdout, "the restored groups run")
    late = cluster.ctl("init")
    assert only_last in late.stderr and late.returncode == 1
    assert "Do not run init" in cluster.ctl("status").stdout
    cluster.kill("a")
    assert "nothing was restored, because of group 0" in cluster.ctl("restore", backup, cluster.data("a")).stderr
    cluster.must("--group=3", "restore", backup, cluster.data("a"))
    cluster.start("a")
    cluster.must("apply")
    assert cluster.ask("a", "add 3") == 2


def test_one_restore_covers_the_groups_of_each_first_node(start):
    cluster = Groups(3)
    cluster.place(a=[0, 2])
    start(cluster).await_health()
    assert [cluster.ask("b", "add %d" % group) for group in range(3)] == [1, 1, 1]
    cluster.kill(*"abc")
    old = [shutil.move(cluster.data(name), cluster.dir + "/old-" + name) for name in "abc"]
    refused = cluster.ctl("restore", *old, cluster.data("a"))
    assert refused.returncode == 2 and "--node=b on that node's host, for the groups 1" in refused.stderr
    assert "the other groups need a restore too" in cluster.ctl("--node=a", "restore", *old, cluster.data("a")).stderr
    assert [each["group"] for each in json.loads(cluster.must("--json", "--node=b", "restore", *old, cluster.data("b")))] == [1]
    cluster.start(*"abc")
    cluster.must("apply")
    assert [cluster.ask("b", "add %d" % group) for group in range(3)] == [2, 2, 2]


def test_a_group_is_restored_while_the_others_serve(start):
    cluster = Groups(2)
    cluster.auto_bootstrap = False
    cluster.place()
    start(cluster).must("init")
    assert cluster.ask("a", "add 1") == 1
    cluster.must("backup", cluster.dir + "/backup")
    client = cluster.connect(start)
    ask(client, "start 1 0 5")  # only group 0
    cluster.kill("b", "c")
    for name in "bc":
        shutil.rmtree(cluster.data(name) + "/1")
    cluster.start("b", "c")
    for name in "abc":
        cluster.must("--group=0", "ok-to-stop", "--wait", name)
        assert cluster.terminate(name, 60) == 0
        os.rename(cluster.data(name) + "/1", cluster.data(name) + "/1.old")
        if name == "a":
            cluster.must("--group=1", "restore", cluster.dir + "/backup", cluster.data(name))
        cluster.start(name)
    cluster.must("--group=1", "apply")
    assert cluster.ask("c", "add 1") == 2
    assert_exact(ask(client, "stop"))


def test_a_restart_before_the_file_is_edited_does_not_undo_a_move(start):
    cluster = start(Groups(2, "abcd", top="self-healing = false\n"))
    cluster.await_health()
    cluster.must("--group=1", "remove-node", "d")
    wait_until(lambda: cluster.ask("d", "status")["groups"] == [0], "group 1 has left", 60)
    cluster.kill("d")
    cluster.start("d")
    assert cluster.ask("d", "status")["groups"] == [0] and cluster.ask("d", "add 1") == 1
    assert cluster.terminate("d") == 0
    shutil.rmtree(cluster.data("d") + "/1")
    cluster.start("d")
    cluster.must("apply")
    cluster.await_health()
    assert cluster.ask("d", "status")["groups"] == [0, 1]


def test_a_mix_up_is_refused_and_changes_no_file(start):
    cluster = start(Groups(2))
    cluster.await_health()
    backup, data = cluster.dir + "/backup", pathlib.Path(cluster.data("a"))
    cluster.must("backup", backup)
    cluster.kill(*cluster.layout)

    def assert_refused(reason, *options):
        before = files_of(data)
        done = subprocess.run([*cluster.node_command("a"), *options], capture_output=True, text=True, timeout=60)
        assert done.returncode == 2 and reason in done.stderr, done.stderr
        assert files_of(data) == before

    def set_count(count):
        cluster.count = count
        cluster.place()

    def assert_not_restored(reason, *words):
        done = cluster.ctl(*words, cluster.dir + "/restored")
        assert done.returncode != 0 and reason in done.stderr, done.stderr
        assert not os.path.exists(cluster.dir + "/restored")

    set_count(3)
    assert_refused("of cluster 'test.0-of-2', not to node 'a' of cluster 'test.0-of-3'")
    assert_refused("of cluster 'test.0-of-2'", "--group=2")
    assert_not_restored("a multiple of the old one", "--group=1", "restore", backup)
    set_count(1)
    assert_refused("has the directories of groups")
    assert_not_restored("keys would be missing", "restore", backup + "/test.0-of-2.backup")
    set_count(2)
    assert_not_restored("keys would be missing", "--group=1", "restore", backup + "/test.0-of-2.backup")
    assert_not_restored("was created with", "--group=1", "restore", str(data / "0"))

    def swap():
        for old, new in ("0", "x"), ("1", "0"), ("x", "1"):
            os.rename(data / old, data / new)

    swap()
    assert_refused("of cluster 'test.1-of-2', not to node 'a' of cluster 'test.0-of-2'")
    swap()
    cluster.place(a=[0])
    assert_refused("may still be a member of group 1")
    cluster.place(a=[0, 1])
    shutil.copy(data / "0/identity", data)
    assert_refused("is the data directory of a single cluster")
    os.remove(data / "identity")
    first, cluster.first_ports["b"] = cluster.first_ports["b"], cluster.first_ports["a"] + 1
    cluster.place()
    assert_refused("expected ranges that do not overlap")
    cluster.first_ports["b"] = first
    cluster.place()
    cluster.start(*cluster.layout)
    cluster.await_health()


@pytest.mark.long
def test_six_groups_move_to_six_nodes_during_writes_and_kills(start):
    cluster = start(Groups(6))
    cluster.await_health()
    client = cluster.connect(start)
    ask(client, "start 6 0 5")
    cluster.place(a=[0, 1, 2], b=[0, 3, 4], c=[1, 3, 5], d=[0, 4, 5], e=[1, 2, 4], f=[2, 3, 5])
    cluster.start("d", "e", "f")
    for victim in "def":  # The old nodes could not restart with this file.
        applying = start(subprocess.Popen([os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "apply"]))
        wait_until(lambda: cluster.logged(victim, ": configuration ") > 0, "a group has changed its members", 120)
        cluster.kill(victim)
        cluster.start(victim)
        applying.wait(300)
    cluster.must("apply")
    for name in "abc":
        for group in set(range(6)) - set(cluster.groups[name]):
            cluster.must("--group=%d" % group, "remove-node", name)
        wait_until(lambda: cluster.ask(name, "status")["groups"] == cluster.groups[name], "the other groups have left", 60)
        assert [cluster.ask(name, "add %d" % group) for group in range(6)] == ["abc".index(name) + 1] * 6
        cluster.kill(name)
        cluster.start(name)
    cluster.await_health()
    assert_exact(ask(client, "stop"))
    assert [line.split("nodes: ")[1] for line in cluster.must("status").splitlines()] == [
        "a b d",
        "a c e",
        "a e f",
        "b c f",
        "b d e",
        "c d f",
    ]
    cluster.must("compare-states")


def test_a_node_stops_when_it_has_left_all_its_groups(start):
    cluster = Groups(3, "abcd")
    cluster.place(d=[0, 2])
    start(cluster).await_health()
    cluster.place(d=[])
    assert [each["group"] for each in json.loads(cluster.must("--json", "remove-node", "d"))] == [0, 2]
    assert cluster.processes["d"].wait(60) == 0
    assert cluster.must("remove-node", "d").count("no longer needed") == 2


def test_a_group_without_a_majority_affects_no_other_group(start):
    cluster = Groups(3, "abcde")
    cluster.place(b=[0, 2], c=[0, 2], d=[1], e=[1])
    start(cluster).await_health()
    cluster.kill("a", "d")
    cluster.signal("e", signal.SIGSTOP)
    cluster.start("a")
    client = cluster.connect(start)
    assert [cluster.ask("a", "add 0"), cluster.ask("b", "add 2"), ask(client, "add 2")] == [1, 1, 2]
    assert isinstance(cluster.ask("b", "add 1 1"), str)
    wait_until(lambda: cluster.ask("a", "status")["why"].startswith("group 1: no majority"), "the node names the group", 60)
    wait_until(lambda: "group 2: healthy" in cluster.ctl("status").stdout, "group 2 is healthy", 60)
    status = cluster.ctl("status")
    assert status.returncode == 1 and "group 1: The cluster cannot serve" in status.stdout
    assert "This advice concerns only group 1" in status.stdout and "only group 2" not in status.stdout
    cluster.must("ok-to-stop", "--wait", "b")
    comparison = cluster.ctl("compare-states")
    assert comparison.returncode == 1 and "group 2: all replicas have the same state" in comparison.stdout
    cluster.kill("a")
    before = os.listdir(cluster.dir)
    backup = cluster.ctl("backup", cluster.dir + "/backup")
    assert backup.returncode == 1 and "group 1" in backup.stderr and os.listdir(cluster.dir) == before
    assert "group 0: " in cluster.ctl("ok-to-stop", "b").stdout


@pytest.mark.long
def test_a_rolling_restart_fails_no_call_and_leaves_the_leaders_spread(start):
    cluster = start(Groups(6))
    cluster.await_health()
    client = cluster.connect(start)
    ask(client, "start 6 0 5")
    for name in "abc":
        cluster.must("ok-to-stop", "--wait", name)
        assert cluster.terminate(name, 60) == 0
        cluster.start(name)
    cluster.await_leaders("abcabc")
    assert_exact(ask(client, "stop"))


@pytest.mark.long
def test_a_command_that_crashes_one_group_fails_and_all_groups_continue(start):
    cluster = Groups(3)
    cluster.base_environment = {**cluster.base_environment, "MAY_BLOCK": "1"}
    start(cluster).await_health()
    start(Supervisor(cluster))
    client, culprit = cluster.connect(start), cluster.connect(start)
    ask(client, "start 1 0 500")  # Group 0 is nearly always within a command, which must not get the blame.
    assert ask(culprit, "crash 2").startswith("INTERRUPTED the command has crashed on every replica")
    assert_exact(ask(client, "stop"))
    assert [ask(culprit, "add %d" % group) for group in range(3)] == [1, 1, 1]
    for name in "abc":
        assert cluster.logged(name, "error: group 2: the command 'crash' of slot") > 0
        assert cluster.logged(name, "error: group 0") == 0


@pytest.mark.parametrize("variables", [[], ["MAY_BLOCK"], ["HAS_OWN_HANDLER"]], ids="".join)
def test_a_command_that_crashes_four_groups_at_once_fails_in_each(start, variables):
    cluster = Groups(5)
    cluster.base_environment = {**cluster.base_environment, **dict.fromkeys(variables, "1")}
    start(cluster).await_health()
    start(Supervisor(cluster))
    client, *culprits = [cluster.connect(start) for _ in range(5)]
    ask(client, "start 1 0 200")  # Group 0 is nearly always within a command.
    for group, culprit in enumerate(culprits, 1):
        print("crash %d" % group, file=culprit.stdin, flush=True)
    for culprit in culprits:
        assert culprit.stdout.readline().startswith('"INTERRUPTED the command has crashed on every replica')
    assert_exact(ask(client, "stop"))
    assert [ask(client, "add %d" % group) for group in range(5)] == [1] * 5


def test_a_kill_and_a_crash_of_another_group_fail_no_long_command(start):
    cluster = Groups(2)
    cluster.base_environment = {**cluster.base_environment, "MAY_BLOCK": "1", "HAS_OWN_HANDLER": "1"}
    start(cluster).await_health()
    start(Supervisor(cluster))
    client, culprit = cluster.connect(start), cluster.connect(start)
    ask(client, "start 1 0 14000")
    wait_until(lambda: all(cluster.logged(name, "has run for 10 s") for name in "abc"), "all replicas run the command", 60)
    for name in "abc":
        cluster.signal(name, signal.SIGKILL)
    wait_until(lambda: all(cluster.logged(name, "has run for 10 s") == 2 for name in "abc"), "they repeat it", 60)
    assert ask(culprit, "crash 1").startswith("INTERRUPTED the command has crashed on every replica")
    assert_exact(ask(client, "stop"))


def test_each_group_of_the_store_runs_in_a_process_of_its_own(start):
    cluster = Cluster({"a": ["replica", "leader", "acceptor", "gateway"]}, top="groups = 2\n")
    cluster.address["a"], _, cluster.resp["a"], _ = free_ports(4)
    cluster.write_config(cluster.config, cluster.layout)
    refused = subprocess.run(cluster.node_command("a"), capture_output=True, text=True, timeout=60)
    assert refused.returncode == 2 and "select one with --group" in refused.stderr
    for group in range(2):
        node = subprocess.Popen([*cluster.node_command("a"), "--group=%d" % group], stdout=subprocess.PIPE, text=True)
        assert node.stdout.readline() == "ready node=a resp=127.0.0.1:%d\n" % cluster.resp["a"]
        assert cluster.client("a", 60)("INCR", "n") == 1
        cluster.resp["a"] += 1
    assert sorted(os.listdir(cluster.data("a"))) == ["0", "1"]


class Tenants(Groups):
    def __init__(self, count):
        super().__init__(count, program="tenants", state_machine="tenants")
        self.auto_bootstrap = count == 1
        self.place()

    def node_command(self, name, config=None):
        program, *options = super().node_command(name, config)
        return [program, "node", *options]

    def run(self, *commands):
        return subprocess.check_output([self.program, "client", self.config], input="\n".join(commands), text=True).splitlines()


@pytest.mark.long
def test_a_split_into_two_and_then_six_groups_keeps_each_row_once(start, scratch):
    tenants = ["tenant-%d" % i for i in range(60)]
    cluster = start(Tenants(1))
    cluster.await_health()
    cluster.run("create", *("add %s first of %s" % (each, each) for each in tenants))
    notes = {each: ["first of " + each] for each in tenants}
    for count in 2, 6:
        backup = "%s/%d" % (scratch, count)
        cluster.must("backup", backup)
        cluster.kill(*cluster.layout)
        copies, cluster = count // cluster.count, Tenants(count)
        restored = cluster.ctl("restore", backup, cluster.data("a"))
        assert restored.returncode == 0 and restored.stderr.count("foreign keys") == count, restored.stderr
        start(cluster).must("apply")
        cluster.await_health()
        rows = sum(map(len, notes.values()))
        assert cluster.run("count", "delete-foreign", "count") == [str(copies * rows), str(rows)]
        cluster.run(*("add %s with %d groups" % (each, count) for each in tenants))
        for each in tenants:
            notes[each].insert(0, "with %d groups" % count)
        assert cluster.run(*("latest " + each for each in tenants)) == sum(notes.values(), [])
    cluster.must("compare-states")
