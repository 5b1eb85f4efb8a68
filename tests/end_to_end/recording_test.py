"""The frames of synod-sim --export agree with the protocol and with the simulator's own checks."""

import json
import os
import re
import subprocess
import tempfile

import pytest

from cluster import BIN


def run(*args, program="synod-sim"):
    return subprocess.run([os.path.join(BIN, program), *args], capture_output=True, text=True, timeout=400)


def export(*args, program="synod-sim", status=0):
    with tempfile.NamedTemporaryFile("r", suffix=".html", encoding="utf-8") as page:
        done = run(*args, "--export=" + page.name, program=program)
        assert done.returncode == status, "%s: %d %s" % (args, done.returncode, done.stderr)
        return json.loads(re.search(r'id="recording">([^<]*)</script>', page.read())[1])


def changes_of(frame, table):
    return [(key, value) for name, key, value in frame.get("changes", []) if re.fullmatch(table, name)]


@pytest.mark.main_use
def test_causes_lead_from_the_reply_to_the_request():
    frames = export("--scenario=first-write", "--seed=1")["frames"]
    by_number = {frame["n"]: frame for frame in frames}
    chosen = next(frame for frame in frames if frame["kind"] == "chosen" and "SET greeting hello" in frame["text"])
    chain = [next(frame for frame in frames if frame["kind"] == "command replies" and frame["n"] > chosen["n"])]
    while "cause" in chain[-1]:
        chain.append(by_number[chain[-1]["cause"]])
    kinds = [frame["kind"] for frame in chain]
    assert kinds == ["command replies", "decision", "vote", "p2b", "io completed"], "the causes of the reply: %s" % kinds
    slot = str(chosen["slots"][0])
    votes = [
        (frame["n"], value["durable"])
        for frame in frames
        for key, value in changes_of(frame, r"acceptor \w accepted")
        if key == slot
    ]
    assert not votes[0][1] and sum(durable for n, durable in votes if n < chosen["n"]) == 2, (
        "accepted, durable and chosen: %s" % votes
    )
    lives = [value for frame in frames for key, value in changes_of(frame, "children") if key == chain[2]["to"]]
    assert [value and len(value["answered"]) for value in lives] == [0, 1, 2, None], "the life of the commander: %s" % lives


def test_chosen_values_equal_those_of_the_checks():
    """The checks count a vote only when it is reported. So the frames may have more chosen slots, but no other values."""
    for seed in range(1, 7):
        options = ["--seed=%d" % seed, "--virtual-seconds=5", "--clients=2", "--faults=kill,power,drop,partition,pause"]
        checked = dict(re.findall(r"chosen: <<[^>]*>,(\d+),(#\w+)", run(*options, "--trace=-").stdout))
        recording = export(*options)
        recorded = {key: value for key, value in recording["before"].get("chosen", {}).items()}
        recorded.update(change for frame in recording["frames"] for change in changes_of(frame, "chosen") if change[1])
        differing = [slot for slot, value in checked.items() if not recorded.get(slot, {"value": ""})["value"].startswith(value)]
        assert len(checked) > 5 and not differing, "seed %d: these of %d slots differ: %s" % (seed, len(checked), differing)


def test_acceptors_follow_a_membership_change():
    frames = export("--scenario=lost-disk-is-replaced", "--seed=1", program="regression-sim")["frames"]
    sets = [value for frame in frames for _, value in changes_of(frame, "cluster")]
    assert sets[0] == ["a", "b", "c"] and len(sets[-1]) == 3 and sets[-1] != sets[0], "the acceptors: %s" % sets


@pytest.mark.long
def test_a_long_run_keeps_its_latest_records():
    recording = export("--seed=3", "--nodes=7", "--faults=none", "--clients=4", "--virtual-seconds=160")
    assert len(recording["frames"]) == 100_000 and recording["omitted"] > 0, "%d frames" % len(recording["frames"])
    assert list(recording["before"]["nodes"].values()).count("up") >= 7, "the omitted frames leave no state"


def test_a_failure_ends_the_records():
    found = run("--run", "forgets-ballot", "--seed=1", "--runs=50", program="find-mutants").stdout
    assert "add --view or --export=" in found, "the report does not mention the web UI: %s" % found
    options = re.search(r"To repeat it: +synod-sim (.*)", found)[1].split()
    last = export("--run", "forgets-ballot", *options, program="find-mutants", status=1)["frames"][-1]
    assert last["kind"] == "broken" and last["check"] == "A1", "the last frame: %s" % last


def test_bad_options_are_refused():
    for args, status, text in [
        (["--export=/nowhere/page.html"], 2, "No such file"),
        (["--export=x", "--runs=2"], 2, "--runs=1"),
        (["--export=x", "--trace=y"], 2, "--trace"),
        (["--scenario=first-write", "--export=/dev/full"], 1, "No space"),
    ]:
        done = run("--seed=1", *args)
        assert done.returncode == status and text in done.stderr, "%s: %d %s" % (args, done.returncode, done.stderr)
