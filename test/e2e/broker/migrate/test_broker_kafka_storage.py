# SPDX-License-Identifier: Apache-2.0
"""Directories that Kafka 4 has formatted."""
import os
import subprocess

import features
import harness
import kafka_java
import pytest
from brokers import kcat
from cluster import Cluster
from kafka_java import CLUSTER_ID

DIRECTORY_IDS = ["JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A", "07R5amHmR32VDA6jHkGbTA"]


@pytest.fixture(scope="module")
def java():
    tools = os.path.join(harness.REPO, "tools")
    done = subprocess.run([f"{tools}/apache-release", "--pins", f"{tools}/kafka-4-jars.txt",
                           "4.4.0"], capture_output=True, text=True, check=False)
    if done.returncode:
        harness.lacking(done.stderr.strip())
    return [*kafka_java.JAVA, "-cp", done.stdout.strip()]


def kafka_storage(java, node, *args):
    node.write_file()
    done = subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c",
                           node.file, *args], capture_output=True, text=True, timeout=120,
                          check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_format_gives_the_id_the_users_the_features_and_the_first_voters(java, tmp_path):
    with Cluster(tmp_path, ["controller", "controller", "broker"]) as c:
        one, two, broker = c.nodes
        c.name_bootstrap_servers([one])
        voters = ",".join(f"{n.id}@{n.controller_address}:{directory_id}"
                          for n, directory_id in zip(c.controllers, DIRECTORY_IDS, strict=False))
        for node in c.controllers:
            kafka_storage(java, node, "--initial-controllers", voters, "--release-version", "4.0",
                          "--add-scram", "SCRAM-SHA-512=[name=alice,password=secret]")
        broker.properties.update({
            "listeners": f"SASL_PLAINTEXT://{broker.address}",
            "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "security.inter.broker.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config":
                "org.apache.kafka.common.security.scram.ScramLoginModule required "
                'username="alice" password="secret";'})
        c.start()
        assert two.quorum()[2] == [1, 2]
        features.wait_for(two.controller_port, {"group.version": 1, "transaction.version": 2})
        assert f"of cluster {CLUSTER_ID}" in broker.log()
        login = ["-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-512",
                 "-X", "sasl.username=alice", "-X", "sasl.password=secret"]
        kcat(broker, *login, "-P", "-t", "t", stdin="kept")
        assert kcat(broker, *login, "-C", "-t", "t", "-e", "-q") == "kept\n"
        c.stop()
