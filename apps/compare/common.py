"""Shared by the comparisons: servers on loopback, and writing results into the documentation."""

import contextlib
import json
import os
import platform
import secrets
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
SPEED_PAGE = os.path.join(ROOT, "config/manual/explanations/speed")  # with .md or .svg
sys.path.append(os.path.join(ROOT, "tests/rig"))
from cluster import BIN, Cluster, free_ports

SECONDS_TO_START = 30
EVERY_ROLE = ["acceptor", "leader", "replica", "gateway"]


def wait_for(port, what):
    def listens():
        with socket.socket() as probe:
            probe.settimeout(1)
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until(listens, "%s listens on port %d" % (what, port))


class Processes(contextlib.ExitStack):
    """Server processes with a temporary directory. Leaving the `with` block stops them and removes the directory."""

    def __init__(self):
        super().__init__()
        self.directory = self.enter_context(tempfile.TemporaryDirectory(prefix="synod-compare-"))

    def start(self, name, *args):
        with open(os.path.join(self.directory, name + ".log"), "w") as log:
            self.callback(self.stop, subprocess.Popen(args, stdout=log, stderr=log, stdin=subprocess.DEVNULL))

    @staticmethod
    def stop(process):
        process.terminate()
        try:
            process.wait(20)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def program(name):
    path = os.path.abspath(os.path.join(BIN, name))
    if not os.path.exists(path):
        sys.exit("%s is missing: cmake --preset release && cmake --build --preset release" % path)
    return path


def redis_server(directory):
    """Returns a link in this directory that starts Redis.

    redis-check-rdb is the server's binary under another name. Installing the redis-server package would start a service."""
    binary, link = shutil.which("redis-check-rdb"), os.path.join(directory, "redis-server")
    if not binary:
        sys.exit("Redis is missing: apt-get install redis-tools")
    if not os.path.exists(link):
        os.symlink(binary, link)
    return link


def valkey_program() -> str:
    path = shutil.which("valkey-server") or shutil.which(os.path.join(ROOT, "build/servers/valkey/bin/valkey-server"))
    if not path:
        sys.exit("Valkey is missing: put valkey-server on the PATH, or run tests/tools/unpack-servers")
    return path


def valkey_version() -> str:
    return subprocess.check_output([valkey_program(), "--version"], text=True).split("v=")[1].split()[0]


def redis_cli(port, *words, prefix=()):
    return subprocess.run(
        [*prefix, "redis-cli", "-p", str(port), *words], capture_output=True, text=True, timeout=SECONDS_TO_START
    ).stdout


def wait_until(holds, what):
    deadline = time.monotonic() + SECONDS_TO_START
    while not (result := holds()):
        if time.monotonic() > deadline:
            sys.exit("waited %d s in vain until %s" % (SECONDS_TO_START, what))
        time.sleep(0.1)
    return result


def start_redis(processes, replicas=0, server=None):
    """Starts a Redis, or else `server`, and its replicas, all of which sync each write. Returns the port of the master."""
    ports = free_ports(1 + replicas)
    for port in ports:
        directory = os.path.join(processes.directory, "redis-%d" % port)
        os.mkdir(directory)
        processes.start(
            "redis-%d" % port,
            server or redis_server(processes.directory),
            "--port",
            str(port),
            "--bind",
            "127.0.0.1",
            "--dir",
            directory,
            "--save",
            "",
            "--appendonly",
            "yes",
            "--appendfsync",
            "always",
            "--repl-diskless-sync-delay",
            "0",
            *(["--replicaof", "127.0.0.1", str(ports[0])] if port != ports[0] else []),
        )
        wait_for(port, "redis-server")
    wait_until(lambda: redis_cli(ports[0], "INFO", "replication").count("state=online") == replicas, "Redis has its replicas")
    return ports[0]


def start_synod(
    processes, roles=(EVERY_ROLE,) * 3, server="synod-node", state_machine=None, write=("DEL", "missing"), has_tls=True, tables=""
):
    """Starts a node for each list of roles. Returns the Cluster, once each node has performed `write`.

    `has_tls` concerns the links between the nodes. `tables` is a part of the cluster file."""
    cluster = Cluster(
        {"n%d" % i: own for i, own in enumerate(roles)},
        tables,
        program(server),
        state_machine,
        secret=secrets.token_hex() if has_tls else None,
        cluster_name="compare",
    )
    cluster.base_environment = {}  # Measurements use the machine's openssl.cnf, as an installed node does.
    processes.enter_context(cluster)
    wait_until(lambda: all(redis_cli(port, *write) in ("0\n", "OK\n") for port in cluster.resp.values()), "Synod accepts writes")
    return cluster


def leading_port(cluster):
    """Returns the Redis port of the node with the active leader."""
    ports = cluster.resp.values()
    return wait_until(
        lambda: [port for port in ports if "synod_leader_state:active" in redis_cli(port, "INFO", "synod")], "a node leads"
    )[0]


def bench(port, *options):
    """Returns the results of synod-bench. Exits after any error."""
    done = subprocess.run(
        [program("synod-bench"), "--quiet", "--json", "--target=127.0.0.1:%d" % port, *options], capture_output=True, text=True
    )
    if done.returncode != 0:
        sys.exit("synod-bench: " + done.stderr)
    results = json.loads(done.stdout)
    if results["errors"]:
        sys.exit("errors on port %d: %s" % (port, results["errors"]))
    return results


def ratio(mine, others):
    """Returns the median and the range of the ratios of two lists of rates."""
    all_rounds = sorted(a / b for a, b in zip(mine, others))
    return "%.2f [%.2f–%.2f]" % (statistics.median(all_rounds), all_rounds[0], all_rounds[-1])


def machine():
    model = "unknown CPU"
    with open("/proc/cpuinfo") as file:
        for line in file:
            if line.startswith("model name"):
                model = line.split(":", 1)[1].strip()
                break
    return "%s, %d CPUs, Linux %s" % (model, os.cpu_count(), platform.release().split("-")[0])


def markdown_table(head, rows):
    return "".join("| %s |\n" % " | ".join(row) if row else "|---" * len(head) + "|\n" for row in [head, None, *rows])


def write_table(marker, text):
    """Replaces the text between the two comments with this marker in the manual."""
    path = SPEED_PAGE + ".md"
    with open(path) as file:
        page = file.read()
    opening, closing = "<!-- %s: begin -->\n" % marker, "<!-- %s: end -->\n" % marker
    begin, end = page.find(opening), page.find(closing)
    if begin < 0 or end < begin:
        sys.exit("%s lacks the %s markers that enclose the table" % (path, marker))
    with open(path, "w") as file:
        file.write(page[: begin + len(opening)] + text + page[end:])
