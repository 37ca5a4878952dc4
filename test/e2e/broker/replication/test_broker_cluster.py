# SPDX-License-Identifier: Apache-2.0
"""Several brokers of ours in one cluster, while they die and return."""
import json
import os
import subprocess

import pytest
from administer import BROKER, configure, first_code
from brokers import kcat
from harness import poll_until
from kafka_java import RELEASE, tool
from kcat_steps import everything, partitions, produce, put, wait_for


@pytest.fixture
def c(on_service):
    """Two brokers with two replicas of everything."""
    return on_service(2, {
        "default.replication.factor": 2, "num.partitions": 4, "offsets.topic.num.partitions": 4,
        "group.initial.rebalance.delay.ms": 0, "zookeeper.session.timeout.ms": 3000,
        "leader.imbalance.check.interval.seconds": 2, "log.segment.delete.delay.ms": 100})


def test_a_broker_dies_and_returns(c):
    """What was acknowledged survives the death of either broker, one after the other."""
    first, second = c.nodes
    lines = put(first, "t", "both")
    assert {leader for leader, _ in partitions(first, "t")} == {1, 2}
    first.kill()
    wait_for(second, "t", [2], [2])
    lines += put(second, "t", "alone")
    assert everything(second, "t") == sorted(lines)
    first.start()
    wait_for(second, "t", [1, 2], [1, 2])
    again = [f"again {i}" for i in range(1000)]
    produce(first, "t", "\n".join(again))  # with idempotence, because the leaders move back now
    lines += again
    second.kill()
    wait_for(first, "t", [1], [1])
    assert everything(first, "t") == sorted(lines)
    second.start()
    wait_for(first, "t", [1, 2], [1, 2])
    # The partitions go back to their preferred leaders.
    poll_until(lambda: {leader for leader, _ in partitions(first, "t")} == {1, 2}, 20, first.log)
    for b in c.nodes:
        b.stop()


def send(c, lines, in_between):
    """Whether all lines were acknowledged by all in-sync replicas. kcat gives up if it sees both
    brokers down."""
    argv = ["kcat", "-b", c.addresses, "-P", "-t", "t", "-X", "enable.idempotence=true"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as kafkacat:
        half = len(lines) // 2
        kafkacat.stdin.write(("\n".join(lines[:half]) + "\n").encode())
        kafkacat.stdin.flush()
        in_between()
        try:
            kafkacat.stdin.write(("\n".join(lines[half:]) + "\n").encode())
            kafkacat.stdin.close()
        except BrokenPipeError:
            pass
        return kafkacat.wait(60) == 0


def test_nothing_acknowledged_is_lost(c):
    """Brokers die in turn while producers send."""
    acknowledged = put(c.nodes[0], "t", "begin", 10)
    tried = list(acknowledged)
    for turn in range(4):
        wait_for(c.nodes[0], "t", [1, 2], [1, 2])
        victim = c.nodes[turn % 2]
        lines = [f"{turn} {i}" for i in range(5000)]
        tried += lines
        if send(c, lines, victim.kill):
            acknowledged += lines
        victim.start()
    wait_for(c.nodes[0], "t", [1, 2], [1, 2])
    there = everything(c.nodes[0], "t")
    assert set(acknowledged) <= set(there) <= set(tried)
    assert len(there) == len(set(there))


def test_a_rolling_restart(c):
    """A broker that stops has let the other one lead before."""
    first, second = c.nodes
    lines = put(first, "t", "begin")
    for stopped, other in ((first, second), (second, first)):
        for b in (stopped, other):
            wait_for(b, "t", [1, 2], [1, 2])
        stopped.stop()
        heir = other.id
        states = [c.zk.get(f"/brokers/topics/t/partitions/{i}/state")[0] for i in range(4)]
        assert {json.loads(state)["leader"] for state in states} == {heir}
        wait_for(other, "t", [heir], [heir])
        lines += put(other, "t", f"without {stopped.port}")
        stopped.start()
    wait_for(first, "t", [1, 2], [1, 2])
    assert everything(second, "t") == sorted(lines)


def test_a_group_survives_its_coordinator(c):
    """A group goes on where it was, whichever broker has died."""
    first, second = c.nodes
    lines = put(first, "t", "one")
    read = ["-G", "g", "-q", "-e", "-X", "auto.offset.reset=earliest", "t"]
    assert sorted(kcat(first, *read).split("\n")[:-1]) == sorted(lines)
    wait_for(second, "__consumer_offsets", [1, 2], [1, 2])
    first.kill()
    wait_for(second, "__consumer_offsets", [2], [2])
    wait_for(second, "t", [2], [2])
    lines = put(second, "t", "two")
    assert sorted(kcat(second, *read).split("\n")[:-1]) == sorted(lines)


def delete_topic(broker, name):
    return first_code(broker.ask("delete_topics", 1, topic_names=[name], timeout_ms=20000))


def test_an_assignment_names_its_partitions_in_any_order(c):
    def create(*places):
        placed = [{"partition_index": index, "broker_ids": [broker]} for index, broker in places]
        return first_code(c.nodes[0].ask("create_topics", 0, timeout_ms=20000, topics=[
            {"name": "t", "num_partitions": -1, "replication_factor": -1, "assignments": placed}]))

    assert create((1, 1), (1, 2)) == create((0, 1), (2, 2)) == 39
    assert create((1, 1), (0, 2)) == 0
    poll_until(lambda: partitions(c.nodes[0], "t") == [(2, [2]), (1, [1])], 20, c.nodes[0].log)


def test_too_few_replicas_refuse_a_record_before_it_is_stored(on_service):
    first, second = on_service(2, {"default.replication.factor": 2, "min.insync.replicas": 2}).nodes
    lines = put(first, "t", "both", 1)
    second.stop()
    wait_for(first, "t", [1], [1])
    with pytest.raises(AssertionError, match="Not enough in-sync replicas"):
        kcat(first, "-P", "-t", "t", "-X", "retries=0", stdin="refused\n")
    second.start()
    wait_for(first, "t", [1, 2], [1, 2])
    lines += put(first, "t", "later", 1)
    assert everything(first, "t") == lines


def test_a_topic_is_deleted_everywhere(c):
    """All replicas of a topic go, and the one on a dead broker when it is back."""
    first, second = c.nodes
    for dead in (None, second):
        put(first, "t", "some", 10)
        wait_for(first, "t", [1, 2], [1, 2])
        poll_until(lambda: all(len(n.folders("t-*")) == 4 for n in c.nodes), 20, second.log)
        if dead:
            dead.kill()
            wait_for(first, "t", [1], [1])
            assert delete_topic(first, "t") == 0
            dead.start()
        else:
            assert delete_topic(second, "t") == 0
        poll_until(lambda: not any(n.folders("t-*") for n in c.nodes), 20, second.log)


def test_a_controller_that_may_not_delete_topics(on_service):
    """Old tools ask with a znode. The controller's setting counts, also for the other broker."""
    c = on_service(1, {"default.replication.factor": 2, "delete.topic.enable": "false"})
    first, second = c.controller(), c.add("broker")
    del second.properties["delete.topic.enable"]
    c.start([second]).wait_brokers_known()
    lines = put(first, "t", "some", 10)
    (segment,) = second.folders("t-0/*.log")
    with segment.open() as kept:
        c.zk.create("/admin/delete_topics/t")
        poll_until(lambda: not c.zk.exists("/admin/delete_topics/t"), 20, first.log)
        lines += put(second, "t", "more", 10)
        assert everything(first, "t") == sorted(lines)
        assert os.path.samestat(os.fstat(kept.fileno()), segment.stat())


def test_unclean_elections_are_allowed_at_run_time(c):
    first, second = c.nodes
    lines = put(first, "t", "both")
    first.stop()
    wait_for(second, "t", [2], [2])
    put(second, "t", "lost")
    second.stop()
    first.start()
    wait_for(first, "t", [-1], [2])
    assert configure(first.port, BROKER, "", "unclean.leader.election.enable", "true") == "NONE"
    wait_for(first, "t", [1], [1])
    assert everything(first, "t") == sorted(lines)


def test_partitions_move(c):
    """A reassignment copies the records before the old replicas go."""
    first, second = c.nodes
    lines = put(first, "t", "some")
    wait_for(first, "t", [1, 2], [1, 2])
    for replicas in ([2], [1], [1, 2]):
        wish = [{"topic": "t", "partition": i, "replicas": replicas} for i in range(4)]
        c.zk.create("/admin/reassign_partitions",
                    json.dumps({"version": 1, "partitions": wish}).encode())
        poll_until(lambda: not c.zk.exists("/admin/reassign_partitions"), 30, second.log)
        wait_for(first, "t", [replicas[0]], replicas)
        poll_until(lambda ids=replicas: [n.id for n in c.nodes if n.folders("t-*")] == ids, 20,
                   first.log)
        assert everything(second, "t") == sorted(lines)


def test_kafkas_tools_move_partitions(c, tmp_path):
    """kafka-reassign-partitions and kafka-leader-election."""
    first = c.nodes[0]
    lines = put(first, "t", "some")
    wait_for(first, "t", [1, 2], [1, 2])
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [
        {"topic": "t", "partition": i, "replicas": [2, 1]} for i in range(4)]}))
    def run(name, *args):
        return tool(first, name, *args, release=RELEASE + "-server")
    move = ["reassign.ReassignPartitionsCommand", "--reassignment-json-file", plan]
    run(*move, "--execute")
    poll_until(lambda: run(*move, "--verify").count("is completed") == 4, 60, first.log)
    run("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(first, "t", [2], [1, 2])
    assert everything(first, "t") == sorted(lines)
