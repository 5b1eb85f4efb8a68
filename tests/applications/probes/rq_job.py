from common import serve
from redis_client import client, sentinel
from rq import Queue, SimpleWorker


def pass_through(word):
    with client.lock("redis-py", timeout=5):
        job = Queue(connection=client).enqueue("builtins.str", word)
    SimpleWorker(["default"], connection=sentinel.master_for("mymaster", socket_connect_timeout=0.5)).work(burst=True)
    return job.return_value()


serve(pass_through)
