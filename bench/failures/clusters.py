# SPDX-License-Identifier: Apache-2.0
"""Three combined nodes of reeve-broker or of Apache Kafka, and the failures that hit them."""
import contextlib
import itertools
import os
import subprocess
from collections.abc import Callable
from typing import NamedTuple, Self

import kafka
import kwire
import machines
import nodes
import probes
import rdkafka
import steady
from harness import poll_until
from kafka_wire import Connection
from machines import PATIENCE_S, topic_of
from nodes import Node
from steady import Client, Java, Jvm
from turns import Results

FOLLOWER, LEADER, COORDINATOR = "a follower", "the leader", "the group's coordinator"
CREATION, EACH = "creating topics", "the leader of 3,333"
MANY_TOPICS = MANY_PARTITIONS = 100


class Cluster(machines.Machines):
    name = "Reeve"

    def __init__(self, directory: str, jvm: Jvm, **options: object):
        super().__init__(directory, **options)
        self.jvm = jvm

    def group_at(self, node: Node) -> str:
        """Returns a group that this node coordinates."""
        with Connection(node.port, host=node.host) as c:
            poll_until(lambda: c.coordinator("any") >= 0, PATIENCE_S, self.logs, every_s=0.2)
            self.settle()
            groups = (f"{topic_of(node)}.{number}" for number in itertools.count())
            return next(group for group in groups if c.coordinator(group) == node.id)

    def producers(self, topic: str, interval_s: float) -> list[Client]:
        return [Java(self.jvm, "produce", self.addresses, topic, interval_s),
                rdkafka.Producer(self.addresses, topic, interval_s)]

    def clients(self, role: str, victim: Node, interval_s: float) -> list[Client]:
        """Returns the clients for which the victim has this role."""
        healthy = self.others(victim)[0]
        if role == CREATION:
            return [probes.Creator(self.nodes, healthy, 0.25)]
        if role == EACH:
            led = [p for p, state in machines.partitions(healthy).items()
                   if state["leader_id"] == victim.id and p[0].startswith("many")]
            return [probes.Producer(self.nodes, healthy, led, interval_s)]
        if role == COORDINATOR:
            group = self.group_at(victim)
            return [Java(self.jvm, "commit", self.addresses, group, interval_s),
                    rdkafka.Committer(self.addresses, group, interval_s),
                    probes.Committer(self.nodes, healthy, group, interval_s)]
        topic = topic_of(victim if role == LEADER else healthy)
        return [*self.producers(topic, interval_s),
                probes.Producer(self.nodes, healthy, [(topic, 0)], interval_s)]

    def stored(self) -> set[str]:
        return {key for node in self.nodes for key in subprocess.check_output(
            ["kcat", "-b", node.address, "-C", "-q", "-e", "-X", "fetch.wait.max.ms=10",
             "-f", r"%k\n", "-t", topic_of(node)], text=True, timeout=120).split()}

    def add_many_partitions(self) -> None:
        spread = [[(p + k * (1 + p // 3 % 2)) % 3 + 1 for k in range(3)]
                  for p in range(MANY_TOPICS * MANY_PARTITIONS)]
        self.create_all({f"many{t}": spread[t::MANY_TOPICS] for t in range(MANY_TOPICS)})
        self.settle()

    def suffer(self, failure: "Failure", results: Results) -> None:
        self.settle()
        victim = self.controller() if failure.hits_controller else self.ordinary_node()
        roles = {role: self.clients(role, victim, failure.interval_s) for role in failure.roles}
        results.take_turn(self.name, failure.title, roles, lambda: failure.cause(self, victim),
                          self.heal, failure.lasts_s)
        producers = roles.get(FOLLOWER, []) + roles.get(LEADER, [])
        results.add_checked(self.name, steady.check_stored(producers, self.stored()))


class KafkaNode(nodes.Node):
    def java(self, *arguments: str) -> list[str]:
        return [*self.launcher, *kafka.JAVA, "-Xms1G", "-Xmx1G", "-cp", kafka.class_path(),
                *arguments, self.file]

    def launch(self, _program: str | None = None) -> Self:
        if not os.path.exists(self.file):
            self.write_file()
            subprocess.run(self.java("-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format",
                                     "-t", kafka.CLUSTER_ID, "-c"), check=True, capture_output=True)
        with open(self.stderr, "ab") as log:
            self.process = subprocess.Popen(self.java("kafka.Kafka"), stdout=log, stderr=log)
        return self

    def wait_ready(self) -> Self:
        def serves() -> bool:
            assert self.alive(), self.log()
            with contextlib.suppress(OSError, kwire.Closed):
                return self.id in [b["node_id"] for b in machines.metadata(self, [])["brokers"]]
            return False

        poll_until(serves, PATIENCE_S, self.log, every_s=0.2)
        return self


class KafkaCluster(Cluster):
    name = kafka.Kafka.name
    node_class = KafkaNode

    def controlling(self) -> set[int]:
        return {self.quorum()[1]}  # its Metadata names any broker


class Failure(NamedTuple):
    title: str
    cause: Callable[[Cluster, Node], object]
    roles: tuple[str, ...] = (FOLLOWER, LEADER)
    hits_controller: bool = False
    lasts_s: float = 0
    interval_s: float = 0.05


def kill(_: Cluster, victim: Node) -> None:
    victim.process.kill()


KILL = Failure("`kill -9` of a broker", kill, (FOLLOWER, LEADER, COORDINATOR), interval_s=0.02)
# The topics that the last two create would burden the failures after it.
FAILURES = {
    "freeze": Failure("a broker freezes", Cluster.freeze),
    "vanish": Failure("its machine vanishes", lambda c, victim: c.network.unplug(victim)),
    "freeze-controller": Failure("the controller freezes", Cluster.freeze, (FOLLOWER,), True),
    "cut": Failure("a broker is cut off from the other brokers", Cluster.cut_from_brokers),
    "cut-one-way": Failure("the same, only for what it sends",
                           lambda c, victim: c.cut_from_brokers(victim, one_way=True)),
    "cut-controllers": Failure("a broker is cut off from the controllers for 55 s",
                               Cluster.cut_from_coordination, lasts_s=55),
    "disk": Failure("a broker's disk hangs", lambda _, victim: victim.disks["log.dirs"].hang()),
    "kill": KILL,
    "kill-controller": KILL._replace(title="`kill -9` of the controller", hits_controller=True),
    "controller-cut": Failure("the controller is cut off from the other controllers for 20 s",
                              Cluster.cut_from_coordination, (LEADER, CREATION), True, 20),
    "controller-disk": Failure("the controller's metadata disk hangs for 20 s",
                               lambda _, victim: victim.disks["metadata.log.dir"].hang(),
                               (LEADER, CREATION), True, 20),
}
MANY = Failure("`kill -9` of the controller, 10,000 partitions", kill, (EACH,), True)
