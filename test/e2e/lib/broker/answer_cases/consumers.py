# SPDX-License-Identifier: Apache-2.0
"""The consumer protocol (KIP-848), and offsets by topic id.

Members ask for the assignor `range`, because only its result is specified.
"""
import struct

from answer_cases.groups import find

SETTINGS = {"auto.create.topics.enable": "false", "group.consumer.assignment.interval.ms": "0",
            "group.consumer.heartbeat.interval.ms": "500", "group.consumer.max.size": "3",
            "group.consumer.min.heartbeat.interval.ms": "500"}
UNKNOWN_ID = bytes(range(1, 17))


def prepare(p, name, partitions=4):
    """Makes a topic, and waits until the coordinator serves the group of the same name."""
    topic_id = p.topic(name, partitions)
    find(p, name)
    p.until(lambda a: a["groups"][0]["error_code"] == 69, "consumer_group_describe", 1,
            group_ids=[name])
    return topic_id


def describe(p, step, group):
    p.ask(step, "consumer_group_describe", 1, group_ids=[group])


class Member:
    """It owns at once what it is assigned, but reports that only when it is asked to."""

    def __init__(self, p, group, name, instance=None):
        self.p, self.group, self.id, self.instance = p, group, name, instance
        self.epoch, self.assigned = 0, []

    def values(self, **more):
        return {"group_id": self.group, "member_id": self.id, "member_epoch": self.epoch,
                "instance_id": self.instance, **more}

    def take(self, answer):
        if not answer["error_code"]:
            self.epoch = answer["member_epoch"]
            if answer["assignment"] is not None:
                self.assigned = answer["assignment"]["topic_partitions"]
        return answer

    def beat(self, step, version=1, **more):
        return self.take(self.p.ask(f"{step} {self.id}", "consumer_group_heartbeat", version,
                                    **self.values(**more)))

    def join(self, step="join", **more):
        return self.beat(step, **{"member_epoch": 0, "rebalance_timeout_ms": 60000,
                                  "subscribed_topic_names": [self.group], "topic_partitions": [],
                                  "server_assignor": "range", **more})

    def confirm(self, step="confirm", **more):
        return self.beat(step, topic_partitions=self.assigned, **more)

    def wait(self, count):
        """Sends heartbeats until it has so many partitions."""
        def has_them(answer):
            self.take(answer)
            values.update(self.values(topic_partitions=self.assigned))
            return sum(len(t["partitions"]) for t in self.assigned) == count

        values = self.values(topic_partitions=self.assigned)
        self.p.until(lambda _: has_them(self.p.quiet("consumer_group_heartbeat", 1, **values)),
                     "api_versions", 0)

    def commit(self, step, topic_id, partitions, version=10, epoch=None):
        self.p.ask(step, "offset_commit", version, group_id=self.group, member_id=self.id,
                   generation_id_or_member_epoch=self.epoch if epoch is None else epoch,
                   topics=[{"name": self.group, "topic_id": topic_id, "partitions": [
                       {"partition_index": i, "committed_offset": 7} for i in partitions]}])


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def embedded_partitions(topic, partitions):
    if not partitions:
        return struct.pack(">i", 0)
    return (struct.pack(">i", 1) + text(topic) +
            struct.pack(f">{len(partitions) + 1}i", len(partitions), *partitions))


class Classic:
    """A static member of the classic protocol. The ids that coordinators make are not compared."""

    def __init__(self, p, group, instance):
        self.p, self.group, self.instance = p, group, instance
        self.id, self.generation = "", -1

    def ask(self, step, api, version, **values):
        answer = self.p.quiet(api, version, group_id=self.group, member_id=self.id,
                              group_instance_id=self.instance, **values)
        shown = {k: v for k, v in answer.items() if k not in ("member_id", "members")}
        shown["leader"] = "one" if answer.get("leader") else ""
        self.p.put(f"{step} {self.instance}", version,
                   self.p.text_of(api + "_response", version, shown))
        return answer

    def join(self, step="join", owned=(), **more):
        metadata = (struct.pack(">hi", 1, 1) + text(self.group) + struct.pack(">i", -1) +
                    embedded_partitions(self.group, owned))
        answer = self.ask(step, "join_group", 9, **{
            "session_timeout_ms": 600000, "rebalance_timeout_ms": 600000,
            "protocol_type": "consumer", "protocols": [{"name": "range", "metadata": metadata}],
            **more})
        if not answer["error_code"]:
            self.id, self.generation = answer["member_id"], answer["generation_id"]

    def sync(self, step="sync", own=None, user_data=b"\xff" * 4):
        assignment = struct.pack(">h", 1) + embedded_partitions(self.group, own) + user_data
        self.ask(step, "sync_group", 4, generation_id=self.generation,
                 assignments=[{"member_id": self.id, "assignment": assignment}] if own else [])

    def beat(self, step="heartbeat", ahead=0):
        return self.ask(step, "heartbeat", 4, generation_id=self.generation + ahead)["error_code"]


def show_type(p, step, group):
    listed = [g for g in p.quiet("list_groups", 5)["groups"] if g["group_id"] == group]
    p.put(step, 5, p.text_of("list_groups_response", 5, {"groups": listed}))


def case_two_members(p):
    topic_id = prepare(p, "two")
    a, b = Member(p, "two", "a"), Member(p, "two", "b")
    a.join(rack_id="r1")
    a.confirm()
    p.each("one member", "consumer_group_describe", group_ids=["two", "none", ""],
           include_authorized_operations=1)
    b.join()
    describe(p, "before the revocation", "two")
    a.beat("is told to revoke")
    a.beat("says nothing")
    a.beat("still owns", topic_partitions=[{"topic_id": topic_id, "partitions": [0, 1, 2]}])
    b.beat("waits")
    describe(p, "during the revocation", "two")
    a.commit("while it revokes", topic_id, [0, 3])
    a.confirm()
    b.beat("gets its partitions")
    b.confirm()
    describe(p, "stable", "two")
    a.beat("a full request", rebalance_timeout_ms=60000, subscribed_topic_names=["two"],
           topic_partitions=a.assigned)
    a.confirm("the previous epoch", member_epoch=2)
    a.beat("the previous epoch without partitions", member_epoch=2)
    a.beat("the previous epoch with lost partitions", member_epoch=2, topic_partitions=b.assigned)
    a.confirm("an older epoch", member_epoch=1)
    a.confirm("a later epoch", member_epoch=9)
    for version in (8, 9, 10):
        a.commit("its partitions", topic_id, [0, 1], version)
    a.commit("any partition in its epoch", topic_id, [3])
    a.commit("its partitions in an older epoch", topic_id, [0, 1], epoch=2)
    a.commit("a lost partition in an older epoch", topic_id, [0, 3], epoch=2)
    b.commit("a partition that it got later", topic_id, [3], epoch=2)
    a.commit("in a later epoch", topic_id, [0], epoch=9)
    Member(p, "two", "x").commit("an unknown member", topic_id, [0], epoch=3)
    Member(p, "two", "").commit("no member", topic_id, [0], epoch=-1)
    for step, member, epoch in [("a member", "a", 3), ("an old epoch", "a", 2), ("unknown", "x", 3),
                                ("no member", None, -1), ("an empty member", "", -1)]:
        p.each(f"fetch of {step}", "offset_fetch", 9, groups=[
            {"group_id": "two", "member_id": member, "member_epoch": epoch,
             "topics": [{"name": "two", "topic_id": topic_id, "partition_indexes": [0, 2]}]}])
    p.each("is no classic group", "describe_groups", 5, groups=["two", "none"])
    p.each("has members", "delete_groups", 2, groups_names=["two", "none"])
    offsets = [{"name": "two", "partitions": [{"partition_index": 0}]}]
    p.ask("is subscribed", "offset_delete", 0, group_id="two", topics=offsets)
    for states, types in [([], []), (["stable"], ["Consumer"]), (["Empty"], []), ([], ["classic"])]:
        p.ask(f"list {states} {types}", "list_groups", 5, states_filter=states, types_filter=types)
    b.beat("leaves", member_epoch=-1)
    describe(p, "after it", "two")
    a.beat("gets all")
    a.join("joins again")
    a.beat("unsubscribes", subscribed_topic_names=[])
    a.confirm()
    p.ask("is not subscribed", "offset_delete", 0, group_id="two", topics=offsets)
    a.beat("leaves", member_epoch=-1)
    describe(p, "empty", "two")
    Member(p, "two", "").commit("no member in the empty group", topic_id, [0], epoch=-1)
    p.ask("delete", "delete_groups", 3, groups_names=["two"])
    describe(p, "deleted", "two")


def case_wrong_requests(p):
    topic_id = prepare(p, "wrong")
    a = Member(p, "wrong", "a")
    a.beat("unknown group", member_epoch=1)
    a.beat("leaves an unknown group", member_epoch=-1)
    for step, values in {
            "no member id": {"member_id": ""}, "a blank member id": {"member_id": " "},
            "no group": {"group_id": ""}, "an empty instance": {"instance_id": ""},
            "an empty rack": {"rack_id": ""}, "no timeout": {"rebalance_timeout_ms": -1},
            "no partitions": {"topic_partitions": None},
            "partitions": {"topic_partitions": [{"topic_id": topic_id, "partitions": [0]}]},
            "no topics": {"subscribed_topic_names": None}, "epoch -2": {"member_epoch": -2},
            "epoch -3": {"member_epoch": -3}, "an assignor": {"server_assignor": "sticky"},
            "a lookahead": {"subscribed_topic_regex": "a(?=b)"},
            "an open group": {"subscribed_topic_regex": "("}}.items():
        a.join(step, **values)
    describe(p, "nothing was made", "wrong")
    a.join("to nothing", subscribed_topic_names=[], server_assignor=None)
    describe(p, "without topics", "wrong")
    a.join("to an unknown topic", subscribed_topic_names=["none", "none"])
    Member(p, "wrong", "x").beat("unknown member", member_epoch=1)
    Member(p, "wrong", "x").beat("an unknown member leaves", member_epoch=-1)
    answer = p.quiet("consumer_group_heartbeat", 0, group_id="wrong", rebalance_timeout_ms=1000,
                     subscribed_topic_names=[], topic_partitions=[])
    p.put("the coordinator makes an id", 0, f"{len(answer['member_id'])} characters")
    Member(p, "wrong", "b").join()
    Member(p, "wrong", "c").join("too many")


def case_static_members(p):
    topic_id = prepare(p, "static")
    a, b = Member(p, "static", "a", "one"), Member(p, "static", "b", "one")
    a.join()
    b.join("the instance is in use")
    b.beat("is not the instance", member_epoch=2)
    Member(p, "static", "a", "other").beat("unknown instance", member_epoch=2)
    a.beat("leaves for a while", member_epoch=-2)
    describe(p, "meanwhile", "static")
    a.beat("its old epoch", member_epoch=2)
    b.join("replaces it")
    b.commit("in an older epoch", topic_id, [0], epoch=1)
    a.beat("is fenced", member_epoch=2)
    describe(p, "replaced", "static")
    b.join("joins again")
    p.ask("an administrator removes it", "leave_group", 5, group_id="static",
          members=[{"member_id": "", "group_instance_id": "one"}, {"member_id": "x"}])
    describe(p, "removed", "static")


def case_topics_change(p):
    prepare(p, "grows", 2)
    a, b = Member(p, "grows", "a"), Member(p, "pattern", "b")
    a.join(subscribed_topic_names=["grows", "grows-later"])
    b.join(subscribed_topic_names=None, subscribed_topic_regex=r"gro\w+", server_assignor=None)
    b.wait(2)
    describe(p, "a pattern", "pattern")
    p.quiet("create_partitions", 2, topics=[{"name": "grows", "count": 3}], timeout_ms=30000)
    a.wait(3)
    p.topic("grows-later")
    a.wait(4)
    describe(p, "grown", "grows")
    p.quiet("delete_topics", 5, topic_names=["grows"], timeout_ms=30000)
    a.wait(1)
    a.confirm()
    p.topic("grows", 5)
    a.wait(6)
    describe(p, "made anew", "grows")
    b.beat("drops the pattern", subscribed_topic_regex="")


def case_migration(p):
    prepare(p, "mixed")
    old, new = Classic(p, "mixed", "old"), Member(p, "mixed", "new", "recent")
    old.join()
    old.sync(own=[0, 1, 2, 3])
    new.beat("in a classic group", member_epoch=1)
    describe(p, "classic", "mixed")
    new.join()
    show_type(p, "upgraded", "mixed")
    old.beat("another generation", ahead=1)
    old.beat()
    old.sync("too early")
    old.join(owned=[0, 1, 2, 3])
    old.sync()
    new.beat("waits")
    old.join("has revoked", owned=[0, 1])
    old.sync()
    old.beat("stable")
    new.beat("gets its partitions")
    other = Classic(p, "mixed", "other")
    other.join("another type", protocol_type="connect")
    other.join("another protocol", protocols=[{"name": "x", "metadata": b"\0\0" + bytes(8)}])
    other.join("a malformed subscription", protocols=[{"name": "range", "metadata": b"\0"}])
    new.beat("leaves", member_epoch=-1)
    show_type(p, "downgraded", "mixed")
    old.beat()
    old.join()
    old.sync(own=[0, 1, 2, 3])
    new.join("upgrades again")
    old.join()
    old.sync()
    new.beat("gets its partitions")
    successor = Classic(p, "mixed", "recent")
    successor.join("replaces the last new member")
    show_type(p, "downgraded by a replacement", "mixed")
    successor.sync()
    old.beat("goes on")


def case_no_migration(p):
    prepare(p, "custom")
    old = Classic(p, "custom", "old")
    old.join()
    old.sync(own=[0], user_data=b"\0\0\0\1x")
    Member(p, "custom", "new").join("an assignor's own data")
    Classic(p, "connect", "old").join(protocol_type="connect")
    Member(p, "connect", "new").join("another type")


def case_empty_groups_change_their_type(p):
    topic_id = prepare(p, "empty")
    Member(p, "empty", "").commit("without members", topic_id, [0], epoch=-1)
    new, old = Member(p, "empty", "new"), Classic(p, "empty", "old")
    new.join()
    new.beat("leaves", member_epoch=-1)
    show_type(p, "of the consumer protocol", "empty")
    old.beat()
    old.join()
    show_type(p, "classic", "empty")
    p.each("it has its offsets", "offset_fetch", 9, groups=[{"group_id": "empty", "topics": None}])


def case_topic_ids(p):
    topic_id = prepare(p, "ids")
    client = Member(p, "ids", "")
    client.commit("known", topic_id, [0, 9], epoch=-1)
    client.commit("unknown", UNKNOWN_ID, [0], epoch=-1)
    Member(p, "no-group", "x").commit("unknown group", topic_id, [0], epoch=1)
    wanted = [{"topic_id": i, "partition_indexes": [0, 1]} for i in (topic_id, UNKNOWN_ID)]
    p.ask("fetch", "offset_fetch", 10, groups=[{"group_id": "ids", "topics": wanted},
                                               {"group_id": "no-group", "topics": wanted}])


def case_a_waiting_member_asks_sooner(p):
    prepare(p, "sooner")
    p.quiet("incremental_alter_configs", 1, resources=[{
        "resource_type": 32, "resource_name": "sooner",
        "configs": [{"name": "consumer.heartbeat.interval.ms", "value": "7000"}]}])
    a = Member(p, "sooner", "a")
    p.until(lambda answer: answer["heartbeat_interval_ms"] == 7000, "consumer_group_heartbeat", 1,
            **a.values(rebalance_timeout_ms=60000, subscribed_topic_names=["sooner"],
                       topic_partitions=[]))
    Member(p, "sooner", "b").join(server_assignor=None)
