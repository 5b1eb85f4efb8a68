"""tests/run, in a repository whose stages only report that they run."""

import collections
import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

TESTS = pathlib.Path(__file__).resolve().parents[1]
STAGES = re.findall(r"^[a-z]\S*", (TESTS / "stages.txt").read_text(), re.M)
TABLE = "# name groups purpose\none commit,release\ntwo release\nthree release\nhunt search\n"
INPUTS = "# pattern stages\n\n*.md\nguide/one.md one\ntests/two/* two hunt\n"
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
        for name, text in {"stages.txt": TABLE, "stages.sh": COMMANDS, "inputs.txt": INPUTS}.items():
            (top / "tests" / name).write_text(text)
        (top / ".gitignore").write_text("/build/")
        (top / "source").write_text("")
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

    def change(self, name, text="changed"):
        (self.top / name).parent.mkdir(exist_ok=True)
        with open(self.top / name, "a") as file:
            file.write(text)
        self.commit()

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


def test_each_stage_has_commands():
    assert sorted(STAGES) == sorted(re.findall(r"^stage_(\S+)\(\)", (TESTS / "stages.sh").read_text(), re.M))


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


def test_a_result_holds_only_for_its_conditions(checkout):
    assert checkout.run("commit") == checkout.run("commit", SYNOD_WERROR="ON") == checkout.run("--again", "commit") == (0, "one")


def test_a_commit_repeats_only_the_stages_that_read_its_files(checkout):
    checkout.run("release")
    first = checkout.head
    checkout.change("guide/other.md")
    assert checkout.run("release") == (0, "") and checkout.table[0] == f"one passed {first} from an earlier run"
    checkout.change("guide/one.md")
    assert checkout.run("release") == (0, "one")
    checkout.change("tests/two/case")
    assert checkout.run("release") == (0, "two")
    checkout.git("revert", "--no-edit", "HEAD")
    assert checkout.run("release") == (0, "")


@pytest.mark.parametrize("change", ["edit", "add", "rename", "remove", "mode", "commands", "inputs"])
def test_any_change_of_a_source_repeats_every_stage(checkout, change):
    checkout.run("release", "search")
    source = checkout.top / "source"
    {
        "edit": lambda: checkout.change("source"),
        "add": lambda: checkout.change("new directory/source"),
        "rename": lambda: source.rename(checkout.top / "source2"),
        "remove": source.unlink,
        "mode": lambda: source.chmod(0o755),
        "commands": lambda: checkout.change("tests/stages.sh", "# changed"),
        "inputs": lambda: checkout.change("tests/inputs.txt", "source three\n"),
    }[change]()
    checkout.commit()
    assert checkout.run("release", "search") == (0, "one two three a b c")


@pytest.fixture(scope="module")
def readers():
    """Maps each file of this checkout to the stages that read it."""
    if not (TESTS.parent / ".git").exists():
        pytest.skip("the inputs of stages need Git")
    found = collections.defaultdict(set)
    for stage in STAGES:
        for name in subprocess.check_output([TESTS / "run", "--inputs", stage], text=True).splitlines():
            found[name].add(stage)
    return found


def test_every_stage_reads_each_source_of_the_product_and_of_its_build(readers):
    for_readers = re.compile(r"tests/|\.ci/|\.github/|config/manual/|config/debian/changelog$|.*\.md$")
    product = [name for name in readers if not for_readers.match(name)]
    shared = [name for name in readers if re.match(r"tests/(rig/|run$|stages|inputs|conftest|.*(CMakeLists.txt|\.hpp)$)", name)]
    assert {"CMakeLists.txt", "actors/leader/scout.cpp", "config/scripts/build"} <= set(product)
    assert [name for name in product + shared if readers[name] != set(STAGES)] == []


def test_the_table_of_inputs_names_only_files_and_stages_that_exist(readers):
    for pattern, *stages in map(str.split, re.findall(r"^[^#\n].*", (TESTS / "inputs.txt").read_text(), re.M)):
        assert fnmatch.filter(readers, pattern) and set(stages) <= set(STAGES), pattern


def test_a_stage_reads_the_files_that_its_commands_and_scripts_name(readers):
    def files_named_in(code):
        code = re.sub(r'(?s)""".*?"""|(?:^|\s)(?:#|//|\*) [^\n]*', "", code)
        return set(re.findall(r"(?:config|tests)/[\w/.-]*\w", code)) & set(readers)

    for stage, body in re.findall(r"(?ms)^stage_(\S+)\(\) \{( [^\n]*\}$|.*?^\})", (TESTS / "stages.sh").read_text()):
        assert [name for name in files_named_in(body) if stage not in readers[name]] == [], stage
    for script, stages in readers.items():
        runners = stages - {"default", "manual", "lint"}
        # These two name each page for checks of the stage default.
        if runners and stages != set(STAGES) and not script.endswith((".md", "changelog", "readme_test.py", "stages_test.py")):
            for page in (name for name in files_named_in((TESTS.parent / script).read_text()) if name.endswith(".md")):
                assert runners & readers[page], "inputs.txt lacks %s for a stage of %s" % (page, script)


def test_source_mutants_cover_the_changed_files_and_a_tenth_of_the_others(checkout):
    files = {"edited.cpp": 3, "moved.cpp": 10, "same.cpp": 20}
    rows = ("== %s\n%s" % (file, "".join("%s-%d\n" % (file, n) for n in range(count))) for file, count in files.items())
    checkout.change("tests/tools/source-mutants.txt", "".join(rows))
    shutil.copy(TESTS / "tools/source-mutants", checkout.top / "tests/tools")
    for name in "edited.cpp", "unmoved.cpp", "same.cpp":
        checkout.change(name, name)
    release = checkout.head
    checkout.git("mv", "unmoved.cpp", "moved.cpp")
    checkout.change("edited.cpp")
    command = [sys.executable, checkout.top / "tests/tools/source-mutants", "--list", "--since=" + release]
    chosen = [set(subprocess.check_output([*command, "--tenth=%d" % key], text=True).split()) for key in range(30)]
    assert {len(names) for names in chosen} == {3 + 3}
    assert set.intersection(*chosen) == {"edited.cpp-0", "edited.cpp-1", "edited.cpp-2"} and len(set.union(*chosen)) == 33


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
