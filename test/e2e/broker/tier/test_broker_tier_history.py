# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka tier restore` with a choice of points: earlier times, deleted topics, other names,
drills, and copies of the bucket that lack objects."""
import json
import types

import kclient
import kshell
import points
import pytest
import releases
import stores
from points import (
    COMPACTED,
    PLAIN,
    copy_of,
    empty_cluster,
    moved,
    restore,
    restored,
    wait_saved,
)
from tiered import LATEST, MANIFEST, Log, TieredCluster

NO, USAGE = 1, 2
FROM_THE_LAST = {"follower.fetch.last.tiered.offset.enable": "true"}


def shell(c):
    return kshell.Shell(c.addresses)


def refusal(c, *args, code=NO):
    return shell(c).fails(code, "tier", "restore", "--yes", *args)


def states(report):
    return {t["name"]: t["state"] for t in report["topics"]}


def as_it_is(log, c=None, name=None):
    """Its present records, in another cluster or under another name."""
    copy = Log(c or log.cluster, name or log.topic, log.index)
    copy.records, copy.written = dict(log.records), log.written
    return copy


def save(c):
    """Returns the newest point when it has all that was done before."""
    points.wait_all_saved(c)
    return points.newest(c.store)


def check_exactly(log):
    log.check()
    assert log.offset(LATEST) == len(log.records)


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """A running cluster. Its topics and a group's offset have grown since the point `early`."""
    folder = tmp_path_factory.mktemp("original")
    with empty_cluster(folder, stores.Folder(folder / "bucket"), 2) as c:
        logs = [c.topic("orders").fill(25), c.topic("late"),
                c.topic("prices", {**COMPACTED, "min.cleanable.dirty.ratio": 1}).fill(3, key=b"k")]
        logs[0].wait_offloaded()
        logs[0].client.commit("billing", "orders", 12)
        early, before = save(c), [as_it_is(log) for log in logs]
        for log, count in zip(logs, (20, 15, 2), strict=True):
            log.fill(count, key=b"k")
        logs[0].client.commit("billing", "orders", 40)
        logs[0].wait_offloaded()
        logs[1].wait_offloaded()
        wait_saved(*logs)
        save(c)
        yield types.SimpleNamespace(c=c, logs=logs, before=before, early=early)
        c.stop()


def test_a_cluster_returns_to_an_earlier_time_and_stays_there(original, tmp_path):
    bucket, early = copy_of(original.c.store, tmp_path), original.early
    with empty_cluster(tmp_path, bucket, 2, **FROM_THE_LAST) as c:
        listed = shell(c).json("tier", "restore", "--points")["points"]
        assert len(listed) == len(points.names_in(bucket, points.POINTS))
        assert "the oldest is point" in refusal(c, "--at", listed[0]["saved_at"] - 1)
        assert "in the future" in refusal(c, "--at", listed[-1]["saved_at"] + 3600_000)
        assert "there is no point 99999" in refusal(c, "--point", 99999)

        kclient.Client(c.brokers).create("orders")
        plan = restore(c, "--dry-run")
        assert states(plan) == {"late": "planned", "orders": "failed", "prices": "planned"}
        report = restore(c, "--at", early["time_ms"], code=NO)
        assert states(report) == {"late": "restored", "orders": "failed", "prices": "restored"}
        assert "has not ended" in refusal(c, "--at", "now")
        plan = restore(c, "--dry-run", "--point", listed[-1]["point"])
        assert states(plan)["late"] == "present"
        assert f"stay those of point {early['round']} " in plan["gaps"][-1]
        shell(c).ok("topic", "delete", "orders", "--yes")
        c.wait(lambda: all(("orders", 0) not in n.partitions() for n in c.brokers), "it is gone")
        assert restore(c)["point"] == early["round"]

        logs = [moved(log, c) for log in original.before]
        assert logs[0].client.committed("billing", "orders") == 12
        assert logs[0].client.topic_id("orders") == original.logs[0].client.topic_id("orders")
        for log in logs:
            check_exactly(log)
        logs[0].fill(30).wait_offloaded()
        save(c)
    with restored(tmp_path, copy_of(bucket, tmp_path)) as c:
        for log in logs:
            check_exactly(moved(log, c))


def test_a_partition_that_is_added_again_is_not_mixed_with_the_former_one(tmp_path):
    def grow(c, name, key):
        shell(c).ok("topic", "alter", name, "--partitions", 2)
        c.wait(lambda: (name, 1) in c.nodes[0].partitions(), "it has the partition")
        log = Log(c, name, 1).fill(25, key=key)
        log.wait_offloaded()
        save(c)
        return log

    names = "kept", "deleted"
    with empty_cluster(tmp_path, stores.Folder(tmp_path / "bucket")) as a:
        firsts = [a.topic(name).fill(3) for name in (*names, "same")]
        ids = [log.client.topic_id(log.topic) for log in firsts]
        wait_saved(*firsts)
        early = save(a)["round"]
        former, _ = (grow(a, name, b"former") for name in names)
        shell(a).ok("topic", "delete", "deleted", "--yes")
        a.wait(lambda: shell(a).json("tier", "restore", "--points")["dropped_topics"], "it is gone")
        late = save(a)["round"]
    with restored(tmp_path, copy_of(a.store, tmp_path), "--point", early) as b:
        client = kclient.Client(b.brokers)
        assert [client.topic_id(log.topic) in ids for log in firsts] == [False, False, True]
        logs = [*firsts, *(grow(b, name, b"again") for name in names)]
        restore(b, "kept", "--point", late, "--as", "former")
        logs.append(as_it_is(former, b, "former"))
        save(b)
    with restored(tmp_path, copy_of(b.store, tmp_path)) as c:
        for log in logs:
            check_exactly(moved(log, c))


def test_a_topic_is_copied_under_another_name(original):
    c, orders, at = original.c, original.logs[0], original.early["time_ms"]
    assert "--as" in refusal(c, "orders", "--at", at)
    assert "exactly one" in refusal(c, "orders", "prices", "--as", "both", code=USAGE)
    assert "another topic" in restore(c, "orders", "--as", "prices", code=NO)["failures"][0]
    for state in "restored", "present":
        assert states(restore(c, "orders", "--at", at, "--as", "copy")) == {"copy": state}
    copy, first_id = as_it_is(original.before[0], name="copy"), orders.client.topic_id("copy")
    assert copy.client.committed("billing", "copy") == 12
    assert copy.client.committed("billing", "orders") == 40
    copy.wait_offloaded()
    check_exactly(copy)
    check_exactly(orders)

    shell(c).ok("topic", "delete", "copy", "--yes")
    c.wait(lambda: not any(map(copy.local, c.nodes)), "it is gone")
    restore(c, "orders", "--at", at, "--as", "copy")
    assert orders.client.topic_id("copy") not in (first_id, orders.client.topic_id("orders"))
    check_exactly(copy)


def test_a_name_means_the_deleted_topic_and_its_settings_can_be_replaced(tmp_path):
    with empty_cluster(tmp_path, stores.Folder(tmp_path / "bucket")) as c:
        old = c.topic("orders", {"retention.ms": 3600_000, "retention.bytes": 1 << 30}).fill(3)
        wait_saved(old)
        shell(c).ok("topic", "delete", "orders", "--yes")
        c.wait(lambda: shell(c).json("tier", "restore", "--points")["dropped_topics"], "it is gone")
        c.topic("orders").fill(1)
        save(c)
        assert "whole value" in refusal(c, "orders", "-c", "cleanup.policy+=compact", code=USAGE)
        assert "after the restore" in refusal(c, "-c", "remote.storage.enable=false", code=USAGE)
        done = shell(c).run("tier", "restore", "--yes", "orders", "--as", "old", "-c",
                            "retention.ms=7d")
        assert "this is the deleted one" in done.stderr.decode()
        check_exactly(as_it_is(old, name="old"))
        shown = shell(c).run("topic", "describe", "old").stdout.decode()
        assert [str(n) in shown for n in (604800_000, 3600_000, 1 << 30)] == [True, False, True]


def test_a_deleted_topic_returns_with_its_segments_and_offsets(tmp_path):
    with empty_cluster(tmp_path, stores.Folder(tmp_path / "bucket"), 2) as c:
        log, other = c.topic("orders").fill(5), c.topic("other", PLAIN)
        client, old_id = log.client, log.client.topic_id("orders")
        for name, commits in ("lost", False), ("kept", True):
            me = client.producer(name)
            log.fill(8, me).end(me, commits)
        log.fill(12).delete_records(3)
        log.wait_offloaded()
        client.commit("billing", "orders", 7)
        wait_saved(log, start=3)
        save(c)
        shell(c).ok("topic", "delete", "orders", "--yes")
        client.join("consumer", "billing", other.topic)
        c.wait(lambda: [t["name"] for t in shell(c).json("tier", "restore", "--points")[
            "dropped_topics"]] == ["orders"], "the points know of the deletion")
        assert "the last one that has it" in refusal(c, "orders", "--at", "now")

        assert states(restore(c, "orders")) == {"orders": "restored"}
        assert all(len(n.partitions()["orders", 0]["isr_nodes"]) == 2 for n in [log.leader()])
        assert client.topic_id("orders") != old_id
        assert client.committed("billing", "orders") == 7
        log.check(3)
        log.wait_offloaded()
        log.check(3)
        save(c)
        assert shell(c).json("tier", "verify", "--read")["strays"] == []


def test_a_topic_that_was_left_out_returns_with_its_offsets(original, tmp_path):
    bucket = copy_of(original.c.store, tmp_path)
    with restored(tmp_path, bucket, "prices", nodes=2) as c:
        c.wait(lambda: points.newest(bucket)["round"] > c.report["point"], "it has a point")
        report = restore(c, "orders")
        assert (report["offsets"], report["losses"]) == (1, [])
        assert kclient.Client(c.brokers).committed("billing", "orders") == 40
        for name in points.names_in(bucket, points.POINTS):
            if c.report["generation"] in name:
                bucket.delete(name)
        assert "no kept point" in restore(c, "late")["losses"][0]


def test_a_drill_writes_nothing_beside_the_running_original(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store, stores.FaultyS3(tmp_path / "store") as view,
          view.failing(stores.REFUSE, lambda method, _: method not in ("GET", "LIST")),
          empty_cluster(tmp_path, store) as a, empty_cluster(tmp_path, view) as b):
        log = a.topic("orders").fill(25)
        log.wait_offloaded()
        a.topic("prices", COMPACTED).fill(2, key=b"k")
        log.client.commit("billing", "orders", 12)
        save(a)
        kclient.Client(b.brokers).create("prices")
        first, drill = restore(b, "--read-only", code=NO), moved(log, b)
        log.fill(20)
        wait_saved(log)
        shell(b).ok("topic", "delete", "prices", "--yes")
        b.wait(lambda: ("prices", 0) not in b.nodes[0].partitions(), "it is gone")
        assert restore(b, "--read-only")["point"] == first["point"]
        check_exactly(drill.fill(1))
        assert drill.client.committed("billing", "orders") == 12
        assert restore(b, "--read-only", "--dry-run")["point"] > first["point"]
        shell(b).ok("topic", "delete", "orders", "--yes")
        b.stop()
        assert {method for method, _ in view.seen()} == {"GET", "LIST"}
        log.check()


def test_a_copy_that_lacks_objects_restores_to_its_newest_complete_point(original, tmp_path):
    bucket, (orders, late, _) = copy_of(original.c.store, tmp_path), original.logs
    bucket.delete(late.objects(MANIFEST)[0])
    newest = points.newest(bucket)["round"]
    with empty_cluster(tmp_path, bucket) as c:
        assert restore(c, "orders", "--dry-run")["point"] == newest
        done = shell(c).run("tier", "restore", "--dry-run", "--json")
        report = json.loads(done.stdout)
        assert original.early["round"] <= report["point"] == newest - report["skipped_points"]
        assert "WARNING" in done.stderr.decode()
        assert f"--point {newest} --force" in report["losses"][0]

        bucket.flip(max(points.names_in(bucket, points.POINTS)), 20)
        assert "is damaged" in refusal(c, "--point", newest)
        assert restore(c, "orders", "--dry-run")["skipped_points"] == 1
        bucket.flip(max(points.names_in(bucket, points.POINTS)), 20)

        report = restore(c, "--point", newest, "--force")
        assert any("late-0" in loss and "0 to 9" in loss for loss in report["losses"])
        moved(late, c).check(10)
        check_exactly(moved(orders, c))


def test_a_point_that_appears_during_the_takeover_is_not_lost(original, tmp_path):
    with (copy_of(original.c.store, tmp_path, stores.FaultyS3) as bucket,
          empty_cluster(tmp_path, bucket) as c):
        name = max(points.names_in(bucket, points.POINTS))
        last, wanted = bucket.get(name), points.newest(bucket)["round"]
        bucket.delete(name)

        def writes_it(method, key):
            if (method, key) == ("PUT", points.OWNER):
                bucket.put(name, last)
            return False

        with bucket.failing(stores.DOWN, writes_it):
            assert "repeat the command" in refusal(c)
        assert restore(c)["point"] == wanted


def test_the_point_outlasts_an_interruption_of_the_takeover(original, tmp_path):
    with (copy_of(original.c.store, tmp_path, stores.FaultyS3) as bucket,
          empty_cluster(tmp_path, bucket) as c):
        def is_taken():
            return ("PUT", points.OWNER) in bucket.seen()

        with (bucket.failing(stores.DOWN, lambda method, _: method == "GET" and is_taken()),
              shell(c).start("tier", "restore", "-y", "--at", original.early["time_ms"]) as first):
            c.wait(lambda: b"taken over" in first.stderr.readline(), "it waits for the lease")
            first.kill()
        c.wait(lambda: shell(c).run("tier", "restore", "-y").returncode == 0, "it is repeated")
        for log in original.before:
            check_exactly(moved(log, c))


@pytest.mark.long
def test_a_gap_is_reported_and_no_offset_is_ahead_of_it(tmp_path):
    store = stores.Folder(tmp_path / "bucket")
    with TieredCluster(tmp_path, ["broker,controller", "broker"], {
            **points.QUICK_ROUNDS, "offsets.topic.replication.factor": 2,
            "broker.session.timeout.ms": 2000}, store) as c:
        c.start().wait_brokers_known()
        up, down = c.topic("up", replicas=[1]).fill(5), c.topic("down", replicas=[2]).fill(5)
        up.client.commit("job", "up", 3)
        save(c)
        c.nodes[1].kill()
        for group in "job", "newer":
            kclient.Client(c.live()).commit(group, "up", 5)
        wait_saved(up.fill(2))
    with empty_cluster(tmp_path, copy_of(store, tmp_path)) as c:
        gaps = restore(c, "up", "--dry-run")["gaps"]
        assert not any("down" in gap or "read input again" in gap for gap in gaps)
        report = restore(c)
        assert any("down-0" in gap for gap in report["gaps"])
        assert any("down-0" in loss for loss in report["losses"])
        assert restore(c, "--dry-run", "--point", report["point_without_gaps"])["gaps"] == []
        assert [kclient.Client(c.brokers).committed(g, "up") for g in ("job", "newer")] == [3, 0]
        check_exactly(moved(up, c))
        check_exactly(moved(down, c))


@pytest.mark.long
def test_a_bucket_and_brokers_of_an_earlier_release(tmp_path):
    def cluster(name, store):
        return TieredCluster(tmp_path / name, ["broker,controller"], points.QUICK_ROUNDS, store)

    with cluster("a", stores.Folder(tmp_path / "bucket")) as a:
        a.start(program=releases.V0_3)
        logs = [a.topic("orders").fill(35), a.topic("prices", COMPACTED).fill(1, key=b"k")]
        logs[0].wait_offloaded()
        logs[0].client.commit("billing", "orders", 12)
        points.wait_all_saved(a)
    for program in releases.V0_3, releases.REEVE:
        with cluster(program, copy_of(a.store, tmp_path)) as c:
            c.start(program=program)
            why = "no restore points" if program == releases.REEVE else "needs brokers of a release"
            assert why in refusal(c, "--at", "now")
            report = restore(c)
            assert (report["point"], report["losses"]) == (None, [])
            assert kclient.Client(c.brokers).committed("billing", "orders") == 12
            for log in logs:
                check_exactly(moved(log, c))
            points.wait_all_saved(c)
            shell(c).ok("tier", "verify", "--read")
