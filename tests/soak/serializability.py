"""Checks that transactions which read lists and append to them are strictly serializable, as Elle does (Kingsbury and Alvaro).

Elements are unique, so the final lists show the order of all appends. A transaction then depends on another one if it appends
after the other's append (ww), reads the other's append (wr), or appends to the list that the other has read (rw). These
dependencies, each client's order and real time must form no cycle.

A transaction of unknown outcome counts as performed if the final lists have one of its elements, and is otherwise ignored.
Refused transactions are not part of a history."""

import graphlib
from collections import Counter
from typing import NamedTuple

from checker import UNKNOWN
from cluster import Failure, check


class Step(NamedTuple):
    key: str
    appended: object  # the element, or None for a read
    saw: object = None  # the elements for a read, the new length for an append; None without a reply


class Transaction:
    def __init__(self, client, call, end, steps):
        self.client, self.call, self.end, self.steps = client, call, end, steps

    def __repr__(self):
        steps = [
            "append %r to %s" % (step.appended, step.key)
            if step.appended
            else "read %s elements of %s" % ("the" if step.saw is None else len(step.saw), step.key)
            for step in self.steps
        ]
        return "[%s from %s to %s: %s]" % (self.client, self.call, self.end, ", ".join(steps))


def check_transactions(transactions, final):
    """Raises Failure at the first anomaly. `final` has each key's list, from one atomic read after all clients have finished."""
    writers = {(step.key, step.appended): each for each in transactions for step in each.steps if step.appended}
    for key, elements in final.items():
        for element, count in Counter(elements).items():
            check(count == 1, "duplicate: %s has %r %d times" % (key, element, count))
            check((key, element) in writers, "aborted read: %s has %r, which was refused or never sent" % (key, element))
    performed = sorted((each for each in transactions if was_performed(each, final)), key=lambda each: each.end)
    check_cycles(dependencies(performed, writers, final))


def was_performed(transaction, final):
    visible = [step.appended in final[step.key] for step in transaction.steps if step.appended]
    performed = any(visible) or transaction.end != UNKNOWN
    if performed and not all(visible):
        raise Failure("%s: %s" % ("partial transaction" if any(visible) else "lost transaction", transaction))
    return performed


def positions(transaction, final):
    """Yields each step with the length of its list before the step. Leaves out reads without a reply."""
    lengths = {}
    for step in transaction.steps:
        elements = final[step.key]
        if step.appended:
            length = elements.index(step.appended)
            expected = length + 1
        elif step.saw is not None:
            length = len(step.saw)
            expected = elements[:length]
        else:
            continue
        if step.saw not in (None, expected):
            raise Failure(
                "incompatible order: %s got %r for %s, but the final list implies %r"
                % (transaction, step.saw, step.key, expected)
            )
        if lengths.get(step.key, length) != length:
            raise Failure("not isolated: %s changed between two steps of %s" % (step.key, transaction))
        lengths[step.key] = length + bool(step.appended)
        yield step, length


def dependencies(performed, writers, final):
    """Returns the predecessors of each transaction, with the kind of each dependency. `performed` is sorted by end time."""
    graph = {each: {} for each in performed}
    latest_of_client = {}
    for each in performed:
        if each.end != UNKNOWN:
            if each.client in latest_of_client:
                graph[each][latest_of_client[each.client]] = "same client"
            latest_of_client[each.client] = each
        for step, length in positions(each, final):
            elements = final[step.key]
            previous = writers[step.key, elements[length - 1]] if length > 0 else each
            following = writers[step.key, elements[length]] if length < len(elements) else each
            if previous is following is not each:
                raise Failure("intermediate read: %s saw a part of %s" % (each, previous))
            if previous is not each:
                graph[each][previous] = "ww" if step.appended else "wr"
            if following is not each:
                graph[following][each] = "rw"
    return graph


def check_cycles(graph):
    try:
        order = list(graphlib.TopologicalSorter(graph).static_order())
    except graphlib.CycleError as problem:
        cycle = problem.args[1]
        raise Failure("cycle: " + " ".join("%s -%s->" % (a, graph[b][a]) for a, b in zip(cycle, cycle[1:]))) from None
    # A cycle with several real-time edges implies a cycle with only one, so comparing each transaction with its ancestors suffices.
    last_called = {}
    for each in order:
        last_called[each] = max([each, *map(last_called.get, graph[each])], key=lambda ancestor: ancestor.call)
        if each.end < last_called[each].call:
            raise Failure("real-time cycle: %s depends on the later %s" % (each, last_called[each]))
