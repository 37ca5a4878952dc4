# SPDX-License-Identifier: Apache-2.0
"""Clients that repeat one operation at a steady rate, and note when each is acknowledged."""
import itertools
import os
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

import harness
import program
import servers

IDS = itertools.count(1)
STOP_S = 150  # a client that stops waits for what it has in flight


class Ack(NamedTuple):
    number: int
    sent: float
    time: float


class Client:
    """What it stores has the name `key(number)`."""
    column = ""
    may_lose: tuple[str, ...] = ()  # what it reports in `lost`

    def __init__(self, interval_s: float):
        self.id, self.interval_s = next(IDS), interval_s
        self.acks: list[Ack] = []
        self.errors: list[str] = []  # that its application has got
        self.lost: set[str] = set()  # "connection", "latch"
        self.stopping, self.ended = threading.Event(), threading.Event()

    def start(self) -> None:
        def run_to_end() -> None:
            try:
                self.run()
            finally:
                self.ended.set()

        threading.Thread(target=run_to_end, daemon=True).start()

    def run(self) -> None:
        raise NotImplementedError

    def stop(self) -> None:
        self.stopping.set()

    def join(self) -> None:
        if not self.ended.wait(STOP_S):
            raise servers.Failed(f"{self.column} does not stop")

    def numbers(self) -> Iterator[int]:
        return itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count())

    def key(self, number: int) -> str:
        return f"{self.id}-{number}"

    def note(self, number: int, sent: float) -> None:
        self.acks.append(Ack(number, sent, time.monotonic()))

    def is_served_since(self, moment: float) -> bool:
        return bool(self.acks) and self.acks[-1].sent > moment

    def longest_pause(self, begin: float, end: float) -> float:
        times = [begin, *(ack.time for ack in self.acks if begin < ack.time < end), end]
        return max(b - a for a, b in itertools.pairwise(times))


class Jvm:
    """The process of Steady.java."""

    def __init__(self) -> None:
        self.child = servers.spawn(
            [*harness.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp",
             program.java_class_path(), os.path.join(os.path.dirname(__file__), "Steady.java")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.clients: dict[int, Client] = {}
        threading.Thread(target=self.listen, daemon=True).start()

    def tell(self, *words: object) -> None:
        os.write(self.child.stdin.fileno(), " ".join(map(str, words)).encode() + b"\n")

    def listen(self) -> None:
        for line in self.child.stdout:
            who, what, *rest = line.split()
            client = self.clients[int(who)]
            if what == "end":
                client.ended.set()
            elif what == "error":
                client.errors += rest
            elif what == "lost":
                client.lost.update(rest)
            else:
                client.acks.append(Ack(int(what), int(rest[0]) / 1e9, int(rest[1]) / 1e9))


class Java(Client):
    column = "Java"

    def __init__(self, jvm: Jvm, kind: str, addresses: str, target: str, interval_s: float):
        super().__init__(interval_s)
        self.jvm, self.words = jvm, (kind, addresses, target, round(interval_s * 1000))

    def start(self) -> None:
        self.jvm.clients[self.id] = self
        self.jvm.tell(self.id, *self.words)

    def stop(self) -> None:
        self.jvm.tell(self.id)


def start_all(clients: list[Client]) -> None:
    """Returns when each one has its connections, and is served."""
    for client in clients:
        client.start()
    harness.poll_until(lambda: all(len(c.acks) >= 10 for c in clients), 30,
                       lambda: f"served: {[(c.column, len(c.acks), c.errors) for c in clients]}")


def stop_all(clients: list[Client]) -> None:
    for client in clients:
        client.stop()
    for client in clients:
        client.join()


def check_stored(clients: list[Client], stored: set[str]) -> int:
    """Fails if something acknowledged is lost, and returns how much has been acknowledged."""
    keys = {client.key(ack.number) for client in clients for ack in client.acks}
    if lost := keys - stored:
        raise servers.Failed(f"{len(lost)} acknowledged writes are lost, such as {min(lost)}")
    return len(keys)
