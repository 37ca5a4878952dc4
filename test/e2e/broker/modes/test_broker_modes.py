# SPDX-License-Identifier: Apache-2.0
"""The same basic scenarios in every mode. The tests of a mode share one cluster, whose last node
always runs the present program. Each test has names of its own."""
import contextlib
import re

import harness
import kclient
import pytest
import releases
from brokers import kcat
from cluster import EMBEDDED, KRAFT, OWN, ZOOKEEPER, Cluster, small_topics
from kcat_steps import check_records, consume, produce
from kshell import Shell
from nodes import KAFKA
from releases import REEVE

COMBINED, BROKERS = ["broker,controller"] * 3, ["broker"] * 3
# The mode, the roles, the program of the first node, and the kind of the coordination service.
SHORT = {"combined": (OWN, COMBINED, REEVE, None),
         "separate": (OWN, ["controller", *BROKERS], REEVE, None),
         "embedded": (EMBEDDED, ["broker"], REEVE, None),
         "on-reeved": (ZOOKEEPER, BROKERS, REEVE, "reeve")}
LONG = {"on-zookeeper": (ZOOKEEPER, BROKERS, REEVE, "apache"),
        "under-kafka-3": (ZOOKEEPER, BROKERS, KAFKA, "reeve"),
        "under-kraft": (KRAFT, ["controller", *BROKERS], KAFKA, None),
        "beside-0.2": (OWN, COMBINED, releases.V0_2, None)}


@pytest.fixture(scope="module", params=[*SHORT, *harness.long(*LONG)])
def shared(request, tmp_path_factory):
    mode, roles, first, kind = (SHORT | LONG)[request.param]
    folder, replicas = tmp_path_factory.mktemp("modes"), min(3, len(roles))
    settings = {**small_topics(replicas), "default.replication.factor": replicas,
                "zookeeper.session.timeout.ms" if kind else "broker.session.timeout.ms": 4000}
    with contextlib.ExitStack() as stack:
        service = kind and harness.Server(kind, folder / "service")
        if service:
            stack.callback(service.kill)
            service.start()
        c = stack.enter_context(Cluster(folder, roles, settings, mode=mode, service=service))
        for node in c.nodes:
            node.program = first if node is c.nodes[0] else REEVE
        yield c.format() if mode == KRAFT else c


@pytest.fixture
def c(shared):
    """All nodes run, whatever the previous test has left."""
    shared.start([n for n in shared.nodes if not n.alive()]).settle()
    yield shared
    assert all(n.alive() for n in shared.nodes), shared.logs()


def create(c, topic):
    """Returns the last node, which is the topic's preferred leader."""
    c.create(topic, [[n.id for n in reversed(c.brokers)]])
    return c.nodes[-1]


def read_as(group, node, topic):
    """Reads a topic as the only member of a group, up to its end."""
    return kcat(node, "-G", group, "-q", "-e", "-X", "auto.offset.reset=earliest",
                "-X", "fetch.wait.max.ms=10", topic)


def test_each_node_logs_its_mode(c):
    name = {OWN: "quorum", KRAFT: "KRaft", EMBEDDED: "embedded", ZOOKEEPER: "ZooKeeper"}[c.mode]
    for node in (n for n in c.nodes if n.program == REEVE):
        assert set(re.findall(r"this node runs in (\w+) mode", node.log(0))) == {name}, node.log()


def test_a_topic_is_configured_deleted_and_created_again(c):
    k, node = kclient.Client(c.brokers), create(c, "brief")
    produce(node, "brief", "old")
    k.configure(kclient.TOPIC, "brief", "retention.ms", "123456789")
    c.wait(lambda: k.settings(kclient.TOPIC, "brief", "retention.ms") == {"123456789"}, "a setting")
    k.ask("delete_topics", 4, topic_names=["brief"], timeout_ms=60000)
    c.wait(lambda: not any(n.folders("brief-0") or ("brief", 0) in n.partitions()
                           for n in c.brokers), "the topic is deleted")
    produce(node, "brief", "new")
    check_records(node, ["new"], "brief")


def test_produce_and_consume(c):
    """The topic is made by its first use."""
    node, text = c.nodes[-1], "".join(f"line {i}\n" for i in range(1000))
    kcat(node, "-P", "-t", "words", stdin=text)
    assert consume(node, "words") == text
    kcat(node, "-P", "-t", "words", stdin="last\n")
    assert consume(node, "words", "-o", "-1") == "last\n"
    c.check_replicas()


def test_a_group_goes_on_where_it_was(c):
    node = create(c, "jobs")
    for text in "one\n", "two\n":
        produce(node, "jobs", text)
        assert read_as("workers", node, "jobs") == text


def test_only_a_committed_transaction_counts(c):
    k, node = kclient.Client(c.brokers), create(c, "ledger")
    for offset, value in enumerate(["committed", "aborted"], 1):
        k.produce("ledger", value, me := k.producer("clerk"))
        k.commit("clerks", "ledger", offset, me)
        k.end_transaction(me, commits=value == "committed")
    produce(node, "ledger", "last")
    check_records(node, ["committed", "last"], "ledger")
    assert k.committed("clerks", "ledger", stable=True) == 1


def test_a_leader_is_killed(c):
    k, leader = kclient.Client(c.brokers), create(c, "led")
    k.produce("led", "before", me := k.producer())
    c.prefer_leaders()
    leader.kill()
    if not c.live():  # the only broker is its own successor
        leader.start()
    assert k.produce("led", "before", me) == 0  # the successor recognizes a retry
    k.produce("led", "after", me, sequence=1)
    c.start([] if leader.alive() else [leader]).settle()
    check_records(leader, ["before", "after"], "led")
    c.check_replicas()


def test_records_and_offsets_outlive_a_crash_and_a_stop_of_all(c):
    node = create(c, "kept")
    produce(node, "kept", "one\ntwo\n")
    assert read_as("g", node, "kept") == "one\ntwo\n"
    produce(node, "kept", "three\n")
    for end, unread in (c.kill, "three\n"), (c.stop, ""):
        end()
        c.start().settle()
        check_records(node, ["one", "two", "three"], "kept")
        assert read_as("g", node, "kept") == unread
    assert read_as("other", node, "kept") == "one\ntwo\nthree\n"


def test_the_start_of_a_log_has_moved_when_its_records_are_deleted(c):
    def ask(name, version, item, **more):
        response = node.ask(name, version, **more, topics=[
            {"name": "cut", "partitions": [{"partition_index": 0, **item}]}])
        return response["topics"][0]["partitions"][0]

    node, count = create(c, "cut"), 30 if harness.LONG_S else 3
    kcat(node, "-P", "-t", "cut", stdin="x\n" * count)
    for start in range(1, count):
        deleted = ask("delete_records", 1, {"offset": start}, timeout_ms=60000)
        assert (deleted["error_code"], deleted["low_watermark"]) == (0, start)
        assert ask("list_offsets", 1, {"timestamp": -2}, replica_id=-1)["offset"] == start


def test_the_timeline_outlasts_the_broker_that_has_seen_an_event(c):
    def trims():
        shell = Shell(",".join(n.address for n in c.live()))
        return shell.json("events", "--topic", "told", "--kind", "topic_trimmed")["events"]

    node = create(c, "told")
    kcat(node, "-P", "-t", "told", stdin="x\n")
    Shell(node.address).ok("topic", "trim", "told", "--offset", 1, "--yes")
    [event] = trims()
    assert event["broker"] == node.id
    if others := c.brokers[:-1]:
        c.wait(lambda: any(n.timeline_has(event["text"]) for n in others), "a copy")
        node.stop()
        assert trims() == [event]
    else:
        node.stop()
    node.start()
    assert trims() == [event]
