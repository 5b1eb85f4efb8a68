"""Installs and starts etcd, and loads it through its own gRPC client."""

import json
import os
import pathlib
import shutil
import subprocess
import sys

from common import HERE, ROOT

BUILD = pathlib.Path(ROOT, "build/compare")
LOAD_PROGRAM = BUILD / "etcd-load"
UNPACKED_SERVER = BUILD / "etcd-server/usr/bin/etcd"
DEBIAN_GO_PATH = pathlib.Path("/usr/share/gocode")
MAX_VALUE_BYTES = 1_500_000  # etcd refuses requests above 1.5 MiB by default.


def server():
    """Returns the path of the first etcd on the PATH, or else of Debian's."""
    return shutil.which("etcd") or UNPACKED_SERVER


def version():
    return subprocess.check_output([server(), "--version"], text=True).splitlines()[0].split()[-1]


def install():
    """Installs the missing packages of debian-packages.txt, and provides the server and the load program."""
    BUILD.mkdir(parents=True, exist_ok=True)
    if (
        subprocess.run(
            [os.path.join(ROOT, "config/scripts/install-packages"), os.path.join(HERE, "debian-packages.txt")], stdout=sys.stderr
        ).returncode
        != 0
    ):
        sys.exit("the packages for etcd's client cannot be installed")
    if not os.path.exists(server()):
        unpack_server()
    build_load_program()


def unpack_server():
    """Unpacks Debian's package, because installing it would start a service."""
    if subprocess.run(["apt-get", "download", "-qq", "-o", "APT::Sandbox::User=root", "etcd-server"], cwd=BUILD).returncode != 0:
        sys.exit("etcd cannot be downloaded: run apt-get update, or put an etcd on the PATH")
    for package in BUILD.glob("etcd-server_*.deb"):
        subprocess.run(["dpkg-deb", "--extract", package, BUILD / "etcd-server"], check=True)
        package.unlink()


def build_load_program():
    """Builds with Debian's Go libraries only. Go's cache makes a repeated build quick."""
    source = pathlib.Path(HERE, "etcd_load.go").read_text()
    if (DEBIAN_GO_PATH / "src/go.etcd.io/etcd/clientv3").exists():  # Debian 12 has etcd 3.4, with another import path.
        source = source.replace("go.etcd.io/etcd/client/v3", "go.etcd.io/etcd/clientv3")
    (BUILD / "etcd_load.go").write_text(source)
    environment = {**os.environ, "GO111MODULE": "off", "GOPATH": str(DEBIAN_GO_PATH), "CGO_ENABLED": "0"}
    if subprocess.run(["go", "build", "-o", LOAD_PROGRAM, "etcd_load.go"], cwd=BUILD, env=environment).returncode != 0:
        sys.exit("etcd_load.go cannot be built")


def member_command(name, directory, peers, endpoint):
    """Returns the command that starts a member. `peers` has the HOST:PORT of each member by name, and clients use `endpoint`.

    The quota is above the default of 2 GiB, because etcd keeps every overwritten value until a compaction."""
    return [
        server(),
        "--name",
        name,
        "--data-dir",
        directory,
        "--quota-backend-bytes",
        str(8 << 30),
        "--initial-cluster",
        ",".join(f"{member}=http://{address}" for member, address in peers.items()),
        "--listen-peer-urls",
        "http://" + peers[name],
        "--initial-advertise-peer-urls",
        "http://" + peers[name],
        "--listen-client-urls",
        "http://" + endpoint,
        "--advertise-client-urls",
        "http://" + endpoint,
    ]


def connection_options(clients):
    """Returns an option of the load program for each way to connect the clients. The faster way depends on the load."""
    return ["--shared-connection=true", "--shared-connection=false"] if clients > 1 else ["--shared-connection=true"]


def load(endpoints, *options, prefix=()):
    """Waits for a leader, and returns the results of the load program. `prefix` is a command that starts the program."""
    done = subprocess.run([*prefix, LOAD_PROGRAM, *options, *endpoints], capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit("etcd-load: " + done.stderr)
    return json.loads(done.stdout)
