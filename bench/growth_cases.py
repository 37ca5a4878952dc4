# SPDX-License-Identifier: Apache-2.0
"""What the growth search measures. A case fills a broker with `size` things of one kind. Each of
its operations measures some work in a `with self.cost(count)` block, and leaves about as many
things as it has found, so that it can be repeated."""
import contextlib
import glob
import os
import random
import time
from collections.abc import Callable, Iterator
from typing import ClassVar, NamedTuple, TypeVar

import kafka
from growth_client import API_VERSIONS, FETCH, Acl, Client, Transactor, fetch_request
from kafka_wire import TRANSACTIONAL, Partition, batch

CALLS = 100  # of a cheap operation in one try
FEW_CALLS = 10  # of one that waits for the disk
PLAIN = [("plain", 0)]
SETTINGS = {"zookeeper.session.timeout.ms": 30000, "log.cleaner.enable": "false",
            "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}

Method = TypeVar("Method", bound=Callable[..., None])


class Operation(NamedTuple):
    title: str
    bulk: bool  # it works on all things, so one try is long enough to be steady


OPERATIONS: dict[Callable[..., None], Operation] = {}


def operation(title: str, bulk: bool = False) -> Callable[[Method], Method]:
    def register(method: Method) -> Method:
        OPERATIONS[method] = Operation(title, bulk)
        return method
    return register


def empty_caches() -> None:
    """Fills the processor's caches with other data. An operation of a microsecond is mostly reads
    of memory, and only the smaller broker would find all of it there."""
    bytes(bytearray(b"x") * (64 << 20))


class Case:
    name: ClassVar[str]
    usual: ClassVar[int]
    settings: ClassVar[dict[str, object]] = {}

    def __init__(self, broker: kafka.ReeveBroker, size: int, seed: int):
        self.broker, self.size, self.random = broker, size, random.Random(seed)
        self.seconds = 0.0  # of CPU time for one operation, in the last measurement
        self.record = batch([b"key"])
        self.resources = contextlib.ExitStack()
        broker.start(settings=SETTINGS | self.settings)
        broker.create("plain")
        self.client = self.connect()
        self.fill()

    def fill(self) -> None:
        raise NotImplementedError

    def connect(self) -> Client:
        return self.resources.enter_context(Client(self.broker.port))

    def new_name(self) -> str:
        return f"n{self.random.getrandbits(64):016x}"

    @contextlib.contextmanager
    def cost(self, count: int) -> Iterator[None]:
        before = self.broker.cpu()
        yield
        self.seconds = (self.broker.cpu() - before) / count

    def repeat(self, call: Callable[[], object], count: int = CALLS) -> None:
        with self.cost(count):
            for _ in range(count):
                call()

    def restart(self, is_loaded: Callable[[], object] = lambda: None) -> None:
        """Measures a clean stop and the next start, for each thing."""
        self.resources.close()
        with self.cost(self.size):
            self.broker.stop()
            self.broker.start(fresh=False, settings=SETTINGS | self.settings)
            self.client = self.connect()
            is_loaded()

    def transact(self, transactor: Transactor, sequence: int) -> int:
        """Begins a transaction with one record, and returns its offset."""
        self.client.begin(transactor, "plain")
        records = batch([b"key"], (transactor.id, transactor.epoch, sequence), TRANSACTIONAL)
        return self.client.append(PLAIN, records, transactor)


class Producers(Case):
    """One partition knows the producer ids, and has an open transaction."""
    name, usual = "producer-ids", 10000

    def fill(self) -> None:
        for _ in range(self.size):
            self.append_as_new()
        self.client.find_coordinator(of_transactions=True)
        self.transact(self.client.init_transactor("open"), 0)

    def append_as_new(self) -> None:
        self.client.append(PLAIN, batch([b"key"], (self.random.getrandbits(62), 0, 0)))

    @operation("Produce")
    def produce(self) -> None:
        self.repeat(lambda: self.client.append(PLAIN, self.record))

    @operation("Produce with a new producer id")
    def produce_as_new(self) -> None:
        self.repeat(self.append_as_new)

    @operation("Fetch")
    def fetch(self) -> None:
        self.repeat(lambda: self.client.fetch("plain", self.random.randrange(self.size)))

    @operation("stop and start, for each id", bulk=True)
    def stop_and_start(self) -> None:
        self.restart()


class Aborts(Case):
    """One segment has the aborted transactions."""
    name, usual = "aborted-transactions", 5000

    def fill(self) -> None:
        self.client.find_coordinator(of_transactions=True)
        self.transactor, self.sequence = self.client.init_transactor("aborts"), 0
        for _ in range(self.size):
            self.abort_one()

    def abort_one(self) -> None:
        self.last = self.transact(self.transactor, self.sequence)
        self.sequence += 1
        self.client.end(self.transactor, commit=False)

    @operation("Fetch of the last record")
    def fetch_last(self) -> None:
        self.repeat(lambda: self.client.fetch("plain", self.last))

    @operation("Fetch of any record")
    def fetch_any(self) -> None:
        self.repeat(lambda: self.client.fetch("plain", self.random.randrange(self.last)))

    @operation("one more aborted transaction")
    def abort(self) -> None:
        self.repeat(self.abort_one, CALLS // 4)


class Segments(Case):
    """Each batch of one partition has a segment of its own, and a later time than the last."""
    name, usual = "segments", 300
    settings: ClassVar[dict[str, object]] = {"log.retention.check.interval.ms": 200}

    def fill(self) -> None:
        self.client.configure("plain", "segment.bytes", 100)
        self.time_ms = int(time.time() * 1000) - 3600000
        self.add(self.size)

    def add(self, count: int) -> None:
        for _ in range(count):
            self.time_ms += 1
            self.last = self.client.append(PLAIN, batch([b"key"], time_ms=self.time_ms))

    def age(self) -> int:
        return self.random.randrange(self.size)

    @operation("Fetch of any record")
    def fetch(self) -> None:
        self.repeat(lambda: self.client.fetch("plain", self.last - self.age()))

    @operation("ListOffsets by time")
    def find(self) -> None:
        self.repeat(lambda: self.client.offset_at("plain", self.time_ms - self.age()))

    @operation("Produce into a new segment")
    def roll(self) -> None:
        self.repeat(lambda: self.add(1), FEW_CALLS)

    @operation("Produce with a sync")
    def flush(self) -> None:
        self.client.configure("plain", "segment.bytes", 1 << 30)
        self.client.configure("plain", "flush.messages", 1)
        self.repeat(lambda: self.client.append(PLAIN, self.record), FEW_CALLS)
        self.client.configure("plain", "flush.messages", (1 << 63) - 1)
        self.client.configure("plain", "segment.bytes", 100)

    @operation("stop and start, for each segment", bulk=True)
    def stop_and_start(self) -> None:
        self.restart()

    @operation("removal of all, for each segment", bulk=True)
    def remove(self) -> None:
        folder = os.path.join(self.broker.logs, "plain-0")
        self.add(self.size - len(glob.glob("*.log", root_dir=folder)))
        with self.cost(len(glob.glob("*.log", root_dir=folder))):
            self.client.delete_records(PLAIN, self.last)
            kafka.wait_until(lambda: len(glob.glob("*.log", root_dir=folder)) == 1, "no removal")


class Keys(Case):
    """One partition has the keys, each of them once."""
    name, usual = "keys", 500000
    settings: ClassVar[dict[str, object]] = {"log.cleaner.enable": "true",
                                             "log.cleaner.backoff.ms": 50}

    def fill(self) -> None:
        keys, step = self.random.sample(range(1 << 32), self.size), 1000
        self.batches = [batch([key.to_bytes(4, "big") for key in keys[i:i + step]])
                        for i in range(0, self.size, step)]

    def is_compacted(self, topic: str) -> bool:
        path = os.path.join(self.broker.logs, "cleaner-offset-checkpoint")
        with contextlib.suppress(FileNotFoundError), open(path, encoding="ascii") as file:
            # A checksum of blanks follows the last number.
            return f"{topic} 0 {self.size}" in map(str.rstrip, file)
        return False

    @operation("compaction, for each key", bulk=True)
    def compact(self) -> None:
        topic = self.new_name()
        self.client.create_topics([topic], 1, {"segment.bytes": 1 << 20,
                                               "min.cleanable.dirty.ratio": 0})
        for records in self.batches:
            self.client.append([(topic, 0)], records)
        self.client.configure(topic, "segment.bytes", 100)  # the next batch ends the segment
        self.client.append([(topic, 0)], self.record)
        self.client.configure(topic, "segment.bytes", 1 << 30)
        with self.cost(self.size):
            self.client.configure(topic, "cleanup.policy", "compact")
            kafka.wait_until(lambda: self.is_compacted(topic), "the compaction does not end")
        self.client.delete_topics([topic])


class Partitions(Case):
    """One topic has the partitions, each with a record."""
    name, usual = "partitions", 1000

    def fill(self) -> None:
        self.topics = self.new_topics()
        count = self.size // len(self.topics)
        self.client.create_topics(self.topics, count)
        self.partitions = [(topic, i) for topic in self.topics for i in range(count)]
        self.end = self.client.append(self.partitions, self.record) + 1

    def new_topics(self) -> list[str]:
        return [self.new_name()]

    def any(self) -> Partition:
        return self.random.choice(self.partitions)

    @operation("Produce")
    def produce(self) -> None:
        self.repeat(lambda: self.client.append([self.any()], self.record))

    @operation("DeleteRecords in all, for each", bulk=True)
    def delete_records(self) -> None:
        self.client.append(self.partitions, self.record)
        empty_caches()
        with self.cost(self.size):
            self.client.delete_records(self.partitions, self.end)
        self.end += 1

    @operation("stop and start, for each", bulk=True)
    def stop_and_start(self) -> None:
        self.client.append(self.partitions, self.record)
        self.restart(lambda: kafka.wait_until(lambda: self.client.serves(self.partitions),
                                              "the partitions are not served", 0.2))

    # This follows the restart, after which the checkpoint files name all partitions.
    @operation("one more topic, and its deletion")
    def add_topic(self) -> None:
        def create_and_delete() -> None:
            topic = self.new_name()
            self.client.create_topics([topic])
            self.client.delete_topics([topic])
        self.repeat(create_and_delete, FEW_CALLS)

    @operation("deletion and creation of all, for each", bulk=True)
    def replace(self) -> None:
        with self.cost(self.size):
            self.client.delete_topics(self.topics)
            self.fill()


class Topics(Partitions):
    """Each topic has one partition with a record."""
    name = "topics"

    def new_topics(self) -> list[str]:
        return [self.new_name() for _ in range(self.size)]

    @operation("Metadata of one topic")
    def metadata(self) -> None:
        self.repeat(lambda: self.client.metadata([self.any()[0]]))

    @operation("a change of one topic's settings")
    def configure(self) -> None:
        self.repeat(lambda: self.client.configure(self.any()[0], "retention.bytes",
                                                  self.random.getrandbits(40) + (1 << 30)),
                    FEW_CALLS)


class Groups(Case):
    """Each group has one committed offset."""
    name, usual = "groups", 2000

    def fill(self) -> None:
        self.client.find_coordinator(of_transactions=False)
        self.groups = [self.new_name() for _ in range(self.size)]
        for group in self.groups:
            self.client.commit(group, PLAIN)

    @operation("OffsetCommit")
    def commit(self) -> None:
        self.repeat(lambda: self.client.commit(self.random.choice(self.groups), PLAIN))

    @operation("JoinGroup and LeaveGroup")
    def join(self) -> None:
        self.repeat(lambda: self.client.join_and_leave(self.random.choice(self.groups)))

    @operation("deletion of a topic without offsets")
    def delete_topics(self) -> None:
        topics = [self.new_name() for _ in range(FEW_CALLS)]
        self.client.create_topics(topics)
        with self.cost(len(topics)):
            self.client.delete_topics(topics)

    @operation("stop and start, for each group", bulk=True)
    def stop_and_start(self) -> None:
        self.restart(lambda: self.client.fetch_offset(self.groups[0], PLAIN[0]))


class Offsets(Case):
    """One group has the committed offsets."""
    name, usual = "committed-offsets", 1000

    def fill(self) -> None:
        self.client.find_coordinator(of_transactions=False)
        self.client.create_topics(["wide"], self.size)
        self.partitions = [("wide", i) for i in range(self.size)]
        self.client.commit("group", self.partitions)

    @operation("OffsetCommit")
    def commit(self) -> None:
        self.repeat(lambda: self.client.commit("group", [self.random.choice(self.partitions)]))

    @operation("OffsetFetch")
    def fetch(self) -> None:
        self.repeat(lambda: self.client.fetch_offset("group", self.random.choice(self.partitions)))

    @operation("OffsetCommit of all, for each offset")
    def commit_all(self) -> None:
        with self.cost(self.size):
            self.client.commit("group", self.partitions)


class TransactionalIds(Case):
    """Each transactional id has an open transaction in the same partition."""
    name, usual = "transactional-ids", 2000

    def fill(self) -> None:
        self.client.find_coordinator(of_transactions=True)
        for _ in range(self.size):
            self.transact(self.client.init_transactor(self.new_name()), 0)

    @operation("one more id with a transaction")
    def transaction(self) -> None:
        def commit_one() -> None:
            transactor = self.client.init_transactor(self.new_name())
            self.transact(transactor, 0)
            self.client.end(transactor, commit=True)
        self.repeat(commit_one, CALLS // 4)

    @operation("stop and start, for each id", bulk=True)
    def stop_and_start(self) -> None:
        self.restart(lambda: self.client.init_transactor("any"))


class Acls(Case):
    """Each ACL is for another topic, and half of them are for a prefix."""
    name, usual = "acls", 1000
    settings: ClassVar[dict[str, object]] = {
        "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
        "allow.everyone.if.no.acl.found": "true"}

    def fill(self) -> None:
        for first in range(0, self.size, CALLS):
            self.client.create_acls([self.new_acl() for _ in range(min(CALLS, self.size - first))])

    def new_acl(self) -> Acl:
        return Acl(self.new_name(), self.new_name(), self.random.random() < 0.5)

    @operation("Produce")
    def produce(self) -> None:
        self.repeat(lambda: self.client.append(PLAIN, self.record))

    @operation("one more ACL, and its deletion")
    def add(self) -> None:
        def create_and_delete() -> None:
            acl = self.new_acl()
            self.client.create_acls([acl])
            self.client.delete_acl(acl)
        self.repeat(create_and_delete, FEW_CALLS)

    @operation("stop and start, for each ACL", bulk=True)
    def stop_and_start(self) -> None:
        self.restart()


class Connections(Case):
    """Each connection waits for records of an idle topic."""
    name, usual = "connections", 1000

    def fill(self) -> None:
        self.client.create_topics(["idle"])
        for _ in range(self.size):
            consumer = self.connect()
            consumer.ask(API_VERSIONS, 0, b"")  # or the listener's backlog would overflow
            consumer.send(FETCH, 4, fetch_request("idle", 0, 500000))

    @operation("Produce")
    def produce(self) -> None:
        self.repeat(lambda: self.client.append(PLAIN, self.record))

    @operation("one more connection")
    def add(self) -> None:
        def visit() -> None:
            with Client(self.broker.port) as client:
                client.fetch("idle", 0)
        self.repeat(visit)


CASES: list[type[Case]] = [Producers, Aborts, Segments, Keys, Partitions, Topics, Groups, Offsets,
                           TransactionalIds, Acls, Connections]
