"""What `synod-ctl import` reports although all keys arrive: changes of the source, newer features, and refused checks."""

import re
import signal
import subprocess

import pytest

import import_redis_test as fixtures
from cluster import Client, wait_until
from import_redis_test import CTL, PAGE, content, result_of
from monitoring import SERVERS
from redis_server import REDIS_SERVER, RedisServer

cluster, importer, source, target = fixtures.cluster, fixtures.importer, fixtures.source, fixtures.target

PROGRAMS = {"Debian": REDIS_SERVER, "Redis 8": SERVERS / "redis/bin/redis-server", "Valkey": SERVERS / "valkey/bin/valkey-server"}
RIGHTS = re.search(r"\| rights \| `(.*?)`", PAGE)[1].split()
with_all_servers = pytest.mark.parametrize("server", PROGRAMS, indirect=True)
with_new_servers = pytest.mark.parametrize("server", ["Redis 8", "Valkey"], indirect=True)


@pytest.fixture
def server(start, request):
    name = getattr(request, "param", "Debian")
    if not PROGRAMS[name] or (name != "Debian" and not PROGRAMS[name].exists()):
        pytest.skip(name + " is missing: install redis-tools and micromamba, and run tests/tools/unpack-servers")
    return start(RedisServer("--repl-diskless-sync-delay", "0", program=PROGRAMS[name]))


def perform(client, script):
    for command in script.split(";"):
        client(*command.split())


def start_as_exporter(importer, *options, rights=RIGHTS):
    importer.source("ACL", "SETUSER", "exporter", "reset", "on", ">secret", *rights)
    url = "redis://exporter:secret@127.0.0.1:%d" % importer.server.port
    command = [CTL, "--config-file=" + importer.cluster.config, "--json", "import", url, *options]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


@with_all_servers
@pytest.mark.parametrize(
    "script, finding",
    [
        ("SET forgotten 2", "the changes of the source"),
        ("SET forgotten 2; SAVE", "the changes of the source"),
        ("SAVE; SET forgotten 2", "the changes of the source"),  # The count of changes is 1 again.
        ("SET forgotten 2; SAVE; CONFIG RESETSTAT", "whether the source has changed"),
        ("GET forgotten; SETNX forgotten 2; LPOP empty", None),
        ("GET forgotten; SAVE", None),
    ],
)
def test_a_change_of_the_source_fails_the_import_even_if_a_save_resets_its_count(importer, source, script, finding):
    source("SET", "forgotten", 1)
    remaining = [script]

    def perform_once(request):
        if b"PTTL" in request and remaining:
            perform(source, remaining.pop())

    with importer.proxy(perform_once) as port:
        result = result_of(importer.start_import(port), 1 if finding else 0, copied=1)
    assert not finding or finding in result["reasons"][None]


def test_a_replica_is_imported_only_while_its_master_reaches_it(importer, server, source, start):
    perform(source, "CONFIG SET repl-ping-replica-period 1; SET k 1")
    replica = start(RedisServer("--replicaof", "127.0.0.1", str(server.port)))
    wait_until(lambda: b"master_link_status:up" in Client(replica.port)("INFO"), "the replica connects", 60)
    result_of(importer.start_import(replica.port), copied=1)
    server.process.send_signal(signal.SIGSTOP)
    assert "lags" in result_of(importer.start_import(replica.port, "--timeout=2"), 1)["reasons"][None]


def test_leaving_synod_fails_while_a_client_writes_or_holds_a_job(importer, server, cluster, target):
    def leave(port):
        command = [CTL, "--json", "import", "redis://127.0.0.1:%d" % cluster.resp["a"], "--target=127.0.0.1:%d" % port]
        return result_of(subprocess.Popen(command, stdout=subprocess.PIPE, text=True), 1)["reasons"][None]

    target("RPUSH", "queue:a", "running", "waiting")
    with importer.proxy(lambda request: b"RENAME" in request and target("INCR", "forgotten") or True) as port:
        assert "the changes of the source" in leave(port)
    worker = cluster.client("a")
    importer.source("FLUSHALL")
    worker("BLPOP", "queue:a", 0)
    assert "may return" in leave(server.port)


@with_all_servers
def test_functions_are_found_with_the_documented_rights(importer, source):
    source("SET", "k", 1)
    result_of(start_as_exporter(importer), copied=1)
    source("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('f', function() return 1 end)")
    assert "FUNCTION" in result_of(start_as_exporter(importer), 1)["reasons"][None]
    follower = start_as_exporter(importer, "--follow", rights=[*RIGHTS, "+subscribe", "&*"])
    assert "functions" in result_of(follower, 1)["error"]


@with_all_servers
def test_sentinels_are_refused_and_a_refused_check_is_listed(importer, server, source):
    source("SET", "k", 1)
    blind = [*RIGHTS, "-client|list"]
    assert "whether the source has sentinels" in result_of(start_as_exporter(importer, rights=blind), 1)["reasons"][None]
    result_of(start_as_exporter(importer, "--allow-unchecked", rights=blind), equal=1)
    sentinel = Client(server.port)
    perform(sentinel, "CLIENT SETNAME sentinel-01234567-pubsub; SUBSCRIBE __sentinel__:hello")
    assert "has sentinels" in importer.imported(status=1, equal=0)["error"]
    assert "has sentinels" in result_of(start_as_exporter(importer), 1)["error"]
    importer.imported("--allow-sentinels", equal=1)


@with_new_servers
@pytest.mark.parametrize("size", [1, 3000])
def test_the_expiry_of_hash_fields_is_listed(importer, source, size):
    source("HSET", "hash", *range(2 * size))
    perform(source, "HSETEX hash EX 1000 FIELDS 1 field value; MOVE hash 3")
    assert "expiry of hash fields" in importer.imported(status=1, copied=1)["reasons"][None]
    assert "expiry of hash fields" in result_of(start_as_exporter(importer, "--follow", rights=["~*", "&*", "+@all"]), 1)["error"]
    perform(source, "SELECT 3; DEL hash; HSET hash field value")
    importer.imported("--replace", copied=1)


@with_new_servers
@pytest.mark.parametrize("options", [[], ["--follow"]])
def test_the_common_types_arrive_from_the_newest_servers(importer, source, target, options):
    for size in 1, 3000:
        for command in "RPUSH", "SADD", "HSET", "ZADD", "PFADD":
            source(command, "%s-%d" % (command, size), *range(2 * size))
    perform(source, "MSETEX 2 a 1 b 2 EX 1000; SET a 3 IFEQ 1 KEEPTTL; SETBIT bits 9 1; GEOADD places 13.4 52.5 Berlin")
    perform(source, "XADD s 1-1 f v; XADD s 2-1 f v; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >; XDEL s 1-1")
    process = start_as_exporter(importer, *options, rights=[*RIGHTS, "+subscribe", "&*"])
    print("pause", file=process.stdin, flush=True)
    result_of(process)
    expected, found = content(source), content(target)
    assert expected.pop((0, b"s"))[b"entries"] == found.pop((0, b"s"))[b"entries"] and expected == found
    assert source("XPENDING", "s", "g") == target("XPENDING", "s", "g") and target("TTL", "a") > 0
    assert target("PFCOUNT", "PFADD-3000") == target("PFCOUNT", "PFADD-3000", "missing") > 5000


@pytest.mark.parametrize("server", ["Redis 8"], indirect=True)
def test_the_new_types_and_stream_features_of_redis_are_listed(importer, source, target):
    perform(source, "ARSET array 0 x; VADD vectors VALUES 2 1 2 e; XADD idempotent IDMP producer first * f v")
    for key in "released", "trimmed":
        perform(source, f"XADD {key} 1-1 f v; XADD {key} 2-1 f v; XGROUP CREATE {key} g 0; XREADGROUP GROUP g c STREAMS {key} >")
    perform(source, "XNACK released g FAIL IDS 1 1-1; XACKDEL trimmed g DELREF IDS 1 1-1")
    for counts in {"copied": 3}, {"equal": 3}:
        reasons = importer.imported(status=1, not_copied=2, **counts)["reasons"]
        expected = {"array": "type array", "vectors": "type vectorset", "idempotent": "IDMP", "released": "XNACK"}
        assert reasons.keys() == expected.keys() and all(text in reasons[key] for key, text in expected.items()), reasons
    assert target("XAUTOCLAIM", "released", "g", "other", 3_600_000, 0, "JUSTID")[1] == [b"1-1"]
