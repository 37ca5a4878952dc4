# SPDX-License-Identifier: Apache-2.0
"""Kafka's own clients as the load of a cluster in ZooKeeper mode. They end with the cluster."""
import json
import subprocess

import timeouts
from kafka_java import JAVA, RELEASE_3, class_path, classes
from kcat_steps import consume
from nodes import WAIT_S

# A producer retries the requests of a transaction without a warning.
VERBOSE = "-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.producer.internals=debug"


class Load:
    """Kafka's verifiable producer and consumer on "plain", and Ledger.java on "ledger"."""

    def __init__(self, cluster, release=RELEASE_3):
        self.cluster, self.release, self.clients = cluster, release, []
        self.partitions = cluster.common["offsets.topic.replication.factor"]
        ids = [m.id for m in cluster.live()]
        for topic in ("plain", "ledger"):
            cluster.create(topic,
                           [(ids * 2)[i:i + self.partitions] for i in range(self.partitions)])
        addresses = ",".join(m.address for m in cluster.live())
        settings = cluster.directory / "client.properties"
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
        folder = self.cluster.directory
        path = f"{class_path(self.release)}:{classes(str(folder.parent / 'classes'))}"
        with open(folder / f"{name}.out", "wb") as out, open(folder / f"{name}.err", "wb") as err:
            self.clients.append(subprocess.Popen(
                [*JAVA, "-cp", path, *map(str, argv)], stdin=subprocess.PIPE,
                stdout=out, stderr=err))
        self.cluster.stack.callback(self.clients[-1].wait)
        self.cluster.stack.callback(self.clients[-1].kill)
        return self.clients[-1]

    def lines(self, name):
        return (self.cluster.directory / f"{name}.out").read_text().split("\n")[:-1]

    def events(self, name, kind):
        return [json.loads(line) for line in self.lines(name) if f'"{kind}"' in line]

    def records(self, name, kind):
        return {(e["partition"], e["offset"], e["value"]) for e in self.events(name, kind)}

    def complaints(self):
        return "".join(f"\n--- {f.name}\n{f.read_text()[-1500:]}"
                       for f in self.cluster.directory.glob("*.err"))

    def goes_on(self):
        """Waits until each client has got further, and every transactional id has had its turn."""
        def stuck():
            assert all(c.poll() is None for c in self.clients), self.complaints()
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
