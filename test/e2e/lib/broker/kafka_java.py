# SPDX-License-Identifier: Apache-2.0
"""Kafka's own Java clients and command line tools, run against a broker."""
import functools
import os
import re
import signal
import subprocess

import harness
import kwire
from harness import free_port, poll_until
from kafka_env import LAUNCHER, pinned_jars

RELEASE = "3.9.1"
RELEASE_3 = RELEASE + "-server"  # with the jars of the server
RELEASE_4 = "4.4.0"  # as a release of the functions below, it has the server, too
RELEASES_BETWEEN = ("4.0.2", "4.1.2", "4.2.2", "4.3.2")  # only their servers
CLUSTER_ID = "SurWGDQZREKoD2cnhL6DJQ"
HERE = os.path.dirname(os.path.abspath(__file__))
JAVA = ["java", *harness.JVM, "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
# For the JVMs that run as long as a test. They end with it.
BACKGROUND_JAVA = [*LAUNCHER, *JAVA, "-XX:-PrintWarnings", "-Xms128m"]


@functools.cache
def class_path(release=RELEASE):
    """The jars, fetched by Maven the first time, and the compiled programs of this folder."""
    pins = os.path.join(HERE, "jars.txt")
    if release.startswith((RELEASE, RELEASE_4)):
        pins = os.path.join(harness.REPO, "tools",
                            "kafka-4-jars.txt" if release == RELEASE_4 else "kafka-jars.txt")
    jars = [pinned_jars(pins, release)]
    if release in RELEASES_BETWEEN:
        jars += [jar for jar in class_path(RELEASE_4).split(":") if RELEASE_4 + ".jar" not in jar]
    return ":".join(jars)


@functools.cache
def classes(folder):
    sources = [os.path.join(HERE, "java", f) for f in os.listdir(os.path.join(HERE, "java"))]
    subprocess.run([*harness.JAVAC, "-cp", class_path(), "-d", folder, *sources], check=True,
                   timeout=120)
    return folder


def java(main, *args, folder=None, timeout=200, release=RELEASE, options=()):
    """Runs a main class and returns what it prints to stdout."""
    path = class_path(release) + (":" + classes(folder) if folder else "")
    done = subprocess.run([*JAVA, *options, "-cp", path, main, *map(str, args)], text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout,
                          check=False)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-4000:]
    return done.stdout


def tool(broker, name, *args, release=RELEASE):
    """One of Kafka's command line tools, by the class that its script starts. Some need the jars
    of the server, release=RELEASE_3."""
    patience = ["--timeout", 60000] if "ConsumerGroup" in name else []
    return java("org.apache.kafka.tools." + name, "--bootstrap-server", broker.address, *args,
                *patience, release=release)


class Kafka:
    """Kafka's own server."""

    release = RELEASE_3

    def __init__(self, folder, logs, zookeeper, more):
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.out = folder / "kafka.log"
        settings = {"listeners": f"PLAINTEXT://{self.address}", "log.dirs": logs,
                    "zookeeper.connect": zookeeper, "controlled.shutdown.enable": "false",
                    "zookeeper.session.timeout.ms": "4000",
                    "offsets.topic.replication.factor": "1", **more}
        self.conf = folder / "server.properties"
        self.conf.write_text("".join(f"{k}={v}\n" for k, v in settings.items()))
        self.process = None
        self.log_level = "info"

    def log(self, last=6000):
        """Returns the end of the log. last=0: the whole."""
        return self.out.read_text(errors="replace")[-last:]

    def ask(self, name, version, /, **values):
        return kwire.ask(self.port, name, version, **values)

    def start(self):
        archive = harness.archive_of("kafka", class_path(self.release), self.out.parent)
        argv = [*JAVA, *archive.options,
                f"-Dorg.slf4j.simpleLogger.defaultLogLevel={self.log_level}",
                "-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaServer=info",
                *os.environ.get("KAFKA_OPTS", "").split(), "-cp",
                class_path(self.release), "kafka.Kafka", str(self.conf)]
        with open(self.out, "wb") as out:
            self.process = subprocess.Popen(argv, stdout=out, stderr=out)
        poll_until(lambda: re.search(r"\[KafkaServer id=\d+\] started", self.log(0)) or
                   self.process.poll(), 120, self.log, every_s=0.2)
        assert self.process.poll() is None, self.log()
        archive.on_started()
        return self

    def end(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        self.process.wait(200)

    def kill(self):
        if self.process:
            self.end(signal.SIGKILL)


class Kafka4(Kafka):
    """Kafka's own server of RELEASE_4: one node, which is a broker and the only controller."""

    def __init__(self, folder, more):
        super().__init__(folder, folder / "logs", "", {})
        controller = f"127.0.0.1:{free_port()}"
        settings = {"process.roles": "broker,controller", "node.id": 1, "log.dirs": folder / "logs",
                    "listeners": f"PLAINTEXT://{self.address},CONTROLLER://{controller}",
                    "controller.listener.names": "CONTROLLER",
                    "controller.quorum.voters": f"{more.get('node.id', 1)}@{controller}", **more}
        self.conf.write_text("".join(f"{k}={v}\n" for k, v in settings.items()))
        self.log_level = "warn"
        self.login_address = None

    @classmethod
    def alone(cls, folder):
        """A whole cluster, with an authorizer and a second listener for logins."""
        plain, login, controller = (f"127.0.0.1:{free_port()}" for _ in range(3))
        topics = ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"]
        kafka = cls(folder, {
            "listeners": f"PLAINTEXT://{plain},SASL_PLAINTEXT://{login},CONTROLLER://{controller}",
            "controller.quorum.voters": f"1@{controller}",
            "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
            **{f"listener.name.sasl_plaintext.scram-sha-{bits}.sasl.jaas.config":
               "org.apache.kafka.common.security.scram.ScramLoginModule required;"
               for bits in (256, 512)},
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS", "group.initial.rebalance.delay.ms": 0,
            **{f"{topic}.num.partitions": 3 for topic in topics},
            **{f"{topic}.replication.factor": 1 for topic in topics},
            "transaction.state.log.min.isr": 1, "share.coordinator.state.topic.min.isr": 1})
        kafka.address, kafka.port, kafka.login_address = plain, int(plain.split(":")[1]), login
        return kafka

    def start(self):
        java("kafka.tools.StorageTool", "format", "--ignore-formatted", "-c", self.conf,
             "-t", CLUSTER_ID, release=RELEASE_4)
        archive = harness.archive_of("kafka", class_path(RELEASE_4), self.out.parent)
        argv = [*JAVA, "-Xmx512m", *archive.options,
                f"-Dorg.slf4j.simpleLogger.defaultLogLevel={self.log_level}",
                "-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info",
                *os.environ.get("KAFKA_OPTS", "").split(), "-cp", class_path(RELEASE_4),
                "kafka.Kafka", str(self.conf)]
        with open(self.out, "wb") as out:
            self.process = subprocess.Popen(argv, stdout=out, stderr=out)
        poll_until(lambda: "Kafka Server started" in self.log(0) or self.process.poll(), 200,
                   self.log, every_s=0.2)
        assert self.process.poll() is None, self.log()
        archive.on_started()
        return self
