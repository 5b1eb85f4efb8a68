"""The three steps of config/manual/operators/security.md change the secret while one node is down, and exclude that node. Then a rolling restart."""

import os

from cluster import Cluster, ctl, wait_until, write_private


class ClusterWithOwnFiles(Cluster):
    """Each node has its own secret file, as on three hosts."""

    def secret_file(self, name):
        return os.path.join(self.dir, name + ".secret")

    def launch(self, name, *options, config=None):
        super().launch(name, "--secret-file=" + self.secret_file(name))

    def change(self, name, content, expected="secret-file was reloaded"):
        before = self.logged(name, expected)
        write_private(self.secret_file(name), content)
        wait_until(lambda: self.logged(name, expected) > before, "logged at node %s: %s" % (name, expected))


def test_the_secret_changes_without_an_outage_and_excludes_a_node_with_the_old_one(serving):
    old, new = ctl("make-secret"), ctl("make-secret")
    assert old != new and len(old.strip()) == 64, "make-secret prints %r" % old
    cluster = ClusterWithOwnFiles(secret=new)
    for node in "abc":
        write_private(cluster.secret_file(node), old)
    serving(cluster)
    cluster.client("a")("SET", "kept", "yes")
    cluster.kill("c")
    for content in (old + new, new + old, new):
        assert (
            cluster.logged("a", "was deleted") + cluster.logged("b", "was deleted") == 0
        ), "a link is closed before the last step"
        for node in "ab":
            cluster.change(node, content)
            cluster.wait_for_service("ab")
    wait_until(lambda: sum(cluster.logged(x, "the secret of this link was deleted") for x in "ab") > 0, "closed the old link")
    cluster.change("a", "short\n", "secret-file was not reloaded")
    cluster.wait_for_service("ab")

    cluster.start("c")
    wait_until(lambda: "it uses another secret" in cluster.refusal("a", "c"), "excluded the node with the old secret")
    cluster.change("a", new)
    cluster.change("c", new)
    cluster.wait_for_service()
    for node in "abc":
        assert cluster.terminate(node) == 0, "node %s does not stop cleanly" % node
        cluster.wait_for_service("abc".replace(node, ""))
        cluster.start(node)
        cluster.wait_for_service()
    assert cluster.client("c")("GET", "kept") == b"yes", "a write is lost"
