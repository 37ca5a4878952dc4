# SPDX-License-Identifier: Apache-2.0
"""A cluster of three brokers with a network namespace each, and the failures of their machines.
The tests of failures and bench/failures use it. This needs root."""
import contextlib
import os
import signal

import harness
import kwire
import netns
from administer import placed_topic
from cluster import OWN, ZOOKEEPER, Cluster
from harness import poll_until
from kafka_env import LAUNCHER
from loopdisk import LoopDisk

PATIENCE_S = 60
TOPIC_ALREADY_EXISTS = 36


def metadata(node, topics=None):
    """Returns what a node says of these topics, or of all."""
    named = None if topics is None else [{"name": topic} for topic in topics]
    return node.ask("metadata", 7, topics=named, allow_auto_topic_creation=False)


def partitions(node, topics=None):
    return {(t["name"], p["partition_index"]): p
            for t in metadata(node, topics)["topics"] for p in t["partitions"]}


def topic_of(node):
    """Returns the topic of one partition that prefers this node as its leader."""
    return f"led-by-{node.id}"


class Machines(Cluster):
    """The nodes have both roles, or else a reeved on the bridge is their coordination service.
    With `disks`, the records and the metadata of each node are on disks that can hang."""

    def __init__(self, directory, properties=None, combined=True, disks=False, make_cable=None):
        self.network = netns.Network(make_cable)
        service = None if combined else harness.Server(
            "reeve", os.path.join(directory, "reeved"),
            {"clientPortAddress": f"{self.network.net}.254", "minSessionTimeout": 1000,
             "maxSessionTimeout": 3600000, "tickTime": 500}, launcher=LAUNCHER)
        if service:
            service.host = service.config["clientPortAddress"]
        super().__init__(directory, [], {"min.insync.replicas": 2, **(properties or {})},
                         mode=OWN if combined else ZOOKEEPER, service=service)
        self.has_disks = disks
        self.disks = []

    def close(self):
        for disk in self.disks:  # a process that waits for a disk cannot be killed
            disk.heal()
        super().close()
        if self.service:
            self.service.kill()
        for disk in self.disks:
            disk.close()
        self.network.remove()

    # ---- start

    def add_machine(self, number):
        node = self.add("broker" if self.service else "broker,controller",
                        host=f"{self.network.net}.{number}")
        self.network.make_space(node, number)
        view = []
        for key in ("log.dirs", "metadata.log.dir")[:1 if self.service else 2] * self.has_disks:
            path = os.path.join(node.directory, key)
            self.disks.append(LoopDisk(path, view))
            view = self.disks[-1].launcher
            node.disks[key] = self.disks[-1]
            node.properties[key] = os.path.join(path, "data")
        node.launcher = [*LAUNCHER, "ip", "netns", "exec", node.space, *view]

    def build(self):
        for number in (1, 2, 3):
            self.add_machine(number)
        if self.service:
            self.service.start()
        else:
            self.name_voters(self.nodes)
        return self

    def create_all(self, topics, at=None):
        """topics: {name: the ids of the replicas of each partition}."""
        def exist():
            response = (at or self.nodes[0]).ask("create_topics", 4, topics=[
                placed_topic(name, replicas) for name, replicas in topics.items()])
            return {t["error_code"] for t in response["topics"]} <= {0, TOPIC_ALREADY_EXISTS}

        poll_until(exist, PATIENCE_S, self.logs, every_s=0.1)

    def start_with_topics(self):
        self.start()
        self.create_all({topic_of(n): [[(n.id + i - 1) % 3 + 1 for i in range(3)]]
                         for n in self.nodes})
        self.settle()
        return self

    # ---- roles

    def others(self, node):
        return [n for n in self.nodes if n is not node]

    def quorum(self):
        """Returns the epoch of the controllers and the id of their leader."""
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{}]}]}

        def described():
            topics = self.nodes[0].ask("describe_quorum", 0, **request)["topics"]
            return [p for t in topics for p in t["partitions"] if not p["error_code"]]

        state = poll_until(described, PATIENCE_S, self.logs)[0]
        return state["leader_epoch"], state["leader_id"]

    def controlling(self):
        """Returns the ids of the broker that is the controller, and of the controllers' leader."""
        ids = {metadata(self.nodes[0], [])["controller_id"]}
        return ids if self.service else ids | {self.quorum()[1]}

    def ordinary_node(self):
        ids = self.controlling()
        return next(n for n in self.nodes if n.id not in ids)

    def controller(self):
        """Returns a node that has all tasks of a controller. Restarts bring them together."""
        def is_one():
            ids = self.controlling()
            if len(ids) > 1:
                leader = self.quorum()[1]
                self.nodes[max(ids - {leader}) - 1].restart()
                self.settle()
            return len(ids) == 1 and self.nodes[ids.pop() - 1]

        return poll_until(is_one, PATIENCE_S, self.logs)

    def settle(self):
        """Waits until all nodes say that each partition is whole, under its preferred leader."""
        def is_settled_at(node):
            response = metadata(node)
            states = [p for t in response["topics"] for p in t["partitions"]]
            if (len(response["brokers"]) < 3 or response["controller_id"] < 0 or not states or
                    any(len(p["isr_nodes"]) < len(p["replica_nodes"]) for p in states)):
                return False
            if any(p["leader_id"] != p["replica_nodes"][0] for p in states):
                node.ask("elect_leaders", 1, topic_partitions=None, timeout_ms=5000)
                return False
            return True

        def is_settled():
            with contextlib.suppress(OSError, kwire.Closed):
                return all(map(is_settled_at, self.nodes))

        poll_until(is_settled, PATIENCE_S, self.logs, every_s=0.2)

    # ---- failures

    def freeze(self, node):
        harness.freeze(node.process.pid)

    def cut_from_brokers(self, node, one_way=False):
        for other in self.others(node):
            self.network.drop(node, other, one_way, [node.port, other.port])

    def cut_from_coordination(self, node):
        if self.service:
            self.network.drop(node, self.service, one_way=True, ports=[self.service.port])
            return
        for other in self.others(node):
            self.network.drop(node, other, ports=[node.controller_port, other.controller_port])

    def heal(self):
        """Ends all failures."""
        self.network.heal()
        for disk in self.disks:
            disk.heal()
        for node in self.nodes:
            if node.alive():
                node.process.send_signal(signal.SIGCONT)
            else:
                node.start()
        self.settle()
