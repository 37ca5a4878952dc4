# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka topic undelete` brings a deleted topic back, until it expires or is purged."""
import contextlib
import json

import kshell
import linked
import pytest
from administer import move_logs, reassign
from cluster import Cluster, small_topics
from harness import free_port, poll_until
from kclient import Client
from logins import AUTHORIZER, PLAIN
from smalldisk import SmallDisk
from tiered import NO_HISTORY, TieredCluster

DELAY = "log.segment.delete.delay.ms"
DAY_MS = 86400000
SETTINGS = {**small_topics(1, partitions=2), "console.listener": "off", DELAY: DAY_MS,
            "auto.create.topics.enable": "false"}


class Site:
    def __init__(self, cluster):
        self.cluster, self.nodes = cluster, cluster.start().wait_brokers_known().nodes
        self.shell = kshell.Shell(self.nodes[0].address)

    def ok(self, line, records=""):
        return self.shell.ok(*line.split(), input=records.replace(" ", "\n"))

    def fails(self, line):
        return self.shell.fails(kshell.NO, *line.split())

    def read(self, topic):
        return " ".join(sorted(self.ok(f"consume {topic} --committed").split()))

    def deleted(self):
        return self.shell.json("topic", "undelete")["topics"]

    def trash(self):
        return [f for n in self.nodes for f in n.folders("*-delete")]

    def offsets(self, group):
        found = self.nodes[0].ask("offset_fetch", 7, group_id=group, topics=None)["topics"]
        return {(t["name"], p["partition_index"]): p["committed_offset"]
                for t in found for p in t["partitions"]}

    def findings(self):
        return self.shell.run("status").stdout.decode()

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
    with TieredCluster(tmp_path, ["broker,controller"], {**NO_HISTORY, DELAY: DAY_MS}) as c:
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


@pytest.mark.long
def test_an_undelete_revokes_the_removal_of_objects(tmp_path):
    with TieredCluster(tmp_path, ["broker,controller"], {**NO_HISTORY, DELAY: 10000}) as c:
        s = Site(c)
        (node,), log = s.nodes, c.topic("t").fill(35)
        log.wait_offloaded()
        s.ok("topic delete t --yes")
        s.ok("topic undelete t")
        log.fill(10).wait_offloaded()
        node.restart()
        log.check()

        def listed():
            return sum(f.stat().st_size for f in node.folders("__remote_log_metadata-*/*.log"))
        before = listed()
        poll_until(lambda: listed() > before, 120, node.log)  # the period is over by then
        node.restart()
        log.check()
        assert log.remote() == [0, 10, 20, 30]
        s.ok("topic delete t --yes")
        s.wait(lambda: not log.objects())


@pytest.mark.parametrize("name", ["t", "u"])
def test_a_broker_misses_the_deletion_and_the_undelete(tmp_path, name):
    with site(tmp_path, 2) as s:
        second = s.nodes[1]
        s.ok("topic create t --replica-assignment 2:1")
        s.ok("produce t", "a")
        second.stop()
        s.ok("produce t", "b")
        s.ok("topic delete t --yes")
        s.ok(f"topic undelete t --as {name}")
        s.ok(f"produce {name}", "c")
        second.start()
        s.ok("status --wait 60s")
        s.cluster.check_replicas()
        s.wait(lambda: [f.name for f in second.folders("[tu]-0*")] == [f"{name}-0"])
        assert "folders" not in s.findings()
        s.ok("topic create t" if name == "u" else "topic create u")
        s.ok(f"topic delete {name} --yes --purge")
        assert not s.trash()


def test_a_purge_takes_the_folders_with_a_former_name(tmp_path):
    with site(tmp_path, 2) as s:
        second = s.nodes[1]
        s.ok("topic create t --replica-assignment 1:2")
        s.ok("topic delete t --yes")
        second.stop()
        s.ok("topic undelete t --as u")
        assert reassign(s.nodes[0].port, "u", [1]) == "NONE"
        s.wait(lambda: s.nodes[0].partitions()["u", 0]["replica_nodes"] == [1])
        second.start()
        s.cluster.wait_brokers_known()
        assert second.folders("t-0.*-delete")
        s.ok("topic delete u --yes --purge")
        assert not s.trash()


def test_a_broker_that_misses_the_undelete_is_no_leader_with_its_old_copy(tmp_path):
    with site(tmp_path, 2, {"broker.session.timeout.ms": 4000}) as s:
        second = s.nodes[1]
        s.ok("topic create t --replica-assignment 2:1,1:2")
        s.ok("produce t -p 0", "a")
        s.ok("topic delete t --yes")
        second.kill()
        s.wait(lambda: s.nodes[0].known_brokers() == {1})
        s.ok("topic undelete t")
        s.ok("produce t -p 0", "b")
        s.nodes[0].kill()
        s.cluster.start()
        s.ok("status --wait 60s")
        assert s.read("t") == "a b"
        s.cluster.check_replicas()


@pytest.mark.parametrize("end", ["commit", "abort", "commit later", "abort later"])
def test_a_transaction_that_is_open_at_the_deletion(tmp_path, end):
    with site(tmp_path) as s:
        client, commits = Client(s.nodes), "commit" in end
        s.ok("topic create t")
        me = client.producer("tx")
        client.produce("t", "aborted", me)
        client.end_transaction(me, False)
        client.produce("t", "committed", me, 1)
        client.end_transaction(me)
        client.produce("t", "open", me, 2)
        s.ok("topic delete t --yes")
        if "later" not in end:
            client.end_transaction(me, commits)
        assert b"a transaction was open" in s.shell.run("topic", "undelete", "t").stderr
        if "later" in end:
            client.end_transaction(me, commits)
        client.produce("t", "next", client.producer("tx"))
        client.end_transaction({**me, "producer_epoch": me["producer_epoch"] + 1})
        s.wait(lambda: "next" in s.read("t"))
        assert s.read("t") == "committed next" + " open" * (end == "commit later")


@pytest.mark.parametrize("has_member", [False, True])
def test_a_share_group_goes_on(tmp_path, has_member):
    with site(tmp_path) as s:
        client = Client(s.nodes)
        s.ok("topic create t")
        s.ok("produce t", "a b c")
        for group in "deleted", "g":
            client.share_from_the_start(group)
            client.join("share", group, "t")
            assert client.accept_one(group, "t") == 0
            if group == "deleted" or not has_member:
                client.heartbeat("share", group, -1)
        s.ok("topic delete t --yes")
        s.ok("group delete deleted --yes")
        s.ok("topic undelete t")
        if not has_member:
            client.join("share", "g", "t")
        assert client.accept_one("g", "t") == 1
        assert "deleted" not in s.ok("group list")


def test_a_compacted_topic_in_two_directories(tmp_path):
    more = {"log.dirs": f"{tmp_path}/a,{tmp_path}/b", "log.cleaner.backoff.ms": 100}
    with site(tmp_path, 1, more) as s:
        (node,) = s.nodes
        s.ok("topic create t --partitions 4 -c cleanup.policy=compact -c segment.ms=1 "
             "-c min.cleanable.dirty.ratio=0")
        for value in "abc":
            for index in range(4):
                s.ok(f"produce t -p {index} --key k", value)
        s.wait(lambda: s.read("t") == "b b b b c c c c")
        assert move_logs(node.port, tmp_path / "b", range(4))
        s.ok("topic delete t --yes")
        node.kill()
        node.start()
        s.ok("topic undelete t")
        assert s.read("t") == "b b b b c c c c"
        s.ok("topic verify t")
        node.restart()
        s.ok("status --wait 30s")
        assert len(node.folders("t-?")) == 4 and not node.folders("t-?.*")


def test_a_reassignment_in_flight_is_undone(tmp_path):
    with site(tmp_path, 3) as s:
        s.ok("topic create t --replica-assignment 1")
        s.ok("produce t", "a")
        s.nodes[2].stop()
        assert reassign(s.nodes[0].port, "t", [2, 3]) == "NONE"
        s.wait(lambda: len(s.nodes[0].partitions()["t", 0]["isr_nodes"]) == 2)
        s.ok("topic delete t --yes")
        s.ok("topic undelete t")
        s.nodes[2].start()
        s.ok("status --wait 60s")
        assert sorted(s.nodes[0].partitions()["t", 0]["replica_nodes"]) == [1, 2]
        assert s.read("t") == "a"


def test_settings_that_a_new_topic_could_not_have(on_service):
    c = on_service(1, SETTINGS, start=False)
    s = Site(c)
    s.ok("topic create t")
    s.ok("produce t", "a")
    settings = {"retention.ms": "123456789", "confluent.tier.enable": "false",
                "min.compaction.lag.ms": "9", "max.compaction.lag.ms": "1"}
    c.zk.set("/config/topics/t", json.dumps({"version": 1, "config": settings}).encode())
    s.nodes[0].restart()
    s.ok("topic delete t --yes")
    s.ok("topic undelete t")
    assert s.read("t") == "a"
    assert "123456789" in s.ok("topic describe t")


def test_a_mirror(tmp_path):
    with (linked.Site(tmp_path / "a") as source,
          linked.Site(tmp_path / "b", properties={DELAY: DAY_MS}) as target):
        linked.start(source, target)
        there, here = (kshell.Shell(c.nodes[0].address) for c in (source, target))
        there.ok("topic", "create", "t")
        there.ok("produce", "t", input="a\n")
        link = linked.Link(target, "l").create(source, "t")
        link.wait_end("t", 1)
        link.ask(linked.PAUSE)
        here.ok("topic", "delete", "t", "--yes")
        assert "it was a mirror" in here.fails(kshell.NO, "topic", "undelete", "t")
        here.ok("topic", "undelete", "t", "--force")
        assert "is a mirror" in here.fails(kshell.NO, "produce", "t", input="x\n")
        there.ok("produce", "t", input="b\n")
        link.ask(linked.RESUME)
        link.wait_end("t", 2)

        link.ask(linked.PAUSE)
        here.ok("topic", "delete", "t", "--yes")
        here.ok("topic", "undelete", "t", "--force", "--as", "u")
        here.ok("produce", "u", input="c\n")
        assert here.ok("consume", "u") == "a\nb\nc\n"


def test_a_disk_that_runs_short_gives_up_the_oldest_topic(tmp_path):
    with (contextlib.closing(SmallDisk(tmp_path / "disk", 32 << 10)) as disk,
          Cluster(tmp_path, ["broker,controller"], {
              **SETTINGS, "log.dirs": f"{disk.path}/logs", "log.segment.bytes": 1 << 20,
              "metadata.log.dir": tmp_path / "metadata"}) as c):
        c.nodes[0].launcher = disk.launcher
        s = Site(c)
        for name, megabytes in ("older", 14), ("newer", 2), ("live", 20):
            s.ok(f"topic create {name}")
            s.ok(f"produce {name}", ("x" * 65535 + " ") * 16 * megabytes)
            if name != "live":
                s.ok(f"topic delete {name} --yes")
        assert "no broker that answers has partition 0" in s.fails("topic undelete older")
        s.ok("topic undelete newer")
        assert len(s.read("newer").split()) == 32


@pytest.mark.long
def test_many_partitions_and_a_crash_in_each_step(tmp_path):
    with site(tmp_path) as s:
        (node,) = s.nodes
        s.ok("topic create t --partitions 1000")
        s.ok("produce t -p 999", "a")
        s.ok("group reset g --topic t --to latest --execute")

        def crash_in(command, first_folder):
            with s.shell.start("topic", *command.split()) as interrupted:
                poll_until(lambda: node.folders(first_folder), 60, node.log, every_s=0)
                node.kill()
                interrupted.kill()
            node.start()
            s.ok("topic undelete t --timeout 100s")
            s.ok("status --wait 60s")
            assert len(s.offsets("g")) == len(node.partitions()) - 2 == 1000
            assert s.read("t --timeout 100s") == "a"
            assert node.log(0).count("undeletes topic") <= 1  # producers see all partitions or none

        crash_in("delete t --yes", "t-?.*-delete")  # the undelete begins before that has ended
        s.ok("topic delete t --yes")
        crash_in("undelete t", "t-?")


def test_who_may_do_what(tmp_path):
    login = PLAIN + 'username="ann" password="secret" user_ann="secret";'
    with Cluster(tmp_path, ["broker,controller"], {
            **SETTINGS, **AUTHORIZER, "super.users": "User:ANONYMOUS",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config": login}) as c:
        (node,), address = c.nodes, f"127.0.0.1:{free_port()}"
        node.properties["listeners"] += f",SASL_PLAINTEXT://{address}"
        s = Site(c)
        ann = kshell.Shell(address, "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN",
                           "-Xsasl.username=ann", "-Xsasl.password=secret")

        def may(line):
            done = ann.run(*line.split())
            assert done.returncode == kshell.OK or b"secret-record" not in done.stdout
            return done.returncode == kshell.OK

        for topic in "deleted", "t":
            s.ok(f"topic create {topic}")
            s.ok(f"produce {topic}", "secret-record")
        (folder,) = node.folders("t-0")
        (folder / "0.log.aside").write_bytes(node.replica("t", 0))
        s.ok("topic delete deleted --yes")
        s.ok("topic create own")
        s.ok("acl create --allow-principal ann --operation all --topic own")
        s.ok("acl create --allow-principal ann --operation describe --cluster --topic *")
        s.wait(lambda: may("aside list"))
        for line in ("topic undelete", "topic undelete deleted --as mine",
                     "topic undelete deleted --purge --yes", "topic delete deleted --purge --yes",
                     "aside export t", "aside produce t --to own", "aside remove t --yes"):
            assert not may(line), line
        assert s.deleted() and not s.read("own")

        s.ok("acl create --allow-principal ann --operation read --topic t")
        s.wait(lambda: may("aside export t"))
        assert may("aside produce t --to own") and not may("aside produce t --to t")
        s.ok("acl create --allow-principal ann --operation alter --cluster")
        s.wait(lambda: may("topic undelete"))
        assert not may("topic undelete deleted --purge --yes") and not may("aside remove t --yes")
        assert may("topic undelete deleted") and not may("consume deleted")
        assert may("topic delete own --purge --yes")
