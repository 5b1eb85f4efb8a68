"""Celery: 200 tasks with results on two workers; a countdown, retries, a chord, and a broadcast to the workers."""

import os
import subprocess
import sys
import time

from celery import Celery, chord
from common import CONSUMERS, PATIENCE, PRODUCER, check, check_equal, check_runs, record_run, wait_until

URL = os.environ.get("WORKER_URL", PRODUCER)
app = Celery("celery_tasks", broker=URL, backend=URL)


@app.task
def double(n):
    record_run(n)
    return 2 * n


@app.task
def delayed():
    record_run("delayed")
    return time.time()


@app.task(bind=True)
def flaky(self):
    if record_run("flaky") < 3:
        raise self.retry(countdown=0.1)
    return "done"


@app.task
def total(numbers):
    return sum(numbers)


def main():
    for number, url in enumerate(CONSUMERS):
        subprocess.Popen(
            [sys.executable, "-m", "celery", "--app=celery_tasks", "worker", "--pool=solo", "--hostname=worker%d" % number],
            env={**os.environ, "WORKER_URL": url},
        )
    wait_until(lambda: len(app.control.ping(timeout=1, limit=2)) == 2, "both workers answer a broadcast")
    start = time.time()
    late, retried = delayed.apply_async(countdown=1), flaky.delay()
    results = [double.delay(n) for n in range(190)]
    summed = chord(double.s(n) for n in range(190, 200))(total.s())
    check_equal([result.get(PATIENCE) for result in results], [2 * n for n in range(190)])
    check_equal(summed.get(PATIENCE), 2 * sum(range(190, 200)))
    check_equal(retried.get(PATIENCE), "done")
    check(late.get(PATIENCE) >= start + 1, "the delayed task waits")
    check_runs(*range(200), "delayed", "flaky", "flaky", "flaky")


if __name__ == "__main__":
    main()
