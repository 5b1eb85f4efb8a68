"""Links between three hosts: they are encrypted, and a user's role cannot crowd out Paxos. Needs root, like hosts.py."""

import json
import os
import socket

import pytest

from cluster import BIN, EVERY_ROLE, Load, wait_until
from hosts import HOSTS, TAG


@pytest.fixture
def hosts(start_hosts):
    hosts = start_hosts("flooding-node", EVERY_ROLE + ["flooder"])
    wait_until(lambda: hosts.logged("leader is active"), "the first election", 60)
    return hosts


def test_recorded_traffic_contains_no_key_and_no_value(hosts):
    every_protocol = 3
    packets, load = [], Load()
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as tap:
        tap.bind((TAG + "a", every_protocol))

        def record():  # Heartbeats keep recv() from blocking forever.
            while not load.stopping.is_set():
                packets.append(tap.recv(1 << 17))

        load.run(record)
        # Only the packets with the value are this large.
        wait_until(
            lambda: hosts.command("a", "SET", "private-key", "private-value" * 100)[0] == "OK"
            and sum(len(each) > 1300 for each in packets) >= 10,
            "recorded writes",
            60,
        )
        load.stop()
    assert not any(b"private-" in each for each in packets), "a key or value is sent in plain text"


@pytest.mark.alone
def test_a_flooding_role_causes_no_election_and_closes_no_link(hosts):
    """A role that sends 1 GiB to slow hosts causes no election and closes no link."""

    def flooder(name):
        status = hosts.run(
            name, os.path.join(BIN, "synod-ctl"), "--config-file=" + hosts.config, "--node=" + name, "--json", "status"
        )
        return json.loads(status)[0].get("roles", {}).get("flooder", {})

    wait_until(lambda: hosts.logged("connected with node") >= 6, "connected")
    if not hosts.slow_down():
        pytest.skip("this kernel cannot slow down a link")
    leader = hosts.leader()
    passive = next(each for each in HOSTS if each != leader)
    events = lambda: (hosts.logged("leader is active"), hosts.logged("lost connection to node"))
    before = events()

    def serves_until_all_is_sent():
        reply = hosts.command(passive, "SET", "during", "the flood")[0]
        assert reply == "OK", "a write during the flood: " + reply
        return flooder(leader).get("sent") == 1 << 30

    wait_until(serves_until_all_is_sent, "sent 1 GiB", 120)
    assert events() == before, "elections and closed links: %s before the flood, %s after it" % (before, events())
    assert hosts.logged("16 MiB of unsent messages") > 0, "dropped messages are not logged"
    hosts.speed_up()
    wait_until(lambda: flooder(passive).get("received", 0) >= 16 << 20, "received what was queued", 60)
