# SPDX-License-Identifier: Apache-2.0
"""The ACLs that a link copies. krights_test.c has the rules, and these tests their way through two
clusters."""
import kclient
import pytest
from kclient import ALLOW, DENY, LITERAL, PREFIXED, acl_entry
from linked import (
    ALTER,
    COPYING,
    DRY_RUN,
    ENDED,
    FAILOVER,
    ONE,
    PROMOTE,
    RESTORE,
    REVERSE,
    Link,
)
from logins import AUTHORIZER

TYPES = {"T": 2, "G": 3, "X": 5}
ALL, LOSS_ACL = 2, 5


def entry(word):
    """T:orders:ann or G:app~:!eve. The ~ makes a prefix, and the ! a denial."""
    kind, name, user = word.split(":")
    return acl_entry(TYPES[kind], name.rstrip("~"), "User:" + user.lstrip("!"), ALL,
                     DENY if "!" in user else ALLOW, PREFIXED if "~" in name else LITERAL)


def add(site, words):
    site.client.ask("create_acls", 1, creations=[entry(word) for word in words.split()])


def remove(site, words):
    site.client.ask("delete_acls", 1, filters=[
        {"resource_type_filter": e["resource_type"], "resource_name_filter": e["resource_name"],
         "pattern_type_filter": e["resource_pattern_type"], "principal_filter": e["principal"],
         "host_filter": "*", "operation": ALL, "permission_type": e["permission_type"]}
        for e in map(entry, words.split())])


def acls(site):
    letters = {number: letter for letter, number in TYPES.items()}
    return {f"{letters[r['resource_type']]}:{r['resource_name']}"
            f"{'~' * (r['pattern_type'] == PREFIXED)}:{'!' * (a['permission_type'] == DENY)}"
            f"{a['principal'].removeprefix('User:')}"
            for r in site.client.ask("describe_acls", 1, **kclient.ALL_ACLS)["resources"]
            for a in r["acls"]}


def wait_acls(link, words):
    link.target.client.wait(lambda: acls(link.target) == set(words.split()),
                            lambda: f"{acls(link.target)} is not {words}: {link.describe()}")


def lost_acls(response):
    return [loss["name"] for loss in response.get("losses", []) if loss["kind"] == LOSS_ACL]


def test_wide_acls_are_narrowed_and_follow_again_after_a_drill(sites):
    source, target = sites(ONE, ONE, properties=AUTHORIZER)
    source.topic("t")
    for group in "app", "both":
        source.client.commit(group, "t", 0)
    target.topic("own")
    for group in "both", "own":
        target.client.commit(group, "own", 0)
    target.client.producer("till-own")
    link = Link(target, "east").create(source, "t", prefix="e.", excluded_groups="no.*")
    link.wait_offset("app", "e.t", 0)
    add(source, "T:*:u T:t~:!v T:own:u G:*:u G:no:u X:*:u X:till-~:v X:job-~:v")
    link.ask(ALTER, copies_acls=1)
    copied = "T:e.t:u T:e.t:!v G:app:u X:app-~:u X:job-~:u X:job-~:v"
    wait_acls(link, copied)
    assert lost_acls(link.send(PROMOTE + DRY_RUN)) == ["both", "both-", "till-"]

    link.end(FAILOVER)
    target.client.producer("job-of-the-drill")
    remove(source, "T:*:u")
    link.accept(RESTORE)
    wait_acls(link, copied.replace("T:e.t:u", ""))


def test_no_revocation_is_lost_on_the_way_there_and_back(sites):
    first, second = sites(ONE, ONE, properties=AUTHORIZER)
    first.topic("t")
    add(first, "T:t:before T:t:after T:t:kept T:*:wide T:*:late")
    there = Link(second, "east").create(first, "t", copies_acls=1)
    wait_acls(there, "T:t:before T:t:after T:t:kept T:t:wide T:t:late")
    remove(second, "T:t:before T:t:wide")
    there.wait_copied("t")
    response = there.ask(PROMOTE)
    assert "an administrator has deleted it here" in " ".join(response["warnings"])
    there.wait_state("t", ENDED)

    back = Link(first, "east")
    assert "User:wide" in back.refusal(REVERSE, **back.fields_for(second))
    back.reverse(second).wait_state("t", COPYING)
    remove(second, "T:t:after T:t:late")
    add(second, "T:t:new")
    wait_acls(back, "T:t:kept T:t:new T:*:wide T:*:late")
    assert lost_acls(back.send(PROMOTE + DRY_RUN)) == ["t", "t"]  # wide and late
    back.accept(PROMOTE)
    back.wait_state("t", ENDED)

    remove(first, "T:t:new")
    there.reverse(first)
    wait_acls(there, "T:t:kept")


@pytest.mark.parametrize("claim", [{}, {"sasl.oauthbearer.groups.claim.name": "groups"}])
def test_a_denial_for_a_group_needs_the_claim(sites, claim):
    source, target = sites(ONE, ONE, properties={**AUTHORIZER, **claim})
    source.topic("t")
    source.client.ask("create_acls", 1, creations=[
        {**entry("T:*:u"), "principal": "Group:staff"},
        {**entry("T:t~:!u"), "principal": "Group:guests"}])
    link = Link(target, "east").create(source, "t", copies_acls=1)
    wait_acls(link, "T:t:Group:staff T:t:!Group:guests")
    link.wait_copied("t")
    warnings = " ".join(link.send(PROMOTE + DRY_RUN)["warnings"])
    assert ("forbids Group:guests" in warnings) == (not claim)


def test_a_mirror_stays_closed_without_its_last_acl(sites):
    source, = sites(ONE, properties=AUTHORIZER)
    target, = sites(ONE, properties={**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    source.topic("t")
    add(source, "T:*:u")
    link = Link(target, "east").create(source, "t", copies_acls=1)
    wait_acls(link, "T:t:u")
    remove(source, "T:*:u")
    wait_acls(link, "T:t:!reeve-link-nobody")


@pytest.mark.long
def test_two_thousand_mirrors_get_twenty_wildcards_before_a_promotion(sites):
    source, target = sites(ONE, ONE, properties={**AUTHORIZER, "link.sync.interval.ms": 1000})
    topics = [f"company.department.topic-{i:04}" for i in range(2000)]
    source.client.ask("create_topics", 4, timeout_ms=60000, topics=[
        {"name": t, "num_partitions": 1, "replication_factor": 1} for t in topics])
    link = Link(target, "east").create(source, ".*", copies_acls=1)

    def count():
        return [m["state"] for m in link.describe()["mirrors"].values()].count(COPYING)
    while (before := count()) < len(topics):
        target.wait(lambda n=before: count() > n, f"more than {before} mirrors")
    add(source, " ".join(f"T:*:user{i}" for i in range(20)))
    link.ask(PROMOTE)
    assert len(acls(target)) == 40000
    link.wait_state(topics[-1], ENDED)
    remove(target, f"T:{topics[7]}:user3")
    back = Link(source, "east")
    assert lost_acls(back.send(REVERSE + DRY_RUN, **back.fields_for(target))) == [topics[7]]
    back.reverse(target)
    add(target, f"T:{topics[7]}:new")
    wait_acls(back, " ".join(f"T:*:user{i}" for i in range(20)) + f" T:{topics[7]}:new")
