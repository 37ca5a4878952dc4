# SPDX-License-Identifier: Apache-2.0
"""Bare clients, whose pauses are the cluster's own share. A probe retries at once, gives up a
silent connection after PATIENCE_S, and asks only a healthy server where to go."""
import contextlib
import time

import zk
from ensemble import Member
from kafka_wire import Connection, Partition, batch
from nodes import Node
from steady import Client

PATIENCE_S = 0.2
# Between tries a probe waits for this share of its pause so far, so that it is no load.
RETRY_SHARE = 0.02


class Probe(Client):
    column = "probe"

    def __init__(self, interval_s: float):
        super().__init__(interval_s)
        self.connections = contextlib.ExitStack()

    def attempt(self, number: int) -> bool:
        raise NotImplementedError

    def disconnect(self) -> None:
        self.connections.close()

    def run(self) -> None:
        for number in self.numbers():
            sent = time.monotonic()
            while not self.stopping.is_set():
                with contextlib.suppress(OSError, zk.Closed, zk.ServerError):
                    if self.attempt(number):
                        self.note(number, sent)
                        break
                self.disconnect()
                time.sleep(0.001 + RETRY_SHARE * (time.monotonic() - sent))
            time.sleep(self.interval_s)
        self.disconnect()


class BrokerProbe(Probe):
    def __init__(self, nodes: list[Node], healthy: Node, interval_s: float):
        super().__init__(interval_s)
        self.nodes, self.healthy = {node.id: node for node in nodes}, healthy
        self.patience_s = PATIENCE_S
        self.open: dict[int, Connection] = {}

    def to(self, node_id: int) -> Connection:
        if node_id not in self.nodes:
            raise ConnectionError("there is no leader")
        if node_id not in self.open:
            node = self.nodes[node_id]
            self.open[node_id] = self.connections.enter_context(
                Connection(node.port, self.patience_s, node.host))
        return self.open[node_id]

    def disconnect(self) -> None:
        self.open.clear()
        super().disconnect()


class Producer(BrokerProbe):
    """An operation ends when each of the partitions has acknowledged a record."""

    def __init__(self, nodes: list[Node], healthy: Node, partitions: list[Partition],
                 interval_s: float):
        super().__init__(nodes, healthy, interval_s)
        self.partitions, self.left = partitions, set(partitions)
        self.patience_s += len(partitions) / 1000
        self.leaders: dict[Partition, int] = {}

    def attempt(self, number: int) -> bool:
        if not self.open:
            self.leaders |= self.to(self.healthy.id).metadata(sorted({t for t, _ in self.left}))[1]
        record = batch([self.key(number).encode()])
        for leader in {self.leaders.get(p, -1) for p in self.left}:
            led = {p for p in self.left if self.leaders.get(p, -1) == leader}
            self.left -= led.difference(self.to(leader).produce(led, record))
        if self.left:
            return False
        self.left = set(self.partitions)
        return True


class Committer(BrokerProbe):
    def __init__(self, nodes: list[Node], healthy: Node, group: str, interval_s: float):
        super().__init__(nodes, healthy, interval_s)
        self.group, self.coordinator = group, -1

    def attempt(self, number: int) -> bool:
        if not self.open:
            self.coordinator = self.to(self.healthy.id).coordinator(self.group)
        partition = self.group.split(".")[0], 0
        return self.to(self.coordinator).commit_offset(self.group, partition, number)


class Creator(BrokerProbe):
    """An operation creates a topic on the healthy node, and ends when that one serves it."""

    def __init__(self, nodes: list[Node], healthy: Node, interval_s: float):
        super().__init__(nodes, healthy, interval_s)
        self.patience_s = 5 * PATIENCE_S  # Kafka needs that much to open a new log

    def attempt(self, number: int) -> bool:
        c, topic = self.to(self.healthy.id), f"new-{self.key(number)}"
        return c.create(topic, [[self.healthy.id]], {}) and c.serves([(topic, 0)])


class ZnodeCreator(Probe):
    """Begins at the server `first`. Each connection has a new session."""

    def __init__(self, first: Member, healthy: Member, interval_s: float):
        super().__init__(interval_s)
        self.server, self.healthy = first, healthy
        self.conn: zk.Conn | None = None

    def disconnect(self) -> None:
        self.conn, self.server = None, self.healthy if self.conn else self.server
        super().disconnect()

    def attempt(self, number: int) -> bool:
        if not self.conn:
            self.conn = zk.Conn(self.server.port, host=self.server.host, io_timeout_s=PATIENCE_S)
            self.connections.callback(self.conn.drop)
        path = "/" + self.key(number)
        return self.conn.err(zk.CREATE, zk.create_request(path)) in (zk.OK, zk.NODEEXISTS)
