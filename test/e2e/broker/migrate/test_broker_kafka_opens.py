# SPDX-License-Identifier: Apache-2.0
"""Apache Kafka opens directories that have all of Reeve's own files, and its controller then keeps
a replaced directory out. One test does both, because each start of Java is slow."""
import pathlib
import shutil

import pytest
from cluster import KRAFT, Cluster
from kshell import NO, Shell
from nodes import KAFKA
from releases import REEVE

LINES = [f"{i:0100}" for i in range(200)]
LONG_NAME = "x" * 249


def leave_all_kinds_of_files(c, node, shell):
    """Returns the records of the topic t that are left."""
    c.create("t", [[node.id]], {"internal.segment.bytes": "8000"})
    for i in range(0, len(LINES), 50):
        shell.ok("produce", "t", input="\n".join(LINES[i:i + 50]) + "\n")
    for name in "deleted", "back", LONG_NAME:
        c.create(name, [[node.id]] * 2)
        shell.ok("produce", name, input="a\n")
        shell.ok("topic", "delete", name, "--yes")
    shell.ok("topic", "undelete", "back")
    with open(sorted(node.folders("t-0/*.log"))[1], "r+b") as segment:
        segment.seek(200)
        segment.write(b"x")
    shell.ok("topic", "verify", "t", "--give-up", "--yes")
    c.wait(lambda: shell.json("loss", "list")["losses"], "the loss is recorded")
    c.wait(lambda: node.folders("reeve-scrubbed"), "the scrubber stores its place")
    assert node.folders("t-0/*.aside") and node.folders("xxx*-delete/reeve-deleted")
    return LINES[:50] + LINES[100:]


def replace_the_disk(c, node, shell, old):
    cluster_id = node.ask("metadata", 9, topics=[])["cluster_id"]
    node.stop()
    shutil.move(node.data, old)
    assert not node.command("format", f"--cluster-id={cluster_id}", "-c").returncode
    node.start().stop()
    shutil.rmtree(node.data)
    shutil.move(old, node.data)
    assert node.launch().process.wait(120) == 1
    assert "has been replaced" in node.log(0), node.log()
    pathlib.Path(node.data, "accept-replaced-directory").touch()
    node.start().restart()
    c.wait(lambda: not shell.run("topic", "describe", "t").returncode, "the broker serves")


@pytest.mark.long
def test_kafka_serves_the_records_and_a_replaced_directory_stays_out(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], mode=KRAFT) as c:
        (node,) = c.brokers
        c.set({"log.segment.delete.delay.ms": 86400000})
        node.properties["log.scrub.interval.ms"] = 1000
        shell = Shell(c.start(program=REEVE).brokers[0].address)
        left = leave_all_kinds_of_files(c, node, shell)
        c.stop()
        c.run_everywhere("move", "back", "--release", "4.4")

        c.set({"log.segment.delete.delay.ms": 1000, "log.initial.task.delay.ms": 0})
        c.start(program=KAFKA).settle()
        c.wait(lambda: not node.folders("*-delete"), "Kafka erases the deleted topics")
        shell.ok("produce", "t", input="by-kafka\n")
        assert shell.ok("consume", "t").split() == [*left, "by-kafka"]
        assert shell.ok("consume", "back") == "a\n"

        node.replace(REEVE)
        c.settle()
        assert shell.ok("consume", "t").split() == [*left, "by-kafka"]
        assert len(shell.json("aside", "list")["files"]) == 1
        shell.ok("topic", "delete", "back", "--yes", "--purge")
        assert "no broker keeps deleted topics" in shell.fails(NO, "topic", "undelete", "back")
        replace_the_disk(c, node, shell, tmp_path / "old")
