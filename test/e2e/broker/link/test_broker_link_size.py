# SPDX-License-Identifier: Apache-2.0
"""Links with more topics, groups and ACLs than one round takes."""
import kclient
import pytest
from administer import acl_entry
from kclient import READ, TOPIC
from linked import COPYING, DELETE, ENDED, FAILOVER, ONE, Link
from logins import ALLOW, AUTHORIZER

pytestmark = pytest.mark.long
DENY, OF_GROUP = 2, 3


def troubles(link):
    return " ".join(link.describe()["troubles"])


def create(site, names):
    site.client.ask("create_topics", 4, timeout_ms=60000, topics=[
        {"name": t, "num_partitions": 1, "replication_factor": 1} for t in names])


def wait_all(link, topics, state):
    def count():
        return [m["state"] for m in link.describe()["mirrors"].values()].count(state)
    while (before := count()) < len(topics):
        link.target.wait(lambda n=before: count() > n, f"more than {before} have the state {state}")


def test_topics_take_turns_and_refused_ones_hold_up_no_other(sites):
    """This cluster refuses the first names, because they collide with those of its own topics."""
    source, target = sites(ONE, ONE, properties={"link.sync.interval.ms": 500})
    topics = [f"t{i:04}" for i in range(1100)]
    create(source, [f"a.{i}" for i in range(200)] + topics)
    create(target, [f"a_{i}" for i in range(200)])
    link = Link(target, "many").create(source, ".*")
    wait_all(link, topics, COPYING)
    assert "does not create a." in troubles(link)
    for topic in topics[::99]:
        source.client.configure(TOPIC, topic, "retention.ms", "-1")
        source.client.commit(topic, topic, 0)
    for topic in topics[::99]:
        link.wait_offset(topic, topic, 0)
        link.wait(lambda t=topic: target.client.settings(TOPIC, t, "retention.ms") == {"-1"}, topic)
    link.ask(FAILOVER, *reversed(topics))
    wait_all(link, topics, ENDED)
    wait_all(Link(source, "many").reverse(target), topics, COPYING)


def test_a_trouble_is_shown_while_other_mirrors_have_their_turn(sites):
    source, target = sites(ONE, ONE, properties={
        **AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true",
        "link.sync.interval.ms": 500})
    topics = [f"t{i:04}" for i in range(1250)]  # each has no turn in one round of five
    create(source, topics)
    link = Link(target, "many").create(source, ".*")
    wait_all(link, topics, COPYING)
    source.client.ask("create_acls", 1, creations=[
        acl_entry(TOPIC, "t0007", "User:ANONYMOUS", READ, ALLOW)])
    words = "DescribeConfigs of the topic t0007"
    link.wait(lambda: words in troubles(link), "the missing right")
    for group in topics[:12]:  # each takes a round
        source.client.commit(group, "t0000", 0)
        link.wait_offset(group, "t0000", 0)
        assert words in troubles(link)
    source.client.ask("delete_acls", 1, filters=[kclient.ALL_ACLS])
    link.wait(lambda: not troubles(link), "no trouble")


def test_too_many_acls_are_named_and_those_that_deny_come_first(sites):
    def copied():
        found = target.client.ask("describe_acls", 1, **kclient.ALL_ACLS)["resources"]
        return [acl["permission_type"] for r in found for acl in r["acls"]]

    source, target = sites(ONE, ONE, properties=AUTHORIZER)
    source.topic("t")
    for i in range(30):
        source.client.ask("create_acls", 1, creations=[
            acl_entry(OF_GROUP, f"g{i}", f"User:{'u' * 400}{k}", READ,
                      ALLOW if k else DENY) for k in range(100)])
    link = Link(target, "east").create(source, "t", copies_acls=1)
    link.wait(lambda: "more ACLs than a link can" in troubles(link), "the limit")
    link.wait(lambda: len(copied()) > 1300, "the others")
    assert copied().count(DENY) == 30
    link.end(FAILOVER)
    link.ask(DELETE)
