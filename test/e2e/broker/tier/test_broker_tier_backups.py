# SPDX-License-Identifier: Apache-2.0
"""The backups of partitions, and the request RestoreTopic. A test writes a topic in one cluster and
copies its objects to the bucket of another, in which it is then restored."""
import base64
import pathlib
import shutil
import struct
import time

import kclient
import kwire
import pytest
import stores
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
SETTINGS = {"remote.log.backup.max.lag.ms": 100, "log.cleaner.backoff.ms": 50,
            "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false"}
COMPACTED = {"remote.storage.enable": None, "local.retention.bytes": None, "retention.ms": None,
             "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}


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


class Backup:
    """The objects under .reeve/partitions of one Log."""

    def __init__(self, log):
        self.log, self.store, self.id = log, log.cluster.store, log.client.topic_id(log.topic)
        self.text = base64.urlsafe_b64encode(self.id).decode()[:22]
        self.folder = f".reeve/partitions/{self.text}/0/"

    def state(self):
        """The writer's epoch, the start, the end, and the size of each piece by its name."""
        if self.folder + "state" not in self.store.names():
            return -1, -1, -1, {}
        data, pieces = self.store.get(self.folder + "state"), {}
        writer, start, end, epochs = struct.unpack_from(">8xi16xqqi", data)
        (first,) = struct.unpack_from(">q", data, 52 + 12 * epochs)
        for behind, nonce, epoch, size in struct.iter_unpack(">qQiI5x", data[60 + 12 * epochs:-4]):
            pieces[f"{self.folder}{first:020}-{epoch:010}-{nonce:020}.log"], first = size, behind
        return writer, start, end, pieces

    def pieces(self):
        return [n for n in self.store.names() if n.startswith(self.folder) and n.endswith(LOG)]

    def wait(self, start=0):
        """Waits until the backup has all records, and the folder has no other pieces."""
        def is_complete():
            _, first, end, pieces = self.state()
            return (first, end, list(pieces)) == (start, self.log.offset(LATEST), self.pieces())
        self.log.wait(is_complete, "the backup is complete")
        return self

    def copy_to(self, cluster):
        """Returns the Log that the other cluster has after a restore. The topic must be at rest."""
        def attempt():
            names = [n for n in self.store.names() if self.text in n]
            try:
                objects = {n: self.store.get(n) for n in names}
            except FileNotFoundError:
                return None
            return names == [n for n in self.store.names() if self.text in n] and objects

        for name, data in self.log.wait(attempt, "the objects are at rest").items():
            cluster.store.put(name, data)
        copy = Log(cluster, self.log.topic)
        copy.records, copy.written = dict(self.log.records), self.log.written
        return copy


def ask_restore(cluster, topic, topic_id, settings=None, **more):
    settings = {"internal.segment.bytes": SEGMENT_BYTES, **TIERED, **(settings or {})}
    return cluster.brokers[1].ask("restore_topic", 0, **{
        "topic": topic, "topic_id": topic_id, "partitions": 1, "replication_factor": 2, "configs": [
            {"name": k, "value": str(v)} for k, v in settings.items() if v is not None], **more})


def restore(cluster, *args, **more):
    """The last response."""
    def attempt():
        response = ask_restore(cluster, *args, **more)
        return (response["is_done"] or response["error_code"]) and response
    return kclient.Client(cluster.brokers).wait(attempt, "the restore ends")


def restored(*args, **more):
    """What the response says of partition 0."""
    response = restore(*args, **more)
    assert response["is_done"], response
    return response["partitions"][0]


def refusal(*args, **more):
    response = restore(*args, **more)
    return kwire.error_names()[response["error_code"]], response["error_message"]


def test_a_tiered_log_returns_with_its_start_its_tail_and_its_transactions(old, new):
    log = old.topic("whole").fill(12)
    done, undone, forgotten = (log.client.producer(name) for name in ("done", "undone", "open"))
    log.fill(3, undone).fill(3, done).end(undone, commits=False)
    log.fill(4).fill(2, done).end(done)
    log.fill(2, forgotten).fill(15).fill(1, forgotten).delete_records(3)
    end, backup = log.offset(LATEST), Backup(log)
    log.wait(lambda: log.offset(FIRST_LOCAL) >= 20, "two segments are only in the bucket")
    copy = backup.wait(3).copy_to(new)

    part = restored(new, "whole", backup.id, partitions=3)
    assert (part["start"], part["end"], part["aborted_transactions"]) == (3, end + 1, 1), part
    assert part["missing"] is None and abs(part["backup_ms"] / 1000 - time.time()) < 600, part
    copy.check(3)
    assert copy.client.topic_id("whole") == backup.id
    assert log.me["producer_id"] > 1e15 and copy.client.producer()["producer_id"] > 1e15
    copy.fill(12).lead(new.brokers[0])
    copy.check(3)
    copy.wait(lambda: Backup(copy).state()[1:3] == (3, end + 13), "its backup goes on")
    assert refusal(new, "whole", backup.id)[0] == "TOPIC_ALREADY_EXISTS"


def test_an_open_transaction_that_began_in_a_tiered_segment_is_aborted(old, new):
    log = old.topic("late").fill(5)
    me = log.client.producer("late")
    log.fill(10, me).end(me)
    log.fill(10).wait_offloaded()
    backup = Backup(log).wait()
    copy = backup.copy_to(new)
    for name in [n for n in new.objects() if backup.text in n]:  # as if Kafka had copied one
        if ".reeve/" in name or start_of(name) > 0:
            new.store.delete(name)
    part = restored(new, "late", backup.id)
    assert (part["end"], part["backup_ms"], part["aborted_transactions"]) == (11, -1, 1), part
    copy.records = {at: value for at, value in log.records.items() if at < 5}
    copy.fill(1).check()


@pytest.mark.parametrize("topic", ["plain", "zstd"])
def test_a_bucket_of_kafka_is_restored_from_its_manifests(new, topic):
    manifest = (GOLDEN / (topic + MANIFEST)).read_text()
    topic_id, segment_id = (manifest.split(f'"{key}":"')[1][:22] for key in ("topicId", "id"))
    for suffix in LOG, ".indexes", MANIFEST:
        new.store.put(f"{topic}-{topic_id}/0/{0:020}-{segment_id}{suffix}",
                      (GOLDEN / (topic + suffix)).read_bytes())
    part = restored(new, topic, base64.urlsafe_b64decode(topic_id + "=="))
    assert (part["start"], part["end"], part["missing"]) == (0, 10, None), part
    log = Log(new, topic)
    assert log.read()[0][0] == 0 and min(log.fill(1).records) == 10


def test_a_compacted_backup_stays_bounded_and_has_the_last_values(old, new):
    log, last = old.topic("keys", {**COMPACTED, "internal.segment.bytes": 16000}), {}
    backup, me = Backup(log), log.client.producer()
    for n in range(18):
        value = f"{n}".ljust(15000, ".").encode()
        last[n % 3] = log.append(me, n, value, key=b"%d" % (n % 3)), value
        if n % 4 == 0:
            backup.wait()
    log.wait(lambda: sum(backup.wait().state()[3].values()) < 200000, "the backup has shrunk")
    copy = backup.copy_to(new)
    assert restored(new, "keys", backup.id, COMPACTED)["end"] == 18
    assert copy.read()[-3:] == sorted(last.values())

    log.configure({"cleanup.policy": "delete"})
    log.wait(lambda: not backup.pieces(), "the pieces are deleted")


def test_an_idle_topic_that_is_compacted_again_gets_its_backup_again(old, new):
    log = old.topic("again", COMPACTED).fill(5, key=b"k")
    backup = Backup(log).wait()
    log.configure({"cleanup.policy": "delete"})
    assert not backup.wait(5).pieces()
    log.configure({"cleanup.policy": "compact"})
    copy = backup.wait().copy_to(new)
    restored(new, "again", backup.id, COMPACTED)
    copy.check()


def test_a_damaged_piece_is_named_and_leaves_nothing_behind(old, new):
    log = old.topic("torn").fill(25)
    log.wait_offloaded()
    backup = Backup(log)
    log.wait(lambda: start_of(backup.wait().pieces()[0]) > 10 or log.fill(1) is None, "a tail")
    copy, piece = backup.copy_to(new), backup.pieces()[0]
    new.store.flip(piece, len(new.store.get(piece)) - 1)
    error, text = refusal(new, "torn", backup.id)
    assert error == "CORRUPT_MESSAGE" and piece in text, text
    new.wait(lambda: not new.brokers[1].folders("torn-*"), "the folder is deleted")

    part = restored(new, "torn", backup.id, accepts_holes=True)
    assert part["end"] == log.offset(FIRST_LOCAL) and piece in part["missing"], part
    copy.records = {at: value for at, value in log.records.items() if at < part["end"]}
    copy.check()


def test_a_missing_segment_needs_consent_and_costs_no_other_object(old, new):
    log = old.topic("holed").fill(21)
    log.wait_offloaded()  # or else a piece of the backup may also have the second segment's records
    log.fill(14).wait_offloaded()
    backup = Backup(log).wait()
    log.wait(lambda: min(map(start_of, backup.pieces()), default=0) >= 20, "old pieces have gone")
    copy = backup.copy_to(new)
    new.store.delete(copy.objects(MANIFEST)[1])
    error, text = refusal(new, "holed", backup.id)
    assert error == "CORRUPT_MESSAGE" and "offsets 10 to 19" in text, text
    assert restored(new, "holed", backup.id, accepts_holes=True)["start"] == 20
    copy.fill(10).wait_offloaded()
    copy.check(20)
    assert copy.remote() == [0, 20, 30]


@pytest.mark.long
def test_a_large_tail_and_an_old_folder_are_both_kept(old, new):
    """The tail needs several pieces and many reads, and the log begins inside a batch."""
    settings = {**COMPACTED, "cleanup.policy": "compact,delete", "min.compaction.lag.ms": 1 << 40,
                "internal.segment.bytes": 3 << 20}
    log = old.topic("large", settings)
    backup, values = Backup(log), [bytes([n]) * 300000 for n in range(3)]
    batch = kwire.batch(values, keys=[b"k"] * 3, time=int(time.time() * 1000))
    with old.store.failing(stores.FULL, lambda _, name: backup.text in name):
        for _ in range(20):
            log.ask("produce", 8, acks=-1, timeout_ms=10000, topic_data=[
                {"name": "large", "partition_data": [{"index": 0, "records": batch}]}])
        log.records = dict(enumerate(values * 20))
        log.delete_records(1)
    log.wait(lambda: backup.state()[1:3] == (1, 60), "the backup is complete")
    copy, node = backup.copy_to(new), new.brokers[1]
    shutil.copytree(old.brokers[0].folders("large-0")[0], f"{node.data}/large-0")
    part = restored(new, "large", backup.id, settings)
    assert (part["start"], part["end"], len(node.folders("large-0*-stray"))) == (1, 60, 1), part
    copy.check(1)


@pytest.mark.parametrize("event", ["created", "stopped"])
def test_an_interrupted_restore_leaves_no_log(old, new, event):
    backup, node = Backup(old.topic(event).fill(5)).wait(), new.brokers[1]
    copy = backup.copy_to(new)
    with new.store.failing(stores.HANG, lambda _, name: name.endswith(LOG)):
        assert ask_restore(new, event, backup.id)["error_code"] == 0
        copy.wait(lambda: ("GET", backup.pieces()[0]) in new.store.seen(), "the log is open")
        if event == "created":
            other = new.topic(event)
        else:
            node.stop()
            assert not node.folders(f"{event}-*")
    if event == "created":
        assert "during the restore" in refusal(new, event, backup.id)[1]
        assert other.fill(1).read() == list(other.records.items())
        assert len(node.folders(f"{event}-*")) == 1
    else:
        new.start([node]).settle()
        restored(new, event, backup.id)
        copy.check()


def test_a_new_leader_keeps_the_pieces_and_mends_what_another_writer_did(old):
    log = old.topic("moved", COMPACTED).fill(5, key=b"k")
    backup = Backup(log).wait()
    (epoch, *_, pieces), earlier = backup.state(), old.store.get(backup.folder + "state")
    log.lead(old.brokers[1])
    log.wait(lambda: backup.state()[0] > epoch, "the new leader has written the state")
    assert backup.state()[3] == pieces

    stray = f"{backup.folder}{3:020}-{epoch:010}-{1:020}.log"
    old.store.put(stray, b"what a crash has left")
    old.store.put(backup.folder + "state", earlier)
    old.store.delete(min(pieces))
    log.fill(1, key=b"k")
    assert stray not in backup.wait().pieces()


def test_a_deposed_leader_writes_no_state_and_deletes_nothing(old):
    def crc32c(data):
        crc = 0xFFFFFFFF
        for byte in data:
            crc ^= byte
            for _ in range(8):
                crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
        return struct.pack(">I", crc ^ 0xFFFFFFFF)

    log = old.topic("deposed").fill(2)
    backup = Backup(log).wait()
    name, pieces = backup.folder + "state", backup.pieces()
    later = bytearray(old.store.get(name)[:-4])
    struct.pack_into(">i", later, 8, 1000)
    old.store.put(name, bytes(later + crc32c(later)))
    log.fill(1).delete_records(3)
    log.wait(lambda: "later leader epoch" in log.leader().log(100000), "a warning")
    assert backup.state()[0] == 1000 and set(pieces) <= set(backup.pieces())


@pytest.mark.parametrize("fault", ["FULL", "LOSE_RESPONSE"])
def test_a_backup_catches_up_after_failed_writes(old, fault):
    log = old.topic(fault).fill(2)
    backup = Backup(log).wait()
    with old.store.failing(getattr(stores, fault), lambda verb, name: (
            verb == "PUT" and name == backup.folder + "state")):
        log.fill(2)
        log.wait(lambda: f"{fault}-0: the backup has failed" in log.leader().log(100000) or
                 backup.state()[2] == 4, "an attempt")
        log.fill(2)
    backup.wait()


def test_other_topics_come_back_empty_and_wrong_requests_are_refused(new):
    plain, topic_id = {"remote.storage.enable": None}, bytes(range(16))
    for error, topic, more in [
            ("INVALID_TOPIC", "__consumer_offsets", {}), ("INVALID_TOPIC", "a/b", {}),
            ("INVALID_PARTITIONS", "t", {"partitions": 0}),
            ("INVALID_REPLICATION_FACTOR", "t", {"replication_factor": 3}),
            ("INVALID_CONFIG", "t", {"settings": {"cleanup.policy": "compact"}})]:
        assert refusal(new, topic, topic_id, **more)[0].startswith(error)
    assert refusal(new, "t", bytes(16))[0] == "INVALID_REQUEST"
    part = restored(new, "empty", topic_id, plain, partitions=2)
    assert (part["end"], part["backup_ms"]) == (0, -1)
    for index in 0, 1:
        Log(new, "empty", index).fill(1).check()
    assert len({Log(new, "empty", index).leader() for index in (0, 1)}) == 2
