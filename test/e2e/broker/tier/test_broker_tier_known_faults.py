# SPDX-License-Identifier: Apache-2.0
"""Faults that the tiered storage of Apache Kafka or of Redpanda has had. A test's name has the
number of Kafka's ticket or of Redpanda's pull request."""
import contextlib
import time

import kclient
import kshell
import kwire
import stores
from brokers import kcat
from tiered import (
    BATCH_BYTES,
    EARLIEST,
    FIRST_LOCAL,
    INDEXES,
    KEEPS_LOCAL,
    LAST_UPLOADED,
    LATEST,
    LOG,
    MANIFEST,
    SEGMENT_BYTES,
    batches,
    committed,
    start_of,
)

UNCLEAN, HOUR_MS = 1, 3600_000
ALONE = {"min.insync.replicas": 1}


def now_ms():
    return int(time.time() * 1000)


def barely_keeping(count):
    """The least retention.bytes at which so many records lose no segment."""
    return {"retention.bytes": count * BATCH_BYTES - SEGMENT_BYTES + 1}


def overlapping(c, name):
    """A log whose first 40 records are two hours old. The first leader has copied three segments
    of them, and the second one, whose segments are larger, has copied all in one."""
    first, second, _ = c.brokers
    log = c.topic(name, KEEPS_LOCAL | ALONE, [first.id]).fill(35, time_ms=now_ms() - 2 * HOUR_MS)
    log.wait_remote(0, 10, 20)
    log.configure({"internal.segment.bytes": 4 * SEGMENT_BYTES})
    log.move(second, first)
    log.fill(5, time_ms=now_ms() - 2 * HOUR_MS).fill(45)
    assert log.wait_uploaded() == 80
    assert log.remote().count(0) == 2, log.describe()
    log.configure({"local.retention.bytes": 1})
    log.wait(lambda: log.offset(FIRST_LOCAL) == 80, "the copied segments leave the disk")
    return log


# ---- records that were lost or wrong

def test_kafka_20732_a_new_leader_counts_a_segment_of_both_tiers_once(tier):
    log = tier.topic("counted", KEEPS_LOCAL | barely_keeping(55)).fill(45)
    log.wait_remote(0, 10, 20, 30)
    tier.brokers[0].kill()
    tier.brokers[0].start()
    for node in reversed(tier.brokers):
        log.lead(node)
    log.fill(10).wait_remote(0, 10, 20, 30, 40)
    log.check()
    log.fill(1).wait_start(10)


def test_kafka_17062_failed_copies_do_not_count_for_retention(tier):
    log = tier.topic("pushed", barely_keeping(55)).fill(35)
    log.wait_offloaded()
    with log.failing(stores.DOWN, "PUT", MANIFEST):
        log.fill(20).wait(lambda: len(log.requests("PUT", MANIFEST)) >= 3 + 3, "three failures")
        log.check()
    log.wait_remote(0, 10, 20, 30, 40)
    log.check()
    log.fill(1).wait_start(10)


def test_kafka_16890_the_log_starts_behind_all_of_the_overlapping_segments_that_expire(tier):
    log = overlapping(tier, "overlap")
    log.check()
    log.configure({"retention.ms": HOUR_MS})
    log.wait_start(40)
    log.wait_remote(40)
    log.check(40)


def test_kafka_15351_and_16146_the_start_of_the_log_outlives_a_restart(tier):
    whole, cut = (tier.topic(name).fill(35) for name in ("whole", "cut"))
    assert whole.wait_offloaded() == cut.wait_offloaded() == 30
    for end, start, kept in (tier.stop, 15, [10, 20]), (tier.kill, 25, [20]):
        cut.delete_records(start)
        cut.wait_remote(*kept)  # no checkpoint has the start yet, but the list of segments has
        end()
        tier.start().settle()
        whole.check()
        cut.wait_start(start)


def test_kafka_15241_copies_of_a_lost_history_do_not_count(tier):
    def is_elected():
        for node in tier.live():  # one of them is the controller
            node.ask("elect_leaders", 2, election_type=UNCLEAN, timeout_ms=5000,
                     topic_partitions=[{"topic": log.topic, "partitions": [0]}])
        return second.partitions()[log.topic, 0]["leader_id"] == second.id

    first, second, _ = tier.brokers
    log = tier.topic("forked", {**ALONE, "remote.log.backup.enable": "false"},
                     [first.id, second.id]).fill(15)
    log.wait_offloaded()
    second.stop()
    assert log.fill(30).wait_offloaded() == 40
    lost = log.objects(LOG)[1:]
    first.stop()
    second.start()
    with log.failing(stores.DOWN, "GET"):  # or else it takes the records from the bucket
        log.wait(is_elected, "an unclean election")
        assert log.offset(LATEST) == 15
    log.records, log.me = {at: log.records[at] for at in range(15)}, None

    with log.failing(stores.DOWN, "PUT"):
        before = len(log.requests("PUT"))
        log.fill(20).wait(lambda: len(log.requests("PUT")) > before + 1, "two failed copies")
        assert log.offset(LAST_UPLOADED) < 15
        assert log.local(second) == [10, 20, 30]
    assert log.wait_offloaded() == 30
    log.check()
    found = kshell.Shell(tier.addresses).json("tier", "verify", log.topic)
    assert found["diverged"] == [
        f"{log.topic}-0: {name} has records that the log has lost, at the offsets {offsets}"
        for name, offsets in zip(lost, ["15 to 19", "20 to 29", "30 to 39"], strict=True)]
    first.start()  # its whole local log belongs to the lost history
    log.lead(first)
    log.check()


def test_kafka_15352_objects_go_only_after_all_replicas_have_moved_the_start(tier):
    log = tier.topic("ordered").fill(35)
    log.wait_offloaded()
    with log.failing(stores.HANG, "DELETE"):
        log.configure(barely_keeping(34))
        log.wait(lambda: log.requests("DELETE"), "a deletion begins")
        assert [log.fetch(30, n)["log_start_offset"] for n in tier.brokers] == [10] * 3
        log.check(10)
    log.wait_remote(10, 20)


def test_kafka_17801_each_fetch_names_the_aborted_transactions_of_its_records(tier):
    log = tier.topic("aborts")
    short, long = log.client.producer("short"), log.client.producer("long")
    for turn in range(8):
        log.fill(1, long).fill(2, short).end(short, commits=turn % 2 == 0)
        if turn % 4 == 3:
            log.end(long, commits=turn > 3)
    end = log.offset(LATEST)
    assert log.fill(11).wait_offloaded() >= end
    for limit in 1, 3 * BATCH_BYTES, 1 << 20:
        for offset in range(end):
            part = log.first_records(offset, limit=limit)
            last = max(last for _, last, *_ in batches(part["records"]))
            assert {at for at, _ in committed(part) if at >= offset} == {
                at for at in log.records if offset <= at <= last}, (offset, limit)


def test_redpanda_9597_a_repeated_copy_outlives_the_removal_of_the_first(tier):
    """A leader repeats its own copy under the same name, and the next one takes another. So does
    the former leader, if it tries again in the epoch that the reassignment begins."""
    for log, names in (tier.topic("repeated"), 1), (tier.topic("replaced"), 2):
        with log.failing(stores.LOSE_RESPONSE, "PUT", MANIFEST):
            log.fill(15).wait(lambda log=log: len(log.requests("PUT", LOG)) > 1, "a second attempt")
            log.lead(tier.brokers[names - 1])
        log.wait_offloaded()
        log.wait_remote(0)
        epoch = log.leader().partitions()[log.topic, 0]["leader_epoch"]
        assert names <= len(set(log.requests("PUT", LOG))) <= epoch + 1
        log.check()


def test_redpanda_29674_tiering_that_is_turned_on_later_guards_what_is_not_copied(tier):
    log = tier.topic("later", KEEPS_LOCAL | {"remote.storage.enable": None}).fill(35)
    with log.failing(stores.DOWN, "PUT"):
        log.configure({"remote.storage.enable": "true", "local.retention.bytes": 1})
        log.wait(lambda: len(log.requests("PUT")) >= 3, "three failed copies")
        assert all(log.local(n) == [0, 10, 20, 30] for n in tier.brokers), log.describe()
    assert log.wait_offloaded() == 30
    log.check()


def test_redpanda_27952_deleted_records_do_not_come_back(tier):
    first, second, third = tier.brokers
    log = tier.topic("trimmed", replicas=[first.id, second.id]).fill(35)
    log.wait_offloaded()
    log.delete_records(15)
    log.fill(20).wait_offloaded()
    log.move(third, second)  # the new leader has learned of the old segments from their list
    log.check(15)
    assert kclient.errors(log.fetch(14)) == {"OFFSET_OUT_OF_RANGE"}
    assert log.offset(0) == 15
    log.wait_remote(10, 20, 30, 40)


# ---- work that was stuck, or grew without a bound

def test_kafka_15388_a_read_goes_on_behind_the_compacted_end_of_a_segment(tier):
    log = tier.topic("gaps", KEEPS_LOCAL | {"remote.storage.enable": None})
    for number in range(35):
        log.fill(1, key=b"%d" % number if number % 10 < 6 or number > 20 else b"same")
    log.configure({"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01})
    for offset in 6, 7, 8, 9, 16, 17, 18:
        del log.records[offset]
    log.wait(lambda: dict(log.read()) == log.records, "the compaction")
    log.configure({"cleanup.policy": "delete", "remote.storage.enable": "true",
                   "local.retention.bytes": 1})
    assert log.wait_offloaded() == 30
    for offset, following in (6, 10), (9, 10), (17, 19):
        got = committed(log.first_records(offset))
        assert next(at for at, _ in got if at >= offset) == following
    log.check()


def test_kafka_16511_and_17428_overlapping_and_half_copied_segments_are_deleted(tier):
    log = overlapping(tier, "leaky")
    with log.failing(stores.DOWN, "PUT", MANIFEST):
        log.fill(40).wait(lambda: 80 in map(start_of, log.requests("PUT", MANIFEST)), "half a copy")
        with log.failing(stores.DOWN, "PUT"):  # the old leader may have one in flight
            log.lead(tier.brokers[0])
            log.delete_records(125)
            log.wait_remote()
    log.check(125)


def test_kafka_17995_a_retention_time_above_the_present_time_stops_no_deletion(tier):
    log = tier.topic("endless", {"retention.ms": 2**63 - 1, "local.retention.ms": 2 * now_ms(),
                                 **barely_keeping(34)}).fill(35)
    assert log.wait_offloaded() == 30
    log.wait_start(10)
    log.wait_remote(10, 20)


def test_kafka_20609_a_record_from_the_future_keeps_no_segment_on_the_disk(tier):
    log = tier.topic("future", KEEPS_LOCAL | {"local.retention.ms": 200})
    log.fill(1, time_ms=now_ms() + HOUR_MS // 2).fill(24)
    log.wait(lambda: all(0 not in log.local(n) for n in tier.brokers), "the first segment goes")
    log.check()


def test_kafka_16780_read_committed_asks_for_no_index_of_distant_segments(tier):
    log = tier.topic("distant").fill(105)
    log.wait_offloaded()
    log.first_records(0, limit=BATCH_BYTES)
    assert max(map(start_of, log.requests("GET", INDEXES)), default=0) < 50


def test_kafka_14915_19462_and_19763_many_partitions_are_read_within_the_limits(tier):
    def sizes(max_bytes):
        response = leader.ask("fetch", 11, replica_id=-1, max_wait_ms=500, min_bytes=1,
                              max_bytes=max_bytes, topics=[log.wanted(0) for log in logs])
        assert not kclient.errors(response)
        return [len(t["partitions"][0]["records"]) for t in response["responses"]]

    def peak_mb():
        with open(f"/proc/{leader.process.pid}/status", encoding="utf-8") as status:
            return int(status.read().split("VmHWM:")[1].split()[0]) >> 10

    leader, logs = tier.brokers[0], [tier.topic(f"many{i}").fill(15) for i in range(4)]
    for log in logs:
        log.wait_offloaded()
    tier.wait(lambda: all(sizes(1 << 20)), "one response has records of all partitions")
    assert 0 < sum(sizes(SEGMENT_BYTES + 100)) <= SEGMENT_BYTES + 100

    # The budget is 16 MB, and the consumers want 100 MB of 40 different places at the same time.
    log = tier.topic("wide", ALONE | {"internal.segment.bytes": 1 << 20}, [leader.id])
    kcat(leader, "-P", "-t", log.topic, "-X", "batch.num.messages=1",
         stdin=("x" * 100_000 + "\n") * 401)
    assert log.wait_offloaded() == 400
    before, wanting = peak_mb(), {}
    with contextlib.ExitStack() as stack:
        for i in range(100):
            wanting[stack.enter_context(kwire.Conn(leader.port))] = i % 40 * 10
        log.wait(lambda: not fetch_at_once(log, wanting), "each consumer gets records")
    assert peak_mb() - before < 16 + 16


def fetch_at_once(log, wanting):
    """`wanting` has an offset for each connection. Those that get records are taken out."""
    for conn, offset in wanting.items():
        conn.send(conn.frame("fetch", 11, {"replica_id": -1, "max_wait_ms": 500, "min_bytes": 1,
                                           "topics": [log.wanted(offset)]}))
    for conn, offset in list(wanting.items()):
        response = conn.answer("fetch", 11)
        assert not kclient.errors(response)
        if records := response["responses"][0]["partitions"][0]["records"]:
            assert next(batches(records))[0] == offset
            del wanting[conn]
    return wanting


def test_kafka_15511_a_damaged_index_is_not_kept(tier):
    log = tier.topic("index").fill(25)
    log.wait_offloaded()
    name = log.objects(INDEXES)[0]
    whole = tier.store.get(name)
    tier.store.put(name, bytes(byte ^ 0x55 for byte in whole))
    log.wait(lambda: log.fetch(5)["error_code"], "an error")
    assert "OFFSET_OUT_OF_RANGE" not in kclient.errors(log.fetch(5))
    tier.store.put(name, whole)
    log.wait(lambda: log.fetch(5)["records"], "the index is read again")
    log.check()


def test_redpanda_26052_copies_go_on_when_the_log_begins_inside_a_local_segment(tier):
    log = tier.topic("inside", KEEPS_LOCAL).fill(15)
    log.wait_remote(0)
    log.configure({"remote.log.copy.disable": "true"})
    log.fill(30).delete_records(25)
    log.configure({"remote.log.copy.disable": "false", "local.retention.bytes": 1})
    assert log.wait_offloaded() == 40
    log.wait_remote(20, 30)
    assert log.offset(EARLIEST) == 25
    log.check(25)
