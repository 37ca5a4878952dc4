# SPDX-License-Identifier: Apache-2.0
"""The two brokers that bench/broker compares: reeve-broker and Apache Kafka. Each one has a reeved
of its own as its coordination service, and the same settings."""
import contextlib
import ctypes
import os
import resource
import shutil
import signal
import subprocess
import time
from collections.abc import Callable

import clients
import servers
from kafka_wire import Connection

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
RELEASE = "3.9.1"
# As Kafka's own start script has them. Only errors are logged.
JAVA = ["java", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
        "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
        "-Djava.awt.headless=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
        "-Dorg.slf4j.simpleLogger.log.state.change.logger=off"]
SETTINGS = {"broker.id": 0, "zookeeper.session.timeout.ms": 4000,
            "offsets.topic.replication.factor": 1, "group.initial.rebalance.delay.ms": 0}
PATIENCE_S = 300


def wait_until(condition: Callable[[], object], failure: str, every_s: float = 0.05) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise servers.Failed(failure)
        time.sleep(every_s)


class Door:
    """Finds out when a broker serves all partitions of a topic: it can name their last offsets."""

    def __init__(self, port: int, topic: str | None, partitions: int):
        self.port, self.opened = port, 0.0
        self.partitions = [(topic, p) for p in range(partitions)] if topic else []

    def knock(self) -> bool:
        with contextlib.suppress(OSError), Connection(self.port, 10) as c:
            if c.serves(self.partitions):
                self.opened = time.monotonic()
                return True
        time.sleep(0.005)
        return False


class Broker(servers.Server):
    """A broker. `topic` and `partitions` say what a start has to wait for."""

    def __init__(self, top: str, build: str):
        super().__init__(top)
        self.zookeeper = servers.Reeve(os.path.join(top, self.name + "-zookeeper"), build)
        self.topic: str | None = None
        self.partitions = 0
        self.class_path = ""  # of Kafka's own programs
        self.heap = "1G"  # of Kafka

    def door(self) -> Door:
        return Door(self.port, self.topic, self.partitions)

    def start(self, fresh: bool = True, settings: dict | None = None,
              limit_s: float = 180) -> float:
        if fresh:
            self.stop()
            self.topic = None
            self.zookeeper.start(settings={"4lw.commands.whitelist": "*"})
        return super().start(fresh, settings, limit_s)

    def end(self) -> None:
        self.stop()
        self.zookeeper.stop()

    def kill(self) -> None:
        """Ends the broker like a crash, and waits until its registration has expired: Kafka does
        not start before that."""
        self.stop(signal.SIGKILL)
        wait_until(lambda: not self.registrations(), f"{self.name} stays registered")

    def registrations(self) -> int:
        facts = clients.facts(self.zookeeper)
        return int(facts["zk_ephemerals_count"])

    def settings(self) -> dict:
        return {**SETTINGS, "listeners": f"PLAINTEXT://127.0.0.1:{self.port}",
                "log.dirs": self.logs, "zookeeper.connect": f"127.0.0.1:{self.zookeeper.port}"}

    @property
    def logs(self) -> str:
        return os.path.join(self.dir, "logs")

    def create(self, topic: str, partitions: int = 1) -> None:
        """Creates a topic and waits until all of its partitions are served."""
        with Connection(self.port) as c:  # a new broker may have no controller yet
            wait_until(lambda: c.create(topic, partitions), f"{self.name} does not create {topic}")
        self.topic, self.partitions = topic, partitions
        wait_until(self.door().knock, f"{self.name} does not serve {topic}", 0)


class ReeveBroker(Broker):
    name = "reeve-broker"

    def __init__(self, top: str, build: str):
        super().__init__(top, build)
        self.program = os.path.join(build, "reeve-broker")
        self.ended_s = 0.0  # the CPU time of its earlier processes

    def cpu(self) -> float:
        """Returns the CPU time of all its runs, and more exactly than /proc does."""
        if self.child is None:
            return self.ended_s
        clock = ctypes.c_int()
        if servers.LIBC.clock_getcpuclockid(self.pid, ctypes.byref(clock)):
            raise servers.Failed(f"{self.name} has ended: {self.last_words()}")
        return self.ended_s + time.clock_gettime(clock.value)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        super().stop(how)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        self.ended_s += after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def command(self, settings: dict) -> list[str]:
        args = [self.program]
        for key, value in {**self.settings(), **settings}.items():
            args += ["--set", f"{key}={value}"]
        return args


class Kafka(Broker):
    name = "Kafka"

    def __init__(self, top: str, build: str):
        super().__init__(top, build)
        if shutil.which("java") is None:
            self.missing = "Debian's package openjdk-17-jre-headless is not installed"
            return
        tools = os.path.join(TOP, "tools")
        done = subprocess.run(
            [os.path.join(tools, "apache-release"), "--pins",
             os.path.join(tools, "kafka-jars.txt"), RELEASE + "-server"],
            capture_output=True, text=True, check=False)
        self.class_path = done.stdout.strip()
        if done.returncode:
            self.missing = done.stderr.strip()

    def command(self, settings: dict) -> list[str]:
        config = os.path.join(self.dir, "server.properties")
        with open(config, "w", encoding="utf-8") as file:
            lines = {**self.settings(), **settings}.items()
            file.writelines(f"{key}={value}\n" for key, value in lines)
        return [*JAVA, "-Xms" + self.heap, "-Xmx" + self.heap, "-cp", self.class_path,
                "kafka.Kafka", config]
