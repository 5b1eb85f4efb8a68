"""Keeps the processes, mounts and network devices of a case apart from those of other cases and of the host."""

import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess
import tempfile

CLONE_NEWNS, CLONE_NEWNET, PR_SET_CHILD_SUBREAPER = 0x20000, 0x40000000, 36
LIBC = ctypes.CDLL(None, use_errno=True)  # Python 3.11 has neither os.unshare nor os.setns.


def system_call(name, *args):
    if getattr(LIBC, name)(*args) != 0:
        raise OSError(ctypes.get_errno(), "%s: %s" % (name, os.strerror(ctypes.get_errno())))


def run(*command):
    """Returns the output of the command, or raises OSError."""
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError("%s: %s" % (" ".join(command), done.stderr.strip()))
    return done.stdout


def children():
    """Returns the ids of this process's children."""
    pids = set()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open("/proc/%s/stat" % pid, "rb") as stat:
            if int(stat.read().rpartition(b")")[2].split()[1]) == os.getpid():
                pids.add(int(pid))
    return pids


@contextlib.contextmanager
def own_processes():
    """Kills all processes that the block has left, including their descendants."""
    system_call("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # Orphans become children of this process.
    earlier = children()
    try:
        yield
    finally:
        while left := children() - earlier:
            for pid in left:
                with contextlib.suppress(ProcessLookupError, ChildProcessError):  # Another thread may wait for the process too.
                    os.kill(pid, signal.SIGKILL)
                    os.waitpid(pid, 0)


def mount_points():
    return [line.split()[1] for line in pathlib.Path("/proc/thread-self/mounts").read_text().splitlines()]


@contextlib.contextmanager
def own_mounts():
    """Hides the mounts of the block from the host, and removes them afterwards. Raises PermissionError without root."""
    system_call("unshare", CLONE_NEWNS)
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    earlier = set(mount_points())
    try:
        yield
    finally:
        for path in reversed(mount_points()):
            if path not in earlier:
                subprocess.run(["umount", "--lazy", path], check=True)


@contextlib.contextmanager
def own_network():
    """Gives this thread, and the threads and processes that it starts, an empty network. Raises PermissionError without root."""
    with open("/proc/thread-self/ns/net") as original:
        system_call("unshare", CLONE_NEWNET)
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            system_call("setns", original.fileno(), CLONE_NEWNET)


@contextlib.contextmanager
def memory_cgroup(limit_bytes):
    """Yields the start of a command that runs in a new cgroup with this limit. Raises OSError if there can be none."""
    with open("/proc/self/cgroup") as lines:
        own = dict(line.strip().split(":", 2)[1:] for line in lines)
    is_version_1 = "memory" in own
    parent = "/sys/fs/cgroup/memory" + own["memory"] if is_version_1 else "/sys/fs/cgroup" + own[""]
    directory = tempfile.mkdtemp(prefix="synod-", dir=parent)
    try:
        limits = {"limit_in_bytes": limit_bytes, "swappiness": 0} if is_version_1 else {"max": limit_bytes, "swap.max": 0}
        for name, value in limits.items():
            with open("%s/memory.%s" % (directory, name), "r+") as file:
                file.write(str(value))
        yield ["sh", "-c", 'echo 0 >"$0" && exec "$@"', directory + "/cgroup.procs"]
    finally:
        os.rmdir(directory)
