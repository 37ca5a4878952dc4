# SPDX-License-Identifier: Apache-2.0
"""The offsets of groups: whose they are, when they are safe to copy, and what a switch loses."""
import struct
import time

import kclient
import kshell
import kwire
import link_mock
import linked
import pytest
import releases
from cluster import KRAFT, ZOOKEEPER
from coordinators import coordinator
from harness import free_port
from link_load import Cable
from link_mock import MockSource, Partition
from linked import (
    ALTER,
    COPYING,
    CREATE,
    DRY_RUN,
    FAILOVER,
    ONE,
    PROMOTE,
    RESTORE,
    THREE,
    Link,
    Site,
)
from logins import ALLOW, AUTHORIZER, PLAIN
from nodes import KAFKA
from streams_member import StreamsMember, counting

LOSS_GROUP = 4
ACL_TOPIC, ACL_GROUP, ALL, DESCRIBE, PREFIXED = 2, 3, 2, 8, 4


def lost_groups(link, action, *only):
    """The text for each group that a dry run names."""
    losses = link.send(action + DRY_RUN, *only).get("losses") or []
    return {loss["name"]: loss["text"] for loss in losses if loss["kind"] == LOSS_GROUP}


def pass_rounds(link, topic, witness):
    """Returns when the link has had a whole round for all groups."""
    for offset in 1, 0, 1:
        link.source.client.commit(witness, topic, offset)
        link.wait_offset(witness, topic, offset)


def wait_trouble(link, words):
    link.wait(lambda: any(words in text for text in link.describe()["troubles"]), words)


def copy_directly(site, group, topic, offset, generation=-1):
    """Commits as a link that has read the offsets before somebody changed them."""
    with kwire.Conn(site.client.coordinator(group)(), "reeve-link") as conn:
        return kclient.errors(conn.ask("offset_commit", 7, {
            "group_id": group, "generation_id_or_member_epoch": generation,
            "topics": kclient.offsets(topic, offset)}))


# ---- whose offset it is


def test_offsets_committed_here_stay_until_they_are_deleted(source, target, link, name):
    source.topic(name).fill(9)
    reset, in_txn, copy = groups = [f"{name}-{kind}" for kind in ("reset", "txn", "copy")]
    for group in groups:
        source.client.commit(group, name, 6)
        link.wait_offset(group, name, 6)
    target.client.commit(reset, name, 1)
    me = target.client.producer(name)
    target.client.commit(in_txn, name, 7, me)
    target.client.end_transaction(me)
    link.wait_offset(in_txn, name, 7)
    for offset in 8, 2:
        target.nodes[0].kill()
        for group in groups:
            source.client.commit(group, name, offset)
        target.revive()
        link.wait_offset(copy, name, offset)
        pass_rounds(link, name, name)
        assert [target.client.committed(g, name) for g in (reset, in_txn)] == [1, 7]

    kshell.Shell(target.addresses).ok("group", "delete-offsets", reset, name, "--yes")
    link.wait_offset(reset, name, 2)


def test_the_coordinator_refuses_a_late_copy(source, target, link, name):
    source.topic(name).fill(9)
    link.wait_copied(name)
    assert copy_directly(target, name, name, 6) == set()
    assert copy_directly(target, name, name, 5, generation=-2) == {"DUPLICATE_RESOURCE"}
    target.client.commit(name, name, 1)
    assert copy_directly(target, name, name, 7) == {"ILLEGAL_GENERATION"}
    link.end(FAILOVER)
    assert copy_directly(target, name + "-other", name, 7) == {"INVALID_TOPIC"}
    assert target.client.committed(name, name) == 1


def test_a_group_with_members_gets_the_topics_that_it_does_not_read(source, target, link, name):
    read, later = name + "-read", name + "-later"
    for topic in read, later:
        source.topic(topic).fill(9)
    source.client.commit(name, read, 2)
    link.wait_offset(name, read, 2)
    target.client.join("consumer", name, read)
    for offset in 4, 7:
        for topic in read, later:
            source.client.commit(name, topic, offset)
        link.wait_offset(name, later, offset)
    assert target.client.committed(name, read) == 2
    assert "has members" in lost_groups(link, FAILOVER, read)[name]
    assert lost_groups(link, FAILOVER, later) == {}
    target.client.heartbeat("consumer", name, -1)
    link.wait_offset(name, read, 7)


def test_a_streams_group_follows_while_it_has_no_members_here(source, target, link, name):
    def member_at(site):
        ask = coordinator(site, name).ask
        return StreamsMember(ask, name, "m", counting(f"of-{name}", [name])).beat()

    def commit(offset):
        got = there.ask("offset_commit", 9, group_id=name, topics=kclient.offsets(name, offset),
                        member_id="m", generation_id_or_member_epoch=there.beat().epoch)
        assert not kclient.errors(got)

    for topic in name, name + "-witness":
        source.topic(topic).fill(9)
    there = member_at(source)
    commit(2)
    link.wait_offset(name, name, 2)
    here = member_at(target)
    commit(7)
    pass_rounds(link, name + "-witness", name + "-witness")
    assert target.client.committed(name, name) == 2
    assert "has members" in lost_groups(link, FAILOVER, name)[name]
    here.leave()
    link.wait_offset(name, name, 7)


def test_the_sources_offsets_count_again_after_a_drill(source, target, link, name):
    source.topic(name).fill(9)
    beyond, within = groups = name + "-beyond", name + "-within"
    for group in groups:
        source.client.commit(group, name, 3)
        link.wait_offset(group, name, 3)
    target.client.commit(within, name, 8)
    link.end(FAILOVER)
    target.log(name).fill(2)
    target.client.commit(beyond, name, 11)
    assert lost_groups(link, RESTORE) == {
        beyond: f"the group {beyond} moves back to the cut, in {name}-0 from 11 to 9"}
    assert target.client.committed(beyond, name) == 11
    link.accept(RESTORE)
    for group in groups:
        link.wait_offset(group, name, 3)


def share_start(site, group, topic):
    got = site.client.ask(
        "describe_share_group_offsets", 0, site.client.coordinator(group),
        groups=[{"group_id": group, "topics": [{"topic_name": topic, "partitions": [0]}]}])
    return got["groups"][0]["topics"][0]["partitions"][0]["start_offset"]


def set_share_start(site, group, topic, offset):
    site.client.ask_group("alter_share_group_offsets", 0, group, topics=[
        {"topic_name": topic, "partitions": [{"partition_index": 0, "start_offset": offset}]}])


def test_share_groups_follow_until_they_are_used_here(source, target, link, name):
    def move(offset, *following):
        for group in groups:
            set_share_start(source, group, name, offset)
        link.wait(lambda: all(share_start(target, g, name) == offset for g in following), offset)

    source.topic(name).fill(9)
    copy, reset, used = groups = [f"{name}-{kind}" for kind in ("copy", "reset", "used")]
    move(2, *groups)
    move(4, *groups)
    set_share_start(target, reset, name, 1)
    target.client.join("share", used, name)
    target.client.heartbeat("share", used, -1)
    target.nodes[0].restart(kill=True)
    move(7, copy)
    assert set(lost_groups(link, FAILOVER)) == {reset, used}
    assert [share_start(target, group, name) for group in (reset, used)] == [1, 4]
    target.client.ask_group("delete_share_group_offsets", 0, used, topics=[{"topic_name": name}])
    move(8, copy, used)
    move(9, copy, used)


# ---- what a switch would lose


def test_promote_names_a_group_that_is_behind(source, target, link, name):
    source.topic(name).fill(9)
    link.wait_copied(name)
    link.ask(ALTER, excluded_groups=name + "-excluded")
    for kind, offset in {"behind": 2, "level": 5, "ahead": 8}.items():
        target.client.commit(f"{name}-{kind}", name, offset)
    for kind in "behind", "level", "ahead", "excluded":
        source.client.commit(f"{name}-{kind}", name, 5)
    response = link.send(PROMOTE)
    assert response["error_code"]
    assert [loss["name"] for loss in response["losses"]] == [name + "-behind"]
    assert target.client.committed(name + "-excluded", name) == -1
    done = link.ask(PROMOTE, accepted=response["digest"])
    assert done["warnings"] == [
        f"the group {name}-ahead keeps offsets that are ahead of the source's"]


@pytest.mark.parametrize("groups, words", [
    ("app-1", "to Describe it"), ("app-.*", "to Describe groups"), (".*", "to Describe groups")],
    ids=["name", "prefix", "all"])
def test_a_user_who_may_not_describe_groups_is_noticed(sites, tmp_path, name, groups, words):
    def allow(kind, resource, operation, *pattern):
        source.client.ask("create_acls", 1, creations=[
            kclient.acl_entry(kind, resource, "User:link", operation, ALLOW, *pattern)])

    (target,) = sites(ONE, properties={"password.encoder.secret": "secret"})
    at = f"127.0.0.1:{free_port()}"
    with Site(tmp_path / "source", properties={
            **AUTHORIZER, "sasl.enabled.mechanisms": "PLAIN",
            "sasl.jaas.config": PLAIN + 'user_link="secret";',
            "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT"}) as source:
        source.nodes[0].properties["listeners"] += f",LOGIN://{at}"
        linked.start(source)
        source.topic(name).fill(9)
        source.client.commit("app-1", name, 4)
        allow(ACL_TOPIC, "*", ALL)
        link = Link(target, name, source)
        link.ask(CREATE, topics=name, groups=groups, **{"from": at}, client=(
            f"bootstrap.servers={at}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            "sasl.username=link\nsasl.password=secret\n"))
        wait_trouble(link, words)
        (text,) = lost_groups(link, FAILOVER).values()
        assert words in text

        allow(ACL_GROUP, "app-", DESCRIBE, PREFIXED)
        link.wait_offset("app-1", name, 4)
        link.wait(lambda: not link.describe()["troubles"], "no trouble is left")
        response = link.ask(FAILOVER + DRY_RUN)
        assert not response.get("losses")
        assert len(response["warnings"]) == (groups == ".*")


# ---- output that the mirrors lack


class OldSource(MockSource):
    """Like Kafka 2.8, it takes one group in each OffsetFetch. All groups read the topic `read`."""

    def __init__(self, read):
        super().__init__()
        self.read, self.offsets, self.fetches = read, {}, 0

    def add(self, topic, count, copyable):
        log = self.topics.setdefault(topic, Partition())
        log.records = {i: struct.pack(">q", i) + kwire.batch([b"x"])[8:] for i in range(copyable)}
        log.end = count

    def on_list_groups(self, _):
        return {"groups": [{"group_id": group} for group in self.offsets]}

    def on_offset_fetch(self, request):
        self.fetches += 1
        return {"topics": kclient.offsets(self.read, self.offsets[request["group_id"]])}


@pytest.fixture
def old_source(monkeypatch, name):
    monkeypatch.setitem(link_mock.VERSIONS, "offset_fetch", (0, 7))
    with OldSource(name + "-in") as made:
        yield made


def test_offsets_wait_for_the_output_of_their_group(old_source, target, name):
    def pass_two_rounds():
        goal = old_source.fetches + 3 * len(old_source.offsets)
        link.wait(lambda: old_source.fetches >= goal, "rounds")

    read, written, other = old_source.read, name + "-out", name + "-other"
    old_source.add(read, 9, 9)
    old_source.add(written, 1, 1)
    old_source.offsets = {name: 1, other: 2}
    link = Link(target, name).create(old_source, name + ".*")
    link.wait_offset(other, read, 2)

    old_source.add(written, 4, 1)
    old_source.offsets = {name: 4, other: 2}
    wait_trouble(link, f"wait for the mirror {written}-0")
    assert target.client.committed(name, read) == 1
    assert link.describe()["offsets_lag_ms"] > 1000
    assert list(lost_groups(link, FAILOVER)) == [name]

    # The mirror never catches up, but it reaches what belongs to an earlier round.
    old_source.add(written, 9, 1)
    old_source.offsets = {name: 9, other: 2}
    pass_two_rounds()
    old_source.add(written, 9, 4)
    link.wait_offset(name, read, 4)
    pass_two_rounds()
    assert target.client.committed(name, read) == 4

    del old_source.topics[written]  # its mirror stops
    link.wait_offset(name, read, 9)
    link.remove()


# ---- other programs


@pytest.mark.long
def test_offsets_of_an_earlier_release_go_on_following(sites):
    source, target = sites(ONE, THREE, start=False)
    source.start()
    target.start(program=releases.V0_3)
    source.topic("t").fill(99)
    link = Link(target, "east").create(source, "t")
    groups = [f"g{i}" for i in range(8)]

    def move(offset):
        for group in groups:
            source.client.commit(group, "t", offset)
        for group in groups:
            link.wait_offset(group, "t", offset)

    for group in "idle", "moved":
        source.client.commit(group, "t", 50)
        link.wait_offset(group, "t", 50)
    pass_rounds(link, "t", "witness")
    target.client.commit("moved", "t", 60)
    for offset, node in enumerate(target.nodes):
        node.stop()
        node.start(releases.REEVE)
        target.settle()
        move(20 + offset)
        pass_rounds(link, "t", "witness")
        move(10 + offset)
    target.stop()
    source.client.commit("idle", "t", 5)
    target.start()
    link.wait_offset("idle", "t", 5)
    assert target.client.committed("moved", "t") == 60


@pytest.mark.long
def test_kafka_reads_offsets_that_have_an_origin(tmp_path, make_server, source, name):
    with Site(tmp_path / "target", ["broker"], mode=ZOOKEEPER,
              service=make_server({"tickTime": 2000})) as target:
        target.start()
        source.topic(name).fill(9)
        source.client.commit(name, name, 4)
        link = Link(target, name).create(source, name, groups=name)
        link.wait_offset(name, name, 4)
        target.client.commit("own", name, 7)
        link.remove()
        target.stop()
        files = ",".join(map(str, target.nodes[0].folders("__consumer_offsets-*/*.log")))
        shown = target.tools.check("kafka-dump-log.sh", "--offsets-decoder", "--files", files)
        assert all(f'"offset":{at},"leaderEpoch":-1' in shown for at in (4, 7)), shown
        target.start(program=KAFKA)
        assert [target.client.committed(group, name) for group in (name, "own")] == [4, 7]


@pytest.mark.long
def test_both_types_of_groups_follow_from_kafka(tmp_path, target, name):
    with Site(tmp_path / "kafka", mode=KRAFT) as source:
        source.format().start()
        source.topic(name).fill(9)
        link = Link(target, name).create(source, name)
        for offset in 3, 8, 1:
            set_share_start(source, name + "-share", name, offset)
            pass_rounds(link, name, name)
            assert share_start(target, name + "-share", name) == offset
        assert not link.describe()["troubles"]
        assert link.end(PROMOTE) == {name: [9]}
        link.remove()


def commit_all(site, groups, topic, offset):
    """The site has one broker."""
    site.client.commit(groups[0], topic, offset)
    with kwire.Conn(site.brokers[0].port) as conn:
        for group in groups:
            while kclient.errors(conn.ask("offset_commit", 7, {
                    "group_id": group, "topics": kclient.offsets(topic, offset)})):
                site.client.commit(group, topic, offset)


def offsets_of(site, groups, topic):
    got = site.client.ask("offset_fetch", 8, groups=[
        {"group_id": group, "topics": [{"name": topic, "partition_indexes": [0]}]}
        for group in groups])
    return {group["topics"][0]["partitions"][0]["committed_offset"] for group in got["groups"]}


@pytest.mark.long
@pytest.mark.parametrize("release", [None, "2.8.2"], ids=["reeve", "kafka 2.8"])
def test_offsets_of_4000_groups_follow_from_far_away(tmp_path, make_server, release):
    """The interval is the default of 5 s, and a round trip takes 100 ms."""
    more = {"roles": ["broker"], "mode": ZOOKEEPER,
            "service": make_server({"tickTime": 2000})} if release else {}
    groups = [f"group-{i}" for i in range(4000)]
    with (Site(tmp_path / "source", **more) as source,
          Site(tmp_path / "target", properties={"link.sync.interval.ms": 5000}) as target):
        cable = Cable(source)
        source.nodes[0].release = release or source.release
        source.start(program=KAFKA if release else None)
        target.start()
        for ends in (0, 1), (1, 0):
            cable.relay.set(*ends, "open", 0.05)
        source.topic("t").fill(9)
        source.topic("single").fill(9)
        link = Link(target, "far").create(cable, "t|single")
        link.wait_state("t", COPYING)
        lags = []
        for offset in 1, 2, 3, 4:
            commit_all(source, groups, "t", offset)
            began = time.monotonic()
            link.wait_offset(groups[-1], "t", offset)
            link.wait(lambda at=offset: offsets_of(target, groups, "t") == {at}, "all follow")
            lags.append(time.monotonic() - began)
        shown, until = [], time.monotonic() + 12
        link.wait(lambda: shown.append(link.describe()["offsets_lag_ms"]) or
                  time.monotonic() > until, "two rounds")
        source.client.commit(groups[0], "single", 7)
        began = time.monotonic()
        link.end(PROMOTE, "single")
        promotion_s = time.monotonic() - began
        print(f"lags {lags} s, shown {min(shown)} to {max(shown)} ms, promotion {promotion_s} s")
        assert target.client.committed(groups[0], "single") == 7
        assert max(lags[1:]) < 10 and 0 < min(shown) and max(shown) < 10000 and promotion_s < 10
