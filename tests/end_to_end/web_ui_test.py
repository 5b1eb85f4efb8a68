"""The controls and the limits of synod-dev's web UI, without a browser."""

import itertools
import json
import os
import random
import socket
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

import pytest

from cluster import BIN, Client, Load, ReplyError, free_ports


class Page:
    """A process of synod-dev, and a client of its web UI."""

    def __init__(self):
        self.http, *ports = free_ports(4)
        self.resp = dict(zip("abc", ports))
        self.process = subprocess.Popen(
            [os.path.join(BIN, "synod-dev"), "--resp-port=%d" % ports[0], "--log-level=warn"], stdout=subprocess.PIPE, text=True
        )
        assert any(
            "http://127.0.0.1:%d\n" % self.http in line for line in self.process.stdout
        ), "synod-dev prints the address of the web UI"
        self.token, self.position = "", 0
        self.token = self.request("about")["token"]

    def request(self, path, method="GET", **parameters):
        address = "http://127.0.0.1:%d/data/%s?%s" % (
            self.http,
            path,
            urllib.parse.urlencode(parameters, quote_via=urllib.parse.quote),
        )
        request = urllib.request.Request(address, method=method, headers={"Synod-Token": self.token})
        try:
            with urllib.request.urlopen(request, timeout=30) as response:
                return json.load(response)
        except urllib.error.HTTPError as refusal:
            return refusal.code

    def wait_for_record(self, what, holds):
        """Reads frames, from where the last call has stopped."""
        deadline = time.monotonic() + 60
        while True:
            result = self.request("frames", **{"from": self.position})
            self.position = result["next"]
            if any(map(holds, result["frames"])):
                return
            assert time.monotonic() < deadline, "no frame shows that " + what
            time.sleep(0.05)

    def switch(self, action, node):
        assert self.request("act", "POST", action=action, node=node) == {}, "the action is accepted"
        self.wait_for_record(
            "node %s %ss" % (node, action), lambda frame: (frame["kind"], frame.get("node")) == ("node %ss" % action, node)
        )


@pytest.fixture
def page():
    return Page()


@pytest.mark.main_use
def test_writes_survive_stops_and_starts(page):
    counts, load, rng = {"acknowledged": 0, "unknown": 0}, Load(), random.Random(1)

    def write():
        while not load.stopping.is_set():
            try:
                client = Client(page.resp[rng.choice("abc")], 30)
            except OSError:
                continue
            try:
                for _ in range(50):
                    client("INCR", "n")
                    counts["acknowledged"] += 1
            except (OSError, ReplyError):
                counts["unknown"] += 1

    load.run(write)
    for stopped in ["a", "b", "c", "ab", "cba", "c"]:
        before = counts["acknowledged"]
        page.wait_for_record("writes are acknowledged", lambda _: counts["acknowledged"] > before)
        for action in "stop", "start":
            for node in stopped:
                page.switch(action, node)
    before = counts["acknowledged"]
    page.wait_for_record("writes are acknowledged", lambda _: counts["acknowledged"] > before)
    load.stop()
    for action in 3 * ["stop", "start"]:  # They must run in order.
        page.request("act", "POST", action=action, node="c")
    starts = itertools.count(1)
    page.wait_for_record("node c starts three times", lambda frame: frame["kind"] == "node starts" and next(starts) == 3)
    page.request("act", "POST", action="send", node="c", argument="PING")  # The command waits for the end of that start.
    page.wait_for_record("the node has started", lambda frame: (frame["kind"], frame.get("text")) == ("client receives", "PONG"))
    for port in page.resp.values():
        assert 0 <= int(Client(port, 30).retry("GET", "n")) - counts["acknowledged"] <= counts["unknown"], (
            "a write is lost: %s" % counts
        )


def test_a_failed_start_is_reported(page):
    page.switch("stop", "b")
    with socket.socket() as intruder:
        intruder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        page.request("act", "POST", action="send", node="b", argument="PING")
        page.wait_for_record("the node has stopped", lambda frame: "connection refused" in frame.get("text", ""))
        intruder.bind(("127.0.0.1", page.resp["b"]))
        intruder.listen()
        page.request("act", "POST", action="start", node="b")
        page.wait_for_record("the port is busy", lambda frame: frame["kind"] == "failure" and "cannot listen" in frame["text"])
    page.switch("start", "b")


@pytest.mark.main_use
def test_bad_requests_change_nothing(page):
    Client(page.resp["a"], 30).retry("SET", "n", 1)
    for method, parameters, status in [
        ("GET", dict(action="stop", node="a"), 404),
        ("POST", dict(action="stop", node="z"), 400),
        ("POST", dict(action="send", node="a", argument="GET a\r\nFLUSHALL"), 400),
    ]:
        assert page.request("act", method, **parameters) == status, "%s %s" % (method, parameters)
    assert [page.request("slot", number=number) for number in ("0", "x", "9" * 30)] == [400] * 3, "wrong slots"
    assert Client(page.resp["a"], 30)("EXISTS", "n") == 1, "node a runs, and has its data"


def start_viewer_that_reads_nothing(page):
    viewer = socket.socket()
    viewer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    viewer.connect(("127.0.0.1", page.http))
    viewer.sendall(90 * (b"GET /data/frames HTTP/1.1\r\nHost: localhost\r\nSynod-Token: %s\r\n\r\n" % page.token.encode()))
    return viewer


def is_disconnected(viewer):
    try:
        viewer.send(b"\r\n")
        return False
    except OSError:
        return True


@pytest.mark.long
def test_a_viewer_that_reads_nothing_blocks_no_other_viewer_and_is_disconnected(page):
    client = Client(page.resp["a"], 30)
    for _ in range(300):  # The frames must exceed the socket's buffers.
        client.retry("SET", "k", "v")
    idle = start_viewer_that_reads_nothing(page)
    page.switch("stop", "b")
    page.switch("start", "b")
    assert client.retry("GET", "k") == b"v", "node a serves"
    page.wait_for_record("the viewer is disconnected", lambda _: is_disconnected(idle))


@pytest.mark.main_use
def test_synod_dev_stops_cleanly_while_a_node_is_stopped(page):
    page.switch("stop", "a")
    page.process.terminate()
    assert page.process.wait(30) == 0
