"""Certificates between nodes: each refusal and its message on both sides, and the procedures of security.md under load."""

import contextlib
import itertools
import os
import subprocess
import time

import pytest

from authority import Authority, CertifiedCluster
from cluster import BIN, Load, ReplyError, ctl, wait_until

DAY_SECONDS = 86400
RENEWAL_SECONDS = 30  # certificate_watch::max_renewal_delay
# A busy machine can pause a node for longer than the default. A closed link ends an acceptor's support at once, whatever this is.
PATIENT = '[leader]\nmin-timeout = "5s"\n'


def run_ctl(cluster, *arguments, host="client"):
    command = [os.path.join(BIN, "synod-ctl"), "--config-file=" + cluster.path(host, "cluster.conf"), *arguments]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=90)


def await_log(cluster, name, text, limit=30):
    wait_until(lambda: cluster.logged(name, text), "logged at node %s: %s" % (name, text), limit)


def check_is_excluded(cluster, name):
    cluster.wait_for_service("abc".replace(name, ""))
    with pytest.raises((OSError, ReplyError)):
        cluster.client(name, timeout=2)("SET", "excluded", "no")


def ballots(cluster):
    return {name: node["roles"]["acceptor"]["ballot"] for name, node in cluster.status().items()}


@contextlib.contextmanager
def writes_survive(cluster):
    """Writes at all nodes meanwhile, and then finds each acknowledged key at each node."""
    acknowledged, load = [], Load()

    def write(name):
        for key in ("%s%d" % (name, number) for number in itertools.count()):
            if load.stopping.wait(0.01):
                return
            with contextlib.suppress(OSError, ReplyError), contextlib.closing(cluster.client(name)) as client:
                client("SET", key, "1")
                acknowledged.append(key)

    for name in cluster.layout:
        load.run(write, name)
    yield
    load.stop()
    assert {key[0] for key in acknowledged} == set(cluster.layout)
    for name in cluster.layout:
        assert cluster.client(name).retry("EXISTS", *acknowledged) == len(acknowledged)


def restart(cluster, name):
    assert cluster.terminate(name, 30) == 0
    cluster.start(name)
    cluster.wait_for_service()


def of_clients(cluster):
    return Authority(cluster.dir + "/clients", cluster.authority, "clientAuth")


BAD_CERTIFICATES = {
    "expired": (lambda cluster: cluster.authority.issue("c", days=1, days_ago=2), "has expired"),
    "early": (lambda cluster: cluster.authority.issue("c", days_ago=-2), "is not valid yet"),
    "another node": (lambda cluster: cluster.authority.issue("b"), "has another name"),
    "another case": (lambda cluster: cluster.authority.issue("C"), "has another name"),
    "foreign": (lambda cluster: Authority(cluster.dir + "/foreign").issue("c"), "has an unknown authority"),
    "client": (lambda cluster: cluster.authority.issue("c", "clientAuth"), "lacks a key usage"),
    "only a server": (lambda cluster: cluster.authority.issue("c", "serverAuth"), "lacks a key usage"),
    "authority of clients": (lambda cluster: of_clients(cluster).issue("c"), "lacks a key usage"),
    "no usages": (lambda cluster: cluster.authority.issue("c", ""), "lacks a key usage"),
}


@pytest.mark.parametrize("kind", BAD_CERTIFICATES)
def test_nodes_refuse_a_bad_certificate_and_both_sides_name_the_cause(serving, kind):
    issue, cause = BAD_CERTIFICATES[kind]
    cluster = serving(CertifiedCluster())
    cluster.kill("c")
    cluster.replace("c", issue(cluster))
    cluster.start("c")
    for name, start in (("a", "its certificate "), ("c", "it refuses this process, whose certificate ")):
        await_log(cluster, name, start)
        with open(cluster.log(name)) as log:
            assert [line for line in log if start in line and cause not in line] == []
    check_is_excluded(cluster, "c")
    cluster.reload("c", cluster.authority.issue("c"))
    cluster.wait_for_service()


def test_a_revocation_ends_open_links_without_an_election(serving):
    cluster = serving(CertifiedCluster(extra=PATIENT))
    assert run_ctl(cluster, "move-leader", "a").returncode == 0
    before = ballots(cluster)["a"]
    authorities = cluster.authority.text + cluster.authority.revocation_list("c")
    for name in "ba":
        cluster.reload(name, authorities=authorities)
        await_log(cluster, name, "its certificate is no longer accepted: certificate revoked")
    await_log(cluster, "c", "whose certificate is revoked")
    check_is_excluded(cluster, "c")
    assert "is revoked" in cluster.refusal("a", "c")
    assert ballots(cluster)["a"] == before


def test_a_revoked_node_obeys_the_list_too(serving):
    cluster = serving(CertifiedCluster())
    cluster.authority.revocation_list("client")
    cluster.reload("c", authorities=cluster.authority.text + cluster.authority.revocation_list("c"))
    assert cluster.logged("c", "it is revoked; replace the file")
    assert "whose certificate is revoked" in run_ctl(cluster, "--node=c", "status").stdout


def test_an_expiry_is_announced_and_ends_open_links(serving):
    cluster = serving(CertifiedCluster(has_http=True))
    cluster.kill("c")
    cluster.replace("c", cluster.authority.issue("c", days=1, days_ago=1 - 15 / DAY_SECONDS))
    cluster.start("c")
    cluster.wait_for_service()
    assert "node.crt" in cluster.problems()["certificate-expires"]
    await_log(cluster, "a", "its certificate has expired", 60)
    check_is_excluded(cluster, "c")


def test_a_bad_file_does_not_replace_a_good_one(serving):
    cluster = serving(CertifiedCluster())
    certificate, _ = cluster.authority.issue("a")
    for pair, cause in (
        ((certificate, None), "node.key"),
        (cluster.authority.issue("b"), "it lacks the DNS name 'a'"),
        (cluster.authority.issue("a", "clientAuth"), "it lacks the key usage"),
        (cluster.authority.issue("a", days=1, days_ago=2), "expired"),
        (Authority(cluster.dir + "/foreign").issue("a"), "the authorities do not accept it"),
        (cluster.authority.issue("a", curve="secp256k1"), "a trial link fails"),
        (of_clients(cluster).issue("a"), "a trial link fails"),
    ):
        cluster.reload("a", pair, expected="node-tls was not reloaded")
        assert cause in cluster.problems()["reload-failed"]
    restart(cluster, "b")


def test_tools_need_a_certificate_of_the_authority(serving, scratch):
    cluster = serving(CertifiedCluster())
    for arguments in (["status"], ["move-leader", "b"], ["backup", scratch + "/backup"], ["compare-states"], ["ok-to-stop", "a"]):
        wait_until(lambda: run_ctl(cluster, *arguments).returncode == 0, "synod-ctl runs " + arguments[0], 30)
    own = "--certificate=" + cluster.path("client", "node.crt"), "--key=" + cluster.path("client", "node.key")
    assert run_ctl(cluster, *own, "status", host="a").returncode == 0
    cluster.replace("client", Authority(cluster.dir + "/foreign").issue("client", "clientAuth"))
    refused = run_ctl(cluster, *own, "status", host="a")
    assert refused.returncode != 0 and "whose certificate has an unknown authority" in refused.stdout, refused.stdout
    cluster.configure("client", has_certificates=False)
    refused = run_ctl(cluster, "status")
    assert refused.returncode != 0 and "only one side has [node-tls]" in refused.stdout, refused.stdout


@pytest.mark.long
def test_a_cluster_moves_from_the_secret_to_certificates_under_load(serving):
    cluster = serving(CertifiedCluster(secret=ctl("make-secret")))
    with writes_survive(cluster):
        for has_secret in (True, False):
            cluster.configure("client", has_secret=has_secret)
            for name in "abc":
                cluster.configure(name, has_secret=has_secret)
                restart(cluster, name)
    wait_until(lambda: cluster.problems() == {}, "the cluster has no problem", 30)
    cluster.configure("client", has_certificates=False)
    assert "only one side has [node-tls]" in run_ctl(cluster, "status").stdout


@pytest.mark.long
def test_a_cluster_changes_its_authority_under_load_without_an_election(serving):
    cluster = serving(CertifiedCluster(extra=PATIENT))
    root = Authority(cluster.dir + "/second")
    issuer = Authority(cluster.dir + "/intermediate", root)
    before = ballots(cluster)
    with writes_survive(cluster):
        cluster.replace("client", authorities=cluster.authority.text + root.text)
        for name in "abc":
            cluster.reload(name, authorities=cluster.authority.text + root.text)
        cluster.replace("client", issuer.issue("client", "clientAuth"))
        for name in "abc":
            cluster.reload(name, issuer.issue(name))
        time.sleep(RENEWAL_SECONDS + 2)
        for name in "abc":
            cluster.reload(name, authorities=root.text)
        cluster.replace("client", authorities=root.text)
        cluster.wait_for_service()
    assert ballots(cluster) == before
    assert sum(cluster.logged(name, "no longer accepted") for name in "abc") == 0
