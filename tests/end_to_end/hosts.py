"""Three hosts in network namespaces, with only a secret file. Tests use the fixture `start_hosts`, which needs root."""

import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time

from cluster import BIN, EVERY_ROLE, check, ctl, write_private

TAG = "sy%d" % (os.getpid() % 100000)
HOSTS = {"a": "10.77.0.1", "b": "10.77.0.2", "c": "10.77.0.3"}
OUTAGES = ("TRYAGAIN", "TIMEOUT", "UNKNOWN", "Error: Server closed", "Error: Connection reset")  # as redis-cli prints them


def ip(*args, needed=True):
    done = subprocess.run(["ip", *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if needed and done.returncode != 0:
        raise PermissionError(done.stdout)


class Hosts:
    def __init__(self, program="synod-node", roles=EVERY_ROLE, extra="", ports='resp = "7201"'):
        """`extra` precedes the nodes in the cluster file, and `ports` is part of each node."""
        self.program, self.roles, self.extra, self.ports = program, roles, extra, ports

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="synod-test-")
        self.processes = {}
        try:
            self.create_network()
            self.write_config()
            self.start(*HOSTS)
        except BaseException as failure:
            self.__exit__(failure)
            raise
        return self

    def create_network(self):
        ip("link", "add", "name", TAG, "type", "bridge")
        ip("link", "set", TAG, "up")
        for name, address in HOSTS.items():
            ip("netns", "add", TAG + name)
            ip("link", "add", TAG + name, "type", "veth", "peer", "name", "e0", "netns", TAG + name)
            ip("link", "set", TAG + name, "master", TAG, "up")
            ip("-n", TAG + name, "address", "add", address + "/24", "dev", "e0")
            ip("-n", TAG + name, "link", "set", "e0", "up")
            ip("-n", TAG + name, "link", "set", "lo", "up")

    def write_config(self):
        write_private(os.path.join(self.dir, "secret"), ctl("make-secret"))
        self.config = os.path.join(self.dir, "cluster.conf")
        with open(self.config, "w") as f:
            f.write('cluster = "test"\nmay-found = true\nsecret-file = "secret"\n' + self.extra)
            for name, address in HOSTS.items():
                f.write('[[node]]\nname = "%s"\naddress = "%s:7301"\n%s\n' % (name, address, self.ports.replace("HOST", address)))
                f.write("roles = %s\n" % json.dumps(self.roles))

    def start(self, *names):
        for name in names:
            log = open(os.path.join(self.dir, name + ".log"), "a")
            self.processes[name] = subprocess.Popen(
                ["ip", "netns", "exec", TAG + name, os.path.join(BIN, self.program), "--config-file=" + self.config, "--node=" + name,
                 "--data-dir=" + os.path.join(self.dir, name)], stdout=subprocess.PIPE, stderr=log, text=True)
        for name in names:
            check(self.processes[name].stdout.readline().startswith("ready"), "node %s is ready" % name)

    def __exit__(self, failure=None, *_):
        for process in self.processes.values():
            process.kill()
            process.wait()
        for name in self.processes if failure else []:
            print("---- log of node %s\n%s" % (name, open(os.path.join(self.dir, name + ".log")).read()[-4000:]))
        for name in HOSTS:
            ip("link", "delete", TAG + name, needed=False)  # Explicitly, because deleting a namespace removes links only later.
            ip("netns", "delete", TAG + name, needed=False)
        ip("link", "delete", TAG, needed=False)
        shutil.rmtree(self.dir, ignore_errors=True)

    def cut(self, one, other=None):
        """Cuts host `one` off from `other`, or from all hosts if `other` is None."""
        if other is None:
            return ip("link", "set", TAG + one, "nomaster")
        ip("-n", TAG + one, "route", "add", "blackhole", HOSTS[other] + "/32")
        ip("-n", TAG + other, "route", "add", "blackhole", HOSTS[one] + "/32")

    def heal(self, one, other=None):
        if other is None:
            return ip("link", "set", TAG + one, "master", TAG)
        ip("-n", TAG + one, "route", "delete", "blackhole", HOSTS[other] + "/32")
        ip("-n", TAG + other, "route", "delete", "blackhole", HOSTS[one] + "/32")

    def fault(self, kind):
        """Returns two functions that take a host's name. The first causes the fault, and the second repairs it."""
        def kill(name):
            self.processes[name].kill()
            self.processes[name].wait()

        def each_link(change):
            return lambda name: [change(name, other) for other in HOSTS if other != name]

        def send(number):
            return lambda name: self.processes[name].send_signal(number)

        return {"killed": (kill, self.start), "frozen": (send(signal.SIGSTOP), send(signal.SIGCONT)),
                "cut-off-from-peers": (each_link(self.cut), each_link(self.heal)), "cut-off-from-all": (self.cut, self.heal)}[kind]

    def connections(self, one, other):
        """Returns the pairs of addresses of the connections between two hosts."""
        return {line.split()[2] + line.split()[3] for line in self.run(one, "ss", "-Htn", "state", "established", "dst", HOSTS[other]).splitlines()}

    def reset(self, one, other):
        """Resets the connections between two hosts. Returns False if the kernel cannot do that."""
        before = self.connections(one, other)
        self.run(one, "ss", "-K", "-tn", "dst", HOSTS[other])
        return not before & self.connections(one, other)

    def slow_down(self, mbit=16):
        """Limits each host's outgoing traffic. Returns False if the kernel does not support this."""
        return all(subprocess.run(["ip", "netns", "exec", TAG + name, "tc", "qdisc", "add", "dev", "e0", "root", "tbf", "rate", "%dmbit" % mbit,
                                   "burst", "20kb", "latency", "100ms"], stderr=subprocess.DEVNULL).returncode == 0 for name in HOSTS)

    def speed_up(self):
        for name in HOSTS:
            subprocess.run(["ip", "netns", "exec", TAG + name, "tc", "qdisc", "delete", "dev", "e0", "root"], check=True)

    def lose_packets(self, name, percent):
        """Drops that share of the packets from and to the other hosts. Returns False if the kernel does not support this."""
        rules = "".join("chain %s { type filter hook %s priority 0; meta %s != lo numgen random mod 100 < %d drop; }\n"
                        % (hook, hook, interface, percent) for hook, interface in (("input", "iifname"), ("output", "oifname")))
        return subprocess.run(["ip", "netns", "exec", TAG + name, "nft", "-f", "-"], input="table ip loss {\n%s}\n" % rules, text=True).returncode == 0

    def sent_bytes(self):
        """Returns the total that all hosts have sent to the network."""
        return sum(int(self.run(name, "cat", "/sys/class/net/e0/statistics/tx_bytes")) for name in HOSTS)

    def logged(self, text):
        """Returns how often the nodes have logged this text in total."""
        return sum(open(os.path.join(self.dir, name + ".log")).read().count(text) for name in HOSTS)

    def uses_local_replicas(self):
        """Returns whether every gateway uses its local replica."""
        logs = [open(os.path.join(self.dir, name + ".log")).read() for name in HOSTS]
        return all(re.findall(r"uses the replica of (\w+)", log)[-1] == "this" for log in logs)

    def run(self, name, *command, limit=20, stdin=None):
        """Runs a program on that host. Returns what it prints."""
        return subprocess.run(["ip", "netns", "exec", TAG + name, *command], stdin=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=limit).stdout.strip()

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
            check(time.monotonic() - begin < within, "INCR at %s takes more than %s s; %s returns: %s" % (name, within, args[0], out))
            return out

        while (out := send("INCR", "n")).startswith(OUTAGES):
            while send("SET", "probe", "1") != "OK":  # A gateway has one session, so this write makes the outcome of the INCR final.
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
            for line in open(os.path.join(self.dir, name + ".log")):
                found = re.search(r"leader is active under ballot (\d+)", line)
                if found:
                    by_round[int(found.group(1))] = name
        return by_round[max(by_round)]
