# SPDX-License-Identifier: Apache-2.0
"""Transactions, as producers, consumers and administrators see them."""
from answer_cases.records import TRANSACTIONAL, data, fetch, get
from kwire import batch


class Producer:
    """A producer with a transactional id, which it gets when this is made."""

    def __init__(self, p, name, **more):
        self.p, self.name = p, name
        self.sequence = 0
        p.until(lambda a: not a["error_code"], "find_coordinator", 1, key=name, key_type=1)
        answer = p.until(lambda a: not a["error_code"], "init_producer_id", 4,
                         transactional_id=name, transaction_timeout_ms=60000, **more)
        self.id, self.epoch = answer["producer_id"], answer["producer_epoch"]

    def values(self, **more):
        return {"transactional_id": self.name, "producer_id": self.id,
                "producer_epoch": self.epoch, **more}

    def add(self, step, version, topics, **more):
        old = {"v3_and_below_" + k: v for k, v in self.values(**more).items()}
        self.p.ask(step, "add_partitions_to_txn", version, v3_and_below_topics=topics, **old)

    def write(self, step, topic, version=8, name=None):
        records = batch([b"x"], time=1000, attributes=TRANSACTIONAL, producer=self.id,
                        producer_epoch=self.epoch, sequence=self.sequence)
        self.p.ask(step, "produce", version, acks=-1, timeout_ms=10000,
                   transactional_id=name or self.name, topic_data=data(topic, records))

    def end(self, step, committed, version=3, **more):
        self.p.ask(step, "end_txn", version, **self.values(committed=committed, **more))

    def wait(self, state):
        self.p.until(lambda a: a["transaction_states"][0]["transaction_state"] == state,
                     "describe_transactions", 0, transactional_ids=[self.name])


def topics(name, *partitions):
    return [{"name": name, "partitions": list(partitions)}]


def case_find(p):
    Producer(p, "tf")
    p.each("transaction", "find_coordinator", 1, 3, key="tf", key_type=1)
    p.each("transactions", "find_coordinator", 4, coordinator_keys=["tf", "tg"], key_type=1)


def case_init(p):
    Producer(p, "ti")
    for version in range(6):
        for timeout in (0, -1, 900001, 900000):
            p.ask(f"timeout {timeout}", "init_producer_id", version, transactional_id="ti",
                  transaction_timeout_ms=timeout)
    one = Producer(p, "tj")
    for version in (3, 4, 5):
        one = Producer(p, "tj")
        for step in "goes on", "has not heard the answer":
            p.ask(step, "init_producer_id", version, transaction_timeout_ms=60000, **one.values())
        p.ask("old epoch", "init_producer_id", version, transaction_timeout_ms=60000,
              **one.values(producer_epoch=one.epoch - 1))
        p.ask("another id", "init_producer_id", version, transaction_timeout_ms=60000,
              **one.values(producer_id=one.id + 1000000))


def case_add(p):
    p.topic("ta", 3)
    for version in range(4):
        one = Producer(p, f"ta-{version}")
        one.add("a partition", version, topics("ta", 0))
        one.add("the same and another one", version, topics("ta", 0, 1))
        one.add("unknown topic", version, topics("ta", 2) + topics("ta-none", 0))
        one.add("unknown partition", version, topics("ta", 2, 3))
        one.add("none", version, [])
        one.add("wrong id", version, topics("ta", 0), producer_id=one.id + 1000000)
        one.add("wrong epoch", version, topics("ta", 0), producer_epoch=one.epoch + 1)
        one.add("old epoch", version, topics("ta", 0), producer_epoch=one.epoch - 1)
        one.add("unknown name", version, topics("ta", 0), transactional_id="ta-nobody")
        one.add("empty name", version, topics("ta", 0), transactional_id="")
        p.ask("then", "describe_transactions", 0, transactional_ids=[one.name])


def case_verify(p):
    p.topic("tv", 2)
    for version in (4, 5):
        one, two = Producer(p, f"tv-{version}"), Producer(p, f"tw-{version}")
        first = one.values(verify_only=1, topics=topics("tv", 0, 1))
        p.ask("before", "add_partitions_to_txn", version, transactions=[first])
        p.ask("add", "add_partitions_to_txn", version, transactions=[
            one.values(verify_only=0, topics=topics("tv", 1)),
            two.values(verify_only=0, topics=topics("tv", 0))])
        p.ask("after", "add_partitions_to_txn", version, transactions=[
            first, two.values(verify_only=1, topics=topics("tv", 0), producer_epoch=9)])
        p.ask("none", "add_partitions_to_txn", version, transactions=[])


def case_end(p):
    p.topic("te")
    for version in range(5):
        one = Producer(p, f"te-{version}")
        one.end("nothing to commit", 1, version)
        one.end("nothing to abort", 0, version)
        for committed, state in (1, "CompleteCommit"), (0, "CompleteAbort"):
            one.add("add", 3, topics("te", 0))
            one.end("wrong epoch", committed, version, producer_epoch=one.epoch + 1)
            one.end("wrong id", committed, version, producer_id=one.id + 1000000)
            one.end(f"end {committed}", committed, version)
            one.wait(state)
            one.end(f"end {committed} again", committed, version)
            one.end(f"the other way than {committed}", 1 - committed, version)
        one.end("unknown name", 1, version, transactional_id="te-nobody")


def case_records(p):
    p.topic("tr")
    one = Producer(p, "tr")
    for version in (8, 11):
        one.write("before", "tr", version)
        one.write("with another name", "tr", version, name="tr-nobody")
    for committed, state in (0, "CompleteAbort"), (1, "CompleteCommit"), (0, "CompleteAbort"):
        one.add("add", 3, topics("tr", 0))
        one.write("write", "tr")
        one.write("write again", "tr")
        one.sequence += 1
        for level in 0, 1:
            fetch(p, f"open, level {level}", get("tr"), isolation_level=level)
            p.ask(f"end of the open one, level {level}", "list_offsets", 5, replica_id=-1,
                  isolation_level=level, topics=[
                      {"name": "tr", "partitions": [{"partition_index": 0, "timestamp": -1}]}])
        one.end("end", committed)
        one.wait(state)
        for level in 0, 1:
            fetch(p, f"ended, level {level}", get("tr"), isolation_level=level)
    for offset in range(1, 7):
        fetch(p, f"from {offset}", get("tr", offset), isolation_level=1)


def case_offsets(p):
    p.topic("to")
    p.until(lambda a: not a["error_code"], "find_coordinator", 1, key="to")
    offset = [{"name": "to", "partitions": [
        {"partition_index": i, "committed_offset": 5, "committed_metadata": "m"} for i in (0, 7)]}]

    def show(step):
        for stable in 0, 1:
            p.ask(f"{step}, stable {stable}", "offset_fetch", 7, group_id="to",
                  require_stable=stable, topics=[{"name": "to", "partition_indexes": [0]}])

    for version in range(5):
        one = Producer(p, f"to-{version}")
        commit = one.values(group_id="to", topics=offset)
        p.ask("before", "txn_offset_commit", version, **commit)
        p.ask("add", "add_offsets_to_txn", version, **one.values(group_id="to"))
        p.ask("add, wrong epoch", "add_offsets_to_txn", version,
              **one.values(group_id="to", producer_epoch=9))
        p.ask("commit", "txn_offset_commit", version, **commit)
        if version >= 3:
            p.ask("a member", "txn_offset_commit", version, **commit, member_id="m",
                  generation_id=1)
        show("open")
        one.end("end", version % 2)
        one.wait("CompleteCommit" if version % 2 else "CompleteAbort")
        show("ended")


def case_list(p):
    p.topic("tl")
    one = Producer(p, "tl")
    one.add("add", 3, topics("tl", 0))
    for version in 0, 1:
        p.ask("by id", "list_transactions", version, state_filters=[],
              producer_id_filters=[one.id])
        p.ask("by state", "list_transactions", version, state_filters=["Ongoing", "Odd", "Dead"],
              producer_id_filters=[one.id])
        p.ask("by another state", "list_transactions", version, state_filters=["Empty"],
              producer_id_filters=[one.id])
    p.ask("long ones", "list_transactions", 1, state_filters=[], producer_id_filters=[one.id],
          duration_filter=3600000)
    p.ask("describe", "describe_transactions", 0, transactional_ids=["tl", "tl-nobody", ""])
    one.end("end", 1)


def case_markers(p):
    """As an administrator ends a transaction that hangs."""
    p.topic("tm")
    one = Producer(p, "tm")
    for version in 0, 1:
        one.add("add", 3, topics("tm", 0))
        one.write("write", "tm")
        one.sequence += 1
        marker = {"producer_id": one.id, "producer_epoch": one.epoch, "transaction_result": 0,
                  "coordinator_epoch": 100, "topics": [
                      {"name": "tm", "partition_indexes": [0, 5]},
                      {"name": "tm-none", "partition_indexes": [0]}]}
        p.ask("end", "write_txn_markers", version, markers=[marker])
        p.ask("old coordinator", "write_txn_markers", version,
              markers=[{**marker, "coordinator_epoch": 99}])
        p.ask("old producer", "write_txn_markers", version,
              markers=[{**marker, "producer_epoch": one.epoch - 1}])
        fetch(p, "then", get("tm"), isolation_level=1)
        one = Producer(p, f"tm-{version}")
