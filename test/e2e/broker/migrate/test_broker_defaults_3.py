# SPDX-License-Identifier: Apache-2.0
"""A cluster that comes from Kafka 3.9 keeps its defaults until metadata.version is raised."""
import time

import features
import kwire
import pytest
from administer import TOPIC, create, error, placed_topic, settings
from cluster import KRAFT, Cluster
from features import DOWNGRADE, UPGRADE
from kafka_java import RELEASE_3
from releases import REEVE

AS_3 = ("NONE", "NONE", str(2**63 - 1))
AS_4 = ("INVALID_TIMESTAMP", "INVALID_CONFIG", "3600000")
LEVEL_3_9, LEVEL_4_0 = 21, 22


def behaviour(port):
    """What becomes of a record that is two hours ahead and of small segments, and the default."""
    ahead = kwire.batch([b"x"], time=int(time.time() + 7200) * 1000)
    return (error(port, "produce", 9, acks=-1, timeout_ms=5000,
                  topic_data=[{"name": "t", "partition_data": [{"records": ahead}]}]),
            error(port, "create_topics", 7, timeout_ms=20000, validate_only=True,
                  topics=[placed_topic("small", [], {"segment.bytes": 2000})]),
            settings(port, TOPIC, "t").get("message.timestamp.after.max.ms"))


def set_level(port, level, kind):
    assert features.update(port, {"metadata.version": level}, kind) is None


def test_the_defaults_follow_the_level(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        (node,) = c.start().nodes
        create(node.port, "t")
        assert behaviour(node.port) == AS_4
        set_level(node.port, LEVEL_4_0, UPGRADE)
        set_level(node.port, LEVEL_3_9, DOWNGRADE)
        assert behaviour(node.port) == AS_3
        node.stop()
        node.start()
        c.settle()
        assert behaviour(node.port) == AS_3
        set_level(node.port, LEVEL_4_0, UPGRADE)
        assert behaviour(node.port) == AS_4


def test_a_cluster_that_moves_from_zookeeper_keeps_them(tmp_path, make_server):
    keys = {"zookeeper.connect": make_server().hosts}
    with Cluster(tmp_path, ["broker,controller"], keys) as c:
        (node,) = c.nodes
        both, node.properties = node.properties, keys | node.without_roles()
        create(node.start().port, "t")
        assert behaviour(node.port) == AS_3
        node.stop()
        node.properties = both
        c.start().settle()
        assert behaviour(node.port) == AS_3
        assert node.command("move", "in").returncode == 0
        c.stop()
        c.set({"zookeeper.connect": None})
        c.start().settle()
        assert behaviour(node.port) == AS_3
        set_level(node.port, LEVEL_4_0, UPGRADE)
        assert behaviour(node.port) == AS_4


@pytest.mark.long
def test_under_kafkas_controller_and_after_the_takeover(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], release=RELEASE_3, mode=KRAFT) as c:
        controller, broker = c.format().start().nodes
        create(broker.port, "t")
        c.settle()
        assert behaviour(broker.port) == AS_3
        told = broker.command("--check-config").stderr
        assert f"log.message.timestamp.after.max.ms changes from {AS_3[2]} to {AS_4[2]}" in told
        assert "segment.bytes that a topic can be given changes from 14 to 1048576" in told
        broker.stop()
        broker.start(REEVE)
        c.settle()
        assert behaviour(broker.port) == AS_3
        c.stop()
        c.start([controller, broker], REEVE).settle()
        assert behaviour(broker.port) == AS_3
        set_level(broker.port, LEVEL_4_0, UPGRADE)
        assert behaviour(broker.port) == AS_4
