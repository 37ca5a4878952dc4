# SPDX-License-Identifier: Apache-2.0
"""Each command line tool of Kafka 4 that talks to a broker works, or says why it does not.

`make e2e-long ONLY=broker_tools` runs this. The steps build on each other, and share one JVM.
"""
import json
import os
import re
import shlex
import subprocess

import kafka_java
import nodes
import pytest

pytestmark = pytest.mark.skipif("REEVE_E2E_LONG" not in os.environ,
                                reason="make e2e-long ONLY=broker_tools")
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
    "verifiable-producer": "VerifiableProducer"}

# The command, and a pattern for what it prints. $B names a broker and $C a controller. A command
# that begins with ! must fail.
STEPS = r"""
broker-api-versions $B                                      | DescribeTopicPartitions\(75\): 0
cluster cluster-id $B                                       | Cluster ID: \S{22}
cluster list-endpoints $B --include-fenced-brokers          | 3 +127.0.0.1 .*unfenced
! cluster unregister $B --id 9                              | not registered
metadata-quorum $B describe --status                        | LeaderId: +\d
metadata-quorum $C describe --replication                   | Follower
features $B describe                                        | share.version .*Level: 2
features $C describe                                        | group.version .*Level: 1
features $B downgrade --feature share.version=1             | was downgraded to 1
features $B disable --feature share.version                 | was disabled
! features $B upgrade --release-version 4.4                 | only the others: --feature share.version=2
features $B upgrade --feature share.version=2 --dry-run     | can be upgraded to 2
features $B upgrade --feature share.version=2               | was upgraded to 2
topics $B --create --topic t --partitions 3 --replication-factor 3 | Created topic t
topics $B --alter --topic t --partitions 4                  |
topics $B --describe --topic t --partition-size-limit-per-response 3 | Partition: 3.*Elr:
topics $B --describe --under-replicated-partitions          | \A\s*\Z
topics $B --list                                            | ^t$
configs $B --alter --topic t --add-config retention.ms=9999999 | Completed
configs $B --describe --entity-type topics                  | retention.ms=9999999
configs $B --alter --group s --add-config share.auto.offset.reset=earliest | Completed
configs $B --alter --group p --add-config share.auto.offset.reset=earliest | Completed
configs $B --describe --entity-type groups                  | share.auto.offset.reset=earliest
configs $B --describe --group s --all                       | share.delivery.count.limit=5
! configs $B --alter --group s --add-config share.delivery.count.limit=99 | range 2 to 10
configs $B --alter --broker-defaults --add-config max.connections=999 | Completed
configs $B --describe --broker 1 --all                      | max.connections=999
configs $B --describe --broker-logger 1                     | root=INFO
configs $B --alter --user u --add-config SCRAM-SHA-256=[password=p] | Completed
configs $B --alter --user u --add-config producer_byte_rate=1000 | Completed
configs $B --describe --entity-type users                   | producer_byte_rate=1000
configs $B --alter --ip 127.0.0.9 --add-config connection_creation_rate=9 | Completed
acls $B --add --allow-principal User:u --operation Read --topic other | Adding ACLs
acls $B --list                                              | User:u.*READ
acls $B --remove --topic other --force                      |
console-producer $B --topic t                               |
console-consumer $B --topic t --from-beginning --max-messages 3 --group classic | ^c$
console-consumer $B --topic t --from-beginning --max-messages 3 --group new --command-property group.protocol=consumer | ^c$
console-share-consumer $B --topic t --max-messages 3 --group s | ^c$
groups $B --list                                            | (?s)^(?=.*Classic)(?=.*Consumer)(?=.*Share)
consumer-groups $B --list --type consumer                   | ^new
consumer-groups $B --describe --group new --verbose         | ^new +t
consumer-groups $B --describe --group classic --state       | Empty
consumer-groups $B --reset-offsets --group new --topic t --to-earliest --execute | ^new +t +0 +0
consumer-groups $B --delete-offsets --group new --topic t   | Successful
consumer-groups $B --delete --group classic                 | successful
share-groups $B --list                                      | ^s$
share-groups $B --describe --group s                        | ^s +t +3
share-groups $B --describe --group s --state                | Empty
share-groups $B --reset-offsets --group s --topic t --to-earliest --execute | ^s +t +0 +0
share-groups $B --delete-offsets --group s --topic t        | Successful
share-groups $B --delete --group s                          | successful
streams-groups $B --list                                    | \A\s*\Z
streams-application-reset $B --application-id a --input-topics t --dry-run | Done
get-offsets $B --topic t --time earliest-pending-upload     | \A\s*\Z
get-offsets $B --topic t --time -2                          | ^t:3:0
producer-perf-test $B --topic t --num-records 200 --record-size 10 --throughput -1 --transactional-id x | 200 records sent
consumer-perf-test $B --topic t --num-records 200           | , 2\d\d,
share-consumer-perf-test $B --topic t --num-records 200 --group p | , 2\d\d,
verifiable-producer $B --topic t --max-messages 2           | producer_send_success
e2e-latency $B --topic e --num-records 5 --producer-acks all --record-size 10 | Avg latency
transactions $B list --transactional-id-pattern x.*         | ^x\s
transactions $B describe --transactional-id x               | CompleteCommit
transactions $B describe-producers --topic t --partition 0  | ProducerId
transactions $B find-hanging --broker-id 1                  | Topic
transactions $B forceTerminateTransaction --transactionalId x |
log-dirs $B --describe --topic-list t                       | "partition":"t-3"
reassign-partitions $B --execute --reassignment-json-file $D/move --throttle 999999 | Successfully started
! reassign-partitions $B --execute --additional --reassignment-json-file $D/grow --disallow-replication-factor-change | replication factor
reassign-partitions $B --list                               | reassignments
reassign-partitions $B --verify --reassignment-json-file $D/move | t-0
leader-election $B --election-type preferred --all-topic-partitions |
delete-records $B --offset-json-file $D/trim                | low_watermark
dump-log --files $D/node1/data/t-1/00000000000000000000.log --verify-index-only | Log starting offset: 0
client-metrics $B --list                                    | \A\s*\Z
! client-metrics $B --alter --name m --interval 1000        | can be configured
! delegation-tokens $B --describe --command-config $D/empty | (?i)delegation token
topics $B --delete --topic t                                |
"""


def write_files(folder):
    def placed(replicas):
        return {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": replicas}]}

    files = {"move": placed([3, 2, 1]), "grow": placed([3, 2]),
             "trim": {"version": 1, "partitions": [{"topic": "t", "partition": 2, "offset": -1}]}}
    for name, value in files.items():
        (folder / name).write_text(json.dumps(value))
    (folder / "empty").touch()


def run(jvm, words):
    """Returns the exit code and the output. Each tool gets three lines as its input."""
    jvm.stdin.write("\t".join(["a b c", "org.apache.kafka.tools." + CLASSES[words[0]], *words[1:]]))
    jvm.stdin.write("\n")
    jvm.stdin.flush()
    out = ""
    for line in jvm.stdout:
        if re.fullmatch(r"exit \d+\n", line):
            return int(line.split()[1]), out
        out += line
    raise AssertionError(f"{words} has ended the JVM:\n{out}")


def failures(jvm, names):
    for step in STEPS.strip().split("\n"):
        command, _, pattern = (part.strip() for part in step.partition("|"))
        words = shlex.split(re.sub(r"\$[BCD]", lambda m: names[m[0]], command.lstrip("! ")))
        code, out = run(jvm, words)
        if bool(code) != command.startswith("!") or not re.search(pattern, out, re.MULTILINE):
            yield f"kafka-{command}: exit {code}\n{out[:700]}"


def test_every_tool(tmp_path):
    settings = {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2,
                "share.coordinator.state.topic.num.partitions": 2,
                "group.initial.rebalance.delay.ms": 0, "super.users": "User:ANONYMOUS",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    write_files(tmp_path)
    argv = [*kafka_java.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
            kafka_java.class_path(kafka_java.RELEASE_4),
            os.path.join(kafka_java.HERE, "java4", "Tools.java")]
    with nodes.cluster(tmp_path, properties=settings) as c, subprocess.Popen(
            argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True) as jvm:
        node = c.start().nodes[0]
        try:
            wrong = list(failures(jvm, {"$B": f"--bootstrap-server {node.address}",
                                        "$C": f"--bootstrap-controller {node.controller_address}",
                                        "$D": str(tmp_path)}))
        finally:
            jvm.kill()
        assert not wrong, "\n".join(wrong)
        c.stop()
