# SPDX-License-Identifier: Apache-2.0
"""The members of a history's group: they join, leave, and come back with their instance ids.

Every step ends with a stable or empty group. Which member leads is the coordinator's choice, so the
transcript has only what the leader is told.
"""
import contextlib
import struct
from dataclasses import dataclass

import kwire

from .client import GROUP, errors
from .cluster import wait

TIMEOUT_MS = 1_800_000
MEMBERS_MAX = 3


@dataclass
class Member:
    instance_id: str | None
    subscription: bytes
    id: str = ""


class Group:
    def __init__(self, h):
        self.h, self.name = h, f"g{h.seed}"
        self.members, self.former = [], []
        self.generation, self.joined = -1, 0

    def step(self, api, version, values, reads=False):
        return self.h.client.step((GROUP, self.name), api, version, values, reads)

    def identity(self, instance_ids):
        """The fields by which a request names its sender. Some senders are out of date."""
        h = self.h
        member = h.pick(*self.former) if self.former and h.chance(0.15) else h.pick(
            *self.members or [Member(None, b"")])
        generation = self.generation - h.chance(0.1) if member.id else -1
        return member.id, generation, member.instance_id if instance_ids else None

    def join_request(self, member):
        return {"group_id": self.name, "session_timeout_ms": TIMEOUT_MS, "member_id": member.id,
                "rebalance_timeout_ms": TIMEOUT_MS, "group_instance_id": member.instance_id,
                "protocol_type": "consumer",
                "protocols": [{"name": "range", "metadata": member.subscription}]}

    def description(self):
        return self.h.client.call_coordinator(GROUP, self.name, "describe_groups", 5,
                                              {"groups": [self.name]})["groups"][0]

    def rebalance(self):
        """All members join, the newest first, and get their assignments."""
        version = self.h.version(5, 9)
        self.description()
        port = self.h.cluster.brokers[self.h.cluster.coordinator(GROUP, self.name)].port
        with contextlib.ExitStack() as stack:
            conns = [stack.enter_context(kwire.Conn(port)) for _ in self.members]
            for conn, member in zip(conns[::-1], self.members[::-1]):
                conn.send(conn.frame("join_group", version, self.join_request(member)))
                wait(lambda: len(self.description()["members"]) == len(conns), "the new member")
            responses = [conn.answer("join_group", version) for conn in conns]
        assert not errors(responses), responses
        for member, response in zip(self.members, responses):
            member.id = response["member_id"]
        self.generation = responses[0]["generation_id"]
        leaders = [r for r in responses if r["leader"] == r["member_id"]]
        self.h.client.note(f"join_group v{version} of {len(conns)} members", " ".join(
            [str([r["generation_id"] for r in responses])] +
            [self.h.client.response_text("join_group", version, {
                **r, "leader": "", "member_id": ""}) for r in leaders]))
        self.assign(leaders[0]["member_id"])

    def assign(self, leader_id):
        assignments = [{"member_id": m.id, "assignment": bytes([self.generation % 256, i])}
                       for i, m in enumerate(self.members)]
        self.h.client.call_coordinator(GROUP, self.name, "sync_group", 2, {
            "group_id": self.name, "generation_id": self.generation, "member_id": leader_id,
            "assignments": assignments})
        self.sync(self.members[-1])

    def sync(self, member):
        self.step("sync_group", self.h.version(3, 4), {
            "group_id": self.name, "generation_id": self.generation, "member_id": member.id,
            "group_instance_id": member.instance_id})


def subscription(topic):
    return struct.pack(">hih", 0, 1, len(topic)) + topic.encode() + struct.pack(">i", -1)


# ---- steps


def join(h):
    group = h.group
    if len(group.members) == MEMBERS_MAX:
        return
    group.joined += 1
    member = Member(h.pick(None, f"i{group.joined}"), subscription(h.pick(h.topic, "other")))
    if not member.instance_id:
        member.id = group.step("join_group", h.version(4, 9),
                               group.join_request(member))["member_id"]
    group.members.append(member)
    group.rebalance()


def leave(h):
    group = h.group
    if not group.members:
        return
    member = group.members.pop(h.random.randrange(len(group.members)))
    group.former.append(member)
    version = h.version(3, 5) if member.instance_id else h.version(0, 5)
    named = {"member_id": h.pick(member.id, "") if member.instance_id else member.id,
             "group_instance_id": member.instance_id}
    group.step("leave_group", version, {
        "group_id": group.name,
        **({"members": [named]} if version >= 3 else {"member_id": member.id})})
    if group.members:
        heartbeat(h)
        group.rebalance()
    else:
        wait(lambda: group.description()["group_state"] == "Empty", "an empty group")


def come_back(h):
    """A static member restarts. It gets a new id and its assignment, without a rebalance."""
    group = h.group
    if member := h.pick(*[m for m in group.members if m.instance_id] or [None]):
        group.former.append(Member(member.instance_id, b"", member.id))
        member.id, version = "", h.version(5, 9)
        response = h.client.call_coordinator(GROUP, group.name, "join_group", version,
                                             group.join_request(member))
        member.id = response["member_id"]
        h.client.note(f"join_group v{version} of {member.instance_id}", h.client.response_text(
            "join_group", version, {**response, "leader": "", "members": [], "skip_assignment": 0}))
        group.sync(member)


def heartbeat(h):
    version = h.version(0, 4)
    member_id, generation, instance_id = h.group.identity(instance_ids=version >= 3)
    h.group.step("heartbeat", version, {
        "group_id": h.group.name, "member_id": member_id, "generation_id": generation,
        "group_instance_id": instance_id}, reads=True)


def describe(h):
    h.group.step("describe_groups", h.version(0, 5), {"groups": [h.group.name]}, reads=True)
