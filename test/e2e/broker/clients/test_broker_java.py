# SPDX-License-Identifier: Apache-2.0
"""Kafka 3.9.1's Java clients with default settings, and its command line tools."""
from brokers import kcat
from kafka_java import java, tool


def test_producer_and_consumer(broker, tmp_path):
    got = java("Plain", broker.address, "plain", 5000, folder=str(tmp_path))
    assert got.splitlines() == [f"0 {i} value {i}" for i in range(5000)]


def test_topics(broker):
    assert "Created topic t3." in tool(broker, "TopicCommand", "--create", "--topic", "t3",
                                       "--partitions", 3, "--config", "retention.ms=3600000")
    tool(broker, "TopicCommand", "--alter", "--topic", "t3", "--partitions", 5)
    text = tool(broker, "TopicCommand", "--describe", "--topic", "t3")
    assert "PartitionCount: 5\tReplicationFactor: 1\tConfigs: retention.ms=3600000" in text
    assert text.count("Leader: 0\tReplicas: 0\tIsr: 0") == 5
    tool(broker, "TopicCommand", "--delete", "--topic", "t3")
    assert '"t3"' not in kcat(broker, "-L")


def test_configuration(broker):
    def configs(*args):
        return java("kafka.admin.ConfigCommand", "--bootstrap-server", broker.address,
                    "--entity-type", "topics", "--entity-name", "conf", *args)

    kcat(broker, "-P", "-t", "conf", stdin="x\n")
    configs("--alter", "--add-config", "max.message.bytes=2000,cleanup.policy=compact")
    configs("--alter", "--delete-config", "cleanup.policy")
    text = configs("--describe")
    assert "max.message.bytes=2000" in text and "cleanup.policy" not in text


def test_offsets_and_files(make_broker):
    """Kafka's own reader finds nothing wrong in the files."""
    b = make_broker()
    kcat(b, "-P", "-t", "t", stdin="a\nb\nc\n")
    assert tool(b, "GetOffsetShell", "--topic", "t").strip() == "t:0:3"
    assert tool(b, "GetOffsetShell", "--topic", "t", "--time", "earliest").strip() == "t:0:0"
    b.stop()
    log = f"{b.directory}/data/logs/t-0/00000000000000000000.log"
    text = java("kafka.tools.DumpLogSegments", "--deep-iteration", "--print-data-log", "--files",
                log)
    assert text.count("payload: ") == 3 and "isvalid: true" in text
