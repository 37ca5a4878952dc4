# SPDX-License-Identifier: Apache-2.0
"""reeve-broker (R) and Apache Kafka (K) in one cluster. `make e2e-long ONLY=broker_mixed` runs all
of it; REEVE_E2E_SEED repeats the faults of a storm."""
import contextlib
import json
import random
import signal
import time

import harness
import kafka_java
import pytest
from administer import reassign
from brokers import kcat
from cluster import zookeeper_defaults
from harness import free_port
from kafka_java import RELEASE_3
from kcat_steps import consume
from nodes import KAFKA
from relay import Relay
from releases import REEVE
from verifiable import Load

EVERYBODY, SERVICE = 0, -1  # ends of relayed connections, beside the ids of brokers
PROGRAMS = {"R": REEVE, "K": KAFKA}


@pytest.fixture
def make_cluster(on_service):
    def make(kinds, replicas, protocol="3.9"):
        """The first member controls. A member "-" does not run yet. `relay` can cut the connections
        to each member, and from it to the coordination service."""
        c = on_service(len(kinds), zookeeper_defaults(replicas), start=False, tick_ms=2000)
        routes = []
        for m in c.nodes:
            public, service = free_port(), free_port()
            routes += [(EVERYBODY, m.id, "broker", public, m.port),
                       (m.id, SERVICE, "service", service, c.service.port)]
            m.properties |= {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{public}",
                             "zookeeper.connect": f"127.0.0.1:{service}",
                             "inter.broker.protocol.version": protocol}
        c.relay = c.stack.enter_context(contextlib.closing(Relay(routes)))
        for member, kind in zip(c.nodes, kinds):
            if kind != "-":
                c.start([member], PROGRAMS[kind]).controller()
        c.settle()
        return c

    return make


def hand_control_to(c, member):
    """Deposes the controller while only this member hears of it."""
    while c.controller() is not member:
        others = [m for m in c.live() if m is not member]
        for m in others:
            c.relay.set(SERVICE, m.id, "hold")
        c.zk.delete("/controller")
        c.wait(lambda: c.znode("/controller"), "an election")
        for m in others:
            c.relay.set(SERVICE, m.id, "open")


def life_of_a_topic(c):
    """It is created at one member, moves to the other one and back, and is deleted."""
    c.create("brief", [[1]])
    kcat(c.nodes[0], "-P", "-t", "brief", stdin="only\n")
    for to, away in (c.nodes[::-1], c.nodes):
        assert reassign(c.controller().port, "brief", [to.id]) == "NONE"
        c.wait(lambda away=away: not away.folders("brief-0"), "the old replica is deleted")
        c.settle()
        assert consume(to, "brief") == "only\n"
    assert reassign(c.controller().port, "brief", [1, 2]) == "NONE"
    c.controller().ask("delete_topics", 4, topic_names=["brief"], timeout_ms=60000)
    c.wait(lambda: not c.zk.exists("/brokers/topics/brief") and
           not c.zk.get_children("/admin/delete_topics") and
           not any(m.folders("brief-0") or ("brief", 0) in m.partitions() for m in c.live()),
           "the topic is deleted")


@pytest.mark.parametrize("protocol", ["3.9", *harness.long("2.8", "2.7")])
def test_each_kind_in_each_role(make_cluster, protocol):
    c = make_cluster("RK", 2, protocol)
    ours, kafka = c.nodes
    load = Load(c)  # Kafka gets its producer ids from our controller
    life_of_a_topic(c)

    ours.stop()
    assert c.controller() is kafka
    load.goes_on()
    c.start([ours])
    c.settle()
    c.prefer_leaders()
    assert reassign(ours.port, "plain", [1]) == "NOT_CONTROLLER"
    life_of_a_topic(c)
    for end in (ours.kill, ours.stop):
        end()
        c.start([ours])
        load.goes_on()
        c.settle()

    hand_control_to(c, ours)
    c.prefer_leaders()
    load.finish()
    kafka.stop()
    c.settle()


def test_a_cluster_that_is_too_old(make_cluster):
    c = make_cluster("--", 2, "2.6")
    if harness.LONG_S:
        c.nodes[0].start(KAFKA)
    else:
        old = {"version": 4, "endpoints": [f"PLAINTEXT://{c.nodes[0].address}"]}
        c.zk.create("/brokers/ids/1", json.dumps(old).encode(), makepath=True)
    ours = c.nodes[1]
    del ours.properties["inter.broker.protocol.version"]
    assert ours.launch().process.wait(60) == 1
    assert "broker 1 has an inter.broker.protocol.version below 2.7" in ours.log()
    assert c.zk.exists("/brokers/ids").cversion == 1  # it has never registered


# ---- faults

def crash(c, load, m):
    m.kill()
    load.goes_on()
    c.start([m])


def bounce(c, _load, m):
    m.kill()
    c.start([m])


def restart(c, load, m):
    m.stop()
    load.goes_on()
    c.start([m])


def pause(c, load, m):
    m.process.send_signal(signal.SIGSTOP)
    c.wait_gone(m)
    load.goes_on()
    m.process.send_signal(signal.SIGCONT)


def cut_connections(c, _load, m):
    for mode in ("cut", "open"):
        c.relay.set(EVERYBODY, m.id, mode)
        c.relay.set(m.id, SERVICE, mode)


def lose_session(c, load, m):
    """It goes on as a leader, and perhaps as the controller, after others have taken over. Our
    controller leaves a broker of ours its partitions, as long as it answers heartbeats."""
    c.relay.set(m.id, SERVICE, "cut")
    c.wait_gone(m)
    if KAFKA in (m.program, c.controller().program):
        c.wait(lambda: all(m.id not in p["isr_nodes"] for other in c.live() if other is not m
                           for p in other.partitions().values()), "others take over")
    else:
        load.goes_on()
    c.relay.set(m.id, SERVICE, "open")


@pytest.mark.long
@pytest.mark.parametrize(("kinds", "protocol"), [("KRR", "3.9"), ("RKK", "3.9"), ("RKR", "2.7")])
def test_storm(make_cluster, kinds, protocol):
    """Each fault hits each kind under a controller of each kind, as far as the time reaches."""
    seed = harness.SEED
    print("seed", seed)
    rng = random.Random(seed)
    c = make_cluster(kinds, 3, protocol)
    load = Load(c)
    plan = [(fault, victim, controller) for victim in (REEVE, KAFKA)
            for controller in (REEVE, KAFKA)
            for fault in (crash, bounce, restart, pause, cut_connections, lose_session)]
    rng.shuffle(plan)
    end = time.monotonic() + harness.LONG_S
    while plan and time.monotonic() < end:
        fault, *roles = plan.pop()
        victim, controller = (rng.choice([m for m in c.nodes if m.program == k]) for k in roles)
        print(time.strftime("%T"), fault.__name__, f"of {victim.program} {victim.id}",
              f"under {controller.program} {controller.id}", flush=True)
        hand_control_to(c, controller)
        c.prefer_leaders()
        fault(c, load, victim)
        load.goes_on()
        c.settle()
        assert c.live() == c.nodes
    load.finish()


@pytest.mark.parametrize("kinds", ["RR", *harness.long("RK", "KR")])
def test_a_failed_directory(make_cluster, kinds):
    """The second member loses one of two directories, and goes on leading in the other one."""
    c = make_cluster(kinds[0] + "-", 2)
    controller, m = c.nodes
    m.properties["log.dirs"] += f",{m.directory}/more"
    m.properties["log.roll.ms"] = 1  # each write needs a new file
    c.start([m], PROGRAMS[kinds[1]])
    c.settle()
    c.create("t", [[2, 1], [2, 1]])
    kcat(m, "-P", "-t", "t", "-p", 0, stdin="before\n")
    c.wait(lambda: m.folders("t-1"), "the other log is opened")
    failed = m.folders("t-0")[0].parent
    assert failed != m.folders("t-1")[0].parent
    failed.rename(c.directory / "away")
    failed.touch()
    kcat(m, "-P", "-t", "t", "-p", 0, "-X", "enable.idempotence=true", stdin="after\n")
    c.wait(lambda: m.partitions()["t", 0]["isr_nodes"] == [1], m.partitions)
    assert m.partitions()["t", 0]["offline_replicas"] == [2]
    assert m.partitions()["t", 1]["leader_id"] == 2
    assert consume(controller, "t") == "before\nafter\n"
    c.wait(lambda: not c.zk.get_children("/log_dir_event_notification"), "the note is deleted")
    controller.ask("create_topics", 5, timeout_ms=60000, topics=[
        {"name": "new", "num_partitions": 2, "replication_factor": 2}])
    c.wait(lambda: len(m.folders("new-?")) == 2, "new replicas go to the other directory")
    m.kill()
    failed.unlink()  # an empty disk takes its place
    del m.properties["log.roll.ms"]
    c.start([m])
    c.settle()
    c.check_replicas()


# ---- docs/migrate/from-kafka-3.md

def tool_of_3(c, name, *args):
    return kafka_java.tool(c.live()[0], name, *args, release=RELEASE_3)


@pytest.mark.long
def test_migration_in_place(make_cluster):
    c = make_cluster("KKK", 3)
    load = Load(c)
    for kind in "RK":
        for m in c.nodes:
            m.stop()
            c.start([m], PROGRAMS[kind])
            c.settle()
            assert not tool_of_3(c, "TopicCommand", "--describe", "--under-replicated-partitions")
            tool_of_3(c, "LeaderElectionCommand", "--election-type", "preferred",
                      "--all-topic-partitions")
            load.goes_on()
    load.finish()


def reassign_all(c, to, throttle):
    def tool(*args):
        return tool_of_3(c, "reassign.ReassignPartitionsCommand", *args)

    topics, plan = c.directory / "topics.json", c.directory / "plan.json"
    names = tool_of_3(c, "TopicCommand", "--list").split()
    topics.write_text(json.dumps({"version": 1, "topics": [{"topic": name} for name in names]}))
    plan.write_text(tool("--generate", "--topics-to-move-json-file", topics,
                         "--broker-list", ",".join(str(m.id) for m in to)).splitlines()[-1])
    tool("--execute", "--reassignment-json-file", plan, "--throttle", throttle)
    began = time.monotonic()
    c.wait(lambda: not any(c.znode(f"/brokers/topics/{t}")["removing_replicas"] for t in names),
           "the partitions have moved")
    took = time.monotonic() - began
    c.settle()
    text = tool("--verify", "--reassignment-json-file", plan)
    assert text.count("is completed") == len(json.loads(plan.read_text())["partitions"]), text
    assert not any((c.znode(f"/config/brokers/{m.id}") or {}).get("config") for m in c.live())
    return took


@pytest.mark.long
def test_migration_to_other_brokers(make_cluster):
    megabytes = 30
    c = make_cluster("KK--", 2)
    c.create("bulk", [[1, 2]])
    kcat(c.nodes[0], "-P", "-t", "bulk", stdin=("x" * 999 + "\n") * 1000 * megabytes)
    load = Load(c)
    old, new = c.nodes[:2], c.nodes[2:]
    for kind in "RK":
        for m in new:
            c.start([m], PROGRAMS[kind])
        c.settle()
        took = reassign_all(c, new, throttle=2_000_000)
        print(f"{megabytes} MB to two brokers {kind} at 2 MB/s: {took:.0f} s")
        assert took > megabytes / 2 / 3, "the throttle has no effect"
        for m in old:
            load.goes_on()
            m.stop()
        load.goes_on()
        old, new = new, old
    load.finish()
