"""Real clusters for tests and comparisons: processes of synod-node, and a small RESP client."""

import glob
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import weakref

BIN = os.environ.get("SYNOD_BIN", os.path.join(os.path.dirname(__file__), "../../build/release/bin"))
CONFIG = os.path.join(os.path.dirname(__file__), "../../config")
LOG_LEVEL = os.environ.get("SYNOD_LOG_LEVEL")
NO_HOST_POLICY = {"OPENSSL_CONF": "/dev/null"}  # The host's openssl.cnf could hide weak settings.
EVERY_ROLE = ["replica", "leader", "acceptor", "gateway"]
# For tests that claim nothing about time. On a busy machine, their heavy commands can take longer than the default.
LONG_TIMEOUT = '[gateway]\nrequest-timeout = "60s"\n'


class Failure(Exception):
    """A failed check."""


def check(condition, text):
    if not condition:
        raise Failure(text)


def forget_boot(note):
    """Makes a replica's file `note` look as if the host had restarted."""
    with open(note, "r+b") as file:
        os.pwrite(file.fileno(), bytes(8), 72)


def wait_until(holds, what, limit=15):
    started = time.monotonic()
    while not holds():
        waited = time.monotonic() - started
        check(waited < limit, "timed out after %s s waiting for this: %s" % (limit, what))
        time.sleep(min(0.05 + waited / 20, 0.25))  # Backs off, because many conditions start a process.


def write_private(path, text):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
        f.write(text)


def ctl(*args):
    """Returns what synod-ctl prints. It must succeed."""
    return subprocess.run(
        [os.path.join(BIN, "synod-ctl"), *args], stdout=subprocess.PIPE, text=True, timeout=60, check=True
    ).stdout


def openssl(*args, days_ago=0):
    past = (
        {"LD_PRELOAD": glob.glob("/usr/lib/*/faketime/libfaketime.so.1")[0], "FAKETIME": "%+fd" % -days_ago} if days_ago else {}
    )
    subprocess.run(["openssl", *args], capture_output=True, check=True, env={**os.environ, **past})


def make_certificate(stem, days=30, days_ago=0, issuer=None, rsa_bits=None):
    """Writes STEM.key and STEM.crt for 127.0.0.1, which can also sign others. `issuer` is a stem too. Returns the certificate."""
    key = ["rsa:%d" % rsa_bits] if rsa_bits else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    signer = ["-CA", issuer + ".crt", "-CAkey", issuer + ".key"] if issuer else []
    openssl(
        "req",
        "-x509",
        "-newkey",
        *key,
        "-noenc",
        "-days",
        str(days),
        "-subj",
        "/CN=" + os.path.basename(stem),
        *signer,
        "-addext",
        "subjectAltName=IP:127.0.0.1",
        "-keyout",
        stem + ".key",
        "-out",
        stem + ".crt",
        days_ago=days_ago,
    )
    with open(stem + ".crt") as f:
        return f.read()


def claim_ports():
    """Reserves a block of ports by listening on its first port, so that tests can run in parallel. Returns the socket.

    The blocks lie below the range that the kernel uses for outgoing connections."""
    for first in range(10000, 32000, PORTS_PER_TEST):
        claim = socket.socket()
        try:
            claim.bind(("127.0.0.1", first))
            claim.listen()
            return claim
        except OSError:
            claim.close()
    raise Failure("no block of ports is free")


PORTS_PER_TEST = 1000
claimed = claim_ports()
next_port = 1


def is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


def free_ports(count):
    """Returns consecutive free ports. A port is reused only after all other ports of this test's block."""
    global next_port
    while True:
        if next_port + count > PORTS_PER_TEST:
            next_port = 1
        first = claimed.getsockname()[1] + next_port
        next_port += count
        if all(is_free(port) for port in range(first, first + count)):
            return list(range(first, first + count))


class ReplyError(Exception):
    """An error reply."""


class Client:
    """One connection. Uses RESP2 until the test sends HELLO 3. Commands are lists of str, bytes or int."""

    def __init__(self, port, timeout=10.0, tls=None):
        self.target = port, timeout, tls
        self.connect(*self.target)

    def connect(self, port, timeout, tls):
        self.sock = socket.create_connection(("127.0.0.1", port), timeout=timeout)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.sock = tls.wrap_socket(self.sock, server_hostname="127.0.0.1")
        self.file = self.sock.makefile("rb")

    @staticmethod
    def encode(args):
        parts = [b"*%d\r\n" % len(args)]
        for a in args:
            b = a if isinstance(a, bytes) else str(a).encode()
            parts.append(b"$%d\r\n%s\r\n" % (len(b), b))
        return b"".join(parts)

    def send(self, *commands):
        self.sock.sendall(b"".join(self.encode(c) for c in commands))

    def read(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("connection closed")
        kind, rest = line[:1], line[1:-2]
        if kind == b"+":
            return rest.decode()
        if kind == b"-":
            return ReplyError(rest.decode())
        if kind == b":":
            return int(rest)
        if kind == b"$":
            size = int(rest)
            if size < 0:
                return None
            data = self.file.read(size + 2)
            if len(data) != size + 2:
                raise ConnectionError("connection closed")
            return data[:-2]
        if kind == b"*":
            return None if int(rest) < 0 else [self.read() for _ in range(int(rest))]
        if kind == b"_":
            return None
        if kind == b"#":
            return rest == b"t"
        if kind == b"%":
            return {repr(self.read()): self.read() for _ in range(int(rest))}
        if kind == b"~":
            return [self.read() for _ in range(int(rest))]
        if kind == b"=":
            return self.file.read(int(rest) + 2)[4:-2]
        raise Failure("not RESP: %r" % line)

    def __call__(self, *args):
        self.send(args)
        reply = self.read()
        if isinstance(reply, ReplyError):
            raise reply
        return reply

    def retry(self, *args, limit=15):
        """Sends an idempotent command, and repeats it if it times out. For clusters with a short request-timeout."""
        deadline = time.monotonic() + limit
        was_refused = False
        while True:
            try:
                return self(*args)
            except ConnectionError:  # A node that stays cut off disconnects the clients that it has refused.
                if not was_refused:
                    raise
                was_refused = False
                self.close()
                self.connect(*self.target)
            except ReplyError as problem:
                if not str(problem).startswith(("UNKNOWN", "TRYAGAIN", "TIMEOUT")) or time.monotonic() > deadline:
                    raise
                was_refused = str(problem).startswith("TRYAGAIN")
                time.sleep(0.02)

    def pipeline(self, commands):
        self.send(*commands)
        return [self.read() for _ in commands]

    def close(self):
        self.file.close()
        self.sock.close()


class Cluster:
    """One process per node, on free loopback ports. `layout` maps node names to roles."""

    auto_bootstrap = True  # False: the cluster needs synod-ctl init
    stdin = None  # of all nodes, as for subprocess.Popen
    base_environment = NO_HOST_POLICY  # additional environment variables of all nodes

    def __init__(
        self,
        layout=None,
        extra="",
        program="synod-node",
        state_machine=None,
        top="",
        secret=None,
        has_http=False,
        cluster_name="test",
        directory=None,
    ):
        """`top` and `extra` are the first and the last lines of the cluster file. The default `directory` is a new one."""
        self.cluster_name = cluster_name
        self.dir = directory or tempfile.mkdtemp(prefix="synod-test-")
        self.layout = layout or {n: EVERY_ROLE for n in "abc"}
        self.program = os.path.join(BIN, program)
        ports = free_ports(2 * len(self.layout))
        self.resp = {}
        self.address = {}
        self.http = dict(zip(self.layout, free_ports(len(self.layout)))) if has_http else {}
        self.processes = {}
        self.stderr = {}  # by node: a descriptor that replaces the log file
        self.environment = {}  # by node: additional environment variables
        self.keep = False  # whether to keep the directory after the test
        self.state_machine, self.top, self.extra = state_machine, top, extra
        if secret:
            write_private(os.path.join(self.dir, "secret"), secret)
            self.top += 'secret-file = "secret"\n'
        self.config = os.path.join(self.dir, "cluster.conf")
        for i, (name, roles) in enumerate(self.layout.items()):
            self.address[name] = ports[2 * i]
            if "gateway" in roles:
                self.resp[name] = ports[2 * i + 1]
        self.write_config(self.config, self.layout)

    def __enter__(self):
        try:
            self.start(*self.layout)
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, value, trace):
        names = sorted({*self.layout, *self.processes})
        self.kill(*self.processes)
        if kind:
            for name in names:
                path = self.log(name)
                if os.path.exists(path):
                    print("---- log of node %s" % name)
                    print(open(path, errors="replace").read()[-1_000_000 if LOG_LEVEL else -4000 :])
        if not self.keep:
            shutil.rmtree(self.dir, ignore_errors=True)

    def write_config(self, path, nodes):
        """Writes a cluster file with these nodes. Nodes that are not in the layout get every role."""
        with open(path, "w") as f:
            f.write(
                self.top + 'cluster = "%s"\n' % self.cluster_name + ("auto-bootstrap = true\n" if self.auto_bootstrap else "")
            )
            if self.state_machine:
                f.write('state-machine = "%s"\n' % self.state_machine)
            for each in nodes:
                f.write(
                    '[[node]]\nname = "%s"\naddress = "%s"\nroles = %s\n%s'
                    % (
                        self.node_name(each),
                        self.peer_address(each),
                        json.dumps(self.layout.get(each, EVERY_ROLE)),
                        self.client_ports(each),
                    )
                )
            f.write(self.extra)

    def peer_address(self, name):
        return "127.0.0.1:%d" % self.address[name]

    def client_ports(self, name):
        """Returns the lines of the cluster file that open the node's ports for clients."""
        return "".join(
            '%s = "127.0.0.1:%d"\n' % (key, ports[name])
            for key, ports in (("resp", self.resp), ("http", self.http))
            if name in ports
        )

    def node_name(self, name):
        """Returns the node's name in the cluster file. The soak test overrides this."""
        return name

    def log(self, name):
        return os.path.join(self.dir, name + ".log")

    def logged(self, name, text):
        """Returns how often the node has logged this text."""
        with open(self.log(name), errors="replace") as f:
            return f.read().count(text)

    def data(self, name):
        return os.path.join(self.dir, name)

    def start(self, *names):
        """Starts the nodes and waits for their `ready` lines."""
        for name in names:
            self.launch(name)
        for name in names:
            line = self.processes[name].stdout.readline()
            check(line.startswith("ready node=" + self.node_name(name)), "node %s is not ready: %r" % (name, line))

    def command_prefix(self, name):
        """Returns the start of a command that runs on the node's host."""
        return []

    def node_command(self, name, config=None):
        return [
            self.program,
            "--config-file=" + (config or self.config),
            "--node=" + self.node_name(name),
            "--data-dir=" + self.data(name),
        ]

    def launch(self, name, *options, config=None):
        args = self.command_prefix(name) + self.node_command(name, config)
        if LOG_LEVEL:
            args.append("--log-level=" + LOG_LEVEL)
        with open(self.log(name), "a") as log:
            self.processes[name] = subprocess.Popen(
                [*args, *options],
                stdin=self.stdin,
                stdout=subprocess.PIPE,
                stderr=self.stderr.get(name, log),
                text=True,
                env={**os.environ, **self.base_environment, **self.environment.get(name, {})},
            )

    def launch_for_bootstrap(self, name, nodes):
        """The node answers the bootstrap node, but starts no role, because its own file has wrong addresses for the other `nodes`."""
        right = self.address
        self.address = {**dict(zip(nodes, free_ports(len(nodes)))), name: right[name]}
        self.write_config(self.config + ".blind", nodes)
        self.address = right
        self.launch(name, config=self.config + ".blind")

    def signal(self, name, number):
        self.processes[name].send_signal(number)

    def kill(self, *names):
        """Sends SIGKILL to all these nodes, then waits for them."""
        processes = [self.processes.pop(name) for name in names]
        for process in processes:
            process.kill()
        for process in processes:
            process.wait()
            process.stdout.close()

    def page(self, name):
        """Returns the path of the replica's page of shared memory."""
        with open(self.data(name) + "/replica.frontier/note", "rb") as note:
            token = int.from_bytes(note.read(72)[64:], "little")
        return "%s/synod-page-%016x" % (os.environ.get("RUNTIME_DIRECTORY", "/dev/shm"), token)

    def lose_page(self, name):
        """After `kill`, the node then knows only what it would know after a power cut."""
        os.remove(self.page(name))
        forget_boot(self.data(name) + "/replica.frontier/note")

    def terminate(self, name, limit=10):
        """Stops a node with SIGTERM and returns its exit status."""
        process = self.processes.pop(name)
        process.send_signal(signal.SIGTERM)
        status = process.wait(limit)
        process.stdout.close()
        return status

    def client(self, name, timeout=10.0):
        return Client(self.resp[name], timeout)

    def resident_bytes(self, name):
        with open("/proc/%d/status" % self.processes[name].pid) as f:
            for line in f:
                if line.startswith("VmRSS"):
                    return int(line.split()[1]) * 1024
        return 0

    def status(self):
        """Returns the output of `synod-ctl status --json`, by node name."""
        ended = subprocess.run(
            [os.path.join(BIN, "synod-ctl"), "--config-file=" + self.config, "--json", "status"],
            stdout=subprocess.PIPE,
            timeout=60,
            text=True,
        )
        if not ended.stdout:
            raise Failure("synod-ctl status printed nothing and exited with status %d" % ended.returncode)
        return {x["node"]: x for x in json.loads(ended.stdout)}

    def problems(self):
        """Returns the texts of the problems that `status` reports, by their code."""
        return {
            problem["code"]: problem["text"]
            for node in self.status().values()
            for problem in node["consequences"] + node["problems"]
        }

    def causes(self):
        """Returns the codes of the problems that `status` prints."""
        return [code for code, _ in sorted({(x["code"], x["text"]) for node in self.status().values() for x in node["problems"]})]

    def refusal(self, at, of):
        """Returns why node `at` refuses node `of` according to its status, or an empty string."""
        begin = "node %s cannot work with node %s: " % (at, of)
        node = self.status().get(at, {})
        texts = [x["text"] for x in node.get("problems", []) + node.get("consequences", [])]
        return "".join(x[len(begin) :] for x in texts if x.startswith(begin))

    def leader(self):
        """Waits for an active leader and returns its node."""
        deadline = time.monotonic() + 15
        while time.monotonic() < deadline:
            for name, x in self.status().items():
                if x.get("roles", {}).get("leader", {}).get("state") == "active":
                    return name
            time.sleep(0.1)
        raise Failure("no leader became active within 15 s")

    def wait_for_service(self, names=None, limit=30.0):
        """Returns how long it took until a write was acknowledged at every named node."""
        begin = time.monotonic()
        for name in names or self.resp:
            while True:
                try:
                    c = self.client(name, timeout=limit)
                    c("SET", "service:" + name, "up")
                    c.close()
                    break
                except (OSError, ReplyError) as problem:
                    check(time.monotonic() - begin < limit, "no service at node %s within %s s: %s" % (name, limit, problem))
                    time.sleep(0.02)
        return time.monotonic() - begin


class NetworkCluster(Cluster):
    """Each node runs on the host of its name in a `Network`. Methods that connect over loopback cannot reach these nodes."""

    def __init__(self, network, roles, ports, **options):
        """`ports` maps each node's name to its lines for client ports, in which the host's address replaces HOST."""
        self.network, self.ports = network, ports
        super().__init__(dict.fromkeys(ports, roles), **options)

    def peer_address(self, name):
        return self.network.addresses[name] + ":7301"

    def client_ports(self, name):
        return self.ports[name].replace("HOST", self.network.addresses[name]) + "\n"

    def command_prefix(self, name):
        return self.network.on(name)


class Load:
    """Runs clients in threads. An exception in one thread stops all of them, and stop() raises it."""

    instances = weakref.WeakSet()  # lets a fixture stop the clients of a failed case

    def __init__(self):
        Load.instances.add(self)
        self.stopping = threading.Event()
        self.threads = []
        self.problems = []

    def run(self, function, *args):
        def body():
            try:
                function(*args)
            except Exception as problem:
                self.problems.append(problem)
                self.stopping.set()

        thread = threading.Thread(target=body, daemon=True)
        thread.start()
        self.threads.append(thread)

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(60)
            check(not thread.is_alive(), "a client hangs")
        if self.problems:
            raise self.problems[0]
