# SPDX-License-Identifier: Apache-2.0
"""Data directories that an old Kafka or an earlier reeve-broker has left."""
import contextlib
import gzip
import pathlib
import struct

import brokers
import kwire
import pytest
import releases
from brokers import kcat
from harness import poll_until
from kcat_steps import consume
from kshell import Shell
from releases import REEVE
from znodes import plant_znodes

GZIP = 1
ONE_PARTITION = {"offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1}


def segments(broker, folder):
    return sorted(pathlib.Path(broker.directory).glob(f"data/logs/{folder}/*.log"))


def ask_loaded(broker, request, version, **values):
    """Repeats a request until its coordinator has loaded."""
    def attempt():
        answers.append(broker.ask(request, version, **values))
        return not answers[-1]["error_code"]
    answers = []
    poll_until(attempt, 30, lambda: f"{answers[-1:]}\n{broker.log()}")
    return answers[-1]


def committed(broker, group):
    answer = ask_loaded(broker, "offset_fetch", 2, group_id=group,
                        topics=[{"name": "t", "partition_indexes": [0]}])
    return answer["topics"][0]["partitions"][0]["committed_offset"]


def text(value):
    return struct.pack(">h", len(value)) + value


def offset_record(group, offset, version):
    """The key and the value of a committed offset of partition 0 of topic t."""
    never = struct.pack(">q", 2**62)
    return (struct.pack(">h", version) + text(group) + text(b"t") + struct.pack(">i", 0),
            struct.pack(">hq", version, offset) + text(b"") + never * (1 + version))


def compressed_batch(base, key, value):
    return kwire.batch([value], base=base, attributes=GZIP,
                       data=gzip.compress(kwire.record(0, value, key)))


def test_internal_topics_in_every_format(make_broker):
    b = make_broker(**ONE_PARTITION)
    kcat(b, "-P", "-t", "t", stdin="x\n")
    for kind in 0, 1:
        ask_loaded(b, "find_coordinator", 1, key="any", key_type=kind)
    b.stop()
    log = b""
    for offset, (magic, codec) in enumerate([(0, 0), (1, 0), (0, GZIP), (1, GZIP)]):
        key, value = offset_record(b"g%d" % offset, 100 + offset, magic)
        one = kwire.message(value, key=key, magic=magic, offset=0 if magic and codec else offset)
        log += one if not codec else kwire.message(gzip.compress(one), magic=magic,
                                                   attributes=codec, offset=offset)
    log += kwire.batch([b"?"], base=4, attributes=GZIP, data=b"not gzip")
    log += compressed_batch(5, *offset_record(b"g4", 104, 1))
    segments(b, "__consumer_offsets-0")[0].write_bytes(log)
    empty = struct.pack(">hqhibiqq", 0, 4711, 5, 60000, 0, -1, 2**62, -1)  # producer 4711, epoch 5
    segments(b, "__transaction_state-0")[0].write_bytes(
        kwire.batch([b"?"], keys=[b"\0"]) + compressed_batch(1, b"\0\0" + text(b"id"), empty))
    b.start()
    assert [committed(b, f"g{i}") for i in range(5)] == [100, 101, 102, 103, 104]
    answer = ask_loaded(b, "init_producer_id", 1, transactional_id="id",
                        transaction_timeout_ms=60000)
    assert (answer["producer_id"], answer["producer_epoch"]) == (4711, 6)
    assert "__consumer_offsets has 1 records that cannot be read" in b.log(0)
    assert "__transaction_state has 1 records that cannot be read" in b.log(0)


def test_damage_inside_a_segment_of_offsets_leaves_the_other_groups(make_broker):
    """A clean start does not read that far, so the coordinator is the first to meet it. It waits
    until the operator gives the batch up."""
    b = make_broker(log_index_interval_bytes=100, **ONE_PARTITION)
    kcat(b, "-P", "-t", "t", stdin="x\n")
    ask_loaded(b, "find_coordinator", 1, key="any", key_type=0)
    b.stop()
    records = [offset_record(b"g%d" % i, i, 1) for i in range(10)]
    batches = [kwire.batch([value], keys=[key], base=i) for i, (key, value) in enumerate(records)]
    [path] = segments(b, "__consumer_offsets-0")
    path.write_bytes(b"".join(batches))
    b.start()
    assert committed(b, "g3") == 3
    b.stop()
    batches[3] = bytes(len(batches[3]))
    path.write_bytes(b"".join(batches))
    b.start()
    b.wait_logged("at offsets 3 to 3, and no replica has them intact")
    Shell(b.address).ok("topic", "verify", "__consumer_offsets", "--give-up", "--yes")
    assert [committed(b, group) for group in ("g2", "g3", "g9")] == [2, -1, 9]


def read(broker, topic, first):
    return consume(broker, topic, "-o", first, "-f", "%k=%s\n",
                   "-X", "fetch.wait.max.ms=10").split()


def put(broker, topic, values):
    kcat(broker, "-P", "-t", topic, "-K=", "-X", "batch.num.messages=5",
         "-X", "enable.idempotence=true", stdin="".join(f"k{i % 3}={i}\n" for i in values))


@pytest.mark.long
@pytest.mark.parametrize("kill", [False, True])
def test_a_directory_with_batches_that_are_refused_now(make_broker, kill):
    """They were stored unchecked. They stay, and stop neither a start nor compaction."""
    unchecked = [kwire.batch([b"v"], attributes=GZIP, data=b"not gzip"),
                 kwire.batch([b"v"], base=1, attributes=GZIP, count=1000, last=999,
                             data=gzip.compress(kwire.record(0, b"v", b"k0"))),
                 kwire.batch([b"v"], base=1001, data=kwire.record(-7, b"v", b"k1"))]
    b = make_broker(program=releases.V0_1, log_segment_bytes=1000,
                    log_retention_ms=-1, log_cleaner_backoff_ms=100)
    put(b, "t", [0])
    b.stop()
    segments(b, "t-0")[0].write_bytes(b"".join(unchecked))
    put(b.start(), "t", range(300))
    b.kill() if kill else b.stop()
    b.program = REEVE
    files = {path: path.read_bytes() for path in segments(b, "t-0")}
    said = len(b.log(0))
    b.start()
    assert read(b, "t", 1002) == [f"k{i % 3}={i}" for i in range(300)]
    assert {path: path.read_bytes() for path in segments(b, "t-0")} == files
    b.settings["log_cleanup_policy"] = "compact"
    b.restart()
    poll_until(lambda: len(read(b, "t", 1002)) < 100, 30, b.log)
    assert read(b, "t", 1002)[-3:] == ["k0=297", "k1=298", "k2=299"]
    assert segments(b, "t-0")[0].read_bytes().startswith(b"".join(unchecked))
    assert all("(compacted)" in line for line in b.log(0)[said:].splitlines() if "t-0" in line)


def test_a_topic_whose_settings_cannot_be_read_keeps_its_records(make_server, make_broker):
    server = make_server()
    plant_znodes(server, {"/brokers/topics/t": b'{"version":1,"partitions":{"0":[0]}}',
                          "/config/topics/t": b'{"version":1,"config":{"cleanup.pol'})
    b = make_broker(zookeeper=server.hosts, broker_id=0)
    b.wait_logged("/config/topics/t is not what Kafka writes there")
    put(b, "t", [0])
    with kwire.Conn(b.port) as conn:
        answer = conn.ask("describe_configs", 1, {"resources": [
            {"resource_type": 2, "resource_name": "t", "configuration_keys": ["retention.ms"]}]})
    assert answer["results"][0]["configs"][0]["value"] == "-1"


def test_a_migration_to_kraft_stops_the_start(make_server, tmp_path):
    server = make_server()
    plant_znodes(server, {"/controller": b'{"version":2,"brokerid":3000,"kraftControllerEpoch":1}'})
    b = brokers.Broker(tmp_path / "broker", server.hosts)
    try:
        with contextlib.suppress(AssertionError):  # it may end before it says that it serves
            b.start()
        assert b.process.wait(60) != 0
    finally:
        b.kill()
    assert "/controller names a controller of KRaft" in b.log()
    assert "registered" not in b.log()
