"""All nodes start several times while their disks fail reads. Afterwards they serve every acknowledged write, without an operator."""

import os
import pathlib
import shutil
import subprocess

import pytest

from cluster import BIN, Cluster, ReplyError, wait_until

BLOCK = 4096
VALUE = b"v" * 2000


class FailingReads(Cluster):
    def __init__(self, layout=None):
        if not shutil.which("cc"):
            pytest.skip("needs a C compiler")
        super().__init__(layout, extra='[acceptor]\nsegment-size = "1MiB"\n')
        library = os.path.join(self.dir, "failing_reads.so")
        subprocess.run(["cc", "-shared", "-fPIC", pathlib.Path(__file__).with_name("failing_reads.c"), "-o", library], check=True)
        self.rules = {name: pathlib.Path(self.dir, "fails-" + name) for name in self.layout}
        for name, rule in self.rules.items():
            self.environment[name] = {"LD_PRELOAD": library, "READS_FAIL_IF_EXISTS": str(rule)}

    def file(self, name, path):
        return pathlib.Path(self.data(name), "acceptor", path)

    def segments(self):
        return {(name, path.name): path.read_bytes() for name in self.layout for path in self.file(name, "").glob("*.log")}

    def write_and_kill(self):
        """Kills all nodes after 30 writes that no mark covers. Returns the offset of a block with such writes, for each node."""
        extents = {name: self.file(name, "extent").read_bytes() for name in self.layout}
        used = {name: len(self.file(name, "000000000001.log").read_bytes().rstrip(b"\0")) for name in self.layout}
        client = self.client("a")
        for i in range(30):
            client("SET", i, VALUE)
        self.kill(*self.layout)
        for name, extent in extents.items():  # On a slow machine, the marks may have caught up.
            self.file(name, "extent").write_bytes(extent)
        return {name: (offset // BLOCK + 2) * BLOCK for name, offset in used.items()}

    def launch_all(self):
        """Returns when each node has exited, has started its roles, or waits."""

        def steps(name):
            return self.logged(name, "started Synod") + self.logged(name, "waiting until its disk can be read")

        before = {name: steps(name) for name in self.layout}
        for name in self.layout:
            self.launch(name)
        for name, process in self.processes.items():
            wait_until(lambda: process.poll() is not None or steps(name) > before[name], "the start of " + name)

    def expect_all_writes(self):
        """Restarts nodes as the unit of systemd does."""

        def serves():
            for name, process in list(self.processes.items()):
                if process.poll() is not None:
                    assert process.returncode == 1, "no supervisor restarts node %s" % name
                    self.kill(name)
                    self.launch(name)
            try:
                return all(self.client(name)("GET", "other") is None for name in self.layout)
            except (OSError, ReplyError):
                return False

        wait_until(serves, "all nodes serve", 60)
        for name in self.layout:
            values = self.client(name, timeout=30).retry("MGET", *range(30))
            assert values.count(VALUE) == 30, "node %s has %d of 30 acknowledged writes" % (name, values.count(VALUE))


@pytest.mark.parametrize("layout", [None, {"a": ["replica", "leader", "acceptor", "gateway"]}], ids=["three", "alone"])
@pytest.mark.parametrize("part", ["after the mark", "everything"])
def test_an_unreadable_log_is_not_changed_and_serves_after_the_outage(serving, layout, part):
    cluster = serving(FailingReads(layout))
    for name, offset in cluster.write_and_kill().items():
        cluster.rules[name].write_text(".log %d %d" % (offset if part == "after the mark" else 0, 1 << 40))
    before = cluster.segments()
    for _ in range(4):
        cluster.launch_all()
        cluster.kill(*cluster.layout)
    cluster.launch_all()
    is_unchanged = cluster.segments() == before
    advice = subprocess.run(
        [BIN + "/synod-ctl", "--config-file=" + cluster.config, "status"], capture_output=True, text=True
    ).stdout
    for rule in cluster.rules.values():
        rule.unlink()
    cluster.expect_all_writes()
    assert "PROBLEM" in advice and "restore the cluster" not in advice, "the data is intact, so status must not advise a restore"
    assert is_unchanged, "a start has changed an unreadable log"
    assert not any(os.path.exists(cluster.data(name) + "/previous") for name in cluster.layout), "a node was replaced"
