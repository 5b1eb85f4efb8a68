"""Generates random commands that both Synod and Redis support, with edge-case arguments."""

KEYS = [b"a", b"b", b"c", b"", b"with blank", b"\x00\xff\r\n"]
VALUES = [
    b"",
    b"v",
    b"hello world",
    b"0",
    b"1",
    b"-1",
    b"10",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"3.5",
    b"1e3",
    b"1e256",
    b"1e4000",
    b" 1",
    b"1 ",
    b"0x10",
    b"nan",
    b"inf",
    b"\x00\xff\r\n",
    b"x" * 300,
]
NUMBERS = [
    b"0",
    b"1",
    b"-1",
    b"2",
    b"-2",
    b"10",
    b"-100",
    b"100",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"9223372036854775808",
    b"-9223372036854775809",
    b"99999999999999999999",
    b"",
    b"abc",
    b"1.5",
    b"01",
    b"+1",
    b"-0",
    b" 1",
    b"1 ",
    b"1e3",
    b"0x1",
    b"\x00",
]
# Even as milliseconds, none of these elapses during a sequence. Expiry is tested by separate "expire" steps.
EXPIRIES = [
    b"60000",
    b"70000",
    b"100000",
    b"300000",
    b"0",
    b"-1",
    b"4102444800",
    b"4102444800000",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"9223372036854775",
    b"9223372036854776",
    b"-9223372036854775",
    b"-9223372036854776",
    b"9223372036854775808",
    b"",
    b"x",
    b"1.5",
    b"+100",
    b"0100",
    b" 100",
]
SHORT_TIMES = [b"1", b"2", b"10", b"100"]  # the other arguments that would elapse
FLOATS = [
    b"0",
    b"1",
    b"-1",
    b"1.5",
    b"0.1",
    b"-0.1",
    b"3.0e3",
    b"1e256",
    b"1e300",
    b"-1e300",
    b"1e4931",
    b"1e4933",
    b"1e-20",
    b"1e-5000",
    b"inf",
    b"+inf",
    b"-inf",
    b"infinity",
    b"nan",
    b"0x1p3",
    b"0x1g",
    b"",
    b" 1",
    b"1 ",
    b"+5",
    b"5.",
    b".5",
    b"-.5",
    b"1e",
    b"-0",
    b"1,5",
    b"17179869184.25",
    b"9223372036854775807",
    b"1" * 300,
    b"\x001",
    b"1\x00",
]
PATTERNS = [
    b"*",
    b"?",
    b"[a-b]",
    b"[^a]",
    b"[b-a]",
    b"\\a",
    b"a*",
    b"*b*",
    b"",
    b"[",
    b"[a",
    b"[^",
    b"[]a]",
    b"a\\",
    b"[a\\]b]",
    b"w* *k",
    b"[a-",
    b"[\\",
    b"**",
    b"*?*",
    b"nothing",
]
CURSORS = [b"0", b"-1", b"+0", b" 0", b"0 ", b"", b"x", b"99999999999999999999", b"18446744073709551615", b"00", b"-0"]

# Placeholders: K key, V value, N number, E expiry, F float, P pattern, C cursor, A anything. K+ and KV+ mean one or more. The
# options after "?" appear in any number and order.
MACHINE = {
    "GET": "K",
    "GETDEL": "K",
    "STRLEN": "K",
    "INCR": "K",
    "DECR": "K",
    "PERSIST": "K",
    "TTL": "K",
    "PTTL": "K",
    "EXPIRETIME": "K",
    "PEXPIRETIME": "K",
    "TYPE": "K",
    "INCRBY": "K N",
    "DECRBY": "K N",
    "INCRBYFLOAT": "K F",
    "APPEND": "K V",
    "GETSET": "K V",
    "SETNX": "K V",
    "SETEX": "K E V",
    "PSETEX": "K E V",
    "GETRANGE": "K N N",
    "SUBSTR": "K N N",
    "SETRANGE": "K N V",
    "MGET": "K+",
    "DEL": "K+",
    "UNLINK": "K+",
    "EXISTS": "K+",
    "TOUCH": "K+",
    "MSET": "KV+",
    "MSETNX": "KV+",
    "RENAME": "K K",
    "RENAMENX": "K K",
    "COPY": "K K ?REPLACE|DB N|DB 0",
    "SET": "K V ?NX|XX|GET|KEEPTTL|EX E|PX E|EXAT E|PXAT E|PERSIST",
    "GETEX": "K ?PERSIST|EX E|PX E|EXAT E|PXAT E|KEEPTTL|NX",
    "EXPIRE": "K E ?NX|XX|GT|LT",
    "PEXPIRE": "K E ?NX|XX|GT|LT",
    "EXPIREAT": "K E ?NX|XX|GT|LT",
    "PEXPIREAT": "K E ?NX|XX|GT|LT",
    "KEYS": "P",
    "SCAN": "C ?MATCH P|COUNT N|COUNT 1000000|TYPE string|TYPE hash|TYPE none",
    "RANDOMKEY": "",
    "DBSIZE": "",
    "FLUSHALL": "?SYNC|ASYNC|NO",
    "FLUSHDB": "?SYNC|ASYNC|NO",
}
# The commands of each type, with further placeholders: M member, I index, S score, B score bound, L member bound, D stream id,
# G group, U consumer, T timeout, W bit field, O bit offset. "#K" is a number of keys and those keys; "MV+" and "SM+" are pairs.
TYPES = {
    "list": {
        "LPUSH": "K M+",
        "RPUSH": "K M+",
        "LPUSHX": "K M+",
        "RPUSHX": "K M+",
        "LLEN": "K",
        "LINDEX": "K I",
        "LRANGE": "K I I",
        "LSET": "K I M",
        "LPOS": "K M ?RANK I|COUNT I|MAXLEN I",
        "LINSERT": "K BEFORE/AFTER M M",
        "LTRIM": "K I I",
        "LREM": "K I M",
        "LPOP": "K ?I",
        "RPOP": "K ?I",
        "LMPOP": "#K LEFT/RIGHT ?COUNT I",
        "LMOVE": "K K LEFT/RIGHT LEFT/RIGHT",
        "RPOPLPUSH": "K K",
        "BLPOP": "K+ T",
        "BRPOP": "K+ T",
        "BLMPOP": "T #K LEFT/RIGHT ?COUNT I",
        "BLMOVE": "K K LEFT/RIGHT LEFT/RIGHT T",
        "BRPOPLPUSH": "K K T",
    },
    "hash": {
        "HSET": "K MV+",
        "HMSET": "K MV+",
        "HSETNX": "K M V",
        "HGET": "K M",
        "HMGET": "K M+",
        "HDEL": "K M+",
        "HLEN": "K",
        "HEXISTS": "K M",
        "HSTRLEN": "K M",
        "HGETALL": "K",
        "HKEYS": "K",
        "HVALS": "K",
        "HINCRBY": "K M N",
        "HINCRBYFLOAT": "K M F",
        "HRANDFIELD": "K ?R|R WITHVALUES",
        "HSCAN": "K 0/0/0/x ?MATCH P|COUNT N|TYPE hash",
    },
    "set": {
        "SADD": "K M+",
        "SREM": "K M+",
        "SCARD": "K",
        "SMEMBERS": "K",
        "SISMEMBER": "K M",
        "SMISMEMBER": "K M+",
        "SMOVE": "K K M",
        "SPOP": "K 0/100/-1/x",
        "SRANDMEMBER": "K ?R",
        "SSCAN": "K 0/0/0/x ?MATCH P|COUNT N",
        "SINTER": "K+",
        "SUNION": "K+",
        "SDIFF": "K+",
        "SINTERSTORE": "K K+",
        "SUNIONSTORE": "K K+",
        "SDIFFSTORE": "K K+",
        "SINTERCARD": "#K ?LIMIT I",
    },
    "zset": {
        "ZADD": "K [NX|XX|GT|LT|CH|INCR] SM+",
        "ZINCRBY": "K S M",
        "ZREM": "K M+",
        "ZCARD": "K",
        "ZSCORE": "K M",
        "ZMSCORE": "K M+",
        "ZRANK": "K M",
        "ZREVRANK": "K M",
        "ZRANDMEMBER": "K ?R|R WITHSCORES",
        "ZSCAN": "K 0/0/0/x ?MATCH P|COUNT N",
        "ZPOPMIN": "K ?I",
        "ZPOPMAX": "K ?I",
        "ZMPOP": "#K MIN/MAX ?COUNT I",
        "BZPOPMIN": "K+ T",
        "BZPOPMAX": "K+ T",
        "BZMPOP": "T #K MIN/MAX ?COUNT I",
        "ZRANGE": "K I I ?REV|WITHSCORES|BYSCORE|LIMIT I I",
        "ZREVRANGE": "K I I ?WITHSCORES|REV|LIMIT I I",
        "ZCOUNT": "K B B",
        "ZRANGEBYSCORE": "K B B ?WITHSCORES|LIMIT I I|BYLEX",
        "ZREVRANGEBYSCORE": "K B B ?WITHSCORES|LIMIT I I",
        "ZREMRANGEBYRANK": "K I I",
        "ZRANGESTORE": "K K I I ?REV|BYSCORE|LIMIT I I|WITHSCORES",
        "ZREMRANGEBYSCORE": "K B B",
        "SADD": "K M+",
        "ZDIFF": "#K ?WITHSCORES|WEIGHTS S",
        "ZINTERCARD": "#K ?LIMIT I",
        "ZDIFFSTORE": "K #K",
        **{
            name + store: key + "#K ?WITHSCORES|WEIGHTS S S|WEIGHTS S|AGGREGATE SUM/MIN/MAX/x"
            for name in ["ZUNION", "ZINTER"]
            for store, key in [("", ""), ("STORE", "K ")]
        },
    },
    # Ranges of members are defined only for equal scores.
    "lex": {
        "ZADD": "K 0 M 0 M",
        "ZRANGE": "K L L BYLEX ?REV|LIMIT I I|WITHSCORES",
        "ZRANGEBYLEX": "K L L ?LIMIT I I",
        "ZLEXCOUNT": "K L L",
        "ZREVRANGEBYLEX": "K L L ?LIMIT I I",
        "ZREMRANGEBYLEX": "K L L",
        "ZRANGESTORE": "K K L L BYLEX ?REV|LIMIT I I",
    },
    "stream": {
        "XADD": "K [NOMKSTREAM|MAXLEN_I|MINID_D|MAXLEN_=_I|LIMIT_I] D MV+",
        "XLEN": "K",
        "XRANGE": "K D D ?COUNT I",
        "XREVRANGE": "K D D ?COUNT I",
        "XDEL": "K D ?D",
        "XTRIM": "K ?MAXLEN I|MINID D|MAXLEN = I|LIMIT I",
        "XSETID": "K D ?ENTRIESADDED I|MAXDELETEDID D",
        "XREAD": "[COUNT_I|BLOCK_1/-1/x|NOACK] STREAMS K ?K|D|$",
        "XACK": "K G D ?D",
        "XGROUP CREATE": "K G 0/$/2-1/x ?MKSTREAM|ENTRIESREAD I",
        "XREADGROUP": "GROUP G U [COUNT_I|BLOCK_1|NOACK] STREAMS K >/>/>/0/2-1/$",
        "XGROUP SETID": "K G 0/$/2-1/-/x ?ENTRIESREAD I",
        "XGROUP DESTROY": "K G",
        "XGROUP CREATECONSUMER": "K G U",
        "XGROUP DELCONSUMER": "K G U",
        "XGROUP": "A",
        "XINFO GROUPS": "K",
        "XPENDING": "K G ?- + I|- + I U|D D I|IDLE 0/100000/x - + I",
        "XINFO CONSUMERS": "K G",
        "XINFO STREAM": "K ?FULL|FULL COUNT I",
        "XCLAIM": "K G U 0/0/100000/x D ?D|FORCE|JUSTID|RETRYCOUNT I|LASTID D|IDLE 0/500000|TIME 5",
        "XAUTOCLAIM": "K G U 0/0/100000/x D ?COUNT I|JUSTID",
    },
    "bits": {
        "SETBIT": "K O 0/1/1/2/x",
        "GETBIT": "K O",
        "BITCOUNT": "K ?I I|BIT|BYTE",
        "BITPOS": "K 0/1/2 ?I|I I|BIT",
        "SET": "K V",
        "GET": "K",
        "BITOP": "AND/OR/XOR/NOT/x K K+",
        "BITFIELD": "K ?GET W O|SET W O N|INCRBY W O N|OVERFLOW WRAP/SAT/FAIL/x",
        "BITFIELD_RO": "K ?GET W O|SET W O N",
    },
    # These keys are never read as strings, because Redis caches the count within them.
    "hyperloglog": {"PFADD": "#1/#2 ?M|N|N N N", "PFCOUNT": "#1/#2 ?#1/#2/#3|K", "PFMERGE": "#1/#2/#3 ?#1/#2|K"},
    # Redis refuses to sort numbers after any earlier overflow, because it does not reset errno. So they have a test of their own.
    "sorting": {
        name: "K ALPHA ?DESC|ASC|LIMIT I I|GET #/weight-*/hash-*->field/hash-*->/none|STORE K" for name in ["SORT", "SORT_RO"]
    },
    "channels": {
        "PUBLISH": "K V",
        "SPUBLISH": "K V",
        "PUBSUB NUMSUB": "?K",
        "PUBSUB SHARDNUMSUB": "?K",
        "PUBSUB CHANNELS": "?P",
        "PUBSUB NUMPAT": "",
        "PUBSUB SHARDCHANNELS": "?P",
        "PUBSUB": "A",
    },
}
# These commands fill a key, so that the others find something.
FILLERS = {
    "list": ["RPUSH K M M M M"],
    "hash": ["HSET K M V M V M V"],
    "set": ["SADD K M M M"],
    "zset": ["ZADD K 1 M 2 M 2 M S M"],
    "lex": ["ZADD K 0 M 0 M 0 M 0 M"],
    "bits": ["SET K V"],
    "hyperloglog": ["PFADD #1/#2 M N"],
    "sorting": [
        "RPUSH K 3 1 10/x 1/-5",
        "SADD K 2 1 10/x",
        "ZADD K 1 2 2 1 0/3 10/x",
        "MSET weight-1 S weight-2 S",
        "HSET hash-1 field S",
    ],
    "channels": ["PING"],
    "stream": [
        "XADD a 1-1 f v",
        "XADD a 2-1 f v g w",
        "XADD a 2-* f v",
        "XADD a 5-5 f v",
        "XGROUP CREATE a g 0",
        "XREADGROUP GROUP g u COUNT 2 STREAMS a >",
    ],
}
ANY_TYPE = [
    "DEL K",
    "TYPE K",
    "RENAME K K",
    "COPY K K ?REPLACE|DB 1",
    "MOVE K 0/1/16/x",
    "SELECT 0/1",
    "SET K V",
    "GET K",
    "EXPIRE K 100000",
    "TTL K",
    "SCAN 0 COUNT 1000000 TYPE list/set/zset/hash/stream",
    "FLUSHDB",
    "MULTI",
    "EXEC",
    "EXEC",
    "HELLO 2/3/3",
    "APPEND K V",
    "MGET K+",
]
SUBSCRIPTIONS = [prefix + verb + " K" for prefix in ["", "P", "S"] for verb in ["SUBSCRIBE", "UNSUBSCRIBE"]]
MEMBERS = [b"a", b"b", b"c", b"d", b"", b"1", b"\x00\xff", b"x" * 2000]
INDEXES = [b"0", b"1", b"-1", b"2", b"-2", b"3", b"-3", b"100", b"-100"]
SCORES = [b"0", b"1", b"2", b"-1", b"1.5", b"0.1", b"1e20", b"inf", b"-inf", b"1e308", b"123456789012345678"]
IDS = [b"0", b"1", b"1-1", b"2-1", b"2-2", b"2", b"5-5", b"6-1", b"7-*", b"-", b"+", b"(2-1", b"(5"]
ODD_IDS = [
    b"0-0",
    b"0-*",
    b"",
    b"x",
    b"1-",
    b"-1",
    b"1-2-3",
    b"01-02",
    b" 1",
    b"(",
    b"(-",
    b"(0-0",
    b"18446744073709551615-18446744073709551615",
    b"(18446744073709551615-18446744073709551615",
    b"18446744073709551616",
    b"5-18446744073709551615",
    b"$",
    b">",
]
# The usual values of a placeholder, and the rare ones.
TYPED_POOLS = {
    "M": (MEMBERS[:4], MEMBERS),
    "I": (INDEXES, NUMBERS),
    "S": (SCORES, [x for x in FLOATS if x != b"-0"]),
    "D": (IDS, ODD_IDS),
    "B": (SCORES + [b"(1", b"(2", b"(-inf", b"+inf"], FLOATS + [b"("]),
    "G": ([b"g"], [b"h", b""]),
    "U": ([b"u", b"v"], [b""]),
    "L": ([b"-", b"+", b"[a", b"(a", b"[c", b"(c", b"[", b"[bb"], [b"", b"a", b"-x", b"("]),
    "T": ([b"0.001"], [b"-1", b"x", b"", b"1e300"]),
    "R": ([b"0", b"1", b"2", b"-1", b"-5", b"100"], [b"x", b"-9223372036854775808"]),
    "W": ([b"u1", b"u8", b"i8", b"i5", b"u63", b"i64", b"i1"], [b"u64", b"i0", b"i65", b"x8", b"", b"I8"]),
    "O": ([b"0", b"1", b"7", b"8", b"13", b"100"], [b"#1", b"#3", b"-1", b"x", b"#", b"4294967296"]),
}
CONNECTION = [
    "PING",
    "PING A",
    "ECHO V",
    "HELLO",
    "HELLO 2",
    "HELLO 3",
    "HELLO N",
    "HELLO 3 AUTH default A",
    "HELLO 3 AUTH bob A",
    "HELLO 2 SETNAME A",
    "HELLO 3 ?AUTH|SETNAME me|AUTH default x|BOGUS",
    "AUTH A",
    "AUTH default A",
    "AUTH bob A",
    "AUTH A A A",
    "SELECT N",
    "SELECT 0",
    "QUIT",
    "QUIT A",
    "RESET",
    "RESET A",
    "TIME",
    "ECHO",
    "NOSUCH A A",
    "UNWATCH",
    "UNWATCH A",
    "INFO A",
    "INFO server clients",
    "INFO",
]
SERVER = [
    "CLIENT",
    "CLIENT ID",
    "CLIENT ID A",
    "CLIENT GETNAME",
    "CLIENT SETNAME A",
    "CLIENT SETNAME me",
    "CLIENT INFO",
    "CLIENT INFO A",
    "CLIENT LIST",
    "CLIENT LIST A",
    "CLIENT KILL",
    "CLIENT KILL A",
    "CLIENT KILL 127.0.0.1:1",
    "CLIENT KILL ID 1000000",
    "CLIENT KILL ID 0",
    "CLIENT KILL ID x",
    "CLIENT KILL ID 9223372036854775808",
    "CLIENT KILL ADDR A",
    "CLIENT KILL SKIPME A",
    "CLIENT KILL ID 1000000 SKIPME A",
    "CLIENT KILL ID 1000000 SKIPME yes",
    "CLIENT KILL ID 1000000 A",
    "CLIENT LIST TYPE A",
    "CLIENT LIST ID x",
    "CLIENT LIST ID",
    "CLIENT KILL TYPE A",
    "CLIENT KILL TYPE master",
    "CLIENT KILL LADDR A",
    "CLIENT KILL USER nobody",
    "CLIENT KILL USER default ID 1000000",
    "CLIENT KILL TYPE normal ID 1000000",
    "CLIENT HELP A",
    "CLIENT A",
    "CLIENT NOPE A",
    "COMMAND",
    "COMMAND COUNT",
    "COMMAND COUNT A",
    "COMMAND INFO get A",
    "COMMAND INFO set mset rename copy",
    "COMMAND INFO nosuch",
    "COMMAND HELP A",
    "COMMAND A",
    "CONFIG",
    "CONFIG GET",
    "CONFIG GET A",
    "CONFIG GET maxclients",
    "CONFIG GET timeout maxclients nosuch",
    "CONFIG GET max?lients",
    "CONFIG GET databases maxclients",
    "CONFIG GET nosuch*",
    "CONFIG HELP A",
    "CONFIG NOPE",
    "MEMORY",
    "MEMORY NOPE",
    "MEMORY USAGE",
    "MEMORY USAGE absent",
    "MEMORY USAGE absent SAMPLES N",
    "MEMORY USAGE absent A",
    "WAIT 0",
    "WAIT x N",
    "WAIT N x",
    "WAIT 0 -1",
]
TRANSACTION = [
    "MULTI",
    "MULTI",
    "MULTI",
    "EXEC",
    "EXEC",
    "EXEC",
    "EXEC A",
    "DISCARD",
    "DISCARD A",
    "MULTI A",
    "WATCH K",
    "WATCH K K",
    "WATCH",
    "UNWATCH",
]

# No line contains a zero byte, because Redis hangs on such a line.
LINES = [
    b"PING",
    b"  ping  ",
    b'SET k he"llo"',
    b'SET k a"b c"',
    b'SET k "a"b',
    b"SET k 'it\\'s'",
    b'SET k "\\x41\\n\\q\\""',
    b'SET k "open',
    b"SET k 'open",
    b"SET k ''",
    b'ECHO "\\x4"',
    b"ECHO 'a\\nb'",
    b"ECHO a'b'c",
    b'ECHO "a" "b"',
    b"ECHO a\x0bb",
    b"\x0bPING",
    b"GET k",
    b"",
    b"   ",
    b"\t",
    b"MULTI",
    b"EXEC",
    b"DISCARD",
    b"INCR n",
    b"SET n 5",
    b"CONFIG GET",
    b"RESET",
    b"HELLO 3",
    b"HELLO 2",
    b"GET none",
    b"QUIT",
    b"NOSUCH 'x y'",
    b"SET k \\x",
    b'ECHO "\\"',
    b"ECHO 'a'\x0b'b'",
    b"WATCH k",
    b"EXEC 1",
    b'ECHO "a"\tb',
]
BROWSER = [b"POST / HTTP/1.1\r\n", b"Host: x\r\n", b"host:\r\n"]  # These must come first: Redis drops pending replies.
PIECES = [
    b"*1\r\n$4\r\nPING\r\n",
    b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n",
    b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n",
    b"*0\r\n",
    b"*-1\r\n",
    b"*-5\r\n",
    b"*01\r\n",
    b"*1\n$4\nPING\n",
    b"*1\r\n$04\r\nPING\r\n",
    b"*1\r\n$-1\r\n",
    b"*1\r\n:4\r\n",
    b"*x\r\n",
    b"* 1\r\n",
    b"*1 \r\n",
    b"*\r\n",
    b"*2147483648\r\n",
    b"*2147483647\r\n$1\r\n",
    b"*1048577\r\n$4\r\nPING\r\n",
    b"*1\r\n$4\r\nPINGxx",
    b"*1\r\n$536870913\r\n",
    b"*1\r\n$\r\n",
    b"*1\r\n$4",
    b"*1\r\nx",
    b"*1\r\n\r\n",
    b"*1\r\n$0\r\n\r\n",
    b"*2\r\n$4\r\nECHO\r\n$0\r\n\r\n",
    b"*+1\r\n$4\r\nPING\r\n",
    b"*1\rx$4\rxPING\r\n",
    b"*99999999999999999999\r\n",
    b"$4\r\nPING\r\n",
    b"\r\n",
    b"\n",
]


def command_names():
    """Returns the names of all commands that the sequences use."""
    lines = [
        *MACHINE,
        *(name for commands in TYPES.values() for name in commands),
        *ANY_TYPE,
        *SUBSCRIPTIONS,
        *CONNECTION,
        *SERVER,
        *TRANSACTION,
    ]
    return {line.split()[0] for line in lines}


def recased(rng, word):
    return rng.choice([word, word, word.lower(), "".join(rng.choice([x.lower(), x.upper()]) for x in word)])


def argument(rng, letter):
    if letter in TYPED_POOLS:
        return rng.choice(TYPED_POOLS[letter][rng.random() < 0.12])
    pools = {
        "K": KEYS,
        "V": VALUES,
        "N": NUMBERS,
        "E": EXPIRIES,
        "F": FLOATS,
        "P": PATTERNS,
        "C": CURSORS,
        "A": KEYS + VALUES + NUMBERS + [b"set", b"get", b"nx", b"ON"],
    }
    if letter == "K":
        return rng.choice(KEYS[:3] if rng.random() < 0.85 else KEYS)
    if letter == "V" and rng.random() < 0.5:
        return rng.choice(VALUES[:7])
    if letter == "E" and rng.random() < 0.5:
        return rng.choice(EXPIRIES[:4])
    return rng.choice(pools[letter])


def filled(rng, words):
    """Replaces the placeholders in `words` by random arguments."""
    out = []
    for i, word in enumerate(words):
        if word == "K+":
            out += [argument(rng, "K") for _ in range(rng.randint(1, 4))]
        elif word == "KV+":
            for _ in range(rng.randint(1, 3)):
                out += [argument(rng, "K"), argument(rng, "V")]
        elif word in ("M+", "MV+", "SM+"):
            out += [argument(rng, letter) for _ in range(rng.randint(1, 3)) for letter in word[:-1]]
        elif word == "#K":
            keys = filled(rng, ["K+"])[:3]
            out += [b"%d" % len(keys) if rng.random() < 0.9 else rng.choice(INDEXES)] + keys
        elif word.startswith("["):
            for _ in range(rng.choice([0, 0, 1, 2])):
                out += filled(rng, rng.choice(word[1:-1].split("|")).split("_"))
        elif "/" in word and not word.startswith("?"):
            out.append(recased(rng, rng.choice(word.split("/"))).encode())
        elif word.startswith("?"):
            options = " ".join(words[i:])[1:].split("|")
            for _ in range(rng.choice([0, 0, 1, 1, 1, 2, 3])):
                out += filled(rng, rng.choice(options).split())
            break
        else:
            out.append(argument(rng, word) if len(word) == 1 and word.isupper() else recased(rng, word).encode())
    return out


def command(rng):
    """Returns one random command as a list of byte strings."""
    kind = rng.random()
    if kind < 0.62:
        name = rng.choice(list(MACHINE))
        args = filled(rng, (name + " " + MACHINE[name]).split())
    else:
        args = filled(rng, rng.choice(TRANSACTION if kind < 0.78 else CONNECTION if kind < 0.87 else SERVER).split())
    spared = args[0].lower() == b"config" or [x.lower() for x in args[:2]] == [b"client", b"kill"]  # might kill our connection
    spared |= args[0].lower() in (b"wait", b"memory")  # might become valid, and then describes the server
    if rng.random() < 0.08 and not spared:  # Corrupt the arguments.
        change, wrong = rng.randrange(3), argument(rng, "A")
        if wrong in SHORT_TIMES and "E" in MACHINE.get(args[0].decode().upper(), "").replace("|", " ").split():
            wrong = EXPIRIES[0]
        if change == 0 and len(args) > 1:
            args.pop()
        elif change == 1:
            args.append(wrong)
        elif len(args) > 1:
            args[rng.randrange(1, len(args))] = wrong
    return args


def typed_command(rng, kind):
    """Returns a random command for one type, or for any type."""
    if rng.random() < 0.15:
        return filled(rng, rng.choice(ANY_TYPE).split())
    name = rng.choice(list(TYPES[kind]))
    args = filled(rng, (name + " " + TYPES[kind][name]).split())
    may_wait = "T" in TYPES[kind][name].split() or "BLOCK" in TYPES[kind][name]  # Another argument would become the timeout.
    if rng.random() < 0.06 and not may_wait and name != "SPOP":  # After SPOP of one member, the sets would differ.
        args = args[:-1] if rng.random() < 0.5 and len(args) > 1 else args + [rng.choice([b"x", b"1", b""])]
    return args


def typed_sequence(rng):
    kind = rng.choice(list(TYPES) + ["zset", "stream", "stream"])
    first = [[b"HELLO", rng.choice([b"2", b"3"])]] + [
        filled(rng, line.split()) for line in FILLERS[kind] * (1 if kind == "stream" else 3)
    ]
    return [("send", 0, first)] + [
        ("send", rng.choice([0, 0, 0, 1]), [typed_command(rng, kind) for _ in range(rng.choice([1, 1, 3, 6]))])
        for _ in range(rng.randint(5, 25))
    ]


def subscriber_sequence(rng):
    """Returns commands with one reply each. No message arrives, because nothing is published."""
    others = ["PING", "PING V", "GET K", "RESET", "HELLO 2/3", "SUBSCRIBE"]
    counts = ["PUBSUB NUMSUB K+", "PUBSUB SHARDNUMSUB K+", "PUBSUB NUMPAT", "PUBSUB CHANNELS ?P", "PUBSUB SHARDCHANNELS"]
    return [
        step
        for _ in range(rng.randint(2, 8))
        for step in [
            ("send", 0, [filled(rng, rng.choice(SUBSCRIPTIONS + others).split())]),
            ("count", 1, [filled(rng, rng.choice(counts).split())]),
        ]
    ]


def raw_bytes(rng):
    """Returns a list of byte strings that may violate the protocol."""
    first = [rng.choice(BROWSER)] if rng.random() < 0.05 else []
    return first + [
        rng.choice(PIECES) if rng.random() < 0.35 else rng.choice(LINES) + rng.choice([b"\r\n", b"\r\n", b"\n"])
        for _ in range(rng.randint(1, 6))
    ]


def sequence(rng):
    """Returns random steps: ("send", connection, pipeline), ("raw", byte strings) or ("expire", connection, key). A "count" is a
    "send" whose reply may need a moment to become equal."""
    if (kind := rng.random()) < 0.65:
        return subscriber_sequence(rng) if kind < 0.03 else typed_sequence(rng)
    steps = []
    for _ in range(rng.randint(1, 14)):
        kind = rng.random()
        if kind < 0.08:
            steps.append(("raw", raw_bytes(rng)))
        elif kind < 0.11:
            steps.append(("expire", rng.randrange(2), argument(rng, "K")))
        else:
            steps.append(("send", rng.choice([0, 0, 1]), [command(rng) for _ in range(rng.choice([1, 1, 1, 2, 3, 6]))]))
    return steps
