"""A node as a service: signals, notifications, logs, addresses, and files that others could change."""

import functools
import json
import os
import resource
import signal
import socket
import subprocess

import pytest

from cluster import BIN, EVERY_ROLE, Client, Cluster, ctl, free_ports, wait_until, write_private
from secure_cluster import SecureCluster, run

CTL = os.path.join(BIN, "synod-ctl")


def single_node(**how):
    return Cluster({"a": EVERY_ROLE}, **how)


def edit(cluster, old, new):
    write_private(cluster.config, open(cluster.config).read().replace(old, new))


def run_node(cluster, *options):
    return run(cluster.program, "--config-file=" + cluster.config, "--node=a", "--data-dir=" + cluster.data("a"), *options)


class ServiceManager:
    def __init__(self, cluster, node):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(os.path.join(cluster.dir, "notify"))
        self.socket.settimeout(60)
        cluster.environment[node] = {"NOTIFY_SOCKET": self.socket.getsockname(), "WATCHDOG_USEC": "300000000"}

    def wait_for(self, text):
        while text not in self.socket.recv(4096).decode():
            pass


@pytest.mark.main_use
def test_a_node_notifies_the_watchdog_and_reloads_on_sighup():
    cluster = SecureCluster()
    manager = ServiceManager(cluster, "a")
    with cluster:
        manager.wait_for("WATCHDOG=1")
        cluster.signal("a", signal.SIGHUP)
        wait_until(lambda: cluster.logged("a", "users-file was reloaded"), "SIGHUP reloads the files")
        cluster.wait_for_service()
        assert cluster.terminate("a") == 0, "the node does not stop cleanly after SIGHUP"


def test_core_dumps_are_off_unless_requested(request):
    request.addfinalizer(functools.partial(resource.setrlimit, resource.RLIMIT_CORE, resource.getrlimit(resource.RLIMIT_CORE)))
    resource.setrlimit(resource.RLIMIT_CORE, [resource.getrlimit(resource.RLIMIT_CORE)[1]] * 2)
    with single_node() as cluster:
        dumps_memory = lambda: int(open("/proc/%d/coredump_filter" % cluster.processes["a"].pid).read(), 16) != 0
        assert (
            resource.prlimit(cluster.processes["a"].pid, resource.RLIMIT_CORE)[0] == 0 and not dumps_memory()
        ), "core dumps are allowed"
        cluster.kill("a")
        cluster.launch("a", "--core-dumps")
        assert cluster.processes["a"].stdout.readline().startswith("ready") and dumps_memory(), "--core-dumps"


def test_files_that_everybody_can_change_are_refused():
    with single_node() as cluster:
        for path, mode in (cluster.config, 0o666), (cluster.dir, 0o777):
            os.chmod(path, mode)
            for done in run_node(cluster), run(CTL, "--config-file=" + cluster.config, "status"):
                assert done.returncode == 2 and "everybody on this host can" in done.stderr, "%s is accepted: %s" % (path, done)
            os.chmod(path, 0o700)


def test_a_node_listens_at_other_addresses_than_it_announces():
    cluster = single_node(secret="0123456789abcdef")
    (inner,) = free_ports(1)
    edit(
        cluster, "resp = ", 'listen = "127.0.0.2"\nresp-listen = "127.1:%d"\nresp = ' % inner
    )  # Only the resolver knows this form.
    edit(cluster, "cluster = ", "allow-plain-traffic = true\ncluster = ")
    with cluster:
        socket.create_connection(("127.0.0.2", cluster.address["a"])).close()
        assert Client(inner)("PING") == "PONG", "resp-listen is not used"
        assert cluster.logged(
            "a", "listening for nodes: address=127.0.0.2:%d" % cluster.address["a"]
        ), "the bound address is not logged"
        assert cluster.logged(
            "a", "the name 127.1 resolves to the loopback address 127.0.0.1"
        ), "a name for loopback is not explained"


def test_an_open_port_without_passwords_causes_a_warning(start):
    if run("unshare", "--map-root-user", "--net", "true").returncode != 0:
        pytest.skip("network namespaces are not available")
    cluster = single_node(secret="0123456789abcdef", top="allow-plain-traffic = true\n")
    edit(cluster, "resp = ", 'listen = "0.0.0.0"\nresp-listen = "0.0.0.0:%d"\nresp = ' % free_ports(1)[0])
    write_private(
        os.path.join(cluster.dir, "isolated"), '#!/bin/sh\nexec unshare --map-root-user --net %s "$@"' % cluster.program
    )
    cluster.program = os.path.join(cluster.dir, "isolated")
    os.chmod(cluster.program, 0o700)
    start(cluster)
    assert cluster.logged("a", "clients need no password, so everybody"), "an open port without passwords gives no warning"


def test_logs_suit_json_readers_and_the_journal():
    with single_node() as cluster:
        for options in ["--nonsense"], []:  # A bad option, and a directory in use
            lines = [json.loads(line) for line in run_node(cluster, "--log-json", *options).stderr.splitlines()]
            assert lines and lines[-1]["level"] == "error" and lines[-1]["node"] == "a", "errors at the start: %s" % lines
        cluster.kill("a")
        os.truncate(cluster.log("a"), 0)
        stream = os.stat(cluster.log("a"))
        cluster.environment["a"] = {"JOURNAL_STREAM": "%d:%d" % (stream.st_dev, stream.st_ino)}
        cluster.start("a")
        assert cluster.logged("a", "<6>a: started Synod"), "the journal gets no priority, or a time"


def test_a_waiting_node_notifies_the_service_manager_and_a_piped_backup_is_restored():
    with Cluster({"a": EVERY_ROLE, "b": EVERY_ROLE}) as cluster:
        cluster.wait_for_service()
        cluster.client("a")("SET", "k", "v")
        backup = os.path.join(cluster.dir, "piped.backup")
        with open(backup, "w") as out:
            subprocess.run(
                [CTL, "--config-file=" + cluster.config, "backup", "-"], stdout=out, check=True, env={"TMPDIR": cluster.dir}
            )
        assert not [name for name in os.listdir(cluster.dir) if name.startswith("synod-backup")], "backup - leaves a file"
        cluster.kill("a", "b")
        for name in "ab":
            os.rename(cluster.data(name), cluster.data(name + ".old"))
        manager = ServiceManager(cluster, "a")
        cluster.launch("a")
        for state in "READY=1", "bootstrap the cluster; node b at", "WATCHDOG=1":
            manager.wait_for(state)
        assert cluster.terminate("a") == 0, "a waiting node does not stop cleanly"
        ctl("--config-file=" + cluster.config, "restore", backup, cluster.data("a"))
        for name in "ab":
            cluster.launch(name)
        wait_until(
            lambda: subprocess.run([CTL, "--config-file=" + cluster.config, "apply"]).returncode == 0, "node b is a member", 60
        )
        cluster.wait_for_service()
        assert cluster.client("b")("GET", "k") == b"v"
