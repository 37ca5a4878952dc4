# SPDX-License-Identifier: Apache-2.0
"""What a mirror keeps, where it begins, and sources with old formats or an old protocol."""
import gzip
import subprocess
import time

import kwire
import link_mock
import pytest
from answer_cases.records import CODEC_GZIP
from link_mock import MockSource, Partition
from linked import (
    ACKNOWLEDGE,
    ALTER,
    DRY_RUN,
    FAILOVER,
    ONE,
    PROMOTE,
    RESUME,
    STOPPED,
    THREE,
    Link,
    batches_of,
    produce,
)
from tiered import EARLIEST, LATEST

NOW_MS = int(time.time() * 1000)


def offsets(log):
    return [at for at, _ in log.read()]


def skip(link, log, count):
    """The source deletes all, with `count` records that the mirror lacks, and gets one more."""
    link.pause()
    log.fill(count).delete_records(log.written)
    log.fill(1)
    link.ask(RESUME)
    link.wait_end(log.topic, log.written)


# ---- the start of the source


def test_an_archive_keeps_its_records_at_a_trim_and_at_a_hole(source, target, link, name):
    link.ask(ALTER, is_archive=1)
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    log.delete_records(2)
    for _ in range(2):
        link.wait_end(name, log.fill(1).written)
    skip(link, log, 2)
    link.wait_end(name, log.fill(1).written)
    assert offsets(target.log(name)) == [0, 1, 2, 3, 4, 7, 8]


def test_a_reversal_deletes_nothing_below_the_cut(source, target, link, name):
    log = source.topic(name).fill(3)
    link.wait_copied(name)
    link.end(FAILOVER)
    target.log(name).fill(4).delete_records(5)
    back = Link(source, name).reverse(target)
    back.wait_end(name, 7)
    target.log(name).fill(1)
    back.wait_end(name, 8)
    assert offsets(log) == [0, 1, 2, 5, 6, 7]
    back.remove()


def test_skipped_offsets_are_shown_until_they_are_acknowledged(source, target, link, name):
    log = source.topic(name).fill(1)
    link.wait_copied(name)
    skip(link, log, 5)
    assert link.mirror(name)["partitions"][0]["skipped"] == 5
    assert link.ask(ACKNOWLEDGE)["topics"] == [name]
    assert link.ask(ACKNOWLEDGE)["topics"] == []
    target.kill()
    target.revive()
    assert link.wait_end(name, 7)["skipped"] == 0
    skip(link, log, 2)
    assert link.mirror(name)["partitions"][0]["skipped"] == 2
    assert [x["count"] for x in link.send(PROMOTE + DRY_RUN)["losses"]] == [7]


@pytest.mark.long
def test_a_pause_is_judged_by_the_sources_delete_retention_ms(mock, target, name):
    def batch(at):
        return kwire.batch([b"x"], keys=[b"key"], base=at, time=NOW_MS)

    log = mock.topics[name] = Partition({0: batch(0)}, end=1, settings={
        "cleanup.policy": "compact", "delete.retention.ms": "1"})
    link = Link(target, name).create(mock, ".*", settings=[
        {"name": "delete.retention.ms", "value": "86400000"}])
    link.wait_end(name, 1)
    link.pause()
    link.wait_partition(name, lambda p: p["lag_ms"] > 5000)
    log.records[0], log.end = batch(2), 3
    link.ask(RESUME)
    assert "compacted tombstones away" in link.wait_state(name, STOPPED)["why"]
    link.remove()


# ---- a later beginning


@pytest.mark.parametrize("roles", [ONE, pytest.param(THREE, marks=pytest.mark.long)],
                         ids=["one node", "three nodes"])
def test_a_mirror_with_a_prefix_begins_inside_a_batch_and_a_transaction(source, sites, name, roles):
    def check():
        for topic, start in starts.items():
            mirror, log = target.log("east." + topic), source.log(topic)
            assert link.wait_end(mirror.topic, log.offset(LATEST))["skipped"] == 0
            assert mirror.offset(EARLIEST) == start
            assert mirror.read() == log.read(start)

    (target,) = sites(roles)
    target.wait_brokers_known()
    starts = {f"{name}-batch": 2, f"{name}-commit": 1, f"{name}-abort": 1, f"{name}-end": 2}
    batch, *open_ones, ended = (source.topic(topic) for topic in starts)
    assert not produce(source, batch.topic, kwire.batch(
        [b"x"] * 4, times=[NOW_MS + i - 2 for i in range(4)]))["error_code"]
    ended.fill(2, time_ms=NOW_MS - 1)
    for log in open_ones:
        me = log.client.producer(log.topic)
        log.fill(1, me, NOW_MS - 1).fill(2, me, NOW_MS).end(me, log is open_ones[0])
    link = Link(target, name).create(source, name + ".*", prefix="east.", has_start=True,
                                     start=NOW_MS, is_archive=1, replicas=len(roles))
    check()
    target.kill()
    for topic in starts:
        source.log(topic).fill(1)
    target.revive()
    check()
    assert not link.send(PROMOTE + DRY_RUN).get("losses")


# ---- old sources


@pytest.fixture
def mock():
    with MockSource() as made:
        yield made


@pytest.fixture
def mocked(mock, target, name):
    made = Link(target, name).create(mock, ".*")
    yield made
    made.remove()


def message(offset, magic, value=b"x"):
    return kwire.message(value, magic=magic, offset=offset, time=NOW_MS)


def wrapper(inner, magic):
    """In format 1 the offsets inside count from the first."""
    plain = b"".join(message(at - inner[0] * magic, magic) for at in inner)
    return kwire.message(gzip.compress(plain), magic=magic, offset=inner[-1], time=NOW_MS,
                         attributes=CODEC_GZIP)


@pytest.mark.parametrize("magic", [0, 1])
def test_old_messages_become_batches(mock, mocked, target, name, magic):
    def restart():
        mocked.pause()
        target.kill()
        target.revive()

    first, packed, last = wrapper([0, 1, 2], magic), wrapper([4, 6, 7], magic), message(9, magic)
    log = mock.topics[name] = Partition({1: first + message(3, magic) + packed}, start=1, end=8)
    mocked.wait_end(name, 8)
    restart()
    log.records[7], log.end = packed + kwire.batch([b"x"], base=8, time=NOW_MS) + last, 10
    mocked.ask(RESUME)
    mocked.wait_end(name, 10)
    found = batches_of(target, name)
    assert [(a, b, data[16], data[22]) for a, b, data in found] == [
        (0, 2, 2, CODEC_GZIP), (3, 3, 2, 0), (4, 7, 2, CODEC_GZIP), (8, 8, 2, 0), (9, 9, 2, 0)]
    mocked.wait(lambda: target.log(name).offset(EARLIEST) == 1, "it begins inside a message")
    read = subprocess.run(["kcat", "-b", target.addresses, "-Ce", "-t", name, "-f", "%o%s ", "-X",
                           "check.crcs=true"], capture_output=True, text=True, timeout=30,
                          check=True)
    assert read.stdout.split() == [f"{at}x" for at in (1, 2, 3, 4, 6, 7, 8, 9)]
    restart()
    log.records[9], log.end = last + message(10, magic), 11
    mocked.ask(RESUME)
    mocked.wait_end(name, 11)
    restart()
    log.records[10] = message(10, magic, b"other")
    mocked.ask(RESUME)
    mocked.wait_trouble(name, "has other records")


def test_a_damaged_old_message_is_not_stored(mock, mocked, name):
    bad = kwire.message(b"no gzip", offset=1, attributes=CODEC_GZIP, time=NOW_MS)
    mock.topics[name] = Partition({0: message(0, 1) + bad}, end=2)
    mocked.wait_trouble(name, "cannot be decoded")
    assert mocked.wait_end(name, 1)["end"] == 1


@pytest.mark.parametrize("version", [4, 6])
def test_a_source_without_fetch_sessions(mock, target, name, monkeypatch, version):
    old = {"fetch": (4, version), "metadata": (0, 5), "list_offsets": (0, 1)}
    for api, versions in old.items():
        monkeypatch.setitem(link_mock.VERSIONS, api, versions)
    batch = [kwire.batch([b"x"], base=at, time=NOW_MS) for at in range(4)]
    log = mock.topics[name] = Partition({2: batch[2]}, start=2, end=3)
    link = Link(target, name).create(mock, ".*")
    link.wait_end(name, 3)
    log.records[3], log.end = batch[3], 4
    link.wait_end(name, 4)
    assert offsets(target.log(name)) == [2, 3]
    link.remove()
