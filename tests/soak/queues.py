"""Checks the elements of a queue or a stream for loss, repetition and order. Raises Failure at the first anomaly.

Histories consist of `checker.Operation`, whose `saw` is None without a result. Elements are unique, and refused commands are left
out. The final state comes from one atomic read after all clients have finished."""

import itertools
from collections import Counter

from checker import UNKNOWN, Operation, check_list
from cluster import Failure, check

EMPTY = ()  # the result of a pop that found no element
FIRST_ID = b"0-0"  # precedes all entries of a stream


def precedes(a, b):
    """Returns whether `a` must take effect before `b`, because of real time or their order in a pipeline."""
    return a.end < b.call or (a.client == b.client and a.end < b.end < UNKNOWN)


def check_queue(pushes, pops, moves, remaining, moved, blocking_pops=()):
    """Checks a first-in, first-out queue. `moves` append to a second list. `remaining` and `moved` are the two final lists.

    Returns the number of lost elements. Each needs its own pop without a result. A move never explains a loss.
    `blocking_pops` are among `pops`. Each of them without a result may return one element, which later ones have then overtaken.
    """
    push_of = {each.wrote: each for each in pushes}
    located = [each.saw for each in pops if each.saw] + moved + remaining
    for elements in (located, [each.saw for each in moves if each.saw]):
        for element, count in Counter(elements).items():
            check(count == 1, "repeated: %r appears %d times" % (element, count))
            check(element in push_of, "unexpected: %r was refused or never sent" % element)
    for each in moves:
        check(not each.saw or each.saw in moved, "lost: %r is not in the destination of its move" % (each.saw,))
    answered = [each for each in pops + moves if each.saw is not None]
    removal_of = {each.saw: each for each in answered if each.saw}
    may_return = any(each.saw is None for each in blocking_pops)
    returned = {b for a, b in itertools.combinations(moved + remaining, 2) if may_return and precedes(push_of[b], push_of[a])}
    check_order([push_of[element] for element in moved + remaining if element not in returned])
    check_order([removal_of[element] for element in moved if element in removal_of])

    deadlines = {}  # by element: when a reply proved that it had left the queue
    for element, push in push_of.items():
        later = [each for each in answered if precedes(push, push_of[each.saw] if each.saw else each)]
        deadlines[element] = min((each.end for each in later), default=UNKNOWN)
        removal = removal_of.get(element)
        if removal:
            check_order([push, removal])
        remains = element in remaining
        for each in later:
            if remains or (removal and precedes(each, removal)):
                check(may_return, "skipped: %r was in the queue during (%s)" % (element, each))
                returned.add(element)
    check_explained("skipped", returned, push_of, deadlines, blocking_pops)

    lost = {each.wrote for each in pushes if each.end != UNKNOWN}.difference(located)
    check_explained("lost", lost, push_of, deadlines, pops)
    check_explained("never delivered", set(moved).difference(removal_of), push_of, deadlines, moves)
    return len(lost)


def check_order(operations):
    for a, b in itertools.combinations(operations, 2):
        if precedes(b, a):
            raise Failure("out of order: (%s) took effect before (%s)" % (a, b))


def check_explained(anomaly, elements, push_of, deadlines, removals):
    """Checks that each element has its own removal without a result, in flight between the element's push and its deadline."""
    # Using the removal that returned first leaves the most choices for elements with later deadlines.
    unused = sorted((each for each in removals if each.saw is None), key=lambda each: each.end)
    for i, element in enumerate(sorted(elements, key=deadlines.get)):
        possible = [each for each in unused if each.call <= deadlines[element] and push_of[element].call <= each.end]
        check(
            possible,
            "%s: %r; commands without a result explain only %d of %d such elements" % (anomaly, element, i, len(elements)),
        )
        unused.remove(possible[0])


def check_stream(additions, reads, entries):
    """Checks that a stream is a linearizable list. `entries` has the final pairs of id and element.

    An addition saw its id. A read saw a pair: the id after which it started, and the entries."""
    ids = [FIRST_ID] + [entry_id for entry_id, _ in entries]
    numbers = [tuple(map(int, each.split(b"-"))) for each in ids]
    check(numbers == sorted(set(numbers)), "out of order: the ids do not increase: %s" % ids)
    elements = tuple(element for _, element in entries)
    history = []
    for each in additions:
        check(each.saw is None or (each.saw, each.wrote) in entries, "lost: the entry of (%s)" % each)
        history.append(Operation(each.client, each.call, each.end, each.wrote, each.saw and ids.index(each.saw)))
    for each in reads:
        after, seen = each.saw
        start = ids.index(after)
        check(seen == entries[start : start + len(seen)], "skipped or repeated: the final stream contradicts (%s)" % each)
        history.append(Operation(each.client, each.call, each.end, None, elements[: start + len(seen)]))
    last = max((each.call if each.end == UNKNOWN else each.end for each in history), default=0)
    history.append(Operation("the last reader", last + 1, last + 2, None, elements))
    problem = check_list(sorted(history, key=lambda each: each.end))
    check(problem is None, "not linearizable: %s" % problem)


def check_group(additions, deliveries, acknowledgements, entries, last_delivered, pending):
    """Checks a consumer group, which moves each entry to one consumer and keeps its id in `pending` until XACK.

    A delivery saw an element. An acknowledgement wrote the id of a delivered entry, and no id is acknowledged twice."""
    ids, elements = [entry_id for entry_id, _ in entries], [element for _, element in entries]
    count = [FIRST_ID, *ids].index(last_delivered)
    check_queue(additions, [], deliveries, elements[count:], elements[:count])
    delivered = set(ids[:count])
    lost = delivered.difference(pending, (each.wrote for each in acknowledgements if each.saw != 0))
    check(not lost, "lost: the entries %s are neither pending nor acknowledged" % lost)
    surplus = set(pending) - delivered.difference(each.wrote for each in acknowledgements if each.end != UNKNOWN)
    check(not surplus, "unexpected: the pending entries %s were acknowledged or never delivered" % surplus)
