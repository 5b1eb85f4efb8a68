"""The controls and the limits of synod-dev's page, without a browser."""

import itertools
import json
import os
import random
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

from cluster import BIN, Client, ReplyError, free_ports

HTTP, *RESP = free_ports(4)
PORTS = dict(zip("abc", RESP))


def request(path, method="GET", **parameters):
    address = "http://127.0.0.1:%d/data/%s?%s" % (HTTP, path, urllib.parse.urlencode(parameters, quote_via=urllib.parse.quote))
    try:
        with urllib.request.urlopen(urllib.request.Request(address, method=method, headers={"Synod-Token": token}), timeout=30) as response:
            return json.load(response)
    except urllib.error.HTTPError as refusal:
        return refusal.code


def wait_for_record(what, holds):
    """Reads records, from where the last call has stopped."""
    global position
    deadline = time.monotonic() + 60
    while True:
        result = request("records", **{"from": position})
        position = result["next"]
        if any(map(holds, result["records"])):
            return
        assert time.monotonic() < deadline, "no record shows that " + what
        time.sleep(0.02)


def switch(action, node):
    assert request("act", "POST", action=action, node=node) == {}, "the action is accepted"
    wait_for_record("node %s %ss" % (node, action), lambda record: (record["kind"], record.get("node")) == ("node %ss" % action, node))


def writes_survive_stops_and_starts():
    counts, is_done = {"acknowledged": 0, "unknown": 0}, threading.Event()

    def write():
        while not is_done.is_set():
            try:
                client = Client(random.choice(RESP), 30)
            except OSError:
                continue
            try:
                for _ in range(50):
                    client("INCR", "n")
                    counts["acknowledged"] += 1
            except (OSError, ReplyError):
                counts["unknown"] += 1

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    for stopped in ["a", "b", "c", "ab", "cba", "c"]:
        before = counts["acknowledged"]
        wait_for_record("writes are acknowledged", lambda _: counts["acknowledged"] > before)
        for action in "stop", "start":
            for node in stopped:
                switch(action, node)
    before = counts["acknowledged"]
    wait_for_record("writes are acknowledged", lambda _: counts["acknowledged"] > before)
    is_done.set()
    writer.join()
    for action in 3 * ["stop", "start"]:  # They must run in order.
        request("act", "POST", action=action, node="c")
    starts = itertools.count(1)
    wait_for_record("node c starts three times", lambda record: record["kind"] == "node starts" and next(starts) == 3)
    request("act", "POST", action="send", node="c", argument="PING")  # The command waits for the end of that start.
    wait_for_record("the node has started", lambda record: record.get("text") == "client: PING returns PONG")
    for port in RESP:
        assert 0 <= int(Client(port, 30)("GET", "n")) - counts["acknowledged"] <= counts["unknown"], "a write is lost: %s" % counts


def failed_start_is_reported():
    switch("stop", "b")
    with socket.socket() as intruder:
        intruder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        request("act", "POST", action="send", node="b", argument="PING")
        wait_for_record("the node has stopped", lambda record: "connection refused" in record.get("text", ""))
        intruder.bind(("127.0.0.1", PORTS["b"]))
        intruder.listen()
        request("act", "POST", action="start", node="b")
        wait_for_record("the port is busy", lambda record: record["kind"] == "failure" and "cannot listen" in record["text"])
    switch("start", "b")


def bad_requests_change_nothing():
    for method, parameters, status in [("GET", dict(action="stop", node="a"), 404), ("POST", dict(action="stop", node="z"), 400),
                                       ("POST", dict(action="send", node="a", argument="GET a\r\nFLUSHALL"), 400)]:
        assert request("act", method, **parameters) == status, "%s %s" % (method, parameters)
    assert [request("slot", number=number) for number in ("0", "x", "9" * 30)] == [400] * 3, "wrong slots"
    assert Client(PORTS["a"], 30)("EXISTS", "n") == 1, "node a runs, and has its data"


def start_viewer_that_reads_nothing():
    viewer = socket.socket()
    viewer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    viewer.connect(("127.0.0.1", HTTP))
    viewer.sendall(90 * (b"GET /data/records HTTP/1.1\r\nHost: localhost\r\nSynod-Token: %s\r\n\r\n" % token.encode()))
    return viewer


def is_disconnected(viewer):
    try:
        viewer.send(b"\r\n")
        return False
    except OSError:
        return True


dev = subprocess.Popen([os.path.join(BIN, "synod-dev"), "--resp-port=%d" % RESP[0], "--log-level=warn"], stdout=subprocess.PIPE, text=True)
try:
    assert any("http://127.0.0.1:%d\n" % HTTP in line for line in dev.stdout), "synod-dev prints the address of the page"
    token, position = "", 0
    token = request("about")["token"]
    writes_survive_stops_and_starts()
    idle = start_viewer_that_reads_nothing()
    failed_start_is_reported()
    bad_requests_change_nothing()
    wait_for_record("the viewer that reads nothing is disconnected", lambda _: is_disconnected(idle))
    switch("stop", "a")
    dev.terminate()
    assert dev.wait(30) == 0, "synod-dev stops cleanly while a node is stopped"
finally:
    dev.kill()
print("dev_page: the controls work, and lose no write")
