# SPDX-License-Identifier: Apache-2.0
"""A cluster of reeve-broker (R) and Apache Kafka (K), and Kafka's own clients as its load."""
import json
import signal
import subprocess

import kwire
import timeouts
from brokers import Broker
from harness import free_port, poll_until
from kafka_java import JAVA, RELEASE, Kafka, class_path, classes, tool
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kcat_steps import consume
from relay import Relay

WAIT_S = 60
EVERYBODY, SERVICE = 0, -1  # ends of relayed connections, beside the ids of brokers
# A producer retries the requests of a transaction without a warning.
VERBOSE = "-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.producer.internals=debug"


class Member:
    """One broker id with its ports and its logs, which either program can run."""

    def __init__(self, number, folder):
        self.id, self.folder = number, folder
        self.port, self.public_port, self.service_port = free_port(), free_port(), free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.dirs = [folder / "logs"]
        self.kind = self.program = None
        folder.mkdir()

    def start(self, kind, settings):
        service = f"127.0.0.1:{self.service_port}"
        settings = {"broker.id": self.id, "listeners": f"PLAINTEXT://{self.address}",
                    "advertised.listeners": f"PLAINTEXT://127.0.0.1:{self.public_port}",
                    "log.dirs": ",".join(map(str, self.dirs)), **settings}
        self.kind = kind
        self.program = (Kafka(self.folder, None, service, settings) if kind == "K" else
                        Broker(self.folder, service, **settings))
        self.program.start()

    def alive(self):
        return bool(self.program and self.program.process) and self.program.process.poll() is None

    def log(self, last=3000):
        return self.program.log(last)

    def signal(self, number):
        self.program.process.send_signal(number)

    def kill(self):
        if self.alive():
            self.signal(signal.SIGKILL)
            self.program.process.wait()

    def stop(self):
        if self.kind == "R":
            self.program.stop()
        else:
            self.program.end()
            assert "Controlled shutdown request returned successfully" in self.log(0), self.log()

    def ask(self, name, version, **values):
        with kwire.Conn(self.port, timeout_s=2 * WAIT_S) as conn:
            return conn.ask(name, version, values)

    def partitions(self):
        """What it tells clients, by (topic, partition)."""
        return {(t["name"], p["partition_index"]): p
                for t in self.ask("metadata", 9, topics=None)["topics"] for p in t["partitions"]}

    def folders(self, topic, partition="*"):
        return [f for d in self.dirs for f in d.glob(f"{topic}-{partition}")
                if not f.name.endswith("-delete")]

    def replica(self, topic, partition):
        (folder,) = self.folders(topic, partition)
        return b"".join(f.read_bytes() for f in sorted(folder.glob("*.log")))


class Cluster:
    """Members 1 to `size`. Connections to them and to the coordination service can be cut."""

    def __init__(self, folder, server, size, replicas, settings):
        self.folder, self.replicas = folder, replicas
        self.members = [Member(i, folder / f"member{i}") for i in range(1, size + 1)]
        self.settings = {
            "offsets.topic.num.partitions": replicas, "offsets.topic.replication.factor": replicas,
            "transaction.state.log.num.partitions": replicas,
            "transaction.state.log.replication.factor": replicas,
            "transaction.state.log.min.isr": replicas - 1, "min.insync.replicas": replicas - 1,
            "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
            "group.initial.rebalance.delay.ms": 0, "log.cleaner.enable": "false",
            "zookeeper.session.timeout.ms": 6000, "zookeeper.connection.timeout.ms": 60000,
            "replica.lag.time.max.ms": 6000, "controlled.shutdown.enable": "true", **settings}
        self.relay = Relay(
            [(EVERYBODY, m.id, "broker", m.public_port, m.port) for m in self.members] +
            [(m.id, SERVICE, "service", m.service_port, server.port) for m in self.members])
        self.zk = KazooClient(server.hosts, timeout=60)
        self.zk.start(WAIT_S)
        self.clients = []

    def close(self):
        for client in self.clients:
            client.kill()
            client.wait()
        for m in self.members:
            m.kill()
        self.zk.stop()
        self.zk.close()
        self.relay.close()

    def live(self):
        return [m for m in self.members if m.alive()]

    def wait(self, check, what):
        def report():
            logs = "".join(f"\n--- {m.kind}{m.id}\n{m.log()}" for m in self.members if m.kind)
            return f"{what() if callable(what) else what}{logs}"
        return poll_until(check, WAIT_S, report, every_s=0.2)

    def node(self, path):
        try:
            return json.loads(self.zk.get(path)[0])
        except NoNodeError:
            return None

    def wait_gone(self, member):
        self.wait(lambda: not self.node(f"/brokers/ids/{member.id}"), "the session ends")

    def start(self, member, kind=None, **more):
        kind = kind or member.kind
        if kind == "K":
            self.wait_gone(member)
        member.start(kind, {**self.settings, **more})
        self.wait(lambda: self.node(f"/brokers/ids/{member.id}"), "it registers")

    def controller(self):
        """The member that is the controller and knows it."""
        def find():
            node = self.node("/controller")
            return next((m for m in self.live() if node and m.id == node["brokerid"] ==
                         m.ask("metadata", 9, topics=[])["controller_id"]), None)
        return self.wait(find, "a controller")

    def hand_control_to(self, member):
        """Deposes the controller while only this member hears of it."""
        while self.controller() is not member:
            others = [m for m in self.live() if m is not member]
            for m in others:
                self.relay.set(SERVICE, m.id, "hold")
            self.zk.delete("/controller")
            self.wait(lambda: self.node("/controller"), "an election")
            for m in others:
                self.relay.set(SERVICE, m.id, "open")

    def unsettled(self):
        """What is missing until all members agree that every replica that runs is in sync."""
        ids = {m.id for m in self.live()}
        views = [m.partitions() for m in self.live()]
        wrong = [(key, p) for view in views for key, p in view.items()
                 if p["leader_id"] not in ids or
                 set(p["isr_nodes"]) != set(p["replica_nodes"]) & ids]
        leaders = [{key: (p["leader_id"], p["replica_nodes"]) for key, p in view.items()}
                   for view in views]
        brokers = [{b["node_id"] for b in m.ask("metadata", 9, topics=[])["brokers"]}
                   for m in self.live()]
        return wrong or [x for x in leaders if x != leaders[0]] or [x for x in brokers if x != ids]

    def settle(self):
        self.wait(lambda: not self.unsettled(), self.unsettled)

    def create(self, topic, assignment):
        (answer,) = self.controller().ask("create_topics", 5, timeout_ms=WAIT_S * 1000, topics=[{
            "name": topic, "num_partitions": -1, "replication_factor": -1,
            "assignments": [{"partition_index": i, "broker_ids": ids}
                            for i, ids in enumerate(assignment)]}])["topics"]
        assert answer["error_code"] == 0, answer
        self.settle()

    def delete(self, topic):
        self.controller().ask("delete_topics", 4, topic_names=[topic], timeout_ms=WAIT_S * 1000)
        self.wait(lambda: not self.zk.exists(f"/brokers/topics/{topic}") and
                  not self.zk.get_children("/admin/delete_topics") and
                  not any(m.folders(topic) or (topic, 0) in m.partitions() for m in self.live()),
                  f"{topic} is deleted")

    def prefer_leaders(self):
        def is_done():
            self.controller().ask("elect_leaders", 2, topic_partitions=None, timeout_ms=5000)
            return all(p["leader_id"] == p["replica_nodes"][0]
                       for m in self.live() for p in m.partitions().values())
        self.wait(is_done, "the first replicas lead")

    def tool(self, name, *args):
        return tool(self.live()[0], name, *args, release=RELEASE + "-server")

    @timeouts.verdict()
    def check_replicas(self):
        """All replicas of each partition have the same bytes, and no other member has any."""
        def different():
            return [key for key, p in self.live()[0].partitions().items()
                    if {m.id for m in self.members if m.folders(*key)} != set(p["replica_nodes"]) or
                    len({self.members[i - 1].replica(*key) for i in p["replica_nodes"]}) != 1]
        self.wait(lambda: not different(), different)


class Load:
    """Kafka's verifiable producer and consumer on "plain", and Ledger.java on "ledger"."""

    def __init__(self, cluster, release=RELEASE + "-server"):
        self.cluster, self.partitions, self.release = cluster, cluster.replicas, release
        ids = [m.id for m in cluster.live()]
        for topic in ("plain", "ledger"):
            cluster.create(topic,
                           [(ids * 2)[i:i + self.partitions] for i in range(self.partitions)])
        addresses = ",".join(f"127.0.0.1:{m.public_port}" for m in cluster.live())
        settings = cluster.folder / "client.properties"
        settings.write_text("enable.idempotence=true\nretries=2147483647\nrequest.timeout.ms=5000\n"
                            "delivery.timeout.ms=600000\nmax.block.ms=600000\nlinger.ms=50\n"
                            "default.api.timeout.ms=600000\n")
        common = ["--bootstrap-server", addresses, "--topic", "plain"]
        self.producer = self.spawn("producer", "org.apache.kafka.tools.VerifiableProducer", *common,
                                   "--throughput", 200, "--repeating-keys", 50,
                                   "--producer.config", settings)
        self.consumer = self.spawn("consumer", "org.apache.kafka.tools.VerifiableConsumer", *common,
                                   "--group-id", "readers", "--verbose",
                                   "--consumer.config", settings)
        self.ledger = self.spawn("ledger", VERBOSE, "Ledger", addresses, "ledger", self.partitions)
        self.goes_on()

    def spawn(self, name, *argv):
        folder = self.cluster.folder
        path = f"{class_path(self.release)}:{classes(str(folder.parent / 'classes'))}"
        with open(folder / f"{name}.out", "wb") as out, open(folder / f"{name}.err", "wb") as err:
            self.cluster.clients.append(subprocess.Popen(
                [*JAVA, "-cp", path, *map(str, argv)], stdin=subprocess.PIPE,
                stdout=out, stderr=err))
        return self.cluster.clients[-1]

    def lines(self, name):
        return (self.cluster.folder / f"{name}.out").read_text().split("\n")[:-1]

    def events(self, name, kind):
        return [json.loads(line) for line in self.lines(name) if f'"{kind}"' in line]

    def records(self, name, kind):
        return {(e["partition"], e["offset"], e["value"]) for e in self.events(name, kind)}

    def complaints(self):
        return "".join(f"\n--- {f.name}\n{f.read_text()[-1500:]}"
                       for f in self.cluster.folder.glob("*.err"))

    def goes_on(self):
        """Waits until each client has got further, and every transactional id has had its turn."""
        def stuck():
            assert all(c.poll() is None for c in self.cluster.clients), self.complaints()
            return [name for name, n in before.items()
                    if len(self.lines(name)) <= n + self.partitions + 2]
        before = {name: len(self.lines(name)) for name in ("producer", "consumer", "ledger")}
        self.cluster.wait(lambda: not stuck(), lambda: f"stuck: {stuck()}{self.complaints()}")

    def stored(self, topic):
        text = consume(self.cluster.live()[0], topic, "-f", "%p %o %s\n")
        return {(int(p), int(o), value) for p, o, value in map(str.split, text.splitlines())}

    @timeouts.verdict()
    def check_plain(self):
        self.producer.terminate()
        self.producer.wait(WAIT_S)
        # The signal can come between two records, and the next one finds the producer closed.
        assert not [e for e in self.events("producer", "producer_send_error")
                    if "close" not in e["message"]]
        sent = self.records("producer", "producer_send_success")
        assert sent == self.stored("plain")
        self.cluster.wait(lambda: self.records("consumer", "record_data") == sent, "all is read")
        self.consumer.terminate()
        self.consumer.wait(WAIT_S)
        return len(sent)

    def group_offsets(self, group):
        answers = [m.ask("offset_fetch", 5, group_id=group, topics=None)
                   for m in self.cluster.live()]
        return [p["committed_offset"]
                for a in answers for t in a["topics"] for p in t["partitions"]]

    @timeouts.verdict()
    def check_ledger(self):
        self.ledger.communicate(b"\n", WAIT_S)
        assert self.ledger.returncode == 0, self.complaints()
        committed = self.lines("ledger")
        wanted = [(p, n) for p in range(self.partitions) for n in committed]
        self.cluster.wait(lambda: [(p, n) for p, _, n in sorted(self.stored("ledger"))] == wanted,
                          "exactly the committed transactions are visible")
        last = {f"group{n % self.partitions}": [n] for n in map(int, committed)}
        self.cluster.wait(lambda: {group: self.group_offsets(group) for group in last} == last,
                          "the groups have the offsets of their last transactions")
        return len(committed)

    def finish(self):
        """Ends the clients. None has seen an error, and what was acknowledged is stored once."""
        self.cluster.settle()
        self.goes_on()
        print(self.check_plain(), "records,", self.check_ledger(), "transactions")
        self.cluster.check_replicas()
