# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka topic undelete` brings a deleted topic back, until it expires or is purged."""
import contextlib

import kshell
import pytest
from cluster import Cluster
from harness import poll_until
from tiered import TieredCluster

DELAY = "log.segment.delete.delay.ms"
DAY_MS = 86400000
SETTINGS = {"console.listener": "off", "offsets.topic.num.partitions": 2, DELAY: DAY_MS,
            "offsets.topic.replication.factor": 1, "auto.create.topics.enable": "false",
            "group.initial.rebalance.delay.ms": 0}


class Site:
    def __init__(self, cluster):
        self.cluster, self.nodes = cluster, cluster.start().wait_brokers_known().nodes
        self.shell = kshell.Shell(self.nodes[0].address)

    def ok(self, line, records=""):
        return self.shell.ok(*line.split(), input=records.replace(" ", "\n"))

    def fails(self, line):
        return self.shell.fails(kshell.NO, *line.split())

    def read(self, topic):
        return " ".join(sorted(self.ok(f"consume {topic}").split()))

    def deleted(self):
        return self.shell.json("topic", "undelete")["topics"]

    def trash(self):
        return [f for n in self.nodes for f in n.folders("*-delete")]

    def offsets(self, group):
        found = self.nodes[0].ask("offset_fetch", 7, group_id=group, topics=None)["topics"]
        return {(t["name"], p["partition_index"]): p["committed_offset"]
                for t in found for p in t["partitions"]}

    def wait(self, check):
        poll_until(check, 60, self.cluster.logs)


@contextlib.contextmanager
def site(folder, brokers=1, more=None):
    """Broker 1 is the only controller."""
    roles = ["broker,controller"] + ["broker"] * (brokers - 1)
    with Cluster(folder, roles, {**SETTINGS, **(more or {})}) as c:
        yield Site(c)


def test_records_settings_and_offsets_return_after_a_crash(tmp_path):
    with site(tmp_path) as s:
        s.ok("topic create t --partitions 2 -c retention.ms=123456789")
        s.ok("produce t -p 0", "a b c")
        s.ok("produce t -p 1", "d")
        s.ok("topic trim t -p 0 --offset 1 --yes")
        s.ok("group reset g --topic t --to latest --execute")
        s.ok("topic delete t --yes")
        assert "User:ANONYMOUS deletes topic t (id " in s.nodes[0].log(0)
        s.wait(lambda: not s.offsets("g"))
        s.nodes[0].kill()
        s.nodes[0].start()

        assert [t["name"] for t in s.deleted()] == ["t"]
        s.ok("topic undelete t")
        assert s.read("t") == "b c d"
        assert "123456789" in s.ok("topic describe t")
        assert s.offsets("g") == {("t", 0): 3, ("t", 1): 1}
        assert not s.deleted()
        s.ok("produce t -p 0", "e")
        s.ok("group reset g --topic t --to latest --execute")
        s.ok("topic undelete t")  # a repetition changes nothing
        assert s.offsets("g") == {("t", 0): 4, ("t", 1): 1}

        s.ok("topic delete t --yes")
        s.ok("topic undelete t")
        s.nodes[0].kill()
        s.nodes[0].start()
        s.ok("status --wait 30s")
        assert s.read("t") == "b c d e"


def test_a_name_that_was_used_again(tmp_path):
    with site(tmp_path) as s:
        for word in ("first", "second"):
            s.ok("topic create t")
            s.ok("produce t", word)
            s.ok("group reset g --topic t --to latest --execute")
            s.ok("topic delete t --yes")
        s.ok("topic create t")
        first, second = (t["id"] for t in s.deleted())
        assert "by its id" in s.fails("topic undelete t")
        assert "--as" in s.fails(f"topic undelete -- {first}")
        s.ok(f"topic undelete --as old -- {first}")
        assert (s.read("old"), s.read("t")) == ("first", "")
        assert s.offsets("g") == {("old", 0): 1}
        s.ok(f"topic undelete --purge --yes -- {second}")
        assert not s.deleted()
        assert "no broker keeps" in s.fails("topic undelete other")


def test_a_group_that_has_members_gets_its_offsets(tmp_path):
    with site(tmp_path) as s:
        s.ok("topic create t")
        s.ok("topic create other")
        s.ok("produce t", "a b")
        s.ok("produce other", "x")
        s.ok("group reset g --topic t --to latest --execute")
        with s.shell.start("consume", "other", "-f", "-g", "g") as member:
            try:
                assert member.stdout.readline() == b"x\n"
                s.ok("topic delete t --yes")
                s.wait(lambda: ("t", 0) not in s.offsets("g"))
                s.ok("topic undelete t")
                assert s.offsets("g")["t", 0] == 2
            finally:
                member.kill()


def test_the_period_ends_and_a_purge_does_not_wait(tmp_path):
    with site(tmp_path) as s:
        s.ok("topic create brief -c file.delete.delay.ms=300")
        s.ok("topic create never -c file.delete.delay.ms=0")
        s.ok("topic create now")
        s.ok("topic create later")
        s.ok("topic delete now --yes --purge")
        s.ok("topic delete never --yes")
        assert not s.trash()
        s.ok("topic delete brief later --yes")
        s.wait(lambda: {f.name.split("-")[0] for f in s.trash()} == {"later"})
        s.ok("topic delete later --yes --purge")
        assert not s.trash()


def test_brokers_that_are_down(tmp_path):
    with site(tmp_path, 3, {DELAY: 0}) as s:
        _, second, third = s.nodes
        for name, replicas in (("t", "3:2:1"), ("lonely", "3")):
            s.ok(f"topic create {name} --replica-assignment {replicas} "
                 f"-c file.delete.delay.ms={DAY_MS}")
            s.ok(f"produce {name}", "a")
        third.stop()
        s.ok("produce t", "b")
        s.ok("topic delete t lonely --yes")
        second.stop()
        assert "start all brokers" in s.fails("topic undelete lonely")
        s.ok("topic undelete t")
        assert s.read("t") == "a b"
        s.ok("topic delete t --yes")  # while the others still miss the first deletion
        s.ok("topic undelete t")

        s.cluster.start([second, third]).wait_brokers_known()
        s.wait(lambda: third.folders("lonely-0.*-delete"))
        s.ok("topic undelete lonely")
        s.ok("status --wait 60s")
        assert s.read("lonely") == "a"
        s.cluster.check_replicas()
        assert not any(n.folders("t-0.*") for n in s.nodes)


@pytest.mark.parametrize("end", ["undelete", "purge"])
def test_the_objects_of_a_tiered_topic_wait(tmp_path, end):
    with TieredCluster(tmp_path, ["broker,controller"], {DELAY: DAY_MS}) as c:
        s = Site(c)
        log = c.topic("t").fill(35)
        brief = c.topic("brief", {"file.delete.delay.ms": 300}).fill(15)
        assert (log.wait_offloaded(), brief.wait_offloaded()) == (30, 10)
        s.ok("topic delete t --yes")
        s.nodes[0].restart()
        s.ok("topic delete brief --yes")
        s.wait(lambda: not brief.objects())
        assert log.remote() == [0, 10, 20]
        if end == "purge":
            s.ok("topic delete t --yes --purge")
            s.wait(lambda: not log.objects())
        else:
            assert "own name" in s.fails("topic undelete t --as u")
            s.ok("topic undelete t")
            log.check()
