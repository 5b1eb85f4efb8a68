"""A state machine on SQLite, with real processes and files."""

import contextlib
import glob
import os
import pathlib
import random
import re
import shutil
import sqlite3
import subprocess
import time

import pytest

from cluster import BIN, EVERY_ROLE, Cluster, ReplyError, wait_until
from disks import Disk
from ledgers import ACCOUNTS, FIRST_BALANCE, LATER_SQLITE, NO_READERS, Ledger, Transfers, numbers

SHORT_LOG = '[replica]\nsnapshot-after = "64KiB"\n[acceptor]\nsegment-size = "64KiB"\ndisk-reserve = "1MiB"\n'
ALONE = {"a": EVERY_ROLE}
PLAIN_CTL = [os.path.join(BIN, "synod-ctl")]


@pytest.fixture
def ledger(serving):
    cluster = serving(Ledger(SHORT_LOG))
    cluster.open_accounts()
    return cluster


def transfer(cluster, node, count):
    client = cluster.client(node, timeout=60)
    assert all(isinstance(client("TRANSFER", 1, 2, 1), int) for _ in range(count))
    client.close()


def wait_for_health(cluster, limit=60):
    wait_until(lambda: cluster.ctl("status").returncode == 0, "status is healthy", limit)


def wait_for_own_replica(cluster, node, limit=60):
    slot_out = max(each.get("roles", {}).get("replica", {}).get("slot_out", 0) for each in cluster.status().values())
    wait_until(lambda: cluster.replica(node).get("slot_out", 0) >= slot_out, "the replica catches up", limit)


def stored_transfers(cluster, node):
    """Stops the node, and counts in its file."""
    assert cluster.terminate(node) == 0
    with contextlib.closing(sqlite3.connect(cluster.database(node))) as file:
        return file.execute("SELECT count(*) FROM transfers").fetchone()[0]


def exit_of(cluster, node):
    """Waits until the node stops by itself, and returns its status."""
    status = cluster.processes[node].wait(60)
    cluster.kill(node)
    return status


@pytest.mark.main_use
@pytest.mark.sanitized
def test_a_database_survives_kills_heals_and_is_restored_from_a_backup(ledger):
    transfer(ledger, "a", 1000)
    with pytest.raises(ReplyError, match="CHECK constraint failed"):
        ledger.call("b", "TRANSFER", 1, 2, FIRST_BALANCE)
    ledger.kill(*"abc")
    assert not glob.glob(ledger.dir + "/*/replica/*.snapshot")
    shutil.rmtree(ledger.data("c"))
    ledger.start(*"ab")
    ledger.launch("c")
    wait_for_health(ledger)
    assert [int(ledger.call(node, "BALANCE", 2)) for node in "abc"] == [FIRST_BALANCE + 1000] * 3
    assert sum(ledger.logged(node, "exporting its database") for node in "ab") == 1
    ledger.must("compare-states")
    backup = os.path.join(ledger.dir, "backup")
    ledger.must("backup", backup)
    assert [stored_transfers(ledger, node) for node in "abc"] == [1000] * 3
    assert "the database is intact" in ledger.must("verify", ledger.data("a"))
    shutil.rmtree(ledger.data("a"))
    ledger.write_config(ledger.config, "a")
    assert ledger.ctl("restore", backup, ledger.data("a"), program=PLAIN_CTL).returncode == 0
    ledger.start("a")
    ledger.wait_for_service("a")
    assert ledger.call("a", "TRANSFER", 1, 2, 1) == 1001


def test_a_redis_client_passes_a_list_and_reads_the_largest_unsigned_number(serving):
    cluster = Ledger(layout=ALONE)
    cluster.environment["a"] = {"HAS_NEXT_VERSION": "1"}
    client = serving(cluster).client("a", timeout=60)
    largest = 2**64 - 1
    assert client("SUM", "[1, 2, 3]") == 6
    assert client("SUM", str([largest - 1, 1])) == b"%d" % largest
    with pytest.raises(ReplyError, match="argument 1: expected uint64, found -1"):
        client("SUM", "[-1]")
    assert [client("MULTI"), client("SUM", "[]"), client("SUM", str([largest]))] == ["OK", "QUEUED", "QUEUED"]
    assert client("EXEC") == [0, b"%d" % largest]
    client.close()


def test_the_program_with_the_state_machine_restores_from_surviving_databases(ledger):
    transfer(ledger, "a", 1000)
    wait_for_own_replica(ledger, "b")
    ledger.kill(*"abc")
    restore = ["restore", ledger.data("a"), ledger.data("b"), os.path.join(ledger.dir, "new")]
    assert "the database has committed it" in ledger.ctl(*restore, "--fail-slot=5").stderr
    files = {path: open(path, "rb").read() for path in glob.glob(ledger.database("a") + "*")}
    ledger.must(*restore)
    assert files == {path: open(path, "rb").read() for path in glob.glob(ledger.database("a") + "*")}
    shutil.rmtree(ledger.data("a"))
    os.rename(restore[-1], ledger.data("a"))
    assert "restore.new" not in os.listdir(ledger.data("a"))
    ledger.write_config(ledger.config, "a")
    ledger.start("a")
    ledger.wait_for_service("a")
    assert int(ledger.call("a", "BALANCE", 2)) == FIRST_BALANCE + 1000


@pytest.mark.parametrize("harm", ["deleted", "older", "header", "pages"])
def test_a_node_replaces_a_database_that_is_lost_older_or_damaged(ledger, harm):
    directory, copy = os.path.dirname(ledger.database("c")), os.path.join(ledger.dir, "copy")
    ledger.must("compare-states")  # With its digest, the replica's directory is not empty without the database.
    stored_transfers(ledger, "c")
    shutil.copytree(directory, copy)
    ledger.start("c")
    transfer(ledger, "a", 1500)
    wait_for_own_replica(ledger, "c")
    stored_transfers(ledger, "c")
    if harm in ("deleted", "older"):
        shutil.rmtree(directory)
        if harm == "older":
            os.rename(copy, directory)
    else:
        with contextlib.closing(sqlite3.connect(ledger.database("c"))) as file:
            page = file.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'transfers'").fetchone()[0]
        with open(ledger.database("c"), "r+b") as file:
            file.seek(0 if harm == "header" else (page - 1) * 4096)
            file.write(b"\xff" * 100)
    ledger.start("c")
    transfer(ledger, "a", 1)
    if harm == "pages":
        assert exit_of(ledger, "c") == 1 and ledger.logged("c", "the database is damaged")
        ledger.start("c")
    wait_for_own_replica(ledger, "c")
    assert stored_transfers(ledger, "c") == 1501


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_node_replaces_a_database_whose_wal_is_damaged_during_a_checkpoint(ledger, is_deleted):
    record = pathlib.Path(ledger.database("c")).with_name("checkpoint")
    transfer(ledger, "a", 10)
    wait_for_own_replica(ledger, "c")
    with contextlib.closing(sqlite3.connect("file:%s?mode=ro" % ledger.database("c"), uri=True, isolation_level=None)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT count(*) FROM sqlite_schema").fetchall()  # This keeps the checkpoint from finishing.
        before = record.read_bytes()
        ledger.fill(20)
        wait_until(lambda: record.read_bytes() != before, "a checkpoint starts", 60)
        ledger.kill("c")
    with open(ledger.database("c") + "-wal", "r+b") as wal:
        wal.seek(5_000_000)
        wal.write(b"\xff" * 100)
    if is_deleted:
        os.remove(wal.name)
    ledger.start("c")
    transfer(ledger, "a", 1)
    wait_for_own_replica(ledger, "c")
    assert ledger.logged("c", "the WAL has lost commits") and stored_transfers(ledger, "c") == 11


def test_a_restore_rebuilds_an_index_that_is_damaged_everywhere(serving):
    cluster = serving(Ledger(SHORT_LOG, layout=ALONE))
    cluster.open_accounts()
    transfer(cluster, "a", 2000)
    stored_transfers(cluster, "a")
    with contextlib.closing(sqlite3.connect(cluster.database("a"))) as file:
        page = file.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'transfers_by_payer'").fetchone()[0]
    with open(cluster.database("a"), "r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(b"\xff" * 100)
    cluster.start("a")
    cluster.client("a").send(["TRANSFER", 1, 2, 5])
    assert exit_of(cluster, "a") == 1
    old = shutil.move(cluster.data("a"), cluster.dir + "/old")
    assert "delete the file state-damaged" in cluster.ctl("restore", old, cluster.data("a")).stderr
    os.remove(old + "/replica/state-damaged")
    cluster.must("restore", old, cluster.data("a"))
    cluster.start("a")
    cluster.wait_for_service("a")
    assert int(cluster.call("a", "BALANCE", 2)) == FIRST_BALANCE + 2005


def test_a_node_refuses_a_foreign_database_and_deletes_nothing(ledger, serving):
    other = serving(Ledger(layout=ALONE))
    assert other.terminate("a") == 0 and ledger.terminate("c") == 0
    directory = os.path.dirname(ledger.database("c"))
    for reason in "belongs to cluster", "has no commit of a replica":
        shutil.rmtree(directory)
        if reason == "belongs to cluster":
            shutil.copytree(os.path.dirname(other.database("a")), directory)
        else:
            os.mkdir(directory)
            sqlite3.connect(ledger.database("c")).executescript("CREATE TABLE own(a)").connection.close()
        ledger.launch("c")
        assert exit_of(ledger, "c") != 0 and ledger.logged("c", reason) and os.path.exists(ledger.database("c"))


def test_a_changed_database_is_quarantined_and_repaired(ledger):
    wait_for_own_replica(ledger, "c")
    stored_transfers(ledger, "c")
    ledger.remove_checksums("c")  # They would reveal the change.
    sqlite3.connect(ledger.database("c")).executescript("UPDATE accounts SET balance = 0 WHERE name = '7'").connection.close()
    ledger.start("c")
    wait_for_health(ledger)
    assert ledger.ctl("compare-states").returncode == 1
    wait_until(lambda: "replica-quarantined" in ledger.causes(), "the quarantine")
    transfer(ledger, "a", 1000)
    wait_for_own_replica(ledger, "c")
    assert ledger.replica("c")["commits"] > 1
    stored_transfers(ledger, "c")
    shutil.rmtree(os.path.dirname(ledger.database("c")))
    ledger.start("c")
    wait_for_health(ledger)
    ledger.must("compare-states")


def test_the_only_replica_waits_while_its_disk_is_full_and_continues_when_it_has_space(mounts, start):
    """The scenario only-database-disk-full has the limit for the time."""
    cluster = Ledger('[acceptor]\ndisk-reserve = "1MiB"\n', layout={"a": EVERY_ROLE, "b": EVERY_ROLE, "w": ["acceptor"]})
    start(cluster).wait_for_service()
    assert cluster.terminate("b") == cluster.terminate("a") == 0
    directory = os.path.join(cluster.data("a"), "replica")
    shutil.move(directory, cluster.dir + "/kept")
    disk = Disk(directory, 400 << 20)
    try:
        shutil.copytree(cluster.dir + "/kept", directory, dirs_exist_ok=True)
        cluster.start("a")
        cluster.fill(1)
        cluster.wait_for_commit("a")
        disk.fill()
        cluster.client("a").send(["SQL", numbers(100_000) + "INSERT INTO filler(bytes) SELECT zeroblob(1000) FROM n"])
        assert exit_of(cluster, "a") == 1 and cluster.logged("a", "database or disk is full")
        disk.free()
        disk.fill(left=512 << 10)
        cluster.start("a")
        wait_until(lambda: "replica-stuck" in cluster.problems(), "the replica waits")
        disk.free()
        wait_until(lambda: "replica-stuck" not in cluster.problems(), "it tries again before its pause of a minute ends", 40)
        cluster.wait_for_service("a", 60)
        assert cluster.number("a", "SELECT count(*) FROM filler") == 101_000
    finally:
        cluster.kill(*cluster.processes)
        disk.close()


def test_a_node_with_a_full_database_disk_stops_and_catches_up_later(mounts, start):
    cluster = Ledger('[acceptor]\ndisk-reserve = "1MiB"\n')
    start(cluster).wait_for_service()
    assert cluster.terminate("c") == 0
    directory = os.path.join(cluster.data("c"), "replica")
    shutil.move(directory, cluster.dir + "/kept")
    disk = Disk(directory, 160 << 20)
    try:
        shutil.copytree(cluster.dir + "/kept", directory, dirs_exist_ok=True)
        cluster.start("c")
        cluster.fill(5)
        without_files = cluster.client("c", timeout=60)
        without_files.send(("TEXT", numbers(-1) + "SELECT count(*) FROM n"))
        wait_until(lambda: cluster.replica("c")["slow queries"] == 1, "the query runs")
        disk.fill(left=12 << 20)
        assert "max_query_time" in str(without_files.read())
        with pytest.raises(ReplyError, match="would fill the disk"):
            cluster.number(
                "c", "SELECT count(*) FROM (SELECT a.bytes, b.id FROM filler a, filler b ORDER BY 2, 1 LIMIT -1 OFFSET 1)"
            )
        disk.fill()
        cluster.fill(20)
        cluster.must("--node=a", "backup", cluster.dir + "/backup")
        cluster.ctl("compare-states")  # makes all replicas commit
        assert exit_of(cluster, "c") == 1 and cluster.logged("c", "the database has failed: SQLite: database or disk is full")
        disk.free()
        cluster.start("c")
        wait_for_own_replica(cluster, "c")
        assert cluster.number("c", "SELECT count(*) FROM filler") == 25_000
        cluster.must("compare-states")
    finally:
        cluster.kill(*cluster.processes)
        disk.close()


@pytest.mark.alone
def test_a_slow_select_runs_once_and_causes_no_election(ledger):
    ballot = ledger.replica("a")["active ballot"]
    passive = next(node for node in "abc" if node != ledger.leader())
    reads = {node: ledger.replica(node)["commands performed"] for node in "abc"}
    assert ledger.number(passive, numbers(2_000_000) + "SELECT count(*) FROM n") == 2_000_000
    with pytest.raises(ReplyError, match="max_query_time"):
        ledger.number(passive, numbers(-1) + "SELECT count(*) FROM n")
    assert not any(ledger.logged(node, "gateway stopped using a replica") for node in "abc")
    assert {node: ledger.replica(node)["commands performed"] for node in "abc"} == reads
    assert ledger.replica("a")["active ballot"] == ballot


@pytest.mark.sanitized
@pytest.mark.parametrize("has_readers", [False, True])
def test_a_node_stops_cleanly_during_an_endless_select(serving, has_readers):
    cluster = Ledger(layout=ALONE)
    cluster.environment["a"] = {} if has_readers else NO_READERS
    client = serving(cluster).client("a")  # The node drops the query of a closed connection.
    client.send(["TEXT", numbers(-1) + "SELECT max('x' || i) FROM n"])
    wait_until(lambda: "replica-busy" in cluster.problems() or cluster.replica("a").get("slow queries"), "the query runs")
    assert cluster.terminate("a") == 0


def test_a_sole_node_keeps_its_damaged_snapshot(serving):
    cluster = serving(Ledger(layout=ALONE))
    cluster.must("backup", cluster.dir + "/backup")
    assert cluster.terminate("a") == 0
    shutil.rmtree(cluster.data("a"))
    cluster.must("restore", cluster.dir + "/backup", cluster.data("a"))
    [snapshot] = glob.glob(cluster.data("a") + "/replica/*")
    os.truncate(snapshot, os.path.getsize(snapshot) - 8)
    cluster.launch("a")
    assert exit_of(cluster, "a") == 2 and cluster.logged("a", "there is no other replica")
    assert glob.glob(cluster.data("a") + "/replica/*") == [snapshot]


def test_a_program_with_a_state_in_memory_refuses_a_database(serving):
    cluster = serving(Cluster(layout=ALONE))
    assert cluster.terminate("a") == 0
    os.makedirs(cluster.data("a") + "/replica/state")
    cluster.launch("a")
    assert exit_of(cluster, "a") == 2 and cluster.logged("a", "is a database")


def restore_alone(cluster, *sources):
    """Replaces the stopped cluster by node a, with the ordinary synod-ctl."""
    new = os.path.join(cluster.dir, "new")
    cluster.write_config(cluster.config, "a")
    done = cluster.ctl("restore", *sources, new, program=PLAIN_CTL)
    assert done.returncode == 0, done.stderr
    shutil.rmtree(cluster.data("a"))
    os.rename(new, cluster.data("a"))
    cluster.start("a")
    cluster.wait_for_service("a")


def convert(*arguments):
    return subprocess.run([os.path.join(BIN, "synod-sqlite"), *arguments], capture_output=True, text=True, timeout=60)


def contents(path):
    with contextlib.closing(sqlite3.connect(path)) as file:
        return [
            file.execute(sql).fetchall()
            for sql in (
                "SELECT * FROM authors",
                "SELECT * FROM notes",
                "SELECT rowid FROM search('tea')",
                "SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY 1",
            )
        ]


NOTES = """CREATE TABLE authors(id INTEGER PRIMARY KEY AUTOINCREMENT, name); INSERT INTO authors VALUES(7, 'Zoë');
CREATE TABLE notes(author REFERENCES authors ON DELETE CASCADE, text); INSERT INTO notes VALUES(7, 'green tea');
CREATE VIRTUAL TABLE search USING fts5(text); INSERT INTO search SELECT text FROM notes; PRAGMA user_version = 4; ANALYZE;
"""
REBUILD = """CREATE TABLE next(id INTEGER PRIMARY KEY, name TEXT NOT NULL); INSERT INTO next SELECT * FROM authors;
DROP TABLE authors; ALTER TABLE next RENAME TO authors"""


@pytest.mark.parametrize("source", ["app.db", "app.sql"])
def test_a_file_moves_in_is_migrated_and_moves_out(serving, tmp_path, source):
    cluster = serving(Ledger(layout=ALONE))
    cluster.kill("a")
    (tmp_path / "app.sql").write_text(NOTES)
    with contextlib.closing(sqlite3.connect(tmp_path / "app.db")) as file:
        file.executescript("PRAGMA encoding = 'UTF-16';" + NOTES + "VACUUM")
    assert convert("to-backup", tmp_path / source, "ledger", tmp_path / "in").stderr == ""
    restore_alone(cluster, tmp_path / "in")
    with pytest.raises(ReplyError, match="expected migration 5, found 6"):
        cluster.call("a", "MIGRATE", 6, REBUILD)
    assert cluster.call("a", "MIGRATE", 5, REBUILD) == 5
    assert cluster.call("a", "ROWS", "SELECT rowid, text FROM search(?)", "tea") == [[[1, 1], [3, b"green tea"]]]
    assert cluster.call("a", "TEXT", "SELECT stat FROM sqlite_stat1 WHERE tbl = 'notes'") == b"1"
    assert cluster.call("a", "ROWS", "SELECT NULL") == [[[0, None]]]
    cluster.must("backup", tmp_path / "out")
    assert convert("to-database", tmp_path / "out", tmp_path / "out.db").stderr == ""
    assert contents(tmp_path / "out.db") == contents(tmp_path / "app.db")
    assert "is never replaced" in convert("to-database", tmp_path / "out", tmp_path / "app.db").stderr


@pytest.mark.parametrize(
    "sql, errors",
    [
        ("CREATE VIRTUAL TABLE r USING rtree(id, a, b); CREATE TABLE u(rowid, oid, _rowid_);", ["the table r:", "the table u:"]),
        ("CREATE VIRTUAL TABLE v USING fts5(a, tokenize='trigram case_sensitive');", ["error in tokenizer constructor"]),
        ("CREATE TABLE u(a, b AS (c), c AS (b));", ["generated column loop"]),  # SQLite 3.46 refuses it before Synod does.
        (
            "CREATE TABLE c(p REFERENCES p); INSERT INTO c(rowid, p) VALUES(9223372036854775807, 1);",
            ["without its parent", "highest rowid"],
        ),
        (
            "CREATE TABLE t(a); CREATE TRIGGER counts AFTER UPDATE ON t BEGIN INSERT INTO changes(a) SELECT changes(); END;"
            "CREATE TABLE changes(a);",
            ["the trigger counts: ", "changes()"],
        ),
        ("BEGIN;\nCREATE TABLE t(a);\n", ["incomplete"]),
        ("CREATE TABLE t(a);\nnonsense;\n", ["line 2"]),
        ("", ["no tables"]),
    ],
)
def test_a_conversion_names_each_problem_and_leaves_no_file(tmp_path, sql, errors):
    (tmp_path / "app.sql").write_text(sql)
    done = convert("to-backup", tmp_path / "app.sql", "ledger", tmp_path / "backup")
    assert done.returncode == 1 and all(error in done.stderr for error in errors), done.stderr
    assert os.listdir(tmp_path) == ["app.sql"]


def test_a_dump_converts_after_its_last_table_with_autoincrement_was_dropped(tmp_path):
    (tmp_path / "app.sql").write_text(
        "BEGIN;\nCREATE TABLE t(a);\nINSERT INTO t VALUES(7);\nDELETE FROM sqlite_sequence;\nCOMMIT;\n"
    )
    assert convert("to-backup", tmp_path / "app.sql", "ledger", tmp_path / "backup").stderr == ""
    assert convert("to-database", tmp_path / "backup", tmp_path / "out.db").stderr == ""
    with contextlib.closing(sqlite3.connect(tmp_path / "out.db")) as file:
        assert file.execute("SELECT name FROM sqlite_schema ORDER BY name").fetchall() == [("sqlite_sequence",), ("t",)]
        assert file.execute("SELECT a FROM t").fetchall() == [(7,)]


@pytest.mark.parametrize(
    "sql, error",
    [
        ("SELECT fts3_tokenizer('t', x'0800000000000000'); CREATE VIRTUAL TABLE v USING fts3(tokenize=t);", "line 1: "),
        ("CREATE TABLE t(a); SELECT load_extension('libm.so.6');", "line 1: "),
        ("CREATE VIRTUAL TABLE v USING fts4(a);", "no such module: fts4"),
        ("CREATE TABLE t(a); VACUUM INTO 'copy';", "too many attached"),
    ],
)
def test_a_dump_can_neither_run_code_nor_write_another_file(tmp_path, sql, error):
    (tmp_path / "app.sql").write_text(sql + "\n")
    done = convert("to-backup", tmp_path / "app.sql", "ledger", tmp_path / "backup")
    assert done.returncode == 1 and error in done.stderr and os.listdir(tmp_path) == ["app.sql"]


def test_no_other_user_can_enter_the_directories_of_a_new_or_an_existing_node(start):
    start(contextlib.ExitStack()).callback(os.umask, os.umask(0o022))
    cluster = start(Ledger(layout=ALONE))
    cluster.wait_for_service()

    def directories():
        return [path for path, _, _ in os.walk(cluster.data("a"))]

    assert os.path.dirname(cluster.database("a")) in directories() and not cluster.logged("a", "other users")
    assert {os.stat(path).st_mode & 0o777 for path in directories()} == {0o700}
    assert cluster.terminate("a") == 0
    for path in directories():
        os.chmod(path, 0o777)
    cluster.start("a")
    assert {os.stat(path).st_mode & 0o777 for path in directories()} == {0o700}
    assert cluster.logged("a", "other users can no longer access the data directory") == 1


def test_an_idle_database_expires_a_token_commits_and_returns_space(ledger):
    def is_in_file():
        with contextlib.closing(sqlite3.connect("file:%s?mode=ro" % ledger.database("b"), uri=True)) as file:
            return file.execute("SELECT 1 FROM sqlite_schema WHERE name = 'tokens'").fetchall()

    ledger.sql("a", "CREATE TABLE tokens AS SELECT unixepoch() + 2 AS expiry")
    wait_until(is_in_file, "another program sees the write")
    wait_until(lambda: ledger.number("b", "SELECT count(*) FROM tokens WHERE expiry > unixepoch()") == 0, "the token expires")
    ledger.fill(80)
    wait_until(lambda: os.path.getsize(ledger.database("a")) > 50e6, "the file grows")
    ledger.sql("a", "DROP TABLE filler")
    wait_until(lambda: os.path.getsize(ledger.database("a")) < 2e6, "the file shrinks", 60)


def test_sqlite_changes_its_version_only_on_all_nodes(ledger):
    def restart(node):
        assert ledger.terminate(node) == 0
        ledger.environment[node] = LATER_SQLITE
        ledger.launch(node)

    restart("c")
    assert exit_of(ledger, "c") != 0 and ledger.logged("c", "this program has SQLite 4.0.0")
    ledger.environment.clear()
    ledger.start("c")
    wait_for_health(ledger)
    ledger.must("release-engine")
    wait_until(lambda: "raise the version" in ledger.problems().get("engine-released", ""), "the status reports the refusal")
    ledger.must("compare-states")
    for node in "abc":
        restart(node)
        wait_until(lambda: set(ledger.problems()) == {"engine-released"}, "only the refusal remains", 60)
    assert "WRITES ARE REFUSED" in ledger.ctl("status").stdout
    assert "4.0.0" in ledger.must("raise-version")
    transfer(ledger, "b", 1)
    ledger.must("backup", ledger.dir + "/backup")
    ledger.kill(*"abc")
    ledger.environment.clear()
    restore_alone(ledger, ledger.dir + "/backup")
    assert ledger.call("a", "TRANSFER", 1, 2, 1) == 2


@pytest.mark.parametrize(
    "command, is_known_kind",
    [
        (["CRASH"], True),
        (["CRASH"], False),
        (["MIGRATE", 1, "SELECT count(*) FROM accounts a, accounts b, accounts c, accounts d"], True),
    ],
)
def test_the_ordinary_programs_remove_a_command_that_crashes_or_hangs(serving, command, is_known_kind):
    cluster = serving(Ledger(SHORT_LOG, layout=ALONE))
    cluster.open_accounts()
    transfer(cluster, "a", 1000)
    with contextlib.suppress(OSError):
        cluster.client("a", timeout=1)(*command)
    wait_until(lambda: cluster.logged("a", "the command '%s'" % command[0].lower()), "the log names the command", 60)
    with open(cluster.log("a")) as log:
        option = "--fail-slot=" + re.search(r"the command '.*slot[ =](\d+)", log.read())[1]
    if command != ["CRASH"]:
        wait_until(lambda: "command-time-limit" in cluster.problems().get("machine-stalled", ""), "the status names the limit")
    cluster.kill("a")
    if not is_known_kind:
        hidden = cluster.database("a") + ".other"
        os.rename(cluster.database("a"), hidden)
        assert "option export-state" in cluster.ctl("restore", cluster.data("a"), cluster.dir + "/new", program=PLAIN_CTL).stderr
        os.rename(hidden, cluster.database("a"))
        subprocess.run([*cluster.node_command("a"), "--export-state"], check=True, timeout=60)
        os.rename(cluster.database("a"), hidden)
    restore_alone(cluster, option, cluster.data("a"))
    assert cluster.call("a", "TRANSFER", 1, 2, 1) == 1001


def run_transfers_through_kills(cluster, kills, wipes):
    chosen = random.Random(1)
    load = Transfers(cluster, 16)
    for number in range(1, kills + 1):
        time.sleep(chosen.uniform(0.05, 0.6))  # The kills should meet commits, replays and elections.
        if number % (kills // wipes) == 0:
            wait_for_health(cluster)
            victim = chosen.choice("abc")
            cluster.kill(victim)
            shutil.rmtree(cluster.data(victim))
            cluster.launch(victim)
            assert cluster.processes[victim].stdout.readline().startswith("ready")
            wait_for_health(cluster, 120)
        victims = chosen.sample("abc", chosen.choice([1, 1, 1, 2, 3]))
        cluster.kill(*victims)
        cluster.start(*victims)
    done = load.stop()
    print(done)
    wait_for_health(cluster)
    assert done["acknowledged"] > kills and done["unknown"] == 0
    for node in "abc":
        assert cluster.call(node, "TOTAL") == ACCOUNTS * FIRST_BALANCE
        assert cluster.number(node, "SELECT count(*) FROM transfers") == done["acknowledged"]
        assert cluster.number(node, "SELECT sum(id * amount) FROM transfers") == done["checksum"]
    assert (
        cluster.number(
            "a",
            "SELECT count(*) FROM accounts LEFT JOIN (SELECT payer, sum(amount) AS paid FROM transfers GROUP BY 1) ON payer = name "
            "LEFT JOIN (SELECT payee, sum(amount) AS got FROM transfers GROUP BY 1) ON payee = name "
            "WHERE balance != %d - coalesce(paid, 0) + coalesce(got, 0)" % FIRST_BALANCE,
        )
        == 0
    )
    cluster.must("compare-states")


@pytest.mark.long
@pytest.mark.parametrize("kills, wipes", [(20, 1), pytest.param(200, 10, marks=pytest.mark.measurement)])
def test_each_acknowledged_transfer_happens_once_through_kills_and_wipes(serving, kills, wipes):
    cluster = serving(
        Ledger('[replica]\nsnapshot-after = "1MiB"\n[acceptor]\nsegment-size = "1MiB"\n', top='healing-interval = "1s"\n')
    )
    cluster.open_accounts()
    run_transfers_through_kills(cluster, kills, wipes)


def peak_megabytes(cluster, node):
    with open("/proc/%d/status" % cluster.processes[node].pid) as file:
        return next(int(line.split()[1]) >> 10 for line in file if line.startswith("VmHWM"))


@pytest.mark.measurement
@pytest.mark.timeout(3000)
def test_a_database_of_3_gb_restarts_and_heals(serving):
    cluster = serving(Ledger())
    cluster.open_accounts()
    cluster.fill(3000)
    load = Transfers(cluster, 4)
    victim = next(node for node in "abc" if node != cluster.leader())
    for absence in 0, 30:
        cluster.kill(victim)
        time.sleep(absence)
        started = time.monotonic()
        cluster.start(victim)
        print("after %d s away: ready in %.1f s" % (absence, time.monotonic() - started))
        wait_for_own_replica(cluster, victim, 120)
        print("caught up in %.1f s" % (time.monotonic() - started))
    assert not any(cluster.logged(node, "exporting its database") for node in "abc")
    print("load:", load.stop())
    for _ in range(2):  # truncates the log
        cluster.must("compare-states")
    load = Transfers(cluster, 4)
    cluster.kill(victim)
    shutil.rmtree(cluster.data(victim))
    started = time.monotonic()
    cluster.launch(victim)
    wait_until(lambda: cluster.logged(victim, "installed a snapshot"), "the node has a state", 900)
    wait_for_own_replica(cluster, victim, 900)
    print("healed at %.1f MB/s" % (3000 / (time.monotonic() - started)), "load:", load.stop())
    print("peak MiB:", [peak_megabytes(cluster, node) for node in "abc"])
    assert sum(cluster.logged(node, "exporting its database") for node in "abc") == 1
    assert "memory-low" not in cluster.problems()


def test_no_query_repeats_the_random_numbers_of_a_write_or_of_another_replica(serving):
    cluster = serving(Ledger())
    draw = ["TEXT", "SELECT hex(randomblob(16))"]
    cluster.sql("a", "CREATE TABLE tokens(token)")
    clients = [cluster.client(node, 60) for node in "abc"]
    insert = ["SQL", "INSERT INTO tokens VALUES(hex(randomblob(16)))"]
    tokens = clients[0].pipeline([["MULTI"], insert, draw, draw, ["TEXT", "SELECT token FROM tokens"], ["EXEC"]])[-1][1:]
    for _ in range(200):
        for client in clients:
            client.send(draw)
        tokens += [client.read() for client in clients]
    assert len(set(tokens)) == 603
