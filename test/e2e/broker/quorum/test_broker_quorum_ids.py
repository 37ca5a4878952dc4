# SPDX-License-Identifier: Apache-2.0
"""Nodes with unusual ids, with the id of another node, or with another cluster's addresses."""
import os

import kwire
import pytest
from cluster import Cluster
from harness import poll_until

EMPTY, MEMBER = 2, 6  # enum kstanding
REPLICATION = 2  # enum kchannel
BROKER_NOT_AVAILABLE = 8
FURTHER = {"node_id": 4, "standing": MEMBER, "voters": [1, 2, 3]}  # no first voter
EARLIER = "A" * 22  # a founding id


def wait_for_line(node, text):
    poll_until(lambda: text in node.log(0), 30, node.log)


def has_founding_id(node):
    with open(os.path.join(node.data, "reeve-quorum", "nodes"), encoding="utf-8") as file:
        return "founding.id=\n" not in file.read()


def test_ids_with_the_same_last_byte_form_a_cluster_without_a_warning(tmp_path):
    with Cluster(tmp_path, []) as c:
        c.name_voters([c.add(node_id=i) for i in (0, 256, 2147483392)])
        c.start()
        poll_until(lambda: len(c.nodes[0].metadata()["brokers"]) == 3, 30, c.logs)
        assert c.leader().quorum()[2] == [0, 256, 2147483392]
        assert "session ids" not in c.logs()


def test_a_second_node_with_the_id_of_a_controller_stays_out(tmp_path):
    with Cluster(tmp_path / "a", ["controller"] * 3) as c, Cluster(tmp_path / "b", []) as others:
        c.name_bootstrap_servers(c.nodes)
        c.start()
        twin, broker = others.add("controller", 2), others.add("broker", 1)
        twin.properties["controller.quorum.bootstrap.servers"] = \
            c.common["controller.quorum.bootstrap.servers"]
        broker.properties["controller.quorum.bootstrap.servers"] = c.nodes[0].controller_address
        for node in [n.launch() for n in others.nodes]:
            wait_for_line(node, f"has node.id {node.id}, too")
        assert not os.path.exists(os.path.join(twin.data, "reeve-quorum", "ensemble.cfg"))
        c.stop()


def hello(node, channel=0, **status):
    with kwire.Conn(node.controller_port) as conn:
        return conn.ask("hello", 0, {"channel": channel, "status": status, "question": {}})


def replicate(node, **status):
    return hello(node, REPLICATION, **FURTHER, **status)["error_code"]


@pytest.fixture
def founder(tmp_path):
    """The leader of a new quorum, which writes no ids until it has heard from node 3."""
    with Cluster(tmp_path, ["controller"] * 3) as c:
        founders = c.nodes[:2]
        for node in founders:
            wait_for_line(node.launch(), "waiting for the controller at")
            for other in {1, 2, 3} - {node.id}:
                assert hello(node, node_id=other, standing=EMPTY)["error_code"] == 0
            wait_for_line(node, "founding a new cluster")
            node.kill()
        for node in founders:
            node.launch()
        for node in founders:
            wait_for_line(node, "leads the controllers")
        (leader,) = [n for n in founders if f"node {n.id} leads the controllers" in n.log(0)]
        assert replicate(leader) == 0
        yield leader


@pytest.mark.parametrize("earlier_leader", [-1, 1])
def test_a_founder_takes_no_follower_from_an_earlier_cluster(founder, earlier_leader):
    error = replicate(founder, founding_id=EARLIER, leader_id=earlier_leader)
    assert error == BROKER_NOT_AVAILABLE


def test_a_founder_does_not_pass_for_an_earlier_cluster(founder):
    def serves():
        return hello(founder, node_id=3, standing=EMPTY)["status"]["leader_id"] >= 0

    assert hello(founder, **FURTHER, founding_id=EARLIER, leader_id=1)["error_code"] == 0
    poll_until(lambda: serves() or "an earlier cluster" in founder.log(0), 30, founder.log)
    assert not serves()


def test_two_clusters_that_are_pointed_at_each_other_stay_apart(tmp_path):
    with Cluster(tmp_path, []) as c:
        for node in [c.add("controller"), c.add("controller")]:
            node.properties["controller.quorum.voters"] = f"{node.id}@{node.controller_address}"
        c.start()
        poll_until(lambda: all(map(has_founding_id, c.nodes)), 30, c.logs)
        c.stop()
        c.name_voters(c.nodes)
        c.start()
        poll_until(lambda: "cannot be used" in c.logs(), 30, c.logs)
        assert [n.quorum()[1:] for n in c.nodes] == [(1, [1]), (2, [2])]
