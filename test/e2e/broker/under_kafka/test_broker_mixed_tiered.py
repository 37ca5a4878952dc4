# SPDX-License-Identifier: Apache-2.0
"""Brokers of both programs share tiered topics: under the controllers of Kafka 4.4, and in
ZooKeeper mode beside Kafka 3.9. tiered_kafka.py says which plug-in Kafka has."""
import signal

import pytest
from cluster import ZOOKEEPER, zookeeper_defaults
from nodes import KAFKA
from releases import REEVE
from tiered import METADATA_TOPIC, SEGMENT_BYTES, Log
from tiered_kafka import SharedCluster, check

pytestmark = pytest.mark.long
REQUEST_TIMED_OUT = 7


@pytest.fixture(params=["KRaft", "ZooKeeper"])
def mixed(request, tmp_path):
    """The first broker is Kafka's, and the second is ours. The list has one partition."""
    keys = {"rlmm.config.remote.log.metadata.topic.num.partitions": 1}
    if request.param == "KRaft":
        c = SharedCluster(tmp_path, ["controller", "broker", "broker"], keys).format()
    else:
        c = SharedCluster(tmp_path, ["broker"] * 2, zookeeper_defaults(2) | keys, mode=ZOOKEEPER,
                          service=request.getfixturevalue("server"))
    with c:
        for node in c.nodes:
            node.program = REEVE if node is c.brokers[1] else KAFKA
        c.start().wait_brokers_known()
        yield c
        c.check_kafka_follows_list()
        assert "Unexpected api key: 30022" not in c.brokers[0].log(0), "it got a BackupRound"


def topic(c, name, *nodes):
    """Kafka 3.9 has no key for small segments, because it needs none."""
    sizes = {"internal.segment.bytes": None, "segment.bytes": SEGMENT_BYTES}
    return c.topic(name, sizes if c.mode == ZOOKEEPER else {}, [n.id for n in nodes])


def test_an_empty_follower_of_each_kind(mixed):
    """It copies only the tail, and learns the epochs and the producers from the other's objects."""
    c = mixed
    for first, second in c.brokers, reversed(c.brokers):
        log = topic(c, f"from-{first.id}", first)
        aborts = log.client.producer(log.topic)
        log.fill(8).fill(15, aborts).end(aborts, commits=False)
        last = log.client.producer()
        at = log.append(last, 0, b"once")
        log.records[at] = b"once"
        log.fill(20).delete_records(5)
        tail = log.wait_offloaded()

        log.move(second, first)
        assert log.local(second) == [tail]
        check(log, 5)
        if second.program == REEVE:  # Kafka deletes the snapshot that it has just downloaded
            assert log.append(last, 0, b"once") == at
        log.fill(25).wait_offloaded()
        assert len(set(log.remote())) == len(log.remote())

        log.lead(first)
        check(log, 5)
        log.delete_records(60)
        log.wait(lambda log=log: len(log.remote()) == 1, "it deletes the segments of both")
        check(log, 60)


@pytest.mark.parametrize("mixed", ["ZooKeeper"], indirect=True)
def test_a_follower_that_diverges_learns_of_a_deletion(mixed):
    """Kafka gives the new log start offset only once: in the response that says it diverges."""
    def is_deleted():
        kafka.ask("elect_leaders", 2, timeout_ms=5000, topic_partitions=[
            {"topic": "t", "partitions": [0]}])
        response = kafka.ask("delete_records", 1, timeout_ms=0, topics=[
            {"name": "t", "partitions": [{"partition_index": 0, "offset": 2}]}])
        return response["topics"][0]["partitions"][0]["error_code"] == REQUEST_TIMED_OUT

    kafka, ours = mixed.brokers
    log = topic(mixed, "t", kafka, ours).fill(3)
    log.lead(ours)  # this epoch gets no records, so Kafka's log lacks it
    log.client.ask("alter_partition_reassignments", 0, timeout_ms=30000, topics=[
        {"name": "t", "partitions": [{"partition_index": 0, "replicas": [kafka.id, ours.id]}]}])
    ours.process.send_signal(signal.SIGSTOP)
    try:
        log.wait(is_deleted, "Kafka leads")
    finally:
        ours.process.send_signal(signal.SIGCONT)
    log.delete_records(2)


def test_a_deleted_topic_leaves_no_segment(mixed):
    """Either kind leads the topic, and either kind leads the list."""
    c = mixed
    c.wait_list_exists()
    for keeper, other in c.brokers, reversed(c.brokers):
        Log(c, METADATA_TOPIC).move(keeper, other)
        for i, nodes in enumerate([[keeper], [other], [keeper, other], [other, keeper]]):
            log = topic(c, f"list-{keeper.id}-{i}", *nodes).fill(25)
            log.wait_uploaded()
            c.administrator().ask("delete_topics", 4, topic_names=[log.topic], timeout_ms=30000)
            log.wait_remote()
    kafka = topic(c, "afterwards", c.brokers[0]).fill(15)
    kafka.wait_offloaded()
    check(kafka)
