"""The rows of apps/compare/wide for Redis clients, with pipelines on one connection."""

import contextlib
import functools
import hashlib
from collections.abc import Callable, Iterator, Sequence

from common import Processes
from wide_commands import AT_GATEWAY, FAMILIES, SCRIPTS, Family
from wide_servers import Connection, Server, Valkey, start_gateway, start_node
from wide_timing import SIZES, Plan, Result, Side

MAX_PIPELINE_STEPS, MAX_PIPELINE_BYTES = 200, 4 << 20


def encode_words(words: Sequence[object]) -> tuple[int, bytes]:
    """Returns the number of the words, and their bulk strings."""
    return len(words), "".join(f"${len(word)}\r\n{word}\r\n" for word in map(str, words)).encode()


class Input:
    """The variables of wide_commands.py, for one size."""

    def __init__(self, plan: Plan, size: str) -> None:
        self.plan, generator = plan, plan.generator(size)
        count, value_bytes = plan.draw_size(size, 10, 30_000), plan.draw_size(size, 30, 1_000_000)
        self.subscribers = plan.draw_size(size, 2, 20)
        names = [generator.randbytes(generator.randint(6, 10)).hex() for _ in range(count + count // 2)]
        self.members = names[:count]
        variables: dict[str, Sequence[object]] = {
            "value": [generator.randbytes(value_bytes // 2).hex()],
            "bits": [value_bytes // 2 * 16],
            "count": [count],
            "members": self.members,
            "others": names[-count:],
            "pairs": [word for member in self.members for word in (member, generator.randrange(10**9))],
            "scored": [word for member in self.members for word in (generator.randrange(4 * count) / 4, member)],
            "return_sha": [hashlib.sha1(SCRIPTS["return"].encode()).hexdigest()],
            **{name: [script] for name, script in SCRIPTS.items()},
        }
        self.encoded = {"$" + name: encode_words(words) for name, words in variables.items()}

    def encode(self, step: str, index: int = 0) -> bytes:
        known = self.encoded | {"$member": encode_words([self.members[index]]), "$index": encode_words([index])}
        commands = []
        for command in step.split(";"):
            counts, parts = zip(*(known.get(word) or encode_words([word]) for word in command.split()))
            commands += [b"*%d\r\n" % sum(counts), *parts]
        return b"".join(commands)

    def pipeline(self, step: str) -> list[bytes]:
        length = max(1, min(MAX_PIPELINE_STEPS, MAX_PIPELINE_BYTES // len(self.encode(step))))
        return [self.encode(step, index) for index in self.plan.generator(step).choices(range(len(self.members)), k=length)]


@contextlib.contextmanager
def prepared(server: Server, family: Family, drawn: Input) -> Iterator[Callable[[str], Side]]:
    """Replaces the server's data with that of the family. Yields a function that returns the side for a step."""
    with Connection(server.port) as connection, contextlib.ExitStack() as stack:
        connection.exchange(drawn.encode("FLUSHALL SYNC; " + family.setup))
        subscribers = [stack.enter_context(Connection(server.port)) for _ in range(drawn.subscribers * family.has_subscribers)]
        for subscriber in subscribers:
            subscriber.client("SUBSCRIBE", "news")
        yield lambda step: connection.pipelining(
            drawn.pipeline(step), server.cpu_seconds, subscribers if "PUBLISH news" in step else []
        )


def compare_families(plan: Plan, families: dict[str, Family], *starters: Callable[[Processes], Server]) -> Iterator[Result]:
    """`starters` start Synod and its reference."""
    with Processes() as processes:
        servers = functools.cache(lambda: [start(processes) for start in starters])
        for size in SIZES:
            drawn = Input(plan, size)
            for group, family in families.items():
                if not (rows := plan.select(group, size, [f"`{step}`" for step in family.steps])):
                    continue
                synod, reference = servers()
                with prepared(synod, family, drawn) as at_synod, prepared(reference, family, drawn) as at_reference:
                    for name, step in rows.items():
                        yield plan.compare(name, at_synod(step.strip("`")), at_reference(step.strip("`")), reference.name)


def whole_node(plan: Plan) -> Iterator[Result]:
    return compare_families(plan, {"redis " + name: family for name, family in FAMILIES.items()}, start_node, Valkey)


def gateway_only(plan: Plan) -> Iterator[Result]:
    return compare_families(plan, {"gateway": AT_GATEWAY}, start_gateway, start_node)
