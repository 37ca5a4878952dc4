# SPDX-License-Identifier: Apache-2.0
"""The Kafka Streams application java4/Counter.java on a cluster of cluster.py."""
import collections
import json
import os
import subprocess

import kafka_java
import timeouts
from kafka_java import BACKGROUND_JAVA, RELEASE_4, class_path
from kshell import Shell

GROUP = "counter"
PARTITIONS = 3
TASKS = 2 * PARTITIONS  # the subtopology 0 repartitions, and 1 counts
WORDS = [f"word{n}" for n in range(7)]
# For either program: the tasks and the transactions of a killed instance are soon released.
QUICK_GROUPS = {"group.streams.min.session.timeout.ms": 6000,
                "group.streams.session.timeout.ms": 6000,
                "group.streams.min.heartbeat.interval.ms": 300,
                "group.streams.heartbeat.interval.ms": 300,
                "group.streams.initial.rebalance.delay.ms": 0,
                "transaction.abort.timed.out.transaction.cleanup.interval.ms": 500,
                "auto.create.topics.enable": "false"}


class Instance:
    """One process. Its name is its host for interactive queries, and nothing listens there."""

    def __init__(self, cluster, name, settings):
        self.cluster, self.name = cluster, name
        self.settings = {"application.server": f"{name}:1", "client.id": name, **settings}
        self.folder = cluster.directory / f"instance-{name}"
        self.out, self.err = self.folder / "stdout", self.folder / "stderr"
        self.process, self.writes = None, False

    def start(self):
        """It finds the state that its former process has left."""
        self.folder.mkdir(exist_ok=True)
        argv = [*BACKGROUND_JAVA, f"-Djava.io.tmpdir={self.folder}",
                "-Dorg.slf4j.simpleLogger.showDateTime=true",
                "-cp", f"{class_path(RELEASE_4)}:{class_path('streams')}",
                os.path.join(kafka_java.HERE, "java4", "Counter.java"), self.cluster.addresses,
                self.folder / "state", *(f"{k}={v}" for k, v in self.settings.items())]
        with open(self.out, "wb") as out, open(self.err, "ab") as err:
            self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=out, stderr=err)
        return self

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.communicate()
            self.process, self.writes = None, False

    def complaints(self):
        return f"instance {self.name}:\n{self.err.read_text()[-3000:]}"

    def check(self):
        assert self.process.poll() is None, self.complaints()

    def ask(self, line):
        def answers():
            self.check()
            return self.out.read_text().split("\n")[:-1]

        before = len(answers())
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()
        return self.cluster.wait(lambda: answers()[before:], self.complaints)[0]


class Application:
    """The instances, for a `with` statement. It fits the steps of kraft_steps.py."""

    def __init__(self, cluster, protocol="streams", settings=None):
        self.cluster, self.shell = cluster, Shell(cluster.addresses)
        self.settings = {"group.protocol": protocol, **(settings or {})}
        self.instances = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for instance in self.instances:
            instance.kill()

    def create_topics(self):
        self.shell.ok("topic", "create", "words", "totals", "--partitions", PARTITIONS)
        return self

    def add(self, name, settings=None):
        self.instances.append(Instance(self.cluster, name, {**self.settings, **(settings or {})}))
        return self.instances[-1].start()

    def running(self):
        return [instance for instance in self.instances if instance.process]

    def wait(self, check, what):
        def checked():
            for instance in self.running():
                instance.check()
            return check()

        return self.cluster.wait(checked, lambda: "\n".join(
            [str(what() if callable(what) else what), *(i.complaints() for i in self.instances)]))

    # ---- the group

    def describe(self):
        """Returns the group in the shell's JSON, or None while it cannot be described."""
        done = self.shell.run("group", "describe", GROUP, "--json")
        return None if done.returncode else json.loads(done.stdout)["groups"][0]

    def wait_stable(self, members):
        def stable():
            g = self.describe()
            return g and (g["state"], g["member_count"]) == ("Stable", members) and g

        return self.wait(stable, self.describe)

    # ---- the records

    def write(self):
        """One of the instances writes words."""
        if not any(instance.writes for instance in self.instances):
            first = self.running()[0]
            first.ask("write")
            first.writes = True

    def pause(self):
        for instance in self.instances:
            if instance.writes:
                instance.ask("pause")
                instance.writes = False

    def committed(self, topic):
        """Returns the keys and values. There are none while the topic cannot be read."""
        done = self.shell.run("consume", topic, "--committed", "-K", " ")
        lines = [] if done.returncode else done.stdout.decode().splitlines()
        return [line.split() for line in lines]

    def words(self):
        return collections.Counter(word for _, word in self.wait(
            lambda: self.committed("words"), "the words"))

    def totals(self):
        found = collections.defaultdict(list)
        for word, count in self.committed("totals"):
            found[word].append(int(count))
        return found

    def wait_counted(self, words, when):
        def missing():
            return words - collections.Counter({w: len(v) for w, v in self.totals().items()})

        self.wait(lambda: not missing(), lambda: f"{when}, these are not counted: {missing()}")

    def goes_on(self, after):
        """Waits until words are counted that were written after this call."""
        self.write()
        self.wait_counted(self.words() + collections.Counter(WORDS * 10), f"after {after}")

    def prepare_outage(self):
        """No transaction ends until goes_on(). traffic.py says why."""
        self.pause()
        self.wait_counted(self.words(), "before the outage")
        unfinished = [f"--state={state}" for state in ("Ongoing", "PrepareCommit", "PrepareAbort")]
        self.wait(lambda: not self.shell.json("txn", "list", *unfinished)["transactions"],
                  "the end of all transactions")

    def check_counts(self):
        """Each word is counted as often as it occurs, and no count is written twice. Returns the
        counts."""
        self.pause()
        words = self.words()
        with timeouts.verdict():
            self.wait_counted(words, "in the end")
        assert self.totals() == {word: list(range(1, n + 1)) for word, n in words.items()}
        return words
