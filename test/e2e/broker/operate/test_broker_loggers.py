# SPDX-License-Identifier: Apache-2.0
"""The names of Kafka's loggers decide on the lines of the parts that they stand for."""
import brokers
import kwire
from administer import configure, settings
from cluster import Cluster
from harness import poll_until
from kshell import NO, Shell

LOGGERS = 8
THROTTLING = "org.apache.kafka.server.quota.ClientQuotaManager$ThrottledChannelReaper"


def test_a_logger_steers_its_part(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node, = c.start().nodes
        shell = Shell(node.address)

        def warns_of_garbage():
            before = node.log(0).count("closed the connection")
            with kwire.Conn(node.port) as conn:
                conn.send(b"\0\0\0\x08" + b"\x7f" * 8)
                assert not conn.socket.recv(1)
            return node.log(0).count("closed the connection") > before

        assert configure(node.port, LOGGERS, node.id, "kafka", "ERROR") == "NONE"
        assert not warns_of_garbage()
        assert configure(node.port, LOGGERS, node.id, "kafka.network", "WARN") == "NONE"
        assert warns_of_garbage()

        shell.ok("config", "set", "--logger", node.id, THROTTLING + "=DEBUG")
        shell.ok("quota", "set", "--client", "rdkafka", "producer_byte_rate=1000")
        brokers.kcat(node, "-P", "-t", "t", stdin="x" * 11000)
        brokers.kcat(node, "-P", "-t", "t", "-X", "batch.num.messages=1", stdin="x\n" * 3)
        poll_until(lambda: "is no longer throttled" in node.log(0), 30, node.log)

        # The controller in the same process has the same levels.
        assert settings(node.controller_port, LOGGERS, node.id)["kafka.log.LogCleaner"] == "ERROR"
        assert "above it is kafka.server" in shell.fails(
            NO, "config", "set", "--force", "--logger", node.id, "kafka.server.KafkaApis=DEBUG")
