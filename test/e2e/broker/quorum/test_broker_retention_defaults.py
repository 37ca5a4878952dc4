# SPDX-License-Identifier: Apache-2.0
"""Brokers whose defaults of retention differ lose no records by a move or a new leader."""
import contextlib

import pytest
from administer import BROKER, configure
from cluster import Cluster
from harness import poll_until
from kshell import NO, Shell
from smalldisk import SmallDisk

EAGER = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0,
         "console.listener": "off"}
ROLES = ["broker,controller", "broker"]


def status(shell):
    return " ".join(shell.run("status").stdout.decode().split())


def await_finding(shell, text):
    poll_until(lambda: text in status(shell), 30, lambda: status(shell), 0.2)


@pytest.mark.parametrize("key, value, finding", [
    ("log.retention.hours", 8760, "log.retention.ms: 604800000 (node 2), 31536000000 (node 1)"),
    ("log.retention.ms", -1, "log.retention.ms: 604800000 (node 2), -1 (node 1)"),
    ("log.cleanup.policy", "compact", "log.cleanup.policy: delete (node 2), compact (node 1)")])
def test_a_leader_with_a_shorter_file_keeps_the_records(tmp_path, key, value, finding):
    with Cluster(tmp_path, ROLES, EAGER) as c:
        keeper, other = c.nodes
        keeper.properties[key] = value
        shell = Shell(c.start().wait_brokers_known().nodes[1].address)
        await_finding(shell, finding)
        other.wait_logged("the file of another broker keeps more records", 30)
        c.create("old", [[1]])
        shell.ok("produce", "old", "--key=k", "--timestamp=30d", input="kept\n")
        shell.ok("drain", "1", "--yes")
        other.restart()
        c.wait_brokers_known()

        # A topic with a retention of its own shows that the check has run.
        c.create("short", [[2]], {"retention.ms": "1000", "cleanup.policy": "delete"})
        for _ in range(2):
            shell.ok("produce", "short", "--timestamp=30d", input="gone\n")
            poll_until(lambda: not shell.ok("consume", "short"), 30, other.log)
        assert shell.ok("consume", "old") == "kept\n"

        keeper.properties[key] = None
        keeper.restart()
        other.wait_logged("lose their older records", 30)


def test_a_move_to_a_broker_with_a_shorter_value_of_its_own_is_refused(tmp_path):
    with Cluster(tmp_path, ROLES, EAGER) as c:
        first, second = c.start().wait_brokers_known().nodes
        shell = Shell(first.address)
        assert configure(second.port, BROKER, "2", "log.retention.ms", "1000") == "NONE"
        await_finding(shell, "broker 2 has a log.retention.ms of its own")
        c.create("own", [[1], [1]], {"retention.ms": "5000000"})
        c.create("compacted", [[1], [1]], {"cleanup.policy": "compact"})
        c.create("plain", [[1], [1]])
        c.create("from-short", [[2], [2]])
        for words in (["balance", "plain"], ["drain", "1"],
                      ["topic", "replicas", "plain", "--factor=2"]):
            said = " ".join(shell.fails(NO, *words, "--yes").split())
            assert "would lose records, because broker 2 has log.retention.ms=1000" in said
        shell.ok("topic", "replicas", "own", "compacted", "from-short", "--factor=2", "--dry-run")
        shell.ok("drain", "1", "--ignore-retention", "--yes")

        assert configure(second.port, BROKER, "2", "log.retention.ms", "-1") == "NONE"
        await_finding(shell, "broker 2 has a log.retention.ms of its own, which keeps more")


def test_the_only_broker_with_a_longer_file_is_not_unregistered_unnoticed(tmp_path):
    with Cluster(tmp_path, ROLES, EAGER) as c:
        first, keeper = c.nodes
        keeper.properties["log.retention.hours"] = 8760
        shell = Shell(c.start().wait_brokers_known().nodes[0].address)
        c.create("old", [[1]])
        shell.ok("produce", "old", "--timestamp=30d", input="kept\n")
        keeper.stop()
        first.restart()
        await_finding(shell, "the file of broker 2 alone makes a broker keep more records")
        assert "--ignore-retention" in shell.fails(NO, "broker", "unregister", 2)
        shell.ok("config", "set", "--all-brokers", "log.retention.ms=365d")
        poll_until(lambda: "keep more" not in status(shell), 30, lambda: status(shell))
        shell.ok("broker", "unregister", 2)
        assert shell.ok("consume", "old") == "kept\n"


def test_a_disk_that_a_mistaken_file_fills_names_that_file(tmp_path):
    with (contextlib.closing(SmallDisk(tmp_path / "disk", 64 << 10)) as disk,
          Cluster(tmp_path, ROLES, {**EAGER, "log.segment.bytes": 1 << 20}) as c):
        small = c.nodes[1]
        small.properties.update({"log.dirs": f"{disk.path}/logs", "log.retention.bytes": 4 << 20})
        small.launcher = disk.launcher
        shell = Shell(c.start().wait_brokers_known().nodes[0].address)
        small.wait_logged("the file of another broker keeps more records", 30)
        c.create("t", [[small.id]])
        shell.ok("produce", "t", input=("x" * 65535 + "\n") * 16 * 16)
        disk.fill(leave=5 << 20)
        await_finding(shell, "degraded: the file of broker 1 alone makes broker 2 keep")
        disk.fill()
        small.wait_logged("no space left", 30)
        shell.ok("config", "set", "--all-brokers", "log.retention.bytes=4M")
        shell.ok("status", "--wait", "60s")
