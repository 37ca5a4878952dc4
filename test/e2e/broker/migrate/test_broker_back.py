# SPDX-License-Identifier: Apache-2.0
"""`reeve-broker move back`: how the commands agree, and what a real Kafka makes of the result."""
import contextlib
import pathlib
import re
import shutil
import subprocess
import time

import administer
import kwire
import pytest
from brokers import BIN, kcat
from cluster import KRAFT, QUICK, Cluster
from coordinators import new_producer_id
from harness import poll_until
from kafka_java import RELEASE_3, RELEASE_4
from kcat_steps import consume
from logins import AUTHORIZER
from nodes import KAFKA, WAIT_S
from releases import REEVE
from smalldisk import SmallDisk

COMBINED = "broker,controller"
CONFIGS = "kafka-configs.sh"


def launch(node, *options):
    """The command takes the place of the node's process, so it ends with the cluster."""
    node.write_file()
    with open(node.stderr, "wb") as log:
        node.process = subprocess.Popen(
            [*node.launcher, BIN, "move", "back", *map(str, options), node.file],
            stdout=log, stderr=log)


def outputs(group, code=0):
    codes = [n.process.wait(WAIT_S) for n in group]
    assert codes == [code] * len(group), "\n".join(n.log() for n in group)
    return [n.log(0) for n in group]


def go_back(group, *options, code=0):
    for node in group:
        launch(node, *options)
    return outputs(group, code)


def metadata_files(node):
    folder = node.properties.get("metadata.log.dir", node.data)
    return {f.name: f.read_bytes() for f in pathlib.Path(folder).glob("__cluster_metadata-0/*")}


@pytest.mark.long
def test_the_commands_end_together(tmp_path):
    """A refusal ends as a commit does, and can be repeated until a read meets the quorum's end."""
    with Cluster(tmp_path, [COMBINED] * 3, {"broker.session.timeout.ms": 30000}, mode=KRAFT) as c:
        c.start(program=REEVE).stop()
        for _ in range(40):
            for node in c.nodes:
                launch(node)
            poll_until(lambda: not all(n.alive() for n in c.nodes), WAIT_S, c.logs)
            first_end = time.monotonic()
            outputs(c.nodes, code=1)
            assert time.monotonic() - first_end < 8, c.logs()


def test_all_controllers_get_one_snapshot_or_none(tmp_path):
    with Cluster(tmp_path, [COMBINED, "controller", "controller", "broker"], QUICK,
                 mode=KRAFT) as c:
        first, _, behind, _ = c.start(program=REEVE).wait_brokers_known().nodes
        assert "stop the node first" in first.command("move", "back").stderr
        behind.stop()
        c.create("only-in-the-newest-state", [[1, 4]])
        c.settle()
        c.stop()
        assert all("--release 4.4" in out for out in go_back(c.nodes, code=1))
        assert not any(map(metadata_files, c.nodes))

        for node in c.nodes:
            launch(node, "--release", "4.4")
        (snapshot_id,) = {re.search(r"with the id (\w+)", out)[1] for out in outputs(c.nodes)}
        files = metadata_files(behind)
        assert [metadata_files(n) for n in c.nodes] == [files] * 3 + [{}]
        assert [b"only-in-the-newest-state" in data for data in files.values()] == [True]
        assert "already" in go_back([first])[0]

        # The node is put back to where it had staged the snapshot, but missed the decision.
        (retired,) = pathlib.Path(behind.data).glob("*-stray")
        quorum = retired.rename(retired.with_name("reeve-quorum"))
        start = behind.command()
        assert "on its way back" in start.stdout + start.stderr
        (quorum / "back-placed").rename(quorum / f"back-{snapshot_id}.plan")
        shutil.move(quorum.with_name("__cluster_metadata-0"), quorum / f"back-{snapshot_id}")
        assert "has not taken part" in go_back([behind], "--finish", "0" * 16, code=1)[0]
        go_back([behind], "--finish", snapshot_id)
        assert metadata_files(behind) == files


def test_a_lost_node_is_left_out_unless_it_has_the_only_replica(tmp_path):
    with Cluster(tmp_path, [COMBINED, "broker"], QUICK, mode=KRAFT) as c:
        kept, lost = c.start(program=REEVE).wait_brokers_known().nodes
        c.create("lonely", [[2]])
        c.settle()
        c.stop()
        options = ("--release", "4.4", "--without", lost.id)
        assert "partition lonely-0" in go_back([kept], *options, code=1)[0]
        kept.start()
        lost.start()
        kept.ask("delete_topics", 4, topic_names=["lonely"], timeout_ms=30000)
        c.stop()
        go_back([kept], *options)


def test_a_stamp_that_an_earlier_release_has_left_stops_no_takeover(tmp_path):
    with Cluster(tmp_path, [COMBINED], QUICK, mode=KRAFT) as c:
        (node,) = c.start(program=REEVE).nodes
        c.create("t", [[1]])
        c.settle()
        c.stop()
        go_back([node], "--release", "4.4")
        stamp = pathlib.Path(node.data, "reeve-stamp-0-9999")
        stamp.touch()
        c.start().settle()
        assert not stamp.exists()


def test_the_controllers_cannot_be_left_out(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"], QUICK, dynamic=True, mode=KRAFT) as c:
        running, broker = c.start(program=REEVE).nodes
        broker.stop()
        (out,) = go_back([broker], "--release", "4.4", "--without", running.id, code=1)
        assert "most voters must take part" in out
        broker.start()


def test_a_full_disk_is_found_while_the_cluster_can_still_start(tmp_path):
    with contextlib.closing(SmallDisk(tmp_path / "disk", 8 * 1024)) as disk, \
            Cluster(tmp_path, ["controller", "broker"], QUICK, mode=KRAFT) as c:
        (broker,) = c.brokers
        broker.properties["log.dirs"], broker.launcher = disk.path, disk.launcher
        c.start(program=REEVE).stop()
        disk.fill(leave=4096)  # enough for the files before the commit
        for out in go_back(c.nodes, "--release", "4.4", code=1):
            assert f"node 2: the way back needs 2 MB of free space in {disk.path}" in out
        c.start().stop()
        disk.free()
        go_back(c.nodes, "--release", "4.4")


# ---- with Kafka

def change(c, name):
    """Changes metadata of each kind."""
    ids = [n.id for n in c.brokers]
    c.create(name, [ids, ids[::-1]], {"retention.ms": -1, "segment.bytes": 2000000})
    c.settle()
    for entity, value in [
            (["--user", f"CN={name}/a b"], "SCRAM-SHA-256=[password=secret]"),
            (["--user", name], "SCRAM-SHA-512=[password=secret]"),
            (["--user", name], "producer_byte_rate=1000000,request_percentage=50.5"),
            (["--user-defaults", "--client", name], "consumer_byte_rate=2000000"),
            (["--ip", f"10.1.2.{len(name)}"], "connection_creation_rate=100"),
            (["--broker-defaults"], f"log.retention.ms={999999000 + len(name)}"),
            (["--broker", ids[0]], f"message.max.bytes={2000000 + len(name)}"),
            *[(["--group", name], "consumer.session.timeout.ms=50000")] * (c.release == RELEASE_4)]:
        c.tool(CONFIGS, "--alter", *entity, "--add-config", value)
    c.tool("kafka-acls.sh", "--add", "--allow-principal", f"User:{name}", "--producer", "--topic",
           name, "--transactional-id", name)
    c.tool("kafka-acls.sh", "--add", "--deny-principal", "User:eve", "--deny-host", "10.0.0.1",
           "--operation", "Read", "--group", name, "--resource-pattern-type", "prefixed")
    kcat(c.live()[0], "-P", "-t", name, "-K:", "-X", f"transactional.id={name}",
         stdin="".join(f"{i}:{name}{i}\n" for i in range(40)))
    kcat(c.live()[0], "-G", name, "-X", "auto.offset.reset=earliest", "-c", 25, name)


def state(c, names):
    """What must not depend on the program, as sets of words and lines."""
    node = c.live()[0]
    describe = (CONFIGS, "--describe", "--entity-type")
    shown = {kind: c.tool(*describe, kind) for kind in ("users", "ips")}
    shown["both"] = c.tool(*describe, "users", "--entity-type", "clients")
    shown["acls"] = c.tool("kafka-acls.sh", "--list")
    for name in names:
        shown[name] = c.tool(CONFIGS, "--describe", "--topic", name)
        shown[name] += consume(node, name, "-f", "%p:%o:%s\n")
        if c.release == RELEASE_4:
            shown[name] += c.tool(CONFIGS, "--describe", "--group", name)
        offsets = c.tool("kafka-consumer-groups.sh", "--describe", "--group", name)
        shown[name] += " ".join("/".join(line.split()[:5]) for line in offsets.splitlines())
    shown["brokers"] = c.tool(CONFIGS, "--describe", "--broker-defaults")
    shown["broker"] = c.tool(CONFIGS, "--describe", "--broker", c.brokers[0].id)
    topics = node.ask("metadata", 12, topics=None)["topics"]
    features = node.ask("api_versions", 3, client_software_name="a", client_software_version="1")
    return {**{key: set(re.split(r"[\s,]+", re.sub("synonyms={.*}", "", text)))
               for key, text in shown.items()},
            "ids": {t["name"]: t["topic_id"] for t in topics},
            "replicas": {key: p["replica_nodes"] for key, p in node.partitions().items()},
            "features": {f["name"]: f["max_version_level"]
                         for f in features.get("finalized_features", [])
                         if f["name"] not in ("metadata.version", "kraft.version")}}


def epochs(c):
    return {key: p["leader_epoch"] for key, p in c.live()[0].partitions().items()}


def hand_over(c, names, program, *options, kill=False):
    before, former_epochs, producer_id = state(c, names), epochs(c), new_producer_id(c.live()[0])
    for node in c.nodes if kill else ():
        node.process.kill()
    for node in c.nodes if kill else ():
        node.kill()
    c.stop()
    if program == KAFKA:
        go_back(c.nodes, *options)
    c.start(program=program).settle()
    c.wait(lambda: state(c, names) == before, lambda: (before, state(c, names)))
    assert all(epoch >= former_epochs[key] + (program == KAFKA) for key, epoch in epochs(c).items())
    assert new_producer_id(c.live()[0]) > producer_id


@pytest.mark.long
@pytest.mark.parametrize(("release", "roles", "dynamic", "kill"), [
    pytest.param(RELEASE_4, [COMBINED], True, True, id="4.4-one-dynamic-killed"),
    pytest.param(RELEASE_4, [COMBINED] * 3, False, False, id="4.4-three"),
    pytest.param(RELEASE_3, [COMBINED], False, False, id="3.9-one"),
    pytest.param(RELEASE_3, ["controller", "broker", "broker"], True, True,
                 id="3.9-apart-dynamic-killed")])
def test_there_and_back_and_there_again(tmp_path, release, roles, dynamic, kill):
    with Cluster(tmp_path, roles, AUTHORIZER, release, dynamic, mode=KRAFT) as c:
        c.format().start()
        levels = c.tool("kafka-features.sh", "describe")
        change(c, "first")
        hand_over(c, ["first"], REEVE)
        change(c, "second")
        hand_over(c, ["first", "second"], KAFKA, kill=kill)
        assert re.sub(r"Epoch: \d+", "", c.tool("kafka-features.sh", "describe")).split() == \
            re.sub(r"Epoch: \d+", "", levels).split()
        change(c, "and-third")
        c.check_replicas()
        hand_over(c, ["first", "second", "and-third"], REEVE)


@pytest.mark.long
@pytest.mark.parametrize("first", [KAFKA, REEVE], ids=["from-kafka", "to-kafka"])
def test_batches_in_flight_are_not_stored_twice(tmp_path, first):
    with Cluster(tmp_path, [COMBINED], mode=KRAFT) as c:
        (node,) = c.format().start().nodes
        c.create("t", [[1]])
        c.stop()

        def send(sequence):
            records = kwire.batch([b"x"], producer=7, producer_epoch=0, sequence=sequence,
                                  time=int(time.time() * 1000))
            answer = node.ask("produce", 9, transactional_id=None, acks=-1, timeout_ms=30000,
                              topic_data=[{"name": "t", "partition_data": [
                                  {"index": 0, "records": records}]}])
            (p,) = answer["responses"][0]["partition_responses"]
            return p["error_code"], p["base_offset"]

        def send_all(program):
            c.start(program=program).settle()
            c.wait(lambda: send(0)[0] != 6, "the leader")
            assert [send(i) for i in range(5)] == [(0, i) for i in range(5)]
            c.stop()

        send_all(first)
        marks = pathlib.Path(node.data, "replication-offset-checkpoint")
        lagging = marks.read_text().replace("t 0 5", "t 0 0")  # as if a follower had lagged
        marks.write_text(lagging.rstrip() + "\n")  # without its checksum
        if first == REEVE:
            c.run_everywhere("move", "back")
        send_all(KAFKA if first == REEVE else REEVE)


@pytest.mark.long
def test_a_cluster_that_began_here_goes_to_kafka_with_a_reassignment(tmp_path):
    with Cluster(tmp_path, [COMBINED] * 3, AUTHORIZER, dynamic=True, mode=KRAFT) as c:
        for node in c.nodes:
            node.properties.update({"log.dirs": f"{node.data},{node.data}2",
                                    "metadata.log.dir": f"{node.data}-metadata"})
        c.start(program=REEVE)
        change(c, "first")
        c.create("moving", [[1]], {"follower.replication.throttled.replicas": "*"})
        c.settle()
        records = ("x" * 99999 + "\n") * 50
        kcat(c.nodes[0], "-P", "-t", "moving", stdin=records)
        throttle = (CONFIGS, "--alter", "--broker", 3)
        c.tool(*throttle, "--add-config", "follower.replication.throttled.rate=1")
        before = state(c, ["first"])
        administer.reassign(c.nodes[0].port, "moving", [3])
        poll_until(lambda: 3 in c.nodes[0].partitions()["moving", 0]["replica_nodes"], 30, c.logs)
        c.stop()
        go_back(c.nodes, "--release", "4.4")
        c.start(program=KAFKA)
        assert "adding: 3. removing: 1." in c.tool("kafka-reassign-partitions.sh", "--list")
        c.tool(*throttle, "--delete-config", "follower.replication.throttled.rate")
        c.settle()
        before["replicas"]["moving", 0] = [3]
        before["brokers"] |= {"min.insync.replicas=2"}
        c.wait(lambda: state(c, ["first"]) == before, lambda: (before, state(c, ["first"])))
        assert consume(c.nodes[0], "moving") == records
        status = c.tool("kafka-metadata-quorum.sh", "describe", "--status")
        assert all(n.controller_address in status.split("CurrentVoters")[1] for n in c.nodes)
