# SPDX-License-Identifier: Apache-2.0
"""Kafka Connect and MirrorMaker 2 of Kafka 4. `make e2e-long ONLY=broker_connect` runs this."""
import contextlib
import json
import pathlib
import subprocess
import urllib.request

import kafka_java
import pytest
from brokers import kcat
from cluster import Cluster
from harness import free_port, poll_until
from kcat_steps import consume

pytestmark = pytest.mark.long
SETTINGS = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
            "group.initial.rebalance.delay.ms": 0}
WORKER = {"plugin.discovery": "service_load", "offset.storage.partitions": 1,
          "status.storage.partitions": 1, "offset.flush.interval.ms": 200,
          "exactly.once.source.support": "enabled"}
TOPIC = 2


def class_path(folder):
    """The connectors are those of Kafka 4.3, and need two classes that 4.4 has moved."""
    path = ":".join(map(kafka_java.class_path, [kafka_java.RELEASE_4, "connect"]))
    sources = pathlib.Path(kafka_java.HERE, "java_connect").glob("*.java")
    subprocess.run(["javac", "-proc:none", "-cp", path, "-d", folder / "classes", *sources],
                   check=True, timeout=120)
    return f"{path}:{folder / 'classes'}"


@contextlib.contextmanager
def program(folder, main, settings):
    """Runs a class of Connect. Gives a function that waits for a condition meanwhile."""
    def wait(condition):
        poll_until(lambda: jvm.poll() is not None or condition(), 120,
                   lambda: log.read_text()[-6000:], every_s=0.3)
        assert jvm.poll() is None, log.read_text()[-6000:]

    file, log = folder / "worker.properties", folder / "worker.log"
    file.write_text("".join(f"{k}={v}\n" for k, v in settings.items()))
    argv = [*kafka_java.JAVA, "-Xmx1g", "-cp", class_path(folder),
            "org.apache.kafka.connect." + main, file]
    with open(log, "wb") as out, subprocess.Popen(argv, stdout=out, stderr=out) as jvm:
        try:
            yield wait
        finally:
            jvm.kill()


def create(node, topic, replicas, **configs):
    made = node.ask("create_topics", 4, timeout_ms=30000, topics=[{
        "name": topic, "num_partitions": 1, "replication_factor": replicas,
        "configs": [{"name": k, "value": v} for k, v in configs.items()]}])
    assert not made["topics"][0]["error_code"]


def records(node, topic):
    """Those of committed transactions."""
    if topic not in [t["topic"] for t in node.metadata()["topics"]]:
        return []
    return consume(node, topic, "-X", "fetch.wait.max.ms=10").splitlines()


def test_connect_copies_a_file_while_brokers_are_killed(tmp_path):
    """The source writes each line exactly once. The sink uses the consumer protocol."""
    def put(name, config):
        request = urllib.request.Request(
            f"{url}/connectors/{name}/config", json.dumps(config).encode(),
            {"Content-Type": "application/json"}, method="PUT")
        with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=60):
            return True
        return False

    source, sink, lines = tmp_path / "source", tmp_path / "sink", []
    source.touch()
    sink.touch()
    url = f"http://127.0.0.1:{free_port()}"
    strings = "org.apache.kafka.connect.storage.StringConverter"
    with Cluster(tmp_path, properties={**SETTINGS, "min.insync.replicas": 2}) as c:
        create(c.start().nodes[0], "t", 3)
        with program(tmp_path, "cli.ConnectDistributed", {
                **WORKER, "bootstrap.servers": c.addresses,
                "listeners": url, "group.id": "workers", "consumer.group.protocol": "consumer",
                "key.converter": strings, "value.converter": strings,
                **{f"{x}.storage.topic": x for x in ("config", "offset", "status")}}) as wait:
            wait(lambda: put("source", {"connector.class": "FileStreamSource", "topic": "t",
                                        "file": str(source), "exactly.once.support": "required"}))
            wait(lambda: put("sink", {"connector.class": "FileStreamSink", "topics": "t",
                                      "file": str(sink)}))
            for victim in c.nodes:
                part = [f"line {len(lines) + n}" for n in range(20000)]
                lines += part
                with open(source, "a", encoding="ascii") as file:
                    file.write("\n".join(part) + "\n")
                wait(lambda first=part[0]: first in sink.read_text())
                victim.kill()
                wait(lambda last=part[-1]: last in sink.read_text())
                victim.start()
                wait(lambda n=victim: all(len(p["isrs"]) == 3 for t in n.metadata()["topics"]
                                          for p in t["partitions"]))
            assert records(c.nodes[0], "t") == lines
            assert set(sink.read_text().splitlines()) == set(lines)
            types = {g["group_id"]: g["group_type"].lower() for node in c.nodes
                     for g in node.ask("list_groups", 5)["groups"]}
            assert types == {"workers": "classic", "connect-sink": "consumer"}
        c.stop()


def test_mirror_maker_copies_records_settings_and_offsets(tmp_path):
    def retention():
        return to.ask("describe_configs", 1, resources=[{
            "resource_type": TOPIC, "resource_name": "a.t",
            "configuration_keys": ["retention.ms"]}])["results"][0]["configs"][0]["value"]

    def offset():
        found = to.ask("offset_fetch", 7, group_id="g", topics=None)["topics"]
        return [(t["name"], p["committed_offset"] >= 100) for t in found for p in t["partitions"]]

    lines = [f"line {n}" for n in range(200)]
    with Cluster(tmp_path / "a", ["broker,controller"], SETTINGS) as a, \
            Cluster(tmp_path / "b", ["broker,controller"], SETTINGS) as b:
        source, to = a.start().nodes[0], b.start().nodes[0]
        create(source, "t", 1, **{"retention.ms": "9999999"})
        kcat(source, "-P", "-t", "t", stdin="\n".join(lines[:100]) + "\n")
        kcat(source, "-G", "g", "-e", "-X", "auto.offset.reset=earliest", "t")
        replicated = ["config.storage", "offset.storage", "status.storage", "checkpoints.topic",
                      "heartbeats.topic", "offset-syncs.topic"]
        with program(tmp_path, "mirror.MirrorMaker", {
                **{f"{cluster}.{k}": v for cluster in "ab" for k, v in WORKER.items()},
                **{f"{x}.replication.factor": 1 for x in replicated}, "replication.factor": 1,
                "clusters": "a,b", "a.bootstrap.servers": source.address,
                "b.bootstrap.servers": to.address, "a->b.enabled": "true",
                "dedicated.mode.enable.internal.rest": "true",
                "listeners": f"http://127.0.0.1:{free_port()}", "offset.lag.max": 0,
                "a.consumer.isolation.level": "read_committed",
                "sync.group.offsets.enabled": "true", "sync.group.offsets.interval.seconds": 1,
                "emit.checkpoints.interval.seconds": 1}) as wait:
            wait(lambda: records(to, "a.t") == lines[:100])
            wait(lambda: offset() == [("a.t", True)])
            assert retention() == "9999999"
            source.restart(kill=True)
            to.restart(kill=True)
            kcat(source, "-P", "-t", "t", stdin="\n".join(lines[100:]) + "\n")
            wait(lambda: records(to, "a.t") == lines)
        a.stop()
        b.stop()
