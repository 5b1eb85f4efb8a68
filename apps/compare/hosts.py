"""Three servers and two client hosts in network namespaces, running either Synod or Redis with Sentinel. Needs root."""

import json
import os
import secrets
import signal
import subprocess

from common import program, redis_server

SERVERS = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}
PORTS = {"a": 7201, "b": 7202, "c": 7203}  # of the sentinels, as on the page for applications
NEAR, FAR = "near", "far"  # The near client host still reaches a server that is cut off.
ADDRESSES = {**SERVERS, NEAR: "10.0.0.11", FAR: "10.0.0.12"}


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True)


class Network:
    """Hosts on one switch. The switch has a namespace too, so the machine's own network stays unchanged."""

    def __init__(self, name, cleanup):
        """`cleanup` is an ExitStack."""
        self.prefix = "compare-%d-%s-" % (os.getpid(), name)
        switch = self.prefix + "switch"
        for host in "switch", *ADDRESSES:
            ip("netns", "add", self.prefix + host)
            cleanup.callback(ip, "netns", "delete", self.prefix + host)
        ip("-n", switch, "link", "add", "name", "switch", "up", "type", "bridge")
        for host, address in ADDRESSES.items():
            ip("-n", switch, "link", "add", "name", "to-" + host, "up", "master", "switch", "type", "veth",
               "peer", "name", "e0", "netns", self.prefix + host)
            ip("-n", self.prefix + host, "address", "add", address + "/24", "dev", "e0")
            for device in "e0", "lo":
                ip("-n", self.prefix + host, "link", "set", device, "up")

    def on(self, host):
        """Returns the start of a command that runs on this host."""
        return ["ip", "netns", "exec", self.prefix + host]

    def cut(self, server):
        """Silently drops the packets between this server and all hosts except the near one."""
        for host, other in self.links_of(server):
            ip("-n", self.prefix + host, "neighbour", "replace", ADDRESSES[other], "lladdr", "02:00:00:00:00:01", "dev", "e0")

    def heal(self, server):
        for host, other in self.links_of(server):
            ip("-n", self.prefix + host, "neighbour", "delete", ADDRESSES[other], "dev", "e0")

    @staticmethod
    def links_of(server):
        return [link for other in ADDRESSES if other not in (server, NEAR) for link in ((server, other), (other, server))]


class Store:
    """The processes on the three servers. A subclass provides commands(), is_healthy() and choose_victim()."""

    def __init__(self, network, directory, cleanup):
        self.network, self.directory = network, directory
        self.processes = {server: [] for server in SERVERS}
        self.configure()
        for server in SERVERS:
            cleanup.callback(self.kill, server)
            self.start(server)

    def start(self, server):
        with open(self.directory / (server + ".log"), "a") as log:
            self.processes[server] = [subprocess.Popen(self.network.on(server) + command, stdout=log, stderr=log)
                                      for command in self.commands(server)]

    def kill(self, server, number=signal.SIGKILL):
        for process in self.processes[server]:
            process.send_signal(number)
        for process in self.processes[server]:
            process.wait()

    def terminate(self, server):
        self.kill(server, signal.SIGTERM)

    def ask(self, host, port, *command):
        """Returns the reply to a command, or None after an error."""
        done = subprocess.run([*self.network.on(NEAR), "redis-cli", "-e", "-2", "--json", "-h", host, "-p", str(port), *command],
                              capture_output=True, text=True, timeout=30)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def ask_sentinel(self, server, subcommand):
        return self.ask(SERVERS[server], PORTS[server], "SENTINEL", subcommand, "mymaster")

    def ask_master(self, *command):
        master = self.ask_sentinel("a", "GET-MASTER-ADDR-BY-NAME")
        return master and self.ask(*master, *command)

    def master(self):
        """Returns the server that all sentinels name, or None if they disagree."""
        named = [self.ask_sentinel(server, "GET-MASTER-ADDR-BY-NAME") for server in SERVERS]
        return next((server for server, address in SERVERS.items() if all(each and each[0] == address for each in named)), None)


class Synod(Store):
    """Three nodes with the default settings."""

    def configure(self):
        (self.directory / "secret").touch(0o600)
        (self.directory / "secret").write_text(secrets.token_hex(32))
        self.config = self.directory / "cluster.conf"
        self.config.write_text('cluster = "compare"\nsecret-file = "secret"\nallow-plain-traffic = true\n' + "".join(
            f'[[node]]\nname = "{server}"\naddress = "{address}:7301"\nresp = "{address}:{PORTS[server]}"\n'
            'roles = ["acceptor", "leader", "replica", "gateway"]\n' for server, address in SERVERS.items()))

    def commands(self, server):
        return [[program("synod-node"), f"--config-file={self.config}", f"--node={server}", f"--data-dir={self.directory / server}"]]

    def control(self, *arguments):
        return subprocess.run([*self.network.on(NEAR), program("synod-ctl"), f"--config-file={self.config}", *arguments],
                              capture_output=True, timeout=120).returncode == 0

    def is_healthy(self):
        return self.master() and self.control("status")

    def choose_victim(self):
        """Returns the node that most workers use, after making it the leader. Clients may stay at a former master after a short fault."""
        def queue_clients(server):
            clients = subprocess.run([*self.network.on(NEAR), "redis-cli", "-h", SERVERS[server], "-p", str(PORTS[server]), "CLIENT", "LIST"],
                                     capture_output=True, text=True, timeout=30).stdout
            return clients.count("cmd=brpop") + clients.count("cmd=llen")

        victim = max(SERVERS, key=queue_clients)
        return victim if self.control("move-leader", victim) else None


class Redis(Store):
    """A master and two replicas, each with a sentinel on its host. The settings favour safety and a quick failover."""

    PORT = 6379
    SERVER_SETTINGS = ["appendonly yes", "appendfsync always", "min-replicas-to-write 1", "min-replicas-max-lag 2",
                       "repl-diskless-sync-delay 0", 'save ""']
    SENTINEL_SETTINGS = ["down-after-milliseconds mymaster 2000", "failover-timeout mymaster 3000", "parallel-syncs mymaster 2"]

    def configure(self):
        self.binary, first = redis_server(self.directory), f"{SERVERS['a']} {self.PORT}"
        for server, address in SERVERS.items():
            folder = self.directory / server
            folder.mkdir()
            common = [f"bind {address}", "protected-mode no", f'dir "{folder}"']
            role = [] if server == "a" else [f"replicaof {first}"]
            sentinel = ["sentinel " + line for line in (f"monitor mymaster {first} 2", *self.SENTINEL_SETTINGS)]
            (folder / "redis.conf").write_text("\n".join([*common, f"port {self.PORT}", *self.SERVER_SETTINGS, *role, ""]))
            (folder / "sentinel.conf").write_text("\n".join([*common, f"port {PORTS[server]}", *sentinel, ""]))

    def commands(self, server):
        folder = self.directory / server
        return [[self.binary, folder / "redis.conf"], [self.binary, folder / "sentinel.conf", "--sentinel"]]

    def is_healthy(self):
        """Returns whether each sentinel sees two other sentinels and two connected replicas, so that it could start a failover."""
        def instances(server, kind):
            return [dict(zip(fields[::2], fields[1::2])) for fields in self.ask_sentinel(server, kind) or []]

        return self.master() and all(
            [each["flags"] for each in instances(server, "SENTINELS")] == ["sentinel"] * 2
            and [(each["flags"], each["master-link-status"]) for each in instances(server, "REPLICAS")] == [("slave", "ok")] * 2
            for server in SERVERS)

    def choose_victim(self):
        return self.master()
