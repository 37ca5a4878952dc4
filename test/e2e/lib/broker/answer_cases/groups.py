# SPDX-License-Identifier: Apache-2.0
"""Consumer groups in every state."""
import struct

import kwire

SUBSCRIPTION = struct.pack(">hih", 1, 1, 2) + b"gt" + struct.pack(">i", -1)


def protocols(*names):
    return [{"name": n, "metadata": SUBSCRIPTION} for n in names]


def find(p, group):
    p.until(lambda a: not a["error_code"], "find_coordinator", 1, key=group)


class Member:
    """A member of a group, on a connection of its own."""

    def __init__(self, p, group, name, version=5, instance=None):
        self.p, self.group, self.name, self.version = p, group, name, version
        self.instance, self.id, self.generation, self.leader = instance, "", -1, ""

    def send_join(self, step="join", **more):
        values = {"group_id": self.group, "session_timeout_ms": 60000,
                  "rebalance_timeout_ms": 60000, "member_id": self.id,
                  "group_instance_id": self.instance,
                  "protocol_type": "consumer", "protocols": protocols("range")}
        self.p.send(f"{step} {self.name}", "join_group", self.version, self.name, **values | more)

    def take_join(self):
        answer = self.p.receive(self.name)
        if answer and answer["member_id"]:
            self.id = answer["member_id"]
        if answer and not answer["error_code"]:
            self.generation, self.leader = answer["generation_id"], answer["leader"]
        return answer

    def join(self, step="join", **more):
        """Both steps of a new member."""
        self.send_join(step, **more)
        answer = self.take_join()
        if answer and answer["error_code"] == 79:
            self.send_join(step, **more)
            answer = self.take_join()
        return answer

    def call(self, step, api, version, **more):
        """A request with what the member knows of itself."""
        values = {"group_id": self.group, "generation_id": self.generation, "member_id": self.id}
        if self.instance:
            values["group_instance_id"] = self.instance
        known = {f.name for f in kwire.tables()[0][api + "_request"]}
        values = {k: v for k, v in values.items() if k in known}
        return self.p.ask(f"{step} {self.name}", api, version, self.name, **values | more)

    def sync(self, step="sync", version=3, **more):
        assignments = [{"member_id": self.id, "assignment": b"mine"}]
        return self.call(step, "sync_group", version, **{"assignments": assignments} | more)

    def beat(self, step="heartbeat", version=3, **more):
        return self.call(step, "heartbeat", version, **more)

    def commit(self, step, offset=5, version=7, topic="gt", partition=0, **more):
        values = {"generation_id_or_member_epoch": self.generation, "group_id": self.group,
                  "member_id": self.id, "group_instance_id": self.instance, "topics": [
                      {"name": topic, "partitions": [
                          {"partition_index": partition, "committed_offset": offset,
                           "committed_metadata": "text"}]}]}
        return self.p.ask(f"{step} {self.name}", "offset_commit", version, self.name,
                          **values | more)


def describe(p, step, *groups, version=4):
    p.ask(step, "describe_groups", version, groups=list(groups))


def case_find(p):
    find(p, "gf")
    p.each("group", "find_coordinator", key="gf", coordinator_keys=["gf"])
    p.each("several", "find_coordinator", first=4, coordinator_keys=["gf", "gg", "gf"])
    p.each("none", "find_coordinator", first=4, coordinator_keys=[])
    p.each("empty name", "find_coordinator", key="", coordinator_keys=[""])
    for kind in (2, 9):
        p.each(f"type {kind}", "find_coordinator", first=1, key="gf", coordinator_keys=["gf"],
               key_type=kind)


def case_unknown(p):
    """A group that does not exist."""
    find(p, "gu")
    p.until(lambda a: not a["groups"][0]["error_code"], "describe_groups", 0, groups=["gu"])
    m = Member(p, "gu", "a")
    m.id, m.generation = "nobody", 1
    for version in range(5):
        m.beat(version=version)
    for version in range(6):
        m.sync(version=version, protocol_type="consumer", protocol_name="range")
        m.call("leave", "leave_group", version, members=[
            {"member_id": "nobody", "group_instance_id": None}])
    for version in range(10):
        m.send_join(f"join v{version}")
        m.take_join()
        m.id = "nobody"
        m.commit("commit", version=version)
    for version in range(6):
        describe(p, "describe", "gu", version=version)
    p.each("delete", "delete_groups", groups_names=["gu"])
    p.each("delete the same twice", "delete_groups", groups_names=["gu", "gu"])
    p.each("delete none", "delete_groups", groups_names=[])
    p.each("delete the empty name", "delete_groups", groups_names=[""])
    p.each("describe none", "describe_groups", groups=[])
    p.each("describe the empty name", "describe_groups", groups=[""])
    p.ask("delete offsets", "offset_delete", 0, group_id="gu",
          topics=[{"name": "gt", "partitions": [{"partition_index": 0}]}])


def case_one_member(p):
    p.topic("gt", 2)
    find(p, "g1")
    for version in range(10):
        m = Member(p, f"g1-{version}", f"m{version}", version)
        m.join()
        m.sync(version=min(version, 5), protocol_type="consumer", protocol_name="range")
        m.beat(version=min(version, 4))
        m.commit("commit", version=version)
        m.send_join("join again")
        m.take_join()
        describe(p, "describe while it rebalances", m.group)
        m.sync("sync again", version=min(version, 5), protocol_type="consumer",
               protocol_name="range")
        describe(p, "describe", m.group, version=min(version, 5))
        m.call("leave", "leave_group", min(version, 5), members=[
            {"member_id": m.id, "group_instance_id": None}])
        describe(p, "describe the empty group", m.group)
    p.quiet("delete_groups", 1, groups_names=[f"g1-{v}" for v in range(10)])


def case_bad_joins(p):
    find(p, "gb")
    for version in (0, 3, 4, 5, 9):
        for step, more in {"short session": {"session_timeout_ms": 50},
                           "long session": {"session_timeout_ms": 1 << 30},
                           "negative rebalance timeout": {"rebalance_timeout_ms": -5},
                           "empty group": {"group_id": ""}, "no protocols": {"protocols": []},
                           "no protocol type": {"protocol_type": ""},
                           "unknown member": {"member_id": "x"}}.items():
            Member(p, f"gb-{version}", "m", version).join(step, **more)


def case_wrong_member(p):
    """Requests in a stable group that do not fit."""
    p.topic("gt", 2)
    find(p, "gw")
    m = Member(p, "gw", "m")
    m.join()
    m.commit("commit before the sync")
    m.beat("heartbeat before the sync")
    m.sync()
    for step, more in {"of another": {"member_id": "x"}, "of no one": {"member_id": ""},
                       "old": {"generation_id": 0}, "future": {"generation_id": 9},
                       "generation -1": {"generation_id": -1},
                       "no group": {"group_id": ""}, "other group": {"group_id": "gw-2"}}.items():
        m.beat("heartbeat " + step, **more)
        m.sync("sync " + step, **more)
        commit = {("generation_id_or_member_epoch" if k == "generation_id" else k): v
                  for k, v in more.items()}
        m.commit("commit " + step, **commit)
    m.commit("as an administrator", member_id="", generation_id_or_member_epoch=-1)
    for version in (2, 3, 4, 5):
        m.call("leave of another", "leave_group", version,
               **{"member_id": "x"} if version < 3 else
               {"members": [{"member_id": "x", "group_instance_id": None},
                            {"member_id": m.id, "group_instance_id": "y"}]})
    m.sync("other protocol", 5, protocol_type="consumer", protocol_name="other")
    m.sync("other protocol type", 5, protocol_type="other", protocol_name="range")
    other = Member(p, "gw", "o")
    other.join("with another type", protocol_type="other")
    other.join("with another protocol", protocols=protocols("sticky"))
    p.each("delete", "delete_groups", groups_names=["gw"])
    p.ask("delete its offsets", "offset_delete", 0, group_id="gw", topics=[
        {"name": "gt", "partitions": [{"partition_index": 0}]},
        {"name": "other", "partitions": [{"partition_index": 0}]}])
    m.call("leave", "leave_group", 1)


def case_two_members(p):
    find(p, "g2")
    a, b = Member(p, "g2", "a"), Member(p, "g2", "b")
    a.join()
    a.sync()
    b.send_join()
    b.take_join()
    b.send_join()
    p.until(lambda g: g["groups"][0]["group_state"] == "PreparingRebalance", "describe_groups", 0,
            groups=["g2"])
    a.beat("heartbeat while b joins")
    a.commit("commit while b joins")
    a.sync("sync while b joins")
    a.send_join("join again", protocols=protocols("sticky", "range"))
    a.take_join()
    b.take_join()
    p.put("b", 0, f"generation {b.generation}, leader {'a' if b.leader == a.id else 'other'}")
    a.beat("heartbeat before the sync")
    a.commit("commit before the sync")
    describe(p, "describe before the sync", "g2")
    b_sync = {"group_id": "g2", "generation_id": b.generation, "member_id": b.id, "assignments": []}
    p.send("sync b", "sync_group", 3, "b", **b_sync)
    a.sync(assignments=[{"member_id": a.id, "assignment": b"A"},
                        {"member_id": b.id, "assignment": b"B"}])
    p.receive("b")
    a.sync("sync once more")
    b.send_join("join with the same")
    b.take_join()
    describe(p, "describe", "g2")
    b.call("leave", "leave_group", 1)
    a.beat("heartbeat after b has left")
    a.call("leave", "leave_group", 1)
    describe(p, "describe the empty group", "g2")


def case_static(p):
    """Members with an instance id."""
    p.topic("gt", 2)
    for version in (5, 9):
        group = f"gs-{version}"
        find(p, group)
        a = Member(p, group, "a", version, instance="i1")
        a.join()
        a.sync()
        old = a.id
        again = Member(p, group, "again", version, instance="i1")
        again.join("join after a restart")
        p.put("same id", version, str(again.id == old))
        a.beat("heartbeat of the old one")
        a.commit("commit of the old one")
        a.sync("sync of the old one")
        a.send_join("join of the old one")
        a.take_join()
        again.beat("heartbeat of the new one")
        again.sync("sync of the new one")
        again.beat("with a wrong instance", group_instance_id="i2")
        again.call("leave of a wrong instance", "leave_group", 3, members=[
            {"member_id": again.id, "group_instance_id": "i2"}])
        again.call("leave by instance", "leave_group", 4, members=[
            {"member_id": "", "group_instance_id": "i1"}])
        describe(p, "describe", group)


def case_offsets(p):
    """Offsets without members."""
    p.topic("gt", 2)
    find(p, "go")
    m = Member(p, "go", "m")
    for version in range(10):
        m.commit("commit", 10 + version, version)
        m.commit("unknown topic", version=version, topic="gt-none")
        m.commit("unknown partition", version=version, partition=9)
    m.commit("negative offset", -5)
    m.commit("offset -1", -1)
    m.commit("long text", topics=[{"name": "gt", "partitions": [
        {"partition_index": 0, "committed_offset": 1, "committed_metadata": "x" * 5000}]}])
    m.commit("null text", topics=[{"name": "gt", "partitions": [
        {"partition_index": 0, "committed_offset": 1, "committed_metadata": None}]}])
    m.commit("nothing", topics=[])
    m.commit("no group", group_id="")
    topics = [{"name": "gt", "partition_indexes": [0, 1, 9]},
              {"name": "gt-none", "partition_indexes": [0]}]
    p.each("fetch", "offset_fetch", group_id="go", topics=topics,
           groups=[{"group_id": "go", "topics": topics}])
    p.each("fetch all", "offset_fetch", first=2, group_id="go", topics=None,
           groups=[{"group_id": "go", "topics": None}])
    p.each("fetch nothing", "offset_fetch", group_id="go", topics=[],
           groups=[{"group_id": "go", "topics": []}])
    p.each("fetch of an unknown group", "offset_fetch", group_id="go-2", topics=topics,
           groups=[{"group_id": "go-2", "topics": topics}])
    p.each("fetch of several groups", "offset_fetch", first=8, require_stable=1, groups=[
        {"group_id": g, "topics": None} for g in ("go", "go-2", "", "go")])
    p.each("fetch of no groups", "offset_fetch", first=8, groups=[])
    p.each("fetch of the empty name", "offset_fetch", group_id="", topics=topics,
           groups=[{"group_id": "", "topics": topics}])
    p.ask("as an unknown member", "offset_fetch", 9, groups=[
        {"group_id": "go", "topics": None, "member_id": "x", "member_epoch": 5}])
    describe(p, "describe", "go")
    p.ask("delete offsets", "offset_delete", 0, group_id="go", topics=[
        {"name": "gt", "partitions": [{"partition_index": i} for i in (0, 1, 9)]},
        {"name": "gt-none", "partitions": [{"partition_index": 0}]}])
    p.ask("fetch what is left", "offset_fetch", 5, group_id="go", topics=None)
    m.commit("commit again")
    p.each("delete", "delete_groups", last=0, groups_names=["go", "go-2"])
    p.ask("fetch after the deletion", "offset_fetch", 5, group_id="go", topics=None)


def case_list(p):
    find(p, "gl")
    a = Member(p, "gl-stable", "a")
    a.join()
    a.sync()
    Member(p, "gl-empty", "b").commit("commit")

    def show(step, version, **filters):
        answer = p.quiet("list_groups", version, **filters)
        answer["groups"] = [g for g in answer["groups"] if g["group_id"].startswith("gl-")]
        p.put(step, version, p.text_of("list_groups_response", version, answer))
    for states in ([], ["Stable"], ["stable"], ["Empty", "Dead"], ["NoSuchState"]):
        for types in ([], ["classic"], ["Classic"], ["consumer"], ["x"]):
            show(f"{states} {types}", 5, states_filter=states, types_filter=types)
    for version in range(5):
        show("list", version)
    a.call("leave", "leave_group", 1)
