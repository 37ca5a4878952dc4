# SPDX-License-Identifier: Apache-2.0
"""A member of a streams group that only sends heartbeats, and only when a test asks for one."""
from harness import poll_until

ROLES = ("active_tasks", "standby_tasks", "warmup_tasks")
COORDINATOR_NOT_READY = (14, 15, 16)
# For either program: a member outlasts the slowest step of a test.
PATIENT = {"group.streams.session.timeout.ms": 600000,
           "group.streams.max.session.timeout.ms": 600000}


def counting(name, sources):
    """The subtopology 0 repartitions `sources`, and 1 has a state store."""
    repartition = f"{name}-repartition"
    return [{"subtopology_id": "0", "source_topics": sources,
             "repartition_sink_topics": [repartition]},
            {"subtopology_id": "1", "repartition_source_topics": [{"name": repartition}],
             "state_changelog_topics": [{"name": f"{name}-changelog", "topic_configs": [
                 {"key": "cleanup.policy", "value": "compact"}]}]}]


class StreamsMember:
    """`ask` is that of a node. `joining` has further fields of the first heartbeat."""

    def __init__(self, ask, group, name, subtopologies, **joining):
        self.ask, self.group, self.name, self.epoch = ask, group, name, 0
        self.tasks = {role: [] for role in ROLES}
        self.joining = {"rebalance_timeout_ms": 300000, "process_id": f"process-{name}",
                        "topology": {"subtopologies": subtopologies}, "client_tags": [], **joining}

    def send(self, **fields):
        def answered():
            self.ask("find_coordinator", 3, key=self.group)
            answer = self.ask("streams_group_heartbeat", 0, group_id=self.group,
                              member_id=self.name, **fields)
            return answer["error_code"] not in COORDINATOR_NOT_READY and answer

        answer = poll_until(answered, 30, "a coordinator", every_s=0.1)
        assert not answer["error_code"], answer
        return answer

    def beat(self):
        """Reports the tasks of the last response, and takes the new ones."""
        answer = self.send(member_epoch=self.epoch, **self.tasks,
                           **({} if self.epoch else self.joining))
        self.epoch = answer["member_epoch"]
        if answer["active_tasks"] is not None:
            self.tasks = {role: answer[role] for role in ROLES}
        return self

    def leave(self):
        self.send(member_epoch=-1)

    def count(self, role="active_tasks"):
        return sum(len(ids["partitions"]) for ids in self.tasks[role])


def settle(members, active, standby=0):
    """Sends heartbeats until the members have so many tasks, and the group is stable."""
    def has_settled():
        for member in members:
            member.beat()
        (g,) = members[0].ask("streams_group_describe", 0, group_ids=[members[0].group])["groups"]
        return (g["group_state"], sum(m.count() for m in members),
                sum(m.count("standby_tasks") for m in members)) == ("Stable", active, standby)

    poll_until(has_settled, 30, lambda: [m.tasks for m in members], every_s=0.1)
