"""Clusters of sql-node, which is the example ledger on SQLite with commands for any SQL."""

import contextlib
import json
import os
import sqlite3
import subprocess

from cluster import BIN, Cluster, check, wait_until

PROGRAM = os.path.join(BIN, "sql-node")
ACCOUNTS, FIRST_BALANCE = 1000, 1_000_000
# The nodes then report SQLite 4.0.0. The fixtures use this too, so that their directories open on every system.
LATER_SQLITE = {"HAS_LATER_SQLITE": "1"}
NO_READERS = {"HAS_NO_READERS": "1"}  # without parallel_queries
# Returns a line for each row of a database in tests/compatibility.
SAMPLE_ROWS = (
    "SELECT group_concat(printf('%s %d %s %s %s %Q', name, number, hex(bytes), time, fraction, absent), char(10)) FROM writes"
)


def numbers(count):
    """Returns the start of a statement that has a table n with the column i, from 0 to `count` - 1."""
    return "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT %d) " % count


class Ledger(Cluster):
    def __init__(self, extra="", **options):
        super().__init__(
            program="sql-node", state_machine="ledger", extra='[gateway]\nrequest-timeout = "60s"\n' + extra, **options
        )

    def call(self, node, *command):
        client = self.client(node, timeout=90)
        try:
            return client(*command)
        finally:
            client.close()

    def sql(self, node, text):
        return self.call(node, "SQL", text)

    def number(self, node, query):
        return int(self.call(node, "TEXT", "SELECT CAST((%s) AS TEXT)" % query))

    def open_accounts(self, node="a"):
        self.call(node, "CREATE")
        self.sql(node, numbers(ACCOUNTS) + "INSERT INTO accounts SELECT i, %d FROM n" % FIRST_BALANCE)

    def fill(self, megabytes, node="a"):
        """Adds rows of 1000 bytes to the table `filler`."""
        self.sql(node, "CREATE TABLE IF NOT EXISTS filler(id INTEGER PRIMARY KEY, bytes BLOB)")
        for done in range(0, megabytes, 10):
            self.sql(node, numbers(1000 * min(10, megabytes - done)) + "INSERT INTO filler(bytes) SELECT randomblob(1000) FROM n")

    def database(self, node):
        return os.path.join(self.data(node), "replica/state/database.sqlite")

    def reader(self, node):
        """Returns a connection to the node's file, for a `with` statement."""
        return contextlib.closing(sqlite3.connect("file:%s?mode=ro" % self.database(node), uri=True, isolation_level=None))

    def remove_checksums(self, node):
        """Gives the file of a stopped node the format of release 1.1."""
        path = self.database(node)
        with contextlib.closing(sqlite3.connect(path)) as old, contextlib.closing(sqlite3.connect(path + ".plain")) as new:
            new.executescript("PRAGMA foreign_keys = OFF;" + "".join(old.iterdump()))
        os.replace(path + ".plain", path)

    def wait_for_commit(self, node):
        """Waits until the node's database has all slots that any replica has performed."""
        slot_out = max(each.get("roles", {}).get("replica", {}).get("slot_out", 0) for each in self.status().values())
        wait_until(lambda: self.replica(node).get("committed below", 0) >= max(slot_out, 1), "a commit of node " + node, 60)

    def replica(self, node):
        return self.status()[node].get("roles", {}).get("replica", {})

    def ctl(self, *args, program=(PROGRAM, "ctl")):
        return subprocess.run([*program, "--config-file=" + self.config, *args], capture_output=True, text=True, timeout=600)

    def must(self, *args):
        done = self.ctl(*args)
        check(done.returncode == 0, "%s: %s%s" % (args, done.stdout, done.stderr))
        return done.stdout


class Transfers:
    """The library's client, in a process that is no member."""

    def __init__(self, cluster, clients, program=PROGRAM):
        self.process = subprocess.Popen(
            [program, "load", cluster.config, str(clients)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        check(self.process.stdout.readline() == "started\n", "the load does not start")

    def stop(self):
        """Returns the figures of the load."""
        return json.loads(self.process.communicate(timeout=150)[0])
