"""Runs the commands that the documentation prints, and checks its links. The programs of SYNOD_BIN take the place of `apps/run`."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from cluster import BIN, CONFIG, Cluster

ROOT = pathlib.Path(__file__).resolve().parents[2]
OPERATIONS, APPLICATIONS, EXAMPLE = "config/README.md", "actors/redis/README.md", "apps/examples/README.md"
RUNBOOK, MEMBERS, BACKUP, SECURITY, LEASES, UPGRADES, MONITORING = [
    "config/operations/%s.md" % task for task in ("runbook", "members", "backup", "security", "leases", "upgrades", "monitoring")]
PAGES = ["README.md", OPERATIONS, APPLICATIONS, EXAMPLE, "apps/examples/roles.md", "actors/README.md", "actors/http/README.md",
         "actors/records/README.md", "actors/redis/applications.md", "apps/compare/README.md", "tests/README.md",
         *(str(page.relative_to(ROOT)) for page in ROOT.glob("config/operations/*.md"))]

# The sections whose commands are tested. blocks() adds those that run here; other tests run the ones listed below.
covered = {
    ("README.md", "Two commands"),  # tests/package/check-source and .ci/run
    ("README.md", "Three hosts"),  # tests/package/check-service
    (BACKUP, "Daily backups"),  # tests/package/check-service
    (BACKUP, "Restoring with the package"),  # tests/package/check-service
    (MEMBERS, "With the package"),  # tests/package/check-service
    ("config/operations/import.md", "Importing from Redis"),  # tests/end_to_end/import_redis_test.py
    ("config/operations/import.md", "Passwords and TLS"),  # tests/end_to_end/import_redis_test.py
    (OPERATIONS, "Installing"),  # the stage `package` of tests/run
    (EXAMPLE, "The counter"),  # tests/end_to_end/installed
    (EXAMPLE, "The scheduler"),  # tests/end_to_end/installed
    (EXAMPLE, "The bank"),  # tests/package/check and tests/end_to_end/installed
    (EXAMPLE, "The reference"),  # tests/end_to_end/installed
    (EXAMPLE, "Installing from source"),  # tests/end_to_end/installed
    ("tests/README.md", "Unit tests"),  # tests/end_to_end/installed
    ("tests/README.md", "Real processes"),  # the test end-to-end-soak, for one minute
}


def sections(page):
    """Returns the text of each section by its title."""
    parts = re.split(r"(?:\A#|^##+) (.*)\n", (ROOT / page).read_text(), flags=re.M)
    return dict(zip(parts[1::2], parts[2::2]))


def blocks(page, *titles, language="sh"):
    covered.update((page, title) for title in titles)
    return [block for title in titles for block in re.findall(r"```%s\n(.*?)```" % language, sections(page)[title], re.S)]


def run(folder, *scripts):
    """Runs the scripts in one shell and returns their output. Fails if a command fails, and leaves no process."""
    script = "\n".join(scripts).replace("apps/run ", "")
    with tempfile.TemporaryFile("w+") as output:
        shell = subprocess.Popen(["bash", "-euc", script], cwd=folder, stdout=output, start_new_session=True,
                                 env={**os.environ, "PATH": os.path.abspath(BIN) + ":" + os.environ["PATH"]})
        try:
            status = shell.wait(400)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        text = output.read()
    assert status == 0, "exit status %d of\n%s\n%s" % (status, script, text)
    return text


def wait_for(port):
    return "until redis-cli -e -p %d del unused >/dev/null 2>&1; do sleep 0.1; done" % port


STOP_NODES = "for node in $(jobs -pr); do kill $node; wait $node; done"


@contextlib.contextmanager
def synod_dev(folder):
    dev = subprocess.Popen([os.path.join(BIN, "synod-dev")], stdout=subprocess.PIPE, text=True)
    try:
        run(folder, *map(wait_for, (7101, 7102, 7103)))
        yield
    finally:
        dev.terminate()
        assert dev.wait(10) == 0, "synod-dev stops cleanly"
    data = re.search(r"data in (\S+) \(deleted", dev.stdout.read()).group(1)
    assert not os.path.exists(data), "the temporary directory is deleted"


def first_session(folder):
    with synod_dev(folder):
        output = run(folder, *blocks("README.md", "A first session"))
        assert output.split() == ["OK", "hello", "1"], "the first session: %r" % output
        for script in blocks("apps/compare/README.md", "Measuring your own load"):
            output = run(folder, script)
            assert "commands a second" in output and "errors" not in output, "load: %r" % output


def application_examples(folder):
    with synod_dev(folder):
        session = "".join(blocks(APPLICATIONS, *sections(APPLICATIONS), language="console"))
        assert session, "the page for applications has examples"
        for example in re.split(r"^\$ ", session, flags=re.M)[1:]:
            command, _, expected = example.partition("\n")
            output = run(folder, command)
            assert output.split() == expected.split(), "%s prints %r instead of %r" % (command, output, expected)


def backup_and_disaster(folder):
    restore, start = blocks(BACKUP, "After losing a majority of disks")[0].splitlines()
    compare, repair = blocks(RUNBOOK, "Replicas that differ")
    # Node c may have connected late and missed slots. The page then advises --past-gaps.
    accepted = "until synod-ctl --config-file=cluster.conf --node=c --json status | grep '\"highest slot\": *[1-9]'; do %s; done" % wait_for(7201)
    output = run(folder, *blocks(OPERATIONS, "Starting nodes"), accepted, *blocks(RUNBOOK, "Runbook"),
                 *blocks(MONITORING, "Monitoring", "Rolling restarts"), *blocks(UPGRADES, "Raising the version"), compare,
                 *blocks(BACKUP, "Backup and restore"), STOP_NODES, *blocks(RUNBOOK, "Older copies of several nodes"),
                 "%s || %s --past-gaps" % (restore, restore), start, wait_for(7203), STOP_NODES, repair)
    assert "\nOK\nhello\n" in output and "state active" in output, "three processes: %s" % output
    assert sorted(os.listdir(folder + "/data/restored")) == ["a", "b", "c"], "restore creates a directory for each node"


def changing_members(folder):
    with open(folder + "/cluster.conf", "a") as config:
        config.write(*blocks(LEASES, "Leases", language="toml"))
    output = run(folder, *blocks(OPERATIONS, "Starting nodes"), "kill $!; wait $!; rm -r data/c", *blocks(MEMBERS, "Changing members"),
                 wait_for(7203), "redis-cli -p 7203 get greeting", STOP_NODES)
    assert output.count("hello\n") == 2, "the new node has the data: %s" % output


def secured_cluster(_):
    titles = "The secret", "Users", "TLS for clients"
    *prepare, use = blocks(SECURITY, *titles)
    *top, end = blocks(SECURITY, *titles, language="toml")
    cluster = Cluster(top="".join(top), extra=end)
    cluster.resp["a"] = 7201
    cluster.write_config(cluster.config, cluster.layout)
    run(cluster.dir, *prepare)
    with cluster:
        cluster.leader()
        output = run(cluster.dir, use)
        assert output.startswith("app\n"), "clients with TLS and a password: %s" % output


def simulation(folder):
    output = run(folder, *blocks("tests/README.md", "The simulator", "Scenarios"))
    assert "20 runs" in output and os.path.getsize(folder + "/seven.trace") > 0, "the simulator: %s" % output
    view = blocks("actors/http/README.md", "A simulated cluster")[0].strip()
    output = run(folder, view + " &", "curl -fsS --retry 30 --retry-connrefused --retry-delay 1 http://127.0.0.1:7110/", STOP_NODES)
    assert "<title>Synod" in output, "the simulator's page: %s" % output
    run(folder, *blocks("actors/http/README.md", "Exporting a run"))
    assert "SET value kept" in open(folder + "/survives.html", encoding="utf-8").read(), "the exported page lacks the command"


def check_page(page):
    for title, text in sections(page).items():
        assert "```sh" not in text or (page, title) in covered, "no test runs the commands of '%s' in %s" % (title, page)
        for path, anchor in re.findall(r"\]\(([\w./-]*)#?([\w-]*)\)", re.sub(r"```.*?```", "", text, flags=re.S)):
            target = (ROOT / page).parent / path if path else ROOT / page
            assert target.exists() and (not anchor or anchor in [x.lower().replace("/", "").replace(" ", "-") for x in sections(target)]), \
                "%s has a broken link: %s#%s" % (page, path, anchor)


for page, title in ("README.md", "A replicated counter"), (EXAMPLE, "The counter"):
    source = (ROOT / "apps/examples/counter/counter.cpp").read_text()
    assert blocks(page, title, language="cpp")[0] == source and source.count("\n") <= 20, "%s shows the counter, in 20 lines" % page
for test in first_session, application_examples, backup_and_disaster, changing_members, secured_cluster, simulation:
    with tempfile.TemporaryDirectory() as scratch:
        shutil.copy(os.path.join(CONFIG, "three-nodes.conf"), scratch + "/cluster.conf")
        test(scratch)
for each in PAGES:
    check_page(each)
print("readme: the documented commands work as printed")
