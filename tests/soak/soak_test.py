"""Short runs of the soak test."""

import os
import subprocess
import sys
import warnings

import pytest

RUN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "run")


@pytest.mark.long
@pytest.mark.parametrize("options", ["--seed=7", "--embedded --seed=1", "--embedded --seed=2", "--embedded --seed=20"])
def test_a_minute_of_faults_passes_all_checks(options):
    # `timeout` sends its signals to the nodes as well, so a run that hangs leaves no process.
    done = subprocess.run(
        ["timeout", "--kill-after=30", "500", sys.executable, RUN, "--minutes=1", *options.split()],
        stdout=subprocess.PIPE,
        text=True,
    )
    print(done.stdout)
    assert done.returncode == 0
    for line in done.stdout.splitlines():
        if line.startswith("faults that this machine does not support"):
            warnings.warn(line)
            with open(os.environ.get("SYNOD_SKIPPED", os.devnull), "a") as skipped:
                print("soak/soak_test.py:", line, file=skipped)
