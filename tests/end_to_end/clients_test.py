"""Real clients against every node: redis-cli, redis-benchmark, redis-py, and hiredis in its own program; RESP2 and RESP3."""

import os
import pty
import subprocess
import threading

import pytest
import redis

from cluster import BIN, LONG_TIMEOUT, Client, Cluster, ReplyError, wait_until

PATIENCE = 60  # seconds; generous, so that a slow machine does not fail the test

pytestmark = pytest.mark.sanitized


def run(*args, **kwargs):
    done = subprocess.run(args, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, **kwargs)
    assert done.returncode == 0, "%s: %s" % (" ".join(args), done.stdout)
    return done.stdout


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=LONG_TIMEOUT))


@pytest.fixture(params=["leader", pytest.param("passive", marks=pytest.mark.main_use), "other-passive"])
def port(request, cluster):
    leader = cluster.leader()
    first, second = "abc".replace(leader, "")
    return cluster.resp[{"leader": leader, "passive": first, "other-passive": second}[request.param]]


def test_redis_cli_works_with_both_protocols(port):
    for version in ("-2", "-3"):
        cli = ["redis-cli", version, "-p", str(port)]
        assert run(*cli, "SET", "cli", "hello") == "OK\n", "SET"
        assert run(*cli, "GET", "cli") == "hello\n", "GET"
        assert run(*cli, "--no-raw", "GET", "none") == "(nil)\n", "nil"
        assert run(*cli, "MGET", "cli", "none") == "hello\n\n", "MGET"
        script = "MULTI\nSET t 1\nINCR t\nPING\nEXEC\n"
        assert run(*cli, input=script).split() == ["OK", "QUEUED", "QUEUED", "QUEUED", "OK", "2", "PONG"], "MULTI"
        assert "getex\n" in run(*cli, "COMMAND"), "COMMAND"
        assert "redis_version" in run(*cli, "INFO", "server"), "INFO"
        assert run(*cli, "--scan", "--pattern", "cl*") == "cli\n", "SCAN"
    big = "x" * 3000000
    assert run("redis-cli", "-p", str(port), "-x", "SET", "big", input=big) == "OK\n", "a large value"
    assert run("redis-cli", "-p", str(port), "STRLEN", "big") == "3000000\n", "STRLEN"
    run("redis-cli", "-p", str(port), "DEL", "big")


def test_redis_cli_shows_help_on_a_terminal(port):
    """Since Synod has no COMMAND DOCS, redis-cli shows its own help texts."""
    terminal, side = pty.openpty()
    cli = subprocess.Popen(
        ["redis-cli", "-p", str(port)], stdin=side, stdout=side, stderr=side, env={**os.environ, "TERM": "dumb"}
    )
    os.close(side)
    os.write(terminal, b"help getex\nhelp config get\nquit\n")
    output = b""
    try:
        while cli.poll() is None or output.count(b"summary") < 2:
            output += os.read(terminal, 65536)
    except OSError:
        pass  # redis-cli has exited.
    cli.wait(PATIENCE)
    os.close(terminal)
    assert b"GETEX" in output and b"|PERSIST]" in output and b"CONFIG GET" in output, "help: %r" % output


def test_redis_cli_shows_statistics(port):
    c = Client(port, PATIENCE)
    c("MSET", "stat:1", "x", "stat:2", "x")
    keys = c("DBSIZE")
    cli = subprocess.Popen(["redis-cli", "-p", str(port), "--stat", "-i", "0.1"], stdout=subprocess.PIPE, text=True)
    lines = [cli.stdout.readline() for _ in range(4)]
    cli.kill()
    cli.wait()
    cli.stdout.close()
    fields = lines[3].split()
    assert fields[0] == str(keys) and fields[1][-1] in "BKMG" and fields[1] != "0B", "keys and memory: %r" % lines
    assert int(fields[2]) >= 2 and fields[3] == "0", "clients, and blocked ones: %r" % lines


def test_a_client_lists_and_disconnects_another(port):
    first, second = Client(port, PATIENCE), Client(port, PATIENCE)
    first("CLIENT", "SETNAME", "first")
    mine, other = first("CLIENT", "ID"), second("CLIENT", "ID")
    listed = second("CLIENT", "LIST").decode()
    assert "id=%d " % mine in listed and "id=%d " % other in listed and "name=first" in listed, listed
    assert second("CLIENT", "KILL", "ID", mine) == 1, "CLIENT KILL"
    assert first.file.read() == b"", "the killed client is still connected"
    assert "id=%d " % mine not in second("CLIENT", "LIST").decode(), "the killed client is still listed"


def test_a_client_may_send_all_commands_before_it_reads_a_reply(cluster):
    port, count = cluster.resp["a"], 300000
    c = Client(port, PATIENCE)
    c("SET", "hundred", "x" * 100)
    c.sock.sendall(b"*2\r\n$3\r\nGET\r\n$7\r\nhundred\r\n" * count)
    reply = b"$100\r\n" + b"x" * 100 + b"\r\n"
    expected = len(reply) * count
    got = 0
    while got < expected:
        more = c.sock.recv(1 << 20)
        assert more and more[0:1] in b"$x1\r\n0", "replies: %r" % more[:100]
        got += len(more)
    assert got == expected and c("PING") == "PONG", "as many replies as commands"


@pytest.mark.alone
def test_a_value_may_be_as_large_as_the_limit(cluster):
    port = cluster.resp["a"]
    c = Client(port, PATIENCE)
    value = b"x" * (8 << 20)
    assert c("SET", "the key of a large value", value) == "OK", "SET of a value as large as value-limit"
    assert c("GET", "the key of a large value") == value, "GET of a value as large as value-limit"
    c.send(["MULTI"], ["SET", "the key of a large value", value], ["EXEC"])
    assert [c.read() for _ in range(3)] == ["OK", "QUEUED", ["OK"]], "a value as large as value-limit in a transaction"
    try:
        c("SET", "k", value + b"x")
        pytest.fail("a value above the limit was accepted")
    except ReplyError as error:
        assert "proto-max-bulk-len" in str(error), str(error)
    assert c("CONFIG", "SET", "proto-max-bulk-len", "9mb") == "OK"
    assert cluster.client("b", PATIENCE)("APPEND", "the key of a large value", b"x" * (1 << 20)) == 9 << 20
    assert c("SET", "the key of a large value", b"y" * (9 << 20)) == "OK"
    assert c("CONFIG", "GET", "proto-*") == [b"proto-max-bulk-len", b"9437184"]
    c("DEL", "the key of a large value")


def test_redis_benchmark_gets_no_error(port):
    for pipeline in ([], ["-P", "16"]):
        out = run(
            "redis-benchmark", "-p", str(port), "-t", "set,get,incr,mset", "-n", "5000", "-c", "20", "-r", "1000", "-q", *pipeline
        )
        assert out.count("requests per second") == 4, out
        assert "rror" not in out.replace("WARNING: Could not fetch server CONFIG", ""), out


def test_redis_py_works(port):
    r = redis.Redis(host="127.0.0.1", port=port, decode_responses=True)
    r.flushall()
    assert r.set("k", "v", ex=100, nx=True) and not r.set("k", "w", nx=True), "SET NX"
    assert 0 < r.ttl("k") <= 100, "TTL"
    assert r.set("k", "w", get=True) == "v", "SET GET"
    assert r.ttl("k") == -1, "no TTL"
    assert r.incrbyfloat("f", 1.5) == 1.5, "INCRBYFLOAT"
    r.mset({"key:%d" % i: i for i in range(500)})
    assert len(list(r.scan_iter(match="key:*", count=20))) == 500, "SCAN"
    assert sorted(r.keys("key:1?")) == ["key:1%d" % i for i in range(10)], "KEYS"
    assert r.copy("k", "k2") and r.rename("k2", "k3") and r.type("k3") == "string", "COPY, RENAME, TYPE"
    assert r.getrange("k", 0, 0) == "w" and r.setrange("k", 1, "x") == 2 and r.strlen("k") == 2, "ranges"
    with r.pipeline(transaction=True) as p:
        p.watch("k")
        value = p.get("k")
        p.multi()
        p.set("k", value + "!")
        p.get("k")
        assert p.execute() == [True, "wx!"], "WATCH, MULTI, EXEC"
    with r.pipeline(transaction=True) as p:
        p.watch("k")
        r.set("k", "changed")
        p.multi()
        p.set("k", "lost")
        try:
            p.execute()
            pytest.fail("EXEC succeeded although a watched key changed")
        except redis.WatchError:
            pass
    assert r.get("k") == "changed", "the aborted transaction had an effect"
    for wrong in (["GET"], ["NOPE", "x"], ["INCR", "k"], ["SET", "k", "v", "EX", "0"], ["SELECT", "16"]):
        try:
            r.execute_command(*wrong)
            pytest.fail("%s was accepted" % wrong)
        except redis.ResponseError:
            pass
    binary = redis.Redis(host="127.0.0.1", port=port)
    key = bytes(range(256))
    assert binary.set(key, key) and binary.get(key) == key, "binary keys and values"
    assert r.client_id() > 0 and r.client_setname("me") and r.client_getname() == "me", "CLIENT"
    assert r.config_get("maxclients")["maxclients"] == "10000", "CONFIG GET"
    assert (
        len(r.time()) == 2 and r.dbsize() > 500 and redis.Redis(host="127.0.0.1", port=port).randomkey()
    ), "TIME, DBSIZE, RANDOMKEY"
    r.pexpire("k", 50)
    r2 = redis.Redis(host="127.0.0.1", port=port, decode_responses=True)
    wait_until(lambda: not r2.exists("k"), "a key expires in an idle cluster", 5)
    assert r.pttl("k") == -2, "PTTL of an expired key"
    r.flushdb()


@pytest.mark.main_use
def test_a_node_that_stops_replies_to_every_performed_command(cluster):
    name, other = "a", "b"
    acknowledged = []

    def count():
        client = Client(cluster.resp[name], PATIENCE)
        try:
            while True:
                client("INCR", "counted")
                acknowledged.append(1)
        except OSError:  # The node has stopped.
            client.close()

    for clients in (1, 40, 40):
        before = len(acknowledged)
        threads = [threading.Thread(target=count) for _ in range(clients)]
        for each in threads:
            each.start()
        wait_until(lambda: len(acknowledged) > before + 10 * clients, "the clients make progress", PATIENCE)
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name
        for each in threads:
            each.join()
        counted = int(Client(cluster.resp[other], PATIENCE)("GET", "counted"))
        assert counted == len(acknowledged), "%d increments were performed, but %d clients received %d replies" % (
            counted,
            clients,
            len(acknowledged),
        )
        cluster.start(name)
        cluster.wait_for_service([name])


def test_hiredis_works(port):
    run(os.path.join(BIN, "hiredis-client"), str(port))
