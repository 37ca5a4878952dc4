# SPDX-License-Identifier: Apache-2.0
"""The three servers that bench/run compares: Reeve, Apache's, and the bare one.

Each server has its own port and its own data directory on the same disk, and listens on loopback
only. The kernel kills it when this process ends for any reason. Starting a server returns the
seconds until it answers a session handshake, which is when clients can use it.
"""
import atexit
import ctypes
import functools
import glob
import json
import os
import re
import resource
import select
import shutil
import signal
import socket
import struct
import subprocess
import time
import zlib

TOOLS = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tools")
APACHE_RELEASE = "3.9.6"
APACHE_MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
FILES_WANTED = 65536
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)

children = []


class Failed(Exception):
    """A server or a measurement did not work; the text says why."""


def limits_raise():
    """Raises the limit of open files for this process and its children, and returns it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    want = FILES_WANTED if hard == resource.RLIM_INFINITY else min(hard, FILES_WANTED)
    if soft < want:
        resource.setrlimit(resource.RLIMIT_NOFILE, (want, hard))
    return max(soft, want)


def spawn(args, **more):
    """Starts a child that is killed when this process ends, and adds it to `children`."""
    child = subprocess.Popen(args, preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL),
                             **more)
    children.append(child)
    return child


def reap():
    """Kills all children that are still running."""
    for child in children:
        if child.poll() is None:
            child.kill()
            child.wait()
    children.clear()


def clean_at_exit(folder):
    """When this program ends, ends the children and then removes the folder."""
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    atexit.register(reap)  # runs first


def finish(child, name, limit_s):
    """Waits for a load program and returns its result, which is JSON."""
    try:
        out, err = child.communicate(timeout=limit_s)
    except subprocess.TimeoutExpired:
        child.kill()
        out, err = child.communicate()
        err = f"no end after {limit_s} s"
    children.remove(child)
    if child.returncode != 0:
        raise Failed(f"{name}: {err.strip()} ({' '.join(child.args)})")
    return json.loads(out)


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


class Knocker:
    """Finds out when a server begins to serve clients. A server that is still loading its data may
    accept a connection and never answer. So a new connection is opened every few milliseconds while
    the old ones stay open."""

    HELLO = struct.pack(">iiqiqi16sb", 45, 0, 0, 10000, 0, 16, bytes(16), 0)
    BYE = struct.pack(">iii", 8, 1, -11)
    TRIES_MAX = 50

    def __init__(self, port):
        self.port = port
        self.tries = []
        self.opened = None  # time of the first answer

    def knock(self):
        """Waits up to 10 ms. Returns true when a session was opened."""
        s = socket.socket()
        try:
            s.connect(("127.0.0.1", self.port))
            s.sendall(self.HELLO)
            self.tries.append(s)
        except OSError:
            s.close()
        if len(self.tries) > self.TRIES_MAX:
            self.tries.pop(0).close()
        for s in select.select(self.tries, [], [], 0.01)[0] if self.tries else self.rest():
            try:
                answer = s.recv(41)
            except OSError:
                answer = b""
            if len(answer) >= 16 and answer[8:12] != bytes(4):
                self.opened = time.monotonic()
                self.leave(s)
                return True
            self.tries.remove(s)
            s.close()
        return False

    @staticmethod
    def rest():
        time.sleep(0.005)
        return []

    def leave(self, s):
        try:
            s.sendall(self.BYE)
            s.settimeout(5)
            s.recv(100)
        except OSError:
            pass  # not needed: the session was opened
        for s in self.tries:
            s.close()
        self.tries = []


class Server:
    """A server process. Subclasses provide the command line."""

    name = ""
    missing: str | None = None  # why it cannot run here

    def __init__(self, top):
        self.dir = os.path.join(top, self.name.lower())
        self.port = free_port()
        self.child = None

    def command(self, settings):
        raise NotImplementedError

    def door(self):
        """Returns what finds out when the server serves clients."""
        return Knocker(self.port)

    def start(self, fresh=True, settings=None, limit_s=180):
        """Starts the server, with an empty directory if `fresh`, and returns the seconds until it
        serves clients."""
        self.stop()
        if fresh:
            shutil.rmtree(self.dir, ignore_errors=True)
        os.makedirs(self.dir, exist_ok=True)
        args = self.command(settings or {})
        begin = time.monotonic()
        self.launch(args)
        door = self.door()
        while not door.knock():
            if self.child.poll() is not None:
                raise Failed(f"{self.name} ended by itself with status {self.child.returncode}: "
                             + self.last_words())
            if time.monotonic() - begin > limit_s:
                raise Failed(f"{self.name} does not serve after {limit_s} s: " + self.last_words())
        return door.opened - begin

    def launch(self, args: list[str]) -> None:
        with open(os.path.join(self.dir, "log.txt"), "ab") as log:
            self.child = spawn(args, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def last_words(self):
        with open(os.path.join(self.dir, "log.txt"), errors="replace") as log:
            return " | ".join(line.strip() for line in log.readlines()[-3:])

    def stop(self, how=signal.SIGTERM):
        """Sends the signal, and SIGKILL if the server is still running after 20 s."""
        if self.child is None:
            return
        self.child.send_signal(how)
        try:
            self.child.wait(20)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()
        children.remove(self.child)
        self.child = None

    @property
    def pid(self):
        return self.child.pid

    def rss(self):
        """Returns the resident memory in bytes."""
        with open(f"/proc/{self.pid}/status") as status:
            return int(re.search(r"VmRSS:\s+(\d+)", status.read()).group(1)) * 1024

    def cpu(self):
        """Returns the seconds of processor time that the server has used, in user and system."""
        with open(f"/proc/{self.pid}/stat") as stat:
            fields = stat.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def live(self):
        """Returns the bytes in use, to compare the memory before and after a step."""
        return self.rss()

    def snapshots(self):
        """Returns the names and modification times of the snapshot files."""
        return {p: os.stat(p).st_mtime_ns
                for p in glob.glob(os.path.join(self.dir, "data", "version-2", "snapshot.*"))}


class Reeve(Server):
    name = "Reeve"

    def __init__(self, top, build):
        super().__init__(top)
        self.program = os.path.join(build, "reeved")
        if not os.access(self.program, os.X_OK):
            self.missing = f"{self.program} is not built"

    def command(self, settings):
        args = [self.program, "--client-port", str(self.port),
                "--data-dir", os.path.join(self.dir, "data")]
        for key, value in {"maxClientCnxns": 0, **settings}.items():
            args += ["--set", f"{key}={value}"]
        return args


@functools.cache
def apache_class_path() -> str:
    """Fetches the jars of ZooKeeper."""
    if shutil.which("java") is None:
        raise Failed("Debian's package default-jre-headless is not installed")
    done = subprocess.run([os.path.join(TOOLS, "apache-release"), APACHE_RELEASE],
                          capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(done.stderr.strip())
    return done.stdout.strip()


def apache_command(heap_mb: int, config: str) -> list[str]:
    """Writing a log takes time. Apache's log is switched off; Reeve's goes to a file."""
    return ["java", f"-Xmx{heap_mb}m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
            "-cp", apache_class_path(), APACHE_MAIN, config]


class Apache(Server):
    name = "Apache"

    def __init__(self, top, heap_mb):
        super().__init__(top)
        self.heap_mb = heap_mb
        try:
            apache_class_path()
        except Failed as failure:
            self.missing = str(failure)

    def command(self, settings):
        config = os.path.join(self.dir, "zoo.cfg")
        with open(config, "w") as f:
            f.write(f"tickTime=2000\nclientPort={self.port}\nclientPortAddress=127.0.0.1\n"
                    f"dataDir={self.dir}/data\nmaxClientCnxns=0\nadmin.enableServer=false\n")
            f.writelines(f"{k}={v}\n" for k, v in settings.items() if k != "heap_mb")
        return apache_command(settings.get("heap_mb", self.heap_mb), config)

    def attach(self, *words):
        """Runs a diagnostic command in the Java process, as jcmd does."""
        path = f"/tmp/.java_pid{self.pid}"
        if not os.path.exists(path):
            trigger = f"/tmp/.attach_pid{self.pid}"
            with open(trigger, "w"):
                pass
            os.kill(self.pid, signal.SIGQUIT)
            for _ in range(500):
                if os.path.exists(path):
                    break
                time.sleep(0.01)
            os.unlink(trigger)
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(60)
            s.connect(path)
            s.sendall(b"".join(w.encode() + b"\0" for w in ("1", "jcmd", *words, "", "")))
            answer = b""
            while chunk := s.recv(65536):
                answer += chunk
        return answer.decode()

    def live(self):
        """Returns the heap's use after a full garbage collection, because the resident memory of a
        Java process includes memory that is free."""
        self.attach("GC.run")
        return int(re.search(r"used (\d+)K", self.attach("GC.heap_info")).group(1)) * 1024


class Bare(Server):
    name = "bare"

    def __init__(self, top, build, value_size):
        super().__init__(top)
        self.args = [os.path.join(build, "reeve-bench"), "bare", "--port", str(self.port),
                     "--log", os.path.join(self.dir, "log"), "--size", str(value_size)]

    def command(self, settings):
        return self.args


# ---- a snapshot with many znodes, in Apache's format

def node(path, data, acl, zxid, ms, cversion):
    return (struct.pack(">i", len(path)) + path + struct.pack(">i", len(data)) + data
            + struct.pack(">qqqqqiiiqq", acl, zxid, zxid, ms, ms, 0, cversion, 0, 0, zxid))


def write_snapshot(data_dir, count, size):
    """Writes a snapshot with `count` znodes of `size` bytes into data_dir, a thousand per parent.
    The file has no digest section, so every version of Apache's server can read it."""
    os.makedirs(os.path.join(data_dir, "version-2"), exist_ok=True)
    ms = 1700000000000
    zxid = count
    data = bytes(32 + i * 7 % 95 for i in range(size))
    parents = (count + 999) // 1000
    checksum = 1
    with open(os.path.join(data_dir, "version-2", f"snapshot.{zxid:x}"), "wb") as f:

        def put(*parts):
            nonlocal checksum
            block = b"".join(parts)
            checksum = zlib.adler32(block, checksum)
            f.write(block)

        put(struct.pack(">iiq", 0x5a4b534e, 2, -1), struct.pack(">i", 0),
            struct.pack(">iqi", 1, 1, 1), struct.pack(">ii5si6s", 31, 5, b"world", 6, b"anyone"))
        put(node(b"", b"", -1, 0, 0, 1), node(b"/zookeeper", b"", -1, 0, 0, 0),
            node(b"/zookeeper/quota", b"", -1, 0, 0, 0),
            node(b"/zookeeper/config", b"", -1, 0, 0, 0),
            node(b"/million", b"", 1, 1, ms, parents))
        for p in range(parents):
            names = range(p * 1000, min(count, (p + 1) * 1000))
            parent = b"/million/p%05d" % p
            put(node(parent, b"", 1, 1, ms, len(names)),
                *(node(b"%s/n%08d" % (parent, n), data, 1, n + 1, ms, 0) for n in names))
        put(struct.pack(">i", 1) + b"/")
        f.write(struct.pack(">qi", checksum, 1) + b"/")
        f.flush()
        os.fsync(f.fileno())
