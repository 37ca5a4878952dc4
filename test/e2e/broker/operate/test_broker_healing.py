# SPDX-License-Identifier: Apache-2.0
"""A cluster repairs itself without a command, and its timeline tells what it has done."""
import json
import shutil
import statistics
import time

import administer
import brokers
import kshell
import pytest
from cluster import QUICK, Cluster, small_topics
from kclient import Client
from stream import Stream
from traffic import Traffic

HEALING = {**QUICK, **small_topics(3), "console.listener": "off", "num.partitions": 10,
           "self.healing.mode": "act", "self.healing.delay.ms": 1500,
           "self.healing.interval.ms": 300,
           "self.healing.disk.percent": 100}  # the disk of this machine may be nearly full
SLOW_MS = 500
STATE = "/config/healing/state"
PLAIN = {"transactional_id": None, "producer_id": -1, "producer_epoch": -1}


def cluster_of(folder, n, settings=None):
    roles = ["broker,controller"] * 3 + ["broker"] * (n - 3)
    return Cluster(folder, roles, {**HEALING, **(settings or {})})


def shell(c):
    return kshell.Shell(",".join(n.address for n in c.live()))


def findings(c):
    status = json.loads(shell(c).run("status", "--json").stdout)
    return {f["kind"]: f["text"] for f in status["findings"]}


def story(c):
    return shell(c).ok("events", "--max", 1000)


def holders(c):
    """The brokers that have replicas, or None while a partition lacks three copies or moves."""
    partitions = c.live()[0].partitions().values()
    whole = all(len(p["replica_nodes"]) == len(p["isr_nodes"]) == 3 for p in partitions)
    return {n for p in partitions for n in p["replica_nodes"]} if whole else None


def wait_for_holders(c, ids):
    c.wait(lambda: holders(c) == ids, lambda: f"{holders(c)}\n{story(c)}")


def test_it_advises_until_all_brokers_act(tmp_path):
    with cluster_of(tmp_path, 4) as c:
        c.nodes[2].properties["self.healing.mode"] = None
        c.start().wait_brokers_known()
        with Stream(tmp_path, c.addresses) as stream:
            stream.flows()
            c.nodes[3].kill()
            c.wait(lambda: "healing_advised" in findings(c), "advice")
            assert "broker 4 has been down" in findings(c)["healing_advised"]
            assert "self-healing would move" in story(c)
            assert holders(c) is None

            shell(c).ok("config", "set", "--all-brokers", "self.healing.mode=act")
            wait_for_holders(c, {1, 2, 3})
            stream.flows()
            c.nodes[3].start()
            wait_for_holders(c, {1, 2, 3, 4})
            stream.flows()
        assert "because broker 4 has been down" in story(c)
        assert "because broker 4 lacks its share" in story(c)


def test_a_drained_broker_stays_empty_under_the_next_controller(tmp_path):
    with cluster_of(tmp_path, 4) as c:
        c.start().wait_brokers_known()
        shell(c).ok("topic", "create", "t")
        shell(c).ok("drain", 4, "--yes")
        c.wait(lambda: any("has been drained" in n.log(0) for n in c.nodes), "it is noticed")
        first = controller_of(c)
        lost = first if first.id != 4 else c.nodes[0]
        lost.kill()
        c.wait(lambda: "healing_blocked" in findings(c), "it cannot use broker 4")
        assert "no other broker can take" in findings(c)["healing_blocked"]
        assert not c.nodes[3].folders("t-?")


def controller_of(c):
    return c.nodes[c.live()[0].ask("metadata", 9, topics=[])["controller_id"] - 1]


def test_an_old_reassignment_does_not_count_as_a_drain(tmp_path):
    with cluster_of(tmp_path, 5) as c:
        c.start().wait_brokers_known()
        c.create("t", [[1, 2, 4], [2, 3, 4], [3, 5, 4], [5, 1, 4], [1, 2, 3]])
        for index in range(5):  # each broker sees a move that takes a while
            brokers.kcat(c.nodes[0], "-P", "-t", "t", "-p", index, stdin=("x" * 99999 + "\n") * 100)
        assert administer.reassign(c.nodes[0].port, "t", [1, 2, 5]) == "NONE"
        c.wait(lambda: set(c.nodes[0].partitions()["t", 0]["replica_nodes"]) == {1, 2, 5}, "a move")
        c.nodes[3].kill()
        wait_for_holders(c, {1, 2, 3, 5})
        controller_of(c).replace(None)
        c.nodes[3].start()
        wait_for_holders(c, {1, 2, 3, 4, 5})


def test_it_says_that_it_cannot_store_its_moves(on_service):
    c = on_service(4, {**HEALING, "zookeeper.session.timeout.ms": 2000})
    shell(c).ok("topic", "create", "t")
    c.wait(lambda: c.znode(STATE), "the first round")
    c.zk.set(STATE, b"{")
    c.nodes[3].kill()
    c.wait(lambda: STATE in findings(c).get("healing_blocked", ""), "the finding")
    c.zk.delete(STATE)
    wait_for_holders(c, {1, 2, 3})
    c.wait(lambda: "healing_blocked" not in findings(c), "its end")


def median_write_ms(client):
    def write_ms(topic):
        began = time.monotonic()
        client.produce(topic, "x", PLAIN, -1)
        return (time.monotonic() - began) * 1000
    return max(statistics.median(write_ms(f"probe{i}") for _ in range(3)) for i in range(5))


@pytest.mark.long
def test_one_node_is_destroyed_one_is_slow_and_one_is_new(tmp_path):
    with cluster_of(tmp_path, 5, {"self.healing.delay.ms": 6000,
                                  "self.healing.interval.ms": 1000}) as c:
        lost, slow, delay = c.nodes[0], c.nodes[3], tmp_path / "delay"
        slow.launcher = [*brokers.preloading("slow_write", tmp_path), f"WRITE_ONLY={slow.data}",
                         f"WRITE_TIME_FILE={delay}"]
        c.start().wait_brokers_known()
        for i in range(5):
            c.create(f"probe{i}", [[(i + k) % 5 + 1 for k in range(3)]])
        client = Client(c.nodes[1:3])
        with Traffic(c) as traffic:
            traffic.goes_on("the start")
            before_ms = median_write_ms(client)
            delay.write_bytes(bytes(SLOW_MS))
            assert median_write_ms(client) > SLOW_MS
            lost.kill()
            shutil.rmtree(lost.data)
            new = c.add("broker")
            new.start()

            wait_for_holders(c, {2, 3, 5, 6})
            traffic.goes_on("the repairs")
            after_ms = median_write_ms(client)
            print(f"a write takes {before_ms:.1f} ms before, and {after_ms:.1f} ms after")
            assert after_ms < SLOW_MS / 2
            assert "broker 4 is slow" in findings(c)["broker_slow"]
            told = story(c)
            print(told)
            for part in ("broker 1 has been down", "broker 4 is slow", "broker 4 has been slow",
                         "broker 6", "have ended"):
                assert part in told
            delay.unlink()
            traffic.finish()
