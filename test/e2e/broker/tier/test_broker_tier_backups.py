# SPDX-License-Identifier: Apache-2.0
"""What the backup has of a partition. A test writes a topic in a shared cluster, and restores it in
a new one from a copy of the bucket."""
import base64
import pathlib
import shutil
import time

import kclient
import kshell
import kwire
import points
import pytest
import stores
from points import (
    PACKS,
    POINTS,
    copy_of,
    empty_cluster,
    moved,
    names_in,
    packs_of,
    restore,
    restored,
    saved,
    wait_saved,
)
from tiered import (
    FIRST_LOCAL,
    LATEST,
    LOG,
    MANIFEST,
    SEGMENT_BYTES,
    TIERED,
    Log,
    TieredCluster,
    start_of,
)

GOLDEN = pathlib.Path(__file__).parents[3] / "golden/kafka/tier"
NODES = ["controller", "broker", "broker"]
SETTINGS = {**points.QUICK_ROUNDS, "remote.log.backup.retention.ms": 1000,
            "log.cleaner.backoff.ms": 50, "auto.leader.rebalance.enable": "false"}
COMPACTED = {**points.COMPACTED, "min.cleanable.dirty.ratio": 0}


def run_cluster(folder):
    with (stores.FaultyS3(folder / "store") as store,
          TieredCluster(folder, NODES, SETTINGS, store) as c):
        yield c.start().wait_brokers_known()
        for node in c.brokers:
            node.stop()


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    yield from run_cluster(tmp_path_factory.mktemp("old"))


@pytest.fixture(scope="module")
def new(tmp_path_factory):
    yield from run_cluster(tmp_path_factory.mktemp("new"))


def ask_restore(cluster, topic, topic_id, settings=None, **more):
    """Sends RestoreTopic until it has ended, and returns the last response."""
    def attempt():
        response = cluster.brokers[1].ask("restore_topic", 0, **{
            "topic": topic, "topic_id": topic_id, "partitions": 1, "replication_factor": 2,
            "configs": [{"name": k, "value": str(v)} for k, v in settings.items() if v is not None],
            **more})
        return (response["is_done"] or response["error_code"]) and response

    settings = {"internal.segment.bytes": SEGMENT_BYTES, **TIERED, **(settings or {})}
    return kclient.Client(cluster.brokers).wait(attempt, "the restore ends")


def first_partition(*args, **more):
    response = ask_restore(*args, **more)
    assert response["is_done"], response
    return response["partitions"][0]


def refusal(*args, **more):
    return kwire.error_names()[ask_restore(*args, **more)["error_code"]]


def wait_only_tail(log):
    """Waits until the closed segments are only in the bucket, and not in the backup's packs."""
    floor = log.wait_offloaded()
    log.wait(lambda: (part := saved(log)) and part["log"]["floor"] == floor, "the floor rises")
    wait_saved(log)
    return floor


def test_a_tiered_log_returns_with_its_start_its_tail_and_its_transactions(old, tmp_path):
    log = old.topic("whole").fill(12)
    done, undone, forgotten = (log.client.producer(name) for name in ("done", "undone", "open"))
    log.fill(3, undone).fill(3, done).end(undone, commits=False)
    log.fill(4).fill(2, done).end(done)
    log.fill(2, forgotten).fill(15).fill(1, forgotten).delete_records(3)
    end, topic_id = log.offset(LATEST), log.client.topic_id("whole")
    log.wait(lambda: log.offset(FIRST_LOCAL) >= 20, "two segments are only in the bucket")
    wait_saved(log, start=3)

    with restored(tmp_path, copy_of(old.store, tmp_path), "whole", nodes=2) as c:
        copy, (topic,) = moved(log, c), c.report["topics"]
        assert abs(topic["backup_at"] / 1000 - time.time()) < 600, topic
        copy.check(3)
        assert (copy.offset(LATEST), copy.client.topic_id("whole")) == (end + 1, topic_id)
        assert log.me["producer_id"] > 1e15 and copy.client.producer()["producer_id"] > 1e15
        copy.fill(12).lead(next(n for n in c.brokers if n is not copy.leader()))
        copy.check(3)
        wait_saved(copy, start=3)
        assert refusal(c, "whole", topic_id) == "TOPIC_ALREADY_EXISTS"


def test_an_open_transaction_that_began_in_a_tiered_segment_is_aborted(old, new):
    log = old.topic("late").fill(5)
    me = log.client.producer("late")
    log.fill(10, me).end(me)
    log.fill(10).wait_offloaded()
    for name in log.objects():  # as if Kafka had copied one
        if start_of(name) == 0:
            new.store.put(name, old.store.get(name))
    part = first_partition(new, "late", log.client.topic_id("late"))
    assert (part["end"], part["backup_ms"], part["aborted_transactions"]) == (11, -1, 1), part
    copy = moved(log, new)
    copy.records = {at: value for at, value in log.records.items() if at < 5}
    copy.fill(1).check()


@pytest.mark.parametrize("topic", ["plain", "zstd"])
def test_a_bucket_of_kafka_is_restored_from_its_manifests(new, topic):
    manifest = (GOLDEN / (topic + MANIFEST)).read_text()
    topic_id, segment_id = (manifest.split(f'"{key}":"')[1][:22] for key in ("topicId", "id"))
    for suffix in LOG, ".indexes", MANIFEST:
        new.store.put(f"{topic}-{topic_id}/0/{0:020}-{segment_id}{suffix}",
                      (GOLDEN / (topic + suffix)).read_bytes())
    part = first_partition(new, topic, base64.urlsafe_b64decode(topic_id + "=="))
    assert (part["start"], part["end"], part["missing"]) == (0, 10, None), part
    log = Log(new, topic)
    assert log.read()[0][0] == 0 and min(log.fill(1).records) == 10


def test_a_compacted_backup_stays_bounded_and_has_the_last_values(old, tmp_path):
    def stored_bytes():
        copy = copy_of(old.store, tmp_path)
        return sum(copy.get(name).count(b"#") for name in names_in(copy, PACKS))

    log, last = old.topic("keys", {**COMPACTED, "internal.segment.bytes": 16000}), {}
    me = log.client.producer()
    for n in range(18):
        value = f"{n}".ljust(15000, "#").encode()
        last[n % 3] = log.append(me, n, value, key=b"%d" % (n % 3)), value
        if n % 4 == 0:
            wait_saved(log)
    wait_saved(log)
    log.wait(lambda: stored_bytes() < 100000, "the backup has shrunk")
    with restored(tmp_path, copy_of(old.store, tmp_path), "keys") as c:
        assert moved(log, c).read()[-3:] == sorted(last.values())

    log.configure({"cleanup.policy": "delete"})
    log.wait(lambda: stored_bytes() < 1000, "the packs are deleted")


@pytest.mark.parametrize(("key", "out", "back"), [("cleanup.policy", "delete", "compact"),
                                                  ("remote.log.backup.enable", "false", "auto")])
def test_an_idle_topic_leaves_the_backup_and_joins_it_again(old, tmp_path, key, out, back):
    log = old.topic("again-" + out, COMPACTED).fill(5, key=b"k")
    wait_saved(log)
    log.configure({key: out})
    log.wait(lambda: not saved(log), "it has left")
    log.configure({key: back})
    wait_saved(log)
    with restored(tmp_path, copy_of(old.store, tmp_path), log.topic) as c:
        moved(log, c).check()


def test_a_damaged_pack_is_named_and_leaves_nothing_behind(old, tmp_path):
    log = old.topic("torn").fill(25)
    floor = wait_only_tail(log)
    bucket, last = copy_of(old.store, tmp_path), log.records[24]
    damaged = [name for name in names_in(bucket, PACKS) if last in bucket.get(name)]
    for name in damaged:
        bucket.flip(name, bucket.get(name).index(last))
    with empty_cluster(tmp_path, bucket) as c:
        (failure,) = restore(c, "torn", code=kshell.NO)["failures"]
        assert any(name in failure for name in damaged), failure
        c.wait(lambda: not c.brokers[0].folders("torn-*"), "the folder is deleted")

        losses = str(restore(c, "torn", "--force")["losses"])
        assert any(name in losses for name in damaged), losses
        copy = moved(log, c)
        end = copy.offset(LATEST)
        assert floor <= end < 25
        copy.records = {at: value for at, value in log.records.items() if at < end}
        copy.check()


def test_a_missing_segment_needs_consent_and_costs_no_other_object(old, tmp_path):
    log = old.topic("holed").fill(21)
    wait_only_tail(log)  # or else one extent may also have the second segment's records
    wait_only_tail(log.fill(14))
    bucket = copy_of(old.store, tmp_path)
    for name in names_in(bucket, POINTS)[:-1]:
        bucket.delete(name)
    bucket.delete(log.objects(MANIFEST)[1])
    with empty_cluster(tmp_path, bucket) as c:
        assert "offsets 10 to 19" in restore(c, "holed", code=kshell.NO)["failures"][0]
        restore(c, "holed", "--force")
        copy = moved(log, c)
        copy.fill(10).wait_offloaded()
        copy.check(20)
        assert copy.remote() == [0, 20, 30]


@pytest.mark.long
def test_a_large_tail_and_an_old_folder_are_both_kept(old, tmp_path):
    """The tail needs many reads, and the log begins inside a batch."""
    settings = {**COMPACTED, "cleanup.policy": "compact,delete", "min.compaction.lag.ms": 1 << 40,
                "internal.segment.bytes": 3 << 20}
    log, values = old.topic("large", settings), [bytes([n]) * 300000 for n in range(3)]
    batch = kwire.batch(values, keys=[b"k"] * 3, time=int(time.time() * 1000))
    with old.store.failing(stores.FULL, lambda _, name: name.startswith(PACKS)):
        for _ in range(20):
            log.ask("produce", 8, acks=-1, timeout_ms=10000, topic_data=[
                {"name": "large", "partition_data": [{"index": 0, "records": batch}]}])
        log.records = dict(enumerate(values * 20))
        log.delete_records(1)
    wait_saved(log, start=1)
    with empty_cluster(tmp_path, copy_of(old.store, tmp_path)) as c:
        shutil.copytree(old.brokers[0].folders("large-0")[0], f"{c.brokers[0].data}/large-0")
        restore(c, "large")
        assert len(c.brokers[0].folders("large-0*-stray")) == 1
        moved(log, c).check(1)
    kshell.Shell(old.addresses).ok("topic", "delete", "large", "--yes")


@pytest.mark.parametrize("event", ["created", "stopped"])
def test_an_interrupted_restore_leaves_no_log(old, tmp_path, event):
    log = old.topic(event, COMPACTED).fill(5, key=b"k")
    wait_saved(log)
    with copy_of(old.store, tmp_path, stores.FaultyS3) as bucket, empty_cluster(tmp_path,
                                                                                bucket) as c:
        node = c.brokers[0]
        with bucket.failing(stores.HANG, lambda verb, name: verb == "GET" and PACKS in name):
            command = kshell.Shell(c.addresses).start("tier", "restore", "--yes", event)
            c.wait(lambda: any(verb == "GET" and PACKS in name for verb, name in bucket.seen()),
                   "the records are asked for")
            if event == "created":
                other = c.topic(event)
            else:
                command.kill()
                node.stop()
                assert not node.folders(f"{event}-*")
        printed = b"".join(command.communicate(timeout=kshell.WAIT_S))
        if event == "created":
            assert command.returncode == kshell.NO and b"during the restore" in printed, printed
            assert other.fill(1).read() == list(other.records.items())
            assert len(node.folders(f"{event}-*")) == 1
        else:
            restore(c.start(), event)
            moved(log, c).check()


def test_a_new_leader_keeps_the_extents(tmp_path):
    with empty_cluster(tmp_path, stores.Folder(tmp_path / "bucket"), 2) as c:
        log = c.topic("moved", COMPACTED).fill(5, key=b"k")
        wait_saved(log)
        before = saved(log)
        log.lead(c.brokers[1])
        wait_saved(log.fill(1, key=b"k"))
        assert saved(log)["log"]["leader_epoch"] > before["log"]["leader_epoch"]
        assert saved(log)["saved"]["extents"][:-1] == before["saved"]["extents"]


def test_a_missing_pack_is_replaced_and_a_stray_one_is_deleted(old, tmp_path):
    log = old.topic("mended", {**COMPACTED, "min.compaction.lag.ms": 1 << 40}).fill(5, key=b"k")
    wait_saved(log)
    lost, *_ = log.wait(lambda: packs_of(log), "it has a pack")
    stray = lost[:-3] + ("000" if lost[-3:] != "000" else "001")
    old.store.put(stray, b"what a crash has left")
    old.store.delete(lost)
    log.wait(lambda: len(packs_of(log)) == len({
        (x["round"], x["nonce"]) for x in saved(log)["saved"]["extents"]}), "a new copy")
    wait_saved(log.fill(1, key=b"k"))
    log.wait(lambda: stray not in old.objects(), "the stray pack is deleted")
    with restored(tmp_path, copy_of(old.store, tmp_path), "mended") as c:
        moved(log, c).check()


@pytest.mark.parametrize("fault", ["FULL", "LOSE_RESPONSE"])
@pytest.mark.parametrize("folder", [PACKS, POINTS], ids=["packs", "points"])
def test_a_backup_catches_up_after_failed_writes(old, tmp_path, fault, folder):
    def is_write(verb, name):
        return verb == "PUT" and name.startswith(folder)

    log = old.topic(f"{fault}-{folder.split('/')[-2]}").fill(2)
    wait_saved(log)
    with old.store.failing(getattr(stores, fault), is_write):
        before = len(old.store.seen())
        log.fill(2)
        log.wait(lambda: any(is_write(*r) for r in old.store.seen()[before:]), "an attempt")
        log.fill(2)
    wait_saved(log)
    with restored(tmp_path, copy_of(old.store, tmp_path), log.topic) as c:
        moved(log, c).check()


def test_other_topics_come_back_empty_and_wrong_requests_are_refused(new):
    plain, topic_id = {"remote.storage.enable": None}, bytes(range(16))
    for error, topic, more in [
            ("INVALID_TOPIC", "__consumer_offsets", {}), ("INVALID_TOPIC", "a/b", {}),
            ("INVALID_PARTITIONS", "t", {"partitions": 0}),
            ("INVALID_REPLICATION_FACTOR", "t", {"replication_factor": 3}),
            ("INVALID_CONFIG", "t", {"settings": {"cleanup.policy": "compact"}})]:
        assert refusal(new, topic, topic_id, **more).startswith(error)
    assert refusal(new, "t", bytes(16)) == "INVALID_REQUEST"
    part = first_partition(new, "empty", topic_id, plain, partitions=2)
    assert (part["end"], part["backup_ms"]) == (0, -1)
    for index in 0, 1:
        Log(new, "empty", index).fill(1).check()
    assert len({Log(new, "empty", index).leader() for index in (0, 1)}) == 2
