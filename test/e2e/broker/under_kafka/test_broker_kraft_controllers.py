# SPDX-License-Identifier: Apache-2.0
"""A reeve-broker under Kafka's controllers: how it finds, follows, outlives and refuses them."""
import os
import pathlib
import re
import shutil
import signal

import pytest
from administer import placed_topic
from cluster import KRAFT, Cluster
from harness import poll_until
from kafka_java import CLUSTER_ID, RELEASE_3, RELEASE_4
from kcat_steps import consume, produce
from kraft_steps import SNAPSHOTS, followed
from releases import REEVE

pytestmark = pytest.mark.long


def stored(node):
    return {f: f.read_bytes() for f in pathlib.Path(node.data).rglob("*")
            if f.is_file() and f.name != ".lock"}


def refusal(node):
    before = stored(node)
    assert node.launch(REEVE).process.wait(60) == 1, node.log()
    assert stored(node) == before
    return node.log(0)


def has_snapshot(controller):
    return any(int(f.name[:20]) for f in pathlib.Path(controller.data).glob("*/*-*.checkpoint"))


@pytest.mark.parametrize("dynamic", [False, True])
def test_it_follows_three_controllers_that_freeze_and_die(tmp_path, dynamic):
    roles = ["controller"] * 3 + ["broker"]
    with Cluster(tmp_path, roles, {"broker.session.timeout.ms": None}, dynamic=dynamic,
                 mode=KRAFT) as c:
        (broker,) = c.brokers
        if dynamic:  # The login goes with the case in which addresses have to be learned.
            c.secure()
            broker.properties["controller.quorum.bootstrap.servers"] = c.nodes[0].controller_address
        c.format()
        broker.launch(REEVE)
        c.start(c.controllers)
        broker.wait_ready()
        c.create("first", [[4]])

        frozen = followed(c, broker)
        frozen.process.send_signal(signal.SIGSTOP)
        c.create("frozen", [[4]])
        assert followed(c, broker) is not frozen
        frozen.process.send_signal(signal.SIGCONT)

        followed(c, broker).kill()
        c.create("killed", [[4]])
        assert broker.partitions()["first", 0]["leader_epoch"] == 0  # it was never fenced

        for node in c.controllers:
            node.kill()
        broker.wait_logged("goes on with the metadata that it has", 30)
        produce(broker, "first", "alone\n")
        c.start(c.controllers[1:])
        c.create("back", [[4]])
        assert consume(broker, "first") == "alone\n"
        broker.stop()


@pytest.mark.parametrize("release", [RELEASE_4, RELEASE_3])
def test_it_is_fenced_replaced_and_refuses_a_history_that_is_not_its_own(tmp_path, release):
    with Cluster(tmp_path, ["controller", "broker"], SNAPSHOTS, release, mode=KRAFT) as c:
        controller, broker = c.nodes
        c.format()
        shutil.copytree(controller.data, tmp_path / "formatted")
        controller.start()
        broker.start(REEVE)
        c.create("t", [[2]] * 40)
        produce(broker, "t", "kept\n")

        broker.process.send_signal(signal.SIGSTOP)
        topics = [{"name": "x", "num_partitions": 1, "replication_factor": 1}]
        c.wait(lambda: controller.ask("create_topics", 7, validate_only=True, timeout_ms=5000,
                                      topics=topics)["topics"][0]["error_code"],
               "the broker is fenced")
        broker.process.send_signal(signal.SIGCONT)
        c.wait(lambda: broker.partitions()["t", 0]["leader_epoch"], "it has seen the change")
        c.settle()

        c.wait(lambda: has_snapshot(controller), "a snapshot")
        broker.replace(REEVE, kill=True)
        assert consume(broker, "t") == "kept\n"
        assert controller.ask("unregister_broker", 0, broker_id=2)["error_code"] == 0
        assert broker.process.wait(60) == 1
        assert "no longer have the registration of this process" in broker.log()
        broker.start(REEVE)

        controller.kill()
        shutil.rmtree(controller.data)
        shutil.copytree(tmp_path / "formatted", controller.data)
        controller.start()
        assert broker.process.wait(60) == 1
        assert re.search("have lost their data|no longer have the registration", broker.log())
        assert "know nothing of broker 2" in refusal(broker)
        assert len(list(pathlib.Path(broker.data).glob("t-*/*.log"))) == 40


def test_it_refuses_controllers_that_do_not_fit_its_directories(tmp_path):
    with Cluster(tmp_path / "ours", ["controller", "broker"]) as ours:
        for node in ours.nodes:
            node.launch()
        ours.nodes[1].wait_ready().stop()
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        controller, broker = c.nodes
        c.format()
        controller.start()
        meta = pathlib.Path(broker.data, "meta.properties")
        meta.write_text(meta.read_text().replace(CLUSTER_ID, "A" * 22))
        assert f"is not of cluster {'A' * 22}" in refusal(broker)

        shutil.rmtree(broker.data)
        assert "must be formatted with their cluster id" in refusal(broker)
        assert not os.path.exists(broker.data)
        assert broker.command("format", "-t", CLUSTER_ID, "-c").returncode == 0
        broker.start(REEVE).stop()

        shutil.rmtree(broker.data)
        shutil.copytree(ours.nodes[1].data, broker.data)
        assert "have been used with other metadata" in refusal(broker)


def test_a_large_snapshot_replaces_the_metadata_of_a_running_broker(tmp_path):
    """The controller deletes old segments once a minute."""
    settings = {"metadata.log.max.record.bytes.between.snapshots": 1 << 20,
                "metadata.log.segment.ms": 1000, "metadata.max.retention.bytes": 1,
                "broker.session.timeout.ms": 600000}
    with Cluster(tmp_path, ["controller", "broker"], settings, mode=KRAFT) as c:
        controller, broker = c.nodes
        c.format()
        controller.start()
        broker.start(REEVE)
        for topic in ("kept", "gone"):
            c.create(topic, [[2]])
            produce(broker, topic, topic + "\n")
        features = controller.ask("api_versions", 4, client_software_name="test",
                                  client_software_version="1")["supported_features"]
        other = controller.ask("broker_registration", 4, broker_id=9, cluster_id=CLUSTER_ID,
                               incarnation_id=b"9" * 16, log_dirs=[b"d" * 16], rack=None, features=[
                                   {"name": f["name"], "min_supported_version": f["min_version"],
                                    "max_supported_version": f["max_version"]} for f in features])
        assert other["error_code"] == 0
        controller.ask("broker_heartbeat", 1, broker_id=9, broker_epoch=other["broker_epoch"],
                       current_metadata_offset=1 << 40)

        broker.process.send_signal(signal.SIGSTOP)
        for i in range(100):
            (made,) = controller.ask("create_topics", 7, timeout_ms=60000, topics=[
                placed_topic(f"t{i}", [[9]] * 1000)])["topics"]
            assert made["error_code"] == 0, made
        controller.ask("delete_topics", 5, topic_names=["gone"], timeout_ms=60000)
        first = pathlib.Path(controller.data, "__cluster_metadata-0", "0" * 20 + ".log")
        poll_until(lambda: not first.exists(), 150, c.logs, every_s=0.5)
        broker.process.send_signal(signal.SIGCONT)

        def errors():
            topics = [{"name": name} for name in ("kept", "gone", "t99")]
            return [t["error_code"] for t in broker.ask(
                "metadata", 9, topics=topics, allow_auto_topic_creation=False)["topics"]]
        c.wait(lambda: errors() == [0, 3, 0], errors)
        assert consume(broker, "kept") == "kept\n"
        c.wait(lambda: not os.path.exists(os.path.join(broker.data, "gone-0")), "no folder")
        broker.stop()


def test_it_serves_at_each_metadata_version(tmp_path):
    with Cluster(tmp_path, ["controller", "broker", "broker"], mode=KRAFT) as c:
        controller, first, second = c.nodes
        c.format("--release-version", "3.9")
        controller.start()
        c.start(c.brokers, REEVE)
        c.create("t", [[2, 3], [3, 2]])
        for level in range(22, 34):
            answer = controller.ask("update_features", 1, timeout_ms=30000, feature_updates=[
                {"feature": "metadata.version", "max_version_level": level, "upgrade_type": 1}])
            assert not any(x["error_code"] for x in [answer, *answer["results"]]), answer
            (first, second)[level % 2].replace(REEVE)
            c.settle()
            c.create(f"t{level}", [[2, 3]])
            produce(first, "t", f"{level}\n")
        read = consume(first, "t").split()
        assert sorted(map(int, read)) == [*range(22, 34)]
        c.check_replicas()


def test_it_refuses_a_backup_that_lacks_its_last_registration(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        controller, broker = c.nodes
        c.format()
        controller.start()
        broker.start(REEVE)
        c.create("old", [[2]])
        broker.stop()
        shutil.copytree(controller.data, tmp_path / "backup")
        broker.start(REEVE)
        c.create("new", [[2]])
        produce(broker, "new", "kept\n")
        epoch = int(re.findall(r"with broker epoch (\d+)", broker.log())[-1])

        controller.kill()
        shutil.rmtree(controller.data)
        shutil.copytree(tmp_path / "backup", controller.data)
        controller.start()
        assert broker.process.wait(60) == 1
        topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
        c.wait(lambda: controller.ask("describe_quorum", 0, topics=topics)["topics"][0][
            "partitions"][0]["high_watermark"] > epoch, "the idle log has passed that epoch")
        assert "have older metadata" in refusal(broker)

        os.remove(pathlib.Path(broker.data, ".kafka_cleanshutdown"))
        broker.start(REEVE)
        (stray,) = pathlib.Path(broker.data).glob("new-0.*-stray/*.log")
        assert b"kept" in stray.read_bytes()
