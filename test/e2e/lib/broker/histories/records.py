# SPDX-License-Identifier: Apache-2.0
"""Reads stored records of all three formats, as a consumer does."""
import struct
import zlib
from dataclasses import dataclass, field
from typing import NamedTuple

import kwire

from . import codecs

CODEC_BITS, APPEND_TIME, TRANSACTIONAL, CONTROL, DELETE_HORIZON = 7, 8, 16, 32, 64
ABORT_KEY = bytes(4)


class Record(NamedTuple):
    offset: int
    time: int
    key: bytes | None
    value: bytes | None
    headers: tuple = ()


@dataclass
class Batch:
    """A batch of format 2, or a message of an older format with the messages inside it."""
    magic: int
    first: int
    last: int
    attributes: int
    max_time: int
    leader_epoch: int = -1
    producer: int = -1
    producer_epoch: int = -1
    sequence: int = -1
    records: list = field(default_factory=list)
    damage: str = ""
    aborted: bool = False


class Reader(kwire.Reader):
    def __init__(self, data):
        super().__init__(data, 0, False)

    def varint(self):
        n = self.varuint()
        return n >> 1 ^ -(n & 1)

    def blob(self, length):
        return None if length < 0 else self.take(length)


def batches(data):
    """Leaves out the last batch if it is cut."""
    while len(data) >= 17:
        size = 12 + struct.unpack_from(">i", data, 8)[0]
        if not 17 <= size <= len(data):
            return
        yield read_batch(data[:size]) if data[16] == 2 else read_message(data[:size])
        data = data[size:]


def read_batch(data):
    (base, _, leader_epoch, _, crc, attributes, last, base_time, max_time, *producer,
     count) = struct.unpack_from(">qiibIhiqqqhii", data)
    batch = Batch(2, base, base + last, attributes, max_time, leader_epoch, *producer)
    if crc != kwire.crc32c(data[21:]):
        batch.damage = "wrong CRC"
    try:
        reader = Reader(codecs.unpack(attributes & CODEC_BITS, data[61:]) if count else b"")
        for _ in range(count):
            one = Reader(reader.take(reader.varint())[1:])
            time, offset = base_time + one.varint(), base + one.varint()
            key, value = one.blob(one.varint()), one.blob(one.varint())
            headers = tuple((one.blob(one.varint()), one.blob(one.varint()))
                            for _ in range(one.varint()))
            time = max_time if attributes & APPEND_TIME else time
            batch.records.append(Record(offset, time, key, value, headers))
    except (ValueError, AssertionError):
        batch.damage = "unreadable"
    return batch


def read_message(data):
    offset, _, crc, magic, attributes = struct.unpack_from(">qiIbb", data)
    reader = Reader(data[18:])
    time = struct.unpack(">q", reader.take(8))[0] if magic else -1
    key, value = reader.blob(reader.length(False)), reader.blob(reader.length(False))
    records = [Record(offset, time, key, value)]
    if attributes & CODEC_BITS:
        inner = [b.records[0] for b in batches(codecs.unpack(attributes & CODEC_BITS, value))]
        shift = offset - inner[-1].offset if magic else 0
        records = [r._replace(offset=r.offset + shift,
                              time=time if attributes & APPEND_TIME else r.time) for r in inner]
    return Batch(magic, records[0].offset, offset, attributes, time, records=records,
                 damage="" if crc == zlib.crc32(data[16:]) else "wrong CRC")


def mark_aborted(found, aborted_transactions):
    """Marks the batches of one Fetch response that a consumer with read_committed drops."""
    waiting = sorted((t["first_offset"], t["producer_id"]) for t in aborted_transactions)
    aborting = set()
    for batch in found:
        while waiting and waiting[0][0] <= batch.last:
            aborting.add(waiting.pop(0)[1])
        if not batch.attributes & CONTROL:
            batch.aborted = bool(batch.records and batch.attributes & TRANSACTIONAL and
                                 batch.producer in aborting)
        elif batch.records and batch.records[0].key == ABORT_KEY:
            aborting.discard(batch.producer)
