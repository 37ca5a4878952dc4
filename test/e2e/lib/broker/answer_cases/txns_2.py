# SPDX-License-Identifier: Apache-2.0
"""Transactions of version 2 (KIP-890), and Produce with topic ids."""
from answer_cases import txns
from answer_cases.records import TRANSACTIONAL, fetch, get
from answer_cases.txns import topics
from kwire import batch

SETTINGS = {"auto.create.topics.enable": "false",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": "100"}
NO_ID = bytes(16)
UNKNOWN_ID = bytes(range(1, 17))


def data(name, topic_id, records, partition=0):
    return {"name": name, "topic_id": topic_id,
            "partition_data": [{"index": partition, "records": records}]}


class Producer(txns.Producer):
    """It has a topic of its own name."""

    def __init__(self, p, name):
        self.topic_id = p.topic(name, 2)
        super().__init__(p, name)

    def send(self, step, version=12, partition=0, name=None, **more):
        values = {"producer": self.id, "producer_epoch": self.epoch, "sequence": self.sequence}
        records = batch([b"x"], time=1000, attributes=TRANSACTIONAL, **{**values, **more})
        self.p.ask(step, "produce", version, acks=-1, timeout_ms=10000,
                   transactional_id=self.name if name is None else name,
                   topic_data=[data(self.name, self.topic_id, records, partition)])

    def finish(self, step, committed):
        answer = self.p.ask(step, "end_txn", 5, **self.values(committed=committed))
        self.id, self.epoch = answer["producer_id"], answer["producer_epoch"]
        self.wait("CompleteCommit" if committed else "CompleteAbort")

    def show(self, step):
        self.p.ask(step, "describe_transactions", 0, transactional_ids=[self.name])


def case_produce(p):
    topic_id = p.topic("p", 2)
    records = batch([b"a"], time=1000)
    for step, topic_data in {
            "a batch": [data("p", topic_id, records)],
            "unknown topic": [data("none", UNKNOWN_ID, records)],
            "no id": [data("", NO_ID, records)],
            "unknown partition": [data("p", topic_id, records, 2)],
            "one of two": [data("none", UNKNOWN_ID, records), data("p", topic_id, records, 1)],
            "damaged": [data("p", topic_id, batch([b"a"], crc=1))]}.items():
        p.each(step, "produce", 12, acks=-1, timeout_ms=10000, topic_data=topic_data)
    p.quiet("delete_topics", 5, topic_names=["p"], timeout_ms=30000)
    p.until(lambda a: a["topics"][0]["error_code"], "metadata", 10, topics=[{"name": "p"}])
    p.topic("p", 2)
    p.ask("the id of a deleted topic", "produce", 13, acks=-1, timeout_ms=10000,
          topic_data=[data("p", topic_id, records)])


def case_records(p):
    for version in 12, 13:
        one = Producer(p, f"r-{version}")
        one.send("version 11 adds nothing", 11)
        one.send("wrong epoch", version, producer_epoch=1)
        one.send("wrong id", version, producer=one.id + 1000000)
        one.send("unknown name", version, name="nobody")
        one.send("empty name", version, name="")
        one.send("unknown partition", version, partition=2)
        one.send("not the first batch", version, sequence=1)
        one.show("it has added the partition")
        for committed in 1, 0:
            one.send("first", version)
            one.send("first again", version)
            one.send("a gap", version, sequence=2)
            one.send("second", version, sequence=1)
            one.show("open")
            one.finish("end", committed)
            one.send("late", version, producer_epoch=one.epoch - 1, sequence=2)
            one.send("the sequence goes on", version, sequence=2)
        fetch(p, "then", get(one.name), isolation_level=1)


def case_end(p):
    one = Producer(p, "e")
    one.end("nothing to commit", 1, 5)
    one.finish("nothing to abort", 0)
    for committed in 1, 0:
        one.send("write")
        one.end("later epoch", committed, 5, producer_epoch=one.epoch + 1)
        one.end("earlier epoch", committed, 5, producer_epoch=one.epoch - 1)
        one.end("wrong id", committed, 5, producer_id=one.id + 1000000)
        one.finish("end", committed)
        one.show("ended")
        one.end("again", committed, 5, producer_epoch=one.epoch - 1)
        one.end("the other way", 1 - committed, 5, producer_epoch=one.epoch - 1)
        one.end("again in version 4", committed, 4, producer_epoch=one.epoch - 1)
        one.end("the one before", committed, 5, producer_epoch=one.epoch - 2)
        one.end("nothing to commit", 1, 5)
        one.finish("nothing to abort", 0)
    one.end("unknown name", 1, 5, transactional_id="nobody")
    one.end("empty name", 1, 5, transactional_id="")


def case_both_versions(p):
    one = Producer(p, "b")
    one.add("add", 3, topics("b", 0))
    one.send("write", 11)
    one.finish("version 2 ends it", 1)
    one.send("write")
    one.end("version 1 ends it", 0, 4)
    one.wait("CompleteAbort")
    one.end("a fenced producer aborts", 0, 5, producer_epoch=one.epoch - 1)
    fetch(p, "then", get("b"), isolation_level=1)


def case_fencing(p):
    old = Producer(p, "f")
    old.send("write")
    p.ask("a successor", "init_producer_id", 5, transactional_id="f", transaction_timeout_ms=60000)
    old.wait("CompleteAbort")
    old.show("aborted")
    txns.Producer(p, "f")
    old.show("replaced")
    old.send("write", sequence=1)
    old.send("write elsewhere", partition=1)
    old.end("commit", 1, 5)
    old.end("abort", 0, 5)
    p.ask("recover", "init_producer_id", 5, transaction_timeout_ms=60000, **old.values())


def case_timeout(p):
    for version in 11, 12:
        one = Producer(p, f"t-{version}")
        one.epoch = p.quiet("init_producer_id", 5, transactional_id=one.name,
                            transaction_timeout_ms=1)["producer_epoch"]
        if version == 11:
            one.add("add", 3, topics(one.name, 0))
        else:
            p.quiet("add_partitions_to_txn", 4,
                    transactions=[one.values(verify_only=0, topics=topics(one.name, 0))])
        one.wait("CompleteAbort")
        one.send("write", version)
        one.end("commit", 1, version - 7)
        one.end("abort", 0, version - 7)
        p.ask("recover", "init_producer_id", 5, transaction_timeout_ms=60000, **one.values())


def case_offsets(p):
    p.until(lambda a: not a["error_code"], "find_coordinator", 1, key="o")
    p.until(lambda a: not a["error_code"], "offset_fetch", 7, group_id="o", topics=[])
    for version in 5, 6:
        one = Producer(p, f"o-{version}")

        def commit(step, name=one.name, topic_id=one.topic_id, one=one, version=version, **more):
            offsets = [{"name": name, "topic_id": topic_id, "partitions": [
                {"partition_index": i, "committed_offset": one.epoch} for i in (0, 7)]}]
            p.ask(step, "txn_offset_commit", version,
                  **one.values(**{"group_id": one.name, "topics": offsets, **more}))

        commit("unknown topic", "none", UNKNOWN_ID)
        commit("no id", "", NO_ID)
        commit("no topics", topics=[])
        commit("wrong epoch", producer_epoch=9)
        commit("wrong id", producer_id=one.id + 1000000)
        p.ask("nothing is open", "list_transactions", version - 4, state_filters=["Ongoing"],
              producer_id_filters=[one.id])
        commit("a member of an unknown group", member_id="m", generation_id=1)
        for committed in 1, 0:
            commit("commit")
            commit("an unknown member", member_id="m", generation_id=1)
            one.show("open")
            one.finish("end", committed)
            commit("late", producer_epoch=one.epoch - 1)
            p.ask("then", "offset_fetch", 7, group_id=one.name, require_stable=1,
                  topics=[{"name": one.name, "partition_indexes": [0]}])


def case_markers(p):
    one = Producer(p, "m")

    def mark(step, epoch, transaction_version):
        p.ask(step, "write_txn_markers", 2, markers=[{
            "producer_id": one.id, "producer_epoch": epoch, "transaction_result": 0,
            "coordinator_epoch": 100, "transaction_version": transaction_version,
            "topics": [{"name": "m", "partition_indexes": [0, 5]}]}])

    one.send("write")
    mark("the epoch of the open transaction", 0, 2)
    mark("the same in version 1", 0, 1)
    one.send("write", sequence=1)
    mark("the next epoch", 1, 2)
    mark("again", 1, 2)
    mark("an old epoch", 0, 2)
    fetch(p, "then", get("m"), isolation_level=1)


def case_list(p):
    for name in "l-1", "l-22", "l-x", "l-é":
        p.name("PRODUCER", txns.Producer(p, name).id)
    for pattern in (r"l-\d", r"l-\d+", "l-", "l-.", "(?i)L-X", r"l-[[:digit:]]{2}", "l-(?=1).*",
                    "(", r"(l)\1"):
        p.ask(f"pattern {pattern}", "list_transactions", 2, transactional_id_pattern=pattern)
    one = txns.Producer(p, "l-1")
    for pattern in None, "", "l-x":
        p.ask(f"an id, and pattern {pattern}", "list_transactions", 2,
              state_filters=["Empty", "Odd"], producer_id_filters=[one.id],
              transactional_id_pattern=pattern)
    p.ask("an odd state and pattern", "list_transactions", 2, state_filters=["Odd"],
          transactional_id_pattern="(")
