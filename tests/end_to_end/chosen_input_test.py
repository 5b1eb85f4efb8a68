"""Input that is chosen to slow down or stop a cluster, with real processes. The cases count bytes and replies, never time."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil

import pytest

from cluster import EVERY_ROLE, LONG_TIMEOUT, Client, Cluster, ReplyError, wait_until
from members import EXTRA, change, ctl
from secure_cluster import PASSWORD, SecureCluster

ALONE = {"a": EVERY_ROLE}
COLLIDING = [bytes.fromhex("b8fe6c3923a44bbe") + b"%08d" % i + b"e" * 16 for i in range(500)]
OLD_HASH = "keeps the unkeyed hash of release 1.0"
MEBIBYTE = 1 << 20


def pages(cluster, node="a"):
    """Returns the colliding keys as SCAN divides them. One reply has a whole shard."""
    client, cursor, found = cluster.client(node, 60), None, []
    while cursor != b"0":
        cursor, keys = client.retry("SCAN", cursor or 0, "COUNT", 20, "MATCH", "*eeee")
        found += [keys] if keys else []
    assert sorted(sum(found, [])) == COLLIDING
    return found


def add_colliding_keys(cluster):
    assert set(cluster.client("a", 60).pipeline([("SET", key, "v") for key in COLLIDING])) == {"OK"}
    return cluster


def peak_bytes(cluster, node="a"):
    status = pathlib.Path("/proc/%d/status" % cluster.processes[node].pid).read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024


@pytest.fixture
def restored(serving):
    """`restored(cluster, "backup")` and `restored(cluster, "directory")` stop a cluster, and return its successor."""

    def restore(old, source):
        path = old.dir + "/backup" if source == "backup" else old.data("a")
        if source == "backup":
            change(old, "backup", path)
        old.kill(*old.processes)
        new = Cluster(ALONE, EXTRA)
        change(new, "restore", path, new.data("a"))
        return serving(new)

    return restore


@pytest.mark.main_use
def test_each_new_cluster_has_its_own_hash_key_on_all_replicas_and_keeps_it(serving, restored):
    cluster = add_colliding_keys(serving(Cluster(extra=EXTRA)))
    order = pages(cluster)
    assert max(map(len, order)) < 30 and pages(cluster, "b") == pages(cluster, "c") == order
    assert pages(add_colliding_keys(serving(Cluster(ALONE)))) != order
    assert OLD_HASH not in ctl(cluster, "status")[1]
    from_log = restored(cluster, "directory")
    assert pages(from_log) == order
    assert pages(restored(from_log, "backup")) == order


def test_a_cluster_of_release_1_0_gets_a_hash_key_only_from_a_backup(serving, restored):
    cluster = Cluster(ALONE, "[replica]\nhold-version = true\n")
    backup = shutil.copy(pathlib.Path(__file__).parent / "../compatibility/1.0.0/backup", cluster.dir + "/old")
    change(cluster, "restore", backup, cluster.data("a"))
    add_colliding_keys(serving(cluster))
    change(cluster, "raise-version")
    change(cluster, "compare-states")  # Takes a snapshot of the new version.
    assert pages(cluster) == [COLLIDING] and OLD_HASH in change(cluster, "status")
    cluster = restored(cluster, "directory")
    assert pages(cluster) == [COLLIDING] and OLD_HASH in change(cluster, "status")
    cluster = restored(cluster, "backup")
    assert max(map(len, pages(cluster))) < 30 and OLD_HASH not in change(cluster, "status")


def test_a_script_that_packs_one_string_900_times_fails_at_its_limit(serving):
    cluster = serving(Cluster(ALONE, LONG_TIMEOUT + '[state-machine]\nscript-memory = "64MiB"\n'))
    before = peak_bytes(cluster)
    source = "local s, t = ('x'):rep(2 ^ 20), {} for i = 1, 900 do t[i] = s end return #struct.pack(('s'):rep(900), unpack(t))"
    with pytest.raises(ReplyError, match="raise synod-script-memory"):
        cluster.client("a", 60)("EVAL", source, 0)
    assert peak_bytes(cluster) - before < 2 * 64 * MEBIBYTE


def test_unfinished_commands_of_a_user_without_rights_stay_within_unread_limit(serving):
    cluster = SecureCluster(LONG_TIMEOUT + 'unread-limit = "128MiB"\n', has_tls=False)
    cluster.set_users({"default": "read,write", "watcher": "monitor"})
    before = peak_bytes(serving(cluster))
    unfinished = Client.encode(["SET", "k", bytes(33_000_000)])[:-10]

    def send(client):
        with contextlib.suppress(OSError):
            client.sock.sendall(unfinished)

    clients = [cluster.connect("watcher") for _ in range(34)]
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as threads:
        list(threads.map(send, clients))
    wait_until(lambda: cluster.logged("a", "largest unfinished command"), "clients are disconnected")
    assert peak_bytes(cluster) - before < 2 * 128 * MEBIBYTE
    assert cluster.connect()("SET", "k", bytes(MEBIBYTE)) == "OK"


def test_large_writes_that_exceed_unread_limit_together_all_succeed(serving):
    cluster = serving(Cluster(ALONE, LONG_TIMEOUT + 'unread-limit = "64MiB"\n'))
    clients, value = [cluster.client("a", 120) for _ in range(40)], bytes(8_000_000)
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as threads:
        assert set(threads.map(lambda client: client("SET", "k", value), clients)) == {"OK"}


def test_the_log_names_a_backup_and_the_command_and_user_that_exceed_the_time_limit(serving):
    cluster = serving(SecureCluster('[replica]\ncommand-time-limit = "1s"\n', has_tls=False))
    change(cluster, "backup", os.path.join(cluster.dir, "backup"))
    assert cluster.logged("a", "a backup has started") == cluster.logged("a", "a backup of the cluster is complete") == 1
    cluster.set_users({"default": "read,write", "anna": "admin,script"})
    wait_until(lambda: cluster.connect(None).pipeline([("AUTH", "anna", PASSWORD["password"])]) == ["OK"], "the reload")
    client = cluster.connect("anna")
    client("CONFIG", "SET", "synod-script-limit", 60_000_000_000)
    client.send(("SELECT", 1), ("EVAL", "while true do end", 0))
    assert cluster.processes["a"].wait(60) == 1
    assert re.search(r"the command 'eval' of slot \d+ by user anna has run", pathlib.Path(cluster.log("a")).read_text())
