# SPDX-License-Identifier: Apache-2.0
"""A client that asks for the leaders just when a broker has died is not left with the dead one."""
import signal
import socket

import kclient
import kwire
from administer import placed_topic
from brokers import kcat
from cluster import Cluster
from harness import poll_until
from kcat_steps import wait_in_sync

PREFERRED_NOT_AVAILABLE = 80


def wait_successor(live, dead, topic):
    """Uses new connections, because the broker closes one on which it has named the dead leader."""
    k = kclient.Client([live])
    k.wait(lambda: k.leader(topic)() != dead.port, f"another leader of {topic}")


def kill_and_ask(dying, other):
    with kwire.Conn(other.port) as conn:
        conn.ask("api_versions", 0, {})
        dying.kill()
        topics = conn.ask("metadata", 1, {"topics": None})["topics"]
        if any(p["leader_id"] == dying.id for t in topics for p in t["partitions"]):
            assert conn.socket.recv(1, socket.MSG_PEEK) == b""


def test_a_client_gets_the_successors_or_is_disconnected(tmp_path):
    with Cluster(tmp_path, properties={"default.replication.factor": 3, "num.partitions": 3}) as c:
        c.start().wait_brokers_known()
        for dying, other in zip(c.nodes, c.nodes[1:] + c.nodes[:1], strict=True):
            kcat(other, "-P", "-t", f"t{dying.id}", stdin="x")
            wait_in_sync(other, 3)
            kill_and_ask(dying, other)
            dying.start()


def test_that_holds_for_a_broker_that_was_silent_before_it_died(on_service):
    """A large process may need seconds to end. Only one broker misses it, so it still leads."""
    c = on_service(3, {"default.replication.factor": 3, "num.partitions": 3,
                       "broker.suspicion.timeout.ms": 3600000,
                       "zookeeper.session.timeout.ms": 60000}, start=False, tick_ms=3000)
    witness, dying, _ = c.nodes
    witness.properties["broker.suspicion.timeout.ms"] = 4000
    c.start().wait_brokers_known()
    kcat(witness, "-P", "-t", "t", stdin="x")
    wait_in_sync(witness, 3)
    dying.process.send_signal(signal.SIGSTOP)
    witness.wait_logged(f"reporting broker {dying.id}", 60)
    kill_and_ask(dying, witness)


def test_the_election_of_a_failed_broker_is_refused_at_once(tmp_path):
    """It is still registered, and stays in the ISR because of min.insync.replicas."""
    with Cluster(tmp_path, properties={"min.insync.replicas": 3}) as c:
        live = c.start().leader()
        dead, other = (n for n in c.nodes if n is not live)
        with kwire.Conn(live.port) as conn:
            poll_until(lambda: len(live.metadata()["brokers"]) == 3, 20, c.logs)
            conn.ask("create_topics", 5, {"timeout_ms": 20000, "topics": [
                placed_topic("t", [[dead.id, live.id, other.id]])]})
            dead.kill()
            wait_successor(live, dead, "t")
            response = conn.ask("elect_leaders", 2, {"topic_partitions": None, "timeout_ms": 2000})
            (result,) = response["replica_election_results"][0]["partition_result"]
            assert (response["error_code"], result["error_code"]) == (0, PREFERRED_NOT_AVAILABLE)


def test_a_share_consumer_is_told_that_a_failed_broker_has_gone(tmp_path):
    """Other clients see the broker until its session ends. So does this one, if it needs it."""
    with Cluster(tmp_path, properties={"broker.session.timeout.ms": 600000}) as c:
        live = c.start().leader()
        dead = next(n for n in c.nodes if n is not live)
        poll_until(lambda: len(live.metadata()["brokers"]) == 3, 20, c.logs)
        with kwire.Conn(live.port) as conn:
            def lists_dead(topic):
                answer = conn.ask("metadata", 9, {"topics": [{"name": topic}]})
                return dead.id in [b["node_id"] for b in answer["brokers"]]

            conn.ask("create_topics", 5, {"timeout_ms": 20000, "topics": [
                placed_topic(name, [ids])
                for name, ids in (("two", [dead.id, live.id]), ("one", [dead.id]))]})
            dead.kill()
            poll_until(lambda: f"broker {dead.id} gives up" in live.log(0), 30, c.logs)
            wait_successor(live, dead, "two")
            assert not conn.ask("share_fetch", 1, {"group_id": "g", "member_id": "m"})["error_code"]
            poll_until(lambda: not lists_dead("two"), 30, c.logs)
            assert lists_dead("one")
            assert len(live.metadata()["brokers"]) == 3
