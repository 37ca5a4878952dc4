# SPDX-License-Identifier: Apache-2.0
"""java4/Traffic.java on a cluster of cluster.py, for a `with` statement."""
import os
import re
import subprocess
from collections import Counter

import kafka_java
import share_log
import timeouts
from kafka_java import BACKGROUND_JAVA, RELEASE_4

GROUP = 32
SHARE = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}


class Traffic:
    def __init__(self, cluster):
        self.cluster, self.readers = cluster, ["classic"]
        self.out, self.err = cluster.directory / "traffic.out", cluster.directory / "traffic.err"
        self.process, self.rewound = None, set()

    def __enter__(self):
        c = self.cluster
        c.settle()
        ids = [n.id for n in c.live()]
        for topic in ("plain", "ledger"):
            c.create(topic, [(ids * 3)[i:i + min(3, len(ids))] for i in range(3)])
        self.readers += ["consumer"] * (c.release >= "4.0")
        if c.release >= "4.1":
            self.readers += ["share"]
            (answer,) = c.live()[0].ask("incremental_alter_configs", 1, resources=[{
                "resource_type": GROUP, "resource_name": "share",
                "configs": [{"name": k, "value": v} for k, v in SHARE.items()]}])["responses"]
            assert answer["error_code"] == 0, answer
        argv = [*BACKGROUND_JAVA, "-Dorg.slf4j.simpleLogger.showDateTime=true",
                "-Dbootstrap.servers=" + c.addresses,
                "-cp", kafka_java.class_path(RELEASE_4),
                os.path.join(kafka_java.HERE, "java4", "Traffic.java"), *self.readers]
        with open(self.out, "wb") as out, open(self.err, "wb") as err:
            self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=out, stderr=err)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def complaints(self):
        return self.err.read_text()[-4000:]

    def lines(self):
        return self.out.read_text().split("\n")[:-1]

    def ask(self, line, when):
        before = len(self.lines())
        assert self.process.poll() is None, self.complaints()
        self.process.stdin.write(line + b"\n")
        self.process.stdin.flush()
        self.cluster.wait(lambda: len(self.lines()) > before or self.process.poll() is not None,
                          lambda: f"{when}: {self.complaints()}")
        assert self.process.poll() is None, f"{when}: {self.complaints()}"
        return self.lines()[-1]

    def goes_on(self, after):
        """Waits until each client has got further at each partition. Prints how long they have
        paused since the last call, in ms."""
        print(f"{after}:", self.ask(b"", f"after {after}"))
        self.check_redeliveries()

    def prepare_outage(self):
        """As migrate.md asks, no transaction ends until goes_on() if this release of Kafka would
        skip its markers: see test_broker_offline_markers.py. One transaction stays open."""
        if self.cluster.release >= "4.3":
            assert self.ask(b"hold", "before the outage") == "holds"

    @timeouts.verdict()
    def finish(self):
        """Ends the clients. Each reader has got exactly what was acknowledged, and in order."""
        self.cluster.settle()
        self.process.stdin.close()
        self.process.stdin = None
        self.cluster.wait(lambda: self.process.poll() is not None, self.complaints)
        assert self.process.returncode == 0, self.complaints()
        print(self.lines()[-1])
        self.check_refused_commits()
        self.check_redeliveries()
        self.cluster.check_replicas()

    def check_redeliveries(self):
        """An accepted record may come again only if Kafka's share coordinator has moved the start
        offset back over it: see test_broker_kraft_releases.py."""
        again = set(re.findall(r"(\w+-\d+@\d+) comes again", self.err.read_text()))
        if again - self.rewound and self.cluster.release < share_log.FIXED_IN:
            self.rewound |= share_log.rewound(self.cluster, "share")
        assert again <= self.rewound, f"accepted records come again: {sorted(again - self.rewound)}"

    def check_refused_commits(self):
        """A deposed coordinator of Kafka 4 that does not know it yet refuses the commit of a
        transaction that has begun at its successor. No other commit may be refused."""
        logs = "".join(log.read_text(errors="replace")
                       for log in self.cluster.directory.glob("node*/stderr*"))
        of_kafka = re.findall(r"TransactionalId: (\w+)'s state is (?i:complete\w+|empty), but "
                              r"received transaction marker result to send: COMMIT", logs)
        refused = re.findall(r"refused commit of (\w+)", self.err.read_text())
        assert Counter(refused) <= Counter(of_kafka), self.complaints()
