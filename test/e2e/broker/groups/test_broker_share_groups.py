# SPDX-License-Identifier: Apache-2.0
"""The coordinators of share groups on three brokers, with Kafka's tool, and beside Kafka's own."""
import base64
import json
import pathlib
import struct

import answers
import harness
import kafka_java
import pytest
from answer_cases.records import data
from answer_cases.share_groups import ACKNOWLEDGED, AVAILABLE, Member, State, batches
from answers import player
from cluster import Cluster
from harness import poll_until
from kwire import batch
from znodes import plant_znodes

SETTINGS = {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 5,
            "group.share.assignment.interval.ms": 0}
PARTITIONS, RECORDS = 6, 20
RETRIABLE = {14, 15, 16}


def coordinator(cluster, group):
    with player(next(n for n in cluster.nodes if n.alive()).port) as p:
        found = p.until(lambda a: not a["error_code"] and cluster.nodes[a["node_id"] - 1].alive(),
                        "find_coordinator", 1, key=group)
    return cluster.nodes[found["node_id"] - 1]


def ask(cluster, api, version, error_of=lambda a: a["error_code"], **values):
    """Asks the coordinator of group g, and retries as a client does."""
    def attempt():
        with player(coordinator(cluster, "g").port) as p:
            got.append(p.quiet(api, version, **values))
        return error_of(got[-1]) not in RETRIABLE

    got = []
    poll_until(attempt, 60, cluster.logs)
    return got[-1]


def offsets(cluster):
    found = ask(cluster, "describe_share_group_offsets", 1, lambda a: a["groups"][0]["error_code"],
                groups=[{"group_id": "g", "topics": [
                    {"topic_name": "t", "partitions": list(range(PARTITIONS))}]}])
    return [(p["start_offset"], p["lag"]) for p in found["groups"][0]["topics"][0]["partitions"]]


def alter(cluster, starts):
    answer = ask(cluster, "alter_share_group_offsets", 0, group_id="g", topics=[
        {"topic_name": "t", "partitions": [{"partition_index": i, "start_offset": at}
                                           for i, at in enumerate(starts)]}])
    return answer["error_code"] or {p["error_code"] for p in answer["responses"][0]["partitions"]}


def fill(cluster):
    with player(cluster.nodes[0].port) as p:
        p.until(lambda a: len(a["brokers"]) == len(cluster.nodes), "metadata", 12, topics=[])
        p.quiet("create_topics", 4, timeout_ms=30000, topics=[
            {"name": "t", "num_partitions": PARTITIONS, "replication_factor": len(cluster.nodes)}])
        found = p.until(lambda a: [x["leader_id"] > 0 for x in a["topics"][0]["partitions"]] ==
                        [True] * PARTITIONS, "metadata", 12, topics=[{"name": "t"}])
    for x in found["topics"][0]["partitions"]:
        with player(cluster.nodes[x["leader_id"] - 1].port) as p:
            p.until(lambda a: not a["responses"][0]["partition_responses"][0]["error_code"],
                    "produce", 8, acks=-1, timeout_ms=30000,
                    topic_data=data("t", batch([b""] * RECORDS), x["partition_index"]))


def test_offsets_outlast_each_broker(tmp_path):
    with Cluster(tmp_path, properties=SETTINGS) as c:
        fill(c.start())
        starts = list(range(PARTITIONS))
        assert alter(c, starts) == {0}
        victims = c.nodes if harness.LONG_S else [coordinator(c, "g")]
        for node in victims:
            node.kill()
            poll_until(lambda at=starts: offsets(c) == [(s, RECORDS - s) for s in at], 60, c.logs)
            starts = [s + 1 for s in starts]
            assert alter(c, starts) == {0}
            node.start()
        with player(coordinator(c, "g").port) as p:
            m = Member(p, "g", "m")
            m.settle(["t"], PARTITIONS)
            m.leave()
        assert [s for s, _ in offsets(c)] == starts
        deleted = ask(c, "delete_groups", 2, lambda a: a["results"][0]["error_code"],
                      groups_names=["g"])
        assert deleted["results"][0]["error_code"] == 0
        assert offsets(c) == [(-1, -1)] * PARTITIONS
        c.stop()


@pytest.mark.long
def test_kafka_share_groups(tmp_path):
    def tool(*args):
        out = kafka_java.tool(c.nodes[0], "consumer.group.ShareGroupCommand", *args,
                              release=kafka_java.RELEASE_4)
        return [line.split() for line in out.splitlines() if line.strip()]

    with Cluster(tmp_path, properties=SETTINGS) as c:
        fill(c.start())
        with player(coordinator(c, "g").port) as p:
            m = Member(p, "g", "m")
            m.settle(["t"], PARTITIONS)
            assert tool("--list", "--state")[1:] == [["g", "Stable"]]
            members = tool("--describe", "--group", "g", "--members", "--verbose")
            assert members[1][:2] == ["g", "m"] and members[1][-1] == "t:0,1,2,3,4,5"
            m.leave()
        assert "Empty" in tool("--describe", "--group", "g", "--state")[1]
        tool("--reset-offsets", "--group", "g", "--all-topics", "--to-latest", "--execute")
        tool("--reset-offsets", "--group", "g", "--topic", "t:1", "--to-earliest", "--execute")
        assert [row[-2:] for row in tool("--describe", "--group", "g")[1:3]] == \
            [["20", "0"], ["0", "20"]]
        assert tool("--delete-offsets", "--group", "g", "--topic", "t")[-1] == ["t", "Successful"]
        assert offsets(c) == [(-1, -1)] * PARTITIONS
        assert "successful." in tool("--delete", "--group", "g")[0]
        assert tool("--list") == []


# ---- records

TOPICS = "__consumer_offsets", "__share_group_state"
UPDATES = 7  # enough for a second snapshot


def make_groups(p, topic_id, suffix):
    names = [name + suffix for name in ("stable", "empty", "deleted")]
    for name in names:
        state, a = State(p, name, topic_id), Member(p, name, "a")
        a.settle(["t"], 2)
        p.quiet("read_share_group_state", 0, **state.request(leader_epoch=3))
        for i in range(UPDATES):
            state.write(leader_epoch=3, start_offset=i, delivery_complete_count=i + 1,
                        state_batches=batches((3 * i, 3 * i, ACKNOWLEDGED, 1),
                                              (50, 60 + i, AVAILABLE, i % 3)))
        if name == names[0]:
            Member(p, name, "b").beat("", subscribed_topic_names=["t", "u"], rack_id="r")
        else:
            a.leave()
    p.quiet("delete_groups", 2, groups_names=names[2:])
    return names


def state_of(port, topic_id, groups):
    with player(port) as p:
        Member(p, "none", "")  # waits for the load
        for group in groups:
            state = State(p, group, topic_id)
            p.ask("", "share_group_describe", 1, group_ids=[group])
            p.ask("", "describe_share_group_offsets", 0,
                  groups=[{"group_id": group, "topics": None}])
            state.ask("", "summary", 1)
            state.ask("", "read", leader_epoch=2)
            state.ask("", "read", leader_epoch=3)
        return [a.text for a in p.answers]


def log_of(folder, topic):
    return next(pathlib.Path(folder).glob(f"**/{topic}-0/*.log"))


def produce(p, topic, records):
    p.conn().client = "__admin_client"  # it may produce to an internal topic
    while records:
        size = 12 + struct.unpack_from(">i", records, 8)[0]
        answer = p.quiet("produce", 9, acks=-1, timeout_ms=30000,
                         topic_data=data(topic, bytes(8) + records[8:size], 0))
        assert answer["responses"][0]["partition_responses"][0]["error_code"] == 0
        records = records[size:]


@pytest.mark.long
def test_coordinators_load_the_records_of_each_other(tmp_path, make_server, make_broker):
    settings = {**SETTINGS, **answers.SETTINGS_4, "group.share.session.timeout.ms": 600000,
                "group.share.max.session.timeout.ms": 600000,
                "share.coordinator.snapshot.update.records.per.snapshot": 5}
    (tmp_path / "kafka").mkdir()
    kafka = kafka_java.Kafka4(tmp_path / "kafka", settings)
    try:
        with player(kafka.start().port) as p:
            topic_id = p.topic("t", 2)
            groups = make_groups(p, topic_id, "-of-kafka")
        state = state_of(kafka.port, topic_id, groups)
        theirs = {t: log_of(tmp_path / "kafka", t).read_bytes() for t in TOPICS}

        server = make_server()
        b = make_broker(zookeeper=server.hosts, **{**settings, "broker.id": 1})
        plant_znodes(server, {"/brokers/topics/t": json.dumps({
            "version": 3, "topic_id": base64.urlsafe_b64encode(topic_id).decode().rstrip("="),
            "partitions": {"0": [1], "1": [1]}}).encode()})
        state_of(b.port, topic_id, ["none"])  # creates the topics
        b.kill()
        for t in TOPICS:
            log_of(b.directory, t).write_bytes(theirs[t])
        assert state_of(b.start().port, topic_id, groups) == state

        with player(b.port) as p:
            groups += make_groups(p, topic_id, "-of-reeve")
            Member(p, "stable-of-kafka", "b").leave()
            p.quiet("alter_share_group_offsets", 0, group_id="empty-of-reeve", topics=[
                {"topic_name": "t", "partitions": [{"partition_index": 1, "start_offset": 4}]}])
            p.quiet("delete_groups", 2, groups_names=["empty-of-kafka"])
        state = state_of(b.port, topic_id, groups)
        b.stop()
        with player(kafka.port) as p:
            for t in TOPICS:
                produce(p, t, log_of(b.directory, t).read_bytes()[len(theirs[t]):])
        kafka.end()
        # Our records have epoch -1 until a leader reads them. Only Kafka shows that, instead of 0.
        assert [text.replace(" leader_epoch=-1", "")
                for text in state_of(kafka.start().port, topic_id, groups)] == state
        errors = [line for line in kafka.log(0).splitlines() if "ERROR" in line]
        # state_of() reads with a fenced epoch, and reads the state of deleted groups.
        assert all("Read request leader epoch" in line or "Read on uninitialized" in line
                   for line in errors), errors
    finally:
        kafka.kill()
