"""Runaway writes and slow queries, with real processes."""

import collections
import os
import re
import shutil
import signal
import socket
import sqlite3
import time

import pytest

from cluster import EVERY_ROLE, Load, ReplyError, wait_until
from disks import Disk
from ledgers import NO_READERS, Ledger, numbers

ENDLESS_QUERY = numbers(-1) + "SELECT max('x' || i) FROM n"
ENDLESS_WRITE = "DELETE FROM users WHERE id IN (%s SELECT i FROM n)" % numbers(-1)
SUMS = "(SELECT count(*) + total(total) FROM users) + (SELECT count(*) FROM orders)"


def open_shop(cluster):
    """Only the first half of the users have orders, and `orders.user` has no index."""
    cluster.sql(
        "a",
        "CREATE TABLE users(id INTEGER PRIMARY KEY, total); CREATE TABLE orders(id INTEGER PRIMARY KEY, user REFERENCES users, price);"
        + numbers(100_000)
        + "INSERT INTO users SELECT i, 0 FROM n;"
        + numbers(200_000)
        + "INSERT INTO orders SELECT i, i % 50000, i % 97 FROM n",
    )
    return cluster


@pytest.fixture
def shop(serving):
    return open_shop(serving(Ledger()))


def check_unchanged(cluster):
    assert [float(cluster.call(node, "TEXT", "SELECT CAST(%s AS TEXT)" % SUMS)) for node in "abc"] == [300_000] * 3
    assert all(process.poll() is None for process in cluster.processes.values())
    cluster.must("compare-states")


def repeat_endless_query(load, cluster, node, errors):
    client = cluster.client(node, timeout=60)
    while not load.stopping.is_set():
        with pytest.raises(ReplyError, match="max_query_time"):
            client("TEXT", ENDLESS_QUERY)
        errors.append(node)


def write_during_queries(cluster, nodes, load, errors, count):
    """Writes until `count` endless queries have ended. Returns the rounds of writes by the number of ended queries."""
    clients, rounds, slowest = [cluster.client(node, timeout=60) for node in nodes], collections.Counter(), 0
    while len(errors) < count and not load.problems:
        for client in clients:
            started = time.monotonic()
            client("SQL", "UPDATE users SET total = 0 WHERE id = 1")
            slowest = max(slowest, time.monotonic() - started)
        rounds[len(errors)] += 1
    print("slowest write: %.3f s" % slowest)
    return rounds


def start_write(cluster, *command):
    """Returns when all replicas have started the write."""
    cluster.client("a").send(command)
    wait_until(lambda: all(cluster.replica(node)["missing slots"] > 0 for node in "abc"), "the write runs")


def slow_deletion(cluster, seconds):
    """Returns a statement that takes about that long here, and the number of users that remain."""
    delete = "DELETE FROM users WHERE id > %d AND id <= %d"
    started = time.monotonic()
    cluster.sql("a", delete % (50_000, 50_100))
    count = int(100 * seconds / (time.monotonic() - started))
    return delete % (50_100, 50_100 + count), 100_000 - 100 - count


@pytest.mark.alone
@pytest.mark.parametrize(
    "sql", ["DELETE FROM users WHERE id > 50000", "UPDATE users SET total = orders.price FROM orders", ENDLESS_WRITE]
)
def test_a_runaway_write_fails_without_a_restart(shop, sql):
    with pytest.raises(ReplyError, match="^INTERRUPTED the command has exceeded max_write_time"):
        shop.sql("a", sql)
    assert all(shop.logged(node, sql) and shop.logged(node, "orders(user) has no index") for node in "abc")
    check_unchanged(shop)


@pytest.mark.alone
def test_a_runaway_write_undoes_its_transaction_and_keeps_its_neighbours(shop):
    client = shop.client("b", timeout=60)
    add = ("SQL", "UPDATE users SET total = total + 1 WHERE id = 1")
    replies = client.pipeline([add, ("MULTI",), add, ("SQL", "SELECT typo"), ("SQL", ENDLESS_WRITE), ("EXEC",), add])
    assert replies[0] == replies[-1] == 1 and str(replies[-2]).startswith("INTERRUPTED")
    shop.sql("a", "UPDATE users SET total = total - 2 WHERE id = 1")
    check_unchanged(shop)


@pytest.mark.alone
def test_a_write_that_would_fill_the_disks_fails_and_its_space_returns(mounts, start):
    cluster, disks = Ledger('[acceptor]\ndisk-reserve = "1MiB"\n'), []
    start(cluster).wait_for_service()
    try:
        for node in "abc":
            assert cluster.terminate(node) == 0
            directory = os.path.join(cluster.data(node), "replica")
            kept = shutil.move(directory, cluster.dir + "/kept-" + node)
            disks.append(Disk(directory, 160 << 20))
            shutil.copytree(kept, directory, dirs_exist_ok=True)
            cluster.start(node)
        cluster.wait_for_service()
        open_shop(cluster)
        with pytest.raises(ReplyError, match="^INTERRUPTED the command has used a third of the free disk space"):
            cluster.sql("a", "INSERT INTO orders(user, price) SELECT users.id, price FROM users, orders")
        check_unchanged(cluster)
        assert all(shutil.disk_usage(disk.path).free > 140 << 20 for disk in disks)
    finally:
        cluster.kill(*cluster.processes)
        for disk in disks:
            disk.close()


@pytest.mark.alone
def test_an_endless_write_waits_for_a_stopped_replica_and_the_status_says_so(shop):
    assert shop.terminate("c") == 0
    client = shop.client("a", timeout=90)
    client.send(["SQL", ENDLESS_WRITE])
    wait_until(
        lambda: "node c has not reported that; start missing" in shop.problems().get("replica-stuck", ""), "the advice", 40
    )
    shop.start("c")
    wait_until(lambda: shop.logged("a", "so it has failed without an effect"), "the write fails", 40)
    shop.wait_for_service()
    check_unchanged(shop)


@pytest.mark.alone
def test_an_endless_write_fails_although_a_replica_needs_a_snapshot_first(serving):
    cluster = serving(Ledger('[replica]\nsnapshot-after = "64KiB"\n'))
    cluster.sql("a", "CREATE TABLE users(id INTEGER PRIMARY KEY, name); CREATE TABLE files(content)")
    cluster.kill("c")
    cluster.wait_for_service("ab")
    for _ in range(90):
        cluster.sql("a", "INSERT INTO files VALUES('%s')" % ("x" * 1_000_000))
    cluster.client("a").send(["SQL", numbers(-1) + "INSERT INTO files SELECT i FROM n WHERE i < 0"])
    wait_until(lambda: "replica-stuck" in cluster.problems(), "the write is overdue", 40)
    cluster.start("c")
    wait_until(lambda: cluster.logged("a", "so it has failed without an effect"), "the write fails", 50)
    assert cluster.logged("a", "exporting its database") + cluster.logged("b", "exporting its database") > 0
    cluster.wait_for_service()
    cluster.must("compare-states")
    assert cluster.number("c", "SELECT count(*) FROM files") == 90


@pytest.mark.alone
def test_an_endless_write_needs_a_restore_if_a_host_went_down(shop):
    shop.kill("c")
    shop.lose_page("c")
    shop.wait_for_service("ab")
    shop.client("a").send(["SQL", ENDLESS_WRITE])
    wait_until(lambda: "replica-stuck" in shop.problems(), "the write is overdue", 40)
    shop.start("c")
    wait_until(lambda: "node c may have performed it" in shop.problems().get("replica-stuck", ""), "the advice", 40)
    option = "--" + re.search(r"fail-slot=\d+", shop.problems()["replica-stuck"])[0]
    assert [shop.terminate(node) for node in "abc"] == [0] * 3
    sources = [shutil.move(shop.data(node), shop.dir + "/old-" + node) for node in "abc"]
    shop.write_config(shop.config, "a")
    assert option.removeprefix("--") in shop.ctl("restore", *sources, shop.dir + "/unused").stderr
    assert "FAILS: " in shop.must("restore", option, *sources, shop.data("a"))
    shop.start("a")
    shop.wait_for_service("a", 60)
    assert shop.number("a", "SELECT count(*) FROM users") == 100_000


@pytest.mark.alone
def test_a_node_stops_cleanly_during_an_endless_write_which_then_fails(shop):
    start_write(shop, "SQL", ENDLESS_WRITE)
    assert shop.terminate("c") == 0
    shop.start("c")
    wait_until(lambda: shop.logged("a", "so it has failed without an effect"), "the write fails", 40)
    shop.wait_for_service()
    check_unchanged(shop)


@pytest.mark.alone
def test_a_migration_of_a_minute_succeeds(shop):
    sql, users = slow_deletion(shop, 70)
    start_write(shop, "MIGRATE", 1, sql)
    wait_until(lambda: all(shop.replica(node)["missing slots"] == 0 for node in "abc"), "the migration ends", 200)
    shop.wait_for_service()
    assert shop.number("a", "SELECT count(*) FROM users") == users


@pytest.mark.alone
def test_a_pause_of_all_hosts_fails_no_write(shop):
    sql, users = slow_deletion(shop, 3)
    start_write(shop, "SQL", sql)
    for node in "abc":
        shop.signal(node, signal.SIGSTOP)
    time.sleep(30)
    for node in "abc":
        shop.signal(node, signal.SIGCONT)
    shop.wait_for_service()
    assert shop.number("a", "SELECT count(*) FROM users") == users


@pytest.mark.alone
@pytest.mark.sanitized
def test_parallel_queries_do_not_delay_writes(shop):
    load, errors = Load(), []
    for node in "abc":
        load.run(repeat_endless_query, load, shop, node, errors)
    wait_until(lambda: all(shop.replica(node)["slow queries"] for node in "abc"), "the queries run")
    rounds = write_during_queries(shop, "abc", load, errors, 3)
    load.stop()
    assert rounds[0] >= 10


@pytest.mark.sanitized
def test_a_parallel_query_sees_the_writes_before_it_and_keeps_the_order_of_its_connection(shop):
    client = shop.client("b", timeout=60)
    slow = ("TEXT", numbers(300_000) + "SELECT CAST(min(i) + (SELECT total FROM users WHERE id = 1) AS TEXT) FROM n")
    fast = ("TEXT", "SELECT total || '' FROM users WHERE id = 1")
    for count in range(1, 6):
        replies = client.pipeline([("SQL", "UPDATE users SET total = total + 1 WHERE id = 1"), slow, fast, slow])
        assert replies == [1] + [b"%d" % count] * 3
    assert shop.replica("b")["parallel queries"] == 10


def test_a_pipeline_that_alternates_writes_and_quick_reads_shares_slots_and_stays_in_order(shop):
    client = shop.client("b", timeout=60)
    pair = [("SQL", "UPDATE users SET total = total + 1 WHERE id = 1"), ("TEXT", "SELECT total || '' FROM users WHERE id = 1")]
    first_slot = shop.replica("b")["slot_out"]
    assert client.pipeline(pair * 1000) == [reply for count in range(1, 1001) for reply in (1, b"%d" % count)]
    # At most 64 reads share a slot. On a busy machine, a late reply makes 100 reads wait.
    assert 1000 // 65 <= shop.replica("b")["slot_out"] - first_slot < 500
    assert shop.number("c", "SELECT total FROM users WHERE id = 1") == 1000


def test_a_slow_query_between_writes_and_quick_reads_still_moves_to_a_reader(shop):
    write, total = ("SQL", "UPDATE users SET total = total + 1 WHERE id = 1"), "(SELECT total FROM users WHERE id = 1)"
    quick = [write, ("TEXT", f"SELECT {total} || ''")] * 5
    slow = [write, ("TEXT", numbers(1_000_000) + f"SELECT (min(i) + {total}) || '' FROM n")]
    replies = shop.client("b", timeout=60).pipeline(quick + slow * 2 + quick)
    assert replies == [reply for count in range(1, 13) for reply in (1, b"%d" % count)]
    assert shop.replica("b")["parallel queries"] >= 2


def test_the_endless_queries_of_clients_that_have_closed_their_connections_stop(shop):
    gone, half_closed = shop.client("b"), shop.client("b", timeout=60)
    for client in gone, half_closed:
        client.send(("TEXT", ENDLESS_QUERY), ("TEXT", ENDLESS_QUERY))
    wait_until(lambda: shop.replica("b")["slow queries"] == 2, "the queries run")
    gone.close()
    half_closed.sock.shutdown(socket.SHUT_WR)
    assert shop.number("b", numbers(300_000) + "SELECT count(*) FROM n") == 300_000
    for _ in range(2):
        assert "the client has closed" in str(half_closed.read())
    wait_until(lambda: shop.replica("b")["slow queries"] == 0, "all queries have stopped")
    assert shop.replica("b")["parallel queries"] == 5


def test_the_query_of_a_closed_connection_stops_although_later_commands_wait(shop):
    for later in [("QUIT",)], [("TEXT", "SELECT '1'")] * 100:
        client = shop.client("b", timeout=60)
        client.send(("TEXT", ENDLESS_QUERY), *later)
        client.sock.shutdown(socket.SHUT_WR)
        assert "the client has closed" in str(client.read())


@pytest.mark.alone
@pytest.mark.parametrize("source", ["two clients", "a pipeline", "a gateway without a replica"])
def test_without_readers_slow_queries_delay_only_their_own_node(serving, source):
    cluster = Ledger(layout={**dict.fromkeys("abc", EVERY_ROLE), "g": ["gateway"]})
    cluster.environment = dict.fromkeys("abcg", NO_READERS)
    open_shop(serving(cluster))
    victim = next(node for node in "abc" if node != cluster.leader())
    load, errors = Load(), []

    def send_pipeline():
        for _ in range(2):
            replies = cluster.client(victim, timeout=60).pipeline([("SET", "key", "value"), ("TEXT", ENDLESS_QUERY)])
            assert "max_query_time" in str(replies[1])
            errors.append(victim)

    if source == "a pipeline":
        load.run(send_pipeline)
    for _ in range(0 if source == "a pipeline" else 2):
        load.run(repeat_endless_query, load, cluster, victim if source == "two clients" else "g", errors)
    wait_until(lambda: "parallel_queries" in cluster.problems().get("slow-queries", ""), "the status names the cause")
    busy = [node for node, status in cluster.status().items() if any(one["code"] == "slow-queries" for one in status["problems"])]
    others = [node for node in "abc" if node not in busy]
    rounds = write_during_queries(cluster, others, load, errors, 2)
    load.stop()
    assert len(others) == 2 and rounds[0] >= 10 and rounds[1] >= 10


@pytest.mark.alone
def test_the_status_names_the_command_of_a_runaway_write_and_a_reader_that_pins_the_wal(shop):
    shop.client("a").send(*[["SQL", ENDLESS_WRITE]] * 2)
    wait_until(lambda: "the command 'sql'" in shop.problems().get("replica-busy", ""), "the status names the command", 60)
    shop.wait_for_service(limit=60)
    reader = sqlite3.connect("file:%s?mode=ro" % shop.database("a"), uri=True)
    reader.execute("BEGIN").execute("SELECT count(*) FROM users").fetchall()
    shop.fill(80)
    wait_until(lambda: "wal-pinned" in shop.problems(), "the problem", 90)
    reader.close()
    wait_until(lambda: "wal-pinned" not in shop.problems(), "its end", 60)


def test_a_node_that_lacks_an_sql_function_is_refused(serving):
    cluster = Ledger()
    cluster.environment = dict.fromkeys("abc", {"HAS_FUNCTION": "1"})
    assert serving(cluster).number("c", "twice(4)") == 8
    assert cluster.terminate("c") == 0
    del cluster.environment["c"]
    cluster.launch("c")
    assert cluster.processes["c"].wait(60) != 0 and cluster.logged("c", "has the SQL function twice")


def test_another_option_is_refused_by_peers_and_logs_but_not_by_a_backup(serving):
    cluster = serving(Ledger())
    cluster.sql("a", "CREATE TABLE child(parent REFERENCES parent); CREATE TABLE parent(id INTEGER PRIMARY KEY)")
    cluster.must("backup", cluster.dir + "/backup")
    assert cluster.terminate("a") == 0
    earlier_commit = shutil.copytree(cluster.data("a") + "/replica", cluster.dir + "/earlier")
    cluster.start("a")
    cluster.wait_for_service()
    cluster.environment["c"] = other = {"HAS_NO_FOREIGN_KEYS": "1"}
    cluster.kill("c")
    cluster.launch("c")
    assert cluster.processes["c"].wait(60) == 2 and cluster.logged("c", 'foreign_keys is "false" in this program, but "true"')
    cluster.kill("c")
    shutil.rmtree(cluster.data("c"))
    cluster.launch("c")
    wait_until(lambda: cluster.logged("a", "refused a node: the option foreign_keys"), "the peers refuse the node", 60)
    cluster.sql("a", "INSERT INTO parent VALUES(1)")
    cluster.kill(*"abc")
    cluster.write_config(cluster.config, "a")
    cluster.environment["a"] = other
    old = shutil.move(cluster.data("a"), cluster.dir + "/old")
    shutil.rmtree(old + "/replica")  # After a commit of the INSERT, the restore would keep no log, and allow the option.
    shutil.move(earlier_commit, old + "/replica")
    cluster.must("restore", old, cluster.data("a"))
    cluster.launch("a")
    assert cluster.processes["a"].wait(60) == 2
    cluster.kill("a")
    shutil.rmtree(cluster.data("a"))
    cluster.must("restore", cluster.dir + "/backup", cluster.data("a"))
    cluster.start("a")
    cluster.wait_for_service("a")
    assert cluster.sql("a", "INSERT INTO child VALUES(7)") == 1


class WithReturning(Ledger):
    base_environment = {**Ledger.base_environment, "HAS_RETURNING": "1"}


def test_a_restarted_replica_performs_a_write_with_returning_like_the_others(serving):
    cluster = serving(WithReturning())
    cluster.sql(
        "a",
        "CREATE TABLE docs(id INTEGER PRIMARY KEY, body); CREATE VIRTUAL TABLE f USING fts5(body, content=docs, content_rowid=id);"
        "CREATE TRIGGER g AFTER INSERT ON docs BEGIN INSERT INTO f(rowid, body) VALUES(new.id, new.body); END",
    )
    cluster.sql("c", "INSERT INTO docs(body) VALUES('x')")
    assert cluster.terminate("c") == 0
    cluster.start("c")
    cluster.wait_for_service()
    assert [cluster.call(node, "RETURNING", "INSERT INTO docs(body) VALUES('x') RETURNING id") for node in "abc"] == [2, 3, 4]
    cluster.must("compare-states")


def test_a_replica_whose_write_alone_ends_in_an_sql_error_is_quarantined(serving):
    cluster = WithReturning()
    cluster.environment["c"] = {"HAS_SQL_ERROR": "1"}
    serving(cluster)
    # Replicas compare only the seconds after their start.
    wait_until(
        lambda: cluster.call("a", "RETURNING", "SELECT 1") and "replica-quarantined" in cluster.problems(), "quarantine", 60
    )
    assert [bool(cluster.logged(node, "is quarantined")) for node in "abc"] == [False, False, True]


def test_local_time_is_equal_on_a_host_in_another_zone(serving):
    cluster = Ledger()
    cluster.environment = {"c": {"TZ": "JST-9"}}
    serving(cluster).sql("a", "CREATE TABLE t(at DEFAULT (datetime('now', 'localtime'))); INSERT INTO t DEFAULT VALUES")
    assert len({cluster.call(node, "TEXT", "SELECT at FROM t") for node in "abc"}) == 1


def open_search(cluster):
    cluster.sql(
        "a",
        "CREATE VIRTUAL TABLE docs USING fts5(text); INSERT INTO docs VALUES('tea'); CREATE TABLE hits(hit); CREATE TABLE t(a)",
    )
    return cluster


@pytest.mark.sanitized
def test_a_stored_search_text_that_would_overflow_the_stack_is_refused(serving):
    cluster = open_search(serving(Ledger()))
    cluster.sql("a", "INSERT INTO t VALUES('tea%s')" % (" NOT b" * 100_000))
    search = "SELECT text FROM docs WHERE docs MATCH (SELECT a FROM t)"
    for command in ("TEXT", search), ("SQL", "INSERT INTO hits " + search):
        with pytest.raises(ReplyError, match="could overflow the stack"):
            cluster.call("a", *command)
    assert all(process.poll() is None for process in cluster.processes.values())


def test_the_local_counter_in_the_hidden_column_of_fts5_is_never_stored(serving):
    cluster = open_search(serving(Ledger()))
    assert cluster.call("a", "TEXT", "SELECT highlight(docs, 0, '[', ']') FROM docs WHERE docs MATCH 'tea'") == b"[tea]"
    (reply,) = cluster.client("a").pipeline([("SQL", "INSERT INTO hits SELECT docs FROM docs WHERE docs MATCH 'tea'")])
    assert [cluster.number(node, "SELECT coalesce(sum(hit), 0) FROM hits") for node in "abc"] == [0, 0, 0]
    assert "local counter" in str(reply)


def test_a_json_aggregate_without_its_join_condition_fails_before_it_fills_the_memory(shop):
    with pytest.raises(ReplyError, match="too big"):
        shop.sql("a", "UPDATE users SET total = (SELECT json_group_array(hex(zeroblob(500))) FROM users, orders) WHERE id = 1")
    check_unchanged(shop)
