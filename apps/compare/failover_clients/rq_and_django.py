"""A producer and a worker of RQ, and a counter on the connection of Django's cache. ../events.py describes what they record."""

import os
import sys
import time

from common import count_upwards, keep_worker_running, record, repeat
from django_redis import get_redis_connection
from redis_client import client, sentinel
from rq import Queue, SimpleWorker


def job(its_id):
    record("RQ", "ran", its_id)
    time.sleep(0.04)


def enqueue(its_id, queue=Queue(connection=client)):
    while len(queue) >= int(os.environ["BACKLOG"]) // 5:  # RQ is slow, and each trial waits for its backlog.
        time.sleep(0.1)
    queue.enqueue("__main__.job", its_id, job_id=its_id, result_ttl=0)


def record_and_pop(cls, *arguments, pop=Queue.lpop.__func__, **options):
    """Gets each reply of BLPOP before RQ registers the job as started."""
    if popped := pop(cls, *arguments, **options):
        record("RQ", "fetched", popped[1].decode())
    return popped


if sys.argv[1:] == ["worker"]:
    Queue.lpop = classmethod(record_and_pop)
    connect_timeout = client.connection_pool.connection_kwargs.get("socket_connect_timeout")
    SimpleWorker(["default"], connection=sentinel.master_for("mymaster", socket_connect_timeout=connect_timeout)).work(
        logging_level="WARNING"
    )
else:
    os.environ["DJANGO_SETTINGS_MODULE"] = "django_settings"
    repeat("RQ", enqueue)
    count_upwards("Django", get_redis_connection())
    keep_worker_running()
