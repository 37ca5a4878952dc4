# SPDX-License-Identifier: Apache-2.0
"""Disks that a test can make hang or fail. They need root."""
import os
import shutil
import subprocess

# The holder of the mount namespace runs each fsfreeze, and only after it has mounted the image. So
# no other file system can be frozen. It thaws the disk when its input ends, whatever has happened
# to the test.
HOLDER = """trap '' PIPE
mount -o loop "$1.image" "$1" || exit
echo ok
while read -r how; do fsfreeze "$how" "$1" && echo ok || echo failed; done
fsfreeze --unfreeze "$1" 2>/dev/null"""


def why_not():
    """Returns why there can be no such disk here, or None."""
    if not os.access("/dev/loop-control", os.W_OK):
        return "no loop devices"
    missing = [tool for tool in ("mkfs.ext4", "fsfreeze") if not shutil.which(tool)]
    return f"{missing[0]} is not installed" if missing else None


class LoopDisk:
    """An ext4 of 1 GB in a sparse file, at `path` for programs that `launcher` starts. The
    `launcher` of another disk lets them see that one, too."""

    def __init__(self, path, launcher=()):
        os.makedirs(path)
        subprocess.run(["mkfs.ext4", "-q", "-O", "^has_journal", f"{path}.image", "1G"],
                       check=True, stdout=subprocess.DEVNULL)
        self.holder = subprocess.Popen(
            [*launcher, "unshare", "--mount", "sh", "-c", HOLDER, "sh", path],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
        assert self.holder.stdout.readline() == "ok\n", "cannot mount a loop device"
        self.launcher = ["nsenter", "--target", str(self.holder.pid), "--mount", "--"]
        self.hangs = False

    def tell(self, how):
        print(how, file=self.holder.stdin, flush=True)
        assert self.holder.stdout.readline() == "ok\n", f"fsfreeze {how} has failed"

    def hang(self):
        """Every write waits in the kernel from now on."""
        self.tell("--freeze")
        self.hangs = True

    def heal(self):
        if self.hangs:
            self.tell("--unfreeze")
        self.hangs = False

    def close(self):
        self.holder.communicate()


class ThinDisk:
    """An ext4 at `path`, for programs that `launcher` starts. Its image is a sparse file in a small
    tmpfs. While that is full, a write() of new blocks succeeds and their sync fails."""

    def __init__(self, path):
        self.path = str(path)
        os.makedirs(path)
        os.makedirs(f"{path}.pool")
        self.holder = subprocess.Popen(["unshare", "--mount", "cat"], stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, text=True)
        print("ready", file=self.holder.stdin, flush=True)
        assert self.holder.stdout.readline() == "ready\n", "cannot make a mount namespace"
        self.launcher = ["nsenter", "--target", str(self.holder.pid), "--mount", "--"]
        self.run('mount -t tmpfs -o size=64m tmpfs "$1.pool" && '
                 'mkfs.ext4 -q -O ^has_journal "$1.pool/image" 8G && '
                 'mount -o loop,noinit_itable "$1.pool/image" "$1"')

    def run(self, script):
        subprocess.run([*self.launcher, "sh", "-c", script, "sh", self.path], check=True,
                       stdout=subprocess.DEVNULL)

    def size_of(self, name):
        """Returns None if there is no such file."""
        path = f"/proc/{self.holder.pid}/root{self.path}/{name}"
        return os.path.getsize(path) if os.path.exists(path) else None

    def fail(self):
        self.run('sync -f "$1" && ! cat /dev/zero >"$1.pool/ballast" 2>/dev/null')

    def heal(self):
        self.run('rm "$1.pool/ballast"')

    def drop_cache(self):
        """As a reboot does. No program may have a file open."""
        self.run('umount "$1" && mount -o loop,noinit_itable "$1.pool/image" "$1"')

    def close(self):
        self.holder.communicate()
