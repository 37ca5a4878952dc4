# SPDX-License-Identifier: Apache-2.0
"""A group of Java consumers with default settings, and Kafka's tool for it."""
from brokers import kcat
from kafka_java import java, tool


def test_two_java_members(broker, tmp_path):
    tool(broker, "TopicCommand", "--create", "--topic", "shared", "--partitions", 4)
    for partition in range(4):
        kcat(broker, "-P", "-t", "shared", "-p", partition, stdin="x\n" * 100)
    got = java("Groups", broker.address, "shared", "pair", 400, folder=str(tmp_path))
    assert got == "{0=100, 1=100, 2=100, 3=100} 2 2\n"
    text = tool(broker, "consumer.group.ConsumerGroupCommand", "--describe", "--group", "pair")
    rows = [line.split() for line in text.splitlines() if line.startswith("pair")]
    assert sorted(r[2:6] for r in rows) == [[str(i), "100", "100", "0"] for i in range(4)]
    tool(broker, "consumer.group.ConsumerGroupCommand", "--delete", "--group", "pair")
    assert "pair" not in tool(broker, "consumer.group.ConsumerGroupCommand", "--list").split()
