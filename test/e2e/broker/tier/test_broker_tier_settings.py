# SPDX-License-Identifier: Apache-2.0
"""Kafka's rules for the settings of tiered topics, the protection of __remote_log_metadata,
--check-store, and a start without the store."""
import kclient
import kwire
import pytest
import stores
from administer import placed_topic
from cluster import Cluster
from nodes import WAIT_S
from tiered import METADATA_TOPIC, NO_HISTORY, TieredCluster

ONE = ["broker,controller"]
ENABLE = "remote.log.storage.system.enable"
REMOTE, NO_COPIES = {"remote.storage.enable": "true"}, {"remote.log.copy.disable": "true"}
SET, DELETE = 0, 1


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    with TieredCluster(tmp_path_factory.mktemp("settings"), ONE) as c:
        c.start().topic("orders").fill(15).wait_offloaded()
        yield c
        c.stop()


def verdict(item):
    """The error of one item of a response with its message, or "" if it has none."""
    return "".join(f"{name}: {item.get('error_message')}" for name in kclient.errors(item))


def try_to_create(node, settings, name="new"):
    return verdict(*node.ask("create_topics", 5, validate_only=True, timeout_ms=30000,
                             topics=[placed_topic(name, [[node.id]], settings)])["topics"])


def try_to_change(node, topic, settings):
    return verdict(*node.ask("incremental_alter_configs", 1, validate_only=True, resources=[{
        "resource_type": kclient.TOPIC, "resource_name": topic, "configs": [
            {"name": k, "value": v and str(v), "config_operation": SET if v else DELETE}
            for k, v in settings.items()]}])["responses"])


def expect(said, words):
    assert said.startswith("INVALID_CONFIG") and words in said if words else not said, said


def test_the_settings_of_a_new_topic(single):
    for settings, words in [
            ({"cleanup.policy": "compact,delete"}, "topics with cleanup.policy=delete"),
            ({"retention.ms": 5, "local.retention.ms": 6}, "retention.ms property value: 5"),
            ({"retention.bytes": 5, "local.retention.bytes": -1}, "not be -1 as retention.bytes"),
            ({"local.retention.ms": 5, "remote.copy.lag.ms": 6}, "(effective value: 5)"),
            ({**NO_COPIES, "local.retention.ms": 5}, "must be set to the identical value"),
            ({**NO_COPIES, "local.retention.ms": 5, "retention.ms": 5}, ""),
            ({"retention.ms": -1, "local.retention.ms": -1}, ""),
            ({"remote.storage.enable": "false", "retention.ms": 5, "local.retention.ms": 6}, "")]:
        expect(try_to_create(single.nodes[0], {**REMOTE, **settings}), words)


def test_changes_of_a_tiered_topic(single):
    for settings, words in [
            ({"remote.storage.enable": "false"}, "remote.log.delete.on.disable=true"),
            ({"remote.storage.enable": None}, "remote.log.delete.on.disable=true"),
            ({"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}, ""),
            ({"cleanup.policy": "compact"}, "topics with cleanup.policy=delete"),
            (NO_COPIES, "must be set to the identical value"),
            ({**NO_COPIES, "local.retention.bytes": None}, "")]:
        expect(try_to_change(single.nodes[0], "orders", settings), words)


def test_only_brokers_change_the_list_of_segments(single):
    node, = single.nodes
    for settings, words in [(REMOTE, "internal topic"),
                            ({"retention.ms": 1}, "needs retention.ms=-1"),
                            ({"retention.bytes": None}, "needs retention.bytes=-1"),
                            ({"cleanup.policy": "compact"}, "needs cleanup.policy=delete"),
                            ({"unclean.leader.election.enable": "true"}, "enable=false"),
                            ({"segment.ms": 60000}, "")]:
        expect(try_to_change(node, METADATA_TOPIC, settings), words)

    named = {"name": METADATA_TOPIC}
    topic_id = kclient.Client([node]).topic_id(METADATA_TOPIC)
    for request, version, values, error in [
            ("produce", 8, {"acks": -1, "topic_data": [{**named, "partition_data": [
                {"index": 0, "records": kwire.batch([b"v"])}]}]}, "INVALID_TOPIC"),
            ("produce", 13, {"acks": -1, "topic_data": [{"topic_id": topic_id, "partition_data": [
                {"index": 0, "records": kwire.batch([b"v"])}]}]}, "INVALID_TOPIC"),
            ("delete_records", 1, {"topics": [{**named, "partitions": [
                {"partition_index": 0, "offset": -1}]}]}, "POLICY_VIOLATION"),
            ("create_partitions", 2, {"topics": [{**named, "count": 9, "assignments": None}]},
             "POLICY_VIOLATION"),
            ("delete_topics", 4, {"topic_names": [METADATA_TOPIC]}, "POLICY_VIOLATION"),
            ("delete_topics", 6, {"topics": [{"name": None, "topic_id": topic_id}]},
             "POLICY_VIOLATION")]:
        found, = kclient.errors(node.ask(request, version, timeout_ms=30000, **values))
        assert found.startswith(error), (request, version, found)
    assert sorted(i for name, i in node.partitions() if name == METADATA_TOPIC) == [0, 1]


def test_a_broker_does_not_start_without_the_store_of_its_topics(tmp_path):
    def refusal():
        node.properties[ENABLE] = "false"
        assert node.launch().process.wait(WAIT_S) == 1, node.log()
        node.properties[ENABLE] = "true"
        return node.log()

    with TieredCluster(tmp_path, ONE, NO_HISTORY) as c:
        node, = c.start().nodes
        log = c.topic("orders").fill(5)
        node.stop()
        assert "topic orders has remote.storage.enable=true, and this broker has no" in refusal()
        node.start()
        log.fill(20).wait_offloaded()
        node.stop()
        assert "orders-0/.tiered shows that the oldest records" in refusal()
        node.properties["log.retention.check.interval.ms"] = 3600000  # the stop comes before it
        node.start()
        log.check()

        log.configure({"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
        log.wait_remote()
        node.stop()
        node.properties[ENABLE] = "false"
        node.start()
        log.check(20)
        expect(try_to_create(node, REMOTE), f"needs a store and {ENABLE}=true")
        node.stop()


def test_the_store_is_tried_on_request(tmp_path):
    def faults(*options):
        done = node.command("--check-store", *options)
        assert done.returncode == 1 and stores.SECRET not in done.stdout + done.stderr, done
        return dict(line.split("the store cannot ")[1].split(": ", 1)
                    for line in done.stderr.splitlines() if "the store cannot " in line)

    with stores.FaultyS3(tmp_path / "store") as store:
        node, = TieredCluster(tmp_path, ONE, {"rsm.config.key.prefix": "a/"}, store).nodes
        assert node.command("--check-config").returncode == 0
        assert not store.seen()
        done = node.command("--check-store")
        assert done.returncode == 0 and "s3://logs can write, read, list" in done.stderr, done
        assert all(name.startswith("a/.reeve/probe-") for _, name in store.seen())
        assert not store.names()

        for key, code in [("s3.bucket.name", "NoSuchBucket"),
                          ("aws.secret.access.key", "SignatureDoesNotMatch")]:
            assert code in faults("--set", f"{stores.STORAGE}{key}=wrong")["write"]
        with store.failing(stores.REFUSE, lambda method, _: method in ("LIST", "DELETE")):
            found = faults()
        assert found.keys() == {"list", "delete"}
        assert all("AccessDenied" in why for why in found.values())
        store.stop()
        assert faults().keys() == {"write"}


def test_a_folder_is_tried_and_never_created(tmp_path):
    c = TieredCluster(tmp_path, ONE)
    assert c.nodes[0].command("--check-store").returncode == 0
    c.store.stop()
    done = c.nodes[0].command("--check-store")
    assert done.returncode == 1 and "the store cannot write" in done.stderr, done
    assert not c.root.exists()
    done = Cluster(tmp_path, ONE).nodes[0].command("--check-store")
    assert done.returncode == 1 and f"{ENABLE}=true" in done.stderr, done
