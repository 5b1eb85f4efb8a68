"""Options, order and CPU times of all tests that pytest runs."""

import collections
import os
import pathlib
import shutil
import sys

import pytest

# Bytecode belongs in build/. This file was compiled before it could say so.
TESTS = pathlib.Path(__file__).resolve().parent
sys.pycache_prefix = str(TESTS.parent / "build/pycache")
shutil.rmtree(TESTS / "__pycache__", ignore_errors=True)


def pytest_addoption(parser):
    group = parser.getgroup("synod")
    group.addoption(
        "--seed", type=int, action="append", help="replaces the fixed seeds of the differential test; may be repeated"
    )
    group.addoption("--measure", action="store_true", help="run benchmarks and repeat faults; add -s to see the figures")
    group.addoption("--all-libraries", action="store_true", help="test Sentinel with ioredis and redis-rb too")
    group.addoption("--cpu-times", action="store_true", help="print the CPU seconds of each file, or with -v of each case")


def pytest_collection_modifyitems(config, items):
    if not config.getoption("measure"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("measurement")])
        items[:] = [item for item in items if not item.get_closest_marker("measurement")]
    items.sort(key=lambda item: not item.get_closest_marker("long"))


@pytest.fixture(autouse=True)
def cpu_time(request):
    """Records the CPU time of the case and of all its processes."""
    before = sum(os.times()[:4])
    yield
    request.node.user_properties.append(("CPU seconds", sum(os.times()[:4]) - before))


def pytest_terminal_summary(terminalreporter, config):
    if "SYNOD_SKIPPED" in os.environ and not hasattr(config, "workerinput"):  # The controller has the reports of all workers.
        record_skipped(terminalreporter.getreports("skipped"), os.environ["SYNOD_SKIPPED"])
    if config.getoption("cpu_times"):
        print_cpu_times(terminalreporter, config)


def record_skipped(reports, path):
    """Appends a line for each file and reason, for the summary of tests/run."""
    counts = collections.Counter((report.fspath, report.longrepr[2].removeprefix("Skipped: ")) for report in reports)
    with open(path, "a") as file:
        for (source, reason), count in counts.items():
            print("%s, %d %s: %s" % (source, count, "case" if count == 1 else "cases", " ".join(reason.split())), file=file)


def print_cpu_times(terminalreporter, config):
    seconds = collections.Counter()
    for report in terminalreporter.getreports(""):  # setups and teardowns
        name = report.nodeid if config.getoption("verbose") > 0 else report.fspath
        seconds[name] += dict(report.user_properties).get("CPU seconds", 0)
    terminalreporter.section("%.0f CPU seconds" % seconds.total())
    for name, used in seconds.most_common():
        terminalreporter.line("%6.1f %s" % (used, name))
