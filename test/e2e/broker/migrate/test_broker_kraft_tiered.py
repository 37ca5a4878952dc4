# SPDX-License-Identifier: Apache-2.0
"""A cluster with tiered topics changes between Kafka 4.4 and reeve-broker, and no object is copied.
tiered_kafka.py says which plug-in Kafka has."""
import pytest
from kraft_steps import begin, obstacles
from nodes import KAFKA
from releases import REEVE
from tiered_kafka import AIVEN, SharedCluster, check

pytestmark = pytest.mark.long
ROLES = ["controller", "broker", "broker"]


def switch(c, program, kill=False):
    if kill:
        c.kill()
    else:
        c.stop()
    if program == KAFKA:
        c.run_everywhere("move", "back", "--release", "4.4")
    c.start(program=program).settle()


def write_history(c, log, name):
    """An aborted transaction and a committed one, over several segments and two leader epochs."""
    aborts, commits = log.client.producer(name + "-aborts"), log.client.producer(name + "-commits")
    log.fill(7).fill(6, aborts).fill(6, commits)
    log.lead(next(n for n in c.brokers if n is not log.leader()))
    log.fill(6, aborts).end(aborts, commits=False)
    log.end(commits)
    log.fill(15).wait_offloaded()


def check_everywhere(c, log, start):
    for node in c.brokers:
        log.lead(node)
        check(log, start)


@pytest.mark.parametrize("kill", [False, True], ids=["stopped", "killed"])
def test_there_and_back(tmp_path, kill):
    with SharedCluster(tmp_path, ROLES) as c:
        begin(c)
        whole, cut, idle = c.topic("whole"), c.topic("cut"), c.topic("idle")
        write_history(c, whole, "kafka")
        cut.fill(45).wait_offloaded()
        first = 10 if kill else 15  # a killed Kafka forgets a start inside a segment
        cut.delete_records(first)
        idle.fill(15).configure({"local.retention.ms": 1})
        idle.wait(lambda: all(idle.local(n) == [15] for n in c.brokers), "no record is local")
        cut.wait_remote(10, 20, 30)
        of_kafka = whole.objects()
        assert not any(map(obstacles, c.nodes))

        switch(c, REEVE, kill)
        for log, start in (whole, 0), (cut, first), (idle, 0):
            check_everywhere(c, log, start)
        assert whole.objects() == of_kafka
        write_history(c, whole, "reeve")
        cut.fill(20).delete_records(25)
        cut.wait_remote(20, 30, 40, 50)
        cut.wait_offloaded()
        of_both = whole.objects()

        switch(c, KAFKA)
        for log, start in (whole, 0), (cut, 25), (idle, 0):
            check_everywhere(c, log, start)
        assert whole.objects() == of_both
        whole.fill(20).wait_offloaded()
        cut.delete_records(55)
        cut.wait_remote(50)
        c.check_kafka_follows_list()

        switch(c, REEVE)  # the logs still have the files of the first time
        for log, start in (whole, 0), (cut, 55), (idle, 0):
            check_everywhere(c, log, start)


def test_a_cluster_that_has_begun_here_goes_to_kafka(tmp_path):
    """Kafka also meets the records of a deleted topic, and rebuilds a replica from our objects."""
    with SharedCluster(tmp_path, ROLES) as c:
        c.start(program=REEVE).wait_brokers_known()
        log, gone = c.topic("orders", replicas=[2]), c.topic("gone")
        log.fill(35).wait_uploaded()
        gone.fill(25).wait_offloaded()
        gone.client.ask("delete_topics", 4, topic_names=["gone"], timeout_ms=30000)
        gone.wait_remote()
        log.wait_offloaded()

        switch(c, KAFKA)
        check(log)
        log.move(c.nodes[2])
        assert log.local(c.nodes[2]) == [30]
        check(log.fill(1))
        c.check_kafka_follows_list()


def test_what_cannot_be_read_is_an_obstacle(tmp_path):
    with SharedCluster(tmp_path, ["broker,controller"]) as c:
        (node,) = begin(c).nodes
        c.topic("orders").fill(15).wait_offloaded()
        c.stop()
        assert node.command("--check-config").returncode == 0
        for setting, reason in (
                ("rsm.config.encryption.enabled=true", "encryption"),
                (f"rsm.config.storage.backend.class={AIVEN}storage.gcs.GcsStorage", "GCS"),
                ("rsm.config.segment.format=iceberg", "only the format kafka"),
                ("remote.log.storage.manager.class.name=a.Store", "only the layout"),
                ("remote.log.metadata.manager.class.name=a.List", "__remote_log_metadata"),
                ("remote.log.storage.system.enable=false", "has no store")):
            done = node.command("--check-config", "--set", setting)
            assert done.returncode == 1 and "? yes" not in done.stderr, done.stderr
            assert reason in done.stderr, done.stderr
            done = node.command("--set", setting)
            assert done.returncode and reason in done.stderr, done.stderr
        node.start(KAFKA)
