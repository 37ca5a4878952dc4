# SPDX-License-Identifier: Apache-2.0
"""Streams groups move between Kafka 4 and reeve-broker, in a cluster that Kafka has formatted with
its defaults. `make e2e-long ONLY=kraft_streams` runs this."""
import contextlib

import pytest
from cluster import KRAFT, Cluster
from coordinators import coordinator, delete_group, succeed
from kraft_steps import go_back, obstacles, replace, take_over
from nodes import KAFKA
from releases import REEVE
from streams_app import GROUP, QUICK_GROUPS, Application
from streams_member import PATIENT, StreamsMember, counting, settle

pytestmark = pytest.mark.long
OFFSETS = "__consumer_offsets"
SETTINGS = {**QUICK_GROUPS, **PATIENT, "group.streams.num.standby.replicas": 1,
            "offsets.topic.num.partitions": 1, "log.cleaner.backoff.ms": 100}


def give_back(c):
    c.stop()
    c.run_everywhere("move", "back")
    c.start(program=KAFKA)


# ---- a running application


def lead_the_group(c, node):
    """Makes a broker the first replica of all offsets, and so the coordinator."""
    replicas = [node.id, *(n.id for n in c.brokers if n is not node)]
    succeed(c, lambda: node.ask("alter_partition_reassignments", 0, timeout_ms=30000, topics=[
        {"name": OFFSETS, "partitions": [{"partition_index": 0, "replicas": replicas}]}]))
    c.wait(lambda: all(n.partitions()[OFFSETS, 0]["replica_nodes"] == replicas for n in c.brokers),
           "the new order")
    c.prefer_leaders()
    c.wait(lambda: coordinator(c, GROUP) is node, "the new coordinator")


def members(app, count):
    return {m["member_id"]: (m["endpoint"], m["tasks"]) for m in app.wait_stable(count)["members"]}


def test_an_application_runs_through_all_steps(tmp_path):
    keys = {**SETTINGS, "default.replication.factor": 2}
    with (Cluster(tmp_path, ["broker,controller", "broker"], keys, mode=KRAFT) as c,
          Application(c.format().start()) as app):
        kafka, ours = c.nodes
        app.create_topics().add("a")
        app.goes_on("the start")
        assert not obstacles(kafka) and not obstacles(ours)
        replace(app, ours, REEVE)
        for count, node in enumerate([ours, kafka], 1):
            before = members(app, count)
            lead_the_group(c, node)
            app.goes_on(f"the move of the group to {node.program}")
            assert members(app, count) == before
            app.add(f"joins-at-{node.id}")
            members(app, count + 1)
        take_over(app)
        app.instances[-1].ask("close")
        app.instances[-1].kill()
        members(app, 2)
        app.goes_on("a leave")
        go_back(app)
        members(app, 2)
        app.check_counts()


def test_an_application_begins_under_kafkas_controller(tmp_path):
    """Then reeve-broker has the controller create the internal topics."""
    with (Cluster(tmp_path, ["controller", "broker"], QUICK_GROUPS, mode=KRAFT) as c,
          Application(c.format().start(c.controllers).start(c.brokers, REEVE)) as app):
        app.create_topics().add("a")
        app.goes_on("the start")
        replace(app, c.brokers[0], KAFKA)
        app.check_counts()


# ---- the records of groups


def commit(c, group, **member):
    coordinator(c, group)
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 7}]}]
    succeed(c, lambda: c.nodes[0].ask(
        "offset_commit", 9, group_id=group, topics=topics,
        **{"generation_id_or_member_epoch": -1, **member})["topics"][0]["partitions"][0])


def committed(c, group):
    found = succeed(c, lambda: c.nodes[0].ask("offset_fetch", 7, group_id=group, topics=None))
    return [p["committed_offset"] for t in found["topics"] for p in t["partitions"]]


def compact(c, is_done):
    c.tool("kafka-configs.sh", "--alter", "--topic", OFFSETS, "--add-config",
           "segment.ms=100,delete.retention.ms=0,min.cleanable.dirty.ratio=0")

    def check():
        commit(c, "roller")
        with contextlib.suppress(FileNotFoundError):
            return is_done(c.nodes[0].replica(OFFSETS, 0))
        return False

    c.wait(check, "the compaction")


def make_groups(c, prefix):
    """Makes a group in each state, and returns the members by the group's name."""
    def member(group, name, source="t", **more):
        group = f"{prefix}-{group}"
        groups.setdefault(group, []).append(
            StreamsMember(c.nodes[0].ask, group, name, counting(group, [source]), **more))
        return groups[group][-1]

    groups = {}
    settle([member("stable", "a", instance_id="static", rack_id="rack",
                   user_endpoint={"host": "host", "port": -2},
                   client_tags=[{"key": "zone", "value": "z"}]), member("stable", "b")], 8, 4)
    settle([member("reconciling", "a")], 8)
    member("reconciling", "b").beat()
    giver = groups[f"{prefix}-reconciling"][0]
    c.wait(lambda: giver.beat().count() < 8, "a revocation")
    member("notready", "a", source="missing").beat()
    for name in "empty", "deleted":
        settle([gone := member(name, "a")], 8)
        gone.leave()
        groups[gone.group].clear()
    delete_group(c, c.nodes[0], f"{prefix}-deleted")
    del groups[f"{prefix}-deleted"]
    return groups


def described(c, name):
    """Kafka describes the internal topics in full only after a heartbeat."""
    g = succeed(c, lambda: c.nodes[0].ask("streams_group_describe", 0,
                                          group_ids=[name])["groups"][0])
    for m in g["members"]:
        for tasks in *m["assignment"].values(), *m["target_assignment"].values():
            tasks[:] = sorted((t["subtopology_id"], sorted(t["partitions"])) for t in tasks)
    g["members"].sort(key=lambda m: m["member_id"])
    g["topology"] = sorted((s["subtopology_id"], s["source_topics"], s["repartition_sink_topics"],
                            [t["name"] for t in s["state_changelog_topics"]])
                           for s in g["topology"]["subtopologies"])
    return g


def check_loaded(c, groups, change):
    """The other program describes the same groups, and their members keep their tasks."""
    before = {name: described(c, name) for name in groups}
    assert all(g["group_state"].lower() == name.split("-")[1] for name, g in before.items())
    change()
    assert {name: described(c, name) for name in groups} == before
    listed = c.nodes[0].ask("list_groups", 5, types_filter=["streams"])["groups"]
    assert not [g for g in listed if g["group_id"].endswith("-deleted")]
    for name, group in groups.items():
        if name.endswith("-stable"):
            for m in group:
                commit(c, name, member_id=m.name, generation_id_or_member_epoch=m.epoch)
            settle(group, 8, 4)
            assert ([m["assignment"] for m in described(c, name)["members"]] ==
                    [m["assignment"] for m in before[name]["members"]])
        elif name.endswith("-reconciling"):
            settle(group, 8, 4)


@pytest.mark.parametrize("is_compacted", [False, True])
def test_each_program_loads_the_groups_of_the_other(tmp_path, is_compacted):
    with Cluster(tmp_path, ["broker,controller"], SETTINGS, mode=KRAFT) as c:
        (node,) = c.format().start().nodes
        c.create("t", [[node.id]] * 4)
        changes = {"kafka": lambda: node.replace(REEVE), "ours": lambda: give_back(c)}
        for prefix, change in changes.items():
            groups = make_groups(c, prefix)
            if is_compacted:
                compact(c, lambda log, prefix=prefix: f"{prefix}-deleted".encode() not in log)
            check_loaded(c, groups, change)


# Each group is named after its fate. This is the type that Kafka reports in the end.
TYPES = {"untouched": "streams", "classic": "classic", "consumer": "consumer", "share": "share"}


def use_again(c, node):
    join = {"group_id": "classic", "session_timeout_ms": 60000, "rebalance_timeout_ms": 60000,
            "protocol_type": "other", "protocols": [{"name": "p", "metadata": b""}]}
    member = succeed(c, lambda: node.ask("join_group", 3, **join))
    succeed(c, lambda: node.ask("sync_group", 2, group_id="classic", member_id=member["member_id"],
                                generation_id=member["generation_id"]))
    delete_group(c, node, "consumer")
    succeed(c, lambda: node.ask(
        "consumer_group_heartbeat", 1, group_id="consumer", member_id="new", member_epoch=0,
        rebalance_timeout_ms=60000, subscribed_topic_names=["t"], topic_partitions=[]))
    delete_group(c, node, "share")
    succeed(c, lambda: node.ask("alter_share_group_offsets", 0, group_id="share", topics=[
        {"topic_name": "t", "partitions": [{"partition_index": 0, "start_offset": 0}]}]))
    delete_group(c, node, "deleted")


@pytest.mark.parametrize("is_compacted", [False, True])
def test_kafka_loads_what_has_followed_a_streams_group(tmp_path, is_compacted):
    with Cluster(tmp_path, ["broker,controller"], SETTINGS, mode=KRAFT) as c:
        (node,) = c.format().start().nodes
        c.create("t", [[node.id]])
        for name in *TYPES, "deleted":
            commit(c, name)
            StreamsMember(node.ask, name, "m", counting(name, ["t"])).beat().leave()

        node.replace(REEVE)
        assert all(committed(c, name) == [7] for name in TYPES)
        use_again(c, node)
        if is_compacted:
            compact(c, lambda log: b"deleted" not in log)

        give_back(c)
        assert committed(c, "untouched") == committed(c, "classic") == [7]
        listed = node.ask("list_groups", 5)["groups"]
        assert {g["group_id"]: g["group_type"].lower() for g in listed
                if g["group_id"] != "roller"} == TYPES
