# SPDX-License-Identifier: Apache-2.0
"""Sources whose logs begin late or have gaps, and a mock that sends what no broker would."""
import gzip
import time
from concurrent.futures import ThreadPoolExecutor

import kwire
import pytest
from answer_cases.records import CODEC_GZIP, CONTROL, TRANSACTIONAL
from cluster import with_memory_limit
from kclient import TOPIC
from link_mock import MockSource, Partition
from linked import (
    ALTER,
    COPYING,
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
    whole_batches,
)
from tiered import EARLIEST, LATEST, TieredCluster

NOW_MS, OUT_OF_RANGE, NOT_LEADER, POLICY_VIOLATION = int(time.time() * 1000), 1, 6, 44
RARE_CHECKPOINTS = {"log.retention.check.interval.ms": 300000, "log.cleaner.backoff.ms": 300000}
COMPACTED = {"cleanup.policy": "compact", "internal.segment.bytes": 100,
             "min.cleanable.dirty.ratio": 0}


def batch(base, n=1, **more):
    return kwire.batch([b"value"] * n, **{"base": base, "epoch": 7, "time": NOW_MS,
                                              "keys": [b"key"] * n, **more})


def swallow_abort(link, log, producer):
    """The source deletes the marker at offset 2, and the next record, before they are copied."""
    link.pause()
    log.end(producer, commits=False)
    log.fill(3).delete_records(4)
    link.ask(RESUME)


# ---- logs that brokers have


@pytest.mark.parametrize("roles", [ONE, pytest.param(THREE, marks=pytest.mark.long)],
                         ids=["one node", "three nodes"])
def test_logs_that_begin_late_also_after_a_crash(source, sites, name, roles):
    def check():
        for topic, start in starts.items():
            link.wait_copied(topic)
            link.wait(lambda t=topic, s=start: target.log(t).offset(EARLIEST) == s, topic)
            assert target.log(topic).read() == source.log(topic).read()
            assert link.mirror(topic)["partitions"][0]["skipped"] == 0

    (target,) = sites(roles)
    starts = {f"{name}-between": 5, f"{name}-inside": 7, f"{name}-empty": 10}
    for topic, start in starts.items():
        log = source.topic(topic)
        for _ in range(2):
            assert not produce(source, topic, batch(0, 5, epoch=-1))["error_code"]
        log.delete_records(start)
    link = Link(target, name).create(source, name + ".*", groups=name)
    check()
    for _ in range(2):
        target.kill()
        for topic in starts:
            put(source, topic, None, b"later")
        target.revive()
        check()
    assert link.end(FAILOVER) == {topic: [12] for topic in starts}


@pytest.mark.parametrize("roles", [ONE, pytest.param(THREE, marks=pytest.mark.long)],
                         ids=["one node", "three nodes"])
def test_a_compacted_source_has_gaps_also_after_a_crash(source, sites, name, roles):
    def write(keys, left):
        for key in keys:
            put(source, name, key.encode(), b"value")
        log.wait(lambda: [at for at, _ in log.read()] == left, "a compaction")

    (target,) = sites(roles)
    log = source.topic(name, COMPACTED)
    write("aabbbcd", [1, 4, 5, 6])
    link = Link(target, name).create(source, name, groups=name)
    link.wait_copied(name)
    target.kill()
    write("ddeef", [1, 4, 5, 8, 10, 11])  # the mirror's last batch has gone
    target.revive()
    link.wait_end(name, 12)
    assert [at for at, _ in target.log(name).read()] == [1, 4, 5, 6, 8, 10, 11]
    target.check_replicas()


def test_a_mirror_is_compacted_and_goes_on_after_a_crash(source, target, link, name):
    link.ask(ALTER, settings=[{"name": k, "value": str(v)} for k, v in COMPACTED.items()])
    source.topic(name)
    for key in b"a", b"b", b"a", b"b", b"c":
        link.wait_end(name, put(source, name, key, b"value") + 1)
    mirror = target.log(name)
    mirror.wait(lambda: [at for at, _ in mirror.read()] == [2, 3, 4], "a compaction")
    target.kill()
    target.revive()
    link.wait_end(name, put(source, name, b"d", b"value") + 1)
    assert [at for at, _ in mirror.read()] == [2, 3, 4, 5]


@pytest.mark.parametrize("roles", [ONE, pytest.param(THREE, marks=pytest.mark.long)],
                         ids=["one node", "three nodes"])
def test_a_hole_that_swallows_the_end_of_a_transaction(source, sites, name, roles):
    (target,) = sites(roles, properties=RARE_CHECKPOINTS)
    me = source.client.producer(name)
    log = source.topic(name).fill(2, me)
    link = Link(target, name).create(source, name)
    link.wait_copied(name)
    swallow_abort(link, log, me)
    link.wait_copied(name)
    assert target.log(name).read() == log.read()
    link.pause()  # the source must not tell the start again
    target.kill()
    target.revive()
    assert target.log(name).read() == log.read()


def test_a_mirror_with_its_own_retention_stops_at_such_a_hole_also_in_a_chain(source, sites, name):
    middle, last = sites(ONE, ONE)
    me = source.client.producer(name)
    log = source.topic(name).fill(2, me)
    link = Link(middle, name).create(source, name)
    link.wait_copied(name)
    keeping = Link(last, name).create(middle, name,
                                      settings=[{"name": "retention.ms", "value": "-1"}])
    keeping.wait_copied(name)
    swallow_abort(link, log, me)
    assert "follows an open transaction" in keeping.wait_state(name, STOPPED)["why"]
    keeping.end(FAILOVER)
    assert last.log(name).offset(EARLIEST) == 0
    assert last.log(name).read() == []


@pytest.mark.long
def test_a_hole_ends_a_transaction_that_its_leader_has_never_seen(source, sites, name):
    (target,) = sites(THREE)
    old, other, new = target.nodes
    target.wait_brokers_known()
    me = source.client.producer(name)
    log = source.topic(name).fill(1, me)
    link = Link(target, name).create(source, name)
    link.wait_copied(name)
    mirror = target.log(name)
    mirror.move(old, other)
    log.fill(1).delete_records(1)
    mirror.wait(lambda: mirror.offset(EARLIEST) == 1, "the mirror follows the start")
    mirror.move(old, other, new)
    mirror.lead(new)
    swallow_abort(link, log, me)
    link.wait_copied(name)
    mirror.lead(old)
    link.wait_end(name, put(source, name, None, b"later") + 1)
    assert mirror.read() == log.read()


def test_skipped_offsets_outlast_a_change_of_leader_and_a_restart(source, sites, name):
    (target,) = sites(THREE)
    target.wait_brokers_known()
    log = source.topic(name).fill(3)
    link = Link(target, name).create(source, name)
    link.wait_copied(name)
    mirror = target.log(name)
    mirror.move(*target.nodes)
    for leader, start, skipped in zip(target.nodes, (8, 16), (5, 11)):
        link.pause()
        log.fill(7).delete_records(start)
        link.ask(RESUME)
        link.wait_copied(name)
        mirror.lead(target.nodes[2])
        mirror.lead(leader)
        assert link.wait_end(name, start)["skipped"] == skipped
    for node in target.nodes:
        node.kill()
    target.start()
    assert link.wait_end(name, 17)["skipped"] == 11


@pytest.mark.parametrize("start", [4, 5], ids=["records follow", "nothing follows"])
def test_a_consumer_that_waits_before_a_hole_is_out_of_range(source, target, link, name, start):
    log = source.topic(name).fill(2)
    link.wait_copied(name)
    link.pause()
    log.fill(3).delete_records(start)
    mirror = target.log(name)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(mirror.fetch, 2, max_wait_ms=20000)
        link.ask(RESUME)
        assert waiting.result()["error_code"] == OUT_OF_RANGE
    assert mirror.offset(EARLIEST) == start
    assert mirror.read() == log.read()


@pytest.mark.long
def test_a_source_whose_records_are_in_the_bucket(target, tmp_path, name):
    with TieredCluster(tmp_path, ONE, SETTINGS) as source:
        log = source.start().topic(name).fill(35)
        assert log.wait_offloaded() == 30
        link = Link(target, name).create(source, ".*")
        assert len(link.wait_copied(name)) == 35
        assert list(link.describe()["mirrors"]) == [name]
        link.remove()


# ---- the mock


@pytest.fixture
def mock():
    with MockSource() as made:
        yield made


@pytest.fixture
def mocked(mock, target, name):
    made = Link(target, name).create(mock, ".*")
    yield made
    made.remove()


GOOD = batch(0, 2)
DAMAGED = {
    "checksum": batch(2, crc=1),
    "negative-length": batch(2, length=-5),
    "short-length": batch(2, length=20),
    "format": batch(2, magic=9),
    "negative-offset": batch(-7),
    "earlier-offset": batch(1),
    "largest-offset": batch(2**63 - 1),
    "beyond-the-end": batch(2**40),
    "last-offset-overflows": batch(2**62 - 1, last=2**31 - 1),
    "negative-last-offset": batch(2, last=-3),
    "offsets-go-back": batch(2, 3) + batch(3),
    "negative-count": batch(2, count=-1),
    "more-records-than-offsets": batch(2, 3, last=0),
    "unknown-codec": batch(2, attributes=7),
    "marker-without-a-record": batch(2, attributes=CONTROL | TRANSACTIONAL, data=b"\xff" * 9,
                                     producer=4, producer_epoch=0),
    "no-records": batch(2, data=b"\xff" * 40),
    "no-gzip": batch(2, attributes=CODEC_GZIP, data=b"\xff" * 40),
    "more-records-than-its-count": batch(2, 3, count=2),
    "noise": bytes(range(256))}


def test_a_response_that_a_quota_has_emptied_counts_as_lag(mock, mocked, name):
    mock.topics[name] = Partition({0: GOOD, 1: GOOD}, end=2)
    mocked.wait_end(name, 2)
    mock.is_throttled = True
    mocked.wait_partition(name, lambda p: p["lag_ms"] > 0)
    mock.is_throttled = False
    mocked.wait_partition(name, lambda p: p["lag_ms"] == 0)


def test_damaged_batches_are_not_stored_and_the_copy_goes_on(mock, mocked, target, name):
    def has_failed(topic):
        p = (mocked.mirror(topic) or {}).get("partitions", {}).get(0)
        return p and (p["end"] > 2 or (p["end"] == 2 and p["trouble"]))

    logs = {f"{name}-{case}": Partition({0: GOOD, 1: GOOD, 2: data}, end=3)
            for case, data in DAMAGED.items()}
    mock.topics.update(logs)
    for topic in logs:
        mocked.wait(lambda t=topic: has_failed(t), topic)
    assert [t for t in logs if target.log(t).offset(LATEST) != 2] == []
    for log in logs.values():
        log.records[2] = batch(2)
    for topic in logs:
        mocked.wait_partition(topic, lambda p: p["end"] == 3 and not p["trouble"])
        assert batches_of(target, topic) == list(whole_batches(GOOD + batch(2)))


def test_a_batch_that_is_cut_is_fetched_again(mock, mocked, target, name):
    mock.topics[name] = Partition({0: GOOD + batch(2)[:-1], 2: batch(2) + batch(3)[:5]}, end=3)
    assert not mocked.wait_end(name, 3)["trouble"]
    assert batches_of(target, name) == list(whole_batches(GOOD + batch(2)))


@pytest.mark.long
def test_a_batch_may_take_longer_than_the_timeout_of_a_fetch(mock, mocked, name):
    mock.bytes_per_s = 5000
    mock.topics[name] = Partition({0: kwire.batch([bytes(20 * mock.bytes_per_s)])}, end=1)
    mocked.wait_end(name, 1)


@pytest.mark.long
@pytest.mark.parametrize("limit_mb, fetch_mb", [(4096, 16), (64, 8)])
def test_fetches_grow_as_far_as_the_memory_allows(mock, sites, limit_mb, fetch_mb):
    (target,) = sites(ONE, start=False)
    target.brokers[0].launcher = with_memory_limit(limit_mb)
    target.start()
    batches = [kwire.batch([bytes(900_000)], base=i) for i in range(7)]
    mock.topics["t"] = Partition({0: batches[0], 1: b"".join(batches[1:])}, end=7)
    Link(target, "dr").create(mock, "t").wait_end("t", 7)
    target.wait(lambda: 7 in mock.topics["t"].fetched, "the next fetch")
    assert mock.largest_fetch == fetch_mb << 20


def test_huge_gaps_survive_a_crash(mock, mocked, target, name):
    offsets = [0, 2**31 + 5, 2**40, 2**61]
    data = b"".join(map(batch, offsets))
    mock.topics[name] = Partition({0: data, 2**61: batch(2**61)}, end=2**61 + 1)
    mocked.wait_end(name, 2**61 + 1)
    target.kill()
    target.revive()
    assert batches_of(target, name) == list(whole_batches(data))
    assert mocked.end(FAILOVER) == {name: [2**61 + 1]}
    assert put(target, name, None, b"own") == 2**61 + 1


def test_absurd_ends_and_starts_harm_no_record(mock, mocked, target, name):
    lies = {"end-negative": {"high_watermark": -2**63}, "end-huge": {"high_watermark": 2**63 - 1},
            "start-negative": {"log_start_offset": -2**63},
            "start-above-end": {"log_start_offset": 2**63 - 1}}
    logs = {f"{name}-{case}": Partition({0: GOOD, 1: GOOD}, end=2) for case in lies}
    mock.topics.update(logs)
    for (topic, log), lie in zip(logs.items(), lies.values()):
        mocked.wait_end(topic, 2)
        log.lies, log.fetched = lie, []
    for topic, log in logs.items():
        mocked.wait(lambda x=log: len(x.fetched) > 2, "further fetches")
        assert batches_of(target, topic) == list(whole_batches(GOOD)), topic
        assert mocked.mirror(topic)["partitions"][0]["lag_ms"] >= 0


def test_a_start_beyond_all_offsets_is_not_followed(mock, mocked, target, name):
    log = mock.topics[name] = Partition({0: GOOD, 1: GOOD}, end=2)
    mocked.wait_end(name, 2)
    log.start = 2**63 - 1
    mocked.wait_trouble(name, "where its log begins")
    assert batches_of(target, name) == list(whole_batches(GOOD))


def test_a_batch_that_expands_beyond_the_limit_is_not_stored(mock, mocked, target, name):
    size = 140 << 20
    head = kwire.varint(size + 10) + bytes(3) + kwire.varint(-1) + kwire.varint(size)
    data = gzip.compress(head) + gzip.compress(bytes(1 << 20)) * (size >> 20) + gzip.compress(b"\0")
    mock.topics[name] = Partition(
        dict.fromkeys(range(3), GOOD + batch(2, attributes=CODEC_GZIP, data=data)), end=3)
    mocked.wait_trouble(name, "too large when it is decompressed")
    mocked.wait_end(name, 2)
    assert batches_of(target, name) == list(whole_batches(GOOD))


def test_an_address_that_leads_to_another_cluster_is_not_followed(mock, mocked, target, name):
    log = mock.topics[name] = Partition({0: GOOD, 1: GOOD}, end=2)
    mocked.wait_end(name, 2)
    target.kill()
    mock.cluster_id, log.records[2], log.end = "another", batch(2), 3
    target.revive()
    assert mocked.wait_trouble(name, "another cluster")["end"] == 2
    mock.cluster_id = "mock"
    mocked.wait_end(name, 3)
    assert mocked.mirror(name)["state"] == COPYING


@pytest.mark.parametrize("words", ["has other records", "another topic of this name"])
def test_a_source_that_changes_during_an_interruption_is_not_followed(mock, mocked, name, words):
    """Neither its leader epochs nor its list of topics show the change."""
    log = Partition({0: GOOD, 1: GOOD}, end=2)
    log.id = log.listed_id = b"1" * 16
    mock.topics[name] = log
    mocked.wait_end(name, 2)
    log.lies = {"error_code": NOT_LEADER}
    mocked.wait_trouble(name, "NOT_LEADER")
    if "records" in words:
        log.records[1] = batch(0, 2, time=NOW_MS + 1)
    else:
        log.id = b"2" * 16
        mocked.wait_trouble(name, words)
    log.records[2], log.end, log.lies = batch(2), 3, {}
    mocked.wait(lambda: words in str(mocked.mirror(name)), words)
    assert mocked.end(FAILOVER) == {name: [2]}


@pytest.mark.long
def test_promote_is_refused_while_records_are_missing(mock, mocked, name):
    mock.topics[name] = Partition({0: GOOD, 1: GOOD}, end=3)
    mocked.wait_end(name, 2)
    assert "ends at 3 at the source, and at 2 here" in mocked.refusal(PROMOTE)


def wait_trouble(link, words):
    link.wait(lambda: any(words in text for text in link.describe()["troubles"]), words)


def test_settings_that_are_refused_at_either_side_are_named(mock, mocked, target, name):
    hidden = Partition()
    hidden.settings_error = POLICY_VIOLATION
    mock.topics.update({f"{name}-hidden": hidden, name: Partition(settings={
        "delete.retention.ms": "off", "cleanup.policy": "", "retention.ms": "-1",
        "segment.ms": None, "vendor.tier.enable": "true"})})
    wait_trouble(mocked, f"the settings of {name}-hidden: POLICY_VIOLATION")
    wait_trouble(mocked, f"delete.retention.ms=off of {name}")
    mocked.wait_state(name, COPYING)
    assert not mocked.mirror(f"{name}-hidden")
    for key, value in ("cleanup.policy", ""), ("retention.ms", "-1"):
        assert target.client.settings(TOPIC, name, key) == {value}
    hidden.settings_error = 0
    mocked.ask(ALTER, settings=[{"name": "delete.retention.ms", "value": "1000"}])
    mocked.wait_state(f"{name}-hidden", COPYING)
    mocked.wait(lambda: not mocked.describe()["troubles"], "no trouble")


@pytest.mark.long
def test_a_source_that_does_not_list_groups_is_promoted_without_them(mock, target, name):
    mock.lacks.add("list_groups")
    mock.topics[name] = Partition({0: GOOD, 1: GOOD}, end=2)
    link = Link(target, name).create(mock, name)
    link.wait_end(name, 2)
    wait_trouble(link, "does not support ListGroups")
    assert "not all offsets of groups" in link.refusal(PROMOTE)
    link.ask(ALTER, groups="")
    assert link.end(PROMOTE) == {name: [2]}
    link.remove()


@pytest.mark.long
def test_a_link_that_lags_for_longer_than_delete_retention_ms_stops(mock, mocked, name):
    """Each response has one old record behind a gap, so the link never pauses."""
    records = {at: batch(at + 1, time=1000) for at in range(0, 20000, 2)}
    mock.topics[name] = Partition(records, end=20000, settings={
        "cleanup.policy": "compact", "delete.retention.ms": "100"})
    mocked.wait_end(name, 10)
    assert "delete.retention.ms" in mocked.wait_state(name, STOPPED)["why"]
