"""Real clusters with groups, for tests and comparisons. tests/end_to_end/groups_node.cpp lists the commands for `ask`."""

import json
import os
import subprocess

from cluster import BIN, Cluster, check, free_ports, wait_until

PAXOS_ROLES = ["replica", "leader", "acceptor"]
MAX_GROUPS = 12


def ask(process, command):
    """Sends a command to a process of groups-node, and returns its answer."""
    print(command, file=process.stdin, flush=True)
    return json.loads(process.stdout.readline())


class Groups(Cluster):
    """One process for each node. With a `network`, each node runs on the host of its name, and the tools on the host "client"."""

    stdin = subprocess.PIPE

    def __init__(self, count, names="abc", network=None, program="groups-node", state_machine="counters", **options):
        self.count, self.network = count, network
        self.groups = {}  # by node; a missing node runs all groups
        self.leads = {}  # likewise
        self.first_ports = {}
        super().__init__(dict.fromkeys(names, PAXOS_ROLES), program=program, state_machine=state_machine, **options)

    def write_config(self, path, nodes):
        """Replaces the file in one step, because running nodes read it."""
        top, self.top = self.top, self.top + ("groups = %d\n" % self.count if self.count > 1 else "")
        super().write_config(path + ".next", nodes)
        self.top = top
        os.rename(path + ".next", path)

    def place(self, **groups):
        """Writes the cluster file with these lists of groups. Adds unknown nodes, and drops those without any group."""
        self.groups.update(groups)
        self.layout = {name: PAXOS_ROLES for name in {**self.layout, **groups} if self.groups.get(name) != []}
        self.write_config(self.config, self.layout)

    def peer_address(self, name):
        if self.network:
            return self.network.addresses[name] + ":7300"
        if name not in self.first_ports:
            self.first_ports[name] = free_ports(MAX_GROUPS)[0]
        return "127.0.0.1:%d" % self.first_ports[name]

    def client_ports(self, name):
        keys = {"groups": self.groups, "leads": self.leads}
        return "".join("%s = %s\n" % (key, by_node[name]) for key, by_node in keys.items() if name in by_node)

    def command_prefix(self, name):
        return self.network.on(name) if self.network else []

    def node_command(self, name, config=None):
        return [*super().node_command(name, config), "--log-level=info"]

    def ask(self, name, command):
        return ask(self.processes[name], command)

    def connect(self, cleanup):
        """Returns the process of an outside client, for `ask`. `cleanup` enters it, like `ExitStack.enter_context`."""
        command = [*self.command_prefix("client"), self.program, "client", self.config]
        environment = {**os.environ, **self.base_environment}
        client = cleanup(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment))
        check(client.stdout.readline() == "connected\n", "the client cannot connect")
        return client

    def ctl(self, *args):
        command = [*self.command_prefix("client"), os.path.join(BIN, "synod-ctl"), "--config-file=" + self.config, *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=300)

    def must(self, *args):
        done = self.ctl(*args)
        check(done.returncode == 0, "synod-ctl %s: %s" % (" ".join(args), done.stdout + done.stderr))
        return done.stdout

    def await_health(self):
        wait_until(lambda: self.ctl("status").returncode == 0, "all groups are healthy", 120)

    def leaders(self):
        """Returns the leading node of each group, or None for a group without one."""
        groups = json.loads(self.ctl("--json", "status").stdout)
        return [
            next((node["node"] for node in nodes if node.get("roles", {}).get("leader", {}).get("state") == "active"), None)
            for nodes in (groups if self.count > 1 else [groups])
        ]

    def await_leaders(self, expected):
        wait_until(lambda: self.leaders() == list(expected), "the leaders are %s" % expected, 90)
