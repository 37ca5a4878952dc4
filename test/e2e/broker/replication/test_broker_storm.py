# SPDX-License-Identifier: Apache-2.0
"""Three brokers that are killed, stopped and suspended while producers send, and the coordination
service with them. `make e2e-long ONLY=broker_storm TIME=60` runs it longer."""
import random
import signal
import subprocess
import time

import harness
import kclient
from brokers import kcat
from kcat_steps import everything, wait_for

STORM_S = harness.LONG_S or 8
LINES = 1500
PARTITIONS = 5


class Producer:
    """One kcat that sends some lines, half of them before `finish`."""

    def __init__(self, brokers, number):
        self.lines = [f"{number} {i}" for i in range(LINES)]
        argv = ["kcat", "-b", ",".join(b.address for b in brokers), "-P", "-t", "t",
                "-X", "enable.idempotence=true", "-X", "topic.message.timeout.ms=30000"]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.write(self.lines[:LINES // 2])

    def write(self, lines):
        try:
            self.process.stdin.write(("\n".join(lines) + "\n").encode())
            self.process.stdin.flush()
        except BrokenPipeError:
            pass  # kcat gives up when it sees all brokers down

    def finish(self):
        """Whether all lines have an answer."""
        try:
            self.process.stdin.close()
        except BrokenPipeError:
            pass
        return self.process.wait(60) == 0


def disturb(rng, brokers, zookeeper):
    """Does something bad to one of them."""
    victim, what = rng.choice(brokers), rng.randrange(5)
    if what == 0:
        victim.kill()
    elif what == 1:
        victim.wait_logged("registered")
        victim.stop()
    elif what == 2:  # for longer than its session lives, or not
        victim.process.send_signal(signal.SIGSTOP)
        time.sleep(rng.random() * 2.5)
        victim.process.send_signal(signal.SIGCONT)
    elif what == 3:
        zookeeper.stop()
        time.sleep(rng.random() * 2)
        zookeeper.start()


def stored(broker):
    """kcat ends at the high watermark, which may lag at a new leader. Such a leader refuses to tell
    the latest offset."""
    k = kclient.Client([broker])
    for i in range(PARTITIONS):
        k.ask("list_offsets", 5, k.leader("t", i), replica_id=-1,
              topics=[{"name": "t", "partitions": [{"partition_index": i, "timestamp": -1}]}])
    return everything(broker, "t")


def test_storm(on_service):
    """What was acknowledged is there once, and equal on all replicas."""
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    rng = random.Random(seed)
    c = on_service(3, {
        "default.replication.factor": 3, "min.insync.replicas": 2, "num.partitions": PARTITIONS,
        "log.segment.bytes": 20000, "replica.lag.time.max.ms": 3000,
        "zookeeper.session.timeout.ms": 1000})
    brokers = c.nodes
    acknowledged = [f"begin {i}" for i in range(10)]
    kcat(brokers[0], "-P", "-t", "t", "-X", "enable.idempotence=true",
         stdin="\n".join(acknowledged) + "\n")
    tried, number, end = list(acknowledged), 0, time.monotonic() + STORM_S
    while time.monotonic() < end:
        producers = [Producer(brokers, number + i) for i in range(2)]
        number += 2
        disturb(rng, brokers, c.service)
        for p in producers:
            p.write(p.lines[LINES // 2:])
        for b in brokers:
            if not b.alive():
                b.start()
        for p in producers:
            tried += p.lines
            acknowledged += p.lines if p.finish() else []
    wait_for(brokers[0], "t", [1, 2, 3], [1, 2, 3])
    there = stored(brokers[0])
    assert set(acknowledged) <= set(there) <= set(tried)
    assert len(there) == len(set(there))
    for b in brokers:  # the others lead what it has led
        b.stop()
        assert stored(brokers[brokers[0] is b]) == there
        b.start()
        wait_for(b, "t", [1, 2, 3], [1, 2, 3])
