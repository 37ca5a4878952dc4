# SPDX-License-Identifier: Apache-2.0
"""ShareFetch and ShareAcknowledge, for Kafka 4. The leader of a partition does not know who is a
member of a group. So these cases only initialize the durable state, and send no heartbeats."""
import base64
import gzip
import time

from answer_cases.records import CODEC_GZIP, TRANSACTIONAL, data, get
from answer_cases.txns import Producer, topics
from kwire import Reader, batch, record

SETTINGS = {"group.share.min.record.lock.duration.ms": "1000",
            "group.share.max.share.sessions": "30", "group.share.max.size": "10",
            "errors.deadletterqueue.auto.create.topics.enable": "true"}
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
GROUP = 32  # the type of a resource
UNKNOWN_ID = bytes(range(16))


class Queue:
    """A topic, and a share group of the same name whose state begins at `start`."""

    def __init__(self, p, name, partitions=1, start=0, **settings):
        self.p, self.name, self.id = p, name, p.topic(name, partitions)
        self.configure(**settings)
        key = f"{name}:{base64.urlsafe_b64encode(self.id).decode().rstrip('=')}:0"
        p.until(lambda a: not a["coordinators"][0]["error_code"], "find_coordinator", 6,
                key_type=2, coordinator_keys=[key])
        for i in range(partitions):
            self.initialize(start, partition=i)

    def initialize(self, start, partition):
        state = {"partition": partition, "state_epoch": 1, "start_offset": start}
        self.p.until(lambda a: not a["results"][0]["partitions"][0]["error_code"],
                     "initialize_share_group_state", 0, group_id=self.name,
                     topics=[{"topic_id": self.id, "partitions": [state]}])

    def configure(self, **settings):
        wanted = {k.replace("_", "."): str(v) for k, v in settings.items()}
        resource = {"resource_type": GROUP, "resource_name": self.name}
        if wanted:
            self.p.quiet("incremental_alter_configs", 1, resources=[{**resource, "configs": [
                {"name": k, "value": v} for k, v in wanted.items()]}])
            self.p.until(lambda a: wanted.items() <= {
                (c["name"], c["value"]) for c in a["results"][0]["configs"]},
                "describe_configs", 4, resources=[resource])

    def put(self, *sizes, partition=0):
        for n in sizes:
            self.put_batch(batch([b""] * n, time=1000), partition)

    def put_batch(self, records, partition=0, **more):
        self.p.quiet("produce", 8, acks=-1, timeout_ms=10000,
                     topic_data=data(self.name, records, partition), **more)

    def named(self, acks=(), partitions=(0,), topic_id=None):
        ranges = [{"first_offset": first, "last_offset": last, "acknowledge_types": types}
                  for first, last, *types in acks]
        return [{"topic_id": topic_id or self.id, "partitions": [
            {"partition_index": i, "acknowledgement_batches": ranges} for i in partitions]}]


class Member:
    """It has a connection of its own, and counts the epochs of its session."""

    def __init__(self, queue, name="a", version=2):
        self.queue, self.name, self.version, self.epoch = queue, name, version, 0
        self.on = f"{queue.name}-{name}"

    def values(self, more):
        if "share_session_epoch" not in more:
            more["share_session_epoch"], self.epoch = self.epoch, self.epoch + 1
        return {"group_id": self.queue.name, "member_id": self.name, **more}

    def send_fetch(self, step, most=100, **more):
        named = self.queue.named() if self.epoch == 0 else []
        self.queue.p.send(step, "share_fetch", self.version, self.on, **self.values({
            "max_wait_ms": 10000, "min_bytes": 1, "max_bytes": 1 << 20, "max_records": most,
            "batch_size": most, "topics": named, **more}))

    def receive(self):
        return self.queue.p.receive(self.on)

    def fetch(self, step, most=100, **more):
        self.send_fetch(step, most, **more)
        return self.receive()

    def find_none(self, step, **more):
        self.fetch(step, **{"max_wait_ms": 150, **more})

    def ack(self, step, *acks, **more):
        self.queue.p.ask(step, "share_acknowledge", self.version, self.on,
                         **self.values({"topics": self.queue.named(acks), **more}))


def case_versions(p):
    for version in (1, 2):
        q = Queue(p, f"sv-{version}")
        q.put(3, 2)
        a = Member(q, version=version)
        a.fetch("one batch", 2)
        a.ack("renew", (0, 0, RENEW), is_renew_ack=1)
        a.fetch("accept and fetch", topics=q.named([(0, 2, ACCEPT)]))
        a.ack("accept and close", (3, 4, ACCEPT), share_session_epoch=-1)
        a.fetch("after the end", share_session_epoch=4)


def case_sessions(p):
    q = Queue(p, "ss")
    q.put(2, 2)
    a = Member(q)
    a.fetch("no session", share_session_epoch=1)
    a.fetch("closing no session", share_session_epoch=-1)
    a.ack("acknowledging without a session", share_session_epoch=1)
    a.ack("an acknowledgement opens none", share_session_epoch=0)
    a.fetch("opening with acknowledgements", share_session_epoch=0, topics=q.named([(0, 0, 1)]))
    for step, name in (("empty", ""), ("null", None), ("long", "m" * 37)):
        a.fetch(f"{step} member id", share_session_epoch=0, member_id=name)
        a.ack(f"{step} member id, acknowledging", share_session_epoch=1, member_id=name)
    a.fetch("null group id", share_session_epoch=0, group_id=None)
    a.fetch("without partitions", topics=[])
    a.fetch("a partition is added", 1, topics=q.named())
    for epoch in (1, 3, -2):
        a.fetch(f"epoch {epoch}", share_session_epoch=epoch)
        a.ack(f"epoch {epoch}, acknowledging", share_session_epoch=epoch)
    a.fetch("no records wanted", 0)
    a.fetch("no bytes wanted", max_bytes=0)
    a.fetch("forgotten", forgotten_topics_data=[{"topic_id": q.id, "partitions": [0]}],
            max_wait_ms=100)
    a.ack("renewing in a forgotten partition", (0, 1, RENEW), is_renew_ack=1)
    a.epoch = 0
    a.fetch("opened again")
    a.ack("its locks have stayed", (0, 1, ACCEPT))
    a.fetch("closing", share_session_epoch=-1)
    Member(q, "b").fetch("closing has released the rest")
    p.drop("ss-b")
    Member(q, "c").fetch("so has a closed connection")


def case_wrong_partitions(p):
    q = Queue(p, "sw")
    q.put(1)
    a = Member(q)
    a.fetch("unknown topic", topics=q.named(topic_id=UNKNOWN_ID))
    a.fetch("it stays in the session")
    a.ack("acknowledging there", topics=q.named([(0, 0, ACCEPT)], topic_id=UNKNOWN_ID))
    a.ack("nothing was fetched", (0, 0, ACCEPT))
    b = Member(q, "b")
    b.fetch("unknown partitions", topics=q.named(partitions=(-1, 1)))
    b.ack("acknowledging in them", topics=q.named([(0, 0, ACCEPT)], partitions=(-1, 1)))
    Member(q, "c").fetch("a group without state", group_id="sw-other")


def case_modes(p):
    q = Queue(p, "sm", start=2)
    q.put(5, 5, 5, 5, 5, 5, 5, 5)
    a = Member(q)
    a.fetch("from within a batch", 4)
    a.fetch("exactly", 3, share_acquire_mode=1)
    a.fetch("exactly, into the next batch", 4, share_acquire_mode=1)
    a.fetch("the rest of a batch", 3)
    a.fetch("one batch exceeds the bytes", max_bytes=1)
    a.fetch("ranges of batch_size", batch_size=6)
    a.find_none("all are acquired")
    a.send_fetch("waiting for records")
    q.put(1)
    a.receive()
    q.put(1)
    a.fetch("too few bytes", min_bytes=1000, max_wait_ms=1000)  # the read must end in this time


def case_locks_of_a_partition(p):
    q = Queue(p, "sl", share_partition_max_record_locks=100)
    q.put(60, 60, 1)
    a, b = Member(q), Member(q, "b")
    a.fetch("rounded up", 500)
    b.find_none("too many are in flight")
    a.ack("not the first", (1, 119, ACCEPT))
    b.find_none("the start offset has stayed")
    b.send_fetch("it has moved")
    a.ack("the first", (0, 0, ACCEPT))
    b.receive()


def case_acknowledgements(p):
    q = Queue(p, "sa")
    q.put(10, 2)
    a, b = Member(q), Member(q, "b")
    a.fetch("a", 10)
    b.fetch("b")
    for step, acks in {
            "backwards": [(3, 2, ACCEPT)], "no type": [(0, 1)],
            "too few types": [(0, 2, ACCEPT, ACCEPT)], "unknown type": [(0, 0, 5)],
            "negative type": [(0, 0, -1)], "descending": [(4, 5, ACCEPT), (0, 1, ACCEPT)],
            "twice": [(0, 1, ACCEPT), (1, 2, ACCEPT)], "renew without the flag": [(0, 0, RENEW)],
            "of another member": [(10, 10, ACCEPT)], "beyond": [(12, 13, ACCEPT)],
            "partly beyond": [(0, 12, ACCEPT)], "all or none": [(0, 1, ACCEPT), (11, 11, ACCEPT)],
    }.items():
        a.ack(step, *acks)
    a.ack("each type", (0, 4, ACCEPT, RELEASE, REJECT, GAP, RELEASE), (7, 8, RELEASE))
    a.ack("below the start offset", (0, 0, REJECT))
    a.ack("a rejected one", (2, 2, ACCEPT))
    a.ack("a released one", (1, 1, ACCEPT))
    b.fetch("the released ones")
    a.find_none("an error in a fetch", topics=q.named([(1, 1, ACCEPT)]))
    renewal = {"is_renew_ack": 1, "topics": q.named([(5, 6, RENEW, ACCEPT)])}
    a.fetch("renewing and fetching", share_session_epoch=a.epoch, **renewal)
    a.fetch("renewing", 0, max_wait_ms=0, min_bytes=0, max_bytes=0, **renewal)


def case_renewing_is_off(p):
    q = Queue(p, "sr", share_renew_acknowledge_enable="false")
    q.put(1)
    a = Member(q)
    a.fetch("a")
    a.ack("renew", (0, 0, RENEW), is_renew_ack=1)


def case_lock_timeout(p):
    q = Queue(p, "st", share_record_lock_duration_ms=1000)
    q.put(2)
    a, b = Member(q), Member(q, "b")
    a.fetch("a")
    b.fetch("b waits for the end of the lock")
    a.ack("too late", (0, 1, ACCEPT))


def case_delivery_limit(p):
    q = Queue(p, "sd")
    q.put(8)
    a = Member(q)
    for i in range(12):
        got = a.fetch(f"delivery {i}")["responses"][0]["partitions"][0]["acquired_records"]
        a.ack(f"release {i}", *[(r["first_offset"], r["last_offset"], RELEASE) for r in got])


def case_start_offset(p):
    for name, reset in {"latest": "latest", "earliest": "earliest", "old": "by_duration:P30000D",
                        "recent": "by_duration:PT1H"}.items():
        q = Queue(p, "so-" + name, start=-1, share_auto_offset_reset=reset)
        q.put(2)
        a = Member(q)
        a.fetch(name, max_wait_ms=10000 if name in ("earliest", "old") else 500)
        q.put(1)
        a.fetch(name + ", the next record")


def case_deleted_records(p):
    q = Queue(p, "sx")
    q.put(4, 4)
    a = Member(q)
    a.fetch("a", 1)
    p.quiet("delete_records", 1, timeout_ms=10000,
            topics=[{"name": "sx", "partitions": [{"partition_index": 0, "offset": 6}]}])
    a.fetch("after the deletion")
    a.ack("deleted records", (0, 3, ACCEPT))


def case_transactions(p):
    for level in ("read_committed", "read_uncommitted"):
        q = Queue(p, "si-" + level, share_isolation_level=level)
        t = Producer(p, q.name)
        for committed, state in ((0, "CompleteAbort"), (1, "CompleteCommit"), (None, "")):
            p.until(lambda a: not a["results_by_topic_v3_and_below"][0]["results_by_partition"][0][
                "partition_error_code"], "add_partitions_to_txn", 3,
                v3_and_below_topics=topics(q.name, 0),
                **{"v3_and_below_" + k: v for k, v in t.values().items()})
            now = int(time.time() * 1000)  # or each marker would begin a segment
            q.put_batch(batch([b""], time=now, attributes=TRANSACTIONAL, producer=t.id,
                              producer_epoch=t.epoch, sequence=t.sequence),
                        transactional_id=t.name)
            t.sequence += 1
            if state:
                p.quiet("end_txn", 3, **t.values(committed=committed))
                t.wait(state)
        Member(q).fetch(level)


def letters_of(p, topic, count):
    """The records of a topic without their times and batches, when it has so many."""
    def number(r):
        n = r.varuint()
        return n >> 1 ^ -(n & 1)

    def text(r):
        n = number(r)
        return None if n < 0 else r.take(n).decode()

    def parse(answer):
        r, found = Reader(answer["responses"][0]["partitions"][0]["records"] or b"", 0, False), []
        while r.at < len(r.data):
            for _ in range(int.from_bytes(r.take(61)[-4:], "big")):
                number(r), r.take(1), number(r), number(r)
                found.append((text(r), text(r), [(text(r), text(r)) for _ in range(number(r))]))
        return found

    return parse(p.until(lambda a: len(parse(a)) >= count, "fetch", 11, max_bytes=1 << 20,
                         session_epoch=-1, topics=get(topic)))


def case_dead_letters(p):
    for name, copies in (("sq-names", "false"), ("sq-copies", "true")):
        topic = "dlq." + name
        if copies == "true":
            p.topic(topic, errors_deadletterqueue_group_enable="true", max_message_bytes=1000)
        q = Queue(p, name, errors_deadletterqueue_topic_name=topic, share_delivery_count_limit=2,
                  errors_deadletterqueue_copy_record_enable=copies)
        plain = record(0, b"v0", b"k0", headers=[(b"h", b"own")]) + record(1, b"v1")
        q.put_batch(batch([b""] * 2, time=1000, attributes=CODEC_GZIP, data=gzip.compress(plain)))
        q.put_batch(batch([b"x" * 1100], time=1000))
        a = Member(q)
        a.fetch(name)
        a.ack(name + ": reject", (0, 2, REJECT, RELEASE, REJECT))
        letters_of(p, topic, 2)
        a.fetch(name + ": the last delivery")
        a.ack(name + ": release", (1, 1, RELEASE))
        for i, letter in enumerate(sorted(letters_of(p, topic, 3), key=lambda l: l[2])):
            p.put(f"{name}: letter {i}", 0, repr(letter))


def case_too_many_sessions(p):
    """It comes last, and has one connection for each session."""
    q = Queue(p, "sn")
    for i in range(31):
        answer = p.quiet("share_fetch", 2, f"sn{i}", group_id="sn", member_id=str(i))
    Member(q).find_none("one more")
    assert answer["error_code"]
