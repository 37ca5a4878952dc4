# SPDX-License-Identifier: Apache-2.0
"""The audit log: each change is one event with its author, in lines of JSON without secrets."""
import json

import kshell
import kwire
import pytest
from administer import (
    BROKER,
    TOPIC,
    acl_entry,
    ask,
    configure,
    error,
    partitions,
    reassign,
)
from cluster import Cluster, small_topics
from harness import poll_until
from logins import ALLOW, AUTHORIZER

SECRET = "not-in-the-log"
HOSTILE = 'g"}\n{"event":"forged"}\x1b[2J\u2028\0\\'


class Site:
    """Node 1 is the controller, and the nodes 2 and 3 are brokers."""

    def __init__(self, cluster):
        self.cluster = cluster.start().wait_brokers_known()
        self.broker = cluster.nodes[1]
        self.shell = kshell.Shell(self.broker.address)

    def ok(self, line, records=""):
        return self.shell.ok(*line.split(), input=records)

    def events(self, kind, name=None):
        text = "".join(node.log(0) for node in self.cluster.nodes)
        assert SECRET not in text
        lines = [json.loads(line) for line in text.splitlines()]
        assert all({"time", "level", "message"} <= set(line) for line in lines)
        return [e for e in lines if e.get("event") == kind and name in (None, e.get("object"))]

    def wait(self, kind, name):
        poll_until(lambda: self.events(kind, name), 30, self.cluster.logs)
        return self.events(kind, name)

    def timeline(self, *options):
        return self.shell.json("events", *options)["events"]

    def change(self, kind, name):
        """The values of the only such event."""
        (e,) = self.wait(kind, name)
        assert (e["principal"], e["address"]) == ("User:ANONYMOUS", "127.0.0.1")
        return e.get("old_value"), e.get("new_value")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    settings = {**small_topics(1, partitions=1), **AUTHORIZER, "logging.format": "json",
                "log.retention.check.interval.ms": 100, "console.listener": "off"}
    with Cluster(tmp_path_factory.mktemp("audit"), ["controller", "broker", "broker"],
                 settings) as cluster:
        yield Site(cluster)


def test_the_life_of_a_topic(site):
    site.ok("topic create t --replica-assignment 2 -c segment.ms=100000")
    assert site.change("topic_created", "t") == (
        None, "partitions=1, replicas=1, segment.ms=100000")
    site.ok("produce t", "a\nb\nc\n")
    site.ok("topic trim t --offset 1 --yes")
    assert site.change("topic_trimmed", "t") == ("0=0", "0=1")
    site.ok("topic alter t -c retention.ms=1 -c segment.ms=200000")
    assert site.change("config_changed", "t") == (
        "retention.ms unset, segment.ms=100000", "retention.ms=1, segment.ms=200000")
    assert site.wait("retention_deleted", "t")[0]["message"].endswith(
        "deletes offsets 1 to 2 (retention-ms): they are older than retention.ms=1")
    assert error(site.broker.port, "alter_partition_reassignments", 0, timeout_ms=30000, topics=[
        {"name": "t", "partitions": [{"partition_index": 9, "replicas": [3]},
                                     {"partition_index": 0, "replicas": [2, 3]}]}]) != "NONE"
    assert site.change("reassignment_began", "t") == ("0=2", "0=2:3")
    assert "broker 3 joined the ISR" in site.wait("isr_expanded", "t")[0]["message"]
    poll_until(lambda: site.shell.run("topic", "alter", "t", "--partitions", "2").returncode == 0,
               30, site.cluster.logs)
    assert site.change("topic_grown", "t") == ("partitions=1", "partitions=2")
    (found,) = ask(site.broker.port, "metadata", 12, topics=[{"name": "t"}])["topics"]
    assert error(site.broker.port, "delete_topics", 6, timeout_ms=20000,
                 topics=[{"name": None, "topic_id": found["topic_id"]}]) == "NONE"
    assert site.change("topic_deleted", "t") == ("partitions=2", None)
    partitions(site.broker.port, "named", creates=True)
    assert site.change("topic_created", "named") == (None, None)


def test_rights_and_secrets(site):
    site.ok(f"user create ann --password {SECRET}")
    assert "SCRAM-SHA" in site.wait("user_changed", "ann")[0]["new_value"]
    site.ok("quota set --user ann producer_byte_rate=1000")
    assert site.change("quota_changed", "users/ann") == (
        "producer_byte_rate unset", "producer_byte_rate=1000")
    site.ok("acl create --allow-principal ann --operation Read --topic pay")
    site.ok("acl delete --principal ann --yes")
    acl = "Allow Read for User:ann from *"
    assert site.change("acl_created", "literal/Topic/pay") == (None, acl)
    assert site.change("acl_deleted", "literal/Topic/pay") == (acl, None)
    site.ok("user delete ann --yes")
    assert site.wait("user_deleted", "ann")
    for value in SECRET, None:
        assert configure(site.broker.port, BROKER, 2, "plugin.token", value) == "NONE"
    assert [(e["old_value"], e["new_value"]) for e in site.events("config_changed", "2")] == [
        ("plugin.token unset", "plugin.token=[hidden]"),
        ("plugin.token=[hidden]", "plugin.token unset")]


def test_a_reset_is_an_event_but_a_consumer_s_commit_is_none(site):
    site.ok("topic create read --replica-assignment 2")
    site.ok("produce read", "a\nb\n")
    site.ok("group reset g --topic read --to latest --execute")
    assert site.change("offsets_changed", "g") == ("read-0 unset", "read-0=2")
    port = ask(site.broker.port, "find_coordinator", 1, key="g")["port"]
    with kwire.Conn(port) as conn:
        for offset in 5, 6, 1:
            conn.ask("offset_commit", 7, {
                "group_id": HOSTILE, "generation_id_or_member_epoch": -1, "topics": [
                    {"name": "read",
                     "partitions": [{"partition_index": 0, "committed_offset": offset}]}]})
    assert site.change("offsets_changed", HOSTILE) == ("read-0=6", "read-0=1")
    assert error(port, "delete_groups", 1, groups_names=["missing", HOSTILE]) != "NONE"
    assert [e["object"] for e in site.events("group_deleted")] == [HOSTILE]
    site.ok("group delete-offsets g read --yes")
    assert site.change("offsets_deleted", "g") == ("read-0=2", None)
    assert not site.events("forged")


def test_a_quota_has_its_names(site):
    site.ok("quota set --user CN=a/b --client-defaults producer_byte_rate=1000")
    (e,) = site.timeline("--search", "CN=a/b")
    assert "the quota of user CN=a/b with the default client:" in e["text"]


def test_what_programs_repeat_is_only_in_the_log(site):
    trimmed = ["a-x-repartition", "a-x-subscription-response-topic",
               "a-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", "a-topic"]
    site.ok("topic create --replica-assignment 2 " + " ".join(trimmed))
    for topic in trimmed:
        site.ok(f"produce {topic}", "a\n")
        site.ok(f"topic trim {topic} --offset 1 --yes")
        site.wait("topic_trimmed", topic)
    for value in "1000000", "1000000", "2000000", None, None:
        assert configure(site.broker.port, TOPIC, "a-topic", "retention.ms", value) == "NONE"
    for _ in range(2):
        assert error(site.broker.port, "create_acls", 1,
                     creations=[acl_entry(2, "a-other", "User:ann", 3, ALLOW)]) == "NONE"
    assert len(site.events("config_changed", "a-topic")) == 5
    assert len(site.events("acl_created", "literal/Topic/a-other")) == 2
    kinds = "topic_trimmed,config_changed,acl_created"
    assert [e["new"] for e in site.timeline("--kind", kinds, "--search", "a-")] == [
        "0=1", "retention.ms=1000000", "retention.ms=2000000", "retention.ms unset",
        "Allow Read for User:ann from *"]


def test_a_change_at_the_controller_listener(site):
    site.ok("topic create direct --replica-assignment 2 -c retention.ms=77777")
    port = site.cluster.nodes[0].controller_port
    assert configure(port, TOPIC, "direct", "retention.ms", "88888") == "NONE"
    assert site.change("config_changed", "direct") == ("retention.ms=77777", "retention.ms=88888")
    site.cluster.nodes[2].stop()
    assert reassign(site.broker.port, "direct", [2, 3]) == "NONE"
    assert reassign(site.broker.port, "direct", None) == "NONE"
    assert site.change("reassignment_cancelled", "direct") == ("0=2:3", None)
    site.cluster.nodes[2].start()  # which asks the controller at once
    (e,) = poll_until(lambda: site.timeline("--topic", "direct", "--kind", "config_changed"), 30,
                      site.cluster.logs)
    assert (e["broker"], e["principal"], e["new"]) == (1, "User:ANONYMOUS", "retention.ms=88888")


def test_another_broker_reports_the_loss_of_the_reporter(site):
    site.ok("topic create both --replica-assignment 2:3")
    site.broker.kill()
    poll_until(lambda: any("both-0" in e["message"] for e in site.events("leaders_changed")), 30,
               site.cluster.logs)
    assert len(site.wait("broker_failed", "2")) == 1
    site.broker.start()
    assert len(site.wait("broker_joined", "2")) == 1
