# SPDX-License-Identifier: Apache-2.0
"""Makes uneven topics through a Shell of kshell.py, and watches how their replicas move."""
import collections
import json
import subprocess

from harness import poll_until
from kshell import WAIT_S

RATE = "leader.replication.throttled.rate"
CRAWL = ("--yes", "--throttle", "1k")  # a move of what fill() writes takes an hour


def kcat(shell, *args, **more):
    return subprocess.check_output(["kcat", "-b", shell.env["REEVE_KAFKA_SERVER"], *args],
                                   timeout=WAIT_S, **more)


def layout(shell, topic=None):
    """The leader and the replicas of each partition, as another client sees them."""
    return [(p["leader"], [r["id"] for r in p["replicas"]])
            for t in json.loads(kcat(shell, "-L", "-J"))["topics"] for p in t["partitions"]
            if topic in (None, t["topic"])]


def replicas(shell, topic=None):
    return collections.Counter(b for _, ids in layout(shell, topic) for b in ids)


def is_even(counts, brokers):
    return len(counts) == brokers and max(counts.values()) - min(counts.values()) <= 1


def create(shell, topic, *assignment):
    shell.ok("topic", "create", topic, "--replica-assignment", ",".join(assignment))


def fill(shell, topic):
    for partition in range(len(layout(shell, topic))):
        kcat(shell, "-P", "-t", topic, "-p", str(partition), "-X", "batch.size=100000",
             input=(b"x" * 9999 + b"\n") * 800)


def own_settings(shell, kind, name):
    settings = shell.json("config", "get", f"--{kind}", name)["resources"][0]["settings"]
    return {s["name"]: s["value"] for s in settings if s["own"] and "throttled" in s["name"]}


def ongoing(shell):
    return shell.json("balance", "--status")["reassignments"]


def begin_slowly(shell, *command):
    """Returns the process when it has begun to copy."""
    process = shell.start(*command, *CRAWL)
    poll_until(lambda: ongoing(shell) or process.poll() is not None, 60)
    assert process.poll() is None, process.communicate()
    return process
