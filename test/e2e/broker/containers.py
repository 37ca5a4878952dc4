# SPDX-License-Identifier: Apache-2.0
"""Containers of the broker's image, made without a container engine.

Each has namespaces for its network, processes and mounts, and runs as user 1000. Its root has the
files of packaging/broker/layout, this machine's /usr, and the programs under test. The bridge
between the containers is in a namespace, too, where the clients run. This needs root.
"""
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import subprocess

import brokers
import harness
from harness import poll_until
from netns import ip

LAYOUT = os.path.join(harness.REPO, "packaging/broker/layout")
RUN = ["/etc/kafka/docker/run"]
READY = "Transitioning from RECOVERY to RUNNING"
NUMBERS = itertools.count()
ENTER = """set -e
hostname "$HOSTNAME"
for folder in usr dev; do mount --rbind /$folder root/$folder; done
mount --bind local root/usr/local
mount --bind "$1" root/usr/local/bin/reeve-broker
mount --bind "$2" root/usr/local/bin/reeved
mount --bind ../hosts root/etc/hosts
mount -t proc proc root/proc
shift 2
exec chroot --userspec=1000:0 root env -C /var/lib/kafka "$@"
"""


class Container:
    def __init__(self, network, name, variables, aliases):
        self.network, self.name, self.aliases = network, name, aliases
        self.variables = {key: str(value) for key, value in variables.items()}
        self.folder = network.folder / name
        self.root = self.folder / "root"
        self.process = self.space = self.address = None
        subprocess.run([LAYOUT, self.root], check=True)
        (self.root / "usr/local").rename(self.folder / "local")
        for program in ("reeve-broker", "reeved"):
            (self.folder / "local/bin" / program).touch()
        for folder in ("dev", "proc", "tmp"):
            (self.root / folder).mkdir()
        for link in ("bin", "lib", "lib64"):
            (self.root / link).symlink_to(f"usr/{link}")
        self.put("/etc/hosts", "")
        self.put("/etc/nsswitch.conf", "hosts: files\n")
        subprocess.run(["chown", "-hR", "1000", self.root], check=True)

    def put(self, path, content):
        """Creates a file inside, in one step."""
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        new = file.with_name("new")
        new.write_bytes(content.encode() if isinstance(content, str) else content)
        new.chmod(0o755)
        new.rename(file)

    def launch(self, command=RUN):
        """Each start gets another address."""
        self.space, self.address = self.network.attach()
        self.network.write_hosts()
        variables = [f"{key}={value}" for key, value in self.variables.items()]
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", self.space, "unshare", "--mount", "--uts", "--pid",
                 "--kill-child", "sh", "-c", ENTER, "sh", brokers.BIN, harness.REEVE_BIN,
                 *variables, *command],
                env={"PATH": "/usr/local/bin:/usr/bin:/usr/sbin", "HOSTNAME": self.name},
                cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def wait_logged(self, text=READY):
        poll_until(lambda: text in self.log() or self.process.poll() is not None, 30, self.log)
        assert text in self.log(), self.log()
        return self

    def stop(self, how=signal.SIGTERM):
        """Signals process 1, as `docker stop` does, and returns the exit code."""
        pid = self.process.pid
        os.kill(int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text()), how)
        code = self.process.wait(30)
        self.network.detach(self.space)
        return code


class Network:
    def __init__(self, folder):
        self.folder, self.containers, self.spaces = folder, [], []
        self.hosts = itertools.count(2)
        self.bridge = self.new_space()
        ip("link", "add", "bridge0", "up", "type", "bridge", netns=self.bridge)
        ip("addr", "add", "10.0.0.1/24", "dev", "bridge0", netns=self.bridge)
        (folder / "hosts").touch()

    def new_space(self):
        name = f"rvc{os.getpid()}n{next(NUMBERS)}"
        ip("netns", "add", name)
        self.spaces.append(name)
        ip("link", "set", "lo", "up", netns=name)
        return name

    def attach(self):
        space, host = self.new_space(), next(self.hosts)
        ip("link", "add", f"v{host}", "up", "master", "bridge0", "type", "veth", "peer", "name",
           "eth0", "netns", space, netns=self.bridge)
        ip("addr", "add", f"10.0.0.{host}/24", "dev", "eth0", netns=space)
        ip("link", "set", "eth0", "up", netns=space)
        return space, f"10.0.0.{host}"

    def detach(self, space):
        self.spaces.remove(space)
        ip("netns", "del", space)

    def write_hosts(self):
        """The file is mounted, so it is changed in place. It never has less than one line."""
        lines = ["127.0.0.1 localhost", *(" ".join([c.address, c.name, *c.aliases])
                                          for c in self.containers if c.address)]
        with open(self.folder / "hosts", "r+", encoding="utf-8") as file:
            file.write("\n".join([*lines, ""]).ljust(2000))

    def add(self, name, variables=(), aliases=()):
        self.containers.append(Container(self, name, dict(variables), aliases))
        return self.containers[-1]

    def kcat(self, *args, stdin="", inside=None):
        """Runs it beside the containers, or in the network of one."""
        done = subprocess.run(
            ["ip", "netns", "exec", inside.space if inside else self.bridge, "sh", "-c",
             'mount --bind hosts /etc/hosts && exec "$@"', "sh", shutil.which("kcat"), *args],
            cwd=self.folder, input=stdin, text=True, capture_output=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr + "".join(c.log() for c in self.containers)
        return done.stdout

    def close(self):
        """A change of the user makes process 1 outlive its parent, so it is killed itself."""
        for container in self.containers:
            if container.process and container.process.poll() is None:
                with contextlib.suppress(OSError, ValueError):  # it is only starting, or ending
                    container.stop(signal.SIGKILL)
                container.process.kill()
                container.process.wait(30)
        for space in list(self.spaces):
            self.detach(space)


def network(folder):
    return contextlib.closing(Network(folder))
