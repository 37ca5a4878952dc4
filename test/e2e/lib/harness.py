# SPDX-License-Identifier: Apache-2.0
"""Starts, stops, kills and inspects real servers for the end-to-end tests.

One class runs two kinds of servers: "reeve" is build/reeved, and "apache" is Debian's Apache
ZooKeeper 3.8.0, started directly with java. "apache:3.9.6" is another release, which
tools/apache-release downloads once. A test passes a dict of zoo.cfg keys. It does not know which
server it uses, except where a known difference matters (`server.is_apache`, `server.release`).

Every wait polls with a deadline (`poll_until`). The stderr of a server is kept in its directory and
shown when a test fails. A server must exit with code 0 after SIGTERM, or `stop()` raises.
"""
import contextlib
import functools
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

import class_archive
import kept_logs
import pytest
import timeouts

# No program of a test may use this machine's credentials for Amazon, or ask a cloud for some.
for variable in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[variable]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull,
                  AWS_SHARED_CREDENTIALS_FILE=os.devnull)

HERE = os.path.dirname(os.path.abspath(__file__))
REPO = os.path.normpath(os.path.join(HERE, "..", "..", ".."))
GOLDEN = os.path.join(REPO, "test", "golden")

KIND = os.environ.get("REEVE_E2E_SERVER", "reeve")
REEVE_BIN = os.path.abspath(os.environ.get("REEVE_BIN", os.path.join(REPO, "build", "reeved")))
JAVA_DIR = os.environ.get("REEVE_JAVA_DIR", "/usr/share/java")
CLASSPATH = ":".join(os.path.join(JAVA_DIR, j) for j in ("zookeeper.jar", "slf4j-simple.jar"))
# If set, the release of every Apache server in this run.
ONLY_RELEASE = os.environ.get("REEVE_E2E_APACHE")
USUAL_RELEASE = "3.8.0"
# These options start a short-lived JVM fastest: one compiler tier and the serial collector.
# Most JVMs of the tests live for seconds, so the time of their start counts.
JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
       "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"]
JAVA = ["java", *JVM, "-Xmx512m"]
JAVAC = ["javac", *("-J" + option for option in JVM)]

# Keys that Apache's QuorumPeerConfig reads itself. All others become system properties.
ZOO_CFG_KEYS = {
    "tickTime", "dataDir", "dataLogDir", "clientPort", "clientPortAddress", "maxClientCnxns",
    "minSessionTimeout", "maxSessionTimeout", "initLimit", "syncLimit", "admin.enableServer",
    "autopurge.snapRetainCount", "autopurge.purgeInterval", "4lw.commands.whitelist",
    "clientPortListenBacklog", "reconfigEnabled", "standaloneEnabled",
}

DEFAULTS = {
    "tickTime": 2000,
    "clientPortAddress": "127.0.0.1",
    "4lw.commands.whitelist": "*",
    "extendedTypesEnabled": "true",
    "admin.enableServer": "false",
}

# In a run with the long tests, the seconds that a storm of faults lasts. Otherwise 0.
LONG_S = float(os.environ.get("REEVE_E2E_LONG") or 0)
# Each test begins with a state of the module `random` that follows from this and its name.
SEED = int(os.environ.get("REEVE_E2E_SEED") or 1)

START_TIMEOUT_S = 30
# A sanitizer delays the reuse of freed memory and is slower, so limits of memory are multiplied by
# this.
MEMORY_FACTOR = 20 if os.environ.get("REEVE_E2E_SANITIZED") else 1
STOP_TIMEOUT_S = 60

# Every wait ends with what it waits for. On a quiet machine that takes less than the timeout that a
# test gives; where others work as well, it can take so many times as long.
PATIENCE = 4

# These ports are below the range from which the kernel takes source ports. Otherwise a client that
# keeps trying to connect to a stopped server could occupy the server's own port.
PORTS = range(*map(int, os.environ.get("REEVE_E2E_PORTS", "16000-32000").split("-")))


def long(*values):
    """Values of a parameter whose cases have the mark `long`."""
    return [pytest.param(value, marks=pytest.mark.long) for value in values]


class Ports:
    """The ports of this process. It takes them in blocks and keeps the first port of each block
    bound, so that no other worker or test run takes a port between the choice and its use."""

    BLOCK = 50
    BLOCKS_MOST = 40        # then the first one is used again

    def __init__(self):
        self.blocks = []
        self.guards = []
        self.ports = iter(())

    def take(self):
        for _ in range(2 * len(PORTS)):
            port = next(self.ports, None)
            if port is None:
                self.ports = iter(self.next_block())
            elif self.bound(port, reuse=True):
                return port
        raise AssertionError(f"no free port in {PORTS}")

    def take_spread(self, offsets):
        starts = [s for s in PORTS[::self.BLOCK] if s + 1 + max(offsets) in PORTS]
        random.Random().shuffle(starts)
        for start in starts:
            ports = [start + 1 + offset for offset in offsets]
            guards = [self.bound(first) for first in {p - (p - start) % self.BLOCK for p in ports}]
            if all(guards) and all(self.bound(p, reuse=True) for p in ports):
                self.guards += guards
                return start + 1
        raise AssertionError(f"no free ports at the offsets {offsets} in {PORTS}")

    def next_block(self):
        starts = list(PORTS[::self.BLOCK])
        random.Random().shuffle(starts)
        for start in starts if len(self.blocks) < self.BLOCKS_MOST else ():
            guard = self.bound(start)
            if guard:
                self.guards.append(guard)
                self.blocks.append(range(start + 1, start + self.BLOCK))
                return self.blocks[-1]
        assert self.blocks, f"no free block of ports in {PORTS}"
        self.blocks.append(self.blocks.pop(0))
        return self.blocks[-1]

    @staticmethod
    def bound(port, reuse=False):
        """Returns a socket with this port, or None. It is closed with the last reference."""
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            s.close()
            return None
        return s


_ports = Ports()


def free_port():
    """Returns a TCP port on which nobody listens. It is not returned again for a long time."""
    return _ports.take()


def free_ports_at(offsets):
    """Returns a port P and reserves P + offset for each offset, for a program that derives its
    ports from one."""
    return _ports.take_spread(offsets)


def poll_until(check, timeout_s=10.0, what="condition", every_s=0.02):
    """Calls check() until its result is true and returns that. Fails after timeout_s * PATIENCE.

    `what` may be a function. It is called for the message of the failure.
    """
    deadline = time.monotonic() + timeout_s * PATIENCE
    while True:
        value = check()
        if value:
            return value
        if time.monotonic() > deadline:
            text = what() if callable(what) else what
            raise timeouts.Timeout(f"not within {timeout_s * PATIENCE} s: {text}")
        time.sleep(every_s)


def best_of_three(test):
    """For tests that measure times. Another process can delay each single attempt, so the test may
    time out twice. An attempt must not depend on what an earlier one has left."""
    @functools.wraps(test)
    def attempts(*args, **more):
        for attempt in 1, 2:
            try:
                return test(*args, **more)
            except AssertionError as why:
                if not timeouts.deserves_second_try(why):
                    raise
                print(f"too slow? {why}\nlogs: {kept_logs.keep(f'-attempt{attempt}')}")
        return test(*args, **more)
    return attempts


@contextlib.contextmanager
def kept_alive(life_s, error):
    """For requests that need something which expires after life_s without one. `error` is a timeout
    only if the test really was that slow. Call the yielded function after each renewal."""
    times = [time.monotonic()] * 2
    try:
        yield lambda: times.append(time.monotonic())
    except error as why:
        times.append(time.monotonic())
        # From before one renewal until after the next.
        gap_s = max(end - begin for begin, end in zip(times, times[2:], strict=False))
        if gap_s < life_s:
            raise
        raise timeouts.Timeout(f"{gap_s:.3f} s for what expires after {life_s} s") from why


def four_letter(port, word, timeout_s=30.0, host="127.0.0.1"):
    """Sends raw bytes or a four letter command. Returns everything until the server closes, as
    text."""
    data = word if isinstance(word, bytes) else word.encode()
    with socket.create_connection((host, port), timeout=timeout_s) as s:
        s.sendall(data)
        return read_to_eof(s).decode("utf-8", "replace")


def freeze(pid):
    """Sends SIGSTOP and waits until no thread of the process runs any more."""
    os.kill(pid, signal.SIGSTOP)

    def still():
        for thread in os.listdir(f"/proc/{pid}/task"):
            path = f"/proc/{pid}/task/{thread}/stat"  # gone if the thread was about to end
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), \
                    open(path, encoding="ascii", errors="replace") as f:
                if f.read().rsplit(") ", 1)[1][0] != "T":
                    return False
        return True
    poll_until(still, what="all threads stand still", every_s=0.001)


def read_to_eof(s):
    out = b""
    while True:
        try:
            part = s.recv(65536)
        except ConnectionResetError:
            return out
        if not part:
            return out
        out += part


class Server:
    """One server process on one data directory. It can restart on the same directory."""

    host = "127.0.0.1"          # address at which the tests connect to it

    def __init__(self, kind, directory, config=None, port=None, launcher=()):
        self.kind = kind
        self.dir = str(directory)
        self.data_dir = os.path.join(self.dir, "data")
        self.port = port or free_port()
        self.launcher = list(launcher)
        self.config = dict(DEFAULTS)
        self.config.update(config or {})
        self.proc = None
        self.stderr_path = os.path.join(self.dir, "stderr.log")
        self.archive = None
        os.makedirs(self.data_dir, exist_ok=True)

    @property
    def is_apache(self):
        return self.kind != "reeve"

    @property
    def release(self):
        """The release of Apache's server as three numbers; None for Reeve."""
        return release_of(self.kind) if self.is_apache else None

    # -- the version whose golden vectors hold for this server
    @property
    def golden_version(self):
        return "3.8.0" if self.is_apache else "3.9.5"

    @property
    def hosts(self):
        return f"{self.host}:{self.port}"

    @property
    def version_dir(self):
        return os.path.join(str(self.config.get("dataDir", self.data_dir)), "version-2")

    def write_config(self):
        lines = dict(self.config)
        lines.setdefault("dataDir", self.data_dir)
        lines.setdefault("clientPort", self.port)
        path = os.path.join(self.dir, "zoo.cfg")
        with open(path, "w", encoding="utf-8") as f:
            for key, value in lines.items():
                if not self.is_apache or key in ZOO_CFG_KEYS:
                    f.write(f"{key}={value}\n")
        return path

    def command(self):
        cfg = self.write_config()
        if not self.is_apache:
            return self.launcher + [REEVE_BIN, cfg]
        props = []
        for key, value in self.config.items():
            if key not in ZOO_CFG_KEYS:
                props += [f"-Dzookeeper.{key}={value}", f"-D{key}={value}"]
        path = class_path(self.release)
        self.archive = archive_of("zookeeper", path, self.dir)
        return [*self.launcher, *JAVA, *self.archive.options, *props,
                "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", path,
                "org.apache.zookeeper.server.quorum.QuorumPeerMain", cfg]

    def start(self, wait=True, env=None, preexec_fn=None):
        assert self.proc is None, "already running"
        why = missing_tools(self.kind)
        assert why is None, why
        full_env = dict(os.environ)
        # A sanitizer must end the process with an error code, because nobody reads its report
        # otherwise.
        full_env.setdefault("ASAN_OPTIONS", "abort_on_error=1")
        full_env.setdefault("UBSAN_OPTIONS", "halt_on_error=1:print_stacktrace=1")
        full_env.update(env or {})
        with open(self.stderr_path, "ab") as log:
            self.proc = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log,
                                         stderr=log, cwd=self.dir, env=full_env,
                                         preexec_fn=preexec_fn)
        if wait:
            self.wait_ready()
        return self

    def wait_ready(self, timeout_s=START_TIMEOUT_S):
        def ready():
            if self.proc.poll() is not None:
                raise AssertionError(f"server exited with {self.proc.returncode} at start\n"
                                     + self.stderr_tail())
            try:
                return "Mode: " in four_letter(self.port, "srvr", timeout_s=2, host=self.host)
            except OSError:
                return False
        poll_until(ready, timeout_s, lambda: "server ready\n" + self.stderr_tail())
        if self.archive:
            self.archive.on_started()

    @property
    def pid(self):
        """The server's own process id. A launcher's id is also that of the server, because it calls
        exec."""
        return self.proc.pid

    def stop(self):
        """Sends SIGTERM. The server must exit by itself and report success."""
        if self.proc is None:
            return
        self.proc.send_signal(signal.SIGTERM)
        try:
            code = self.proc.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError("server did not stop on TERM\n" + self.stderr_tail()) from None
        self.proc = None
        # A JVM that SIGTERM ends reports 128 + 15.
        assert code == (143 if self.is_apache else 0), (
            f"exit code {code} on TERM\n" + self.stderr_tail())

    def kill(self):
        if self.proc is not None:
            self.proc.send_signal(signal.SIGKILL)
            self.proc.wait()
            self.proc = None

    def restart(self, kill=False):
        if kill:
            self.kill()
        else:
            self.stop()
        return self.start()

    def alive(self):
        return self.proc is not None and self.proc.poll() is None

    def wait_exit(self, timeout_s=STOP_TIMEOUT_S):
        code = self.proc.wait(timeout_s)
        self.proc = None
        return code

    def stderr_text(self):
        try:
            with open(self.stderr_path, encoding="utf-8", errors="replace") as f:
                return f.read()
        except FileNotFoundError:
            return ""

    def stderr_tail(self, lines=40):
        tail = self.stderr_text().splitlines()[-lines:]
        return f"--- last lines of {self.stderr_path}:\n" + "\n".join(tail)

    def status_kb(self, field):
        """Returns a field of /proc/PID/status in kB, for example VmRSS."""
        with open(f"/proc/{self.pid}/status", encoding="ascii") as f:
            m = re.search(rf"^{field}:\s+(\d+) kB", f.read(), re.M)
        return int(m.group(1))

    def cpu_s(self):
        """Returns the user and system CPU time of the process in seconds."""
        with open(f"/proc/{self.pid}/stat", encoding="ascii") as f:
            rest = f.read().rsplit(") ", 1)[1].split()
        return (int(rest[11]) + int(rest[12])) / os.sysconf("SC_CLK_TCK")

    def log_files(self):
        return self._files("log.")

    def snapshot_files(self):
        return self._files("snapshot.")

    def _files(self, prefix):
        """Returns data files sorted by the zxid in their names, oldest first."""
        found = []
        if os.path.isdir(self.version_dir):
            for name in os.listdir(self.version_dir):
                m = re.fullmatch(re.escape(prefix) + r"([0-9a-f]+)(\.gz|\.snappy)?", name)
                if m:
                    found.append((int(m.group(1), 16), os.path.join(self.version_dir, name)))
        return [p for _, p in sorted(found)]

    def srvr(self):
        """Returns the answer of srvr as a dict of its `Key: value` lines."""
        text = four_letter(self.port, "srvr", host=self.host)
        return dict(line.split(": ", 1) for line in text.splitlines() if ": " in line)

    def mntr(self):
        text = four_letter(self.port, "mntr", host=self.host)
        return dict(line.split("\t", 1) for line in text.splitlines() if "\t" in line)

    def load_directory(self, source):
        """Replaces the data directory by a copy of `source` (the files of one version-2
        directory)."""
        os.makedirs(self.version_dir, exist_ok=True)
        for name in os.listdir(source):
            path = os.path.join(source, name)
            if os.path.isfile(path) and re.match(r"(log|snapshot)\.|(accepted|current)Epoch$",
                                                 name):
                shutil.copy(path, os.path.join(self.version_dir, name))


def release_of(kind):
    """Returns (3, 9, 6) for "apache:3.9.6"."""
    name = ONLY_RELEASE or kind.partition(":")[2] or USUAL_RELEASE
    return tuple(map(int, name.split(".")))


@functools.cache
def fetch_release(name):
    return subprocess.run([os.path.join(REPO, "tools", "apache-release"), name], text=True,
                          capture_output=True, check=False)


def cache_dir():
    return Path(os.environ.get("REEVE_CACHE") or Path(REPO, "build", "cache"))


def archive_of(program, path, folder):
    return class_archive.Archive(cache_dir(), JAVA, program, path, folder)


def class_path(release):
    """Returns the class path that java needs to run this release, given as three numbers."""
    name = ".".join(map(str, release))
    if os.path.exists(os.path.join(JAVA_DIR, f"zookeeper-{name}.jar")):
        return CLASSPATH
    got = fetch_release(name)
    if got.returncode != 0:
        lacking(got.stderr.strip())
    return got.stdout.strip()


def lacking(what):
    """Handles a missing tool: fails where all tools must be installed, and skips the test
    elsewhere."""
    if os.environ.get("CI", "").lower() in ("1", "true"):
        pytest.fail(what, pytrace=False)
    pytest.skip(what)


def missing_tools(kind=KIND):
    """Returns why a server of this kind cannot run here, or None."""
    if kind != "reeve":
        if not shutil.which("java"):
            return "java is not installed"
        first = class_path(release_of(kind)).split(":")[0]
        return None if os.path.exists(first) else f"{first} does not exist"
    if not os.access(REEVE_BIN, os.X_OK):
        return f"{REEVE_BIN} does not exist: build it, or set REEVE_BIN"
    return None
