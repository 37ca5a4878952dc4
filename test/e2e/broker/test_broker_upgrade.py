# SPDX-License-Identifier: Apache-2.0
"""Offsets and open transactions that were stored with the former hash survive an upgrade, and a
cluster gets its features after one.

REEVE_EARLIER_BROKER may name a reeve-broker without features. Without it the present program stands
in, with inter.broker.protocol.version=2.7.

REEVE_FORMER_BROKER may name a reeve-broker of the release with that hash. Without it the present
program stands in: it gets coordinator.hash=former, and topics that look like those of that release.
"""
import contextlib
import glob
import json
import os
import pathlib

import brokers
import features
import harness
import kmixed
import kwire
import pytest
from brokers import kcat
from cases_records import TRANSACTIONAL, data
from harness import poll_until
from kafka_java import RELEASE_4
from kazoo.client import KazooClient
from stream import Stream

FORMER = os.environ.get("REEVE_FORMER_BROKER")
EARLIER = os.environ.get("REEVE_EARLIER_BROKER")
OFFSETS, TXNS, PARTITIONS = "__consumer_offsets", "__transaction_state", 3
# Each has a negative hash, which Kafka puts into partition 2 and the former release into 0.
GROUP, COMMITS, ABANDONS = "group0", "group3", "group6"
GROUP_KEY, TXN_KEY = 0, 1


def errors(value):
    """Whether an answer has an error code anywhere."""
    if isinstance(value, dict):
        return any(v if k.endswith("error_code") else errors(v) for k, v in value.items())
    return isinstance(value, list) and any(map(errors, value))


class Cluster:
    def __init__(self, zk, folder, n):
        self.zk = zk
        self.all = [brokers.Broker(folder / f"broker{i}", zk.hosts, broker_id=i,
                                   default_replication_factor=n, zookeeper_session_timeout_ms=4000,
                                   offsets_topic_num_partitions=PARTITIONS,
                                   transaction_state_log_num_partitions=PARTITIONS,
                                   transaction_state_log_min_isr=1) for i in range(n)]

    def create_topics(self, at_once):
        """As the former release does it, or in two steps as Kafka does."""
        ids = list(range(len(self.all)))
        topic = {"version": 2, "partitions": {p: ids[p:] + ids[:p] for p in range(PARTITIONS)}}
        settings = {"version": 1, "config": {"cleanup.policy": "compact"}}
        client = KazooClient(self.zk.hosts)
        client.start()
        for name in OFFSETS, TXNS:
            writer = client.transaction() if at_once else client
            for parent, value in ("/config/topics", settings), ("/brokers/topics", topic):
                client.ensure_path(parent)
                writer.create(f"{parent}/{name}", json.dumps(value).encode())
            if at_once:
                writer.commit()
        client.stop()
        client.close()

    def start_former(self, monkeypatch):
        with monkeypatch.context() as patch:
            for b in self.all:
                if FORMER:
                    patch.setattr(brokers, "BIN", FORMER)
                else:
                    b.settings["coordinator_hash"] = "former"
                b.start().settings.pop("coordinator_hash", None)
        self.wait_whole()

    def wait_whole(self):
        def whole():
            answer = self.ask("metadata", 1, topics=None)
            return len(answer["brokers"]) == len(self.all) and all(
                len(p["isr_nodes"]) == len(self.all) for t in answer["topics"]
                for p in t["partitions"])
        poll_until(whole, 60, self.all[0].log)

    def ask(self, request, version, to=lambda: 0, **values):
        """Repeats a request until broker to() answers without an error."""
        def attempt():
            with contextlib.closing(kwire.Conn(self.all[to()].port)) as conn:
                last[0] = conn.ask(request, version, values)
            return not errors(last[0])
        last = [None]
        poll_until(attempt, 30, lambda: f"{last[0]}\n{self.all[0].log()}")
        return last[0]

    def coordinator(self, kind, key):
        return lambda: self.ask("find_coordinator", 1, key=key, key_type=kind)["node_id"]

    def commit(self, offset):
        self.ask("offset_commit", 7, self.coordinator(GROUP_KEY, GROUP), group_id=GROUP,
                 topics=offsets(offset))

    def committed(self, stable=False):
        answer = self.ask("offset_fetch", 7, self.coordinator(GROUP_KEY, GROUP), group_id=GROUP,
                          topics=[{"name": "t", "partition_indexes": [0]}], require_stable=stable)
        return answer["topics"][0]["partitions"][0]["committed_offset"]

    def begin(self, name):
        """Begins a transaction with one record. Returns what names its producer."""
        def leader():
            answer = self.ask("metadata", 1, topics=[{"name": "t"}])
            return answer["topics"][0]["partitions"][0]["leader_id"]
        me = self.init(name)
        self.ask("add_partitions_to_txn", 3, self.coordinator(TXN_KEY, name),
                 v3_and_below_topics=[{"name": "t", "partitions": [0]}],
                 **{"v3_and_below_" + k: v for k, v in me.items()})
        records = kwire.batch([name.encode()], attributes=TRANSACTIONAL, time=-1, sequence=0,
                              producer=me["producer_id"], producer_epoch=me["producer_epoch"])
        self.ask("produce", 8, leader, acks=-1, timeout_ms=10000, transactional_id=name,
                 topic_data=data("t", records))
        return me

    def init(self, name):
        answer = self.ask("init_producer_id", 4, self.coordinator(TXN_KEY, name),
                          transactional_id=name, transaction_timeout_ms=600000)
        return {"transactional_id": name, "producer_id": answer["producer_id"],
                "producer_epoch": answer["producer_epoch"]}

    def partitions_with(self, topic, name):
        files = glob.glob(f"{self.all[0].directory}/**/{topic}-*/*.log", recursive=True)
        return {int(path.parent.name.rpartition("-")[2]) for path in map(pathlib.Path, files)
                if name.encode() in path.read_bytes()}


def offsets(offset):
    return [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]


@pytest.fixture
def make_cluster(make_server, tmp_path):
    def make(n):
        made.append(Cluster(make_server({"tickTime": 500}), tmp_path, n))
        return made[0]

    made = []
    yield make
    for b in made[0].all:
        b.kill()


def fill(cluster):
    """Commits offset 1, and leaves two transactions open. The returned one commits offset 2."""
    kcat(cluster.all[0], "-P", "-t", "t", stdin="first\n")
    cluster.commit(1)
    cluster.begin(ABANDONS)
    me = cluster.begin(COMMITS)
    cluster.ask("add_offsets_to_txn", 3, cluster.coordinator(TXN_KEY, COMMITS), group_id=GROUP,
                **me)
    cluster.ask("txn_offset_commit", 3, cluster.coordinator(GROUP_KEY, GROUP), group_id=GROUP,
                topics=offsets(2), **me)
    kcat(cluster.all[0], "-P", "-t", "t", stdin="last\n")
    return me


def finish(cluster, me):
    assert cluster.committed() == 1
    cluster.ask("end_txn", 3, cluster.coordinator(TXN_KEY, COMMITS), committed=True, **me)
    cluster.init(ABANDONS)  # its successor aborts the transaction
    assert cluster.committed(stable=True) == 2
    got = kcat(cluster.all[0], "-C", "-q", "-c", 3, "-t", "t", "-o", "beginning")
    assert got.split() == ["first", COMMITS, "last"]


@pytest.mark.parametrize("n", [1, 3])
def test_brokers_are_upgraded_one_by_one(make_cluster, monkeypatch, n):
    cluster = make_cluster(n)
    if not FORMER:
        cluster.create_topics(at_once=True)
    cluster.start_former(monkeypatch)
    me = fill(cluster)
    assert cluster.partitions_with(OFFSETS, GROUP) == cluster.partitions_with(TXNS, COMMITS) == {0}
    for b in cluster.all:
        b.restart()
        cluster.wait_whole()
        assert cluster.committed() == 1
    finish(cluster, me)


def test_a_new_cluster_has_the_hash_of_kafka(make_cluster):
    cluster = make_cluster(1)
    cluster.all[0].start()
    me = fill(cluster)
    assert cluster.partitions_with(OFFSETS, GROUP) == cluster.partitions_with(TXNS, COMMITS) == {2}
    cluster.all[0].restart()
    finish(cluster, me)


def test_topics_of_kafka_with_former_records_need_the_setting(make_cluster, monkeypatch):
    cluster = make_cluster(1)
    [broker] = cluster.all
    cluster.create_topics(at_once=False)
    cluster.start_former(monkeypatch)
    me = fill(cluster)
    broker.stop()
    with contextlib.suppress(AssertionError):  # it may end before it says that it serves
        broker.start()
    assert broker.process.wait(60) != 0
    assert "Set coordinator.hash=former" in broker.log()
    broker.settings["coordinator_hash"] = "former"
    broker.start()
    finish(cluster, me)


def replace(c, member, is_earlier, monkeypatch):
    if member.alive():
        member.stop()
    with monkeypatch.context() as patch:
        if is_earlier and EARLIER:
            patch.setattr(brokers, "BIN", EARLIER)
        stand_in = {"inter.broker.protocol.version": "2.7"} if is_earlier and not EARLIER else {}
        c.start(member, "R", **stand_in)
    c.settle()


def test_the_features_are_raised_after_an_upgrade_under_load(make_server, tmp_path_factory,
                                                             monkeypatch):
    """The long way adds producers, consumers and transactions of Java 4."""
    def flows():
        stream.flows()
        if load:
            load.goes_on()

    folder = tmp_path_factory.mktemp("upgrade")
    with contextlib.closing(kmixed.Cluster(folder, make_server(), 3, 3, {})) as c:
        first = c.members[0]
        for member in c.members:
            replace(c, member, True, monkeypatch)
        c.create("t", [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
        load = kmixed.Load(c, RELEASE_4) if harness.LONG_S else None
        with Stream(folder, ",".join(m.address for m in c.members)) as stream:
            flows()
            for is_earlier in (False, True):  # going back is possible
                replace(c, first, is_earlier, monkeypatch)
                flows()
            replace(c, first, False, monkeypatch)
            highest = features.supported(first.port)
            for member in c.members[1:]:
                flows()
                assert "only supports" in features.update(first.port, highest)
                replace(c, member, False, monkeypatch)
            assert features.in_force(first.port) == {}
            first.program.wait_logged(" feature set ")
            assert features.update(first.port, highest) is None
            for member in c.members:
                features.wait_for(member.port, highest)
            c.wait(lambda: all(any(t["topic_id"]) for m in c.members
                               for t in m.ask("metadata", 12, topics=None)["topics"]), "ids")
            flows()
            for member in c.members if load else [first]:  # clients learn of them when they connect
                replace(c, member, False, monkeypatch)
                flows()
            assert features.update(first.port, {"transaction.version": 0},
                                   features.DOWNGRADE) is None
            if load:
                load.goes_on()  # a producer changes its version after two transactions
            for member in c.members if load else [first]:
                flows()
                replace(c, member, True, monkeypatch)
                features.wait_for(c.members[-1].port, {})  # the others have fallen by themselves
            flows()
        if load:
            load.finish()
