# SPDX-License-Identifier: Apache-2.0
"""A broker that holds more and more: its costs, its open files, and the brokers that join it."""
import contextlib
import os
import subprocess
import tempfile

import brokers
import kwire
import pytest
import timeouts
from harness import poll_until

TOP = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "..")
POLICY_VIOLATION = 44


def test_the_growth_search_finds_nothing():
    """The short form of `make bench-broker`. It compares CPU times, with a wide margin. Its data
    is in memory, because it would wait for thousands of syncs on a disk."""
    with tempfile.TemporaryDirectory(dir="/dev/shm" if os.path.isdir("/dev/shm") else None) as top:
        done = subprocess.run(
            [os.path.join(TOP, "bench", "broker"), "--growth", "--scale", "0.03", "--limit", "4",
             "--seed", "1", "--build", os.path.dirname(brokers.BIN), "--dir", f"{top}/growth"],
            capture_output=True, text=True, timeout=280, check=False)
    with timeouts.limit():
        assert "a cost grows with" not in done.stderr, done.stdout
    assert done.returncode == 0, done.stdout + done.stderr
    assert "| connections |" in done.stdout


def create(conn, name, partitions):
    topic = {"name": name, "num_partitions": partitions, "replication_factor": 1}
    return conn.ask("create_topics", 4, {"topics": [topic], "timeout_ms": 30000})["topics"][0]


def test_partitions_and_connections_share_the_open_files(tmp_path):
    broker = brokers.Broker(tmp_path)
    broker.launcher = ["prlimit", "--nofile=256"]
    with contextlib.ExitStack() as stack:
        stack.callback(broker.kill)
        conn = stack.enter_context(kwire.Conn(broker.start().port))
        refused = create(conn, "wide", 300)
        assert refused["error_code"] == POLICY_VIOLATION
        assert "limit of 256 open files" in refused["error_message"]
        assert create(conn, "t", 100)["error_code"] == 0
        with pytest.raises(kwire.Closed):
            for _ in range(256):
                other = stack.enter_context(kwire.Conn(broker.port))
                other.ask("api_versions", 0, {})
        broker.wait_logged("limit of open files, ulimit -n=256")
        broker.stop()  # which writes files
    assert "Too many open files" not in broker.log(0)


def test_offsets_topic_of_the_first_broker_gets_three_replicas(make_server, make_broker):
    def in_sync():
        topics = [{"name": "__consumer_offsets"}]
        found = conn.ask("metadata", 1, {"topics": topics})["topics"][0]["partitions"]
        return [sorted(partition["isr_nodes"]) for partition in found]

    settings = {"zookeeper": make_server().hosts, "offsets_topic_num_partitions": 3}
    first = make_broker(broker_id=1, **settings)
    with kwire.Conn(first.port) as conn:
        poll_until(lambda: in_sync() == [[1]] * 3, 30, first.log)
        for broker_id in (2, 3):
            make_broker(broker_id=broker_id, **settings)
        poll_until(lambda: in_sync() == [[1, 2, 3]] * 3, 30, first.log)
