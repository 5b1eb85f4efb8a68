"""A system call that fails only once gives exit status 1, so that a supervisor starts the node again. It never counts as "absent"."""

import errno
import itertools
import os
import pathlib
import shutil
import subprocess

import pytest

from cluster import BIN, EVERY_ROLE, Cluster, ctl
from groups import Groups
from secure_cluster import SecureCluster

# Fails call number FAIL_AT among those that concern an existing path with the prefix FAIL_BELOW.
FAILING_CALLS = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
static int calls;
static int is_next(const char *call, const char *object) {
  if (__atomic_add_fetch(&calls, 1, __ATOMIC_RELAXED) != atoi(getenv("FAIL_AT")))
    return 0;
  dprintf(2, "INJECTED %s %s\n", call, object);
  errno = atoi(getenv("FAIL_WITH"));
  return 1;
}
static int fails(const char *call, const char *path) {
  const char *prefix = getenv("FAIL_BELOW");
  int before = errno, matches = strncmp(path, prefix, strlen(prefix)) == 0 && faccessat(AT_FDCWD, path, F_OK, 0) == 0;
  errno = before;
  return matches && is_next(call, path);
}
static int fails_for(const char *call, int file) {
  char link[64], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  return readlink(link, path, sizeof path - 1) > 0 && fails(call, path);
}
#define MODE(last) va_list rest; va_start(rest, last); int mode = va_arg(rest, int); va_end(rest)
int open(const char *path, int flags, ...) { MODE(flags); return fails("open", path) ? -1 : REAL(open)(path, flags, mode); }
int openat(int at, const char *path, int flags, ...) {
  MODE(flags);
  return fails("openat", path) ? -1 : REAL(openat)(at, path, flags, mode);
}
int stat(const char *path, struct stat *to) { return fails("stat", path) ? -1 : REAL(stat)(path, to); }
int __xstat(int version, const char *path, struct stat *to) { return stat(path, to); } /* in a libstdc++ for older systems */
int fstat(int file, struct stat *to) { return fails_for("fstat", file) ? -1 : REAL(fstat)(file, to); }
ssize_t read(int file, void *to, size_t size) { return fails_for("read", file) ? -1 : REAL(read)(file, to, size); }
int flock(int file, int how) { return fails_for("flock", file) ? -1 : REAL(flock)(file, how); }
FILE *fopen(const char *path, const char *how) { return fails("fopen", path) ? NULL : REAL(fopen)(path, how); }
FILE *fopen64(const char *path, const char *how) { return fopen(path, how); }
char *fgets(char *to, int size, FILE *from) { return fails_for("fgets", fileno(from)) ? NULL : REAL(fgets)(to, size, from); }
int bind(int socket, __CONST_SOCKADDR_ARG address, socklen_t size) {
  return strcmp(getenv("FAIL_BELOW"), "ports") == 0 && is_next("bind", "port") ? -1 : REAL(bind)(socket, address, size);
}
"""


@pytest.fixture
def failing(scratch):
    """`failing(command, prefix)` runs the command once for each call that can fail. Yields the exit status, or `None` for a node
    that has become ready, and the errors."""
    if not shutil.which("cc"):
        pytest.skip("needs a C compiler")
    library = os.path.join(scratch, "failing_calls.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library], input=FAILING_CALLS, text=True, check=True)

    def run_each(command, prefix, number=errno.EIO):
        for call in itertools.count(1):
            shim = {"LD_PRELOAD": library, "FAIL_BELOW": str(prefix), "FAIL_AT": str(call), "FAIL_WITH": str(number)}
            with subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env={**os.environ, **shim}
            ) as process:
                is_ready = process.stdout.readline().startswith("ready")
                if is_ready:
                    process.kill()
                errors = process.communicate(timeout=60)[1]
            if "INJECTED" not in errors:
                assert call > 1, "no call has failed"
                return
            yield None if is_ready else process.returncode, errors

    return run_each


@pytest.mark.parametrize("name", ["cluster.conf", "secret", "users", "server.crt", "server.key", "a"])
@pytest.mark.parametrize("number", [errno.EIO, errno.ENFILE], ids=errno.errorcode.get)
def test_no_passing_error_stops_a_node_for_good(start, failing, name, number):
    cluster = start(SecureCluster(secret="0123456789abcdef"))
    cluster.wait_for_service()
    cluster.connect()("SET", "kept", "yes")
    assert cluster.terminate("a") == 0
    outcomes = list(failing(cluster.node_command("a"), cluster.path(name), number))
    assert [errors for status, errors in outcomes if status not in (1, None)] == []
    assert any(status == 1 and os.strerror(number) in errors for status, errors in outcomes)
    cluster.start("a")
    assert cluster.connect().retry("GET", "kept") == b"yes"


@pytest.mark.parametrize("number, expected", [(errno.EADDRINUSE, 1), (errno.EADDRNOTAVAIL, 1), (errno.EACCES, 2)])
def test_only_a_forbidden_port_stops_a_node_for_good(failing, number, expected):
    cluster = Cluster({"a": EVERY_ROLE}, has_http=True)
    for status, errors in failing(cluster.node_command("a"), "ports", number):
        assert status == expected and "cannot listen" in errors, errors


@pytest.mark.parametrize("number, expected", [(errno.EIO, 1), (errno.EMFILE, 1), (errno.EACCES, 2)])
def test_the_tools_choose_their_status_by_the_error(failing, number, expected):
    cluster = Cluster({"a": EVERY_ROLE}, secret="0123456789abcdef")
    secret = os.path.join(cluster.dir, "secret")
    for command in (
        [BIN + "/synod-ctl", "--config-file=" + cluster.config, "status"],
        [BIN + "/synod-dev", "--config-file=" + cluster.config],
        [BIN + "/synod-bench", "--password-file=" + secret, "--target=127.0.0.1:%d" % cluster.resp["a"]],
    ):
        status, errors = next(failing(command, secret, number))
        assert status == expected and os.strerror(number) in errors, errors


def test_a_data_directory_that_is_a_file_stops_a_node_for_good():
    cluster = Cluster({"a": EVERY_ROLE})
    pathlib.Path(cluster.data("a")).touch()
    done = subprocess.run(cluster.node_command("a"), capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and "Not a directory" in done.stderr, done


def test_a_forbidden_data_directory_stops_a_node_for_good(serving, failing):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    assert cluster.terminate("a") == 0
    outcomes = list(failing(cluster.node_command("a"), cluster.data("a"), errno.EACCES))
    assert [errors for status, errors in outcomes if status not in (2, None)] == []
    assert any(status == 2 and "Permission denied" in errors for status, errors in outcomes)


def test_an_error_never_lets_empty_groups_form_next_to_the_data_of_a_single_cluster(start, failing):
    single = start(Groups(1))
    assert single.ask("a", "add 0") == 1
    single.kill(*single.processes)
    before = sorted(os.listdir(single.data("a")))
    grouped = Groups(2)
    command = [*grouped.node_command("a")[:-2], "--data-dir=" + single.data("a")]
    for status, errors in failing(command, single.data("a")):
        assert status in (1, 2) and sorted(os.listdir(single.data("a"))) == before, errors


def test_an_error_never_lets_a_backup_replace_a_file(serving, failing):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    earlier = pathlib.Path(cluster.dir, "earlier.backup")
    earlier.write_text("precious")
    command = [BIN + "/synod-ctl", "--config-file=" + cluster.config, "backup", earlier]
    for status, errors in failing(command, earlier):
        assert status == 1 and "Input/output error" in errors, errors
    assert earlier.read_text() == "precious"


def test_an_error_never_lets_a_repeated_restore_delete_a_used_directory(serving, failing):
    cluster = serving(Cluster({"a": EVERY_ROLE}))
    backup, data = os.path.join(cluster.dir, "backup"), pathlib.Path(cluster.data("a"))
    ctl("--config-file=" + cluster.config, "backup", backup)
    cluster.kill("a")
    for name in "identity", "nodes", "crashes", "last-backup":  # Only the number of starts then shows the use.
        (data / name).unlink(missing_ok=True)
    (data / "restoring.new").touch()
    before = {path: path.stat().st_ino for path in data.rglob("*")}
    for status, errors in failing([BIN + "/synod-ctl", "--config-file=" + cluster.config, "restore", backup, data], data):
        assert status != 0 and {path: path.stat().st_ino for path in data.rglob("*")} == before, errors
