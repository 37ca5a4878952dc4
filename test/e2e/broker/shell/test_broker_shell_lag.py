# SPDX-License-Identifier: Apache-2.0
"""The lag of groups by topic and as a time. Records are whole hours old, so delays do not count."""
import contextlib
import time

import pytest
from administer import acl_entry
from cluster import Cluster
from harness import poll_until
from kshell import Shell
from scene import Scene

HOUR = 3600000
SETTINGS = {
    "console.listener": "off", "log.cleaner.backoff.ms": 100,
    "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1, "transaction.state.log.min.isr": 1,
    "transaction.state.log.replication.factor": 1, "allow.everyone.if.no.acl.found": "true",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


@contextlib.contextmanager
def running(directory, roles, **more):
    with (Cluster(directory, roles, {**SETTINGS, **more}) as cluster,
          contextlib.closing(Scene(cluster.start().wait_brokers_known())) as made):
        yield made


@pytest.fixture(scope="module")
def scene(tmp_path_factory):
    with running(tmp_path_factory.mktemp("lag"), ["broker,controller"]) as made:
        yield made


@pytest.fixture
def sh(scene):
    return Shell(scene.cluster.nodes[0].address)


def ago(hours):
    return int(time.time() * 1000) - hours * HOUR


def hours(x):
    return x["lag_ms"] and x["lag_ms"] // HOUR


def describe(sh, group):
    return sh.json("group", "describe", group, "--time")["groups"][0]


def behind(scene, sh, topic, offsets):
    """The hours and the first unread offset of a group at each offset, all measured together."""
    names = [f"{topic}-{offset:04}" for offset in offsets]
    for name, offset in zip(names, offsets, strict=True):
        scene.commit(name, topic, offset)
    groups = sh.json("group", "describe", *names, "--time")["groups"]
    return [(hours(g), g["partitions"][0]["unread_offset"]) for g in groups]


def test_each_topic_has_its_own_lag(scene, sh):
    scene.create(["big", "small"])
    scene.write("big", [b""] * 900, time=ago(5))
    scene.write("small", [b""] * 5, time=ago(2))
    scene.commit("both", "big", 0)
    scene.commit("both", "small", 4)
    scene.commit("one", "small", 2)
    rows = sh.table("group", "list", "--topic", "small", "--by-lag")
    assert [(r["GROUP"], r["LAG"]) for r in rows] == [("one", "3"), ("both", "1")]
    g = sh.json("group", "list", "--topic", "small", "--time")["groups"][0]
    assert (g["lag"], hours(g), g["topics"]) == (1, 2, ["big", "small"])
    rows = [r for r in sh.table("group", "list", "--by-topic", "--time") if r["GROUP"] == "both"]
    assert [(r["TOPIC"], r["LAG"], r["BEHIND"][:2]) for r in rows] == [
        ("big", "900", "5h"), ("small", "1", "2h")]
    assert sh.ok("group", "describe", "both", "--by-topic").split()[-6:] == [
        "big", "1", "900", "small", "1", "1"]
    assert "behind" not in sh.ok("group", "describe", "both").lower()
    assert b"behind       5h" in sh.in_terminal("group", "describe", "both")[1]


def test_the_time_is_that_of_the_record_and_not_of_its_batch(scene, sh):
    scene.create(["sizes"])
    scene.write("sizes", [b"x" * 30000] * 3, times=[ago(9), ago(7), ago(8)])
    for stamp in ago(3), ago(0) + HOUR // 2, -1:
        scene.write("sizes", [b""], time=stamp)
    assert behind(scene, sh, "sizes", range(8)) == [
        (9, 0), (7, 1), (8, 2), (3, 3), (0, 4), (None, 5), (0, None), (None, None)]


def test_markers_and_aborted_records_are_not_waited_for(scene, sh):
    scene.create(["txn"])
    scene.transact("txn", [b"kept"], "commit", time=ago(9))
    scene.transact("txn", [b"x" * 9000] * 2, "abort", time=ago(8))
    assert behind(scene, sh, "txn", range(5)) == [(9, 0)] + [(0, None)] * 4
    scene.transact("txn", [b"open"] * 2, "open", times=[ago(4), ago(3)])
    assert behind(scene, sh, "txn", [1, 3, 5, 6]) == [(4, 5)] * 3 + [(3, 6)]


def test_deleted_and_compacted_records_are_not_waited_for(scene, sh):
    sh.ok("topic", "create", "gone", "-c", "cleanup.policy=compact,delete", "-c", "segment.ms=1",
          "-c", "min.cleanable.dirty.ratio=0")
    scene.write("gone", [b""] * 4, keys=[b"a", b"a", b"a", b"b"],
                times=[ago(n) for n in (9, 8, 7, 6)])
    scene.write("gone", [b""], keys=[b"c"], time=ago(1))
    poll_until(lambda: behind(scene, sh, "gone", [0]) == [(7, 2)], 60, "a compaction")
    for start, expected in (3, (6, 3)), (5, (0, None)):
        scene.ask("delete_records", 1, {"timeout_ms": 30000, "topics": [
            {"name": "gone", "partitions": [{"offset": start}]}]},
            lambda r: r["topics"][0]["partitions"][0])
        assert behind(scene, sh, "gone", [0]) == [expected]


def test_without_the_right_to_read_the_time_is_a_lower_bound(scene, sh):
    for topic, age in ("closed", 9), ("public", 2):
        scene.create([topic])
        scene.write(topic, [b""], time=ago(age))
        scene.commit("watched", topic, 0)
    topic, literal, describing, allow = 2, 3, 8, 3
    rule = acl_entry(topic, "closed", "User:*", describing, allow, literal)
    scene.ask("create_acls", 1, {"creations": [rule]}, lambda r: r["results"][0])
    poll_until(lambda: describe(sh, "watched")["lag_ms_error"], 30, "the ACL")
    g = describe(sh, "watched")
    assert (g["lag"], g["lag_is_partial"], hours(g)) == (2, False, 2)
    assert [hours(x) for x in g["topic_lags"]] == [None, 2]
    done = sh.run("group", "describe", "watched", "--time")
    assert done.returncode == 0 and b"+?" in done.stdout and b"Read on topic closed" in done.stderr


@pytest.mark.long
def test_thousands_of_partitions_cost_kilobytes_each_also_with_a_node_down(tmp_path):
    with running(tmp_path, ["broker,controller", "broker"],
                 **{"offsets.topic.replication.factor": 2}) as scene:
        sh = Shell(scene.cluster.nodes[0].address, "--timeout", "60s")
        scene.create(["wide"], 2000)
        for size in 3000, 30000:
            sh.ok("produce", "wide", "--json", input="".join(
                f'{{"partition": {i}, "timestamp": {ago(1 + i % 50)}, "value": "{"x" * size}"}}\n'
                for i in range(2000)))
        sh.ok("group", "reset", "wide", "-t", "wide", "--to", "earliest", "--execute")
        found = sh.json("group", "describe", "wide", "--time")
        assert [hours(p) for p in found["groups"][0]["partitions"]] == [
            1 + i % 50 for i in range(2000)]
        assert found["time_bytes"] < 2000 * 10000
        sh.ok("group", "reset", "wide", "--shift", "1", "--execute")
        shown = sh.in_terminal("group", "describe", "wide")[1]
        assert b"+?" in shown and b"within 32 MB" in shown
        scene.cluster.nodes[1].kill()
        g = describe(sh, "wide")
        known = [p for p in g["partitions"] if not p["lag_ms_error"]]
        assert g["lag_ms_error"] and len(known) == 1000
        assert all(hours(p) == 1 + p["partition"] % 50 for p in known)
