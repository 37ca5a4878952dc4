# SPDX-License-Identifier: Apache-2.0
"""Promotion, failover and reversal between two single nodes."""
from concurrent.futures import ThreadPoolExecutor

import kshell
import kwire
import pytest
from link_load import Load
from linked import (
    COPYING,
    FAILOVER,
    ONE,
    PROMOTE,
    RESUME,
    REVERSE,
    THREE,
    Link,
    batches_of,
    error_of,
    produce,
    put,
    set_aside,
)
from tiered import LATEST


def refuses(cluster, topic):
    return error_of(produce(cluster, topic, kwire.batch([b"own"]))) == "POLICY_VIOLATION"


def test_a_command_is_not_refused_because_a_mirror_changes_meanwhile(source, target, name):
    topics = [f"{name}-{i}" for i in range(10)]
    for topic in topics:
        source.topic(topic).fill(1)
    link = Link(target, name).create(source, name + ".*", groups=name)
    for topic in topics:
        link.wait_copied(topic)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda topic: link.ask(FAILOVER, topic), sorted(topics * 4)))
    assert link.end(FAILOVER) == {topic: [1] for topic in topics}
    link.remove()


@pytest.mark.parametrize("action", [PROMOTE, FAILOVER], ids=["promote", "failover"])
def test_a_single_topic_ends(source, target, link, name, action):
    source.topic(name, partitions=2).fill(3)
    other = source.topic(name + "-other").fill(1)
    source.client.commit(name, name, 2)
    copied = link.wait_copied(name)
    link.wait_offset(name, name, 2)
    assert link.end(action, name) == {name: [3, 0]}

    own = target.log(name).fill(1)
    target.client.commit(name, name, 3)
    source.log(name).fill(5)
    source.client.commit(name, name, 8)
    other.fill(1)
    link.wait_copied(other.topic)
    link.wait_round(name)
    assert refuses(target, other.topic)
    assert batches_of(target, name)[:3] == copied and own.read(3) == list(own.records.items())
    assert list(own.records) == [3]  # no control batch, which some clients would show as a record
    assert target.client.committed(name, name) == 3


@pytest.mark.long
def test_promote_takes_the_last_records_and_offsets(sites):
    source, target = sites(ONE, ONE, properties={"link.sync.interval.ms": 600000})
    log = source.topic("t")
    link = Link(target, "east").create(source, "t")
    link.wait_state("t", COPYING)
    log.fill(7)
    source.client.commit("g", "t", 6)
    assert link.end(PROMOTE) == {"t": [7]}
    assert target.client.committed("g", "t") == 6
    assert target.log("t").read() == sorted(log.records.items())
    assert link.end(PROMOTE) == {"t": [7]}  # a script may repeat it


def test_a_group_that_has_moved_here_stays_when_another_mirror_ends(source, target, link, name):
    other = name + "-other"
    for topic in name, other:
        source.topic(topic).fill(5)
        source.client.commit(name, topic, 2)
        link.wait_offset(name, topic, 2)
    link.wait_round(name)
    target.client.commit(name, name, 5)
    link.end(FAILOVER, other)
    link.wait_round(name)
    assert target.client.committed(name, name) == 5


@pytest.mark.long
def test_promote_takes_a_reset_of_offsets_and_names_a_group_that_is_ahead(sites):
    source, target = sites(ONE, THREE, properties={"link.sync.interval.ms": 600000})
    source.topic("t").fill(7)
    link = Link(target, "east").create(source, "t")
    link.wait_copied("t")
    link.pause()
    for group in "reset", "ahead":
        source.client.commit(group, "t", 6)
    link.ask(RESUME)  # it begins a round
    for group in "reset", "ahead":
        link.wait_offset(group, "t", 6)
    source.client.commit("reset", "t", 1)
    target.client.commit("ahead", "t", 7)
    done = kshell.Shell(target.addresses).run("link", "promote", "east", "--yes")
    assert (done.returncode, done.stderr.decode().count("warning")) == (0, 1), done
    assert "the group ahead keeps offsets" in done.stderr.decode()
    assert [target.client.committed(group, "t") for group in ("reset", "ahead")] == [1, 7]


def test_promote_is_refused_while_a_transaction_is_open(source, target, link, name):
    source.topic(name).fill(1).fill(1, source.client.producer(name))
    link.wait_copied(name)
    assert "open transaction at the source, from offset 1" in link.refusal(PROMOTE)
    assert refuses(target, name)


@pytest.mark.long
def test_failover_needs_no_source_and_promote_does(sites):
    source, target = sites(ONE, ONE)
    log = source.topic("t").fill(4)
    link = Link(target, "east").create(source, ".*")
    link.wait_copied("t")
    source.kill()
    link.refusal(PROMOTE)
    assert refuses(target, "t")
    assert link.end(FAILOVER) == {"t": [4]}
    assert target.log("t").read() == sorted(log.records.items())
    put(target, "t", None, b"own")


def test_a_reversal_copies_only_what_is_new(source, target, link, name):
    source.topic(name).fill(20)
    link.wait_copied(name)
    back = Link(source, name)
    assert "neither promoted nor failed over" in back.refusal(REVERSE, **back.fields_for(target))
    link.end(FAILOVER)
    target.log(name).fill(2)
    back.reverse(target)
    copied = back.wait_copied(name)
    assert back.describe()["bytes"] == sum(len(batch) for *_, batch in copied[20:])
    assert refuses(source, name) and not set_aside(source.nodes[0], name)
    assert "promoted" in link.refusal(REVERSE, **link.fields_for(source))
    back.remove()


def test_a_reversal_of_a_source_that_has_deleted_beyond_the_cut(source, target, link, name):
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    link.end(FAILOVER)
    log.fill(6).delete_records(7)
    own = target.log(name).fill(9)
    back = Link(source, name).reverse(target)
    back.wait_state(name, COPYING)
    back.wait_end(name, own.offset(LATEST))
    assert log.read(3) == sorted(own.records.items())
    assert [first for first, *_ in set_aside(source.nodes[0], name)][-2:] == [7, 8]
    back.remove()


def test_a_reversal_moves_groups_back_to_the_cut(source, target, link, name):
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    link.end(FAILOVER)
    log.fill(5)
    source.client.commit(name, name, 8)
    target.log(name).fill(9)
    back = Link(source, name).reverse(target)
    back.wait_copied(name)
    assert source.client.committed(name, name) == 3
    back.remove()


def test_a_reversal_waits_for_members_of_a_group_beyond_the_cut(source, target, link, name):
    """A source that returns still has the members of its groups, until their sessions end."""
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    link.end(FAILOVER)
    log.fill(5)
    source.client.commit(name, name, 8)
    me = source.client.join_classic(name)
    target.log(name).fill(9)
    back = Link(source, name).reverse(target)
    back.wait(lambda: any("has members" in t for t in back.describe()["troubles"]) or
              back.mirror(name)["state"] == COPYING, "the refusal")
    source.client.ask_group("leave_group", 1, name, member_id=me["member_id"])
    back.wait_state(name, COPYING)
    assert source.client.committed(name, name) == 3
    back.remove()


def test_a_reversal_keeps_the_keys_that_the_cut_records_had_replaced(source, target, link, name):
    log = source.topic(name, {"cleanup.policy": "compact", "internal.segment.bytes": 100,
                              "min.cleanable.dirty.ratio": 0})
    put(source, name, b"key", b"shared")
    link.wait_copied(name)
    link.end(FAILOVER)
    for _ in range(3):
        put(source, name, b"key", b"lost")
    log.wait(lambda: (0, b"shared") not in log.read(), "a compaction")
    back = Link(source, name).reverse(target)
    back.wait_state(name, COPYING)
    back.wait_copied(name)
    assert log.read() == [(0, b"shared")]
    back.remove()


@pytest.mark.long
def test_the_direction_changes_again_and_again(source, target, link, name):
    source.topic(name)
    for _ in range(4):
        log = link.source.log(name)
        with Load([log]) as load:
            link.wait_end(name, log.offset(LATEST) + 3)
            link.pause()
            load.goes_on()
        link.end(FAILOVER)
        link = Link(link.source, name).reverse(link.target)
        link.wait_state(name, COPYING)
        link.wait_copied(name)
    assert link.target is target
    Link(source, name).remove()
