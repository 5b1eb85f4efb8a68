"""CONFIG SET maxmemory: the limit survives restarts, changed cluster files, joins, backups and restores."""

import shutil

from cluster import Cluster, ctl, free_ports, wait_until

FIRST, RAISED = 1 << 20, 3 << 20


def set_file_limit(cluster, text):
    cluster.extra = '[state-machine]\nstore-limit = "%s"\n' % text
    cluster.write_config(cluster.config, cluster.layout)


def expect_limit(cluster, expected, names):
    for name in names:
        cluster.wait_for_read(name)
        found = cluster.client(name)("CONFIG", "GET", "maxmemory")
        assert found == [b"maxmemory", b"%d" % expected], "node %s has %s, expected %d" % (name, found, expected)


class LimitedCluster(Cluster):
    def wait_for_read(self, name):
        assert self.client(name).retry("GET", "refused", limit=60) is None, "a refused command took effect"


def test_the_limit_survives_restarts_joins_and_restores(start):
    cluster = start(LimitedCluster(extra='[state-machine]\nstore-limit = "1MiB"\n'))
    config = "--config-file=" + cluster.config
    client = cluster.client("a")
    client.retry("SET", "large", bytes(FIRST))
    assert str(client.pipeline([("SET", "refused", 1)])[0]).startswith("OOM"), "a full store takes a key"
    wait_until(lambda: "store-full" in cluster.problems(), "status reports the full store")

    # No replica has a snapshot, so each performs the refused command again.
    cluster.kill(*"abc")
    set_file_limit(cluster, "2MiB")
    ctl(config, "--node=a", "restore", *map(cluster.data, "abc"), cluster.data("survivor"))
    cluster.start(*"abc")
    expect_limit(cluster, FIRST, "abc")
    wait_until(lambda: cluster.logged("b", "store-limit of the node's settings is ignored"), "the difference is logged")

    client = cluster.client("b")
    assert client.retry("CONFIG", "SET", "maxmemory", "3mb") == "OK" and client.retry("SET", "accepted", 1) == "OK", "CONFIG SET"
    expect_limit(cluster, RAISED, "abc")
    ctl(config, "backup", cluster.dir + "/backup")

    cluster.address["d"], cluster.resp["d"] = free_ports(2)
    cluster.write_config(cluster.dir + "/d.conf", "abcd")
    cluster.launch("d", config=cluster.dir + "/d.conf")
    assert cluster.processes["d"].stdout.readline().startswith("ready"), "a node with another store-limit cannot join"
    ctl("--config-file=" + cluster.dir + "/d.conf", "apply")
    expect_limit(cluster, RAISED, "d")

    cluster.kill(*"abcd")
    shutil.rmtree(cluster.data("a"))
    shutil.move(cluster.data("survivor"), cluster.data("a"))
    cluster.start("a")
    expect_limit(cluster, FIRST, "a")

    cluster.kill("a")
    for each in "abc":
        shutil.rmtree(cluster.data(each))
    ctl(config, "restore", cluster.dir + "/backup", cluster.data("a"))
    cluster.start(*"abc")
    expect_limit(cluster, RAISED, "abc")
