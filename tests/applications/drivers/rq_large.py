"""RQ with a large queue: enqueue_many, emptying the queue above and within the limit, and cleaning a registry."""

import os

import redis
from common import BULK, HISTORY, PRODUCER, check, check_equal
from rq import Queue

COPY_JOB = """for i = ARGV[1] + 1, ARGV[1] + ARGV[2] do
  redis.call('copy', KEYS[1], 'rq:job:' .. i)
  redis.call('rpush', KEYS[2], i)
end"""
client = redis.from_url(PRODUCER)
queue = Queue(connection=client)


def check_jobs(count):
    check_equal((queue.count, len(client.keys("rq:job:*"))), (count, count))


jobs = queue.enqueue_many([Queue.prepare_data("math.sqrt", [n]) for n in range(BULK)])
check_jobs(BULK)
for first in range(BULK, HISTORY, BULK):
    client.eval(COPY_JOB, 2, jobs[0].key, queue.key, first, BULK)

if low_limit := os.environ["LOW_WORK_LIMIT"]:
    operator = redis.from_url(PRODUCER, username="operator")
    usual = operator.config_get("synod-script-limit")["synod-script-limit"]
    operator.config_set("synod-script-limit", low_limit)
    try:
        queue.empty()
    except redis.ResponseError as error:
        check("nothing was changed" in str(error) and "synod-script-limit" in str(error), "a clear error, found: %s" % error)
    finally:
        operator.config_set("synod-script-limit", usual)
check_jobs(HISTORY)
check_equal(queue.empty(), HISTORY)
check_jobs(0)

registry = queue.finished_job_registry
for first in range(0, HISTORY, BULK):
    client.zadd(registry.key, {"%036d" % n: n for n in range(first, first + BULK)})
registry.cleanup()
check_equal(client.zcard(registry.key), 0)
