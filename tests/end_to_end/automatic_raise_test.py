"""The version of a cluster from an earlier release rises by itself. Its nodes have wall clocks that the cases move."""

import datetime
import pathlib
import re
import shutil
import time

import pytest

from clocks_test import FAKETIME, Clock
from cluster import EVERY_ROLE, Cluster, wait_until
from ledgers import LATER_SQLITE, Ledger
from members import EXTRA, change, ctl

FIXTURES = pathlib.Path(__file__).parent / "../compatibility"
HOUR = 3600
HOLD = "[replica]\nhold-version = true\n"
pytestmark = pytest.mark.skipif(not FAKETIME, reason="libfaketime is missing; tests/run installs it")


def upgraded(cluster, directories, environment=None):
    cluster.clocks = [Clock(cluster, node) for node in "ab"]
    for node in "ab":
        shutil.copytree(FIXTURES / directories / node, cluster.data(node))
        cluster.environment[node].update(environment or {})
    return cluster


def store(release, extra=""):
    return upgraded(Cluster(dict.fromkeys("ab", EVERY_ROLE), extra=extra), release + "/data")


def database(release):
    return upgraded(Ledger(layout=dict.fromkeys("ab", EVERY_ROLE)), release + "/database/data", LATER_SQLITE)


def set_clocks(cluster, hours):
    for clock in cluster.clocks:
        clock.step(hours * HOUR)


def versions(cluster, node="a"):
    """Returns the version in use and the newest one."""
    replica = cluster.status()[node]["roles"]["replica"]
    return [(replica[prefix + "rules version"], replica[prefix + "state machine version"]) for prefix in ("", "newest ")]


def is_raised(cluster):
    in_use, newest = versions(cluster)
    return in_use == newest


def planned_time(cluster):
    """Returns the time of the raise that `status` prints, in seconds since 1970, or 0."""
    found = re.search(r"by itself at (.{16}) UTC", ctl(cluster, "status")[1])
    return datetime.datetime.fromisoformat(found[1] + "Z").timestamp() if found else 0


def await_text(cluster, text):
    wait_until(lambda: text in ctl(cluster, "status")[1], "status says: " + text, 60)


def restart(cluster):
    for node in "ab":
        assert cluster.terminate(node) == 0
    cluster.start(*"ab")
    cluster.wait_for_service()


@pytest.mark.parametrize("release", ["1.0.0", pytest.param("1.1.0", marks=pytest.mark.main_use)])
def test_the_version_rises_after_a_day_although_the_nodes_restart(serving, release):
    cluster = serving(store(release))
    await_text(cluster, "by itself at 20")
    set_clocks(cluster, 23)
    restart(cluster)
    await_text(cluster, "by itself at 20")
    assert not is_raised(cluster)
    set_clocks(cluster, 25)
    wait_until(lambda: is_raised(cluster), "the raise", 60)
    assert cluster.client("b").retry("LRANGE", "writes", 0, -1) == [b"in the snapshot", b"in the log"]
    change(cluster, "compare-states")


def test_the_option_holds_the_version(serving):
    cluster = serving(store("1.1.0", HOLD))
    set_clocks(cluster, 25)
    await_text(cluster, "has the option replica.hold-version")
    restart(cluster)
    assert not is_raised(cluster)
    change(cluster, "raise-version")
    assert is_raised(cluster)


@pytest.mark.parametrize("stop", [Cluster.terminate, Cluster.kill])
def test_the_day_begins_again_when_the_hold_ends(serving, stop):
    cluster = serving(store("1.1.0", HOLD))
    set_clocks(cluster, 25)
    restart(cluster)
    await_text(cluster, "has the option replica.hold-version")
    cluster.extra = ""
    cluster.write_config(cluster.config, cluster.layout)
    for node in "ab":
        stop(cluster, node)
    start = time.time() + 25 * HOUR
    cluster.start(*"ab")
    cluster.wait_for_service()
    wait_until(lambda: planned_time(cluster) > start + 23 * HOUR, "a plan for the next day", 60)
    set_clocks(cluster, 50)
    wait_until(lambda: is_raised(cluster), "the raise", 60)


def test_a_script_near_its_limit_needs_an_operator_even_after_a_restart(serving):
    cluster = serving(store("1.0.0"))
    client = cluster.client("b", 60)
    client("CONFIG", "SET", "synod-script-memory", 4 << 20)
    for count in range(2, 40, 2):
        assert (
            client("EVAL_RO", "local t = {} for i = 1, ARGV[1] do t[i] = ('x'):rep(100000 + i) end return #t", 0, count) == count
        )
        if "script-near-limit" in cluster.problems():
            break
    wait_until(lambda: "version-not-raised" in cluster.problems(), "the problem", 60)
    restart(cluster)
    set_clocks(cluster, 25)
    await_text(cluster, "at node b, a script or command has used half of a limit")
    assert not is_raised(cluster)
    change(cluster, "raise-version")
    wait_until(lambda: "version-not-raised" not in cluster.problems(), "the end of the problem", 60)


def test_a_database_under_rules_1_needs_an_operator(serving):
    cluster = serving(database("1.0.0"))
    set_clocks(cluster, 25)
    wait_until(lambda: "version-not-raised" in cluster.problems(), "the problem", 60)
    assert versions(cluster)[0][0] == 1


def test_a_database_under_rules_2_gets_the_newest_rules(serving):
    cluster = serving(database("1.1.0"))
    set_clocks(cluster, 25)
    wait_until(lambda: is_raised(cluster), "the raise", 60)
    wait_until(lambda: all(cluster.logged(node, "has converted its database") for node in "ab"), "the conversions", 60)


def test_the_random_numbers_of_a_database_are_equal_on_all_replicas_after_the_raise_and_a_replay(serving):
    cluster = serving(database("1.1.0"))
    cluster.must("raise-version")
    cluster.sql("a", "CREATE TABLE tokens AS SELECT hex(randomblob(16)) AS token")
    token = cluster.call("a", "TEXT", "SELECT token FROM tokens")
    cluster.kill("b")
    cluster.start("b")
    cluster.wait_for_service()
    cluster.sql("b", "INSERT INTO tokens VALUES(hex(randomblob(16)))")
    assert cluster.call("b", "TEXT", "SELECT token FROM tokens WHERE rowid = 1") == token
    cluster.must("compare-states")


def test_a_database_with_full_text_search_needs_an_operator(serving):
    cluster = serving(database("1.1.0"))
    cluster.sql("a", "CREATE VIRTUAL TABLE documents USING fts5(text)")
    wait_until(lambda: "version-not-raised" in cluster.problems(), "the problem", 60)


@pytest.mark.main_use
@pytest.mark.parametrize("is_held", [False, True])
def test_a_restored_backup_gets_the_newest_version_and_a_hash_key(serving, is_held):
    cluster = Cluster({"a": EVERY_ROLE}, extra=HOLD if is_held else EXTRA)
    status, _, warnings = ctl(cluster, "restore", shutil.copy(FIXTURES / "1.0.0/backup", cluster.dir), cluster.data("a"))
    assert status == 0 and ("scripts pay for more of their work" in warnings) != is_held
    assert serving(cluster).client("a", 60).retry("LRANGE", "writes", 0, -1) == [b"in the snapshot"]
    assert is_raised(cluster) != is_held
    assert ("unkeyed hash" in change(cluster, "status")) == is_held
