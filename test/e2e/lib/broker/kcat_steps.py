# SPDX-License-Identifier: Apache-2.0
"""Writes and reads lines with kcat, and waits for what it shows of the partitions."""
import re

import timeouts
from brokers import kcat
from harness import poll_until


def produce(broker, topic, text):
    kcat(broker, "-P", "-t", topic, "-X", "acks=all", "-X", "enable.idempotence=true", stdin=text)


def consume(broker, topic, *options):
    return kcat(broker, "-C", "-q", "-e", "-o", "beginning", "-t", topic, *options)


def put(broker, topic, tag, n=1000):
    lines = [f"{tag} {i}" for i in range(n)]
    kcat(broker, "-P", "-t", topic, stdin="\n".join(lines) + "\n")
    return lines


def everything(broker, topic):
    return sorted(consume(broker, topic).split("\n")[:-1])


@timeouts.verdict()
def check_records(node, wanted, topic="t"):
    """A new leader shows the last records only when its followers have fetched from it."""
    def are_all_shown():
        found = consume(node, topic).split()
        assert found == wanted[:len(found)]
        return found == wanted

    poll_until(are_all_shown, 10, lambda: f"{consume(node, topic)}\n{node.log()}")


def partitions(broker, topic):
    """Leader and in-sync replicas of each partition."""
    text = kcat(broker, "-L", "-t", topic)
    found = re.findall(r"leader (-?\d+), replicas: [\d,]+, isrs: ([\d,]*\d)", text)
    return [(int(leader), sorted(map(int, isr.split(",")))) for leader, isr in found]


def wait_for(broker, topic, leaders, isr):
    def is_so():
        now = partitions(broker, topic)
        return now and all(one in leaders and who == isr for one, who in now)
    poll_until(is_so, 30, lambda: f"{partitions(broker, topic)}\n{broker.log()}", every_s=0.2)


def wait_in_sync(node, count):
    def is_reached():
        return {len(p["isrs"])
                for t in node.metadata()["topics"] for p in t["partitions"]} == {count}

    poll_until(is_reached, 30, node.log)
