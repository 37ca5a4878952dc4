# SPDX-License-Identifier: Apache-2.0
"""Makes what producers send: batches of every format and codec, right and wrong ones."""
import struct
from dataclasses import dataclass, field

import kwire

from . import codecs
from .operators import SIZED
from .records import CONTROL, TRANSACTIONAL, Record

FIRST_DAY, LAST_DAY = -20, 4  # within producer.id.expiration.ms


@dataclass
class Draft:
    """A batch before it is encoded. A header field that is None gets its right value."""
    records: list
    codec: int
    magic: int = 2
    flags: int = 0
    producer: tuple = (-1, -1, -1)  # id, epoch, sequence
    base_offset: int = 0
    leader_epoch: int = -1
    count: int | None = None
    last_delta: int | None = None
    max_time: int | None = None
    crc: int | None = None
    body_change: int = 0  # so many bytes are added to the records or cut off, before compression
    packed_cut: int = 0  # so many are cut off after it
    oddities: list = field(default_factory=list)

    def encode(self):
        return self.encode_batch() if self.magic == 2 else self.encode_messages()

    def pack(self, body):
        body = body[:len(body) + self.body_change] + b"\2" * self.body_change
        packed = codecs.pack(self.codec, body)
        return packed[:len(packed) - self.packed_cut]

    def encode_batch(self):
        first = self.records[0].time
        body = b"".join(kwire.record(r.offset, r.value, r.key, r.time - first, r.headers)
                        for r in self.records)
        rest = struct.pack(
            ">hiqqqhii", self.codec | self.flags, given(self.last_delta, len(self.records) - 1),
            first, given(self.max_time, max(r.time for r in self.records)), *self.producer,
            given(self.count, len(self.records))) + self.pack(body)
        return struct.pack(">qiibI", self.base_offset, 9 + len(rest), self.leader_epoch, 2,
                           given(self.crc, kwire.crc32c(rest))) + rest

    def encode_messages(self):
        shift = 0 if self.codec and self.magic else self.base_offset
        body = b"".join(kwire.message(r.value, key=r.key, magic=self.magic, time=r.time,
                                      offset=shift + r.offset, crc=self.crc,
                                      attributes=0 if self.codec else self.flags)
                        for r in self.records)
        if not self.codec:
            return body
        return kwire.message(self.pack(body), magic=self.magic, attributes=self.codec | self.flags,
                             time=given(self.max_time, max(r.time for r in self.records)),
                             offset=self.base_offset + self.records[-1].offset)


def given(value, default):
    return default if value is None else value


# ---- oddities: each changes a draft and returns what it has done, or None if it does not apply


def header_time(h, d):
    d.max_time = h.pick(-1, -1, -1, -2, 0, h.time(FIRST_DAY), h.time(LAST_DAY))
    return f"max={h.client.time_text(d.max_time)}"


def no_times(h, d):
    """When a producer without a time is forgotten depends on the clock."""
    if d.producer[0] < 0:
        every = h.chance(0.6)
        d.records = [r._replace(time=-1) if every or h.chance(0.5) else r for r in d.records]
        return "no times"
    return None


def extreme_time(h, d):
    if d.producer[0] < 0:
        d.records[-1] = d.records[-1]._replace(time=h.pick(0, 1, 1 << 62))
        return "extreme time"
    return None


def wrong_count(h, d):
    d.count = h.pick(0, -1, len(d.records) - 1, len(d.records) + 1, 2**31 - 1)
    d.last_delta = h.pick(None, d.count - 1, d.count - 1)
    return f"count={d.count} last_delta={d.last_delta}"


def wrong_last_delta(h, d):
    d.last_delta = h.pick(-1, len(d.records) - 2, len(d.records), 2**31 - 1)
    return f"last_delta={d.last_delta}"


def wrong_deltas(h, d):
    """Kafka renumbers the records only if it has to change the format or the codec."""
    target = h.settings.get("compression.type") or codecs.NAMES[d.codec]
    if d.producer[0] < 0 and (d.magic < 2 or target != codecs.NAMES[d.codec]):
        change = h.pick(lambda i: 0, lambda i: i + 1, lambda i: 2 * i, lambda i: 9 - i)
        d.records = [r._replace(offset=change(r.offset)) for r in d.records]
        return "wrong deltas"
    return None


def wrong_body(h, d):
    d.body_change = h.pick(-1, -3, 1, 5)
    return f"body{d.body_change:+}"


def cut_frame(h, d):
    if d.codec:
        d.packed_cut = h.pick(12, 14)
        return f"frame-{d.packed_cut}"
    return None


def odd_flags(h, d):
    if d.magic == 2:
        d.flags |= h.pick(CONTROL, 1 << 9)
        return f"flags={d.flags}"
    return None


def odd_position(h, d):
    d.base_offset, d.leader_epoch = h.pick((0, 0), (0, 77), (5, -1), (-1, -1))
    return f"base={d.base_offset} leader_epoch={d.leader_epoch}"


def wrong_crc(_, d):
    d.crc = 1
    return "wrong CRC"


def no_key(h, d):
    i = h.random.randrange(len(d.records))
    d.records[i] = d.records[i]._replace(key=None)
    return "no key"


def large_value(h, d):
    d.records[0] = d.records[0]._replace(value=b"x" * h.pick(200, 400, 900))
    return "large"


ODDITIES = [header_time, no_times, extreme_time, wrong_count, wrong_last_delta, wrong_deltas,
            wrong_body, cut_frame, odd_flags, odd_position, wrong_crc, no_key, large_value]


class Maker:
    """The batches of one history. Their times mostly grow, and their keys repeat."""

    def __init__(self, h):
        self.h = h
        self.oddities = h.random.sample(ODDITIES, h.pick(0, 1, 2, 4))
        self.codecs = h.pick([codecs.NONE], [codecs.NONE, h.random.randint(1, 4)], range(5))
        self.keys = [b"", *(b"k%d" % i for i in range(h.pick(2, 6, 30)))]
        self.day, self.values = FIRST_DAY, 0

    def record(self, delta):
        h = self.h
        self.values += 1
        if h.chance(0.08):
            self.day = min(self.day + 1, LAST_DAY)
        day = h.random.randint(FIRST_DAY, self.day) if h.chance(0.1) else self.day
        value = h.pick(None, None, b"") if h.chance(0.2) else b"v%d" % self.values
        headers = ((b"h", h.pick(b"1", None)),) if h.chance(0.05) else ()
        return Record(delta, h.time(day), h.pick(*self.keys), value, headers)

    def draft(self, magic=2, producer=(-1, -1, -1), transactional=False):
        h = self.h
        codec = h.pick(*self.codecs)
        if magic < 2 and (h.layout == SIZED or codec == codecs.ZSTD):
            codec = codecs.NONE
        d = Draft([self.record(i) for i in range(h.pick(1, 1, 2, 3, 5))], codec, magic,
                  TRANSACTIONAL if transactional else 0, producer)
        if self.oddities and h.chance(0.3):
            d.oddities.append(h.pick(*self.oddities)(h, d))
        return d

    def later_batch(self):
        """The text and the bytes of a plain batch that is later than the usual ones before it."""
        record = self.record(0)
        d = Draft([record._replace(time=self.h.time(self.day) + 10)], codecs.NONE)
        return self.text(d), d.encode()

    def text(self, d):
        client = self.h.client
        producer, epoch, sequence = d.producer
        words = [f"format{d.magic}", codecs.NAMES[d.codec], *d.oddities,
                 d.flags & TRANSACTIONAL and "transactional",
                 producer >= 0 and f"{client.name('P', producer)}/{epoch}/{sequence}",
                 *map(client.record_text, d.records)]
        return "(" + " ".join(filter(None, words)) + ")"
