# SPDX-License-Identifier: Apache-2.0
"""The character of a history, and the choice of its steps.

Each history uses only some kinds of steps and of odd batches, with weights of its own. So it goes
deep into a few of them, and one fault does not end every history early.

The layout says what decides where segments end. Retention and compaction work on whole segments,
so their results can be compared only if both programs end them at the same offsets.

    SIZED        segment.bytes. The broker never compresses, because libraries differ in the size.
    TIMED        segment.ms, which counts by the times of the records.
    ROLLED       A step of its own.
    REPLICATED   Two replicas that take turns as the leader. A follower ends its segments by chance,
                 so there is neither retention nor compaction.

Kafka ends a segment that is due before it looks at the sequence of a batch, and reeve-broker only
if it stores the batch. So producers make mistakes on purpose only in the last two layouts.
"""
import random
from dataclasses import dataclass

from . import (
    batches,
    consumers,
    files,
    groups,
    inherited,
    members,
    operators,
    producers,
)
from .client import DAY_MS, Client
from .cluster import BROKERS, Cluster
from .operators import REPLICATED, ROLLED, SIZED, TIMED

STEPS_OF_ACT = 20
STEPS = {  # with their usual weights
    producers.produce: 10, producers.end_transaction: 3, producers.initialize: 0.7,
    producers.describe: 1, consumers.consume: 3, consumers.list_offsets: 3,
    groups.commit: 1, groups.commit_in_transaction: 1, groups.fetch_offsets: 1, groups.delete: 0.3,
    members.join: 0.5, members.leave: 0.5, members.come_back: 0.3, members.heartbeat: 0.3,
    operators.change_setting: 1, operators.delete_records: 0.5, operators.expire: 0.5,
    operators.compact: 1.5, operators.move_leader: 0.5}
WEIGHTS_OF_4 = {producers.end_transaction: 5, groups.commit: 0, groups.delete: 0, members.join: 0,
                members.leave: 0, members.come_back: 0, members.heartbeat: 0}


@dataclass
class Partition:
    index: int
    replicas: list
    start: int = 0  # the offsets as the last responses had them
    end: int = 0

    @property
    def leader(self):
        return self.replicas[0]


class History:
    def __init__(self, seed, cluster):
        self.seed, self.cluster, self.client = seed, cluster, Client(cluster)
        self.random = random.Random(seed)
        self.topic, self.topic_id, self.group = f"t{seed}", None, members.Group(self)
        self.is_of_4 = cluster.release >= 4  # which has no small segments and no old formats
        self.layout = self.pick(REPLICATED if self.is_of_4 else SIZED, TIMED, ROLLED, ROLLED,
                                REPLICATED)
        # Such a history begins when broker 0 first stops, with the log of an old Kafka.
        self.inherits = self.layout != REPLICATED and not self.is_of_4 and self.chance(0.3)
        self.begun = not self.inherits
        self.partitions = [Partition(i, self.replicas()) for i in range(2)]
        self.settings = operators.first_settings(self)
        self.had_append_time = "message.timestamp.type" in self.settings
        self.same_segments = self.layout != REPLICATED
        self.compacted = False  # after that, the programs may have merged other segments
        self.weights = {step: weight * self.pick(0, 1, 1, 2) for step, weight in STEPS.items()}
        self.weights[producers.produce] = STEPS[producers.produce]
        self.weights[operators.roll] = 1.5 * (self.layout == ROLLED)
        if self.is_of_4:
            self.weights.update(WEIGHTS_OF_4)
        self.maker = batches.Maker(self)
        self.producers = producers.choose(self)

    # ---- choices

    def pick(self, *choices):
        return self.random.choice(choices)

    def chance(self, probability):
        return self.random.random() < probability

    def version(self, first, last):
        return self.random.randint(first, last)

    def replicas(self):
        leader = 0 if self.inherits else self.pick(*BROKERS)
        return [leader, 1 - leader] if self.layout == REPLICATED else [leader]

    def partition(self):
        return self.partitions[self.chance(0.25)]

    def offset(self, partition):
        """Mostly one of the log, sometimes one just outside."""
        if self.chance(0.3):
            return self.pick(partition.start, partition.end) + self.pick(-1, 0, 0, 1)
        if partition.end - partition.start > 1000 and self.chance(0.8):  # mostly a gap
            return self.pick(partition.start + 20, partition.end) - self.random.randrange(20)
        return self.random.randint(partition.start, max(partition.start, partition.end))

    def time(self, day):
        return self.client.origin + day * DAY_MS + self.random.randrange(4)

    # ---- parts

    def begin(self):
        replicas = [p.replicas for p in self.partitions]
        self.client.note(f"create {self.layout} {replicas} {self.settings}")
        self.topic_id = self.cluster.create(self.topic, replicas, self.settings)
        yield Cluster.wait_for_leaders
        for producer in self.producers:
            producer.initialize()

    def act(self):
        if not self.begun:
            return
        for step in self.random.choices(list(self.weights), list(self.weights.values()),
                                        k=STEPS_OF_ACT):
            yield from step(self) or ()
        consumers.find_ends(self)
        for producer in self.producers:
            producer.prepare_restart()

    def while_stopped(self, broker, kill):
        self.client.note(f"{'kill' if kill else 'stop'} broker {broker}")
        if not self.begun and broker == 0:
            self.begun = True
            for partition in self.partitions:
                self.client.note(inherited.write_log(self, files.folder(self, broker, partition)))
        else:
            files.disturb(self, broker, kill)

    def resume(self):
        yield Cluster.wait_for_cleanup
        self.look()

    def end(self):
        yield Cluster.wait_for_cleanup
        self.look()
        self.read_logs()
        self.client.note("end")

    def read_logs(self):
        consumers.find_ends(self)
        for partition in self.partitions:
            consumers.read_log(self, partition)
            consumers.compare_replicas(self, partition)

    def look(self):
        """Compares the state that a restart must keep."""
        consumers.find_ends(self)
        for partition in self.partitions:
            producers.describe_partition(self, partition)
            files.list_segments(self, partition)
        for producer in self.producers:
            producer.describe()
        groups.fetch_offsets(self)
        if not self.is_of_4:
            members.describe(self)
