# SPDX-License-Identifier: Apache-2.0
"""Brokers whose disks are full, wiped, restored or damaged give way, and are repaired."""
import os
import shutil
import signal

import kwire
import pytest
import timeouts
from brokers import Broker, kcat
from harness import freeze, poll_until
from kazoo.client import KazooClient
from kcat_steps import everything, partitions, put, wait_for
from smalldisk import SmallDisk


class Trio:
    """Three brokers with two directories each, and three replicas of every partition."""

    def __init__(self, folder, server):
        self.folder, self.server = folder, server
        self.brokers = [Broker(folder / str(i), server.hosts, broker_id=i, num_partitions=3,
                               log_dirs=f"{folder}/{i}/logs/a,{folder}/{i}/logs/b",
                               default_replication_factor=3, min_insync_replicas=2,
                               log_segment_bytes=16000, offsets_topic_num_partitions=3,
                               transaction_state_log_num_partitions=3,
                               zookeeper_session_timeout_ms=4000) for i in (1, 2, 3)]
        self.last_logs = folder / "3" / "logs"

    def start(self):
        for b in self.brokers:
            b.start()
        poll_until(lambda: "3 brokers" in kcat(self.brokers[0], "-L"), 20, self.brokers[0].log)

    def put(self, tag):
        return [line for i in range(6) for line in put(self.brokers[1], "t", f"{tag} {i}", 500)]

    def stop_in_order(self):
        """Broker 3 is the last in every ISR."""
        for b in self.brokers:
            b.stop()

    def wait_whole(self, lines, topic="t"):
        wait_for(self.brokers[1], topic, [1, 2, 3], [1, 2, 3])
        # A new leader shows the last records only when all followers have fetched from it.
        poll_until(lambda: everything(self.brokers[1], topic) == sorted(lines), 10,
                   self.brokers[1].log)
        assert not list(self.folder.glob("[12]/logs/*/*/*.aside"))


@pytest.fixture
def trio(make_server, tmp_path):
    made = Trio(tmp_path, make_server({"tickTime": 500}))
    yield made
    for b in made.brokers:
        b.kill()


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
def test_the_last_replica_loses_records(trio, mishap):
    trio.start()
    lines = trio.put("old")
    wait_for(trio.brokers[1], "t", [1, 2, 3], [1, 2, 3])
    freeze(trio.brokers[2].process.pid)  # it renames stamps and checkpoints
    shutil.copytree(trio.last_logs, trio.folder / "copy")
    trio.brokers[2].process.send_signal(signal.SIGCONT)
    lines += trio.put("new")
    trio.stop_in_order()
    mishap(trio.last_logs, trio.folder / "copy")
    trio.brokers[2].start().wait_logged("this replica does not lead")
    trio.brokers[0].start()
    trio.brokers[1].start()
    trio.wait_whole(lines)


def leaders_and_eligible(broker):
    with kwire.Conn(broker.port) as conn:
        found = conn.ask("describe_topic_partitions", 0,
                         {"topics": [{"name": "t"}], "response_partition_limit": 10})
    return {(p["leader_id"], *p["eligible_leader_replicas"])
            for p in found["topics"][0]["partitions"]}


def test_an_eligible_replica_leads_without_the_others(trio):
    first, second, last = trio.brokers

    def wait_until(broker, leader_and_eligible):
        poll_until(lambda: leaders_and_eligible(broker) == {leader_and_eligible}, 30, broker.log)

    trio.start()
    lines = trio.put("all")
    wait_for(second, "t", [1, 2, 3], [1, 2, 3])
    first.stop()
    lines += put(second, "t", "two")
    second.stop()
    wait_until(last, (3, 2))
    last.kill()
    remove_last_segments(trio.last_logs, None)
    last.start().wait_logged("the partition waits for that broker")
    last.stop()
    second.start()
    poll_until(lambda: {state[0] for state in leaders_and_eligible(second)} == {2}, 30, second.log)
    first.start()
    poll_until(lambda: everything(second, "t") == sorted(lines), 30, second.log)
    last.start()
    trio.wait_whole(lines)
    assert all(len(state) == 1 for state in leaders_and_eligible(second))


def test_an_empty_broker_starts_first_after_a_crash_of_all(trio):
    trio.start()
    lines = trio.put("before")
    for b in trio.brokers:
        b.kill()
    shutil.rmtree(trio.last_logs)
    trio.brokers[2].start().wait_logged("is new, or an old copy")
    poll_until(lambda: {leader for leader, _ in partitions(trio.brokers[2], "t")} == {-1}, 30,
               trio.brokers[2].log, every_s=0.2)
    trio.brokers[0].start()
    trio.brokers[1].start()
    trio.wait_whole(lines)


def test_a_cut_segment_of_the_last_replica_is_fetched_again(trio):
    trio.start()
    lines = [line for i in range(8)
             for line in put_to_first_partition(trio.brokers[1], f"part {i}")]
    trio.stop_in_order()
    segment = sorted(trio.last_logs.glob("*/t-0/*.log"))[1]
    whole = segment.read_bytes()
    os.truncate(segment, len(whole) // 2)
    trio.start()
    trio.brokers[2].wait_logged("t-0 is repaired", 30)
    trio.wait_whole(lines)
    assert segment.read_bytes() == whole


def test_a_missing_first_segment_of_the_last_replica_is_fetched_again(trio):
    trio.start()
    lines = [line for i in range(8)
             for line in put_to_first_partition(trio.brokers[1], f"part {i}")]
    trio.stop_in_order()
    segment = min(trio.last_logs.glob("*/t-0/*.log"))
    whole = segment.read_bytes()
    for file in segment.parent.glob(f"{segment.stem}.*"):
        file.unlink()
    for b in reversed(trio.brokers):
        b.start()
    trio.wait_whole(lines)
    trio.brokers[2].wait_logged("t-0 is repaired", 30)
    assert segment.read_bytes() == whole


def put_to_first_partition(broker, tag):
    lines = [f"{tag} {i}" for i in range(400)]
    kcat(broker, "-P", "-t", "t", "-p", 0, stdin="\n".join(lines) + "\n")
    return lines


def test_a_full_broker_gives_way_and_returns(trio, tmp_path):
    """The lag of followers would take 10 minutes to be noticed."""
    disk = SmallDisk(tmp_path / "disk", 8 * 1024)
    full, other, _ = trio.brokers
    full.launcher, full.settings["log_dirs"] = disk.launcher, f"{disk.path}/logs"
    for b in trio.brokers:
        b.settings["replica_lag_time_max_ms"] = 600000
    try:
        trio.start()
        lines = trio.put("before")
        kcat(other, "-P", "-t", "t", "-X", "transactional.id=x", stdin="early\n")
        disk.fill()
        for topic in ("t", "__transaction_state"):
            wait_for(other, topic, [2, 3], [2, 3])
        kcat(other, "-P", "-t", "t", "-X", "transactional.id=x", stdin="late\n")
        fresh = put(other, "new", "fresh", 300)
        full.kill()
        full.start().wait_logged("no space left")
        lines += ["early", "late", *trio.put("meanwhile")]
        disk.free()
        trio.wait_whole(lines)
        trio.wait_whole(fresh, "new")
    finally:
        full.kill()
        disk.close()


def test_the_coordination_service_loses_its_data(trio):
    trio.start()
    first = trio.brokers[0]
    lines = trio.put("before")
    data, backup = os.path.join(trio.server.data_dir, "version-2"), trio.folder / "backup"
    trio.server.stop()
    shutil.move(data, backup)
    trio.server.start()
    for b in trio.brokers:
        b.wait_logged("are gone: the coordination service has no /cluster/id", 30)
    lines += trio.put("meanwhile")
    first.kill()
    with pytest.raises(AssertionError, match="restore their data from a backup"):
        first.start()
    client = KazooClient(trio.server.hosts)
    client.start()
    assert not client.exists("/cluster/id")
    client.stop()
    client.close()
    trio.server.stop()
    shutil.rmtree(data)
    shutil.move(backup, data)
    trio.server.start()
    first.start()
    trio.wait_whole(lines)


def test_a_broker_with_a_taken_id_does_not_outdate_the_directories_of_its_owner(trio):
    trio.start()
    first, second, last = trio.brokers
    lines = put(second, "t", "before", 300)
    twin = Broker(trio.folder / "twin", trio.server.hosts, broker_id=3)
    try:
        twin.launcher = ["sh", "-c", 'echo; exec "$@" >/dev/null', "sh"]  # it never serves
        twin.start().wait_logged("broker 3 is still registered")
    finally:
        twin.kill()
    first.stop()
    second.stop()
    last.restart(kill=True)
    assert "old copy" not in last.log()
    second.start()
    wait_for(second, "t", [2, 3], [2, 3])
    with timeouts.verdict():  # the high watermark rises when the leader, too, knows this ISR
        poll_until(lambda: everything(second, "t") == sorted(lines), 10, second.log)
