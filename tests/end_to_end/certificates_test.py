"""TLS for clients: ciphers, renewal, expiry and revocation; credentials that `status` reports."""

import os
import shutil
import socket

import pytest

from cluster import make_certificate, openssl, wait_until, write_private
from secure_cluster import RIGHTS, SecureCluster, failure_of, is_disconnected, run

DAY = 24 * 3600


def accepts(cluster, *options):
    return run("openssl", "s_client", "-connect", "127.0.0.1:%d" % cluster.port, *options).returncode == 0


def wait_for_problem(cluster, code, text):
    wait_until(lambda: text in cluster.problems().get(code, ""), "status reports %s: %s" % (code, text))


def test_weak_ciphers_and_expensive_groups_are_refused():
    with SecureCluster(rsa_bits=2048) as cluster:
        for options in ("-tls1_3 -groups X25519", "-tls1_3 -groups P-256", "-tls1_2 -cipher ECDHE-RSA-AES128-GCM-SHA256"):
            assert accepts(cluster, *options.split()), options + " is refused"
        for options in (
            "-tls1_3 -groups ffdhe8192",
            "-tls1_3 -groups P-521",
            "-tls1_2 -cipher AES128-SHA",
            "-tls1_2 -cipher AES128-GCM-SHA256",
            "-tls1_2 -cipher ECDHE-RSA-AES128-SHA256",
        ):
            assert not accepts(cluster, *options.split()), options + " is accepted"
    with SecureCluster('min-version = "1.3"\n') as cluster:
        assert accepts(cluster, "-tls1_3") and not accepts(cluster, "-tls1_2"), "min-version"


@pytest.mark.main_use
def test_a_renewed_certificate_is_loaded_only_if_it_is_valid():
    with SecureCluster() as cluster:
        server = cluster.path("server")
        client, first = cluster.connect(), cluster.certificate
        cluster.certificate = make_certificate(server)
        wait_until(lambda: cluster.logged("a", "resp-tls was reloaded"), "reloaded")
        assert "CERTIFICATE_VERIFY_FAILED" in failure_of(lambda: cluster.connect(trusted=first)), "the old certificate is in use"
        write_private(server + ".crt", first)
        wait_for_problem(cluster, "reload-failed", "server.key: expected the key of")
        intermediate = make_certificate(cluster.path("intermediate"), days=2, days_ago=5)
        write_private(server + ".crt", make_certificate(server, issuer=cluster.path("intermediate")) + intermediate)
        wait_for_problem(cluster, "reload-failed", "has expired at")
        for options, text in (["ec_paramgen_curve:secp256k1"], "trial handshake"), (
            ["ec_paramgen_curve:P-256", "-addext", "extendedKeyUsage=clientAuth"],
            "key usage",
        ):
            openssl(
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-noenc",
                "-subj",
                "/CN=x",
                "-keyout",
                server + ".key",
                "-out",
                server + ".crt",
                "-pkeyopt",
                *options
            )
            wait_for_problem(cluster, "reload-failed", text)
        make_certificate(server, days_ago=-1)
        wait_for_problem(cluster, "reload-failed", "is not valid before")
        assert client("PING") == cluster.connect()("PING") == "PONG", "old and new connections"
        make_certificate(server, days=13, days_ago=-3 / DAY)  # The node loads this one when it becomes valid.
        wait_for_problem(cluster, "certificate-expires", "expires at")
        assert "reload-failed" not in cluster.problems(), "a solved problem is reported"
        cluster.kill("a")
        expired = make_certificate(server, days=2, days_ago=5)
        cluster.start("a")
        wait_for_problem(cluster, "certificate-expires", "has expired at")
        assert cluster.logged("a", "clients cannot connect"), "a start with an expired certificate is not logged"
        assert "expired" in failure_of(lambda: cluster.connect(trusted=expired)), "a client accepts an expired certificate"
        cluster.kill("a")
        os.remove(server + ".key")
        cluster.launch("a")
        assert cluster.processes["a"].wait(60) == 2 and cluster.logged(
            "a", "server.key: cannot be read"
        ), "a start without the key"


def revocation_list(cluster, issuer, revoked):
    """Returns a list that is already outdated, because that must neither disable it nor lock out other clients."""
    write_private(cluster.path("index"), "")
    write_private(
        cluster.path("ca.conf"), "[ca]\ndefault_ca = own\n[own]\ndefault_md = sha256\ndatabase = " + cluster.path("index")
    )
    ca = [
        "ca",
        "-config",
        cluster.path("ca.conf"),
        "-cert",
        cluster.path(issuer + ".crt"),
        "-keyfile",
        cluster.path(issuer + ".key"),
    ]
    openssl(*ca, "-revoke", cluster.path(revoked + ".crt"))
    openssl(*ca, "-gencrl", "-crldays", "1", "-out", cluster.path("list"), days_ago=2)
    return open(cluster.path("list")).read()


def test_only_clients_with_a_trusted_certificate_stay_connected():
    cluster = SecureCluster('client-authorities = "authorities"\n[gateway]\nmax-clients = 5\n', has_users=False)
    make = lambda name, issuer=None, **dates: make_certificate(
        cluster.path(name), issuer=issuer and cluster.path(issuer), **dates
    )
    root, other, middle = make("root"), make("other"), make("middle", "root")
    write_private(cluster.path("nested.crt"), make("nested", "middle") + middle)
    for name, issuer in ("kept", "root"), ("stolen", "root"), ("former", "other"), ("unknown", None):
        make(name, issuer)
    make("old", "root", days=2, days_ago=5)
    write_private(cluster.path("authorities"), root + other)
    with cluster:
        silent = [socket.create_connection(("127.0.0.1", cluster.port)) for _ in range(25)]
        ping = lambda own: cluster.connect(own=own)("PING")
        for own in (None, "unknown", "old"):
            failure_of(lambda: ping(own))
        make("brief", "root", days=1, days_ago=1 - 10 / DAY)
        clients = {own: cluster.connect(own=own) for own in ("brief", "kept", "stolen", "former", "nested")}
        assert all(client("PING") == "PONG" for client in clients.values()), "clients with certificates"
        assert "max number of clients" in str(cluster.connect(own="kept").read()), "a client above max-clients gets no error"
        assert cluster.logged("a", "max-clients is reached"), "max-clients is not logged"
        lists = revocation_list(cluster, "root", "stolen") + revocation_list(cluster, "root", "middle")
        write_private(cluster.path("authorities"), root + lists)
        for own in ("stolen", "former", "nested", "brief"):
            assert is_disconnected(clients[own]), "the connection of '%s' stays open" % own
            failure_of(lambda: ping(own))
        assert clients["kept"]("PING") == ping("kept") == "PONG", "a trusted client is disconnected"
        for content, text in (
            (root + "  " + lists, "indented"),
            (root + "\x30\x02\x01", "DER"),
            (make("next", days_ago=-1), "not valid before"),
        ):
            write_private(cluster.path("authorities"), content)
            wait_until(lambda: "reload-failed" in cluster.problems() and text in cluster.problems()["reload-failed"], text)
            write_private(cluster.path("authorities"), middle)  # An intermediate authority needs no root.
            wait_until(lambda: "reload-failed" not in cluster.problems(), "a valid file is loaded")
        assert ping("nested") == "PONG", "a client of an intermediate authority"
        write_private(cluster.path("authorities"), lists)
        wait_for_problem(cluster, "reload-failed", "found only revocation lists")
        for each in silent:
            each.close()


def test_status_reports_credentials_that_differ_or_fail_to_load():
    with SecureCluster(nodes="ab", secret="1st0123456789abcdef\n") as cluster:
        wait_until(lambda: not cluster.problems(), "a healthy cluster")
        write_private(cluster.path("users"), "default raed 00\n")
        wait_for_problem(cluster, "reload-failed", "users:1: has no hash")
        cluster.set_users(RIGHTS)
        wait_until(lambda: not cluster.problems(), "the corrected file ends the problem")
        shutil.copy(cluster.path("secret"), cluster.path("own.secret"))
        cluster.kill("b")
        write_private(cluster.path("open.conf"), open(cluster.config).read().replace('users-file = "users"', ""))
        cluster.launch("b", "--secret-file=" + cluster.path("own.secret"), config=cluster.path("open.conf"))
        wait_for_problem(cluster, "credentials-differ", "node b has none")
        first = cluster.status()["b"]["credentials"]["secret-file"]["id"]
        write_private(cluster.path("own.secret"), open(cluster.path("secret")).read() + "2nd0123456789abcdef\n")
        wait_until(
            lambda: cluster.status()["b"]["credentials"]["secret-file"]["id"].startswith(first + ","), "the second id is shown"
        )
        os.remove(cluster.path("own.secret"))
        wait_for_problem(cluster, "reload-failed", "own.secret: cannot be read")
