# SPDX-License-Identifier: Apache-2.0
"""The server's own files and the golden directories. test_takeover.py tests directories that are
shared with Apache's servers."""
import itertools
import json
import os
import time

import pytest

import harness
import timeouts
import zk
from writer import CONFIG, Writer, assert_same_state, state_of

DISK = os.path.join(harness.GOLDEN, "disk")
CONFIG_NODE = "/zookeeper/config"


def test_own_files_again_and_again(make_server):
    """Every restart, by SIGTERM and by kill in turn, restores the same state."""
    server = make_server(CONFIG)
    writer = Writer(server, "/p")
    writer.write()
    before = state_of(server, writer.sessions)
    for n in range(6):
        server.restart(kill=n % 2 == 0)
        assert_same_state(before, state_of(server, writer.sessions))


def test_counters_go_on_after_a_restart(make_server):
    server = make_server(CONFIG)
    with zk.Conn(server.port) as c:
        c.create("/p")
        for _ in range(5):
            c.create("/p/s-", flags=zk.SEQUENTIAL)
        c.delete("/p/s-0000000004")
        zxid = c.ping()
    server.restart(kill=True)
    with zk.Conn(server.port) as c:
        assert c.ping() == zxid + 2             # the end of one session and the start of the next
        assert c.create("/p/s-", flags=zk.SEQUENTIAL) == "/p/s-0000000005"


# -- golden directories

def golden_tree(folder):
    with open(os.path.join(DISK, folder, "tree.json"), encoding="utf-8") as f:
        return json.load(f)


def golden_state(tree):
    nodes = {}
    for n in tree["nodes"]:
        stat = zk.Stat(
            int(n["czxid"], 16), int(n["mzxid"], 16), n["ctime"], n["mtime"], n["version"],
            n["cversion_client"], n["aversion"], signed(int(n["ephemeralOwner_client"], 16)),
            n["dataLength"], n["numChildren"], int(n["pzxid"], 16))
        data = None if n["data_hex"] is None else bytes.fromhex(n["data_hex"])
        nodes[n["path"]] = (data, stat, [(a["perms"], a["scheme"], a["id"]) for a in n["acl"]])
    return nodes


def signed(v):
    return v - (1 << 64) if v >> 63 else v


def check_golden(server, tree):
    """Compares the loaded tree. The reading session is one of the loaded files, so that nothing
    changes."""
    expected = golden_state(tree)
    sessions = [(signed(int(s["sessionId"], 16)), s["timeout"]) for s in tree["sessions"]]
    assert int(server.srvr()["Zxid"], 16) == int(tree["lastProcessedZxid"], 16)
    assert int(server.srvr()["Node count"]) == len(expected) + 1
    if sessions:
        sid = sessions[0][0]
        conn = zk.Conn(server.port, session=(sid, zk.session_password(sid)), timeout_ms=30000)
    else:
        conn = zk.Conn(server.port)
    assert conn.auth("digest", b"super:secret") == 0
    got = zk.tree(conn)
    conn.drop()
    assert sorted(got) == sorted(expected)
    for path, node in expected.items():
        if path == CONFIG_NODE:
            continue                # it has the membership of the ensemble that wrote the files
        assert got[path] == node, path
    for sid, _ in sessions:
        renewed = zk.Conn(server.port, session=(sid, zk.session_password(sid)), timeout_ms=30000)
        assert renewed.session_id == sid
        renewed.drop()


def standalone_on(make_server, *folders, only=None):
    """Creates a server that will start on a copy of golden files."""
    server = make_server(dict(CONFIG, tickTime=10000), start=False)
    for folder in folders:
        server.load_directory(os.path.join(DISK, folder))
    if only is not None:
        for name in os.listdir(server.version_dir):
            if not only(name):
                os.unlink(os.path.join(server.version_dir, name))
    return server


TREES = [".", "log-3.5.10-leader", "log-3.9.5-follower", "reconfig"]


@pytest.mark.parametrize("folder", TREES)
def test_golden_directory(make_server, folder):
    server = standalone_on(make_server, folder)
    server.start()
    check_golden(server, golden_tree(folder))


SNAPSHOTS = sorted(n for n in os.listdir(DISK) if n.startswith("snapshot."))


@pytest.mark.parametrize("name", SNAPSHOTS)
def test_golden_any_snapshot_with_the_logs(make_server, name):
    server = standalone_on(make_server, ".",
                           only=lambda n: n == name or n.startswith("log."))
    server.start()
    check_golden(server, golden_tree("."))


VARIANTS = sorted(os.listdir(os.path.join(DISK, "variants")))


@pytest.mark.parametrize("variant", VARIANTS)
def test_golden_snapshot_of_each_version(make_server, variant):
    server = standalone_on(make_server, os.path.join("variants", variant))
    server.start()
    check_golden(server, golden_tree("."))


def test_golden_fuzzy_snapshot_compressed(make_server, tmp_path):
    """The snapshot is compressed with gzip, as with snapshot.compression.method=gz."""
    import gzip
    server = standalone_on(make_server, ".", only=lambda n: n.startswith("log."))
    with open(os.path.join(DISK, "snapshot.100000032"), "rb") as f:
        packed = gzip.compress(f.read())
    with open(os.path.join(server.version_dir, "snapshot.100000032.gz"), "wb") as f:
        f.write(packed)
    server.start()
    check_golden(server, golden_tree("."))


def test_golden_digest_is_right(make_server):
    """The server checks Apache's recorded digests when it loads the files, and all match."""
    server = standalone_on(make_server, ".")
    server.start()
    assert server.mntr()["zk_digest_mismatches_count"] == "0"
    assert "mismatch" not in server.stderr_text().lower()


def test_golden_directory_is_written_on(make_server):
    """A standalone server continues on the directory of an ensemble member, also after a
    restart."""
    server = standalone_on(make_server, ".")
    server.start()
    writer = Writer(server, "/more")
    writer.write()
    before = state_of(server, writer.sessions)
    server.restart(kill=True)
    assert_same_state(before, state_of(server, writer.sessions))


# -- snapshots and purge

def test_snapshots_are_taken_and_old_files_purged(make_server):
    server = make_server(dict(CONFIG, **{"autopurge.snapRetainCount": 3,
                                         "autopurge.purgeInterval": 1}))
    with zk.Conn(server.port) as c:
        c.create("/p")
        names = itertools.count()

        def enough():
            """Writes more, because the transactions during a snapshot do not start another one."""
            for _ in range(100):
                c.send(zk.CREATE, zk.create_request(f"/p/{next(names)}", b"x" * 100))
            for _ in range(100):
                assert c.recv_reply().err == 0
            return len(server.snapshot_files()) >= 5

        harness.poll_until(enough, 10, "snapshots")
        before = state_of(server)
    server.restart()
    # Both programs also purge at start.
    harness.poll_until(lambda: len(server.snapshot_files()) <= 4, 10, "purge")
    assert_same_state(before, state_of(server))
    server.restart(kill=True)
    assert_same_state(before, state_of(server))


@harness.best_of_three
def test_snapshot_does_not_stop_the_service(make_server):
    """While a snapshot of 100,000 nodes is written, requests are answered as fast as before."""
    server = make_server(dict(CONFIG, snapCount=20000, preAllocSize=4096))
    conn, reader = zk.Conn(server.port, io_timeout_s=30), zk.Conn(server.port)
    conn.create("/p")
    worst_ms = 0.0
    for start in range(0, 100000, 1000):
        conn.send(zk.MULTI, zk.multi_request(
            [(zk.CREATE, zk.create_request(f"/p/{n}", b"x" * 50))
             for n in range(start, start + 1000)]))
        begin = time.monotonic()
        reader.exists("/p")
        worst_ms = max(worst_ms, (time.monotonic() - begin) * 1000)
        assert conn.recv_reply().err == 0
    for n in range(30000):
        conn.send(zk.SET_DATA, zk.ustr("/p/5") + zk.buf(b"y") + zk.i32(-1))
        if n % 100 == 99:
            for _ in range(100):
                assert conn.recv_reply().err == 0
            begin = time.monotonic()
            reader.exists("/p")
            worst_ms = max(worst_ms, (time.monotonic() - begin) * 1000)
    harness.poll_until(lambda: len(server.snapshot_files()) >= 2, 20, "a snapshot")
    with timeouts.limit():
        assert worst_ms < 1000
    conn.drop()
    reader.drop()
    server.restart(kill=True)
    with zk.Conn(server.port) as c:
        assert c.exists("/p").num_children == 100000
        assert c.get("/p/5")[1].version == 30000


def test_files_have_apaches_names_and_heads(make_server):
    server = make_server(CONFIG)
    with zk.Conn(server.port) as c:
        c.create("/a")
    server.stop()
    logs, snapshots = server.log_files(), server.snapshot_files()
    assert [os.path.basename(p) for p in logs] == ["log.1"]
    assert os.path.basename(snapshots[0]) == "snapshot.0"
    with open(logs[0], "rb") as f:
        assert f.read(16) == b"ZKLG" + zk.i32(2) + zk.i64(0)
    for path in snapshots:
        with open(path, "rb") as f:
            data = f.read()
        assert data[:16] == b"ZKSN" + zk.i32(2) + zk.i64(-1)
        assert data[-5:] == b"\0\0\0\1/"


@pytest.mark.reeve_only("it needs an explicit switch to start without a snapshot")
def test_log_without_any_snapshot_is_refused_with_a_clear_error(make_server):
    server = standalone_on(make_server, ".", only=lambda n: n.startswith("log."))
    server.start(wait=False)
    assert server.wait_exit() != 0
    assert "snapshot" in server.stderr_text()


def test_log_without_any_snapshot_and_trust_empty(make_server):
    server = make_server(dict(CONFIG, **{"snapshot.trust.empty": "true"}))
    with zk.Conn(server.port) as c:
        c.create("/a")
    server.stop()
    for path in server.snapshot_files():
        os.unlink(path)
    server.start()
    with zk.Conn(server.port) as c:
        assert c.exists("/a") is not None


def test_foreign_files_are_left_alone(make_server):
    server = make_server(CONFIG)
    names = ["notes.txt", "log.backup", "snapshot.old.bak"]
    for name in names:
        with open(os.path.join(server.version_dir, name), "w", encoding="utf-8") as f:
            f.write("mine")
    with zk.Conn(server.port) as c:
        c.create("/a")
    server.restart()
    with zk.Conn(server.port) as c:
        assert c.exists("/a") is not None
    for name in names:
        assert os.path.exists(os.path.join(server.version_dir, name))
