"""The lock of redis-py: renewal and extension; three clients increment a counter with GET and SET."""

from concurrent.futures import ThreadPoolExecutor

import redis
from common import CONSUMERS, PATIENCE, PRODUCER, check, check_equal

clients = [redis.from_url(url) for url in (PRODUCER, *CONSUMERS)]


def count(client):
    for _ in range(30):
        with client.lock("door", timeout=PATIENCE, sleep=0.005, blocking_timeout=PATIENCE):
            client.set("counter", int(client.get("counter") or 0) + 1)


with clients[0].lock("door", timeout=100) as lock:
    check(not clients[1].lock("door").acquire(blocking=False), "a lock has one holder")
    lock.reacquire()
    lock.extend(500)
    check(clients[1].ttl("door") > 100, "an extension adds to the lifetime")
list(ThreadPoolExecutor(len(clients)).map(count, clients))
check_equal(clients[0].get("counter"), b"90")
