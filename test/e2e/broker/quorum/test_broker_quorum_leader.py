# SPDX-License-Identifier: Apache-2.0
"""Which controller leads: the one that is named, and none that the others cannot reach."""
import socket

import metrics_port
import pytest
from cluster import Cluster
from harness import free_port
from kshell import NO, Shell


def test_a_named_voter_takes_over(tmp_path):
    with Cluster(tmp_path, ["controller"] * 3 + ["broker"]) as c:
        c.start()
        shell = Shell(c.addresses)
        for node_id in (1, 2, 2):
            assert f"led by node {node_id}" in shell.ok("quorum", "transfer", node_id)
            assert c.leader().id == node_id
        Shell(c.nodes[1].controller_address).ok("quorum", "transfer", 1)
        assert "is no voter" in shell.fails(NO, "quorum", "transfer", 4)
        c.nodes[2].stop()
        assert "it is down" in shell.fails(NO, "quorum", "transfer", 3)
        assert c.leader().id == 1


@pytest.mark.long
def test_a_voter_that_nobody_can_dial_is_not_ready_and_stands_back(tmp_path):
    with Cluster(tmp_path, ["controller"] * 3) as c:
        one, two, three = c.start().nodes
        shell = Shell(two.controller_address)
        shell.ok("quorum", "transfer", 1)
        three.stop()
        with socket.create_server((three.host, three.controller_port)):  # it never answers
            three.properties.update({
                "listeners": f"CONTROLLER://{three.host}:{free_port()}",
                "advertised.listeners": f"CONTROLLER://{three.controller_address}",
                "metrics.listener": f"http://127.0.0.1:{free_port()}"})
            c.start([three])
            c.wait(lambda: "can connect" in metrics_port.readiness(three)[1], "the reason")
            assert "cannot connect to it" in shell.fails(NO, "quorum", "transfer", 3)
            one.stop()
            c.wait(lambda: c.leader() is two, "the other voter leads")
