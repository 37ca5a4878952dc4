# SPDX-License-Identifier: Apache-2.0
"""The image's stand-ins for Kafka's scripts. Kafka's own tools pass the same steps."""
import contextlib
import os
import pathlib
import re
import shlex
import subprocess
import time

import containers
import harness
import kafka_java
import kafka_tools
import kshell
import pytest
from cluster import Cluster

SETTINGS = {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS"}


def stand_ins(folder, stderr=None):
    def run(words):
        done = subprocess.run(
            [folder / f"usr/local/lib/reeve-broker/tools/kafka-{words[0]}", *words[1:]],
            env={"PATH": os.path.dirname(kshell.BIN) + ":/usr/bin", "REEVE_KAFKA_CONFIG": "/none"},
            input="a\nb\nc\n", text=True, stdout=subprocess.PIPE, stderr=stderr,
            timeout=kshell.WAIT_S, check=False)
        return done.returncode, done.stdout

    subprocess.run([containers.LAYOUT, folder], check=True)
    return run


@pytest.mark.parametrize("whose", ["ours", *harness.long("kafka")])
def test_the_steps(tmp_path, whose):
    tools = (kafka_tools.by_short_name() if whose == "kafka" else
             contextlib.nullcontext(stand_ins(tmp_path / "root")))
    steps = pathlib.Path(kafka_java.HERE, "stand-in-steps.txt").read_text().splitlines()
    wrong = []
    with Cluster(tmp_path, ["broker,controller"], SETTINGS) as cluster, tools as run:
        node, = cluster.start().nodes
        for step in (line for line in steps if not line.startswith("#")):
            command, _, pattern = step.lstrip("! ").partition(" | ")
            code, out = run(shlex.split(
                command.replace("$B", f"--bootstrap-server {node.address}")
                .replace("$C", f"--bootstrap-controller {node.controller_address}")))
            if code != step.startswith("!") or not re.fullmatch(pattern, " ".join(out.split())):
                wrong.append(f"kafka-{command}: exit {code}\n{out[:700]}")
    assert not wrong, "\n".join(wrong)


def test_they_wait_for_a_broker_and_then_fail(tmp_path):
    run, began = stand_ins(tmp_path), time.monotonic()
    assert run(["consumer-groups", "--list", "--timeout=2000",
                f"--bootstrap-server=127.0.0.1:{harness.free_port()}"]) == (1, "")
    assert time.monotonic() - began > 1


def test_what_they_do_not_know_is_refused(tmp_path):
    run = stand_ins(tmp_path, subprocess.STDOUT)
    for command in ("consumer-groups --list --zookeeper localhost", "topics --delete --topic a b",
                    "topics --alter --topic a --partitions 2 --config retention.ms=1",
                    "cluster unregister", "acls --remove --force --topic a --operation Read",
                    "console-producer --topic a --property parse.headers=true",
                    "console-consumer --topic a --formatter kafka.tools.NoOpMessageFormatter",
                    "consumer-groups --delete --group g --topic a"):
        code, out = run([*command.split(), f"--bootstrap-server=127.0.0.1:{harness.free_port()}"])
        assert code == 1 and "does not support" in out, command
