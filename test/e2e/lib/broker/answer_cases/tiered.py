# SPDX-License-Identifier: Apache-2.0
"""Tiered storage, as clients see it. A segment has ten offsets, and the record at offset N has the
time 1000 + 10 N."""
import time

from answer_cases.configs import BROKER, DELETE, SET, TOPIC, change, resource
from answer_cases.records import TRANSACTIONAL, data, fetch, get
from answer_cases.txns import Producer, topics
from kafka_java import class_path
from kwire import batch
from tiered import (
    EARLIEST,
    FIRST_LOCAL,
    LAST_UPLOADED,
    LATEST,
    MAX_TIME,
    NEXT_TO_UPLOAD,
    batches,
    committed,
    tier_defaults,
)

SETTINGS = {**tier_defaults(1), "remote.fetch.max.wait.ms": 30000}
ON, COPY_OFF, DELETES = ("remote.storage.enable", "remote.log.copy.disable",
                         "remote.log.delete.on.disable")
SMALL = {"internal_segment_bytes": 700, "retention_ms": -1}  # a batch has 70 bytes
TIERED = {**SMALL, "remote_storage_enable": "true", "local_retention_bytes": 1}


def store(folder, is_kafka):
    if not is_kafka:
        (folder / "bucket").mkdir()
        return {"rsm.config.storage.root": folder / "bucket"}
    return {"remote.log.storage.manager.class.name":
            "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
            "remote.log.storage.manager.class.path": class_path("tiered"),
            "remote.log.metadata.manager.listener.name": "PLAINTEXT",
            "rsm.config.dir": folder / "bucket", "log.initial.task.delay.ms": 100}


def append(p, topic, records, **more):
    p.until(lambda a: not a["responses"][0]["partition_responses"][0]["error_code"], "produce", 8,
            acks=-1, timeout_ms=10000, topic_data=data(topic, records), **more)


def fill(p, topic, offsets):
    for offset in offsets:
        append(p, topic, batch([b"%02d" % offset], time=1000 + 10 * offset))


def search(topic, when, **more):
    return {"replica_id": -1, "timeout_ms": 30000, **more, "topics": [
        {"name": topic, "partitions": [{"partition_index": 0, "timestamp": when}]}]}


def reaches(p, topic, when, offset):
    p.until(lambda a: a["topics"][0]["partitions"][0]["offset"] == offset, "list_offsets", 11,
            **search(topic, when))


def example(p, topic, **more):
    """Offsets 0 to 34, of which only those from 30 on are local."""
    p.topic(topic, **{**TIERED, **more})
    fill(p, topic, range(35))
    reaches(p, topic, FIRST_LOCAL, 30)


def offsets(p, step, topic, *times):
    for when in times or (LATEST, EARLIEST, MAX_TIME, FIRST_LOCAL, LAST_UPLOADED, NEXT_TO_UPLOAD):
        p.ask(f"{step}, at {when}", "list_offsets", 11, **search(topic, when))


def first_batch(p, step, topic, offset, version=11, **more):
    """How much more a response has is the broker's choice."""
    fetch(p, step, get(topic, offset, partition_max_bytes=1), version, max_wait_ms=30000, **more)


def consume(p, step, topic, offset, end, isolation_level=1):
    found = []
    while offset < end:
        part = p.until(lambda a: a["responses"][0]["partitions"][0]["records"], "fetch", 11,
                       replica_id=-1, max_wait_ms=500, min_bytes=1, topics=get(topic, offset),
                       isolation_level=isolation_level)["responses"][0]["partitions"][0]
        found += [at for at, _ in committed(part) if at >= offset]
        offset = max(last for _, last, *_ in batches(part["records"])) + 1
    p.put(step, 11, str(found))


def alter(p, step, topic, settings, only=0):
    changes = [(key, DELETE if value is None else SET, value) for key, value in settings.items()]
    p.ask(step, "incremental_alter_configs", 1, validate_only=only,
          resources=[change(TOPIC, topic, *changes)])
    p.settle()


def delete_records(p, topic, offset):
    p.ask(f"delete to {offset}", "delete_records", 1, timeout_ms=30000, topics=[
        {"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}])


def case_offsets(p):
    example(p, "o")
    for when in (LATEST, EARLIEST, MAX_TIME, FIRST_LOCAL, LAST_UPLOADED, NEXT_TO_UPLOAD):
        p.each(f"at {when}", "list_offsets", **search("o", when))
    offsets(p, "a search", "o", 0, 1000, 1001, 1090, 1091, 1155, 1290, 1291, 1340, 1341)
    p.topic("o-empty", **TIERED)
    offsets(p, "empty", "o-empty")
    p.topic("o-local", **SMALL, local_retention_bytes=1)
    fill(p, "o-local", range(35))
    offsets(p, "not tiered", "o-local")


def case_times_out_of_order(p):
    p.topic("u", **TIERED)
    for offset in range(35):
        append(p, "u", batch([b"xx"], time={13: 9000, 25: 5000}.get(offset, 1000)))
    reaches(p, "u", FIRST_LOCAL, 30)
    offsets(p, "a search", "u", MAX_TIME, 1001, 5000, 9000, 9001)


def case_fetch(p):
    example(p, "f")
    for version in p.versions("fetch", last=12):
        first_batch(p, "inside a segment", "f", 15, version)
    for offset in (0, 9, 10, 29, 30, 36):
        first_batch(p, f"at {offset}", "f", offset)
    first_batch(p, "committed", "f", 15, isolation_level=1)
    consume(p, "all", "f", 0, 35)
    found = p.quiet("describe_log_dirs", 1, topics=[{"topic": "f", "partitions": [0]}])
    p.put("bytes on the disk", 1,
          str(found["results"][0]["topics"][0]["partitions"][0]["partition_size"]))
    p.ask("the end of an epoch", "offset_for_leader_epoch", 3, replica_id=-1, topics=[
        {"topic": "f", "partitions": [{"partition": 0, "leader_epoch": 0}]}])


def case_transactions(p):
    """An aborted transaction spans three remote segments, and a committed one lies inside it."""
    def write(producer, count):
        p.until(lambda a: not a["results_by_topic_v3_and_below"][0]["results_by_partition"][0][
            "partition_error_code"], "add_partitions_to_txn", 3,
                v3_and_below_topics=topics("t", 0),
                **{"v3_and_below_" + k: v for k, v in producer.values().items()})
        for _ in range(count):
            append(p, "t", batch([b"xx"], time=1000, attributes=TRANSACTIONAL, producer=producer.id,
                                 producer_epoch=producer.epoch, sequence=producer.sequence),
                   transactional_id=producer.name)
            producer.sequence += 1

    p.topic("t", **TIERED, segment_ms=1 << 62)
    aborts, commits = Producer(p, "t-aborts"), Producer(p, "t-commits")
    fill(p, "t", range(12))
    write(aborts, 10)
    write(commits, 3)
    commits.end("commit", True)
    reaches(p, "t", LATEST, 26)
    write(aborts, 8)
    reaches(p, "t", FIRST_LOCAL, 10)
    offsets(p, "open", "t", LAST_UPLOADED, NEXT_TO_UPLOAD)
    consume(p, "open", "t", 0, 12)
    aborts.end("abort", False)
    reaches(p, "t", LATEST, 35)
    fill(p, "t", range(35, 50))
    reaches(p, "t", FIRST_LOCAL, 48)
    for offset in (0, 15, 24, 33):
        consume(p, f"committed from {offset}", "t", offset, 50)
    consume(p, "uncommitted", "t", 0, 50, isolation_level=0)
    offsets(p, "the time of a marker", "t", 5000)


def case_delete_records(p):
    example(p, "d")
    for offset in (15, 30, 33):
        delete_records(p, "d", offset)
        offsets(p, f"from {offset}", "d", EARLIEST, FIRST_LOCAL, NEXT_TO_UPLOAD, 0)
        first_batch(p, f"below {offset}", "d", offset - 1)
        first_batch(p, f"at {offset}", "d", offset)
    offsets(p, "nothing is remote", "d", LAST_UPLOADED)


def case_retention(p):
    example(p, "r")
    alter(p, "by size", "r", {"retention.bytes": "1400"})
    reaches(p, "r", EARLIEST, 10)
    offsets(p, "by size", "r")
    consume(p, "by size", "r", 10, 35)
    p.topic("r-time", **TIERED, segment_ms=1 << 62)
    fill(p, "r-time", range(20))
    for _ in range(15):
        append(p, "r-time", batch([b"xx"], time=int(time.time() * 1000)))
    reaches(p, "r-time", FIRST_LOCAL, 30)
    alter(p, "by time", "r-time", {"retention.ms": "3600000"})
    reaches(p, "r-time", EARLIEST, 20)
    consume(p, "by time", "r-time", 20, 35)


def case_idle(p):
    """The active segment is closed, copied and deleted."""
    p.topic("i", **TIERED)
    fill(p, "i", range(5))
    alter(p, "by time", "i", {"local.retention.ms": "1"})
    reaches(p, "i", FIRST_LOCAL, 5)
    offsets(p, "all is remote", "i")
    offsets(p, "a search", "i", 1020, 1041)
    consume(p, "all", "i", 0, 5)


def case_enable(p):
    p.topic("e", **SMALL, local_retention_bytes=1)
    fill(p, "e", range(35))
    alter(p, "later", "e", {ON: "true"})
    reaches(p, "e", FIRST_LOCAL, 30)
    offsets(p, "later", "e")
    consume(p, "all", "e", 0, 35)
    p.topic("e-compact", cleanup_policy="compact")
    alter(p, "compacted", "e-compact", {ON: "true"})
    alter(p, "compacted before", "e-compact", {ON: "true", "cleanup.policy": "delete"})


def case_disable(p):
    example(p, "x")
    alter(p, "off", "x", {ON: "false"})
    alter(p, "the key goes", "x", {ON: None})
    alter(p, "no copies, with local retention", "x", {COPY_OFF: "true"})
    alter(p, "no copies", "x", {COPY_OFF: "true", "local.retention.bytes": "-2"})
    fill(p, "x", range(35, 45))
    offsets(p, "no copies", "x")
    consume(p, "no copies", "x", 0, 45)
    alter(p, "copies again", "x", {COPY_OFF: "false", "local.retention.bytes": "1"})
    reaches(p, "x", FIRST_LOCAL, 40)
    alter(p, "off, and deleted", "x", {ON: "false", DELETES: "true"})
    reaches(p, "x", EARLIEST, 40)
    offsets(p, "off", "x")
    first_batch(p, "off", "x", 39)
    alter(p, "on again", "x", {ON: "true"})
    fill(p, "x", range(45, 55))
    reaches(p, "x", FIRST_LOCAL, 50)
    offsets(p, "on again", "x")
    consume(p, "on again", "x", 40, 55)


def case_settings(p):
    p.topic("s", remote_storage_enable="true")
    for text in (
            "cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy=",
            "local.retention.ms=-3", "local.retention.ms=-1",
            "local.retention.ms=-1 retention.ms=-1", "local.retention.ms=5 retention.ms=5",
            "local.retention.ms=6 retention.ms=5", "local.retention.bytes=-1",
            "local.retention.bytes=-1 retention.bytes=5",
            "local.retention.bytes=6 retention.bytes=5", "remote.copy.lag.ms=-2",
            "remote.copy.lag.ms=-1", "remote.copy.lag.ms=5 local.retention.ms=5",
            "remote.copy.lag.ms=6 local.retention.ms=5",
            "remote.copy.lag.bytes=6 local.retention.bytes=5",
            f"{COPY_OFF}=true local.retention.ms=5 retention.ms=5",
            f"{COPY_OFF}=true local.retention.ms=4 retention.ms=5"):
        settings = dict(word.split("=") for word in text.split())
        alter(p, f"alter {text}", "s", settings, only=1)
        for on in "true", "false":
            answer = p.quiet("create_topics", 4, validate_only=1, timeout_ms=30000, topics=[{
                "name": "s-new", "num_partitions": 1, "replication_factor": 1,
                "configs": [{"name": k, "value": v} for k, v in {ON: on, **settings}.items()]}])
            p.put(f"create {text} {ON}={on}", 4, str(answer["topics"][0]["error_code"]))
    p.ask("a topic", "describe_configs", 4, resources=[resource(
        TOPIC, "s", ON, COPY_OFF, DELETES, "local.retention.ms", "local.retention.bytes",
        "remote.copy.lag.ms", "remote.copy.lag.bytes")])
    p.ask("a key of the list", "describe_configs", 4, resources=[resource(
        BROKER, "1", "rlmm.config.remote.log.metadata.topic.num.partitions")])


def case_list(p):
    name = "__remote_log_metadata"
    p.ask("the topic", "metadata", 9, topics=[{"name": name}], allow_auto_topic_creation=0)
    for key in ("cleanup.policy", "retention.ms", ON):
        p.ask(key, "describe_configs", 4, resources=[resource(TOPIC, name, key)])
