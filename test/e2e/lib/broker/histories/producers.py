# SPDX-License-Identifier: Apache-2.0
"""The steps that write: pipelined Produce requests, and transactions."""
from typing import NamedTuple

import kwire

from . import codecs
from .client import TRANSACTION, errors
from .cluster import produce_request, wait
from .operators import SIZED, TIMED

SEQUENCES = 2**31
TIMEOUT_MS = 900_000
REFUSED_LATE = {"OUT_OF_ORDER_SEQUENCE_NUMBER", "INVALID_PRODUCER_EPOCH"}  # see history.py


class Request(NamedTuple):
    producer: object
    version: int
    acks: int
    drafts: dict  # for each partition


class Producer:
    """A producer without an id. Those of Kafka before 0.11 use the formats 0 and 1."""
    name = None  # the transactional id
    id = -1

    def __init__(self, h, magic=2):
        self.h, self.magic = h, magic

    def initialize(self):
        pass

    def describe(self):
        pass

    def prepare_restart(self):
        pass

    def version(self):
        if self.h.is_of_4 and not self.name:
            return self.h.pick(3, 8, 11, 12, 13, 13)
        return self.h.version(0, 2) if self.magic < 2 else self.h.pick(3, 5, 7, 8, 8, 9, 11, 11)

    def draft(self, _):
        return self.h.maker.draft(self.magic)

    def remark(self, partition, draft):
        return ""

    def on_response(self, partition, draft, stored):
        pass


class Idempotent(Producer):
    def __init__(self, h):
        super().__init__(h)
        self.epoch = -1
        self.mistakes = 0 if h.layout in (SIZED, TIMED) else h.pick(0.05, 0.1, 0.3)
        self.next, self.acknowledged, self.sent = {}, {}, {}  # for each partition
        self.first_offsets, self.from_before = {}, set()

    def initialize(self):
        self.h.cluster.wait_for_producer_ids()
        self.adopt(self.h.client.step(0, "init_producer_id", self.h.version(0, 5), {}))

    def adopt(self, response):
        if response and not response["error_code"]:
            if response["producer_id"] != self.id:
                self.sent, self.first_offsets, self.from_before = {}, {}, set()
            self.id, self.epoch = response["producer_id"], response["producer_epoch"]
            self.next, self.acknowledged = {}, {}

    def prepare_restart(self):
        """A start of Kafka may forget what lies below the start of the log, and all batches of a
        producer but its last. reeve-broker forgets less."""
        if any(first <= self.h.partitions[p].start > 0 for p, first in self.first_offsets.items()):
            self.replace()
        self.from_before = {
            (p, *d.producer, len(d.records)) for p, sent in self.sent.items() for d in sent
            if d.producer[1:] != (self.epoch, (self.next.get(p, 0) - len(d.records)) % SEQUENCES)}

    def replace(self):
        self.initialize()

    def may_err(self, _):
        return True

    def remark(self, partition, draft):
        repeats = (partition, *draft.producer, len(draft.records)) in self.from_before
        return "old repeat " * repeats

    def draft(self, partition):
        h, sent = self.h, self.sent.setdefault(partition, [])
        epoch, sequence = self.epoch, self.next.get(partition, 0)
        if h.chance(self.mistakes) and self.may_err(partition):
            if sent and h.chance(0.5):
                return h.pick(*sent[-7:])
            epoch, sequence = h.pick(
                (epoch, (sequence + 1) % SEQUENCES), (epoch, sequence - 1), (epoch, 0),
                (epoch, SEQUENCES - 2), (max(epoch - 1, 0), sequence),
                # With a later epoch Kafka refuses the marker, and the transaction never ends.
                *([] if self.name else [(epoch + 1, sequence), (epoch + 1, 0)]))
        sent.append(h.maker.draft(2, (self.id, epoch, sequence), self.name is not None))
        if (epoch, sequence) == (self.epoch, self.next.get(partition, 0)):
            self.next[partition] = (sequence + len(sent[-1].records)) % SEQUENCES
        return sent[-1]

    def on_response(self, partition, draft, stored):
        """stored: the offset of the batch, or -1."""
        _, epoch, sequence = draft.producer
        newest, _ = self.acknowledged.get(partition, (-1, 0))
        if stored >= 0:
            self.first_offsets.setdefault(partition, stored)
        if stored > newest and epoch >= self.epoch:
            if epoch > self.epoch and not self.name:
                self.epoch, self.next, self.acknowledged = epoch, {}, {}
            self.acknowledged[partition] = stored, (sequence + len(draft.records)) % SEQUENCES
        self.next[partition] = self.acknowledged.get(partition, (-1, 0))[1]


class Transactional(Idempotent):
    adds = True  # its partitions to the transaction

    def __init__(self, h, name):
        super().__init__(h)
        self.name = name
        self.added, self.written = set(), set()  # partitions of the open transaction

    def step(self, api, version, values, reads=False):
        return self.h.client.step((TRANSACTION, self.name), api, version, values, reads)

    def identity(self, wrong_epochs=(-1, 1)):
        epoch = self.epoch + (self.h.pick(*wrong_epochs) if self.h.chance(self.mistakes / 3) else 0)
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": epoch}

    def initialize(self):
        """Aborts the open transaction, if there is one."""
        values = self.identity() if self.may_recover() and self.h.chance(0.4) else {}
        self.adopt(self.step("init_producer_id", self.h.version(3 if values else 0, 5), {
            **values, "transactional_id": self.name, "transaction_timeout_ms": TIMEOUT_MS}))
        self.wait_for_markers()

    def may_recover(self):
        return self.id >= 0

    def replace(self):
        self.id = -1
        self.initialize()
        self.name, self.id = self.name + "+", -1
        self.initialize()

    def draft(self, partition):
        if partition not in self.added and not self.h.chance(self.mistakes):
            self.add({partition, self.h.partition().index})
        return super().draft(partition)

    def may_err(self, partition):
        """If a transaction begins with too low a sequence, Kafka refuses the right one as well."""
        return partition in self.written

    def on_response(self, partition, draft, stored):
        if stored > self.acknowledged.get(partition, (-1, 0))[0] and partition in self.added:
            self.written.add(partition)
        super().on_response(partition, draft, stored)

    def add(self, partitions):
        values = {**self.identity(),
                  "topics": [{"name": self.h.topic, "partitions": sorted(partitions)}]}
        response = self.step("add_partitions_to_txn", self.h.version(0, 3),
                             {"v3_and_below_" + k: v for k, v in values.items()})
        if not errors(response):
            self.added |= partitions
        elif self.h.chance(0.3):
            self.initialize()

    def end(self):
        self.step("end_txn", self.h.version(0, 4),
                  {**self.identity(), "committed": int(self.h.chance(0.55))})
        self.wait_for_markers()

    def wait_for_markers(self):
        def state():
            response = self.h.client.call_coordinator(
                TRANSACTION, self.name, "describe_transactions", 0,
                {"transactional_ids": [self.name]})
            name = response["transaction_states"][0]["transaction_state"]
            return not name.startswith("Prepare") and [name]
        if wait(state, f"the markers of {self.name}") != ["Ongoing"]:
            self.added, self.written = set(), set()

    def describe(self):
        self.step("describe_transactions", 0, {"transactional_ids": [self.name]}, reads=True)


class Transactional2(Transactional):
    """A producer of version 2. It keeps to that at every level of the feature."""
    adds = False

    def version(self):
        return self.h.pick(12, 13)

    def may_recover(self):
        """At lower levels Kafka fences a producer whose own request has aborted its transaction."""
        return self.id >= 0 and self.h.cluster.level == 2

    def add(self, partitions):
        self.added |= partitions

    def end(self):
        values = {**self.identity(), "committed": int(self.h.chance(0.55))}
        self.adopt(self.step("end_txn", 5, values))
        self.wait_for_markers()
        if self.h.chance(0.3):  # a retry, or the opposite
            values["committed"] ^= self.h.chance(0.3)
            self.adopt(self.step("end_txn", 5, values))
            self.wait_for_markers()


def choose(h):
    if h.is_of_4:
        others = [Producer(h), Idempotent(h), Transactional(h, f"x{h.seed}-0"),
                  Transactional2(h, f"x{h.seed}-1")]
        return [Transactional2(h, f"x{h.seed}-2"), *h.random.sample(others, h.pick(0, 1, 2, 4))]
    everybody = [Producer(h), Producer(h, 0), Producer(h, 1), Idempotent(h), Idempotent(h),
                 *(Transactional(h, f"x{h.seed}-{i}") for i in range(3))]
    return h.random.sample(everybody, h.pick(1, 2, 3, 4, 6))


def transactional(h):
    """One of the history's transactional producers, or None."""
    return h.pick(*[p for p in h.producers if p.name] or [None])


# ---- steps


def produce(h):
    """Sends some requests on one connection before it reads the first response."""
    partition = h.partition()
    few = [h.pick(*h.producers) for _ in range(2)]
    requests = [make_request(h, h.pick(*few), partition) for _ in range(h.pick(1, 1, 2, 3, 5))]
    conn = h.cluster.conn(partition.leader)
    conn.send(*(conn.frame("produce", r.version, produce_request(
        h.topic, {p: d.encode() for p, d in r.drafts.items()}, r.acks, r.producer.name,
        h.topic_id))
        for r in requests))
    for i, request in enumerate(requests):
        text = " ".join(f"{request.producer.remark(p, d)}{p}:{h.maker.text(d)}"
                        for p, d in request.drafts.items())
        text = f"produce v{request.version} {i + 1}/{len(requests)} acks={request.acks} {text}"
        try:
            response = conn.answer("produce", request.version, later=len(requests) - 1 - i)
        except kwire.Closed:
            h.cluster.disconnect(partition.leader)
            h.client.note(text, "closed")
            return
        on_response(h, request, response)
        h.client.note(text, h.client.response_text("produce", request.version, response))


def make_request(h, producer, partition):
    indexes = [p.index for p in h.partitions] if h.chance(0.1) else [partition.index]
    drafts = {index: producer.draft(index) for index in indexes}
    if len({d.producer[:2] for d in drafts.values()}) > 1:  # Kafka would never respond
        del drafts[indexes[0]]
    version = producer.version()
    if any(d.codec == codecs.ZSTD for d in drafts.values()):
        version = max(version, 7)
    # With acks=1 the high watermark of two replicas would move at some later time.
    acks = -1 if len(partition.replicas) > 1 else h.pick(-1, -1, 1)
    return Request(producer, version, acks, drafts)


def on_response(h, request, response):
    for result in sorted(response["responses"][0]["partition_responses"], key=lambda r: r["index"]):
        partition, draft = h.partitions[result["index"]], request.drafts[result["index"]]
        stored = -1 if result["error_code"] else result["base_offset"]
        request.producer.on_response(partition.index, draft, stored)
        if h.layout in (SIZED, TIMED) and errors(result) & REFUSED_LATE:
            h.same_segments = False
        # After a start, the time of a repeated batch may be that of a marker or of what
        # compaction has left.
        if (h.compacted or request.producer.name) and 0 <= stored < partition.end:
            result.pop("log_append_time_ms", None)
        if stored >= 0:
            partition.end = max(partition.end, stored + len(draft.records))


def end_transaction(h):
    if producer := transactional(h):
        producer.end()


def initialize(h):
    h.pick(*h.producers).initialize()


def describe(h):
    h.pick(*h.producers).describe()
    describe_partition(h, h.partition())


def describe_partition(h, partition):
    response = h.client.call(partition.leader, "describe_producers", 0, {
        "topics": [{"name": h.topic, "partition_indexes": [partition.index]}]})
    result = response["topics"][0]["partitions"][0]
    # Compaction changes the times that a start finds in the log.
    result["active_producers"] = [
        {**p, "last_timestamp": -1} if h.compacted else p for p in result["active_producers"]
        if any(p["producer_id"] == own.id for own in h.producers)]
    h.client.note(f"describe_producers {partition.index}",
                  h.client.response_text("describe_producers", 0, response), reads=True)
