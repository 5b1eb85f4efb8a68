"""The example server: a program that has no cluster file, and is operated through its own admin port."""

import contextlib
import http.client
import itertools
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time

import pytest

from authority import Authority
from cluster import BIN, Load, free_ports, wait_until, write_private
from isolation import own_mounts, own_network, run

FOREVER = "?max-age-ms=1000000"
SECRET = 'a secret with "quotes"'


class Servers:
    def __init__(self, directory):
        self.directory, self.processes, self.secrets = directory, {}, SECRET
        self.authority = None
        self.ports = {name: dict(zip(("address", "port", "admin"), free_ports(3))) for name in "abc"}

    def address(self, name):
        return "127.0.0.1:%d" % self.ports[name]["address"]

    def command(self, name, *members):
        return [
            os.path.join(BIN, "server"),
            *("--name=" + name, "--address=" + self.address(name), "--data-dir=%s/%s" % (self.directory, name)),
            *("--port=%d" % self.ports[name]["port"], "--admin-port=%d" % self.ports[name]["admin"]),
            *(member if member[0] == "-" else "--member=%s=%s" % (member, self.address(member)) for member in members),
            *(self.certify(name) if self.authority else ()),
        ]

    def certify(self, name):
        stem = "%s/%s." % (self.directory, name)
        files = dict(zip(("certificate", "key", "authorities"), (*self.authority.issue(name), self.authority.text)))
        for option, text in files.items():
            write_private(stem + option, text)
        return ["--%s=%s" % (option, stem + option) for option in files]

    def seed(self, name):
        return "--seed=localhost:%d" % self.ports[name]["address"]

    def launch(self, name, *arguments, **how):
        """Each argument is an option, or the name of a member."""
        return subprocess.Popen(self.command(name, *arguments), env={**os.environ, "CLUSTER_SECRET": self.secrets}, **how)

    def start(self, name, *arguments):
        self.processes[name] = self.launch(name, *arguments)
        self.await_status(name, "ready: ")

    def restore(self, name, *arguments):
        """Returns the exit status and the output."""
        with self.launch(name, *arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            output = process.communicate(timeout=90)[0]
            return process.returncode, output

    def set_aside(self, name):
        old = "%s/old-%s" % (self.directory, name)
        os.rename("%s/%s" % (self.directory, name), old)
        return old

    def write(self, name, keys):
        for key in keys:
            assert self.route(name, "PUT", key, "to " + key)[0] == 200

    def missing(self, name, keys):
        return [key for key in keys if self.route(name, "GET", key)[:2] != (200, "to " + key)]

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def ask(self, name, port, method, path, body=""):
        """Returns the status, the body and the age. The status is None without a reply."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.ports[name][port], timeout=90)) as connection:
            try:
                connection.request(method, path, body)
                reply = connection.getresponse()
                return reply.status, reply.read().decode(), reply.getheader("Age-Ms")
            except (OSError, http.client.HTTPException) as problem:
                return None, str(problem), None

    def route(self, name, method, key, body=""):
        return self.ask(name, "port", method, "/routes/" + key, body)

    def operate(self, name, method, path, body=""):
        status, text, _ = self.ask(name, "admin", method, path, body)
        assert status == 200, text
        return text

    def await_status(self, name, part):
        wait_until(lambda: part in self.ask(name, "admin", "GET", "/status")[1], "%s reports '%s'" % (name, part), 90)

    def grow(self):
        for name in "bc":
            self.start(name, self.seed("a"))
            self.await_status("a", "joiner: " + name)
            self.operate("a", "PUT", "/members/" + name, self.address(name))


@pytest.fixture
def servers(scratch):
    """A cluster of the node a."""
    made = Servers(scratch)
    made.start("a")
    made.operate("a", "POST", "/bootstrap")
    return made


@pytest.mark.long
def test_a_cluster_grows_moves_its_leader_heals_its_first_node_and_shrinks_without_a_lost_write(servers):
    acknowledged, load = [], Load()

    def write(name):
        for key in ("%s%d" % (name, number) for number in itertools.count()):
            if load.stopping.wait(0.02):
                return
            if servers.route(name, "PUT", key, "to " + key)[0] == 200:
                acknowledged.append(key)

    def await_write(name):
        before = len(acknowledged)
        wait_until(lambda: any(key.startswith(name) for key in acknowledged[before:]), "%s acknowledges a write" % name, 90)

    for name in "abc":
        load.run(write, name)
    await_write("a")
    servers.grow()
    servers.operate("c", "POST", "/lead")
    servers.await_status("a", "leader: c")
    await_write("b")

    servers.kill("a")
    shutil.rmtree(servers.directory + "/a")
    servers.start("a")
    servers.await_status("a", "expects a member at this address")
    assert servers.ask("a", "admin", "POST", "/bootstrap")[0] == 503
    servers.kill("a")
    servers.start("a", "b")
    assert servers.ask("a", "admin", "POST", "/bootstrap")[0] == 503
    await_write("a")
    servers.await_status("a", "member: a %s connected" % servers.address("a"))  # Until then, that is the lost node.

    servers.operate("a", "DELETE", "/members/c")
    assert servers.processes["c"].wait(90) == 0
    servers.operate("a", "DELETE", "/members/b")
    assert servers.processes["b"].wait(90) == 0
    await_write("a")
    load.stop()
    assert [key for key in acknowledged if servers.route("a", "GET", key)[:2] != (200, "to " + key)] == []
    metrics = servers.operate("a", "GET", "/metrics")
    assert "\nserver_requests_total " in metrics and '\nsynod_replica_slot_out{node="a"} ' in metrics
    with socket.create_connection(("127.0.0.1", servers.ports["a"]["port"])) as slow, contextlib.suppress(ConnectionError):
        slow.sendall(b"GET /routes/a0 HTTP/1.1\r\n")
        servers.route("a", "GET", "a0")  # The server accepts connections in order.
        servers.processes["a"].terminate()
        wait_until(lambda: slow.sendall(b"X: y\r\n") or servers.processes["a"].poll() is not None, "a exits", 90)
    assert servers.processes["a"].wait(90) == 0


@pytest.mark.long
def test_an_isolated_server_answers_local_reads_while_all_other_requests_wait(servers):
    servers.grow()
    assert servers.route("a", "PUT", "shop", "host-1")[0] == 200
    wait_until(lambda: servers.route("c", "GET", "shop" + FOREVER)[1] == "host-1", "c has the write")
    for name in "ab":
        servers.processes[name].send_signal(signal.SIGSTOP)
        os.waitpid(servers.processes[name].pid, os.WUNTRACED)
    cut, statuses, load = time.monotonic(), set(), Load()

    def read():
        while not load.stopping.wait(0.1):
            statuses.add(servers.route("c", "GET", "shop")[0])

    for _ in range(70):
        load.run(read)
    wait_until(lambda: {503, 504} <= statuses, "reads time out, and further ones are refused", 90)
    min_age_ms = 1000 * (time.monotonic() - cut)
    status, target, age_ms = servers.route("c", "GET", "shop" + FOREVER)
    assert (status, target) == (200, "host-1") and int(age_ms) >= min_age_ms
    assert servers.route("c", "GET", "shop?max-age-ms=1000")[0] == 503
    load.stop()
    assert 200 not in statuses

    servers.kill("c")
    servers.start("c")
    assert servers.route("c", "GET", "shop" + FOREVER)[0] == 503
    servers.processes["a"].send_signal(signal.SIGCONT)
    wait_until(lambda: servers.route("c", "GET", "shop?max-age-ms=1000")[1] == "host-1", "c is up to date again", 90)


def files_in(directory):
    return {path: path.read_bytes() for path in pathlib.Path(directory).rglob("*") if path.is_file()}


@pytest.mark.long
def test_a_cluster_survives_a_lost_majority_a_killed_restore_and_an_old_node(servers):
    servers.grow()
    servers.operate("a", "POST", "/lead")  # Its log has each write, which only a majority needs to have.
    keys = ["key%d" % number for number in range(300)]
    servers.write("a", keys)
    servers.operate("a", "POST", "/compare-states")
    status, output = servers.restore("b", "--restore=%s/a" % servers.directory, "--past-gaps")
    assert status == 1 and "node_options::data_directory" in output, output
    for name in "abc":
        servers.kill(name)
    shutil.rmtree(servers.directory + "/b")
    old_a, old_c = servers.set_aside("a"), servers.set_aside("c")
    survivor = files_in(old_a)

    arguments = "--restore=" + old_a, servers.seed("b")
    has_killed = False
    while not has_killed:  # The restore may finish before the signal.
        shutil.rmtree(servers.directory + "/a", ignore_errors=True)
        with servers.launch("a", *arguments) as restore:
            while restore.poll() is None and not os.path.exists(servers.directory + "/a/acceptor"):
                pass
            restore.kill()
        assert restore.returncode in (0, -signal.SIGKILL)
        has_killed = not os.path.exists(servers.directory + "/a/identity")
    status, output = servers.restore("a", *arguments)
    assert status == 0 and "minority" in output, output
    assert files_in(old_a) == survivor

    servers.start("a", servers.seed("b"))
    servers.await_status("a", "only one acceptor")
    assert servers.route("a", "PUT", "early", "refused")[0] != 200
    servers.grow()
    servers.write("b", ["later"])

    servers.kill("c")
    os.rename(servers.directory + "/c", servers.directory + "/new-c")
    os.rename(old_c, servers.directory + "/c")
    servers.start("c", servers.seed("a"))
    wait_until(lambda: "different-clusters" in servers.operate("a", "GET", "/problems"), "a reports the old node", 90)
    assert servers.route("c", "PUT", "stale", "lost")[0] != 200
    assert servers.ask("a", "admin", "GET", "/ok-to-stop")[0] == 503
    assert servers.missing("b", [*keys, "later"]) == []


@pytest.mark.long
def test_a_cluster_returns_from_a_backup_and_changes_its_secret_while_it_runs(servers):
    keys, backup = ["key%d" % number for number in range(20)], servers.directory + "/today.backup"
    servers.write("a", keys)
    servers.operate("a", "POST", "/backup", backup)
    servers.kill("a")
    shutil.rmtree(servers.directory + "/a")
    assert servers.restore("a", "--restore=" + backup)[0] == 0
    servers.start("a")
    servers.grow()

    newer = "another secret, which is newer"
    for step, secrets in enumerate(([SECRET, newer], [newer, SECRET], [newer])):
        for name in "abc":
            servers.operate(name, "PUT", "/secrets", "\n".join(secrets))
            keys.append("%s%d" % (name, step))
            servers.write(name, keys[-1:])
            assert name == "c" or "credentials-differ" in servers.operate(name, "GET", "/problems")
    servers.secrets = newer
    wait_until(lambda: servers.ask("c", "admin", "GET", "/ok-to-stop")[0] == 200, "c may stop", 90)
    servers.kill("c")
    servers.start("c")
    wait_until(lambda: servers.operate("c", "GET", "/problems") == "", "the cluster has no problem", 90)
    assert servers.missing("c", keys) == []


@pytest.mark.long
def test_with_certificates_a_session_outlasts_an_outage_and_then_ends_with_its_routes(scratch):
    servers = Servers(scratch)
    servers.secrets, servers.authority = "", Authority(scratch + "/authority")
    servers.start("a")
    servers.operate("a", "POST", "/bootstrap")
    servers.grow()
    assert servers.route("b", "PUT", "shop?session=s", "to shop")[:2] == (409, "the session is not open\n")
    assert servers.ask("b", "port", "PUT", "/sessions/s?ttl-ms=8000")[0] == 200
    assert servers.route("b", "PUT", "shop?session=s", "to shop")[0] == 200
    servers.write("b", ["stays"])
    for name in "abc":
        servers.kill(name)
    time.sleep(9)
    for name in "abc":
        servers.start(name)
    wait_until(lambda: servers.route("c", "PUT", "later", "to later")[0] == 200, "the cluster serves", 90)
    assert servers.missing("c", ["shop"]) == []
    wait_until(lambda: servers.missing("a", ["shop", "stays", "later"]) == ["shop"], "the session ends", 90)


def test_bad_input_gets_an_error_and_changes_nothing(servers):
    assert servers.route("a", "PUT", "shop", "host-1")[0] == 200
    assert servers.route("a", "PUT", "shop", "x" * 5000)[0] == 413
    assert servers.route("a", "PUT", "shop", iter([b"in chunks"]))[0] in (400, None)  # The server may close first.
    assert servers.route("a", "GET", "shop?max-age-ms=1s")[0] == 400
    assert servers.route("a", "GET", "shop?after=soon")[0] == 400
    assert servers.route("a", "GET", "shop?after=1-0-0")[:2] == (200, "host-1")
    for method, path, body, text in (
        ("POST", "/bootstrap", "", "exists"),
        ("PUT", "/members/b", "nowhere", "address"),
        ("DELETE", "/members/z", "", "z"),
        ("PUT", "/secrets", "", "secrets"),
        ("POST", "/step-down", "", "no other node"),
    ):
        status, error, _ = servers.ask("a", "admin", method, path, body)
        assert status == 503 and text in error, error
    twice = subprocess.run(servers.command("b", "b"), capture_output=True, text=True, timeout=90)
    assert twice.returncode == 2 and "'b'" in twice.stderr, twice.stderr
    assert servers.route("a", "GET", "shop")[:2] == (200, "host-1")


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")
def test_a_bootstrap_needs_an_answer_from_each_address_of_a_seed(scratch):
    """The first address of the name is the empty node itself. A member at the second one might be restarting."""
    servers, hosts = Servers(scratch), pathlib.Path(scratch, "hosts")
    hosts.write_text("127.0.0.1 seeds.test\n127.0.0.2 seeds.test\n")
    with own_mounts():
        run("mount", "--bind", str(hosts), "/etc/hosts")
        servers.start("a", "--seed=seeds.test:%d" % servers.ports["a"]["address"])
        status, text, _ = servers.ask("a", "admin", "POST", "/bootstrap")
        assert status != 200 and "a cluster may exist there: 127.0.0.2" in text, text
        hosts.write_text("127.0.0.1 seeds.test\n::1 seeds.test\n")  # The node does not listen on IPv6.
        servers.operate("a", "POST", "/bootstrap")


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")
def test_a_bootstrap_does_not_wait_for_a_silent_name_server(scratch):
    resolver = pathlib.Path(scratch, "resolv.conf")
    resolver.write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    with own_network(), own_mounts(), socket.socket(type=socket.SOCK_DGRAM) as name_server:
        name_server.bind(("127.0.0.1", 53))
        run("mount", "--bind", str(resolver), "/etc/resolv.conf")
        servers = Servers(scratch)
        servers.start("a", "--seed=seeds.test:7101")
        status, text, _ = servers.ask("a", "admin", "POST", "/bootstrap")
        assert status != 200 and "the name server does not answer for seeds.test" in text, text
