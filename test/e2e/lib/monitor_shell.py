# SPDX-License-Identifier: Apache-2.0
"""Runs the shell's commands that watch an ensemble, with pipes or in a terminal."""
import json
import os
import pty
import re
import select
import subprocess
import time

import harness
import timeouts

SHELL = os.environ.get("REEVE_SHELL", os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve"))
OK, NO, USAGE, NO_CONNECTION, INTERRUPTED = 0, 1, 2, 3, 130
WAIT_S = 30


class Answer:
    def __init__(self, done, took_s):
        self.code, self.took_s = done.returncode, took_s
        self.out = done.stdout.decode("utf-8", "replace")
        self.err = done.stderr.decode("utf-8", "replace")
        self.lines = self.out.splitlines()

    def json(self):
        return json.loads(self.out)


def environment():
    env = {k: v for k, v in os.environ.items() if k not in ("NO_COLOR", "REEVE_SERVER")}
    env.update({"REEVE_HISTORY": "", "LC_ALL": "C.UTF-8", "TERM": "xterm"})
    env.setdefault("ASAN_OPTIONS", "abort_on_error=1")
    return env


def reeve(servers, *words):
    begun = time.monotonic()
    done = subprocess.run([SHELL, "-s", servers, *map(str, words)], stdin=subprocess.DEVNULL,
                          capture_output=True, timeout=60, env=environment(), check=False)
    assert done.returncode >= 0, done.stderr
    return Answer(done, time.monotonic() - begun)


class Terminal:
    """The shell in a pty of 24 lines and 100 columns."""

    def __init__(self, *words):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.environ.update(environment())
            os.execv(SHELL, [SHELL, *words])
        import fcntl
        import struct
        import termios
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 100, 0, 0))
        self.seen = ""

    def read_until(self, pattern):
        deadline = time.monotonic() + WAIT_S
        while not re.search(pattern, self.seen, re.DOTALL):
            with timeouts.limit():
                assert time.monotonic() < deadline, f"{pattern} does not come: {self.seen[-2000:]}"
            ready, _, _ = select.select([self.fd], [], [], 0.2)
            if ready:
                try:
                    self.seen += os.read(self.fd, 65536).decode("utf-8", "replace")
                except OSError:
                    break
        return self.seen

    def send(self, text):
        os.write(self.fd, text.encode())

    def wait(self):
        self.read_until(r"\033\[\?1049l")
        _, status = os.waitpid(self.pid, 0)
        os.close(self.fd)
        return os.waitstatus_to_exitcode(status)
