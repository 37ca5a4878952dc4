# SPDX-License-Identifier: Apache-2.0
"""tools/ensemble as `make run-broker-cluster` starts it."""
import os
import re
import subprocess

import kshell
import nodes
import pytest
from churn import Churn
from cluster import Cluster
from ensemble_tool import TOOL, Tool
from harness import REEVE_BIN, REPO, free_port, poll_until
from stream import Stream
from traffic import Traffic


def seven_ports():
    ports = [free_port() for _ in range(7)]
    return ports[0] if ports[6] == ports[0] + 6 else None


@pytest.mark.parametrize("servers", [0, 3])
def test_a_producer_goes_on_while_each_kind_of_process_is_killed(tmp_path, servers):
    tool = Tool(tmp_path)
    seven_ports()  # those that follow tool.port belong to the servers
    with open(tool.output, "wb") as out:
        process = tool.proc = subprocess.Popen(
            [TOOL, "--reeved", REEVE_BIN, "--data", tool.data, "--port", str(tool.port),
             "--servers", str(servers), "--brokers", "3",
             "--broker-port", str(poll_until(seven_ports))],
            stdin=subprocess.PIPE, stdout=out, stderr=out)
    try:
        addresses = tool.wait(r"Kafka clients connect to (\S+);")[1]
        with Stream(tmp_path, addresses) as stream:
            stream.flows()
            controller = tool.wait(r"(broker b\d) is the controller")[1]
            killed = []
            for victim in ("broker", "controller", "leader"):
                tool.say(f"kill {victim}")
                killed.append(tool.wait(r"(\w+ \w+) \(pid \d+\) was ended", len(killed) + 1)[1])
                stream.flows()
                tool.say("start")
        assert killed[0] != controller == killed[1]
        assert killed[2].startswith("server" if servers else "broker")
        tool.say("add")
        tool.wait(r"registered as broker 4")
        tool.say("remove b1")
        tool.wait(r'only a broker of "add" can be removed')
        tool.say("remove b4")
        tool.wait(r"broker b4 is removed")
        assert tool.end() == 0
    finally:
        process.kill()
        process.wait()


class Node(nodes.Node):
    """A node whose process belongs to the tool."""

    def __init__(self, tool, number, port):
        super().__init__(os.path.join(tool.data, "cluster", f"b{number}"), number)
        self.tool, self.port, self.process = tool, port, tool.proc

    def log(self, last=8000):
        return "".join(re.findall(rf"^b{self.id}\| .*\n", self.tool.text(), re.MULTILINE))[-last:]

    def alive(self):
        text = self.tool.text()
        return text.rfind(f"registered as broker {self.id}") > text.rfind(f'"start b{self.id}"')


@pytest.mark.long
def test_java_goes_on_through_a_rolling_restart_and_a_crash_of_all(tmp_path):
    def order(command, nodes):
        tool.say("\n".join(f"{command} b{n.id}" for n in nodes))
        c.wait(lambda: all(n.alive() == (command == "start") for n in nodes), command)
        if c.live():
            traffic.goes_on(f"{command} of {[n.id for n in nodes]}")
            churn.goes_on()
            c.settle()

    tool, c, port = Tool(tmp_path), Cluster(tmp_path, []), poll_until(seven_ports)
    with open(tool.output, "wb") as out:
        tool.proc = subprocess.Popen(
            ["make", "-C", REPO, "run-broker-cluster", "--old-file=runnable", f"DATA={tool.data}",
             f"BUILD={os.path.dirname(REEVE_BIN)}", f"BROKER_PORT={port}"],
            stdin=subprocess.PIPE, stdout=out, stderr=out)
    try:
        addresses = tool.wait(r"Kafka clients connect to (\S+);")[1]
        c.nodes = [Node(tool, n + 1, port + n) for n in range(3)]
        with Traffic(c) as traffic:
            with Churn(c.nodes) as churn:
                traffic.goes_on("the start")
                for node in c.nodes:
                    order("stop", [node])
                    order("start", [node])
                order("kill", c.nodes)
                order("start", c.nodes)
                order("kill", c.nodes)
                order("start", c.nodes[1:])  # two nodes are enough
                order("start", c.nodes[:1])
            traffic.finish()
        shell = kshell.Shell(addresses)
        c.wait(lambda: shell.run("status").returncode == kshell.OK, lambda: shell.run("status"))
    finally:
        tool.proc.communicate(b"quit\n")
    assert not re.search("failed with exit code|ended by SIG(?!KILL)|does not stop", tool.text())
