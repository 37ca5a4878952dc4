# SPDX-License-Identifier: Apache-2.0
"""Several brokers of ours in one cluster, while they die and return."""
import json
import os
import pathlib
import socket
import struct
import subprocess

import kwire
import pytest
from brokers import kcat
from harness import poll_until
from kafka_java import RELEASE, tool
from kazoo.client import KazooClient
from kcat_steps import everything, partitions, put, wait_for


@pytest.fixture
def pair(make_server, make_broker):
    """Two brokers with two replicas of everything."""
    zk = make_server({"tickTime": 500})
    return [make_broker(zookeeper=zk.hosts, broker_id=i, default_replication_factor=2,
                        num_partitions=4, offsets_topic_num_partitions=4,
                        group_initial_rebalance_delay_ms=0, zookeeper_session_timeout_ms=3000,
                        leader_imbalance_check_interval_seconds=2)
            for i in (1, 2)]


def test_a_broker_dies_and_returns(pair):
    """What was acknowledged survives the death of either broker, one after the other."""
    first, second = pair
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    lines = put(first, "t", "both")
    assert {leader for leader, _ in partitions(first, "t")} == {1, 2}
    first.kill()
    wait_for(second, "t", [2], [2])
    lines += put(second, "t", "alone")
    assert everything(second, "t") == sorted(lines)
    first.start()
    wait_for(second, "t", [1, 2], [1, 2])
    lines += put(first, "t", "again")
    second.kill()
    wait_for(first, "t", [1], [1])
    assert everything(first, "t") == sorted(lines)
    second.start()
    wait_for(first, "t", [1, 2], [1, 2])
    # The partitions go back to their preferred leaders.
    poll_until(lambda: {leader for leader, _ in partitions(first, "t")} == {1, 2}, 20, first.log)
    for b in pair:
        b.stop()


def send(pair, lines, in_between):
    """Whether all lines were acknowledged by all in-sync replicas. kcat gives up if it sees both
    brokers down."""
    argv = ["kcat", "-b", ",".join(b.address for b in pair), "-P", "-t", "t",
            "-X", "enable.idempotence=true"]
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


def test_nothing_acknowledged_is_lost(pair):
    """Brokers die in turn while producers send."""
    poll_until(lambda: "2 brokers" in kcat(pair[0], "-L"), 20, pair[0].log)
    acknowledged = put(pair[0], "t", "begin", 10)
    tried = list(acknowledged)
    for turn in range(4):
        wait_for(pair[0], "t", [1, 2], [1, 2])
        victim = pair[turn % 2]
        lines = [f"{turn} {i}" for i in range(5000)]
        tried += lines
        if send(pair, lines, victim.kill):
            acknowledged += lines
        victim.start()
    wait_for(pair[0], "t", [1, 2], [1, 2])
    there = everything(pair[0], "t")
    assert set(acknowledged) <= set(there) <= set(tried)
    assert len(there) == len(set(there))


def test_a_rolling_restart(pair):
    """A broker that stops has let the other one lead before."""
    first, second = pair
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    lines = put(first, "t", "begin")
    zk = KazooClient(first.zookeeper)
    zk.start()
    for stopped, other in ((first, second), (second, first)):
        for b in (stopped, other):
            wait_for(b, "t", [1, 2], [1, 2])
        stopped.stop()
        heir = other.settings["broker_id"]
        states = [zk.get(f"/brokers/topics/t/partitions/{i}/state")[0] for i in range(4)]
        assert {json.loads(state)["leader"] for state in states} == {heir}
        wait_for(other, "t", [heir], [heir])
        lines += put(other, "t", f"without {stopped.port}")
        stopped.start()
    zk.stop()
    zk.close()
    wait_for(first, "t", [1, 2], [1, 2])
    assert everything(second, "t") == sorted(lines)


def test_a_group_survives_its_coordinator(pair):
    """A group goes on where it was, whichever broker has died."""
    first, second = pair
    poll_until(lambda: all("2 brokers" in kcat(b, "-L") for b in pair), 20, second.log)
    lines = put(first, "t", "one")
    read = ["-G", "g", "-q", "-e", "-X", "auto.offset.reset=earliest", "t"]
    assert sorted(kcat(first, *read).split("\n")[:-1]) == sorted(lines)
    wait_for(second, "__consumer_offsets", [1, 2], [1, 2])
    first.kill()
    wait_for(second, "__consumer_offsets", [2], [2])
    wait_for(second, "t", [2], [2])
    lines = put(second, "t", "two")
    assert sorted(kcat(second, *read).split("\n")[:-1]) == sorted(lines)


def ask_about_topic(broker, api, version, name, rest=b""):
    """Sends a request with one topic and a timeout, and returns the error code."""
    text = struct.pack(">h", len(name)) + name.encode()
    body = struct.pack(">hhihi", api, version, 1, -1, 1) + text + rest + struct.pack(">i", 20000)
    with socket.create_connection(("127.0.0.1", broker.port), timeout=30) as s:
        s.sendall(struct.pack(">i", len(body)) + body)
        answer = s.makefile("rb")
        size, = struct.unpack(">i", answer.read(4))
        return struct.unpack(">h", answer.read(size)[-2:])[0]


def delete_topic(broker, name):
    return ask_about_topic(broker, 20, 1, name)


def test_an_assignment_names_its_partitions_in_any_order(pair):
    def create(*places):
        items = b"".join(struct.pack(">iii", index, 1, broker) for index, broker in places)
        rest = struct.pack(">ihi", -1, -1, len(places)) + items + struct.pack(">i", 0)
        return ask_about_topic(pair[0], 19, 0, "t", rest)

    poll_until(lambda: "2 brokers" in kcat(pair[0], "-L"), 20, pair[0].log)
    assert create((1, 1), (1, 2)) == create((0, 1), (2, 2)) == 39
    assert create((1, 1), (0, 2)) == 0
    poll_until(lambda: partitions(pair[0], "t") == [(2, [2]), (1, [1])], 20, pair[0].log)


def test_too_few_replicas_refuse_a_record_before_it_is_stored(make_server, make_broker):
    zk = make_server({"tickTime": 500})
    first, second = [make_broker(zookeeper=zk.hosts, broker_id=i, default_replication_factor=2,
                                 min_insync_replicas=2) for i in (1, 2)]
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    lines = put(first, "t", "both", 1)
    second.stop()
    wait_for(first, "t", [1], [1])
    with pytest.raises(AssertionError, match="Not enough in-sync replicas"):
        kcat(first, "-P", "-t", "t", "-X", "retries=0", stdin="refused\n")
    second.start()
    wait_for(first, "t", [1, 2], [1, 2])
    lines += put(first, "t", "later", 1)
    assert everything(first, "t") == lines


def folders(broker):
    """The logs of topic t."""
    logs = os.path.join(broker.directory, "data/logs")
    return [f for f in os.listdir(logs) if f.startswith("t-")]


def test_a_topic_is_deleted_everywhere(pair):
    """All replicas of a topic go, and the one on a dead broker when it is back."""
    first, second = pair
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    for dead in (None, second):
        put(first, "t", "some", 10)
        wait_for(first, "t", [1, 2], [1, 2])
        poll_until(lambda: len(folders(first)) == len(folders(second)) == 4, 20, second.log)
        if dead:
            dead.kill()
            wait_for(first, "t", [1], [1])
            assert delete_topic(first, "t") == 0
            dead.start()
        else:
            assert delete_topic(second, "t") == 0
        poll_until(lambda: not folders(first) + folders(second), 20, second.log)


def test_a_controller_that_may_not_delete_topics(make_server, make_broker):
    """Old tools ask with a znode. The controller's setting counts, also for the other broker."""
    server = make_server({"tickTime": 500})
    first = make_broker(zookeeper=server.hosts, broker_id=1, default_replication_factor=2,
                        delete_topic_enable="false")
    first.wait_logged("controller of the cluster")
    second = make_broker(zookeeper=server.hosts, broker_id=2)
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    lines = put(first, "t", "some", 10)
    (segment,) = pathlib.Path(second.directory).glob("data/logs/t-0/*.log")
    zk = KazooClient(server.hosts)
    zk.start()
    with segment.open() as kept:
        zk.create("/admin/delete_topics/t")
        poll_until(lambda: not zk.exists("/admin/delete_topics/t"), 20, first.log)
        lines += put(second, "t", "more", 10)
        assert everything(first, "t") == sorted(lines)
        assert os.path.samestat(os.fstat(kept.fileno()), segment.stat())
    zk.stop()
    zk.close()


def test_unclean_elections_are_allowed_at_run_time(pair):
    first, second = pair
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    lines = put(first, "t", "both")
    first.stop()
    wait_for(second, "t", [2], [2])
    put(second, "t", "lost")
    second.stop()
    first.start()
    wait_for(first, "t", [-1], [2])
    with kwire.Conn(first.port) as conn:
        answer = conn.ask("incremental_alter_configs", 0, {"resources": [{
            "resource_type": 4, "resource_name": "",
            "configs": [{"name": "unclean.leader.election.enable", "value": "true"}]}]})
    assert answer["responses"][0]["error_code"] == 0
    wait_for(first, "t", [1], [1])
    assert everything(first, "t") == sorted(lines)


def test_partitions_move(pair):
    """A reassignment copies the records before the old replicas go."""
    first, second = pair
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
    lines = put(first, "t", "some")
    wait_for(first, "t", [1, 2], [1, 2])
    zk = KazooClient(first.zookeeper)
    zk.start()
    for replicas in ([2], [1], [1, 2]):
        wish = [{"topic": "t", "partition": i, "replicas": replicas} for i in range(4)]
        zk.create("/admin/reassign_partitions",
                  json.dumps({"version": 1, "partitions": wish}).encode())
        poll_until(lambda: not zk.exists("/admin/reassign_partitions"), 30, second.log)
        wait_for(first, "t", [replicas[0]], replicas)
        there = [i for i, b in ((1, first), (2, second)) if i in replicas]
        poll_until(lambda n=there: [i for i, b in ((1, first), (2, second)) if folders(b)] == n,
                   20, first.log)
        assert everything(second, "t") == sorted(lines)
    zk.stop()
    zk.close()


def test_kafkas_tools_move_partitions(pair, tmp_path):
    """kafka-reassign-partitions and kafka-leader-election."""
    first = pair[0]
    poll_until(lambda: "2 brokers" in kcat(first, "-L"), 20, first.log)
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
