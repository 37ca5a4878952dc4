# SPDX-License-Identifier: Apache-2.0
"""ClickHouse Keeper's operations, pages of children, and the nodes by which clients find them."""
import re
import subprocess
from pathlib import Path

import harness
import pytest
import zk

pytestmark = pytest.mark.reeve_only("its servers have none of this")

ALL, PERSISTENT, EPHEMERAL = range(3)


def filtered(path, which=ALL, watch=False):
    return zk.ustr(path) + zk.boolean(watch) + bytes([which])


def details(path, which=ALL, stat=True, data=True):
    return filtered(path, which) + zk.boolean(stat) + zk.boolean(data)


def recursive(path, limit=0xffffffff):
    return zk.ustr(path) + limit.to_bytes(4, "big")


def names_of(conn, path, which=ALL, watch=False):
    r = zk.Reader(conn.must(zk.FILTERED_LIST, filtered(path, which, watch), "list").body)
    names, stat = r.vec(r.ustr), r.stat()
    r.end()
    assert stat == conn.exists(path)
    return sorted(names)


def test_filtered_list(connect, root):
    conn = connect()
    conn.create(root + "/kept")
    conn.create(root + "/mine", flags=zk.EPHEMERAL)
    assert names_of(conn, root) == ["kept", "mine"]
    assert names_of(conn, root, PERSISTENT) == ["kept"]
    assert names_of(conn, root, EPHEMERAL, watch=True) == ["mine"]
    conn.create(root + "/new")
    assert conn.drain_events() == [(zk.CHILDREN, root)]
    assert conn.err(zk.FILTERED_LIST, filtered(root + "/none")) == zk.NONODE
    assert conn.err(zk.FILTERED_LIST, filtered(root, 3)) == zk.BADARGUMENTS
    assert conn.err(zk.FILTERED_LIST, zk.ustr(root)) == zk.MARSHALLINGERROR


def test_list_with_stats_and_data(connect, root):
    conn = connect()
    conn.create(root + "/a", b"1")
    conn.create(root + "/b", b"22")
    r = zk.Reader(conn.must(zk.LIST_DETAILS, details(root), "list").body)
    names, stat, stats, data = r.vec(r.ustr), r.stat(), r.vec(r.stat), r.vec(r.buf)
    r.end()
    assert stat == conn.exists(root)
    assert {n: (d, s) for n, d, s in zip(names, data, stats)} == {
        n: conn.get(f"{root}/{n}") for n in ("a", "b")}
    conn.create(root + "/secret", acls=[(zk.ADMIN, "world", "anyone")])
    assert conn.err(zk.LIST_DETAILS, details(root)) == zk.NOAUTH
    assert conn.err(zk.LIST_DETAILS, details(root, stat=False, data=False)) == 0


def test_recursive_list(connect, root):
    conn = connect()
    for path in ("/a", "/a/b", "/a/b/c", "/d"):
        conn.create(root + path)
    r = zk.Reader(conn.must(zk.LIST_RECURSIVE, recursive(root), "list").body)
    assert sorted(r.vec(r.ustr)) == [root + p for p in ("/a", "/a/b", "/a/b/c", "/d")]
    r.end()
    r = zk.Reader(conn.must(zk.LIST_RECURSIVE, recursive(root, 2), "list").body)
    assert sorted(r.vec(r.ustr)) == [root + "/a", root + "/d"]


def page(conn, op, request):
    """Returns the names and the cursor."""
    body = conn.must(op, request, "page").body
    assert len(body) < 300_000
    r = zk.Reader(body)
    names, _, cursor = r.vec(r.ustr), r.stat(), r.i64()
    r.end()
    return names, cursor


def test_long_list_in_pages(make_server):
    server = make_server()
    names = [f"{i:010}" * 1000 for i in range(200)]
    first = zk.ustr("/long") + zk.boolean(False)
    with zk.Conn(server.port) as conn:
        conn.create("/long")
        for name in names:
            conn.create("/long/" + name)
        got, cursor = page(conn, zk.FIRST_PAGE, first)
        conn.delete("/long/" + names[0])
        conn.create("/long/new")
        while cursor:
            more, cursor = page(conn, zk.NEXT_PAGE, zk.i64(cursor) + zk.boolean(False))
            got += more
        assert sorted(got) == names

        stop = zk.i64(page(conn, zk.FIRST_PAGE, first)[1]) + zk.boolean(True)
        assert page(conn, zk.NEXT_PAGE, stop) == ([], 0)
        assert conn.err(zk.NEXT_PAGE, stop) == zk.BADARGUMENTS
        assert conn.err(zk.NEXT_PAGE, b"") == zk.MARSHALLINGERROR

    shell = Path(harness.REEVE_BIN).with_name("reeve")
    out = subprocess.check_output([shell, "-s", server.hosts, "ls", "/long"], text=True)
    assert re.findall(r"\w+", out) == [*names[1:], "new"]
    assert float(server.mntr()["zk_max_client_response_size"]) < 300_000


def results_of(conn, ops):
    """Returns the error, or the rest of the body, of each operation of a multi."""
    r = zk.Reader(conn.must(zk.MULTI, zk.multi_request(ops), "multi").body)
    out = []
    while True:
        op, done, err = r.i32(), r.boolean(), r.i32()
        if done:
            r.end()
            return out
        out.append(r.i32() if op == -1 else r.ustr() if op == zk.CREATE_IF_NOT_EXISTS else op)
        assert err == (out[-1] if op == -1 else 0)


def test_recursive_remove_is_one_transaction(make_server):
    server = make_server()  # on the shared one, expiring sessions change the zxid
    conn = zk.Conn(server.port)
    root = conn.create("/t")
    for path in ("/a", "/a/b", "/a/b/c", "/d"):
        conn.create(root + path)
    conn.children(root + "/a", watch=True)
    before = conn.ping()
    assert conn.err(zk.REMOVE_RECURSIVE, recursive(root + "/a", 2)) == zk.NOTEMPTY
    reply = conn.must(zk.REMOVE_RECURSIVE, recursive(root + "/a"), "remove")
    assert (reply.zxid, reply.body) == (before + 2, b"")
    assert conn.children(root) == ["d"]
    assert [e.path for e in conn.events] == [root + "/a"]


def test_writes_that_may_have_no_effect(connect, root):
    conn = connect()
    conn.create(root + "/a", b"1")
    again = zk.create_request(root + "/a", b"2")
    reply = conn.must(zk.CREATE_IF_NOT_EXISTS, again, "create")
    assert zk.Reader(reply.body).ustr() == root + "/a"
    assert conn.get(root + "/a")[0] == b"1"
    removal = zk.ustr(root) + zk.i32(-1)
    assert conn.must(zk.TRY_REMOVE, removal, "remove").body == b""
    conn.create(root + "/tree")
    conn.create(root + "/tree/leaf")
    absent = zk.CHECK_NOT_EXISTS, zk.ustr(root + "/lock") + zk.i32(-1)
    ops = [absent, (zk.REMOVE_RECURSIVE, recursive(root + "/tree")),
           (zk.CREATE_IF_NOT_EXISTS, again), (zk.TRY_REMOVE, removal),
           (zk.CREATE_IF_NOT_EXISTS, zk.create_request(root + "/lock")),
           (zk.DELETE, zk.ustr(root + "/a") + zk.i32(0))]
    assert results_of(conn, ops) == [zk.CHECK_NOT_EXISTS, zk.REMOVE_RECURSIVE, root + "/a",
                                     zk.TRY_REMOVE, root + "/lock", zk.DELETE]
    assert conn.children(root) == ["lock"]
    assert results_of(conn, ops) == [zk.NODEEXISTS] + [zk.RUNTIMEINCONSISTENCY] * 5


@pytest.mark.parametrize("ttl, expected", [("true", b"\xff\xfe"), ("false", b"\xff\xf6")])
def test_clients_find_out_what_the_server_knows(make_server, ttl, expected):
    server = make_server({"extendedTypesEnabled": ttl})
    conn = zk.Conn(server.port)
    assert conn.children("/keeper") == ["api_version", "feature_flags", "max_request_size"]
    assert conn.get("/keeper/api_version")[0] == b"2"
    flags, stat = conn.get("/keeper/feature_flags")
    assert (flags, stat.data_length) == (expected, 2)
    assert conn.exists("/keeper/other") is None
    assert conn.children("/") == [n for n in conn.children("/") if n != "keeper"]


def test_members_need_a_setting(make_ensemble):
    """A leader carries out what a follower with the setting sends."""
    ensemble = make_ensemble("RR", per_member={1: {"keeperOperations": "true"}})
    ensemble.start(leader=2)
    with zk.Conn(ensemble[1].port) as conn:
        conn.create("/a")
        conn.create("/a/b")
        assert conn.err(zk.REMOVE_RECURSIVE, recursive("/a")) == 0
        assert conn.exists("/a") is None
    with zk.Conn(ensemble[2].port) as conn:
        assert conn.exists("/keeper/feature_flags") is None
    conn = zk.Conn(ensemble[2].port)
    assert conn.err(zk.FILTERED_LIST, filtered("/")) == zk.UNIMPLEMENTED
    conn.expect_close()


def test_apaches_server_reads_the_log(make_server):
    """It replays every transaction, because no snapshot is newer."""
    why = harness.missing_tools("apache")
    if why:
        harness.lacking(why)
    server = make_server()
    with zk.Conn(server.port) as conn:
        for path in ("/r", "/r/a", "/r/a/b", "/kept"):
            conn.create(path)
        assert conn.err(zk.REMOVE_RECURSIVE, recursive("/r/a")) == 0
        results_of(conn, [(zk.CHECK_NOT_EXISTS, zk.ustr("/lock") + zk.i32(-1)),
                          (zk.REMOVE_RECURSIVE, recursive("/r")),
                          (zk.CREATE_IF_NOT_EXISTS, zk.create_request("/kept"))])
        before = conn.exists("/"), conn.exists("/kept")
    server.kill()
    apache = make_server(kind="apache", start=False)
    apache.data_dir = server.data_dir
    apache.start()
    with zk.Conn(apache.port) as conn:
        assert conn.children("/") == ["kept", "zookeeper"]
        assert (conn.exists("/"), conn.exists("/kept")) == before
    assert float(apache.mntr()["zk_digest_mismatches_count"]) == 0
