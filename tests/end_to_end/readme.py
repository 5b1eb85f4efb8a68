#!/usr/bin/python3
"""The README's commands, exactly as printed: the first session against synod-dev, and three processes."""

import os
import re
import signal
import subprocess
import tempfile
import time

from cluster import BIN, Client, Cluster, ReplyError, check

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")


def section(title):
    text = open(os.path.join(ROOT, "README.md")).read()
    body = text.split("## " + title + "\n")[1].split("\n## ")[0]
    return re.findall(r"```sh\n(.*?)```", body, re.S)[0]


def wait_until_served(port):
    deadline = time.monotonic() + 60
    while True:
        try:
            return Client(port)("SET", "waits", "1")
        except (OSError, ReplyError):
            check(time.monotonic() < deadline, "nobody serves port %d" % port)
            time.sleep(0.05)


def bash(script):
    return subprocess.run(["bash", "-euc", script], cwd=ROOT, stdout=subprocess.PIPE, text=True, timeout=1000)


def first_session():
    dev = subprocess.Popen([os.path.join(BIN, "synod-dev")], stdout=subprocess.PIPE, text=True)
    try:
        wait_until_served(7101)
        done = bash(section("A first session"))
        check(done.stdout.split() == ["OK", "hello", "1"], "the first session: %r" % done.stdout)
        done = bash(section("How fast").replace("apps/run ", BIN + "/"))
        check(done.returncode == 0 and "commands a second" in done.stdout and "errors" not in done.stdout, "load: %r" % done.stdout)
    finally:
        dev.terminate()
        check(dev.wait(10) == 0, "synod-dev ends in order")
    where = re.search(r"data in (\S+) \(deleted", dev.stdout.read()).group(1)
    check(not os.path.exists(where), "the temporary directory is deleted")


def three_processes():
    script = section("Three processes, or three hosts")
    check("apps/run synod-node" in script, "the README starts nodes by apps/run")
    script = script.replace("apps/run ", BIN + "/").replace("data/", "\"$DATA\"/").replace("mkdir -p data", "DATA=$(mktemp -d)")
    # What a person does between two commands: waits until the nodes are ready.
    script = script.replace("redis-cli -p 7201 set", "until " + BIN + "/synod-ctl --config-file=config/three-nodes.conf status; do sleep 0.1; done >/dev/null 2>&1\nredis-cli -p 7201 set", 1)
    # Of the same cluster, while it runs.
    script += "\n" + section("Backup and restore").replace("/tmp/", "$DATA/").replace("apps/run ", BIN + "/").replace(" data/", " \"$DATA\"/")
    script += "\npids=$(jobs -p)\nkill $pids\nfor p in $pids; do wait $p; done\nrm -r \"$DATA\"\necho ended\n"
    done = bash("trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n" + script)  # None is left when a command fails.
    check(done.returncode == 0 and done.stdout.endswith("ended\n"), "three processes: %s" % done.stdout)
    check("today.backup: is intact" in done.stdout and done.stdout.count("was restored from backup") == 3, "backup: %s" % done.stdout)
    check("\nOK\nhello\n" in done.stdout and "state active" in done.stdout, "three processes: %s" % done.stdout)


def secured_cluster():
    """config/README.md: its last commands need running nodes, and all others prepare their files."""
    page = open(os.path.join(ROOT, "config/README.md")).read()
    *prepare, use = re.findall(r"```sh\n(.*?)```", page, re.S)
    *top, end = re.findall(r"```toml\n(.*?)```", page, re.S)
    cluster = Cluster(top="".join(top), extra=end)
    cluster.resp["a"] = 7201
    cluster.write_config(cluster.config, cluster.layout)
    there = "cd '%s'; PATH='%s':$PATH\n" % (cluster.dir, os.path.abspath(BIN))
    check(bash(there + "".join(prepare)).returncode == 0, "the commands that make a secret, a user and a certificate")
    with cluster:
        cluster.leader()
        done = bash(there + use)
        check(done.returncode == 0 and done.stdout.startswith("app\n"), "clients with TLS and a password: %s" % done.stdout)


def simulation():
    with tempfile.TemporaryDirectory() as scratch:
        script = section("Why believe it").replace("/tmp/", scratch + "/").replace("apps/run ", BIN + "/")
        done = bash(script)
        check(done.returncode == 0 and "50 runs" in done.stdout, "the simulator: %s" % done.stdout)
        check(os.path.getsize(os.path.join(scratch, "seven")) > 0, "its trace")


first_session()
three_processes()
secured_cluster()
simulation()
print("readme: its commands work as printed")
