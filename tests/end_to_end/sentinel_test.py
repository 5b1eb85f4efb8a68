"""Client libraries fail over through Sentinel when their node is killed, frozen or cut off. Needs root, like hosts.py.

The test prints the seconds without service; the scenarios have the exact limits of the nodes. It runs redis-py. With
--all-libraries it also runs Debian's ruby-redis, and ioredis, which must be in NODE_PATH. With --measure, each fault is repeated
five times."""

import json
import os
import statistics
import subprocess
import sys
import time

import pytest
import redis

from cluster import Load, openssl, wait_until, write_private
from hosts import HOSTS, TAG
from network import ip
from secure_cluster import PASSWORD

PORT, SENTINEL_PORT, PATIENCE = 7201, 26379, 60
LIBRARIES = {"redis-py": (sys.executable, "redis_py.py"), "ioredis": ("node", "ioredis.js"), "redis-rb": ("ruby", "redis_rb.rb")}


class Application:
    """A process that increments a key with one library. Its results must rise, or an acknowledged write was lost."""

    def __init__(self, library, settings):
        interpreter, script = LIBRARIES[library]
        path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "sentinel_clients", script)
        self.process = subprocess.Popen([interpreter, path, json.dumps(settings)], stdout=subprocess.PIPE, text=True)
        self.library, self.results, self.longest_pause, self.load = library, 0, 0, Load()
        self.load.run(self.read_results)

    def read_results(self):
        last_value, last_time = 0, time.monotonic()
        for line in self.process.stdout:
            assert int(line) > last_value, "%s gets %d after %d" % (self.library, int(line), last_value)
            self.longest_pause = max(self.longest_pause, time.monotonic() - last_time)
            last_value, last_time = int(line), time.monotonic()
            self.results += 1

    def wait_for_service(self):
        """Returns the longest pause since the previous call."""
        wanted = self.results + 10  # The first results may have been in flight.
        wait_until(lambda: self.results >= wanted or self.load.problems, self.library + " gets results", PATIENCE)
        pause, self.longest_pause = self.longest_pause, 0
        return pause

    def stop(self):
        self.process.kill()
        self.process.wait()
        self.load.stop()


def connect(name, settings):
    return redis.Redis(
        HOSTS[name],
        PORT,
        socket_timeout=PATIENCE,
        decode_responses=True,
        username=settings.get("user"),
        password=settings.get("password"),
        ssl="certificate" in settings,
        ssl_ca_certs=settings.get("certificate"),
    )


def connect_to_sentinel(name, settings):
    if "has_sentinel_port" not in settings:
        return connect(name, settings)
    return redis.Redis(
        HOSTS[name], SENTINEL_PORT, socket_timeout=PATIENCE, decode_responses=True, ssl=True, ssl_ca_certs=settings["certificate"]
    )


def known_masters(name, settings):
    """A node that was silent resets all connections once, also those that were opened after its return."""
    try:
        return connect_to_sentinel(name, settings).sentinel_masters()
    except redis.ConnectionError:
        return {}


def agreed_master(settings):
    """Waits until all nodes know each other and name the same master. Returns its name."""
    named = set()

    def all_agree():
        states = [known_masters(name, settings).get("mymaster", {}) for name in HOSTS]
        named.clear()
        named.update(state.get("ip") for state in states)
        return len(named) == 1 and all(state.get("num-other-sentinels") == 2 for state in states)

    wait_until(all_agree, "all nodes name the same master", PATIENCE)
    return next(name for name, address in HOSTS.items() if address in named)


def subscribe(name, settings):
    """Returns a connection that is subscribed to +switch-master. Unlike the library's subscribers, it never reconnects."""
    connection = connect_to_sentinel(name, settings).connection_pool.make_connection()
    connection.send_command("SUBSCRIBE", "+switch-master")
    assert connection.read_response() == ["subscribe", "+switch-master", 1], "SUBSCRIBE"
    return connection


def expect_switch_from(victim, subscriber):
    """Skips earlier switches."""
    while (announced := subscriber.read_response()[2].split())[1] != HOSTS[victim]:
        pass
    expected = [["mymaster", HOSTS[victim], str(PORT), HOSTS[name], str(PORT)] for name in HOSTS if name != victim]
    assert announced in expected, "+switch-master says %s" % announced


def expect_unready(name, subscriber, settings):
    try:
        pytest.fail("the subscriber of a node that is cut off gets %s" % subscriber.read_response())
    except redis.ConnectionError:
        pass
    with pytest.raises(redis.RedisError):  # The node disconnects returning clients once more, and then refuses commands.
        connect(name, settings).get("key")
    client = connect(name, settings)
    assert client.ping() and client.info("replication")["synod_ready"] == "no", "an unready node answers PING and INFO"
    assert (
        client.sentinel_get_master_addr_by_name("mymaster") is None and not client.sentinel_masters()
    ), "an unready node names a master"


@pytest.fixture(params=["plain", "users-and-tls", "sentinel-port"])
def settings(request, scratch):
    """The settings of the clients."""
    if request.param == "plain":
        return {}
    write_private(scratch + "/users", "app read,write %s\n" % PASSWORD["hash"])
    openssl(
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-noenc",
        "-subj",
        "/CN=nodes",
        "-keyout",
        scratch + "/key",
        "-addext",
        "subjectAltName=" + ",".join("IP:" + address for address in HOSTS.values()),
        "-out",
        scratch + "/certificate",
    )
    secure = {"user": "app", "password": PASSWORD["password"], "certificate": scratch + "/certificate"}
    return {**secure, "has_sentinel_port": True} if request.param == "sentinel-port" else secure


@pytest.fixture
def hosts(start_hosts, settings, scratch):
    if not settings:  # SENTINEL must not name a wildcard.
        return start_hosts(top="allow-plain-traffic = true\n", ports='resp = "0.0.0.0:%d"' % PORT)
    return start_hosts(
        top='users-file = "%s/users"\n' % scratch,
        extra='[resp-tls]\ncertificate = "{0}/certificate"\nkey = "{0}/key"\n'.format(scratch),
        ports='resp = "HOST:%d"\nsentinel = "HOST:%d"' % (PORT, SENTINEL_PORT),
    )


@pytest.mark.parametrize("fault", ["killed", "frozen", "cut-off-from-peers"])
def test_libraries_follow_the_new_master_and_lose_no_write(hosts, settings, pytestconfig, fault):
    libraries = LIBRARIES if pytestconfig.getoption("all_libraries") else ["redis-py"]
    port = SENTINEL_PORT if "has_sentinel_port" in settings else PORT
    title = "users and TLS, sentinels at %d" % port if settings else "plain"
    begin, end = hosts.fault(fault)
    ip("address", "add", "10.77.0.9/24", "dev", TAG)
    agreed_master(settings)
    applications = [
        Application(library, {**settings, "sentinels": [(address, port) for address in HOSTS.values()]}) for library in libraries
    ]
    try:
        pauses = {application: [] for application in applications}
        for _ in range(5 if pytestconfig.getoption("measure") else 1):
            agreed_master(settings)
            subscribers = {name: subscribe(name, settings) for name in HOSTS}
            for application in applications:
                application.wait_for_service()
            victim = agreed_master(settings)
            while subscribers[victim].can_read():  # A stall of a busy machine also moves the master.
                subscribers[victim].read_response()
            begin(victim)
            for name in HOSTS.keys() - {victim}:
                expect_switch_from(victim, subscribers[name])
            for application in applications:
                pauses[application].append(application.wait_for_service())
            if fault == "cut-off-from-peers":
                expect_unready(victim, subscribers[victim], settings)
            end(victim)
            wait_until(lambda: known_masters(victim, settings), "node %s is ready again" % victim, PATIENCE)
        for application, seconds in pauses.items():
            print(
                "%s, %s, node %s: longest pause %.2f s, median of %d trials %.2f s"
                % (application.library, title, fault, max(seconds), len(seconds), statistics.median(seconds)),
                flush=True,
            )
    finally:
        for application in applications:
            application.stop()


@pytest.mark.parametrize("settings", ["sentinel-port"], indirect=True)
def test_the_sentinel_port_reports_its_mode_and_keeps_a_client_without_a_login(hosts, settings):
    ip("address", "add", "10.77.0.9/24", "dev", TAG)
    master = agreed_master(settings)
    client = connect_to_sentinel("a", settings)
    first_id = client.client_id()
    assert client.info()["redis_mode"] == "sentinel" and client.execute_command("ROLE") == ["sentinel", ["mymaster"]]
    assert [other["port"] for other in client.sentinel_sentinels("mymaster")] == [SENTINEL_PORT] * 2
    assert {other["ip"] for other in client.sentinel_slaves("mymaster")} == set(HOSTS.values()) - {HOSTS[master]}
    assert client.sentinel_master("mymaster")["num-slaves"] == client.info()["master0"]["slaves"] == 2
    assert all(client.ping() for _ in range(2000)) and client.client_id() == first_id
