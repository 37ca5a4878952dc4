# SPDX-License-Identifier: Apache-2.0
"""A cluster with tiered storage, and partitions whose records a test knows.

    with TieredCluster(tmp_path) as c:
        log = c.start().topic("orders").fill(35)    # three closed segments, and five more records
        log.wait_offloaded()                        # returns 30
        log.check()                                 # a consumer gets all 35
"""
import pathlib
import struct
import time

import kclient
import kwire
import stores
import timeouts
from answer_cases.records import CONTROL, TRANSACTIONAL
from cluster import Cluster, small_topics

METADATA_TOPIC = "__remote_log_metadata"
# The special times of ListOffsets.
LATEST, EARLIEST, MAX_TIME, FIRST_LOCAL, LAST_UPLOADED, NEXT_TO_UPLOAD = -1, -2, -3, -4, -5, -6
# Log.fill() writes batches of one record and of this size, so a segment has ten offsets.
BATCH_BYTES, PER_SEGMENT = 200, 10
SEGMENT_BYTES = BATCH_BYTES * PER_SEGMENT
# A local segment goes as soon as it is copied.
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": 1, "retention.ms": -1}
KEEPS_LOCAL = {"local.retention.bytes": None}
# Restore points hold an object only for a moment after the log has lost it.
NO_HISTORY = {"remote.log.backup.max.lag.ms": 400, "remote.log.backup.retention.ms": 0}
LOG, INDEXES, MANIFEST = ".log", ".indexes", ".rsm-manifest"


def tier_defaults(replicas=3):
    """Tiered storage with short intervals. The keys of a store are missing."""
    topic = "rlmm.config.remote.log.metadata.topic."
    return {"remote.log.storage.system.enable": "true", topic + "num.partitions": 2,
            topic + "replication.factor": replicas, topic + "min.isr": max(1, replicas - 1),
            "remote.log.manager.task.interval.ms": 100, "log.retention.check.interval.ms": 100,
            "log.segment.delete.delay.ms": 0}


class TieredCluster(Cluster):
    """`store` is one of stores.py. Without one, the objects lie in the folder `root`."""

    def __init__(self, directory, roles=("broker,controller",) * 3, properties=None, store=None,
                 **more):
        self.root = pathlib.Path(directory, "bucket")
        self.store = store or stores.Folder(self.root)
        replicas = min(3, sum("broker" in role for role in roles))
        super().__init__(directory, roles, {
            **small_topics(replicas), **tier_defaults(replicas), **self.store.properties,
            **(properties or {})}, **more)

    def topic(self, name, settings=None, replicas=None):
        """Creates a tiered topic of one partition. `replicas` are ids, of which the first leads. A
        setting of None is left out."""
        settings = {"internal.segment.bytes": SEGMENT_BYTES, **TIERED, **(settings or {})}
        self.create(name, [replicas or [n.id for n in self.brokers[:3]]],
                    {key: value for key, value in settings.items() if value is not None})
        return Log(self, name)

    def objects(self):
        """The names of all objects."""
        return self.store.names()


def start_of(name):
    """The first offset of the segment to which an object belongs."""
    return int(name.split("/")[-1][:20])


def rack_of(node):
    """A follower serves only consumers that name a rack."""
    return node.properties.get("broker.rack", "") if node else ""


def batches(data):
    """The first and the last offset, the attributes, the producer and the records of each whole
    batch of format 2. A record is (offset, value). A compressed batch has none."""
    def varint():
        n = reader.varuint()
        return n >> 1 ^ -(n & 1)

    while len(data) >= 61 and len(data) >= (size := 12 + struct.unpack_from(">i", data, 8)[0]):
        base, attributes, last, producer, count = struct.unpack_from(">q13xhi16xq6xi", data)
        reader, records, data = kwire.Reader(data[61:size], 0, True), [], data[size:]
        for _ in range(0 if attributes & 7 else count):
            length = varint()
            end, _, _, delta = reader.at + length, reader.take(1), varint(), varint()
            reader.take(max(varint(), 0))
            records.append((base + delta, reader.take(max(varint(), 0))))
            reader.at = end
        yield base, base + last, attributes, producer, records


def committed(response):
    """The records that a consumer takes from one partition of a Fetch response."""
    aborts = sorted((a["first_offset"], a["producer_id"])
                    for a in response["aborted_transactions"] or [])
    aborting = set()
    for _, last, attributes, producer, records in batches(response["records"] or b""):
        while aborts and aborts[0][0] <= last:
            aborting.add(aborts.pop(0)[1])
        if attributes & CONTROL:
            aborting.discard(producer)
        elif not (attributes & TRANSACTIONAL and producer in aborting):
            yield from records


class Log:
    """One partition. `records` has the value at each offset that a consumer has to get."""

    def __init__(self, cluster, topic, index=0):
        self.cluster, self.topic, self.index = cluster, topic, index
        self.client = kclient.Client(cluster.brokers)
        self.records, self.written = {}, 0
        self.me, self.sequences, self.uncommitted = None, {}, {}

    def wait(self, check, what):
        return self.client.wait(check, lambda: f"{self.topic}: {what}; {self.describe()}")

    def describe(self):
        local = {n.id: self.local(n) for n in self.cluster.brokers}
        return f"segments on the disks {local}, in the bucket {self.remote()}"

    def leader(self):
        port = self.client.leader(self.topic, self.index)()
        return next(n for n in self.cluster.brokers if n.port == port)

    def ask(self, name, version, node=None, **values):
        """Asks the leader, or this node, until the response has no error."""
        return self.client.ask(name, version, lambda: (node or self.leader()).port, **values)

    def configure(self, settings):
        """Changes settings in one request, and waits until all brokers know. None deletes."""
        texts = {k: None if v is None else str(v) for k, v in settings.items()}
        self.client.ask("incremental_alter_configs", 1, resources=[{
            "resource_type": kclient.TOPIC, "resource_name": self.topic, "configs": [
                {"name": k, "value": v, "config_operation": int(v is None)}
                for k, v in texts.items()]}])
        live = kclient.Client(self.cluster.live())
        self.wait(lambda: all(live.settings(kclient.TOPIC, self.topic, k) == {v} for k, v in
                              texts.items() if v and not k.startswith("internal.")), texts)

    def move(self, *nodes):
        """Gives it these replicas, and waits until all are in sync and the first one leads."""
        def is_done():
            self.cluster.administrator().ask("elect_leaders", 2, timeout_ms=5000, topic_partitions=[
                {"topic": self.topic, "partitions": [self.index]}])
            views = [n.partitions()[self.topic, self.index] for n in self.cluster.live()]
            return all((p["leader_id"], p["replica_nodes"], sorted(p["isr_nodes"])) ==
                       (ids[0], ids, sorted(ids)) for p in views)

        ids = [n.id for n in nodes]
        self.client.ask("alter_partition_reassignments", 0, timeout_ms=30000, topics=[
            {"name": self.topic, "partitions": [{"partition_index": self.index, "replicas": ids}]}])
        self.wait(is_done, f"the replicas are {ids}")

    def lead(self, node):
        ids = node.partitions()[self.topic, self.index]["replica_nodes"]
        self.move(node, *(n for n in self.cluster.brokers if n is not node and n.id in ids))

    # ---- writing

    def append(self, me, sequence, value, time_ms=None, key=None):
        """Returns the offset. The same sequence again is a retry."""
        name = me["transactional_id"]
        records = kwire.batch([value], keys=[key], attributes=TRANSACTIONAL if name else 0,
                              time=time_ms or int(time.time() * 1000), sequence=sequence,
                              producer=me["producer_id"], producer_epoch=me["producer_epoch"])
        response = self.ask("produce", 8, acks=-1, timeout_ms=10000, transactional_id=name,
                            topic_data=[{"name": self.topic, "partition_data": [
                                {"index": self.index, "records": records}]}])
        return response["responses"][0]["partition_responses"][0]["base_offset"]

    def fill(self, count, me=None, time_ms=None, key=None):
        """Writes records with acks=all. `me` is a Client.producer(), whose transaction begins if it
        has none."""
        me = me or self.me or self.client.producer()
        name, who = me["transactional_id"], (me["producer_id"], me["producer_epoch"])
        if not name:
            self.me = self.me or me
        elif name not in self.uncommitted:
            self.client.ask("add_partitions_to_txn", 3,
                            self.client.coordinator(name, kclient.TXN_KEY),
                            v3_and_below_topics=[{"name": self.topic, "partitions": [self.index]}],
                            **{"v3_and_below_" + k: v for k, v in me.items()})
        into = self.uncommitted.setdefault(name, {}) if name else self.records
        for _ in range(count):
            value = f"{self.topic}:{self.written}".ljust(130 - len(key or b""), ".").encode()
            into[self.append(me, self.sequences.get(who, 0), value, time_ms, key)] = value
            self.sequences[who], self.written = self.sequences.get(who, 0) + 1, self.written + 1
        return self

    def end(self, me, commits=True):
        """Ends a transaction, and waits for its marker."""
        before, records = self.offset(LATEST), self.uncommitted.pop(me["transactional_id"])
        self.client.end_transaction(me, commits)
        self.records.update(records if commits else {})
        self.wait(lambda: self.offset(LATEST) > before, "a marker")

    def delete_records(self, offset):
        self.ask("delete_records", 1, timeout_ms=30000, topics=[{
            "name": self.topic, "partitions": [{"partition_index": self.index, "offset": offset}]}])

    # ---- where the records are

    def search(self, time_ms, timeout_ms=30000):
        """The request that offset() sends, as the arguments of Node.ask()."""
        return {"replica_id": -1, "timeout_ms": timeout_ms, "topics": [
            {"name": self.topic,
             "partitions": [{"partition_index": self.index, "timestamp": time_ms}]}]}

    def offset(self, time_ms):
        """The leader's result of ListOffsets for a time, or for one of the special times."""
        version = 11 if time_ms == NEXT_TO_UPLOAD else 9  # Kafka 3.9 has no later one
        response = self.ask("list_offsets", version, **self.search(time_ms))
        return response["topics"][0]["partitions"][0]["offset"]

    def local(self, node):
        """The first offsets of the segments on a node's disks."""
        return sorted(int(f.stem) for f in node.folders(f"{self.topic}-{self.index}/*.log"))

    def owns(self, name):
        """Whether an object belongs to one of its segments, or to an earlier topic of that name."""
        folder, index, _ = ["", "", *name.split("/")][-3:]
        return index == str(self.index) and ".reeve/" not in name and folder[:-23] == self.topic

    def objects(self, suffix=""):
        return [n for n in self.cluster.objects() if self.owns(n) and n.endswith(suffix)]

    def remote(self):
        """The first offsets of the whole segments in the bucket."""
        return sorted(map(start_of, self.objects(MANIFEST)))

    def wait_remote(self, *starts):
        """Waits until the bucket has these segments, and no other object of a segment."""
        if set(self.remote()) - set(starts):
            assert any(key in self.cluster.brokers[0].properties for key in NO_HISTORY), \
                "a restore point may hold the segment for a day"
        self.wait(lambda: self.remote() == list(starts) and len(self.objects()) == 3 * len(starts),
                  f"the bucket has only {starts}")

    def wait_start(self, start):
        """Waits until the log begins at this offset. It must not pass it."""
        self.wait(lambda: self.offset(EARLIEST) >= start, f"the log begins at {start}")
        self.check(start)

    def requests(self, method, suffix=""):
        """The names of its segments' objects in the requests that a stores.FaultyS3 has got."""
        return [name for verb, name in self.cluster.store.seen()
                if verb == method and self.owns(name) and name.endswith(suffix)]

    def failing(self, fault, method=None, suffix=""):
        """For a `with` statement, during which such requests of requests() have the fault."""
        return self.cluster.store.failing(fault, lambda verb, name: (
            verb == (method or verb) and self.owns(name) and name.endswith(suffix)))

    def wait_uploaded(self):
        """Waits until the leader's closed segments are copied. Returns the offset behind them."""
        self.wait(lambda: self.offset(LAST_UPLOADED) + 1 >= self.local(self.leader())[-1],
                  "the closed segments are copied")
        return self.offset(LAST_UPLOADED) + 1

    def wait_offloaded(self):
        """Waits until the running replicas have only their active segments. Returns the leader's
        first local offset."""
        self.wait(lambda: all(len(self.local(n)) <= 1 for n in self.cluster.live()) and
                  [self.offset(FIRST_LOCAL)] == self.local(self.leader()), "only one is local")
        return self.offset(FIRST_LOCAL)

    # ---- reading

    def wanted(self, offset, max_bytes=1 << 20):
        """An item of a Fetch request's topics."""
        return {"topic": self.topic, "partitions": [
            {"partition": self.index, "fetch_offset": offset, "partition_max_bytes": max_bytes}]}

    def fetch(self, offset, node=None, version=11, limit=1 << 20, **more):
        """One Fetch as read_committed. Returns the partition's part, whatever its error."""
        request = {"replica_id": -1, "max_wait_ms": 500, "min_bytes": 1, "isolation_level": 1,
                   "rack_id": rack_of(node), "topics": [self.wanted(offset, limit)], **more}
        response = (node or self.leader()).ask("fetch", version, **request)
        return response["responses"][0]["partitions"][0]

    def first_records(self, offset, **more):
        """Repeats a Fetch until it has records. Only errors that clients retry may occur."""
        def attempt():
            part = self.fetch(offset, **more)
            assert kclient.errors(part) <= kclient.RETRIABLE, part
            return part["records"] and part
        return self.wait(attempt, f"records at {offset}")

    def read(self, start=None, node=None):
        """The committed records up to the last stable offset, as a list of (offset, value). Only
        errors that clients retry may occur."""
        def is_at_end():
            nonlocal at
            while True:
                response = self.ask("fetch", 11, node, replica_id=-1, max_wait_ms=20, min_bytes=1,
                                    isolation_level=1, rack_id=rack_of(node),
                                    topics=[self.wanted(at)])
                part = response["responses"][0]["partitions"][0]
                found.extend(record for record in committed(part) if record[0] >= at)
                before, at = at, max([at, *(b[1] + 1 for b in batches(part["records"] or b""))])
                if at == before or at >= part["last_stable_offset"]:
                    return at >= part["last_stable_offset"]

        found, at = [], self.offset(EARLIEST) if start is None else start
        self.wait(is_at_end, "a consumer reaches the end")
        return found

    def check(self, start=0, node=None):
        """The log begins at `start`, and a consumer gets exactly the records from there on. A new
        leader shows the last ones only when its followers have fetched from it."""
        def are_all_shown():
            found = self.read(start, node)
            assert found == wanted[:len(found)], f"{[at for at, _ in found]}; {self.describe()}"
            return found == wanted

        assert self.offset(EARLIEST) == start, (self.offset(EARLIEST), self.describe())
        wanted = sorted(record for record in self.records.items() if record[0] >= start)
        with timeouts.verdict():
            self.wait(are_all_shown, "all records are shown")
