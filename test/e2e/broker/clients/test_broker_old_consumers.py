# SPDX-License-Identifier: Apache-2.0
"""The consumers of Kafka 0.8 and 0.9. They find the brokers in the coordination service, divide the
partitions among themselves there, and fetch records in the oldest format.
The long way adds Java's clients of 0.10."""
import kafka_env
import kafka_java
import pytest
from brokers import kcat
from harness import poll_until
from kafka_env import owners
from kcat_steps import wait_for


@pytest.fixture
def old(make_server, tmp_path):
    """The programs of Kafka 0.9, without any of its brokers."""
    cluster = kafka_env.Cluster(tmp_path, make_server({"tickTime": 500}), brokers=0)
    cluster.eye.start(timeout=60)
    yield cluster
    cluster.stop()


def test_they_share_partitions_and_rebalance(old, make_broker):
    def logs():
        return "\n".join(kafka_env.tail(c.err) for c in old.consumers)

    def wait_shares(*shares):
        poll_until(lambda: tuple(owners(old, "g", "t").values()) == shares, 90, logs, every_s=0.2)

    def committed():
        nodes = (old.get(f"/consumers/g/offsets/t/{p}") for p in range(4))
        return sum(int(node[0]) for node in nodes if node)

    def deliver(tag):
        """Sends 50 records to each partition, and returns how many each consumer has got."""
        for partition, codec in enumerate(("none", "gzip", "snappy", "lz4")):
            lines = [f"{tag} {partition} {n}" for n in range(50)]
            kcat(brokers[2], "-P", "-t", "t", "-p", partition, "-z", codec,
                 "-X", "enable.idempotence=true", stdin="\n".join(lines) + "\n")
            sent.extend(lines)
        poll_until(lambda: sorted(x for c in old.consumers for x in c.lines()) == sorted(sent)
                   and committed() == len(sent), 90, logs, every_s=0.2)
        return [sum(line.startswith(tag) for line in c.lines()) for c in old.consumers]

    sent = []
    brokers = [make_broker(zookeeper=old.connect, broker_id=i, zookeeper_session_timeout_ms=3000)
               for i in (1, 2, 3)]
    old.create_topic("t", partitions=4, replication=3)
    of_0_9 = old.consumer("g", "t", "--from-beginning")
    wait_shares(4)
    assert deliver("alone") == [200]

    old.class_path = kafka_java.class_path("0.8.2.2") + ":" + old.class_path
    old.consumer("g", "t")
    wait_shares(2, 2)
    assert deliver("shared") == [100, 100]

    brokers[0].kill()
    wait_for(brokers[2], "t", [2, 3], [2, 3])
    assert deliver("failover") == [100, 100]

    of_0_9.kill()
    wait_shares(4)
    assert deliver("inherited") == [0, 200]


@pytest.mark.long
@pytest.mark.parametrize("release", ["0.10.0.1", "0.10.2.2"])
def test_java_0_10_goes_on_at_the_offsets_of_its_group(make_broker, tmp_path, release):
    def run(tag):
        return kafka_java.java("Old", b.address, tag, 200, folder=str(tmp_path),
                               release=release).splitlines()

    b = make_broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    for tag in "first", "second":
        new = [f"{tag} new {n}" for n in range(100)]
        kcat(b, "-P", "-t", "t", "-z", "gzip", "-X", "enable.idempotence=true",
             stdin="\n".join(new) + "\n")
        assert run(tag) == [release, *new, *(f"{tag} old {n}" for n in range(100))]
        b.restart(kill=True)
