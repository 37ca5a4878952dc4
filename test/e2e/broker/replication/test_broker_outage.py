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
def c(on_service):
    return on_service(3, {
        "default.replication.factor": 3, "min.insync.replicas": 2, "num.partitions": 3,
        "offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0,
        "zookeeper.session.timeout.ms": 4000})


@pytest.fixture
def stream(c, tmp_path):
    with Stream(tmp_path, c.addresses) as s:
        s.flows()
        yield s


def flow_while_away(stream):
    end = time.monotonic() + AWAY_S
    while time.monotonic() < end:
        stream.flows()


def assert_whole(c, stream):
    """A new topic with three replicas shows that all are registered and have a controller."""
    for b in c.nodes:
        wait_for(b, "t", ALL, ALL)
        wait_for(b, "after", ALL, ALL)
    stream.flows()


def test_old_and_new_clients_are_served(c, stream):
    """The service is frozen, so its connections stay open and nothing answers."""
    lines = put(c.nodes[0], "other", "before", 10)
    for b in c.nodes:
        wait_for(b, "other", ALL, ALL)
    os.kill(c.service.pid, signal.SIGSTOP)
    try:
        flow_while_away(stream)
        for b in c.nodes:  # each one has producer ids to give
            lines.append(b.address)
            kcat(b, "-P", "-t", "other", "-X", "enable.idempotence=true", stdin=b.address + "\n")
        read = kcat(c.nodes[1], "-G", "new", "-qe", "-X", "auto.offset.reset=earliest", "other")
        assert sorted(read.splitlines()) == sorted(lines)
    finally:
        os.kill(c.service.pid, signal.SIGCONT)
    assert_whole(c, stream)


def test_the_controller_dies_meanwhile(c, stream):
    controller = next(b for b in c.nodes if f"{b.address} (controller)" in kcat(b, "-L"))
    c.service.kill()
    flow_while_away(stream)
    controller.kill()
    c.service.start()
    stream.flows()
    controller.start()
    assert_whole(c, stream)


def test_sessions_end_and_topics_change_meanwhile(c, stream):
    """The service runs at a port that only the administrator knows."""
    put(c.nodes[0], "doomed", "x", 10)
    known, c.service.port = c.service.port, free_port()
    c.service.restart(kill=True)
    zk = KazooClient(c.service.hosts)
    zk.start()
    flow_while_away(stream)
    poll_until(lambda: not zk.get_children("/brokers/ids"), 30)
    zk.create("/admin/delete_topics/doomed")
    zk.create("/brokers/topics/made", json.dumps({"version": 1, "partitions": {"0": ALL}}).encode())
    zk.stop()
    zk.close()
    stream.flows()
    c.service.port = known
    c.service.restart(kill=True)
    assert_whole(c, stream)
    assert put(c.nodes[0], "made", "x", 10) == everything(c.nodes[1], "made")
    assert '"made" with 1 partitions' in kcat(c.nodes[2], "-L")
    for b in c.nodes:
        poll_until(lambda b=b: not b.folders("doomed-0"), 30, b.log)
