# SPDX-License-Identifier: Apache-2.0
"""The measurement of a failover among three brokers, for bench/broker.

A failover begins when the session of the killed broker ends. That time is read from the transaction
log of the coordination service, because a watch would report it later than it was.
"""
import json
import os
import secrets
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import kafka
import servers
from kafka import wait_until
from kafka_sides import Brokers
from kafka_wire import Connection, Partition, State
from kazoo.client import KazooClient  # type: ignore[import-untyped,import-not-found]

IDS = [1, 2, 3]
STAND_INS = [101, 102, 103]
SETTINGS = {"zookeeper.session.timeout.ms": 6000, "auto.leader.rebalance.enable": "false",
            "log.retention.check.interval.ms": 300000}
TOPIC_PARTITIONS = 100
TOPICS_AT_ONCE = 300  # a transaction may have 1 MB
STORED_MAX = 10000  # partitions on the three brokers, each of which needs an open file for each
RETRY_S = 0.002


class Failover(NamedTuple):
    """Milliseconds since the end of the session, for the partitions that the dead broker led."""
    first_decision: float  # the controller has written a new leader for one of them
    longest_gap: float  # each of them has acknowledged a record with acks=all


def spread(ids: list[int], partitions: int) -> list[list[int]]:
    """Returns the replicas of each partition. Leaders and their successors are spread evenly."""
    return [[ids[(p + k * (1 + p // 3 % 2)) % 3] for k in range(3)] for p in range(partitions)]


class Cluster(Brokers):
    def __init__(self, name: str, brokers: Sequence[kafka.ZooKeeperBroker], settings: dict,
                 build: str):
        super().__init__(name, brokers, SETTINGS | settings)
        self.build = build
        self.zookeeper = brokers[0].zookeeper
        self.brokers = dict(zip(IDS, brokers, strict=True))
        self.zk = KazooClient(f"127.0.0.1:{self.zookeeper.port}", timeout=40)
        self.closed_port = socket.socket()
        self.stored: list[str] = []  # the topics that a failover is measured with
        self.partitions = 0  # of these, and of the topics on stand-ins

    def start(self) -> None:
        super().start()
        self.zk.start()

    def end(self) -> None:
        self.zk.stop()
        self.closed_port.close()
        super().end()

    def controller(self) -> int:
        wait_until(lambda: self.zk.exists("/controller"), f"{self.name} has no controller")
        return json.loads(self.zk.get("/controller")[0])["brokerid"]

    def connect(self, broker: int | None = None) -> Connection:
        """Connects to a broker, or else to the controller."""
        return Connection(self.brokers[broker or self.controller()].port)

    def revive(self) -> None:
        """Starts the brokers that do not run."""
        for broker in self.brokers.values():
            if broker.child is None:
                broker.start(fresh=False)
        self.wait_for_brokers(IDS)

    def wait_for_brokers(self, ids: list[int]) -> None:
        with self.connect() as c:
            wait_until(lambda: set(ids) <= set(c.metadata([])[0]), f"{self.name} lacks a broker")

    # -- topics

    def create_all(self, topics: list[str], replicas: list[list[int]]) -> None:
        """Writes the znodes in one transaction. Kafka's controller needs far longer if it hears of
        the topics one by one."""
        multi = self.zk.transaction()
        for topic in topics:
            node = {"version": 3, "partitions": dict(enumerate(replicas)),
                    "topic_id": secrets.token_urlsafe(16)}
            multi.create(f"/config/topics/{topic}", b'{"version":1,"config":{}}')
            multi.create(f"/brokers/topics/{topic}", json.dumps(node).encode())
        if any(isinstance(result, Exception) for result in multi.commit()):
            raise servers.Failed(f"{self.name}: cannot create {topics[0]}")
        with self.connect() as c:
            wait_until(lambda: len(c.metadata(topics)[1]) == len(topics) * len(replicas),
                       f"{self.name} does not create topics", 0.5)

    def grow(self, partitions: int) -> None:
        """Adds topics until there are so many partitions. Those above STORED_MAX are placed on
        stand-ins, so the controller has the state of a cluster that no single machine can hold."""
        for ids, total in ((IDS, min(partitions, STORED_MAX)), (STAND_INS, partitions)):
            if ids is STAND_INS and self.partitions == STORED_MAX < total:
                self.register_stand_ins()
            while self.partitions < total:
                size = min(TOPIC_PARTITIONS, total - self.partitions)
                firsts = range(self.partitions, total - size + 1, size)
                topics = [f"many{n}" for n in firsts[:TOPICS_AT_ONCE]]
                self.create_all(topics, spread(ids, size))
                self.partitions += len(topics) * size
                if ids is IDS:
                    self.stored += topics

    def register_stand_ins(self) -> None:
        """Registers brokers like the real ones, at a port that refuses connections."""
        self.closed_port.bind(("127.0.0.1", 0))
        port = self.closed_port.getsockname()[1]
        node = json.loads(self.zk.get(f"/brokers/ids/{IDS[0]}")[0])
        node.update(port=port, endpoints=[f"PLAINTEXT://127.0.0.1:{port}"])
        for i in STAND_INS:
            self.zk.create(f"/brokers/ids/{i}", json.dumps(node).encode(), ephemeral=True)
        self.wait_for_brokers(STAND_INS)

    def write_to(self, broker: int, partitions: list[Partition]) -> float:
        """Returns the time by which each partition has acknowledged a record. It retries with a
        single partition, because refusing thousands again and again would slow the broker down."""
        with self.connect(broker) as c:
            while partitions := c.produce(partitions):
                wait_until(lambda: c.serves(partitions[-1:]),
                           f"{self.name} does not serve {partitions[-1]}", RETRY_S)
        return time.time()

    def settle(self) -> dict[Partition, State]:
        """Waits until each partition has all replicas in sync, its preferred leader, and a record
        of that leader."""
        def is_settled() -> bool:
            with self.connect() as c:
                states.update(c.metadata(self.stored)[1])
                if sum(len(s.in_sync) == len(IDS) for s in states.values()) < wanted:
                    return False
                if moved := [p for p, s in states.items() if s.leader != s.replicas[0]]:
                    c.elect_preferred(moved)
                return not moved

        states: dict[Partition, State] = {}
        wanted = min(self.partitions, STORED_MAX)
        wait_until(is_settled, f"{self.name} does not bring its replicas in sync", 0.5)
        for i in IDS:
            self.write_to(i, [p for p, s in states.items() if s.leader == i])
        return states

    # -- failover

    def fail_over(self, partitions: int, of_controller: bool) -> Failover:
        """Kills the controller, or another broker, in a cluster with so many partitions."""
        self.revive()
        self.grow(partitions)
        states = self.settle()
        controller = self.controller()
        victim = next(i for i in IDS if (i == controller) == of_controller)
        heirs = {i: [p for p, s in states.items() if s.replicas[:2] == (victim, i)]
                 for i in IDS if i != victim}
        gone = threading.Event()
        before = self.zk.exists("/brokers/ids")
        self.zk.exists(f"/brokers/ids/{victim}", lambda _: gone.set())
        self.brokers[victim].stop(signal.SIGKILL)
        if not gone.wait(60):
            raise servers.Failed(f"{self.name}: the session of broker {victim} does not end")
        with ThreadPoolExecutor() as pool:
            served = max(pool.map(self.write_to, heirs, heirs.values()))
        after = self.zk.exists("/brokers/ids")
        if after.cversion != before.cversion + 1:
            raise servers.Failed(f"{self.name}: another broker has lost its session, too")
        stats = [self.zk.exists_async(f"/brokers/topics/{topic}/partitions/{index}/state")
                 for led in heirs.values() for topic, index in led]
        begin_ms = self.time_of(after.pzxid)
        return Failover(min(s.get().mtime for s in stats) - begin_ms, served * 1000 - begin_ms)

    def time_of(self, zxid: int) -> int:
        """Returns the time of a transaction of the coordination service, in milliseconds."""
        out = subprocess.check_output(
            [os.path.join(self.build, "reeve"), "log", "--json", "--from", hex(zxid), "--to",
             hex(zxid), os.path.join(self.zookeeper.dir, "data", "version-2")])
        return json.loads(out)["time_ms"]
