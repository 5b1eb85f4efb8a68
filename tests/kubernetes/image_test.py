"""The image under Podman, and the commands of config/manual/operators/containers.md as printed."""

import base64
import contextlib
import json
import os
import pathlib
import signal
import subprocess

import pytest
import redis.sentinel

from cluster import wait_until
from isolation import own_network
from monitoring import ROOT, get, server

PATIENCE = 180  # seconds
COMPOSE = "docker compose -f config/container/compose.yaml "
# Podman 4.3 has no command compose.
PRELUDE = 'docker() { if [ $1 = compose ]; then docker-compose "${@:2}"; else command docker "$@"; fi; }\n'
# The options of bin/docker do not reach the containers of Compose.
PODMAN_SETTINGS = """[containers]
cgroups = "disabled"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
"""

pytestmark = pytest.mark.skipif("SYNOD_OWN_KUBERNETES" not in os.environ, reason="needs the namespaces of tests/kubernetes/run")


def shell(commands):
    done = subprocess.run(
        ["bash", "-ec", PRELUDE + commands], cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE
    )
    assert done.returncode == 0, commands + "\n" + done.stdout + done.stderr
    return done.stdout.strip()


def documented(title, page="config/manual/operators/containers.md"):
    return shell("tests/tools/documented-commands %s '%s'" % (page, title))


def read_at_master(key, ports, password=None):
    """Returns None if the sentinels name no master that answers."""
    settings = {"password": password, "socket_timeout": 5}
    sentinels = redis.sentinel.Sentinel([("127.0.0.1", port) for port in ports], sentinel_kwargs=settings, **settings)
    with contextlib.suppress(redis.RedisError):
        assert sentinels.discover_master("mymaster")[0] == "127.0.0.1"
        return sentinels.master_for("mymaster").get(key)


@pytest.fixture(autouse=True)
def podman(monkeypatch):
    pathlib.Path("/run/containers.conf").write_text(PODMAN_SETTINGS)
    monkeypatch.setenv("CONTAINERS_CONF", "/run/containers.conf")
    # Compose must never reach the user's Docker.
    for name in [name for name in os.environ if name.startswith(("DOCKER_", "COMPOSE_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("DOCKER_HOST", "unix:///run/podman.sock")
    assert shell("type -P docker") == str(ROOT / "tests/kubernetes/bin/docker")
    clean = "docker rm --all --force --time 0; docker volume rm --all"
    with own_network():  # The name server of Kubernetes occupies the port that Podman's needs.
        shell(clean)  # The store outlives an interrupted run.
        yield
        shell(clean)


def test_the_image_adds_less_than_75_megabytes_to_its_base():
    """Debian's slim image has about as much, so the sum stays below 150 MB."""
    image, base = (
        int(size) / 1e6 for size in shell("docker image inspect --format '{{.Size}}' localhost/synod localhost/base").split()
    )
    print("the image has %.0f MB, of which its base has %.0f MB" % (image, base))
    assert image - base < 75


def test_all_programs_run_without_root_on_a_read_only_file_system():
    run = "docker run --rm --read-only --read-only-tmpfs=false --cap-drop ALL --network none localhost/synod "
    assert shell(run + "id -u") == "999"
    assert len({shell(run + directory.name + " --version") for directory in ROOT.glob("apps/*/synod-*")}) == 1
    shell(run + "synod-sim --scenario=first-write --seed=1 --trace=write.trace")


@pytest.mark.parametrize(
    "program, options, started",
    [
        ("synod-dev", "", "Ctrl-C stops"),
        ("synod-node", "--config-file=/cluster.conf --node=a --data-dir=/data", "ready node=a"),
        ("synod-sim", "--view", "Ctrl-C stops"),
    ],
)
def test_a_server_stops_cleanly_as_process_1(tmp_path, program, options, started):
    file = tmp_path / "cluster.conf"
    file.write_text(
        'cluster = "one"\nauto-bootstrap = true\nnode = [{name = "a", address = "127.0.0.1:7301", roles = ["replica", "leader", "acceptor"]}]'
    )
    file.chmod(0o644)
    shell(
        "docker run --detach --name one --read-only --read-only-tmpfs=false --network none --volume %s:/cluster.conf:ro "
        "--entrypoint %s localhost/synod %s" % (file, program, options)
    )
    wait_until(lambda: started in shell("docker logs one"), program + " starts", PATIENCE)
    assert shell("docker stop --time 60 one >/dev/null; docker wait one") == "0"


def test_sigterm_stops_a_program_without_a_signal_handler():
    shell(
        "docker run --detach --name one --network none localhost/synod sh -c 'echo started; exec synod-sim --seed=1 --runs=1000'"
    )
    wait_until(lambda: "started" in shell("docker logs one"), "the container starts", PATIENCE)
    assert int(shell("docker stop one >/dev/null; docker wait one")) == 128 + signal.SIGTERM


def test_one_command_gives_the_host_a_development_cluster():
    with server("bash", "-c", "exec " + documented("The development cluster")) as container:
        wait_until(lambda: get(7100, "/readyz?write")[0] == 200, "all nodes are ready", PATIENCE)
        assert shell(documented("A first session", "README.md")).split() == ["OK", "hello", "1"]
        for port in 7101, 7102, 7103:
            wait_until(lambda: read_at_master("greeting", [port]) == b"hello", "port %d names a master" % port, PATIENCE)
        assert shell("docker port synod-dev").count("-> 127.0.0.1:") == 4
        assert "http://127.0.0.1:7100\n" in shell("docker logs synod-dev") and "<title>Synod" in get(7100, "/")[1]
        token = {"Synod-Token": json.loads(get(7100, "/data/about")[1])["token"]}
        for headers, status in (
            ({}, 403),
            ({**token, "Host": "example.com"}, 403),
            ({**token, "Origin": "http://example.com"}, 403),
            (token, 200),
        ):
            assert get(7100, "/data/act?action=stop&node=a", method="POST", headers=headers)[0] == status, headers
        wait_until(lambda: get(7100, "/readyz?node=a")[1].startswith("stopped"), "node a stops", PATIENCE)
        wait_until(lambda: read_at_master("greeting", [7101, 7102, 7103]) == b"hello", "a failover", PATIENCE)
        container.send_signal(signal.SIGINT)
        assert container.wait(PATIENCE) == 0


@contextlib.contextmanager
def podman_service():
    # Without systemd, Podman runs no health checks by itself.
    checks = "while sleep 2; do for id in $(docker ps --quiet); do docker healthcheck run $id; done; done"
    with server("docker", "system", "service", "--time=0", os.environ["DOCKER_HOST"]), server("bash", "-c", checks):
        wait_until(pathlib.Path("/run/podman.sock").exists, "Podman listens", PATIENCE)
        yield


def test_compose_keeps_the_pages_while_all_containers_restart():
    with podman_service():
        password = shell(documented("Three nodes with Compose") + "\necho $password").split()[1]
        client = "REDISCLI_AUTH=%s redis-cli -p 7201 " % password
        shell(client + "config set synod-script-limit 60000000000")
        shell(client + 'eval \'redis.call("incr", "visits") while true do end\' 0 >/dev/null 2>&1 &')
        logs = [COMPOSE + "logs " + node for node in "abc"]
        for count in 1, 2:  # The kernel ends a node without memory in the same way.
            wait_until(lambda: all(shell(each).count("has run for 10 s") == count for each in logs), "the script runs", PATIENCE)
            shell("for node in a b c; do docker exec --detach synod-$node-1 sh -c 'kill -9 $(pidof synod-node)'; done")
        wait_until(
            lambda: all("so it has failed without an effect" in shell(each) for each in logs), "the script fails", PATIENCE
        )
        wait_until(lambda: shell(client + "get visits || true") == "1", "the cluster serves", PATIENCE)


def test_the_nodes_of_compose_fail_over_and_keep_their_data():
    with podman_service():
        start = documented("Three nodes with Compose") + "\necho $password"
        visits, password = shell(start).split()
        assert visits == "1" and "NOAUTH" in shell("redis-cli -p 7202 get visits")
        login = {"Authorization": "Basic " + base64.b64encode(b"default:" + password.encode()).decode()}
        for port in 7401, 7402, 7403:
            assert [get(port, "/", headers=headers)[0] for headers in ({}, login)] == [401, 200]
        assert "leads under ballot" in shell(COMPOSE + "exec -T b synod-ctl status || true")
        shell(COMPOSE + "exec -T -e SYNOD_PASSWORD=%s b synod-bench --target=synod:6379 --requests=100" % password)
        shell(COMPOSE + "stop a")
        assert shell("docker wait synod-a-1") == "0"
        wait_until(lambda: read_at_master("visits", [7201, 7202, 7203], password) == b"1", "a failover", PATIENCE)
        shell(documented("Stopping the three nodes"))
        assert shell("docker ps --all --quiet") == ""
        assert shell(start).split() == ["2", password]
        shell(documented("Stopping the three nodes") + "; docker volume rm synod_data-{a,b,c}; " + COMPOSE + "up --detach a b c")
        wait_until(
            lambda: shell(COMPOSE + "exec -T b synod-ctl status || true").count("not ready: waiting") == 3,
            "all nodes wait",
            PATIENCE,
        )
        assert "synod-ctl" not in shell(COMPOSE + "exec -T a sh -c 'cat /proc/*/comm; true'")


def test_a_rebuilt_image_has_the_latest_programs():
    """The cache in SYNOD_IMAGES has the layers of earlier runs."""
    checksums = "docker run --rm --network none localhost/%s sha256sum /usr/bin/synod-node /usr/bin/synod-ctl"
    assert shell(checksums % "synod") == shell(checksums % "synod-build")
