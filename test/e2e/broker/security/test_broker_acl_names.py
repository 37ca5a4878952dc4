# SPDX-License-Identifier: Apache-2.0
"""As in Kafka's KRaft mode, an ACL may name a resource whose name no znode can have."""
from administer import LITERAL, acl_entry
from cluster import Cluster
from kwire import ask, error_names

GROUP, PREFIXED, ALL, DENY, ANY = 3, 4, 2, 2, 1
DENIED = {"orders/eu": LITERAL, "..": LITERAL, "\N{HONEYBEE}": LITERAL, "/team/": PREFIXED}
EVERY_ACL = {"resource_type_filter": GROUP, "resource_name_filter": None,
             "pattern_type_filter": ANY, "principal_filter": None, "host_filter": None,
             "operation": ANY, "permission_type": ANY}


def test_such_acls_deny_until_they_are_deleted(tmp_path):
    def refused(groups):
        found = ask(port, "find_coordinator", 4, key_type=0, coordinator_keys=groups)
        return {c["key"] for c in found["coordinators"]
                if error_names()[c["error_code"]] == "GROUP_AUTHORIZATION_FAILED"}

    groups = ["orders/eu", "orders", "orders/us", "..", "\N{HONEYBEE}", "/team/a", "/team"]
    with Cluster(tmp_path, ["broker,controller"], {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found": "true"}) as c:
        port = c.start().nodes[0].port
        created = ask(port, "create_acls", 1, creations=[
            acl_entry(GROUP, name, "User:ANONYMOUS", ALL, DENY, pattern)
            for name, pattern in DENIED.items()])
        assert [r["error_code"] for r in created["results"]] == [0] * len(DENIED)
        c.stop()
        c.start()
        stored = ask(port, "describe_acls", 1, **EVERY_ACL)["resources"]
        assert {r["resource_name"]: r["pattern_type"] for r in stored} == DENIED
        assert refused(groups) == {"orders/eu", "..", "\N{HONEYBEE}", "/team/a"}
        ask(port, "delete_acls", 1, filters=[EVERY_ACL])
        assert not refused(groups)
