"""The faults of the soak test for programs that embed Synod. After each of them, the guarantees promise service without help.

Unlike those of nemesis.py, some destroy durable state. The operator's procedures follow the manual."""

import os
import shutil
import tempfile
import time

from cluster import Failure, check, wait_until
from embedded_cluster import DISK_RESERVE, OUTSIDE
from nemesis import START_LIMIT, Fault, Kill, LoseSnapshot, Nemesis, PauseHost, ResetLinks, SlowLinks, Stop, Terminate

FAILURE_LIMIT = 150  # seconds until the bad commands of all groups have failed
SERVICE_LIMIT = 60  # seconds until each process can use each group again
QUERY_SECONDS, WRITES_BEYOND_WINDOW = 9, 400
ALL = 99  # as `affected`: every node


class EmbeddedFault(Fault):
    def __init__(self, nemesis, nodes):
        super().__init__(nemesis, nodes)
        self.rng, self.clients = nemesis.rng, nemesis.clients

    def operate(self, *words):
        """Runs synod-ctl. While another fault ends nodes, a command may fail, and the operator repeats it."""
        deadline = time.monotonic() + FAILURE_LIMIT
        while self.cluster.may_exit and time.monotonic() < deadline:
            if self.cluster.ctl(*words).returncode == 0:
                return
        self.cluster.must(*words)

    def operate_in_code(self, node, *words):
        """Like `operate`, but the node's program makes the call."""
        deadline = time.monotonic() + FAILURE_LIMIT
        while (answer := self.clients.call(node, 0, *words))[0] != "done":
            check(self.cluster.may_exit and time.monotonic() < deadline, "%s at node %s: %s" % (words, node, answer[1]))
            time.sleep(0.5)

    def restart(self, node):
        self.cluster.must("ok-to-stop", "--wait", node)
        status = self.cluster.terminate(node, START_LIMIT)
        check(status == 0, "node %s exited with status %s after SIGTERM" % (node, status))
        self.cluster.start(node)


class KillAll(Kill):
    name, affected = "all killed", ALL


class PowerCut(Kill):
    """The host loses its shared memory."""

    name, loses_data = "host went down", True

    def begin(self):
        super().begin()
        for node in self.nodes:
            self.cluster.lose_shared_memory(node)


class AllPowerCut(PowerCut):
    name, affected = "all hosts went down", ALL


class KillClient(Kill):
    name, affected = "client killed", 0

    def __init__(self, nemesis, _):
        super().__init__(nemesis, [OUTSIDE])


class Wipe(EmbeddedFault):
    """Deletes a node's data directory, that of one group, or only its database. The node heals itself."""

    name, affected, loses_data = "wiped", 1, True

    def begin(self):
        (node,) = self.nodes
        self.cluster.kill(node)
        self.cluster.known_members.discard(node)
        group = self.cluster.data(node, self.rng.choice(self.cluster.groups[node]))
        has_database = self.cluster.features.machine == "sqlite" and node not in self.cluster.witnesses
        shutil.rmtree(self.rng.choice([self.cluster.data(node), group, group + "/replica/state" if has_database else group]))

    def end(self):
        self.cluster.start(*self.nodes)


class FullDisk(EmbeddedFault):
    """A node with SQLite may exit, until its disk has space again."""

    name, affected = "disk full", 1

    @classmethod
    def possible(cls, cluster):
        return len(cluster.disks) == len(cluster.hosts)

    def begin(self):
        self.nemesis.had_full_disk = True
        if self.cluster.features.machine == "sqlite":
            self.cluster.may_exit |= set(self.nodes) - set(self.cluster.witnesses)
        for node in self.nodes:
            self.cluster.disks[node].fill(self.rng.choice((0, DISK_RESERVE * 3 // 4)))

    def end(self):
        for node in self.nodes:
            self.cluster.disks[node].free()


class AllDisksFull(FullDisk):
    name, affected = "all disks full", ALL


class Move(EmbeddedFault):
    """Moves a group to the host that lacks it. With one group, that replaces a node."""

    name, affected, is_dead = "moved", 1, False

    def __init__(self, nemesis, _):
        cluster = nemesis.cluster
        self.group = nemesis.rng.randrange(cluster.count)
        self.old = nemesis.rng.choice(cluster.hosts_of(self.group))
        (self.new,) = set(cluster.full_hosts) - set(cluster.hosts_of(self.group))
        super().__init__(nemesis, [self.old])

    def begin(self):
        cluster, was_running = self.cluster, self.new in self.cluster.layout
        self.nemesis.log("group %d moves to %s" % (self.group, self.new))
        cluster.place(**{self.new: sorted([*cluster.groups[self.new], self.group])})
        if was_running:
            hosted = [each for each in cluster.groups[self.new] if each != self.group]
            for group in hosted:
                cluster.must(*cluster.select(group), "ok-to-stop", "--wait", self.new)
            check(cluster.terminate(self.new, START_LIMIT) == 0, "node %s does not stop cleanly" % self.new)
        cluster.start(self.new)
        if self.is_dead:
            self.clients.await_service(START_LIMIT)
            cluster.kill(self.old)

    def end(self):
        cluster, old = self.cluster, self.old
        left = [each for each in cluster.groups[old] if each != self.group]
        if self.is_dead:
            cluster.place(**{old: left})
        if cluster.features.in_code:
            member = next(each for each in cluster.hosts_of(0) if each not in (old, self.new))
            described = "%s/%s" % (cluster.peer_address(self.new), ",".join(cluster.layout[self.new]))
            self.operate_in_code(member, "add-node", self.new, described)
            self.operate_in_code(member, "remove-node", old)
        else:
            self.operate(*cluster.select(self.group), "apply")
            self.operate(*cluster.select(self.group), "remove-node", old)
        if not self.is_dead and not left:
            wait_until(lambda: cluster.processes[old].poll() == 0, "the removed node %s exits with status 0" % old, START_LIMIT)
            cluster.kill(old)
            cluster.expect_refused_start(old)
        cluster.place(**{old: left})
        shutil.rmtree(cluster.data(old, self.group))
        if self.is_dead and left:
            cluster.start(old)


class DeadMove(Move):
    name, is_dead, loses_data = "killed and moved", True, True


class SlowQueries(EmbeddedFault):
    """Keeps all replicas of a group but one busy with a query. That one must serve more writes than fit into the window."""

    name, affected = "slow queries", ALL

    def begin(self):
        group = self.rng.randrange(self.cluster.count)
        *busy, idle = self.rng.sample(self.cluster.hosts_of(group), len(self.cluster.hosts_of(group)))
        self.nemesis.log("in group %d, only %s is idle" % (group, idle))
        queries = [self.cluster.callers[node].start(group, "long-query", "-", "-", QUERY_SECONDS) for node in busy]
        deadline = time.monotonic() + QUERY_SECONDS / 2
        for _ in range(WRITES_BEYOND_WINDOW):
            start = time.monotonic()
            self.clients.append(idle, group)
            check(time.monotonic() - start < QUERY_SECONDS / 2, "a write at %s has waited for the queries of %s" % (idle, busy))
            if time.monotonic() > deadline:
                break
        for query in queries:
            query.result(FAILURE_LIMIT)

    def end(self):
        pass


class Upgrade(EmbeddedFault):
    """Restarts each node with the program's next release, and raises the version. The client keeps the earlier release."""

    name, affected = "upgraded", 1

    def __init__(self, nemesis, _):
        super().__init__(nemesis, [])

    def begin(self):
        for node in self.cluster.hosts:
            self.cluster.releases[node] += 1
            if node in self.cluster.layout:
                self.restart(node)

    def end(self):
        self.clients.await_service(FAILURE_LIMIT)
        self.cluster.must("raise-version")


class Restore(EmbeddedFault):
    """The steps that both kinds of restores share."""

    affected, loses_data = ALL, True

    def stop_all(self):
        """Returns the directory to which the data directories have moved."""
        self.cluster.kill(*self.cluster.processes)
        self.cluster.known_members = set()
        aside = tempfile.mkdtemp(prefix="restored-", dir=self.cluster.dir)
        for node in self.nodes:
            shutil.move(self.cluster.data(node), os.path.join(aside, node))
        return aside

    def restore(self, sources_of, *options):
        for group in range(self.cluster.count):
            first = self.cluster.hosts_of(group)[0]
            self.cluster.must(*self.cluster.select(group), "restore", *options, *sources_of(group), self.cluster.data(first))

    def end(self):
        self.cluster.start(*(node for node in self.nodes if node not in self.cluster.processes))
        self.cluster.must("apply")
        self.cluster.start(OUTSIDE)


class RestoreBackup(Restore):
    """The clients keep writing during the backup and after it."""

    name = "restored from a backup"

    def begin(self):
        moment = time.monotonic_ns()
        backup = os.path.join(self.cluster.dir, "backup-%d" % moment)
        self.cluster.must("backup", backup)
        self.clients.await_service(START_LIMIT)
        self.stop_all()
        self.clients.go_back_to(moment)
        self.restore(lambda _: [backup])


class RestoreDirectories(Restore):
    """One directory may be lost. The new hosts are at first too small for the latest writes, which must not fail there."""

    name = "restored from directories"

    def begin(self):
        cluster = self.cluster
        lost = self.rng.choice([None, self.rng.choice(self.nodes)])
        for group in range(cluster.count):
            self.clients.append(OUTSIDE, group, flaw="needs-large-host")
        aside = self.stop_all()

        def survivors(group):
            nodes = [node for node in self.nodes if node != lost and group in cluster.groups[node]]
            return [os.path.join(aside, node, str(group) if cluster.count > 1 else "") for node in nodes]

        self.restore(survivors, "--past-gaps")  # A majority of the disks has every acknowledged write.
        first = cluster.hosts_of(0)[0]
        cluster.may_exit, cluster.small_hosts = {first}, {first}
        cluster.start(first)
        wait_until(lambda: self.has_settled(first), "the small host serves, or reports that it cannot", FAILURE_LIMIT)
        cluster.small_hosts = set()
        cluster.kill(first)
        cluster.may_exit = set()

    def has_settled(self, node):
        is_stuck = "the command cannot fail" in self.cluster.ctl(*self.cluster.select(0), "status").stdout
        return is_stuck or self.clients.read(node, 0, self.clients.key(0))


class BadCommand(EmbeddedFault):
    """Sends a write that no replica survives to some groups at once, as a bad migration does. The write stays bad."""

    name, flaws = "crashing command", ("abort", "segfault", "kill")

    def begin(self):
        cluster, flaw = self.cluster, self.rng.choice(self.flaws)
        groups = self.rng.sample(range(cluster.count), self.rng.choice((1, cluster.count, cluster.count)))
        if flaw == "runaway" and cluster.features.machine != "sqlite":
            flaw = "endless"
        self.nemesis.log("the flaw is %s, in the groups %s" % (flaw, groups))
        cluster.may_exit |= set(cluster.full_hosts)
        self.answers = {group: cluster.callers[OUTSIDE].start(group, flaw, self.clients.key(group), "bad") for group in groups}

    def end(self):
        deadline = time.monotonic() + FAILURE_LIMIT
        for group, answer in self.answers.items():
            try:
                outcome, text = answer.result(deadline - time.monotonic())
            except TimeoutError:
                raise Failure("the bad command of group %d has not failed within %d s" % (group, FAILURE_LIMIT)) from None
            is_refused = outcome == "not-performed" and self.nemesis.had_full_disk
            check(outcome == "interrupted" or is_refused, "the bad command has the outcome %s: %s" % (outcome, text))


class EndlessCommand(BadCommand):
    name, flaws = "endless command", ("endless",)


class RunawayCommand(BadCommand):
    name, flaws = "runaway command", ("runaway",)


class EmbeddedNemesis(Nemesis):
    FAULTS = (
        *(Kill, KillAll, Terminate, LoseSnapshot, Stop, PauseHost, SlowLinks, ResetLinks, KillClient, FullDisk, AllDisksFull),
        *(PowerCut, AllPowerCut, Wipe, Move, DeadMove, Upgrade, RestoreBackup, RestoreDirectories, SlowQueries),
        *(BadCommand, BadCommand, EndlessCommand, RunawayCommand),
    )
    TWO_SHARE = 0.6
    ROUND_LIMIT = 400

    def __init__(self, cluster, clients, seed, seconds):
        super().__init__(cluster, seed, seconds)
        self.clients = clients
        self.had_full_disk = False  # in this round

    def fits(self, kind, besides):
        """A bad command needs all replicas with their frontiers, and its sender."""
        both = kind, type(besides)
        bad = sum(issubclass(each, BadCommand) for each in both)
        if besides and bad and (bad == 2 or kind.loses_data or besides.loses_data or KillClient in both):
            return False
        return super().fits(kind, besides) or (bad > 0 and KillAll in both)

    def draw(self):
        """The beginning of a procedure may wait until the client is served."""
        return sorted(super().draw(), key=lambda each: isinstance(each, KillClient))

    def in_order_of_ends(self, faults):
        """A procedure may wait for the client or a bad command, and a bad command for a node."""
        return sorted(faults, key=lambda each: (isinstance(each, BadCommand), not isinstance(each, KillClient)))

    def await_service(self, faults):
        seconds = self.clients.await_service(SERVICE_LIMIT)
        if any(each.loses_data for each in faults):  # Until then, the cluster could not survive the next fault.
            self.cluster.await_health()
        self.cluster.must("compare-states")  # The next fault could overwrite a difference.
        self.cluster.may_exit, self.had_full_disk = set(), False
        self.cluster.known_members = set(self.cluster.layout)
        self.clients.check()
        return seconds
