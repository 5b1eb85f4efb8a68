"""Generates random commands that both Synod and Redis support, with edge-case arguments."""

KEYS = [b"a", b"b", b"c", b"", b"with blank", b"\x00\xff\r\n"]
VALUES = [b"", b"v", b"hello world", b"0", b"1", b"-1", b"10", b"9223372036854775807", b"-9223372036854775808", b"3.5", b"1e3", b"1e256",
          b"1e4000", b" 1", b"1 ", b"0x10", b"nan", b"inf", b"\x00\xff\r\n", b"x" * 300]
NUMBERS = [b"0", b"1", b"-1", b"2", b"-2", b"10", b"-100", b"100", b"9223372036854775807", b"-9223372036854775808", b"9223372036854775808",
           b"-9223372036854775809", b"99999999999999999999", b"", b"abc", b"1.5", b"01", b"+1", b"-0", b" 1", b"1 ", b"1e3", b"0x1", b"\x00"]
# Even as milliseconds, none of these elapses during a sequence. Expiry is tested by separate "expire" steps.
EXPIRIES = [b"60000", b"70000", b"100000", b"300000", b"0", b"-1", b"4102444800", b"4102444800000", b"9223372036854775807",
            b"-9223372036854775808", b"9223372036854775", b"9223372036854776", b"-9223372036854775", b"-9223372036854776",
            b"9223372036854775808", b"", b"x", b"1.5", b"+100", b"0100", b" 100"]
SHORT_TIMES = [b"1", b"2", b"10", b"100"]  # the other arguments that would elapse
FLOATS = [b"0", b"1", b"-1", b"1.5", b"0.1", b"-0.1", b"3.0e3", b"1e256", b"1e300", b"-1e300", b"1e4931", b"1e4933", b"1e-20", b"1e-5000",
          b"inf", b"+inf", b"-inf", b"infinity", b"nan", b"0x1p3", b"0x1g", b"", b" 1", b"1 ", b"+5", b"5.", b".5", b"-.5", b"1e", b"-0", b"1,5",
          b"17179869184.25", b"9223372036854775807", b"1" * 300, b"\x001", b"1\x00"]
PATTERNS = [b"*", b"?", b"[a-b]", b"[^a]", b"[b-a]", b"\\a", b"a*", b"*b*", b"", b"[", b"[a", b"[^", b"[]a]", b"a\\", b"[a\\]b]", b"w* *k",
            b"[a-", b"[\\", b"**", b"*?*", b"nothing"]
CURSORS = [b"0", b"-1", b"+0", b" 0", b"0 ", b"", b"x", b"99999999999999999999", b"18446744073709551615", b"00", b"-0"]

# Placeholders: K key, V value, N number, E expiry, F float, P pattern, C cursor, A anything. K+ and KV+ mean one or more. The
# options after "?" appear in any number and order.
MACHINE = {
    "GET": "K", "GETDEL": "K", "STRLEN": "K", "INCR": "K", "DECR": "K", "PERSIST": "K", "TTL": "K", "PTTL": "K", "EXPIRETIME": "K",
    "PEXPIRETIME": "K", "TYPE": "K", "INCRBY": "K N", "DECRBY": "K N", "INCRBYFLOAT": "K F", "APPEND": "K V", "GETSET": "K V", "SETNX": "K V",
    "SETEX": "K E V", "PSETEX": "K E V", "GETRANGE": "K N N", "SUBSTR": "K N N", "SETRANGE": "K N V", "MGET": "K+", "DEL": "K+",
    "UNLINK": "K+", "EXISTS": "K+", "TOUCH": "K+", "MSET": "KV+", "MSETNX": "KV+", "RENAME": "K K", "RENAMENX": "K K",
    "COPY": "K K ?REPLACE|DB N|DB 0", "SET": "K V ?NX|XX|GET|KEEPTTL|EX E|PX E|EXAT E|PXAT E|PERSIST",
    "GETEX": "K ?PERSIST|EX E|PX E|EXAT E|PXAT E|KEEPTTL|NX", "EXPIRE": "K E ?NX|XX|GT|LT", "PEXPIRE": "K E ?NX|XX|GT|LT",
    "EXPIREAT": "K E ?NX|XX|GT|LT", "PEXPIREAT": "K E ?NX|XX|GT|LT", "KEYS": "P", "SCAN": "C ?MATCH P|COUNT N|COUNT 1000000|TYPE string|TYPE hash|TYPE none",
    "RANDOMKEY": "", "DBSIZE": "", "FLUSHALL": "?SYNC|ASYNC|NO", "FLUSHDB": "?SYNC|ASYNC|NO",
}
CONNECTION = ["PING", "PING A", "ECHO V", "HELLO", "HELLO 2", "HELLO 3", "HELLO N", "HELLO 3 AUTH default A", "HELLO 3 AUTH bob A",
              "HELLO 2 SETNAME A", "HELLO 3 ?AUTH|SETNAME me|AUTH default x|BOGUS", "AUTH A", "AUTH default A", "AUTH bob A", "AUTH A A A",
              "SELECT N", "SELECT 0", "QUIT", "QUIT A", "RESET", "RESET A", "TIME", "ECHO", "NOSUCH A A", "UNWATCH", "UNWATCH A", "INFO A",
              "INFO server clients", "INFO"]
SERVER = ["CLIENT", "CLIENT ID", "CLIENT ID A", "CLIENT GETNAME", "CLIENT SETNAME A", "CLIENT SETNAME me", "CLIENT INFO", "CLIENT INFO A",
          "CLIENT LIST", "CLIENT LIST A", "CLIENT KILL", "CLIENT KILL A", "CLIENT KILL 127.0.0.1:1", "CLIENT KILL ID 1000000",
          "CLIENT KILL ID 0", "CLIENT KILL ID x", "CLIENT KILL ID 9223372036854775808", "CLIENT KILL ADDR A", "CLIENT KILL SKIPME A",
          "CLIENT KILL ID 1000000 SKIPME A", "CLIENT KILL ID 1000000 SKIPME yes", "CLIENT KILL ID 1000000 A",
          "CLIENT KILL TYPE normal ID 1000000", "CLIENT HELP A", "CLIENT A", "CLIENT NOPE A", "COMMAND", "COMMAND COUNT", "COMMAND COUNT A",
          "COMMAND INFO get A", "COMMAND INFO set mset rename copy", "COMMAND INFO nosuch", "COMMAND HELP A", "COMMAND A", "CONFIG", "CONFIG GET",
          "CONFIG GET A", "CONFIG GET maxclients", "CONFIG GET timeout maxclients nosuch", "CONFIG GET max?lients",
          "CONFIG GET databases maxclients", "CONFIG GET nosuch*", "CONFIG HELP A", "CONFIG NOPE"]
TRANSACTION = ["MULTI", "MULTI", "MULTI", "EXEC", "EXEC", "EXEC", "EXEC A", "DISCARD", "DISCARD A", "MULTI A", "WATCH K", "WATCH K K", "WATCH", "UNWATCH"]

# No line contains a zero byte, because Redis hangs on such a line.
LINES = [b"PING", b"  ping  ", b"SET k he\"llo\"", b"SET k a\"b c\"", b"SET k \"a\"b", b"SET k 'it\\'s'", b"SET k \"\\x41\\n\\q\\\"\"", b"SET k \"open",
         b"SET k 'open", b"SET k ''", b"ECHO \"\\x4\"", b"ECHO 'a\\nb'", b"ECHO a'b'c", b"ECHO \"a\" \"b\"", b"ECHO a\x0bb", b"\x0bPING",
         b"GET k", b"", b"   ", b"\t", b"MULTI", b"EXEC", b"DISCARD", b"INCR n", b"SET n 5", b"CONFIG GET", b"RESET", b"HELLO 3",
         b"HELLO 2", b"GET none", b"QUIT", b"NOSUCH 'x y'", b"SET k \\x", b"ECHO \"\\\"", b"ECHO 'a'\x0b'b'", b"WATCH k", b"EXEC 1", b"ECHO \"a\"\tb"]
BROWSER = [b"POST / HTTP/1.1\r\n", b"Host: x\r\n", b"host:\r\n"]  # These must come first: Redis drops pending replies.
PIECES = [b"*1\r\n$4\r\nPING\r\n", b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n", b"*0\r\n", b"*-1\r\n", b"*-5\r\n", b"*01\r\n",
          b"*1\n$4\nPING\n", b"*1\r\n$04\r\nPING\r\n", b"*1\r\n$-1\r\n", b"*1\r\n:4\r\n", b"*x\r\n", b"* 1\r\n", b"*1 \r\n", b"*\r\n", b"*2147483648\r\n",
          b"*2147483647\r\n$1\r\n", b"*1048577\r\n$4\r\nPING\r\n", b"*1\r\n$4\r\nPINGxx", b"*1\r\n$536870913\r\n", b"*1\r\n$\r\n", b"*1\r\n$4", b"*1\r\nx", b"*1\r\n\r\n",
          b"*1\r\n$0\r\n\r\n", b"*2\r\n$4\r\nECHO\r\n$0\r\n\r\n", b"*+1\r\n$4\r\nPING\r\n", b"*1\rx$4\rxPING\r\n", b"*99999999999999999999\r\n", b"$4\r\nPING\r\n", b"\r\n", b"\n"]


def recased(rng, word):
    return rng.choice([word, word, word.lower(), "".join(rng.choice([x.lower(), x.upper()]) for x in word)])


def argument(rng, letter):
    pools = {"K": KEYS, "V": VALUES, "N": NUMBERS, "E": EXPIRIES, "F": FLOATS, "P": PATTERNS, "C": CURSORS,
             "A": KEYS + VALUES + NUMBERS + [b"set", b"get", b"nx", b"ON"]}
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


def raw_bytes(rng):
    """Returns a list of byte strings that may violate the protocol."""
    first = [rng.choice(BROWSER)] if rng.random() < 0.05 else []
    return first + [rng.choice(PIECES) if rng.random() < 0.35 else rng.choice(LINES) + rng.choice([b"\r\n", b"\r\n", b"\n"])
            for _ in range(rng.randint(1, 6))]


def sequence(rng):
    """Returns random steps: ("send", connection, pipeline), ("raw", byte strings) or ("expire", connection, key)."""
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
