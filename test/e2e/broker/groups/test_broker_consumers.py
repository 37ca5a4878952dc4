# SPDX-License-Identifier: Apache-2.0
"""The consumer protocol (KIP-848) with real clients, with ACLs, and beside Kafka's coordinator."""
import base64
import importlib
import json
import os
import pathlib
import struct
import subprocess
import sys
import threading

import answers
import kafka_env
import kafka_java
import pytest
import secured
from administer import acl_entry
from answer_cases import consumers
from answer_cases.consumers import Classic, Member
from answers import player
from cluster import Cluster
from harness import lacking, poll_until
from znodes import plant_znodes

CONFLUENT_KAFKA = "2.16.2"
OFFSETS = "__consumer_offsets"
SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0, "group.consumer.assignment.interval.ms": 0,
            "group.consumer.heartbeat.interval.ms": 200,
            "group.consumer.min.heartbeat.interval.ms": 200}


def kill_coordinator(cluster, group):
    """It starts again when another broker has the group."""
    def coordinator(node):
        with player(node.port) as p:
            found = p.until(lambda a: not a["error_code"], "find_coordinator", 1, key=group)
        return found["node_id"]

    node = cluster.nodes[coordinator(cluster.nodes[0]) - 1]
    node.kill()
    if len(cluster.nodes) > 1:
        other = next(n for n in cluster.nodes if n is not node)
        poll_until(lambda: coordinator(other) != node.id, 60, cluster.logs)
    node.start()


@pytest.mark.parametrize(("brokers", "is_secured"), [
    (1, False), pytest.param(3, False, marks=pytest.mark.long),
    pytest.param(3, True, marks=pytest.mark.long)])
def test_java_members_change_their_protocol(tmp_path, brokers, is_secured):
    with Cluster(tmp_path, ("broker,controller",) * brokers, SETTINGS) as c:
        argv = [*kafka_java.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                *secured.start(c, is_secured), "-cp", kafka_java.class_path(kafka_java.RELEASE_4),
                os.path.join(kafka_java.HERE, "java4", "Migration.java"), str(brokers)]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as jvm:
            patience = threading.Timer(280, jvm.kill)
            patience.start()
            try:
                for step, kind in enumerate(["Classic", *["Consumer"] * 3, "Classic"]):
                    assert jvm.stdout.readline() == f"{kind} 2\n", c.logs()
                    if brokers > 1 or step == 1:
                        kill_coordinator(c, "g")
                    print(file=jvm.stdin, flush=True)
                assert jvm.stdout.readline() == "committed 5\n"
            finally:
                patience.cancel()
                jvm.kill()
        c.stop()


class Librdkafka:
    """The members of one group, which take turns in one thread."""

    def __init__(self, client, address):
        self.client, self.address = client, address
        self.members, self.owners, self.consumed, self.produced = [], {}, set(), 0
        self.producer = client.Producer({"bootstrap.servers": address, "enable.idempotence": True})

    def add(self, topic, more):
        def assigned(member, partitions):
            for p in partitions:
                assert self.owners.setdefault(p.partition, member) is member

        def revoked(_, partitions):
            for p in partitions:
                del self.owners[p.partition]

        member = self.client.Consumer({"bootstrap.servers": self.address, "group.id": "g",
                                       "auto.offset.reset": "earliest", **more})
        member.subscribe([topic], on_assign=assigned, on_revoke=revoked)
        self.members.append(member)

    def is_settled(self):
        for member in self.members:
            for record in member.consume(100, 0.05):
                assert not record.error() or not record.error().fatal(), record.error()
                if not record.error():
                    self.consumed.add(record.value())
        return (len(self.consumed) == self.produced and len(self.owners) == 6 and
                len(set(map(id, self.owners.values()))) == len(self.members))

    def settle(self, logs):
        for i in range(60):
            self.producer.produce("t", str(self.produced), partition=i % 6)
            self.produced += 1
        poll_until(self.is_settled, 120, logs)


@pytest.fixture
def client(monkeypatch):
    """Debian's librdkafka lacks the consumer protocol, so pip installs one into the cache."""
    home = kafka_env.cache_dir() / f"confluent-kafka-{CONFLUENT_KAFKA}"
    if not (home / "confluent_kafka").exists():
        done = subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", home,
                               f"confluent-kafka=={CONFLUENT_KAFKA}"], capture_output=True,
                              text=True, check=False)
        if done.returncode:
            lacking(f"cannot install confluent-kafka:\n{done.stderr}")
    monkeypatch.syspath_prepend(home)
    return importlib.import_module("confluent_kafka")


@pytest.mark.long
def test_librdkafka_members_change_their_protocol(tmp_path, client):
    classic = {"partition.assignment.strategy": "cooperative-sticky", "heartbeat.interval.ms": 200}
    consumer = {"group.protocol": "consumer"}
    with Cluster(tmp_path, properties=SETTINGS) as c:
        with player(c.start().wait_brokers_known().nodes[0].port) as p:
            made = p.quiet("create_topics", 4, timeout_ms=30000,
                           topics=[{"name": "t", "num_partitions": 6, "replication_factor": 3}])
            assert not made["topics"][0]["error_code"], made
        group = Librdkafka(client, c.addresses)
        for _ in range(2):  # the second assignment has the data of the sticky assignor
            group.add("t", classic)
            group.settle(c.logs)
        by_range = {**consumer, "group.remote.assignor": "range"}
        for topic, settings in [("t", consumer), ("^t$", by_range), ("t", classic), ("t", classic)]:
            group.add(topic, settings)
            group.settle(c.logs)
            kill_coordinator(c, "g")
            group.members.pop(0).close()
            group.settle(c.logs)
        group.producer.flush()
        for member in group.members:
            member.close()
        assert "it becomes a classic group" in "".join(n.log(0) for n in c.nodes)
        c.stop()


def test_members_get_only_topics_that_they_may_describe(make_broker):
    topic, describe, deny, literal, denied = 2, 8, 2, 3, 29
    b = make_broker(authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
                    allow_everyone_if_no_acl_found="true", **SETTINGS)
    with player(b.port) as p:
        consumers.prepare(p, "x-open", 1)
        p.topic("x-secret", 2)
        Member(p, "x-secret", "early").join()
        p.quiet("create_acls", 2, creations=[
            acl_entry(topic, "x-secret", "User:*", describe, deny, literal)])
        p.until(lambda a: a["groups"][0]["error_code"] == denied, "consumer_group_describe", 1,
                group_ids=["x-secret"])
        assert Member(p, "x-secret", "late").join()["error_code"] == denied
        member = Member(p, "x-open", "a")
        member.join(subscribed_topic_names=[], subscribed_topic_regex="x-.*")
        member.wait(1)
    b.stop()


# ---- the records


def make_groups(p, topic_id, suffix):
    """Leaves groups in many states, all with the topic t. Returns their names."""
    def member(group, name, instance=None, **more):
        made = Member(p, group + suffix, name, instance)
        made.join(**{"subscribed_topic_names": ["t"], "rebalance_timeout_ms": 600000, **more})
        return made

    a = member("revoking", "a", rack_id="r")
    member("revoking", "b")
    a.beat("")
    member("away", "a", "one").beat("", member_epoch=-2)
    member("replaced", "a", "one").beat("", member_epoch=-2)
    member("replaced", "b", "one")
    member("pattern", "a", subscribed_topic_names=[], subscribed_topic_regex="t+").wait(4)
    member("empty", "a").beat("", member_epoch=-1)
    member("deleted", "a").beat("", member_epoch=-1)
    p.quiet("delete_groups", 2, groups_names=["deleted" + suffix])
    for group in ("mixed", "downgraded"):
        old = Classic(p, group + suffix, "old")
        old.join()
        old.sync(own=[0])
        new = member(group, "new")
    new.beat("", member_epoch=-1)
    p.quiet("offset_commit", 10, group_id="empty" + suffix, topics=[
        {"topic_id": topic_id, "partitions": [{"partition_index": 1, "committed_offset": 7}]}])
    return [name + suffix for name in ("revoking", "away", "replaced", "pattern", "empty",
                                       "deleted", "mixed", "downgraded")]


def state_of(port, groups):
    with player(port) as p:
        consumers.find(p, "g")
        p.until(lambda a: a["groups"][0]["error_code"] == 69, "consumer_group_describe", 1,
                group_ids=["none"])
        for group in groups:
            p.ask("", "consumer_group_describe", 1, group_ids=[group])
            p.ask("", "offset_fetch", 10, groups=[{"group_id": group, "topics": None}])
        listed = p.quiet("list_groups", 5)["groups"]
        return [a.text for a in p.answers] + sorted(g["group_id"] + g["group_type"] for g in listed)


def segment_of(folder):
    return next(pathlib.Path(folder).glob(f"**/{OFFSETS}-0/*.log"))


def batches_of(folder):
    data = segment_of(folder).read_bytes()
    while data:
        size = 12 + struct.unpack_from(">i", data, 8)[0]
        yield data[:size]
        data = data[size:]


@pytest.mark.long
def test_coordinators_load_the_records_of_each_other(tmp_path, make_server, make_broker):
    settings = {**answers.SETTINGS_4, **SETTINGS, "group.consumer.session.timeout.ms": 600000,
                "group.consumer.max.session.timeout.ms": 600000}
    (tmp_path / "kafka").mkdir()
    kafka = kafka_java.Kafka4(tmp_path / "kafka", settings)
    try:
        with player(kafka.start().port) as p:
            topic_id = consumers.prepare(p, "t")
            groups = make_groups(p, topic_id, "-of-kafka")
        state = state_of(kafka.port, groups)
        theirs = list(batches_of(tmp_path / "kafka"))

        server = make_server()
        b = make_broker(zookeeper=server.hosts, **{**settings, "broker.id": 1})
        state_of(b.port, [])
        plant_znodes(server, {"/brokers/topics/t": json.dumps({
            "version": 3, "topic_id": base64.urlsafe_b64encode(topic_id).decode().rstrip("="),
            "partitions": {str(i): [1] for i in range(4)}}).encode()})
        b.stop()
        segment_of(b.directory).write_bytes(b"".join(theirs))
        assert state_of(b.start().port, groups) == state

        with player(b.port) as p:
            groups += make_groups(p, topic_id, "-of-reeve")
            Member(p, "revoking-of-kafka", "a").beat("", member_epoch=2, topic_partitions=[])
            Member(p, "revoking-of-kafka", "b").beat("", member_epoch=3)
            Member(p, "mixed-of-kafka", "new").beat("", member_epoch=-1)
            p.quiet("delete_groups", 2, groups_names=["empty-of-kafka"])
        state = state_of(b.port, groups)
        b.stop()
        with player(kafka.port) as p:
            p.conn().client = "__admin_client"  # it may produce to an internal topic
            for batch in list(batches_of(b.directory))[len(theirs):]:
                answer = p.quiet("produce", 9, acks=-1, timeout_ms=30000, topic_data=[{
                    "name": OFFSETS, "partition_data": [{"records": bytes(8) + batch[8:]}]}])
                assert answer["responses"][0]["partition_responses"][0]["error_code"] == 0
        kafka.end()
        for got, wanted in zip(state_of(kafka.start().port, groups), state, strict=True):
            assert got == wanted
        assert "ERROR" not in kafka.log(0)
    finally:
        kafka.kill()
        print(kafka.log())
