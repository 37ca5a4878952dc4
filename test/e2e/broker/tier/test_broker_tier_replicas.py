# SPDX-License-Identifier: Apache-2.0
"""Replicas of tiered topics are added, emptied and moved, and leaders and controllers are out of
date."""
import contextlib
import os
import shutil
import signal
import subprocess
import time

import harness
import kclient
import kshell
import pytest
import stores
import timeouts
from administer import move_logs
from cluster import EMBEDDED, OWN, ZOOKEEPER
from tiered import (
    FIRST_LOCAL,
    KEEPS_LOCAL,
    LOG,
    NO_HISTORY,
    SEGMENT_BYTES,
    TieredCluster,
)

FOLLOWS_LAST = "follower.fetch.last.tiered.offset.enable"
MODES = {"combined": (OWN, ["broker,controller"] * 3, None),
         "embedded": (EMBEDDED, ["broker"], None),
         "on-reeved": (ZOOKEEPER, ["broker"] * 3, "reeve"),
         "on-zookeeper": (ZOOKEEPER, ["broker"] * 3, "apache")}


@pytest.mark.parametrize("follows_last", ["false", *harness.long("true")])
def test_a_new_replica_copies_only_the_tail_and_serves_everything(tier, follows_last):
    first, second, new = tier.brokers
    log = tier.topic(f"tail-{follows_last}", {"local.retention.bytes": 2 * SEGMENT_BYTES},
                     [first.id, second.id]).fill(15)
    log.lead(second)  # the new replica has to learn of both epochs
    log.fill(40).wait_uploaded()
    log.wait(lambda: log.offset(FIRST_LOCAL) == 30, "the local retention")
    own, key = kclient.Client([new]), (kclient.BROKER, str(new.id), FOLLOWS_LAST)
    own.configure(*key, follows_last)
    log.wait(lambda: own.settings(*key) == {follows_last}, FOLLOWS_LAST)
    log.move(second, new)
    own.configure(*key, None)
    assert log.local(new)[0] == (50 if follows_last == "true" else 30)
    assert not log.requests("GET", LOG)

    epochs = [{"topic": log.topic, "partitions": [{"partition": 0, "leader_epoch": 0}]}]
    before = log.ask("offset_for_leader_epoch", 3, replica_id=-1, topics=epochs)
    log.lead(new)
    assert log.ask("offset_for_leader_epoch", 3, replica_id=-1, topics=epochs) == before
    log.fill(20).wait_uploaded()
    log.check()
    assert log.offset(0) == 0


def test_producers_and_transactions_outlive_the_loss_of_a_disk(tier):
    """The last batch of the idempotent producer is only in the bucket."""
    log, emptied = tier.topic("emptied"), tier.brokers[2]
    quiet, lost, kept = map(log.client.producer, (None, "lost", "kept"))
    log.fill(1).fill(3, quiet).fill(12, lost).end(lost, commits=False)
    log.fill(10).fill(3, kept).fill(3, lost).fill(10)
    log.wait(lambda: log.offset(FIRST_LOCAL) == 20, "all before the open transactions is remote")
    emptied.wipe()
    emptied.start()
    log.lead(emptied)
    assert log.local(emptied)[0] == 20
    assert log.append(quiet, 2, log.records[3]) == 3  # a retry
    assert log.fetch(20)["last_stable_offset"] == 27
    log.fill(1, quiet).fill(1, kept).end(kept)
    log.end(lost, commits=False)
    log.wait_offloaded()
    log.check()


@pytest.mark.long
def test_a_new_replica_waits_for_a_store_that_is_down(tier):
    first, second, new = tier.brokers
    log = tier.topic("patient", replicas=[first.id, second.id]).fill(25)
    log.wait_offloaded()
    with log.failing(stores.DOWN, "GET"):
        log.client.ask("alter_partition_reassignments", 0, timeout_ms=30000, topics=[
            {"name": log.topic, "partitions": [{"replicas": [new.id, first.id]}]}])
        log.wait(lambda: log.requests("GET"), "it asks the store")
        log.fill(10)
        assert new.id not in first.partitions()[log.topic, 0]["isr_nodes"]
    log.move(new, first)
    log.check()


@pytest.mark.long
def test_a_follower_whose_end_has_left_the_disk_of_the_leader(tier):
    log, behind = tier.topic("behind").fill(15), tier.brokers[2]
    behind.stop()
    assert log.fill(30).wait_offloaded() == 40
    behind.start()
    log.lead(behind)
    assert log.local(behind) == [40]
    log.check()


@pytest.mark.long
def test_a_log_moves_to_another_disk(tier):
    log, node = tier.topic("moving").fill(35), tier.brokers[0]
    log.wait_offloaded()
    (before,) = node.folders("moving-0")
    other = before.parent.with_name("a" if before.parent.name == "b" else "b")
    assert move_logs(node.port, other, [0], log.topic)
    log.wait(lambda: node.folders("moving-0") == [other / "moving-0"], "the move")
    log.check()
    log.fill(10).wait_offloaded()
    node.restart(kill=True)
    log.lead(node)
    log.check()


def test_a_change_of_leader_lists_no_bucket_and_copies_nothing_again(tier):
    log = tier.topic("unlisted").fill(35)
    log.wait_offloaded()
    before = len(tier.store.seen())
    for node in reversed(tier.brokers):
        log.lead(node)
        log.fill(10).wait_offloaded()
        log.check()
    assert not [name for verb, name in tier.store.seen()[before:]
                if verb == "LIST" and not name.startswith(".reeve/")]
    assert len(log.requests("PUT", LOG)) == 6


@pytest.mark.long
@harness.best_of_three
def test_a_deposed_leader_deletes_nothing(tier):
    """While it stands still, the records expire by the only retention.ms that it knows."""
    old, *others = tier.brokers
    written = int(time.time())
    log = tier.topic(f"deposed-{time.time_ns()}").fill(35, time_ms=written * 1000)
    log.wait_offloaded()
    copied = set(log.objects())
    expiry = int(time.time()) + 6
    log.configure({"retention.ms": (expiry - written) * 1000})
    old.process.send_signal(signal.SIGSTOP)
    try:
        log.client = kclient.Client(others)
        log.wait(lambda: log.leader() is not old or log.client.configure(
            kclient.TOPIC, log.topic, "retention.ms", "-1"), "a new leader")
        with timeouts.limit():
            assert log.offset(0) == 0, "the records have expired before their setting changed"
        log.wait(lambda: time.time() > expiry, "the old time is over")
    finally:
        old.process.send_signal(signal.SIGCONT)
    tier.settle()
    log.fill(10).wait_uploaded()
    log.check()
    log.lead(old)
    log.fill(10).wait_uploaded()
    log.check()
    # On waking it may begin a copy that it does not finish. The new leader clears that away.
    assert copied and not copied & set(log.requests("DELETE"))
    assert log.remote()[:4] == [0, 10, 20, 30]


@pytest.mark.long
def test_restored_controllers_delete_nothing(tmp_path):
    """Their backup lacks one topic, and has another one as it was before it became tiered."""
    def reeve(*args):
        subprocess.run([kshell.BIN, *args], check=True, timeout=60)

    with TieredCluster(tmp_path, ["controller", "broker"]) as c:
        controller, broker = c.start().nodes
        known = c.topic("known").fill(25)
        plain = c.topic("plain", KEEPS_LOCAL | {"remote.storage.enable": None}).fill(25)
        known.wait_offloaded()
        reeve("backup", controller.file, tmp_path / "backup")
        plain.configure({"remote.storage.enable": "true", "local.retention.bytes": 1})
        logs = known.fill(10), plain, c.topic("unknown").fill(25)
        assert [log.wait_offloaded() for log in logs] == [30, 20, 20]
        before = {name for log in logs for name in log.objects()}

        c.kill()
        shutil.rmtree(controller.data)
        os.makedirs(controller.data)
        reeve("restore", tmp_path / "backup", controller.data)
        c.start()
        known.fill(10).wait_offloaded()
        broker.restart()
        known.fill(10).wait_offloaded()
        known.check()
        plain.configure({"remote.storage.enable": "true"})
        plain.check()
        assert before <= set(c.objects())


@pytest.mark.long
@pytest.mark.parametrize("mode", MODES)
def test_the_life_of_a_topic_in_each_mode(tmp_path, mode):
    mode, roles, kind = MODES[mode]
    with contextlib.ExitStack() as stack:
        service = kind and harness.Server(kind, tmp_path / "service")
        if service:
            stack.callback(service.kill)
            service.start()
        session = {"zookeeper.session.timeout.ms" if kind else "broker.session.timeout.ms": 4000}
        c = stack.enter_context(TieredCluster(tmp_path, roles, NO_HISTORY | session, mode=mode,
                                              service=service))
        log = c.start().wait_brokers_known().topic("life").fill(35)
        log.wait_offloaded()
        log.leader().restart(kill=True)
        log.fill(10).wait_offloaded()
        log.check()
        log.delete_records(15)
        log.wait_remote(10, 20, 30)
        log.client.ask("delete_topics", 4, lambda: c.administrator().port,
                       topic_names=[log.topic], timeout_ms=60000)
        log.wait_remote()
        c.stop()
