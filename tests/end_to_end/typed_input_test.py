"""Files, paths and values as people type and save them give the clean result, or an error that names the cause."""

import os
import pathlib
import subprocess

import pytest

from cluster import BIN, EVERY_ROLE, Cluster, ReplyError, ctl, wait_until, write_private
from members import change
from secure_cluster import PASSWORD, SecureCluster

BOM = "\ufeff"


def run(program, *words, **options):
    return subprocess.run([os.path.join(BIN, program), *words], capture_output=True, text=True, timeout=60, **options)


def test_a_users_file_from_windows_denies_what_it_says(start):
    cluster = SecureCluster(has_tls=False)
    write_private(cluster.path("users"), BOM + "# users\r\ndefault READ, Write, -FLUSHALL %s # the app\r\n" % PASSWORD["hash"])
    client = start(cluster).connect()
    assert client.retry("SET", "k", "v") == "OK"
    with pytest.raises(ReplyError, match="NOPERM"):
        client("FLUSHALL")


def test_a_denial_without_effect_stops_a_reload_ok_to_stop_and_a_start(start):
    cluster = start(SecureCluster(nodes="abc", has_tls=False))
    cluster.set_users({"default": "read,write,-config|set,-xgroup|destroy,-subscribe,-eval,-client|kill"})
    change(cluster, "ok-to-stop", "--wait=1min", "a")
    cluster.kill("c")
    for denial in "-@dangerous", "-flush*", "-flushal", "-auth":
        cluster.set_users({"reader": "read", "default": "read,write," + denial})
        cause = "users:2: '%s' would deny nothing" % denial
        result = run("synod-ctl", "--config-file=" + cluster.config, "ok-to-stop", "--wait", "a")
        assert result.returncode == 1 and cause in result.stdout
        result = subprocess.run(cluster.node_command("c"), capture_output=True, text=True, timeout=60)
        assert result.returncode == 2 and cause in result.stderr
    wait_until(lambda: "reload-failed" in cluster.problems(), "the running nodes report the file")


def test_a_password_has_the_same_hash_after_a_byte_order_mark():
    result = run("synod-ctl", "hash-password", "--stdin", input=BOM + PASSWORD["password"] + "\r\n")
    assert result.stdout == "hash %s\n" % PASSWORD["hash"]
    for text in "# the password of the app\n" + PASSWORD["password"], PASSWORD["password"] + " \n":
        assert "expected only a password" in run("synod-ctl", "hash-password", "--stdin", input=text).stderr


def test_a_tilde_in_the_data_directory_means_the_home_directory(start, tmp_path):
    cluster = Cluster({"a": EVERY_ROLE})
    start(cluster).client("a").retry("SET", "k", "v")
    cluster.terminate("a")
    home = pathlib.Path(cluster.data("a"))
    options = {"cwd": tmp_path, "env": {**os.environ, "HOME": str(home.parent)}}
    words = ["--config-file=" + cluster.config, "--node=a", "--data-dir=~/" + home.name]
    with subprocess.Popen([os.path.join(BIN, "synod-node"), *words], stdout=subprocess.PIPE, **options) as node:
        try:
            assert node.stdout.readline().startswith(b"ready")
            assert cluster.client("a").retry("GET", "k") == b"v"
        finally:
            node.terminate()
    assert not (tmp_path / "~").exists()
    (tmp_path / "~" / home.name / "acceptor").mkdir(parents=True)
    result = run("synod-node", *words, **options)
    assert result.returncode == 2 and "a directory with the name '~' has data" in result.stderr


def test_the_cluster_file_and_config_set_take_the_same_sizes(start):
    client = start(Cluster({"a": EVERY_ROLE}, extra='[state-machine]\nstore-limit = "0.25 gb"\n')).client("a")
    assert client.retry("CONFIG", "GET", "maxmemory")[1] == b"%d" % (256 << 20)
    for size in "128MiB", "0.125 GB", "128mb":
        assert client("CONFIG", "SET", "maxmemory", size) == "OK"
        assert client("CONFIG", "GET", "maxmemory")[1] == b"%d" % (128 << 20)


@pytest.mark.parametrize("setting", ["MaxProtocol = TLSv1.2", "Protocol = -TLSv1.3"])
def test_links_work_although_the_host_turns_off_tls_1_3(start, tmp_path, setting):
    policy = tmp_path / "openssl.cnf"
    policy.write_text("openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = policy\n[policy]\n%s\n" % setting)
    cluster = Cluster(secret=ctl("make-secret"))
    cluster.environment = dict.fromkeys("abc", {"OPENSSL_CONF": str(policy)})
    assert start(cluster).client("a").retry("SET", "k", "v") == "OK"
