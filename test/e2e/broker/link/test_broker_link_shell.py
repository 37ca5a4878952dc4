# SPDX-License-Identifier: Apache-2.0
"""What operators see of links: the shell, the findings, the metrics and the console."""
import json
import re

import kshell
import linked
import pytest
from kshell import NO, OK, USAGE


@pytest.fixture
def shell(target):
    return kshell.Shell(target.addresses)


def status(shell, name):
    return json.loads(shell.run("link", "status", name, "--json").stdout)


def test_a_link_is_made_changed_and_promoted(source, target, shell, name):
    source.topic(name, partitions=2).fill(5)
    source.topic(f"{name}.taken")
    target.topic(f"{name}.taken")
    made = shell.run("link", "create", name, "--from", source.addresses, "--topics", f"{name}.*",
                     "--no-groups", "--rate", "2M", "--set", "retention.ms=1h")
    assert (made.returncode, made.stdout.decode()) == (
        OK, f"created link {name}\nmirroring topic {name}\n"), made
    assert f"warning: {name}.taken is not mirrored" in made.stderr.decode()
    assert name in shell.complete("link", "status", "")
    link = linked.Link(target, name, source)
    link.wait(lambda: status(shell, name)["troubles"], "the trouble")
    assert f"{name}.taken" in shell.fails(NO, "link", "status", name)

    assert shell.json("link", "alter", name, "--topics", name, "--rate", 0, "--replicas", 1) == {
        "name": name, "topics": [name], "warnings": []}
    link.wait_copied(name)
    link.wait(lambda: status(shell, name).items() >= {"state": "ok", "lag": 0}.items(), "no lag")
    shown = shell.json("link", "status", name)
    assert shown.items() >= {
        "from": source.addresses, "topics": name, "groups": "", "acls": False, "paused": False,
        "rate": None, "replicas": 1, "settings": {"retention.ms": "3600000"}}.items()
    assert [(p["partition"], p["end_offset"]) for p in shown["mirrors"][0]["partitions"]] == [
        (0, 5), (1, 0)]
    assert re.search(rf"(?m)^{name} +2 +0 +\S+ +0 +copying$", shell.ok("link", "status", name))
    assert re.search(rf"(?m)^{name}-0 +\d+ +5 +5 +0 ", shell.ok("link", "status", name, name))

    assert shell.ok("link", "pause", name) == f"paused link {name}\n"
    assert [row["STATE"] for row in shell.table("link", "list") if row["LINK"] == name] == ["paused"]
    assert "resume it first" in shell.fails(NO, "link", "promote", name, "--yes")
    shell.ok("link", "alter", name, "--unset", "retention.ms")
    shell.ok("link", "resume", name)
    assert status(shell, name).items() >= {"paused": False, "settings": {}}.items()

    assert "is still a mirror" in shell.fails(NO, "link", "delete", name)
    assert "add --yes" in shell.fails(USAGE, "link", "promote", name)
    assert shell.ok("link", "promote", name, "--yes") == f"promoted topic {name}\n"
    shell.ok("produce", name, input="own\n")
    assert re.search(rf"(?m)^{name}-0 +ended at offset 5$", shell.ok("link", "status", name, name))
    assert "add --yes" in shell.fails(USAGE, "link", "delete", name)
    assert shell.ok("link", "delete", name, "--yes") == f"deleted link {name}\n"
    assert f"there is no link {name}" in shell.fails(NO, "link", "status", name)


def test_a_failover_is_reversed(source, target, shell, link, name):
    log = source.topic(name).fill(5)
    link.wait_copied(name)
    shell.ok("link", "pause", name)
    log.fill(3)
    code, shown = shell.in_terminal("link", "failover", name, typed=b"n\n")
    assert code == NO and f"End the copying of topic {name} at once".encode() in shown
    assert shell.json("link", "failover", name, "--yes")["partitions"] == [
        {"topic": name, "partition": 0, "end_offset": 5, "source_end_offset": 5, "missing": 0}]
    assert re.search(rf"(?m)^{name}-0 +5 +- +-$", shell.ok("link", "failover", name))
    shell.ok("produce", name, input="own\n")

    old, back = kshell.Shell(source.addresses), linked.Link(source, name, target)
    reverse = ("link", "reverse", name, "--from", target.addresses)
    assert "add --yes" in old.fails(USAGE, *reverse)
    assert old.ok(*reverse, "--yes") == f"mirroring topic {name}\n"
    assert back.mirror(name)["state"] == linked.COPYING
    back.wait_copied(name)
    old.ok("link", "failover", name, "--yes")
    old.ok("link", "delete", name, "--yes")


@pytest.mark.parametrize("words, code, message", [
    ("create x --topics a", USAGE, "--from HOST:PORT"),
    ("create x --from SOURCE", USAGE, "--topics PATTERN"),
    ("create x --from SOURCE --topics (", NO, "no regular expression"),
    ("create x --from SOURCE --topics a --set cleanup.policy+=compact", USAGE, "a whole value"),
    ("create x --from SOURCE --topics a --source-config /nonexistent", USAGE, "/nonexistent"),
    ("alter x", USAGE, "no option says what to change"),
    ("alter x --acls --no-acls", USAGE, "exclude each other"),
    ("alter x --source-config /dev/null", USAGE, "needs --from"),
    ("pause x", NO, "there is no link x"),
    ("failover x --yes", NO, "there is no link x"),
])
def test_mistakes_are_named(source, shell, words, code, message):
    assert message in shell.fails(code, "link", *words.replace("SOURCE", source.addresses).split())
