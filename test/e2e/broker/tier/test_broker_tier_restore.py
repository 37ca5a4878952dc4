# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka tier restore` and `verify`, the backup of a cluster, and the owner of a prefix."""
import json
import os
import shutil
import subprocess
import time
import types

import kclient
import kshell
import pytest
import stores
from logins import AUTHORIZER
from tiered import INDEXES, LOG, MANIFEST, Log, TieredCluster, start_of

NO, PREFIXED = 1, 4
SETTINGS = {"remote.log.backup.max.lag.ms": 100, "auto.create.topics.enable": "false",
            **AUTHORIZER, "super.users": "User:ANONYMOUS"}
PLAIN = {"remote.storage.enable": None, "local.retention.bytes": None, "retention.ms": None}
COMPACTED = {**PLAIN, "cleanup.policy": "compact"}
OWNER, ALIVE = ".reeve/owner", ".reeve/alive"


def cluster(folder, store, nodes=1, **settings):
    return TieredCluster(folder, ["broker,controller", *["broker"] * (nodes - 1)],
                         {**SETTINGS, **settings}, store)


def shell(c):
    return kshell.Shell(c.addresses)


def findings(c):
    return {f["kind"] for f in json.loads(shell(c).run("status", "--json").stdout)["findings"]}


def wait_saved(c):
    """Waits until all backups are newer than this call."""
    def are_newer():
        passed_ms = (time.monotonic() - began) * 1000
        shown.update(json.loads(shell(c).run("tier", "status", "--json").stdout))
        lags = [*(b["metadata_backup_lag_ms"] for b in shown["brokers"]),
                *(t["tier"]["backup_lag_ms"] for t in shown["topics"] if t["tier"])]
        return all(lag is None or lag < passed_ms for lag in lags) and any(
            lag is not None for lag in lags)

    began, shown = time.monotonic(), {}
    c.wait(are_newer, lambda: shown)


def moved(log, c):
    """The same partition in another cluster."""
    new = Log(c, log.topic)
    new.records, new.written = dict(log.records), log.written
    return new


def restore(c, *args, code=0):
    done = shell(c).run("tier", "restore", "--yes", "--json", *args)
    assert done.returncode == code, (done, c.logs())
    report = json.loads(done.stdout)
    report["states"] = {t["name"]: t["state"] for t in report["topics"]}
    return report


def contents(store):
    return {name: store.get(name) for name in store.names()}


@pytest.fixture(scope="module")
def lost(tmp_path_factory):
    """The objects and the logs of a cluster of two brokers that was killed."""
    folder = tmp_path_factory.mktemp("lost")
    store = stores.Folder(folder / "bucket")
    with cluster(folder, store, 2, **{"log.retention.ms": -1}) as c:
        client = kclient.Client(c.start().wait_brokers_known().brokers)
        orders = c.topic("orders", {"max.message.bytes": 5000}).fill(21)
        orders.wait_offloaded()  # or else one piece of the backup may have all records
        orders.fill(14)
        prices = c.topic("prices", {**COMPACTED, "min.cleanable.dirty.ratio": 1}).fill(5, key=b"k")
        clicks = c.topic("clicks", PLAIN).fill(5)
        client.ask_group("offset_commit", 7, "billing", topics=[{"name": "orders", "partitions": [
            {"partition_index": 0, "committed_offset": 12, "committed_metadata": "note"}]}])
        client.commit("billing", "clicks", 4)
        client.commit("ahead", "orders", 99)
        client.ask_group("alter_share_group_offsets", 0, "workers", topics=[
            {"topic_name": "orders", "partitions": [{"partition_index": 0, "start_offset": 7}]}])
        client.share_from_the_start("workers")
        client.configure(kclient.BROKER, "", "message.max.bytes", "777777")
        client.allow("alice", "orders")
        client.allow("alice", "pri", PREFIXED)
        client.set_quota({"user": "alice"}, 1234)
        client.set_password("alice", b"s" * 32)
        orders.wait_offloaded()
        pieces = f".reeve/partitions/{orders.objects()[0].split('/')[0][-22:]}/0/0"
        c.wait(lambda: all(start_of(n) >= 20 for n in store.names() if n.startswith(pieces)),
               "only the segments have the first records")
        wait_saved(c)
        ids = {log.topic: client.topic_id(log.topic) for log in (orders, prices, clicks)}
        acls = shell(c).json("acl", "list")
    return types.SimpleNamespace(objects=contents(store), orders=orders, prices=prices, ids=ids,
                                 acls=acls)


def crc32c(data):
    value = 0xffffffff
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ 0x82f63b78 * (value & 1)
    return value ^ 0xffffffff


def long_ago(claim):
    """The same claim an hour earlier and with a short lease, so that a restore need not wait."""
    fields = dict(line.split("=", 1) for line in claim.decode().splitlines()[:-1])
    fields.update({"written.ms": int(fields["written.ms"]) - 3600_000, "lease.ms": 1})
    text = "".join(f"{key}={value}\n" for key, value in fields.items()).encode()
    return text + f"crc32c={crc32c(text)}\n".encode()


@pytest.fixture
def bucket(lost, tmp_path):
    store = stores.Folder(tmp_path / "bucket")
    for name, data in lost.objects.items():
        store.put(name, long_ago(data) if name in (OWNER, ALIVE) else data)
    return store


def test_a_cluster_returns_from_its_bucket(lost, bucket, tmp_path):
    before = contents(bucket)
    with cluster(tmp_path, bucket, 2) as c:
        client, sh = kclient.Client(c.start().wait_brokers_known().brokers), shell(c)
        c.wait(lambda: "bucket_of_another_cluster" in findings(c), "the owner is known")
        assert set(restore(c, "--dry-run")["states"].values()) == {"planned"}
        assert "--yes" in sh.run("tier", "restore").stderr.decode()
        assert contents(bucket) == before

        report = restore(c)
        assert report["states"] == dict.fromkeys(lost.ids, "restored")
        assert (report["groups"], report["offsets"], report["lowered_offsets"]) == (3, 4, 2)
        secret, records = report["losses"]
        assert "SCRAM-SHA-256 of users/alice" in secret and "records of clicks" in records
        assert not any(b"stored_key" in data for data in before.values())

        assert {name: client.topic_id(name) for name in lost.ids} == lost.ids
        moved(lost.orders, c).fill(3).check()
        moved(lost.prices, c).check()
        assert client.settings(kclient.TOPIC, "orders", "max.message.bytes") == {"5000"}
        assert client.settings(kclient.TOPIC, "prices", "max.message.bytes") == {"777777"}
        assert client.settings(kclient.TOPIC, "clicks", "retention.ms") == {"-1"}
        assert client.settings(kclient.GROUP, "workers", "share.auto.offset.reset") == {"earliest"}
        assert sh.json("acl", "list") == lost.acls
        assert "1234" in json.dumps(sh.json("quota", "list"))
        offsets = {(g["name"], p["topic"]): (p["offset"], p["metadata"] or "") for g in sh.json(
            "group", "describe", "ahead", "billing", "workers")["groups"] for p in g["partitions"]}
        assert offsets == {("ahead", "orders"): (35, ""), ("billing", "clicks"): (0, ""),
                           ("billing", "orders"): (12, "note"), ("workers", "orders"): (7, "")}

        client.commit("billing", "orders", 90)  # as if it had read on during the command
        assert restore(c)["topics"] == []
        again = restore(c, "--from", report["generation"])
        assert set(again["states"].values()) == {"present"}
        assert (again["offsets"], again["settings"], again["acls"]) == (0, 0, 0)
        assert client.committed("billing", "orders") == 90
        wait_saved(c)
        assert [g["is_owner"] for g in sh.json("tier", "restore", "--list")["generations"]] == [
            True, False]
        assert all(bucket.get(n) == data for n, data in before.items() if "/cluster/" in n)
        sh.ok("tier", "verify", "--read")
        c.stop()


def test_a_restore_that_fails_is_repeated(lost, bucket, tmp_path):
    (manifest,) = (n for n in bucket.names() if n.endswith(MANIFEST) and start_of(n) == 10)
    bucket.delete(manifest)
    with cluster(tmp_path, bucket) as c:
        client = kclient.Client(c.start().brokers)
        client.create("prices")
        report = restore(c, code=NO)
        assert report["states"] == {"clicks": "restored", "orders": "failed", "prices": "failed"}
        assert any("it has 1 instead of 2" in loss for loss in report["losses"])
        assert report["acls"] == 2
        c.wait(lambda: "restore_unfinished" in findings(c), "the status tells")

        bucket.put(manifest, lost.objects[manifest])
        assert restore(c, code=NO)["states"] == {
            "clicks": "present", "orders": "restored", "prices": "failed"}
        assert client.committed("billing", "orders") == 12
        report = restore(c, "--force", code=NO)
        assert "another topic has its name" in report["failures"][0]
        c.wait(lambda: "restore_unfinished" not in findings(c), "the restore has ended")
        assert len(shell(c).json("tier", "verify")["strays"]) == 1

        shell(c).ok("topic", "delete", "prices", "--yes")
        assert "no topic typo" in shell(c).fails(NO, "tier", "restore", "typo", "--yes")
        assert restore(c, "prices")["states"] == {"prices": "restored"}
        moved(lost.prices, c).check()
        moved(lost.orders, c).check()
        c.stop()


def test_verify_names_each_fault(tmp_path):
    def faults(*args):
        done = shell(c).run("tier", "verify", "--json", *args)
        found = json.loads(done.stdout)["faults"]
        assert done.returncode == (NO if found else 0)
        return found

    store = stores.Folder(tmp_path / "bucket")
    with cluster(tmp_path, store) as c:
        log = c.start().topic("orders").fill(35)
        log.wait_offloaded()
        wait_saved(c)
        assert "no other cluster" in shell(c).fails(NO, "tier", "restore", "--yes")
        assert [(r["TOPIC"], r["SEGMENTS"], r["FAULTS"])
                for r in shell(c).table("tier", "verify", "--read")] == [("orders", "3", "0")]
        piece = max(n for n in store.names() if n.startswith(".reeve/") and n.endswith(LOG))
        for name in log.objects(LOG)[1], log.objects(INDEXES)[1], log.objects(MANIFEST)[1], piece:
            data = store.get(name)
            store.delete(name)
            assert [name in fault for fault in faults("orders")] == [True]
            store.put(name, data[:-1] + bytes([data[-1] ^ 1]))
            assert [name in fault for fault in faults("orders", "--read")] == [True]
            store.put(name, data[:-1] if name.endswith(LOG) else b"")
            assert [name in fault for fault in faults("orders")] == [True]
            store.put(name, data)
        stray = log.objects(LOG)[0].replace("0" * 20, "9".zfill(20))
        store.put(stray, b"x")
        assert shell(c).json("tier", "verify")["strays"] == [f"orders-0: {stray}"]
        assert "nowhere" in shell(c).fails(NO, "tier", "verify", "nowhere")
        c.stop()


@pytest.mark.long
def test_two_clusters_never_write_under_one_prefix(tmp_path):
    store = stores.Folder(tmp_path / "bucket")
    secrets = {"remote.log.backup.secrets.enable": "true"}
    with cluster(tmp_path / "a", store, **secrets) as a, cluster(tmp_path / "b", store) as b:
        log = a.start().topic("orders").fill(25)
        log.client.set_password("alice", b"s" * 32)
        log.wait_offloaded()
        wait_saved(a)
        other = b.start().topic("other").fill(25)
        assert "is running" in shell(b).fails(NO, "tier", "restore", "--yes")
        assert other.objects() == []

        a.kill()
        assert restore(b)["losses"] == []
        assert "alice" in shell(b).ok("user", "list")
        other.wait_offloaded()

        a.start().wait(lambda: "bucket_of_another_cluster" in findings(a), "it has lost the prefix")
        restored, before = moved(log, b), log.objects()
        log.fill(20)
        shell(a).ok("topic", "delete", "orders", "--yes")
        assert "is running" in shell(a).fails(NO, "tier", "restore", "--yes")
        assert log.objects() == before
        restored.check()
        shell(b).ok("tier", "verify", "--read")


@pytest.mark.long
def test_a_topic_that_restored_controllers_lack_returns_by_its_name(tmp_path):
    def reeve(*args):
        subprocess.run([kshell.BIN, *map(str, args)], check=True, capture_output=True)

    with TieredCluster(tmp_path, ["controller", "broker"], SETTINGS) as c:
        controller = c.start().nodes[0]
        c.topic("known").fill(15).wait_offloaded()
        reeve("backup", controller.data, tmp_path / "backup")
        log = c.topic("newer", {"max.message.bytes": 5000}).fill(25)
        log.wait_offloaded()
        wait_saved(c)

        c.kill()
        shutil.rmtree(controller.data)
        os.makedirs(controller.data)
        reeve("restore", tmp_path / "backup", controller.data)
        c.start().wait(lambda: shell(c).run("tier", "verify", "known").returncode == 0, "it serves")
        wait_saved(c)
        assert restore(c, "newer")["states"] == {"newer": "restored"}
        log.check()
        assert log.client.settings(kclient.TOPIC, "newer", "max.message.bytes") == {"5000"}


@pytest.mark.long
def test_the_backup_catches_up_after_an_outage(tmp_path):
    with stores.FaultyS3(tmp_path / "store") as store, cluster(tmp_path, store) as c:
        client = c.start().topic("orders").fill(5).client
        wait_saved(c)
        (name,) = (n for n in store.names() if n.endswith("/metadata"))
        with store.failing(stores.FULL, lambda _, key: "/cluster/" in key):
            client.create("later")
            c.wait(lambda: "cluster_backup_fails" in findings(c), "the status tells")
        c.wait(lambda: b"later" in store.get(name), "it is saved")
        c.wait(lambda: "cluster_backup_fails" not in findings(c), "the finding ends")
        store.delete(name)
        c.wait(lambda: name in store.names(), "a lost object is written again")
        store.flip(name, 20)
        c.wait(lambda: name in shell(c).run("tier", "verify").stdout.decode(), "verify names it")
        lists = store.seen().count(("LIST", ""))
        with (store.failing(stores.HANG, lambda method, _: method == "LIST"),
              shell(c).start("tier", "verify") as check):
            c.wait(lambda: store.seen().count(("LIST", "")) > lists, "the check hangs")
            c.stop()
            check.kill()


@pytest.mark.long
def test_a_cluster_is_lost_during_its_restore_and_again_after_it(lost, bucket, tmp_path):
    with cluster(tmp_path / "second", bucket) as c:
        kclient.Client(c.start().brokers).create("orders")
        first = restore(c, code=NO)["generation"]
        wait_saved(c)
    with cluster(tmp_path / "third", bucket) as c:
        assert first in shell(c.start()).fails(NO, "tier", "restore", "--yes")
        restore(c, "--from", first)
        orders = moved(lost.orders, c).fill(20)
        orders.client.commit("billing", "orders", 50)
        wait_saved(c)
    with cluster(tmp_path / "fourth", bucket) as c:
        assert restore(c.start())["generation"] != first
        moved(orders, c).check()
        moved(lost.prices, c).check()
        assert kclient.Client(c.brokers).committed("billing", "orders") == 50
        shell(c).ok("tier", "verify", "--read")


@pytest.mark.long
def test_many_topics_groups_and_acls(tmp_path):
    store, names = stores.Folder(tmp_path / "bucket"), [f"t{i}" for i in range(60)]
    settings = {"offsets.topic.num.partitions": 50, "remote.log.backup.max.lag.ms": 1000}
    with cluster(tmp_path / "a", store, 3, **settings) as c:
        client = kclient.Client(c.start().wait_brokers_known().brokers)
        for name in names:
            c.topic(name).fill(2)
            client.commit(f"of-{name}", name, 1)
            client.allow("alice", name)
        wait_saved(c)
    with cluster(tmp_path / "b", store, 3, **settings) as c:
        report = restore(c.start().wait_brokers_known())
        assert {t["name"]: t["records"] for t in report["topics"]} == dict.fromkeys(names, 2)
        assert (report["groups"], report["acls"], report["losses"]) == (60, 60, [])
        wait_saved(c)
        assert len(shell(c).json("tier", "verify")["topics"]) == 60
