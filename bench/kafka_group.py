# SPDX-License-Identifier: Apache-2.0
"""The table of bench/broker with a large group of the consumer protocol. The load is
kbench/group.c."""
import os

import kafka
from kafka_load import Turn, launch
from kafka_rows import Figure, Row, brokers_of
from kafka_sides import Side

TOPICS = [f"group{i}" for i in range(10)]  # Kafka creates no topic of 10,000 partitions
# The joins follow each other closely, and none may wait for the pause between two assignments.
# Checks of the retention of so many partitions would count as work for the group.
SETTINGS = {"group.consumer.assignment.interval.ms": 0, "log.retention.check.interval.ms": 3600000}


def with_settings(sides: list[Side]) -> list[Side]:
    for side in sides:
        for node in side.nodes:
            assert isinstance(node, kafka.Broker)
            node.more_settings |= SETTINGS
    return sides


def joins(turn: Turn) -> list[float]:
    """The topics stay until the broker ends, because their deletion takes long."""
    side, partitions = brokers_of(turn), turn.scaled(1000)
    node = side.nodes[0]
    for topic in TOPICS:
        if not os.path.isdir(os.path.join(node.logs, topic + "-0")):
            side.create(topic, partitions, {})
    with side.client() as c:
        kafka.wait_until(lambda: c.coordinator("any") >= 0, f"{side.name} has no coordinator")
    args = [turn.program, "group", "--port", node.port, "--pid", node.pid,
            "--topic", ",".join(TOPICS), "--partitions", partitions,
            "--connections", turn.scaled(1000)]
    result = turn.finish(launch(args))
    return [1000 / result.per_second, result.cpu_us / 1000]


ROWS = [Row("join", "a join into a group of 1,000 members on 10,000 partitions", joins,
            [Figure("ms until it has settled"), Figure("ms CPU")])]
