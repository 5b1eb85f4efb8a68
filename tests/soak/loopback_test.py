"""The faults of the network have an effect on existing connections, and that effect stops."""

import os
import select
import socket
import time

import pytest

from loopback import Loopback, ports_of, silent_ports, slow_ports


@pytest.fixture
def network():
    with Loopback() as private:
        if not (private.supports(silent_ports([1])) and private.supports(slow_ports([1], 1, 0))):
            pytest.skip("needs root, nftables, tun devices and traffic control")
        yield private


@pytest.fixture
def link(network):
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname(), timeout=60) as one:
        with server.accept()[0] as other:
            other.settimeout(60)
            yield one, other


def seconds_to_send(sender, receiver, size):
    started = time.monotonic()
    sender.sendall(bytes(size))
    assert receiver.makefile("rb").read(size) == bytes(size)
    return time.monotonic() - started


def test_a_silent_port_receives_its_data_only_after_the_fault(network, link):
    one, other = link
    with network.start(silent_ports(ports_of(os.getpid()))):
        one.send(b"x")
        assert not select.select([other], [], [], 0.3)[0]
    assert other.recv(1) == b"x"


def test_a_slow_port_has_a_delay_in_both_directions_and_a_limited_rate(network, link):
    one, other = link
    with network.start(slow_ports([other.getsockname()[1]], megabits_per_second=1, round_trip_seconds=0.04)):
        assert min(seconds_to_send(one, other, 1), seconds_to_send(other, one, 1)) >= 0.02
        assert seconds_to_send(one, other, 60_000) >= 0.3
    seconds_to_send(one, other, 1)
