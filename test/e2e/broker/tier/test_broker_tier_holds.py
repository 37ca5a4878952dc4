# SPDX-License-Identifier: Apache-2.0
"""Tiered segments stay in the bucket while a kept restore point needs them."""
import kshell
import stores
from points import POINTS, QUICK_ROUNDS, wait_saved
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
