"""HAProxy with the example file in front of three hosts. Needs root, like hosts.py.

A rolling restart causes no error reply, and every command that takes effect is answered. Clients continue when a node is killed,
frozen or cut off from its peers. The test prints their longest pauses; the scenarios have the exact limits of the nodes.
With --measure, each fault is repeated on every node, three times."""

import base64
import ssl
import statistics
import time

import pytest

from cluster import Client, Load, ReplyError, ctl, make_certificate, wait_until, write_private
from hosts import HOSTS, TAG
from monitoring import example, get, program, server
from network import ip
from secure_cluster import PASSWORD

OWN_ADDRESS = "10.77.0.9"
PORT, HTTP_PORT = 7200, 7401
PATIENCE = 60


class Clients:
    """Each client increments its own counter in pipelines, and connects again when its connection ends."""

    def __init__(self, count=6):
        self.answered, self.errors, self.last_reply, self.longest_pause = [0] * count, [], [time.monotonic()] * count, 0
        self.prefix = "n%f:" % time.monotonic()
        self.load = Load()
        for index in range(count):
            self.load.run(self.run, index, [1, 1, 50, 2000][index % 4])

    def run(self, index, depth):
        client = None
        while not self.load.stopping.wait(0.002 if depth < 100 else 0.1):
            try:
                client = client or Client(PORT, PATIENCE)
                try:
                    client.send(*[("INCR", self.prefix + str(index))] * depth)
                except OSError:
                    pass  # The replies to the commands before may still be there.
                for _ in range(depth):
                    self.note(index, client.read(), depth)
            except OSError:
                client = None

    def note(self, index, reply, depth):
        if isinstance(reply, ReplyError):
            return self.errors.append(reply)
        now = time.monotonic()
        if depth < 100:
            self.longest_pause = max(self.longest_pause, now - self.last_reply[index])
        self.last_reply[index] = now
        self.answered[index] += 1

    def wait_for_all(self):
        since = time.monotonic()
        wait_until(lambda: self.load.problems or min(self.last_reply) > since, "every client gets a result", PATIENCE)


def is_ready(name):
    return get(HTTP_PORT, "/readyz?write", HOSTS[name])[0] == 200


def spread_clients():
    """Returns clients on all nodes. HAProxy has then seen that every node is ready."""
    seen = set()

    def reaches_all():
        try:
            seen.add(Client(PORT)("INFO", "server").decode().split("synod_node:")[1][0])
        except OSError:
            pass
        return len(seen) == len(HOSTS)

    wait_until(reaches_all, "HAProxy uses all nodes", PATIENCE)
    clients = Clients()
    clients.wait_for_all()
    return clients


@pytest.fixture
def hosts(start_hosts):
    hosts = start_hosts(top="allow-plain-traffic = true\n", ports='resp = "HOST:7201"\nhttp = "HOST:%d"' % HTTP_PORT)
    ip("address", "add", OWN_ADDRESS + "/24", "dev", TAG)
    wait_until(lambda: all(map(is_ready, HOSTS)), "all nodes are ready", PATIENCE)
    return hosts


@pytest.fixture
def haproxy(start, hosts):
    with open(hosts.dir + "/haproxy.cfg", "w") as config:
        config.write(
            example(
                "haproxy.cfg",
                {
                    "127.0.0.1:%d port %d" % (7201 + i, 7401 + i): "%s:7201 port %d" % (address, HTTP_PORT)
                    for i, address in enumerate(HOSTS.values())
                },
            )
        )
    start(server(program("haproxy"), "-f", config.name))


@pytest.mark.long
def test_a_rolling_restart_causes_no_error_and_loses_no_reply(hosts, haproxy):
    clients = spread_clients()
    for name in HOSTS:
        ctl("--config-file=" + hosts.config, "ok-to-stop", "--wait", name)
        hosts.processes[name].terminate()
        assert hosts.processes[name].wait(PATIENCE) == 0, "node %s does not stop cleanly" % name
        hosts.start(name)
        clients.wait_for_all()
    clients.load.stop()
    assert not clients.errors, "error replies during a rolling restart: %s" % clients.errors[:3]
    wait_until(lambda: is_ready("c"), "node c is ready", PATIENCE)
    performed = [int(Client(PORT).retry("GET", clients.prefix + str(index))) for index in range(len(clients.answered))]
    assert performed == clients.answered, "performed commands %s, answered ones %s" % (performed, clients.answered)
    print("rolling restart: %d commands, no error, longest pause %.2f s" % (sum(performed), clients.longest_pause))


@pytest.mark.parametrize("fault", ["killed", "frozen", "cut-off-from-peers", "cut-off-from-all"])
def test_clients_continue_when_a_node_fails(hosts, haproxy, pytestconfig, fault):
    begin, end = hosts.fault(fault)
    pauses = []
    for name in [*HOSTS] * 3 if pytestconfig.getoption("measure") else [hosts.leader()]:
        clients = spread_clients()
        begin(name)
        for _ in range(3):  # The first replies may have been in flight.
            clients.wait_for_all()
        clients.load.stop()
        end(name)
        wait_until(lambda: is_ready(name), "node %s is ready again" % name, PATIENCE)
        pauses.append(clients.longest_pause)
    print(
        "a node is %s: longest pause %.2f s, median of %d trials %.2f s"
        % (fault, max(pauses), len(pauses), statistics.median(pauses))
    )


def test_other_hosts_need_a_login_for_the_metrics(hosts):
    def restart(top, end=""):
        with open(hosts.config, "w") as f:
            f.write(top + plain_file + end)
        hosts.processes["a"].kill()
        hosts.processes["a"].wait()
        hosts.start("a")

    def status(path, user=None, password=PASSWORD["password"], tls=None):
        headers = {"Authorization": "Basic " + base64.b64encode(("%s:%s" % (user, password)).encode()).decode()} if user else {}
        return get(HTTP_PORT, path, HOSTS["a"], headers=headers, tls=tls)[0]

    plain_file = open(hosts.config).read()
    assert status("/metrics") == 403, "another host reads the metrics"
    restart("metrics-open = true\n")
    assert status("/metrics") == 200, "metrics-open has no effect"
    write_private(hosts.dir + "/users", "scraper monitor {0}\napp read,write,admin {0}\n".format(PASSWORD["hash"]))
    tls = ssl.create_default_context(cadata=make_certificate(hosts.dir + "/server"))
    tls.check_hostname = False
    restart(
        'users-file = "users"\nhttp-tls = true\n',
        '[resp-tls]\ncertificate = "server.crt"\nkey = "server.key"\nclient-authorities = "server.crt"\n',
    )
    found = [
        status("/livez"),
        status("/livez", tls=tls),
        status("/metrics", tls=tls),
        status("/metrics", "scraper", "wrong", tls),
        status("/metrics", "app", tls=tls),
        status("/metrics", "scraper", tls=tls),
    ]
    assert found == [0, 200, 401, 401, 403, 200], "statuses with TLS and users: %s" % found
