"""django-redis: values, counters, expiry, deletion by pattern, and a lock."""

from common import CONSUMERS, PRODUCER, check, check_equal, wait_until
from django.conf import settings
from django.core.cache import caches

settings.configure(
    CACHES={
        name: {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url}
        for name, url in (("default", PRODUCER), ("other", CONSUMERS[0]))
    }
)
one, other = caches["default"], caches["other"]

values = {"key%d" % n: {"n": n} for n in range(200)}
one.set_many(values, 600)
check_equal(other.get_many(list(values)), values)
check(not other.add("key0", 1), "add() keeps an existing value")
check(0 < other.ttl("key0") <= 600, "a value has its lifetime")
check_equal(other.delete_pattern("key1*"), 111)

one.set("brief", 1, 0.3)
wait_until(lambda: other.get("brief") is None, "a value expires")
one.set("counter", 1)
check_equal(other.incr("counter", 5), 6)

with one.lock("door", timeout=600):
    check(not other.lock("door").acquire(blocking=False), "a lock has one holder")
check(other.lock("door").acquire(blocking=False), "a released lock is free")
