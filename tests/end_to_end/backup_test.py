"""Takes backups of a running cluster, and restores them into clusters of other sizes and names."""

import json
import os
import shutil
import signal
import subprocess
import time

import pytest

from cluster import BIN, Client, Cluster, Load, free_ports, wait_until

ROLES = ["replica", "leader", "acceptor", "gateway"]
EXTRA = '\n[replica]\nsnapshot-after = "256KiB"\n[acceptor]\nsegment-size = "64KiB"\n'
KEYS = 2000


def ctl(*args):
    """Runs synod-ctl. Returns the exit status, standard output and standard error."""
    done = subprocess.run([os.path.join(BIN, "synod-ctl"), *args], capture_output=True, text=True, timeout=90)
    return done.returncode, done.stdout, done.stderr


def succeeds(*args):
    status, out, err = ctl(*args)
    assert status == 0, "%s: %s%s" % (" ".join(args), out, err)
    return out


def refused(why, *args, status=1):
    got, out, err = ctl(*args)
    assert got == status and why in err, "%s gave %d, %r: expected %r" % (" ".join(args), got, out + err, why)


def log_of(cluster, name):
    with open(cluster.log(name), errors="replace") as f:
        return f.read()


class Restored(Cluster):
    """A cluster whose first node is restored from a backup. The other nodes are added."""

    def __init__(self, names, backup, extra=EXTRA, cluster="restored"):
        super().__init__(layout={name: ROLES for name in names}, extra=extra)
        with open(self.config) as f:
            text = f.read()
        with open(self.config, "w") as f:
            f.write(text.replace('cluster = "test"', 'cluster = "%s"' % cluster))
        self.backup = backup

    def __enter__(self):
        report = succeeds("--config-file=" + self.config, "restore", self.backup, self.data(next(iter(self.layout))))
        assert "was restored from backup" in report, report
        super().__enter__()
        succeeds("--config-file=" + self.config, "apply")
        return self


class Counting:
    """Clients that increment counters. `acknowledged` holds the latest reply for each counter."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.acknowledged = {}
        self.load = Load()
        for i, node in enumerate(cluster.resp):
            self.load.run(self.write, "counter:%d" % i, node)
        deadline = time.monotonic() + 20
        while len(self.acknowledged) < len(cluster.resp):
            assert time.monotonic() < deadline, "some clients make no progress"
            time.sleep(0.01)

    def write(self, key, node):
        """Increments two keys in sequence, then two more in one transaction."""
        client = self.cluster.client(node)
        while not self.load.stopping.is_set():
            self.acknowledged[key] = client("INCR", key)
            client("INCR", key + ":second")
            client.pipeline([["MULTI"], ["INCR", key + ":one"], ["INCR", key + ":other"], ["EXEC"]])
        client.close()

    def stop(self):
        self.load.stop()
        return dict(self.acknowledged)


def fill(cluster):
    client = cluster.client("a", timeout=30)
    replies = client.pipeline([["SET", "key:%d" % i, "value:%d" % i] for i in range(KEYS)])
    assert all(each == "OK" for each in replies), "SETs returned %r" % [each for each in replies if each != "OK"][:3]
    client("SET", "binary", bytes(range(256)))
    client("SET", "long gone", "x", "PX", "1")
    client("SET", "for hours", "x", "EX", "7200")
    client.close()


def check_data(cluster, name, before, after):
    client = cluster.client(name, timeout=30)
    for i in range(0, KEYS, 97):
        assert client.retry("GET", "key:%d" % i, limit=60) == b"value:%d" % i, "key:%d at %s" % (i, name)
    assert client("GET", "binary") == bytes(range(256)), "bytes at %s" % name
    assert client("GET", "long gone") is None, "an expired key came back"
    assert 7000 < client("TTL", "for hours") <= 7200, "TTL at %s" % name
    for key, minimum in before.items():
        have = int(client("GET", key))
        assert minimum <= have <= after[key], "%s is %d, but it was %d before the backup and at most %d after it" % (
            key,
            have,
            minimum,
            after[key],
        )
        second, one, other = (int(client("GET", key + each) or 0) for each in (":second", ":one", ":other"))
        assert (
            have - second in (0, 1) and second - one in (0, 1) and one == other
        ), "the backup mixes states of different slots: %d, %d, %d, %d" % (have, second, one, other)
    client.close()


def back_up_under_load(cluster, path):
    """Takes a backup under load. Returns lower and upper bounds for the counters in it."""
    fill(cluster)
    counting = Counting(cluster)
    before = dict(counting.acknowledged)
    report = json.loads(succeeds("--config-file=" + cluster.config, "--json", "backup", path))
    after = counting.stop()
    for key in after:
        after[key] += 1  # One increment may be in flight.
    assert report["cluster"] == "test" and report["bytes"] == os.path.getsize(path), report
    assert "is intact" in succeeds("verify", path), "verify"
    refused("already exists", "--config-file=" + cluster.config, "backup", path)
    assert os.listdir(os.path.dirname(path)) == [os.path.basename(path)], "the backup left temporary files"
    return before, after


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=EXTRA))


@pytest.fixture
def path(cluster, scratch):
    """The path of a backup."""
    fill(cluster)
    path = os.path.join(scratch, "backup")
    succeeds("--config-file=" + cluster.config, "backup", path)
    return path


@pytest.mark.parametrize("names", [["one"], pytest.param(list("abc"), marks=pytest.mark.main_use), list("vwxyz")], ids="-".join)
def test_a_backup_under_load_restores_the_state_of_one_slot(cluster, scratch, names):
    path = os.path.join(scratch, "backup")
    before, after = back_up_under_load(cluster, path)
    with Restored(names, path) as cluster:
        cluster.wait_for_service(limit=20)
        for name in names:
            check_data(cluster, name, before, after)
        if len(names) > 2:
            cluster.kill(*names[: (len(names) - 1) // 2])
            cluster.wait_for_service(names[(len(names) - 1) // 2 :], limit=20)
            cluster.start(*names[: (len(names) - 1) // 2])
        for name in names:
            cluster.terminate(name)
        report = succeeds("verify", cluster.data(names[0]))
        assert "of cluster 'restored'" in report, report
        cluster.start(*names)
        cluster.wait_for_service(limit=20)
        check_data(cluster, names[-1], before, after)


def test_a_restored_cluster_accepts_a_new_node_and_repairs_damaged_snapshots(cluster, scratch):
    path = os.path.join(scratch, "backup")
    before, after = back_up_under_load(cluster, path)
    with Restored("abc", path, cluster="grows") as cluster:
        cluster.wait_for_service(limit=20)
        cluster.address["d"], cluster.resp["d"] = free_ports(2)
        file = os.path.join(cluster.dir, "d.conf")
        with open(file, "w") as f:
            f.write('cluster = "grows"\n')
            for name in "dabc":
                f.write(
                    '[[node]]\nname = "%s"\naddress = "127.0.0.1:%d"\nresp = "127.0.0.1:%d"\nroles = %s\n'
                    % (name, cluster.address[name], cluster.resp[name], json.dumps(ROLES))
                )
            f.write(EXTRA)
        with open(cluster.log("d"), "a") as log:
            cluster.processes["d"] = subprocess.Popen(
                [cluster.program, "--config-file=" + file, "--node=d", "--data-dir=" + cluster.data("d")],
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )
        line = cluster.processes["d"].stdout.readline()
        assert line.startswith("ready node=d"), "d does not join: %r\n%s" % (line, log_of(cluster, "d"))
        succeeds("--config-file=" + file, "apply")
        check_data(cluster, "d", before, after)
        # Status lists all members, including those that the cluster file lacks.
        assert set(cluster.status()) == set("abcd"), cluster.status().keys()
        cluster.terminate("b")
        directory = os.path.join(cluster.data("b"), "replica")
        snapshots = sorted(each for each in os.listdir(directory) if each.endswith(".snapshot"))
        assert snapshots, "b has no snapshot"
        for name in snapshots:
            flip(os.path.join(directory, name), os.path.getsize(os.path.join(directory, name)) // 2)
        succeeds("--config-file=" + cluster.config, "backup", os.path.join(cluster.dir, "again"))
        cluster.start("b")
        check_data(cluster, "b", before, after)
        wait_until(lambda: "is damaged" in log_of(cluster, "b"), "node b logs its damaged snapshot")


def flip(path, at):
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)
        f.seek(at)
        f.write(bytes([byte[0] ^ 1]))


def test_damaged_backups_unusable_directories_and_unknown_nodes_are_refused(cluster, path, scratch):
    config = "--config-file=" + cluster.config
    changed = os.path.join(scratch, "changed")
    for at in (20, os.path.getsize(path) // 2, os.path.getsize(path) - 5):
        shutil.copy(path, changed)
        flip(changed, at)
        refused("is damaged", config, "restore", changed, os.path.join(scratch, "none"))
        refused("is damaged", "verify", changed)
    shutil.copy(path, changed)
    os.truncate(changed, os.path.getsize(path) - 100)
    refused("is damaged", config, "restore", changed, os.path.join(scratch, "none"))
    os.remove(changed)
    assert not os.path.exists(os.path.join(scratch, "none")), "restoring a damaged backup created a directory"
    refused("cannot open", config, "restore", os.path.join(scratch, "nothing"), os.path.join(scratch, "none"))
    refused("cannot create", config, "backup", os.path.join(scratch, "nothing", "x"))
    refused("is not empty", config, "--node=a", "restore", path, scratch)
    refused("is not empty", config, "--node=a", "restore", path, cluster.data("a"))
    refused("creates only node 'a'", config, "--node=b", "restore", path, os.path.join(scratch, "none"), status=2)
    refused("unknown node 'z'", config, "--node=z", "status", status=2)
    refused("unknown node 'z'", config, "--node=z", "backup", os.path.join(scratch, "none"), status=2)
    elsewhere = os.path.join(scratch, "elsewhere.conf")
    with open(elsewhere, "w") as f:
        f.write(
            'cluster = "test"\n[[node]]\nname = "a"\naddress = "127.0.0.1:%d"\nroles = ["acceptor", "leader", "replica"]\n'
            % free_ports(1)[0]
        )
    refused("no reachable node", "--config-file=" + elsewhere, "backup", os.path.join(scratch, "none"))


def test_a_restored_node_and_its_old_cluster_refuse_each_other(cluster, path):
    cluster.kill("a")
    shutil.rmtree(cluster.data("a"))
    succeeds("--config-file=" + cluster.config, "restore", path, cluster.data("a"))
    cluster.start("a")
    wait_until(lambda: cluster.logged("b", "bootstrapped or restored separately"), "node b refuses node a", 60)
    assert "different-clusters" in cluster.problems()
    refused("more than one cluster", "--config-file=" + cluster.config, "backup", path + ".second")


def test_verify_reports_files_of_the_cluster_before_a_restore(cluster, path, scratch):
    restored = os.path.join(scratch, "restored")
    succeeds("--config-file=" + cluster.config, "restore", path, restored)
    cluster.kill("a")
    shutil.copy(path, os.path.join(restored, "replica", "%020d.snapshot" % 10**9))
    shutil.copytree(os.path.join(cluster.data("a"), "acceptor"), os.path.join(restored, "acceptor"), dirs_exist_ok=True)
    findings = json.loads(ctl("--json", "verify", restored)[1])["findings"]
    assert [x["part"] for x in findings if x["problem"] and "restored separately" in x["text"]] == [
        "acceptor",
        "replica",
    ], findings


def test_restore_accepts_the_directory_of_a_node_that_was_killed_in_its_first_start(cluster, path, scratch):
    target = os.path.join(scratch, "killed")
    os.mkdir(target)
    with open(os.path.join(target, "identity.new"), "wb") as f:
        f.write(bytes(100))
    succeeds("--config-file=" + cluster.config, "restore", path, target)
    succeeds("verify", target)


def test_apply_waits_for_a_node_that_starts(serving):
    cluster = serving(Cluster(layout={"a": ROLES}))
    cluster.kill("a")
    with subprocess.Popen(
        [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "apply"], stderr=subprocess.PIPE, text=True
    ) as apply:
        assert apply.stderr.readline().startswith("waiting for a member")
        cluster.start("a")
        assert apply.wait(60) == 0, apply.stderr.read()


def test_unusual_paths_cause_no_crash(cluster, scratch):
    config = "--config-file=" + cluster.config
    refused("An argument is empty", config, "backup", "", status=2)
    refused(
        "is named twice", config, "restore", cluster.data("a"), cluster.data("a") + "/", os.path.join(scratch, "none"), status=2
    )
    assert json.loads(succeeds(config, "--json", "backup", os.path.join(scratch, os.fsdecode(b"\xff"))))["file"].endswith(
        "\ufffd"
    )
    done = subprocess.run(
        [
            "sh",
            "-c",
            'mkdir gone && cd gone && rmdir ../gone && exec "$0" "$1" backup file',
            os.path.join(BIN, "synod-ctl"),
            config,
        ],
        cwd=scratch,
        capture_output=True,
        text=True,
    )
    assert done.returncode == 1 and "No such file" in done.stderr, done


def test_synod_dev_runs_a_restored_node_only_alone(path, scratch):
    file = os.path.join(scratch, "dev.conf")
    ports = free_ports(6)
    with open(file, "w") as f:
        f.write('cluster = "one-process"\n')
        for i, name in enumerate("abc"):
            f.write(
                '[[node]]\nname = "%s"\naddress = "127.0.0.1:%d"\nresp = "127.0.0.1:%d"\nroles = %s\n'
                % (name, ports[i], ports[3 + i], json.dumps(ROLES))
            )
    data = os.path.join(scratch, "dev")
    start = [os.path.join(BIN, "synod-dev"), "--config-file=" + file, "--data-dir=" + data]
    succeeds("--config-file=" + file, "--node=a", "restore", path, os.path.join(data, "a"))
    done = subprocess.run(start, capture_output=True, text=True, timeout=30)
    assert done.returncode == 2 and "cannot change their members" in done.stderr, done.stderr
    with open(file, "r+") as f:
        f.truncate(f.read().index('[[node]]\nname = "b"'))
    dev = subprocess.Popen(start, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    assert any("Try:" in line for line in dev.stdout), "synod-dev does not start"
    client = Client(ports[3], timeout=20)
    assert client("GET", "binary") == bytes(range(256)), "synod-dev lacks the restored data"
    client.close()
    dev.terminate()
    assert dev.wait(10) == 0, "synod-dev did not stop cleanly"
    dev.stdout.close()


def test_restore_accepts_a_custom_role_but_no_other_state_machine(path, scratch):
    file = os.path.join(scratch, "own.conf")
    with open(file, "w") as f:
        f.write(
            'cluster = "own"\n[[node]]\nname = "a"\naddress = "127.0.0.1:%d"\nroles = ["acceptor", "leader", "replica", "teller"]\n'
            % free_ports(1)[0]
        )
    succeeds("--config-file=" + file, "--node=a", "restore", path, os.path.join(scratch, "own"))
    with open(file) as f:
        text = f.read()
    with open(file, "w") as f:
        f.write('state-machine = "counter"\n' + text)
    refused(
        "was written by state machine 'key-value', but the node's settings say 'counter'",
        "--config-file=" + file,
        "--node=a",
        "restore",
        path,
        os.path.join(scratch, "other"),
    )


def test_an_interrupted_backup_leaves_no_file(serving, scratch):
    cluster = serving(Cluster({"a": ROLES}, extra='[replica]\nsnapshot-rate = "64KiB"\n'))
    cluster.client("a", 60).retry("SET", "a minute of download", bytes(4 << 20))
    backup = subprocess.Popen([os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "backup", scratch + "/backup"])
    wait_until(lambda: os.listdir(scratch), "the download starts", 60)
    backup.terminate()
    assert backup.wait(60) == -signal.SIGTERM and not os.listdir(scratch)


def test_a_backup_needs_a_majority_but_not_the_leader(cluster, scratch):
    config = "--config-file=" + cluster.config
    succeeds(config, "backup", os.path.join(scratch, "first"))  # an almost empty cluster
    fill(cluster)
    cluster.kill(cluster.leader())
    succeeds(config, "backup", os.path.join(scratch, "second"))
    cluster.kill(*list(cluster.processes)[:1])
    refused("no linearizable read", config, "backup", os.path.join(scratch, "third"))
    assert not os.path.exists(os.path.join(scratch, "third")), "a backup was written without a majority"
