"""Checks that the history of one key is linearizable.

A history is linearizable if some order of its operations explains every reply, and each operation takes effect between its call
and its return. Keys can be checked separately, because linearizability is local (Herlihy and Wing).

No search is needed. Values are unique, so replies reveal which write a read saw, and the position of each addition (INCR or
APPEND). An operation of unknown outcome may take effect at any time after its call, or never.

The checks never raise false alarms; checker_test.py compares them with an exhaustive search. They can miss a violation in one
case: an addition was performed but its result was lost, and no read of a list reveals its position. Such an addition is treated
like one of unknown outcome, except that reads which start after its return must count it."""

import bisect

UNKNOWN = float("inf")  # the end time of an operation of unknown outcome


class Operation:
    """An operation on one key. `call` and `end` come from any monotonic clock.

    `wrote` is None for reads. `saw` is the result of a read or an addition: the value, or the number of additions so far."""

    __slots__ = ("client", "call", "end", "wrote", "saw")

    def __init__(self, client, call, end, wrote=None, saw=None):
        self.client, self.call, self.end, self.wrote, self.saw = client, call, end, wrote, saw

    def __repr__(self):
        what = "read" if self.wrote is None else "wrote %r" % (self.wrote,)
        if self.end == UNKNOWN:
            return "%s %s, called at %s, outcome unknown" % (self.client, what, self.call)
        return "%s %s, saw %r, from %s to %s" % (self.client, what, self.saw, self.call, self.end)


class Zone:
    """The write of one value and the reads that returned it. They are adjacent in every valid order.

    `first` is the operation that returned first, `last` the one that was called last."""

    def __init__(self, write):
        self.write = self.first = self.last = write

    def add(self, read):
        self.first = min(self.first, read, key=lambda each: each.end)
        self.last = max(self.last, read, key=lambda each: each.call)

    def forward(self):
        """Returns whether the key must hold the value from first.end to last.call. Otherwise one instant between them
        suffices."""
        return self.first.end < self.last.call


def check_register(operations):
    """Returns a violation, or None. The key is initially absent and is set to unique values.

    Gibbons and Korach, Testing Shared Memories (1997), theorem 4.5: no read precedes its write, no two forward zones overlap, and
    no forward zone contains a backward zone."""
    zones = {None: Zone(Operation("initial state", -UNKNOWN, -UNKNOWN))}
    for each in operations:
        if each.wrote is not None:
            zones[each.wrote] = Zone(each)
    for each in operations:
        if each.wrote is not None:
            continue
        if each.saw not in zones:
            return "a read returned a value that was never written: %r" % each
        if each.end < zones[each.saw].write.call:
            return "a value is read before it is written: %r; %r" % (each, zones[each.saw].write)
        zones[each.saw].add(each)
    forward = sorted((zone for zone in zones.values() if zone.forward()), key=lambda zone: zone.first.end)
    for one, other in zip(forward, forward[1:]):
        if one.last.call > other.first.end:
            return "two values at once: %r; %r; %r; %r" % (one.first, one.last, other.first, other.last)
    starts = [zone.first.end for zone in forward]
    for zone in zones.values():
        if zone.forward():
            continue
        position = bisect.bisect_left(starts, zone.last.call) - 1  # the last forward zone that starts earlier
        if position >= 0 and zone.first.end < forward[position].last.call:
            held = forward[position]
            return "a value took effect while the key must have held another one: %r; %r; %r; %r" % (
                zone.first,
                zone.last,
                held.first,
                held.last,
            )
    return None


def check_sequence(operations):
    """Returns a violation in the history of a counter or a list length, or None.

    The reply to an addition is its position. The remaining positions are assigned to the additions without a result, in the order
    of their calls. If any assignment is valid, this one is."""
    positions, unknown = {}, []
    for each in operations:
        if each.wrote is None:
            continue
        if each.saw is None:
            unknown.append(each)
        elif each.saw in positions:
            return "two additions have the same position: %r; %r" % (positions[each.saw], each)
        else:
            positions[each.saw] = each
    seen = [each for each in operations if each.wrote is None]
    count = max([0, *positions, *(each.saw for each in seen)])
    if min([1, *positions]) < 1:
        return "an addition has a position below 1: %r" % positions[min(positions)]
    # Positions take effect in order, each between after[position].call and before[position].end.
    after, before = [None] * (count + 2), [None] * (count + 2)
    for position, each in positions.items():
        bound(after, position, each, later)
        bound(before, position, each, earlier)
    for each in seen:
        bound(after, each.saw + 1, each, later)
        bound(before, each.saw, each, earlier)
    gaps = [position for position in range(1, count + 1) if position not in positions]
    unknown.sort(key=lambda each: each.call)
    if len(gaps) > len(unknown):
        return "%d more additions than clients sent: unexplained positions %s, but only %d additions without a result" % (
            len(gaps) - len(unknown),
            gaps[:10],
            len(unknown),
        )
    performed = [each for each in unknown if each.end != UNKNOWN]
    for read in seen if performed else ():
        before_it = [each for each in performed if each.end < read.call]
        if sum(position <= read.saw for position in gaps) < len(before_it):
            return "a read misses additions that were performed before it: %r; %r" % (read, before_it[:10])
    for position, each in zip(gaps, unknown):
        bound(after, position, each, later)
    latest = None  # the latest call that precedes this position
    for position in range(1, count + 1):
        if after[position] is not None:
            latest = after[position] if latest is None else later(latest, after[position])
        if latest is not None and before[position] is not None and latest.call > before[position].end:
            return "no order explains both operations at position %d of %d: %r; %r" % (position, count, before[position], latest)
    return None


def later(one, other):
    return max(one, other, key=lambda each: each.call)


def earlier(one, other):
    return min(one, other, key=lambda each: each.end)


def bound(bounds, position, by, stronger):
    bounds[position] = by if bounds[position] is None else stronger(bounds[position], by)


def check_client_order(operations):
    """Checks that each client's commands were performed in the order sent. Within a pipeline, the times do not show this order.

    `operations` must be in the order sent. Operations without a result are skipped, because they may be performed later."""
    last = {}
    for each in operations:
        if each.end == UNKNOWN or each.saw is None:
            continue
        before = last.get(each.client)
        if before is not None and (each.saw < before.saw or (each.wrote is not None and each.saw == before.saw)):
            return "a client's commands were reordered: %r; then %r" % (before, each)
        last[each.client] = each
    return None


def check_list(operations):
    """Returns a violation in the history of a list of unique items, or None. For a read, `saw` is the tuple of all items."""
    longest = max((each.saw for each in operations if each.wrote is None), key=len, default=())
    if len(set(longest)) < len(longest):
        return "duplicate items: %s" % [item for item in longest if longest.count(item) > 1][:10]
    position_of = {item: position for position, item in enumerate(longest, 1)}
    appended = {each.wrote for each in operations if each.wrote is not None}
    if not appended.issuperset(longest):
        return "items that were never appended: %s" % [item for item in longest if item not in appended][:10]
    counted = []
    for each in operations:
        if each.wrote is None:
            if each.saw != longest[: len(each.saw)]:
                return "reads contradict each other: %r; the longest is %r" % (each, longest)
            counted.append(Operation(each.client, each.call, each.end, None, len(each.saw)))
            continue
        position = position_of.get(each.wrote, each.saw)
        if each.saw is not None and (position != each.saw or (each.saw <= len(longest) and each.wrote not in position_of)):
            return "an item is not at the position that APPEND returned: %r, but it was read at %s" % (
                each,
                position_of.get(each.wrote),
            )
        counted.append(Operation(each.client, each.call, each.end, each.wrote, position))
    return check_counter(counted)


def check_counter(operations):
    """Returns a violation in the history of a counter that starts at 0, or None."""
    return check_sequence(operations) or check_client_order(operations)
