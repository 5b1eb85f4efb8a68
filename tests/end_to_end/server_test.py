"""The example server: a program that has no cluster file, and is operated through its own admin port."""

import contextlib
import http.client
import itertools
import os
import shutil
import signal
import socket
import subprocess
import time

import pytest

from cluster import BIN, Load, free_ports, wait_until

FOREVER = "?max-age-ms=1000000"


class Servers:
    def __init__(self, directory):
        self.directory, self.processes = directory, {}
        self.ports = {name: dict(zip(("address", "port", "admin"), free_ports(3))) for name in "abc"}

    def address(self, name):
        return "127.0.0.1:%d" % self.ports[name]["address"]

    def command(self, name, *members):
        return [
            os.path.join(BIN, "server"),
            *("--name=" + name, "--address=" + self.address(name), "--data-dir=%s/%s" % (self.directory, name)),
            *("--port=%d" % self.ports[name]["port"], "--admin-port=%d" % self.ports[name]["admin"]),
            *("--member=%s=%s" % (member, self.address(member)) for member in members),
        ]

    def start(self, name, *members):
        environment = {**os.environ, "CLUSTER_SECRET": 'a secret with "quotes"'}
        self.processes[name] = subprocess.Popen(self.command(name, *members), env=environment)
        self.await_status(name, "ready: ")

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
            self.start(name, "a")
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


def test_bad_input_gets_an_error_and_changes_nothing(servers):
    assert servers.route("a", "PUT", "shop", "host-1")[0] == 200
    assert servers.route("a", "PUT", "shop", "x" * 5000)[0] == 413
    assert servers.route("a", "PUT", "shop", iter([b"in chunks"]))[0] in (400, None)  # The server may close first.
    assert servers.route("a", "GET", "shop?max-age-ms=1s")[0] == 400
    for method, path, body, text in (
        ("POST", "/bootstrap", "", "exists"),
        ("PUT", "/members/b", "nowhere", "address"),
        ("DELETE", "/members/z", "", "z"),
    ):
        status, error, _ = servers.ask("a", "admin", method, path, body)
        assert status == 503 and text in error, error
    twice = subprocess.run(servers.command("b", "b"), capture_output=True, text=True, timeout=90)
    assert twice.returncode == 2 and "'b'" in twice.stderr, twice.stderr
    assert servers.route("a", "GET", "shop")[:2] == (200, "host-1")
