"""The checkers of queues, streams and consumer groups find each anomaly, and accept correct histories."""

import random

import pytest

from checker import UNKNOWN, Operation
from cluster import Failure
from queues import EMPTY, FIRST_ID, check_group, check_queue, check_stream

A, B = (b"1-9", "a"), (b"1-10", "b")
ADDITIONS = [Operation("producer", 0, 1, "a", A[0]), Operation("producer", 0, 2, "b", B[0])]


def queue(text, remaining="", moved=""):
    """Checks commands that do not overlap: `+a` pushes a, `-a` pops it and `>a` moves it. `-` finds nothing, `-?` gets no reply.

    `-!` was performed, but its result is lost."""
    history = {kind: [] for kind in "+->"}
    for i, word in enumerate(text.split()):
        wrote, saw = (word[1], None) if word[0] == "+" else (None, None if word[-1] in "?!" else word[1:] or EMPTY)
        history[word[0]].append(Operation(i, i, UNKNOWN if "?" in word else i + 0.5, wrote, saw))
    return check_queue(*history.values(), list(remaining), list(moved))


@pytest.mark.parametrize(
    "anomaly, text, remaining, moved",
    [
        ("lost", "+a", "", ""),
        ("lost", "+a +b -?", "", ""),
        ("lost", "+a >?", "", ""),
        ("lost", "+a -? >a", "", ""),
        ("lost", "+a +b -b -?", "", ""),
        ("lost", "+a - -?", "", ""),
        ("lost", "-! +a", "", ""),
        ("never delivered", ">! +a", "", "a"),
        ("never delivered", "+a +b >? -?", "", "ab"),
        ("repeated", "+a -a -a", "", ""),
        ("repeated", "+a? -a", "a", ""),
        ("repeated", "+a >a >a", "", "a"),
        ("repeated", "+a >?", "a", "a"),
        ("unexpected", "-a", "", ""),
        ("skipped", "+a +b -b -a", "", ""),
        ("skipped", "+a +b -b", "a", ""),
        ("skipped", "+a - -a", "", ""),
        ("out of order", "-a +a", "", ""),
        ("out of order", "+a +b", "ba", ""),
        ("out of order", "+a +b >?", "a", "b"),
        ("out of order", "+a? +b? >a >b", "", "ba"),
    ],
)
def test_an_anomaly_of_a_queue_is_found(anomaly, text, remaining, moved):
    with pytest.raises(Failure, match="^" + anomaly):
        queue(text, remaining, moved)


def test_a_pipeline_must_keep_its_order():
    with pytest.raises(Failure, match="out of order"):
        check_queue(ADDITIONS, [], [], ["b", "a"], [])


def test_each_pop_of_unknown_outcome_explains_one_loss():
    assert queue("-? +a +b -? +c -c") == 2


def test_a_pop_with_a_lost_result_explains_the_loss_of_an_earlier_element():
    assert queue("-? +a -! +b") == 2


def test_each_blocking_pop_without_a_result_explains_one_returned_element():
    pushes = [Operation(name, 2 * i, 2 * i + 1, name) for i, name in enumerate("abc")]
    first, second, late = (Operation(call, call, UNKNOWN, None) for call in (6, 7, 20))
    overtaking = Operation("worker", 10, 11, None, "c")
    check_queue(pushes, [first, second, overtaking], [], ["b", "a"], [], [first, second])
    for blocking in [], [first], [first, late]:
        with pytest.raises(Failure, match="^skipped"):
            check_queue(pushes, [first, second, late, overtaking], [], ["a", "b"], [], blocking)


def test_random_histories_of_a_correct_queue_pass():
    rng = random.Random(1)
    for _ in range(2000):
        pushes, pops, moves, remaining, moved = [], [], [], [], []
        for now in range(1, 15):
            kind = rng.choice([pushes, pushes, pops, moves])
            each = Operation(now, now - rng.uniform(0, 4), now + rng.uniform(0, 4), now if kind is pushes else None)
            kind.append(each)
            if rng.random() < 0.1:  # never performed
                each.end = UNKNOWN
            elif kind is pushes:
                remaining.append(now)
            else:
                each.saw = remaining.pop(0) if remaining else EMPTY
                moved += [each.saw] if kind is moves and each.saw else []
            if rng.random() < 0.2:
                each.end, each.saw = rng.choice([each.end, UNKNOWN]), None
        check_queue(pushes, pops, moves, remaining, moved)


def reads(*results):
    return [Operation(i, i, UNKNOWN if saw is None else i + 0.5, None, saw) for i, saw in enumerate(results, 3)]


@pytest.mark.parametrize(
    "anomaly, results, entries",
    [
        ("lost", [], [B]),
        ("out of order", [], [B, A]),
        ("not linearizable", [], [A, B, (b"2-0", "a")]),
        ("not linearizable", [], [A, B, (b"2-0", "refused")]),
        ("not linearizable", [(A[0], [])], [A, B]),
        ("skipped or repeated", [(FIRST_ID, [B])], [A, B]),
        ("skipped or repeated", [(A[0], [A, B])], [A, B]),
    ],
)
def test_an_anomaly_of_a_stream_is_found(anomaly, results, entries):
    with pytest.raises(Failure, match="^" + anomaly):
        check_stream(ADDITIONS, reads(*results), entries)


@pytest.mark.parametrize(
    "anomaly, delivered, xack_of_a, pending",
    [
        ("repeated", "aab", 1, [B[0]]),
        ("out of order", "ba", 1, [B[0]]),
        ("never delivered", "a", 1, [B[0]]),
        ("lost", ["a", None], 1, []),
        ("lost", "ab", 0, [B[0]]),
        ("unexpected", "ab", 1, [A[0], B[0]]),
    ],
)
def test_an_anomaly_of_a_group_is_found(anomaly, delivered, xack_of_a, pending):
    with pytest.raises(Failure, match="^" + anomaly):
        check_group(ADDITIONS, reads(*delivered), [Operation("c", 8, 9, A[0], xack_of_a)], [A, B], B[0], pending)


def test_a_correct_stream_passes_with_unknown_outcomes():
    additions = ADDITIONS + [Operation("c", 0, UNKNOWN, "c")]
    for entries, pending in (([A, B], [B[0]]), ([A, B, (b"2-0", "c")], [A[0], B[0]])):
        check_stream(additions, reads((FIRST_ID, [A, B]), (B[0], [])), entries)
        check_group(additions, reads("a", None), [Operation("c", 8, UNKNOWN, A[0])], entries, B[0], pending)
