"""Selects, calibrates and times the rows of apps/compare/wide."""

import dataclasses
import random
import re
import statistics
import sys
import time
from collections.abc import Callable

SIZES = ("small", "large")
ROUND_CPU_SECONDS, MAX_ROUND_WALL_SECONDS = 0.025, 0.15

# A side of a comparison. Performs a number of steps, and returns their cost in seconds.
Side = Callable[[int], float]


@dataclasses.dataclass(frozen=True)
class Result:
    """The figures of one row, per step."""

    name: str
    reference: str
    synod_seconds: float
    reference_seconds: float

    @property
    def ratio(self) -> float:
        return self.synod_seconds / self.reference_seconds


def cpu_seconds(*pids: int) -> float:
    """Returns the CPU time of all threads of these processes."""
    time.sleep(0.001)  # The clock of a running thread lags by up to a tick, so let the servers become idle.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)  # Linux's result of clock_getcpuclockid, which Python lacks


def timed(perform: Callable[[int], object], clock: Callable[[], float]) -> Side:
    def side(steps: int) -> float:
        before = clock()
        perform(steps)
        return clock() - before

    return side


def calibrate(side: Side) -> int:
    """Returns the number of steps that fill a round. Also warms the side up."""

    def share_of_round(steps: int) -> float:
        start = time.monotonic()
        return max(side(steps) / ROUND_CPU_SECONDS, (time.monotonic() - start) / MAX_ROUND_WALL_SECONDS)

    steps = 1
    while True:
        share = share_of_round(steps)
        if share > 0.3 and steps < 100:  # A stall of the disk would otherwise leave a cheap step without its pipeline.
            share = min(share, share_of_round(steps))
        if share > 0.3:
            return max(1, round(steps / share))
        steps = round(steps * 0.6 / share)


@dataclasses.dataclass(frozen=True)
class Plan:
    """The options of a run."""

    seed: int
    rounds: int
    only: re.Pattern[str]

    def generator(self, *purpose: str) -> random.Random:
        """Returns random numbers that do not depend on the selection of rows."""
        return random.Random(repr((self.seed, purpose)))

    def draw_size(self, size: str, small: int, large: int) -> int:
        """Returns a number within 20 % of `small` or `large`."""
        return round((small if size == "small" else large) * self.generator(size, str(large)).uniform(0.8, 1.2))

    def select(self, group: str, size: str, steps: list[str]) -> dict[str, str]:
        """Returns the selected steps, by the names of their rows."""
        return {name: step for step in steps if self.only.search(name := f"{group}, {size}: {step}")}

    def compare(self, name: str, synod: Side, reference: Side, reference_name: str) -> Result:
        print("measuring " + name, file=sys.stderr)
        steps = {side: calibrate(side) for side in (synod, reference)}
        costs: dict[Side, list[float]] = {side: [] for side in steps}
        for number in range(self.rounds):
            for side in list(steps)[:: -1 if number % 2 else 1]:
                costs[side].append(side(steps[side]) / steps[side])
        return Result(name, reference_name, statistics.median(costs[synod]), statistics.median(costs[reference]))
