"""Fixtures for clusters and hosts. Each case has its own, so cases can run alone, in any order and in parallel."""

import contextlib
import os
import pathlib
import resource
import tempfile

import pytest

from cluster import EVERY_ROLE, Cluster, Load, NetworkCluster, ctl
from hosts import HOSTS, TAG, Hosts
from isolation import own_mounts, own_processes
from network import Network, own_namespaces

STARTED = pytest.StashKey()

# The script `installed` builds the bank, the tally and the experiments.
collect_ignore = [
    file
    for file, directory in (
        ("extension_test.py", "BANK_BIN"),
        ("own_port_test.py", "TALLY_BIN"),
        ("experiments_test.py", "EXPERIMENTS"),
    )
    if directory not in os.environ
]
collect_ignore.append("core_test.py")  # The stage `core` names this file.

# Several cases open thousands of connections.
resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)


@pytest.hookimpl(hookwrapper=True, trylast=True)
def pytest_runtest_call(item):
    """Passes a failure to the clusters and servers of the case, so that their logs become part of its report."""
    failure = (yield).excinfo
    if failure and STARTED in item.stash:
        item.stash[STARTED].__exit__(*failure)


pytest_runtest_setup = pytest_runtest_call


@pytest.fixture(autouse=True)
def leave_nothing(monkeypatch):
    """Removes the clients, processes and temporary files of the case, also after a failure or a timeout."""
    pages = tempfile.TemporaryDirectory(prefix="synod-case-", dir="/dev/shm")
    with tempfile.TemporaryDirectory(prefix="synod-case-") as directory, pages, own_processes():
        os.chmod(directory, 0o711)  # A case may run a node as another user.
        os.chmod(pages.name, 0o1777)
        monkeypatch.setenv("RUNTIME_DIRECTORY", pages.name)
        monkeypatch.setenv("TMPDIR", directory)
        monkeypatch.setattr(tempfile, "tempdir", directory)
        yield
        for load in Load.instances:
            load.stopping.set()


@pytest.fixture
def scratch():
    """The path of an empty directory."""
    return tempfile.mkdtemp()


@pytest.fixture
def tmp_path(scratch):
    """Replaces pytest's fixture, whose base directory would disappear with the first case that uses it."""
    return pathlib.Path(scratch)


@pytest.fixture
def start(request):
    """`start(x)` is `with x` for the rest of the case."""
    with contextlib.ExitStack() as stack:
        request.node.stash[STARTED] = stack
        yield stack.enter_context


@pytest.fixture
def serving(start):
    """`serving(cluster)` starts the cluster, and returns it when every gateway has acknowledged a write."""

    def start_and_wait(cluster):
        start(cluster).wait_for_service()
        return cluster

    return start_and_wait


@pytest.fixture
def cluster(serving):
    """Three serving nodes a, b and c. A file overrides this fixture if it needs other options."""
    return serving(Cluster())


@pytest.fixture
def mounts(start):
    """Lets the case mount file systems, or skips it."""
    try:
        start(own_mounts())
    except PermissionError as problem:
        pytest.skip("mounting a file system needs root: %s" % problem)


@pytest.fixture
def start_hosts(start):
    """`start_hosts(...)` starts a NetworkCluster and returns its `Hosts`. Skips the case if network namespaces are not available."""
    try:
        start(own_namespaces())
    except PermissionError as problem:
        pytest.skip("network namespaces need root: %s" % problem)
    try:
        network = Network(TAG, HOSTS, start(contextlib.ExitStack()))
    except OSError as problem:
        pytest.skip("this kernel cannot connect network namespaces: %s" % problem)

    def start_nodes(program="synod-node", roles=EVERY_ROLE, ports='resp = "7201"', **options):
        return Hosts(
            start(
                NetworkCluster(network, roles, dict.fromkeys(HOSTS, ports), program=program, secret=ctl("make-secret"), **options)
            )
        )

    return start_nodes
