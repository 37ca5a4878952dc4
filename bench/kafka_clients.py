# SPDX-License-Identifier: Apache-2.0
"""The loads with real clients: clients/KafkaLoad.java and clients/rdkafka_load.c.

Each reads commands, and answers each with a line of numbers. Any error ends it.

    start SHAPE   sends RECORDS at the full rate, answers when they have arrived, and goes on
                  at RATE, or without a limit if that is 0
    take          answers with the seconds since the last take, the records that the consumers got
                  in them, and p50 and p99 of their latency in ms. Overdue records become due anew.
    drain SHAPE   reads the RECORDS of another topic with a new consumer, and answers with seconds
    stop          answers with the number of records when all have arrived

SHAPE is HOSTS TOPIC PARTITIONS KEYS PRODUCERS GROUPS RATE RECORDS. Each group has one consumer.
Without groups, one consumer is assigned all partitions.

A value has the record's number and the time at which it was due. Keys and producers take turns. A
consumer checks that it gets each record once, and those of a producer and partition in order. A key
is used again only when all consumers have its last record. That bounds their lag, so neither
retention nor compaction removes an unread record."""
import functools
import os
import select
import subprocess

import clients
import kafka
import servers

RECORD_BYTES = 1000


class Client:
    """The process of a load, which starts at its first command."""
    name = title = ""

    def __init__(self) -> None:
        self.child: subprocess.Popen | None = None
        self.folder = ""  # for its files

    def command(self) -> list[str]:
        raise NotImplementedError

    def jvms(self) -> list[int]:
        return []

    def cpu_s(self) -> float:
        return kafka.cpu_s(self.child.pid) if self.child else 0

    def ask(self, *words: object) -> list[float]:
        path = os.path.join(self.folder, self.name + ".txt")
        if not self.child:
            with open(path, "wb") as log:
                self.child = servers.spawn(self.command(), stdin=subprocess.PIPE,
                                           stdout=subprocess.PIPE, stderr=log, bufsize=0)
        assert self.child
        commands, answers = self.child.stdin, self.child.stdout
        assert commands and answers
        if self.child.poll() is None:
            commands.write(" ".join(map(str, words)).encode() + b"\n")
        if select.select([answers], [], [], kafka.PATIENCE_S)[0] and (line := answers.readline()):
            return [float(word) for word in line.split()]
        with open(path, encoding="utf-8", errors="replace") as errors:
            why = " | ".join(errors.read().splitlines()[-3:]) or "it does not answer"
        raise servers.Failed(f"the load with {self.title} has failed: {why}")

    def stop(self) -> int:
        return int(self.ask("stop")[0])

    def end(self) -> None:
        if self.child:
            self.child.kill()
            self.child.communicate()
            servers.children.remove(self.child)
            self.child = None


class Java(Client):
    name, title = "java", "Java"

    def command(self) -> list[str]:
        return ["java", "-Xms1G", "-Xmx2G", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
                kafka.class_path(), os.path.join(clients.HERE, "clients", "KafkaLoad.java")]

    def jvms(self) -> list[int]:
        return [self.child.pid] if self.child else []


class Librdkafka(Client):
    name = title = "librdkafka"

    @functools.cached_property
    def program(self) -> str:
        return clients.compile_load("rdkafka_load", self.folder, "", ["-lrdkafka"])

    def command(self) -> list[str]:
        return [self.program]

    def stop(self) -> int:
        records = super().stop()
        self.end()
        return records


ALL = [Java(), Librdkafka()]
