# SPDX-License-Identifier: Apache-2.0
"""Kafka's tools and requests that describe the controllers and change the voters."""
import json
import os
import re
import subprocess
import urllib.request

import brokers
import harness
import kafka_java
import kwire
import pytest
import timeouts
from cluster import Cluster
from harness import free_port, poll_until
from kwire import ask
from stream import Stream

QUICK = {"default.replication.factor": 3, "min.insync.replicas": 2,
         "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
         "broker.session.timeout.ms": 3000}
METADATA_LOG = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]


def error_of(port, name, version=0, **values):
    return kwire.error_names()[ask(port, name, version, **values)["error_code"]]


def describe(port):
    response = ask(port, "describe_quorum", 2, topics=METADATA_LOG)
    assert response["error_code"] == 0, response
    return response["topics"][0]["partitions"][0]


def ids(replicas):
    return sorted(r["replica_id"] for r in replicas)


def tool(name, *args):
    done = subprocess.run(
        [os.path.join(harness.REPO, "tools", "apache-release"), "--pins",
         os.path.join(harness.REPO, "tools", "kafka-4-jars.txt"), "4.4.0"],
        capture_output=True, text=True, check=False)
    if done.returncode:
        harness.lacking(done.stderr.strip())
    done = subprocess.run([*kafka_java.JAVA, "-cp", done.stdout.strip(),
                           "org.apache.kafka.tools." + name, *map(str, args)],
                          capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def format_to_join(node, cluster_id):
    node.write_file()
    subprocess.run([brokers.BIN, "format", "-c", node.file, "-t", cluster_id,
                    "--no-initial-controllers"], check=True, capture_output=True)


def test_kafkas_tools_replace_the_leader_while_clients_go_on(tmp_path):
    with Cluster(tmp_path, properties=QUICK) as c:
        c.name_bootstrap_servers(c.nodes)
        leader = c.start().leader()
        other = next(n for n in c.nodes if n is not leader)
        to_broker = ["--bootstrap-server", other.address]
        to_controller = ["--bootstrap-controller", other.controller_address]
        cluster_id = ask(other.port, "describe_cluster")["cluster_id"]
        with Stream(tmp_path, c.addresses) as stream:
            stream.flows()
            new = c.add("controller")
            format_to_join(new, cluster_id)
            new.start()
            assert ids(describe(other.port)["observers"]) == [4]
            tool("MetadataQuorumCommand", *to_broker, "--command-config", new.file,
                 "add-controller")
            stream.send()
            tool("MetadataQuorumCommand", *to_controller, "remove-controller", "-i", leader.id,
                 "-d", "A" * 22, "--unregister")
            stream.flows()
        with timeouts.verdict():  # records also flow during the election
            poll_until(lambda: c.leader() is not leader, 10, c.logs)
        status = dict(re.findall(r"(\w+): +(.*)", tool("MetadataQuorumCommand", *to_controller,
                                                       "describe", "--status")))
        assert (status["ClusterId"], int(status["LeaderId"])) == (cluster_id, c.leader().id)
        assert int(status["LeaderEpoch"]) == other.quorum()[0]
        assert {v["id"]: v["endpoints"] for v in json.loads(status["CurrentVoters"])} == {
            n.id: [f"CONTROLLER://{n.controller_address}"] for n in c.nodes if n is not leader}
        assert [v["id"] for v in json.loads(status["CurrentObservers"])] == [leader.id]
        leader.stop()
        rows = tool("ClusterTool", "list-endpoints", *to_broker, "--include-fenced-brokers")
        assert sorted(row.split() for row in rows.splitlines()[1:]) == [
            [str(n.id), n.host, str(n.port), "null", "fenced" if n is leader else "unfenced",
             "broker"] for n in c.nodes[:3]]
        c.stop()


def test_changes_that_are_refused(tmp_path):
    with Cluster(tmp_path, ["controller"] * 3 + ["broker"]) as c:
        leader = c.start().leader()
        port = c.nodes[3].port
        silent, other = (n for n in c.controllers if n is not leader)
        assert error_of(port, "add_raft_voter", voter_id=1) == "DUPLICATE_VOTER"
        assert error_of(port, "add_raft_voter", voter_id=4, timeout_ms=300) == "REQUEST_TIMED_OUT"
        assert error_of(port, "add_raft_voter", voter_id=-1) == "INVALID_REQUEST"
        assert error_of(port, "remove_raft_voter", voter_id=4) == "VOTER_NOT_FOUND"
        assert error_of(port, "remove_raft_voter", cluster_id="x") == "INCONSISTENT_CLUSTER_ID"
        assert error_of(port, "unregister_controller", controller_id=1) == "INVALID_REQUEST"
        assert error_of(port, "unregister_controller",
                        controller_id=9) == "CONTROLLER_ID_NOT_REGISTERED"

        # The leader has not yet noticed that this voter is silent.
        harness.freeze(silent.process.pid)
        response = ask(other.controller_port, "remove_raft_voter", voter_id=other.id)
        assert "would leave no majority" in response["error_message"]
        quorum = describe(port)
        assert (quorum["leader_id"], ids(quorum["current_voters"])) == (leader.id, [1, 2, 3])
        assert ids(quorum["observers"]) == [4]
        voters = {v["replica_id"]: v for v in quorum["current_voters"]}
        for field in ("log_end_offset", "last_fetch_timestamp", "last_caught_up_timestamp"):
            assert voters[silent.id][field] < voters[other.id][field]

        assert error_of(port, "remove_raft_voter", voter_id=silent.id) == "NONE"
        assert error_of(port, "remove_raft_voter", voter_id=leader.id) == "NONE"
        assert error_of(port, "remove_raft_voter", voter_id=other.id) == "VOTER_NOT_FOUND"
        assert ids(describe(port)["current_voters"]) == [other.id]


def test_a_broker_is_fenced_until_it_is_unregistered(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "broker"]) as c:
        first, second = c.start().wait_brokers_known().nodes

        def listed(with_fenced):
            response = ask(first.port, "describe_cluster", 2, include_fenced_brokers=with_fenced)
            return {b["broker_id"]: (b["port"], b["is_fenced"]) for b in response["brokers"]}

        assert error_of(first.port, "unregister_broker", broker_id=2) == "INVALID_REQUEST"
        second.stop()
        first.restart()
        poll_until(lambda: listed(True) == {1: (first.port, 0), 2: (second.port, 1)}, 30, c.logs)
        assert list(listed(False)) == [1]
        assert error_of(first.controller_port, "unregister_broker", broker_id=2) == "NONE"
        with timeouts.verdict():  # the controller responds before the broker knows
            poll_until(lambda: list(listed(True)) == [1], 10, c.logs)
        assert error_of(first.port, "unregister_broker", broker_id=2) == "BROKER_ID_NOT_REGISTERED"


def test_nodes_without_a_majority_say_so_and_stop(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "controller", "broker"]) as c:
        combined, controller, broker = c.nodes
        addresses = {n: f"http://127.0.0.1:{free_port()}" for n in (combined, broker)}
        for node, address in addresses.items():
            node.properties["metrics.listener"] = address

        def metrics(node):
            client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with client.open(addresses[node] + "/metrics", timeout=30) as response:
                found = re.findall(r"(?m)^reeve_broker_quorum_(\w+) (.*)", response.read().decode())
            return {name: float(value) for name, value in found if name != "live_voters"}

        epoch, leader, _ = c.start().leader().quorum()
        for node in addresses:
            assert describe(node.port)["leader_id"] == leader
            assert metrics(node) == {"leader": leader, "epoch": epoch, "voters": 2,
                                     "has_vote": node is combined, "excluded": 0}
        controller.kill()
        poll_until(lambda: [metrics(n)["leader"] for n in addresses] == [-1, -1], 30, c.logs)
        response = ask(combined.controller_port, "describe_cluster", 1, endpoint_type=2)
        assert response["controller_id"] == -1
        assert [b["port"] for b in response["brokers"]] == [n.controller_port for n in c.nodes[:2]]
        assert error_of(broker.port, "add_raft_voter", timeout_ms=200) == "REQUEST_TIMED_OUT"

        waiting = kwire.Conn(combined.controller_port)
        waiting.send(waiting.frame("describe_quorum", 2, {"topics": METADATA_LOG}))
        ask(combined.controller_port, "api_versions")  # the first request has arrived by now
        combined.stop()
        waiting.close()


def test_a_broker_without_roles_serves_none_of_it(make_broker):
    port = make_broker().port
    versions = {a["api_key"]: a["max_version"] for a in ask(port, "api_versions")["api_keys"]}
    assert not versions.keys() & {55, 80, 81, 94, 30000}
    with pytest.raises(kwire.Closed):
        describe(port)
