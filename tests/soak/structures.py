"""The workloads for transactions, queues and streams. A window has one object of each class, which holds the history of its keys.

`MIX` has the relative frequency of each kind of request. `draw` returns the commands of a request, and a function that records its
outcome. That function gets an Operation and the last reply, and is not called for a refusal. `check` gets the replies to
`final_reads`, and returns counts for the statistics."""

import queue

from queues import EMPTY, FIRST_ID, check_group, check_queue, check_stream
from serializability import Step, Transaction, check_transactions

NO_RESULT = object()  # replaces the reply if the outcome is unknown or the result was lost
BLOCK_MS = (10, 10, 100, 1000)  # Even the longest wait leaves request-timeout before the client gives up.


def multi(commands):
    return [["MULTI"], *commands, ["EXEC"]]


def recorder(history, wrote=None, result_of=lambda reply: reply):
    def record(operation, reply):
        operation.wrote, operation.saw = wrote, None if reply is NO_RESULT else result_of(reply)
        history.append(operation)

    return record


class Transactions:
    MIX = {"EXEC": 2, "EVAL": 2, "LRANGE": 1}
    LISTS, MAX_STEPS = 8, 4
    SCRIPT = """local replies = {}
for i, key in ipairs(KEYS) do
  replies[i] = ARGV[i] == '' and redis.call('LRANGE', key, 0, -1) or redis.call('RPUSH', key, ARGV[i])
end
return replies"""

    def __init__(self, window):
        self.keys = [window.key("t", i) for i in range(self.LISTS)]
        self.history = []

    def draw(self, kind, rng, name):
        appended = (
            [None]
            if kind == "LRANGE"
            else [rng.choice([None, b"%s.%d" % (name, i)]) for i in range(rng.randint(2, self.MAX_STEPS))]
        )
        keys = rng.choices(self.keys, k=len(appended))

        def record(operation, reply):
            results = [None] * len(keys) if reply is NO_RESULT else [reply] if kind == "LRANGE" else reply
            steps = [Step(*each) for each in zip(keys, appended, results, strict=True)]
            self.history.append(Transaction(operation.client, operation.call, operation.end, steps))

        if kind == "EVAL":
            return [["EVAL", self.SCRIPT, len(keys), *keys, *(each or "" for each in appended)]], record
        commands = [["RPUSH", key, element] if element else ["LRANGE", key, 0, -1] for key, element in zip(keys, appended)]
        return multi(commands) if kind == "EXEC" else commands, record

    def final_reads(self):
        return [["LRANGE", key, 0, -1] for key in self.keys]

    def check(self, *lists):
        check_transactions(self.history, dict(zip(self.keys, lists)))
        return {"transactions": len(self.history)}


class Queue:
    MIX = {"RPUSH": 5, "LPOP": 1, "BLPOP": 2, "LMOVE": 1, "BLMOVE": 2}  # More pops than pushes, so that clients have to wait.

    def __init__(self, window):
        self.keys = [window.key("q", 0), window.key("q", 1)]  # the queue, and the destination of moves
        self.pushes, self.pops, self.moves = [], [], []
        self.blocking_pops = []

    def draw(self, kind, rng, name):
        if kind == "RPUSH":
            return [[kind, self.keys[0], name]], recorder(self.pushes, name)

        def element_of(reply):
            return EMPTY if reply is None else reply[1] if kind == "BLPOP" else reply

        timeout = [rng.choice(BLOCK_MS) / 1000] if kind in ("BLPOP", "BLMOVE") else []
        if kind in ("LPOP", "BLPOP"):
            return [[kind, self.keys[0], *timeout]], recorder(
                self.pops if kind == "LPOP" else self.blocking_pops, result_of=element_of
            )
        return [[kind, *self.keys, "LEFT", "RIGHT", *timeout]], recorder(self.moves, result_of=element_of)

    def final_reads(self):
        return [["LRANGE", key, 0, -1] for key in self.keys]

    def check(self, remaining, moved):
        lost = check_queue(self.pushes, self.pops + self.blocking_pops, self.moves, remaining, moved, self.blocking_pops)
        return {"queue elements": len(self.pushes), "lost by pops without a result": lost}


def entries_of(reply):
    return [(entry_id, element) for entry_id, (_, element) in reply]


class Stream:
    MIX = {"XADD": 4, "XREAD": 1, "XREADGROUP": 4, "XACK": 3}
    CREATE = (
        "if redis.call('EXISTS', KEYS[1]) == 0 then redis.call('XGROUP', 'CREATE', KEYS[1], 'group', 0, 'MKSTREAM') end return 1"
    )

    def __init__(self, window):
        self.key = window.key("s", 0)
        self.keys = [self.key]
        self.exists = False
        self.additions, self.reads, self.deliveries, self.acknowledgements = [], [], [], []
        self.unacknowledged = queue.SimpleQueue()  # ids

    def draw(self, kind, rng, name):
        if not self.exists:
            return [["EVAL", self.CREATE, 1, self.key]], self.record_creation
        if kind == "XADD":
            return [[kind, self.key, "*", "element", name]], recorder(self.additions, name)
        block = rng.choice([[], ["BLOCK", rng.choice(BLOCK_MS)]])
        if kind == "XREAD":
            after = rng.choice([each.saw for each in self.additions[-3:] if each.saw] or [FIRST_ID])
            return (
                [[kind, *block, "STREAMS", self.key, after]],
                recorder(self.reads, result_of=lambda reply: (after, entries_of(reply[0][1]) if reply else [])),
            )
        if kind == "XACK":
            try:
                entry_id = self.unacknowledged.get_nowait()
                return [[kind, self.key, "group", entry_id]], recorder(self.acknowledgements, entry_id)
            except queue.Empty:
                pass  # Fetch an entry instead.
        return (
            [["XREADGROUP", "GROUP", "group", rng.choice("xyz"), "COUNT", 1, *block, "STREAMS", self.key, ">"]],
            recorder(self.deliveries, result_of=self.receive),
        )

    def record_creation(self, _, reply):
        if reply is not NO_RESULT:
            self.exists = True

    def receive(self, reply):
        if reply is None:
            return EMPTY
        [(entry_id, element)] = entries_of(reply[0][1])
        self.unacknowledged.put(entry_id)
        return element

    def final_reads(self):
        return [["XRANGE", self.key, "-", "+"], ["XINFO", "GROUPS", self.key], ["XPENDING", self.key, "group", "-", "+", 1 << 20]]

    def check(self, entries, groups, pending):
        if not self.exists:  # A fault has lasted for the whole window.
            return {}
        entries, [group] = entries_of(entries), groups
        check_stream(self.additions, [each for each in self.reads if each.saw], entries)
        check_group(
            self.additions,
            self.deliveries,
            self.acknowledgements,
            entries,
            group[group.index(b"last-delivered-id") + 1],
            [each[0] for each in pending],
        )
        return {"stream entries": len(entries)}


STRUCTURES = (Transactions, Queue, Stream)
