# SPDX-License-Identifier: Apache-2.0
"""Changes of one topic at several brokers, of which some have old metadata."""
import concurrent.futures
import os
import signal

import administer
import harness
import kwire
import pytest
from administer import TOPIC

SET, APPEND = 0, 2
REPLICAS = "leader.replication.throttled.replicas"


@pytest.fixture
def nodes(on_service):
    return on_service(3, tick_ms=2000).nodes


def alteration(key, value, operation=SET):
    change = {"name": key, "value": value, "config_operation": operation}
    return {"resources": [{"resource_type": TOPIC, "resource_name": "t", "configs": [change]}]}


def alter_at_once(nodes, *alterations):
    """Returns the names of the errors."""
    with concurrent.futures.ThreadPoolExecutor(len(alterations)) as pool:
        return list(pool.map(
            lambda i: administer.error(nodes[i % len(nodes)].port, "incremental_alter_configs", 1,
                                       **alterations[i]), range(len(alterations))))


def create(nodes, partitions=1):
    topic = administer.placed_topic("t", [[nodes[0].id]] * partitions)
    assert administer.error(nodes[0].port, "create_topics", 7, timeout_ms=20000,
                            topics=[topic]) == "NONE"
    for node in nodes:
        harness.poll_until(lambda n=node: len(administer.partitions(n.port, "t")) == partitions,
                           20, node.log)


def is_name_free(node):
    """Only the broker that has deleted a topic knows that at once."""
    return administer.error(node.port, "create_topics", 7, timeout_ms=20000, validate_only=True,
                            topics=[administer.placed_topic("t", [[node.id]])]) == "NONE"


def test_no_concurrent_change_of_settings_is_lost(nodes):
    create(nodes)
    items = [f"0:{i}" for i in range(12)]
    changes = [alteration(REPLICAS, item, APPEND) for item in items]
    assert set(alter_at_once(nodes, alteration("retention.ms", "-1"), *changes)) == {"NONE"}
    assert administer.configure(nodes[0].port, TOPIC, "t", "segment.ms", "7000000") == "NONE"
    now = administer.settings(nodes[0].port, TOPIC, "t")
    assert (now["retention.ms"], sorted(now[REPLICAS].split(","))) == ("-1", sorted(items))


def test_concurrent_settings_cannot_contradict_each_other(nodes):
    create(nodes)
    errors = alter_at_once(nodes, alteration("min.compaction.lag.ms", "2000"),
                           alteration("max.compaction.lag.ms", "1000"))
    assert sorted(errors) == ["INVALID_CONFIG", "NONE"]


@pytest.mark.parametrize("name", ["create_partitions", "incremental_alter_configs"])
def test_a_frozen_broker_does_not_bring_back_a_deleted_topic(nodes, name):
    """Whether it serves the request with the old topic or the new one is left to chance."""
    port, frozen = nodes[0].port, nodes[2]
    create(nodes, 2)
    assert administer.configure(port, TOPIC, "t", "retention.ms", "1000") == "NONE"
    harness.poll_until(
        lambda: administer.settings(frozen.port, TOPIC, "t")["retention.ms"] == "1000", 20,
        frozen.log)
    request = alteration("segment.ms", "7000000") if name != "create_partitions" else {
        "topics": [{"name": "t", "count": 3, "assignments": None}], "timeout_ms": 20000}
    with kwire.Conn(frozen.port) as conn:
        conn.ask("api_versions", 0, {})
        harness.freeze(frozen.process.pid)
        try:
            conn.send(conn.frame(name, 1, request))
            assert administer.error(port, "delete_topics", 4, topic_names=["t"],
                                    timeout_ms=30000) == "NONE"
            harness.poll_until(lambda: is_name_free(nodes[1]), 20, nodes[1].log)
            create(nodes[1::-1], 2)
        finally:
            os.kill(frozen.process.pid, signal.SIGCONT)
        conn.answer(name, 1)
    assert administer.configure(port, TOPIC, "t", "segment.jitter.ms", "1") == "NONE"
    assert administer.settings(port, TOPIC, "t")["retention.ms"] != "1000"
    assert administer.partitions(port, "t")[0]["replica_nodes"] == [nodes[1].id]
