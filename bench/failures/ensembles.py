# SPDX-License-Identifier: Apache-2.0
"""Three servers of reeved or of Apache ZooKeeper, whose leader fails."""
import threading
from collections.abc import Callable
from typing import Self

import ensemble
import netns
import probes
import steady
from kafka_env import LAUNCHER
from steady import Client, Java, Jvm
from turns import Results

# As in Apache's sample file. None leaves a value of the tests out.
SETTINGS = {**dict.fromkeys(ensemble.CONFIG), "tickTime": 2000, "initLimit": 10, "syncLimit": 5,
            "maxClientCnxns": 0}  # all clients have one address
INTERVAL_S = 0.05
LATCHES = 100
LATCH_INTERVAL_S = 0.1
FAST_INTERVAL_S = 0.005  # of the writers beside the latches, whose pauses can be short


class Writer(Java):
    may_lose = ("connection",)


class Latch(Java):
    column = ""  # it writes nothing, so it has no pause
    may_lose = ("connection", "latch")


class Ensemble(netns.Machines):
    name, members_text = "Reeve", "RRR"

    def __init__(self, directory: str, jvm: Jvm, make_cable: Callable | None = None):
        super().__init__(directory, self.members_text, make_cable=make_cable,
                         apache="apache:3.9.6", config=SETTINGS)
        self.jvm = jvm
        for member in self:
            member.config = {k: v for k, v in member.config.items() if v is not None}
            member.launcher = [*LAUNCHER, *member.launcher]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def writer_at(self, member: ensemble.Member, interval_s: float) -> Client:
        return Writer(self.jvm, "create", ",".join(m.hosts for m in self), member.hosts, interval_s)

    def stored(self) -> set[str]:
        with ensemble.connect(self.wait_leader()) as conn:
            return set(conn.children("/"))

    def suffer(self, results: Results) -> None:
        def heal() -> None:
            leader.resume()
            self.wait_serving()
            self.wait_leader()

        leader = self.wait_leader()
        follower = self.others(leader)[0]
        roles = {role: [self.writer_at(at, INTERVAL_S),
                        probes.ZnodeCreator(at, follower, INTERVAL_S)]
                 for role, at in (("client of a follower", follower),
                                  ("client of the leader", leader))}
        results.take_turn(self.name, "the leader freezes", roles, leader.pause, heal, 0)
        clients = [client for some in roles.values() for client in some]
        results.add_checked(self.name, steady.check_stored(clients, self.stored()))

    def suffer_with_latches(self, results: Results, stall_s: float) -> None:
        """The leader stalls for so long, or is killed if that is 0."""
        def stall() -> None:
            leader.pause()
            threading.Timer(stall_s, leader.resume).start()

        def heal() -> None:
            if not stall_s:
                leader.start()
            self.wait_serving(self)

        leader, hosts = self.wait_leader(), ",".join(m.hosts for m in self)
        roles: dict[str, list[Client]] = {}
        writers = []
        for n, at in enumerate([*self.others(leader), leader]):
            writers.append(self.writer_at(at, FAST_INTERVAL_S))
            role = "clients of the leader" if at is leader else "clients of the followers"
            roles.setdefault(role, []).append(writers[-1])
            roles[role] += [Latch(self.jvm, "latch", hosts, at.hosts, LATCH_INTERVAL_S)
                            for _ in range(n, LATCHES, len(self.servers))]
        title = f"the leader stalls for {stall_s:g} s" if stall_s else "the leader is killed"
        results.take_turn(self.name, title, roles, stall if stall_s else leader.kill, heal, stall_s)
        results.add_checked(self.name, steady.check_stored(writers, self.stored()))


class ApacheEnsemble(Ensemble):
    name, members_text = "ZooKeeper 3.9.6", "AAA"
