# SPDX-License-Identifier: Apache-2.0
"""Links that release 0.3 has made go on, and the shells and brokers of both releases fit."""
import contextlib
import itertools

import kclient
import pytest
import releases
from kshell import NO, Shell
from linked import COPYING, ENDED, ONE, THREE, Link, Site, batches_of, put, set_aside
from logins import AUTHORIZER
from releases import REEVE, V0_3
from tiered import EARLIEST

pytestmark = pytest.mark.long
NAME = "east"


@pytest.fixture
def old_site(tmp_path):
    def start(roles=ONE):
        site = Site(tmp_path / str(next(numbers)), roles, AUTHORIZER)
        return stack.enter_context(site).start(program=V0_3)

    numbers = itertools.count()
    with contextlib.ExitStack() as stack:
        yield start


def old_shell(site):
    return Shell(site.addresses, program=releases.binary(V0_3, "reeve"))


def create(source, target, topics, *options):
    old_shell(target).ok("link", "create", NAME, "--from", source.addresses, "--topics", topics,
                         *options)
    return Link(target, NAME, source)


def upgrade(site, *nodes):
    for node in nodes or site.nodes:
        node.replace(REEVE)
        site.settle()


def users(site):
    found = site.client.ask("describe_acls", 1, **kclient.ALL_ACLS)["resources"]
    return {acl["principal"].removeprefix("User:") for r in found for acl in r["acls"]}


def states(link):
    """A mirror's time changes with each of its states."""
    described = link.wait(
        lambda: (d := link.describe()) and all(m["state"] for m in d["mirrors"].values()) and d,
        "the brokers agree")
    return described["is_paused"], {
        topic: (m["state"], m["since_ms"]) for topic, m in described["mirrors"].items()}


def test_a_link_goes_on_through_a_rolling_upgrade_and_back(old_site):
    def goes_on():
        """Records, an offset, a grant and a revocation follow."""
        step = next(steps)
        offset = put(source, "t", b"key", b"value")
        source.client.commit("g", "t", offset + 1)
        source.client.allow(f"user{step}", "t")
        source.client.ask("delete_acls", 1, filters=[
            {**kclient.ALL_ACLS, "principal_filter": f"User:user{step - 1}"}])
        link.wait_copied("t")
        link.wait_offset("g", "t", offset + 1)
        link.wait(lambda: users(target) == {"own", f"user{step}"}, "the ACLs follow")

    source, target, steps = old_site(), old_site(THREE), itertools.count()
    source.topic("t", {"retention.ms": "123456789"}, partitions=3)
    target.client.allow("own", "t")
    link = create(source, target, "t", "--acls")
    goes_on()
    before = states(link)
    for program in REEVE, V0_3, REEVE:
        for node in target.nodes:
            node.replace(program)
            target.settle()
            goes_on()
    upgrade(source)
    goes_on()
    assert states(link) == before
    assert target.client.settings(kclient.TOPIC, "t", "retention.ms") == {"123456789"}
    assert Shell(target.addresses).json("link", "promote", NAME, "--yes")["losses"] == []
    put(target, "t", b"key", b"new")


def test_a_reversed_link_goes_on_and_is_reversed_again(old_site):
    a, b = old_site(), old_site()
    a.topic("t").fill(5)
    there = create(a, b, "t")
    there.wait_copied("t")
    old_shell(b).ok("link", "failover", NAME, "--yes")
    put(a, "t", b"key", b"only at a")
    put(b, "t", b"key", b"only at b")
    old_shell(a).ok("link", "reverse", NAME, "--from", b.addresses, "--yes")
    back = Link(a, NAME, b)
    for site in a, b:
        upgrade(site)
        b.client.commit("g", "t", offset := put(b, "t", b"key", b"value"))
        back.wait_copied("t")
        back.wait_offset("g", "t", offset)
    assert len(set_aside(a.nodes[0], "t")) == 1

    Shell(a.addresses).ok("link", "promote", NAME, "--yes")
    put(a, "t", b"key", b"at home")
    Shell(b.addresses).ok("link", "reverse", NAME, "--from", a.addresses, "--yes")
    assert there.wait_copied("t") == batches_of(a, "t", first=0)
    assert a.log("t").offset(EARLIEST) == 0


def test_the_old_shell_switches_new_brokers_but_accepts_no_loss(old_site):
    a, b = old_site(), old_site()
    a.topic("t").fill(5)
    there = create(a, b, "t")
    there.wait_copied("t")
    upgrade(a)
    upgrade(b)
    assert old_shell(b).json("link", "status", NAME)["state"] == "ok"
    for command in "pause", "resume":
        old_shell(b).ok("link", command, NAME)
    assert old_shell(b).ok("link", "promote", NAME, "--yes") == "promoted topic t\n"
    old_shell(a).ok("link", "reverse", NAME, "--from", b.addresses, "--yes")
    put(b, "t", b"key", b"copied")
    Link(a, NAME, b).wait_copied("t")

    old_shell(a).ok("link", "failover", NAME, "--yes")
    put(b, "t", b"key", b"only at b")
    assert "--accept-losses" in old_shell(b).fails(
        NO, "link", "reverse", NAME, "--from", a.addresses, "--yes")
    assert there.mirror("t")["state"] == ENDED


@pytest.mark.parametrize("upgraded", [0, 1, 2])
def test_the_new_shell_directs_old_brokers_and_a_dry_run_changes_nothing(old_site, upgraded):
    source, target = old_site(), old_site(THREE)
    for topic in "promoted", "failed":
        source.topic(topic, partitions=3).fill(5)
    link = create(source, target, "promoted|failed")
    for topic in "promoted", "failed":
        link.wait_copied(topic)
    for node in target.nodes[:upgraded]:
        upgrade(target, node)
    shell, before = Shell(target.addresses), states(link)
    for node, command in itertools.product(target.nodes, ("promote", "failover", "restore")):
        done = Shell(node.address).run("link", command, NAME, "--dry-run", "--yes")
        assert not done.returncode or b"earlier release" in done.stderr, done
    assert "earlier release" in shell.fails(NO, "link", "alter", NAME, "--archive")
    assert states(link) == before

    assert shell.ok("link", "promote", NAME, "promoted", "--yes") == "promoted topic promoted\n"
    assert link.mirror("failed")["state"] == COPYING
    shell.ok("link", "failover", NAME, "--yes")
    put(target, "failed", b"key", b"only at the target")
    back = "link", "reverse", NAME, "--from", target.addresses, "--yes"
    assert "earlier release" in Shell(source.addresses).fails(NO, *back, "--dry-run")
    assert Link(source, NAME).describe() is None
    Shell(source.addresses).ok(*back)
    Link(source, NAME, target).wait_copied("failed")
