"""`synod-ctl import --follow`: changes at each step, events that Redis does not announce, the pause, and the documented commands."""

import contextlib
import os
import pathlib
import queue
import re
import shutil
import signal
import socket
import subprocess
import threading

import pytest

import import_redis_test as fixtures
from cluster import Client, free_ports, is_free, make_certificate, wait_until
from import_redis_test import (
    CTL,
    DUMP_EXAMPLE,
    FOLLOW_EXAMPLE,
    PAGE,
    SECOND_PAGE,
    SENTINEL_EXAMPLE,
    content,
    pairs,
    result_of,
    run_example,
)
from redis_server import PATIENCE, REDIS_SERVER, RedisServer

cluster, importer, server, source, target = fixtures.cluster, fixtures.importer, fixtures.server, fixtures.source, fixtures.target

OVERWRITE = "--replace", "--extra-keys=delete"
RIGHTS = " ".join(re.findall(r"rights[^|\n]*\| `(.*?)`", PAGE)).split()
# Patterns for the requests that start a step of the import.
PAUSE = rb"PAUSE\r\n\$[45]\r\n"
COUNT_KEYS = rb"keyspace"
EXTEND_PAUSE = rb"PAUSE\r\n\$12\r\n"


class Follower:
    """Runs an import through a proxy, which can hold a request to the source."""

    def __init__(self, importer, listener):
        self.importer, self.listener = importer, listener
        self.before_request = self.before_reply = lambda data: None
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.importer.server.port))
                for route in (near, far, lambda data: self.before_request(data)), (
                    far,
                    near,
                    lambda data: self.before_reply(data),
                ):
                    threading.Thread(target=self.forward, args=route, daemon=True).start()

    @staticmethod
    def forward(reader, writer, inspect):
        with reader, contextlib.suppress(OSError):
            writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := reader.recv(1 << 16):
                inspect(data)
                writer.sendall(data)
        with contextlib.suppress(OSError):
            writer.shutdown(socket.SHUT_RDWR)

    def start(self, *options, url="redis://127.0.0.1:{port}", line="pause"):
        self.process = subprocess.Popen(
            [
                CTL,
                "--config-file=" + self.importer.cluster.config,
                "--json",
                "import",
                "--follow",
                url.format(port=self.listener.getsockname()[1]),
                *options,
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        if line:
            self.enter(line)
        return self

    def start_and_verify(self, *options):
        self.start(*options, line=None).wait_for("the copy is verified")

    @contextlib.contextmanager
    def held_at(self, pattern, *options, occurrence=1, **arguments):
        """Starts the import, and holds a request that matches `pattern` during the block."""
        matches, resume = queue.Queue(), threading.Event()
        remaining = [occurrence]

        def hold(request):
            if re.search(pattern, request):
                remaining[0] -= 1
                if remaining[0] == 0:
                    matches.put(request)
                    resume.wait()

        self.before_request = hold
        self.start(*options, **arguments)
        try:
            matches.get(timeout=PATIENCE)
            yield
        finally:
            resume.set()

    def enter(self, line):
        print(line, file=self.process.stdin, flush=True)

    def wait_for(self, text):
        assert any(text in line for line in self.process.stderr), "expected %r, found %s" % (text, self.process.stdout.read())

    def succeeds(self):
        result_of(self.process, error=None)
        self.importer.check_equal()

    def fails(self, text):
        self.process.wait(PATIENCE)  # `result_of` closes the input, which would be another failure.
        result = result_of(self.process, status=1)
        assert text in result["error"], "expected %r, found %r" % (text, result)
        return result


@pytest.fixture
def follower(importer, source):
    source("SET", "old", 1)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield Follower(importer, listener)


def perform(client, script):
    for command in script.split(";"):
        client(*command.split())


def block_write(server, source):
    """Returns a client whose write waits for the pause."""
    writer = Client(server.port, PATIENCE)
    number = writer("CLIENT", "ID")
    writer.send(("SET", "blocked", 1))
    wait_until(lambda: b"flags=b" in source("CLIENT", "LIST", "ID", number), "the write is blocked")
    return writer


@pytest.mark.main_use
def test_the_changes_just_before_the_pause_are_copied_and_the_source_stays_paused(follower, server, source, target):
    perform(
        source,
        "MSET deleted 1 retyped 1 renamed 1 moved 1 limited 1 expired 1; SET persisted 1 EX 5000; SET extended 1 EX 5000;"
        "SELECT 2; SET last 1; SELECT 3; SET old 3; SELECT 0",
    )
    with follower.held_at(PAUSE):
        perform(
            source,
            "DEL deleted retyped; RPUSH retyped a; RENAME renamed new; MOVE moved 9; EXPIRE limited 5000; PERSIST persisted;"
            "EXPIRE extended 9000; SELECT 2; DEL last; SELECT 3; INCR old; SELECT 0; PEXPIRE expired 1",
        )
    follower.succeeds()
    assert target("TTL", "persisted") == -1 and 0 < target("TTL", "limited") <= 5000 < target(
        "TTL", "extended"
    ), "an expiry differs"
    block_write(server, source)


def test_changes_are_copied_without_a_pause_until_the_operator_requests_it(follower, source, target):
    follower.start_and_verify()
    follower.enter("paused")
    follower.wait_for("writes continue")
    for value in b"2", b"3":
        source("SET", "old", value)
        wait_until(lambda: target("GET", "old") == value, "the change is copied")
    assert b"client|pause" not in source("INFO", "commandstats"), "the import has paused the source"
    follower.enter("pause")
    follower.succeeds()


def test_the_last_round_waits_for_invalidations_in_flight(follower, source):
    is_waiting = threading.Event()
    with follower.held_at(PAUSE):
        follower.before_request = lambda data: b"PING" in data and is_waiting.set()
        follower.before_reply = lambda data: b"invalidate" in data and is_waiting.wait()
        source("SET", "old", 2)
    follower.succeeds()


def test_changes_of_streams_are_copied_although_redis_does_not_announce_them(follower, source):
    for key in "read", "acknowledged", "claimed", "destroyed":
        perform(
            source,
            "XADD {0} 1-1 a b; XADD {0} 2-1 a b; XGROUP CREATE {0} g 0; XREADGROUP GROUP g alice COUNT 1 STREAMS {0} >".format(
                key
            ),
        )
    perform(source, "XADD created 1-1 a b; XADD advanced 1-1 a b; XADD counted 1-1 a b")
    with follower.held_at(PAUSE):
        perform(
            source,
            "XREADGROUP GROUP g alice STREAMS read >; XACK acknowledged g 1-1; XCLAIM claimed g bob 0 1-1; XGROUP DESTROY destroyed g;"
            "XGROUP CREATE created g 0; XSETID advanced 9-9; XSETID counted 1-1 ENTRIESADDED 7",
        )
    follower.succeeds()


def test_a_key_that_changes_while_it_is_copied_is_copied_again(follower, source):
    with follower.held_at(re.escape(b"GET\r\n$3\r\nold")):
        perform(source, "DEL old; HSET old a b; SET new 1")
    follower.succeeds()


def test_the_old_copy_is_deleted_if_a_new_value_expires_before_it_is_renamed(follower, source, target):
    def shorten_lifetime(reader, writer, _):
        """Replaces the reply to PTTL with 0."""
        with reader, contextlib.suppress(OSError):
            while data := reader.recv(1 << 16):
                writer.sendall(re.sub(rb":7\d{9}\r\n", b":0\r\n", data))

    follower.forward = shorten_lifetime
    follower.start_and_verify()
    source("SET", "old", 2, "PX", 7_900_000_000)
    wait_until(lambda: target("EXISTS", "old") == 0, "the old copy is deleted")


def test_keys_that_a_paused_source_counts_after_their_expiry_do_not_fail_the_import(follower, source):
    with follower.held_at(PAUSE):
        perform(source, "MULTI; PEXPIRE old 200; CLIENT PAUSE 60000 WRITE; EXEC")
        wait_until(lambda: source("EXISTS", "old") == 0, "the key expires")
    follower.succeeds()
    assert source("DBSIZE") == 1, "Redis has deleted the key"


def test_a_large_key_that_changes_during_each_attempt_is_copied_in_the_pause(follower, source):
    def change(request):
        if re.search(PAUSE, request):
            follower.before_request = lambda data: None
        elif SECOND_PAGE in request:
            source("LMOVE", "long", "long", "LEFT", "RIGHT")

    source("RPUSH", "long", *range(3000))
    follower.before_request = change
    follower.start(line=None).wait_for("busy_keys=1")
    follower.enter("pause")
    follower.succeeds()


def test_the_verification_accepts_changes_of_the_source_and_lists_a_wrong_copy(follower, source, target):
    perform(source, "MSET changed 1 missing 1 limited 1; XGROUP CREATE stream g 0 MKSTREAM")
    with follower.held_at(re.escape(b"GET\r\n$3\r\nold"), occurrence=2):
        perform(source, "SET changed 2; XGROUP CREATECONSUMER stream g alice")
        perform(target, "SET old 2; DEL missing; EXPIRE limited 5000")
    assert set(follower.fails("the listed keys")["reasons"]) == {"old", "missing", "limited"}


def test_a_key_that_cannot_be_copied_fails_the_import_before_the_pause(follower, source):
    follower.start_and_verify()
    source("SETRANGE", "huge", 33 << 20, "x")
    assert set(follower.fails("the listed keys")["reasons"]) == {"huge"}


@pytest.mark.parametrize(
    "script, error",
    [
        ("FLUSHDB", "flushed"),
        ("SWAPDB 0 1", "SWAPDB"),
        ("SWAPDB 0 1; CONFIG RESETSTAT", "RESETSTAT"),
        ("REPLICAOF 127.0.0.1 1", "is a replica"),
        ("CLIENT KILL TYPE pubsub", "the connection is lost"),
        ("MOVE old 16", "database 16"),
    ],
)
def test_an_event_that_makes_the_copy_wrong_fails_the_import(follower, source, script, error):
    with follower.held_at(PAUSE):
        perform(source, script)
    follower.fails(error)


def test_a_stopped_source_fails_the_import_and_the_copy_stays(follower, server, target):
    follower.start_and_verify()
    server.process.kill()
    follower.fails("the connection is lost")
    assert target("GET", "old") == b"1"


def test_invalidations_are_read_while_the_first_copy_waits_and_their_memory_is_bounded(follower, source):
    source("CONFIG", "SET", "client-output-buffer-limit", "pubsub 0 0 0")
    with follower.held_at(b"SCAN"):
        for number in range(1024):
            name = (b"%d" % number).ljust(256 << 10)
            source.pipeline([("SET", name, 1), ("DEL", name)])
        follower.fails("more than 256 MiB")


def test_an_overflow_of_the_output_buffer_fails_the_import(follower, source):
    source("CONFIG", "SET", "client-output-buffer-limit", "pubsub 100000 0 0")
    with follower.held_at(b"SCAN"):
        source("SET", "k" * 200_000, 1)
    follower.fails("the subscription to changes")


def test_different_numbers_of_keys_fail_the_import_and_lift_the_pause(follower, server, source, target):
    with follower.held_at(COUNT_KEYS, "--timeout=3000"):
        writer = block_write(server, source)
        perform(target, "SELECT 5; SET foreign 1")
    follower.fails("database 5 has 0 keys")
    assert writer.read() == "OK"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_lifts_the_pause_even_while_the_import_waits_for_a_reply(follower, server, source, number):
    with follower.held_at(COUNT_KEYS, "--timeout=3000"):
        writer = block_write(server, source)
        follower.process.send_signal(number)
        follower.fails("interrupted")
        assert writer.read() == "OK"


def test_a_pause_that_another_client_lifts_fails_the_import(follower, source):
    with follower.held_at(EXTEND_PAUSE):
        wait_until(lambda: b"flags=b" in source("CLIENT", "LIST"), "the import watches the pause")
        follower.before_reply = lambda data: data == b":0\r\n" and follower.process.wait()  # The reply to its PFCOUNT is late.
        source("CLIENT", "UNPAUSE")
        wait_until(lambda: b"flags=b" not in source("CLIENT", "LIST"), "the pause is lifted")
    follower.fails("has lifted the pause")
    source("SET", "old", 2)


def test_a_pause_that_expires_during_the_last_round_fails_the_import(follower, source):
    has_expired = threading.Event()
    with follower.held_at(PAUSE, "--timeout=5"):
        follower.before_request = lambda data: has_expired.wait(1)  # Each single reply arrives in time.
    wait_until(lambda: b"client|pause" in source("INFO", "commandstats"), "the pause starts")
    source("PUBLISH", "channel", "waits for the expiry, and changes no key")
    has_expired.set()
    follower.fails("the pause has expired")


def test_a_closed_input_fails_the_import_without_a_pause(follower, source):
    follower.start_and_verify()
    assert "standard input is closed" in result_of(follower.process, status=1)["error"]
    assert b"client|pause" not in source("INFO", "commandstats"), "the import has paused the source"


def test_existing_keys_are_overwritten_and_deleted_only_on_request(follower, target):
    target("MSET", "old", 2, "finished", 1)
    for option in OVERWRITE:
        follower.start(option).fails("needs --replace --extra-keys=delete")
    assert target("MGET", "old", "finished") == [b"2", b"1"]
    follower.start(*OVERWRITE).succeeds()


def test_a_url_selects_the_database_to_follow(follower, source, target):
    target("MSET", "old", "mine", "other", "mine")
    with follower.held_at(PAUSE, url="redis://127.0.0.1:{port}/4"):
        source("MOVE", "old", 4)
    result_of(follower.process)
    assert content(target) == {(0, b"old"): b"mine", (0, b"other"): b"mine", (4, b"old"): b"1"}


def test_a_missing_right_is_found_before_the_copy_and_the_documented_rights_suffice_with_tls(follower, source, target, scratch):
    make_certificate(scratch + "/redis")
    (port,) = free_ports(1)
    source(
        "CONFIG",
        "SET",
        "tls-cert-file",
        scratch + "/redis.crt",
        "tls-key-file",
        scratch + "/redis.key",
        "tls-auth-clients",
        "no",
        "tls-port",
        port,
    )

    def start_with(*rights):
        source("ACL", "SETUSER", "exporter", "reset", "on", ">secret", *rights)
        return follower.start(
            "--source-tls-authorities=%s/redis.crt" % scratch, url="rediss://exporter:secret@127.0.0.1:%d" % port
        )

    for restriction in (
        "-client|pause",
        "-client|unpause",
        "-client|tracking",
        "-pfcount",
        "-watch",
        "-exec",
        "-ping",
        "resetchannels",
    ):
        start_with(*RIGHTS, restriction).fails("NOPERM")
        assert target("DBSIZE") == 0, "the import starts with " + restriction
    start_with(*RIGHTS).succeeds()


def test_with_the_documented_commands_redis_never_acknowledges_a_blocked_write(server, cluster, source, target):
    acknowledged = [source("INCR", "counter")]

    def write():
        with contextlib.suppress(OSError):
            while True:
                acknowledged[0] = source("INCR", "counter")

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    ended = run_example("exec <<<pause\n" + FOLLOW_EXAMPLE, cluster.dir, server.port)
    server.process.wait(PATIENCE)
    writer.join()
    assert int(target("GET", "counter")) == acknowledged[0] and "Stop Redis now" in ended.stderr


def test_a_sentinel_regards_the_paused_source_as_down_unless_it_has_the_documented_setting(
    follower, server, source, start, scratch
):
    def start_sentinel():
        (port,) = free_ports(1)
        file = pathlib.Path(scratch, "%d.conf" % port)
        file.write_text(
            "bind 127.0.0.1\nport %d\nsentinel monitor mymaster 127.0.0.1 %d 2\nsentinel down-after-milliseconds mymaster 1000\n"
            % (port, server.port)
        )
        subprocess.Popen(["redis-server", file, "--sentinel"], executable=REDIS_SERVER, stdout=subprocess.DEVNULL)
        wait_until(lambda: not is_free(port), "the sentinel listens", PATIENCE)
        return port

    def view_of(port):
        with contextlib.closing(Client(port)) as sentinel:
            return pairs(sentinel("SENTINEL", "MASTER", "mymaster"))

    start(RedisServer("--replicaof", "127.0.0.1", str(server.port)))
    prepared, unprepared = start_sentinel(), start_sentinel()
    run_example(SENTINEL_EXAMPLE.replace("26379", str(prepared)), scratch, server.port)
    wait_until(lambda: b"connected_slaves:1" in source("INFO"), "the replica connects", PATIENCE)
    wait_until(lambda: source("PUBSUB", "NUMSUB", "__sentinel__:hello")[1] == 2, "the sentinels connect", PATIENCE)
    follower.start().fails("--allow-sentinels")
    follower.start("--allow-sentinels").wait_for("prevent a failover")
    follower.succeeds()
    wait_until(lambda: b"s_down" in view_of(unprepared)[b"flags"], "a sentinel regards the source as down", PATIENCE)
    wait_until(lambda: int(view_of(prepared)[b"last-ping-sent"]) > 2000, "the other sentinel gets no reply either", PATIENCE)
    assert b"s_down" not in view_of(prepared)[b"flags"]


def test_a_dump_is_imported_with_the_documented_commands(importer, server, cluster, source, scratch, monkeypatch):
    perform(source, "RPUSH list a b; SAVE")
    shutil.copy(os.path.join(server.dir, "dump.rdb"), cluster.dir)
    os.symlink(REDIS_SERVER, os.path.join(scratch, "redis-server"))
    monkeypatch.setenv("PATH", scratch, prepend=":")
    run_example(DUMP_EXAMPLE.replace("16379", str(free_ports(1)[0])), cluster.dir, server.port)
    importer.check_equal()
