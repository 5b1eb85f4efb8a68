"""`synod-ctl import` from Debian's redis-server: all types, conflicts, limits, interruptions, logins, and the documented commands."""

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import threading
import time

import pytest

from cluster import (
    BIN,
    CONFIG,
    EVERY_ROLE,
    LONG_TIMEOUT,
    Client,
    Cluster,
    free_ports,
    make_certificate,
    wait_until,
    write_private,
)
from redis_server import REDIS_SERVER, RedisServer
from secure_cluster import PASSWORD, SecureCluster, run

CTL = os.path.abspath(os.path.join(BIN, "synod-ctl"))
PAGE = pathlib.Path(CONFIG, "manual/operators/import.md").read_text()
PLAIN_EXAMPLE, FOLLOW_EXAMPLE, SENTINEL_EXAMPLE, DUMP_EXAMPLE, TLS_EXAMPLE, LEAVING_EXAMPLE = re.findall(
    r"```sh\n(.*?)```", PAGE, re.S
)
BINARY = bytes(range(256))
SECOND_PAGE = b"LRANGE\r\n$4\r\nlong\r\n$2\r\n16\r\n"  # of the list "long"


def result_of(process, status=0, **expected):
    """Checks the exit status and fields of the result. Returns the result, with the reasons by key."""
    output, errors = process.communicate(timeout=120)
    assert process.returncode == status, "exit status %d: %s %s" % (process.returncode, output, errors)
    result = json.loads(output)
    assert all(result[name] == value for name, value in expected.items()), "expected %r, found %s" % (expected, output)
    return {**result, "reasons": {each.get("key"): each["reason"] for each in result["skipped"]}}


def run_example(script, directory, port):
    ended = run(
        "bash",
        "-euc",
        'cd "$0"\n' + script.replace(":6379", ":%d" % port),
        directory,
        PATH=os.path.dirname(CTL) + ":" + os.environ["PATH"],
    )
    assert ended.returncode == 0, "the documented command fails: %s %s" % (ended.stdout, ended.stderr)
    return ended


def pairs(items):
    return dict(zip(items[::2], items[1::2]))


def stream_content(client, key):
    """Returns everything about a stream, except for times and the shape of its tree."""
    stream = pairs(client("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [pairs(group) for group in stream[b"groups"]]
    for group in groups:
        group[b"pending"] = [(entry, consumer, count) for entry, consumer, _, count in group[b"pending"]]
        group[b"consumers"] = [consumer[1] for consumer in group[b"consumers"]]
    return {**stream, b"groups": groups, b"radix-tree-keys": 0, b"radix-tree-nodes": 0}


def content(client):
    """Returns all keys of all databases."""
    readers = {
        "string": lambda key: client("GET", key),
        "list": lambda key: client("LRANGE", key, 0, -1),
        "hash": lambda key: pairs(client("HGETALL", key)),
        "set": lambda key: set(client("SMEMBERS", key)),
        "zset": lambda key: {member: float(score) for member, score in pairs(client("ZRANGE", key, 0, -1, "WITHSCORES")).items()},
        "stream": lambda key: stream_content(client, key),
    }
    keys = {}
    for database in reversed(range(16)):
        client("SELECT", database)
        names = client("KEYS", "*")
        types = client.pipeline([("TYPE", key) for key in names])
        keys.update({(database, key): readers[kind](key) for key, kind in zip(names, types)})
    return keys


class Importer:
    """Runs imports from `server` into `cluster`. `source` and `target` are their clients."""

    def __init__(self, server, cluster, source, target):
        self.server, self.cluster, self.source, self.target = server, cluster, source, target

    def start_import(self, port, *options):
        return subprocess.Popen(
            [CTL, "--config-file=" + self.cluster.config, "--json", "import", "redis://127.0.0.1:%s" % port, *options],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def imported(self, *options, **expected):
        return result_of(self.start_import(self.server.port, *options), **expected)

    def check_equal(self):
        expected, found = content(self.source), content(self.target)
        different = [key for key in {*expected, *found} if expected.get(key) != found.get(key)]
        assert not different, "these keys differ: %r" % different[:10]

    def add_long_list(self):
        self.source("RPUSH", "long", *(b"%01000d" % i for i in range(12000)))

    @contextlib.contextmanager
    def proxy(self, before_request):
        """Yields a port that forwards one connection to the source. `before_request` sees the bytes first, and returns False to disconnect."""

        def forward(reader, writer, may_pass):
            with contextlib.suppress(OSError):
                while (data := reader.recv(1 << 16)) and may_pass(data) is not False:
                    writer.sendall(data)
            with contextlib.suppress(OSError):
                writer.shutdown(socket.SHUT_RDWR)

        def serve():
            with listener.accept()[0] as near, socket.create_connection(("127.0.0.1", self.server.port)) as far:
                for each in near, far:
                    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=forward, args=(near, far, before_request), daemon=True).start()
                forward(far, near, lambda _: True)

        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=serve, daemon=True).start()
            yield listener.getsockname()[1]

    def is_half_copied(self):
        return any(self.target("TYPE", key) == "list" for key in self.target("KEYS", "__synod_import__:*"))

    @contextlib.contextmanager
    def paused_import(self):
        """Yields an import that has written a part of the list "long", and an event that lets it continue."""
        paused, resume = threading.Event(), threading.Event()

        def pause(request):
            if not paused.is_set() and re.search(rb"LRANGE\r\n\$4\r\nlong\r\n\$4\r\n[7-9]", request):
                paused.set()
                resume.wait()

        self.add_long_list()
        with self.proxy(pause) as port:
            process = self.start_import(port)
            try:
                assert paused.wait(60) and self.is_half_copied(), "the import does not write a large key in parts"
                assert self.target("EXISTS", "long") == 0, "a part of a key is visible"
                yield process, resume
            finally:
                process.kill()
                process.wait()
                resume.set()


@pytest.fixture
def server(start):
    if not REDIS_SERVER:
        pytest.skip("redis-tools is not installed")
    return start(RedisServer("--databases", "17"))


@pytest.fixture
def cluster(serving):
    cluster = serving(Cluster({"a": EVERY_ROLE}, extra=LONG_TIMEOUT))
    cluster.client("a", 60)("FLUSHALL")
    return cluster


@pytest.fixture
def source(server):
    return Client(server.port, 60)


@pytest.fixture
def target(cluster):
    return cluster.client("a", 60)


@pytest.fixture
def importer(server, cluster, source, target):
    return Importer(server, cluster, source, target)


@pytest.mark.main_use
def test_all_types_are_copied_with_their_expiry_and_are_equal_in_a_repeat_and_after_leaving(
    importer, server, cluster, source, target
):
    for size in 1, 1024, 3000:
        members = [b"%d\0\r\n" % i for i in range(size)]
        source("RPUSH", "list%d" % size, *members)
        source("SADD", "set%d" % size, *members)
        source("HSET", "hash%d" % size, *(x for member in members for x in (member, member * 3)))
        source("ZADD", "zset%d" % size, *(x for i, member in enumerate(members) for x in (i / 7, member)))
        source.pipeline([("XADD", "stream%d" % size, "%d-1" % (i + 1), "a", member, "a", "") for i, member in enumerate(members)])
    source("ZADD", "extremes", "-inf", "a", "inf", "b", "1e-300", "c", "-0", "d")
    source("MSET", BINARY, BINARY, "", "", "large", BINARY * 8000, *(x for i in range(2500) for x in (i, i)))
    source("XGROUP", "CREATE", "empty", "group", "$", "MKSTREAM")
    source("XADD", "trimmed", "MAXLEN", 0, "7-7", "a", "b")
    for group, consumer, count in ("first", "alice", 2000), (BINARY, "bob", 3):
        source("XGROUP", "CREATE", "stream3000", group, 0)
        source("XREADGROUP", "GROUP", group, consumer, "COUNT", count, "STREAMS", "stream3000", ">")
    source("XGROUP", "CREATECONSUMER", "stream3000", "first", "idle")
    started = time.monotonic()
    source("XCLAIM", "stream3000", "first", "carol", 0, "9-1", "IDLE", 5_000_000, "RETRYCOUNT", 7)
    source("XACK", "stream3000", "first", "4-1")
    source("XDEL", "stream3000", "2-1", "1500-1", "3000-1")
    expiring = "", "large", "list1", "hash3000", "stream3000"
    source.pipeline([("EXPIRE", key, 5000) for key in expiring])
    for database in reversed(range(16)):
        source.pipeline([("SELECT", database), ("SET", "database", database)])
    count = len(content(source))
    ended = run_example(PLAIN_EXAMPLE, cluster.dir, server.port)
    assert (
        ended.stdout.startswith("%d keys copied" % count) and "0 of about %d keys" % count in ended.stderr
    ), "the output: %r" % (ended,)
    importer.check_equal()
    ttls, idle_ms = [target("TTL", key) for key in expiring], target("XPENDING", "stream3000", "first", "9-1", "9-1", 1)[0][2]
    max_age = time.monotonic() - started + 2  # seconds, with a margin for rounding
    assert 5000 - max_age < min(ttls) and max(ttls) <= 5000 and target("TTL", "list3000") == -1, "the expiry differs"
    assert 5000 <= idle_ms / 1000 < 5000 + max_age, "the idle time differs"
    importer.imported(copied=0, equal=count)

    source("FLUSHALL")
    for result in "%d keys copied", "0 keys copied, %d already equal":
        ended = run_example(LEAVING_EXAMPLE.replace("7201", str(cluster.resp["a"])), cluster.dir, server.port)
        assert ended.stdout.startswith(result % count), "the output: %r" % (ended,)
    importer.check_equal()


def test_existing_keys_are_overwritten_only_on_request(importer, source, target):
    for client, one, other in (source, "a", "b"), (target, "b", "a"):
        client.pipeline(
            [
                ("SET", "string", one),
                ("RPUSH", "order", one, other),
                ("HSET", "hash", one, other),
                ("SET", "expiry", 1),
                ("ZADD", "score", 1, one, 2, other),
                ("RPUSH", "tail", *range(3000), one),
                ("XADD", "owner", "1-1", "f", "v"),
                ("XGROUP", "CREATE", "owner", "g", 0),
                ("XREADGROUP", "GROUP", "g", one, "STREAMS", "owner", ">"),
            ]
        )
    source.pipeline([("SADD", "type", "x"), ("EXPIRE", "expiry", 5000)])
    target("SET", "type", "x")
    before = content(target)
    reasons = importer.imported(status=1, not_copied=8)["reasons"]
    assert all("--replace" in reason for reason in reasons.values()) and content(target) == before, "conflicts: %r" % reasons
    importer.imported("--replace", copied=8)
    importer.check_equal()


def test_a_key_that_is_created_in_synod_meanwhile_is_not_overwritten(importer, target):
    with importer.paused_import() as (process, resume):
        target("SET", "long", "mine")
        resume.set()
        result_of(process, status=1, not_copied=1)
    assert content(target) == {(0, b"long"): b"mine"}, "the key is overwritten, or a temporary key remains"


def test_everything_that_is_not_copied_is_listed(importer, source, target):
    source("MSET", "small", 1, "__synod_changes__", 1, b"\xff\n", "x" * (17 << 19), "k" * (33 << 20), 1)
    source("SETRANGE", "huge", 40 << 20, "x")
    source("RPUSH", "element", *range(2000), "x" * (10 << 20), "last")
    source("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('f', function() return 1 end)")
    source.pipeline([("SELECT", 16), ("MSET", "a", 1, "b", 2), ("SELECT", 0)])
    result = importer.imported(status=1, copied=1, not_copied=7, error=None)
    source("FUNCTION", "FLUSH")
    for key, text in (
        ("\\xff\\x0a", "proto-max-bulk-len"),
        ("huge", "value-limit"),
        ("element", "proto-max-bulk-len"),
        ("k" * 256 + "...", "limit"),
    ):
        assert text in result["reasons"][key], "the reason for %s: %r" % (key, result)
    assert "0 to 15" in str(result["skipped"]) and "FUNCTION" in str(result["skipped"]), "the list: %r" % result
    assert content(target) == {(0, b"small"): b"1"}, "a part of a key remains"


def test_hyperloglogs_keep_their_counts_in_both_directions(importer, server, cluster, source, target):
    sizes = 0, 1, 300, 1700, 9000, 200_000
    for client, prefix in (source, "redis"), (target, "synod"):
        client.pipeline(
            [
                ("PFADD", "%s:%d" % (prefix, size), *range(start, min(size, start + 500)))
                for size in sizes
                for start in range(0, size + 1, 500)
            ]
        )
    importer.imported("--extra-keys=keep", copied=len(sizes))
    result_of(importer.start_import(cluster.resp["a"], "--target=127.0.0.1:%d" % server.port), copied=len(sizes))
    source("PFCOUNT", "redis:300")
    importer.imported(equal=2 * len(sizes))
    for size in sizes:
        copies = [(client, "%s:%d" % (prefix, size)) for client in (source, target) for prefix in ("redis", "synod")]
        for added in [], ["an element of more than eight bytes, number %d" % i for i in range(100)]:
            assert len({(client("PFADD", key, *added), client("PFCOUNT", key)) for client, key in copies}) == 1, size


def test_keys_that_redis_has_deleted_since_a_rehearsal_fail_the_import(importer, source, target):
    source.pipeline(
        [
            ("RPUSH", "queue", "job"),
            ("SET", "stays", 1),
            ("SELECT", 5),
            ("SET", "other", 1),
            ("SELECT", 0),
            ("SET", "lock", 1, "EX", 50),
        ]
    )
    importer.imported(copied=4)
    source.pipeline([("DEL", "queue", "lock"), ("SELECT", 5), ("FLUSHDB",), ("SELECT", 0)])
    assert set(importer.imported("--replace", status=1, extra=2)["reasons"]) == {"queue", "other"}
    importer.imported("--extra-keys=keep", extra=0, deleted=0)
    result_of(importer.start_import("%d/5" % importer.server.port, "--extra-keys=delete"), deleted=1)
    importer.imported("--extra-keys=delete", deleted=2, equal=1)
    importer.check_equal()
    source("FLUSHALL")
    assert "is empty" in importer.imported("--extra-keys=delete", status=1, deleted=0)["error"]
    source("ACL", "SETUSER", "narrow", "on", ">secret", "~a*", "+@all")
    narrow = subprocess.Popen(
        [
            CTL,
            "--config-file=" + importer.cluster.config,
            "--json",
            "import",
            "redis://narrow:secret@127.0.0.1:%d" % importer.server.port,
        ],
        stdout=subprocess.PIPE,
        text=True,
    )
    assert "NOPERM" in result_of(narrow, 1, extra=1)["reasons"]["stays"]


def test_a_replica_without_its_master_is_refused(importer, source, target):
    source.pipeline([("SET", "old", 1), ("REPLICAOF", "127.0.0.1", free_ports(1)[0])])
    try:
        assert "lost its master" in importer.imported(status=1, copied=0)["error"]
    finally:
        source("REPLICAOF", "NO", "ONE")


def test_a_url_selects_one_database(importer, server, cluster, source, target):
    source.pipeline([("SELECT", 3), ("SET", "three", 3), ("SELECT", 0), ("SET", "zero", 0)])
    result_of(importer.start_import("%d/3" % server.port, "--target=127.0.0.1:%d" % cluster.resp["a"]))
    assert content(target) == {(3, b"three"): b"3"}, "another database is copied"


def test_a_cluster_is_not_imported_into_itself(importer, cluster, target):
    target("SET", "k", 1)
    result = result_of(importer.start_import(cluster.resp["a"], "--replace"), 1, copied=0)
    assert "the cluster itself" in result["error"], "the error is " + result["error"]
    assert target("KEYS", "*") == [b"k"], "no temporary key remains"


def test_a_killed_import_can_be_repeated_even_if_its_leftovers_fill_the_store(importer, source, target):
    with importer.paused_import():
        pass
    source("LTRIM", "long", 0, 99)
    target("CONFIG", "SET", "maxmemory", "1mb")
    importer.imported(copied=1)
    importer.check_equal()


def test_an_import_publishes_nothing_after_another_one_has_deleted_its_keys(importer, server, target):
    with importer.paused_import() as (process, resume):
        result_of(importer.start_import("%d/1" % server.port), copied=0)
        resume.set()
        assert "another import" in result_of(process, status=1)["error"], "the cause is missing"
    assert content(target) == {}, "a part of a key is published"


def test_a_large_key_that_changes_is_read_again_or_listed(importer, source, target):
    with importer.paused_import() as (process, resume):
        source("LMOVE", "long", "long", "LEFT", "RIGHT")
        resume.set()
        assert "changes of the source" in result_of(process, 1, copied=1, not_copied=0)["reasons"][None]
    importer.check_equal()
    target("FLUSHALL")
    source("LTRIM", "long", 0, 1999)
    with importer.proxy(lambda request: SECOND_PAGE in request and source("LPOP", "long") or True) as port:
        assert "changed" in result_of(importer.start_import(port), status=1)["reasons"]["long"], "the cause is missing"
    with importer.proxy(lambda request: SECOND_PAGE in request and source("DEL", "long") or True) as port:
        result_of(importer.start_import(port), status=1, gone=1, not_copied=0)
    assert content(target) == {}, "a part of a key remains"


def test_a_lost_or_frozen_source_stops_the_import(importer, server, target):
    importer.add_long_list()
    with importer.proxy(lambda request: b"PTTL" not in request) as port:
        assert "connection is lost" in result_of(importer.start_import(port), status=1)["error"], "the cause is missing"
    assert content(target) == {}, "a part of a key remains"
    server.process.send_signal(signal.SIGSTOP)
    assert "no reply within 1 s" in importer.imported("--timeout=1", status=1)["error"], "the cause is missing"
    server.process.send_signal(signal.SIGCONT)


def test_a_full_store_stops_the_import_and_a_full_source_does_not(importer, source, target):
    importer.add_long_list()
    source("SET", "small", 1)
    source("CONFIG", "SET", "maxmemory", "1mb")
    target("CONFIG", "SET", "maxmemory", "2mb")
    assert "CONFIG SET maxmemory" in importer.imported(status=1)["error"], "the advice is missing"
    assert set(content(target)) <= {(0, b"small")}, "a part of a key remains"
    target("CONFIG", "SET", "maxmemory", "256mb")
    importer.imported(not_copied=0)
    source("CONFIG", "SET", "maxmemory", 0)
    importer.check_equal()


def test_one_node_of_a_redis_cluster_is_copied_with_a_warning(cluster):
    with RedisServer(
        "--cluster-enabled", "yes", "--cluster-require-full-coverage", "no", "--cluster-port", str(free_ports(1)[0])
    ) as node:
        client = Client(node.port, 60)
        client("CLUSTER", "ADDSLOTS", client("CLUSTER", "KEYSLOT", "a"))
        wait_until(lambda: b"cluster_state:ok" in client("CLUSTER", "INFO"), "the node serves its slot", 60)
        client.pipeline([("SET", "a", 1), ("XADD", "{a}stream", "*", "f", "v")])
        ended = run(CTL, "--config-file=" + cluster.config, "import", "redis://127.0.0.1:%d" % node.port)
        assert ended.returncode == 0 and "2 keys copied" in ended.stdout and "other primaries" in ended.stderr, repr(ended)


def test_passwords_come_from_the_url_or_the_environment_and_are_never_printed(server, cluster, source):
    source("ACL", "SETUSER", "some", "on", ">p@ss/w:rd", "~a*", "+@all")
    source("MSET", "allowed", 1, "hidden", 2)
    command = CTL, "import", "--target=127.0.0.1:%d" % cluster.resp["a"]
    at = "@127.0.0.1:%d" % server.port
    for url, password, status, text in [
        ("redis://some:p%40ss%2Fw:rd" + at, "", 1, 'key="hidden": NOPERM'),
        ("redis://some" + at, "p@ss/w:rd", 1, "1 already equal"),
        ("redis://some:w:rd" + at, "", 1, "WRONGPASS"),
        ("redis://:w:rd@127.0.0.1:%d" % free_ports(1)[0], "", 1, "cannot connect"),
        ("redis://:w:rd" + at + "/x", "", 2, "expected a URL"),
        ("http://:w:rd" + at, "", 2, "expected a URL"),
    ]:
        ended = run(*command, url, SYNOD_SOURCE_PASSWORD=password)
        output = ended.stdout + ended.stderr
        assert ended.returncode == status and text in output and "w:rd" not in output, "%s: %s" % (url, output)


def test_both_sides_can_have_tls_and_users_with_the_documented_rights(importer, source):
    with SecureCluster() as secure:
        make_certificate(secure.path("redis"))
        port = free_ports(1)[0]
        source(
            "CONFIG",
            "SET",
            "tls-cert-file",
            secure.path("redis.crt"),
            "tls-key-file",
            secure.path("redis.key"),
            "tls-auth-clients",
            "no",
            "tls-port",
            port,
        )
        source("ACL", "SETUSER", "exporter", "on", ">secret", *re.search(r"\| rights \| `(.*?)`", PAGE)[1].split())
        write_private(secure.path("redis.password"), "secret\n")
        write_private(secure.path("synod.password"), PASSWORD["password"])
        importer.add_long_list()
        source("XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM")
        secure.wait_for_service()
        secure.connect()("FLUSHALL")
        run_example(TLS_EXAMPLE, secure.dir, port)
        assert secure.connect()("LRANGE", "long", 0, -1) == source("LRANGE", "long", 0, -1), "the list differs"
        for url, authority in ("rediss://127.0.0.1:%d", "server.crt"), ("rediss://localhost:%d", "redis.crt"):
            ended = run(
                CTL, "--config-file=" + secure.config, "import", url % port, "--source-tls-authorities=" + secure.path(authority)
            )
            assert ended.returncode == 1 and "TLS has failed" in ended.stderr, "a wrong certificate is accepted: " + ended.stderr


def test_the_escape_sequences_of_a_server_do_not_reach_the_terminal(cluster):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [CTL, "--config-file=" + cluster.config, "import", "redis://127.0.0.1:%d" % listener.getsockname()[1]]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        with listener.accept()[0] as source:
            source.recv(1000)
            source.sendall(b"-ERR \x1b]0;title\x07\x9b2J\r\n")
            output = process.communicate(timeout=60)[0]
    assert process.returncode == 1 and rb"ERR \x1b]0;title\x07\x9b2J" in output
