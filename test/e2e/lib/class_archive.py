# SPDX-License-Identifier: Apache-2.0
"""Archives of loaded Java classes, which nearly halve the cost of starting a JVM.

The tests start the same few Java servers hundreds of times. While a program has no archive, each
of its JVMs lists the classes that it loads. The first list of a complete start becomes the archive.
A JVM behaves the same without one, so no test waits for it.
"""
import fcntl
import hashlib
import os
import shutil
import subprocess
import threading
from pathlib import Path


class Archive:
    """For one start of `program`, whose JVM takes `options` and may write into `folder`."""

    def __init__(self, cache, java, program, class_path, folder):
        self.java, self.class_path = java, class_path
        # An archive fits only the very files from which it was made.
        files = [shutil.which(java[0]), *class_path.split(":")]
        versions = [(f, os.stat(f).st_mtime) for f in files if f and os.path.exists(f)]
        key = hashlib.sha256(repr(versions).encode()).hexdigest()[:16]
        self.path = Path(cache, "classes", f"{program}-{key}.jsa")
        self.list = None if self.path.exists() else Path(folder, "loaded.classes").absolute()
        self.options = [f"-XX:DumpLoadedClassList={self.list}" if self.list else
                        f"-XX:SharedArchiveFile={self.path}"]

    def on_started(self):
        """The JVM has loaded what a usual run needs. It may be writing a further line."""
        if self.list and self.list.exists():  # a JVM with mounts of its own writes it elsewhere
            lines = self.list.read_bytes().rpartition(b"\n")[0]
            self.list = None
            threading.Thread(target=self.make, args=[lines + b"\n"]).start()

    def make(self, lines):
        self.path.parent.mkdir(parents=True, exist_ok=True)
        with open(self.path.with_suffix(".lock"), "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if self.path.exists():
                return
            listed, made = self.path.with_suffix(".classes"), self.path.with_suffix(".new")
            listed.write_bytes(lines)
            dump = [*self.java, "-Xshare:dump", f"-XX:SharedClassListFile={listed}",
                    f"-XX:SharedArchiveFile={made}", "-cp", self.class_path]
            if subprocess.run(dump, capture_output=True, check=False).returncode == 0:
                made.replace(self.path)
