# SPDX-License-Identifier: Apache-2.0
"""Runs the shell, `reeve`, for the tests of this folder: for one command, with a pipe and in a
terminal.

The program is beside the server under test (REEVE_BIN), or where REEVE_SHELL says.
"""
import json
import os
import pty
import re
import select
import signal
import subprocess
import termios
import threading
import time

import harness
import timeouts

SHELL = os.environ.get("REEVE_SHELL", os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve"))
WAIT_S = 90
SUPER = {"DigestAuthenticationProvider.superDigest": "super:lK75jTNcA+U9vtVEw5vB51mj/w4="}
KINDS = ["apache"] if harness.KIND == "apache" else ["reeve", "apache"]
OK, NO, USAGE, NO_CONNECTION, INTERRUPTED = 0, 1, 2, 3, 130


def environment(**more):
    env = {k: v for k, v in os.environ.items() if k not in ("NO_COLOR", "REEVE_SERVER")}
    env.update({"REEVE_HISTORY": "", "TZ": "UTC", "LC_ALL": "C.UTF-8", "TERM": "xterm"})
    env.setdefault("ASAN_OPTIONS", "abort_on_error=1")
    env.setdefault("UBSAN_OPTIONS", "halt_on_error=1:print_stacktrace=1")
    env.update(more)
    return env


class Answer:
    def __init__(self, done):
        self.code = done.returncode
        self.raw = done.stdout
        self.out = done.stdout.decode("utf-8", "replace")
        self.err = done.stderr.decode("utf-8", "replace")
        self.lines = self.out.splitlines()

    def __repr__(self):
        return f"<{self.code}: {self.out!r} {self.err!r}>"


def run(server, *args, options=(), data=None, hosts=None):
    """Runs reeve -s SERVER options args, with data on standard input."""
    argv = [SHELL, "-s", hosts or server.hosts, *options, *args]
    return Answer(subprocess.run(argv, input=data, env=environment(), timeout=WAIT_S,
                                 stdin=None if data is not None else subprocess.DEVNULL,
                                 capture_output=True, check=False))


def run_connected(server, *args, **more):
    """For a server that serves. A command's --timeout also limits its wait for the connection."""
    answer = run(server, *args, **more)
    if answer.code == NO_CONNECTION and re.search(r"no connection to \S+ within", answer.err):
        raise timeouts.Timeout(repr(answer))
    return answer


def ok(server, *args, **more):
    answer = run_connected(server, *args, **more)
    assert answer.code == OK, answer
    assert answer.err == "", answer
    return answer


def script(server, *lines, options=()):
    return run(server, options=options, data=("\n".join(lines) + "\n").encode())


def program(*args, **env):
    return Answer(subprocess.run([SHELL, *args], env=environment(**env), stdin=subprocess.DEVNULL,
                                 timeout=WAIT_S, capture_output=True, check=False))


def stat_of(lines):
    return dict(line.split(" = ", 1) for line in lines if " = " in line)


def jsons(answer):
    return [json.loads(line) for line in answer.lines]


def plant(conn, top, *paths):
    for path in paths:
        conn.create(f"{top}/{path}", path.encode())


def events(answer):
    return re.findall(r"^WATCHER:: WatchedEvent state:SyncConnected type:(\w+) path:(\S+)$",
                      answer.out, re.MULTILINE)


def watches(service):
    return int(service.mntr()["zk_watch_count"])


class Running:
    """A shell that runs during the test. Its output is read line by line."""

    def __init__(self, hosts, *args, options=(), **more):
        self.proc = subprocess.Popen([SHELL, "-s", hosts, *options, *args], env=environment(),
                                     stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                     stderr=subprocess.PIPE, **more)
        self.lines = []
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.proc.stdout:
            self.lines.append(line.decode("utf-8", "replace").rstrip("\n"))

    def expect(self, n, timeout_s=WAIT_S):
        """Returns the first n lines. Waits until they have arrived."""
        harness.poll_until(lambda: len(self.lines) >= n or self.proc.poll() is not None, timeout_s,
                           lambda: f"{n} lines; got {self.lines}")
        if self.proc.poll() is not None:
            self.reader.join(5)
        assert len(self.lines) >= n, (self.lines, self.proc.stderr.read())
        return self.lines[:n]

    def end(self, timeout_s=WAIT_S):
        code = self.proc.wait(timeout_s)
        self.reader.join(5)
        return Answer(subprocess.CompletedProcess([], code, "\n".join(self.lines).encode(),
                                                  self.proc.stderr.read()))

    def kill(self):
        if self.proc.poll() is None:
            self.proc.kill()
            self.proc.wait()


class Piped:
    """A shell that reads commands from a pipe that stays open."""

    def __init__(self, hosts, *options):
        self.proc = subprocess.Popen([SHELL, "-s", hosts, *options], stdin=subprocess.PIPE,
                                     stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                     env=environment())
        self.seen = b""

    def send(self, line):
        self.proc.stdin.write(line.encode() + b"\n")
        self.proc.stdin.flush()

    def expect(self, text, timeout_s=WAIT_S):
        """Reads until a line has this text. Returns everything up to there."""
        deadline = time.monotonic() + timeout_s
        while True:
            at = self.seen.find(text.encode())
            end = self.seen.find(b"\n", at)
            if at >= 0 and end >= 0:
                head, self.seen = self.seen[:end + 1], self.seen[end + 1:]
                return head
            left = deadline - time.monotonic()
            with timeouts.limit():
                assert left > 0, f"no {text!r} in {self.seen!r}"
            if select.select([self.proc.stdout], [], [], left)[0]:
                part = os.read(self.proc.stdout.fileno(), 65536)
                assert part, f"the shell ended; no {text!r} in {self.seen!r}"
                self.seen += part

    def quit(self):
        self.send("quit")
        self.proc.stdin.close()
        code = self.proc.wait(WAIT_S)
        self.proc.stdout.close()
        return code


class Marked(Piped):
    """A shell to which `version` is sent after every command, to show where the output of the
    command ends."""

    def run(self, command):
        self.send(command)
        self.send("version")
        lines = self.expect("ZooKeeper CLI version").decode().splitlines()[:-1]
        return [line for line in lines if line]


ESCAPES = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\x07|\r")


class Terminal:
    """An interactive shell on a pty."""

    def __init__(self, hosts, *options, home, columns=120, **env):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            full = environment(HOME=str(home), **env)
            if "REEVE_HISTORY" not in env:
                del full["REEVE_HISTORY"]
            os.execve(SHELL, [SHELL, "-s", hosts, *options], full)
        termios.tcsetwinsize(self.fd, (40, columns)) if hasattr(termios, "tcsetwinsize") else None
        self.raw = b""
        self.code = None

    @property
    def text(self):
        return ESCAPES.sub("", self.raw.decode("utf-8", "replace"))

    def send(self, keys):
        self.raw = b""
        os.write(self.fd, keys if isinstance(keys, bytes) else keys.encode())

    def expect(self, pattern, timeout_s=WAIT_S):
        """Reads until the output since the last send() matches the pattern."""
        deadline = time.monotonic() + timeout_s
        while True:
            found = re.search(pattern, self.text, re.DOTALL)
            if found:
                if pattern.endswith("> $"):
                    self.wait_raw()
                return found
            left = deadline - time.monotonic()
            with timeouts.limit():
                assert left > 0, f"no {pattern!r} in {self.raw!r}"
            if select.select([self.fd], [], [], left)[0]:
                try:
                    part = os.read(self.fd, 65536)
                except OSError:
                    part = b""
                assert part, f"the shell ended; no {pattern!r} in {self.raw!r}"
                self.raw += part

    def wait_raw(self):
        """Waits until the line editor controls the terminal. Before that, the kernel also echoes
        keys, although the prompt is already there."""
        harness.poll_until(lambda: not termios.tcgetattr(self.fd)[3] & termios.ICANON, WAIT_S,
                           "the line editor has the terminal")

    def do(self, line, pattern=r"\] \S+> $"):
        self.send(line + "\n")
        return self.expect(pattern)

    def wait(self):
        """Reads the output to its end. Returns the exit code."""
        while self.code is None:
            if select.select([self.fd], [], [], 0.05)[0]:
                try:
                    self.raw += os.read(self.fd, 65536)
                except OSError:
                    pass
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            if pid:
                self.code = os.waitstatus_to_exitcode(status)
        return self.code

    def close(self):
        if self.code is None:
            os.kill(self.pid, signal.SIGKILL)
            self.wait()
        os.close(self.fd)
