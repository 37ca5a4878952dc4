# SPDX-License-Identifier: Apache-2.0
"""ListOffsets, DeleteRecords and OffsetForLeaderEpoch."""
import gzip

from answer_cases.records import CODEC_GZIP, put
from kwire import batch, record


def ask(p, step, topic, timestamp, version=5, partition=0, **more):
    request = {k: more.pop(k) for k in ("isolation_level", "replica_id") if k in more}
    p.ask(step, "list_offsets", version, **{"replica_id": -1, **request}, topics=[
        {"name": topic, "partitions": [
            {"partition_index": partition, "timestamp": timestamp, **more}]}])


def fill(p, name):
    p.topic(name, 2)
    put(p, "fill", name, batch([b"a", b"b"], times=[1000, 3000]))
    put(p, "fill", name, batch([b"c", b"d"], times=[9000, 2000]))
    put(p, "fill", name, batch([b"e"], times=[5000]))


def case_list(p):
    fill(p, "lo")
    times = [-1, -2, -3, -4, -5, -6, -99, 0, 999, 1000, 1001, 2500, 3000, 4000, 9000, 9001, 1 << 60]
    for version in range(10):
        for timestamp in times:
            ask(p, f"time {timestamp}", "lo", timestamp, version)
    for timestamp in times[:6]:
        ask(p, f"empty, time {timestamp}", "lo", timestamp, 9, partition=1)
        ask(p, f"empty, time {timestamp}", "lo", timestamp, 5, partition=1)
    ask(p, "empty, time 0", "lo", 0, 5, partition=1)
    for version in (0, 1, 4, 6, 9):
        ask(p, "unknown topic", "lo-none", -1, version)
        ask(p, "unknown partition", "lo", -1, version, partition=9)
    ask(p, "several old offsets", "lo", -1, 0, max_num_offsets=5)
    ask(p, "no old offsets", "lo", -1, 0, max_num_offsets=0)
    ask(p, "negative number of old offsets", "lo", -1, 0, max_num_offsets=-1)
    ask(p, "old epoch", "lo", -1, current_leader_epoch=0)
    ask(p, "future epoch", "lo", -1, current_leader_epoch=9)
    ask(p, "committed", "lo", -1, isolation_level=1)
    ask(p, "as a replica", "lo", -1, replica_id=3)
    ask(p, "debugging", "lo", -1, replica_id=-2)
    part = {"partition_index": 0, "timestamp": -1}
    p.each("a partition twice", "list_offsets", replica_id=-1,
           topics=[{"name": "lo", "partitions": [part, part]}])
    p.ask("a topic twice", "list_offsets", 5, replica_id=-1,
          topics=[{"name": "lo", "partitions": [part]}] * 2)
    p.ask("no topics", "list_offsets", 5, replica_id=-1, topics=[])


def case_compressed(p):
    """Times inside of compressed batches, and those that the broker gives."""
    p.topic("lc")
    packed = gzip.compress(record(0, b"a") + record(1, b"b", time=500) + record(2, b"c", time=100))
    put(p, "fill", "lc", batch([b"a", b"b", b"c"], times=[1000, 1500, 1100], data=packed,
                               attributes=CODEC_GZIP))
    for timestamp in (-1, -2, -3, 0, 1001, 1200, 1500, 1501):
        ask(p, f"time {timestamp}", "lc", timestamp, 7)
    p.topic("la", message_timestamp_type="LogAppendTime")
    put(p, "fill", "la", batch([b"a", b"b"], times=[1000, 3000]))
    for timestamp in (-3, 0, 2000, 1 << 60):
        ask(p, f"append time, {timestamp}", "la", timestamp, 7)


def case_delete(p):
    fill(p, "dr")

    def delete(step, offset, topic="dr", partition=0, version=1):
        p.ask(step, "delete_records", version, timeout_ms=10000, topics=[
            {"name": topic, "partitions": [{"partition_index": partition, "offset": offset}]}])
    for version in range(3):
        delete("some", version, version=version)
        delete("behind the end", 99, version=version)
        delete("unknown topic", 0, "dr-none", version=version)
        delete("unknown partition", 0, partition=9, version=version)
    delete("before the start", 0)
    delete("negative", -2)
    ask(p, "then the start", "dr", -2)
    ask(p, "then time 0", "dr", 0)
    ask(p, "then the greatest time", "dr", -3, 7)
    delete("all", -1)
    ask(p, "then the start", "dr", -2)
    p.ask("none", "delete_records", 1, timeout_ms=10000, topics=[])
    p.topic("dr-c", cleanup_policy="compact")
    put(p, "fill", "dr-c", batch([b"a"], keys=[b"k"], time=1000))
    delete("compacted", 1, "dr-c")


def case_epochs(p):
    fill(p, "ep")

    def epoch(step, wanted, version=3, topic="ep", partition=0, current=-1):
        p.ask(step, "offset_for_leader_epoch", version, replica_id=-1, topics=[
            {"topic": topic, "partitions": [{"partition": partition, "leader_epoch": wanted,
                                             "current_leader_epoch": current}]}])
    for version in range(5):
        epoch("latest", 0, version)
        epoch("future", 5, version)
        epoch("none", -1, version)
        epoch("unknown topic", 0, version, "ep-none")
        epoch("unknown partition", 0, version, partition=9)
    epoch("from the future", 0, current=7)
    epoch("empty partition", 0, partition=1)
