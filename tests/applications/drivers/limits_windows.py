"""limits, which Flask-Limiter uses: a fixed window and a moving window each allow 10 of 30 requests."""

from common import CONSUMERS, PRODUCER, check_equal
from limits import parse, storage, strategies

limit = parse("10/hour")
for strategy in strategies.FixedWindowRateLimiter, strategies.MovingWindowRateLimiter:
    stores = [
        storage.storage_from_string(url) for url in (PRODUCER, *CONSUMERS)
    ]  # A limiter has only a weak reference to its store.
    limiters, user = [strategy(store) for store in stores], strategy.__name__
    check_equal([limiters[n % 3].hit(limit, user) for n in range(30)], [True] * 10 + [False] * 20)
    _, remaining = limiters[0].get_window_stats(limit, user)
    check_equal(remaining, 0)
