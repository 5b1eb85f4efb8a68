#!/usr/bin/python3
"""Three hosts in network namespaces: links that are slow break none. Then the active leader is cut off whole, then from one other
host only, then one of its connections is reset. A majority that can talk makes progress, what was cut off catches up, and no reset costs
a leader its lead. Needs root; exits with 77 (skipped) without."""

import os
import time

from cluster import check
from hosts import HOSTS, Hosts

LARGEST_VALUE = 8 << 20


def wait_for(hosts, name, limit):
    begin = time.monotonic()
    while hosts.command(name, "SET", "probe", "1")[0] != "OK":
        check(time.monotonic() - begin < limit, "no service at %s within %s s" % (name, limit))
    return time.monotonic() - begin


def wait_until(condition, text, limit):
    begin = time.monotonic()
    while not condition():
        check(time.monotonic() - begin < limit, "%s within %s s" % (text, limit))
        time.sleep(0.05)


def large_value(hosts):
    """Links that take seconds for one message are slow, and not cut."""
    lost = hosts.told("lost connection to node")
    value = os.path.join(hosts.dir, "value")
    with open(value, "wb") as f:
        f.write(os.urandom(LARGEST_VALUE))
    if not hosts.slow_down():
        return print("network: this kernel slows no link down")

    def set_at_a():
        with open(value, "rb") as f:
            return hosts.command("a", "-x", "SET", "large", stdin=f)[0]

    out = set_at_a()
    check(out == "OK" or "may or may not" in out, "SET of a large value: %s" % out)  # Longer than request-timeout.
    time.sleep(10)  # It is still on its way to some; nothing is to happen.
    check(hosts.told("lost connection to node") == lost, "a link that is slow is taken for one that is cut")
    hosts.speed_up()
    wait_until(lambda: set_at_a() == "OK", "a large value is not taken", 30)  # What is still under way goes first.
    check(hosts.command("b", "STRLEN", "large")[0] == str(LARGEST_VALUE), "a large value is not there")
    wait_until(hosts.use_own_replicas, "a gateway does not go back to the replica beside it", 20)
    print("network: a large value over slow links")


with Hosts() as hosts:
    for name in HOSTS:
        wait_for(hosts, name, 30)
    large_value(hosts)
    hosts.increment("a", 1, 15)
    for name in HOSTS:  # No replica may still be fetching the large values from the host that is cut off next.
        wait_for(hosts, name, 60)
    wait_until(hosts.use_own_replicas, "a gateway does not go back to its own replica", 60)
    victim = hosts.leader()
    others = [n for n in HOSTS if n != victim]
    hosts.cut(victim)
    for name in others:  # A command that is sent during the election may time out.
        wait_for(hosts, name, 30)
    hosts.increment(others[0], 2, 15)
    hosts.increment(others[1], 3, 15)
    out, _ = hosts.command(victim, "GET", "n")
    check("TIMEOUT" in out, "a host that is cut off reads nothing: %s" % out)
    out, _ = hosts.command(victim, "SET", "n", "100")
    check("may or may not" in out or "was not performed" in out, "nor does it acknowledge: %s" % out)
    # Until both sides have given the connections up: the harder case of healing.
    wait_until(lambda: hosts.told("lost connection to node") == 4, "a cut link is not found by both sides", 20)
    hosts.heal(victim)
    wait_for(hosts, victim, 30)
    value = int(hosts.command(victim, "GET", "n")[0])
    check(value in (3, 100), "after healing: %s" % value)
    print("network: the active leader's host cut off and healed")

    victim = hosts.leader()
    other = [n for n in HOSTS if n != victim][0]
    hosts.command("a", "SET", "n", "0")
    wait_until(hosts.use_own_replicas, "a gateway does not go back to the replica beside it", 60)  # The cut must not be between them.
    hosts.cut(victim, other)
    slow = 0
    for i in range(1, 31):
        begin = time.monotonic()
        hosts.increment("abc"[i % 3], i, 15)
        slow += time.monotonic() - begin > 0.5
        time.sleep(0.1)
    check(slow <= 10, "%d of 30 commands took more than half a second: leaders duel" % slow)
    hosts.heal(victim, other)
    wait_for(hosts, victim, 30)
    print("network: the active leader cut from one other host only")

# The leader keeps its lead only while the third node receives its pongs. The default intervals are too short for a busy machine.
with Hosts(extra='[leader]\nmin-timeout = "4s"\nping-interval = "1s"\n') as hosts:
    for name in HOSTS:
        wait_for(hosts, name, 60)
    victim = hosts.leader()
    other = [n for n in HOSTS if n != victim][0]
    leads, lost = hosts.told("leader is active"), hosts.told("lost connection to node")
    for i in range(1, 9):
        hosts.reset(victim, other)
        hosts.increment("abc"[i % 3], i, 15)
    if hosts.told("lost connection to node") == lost:
        print("network: this kernel resets no connections")
    else:
        check(hosts.told("leader is active") == leads, "a reset connection is no silence: the leader keeps its lead")
        print("network: connections of the active leader reset")
