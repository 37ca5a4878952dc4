# SPDX-License-Identifier: Apache-2.0
"""topic.policy.names and topic.policy.rules refuse the same requests in each mode."""
import pytest
from administer import (
    BROKER,
    TOPIC,
    acl_entry,
    configure,
    error,
    placed_topic,
    reassign,
    settings,
)
from cluster import KRAFT, ZOOKEEPER, Cluster
from kshell import Shell
from kwire import Conn, ask, error_names
from releases import REEVE

NAMES = "(shop|old|auto)[.].*"
RULES = ("auto[.]one partitions=1 replicas=..; "
         ".* partitions=2..4 replicas=2 min.insync.replicas=..2 retention.ms=..1d "
         "cleanup.policy=delete")
DEFAULTS = {"log.retention.ms": 3600000, "num.partitions": 1, "default.replication.factor": 1,
            "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1}
REFUSED = "POLICY_VIOLATION"
APPEND, CLUSTER, CREATE, ALLOW = 2, 4, 5, 3


@pytest.fixture(params=["own", "zookeeper", pytest.param("kraft", marks=pytest.mark.long)])
def c(request, tmp_path, make_server):
    roles, more = ["broker,controller", "broker"], {}
    if request.param == "zookeeper":
        roles, more = ["broker"] * 2, {"mode": ZOOKEEPER, "service": make_server()}
    elif request.param == "kraft":
        roles, more = ["broker", "broker", "controller"], {"mode": KRAFT}
    with Cluster(tmp_path, roles, DEFAULTS, **more) as made:
        if request.param == "kraft":
            made.format().start(made.controllers)
            made.start(made.brokers, REEVE)
        else:
            made.start()
        yield made.wait_brokers_known()


def topic(name, partitions=2, replicas=2, **own):
    return placed_topic(name, [], {k.replace("_", "."): v for k, v in own.items()}) | {
        "num_partitions": partitions, "replication_factor": replicas}


def create(port, *topics, **more):
    done = ask(port, "create_topics", 7, timeout_ms=20000, topics=list(topics), **more)
    return {t["name"]: error_names()[t["error_code"]] for t in done["topics"]}


def grow(port, name, count):
    return error(port, "create_partitions", 3, timeout_ms=20000,
                 topics=[{"name": name, "count": count, "assignments": None}])


def use(port, name):
    return error(port, "metadata", 9, topics=[{"name": name}], allow_auto_topic_creation=True)


def check_creations(port):
    bad = [topic("other"), topic("shop.wide", 5), topic("shop.frail", replicas=1),
           topic("shop.long", retention_ms=-1), topic("shop.strict", min_insync_replicas=3),
           topic("shop.table", cleanup_policy="compact"), placed_topic("shop.placed", [[1], [2]])]
    expected = {t["name"]: REFUSED for t in bad} | {"shop.a": "NONE",
                                                    "old.a": "TOPIC_ALREADY_EXISTS"}
    for validate_only in True, False:
        assert create(port, *bad[:3], topic("shop.a"), *bad[3:], topic("old.a", 9),
                      validate_only=validate_only) == expected


def check_changes(port):
    assert [grow(port, "shop.a", n) for n in (5, 4)] == [REFUSED, "NONE"]
    assert [configure(port, TOPIC, "shop.a", "retention.ms", ms)
            for ms in ("-1", "5000", None)] == [REFUSED, "NONE", "NONE"]
    appended = {"name": "cleanup.policy", "value": "compact", "config_operation": APPEND}
    assert error(port, "incremental_alter_configs", 1, resources=[
        {"resource_type": TOPIC, "resource_name": "shop.a", "configs": [appended]}]) == REFUSED
    moved = ask(port, "alter_partition_reassignments", 0, timeout_ms=20000, topics=[
        {"name": "shop.a", "partitions": [{"partition_index": 0, "replicas": [1]},
                                          {"partition_index": 1, "replicas": [2, 1]}]}])
    assert {p["partition_index"]: error_names()[p["error_code"]]
            for t in moved["responses"] for p in t["partitions"]} == {0: REFUSED, 1: "NONE"}


def check_an_older_topic(port):
    """It violates the rules, and can be changed as long as that gets no worse."""
    assert configure(port, TOPIC, "old.a", "segment.ms", "600000") == "NONE"
    assert configure(port, TOPIC, "old.a", "retention.ms", "900000000") == "NONE"
    assert configure(port, TOPIC, "old.a", "retention.ms", "900000001") == REFUSED
    assert grow(port, "old.a", 7) == REFUSED
    assert reassign(port, "old.a", [2]) == "NONE"


def test_each_kind_of_change_is_judged(c):
    port, shell = c.brokers[0].port, Shell(c.brokers[0].address)

    def store(key, value):
        shell.ok("config", "set", "--all-brokers", f"{key}={value}")
        c.wait(lambda: all(settings(b.port, BROKER, b.id).get(key) == value for b in c.brokers),
               key)

    assert create(port, topic("old.a", 6, 1, retention_ms=-1)) == {"old.a": "NONE"}
    assert configure(port, BROKER, "", "topic.policy.rules", ".* replica=2") == "INVALID_REQUEST"
    store("topic.policy.names", NAMES)
    store("topic.policy.rules", RULES)
    check_creations(port)
    check_changes(port)
    check_an_older_topic(port)
    assert "replicas=2 for names that match .*" in shell.run(
        "topic", "create", "shop.b", "--partitions", 2, "--replication-factor", 1).stderr.decode()

    assert [use(port, name) for name in ("typo", "auto.two")] == ["UNKNOWN_TOPIC_OR_PARTITION"] * 2
    assert "cannot create topic auto.two: the topic would have partitions=1" in c.brokers[0].log()
    c.wait(lambda: use(port, "auto.one") == "NONE", "an allowed topic is created by its use")
    c.wait(lambda: error(port, "find_coordinator", 2, key="g") == "NONE", "the offsets topic")

    # Without its own value the topic would have the default.
    assert configure(port, TOPIC, "shop.a", "retention.ms", "5000") == "NONE"
    store("log.retention.ms", "-1")
    assert configure(port, TOPIC, "shop.a", "retention.ms", None) == REFUSED
    assert error(port, "alter_configs", 2, resources=[
        {"resource_type": TOPIC, "resource_name": "shop.a", "configs": []}]) == REFUSED
    listed = {t["name"] for t in ask(port, "metadata", 9, topics=None)["topics"]}
    assert listed == {"old.a", "shop.a", "auto.one", "__consumer_offsets"}


def test_the_file_is_checked(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        for line, text in (("topic.policy.rules=.* replicas=many", "'replicas=many' needs"),
                           ("create.topic.policy.class.name=a.Policy", "topic.policy.names"),
                           ("alter.config.policy.class.name=a.Policy", "topic.policy.rules")):
            done = c.nodes[0].command("--set", line)
            assert done.returncode == 1 and text in done.stderr, done.stderr


def test_a_controller_applies_the_stored_policy(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        (node,) = c.start().nodes
        assert configure(node.port, BROKER, "", "topic.policy.names", NAMES) == "NONE"
        port = int(node.controller_address.rpartition(":")[2])
        assert create(port, topic("other", 1, 1)) == {"other": REFUSED}


def test_only_a_real_link_is_exempt(tmp_path):
    keys = {"topic.policy.names": NAMES, "allow.everyone.if.no.acl.found": "true",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}

    def create_as_link(name):
        with Conn(node.port, client="reeve-link") as conn:
            done = conn.ask("create_topics", 7, {"timeout_ms": 9000, "topics": [topic(name, 1, 1)]})
        return error_names()[done["topics"][0]["error_code"]]

    with Cluster(tmp_path, ["broker,controller"], keys) as c:
        (node,) = c.start().nodes
        assert create_as_link("mirror") == "NONE"
        # From here on the client has no ClusterAction.
        assert error(node.port, "create_acls", 1, creations=[
            acl_entry(CLUSTER, "kafka-cluster", "User:ANONYMOUS", CREATE, ALLOW)]) == "NONE"
        assert create_as_link("other") == REFUSED
