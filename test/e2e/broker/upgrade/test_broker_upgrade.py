# SPDX-License-Identifier: Apache-2.0
"""Upgrades of running clusters from the programs of earlier releases."""
import contextlib
import glob
import json
import pathlib

import brokers
import features
import kclient
import kmixed
import kraft
import pytest
import releases
from brokers import kcat
from churn import Churn
from harness import poll_until
from kafka_java import RELEASE_4
from kazoo.client import KazooClient
from stream import Stream
from traffic import Traffic

OFFSETS, TXNS, PARTITIONS = "__consumer_offsets", "__transaction_state", 3
# Each has a negative hash, which Kafka puts into partition 2 and the former release into 0.
GROUP, COMMITS, ABANDONS = "group0", "group3", "group6"


class Cluster(kclient.Client):
    def __init__(self, zk, folder, n):
        self.zk = zk
        self.all = [brokers.Broker(folder / f"broker{i}", zk.hosts, broker_id=i,
                                   default_replication_factor=n, zookeeper_session_timeout_ms=4000,
                                   offsets_topic_num_partitions=PARTITIONS,
                                   transaction_state_log_num_partitions=PARTITIONS,
                                   transaction_state_log_min_isr=1) for i in range(n)]
        super().__init__(self.all)

    def create_topics(self):
        """In two steps, as Kafka does."""
        ids = list(range(len(self.all)))
        topic = {"version": 2, "partitions": {p: ids[p:] + ids[:p] for p in range(PARTITIONS)}}
        settings = {"version": 1, "config": {"cleanup.policy": "compact"}}
        client = KazooClient(self.zk.hosts)
        client.start()
        for name in OFFSETS, TXNS:
            for parent, value in ("/config/topics", settings), ("/brokers/topics", topic):
                client.ensure_path(parent)
                client.create(f"{parent}/{name}", json.dumps(value).encode())
        client.stop()
        client.close()

    def start_former(self):
        for b in self.all:
            b.binary = releases.binary(releases.EARLY_0_1)
            b.start().binary = None
        self.wait_whole()

    def wait_whole(self):
        def whole():
            answer = self.ask("metadata", 1, topics=None)
            return len(answer["brokers"]) == len(self.all) and all(
                len(p["isr_nodes"]) == len(self.all) for t in answer["topics"]
                for p in t["partitions"])
        poll_until(whole, 60, self.all[0].log)

    def partitions_with(self, topic, name):
        files = glob.glob(f"{self.all[0].directory}/**/{topic}-*/*.log", recursive=True)
        return {int(path.parent.name.rpartition("-")[2]) for path in map(pathlib.Path, files)
                if name.encode() in path.read_bytes()}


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
    cluster.commit(GROUP, "t", 1)
    cluster.produce("t", ABANDONS, cluster.producer(ABANDONS))
    cluster.produce("t", COMMITS, me := cluster.producer(COMMITS))
    cluster.commit(GROUP, "t", 2, me)
    kcat(cluster.all[0], "-P", "-t", "t", stdin="last\n")
    return me


def finish(cluster, me):
    assert cluster.committed(GROUP, "t") == 1
    cluster.end_transaction(me)
    cluster.producer(ABANDONS)  # its successor aborts the transaction
    assert cluster.committed(GROUP, "t", stable=True) == 2
    got = kcat(cluster.all[0], "-C", "-q", "-c", 3, "-t", "t", "-o", "beginning")
    assert got.split() == ["first", COMMITS, "last"]


@pytest.mark.long
@pytest.mark.parametrize("n", [1, 3])
def test_brokers_are_upgraded_one_by_one(make_cluster, n):
    cluster = make_cluster(n)
    cluster.start_former()
    me = fill(cluster)
    assert cluster.partitions_with(OFFSETS, GROUP) == cluster.partitions_with(TXNS, COMMITS) == {0}
    for b in cluster.all:
        b.restart()
        cluster.wait_whole()
        assert cluster.committed(GROUP, "t") == 1
    finish(cluster, me)


def test_a_new_cluster_has_the_hash_of_kafka(make_cluster):
    cluster = make_cluster(1)
    cluster.all[0].start()
    me = fill(cluster)
    assert cluster.partitions_with(OFFSETS, GROUP) == cluster.partitions_with(TXNS, COMMITS) == {2}
    cluster.all[0].restart()
    finish(cluster, me)


@pytest.mark.long
def test_topics_of_kafka_with_former_records_need_the_setting(make_cluster):
    cluster = make_cluster(1)
    [broker] = cluster.all
    cluster.create_topics()
    cluster.start_former()
    me = fill(cluster)
    broker.stop()
    with contextlib.suppress(AssertionError):  # it may end before it says that it serves
        broker.start()
    assert broker.process.wait(60) != 0
    assert "Set coordinator.hash=former" in broker.log()
    broker.settings["coordinator_hash"] = "former"
    broker.start()
    finish(cluster, me)


def replace(c, member, is_earlier):
    if member.alive():
        member.stop()
    c.start(member, "R", binary=releases.binary(releases.V0_1) if is_earlier else None)
    c.settle()


@pytest.mark.long
def test_the_features_are_raised_after_an_upgrade_under_load(make_server, tmp_path_factory):
    def flows():
        stream.flows()
        load.goes_on()

    folder = tmp_path_factory.mktemp("upgrade")
    with contextlib.closing(kmixed.Cluster(folder, make_server(), 3, 3, {})) as c:
        first = c.members[0]
        for member in c.members:
            replace(c, member, True)
        c.create("t", [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
        load = kmixed.Load(c, RELEASE_4)
        with Stream(folder, ",".join(m.address for m in c.members)) as stream:
            flows()
            for is_earlier in (False, True):  # going back is possible
                replace(c, first, is_earlier)
                flows()
            replace(c, first, False)
            highest = features.supported(first.port)
            for member in c.members[1:]:
                flows()
                assert "only supports" in features.update(first.port, highest)
                replace(c, member, False)
            assert features.in_force(first.port) == {}
            first.program.wait_logged(" feature set ")
            assert features.update(first.port, highest) is None
            for member in c.members:
                features.wait_for(member.port, highest)
            c.wait(lambda: all(any(t["topic_id"]) for m in c.members
                               for t in m.ask("metadata", 12, topics=None)["topics"]), "ids")
            flows()
            for member in c.members:  # clients learn of them when they connect
                replace(c, member, False)
                flows()
            assert features.update(first.port, {"transaction.version": 0},
                                   features.DOWNGRADE) is None
            load.goes_on()  # a producer changes its version after two transactions
            for member in c.members:
                flows()
                replace(c, member, True)
                features.wait_for(c.members[-1].port, {})  # the others have fallen by themselves
            flows()
        load.finish()


@pytest.mark.long
@pytest.mark.parametrize("roles", [["broker,controller"] * 3, ["controller", "broker"] * 3],
                         ids=["combined", "separate"])
def test_a_rolling_upgrade_from_0_2(tmp_path, roles):
    def goes_on(after):
        c.settle()
        traffic.goes_on(after)
        churn.goes_on()

    with kraft.cluster(tmp_path, roles, {"broker.session.timeout.ms": None}) as c:
        for node in c.nodes:
            node.binary = releases.binary(releases.V0_2)
        with Traffic(c.start(program=kraft.REEVE)) as traffic:
            # That release places no replica on a broker that is down.
            with Churn(c.brokers, accept=["INVALID_REPLICATION_FACTOR"]) as churn:
                goes_on("the start")
                for node in c.nodes:
                    node.stop()
                    traffic.goes_on(f"the stop of {node.id}")
                    node.binary = None
                    node.start()
                    goes_on(f"the upgrade of {node.id}")
                    if node is c.brokers[1]:  # so that a new controller directs an old broker
                        c.brokers[2].restart()
                        goes_on("a restart of the last old broker")
            c.brokers[0].stop()
            with Churn(c.brokers) as churn:
                goes_on("a stop after the upgrade")
                c.brokers[0].start()
            traffic.finish()
