# SPDX-License-Identifier: Apache-2.0
"""A disk that a test can fill."""
import os
import subprocess


class SmallDisk:
    """A file system of a few megabytes in its own mount namespace.

    A sleeping process holds the namespace. Servers enter it, and the test accesses the files
    through /proc. The file system disappears with the process, whatever happens to the test.
    """

    def __init__(self, path, size_kb):
        self.path = str(path)
        os.makedirs(self.path, exist_ok=True)
        user = [] if os.geteuid() == 0 else ["--map-root-user", "--user"]
        script = (f"mount -t tmpfs -o size={size_kb}k tmpfs {self.path} && echo ready"
                  " && exec sleep inf")
        self.holder = subprocess.Popen(["unshare", *user, "--mount", "sh", "-c", script],
                                       stdout=subprocess.PIPE, text=True)
        assert self.holder.stdout.readline() == "ready\n", "cannot make a mount namespace"
        self.outside = f"/proc/{self.holder.pid}/root{self.path}"
        enter = [] if os.geteuid() == 0 else ["--user", "--preserve-credentials"]
        self.launcher = ["nsenter", "--target", str(self.holder.pid), *enter, "--mount", "--"]

    def fill(self, leave=0):
        """Fills the disk except for `leave` bytes with one file."""
        with open(os.path.join(self.outside, "ballast"), "ab", buffering=0) as f:
            try:
                while f.write(bytes(4096)) == 4096:
                    pass
            except OSError:
                pass
            if leave:
                f.truncate(max(f.tell() - leave, 0))

    def free(self):
        os.unlink(os.path.join(self.outside, "ballast"))

    def close(self):
        self.holder.kill()
        self.holder.wait()
        self.holder.stdout.close()
