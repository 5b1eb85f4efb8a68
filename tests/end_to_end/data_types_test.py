"""Blocking commands, subscribers and the change feed across nodes and failovers, and work that must not stop a node."""

import pathlib
import re

import pytest

import redis_commands
from cluster import LONG_TIMEOUT, Cluster, wait_until

FEED = "__synod_changes__"
PATIENCE = 120  # seconds; longer than LONG_TIMEOUT


def blocked(cluster, name):
    return int(re.search(rb"blocked_clients:(\d+)", cluster.client(name)("INFO", "clients"))[1])


def waiter(cluster, name, *command):
    before, client = blocked(cluster, name), cluster.client(name, timeout=PATIENCE)
    client.send(command)
    wait_until(lambda: blocked(cluster, name) > before, "the client waits")
    return client


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=LONG_TIMEOUT))


@pytest.mark.main_use
def test_all_commands_are_documented_and_compared(cluster):
    names = {row[0].decode().upper() for row in cluster.client("a")("COMMAND")}
    page = (pathlib.Path(__file__).resolve().parents[2] / "config/manual/reference/commands.md").read_text()
    table = "".join(line for line in page.split("\n## Commands\n")[1].split("\n## ")[0].splitlines() if line.startswith("|"))
    listed = {name.split()[0] for name in re.findall(r"`([^`]+)`", re.sub(r"\(.*?\)", "", table))}
    assert names == listed, "COMMAND and the documentation differ in %s" % sorted(names ^ listed)
    missing = (
        names - redis_commands.command_names() - {"ACL", "LATENCY", "ROLE", "SENTINEL", "SLOWLOG"}
    )  # These describe the server.
    missing -= {"EVAL", "EVALSHA", "EVAL_RO", "EVALSHA_RO", "SCRIPT"}  # scripts_test.py compares these.
    missing -= {"WAITAOF"}  # since Redis 7.2
    assert not missing, "the differential test lacks %s" % sorted(missing)


@pytest.mark.main_use
def test_elements_go_to_waiters_that_are_there(cluster):
    gone, first, second = (waiter(cluster, "b", "BLPOP", "jobs", 0) for _ in range(3))
    other_database = cluster.client("b")
    other_database("SELECT", 1)
    other_database.send(("BLPOP", "jobs", 0))
    gone.close()
    wait_until(lambda: blocked(cluster, "b") == 3, "the closed connection no longer waits")
    cluster.client("a")("RPUSH", "jobs", 1, 2, 3)
    assert [first.read(), second.read()] == [[b"jobs", b"1"], [b"jobs", b"2"]], "waiters are served in the order of their arrival"
    assert cluster.client("c")("LRANGE", "jobs", 0, -1) == [b"3"], "nothing is popped for a closed connection or another database"
    cluster.client("c")("MOVE", "jobs", 1)
    assert other_database.read() == [b"jobs", b"3"], "a moved key wakes the waiters of its new database"


@pytest.mark.alone
def test_expensive_commands_are_performed_or_refused(cluster):
    """The scenario pipeline-of-expensive-commands checks in virtual time that they cause no election."""
    client = cluster.client("a", timeout=PATIENCE)
    for start in range(0, 100_000, 10_000):
        client("SADD", "large", *range(start, start + 10_000))
    assert client.pipeline([("SUNIONSTORE", "copy", "large", "large")] * 5) == [100_000] * 5, "each union is complete"
    assert str(client.pipeline([("SRANDMEMBER", "large", -9999999999)])[0]).startswith(
        "ERR the command exceeds the work limit"
    ), "a huge count"
    lost = cluster.leader()
    cluster.kill(lost)
    cluster.start(lost)
    assert (
        cluster.client(lost, timeout=PATIENCE).retry("SCARD", "copy", limit=120) == 100_000
    ), "the restarted node has the collections"


def test_slow_subscribers_are_disconnected(cluster):
    slow, publisher = cluster.client("b", timeout=PATIENCE), cluster.client("a", timeout=PATIENCE)
    slow("SUBSCRIBE", "flood")
    wait_until(lambda: publisher.retry("PUBLISH", "flood", "") == 1, "the subscriber is counted", limit=120)
    wait_until(lambda: publisher.retry("PUBLISH", "flood", bytes(2 << 20)) == 0, "the subscriber is disconnected", limit=120)
    wait_until(lambda: b"sub=1" not in cluster.client("b")("CLIENT", "LIST"), "its connection is closed", limit=120)


@pytest.mark.main_use
def test_listeners_survive_a_failover(cluster):
    lost = cluster.leader()
    here, there = (name for name in "abc" if name != lost)
    client = cluster.client(there, timeout=PATIENCE)
    client("CONFIG", "SET", "synod-change-feed", "1mb")
    client("SET", "before", 1)
    last_id = cluster.client(lost)("XREAD", "STREAMS", FEED, 0)[0][1][-1][0]
    worker = waiter(cluster, here, "BZPOPMIN", "due", 0)
    doomed, listener = cluster.client(lost), cluster.client(here, timeout=PATIENCE)
    doomed("SUBSCRIBE", "news")
    listener("PSUBSCRIBE", "n*")
    wait_until(lambda: client("PUBSUB", "NUMSUB", "news") == [b"news", 1] and client("PUBSUB", "NUMPAT") == 1, "all nodes count")
    assert client("PUBLISH", "news", 1) == 2 and doomed.read() == [b"message", b"news", b"1"], "a message crosses nodes"

    cluster.kill(lost)
    wait_until(
        lambda: client.retry("PUBSUB", "NUMSUB", "news") == [b"news", 0], "the dead node's subscriber is forgotten", limit=60
    )
    client("PUBLISH", "news", 2)
    assert [listener.read()[-1], listener.read()[-1]] == [b"1", b"2"], "the subscriber gets every message"
    client("ZADD", "due", 5, "job")
    assert worker.read() == [b"due", b"job", b"5"], "the waiter gets its element"
    changes = [(fields[3], fields[5]) for _, fields in client("XREAD", "STREAMS", FEED, last_id)[0][1]]
    assert changes == [(b"due", b"zadd"), (b"due", b"zpopmin"), (b"due", b"del")], (
        "the feed resumes on another node: %s" % changes
    )


def test_memory_usage_is_the_share_of_a_key_in_used_memory(cluster):
    client = cluster.client("a", PATIENCE)

    def used():
        return int(re.search(rb"used_memory:(\d+)", client("INFO", "memory"))[1])

    before = used()
    for name, *arguments in ("SET", "v"), ("RPUSH", *range(999)), ("ZADD", 1, "a"), ("XADD", "*", "f", "v"):
        for command in (name, "key", *arguments), ("EXPIRE", "key", 600), ("PERSIST", "key"):
            client(*command)
            assert client("MEMORY", "USAGE", "key") == used() - before, "after %s and %s" % (name, command[0])
        client("DEL", "key")


def test_wait_reports_the_copies_of_a_majority_and_info_has_what_libraries_need(cluster):
    client = cluster.client("a", PATIENCE)
    assert client.pipeline([("SET", "k", 1), ("WAIT", 1, 0), ("WAIT", 2, 50), ("WAITAOF", 1, 1, 0)]) == ["OK", 1, 1, [1, 1]]
    assert b"not allowed from script" in client("EVAL", "return redis.pcall('wait', 1, 0).err", 0)
    assert {b"arch_bits:64", b"cluster_enabled:0"} <= set(client("INFO").split())
