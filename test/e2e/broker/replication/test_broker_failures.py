# SPDX-License-Identifier: Apache-2.0
"""Brokers find each other's failures early. Sessions and lags may last an hour here, so nothing
else can explain that a test ends. `make e2e-long ONLY=broker_failures` runs each failure for both
kinds of cluster, for the controller and for another broker, with the default suspicion timeout."""
import contextlib
import itertools
import urllib.request

import harness
import kwire
import loopdisk
import machines
import netns
import pytest
from brokers import kcat
from harness import free_port, poll_until
from kazoo.client import KazooClient
from machines import topic_of
from metrics_port import await_ready, readiness
from prometheus_client.parser import text_string_to_metric_families

WHY_NOT = netns.why_not()
pytestmark = pytest.mark.skipif(WHY_NOT is not None, reason=str(WHY_NOT))
HOUR_MS = 3600000
NOT_LEADER_OR_FOLLOWER = 6
WHO = {"combined-controller": (True, True), "combined-broker": (True, False),
       "reeved-controller": (False, True), "reeved-broker": (False, False)}


def failing(short):
    return pytest.mark.parametrize("who", [short, *harness.long(*sorted(set(WHO) - {short}))])


class Trial:
    """A cluster with records in each topic. `victim` leads the topic `led`, and follows in the
    other two. `witness` is another node."""

    def __init__(self, cluster, is_controller):
        self.cluster = cluster
        self.numbers = itertools.count()
        self.acknowledged = {topic_of(n): [] for n in cluster.nodes}
        self.victim = cluster.controller() if is_controller else cluster.ordinary_node()
        self.others = cluster.others(self.victim)
        self.witness, self.led = self.others[0], topic_of(self.victim)
        self.write_to_all()

    def wait(self, condition):
        return poll_until(condition, 15, self.cluster.logs)

    def state(self, topic):
        return machines.partitions(self.witness, [topic])[topic, 0]

    @contextlib.contextmanager
    def writing(self, node, topic):
        """Sends a record with acks=all, and yields a function that waits for the error code."""
        def outcome():
            response = conn.answer("produce", 8)["responses"][0]
            error = response["partition_responses"][0]["error_code"]
            self.acknowledged[topic] += [] if error else [value]
            return error

        value = str(next(self.numbers))
        data = [{"name": topic, "partition_data": [{"records": kwire.batch([value.encode()])}]}]
        with kwire.Conn(node.port, timeout_s=60, host=node.host) as conn:
            conn.send(conn.frame("produce", 8,
                                 {"acks": -1, "timeout_ms": HOUR_MS, "topic_data": data}))
            yield outcome

    def write(self, topic):
        def is_written():
            leader = self.state(topic)["leader_id"]
            if leader < 0:
                return False
            with self.writing(self.cluster.nodes[leader - 1], topic) as outcome:
                return outcome() == 0

        self.wait(is_written)

    def write_to_all(self):
        for topic in self.acknowledged:
            self.write(topic)

    def others_take_over(self, evidence, reason):
        """Afterwards the two others have all partitions. Both have logged why, and counted it."""
        ids = {n.id for n in self.others}
        self.write(topic_of(self.witness))
        self.wait(lambda: all(set(self.state(t)["isr_nodes"]) == ids for t in self.acknowledged))
        assert self.state(self.led)["leader_id"] in ids
        self.write_to_all()
        for node in self.others:
            self.wait(lambda n=node: f"broker {self.victim.id} gives up its partitions: {reason}"
                      in n.log(0))
            assert metric(node, "suspicions_total", evidence=evidence) >= 1
            assert metric(node, "suspects") >= 1

    def recovers(self):
        self.cluster.heal()
        self.write_to_all()
        self.wait(lambda: not any(metric(n, "suspects") for n in self.cluster.nodes))
        self.has_lost_nothing()

    def has_lost_nothing(self):
        for topic, values in self.acknowledged.items():
            stored = kcat(self.witness, "-C", "-q", "-e", "-X", "fetch.wait.max.ms=10", "-t", topic)
            assert [v for v in stored.split() if v in values] == values


def metric(node, name, **labels):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(node.properties["metrics.listener"] + "/metrics", timeout=60) as response:
        families = text_string_to_metric_families(response.read().decode())
    return next(sample.value for family in families for sample in family.samples
                if (sample.name, sample.labels) == ("reeve_broker_" + name, labels))


@pytest.fixture
def make_trial(tmp_path, who):
    def make(session_ms=HOUR_MS, suspicion_ms=None if harness.LONG_S else 500, disks=False):
        combined, is_controller = WHO[who]
        session = "broker.session.timeout.ms" if combined else "zookeeper.session.timeout.ms"
        cluster = stack.enter_context(machines.Machines(tmp_path, {
            session: session_ms, "replica.lag.time.max.ms": HOUR_MS,
            "broker.suspicion.timeout.ms": suspicion_ms}, combined, disks)).build()
        for node in cluster.nodes:
            node.properties["metrics.listener"] = f"http://{node.host}:{free_port()}"
        return Trial(cluster.start_with_topics(), is_controller)

    with contextlib.ExitStack() as stack:
        yield make


@failing("combined-controller")
def test_a_killed_broker(make_trial):
    t = make_trial(suspicion_ms=None)
    t.victim.kill()
    t.others_take_over("gone", "its connection has ended, and its port refuses new ones")
    t.has_lost_nothing()


@failing("reeved-controller")
def test_a_frozen_broker(make_trial):
    t = make_trial()
    t.cluster.freeze(t.victim)
    t.others_take_over("silent", "it does not answer heartbeats")
    t.recovers()
    assert f"broker {t.victim.id} is no longer suspected" in t.witness.log(0)


@pytest.mark.parametrize("one_way", [False, *harness.long(True)])
@failing("combined-broker")
def test_a_leader_without_its_followers_is_replaced_and_may_then_die(make_trial, one_way):
    t = make_trial(suspicion_ms=None)  # a slow sync of the metadata must not look like a second cut
    t.cluster.cut_from_brokers(t.victim, one_way)
    with t.writing(t.victim, t.led) as outcome:
        assert outcome() == NOT_LEADER_OR_FOLLOWER
    t.others_take_over("silent", "it does not answer heartbeats")
    t.victim.kill()
    t.write_to_all()
    t.has_lost_nothing()


def is_registered(t):
    """Asks the coordination service, because the brokers list one that stays, too."""
    zk = KazooClient(t.cluster.service.hosts)
    zk.start(60)
    try:
        return zk.exists(f"/brokers/ids/{t.victim.id}") is not None
    finally:
        zk.stop()
        zk.close()


@pytest.mark.parametrize("who", ["reeved-broker", *harness.long("reeved-controller")])
def test_a_broker_keeps_its_partitions_beyond_its_session(make_trial):
    t = make_trial(session_ms=18000 if harness.LONG_S else 3000)
    t.cluster.cut_from_coordination(t.victim)
    t.wait(lambda: t.write_to_all() or not is_registered(t))
    t.cluster.create_all({"later": [[n.id for n in t.others]]}, t.witness)  # so the end is known
    t.write_to_all()
    assert t.state(t.led)["leader_id"] == t.victim.id
    assert all(len(t.state(topic)["isr_nodes"]) == 3 for topic in t.acknowledged)
    t.witness.wait_logged(f"broker {t.victim.id} says that it cannot read or write the metadata")
    assert metric(t.witness, "suspicions_total", evidence="cut_off") >= 1
    t.cluster.network.heal()
    t.wait(lambda: is_registered(t))
    t.recovers()


@pytest.mark.skipif(loopdisk.why_not() is not None, reason=str(loopdisk.why_not()))
@failing("combined-broker")
def test_a_broker_whose_disk_hangs_hands_over_and_sends_its_clients_away(make_trial):
    t = make_trial(disks=True)
    t.victim.disks["log.dirs"].hang()
    with t.writing(t.victim, t.led) as outcome, pytest.raises(kwire.Closed):
        outcome()
    t.others_take_over("unwell", "it says that its disk hangs")
    assert "log.dirs: a disk hangs" in t.victim.log(0)
    assert readiness(t.victim) == (500, "a disk hangs\n")
    t.recovers()
    await_ready(t.victim)
    assert "log.dirs: the disks respond again" in t.victim.log(0)


@failing("combined-broker")
def test_with_a_timeout_of_zero_only_the_session_counts(make_trial):
    t = make_trial(session_ms=3000, suspicion_ms=0)
    t.victim.kill()
    t.wait(lambda: t.state(t.led)["leader_id"] not in (t.victim.id, -1))
    assert len(machines.metadata(t.witness, [])["brokers"]) == 2
    t.write_to_all()
    for node in t.others:
        assert "gives up its partitions" not in node.log(0)
        assert metric(node, "suspicions_total", evidence="gone") == 0
    t.has_lost_nothing()
