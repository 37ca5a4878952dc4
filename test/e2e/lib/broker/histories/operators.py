# SPDX-License-Identifier: Apache-2.0
"""The steps of an operator: settings, DeleteRecords, retention, compaction, other leaders.

Retention and compaction are off between the steps. A step turns one of them on, waits until it has
done its work, and turns it off again. So the moment of that work is the same for both programs.
"""
from . import codecs
from .client import DAY_MS, errors
from .cluster import Cluster, produce_request, settings_request, wait

SIZED, TIMED, ROLLED, REPLICATED = "sized", "timed", "rolled", "replicated"  # see history.py


def choices(h):
    """The values that the settings of this history can have. None is the default."""
    some = {"cleanup.policy": ["delete", "compact", "compact", "compact,delete"],
            "delete.retention.ms": [0, 0, 100 * DAY_MS],
            "index.interval.bytes": [0, 100, 300, None],
            "message.timestamp.type": ["LogAppendTime", None, None, None],
            "message.timestamp.before.max.ms": [19 * DAY_MS, *[None] * 7],
            "message.timestamp.after.max.ms": [DAY_MS, *[None] * 7],
            "min.compaction.lag.ms": [5 * DAY_MS, 12 * DAY_MS, None, None, None]}
    if h.inherits:  # the old formats have no field for the time at which a tombstone goes
        some["delete.retention.ms"] = [100 * DAY_MS]
    if h.layout == SIZED:
        return {**some, "segment.bytes": [250, 500, 1200], "max.message.bytes": [300, None, None],
                "compression.type": ["uncompressed", None, None]}
    if h.layout != ROLLED:
        some["segment.ms"] = [DAY_MS // 4, 9 * DAY_MS // 4]
    return {**some, "compression.type": [*codecs.NAMES, *[None] * 5]}


def first_settings(h):
    chosen = {key: h.pick(*values) for key, values in choices(h).items()}
    return {key: value for key, value in chosen.items() if value is not None}


def configure(h, settings):
    response = h.client.step(h.pick(0, 1), "incremental_alter_configs", h.version(0, 1),
                             settings_request(h.topic, settings))
    if not errors(response):
        h.settings.update(settings)
        h.had_append_time |= bool(settings.get("message.timestamp.type"))
    yield Cluster.wait_for_settings


def for_one_cleanup(h, settings):
    yield from configure(h, settings)
    yield Cluster.wait_for_cleanup
    yield from configure(h, dict.fromkeys(settings))


def change_setting(h):
    key, values = h.pick(*choices(h).items())
    yield from configure(h, {key: h.pick(*values)})


def roll(h):
    yield from configure(h, {"segment.ms": 1})
    for partition in h.partitions:
        text, data = h.maker.later_batch()
        response = h.client.call(partition.leader, "produce", 8,
                                 produce_request(h.topic, {partition.index: data}))
        h.client.note(f"produce v8 {partition.index}:{text}",
                      h.client.response_text("produce", 8, response))
    yield from configure(h, {"segment.ms": None})


def delete_records(h):
    partition = h.partition()
    offset = h.offset(partition)
    if h.chance(0.7):
        offset = min(offset, h.offset(partition))
    response = h.client.step(partition.leader, "delete_records", h.version(0, 2), {
        "timeout_ms": 60_000, "topics": [{"name": h.topic, "partitions": [
            {"partition_index": partition.index, "offset": offset}]}]})
    if not errors(response):
        partition.start = response["topics"][0]["partitions"][0]["low_watermark"]
        yield Cluster.wait_for_cleanup


def expire(h):
    if not h.same_segments or h.compacted:
        return
    if h.layout == SIZED and h.chance(0.5):
        yield from for_one_cleanup(h, {"retention.bytes": h.pick(0, 400, 1000, 3000)})
    else:
        days = max(1, h.random.randrange(6) - h.maker.day)
        yield from for_one_cleanup(h, {"retention.ms": 1 if h.chance(0.2) else days * DAY_MS})
    h.look()


def compact(h):
    if not h.same_segments or "compact" not in h.settings["cleanup.policy"]:
        return
    h.compacted = True
    yield from for_one_cleanup(h, {"min.cleanable.dirty.ratio": 0})
    h.read_logs()


def move_leader(h):
    if h.layout != REPLICATED:
        return
    partition = h.partition()
    partition.replicas.reverse()
    h.client.step(h.cluster.controller(), "alter_partition_reassignments", 0, {
        "timeout_ms": 60_000, "topics": [{"name": h.topic, "partitions": [
            {"partition_index": partition.index, "replicas": partition.replicas}]}]})

    def is_known(broker):
        parts = h.cluster.metadata(broker, h.topic)["topics"][0]["partitions"]
        return any(p["partition_index"] == partition.index and
                   p["replica_nodes"] == partition.replicas for p in parts)
    wait(lambda: all(map(is_known, partition.replicas)), "the new order of the replicas")
    yield Cluster.wait_for_leaders
