# SPDX-License-Identifier: Apache-2.0
"""A cluster of real processes. Its mode and the program of each node are parameters.

    with Cluster(tmp_path, ["controller", "broker", "broker"], mode=KRAFT) as c:
        c.format().start()  # Kafka on every node
        c.create("orders", [[2, 3], [3, 2]])
        c.brokers[0].replace(REEVE)
        c.settle()

The modes are:

    OWN         nodes with process.roles, combined or separate
    KRAFT       the same, but they begin as Apache Kafka, and have the settings of kraft_defaults()
    EMBEDDED    one broker with --embedded
    ZOOKEEPER   brokers on `service`, which is a reeved or a ZooKeeper. They start one by one, so
                they are under Kafka's controller if the first one runs Kafka.
"""
import contextlib
import functools
import json
import pathlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

import kwire
import timeouts
import znodes
from administer import placed_topic
from certificates import Authority
from harness import free_port, poll_until
from kafka_java import CLUSTER_ID, RELEASE_3, RELEASE_4
from kafka_tools import Tools
from kazoo.exceptions import NoNodeError
from logins import AUTHORIZER, PLAIN
from nodes import KAFKA, START_S, WAIT_S, Node

OWN, KRAFT, EMBEDDED, ZOOKEEPER = "own controllers", "KRaft", "embedded", "ZooKeeper"
INTERNAL = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
QUICK = {"default.replication.factor": 3, "min.insync.replicas": 2,
         "broker.session.timeout.ms": 2000}


def small_topics(replicas, internal=INTERNAL, partitions=3):
    """Internal topics with few partitions. Writes go on while one replica is away."""
    return {**{f"{topic}.num.partitions": partitions for topic in internal},
            **{f"{topic}.replication.factor": replicas for topic in internal},
            **{f"{topic}.min.isr": max(1, replicas - 1) for topic in internal[1:]},
            "min.insync.replicas": max(1, replicas - 1), "group.initial.rebalance.delay.ms": 0}


def kraft_defaults(replicas=3, release=RELEASE_4):
    """Settings for nodes with process.roles, which either program accepts."""
    return {**small_topics(replicas, INTERNAL[:2] if release == RELEASE_3 else INTERNAL),
            "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500,
            "initial.broker.registration.timeout.ms": 240000,
            "log.cleaner.dedupe.buffer.size": 2 << 20}


def zookeeper_defaults(replicas=3):
    """Settings for brokers in ZooKeeper mode, which either program accepts."""
    return {**small_topics(replicas, INTERNAL[:2], replicas), "log.cleaner.enable": "false",
            "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
            "zookeeper.session.timeout.ms": 6000, "zookeeper.connection.timeout.ms": 60000,
            "replica.lag.time.max.ms": 6000, "controlled.shutdown.enable": "true"}


def with_memory_limit(megabytes):
    """A launcher. The broker reads the limit in a mount namespace, and nothing enforces it."""
    script = ("mount -t tmpfs tmpfs /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory && "
              f"echo {megabytes << 20} | tee /sys/fs/cgroup/memory.max "
              '>/sys/fs/cgroup/memory/memory.limit_in_bytes && exec "$@"')
    return ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh"]


class Cluster:
    """Nodes 1, 2, ... with the given roles, neither formatted nor started. Their processes end with
    the `with` block. `release` is that of Kafka. The controllers are the voters in all files, or
    with `dynamic` the bootstrap servers, and then format() makes kraft.version 1."""
    node_class = Node

    def __init__(self, directory, roles=("broker,controller",) * 3, properties=None,
                 release=RELEASE_4, dynamic=False, *, mode=OWN, service=None):
        self.directory, self.mode, self.service = pathlib.Path(directory), mode, service
        self.release, self.dynamic = RELEASE_3 if mode == ZOOKEEPER else release, dynamic
        self.nodes, self.common, self.tools = [], {}, Tools(RELEASE_4)
        self.stack = contextlib.ExitStack()  # for what else ends with the cluster
        if mode == KRAFT:
            self.set(kraft_defaults(min(3, sum("broker" in role for role in roles)), release))
        elif mode == ZOOKEEPER:
            self.set({"zookeeper.connect": service.hosts})
        self.set(properties or {})
        for role in roles:
            self.add(role)
        if dynamic:
            self.name_bootstrap_servers(self.controllers)
        elif mode in (OWN, KRAFT):
            self.name_voters(self.controllers)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.kill()
        self.tools.close()
        self.stack.close()

    # ---- nodes and their files

    def add(self, roles="broker,controller", node_id=None, host="127.0.0.1"):
        node_id = len(self.nodes) + 1 if node_id is None else node_id
        node = self.node_class(self.directory / f"node{node_id}", node_id, roles, host)
        node.release, node.options = self.release, ["--embedded"] * (self.mode == EMBEDDED)
        if self.mode == KRAFT:
            node.program, node.stop_s = KAFKA, 4 * WAIT_S
        elif self.mode != OWN:
            node.properties = node.without_roles()
        node.properties.update(self.common)
        self.nodes.append(node)
        return node

    @property
    def controllers(self):
        return [n for n in self.nodes if "controller" in n.roles]

    @property
    def brokers(self):
        return [n for n in self.nodes if "broker" in n.roles]

    @property
    def addresses(self):
        return ",".join(n.address for n in self.brokers)

    def live(self):
        return [n for n in self.brokers if n.alive()]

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

    def secure(self):
        """Nodes use SASL_SSL with PLAIN among themselves, and have an authorizer. The plaintext
        listener stays, and may do everything. Call it before format()."""
        ca = self.authority = Authority(self.directory / "ca")
        login = PLAIN + 'username="node" password="secret" user_node="secret";'
        self.set({
            **AUTHORIZER, "super.users": "User:ANONYMOUS;User:node",
            "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL,CONTROLLER:SASL_SSL",
            "ssl.truststore.type": "PEM", "ssl.truststore.location": ca.trust,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": ca.issue("node", hosts=["127.0.0.1"]),
            "inter.broker.listener.name": "LOGIN", "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.login.plain.sasl.jaas.config": login,
            "listener.name.controller.plain.sasl.jaas.config": login})
        for node in self.brokers:
            node.login_address = f"127.0.0.1:{free_port()}"
            node.properties["listeners"] += f",LOGIN://{node.login_address}"
        return self

    def format(self, *options, only=None):
        """Runs kafka-storage.sh for each node."""
        voters = ",".join(f"{n.id}@{n.controller_address}:{n.id:021}A" for n in self.controllers)
        with contextlib.closing(Tools(self.release)) as own:
            for node in only or self.nodes:
                node.write_file()
                is_voter = self.dynamic and node in self.controllers
                (self.tools if self.release == RELEASE_4 else own).check(
                    "kafka-storage.sh", "format", "-c", node.file, "-t", CLUSTER_ID, *options,
                    *["--initial-controllers", voters] * is_voter)
        return self

    # ---- processes

    def start(self, nodes=None, program=None):
        if self.mode == ZOOKEEPER:
            for node in self.nodes if nodes is None else nodes:
                if (program or node.program) == KAFKA:
                    self.wait_gone(node)  # Kafka ends if its id is still registered
                node.start(program)
            return self
        if self.dynamic and nodes is None and (program or self.nodes[0].program) == KAFKA:
            # A broker of Kafka may never find a dynamic quorum that it asks before an election.
            self.start(self.controllers, KAFKA)
            self.wait(lambda: any(n.knows_leader() for n in self.controllers), "an election")
            nodes = [n for n in self.nodes if n not in self.controllers]
        for node in [n.launch(program) for n in (self.nodes if nodes is None else nodes)]:
            node.wait_ready()
        return self

    def stop(self):
        """Kafka's brokers ask a controller before they stop, so in KRaft mode they go first. The
        last of three combined nodes would wait minutes for that, so all of them get the signal
        together. One of Kafka that is still too late is killed, as the manual advises."""
        first = [n for n in self.nodes if self.mode == KRAFT and n not in self.controllers]
        for group in first, self.nodes:
            running = [n for n in group if n.alive()]
            for node in running:
                node.process.terminate()
            for node in running:
                if node in self.controllers and len(running) > 1 and node.program == KAFKA:
                    try:
                        node.process.wait(WAIT_S / 2)
                    except subprocess.TimeoutExpired:
                        node.kill()
                        continue
                node.wait_stopped()

    def kill(self):
        for node in self.nodes:
            node.kill()

    def run_everywhere(self, *args):
        """Runs Node.command() on all nodes at the same time. It must succeed."""
        with ThreadPoolExecutor(len(self.nodes)) as pool:
            results = list(pool.map(lambda node: node.command(*args), self.nodes))
        assert not any(r.returncode for r in results), "\n".join(r.stderr for r in results)

    def tool(self, script, *args):
        """The tools are those of RELEASE_4."""
        return self.tools.check(script, "--bootstrap-server", self.live()[0].address, *args)

    def logs(self):
        return "\n".join(f"node {n.id} ({n.program}):\n{n.log(3000)}"
                         for n in self.nodes if n.process)

    # ---- waiting for a state

    def wait(self, check, what):
        return poll_until(check, WAIT_S, every_s=0.2,
                          what=lambda: f"{what() if callable(what) else what}\n{self.logs()}")

    def leader(self):
        """Waits until the running controllers agree on a leader that runs."""
        def agreed():
            running = [n for n in self.controllers if n.alive()]
            views = {n.quorum()[:2] for n in running}
            return [n for n in running if len(views) == 1 and n.id == n.quorum()[1]]

        return poll_until(agreed, START_S, self.logs)[0]

    def wait_brokers_known(self):
        """Waits until each broker lists all brokers. Their listeners must have no login."""
        poll_until(lambda: all(len(n.known_brokers()) == len(self.brokers) for n in self.brokers),
                   START_S, self.logs)
        return self

    def unsettled(self):
        """What is missing until all brokers agree that every replica that runs is in sync."""
        ids = {n.id for n in self.live()}
        try:
            views = [n.partitions() for n in self.live()]
            listed = [n.known_brokers() for n in self.live()]
        except (kwire.Closed, ConnectionError) as why:
            return [why]
        wrong = [(key, p) for view in views for key, p in view.items()
                 if (running := set(p["replica_nodes"]) & ids) and
                 (p["leader_id"] not in ids or set(p["isr_nodes"]) != running)]
        leaders = [{key: (p["leader_id"], p["replica_nodes"]) for key, p in view.items()}
                   for view in views]
        return wrong or [x for x in leaders if x != leaders[0]] or [x for x in listed if x != ids]

    def settle(self):
        self.wait(lambda: not self.unsettled(), self.unsettled)

    # ---- ZooKeeper mode

    @functools.cached_property
    def zk(self):
        return self.stack.enter_context(znodes.session(self.common["zookeeper.connect"]))

    def znode(self, path):
        try:
            return json.loads(self.zk.get(path)[0])
        except NoNodeError:
            return None

    def wait_gone(self, node):
        self.wait(lambda: not self.znode(f"/brokers/ids/{node.id}"), "the session ends")

    def controller(self):
        """The node that is the controller and knows it."""
        def find():
            found = self.znode("/controller")
            return next((n for n in self.live() if found and n.id == found["brokerid"] ==
                         n.ask("metadata", 9, topics=[])["controller_id"]), None)
        return self.wait(find, "a controller")

    # ---- topics

    def administrator(self):
        """A node that takes requests for the controller. In ZooKeeper mode Kafka forwards none."""
        return self.controller() if self.mode == ZOOKEEPER else self.live()[0]

    def create(self, topic, assignment, settings=None):
        """`assignment` has a list of node ids for each partition."""
        (answer,) = self.administrator().ask("create_topics", 5, timeout_ms=WAIT_S * 1000, topics=[
            placed_topic(topic, assignment, settings)])["topics"]
        assert answer["error_code"] == 0, answer
        self.wait(lambda: all((topic, 0) in n.partitions() for n in self.live()), topic)
        if self.mode == ZOOKEEPER:  # the leaders come after the topic
            self.settle()

    def prefer_leaders(self):
        def is_done():
            self.administrator().ask("elect_leaders", 2, topic_partitions=None, timeout_ms=5000)
            return all(p["leader_id"] == p["replica_nodes"][0]
                       for n in self.live() for p in n.partitions().values())
        self.wait(is_done, "the first replicas lead")

    @timeouts.verdict()
    def check_replicas(self):
        """All replicas of each partition have the same bytes. In ZooKeeper mode no other broker
        may have any."""
        def differs(topic, index, ids):
            holders = {n.id for n in self.brokers if n.folders(f"{topic}-{index}")}
            return ((self.mode == ZOOKEEPER and holders != set(ids)) or
                    len({n.replica(topic, index) for n in self.brokers if n.id in ids}) != 1)

        def different():
            return [key for key, p in self.live()[0].partitions().items()
                    if differs(*key, p["replica_nodes"])]
        self.wait(lambda: not different(), different)
