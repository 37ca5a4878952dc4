# SPDX-License-Identifier: Apache-2.0
"""A mirror is failed over, gets the records of a test, and follows its source again."""
import copy

import pytest
from linked import (
    COPYING,
    DRY_RUN,
    FAILOVER,
    ONE,
    RESTORE,
    SETTINGS,
    THREE,
    Link,
    put,
    set_aside,
)
from tiered import EARLIEST, LATEST, SEGMENT_BYTES, Log, TieredCluster


def restore(link, topic):
    link.accept(RESTORE)
    link.wait_state(topic, COPYING)


def follows(link, log):
    """A read_committed consumer gets all that was ever committed at the source."""
    mirror = Log(link.target, log.topic)
    link.wait_end(log.topic, log.offset(LATEST))
    assert mirror.offset(EARLIEST) == 0
    assert mirror.read() == sorted(log.records.items())


def check_no_alarm(site, topic):
    for node in site.nodes:
        assert "records_lost" not in node.log(0)
        assert not list(node.folders(f"{topic}-0/*.committed.aside*"))


def wait_offloaded(log, offset):
    log.wait(lambda: all(min(log.local(n), default=0) > offset for n in log.cluster.nodes),
             f"offset {offset} has left all disks")


def open_two(log):
    """Returns two producers with open transactions."""
    both = [log.client.producer(f"{log.topic}-{log.written}-{i}") for i in range(2)]
    for me in both:
        log.fill(2, me)
    return both


def end_two(log, both):
    for me, commits in zip(both, (True, False)):
        log.fill(1, me).end(me, commits)


def test_transactions_that_are_open_at_the_failover_go_on(sites, source, name):
    (target,) = sites(THREE)
    target.wait_brokers_known()
    log = source.topic(name).fill(1)
    link = Link(target, name).create(source, name, replicas=3)
    both = open_two(log)
    link.wait_copied(name)
    [end] = link.end(FAILOVER)[name]
    mirror = target.log(name).fill(2)
    mirror.fill(1, mirror.client.producer("test"))
    restore(link, name)
    for node in target.nodes:
        mirror.lead(node)
        assert mirror.fetch(0)["last_stable_offset"] == 1
        assert [b[0] for b in set_aside(node, name)] == list(range(end, end + 6))
    end_two(log, both)
    for node in target.nodes:
        mirror.lead(node)
        follows(link, log)
    check_no_alarm(target, name)


@pytest.mark.long
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_a_replica_sleeps_through_two_drills(sites, source, name, policy):
    (target,) = sites(THREE)
    target.wait_brokers_known()
    log = source.topic(name, {"cleanup.policy": policy}).fill(2, key=b"a")
    link = Link(target, name).create(source, name, replicas=3)
    link.wait_copied(name)
    awake, mirror = copy.copy(target), target.log(name)
    for drill in range(2):
        me = log.client.producer(f"{name}-{drill}")
        link.wait_end(name, log.fill(2, me, key=b"b").offset(LATEST))
        link.end(FAILOVER)
        for _ in range(9):
            put(link.target, name, b"a", b"test")
        if not drill:
            target.check_replicas()
            sleeper = mirror.leader()
            sleeper.kill()
            awake.nodes = [n for n in target.nodes if n is not sleeper]
            link.target = awake
            awake.log(name).read()
        restore(link, name)
        log.end(me)
        follows(link, log.fill(20, key=b"c"))
    link.target = target
    target.revive()
    mirror.lead(sleeper)
    follows(link, log)
    target.check_replicas()
    check_no_alarm(target, name)


@pytest.mark.long
@pytest.mark.parametrize("roles, before", [(ONE, 13), (ONE, 1), (ONE, 16), (THREE, 13)],
                         ids=["inside a segment", "in the first", "between two", "three nodes"])
def test_an_archive_keeps_its_records_if_the_cut_is_in_the_bucket(source, tmp_path, name, roles,
                                                                  before):
    tiered = {"remote.storage.enable": "true", "local.retention.bytes": "1",
              "internal.segment.bytes": str(SEGMENT_BYTES)}
    with TieredCluster(tmp_path, roles, SETTINGS) as target:
        log, mirror = source.topic(name).fill(before), Log(target.start(), name)
        target.wait_brokers_known()
        link = Link(target, name).create(source, name, is_archive=1, replicas=len(roles), settings=[
            {"name": k, "value": v} for k, v in tiered.items()])
        for _ in range(len(roles) // 2 + 1):
            both = open_two(log)
            link.wait_end(name, log.offset(LATEST))
            [end] = link.end(FAILOVER)[name]
            log.delete_records(end)
            wait_offloaded(mirror.fill(25), end)
            mirror.me = None
            assert len(link.send(RESTORE + DRY_RUN)["losses"]) == 1
            restore(link, name)
            assert mirror.fetch(0)["last_stable_offset"] == end - 4
            end_two(log, both)
            follows(link, log)
        if roles == THREE:
            for node in target.nodes:
                mirror.lead(node)
                follows(link, log)
        target.kill()
        target.start()
        follows(link, log.fill(25))
        wait_offloaded(mirror, end + 10)
        follows(link, log)
        check_no_alarm(target, name)


@pytest.mark.long
def test_a_new_leader_does_not_cut_what_the_command_has_not_counted(sites, source, name):
    def only(*gone):
        link.target = copy.copy(target)
        link.target.nodes = [n for n in target.nodes if n not in gone]
        for node in gone:
            node.kill()
        link.target.start([n for n in link.target.nodes if not n.alive()])
        link.target.wait(lambda: all(n.partitions()[name, 0]["leader_id"] in {
            x.id for x in link.target.nodes} for n in link.target.nodes), "a running node leads")
        return Log(link.target, name)

    (target,) = sites(ONE + ("broker",) * 2, properties={
        "unclean.leader.election.enable": "true", "offsets.topic.replication.factor": 1,
        "min.insync.replicas": 1})
    target.wait_brokers_known()
    log = source.topic(name).fill(2)
    link = Link(target, name).create(source, name, replicas=2)
    link.wait_copied(name)
    _, longer, shorter = target.nodes
    target.log(name).move(longer, shorter)
    link.end(FAILOVER)
    only(shorter).fill(5)
    only(longer).fill(1).configure({"min.insync.replicas": 2})  # so the cut cannot be completed
    assert link.accept(RESTORE)["cut_offsets"] == 1
    only(shorter)
    link.wait_trouble(name, "records up to offset 6 have arrived since the check")
    assert not set_aside(longer, name)
    assert link.accept(RESTORE)["cut_offsets"] == 5
    only()
    link.wait_state(name, COPYING)
    follows(link, log.fill(1))
    assert [b[0] for b in set_aside(longer, name)] == [2, 3, 4, 5, 6]
