"""A disk that fails under SQLite gives no wrong data. The cases with a loop device are skipped without permission to mount."""

import contextlib
import os
import pathlib
import sqlite3
import subprocess

import pytest

from cluster import BIN, wait_until
from isolation import run
from ledgers import ACCOUNTS, FIRST_BALANCE, Ledger, Transfers

PAGE = 4096
FIRST_TOTAL = ACCOUNTS * FIRST_BALANCE


class FailingDevice:
    """ext4 on a loop device. It has no journal, because a failed write of that would end the whole file system."""

    def __init__(self, path):
        self.path, self.image = path, path + ".image"
        os.mkdir(path)
        try:
            run("mkfs.ext4", "-q", "-b", "4096", "-O", "^has_journal", self.image, "200M")
            run("chattr", "-i", self.image)
            run("mount", "-o", "loop,errors=continue", self.image, path)
        except OSError as why:
            pytest.skip("no file can be mounted here: %s" % why)

    @contextlib.contextmanager
    def refusing_writes(self):
        run("sync", "--file-system", self.path)
        run("chattr", "+i", self.image)
        try:
            yield
        finally:
            run("chattr", "-i", self.image)


@pytest.fixture
def ledger(serving):
    cluster = serving(Ledger('[acceptor]\ndisk-reserve = "1MiB"\n'))
    cluster.open_accounts()
    cluster.wait_for_commit("c")
    return cluster


@contextlib.contextmanager
def moved_to_device(ledger, path):
    """Moves a file or directory of node c to a FailingDevice, and returns that."""
    assert ledger.terminate("c") == 0
    device = FailingDevice(os.path.join(ledger.dir, "device"))
    try:
        run("cp", "-a", path, device.path + "/moved")
        run("mount", "--bind", device.path + "/moved", path)
        ledger.start("c")
        yield device
    finally:
        ledger.kill("c")
        subprocess.run(["umount", "--lazy", path, device.path])


def evict(path):
    """Another process does that, because closing the file would release the locks of this process's readers."""
    run("dd", "if=" + path, "iflag=nocache", "count=0", "status=none")


def restart_after_failure(ledger, node, reason):
    assert ledger.processes[node].wait(60) == 1 and ledger.logged(node, reason)
    ledger.kill(node)
    ledger.start(node)


def expect_total(ledger, total):
    for node in "abc":
        ledger.wait_for_commit(node)
    wait_until(lambda: ledger.ctl("status").returncode == 0, "status is healthy", 60)
    assert [int(ledger.call(node, "TOTAL")) for node in "abc"] == [total] * 3
    ledger.must("compare-states")


def count_exports(ledger):
    return sum(ledger.logged(node, "exporting its database") for node in "abc")


@pytest.mark.parametrize("reader", ["none", "leaves", "stays"])
def test_a_node_stops_when_a_checkpoint_fails_and_has_the_write_after_its_restart(mounts, ledger, reader):
    """Without a reader, the checkpoint enlarges the file. One that stays keeps the WAL's index, in which lost pages count as copied."""
    with moved_to_device(ledger, ledger.database("c")) as device:
        ledger.sql("a", "UPDATE accounts SET balance = balance + 500")
        ledger.wait_for_commit("c")
        with ledger.reader("c") as file:
            if reader != "none":
                file.execute("BEGIN")
                file.execute("SELECT count(*) FROM sqlite_schema").fetchall()
            with device.refusing_writes():
                ledger.fill(20)
                ledger.processes["c"].wait(60)
            file.rollback()
            if reader != "stays":
                file.close()
            restart_after_failure(ledger, "c", "database.sqlite: cannot sync: Input/output error")
            ledger.fill(20)
            ledger.wait_for_commit("c")
        assert ledger.terminate("c") == 0
        evict(ledger.database("c"))
        ledger.start("c")
        expect_total(ledger, FIRST_TOTAL + 500 * ACCOUNTS)
        assert count_exports(ledger) == 0


def test_a_commit_whose_sync_has_failed_survives_a_restart_and_an_eviction(mounts, ledger):
    with moved_to_device(ledger, os.path.dirname(ledger.database("c"))) as device:
        for megabytes in 20, 0:  # The WAL then reuses its blocks, which have older frames.
            ledger.fill(megabytes)
            ledger.wait_for_commit("c")
        with device.refusing_writes():
            ledger.sql("a", "UPDATE accounts SET balance = balance + 500")
            ledger.processes["c"].wait(60)
        restart_after_failure(ledger, "c", "Input/output error")
        ledger.wait_for_commit("c")
        evict(ledger.database("c") + "-wal")
        expect_total(ledger, FIRST_TOTAL + 500 * ACCOUNTS)
        assert count_exports(ledger) == 0


def offset_of_balances(ledger, node):
    with ledger.reader(node) as file:
        return PAGE * (file.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'accounts'").fetchone()[0] - 1)


def restart_with_failing_reads(ledger, nodes):
    """Returns the file of each node with the rule for failing_reads.c."""
    library = os.path.join(ledger.dir, "failing_reads.so")
    run("cc", "-shared", "-fPIC", str(pathlib.Path(__file__).with_name("failing_reads.c")), "-o", library)
    rules = {node: pathlib.Path(ledger.dir, "fails-" + node) for node in nodes}
    for node, rule in rules.items():
        assert ledger.terminate(node) == 0
        ledger.environment[node] = {"LD_PRELOAD": library, "READS_FAIL_IF_EXISTS": str(rule)}
        ledger.start(node)
    wait_until(lambda: ledger.ctl("status").returncode == 0, "status is healthy", 60)
    return rules


def fail_query(ledger, node, rule):
    offset = offset_of_balances(ledger, node)
    rule.write_text("database.sqlite %d %d" % (offset, offset + PAGE))
    client = ledger.client(node)
    client.send(["TOTAL"])
    ledger.processes[node].wait(60)


def test_a_cluster_serves_again_after_failed_reads_on_all_replicas(ledger):
    rules = restart_with_failing_reads(ledger, "abc")
    for node, rule in rules.items():
        fail_query(ledger, node, rule)
        restart_after_failure(ledger, node, "database.sqlite: cannot read: Input/output error")
    wait_until(lambda: "replica-loading" in ledger.problems(), "the replicas report the outage")
    assert "restore" not in ledger.ctl("status").stdout
    for rule in rules.values():
        rule.unlink()
    expect_total(ledger, FIRST_TOTAL)


def test_a_flipped_bit_is_never_served_and_the_replica_fetches_a_state(ledger):
    assert ledger.terminate("c") == 0
    assert "the database is intact" in ledger.must("verify", ledger.data("c"))
    file = pathlib.Path(ledger.database("c"))
    content = bytearray(file.read_bytes())
    content[content.index(FIRST_BALANCE.to_bytes(3, "big"))] ^= 0x20
    file.write_bytes(content)
    for program in (os.path.join(BIN, "sql-node"), "ctl"), [os.path.join(BIN, "synod-ctl")]:
        verified = ledger.ctl("verify", ledger.data("c"), program=program)
        assert verified.returncode == 1 and "has a wrong checksum" in verified.stdout
    ledger.start("c")
    ledger.wait_for_commit("c")
    ledger.client("c").send(["TOTAL"])
    restart_after_failure(ledger, "c", "has a wrong checksum")
    expect_total(ledger, FIRST_TOTAL)


def test_sqlite3_reads_and_recovers_the_files_of_a_killed_node(ledger):
    ledger.sql("a", "UPDATE accounts SET balance = balance + 500")
    ledger.wait_for_commit("c")
    ledger.kill("c")
    assert "the database is intact" in ledger.must("verify", ledger.data("c"))
    with contextlib.closing(sqlite3.connect(ledger.database("c"))) as file:  # Closing it makes a checkpoint.
        assert file.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert file.execute("SELECT sum(balance) FROM accounts").fetchone()[0] == FIRST_TOTAL + 500 * ACCOUNTS
    ledger.start("c")
    expect_total(ledger, FIRST_TOTAL + 500 * ACCOUNTS)
    assert count_exports(ledger) == 0


def test_replicas_give_their_files_checksums_while_clients_write(ledger):
    ledger.fill(20)
    for node in "abc":
        ledger.wait_for_commit(node)
    for node in "abc":
        assert ledger.terminate(node) == 0
        ledger.remove_checksums(node)
    assert "was not checked" in ledger.must("verify", ledger.data("a"))
    ledger.start(*"abc")
    ledger.wait_for_service()
    load = Transfers(ledger, 4)
    wait_until(lambda: all(ledger.logged(node, "has converted its database") for node in "abc"), "the conversions", 120)
    done = load.stop()
    print(done)
    expect_total(ledger, FIRST_TOTAL)
    assert done["unknown"] == 0 and ledger.number("a", "SELECT sum(id * amount) FROM transfers") == done["checksum"]
    assert count_exports(ledger) == 0 and ledger.terminate("a") == 0
    assert "the database is intact" in ledger.must("verify", ledger.data("a"))
