# SPDX-License-Identifier: Apache-2.0
"""The share coordinator, and the members and offsets of share groups, for Kafka 4."""
import base64

from answer_cases.records import data
from kwire import batch

SETTINGS = {"group.share.assignment.interval.ms": "0", "group.share.max.size": "3"}
SHARE_KEY = 2  # the type of a coordinator
AVAILABLE, ACKNOWLEDGED, ARCHIVED = 0, 2, 4
UNKNOWN_ID = bytes(range(16))


def key_of(group, topic_id, partition):
    return f"{group}:{base64.urlsafe_b64encode(topic_id).decode().rstrip('=')}:{partition}"


def batches(*ranges):
    names = ("first_offset", "last_offset", "delivery_state", "delivery_count")
    return [dict(zip(names, r)) for r in ranges]


class State:
    """The durable state of a group in a topic, as other brokers see it."""

    def __init__(self, p, group, topic_id):
        self.p, self.group, self.id = p, group, topic_id
        p.until(lambda a: not a["coordinators"][0]["error_code"], "find_coordinator", 6,
                key_type=SHARE_KEY, coordinator_keys=[key_of(group, topic_id, 0)])
        self.await_summary(lambda s: not s["error_code"])

    def request(self, partition=0, **values):
        return {"group_id": self.group, "topics": [
            {"topic_id": self.id, "partitions": [{"partition": partition, **values}]}]}

    def ask(self, step, verb, version=0, **values):
        api = "read_share_group_state_summary" if verb == "summary" else f"{verb}_share_group_state"
        return self.p.ask(step, api, version, **self.request(**values))

    def await_summary(self, done, partition=0):
        answer = self.p.until(lambda a: done(a["results"][0]["partitions"][0]),
                              "read_share_group_state_summary", 1, **self.request(partition))
        return answer["results"][0]["partitions"][0]

    def write(self, partition=0, **values):
        """As the partition's leader would."""
        epoch = self.await_summary(lambda s: not s["error_code"], partition)["state_epoch"]
        self.p.quiet("write_share_group_state", 1,
                     **self.request(partition, state_epoch=epoch, **values))


class Member:
    def __init__(self, p, group, name):
        self.p, self.group, self.name, self.epoch = p, group, name, 0
        p.until(lambda a: not a["coordinators"][0]["error_code"], "find_coordinator", 6,
                coordinator_keys=[group])
        p.until(lambda a: a["groups"][0]["error_code"] in (0, 69), "share_group_describe", 1,
                group_ids=[group])

    def request(self, **more):
        return {"group_id": self.group, "member_id": self.name, "member_epoch": self.epoch,
                "rack_id": None, "subscribed_topic_names": None} | more

    def take(self, answer):
        if not answer["error_code"]:
            self.epoch = max(answer["member_epoch"], 0)
        return answer

    def beat(self, step, **more):
        return self.take(self.p.ask(step, "share_group_heartbeat", 1, **self.request(**more)))

    def settle(self, topics, partitions):
        """Sends heartbeats until it has so many partitions."""
        def has_them(answer):
            assigned = (self.take(answer)["assignment"] or {}).get("topic_partitions", [])
            values["member_epoch"] = self.epoch
            return sum(len(t["partitions"]) for t in assigned) == partitions

        values = self.request(subscribed_topic_names=topics)
        self.p.until(lambda _: has_them(self.p.quiet("share_group_heartbeat", 1, **values)),
                     "api_versions", 0)

    def leave(self):
        self.take(self.p.quiet("share_group_heartbeat", 1, **self.request(member_epoch=-1)))


def describe(p, step, *groups, **more):
    p.ask(step, "share_group_describe", 1, group_ids=list(groups), **more)


def offsets(p, step, group, topics=None):
    named = topics and [{"topic_name": t, "partitions": ps} for t, ps in topics.items()]
    p.each(step, "describe_share_group_offsets", groups=[{"group_id": group, "topics": named}])


def alter(p, step, group, **topics):
    p.ask(step, "alter_share_group_offsets", 0, group_id=group, topics=[
        {"topic_name": t, "partitions": [{"partition_index": i, "start_offset": at}
                                         for i, at in ps.items()]} for t, ps in topics.items()])


def delete_offsets(p, step, group, *topics):
    p.ask(step, "delete_share_group_offsets", 0, group_id=group,
          topics=[{"topic_name": t} for t in topics])


# ---- the share coordinator


def case_find(p):
    topic_id = p.topic("find")
    State(p, "find", topic_id)
    good = key_of("a:b", topic_id, 7)
    for name, key in {"good": good, "negative": key_of("g", topic_id, -1), "short": "g:1",
                      "no group": key_of(" ", topic_id, 0), "no id": "g:xyz:0",
                      "no number": good + "x", "empty": ""}.items():
        found = p.quiet("find_coordinator", 6, key_type=SHARE_KEY, coordinator_keys=[key])
        p.put(name, 6, str([(c["key"] == key, c["error_code"]) for c in found["coordinators"]]))
    p.ask("too early a version", "find_coordinator", 5, key_type=SHARE_KEY, coordinator_keys=["g"])
    p.ask("the topic", "metadata", 12, topics=[{"name": "__share_group_state"}])
    p.ask("a producer", "produce", 8, acks=1, timeout_ms=1000,
          topic_data=data("__share_group_state", batch([b"x"]), 0))
    found = p.quiet("describe_configs", 4, resources=[
        {"resource_type": 2, "resource_name": "__share_group_state", "configuration_keys": None}])
    for c in found["results"][0]["configs"]:
        if c["config_source"] == 1:
            p.put(c["name"], 4, c["value"])


def case_state(p):
    s = State(p, "state", p.topic("state", 2))
    for verb in "read", "write", "summary", "delete":
        s.ask(f"{verb} without state", verb)
    s.ask("initialize", "initialize", state_epoch=3, start_offset=-1)
    s.ask("a new summary", "summary", 1)
    s.ask("read", "read", leader_epoch=5)
    writes = [
        (10, 4, batches((8, 12, ACKNOWLEDGED, 1), (15, 20, AVAILABLE, 1))),
        (10, 2, batches((18, 25, AVAILABLE, 2), (13, 14, ACKNOWLEDGED, 1))),
        (5, 9, batches((16, 19, ARCHIVED, 1), (30, 31, ARCHIVED, 5), (31, 33, ARCHIVED, 5))),
        (-1, -1, batches((0, 100, AVAILABLE, 0))),
        (17, 1, []),
        (200, 0, [])]
    for i, (start, complete, ranges) in enumerate(writes):
        s.ask(f"write {i}", "write", 1, state_epoch=3, leader_epoch=5, start_offset=start,
              delivery_complete_count=complete, state_batches=ranges)
        s.ask(f"read {i}", "read", leader_epoch=5)
        s.ask(f"summary {i}", "summary", 1)
    s.ask("version 0", "write", 0, state_epoch=3, leader_epoch=6, start_offset=201)
    s.ask("after version 0", "summary", 1)
    s.ask("delete", "delete")
    s.ask("after deletion", "summary", 0)
    s.ask("a lower epoch after deletion", "initialize", state_epoch=0, start_offset=4)
    s.ask("its state", "read")


def case_fences(p):
    s = State(p, "fences", p.topic("fences"))
    s.ask("initialize", "initialize", state_epoch=3, start_offset=1)
    s.ask("read", "read", leader_epoch=5)
    s.ask("an earlier leader reads", "read", leader_epoch=4)
    s.ask("an earlier leader writes", "write", state_epoch=3, leader_epoch=4)
    s.ask("an earlier state", "write", state_epoch=2, leader_epoch=5)
    s.ask("a later state", "write", state_epoch=4, leader_epoch=5, start_offset=1)
    s.ask("an earlier initialization", "initialize", state_epoch=2)
    s.ask("write", "write", state_epoch=3, leader_epoch=5, start_offset=9)
    s.ask("the initialization again", "initialize", state_epoch=3, start_offset=1)
    s.ask("after the repetition", "read", leader_epoch=5)
    s.ask("a later initialization", "initialize", state_epoch=4, start_offset=2)
    s.ask("its summary", "summary", 1)
    s.ask("the earlier leader stays fenced", "read", leader_epoch=4)


def case_wrong_state_requests(p):
    s = State(p, "wrong", p.topic("wrong"))
    s.ask("initialize", "initialize")
    for verb in "initialize", "read", "write", "summary", "delete":
        api = "read_share_group_state_summary" if verb == "summary" else f"{verb}_share_group_state"
        one = s.request()["topics"][0]
        s.ask(f"{verb}: negative partition", verb, partition=-1)
        s.ask(f"{verb}: unknown partition", verb, partition=1)
        p.ask(f"{verb}: unknown topic", api, 0, group_id="wrong",
              topics=[one | {"topic_id": UNKNOWN_ID}])
        p.ask(f"{verb}: no group", api, 0, group_id="", topics=[one])
        p.ask(f"{verb}: no topics", api, 0, group_id="wrong", topics=[])
        p.ask(f"{verb}: no partitions", api, 0, group_id="wrong", topics=[one | {"partitions": []}])
    s.ask("negative state epoch", "initialize", state_epoch=-1)
    s.ask("negative leader epoch", "read", leader_epoch=-1)
    s.ask("negative epoch of a write", "write", state_epoch=-1)


# ---- members


def case_members(p):
    State(p, "members", p.topic("m1", 2))
    a, b = Member(p, "members", "a"), Member(p, "members", "b")
    describe(p, "before", "members", "")
    a.beat("join", subscribed_topic_names=["m1", "m2"], rack_id="r")
    a.settle(["m1", "m2"], 2)
    a.beat("nothing new")
    a.beat("the whole request", subscribed_topic_names=["m2", "m1"])
    describe(p, "one member", "members", include_authorized_operations=1)
    p.each("list", "list_groups", first=4)
    b.beat("a member without topics that exist", subscribed_topic_names=["none"])
    previous = a.epoch
    a.beat("the next epoch")
    a.beat("the previous epoch", member_epoch=previous)
    a.beat("an earlier epoch", member_epoch=1)
    a.beat("a later epoch", member_epoch=99)
    a.beat("join again", member_epoch=0, subscribed_topic_names=["m1", "m2"])
    b.beat("leave", member_epoch=-1)
    b.beat("leave again", member_epoch=-1)
    b.beat("unknown", member_epoch=3)
    a.beat("no topics", subscribed_topic_names=[])
    a.leave()
    describe(p, "empty", "members")


def case_wrong_heartbeats(p):
    m = Member(p, "beats", "a")
    join = {"subscribed_topic_names": ["none"]}
    for step, values in {
            "no group": join | {"group_id": ""}, "no member": join | {"member_id": ""},
            "a long member": join | {"member_id": "x" * 37},
            "an empty rack": join | {"rack_id": ""}, "null topics": {},
            "no topics": {"subscribed_topic_names": []},
            "epoch -2": {"member_epoch": -2}, "an unknown group": {"member_epoch": 1},
            "leave an unknown group": {"member_epoch": -1}}.items():
        m.beat(step, **values)
    for name in "abcd":
        Member(p, "beats", name).beat(f"join {name}", **join)


def case_other_types(p):
    p.topic("types")
    commit = {"generation_id_or_member_epoch": -1, "topics": [
        {"name": "types", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]}
    classic = Member(p, "classic", "a")
    p.quiet("offset_commit", 8, group_id="classic", **commit)
    classic.beat("join a classic group", subscribed_topic_names=["types"])
    describe(p, "describe it", "classic")
    offsets(p, "its share offsets", "classic")
    alter(p, "alter them", "classic", types={0: 1})
    delete_offsets(p, "delete them", "classic", "types")
    Member(p, "shared", "a").settle(["none"], 0)
    p.ask("commit to a share group", "offset_commit", 9, group_id="shared", **commit)
    p.ask("fetch from it", "offset_fetch", 8, groups=[{"group_id": "shared", "topics": None}])
    p.ask("describe it as a classic one", "describe_groups", 6, groups=["shared"])
    p.ask("as a consumer group", "consumer_group_describe", 1, group_ids=["shared"])


# ---- offsets


def case_offsets(p):
    s = State(p, "offsets", p.topic("o1", 2))
    p.topic("o2")
    p.quiet("produce", 8, acks=-1, timeout_ms=10000, topic_data=data("o1", batch([b""] * 20), 0))
    m = Member(p, "offsets", "a")
    offsets(p, "no group", "offsets")
    delete_offsets(p, "delete of no group", "offsets", "o1")
    m.settle(["o1"], 2)
    offsets(p, "new", "offsets")
    s.write(start_offset=5, delivery_complete_count=3,
            state_batches=batches((7, 9, ACKNOWLEDGED, 1)))
    offsets(p, "with a lag", "offsets")
    offsets(p, "named", "offsets", {"o1": [0, 1], "o2": [0], "none": [0]})
    offsets(p, "none named", "offsets", [])
    p.quiet("create_partitions", 2, timeout_ms=30000,
            topics=[{"name": "o1", "count": 3, "assignments": None}])
    m.settle(["o1"], 3)
    offsets(p, "a new partition", "offsets")
    alter(p, "alter with a member", "offsets", o1={0: 1})
    delete_offsets(p, "delete with a member", "offsets", "o1")
    p.ask("delete the group with a member", "delete_groups", 2, groups_names=["offsets"])
    m.leave()
    alter(p, "alter", "offsets", o1={0: 2, 9: 1}, o2={0: 0}, none={0: 1})
    p.until(lambda a: len(a["groups"][0]["topics"]) == 2, "describe_share_group_offsets", 1,
            groups=[{"group_id": "offsets", "topics": None}])
    offsets(p, "altered", "offsets")
    delete_offsets(p, "delete", "offsets", "o2", "none")
    delete_offsets(p, "delete again", "offsets", "o2")
    offsets(p, "after deletion", "offsets")
    p.ask("delete the group", "delete_groups", 2, groups_names=["offsets"])
    s.ask("its state", "summary", 1)
    describe(p, "the deleted group", "offsets")


def case_alter_creates(p):
    State(p, "created", p.topic("c1", 2))
    m = Member(p, "created", "a")
    alter(p, "no group", "", c1={0: 0})
    delete_offsets(p, "delete without a group", "", "c1")
    alter(p, "alter", "created", c1={1: 0})
    p.until(lambda a: a["groups"][0]["topics"], "describe_share_group_offsets", 1,
            groups=[{"group_id": "created", "topics": None}])
    describe(p, "the group", "created")
    m.settle(["c1"], 2)
    offsets(p, "with a member", "created")
    p.quiet("delete_topics", 4, timeout_ms=30000, topic_names=["c1"])
    m.settle(["c1"], 0)
    offsets(p, "without the topic", "created")
    m.leave()
    p.ask("delete the group", "delete_groups", 2, groups_names=["created"])
