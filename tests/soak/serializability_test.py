"""The checker of transactions finds each anomaly, and agrees with an exhaustive search."""

import itertools
import random

import pytest

from checker import UNKNOWN
from cluster import Failure
from serializability import Step, Transaction, check_transactions


def tx(text, call=0, end=9, client=None):
    """`x+a` appends a to the list x, and `x=ab` reads a and b from it."""
    steps = [Step(word[0], word[2]) if word[1] == "+" else Step(word[0], None, word[2:]) for word in text.split()]
    return Transaction(client or text, call, end, steps)


@pytest.mark.parametrize(
    "anomaly, history, x, y",
    [
        ("^cycle.*ww.*ww", [tx("x+a y+b"), tx("x+c y+d")], "ac", "db"),
        ("^cycle.*wr.*wr", [tx("x+a y=b"), tx("y+b x=a")], "a", "b"),
        ("^cycle.*rw.*rw", [tx("x= y+b"), tx("y= x+a")], "a", "b"),
        ("^cycle(?=.*wr)(?=.*rw)", [tx("x+a y+b", end=UNKNOWN), tx("x=a y=")], "a", "b"),
        ("^cycle.*same client", [tx("x+a", 0, 1, "c"), tx("x+b", 0, 2, "c")], "ba", ""),
        ("real-time cycle", [tx("x+a", 0, 1), tx("x=", 2, 3)], "a", ""),
        ("real-time cycle", [tx("x+a", 0, 1), tx("y+b", 2, 3), tx("x= y=b")], "a", "b"),
        ("real-time cycle", [tx("x=a", 0, 1), tx("x+a", 2, UNKNOWN)], "a", ""),
        ("aborted read", [tx("x=a")], "a", ""),
        ("intermediate read", [tx("x+a x+b"), tx("x=a")], "ab", ""),
        ("partial transaction", [tx("x+a y+b")], "a", ""),
        ("partial transaction", [tx("x+a y+b", end=UNKNOWN)], "", "b"),
        ("lost transaction", [tx("x+a y+b")], "", ""),
        ("duplicate", [tx("x+a", end=UNKNOWN)], "aa", ""),
        ("incompatible order", [tx("x+a"), tx("x+b"), tx("x=ba")], "ab", ""),
        ("incompatible order", [tx("x+a", end=UNKNOWN), tx("x=a")], "", ""),
        ("incompatible order", [Transaction("c", 0, 1, [Step("x", "a", 2)])], "a", ""),
        ("not isolated", [tx("x+a x=")], "a", ""),
        ("not isolated", [tx("x= x+b"), tx("x+a")], "ab", ""),
    ],
)
def test_an_anomaly_is_found(anomaly, history, x, y):
    with pytest.raises(Failure, match=anomaly):
        check_transactions(history, {"x": x, "y": y})


def perform(step, lists):
    lists[step.key] += step.appended or ""
    return len(lists[step.key]) if step.appended else lists[step.key]


def random_history(rng):
    """Returns transactions and final lists. Some steps are performed at a wrong time, or never."""
    elements, history, schedule = iter("abcdefghijkl"), [], []
    for client in range(4):
        call = rng.random()
        steps = [Step(rng.choice("xy"), rng.choice([None, next(elements)])) for _ in range(rng.randint(1, 3))]
        history.append(Transaction(client, call, rng.choice([call + 0.3] * 3 + [UNKNOWN]), steps))
        moment = call + rng.uniform(0, 0.6)
        schedule += [(moment if rng.random() < 0.9 else rng.uniform(0, 1.5), client, i) for i in range(len(steps))]
    lists = {"x": "", "y": ""}
    for moment, client, i in sorted(schedule):
        each = history[client]
        saw = perform(each.steps[i], lists) if moment < 1.3 else None
        if each.end != UNKNOWN:
            each.steps[i] = each.steps[i]._replace(saw=saw)
    return history, lists


def explains(order, history, final):
    lists = {"x": "", "y": ""}
    return (
        all(each in order or each.end == UNKNOWN for each in history)
        and all(a.call <= b.end for a, b in itertools.combinations(order, 2))
        and all(step.saw in (None, perform(step, lists)) for each in order for step in each.steps)
        and lists == final
    )


def test_the_checker_agrees_with_an_exhaustive_search():
    rng, valid = random.Random(1), 0
    for _ in range(3000):
        history, final = random_history(rng)
        if any(explains(order, history, final) for size in range(5) for order in itertools.permutations(history, size)):
            valid += 1
            check_transactions(history, final)
        else:
            with pytest.raises(Failure):
                check_transactions(history, final)
    assert 600 < valid < 2400
