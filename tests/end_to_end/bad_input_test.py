"""Bad options, files, disks and client input cause a clear error, and never a crash, a hang or data loss."""

import contextlib
import os
import pty
import random
import re
import select
import shutil
import socket
import struct
import subprocess
import tempfile
import time
import tty

import pytest

from cluster import BIN, CONFIG, LONG_TIMEOUT, Client, Cluster, ReplyError, free_ports, wait_until

pytestmark = pytest.mark.sanitized


def run(*args, program="synod-node", environment=None):
    done = subprocess.run(
        [os.path.join(BIN, program), *args],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        timeout=30,
        env={**os.environ, **(environment or {})},
    )
    return done.returncode, done.stdout, done.stderr


def refused(status, text, *args, program="synod-node", environment=None):
    code, out, err = run(*args, program=program, environment=environment)
    assert code == status, "%s: exit status %d, expected %d: %s" % (args, code, status, err)
    assert text in err, "%s: expected '%s' in: %s" % (args, text, err)
    assert "ready" not in out, "the node printed `ready` despite the error"


def options(cluster, node="a", config=None, data=None):
    return ["--config-file=" + (config or cluster.config), "--node=" + node, "--data-dir=" + (data or cluster.data(node))]


@pytest.fixture
def cluster(request, serving):
    # On a busy machine, writing the 9 MB value takes longer than the default request-timeout.
    cluster = serving(Cluster(extra=getattr(request, "param", LONG_TIMEOUT + 'unread-timeout = "1s"\n')))
    yield cluster
    for name in list(cluster.processes):  # The sanitizers report leaks at the exit.
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly:\n%s" % (name, open(cluster.log(name)).read()[-4000:])


@pytest.mark.main_use
def test_bad_options_are_refused():
    conf = os.path.join(CONFIG, "clusters/three-nodes.conf")
    refused(2, "--config-file is required")
    refused(2, "--nope", "--config-file=" + conf, "--node=a", "--data-dir=/tmp/none", "--nope")
    refused(2, "unknown node 'z'", "--config-file=" + conf, "--node=z", "--data-dir=/tmp/none")
    refused(2, "cannot be read", "--config-file=/none.conf", "--node=a", "--data-dir=/tmp/none")
    refused(
        2, "/dev/zero: cannot be read: expected a regular file", "--config-file=/dev/zero", "--node=a", "--data-dir=/tmp/none"
    )
    refused(2, "--log-level", "--config-file=" + conf, "--node=a", "--data-dir=/tmp/none", "--log-level=loud")
    refused(2, "--nodes", "--nodes=0", program="synod-dev")
    refused(2, "subcommand", "--config-file=" + conf, program="synod-ctl")
    refused(2, "no command 'frobnicate'", "--config-file=" + conf, "frobnicate", program="synod-ctl")
    refused(1, "cannot create a temporary directory", program="synod-dev", environment={"TMPDIR": "/none"})
    for program in ("synod-node", "synod-dev", "synod-ctl"):
        code, out, _ = run("--help", program=program)
        assert code == 0 and program in out, "%s --help" % program
        assert program != "synod-node" or all("\n  %s = " % key in out for key in ("address", "resp", "sentinel")), out
        code, out, _ = run("--version", program=program)
        assert code == 0 and out[0].isdigit(), "%s --version" % program


@pytest.mark.main_use
def test_bad_cluster_files_are_refused(cluster):
    valid = open(cluster.config).read()
    path = os.path.join(cluster.dir, "bad.conf")
    for text, expected in [
        ("clustr = 'x'\n" + valid, ":1: unknown key 'clustr'"),
        (valid + "[replica]\nwindow = 'x'\n", "wrong type"),
        (valid.replace('"b"', '"a"', 1), "duplicate"),
        (valid.replace('"acceptor", ', ""), "no majority of acceptors"),
        (valid.replace("127.0.0.1", "10.0.0.1", 1), "secret-file"),
        ("[[[", "bad.conf:1"),
        (valid.replace("127.0.0.1", "127.evil.example.org", 1), "others can reach 127.evil.example.org"),
        (valid.replace('resp = "127.0.0.1', 'resp = "0.0.0.0', 1), ":7: key 'resp': node 'a': others can reach"),
        (valid.replace('resp = "127.0.0.1', 'resp = "elsewhere', 1), ":7: key 'resp': node 'a': others can reach elsewhere"),
        (valid.replace('resp = "127.0.0.1:', 'resp = "elsewhere/', 1), ":7: key 'resp': expected \"HOST:PORT\""),
        (valid.replace(str(cluster.resp["b"]), str(cluster.resp["a"])), "has the resp of node 'a' in line 7"),
    ]:
        with open(path, "w") as f:
            f.write(text)
        refused(2, expected, *options(cluster, config=path))


def content_of(directory):
    """Returns the content of all files below `directory`, by path."""
    paths = [os.path.join(at, name) for at, _, names in os.walk(directory) for name in names]
    return {path: open(path, "rb").read() for path in paths}


def test_a_node_refuses_a_directory_or_port_of_another_node(cluster):
    refused(1, "another process uses this data directory", *options(cluster))

    def changes_nothing():
        before = content_of(cluster.data("a"))
        refused(1, "another process uses this data directory", *options(cluster))
        return content_of(cluster.data("a")) == before

    # Retry, because the running node also writes occasionally.
    wait_until(changes_nothing, "a refused start leaves the directory unchanged", 60)
    cluster.kill("b")
    refused(2, "belongs to node 'b'", *options(cluster, data=cluster.data("b")))
    other = os.path.join(cluster.dir, "other.conf")
    with open(other, "w") as f:
        f.write(open(cluster.config).read().replace('cluster = "test"', 'cluster = "other"'))
    refused(2, "of cluster 'test'", *options(cluster, node="b", config=other))
    for port in (cluster.address["b"], cluster.resp["b"]):
        taken = socket.socket()
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("127.0.0.1", port))
        taken.listen(1)
        before = content_of(cluster.data("b"))
        refused(1, "node b: cannot listen at 127.0.0.1:%d" % port, *options(cluster, node="b"))
        assert content_of(cluster.data("b")) == before, "the node changed its data directory before it noticed the port conflict"
        taken.close()
    refused(1, "/proc/none", *options(cluster, node="b", data="/proc/none"))
    cluster.start("b")


def test_a_node_does_not_modify_a_foreign_directory(cluster):
    foreign = os.path.join(cluster.dir, "photos")
    os.mkdir(foreign)
    with open(os.path.join(foreign, "photo.jpg"), "w"):
        pass
    refused(2, "not a data directory", *options(cluster, data=foreign))
    with open(os.path.join(foreign, "identity"), "w") as f:
        f.write("John Doe")
    refused(2, "identity: is damaged", *options(cluster, data=foreign))
    assert sorted(os.listdir(foreign)) == ["identity", "photo.jpg"], "the refused directory was modified: %s" % os.listdir(
        foreign
    )


def test_with_port_zero_a_program_prints_the_port_that_it_has_chosen():
    first = free_ports(3)
    with tempfile.TemporaryDirectory() as scratch:
        config = os.path.join(scratch, "cluster.conf")
        with open(config, "w") as f:
            f.write(
                'cluster = "one"\nauto-bootstrap = true\n[[node]]\nname = "a"\naddress = "127.0.0.1:%d"\nresp = "localhost:0"\n'
                % first[0]
            )
            f.write('roles = ["replica", "leader", "acceptor", "gateway"]\n')
        for program, extra, pattern in (
            ("synod-node", ["--node=a"], r"ready node=a resp=127\.0\.0\.1:(\d+)\n"),
            ("synod-dev", [], r"redis-cli -h 127\.0\.0\.1 -p (\d+) set greeting hello\n"),
        ):
            args = [os.path.join(BIN, program), "--config-file=" + config, "--data-dir=" + os.path.join(scratch, program), *extra]
            process = subprocess.Popen(args, stdout=subprocess.PIPE, text=True)
            try:
                found = None
                while not found:
                    line = process.stdout.readline()
                    assert line, "%s does not print its port" % program
                    found = re.search(pattern, line)
                assert Client(int(found.group(1)))("PING") == "PONG", "%s must listen on the printed port" % program
            finally:
                process.terminate()
                assert process.wait(10) == 0, "%s did not stop cleanly" % program


def test_stopping_synod_dev_during_startup_produces_no_error():
    port = free_ports(3)[0]
    for milliseconds in range(0, 400, 40):
        dev = subprocess.Popen(
            [os.path.join(BIN, "synod-dev"), "--resp-port=%d" % port],
            stderr=subprocess.PIPE,
            text=True,
            stdout=subprocess.DEVNULL,
        )
        time.sleep(0.03 + milliseconds / 1000)  # Until the program has blocked signals, SIGTERM kills it (status -15).
        dev.terminate()  # Not SIGINT, which the test's environment may ignore.
        output = dev.communicate(timeout=30)[1]
        assert dev.returncode in (0, -15) and "error" not in output, "stopped after %d ms with status %d: %s" % (
            milliseconds,
            dev.returncode,
            output,
        )


def append_torn_record(log):
    """Appends a record header without its content. Tearing the last record would destroy one that other nodes know to be durable."""
    header = struct.Struct("<QQQII32x")  # actors/role/records/record.hpp
    with open(log, "r+b") as f:
        content, offset, last = f.read(), 0, 0
        while header.unpack_from(content, offset)[1] == last + 1:
            _, last, durable, words, kind = header.unpack_from(content, offset)
            offset += header.size + 8 * words
        f.seek(offset)
        f.write(header.pack(1, last + 1, durable, words, kind))


def write_keys(cluster):
    c = cluster.client("a")
    for i in range(300):
        c("SET", "k%d" % i, "x" * 200)


@pytest.mark.parametrize("cluster", [""], ids=["default-timeouts"], indirect=True)
def test_a_torn_tail_is_cut(cluster):
    write_keys(cluster)
    cluster.kill("c")
    log = os.path.join(cluster.data("c"), "acceptor", "000000000001.log")
    append_torn_record(log)
    cluster.start("c")
    cluster.wait_for_service("c")
    lines = open(cluster.log("c")).read()
    assert "cut " in lines, "the torn tail was not logged"
    assert re.match(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}[+-]\d\d:\d\d [A-Z] c: ", lines), (
        "a log line must start with a timestamp: %s" % lines[:100]
    )
    assert cluster.client("c")("GET", "k299") == b"x" * 200, "the torn tail lost an acknowledged write"


@pytest.mark.parametrize("cluster", [""], ids=["default-timeouts"], indirect=True)
def test_a_node_that_cannot_write_exits_and_loses_nothing(cluster):
    """A file size limit makes writes fail as a full disk does."""
    write_keys(cluster)
    cluster.terminate("c")
    args = " ".join(options(cluster, node="c"))
    done = subprocess.run(
        ["bash", "-c", "ulimit -f 1000; exec %s %s" % (cluster.program, args)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        timeout=60,
    )
    assert done.returncode != 0 and "cannot write" in done.stderr, "a full disk: %s %s" % (done.returncode, done.stderr)
    cluster.start("c")
    cluster.wait_for_service("c")
    assert cluster.client("c")("GET", "k299") == b"x" * 200, "the full disk lost an acknowledged write"


def raw(port, data, expected, closes, limit=30.0):
    """Sends bytes and returns (reply, closed). Reads until the server closes the connection, or pauses after `expected`."""
    s = socket.create_connection(("127.0.0.1", port), timeout=limit)
    got = b""
    try:
        s.sendall(data)
        while True:
            s.settimeout(0.3 if expected in got and not closes else limit)
            more = s.recv(65536)
            if not more:
                return got, True
            got += more
    except socket.timeout:
        return got, False
    except OSError:
        return got, True
    finally:
        s.close()


def test_bad_bytes_from_a_client_get_an_error_and_harm_no_other_client(cluster):
    port = cluster.resp["a"]
    for data, expected, closes in [
        (b"*1\r\n$-5\r\n", b"-ERR Protocol error: invalid bulk length", True),
        (b"*1\r\n$99999999999\r\n", b"-ERR Protocol error: invalid bulk length", True),
        (b"*2147483648\r\n", b"-ERR Protocol error: invalid multibulk length", True),
        (b"*1\r\nx\r\n", b"-ERR Protocol error: expected '$', got 'x'", True),
        (b"x" * 70000, b"-ERR Protocol error: too big inline request", True),
        (b"*1\r\n$3\r\nGET\r\n", b"-ERR wrong number of arguments for 'get' command", False),
        (b"*2\r\n$4\r\nNOPE\r\n$1\r\na\r\n", b"-ERR unknown command 'NOPE', with args beginning with: 'a'", False),
        (b"PING\r\n", b"+PONG", False),
        (b'SET inline "a b"\r\nGET inline\r\n', b"+OK\r\n$3\r\na b\r\n", False),
        (b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000000\r\n" + b"x" * 9000000 + b"\r\nPING\r\n", b"-ERR string exceeds maximum", False),
        (b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$34000000\r\n" + b"x" * 34000000 + b"\r\nPING\r\n", b"larger than the limit", False),
    ]:
        got, closed = raw(port, data, expected, closes)
        assert expected in got, "%r: got %r" % (data[:60], got[:200])
        assert closed == closes, "%r: closed %s" % (data[:60], closed)
    assert got.endswith(b"+PONG\r\n"), "the connection must survive an oversized command"
    half = socket.create_connection(("127.0.0.1", port))
    half.sendall(b"*3\r\n$3\r\nSET\r\n$4\r\nha")
    c = cluster.client("a")
    rng = random.Random(7)
    for _ in range(300):
        data = bytes(rng.choice(b"*$:+-0123456789\r\n\"' abGETSET\0\xff") for _ in range(rng.randint(1, 200)))
        s = socket.create_connection(("127.0.0.1", port))
        s.sendall(data)
        s.close()
    key = bytes(range(256))
    c("SET", key, "binary")
    assert c("GET", key) == b"binary", "binary keys"
    half.sendall(b"lf\r\n$1\r\nv\r\n")
    assert half.recv(100) == b"+OK\r\n", "half a command, silence, then the rest"


def test_a_client_that_reads_no_replies_uses_bounded_memory(cluster):
    # The address sanitizer would keep up to 256 MiB of freed memory, which would count here.
    cluster.environment["a"] = {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=16"}
    cluster.kill("a")
    cluster.start("a")
    cluster.wait_for_service()
    port, c = cluster.resp["a"], cluster.client("a")
    c("SET", "inline", "a b")
    c("SET", "large", "x" * 1000000)
    before = cluster.resident_bytes("a")
    greedy = socket.create_connection(("127.0.0.1", port))
    greedy.settimeout(1)
    try:
        for _ in range(3000):
            greedy.sendall(b"GET large\r\n" * 10)
    except OSError:
        pass
    c("PING")
    time.sleep(0.5)
    grown = cluster.resident_bytes("a") - before
    assert grown < 400 << 20, "a client that does not read cost %d MiB" % (grown >> 20)
    greedy.close()
    # If such a client keeps sending, it is disconnected.
    flood = socket.create_connection(("127.0.0.1", port), timeout=30)
    try:
        while True:
            flood.sendall(b"GET large\r\n" * 100000)
    except (ConnectionError, socket.timeout) as ended:
        assert not isinstance(ended, socket.timeout), "a client that writes and does not read is blocked for ever"
    flood.close()
    wait_until(
        lambda: "disconnected a client that read no replies within unread-timeout" in open(cluster.log("a")).read(),
        "the reason is logged",
    )
    assert c("GET", "inline") == b"a b", "other clients must still be served"


@contextlib.contextmanager
def cluster_with_open_files(count, **how):
    """Runs a cluster whose nodes may open at most `count` files."""
    with tempfile.TemporaryDirectory() as scratch:
        program = os.path.join(scratch, "synod-node")
        with open(program, "w") as f:
            f.write('#!/bin/sh\nulimit -n %d\nexec %s "$@"\n' % (count, os.path.join(BIN, "synod-node")))
        os.chmod(program, 0o755)
        with Cluster(program=program, **how) as cluster:
            cluster.wait_for_service()
            yield cluster


def test_many_log_segments_need_few_descriptors():
    """The number of open files does not grow with the number of log segments, neither during writes nor during recovery."""
    with cluster_with_open_files(100, extra='[acceptor]\nsegment-size = "64KiB"\ncache-size = 0\n') as cluster:
        c = cluster.client("a")
        for i in range(160):
            assert c("SET", "k%d" % i, "%d" % i * 10000) == "OK", "a write failed"
        c.close()
        segments = [n for n in os.listdir(os.path.join(cluster.data("a"), "acceptor")) if n.endswith(".log")]
        assert len(segments) > 50, "too few segments for this test: %d" % len(segments)
        used = {name: os.listdir("/proc/%d/fd" % cluster.processes[name].pid) for name in "abc"}
        assert all(len(x) < 50 for x in used.values()), "descriptors in use: %s" % {n: len(x) for n, x in used.items()}
        for name in "abc":
            assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name
        cluster.start("a", "b", "c")
        cluster.wait_for_service()
        for name in "abc":
            assert cluster.client(name)("GET", "k159") == b"159" * 10000, "node %s did not recover its data" % name


def test_with_any_limit_on_descriptors_a_node_starts_or_reports_the_reason():
    with tempfile.TemporaryDirectory() as scratch, Cluster() as cluster:
        cluster.kill("a")
        refusals = 0
        for count in range(3, 60):
            args = ["prlimit", "--nofile=%d" % count, cluster.program, *options(cluster, data=os.path.join(scratch, str(count)))]
            process = subprocess.Popen(args, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            started = process.stdout.readline().startswith("ready")
            if started:
                process.terminate()
            _, err = process.communicate(timeout=20)
            refusals += not started
            assert process.returncode == 0 if started else process.returncode in (1, 127), "%d descriptors: status %d: %s" % (
                count,
                process.returncode,
                err,
            )
            assert (
                started or "oo many open files" in err or "open files is too low" in err or process.returncode == 127
            ), "%d descriptors: the error lacks the reason: %s" % (count, err)
        assert 0 < refusals < 57, "some starts must fail and some succeed: %d failed" % refusals


def test_excess_clients_do_not_lock_out_other_nodes():
    """With far more connections than descriptors, excess clients get an error and other nodes can still connect."""
    with cluster_with_open_files(64) as cluster:
        wait_until(lambda: cluster.logged("a", "connected with node b"), "the first connection")
        cluster.kill("b")
        held = [
            socket.create_connection(("127.0.0.1", port), timeout=20)
            for port in (cluster.resp["a"], cluster.address["a"])
            for _ in range(100)
        ]
        deadline = time.monotonic() + 20
        while len(refused_ones := select.select(held[:100], [], [], 1)[0]) <= 50:
            assert time.monotonic() < deadline, "%d clients of 100 are refused" % len(refused_ones)
            time.sleep(0.05)
        replies = [s.recv(100) for s in refused_ones]
        assert all(b"max number of clients" in x for x in replies), "refused clients must receive the reason: %s" % replies
        cluster.start("b")
        cluster.wait_for_service("b")
        b = cluster.client("b", timeout=30)
        for i in range(100):
            assert b("SET", "k%d" % i, "v") == "OK", "a write failed while node a was flooded"
        wait_until(lambda: open(cluster.log("a")).read().count("connected with node b") >= 2, "connected with node b again")
        for s in held:
            s.close()
        assert cluster.terminate("a") == 0, "node a did not stop cleanly"


def test_with_any_limit_on_threads_a_node_starts_or_reports_the_reason():
    if os.getuid() != 0:
        pytest.skip("the limit counts all threads of a user, and only root can switch to an unused user")
    user = 54321
    with tempfile.TemporaryDirectory() as scratch, Cluster() as cluster:
        cluster.kill("a")
        os.chmod(scratch, 0o777)
        os.chmod(cluster.dir, 0o755)
        program = shutil.copy(cluster.program, scratch)  # The other user may have no access to the checkout.
        refusals = 0
        for count in range(1, 24):
            args = [program, *options(cluster, data=os.path.join(scratch, str(count)))]
            process = subprocess.Popen(
                ["setpriv", "--reuid=%d" % user, "--clear-groups", "prlimit", "--nproc=%d" % count, *args],
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            )
            started = process.stdout.readline().startswith("ready")
            if started:
                process.terminate()
            _, err = process.communicate(timeout=20)
            refusals += not started
            assert process.returncode == (0 if started else 1), "%d threads: status %d: %s" % (count, process.returncode, err)
            assert started or (
                "node a: " in err and "cannot create a thread: Resource temporarily unavailable" in err
            ), "%d threads: the error lacks the reason: %s" % (count, err)
        assert 0 < refusals < 23, "some starts must fail and some succeed: %d failed" % refusals


def test_excess_clients_are_refused_and_idle_ones_are_disconnected():
    with Cluster(extra='[gateway]\nmax-clients = 5\nidle-timeout = "3s"\n') as cluster:
        cluster.wait_for_service("a")
        clients = []

        def five_are_served():
            c = cluster.client("a")
            with contextlib.suppress(
                OSError, ReplyError
            ):  # The connection of wait_for_service may still count against max-clients.
                c("PING")
                clients.append(c)
            return len(clients) == 5

        wait_until(five_are_served, "five clients are served")
        full = b"-ERR max number of clients reached\r\n"
        got, closed = raw(cluster.resp["a"], b"", full, closes=True)
        assert got == full and closed, "the sixth client must be refused: %r" % got
        clients[0].sock.settimeout(30)
        assert clients[0].file.read() == b"", "an idle connection must be closed"


def test_nodes_serve_while_their_log_pipe_is_full_and_report_dropped_lines():
    cluster = Cluster()
    pipes = {}
    for name in cluster.layout:
        pipes[name] = os.pipe()
        os.set_blocking(pipes[name][1], False)
        try:
            while True:
                os.write(pipes[name][1], b"x" * 4096)
        except BlockingIOError:
            os.set_blocking(pipes[name][1], True)
        cluster.stderr[name] = pipes[name][1]
    with cluster:
        cluster.wait_for_service()
        cluster.kill("b")
        cluster.wait_for_service(["a", "c"])
        assert b"x" * 65536 == os.read(pipes["a"][0], 65536), "the pipe was not full"
        cluster.start("b")
        cluster.wait_for_service()
        assert b"log lines were dropped" in os.read(pipes["a"][0], 65536), "dropped lines were not reported"
    for each in pipes.values():
        os.close(each[0])
        os.close(each[1])


def test_nodes_serve_while_their_terminal_blocks_in_the_middle_of_a_line():
    cluster = Cluster()
    terminal, side = pty.openpty()
    tty.setraw(side)
    cluster.stderr = {name: side for name in cluster.layout}
    with cluster:
        cluster.wait_for_service()
        os.set_blocking(side, False)
        try:
            while os.write(side, b"x") > 0:
                pass
        except BlockingIOError:
            os.set_blocking(side, True)
        os.read(terminal, 50)
        cluster.kill("b")
        cluster.wait_for_service(["a", "c"])
        cluster.start("b")
        cluster.wait_for_service()
        assert cluster.terminate("c") == 0, "a node with a blocked terminal did not stop cleanly"
    os.close(side)
    os.close(terminal)


def test_a_node_runs_without_standard_descriptors():
    with Cluster() as cluster:
        cluster.wait_for_service()
        cluster.kill("c")
        closed = subprocess.Popen(
            ["bash", "-c", "exec %s %s <&- >&- 2>&-" % (cluster.program, " ".join(options(cluster, node="c")))]
        )
        cluster.wait_for_service(["c"])
        closed.terminate()
        assert closed.wait(10) == 0, "a node without standard descriptors did not stop cleanly"
