# SPDX-License-Identifier: Apache-2.0
"""A replica that is behind becomes the leader, and first takes what the bucket has."""
import kshell
import pytest
import stores
from points import COMPACTED, PACKS, PLAIN, QUICK_ROUNDS, wait_saved
from tiered import LATEST, TieredCluster

SETTINGS = {**QUICK_ROUNDS, "auto.leader.rebalance.enable": "false", "min.insync.replicas": 1,
            "broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500}

OPTED_IN = {**PLAIN, "remote.log.backup.enable": "true"}


@pytest.fixture
def c(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path, ["controller", *["broker"] * 3], SETTINGS, store) as cluster):
        yield cluster.start().wait_brokers_known()


def elect_the_stale(c, logs):
    first, stale, _ = c.brokers
    first.stop()
    stale.start()
    for log in logs:
        kshell.Shell(c.addresses).ok("topic", "elect", log.topic, "--unclean", "--yes")


def test_an_unclean_leader_loses_only_what_the_backup_lacks(c):
    first, stale, _ = c.brokers
    kinds = {"tiered": {}, "compacted": {**COMPACTED, "min.compaction.lag.ms": 3600_000},
             "trimmed": OPTED_IN, "claimed": OPTED_IN,
             "unsaved": {"remote.log.backup.enable": "false"}}
    logs = [c.topic(name, settings, [first.id, stale.id]).fill(3, key=b"k")
            for name, settings in kinds.items()]
    tiered, compacted, trimmed, claimed, unsaved = logs
    stale.stop()
    for log in logs:
        log.fill(22, key=b"k")
    me = claimed.client.producer("open")
    claimed.fill(1, me, key=b"k")
    trimmed.delete_records(12)
    assert tiered.wait_offloaded() == unsaved.wait_offloaded() == 20
    wait_saved(*logs[:4])
    wait_saved(trimmed, start=12)

    with c.store.failing(stores.DOWN, lambda verb, name: verb == "PUT" and PACKS in name):
        claimed.fill(1, key=b"k")
        elect_the_stale(c, logs)
        assert [log.offset(LATEST) for log in logs] == [25, 25, 25, 26, 20]
    unsaved.records = {at: unsaved.records[at] for at in range(20)}
    tiered.fill(1).check()
    trimmed.check(12)
    unsaved.check()
    losses = kshell.Shell(c.addresses).run("loss", "list", "--json").stdout.decode()
    assert losses.count('"extended"') == len(logs), losses

    first.start()
    claimed.wait(lambda: claimed.offset(LATEST) == 27, "the longer log wins")
    claimed.end(me)
    claimed.check()
    assert "[unclean_election]" not in first.log()
    compacted.check()


@pytest.mark.long
def test_it_leads_without_a_store_that_hangs(c):
    first, stale, _ = c.brokers
    log = c.topic("hurried", COMPACTED, [first.id, stale.id]).fill(3, key=b"k")
    stale.stop()
    wait_saved(log.fill(3, key=b"k"))
    with c.store.failing(stores.HANG):
        elect_the_stale(c, [log])
        assert log.offset(LATEST) == 3
    assert "leads from offset 3 without those in the bucket" in stale.log()
