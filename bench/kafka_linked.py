# SPDX-License-Identifier: Apache-2.0
"""The rows of bench/broker about a link between two clusters, beside MirrorMaker 2."""
import contextlib
import os
import pathlib
import signal
import struct
import subprocess
import time
from collections.abc import Mapping
from typing import cast

import kafka
import servers
from kafka import wait_until
from kafka_load import Turn, touch_memory
from kafka_rows import BULK, THROUGHPUT, Better, Figure, Row
from kafka_sides import Brokers
from kafka_store import LIBRARY, Relay, output_of
from kafka_wire import (
    DELETE_RECORDS,
    LIST_OFFSETS,
    TIMEOUT_MS,
    Connection,
    by_topic,
    int32,
)

BACKLOG_MB, FAR_S = 2000, 0.1
LOAD = BULK._replace(partitions=8, connections=8, role="bulk")


class Distance(Relay):
    """Delays each request of Kafka's protocol, which has one in flight on a connection."""

    def is_request(self, data: bytes) -> bool:
        return data.startswith(int32(len(data) - 4))


def records_of(node: kafka.Node, topic: str, partitions: int) -> int:
    """The sum of the ends of a topic's partitions, or -1 if one is not served."""
    body = int32(-1) + by_topic([(topic, p) for p in range(partitions)], struct.pack(">q", -1))
    with Connection(node.port) as c:
        answer = c.ask(LIST_OFFSETS, 1, body)
    answer.take(">i")
    answer.text()
    ends = [answer.take(">ihqq") for _ in answer.items()]
    return -1 if any(end[1] for end in ends) else sum(end[3] for end in ends)


def delete_records(node: kafka.Node, topic: str, partitions: int) -> None:
    """Deletes all that a topic has."""
    body = by_topic([(topic, p) for p in range(partitions)], struct.pack(">q", -1))
    with Connection(node.port) as c:
        answer = c.ask(DELETE_RECORDS, 0, body + int32(TIMEOUT_MS))
    answer.take(">ii")
    answer.text()
    if errors := {answer.take(">iqh")[2] for _ in answer.items()} - {0}:
        raise servers.Failed(f"the records of {topic} are not deleted: error {min(errors)}")


class Pair(Brokers):
    """It is the source, and has the target and what copies to it. A row starts them."""

    def __init__(self, name: str, source: kafka.ReeveBroker, target: kafka.ReeveBroker,
                 settings: Mapping[str, object]):
        super().__init__(name, [source], settings)
        self.source, self.target = source, Brokers(name, [target], settings)
        self.stack = contextlib.ExitStack()
        self.far_port = 0

    def start(self, retention_check_ms: int = 1000) -> None:
        for node in self.source, self.target.nodes[0]:
            node.more_settings["log.retention.check.interval.ms"] = retention_check_ms
        far, near = kafka.reserve_port(), self.source.listeners()
        self.far_port = self.stack.enter_context(contextlib.closing(Distance(far, FAR_S))).port
        self.source.more_settings.update({
            "listeners": f"{near},FAR://127.0.0.1:{far}",
            "advertised.listeners": f"{near},FAR://127.0.0.1:{self.far_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT"})
        super().start()
        self.target.start()

    def end(self) -> None:
        self.stack.close()
        self.target.end()
        super().end()

    def delete_topics(self) -> None:
        self.end()

    def pids(self) -> list[int]:
        return super().pids() + self.target.pids()

    def free_disk(self, topic: str, partitions: int) -> None:
        delete_records(self.source, topic, partitions)

    def connect(self) -> None:
        raise NotImplementedError

    def pause(self) -> None:
        raise NotImplementedError

    def resume(self) -> None:
        raise NotImplementedError


class Link(Pair):
    def shell(self, *args: str) -> None:
        done = subprocess.run(
            [os.path.join(os.path.dirname(self.source.program), "reeve"), "kafka", "-b",
             f"127.0.0.1:{self.target.nodes[0].port}", "link", args[0], "bench", *args[1:]],
            capture_output=True, text=True, check=False)
        if done.returncode:
            raise servers.Failed(done.stderr.strip())

    def connect(self) -> None:
        self.shell("create", "--from", f"127.0.0.1:{self.source.port}", "--topics", ".*")

    def pause(self) -> None:
        self.shell("pause")

    def resume(self) -> None:
        self.shell("resume")


def connect_class_path(folder: str) -> str:
    """The connectors are those of Kafka 4.3, and need two classes that 4.4 has moved."""
    pins = os.path.join(LIBRARY, "broker", "jars.txt")
    path = f"{kafka.class_path()}:{output_of('apache-release', '--pins', pins, 'connect')}"
    sources = pathlib.Path(LIBRARY, "broker", "java_connect").glob("*.java")
    subprocess.run(["javac", "-proc:none", "-cp", path, "-d", folder, *sources], check=True)
    return f"{path}:{folder}"


class MirrorMaker(Pair):
    """It stands still while the backlog is written, so that its JVM stays warm."""
    child: subprocess.Popen | None = None

    def connect(self) -> None:
        replicated = ["config.storage", "offset.storage", "status.storage", "checkpoints.topic",
                      "heartbeats.topic", "offset-syncs.topic"]
        config = kafka.write_properties(self.source.dir, {
            **{f"{topic}.replication.factor": 1 for topic in replicated}, "replication.factor": 1,
            "clusters": "a,b", "a.bootstrap.servers": f"127.0.0.1:{self.source.port}",
            "b.bootstrap.servers": f"127.0.0.1:{self.target.nodes[0].port}",
            "a->b.enabled": "true", "tasks.max": os.cpu_count(),
            "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
            "a.plugin.discovery": "service_load", "b.plugin.discovery": "service_load",
            "b.session.timeout.ms": 60000, "b.producer.batch.size": 512 << 10})
        self.child = child = servers.spawn(
            [*kafka.JAVA, "-Xmx2G", "-cp", connect_class_path(self.source.dir),
             "org.apache.kafka.connect.mirror.MirrorMaker", config], stdout=subprocess.DEVNULL)
        self.stack.callback(child.wait)
        self.stack.callback(child.kill)

    def pids(self) -> list[int]:
        runs = self.child and self.child.poll() is None
        return super().pids() + ([self.child.pid] if self.child and runs else [])

    def free_disk(self, topic: str, partitions: int) -> None:
        """Unlike a link, MirrorMaker does not follow the start of a partition."""
        super().free_disk(topic, partitions)
        delete_records(self.target.nodes[0], topic, partitions)

    def pause(self) -> None:
        cast(subprocess.Popen, self.child).send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        cast(subprocess.Popen, self.child).send_signal(signal.SIGCONT)


def wait_for_copy(side: Pair, topic: str, partitions: int) -> None:
    wanted = records_of(side.source, topic, partitions)
    wait_until(lambda: records_of(side.target.nodes[0], topic, partitions) >= wanted,
               f"{side.name} does not copy {topic}", 0.01)


def connected(turn: Turn) -> Pair:
    side = cast(Pair, turn.side)
    if not side.is_running():
        side.start()
        topic = turn.fill(LOAD, 1)
        side.connect()
        wait_for_copy(side, topic, LOAD.partitions)
    return side


def catch_up(turn: Turn) -> list[float]:
    """The CPU time is that of both brokers and of MirrorMaker."""
    side = connected(turn)
    side.pause()
    megabytes = turn.finish(turn.spawn("produce", LOAD, 0, turn.scaled(BACKLOG_MB))).megabytes
    os.sync()
    touch_memory(round(megabytes) + 1)
    begin, cpu_s = time.monotonic(), side.cpu_s()
    side.resume()
    wait_for_copy(side, turn.topic(LOAD), LOAD.partitions)
    figures = [megabytes / (time.monotonic() - begin), (side.cpu_s() - cpu_s) * 1e6 / megabytes]
    side.free_disk(turn.topic(LOAD), LOAD.partitions)
    return figures


def from_afar(turn: Turn) -> list[float]:
    side = cast(Link, connected(turn))
    rates = []
    try:
        for port in side.far_port, side.source.port:
            side.shell("alter", "--from", f"127.0.0.1:{port}")
            rates.append(catch_up(turn)[0])
    finally:
        side.end()  # a turn leaves 8 GB on the disk
    return [*rates, rates[0] / rates[1]]


def idle(turn: Turn) -> list[float]:
    """The figures are the target's. The source shows what the partitions need anyway."""
    side = cast(Link, turn.side)
    side.start(retention_check_ms=300000)  # the default
    try:
        empty = side.resident()
        topics = [side.topic(f"idle{i}-", 100, {}) for i in range(turn.scaled(100))]
        before, plain = side.target.resident(), side.resident() - empty
        side.connect()
        for topic in topics:
            wait_for_copy(side, topic, 100)
        time.sleep(70 * turn.size.seconds)  # new logs are synced within 30 s
        begin, cpu_s = time.monotonic(), side.target.cpu_s()
        time.sleep(40 * turn.size.seconds)
        return [100 * (side.target.cpu_s() - cpu_s) / (time.monotonic() - begin),
                (side.target.resident() - before) / 1e6, plain / 1e6]
    finally:
        side.end()


COMPARED = [Row("link-catch-up", "catching up", catch_up, [THROUGHPUT, Figure("µs CPU per MB")])]
ALONE = [
    Row("link-far", "catching up with 100 ms between the clusters", from_afar,
        [THROUGHPUT, Figure("MB a second without the delay", Better.NEITHER),
         Figure("with / without", Better.MORE)]),
    Row("link-idle", "10,000 idle mirrored partitions", idle,
        [Figure("% of a core"), Figure("MB more"),
         Figure("MB more for ordinary partitions", Better.NEITHER)])]
