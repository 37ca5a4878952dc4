# SPDX-License-Identifier: Apache-2.0
"""Writes the log that an old Kafka has left: formats 0 to 2, with the gaps of compaction."""
import os

from . import codecs
from .batches import Draft

GAP_OF_OLD_TOPIC = 5_000_000_000  # more than an index can hold


def stored_batch(h, magic, first, gaps):
    """Returns the bytes of a batch as a broker stores it, and its last offset."""
    records, delta = [], 0
    for i in range(h.pick(1, 2, 4)):
        delta += h.pick(1, 1, *gaps) if i else 0
        record = h.maker.record(delta)
        records.append(record if magic else record._replace(time=-1))
    codec = h.pick(*h.maker.codecs)
    codec = codecs.NONE if magic < 2 and codec == codecs.ZSTD else codec
    draft = Draft(records, codec, magic, base_offset=first, leader_epoch=0, last_delta=delta)
    return draft.encode(), first + delta


def write_log(h, folder):
    """Replaces the empty log in this folder. Kafka rebuilds the indexes."""
    for path in [*folder.glob("0*"), *folder.glob("leader-epoch-checkpoint")]:
        path.unlink()
    gaps = [2, 7] if "compact" in h.settings["cleanup.policy"] else []
    formats = sorted(h.pick(0, 1, 1, 2) for _ in range(h.pick(3, 6, 12)))
    base = offset = h.pick(0, 0, 1000, GAP_OF_OLD_TOPIC)
    segments = {}
    for magic in formats:
        if segments and h.chance(0.4):
            base = offset = offset + (h.pick(0, 3, GAP_OF_OLD_TOPIC) if gaps else 0)
        data, last = stored_batch(h, magic, offset + (h.pick(0, *gaps) if gaps else 0), gaps)
        segments[base] = segments.get(base, b"") + data
        offset = last + 1
        path = folder / f"{base:020}.log"
        path.write_bytes(segments[base])
        os.utime(path, ns=(0, h.time(h.maker.day) * 1_000_000))
    return f"segments {list(segments)} of formats {formats}"
