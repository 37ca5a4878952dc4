# SPDX-License-Identifier: Apache-2.0
"""Commands for whole subtrees: tree, find, du, cp, mv, rm."""
import json
import time

import pytest
import timeouts
import zk
from reeve_shell import NO, NO_CONNECTION, OK, USAGE, jsons, ok, plant, run


def test_tree(service, conn, top):
    plant(conn, top, "b", "a", "a/x", "a/y", "a/y/deep", "c")
    assert ok(service, "tree", top).lines == [
        top, "├── a", "│   ├── x", "│   └── y", "│       └── deep", "├── b", "└── c", "", "7 nodes"]
    assert ok(service, "tree", "-d", "1", top).lines == [
        top, "├── a  (+2)", "├── b", "└── c", "", "4 nodes"]
    assert ok(service, "tree", "-d0", "-s", top).lines[0].startswith(f"{top}  [0, version 0]")
    conn.create(top + "/e", flags=zk.EPHEMERAL)
    assert f"└── e  [0, version 0, ephemeral 0x{conn.session_id:x}]" in (
        ok(service, "tree", "-s", top).lines)
    found = jsons(ok(service, "tree", "--json", top))
    assert [(v["path"], v["depth"]) for v in found[:3]] == [
        (top, 0), (f"{top}/a", 1), (f"{top}/a/x", 2)]
    assert found[1]["stat"]["numChildren"] == 2


def test_tree_below_a_chroot_and_beside_a_closed_room(service, conn, top):
    plant(conn, top, "open", "closed", "closed/in")
    conn.set_acl(top + "/closed", [(zk.ALL & ~zk.READ, "world", "anyone")])
    answer = run(service, "tree", hosts=service.hosts + top)
    assert answer.code == NO
    assert answer.lines == ["/", "├── closed  (may not be read)", "└── open", "", "3 nodes"]
    assert "/: the children of 1 nodes may not be read (NOAUTH)" in answer.err


def test_find(service, conn, top):
    plant(conn, top, "apple", "apple/pie", "pear", "pear/apple")
    conn.create(top + "/big", b"x" * 3000)
    conn.create(top + "/eph", b"needle in hay", flags=zk.EPHEMERAL)
    names = [top + p for p in ("/apple", "/apple/pie", "/big", "/eph", "/pear", "/pear/apple")]
    assert ok(service, "find", top).lines == [top] + names
    assert ok(service, "find", top, "-name", "*ppl?").lines == [names[0], names[5]]
    assert ok(service, "find", "-name", "[bp]*", top).lines == [names[1], names[2], names[4]]
    assert ok(service, "find", top, "-size", "+2k").lines == [names[2]]
    assert ok(service, "find", top, "-size", "3k").lines == [names[2]]
    assert ok(service, "find", top, "-size", "5").lines == [names[0]]
    assert ok(service, "find", top, "-size", "-1").lines == [top]
    assert ok(service, "find", top, "-ephemeral").lines == [names[3]]
    assert ok(service, "find", top, "-owner", hex(conn.session_id)).lines == [names[3]]
    assert ok(service, "find", top, "-owner", "0x1").lines == []
    assert ok(service, "find", top, "-data", "pple").lines == [names[0], names[1], names[5]]
    assert ok(service, "find", top, "-data", "needle", "-ephemeral").lines == [names[3]]
    assert ok(service, "find", top, "-mtime", "-1h").lines == [top] + names
    assert ok(service, "find", top, "-mtime", "+1m").lines == []
    found = jsons(ok(service, "find", "--json", top, "-size", "+2k"))
    assert found[0]["stat"]["dataLength"] == 3000


def test_du(service, conn, top):
    plant(conn, top, "a", "b")
    conn.create(top + "/b/c", b"x" * 2048)
    conn.create(top + "/a/d", b"y" * 10)
    assert [line.split() for line in ok(service, "du", top).lines] == [
        ["bytes", "znodes", "path"], ["2.0K", "5", top], ["2.0K", "2", f"{top}/b"],
        ["11", "2", f"{top}/a"]]
    assert len(ok(service, "du", "-s", top).lines) == 2
    everything = jsons(ok(service, "du", "--json", "-d", "9", top))
    assert everything[0] == {"path": top, "bytes": 2060, "nodes": 5}
    assert len(everything) == 5


def test_cp(service, conn, top):
    plant(conn, top, "a", "a/b")
    conn.create(top + "/a/null", None)
    conn.set_acl(top + "/a/b", [(zk.READ | zk.ADMIN, "world", "anyone")])
    conn.create(top + "/a/eph", flags=zk.EPHEMERAL)
    assert ok(service, "cp", f"{top}/a", f"{top}/one").out == ""
    assert conn.get(top + "/one")[0] == b"a" and conn.children(top + "/one") == []
    answer = run(service, "cp", "-r", f"{top}/a", f"{top}/all")
    assert answer.code == OK
    assert answer.err == "1 ephemeral nodes were left out: they belong to sessions\n"
    assert sorted(conn.children(top + "/all")) == ["b", "null"]
    assert conn.get(top + "/all/b")[0] == b"a/b" and conn.get(top + "/all/null")[0] is None
    assert conn.get_acl(top + "/all/b")[0] == [(zk.READ | zk.ADMIN, "world", "anyone")]
    ok(service, "cp", f"{top}/a/b", f"{top}/one/")
    assert conn.get(top + "/one/b")[0] == b"a/b"
    again = run(service, "cp", "-r", f"{top}/a", f"{top}/all")
    assert (again.code, again.err) == (
        NO, f"reeve: cp: Node already exists: {top}/all (NODEEXISTS)\n")
    assert "cannot go below itself" in run(service, "cp", "-r", f"{top}/a", f"{top}/a/x").err
    assert "is ephemeral" in run(service, "cp", f"{top}/a/eph", f"{top}/eph").err
    assert run(service, "cp", f"{top}/none", f"{top}/x").code == NO
    assert run(service, "cp", f"{top}/a", f"{top}/no/parent").err == (
        f"reeve: cp: Node does not exist: {top}/no/parent (NONODE)\n")


def test_cp_does_not_open_what_it_cannot_see_closed(service, conn, top):
    who = "u:" + "h" * 27 + "="
    conn.create(top + "/a", acls=[(zk.READ, "world", "anyone"), (zk.ALL, "digest", who)])
    answer = run(service, "cp", f"{top}/a", f"{top}/b")
    assert answer.code == NO and "only those with ADMIN permission see" in answer.err, answer
    assert conn.exists(top + "/b") is None


def test_mv_is_one_transaction(service, conn, top):
    plant(conn, top, "a", "a/b", "a/b/c", "a/d")
    answer = ok(service, "mv", "--json", f"{top}/a", f"{top}/z")
    assert jsons(answer) == [{"from": f"{top}/a", "to": f"{top}/z", "atomic": True}]
    assert conn.exists(top + "/a") is None
    zxids = {conn.exists(top + p).czxid for p in ("/z", "/z/b", "/z/b/c", "/z/d")}
    assert len(zxids) == 1 and conn.get(top + "/z/b/c")[0] == b"a/b/c"


def test_mv_refuses(service, conn, top):
    plant(conn, top, "a", "a/b", "there")
    seq = conn.create(top + "/a/n-", flags=zk.SEQUENTIAL)
    for to, why in ((f"{top}/a/b/c", "cannot go below itself"), (f"{top}/a", "are the same"),
                    (f"{top}/z", f"{seq} has a sequence number")):
        answer = run(service, "mv", f"{top}/a", to)
        assert answer.code == NO and why in answer.err, answer
    assert "cannot be moved" in run(service, "mv", "/", f"{top}/z").err
    assert run(service, "mv", "-f", f"{top}/a", f"{top}/there").err == (
        f"reeve: mv: Node already exists: {top}/there (NODEEXISTS)\n")
    conn.create(top + "/a/eph", flags=zk.EPHEMERAL)
    assert f"{top}/a/eph is ephemeral" in run(service, "mv", "-f", f"{top}/a", f"{top}/z").err
    assert conn.exists(top + "/z") is None and len(conn.children(top + "/a")) == 3
    conn.delete(top + "/a/eph")
    ok(service, "mv", "-f", f"{top}/a", f"{top}/z")
    assert conn.exists(top + "/z/" + seq.rsplit("/", 1)[1])


def test_rm(service, conn, top):
    plant(conn, top, "a", "a/b", "c", "d")
    assert run(service, "rm", f"{top}/a").err == (
        f"reeve: rm: {top}/a has children; -r deletes them too (NOTEMPTY)\n")
    assert run(service, "rm", f"{top}/none").code == NO
    assert run(service, "rm", "-r", f"{top}/d", "").code == USAGE  # nothing is deleted
    assert ok(service, "rm", "-f", f"{top}/none").out == ""
    answer = run(service, "rm", "-r", f"{top}/a", f"{top}/none", f"{top}/c")
    assert answer.code == NO and f"{top}/none (NONODE)" in answer.err
    assert conn.children(top) == ["d"]
    assert run(service, "rm", "-rf", "/").code == NO
    ok(service, "rm", "-rf", f"{top}/d", f"{top}/none")
    assert conn.children(top) == []


def test_rm_where_some_is_hidden(service, conn, top):
    plant(conn, top, "a", "a/b", "a/b/c")
    conn.set_acl(top + "/a/b", [(zk.READ, "ip", "10.0.0.1")])
    answer = run(service, "rm", "-r", f"{top}/a")
    assert (answer.code, answer.err) == (
        NO, f"reeve: rm: {top}/a: the children of 1 nodes may not be read (NOAUTH)\n")


MANY = 10000


def test_many_nodes(service, conn, top, tmp_path):
    """10,000 nodes are imported, read, copied, partly moved, and deleted. Apache gets a tenth of
    them."""
    many = MANY if service.kind == "reeve" else MANY // 10
    file = str(tmp_path / "many.json")
    with open(file, "w", encoding="utf-8") as f:
        nodes = [{"path": "/m"}] + [{"path": f"/m/d{i}"} for i in range(100)] + [
            {"path": f"/m/d{i}/n{k}", "data": "0123456789"} for i in range(100)
            for k in range(many // 100 - 1)]
        json.dump({"nodes": nodes}, f)
    assert len(nodes) == many + 1
    assert f"{many + 1} created" in ok(service, "import", file, f"{top}/m").out
    lines = ok(service, "tree", f"{top}/m").lines
    assert lines[-1] == f"{many + 1} nodes" and len(lines) == many + 3
    assert ok(service, "du", "-s", "--json", f"{top}/m").out == json.dumps(
        {"path": f"{top}/m", "bytes": 10 * (many - 100), "nodes": many + 1},
        separators=(",", ":")) + "\n"
    assert len(ok(service, "find", f"{top}/m", "-name", "n7", "-data", "456").lines) == 100
    answer = run(service, "mv", f"{top}/m", f"{top}/w")
    assert answer.code == OK and "do not fit into one transaction" in answer.err, answer
    assert conn.children(top) == ["w"]
    ok(service, "cp", "-r", f"{top}/w", f"{top}/v")
    for path in ("w", "v"):
        assert ok(service, "getAllChildrenNumber", f"{top}/{path}").out == f"{many}\n"
    exported = json.loads(ok(service, "export", f"{top}/v").raw)
    assert len(exported["nodes"]) == many + 1
    ok(service, "rm", "-r", f"{top}/w", f"{top}/v")
    assert conn.children(top) == []


@pytest.mark.parametrize("args", [("import", "FILE", "/m"), ("cp", "-r", "/big", "/m"),
                                  ("export", "/big"), ("tree", "/big"), ("rm", "-r", "/big")])
def test_a_server_that_dies_in_the_middle(service, way, top, running, tmp_path, args):
    """The command ends with a message and the exit code for a lost connection."""
    file = str(tmp_path / "file.json")
    with open(file, "w", encoding="utf-8") as f:
        json.dump({"nodes": [{"path": "/big"}] + [{"path": f"/big/n{i}", "data": "x" * 500}
                                                  for i in range(4000)]}, f)
    if "FILE" not in args:
        ok(service, "import", file, top + "/big")
    way.requests_left = 1
    r = running(way.hosts, *(file if a == "FILE" else top + a if a[0] == "/" else a for a in args),
                options=["--timeout", "600", "--connect-timeout", "3000"])
    answer = r.end()
    with timeouts.limit():
        assert way.requests_left < 0, "no session within --connect-timeout"
    assert answer.code == NO_CONNECTION, answer
    assert answer.err.startswith(f"reeve: {args[0]}: ") or "session" in answer.err, answer


def test_a_command_waits_no_longer_than_it_was_told(service, way, top, running, tmp_path):
    """If the connection is lost in the middle, the command ends after its timeout, although the
    session would live for another minute."""
    way.requests_left = 0
    begun = time.monotonic()
    answer = running(way.hosts, "tree", top,
                     options=["--timeout", "60000", "--connect-timeout", "1200"]).end()
    with timeouts.limit():
        assert time.monotonic() - begun < 20
        assert way.requests_left < 0, "no session within --connect-timeout"
    assert answer.code == NO_CONNECTION, answer
    assert "within 1.2 seconds" in answer.err and "Connection refused" in answer.err
