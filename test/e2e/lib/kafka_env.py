# SPDX-License-Identifier: Apache-2.0
"""A Kafka 0.9 cluster for the end-to-end tests.

Kafka 0.9.0.1 keeps its whole state in ZooKeeper. Brokers are ephemeral nodes, and the broker that
created /controller is the controller. Topics, leaders, deletions and the offsets of old consumers
are data that others watch. So Kafka tests a coordination service harder than most other programs.

Maven fetches the jars, whose checksums are in broker/jars.txt. Every process started here ends with
the test run (setpriv --pdeathsig), and every wait polls with a deadline.
"""

import collections
import json
import shutil
import signal
import subprocess
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kazoo.retry import KazooRetry

import harness
from harness import cache_dir, lacking, poll_until

RELEASE = "0.9.0.1"
PINS = Path(__file__).parent / "broker" / "jars.txt"
CHROOT = "/kafka"
SESSION_MS = 6000
EYE_S = 60
LAUNCHER = ["setpriv", "--pdeathsig", "KILL"]
LOG4J = """log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.target=System.err
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n
"""


def need_programs(**packages):
    """need_programs(kcat="kcat") maps the name of a program to the Debian package that contains
    it."""
    for program, package in packages.items():
        if shutil.which(program) is None:
            lacking(f"{program} not found: apt-get install {package}")


def wait_for(what, probe, seconds=20):
    """Polls until probe() is true and returns its result. The steps of 0.1 s suit the slow JVMs."""
    return poll_until(probe, seconds, what, every_s=0.1)


def spawn(argv, out, err):
    """Starts a child process that ends with the test run. It writes to the files `out` and
    `err`."""
    with open(out, "ab") as out_file, open(err, "ab") as err_file:
        return subprocess.Popen([*LAUNCHER, *map(str, argv)], stdin=subprocess.DEVNULL,
                                stdout=out_file, stderr=err_file)


def pinned_jars(pins, release):
    """Returns the class path of a section in a file of pins. Maven fetches what the cache lacks."""
    done = subprocess.run([Path(harness.REPO, "tools", "apache-release"), "--pins", pins, release],
                          capture_output=True, text=True, check=False)
    if done.returncode:
        lacking(done.stderr.strip())
    return done.stdout.strip()


class Broker:
    """One broker process on any free port, which it registers in ZooKeeper. A restart changes the
    port."""

    def __init__(self, cluster, number):
        self.cluster, self.id = cluster, number
        self.home = cluster.home / f"broker-{number}"
        self.log = self.home / "out.log"
        self.process = None

    def start(self):
        self.home.mkdir(exist_ok=True)
        config = {
            "broker.id": self.id, "listeners": "PLAINTEXT://127.0.0.1:0",
            "log.dirs": self.home / "logs", "zookeeper.connect": self.cluster.connect,
            "zookeeper.session.timeout.ms": SESSION_MS, "zookeeper.connection.timeout.ms": 15000,
            "delete.topic.enable": "true", "auto.create.topics.enable": "false",
            "controlled.shutdown.enable": "false", "auto.leader.rebalance.enable": "false",
            "unclean.leader.election.enable": "false", "min.insync.replicas": 1,
            "replica.lag.time.max.ms": 3000, "offsets.topic.num.partitions": 2,
            "log.cleaner.enable": "false", "num.network.threads": 2, "num.io.threads": 2,
        }
        path = self.home / "server.properties"
        path.write_text("".join(f"{k}={v}\n" for k, v in config.items()))
        self.process = spawn(self.cluster.java("-Xmx256m") + ["kafka.Kafka", path],
                             self.log, self.log)

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill(self, how=signal.SIGKILL):
        if self.alive():
            self.process.send_signal(how)
            if how in (signal.SIGKILL, signal.SIGTERM):
                self.process.wait(60)

    def registration(self):
        """Returns (port, ephemeral owner) from ZooKeeper, or None."""
        found = self.cluster.get(f"/brokers/ids/{self.id}")
        return found and (json.loads(found[0])["port"], found[1].ephemeralOwner)

    def wait_registered(self, seconds=40):
        def probe():
            assert self.alive(), f"broker {self.id} died:\n" + tail(self.log)
            return self.registration()
        return wait_for(f"broker {self.id} registered", probe, seconds)


def tail(path, lines=25):
    return "\n".join(path.read_text(errors="replace").splitlines()[-lines:])


class Cluster:
    """Brokers on one ZooKeeper server. Kafka's own tools and kcat are their users."""

    def __init__(self, home, server, brokers=3):
        self.home, self.server = home, server
        self.class_path = pinned_jars(PINS, RELEASE)
        self.connect = server.hosts + CHROOT
        self.log4j = home / "log4j.properties"
        self.log4j.write_text(LOG4J)
        self.brokers = {n: Broker(self, n) for n in range(1, brokers + 1)}
        self.eye = KazooClient(hosts=server.hosts, timeout=10)
        self.consumers = []

    def start(self):
        self.eye.start(timeout=60)
        self.all_up()

    def stop(self):
        for consumer in self.consumers:
            consumer.kill()
        for broker in self.brokers.values():
            broker.kill()
        self.eye.stop()
        self.eye.close()

    def all_up(self):
        """Every broker runs and is registered, and one of them is the controller."""
        for broker in self.brokers.values():
            if not broker.alive():
                wait_for(f"no trace of the dead broker {broker.id}",
                         lambda b=broker: b.registration() is None)
                broker.start()
        for broker in self.brokers.values():
            broker.wait_registered()
        self.controller()

    def java(self, heap="-Xmx128m"):
        return [*harness.JAVA, heap, f"-Dlog4j.configuration=file:{self.log4j}",
                "-cp", self.class_path]

    # These read below Kafka's chroot with another client library (kazoo).

    def ask(self, request, path):
        """Has a deadline, because kazoo waits forever for a server that does not accept its
        session."""
        retry = KazooRetry(max_tries=-1, max_delay=0.5, deadline=EYE_S)
        return retry(lambda: request(CHROOT + path).get(timeout=EYE_S))

    def get(self, path):
        try:
            return self.ask(self.eye.get_async, path)
        except NoNodeError:
            return None

    def children(self, path):
        try:
            return self.ask(self.eye.get_children_async, path)
        except NoNodeError:
            return []

    def controller(self):
        def probe():
            found = self.get("/controller")
            return found and json.loads(found[0])["brokerid"]
        return wait_for("a controller", probe)

    def controller_epoch(self):
        return int(self.get("/controller_epoch")[0])

    def state(self, topic, partition=0):
        """Returns {"leader": .., "isr": [..], ..} of a partition, or None."""
        found = self.get(f"/brokers/topics/{topic}/partitions/{partition}/state")
        return found and json.loads(found[0])

    def wait_isr(self, topic, partitions, size, seconds=30):
        for number in range(partitions):
            wait_for(f"{size} replicas of {topic}/{number} in sync",
                     lambda n=number: len((self.state(topic, n) or {"isr": []})["isr"]) == size,
                     seconds)

    # Kafka's tools.

    def tool(self, main, *args, seconds=150):
        done = subprocess.run(self.java() + [main, *map(str, args)], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=seconds, check=False)
        assert done.returncode == 0, f"{main} {args}:\n{done.stdout}\n{done.stderr[-3000:]}"
        return done.stdout

    def topics(self, *args):
        return self.tool("kafka.admin.TopicCommand", "--zookeeper", self.connect, *args)

    def create_topic(self, name, partitions=1, replication=2, assignment=None):
        """`assignment`, for example "2:1,1:3", sets the replicas, with the preferred leader of each
        partition first."""
        how = (["--replica-assignment", assignment] if assignment else
               ["--partitions", partitions, "--replication-factor", replication])
        self.topics("--create", "--topic", name, *how)
        count = len(assignment.split(",")) if assignment else partitions
        size = len(assignment.split(",")[0].split(":")) if assignment else replication
        self.wait_isr(name, count, size)
        self.wait_known(name, count)

    # kcat.

    def bootstrap(self):
        ports = [b.registration() for b in self.brokers.values() if b.alive()]
        return ",".join(f"127.0.0.1:{port[0]}" for port in ports if port)

    def kcat(self, *args, text_in=None, seconds=120, at=None):
        return subprocess.run(
            ["kcat", "-X", "api.version.request=false", "-X", "broker.version.fallback=0.9.0",
             "-X", "topic.metadata.refresh.interval.ms=500", "-b", at or self.bootstrap(),
             *map(str, args)],
            input=text_in, capture_output=True, text=True, timeout=seconds, check=False)

    def produce(self, topic, messages, partition=None):
        """Returns when every in-sync replica has every message (acks=all). "k:v" has a key."""
        where = [] if partition is None else ["-p", partition]
        done = self.kcat("-P", "-t", topic, *where, "-K", ":", "-X", "acks=all",
                         "-X", "message.timeout.ms=60000", text_in="\n".join(messages) + "\n")
        assert done.returncode == 0 and "failed" not in done.stderr, done.stderr
        return messages

    def consume(self, topic, *args):
        """Returns all messages of a topic, as "k:v", from the beginning to the present end."""
        done = self.kcat("-C", "-t", topic, "-o", "beginning", "-e", "-q", "-K", ":", *args)
        assert done.returncode == 0, done.stderr
        return done.stdout.splitlines()

    def metadata(self):
        """Returns what a Kafka client sees: {topic: {partition: leader}}."""
        done = self.kcat("-L", "-J")
        assert done.returncode == 0, done.stderr
        return {t["topic"]: {p["partition"]: p["leader"] for p in t["partitions"]}
                for t in json.loads(done.stdout)["topics"]}

    def wait_known(self, topic, partitions=1):
        """Waits until each broker names the leaders that ZooKeeper has. The controller tells the
        brokers after it has written there, and kcat asks any of them."""
        def knows(address):
            done = self.kcat("-L", "-t", topic, at=address)
            states = [self.state(topic, n) for n in range(partitions)]
            return all(state and f"partition {n}, leader {state['leader']}," in done.stdout
                       for n, state in enumerate(states))
        for address in filter(None, self.bootstrap().split(",")):
            wait_for(f"{address} knows the leaders of {topic}", lambda a=address: knows(a))

    def consumer(self, group, topic, *args):
        self.consumers.append(Consumer(self, group, topic, args))
        return self.consumers[-1]


class Consumer:
    """A member of an old-style consumer group, which keeps members, owners and offsets in
    ZooKeeper."""

    def __init__(self, cluster, group, topic, args):
        self.name = f"{group}-{len(cluster.consumers)}"
        self.out = cluster.home / f"consumer-{self.name}.out"
        self.err = cluster.home / f"consumer-{self.name}.err"
        config = cluster.home / f"consumer-{self.name}.properties"
        config.write_text(f"group.id={group}\nconsumer.id={self.name}\n"
                          "offsets.storage=zookeeper\nauto.commit.interval.ms=300\n"
                          f"zookeeper.session.timeout.ms={SESSION_MS}\n"
                          "rebalance.backoff.ms=500\nrebalance.max.retries=20\n")
        self.process = spawn([*cluster.java(), "kafka.tools.ConsoleConsumer",
                              "--zookeeper", cluster.connect, "--topic", topic,
                              "--consumer.config", config, *args], self.out, self.err)

    def lines(self):
        return self.out.read_text().splitlines()

    def finish(self, seconds=150):
        """Waits until it ends (--max-messages) and returns what it has read."""
        assert self.process.wait(seconds) == 0, tail(self.err)
        return self.lines()

    def stop(self):
        """Stops it like an operator. It commits its offsets and leaves the group."""
        self.process.terminate()
        self.process.wait(60)

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait(10)


def numbered(start, count):
    return [f"k{n}:message {n}" for n in range(start, start + count)]


def assert_all_there(cluster, topic, messages):
    """Every acknowledged message is there, and there is no unknown one. A retry may appear
    twice."""
    counts = collections.Counter(cluster.consume(topic))
    missing = [m for m in messages if m not in counts]
    assert not missing, f"{len(missing)} lost, the first {missing[:3]}"
    assert set(counts) == set(messages)


def owners(cluster, group, topic):
    """Returns {consumer: number of its partitions}, without members that have none."""
    found = [cluster.get(f"/consumers/{group}/owners/{topic}/{n}")
             for n in cluster.children(f"/consumers/{group}/owners/{topic}")]
    return collections.Counter(f[0].decode().rsplit("-", 1)[0] for f in found if f)
