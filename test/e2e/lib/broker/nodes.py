# SPDX-License-Identifier: Apache-2.0
"""Real reeve-broker processes with process.roles, each with a server.properties of its own."""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess

import brokers
import kwire
from harness import free_port, poll_until

START_S = 30
QUICK = {"default.replication.factor": 3, "min.insync.replicas": 2,
         "broker.session.timeout.ms": 2000}


class Node(brokers.Broker):
    """`properties` is written at each start. A value of None leaves its key out."""

    def __init__(self, directory, node_id, roles="broker,controller", host="127.0.0.1"):
        super().__init__(directory)
        self.id, self.roles, self.host = node_id, roles, host
        self.controller_port = free_port()
        self.disks = {}  # by the setting that names a folder on it; see machines.py
        self.data = os.path.join(self.directory, "data")
        self.file = os.path.join(self.directory, "server.properties")
        listeners = {"broker": f"PLAINTEXT://{self.address}",
                     "controller": f"CONTROLLER://{self.controller_address}"}
        self.properties = {
            "process.roles": roles, "node.id": node_id, "log.dirs": self.data,
            "listeners": ",".join(listeners[role] for role in roles.split(",")),
            "controller.listener.names": "CONTROLLER"}

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def controller_address(self):
        return f"{self.host}:{self.controller_port}"

    def write_file(self):
        os.makedirs(self.directory, exist_ok=True)
        with open(self.file, "w", encoding="utf-8") as file:
            file.writelines(f"{k}={v}\n" for k, v in self.properties.items() if v is not None)

    def launch(self):
        """Starts the process with an empty log, and does not wait."""
        self.write_file()
        with open(self.stderr, "wb") as log:
            self.process = subprocess.Popen([*self.launcher, self.binary or brokers.BIN, self.file],
                                            stdout=log, stderr=log)
        return self

    def wait_ready(self):
        text = "registered as broker" if "broker" in self.roles else "leads the controllers"
        poll_until(lambda: text in self.log(0) or not self.alive(), START_S, self.log)
        assert text in self.log(0), self.log()
        if "broker" in self.roles:  # another thread opens the console, and then prints this
            poll_until(lambda: "serves Kafka clients" in self.log(0) or not self.alive(), START_S,
                       self.log)
        return self

    def start(self):
        return self.launch().wait_ready()

    def wipe(self):
        self.kill()
        shutil.rmtree(self.data)

    def quorum(self):
        """The epoch, the leader and the voters that this node has logged last."""
        found = re.findall(r"node (\d+) leads the controllers in epoch (\d+); the voters are (.*)",
                           self.log(0))
        leader, epoch, voters = found[-1] if found else (-1, -1, "")
        return int(epoch), int(leader), [int(v) for v in voters.split(", ") if v]

    def ask(self, name, version, /, **values):
        port = self.port if "broker" in self.roles else self.controller_port
        return kwire.ask(port, name, version, self.host, **values)

    def metadata(self):
        return json.loads(brokers.kcat(self, "-L", "-J"))


class Cluster:
    """Nodes 1, 2, ... with the given roles. The controllers are the voters in all files."""
    node_class = Node

    def __init__(self, directory, roles=("broker,controller",) * 3, properties=None):
        self.directory = directory
        self.common = properties or {}
        self.nodes = []
        for role in roles:
            self.add(role)
        self.name_voters(self.controllers)

    def add(self, roles="broker,controller", node_id=None, host="127.0.0.1"):
        node_id = len(self.nodes) + 1 if node_id is None else node_id
        folder = os.path.join(self.directory, f"node{node_id}")
        self.nodes.append(self.node_class(folder, node_id, roles, host))
        self.nodes[-1].properties.update(self.common)
        return self.nodes[-1]

    @property
    def controllers(self):
        return [n for n in self.nodes if "controller" in n.roles]

    def name_voters(self, voters):
        self.set({"controller.quorum.voters":
                  ",".join(f"{n.id}@{n.controller_address}" for n in voters)})

    def name_bootstrap_servers(self, servers):
        self.set({"controller.quorum.voters": None,
                  "controller.quorum.bootstrap.servers":
                  ",".join(n.controller_address for n in servers)})

    def set(self, properties):
        self.common = {**self.common, **properties}
        for node in self.nodes:
            node.properties.update(properties)

    def start(self, nodes=None):
        for node in [n.launch() for n in nodes or self.nodes]:
            node.wait_ready()
        return self

    def leader(self):
        """Waits until the running controllers agree on a leader that runs."""
        def agreed():
            running = [n for n in self.controllers if n.alive()]
            views = {n.quorum()[:2] for n in running}
            return [n for n in running if len(views) == 1 and n.id == n.quorum()[1]]

        return poll_until(agreed, START_S, self.logs)[0]

    def wait_brokers_known(self):
        """Waits until each broker lists all brokers. Their listeners must have no login."""
        def knows_all(node):
            with kwire.Conn(node.port, host=node.host) as conn:
                return len(conn.ask("metadata", 1, {"topics": []})["brokers"]) == len(wanted)

        wanted = [n for n in self.nodes if "broker" in n.roles]
        poll_until(lambda: all(map(knows_all, wanted)), START_S, self.logs)
        return self

    def logs(self):
        return "\n".join(f"node {n.id}:\n{n.log(3000)}" for n in self.nodes if n.process)

    def stop(self):
        running = [n for n in self.nodes if n.alive()]
        for node in running:
            node.process.send_signal(signal.SIGTERM)
        assert [n.process.wait(60) for n in running] == [0] * len(running), self.logs()

    def kill(self):
        for node in self.nodes:
            node.kill()


@contextlib.contextmanager
def cluster(directory, *args, **options):
    """A cluster that is not started yet. Its processes end with the block."""
    made = Cluster(directory, *args, **options)
    try:
        yield made
    finally:
        made.kill()
