# SPDX-License-Identifier: Apache-2.0
"""Tiered segments stay in the bucket while a kept restore point needs them."""
import time

import kshell
import stores
from points import POINTS, QUICK_ROUNDS, names_in, wait_saved
from tiered import KEEPS_LOCAL, MANIFEST, SEGMENT_BYTES, TieredCluster

RETENTION = "remote.log.backup.retention.ms"


def test_segments_outlive_each_kind_of_deletion_until_the_points_expire(tmp_path):
    with (stores.FaultyS3(tmp_path / "store") as store,
          TieredCluster(tmp_path, ["broker,controller"], {**QUICK_ROUNDS, RETENTION: 3600_000},
                        store) as c):
        shell = kshell.Shell(c.start().addresses)
        trimmed, expired, purged = (c.topic(n).fill(25) for n in ("trimmed", "expired", "purged"))
        untiered = c.topic("untiered", {**KEEPS_LOCAL, "remote.log.backup.enable": "true"}).fill(25)
        held = [trimmed, expired, purged, untiered]
        unsaved = c.topic("unsaved", {"remote.log.backup.enable": "False"}).fill(25)
        assert [log.wait_uploaded() for log in (*held, unsaved)] == [20] * 5
        wait_saved(*held)

        trimmed.delete_records(20)
        expired.configure({"retention.bytes": SEGMENT_BYTES})
        untiered.configure({"remote.storage.enable": "false",
                            "remote.log.delete.on.disable": "true"})
        shell.ok("topic", "delete", "purged", "--purge", "--yes")
        expired.wait_start(10)
        shell.ok("topic", "delete", "unsaved", "--purge", "--yes")
        c.wait(lambda: not unsaved.objects(), "what no point has goes")
        assert [log.remote() for log in held] == [[0, 10]] * 4
        assert not [name for verb, name in store.seen() if verb == "DELETE" and POINTS in name]
        shell.ok("status")
        shell.ok("tier", "verify")

        c.stop()
        c.set({RETENTION: 1000})
        c.start()
        c.wait(lambda: [len(log.objects(MANIFEST)) for log in held] == [0, 1, 0, 0], c.objects)
        expired.check(10)
        untiered.check()


def test_turning_the_backup_off_leaves_its_points_whole_until_they_expire(tmp_path):
    with TieredCluster(tmp_path, ["broker,controller"], {**QUICK_ROUNDS, RETENTION: 3000}) as c:
        trimmed = c.start().topic("trimmed").fill(25)
        trimmed.wait_offloaded()
        wait_saved(trimmed)
        c.stop()
        c.set({"remote.log.backup.max.lag.ms": -1})
        began = time.monotonic()
        c.start()
        trimmed.delete_records(20)
        c.wait(lambda: not trimmed.objects(MANIFEST), "the segments go")
        assert time.monotonic() - began >= 3
        c.wait(lambda: not names_in(c.store, POINTS), "the points go")
