# SPDX-License-Identifier: Apache-2.0
"""--check-config on a node of Kafka 4.4: it names each obstacle, and its commands remove them."""
import pathlib
import re
import zlib

import pytest
from cluster import KRAFT, Cluster
from kraft_steps import obstacles, remove_obstacles
from logins import PLAIN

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
        c.tool(CONFIGS, "--alter", "--client-metrics", "all", "--add-config", "interval.ms=9999")
        c.wait(lambda: "subscription all" in broker.command("--check-config").stderr, "a warning")
        c.stop()

        before = [files(node) for node in c.nodes]
        for node in c.nodes:
            done = node.command("--check-config")
            assert done.returncode == 1 and "? yes" not in done.stderr, done.stderr
            assert "topic t: preallocate will have no effect" in done.stderr
        done = controller.command()
        assert done.returncode == 1 and "disable --feature streams.version" in done.stderr
        assert [files(node) for node in c.nodes] == before

        controller.start()
        done = broker.command()
        assert done.returncode == 1 and "disable --feature streams.version" in done.stderr
        assert files(broker) == before[1]

        broker.start()
        remove_obstacles(c, broker, 2)
        c.wait(lambda: not obstacles(controller), "the controller knows it")
        for node, ways in ((controller, 1), (broker, 2)):
            done = node.command("--check-config")
            assert (done.returncode, done.stderr.count("? yes")) == (0, ways), done.stderr

        done = broker.command("--check-config", "--set", "alter.config.policy.class.name=a.Policy",
                              "--set", "create.topic.policy.class.name=a.Policy")
        assert (done.returncode, done.stderr.count("take the line out")) == (1, 2), done.stderr
        assert done.stderr.count("? no") == 2


@pytest.mark.long
def test_tiered_topics_and_tokens(tmp_path):
    """Only the controller has tiered storage on, so the broker has no store."""
    with Cluster(tmp_path, ["controller", "broker"],
                 {"delegation.token.secret.key": "secret"}, mode=KRAFT) as c:
        controller, broker = c.secure().nodes
        controller.properties["remote.log.storage.system.enable"] = "true"
        c.format("--feature", "streams.version=0").start()
        c.create("t", [[2]], {"remote.storage.enable": "true"})
        c.tool(CONFIGS, "--alter", "--broker-defaults", "--add-config", "log.retention.ms=-5")
        remove_obstacles(c, broker, 2)

        (tmp_path / "login").write_text(
            f"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.type=PEM\n"
            f"ssl.truststore.location={c.common['ssl.truststore.location']}\n"
            f'sasl.jaas.config={PLAIN}username="node" password="secret";\n')
        tokens = ["kafka-delegation-tokens.sh", "--command-config", tmp_path / "login",
                  "--bootstrap-server", broker.properties["listeners"].split("//")[-1]]
        made = c.tools.check(*tokens, "--create", "--max-life-time-period", -1)
        (line,) = c.wait(lambda: obstacles(broker), "the token is found")
        assert "User:node has the delegation token" in line
        hmac = re.search(r"\S{86}==", made)[0]
        c.tools.check(*tokens, *line[line.index("--expire"):].replace("HMAC", hmac).split())
        c.wait(lambda: not obstacles(broker), "the token is gone")
