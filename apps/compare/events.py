"""What the clients of the failover comparison have recorded, and the figures that follow from it.

A client appends one line for each event: WORKLOAD KIND ID TIME [REQUEST_TIME]. Times are seconds of the machine's monotonic clock.
An id is HOST-NUMBER, with the host that has created the job or write. For a lock, the id is HOST-NAME.

| kind | meaning |
| acknowledged | The library has confirmed a job or a write, or has answered an attempt to acquire a lock. |
| ran | A worker has run the job. |
| acquired | The client holds the lock that it has requested at REQUEST_TIME. |
"""

import collections
import itertools

LOCK_SECONDS = 5
MAX_DRIFT = 0.02  # of Synod's log time

Event = collections.namedtuple("Event", "id time request_time", defaults=[None])


class Events:
    def __init__(self, path):
        self.path, self.offset = path, 0
        self.lists = collections.defaultdict(list)
        path.touch()

    def of(self, workload, kind, host=""):
        """Returns the events so far, optionally only those with the ids of one host."""
        with self.path.open("rb") as file:
            file.seek(self.offset)
            for line in itertools.takewhile(lambda line: line.endswith(b"\n"), file):
                self.offset += len(line)
                its_workload, its_kind, its_id, *times = line.decode().split()
                self.lists[its_workload, its_kind].append(Event(its_id, *map(float, times)))
        return [event for event in self.lists[workload, kind] if event.id.startswith(host)]

    def ids(self, workload, kind):
        return {event.id for event in self.of(workload, kind)}


def longest_pause(events, start, end):
    """Returns the longest time between `start` and `end` without an event."""
    points = [start, *sorted(event.time for event in events if start < event.time < end), end]
    return max(later - earlier for earlier, later in itertools.pairwise(points))


def count_repeated(events):
    return sum(count > 1 for count in collections.Counter(event.id for event in events).values())


def count_second_holders(acquisitions):
    """Returns how many acquisitions were confirmed while another holder could still rely on the same lock."""
    held_until, count = collections.defaultdict(float), 0
    for event in sorted(acquisitions, key=lambda event: event.time):
        name, expiry = event.id.partition("-")[2], event.request_time + LOCK_SECONDS * (1 - MAX_DRIFT)
        count += event.time < min(held_until[name], expiry)  # A reply that arrives after the expiry makes no holder.
        held_until[name] = max(held_until[name], expiry)
    return count
