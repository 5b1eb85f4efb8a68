"""With a lease, the active leader's node answers reads locally, but never returns stale data.

Under load, the leader is suspended until another leader has written, then killed, then moved. Every read at any node must see all
writes acknowledged before it was sent. Failover times are printed but not checked."""

import contextlib
import os
import signal
import subprocess
import time

import pytest

from cluster import BIN, Cluster, Load, ReplyError

LEASE = 1.0
EXTRA = '\n[leader]\nlease = "%s"\n'


class Register:
    """A key that is set to growing numbers by one client."""

    def __init__(self, key):
        self.key, self.acknowledged, self.tried = key, 0, 0

    def check_read(self, floor, value, where):
        assert floor <= int(value or 0) <= self.tried, "%s is %s at %s, and %d was acknowledged before" % (
            self.key,
            value,
            where,
            floor,
        )


def connected(cluster, node, load, use):
    """Calls `use` with a connection to that node, and with a new one whenever that breaks or a command fails."""
    while not load.stopping.is_set():
        try:
            c = cluster.client(node, timeout=20)
        except OSError:
            time.sleep(0.02)
            continue
        try:
            while not load.stopping.is_set():
                use(c)
        except (OSError, ConnectionError, ReplyError):
            c.close()


def write(cluster, node, load, register):
    def one(c):
        register.tried += 1
        n = register.tried
        c("SET", register.key, n)
        register.acknowledged = n

    connected(cluster, node, load, one)


def read(cluster, node, load, registers, counts):
    def one(c):
        for each in registers:
            floor = each.acknowledged
            each.check_read(floor, c("GET", each.key), node)
            counts[node] = counts.get(node, 0) + 1

    connected(cluster, node, load, one)


def wait_for_lease(cluster, among, limit=20):
    """Waits until a leader on one of these nodes holds the lease, and returns its node."""
    begin = time.monotonic()
    while time.monotonic() - begin < limit:
        for name, x in cluster.status().items():
            if name in among and x.get("roles", {}).get("leader", {}).get("lease") == "held":
                return name
        time.sleep(0.1)
    pytest.fail("no leader of %s holds the lease within %s s" % (among, limit))


def leased_rounds(cluster, node):
    return cluster.status()[node]["roles"]["replica"]["leased read rounds"]


def wait_for_leased_reads(cluster, limit=30):
    """Waits until reads use the lease, and returns the leader's node. Retries, because a lease may expire on a busy machine."""
    begin = time.monotonic()
    while time.monotonic() - begin < limit:
        leader = wait_for_lease(cluster, "abc")
        before = leased_rounds(cluster, leader)
        client = cluster.client(leader)
        for _ in range(2000):
            client("GET", "some key")
        if leased_rounds(cluster, leader) >= before + 1000:
            return leader
    pytest.fail("reads at the leader's node are not answered by its lease")


def wait_for_failover(cluster, others, what):
    took = cluster.wait_for_service(others, limit=20)
    print("%s: the others serve after %.2f s" % (what, took), flush=True)


def suspend_leader(cluster, register, turn):
    """Another leader writes while the lease holder is suspended. After resuming, the old leader must not return the old value."""
    leader = wait_for_lease(cluster, "abc")
    others = [n for n in "abc" if n != leader]
    connections = [cluster.client(leader, timeout=20) for _ in range(20)]
    for c in connections:  # Make sure that the connections are accepted before the node is suspended.
        c("GET", register.key)
    cluster.signal(leader, signal.SIGSTOP)
    wait_for_failover(cluster, others, "stopped %s" % leader)
    c = cluster.client(others[turn % 2])
    register.tried += 1
    c("SET", register.key, register.tried)
    register.acknowledged = register.tried
    floor = register.acknowledged
    for each in connections[:10]:
        each.send(["GET", register.key])
    cluster.signal(leader, signal.SIGCONT)
    # A node that was silent for a second disconnects its clients. That is no stale read either.
    for each in connections[10:]:
        with contextlib.suppress(ConnectionError):
            each.send(["GET", register.key])
    for each in connections:
        with contextlib.closing(each), contextlib.suppress(ConnectionError):
            if not isinstance(value := each.read(), ReplyError):
                register.check_read(floor, value, leader + ", which was stopped")
    c.close()


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=EXTRA % "1s"))


def test_a_changed_lease_is_refused(cluster):
    """A node refuses to start with a different lease duration, because it must honour leases granted before the restart."""
    name = "c"
    cluster.terminate(name)
    changed = os.path.join(cluster.dir, "changed.conf")
    with open(cluster.config) as f:
        text = f.read()
    for lease in ("2s", "0ms"):
        with open(changed, "w") as f:
            f.write(text.replace(EXTRA % "1s", EXTRA % lease))
        done = subprocess.run(
            [cluster.program, "--config-file=" + changed, "--node=" + name, "--data-dir=" + cluster.data(name)],
            capture_output=True,
            text=True,
            timeout=20,
        )
        assert done.returncode == 2 and "lease 1000 ms" in done.stderr, "with another lease %s started: %d, %s" % (
            name,
            done.returncode,
            done.stderr,
        )
    cluster.start(name)
    cluster.wait_for_service(limit=20)


@pytest.mark.main_use
def test_the_lease_holder_answers_reads_locally(cluster):
    wait_for_leased_reads(cluster)


@pytest.mark.long
def test_no_read_is_stale_when_the_lease_holder_is_suspended_killed_or_moved(cluster):
    load, counts = Load(), {}
    registers = [Register("register:%s" % n) for n in "abc"]
    for node, register in zip("abc", registers):
        load.run(write, cluster, node, load, register)
        load.run(read, cluster, node, load, registers, counts)
    mine = Register("mine")
    for turn in range(4):
        time.sleep(0.5)
        suspend_leader(cluster, mine, turn)
        assert not load.problems, "a client failed: %s" % load.problems
    for short in (0.2, 0.9, 1.1):
        leader = wait_for_lease(cluster, "abc")
        cluster.signal(leader, signal.SIGSTOP)
        time.sleep(short * LEASE)
        cluster.signal(leader, signal.SIGCONT)
        cluster.wait_for_service(limit=20)
    for _ in range(2):
        leader = wait_for_lease(cluster, "abc")
        cluster.kill(leader)
        wait_for_failover(cluster, [n for n in "abc" if n != leader], "killed %s" % leader)
        cluster.start(leader)
        cluster.wait_for_service(limit=20)
    leader = wait_for_lease(cluster, "abc")
    to = next(n for n in "abc" if n != leader)
    begin = time.monotonic()
    subprocess.run(
        [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.config, "move-leader", to],
        check=True,
        stdout=subprocess.DEVNULL,
        timeout=60,
    )
    assert wait_for_lease(cluster, to) == to, "%s does not lead" % to
    print("moved from %s to %s, which holds the lease after %.2f s" % (leader, to, time.monotonic() - begin), flush=True)
    load.stop()
    assert min(counts.get(n, 0) for n in "abc") > 100, "there were too few reads: %s" % counts
    print("%d reads, %d writes under load" % (sum(counts.values()), sum(r.acknowledged for r in registers)))
    cluster.kill(*"abc")
    cluster.start(*"abc")
    cluster.wait_for_service(limit=20)
    for each in registers:
        c = cluster.client("a")
        each.check_read(each.acknowledged, c("GET", each.key), "a")
        c.close()
    for name in "abc":
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name
