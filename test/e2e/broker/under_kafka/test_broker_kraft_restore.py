# SPDX-License-Identifier: Apache-2.0
"""Kafka's controllers are restored from a backup, and no reeve-broker deletes a record."""
import pathlib
import shutil
import signal

import pytest
from cluster import KRAFT, Cluster
from harness import poll_until
from kcat_steps import consume, produce
from kraft_steps import SNAPSHOTS
from releases import REEVE

pytestmark = pytest.mark.long

LONG_SESSIONS = {"broker.session.timeout.ms": 600_000}


def metadata_log(controller):
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    return controller.ask("describe_quorum", 0, topics=topics)["topics"][0]["partitions"][0]


def snapshots(controller):
    return sorted(int(f.name[:20]) for f in pathlib.Path(controller.data).glob("*/*-*.checkpoint"))


def restore(controller, backup):
    controller.kill()
    shutil.rmtree(controller.data)
    shutil.copytree(backup, controller.data)
    controller.start()


def write_past(controller, offset):
    """Changes settings until the metadata log has passed that offset."""
    def has_passed():
        end = metadata_log(controller)["high_watermark"]
        setting = {"name": "retention.ms", "config_operation": 0, "value": str(10**9 + end)}
        controller.ask("incremental_alter_configs", 1, resources=[
            {"resource_type": 2, "resource_name": "old", "configs": [setting]}])
        return end > offset

    poll_until(has_passed, 60, f"the log has passed {offset}")


def fork_history(c, backup):
    """Leaves a frozen broker that has the topic `new`, under a controller that lacks it but has
    reached the same epoch. Returns the end of the log that the broker has read."""
    controller, broker = c.nodes
    c.format()
    controller.start()
    broker.start(REEVE)
    c.create("old", [[2]])
    controller.kill()
    shutil.copytree(controller.data, backup)
    controller.start()
    c.create("new", [[2]])
    produce(broker, "new", "kept\n")
    broker.process.send_signal(signal.SIGSTOP)
    seen = metadata_log(controller)
    restore(controller, backup)
    c.wait(lambda: metadata_log(controller)["leader_epoch"] == seen["leader_epoch"], "that epoch")
    return seen["high_watermark"]


def test_a_running_broker_stops_at_another_log_with_the_same_epoch(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], LONG_SESSIONS, mode=KRAFT) as c:
        controller, broker = c.nodes
        write_past(controller, fork_history(c, tmp_path / "backup") + 5)
        broker.process.send_signal(signal.SIGCONT)
        assert broker.process.wait(30) == 1
        assert "were restored from a backup" in broker.log()
        (segment,) = pathlib.Path(broker.data).glob("new-0/*.log")
        assert b"kept" in segment.read_bytes()


def test_a_running_broker_keeps_what_a_later_snapshot_lacks(tmp_path):
    settings = {**LONG_SESSIONS, **SNAPSHOTS, "metadata.max.retention.bytes": 1}
    with Cluster(tmp_path, ["controller", "broker"], settings, mode=KRAFT) as c:
        controller, broker = c.nodes
        end = fork_history(c, tmp_path / "backup")
        write_past(controller, end + 100)
        poll_until(lambda: snapshots(controller)[0] > end, 90, "Kafka has cut its log")
        broker.process.send_signal(signal.SIGCONT)
        c.wait(lambda: not pathlib.Path(broker.data, "new-0").exists(), "it has the snapshot")
        (stray,) = pathlib.Path(broker.data).glob("new-0.*-stray/*.log")
        assert b"kept" in stray.read_bytes()
        produce(broker, "old", "later\n")
        assert consume(broker, "old") == "later\n"


@pytest.mark.parametrize("kill", [False, True])
def test_starting_brokers_keep_their_records_under_earlier_leader_epochs(tmp_path, kill):
    with Cluster(tmp_path, ["controller", "broker", "broker"], mode=KRAFT) as c:
        controller, first, second = c.nodes
        c.format()
        controller.start()
        c.start(c.brokers, REEVE)
        c.create("old", [[2, 3]])
        shutil.copytree(controller.data, tmp_path / "backup")
        c.create("new", [[2, 3]])
        produce(first, "new", "kept\n")
        for i in range(8):
            for order in ([3], [3, 2]) if i % 2 == 0 else ([2], [2, 3]):
                controller.ask("alter_partition_reassignments", 0, timeout_ms=5000, topics=[
                    {"name": "old", "partitions": [{"partition_index": 0, "replicas": order}]}])
                c.wait(lambda order=order: first.partitions()["old", 0]["replica_nodes"] == order,
                       "the reassignment")
                c.settle()
            produce(first, "old", f"{i}\n")
        for broker in c.brokers:
            broker.kill() if kill else broker.stop()
        restore(controller, tmp_path / "backup")
        c.start(c.brokers, REEVE)
        c.settle()
        assert "has reached leader epoch" in first.log()
        second.stop()
        produce(first, "old", "8\n")
        second.start(REEVE)
        assert consume(first, "old").split() == [*map(str, range(9))]
        c.settle()
        c.check_replicas()
        for broker in c.brokers:
            (stray,) = pathlib.Path(broker.data).glob("new-0.*-stray/*.log")
            assert b"kept" in stray.read_bytes()
