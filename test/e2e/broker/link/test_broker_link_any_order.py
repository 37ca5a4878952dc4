# SPDX-License-Identifier: Apache-2.0
"""Orders of commands that the manual does not suggest. `reeve-sim --commands` tries many more."""
import kclient
from linked import COPYING, ENDED, FAILOVER, ONE, RESTORE, Link
from logins import AUTHORIZER


def users(site):
    found = site.client.ask("describe_acls", 1, **kclient.ALL_ACLS)["resources"]
    return {acl["principal"].removeprefix("User:") for r in found for acl in r["acls"]}


def test_a_restoration_after_a_reversal_keeps_a_revocation(sites):
    a, b = sites(ONE, ONE, properties=AUTHORIZER)
    a.topic("t")
    there = Link(b, "east").create(a, "t", copies_acls=1)
    there.wait_state("t", COPYING)
    there.end(FAILOVER)
    b.client.allow("revoked", "t")
    back = Link(a, "east").reverse(b)
    back.wait(lambda: users(a) == {"revoked"}, "the ACL is copied")
    back.wait_state("t", COPYING)
    assert "the source mirrors it from this cluster" in there.refusal(RESTORE)
    assert there.mirror("t")["state"] == ENDED

    back.end(FAILOVER)
    b.client.ask("delete_acls", 1, filters=[kclient.ALL_ACLS])
    there.accept(RESTORE)
    a.client.allow("later", "t")
    there.wait(lambda: "later" in users(b), "ACLs follow again")
    assert users(b) == {"later"}
