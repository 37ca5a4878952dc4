# SPDX-License-Identifier: Apache-2.0
"""KRaft clusters whose nodes run Apache Kafka or reeve-broker, on the same file and directories.

    with kraft.cluster(tmp_path, ["controller", "broker", "broker"], release=RELEASE_4) as c:
        c.format("--feature", "streams.version=0").start()      # Kafka on every node
        c.create("orders", [[2, 3], [3, 2]])
        c.tool("kafka-configs.sh", "--alter", "--topic", "orders", "--add-config", "retention.ms=9")
        c.brokers[0].replace(REEVE)
        c.settle()

The rest is as in nodes.py. A node that is launched without an argument runs its last program.
"""
import contextlib
import os
import pathlib
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import brokers
import harness
import kafka_java
import kwire
import nodes
import timeouts
from certificates import Authority
from harness import free_port, poll_until
from kafka_env import LAUNCHER, cache_dir
from kafka_java import RELEASE_4
from logins import PLAIN

KAFKA, REEVE = "Kafka", "reeve-broker"
RELEASE_3 = kafka_java.RELEASE + "-server"
CLUSTER_ID = "SurWGDQZREKoD2cnhL6DJQ"
WAIT_S = 60
JAVA = [*LAUNCHER, *kafka_java.JAVA, "-XX:+UnlockDiagnosticVMOptions", "-XX:-PrintWarnings",
        "-XX:-BytecodeVerificationRemote", "-XX:-UsePerfData", "-Xms128m"]
INTERNAL = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
SCRIPTS = {"kafka-storage.sh": "kafka.tools.StorageTool",
           **{f"kafka-{script}.sh": "org.apache.kafka.tools." + name for script, name in {
               "acls": "AclCommand", "cluster": "ClusterTool", "features": "FeatureCommand",
               "configs": "ConfigCommand", "dump-log": "DumpLogSegments",
               "client-metrics": "ClientMetricsCommand", "groups": "GroupsCommand",
               "consumer-groups": "consumer.group.ConsumerGroupCommand",
               "delegation-tokens": "DelegationTokenCommand",
               "leader-election": "LeaderElectionCommand",
               "metadata-quorum": "MetadataQuorumCommand",
               "reassign-partitions": "reassign.ReassignPartitionsCommand",
               "share-groups": "consumer.group.ShareGroupCommand", "topics": "TopicCommand",
               "transactions": "TransactionsCommand"}.items()}}


class Tools:
    """Kafka's command line tools in one JVM, which starts with the first command."""

    def __init__(self, release):
        self.release, self.jvm = release, None

    def run(self, script, *args):
        """Returns the exit code and the output. `script` can also be the name of a class."""
        self.jvm = self.jvm or subprocess.Popen(
            [*JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
             kafka_java.class_path(self.release),
             os.path.join(kafka_java.HERE, "java4", "Tools.java")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        print("", SCRIPTS.get(script, script), *args, sep="\t", file=self.jvm.stdin, flush=True)
        lines = []
        for line in self.jvm.stdout:
            if line.startswith("exit "):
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


class Node(nodes.Node):
    program, release = KAFKA, RELEASE_4
    log_level = "warn"  # of Kafka
    new_archive = None

    def sharing(self):
        """An archive of loaded classes halves the cost of a start. The long tests make it."""
        archive = cache_dir() / f"kafka-{self.release}.jsa"
        if archive.exists():
            return [f"-XX:SharedArchiveFile={archive}"]
        if not harness.LONG_S or "broker" not in self.roles:
            return []
        self.new_archive = archive
        return [f"-XX:ArchiveClassesAtExit={archive}.{self.port}"]

    def launch(self, program=None):
        assert not self.alive()
        self.program, self.new_archive = program or self.program, None
        if os.path.exists(self.stderr):
            with open(self.stderr + ".earlier", "a", encoding="utf-8") as file:
                file.write(self.log(0))
        if self.program == REEVE:
            return super().launch()
        self.write_file()
        option = "-Dorg.slf4j.simpleLogger."
        argv = [*JAVA, "-Xmx512m", *self.sharing(), f"{option}defaultLogLevel={self.log_level}",
                f"{option}log.kafka.server.KafkaRaftServer=info", f"{option}showDateTime=true",
                "-cp", kafka_java.class_path(self.release), "kafka.Kafka", self.file]
        with open(self.stderr, "wb") as log:
            self.process = subprocess.Popen(argv, stdout=log, stderr=log)
        return self

    def wait_ready(self):
        if self.program == REEVE:
            return super().wait_ready()
        text = "Kafka Server started"
        poll_until(lambda: text in self.log(0) or not self.alive(), WAIT_S, self.log, every_s=0.1)
        assert text in self.log(0), self.log()
        return self

    def start(self, program=None):
        return self.launch(program).wait_ready()

    def knows_leader(self):
        folder = self.properties.get("metadata.log.dir") or self.properties["log.dirs"]
        state = pathlib.Path(str(folder).split(",")[0], "__cluster_metadata-0", "quorum-state")
        return state.exists() and '"leaderId":-1' not in state.read_text()

    def wait_stopped(self):
        code = self.process.wait(4 * WAIT_S)
        assert code == (0 if self.program == REEVE else 128 + signal.SIGTERM), self.log()
        if self.new_archive:
            with contextlib.suppress(FileNotFoundError):
                os.replace(f"{self.new_archive}.{self.port}", self.new_archive)

    def stop(self):
        self.process.terminate()
        self.wait_stopped()

    def replace(self, program, kill=False):
        if kill:
            self.kill()
        else:
            self.stop()
        return self.start(program)

    def command(self, *args):
        """Runs reeve-broker with these arguments and the node's file."""
        self.write_file()
        return subprocess.run([brokers.BIN, *map(str, args), self.file], text=True,
                              capture_output=True, timeout=4 * WAIT_S, check=False)

    def partitions(self):
        """What it tells clients, by (topic, partition)."""
        return {(t["name"], p["partition_index"]): p
                for t in self.ask("metadata", 9, topics=None)["topics"] for p in t["partitions"]}

    def folders(self, pattern):
        return [f for d in str(self.properties["log.dirs"]).split(",")
                for f in pathlib.Path(d).glob(pattern)]

    def replica(self, topic, partition):
        (folder,) = self.folders(f"{topic}-{partition}")
        return b"".join(f.read_bytes() for f in sorted(folder.glob("*.log")))


class Cluster(nodes.Cluster):
    """With `dynamic`, the files have controller.quorum.bootstrap.servers, and kraft.version is 1.
    A session lasts 3 s. A key of `properties` with the value None has Kafka's default."""
    node_class = Node

    def __init__(self, directory, roles=("broker,controller",) * 3, properties=None,
                 release=RELEASE_4, dynamic=False):
        self.release, self.dynamic, self.tools = release, dynamic, Tools(RELEASE_4)
        replicas = max(1, min(3, sum("broker" in role for role in roles)))
        internal = INTERNAL[:2] if release == RELEASE_3 else INTERNAL
        super().__init__(pathlib.Path(directory), roles, {
            **{f"{topic}.num.partitions": 3 for topic in internal},
            **{f"{topic}.replication.factor": replicas for topic in internal},
            **{f"{topic}.min.isr": max(1, replicas - 1) for topic in internal[1:]},
            "min.insync.replicas": max(1, replicas - 1), "group.initial.rebalance.delay.ms": 0,
            "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500,
            "initial.broker.registration.timeout.ms": 240000,
            "log.cleaner.dedupe.buffer.size": 2 << 20, **(properties or {})})
        if dynamic:
            self.name_bootstrap_servers(self.controllers)

    def add(self, *args, **more):
        node = super().add(*args, **more)
        node.release = self.release
        return node

    @property
    def brokers(self):
        return [n for n in self.nodes if "broker" in n.roles]

    def live(self):
        return [n for n in self.brokers if n.alive()]

    def secure(self):
        """Nodes use SASL_SSL with PLAIN among themselves, and have an authorizer. The plaintext
        listener stays, and may do everything. Call it before format()."""
        ca = self.authority = Authority(self.directory / "ca")
        login = PLAIN + 'username="node" password="secret" user_node="secret";'
        self.set({
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:node", "listener.security.protocol.map":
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
            node.properties["listeners"] += f",LOGIN://127.0.0.1:{free_port()}"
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

    def start(self, nodes=None, program=None):
        """A broker of Kafka may never find a dynamic quorum that it asks before the first
        election, so a whole cluster of Kafka begins with its controllers."""
        if self.dynamic and not nodes and (program or self.nodes[0].program) == KAFKA:
            self.start(self.controllers, KAFKA)
            self.wait(lambda: any(n.knows_leader() for n in self.controllers), "an election")
            nodes = [n for n in self.nodes if n not in self.controllers]
        for node in [n.launch(program) for n in (self.nodes if nodes is None else nodes)]:
            node.wait_ready()
        return self

    def stop(self):
        """Brokers go first, because they ask a controller before they stop. The last of three
        combined nodes would wait minutes for that, so all of them get the signal together. One of
        Kafka that is still too late is killed, as the manual advises."""
        for has_role in (False, True):
            running = [n for n in self.nodes if n.alive() and (n in self.controllers) == has_role]
            for node in running:
                node.process.terminate()
            for node in running:
                if has_role and len(running) > 1 and node.program == KAFKA:
                    try:
                        node.process.wait(WAIT_S / 2)
                    except subprocess.TimeoutExpired:
                        node.kill()
                        continue
                node.wait_stopped()

    def kill(self):
        super().kill()
        self.tools.close()

    def run_everywhere(self, *args):
        """Runs Node.command() on all nodes at the same time. It must succeed."""
        with ThreadPoolExecutor(len(self.nodes)) as pool:
            results = list(pool.map(lambda node: node.command(*args), self.nodes))
        assert not any(r.returncode for r in results), "\n".join(r.stderr for r in results)

    def tool(self, script, *args):
        """The tools are those of RELEASE_4."""
        return self.tools.check(script, "--bootstrap-server", self.live()[0].address, *args)

    def wait(self, check, what):
        return poll_until(check, WAIT_S, every_s=0.2,
                          what=lambda: f"{what() if callable(what) else what}\n{self.logs()}")

    def create(self, topic, assignment, settings=None):
        """`assignment` has a list of node ids for each partition."""
        (answer,) = self.live()[0].ask("create_topics", 5, timeout_ms=WAIT_S * 1000, topics=[{
            "name": topic, "num_partitions": -1, "replication_factor": -1,
            "configs": [{"name": k, "value": str(v)} for k, v in (settings or {}).items()],
            "assignments": [{"partition_index": i, "broker_ids": ids}
                            for i, ids in enumerate(assignment)]}])["topics"]
        assert answer["error_code"] == 0, answer
        self.wait(lambda: all((topic, 0) in n.partitions() for n in self.live()), topic)

    def unsettled(self):
        """What is missing until all brokers agree that every replica that runs is in sync."""
        ids = {n.id for n in self.live()}
        try:
            views = [n.partitions() for n in self.live()]
            listed = [{b["node_id"] for b in n.ask("metadata", 9, topics=[])["brokers"]}
                      for n in self.live()]
        except (kwire.Closed, ConnectionError) as why:
            return [why]
        wrong = [(key, p) for view in views for key, p in view.items()
                 if (running := set(p["replica_nodes"]) & ids) and
                 (p["leader_id"] not in ids or set(p["isr_nodes"]) != running)]
        leaders = [{key: p["leader_id"] for key, p in view.items()} for view in views]
        return wrong or [x for x in leaders if x != leaders[0]] or [x for x in listed if x != ids]

    def settle(self):
        self.wait(lambda: not self.unsettled(), self.unsettled)

    def prefer_leaders(self):
        def is_done():
            self.live()[0].ask("elect_leaders", 2, topic_partitions=None, timeout_ms=5000)
            return all(p["leader_id"] == p["replica_nodes"][0]
                       for n in self.live() for p in n.partitions().values())
        self.wait(is_done, "the first replicas lead")

    @timeouts.verdict()
    def check_replicas(self):
        """All replicas of each partition have the same bytes."""
        def different():
            return [key for key, p in self.live()[0].partitions().items() if len(
                {n.replica(*key) for n in self.brokers if n.id in p["replica_nodes"]}) != 1]
        self.wait(lambda: not different(), different)


@contextlib.contextmanager
def cluster(directory, *args, **options):
    """A cluster that is neither formatted nor started. Its processes end with the block."""
    made = Cluster(directory, *args, **options)
    try:
        yield made
    finally:
        made.kill()
