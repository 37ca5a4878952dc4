# SPDX-License-Identifier: Apache-2.0
"""reeve-broker on the directories of a stopped KRaft cluster: whose metadata count, what the
cluster waits for, and that Kafka stays away. test_broker_kraft_journey.py adds running clients."""
import contextlib
import pathlib
import shutil
import time

import administer
import features
import kwire
import pytest
from administer import acl_entry, configure
from brokers import kcat
from cluster import KRAFT, Cluster
from harness import freeze
from kafka_java import CLUSTER_ID, RELEASE_3, RELEASE_4
from kafka_tools import Tools
from kcat_steps import consume
from kshell import Shell
from logins import AUTHORIZER
from nodes import KAFKA, WAIT_S
from releases import REEVE

GUARD = "taken-over-by-reeve-broker"
KRAFT_LOG = "__cluster_metadata-0"


def begin(c, *options):
    c.format(*options).start()
    c.settle()


def contents(node):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size)
            for path in pathlib.Path(node.data).rglob("*") if path.name != ".lock"}


def read(node, topic):
    return consume(node, topic).split()


def wait_logged(c, node, text):
    c.wait(lambda: text in node.log(0), text)


def ordered(x):
    if isinstance(x, dict):
        return {key: ordered(value) for key, value in x.items()}
    return sorted(map(ordered, x), key=repr) if isinstance(x, list) else x


def describe(node):
    """What must be the same under both programs."""
    configs = node.ask("describe_configs", 1, resources=[
        {"resource_type": kind, "resource_name": name, "configuration_keys": None}
        for kind, name in [(2, "t"), (4, ""), (4, "1"), (16, "a/b")]])["results"]
    return ordered({
        "topics": {t["name"]: [t["topic_id"], len(t["partitions"])]
                   for t in node.ask("metadata", 12, topics=None)["topics"]},
        "configs": [(c["name"], c["value"], c["config_source"])
                    for r in configs for c in r["configs"] if c["config_source"] in (1, 2, 3, 7)],
        "acls": node.ask("describe_acls", 1, resource_type_filter=1, resource_name_filter=None,
                         pattern_type_filter=1, principal_filter=None, host_filter=None,
                         operation=1, permission_type=1)["resources"],
        "quotas": node.ask("describe_client_quotas", 0, components=[])["entries"],
        "users": [(r["user"], r["credential_infos"]) for r in
                  node.ask("describe_user_scram_credentials", 0, users=None)["results"]],
        "features": {name: level for name, level in features.in_force(node.port).items()
                     if name not in ("metadata.version", "kraft.version")}})


def add_entities(node):
    node.ask("create_acls", 1, creations=[
        acl_entry(3, "app-", "User:eve", 3, 2, pattern) for pattern in (3, 4)])
    node.ask("alter_client_quotas", 0, entries=[
        {"entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity],
         "ops": [{"key": "request_percentage", "value": 50.5}]}
        for entity in ([("user", "CN=a/b")], [("user", None), ("client-id", "app")])])
    node.ask("incremental_alter_configs", 1, resources=[
        {"resource_type": 4, "resource_name": name, "configs": [{"name": key, "value": "2000000"}]}
        for name, key in [("", "log.segment.bytes"), ("1", "message.max.bytes")]])
    assert configure(node.port, 16, "a/b", "interval.ms", "60000") == "NONE"


def producer_id(c, node, name):
    def ask():
        answer = node.ask("init_producer_id", 2, transactional_id=name,
                          transaction_timeout_ms=900000)
        return answer["error_code"] == 0 and answer
    node.ask("find_coordinator", 2, key="open", key_type=1)
    return c.wait(ask, "a producer id")


def open_transaction(c, node):
    p = producer_id(c, node, "open")
    node.ask("add_partitions_to_txn", 2, v3_and_below_transactional_id="open",
             v3_and_below_producer_id=p["producer_id"],
             v3_and_below_producer_epoch=p["producer_epoch"],
             v3_and_below_topics=[{"name": "t", "partitions": [0]}])
    batch = kwire.batch([b"open"], attributes=16, time=int(time.time() * 1000), sequence=0,
                        producer=p["producer_id"], producer_epoch=p["producer_epoch"])
    node.ask("produce", 7, transactional_id="open", acks=-1, timeout_ms=9000,
             topic_data=[{"name": "t", "partition_data": [{"index": 0, "records": batch}]}])
    return {"transactional_id": "open", "producer_id": p["producer_id"],
            "producer_epoch": p["producer_epoch"]}


def check_kafka_stays_away(c, node):
    before = contents(node)
    with contextlib.closing(Tools(c.release)) as tools:
        tools.run("kafka-storage.sh", "format", "--ignore-formatted", "-c", node.file,
                  "-t", CLUSTER_ID, *["--standalone"] * (c.dynamic and node in c.controllers))
    assert node.launch(KAFKA).process.wait(WAIT_S) == 1
    assert GUARD in node.log(0)
    assert contents(node) == before


@pytest.mark.parametrize("release", [RELEASE_4, pytest.param(RELEASE_3, marks=pytest.mark.long)])
def test_one_killed_node_keeps_everything(tmp_path, release):
    with Cluster(tmp_path, ["broker,controller"], AUTHORIZER, release, mode=KRAFT) as c:
        (node,) = c.nodes
        begin(c, "--add-scram", "SCRAM-SHA-512=[name=alice,password=secret]")
        c.create("t", [[1]], {"retention.ms": -1})
        add_entities(node)
        kcat(node, "-P", "-t", "t", stdin="first")
        transaction = open_transaction(c, node)
        before, epoch = describe(node), node.partitions()["t", 0]["leader_epoch"]
        features_epoch = features.epoch(node.port)
        assert all(before[part] for part in ("acls", "quotas", "users", "configs"))
        node.kill()

        node.start(REEVE)
        c.settle()
        assert describe(node) == before
        assert node.partitions()["t", 0]["leader_epoch"] > epoch
        assert features.epoch(node.port) > features_epoch
        assert producer_id(c, node, None)["producer_id"] >= 1000
        assert read(node, "t") == ["first"]
        c.wait(lambda: not node.ask("end_txn", 2, **transaction, committed=True)["error_code"],
               "the commit")
        c.wait(lambda: read(node, "t") == ["first", "open"], "the transaction is visible")


@pytest.mark.long
@pytest.mark.parametrize("release", [RELEASE_4, RELEASE_3])
def test_kafka_starts_on_no_node(tmp_path, release):
    with Cluster(tmp_path, ["controller", "broker"], release=release, dynamic=True,
                 mode=KRAFT) as c:
        controller, broker = c.nodes
        broker.properties["log.dirs"] = f"{broker.data}/a,{broker.data}/b"
        begin(c)
        c.create("t", [[2], [2]])
        kcat(broker, "-P", "-t", "t", stdin="kept")
        controller.stop()

        untouched = contents(controller)
        wait_logged(c, controller.launch(REEVE), "the takeover waits for node 2")
        assert contents(controller) == untouched
        controller.stop()
        controller.start(KAFKA)
        c.stop()

        c.start(program=REEVE).settle()
        assert read(broker, "t") == ["kept"]
        assert "counts as crashed" not in broker.log(0)
        c.stop()
        for node in c.nodes:
            check_kafka_stays_away(c, node)
        c.start(program=REEVE).settle()


@pytest.mark.long
def test_the_newest_log_counts_and_a_lost_node_can_be_left_out(tmp_path):
    with Cluster(tmp_path, dynamic=True, mode=KRAFT) as c:
        behind, second, third = c.nodes
        begin(c)
        for topic in ("gone", "again"):
            c.create(topic, [[1, 2, 3]])
            kcat(second, "-P", "-t", topic, stdin="former")
        behind.kill()
        c.settle()
        second.ask("delete_topics", 4, topic_names=["gone", "again"], timeout_ms=30000)
        c.wait(lambda: not any(n.partitions() for n in c.live()), "the topics are gone")
        c.create("again", [[2, 3, 1]])
        kcat(second, "-P", "-t", "again", stdin="later")
        c.kill()

        untouched = [contents(n) for n in c.nodes]
        for node in (behind, second):
            node.launch(REEVE)
        wait_logged(c, second, "the takeover waits for node 3")
        c.stop()
        c.set({"takeover.lost.nodes": "2,3"})
        wait_logged(c, behind.launch(), "at most half of Kafka's voters")
        c.stop()
        assert [contents(n) for n in c.nodes] == untouched

        c.set({"takeover.lost.nodes": "3"})
        c.start([behind, second])
        shell = Shell(second.address)  # the other member of the ISR has crashed, too
        c.wait(lambda: b"waits for broker 3" in shell.run("status").stdout, "the wait is named")
        shell.ok("topic", "elect", "again", "--unclean", "--yes")
        c.settle()
        assert "imported Kafka's metadata" in second.log(0)
        assert list(behind.partitions()) == [("again", 0)]
        assert read(behind, "again") == ["later"]
        assert b"former" in behind.replica("gone", 0)
        assert list(pathlib.Path(behind.data).glob("again-0.*-stray/*.log"))

        third.wipe()
        c.format(only=[third])
        third.start(REEVE)
        assert GUARD in pathlib.Path(third.data, "meta.properties").read_text(encoding="utf-8")
        c.settle()
        c.wait(lambda: second.quorum()[2] == [1, 2, 3], "all vote")
        c.check_replicas()


@pytest.mark.long
def test_a_replica_that_has_lost_records_does_not_lead(tmp_path):
    with Cluster(tmp_path, ["controller", "broker", "broker"],
                 {"broker.session.timeout.ms": 600000}, mode=KRAFT) as c:
        _, leader, follower = c.nodes
        begin(c)
        c.create("t", [[2, 3]])
        c.create("moving", [[2]])
        kcat(leader, "-P", "-t", "t", stdin="a\nb")
        kcat(leader, "-P", "-t", "moving", stdin="x")
        freeze(follower.process.pid)
        administer.reassign(leader.port, "moving", [3])
        c.kill()

        # The leader has lost its records in a crash, and has then stopped cleanly, unregistered.
        data = pathlib.Path(leader.data)
        (data / "t-0" / f"{0:020}.log").write_bytes(b"")
        for checkpoint in data.glob("*-checkpoint"):
            checkpoint.unlink()
        (data / ".kafka_cleanshutdown").write_text('{"version":0,"brokerEpoch":-1}')
        c.start(program=REEVE)
        assert "counts as crashed" in leader.log(0)
        c.wait(lambda: leader.partitions()["moving", 0]["replica_nodes"] == [3], "the move ends")
        c.settle()
        assert read(leader, "t") == ["a", "b"]
        assert read(leader, "moving") == ["x"]


@pytest.mark.long
def test_a_broker_refuses_controllers_without_kafkas_metadata(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        controller, broker = c.nodes
        begin(c)
        c.create("t", [[2]])
        older = tmp_path / "older"
        controller.stop()
        shutil.copytree(controller.data, older)
        controller.start()
        c.create("later", [[2]])
        c.stop()
        untouched = contents(broker)

        controller.wipe()
        c.format(only=[controller])
        controller.start(REEVE)
        assert broker.launch(REEVE).process.wait(WAIT_S) == 1
        assert "metadata that were not taken over from Kafka" in broker.log(0)

        controller.wipe()
        shutil.copytree(older, controller.data)
        broker.launch()
        wait_logged(c, controller.launch(), "node 2 has seen newer metadata than any voter")
        assert contents(broker) == untouched
        assert (pathlib.Path(controller.data) / KRAFT_LOG).exists()


@pytest.mark.long
def test_a_broker_without_a_copy_of_the_log_notices_an_old_controller(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        controller, broker = c.secure().format().nodes
        data, other = pathlib.Path(controller.data), tmp_path / "other"
        controller.start().stop()
        shutil.copytree(data, other)
        controller.start()
        broker.start(REEVE)
        c.create("t", [[2]])
        kcat(broker, "-P", "-t", "t", stdin="kept")
        broker.stop()
        broker.start().stop()
        controller.stop()

        newest = data.rename(tmp_path / "newest")
        other.rename(data)
        wait_logged(c, controller.launch(REEVE), "imported Kafka's metadata")
        assert broker.launch().process.wait(WAIT_S) == 1
        assert "metadata that give it no replica" in broker.log(0)
        controller.stop()
        data.rename(other)
        newest.rename(data)
        c.start(program=REEVE).settle()
        assert read(broker, "t") == ["kept"]


@pytest.mark.long
def test_a_partition_with_an_empty_isr_gets_an_eligible_leader(tmp_path):
    with Cluster(tmp_path, ["controller", "broker", "broker"],
                 {"min.insync.replicas": 2}, mode=KRAFT) as c:
        _, first, last = c.nodes
        last.properties["log.dirs"] = f"{last.data}/a,{last.data}/b"
        begin(c)
        c.create("t", [[2, 3]])
        kcat(first, "-P", "-t", "t", stdin="committed")
        first.stop()
        c.settle()
        kcat(last, "-P", "-t", "t", "-X", "acks=1", stdin="only-here")
        c.stop()

        (folder,) = pathlib.Path(last.data).glob("*/t-0")
        other = folder.parent.with_name("b" if folder.parent.name == "a" else "a")
        shutil.copytree(folder, other / f"t-0.{1:032}-future")
        stray = shutil.copytree(folder, other / f"t-0.{2:032}-stray")
        c.set({"takeover.lost.nodes": "2"})
        c.start([c.nodes[0], last], REEVE).settle()
        first.start(REEVE)
        c.settle()
        c.wait(lambda: read(last, "t") == ["committed", "only-here"], "both records")
        c.wait(lambda: (other / "t-0").exists() and not folder.exists(), "the move ends")
        assert list(stray.glob("*.log"))
