"""A client gives up after 1 s, and writes a newer value through another node. The scenarios timeout-during-* have all lengths."""

import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time

import pytest

from cluster import EVERY_ROLE, Cluster, wait_until
from hosts import HOSTS, TAG
from network import ip

IMPATIENT_CLIENT = pathlib.Path(__file__).with_name("impatient_client.rb")


def connected(cluster, name):
    client = cluster.client(name, 60)
    client.retry("SET", "probe", 1)
    return client


def freeze(cluster, name):
    cluster.signal(name, signal.SIGSTOP)
    os.waitpid(cluster.processes[name].pid, os.WUNTRACED)  # Until then, a thread may still read.


@pytest.mark.main_use
@pytest.mark.parametrize("victim", ["leader", "passive"])
def test_no_command_follows_a_timeout_during_a_pause(cluster, victim):
    leader = cluster.leader()
    others = [name for name in "abc" if name != leader]
    victim = leader if victim == "leader" else others.pop()
    impatient, other = connected(cluster, victim), connected(cluster, others[0])
    freeze(cluster, victim)
    impatient.send(["SET", "key", "old"])
    time.sleep(1)
    impatient.close()
    other.retry("SET", "key", "new")
    cluster.signal(victim, signal.SIGCONT)
    cluster.wait_for_service()
    assert connected(cluster, victim).retry("GET", "key") == b"new"


@pytest.mark.main_use
def test_a_sole_node_drops_what_a_client_has_abandoned_during_its_pause(serving):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    impatient, patient = connected(cluster, "a"), connected(cluster, "a")
    freeze(cluster, "a")
    impatient.send(["SET", "abandoned", 1])
    patient.send(["SET", "awaited", 1])
    time.sleep(1)
    impatient.close()
    cluster.signal("a", signal.SIGCONT)
    assert patient.read() == "OK"
    assert patient("MGET", "abandoned", "awaited") == [None, b"1"]


def test_a_client_that_has_closed_only_its_sending_side_during_a_pause_gets_all_replies(serving):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    client = connected(cluster, "a")
    freeze(cluster, "a")
    client.send(["SET", "probe", 2], ["GET", "probe"])
    client.sock.shutdown(socket.SHUT_WR)
    time.sleep(1)
    cluster.signal("a", signal.SIGCONT)
    assert "TRYAGAIN" in str(client.read()) and client.read() == b"1"


def test_the_commands_of_clients_that_send_and_close_are_performed(cluster):
    for i in range(300):
        with socket.create_connection(("127.0.0.1", cluster.resp["abc"[i % 3]])) as sender:
            sender.sendall(b"INCR n\r\n")
    wait_until(lambda: connected(cluster, "a")("GET", "n") == b"300", "all commands are performed")


@pytest.mark.long
@pytest.mark.parametrize("fault", ["frozen", "cut-off-from-peers"])
def test_redis_rb_never_loses_its_newer_write(start_hosts, fault):
    if not shutil.which("ruby") or subprocess.run(["ruby", "-e", "require 'redis'"], capture_output=True).returncode != 0:
        pytest.skip("ruby-redis is missing; the stage extended installs it")
    hosts = start_hosts(top="allow-plain-traffic = true\n", ports='resp = "0.0.0.0:7201"')
    ip("address", "add", "10.77.0.9/24", "dev", TAG)
    begin, end = hosts.fault(fault)
    for trial, seconds in enumerate([1.1, 1.2, 1.4, 1.7] * 2):
        for name in HOSTS:
            wait_until(lambda: hosts.command(name, "SET", "probe", "1")[0] == "OK", "service at " + name, 30)
        leader = hosts.leader()
        others = [name for name in HOSTS if name != leader]
        victim = leader if trial < 4 else others.pop()
        command = ["ruby", IMPATIENT_CLIENT, HOSTS[victim], HOSTS[others[0]], "key%d" % trial]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            assert client.stdout.readline() == "connected\n"
            begin(victim)
            print(file=client.stdin, flush=True)
            time.sleep(seconds)
            end(victim)
            assert client.stdout.readline() == "written\n"
        wait_until(lambda: hosts.command(victim, "SET", "probe", "1")[0] == "OK", "the node returns", 30)
        assert hosts.command(victim, "GET", "key%d" % trial)[0] == "new", "after an outage of %s s" % seconds
