# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka aside` lists, exports, produces and removes the records that were set aside."""
import json
import pathlib

import kshell
import pytest
from cluster import Cluster

STRAY = f"t-0.{'0' * 32}-stray"
FILE = f"{0:020}.log"


@pytest.fixture
def node(tmp_path):
    with Cluster(tmp_path, ["broker,controller"], {"console.listener": "off"}) as c:
        (node,) = c.start().nodes
        node.shell = kshell.Shell(node.address)
        for topic in ("t", "found"):
            node.shell.ok("topic", "create", topic)
        yield node


def segment(node, *words):
    """The bytes of a log with one batch for each word."""
    for word in words:
        node.shell.ok("produce", "t", "--key", "k", input=word)
    return pathlib.Path(node.data, "t-0", FILE).read_bytes()


def test_from_the_finding_to_the_removal(node):
    shell, data = node.shell, pathlib.Path(node.data)
    whole = segment(node, "first", "second", "third", "fourth")
    node.stop()
    (data / STRAY).mkdir()
    (data / STRAY / f"{FILE}.damaged-1").write_bytes(whole.replace(b"second", b"sec\0nd")[:-3])
    (data / "t-0" / f"{FILE}.committed.aside").write_bytes(whole)
    node.start()
    assert b"reeve kafka aside" in shell.run("status").stdout

    sizes = sorted(f["bytes"] for f in shell.json("aside", "list")["files"])
    assert sizes == [len(whole) - 3, len(whole)]
    done = shell.run("aside", "export", f"{STRAY}/{FILE}.damaged-1", "--format", r"%o %v\n")
    assert (done.returncode, done.stdout) == (kshell.OK, b"0 first\n2 third\n")
    assert b"is damaged" in done.stderr
    name = f"t-0/{FILE}.committed.aside"
    lines = shell.ok("aside", "export", name, "--json", "--offset", 3).splitlines()
    assert [(r["offset"], r["key"], r["value"]) for r in map(json.loads, lines)] == [
        (3, "k", "fourth")]
    shell.ok("aside", "produce", name, "--to", "found", "--until-offset", 2)
    assert shell.ok("consume", "found", "-K", "=") == "k=first\nk=second\n"

    assert "--yes" in shell.fails(kshell.USAGE, "aside", "remove", "t")
    assert "a file of found" in shell.fails(kshell.NO, "aside", "remove", "t", "found", "--yes")
    shell.ok("aside", "remove", "t", "--yes", "--force")
    assert shell.json("aside", "list") == {"files": []}
    assert not (data / STRAY).exists()
    assert len(shell.ok("consume", "t").split()) == 4


def test_a_request_reaches_no_other_file(node):
    segment(node, "a")
    pathlib.Path(node.data, "x.aside").write_text("x")
    for path in (f"t-0/{FILE}", "t-0/../x.aside", "x.aside", "../x.aside", f"t-0/{FILE}\0.aside"):
        path = f"{node.data}/{path}"
        assert node.ask("read_aside", 0, path=path, position=0)["error_code"]
        assert node.ask("remove_aside", 0, path=path, is_forced=True)["error_code"]
    assert node.shell.ok("consume", "t") == "a\n"
