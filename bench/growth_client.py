# SPDX-License-Identifier: Apache-2.0
"""The requests of the growth search. Each call waits for its response and raises Failed on an
error, because a refused request costs little and would pass for a cheap one."""
import struct
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from kafka_wire import (
    CREATE_TOPICS,
    FIND_COORDINATOR,
    LIST_OFFSETS,
    OFFSET_COMMIT,
    PRODUCE,
    TIMEOUT_MS,
    Answer,
    Connection,
    Partition,
    array,
    by_topic,
    int32,
    text,
)
from servers import Failed

FETCH, OFFSET_FETCH, JOIN_GROUP, LEAVE_GROUP = 1, 9, 11, 13
API_VERSIONS, DELETE_TOPICS, DELETE_RECORDS, INIT_PRODUCER_ID, ADD_PARTITIONS = 18, 20, 21, 22, 24
END_TXN, CREATE_ACLS, DELETE_ACLS, INCREMENTAL_ALTER_CONFIGS = 26, 30, 31, 44
# The coordinator is loading, not available or not this broker, or the last transaction is ending.
RETRIABLE = (14, 15, 16, 51)
TOPIC_RESOURCE = b"\2"
NULL = struct.pack(">h", -1)


class Transactor(NamedTuple):
    name: str
    id: int
    epoch: int

    def encode(self) -> bytes:
        return text(self.name) + struct.pack(">qh", self.id, self.epoch)


class Acl(NamedTuple):
    """Allows a user to read a topic, or all topics with a prefix."""
    topic: str
    user: str
    prefixed: bool

    def encode(self) -> bytes:
        pattern = b"\4" if self.prefixed else b"\3"
        return (TOPIC_RESOURCE + text(self.topic) + pattern + text("User:" + self.user) +
                text("*") + b"\3\3")


def check(what: str, error: int) -> None:
    if error:
        raise Failed(f"{what} got error {error}")


def check_partitions(what: str, response: Answer, layout: str, error_at: int) -> tuple[int, ...]:
    """Reads topics with their partitions, and returns the fields of the last partition."""
    fields: tuple[int, ...] = ()
    for _ in response.items():
        response.text()
        for _ in response.items():
            fields = response.take(layout)
            check(what, fields[error_at])
    return fields


def check_topics(what: str, response: Answer) -> None:
    for _ in response.items():
        check(f"{what} of {response.text()}", response.take(">h")[0])


def fetch_request(topic: str, offset: int, wait_ms: int) -> bytes:
    """A Fetch of version 4 for one batch of committed records."""
    return (struct.pack(">iiiib", -1, wait_ms, 1, 1, 1) +
            by_topic([(topic, 0)], struct.pack(">qi", offset, 1)))


class Client(Connection):
    def retry(self, api: int, version: int, body: bytes,
              error_of: Callable[[Answer], int]) -> Answer:
        """Repeats a request while a coordinator is not ready for it."""
        deadline = time.monotonic() + TIMEOUT_MS / 1000
        while True:
            response = self.ask(api, version, body)
            error = error_of(response)
            if error not in RETRIABLE or time.monotonic() > deadline:
                check(f"request {api}", error)
                return response
            time.sleep(0.0005)

    # -- topics

    def create_topics(self, topics: Iterable[str], partitions: int = 1,
                      settings: Mapping[str, object] | None = None) -> None:
        configs = array(text(key) + text(str(value)) for key, value in (settings or {}).items())
        shape = struct.pack(">ihi", partitions, 1, 0) + configs
        body = array(text(topic) + shape for topic in topics) + int32(TIMEOUT_MS)
        check_topics("CreateTopics", self.ask(CREATE_TOPICS, 0, body))

    def delete_topics(self, topics: Iterable[str]) -> None:
        body = array(map(text, topics)) + int32(TIMEOUT_MS)
        response = self.ask(DELETE_TOPICS, 1, body)
        response.take(">i")  # throttle time
        check_topics("DeleteTopics", response)

    def configure(self, topic: str, key: str, value: object) -> None:
        change = array([text(key) + b"\0" + text(str(value))])
        body = array([TOPIC_RESOURCE + text(topic) + change]) + b"\0"
        check("AlterConfigs", self.ask(INCREMENTAL_ALTER_CONFIGS, 0, body).take(">iih")[2])

    # -- records

    def append(self, partitions: Iterable[Partition], records: bytes,
               transactor: Transactor | None = None) -> int:
        """Appends the batch to each partition, and returns its offset in the last one."""
        head = (text(transactor.name) if transactor else NULL) + struct.pack(">hi", -1, TIMEOUT_MS)
        body = head + by_topic(partitions, int32(len(records)) + records)
        return check_partitions("Produce", self.ask(PRODUCE, 3, body), ">ihqq", 1)[2]

    def fetch(self, topic: str, offset: int) -> None:
        response = self.ask(FETCH, 4, fetch_request(topic, offset, 0))
        response.take(">i")  # throttle time
        check_partitions("Fetch", response, ">ih", 1)

    def offset_at(self, topic: str, time_ms: int) -> int:
        body = int32(-1) + by_topic([(topic, 0)], struct.pack(">q", time_ms))
        return check_partitions("ListOffsets", self.ask(LIST_OFFSETS, 1, body), ">ihqq", 1)[3]

    def delete_records(self, partitions: Iterable[Partition], before: int) -> None:
        body = by_topic(partitions, struct.pack(">q", before)) + int32(TIMEOUT_MS)
        response = self.ask(DELETE_RECORDS, 0, body)
        response.take(">i")  # throttle time
        check_partitions("DeleteRecords", response, ">iqh", 2)

    # -- groups

    def find_coordinator(self, of_transactions: bool) -> None:
        self.retry(FIND_COORDINATOR, 1, text("any") + bytes([of_transactions]),
                   lambda response: response.take(">ih")[1])

    def commit(self, group: str, partitions: Iterable[Partition]) -> None:
        head = text(group) + int32(-1) + text("") + struct.pack(">q", -1)
        self.retry(OFFSET_COMMIT, 2, head + by_topic(partitions, struct.pack(">qh", 1, 0)),
                   Answer.last_error)

    def fetch_offset(self, group: str, partition: Partition) -> None:
        self.retry(OFFSET_FETCH, 2, text(group) + by_topic([partition]), Answer.last_error)

    def join_and_leave(self, group: str) -> None:
        body = (text(group) + int32(30000) + text("") + text("bench") +
                array([text("any") + int32(0)]))
        response = self.retry(JOIN_GROUP, 0, body, lambda response: response.take(">hi")[0])
        response.text()  # protocol
        self.retry(LEAVE_GROUP, 0, text(group) + text(response.text()), Answer.last_error)

    # -- transactions

    def init_transactor(self, name: str) -> Transactor:
        response = self.retry(INIT_PRODUCER_ID, 1, text(name) + int32(900000),
                              lambda response: response.take(">ih")[1])
        return Transactor(name, *response.take(">qh"))

    def begin(self, transactor: Transactor, topic: str) -> None:
        self.retry(ADD_PARTITIONS, 1, transactor.encode() + by_topic([(topic, 0)]),
                   Answer.last_error)

    def end(self, transactor: Transactor, commit: bool) -> None:
        self.retry(END_TXN, 1, transactor.encode() + bytes([commit]), Answer.last_error)

    # -- ACLs

    def create_acls(self, acls: Sequence[Acl]) -> None:
        response = self.ask(CREATE_ACLS, 1, array(acl.encode() for acl in acls))
        response.take(">ii")  # throttle time, number of results
        for _ in acls:
            check("CreateAcls", response.take(">h")[0])
            response.text()

    def delete_acl(self, acl: Acl) -> None:
        check("DeleteAcls", self.ask(DELETE_ACLS, 1, array([acl.encode()])).take(">iih")[2])
