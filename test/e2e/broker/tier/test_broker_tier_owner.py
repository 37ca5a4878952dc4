# SPDX-License-Identifier: Apache-2.0
"""Copies of a cluster, brokers with different stores, and `reeve kafka tier claim`."""
import json
import shutil
import signal
import subprocess

import kclient
import kshell
import pytest
import stores
from releases import REEVE, V0_3
from tiered import METADATA_TOPIC, Log, TieredCluster

NO, LEADER_NOT_AVAILABLE = 1, 5
OWNER, ALIVE = ".reeve/owner", ".reeve/alive"
ONE = ["broker,controller"]



def shell(c):
    return kshell.Shell(c.addresses)


def findings(c, kind):
    shown = json.loads(shell(c).run("status", "--json").stdout)
    return [json.dumps(f) for f in shown["findings"] if f["kind"] == kind]


def wait_finding(c, kind, *words):
    c.wait(lambda: any(all(w in f for w in words) for f in findings(c, kind)), (kind, words))


def reeve(*args):
    subprocess.run([kshell.BIN, *map(str, args)], check=True, capture_output=True)


def with_own_server(c, store):
    """Lets a cluster reach the objects of a FaultyS3 through a server of its own, which counts."""
    own = c.stack.enter_context(stores.FaultyS3(store.files.root))
    c.store = own
    c.set(own.properties)
    return own


def changes(store):
    return [request for request in store.seen() if request[0] not in ("GET", "LIST")]


def copy_of(original, folder, store):
    """Other addresses, and the files that the nodes have at present."""
    c = TieredCluster(folder, [n.roles for n in original.nodes], store=store)
    for old, new in zip(original.nodes, c.nodes, strict=True):
        shutil.copytree(old.data, new.data)
    return c


def same_log(log, c):
    new = Log(c, log.topic)
    new.records, new.written = dict(log.records), log.written
    return new


def outlast_two_looks(c, store):
    looks = store.seen().count(("GET", OWNER))
    c.wait(lambda: store.seen().count(("GET", OWNER)) > looks + 1, "it has looked again")


def test_a_drill_from_a_backup_of_the_controllers_changes_nothing(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path / "live", ONE, store=store) as live,
          TieredCluster(tmp_path / "drill", ONE, store=store) as drill):
        log = live.start().topic("orders").fill(25)
        log.wait_offloaded()
        reeve("backup", live.nodes[0].file, tmp_path / "saved")
        live.stop()
        drill.nodes[0].write_file()
        reeve("restore", "--replace", tmp_path / "saved", drill.nodes[0].file)
        before = changes(store)
        drill.start()
        drill.wait(lambda: shell(drill).run("topic", "elect", "--unclean", "--yes") and findings(
            drill, "bucket_of_another_cluster"), "it knows that it is a copy")
        assert "tier claim" in findings(drill, "bucket_of_another_cluster")[0]
        shell(drill).ok("topic", "delete", "orders", "--yes")
        outlast_two_looks(drill, store)
        assert changes(store) == before
        live.start()
        log.fill(10).wait_offloaded()
        log.check()


def test_brokers_with_folders_of_their_own_keep_their_segments(tmp_path):
    with TieredCluster(tmp_path, ["broker,controller", "broker"]) as c:
        folders = {n: stores.Folder(tmp_path / f"store{n.id}") for n in c.nodes}
        for node, folder in folders.items():
            node.properties.update(folder.properties)
        c.start().wait(lambda: any(OWNER in f.names() for f in folders.values()), "a claim")
        first, other = sorted(c.nodes, key=lambda n: OWNER not in folders[n].names())
        log = c.wait_brokers_known().topic("orders", replicas=[first.id, other.id]).fill(25)
        log.wait(lambda: log.local(first) == [20], "the leader has offloaded")
        wait_finding(c, "bucket_differs", f"on broker {other.id}")
        assert shell(c).run("status").returncode == NO
        assert "different stores" in shell(c).fails(NO, "tier", "claim", "--yes")
        log.lead(other)
        log.fill(10).check()
        assert (log.local(other)[0], folders[other].names()) == (0, [])

        other.stop()
        other.properties.update(folders[first].properties)
        c.start([other]).settle()
        log.wait_offloaded()
        log.check()
        assert not findings(c, "bucket_differs")


def test_a_new_cluster_keeps_the_names_free_for_a_restore(tmp_path):
    def error_of(topic):
        return c.nodes[0].ask("metadata", 9, allow_auto_topic_creation=True,
                              topics=[{"name": topic}])["topics"][0]["error_code"]

    store = stores.Folder(tmp_path / "bucket")
    with TieredCluster(tmp_path / "lost", ONE, store=store) as c:
        c.start().wait(lambda: error_of("orders") == 0, "the owner of a prefix creates topics")
        c.wait(lambda: ALIVE in store.names(), "a sign of life")
    with TieredCluster(tmp_path / "new", ONE, store=store) as c:
        c.start()
        assert error_of("orders") == LEADER_NOT_AVAILABLE
        wait_finding(c, "bucket_of_another_cluster", "no topic is created automatically")
        assert error_of("orders") == LEADER_NOT_AVAILABLE
        kclient.Client(c.brokers).create("by-hand")
        assert error_of("orders") == LEADER_NOT_AVAILABLE
        assert "--force" in shell(c).fails(NO, "tier", "claim", "--yes")


@pytest.mark.long
@pytest.mark.parametrize("nodes", [1, 3])
def test_copied_disks_stay_passive_until_they_replace_the_original(tmp_path, nodes):
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path / "live", ONE + ["broker"] * (nodes - 1), store=store) as live):
        log = live.start().wait_brokers_known().topic("orders").fill(25)
        log.wait_offloaded()
        if nodes == 1:  # a snapshot of a running machine
            live.nodes[0].process.send_signal(signal.SIGSTOP)
            c = copy_of(live, tmp_path / "copy", store)
            live.nodes[0].process.send_signal(signal.SIGCONT)
        else:
            live.stop()
            c = copy_of(live, tmp_path / "copy", store)
            live.start().settle()
        with c:
            own = with_own_server(c, store)
            assert "is running" in shell(c.start()).fails(NO, "tier", "claim", "--yes")
            wait_finding(c, "bucket_of_another_cluster", "the same ids")
            c.settle()
            copied = same_log(log, c).fill(20)
            copied.check()
            live.stop()
            for _ in range(2):  # longer than a silence
                outlast_two_looks(c, own)
            assert (changes(own), copied.local(c.nodes[0])[0]) == ([], 20)

            shell(c).ok("tier", "claim", "--yes")
            copied.wait_offloaded()
            before = changes(store)
            wait_finding(live.start(), "bucket_differs", "has taken it over")
            shell(live).ok("topic", "delete", "orders", "--yes")
            outlast_two_looks(live, store)
            assert changes(store) == before
            copied.check()


@pytest.mark.long
def test_a_copy_of_a_stopped_cluster_is_known_by_its_addresses(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path / "live", ONE, store=store) as live):
        log = live.start().topic("orders").fill(25)
        log.wait_offloaded()
        live.stop()
        before = changes(store)
        with copy_of(live, tmp_path / "copy", store) as c:
            wait_finding(c.start(), "bucket_of_another_cluster", "other addresses")
            shell(c).ok("topic", "delete", "orders", "--yes")
            outlast_two_looks(c, store)
            assert changes(store) == before
            live.start()
            log.fill(10).wait_offloaded()
            log.check()


@pytest.mark.long
def test_restored_controllers_go_on_with_the_brokers_disks(tmp_path):
    with TieredCluster(tmp_path, ["controller", "broker", "broker"]) as c:
        log = c.start().wait_brokers_known().topic("orders").fill(15)
        reeve("backup", c.nodes[0].data, tmp_path / "saved")
        log.fill(10).wait_offloaded()
        c.kill()
        reeve("restore", "--replace", tmp_path / "saved", c.nodes[0].file)
        c.start().settle()
        log.fill(10).wait_offloaded()
        log.check()


@pytest.mark.long
def test_a_cluster_moves_to_a_copy_of_its_bucket_and_to_an_empty_one(tmp_path):
    def restart_with(name):
        c.stop()
        c.store = stores.Folder(tmp_path / name)
        c.set(c.store.properties)
        c.start().settle()

    with TieredCluster(tmp_path, ["broker,controller", "broker"]) as c:
        log = c.start().wait_brokers_known().topic("orders").fill(15)
        log.wait_offloaded()
        c.stop()
        for name in "early", "copy":
            shutil.copytree(c.root, tmp_path / name)
        restart_with("copy")
        log.fill(10).wait_offloaded()
        log.check()

        restart_with("early")
        wait_finding(c, "bucket_differs", "older copy")
        restart_with("empty")
        for node in c.nodes:
            wait_finding(c, "bucket_differs", f"on broker {node.id}", "lacks this cluster's claim")
        log.fill(10)
        assert (c.objects(), log.local(c.nodes[0])[0]) == ([], 20)
        assert shell(c).json("tier", "claim", "--yes") == {"is_changed": True}
        assert log.wait_offloaded() == 30
        assert shell(c).json("tier", "claim") == {"is_changed": False}
        log.delete_records(20)
        log.check(20)


@pytest.mark.long
def test_a_prefix_that_has_lost_its_claim_is_not_free(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path / "live", ONE, {"remote.log.backup.max.lag.ms": 100},
                        store) as live,
          TieredCluster(tmp_path / "new", ONE, store=store) as c):
        log = live.start().topic("orders").fill(25)
        log.wait_offloaded()
        live.wait(lambda: any(n.startswith((".reeve/backup/", ".reeve/cluster/"))
                              for n in store.names()) and ALIVE in store.names(), "a backup")
        store.delete(OWNER)
        wait_finding(live, "bucket_differs", "lacks this cluster's claim")
        own = with_own_server(c, store)
        wait_finding(c.start(), "bucket_of_another_cluster", "the cluster ")
        store.delete(ALIVE)
        wait_finding(c, "bucket_of_another_cluster", "has left its backup")
        assert changes(own) == []
        shell(live).ok("tier", "claim", "--yes")
        log.fill(10).wait_offloaded()
        log.check()


@pytest.mark.long
def test_an_upgrade_from_a_release_without_marks_and_its_rehearsal(tmp_path):
    def leads_list(node):
        return node.partitions()[METADATA_TOPIC, 0]["leader_id"] == node.id

    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path / "live", ["controller", "broker", "broker"],
                        store=store) as live):
        log = live.start(program=V0_3).wait_brokers_known().topic("orders").fill(15)
        log.wait_offloaded()
        live.stop()
        c = copy_of(live, tmp_path / "copy", store)
        live.start().settle()
        with c:
            own = with_own_server(c, store)
            wait_finding(c.start(), "bucket_of_another_cluster", "the same ids")
            outlast_two_looks(c, own)
            assert changes(own) == []

        other, speaker = sorted(live.brokers, key=leads_list)
        for node, program in (other, REEVE), (speaker, REEVE), (speaker, V0_3):
            node.replace(program)
            live.settle()
            for leader in live.brokers:
                log.lead(leader)
                log.fill(10).wait_offloaded()
        log.check()
