# SPDX-License-Identifier: Apache-2.0
"""Runs `reeve kafka` for the tests of this folder. The program is beside REEVE_BIN."""
import json
import os
import pty
import subprocess
import termios
import time

import harness
import timeouts

BIN = os.environ.get("REEVE_SHELL", os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve"))
OK, NO, USAGE, NO_CONNECTION, INTERRUPTED = 0, 1, 2, 3, 130
WAIT_S = 120
COMPLETE_WAIT_S = 1  # after so long without a response, a completion is silently empty


class Shell:
    """The commands of one cluster. `options` are added to each of them."""

    def __init__(self, bootstrap, *options, program=None, **variables):
        self.program = program
        self.options = [str(option) for option in options]
        self.env = {k: v for k, v in os.environ.items()
                    if k not in ("NO_COLOR", "COLUMNS") and not k.startswith("REEVE_KAFKA_")}
        self.env["XDG_CONFIG_HOME"] = os.devnull  # It has no named clusters.
        self.env.update(REEVE_KAFKA_SERVER=bootstrap, TZ="UTC", LC_ALL="C.UTF-8", TERM="xterm",
                        **variables)

    def argv(self, args):
        return [self.program or BIN, "kafka", *self.options,
                *(a if isinstance(a, bytes) else str(a) for a in args)]

    def start(self, *args, **popen):
        """Returns the process, with pipes of bytes."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen(self.argv(args), env=self.env, **{**pipes, **popen})

    def run(self, *args, input=b""):
        """Returns the CompletedProcess. Its output is bytes."""
        data = input.encode() if isinstance(input, str) else input
        return subprocess.run(self.argv(args), env=self.env, input=data, capture_output=True,
                              timeout=WAIT_S, check=False)

    def ok(self, *args, **more):
        """Returns the standard output as text."""
        done = self.run(*args, **more)
        with timeouts.limit("--wait" in args and done.returncode == NO):
            assert done.returncode == OK, done
        return done.stdout.decode()

    def fails(self, code, *args, **more):
        """Returns the standard error as text."""
        done = self.run(*args, **more)
        assert done.returncode == code, done
        return done.stderr.decode()

    def json(self, *args, **more):
        return json.loads(self.ok(*args, "--json", **more))

    def table(self, *args):
        """Returns the rows of a table whose cells have no blanks, by the titles."""
        titles, *rows = (line.split() for line in self.ok(*args).splitlines())
        return [dict(zip(titles, row, strict=False)) for row in rows]

    def complete(self, *words):
        def in_time():
            began = time.monotonic()
            done = subprocess.run([BIN, "--complete", "kafka", *words], env=self.env, check=True,
                                  capture_output=True, text=True, timeout=WAIT_S)
            assert done.stderr == ""
            return (done.stdout or time.monotonic() - began < COMPLETE_WAIT_S) and done

        return harness.poll_until(in_time, what="a completion").stdout.splitlines()

    def in_terminal(self, *args, typed=b"", columns=100):
        """Returns the exit code, and the bytes that a terminal gets. It has no colours."""
        ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (40, columns))
        os.write(ours, typed)
        process = self.start(*args, "--no-color", stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        shown = b""
        try:
            while part := os.read(ours, 65536):
                shown += part
        except OSError:  # Linux reports the end of a terminal as EIO
            pass
        os.close(ours)
        return process.wait(WAIT_S), shown.replace(b"\r\n", b"\n")
