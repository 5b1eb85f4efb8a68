"""Small file systems that a test can fill up. Needs permission to mount."""

import os
import shutil
import subprocess

from isolation import run


class Disk:
    """Mounts a file system of `size` bytes at `path`, or raises OSError.

    The default is tmpfs, where syncs take no time. With `synced`, uses ext4 on a loop device if possible. `kind` requires
    that file system instead."""

    def __init__(self, path, size, synced=False, kind=None):
        self.path, self.ballast = path, os.path.join(path, "ballast")
        os.mkdir(path)
        if kind:
            if not self.mount_file(size, ["mkfs." + kind, "-q"]):
                raise OSError("cannot create or mount " + kind)
        elif not (synced and self.mount_file(size, ["mkfs.ext4", "-q", "-m", "0"])):
            run("mount", "-t", "tmpfs", "-o", "size=%d" % size, "synod-test", path)

    def mount_file(self, size, mkfs):
        image = self.path + ".image"
        with open(image, "wb") as f:
            f.truncate(size)
        try:
            run(*mkfs, image)
            run("mount", "-o", "loop", image, self.path)
        except OSError:
            return False
        finally:
            os.remove(image)  # The mount keeps the content alive.
        return True

    def fill(self, left=0):
        """Allocates all free space except for `left` bytes, which stay free all the time."""
        with open(self.ballast, "ab") as f:
            size = f.seek(0, os.SEEK_END)
            for step in (1 << 20, 1 << 12):
                try:
                    while not left or shutil.disk_usage(self.path).free >= left + step:
                        os.posix_fallocate(f.fileno(), size, step)
                        size += step
                except OSError:
                    pass  # Less than one step is free.
            f.truncate(size)  # A failed step may have allocated a part.

    def free(self):
        os.remove(self.ballast)

    def close(self, keep=False):
        """Unmounts the disk. With `keep`, a copy of its files remains at the same path."""
        kept = self.path + ".kept"
        if keep:
            shutil.copytree(self.path, kept, ignore=shutil.ignore_patterns("ballast", "lost+found"))
        subprocess.run(["umount", "--lazy", self.path])
        if keep:
            os.rmdir(self.path)
            os.rename(kept, self.path)
