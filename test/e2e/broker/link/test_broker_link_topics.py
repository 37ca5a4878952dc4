# SPDX-License-Identifier: Apache-2.0
"""Which topics get a mirror, where it starts, and which settings and replicas it has."""
import json
import re
import time

import administer
import kshell
import kwire
import pytest
from administer import acl_entry
from harness import free_port
from kclient import READ, TOPIC
from link_mock import MockSource, Partition
from linked import (
    ALTER,
    COPYING,
    CREATE,
    FAILOVER,
    ONE,
    PROMOTE,
    RESUME,
    STOPPED,
    THREE,
    Link,
    error_of,
    produce,
    put,
)
from logins import ALLOW, AUTHORIZER
from metrics_port import get
from tiered import EARLIEST

START_END, FOR_EVER = -1, str(2**63 - 1)


def settings(site, topic):
    return administer.settings(site.live()[0].port, TOPIC, topic)


def wait_settings(link, topic, wanted):
    link.wait(lambda: settings(link.target, topic).items() >= wanted.items(), f"{topic}: {wanted}")


def fix(link, values):
    link.ask(ALTER, settings=[{"name": k, "value": v} for k, v in values.items()])


def change(site, topic, values, request="incremental_alter_configs"):
    return site.live()[0].ask(request, 1, resources=[{
        "resource_type": TOPIC, "resource_name": topic,
        "configs": [{"name": k, "value": v} for k, v in values.items()]}])["responses"][0]


def topics_of(site):
    return {t for t, _ in site.nodes[0].partitions() if not t.startswith("__")}


def findings(site):
    shown = json.loads(kshell.Shell(site.addresses).run("status", "--json").stdout)
    return {f["kind"]: f["severity"] for f in shown["findings"]}


# ---- settings

def test_a_change_that_the_link_would_undo_is_refused(source, target, link, name):
    source.topic(name, {"retention.ms": 111111111})
    link.wait_state(name, COPYING)
    for response in (change(target, name, {"retention.ms": "-1"}),
                     change(target, name, {"flush.ms": "5"}, "alter_configs")):
        assert error_of(response) == "POLICY_VIOLATION"
        assert re.search("retention.ms.*link alter --set", response["error_message"])
    assert not change(target, name, {"retention.ms": "111111111", "flush.ms": "5"})["error_code"]
    (grown,) = target.live()[0].ask("create_partitions", 1, timeout_ms=30000,
                                    topics=[{"name": name, "count": 2}])["results"]
    assert "add the partitions at its source" in grown["error_message"]
    link.end(FAILOVER)
    assert not change(target, name, {"retention.ms": "-1"})["error_code"]


def test_no_setting_that_deletes_follows_a_retention_of_its_own(source, target, link, name):
    fix(link, {"retention.ms": "-1"})
    log = source.topic(name, {"retention.bytes": 1000000})
    link.wait_state(name, COPYING)
    log.configure({"retention.bytes": 0, "cleanup.policy": "compact", "segment.ms": 7777777})
    wait_settings(link, name, {"segment.ms": "7777777", "retention.ms": "-1",
                               "retention.bytes": "-1", "cleanup.policy": "delete"})


def test_a_paused_link_becomes_an_archive(source, target, link, name):
    source.topic(name, {"retention.bytes": 1000000, "cleanup.policy": "compact"})
    link.wait_state(name, COPYING)
    link.pause()
    link.ask(ALTER, is_archive=1)
    kept = {"retention.ms": "-1", "retention.bytes": "-1", "cleanup.policy": ""}
    wait_settings(link, name, kept)
    link.ask(RESUME)
    link.wait_round(name)
    assert settings(target, name).items() >= kept.items()
    link.ask(ALTER, is_archive=0)
    wait_settings(link, name, {"retention.bytes": "1000000", "cleanup.policy": "compact"})


@pytest.mark.long
def test_a_reversed_topic_keeps_its_settings(source, target, link, name):
    fix(link, {"retention.ms": "3600000", "segment.ms": "7777777"})
    source.topic(name, {"retention.ms": -1})
    link.wait_state(name, COPYING)
    before = settings(source, name)
    link.end(FAILOVER)
    back = Link(source, name).reverse(target)
    back.wait_state(name, COPYING)
    back.wait_round(name)
    assert settings(source, name) == before
    assert not change(source, name, {"retention.ms": "999999999"})["error_code"]
    assert f"of the source applies to topic {name}" in kshell.Shell(source.addresses).ok(
        "link", "status", name)
    back.remove()


@pytest.mark.parametrize("shown", [None, {"cleanup.policy": "compact", "segment.ms": "-1",
                                          "delete.retention.ms": "-1", "retention.ms": "-1"}],
                         ids=["no DescribeConfigs", "Redpanda"])
def test_the_settings_of_other_products(target, name, shown):
    with MockSource() as mock:
        mock.lacks = set() if shown else {"describe_configs"}
        mock.topics[name] = Partition(settings=shown)
        link = Link(target, name)
        made = link.ask(CREATE, topics=name, groups="", **link.fields_for(mock))
        assert ("shows no settings" in str(made["warnings"])) == (not shown)
        link.wait_state(name, COPYING)
        wait_settings(link, name, {"retention.ms": "-1", **(
            {"delete.retention.ms": FOR_EVER, "segment.ms": FOR_EVER} if shown else {})})
        assert not link.describe()["troubles"]
        link.remove()


@pytest.mark.long
def test_the_sources_replicas_are_taken_where_they_fit(sites, target, name):
    a, b = sites(THREE, THREE, properties={"default.replication.factor": 1})
    a.topic(name, {"min.insync.replicas": 2})
    b.wait(lambda: all(len(n.known_brokers()) == 3 for n in b.live()), "three brokers")
    for site, replicas, least in (b, 3, "2"), (target, 1, "1"):
        link = Link(site, name)
        warnings = link.ask(CREATE, topics=name, **link.fields_for(a))["warnings"]
        link.wait_copied(name)
        assert len(site.nodes[0].partitions()[name, 0]["replica_nodes"]) == replicas
        assert settings(site, name)["min.insync.replicas"] == least
        for said in warnings, link.ask(PROMOTE)["warnings"]:
            assert ("3 replicas at the source have only 1" in str(said)) == (replicas == 1)
        link.remove()


# ---- names

def test_a_prefix_and_an_exclusion(source, target, name):
    for topic in name, f"{name}.not":
        source.topic(topic, {"segment.ms": 7777777})
    link = Link(target, name).create(source, f"{name}.*", prefix="east.", excluded_topics=".*not")
    mirror, shell = f"east.{name}", kshell.Shell(target.addresses)
    link.wait_state(mirror, COPYING)
    source.log(name).configure({"segment.ms": 8888888})
    wait_settings(link, mirror, {"segment.ms": "8888888"})
    assert {t for t in topics_of(target) if name in t} == {mirror}
    assert shell.json("link", "status", name).items() >= {
        "prefix": "east.", "excluded_topics": ".*not", "start": "earliest",
        "archive": False}.items()
    assert re.search(r"(?m)^  except +\.\*not$", shell.ok("link", "status", name))

    narrowed = link.ask(ALTER, topics="other")
    assert narrowed["topics"] == [mirror] and "its mirror goes on" in str(narrowed["warnings"])
    link.ask(ALTER, excluded_topics=name)
    assert "excludes" in link.wait_state(mirror, STOPPED)["why"]
    link.ask(ALTER, excluded_topics="")
    link.wait_state(mirror, COPYING)
    link.remove()


def test_a_name_that_is_too_long_for_the_prefix_is_missed(source, target, name):
    source.topic(name.ljust(249, "x"))
    link = Link(target, name).create(source, f"{name}.*", prefix="east.")
    link.wait(lambda: "too long for the prefix" in str(link.describe()["troubles"]), "a trouble")
    assert "too long for the prefix" in link.refusal(PROMOTE)
    link.remove()


@pytest.mark.parametrize("east, west", [("", ""), ("east.", "west.")], ids=["plain", "prefixes"])
def test_one_pattern_in_both_directions(sites, east, west):
    a, b = sites(ONE, ONE)
    links = [Link(b, "l").create(a, ".*", prefix=east), Link(a, "l").create(b, ".*", prefix=west)]
    for i in range(3):  # each takes a round
        for site, link, topic, prefix in zip((a, b), links, "ab", (east, west)):
            site.topic(f"{topic}{i}")
            link.wait_state(f"{prefix}{topic}{i}", COPYING)
        if i == 1:
            a.delete("a0")
            links[0].wait_state(f"{east}a0", STOPPED)
    assert topics_of(a) == {"a1", "a2", f"{west}b0", f"{west}b1", f"{west}b2"}
    assert topics_of(b) == {"b0", "b1", "b2", f"{east}a0", f"{east}a1", f"{east}a2"}
    assert not any(link.describe()["troubles"] for link in links)


# ---- topics that go

@pytest.mark.long
def test_a_promoted_topic_that_is_deleted_does_not_return(source, target, link, name):
    named, remade = f"{name}-named", f"{name}-remade"
    for topic in name, named, remade:
        source.topic(topic)
        link.wait_state(topic, COPYING)
    link.end(FAILOVER, name, named, remade)
    for topic in name, named, remade:
        target.delete(topic)
    # The mirror of a deleted topic is made anew only after 5 s, which is the time to be outlasted.
    source.topic(f"{name}-open")
    link.wait_state(f"{name}-open", COPYING)
    old = target.client.topic_id(f"{name}-open")
    target.delete(f"{name}-open")
    link.wait(lambda: link.mirror(f"{name}-open") and
              target.client.topic_id(f"{name}-open") != old, "another mirror")
    assert not {name, named, remade} & topics_of(target) and not link.describe()["troubles"]
    link.ask(RESUME, named)
    source.delete(remade)
    source.topic(remade)
    for topic in named, remade:
        link.wait_state(topic, COPYING)
    assert name not in topics_of(target)


def test_a_source_without_ids_lists_its_topics_late(target, name):
    with MockSource() as mock:
        log = mock.topics[name] = Partition({0: kwire.batch([b"v"], epoch=7)}, end=1)
        log.records[1] = log.records[0]
        link = Link(target, name).create(mock, name, groups="")
        link.wait_end(name, 1)
        del mock.topics[name]
        link.wait_state(name, STOPPED)
        mock.topics[name] = log
        link.wait_state(name, COPYING)
        link.remove()


def test_a_deletion_is_routine_but_a_lost_right_is_not(sites):
    listener = f"http://127.0.0.1:{free_port()}"
    (source,) = sites(ONE, properties={
        **AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"})
    (target,) = sites(ONE, properties={"metrics.listener": listener})
    link = Link(target, "l").create(source, ".*")
    for topic in "deleted", "hidden":
        source.topic(topic).fill(1)
        link.wait_copied(topic)
    source.delete("deleted")
    link.wait_state("deleted", STOPPED)
    assert findings(target).items() >= {"mirror_orphaned": "notice"}.items()
    assert "degraded" not in findings(target).values()
    page = get(listener, "/metrics")[1]
    assert re.search(r"(?m)^reeve_broker_link_orphaned_mirrors\S+ 1(\.0)?$", page)
    assert re.search(r"(?m)^reeve_broker_link_troubles\S+ 0(\.0)?$", page)
    source.client.ask("create_acls", 1,
                      creations=[acl_entry(TOPIC, "hidden", "User:other", READ, ALLOW)])
    link.wait_state("hidden", STOPPED)
    assert findings(target)["mirror_stopped"] == "degraded"


# ---- starts

def write_at(site, topic, *times):
    for ms in times:
        assert not produce(site, topic, kwire.batch([b"v"], time=ms))["error_code"]


def wait_start(link, topic, start, end):
    link.wait_end(topic, end)
    link.wait(lambda: link.target.log(topic).offset(EARLIEST) == start, f"{topic} at {start}")
    assert link.mirror(topic)["partitions"][0]["skipped"] == 0


def test_a_start_at_a_time(source, target, name):
    now = int(time.time() * 1000)
    for topic, ages in (name, [9000, 8000, 2000]), (f"{name}-old", [9000]):
        source.topic(topic)
        write_at(source, topic, *(now - ms for ms in ages))
    link = Link(target, name).create(source, f"{name}.*", has_start=True, start=now - 5000)
    wait_start(link, name, 2, 3)
    link.wait_state(f"{name}-old", COPYING)
    put(source, f"{name}-old", b"k", b"v")
    wait_start(link, f"{name}-old", 1, 2)
    link.remove()


def test_a_start_at_the_end_is_that_of_the_command(source, target, link, name):
    """This cluster refuses one topic for a while, because its name collides with another."""
    old = int(time.time() * 1000) - 9000
    link.pause()
    target.topic(f"{name}_late")
    for topic in name, f"{name}.late":
        source.topic(topic)
        write_at(source, topic, old, old)
    link.ask(ALTER, has_start=True, start=START_END)
    write_at(source, name, int(time.time() * 1000) + 1)
    link.ask(RESUME)
    wait_start(link, name, 2, 3)
    source.topic(f"{name}-new")
    write_at(source, f"{name}-new", old)
    wait_start(link, f"{name}-new", 0, 1)
    assert link.describe()["start"] == START_END
    target.delete(f"{name}_late")
    link.wait(lambda: "start" not in link.describe(), "the start is forgotten")
    put(source, f"{name}.late", b"k", b"v")
    wait_start(link, f"{name}.late", 2, 3)
