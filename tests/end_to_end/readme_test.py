"""Runs the commands that the documentation prints. The programs of SYNOD_BIN take the place of `apps/run`."""

import contextlib
import fcntl
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import textwrap
import tomllib

import pytest

from authority import TABLE, CertifiedCluster
from cluster import BIN, CONFIG, Cluster, wait_until
from isolation import own_network

ROOT = pathlib.Path(__file__).resolve().parents[2]
OPERATIONS, APPLICATIONS, EXAMPLE = (
    "config/manual/start/operating.md",
    "config/manual/reference/commands.md",
    "config/manual/start/library-tutorial.md",
)
RUNBOOK, MEMBERS, BACKUP, SECURITY, LEASES, UPGRADES, MONITORING = [
    "config/manual/operators/%s.md" % task
    for task in ("runbook", "members", "backup", "security", "leases", "upgrades", "monitoring")
]
NODE_CERTIFICATES = "config/manual/operators/node-certificates.md"
GUARANTEES = "config/manual/reference/guarantees.md"
KUBERNETES = "config/manual/operators/kubernetes.md"
CONTAINERS = "config/manual/operators/containers.md"
EXPERIMENTS = "config/manual/developers/experiments.md"
CONTENTS = "config/manual/README.md"
PAGES = [
    CONTENTS,
    *(
        os.path.normpath("config/manual/" + link)
        for link in re.findall(r"^- \[.*?\]\((.*?\.md)\)", (ROOT / CONTENTS).read_text(), re.M)
    ),
]

# The sections whose commands are tested. commands() adds those that run here; other tests run the ones listed below.
covered = {
    ("README.md", "Two commands"),  # tests/package/check-source and .ci/run
    (CONTENTS, "Building the manual"),  # tests/end_to_end/manual
    (CONTAINERS, "The image"),  # tests/kubernetes/build-images
    (CONTAINERS, "Your own programs"),  # tests/kubernetes/build-images
    (CONTAINERS, "The development cluster"),  # tests/kubernetes/image_test.py
    (CONTAINERS, "Three nodes with Compose"),  # tests/kubernetes/image_test.py
    (CONTAINERS, "Stopping the three nodes"),  # tests/kubernetes/image_test.py
    ("README.md", "Three hosts"),  # tests/package/check-service
    (BACKUP, "Daily backups"),  # tests/package/check-service
    (BACKUP, "Restoring with the package"),  # tests/package/check-service
    (MEMBERS, "With the package"),  # tests/package/check-service
    ("config/manual/operators/import.md", "Importing from Redis"),  # tests/end_to_end/import_redis_test.py
    ("config/manual/operators/import.md", "Passwords and TLS"),  # tests/end_to_end/import_redis_test.py
    ("config/manual/operators/import.md", "Leaving Synod"),  # tests/end_to_end/import_redis_test.py
    ("config/manual/operators/import.md", "Moving while applications write"),  # tests/end_to_end/import_follow_test.py
    ("config/manual/operators/import.md", "Keeping the source as master"),  # tests/end_to_end/import_follow_test.py
    ("config/manual/operators/import.md", "From a dump.rdb"),  # tests/end_to_end/import_follow_test.py
    (OPERATIONS, "The binary tarball"),  # tests/package/check-tarball
    (OPERATIONS, "Building the tarball"),  # the stage `tarball` of tests/run
    (OPERATIONS, "Installing"),  # the stage `package` of tests/run
    (EXAMPLE, "The counter"),  # tests/end_to_end/installed
    (EXAMPLE, "Three nodes"),  # tests/end_to_end/installed
    (EXAMPLE, "Simulating faults"),  # tests/end_to_end/installed
    (EXAMPLE, "Redis clients for the counter"),  # tests/end_to_end/installed
    (EXAMPLE, "Running the ticket office"),  # tests/end_to_end/installed
    ("config/manual/developers/role-tutorial.md", "A first role"),  # tests/end_to_end/installed
    ("config/manual/developers/role-tutorial.md", "A role with a port"),  # tests/end_to_end/installed
    ("config/manual/developers/role-tutorial.md", "Running the scheduler"),  # tests/end_to_end/installed
    (EXAMPLE, "The bank"),  # tests/package/check and tests/end_to_end/installed
    (EXAMPLE, "A server with its own cluster"),  # tests/end_to_end/installed
    ("config/manual/developers/sqlite.md", "Three nodes"),  # tests/end_to_end/installed
    ("config/manual/developers/sqlite.md", "Migrations"),  # tests/end_to_end/installed
    ("config/manual/developers/sqlite.md", "Moving a file in and out"),  # tests/end_to_end/installed
    ("config/manual/operators/groups.md", "The example"),  # tests/end_to_end/installed
    ("config/manual/operators/groups.md", "Three nodes"),  # tests/end_to_end/installed
    (EXAMPLE, "Examples on disk"),  # tests/end_to_end/installed, in the stage `rocksdb` of tests/run
    (EXAMPLE, "Building without the store"),  # tests/end_to_end/core_test.py
    (EXAMPLE, "Installing from source"),  # tests/end_to_end/installed
    ("tests/README.md", "Unit tests"),  # tests/end_to_end/installed
    ("tests/README.md", "Regression scenarios"),  # tests/end_to_end/installed
    ("tests/README.md", "Real processes"),  # tests/soak, for one minute
}


def sections(page):
    """Returns the text of each section by its title."""
    parts = re.split(r"(?:\A#|^##+) (.*)\n", (ROOT / page).read_text(), flags=re.M)
    return dict(zip(parts[1::2], parts[2::2]))


def blocks(page, *titles, language="sh"):
    return [block for title in titles for block in re.findall(r"```%s\n(.*?)```" % language, sections(page)[title], re.S)]


def commands(page, *titles):
    """Returns the shell blocks, and counts their sections as tested. Call it outside a case, because cases run in any order."""
    covered.update((page, title) for title in titles)
    return blocks(page, *titles)


commands(KUBERNETES, *sections(KUBERNETES))  # tests/kubernetes/chart_test.py checks that it follows each section.
commands(EXPERIMENTS, *sections(EXPERIMENTS))  # experiments_test.py likewise
SECURITY_TITLES = "The secret", "Users", "TLS for clients"
FIRST_SESSION = commands("README.md", "A first session")
MEASURE_LOAD = commands("config/manual/explanations/speed.md", "Measuring your own load")
RESTORE_SURVIVOR = commands(BACKUP, "Disaster recovery")
REPAIR_REPLICA = commands(RUNBOOK, "Replicas that differ")
START_NODES = commands(OPERATIONS, "Starting nodes")
INSPECT = commands(RUNBOOK, "Runbook")
MONITOR = commands(MONITORING, "Monitoring", "Rolling restarts")
RAISE_VERSION = commands(UPGRADES, "Raising the version")
BACK_UP = commands(BACKUP, "Backup and restore")
RESTORE_COPIES = commands(RUNBOOK, "Older copies of several nodes")
UNDO_FLUSH = commands(RUNBOOK, "Undoing a flush")
CHANGE_MEMBERS = commands(MEMBERS, "Add, replace or remove a member")
SECURE = commands(SECURITY, *SECURITY_TITLES)
CERTIFY, ASK_WITH_CERTIFICATE, REVOKE = commands(NODE_CERTIFICATES, "A test authority", "Revoking")
SIMULATE = commands("tests/README.md", "The simulator", "Scenarios")
VIEW = commands("config/manual/start/web-ui.md", "A simulated cluster")
EXPORT = commands("config/manual/start/web-ui.md", "Exporting a run")


def run(directory, *scripts):
    """Runs the scripts in one shell and returns their output. Fails if a command fails, and leaves no process."""
    script = "\n".join(scripts).replace("apps/run ", "")
    with tempfile.TemporaryFile("w+") as output:
        shell = subprocess.Popen(
            ["bash", "-euc", script],
            cwd=directory,
            stdout=output,
            start_new_session=True,
            env={**os.environ, "PATH": os.path.abspath(BIN) + ":" + os.environ["PATH"]},
        )
        try:
            status = shell.wait(400)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        text = output.read()
    assert status == 0, "exit status %d of\n%s\n%s" % (status, script, text)
    return text


def wait_for(port, command="del"):
    return "until redis-cli -e -p %d %s unused >/dev/null 2>&1; do sleep 0.1; done" % (port, command)


STOP_NODES = "for node in $(jobs -pr); do kill $node; wait $node; done"


@contextlib.contextmanager
def synod_dev(directory):
    dev = subprocess.Popen([os.path.join(BIN, "synod-dev")], stdout=subprocess.PIPE, text=True)
    try:
        run(directory, *map(wait_for, (7101, 7102, 7103)))
        yield
    finally:
        dev.terminate()
        assert dev.wait(10) == 0, "synod-dev stops cleanly"
    data = re.search(r"data in (\S+) \(deleted", dev.stdout.read()).group(1)
    assert not os.path.exists(data), "the temporary directory is deleted"


@pytest.fixture
def directory(start, scratch):
    """A directory with the example cluster file. Reserves the fixed ports of the documentation for the case."""
    try:
        start(own_network())
    except PermissionError:
        fcntl.flock(start(open(__file__)), fcntl.LOCK_EX)  # Without root, these cases run one at a time.
    shutil.copy(os.path.join(CONFIG, "clusters/three-nodes.conf"), scratch + "/cluster.conf")
    return scratch


@pytest.mark.main_use
def test_the_first_session_works_as_printed(directory):
    with synod_dev(directory):
        output = run(directory, *FIRST_SESSION)
        assert output.split() == ["OK", "hello", "1"], "the first session: %r" % output


@pytest.mark.main_use
@pytest.mark.parametrize("option", ["", "--log-level=info"])
def test_synod_dev_starts_with_its_banner_and_logs_only_on_request(directory, option):
    output = run(
        directory,
        "ulimit -n 1024; synod-dev %s >log 2>&1 &" % option,
        wait_for(7103),
        "until grep -q Ctrl-C log; do sleep 0.1; done",
        STOP_NODES,
        "cat log",
    )
    assert output.startswith("Synod ") or option, output
    assert ("open files" in output) == ("started Synod" in output) == bool(option), output


@pytest.mark.long
def test_the_benchmark_commands_get_no_error(directory):
    with synod_dev(directory):
        for script in MEASURE_LOAD:
            output = run(directory, script)
            assert "commands a second" in output and "errors" not in output, "load: %r" % output


@pytest.mark.main_use
def test_the_examples_for_applications_print_what_the_page_shows(directory):
    with synod_dev(directory):
        session = "".join(blocks(APPLICATIONS, *sections(APPLICATIONS), language="console"))
        assert session, "the page for applications has examples"
        for example in re.split(r"^\$ ", session, flags=re.M)[1:]:
            command, _, expected = example.partition("\n")
            output = run(directory, command)
            assert output.split() == expected.split(), "%s prints %r instead of %r" % (command, output, expected)


@pytest.mark.long
@pytest.mark.main_use
def test_the_commands_for_monitoring_backups_and_disasters_work(directory):
    restore, start = RESTORE_SURVIVOR[0].splitlines()
    compare, repair = REPAIR_REPLICA
    # Node c may have connected late and missed slots. The web UI then advises --past-gaps.
    accepted = (
        "until synod-ctl --config-file=cluster.conf --node=c --json status | grep '\"highest slot\": *[1-9]'; do %s; done"
        % wait_for(7201)
    )
    # `status` fails while a disk write takes over 1 s.
    inspect = [re.sub(r"(?m)^synod-ctl .* status$", r"until \g<0>; do :; done", block) for block in INSPECT]
    output = run(
        directory,
        *START_NODES,
        accepted,
        *inspect,
        *MONITOR,
        *RAISE_VERSION,
        compare,
        *BACK_UP,
        STOP_NODES,
        *RESTORE_COPIES,
        "%s || %s --past-gaps" % (restore, restore),
        start,
        wait_for(7201, "get"),
        STOP_NODES,
        repair
    )
    assert "\nOK\nhello\n" in output and "leads under ballot" in output, "three processes: %s" % output
    assert "identity" in os.listdir(directory + "/data/restored"), "restore creates a data directory"


def test_the_commands_for_undoing_a_flush_work(directory):
    mistake = "redis-cli -p 7201 flushall; until slot=$(grep -om1 'slot=[0-9]*$' <(grep FLUSHALL log)); do sleep 0.1; done; declare $slot"
    output = run(
        directory, "{ %s } 2>log" % START_NODES[0], mistake, STOP_NODES, *UNDO_FLUSH, "redis-cli -p 7202 get greeting", STOP_NODES
    )
    assert "FAILS: " in output and output.endswith("\nhello\n"), output


@pytest.mark.long
@pytest.mark.main_use
def test_the_commands_for_changing_members_work(directory):
    with open(directory + "/cluster.conf", "a") as config:
        config.write(*blocks(LEASES, "Leases", language="toml"))
    output = run(
        directory,
        *START_NODES,
        "kill $!; wait $!; rm -r data/c",
        *CHANGE_MEMBERS,
        wait_for(7203),
        "redis-cli -p 7203 get greeting",
        STOP_NODES
    )
    assert output.count("hello\n") == 2, "the new node has the data: %s" % output


@pytest.mark.main_use
def test_the_commands_for_tls_and_users_work(directory):
    *prepare, use = SECURE
    *top, end = blocks(SECURITY, *SECURITY_TITLES, language="toml")
    cluster = Cluster(top="".join(top), extra=end)
    cluster.resp["a"] = 7201
    cluster.write_config(cluster.config, cluster.layout)
    run(cluster.dir, *prepare)
    with cluster:
        cluster.leader()
        output = run(cluster.dir, use)
        assert output.startswith("app\n"), "clients with TLS and a password: %s" % output


def test_the_commands_for_certificates_between_nodes_work(serving):
    assert tomllib.loads(*blocks(NODE_CERTIFICATES, "A test authority", language="toml")) == tomllib.loads(TABLE)
    cluster = CertifiedCluster()
    home = pathlib.Path(cluster.path("client"))
    run(home, CERTIFY)
    for name in "abc":
        cluster.replace(name, [(home / (name + end)).read_text() for end in (".crt", ".key")], (home / "ca.crt").read_text())
    serving(cluster)
    assert "The cluster is healthy" in run(home, ASK_WITH_CERTIFICATE)
    run(home, REVOKE)
    cluster.reload("a", authorities=(home / "ca.crt").read_text())
    wait_until(lambda: cluster.logged("a", "certificate revoked"), "a ends its link to c")


@pytest.mark.long
def test_the_simulator_commands_pass(scratch):
    output = run(scratch, *SIMULATE)
    assert "4 runs" in output and os.path.getsize(scratch + "/seven.trace") > 0, "the simulator: %s" % output


@pytest.mark.main_use
def test_the_simulator_serves_and_exports_its_page(directory):
    view = VIEW[0].strip()
    output = run(
        directory, view + " &", "curl -fsS --retry 30 --retry-connrefused --retry-delay 1 http://127.0.0.1:7110/", STOP_NODES
    )
    assert "<title>Synod" in output, "the simulator's page: %s" % output
    run(directory, *EXPORT)
    assert "SET value kept" in open(directory + "/survives.html", encoding="utf-8").read(), "the exported page lacks the command"


@pytest.mark.main_use
@pytest.mark.parametrize("page", PAGES)
def test_a_page_has_no_untested_command(page):
    for title, text in sections(page).items():
        assert "```sh" not in text or (page, title) in covered, "no test runs the commands of '%s' in %s" % (title, page)


@pytest.mark.main_use
def test_each_printed_client_waits_as_long_as_the_guarantee_demands():
    seconds = re.search(r"a timeout of (\d+) s, even if the network has lost", (ROOT / GUARANTEES).read_text())[1]
    page = (ROOT / "config/manual/developers/applications.md").read_text()
    # The short timeouts apply only to connecting and to sentinels.
    timeouts = re.findall(r'(?:(?:socket_|read_|request|user_)timeout"?[:=] ?|null, 0, )([1-9]\d*)', page, re.I)
    assert len(timeouts) == 7 and set(timeouts) == {seconds, seconds + "000"}


@pytest.mark.main_use
def test_each_guarantee_names_scenarios_mutants_or_tests_that_exist():
    scenarios = "".join(file.read_text() for file in ROOT.glob("*/simulation/scenarios/*scenarios.cpp"))
    known = {
        "scenarios": re.findall(r'^ +\{"([a-z-]+)",', scenarios, re.M),
        "mutants": re.findall(r"^\| `(.*?)`", (ROOT / "tests/simulation/mutants.md").read_text(), re.M)
        + re.findall(r"^([\w-]+)\n(?:  .*\n)*  simulate:", (ROOT / "tests/tools/source-mutants.txt").read_text(), re.M),
        "tests": [file.name for file in ROOT.glob("tests/**/*_test.*")],
    }
    head, *rows = [row.split("|") for row in re.findall(r"^\| (.*)\|$", (ROOT / "tests/guarantees.md").read_text(), re.M)]
    promises = [title for title in sections(GUARANTEES) if title not in ("Guarantees", "Assumptions")]
    assert promises and [row[0].strip() for row in rows] == promises, "each promise has one row, in the order of the page"
    for promise, *cells in rows:
        assert "".join(cells).strip(), "'%s' has no check" % promise.strip()
        for kind, cell in zip(map(str.strip, head[1:]), cells, strict=True):
            missing = set(re.findall(r"[^`, ]+", cell)) - set(known[kind])
            assert not missing, "%s of '%s' do not exist: %s" % (kind, promise.strip(), sorted(missing))


@pytest.mark.main_use
@pytest.mark.parametrize(
    "page, title", [("README.md", "A replicated counter"), (EXAMPLE, "The counter")], ids=["readme", "examples"]
)
def test_the_counter_is_printed_completely_in_20_lines(page, title):
    source = (ROOT / "apps/examples/counter/counter.cpp").read_text()
    assert blocks(page, title, language="cpp")[0] == source and source.count("\n") <= 20


@pytest.mark.main_use
@pytest.mark.parametrize(
    "title, file, language", [("Three nodes", "cluster.conf", "toml"), ("Simulating faults", "simulate.cpp", "cpp")]
)
def test_the_tutorial_quotes_the_files_of_the_counter(title, file, language):
    assert blocks(EXAMPLE, title, language=language)[0] in (ROOT / "apps/examples/counter" / file).read_text()


@pytest.mark.main_use
@pytest.mark.parametrize(
    "title, file, language",
    [
        ("A first role", "canary/canary.cpp", "cpp"),
        ("A first role", "canary/cluster.conf", "toml"),
        ("A periodic task on one node", "scheduler/scheduler.cpp", "cpp"),
        ("An exporter", "scheduler/exporter.cpp", "cpp"),
        ("Two roles that exchange messages", "scheduler/clocks.cpp", "cpp"),
        ("A role with a port", "tally/tally.cpp", "cpp"),
        ("A learner", "bank/auditor.cpp", "cpp"),
    ],
)
def test_the_role_tutorial_quotes_the_examples(title, file, language):
    source = (ROOT / "apps/examples" / file).read_text()
    assert {block in source for block in blocks("config/manual/developers/role-tutorial.md", title, language=language)} == {True}


@pytest.mark.main_use
def test_the_experiments_are_quoted_from_their_sources():
    files = [*ROOT.glob("apps/examples/experiments/*.hpp"), ROOT / "apps/library/roles/relay.cpp"]
    sources = "".join(file.read_text() for file in files)
    assert {block in sources for block in blocks(EXPERIMENTS, *sections(EXPERIMENTS), language="cpp")} == {True}


@pytest.mark.main_use
def test_the_role_in_the_readme_is_that_of_the_example():
    assert (
        blocks("README.md", "A replicated counter", language="cpp")[1]
        in (ROOT / "apps/examples/experiments/unreliable.hpp").read_text()
    )


@pytest.mark.main_use
def test_the_database_in_the_readme_is_that_of_the_guide():
    shown = blocks("README.md", "A replicated counter", language="cpp")[2]
    assert set(shown.splitlines()) <= set(
        blocks("config/manual/developers/sqlite.md", "The commands", language="cpp")[0].splitlines()
    )


@pytest.mark.main_use
def test_the_actor_and_the_coroutine_of_the_guide_are_those_of_a_unit_test():
    source = (ROOT / "tests/unit/apps/library/embedding/own_threads_test.cpp").read_text()
    assert [
        block in source or textwrap.indent(block, "  ") in source
        for block in blocks("config/manual/reference/library.md", "Your own actors and coroutines", language="cpp")
    ] == [True, True]
