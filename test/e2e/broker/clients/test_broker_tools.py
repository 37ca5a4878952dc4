# SPDX-License-Identifier: Apache-2.0
"""Each command line tool of Kafka 4 that talks to a broker works, or says why it does not.

`make e2e-long ONLY=broker_tools` runs this. The steps of tool-steps.txt build on each other, and
share one JVM.
"""
import json
import os
import re
import shlex
import subprocess

import kafka_java
import kafka_tools
import pytest
from brokers import kcat
from cluster import Cluster
from harness import poll_until

pytestmark = pytest.mark.long


def write_files(folder):
    def placed(replicas):
        return {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": replicas}]}

    files = {"move": placed([3, 2, 1]), "grow": placed([3, 2]),
             "trim": {"version": 1, "partitions": [{"topic": "t", "partition": 2, "offset": -1}]}}
    for name, value in files.items():
        (folder / name).write_text(json.dumps(value))
    (folder / "empty").touch()


def failures(run, names):
    with open(os.path.join(kafka_java.HERE, "tool-steps.txt"), encoding="utf-8") as file:
        steps = [line for line in file if not line.startswith("#")]
    for step in steps:
        command, _, pattern = (part.strip() for part in step.partition("|"))
        words = shlex.split(re.sub(r"\$[BCD]", lambda m: names[m[0]], command.lstrip("! ")))
        code, out = run(words)
        if bool(code) != command.startswith("!") or not re.search(pattern, out, re.MULTILINE):
            yield f"kafka-{command}: exit {code}\n{out[:700]}"


def test_every_tool(tmp_path):
    settings = {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2,
                "share.coordinator.state.topic.num.partitions": 2,
                "group.initial.rebalance.delay.ms": 0, "super.users": "User:ANONYMOUS",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    write_files(tmp_path)
    with Cluster(tmp_path, properties=settings) as c, \
            kafka_tools.by_short_name(subprocess.STDOUT) as run:
        node = c.start().nodes[0]
        wrong = list(failures(run, {"$B": f"--bootstrap-server {node.address}",
                                    "$C": f"--bootstrap-controller {node.controller_address}",
                                    "$D": str(tmp_path)}))
        assert not wrong, "\n".join(wrong)
        c.stop()


def test_replica_verification(tmp_path):
    """The tool reads from followers, too, and never ends."""
    log = tmp_path / "tool.log"
    with Cluster(tmp_path, properties={"default.replication.factor": 3}) as c:
        node = c.start().nodes[0]
        kcat(node, "-P", "-t", "t", stdin="a\nb\nc\n")
        argv = [*kafka_java.JAVA, "-cp", kafka_java.class_path(kafka_java.RELEASE_4),
                "org.apache.kafka.tools.ReplicaVerificationTool", "--broker-list", node.address,
                "--time", "-2", "--report-interval-ms", "100"]
        with open(log, "wb") as out, subprocess.Popen(argv, stdout=out, stderr=out) as jvm:
            try:
                poll_until(lambda: "max lag is 0 for partition t-0 at offset 3" in log.read_text(),
                           90, log.read_text)
            finally:
                jvm.kill()
        assert "match" not in log.read_text()
        c.stop()
