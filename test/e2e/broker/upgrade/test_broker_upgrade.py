# SPDX-License-Identifier: Apache-2.0
"""Upgrades of running clusters from the programs of earlier releases."""
import json

import features
import kclient
import pytest
import releases
from brokers import kcat
from churn import Churn
from cluster import Cluster, kraft_defaults, zookeeper_defaults
from kafka_java import RELEASE_4
from kcat_steps import wait_in_sync
from kshell import Shell
from recorded import ABANDONS, COMMITS, GROUP
from releases import REEVE
from stream import Stream
from traffic import Traffic
from verifiable import Load

OFFSETS, TXNS, PARTITIONS = "__consumer_offsets", "__transaction_state", 3


def settings(replicas):
    return {"default.replication.factor": replicas, "zookeeper.session.timeout.ms": 4000,
            "offsets.topic.num.partitions": PARTITIONS, "transaction.state.log.min.isr": 1,
            "transaction.state.log.num.partitions": PARTITIONS}


def partitions_with(c, topic, name):
    return {int(path.parent.name.rpartition("-")[2])
            for path in c.nodes[0].folders(f"{topic}-*/*.log")
            if name.encode() in path.read_bytes()}


def fill(k):
    """Commits offset 1, and leaves two transactions open. The returned one commits offset 2."""
    kcat(k.brokers[0], "-P", "-t", "t", stdin="first\n")
    k.commit(GROUP, "t", 1)
    k.produce("t", ABANDONS, k.producer(ABANDONS))
    k.produce("t", COMMITS, me := k.producer(COMMITS))
    k.commit(GROUP, "t", 2, me)
    kcat(k.brokers[0], "-P", "-t", "t", stdin="last\n")
    return me


def finish(k, me):
    assert k.committed(GROUP, "t") == 1
    k.end_transaction(me)
    k.producer(ABANDONS)  # its successor aborts the transaction
    assert k.committed(GROUP, "t", stable=True) == 2
    got = kcat(k.brokers[0], "-C", "-q", "-c", 3, "-t", "t", "-o", "beginning")
    assert got.split() == ["first", COMMITS, "last"]


@pytest.mark.long
@pytest.mark.parametrize("n", [1, 3])
def test_brokers_are_upgraded_one_by_one(on_service, n):
    c = on_service(n, settings(n), start=False)
    c.start(program=releases.EARLY_0_1).settle()
    me = fill(k := kclient.Client(c.nodes))
    assert partitions_with(c, OFFSETS, GROUP) == partitions_with(c, TXNS, COMMITS) == {0}
    for node in c.nodes:
        node.replace(REEVE)
        c.wait_brokers_known()
        wait_in_sync(node, n)
        assert k.committed(GROUP, "t") == 1
    finish(k, me)


def test_a_new_cluster_has_the_hash_of_kafka(on_service):
    c = on_service(1, settings(1))
    me = fill(k := kclient.Client(c.nodes))
    assert partitions_with(c, OFFSETS, GROUP) == partitions_with(c, TXNS, COMMITS) == {2}
    c.nodes[0].restart()
    finish(k, me)


@pytest.mark.long
def test_topics_of_kafka_with_former_records_need_the_setting(on_service):
    c = on_service(1, settings(1), start=False)
    [broker] = c.nodes
    topic = {"version": 2, "partitions": {p: [broker.id] for p in range(PARTITIONS)}}
    config = {"version": 1, "config": {"cleanup.policy": "compact"}}
    for name in OFFSETS, TXNS:  # in two steps, as Kafka does
        for parent, value in ("/config/topics", config), ("/brokers/topics", topic):
            c.zk.create(f"{parent}/{name}", json.dumps(value).encode(), makepath=True)
    c.start(program=releases.EARLY_0_1).settle()
    me = fill(k := kclient.Client(c.nodes))
    broker.stop()
    assert broker.launch(REEVE).process.wait(60) != 0
    assert "Set coordinator.hash=former" in broker.log()
    broker.properties["coordinator.hash"] = "former"
    broker.start()
    finish(k, me)


@pytest.mark.long
def test_the_features_are_raised_after_an_upgrade_under_load(on_service):
    def flows():
        stream.flows()
        load.goes_on()

    def replace(node, program):
        node.replace(program)
        c.settle()

    c = on_service(3, zookeeper_defaults(), start=False, tick_ms=2000)
    first = c.start(program=releases.V0_1).wait_brokers_known().nodes[0]
    c.create("t", [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    load = Load(c, RELEASE_4)
    with Stream(c.directory, c.addresses) as stream:
        flows()
        for program in (REEVE, releases.V0_1):  # going back is possible
            replace(first, program)
            flows()
        replace(first, REEVE)
        highest = features.supported(first.port)
        for node in c.nodes[1:]:
            flows()
            assert "only supports" in features.update(first.port, highest)
            replace(node, REEVE)
        assert features.in_force(first.port) == {}
        first.wait_logged(" feature set ")
        assert features.update(first.port, highest) is None
        for node in c.nodes:
            features.wait_for(node.port, highest)
        c.wait(lambda: all(any(t["topic_id"]) for m in c.nodes
                           for t in m.ask("metadata", 12, topics=None)["topics"]), "ids")
        flows()
        for node in c.nodes:  # clients learn of them when they connect
            replace(node, REEVE)
            flows()
        assert features.update(first.port, {"transaction.version": 0}, features.DOWNGRADE) is None
        load.goes_on()  # a producer changes its version after two transactions
        for node in c.nodes:
            flows()
            replace(node, releases.V0_1)
            features.wait_for(c.nodes[-1].port, {})  # the others have fallen by themselves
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

    with Cluster(tmp_path, roles, {**kraft_defaults(), "broker.session.timeout.ms": None}) as c:
        c.start(program=releases.V0_2)
        with Traffic(c) as traffic:
            # That release places no replica on a broker that is down.
            with Churn(c.brokers, accept=["INVALID_REPLICATION_FACTOR"]) as churn:
                goes_on("the start")
                for node in c.nodes:
                    node.stop()
                    traffic.goes_on(f"the stop of {node.id}")
                    node.start(REEVE)
                    goes_on(f"the upgrade of {node.id}")
                    if node is c.brokers[1]:  # so that a new controller directs an old broker
                        c.brokers[2].restart()
                        goes_on("a restart of the last old broker")
            c.brokers[0].stop()
            with Churn(c.brokers) as churn:
                goes_on("a stop after the upgrade")
                c.brokers[0].start()
            traffic.finish()


@pytest.mark.long
def test_a_rolling_upgrade_from_0_3_and_back(tmp_path):
    with Cluster(tmp_path, ["broker,controller"] * 3, kraft_defaults()) as c:
        c.start(program=releases.V0_3)
        with Traffic(c) as traffic:
            with Churn(c.brokers) as churn:
                for program in REEVE, releases.V0_3, REEVE:
                    for node in c.nodes:
                        node.stop()
                        node.start(program)
                        c.settle()
                        traffic.goes_on(f"the start of {program} on {node.id}")
                        churn.goes_on()
            traffic.finish()


@pytest.mark.long
def test_events_and_top_do_not_ask_0_3(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "broker"]) as c:
        c.nodes[1].program = releases.V0_3
        shell = Shell(c.start().wait_brokers_known().addresses)
        assert shell.json("events")["silent_brokers"] == [2]
        assert b"left out: 2" in shell.run("top").stderr
        assert "not offered" not in c.nodes[1].log(0)
