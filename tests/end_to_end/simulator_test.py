"""Tests the command line of synod-sim: its output, its exit status, and that a seed determines a run."""

import filecmp
import os
import re
import subprocess

import pytest

from cluster import BIN


def run(*args, program="synod-sim"):
    done = subprocess.run(
        [os.path.join(BIN, program), *args], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=400
    )
    return done.returncode, done.stdout, done.stderr


@pytest.mark.long
def test_results_do_not_depend_on_the_number_of_jobs():
    code, out, err = run("--seed=11", "--runs=6", "--virtual-seconds=20")
    assert code == 0 and "6 runs, seeds 11 to 16: no invariant is broken" in out, "passing runs: %d %s %s" % (code, out, err)
    numbers = [line for line in out.splitlines() if "operations of clients" in line or "starts of nodes" in line]
    code, again, _ = run("--seed=11", "--runs=6", "--virtual-seconds=20", "--jobs=1")
    for line in numbers:
        assert line in again, "the results depend on --jobs: %s" % line


def test_each_start_without_a_seed_draws_a_new_one():
    """The outcome of these runs is ignored, because their seeds are not fixed."""
    first, second = (re.search(r"seeds? (\d+)", run("--virtual-seconds=1", "--faults=none")[1])[1] for _ in range(2))
    assert first != second


@pytest.mark.long
def test_the_seed_determines_the_trace(scratch):
    paths = [os.path.join(scratch, name) for name in ("one", "two", "three")]
    for path, seed in zip(paths, (22, 22, 23)):
        code, out, err = run("--seed=%d" % seed, "--virtual-seconds=10", "--trace=" + path)
        assert code == 0 and not out and "no invariant is broken" in err, "a traced run: %d %s %s" % (code, out, err)
    assert filecmp.cmp(paths[0], paths[1], shallow=False), "the same seed gives different traces"
    assert not filecmp.cmp(paths[0], paths[2], shallow=False), "two seeds give the same trace"
    code, out, _ = run("--seed=22", "--virtual-seconds=10", "--trace=-")
    assert code == 0 and out == open(paths[0]).read(), "a trace on standard output"
    code, _, err = run("--trace=" + os.path.join(scratch, "none", "trace"))
    assert code == 2 and "No such file" in err, "a trace that cannot be written: %d %s" % (code, err)
    code, _, err = run("--seed=22", "--virtual-seconds=2", "--trace=/dev/full")
    assert code == 1 and "No space left" in err, "a trace on a full disk: %d %s" % (code, err)


@pytest.mark.long
def test_a_failure_is_shrunk_and_can_be_repeated(scratch):
    """With a faulty role, the report shows the seed, the invariant and the last steps. The seed reproduces the failure."""

    def run_mutant(*args):
        return run("--run", "forgets-ballot", *args, program="find-mutants")

    code, out, err = run_mutant("--seed=1", "--runs=50")
    assert code == 1, "a faulty role must fail: %d %s %s" % (code, out, err)
    found = re.search(r"seed (\d+) breaks (\w+); making it smaller", out)
    assert found and found.group(2) == "A1", "expected a violation of A1: %s" % out
    assert all(text in out for text in ("The last steps:", "STARTS (start ", "BROKEN: A1: acceptor", "had promised ballot")), (
        "the report lacks the last steps: %s" % out
    )
    commands = dict(re.findall(r"^(To repeat it|As it was found): +synod-sim (.*)$", out, re.M))
    small, original = commands["To repeat it"].split(), commands["As it was found"].split()
    assert small[0] == original[0] == "--seed=" + found.group(1), "shrinking changed the seed: %s" % out
    assert "--faults=all" in original and "--faults=all" not in small, "shrinking removed no faults: %s" % small
    for options in (small, original):
        kept = [os.path.join(scratch, name) for name in ("first", "second")]
        for path in kept:
            code, _, err = run_mutant(*options, "--trace=" + path)
            assert code == 1 and "breaks A1" in err, "the seed does not reproduce the failure: %d %s" % (code, err)
        assert filecmp.cmp(*kept, shallow=False) and "BROKEN: A1" in open(kept[0]).read(), "the same seed fails in different ways"
        code, _, err = run(*options)
        assert code == 0, "the correct roles must pass with this seed: %s" % err


def test_bad_options_are_refused():
    for args, text in [
        (["--seed=x"], "--seed"),
        (["--runs=0"], "--runs"),
        (["--nodes=8"], "--nodes"),
        (["--clients=0"], "--clients"),
        (["--faults=rain"], "unknown fault 'rain'"),
        (["--faults="], "fault"),
        (["--virtual-seconds=0"], "--virtual-seconds"),
        (["--jobs=0"], "--jobs"),
        (["--trace=x", "--runs=2"], "--trace"),
        (["--nope"], "--nope"),
        (["more"], "more"),
        (["--seed=18446744073709551615", "--runs=2"], "--seed"),
    ]:
        code, out, err = run(*args)
        assert code == 2 and text in err and not out, "%s: %d %s %s" % (args, code, out, err)
    code, out, _ = run("--help")
    assert code == 0 and all(word in out for word in ("--faults", "partition", "torn", "Exit status")), "--help: %s" % out
    code, out, _ = run("--version")
    assert code == 0 and out[0].isdigit(), "--version: %s" % out
    code, out, _ = run("--seed=18446744073709551615", "--virtual-seconds=1")
    assert code == 0 and "18446744073709551615" in out, "the largest seed: %s" % out
