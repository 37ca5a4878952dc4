# SPDX-License-Identifier: Apache-2.0
"""Follows docs/migrate/from-kraft.md and to-kraft.md with their own commands, on three combined
nodes of Kafka 4.4 with its default features and timeouts, while the clients of traffic.py run.

Maven has Kafka's classes without its scripts, so kafka_tools.py stands in for those.
"""
import os
import pathlib
import re
import shlex
import string
import subprocess

import brokers
import harness
import pytest
from cluster import KRAFT, Cluster
from kafka_tools import SCRIPTS
from nodes import KAFKA, WAIT_S, Node
from releases import REEVE
from traffic import Traffic

PAGES = [pathlib.Path(harness.REPO, f"docs/migrate/{way}-kraft.md") for way in ("from", "to")]
DEFAULTS = {"broker.session.timeout.ms": None, "broker.heartbeat.interval.ms": None}


class Operator:
    def __init__(self, cluster):
        self.cluster, self.halves = cluster, {}
        pages = "".join(page.read_text() for page in PAGES)
        parts = re.split(r"^#+ (.*)\n", pages, flags=re.MULTILINE)[1:]
        self.blocks = {title: re.findall(r"```\n(.*?)\n *```", text, re.DOTALL)
                       for title, text in zip(parts[::2], parts[1::2], strict=True)}
        self.unused = {(title, i) for title, some in self.blocks.items() for i in range(len(some))}

    def write_halves(self, node):
        """The broker stays the same object, so that the cluster's checks reach it."""
        broker, controller = node.properties["listeners"].split(",")
        half = Node(node.directory, node.id, "controller")
        half.file, half.stderr = f"{node.directory}/controller.properties", node.stderr + ".half"
        half.properties = {**node.properties, "process.roles": "controller",
                           "listeners": controller, "log.dirs": f"{node.directory}/new"}
        self.halves[node] = half, node.file, node.properties
        node.file = f"{node.directory}/broker.properties"
        node.properties = {**node.properties, "process.roles": "broker", "listeners": broker,
                           "controller.quorum.voters": None, "controller.quorum.bootstrap.servers":
                           ",".join(n.controller_address for n in self.cluster.nodes)}

    def begin(self, node, line):
        """Returns a function that waits for the command, and returns its exit code and output."""
        host = (self.cluster.live() or [node])[0].address
        words = shlex.split(string.Template(line.replace("host:9092", host)).substitute(
            B=f"--bootstrap-server {host}", OLD=node.data, NEW=f"{node.directory}/new"))
        if words == ["kafka-server-stop.sh"]:
            running = self.halves[node][0] if node in self.halves else node
            running.process.terminate()
            return lambda: (running.wait_stopped() or 0, "")
        if words[:-1] in (["reeve-broker"], ["kafka-server-start.sh", "-daemon"]):
            started = self.halves[node][0] if words[-1] == "controller.properties" else node
            assert os.path.basename(started.file) == words[-1]
            started.launch(REEVE if words[0] == REEVE else KAFKA)
            return lambda: (started.wait_ready() and 0, "")
        if words[0] in SCRIPTS:
            return lambda: self.cluster.tools.run(*words)
        path = os.path.dirname(brokers.BIN) + os.pathsep + os.environ["PATH"]
        process = subprocess.Popen(words, cwd=node.directory, env={**os.environ, "PATH": path},
                                   text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return lambda: (process.wait(4 * WAIT_S), process.communicate()[0])

    def run(self, title, block, nodes):
        """Runs each line of a block on all these nodes at once, and returns the last outputs."""
        self.unused.discard((title, block))
        for line in self.blocks[title][block].splitlines():
            results = [wait() for wait in [self.begin(node, line) for node in nodes]]
            assert all(code == 0 for code, _ in results), (line, results)
        return "".join(out for _, out in results)


def replace_broker(operator, c, node):
    title = "Replace the brokers one by one"
    operator.run(title, 0, [node])
    operator.write_halves(node)
    operator.run("Split a combined node", 0, [node])
    c.wait(lambda: not operator.run(title, 2, [node]).strip(), "all replicas are in sync")
    c.settle()
    operator.run(title, 3, [node])


def replace_all(operator, c):
    title = "Replace the whole cluster"
    c.stop()
    operator.run(title, 0, c.nodes)
    operator.run("Split a combined node", 1, c.nodes)
    for node in c.nodes:
        _, node.file, node.properties = operator.halves.pop(node)
    operator.run(title, 1, c.nodes)
    operator.run(title, 2, c.nodes[:1])


@pytest.mark.long
def test_the_page(tmp_path):
    with Cluster(tmp_path, properties=DEFAULTS, mode=KRAFT) as c, Traffic(c.format().start()) as t:
        operator = Operator(c)
        try:
            t.goes_on("the start")
            assert "obstacle" not in operator.run("Check each node", 0, c.nodes)
            for node in c.nodes:
                replace_broker(operator, c, node)
                t.goes_on(f"broker {node.id}")
            replace_all(operator, c)
            t.goes_on("the whole cluster")
            t.prepare_outage()
            c.stop()
            operator.run("Go back to Kafka", 0, c.nodes)
            operator.run("Go back to Kafka", 1, c.nodes)
            c.settle()
            t.goes_on("the way back")
            node = c.add("broker")
            c.format(only=[node]).start([node]).settle()
            for block in (0, 1):
                operator.run("Replace the brokers one by one", block, [node])
            t.finish()
            assert not operator.unused
        finally:
            for half, *_ in operator.halves.values():
                half.kill()
