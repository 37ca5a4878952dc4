# SPDX-License-Identifier: Apache-2.0
"""Transactions of version 2 with Kafka 4's Java clients, and with its server on the same files."""
import concurrent.futures
import contextlib
import pathlib
import re
import shutil
import subprocess

import answers
import kafka_java
import kwire
import pytest
import secured
from answer_cases import txns, txns_2
from answers import player
from brokers import kcat
from cluster import Cluster
from harness import poll_until
from kafka_java import RELEASE_4, Kafka4, java, tool
from kcat_steps import consume

LAST_EPOCH = 32766  # that a producer can have
UPGRADE, SAFE_DOWNGRADE = 1, 2


@pytest.fixture(scope="module")
def classes(tmp_path_factory):
    return str(tmp_path_factory.mktemp("classes"))


@contextlib.contextmanager
def java_producer(broker, name, classes):
    """Gives a function that lets the producer take some steps (java/Steps.java)."""
    def take(*steps):
        for step in steps:
            print(step, file=process.stdin, flush=True)
            assert process.stdout.readline() == f"{step}\n", broker.log()

    path = f"{kafka_java.class_path(RELEASE_4)}:{kafka_java.classes(classes)}"
    with subprocess.Popen([*kafka_java.JAVA, "-cp", path, "Steps", broker.address, name], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield take
        finally:
            process.kill()


def ended(broker, name):
    """Waits for the markers, and returns the producer id and the epoch."""
    with player(broker.port) as p:
        answer = p.until(lambda a: "Complete" in a["transaction_states"][0]["transaction_state"],
                         "describe_transactions", 0, transactional_ids=[name])
    state = answer["transaction_states"][0]
    return state["producer_id"], state["producer_epoch"]


def committed(broker, name):
    """The records and the offset of a Java producer."""
    ended(broker, name)
    with player(broker.port) as p:
        offset = p.until(lambda a: not a["error_code"], "offset_fetch", 7, group_id=name, topics=[
            {"name": name, "partition_indexes": [0]}])["topics"][0]["partitions"][0]
    lines = consume(broker, name, "-X", "fetch.wait.max.ms=10")
    return list(map(int, lines.split())), offset["committed_offset"]


def set_level(broker, level, upgrade_type):
    with player(broker.port) as p:
        assert not p.quiet("update_features", 2, feature_updates=[{
            "feature": "transaction.version", "max_version_level": level,
            "upgrade_type": upgrade_type}])["error_code"]


def use_up_epochs(p, producer, last):
    while producer.epoch < last:
        producer.epoch = p.quiet("init_producer_id", 4, transactional_id=producer.name,
                                 transaction_timeout_ms=600_000)["producer_epoch"]


def test_the_level_changes_under_a_running_producer(make_broker, classes):
    """Java learns of a level on a new connection, and follows it from its next transaction on."""
    def epochs_of(number):
        before = ended(broker, "t")[1]
        take("begin", number, "commit")
        return ended(broker, "t")[1] - before

    broker = make_broker(offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1)
    with java_producer(broker, "t", classes) as take:
        take("begin", 0, "abort")
        assert epochs_of(1) == 1
        set_level(broker, 0, SAFE_DOWNGRADE)
        take("begin", 2)
        broker.restart(kill=True)
        take(3, "commit")
        assert epochs_of(4) == 0
        set_level(broker, 2, UPGRADE)
        take("begin", 5)
        broker.restart()
        take(6, "commit", "begin", 7, "commit")
        assert epochs_of(8) == 1
    assert committed(broker, "t") == (list(range(1, 9)), 8)


@pytest.mark.long
def test_java_passes_the_last_epoch(make_broker, classes):
    broker = make_broker()
    with player(broker.port) as p:
        p.topic("t")
        first = txns.Producer(p, "t")
        use_up_epochs(p, first, LAST_EPOCH - 2)
    with java_producer(broker, "t", classes) as take:
        for number in range(4):
            take("begin", number, "commit")
    producer_id, epoch = ended(broker, "t")
    assert producer_id != first.id
    assert epoch == 2
    assert committed(broker, "t") == ([0, 1, 2, 3], 3)
    text = tool(broker, "TransactionsCommand", "list", "--transactional-id-pattern", "[s-u]",
                release=RELEASE_4)
    assert re.search(rf"t\s+\S+\s+{producer_id}\s+CompleteCommit", text), text


@pytest.mark.long
@pytest.mark.parametrize(("protocol", "is_secured"), [("classic", False), ("consumer", True)])
def test_exactly_once_while_brokers_are_killed(tmp_path, classes, protocol, is_secured):
    """Each part of the records is copied while one node is killed, so all roles move."""
    def copied(node):
        assert not done.done() or done.result()
        return len(consume(node, "to", "-X", "fetch.wait.max.ms=10").splitlines())

    def is_in_sync(node):
        return all(len(p["isrs"]) == 3 for t in node.metadata()["topics"] for p in t["partitions"])

    parts, part = 6, 3000
    lines = [f"value {i}" for i in range(parts * part)]
    settings = {"default.replication.factor": 3, "min.insync.replicas": 2, "num.partitions": 6,
                "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
                "group.initial.rebalance.delay.ms": 0}
    with Cluster(tmp_path, properties=settings) as c, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        options = [*secured.start(c, is_secured), f"-Dgroup.protocol={protocol}"]
        for topic in "from", "to":
            poll_until(lambda t=topic: "6 partitions" in kcat(c.nodes[0], "-L", "-t", t), 30,
                       c.logs)
        done = pool.submit(java, "Transfer", "from", "to", len(lines), folder=classes,
                           release=RELEASE_4, timeout=400, options=options)
        for i in range(parts):
            victim, other = c.nodes[i % 3], c.nodes[(i + 1) % 3]
            kcat(other, "-P", "-t", "from", "-X", "enable.idempotence=true", "-X",
                 "sticky.partitioning.linger.ms=0", stdin="\n".join(lines[i::parts]) + "\n")
            poll_until(lambda n=other, i=i: copied(n) > i * part, 120, c.logs)
            victim.kill()
            poll_until(lambda n=other, i=i: copied(n) == (i + 1) * part, 120, c.logs, every_s=0.5)
            victim.start()
            poll_until(lambda n=other: is_in_sync(n), 60, c.logs, every_s=0.2)
        assert sorted(done.result().splitlines()) == sorted(lines)


def move_logs(source, target, topics):
    """Copies only the records, without the last one of __transaction_state. So its last transaction
    is prepared, and has its markers."""
    for folder in (f"{topic}-0" for topic in topics):
        for path in (target / folder).iterdir():
            if path.name != "partition.metadata":
                path.unlink()
        for path in (source / folder).glob("*.log"):
            shutil.copy(path, target / folder)
    path = max((target / "__transaction_state-0").glob("*.log"))
    data, last, end = path.read_bytes(), 0, 0
    while end < len(data):
        last, end = end, end + 12 + int.from_bytes(data[end + 8:end + 12], "big")
    path.write_bytes(data[:last])


def commit_last(broker, name, epoch):
    """Returns a request that has ended a transaction, and its response."""
    with player(broker.port) as p:
        producer = txns_2.Producer(p, name)
        use_up_epochs(p, producer, epoch)
        producer.send("")
        request = producer.values(committed=1)
        response = p.quiet("end_txn", 5, **request)
    assert ended(broker, name) == (response["producer_id"], response["producer_epoch"])
    return request, response


def assert_repeats(broker, request, response):
    ended(broker, request["transactional_id"])
    with kwire.Conn(broker.port) as conn:
        assert conn.ask("end_txn", 5, request) == response


@pytest.mark.long
def test_a_producer_goes_from_kafka_4_to_reeve_and_back(tmp_path, classes):
    """Both have the same address in turn, and each ends a transaction that the other has begun."""
    topics = ["t", "last", "__consumer_offsets", "__transaction_state"]
    kafka = Kafka4(tmp_path, answers.SETTINGS_4)
    with Cluster(tmp_path, ["broker,controller"], answers.SETTINGS_4) as c:
        ours, their_logs = c.nodes[0], tmp_path / "logs"
        with player(ours.start().port) as p:
            p.topic("t")
            txns_2.Producer(p, "last")
            p.until(lambda a: not a["error_code"], "find_coordinator", 1, key="t")
        ours.stop()
        ours.properties["listeners"] = ours.properties["listeners"].replace(ours.address,
                                                                            kafka.address)
        ours.port = kafka.port
        try:
            with java_producer(kafka.start(), "t", classes) as take:
                take("begin", 1, "commit", "begin", 2)
                last = commit_last(kafka, "last", 3)
                kafka.kill()
                move_logs(their_logs, pathlib.Path(ours.data), topics)
                assert_repeats(ours.start(), *last)
                take(3, "commit", "begin", 0, "abort", "begin", 4)
                last = commit_last(ours, "last", LAST_EPOCH)
                assert last[1]["producer_epoch"] == 0
                ours.stop()
                move_logs(pathlib.Path(ours.data), their_logs, topics)
                assert_repeats(kafka.start(), *last)
                take(5, "commit")
            assert committed(kafka, "t") == ([1, 2, 3, 4, 5], 5)
        finally:
            kafka.kill()
