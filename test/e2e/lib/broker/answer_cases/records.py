# SPDX-License-Identifier: Apache-2.0
"""Produce and Fetch."""
import gzip
import struct
import time

from kwire import batch, message, record

CODEC_GZIP, CODEC_ZSTD, CODEC_UNKNOWN, APPEND_TIME, TRANSACTIONAL, CONTROL = 1, 4, 5, 8, 16, 32


def data(topic, records, partition=0):
    return [{"name": topic, "partition_data": [{"index": partition, "records": records}]}]


def put(p, step, topic, records, version=8, acks=-1, **more):
    p.ask(step, "produce", version, acks=acks, timeout_ms=10000,
          topic_data=data(topic, records, **more))


def get(topic, offset=0, partition=0, **more):
    return [{"topic": topic, "partitions": [
        {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 1 << 20, **more}]}]


def fetch(p, step, topics, version=11, **more):
    p.ask(step, "fetch", version, **{"max_wait_ms": 0, "min_bytes": 1, "max_bytes": 1 << 20,
                                     "session_epoch": -1, "topics": topics, **more})


def producer_id(p):
    """Right after its start a broker has none yet."""
    return p.until(lambda a: not a["error_code"], "init_producer_id", 1, transactional_id=None,
                   transaction_timeout_ms=0)["producer_id"]


def case_produce(p):
    p.topic("pr", 2)
    p.topic("pr-twice")
    for version in range(3, 12):
        put(p, "a batch", "pr", batch([b"a", b"b"], time=1000), version)
        put(p, "unknown topic", "pr-none", batch([b"a"]), version)
        put(p, "unknown partition", "pr", batch([b"a"]), version, partition=2)
        put(p, "negative partition", "pr", batch([b"a"]), version, partition=-1)
    for acks in (0, 1, 2, -2):
        p.send(f"acks {acks}", "produce", 8, acks=acks, timeout_ms=1000,
               topic_data=data("pr", batch([b"x"], time=1000)))
        if acks:
            p.receive()
        else:
            p.silence("acks 0")
    p.send("acks 0", "produce", 8, acks=0, topic_data=data("pr-none", batch([b"x"])))
    p.silence("acks 0, unknown topic", awaits_close=True)
    p.ask("no topics", "produce", 8, acks=1, topic_data=[])
    p.ask("no partitions", "produce", 8, acks=1, topic_data=[{"name": "pr", "partition_data": []}])
    p.ask("a partition twice", "produce", 8, acks=1,
          topic_data=data("pr-twice", batch([b"1"], time=1)) +
          data("pr-twice", batch([b"2"], time=1)))
    p.ask("two partitions", "produce", 8, acks=1, topic_data=[{"name": "pr", "partition_data": [
        {"index": i, "records": batch([b"1"], time=1)} for i in (0, 1, 5)]}])
    p.ask("a transaction's name", "produce", 8, acks=-1, transactional_id="t",
          topic_data=data("pr", batch([b"a"], time=1)))
    put(p, "internal topic", "__consumer_offsets", batch([b"a"], keys=[b"k"]))


def bad_batches():
    good = batch([b"a", b"b"], time=1000)
    return {
        "null": None, "empty": b"", "half a header": good[:30], "cut": good[:-1],
        "two batches": good + good, "bytes behind": good + b"xyz",
        "wrong CRC": batch([b"a"], crc=1), "count too large": batch([b"a"], count=2),
        "count too small": batch([b"a", b"b"], count=1, last=1),
        "last offset too large": batch([b"a"], last=1),
        "last offset too small": batch([b"a", b"b"], last=0),
        "no records": batch([]), "negative count": batch([b"a"], count=-1),
        "negative length": batch([b"a"], length=-1), "length 0": batch([b"a"], length=0),
        "length too large": batch([b"a"], length=5000),
        "length too small": batch([b"a"], length=20),
        "format 3": batch([b"a"], magic=3), "format -1": batch([b"a"], magic=-1),
        "base offset 5": batch([b"a"], base=5, time=1000),
        "leader epoch 9": batch([b"a"], epoch=9, time=1000),
        "control batch": batch([b"a"], attributes=CONTROL),
        "transactional": batch([b"a"], attributes=TRANSACTIONAL),
        "transactional with a producer": batch([b"a"], attributes=TRANSACTIONAL, producer=5,
                                               producer_epoch=0, sequence=0),
        "append time": batch([b"a"], attributes=APPEND_TIME, time=1000),
        "unknown codec": batch([b"a"], attributes=CODEC_UNKNOWN),
        "codec 7": batch([b"a"], attributes=7),
        "gzip that is none": batch([b"a"], attributes=CODEC_GZIP),
        "gzip": batch([b"a"], attributes=CODEC_GZIP, time=1000,
                      data=gzip.compress(record(0, b"a"), mtime=0)),
        "reserved bits": batch([b"a"], attributes=1 << 12, time=1000),
        "too large": batch([b"a" * 3000]),
        "negative time": batch([b"a"], time=-1), "time -2": batch([b"a"], time=-2),
        "offsets with a gap": batch([b"a"], data=record(0, b"a") + record(2, b"b"), count=2,
                                    last=2, time=1000),
        "offsets backwards": batch([b"a"], data=record(1, b"a") + record(0, b"b"), count=2,
                                   last=1, time=1000),
        "record cut": batch([b"a"], data=record(0, b"abc")[:-1], time=1000),
        "record longer than its data": batch([b"a"], data=b"\x7e" + record(0, b"a")[1:]),
        "bytes behind the records": batch([b"a"], data=record(0, b"a") + b"zz", time=1000),
        "headers": batch([b"a"], time=1000,
                         data=record(0, b"a", headers=[(b"h", b"v"), (b"h", None)])),
        "null value": batch([None], time=1000)}


def case_bad_batches(p):
    """Each has a partition of its own."""
    batches = bad_batches()
    p.topic("bb", len(batches), max_message_bytes=2000, segment_bytes=1 << 20)
    for i, (step, records) in enumerate(batches.items()):
        put(p, step, "bb", records, partition=i)
        fetch(p, step + ", then", get("bb", partition=i))
    put(p, "zstd in an old version", "bb", batch([b"a"], attributes=CODEC_ZSTD), version=6)


def case_old_formats(p):
    p.topic("of")
    for version in (0, 1, 2):
        for magic in (0, 1):
            old = message(b"old", key=b"k", magic=magic, time=1000)
            put(p, f"format {magic}", "of", old, version)
        put(p, "format 2", "of", batch([b"new"], time=1000), version)
    two = message(b"1", offset=0, time=1000) + message(b"2", offset=1, time=2000)
    put(p, "several", "of", two, 2)
    put(p, "wrong CRC", "of", message(b"1", crc=5), 2)
    put(p, "compressed", "of",
        message(gzip.compress(two, mtime=0), attributes=1, offset=1, time=2000), 2)
    for version in (3, 8):
        put(p, "format 1 in a new version", "of", message(b"old"), version)
    for version in (0, 1, 2, 3, 4, 11):
        fetch(p, "all", get("of"), version)


def case_compacted(p):
    p.topic("co", cleanup_policy="compact")
    put(p, "with keys", "co", batch([b"a", b"b"], keys=[b"1", b"2"], time=1000))
    for version in (3, 7, 8, 10):
        put(p, "without a key", "co", batch([b"a", b"b"], keys=[b"1", None], time=1000), version)
    put(p, "without any key", "co", batch([b"a", b"b"], time=1000))


def case_times(p):
    p.topic("ti", message_timestamp_type="LogAppendTime")
    put(p, "append time", "ti", batch([b"a", b"b"], times=[1000, 3000]))
    fetch(p, "append time", get("ti"))
    p.topic("ti-2", message_timestamp_before_max_ms=1000, message_timestamp_after_max_ms=1000)
    put(p, "too old", "ti-2", batch([b"a"], time=1000))
    put(p, "too new", "ti-2", batch([b"a"], time=1 << 50))
    put(p, "no time", "ti-2", batch([b"a"], time=-1))


def case_sequences(p):
    """What an idempotent producer may send."""
    p.topic("se")
    ids = [producer_id(p) for _ in range(2)]
    now = int(time.time() * 1000)

    def send(step, sequence, producer=0, epoch=0, n=1):
        put(p, step, "se", batch([b"x"] * n, producer=ids[producer], producer_epoch=epoch,
                                 sequence=sequence, time=now))
    send("first", 0)
    send("again", 0)
    send("next", 1, n=3)
    send("again, shorter", 1, n=2)
    send("gap", 9)
    send("before", 2)
    send("next", 4)
    for i in range(5, 10):
        send("more", i)
    send("long ago", 0)
    send("five back", 5)
    send("six back", 4)
    send("new epoch from 3", 3, epoch=1)
    send("new epoch", 0, epoch=1)
    send("old epoch", 10)
    send("unknown producer from 7", 7, producer=1)
    send("its next", 8, producer=1)
    put(p, "no sequence", "se", batch([b"x"], producer=ids[0], producer_epoch=1, time=now))
    put(p, "negative epoch", "se",
        batch([b"x"], producer=ids[0], producer_epoch=-1, sequence=0, time=now))
    put(p, "an id that nobody gave", "se",
        batch([b"x"], producer=1 << 40, producer_epoch=0, sequence=0, time=now))


def case_producer_ids(p):
    producer_id(p)
    for version in range(6):
        p.ask("new", "init_producer_id", version, transactional_id=None,
              transaction_timeout_ms=60000)
        p.ask("empty name", "init_producer_id", version, transactional_id="",
              transaction_timeout_ms=60000)
    for version in (3, 4, 5):
        p.ask("with an old one", "init_producer_id", version, transactional_id=None,
              transaction_timeout_ms=60000, producer_id=1 << 40, producer_epoch=5)
        p.ask("with half of one", "init_producer_id", version, transactional_id=None,
              transaction_timeout_ms=60000, producer_id=1 << 40)


def case_fetch(p):
    topic_id = p.topic("fe", 2)
    for i in range(3):
        put(p, "fill", "fe", batch([b"a", b"b"], time=1000 + i))
    for version in range(4, 13):
        fetch(p, "all", get("fe"), version)
        fetch(p, "at the end", get("fe", 6), version)
        fetch(p, "behind the end", get("fe", 7), version)
        fetch(p, "negative offset", get("fe", -1), version)
        fetch(p, "unknown topic", get("fe-none"), version)
        fetch(p, "unknown partition", get("fe", partition=9), version)
    fetch(p, "in the middle", get("fe", 3))
    fetch(p, "small", get("fe", 0, partition_max_bytes=1))
    fetch(p, "small in all", get("fe"), max_bytes=1)
    fetch(p, "nothing in all", get("fe"), max_bytes=0)
    fetch(p, "one batch and a half", get("fe", 0, partition_max_bytes=120))
    fetch(p, "old epoch", get("fe", 0, current_leader_epoch=0))
    fetch(p, "future epoch", get("fe", 0, current_leader_epoch=9))
    fetch(p, "committed", get("fe"), isolation_level=1)
    fetch(p, "no topics", [])
    fetch(p, "a partition twice", get("fe", 0) + get("fe", 4))
    fetch(p, "empty partition", get("fe", 0, partition=1))
    fetch(p, "an error and data", get("fe") + get("fe-none"))
    fetch(p, "waits for a little", get("fe", 6), max_wait_ms=20)
    fetch(p, "last epoch", get("fe", 0, last_fetched_epoch=0), 12)
    fetch(p, "last epoch from the future", get("fe", 6, last_fetched_epoch=5), 12)
    by_id = [{"topic_id": topic_id, "partitions": get("fe")[0]["partitions"]}]
    other = [{"topic_id": b"\1" * 16, "partitions": get("fe")[0]["partitions"]}]
    for version in range(13, 18):
        fetch(p, "by id", by_id, version)
        fetch(p, "unknown id", other, version)
        fetch(p, "no id", [{"partitions": by_id[0]["partitions"]}], version)


def case_limits(p):
    """Several partitions share the bytes of an answer."""
    p.topic("li", 3)
    for partition in (0, 1, 2):
        for i in range(3):
            put(p, "fill", "li", batch([b"x" * 1000], time=i), partition=partition)
    for total, each in ((5000, 1500), (1, 1500), (2500, 100000), (100000, 1), (0, 0)):
        topics = [{"topic": "li", "partitions": [
            {"partition": i, "fetch_offset": 0, "partition_max_bytes": each} for i in (2, 0, 1)]}]
        answer = p.quiet("fetch", 11, max_wait_ms=0, min_bytes=1, max_bytes=total,
                         session_epoch=-1, topics=topics)
        # Kafka also sends the beginning of the next batch, which clients drop.
        p.put(f"{total} bytes in all, {each} of each", 11, " ".join(
            f"{x['partition_index']}:{len(x['records'] or b'') // 1068}"
            for t in answer["responses"] for x in t["partitions"]))


def case_deleted(p):
    """A topic that is deleted and made again is another one."""
    old = p.topic("de")
    put(p, "fill", "de", batch([b"a"], time=1000))
    part = get("de")[0]["partitions"]
    fetch(p, "by id", [{"topic_id": old, "partitions": part}], 13)
    p.quiet("delete_topics", 4, timeout_ms=30000, topic_names=["de"])
    p.until(lambda a: a["topics"][0]["error_code"] == 3, "metadata", 4, topics=[{"name": "de"}],
            allow_auto_topic_creation=0)
    put(p, "after the deletion", "de", batch([b"a"], time=1000))
    p.until(lambda a: not a["topics"][0]["error_code"], "create_topics", 4, timeout_ms=30000,
            topics=[{"name": "de", "num_partitions": 1, "replication_factor": 1}])
    new = p.topic("de")
    p.put("another id", 0, str(new != old))
    fetch(p, "by the old id", [{"topic_id": old, "partitions": part}], 13)
    fetch(p, "by the new id", [{"topic_id": new, "partitions": part}], 13)
    fetch(p, "from the old offset", get("de", 1))


def case_sessions(p):
    """Fetch sessions."""
    p.topic("fs", 2)
    for version in (7, 11, 12):
        fetch(p, "unknown session", get("fs"), version, session_id=12345, session_epoch=1)
        fetch(p, "epoch -1 with a session", get("fs"), version, session_id=12345, session_epoch=-1)
        fetch(p, "epoch 0 with a session", get("fs"), version, session_id=12345, session_epoch=0)
        fetch(p, "epoch 5 without a session", get("fs"), version, session_id=0, session_epoch=5)


def case_wrong_places(p):
    """Requests of other brokers that clients must not send, or may."""
    p.topic("wp")
    put(p, "fill", "wp", batch([b"a"], time=1000))
    fetch(p, "as a replica", get("wp"), replica_id=5)
    fetch(p, "as a debugging consumer", get("wp"), replica_id=-2)


def case_huge(p):
    """The length of a frame is beyond the limit."""
    conn = p.conn()
    conn.socket.sendall(struct.pack(">i", 2**31 - 1))
    p.silence("two thousand million bytes", awaits_close=True)
    conn = p.conn()
    conn.socket.sendall(struct.pack(">i", -1))
    p.silence("negative", awaits_close=True)
