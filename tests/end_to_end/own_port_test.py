"""A user's role (apps/examples/tally) has a port, TLS, logins and a say in readiness, as the gateway does."""

import contextlib
import os
import socket
import ssl

import pytest

from cluster import EVERY_ROLE, ctl, free_ports, wait_until
from monitoring import get
from secure_cluster import PASSWORD, SecureCluster


class TallyCluster(SecureCluster):
    """Node a has the role next to its gateway. Node b has no other role."""

    def __init__(self):
        super().__init__(nodes="ab", has_http=True)
        self.top += 'drain-time = "0s"\n'
        self.program = os.path.join(os.environ["TALLY_BIN"], "tally-node")
        self.layout = {"a": EVERY_ROLE + ["tally"], "b": ["tally"]}
        self.tally = dict(zip("ab", free_ports(2)))
        del self.resp["b"]
        self.write_config(self.config, self.layout)
        with open(self.config) as f:
            text = f.read()
        for node, port in self.tally.items():
            text = text.replace('name = "%s"\n' % node, 'name = "%s"\ntally = "%d"\n' % (node, port))
        with open(self.config, "w") as f:
            f.write(text + "[tally]\nmax-clients = 100\n")

    def dial(self, node, user=None):
        """Returns a function that sends a line, and returns the next line of replies."""
        plain = socket.create_connection(("127.0.0.1", self.tally[node]), 60)
        stream = ssl.create_default_context(cadata=self.certificate).wrap_socket(plain, server_hostname="127.0.0.1")
        replies = stream.makefile()

        def say(line):
            stream.sendall(line.encode() + b"\n")
            return replies.readline().strip()

        assert not user or say("LOGIN %s %s" % (user, PASSWORD["password"])) == "OK"
        return say

    def wait_for_readiness(self, node):
        wait_until(lambda: get(self.http[node], "/readyz?write")[0] == 200, "node %s is ready" % node, 60)


@pytest.fixture
def nodes():
    with TallyCluster() as started:
        for node in "ab":
            started.wait_for_readiness(node)
        yield started


def test_the_role_serves_next_to_the_gateway_and_on_a_node_of_its_own(nodes):
    assert nodes.dial("a", "writer")("COUNT n") == "1"
    assert nodes.connect()("INCR", "n") == 2
    assert nodes.dial("b", "writer")("COUNT n") == "3"
    assert "tally" in nodes.status()["b"]["roles"], "a synod-ctl without the role cannot show it"
    assert nodes.terminate("b", 60) == 0


def test_a_client_needs_a_login_that_is_still_valid(nodes):
    unauthenticated = nodes.dial("b")
    assert unauthenticated("LOGIN writer wrong") == "ERROR wrong user or password"
    assert unauthenticated("COUNT n") == "ERROR log in first"
    assert nodes.dial("b", "reader")("COUNT n") == "ERROR unknown or forbidden command"
    writer = nodes.dial("b", "writer")
    nodes.set_users({"reader": "read"})
    wait_until(lambda: writer("COUNT n") == "ERROR log in first", "a deleted user is logged out")


def test_unauthenticated_clients_neither_lock_users_out_nor_guess_for_ever(nodes):
    unauthenticated = [nodes.dial("b") for _ in range(110)]
    assert nodes.dial("b", "writer")("COUNT n") == "1"
    assert [unauthenticated[-1]("LOGIN writer wrong") for _ in range(3)] == ["ERROR wrong user or password"] * 3
    with contextlib.suppress(OSError):
        assert unauthenticated[-1]("LOGIN writer wrong") == "", "the connection stays open"


def test_the_role_makes_its_node_unready(nodes):
    operator = nodes.dial("b", "operator")
    assert operator("DRAIN") == "OK"
    wait_until(lambda: "role tally: drained by an operator" in get(nodes.http["b"], "/readyz")[1], "node b names the role")
    assert get(nodes.http["b"], "/readyz")[0] == 503
    wait_until(lambda: "role-unready" in nodes.problems(), "status reports the reason")
    ctl("--config-file=" + nodes.config, "ok-to-stop", "b")
    assert operator("RESUME") == "OK"
    nodes.wait_for_readiness("b")


def test_the_role_learns_that_its_node_is_cut_off(nodes):
    nodes.kill("a")
    wait_until(lambda: get(nodes.http["b"], "/readyz")[0] == 503, "a node that reaches no replica is unready")
    wait_until(lambda: nodes.dial("b", "writer")("COUNT n") == "ERROR no majority", "the role refuses commands", 90)
