# SPDX-License-Identifier: Apache-2.0
"""Compaction: topics keep the last value of each key, and __consumer_offsets stays small."""
import math
import os

from brokers import kcat
from harness import poll_until
from kcat_steps import consume

SOON = {"log_cleaner_backoff_ms": 100, "log_flush_interval_messages": 1}


def read(broker, topic):
    return consume(broker, topic, "-f", "%k=%s\n")


def size(broker, topic):
    """Bytes of the .log files of all partitions. Infinite if the cleaner has just removed one."""
    logs = os.path.join(broker.directory, "data")
    try:
        return sum(os.path.getsize(os.path.join(folder, f)) for folder, _, files in os.walk(logs)
                   if os.path.basename(folder).startswith(topic)
                   for f in files if f.endswith(".log"))
    except FileNotFoundError:
        return math.inf


def test_last_values_stay(make_broker):
    b = make_broker(log_cleanup_policy="compact", log_segment_bytes=4000, **SOON)
    rounds, keys = 300, 10
    lines = "".join(f"k{i % keys}:{i}\n" for i in range(rounds * keys))
    kcat(b, "-P", "-t", "t", "-K:", "-X", "batch.num.messages=20", stdin=lines)
    poll_until(lambda: len(read(b, "t").splitlines()) < 400, 20, lambda: read(b, "t")[-2000:])
    b.restart(kill=True)
    got = dict(line.split("=") for line in read(b, "t").splitlines())
    assert got == {f"k{i}": str((rounds - 1) * keys + i) for i in range(keys)}
    kcat(b, "-P", "-t", "t", "-K:", stdin="k0:last\n")
    assert read(b, "t").endswith("k0=last\n")
    b.stop()


def test_offsets_of_groups(make_broker):
    """They are right after many commits, a compaction and a crash."""
    b = make_broker(offsets_topic_segment_bytes=1000, offsets_topic_num_partitions=1,
                    group_initial_rebalance_delay_ms=0, **SOON)
    kcat(b, "-P", "-t", "t", stdin="".join(f"{i}\n" for i in range(100)))
    for i in range(15):
        got = kcat(b, "-G", "g", "-q", "-c", 1, "-X", "auto.offset.reset=earliest", "t")
        assert got == f"{i}\n"
    poll_until(lambda: size(b, "__consumer_offsets") < 5000, 20,
               lambda: size(b, "__consumer_offsets"))
    b.restart(kill=True)
    assert kcat(b, "-G", "g", "-q", "-c", 1, "t") == "15\n"
    b.stop()
