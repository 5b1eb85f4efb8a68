"""Changes of the members of a real cluster."""

import os
import subprocess

from cluster import BIN, check, free_ports, wait_until

# Small enough to cause snapshots and log truncation during the test.
EXTRA = '\n[replica]\nsnapshot-after = "256KiB"\n[acceptor]\nsegment-size = "64KiB"\n'


def ctl(cluster, *args, config=None, limit=90):
    """Runs synod-ctl. Returns the exit status, standard output and standard error."""
    done = subprocess.run(
        [os.path.join(BIN, "synod-ctl"), "--config-file=" + (config or cluster.config), *args],
        capture_output=True,
        text=True,
        timeout=limit,
    )
    return done.returncode, done.stdout, done.stderr


def change(cluster, *args, **options):
    status, out, err = ctl(cluster, *args, **options)
    check(status == 0, "%s: %s%s" % (" ".join(args), out, err))
    return out


def clean_status(cluster, *options):
    """Waits until `status` succeeds, and returns its output. A disk write that takes 1 s is a problem while it lasts."""
    results = []

    def succeeds():
        results.append(ctl(cluster, "status", *options))
        return results[-1][0] == 0

    wait_until(succeeds, "status reports no problem", 60)
    return results[-1][1]


def refused(cluster, why, *args, **options):
    status, out, err = ctl(cluster, *args, **options)
    check(status == 1 and why in err, "%s gave %d, %r: expected %r" % (" ".join(args), status, out + err, why))


def file_for(cluster, name, others, port=None):
    """Writes a cluster file with the joining node and `others`, and returns its path."""
    if name not in cluster.address:
        cluster.address[name], cluster.resp[name] = free_ports(2)
    path = os.path.join(cluster.dir, name + ".conf")
    cluster.write_config(path, [name, *others])
    return path


def start_node(cluster, name, config, *options):
    """Starts a node and returns the first line of its output."""
    cluster.launch(name, *options, config=config)
    return cluster.processes[name].stdout.readline()


def join(cluster, name, others):
    line = start_node(cluster, name, file_for(cluster, name, others))
    check(line.startswith("ready node=" + name), "%s does not join: %r" % (name, line))


def add(cluster, name, *options):
    """Applies the cluster file with which the node has joined."""
    return change(cluster, "apply", *options, config=os.path.join(cluster.dir, name + ".conf"))


def replace(cluster, old, new, *options):
    add(cluster, new, *options)
    return change(cluster, "remove-node", old, *options, config=os.path.join(cluster.dir, new + ".conf"))


def restart_joined(cluster, name):
    """Restarts a node with the cluster file that it joined with, which lists only one other node."""
    path = os.path.join(cluster.dir, name + ".conf")
    line = start_node(cluster, name, path)
    check(line.startswith("ready node=" + name), "%s does not start again: %r" % (name, line))


def wait_for_exit(cluster, name, limit=20):
    """Waits until a removed node exits by itself with status 0."""
    process = cluster.processes.pop(name)
    status = process.wait(limit)
    process.stdout.close()
    check(status == 0, "the removed node %s exited with status %d" % (name, status))
