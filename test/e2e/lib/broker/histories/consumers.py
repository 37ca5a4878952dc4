# SPDX-License-Identifier: Apache-2.0
"""The steps that read: Fetch and ListOffsets.

A broker may choose how many batches it puts into one response, and may name more aborted
transactions than necessary. So the transcript has what a consumer makes of the responses.
"""
import kwire

from . import records
from .batches import FIRST_DAY, LAST_DAY
from .client import errors
from .cluster import wait
from .records import CONTROL

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL = -1, -2, -3, -4
UNCOMMITTED, COMMITTED = 0, 1
SHOWN = 4  # batches of one step


def fetch(h, broker, partition, offset, version, isolation, max_bytes):
    """Returns the response for the partition, and its batches."""
    response = h.client.call(broker, "fetch", version, {
        "isolation_level": isolation, "rack_id": "any", "topics": [{
            "topic": h.topic, "topic_id": h.topic_id, "partitions": [{
                "partition": partition.index, "fetch_offset": offset,
                "partition_max_bytes": max_bytes}]}]})
    if response is None:
        return None, []
    result = response["responses"][0]["partitions"][0]
    found = [b for b in records.batches(result["records"] or b"") if b.last >= offset]
    records.mark_aborted(found, result.get("aborted_transactions") or [])
    return result, found


def read(h, broker, partition, offset, version, isolation, max_bytes, most):
    """Fetches until it has `most` batches or gets none. Returns the first response and them."""
    first, found = fetch(h, broker, partition, offset, version, isolation, max_bytes)
    more = found
    while more and len(visible(h, found)) < most:
        _, more = fetch(h, broker, partition, found[-1].last + 1, version, isolation, max_bytes)
        found = found + more
    return first, visible(h, found)


def visible(h, found):
    """When compaction removes a marker or an empty batch is the broker's choice."""
    return [b for b in found if not h.compacted or (b.records and not b.attributes & CONTROL)]


def texts_of(h, found, offset, converted=False):
    """A broker that converts records to another format may group them as it likes. Compaction in
    reeve-broker converts the old formats."""
    if converted or (h.compacted and h.inherits):
        return [h.client.record_text(r) + " aborted" * b.aborted + b.damage
                for b in found for r in b.records if r.offset >= offset]
    return list(map(h.client.batch_text, found))


def head_text(result):
    if result is None:
        return "closed"
    if result["error_code"]:
        return kwire.error_names()[result["error_code"]]
    return " ".join(f"{k}={result[k]}" for k in
                    ("log_start_offset", "last_stable_offset", "high_watermark") if k in result)


def consume(h):
    # Kafka's conversion for old consumers stops at markers and empty batches, or repeats records.
    old = [] if h.is_of_4 or any(p.id >= 0 for p in h.producers) else [0, 1, 2, 3] * 2
    partition, version = h.partition(), h.pick(*old, 4, 5, 7, 10, 11, 12, 13, 15, 17)
    offset = h.offset(partition)
    isolation = h.pick(UNCOMMITTED, COMMITTED, COMMITTED) if version >= 4 else UNCOMMITTED
    max_bytes = h.pick(1, 150, 400, 1 << 20) if version >= 4 else 1 << 20
    first, found = read(h, partition.leader, partition, offset, version, isolation, max_bytes,
                        SHOWN)
    texts = texts_of(h, found, offset, converted=version < 4)
    h.client.note(f"fetch v{version} {partition.index}@{offset} isolation={isolation} "
                  f"max_bytes={max_bytes}", " ".join([head_text(first), *texts[:SHOWN]]), True)


def read_log(h, partition):
    """Every batch is a step. The first that differs ends the comparison."""
    for isolation in UNCOMMITTED, COMMITTED:
        first, found = read(h, partition.leader, partition, partition.start, 12, isolation,
                            1 << 20, 1 << 20)
        request = f"log of {partition.index} isolation={isolation}"
        if isolation == COMMITTED:
            texts = [f"aborted: {[b.first for b in found if b.aborted]}"]
        else:
            texts = texts_of(h, found, partition.start)
        for text in [*texts, head_text(first)]:
            h.client.note(request, text)


def compare_replicas(h, partition):
    def log_of(broker):
        return read(h, broker, partition, partition.start, 12, COMMITTED, 1 << 20, 1 << 20)
    if len(partition.replicas) > 1:
        (head, found), follower = log_of(partition.leader), partition.replicas[1]
        wait(lambda: head_text(log_of(follower)[0]) == head_text(head),
             lambda: f"the follower has {head_text(log_of(follower)[0])}, not {head_text(head)}")
        h.client.note(f"the follower of {partition.index} has the same log",
                      str(log_of(follower)[1] == found))


def ask_offset(h, partition, version, isolation, timestamp, reads=True):
    response = h.client.step(partition.leader, "list_offsets", version, {
        "replica_id": -1, "isolation_level": isolation, "topics": [{
            "name": h.topic, "partitions": [
                {"partition_index": partition.index, "timestamp": timestamp}]}]}, reads)
    assert reads or not errors(response), response
    return response["topics"][0]["partitions"][0].get("offset") if response else None


def list_offsets(h):
    timestamp = h.time(h.random.randint(FIRST_DAY, min(h.maker.day + 1, LAST_DAY)))
    version = h.version(1, 9)
    if h.chance(0.4):
        timestamp, version = h.pick((LATEST, version), (EARLIEST, version), (0, version),
                                    (MAX_TIMESTAMP, h.version(7, 9)), (EARLIEST_LOCAL, 8))
    # Records that the broker has stamped share their time by chance.
    if timestamp == MAX_TIMESTAMP and (h.had_append_time or any(p.name for p in h.producers)):
        timestamp = LATEST
    ask_offset(h, h.partition(), version, h.pick(UNCOMMITTED, COMMITTED), timestamp)


def find_ends(h):
    for partition in h.partitions:
        partition.start = ask_offset(h, partition, 2, UNCOMMITTED, EARLIEST, reads=False)
        partition.end = ask_offset(h, partition, 2, UNCOMMITTED, LATEST, reads=False)
        ask_offset(h, partition, 2, COMMITTED, LATEST, reads=False)
