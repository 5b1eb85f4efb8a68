"""Celery with a large queue: a group, and a purge."""

import redis
from celery import Celery, group
from common import BULK, HISTORY, PRODUCER, check_equal

app, client = Celery(broker=PRODUCER), redis.from_url(PRODUCER)
group([app.signature("task", [n]) for n in range(BULK)], app=app).apply_async()
tasks = client.lrange("celery", 0, -1)
check_equal(len(tasks), BULK)
for _ in range(HISTORY // BULK - 1):
    client.lpush("celery", *tasks)
check_equal(app.control.purge(), HISTORY)
check_equal(client.llen("celery"), 0)
