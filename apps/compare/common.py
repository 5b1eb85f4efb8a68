"""Shared by the comparisons: servers on loopback, and writing results into the documentation."""

import os
import platform
import shutil
import socket
import statistics
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
SECONDS_TO_START = 30


def free_ports(count):
    """Returns distinct ports that were free at the time of the call."""
    held = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in held]
    for each in held:
        each.close()
    return ports


def wait_for(port, what):
    deadline = time.monotonic() + SECONDS_TO_START
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port), timeout=1).close()
        except OSError:
            if time.monotonic() > deadline:
                sys.exit("%s does not listen on port %d after %d s" % (what, port, SECONDS_TO_START))
            time.sleep(0.1)


class Processes:
    """The server processes that the comparison starts and stops."""

    def __init__(self, directory):
        self.directory = directory
        self.all = []

    def start(self, name, *args):
        with open(os.path.join(self.directory, name + ".log"), "w") as log:
            self.all.append(subprocess.Popen(args, stdout=log, stderr=log, stdin=subprocess.DEVNULL))

    def stop(self):
        for each in self.all:
            each.terminate()
        for each in self.all:
            try:
                each.wait(20)
            except subprocess.TimeoutExpired:
                each.kill()
                each.wait()


def program(name):
    path = os.path.join(ROOT, "build/release/bin", name)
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


def start_redis(processes):
    """Starts one Redis that syncs each write. Returns its port."""
    port, = free_ports(1)
    os.mkdir(os.path.join(processes.directory, "redis"))
    processes.start("redis", redis_server(processes.directory), "--port", str(port), "--bind", "127.0.0.1", "--dir",
                    os.path.join(processes.directory, "redis"), "--save", "", "--appendonly", "yes", "--appendfsync", "always")
    wait_for(port, "redis-server")
    return port


def start_synod(processes):
    """Starts three nodes. Returns the Redis port of the first one."""
    ports = free_ports(6)
    config = os.path.join(processes.directory, "cluster.conf")
    with open(config, "w") as file:
        file.write('cluster = "compare"\n')
        for i, name in enumerate("abc"):
            file.write('[[node]]\nname = "%s"\naddress = "127.0.0.1:%d"\nresp = "127.0.0.1:%d"\n' % (name, ports[i], ports[3 + i])
                       + 'roles = ["acceptor", "leader", "replica", "gateway"]\n')
    for name in "abc":
        processes.start("synod-" + name, program("synod-node"), "--config-file=" + config, "--node=" + name,
                        "--data-dir=" + os.path.join(processes.directory, "synod-" + name))
    wait_for(ports[3], "synod-node")
    return ports[3]


def ratio(mine, others):
    """Returns the median and the range of the ratios of two lists of rates."""
    all_rounds = sorted(a / b for a, b in zip(mine, others))
    return "%.2f [%.2f–%.2f]" % (statistics.median(all_rounds), all_rounds[0], all_rounds[-1])


def machine():
    model = "unknown processor"
    with open("/proc/cpuinfo") as file:
        for line in file:
            if line.startswith("model name"):
                model = line.split(":", 1)[1].strip()
                break
    return "%s, %d processors, Linux %s" % (model, os.cpu_count(), platform.release().split("-")[0])


def markdown_table(head, rows):
    return "".join("| %s |\n" % " | ".join(row) if row else "|---" * len(head) + "|\n" for row in [head, None, *rows])


def write_readme(folder, marker, text):
    """Replaces the text between the two comments with this marker in the folder's README.md."""
    path = os.path.join(folder, "README.md")
    with open(path) as file:
        readme = file.read()
    opening, closing = "<!-- %s: begin -->\n" % marker, "<!-- %s: end -->\n" % marker
    begin, end = readme.find(opening), readme.find(closing)
    if begin < 0 or end < begin:
        sys.exit("%s lacks the %s markers that enclose the table" % (path, marker))
    with open(path, "w") as file:
        file.write(readme[:begin + len(opening)] + text + readme[end:])
