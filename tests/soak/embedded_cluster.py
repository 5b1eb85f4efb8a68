"""The cluster of the soak test for programs that embed Synod: processes of soak-node, under a supervisor."""

import concurrent.futures
import contextlib
import dataclasses
import glob
import itertools
import os
import shutil
import socket
import subprocess
import tempfile
import threading
import time

from cluster import Failure, check, ctl, forget_boot, wait_until
from disks import Disk
from groups import PAXOS_ROLES, Groups
from isolation import own_mounts
from loopback import Loopback

DISK, DISK_RESERVE = 192 << 20, 8 << 20  # per host
RESTART_PAUSE = 1.0  # seconds, as in the package's unit
HEALTH_LIMIT = 120  # seconds
OUTSIDE = "client"  # the process that is no member
# Small limits make snapshots, log truncation and failing commands frequent.
TOP = 'healing-interval = "1s"\n'
OPTIONS = """
[replica]
snapshot-after = "512KiB"
snapshot-chunk = "16KiB"
command-time-limit = "8s"
[acceptor]
segment-size = "256KiB"
spare-limit = "4MiB"
disk-reserve = "%dMiB"
""" % (
    DISK_RESERVE >> 20
)


@dataclasses.dataclass
class Program:
    """The features that a run combines."""

    machine: str
    groups: int
    replicas: int  # of each group
    witnesses: int
    relays: bool
    leases: bool
    parallel_queries: bool
    own_handler: bool
    in_code: bool  # The nodes have no cluster file, and change their members themselves.

    @classmethod
    def draw(cls, rng):
        machine = rng.choice(("typed", "blocking", "sqlite", "sqlite"))
        groups, (replicas, witnesses) = rng.choice((1, 2, 4)), rng.choice(((3, 0), (3, 0), (2, 1), (3, 2)))
        relays, leases, readers, own_handler = (rng.random() < 0.5 for _ in range(4))
        in_code = groups == 1 and rng.random() < 0.75
        return cls(machine, groups, replicas, witnesses, relays, leases, readers and machine == "sqlite", own_handler, in_code)

    def __str__(self):
        return " ".join("%s=%s" % each for each in dataclasses.asdict(self).items())


class Caller:
    """Sends calls to one process of soak-node. If the process ends, the outcome of its calls is "unknown"."""

    def __init__(self):
        self.socket, self.stdin = socket.socketpair()
        self.lock, self.ids = threading.Lock(), itertools.count()
        self.pending = {}  # None after the end of the process
        threading.Thread(target=self.read_answers, daemon=True).start()

    def start(self, group, command, key="-", word="-", number=0):
        """Returns a future of the outcome and its text."""
        answer, number_of_call = concurrent.futures.Future(), str(next(self.ids))
        with self.lock, contextlib.suppress(OSError):
            if self.pending is None:
                answer.set_result(("not-performed", "the process has ended"))
            else:
                self.pending[number_of_call] = answer
                self.socket.sendall(f"{number_of_call} {group} {command} {key} {word} {number}\n".encode())
        return answer

    def read_answers(self):
        with contextlib.suppress(OSError), self.socket.makefile() as lines:
            for line in lines:
                if line.endswith("\n"):
                    number_of_call, outcome, text = line[:-1].split(" ", 2)
                    self.pending.pop(number_of_call).set_result((outcome, text))
        with self.lock:
            for answer in self.pending.values():
                answer.set_result(("unknown", "the process has ended"))
            self.pending = None
            self.socket.close()


class EmbeddedCluster(Groups):
    """Each group lacks one of the hosts with replicas, so that it can move there. A host without any group does not run."""

    auto_bootstrap = False

    def __init__(self, program):
        self.features = program
        self.full_hosts, self.witnesses = list("abcd"[: program.replicas + 1]), list("vw"[: program.witnesses])
        self.hosts = self.full_hosts + self.witnesses
        self.lock = threading.RLock()  # for the processes, which the supervisor restarts
        self.callers = {}
        self.releases = dict.fromkeys([*self.hosts, OUTSIDE], 1)
        self.small_hosts = set()
        self.may_exit = set()  # the nodes that the current faults may end
        self.known_members = set()  # the nodes whose directories are certainly those of members
        self.secret_text = ctl("make-secret").strip()
        self.namespaces = contextlib.ExitStack()
        self.loopback = self.namespaces.enter_context(Loopback())
        self.shared_memory = self.namespaces.enter_context(tempfile.TemporaryDirectory(prefix="synod-soak-", dir="/dev/shm"))
        extra = OPTIONS + ('[leader]\nlease = "500ms"\n' if program.leases else "")
        super().__init__(
            program.groups, "", program="soak-node", state_machine="lists", top=TOP, extra=extra, secret=self.secret_text
        )
        lacks = {group: self.full_hosts[-1 - group % len(self.full_hosts)] for group in range(self.count)}
        self.place(**{host: [group for group in lacks if lacks[group] != host] for host in self.hosts})
        self.disks = {}  # empty if mounting is not possible
        with contextlib.suppress(OSError):
            self.namespaces.enter_context(own_mounts())
            for host in self.hosts:
                self.disks[host] = Disk(self.disk(host), DISK, synced=True)
        for host in self.hosts:
            os.makedirs(self.disk(host), exist_ok=True)

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        self.kill(*self.processes)
        for disk in self.disks.values():
            disk.close(self.keep)
        self.namespaces.close()
        super().__exit__(None, None, None)

    # -- the cluster file and the directories

    def place(self, **groups):
        """Writes the cluster file with these lists of groups."""
        self.groups.update(groups)
        relay = ["relay"] if self.features.relays else []
        self.layout = {
            host: (["acceptor"] if host in self.witnesses else PAXOS_ROLES) + relay for host in self.hosts if self.groups[host]
        }
        self.write_config(self.config, self.layout)

    def client_ports(self, name):
        return super().client_ports(name) if self.count > 1 else ""

    def peer_ports(self):
        return [self.first_ports[host] + group for host in self.layout for group in self.groups[host]]

    def hosts_of(self, group):
        """Returns the hosts with a replica of the group, in the order of the cluster file."""
        return [host for host in self.full_hosts if group in self.groups[host]]

    def disk(self, name):
        return os.path.join(self.dir, "disk-" + name)

    def data(self, name, group=None):
        whole = os.path.join(self.disk(name), "data")
        return whole if group is None or self.count == 1 else os.path.join(whole, str(group))

    def replica_directories(self, name):
        return glob.glob(self.data(name, "*") + "/replica")

    def select(self, group):
        """Returns the options of synod-ctl for one group."""
        return ["--group=%d" % group] if self.count > 1 else []

    # -- processes

    def variables(self, name):
        flags = {
            "HAS_READERS": self.features.parallel_queries,
            "HAS_OWN_HANDLER": self.features.own_handler,
            "IS_SMALL_HOST": name in self.small_hosts,
        }
        return {
            "MACHINE": self.features.machine,
            "RELEASE": str(self.releases[name]),
            "RUNTIME_DIRECTORY": os.path.join(self.shared_memory, name),
            **{flag: "1" for flag, is_set in flags.items() if is_set},
        }

    def node_command(self, name, config=None):
        if name == OUTSIDE:
            return [self.program, "client", self.config]
        if not self.features.in_code:
            return super().node_command(name, config)
        listed = [name] if name in self.known_members else self.layout
        nodes = [word for each in listed for word in (each, self.peer_address(each), ",".join(self.layout[each]))]
        return [self.program, "in-code", name, self.data(name), self.secret_text, TOP + self.extra, *nodes]

    def start(self, *names):
        """Does not wait, because a bad command may end a node before it is ready."""
        with self.lock:
            for name in names:
                self.environment[name] = self.variables(name)
                os.makedirs(self.environment[name]["RUNTIME_DIRECTORY"], exist_ok=True)
                self.callers[name] = Caller()
                with self.callers[name].stdin as self.stdin:
                    self.launch(name)

    def kill(self, *names):
        with self.lock:
            super().kill(*names)

    def signal(self, name, number):
        with self.lock:
            super().signal(name, number)

    def terminate(self, name, limit=10):
        """Returns 0 for any status while a fault may end the node."""
        with self.lock:
            process = self.processes.pop(name)
        with process:
            process.terminate()
            try:
                status = process.wait(limit)
            except subprocess.TimeoutExpired:
                process.kill()
                raise Failure("node %s does not stop within %d s" % (name, limit)) from None
        return 0 if name in self.may_exit else status

    def lose_shared_memory(self, name):
        shutil.rmtree(os.path.join(self.shared_memory, name))
        for note in glob.glob(self.data(name, "*") + "/replica.frontier/note"):
            forget_boot(note)

    def expect_refused_start(self, name):
        """Starts a removed node as its supervisor would."""
        environment = os.environ | self.variables(name)
        done = subprocess.run(
            self.node_command(name), env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60
        )
        check(done.returncode == 2 and "was removed" in done.stderr, "the removed node %s starts: %s" % (name, done.stderr))

    def supervise(self, load):
        """Restarts the nodes as the package's unit does, which leaves those with the status 0 or 2 alone."""
        due = {}
        while not load.stopping.wait(0.1):
            with self.lock:
                for name, process in list(self.processes.items()):
                    if process.poll() in (None, 0):
                        continue
                    if process not in due:
                        is_allowed = name in self.may_exit and process.returncode != 2
                        check(is_allowed, "%s has exited with status %d" % (name, process.returncode))
                        due[process] = time.monotonic() + RESTART_PAUSE
                    if time.monotonic() >= due[process]:
                        self.kill(name)
                        self.start(name)

    # -- conditions

    def await_health(self):
        try:
            wait_until(lambda: self.ctl("status").returncode == 0, "all groups are healthy", HEALTH_LIMIT)
        except Failure as problem:
            raise Failure("%s\n%s" % (problem, self.ctl("status").stdout)) from None

    def check_logs(self):
        for name in self.hosts:
            for text in "is violated", "quarantine", "differs from that of":
                check(not os.path.exists(self.log(name)) or not self.logged(name, text), "node %s has logged '%s'" % (name, text))
