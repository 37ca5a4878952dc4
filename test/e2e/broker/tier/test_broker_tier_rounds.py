# SPDX-License-Identifier: Apache-2.0
"""Rounds of the backup when a broker, its clock or the store misbehaves."""
import signal
import time

import kshell
import pytest
import stores
import timeouts
from brokers import preloading
from points import (
    COMPACTED,
    PACKS,
    POINTS,
    QUICK_ROUNDS,
    copy_of,
    empty_cluster,
    moved,
    names_in,
    newest,
    restored,
    wait_all_saved,
    wait_saved,
)
from tiered import TieredCluster

TABLE = {**COMPACTED, "min.compaction.lag.ms": 1 << 40, "min.insync.replicas": 1}
RETENTION = "remote.log.backup.retention.ms"
SOON_S = 28  # a copy that waits for its timeout takes 38 s


def puts(store, folder):
    return sum(verb == "PUT" and folder in name for verb, name in store.seen())


def test_a_start_with_the_clock_a_year_ahead_keeps_the_history(tmp_path):
    with empty_cluster(tmp_path, stores.Folder(tmp_path / "bucket"), **{RETENTION: 3600_000}) as c:
        log = c.topic("users", TABLE)
        for _ in range(3):
            wait_saved(log.fill(1, key=b"k"))
        c.stop()
        history = set(names_in(c.store, (POINTS, PACKS)))
        c.nodes[0].launcher = [*preloading("clock", tmp_path), f"CLOCK_BEHIND_S={-365 * 86400}"]
        c.start()
        for _ in range(3):
            wait_saved(log.fill(1, key=b"k"))
        c.stop()
        c.start()  # now it finds points of that year
        for _ in range(3):
            wait_saved(log.fill(1, key=b"k"))
        assert history <= set(c.objects())


def test_a_store_without_room_for_a_point_gets_no_more_packs_and_loses_its_expired_points(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store,
          empty_cluster(tmp_path, store, **{RETENTION: 2000}) as c):
        log = c.topic("users", TABLE)
        for _ in range(2):
            wait_saved(log.fill(1, key=b"k"))
        with store.failing(stores.FULL, lambda _, name: POINTS in name):
            packs, points = puts(store, PACKS), puts(store, POINTS)
            log.fill(1, key=b"k")
            c.wait(lambda: puts(store, POINTS) > points + 12, "some attempts")
            assert puts(store, PACKS) <= packs + 2
            c.wait(lambda: len(names_in(store, POINTS)) == 1, "the expiry makes room")
            log.fill(1, key=b"k")
        wait_saved(log)
        with restored(tmp_path, copy_of(store, tmp_path)) as new:
            moved(log, new).check()


@pytest.mark.long
@pytest.mark.parametrize("fault", ["frozen", "locked_out"])
def test_one_broker_does_not_hold_up_the_backup_of_the_others(tmp_path, fault):
    settings = {**QUICK_ROUNDS, "broker.session.timeout.ms": 3000}
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path, ["controller", *["broker"] * 3], settings, store) as c):
        for node in c.brokers:
            store.keys[f"key{node.id}"] = stores.SECRET, None
            node.properties[stores.STORAGE + "aws.access.key.id"] = f"key{node.id}"
        c.start().wait_brokers_known()
        logs = {n: c.topic(f"of{n.id}", TABLE, [n.id]).fill(1, key=b"k") for n in c.brokers}
        wait_saved(*logs.values())
        wait_all_saved(c)
        leader = next(n for n in c.brokers if n.id == newest(store)["broker"])
        victim = next(n for n in reversed(c.brokers) if n is not leader)
        logs[leader].client.brokers = [leader]
        if fault == "frozen":
            with store.failing(stores.HANG, lambda verb, name: verb == "PUT" and PACKS in name):
                before = puts(store, PACKS)
                logs[victim].fill(1, key=b"k")
                c.wait(lambda: puts(store, PACKS) > before, "it copies")
                victim.process.send_signal(signal.SIGSTOP)
        else:
            key = store.keys.pop(f"key{victim.id}")
            logs[victim].fill(1, key=b"k")
            c.wait(lambda: b"bucket_owner_unknown" in
                   kshell.Shell(c.addresses).run("status", "--json").stdout, "its lease is over")
        began = time.monotonic()
        for _ in range(2):
            wait_saved(logs[leader].fill(1, key=b"k"))
        with timeouts.limit():
            assert time.monotonic() - began < SOON_S

        if fault == "frozen":
            victim.process.send_signal(signal.SIGCONT)
        else:
            store.keys[f"key{victim.id}"] = key
        c.settle()
        wait_saved(*logs.values())
