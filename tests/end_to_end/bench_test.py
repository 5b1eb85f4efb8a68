"""Runs synod-bench against real nodes, and against fake servers that stall, return errors or violate the protocol."""

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time

import pytest

from cluster import BIN, free_ports


def bench(*options, expect=0):
    done = subprocess.run([os.path.join(BIN, "synod-bench"), "--quiet", *options], capture_output=True, text=True, timeout=60)
    assert done.returncode == expect, "synod-bench exited with %s: %s" % (done.returncode, done.stderr)
    return done


def measured(*options, expect=0):
    return json.loads(bench("--json", *options, expect=expect).stdout)


class Server:
    """A fake server for SET commands. `answer(n)` returns the reply to the nth command, or None to close the connection."""

    def __init__(self, answer):
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.answer = answer
        self.count = 0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            connection, _ = self.socket.accept()
            threading.Thread(target=self.serve, args=(connection,), daemon=True).start()

    def serve(self, connection):
        try:
            file = connection.makefile("rb")
            while file.readline():
                for _ in range(3):
                    file.readline()
                    file.readline()
                self.count += 1
                reply = self.answer(self.count)
                if reply is None:
                    connection.close()
                    file.close()
                    return
                connection.sendall(reply)
        except OSError:
            pass


@pytest.mark.main_use
def test_the_requested_commands_are_sent(cluster):
    keys_before = cluster.client("a")("DBSIZE")
    result = measured(
        "--target=127.0.0.1:%d" % cluster.resp["a"],
        "--requests=3000",
        "--warm-up=0",
        "--clients=7",
        "--pipeline=5",
        "--reads=30",
        "--keys=100",
        "--fill",
        "--value-bytes=10-2000",
    )
    assert result["answered"] == 3000, result
    assert result["writes"]["count"] + result["reads"]["count"] == 3000 and result["errors"] == {}, result
    assert 0 < result["writes"]["p50"] <= result["writes"]["p99"] <= result["writes"]["max"], result
    assert cluster.client("b")("DBSIZE") == keys_before + 100, "not every key was filled"


def test_several_targets_share_the_connections(cluster):
    targets = ["--target=127.0.0.1:%d" % cluster.resp[name] for name in "abc"]
    result = measured(*targets, "--clients=6", "--requests=300", "--warm-up=0", "--rate=300")
    assert result["answered"] == 300 and result["errors"] == {}, result
    for name in "abc":
        served = int(re.search(rb"total_commands_processed:(\d+)", cluster.client(name)("INFO", "stats")).group(1))
        assert served > 30, "node %s served %d commands" % (name, served)


def test_tables_and_histograms_are_written(cluster):
    with tempfile.TemporaryDirectory() as directory:
        file = os.path.join(directory, "found")
        text = bench("--target=127.0.0.1:%d" % cluster.resp["a"], "--requests=200", "--warm-up=0", "--histogram=" + file).stdout
        assert "commands a second" in text and "p99.9" in text and "writes" in text, text
        lines = open(file + ".writes.hgrm").read().splitlines()
        assert lines[0].split() == ["Value", "Percentile", "TotalCount", "1/(1-Percentile)"], lines[0]
        last = [line for line in lines if line and not line.startswith("#")][-1].split()
        assert last[1] == "1.000000000000" and last[2] == "200" and last[3] == "inf", last
        assert not os.path.exists(file + ".reads.hgrm"), "a histogram of reads was written although there were none"


def test_a_fixed_rate_avoids_coordinated_omission():
    def answer(number):
        if number == 100:
            time.sleep(1)
        return b"+OK\r\n"

    result = measured("--target=127.0.0.1:%d" % Server(answer).port, "--clients=1", "--rate=200", "--seconds=3", "--warm-up=0")
    # Latency counts from the scheduled send time. 200 of 600 commands fall into the pause; half of those wait over 500 ms.
    assert result["writes"]["count"] + result["not_sent"] > 500, result
    assert result["writes"]["p90"] > 500 and result["writes"]["count"] >= 599, result
    closed = measured("--target=127.0.0.1:%d" % Server(answer).port, "--clients=1", "--requests=600", "--warm-up=0")
    assert closed["writes"]["p99"] < 500 < closed["writes"]["max"], closed


def test_a_pipeline_is_complete_only_with_the_reply_to_its_wait():
    server = Server(lambda n: b"+OK\r\n" if n % 5 else b":1\r\n" if n > 5 else b"-UNBLOCKED\r\n")
    result = measured(
        "--target=127.0.0.1:%d" % server.port, "--clients=1", "--pipeline=4", "--wait", "--requests=40", "--warm-up=0"
    )
    assert (server.count, result["writes"]["count"], result["errors"]) == (50, 36, {"UNBLOCKED": 4}), result


def test_errors_and_losses_are_counted():
    result = measured(
        "--target=127.0.0.1:%d" % Server(lambda n: b"-BUSY try later\r\n" if n % 2 else b"+OK\r\n").port,
        "--clients=1",
        "--requests=100",
        "--warm-up=0",
    )
    assert result["errors"] == {"BUSY": 50} and result["writes"]["count"] == 50 and result["failed"]["count"] == 50, result
    result = measured(
        "--target=127.0.0.1:%d" % Server(lambda n: None if n % 50 == 0 else b"+OK\r\n").port,
        "--clients=1",
        "--seconds=2",
        "--warm-up=0",
    )
    assert result["lost_connections"] > 2 and result["errors"].get("(connection lost)", 0) > 2, result


def test_unanswered_commands_are_counted():
    never = threading.Event()

    def answer(number):
        if number > 500:
            never.wait()
        return b"+OK\r\n"

    result = measured("--target=127.0.0.1:%d" % Server(answer).port, "--clients=10", "--rate=500", "--seconds=2", "--warm-up=0")
    assert result["errors"].get("(not answered)", 0) == 10 and result["writes"]["max"] > 9000, result
    assert result["answered"] + result["not_sent"] > 900, result
    # Half of the commands were answered. The others, mostly unsent, count as waiting until the end of the run.
    assert result["writes"]["count"] >= 999 and result["writes"]["p90"] > 700 and not result["interrupted"], result


def test_an_interruption_is_reported():
    running = threading.Event()

    def answer(number):
        if number > 10:  # synod-bench has read the earlier replies by now.
            running.set()
        return b"+OK\r\n"

    busy = subprocess.Popen(
        [
            os.path.join(BIN, "synod-bench"),
            "--target=127.0.0.1:%d" % Server(answer).port,
            "--seconds=60",
            "--json",
            "--warm-up=0",
            "--clients=1",
        ],
        stdout=subprocess.PIPE,
        text=True,
    )
    assert running.wait(30), "synod-bench sends no commands"
    busy.send_signal(signal.SIGINT)
    result = json.loads(busy.communicate()[0])
    assert busy.returncode == 0 and result["interrupted"] and result["seconds"] < 30 and result["answered"] > 0, result


def test_bad_replies_are_handled():
    result = measured(
        "--target=127.0.0.1:%d" % Server(lambda n: b"-\xff\xfe\x1b[31m bad\r\n").port,
        "--requests=5",
        "--clients=1",
        "--warm-up=0",
        expect=1,
    )
    assert result["errors"] == {"???[31m": 5} and result["answered"] == 0, result
    closing = "--target=127.0.0.1:%d" % Server(lambda n: None).port
    error = bench(closing, "--fill", "--keys=5", expect=1).stderr
    assert "lost with writes in flight" in error, error
    error = bench("--target=127.0.0.1:%d" % Server(lambda n: b"-OOM no room\r\n").port, "--fill", "--keys=5", expect=1).stderr
    assert "a key was not written: OOM no room" in error, error
    bench(closing, "--rate=2000", "--pipeline=50", "--seconds=1", expect=1)  # Writes to closed connections.


def test_bad_options_and_servers_are_reported():
    def fails_with(text, *options, status=2):
        error = bench(*options, expect=status).stderr
        assert text in error, error

    port = free_ports(1)[0]
    fails_with("connection refused", "--target=127.0.0.1:%d" % port, status=1)
    fails_with("is not HOST:PORT", "--target=nowhere")
    fails_with("--value-bytes=9-3", "--value-bytes=9-3")
    fails_with("--distribution=normal", "--distribution=normal")
    fails_with("--distribution=zipfian:1.5", "--distribution=zipfian:1.5")
    fails_with("--clients", "--clients=0")
    for target in ("127.0.0.1:0", "127.0.0.1:72091", "[::1:6379", ":6379", "[]:6379"):
        fails_with("is not HOST:PORT", "--target=" + target)
    fails_with("must be finite numbers", "--rate=nan")
    fails_with("may be in flight", "--clients=100", "--pipeline=100", "--value-bytes=8000000")
    fails_with("is not a directory", "--histogram=/nowhere/file")
    fails_with(
        "not the Redis protocol",
        "--target=127.0.0.1:%d" % Server(lambda n: b"HTTP/1.1 400 Bad Request\r\n").port,
        "--requests=5",
        status=1,
    )
