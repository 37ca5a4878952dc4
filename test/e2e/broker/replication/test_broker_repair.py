# SPDX-License-Identifier: Apache-2.0
"""Brokers whose disks are full, wiped, restored or damaged give way, and are repaired."""
import os
import pathlib
import shutil
import signal

import pytest
import timeouts
import znodes
from brokers import kcat
from harness import freeze, poll_until
from kcat_steps import everything, partitions, put, wait_for
from smalldisk import SmallDisk


@pytest.fixture
def c(on_service):
    """Three brokers with two directories each, and three replicas of every partition."""
    made = on_service(3, {
        "num.partitions": 3, "default.replication.factor": 3, "min.insync.replicas": 2,
        "log.segment.bytes": 16000, "offsets.topic.num.partitions": 3,
        "transaction.state.log.num.partitions": 3, "zookeeper.session.timeout.ms": 4000},
                      start=False)
    for node in made.nodes:
        node.properties["log.dirs"] = f"{node.data}/a,{node.data}/b"
    made.last_logs = pathlib.Path(made.nodes[2].data)
    return made


def fill(c, tag):
    return [line for i in range(6) for line in put(c.nodes[1], "t", f"{tag} {i}", 500)]


def stop_in_order(c):
    """Broker 3 is the last in every ISR."""
    for node in c.nodes:
        node.stop()


def wait_whole(c, lines, topic="t"):
    wait_for(c.nodes[1], topic, [1, 2, 3], [1, 2, 3])
    # A new leader shows the last records only when all followers have fetched from it.
    poll_until(lambda: everything(c.nodes[1], topic) == sorted(lines), 10, c.logs)
    assert not any(n.folders("*/*.aside") for n in c.nodes[:2])


def empty_all(logs, _):
    shutil.rmtree(logs)


def empty_one_directory(logs, _):
    shutil.rmtree(logs / "a")


def remove_a_folder(logs, _):
    shutil.rmtree(next(logs.glob("*/t-1")))


def remove_last_segments(logs, _):
    for folder in logs.glob("*/t-*"):
        max(folder.glob("*.log")).unlink()


def restore_a_copy(logs, copy):
    shutil.rmtree(logs)
    shutil.copytree(copy, logs)


@pytest.mark.parametrize("mishap", [empty_all, empty_one_directory, remove_a_folder,
                                    remove_last_segments, restore_a_copy])
def test_the_last_replica_loses_records(c, mishap):
    c.start().wait_brokers_known()
    lines = fill(c, "old")
    wait_for(c.nodes[1], "t", [1, 2, 3], [1, 2, 3])
    freeze(c.nodes[2].process.pid)  # it renames stamps and checkpoints
    shutil.copytree(c.last_logs, c.directory / "copy")
    c.nodes[2].process.send_signal(signal.SIGCONT)
    lines += fill(c, "new")
    stop_in_order(c)
    mishap(c.last_logs, c.directory / "copy")
    c.nodes[2].start().wait_logged("this replica does not lead")
    c.start(c.nodes[:2])
    wait_whole(c, lines)


def leaders_and_eligible(broker):
    found = broker.ask("describe_topic_partitions", 0, topics=[{"name": "t"}],
                       response_partition_limit=10)
    return {(p["leader_id"], *p["eligible_leader_replicas"])
            for p in found["topics"][0]["partitions"]}


def test_an_eligible_replica_leads_without_the_others(c):
    first, second, last = c.nodes

    def wait_until(broker, leader_and_eligible):
        poll_until(lambda: leaders_and_eligible(broker) == {leader_and_eligible}, 30, broker.log)

    c.start().wait_brokers_known()
    lines = fill(c, "all")
    wait_for(second, "t", [1, 2, 3], [1, 2, 3])
    first.stop()
    lines += put(second, "t", "two")
    second.stop()
    wait_until(last, (3, 2))
    last.kill()
    remove_last_segments(c.last_logs, None)
    last.start().wait_logged("the partition waits for that broker")
    last.stop()
    second.start()
    poll_until(lambda: {state[0] for state in leaders_and_eligible(second)} == {2}, 30, second.log)
    first.start()
    poll_until(lambda: everything(second, "t") == sorted(lines), 30, second.log)
    last.start()
    wait_whole(c, lines)
    assert all(len(state) == 1 for state in leaders_and_eligible(second))


def test_an_empty_broker_starts_first_after_a_crash_of_all(c):
    c.start().wait_brokers_known()
    lines = fill(c, "before")
    c.kill()
    shutil.rmtree(c.last_logs)
    c.nodes[2].start().wait_logged("is new, or an old copy")
    poll_until(lambda: {leader for leader, _ in partitions(c.nodes[2], "t")} == {-1}, 30,
               c.nodes[2].log, every_s=0.2)
    c.start(c.nodes[:2])
    wait_whole(c, lines)


def test_a_cut_segment_of_the_last_replica_is_fetched_again(c):
    c.start().wait_brokers_known()
    lines = [line for i in range(8) for line in put_to_first_partition(c.nodes[1], f"part {i}")]
    stop_in_order(c)
    segment = sorted(c.last_logs.glob("*/t-0/*.log"))[1]
    whole = segment.read_bytes()
    os.truncate(segment, len(whole) // 2)
    c.start().wait_brokers_known()
    c.nodes[2].wait_logged("t-0 is repaired", 30)
    wait_whole(c, lines)
    assert segment.read_bytes() == whole


def test_a_missing_first_segment_of_the_last_replica_is_fetched_again(c):
    c.start().wait_brokers_known()
    lines = [line for i in range(8) for line in put_to_first_partition(c.nodes[1], f"part {i}")]
    stop_in_order(c)
    segment = min(c.last_logs.glob("*/t-0/*.log"))
    whole = segment.read_bytes()
    for file in segment.parent.glob(f"{segment.stem}.*"):
        file.unlink()
    c.start(c.nodes[::-1])
    wait_whole(c, lines)
    c.nodes[2].wait_logged("t-0 is repaired", 30)
    assert segment.read_bytes() == whole


def put_to_first_partition(broker, tag):
    lines = [f"{tag} {i}" for i in range(400)]
    kcat(broker, "-P", "-t", "t", "-p", 0, stdin="\n".join(lines) + "\n")
    return lines


def test_a_full_broker_gives_way_and_returns(c, tmp_path):
    """The lag of followers would take 10 minutes to be noticed."""
    disk = SmallDisk(tmp_path / "disk", 8 * 1024)
    full, other, _ = c.nodes
    full.launcher, full.properties["log.dirs"] = disk.launcher, f"{disk.path}/logs"
    c.set({"replica.lag.time.max.ms": 600000})
    try:
        c.start().wait_brokers_known()
        lines = fill(c, "before")
        kcat(other, "-P", "-t", "t", "-X", "transactional.id=x", stdin="early\n")
        disk.fill()
        for topic in ("t", "__transaction_state"):
            wait_for(other, topic, [2, 3], [2, 3])
        kcat(other, "-P", "-t", "t", "-X", "transactional.id=x", stdin="late\n")
        fresh = put(other, "new", "fresh", 300)
        full.kill()
        full.start().wait_logged("no space left")
        lines += ["early", "late", *fill(c, "meanwhile")]
        disk.free()
        wait_whole(c, lines)
        wait_whole(c, fresh, "new")
    finally:
        full.kill()
        disk.close()


def test_the_coordination_service_loses_its_data(c):
    c.start().wait_brokers_known()
    first = c.nodes[0]
    lines = fill(c, "before")
    data, backup = os.path.join(c.service.data_dir, "version-2"), c.directory / "backup"
    c.service.stop()
    shutil.move(data, backup)
    c.service.start()
    for b in c.nodes:
        b.wait_logged("are gone: the coordination service has no /cluster/id", 30)
    lines += fill(c, "meanwhile")
    first.kill()
    with pytest.raises(AssertionError, match="restore their data from a backup"):
        first.start()
    with znodes.session(c.service.hosts) as client:
        assert not client.exists("/cluster/id")
    c.service.stop()
    shutil.rmtree(data)
    shutil.move(backup, data)
    c.service.start()
    first.start()
    wait_whole(c, lines)


def test_a_broker_with_a_taken_id_does_not_outdate_the_directories_of_its_owner(c):
    c.start().wait_brokers_known()
    first, second, last = c.nodes
    lines = put(second, "t", "before", 300)
    twin = c.add("broker")
    twin.properties["broker.id"] = 3
    twin.launch().wait_logged("broker 3 is still registered")
    twin.kill()
    first.stop()
    second.stop()
    last.restart(kill=True)
    assert "old copy" not in last.log()
    second.start()
    wait_for(second, "t", [2, 3], [2, 3])
    with timeouts.verdict():  # the high watermark rises when the leader, too, knows this ISR
        poll_until(lambda: everything(second, "t") == sorted(lines), 10, second.log)
