# SPDX-License-Identifier: Apache-2.0
"""Streams groups (KIP-1071), with the bytes of their records.

Groups with two members have one task, so that any sticky assignor has the same result.
"""
from answer_cases.groups import find
from histories.records import batches
from streams_member import ROLES, counting

SETTINGS = {"auto.create.topics.enable": "false", "group.streams.assignment.interval.ms": "0",
            "group.streams.initial.rebalance.delay.ms": "0", "group.streams.max.size": "2",
            "group.streams.heartbeat.interval.ms": "500", "group.streams.num.standby.replicas": "1",
            "group.streams.min.heartbeat.interval.ms": "500"}
# The bytes of a value that differ: the hash of the topics, and the time of an assignment.
MASKED = {17: slice(6, 14), 20: slice(6, None)}


class Member:
    """It reports the tasks of its last response."""

    def __init__(self, p, group, name, subtopologies, **always):
        self.p, self.name, self.subtopologies = p, name, subtopologies
        self.values = {"group_id": group, "member_id": name, "member_epoch": 0,
                       **{role: [] for role in ROLES}, **always}

    def beat(self, step, version=1, **more):
        answer = self.p.ask(f"{step} {self.name}", "streams_group_heartbeat", version,
                            **{**self.values, **more})
        if not answer["error_code"]:
            taken = ["member_epoch", "endpoint_information_epoch", *ROLES]
            self.values.update({k: answer[k] for k in taken if answer[k] is not None})
        return answer

    def join(self, step="join", version=1, **more):
        return self.beat(step, version, **{
            "member_epoch": 0, "rebalance_timeout_ms": 60000, "process_id": f"of-{self.name[0]}",
            "topology": {"subtopologies": self.subtopologies}, **{role: [] for role in ROLES},
            **more})

    def commit(self, step, topic, epoch, version=9):
        self.p.ask(step, "offset_commit", version, group_id=self.values["group_id"],
                   member_id=self.name, generation_id_or_member_epoch=epoch, topics=[
                       {"name": topic, "partitions": [{"committed_offset": 7}]}])


def prepare(p, group, **topics):
    for name, partitions in topics.items():
        p.topic(name, partitions)
    find(p, group)
    p.until(lambda a: a["groups"][0]["error_code"] == 69, "streams_group_describe", 0,
            group_ids=[group])


def describe(p, step, group):
    p.ask(step, "streams_group_describe", 1, group_ids=[group])


def stateful(source, changelog):
    return [{"subtopology_id": "0", "source_topics": [source],
             "state_changelog_topics": [{"name": changelog}]}]


def show_records(p, group):
    """The values of each key in their order."""
    answer = p.quiet("fetch", 11, replica_id=-1, max_bytes=1 << 24, topics=[
        {"topic": "__consumer_offsets", "partitions": [{"partition_max_bytes": 1 << 24}]}])
    values = {}
    found = batches(answer["responses"][0]["partitions"][0]["records"])
    for key, value in ((r.key, r.value or b"") for batch in found for r in batch.records):
        if key[1] >= 17 and key[4:4 + key[3]] == group.encode():
            shown = bytearray(value)
            del shown[MASKED.get(key[1], slice(0))]
            values.setdefault(key, []).append(shown.hex() or "tombstone")
    for key, texts in values.items():
        p.put(f"record {key[1]} {key[6 + key[3]:].decode()}".strip(), 0, " ".join(texts))


# ---- cases


def case_two_members(p):
    prepare(p, "two", two=1, twolog=1)
    a, b = (Member(p, "two", name, stateful("two", "twolog")) for name in "ab")
    a.join(rack_id="r1", client_tags=[{"key": "z", "value": "1"}, {"key": "c", "value": "2"}])
    a.beat("confirms", 0, task_offsets=[{"subtopology_id": "0", "offset": 5}], task_end_offsets=[])
    p.each("one member", "streams_group_describe", group_ids=["two", "none", ""],
           include_authorized_operations=1, include_topology_description=1)
    b.join()
    Member(p, "two", "c", a.subtopologies).join("beyond the size")
    describe(p, "reconciling", "two")
    a.beat("follows")
    a.beat("the previous epoch", member_epoch=2)
    a.beat("an older epoch", member_epoch=1)
    a.beat("a later epoch", member_epoch=9)
    a.beat("an unknown task", active_tasks=[{"subtopology_id": "0", "partitions": [1]}])
    a.beat("an unknown subtopology", active_tasks=[{"subtopology_id": "7", "partitions": [0]}])
    a.beat("only one list", standby_tasks=None)
    a.commit("in an old version", "two", 3, 8)
    a.commit("its task in an older epoch", "two", 2)
    a.commit("another topic in an older epoch", "twolog", 2)
    b.commit("a standby in an older epoch", "two", 2)
    p.ask("list", "list_groups", 5, types_filter=["streams"], states_filter=["Stable"])
    p.ask("as a classic group", "describe_groups", 6, groups=["two"])
    p.ask("as a consumer group", "consumer_group_describe", 1, group_ids=["two"])
    p.ask("an offset in use", "offset_delete", 0, group_id="two",
          topics=[{"name": "two", "partitions": [{}]}])
    p.ask("with members", "delete_groups", 2, groups_names=["two"])
    p.ask("a description", "streams_group_topology_description_update", 0, group_id="two",
          member_id="a", topology_description={})
    a.beat("leaves", member_epoch=-1, shutdown_application=1)
    b.beat("takes over")
    b.beat("leaves", member_epoch=-1)
    describe(p, "empty", "two")
    Member(p, "two", "c", stateful("two", "other")).join("with another topology")
    p.ask("without members", "delete_groups", 2, groups_names=["two"])
    show_records(p, "two")


def case_internal_topics(p):
    prepare(p, "count")
    a = Member(p, "count", "a", counting("count", ["words"]))
    a.join()
    describe(p, "without its source", "count")
    p.topic("words", 3)
    a.beat("has its source")
    names = ["count-repartition", "count-changelog"]
    p.until(lambda r: all(len(t["partitions"]) == 3 for t in r["topics"]), "metadata", 9,
            topics=[{"name": name} for name in names])
    p.settle()
    a.beat("has all topics")
    describe(p, "ready", "count")
    p.ask("settings", "describe_configs", 4, resources=[
        {"resource_type": 2, "resource_name": name, "configuration_keys": ["cleanup.policy"]}
        for name in names])
    p.ask("the source grows", "create_partitions", 2, timeout_ms=30000,
          topics=[{"name": "words", "count": 4, "assignments": None}])
    p.settle()
    a.beat("loses its tasks")
    a.beat("has given them up")
    show_records(p, "count")


def case_static_members(p):
    prepare(p, "static", static=2, staticlog=2)
    a1, a2 = (Member(p, "static", name, stateful("static", "staticlog"), instance_id="i")
              for name in ("a1", "a2"))
    a1.join()
    a2.join("too early")
    a1.beat("leaves for a while", member_epoch=-2)
    describe(p, "away", "static")
    a2.join()
    a1.beat("is fenced", member_epoch=2)
    a2.commit("in any epoch", "static", 1)
    show_records(p, "static")


def case_endpoints(p):
    prepare(p, "query", query=1, querylog=1)
    a, b = (Member(p, "query", name, stateful("query", "querylog")) for name in "ab")
    a.join(user_endpoint={"host": "a", "port": 80})
    b.join(user_endpoint={"host": "b", "port": -1})
    a.beat("learns of the other")
    a.beat("knows all")
    show_records(p, "query")


def case_invalid_joins(p):
    prepare(p, "bad", bad=1)
    part = {"subtopology_id": "0", "source_topics": ["bad"]}
    for step, change in {
            "a pattern": {"source_topic_regex": ["b.*"]},
            "a changelog with partitions": {"state_changelog_topics": [
                {"name": "log", "partitions": 1}]},
            "an internal topic": {"source_topics": ["__consumer_offsets"]},
            "an invalid name": {"repartition_sink_topics": ["a b"]},
            "no writer": {"repartition_source_topics": [{"name": "r"}]},
            "no source": {"source_topics": []}}.items():
        Member(p, "bad", "a", [{**part, **change}]).join(step)
    a = Member(p, "bad", "a", [part])
    a.join("without a topology", topology=None)
    a.join("without a timeout", rebalance_timeout_ms=-1)
    a.join("without an id", member_id="")
    a.beat("an unknown group", member_epoch=1)
    a.beat("an impossible epoch", member_epoch=-3)
    describe(p, "nothing is left", "bad")
