# SPDX-License-Identifier: Apache-2.0
"""What administrators gain where the broker differs from Kafka on purpose.

The reasons in test/kafka-suite/exceptions.txt name these tests."""
import features
import pytest
from administer import (
    BROKER,
    TOPIC,
    configure,
    create,
    error,
    move_logs,
    produce,
    settings,
)
from cluster import Cluster
from kafka_java import CLUSTER_ID
from kwire import ask


@pytest.fixture
def c(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as made:
        yield made


def test_a_plan_may_leave_a_topic_with_the_longest_name_where_it_is(make_broker, tmp_path):
    """Its folder cannot move, because the name of the copy would be too long."""
    one, two, name = tmp_path / "one", tmp_path / "two", "x" * 249
    b = make_broker(log_dirs=f"{one},{two}")
    create(b.port, name)
    assert produce(b.port, name) == "NONE"
    (old,) = tmp_path.glob(f"*/{name}-0")
    assert move_logs(b.port, old.parent, [0], name)
    assert not move_logs(b.port, two if old.parent == one else one, [0], name)


def test_a_console_finds_the_settings_that_kafka_lacks(c):
    (node,) = c.start().nodes
    assert settings(node.port, BROKER, node.id)["self.healing.mode"] == "advise"
    assert configure(node.port, BROKER, node.id, "self.healing.mode", "off") == "NONE"
    assert settings(node.port, BROKER, node.id)["self.healing.mode"] == "off"


def test_min_insync_replicas_follows_the_file_and_can_be_removed(c):
    """With Kafka both make Strimzi restart its brokers without end (its issues 11685 and 11854)."""
    (node,) = c.start().nodes
    assert features.in_force(node.port)["eligible.leader.replicas.version"] == 1
    create(node.port, "t")

    def minimum():
        return settings(node.port, TOPIC, "t").get("min.insync.replicas")

    node.stop()
    node.properties["min.insync.replicas"] = 2
    node.start()
    c.wait(lambda: minimum() == "2", "the file counts")
    for name in "", node.id:
        assert configure(node.port, BROKER, name, "min.insync.replicas", "3") == "NONE"
        assert minimum() == "3"
        assert configure(node.port, BROKER, name, "min.insync.replicas", None) == "NONE"
        assert minimum() == "2"


def test_a_low_metadata_version_turns_nothing_off_and_a_rise_can_be_undone(c):
    (node,) = c.start().nodes
    assert features.update(node.port, {"metadata.version": 33}) is None
    assert features.update(node.port, {"metadata.version": 7}, features.DOWNGRADE) is None
    assert error(node.port, "alter_user_scram_credentials", 0, upsertions=[
        {"name": "ann", "mechanism": 1, "iterations": 4096, "salt": b"salt",
         "salted_password": bytes(32)}]) == "NONE"
    assert error(node.controller_port, "describe_cluster", 1, endpoint_type=2) == "NONE"


def test_a_voter_of_a_static_quorum_is_removed_by_the_id_that_is_shown(tmp_path):
    """Kafka would unregister it, and go on needing its vote."""
    with Cluster(tmp_path) as c:
        for node in c.nodes:
            assert node.command("format", "-t", CLUSTER_ID, "-c").returncode == 0
        leader = c.start().leader()
        gone = next(node for node in c.nodes if node is not leader)

        def voters():
            told = ask(leader.port, "describe_quorum", 2, topics=[
                {"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}])
            return {v["replica_id"]: v["replica_directory_id"]
                    for v in told["topics"][0]["partitions"][0]["current_voters"]}

        c.wait(lambda: any(voters().get(gone.id, b"")), "its directory is shown")
        directory = voters()[gone.id]
        gone.stop()
        refusal = ask(leader.port, "unregister_controller", 0, controller_id=gone.id)
        assert "run remove-controller first" in refusal["error_message"]
        c.wait(lambda: error(leader.port, "remove_raft_voter", 0, cluster_id=None, voter_id=gone.id,
                             voter_directory_id=directory) == "NONE", "it is removed")
        assert gone.id not in voters()
