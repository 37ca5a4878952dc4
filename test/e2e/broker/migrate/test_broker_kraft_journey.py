# SPDX-License-Identifier: Apache-2.0
"""From Kafka in KRaft mode to reeve-broker and back, while the clients of traffic.py run.

`pytest -s` shows how long each client has paused at each step.
"""
import pytest
from cluster import KRAFT, Cluster
from kafka_java import RELEASE_3, RELEASE_4
from kraft_steps import begin, go_back, replace, take_over
from nodes import KAFKA
from releases import REEVE
from traffic import Traffic

# Replicas are compared from their first byte, but a follower that is down while a coordinator
# prunes __share_group_state begins again at the new log start.
NO_PRUNING = {"share.coordinator.state.topic.prune.interval.ms": 2**31 - 1}


def kill_the_leading_controller(t):
    c = t.cluster
    if c.controllers[0].program == REEVE:
        leader = c.leader()
    else:
        status = c.tool("kafka-metadata-quorum.sh", "describe", "--status").split()
        leader = c.nodes[int(status[status.index("LeaderId:") + 1]) - 1]
    leader.kill()
    t.goes_on(f"kill of controller {leader.id}")
    leader.start()


def test_short(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "broker"],
                 mode=KRAFT) as c, Traffic(begin(c)) as t:
        t.goes_on("the start")
        replace(t, c.nodes[1], REEVE)
        take_over(t)
        go_back(t)
        t.finish()


@pytest.mark.long
@pytest.mark.parametrize(("release", "is_secured"), [(RELEASE_4, True), (RELEASE_3, False)])
def test_one_by_one(tmp_path, release, is_secured):
    roles = ["controller"] * 3 + ["broker"] * 3
    with (Cluster(tmp_path, roles, NO_PRUNING, release, dynamic=is_secured, mode=KRAFT) as c,
          Traffic(begin(c.secure() if is_secured else c)) as t):
        t.goes_on("the start")
        first, second, third = c.brokers
        replace(t, first, REEVE)
        kill_the_leading_controller(t)
        replace(t, second, REEVE, kill=True)
        replace(t, first, REEVE, kill=True)
        replace(t, third, REEVE)
        kill_the_leading_controller(t)
        replace(t, first, KAFKA)
        replace(t, second, KAFKA, kill=True)
        replace(t, third, KAFKA)
        for node in c.brokers:
            replace(t, node, REEVE)
        take_over(t)
        kill_the_leading_controller(t)
        replace(t, third, REEVE, kill=True)
        go_back(t)
        replace(t, first, REEVE)
        t.finish()


@pytest.mark.long
@pytest.mark.parametrize(("release", "kill"), [(RELEASE_4, False), (RELEASE_3, True)])
def test_combined_nodes(tmp_path, release, kill):
    with Cluster(tmp_path, release=release, dynamic=kill, mode=KRAFT) as c, Traffic(begin(c)) as t:
        t.goes_on("the start")
        take_over(t, kill)
        replace(t, c.leader(), REEVE, kill=True)
        go_back(t)
        take_over(t, not kill)
        t.finish()
