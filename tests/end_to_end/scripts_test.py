"""Lua scripts: the same replies as from redis-server, equal states on all replicas, and all or nothing at a limit.

The scenarios in script_scenarios.cpp check in virtual time that long scripts cause no election.
"""

import hashlib
import pathlib
import random
import re
import socket

import pytest

from cluster import LONG_TIMEOUT, Client, Cluster, ctl
from redis_server import Reader, RedisServer, has_redis_7

COMPARED = r"""
return {1, 2.9, -2.9, 'a', true, false, {ok = 'fine'}, {err = 'MY error'}, {{}, {1, nil, 3}}, KEYS, ARGV, #ARGV, pairs}
redis.setresp(3) return {true, false, {double = 1.5}, {map = {a = 1}}, {set = {b = true}}, {big_number = '123'}}
return {{verbatim_string = {format = 'txt', string = 'hi'}}, {ok = 'two\r\nlines'}, {double = 1 / 0}}
redis.call('zadd', 'z', 0.1, 'a', 1e15, 'b') return {redis.call('zrange', 'z', 0, -1, 'withscores'), redis.call('get', 'none')}
redis.setresp(3) return {redis.call('zrange', 'z', 0, -1, 'withscores'), redis.call('zscore', 'z', 'a'), redis.call('get', 'none')}
redis.setresp(3) redis.call('hset', 'h', 'f', 1) redis.call('sadd', 's', 'm') return {redis.call('hgetall', 'h'), redis.call('smembers', 's')}
redis.setresp(3) redis.call('del', 'x') redis.call('xadd', 'x', '1-1', 'f', 'v') return redis.call('xread', 'streams', 'x', 0)
redis.call('set', 'n', 2 ^ 53 - 1) redis.call('append', 'n', 1 / 3) redis.call('append', 'n', 1e20) return redis.call('get', 'n')
return redis.call('incr', 'z')
return {redis.pcall('incr', 'z'), redis.pcall('nosuch').err, redis.pcall('get').err, redis.pcall().err, redis.pcall('get', {}).err}
return {redis.pcall('blpop', 'l', 0).err, redis.pcall('multi').err, redis.pcall('eval', 'return', 0).err, redis.pcall('select', 99).err}
return {redis.pcall('xread', 'block', 0, 'streams', 'x', 0).err, redis.call('ping'), redis.call('echo', 'x'), select(2, pcall(redis.call, 'incr', 'z'))}
return {redis.error_reply('one'), redis.error_reply('-MY two'), redis.error_reply(''), redis.status_reply('x'), redis.status_reply()}
return {redis.sha1hex('a'), redis.replicate_commands(), redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.REPL_ALL, redis.LOG_WARNING}
return missing
added = 1
redis.call = nil
error('text')
error({err = 'MY table'})
return 1 +
return nil + 1
return {cjson.encode({a = {1, 2.5, 'x/\n', true, cjson.null}}), cjson.decode('[1, {"a": "\\u00e9"}]')[2].a, select(2, pcall(cjson.decode, '{'))}
return {cmsgpack.pack(0, 127, 128, 256, 65536, 2 ^ 32, -1, -32, -33, -128, -129, -32769, -2 ^ 31 - 1, 0.5, 0.1, 1 / 0, nil, true, pairs)}
return {cmsgpack.pack({}, {1, {a = 'b'}}, {[2] = 1}, ('x'):rep(31), ('x'):rep(32), ('x'):rep(256), {('x'):rep(16):byte(1, -1)})}
return cjson.encode({cmsgpack.unpack(cmsgpack.pack(200, -200, 70000, -2 ^ 40, 0.5, 0.1, {a = {1, 2}}, ('x'):rep(300), false))})
return {{cmsgpack.unpack_one('\1\2\3', 1)}, {cmsgpack.unpack_limit('\1\2\3', 5, 1)}, select(2, pcall(cmsgpack.unpack, '\193'))}
return {bit.tohex(255, -4), bit.bxor(5, 3), ('%5.2f|%3d|%s|%q|%x|%x|%c|%%|%g'):format(1 / 3, 7.9, 'a', 'b\n', 255, -2, 65, 1e20)}
return {tostring(2 ^ 10), tostring(10 ^ 15), tostring(2 ^ -1), tostring(-0), tostring(math.log10(1000)), tostring(5.5 % 2), 1e14 .. ''}
return {('%.4x|%#x|%20X|%o'):format(-1, -2, -3, -4), tostring(10 ^ 22), {xpcall(error, type)}, {xpcall(function() return 1, 2 end, 3)}}
return {struct.pack('>bBhHi3I0lLTi12fd', -1, 255, -2, 3, -4, 5, -6, 2 ^ 63, 8, -9, 0.1, 0.1), struct.pack('!4bxi c2c0s<!d', 1, 2, 'abc', 'de', 'f', 3)}
return cjson.encode({{struct.unpack('dLc0', struct.pack('dLc0', 1.5, 2, 'ab'))}, {struct.unpack('>!2bhI3xsi3f', ('\255\1\0'):rep(9), 2)}, struct.size('!bdc3H')})
local all = {} for _, f in ipairs({'?', 'i33', '!3', 'c0', 's', 'c9', 'Bc0'}) do all[#all + 1] = {{pcall(struct.unpack, f, 'ab')}, {pcall(struct.size, f)}} end return all
return {('ab'):rep(3), ('ab'):rep(-1), tonumber('0x10'), tonumber(' 12 '), tonumber('z', 36), 'a' < 'B', 'a\0b' < 'a\0c', loadstring('return 2')()}
""".strip().split(
    "\n"
) + [
    "#!lua flags=no-writes\nreturn redis.call('del', 'k')",
    "#!lua flags=x\n",
    "#!other\n",
    "#!lua",
    "#!lua\nerror('line')",
]

PATTERN_FUNCTIONS = """
local text, pattern, start, form = ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4]
local function all() local found = {} for a, b in text:gmatch(pattern) do found[#found + 1] = {a, b} end return found end
return {{pcall(string.find, text, pattern, start)}, {pcall(string.find, text, pattern, start, true)}, {pcall(all)},
        {pcall(string.match, text, pattern, start)}, {pcall(string.gsub, text, pattern, form)},
        {pcall(string.gsub, text, pattern, {a = 'A', b = false}, start)}, {pcall(string.gsub, text, pattern, string.upper)}}"""
PATTERN_PARTS = "a a b . . %a %d %S %W %z %. %% * * + - ? ( ) (.) (a*) () [ab] [^a] [a-c] [%d.] []] [^]] [a-] [ ] ^ $ %b() %baa %f[a] %f[%W] %1 %2 %".split()


@pytest.fixture
def cluster(serving):
    return serving(Cluster(extra=LONG_TIMEOUT))


@pytest.mark.long
def test_replies_equal_those_of_redis(cluster):
    if not has_redis_7():
        pytest.skip("the comparison with Redis needs redis-tools 7, which Debian 12 has")
    rng = random.Random(1)
    sha = hashlib.sha1(b"return 7").hexdigest()
    commands = [(name, source, 1, "k", "v", "") for source in COMPARED for name in ["EVAL", "EVAL_RO"]]
    commands += [
        ("SCRIPT", "LOAD", "return 7"),
        ("SCRIPT", "EXISTS", sha.upper(), "x"),
        ("EVALSHA", sha.upper(), 0),
        ("EVALSHA_RO", sha, 0),
        ("EVALSHA", sha, 1),
        ("EVALSHA", sha, -1),
        ("EVALSHA", sha, "x"),
        ("SCRIPT", "FLUSH", "x"),
        ("SCRIPT", "FLUSH"),
        ("SCRIPT", "KILL"),
        ("EVALSHA", sha, 0),
        ("SCRIPT", "LOAD", "("),
        ("SCRIPT", "NOPE"),
        ("SELECT", 3),
        ("MULTI",),
        ("EVAL", "return redis.call('incr', 'in 3')", 0),
        ("EVAL", "error()", 0),
        ("EXEC",),
        ("SELECT", 0),
        ("EXISTS", "in 3"),
    ]
    for _ in range(3000):
        text, pattern = (
            "".join(rng.choices(parts, k=rng.randrange(count))) for parts, count in [("aaab1 .()]\0", 9), (PATTERN_PARTS, 6)]
        )
        commands.append(
            ("EVAL", PATTERN_FUNCTIONS, 0, text, pattern, rng.randint(-4, 9), rng.choice(["", "x", "%0%1", "%2", "%%%a"]))
        )
    with RedisServer() as server:
        for protocol in 2, 3:
            sockets = [socket.create_connection(("127.0.0.1", port), timeout=60) for port in (server.port, cluster.resp["b"])]
            readers = [Reader(each) for each in sockets]
            for command in [("HELLO", protocol), *commands[: None if protocol == 2 else -3000]]:
                for each in sockets:
                    each.sendall(Client.encode(command))
                theirs, ours = (each.reply() for each in readers)
                assert theirs == ours or command[0] == "HELLO", "RESP%d %r\nRedis: %r\nSynod: %r" % (
                    protocol,
                    command,
                    theirs,
                    ours,
                )


@pytest.mark.main_use
def test_replicas_agree(cluster):
    """Node c has another history, and its C library uses no FMA instructions."""
    source = """local t, sum = {}, 0 for i = 1, 2000 do t[{}] = i sum = sum + math.frexp((i / 7919) ^ 1.7) * 2 ^ 53 % 65536 end
                redis.call('rpush', 'results', sum, select(2, next(t)), tostring(t), math.random(), redis.call('time')[2], gcinfo())"""
    client = cluster.client("a", timeout=60)
    sha = client("SCRIPT", "LOAD", source)
    client("EVALSHA", sha, 0)
    ctl("--config-file=" + cluster.config, "compare-states")  # Node c then starts from a snapshot.
    cluster.terminate("c")
    cluster.environment["c"] = {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-FMA,-AVX2,-FMA4"}
    cluster.start("c")
    cluster.wait_for_service()
    cluster.client("c", timeout=90).retry("EVALSHA", sha, 0)
    assert cluster.client("a", timeout=90)("LRANGE", "results", 0, -1) == cluster.client("c", timeout=90)(
        "LRANGE", "results", 0, -1
    ), "the results are equal"
    deepest = cluster.client("b", timeout=90).pipeline([("MULTI",), ("EVAL", "local t = {} t[1] = t return t", 0), ("EXEC",)])[-1]
    assert "reached lua stack limit" in str(deepest), "the deepest reply reaches the client: %r" % deepest


@pytest.mark.main_use
def test_a_script_stops_at_the_known_step(cluster):
    source = pathlib.Path(__file__).with_name("steps.lua").read_text()
    limit, steps = map(int, re.findall(r"\d+", source)[:2])
    client = cluster.client("a", timeout=60)
    client("CONFIG", "SET", "synod-script-limit", limit)
    done, stopped = client.pipeline([("EVAL", source, 0, steps), ("EVAL", source, 0, steps + 1)])
    assert done is None and "work limit" in str(stopped), "the limit allows exactly %d steps" % steps
    client("CONFIG", "SET", "synod-script-limit", 2000000000)


@pytest.mark.main_use
def test_bulk_calls_and_clean_ups_are_whole(cluster):
    client = cluster.client("b", timeout=90)
    add = client(
        "SCRIPT",
        "LOAD",
        "redis.call('hset', 'job:' .. ARGV[1], 'data', 1) redis.call('lpush', 'jobs', ARGV[1]) for i = 1, 9000 do end",
    )
    client.pipeline([("MULTI",), *[("EVALSHA", add, 0, job) for job in range(5000)], ("EXEC",)])
    assert client("LLEN", "jobs") == 5000
    drain = "for _, job in ipairs(redis.call('lrange', 'jobs', 0, -1)) do redis.call('del', 'job:' .. job) end redis.call('del', 'jobs') "
    (error,) = client.pipeline([("EVAL", drain + "local s = ('x'):rep(1e6) while true do s:find('y', 1, true) end", 0)])
    assert "synod-script-limit; nothing was changed" in str(error)
    assert client("EXISTS", "jobs", "job:0", "job:4999") == 3
    client("EVAL", drain, 0)
    assert client("EXISTS", "jobs", "job:0", "job:4999") == 0
