# SPDX-License-Identifier: Apache-2.0
"""The settings of which a cluster has one value, from the files of controllers or brokers."""
import kshell
from administer import BROKER, TOPIC, create, error, partitions, produce, settings
from cluster import Cluster
from harness import poll_until

ROLES = ["controller", "broker", "broker"]


def delete(node, name):
    return error(node.port, "delete_topics", 5, topic_names=[name], timeout_ms=20000)


def await_value(brokers, key, value):
    poll_until(lambda: all(settings(b.port, BROKER, b.id)[key] == value for b in brokers), 30, key)


def await_leader(node, leader):
    poll_until(lambda: partitions(node.port, "t")[0]["leader_id"] == leader.id, 30, node.log)


def test_the_file_of_a_controller_counts(tmp_path):
    file = {"num.partitions": "3", "default.replication.factor": "2", "min.insync.replicas": "2",
            "delete.topic.enable": "false", "leader.imbalance.check.interval.seconds": "1",
            "broker.session.timeout.ms": "7000"}
    with Cluster(tmp_path, ROLES) as c:
        controller, one, two = c.nodes
        controller.properties.update({**file, "log.retention.ms": 5000})
        c.start().wait_brokers_known()
        assert "no effect on a node without that role: log.retention.ms\n" in controller.log(0)
        assert file.items() <= settings(two.port, BROKER, two.id).items()
        create(one.port, "plain")
        assert [len(p["replica_nodes"]) for p in partitions(one.port, "plain")] == [2, 2, 2]
        assert settings(one.port, TOPIC, "plain")["min.insync.replicas"] == "2"
        assert delete(one, "plain") == "TOPIC_DELETION_DISABLED"
        assert b"disagree" not in kshell.Shell(one.address).run("status").stdout

        create(one.port, "t", [two.id, one.id])
        two.stop()
        poll_until(lambda: produce(one.port, "t") == "NOT_ENOUGH_REPLICAS", 20, c.logs)
        await_leader(one, two.start())

        controller.stop()
        controller.properties.update({"delete.topic.enable": None, "min.insync.replicas": None,
                                      "unclean.leader.election.enable": "true"})
        controller.start()
        await_value([one, two], "delete.topic.enable", "true")
        assert delete(two, "plain") == "NONE"
        one.stop()
        poll_until(lambda: partitions(two.port, "t")[0]["isr_nodes"] == [two.id], 20, c.logs)
        assert produce(two.port, "t") == "NONE"
        two.stop()
        await_leader(one.start(), one)


def test_brokers_whose_files_disagree_take_one_value_and_are_named(tmp_path):
    with Cluster(tmp_path, ROLES) as c:
        _, one, two = c.nodes
        one.properties["num.partitions"] = 2
        two.properties.update({"num.partitions": 4, "delete.topic.enable": "false"})
        c.start().wait_brokers_known()
        await_value([one, two], "num.partitions", "4")
        text = " ".join(kshell.Shell(one.address).ok("status", "--wait", "30s").split())
        assert "num.partitions: 2 (node 2), 4 (node 3); of these the cluster takes 4" in text
        assert "delete.topic.enable: false (node 3), true (node 2)" in text
        create(one.port, "t")
        assert len(partitions(one.port, "t")) == 4
        assert len(poll_until(lambda: partitions(one.port, "automatic", creates=True))) == 2

        two.stop()
        assert delete(one, "t") == "TOPIC_DELETION_DISABLED"
        poll_until(lambda: error(one.port, "unregister_broker", 0, broker_id=two.id) == "NONE")
        await_value([one], "delete.topic.enable", "true")


def test_the_file_of_a_voter_counts_until_it_is_removed(tmp_path):
    with Cluster(tmp_path, ["controller"] * 3 + ["broker"]) as c:
        strict, broker = c.nodes[0], c.nodes[3]
        strict.properties["min.insync.replicas"] = 2
        c.start()
        await_value([broker], "min.insync.replicas", "2")
        c.kill()
        c.start(c.nodes[1:])
        assert settings(broker.port, BROKER, broker.id)["min.insync.replicas"] == "2"
        kshell.Shell(broker.address).ok("quorum", "remove", strict.id)
        await_value([broker], "min.insync.replicas", "1")
