# SPDX-License-Identifier: Apache-2.0
"""Servers whose memory has a hard limit: a full tree or a stopped peer ends none of them."""
import contextlib
import itertools
import threading

import ensemble
import harness
import pytest
import zk

pytestmark = pytest.mark.omitif(harness.KIND != "reeve" or harness.MEMORY_FACTOR > 1,
                                reason="neither Java nor a sanitizer starts with so little memory")

SYSTEMERROR = -1
MB = 1 << 20


def limit(mb, kind="data"):
    return ["prlimit", f"--{kind}={mb * MB}"]


def start(make_ensemble, sizes_mb, members="RRR", **config):
    e = make_ensemble(members, config={"syncLimit": 120, "initLimit": 120, "suspicionTimeout": 0,
                                       "forceSync": "no", **config})
    for m, mb in zip(e, sizes_mb):
        m.launcher = limit(mb)
    return e.start(leader=3)


def fill(conn, prefix="/", data=b"", batch=1, flags=0, acl_bytes=0):
    """Creates nodes in pipelined multis until one is refused, and returns their paths."""
    def create(path):
        own = [(zk.ALL, "digest", path + ":" + "x" * acl_bytes)] if acl_bytes else []
        return zk.CREATE, zk.create_request(path, data, zk.OPEN_ACL + own, flags)

    made, numbers, errors = [], itertools.count(), set()
    while not errors:
        for _ in range(4):
            conn.send(zk.MULTI, zk.multi_request([create(f"{prefix}{next(numbers)}")
                                                  for _ in range(batch)]))
        for _ in range(4):
            results = zk.read_multi(conn.recv_reply(60).body)
            made += [value for kind, value in results if kind != "error"]
            errors |= {value for kind, value in results[:1] if kind == "error"}
    assert errors == {SYSTEMERROR}
    return made


def delete(conn, paths):
    for at in range(0, len(paths), 2000):
        ops = [(zk.DELETE, zk.ustr(p) + zk.i32(-1)) for p in paths[at:at + 2000]]
        assert zk.read_multi(conn.call(zk.MULTI, zk.multi_request(ops)).body)[0] == (zk.DELETE,)


def test_the_smallest_server_limits_the_tree(make_ensemble):
    e = start(make_ensemble, [96, 512, 512], snapshotSizeFactor=-1)
    data = bytes(100_000)
    with ensemble.connect(e[3]) as c:
        paths = fill(c, data=data)
        assert 32 * MB < len(paths) * len(data) <= 48 * MB
        ensemble.wait_for(lambda: "SystemError: server 1 allows" in e[3].stderr_text(), 30)
        e[1].kill()
        assert c.err(zk.CREATE, zk.create_request("/more", data * 2)) == SYSTEMERROR
        for _ in range(200):        # more than the leader keeps in memory
            c.set(paths[0], data)
        e[1].start()
        e.wait_serving()
        ensemble.wait_for(lambda: "received and installed" in e[1].stderr_text(), 30)
        delete(c, paths[100:])
        c.create("/more", data * 2)
    e.wait_equal()


@pytest.mark.parametrize("restarts", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_small_observer_leaves_and_returns(make_ensemble, restarts):
    e = start(make_ensemble, [512, 512, 512, 96], "RRRRo", snapCount=50)
    paths = [f"/{i}" for i in range(110 if restarts else 55)]
    with ensemble.connect(e[3]) as c:
        reader = ensemble.connect(e[4])
        for path in paths:
            c.create(path, bytes(1_000_000))
        ensemble.wait_for(lambda: "the tree does not fit" in e[4].stderr_text(), 30)
        with pytest.raises((OSError, zk.Closed)):
            reader.ping()
        reader.drop()
        if restarts:
            e[4].kill()
            e[4].start()
        delete(c, paths[10:])
    e.wait_serving(timeout_s=60)
    e.wait_equal()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["data", "as"])
@pytest.mark.parametrize("shape", [{"batch": 5000}, {"batch": 5000, "flags": zk.EPHEMERAL},
                                   {"data": bytes(1_000_000)}, {"acl_bytes": 50_000}],
                         ids=["tiny", "ephemeral", "large", "acl"])
def test_a_full_server_restarts_and_takes_writes_after_deletions(make_server, kind, shape):
    server = make_server({"snapCount": 40, "forceSync": "no"}, launcher=limit(320, kind))
    with zk.Conn(server.port) as c:
        paths = fill(c, **shape)
    server.restart(kill=True)
    with zk.Conn(server.port) as c:
        delete(c, [] if shape.get("flags") else paths)
        assert len(fill(c, data=bytes(300_000))) > 40


@pytest.mark.long
def test_gaps_that_no_node_fits_into_are_closed(make_server):
    server = make_server({"forceSync": "no"}, launcher=limit(128))
    with zk.Conn(server.port) as c:
        kept = 0
        for size in (1000, 4000, 16_000, 64_000, 256_000, 1_000_000):
            paths = fill(c, f"/{size}-", bytes(size), batch=max(1, 100_000 // size))
            assert kept + len(paths) * size > 0.75 * 64 * MB
            kept += len(paths[::4]) * size
            delete(c, [p for i, p in enumerate(paths) if i % 4])
    server.restart(kill=True)


def test_a_list_that_does_not_fit_is_refused(make_server):
    server = make_server({"forceSync": "no"}, launcher=limit(128))
    with zk.Conn(server.port) as c:
        paths = fill(c, "/" + "n" * 50_000)
        assert c.err(zk.GET_CHILDREN, zk.ustr("/") + zk.boolean(False)) == SYSTEMERROR
        for path in paths[10:]:
            c.delete(path)
        assert len(c.children("/")) == 11


def watch_missing_nodes(conn, prefix, count):
    with contextlib.suppress(OSError, zk.Closed):
        for at in range(0, count, 4000):
            paths = zk.vec([f"{prefix}-{i:0100}" for i in range(at, at + 4000)], zk.ustr)
            conn.call(zk.SET_WATCHES, zk.i64(0) + zk.i32(0) + paths + zk.i32(0))


@pytest.mark.long
@pytest.mark.parametrize("watches_first", [False, True])
def test_a_full_tree_with_watches_and_slow_readers_ends_no_server(make_server, watches_first):
    server = make_server({"forceSync": "no", "maxClientCnxns": 0, "snapCount": 100,
                          "maxSessionTimeout": 300_000}, launcher=limit(320))
    c, *others = [zk.Conn(server.port, timeout_ms=300_000) for _ in range(200)]
    data = bytes(500_000)
    if not watches_first:
        assert len(fill(c, data=data)) * len(data) > 0.7 * 320 * MB
    for i, watcher in enumerate(others[:20]):
        watch_missing_nodes(watcher, f"/w{i}", 20_000)
    if watches_first:
        fill(c, data=data)
        for watcher in others[:20]:
            watcher.ping()
    for reader in others[20:]:
        for _ in range(30):
            reader.send(zk.GET_DATA, zk.ustr("/0") + zk.boolean(False))
    for i in range(200):
        c.set(f"/{i}", data)
    c.create("/lock", flags=zk.EPHEMERAL)
    for conn in [c, *others]:
        conn.drop()


def flood(conn, path):
    """Writes without waiting for responses, until the server stops reading."""
    conn.sock.settimeout(3)
    with contextlib.suppress(OSError):
        for _ in range(150):
            conn.send(zk.SET_DATA, zk.ustr(path) + zk.buf(bytes(500_000)) + zk.i32(-1))


@pytest.mark.long
@pytest.mark.parametrize("stopped", [[], [1], [1, 4, 5], [1, 2], [3]], ids=str)
def test_stopped_servers_end_no_other_one_with_a_full_tree(make_ensemble, stopped):
    e = start(make_ensemble, [320] * 5, "RRRRoRo")
    with ensemble.connect(e[3]) as c:
        path = fill(c, data=bytes(500_000))[0]
    conns = [ensemble.connect(m) for m in e if m.sid not in stopped]
    for sid in stopped:
        e[sid].pause()
    writers = [threading.Thread(target=flood, args=(c, path)) for c in conns]
    for w in writers:
        w.start()
    for w, c in zip(writers, conns):
        w.join()
        c.drop()
    for sid in stopped:
        e[sid].resume()

    def agree():
        zxids = {m.zxid() for m in e}
        return not all(m.alive() for m in e) or (len(zxids) == 1 and None not in zxids)

    ensemble.wait_for(agree, 120)
    assert all(m.alive() for m in e)
    e[3].kill()
    e.wait_serving(e.others(e[3]))


@pytest.mark.long
def test_a_snapshot_reuses_the_memory_of_the_tree_that_it_replaces(make_ensemble):
    e = start(make_ensemble, [256] * 3, snapshotSizeFactor=-1, snapCount=500)
    many = zk.multi_request([(zk.CREATE, zk.create_request("/", flags=zk.SEQUENTIAL))] * 15_000)
    with ensemble.connect(e[3]) as c:
        c.set("/", bytes(20_000))
        while c.call(zk.MULTI, many).body.startswith(zk.i32(zk.CREATE)):
            pass
        e[1].kill()
        for _ in range(700):
            c.set("/", bytes(20_000))
    e[1].start()
    e.wait_serving(timeout_s=120)
    assert "received and installed" in e[1].stderr_text()
    assert e[1].status_kb("VmHWM") < (176 + 64) * 1024       # the tree and the buffers
