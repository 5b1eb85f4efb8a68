"""RQ: 200 jobs with results on two workers; a scheduled job, retries, a dependency, and a command to the workers."""

import datetime
import subprocess
import sys
import time

import redis
from common import CONSUMERS, PRODUCER, check, check_equal, check_runs, record_run, wait_until
from rq import Queue, Retry, Worker
from rq.command import send_shutdown_command


def double(n):
    record_run(n)
    return 2 * n


def delayed():
    record_run("delayed")
    return time.time()


def flaky():
    if record_run("flaky") < 3:
        raise RuntimeError("this attempt fails on purpose")


def main():
    queue, start = Queue(connection=redis.from_url(PRODUCER)), time.time()
    for url in CONSUMERS:
        subprocess.Popen(
            [
                sys.executable,
                "-m",
                "rq.cli",
                "worker",
                "--quiet",
                "--worker-class=rq.worker.SimpleWorker",
                "--with-scheduler",
                "--url=" + url,
            ]
        )
    wait_until(lambda: Worker.count(queue=queue) == 2, "two workers are registered")
    late = queue.enqueue_in(datetime.timedelta(seconds=2), "rq_jobs.delayed")
    retried = queue.enqueue("rq_jobs.flaky", retry=Retry(max=3))
    jobs = [queue.enqueue("rq_jobs.double", n, depends_on=late if n == 0 else None) for n in range(200)]
    wait_until(lambda: queue.finished_job_registry.count == 202, "202 jobs finish")
    check_equal([job.return_value() for job in jobs], [2 * n for n in range(200)])
    check_equal(retried.get_status(), "finished")
    check(late.return_value() >= start + 1, "the scheduled job waits")  # RQ rounds down to seconds.
    check_runs(*range(200), "delayed", "flaky", "flaky", "flaky")
    for worker in Worker.all(queue=queue):
        send_shutdown_command(queue.connection, worker.name)
    wait_until(lambda: Worker.count(queue=queue) == 0, "the workers stop")


if __name__ == "__main__":
    main()
