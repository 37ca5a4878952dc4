# SPDX-License-Identifier: Apache-2.0
"""The tables of bench/broker with a large group: one of the consumer protocol, and a streams group.
The loads are kbench/group.c and kbench/streams.c."""
import os

import kafka
from kafka_load import Turn, launch
from kafka_rows import Figure, Row, brokers_of
from kafka_sides import Side

TOPICS = [f"group{i}" for i in range(10)]  # Kafka creates no topic of 10,000 partitions
# The joins follow each other closely, and none may wait for the pause between two assignments.
# Checks of the retention of so many partitions would count as work for the group.
SETTINGS = {"group.consumer.assignment.interval.ms": 0, "group.streams.assignment.interval.ms": 0,
            "group.streams.initial.rebalance.delay.ms": 0, "group.streams.num.standby.replicas": 1,
            "log.retention.check.interval.ms": 3600000}
FIGURES = [Figure("ms until it has settled"), Figure("ms CPU")]


def with_settings(sides: list[Side]) -> list[Side]:
    for side in sides:
        for node in side.nodes:
            assert isinstance(node, kafka.Broker)
            node.more_settings |= SETTINGS
    return sides


def settle(turn: Turn, topics: list[str], partitions: int, load: list[object]) -> list[float]:
    """The topics stay until the broker ends, because their deletion takes long."""
    side = brokers_of(turn)
    node = side.nodes[0]
    for topic in topics:
        if not os.path.isdir(os.path.join(node.logs, topic + "-0")):
            side.create(topic, partitions, {})
    with side.client() as c:
        kafka.wait_until(lambda: c.coordinator("any") >= 0, f"{side.name} has no coordinator")
    result = turn.finish(launch([turn.program, *load, "--port", node.port, "--pid", node.pid,
                                 "--partitions", partitions]))
    return [1000 / result.per_second, result.cpu_us / 1000]


def joins(turn: Turn) -> list[float]:
    return settle(turn, TOPICS, turn.scaled(1000),
                  ["group", "--topic", ",".join(TOPICS), "--connections", turn.scaled(1000)])


def streams(name: str, title: str, single_joins: int) -> Row:
    def measure(turn: Turn) -> list[float]:
        members = turn.scaled(200)
        return settle(turn, ["tasks", "tasks-changelog"], turn.scaled(2000),
                      ["streams", "--topic", "tasks", "--connections", members,
                       "--joins", min(single_joins, members - 1)])

    return Row(name, title, measure, FIGURES)


ROWS = [Row("join", "a join into a group of 1,000 members on 10,000 partitions", joins, FIGURES)]
STREAMS = [streams("streams-start", "200 members start on 2,000 tasks with a standby each", 0),
           streams("streams-join", "a join into that group", 10)]
