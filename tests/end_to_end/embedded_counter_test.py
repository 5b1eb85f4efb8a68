"""The example counter as three processes: under kill -9, every call is counted once."""

import os
import random
import subprocess
import threading

import pytest

from cluster import BIN, Cluster, wait_until


class Counter:
    """One process, and a thread that lets it add 1 again and again."""

    def __init__(self, cluster, name):
        self.totals, self.sent, self.is_stopping = [], 0, False
        self.process = cluster.processes[name] = subprocess.Popen(
            [
                os.path.join(BIN, "counter"),
                "--config-file=" + cluster.config,
                "--node=" + name,
                "--data-dir=" + cluster.data(name),
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=open(cluster.log(name), "a"),
            bufsize=0,
        )
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        try:
            line = self.process.stdout.readline()
            while line.endswith(b"\n") and not self.is_stopping:
                self.sent += 1
                self.process.stdin.write(b"1\n")
                if (line := self.process.stdout.readline()).endswith(b"\n"):
                    self.totals.append(int(line))
        except BrokenPipeError:
            pass

    def await_calls(self):
        wanted = len(self.totals) + 50
        wait_until(lambda: len(self.totals) >= wanted, "50 further calls", 60)


@pytest.mark.long
@pytest.mark.main_use
def test_every_call_is_counted_once_although_processes_are_killed():
    cluster = Cluster({name: ["replica", "leader", "acceptor"] for name in "abc"}, extra="[replica]\nsnapshot-after = 16384\n")
    cluster.start = lambda *names: None  # The counter prints no `ready` line.
    with cluster:
        running = {name: Counter(cluster, name) for name in "abc"}
        everyone = list(running.values())
        for victims in [*random.Random(1).choices("abc", k=6), "ab", "abc"]:
            for counter in running.values():
                counter.await_calls()
            for name in victims:
                running[name].process.kill()
                running[name].process.wait()
            for name in set("abc") - set(victims) if len(victims) == 1 else []:
                running[name].await_calls()
            for name in victims:
                running[name] = Counter(cluster, name)
                everyone.append(running[name])
        for counter in running.values():
            counter.await_calls()
            counter.is_stopping = True
        for counter in everyone:
            counter.thread.join(60)
        totals = [total for counter in everyone for total in counter.totals]
        unanswered = sum(counter.sent for counter in everyone) - len(totals)
        running["a"].process.stdin.write(b"0\n")
        value = int(running["a"].process.stdout.readline())
        assert all(counter.sent == len(counter.totals) for counter in running.values()), "a call of a living process has failed"
        assert len(set(totals)) == len(totals) and max(totals) <= value, "a call was lost"
        assert value <= len(totals) + unanswered, "a call was counted twice"
        assert all(os.path.getsize(cluster.log(name)) == 0 for name in "abc"), "a node without a logger prints nothing"
    print("counter: %d calls returned, %d were in flight at a kill, the value is %d" % (len(totals), unanswered, value))
