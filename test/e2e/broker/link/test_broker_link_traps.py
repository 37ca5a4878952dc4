# SPDX-License-Identifier: Apache-2.0
"""The known traps of a link that keeps offsets. Each test is named after one."""
import struct
import time

import administer
import kclient
import kwire
import pytest
import timeouts
from brokers import kcat
from kclient import TOPIC
from link_load import Load
from linked import (
    ALTER,
    COPYING,
    ENDED,
    FAILOVER,
    ONE,
    PROMOTE,
    RESUME,
    SETTINGS,
    STOPPED,
    THREE,
    Link,
    batches_of,
    produce,
    put,
    set_aside,
)
from logins import AUTHORIZER
from tiered import EARLIEST, LATEST, Log, TieredCluster

ACL_GROUP = 3
APART = ("controller", "broker", "broker")
COMPACTED = {"cleanup.policy": "compact", "internal.segment.bytes": 100,
             "min.cleanable.dirty.ratio": 0}


def test_the_sources_leader_epoch_is_above_the_targets(sites, target, name):
    (source,) = sites(APART)
    log = source.topic(name)
    for node in source.brokers[::-1]:
        log.lead(node)
    epoch = source.brokers[0].partitions()[name, 0]["leader_epoch"]
    log.fill(2)
    source.client.ask_group("offset_commit", 7, name, topics=[{"name": name, "partitions": [
        {"committed_offset": 1, "committed_leader_epoch": epoch, "committed_metadata": "mine"}]}])
    link = Link(target, name).create(source, name)
    link.wait_copied(name)
    link.wait_offset(name, name, 1)

    own = target.nodes[0].partitions()[name, 0]["leader_epoch"]
    (offset,) = target.client.ask_group("offset_fetch", 7, name)["topics"][0]["partitions"]
    assert (offset["committed_leader_epoch"], offset["metadata"]) == (-1, "mine")
    assert struct.unpack_from(">i", target.log(name).first_records(0)["records"], 12)[0] == own
    assert own < epoch
    link.remove()


def test_leaders_change_at_the_target(source, sites, name):
    (target,) = sites(THREE)
    log = source.topic(name)
    link = Link(target, name).create(source, name, groups=name)
    link.wait_state(name, COPYING)
    with Load([log]) as load:
        for node in [*target.nodes, target.nodes[0]]:
            target.log(name).lead(node)
            load.goes_on()
    link.wait_copied(name)
    target.check_replicas()


@pytest.mark.long
@pytest.mark.parametrize("written", [1, 3, 6], ids=["shorter", "as long", "longer"])
def test_unclean_election_at_the_source(sites, written):
    source, target = sites(APART, ONE)
    first, second = source.brokers
    log = source.topic("t", {"unclean.leader.election.enable": "true"}).fill(2)
    link = Link(target, "east").create(source, "t")
    second.stop()
    log.fill(3)
    copied = link.wait_copied("t")
    link.pause()
    first.kill()
    second.start()
    for _ in range(written):
        log.ask("produce", 9, acks=-1, timeout_ms=10000, topic_data=[{
            "name": "t", "partition_data": [{"records": kwire.batch([b"another history"])}]}])
    link.ask(RESUME)
    assert "the source was truncated" in link.wait_state("t", STOPPED)["why"]
    assert batches_of(target, "t") == copied
    assert "failover" in link.refusal(PROMOTE)
    assert link.end(FAILOVER) == {"t": [5]}


@pytest.mark.long
def test_unclean_election_at_the_source_before_the_way_back(sites):
    """The old source has other records below the offset of the failover."""
    source, target = sites(APART, ONE)
    first, second = source.brokers
    log = source.topic("t", {"unclean.leader.election.enable": "true"}).fill(2)
    link = Link(target, "east").create(source, "t")
    second.stop()
    log.fill(3)
    link.wait_copied("t")
    link.end(FAILOVER)
    first.kill()
    second.start()
    for _ in range(4):
        log.ask("produce", 9, acks=-1, timeout_ms=10000, topic_data=[{
            "name": "t", "partition_data": [{"records": kwire.batch([b"another history"])}]}])
    source.revive()
    target.log("t").fill(2)
    back = Link(source, "east").reverse(target)
    assert "other records" in back.wait_state("t", STOPPED)["why"]


def test_the_way_back(source, target, link, name):
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    link.end(FAILOVER)
    log.fill(4)
    beyond = batches_of(source, name)[3:]
    target.log(name).fill(4)  # so both end at the same offset
    assert target.log(name).offset(LATEST) == log.offset(LATEST)
    back = Link(source, name).reverse(target)
    back.wait_state(name, COPYING)
    back.wait_copied(name)
    assert set_aside(source.nodes[0], name) == beyond
    old, new = (struct.unpack_from(">i", log.first_records(at)["records"], 12) for at in (2, 3))
    assert new > old  # leader epochs, by which followers find the cut
    back.remove()


def test_a_transaction_is_open_at_the_failover(source, target, link, name):
    log = source.topic(name)
    for i in range(2):
        log.fill(2, source.client.producer(f"{name}-{i}")).fill(1)
    link.wait_copied(name)
    assert link.end(FAILOVER) == {name: [6]}
    mirror = target.log(name)
    assert mirror.read() == sorted(log.records.items())
    me = target.client.producer(f"{name}-0")
    mirror.fill(1, me).end(me)
    wanted = sorted({**log.records, **mirror.records}.items())
    assert kcat(target.nodes[0], "-C", "-q", "-t", name, "-c", 3, "-f", "%o %s\n") == "".join(
        f"{at} {value.decode()}\n" for at, value in wanted)


@pytest.mark.parametrize("has_transaction", [False, True], ids=["idempotent", "transactional"])
@pytest.mark.parametrize("crashes", [False, True], ids=["at once", "after a crash"])
def test_both_clusters_gave_out_one_producer_id(source, target, link, name, crashes,
                                                has_transaction):
    log, ids = source.topic(name), [900, 901]
    put(source, name, None, b"theirs", producer=900, producer_epoch=0, sequence=0)
    put(source, name, None, b"theirs", producer=901, producer_epoch=5, sequence=0)
    if has_transaction:
        source.client.producer(name)  # so the next one has a higher epoch
        them = source.client.producer(name)
        log.fill(1, them).end(them)
        ids.append(them["producer_id"])
    link.wait_copied(name)
    end = link.end(FAILOVER)[name][0] + has_transaction
    if crashes:
        target.kill()
        target.revive()
    offsets = [put(target, name, None, b"ours", producer=producer, producer_epoch=0, sequence=0)
               for producer in (*ids, 900)]
    assert offsets == [*range(end, end + len(ids)), end]  # the last one is a retry
    values = [value for _, value in target.log(name).read()]
    assert values[:2] == [b"theirs"] * 2 and values[2 + has_transaction:] == [b"ours"] * len(ids)


def test_a_groups_offset_is_ahead_of_the_copy(source, link, name):
    log = source.topic(name).fill(3)
    source.client.commit(name, name, 5)
    link.wait_offset(name, name, 3)
    log.fill(4)
    link.wait_offset(name, name, 5)


def test_the_group_already_runs_at_the_target(source, target, link, name):
    source.topic(name).fill(9)
    link.wait_copied(name)
    me = target.client.join_classic(name)
    target.client.ask_group("offset_commit", 7, name, topics=kclient.offsets(name, 7),
                            member_id=me["member_id"],
                            generation_id_or_member_epoch=me["generation_id"])
    for offset in 8, 2:
        source.client.commit(name, name, offset)
        link.wait_round(name)
        assert target.client.committed(name, name) == 7
    target.client.ask_group("leave_group", 1, name, member_id=me["member_id"])
    link.wait_round(name)
    assert target.client.committed(name, name) == 7


@pytest.mark.parametrize("retention", [None, "-1"], ids=["same retention", "own retention"])
def test_the_source_has_deleted_what_is_next(source, target, link, name, retention):
    link.ask(ALTER, settings=[{"name": "retention.ms", "value": retention}])
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    link.pause()
    log.fill(7).delete_records(8)
    link.ask(RESUME)
    link.wait_copied(name)
    assert link.mirror(name)["partitions"][0]["skipped"] == 5
    assert f"{name}-0 lacks the offsets 3 to 7" in target.nodes[0].log(0)
    assert [at for at, _ in target.log(name).read()] == [0, 1, 2] * bool(retention) + [8, 9]


@pytest.mark.parametrize("retention", [None, "-1"])
@pytest.mark.parametrize("copied", [0, 3])
def test_the_source_has_deleted_all(source, target, link, name, retention, copied):
    link.ask(ALTER, settings=[{"name": "retention.ms", "value": retention}])
    log, mirror = source.topic(name).fill(copied), target.log(name)
    link.wait_copied(name)
    link.pause()
    log.fill(9 - copied).delete_records(9)
    link.ask(RESUME)
    link.wait_end(name, 9)
    start = 0 if retention and copied else 9
    link.wait(lambda: mirror.offset(EARLIEST) == start, f"the mirror begins at {start}")
    link.pause()
    log.fill(1)
    link.ask(RESUME)
    link.wait_copied(name)
    assert [x["count"] for x in link.accept(PROMOTE).get("losses", ())] == [6] * bool(copied)
    assert link.end(PROMOTE) == {name: [10]}
    assert [at for at, _ in mirror.read()] == [0, 1, 2] * (start == 0) + [9]


def test_followers_and_consumers_pass_what_the_source_has_deleted(source, sites, name):
    (target,) = sites(THREE)
    log = source.topic(name).fill(3)
    link = Link(target, name).create(source, name,
                                     settings=[{"name": "retention.ms", "value": "-1"}])
    link.wait_copied(name)
    link.pause()
    log.fill(6).delete_records(9)
    link.ask(RESUME)
    link.wait_end(name, 9)
    assert [b[:2] for b in batches_of(target, name, first=3)] == [(8, 8)]
    target.check_replicas()


@pytest.mark.long
def test_the_link_pauses_for_longer_than_delete_retention_ms(source, target, link, name):
    def is_forgotten():
        put(source, name, b"filler", b"filler")
        return time.monotonic() > paused + 6 and not any(
            b"deleted" in batch for *_, batch in batches_of(source, name))

    log = source.topic(name, {**COMPACTED, "delete.retention.ms": 100})
    put(source, name, b"deleted", b"value")
    put(source, name, b"kept", b"value")
    link.wait_copied(name)
    link.pause()
    paused = time.monotonic()
    put(source, name, b"deleted", None)
    log.wait(is_forgotten, "the tombstone has gone")
    link.ask(RESUME)
    assert "delete.retention.ms" in link.wait_state(name, STOPPED)["why"]
    target.delete(name)
    link.wait_end(name, log.offset(LATEST))
    assert not any(b"deleted" in batch for *_, batch in batches_of(target, name))


@pytest.mark.parametrize("is_noticed", [True, False], ids=["one by one", "during a pause"])
def test_the_sources_topic_is_deleted_or_made_anew(source, target, link, name, is_noticed):
    source.topic(name).fill(3)
    copied = link.wait_copied(name)
    if not is_noticed:
        link.pause()
    source.delete(name)
    if is_noticed:
        assert "has deleted the topic" in link.wait_state(name, STOPPED)["why"]
    source.topic(name).fill(8)
    link.ask(RESUME)
    link.wait(lambda: "made another one" in (link.mirror(name)["why"] or ""), "a stop")
    assert link.mirror(name)["state"] == STOPPED and batches_of(target, name) == copied
    assert link.end(FAILOVER, name) == {name: [3]}


def test_producers_still_write_to_the_source(source, link, name):
    log = source.topic(name)
    link.wait_state(name, COPYING)
    with Load([log]) as load, timeouts.margin(1):
        load.goes_on()
        assert f"producers still write to {name}-0" in link.refusal(PROMOTE)
    assert link.mirror(name)["state"] == COPYING
    link.wait_copied(name)


def users(site):
    found = site.client.ask("describe_acls", 1, **kclient.ALL_ACLS)["resources"]
    return {acl["principal"].removeprefix("User:") for r in found for acl in r["acls"]}


def create_group_acls(site, permission, *names):
    site.client.ask("create_acls", 1, creations=[
        kclient.acl_entry(ACL_GROUP, user, f"User:{user}", kclient.READ, permission)
        for user in names])


def test_acls_are_copied(source, target, link, name):
    source.topic(name)
    for user in "copied", "both":
        source.client.allow(user, name)
    source.client.allow("copied-by-prefix", name[:-1], kclient.PREFIXED)
    for other, pattern in (("other-" + name, kclient.LITERAL), (name[:-1], kclient.LITERAL),
                           (name + "x", kclient.PREFIXED)):
        source.client.allow("stranger", other, pattern)
    for user in "own", "both":
        target.client.allow(user, name)
    link.wait_round(name)
    assert users(target) == {"own", "both"}
    link.ask(ALTER, copies_acls=1)
    link.wait(lambda: users(target) == {"own", "both", "copied", "copied-by-prefix"},
              "ACLs are copied")
    source.client.ask("delete_acls", 1, filters=[kclient.ALL_ACLS])
    link.wait(lambda: "copied" not in users(target), "it is deleted")
    link.wait_round(name)
    assert users(target) == {"own", "both"}


def test_applications_that_have_switched_keep_their_acls(sites, name):
    source, target = sites(ONE, ONE, properties=AUTHORIZER)
    for topic in "switched", "mirrored":
        source.topic(topic)
        source.client.allow(topic, topic)
    create_group_acls(source, kclient.ALLOW, "group")
    link = Link(target, name).create(source, "switched|mirrored", copies_acls=1)
    link.wait(lambda: users(target) == {"switched", "mirrored", "group"}, "ACLs are copied")
    link.wait_copied("switched")
    link.end(PROMOTE, "switched")
    for user in "switched", "group", "mirrored":
        source.client.ask("delete_acls", 1,
                          filters=[{**kclient.ALL_ACLS, "principal_filter": f"User:{user}"}])
    link.wait(lambda: "mirrored" not in users(target), "the ACL of the mirror is deleted")
    create_group_acls(source, kclient.ALLOW, "later")
    link.wait(lambda: "later" in users(target), "the next round")
    assert users(target) == {"switched", "group", "later"}


def test_a_denial_is_copied_beyond_the_limit_of_acls(sites, name):
    source, target = sites(ONE, ONE, properties=AUTHORIZER)
    for first in range(0, 1500, 100):
        create_group_acls(source, kclient.ALLOW, *(f"{first + i:0200}" for i in range(100)))
    link = Link(target, name).create(source, name, copies_acls=1)
    link.wait(lambda: "keep track" in str(link.describe()), "the limit is reported")
    allowed, denied = "a" * 200, "d" * 200
    create_group_acls(source, kclient.ALLOW, allowed)
    create_group_acls(source, kclient.DENY, denied)
    link.wait(lambda: denied in users(target), "the denial is copied")
    assert allowed not in users(target)


def test_a_link_with_tiered_mirrors_copies_a_compacted_topic(source, tmp_path, name):
    """A compacted topic cannot be tiered, so its mirror does not get that setting."""
    with TieredCluster(tmp_path, ONE, SETTINGS) as target:
        source.topic(name, {"cleanup.policy": "compact"})
        link = Link(target.start(), name).create(source, name, settings=[
            {"name": "remote.storage.enable", "value": "true"}])
        link.wait_state(name, COPYING)


def test_a_slow_failover_of_a_tiered_mirror_reports_the_right_end(source, tmp_path, name):
    """The failover waits for another partition for longer than the local retention."""
    tiered = {"remote.storage.enable": "true", "local.retention.ms": "1"}
    with TieredCluster(tmp_path, THREE, SETTINGS) as target:
        log, mirror = source.topic(name, partitions=2), Log(target.start(), name)
        log.fill(3, log.client.producer(name))
        link = Link(target, name).create(source, name, replicas=1, settings=[
            {"name": k, "value": v} for k, v in tiered.items()])
        link.wait_end(name, 3)
        leader, other = mirror.leader(), Log(target, name, 1).leader()
        clock = target.topic("clock", tiered, [leader.id])
        other.stop()
        link.ask(FAILOVER)
        mirror.wait(lambda: mirror.fetch(3, leader)["high_watermark"] > 3, "an abort marker")
        for _ in range(3):
            clock.fill(1).wait(lambda: clock.local(leader) == [clock.offset(LATEST)],
                               "a newer record has left the disk")
        leader.stop()
        target.start([leader, other])
        assert link.wait_state(name, ENDED)["ends"][0] == 3
        mirror.wait(lambda: mirror.local(leader) == [mirror.offset(LATEST)], "the uploads go on")


def test_the_target_has_tiered_storage(source, tmp_path, name):
    """The mirror goes to the bucket. Later it is cut at an offset that is only there."""
    tiered = {"remote.storage.enable": "true", "local.retention.bytes": "1",
              "internal.segment.bytes": "2000"}
    with TieredCluster(tmp_path, ONE, SETTINGS) as target:
        log, mirror = source.topic(name).fill(25), Log(target.start(), name)
        link = Link(target, name).create(source, name, groups=name, settings=[
            {"name": k, "value": v} for k, v in tiered.items()])
        link.wait_copied(name)
        log.fill(12)
        link.wait_end(name, 37)
        assert mirror.wait_offloaded() >= 25
        link.wait_copied(name)
        link.end(FAILOVER)
        back = Link(source, name).reverse(target)
        back.wait_state(name, COPYING)
        back.wait_copied(name)

        (end,) = back.end(FAILOVER)[name]
        assert mirror.fill(25).wait_offloaded() > end
        source.log(name).fill(3)
        link.reverse(source).wait_state(name, COPYING)
        link.wait_copied(name)
        assert mirror.offset(EARLIEST) == 0
        assert mirror.read() == log.read()
        back.remove()


def test_the_targets_own_rules(source, target, link, name):
    own = {"max.message.bytes": "100", "compression.type": "gzip",
           "message.timestamp.type": "LogAppendTime", "message.timestamp.after.max.ms": "1"}
    link.ask(ALTER, settings=[{"name": k, "value": v} for k, v in own.items()])
    source.topic(name, {"leader.replication.throttled.replicas": "*"})
    later_ms = int(time.time() * 1000) + 600000
    assert not produce(source, name, kwire.batch([b"x" * 5000], time=later_ms))["error_code"]
    source.client.configure(TOPIC, name, "min.insync.replicas", "2")
    link.wait_round(name)
    assert len(link.wait_copied(name)) == 1
    found = administer.settings(target.nodes[0].port, TOPIC, name)
    assert found.items() >= {**own, "min.insync.replicas": "1",
                             "leader.replication.throttled.replicas": ""}.items()
