# SPDX-License-Identifier: Apache-2.0
"""The store is slow, down or damaged. That costs no record, delays nobody at the tail of a log, and
makes no consumer jump."""
import time

import harness
import kclient
import kshell
import kwire
import pytest
import stores
import timeouts
from tiered import BATCH_BYTES, INDEXES, LOG, MANIFEST, committed

FAULTS = {"hanging": stores.HANG, "down": stores.DOWN, "full": stores.FULL,
          "refusing": stores.REFUSE}
DAMAGES = {
    "missing-log": (LOG, lambda _: None),
    "missing-manifest": (MANIFEST, lambda _: None),
    "missing-indexes": (INDEXES, lambda _: None),
    "short-log": (LOG, lambda data: data[:-3 * BATCH_BYTES]),
    "flipped-record": (LOG, lambda data: flip(data, 5 * BATCH_BYTES + 100)),
    "flipped-offset": (LOG, lambda data: flip(data, 5 * BATCH_BYTES + 7)),
    "flipped-length": (LOG, lambda data: flip(data, 5 * BATCH_BYTES + 10)),
    "cut-manifest": (MANIFEST, lambda data: data[:100])}
WAIT_MS = 20000  # of a Fetch that must not wait


def flip(data, at):
    return data[:at] + bytes([data[at] ^ 0x20]) + data[at + 1:]


def findings(c):
    return kshell.Shell(c.addresses).run("status", "--json").stdout.decode()


@pytest.mark.parametrize("fault", [*list(FAULTS)[:1], *harness.long(*list(FAULTS)[1:])])
def test_a_failing_store_costs_no_record_and_stops_nobody_at_the_tail(tier, fault):
    log = tier.topic(fault).fill(25)
    log.wait_offloaded()
    with log.failing(FAULTS[fault]):
        log.fill(20).wait(lambda: len(log.requests("PUT", LOG)) > 2, "a copy begins")
        assert log.read(20) == sorted(log.records.items())[20:]
        if fault != "full":
            part = log.fetch(0)
            assert not part["records"]
            assert kclient.errors(part) <= {"KAFKA_STORAGE_ERROR", "UNKNOWN_SERVER_ERROR"}
            assert kclient.errors(log.leader().ask("list_offsets", 11, **log.search(0, 100)))
        log.lead(tier.brokers[1])
        log.fill(10)
        assert all(log.local(n) == [20, 30, 40, 50] for n in tier.brokers), log.describe()
    assert log.wait_offloaded() == 50
    log.wait(lambda: log.fetch(0)["records"], "the bucket is read again")
    log.check()


@pytest.mark.long
@harness.best_of_three
def test_a_hanging_read_delays_no_other_partition_of_its_fetch(tier):
    """The wait for the store is as long as that of the Fetch, so a delay would show."""
    def fetch(tail_offset):
        conn.send(conn.frame("fetch", 11, {
            "replica_id": -1, "max_wait_ms": WAIT_MS, "min_bytes": 1,
            "topics": [cold.wanted(0), tail.wanted(tail_offset)]}))

    def check_response(offset):
        while True:
            response = conn.answer("fetch", 11)
            with timeouts.limit():
                assert time.monotonic() - began < WAIT_MS / 2000
            assert not kclient.errors(response)
            if records := list(committed(response["responses"][-1]["partitions"][0])):
                break
            fetch(offset)  # a response is empty while the log rolls or deletes a segment
        assert records[0][0] == offset

    cold, tail = (tier.topic(f"{name}-{time.time_ns()}").fill(15) for name in ("cold", "tail"))
    cold.wait_offloaded()
    key, leader = "remote.fetch.max.wait.ms", kclient.Client([cold.leader()])
    leader.configure(kclient.BROKER, "", key, str(WAIT_MS))
    leader.wait(lambda: leader.settings(kclient.BROKER, "", key) == {str(WAIT_MS)}, key)
    try:
        with cold.failing(stores.HANG), kwire.Conn(cold.leader().port) as conn:
            began = time.monotonic()
            fetch(12)
            check_response(12)
            fetch(15)
            cold.wait(lambda: cold.requests("GET"), "the store is asked")
            tail.fill(1)
            check_response(15)
    finally:
        leader.configure(kclient.BROKER, "", key, None)


@pytest.mark.long
def test_a_store_that_is_slower_than_a_fetch_waits_still_delivers(tier):
    log = tier.topic("slow").fill(15)
    log.wait_offloaded()
    with log.failing(stores.slow(0.6), "GET"):  # remote.fetch.max.wait.ms is 500
        log.check()


@pytest.mark.parametrize("damage", [*list(DAMAGES)[:1], *harness.long(*list(DAMAGES)[1:])])
def test_a_damaged_object_is_named_and_never_skipped(tier, damage):
    def is_stuck():
        nonlocal at
        part = log.fetch(at)
        got = list(committed(part))
        assert got == [(n, log.records.get(n)) for n in range(at, at + len(got))]
        assert kclient.errors(part) <= {"KAFKA_STORAGE_ERROR", "UNKNOWN_SERVER_ERROR",
                                        "CORRUPT_MESSAGE"}
        at += len(got)
        assert at < 20, "the damage is not noticed"
        return kclient.errors(part) - {"KAFKA_STORAGE_ERROR"}  # that one may be a deletion

    log, at, (suffix, change) = tier.topic(damage).fill(35), 0, DAMAGES[damage]
    log.wait_offloaded()
    name = log.objects(suffix)[1]
    whole = tier.store.get(name)
    tier.store.delete(name)
    if change(whole):
        tier.store.put(name, change(whole))
    log.wait(is_stuck, "an error")
    assert at >= 10
    log.leader().wait_logged(name)
    tier.wait(lambda: name in findings(tier), lambda: findings(tier))
    assert log.read(20) == sorted(log.records.items())[20:]

    tier.store.put(name, whole)
    log.wait(lambda: log.fetch(at)["records"], "the repaired object is read")
    log.check()
    tier.wait(lambda: name not in findings(tier), lambda: findings(tier))


@pytest.mark.parametrize("way_out", ["deletion", *harness.long("repair")])
def test_the_finding_of_a_missing_object_ends_without_a_consumer(tier, way_out):
    log = tier.topic(way_out).fill(25)
    log.wait_offloaded()
    name = log.objects(LOG)[0]
    whole = tier.store.get(name)
    tier.store.delete(name)
    log.wait(lambda: "UNKNOWN_SERVER_ERROR" in kclient.errors(log.fetch(0)), "an error")
    assert name in findings(tier)
    if way_out == "repair":
        tier.store.put(name, whole)
    else:
        log.delete_records(10)
    tier.wait(lambda: name not in findings(tier), lambda: findings(tier))


@pytest.mark.long
def test_a_missing_object_that_holds_up_a_new_replica_is_named(tier):
    first, second, new = tier.brokers
    log = tier.topic("held", replicas=[first.id, second.id]).fill(25)
    log.wait_offloaded()
    name = log.objects(MANIFEST)[-1]
    whole = tier.store.get(name)
    tier.store.delete(name)
    log.client.ask("alter_partition_reassignments", 0, timeout_ms=30000, topics=[
        {"name": log.topic, "partitions": [{"replicas": [new.id, first.id]}]}])
    tier.wait(lambda: name in findings(tier), lambda: findings(tier))
    assert new.id not in first.partitions()[log.topic, 0]["isr_nodes"]

    tier.store.put(name, whole)
    log.move(new, first)
    log.check()
    tier.wait(lambda: name not in findings(tier), lambda: findings(tier))


@pytest.mark.long
def test_a_segment_that_is_damaged_on_the_disk_is_not_recorded_as_copied(tier):
    log, leader = tier.topic("rotten").fill(10), tier.brokers[0]
    (file,) = leader.folders("rotten-0/*.log")
    with open(file, "r+b") as segment:
        segment.seek(5 * BATCH_BYTES + 100)
        segment.write(b"?")
    log.fill(5)
    leader.wait_logged("rotten-0 is repaired")
    log.wait_offloaded()
    log.check()


@pytest.mark.parametrize("at", [9, 100], ids=["length", "record"])
def test_damage_that_nothing_can_repair_does_not_keep_later_segments_on_the_disk(tier, at):
    leader = tier.brokers[0]
    log = tier.topic(f"alone-{at}", replicas=[leader.id]).fill(10)
    (file,) = leader.folders(f"alone-{at}-0/*.log")
    with open(file, "r+b") as segment:
        segment.seek(5 * BATCH_BYTES + at)
        segment.write(b"?")
        segment.seek(0)
        damaged = segment.read(10 * BATCH_BYTES)
    assert log.fill(25).wait_offloaded() == 30
    assert tier.store.get(log.objects(LOG)[0]) == damaged
    assert list(committed(log.fetch(0))) == sorted(log.records.items())[:5]
    assert kclient.errors(log.fetch(5)) == {"UNKNOWN_SERVER_ERROR"}
    assert log.read(10) == sorted(log.records.items())[10:]


@pytest.mark.long
@harness.best_of_three
def test_a_stop_does_not_wait_for_a_hanging_store(tier):
    log, node = tier.topic(f"stopped-{time.time_ns()}").fill(15), tier.brokers[0]
    log.wait_offloaded()
    with log.failing(stores.HANG):
        log.fill(10).fetch(0)
        log.wait(lambda: log.requests("GET") and len(log.requests("PUT", LOG)) > 1, "two requests")
        began = time.monotonic()
        node.stop()
        took_s = time.monotonic() - began
        node.start()
    log.wait_offloaded()
    log.check()
    with timeouts.limit():
        assert took_s < 10
