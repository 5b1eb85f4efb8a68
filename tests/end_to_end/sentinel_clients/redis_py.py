"""Increments a key through Sentinel, and prints each result. The argument has the settings from sentinel_test.py."""

import json
import sys
import time

import redis.sentinel

settings = json.loads(sys.argv[1])
options = {"socket_timeout": 0.5, "username": settings.get("user"), "password": settings.get("password")}
if "certificate" in settings:
    options.update(ssl=True, ssl_ca_certs=settings["certificate"])
for_sentinels = {**options, "username": None, "password": None} if "has_sentinel_port" in settings else options
client = redis.sentinel.Sentinel(settings["sentinels"], sentinel_kwargs=for_sentinels, **options).master_for("mymaster")

while True:
    try:
        print(client.incr("redis-py"), flush=True)
    except redis.RedisError:
        pass  # The next command asks the sentinels again if the connection was lost.
    time.sleep(0.01)
