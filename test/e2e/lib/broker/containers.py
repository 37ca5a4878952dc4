# SPDX-License-Identifier: Apache-2.0
"""Containers, made without a container engine.

Each has namespaces for its network, processes and mounts. Its files are those of an image of
images.py. Without one it stands for the broker's image, with the files of packaging/broker/layout,
this machine's /usr, and the programs under test. The bridge between the containers is in a
namespace, too, where the clients run. This needs root.
"""
import contextlib
import itertools
import os
import pathlib
import shlex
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
PROGRAMS = {"reeve-broker": brokers.BIN, "reeved": harness.REEVE_BIN,
            "reeve": os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve")}


class Container:
    def __init__(self, network, name, variables, aliases, image):
        self.network, self.name, self.aliases, self.image = network, name, aliases, image
        self.variables = {key: str(value) for key, value in variables.items()}
        self.folder = network.folder / name
        self.root = self.folder / "root"
        self.process = self.space = self.address = None
        self.user = image.user if image else "1000:0"
        self.is_read_only = False
        self.mounts = {}
        if image:
            self.copy_image()
        else:
            self.imitate_image()
        self.put("/etc/nsswitch.conf", "hosts: files\n")
        self.mount("/etc/hosts", network.folder / "hosts")

    def copy_image(self):
        self.root.mkdir(parents=True)
        parts = [part for part in self.image.root.iterdir() if part.name != "usr"]
        subprocess.run(["cp", "-a", *parts, self.root], check=True)
        self.mount("/usr", self.image.root / "usr", "ro")
        for path in self.image.volumes:
            self.mount(path, self.root / path.lstrip("/"))

    def imitate_image(self):
        subprocess.run([LAYOUT, self.root], check=True)
        (self.root / "usr/local").rename(self.folder / "local")
        for folder in ("dev", "proc", "tmp"):
            (self.root / folder).mkdir()
        for link in ("bin", "lib", "lib64"):
            (self.root / link).symlink_to(f"usr/{link}")
        subprocess.run(["chown", "-hR", "1000", self.root], check=True)
        self.mount("/usr", "/usr", "ro")
        self.mount("/usr/local", self.folder / "local")
        for name, program in PROGRAMS.items():
            (self.folder / "local/bin" / name).touch()
            self.mount(f"/usr/local/bin/{name}", program, "ro")

    def mount(self, path, source=None, mode="rw"):
        """Mounts a file or folder from the next start on, and returns it. Without a source it is a
        new volume that belongs to the user."""
        if source is None:
            source = self.folder / f"volume{next(NUMBERS)}"
            source.mkdir()
            os.chown(source, *map(int, self.user.split(":")))
        if os.path.isdir(source):
            (self.root / path.lstrip("/")).mkdir(parents=True, exist_ok=True)
        else:
            self.put(path, "")
        self.mounts[path] = (source, mode)
        return source

    def put(self, path, content):
        """Creates a file inside, in one step."""
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        new = file.with_name("new")
        new.write_bytes(content.encode() if isinstance(content, str) else content)
        new.chmod(0o755)
        new.rename(file)

    def inside(self, command):
        preset = self.image.variables if self.image else {"PATH": "/usr/local/bin:/usr/bin"}
        variables = {"HOSTNAME": self.name, **preset, **self.variables}
        return ["chroot", f"--userspec={self.user}", str(self.root), "/usr/bin/env", "-iC",
                self.image.folder if self.image else "/var/lib/kafka",
                *(f"{key}={value}" for key, value in variables.items()), *command]

    def launch(self, command=None):
        """`command` replaces the entry point, too. Each start gets another address."""
        command = command or (self.image.entrypoint + self.image.command if self.image else RUN)
        self.space, self.address = self.network.attach()
        self.network.write_hosts()
        steps = [["hostname", self.name], ["mount", "--bind", "root", "root"],
                 *(["mount", "-o", f"bind,{mode}", str(source), f"root{path}"]
                   for path, (source, mode) in sorted(self.mounts.items())),
                 ["mount", "--rbind", "/dev", "root/dev"], ["mount", "-tproc", "proc", "root/proc"],
                 *([["mount", "-o", "remount,bind,ro", "root"]] if self.is_read_only else []),
                 ["exec", *self.inside(command)]]
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", self.space, "unshare", "--mount", "--uts", "--pid",
                 "--kill-child", "sh", "-ec", "\n".join(map(shlex.join, steps))],
                cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def first_process(self):
        pid = self.process.pid
        return int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text())

    def exec(self, command, stdin=""):
        """Runs a list of words, or a line for /bin/sh, in the running container."""
        words = ["/bin/sh", "-c", command] if isinstance(command, str) else command
        return subprocess.run(
            ["nsenter", "-t", str(self.first_process()), "-m", "-u", "-n", "-p",
             *self.inside(words)],
            input=stdin, text=True, capture_output=True, timeout=120, check=False)

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def wait_logged(self, text=READY):
        poll_until(lambda: text in self.log() or self.process.poll() is not None, 30, self.log)
        assert text in self.log(), self.log()
        return self

    def refuses(self, why):
        assert self.launch().wait_logged(why).process.wait(60) == 1
        self.network.detach(self.space)

    def stop(self, how=signal.SIGTERM):
        """Signals process 1, as `docker stop` does, and returns the exit code."""
        os.kill(self.first_process(), how)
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

    def add(self, name, variables=(), aliases=(), image=None):
        self.containers.append(Container(self, name, dict(variables), aliases, image))
        return self.containers[-1]

    def logs(self):
        return "".join(f"\n{c.name}:\n{c.log()[-4000:]}" for c in self.containers if c.process)

    def run(self, *command, stdin="", inside=None):
        """Runs a program of this machine beside the containers, or in the network of one."""
        done = subprocess.run(
            ["ip", "netns", "exec", inside.space if inside else self.bridge, "sh", "-c",
             'mount --bind hosts /etc/hosts && exec "$@"', "sh", *command],
            cwd=self.folder, input=stdin, text=True, capture_output=True, timeout=200, check=False)
        assert done.returncode == 0, done.stdout + done.stderr + self.logs()
        return done.stdout

    def kcat(self, *args, **options):
        return self.run("kcat", *args, **options)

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
