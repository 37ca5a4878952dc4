# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka aside` lists, exports, produces and removes the records that were set aside."""
import gzip
import json
import os
import pathlib
import resource
import time

import kshell
import kwire
import pytest
from cluster import Cluster

STRAY = f"t-0.{'0' * 32}-stray"
FILE = f"{0:020}.log"
GZIP, TRANSACTIONAL, CONTROL = 1, 0x10, 0x20
NOW_MS = int(time.time() * 1000)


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
    shell, folder = node.shell, pathlib.Path(node.data)
    whole = segment(node, "first", "second", "third", "fourth")
    node.stop()
    (folder / STRAY).mkdir()
    (folder / STRAY / f"{FILE}.damaged-1").write_bytes(whole.replace(b"second", b"sec\0nd")[:-3])
    (folder / "t-0" / f"{FILE}.committed.aside").write_bytes(whole)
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
    assert not (folder / STRAY).exists()
    assert len(shell.ok("consume", "t").split()) == 4


def test_a_request_reaches_no_other_file(node):
    segment(node, "a")
    pathlib.Path(node.data, "x.aside").write_text("x")
    for path in (f"t-0/{FILE}", "t-0/../x.aside", "x.aside", "../x.aside", f"t-0/{FILE}\0.aside"):
        path = f"{node.data}/{path}"
        assert node.ask("read_aside", 0, path=path, position=0)["error_code"]
        assert node.ask("remove_aside", 0, path=path, is_forced=True)["error_code"]
    assert node.shell.ok("consume", "t") == "a\n"


def place(node, name, data):
    pathlib.Path(node.data, "t-0", name).write_bytes(data)
    return f"t-0/{name}"


def data(offset, value, producer):
    return kwire.batch([value], base=offset, attributes=TRANSACTIONAL | GZIP, producer=producer,
                       time=NOW_MS, data=gzip.compress(kwire.record(0, value)))


def marker(offset, commits, producer):
    return kwire.batch([bytes(6)], keys=[bytes([0, 0, 0, commits])], base=offset,
                       attributes=TRANSACTIONAL | CONTROL, producer=producer)


def test_only_committed_records_are_produced_without_a_word(node):
    name = place(node, "a.aside", b"".join([
        data(0, b"aborted", 1), data(1, b"committed", 2), marker(2, False, 1), marker(3, True, 2),
        kwire.message(b"old", offset=4, time=NOW_MS), data(5, b"open", 1)]))
    done = node.shell.run("aside", "produce", name, "--to", "found")
    assert b"1 aborted, and 1 whose outcome is not in the file" in done.stderr
    node.shell.ok("aside", "produce", name, "--to", "found", "--pending", "--offset", 5)
    assert node.shell.ok("consume", "found").split() == ["committed", "old", "open"]
    lines = node.shell.ok("aside", "export", name).splitlines()
    assert [("aborted" in x.split("\t")[-1], "pending" in x) for x in lines] == [
        (True, False), (False, False), (False, False), (False, True)]


def test_a_transaction_ends_in_the_file_of_a_later_segment(node):
    place(node, "0.aside", b"".join([data(0, b"aborted", 1), data(1, b"committed", 2),
                                     data(2, b"open", 3)]))
    place(node, "3.aside", marker(3, False, 1))
    place(node, "4.aside", marker(4, True, 2))
    place(node, "6.aside", marker(6, True, 3))  # offset 5 may have aborted it
    done = node.shell.run("aside", "produce", "t", "--to", "found")
    assert b"1 aborted, and 1 whose outcome" in done.stderr
    assert node.shell.ok("consume", "found") == "committed\n"


def test_a_record_that_fits_only_when_it_is_compressed(node):
    large = b"x" * (2 << 20)
    name = place(node, "a.aside", data(0, large, 1) + marker(1, True, 1))
    node.shell.ok("aside", "produce", name, "--to", "found")
    assert node.shell.ok("consume", "found", "--format", "%S") == str(len(large))


def test_records_that_the_topic_will_not_keep(node):
    name = place(node, "a.aside", kwire.batch([b"old", b"new"], times=[1000, NOW_MS]))
    assert b"within minutes: 1." in node.shell.run("aside", "produce", name, "--to", "found").stderr
    node.shell.ok("topic", "create", "kept", "-c", "retention.ms=-1")
    assert b"retention" not in node.shell.run("aside", "produce", name, "--to", "kept").stderr


def test_odd_names(node):
    names = [place(node, name, kwire.batch([b"v"]))
             for name in ("a b\n\x1b[2J.aside", os.fsdecode(b"\xff.aside"), "x" * 249 + ".aside")]
    place(node, "empty.aside", b"")
    assert "\x1b" not in node.shell.ok("aside", "list")
    assert len(node.shell.json("aside", "list")["files"]) == 4
    for name in names:
        assert node.shell.ok("aside", "export", os.fsencode(name), "--format", "%v") == "v"
    assert "\x1b" not in node.shell.ok("aside", "remove", "t", "--yes", "--force")
    assert not node.folders("t-0/*.aside")


@pytest.mark.long
def test_a_file_that_is_larger_than_the_memory(node):
    """It has 256 MiB, and the command may allocate 96."""
    batch = kwire.batch([b"x" * 1000] * 512, attributes=TRANSACTIONAL, producer=1, time=NOW_MS)
    name = place(node, "large.aside", batch * 512)
    for words, end in ((["export", "--format", "."], b"." * 512 * 512),
                       (["produce", "--to", "found", "--pending"], b"262144 records to found\n")):
        with node.shell.start("aside", *words, name) as p:
            resource.prlimit(p.pid, resource.RLIMIT_DATA, (96 << 20, 96 << 20))
            out, err = p.communicate(timeout=kshell.WAIT_S)
        assert out.endswith(end), err
