# SPDX-License-Identifier: Apache-2.0
"""What the events of a cluster cost its brokers, as kscale counts it. No test looks at a time."""
import os
import subprocess

import brokers

KSCALE = os.path.join(os.path.dirname(brokers.BIN), "kscale")


def simulate(options):
    done = subprocess.run([KSCALE, *options.split()], capture_output=True, text=True, timeout=300,
                          check=False)
    assert (done.returncode, done.stderr) == (0, "")
    head, *rows = map(str.split, done.stdout.splitlines())
    return {(row[0], row[1]): dict(zip(head[2:], map(float, row[2:]))) for row in rows}


def test_a_broker_handles_only_what_has_changed():
    cost = simulate("--brokers 12 --partitions 240 --topic-size 240")
    for node in "controller", "broker":
        assert cost["isr", node]["published"] == 1
        assert cost["failover", node]["published"] == 240 * 3 / 12
        assert cost["failover", node]["parsed"] < 12


def test_the_partitions_of_other_brokers_need_little_memory():
    cost = simulate("--brokers 100 --real 2 --partitions 10000")
    assert cost["create", "broker"]["heap_MB"] - cost["start", "broker"]["heap_MB"] < 15
