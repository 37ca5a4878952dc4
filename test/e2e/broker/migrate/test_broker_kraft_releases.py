# SPDX-License-Identifier: Apache-2.0
"""What depends on the release of Kafka: the versions of requests between brokers, the records of
groups, the keys of previews, and its own faults. `make e2e-long ONLY=kraft_releases` runs this."""
import base64
import signal

import pytest
import share_log
from answer_cases.records import TRANSACTIONAL
from cluster import KRAFT, Cluster
from coordinators import GROUP, TRANSACTION, coordinator, delete_group, key_at, succeed
from harness import freeze
from kafka_java import CLUSTER_ID, RELEASES_BETWEEN
from kraft_steps import NOW, begin, go_back, remove_obstacles, replace, take_over
from kwire import Conn, batch
from nodes import KAFKA, WAIT_S
from releases import REEVE
from traffic import Traffic

pytestmark = pytest.mark.long
SHARE_STATE = 2  # a type of coordinator
NOT_COORDINATOR, INVALID_TXN_STATE = 16, 48
TOPICS = ["plain", "ledger"]  # of Traffic


def join_and_leave(c, node, kind, group, **subscription):
    member = {"group_id": group, "member_id": "m", "member_epoch": 0, **subscription}

    def is_assigned():
        answer = succeed(c, lambda: node.ask(f"{kind}_group_heartbeat", 1, **member))
        member["member_epoch"] = answer["member_epoch"]
        topics = (answer["assignment"] or {}).get("topic_partitions", [])
        return sum(len(t["partitions"]) for t in topics) == 3 * len(TOPICS)

    c.wait(is_assigned, f"{group} has its partitions")
    member["member_epoch"] = -1
    assert not node.ask(f"{kind}_group_heartbeat", 1, **member)["error_code"]


def move_share_offsets(c, node, group):
    """The state of the six partitions is nearly always at both brokers."""
    def starts():
        (found,) = node.ask("describe_share_group_offsets", 0,
                            groups=[{"group_id": group, "topics": None}])["groups"]
        return [p["start_offset"] for t in found["topics"] for p in t["partitions"]]

    succeed(c, lambda: node.ask("alter_share_group_offsets", 0, group_id=group, topics=[
        {"topic_name": name, "partitions": [{"partition_index": i, "start_offset": 2}
                                            for i in range(3)]} for name in TOPICS]))
    is_ignored = c.release.startswith("4.1.") and node.program == KAFKA  # also without us
    c.wait(lambda: starts() == [-1 if is_ignored else 2] * 6, starts)


def make_groups(t, prefix):
    """Each broker makes two groups of each new type, and deletes one. Returns the others."""
    c, kept = t.cluster, {}
    for node in c.nodes:
        for kind in t.readers[1:]:
            names = [key_at(c, node, GROUP, f"{prefix}-{kind}-{x}") for x in ("kept", "deleted")]
            for name in names:
                if kind == "share":
                    join_and_leave(c, node, kind, name, subscribed_topic_names=TOPICS)
                    move_share_offsets(c, node, name)
                else:
                    join_and_leave(c, node, kind, name, subscribed_topic_regex="|".join(TOPICS),
                                   rebalance_timeout_ms=60000, topic_partitions=[])
            delete_group(c, node, names[1])
            kept[names[0]] = kind
    return kept


def check_groups(t, expected):
    def listed():
        return {g["group_id"]: g["group_type"].lower() for node in t.cluster.nodes
                for g in node.ask("list_groups", 5)["groups"]}

    t.cluster.wait(lambda: listed() == {**expected, **{r: r for r in t.readers}}, listed)


@pytest.mark.parametrize("release", RELEASES_BETWEEN)
def test_beside_it_and_after_it(tmp_path, release):
    """The journeys have the first and the last release."""
    quick = {f"group.{kind}.{key}": 200 for kind in ("consumer", "share")
             for key in ("heartbeat.interval.ms", "min.heartbeat.interval.ms")}
    with (Cluster(tmp_path, ["broker,controller", "broker"], quick, release, mode=KRAFT) as c,
          Traffic(begin(c)) as t):
        t.goes_on("the start")
        replace(t, c.nodes[1], REEVE)
        groups = make_groups(t, "mixed")
        replace(t, c.nodes[1], KAFKA, kill=True)
        check_groups(t, groups)
        take_over(t, kill=True)
        check_groups(t, groups)
        for name in groups:
            delete_group(c, coordinator(c, name), name)
        groups = make_groups(t, "ours")
        go_back(t)
        check_groups(t, groups)
        take_over(t)
        t.finish()


@pytest.mark.parametrize("release", RELEASES_BETWEEN[:2])
def test_share_groups_without_their_feature(tmp_path, release):
    keys = {"group.share.enable": "true", "unstable.api.versions.enable": "true"}
    with Cluster(tmp_path, ["broker,controller"], keys, release, mode=KRAFT) as c:
        (node,) = c.format().start().nodes
        assert node.command("--check-config").returncode == 0
        node.ask("find_coordinator", 6, key_type=SHARE_STATE,  # creates the topic of the states
                 coordinator_keys=[f"g:{CLUSTER_ID}:0"])
        remove_obstacles(c, node, 1)


def test_a_late_write_lowers_the_start_of_a_share_partition_only_at_kafka(tmp_path):
    """This is the fault that traffic.py tolerates. A leader that runs Kafka sends such a write when
    a lock expires in a share-partition that it has dropped (apache/kafka#23074)."""
    with Cluster(tmp_path, ["controller", "broker"], None, RELEASES_BETWEEN[-1], mode=KRAFT) as c:
        _, node = begin(c).nodes
        c.create("t", [[node.id]])
        topic = node.ask("metadata", 12, topics=[{"name": "t"}])["topics"][0]["topic_id"]
        key = f"g:{base64.urlsafe_b64encode(topic).decode().rstrip('=')}:0"
        node.ask("find_coordinator", 6, key_type=SHARE_STATE, coordinator_keys=[key])

        def state(verb, **values):
            return succeed(c, lambda: node.ask(
                f"{verb}_share_group_state", 0, group_id=node.program, topics=[
                    {"topic_id": topic, "partitions": [values]}])["results"][0]["partitions"][0])

        for program, start, again in (KAFKA, 3, {"t-0@3", "t-0@4"}), (REEVE, 5, set()):
            if program != node.program:
                node.replace(program)
            state("initialize", state_epoch=1, start_offset=0)
            for offset in 5, 3:
                state("write", state_epoch=1, start_offset=offset)
            assert state("read")["start_offset"] == start
            assert share_log.rewound(c, program) == again


def test_a_deposed_coordinator_refuses_a_commit_only_if_it_is_kafka(tmp_path):
    """This is the error that traffic.py tolerates. In the first round all nodes run Kafka."""
    with Cluster(tmp_path, ["controller", "broker", "broker"], mode=KRAFT) as c:
        controller, deposed, successor = begin(c).nodes
        c.create("t", [[successor.id]])
        for program, error in (KAFKA, INVALID_TXN_STATE), (REEVE, NOT_COORDINATOR):
            if program != deposed.program:
                deposed.replace(program)
            name = key_at(c, deposed, TRANSACTION, program)
            made = succeed(c, lambda name=name: deposed.ask(
                "init_producer_id", 4, transactional_id=name, transaction_timeout_ms=600000))
            commit = {"transactional_id": name, "committed": True,
                      **{k: made[k] for k in ("producer_id", "producer_epoch")}}
            freeze(deposed.process.pid)
            begin_transaction(c, successor, commit)
            freeze(controller.process.pid)
            deposed.process.send_signal(signal.SIGCONT)
            with Conn(deposed.port, timeout_s=WAIT_S) as conn:
                conn.send(conn.frame("end_txn", 5, commit))
                if program == REEVE:  # it responds when it knows more
                    known = deposed.ask("describe_transactions", 0, transactional_ids=[name])
                    assert known["transaction_states"][0]["transaction_state"] == "Empty"
                    controller.process.send_signal(signal.SIGCONT)
                assert conn.answer("end_txn", 5)["error_code"] == error
            controller.process.send_signal(signal.SIGCONT)
            succeed(c, lambda commit=commit: successor.ask("end_txn", 5, **commit))


def begin_transaction(c, leader, ids):
    """With version 2 the leader tells the coordinator, and the producer does not learn which."""
    name = ids["transactional_id"]
    c.wait(lambda: coordinator(c, name, TRANSACTION) is leader, "the coordinator moves")
    records = batch([b"x"], time=NOW, attributes=TRANSACTIONAL, producer=ids["producer_id"],
                    producer_epoch=ids["producer_epoch"], sequence=0)
    data = [{"name": "t", "partition_data": [{"index": 0, "records": records}]}]
    succeed(c, lambda: leader.ask("produce", 12, transactional_id=name, acks=-1, timeout_ms=20000,
                                  topic_data=data)["responses"][0]["partition_responses"][0])
