"""Shared by the Python drivers: the URLs of the nodes, checks, and a record of the jobs that workers have run."""

import os
import pathlib
import time

URL = "redis://:" + os.environ["PASSWORD"] + "@127.0.0.1:%s/0"
PRODUCER = URL % os.environ["PRODUCER_PORT"]
CONSUMERS = [URL % port for port in os.environ["CONSUMER_PORTS"].split(",")]
PATIENCE = 60  # seconds
BULK, HISTORY = 10_000, 100_000  # jobs in a bulk call, and in a call that cleans up
RUNS = pathlib.Path("runs")


def check(condition, claim):
    if not condition:
        raise AssertionError("expected: " + claim)


def check_equal(found, expected):
    check(found == expected, "%r, found: %r" % (expected, found))


def wait_until(holds, what):
    deadline = time.monotonic() + PATIENCE
    while not holds():
        check(time.monotonic() < deadline, "%s, within %d s" % (what, PATIENCE))
        time.sleep(0.05)


def record_run(job):
    """Records that a worker has run this job. Returns how often that has happened."""
    with RUNS.open("a") as file:
        file.write("%s\n" % job)
    return RUNS.read_text().split().count(str(job))


def check_runs(*expected):
    check_equal(sorted(RUNS.read_text().split()), sorted(map(str, expected)))
