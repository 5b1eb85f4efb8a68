"""Three hosts in network namespaces, with only a secret file. Tests use the fixture `start_hosts`, which needs root."""

import re
import signal
import subprocess
import time

from cluster import check
from network import ip, limit_rate

TAG = "synod"  # the name of the Network
HOSTS = {"a": "10.77.0.1", "b": "10.77.0.2", "c": "10.77.0.3"}
OUTAGES = ("TRYAGAIN", "TIMEOUT", "UNKNOWN", "Error: Server closed", "Error: Connection reset")  # as redis-cli prints them


class Hosts:
    """Faults and clients for a running NetworkCluster."""

    def __init__(self, cluster):
        self.cluster, self.network = cluster, cluster.network
        self.dir, self.config, self.processes, self.start = cluster.dir, cluster.config, cluster.processes, cluster.start

    def cut(self, one, other=None):
        """Cuts host `one` off from `other`, or from all hosts if `other` is None."""
        if other is None:
            return ip("link", "set", TAG + one, "nomaster")
        self.network.ip(one, "route", "add", "blackhole", HOSTS[other] + "/32")
        self.network.ip(other, "route", "add", "blackhole", HOSTS[one] + "/32")

    def heal(self, one, other=None):
        if other is None:
            return ip("link", "set", TAG + one, "master", TAG)
        self.network.ip(one, "route", "delete", "blackhole", HOSTS[other] + "/32")
        self.network.ip(other, "route", "delete", "blackhole", HOSTS[one] + "/32")

    def fault(self, kind):
        """Returns two functions that take a host's name. The first causes the fault, and the second repairs it."""

        def each_link(change):
            return lambda name: [change(name, other) for other in HOSTS if other != name]

        def send(number):
            return lambda name: self.cluster.signal(name, number)

        return {
            "killed": (self.cluster.kill, self.start),
            "frozen": (send(signal.SIGSTOP), send(signal.SIGCONT)),
            "cut-off-from-peers": (each_link(self.cut), each_link(self.heal)),
            "cut-off-from-all": (self.cut, self.heal),
        }[kind]

    def connections(self, one, other):
        """Returns the pairs of addresses of the connections between two hosts."""
        return {
            line.split()[2] + line.split()[3]
            for line in self.run(one, "ss", "-Htn", "state", "established", "dst", HOSTS[other]).splitlines()
        }

    def reset(self, one, other):
        """Resets the connections between two hosts. Returns False if the kernel cannot do that."""
        before = self.connections(one, other)
        self.run(one, "ss", "-K", "-tn", "dst", HOSTS[other])
        return not before & self.connections(one, other)

    def slow_down(self, mbit=16):
        """Limits each host's outgoing traffic. Returns False if the kernel does not support this."""
        try:
            for name in HOSTS:
                limit_rate("e0", mbit, prefix=self.network.on(name))
        except OSError:
            return False
        return True

    def speed_up(self):
        for name in HOSTS:
            subprocess.run([*self.network.on(name), "tc", "qdisc", "delete", "dev", "e0", "root"], check=True)

    def lose_packets(self, name, percent):
        """Drops that share of the packets from and to the other hosts. Returns False if the kernel does not support this."""
        rules = "".join(
            "chain %s { type filter hook %s priority 0; meta %s != lo numgen random mod 100 < %d drop; }\n"
            % (hook, hook, interface, percent)
            for hook, interface in (("input", "iifname"), ("output", "oifname"))
        )
        return (
            subprocess.run(
                [*self.network.on(name), "nft", "-f", "-"], input="table ip loss {\n%s}\n" % rules, text=True
            ).returncode
            == 0
        )

    def sent_bytes(self):
        """Returns the total that all hosts have sent to the network."""
        return sum(int(self.run(name, "cat", "/sys/class/net/e0/statistics/tx_bytes")) for name in HOSTS)

    def logged(self, text):
        """Returns how often the nodes have logged this text in total."""
        return sum(self.cluster.logged(name, text) for name in HOSTS)

    def uses_local_replicas(self):
        """Returns whether every gateway uses its local replica."""
        logs = [open(self.cluster.log(name)).read() for name in HOSTS]
        return all(re.findall(r"uses the replica of (\w+)", log)[-1] == "this" for log in logs)

    def run(self, name, *command, limit=20, stdin=None):
        """Runs a program on that host. Returns what it prints."""
        return subprocess.run(
            [*self.network.on(name), *command],
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=limit,
        ).stdout.strip()

    def command(self, name, *args, **options):
        """Sends a command with redis-cli on that host. Returns the reply and its duration in seconds."""
        begin = time.monotonic()
        out = self.run(name, "redis-cli", "-p", "7201", *args, **options)
        return out, time.monotonic() - begin

    def increment(self, name, expected, within):
        """Increments the key n exactly once. An election can make any command fail, so this handles errors as an application would."""
        begin = time.monotonic()

        def send(*args):
            out, _ = self.command(name, *args)
            check(
                time.monotonic() - begin < within,
                "INCR at %s takes more than %s s; %s returns: %s" % (name, within, args[0], out),
            )
            return out

        while (out := send("INCR", "n")).startswith(OUTAGES):
            while (
                send("SET", "probe", "1") != "OK"
            ):  # A gateway has one session, so this write makes the outcome of the INCR final.
                pass
            while (out := send("GET", "n")).startswith(OUTAGES):
                pass
            if int(out or 0) != expected - 1:
                break
        check(out == str(expected), "INCR at %s: %s, expected %s" % (name, out, expected))

    def leader(self):
        """Returns the node that has logged an active leader with the highest round."""
        by_round = {}
        for name in HOSTS:
            for line in open(self.cluster.log(name)):
                found = re.search(r"leader is active under ballot (\d+)", line)
                if found:
                    by_round[int(found.group(1))] = name
        return by_round[max(by_round)]
