# SPDX-License-Identifier: Apache-2.0
"""Kafka's command line tools, all in one JVM."""
import contextlib
import os
import re
import subprocess

import kafka_java
from kafka_java import BACKGROUND_JAVA, RELEASE_4

CLASSES = {
    "acls": "AclCommand", "broker-api-versions": "BrokerApiVersionsCommand",
    "client-metrics": "ClientMetricsCommand", "cluster": "ClusterTool", "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer", "console-producer": "ConsoleProducer",
    "console-share-consumer": "consumer.ConsoleShareConsumer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "consumer-perf-test": "ConsumerPerformance", "delegation-tokens": "DelegationTokenCommand",
    "delete-records": "DeleteRecordsCommand", "dump-log": "DumpLogSegments",
    "e2e-latency": "EndToEndLatency", "features": "FeatureCommand", "get-offsets": "GetOffsetShell",
    "groups": "GroupsCommand", "leader-election": "LeaderElectionCommand",
    "log-dirs": "LogDirsCommand", "metadata-quorum": "MetadataQuorumCommand",
    "producer-perf-test": "ProducerPerformance",
    "reassign-partitions": "reassign.ReassignPartitionsCommand",
    "share-consumer-perf-test": "ShareConsumerPerformance",
    "share-groups": "consumer.group.ShareGroupCommand",
    "streams-application-reset": "StreamsResetter", "streams-groups": "streams.StreamsGroupCommand",
    "topics": "TopicCommand", "transactions": "TransactionsCommand",
    "verifiable-consumer": "VerifiableConsumer", "verifiable-producer": "VerifiableProducer",
    "verifiable-share-consumer": "VerifiableShareConsumer"}
SCRIPTS = {"kafka-storage.sh": "kafka.tools.StorageTool",
           **{f"kafka-{k}.sh": "org.apache.kafka.tools." + v for k, v in CLASSES.items()}}


class Tools:
    """The JVM starts with the first command."""

    def __init__(self, release, stderr=subprocess.STDOUT):
        self.release, self.stderr, self.jvm = release, stderr, None

    def run(self, script, *args, typed=""):
        """Returns the exit code and the output. `script` can also be the name of a class."""
        self.jvm = self.jvm or subprocess.Popen(
            [*BACKGROUND_JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
             kafka_java.class_path(self.release),
             os.path.join(kafka_java.HERE, "java4", "Tools.java")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.stderr, text=True)
        print(typed, SCRIPTS.get(script, script), *args, sep="\t", file=self.jvm.stdin, flush=True)
        lines = []
        for line in self.jvm.stdout:
            if re.fullmatch(r"exit \d+\n", line):
                return int(line[5:]), "".join(lines)[:-1]
            lines.append(line)
        raise AssertionError("the tools have ended:\n" + "".join(lines))

    def check(self, script, *args):
        code, out = self.run(script, *args)
        assert code == 0, f"{script} {args}:\n{out}"
        return out

    def close(self):
        if self.jvm:
            self.jvm.kill()
            self.jvm.communicate()
            self.jvm = None


@contextlib.contextmanager
def by_short_name(stderr=None):
    """Gives a function like Tools.run() that takes a list, whose first word is a key of CLASSES.
    Each tool gets three lines as its input."""
    with contextlib.closing(Tools(RELEASE_4, stderr)) as tools:
        yield lambda words: tools.run(f"kafka-{words[0]}.sh", *words[1:], typed="a b c")
