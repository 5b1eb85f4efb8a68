"""Nodes with default settings stay within the memory of real cgroups, in which the kernel would kill them."""

import itertools
import shutil
import ssl
import time

import pytest

from cluster import EVERY_ROLE, LONG_TIMEOUT, Client, Cluster, ReplyError, ctl, make_certificate, wait_until
from isolation import memory_cgroup
from ledgers import Ledger, numbers

MIB = 1 << 20
PATIENT = '[leader]\nmin-timeout = "5s"\n'  # On a busy machine, large replies can stop a node for seconds.
SMALL = dict.fromkeys("abc", 512)


@pytest.fixture
def confine(start):
    """`confine(cluster, a=512)` gives the node's next process a cgroup with so many MiB. Call it before the cluster starts."""

    def give_cgroups(cluster, **mebibytes):
        try:
            prefixes = {name: start(memory_cgroup(size * MIB)) for name, size in mebibytes.items()}
        except OSError as problem:
            pytest.skip("a memory limit needs a cgroup: %s" % problem)
        earlier = cluster.command_prefix
        cluster.command_prefix = lambda name: prefixes.get(name) or earlier(name)
        return cluster

    return give_cgroups


def limits(cluster, name):
    """Returns maxmemory and synod-script-memory in MiB."""
    client = cluster.client(name)
    return [int(client.retry("CONFIG", "GET", setting)[1]) // MIB for setting in ("maxmemory", "synod-script-memory")]


def fill(client, value_bytes, pipeline):
    """Returns the number of keys at which the store refuses writes."""
    value = b"x" * value_bytes
    for count in itertools.count(0, pipeline):
        replies = client.pipeline([("SET", count + i, value) for i in range(pipeline)])
        if replies[-1] != "OK":
            assert str(replies[-1]).startswith("OOM")
            return count + replies.count("OK")


def expect_no_kill(cluster):
    assert [name for name, process in cluster.processes.items() if process.poll() is not None] == []
    for name, process in cluster.processes.items():
        with open("/proc/%d/status" % process.pid) as status:
            print("node %s: peak of %d MiB" % (name, int(status.read().split("VmHWM:")[1].split()[0]) >> 10))


@pytest.mark.alone
@pytest.mark.parametrize("value_bytes, pipeline", [(100, 5000), (1_000_000, 16), (8_000_000, 8)])
def test_small_nodes_refuse_writes_in_time(confine, serving, value_bytes, pipeline):
    cluster = serving(confine(Cluster(extra=LONG_TIMEOUT), **SMALL))
    client = cluster.client("b", timeout=120)
    count = fill(client, value_bytes, pipeline)
    assert limits(cluster, "a") == [128, 32]

    cluster.kill("c")  # Its successor fetches a snapshot, which holds the values that are overwritten meanwhile.
    shutil.rmtree(cluster.data("c"))
    cluster.start("c")
    client("DEL", *range(count - 2, count))
    for first in range(0, count - 2 - pipeline, pipeline):
        assert set(client.pipeline([("SET", first + i, b"y" * value_bytes) for i in range(pipeline)])) == {"OK"}
    ctl("--config-file=" + cluster.config, "apply")
    assert cluster.client("c", timeout=60).retry("GET", 0, limit=60) == b"y" * value_bytes
    expect_no_kill(cluster)


STORE_AND_RETURN = """
    local part, all = string.rep('x', 2^20), {}
    for i = 1, tonumber(ARGV[1]) do all[i] = part .. i; redis.call('set', 'part' .. i, all[i]) end
    return all"""


@pytest.mark.alone
@pytest.mark.parametrize("options, mebibytes", [("", 24), ('[state-machine]\nscript-memory = "64MiB"\n', 55)])
def test_a_script_that_stores_and_returns_much_fits_next_to_a_full_store(confine, serving, options, mebibytes):
    cluster = serving(confine(Cluster(extra=LONG_TIMEOUT + options), **SMALL))
    client = cluster.client("a", timeout=120)
    client("DEL", fill(client, 1_000_000, 4) - 1)
    with pytest.raises(ReplyError, match="synod-script-memory"):
        client("EVAL", STORE_AND_RETURN, 0, 1000)
    assert len(client.retry("EVAL", STORE_AND_RETURN, 0, mebibytes, limit=60)) == mebibytes
    expect_no_kill(cluster)


@pytest.mark.alone
@pytest.mark.parametrize("has_tls", [False, True])
def test_forty_unread_replies_fit_next_to_a_full_store(confine, start, scratch, has_tls):
    tls = ssl.create_default_context(cadata=make_certificate(scratch + "/tls")) if has_tls else None
    table = '[resp-tls]\ncertificate = "{0}/tls.crt"\nkey = "{0}/tls.key"\n'.format(scratch) if has_tls else ""
    cluster = start(confine(Cluster(extra=LONG_TIMEOUT + PATIENT + table), **SMALL))
    reader, *silent = [Client(cluster.resp["a"], 120, tls) for _ in range(41)]
    reader.retry("SET", "started", "yes")
    fill(reader, 1_000_000, 4)
    for client in silent:
        client.send(["MGET", *range(60)])
    time.sleep(1)  # The next read follows these.
    assert len(reader("GET", 0)) == 1_000_000
    for client in silent:
        client.close()
    assert reader("MGET", *range(60)) == [b"x" * 1_000_000] * 60
    expect_no_kill(cluster)


@pytest.mark.alone
def test_queries_without_a_join_condition_fail_or_fit(confine, serving):
    cluster = serving(confine(Ledger(), **SMALL))
    cluster.sql("a", "CREATE TABLE t(i, text)")
    cluster.sql("a", numbers(5000) + "INSERT INTO t SELECT i, printf('%.100c', 'x') FROM n")
    largest = {"a.i": 250_000, "a.i, b.i, a.text": 80_000, "a.text || b.text": 100_000, "printf('%.100000c', 'x')": 350}
    for columns, rows in largest.items():
        query = "SELECT %s FROM t a, t b" % columns
        with pytest.raises(ReplyError, match="too large for the memory of this node"):
            cluster.call("a", "ROWS", "%s LIMIT %d" % (query, rows * 1.1))
        assert len(cluster.call("a", "ROWS", "%s LIMIT %d" % (query, rows))) == rows
    lists = ", ".join("group_concat(a.text || %d)" % number for number in range(20))
    with pytest.raises(ReplyError, match="would fill the memory"):
        cluster.call("a", "ROWS", "SELECT %s FROM t a, t b" % lists)
    assert cluster.number("a", "SELECT count(*) FROM t") == 5000
    expect_no_kill(cluster)


def test_the_smallest_voting_replica_sets_the_limits_which_never_fall_later(confine, serving):
    layout = {"a": EVERY_ROLE, "b": EVERY_ROLE, "w": ["acceptor"], "r": ["replica", "gateway"]}
    cluster = confine(Cluster(layout), a=2048, b=1024, w=256, r=512)
    serving(cluster)
    assert [limits(cluster, name) for name in "abr"] == [[256, 64]] * 3
    cluster.kill(*layout)
    cluster.command_prefix = lambda name, earlier=cluster.command_prefix: earlier("r")
    cluster.start(*layout)
    assert limits(cluster, "a") == [256, 64]


def test_a_restore_adapts_only_the_limits_that_no_operator_has_set(confine, serving):
    cluster = confine(Cluster(), a=2048, b=2048, c=2048, small=512)
    config = "--config-file=" + cluster.config
    serving(cluster)
    assert limits(cluster, "a") == [768, 128]
    cluster.client("a")("CONFIG", "SET", "synod-script-memory", "20mb")
    ctl(config, "backup", cluster.dir + "/backup")
    cluster.kill(*"abc")
    for name in "abc":
        shutil.rmtree(cluster.data(name))
    cluster.command_prefix = lambda name, earlier=cluster.command_prefix: earlier("small" if name == "c" else name)
    ctl(config, "restore", cluster.dir + "/backup", cluster.data("a"))
    cluster.start(*"abc")
    ctl(config, "apply")
    assert [limits(cluster, name) for name in "abc"] == [[128, 20]] * 3
    ctl(config, "compare-states")


def test_a_joiner_that_cannot_hold_the_data_waits(confine, serving):
    cluster = confine(Cluster(extra=LONG_TIMEOUT), a=1024, b=1024, c=1024, small=256)
    client = serving(cluster).client("a", timeout=120)
    count = fill(client, 1_000_000, 4)
    cluster.kill("c")
    shutil.rmtree(cluster.data("c"))
    cluster.command_prefix = lambda name, earlier=cluster.command_prefix: earlier("small")
    cluster.launch("c")
    wait_until(lambda: "memory of 256 MiB holds only 127 MiB" in str(cluster.problems()), "status names the cause")
    client("DEL", *range(10, count))
    assert cluster.processes["c"].stdout.readline().startswith("ready")
    expect_no_kill(cluster)


def test_a_node_knows_the_memory_although_systemd_hides_meminfo(mounts, serving):
    cluster = Cluster({"a": EVERY_ROLE})
    hide = 'mount -t proc -o subset=pid proc /proc && umount --recursive --lazy /sys/fs/cgroup && exec "$@"'
    cluster.command_prefix = lambda _: ["unshare", "--mount", "sh", "-c", hide, "sh"]
    serving(cluster)
    assert cluster.logged("a", "the host and the cgroup allow this process") == 1
