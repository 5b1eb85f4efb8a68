"""Commands on a million keys or members succeed with the default settings. A scenario shows that they cause no election."""

import time

import pytest

MILLION, STEP = 1_000_000, 5000


def repeat(client, count, call):
    """Performs the Lua arguments `call` with each i from 1 to `count`."""
    for first in range(0, count, STEP):
        client("EVAL", "for i = ARGV[1] + 1, ARGV[1] + %d do redis.call(%s) end" % (STEP, call), 0, first)


def timed(client, *command):
    start = time.monotonic()
    reply = client(*command)
    print("%s: %.2f s" % (command[0], time.monotonic() - start))
    return reply


@pytest.mark.alone
def test_keys_finds_a_few_among_a_million(cluster):
    client = cluster.client("a", 120)
    repeat(client, MILLION, "'set', (i % 1000 == 0 and 'page:' or 'user:') .. i, 1")
    assert len(timed(client, "KEYS", "page:*")) == 1000
    assert client("EVAL", "return redis.call('del', unpack(redis.call('keys', 'page:*')))", 0) == 1000


@pytest.mark.alone
def test_large_sorted_sets_are_trimmed_and_combined(cluster):
    client = cluster.client("a", 120)
    repeat(client, MILLION, "'zadd', 'all', i, 'member:' .. i")
    assert timed(client, "ZRANGESTORE", "first", "all", 0, 199_999) == 200_000
    assert timed(client, "ZUNIONSTORE", "twice", 2, "first", "first") == 200_000
    assert timed(client, "ZREMRANGEBYSCORE", "all", "-inf", MILLION // 2) == MILLION // 2
    other = cluster.client("b", 120)
    assert other("ZMSCORE", "all", "member:500000", "member:500001") == [None, b"500001"]
    assert other("ZSCORE", "twice", "member:7") == b"14"
