# SPDX-License-Identifier: Apache-2.0
"""Links between clusters of three nodes that crash, elect and lose each other, under load."""
import contextlib
import copy
import random
import signal
import time

import harness
import kclient
import kshell
import kwire
import linked
import pytest
import timeouts
from cluster import ZOOKEEPER
from link_load import Cable, Load
from linked import (
    ALTER,
    COPYING,
    DELETE,
    ENDED,
    FAILOVER,
    ONE,
    PAUSE,
    PROMOTE,
    RESUME,
    THREE,
    Link,
    Site,
    batches_of,
    put,
    set_aside,
)
from nodes import KAFKA
from relay import Relay
from smalldisk import SmallDisk
from tiered import LATEST

pytestmark = pytest.mark.long
PARTITIONS = range(3)


def logs_of(cluster):
    return [cluster.log("t", i) for i in PARTITIONS]


def flows(link, load):
    """Waits until new records of each partition have reached the target."""
    load.goes_on()
    for log in load.logs:
        link.wait_end("t", log.offset(LATEST), log.index)


def check_copy(link, logs):
    for log in logs:
        link.wait_copied("t", log.index)
        mirror = link.target.log("t", log.index)
        mirror.records = log.records
        mirror.check()
    assert link.mirror("t")["state"] == COPYING
    link.target.check_replicas()


def crash(*clusters):
    for cluster in clusters:
        cluster.kill()
    linked.start(*clusters)
    for cluster in clusters:
        cluster.settle()


def test_failover_under_load_and_the_return(sites):
    east, west = sites(THREE, THREE, start=False)
    cable = Cable(east)
    linked.start(east, west)
    east.topic("t", partitions=3)
    link = Link(west, "dr").create(cable, ".*")
    with Load(logs_of(east)) as load:
        flows(link, load)
        east.client.commit("g", "t", 4)
        link.wait_offset("g", "t", 4)
        with cable.broken("cut"):
            load.goes_on()
            east.kill()
            load.abandon()
    ends = link.end(FAILOVER)["t"]
    assert west.client.committed("g", "t") == 4

    with Load(logs_of(west)) as load:
        load.goes_on()
        west.client.commit("g", "t", 6)
        east.revive()
        old = [batches_of(east, "t", i) for i in PARTITIONS]
        back = Link(east, "dr").reverse(west)
        back.wait_state("t", COPYING)
        flows(back, load)
    ended = back.end(PROMOTE)["t"]
    assert east.client.committed("g", "t") == 6

    for log, end, before in zip(load.logs, ends, old):
        now = batches_of(east, "t", log.index)
        shared, beyond = [b for b in before if b[0] < end], [b for b in before if b[0] >= end]
        assert now[:len(shared)] == shared and shared[-1][1] + 1 == end
        assert [b for b in now if b[0] < ended[log.index]] == batches_of(west, "t", log.index)
        assert beyond and any(set_aside(n, "t", log.index)[:len(beyond)] == beyond
                              for n in east.nodes)
        assert east.log("t", log.index).read(end) == sorted(log.records.items())
    with Load(logs_of(east)) as load:
        link.reverse(east).wait_state("t", COPYING)
        flows(link, load)
    for log in load.logs:
        link.wait_copied("t", log.index)
        assert west.log("t", log.index).read(ended[log.index]) == sorted(log.records.items())
    east.check_replicas()
    west.check_replicas()


@pytest.mark.parametrize("side", ["source", "target"])
def test_kills_and_elections_lose_and_double_nothing(sites, side):
    source, target = sites(THREE, THREE)
    source.topic("t", partitions=3)
    link, victim = Link(target, "dr").create(source, "t"), source if side == "source" else target
    with Load(logs_of(source)) as load:
        flows(link, load)
        for node in victim.nodes:
            node.kill()
            flows(link, load)
            victim.revive()
            victim.prefer_leaders()
            flows(link, load)
        crash(victim)
        flows(link, load)
    check_copy(link, load.logs)


def test_a_cut_between_the_clusters_loses_and_doubles_nothing(sites):
    source, target = sites(THREE, THREE, start=False)
    cable = Cable(source)
    linked.start(source, target)
    source.topic("t", partitions=3)
    link = Link(target, "dr").create(cable, "t")
    with Load(logs_of(source)) as load:
        for mode, node in ("cut", 1), ("hold", 2), ("cut", 0):
            flows(link, load)
            with cable.broken(mode):
                link.wait_partition("t", lambda p: p["lag_ms"] > 2000)
                for cluster in source, target:
                    cluster.log("t").lead(cluster.nodes[node])
                load.goes_on()
        flows(link, load)
    check_copy(link, load.logs)


def test_a_storm_at_both_sides_with_changes_of_the_direction(sites):
    """A failover of a quiet source loses nothing, so each round adds to the same records."""
    seed = random.randrange(1 << 32)
    print("seed", seed)
    rng, clusters = random.Random(seed), sites(THREE, THREE)
    clusters[0].topic("t", partitions=3)
    link = Link(clusters[1], "dr").create(clusters[0], "t")
    link.wait_state("t", COPYING)
    records, deadline = [{} for _ in PARTITIONS], time.monotonic() + harness.LONG_S

    def kill_some():
        for cluster in rng.sample(clusters, rng.randint(1, 2)):
            cluster.revive()
            rng.choice(cluster.nodes).kill()

    while True:
        with Load(logs_of(link.source)) as load:
            for _ in range(2):
                flows(link, load)
                kill_some()
        for cluster in clusters:
            cluster.revive()
        for log in load.logs:
            records[log.index].update(log.records)
            log.records = records[log.index]
        check_copy(link, load.logs)
        if time.monotonic() > deadline:
            break
        link.ask(FAILOVER)
        rng.choice(link.target.nodes).kill()
        link.wait_state("t", ENDED)
        link.target.revive()
        for log in logs_of(link.source):
            log.fill(rng.randrange(3))  # these are set aside
        link = Link(link.source, "dr").reverse(link.target)
        rng.choice(link.target.nodes).kill()
        link.wait_state("t", COPYING)


@pytest.mark.parametrize("victim", range(3))
def test_a_replica_that_dies_in_a_reversal_is_cut_when_it_returns(sites, victim):
    """By then the new records reach beyond its old ones."""
    source, target = sites(THREE, ONE)
    source.topic("t", partitions=12)
    logs = [source.log("t", i).fill(1) for i in range(12)]
    link = Link(target, "dr").create(source, "t")
    for log in logs:
        link.wait_copied("t", log.index)
    link.end(FAILOVER)
    for log in logs:
        log.fill(2)
        target.log("t", log.index).fill(4)
    back = Link(source, "dr").reverse(target)
    source.nodes[victim].kill()
    back.wait_state("t", COPYING)
    for log in logs:
        back.wait_copied("t", log.index)
    source.revive()
    source.check_replicas()


def test_a_replica_that_misses_a_reversal_does_not_bring_its_records_back(sites):
    """After a crash of all others its log looks like the only complete one."""
    source, target = sites(THREE, ONE)
    log = source.topic("t").fill(2)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    [end] = link.end(FAILOVER)["t"]
    log.fill(3)
    source.check_replicas()
    source.kill()
    awake = copy.copy(source)
    awake.nodes = source.nodes[1:]
    awake.revive()
    back = Link(awake, "dr").reverse(target)
    back.wait_state("t", COPYING)
    source.revive()
    source.check_replicas()
    assert log.offset(LATEST) == end
    target.log("t").fill(1)
    back.wait_copied("t")
    assert batches_of(source, "t") == batches_of(target, "t")


def test_an_empty_replica_that_misses_a_reversal_fetches_all_copies(sites):
    """It has skipped to the start of the old log, so no leader epoch shows that it diverges."""
    source, target = sites(THREE, ONE)
    log = source.topic("t").fill(2)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    link.end(FAILOVER)
    victim = next(node for node in source.nodes if node is not log.leader())
    victim.stop()
    log.fill(3).delete_records(5)
    source.revive()
    victim.stop()
    own = target.log("t").fill(6)
    back = Link(source, "dr").reverse(target)
    back.wait_state("t", COPYING)
    back.wait_end("t", own.offset(LATEST))
    source.revive()
    copies = victim.replica("t", 0)
    assert int.from_bytes(copies[:8], "big") == 2  # the offset of its first batch
    assert log.leader().replica("t", 0).endswith(copies)


@pytest.mark.long
def test_a_link_stays_until_all_replicas_have_followed_its_reversal(sites):
    source, target = sites(THREE, ONE)
    source.topic("t").fill(2)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    link.end(FAILOVER)
    source.nodes[2].kill()
    back = Link(source, "dr").reverse(target)
    back.wait_state("t", COPYING)
    back.end(FAILOVER)
    assert "t-0 is not in sync" in back.refusal(DELETE)
    source.revive()
    back.wait(lambda: not back.send(DELETE)["error_code"], "the link is deleted")


def test_a_leader_that_sleeps_through_the_failover_copies_no_more(sites):
    source, target = sites(ONE, THREE)
    log = source.topic("t").fill(3)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    sleeper = target.log("t").leader()
    harness.freeze(sleeper.process.pid)
    awake = copy.copy(target)
    awake.nodes = [n for n in target.nodes if n is not sleeper]
    awake.settle()
    log.fill(2)
    Link(awake, "dr", source).wait_copied("t")
    assert Link(awake, "dr").end(FAILOVER) == {"t": [5]}
    own = awake.log("t").fill(2)
    own.records.update(log.records)
    log.fill(9)
    sleeper.process.send_signal(signal.SIGCONT)
    target.settle()
    target.log("t").lead(sleeper)
    target.check_replicas()
    assert target.log("t").read() == sorted(own.records.items())


def test_a_leader_that_has_missed_a_reversal_refuses_producers(sites, make_server, tmp_path):
    """It learns that it leads while it still reads the many settings of the cluster again."""
    def answer():
        (topic,) = late.ask("produce", 9, acks=1, timeout_ms=10000, topic_data=[{
            "name": "t", "partition_data": [{"records": kwire.batch([b"own"])}]}])["responses"]
        error = linked.error_of(topic["partition_responses"][0])
        return error != "NOT_LEADER_OR_FOLLOWER" and error

    (target,), service, port = sites(ONE), make_server({"tickTime": 6000}), harness.free_port()
    patient = {"zookeeper.session.timeout.ms": 120000, "broker.session.timeout.ms": 120000,
               "broker.suspicion.timeout.ms": 0}  # the reversal's checks take some seconds
    with (contextlib.closing(Relay([(0, 1, "service", port, service.port)])) as relay,
          Site(tmp_path / "old", ["broker"] * 2, patient, mode=ZOOKEEPER, service=service) as old):
        first, late = old.nodes
        late.properties["zookeeper.connect"] = f"127.0.0.1:{port}"
        old.zk.ensure_path("/config/many")
        for made in [old.zk.create_async(f"/config/many/{i}") for i in range(5000)]:
            made.get()
        old.start().topic("t").fill(2)
        link = Link(target, "dr").create(old, "t")
        link.wait_copied("t")
        link.end(FAILOVER)
        relay.set(1, 0, "cut")
        awake = copy.copy(old)
        awake.nodes = [first]
        Link(awake, "dr").reverse(target).wait_state("t", COPYING)
        first.ask("alter_partition_reassignments", 0, topics=[
            {"name": "t", "partitions": [{"replicas": [late.id, first.id]}]}])
        awake.prefer_leaders()
        relay.set(1, 0, "open", delay_s=0.05)
        assert old.wait(answer, "it leads") == "POLICY_VIOLATION"


def test_a_mirror_that_meets_a_deposed_leader_finds_its_successor(sites, make_server, tmp_path):
    """After a restart the target knows no epoch of the source, and only that leader's address."""
    (target,), service, port = sites(ONE), make_server({"tickTime": 6000}), harness.free_port()
    patient = {"zookeeper.session.timeout.ms": 120000, "broker.session.timeout.ms": 120000}
    with (contextlib.closing(Relay([(0, 1, "service", port, service.port)])) as relay,
          Site(tmp_path / "a", ["broker"] * 2, patient, mode=ZOOKEEPER, service=service) as source):
        successor, deposed = source.nodes
        deposed.properties["zookeeper.connect"] = f"127.0.0.1:{port}"
        source.start([successor]).start([deposed])
        source.topic("t").fill(2).lead(deposed)
        awake, apart = copy.copy(source), copy.copy(source)
        awake.nodes, apart.nodes = [successor], [deposed]
        relay.set(1, 0, "cut")
        log = awake.log("t")
        log.move(successor)
        log.fill(2)
        link = Link(target, "dr").create(awake, "t")
        link.wait_copied("t")
        link.ask(ALTER, **Link(target, "dr").fields_for(apart))
        target.stop()
        log.fill(2)
        target.start()
        assert len(link.wait_copied("t")) == 6
        assert apart.log("t").offset(LATEST) == 2


def test_a_broker_of_kafka_beside_mirrors_is_a_finding(sites, make_server, tmp_path):
    def findings():
        return kshell.Shell(own.address).run("status").stdout.decode()

    (source,) = sites(ONE)
    source.topic("t").fill(2)
    with Site(tmp_path / "zk", ["broker"] * 2, {"log.cleaner.enable": "false"}, mode=ZOOKEEPER,
              service=make_server({"tickTime": 2000})) as target:
        own, other = target.nodes
        link = Link(target.start([own]), "dr").create(source, "t", replicas=1)
        link.wait_end("t", 2)
        target.start([other], KAFKA)
        target.wait(lambda: f"broker {other.id} is Apache Kafka" in findings(), findings)
        kshell.Shell(own.address).ok("link", "failover", "dr", "--yes")
        assert "is Apache Kafka" not in findings()


@pytest.mark.parametrize("end", [PROMOTE, FAILOVER], ids=["promote", "failover"])
@pytest.mark.parametrize("fault", ["one node is down", "all crash"])
def test_each_action(sites, fault, end):
    """Either a node of each cluster is down all the time, or both crash after each action."""
    def disturb():
        if fault == "all crash":
            crash(source, target)

    source, target = sites(THREE, THREE)
    source.topic("t", partitions=3)
    logs = [log.fill(2) for log in logs_of(source)]
    for cluster in source, target:
        cluster.client.coordinator("g")()  # its topic needs three brokers
        if fault == "one node is down":
            cluster.leader().kill()
            cluster.settle()
    link = Link(target, "dr").create(source, "t", replicas=len(target.live()))
    disturb()
    for action, fields in (PAUSE, {}), (ALTER, {"rate": 1 << 20}), (RESUME, {}):
        link.ask(action, **fields)
        disturb()
        link.wait(lambda a=action: link.describe()["is_paused"] == (a != RESUME), "the pause")
    assert link.describe()["rate"] == 1 << 20
    source.client.commit("g", "t", 1)
    link.wait_offset("g", "t", 1)
    for log in logs:
        link.wait_copied("t", log.fill(1).index)
    link.ask(end)
    disturb()
    assert link.wait_state("t", ENDED)["ends"] == [3, 3, 3]

    for log in logs:
        log.fill(2)
    own = [log.fill(3) for log in logs_of(target)]
    back = Link(source, "dr").reverse(target)
    disturb()
    back.wait_state("t", COPYING)
    link.ask(DELETE)
    disturb()
    for cluster in source, target:
        cluster.revive()
    link.wait(lambda: link.describe() is None, "the link is deleted")
    for log in own:
        assert len(back.wait_copied("t", log.index)) == 6
    source.check_replicas()
    target.check_replicas()


def transact(log):
    """Commits one record in an epoch above 0, and returns the producer's id."""
    log.client.producer("theirs")
    me = log.client.producer("theirs")
    log.fill(1, me).end(me)
    return me["producer_id"]


def test_a_replica_that_missed_the_failover_forgets_the_producers(sites):
    source, target = sites(ONE, THREE)
    theirs = transact(source.topic("t"))
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    late = target.log("t").leader()
    late.kill()
    target.settle()
    link.end(FAILOVER)
    target.revive()
    target.log("t").lead(late)
    assert put(target, "t", None, b"ours", producer=theirs, producer_epoch=0, sequence=0) == 3


def test_a_former_leader_sets_aside_its_copies_behind_the_end(sites):
    """The end takes no offset: clients without transactions take a control batch for a record."""
    source, target = sites(ONE, THREE)
    theirs = source.topic("t").fill(1)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    log = target.log("t")
    late = log.leader()
    others = [n for n in target.brokers if n is not late]
    [segment] = late.folders("t-0/*.log")
    for node in others:
        node.process.send_signal(signal.SIGSTOP)
    try:
        for _ in range(2):  # the first one may answer the followers' last fetches
            theirs.fill(1)
            theirs.wait(lambda: max(theirs.records.values()) in segment.read_bytes(), "a copy")
        late.kill()
        source.nodes[0].kill()
    finally:
        for node in others:
            node.process.send_signal(signal.SIGCONT)
    target.settle()
    link.end(FAILOVER)
    end = log.offset(LATEST)
    target.revive()
    log.lead(late)
    with timeouts.verdict():
        assert log.offset(LATEST) == end < 3
        assert log.read() == list(theirs.records.items())[:end]
        assert [offset for offset, *_ in set_aside(late, "t")] == list(range(end, 3))


def test_a_new_replica_of_a_compacted_topic_forgets_the_producers(sites):
    def is_compacted_often():
        put(target, "t", b"filler", b"filler")
        return next(iter(log.read(2)))[0] > 20

    source, target = sites(ONE, THREE)
    theirs = transact(source.topic("t"))
    link = Link(target, "dr").create(source, "t", replicas=2, settings=[
        {"name": key, "value": value} for key, value in {
            "cleanup.policy": "compact", "delete.retention.ms": "0",
            "min.cleanable.dirty.ratio": "0", "internal.segment.bytes": "100"}.items()])
    link.wait_end("t", source.log("t").offset(LATEST))
    link.end(FAILOVER)
    log = target.log("t")
    log.wait(is_compacted_often, "compactions")
    log.move(*sorted(target.nodes, key=lambda n: bool(n.folders("t-0"))))
    end = log.offset(LATEST)
    assert put(target, "t", b"key", b"ours", producer=theirs, producer_epoch=0, sequence=0) == end


def test_a_new_replica_sets_aside_a_transaction_whose_marker_is_damaged(sites):
    source, target = sites(ONE, THREE)
    theirs = source.topic("t")
    damaged, intact = theirs.client.producer("damaged"), theirs.client.producer("intact")
    theirs.fill(1, damaged, key=b"damaged").end(damaged)
    theirs.fill(1, intact, key=b"intact").end(intact)
    link = Link(target, "dr").create(source, "t", replicas=1, settings=[
        {"name": key, "value": value} for key, value in {
            "cleanup.policy": "compact", "min.compaction.lag.ms": "86400000",
            "internal.segment.bytes": "100"}.items()])
    link.wait_end("t", 4)
    link.end(FAILOVER)
    log = target.log("t")
    old = log.leader()
    new = next(n for n in target.brokers if n is not old)
    old.stop()
    [marker] = old.folders(f"t-0/{1:020}.log")
    marker.write_bytes(b"\xff" * marker.stat().st_size)
    target.revive()
    kshell.Shell(target.addresses).ok("topic", "verify", "t", "--give-up", "--yes")
    assert log.read() == list(theirs.records.items())
    log.move(new)
    with timeouts.verdict():
        assert log.read() == [(2, theirs.records[2])]
        [(offset, *_, batch)] = set_aside(new, "t")
        assert offset == 0 and theirs.records[0] in batch


def miss_a_marker(sites):
    """Returns a link with an open transaction, its producer, the logs at both sides, and a broker
    that is down."""
    source, target = sites(ONE, THREE)
    theirs = source.topic("t")
    producer = theirs.client.producer("theirs")
    put(source, "t", b"kept", b"kept")
    theirs.fill(1, producer, key=b"aborted")
    link = Link(target, "dr").create(source, "t", settings=[
        {"name": key, "value": value} for key, value in {
            "cleanup.policy": "compact", "delete.retention.ms": "0", "min.insync.replicas": "2",
            "min.cleanable.dirty.ratio": "0", "internal.segment.bytes": "100"}.items()])
    link.wait_end("t", 2)
    log = target.log("t")
    late = log.leader()
    late.kill()
    target.settle()
    return link, producer, theirs, log, late


def wait_until_compacted(log, written):
    def is_marker_gone():
        put(written.cluster, "t", b"filler", b"filler")
        return not any(batch[22] & linked.TRANSACTIONAL
                       for *_, batch in batches_of(log.cluster, "t"))

    log.wait(is_marker_gone, "compactions")


def test_a_replica_that_missed_a_compacted_marker_keeps_the_other_records(sites):
    link, _, _, log, late = miss_a_marker(sites)
    link.end(FAILOVER)
    wait_until_compacted(log, log)
    link.target.revive()
    log.lead(late)
    with timeouts.verdict():
        assert [record for record in log.read() if record[1] != b"filler"] == [(0, b"kept")]


def test_a_failover_can_rely_on_a_replica_that_missed_a_compacted_marker(sites):
    def let_producers_expire(ms):
        log.client.ask("incremental_alter_configs", 1, resources=[{
            "resource_type": kclient.BROKER, "resource_name": "", "configs": [
                {"name": "producer.id.expiration.ms", "value": str(ms), "config_operation": 0}]}])

    link, producer, theirs, log, late = miss_a_marker(sites)
    theirs.end(producer, commits=False)
    let_producers_expire(1)  # compaction keeps the last batch of a producer that it knows
    wait_until_compacted(log, theirs)
    let_producers_expire(86_400_000)
    link.target.revive()
    log.lead(log.leader())
    other = theirs.client.producer("other")  # the end of the mirror has to forget this one
    theirs.fill(1, other, key=b"committed").end(other)
    link.wait_end("t", theirs.offset(LATEST))
    third = next(n for n in link.target.brokers if n not in (late, log.leader()))
    third.kill()
    link.target.settle()
    link.end(FAILOVER)
    link.target.revive()
    log.lead(late)
    with timeouts.verdict():
        assert [record for record in log.read() if record[1] != b"filler"] == [
            (0, b"kept"), *theirs.records.items()]


def test_a_target_stops_cleanly_during_a_promotion(sites):
    source, target = sites(ONE, ONE)
    log = source.topic("t").fill(2)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    with kwire.Conn(target.nodes[0].port) as conn:
        conn.send(conn.frame("alter_link", 0, {"name": "dr", "action": PROMOTE}))
        link.wait_end("t", log.fill(1).offset(LATEST))
        target.stop()
    target.revive()
    assert link.end(PROMOTE) == {"t": [3]}


def test_a_new_controller_goes_on_with_topics_and_groups(sites):
    source, target = sites(ONE, THREE)
    source.topic("t").fill(9)
    link = Link(target, "dr").create(source, "t.*", replicas=2)
    for offset in 1, 2, 3:
        source.client.commit("g", "t", offset)
        link.wait_offset("g", "t", offset)
        target.revive()
        target.leader().kill()
        link.wait_round("t")
    assert kclient.Client(target.live()).committed("g", "t") == 3


def test_a_full_disk_at_the_target_only_delays_the_copy(sites, tmp_path):
    source, target = sites(ONE, ONE, start=False)
    disk = target.stack.enter_context(contextlib.closing(SmallDisk(tmp_path / "disk", 96 << 10)))
    (node,) = target.nodes
    node.launcher = disk.launcher
    node.properties.update({"log.dirs": f"{disk.path}/logs", "metadata.log.dir": node.data})
    linked.start(source, target)
    log = source.topic("t").fill(3)
    link = Link(target, "dr").create(source, "t")
    link.wait_copied("t")
    disk.fill()
    log.fill(100)
    link.wait_trouble("t", "no space")
    assert link.wait_partition("t", lambda p: p["lag_ms"] > 3000)["end"] < 103
    assert target.log("t").read()[:3] == sorted(log.records.items())[:3]
    disk.free()
    assert len(link.wait_copied("t")) == 103
