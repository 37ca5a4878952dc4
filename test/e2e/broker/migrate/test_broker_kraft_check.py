# SPDX-License-Identifier: Apache-2.0
"""--check-config on a node of Kafka 4.4: it names each obstacle, and its commands remove them."""
import pathlib
import zlib

import pytest
from cluster import KRAFT, Cluster
from kraft_steps import obstacles, remove_obstacles

CONFIGS = "kafka-configs.sh"


def files(node):
    return {f: f.is_dir() or zlib.crc32(f.read_bytes()) for f in pathlib.Path(node.data).rglob("*")
            if f.name != ".lock"}


@pytest.mark.long
def test_the_commands_remove_the_obstacles(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        controller, broker = c.format().start().nodes
        c.create("t", [[2]], {"preallocate": "true"})
        c.tool(CONFIGS, "--alter", "--broker", 2, "--add-config",
               "listener.name.plaintext.ssl.client.auth=required,log.retention.ms=99999")
        c.tool(CONFIGS, "--alter", "--client-metrics", "all", "--add-config",
               "match=[client_id=(?!x).*]")
        c.wait(lambda: "subscription all" in broker.command("--check-config").stderr, "a warning")
        c.stop()

        before = [files(node) for node in c.nodes]
        for node in c.nodes:
            done = node.command("--check-config")
            assert done.returncode == 1 and "? yes" not in done.stderr, done.stderr
            assert "topic t: preallocate will have no effect" in done.stderr
        done = controller.command()
        assert done.returncode == 1 and "--delete-config listener.name" in done.stderr
        assert [files(node) for node in c.nodes] == before

        controller.start()
        done = broker.command()
        assert done.returncode == 1 and "--delete-config listener.name" in done.stderr
        assert files(broker) == before[1]

        broker.start()
        remove_obstacles(c, broker, 1)
        c.wait(lambda: not obstacles(controller), "the controller knows it")
        for node, ways in ((controller, 1), (broker, 2)):
            done = node.command("--check-config")
            assert (done.returncode, done.stderr.count("? yes")) == (0, ways), done.stderr

        done = broker.command("--check-config", "--set", "alter.config.policy.class.name=a.Policy",
                              "--set", "create.topic.policy.class.name=a.Policy")
        assert (done.returncode, done.stderr.count("take the line out")) == (1, 2), done.stderr
        assert done.stderr.count("? no") == 2


@pytest.mark.long
def test_tiered_topics(tmp_path):
    """Only the controller has tiered storage on, so the broker has no store."""
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        controller, broker = c.secure().nodes
        controller.properties["remote.log.storage.system.enable"] = "true"
        c.format().start()
        c.create("t", [[2]], {"remote.storage.enable": "true"})
        c.tool(CONFIGS, "--alter", "--broker-defaults", "--add-config", "log.retention.ms=-5")
        remove_obstacles(c, broker, 2)
