"""tests/run, in a repository whose stages only report that they run."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

TESTS = pathlib.Path(__file__).resolve().parents[1]
TABLE = "# name groups purpose\none commit,release\ntwo release\nthree release\nhunt search\n"
# The variable with the name of a stage or part holds its command.
COMMANDS = """
install_test_packages() { eval "${install:-}"; }
prepare_stages() { :; }
step() { echo "runs $1" && eval "${!1:-}"; }
stage_one() { step one; }
stage_two() { step two; }
stage_three() { step three; }
stage_hunt() { local name status=0; for name in ${parts:-a b c}; do part $name step $name || status=1; done; return $status; }
"""
# Like pytest, this program handles the signal, and exits with an ordinary status.
INTERRUPT = "bash -c 'trap \"exit 2\" TERM; kill -TERM 0'; echo runs on"

pytestmark = pytest.mark.main_use


class Checkout:
    def __init__(self, top):
        self.top = top
        (top / "tests").mkdir()
        shutil.copy(TESTS / "run", top / "tests")
        for name, text in {"tests/stages.txt": TABLE, "tests/stages.sh": COMMANDS, ".gitignore": "/build/", "source": ""}.items():
            (top / name).write_text(text)
        self.environment = {"PATH": os.environ["PATH"]}
        self.git("init")
        self.commit()

    def git(self, *words):
        return subprocess.check_output(
            ["git", "-c", "user.name=test", "-c", "user.email=test@synod.invalid", *words],
            cwd=self.top,
            env=self.environment,
            text=True,
        )

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--allow-empty", "--message=change")
        self.head = self.git("rev-parse", "HEAD")[:12]

    def run(self, *arguments, **variables):
        """Returns the exit status and the names of the steps that ran. Sets `table`, without the durations."""
        done = subprocess.run(
            [self.top / "tests/run", *arguments],
            env=self.environment | variables,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
            timeout=120,
        )
        self.table = [" ".join(re.sub(r"\d+:\d\d", "", row).split()) for row in done.stdout.split("====")[-1].splitlines()[1:]]
        return done.returncode, " ".join(re.findall(r"^runs (\w+)", done.stdout, re.M))


@pytest.fixture
def checkout(scratch):
    return Checkout(pathlib.Path(scratch))


def test_each_stage_has_commands_and_is_documented():
    stages = re.findall(r"^[a-z]\S*", (TESTS / "stages.txt").read_text(), re.M)
    assert sorted(stages) == sorted(re.findall(r"^stage_(\S+)\(\)", (TESTS / "stages.sh").read_text(), re.M))
    assert stages == re.findall(r"^\|[^|]*\| `(\S+)` \|", (TESTS / "README.md").read_text(), re.M)


@pytest.mark.parametrize(
    "interrupt", [INTERRUPT, "kill -TERM $$; while :; do sleep 1; done"], ids=["all processes", "only the script"]
)
def test_an_interrupted_group_resumes_and_prints_one_table(checkout, interrupt):
    assert checkout.run("release", two=interrupt) == (130, "one two")
    assert checkout.table == [f"one passed {checkout.head}", "two interrupted", "three not run"]
    assert checkout.run("release", three="false") == (1, "two three")
    assert checkout.run("release") == (0, "three")
    assert checkout.table == [
        f"one passed {checkout.head} from an earlier run",
        f"two passed {checkout.head} from an earlier run",
        f"three passed {checkout.head} earlier failures: 1",
    ]


def test_a_named_stage_always_runs_and_its_latest_result_counts(checkout):
    assert checkout.run("commit", "release") == (0, "one two three")
    assert checkout.run("two", two="false") == (1, "two")
    assert checkout.run("release") == (0, "two")


def test_a_result_holds_only_for_its_commit_and_conditions(checkout):
    assert checkout.run("commit") == checkout.run("commit", SYNOD_WERROR="ON") == checkout.run("--again", "commit") == (0, "one")
    checkout.commit()
    assert checkout.run("commit") == (0, "one")


@pytest.mark.parametrize("file", ["source", "untracked"])
def test_uncommitted_changes_neither_use_nor_leave_results(checkout, file):
    checkout.run("one")
    (checkout.top / file).write_text("changed")
    assert checkout.run("commit") == (0, "one") and checkout.table == ["one passed uncommitted"]
    assert checkout.run("release") == (1, "one two three")
    checkout.git("stash", "--include-untracked")
    assert checkout.run("release") == (0, "two three")


def test_an_edit_during_a_run_ends_the_recording_even_if_it_is_undone(checkout):
    assert checkout.run("release", two="echo changed >source; : >source") == (1, "one two three")
    assert checkout.table[:3] == [f"one passed {checkout.head}", "two passed uncommitted", "three passed uncommitted"]
    assert checkout.run("release") == (0, "two three")
    checkout.run("search", b="touch source")
    assert checkout.run("search") == (0, "b c")


def test_git_is_installed_before_its_first_use(checkout):
    missing = {"BASH_FUNC_git%%": "() { return 127; }"}
    assert checkout.run("commit", install="unset -f git", **missing) == (0, "one")
    assert checkout.table == [f"one passed {checkout.head}"]


def test_the_summary_names_what_the_latest_attempt_has_skipped(checkout):
    for _ in "the attempt", "its recorded result":
        assert checkout.run("release", two='echo "a case: no Redis" >>"$SYNOD_SKIPPED"')[0] == 0
        assert checkout.table[3:] == ["skipped in two: a case: no Redis"]
    assert checkout.run("two") == (0, "two") and checkout.table == [f"two passed {checkout.head}"]


def test_a_search_resumes_and_keeps_its_failures(checkout):
    assert checkout.run("search", b=INTERRUPT) == (130, "a b")
    assert checkout.run("search") == (0, "b c") and checkout.table == [f"hunt passed {checkout.head} parts: 3"]
    assert checkout.run("search", parts="a b c d", d="false") == (1, "d")
    assert checkout.run("search") == (1, "")
    assert checkout.run("--again", "search") == (0, "a b c")
