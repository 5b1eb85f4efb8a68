"""Ports that listen on every address. Each case has a network of its own, so that no other host reaches them."""

import base64
import hashlib
import json
import pathlib
import subprocess

import pytest
import redis

from cluster import BIN, EVERY_ROLE, Cluster, wait_until, write_private
from isolation import own_network
from monitoring import get, server

PATIENCE = 60
OTHER_ADDRESS = "192.0.2.1"
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"default:password").decode()}


@pytest.fixture(autouse=True)
def network(start):
    try:
        start(own_network())
    except PermissionError as problem:
        pytest.skip("network namespaces need root: %s" % problem)
    subprocess.run(["ip", "address", "add", OTHER_ADDRESS, "dev", "lo"], check=True)


def node_at(host, roles=EVERY_ROLE, top=""):
    cluster = Cluster({"a": roles}, has_http=True, top=top + 'users-file = "users"\nallow-plain-traffic = true\n')
    write_private(cluster.dir + "/users", "default read,monitor " + hashlib.sha256(b"password").hexdigest())
    file = pathlib.Path(cluster.config)
    for key in "http", "resp":
        file.write_text(file.read_text().replace(key + ' = "127.0.0.1', key + ' = "' + host))
    return cluster


@pytest.mark.parametrize(
    "listens_at, client, status",
    [
        ("0.0.0.0", "127.0.0.1", 401),
        ("[::]", "::1", 401),
        ("[::]", "127.0.0.1", 401),
        ("[::ffff:0.0.0.0]", "127.0.0.1", 401),
        ("[::1]", "::1", 200),
        ("[::ffff:127.0.0.1]", "127.0.0.1", 200),
    ],
)
def test_only_an_http_port_on_loopback_trusts_loopback(listens_at, client, status):
    if ":" in listens_at and not pathlib.Path("/proc/net/if_inet6").exists():
        pytest.skip("this kernel lacks IPv6")
    with node_at(listens_at) as node:
        assert get(node.http["a"], "/livez", client)[0] == 200
        for path in "/metrics", "/", "/data/about":
            assert [get(node.http["a"], path, client, headers=headers)[0] for headers in ({}, LOGIN)] == [status, 200], path
        with pytest.raises(redis.AuthenticationError):
            redis.Redis(client, node.resp["a"]).get("key")


def test_with_open_metrics_a_node_without_a_gateway_uses_the_users_file_if_it_has_one():
    with node_at("0.0.0.0", ["acceptor", "leader", "replica"], "metrics-open = true\n") as node:

        def statuses():
            return [
                get(node.http["a"], path, headers=headers)[0] for path, headers in (("/metrics", {}), ("/", {}), ("/", LOGIN))
            ]

        assert statuses() == [200, 401, 200]
        node.kill("a")
        pathlib.Path(node.dir, "users").unlink()
        node.start("a")
        assert statuses() == [200, 403, 403]


def test_synod_dev_listens_only_on_loopback_by_default(scratch):
    with server(BIN + "/synod-dev", "--data-dir=" + scratch):
        wait_until(lambda: get(7100, "/readyz")[0] == 200, "all nodes are ready", PATIENCE)
        assert all("ConnectionRefused" in get(port, "/", OTHER_ADDRESS)[1] for port in range(7100, 7104))


def test_in_a_container_synod_dev_waives_only_the_login(scratch):
    def request(path, **headers):
        return get(7100, path, OTHER_ADDRESS, headers={"Host": "localhost:7100", **headers})

    with server(BIN + "/synod-dev", "--in-container", "--data-dir=" + scratch):
        wait_until(lambda: request("/readyz")[0] == 200, "all nodes are ready", PATIENCE)
        for port in 7101, 7102, 7103:
            client = redis.Redis(OTHER_ADDRESS, port)
            wait_until(
                lambda: (client.sentinel_get_master_addr_by_name("mymaster") or [None])[0] == b"127.0.0.1",
                "a master on loopback",
                PATIENCE,
            )
        token = {"Synod-Token": json.loads(request("/data/about")[1])["token"]}
        assert request("/metrics")[0] == request("/data/frames?from=0", **token)[0] == 200
        for wrong in {}, {**token, "Host": "example.com:7100"}, {**token, "Origin": "http://example.com"}:
            assert request("/data/frames?from=0", **wrong)[0] == 403, wrong
