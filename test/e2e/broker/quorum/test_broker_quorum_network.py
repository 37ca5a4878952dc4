# SPDX-License-Identifier: Apache-2.0
"""Three combined nodes with a network each (netns.py), under load, with and without logins."""
import re
import subprocess

import netns
import pytest
import timeouts
from certificates import Authority
from cluster import Cluster
from harness import poll_until
from kcat_steps import wait_in_sync
from stream import Stream

WHY_NOT = netns.why_not()
pytestmark = pytest.mark.skipif(WHY_NOT is not None, reason=str(WHY_NOT))
QUICK = {"default.replication.factor": 3, "min.insync.replicas": 2, "num.partitions": 3,
         "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
         "broker.session.timeout.ms": 3000, "controller.quorum.fetch.timeout.ms": 1000}
LOGIN = ('org.apache.kafka.common.security.plain.PlainLoginModule required '
         'username="node" password="secret" user_node="secret";')


def secure(c, folder):
    authority = Authority(folder)
    c.set({"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL",
           "sasl.mechanism.controller.protocol": "PLAIN",
           "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
           "listener.name.controller.plain.sasl.jaas.config": LOGIN,
           "ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM",
           "ssl.truststore.location": authority.trust})
    for node in c.nodes:
        node.properties["ssl.keystore.location"] = authority.issue(f"n{node.id}", [node.host])


@pytest.fixture
def network():
    made = netns.Network()
    yield made
    made.remove()


@pytest.fixture
def cluster(tmp_path, network):
    with Cluster(tmp_path, [], QUICK) as c:
        for number in (1, 2, 3):
            node = c.add(host=f"{network.net}.{number}")
            network.make_space(node, number)
            node.launcher = ["ip", "netns", "exec", node.space]
        c.name_voters(c.nodes)
        yield c


def open_ports(node):
    listing = subprocess.check_output([*node.launcher, "ss", "-Hlntu"], text=True)
    return {int(port) for port in re.findall(r":(\d+) ", listing)}


@pytest.mark.parametrize("is_secure", [False, True], ids=["plain", "tls-and-sasl"])
def test_clients_go_on_through_restarts_and_a_cut_off_leader(tmp_path, network, cluster, is_secure):
    if is_secure:
        secure(cluster, tmp_path / "certificates")
    cluster.start()
    for node in cluster.nodes:
        assert open_ports(node) == {node.port, node.controller_port, 9180}  # with the console
    with Stream(tmp_path, cluster.addresses) as stream:
        stream.flows()
        for node in cluster.nodes:
            stream.send()
            node.restart()
            wait_in_sync(node, 3)
        stream.flows()
        leader = cluster.leader()
        one, other = (n for n in cluster.nodes if n is not leader)
        network.drop(leader, one)
        network.drop(leader, other)
        stream.send()
        poll_until(lambda: len(one.metadata()["brokers"]) == 2, 30, cluster.logs)
        with timeouts.verdict():  # its broker may have heard that from the other controller
            poll_until(lambda: one.quorum()[1] != leader.id, 10, cluster.logs)
        network.heal()
        wait_in_sync(one, 3)
        stream.flows()
