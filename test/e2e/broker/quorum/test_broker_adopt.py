# SPDX-License-Identifier: Apache-2.0
"""After a restore, `reeve kafka adopt` serves the folders that are newer than the backup."""
import contextlib
import pathlib
import subprocess

import kshell
import pytest
import timeouts
from administer import reassign
from cluster import Cluster
from harness import poll_until

SETTINGS = {"console.listener": "off", "offsets.topic.num.partitions": 2}


class Site:
    """Brokers 1, 2, ..., of which the first is the only controller."""

    def __init__(self, cluster):
        self.cluster, self.nodes = cluster, cluster.start().wait_brokers_known().nodes
        self.shell = kshell.Shell(self.nodes[0].address)
        self.copy = pathlib.Path(cluster.directory, "backup")

    def ok(self, line, records=""):
        return self.shell.ok(*line.split(), input=records.replace(" ", "\n"))

    def fails(self, line):
        return self.shell.fails(kshell.NO, *line.split())

    def read(self, topic):
        return " ".join(sorted(self.ok(f"consume {topic}").split()))

    def back_up(self):
        subprocess.run([kshell.BIN, "backup", self.nodes[0].file, self.copy], check=True)

    def restore(self):
        for node in reversed(self.nodes):
            node.stop()
        subprocess.run([kshell.BIN, "restore", "--replace", self.copy, self.nodes[0].file],
                       check=True)
        self.cluster.start().wait_brokers_known()

    def status(self):
        return self.shell.run("status").stdout.decode()

    def refuses_offsets_topic(self):
        self.shell.run("group", "describe", "g", "--timeout", "500ms")
        return any("cannot create topic __consumer_offsets" in n.log(0) for n in self.nodes)

    def plan(self):
        return {(t["name"], f["action"]) for t in self.shell.json("adopt")["topics"]
                for f in t["folders"]}

    def await_plan(self, *actions):
        poll_until(lambda: self.plan() == set(actions), 30, lambda: self.shell.run("adopt"))

    def partition(self, topic):
        return self.shell.json("topic", "describe", topic)["topics"][0]["partitions"][0]

    def move(self, topic, replicas):
        reassign(self.nodes[0].port, topic, replicas)
        poll_until(lambda: replicas == [n.id for n in self.nodes
                                        if pathlib.Path(n.data, f"{topic}-0").exists()]
                   == self.partition(topic)["replicas"], 30, self.cluster.logs)


@contextlib.contextmanager
def site(folder, brokers):
    with Cluster(folder, ["broker,controller"] + ["broker"] * (brokers - 1), SETTINGS) as c:
        yield Site(c)


def test_all_that_is_newer_than_the_backup(tmp_path):
    with site(tmp_path, 4) as s:
        for topic in ("grown", "moved", "half", "again"):
            s.ok(f"topic create {topic} --replica-assignment 1:2")
            s.ok(f"produce {topic}", "a")
        s.ok("topic create single --replica-assignment 1")
        s.back_up()
        s.ok("topic alter grown --partitions 2")
        s.ok("produce grown -p 1", "b")
        s.move("moved", [3, 4])
        s.move("half", [2, 3])
        s.move("single", [4])
        s.ok("topic delete again --yes --purge")
        s.ok("topic create again --replica-assignment 2:3")
        s.ok("topic create new --replica-assignment 3:4")
        s.ok("produce new", "a")
        s.ok("group reset g --topic new --to latest --execute")
        s.nodes[2].stop()  # so the first folder is not the longest
        for topic in ("moved", "half", "again", "new", "single"):
            s.ok(f"produce {topic}", "b")
        s.restore()

        s.await_plan(("grown", "extend"), ("moved", "reassign"), ("half", "dismiss"),
                     ("single", "reassign"), ("again", "replace"), ("new", "create"),
                     ("__consumer_offsets", "create"))
        assert "reeve kafka adopt" in s.status()
        assert "reeve kafka adopt" in s.fails("topic create new")
        assert "reeve kafka adopt" in s.fails("topic alter grown --partitions 2")
        with timeouts.verdict():
            poll_until(s.refuses_offsets_topic, 30, s.cluster.logs)
        assert [s.partition(t)["leader"] for t in ("moved", "single", "again")] == [None] * 3

        s.ok("adopt --execute")
        s.ok("status --wait 30s")
        assert s.plan() == {("half", "none")}
        assert sorted(s.partition("moved")["replicas"]) == [3, 4]
        assert "retention.ms" in s.ok("topic describe new")
        assert "new" in s.ok("group describe g")
        for topic, records in {"grown": "a b", "moved": "a b", "half": "a b", "new": "a b",
                               "again": "b", "single": "b"}.items():
            s.ok(f"produce {topic}", "c")
            assert s.read(topic) == records + " c", topic
        assert "can be deleted" not in "".join(n.log(0) for n in s.nodes)


def test_folders_that_were_set_aside(tmp_path):
    with site(tmp_path, 1) as s:
        s.back_up()
        s.ok("topic create t -p 2")
        s.ok("produce t", "a b")
        s.restore()
        assert "such as t-" in s.ok("status --wait 30s")
        assert "no broker has a folder of u" in s.fails("adopt u")
        s.ok("adopt t --dismiss --execute")
        assert "-stray" in s.ok("status")
        s.ok("topic create t")
        s.ok("produce t", "c")
        assert "--as" in s.fails("adopt t --execute")
        s.ok("adopt t --as found --execute")
        s.nodes[0].kill()
        s.nodes[0].start()
        assert "-stray" not in s.ok("status --wait 30s")
        assert (s.read("found"), s.read("t")) == ("a b", "c")


def test_groups_that_wait_for_an_adoption_degrade_the_cluster(tmp_path):
    with site(tmp_path, 1) as s:
        s.back_up()
        s.ok("topic create t")
        s.ok("group reset g --topic t --to latest --execute")
        s.restore()
        poll_until(lambda: "degraded: broker 1 has folders" in s.status(), 30, s.status)
        assert "such as __consumer_offsets-" in s.status()
        s.ok("adopt __consumer_offsets --execute")
        assert "such as t-0" in s.ok("status --wait 30s")


def test_records_that_were_written_in_the_place_of_a_moved_partition(tmp_path):
    with site(tmp_path, 2) as s:
        s.ok("topic create t --replica-assignment 1")
        s.back_up()
        s.move("t", [2])
        s.ok("produce t", "a b")
        s.restore()
        poll_until(lambda: s.partition("t")["leader"] is None, 30, s.status)
        s.ok("topic elect t --unclean --yes")
        s.ok("produce t", "later-record")
        poll_until(lambda: "may be lost: t-0" in s.status(), 30, s.status)
        s.ok("loss acknowledge t --yes")
        assert "degraded: broker 2 has folders" in s.status()
        assert "later records at the same offsets" in s.fails("adopt --execute")
        s.ok("adopt --execute --force")
        poll_until(lambda: len(s.partition("t")["isr"]) == 2, 30, s.cluster.logs)
        assert s.read("t") == "a b"
        assert any(b"later-record" in file.read_bytes()
                   for file in pathlib.Path(s.nodes[0].data).glob("t-0/*.aside"))


def test_a_compacted_topic_and_a_deleted_one(tmp_path):
    with site(tmp_path, 1) as s:
        s.ok("topic create gone")
        s.back_up()
        s.ok("topic delete gone --yes")
        s.ok("topic create t")
        s.ok("produce t", "a")
        s.nodes[0].stop()
        pathlib.Path(s.nodes[0].data, "cleaner-offset-checkpoint").write_text("0\n1\nt 0 1\n")
        s.nodes[0].start()
        s.restore()
        s.ok("adopt --execute")
        assert "min.compaction.lag.ms" in s.ok("topic describe t")
        s.ok("topic delete gone --yes")
        s.ok("status --wait 30s")
        assert s.read("t") == "a"


@pytest.mark.long
def test_more_partitions_than_one_transaction_holds(tmp_path):
    with site(tmp_path, 2) as s:
        s.back_up()
        s.ok("topic create t -p 1200 -r 2 --timeout 90s")
        s.ok("produce t -p 1199", "a")
        s.restore()
        s.ok("adopt --execute")
        s.ok("status --wait 90s")
        assert s.read("t") == "a"
