# SPDX-License-Identifier: Apache-2.0
"""Clients notice nothing of tiered storage, and a topic's keys do what they do in Kafka."""
import struct
import time

import administer
import harness
import kafka_java
import kclient
import kwire
import pytest
import stores
from brokers import kcat
from kcat_steps import consume
from tiered import (
    BATCH_BYTES,
    EARLIEST,
    FIRST_LOCAL,
    KEEPS_LOCAL,
    LAST_UPLOADED,
    LATEST,
    MAX_TIME,
    NEXT_TO_UPLOAD,
    SEGMENT_BYTES,
    TieredCluster,
    committed,
)

REJECT, HOUR_MS = 3, 3600_000
OFF = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}


def lines(log):
    return "".join(f"{value.decode()}\n" for _, value in sorted(log.records.items()))


def delete_topic(log):
    log.client.ask("delete_topics", 4, topic_names=[log.topic], timeout_ms=60000)


def wait_removed(log):
    log.cluster.wait(lambda: not [name for name in log.cluster.objects()
                                  if f"{log.topic}-" in name], log.cluster.objects)


# ---- reading

def test_the_special_offsets(tier):
    def offsets():
        return list(map(log.offset, (EARLIEST, FIRST_LOCAL, LAST_UPLOADED, NEXT_TO_UPLOAD, LATEST)))

    log = tier.topic("special")
    assert offsets() == [0, 0, -1, -1, 0]
    log.fill(35).wait_offloaded()
    assert offsets() == [0, 30, 29, 30, 35]
    log.wait_remote(0, 10, 20)
    part = log.first_records(5)
    assert (next(committed(part)), part["log_start_offset"]) == ((5, log.records[5]), 0)


@pytest.mark.parametrize("codec", ["zstd", *harness.long("none", "gzip")])
def test_librdkafka_reads_both_tiers(tier, codec):
    log = tier.topic(f"kcat-{codec}", {"internal.segment.bytes": 20000})
    node, text = tier.brokers[0], "".join(f"{i} {i**7:x}\n" for i in range(5000))
    kcat(node, "-P", "-t", log.topic, "-z", codec, "-X", "batch.num.messages=100",
         "-X", "enable.idempotence=true", stdin=text)
    assert log.wait_offloaded() > 1000
    quick = ["-X", "fetch.wait.max.ms=10"]
    assert consume(node, log.topic, *quick) == text
    assert consume(node, log.topic, *quick, "-o", 777, "-c", 1) == f"777 {777**7:x}\n"


def test_small_fetches_share_the_requests_to_the_store(tier):
    log = tier.topic("shared").fill(25)
    fetches = log.wait_offloaded()
    before = len(log.requests("GET", ".log"))
    for offset in range(fetches):
        assert log.records[offset] in log.first_records(offset, limit=1)["records"]
    assert 0 < len(log.requests("GET", ".log")) - before <= fetches / 2


@pytest.mark.long
@pytest.mark.parametrize("version", [0, 2, 4, 12])
def test_old_versions_of_fetch(tier, version):
    """Before version 4 the broker converts the batches to an old format."""
    log = tier.topic(f"old{version}").fill(25)
    log.wait_offloaded()
    for offset in 0, 9, 13, 20:
        data = log.first_records(offset, version=version)["records"]
        base, size, magic = struct.unpack_from(">qi4xb", data)
        assert (base, magic) == (offset, min(version // 2, 2))
        assert log.records[offset] in data[:12 + size]


@pytest.mark.long
def test_a_client_with_tls(tmp_path):
    with TieredCluster(tmp_path, ["broker,controller"]).secure() as c:
        log = c.start().topic("secret", {"internal.segment.bytes": 1 << 20})
        node, text = c.nodes[0], "".join(f"{i:01000}\n" for i in range(3000))
        kcat(node, "-P", "-t", log.topic, "-X", "batch.num.messages=100", stdin=text)
        assert log.wait_offloaded() > 1000
        login = {"security.protocol": "SASL_SSL", "ssl.ca.location": c.authority.trust,
                 "sasl.mechanism": "PLAIN", "sasl.username": "node", "sasl.password": "secret",
                 "fetch.wait.max.ms": 10}
        assert consume(node, log.topic, "-b", node.login_address,
                       *(f"-X{k}={v}" for k, v in login.items())) == text


def test_searches_by_time(tier):
    log, base = tier.topic("times"), int(time.time() * 1000) - HOUR_MS
    times = [base + 10 * i for i in range(35)]
    times[7], times[14] = base, base + 1000  # one is late, and one is the greatest
    for time_ms in times:
        log.fill(1, time_ms=time_ms)
    log.wait_offloaded()
    for wanted in 0, base + 1, base + 65, base + 100, base + 200, base + 1000, base + 1001:
        assert log.offset(wanted) == next((i for i, t in enumerate(times) if t >= wanted), -1)
    assert log.offset(MAX_TIME) == 14
    log.delete_records(15)
    assert (log.offset(0), log.offset(base + 305), log.offset(MAX_TIME)) == (15, 31, 34)


def test_read_committed_over_several_segments_and_both_tiers(tier):
    log = tier.topic("ledger")
    kept, lost = log.client.producer("kept"), log.client.producer("lost")
    for _ in range(12):
        log.fill(1, kept).fill(1, lost).fill(1)
    log.end(kept)
    assert log.offset(LAST_UPLOADED) < 1  # the open transaction begins there
    log.end(lost, commits=False)
    assert log.wait_offloaded() == 30  # its marker is on the disk
    for _ in range(2):
        log.check()
        assert log.read(13) == [r for r in sorted(log.records.items()) if r[0] >= 13]
        assert consume(tier.brokers[0], log.topic, "-X", "fetch.wait.max.ms=10") == lines(log)
        log.fill(10).wait_offloaded()
        log.lead(tier.brokers[1])


def test_a_share_group_with_dead_letters(tier):
    def ask(request, epoch, acknowledged=(), **values):
        return conn.ask(request, 1, {
            "group_id": "queue", "member_id": "A" * 21 + "Q", "share_session_epoch": epoch,
            "topics": [{"topic_id": topic_id, "partitions": [
                {"partition_index": 0, "acknowledgement_batches": acknowledged}]}], **values})

    def take():
        response = ask("share_fetch", 0, max_wait_ms=500, min_bytes=1, max_bytes=1 << 20,
                       max_records=100, batch_size=100)
        assert kclient.errors(response) <= kclient.RETRIABLE
        for part in (p for t in response["responses"] for p in t["partitions"]):
            got = {at: value for at, value in committed({**part, "aborted_transactions": []})
                   if any(r["first_offset"] <= at <= r["last_offset"]
                          for r in part["acquired_records"])}
            assert not set(got) & set(taken)
            assert not kclient.errors(ask("share_acknowledge", -1, [
                {"first_offset": at, "last_offset": at,
                 "acknowledge_types": [REJECT if at in rejected else kclient.ACCEPT]}
                for at in got]))
            taken.update(got)
        return len(taken) >= len(log.records)

    log, taken, rejected = tier.topic("queue").fill(8), {}, (3, 17, 31)
    k, topic_id = log.client, log.client.topic_id(log.topic)
    log.fill(5, me := k.producer("clerk")).end(me, commits=False)
    log.fill(21).wait_offloaded()
    letters = tier.topic("dlq.queue", {"errors.deadletterqueue.group.enable": "true"})
    for key, value in {"errors.deadletterqueue.topic.name": letters.topic,
                       "errors.deadletterqueue.copy.record.enable": "true",
                       "share.isolation.level": "read_committed"}.items():
        k.configure(kclient.GROUP, "queue", key, value)
    k.share_from_the_start("queue")
    k.join("share", "queue", log.topic)
    with kwire.Conn(log.leader().port) as conn:
        log.wait(take, "all records are taken")
    assert taken == log.records
    letters.wait(lambda: len(letters.read()) >= len(rejected), "the dead letters")
    assert sorted(value for _, value in letters.read()) == sorted(map(taken.get, rejected))


@pytest.mark.long
def test_followers_serve_the_bucket_to_their_racks(tier):
    log = tier.topic("racks").fill(35)
    log.wait_offloaded()
    for node in tier.brokers[1:]:
        log.check(node=node)
    assert consume(tier.brokers[0], log.topic, "-X", f"client.rack=rack{tier.brokers[2].id}",
                   "-X", "fetch.wait.max.ms=10") == lines(log)


@pytest.mark.long
@pytest.mark.parametrize("release", [kafka_java.RELEASE, kafka_java.RELEASE_4])
def test_java(tier, release):
    def offset(when):
        return int(kafka_java.tool(node, "GetOffsetShell", "--topic", log.topic, "--time", when,
                                   release=kafka_java.RELEASE_4).split(":")[-1])

    log, node = tier.topic(f"java-{release}").fill(5), tier.brokers[0]
    log.fill(20, me := log.client.producer("java")).end(me, commits=False)
    first_local = log.fill(20).wait_offloaded()
    assert kafka_java.tool(node, "consumer.ConsoleConsumer", "--topic", log.topic,
                           "--from-beginning", "--isolation-level", "read_committed",
                           "--max-messages", len(log.records), release=release) == lines(log)
    assert list(map(offset, ("earliest", "earliest-local", "latest-tiered", 1))) == [
        0, first_local, first_local - 1, 0]


# ---- what goes when

def test_delete_records(tier):
    log = tier.topic("deleted").fill(35)
    log.wait_offloaded()
    log.delete_records(15)
    log.check(15)
    assert kclient.errors(log.fetch(14)) == {"OFFSET_OUT_OF_RANGE"}
    log.wait_remote(10, 20)
    log.delete_records(33)
    log.wait_remote()
    log.fill(10).wait_offloaded()
    log.check(33)


def test_retention_by_size_covers_both_tiers(tier):
    log = tier.topic("sized", {"local.retention.bytes": SEGMENT_BYTES}).fill(55)
    log.wait(lambda: all(log.local(n) == [40, 50] for n in tier.brokers), "the local retention")
    log.configure({"retention.bytes": 30 * BATCH_BYTES})
    log.wait_start(20)  # never less than the limit stays
    log.wait_remote(20, 30, 40)
    log.configure({"retention.bytes": 1, "local.retention.bytes": 1})
    log.wait_start(50)
    log.wait_remote()


def test_retention_by_time_covers_both_tiers(tier):
    log, now_ms = tier.topic("timed"), int(time.time() * 1000)
    log.fill(15, time_ms=now_ms - 4 * HOUR_MS).fill(20, time_ms=now_ms - 2 * HOUR_MS)
    log.wait_offloaded()
    log.configure({"retention.ms": 3 * HOUR_MS})
    log.wait_start(10)
    log.wait_remote(10, 20)
    log.configure({"retention.ms": HOUR_MS})
    log.wait_start(35)
    log.wait_remote()


@pytest.mark.long
def test_an_idle_topic_leaves_the_disks(tier):
    log = tier.topic("idle", KEEPS_LOCAL).fill(5)
    log.configure({"local.retention.ms": 100})
    log.wait(lambda: all(log.local(n) == [5] for n in tier.brokers), "the active segment goes")
    log.check()
    assert log.offset(MAX_TIME) in range(5)


@pytest.mark.long
def test_a_copy_waits_for_its_lag(tier):
    log = tier.topic("lagging", KEEPS_LOCAL | {"remote.copy.lag.ms": HOUR_MS,
                                               "remote.copy.lag.bytes": 2 * SEGMENT_BYTES})
    log.fill(45).wait_remote(0, 10)
    log.fill(4).check()
    assert log.remote() == [0, 10]
    log.configure({"remote.copy.lag.ms": 1})
    log.wait_remote(0, 10, 20, 30)


@pytest.mark.long
def test_without_copies_the_bucket_is_still_read(tier):
    log, witness = tier.topic("frozen").fill(25), tier.topic("witness")
    log.wait_offloaded()
    node, key = tier.brokers[0], "remote.log.copy.disable"
    assert administer.configure(node.port, kclient.TOPIC, log.topic, key,
                                "true") == "INVALID_CONFIG"
    log.configure(KEEPS_LOCAL | {key: "true"})
    log.fill(20)
    witness.fill(25).wait_offloaded()
    assert (log.remote(), log.local(node)) == ([0, 10], [20, 30, 40])
    log.check()
    log.configure({"retention.bytes": 10 * BATCH_BYTES})
    log.wait_start(30)
    log.wait_remote()


@pytest.mark.long
def test_tiering_is_turned_off_only_with_the_deletion_of_the_objects(tier):
    log = tier.topic("off").fill(25)
    log.wait_offloaded()
    for value in "false", None:
        assert administer.configure(tier.brokers[0].port, kclient.TOPIC, log.topic,
                                    "remote.storage.enable", value) == "INVALID_CONFIG"
    log.configure(OFF)
    log.wait_start(20)
    log.wait_remote()
    log.fill(20).lead(tier.brokers[1])
    log.check(20)
    log.configure({"remote.storage.enable": "true"})
    assert log.wait_offloaded() == 40
    log.check(20)


def test_a_deleted_topic_leaves_nothing_and_its_name_can_be_used_again(tier):
    log = tier.topic("again").fill(25)
    log.wait_offloaded()
    with log.failing(stores.DOWN, "DELETE"):
        old = set(log.objects())
        delete_topic(log)
        log.wait(lambda: log.requests("DELETE"), "a deletion fails")
        log = tier.topic("again")
        log.written = 1000
        log.fill(15).wait_offloaded()
        log.check()
    log.wait(lambda: not old & set(log.objects()), "the old objects go")
    log.wait_remote(0)
    log.check()
    delete_topic(log)
    wait_removed(log)


@pytest.mark.long
def test_a_deletion_goes_on_after_a_crash_of_all(tier):
    log = tier.topic("crashed").fill(25)
    log.wait_offloaded()
    with log.failing(stores.HANG, "DELETE"):
        delete_topic(log)
        log.wait(lambda: log.requests("DELETE"), "a deletion begins")
        tier.kill()
    tier.start()
    wait_removed(log)


@pytest.mark.long
def test_a_topic_is_deleted_while_its_only_replica_is_down(tier):
    node = tier.brokers[2]
    log = tier.topic("absent", {"min.insync.replicas": 1}, [node.id]).fill(25)
    log.wait_offloaded()
    node.stop()
    delete_topic(log)
    node.start()
    wait_removed(log)
