# SPDX-License-Identifier: Apache-2.0
"""The restore points in the bucket of a TieredCluster, and clusters that are restored from them.

    wait_saved(c, log)                                  # the newest point has all its records
    with restored(tmp_path, copy_of(c.store, tmp_path)) as new:
        moved(log, new).check()
"""
import contextlib
import json
import tempfile
import time

import kshell
import kwire
import stores
from histories.codecs import unpack_zstd
from tiered import LATEST, Log, TieredCluster

PACKS, POINTS = ".reeve/backup/packs/", ".reeve/backup/points/"
OWNER, ALIVE = ".reeve/owner", ".reeve/alive"
WHOLE, OFFLINE = 0, 1
QUICK_ROUNDS = {"remote.log.backup.max.lag.ms": 200, "auto.create.topics.enable": "false"}
PLAIN = {"remote.storage.enable": None, "local.retention.bytes": None, "retention.ms": None}
COMPACTED = {**PLAIN, "cleanup.policy": "compact"}


def names_in(store, folder):
    return [name for name in store.names() if name.startswith(folder)]


def newest(store):
    """The struct backup_point, or None."""
    while names := names_in(store, POINTS):
        with contextlib.suppress(FileNotFoundError):  # it has just expired
            data = store.get(max(names))
            plain = unpack_zstd(data[12:-4], int.from_bytes(data[8:12], "big"))
            return kwire.Reader(plain, 0, True).struct("backup_point")
    return None


def saved(log):
    """The struct backup_partition of a Log in the newest point, or None."""
    point = newest(log.cluster.store) or {"topics": []}
    return next((t["partitions"][log.index] for t in point["topics"]
                 if t["name"] == log.topic and log.index < len(t["partitions"])), None)


def packs_of(log):
    """The names of the objects that have its extents in the newest point."""
    wanted = {(x["round"], x["nonce"]) for x in saved(log)["saved"]["extents"] if x["size"]}
    return [name for name in names_in(log.cluster.store, PACKS)
            if tuple(map(int, name.removeprefix(PACKS).split("-"))) in wanted]


def wait_saved(*logs, start=None):
    """Waits until the newest point has all records of these."""
    def has(log):
        part = saved(log)
        return (part and (part["gap"], part["saved"]["end"]) == (WHOLE, log.offset(LATEST)) and
                start in (None, part["log"]["start"]))
    logs[0].wait(lambda: all(map(has, logs)), "the backup is complete")


def wait_all_saved(c):
    """Waits until `tier status` says that all backups are newer than this call."""
    def lags():
        shown.update(json.loads(kshell.Shell(c.addresses).run("tier", "status", "--json").stdout))
        return [lag for lag in (*(b["metadata_backup_lag_ms"] for b in shown["brokers"]),
                                *(t["tier"]["backup_lag_ms"] for t in shown["topics"] if t["tier"]))
                if lag is not None]

    def are_newer():
        passed_ms = (time.monotonic() - began) * 1000
        return (known := lags()) and max(known) < passed_ms

    shown = {}
    # Before the first point, a lag counts from when its broker could have begun one.
    c.wait(lambda: lags() and any(
        b["metadata_backup_lag_ms"] is not None for b in shown["brokers"]), lambda: shown)
    began = time.monotonic()
    c.wait(are_newer, lambda: shown)


def crc32c(data):
    value = 0xffffffff
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ 0x82f63b78 * (value & 1)
    return value ^ 0xffffffff


def long_ago(claim):
    """The same claim an hour earlier and with a short lease, so that a restore need not wait."""
    fields = dict(line.split("=", 1) for line in claim.decode().splitlines()[:-1])
    fields.update({"written.ms": int(fields["written.ms"]) - 3600_000, "lease.ms": 1})
    text = "".join(f"{key}={value}\n" for key, value in fields.items()).encode()
    return text + f"crc32c={crc32c(text)}\n".encode()


def copy_of(store, folder, kind=stores.Folder):
    """Another store, with the objects of one moment. Its owner has long been silent."""
    objects, names = {}, None
    while names != (names := store.names()) or set(names) - set(objects):
        for name in set(names) - set(objects):
            with contextlib.suppress(FileNotFoundError):
                objects[name] = store.get(name)
    copy = kind(tempfile.mkdtemp(prefix="bucket", dir=folder))
    for name in names:
        copy.put(name, long_ago(objects[name]) if name in (OWNER, ALIVE) else objects[name])
    return copy


@contextlib.contextmanager
def empty_cluster(folder, store, nodes=1, **settings):
    with TieredCluster(tempfile.mkdtemp(prefix="cluster", dir=folder),
                       ["broker,controller", *["broker"] * (nodes - 1)],
                       {**QUICK_ROUNDS, **settings}, store) as c:
        yield c.start().wait_brokers_known()


def restore(c, *args, code=0):
    """Returns the report of `tier restore`."""
    done = kshell.Shell(c.addresses).run("tier", "restore", "--yes", "--json", *args)
    assert done.returncode == code, (done, c.logs())
    return json.loads(done.stdout)


@contextlib.contextmanager
def restored(folder, store, *args, **more):
    """A new cluster after `tier restore`, whose output is its `report`."""
    with empty_cluster(folder, store, **more) as c:
        c.report = restore(c, *args)
        yield c


def moved(log, c):
    """The same partition in another cluster."""
    new = Log(c, log.topic, log.index)
    new.records, new.written = dict(log.records), log.written
    return new
