# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka consume` as a search and as a member of a group. The long way adds Apache Kafka."""
import contextlib
import itertools
import json
import signal
import subprocess
import threading

import harness
import kafka_java
import kwire
import pytest
from brokers import Broker
from cluster import Cluster
from harness import poll_until
from kshell import INTERRUPTED, NO, USAGE, WAIT_S, Shell

NUMBERS = itertools.count()
T = 4_000_000_000_000  # in the future, so that no retention deletes the records
QUICK = ["-X", "heartbeat.interval.ms=100", "-X", "auto.commit.interval.ms=100"]


class Site(Shell):
    """A topic and its group have the same name."""

    def __init__(self, server):
        super().__init__(server.address)
        self.server = server

    def topic(self, partitions=1, replicas=1):
        name = f"consume-{next(NUMBERS)}"
        self.ok("topic", "create", name, "-p", partitions, "-r", replicas,
                "--config", f"message.timestamp.after.max.ms={2**62}")
        poll_until(lambda: self.run("consume", name).returncode == 0, WAIT_S)
        return name

    def put(self, topic, records, *options):
        self.ok("produce", topic, "--json", *options, input=json.dumps(records))

    def count(self, topic, numbers, partitions=1):
        self.put(topic, [{"value": str(i), "partition": i % partitions} for i in numbers])

    def numbers(self, *args):
        return [int(word) for word in self.ok("consume", *args).split()]

    def group(self, name):
        done = self.run("group", "describe", name, "--json")
        return json.loads(done.stdout)["groups"][0] if done.returncode == 0 else {}

    def committed(self, name):
        return sum(p["offset"] or 0 for p in self.group(name).get("partitions") or [])

    def wait_for_shares(self, name, shares):
        def has_settled():
            group = self.group(name)
            return group.get("state") == "Stable" and shares == sorted(
                sum(len(t["partitions"]) for t in m["assignment"]) for m in group["members"])
        poll_until(has_settled, WAIT_S, f"members with {shares} partitions")

    def member(self, name, *options):
        return running(self.start("consume", name, "-g", name, "-f", *QUICK, *options))


@pytest.fixture(scope="module")
def ours(tmp_path_factory):
    broker = Broker(tmp_path_factory.mktemp("consume"), group_initial_rebalance_delay_ms=0,
                    offsets_topic_num_partitions=1).start()
    yield broker
    broker.stop()


@pytest.fixture(params=["ours", *harness.long("kafka4")])
def site(request):
    return Site(request.getfixturevalue(request.param))


@contextlib.contextmanager
def running(process):
    watchdog = threading.Timer(2 * WAIT_S, process.kill)
    watchdog.start()
    with process:
        try:
            yield process
        finally:
            watchdog.cancel()
            process.kill()


def take(process, n):
    return [int(process.stdout.readline()) for _ in range(n)]


def interrupt(process):
    """Returns the rest of its output."""
    process.send_signal(signal.SIGINT)
    assert process.wait() == INTERRUPTED, process.stderr.read()
    return [int(line) for line in process.stdout]


def test_search(ours):
    site = Site(ours)
    topic = site.topic(40)
    site.put(topic, [{"key": f"Kö{i}", "value": str(i), "headers": {"trace": f"t{i}"}}
                     for i in range(5000)], "-z", "zstd")
    site.put(topic, [{"key": "0001e240", "key_encoding": "hex", "value": "-1"}])

    def found(*options):
        return sorted(site.numbers(topic, "--search", *options))

    assert found("499") == [i for i in range(5000) if "499" in str(i)]
    assert found("kÖ77") == found("Kö", "--in", "value") == found("123456") == []
    assert found("kÖ77", "-i", "--exact") == found("trace=t77", "--exact") == [77]
    assert found(r"\x01\xe2") == found("123456", "--key-as", "int32") == [-1]
    assert len(found("trace", "-n", 3)) == 3
    assert b"searched 0%" in site.in_terminal("consume", topic, "--search", "absent")[1]


@pytest.mark.long
def test_a_search_names_the_partition_without_a_leader(tmp_path):
    with Cluster(tmp_path, ("broker,controller", "broker")) as cluster:
        first, second = cluster.start().wait_brokers_known().nodes
        site = Site(first)
        site.ok("topic", "create", "t", "--replica-assignment", f"{second.id},{first.id}")
        site.count("t", range(10, 14), 2)
        second.stop()
        for start in ([], ["--last", 9], ["--offset", 0]):
            done = site.run("consume", "t", "--search", 1, *start)
            assert (done.returncode, done.stdout) == (NO, b"11\n13\n")
            assert b"the search is incomplete: partition 0 of topic t" in done.stderr


def test_a_range_of_time_among_unordered_records(site):
    topic = site.topic()
    times = [0, 5, 9, 6, 1, 7, *[9] * 9000, 5, *[9] * 9000, 6, *[9] * 10001, 8]
    site.put(topic, [{"value": str(t), "timestamp": T + t} for t in times])
    hour = [topic, "--since", T + 5, "--until", T + 9]
    done = site.run("consume", *hour)
    assert (done.stdout, b"--until-offset end" in done.stderr) == (b"5\n6\n7\n5\n6\n", True)
    assert site.numbers(*hour, "--until-offset", "end") == [5, 6, 7, 5, 6, 8]


def test_the_order_does_not_depend_on_the_size_of_the_output(ours):
    site = Site(ours)
    topic = site.topic(2)
    site.ok("produce", topic, "-K:", "--timestamp", T,
            input="".join(f"{i}:{'.' * 200}\n" for i in range(20000)))
    short, long = (site.numbers(topic, "--format", "%k" + " " * n) for n in (1, 1000))
    assert short == long


def test_several_topics_and_ends(ours):
    site = Site(ours)
    a, b = site.topic(), site.topic()
    site.count(a, range(3))
    site.count(b, range(3, 6))
    assert site.numbers(b, b, a, b, a) == [3, 4, 5, 0, 1, 2]
    assert site.numbers(a, b, "-o1", "--until-offset", 2) == [1, 4]
    assert len(site.numbers(a, b, "-fn2")) == 2
    assert sorted(site.numbers(a, b, "-f", "--idle", "1ms")) == list(range(6))
    with running(site.start("consume", a, "-f", "--until-offset", 4)) as reader:
        assert take(reader, 3) == [0, 1, 2]
        site.count(a, [7, 8])
        assert (reader.stdout.read(), reader.wait()) == (b"7\n", 0)


@pytest.mark.parametrize(("words", "advice"), [
    ("-o -5", "--last N"), ("-o end", "--last 0"), ("-o s@1", "--since"), ("-f %s", "--format"),
    ("-Z", "--null"), ("-g g -o 1", "group reset"), ("-g g --search x", "would lose"),
    ("-i", "need --search"), ("-g g -X group.id=h", "different groups"),
    ("--committed -X isolation.level=read_uncommitted", "contradicts"),
    ("-X isolation.level=committed", "read_committed")])
def test_advice(ours, words, advice):
    assert advice in Site(ours).fails(USAGE, "consume", "t", *words.split())


def test_a_group_goes_on_where_it_has_ended(site):
    a, b = site.topic(3), site.topic()
    site.count(a, range(30), 3)
    site.count(b, range(30, 40))
    both = [a, b, "-g", a]
    assert "no valid offset" in site.fails(NO, "consume", *both, "-X", "auto.offset.reset=none")
    assert len(site.numbers(*both, "-X", "enable.auto.commit=false")) == 40
    with open("/dev/full", "wb") as full, running(site.start("consume", *both, stdout=full)) as p:
        assert p.wait() == NO
    assert sorted(site.numbers(*both, "-n7") + site.numbers(*both)) == list(range(40))
    assert site.numbers(b, "-g", b, "-X", "auto.offset.reset=latest") == []
    site.count(b, [40])
    assert site.numbers(*both) == site.numbers(b, "-g", b) == [40]
    assert site.group(a)["state"] == "Empty"


def test_a_member_with_a_full_pipe_takes_part_in_rebalances(site):
    topic, n = site.topic(2), 200000
    site.ok("produce", topic, "-K:", input="".join(f"{i}:{i}\n" for i in range(n)))
    with site.member(topic) as first:
        poll_until(lambda: site.committed(topic), WAIT_S)
        with site.member(topic) as second:
            site.wait_for_shares(topic, [1, 1])
            printed = take(second, 1) + interrupt(second)
        site.wait_for_shares(topic, [2])
        printed += interrupt(first)
    assert site.group(topic)["state"] == "Empty"
    assert site.committed(topic) == len(printed) < n
    assert sorted(printed + site.numbers(topic, "-g", topic)) == list(range(n))


def other_member(site, topic, kind):
    if kind in ("classic", "consumer"):
        argv = [*kafka_java.JAVA, "-cp", kafka_java.class_path(kafka_java.RELEASE_4),
                "org.apache.kafka.tools.consumer.ConsoleConsumer", "--topic", topic,
                "--group", topic, "--bootstrap-server", site.server.address, "--from-beginning",
                "--command-property", f"group.protocol={kind}"]
    else:
        argv = ["kcat", "-qu", "-b", site.server.address, *QUICK,
                "-X", "auto.offset.reset=earliest",
                "-X", f"partition.assignment.strategy={kind}", "-G", topic, topic]
    return running(subprocess.Popen(argv, stdout=subprocess.PIPE))


@pytest.mark.parametrize("leads", [True, *harness.long(False)])
@pytest.mark.parametrize("kind", [
    "range", *harness.long("cooperative-sticky", "classic", "consumer")])
def test_beside_other_members(site, kind, leads):
    topic = site.topic(6)
    starts = [lambda: site.member(topic), lambda: other_member(site, topic, kind)]
    with contextlib.ExitStack() as stack:
        members = []
        for n, start in enumerate([*(starts if leads else starts[::-1]), starts[0]], 1):
            members.append(stack.enter_context(start()))
            site.wait_for_shares(topic, [6 // n] * n)
        site.count(topic, range(60), 6)
        assert sorted(i for member in members for i in take(member, 20)) == list(range(60))


def test_new_partitions_are_assigned(site):
    topic = site.topic()
    with site.member(topic) as member:
        site.wait_for_shares(topic, [1])
        site.ok("topic", "alter", topic, "--partitions", 2)
        site.wait_for_shares(topic, [2])
        site.count(topic, [1], 2)
        assert take(member, 1) == [1]


@pytest.mark.long
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGSTOP])
def test_the_coordinator_fails(tmp_path, how):
    with Cluster(tmp_path, properties={"offsets.topic.num.partitions": 1}) as cluster:
        site = Site(cluster.start().wait_brokers_known().nodes[0])
        topic = site.topic(3, replicas=3)
        site.count(topic, range(30), 3)
        with site.member(topic) as member:
            printed = take(member, 30)
            poll_until(lambda: site.committed(topic) == 30, WAIT_S)
            with kwire.Conn(site.server.port) as conn:
                port = conn.ask("find_coordinator", 1, {"key": topic})["port"]
            victim, survivor, _ = sorted(cluster.nodes, key=lambda node: node.port != port)
            victim.process.send_signal(how)
            site = Site(survivor)
            site.count(topic, range(30, 60), 3)
            assert sorted(printed + take(member, 30) + interrupt(member)) == list(range(60))
        assert site.committed(topic) == 60
