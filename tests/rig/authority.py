"""A certificate authority for the links between nodes, and a cluster whose nodes have their own files."""

import os
import pathlib

from cluster import Cluster, openssl, wait_until, write_private

NODE_USAGES = "serverAuth,clientAuth"
NEW_KEY = "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"
TABLE = '[node-tls]\ncertificate = "node.crt"\nkey = "node.key"\nauthorities = "ca.crt"\n'


class Authority:
    """Keeps its files in a new directory. With a `parent`, it is an intermediate one."""

    def __init__(self, directory, parent=None, usages=None):
        self.directory = pathlib.Path(directory)
        self.directory.mkdir()
        self.signer = "-CA", self.directory / "ca.crt", "-CAkey", self.directory / "ca.key"
        files = "-keyout", self.directory / "ca.key", "-out", self.directory / "ca.crt"
        subject = "-subj", "/CN=" + self.directory.name, *(("-addext", "extendedKeyUsage=" + usages) if usages else ())
        openssl(*NEW_KEY, "-days", "400", *subject, *files, *(parent.signer if parent else ()), days_ago=100)
        self.text = (self.directory / "ca.crt").read_text()
        self.chain = self.text if parent else ""

    def issue(self, name, usages=NODE_USAGES, days=60, days_ago=0, curve="P-256"):
        """Returns the certificate's chain and the key."""
        certificate, key = self.directory / (name + ".crt"), self.directory / (name + ".key")
        extensions = ["basicConstraints=CA:FALSE", "subjectAltName=DNS:" + name] + (
            ["extendedKeyUsage=" + usages] if usages else []
        )
        options = [word for extension in extensions for word in ("-addext", extension)]
        options += [
            "-pkeyopt",
            "ec_paramgen_curve:" + curve,
            "-days",
            str(days),
            "-subj",
            "/CN=" + name,
            "-keyout",
            key,
            "-out",
            certificate,
        ]
        openssl(*NEW_KEY, *self.signer, *options, days_ago=days_ago)
        return certificate.read_text() + self.chain, key.read_text()

    def revocation_list(self, name):
        """Revokes the latest certificate with this name."""
        index, settings, output = (self.directory / file for file in ("index", "ca.conf", "list"))
        index.touch()
        settings.write_text("[ca]\ndefault_ca = own\n[own]\ndefault_md = sha256\ndatabase = %s\n" % index)
        command = "ca", "-config", settings, "-cert", self.directory / "ca.crt", "-keyfile", self.directory / "ca.key"
        openssl(*command, "-revoke", self.directory / (name + ".crt"))
        openssl(*command, "-gencrl", "-crldays", "1", "-out", output)
        return output.read_text()


class CertifiedCluster(Cluster):
    """Each node has a directory with its cluster file and certificates. Those of synod-ctl are those of the host `client`."""

    def __init__(self, **options):
        super().__init__(**options)
        self.authority = Authority(self.dir + "/first")
        for name in (*self.layout, "client"):
            os.mkdir(self.path(name))
            self.replace(name, self.authority.issue(name, "clientAuth" if name == "client" else NODE_USAGES), self.authority.text)
            self.configure(name, has_certificates=not self.top)
        self.config = self.path("client", "cluster.conf")

    def path(self, host, file=""):
        return os.path.join(self.dir, "host-" + host, file)

    def configure(self, host, has_certificates=True, has_secret=True):
        """Takes effect at the next start."""
        top, extra = self.top, self.extra
        self.top = top.replace('"secret"', '"../secret"') if has_secret else ""
        self.extra += TABLE if has_certificates else ""
        self.write_config(self.path(host, "cluster.conf"), self.layout)
        self.top, self.extra = top, extra

    def replace(self, host, pair=(None, None), authorities=None):
        for file, text in zip(("node.crt", "node.key", "ca.crt"), (*pair, authorities)):
            if text:
                write_private(self.path(host, file), text)

    def reload(self, name, pair=(None, None), authorities=None, expected="node-tls was reloaded"):
        before = self.logged(name, expected)
        self.replace(name, pair, authorities)
        wait_until(lambda: self.logged(name, expected) > before, "logged at node %s: %s" % (name, expected))

    def node_command(self, name, config=None):
        return super().node_command(name, self.path(name, "cluster.conf"))
