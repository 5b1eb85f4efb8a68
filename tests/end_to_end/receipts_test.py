"""Receipts with real sockets, and across stops, kills and backups. queue_scenarios.cpp has the claims about time."""

import os
import re
import select
import signal
import socket
import time

import pytest

from backup_test import Restored, succeeds
from cluster import Cluster, ReplyError, wait_until
from secure_cluster import SecureCluster


def figure(client, name):
    return int(re.search(r"%s:(\d+)" % name, client("INFO", "all").decode())[1])


def enqueue(client, *jobs):
    client("RPUSH", "queue:a", *jobs)
    return client


def start_job(worker):
    worker("BLPOP", "queue:a", 0)
    return worker


def jobs_after_settling(client):
    wait_until(lambda: client.retry("INCR", "time") and figure(client, "machine_receipts") == 0, "all receipts are settled")
    return client.retry("LRANGE", "queue:a", 0, -1)


@pytest.mark.parametrize("has_tls", [False, True])
def test_only_a_client_that_has_read_its_job_keeps_it(start, has_tls):
    cluster = start(SecureCluster(has_users=False, has_tls=has_tls))
    client = enqueue(cluster.connect(), "read", "unread", "shut down")
    start_job(cluster.connect()).close()
    workers = [cluster.connect(), cluster.connect()]
    for worker in workers:
        worker.send(("BLPOP", "queue:a", 0))
        assert select.select([worker.sock], [], [], 30)[0]
    workers[1].sock.shutdown(socket.SHUT_RDWR)  # as redis-py does
    for worker in reversed(workers):
        worker.close()
    assert sorted(jobs_after_settling(client)) == [b"shut down", b"unread"]


def test_a_running_job_returns_after_a_kill_and_a_restore_but_not_after_a_stop(serving, scratch):
    cluster = serving(Cluster())
    client = enqueue(cluster.client("a"), "stopped", "killed", "waiting")
    client("CONFIG", "SET", "synod-receipt-keys", "queue:* celery*")
    workers = [start_job(cluster.client("b"))]
    cluster.terminate("b")
    cluster.start("b")
    cluster.wait_for_service()
    workers.append(start_job(cluster.client("c")))
    backup = os.path.join(scratch, "backup")
    succeeds("--config-file=" + cluster.config, "backup", backup)
    cluster.kill("c")
    assert jobs_after_settling(client) == [b"killed", b"waiting"]
    restored = serving(Restored("x", backup)).client("x")
    assert jobs_after_settling(restored) == [b"killed", b"waiting"]
    assert restored("CONFIG", "GET", "synod-receipt-keys") == [b"synod-receipt-keys", b"queue:* celery*"]


@pytest.mark.parametrize("pop", ["BLPOP k 0", "BLMPOP 0 1 k RIGHT", "BZPOPMIN k 0"])
def test_waiters_that_leave_just_after_the_push_lose_no_element(cluster, pop):
    client, waiters = cluster.client("a"), [cluster.client("a") for _ in range(100)]
    for waiter in waiters:
        waiter.send(pop.split())
    wait_until(lambda: figure(client, "blocked_clients") == len(waiters), "all clients wait")
    is_list = not pop.startswith("BZ")
    client("RPUSH" if is_list else "ZADD", "k", *(number for number in range(100) for _ in range(1 if is_list else 2)))
    for waiter in waiters:
        waiter.sock.shutdown(socket.SHUT_WR)
    received = sum(waiter.sock.recv(100) != b"" for waiter in waiters)
    wait_until(lambda: client("LLEN" if is_list else "ZCARD", "k") == 100 - received, "the other elements return")
    assert received < 50, "waiters that have left get no reply"


def test_a_mutex_gets_no_second_token_when_the_node_of_its_holder_dies(serving):
    cluster = serving(Cluster())
    client = enqueue(cluster.client("a"), "job")
    client("RPUSH", "mutex", "token")
    worker, holder = start_job(cluster.client("b")), cluster.client("b")
    assert holder("BLPOP", "mutex", 0) == [b"mutex", b"token"]
    cluster.kill("b")
    assert jobs_after_settling(client) == [b"job"]
    assert client("LLEN", "mutex") == 0
    worker.close()


def test_commas_between_patterns_are_refused(cluster):
    client = cluster.client("a")
    for patterns in "queue:*,celery*", "jobs, mail":
        with pytest.raises(ReplyError, match="separate the patterns by spaces"):
            client("CONFIG", "SET", "synod-receipt-keys", patterns)
    assert client("CONFIG", "SET", "synod-receipt-keys", r"a\,b") == "OK"


def test_one_push_serves_many_waiters_in_few_slots(cluster):
    client, waiters = cluster.client("a"), [cluster.client("a") for _ in range(200)]
    for waiter in waiters:
        waiter.send(("BLPOP", "q", 0))
    wait_until(lambda: figure(client, "blocked_clients") == len(waiters), "all clients wait")
    before = figure(client, "replica_slot_out")
    client("RPUSH", "q", *range(len(waiters)))
    assert sorted(int(waiter.read()[1]) for waiter in waiters) == list(range(len(waiters)))
    assert figure(client, "replica_slot_out") - before <= 20


@pytest.mark.parametrize("overloaded_seconds", [0, 6])
def test_commands_for_a_frozen_node_never_take_effect(serving, overloaded_seconds):
    cluster = serving(Cluster())
    other = cluster.leader()
    victim = next(name for name in "abc" if name != other)
    wait_until(lambda: cluster.client(victim)("SENTINEL", "MASTERS"), "the node is ready")
    client = cluster.client(other, timeout=60)
    wait_until(lambda: b"synod_replica_sessions:3" in client("INFO", "synod"), "each node has a session", 60)
    cluster.signal(victim, signal.SIGSTOP)
    for _ in range(3000):  # These connections wait in the kernel.
        late = cluster.client(victim)
        late.send(("LPOP", "jobs"))
        late.close()
    wait_until(lambda: b"synod_replica_sessions:2" in client("INFO", "synod"), "the session is closed", 60)
    client("RPUSH", "jobs", "job")
    overloaded_until = time.monotonic() + overloaded_seconds
    while time.monotonic() < overloaded_until:  # The node gets little CPU time for its backlog.
        for number, seconds in (signal.SIGCONT, 0.001), (signal.SIGSTOP, 0.15):
            cluster.signal(victim, number)
            time.sleep(seconds)
    cluster.signal(victim, signal.SIGCONT)
    wait_until(lambda: b"synod_replica_sessions:3" in client("INFO", "synod"), "the node opens a session", 60)
    cluster.wait_for_service()
    assert client("LLEN", "jobs") == 1
