"""A producer and a worker of Celery, a writer, and a client that acquires locks. ../events.py describes what they record."""

import datetime
import itertools
import os
import random
import subprocess
import sys
import threading
import time

sys.path.append(os.getcwd())
from celery_app import app
from kombu.transport.redis import Transport
from redis_client import client

HOST = os.environ["CLIENT_HOST"]
LOCK_NAMES = 30


def record(workload, kind, its_id, *request_time):
    with open("events", "a") as file:
        file.write(" ".join(map(str, [workload, kind, its_id, HOST, time.monotonic(), *request_time])) + "\n")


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


def repeat(workload, operation, hurries=lambda: False):
    for number in itertools.takewhile(lambda _: not os.path.exists("stop"), itertools.count()):
        try:
            operation(f"{HOST}-{number}")
            record(workload, "acknowledged", f"{HOST}-{number}")
            if hurries():
                continue
        except Exception as error:
            print(f"{datetime.datetime.now()} {workload}: {error!r}", file=sys.stderr)
        time.sleep(0.1)


if sys.argv[1:] == ["worker"]:
    Transport._deliver = record_and_deliver
    app.worker_main(["worker", "--pool=solo", f"--hostname={HOST}"])
else:
    for arguments in ("Celery", enqueue, lacks_tasks), ("writes", write), ("locks", try_lock):
        threading.Thread(target=repeat, args=arguments).start()
    while True:  # A worker exits after an error reply, so restart it as a service manager would.
        subprocess.run([sys.executable, __file__, "worker"])
