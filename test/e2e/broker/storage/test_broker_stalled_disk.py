# SPDX-License-Identifier: Apache-2.0
"""File calls of some partitions hang in the kernel, and the broker serves all else.

A lease on a file makes every open() for writing wait until the lease is given up. The broker opens
the index of a segment when an append begins the next segment.
"""
import contextlib
import fcntl
import os
import signal

import kwire
import pytest
from brokers import kcat
from harness import poll_until

STALLED = 20


@pytest.fixture(autouse=True)
def ignore_lease_breaks():
    before = signal.signal(signal.SIGIO, signal.SIG_IGN)
    yield
    signal.signal(signal.SIGIO, before)


def produce_to_all():
    parts = [{"index": i, "records": kwire.batch([b"x" * 700])} for i in range(STALLED)]
    return {"acks": 1, "timeout_ms": 60000, "topic_data": [{"name": "t", "partition_data": parts}]}


def offsets_of(response):
    return {(p["error_code"], p["base_offset"])
            for p in response["responses"][0]["partition_responses"]}


def take_lease(stack, path):
    fd = os.open(path, os.O_RDONLY | os.O_CREAT, 0o600)
    stack.callback(os.close, fd)
    fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    return fd


@pytest.mark.parametrize("threads", [1, 4])
def test_other_partitions_are_served(make_broker, tmp_path, threads):
    logs = tmp_path / "logs"
    broker = make_broker(log_dirs=logs, log_segment_bytes=1024, num_threads=threads)
    with kwire.Conn(broker.port) as conn:
        topic = {"name": "t", "num_partitions": STALLED, "replication_factor": 1}
        conn.ask("create_topics", 4, {"topics": [topic], "timeout_ms": 30000})
        assert offsets_of(conn.ask("produce", 8, produce_to_all())) == {(0, 0)}
        with contextlib.ExitStack() as stack:
            leases = [take_lease(stack, logs / f"t-{i}" / f"{0:020}.index") for i in range(STALLED)]
            conn.send(conn.frame("produce", 8, produce_to_all()))
            poll_until(lambda: all(fcntl.fcntl(fd, fcntl.F_GETLEASE) == fcntl.F_UNLCK
                                   for fd in leases), 20, lambda: "a thread at each index")
            kcat(broker, "-P", "-t", "other", stdin="one\ntwo\n")
            assert kcat(broker, "-C", "-q", "-e", "-o", "0", "-t", "other") == "one\ntwo\n"
            assert not list(logs.glob(f"t-*/{1:020}.log"))
        assert offsets_of(conn.answer("produce", 8)) == {(0, 1)}
    broker.stop()
