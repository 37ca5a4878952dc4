# SPDX-License-Identifier: Apache-2.0
"""Commands of the shell that read and write nodes."""
import base64
import json
import re

import harness
import pytest
from reeve_shell import KINDS, NO, OK, USAGE, ok, run, script, stat_of


def test_create_get_set_delete(service, top):
    assert ok(service, "create", f"{top}/a", "one").out == f"Created {top}/a\n"
    again = run(service, "create", f"{top}/a", "two")
    assert again.code == NO
    assert again.err == f"reeve: create: Node already exists: {top}/a (NODEEXISTS)\n"
    out = ok(service, "get", "-s", f"{top}/a").lines
    assert out[0] == "one"
    stat = stat_of(out)
    assert (stat["dataVersion"], stat["dataLength"], stat["numChildren"]) == ("0", "3", "0")
    assert re.fullmatch(r"\w{3} \w{3} \d\d \d\d:\d\d:\d\d UTC \d{4}", stat["ctime"])
    assert ok(service, "set", "-v", "0", f"{top}/a", "two").out == ""
    assert stat_of(ok(service, "set", f"{top}/a", "-s", "three").lines)["dataVersion"] == "2"
    assert run(service, "set", "-v", "0", f"{top}/a", "x").err == (
        f"reeve: set: version No is not valid : {top}/a (BADVERSION)\n")
    assert stat_of(ok(service, "stat", f"{top}/a").lines)["dataVersion"] == "2"
    assert run(service, "delete", "-v", "7", f"{top}/a").code == NO
    assert ok(service, "delete", "-v2", f"{top}/a").out == ""
    gone = run(service, "get", f"{top}/a")
    assert (gone.code, gone.err) == (NO, f"reeve: get: Node does not exist: {top}/a (NONODE)\n")
    assert run(service, "stat", f"{top}/a").code == NO
    assert run(service, "delete", f"{top}/a").code == NO


def test_kinds_of_nodes(service, top, conn):
    assert ok(service, "create", "-s", f"{top}/s-").out == f"Created {top}/s-0000000000\n"
    assert ok(service, "create", "-s", f"{top}/").out == f"Created {top}/0000000001\n"
    answer = script(service, f"create -e {top}/e x", f"create -e -s {top}/es-", f"stat {top}/e",
                    f"create {top}/e/k", options=["--keep-going"])
    assert answer.lines[:2] == [f"Created {top}/e", f"Created {top}/es-0000000003"]
    assert int(stat_of(answer.lines)["ephemeralOwner"], 16) != 0
    assert answer.err == (
        f"reeve: create: Ephemerals cannot have children: {top}/e/k (NOCHILDRENFOREPHEMERALS)\n")
    assert conn.exists(top + "/e") is None     # the session ended with the shell


@pytest.mark.parametrize("kind", KINDS)
def test_nodes_that_the_server_deletes(make_server, kind):
    server = make_server({"znode.container.checkIntervalMs": 200}, kind=kind)
    ok(server, "create", "-c", "/c")
    ok(server, "create", "-t", "300", "/t", "x")
    numbered = ok(server, "create", "-s", "-t", "300", "/ts-", "x").out.split()[1]
    ok(server, "create", "/c/k")
    ok(server, "delete", "/c/k")
    for path in ("/c", "/t", numbered):
        harness.poll_until(lambda p=path: run(server, "stat", p).code == NO, 5, f"{path} goes")


def test_create_with_an_acl(service, top, conn):
    ok(service, "create", f"{top}/a", "x", "world:anyone:cr,ip:127.0.0.1:cdrwa")
    assert ok(service, "getAcl", f"{top}/a").lines == [
        "'world,'anyone", ": cr", "'ip,'127.0.0.1", ": cdrwa"]
    assert run(service, "create", f"{top}/b", "x", "digest:nohash:r").err == (
        f"reeve: create: Acl is not valid : {top}/b (INVALIDACL)\n")
    for acl in ("world:anyone", "x", "", "world:anyone:rx"):
        answer = run(service, "create", f"{top}/b", "x", acl)
        assert answer.code == USAGE, answer
    assert conn.exists(top + "/b") is None


def test_create_where_something_is_missing(service, top, conn):
    answer = run(service, "create", f"{top}/a/b/c", "x")
    assert answer.code == NO
    assert answer.err == (f"reeve: create: Node does not exist: {top}/a/b/c (NONODE): there is no "
                          f"{top}/a; create -p creates what is missing\n")
    conn.create(f"{top}/a")
    assert f"there is no {top}/a/b;" in run(service, "create", f"{top}/a/b/c").err
    assert ok(service, "create", f"{top}/a/b/c", "-p", "x").out == f"Created {top}/a/b/c\n"
    assert conn.get(f"{top}/a/b/c")[0] == b"x" and conn.get(f"{top}/a/b")[0] is None
    assert run(service, "create", "-p", f"{top}/a/b/c", "x").code == NO
    assert ok(service, "create", "-sp", f"{top}/q/", "x").out == f"Created {top}/q/0000000000\n"


def test_a_chroot_that_is_missing(service, top, conn):
    hosts = f"{service.hosts}{top}/base"
    assert "`create -p /` creates it" in run(service, "ls", "/", hosts=hosts).err
    assert "there is no /;" in run(service, "create", "/a", hosts=hosts).err
    assert "connect without it" in run(service, "create", "-p", "/", hosts=hosts + "/deep").err
    assert ok(service, "create", "-p", "/a/b", hosts=hosts).out == "Created /a/b\n"
    assert conn.exists(f"{top}/base/a/b") is not None


def test_several_paths(service, top, conn):
    for path, data in (("a", b"1"), ("a/k", b""), ("b", b"\xff"), ("watch", b"")):
        conn.create(f"{top}/{path}", data)
    a, b = f"{top}/a", f"{top}/b"
    assert ok(service, "ls", a, b).lines == [f"{a}:", "[k]", f"{b}:", "[]"]
    assert ok(service, "ls", "-R", a, b).lines == [a, f"{a}/k", b]
    assert ok(service, "get", a, b).lines == [f"{a}:", "1", f"{b}:", "\\xff"]
    assert ok(service, "get", "-raw", a, b).raw == b"1\xff"
    out = ok(service, "stat", a, b).lines
    assert (out[0], out[12]) == (f"{a}:", f"{b}:") and len(out) == 24
    found = [json.loads(line) for line in ok(service, "ls", "--json", a, b).lines]
    assert [v["children"] for v in found] == [["k"], []]
    answer = run(service, "ls", f"{top}/none", a)
    assert answer.code == NO and answer.lines[-1] == "[k]" and f"{top}/none (NONODE)" in answer.err
    assert script(service, f"cd {top}", "ls a b").lines[1] == "[k]"
    assert run(service, "ls", a, "").code == USAGE


def test_ls(service, top):
    for path in ("a", "a/b", "a/b/c", "d"):
        ok(service, "create", f"{top}/{path}")
    assert ok(service, "ls", top).out == "[a, d]\n"
    assert ok(service, "ls", top + "/").out == "[a, d]\n"
    assert ok(service, "ls", f"{top}/d").out == "[]\n"
    out = ok(service, "ls", "-s", top).lines
    assert out[0] == "[a, d]" and stat_of(out)["cversion"] == "2"
    assert ok(service, "ls", "-R", top).lines == [
        top, f"{top}/a", f"{top}/d", f"{top}/a/b", f"{top}/a/b/c"]
    # Other tests restrict parts of the tree.
    assert "/zookeeper/quota" in run(service, "ls", "-R", "/").lines
    assert top[1:] in ok(service, "ls").out
    assert "-R   recurse" in ok(service, "ls", "-?").out
    assert run(service, "ls", f"{top}/none").code == NO
    assert run(service, "ls", "-R", f"{top}/none").err == (
        f"reeve: ls: Node does not exist: {top}/none (NONODE)\n")
    assert run(service, "delete", f"{top}/a").err == (
        f"reeve: delete: Node not empty: {top}/a (NOTEMPTY)\n")
    assert ok(service, "getAllChildrenNumber", top).out == "4\n"


def test_ls_of_a_tree_with_a_closed_room(service, top, conn):
    for path in ("a", "closed", "closed/in", "z"):
        ok(service, "create", f"{top}/{path}")
    ok(service, "setAcl", f"{top}/closed", "world:anyone:cdwa")
    answer = run(service, "ls", "-R", top)
    assert answer.code == NO
    assert answer.lines == [top, f"{top}/a", f"{top}/closed", f"{top}/z"]
    assert "the children of 1 nodes may not be read" in answer.err


@pytest.mark.parametrize("batch", [None, "3", "1", "0"])
def test_deleteall(service, top, conn, batch):
    path = top
    for n in range(12):
        path += f"/d{n}"
        conn.create(path)
        for k in range(3):
            conn.create(f"{path}/leaf{k}")
    more = ["-b", batch] if batch else []
    assert ok(service, "deleteall", f"{top}/d0", *more).out == ""
    assert ok(service, "getAllChildrenNumber", top).out == "0\n"
    assert run(service, "deleteall", f"{top}/d0").code == NO
    assert run(service, "deleteall", "/").code == NO


def test_deleteall_of_a_closed_room_says_where(service, top):
    for path in ("a", "a/closed", "a/closed/in"):
        ok(service, "create", f"{top}/{path}")
    ok(service, "setAcl", f"{top}/a/closed", "world:anyone:cra")
    answer = run(service, "deleteall", f"{top}/a")
    assert answer.code == NO
    assert f"Insufficient permission : {top}/a/closed" in answer.err
    assert ok(service, "ls", f"{top}/a/closed").out == "[in]\n"


def test_getEphemerals(service, top):
    answer = script(service, f"create -e {top}/e", f"create -e {top}/f", f"create -e {top[:-1]}",
                    f"getEphemerals {top}", options=["--keep-going"])
    assert f"[{top}/e, {top}/f]" in answer.lines
    assert ok(service, "getEphemerals").out == "[]\n"


def test_sync(service, top):
    assert ok(service, "sync", top).out == "Sync is OK\n"


def test_binary_data(service, top, conn):
    every = bytes(range(256))
    conn.create(f"{top}/bin", every)
    assert ok(service, "get", "-raw", f"{top}/bin").raw == every
    text = ok(service, "get", f"{top}/bin").out
    assert text.startswith("\\x00\\x01") and text.endswith("\\xfe\\xff\n") and "\\\\" in text
    encoded = base64.b64encode(every).decode()
    assert ok(service, "get", "-b", f"{top}/bin").out == encoded + "\n"
    dump = ok(service, "get", "-x", f"{top}/bin").lines
    assert len(dump) == 20 and dump[3].startswith("|00000000| 00 01 02 03")
    ok(service, "create", "-b", f"{top}/copy", encoded)
    assert conn.get(f"{top}/copy")[0] == every
    ok(service, "set", "-b", f"{top}/copy", "AP/+")
    assert conn.get(f"{top}/copy")[0] == b"\0\xff\xfe"
    assert run(service, "set", "-b", f"{top}/copy", "not base64!").code == USAGE
    ok(service, "set", "-x", f"{top}/copy", text.rstrip("\n"))     # in the format that get prints
    assert conn.get(f"{top}/copy")[0] == every
    ok(service, "create", "-x", f"{top}/x", r"\x00\n\\n")
    assert conn.get(f"{top}/x")[0] == b"\0\n\\n"
    assert "xNN" in run(service, "set", "-x", f"{top}/x", r"C:\dir").err
    got = json.loads(ok(service, "get", f"{top}/bin", options=["--json"]).out)
    assert got["encoding"] == "base64" and base64.b64decode(got["data"]) == every
    got = json.loads(ok(service, "get", "-x", f"{top}/bin", options=["--json"]).out)
    assert got["encoding"] == "hex" and bytes.fromhex(got["data"]) == every


def test_null_and_empty_data(service, top, conn):
    ok(service, "create", f"{top}/null")
    ok(service, "create", f"{top}/empty", "")
    assert conn.get(f"{top}/empty")[0] == b""
    assert ok(service, "get", f"{top}/empty").out == "\n"
    assert ok(service, "get", f"{top}/null").out in ("null\n", "\n")
    got = json.loads(ok(service, "get", f"{top}/empty", options=["--json"]).out)
    assert (got["data"], got["encoding"]) == ("", "utf-8")


def test_data_and_names_of_all_alphabets(service, top):
    ok(service, "create", f"{top}/żółw 水", "dane ≠ data")
    assert ok(service, "ls", top).out == "[żółw 水]\n"
    assert ok(service, "get", f"{top}/żółw 水").out == "dane ≠ data\n"
    assert script(service, f'get "{top}/żółw 水"', f"get {top}/żółw\\ 水").lines == [
        "dane ≠ data"] * 2


def test_data_over_the_limit_is_refused(service, top, conn):
    answer = script(service, f"create {top}/big " + "x" * 1100000, f"create {top}/small x",
                    options=["--keep-going"])
    assert answer.code == NO, answer
    assert re.match(rf"reeve: create: {top}/big: too big \(TOOBIG\)", answer.err), answer.err
    assert answer.out == f"Created {top}/small\n"
    assert conn.exists(f"{top}/big") is None


def test_old_spellings(service, top, conn):
    conn.create(f"{top}/a", b"x")
    conn.create(f"{top}/a/b")
    answer = run(service, "ls2", top)
    assert answer.code == OK and answer.lines[0] == "[a]" and "cZxid = " in answer.out
    assert answer.err == "'ls2' has been deprecated. Please use 'ls [-s] path' instead.\n"
    for command, better in (("ls", "ls [-w] path"), ("stat", "stat [-w] path"),
                            ("get", "get [-s] [-w] path")):
        answer = run(service, command, f"{top}/a", "watch")
        assert answer.code == OK
        assert answer.err == (f"'{command} path [watch]' has been deprecated. Please use "
                              f"'{better}' instead.\n")
    answer = run(service, "set", f"{top}/a", "y", "5")
    assert answer.code == NO and "deprecated" in answer.err and "BADVERSION" in answer.err
    answer = run(service, "delete", f"{top}/a", "5")
    assert answer.code == NO and "deprecated" in answer.err
    answer = run(service, "rmr", f"{top}/a")
    assert answer.code == OK
    assert answer.err == "The command 'rmr' has been deprecated. Please use 'deleteall' instead.\n"
    assert conn.exists(f"{top}/a") is None
