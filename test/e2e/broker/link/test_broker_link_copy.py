# SPDX-License-Identifier: Apache-2.0
"""What a link copies, and how it is paused, throttled and deleted."""
import time

import administer
import kwire
import pytest
from brokers import kcat
from kclient import TOPIC
from linked import (
    ALTER,
    COPYING,
    CREATE,
    DELETE,
    FAILOVER,
    ONE,
    PAUSE,
    PROMOTE,
    RESUME,
    STOPPED,
    Link,
    batches_of,
    error_of,
    produce,
    put,
)
from tiered import EARLIEST, LATEST


def test_offsets_times_headers_and_codecs_stay(source, target, link, name):
    source.topic(name)
    codecs = ["none", "gzip", "snappy", "lz4", "zstd"]
    for codec in codecs:
        kcat(source.nodes[0], "-P", "-t", name, "-z", codec, "-K:", "-H", f"codec={codec}",
             stdin=f"key:{'v' * 500}\n")
    assert [batch[22] & 7 for *_, batch in link.wait_copied(name)] == list(range(len(codecs)))
    theirs, ours = (kcat(c.nodes[0], "-C", "-q", "-t", name, "-c", len(codecs), "-f",
                         "%o %T %h %k %s\n") for c in (source, target))
    assert ours == theirs and ours.count("codec=") == len(codecs)


@pytest.mark.long
def test_a_batch_above_the_rate_and_the_first_fetch_is_copied(source, link, name):
    link.ask(ALTER, rate=1 << 20)
    source.topic(name, {"max.message.bytes": 4 << 20})
    kcat(source.nodes[0], "-P", "-t", name, "-X", f"message.max.bytes={4 << 20}",
         stdin="x" * (2 << 20))
    assert len(link.wait_copied(name)) == 1


def test_a_mirror_is_exempt_from_the_rules_for_topics(sites):
    source, target = sites(ONE, ONE)
    port = target.nodes[0].port
    for key, value in ("topic.policy.names", "x.*"), ("topic.policy.rules", ".* retention.ms=..1h"):
        assert administer.configure(port, administer.BROKER, "", key, value) == "NONE"
    source.topic("t", {"retention.ms": -1})
    source.log("t").fill(1)
    assert Link(target, "any").create(source, "t").wait_copied("t")


@pytest.mark.long
def test_hundreds_of_topics_are_copied_and_promoted(sites):
    source, target = sites(ONE, ONE)
    topics = [f"t{i}" for i in range(450)]
    source.client.ask("create_topics", 4, timeout_ms=60000, topics=[
        {"name": t, "num_partitions": 2, "replication_factor": 1} for t in topics])
    for topic in topics[::50]:
        source.log(topic, 1).fill(1)
    link = Link(target, "many").create(source, ".*")
    link.wait(lambda: [m["state"] for m in link.describe()["mirrors"].values()] ==
              [COPYING] * len(topics), "all are mirrors")
    link.ask(PROMOTE)
    link.wait(lambda: all(m["ends"] for m in link.describe()["mirrors"].values()), "all end")
    assert {t: m["ends"] for t, m in link.describe()["mirrors"].items()} == {
        t: [0, int(i % 50 == 0)] for i, t in enumerate(topics)}


def test_transactions_stay(source, target, link, name):
    log, mirror = source.topic(name), target.log(name)
    first, second = (source.client.producer(f"{name}-{i}") for i in range(2))
    log.fill(2, first).fill(2, second).fill(1).end(first, commits=False)
    link.wait_copied(name)
    assert mirror.read() == []  # the second is open
    log.end(second)
    link.wait_copied(name)
    assert mirror.read() == sorted(log.records.items()) and list(log.records) == [4, 2, 3]


def test_a_mirror_refuses_producers_and_names_the_link(source, target, link, name):
    source.topic(name).fill(1)
    link.wait_copied(name)
    for state in COPYING, STOPPED:
        link.wait_state(name, state)
        response = produce(target, name, kwire.batch([b"own"]))
        assert error_of(response) == "POLICY_VIOLATION"
        assert f"mirror of the link {link.name}" in response["error_message"]
        if state == COPYING:
            source.delete(name)
    assert target.log(name).offset(LATEST) == 1


def test_new_topics_and_partitions_follow(source, target, link, name):
    source.topic("other-" + name)
    source.topic(name, partitions=2)
    assert link.wait_state(name, COPYING)["partition_count"] == 2
    source.client.ask("create_partitions", 1, timeout_ms=30000,
                      topics=[{"name": name, "count": 4}])
    source.log(name, 3).fill(2)
    assert len(link.wait_copied(name, 3)) == 2
    assert ("other-" + name, 0) not in target.nodes[0].partitions()


def test_a_topic_of_the_target_is_left_alone(source, target, link, name):
    own = target.topic(name).fill(1)
    source.topic(name).fill(3)
    link.wait(lambda: f"{name} is not mirrored" in str(link.describe()["troubles"]), "a trouble")
    own.fill(1).check()
    assert not link.mirror(name)


def test_settings_follow_unless_the_link_fixes_them(source, target, link, name):
    def wait_for(value):
        link.wait(lambda: target.client.settings(TOPIC, name, key) == {value}, value)

    key = "retention.ms"
    log = source.topic(name, {key: 111111111, "cleanup.policy": "compact,delete"})
    link.wait_state(name, COPYING)
    first = administer.settings(target.nodes[0].port, TOPIC, name)
    assert (first[key], first["cleanup.policy"]) == ("111111111", "compact,delete")
    log.configure({key: None})
    wait_for("604800000")
    link.ask(ALTER, settings=[{"name": key, "value": "-1"}])
    wait_for("-1")
    log.configure({key: 222222222})
    link.wait_round(name)
    assert target.client.settings(TOPIC, name, key) == {"-1"}
    link.ask(ALTER, settings=[{"name": key, "value": None}])
    wait_for("222222222")


def test_offsets_of_groups_follow_forwards_and_backwards(source, target, link, name):
    source.topic(name).fill(9)
    source.client.commit("other-" + name, name, 3)
    for offset in 4, 9, 2:
        source.client.commit(name, name, offset)
        link.wait_offset(name, name, offset)
        link.wait_round(name)
    assert target.client.committed("other-" + name, name) == -1


def test_the_start_of_the_log_follows(source, target, link, name):
    log = source.topic(name).fill(6)
    link.wait_copied(name)
    log.delete_records(4)
    link.wait(lambda: target.log(name).offset(EARLIEST) == 4, "the mirror begins at 4")


def test_a_paused_link_copies_nothing(source, target, link, name):
    log = source.topic(name).fill(2)
    link.wait_copied(name)
    link.pause()
    assert link.describe()["is_paused"]
    log.fill(3)
    source.topic(name + "-new")
    witness = Link(target, name + "-witness").create(source, "witness-.*", groups="none")
    witness.wait_round("witness")
    witness.remove()
    assert target.log(name).offset(LATEST) == 2 and not link.mirror(name + "-new")
    assert "paused" in link.refusal(PROMOTE)
    link.ask(RESUME)
    link.wait_copied(name)
    link.wait_state(name + "-new", COPYING)


@pytest.mark.long
def test_the_rate_limits_a_link_until_it_is_lifted(source, link, name):
    link.pause()
    source.topic(name)
    kcat(source.nodes[0], "-P", "-t", name, "-X", "batch.size=20000",
         stdin=("x" * 999 + "\n") * 20000)
    link.ask(ALTER, rate=200000)
    began = time.monotonic()
    link.ask(RESUME)
    link.wait_end(name, 1000)
    copied = link.describe()["bytes"]
    assert copied <= 200000 * (time.monotonic() - began + 2)
    link.ask(ALTER, rate=0)
    link.wait_copied(name)


def test_delete_waits_for_the_mirrors_and_keeps_their_topics(source, target, link, name):
    source.topic(name).fill(2)
    copied = link.wait_copied(name)
    assert f"{name} is still a mirror" in link.refusal(DELETE)
    link.remove()
    assert link.describe() is None and "there is no link" in link.refusal(PAUSE)
    put(target, name, None, b"own")
    assert batches_of(target, name)[:2] == copied


@pytest.mark.long
def test_a_deleted_mirror_is_copied_anew(source, target, link, name):
    source.topic(name).fill(3)
    link.wait_copied(name)
    old = target.client.topic_id(name)
    target.delete(name)
    link.wait(lambda: target.client.topic_id(name) != old, "another topic")
    link.wait_copied(name)


def test_wrong_links_are_refused(source, target, link, name):
    other, fields = Link(target, "other"), link.fields_for(source)
    assert "already" in link.refusal(CREATE, topics="x", **fields)
    assert "regular expression" in other.refusal(CREATE, topics="(", **fields)
    assert "this cluster" in other.refusal(CREATE, topics="x", **other.fields_for(target))
    assert "no mirror" in link.refusal(FAILOVER, name)
    assert other.describe() is None


@pytest.mark.long
def test_a_chain_of_two_links(source, target, link, name, sites):
    (third,) = sites(ONE)
    further = Link(third, "further").create(target, name, groups=name)
    log = source.topic(name).fill(3).fill(2, source.client.producer(name))
    source.client.commit(name, name, 2)
    further.wait_end(name, 5)
    further.wait_offset(name, name, 2)
    assert batches_of(third, name) == batches_of(source, name)

    # The end of the first mirror reaches the second one as records.
    link.end(FAILOVER)
    own = target.log(name).fill(2)
    further.wait_copied(name)
    assert third.log(name).read() == sorted({**log.records, **own.records}.items())
    further.end(FAILOVER)
    assert len(third.log(name).fill(1).read()) == 6
