"""The soak test's checks detect invalid histories and excessive resource use, and accept correct runs."""

import itertools
import os
import random
import subprocess
import tempfile
import time
from types import SimpleNamespace
from unittest.mock import Mock

import nemesis
import workload
from cluster import Failure, ReplyError
from history import CHECKS, ITEM, KINDS, MAX_IDLE_WINDOWS, History, Window, value_of
from sites import Sites
from structures import Queue
from resources import MIN_SAMPLES, MIB, Sample, Watch, disk_bound

DISKFULL = "DISKFULL the command was not performed: the disks of too many nodes are full (a, b)"
UNKNOWN_OUTCOME = "UNKNOWN no majority has answered"
ITEM_OF_TEST = "c0-1".ljust(ITEM, ".")


def fails(what, *args):
    """Returns the text of the Failure that the call raises, or an empty string."""
    try:
        what(*args)
    except Failure as problem:
        return str(problem)
    return ""


def client(full=0):
    return SimpleNamespace(name="c0", counts=workload.Counts(), cluster=SimpleNamespace(full_disks=lambda node_name: full))


def written_and_read(kind, words, wrote, written, read):
    """Checks a history of a write with the reply `written` and a later read with the reply `read`. Returns the violation, or
    None."""
    window = Window(1)
    key = window.key(kind, 0)
    call = time.monotonic_ns()
    writer = client(full=3)
    workload.Command(writer, window, key, [words, key], wrote).answered(call, written)
    later = time.monotonic_ns()
    workload.Command(client(), window, key, ["GET", key], None).answered(later, read)
    return CHECKS[kind](window.operations[key])


def test_a_refused_write_must_have_no_effect():
    value = value_of("c0-1", 30).encode()
    for kind, words, wrote, stored, reply in (
        ("r", "SET", "c0-1", value, "OK"),
        ("c", "INCR", "c0-1", b"1", 1),
        ("l", "APPEND", ITEM_OF_TEST, ITEM_OF_TEST.encode(), ITEM),
    ):
        refused, unknown = ReplyError(DISKFULL), ReplyError(UNKNOWN_OUTCOME)
        assert written_and_read(kind, words, wrote, refused, None) is None
        assert written_and_read(kind, words, wrote, refused, stored) is not None, "%s was refused but is visible" % words
        assert written_and_read(kind, words, wrote, unknown, None) is None
        assert written_and_read(kind, words, wrote, unknown, stored) is None
        assert written_and_read(kind, words, wrote, reply, stored) is None
        assert written_and_read(kind, words, wrote, reply, None) is not None, "%s was acknowledged but is lost" % words


def test_diskfull_requires_a_full_disk():
    window = Window(1)
    key = window.key("r", 0)
    of = lambda full: workload.Command(client(full), window, key, ["SET", key], "c0-1")
    assert not fails(of(3).answered, 0, ReplyError(DISKFULL))
    assert "no disk is full" in fails(of(0).answered, 0, ReplyError(DISKFULL))
    assert fails(of(3).answered, 0, ReplyError("ERR something else"))
    sites = SimpleNamespace(filled=0, filled_before=0, reported_until=0)
    assert Sites.full_disks(sites, 5) == 0
    sites.filled = 3
    assert Sites.full_disks(sites, 5) == 3
    sites.filled, sites.filled_before, sites.reported_until = 0, 3, 10
    assert Sites.full_disks(sites, 9) == 3 and Sites.full_disks(sites, 10) == 0


def test_damaged_values_are_found():
    good = value_of("c0-1", 30)
    for damaged in (good[:-1], good[:-1] + "y", good.replace("c0-1", "c0-7")):
        assert written_and_read("r", "SET", "c0-1", "OK", damaged.encode()) is not None, damaged


def request_of(kind, window, structure):
    sender = client(full=3)
    sender.rng, sender.fresh_name, structure.MIX = random.Random(1), lambda: "c0-1", {kind: 1}
    return workload.StructureRequest(sender, window, structure)


def test_only_a_pop_without_a_result_explains_a_loss_and_only_an_element_is_progress():
    for reply, passes in (
        (ReplyError(UNKNOWN_OUTCOME), True),
        (ReplyError(workload.RESULT_LOST), True),
        (b"c0-1", True),
        (ReplyError(DISKFULL), False),
        (ReplyError("TRYAGAIN"), False),
        (None, False),
    ):
        window = Window(1)
        queue = Queue(window)
        request_of("RPUSH", window, queue).answered(0, 1)
        request_of("LPOP", window, queue).answered(0, reply)
        assert (not fails(queue.check, [], [])) == passes, reply
        assert ("LPOP" in window.succeeded) == (reply == b"c0-1")


def test_a_workload_without_progress_is_found():
    def window(number, succeeded):
        return SimpleNamespace(number=number, succeeded=succeeded, operations={}, structures=[])

    history, others = History(None), set(KINDS) - {"BLPOP"}
    history.windows.clear()
    history.check(window(1, others))
    assert "no BLPOP has succeeded" in fails(history.finish)
    history.check(window(2, KINDS))
    history.finish()
    history.check(window(1 + MAX_IDLE_WINDOWS, others))
    assert "no BLPOP has succeeded" in fails(history.check, window(2 + MAX_IDLE_WINDOWS, others))


class OneNode(SimpleNamespace):
    """A fake cluster with only directories and processes: node a, and optionally a joining node."""

    def data(self, name):
        return os.path.join(self.dir, name)


def watched(directory, *processes):
    return Watch(OneNode(dir=directory, layout={"a": []}, processes=dict(processes)))


def test_a_directory_above_its_bound_is_found():
    with tempfile.TemporaryDirectory() as directory, subprocess.Popen(["sleep", "60"]) as process:
        watch = watched(directory, ("a", process), ("a1", process))
        for name in ("a", "a1"):  # a1 is a joining node.
            os.mkdir(os.path.join(directory, name))
            path = os.path.join(directory, name, "log")
            for size, expected in (
                (disk_bound(0) * 0.9, ""),
                (disk_bound(0) * 1.1, "the data directory of node %s takes" % name),
            ):
                with open(path, "wb") as f:
                    os.posix_fallocate(f.fileno(), 0, int(size))
                message = fails(watch.sample, name)
                assert message.startswith(expected) and bool(message) == bool(expected), message
        process.kill()


def test_an_unexpected_exit_is_found():
    with tempfile.TemporaryDirectory() as directory:
        process = subprocess.Popen(["true"])
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        watch = watched(directory, ("a", process))
        assert "exited unexpectedly with status 0" in fails(watch.sample, "a")
        watch.cluster.processes.clear()
        assert not fails(watch.sample, "a"), "a node that a fault has killed is not reported"


def test_leaks_are_found():
    def samples(process, **grows):
        each = {"memory": 20 * MIB, "descriptors": 24, "threads": 13, "disk": MIB}
        return [
            Sample(t, process, **{what: value + t * grows.get(what, 0) for what, value in each.items()})
            for t in range(3 * MIN_SAMPLES)
        ]

    with tempfile.TemporaryDirectory() as directory:
        for what, per_second in (("memory", 2 * MIB), ("descriptors", 1), ("threads", 1), ("disk", MIB)):
            watch = watched(directory)
            watch.samples["a"] = samples(1)
            assert watch.find_leaks() == []
            watch.samples["a"] = samples(1, **{what: per_second})
            assert watch.find_leaks() and all(what + " has grown" in each for each in watch.find_leaks()), what
            # Growth in the longest-lived process is detected even if the node restarted later.
            watch.samples["a"] = samples(1, **{what: per_second}) + samples(2)[:MIN_SAMPLES]
            assert any("one process of node a: %s has grown" % what in each for each in watch.find_leaks()), what


def test_a_slow_machine_gets_the_same_faults_as_a_fast_one(monkeypatch, tmp_path):
    monkeypatch.setattr(nemesis.StoreNemesis, "FAULTS", (nemesis.Kill, nemesis.KillAll, nemesis.Stop, nemesis.ResetClients))

    def calls(tick_seconds):
        monkeypatch.setattr(nemesis, "time", Mock(monotonic=itertools.count(0, tick_seconds).__next__))
        cluster = Mock(layout="abc", dir=tmp_path, node_name=str, wait_for_service=lambda limit: 0)
        load = Mock(stopping=Mock(wait=lambda seconds: False))
        nemesis.StoreNemesis(cluster, Mock(), Mock(), seed=7, seconds=60).follow(load)
        return cluster.mock_calls

    assert calls(0.1) == calls(10) != []
