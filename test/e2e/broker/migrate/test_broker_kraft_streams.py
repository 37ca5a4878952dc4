# SPDX-License-Identifier: Apache-2.0
"""The ids of Kafka's streams groups are used again under reeve-broker, and Kafka then loads their
partition. `make e2e-long ONLY=kraft_streams` runs this."""
import contextlib

import pytest
from cluster import KRAFT, Cluster
from coordinators import coordinator, delete_group, succeed
from kwire import Conn
from nodes import KAFKA
from releases import REEVE

pytestmark = pytest.mark.long
OFFSETS = "__consumer_offsets"
# Each group is named after its fate. This is the type that Kafka reports in the end.
TYPES = {"untouched": "streams", "classic": "classic", "consumer": "consumer", "share": "share"}


def commit(c, group):
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 7}]}]
    succeed(c, lambda: c.nodes[0].ask(
        "offset_commit", 9, group_id=group, generation_id_or_member_epoch=-1,
        topics=topics)["topics"][0]["partitions"][0])


def committed(c, group):
    found = succeed(c, lambda: c.nodes[0].ask("offset_fetch", 7, group_id=group, topics=None))
    return [p["committed_offset"] for t in found["topics"] for p in t["partitions"]]


def make_streams_group(c, name, has_member):
    with Conn(coordinator(c, name).port) as conn:
        commit(c, name)
        assert conn.streams_heartbeat(name, "t", 0) == 0
        assert has_member or conn.streams_heartbeat(name, "t", -1) == 0


def use_again(c, node):
    join = {"group_id": "classic", "session_timeout_ms": 60000, "rebalance_timeout_ms": 60000,
            "protocol_type": "other", "protocols": [{"name": "p", "metadata": b""}]}
    member = succeed(c, lambda: node.ask("join_group", 3, **join))
    succeed(c, lambda: node.ask("sync_group", 2, group_id="classic", member_id=member["member_id"],
                                generation_id=member["generation_id"]))
    succeed(c, lambda: node.ask(
        "consumer_group_heartbeat", 1, group_id="consumer", member_id="new", member_epoch=0,
        rebalance_timeout_ms=60000, subscribed_topic_names=["t"], topic_partitions=[]))
    delete_group(c, node, "deleted")


def compact(c, node):
    """Waits until the tombstone has gone that has ended the classic state of "consumer"."""
    c.tool("kafka-configs.sh", "--alter", "--topic", OFFSETS, "--add-config",
           "segment.ms=100,delete.retention.ms=0,min.cleanable.dirty.ratio=0")

    def is_gone():
        commit(c, "untouched")
        with contextlib.suppress(FileNotFoundError):
            return b"\0\2\0\x08consumer" not in node.replica(OFFSETS, 0)
        return False

    c.wait(is_gone, "the compaction")


@pytest.mark.parametrize("is_compacted", [False, True])
def test_kafka_loads_what_has_followed_a_streams_group(tmp_path, is_compacted):
    keys = {"offsets.topic.num.partitions": 1, "log.cleaner.backoff.ms": 100}
    with Cluster(tmp_path, ["broker,controller"], keys, mode=KRAFT) as c:
        (node,) = c.format().start().nodes
        c.create("t", [[node.id]])
        for name in *TYPES, "deleted":
            make_streams_group(c, name, has_member=name in ("consumer", "deleted"))
        c.tool("kafka-features.sh", "disable", "--feature", "streams.version")

        node.replace(REEVE)
        assert all(committed(c, name) == [7] for name in TYPES)
        use_again(c, node)
        if is_compacted:
            compact(c, node)
        delete_group(c, node, "share")
        succeed(c, lambda: node.ask("alter_share_group_offsets", 0, group_id="share", topics=[
            {"topic_name": "t", "partitions": [{"partition_index": 0, "start_offset": 0}]}]))

        c.stop()
        c.run_everywhere("move", "back")
        node.start(KAFKA)
        assert all(committed(c, name) == [7] for name in TYPES if name != "share")
        listed = node.ask("list_groups", 5)["groups"]
        assert {g["group_id"]: g["group_type"].lower() for g in listed} == TYPES
