"""Installs the libraries of the applications, and runs programs that use them."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
INTERPRETERS = {".js": "node", ".php": "php", ".py": "/usr/bin/python3", ".rb": "ruby"}


def install(packages):
    """Installs these Debian packages and all npm packages, unless they are installed."""
    if subprocess.run([HERE / "install", *sorted(set(packages))]).returncode != 0:
        raise SystemExit("the applications cannot be installed")


def documented_code(title):
    """Returns the first block of code in this section of the page for applications."""
    page = (ROOT / "config/manual/developers/applications.md").read_text()
    return re.search(r"^#+ %s\n.*?^```\w+\n(.*?)^```" % re.escape(title), page, re.M | re.S).group(1)


@contextlib.contextmanager
def running(program, *arguments, prefix=(), environment=None, **options):
    """Runs a source file with its interpreter, and yields the process. Afterwards, kills the process and all its children.

    `prefix` is a command that starts the interpreter. `options` are those of subprocess.Popen."""
    libraries = {"NODE_PATH": str(ROOT / "build/applications/node_modules"), "PYTHONDONTWRITEBYTECODE": "1"}
    with subprocess.Popen(
        [*prefix, INTERPRETERS[program.suffix], program, *arguments],
        start_new_session=True,
        text=True,
        env={**os.environ, **libraries, **(environment or {})},
        **options
    ) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
