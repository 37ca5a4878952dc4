# SPDX-License-Identifier: Apache-2.0
"""Tiered storage with rare settings, at its limits, and after events that seldom come together."""
import pathlib
import time

import kwire
import pytest
import stores
from tiered import MANIFEST, SEGMENT_BYTES, TIERED, TieredCluster

ALONE = ["broker,controller"]


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    folder = tmp_path_factory.mktemp("alone")
    with (stores.FaultyS3(folder / "store") as store,
          TieredCluster(folder, ALONE, store=store) as c):
        yield c.start()
        c.stop()


def test_an_empty_cleanup_policy_keeps_all_records_but_not_on_the_disk(alone):
    log = alone.topic("kept", {"cleanup.policy": "", "retention.bytes": 1}).fill(25)
    assert log.wait_offloaded() == 20
    log.check()


def cpu_share(node, seconds=2):
    """The part of one core that a node uses from now on."""
    def used():
        tasks = pathlib.Path(f"/proc/{node.process.pid}/task")
        return sum(int(f.read_text().split()[0]) for f in tasks.glob("*/schedstat")) / 1e9

    before = used()
    time.sleep(seconds)
    return (used() - before) / seconds


@pytest.mark.long
def test_many_partitions_wait_idly_for_a_store_that_is_down(tmp_path):
    count, usual = 500, {"remote.log.manager.task.interval.ms": 30000,
                         "log.retention.check.interval.ms": 300000}
    with stores.FaultyS3(tmp_path / "store") as store, TieredCluster(
            tmp_path, ALONE, usual, store) as c:
        with store.failing(stores.DOWN):
            c.start().create("many", [[1]] * count,
                             {"internal.segment.bytes": SEGMENT_BYTES, **TIERED})
            for _ in range(2):
                batch = kwire.batch([bytes(SEGMENT_BYTES // 2)], time=int(time.time() * 1000))
                c.administrator().ask("produce", 8, acks=-1, timeout_ms=30000, topic_data=[{
                    "name": "many",
                    "partition_data": [{"index": i, "records": batch} for i in range(count)]}])
            assert len(c.nodes[0].folders("many-*/*.log")) == 2 * count
            c.wait(lambda: cpu_share(c.nodes[0]) < 0.02, "the broker rests")
        c.wait(lambda: sum(n.endswith(MANIFEST) for n in c.objects()) == count, "all are copied")


@pytest.mark.long
@pytest.mark.parametrize("compresses", ["false", "true"])
def test_huge_records_and_segments_are_read_with_the_least_memory(tmp_path, compresses):
    size, count = 20 << 20, 11  # the indexes of such a segment may be larger than their pool
    with stores.FaultyS3(tmp_path / "store") as store, TieredCluster(tmp_path, ALONE, {
            "remote.log.transfer.memory.bytes": 4 << 20, "remote.log.backup.max.lag.ms": -1,
            "rsm.config.compression.enabled": compresses}, store) as c:
        log = c.start().topic("huge", {"internal.segment.bytes": count * size + SEGMENT_BYTES,
                                       "max.message.bytes": 2 * size})
        me, undone = log.client.producer(), log.client.producer("undone")
        log.fill(1, undone)
        for i in range(count + 1):
            if i == count - 1:  # the next record, and the abort, go to the second segment
                log.configure({"internal.segment.bytes": count * size})
            log.records[log.append(me, i, bytes([i]) * size)] = bytes([i]) * size
        log.end(undone, commits=False)
        log.configure({"internal.segment.bytes": 2 * count * size, "local.retention.ms": 0})
        log.wait_offloaded()
        log.check()
        assert log.requests("GET", MANIFEST) == log.objects(MANIFEST)
