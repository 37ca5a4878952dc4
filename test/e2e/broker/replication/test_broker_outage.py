# SPDX-License-Identifier: Apache-2.0
"""Three brokers while the coordination service is away for longer than their sessions last.
`make e2e-long ONLY=broker_outage TIME=180` keeps it away for minutes."""
import json
import os
import signal
import time

import harness
import pytest
from brokers import kcat
from harness import free_port, poll_until
from kazoo.client import KazooClient
from kcat_steps import everything, put, wait_for
from stream import Stream

AWAY_S = harness.LONG_S or 6
ALL = [1, 2, 3]
pytestmark = pytest.mark.timeout(AWAY_S + 300)


@pytest.fixture
def zookeeper(make_server):
    return make_server({"tickTime": 500})


@pytest.fixture
def brokers(zookeeper, make_broker):
    made = [make_broker(zookeeper=zookeeper.hosts, broker_id=i, default_replication_factor=3,
                        min_insync_replicas=2, num_partitions=3, offsets_topic_num_partitions=3,
                        group_initial_rebalance_delay_ms=0, zookeeper_session_timeout_ms=4000)
            for i in ALL]
    for b in made:
        poll_until(lambda b=b: "3 brokers" in kcat(b, "-L"), 20, b.log)
    return made


@pytest.fixture
def stream(brokers, tmp_path):
    with Stream(tmp_path, ",".join(b.address for b in brokers)) as s:
        s.flows()
        yield s


def flow_while_away(stream):
    end = time.monotonic() + AWAY_S
    while time.monotonic() < end:
        stream.flows()


def assert_whole(brokers, stream):
    """A new topic with three replicas shows that all are registered and have a controller."""
    for b in brokers:
        wait_for(b, "t", ALL, ALL)
        wait_for(b, "after", ALL, ALL)
    stream.flows()


def test_old_and_new_clients_are_served(zookeeper, brokers, stream):
    """The service is frozen, so its connections stay open and nothing answers."""
    lines = put(brokers[0], "other", "before", 10)
    for b in brokers:
        wait_for(b, "other", ALL, ALL)
    os.kill(zookeeper.pid, signal.SIGSTOP)
    try:
        flow_while_away(stream)
        for b in brokers:  # each one has producer ids to give
            lines.append(b.address)
            kcat(b, "-P", "-t", "other", "-X", "enable.idempotence=true", stdin=b.address + "\n")
        read = kcat(brokers[1], "-G", "new", "-qe", "-X", "auto.offset.reset=earliest", "other")
        assert sorted(read.splitlines()) == sorted(lines)
    finally:
        os.kill(zookeeper.pid, signal.SIGCONT)
    assert_whole(brokers, stream)


def test_the_controller_dies_meanwhile(zookeeper, brokers, stream):
    controller = next(b for b in brokers if f"{b.address} (controller)" in kcat(b, "-L"))
    zookeeper.kill()
    flow_while_away(stream)
    controller.kill()
    zookeeper.start()
    stream.flows()
    controller.start()
    assert_whole(brokers, stream)


def test_sessions_end_and_topics_change_meanwhile(zookeeper, brokers, stream):
    """The service runs at a port that only the administrator knows."""
    put(brokers[0], "doomed", "x", 10)
    known, zookeeper.port = zookeeper.port, free_port()
    zookeeper.restart(kill=True)
    zk = KazooClient(zookeeper.hosts)
    zk.start()
    flow_while_away(stream)
    poll_until(lambda: not zk.get_children("/brokers/ids"), 30)
    zk.create("/admin/delete_topics/doomed")
    zk.create("/brokers/topics/made", json.dumps({"version": 1, "partitions": {"0": ALL}}).encode())
    zk.stop()
    zk.close()
    stream.flows()
    zookeeper.port = known
    zookeeper.restart(kill=True)
    assert_whole(brokers, stream)
    assert put(brokers[0], "made", "x", 10) == everything(brokers[1], "made")
    assert '"made" with 1 partitions' in kcat(brokers[2], "-L")
    for b in brokers:
        poll_until(lambda b=b: not os.path.exists(b.directory + "/data/logs/doomed-0"), 30, b.log)
