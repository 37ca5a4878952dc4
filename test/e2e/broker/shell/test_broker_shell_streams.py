# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka group` with streams groups. The long way asks Kafka 4 the same questions."""
import harness
import pytest
from cluster import KRAFT, OWN, Cluster, kraft_defaults
from harness import poll_until
from kshell import NO, Shell
from streams_member import PATIENT, StreamsMember, counting, settle

SETTINGS = {"group.streams.initial.rebalance.delay.ms": 0,
            "group.streams.assignment.interval.ms": 0, "group.streams.num.standby.replicas": 1,
            **PATIENT}
HOSTILE = "<b>\x1b[2J\n\u202e"


@pytest.fixture(scope="module", params=[OWN, *harness.long(KRAFT)])
def node(request, tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("streams"), ["broker,controller"],
                 {**kraft_defaults(1), **SETTINGS}, mode=request.param) as c:
        yield (c.format() if request.param == KRAFT else c).start().nodes[0]


@pytest.fixture
def sh(node):
    return Shell(node.address)


def fill(sh, topic, partitions):
    """Each partition gets ten records."""
    sh.ok("topic", "create", topic, "--partitions", partitions)
    for i in range(partitions):
        sh.ok("produce", topic, "--partition", i, input="x\n" * 10)


def describe(sh, group):
    return sh.json("group", "describe", group)["groups"][0]


def rows(text):
    return [line.split() for line in text.splitlines()]


def wait_status(sh, member, *wanted):
    def seen():
        member.beat()
        g = describe(sh, member.group)
        return g["state"], g["status"]

    poll_until(lambda: seen() == ("NotReady", list(wanted)), 30, seen, every_s=0.1)


def test_members_tasks_topology_and_lag(node, sh):
    fill(sh, "wide", 2)
    fill(sh, "narrow", 1)
    sh.ok("group", "reset", "app", "-t", "wide", "--to-offset", 4, "--execute")
    topology = counting("app", ["wide", "narrow"])
    a = StreamsMember(node.ask, "app", "a", topology, user_endpoint={"host": "h", "port": -1},
                      client_tags=[{"key": "zone", "value": "z"}])
    settle([a], 4)
    g = describe(sh, "app")
    assert (g["type"], g["state"], g["assignor"]) == ("streams", "Stable", "sticky")
    assert g["status"] == []
    assert (g["lag"], g["lag_is_partial"], g["members"][0]["lag"]) == (12, False, 12)
    assert [(p["topic"], p["partition"], p["member_id"]) for p in g["partitions"]] == [
        ("app-repartition", 0, "a"), ("app-repartition", 1, "a"), ("narrow", 0, "a"),
        ("wide", 0, "a"), ("wide", 1, "a")]
    assert [g["members"][0][key] for key in ("process_id", "endpoint", "tags")] == [
        "process-a", "h:65535", {"zone": "z"}]
    assert g["topology"]["subtopologies"][1] == {"id": "1", "tasks": 2, "topics": [
        {"topic": "app-repartition", "role": "repartition-source", "partitions": 2},
        {"topic": "app-changelog", "role": "changelog", "partitions": 2}]}
    shown = rows(sh.ok("group", "describe", "app"))
    assert ["h:65535", "12", "0:0,1", "1:0,1", "-"] in [row[-5:] for row in shown]
    assert ["0", "2", "source", "narrow", "1"] in shown
    assert ["app", "streams", "Stable", "1", "12", "app-repartition,narrow,wide"] in rows(
        sh.ok("group", "list", "--type", "streams"))
    assert sh.ok("group", "list", "--topic", "narrow", "--names") == "app\n"

    b = StreamsMember(node.ask, "app", "b", topology)
    poll_until(lambda: b.beat() and "0:0,1 1:0,1 -> " in sh.ok("group", "describe", "app"))
    settle([a, b], 4, standby=2)
    for shown, member in zip(describe(sh, "app")["members"], (a, b), strict=True):
        for tasks in shown["tasks"], shown["target_tasks"]:
            assert [(t["subtopology"], t["partitions"]) for t in tasks["standby"]] == [
                (t["subtopology_id"], t["partitions"]) for t in member.tasks["standby_tasks"]]


def test_a_group_is_reset_and_deleted_when_it_has_no_members(node, sh):
    fill(sh, "input", 2)
    member = StreamsMember(node.ask, "job", "a", counting("job", ["input"]))
    settle([member], 4)
    reset = "group", "reset", "job", "-t", "input", "--to-offset", 3, "--execute"
    assert "has members" in sh.fails(NO, *reset)
    assert "has members" in sh.fails(NO, "group", "delete", "job", "--yes")
    member.leave()
    assert b"state stores are not reset" in sh.run(*reset).stderr
    g = describe(sh, "job")
    assert (g["type"], g["state"], g["member_count"], g["lag"]) == ("streams", "Empty", 0, 14)
    sh.ok("group", "delete-offsets", "job", "input", "--partition", 0, "--yes")
    assert describe(sh, "job")["lag"] == 7
    sh.ok("group", "delete", "job", "--yes")
    assert "does not exist" in sh.fails(NO, "group", "describe", "job")


def test_the_manuals_steps_change_the_topology_and_keep_the_offsets(node, sh):
    fill(sh, "old", 1)
    fill(sh, "new", 1)
    StreamsMember(node.ask, "grows", "a", counting("grows", ["old"])).beat().leave()
    sh.ok("group", "reset", "grows", "-t", "old", "--to-offset", 3, "--execute")
    saved = sh.ok("group", "reset", "grows", "--to", "current", "--export")
    sh.ok("group", "delete", "grows", "--yes")
    sh.ok("group", "reset", "grows", "--from-file", "-", "--execute", input=saved)
    settle([StreamsMember(node.ask, "grows", "a", counting("grows", ["old", "new"]))], 2)
    assert describe(sh, "grows")["lag"] == 7


def test_the_reason_for_not_ready_is_shown(node, sh):
    member = StreamsMember(node.ask, "early", "a", counting("early", ["late"]))
    wait_status(sh, member, "the source topic late does not exist")
    assert ["0", "?", "source", "late", "missing"] in rows(sh.ok("group", "describe", "early"))
    assert "early" in sh.ok("group", "list", "--state", "notready", "--names").split()
    sh.ok("topic", "create", "late", "--partitions", 1)
    settle([member], 2)
    node.ask("create_partitions", 2, timeout_ms=30000,
             topics=[{"name": "late", "count": 2, "assignments": None}])
    wait_status(sh, member, "the subtopology 0 has 2 tasks, but early-repartition has 1 partition; "
                            "they must be equal unless the topology sets the number")


def test_the_texts_of_a_member_stay_text(node, sh):
    fill(sh, "plain", 1)
    settle([StreamsMember(node.ask, "odd", HOSTILE,
                          [{"subtopology_id": HOSTILE, "source_topics": ["plain"]}],
                          user_endpoint={"host": HOSTILE, "port": 1})], 1)
    shown = sh.ok("group", "describe", "odd")
    assert "\x1b" not in shown and "\u202e" not in shown and shown.count("<b>") == 5
    assert describe(sh, "odd")["members"][0]["endpoint"] == HOSTILE + ":1"


def test_a_group_is_shown_while_the_feature_is_off(node, sh):
    fill(sh, "left", 1)
    sh.ok("group", "reset", "rest", "-t", "left", "--to-offset", 4, "--execute")
    settle([StreamsMember(node.ask, "rest", "a", counting("rest", ["left"]))], 2)
    sh.ok("feature", "set", "streams.version=0", "--downgrade")
    try:
        poll_until(lambda: describe(sh, "rest")["topology"] is None)
        listed = {g["name"]: g for g in sh.json("group", "list")["groups"]}
        for g in describe(sh, "rest"), listed["rest"]:
            assert (g["type"], g["state"], g["lag"], g["error"]) == ("streams", "Stable", 6, None)
        assert "does not exist" in sh.fails(NO, "group", "describe", "none")
    finally:
        sh.ok("feature", "set", "streams.version=1")
        poll_until(lambda: describe(sh, "rest")["topology"])
