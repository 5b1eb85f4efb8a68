"""What the clients of the failover comparison have recorded, and the figures that follow from it.

A client appends one line for each event: WORKLOAD KIND ID HOST TIME [REQUEST_TIME]. Times are seconds of the machine's monotonic clock.
An id is HOST-NUMBER, with the host that has created the job or write. For a lock, the id is HOST-NAME, and for the mutex that of its token.

| kind | meaning |
| acknowledged | The library has confirmed a job or a write, or has answered an attempt to acquire a lock. |
| fetched | A worker of Celery or RQ has read the job from its connection. |
| undone | The only writer of a key has found a value from before its latest acknowledged write. |
| ran | A worker has started the job. |
| acquired | The client holds the lock that it has requested at REQUEST_TIME. |
"""

import bisect
import collections
import itertools
import math
import operator

LOCK_SECONDS = 5
MAX_DRIFT = 0.02  # of Synod's log time

Event = collections.namedtuple("Event", "id host time request_time", defaults=[None])
time_of = operator.attrgetter("time")


class Events:
    def __init__(self, path):
        self.path, self.offset = path, 0
        self.lists = collections.defaultdict(list)
        path.touch()

    def of(self, workload, kind, host="", start=0, end=math.inf):
        """Returns the events so far in the order of time, optionally only those with the ids of one host, or of one period."""
        with self.path.open("rb") as file:
            file.seek(self.offset)
            for line in itertools.takewhile(lambda line: line.endswith(b"\n"), file):
                self.offset += len(line)
                its_workload, its_kind, its_id, its_host, *times = line.decode().split()
                bisect.insort(self.lists[its_workload, its_kind], Event(its_id, its_host, *map(float, times)), key=time_of)
        events = self.lists[workload, kind]
        first, last = (bisect.bisect(events, limit, key=time_of) for limit in (start, end))
        return [event for event in events[first:last] if event.id.startswith(host)]

    def by_id(self, *arguments, **options):
        """Like `of`, but returns a list of events for each id."""
        found = {}
        for event in self.of(*arguments, **options):
            found.setdefault(event.id, []).append(event)
        return found


def longest_pause(events, start, end):
    """Returns the longest time between `start` and `end` without one of these events of that period."""
    points = [start, *map(time_of, events), end]
    return max(later - earlier for earlier, later in itertools.pairwise(points))


def second_holders(acquisitions):
    """Yields the acquisitions that were confirmed while another holder could still rely on the same lock."""
    held_until = collections.defaultdict(float)
    for event in acquisitions:
        name, expiry = event.id.partition("-")[2], event.request_time + LOCK_SECONDS * (1 - MAX_DRIFT)
        if event.time < min(held_until[name], expiry):  # A reply that arrives after the expiry makes no holder.
            yield event
        held_until[name] = max(held_until[name], expiry)
