"""The list of new files, to which stricter checks apply."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

SCRIPT = pathlib.Path(__file__).parent / "../lint/new-files"


def git(directory, *words):
    command = ["git", "-C", directory, "-c", "user.name=test", "-c", "user.email=test@synod.invalid", *words]
    return subprocess.check_output(command, text=True, env={**os.environ, "GIT_CONFIG_GLOBAL": os.devnull}).strip()


def commit(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    git(directory, "add", ".")
    git(directory, "commit", "--message=change")


def new_files(directory):
    environment = {**os.environ, "SYNOD_SKIPPED": str(directory.parent / "skipped")}
    command = ["/usr/bin/python3", directory / "tests/lint/new-files", "the check"]
    return set(subprocess.check_output(command, text=True, env=environment).split()) - {"tests/lint/new-files"}


@pytest.fixture
def checkout(tmp_path):
    directory = tmp_path / "checkout"
    git(tmp_path, "init", "--initial-branch=main", "checkout")
    commit(directory, {"old.cpp": "old\n", "short.hpp": "#include <a>\n"})
    script = re.sub(r'BASE = "\w+"', 'BASE = "%s"' % git(directory, "rev-parse", "HEAD"), SCRIPT.read_text())
    commit(directory, {"tests/lint/new-files": script, "new.cpp": "new\n"})
    return directory


def test_a_moved_file_keeps_its_age_even_if_it_is_rewritten(checkout):
    git(checkout, "mv", "old.cpp", "renamed.cpp")
    git(checkout, "mv", "new.cpp", "newer.cpp")
    assert new_files(checkout) == {"newer.cpp"}
    git(checkout, "rm", "short.hpp")
    commit(checkout, {"moved/short.hpp": "#include <moved/b>\n"})
    commit(checkout, {"renamed.cpp": "rewritten\n", "old.cpp": "another file\n"})
    (checkout / "untracked.hpp").write_text("untracked\n")
    assert new_files(checkout) == {"newer.cpp", "old.cpp", "untracked.hpp"}


@pytest.mark.parametrize("has_git", [True, False])
def test_a_copy_without_the_history_reports_the_skipped_check(checkout, tmp_path, has_git):
    git(tmp_path, "clone", "--depth=1", checkout.as_uri(), "copy")
    if not has_git:
        shutil.rmtree(tmp_path / "copy/.git")
    assert new_files(tmp_path / "copy") == set()
    assert (tmp_path / "skipped").read_text().startswith("the check: needs Git's history")
