# SPDX-License-Identifier: Apache-2.0
"""Two clusters, and a link between them.

    with Site(tmp_path / "a") as source, Site(tmp_path / "b") as target:
        start(source, target)
        source.topic("orders").fill(35)                     # a Log of tiered.py
        link = Link(target, "east").create(source, "orders")
        link.wait_copied("orders")                          # both have the same batches
        link.end(PROMOTE)                                   # returns {"orders": [35]}
"""
import itertools
import struct
import time

import kclient
import kwire
import timeouts
from cluster import Cluster, small_topics
from tiered import EARLIEST, LATEST, Log

CREATE, ALTER, PAUSE, RESUME, PROMOTE, FAILOVER, REVERSE, DELETE, RESTORE, ACKNOWLEDGE = range(10)
DRY_RUN = 64
CREATING, COPYING, STOPPED, ENDING, ENDED, REWINDING = range(1, 7)
TRANSACTIONAL = 0x10
ONE, THREE = ("broker,controller",), ("broker,controller",) * 3
SETTINGS = {
    "link.sync.interval.ms": 100, "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false", "broker.session.timeout.ms": 4000,
    "broker.heartbeat.interval.ms": 500, "controlled.shutdown.enable": "false",
    "log.cleaner.backoff.ms": 100, "log.retention.check.interval.ms": 100}


class Site(Cluster):
    """A cluster at either end of a link. Topics have a replica on each of up to three brokers."""

    def __init__(self, directory, roles=ONE, properties=None, **more):
        replicas = min(3, sum("broker" in role for role in roles))
        super().__init__(directory, roles, {
            **small_topics(replicas), "default.replication.factor": replicas, **SETTINGS,
            **(properties or {})}, **more)
        self.client = kclient.Client(self.brokers)

    def topic(self, name, settings=None, partitions=1):
        """Creates a topic whose leaders take turns, and returns its partition 0."""
        ids = [n.id for n in self.brokers[:3]]
        if len(ids) > 1:
            self.wait(lambda: all(set(ids) <= n.known_brokers() for n in self.live()),
                      "the brokers know each other")
        self.create(name, [ids[i % len(ids):] + ids[:i % len(ids)] for i in range(partitions)],
                    settings)
        return self.log(name)

    def log(self, topic, index=0):
        return Log(self, topic, index)

    def delete(self, topic):
        self.client.ask("delete_topics", 4, topic_names=[topic], timeout_ms=30000)

    def objects(self):
        """A Log asks for the bucket's objects when it reports a failure."""
        return []

    def revive(self):
        self.start([n for n in self.nodes if not n.alive()]).settle()


def start(*clusters):
    """Starts all nodes at the same time."""
    for node in [n.launch() for c in clusters for n in c.nodes]:
        node.wait_ready()


def whole_batches(data):
    """Yields the first offset, the last one and the bytes of each batch. What a mirror changes is
    blanked: the leader epoch, and outside transactions the producer and the checksum."""
    at = 0
    while len(data) - at >= 61 and len(data) - at >= (
            size := 12 + struct.unpack_from(">i", data, at + 8)[0]):
        base, magic, attributes, last = struct.unpack_from(">q8xb4xhi", data, at)
        batch = bytearray(data[at:at + size])
        batch[12:16] = bytes(4)
        if magic == 2 and not attributes & TRANSACTIONAL:
            batch[17:21], batch[43:57] = bytes(4), bytes(14)
        yield base, base + last, bytes(batch)
        at += size


def is_filler(batch):
    """A mirror's own batch in a gap of its source has no time and no record."""
    return struct.unpack_from(">q14xi", batch, 35) == (-1, 0)


def batches_of(cluster, topic, index=0, first=None):
    """The whole_batches() that a consumer gets, from the log's start to the high watermark."""
    log, found = Log(cluster, topic, index), []
    at, end = log.offset(EARLIEST) if first is None else first, log.offset(LATEST)
    while at < end:
        found += whole_batches(log.first_records(at, isolation_level=0)["records"])
        at = found[-1][1] + 1
    return found


def produce(cluster, topic, records, index=0):
    """Sends batches once with acks=all, and returns the partition's part of the response."""
    return Log(cluster, topic, index).leader().ask(
        "produce", 9, acks=-1, timeout_ms=10000, topic_data=[
            {"name": topic, "partition_data": [{"index": index, "records": records}]}]
    )["responses"][0]["partition_responses"][0]


def put(cluster, topic, key, value, **more):
    """Writes one record of the present time, and returns its offset."""
    response = produce(cluster, topic, kwire.batch([value], keys=[key],
                                                   time=int(time.time() * 1000), **more))
    assert not response["error_code"], response
    return response["base_offset"]


def set_aside(node, topic, index=0):
    """The whole_batches() that a reversal has taken out of a replica."""
    return [b for file in sorted(node.folders(f"{topic}-{index}/*.aside*"))
            for b in whole_batches(file.read_bytes())]


def error_of(response):
    return kwire.error_names()[response["error_code"]]


class Link:
    """The link of this name at the cluster `target`. The keywords are fields of AlterLink."""

    def __init__(self, target, name, source=None):
        self.target, self.name, self.source = target, name, source
        self.rounds = itertools.count()

    def send(self, action, *only, **fields):
        """Returns the response, whatever its error."""
        return self.target.live()[0].ask("alter_link", 0, name=self.name, action=action,
                                         only=list(only), **fields)

    def ask(self, action, *only, **fields):
        response = self.send(action, *only, **fields)
        assert not response["error_code"], f"{response}\n{self.target.logs()}"
        return response

    def accept(self, action, *only, **fields):
        """Asks for the action, whatever it loses."""
        digest = self.send(action + DRY_RUN, *only, **fields).get("digest", 0)
        return self.ask(action, *only, accepted=digest, **fields)

    def refusal(self, action, *only, **fields):
        """The message of a request that must fail."""
        response = self.send(action, *only, **fields)
        assert response["error_code"], response
        return response["error_message"]

    def fields_for(self, source, client=""):
        """`source` has `addresses`, and `client` has more lines of a client.properties."""
        self.source = source
        return {"client": f"bootstrap.servers={source.addresses}\n{client}",
                "from": source.addresses}

    def create(self, source, topics, client="", **fields):
        self.ask(CREATE, topics=topics, **self.fields_for(source, client), **fields)
        return self

    def reverse(self, source, *only):
        self.accept(REVERSE, *only, **self.fields_for(source))
        return self

    def pause(self):
        """The brokers that were not asked learn of it a moment after the response."""
        self.ask(PAUSE)
        self.wait(lambda: all(link["is_paused"] for n in self.target.live()
                              for link in n.ask("describe_links", 0, name=self.name)["links"]),
                  "all brokers have paused")

    # ---- what it says

    def describe(self):
        """The link of DescribeLinks with what all running brokers add, or None. Its `mirrors` are
        by topic, and their `partitions` by index. A state is None while the brokers disagree."""
        views = [link for n in self.target.live()
                 for link in n.ask("describe_links", 0, name=self.name)["links"]]
        if not views:
            return None
        seen, mirrors = [m for view in views for m in view["mirrors"]], {}
        for m in seen:
            same = [x for x in seen if x["topic"] == m["topic"]]
            agree = [x["since_ms"] for x in same] == [m["since_ms"]] * len(self.target.live())
            mirrors[m["topic"]] = {**m, "state": m["state"] if agree else None, "partitions": {
                p["index"]: p for x in same for p in x["partitions"]}}
        return {**views[0], "mirrors": mirrors, "bytes": sum(view["bytes"] for view in views),
                "troubles": [text for view in views for text in view["troubles"]]}

    def mirror(self, topic):
        return (self.describe() or {"mirrors": {}})["mirrors"].get(topic)

    def wait(self, check, what):
        return kclient.Client(self.target.live()).wait(check, lambda: f"{what}: {self.describe()}")

    def wait_state(self, topic, state):
        """Returns the mirror when all brokers agree on this state."""
        return self.wait(lambda: (m := self.mirror(topic)) and m["state"] == state and m,
                         f"{topic} has the state {state}")

    def wait_partition(self, topic, check, index=0):
        """Returns the partition of DescribeLinks when it passes the check."""
        return self.wait(lambda: (m := self.mirror(topic)) and (p := m["partitions"].get(index))
                         and check(p) and p, f"{topic}-{index} passes a check")

    def wait_trouble(self, topic, words, index=0):
        return self.wait_partition(topic, lambda p: words in (p["trouble"] or ""), index)

    def wait_end(self, topic, end, index=0):
        """Waits until the mirror's high watermark has reached this offset."""
        return self.wait_partition(topic, lambda p: p["end"] >= end, index)

    def wait_copied(self, topic, index=0):
        """Waits for the source's end. The mirror then has the source's whole_batches()."""
        theirs = Log(self.source, topic, index)
        self.wait_end(topic, theirs.offset(LATEST), index)
        with timeouts.verdict():
            first = theirs.offset(EARLIEST)
            wanted = batches_of(self.source, topic, index)
            found = [b for b in batches_of(self.target, topic, index, first)
                     if b in wanted or not is_filler(b[2])]
        assert [b[:2] for b in found] == [b[:2] for b in wanted]
        assert found == wanted
        return found

    def wait_offset(self, group, topic, offset):
        self.wait(lambda: kclient.Client(self.target.live()).committed(group, topic) == offset,
                  f"{group} is at {offset}")

    def wait_round(self, prefix):
        """Waits until the link has copied all that the source has now besides the records. Two new
        topics with this prefix show that a whole round has passed."""
        for _ in range(2):
            topic = f"{prefix}-round{next(self.rounds)}"
            self.source.topic(topic)
            self.wait_state(topic, COPYING)

    def remove(self):
        self.end(FAILOVER)
        self.ask(DELETE)

    def end(self, action, *only):
        """Promotes or fails over. Returns for each topic where its partitions part from the
        source, when producers are admitted."""
        return {topic: self.wait_state(topic, ENDED)["ends"]
                for topic in self.ask(action, *only)["topics"]}
