"""A producer and a worker of Celery; a writer, a counter, locks and a mutex of redis-py. ../events.py describes what they record."""

import os
import random
import sys
import time

from common import HOST, count_upwards, keep_worker_running, record, repeat
from celery_app import app
from kombu.transport.redis import Transport
from redis_client import client

LOCK_NAMES = 30


@app.task(name="job")
def job(its_id):
    record("Celery", "ran", its_id)
    time.sleep(0.04)


def record_and_deliver(transport, message, queue, deliver=Transport._deliver):
    """Gets each reply of BRPOP before Celery stores the task as unacknowledged."""
    if message["headers"].get("task") == "job":
        record("Celery", "fetched", message["headers"]["id"])
    deliver(transport, message, queue)


def enqueue(its_id):
    job.apply_async([its_id], task_id=its_id)


def lacks_tasks():
    with app.pool.acquire() as connection:
        return connection.default_channel.client.llen("celery") < int(os.environ["BACKLOG"])


def write(its_id):
    client.sadd("writes", its_id)


def try_lock(_):
    """Holds a random lock until it expires, so that each holder relies on the whole lifetime."""
    name, request_time = random.randrange(LOCK_NAMES), time.monotonic()
    if client.lock(f"lock:{name}", timeout=int(os.environ["LOCK_SECONDS"])).acquire(blocking=False):
        record("locks", "acquired", f"{HOST}-{name}", request_time)


def use_mutex(its_id):
    """Each release pushes a new token, so a token that arrives twice makes a second holder. A timeout replaces a lost token."""
    if popped := client.blpop("mutex", 1):
        record("mutex", "acquired", popped[1].decode())
        time.sleep(0.1)
    client.rpush("mutex", its_id)


if sys.argv[1:] == ["worker"]:
    Transport._deliver = record_and_deliver
    app.worker_main(["worker", "--pool=solo", f"--hostname={HOST}"])
else:
    repeat("Celery", enqueue, lacks_tasks)
    repeat("writes", write)
    repeat("locks", try_lock)
    repeat("mutex", use_mutex, lambda: True)
    count_upwards("redis-py", client)
    keep_worker_running()
