"""The soak test's checker agrees with an exhaustive search on small random histories, both valid and invalid."""

import random

import pytest

from checker import UNKNOWN, Operation, check_client_order, check_counter, check_list, check_register, check_sequence

HISTORIES = 6000


def is_linearizable(operations, state, step):
    """Searches for a valid order. `step(state, operation)` returns the next state, or None if the reply contradicts the state."""
    seen = set()

    def search(left, state):
        if all(each.end == UNKNOWN for each in left):
            return True
        if (left, state) in seen:
            return False
        seen.add((left, state))
        first_end = min(each.end for each in left)
        for each in left:
            if each.call <= first_end:
                after = step(state, each)
                if after is not None and search(left - {each}, after):
                    return True
        return False

    return search(frozenset(operations), state)


def register_step(state, each):
    if each.wrote is not None:
        return (each.wrote,)
    return state if state[0] == each.saw else None


def counter_step(state, each):
    if each.wrote is not None:
        return state + 1 if each.saw in (None, state + 1) else None
    return state if state == each.saw else None


def list_step(state, each):
    if each.wrote is not None:
        after = state + (each.wrote,)
        return after if each.saw in (None, len(after)) else None
    return state if state == each.saw else None


def random_history(rng, play, lost):
    """Returns operations at random times. `play` fills in the results and falsifies some. A fraction `lost` of writes has no
    result."""
    operations, moments = [], []
    for i in range(rng.randint(3, 8)):
        call = rng.random()
        end = call + rng.uniform(0.05, 0.4)
        moments.append((rng.uniform(call, end), i))
        operations.append(Operation("c%d" % i, call, end, "v%d" % i if rng.random() < 0.6 else None))
    play(rng, [operations[i] for _, i in sorted(moments)])
    for each in operations:
        if each.wrote is not None and rng.random() < 0.2:
            each.end, each.saw = UNKNOWN, None  # Reads of unknown outcome are left out of a history.
        elif each.wrote is not None and rng.random() < lost:
            each.saw = None
    return operations


def play_register(rng, operations):
    written = [None]
    future = [each.wrote for each in operations if each.wrote is not None] + ["never written"]
    for each in operations:
        if each.wrote is not None:
            if rng.random() < 0.9:
                written.append(each.wrote)
        else:
            each.saw = rng.choice(written[-3:] if rng.random() < 0.95 else future)


def play_counter(rng, operations):
    count = 0
    for each in operations:
        count += each.wrote is not None
        each.saw = max(count + rng.choice([0, 0, 0, 0, 0, 1, -1]), 1 if each.wrote is not None else 0)


def play_list(rng, operations):
    items = ()
    for each in operations:
        if each.wrote is not None:
            items += rng.choice([(each.wrote,)] * 9 + [(each.wrote, each.wrote), ("never written",)])
            each.saw = max(1, len(items) + rng.choice([0] * 9 + [-1]))
        else:
            each.saw = items if rng.random() < 0.9 else tuple(rng.sample(items, len(items)))[: rng.randint(0, 3)]


@pytest.mark.parametrize(
    "name, play, check, state, step, lost",
    [
        ("register", play_register, check_register, (None,), register_step, 0.0),
        ("counter", play_counter, check_sequence, 0, counter_step, 0.0),
        ("list", play_list, check_list, (), list_step, 0.0),
        ("counter with lost results", play_counter, check_sequence, 0, counter_step, 0.3),
        ("list with lost results", play_list, check_list, (), list_step, 0.3),
    ],
)
def test_the_checker_agrees_with_an_exhaustive_search(name, play, check, state, step, lost):
    rng = random.Random(name)
    valid = overlooked = 0
    for _ in range(HISTORIES):
        operations = random_history(rng, play, lost)
        problem, found = check(operations), is_linearizable(operations, state, step)
        overlooked += problem is None and not found
        assert problem is None or not found, "%s: the checker reports '%s', but the search finds an order for %s" % (
            name,
            problem,
            operations,
        )
        assert lost or problem is not None or found, "%s: the checker accepts, but the search finds no order for %s" % (
            name,
            operations,
        )
        valid += found
    assert HISTORIES / 5 < valid < HISTORIES * 4 / 5, "%s: %d of %d histories are valid" % (name, valid, HISTORIES)
    assert overlooked < (HISTORIES - valid) / 10, "%s: the checker accepts %d of %d invalid histories" % (
        name,
        overlooked,
        HISTORIES - valid,
    )


def test_pipelines_and_missing_results_are_judged_correctly():
    """Handwritten cases. The commands of a pipeline share one call time, so the times do not show their order."""
    valid = [Operation("c", 1, 5, "x", 1), Operation("c", 1, 6, None, 1), Operation("c", 1, 7, "x", 2)]
    assert check_counter(valid) is None
    swapped = [Operation("c", 1, 5, "x", 2), Operation("c", 1, 6, "x", 1)]
    assert check_sequence(swapped) is None and check_client_order(swapped) is not None and check_counter(swapped) is not None
    stale = [Operation("c", 1, 5, "x", 1), Operation("c", 1, 6, None, 0)]
    assert check_sequence(stale) is None and check_counter(stale) is not None
    forgotten = [Operation("c", 1, 2, "x"), Operation("d", 3, 4, None, 0)]
    assert check_counter(forgotten) is not None, "a performed write must be visible even if its result is lost"
    late = [Operation("c", 1, UNKNOWN, "x"), Operation("c", 2, 3, "y", 1), Operation("d", 4, 5, None, ("y", "x"))]
    assert check_list(late) is None, "a write of unknown outcome may be performed later"
