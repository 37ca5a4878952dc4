# SPDX-License-Identifier: Apache-2.0
"""A streams group says why its internal topics are not created, and goes on when they can be."""
import harness
import pytest
from cluster import KRAFT, OWN, Cluster, kraft_defaults
from harness import poll_until
from releases import REEVE
from streams_member import StreamsMember, settle

SETTINGS = {"group.streams.initial.rebalance.delay.ms": 0, "auto.create.topics.enable": "false",
            "group.streams.assignment.interval.ms": 0}
MISSING_INTERNAL_TOPICS = 3


@pytest.fixture(scope="module", params=[OWN, *harness.long(KRAFT)])
def node(request, tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("streams"), ["controller", "broker"],
                 {**kraft_defaults(1), **SETTINGS}, mode=request.param) as c:
        if request.param == KRAFT:
            c.format().start(c.controllers).start(c.brokers, REEVE)
        else:
            c.start()
        for name in "in", "taken.name":
            c.brokers[0].ask("create_topics", 4, timeout_ms=30000, topics=[
                {"name": name, "num_partitions": 2, "replication_factor": 1}])
        yield c.brokers[0]


def member_of(node, group, **changelog):
    return StreamsMember(node.ask, group, "a", [
        {"subtopology_id": "0", "source_topics": ["in"],
         "state_changelog_topics": [{"name": f"{group}-changelog", **changelog}]}])


def wait_obstacle(member, text):
    def obstacle():
        answer = member.send(member_epoch=0, **member.tasks, **member.joining)
        return {s["status_code"]: s["status_detail"] for s in answer["status"]}

    poll_until(lambda: text in obstacle().get(MISSING_INTERNAL_TOPICS, ""), 30, obstacle)


def settings(*pairs):
    return {"topic_configs": [{"key": key, "value": value} for key, value in pairs]}


@pytest.mark.parametrize(("group", "changelog", "text"), [
    ("many", {"replication_factor": 2}, "its replication factor is 2"),
    ("negative", {"replication_factor": -2}, "at least 1 replica"),
    ("unknown", settings(("retention.years", "1")), "retention.years"),
    ("invalid", settings(("retention.ms", "long")), "retention.ms"),
    ("twice", settings(("retention.ms", "1"), ("retention.ms", "2")), "twice")])
def test_the_status_says_why_a_topic_is_not_created(node, group, changelog, text):
    wait_obstacle(member_of(node, group, **changelog), text)


def test_the_group_goes_on_when_the_obstacle_has_gone(node):
    member = member_of(node, "collides", name="taken_name")
    wait_obstacle(member, "collides with another")
    node.ask("delete_topics", 4, timeout_ms=30000, topic_names=["taken.name"])
    settle([member], 2)
