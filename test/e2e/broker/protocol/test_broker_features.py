# SPDX-License-Identifier: Apache-2.0
"""The levels of the features: where they come from, and when they change.

A broker with inter.broker.protocol.version=2.7 has no features, and stands for an earlier release.
"""
import subprocess
import time
from contextlib import closing

import brokers
import features
import kshell
import kwire
import pytest
import znodes
from brokers import kcat
from cluster import Cluster
from harness import poll_until
from kazoo.client import KazooClient

TXN, GROUP = "transaction.version", "group.version"
ZNODE = "/admin/reeve_features"


def test_an_earlier_broker_lowers_the_levels_and_holds_them_down(make_server, make_broker):
    begin_ms = time.time() * 1000
    zk = make_server({"tickTime": 500})
    first = make_broker(zookeeper=zk.hosts, broker_id=1, default_replication_factor=2)
    highest, epoch = features.supported(first.port), features.epoch(first.port)
    assert features.in_force(first.port) == highest
    assert highest[TXN] == 2
    assert epoch >= int(begin_ms)

    second = make_broker(zookeeper=zk.hosts, broker_id=2, inter_broker_protocol_version="2.7")
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 30, first.log)
    features.wait_for(first.port, {})
    assert features.epoch(first.port) > epoch
    assert "broker 2 lacks" in first.log() + second.log()
    assert "Broker 2 only supports versions 0-0" in features.update(first.port, {TXN: 2})

    kcat(first, "-P", "-t", "t", stdin="a\n")
    second.stop()
    poll_until(lambda: "1 brokers" in kcat(first, "-L"), 30, first.log)
    assert "Broker 2 has a replica of t-0 and does not run" in features.update(first.port, {TXN: 2})

    del second.settings["inter_broker_protocol_version"]
    second.start().wait_logged(" feature set ")
    assert features.in_force(second.port) == {}
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 30, first.log)
    advice = second.log(0).rpartition("run: reeve kafka ")[2].splitlines()[0]
    kshell.Shell("").ok(*advice.split())
    features.wait_for(second.port, highest)
    features.wait_for(first.port, highest)


def test_the_epoch_does_not_fall_with_the_stored_one(make_server, make_broker):
    """As after a restore of the coordination service, under a running and a stopped broker."""
    zk = make_server({"tickTime": 500})
    b = make_broker(zookeeper=zk.hosts)
    client = KazooClient(zk.hosts)
    client.start()
    try:
        highest, old = features.in_force(b.port), client.get(ZNODE)[0]
        for is_running in (True, False):
            assert features.update(b.port, {TXN: 0}, features.DOWNGRADE) is None
            epoch = features.epoch(b.port)
            if not is_running:
                b.stop()
            client.set(ZNODE, old)
            if not is_running:
                b.start()
            features.wait_for(b.port, highest)
            assert features.epoch(b.port) > epoch
        for damage in (lambda: client.set(ZNODE, b"{"), lambda: client.delete(ZNODE)):
            epoch = features.epoch(b.port)
            damage()
            poll_until(lambda epoch=epoch: features.epoch(b.port) > epoch, 30, b.log)
            assert features.in_force(b.port) == highest
    finally:
        client.stop()
        client.close()


def test_only_transactional_producers_are_disconnected_when_their_level_falls(make_broker):
    b = make_broker()
    with closing(kwire.Conn(b.port)) as plain, closing(kwire.Conn(b.port)) as transactional:
        plain.ask("init_producer_id", 5, {})
        transactional.ask("init_producer_id", 5, {"transactional_id": "x"})
        assert features.update(b.port, {GROUP: 0}, features.DOWNGRADE) is None
        transactional.ask("api_versions", 0, {})
        assert features.update(b.port, {TXN: 1}, features.DOWNGRADE) is None
        with pytest.raises(kwire.Closed):
            transactional.receive()
        plain.ask("api_versions", 0, {})


def reeve_format(node, *options):
    return subprocess.run([brokers.BIN, "format", "-c", node.file, *options], capture_output=True,
                          text=True, check=False)


@pytest.mark.parametrize(("options", "levels"), [
    (["-r", "3.9"], {}),
    (["--release-version", "4.0-IV1"], {GROUP: 1}),
    (["-r", "4.0.1", "--feature", f"{GROUP}=0", "-f", "streams.version=1"],
     {TXN: 2, "streams.version": 1}),
    (["-f", f"{TXN}=1", "-f", "metadata.version=21"], {TXN: 1})])
def test_a_format_chooses_the_first_levels(tmp_path, options, levels):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node = c.nodes[0]
        node.write_file()
        for wrong in (["-r", "3.2"], ["-r", "new"], ["-f", TXN], ["-f", f"{TXN}=3"], ["-f", "x=1"]):
            done = reeve_format(node, *wrong)
            assert done.returncode == 2
            assert wrong[1] in done.stderr
        assert reeve_format(node, *options).returncode == 0
        c.start()
        assert features.in_force(node.port) == features.in_force(node.controller_port) == levels


def test_a_cluster_with_roles_keeps_the_levels_of_kraft(tmp_path):
    metadata, kraft = features.OF_KRAFT
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node = c.start().nodes[0]
        others = features.in_force(node.port)
        assert features.in_force(node.port, of_kraft=True) == {metadata: 33}
        assert features.update(node.port, {metadata: 25, kraft: 1}) is None
        assert "Can't downgrade" in features.update(node.port, {metadata: 21})
        assert "7-33" in features.update(node.port, {metadata: 34})
        assert "7-33" in features.update(node.port, {metadata: 0}, features.DOWNGRADE)
        assert "cannot be lowered" in features.update(node.port, {kraft: 0}, features.DOWNGRADE)
        assert features.update(node.port, {metadata: 21}, features.DOWNGRADE) is None
        assert features.update(node.port, {GROUP: 1}) is None
        c.stop()
        c.start()
        for port in (node.port, node.controller_port):
            assert features.in_force(port, of_kraft=True) == {metadata: 21, kraft: 1}
            assert features.in_force(port) == others


def test_the_settings_of_a_group_survive_a_kill(make_broker):
    b = make_broker()
    resource = {"resource_type": 32, "resource_name": "a/b"}
    key = "share.auto.offset.reset"
    answer = b.ask("incremental_alter_configs", 1, resources=[
        {**resource, "configs": [{"name": key, "value": "earliest"}]}])
    assert answer["responses"][0]["error_code"] == 0
    answer = b.restart(kill=True).ask("describe_configs", 4,
                                      resources=[{**resource, "configuration_keys": [key]}])
    assert [c["value"] for c in answer["results"][0]["configs"]] == ["earliest"]


def alter_groups(port, names, value):
    """Sets or deletes one key, and returns the errors."""
    config = {"name": "share.auto.offset.reset", "value": value, "config_operation": value is None}
    answer = kwire.ask(port, "incremental_alter_configs", 1, resources=[
        {"resource_type": 32, "resource_name": name, "configs": [config]} for name in names])
    return [kwire.error_names()[r["error_code"]] for r in answer["responses"]]


def test_the_settings_of_groups_have_limits_and_leave_nothing_behind(make_server, make_broker):
    zk = make_server({"tickTime": 500})
    b = make_broker(zookeeper=zk.hosts)
    assert alter_groups(b.port, ["/" * 901, "/" * 900], "latest") == ["INVALID_REQUEST", "NONE"]
    assert alter_groups(b.port, ["g"], "latest" + " " * 2048) == ["INVALID_CONFIG"]
    errors = alter_groups(b.port, map(str, range(20000)), "latest")
    assert errors == ["NONE"] * 19999 + ["POLICY_VIOLATION"]
    assert alter_groups(b.port, ["0", "g"], "earliest") == ["NONE", "POLICY_VIOLATION"]
    assert alter_groups(b.port, ["g", "0", "1"], None) == ["NONE"] * 3
    assert alter_groups(b.port, ["1"], None) == ["NONE"]
    assert alter_groups(b.port, ["g"], "earliest") == ["NONE"]
    with znodes.session(zk.hosts) as client:
        assert client.exists("/config/groups").numChildren == 19999


def test_topics_without_an_id_or_partitions(make_server, make_broker):
    """Old tools create a topic by writing its znode."""
    def last_versions():
        last = {k["api_key"]: k["max_version"] for k in features.versions(b.port)["api_keys"]}
        return [last[key] for key in (0, 8, 9, 28)]

    def listed():
        page = b.ask("describe_topic_partitions", 0, response_partition_limit=1)
        return [t["name"] for t in page["topics"]]

    zk = make_server({"tickTime": 500})
    b = make_broker(zookeeper=zk.hosts)
    highest, names = features.in_force(b.port), [f"t{i:03}" for i in range(200)]
    assert features.update(b.port, dict.fromkeys(highest, 0), features.DOWNGRADE) is None
    assert last_versions() == [13, 10, 10, 6]
    with znodes.session(zk.hosts) as client:
        for name in names:
            client.create(f"/brokers/topics/{name}", b'{"version":1,"partitions":{}}')
    poll_until(lambda: listed() == names, 30, b.log)
    assert last_versions() == [12, 9, 9, 5]
    with pytest.raises(kwire.Closed):  # so the producer asks for the versions again
        b.ask("produce", 13, acks=1, topic_data=[{}])
    assert features.update(b.port, highest) is None
    poll_until(lambda: last_versions() == [13, 10, 10, 6], 30, b.log)
