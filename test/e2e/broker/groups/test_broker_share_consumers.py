# SPDX-License-Identifier: Apache-2.0
"""Java's share consumer and its tools, of Kafka 4. `make e2e-long ONLY=share_consumers` also kills
brokers and runs the tools."""
import contextlib
import json
import os
import random
import re
import subprocess
import time

import harness
import kafka_java
import pytest
import secured
from cluster import Cluster
from harness import poll_until
from kafka_java import RELEASE_4

NAME, LETTERS, GROUP = "jobs", "dlq.jobs", 32


@contextlib.contextmanager
def queue(folder, count, is_secured=False):
    """A cluster with the topic and the group NAME, and with its topic for dead letters. Gives it
    and the options for a JVM with clients."""
    settings = {"offsets.topic.num.partitions": 2, "offsets.topic.replication.factor": count,
                "share.coordinator.state.topic.num.partitions": 3,
                "share.coordinator.state.topic.replication.factor": count,
                "share.coordinator.state.topic.min.isr": min(count, 2),
                "min.insync.replicas": min(count, 2), "group.share.assignment.interval.ms": 0,
                "group.share.min.heartbeat.interval.ms": 200,
                "group.share.heartbeat.interval.ms": 200}
    group = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": LETTERS,
             "errors.deadletterqueue.copy.record.enable": "true"}
    with Cluster(folder, ["broker,controller"] * count, settings) as c:
        options, first = secured.start(c, is_secured), c.nodes[0]
        poll_until(lambda: len(first.ask("metadata", 9, topics=[])["brokers"]) == count, 60)
        made = first.ask("create_topics", 4, timeout_ms=30000, topics=[
            {"name": NAME, "num_partitions": count, "replication_factor": count},
            {"name": LETTERS, "num_partitions": 1, "replication_factor": count,
             "configs": [{"name": "errors.deadletterqueue.group.enable", "value": "true"}]}])
        altered = first.ask("incremental_alter_configs", 1, resources=[
            {"resource_type": GROUP, "resource_name": NAME,
             "configs": [{"name": k, "value": v} for k, v in group.items()]}])
        assert not any(x["error_code"] for x in made["topics"] + altered["responses"])
        yield c, options
        c.stop()


class Workers:
    """java4/Workers.java, for a `with` statement."""

    def __init__(self, c, options, folder):
        self.cluster, self.out = c, folder / "workers.log"
        argv = [*kafka_java.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", *options, "-cp",
                kafka_java.class_path(RELEASE_4),
                os.path.join(kafka_java.HERE, "java4", "Workers.java"), NAME, LETTERS]
        with open(self.out, "wb") as out:
            self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=out, stderr=out)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def report(self):
        return self.out.read_text()[-3000:] + self.cluster.logs()

    def advance(self):
        """Waits until a thousand more records are confirmed."""
        before = self.out.read_text().count("progress")
        poll_until(lambda: self.out.read_text().count("progress") > before or
                   self.process.poll() is not None, 120, self.report)
        assert self.process.poll() is None, self.report()

    def finish(self):
        """The program ends only when each record is accepted or has a dead letter."""
        self.process.stdin.close()
        poll_until(lambda: self.process.poll() is not None, 120, self.report)
        assert self.process.returncode == 0, self.report()
        return json.loads(re.search(r"^\{.*", self.out.read_text(), re.MULTILINE)[0])


def lag_of(node):
    """None while the node cannot tell."""
    group = node.ask("describe_share_group_offsets", 1,
                     groups=[{"group_id": NAME, "topics": None}])["groups"][0]
    lags = [p["lag"] for t in group["topics"] for p in t["partitions"]]
    return sum(lags) if lags and min(lags) >= 0 else None


def test_each_record_is_confirmed_once_or_gets_a_letter(tmp_path):
    with queue(tmp_path, 1) as (c, options), Workers(c, options, tmp_path) as workers:
        workers.advance()
        got = workers.finish()
        assert got["confirmed"] + got["letters"] == got["sent"], got
        assert got["letters"] and not got["twice"] and not got["failed"], got
        poll_until(lambda: lag_of(c.nodes[0]) == 0, 60, c.logs)


@pytest.mark.long
@pytest.mark.parametrize("is_secured", [False, True])
def test_no_record_is_lost_while_brokers_are_killed(tmp_path, is_secured):
    with queue(tmp_path, 3, is_secured) as (c, options), Workers(c, options, tmp_path) as workers:
        workers.advance()
        end, kills = time.monotonic() + harness.LONG_S, 0
        while kills < 3 or time.monotonic() < end:
            victim = c.nodes[kills] if kills < 3 else random.choice(c.nodes)
            victim.kill()
            kills += 1
            workers.advance()
            victim.start()
            poll_until(lambda: all(
                len(p["isr_nodes"]) == 3 for t in c.nodes[0].ask("metadata", 9, topics=None)[
                    "topics"] for p in t["partitions"]), 120, c.logs)
            workers.advance()
        got = workers.finish()
        print(f"{kills} kills: {got}")
        assert not got["twice"], got


@pytest.mark.long
def test_the_console_and_performance_tools(tmp_path):
    def run(name, *args):
        return kafka_java.tool(c.nodes[0], name, "--topic", NAME, *args, release=RELEASE_4)

    def produce(count):
        kafka_java.java("org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server",
                        c.nodes[0].address, "--topic", NAME, "--num-records", count,
                        "--throughput", -1, "--record-size", 100, release=RELEASE_4)

    with queue(tmp_path, 3) as (c, _):
        produce(50010)
        printed = run("consumer.ConsoleShareConsumer", "--group", NAME, "--max-messages", 10)
        assert len(printed.splitlines()) == 10
        figures = run("ShareConsumerPerformance", "--group", NAME, "--num-records", 50000,
                      "--threads", 4, "--timeout", 60000)
        assert int(figures.splitlines()[-1].split(",")[5]) == 50000, figures
