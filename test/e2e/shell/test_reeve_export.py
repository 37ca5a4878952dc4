# SPDX-License-Identifier: Apache-2.0
"""export and import."""
import json
import os
import subprocess
import time

import harness
import pytest
import timeouts
import zk
from reeve_shell import (
    KINDS,
    NO,
    OK,
    SHELL,
    SUPER,
    USAGE,
    WAIT_S,
    Answer,
    environment,
    ok,
    plant,
    program,
    run,
)


def rich(conn, top):
    """Creates nodes with all kinds of data and ACLs. Returns what they are, by path."""
    plant(conn, top, "a", "a/text")
    data = {"/bytes": bytes(range(256)), "/empty": b"", "/null": None, "/nul": b"a\0b",
            "/żółw 水": "dane ≠".encode(), '/q"\\': b'{"x": "\\"}'}
    for path, value in data.items():
        conn.create(top + "/a" + path, value)
    conn.create(top + "/a/some", b"c", acls=[
        (zk.READ | zk.WRITE | zk.ADMIN, "world", "anyone"),
        (zk.ALL, "digest", "u:" + "h" * 27 + "="), (zk.ALL, "ip", "10.0.0.0/8")])


def tree_of(conn, path):
    found = {}

    def visit(at):
        found[at[len(path):]] = (conn.get(at)[0], conn.get_acl(at)[0])
        for name in conn.children(at):
            visit(at + "/" + name)
    visit(path)
    return found


def ok_with_note(service, *args, **more):
    answer = run(service, *args, **more)
    assert answer.code == OK, answer
    assert answer.err in ("", "1 ephemeral nodes were left out: their sessions are gone\n"), answer
    return answer


def test_export_and_import(service, conn, top, tmp_path):
    rich(conn, top)
    conn.create(top + "/a/eph", flags=zk.EPHEMERAL)
    file = str(tmp_path / "a.json")
    assert ok(service, "export", f"{top}/a", file).out == f"exported 10 nodes to {file}\n"
    conn.delete(top + "/a/eph")
    before = tree_of(conn, top + "/a")
    with open(file, encoding="utf-8") as f:
        nodes = {n["path"]: n for n in json.load(f)["nodes"]}
    assert (nodes[f"{top}/a/bytes"]["encoding"], nodes[f"{top}/a"]["encoding"]) == ("base64",
                                                                                 "utf-8")
    assert nodes[f"{top}/a/eph"]["ephemeral"] is True
    assert os.listdir(tmp_path) == ["a.json"]

    answer = run(service, "import", file)
    assert answer.code == NO and f"{top}/a exists already" in answer.err
    answer = run(service, "import", "--dry-run", file)  # prints what the import itself would print
    assert answer.code == NO and f"{top}/a exists already" in answer.err
    assert "would be: 0 created, 0 set, 9 kept" in ok_with_note(
        service, "import", "--dry-run", "--merge", file).out
    plan = ok_with_note(service, "import", "--dry-run", file, f"{top}/copy").lines
    assert plan[0] == f"create {top}/copy" and plan[-1] == "would be: 9 created, 0 set, 0 kept"
    assert conn.exists(top + "/copy") is None
    assert ok_with_note(service, "import", file, f"{top}/copy").out == "9 created, 0 set, 0 kept\n"
    assert tree_of(conn, top + "/copy") == before

    conn.set(top + "/copy/nul", b"other")
    conn.delete(top + "/copy/empty")
    assert "1 created, 0 set, 8 kept" in ok_with_note(
        service, "import", "--merge", file, f"{top}/copy").out
    assert conn.get(top + "/copy/nul")[0] == b"other"
    conn.set_acl(top + "/copy/nul", [(zk.ALL, "ip", "127.0.0.1")])
    assert ok_with_note(service, "import", "-f", file, f"{top}/copy").out == (
        "0 created, 9 set, 0 kept\n")
    assert tree_of(conn, top + "/copy") == before


def test_export_replaces_files_and_nothing_else(service, conn, top, tmp_path):
    conn.create(top + "/n", b"data")
    pipe, file, link = tmp_path / "pipe", tmp_path / "file", tmp_path / "link"
    file.write_text("old")
    file.chmod(0o600)
    link.symlink_to(file)
    os.mkfifo(pipe)
    reader = subprocess.Popen(["cat", pipe], stdout=subprocess.PIPE)
    ok(service, "export", top, str(pipe))
    piped, _ = reader.communicate(timeout=WAIT_S)
    ok(service, "export", top, str(link))
    assert json.loads(piped)["nodes"] == json.loads(file.read_text())["nodes"]
    assert pipe.is_fifo() and link.is_symlink() and file.stat().st_mode & 0o777 == 0o600
    full = run(service, "export", top, "/dev/full")
    assert full.code == NO and "No space left" in full.err and not os.path.isfile("/dev/full")


def test_export_through_a_pipe_and_a_chroot(service, conn, top):
    rich(conn, top)
    text = ok(service, "export", "/a", hosts=service.hosts + top).raw
    assert json.loads(text)["nodes"][0]["path"] == "/a"
    conn.create(top + "/other")
    answer = ok(service, "import", "-", hosts=service.hosts + top + "/other", data=text)
    assert answer.out == "9 created, 0 set, 0 kept\n"
    assert tree_of(conn, top + "/other/a") == tree_of(conn, top + "/a")


def test_export_says_what_it_may_not_see(service, conn, top):
    plant(conn, top, "open", "closed")
    conn.create(top + "/masked", acls=[(zk.READ, "world", "anyone"),
                                      (zk.ALL, "digest", "u:" + "h" * 27 + "=")])
    conn.set_acl(top + "/closed", [(zk.ALL & ~zk.READ, "world", "anyone")])
    answer = run(service, "export", top)
    assert answer.code == NO
    assert f"{top}: 1 nodes may not be read and are left out (NOAUTH)" in answer.err
    assert "1 nodes have digests" in answer.err
    assert [n["path"] for n in json.loads(answer.raw)["nodes"]] == [
        top, f"{top}/masked", f"{top}/open"]
    assert "--no-acl" in run(service, "import", "-", f"{top}/c", data=answer.raw).err
    assert conn.exists(top + "/c/masked") is None
    assert run(service, "import", "--no-acl", "--merge", "-", f"{top}/c",
               data=answer.raw).code == OK
    assert conn.get_acl(top + "/c/masked")[0] == [(zk.ALL, "world", "anyone")]


def test_a_snapshot_is_imported(mortal, tmp_path):
    with zk.Conn(mortal.port) as c:
        plant(c, "", "app", "app/a", "app/b")
        c.create("/app/bytes", bytes(range(256)))
        c.create2("/app/box", flags=zk.CONTAINER)
    mortal.restart()            # after this there is a snapshot of all nodes
    mortal.stop()
    snapshot = mortal.snapshot_files()[-1]
    text = Answer(subprocess.run([SHELL, "--json", "snapshot", snapshot], env=environment(),
                                 capture_output=True, timeout=WAIT_S, check=False))
    assert text.code == OK
    mortal.start()
    with zk.Conn(mortal.port) as c:
        answer = run(mortal, "import", "--merge", "-", data=text.raw)
        assert answer.code == OK and "below /zookeeper were left out" in answer.err, answer
        c.create("/copy")
        whole = json.loads(text.raw)
        whole["nodes"] = [n for n in whole["nodes"] if n["path"].startswith("/app")]
        if whole["nodes"]:      # Apache's snapshot may be older than the nodes
            pretty = json.dumps(whole, indent=2).encode()
            assert ok(mortal, "import", "-", "/copy/app", data=pretty).out.startswith(
                f"{len(whole['nodes'])} created")
            assert c.get("/copy/app/bytes")[0] == bytes(range(256))


@pytest.mark.parametrize("text, why", [
    (b"", "it is not JSON as export"),
    (b"hello", "it is not JSON as export"),
    ('{"nodes": [{"path": "/p"}, {"path": "/p/ż"}]}'.encode("iso-8859-2"), "node 2: unable to dec"),
    ('{"nodes": [{"path": "/p/ż"}]}'.encode("iso-8859-2"), "it must be UTF-8"),
    ('{"nodes": []}'.encode("utf-32"), "it is UTF-32; save it as UTF-8"),
    (b"{}", 'has no member "nodes"'),
    (b'{"nodes": 3}', 'its member "nodes" is no array'),
    (b'{"a": [1, {"b": "]"}], "c": "x\\"y", "d": -1.5e3, "nodes": [{"path": "/p"}', "ends in the"),
    (b'{"nodes": [7]}', "a node is no object"),
    (b'{"nodes": [{"data": "x"}]}', "a node has no path"),
    (b'{"nodes": [{"path": "/p/q", "data": "%", "encoding": "base64"}]}', "are not what their enc"),
    (b'{"nodes": [{"path": "/p/q", "data": "x", "encoding": "rot13"}]}', "are not what their enc"),
    (b'{"nodes": [{"path": "/p/q", "acl": []}]}', "an access control list that is none"),
    (b'{"nodes": [{"path": "/p/q", "ttl_ms": -1}]}', "has a TTL that cannot be"),
    (b'{"nodes": [{"path": "/p"}, {"path": "/q"}]}', "/q is not below /p"),
    (b'{"nodes": [{"path": "/p", "data": "' + b"x" * 100 + b'}', "it is not JSON"),
    (b'{"nodes": [{"path": "/x//y"}]}', "(BADARGUMENTS)"),
    (b'{"nodes": [{"path": "/no/such/parent"}]}', "/no/such/parent (NONODE)"),
])
def test_import_of_nonsense(service, conn, text, why):
    answer = run(service, "import", "-", data=text)
    assert answer.code in (NO, USAGE) and why in answer.err, answer
    assert answer.out == ""
    assert conn.exists("/p") is None


def whole_tree(port):
    """Returns everything except /zookeeper as the super user sees it: data, ACLs and the next
    sequence number."""
    with zk.Conn(port) as c:
        c.auth("digest", b"super:secret")
        found = {}

        def visit(path):
            st = c.exists(path or "/")
            found[path] = (c.get(path or "/")[0], c.get_acl(path or "/")[0],
                           (st.cversion + st.num_children) // 2)
            for name in c.children(path or "/"):
                if (path, name) != ("", "zookeeper"):
                    visit(f"{path}/{name}")
        visit("")
        return found


USER = "user:smGaoVKd/cQkjm7b88GyorAUz20="       # user:pass


def populate(server):
    with zk.Conn(server.port) as c:
        c.auth("digest", b"user:pass")
        rich(c, "")
        c.create("/closed", b"secret")
        for name in ("a", "a/b", "c"):
            c.create(f"/closed/{name}", b"x", acls=[(zk.ALL, "digest", USER)])
        c.set_acl("/closed", [(zk.ALL, "digest", USER)])
        c.create("/frozen")
        c.create("/frozen/k")
        c.set_acl("/frozen", [(zk.READ, "world", "anyone"), (zk.ADMIN, "digest", USER)])
        c.create("/queue")
        numbered = [c.create("/queue/n-", flags=zk.SEQUENTIAL) for _ in range(1300)]
        for path in numbered[:-2]:
            c.delete(path)
        c.create("/locks")
        c.delete(c.create("/locks/l-", flags=zk.SEQUENTIAL))
        c.set("/", b"the root")
    for args in (["-n", "5000", "/queue"], ["-B", "70000", "/queue"], ["-b", "9", "/a"]):
        assert run(server, "setquota", *args).code == OK


@pytest.mark.parametrize("kind", KINDS)
def test_a_whole_tree_into_a_fresh_server(make_server, kind, tmp_path):
    """The import restores ACLs that would lock out the importer, quotas and sequence numbers."""
    source, target = make_server(SUPER, kind=kind), make_server(SUPER, kind=kind)
    populate(source)
    file = tmp_path / "all.json"
    answer = run(source, data=f"addauth digest user:pass\nexport / {file}\n".encode())
    assert answer.code == OK and "containers or have a TTL" in answer.err, answer
    answer = run(target, "import", str(file))
    assert answer.code == OK, answer
    assert whole_tree(target.port) == whole_tree(source.port)
    for path in ("/queue", "/a"):
        quotas = [json.loads(ok(s, "listquota", "--json", path).out) for s in (source, target)]
        assert quotas[0] == quotas[1]
    assert ok(target, "create", "-s", "/queue/n-").out == "Created /queue/n-0000001300\n"
    again = run(target, "import", str(file))
    assert again.code == NO and "/ exists already and has nodes; --merge keeps" in again.err


def test_quotas_go_with_a_subtree(service, conn, top, tmp_path):
    plant(conn, top, "a", "a/b")
    ok(service, "setquota", "-n", "9", f"{top}/a/b")
    file = str(tmp_path / "a.json")
    ok(service, "export", f"{top}/a", file)
    ok(service, "import", file, f"{top}/copy")
    assert "count=9," in run(service, "listquota", f"{top}/copy/b").out
    ok(service, "setquota", "-n", "8", f"{top}/copy/b")
    ok(service, "import", "--merge", file, f"{top}/copy")
    assert "count=8," in run(service, "listquota", f"{top}/copy/b").out
    answer = run(service, "import", file, "/there", hosts=service.hosts + top)
    assert answer.code == OK and "1 quotas were left out" in answer.err


def test_a_failed_import_leaves_no_door_open(service, conn, top):
    """While the nodes below it are created, a node's ACL also allows this machine. After a failure
    it must have its own ACL."""
    closed = [{"scheme": "digest", "id": USER, "perms": "cdrwa"}]
    nodes = [{"path": "/x", "acl": closed}] + [{"path": f"/x/{n}"} for n in range(600)]
    nodes.append({"path": "/x/bad", "acl": [{"scheme": "digest", "id": "nohash", "perms": "r"}]})
    answer = run(service, "import", "-", f"{top}/x", data=json.dumps({"nodes": nodes}).encode())
    assert answer.code == NO and "INVALIDACL" in answer.err, answer
    assert "500 nodes were written before that" in answer.err
    conn.auth("digest", b"user:pass")
    assert conn.get_acl(f"{top}/x")[0] == [(zk.ALL, "digest", USER)]


@pytest.mark.parametrize("kind", KINDS)
@harness.best_of_three
def test_containers_and_ttls_come_from_snapshots(make_server, kind):
    source = make_server(kind=kind)
    with zk.Conn(source.port) as c:
        c.create2("/box", flags=zk.CONTAINER)
        c.create("/box/k")
        c.create2("/ttl", b"x", flags=zk.TTL, ttl=2000)
    source.stop()
    text = program("snapshot", "--replay", "--json", source.version_dir).raw
    target = make_server({"znode.container.checkIntervalMs": 200}, kind=kind)
    begun = time.monotonic()
    assert run(target, "import", "-", data=text).code == OK
    listed = ok(target, "ls", "/").out
    if listed == "[box, zookeeper]\n":
        with timeouts.limit():
            assert time.monotonic() - begun < 2, "the TTL was over"
    assert listed == "[box, ttl, zookeeper]\n"
    ok(target, "delete", "/box/k")
    harness.poll_until(lambda: ok(target, "ls", "/").out == "[zookeeper]\n", 10, "both are deleted")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_import_as_editors_save_it(service, conn, top, encoding):
    text = json.dumps({"nodes": [{"path": "/x", "data": "żółw"}]}, ensure_ascii=False, indent=1)
    ok(service, "import", "-", f"{top}/x", data=text.replace("\n", "\r\n").encode(encoding))
    assert conn.get(f"{top}/x")[0].decode() == "żółw"


def test_files_that_cannot_be(service, top, tmp_path):
    assert "No such file" in run(service, "import", str(tmp_path / "none"), f"{top}/x").err
    assert "cannot be written" in run(service, "export", top, str(tmp_path / "no" / "file")).err
    answer = run(service, "export", f"{top}/none", str(tmp_path / "file"))
    assert answer.code == NO and os.listdir(tmp_path) == []
