# SPDX-License-Identifier: Apache-2.0
"""`make run-broker-tiered`, and clusters whose logs are larger than their disks."""
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import subprocess

import harness
import kclient
import kshell
import pytest
import stores
import timeouts
from brokers import kcat
from ensemble_tool import Tool
from kafka_java import BACKGROUND_JAVA, class_path, classes
from kcat_steps import consume
from points import wait_all_saved
from smalldisk import SmallDisk
from tiered import LATEST, TIERED, Log, TieredCluster

DISK_MB, PARTITIONS, RECORD_BYTES = 64, 3, 700_000
LOCAL_DISKS = {"internal.segment.bytes": 1 << 20}
MANUAL = pathlib.Path(harness.REPO, "docs/operate/broker/restore-from-bucket.md")


def give_small_disk(c, node):
    """Its files are then seen at node.data only by its own process."""
    disk = SmallDisk(f"{node.directory}/disk", DISK_MB << 10)
    c.stack.callback(disk.close)
    node.launcher, node.properties["log.dirs"] = disk.launcher, f"{disk.path}/data"
    return disk


def is_full(disk):
    return not os.path.exists(f"{disk.outside}/data/reeve-reserve")


@pytest.mark.long
@pytest.mark.parametrize("kind", ["folder", "MinIO"])
def test_the_make_target(tmp_path, kind):
    def start():
        with open(tool.output, "wb") as out:
            tool.proc = subprocess.Popen(
                ["make", "-C", harness.REPO, "run-broker-tiered", "--old-file=runnable",
                 f"DATA={tool.data}", f"BUILD={os.path.dirname(harness.REEVE_BIN)}",
                 f"BROKER_PORT={port}"], stdin=subprocess.PIPE, stdout=out, stderr=out)
        stack.callback(tool.proc.wait, 60)
        stack.callback(tool.proc.stdin.close)
        stack.callback(lambda process=tool.proc: process.poll() is None and tool.say("quit"))
        tool.wait(f"the store is (the )?{kind}")
        return kshell.Shell(tool.wait(r"Kafka clients connect to (\S+);")[1])

    tool, port = Tool(tmp_path), harness.free_ports_at(range(13))
    first = tmp_path / "ensemble/tiered/b1/data/orders-0/00000000000000000000.log"
    text = "".join(f"{i:01000}\n" for i in range(5000))
    if kind == "MinIO":
        stores.program("minio")
    else:
        (tmp_path / "ensemble/tiered/store/folder").mkdir(parents=True)  # as after an earlier run
    for is_new in True, False:
        with contextlib.ExitStack() as stack:
            shell = start()
            if is_new:
                shell.ok(*tool.wait(r"for a tiered topic: reeve kafka (.*)")[1].split(), "-p", 1)
                shell.ok("produce", "orders", input=text)
                harness.poll_until(lambda: not first.exists(), 30, tool.text)
            assert shell.ok("consume", "orders") == text


@pytest.mark.parametrize("brokers", [1, *harness.long(3)])
def test_disks_that_an_outage_has_filled_are_freed_afterwards(tmp_path, brokers):
    with TieredCluster(tmp_path, ["controller", *["broker"] * brokers]) as c:
        node, text = c.brokers[0], "".join(f"{i:0100000}\n" for i in range(DISK_MB * 12))
        for broker in c.brokers:
            give_small_disk(c, broker)
        c.start().wait_brokers_known().topic("full", LOCAL_DISKS | {"min.insync.replicas": brokers})
        c.store.stop()
        (tmp_path / "input").write_text(text)
        producer = c.stack.enter_context(subprocess.Popen(
            ["kcat", "-E", "-b", c.addresses, "-P", "-t", "full", "-X", "enable.idempotence=true",
             "-l", tmp_path / "input"]))
        c.stack.callback(producer.kill)
        node.wait_logged("no space left in log.dirs", 30)
        c.store.start()
        c.wait(lambda: producer.poll() is not None, "the producer ends")
        assert producer.returncode == 0
        assert consume(node, "full", "-X", "fetch.wait.max.ms=10") == text


class Ledger:
    """java/Ledger.java with large records."""

    def __init__(self, c):
        self.cluster, self.out, self.err = c, c.directory / "ledger.out", c.directory / "ledger.err"
        path = f"{class_path()}:{classes(str(c.directory.parent / 'classes'))}"
        with open(self.out, "wb") as out, open(self.err, "wb") as err:
            self.process = c.stack.enter_context(subprocess.Popen(
                [*BACKGROUND_JAVA, "-cp", path, "Ledger", c.addresses, "ledger", str(PARTITIONS),
                 str(RECORD_BYTES)], stdin=subprocess.PIPE, stdout=out, stderr=err))
        c.stack.callback(self.process.kill)

    def committed(self):
        return self.out.read_text().split("\n")[:-1]

    def megabytes(self):
        assert self.process.poll() is None, self.err.read_text()[-3000:]
        return len(self.committed()) * PARTITIONS * RECORD_BYTES >> 20

    def writes(self, megabytes, unless=lambda: False):
        goal = self.megabytes() + megabytes
        self.cluster.wait(lambda: self.megabytes() >= goal or unless(),
                          lambda: self.err.read_text()[-3000:])

    def finish(self):
        """Returns the numbers of the committed transactions."""
        self.process.communicate(b"\n", 120)
        assert self.process.returncode == 0, self.err.read_text()[-3000:]
        return self.committed()


def read_all(node):
    """Returns the partition, offset and value of each committed record."""
    text = consume(node, "ledger", "-X", "check.crcs=true", "-f", "%p %o %s\n")
    return sorted((int(p), int(o), value) for p, o, value in map(str.split, text.splitlines()))


def commit_before(c, stored, value):
    """`kcat -G -c` would not do: in a topic with transactions it can commit more than it prints."""
    kclient.Client(c.nodes).ask_group("offset_commit", 7, "auditors", topics=[{
        "name": "ledger", "partitions": [{"partition_index": p, "committed_offset": offset}
                                         for p, offset, v in stored if v == value]}])


def read_as_group(node):
    """Returns the values of each partition."""
    text = kcat(node, "-G", "auditors", "-q", "-e", "-X", "auto.offset.reset=earliest",
                "-X", "check.crcs=true", "-f", "%p %s\n", "ledger", timeout=600)
    rows = [line.split() for line in text.splitlines()]
    return [[value for p, value in rows if int(p) == index] for index in range(PARTITIONS)]


@pytest.mark.long
def test_ten_times_the_disks_and_a_return_from_the_bucket(tmp_path):
    """Each node has a replica of every partition, and so takes all records."""
    settings = {"broker.session.timeout.ms": 4000, "remote.log.backup.max.lag.ms": 2000}
    kind = stores.MinIO if shutil.which("micromamba") else stores.FaultyS3
    with kind(tmp_path / "store") as store, TieredCluster(tmp_path, properties=settings,
                                                          store=store) as c:
        disks = [give_small_disk(c, node) for node in c.nodes]
        c.start().create("ledger", [[1, 2, 3], [2, 3, 1], [3, 1, 2]], TIERED | LOCAL_DISKS)
        ledger, victims = Ledger(c), itertools.cycle(c.nodes)
        while ledger.megabytes() < 10 * DISK_MB:
            ledger.writes(DISK_MB // 2)
            (victim := next(victims)).kill()
            ledger.writes(DISK_MB // 2)
            victim.start()
            c.settle()
            store.stop()
            ledger.writes(DISK_MB // 8, unless=lambda: any(map(is_full, disks)))
            store.start()
        committed = ledger.finish()
        c.settle()

        with timeouts.verdict():
            logs = [Log(c, "ledger", index) for index in range(PARTITIONS)]
            c.wait(lambda: all((p := log.fetch(log.offset(LATEST)))["last_stable_offset"] ==
                               p["high_watermark"] for log in logs), "the last markers")
            stored = read_all(c.nodes[0])
            assert [(p, value) for p, _, value in stored] == list(
                itertools.product(range(PARTITIONS), committed))
        unread = committed[len(committed) // 3:]
        commit_before(c, stored, unread[0])
        wait_all_saved(c)

        c.kill()
        for disk in disks:
            shutil.rmtree(f"{disk.outside}/data")
        c.start().settle()
        command = re.search(r"## Restoring a cluster.*?Run `reeve kafka (.*?)`", MANUAL.read_text(),
                            re.DOTALL)[1]
        print(kshell.Shell(c.addresses).ok(*command.split(), "--yes"))
        assert read_as_group(c.nodes[1]) == [unread] * PARTITIONS
        assert read_all(c.nodes[0]) == stored
        kcat(c.nodes[2], "-P", "-t", "ledger", "-p", 0, stdin="new\n")
        assert read_as_group(c.nodes[1]) == [["new"], [], []]
        kshell.Shell(c.addresses).ok("tier", "verify")
