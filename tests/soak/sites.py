"""The soak test's cluster: three sites, each with its own disk and one node that can be replaced."""

import contextlib
import os
import shutil
import time

from cluster import Cluster, check, ctl, wait_until
from disks import Disk
from isolation import own_mounts
from loopback import Loopback
from members import change, join, replace
from resources import DISK, OPTIONS

LEAVE_LIMIT = 30  # seconds for a removed node to exit
FULL_REPORT_LIFETIME = 10.0  # seconds; a report of a full disk stays valid for 5 s at leaders, then for 5 s at replicas


class Sites(Cluster):
    """A Cluster whose methods take a site (a, b or c) and act on the site's current node.

    Clients and monitors therefore keep working when a node is replaced. A joining node is addressed by its own name until
    then."""

    def __init__(self):
        self.names = {}  # node name by site, if the original node was replaced
        self.replaced = 0
        self.leaving = {}  # processes of nodes that were removed, by name
        self.filled = 0  # the number of full disks
        self.filled_before, self.reported_until = 0, 0  # the previous number, and until when (ns) nodes may still report it
        self.namespaces = contextlib.ExitStack()
        self.loopback = self.namespaces.enter_context(Loopback())
        super().__init__(extra=OPTIONS, secret=ctl("make-secret"))
        self.disks = {}  # empty if mounting is not possible
        try:
            self.namespaces.enter_context(own_mounts())
            for site in self.layout:
                self.disks[site] = Disk(self.disk(site), DISK, synced=True)
        except OSError:
            for disk in self.disks.values():
                disk.close()
            self.disks = {}
        for site in self.layout:
            os.makedirs(self.disk(site), exist_ok=True)

    def __exit__(self, kind, value, trace):
        self.kill(*self.processes)
        for process in self.leaving.values():
            process.kill()
            process.wait()
        for disk in self.disks.values():
            disk.close(self.keep)
        self.namespaces.close()
        super().__exit__(kind, value, trace)

    def node_name(self, name):
        return self.names.get(name, name)

    def log(self, name):
        return super().log(self.node_name(name))

    def logs(self):
        """Returns the log files of all current and former nodes."""
        return [os.path.join(self.dir, each) for each in os.listdir(self.dir) if each.endswith(".log")]

    def disk(self, name):
        return os.path.join(self.dir, "disk-" + name[0])

    def data(self, name):
        return os.path.join(self.disk(name), self.node_name(name))

    def replica_directories(self, name):
        return [os.path.join(self.data(name), "replica")]

    def peer_ports(self):
        return list(self.address.values())

    def status(self):
        at = {self.node_name(site): site for site in self.layout}
        return {at.get(name, name): each for name, each in super().status().items()}

    def lead(self, site):
        """Moves the active leader to this site."""
        change(self, "move-leader", self.node_name(site))

    def join(self, site):
        """Starts the next node for this site and returns its name."""
        self.replaced += 1
        name = "%s%d" % (site, self.replaced)
        join(self, name, [next(each for each in self.layout if each != site)])
        return name

    def replace(self, site, name):
        """Replaces the site's node by the joined node `name`. If the old node is running, it must exit by itself."""
        old, data = self.node_name(site), self.data(site)
        leaving = self.processes.pop(site, None)
        if leaving:
            self.leaving[old] = leaving
        replace(self, old, name)
        for each in (self.address, self.resp, self.processes):
            each[site] = each.pop(name)
        self.names[site] = name
        self.write_config(self.config, self.layout)
        if leaving:
            status = leaving.wait(LEAVE_LIMIT)
            check(status == 0, "the removed node %s exited with status %s" % (old, status))
            del self.leaving[old]
            leaving.stdout.close()
        shutil.rmtree(data)

    def fill(self, sites, left):
        """Fills the disks except for `left` bytes, and waits until the nodes report them as full."""
        self.filled = len(sites)
        for site in sites:
            self.disks[site].fill(left)
        wait_until(lambda: self.all_report(sites, full="yes"), "the disks of %s are reported as full" % sites)

    def free(self, sites):
        """Frees the disks and waits until the nodes report free space."""
        for site in sites:
            self.disks[site].free()
        wait_until(lambda: self.all_report(sites, full="no"), "the disks of %s have free space" % sites)
        self.reported_until, self.filled_before, self.filled = (
            time.monotonic_ns() + int(FULL_REPORT_LIFETIME * 1e9),
            self.filled,
            0,
        )

    def all_report(self, sites, full):
        """Returns whether the acceptors of all these sites report this value for `full`."""
        status = self.status()
        return all(status[site].get("roles", {}).get("acceptor", {}).get("full") == full for site in sites)

    def full_disks(self, since_ns):
        """Returns how many disks may have been reported as full since that time."""
        return self.filled or (self.filled_before if since_ns < self.reported_until else 0)
