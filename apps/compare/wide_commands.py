"""The Redis commands of apps/compare/wide.

A step consists of commands that are separated by ";", and leaves the size of the state as it was. Steps are separated by "|" or
by lines. A word with "$" is one of the SCRIPTS, or is drawn from the seed:

$value             a string of about 30 bytes, or of 1 MB
$bits              the number of bits in $value
$count             the number of elements: about 10, or 30,000
$members, $others  $count names each; half of them are in both
$pairs, $scored    the members, each followed by a value, or preceded by a score
$member, $index    a member, and a number below $count; both change with each step"""

import re
from typing import NamedTuple


class Family(NamedTuple):
    setup: str
    table: str
    has_subscribers: bool = False  # of the channel `news`

    @property
    def steps(self) -> list[str]:
        return [step.strip() for step in re.split(r"[|\n]", self.table) if step.strip()]


def loop(body: str) -> str:
    """Returns a script that runs `body` ARGV[1] times."""
    return f"local x, t = 0, {{}} for i = 1, tonumber(ARGV[1]) do {body} end "


SCRIPTS = {
    "return": "return ARGV[1]",
    "get": "return redis.call('GET', KEYS[1])",
    "lrange": "return redis.call('LRANGE', KEYS[1], 0, -1)",
    "incr_loop": loop("redis.call('INCR', KEYS[1])"),
    "xadd_loop": loop("redis.call('XADD', KEYS[1], i, 'field', i)"),
    "cjson": loop("t[i] = {id = i, name = 'n' .. i}") + "return #cjson.decode(cjson.encode(t))",
    "cmsgpack": loop("t[i] = {id = i, name = 'n' .. i}") + "return #cmsgpack.unpack(cmsgpack.pack(t))",
    "format_loop": loop("t[i] = string.format('%d:%s', i, 'x'):upper():sub(2)") + "return #table.concat(t)",
    "patterns": "return {#ARGV[1]:gsub('a%d', 'x'), ARGV[1]:find('x', 1, true), ARGV[1]:match('%d+x')}",
    "sha1hex": "return redis.sha1hex(ARGV[1])",
    "sort": loop("t[i] = i * 7919 % 10007") + "table.sort(t)",
    "sum_loop": loop("x = x + i % 7"),
    "log_loop": loop("x = x + math.log(i + 0.5)"),
    "exp_loop": loop("x = x + math.exp(1 / i)"),
    "pow_loop": loop("x = x + math.pow(i + 0.5, 1.7)"),
    "sin_loop": loop("x = x + math.sin(i)"),
}

FAMILIES = {
    "strings": Family(
        "SET s $value; SET t $value; MSET $pairs",
        """GET s | SET s $value | SET t $value EX 1000 GET | SETNX s x | STRLEN s | GETRANGE s 5 20 | SETRANGE s 5 abc
        SET u $value; APPEND u abc; GETDEL u | GET $member | SET $member x | MGET $members | MSET $pairs
        INCR n | INCRBYFLOAT f 0.25""",
    ),
    "bits": Family(
        "SET s $value; SET t $value; SETBIT zeros $bits 1",
        """GETBIT s $index | SETBIT t $index 1 | BITCOUNT s | BITCOUNT s 3 -3 BIT | BITPOS zeros 1 | BITOP AND out s t
        BITOP XOR out s t | BITOP NOT out s | BITFIELD t INCRBY u8 $index 1 | BITFIELD_RO s GET i32 $index""",
    ),
    "hyperloglogs": Family(  # The small ones are sparse, and the large ones dense.
        "PFADD p $members; PFADD q $others",
        """PFADD p $member | PFADD p $members | PFCOUNT p | PFCOUNT p q | PFMERGE out p q
        PFMERGE out p; PFCOUNT out""",
    ),
    "keys": Family(
        "SET s $value; HSET h $pairs; RPUSH l $members; ZADD z $scored",
        """RENAME s t; RENAME t s | RENAME h t; RENAME t h | COPY s t; DEL t | COPY h t; DEL t | COPY l t; UNLINK t
        COPY z t REPLACE | MOVE s 1; SELECT 1; MOVE s 0; SELECT 0 | MOVE h 1; SELECT 1; MOVE h 0; SELECT 0
        EXPIRE s 1000; PERSIST s | EXPIRE z 1000; PERSIST z | GETEX s EX 1000; GETEX s PERSIST | TTL s | TYPE s | EXISTS s h
        MEMORY USAGE s | MEMORY USAGE h""",
    ),
    "all keys": Family(
        "MSET $pairs",
        """KEYS * | KEYS *abc* | SCAN 0 | SCAN 0 MATCH *abc* COUNT 1000 | RANDOMKEY | DBSIZE | EXISTS $members
        DEL $members; MSET $pairs | FLUSHDB; MSET $pairs | FLUSHALL; MSET $pairs""",
    ),
    "hashes": Family(
        "HSET h $pairs",
        """HGET h $member | HSET h $member x | HDEL h $member; HSETNX h $member x | HINCRBY h n 1 | HINCRBYFLOAT h f 0.25
        HMGET h $members | HGETALL h | HKEYS h | HRANDFIELD h 5 WITHVALUES | HSCAN h 0 COUNT 100 | HSET t $pairs; DEL t""",
    ),
    "lists": Family(
        "RPUSH l $members",
        """LPUSH l x; LPOP l | LMOVE l l LEFT RIGHT | LINDEX l $index | LRANGE l 0 -1 | LPOS l $member
        LINSERT l BEFORE $member x; LREM l 1 x | RPUSH l $members; LTRIM l $count -1
        LMPOP 1 l LEFT COUNT $count; RPUSH l $members | LSET l $index x""",
    ),
    "sets": Family(
        "SADD a $members; SADD b $others; SADD one x",
        """SISMEMBER a $member | SREM a $member; SADD a $member | SMOVE a one $member; SMOVE one a $member | SMEMBERS a
        SMISMEMBER a $others | SRANDMEMBER a 5 | SSCAN a 0 COUNT 100 | SADD t $members; SPOP t $count | SINTER a b | SINTER a one
        SINTERCARD 2 a b | SUNION a b | SDIFF a b | SINTERSTORE out a b | SUNIONSTORE out a b | SDIFFSTORE out a b""",
    ),
    "sorted sets": Family(
        "ZADD z $scored; SADD b $others; ZUNIONSTORE y 1 b",
        """ZSCORE z $member | ZRANK z $member | ZINCRBY z 1.5 $member | ZREM z $member; ZADD z $index $member
        ZADD z -1 x; ZPOPMIN z | ZCOUNT z $index +inf | ZRANGE z 0 -1 WITHSCORES | ZRANGEBYSCORE z $index +inf LIMIT 0 10
        ZRANGEBYLEX y - + LIMIT $index 10 | ZRANDMEMBER z 5 | ZSCAN z 0 COUNT 100 | ZADD t $scored; ZREMRANGEBYRANK t 1 -1
        ZRANGESTORE out z 0 -1 | ZUNION 2 z y | ZINTER 2 z y WITHSCORES | ZDIFF 2 z y | ZINTERCARD 2 z y
        ZUNIONSTORE out 2 z y WEIGHTS 2 3 | ZINTERSTORE out 2 z b | ZDIFFSTORE out 2 z y""",
    ),
    "sorting": Family(
        "RPUSH l $members; MSET $pairs",
        "SORT l ALPHA | SORT_RO l ALPHA LIMIT 0 5 | SORT l BY * GET # GET * | SORT l ALPHA DESC STORE out",
    ),
    "streams": Family(
        "EVAL $xadd_loop 1 x $count; COPY x y; XGROUP CREATE x held 0; XREADGROUP GROUP held c STREAMS x >; XGROUP CREATE y g $",
        """XLEN x | XRANGE x - + | XREVRANGE x + - COUNT 5 | XREAD COUNT 5 STREAMS x $index | XINFO STREAM x | XINFO GROUPS x
        XPENDING x held | XPENDING x held - + 10 | XCLAIM x held c 0 $index | XAUTOCLAIM x held c 0 $index COUNT 5
        XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >; XGROUP DESTROY x g
        XGROUP SETID y g 0; XREADGROUP GROUP g c COUNT 1 STREAMS y >; XACK y g 1
        XADD y MAXLEN $count * field x | XADD w MAXLEN 2 * field $value | COPY x t; XDEL t $index; XTRIM t MAXLEN 1; DEL t""",
    ),
    "blocking": Family(
        "RPUSH l $members; ZADD z $scored; EVAL $xadd_loop 1 x $count",
        """RPUSH l x; BLPOP l 1 | RPUSH queue:a $value; BRPOP queue:a 1 | BLMOVE l l LEFT RIGHT 1 | RPUSH l x; BLMPOP 1 1 l LEFT
        ZADD z -1 x; BZPOPMIN z 1 | XREAD COUNT 1 BLOCK 1000 STREAMS x 0""",
    ),
    "transactions": Family(
        "SET s $value; HSET h $pairs",
        """MULTI; INCR n; EXPIRE n 1000; EXEC | MULTI; GET s; HGET h $member; EXEC
        MULTI; SETRANGE s 5 abc; HSET h $member x; EXEC | WATCH s; MULTI; INCR n; EXEC | WATCH $members; UNWATCH""",
    ),
    "scripts": Family(
        "SET s $value; RPUSH l $members; SCRIPT LOAD $return",
        """EVAL $return 0 $value | EVALSHA $return_sha 0 $value | EVAL_RO $get 1 s | EVAL $lrange 1 l | EVAL $incr_loop 1 n $count
        EVAL $cjson 0 $count | EVAL $cmsgpack 0 $count | EVAL $format_loop 0 $count | EVAL $patterns 0 $value
        EVAL $sha1hex 0 $value | EVAL $sort 0 $count | EVAL $sum_loop 0 $count | EVAL $log_loop 0 $count
        EVAL $exp_loop 0 $count | EVAL $pow_loop 0 $count | EVAL $sin_loop 0 $count""",
    ),
    "publish": Family(
        "PING", "PUBLISH news $member | PUBLISH news $value | PUBLISH other $value | PUBSUB NUMSUB news", has_subscribers=True
    ),
    "server": Family(
        "MSET $pairs",
        """INFO | INFO server | INFO clients | INFO memory | INFO replication | INFO keyspace | CONFIG GET maxmemory
        CONFIG GET * | CLIENT LIST | CLIENT SETNAME x | COMMAND | COMMAND INFO get | SLOWLOG GET 1 | PING | ECHO $value | TIME""",
        has_subscribers=True,
    ),
}

AT_GATEWAY = Family(
    "SET s $value; HSET h $pairs; RPUSH l $members; ZADD z $scored",
    """GET s | SET s $value | HGET h $member | INCR n | INCR n; GET n | MULTI; INCR n; EXPIRE n 1000; EXEC | LRANGE l 0 -1
    HGETALL h | HMGET h $members | ZRANGE z 0 -1 WITHSCORES""",
)
