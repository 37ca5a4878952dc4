# SPDX-License-Identifier: Apache-2.0
"""One request changes thousands of ACLs, quotas or credentials, as that of MirrorMaker 2 does."""
import collections

import pytest
from administer import LITERAL, TOPIC, acl_entry
from cluster import Cluster
from kwire import ask, error_names

READ, ALLOW, ANY = 3, 3, 1
MOST = 10000  # KLIMIT_NEW_ENTITIES
SIZES = [1200, pytest.param(MOST, marks=pytest.mark.long)]


@pytest.fixture
def port(tmp_path):
    with Cluster(tmp_path, ["broker,controller"], {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS"}) as c:
        yield c.start().nodes[0].port


def errors(results):
    return collections.Counter(error_names()[r["error_code"]] for r in results)


def acl_filter(topic):
    return {"resource_type_filter": TOPIC, "resource_name_filter": topic,
            "pattern_type_filter": LITERAL, "principal_filter": None, "host_filter": None,
            "operation": ANY, "permission_type": ANY}


@pytest.mark.parametrize("n", SIZES)
def test_acls(port, n):
    def create(topics, users):
        return errors(ask(port, "create_acls", 1, creations=[
            acl_entry(TOPIC, f"t{i}", f"User:{user}", READ, ALLOW)
            for user in users for i in range(topics)])["results"])

    def stored():
        return {r["resource_name"]: {a["principal"] for a in r["acls"]}
                for r in ask(port, "describe_acls", 1, **acl_filter(None))["resources"]}

    assert create(MOST + 1, "a") == {"POLICY_VIOLATION": MOST + 1} and not stored()
    assert create(n, "ab") == {"NONE": 2 * n}
    assert create(n + 1, "ab") == {"NONE": 2 * n + 2}  # the next round of MirrorMaker
    assert stored() == {f"t{i}": {"User:a", "User:b"} for i in range(n + 1)}
    done = ask(port, "delete_acls", 1, filters=[acl_filter(f"t{i}") for i in range(n)])
    assert errors(m for f in done["filter_results"] for m in f["matching_acls"]) == {"NONE": 2 * n}
    assert list(stored()) == [f"t{n}"]


def test_the_acls_of_one_topic_are_deleted_one_by_one(port):
    entry = acl_entry(TOPIC, "t", "User:a", READ, ALLOW)
    assert errors(ask(port, "create_acls", 1, creations=[entry] * 20001)["results"]) == {
        "POLICY_VIOLATION": 20001}
    users = [f"User:{i}" for i in range(2000)]
    made = ask(port, "create_acls", 1,
               creations=[acl_entry(TOPIC, "t", user, READ, ALLOW) for user in users])
    assert errors(made["results"]) == {"NONE": len(users)}
    done = ask(port, "delete_acls", 1,
               filters=[acl_filter("t") | {"principal_filter": user} for user in users])
    assert [[m["principal"] for m in f["matching_acls"] if not m["error_code"]]
            for f in done["filter_results"]] == [[user] for user in users]


@pytest.mark.parametrize("n", SIZES)
def test_quotas_and_credentials(port, n):
    def set_quotas(count):
        return errors(ask(port, "alter_client_quotas", 0, entries=[
            {"entity": [{"entity_type": "user", "entity_name": f"q{i}"}],
             "ops": [{"key": "producer_byte_rate", "value": 1000.0}]}
            for i in range(count)])["entries"])

    def set_passwords(count):
        return errors(ask(port, "alter_user_scram_credentials", 0, upsertions=[
            {"name": f"u{i}", "mechanism": mechanism, "iterations": 4096, "salt": b"salt",
             "salted_password": bytes(32 * mechanism)}
            for mechanism in (1, 2) for i in range(count)])["results"])

    for change in set_quotas, set_passwords:
        assert change(MOST + 1) == {"POLICY_VIOLATION": MOST + 1}
        assert change(n) == {"NONE": n}
    assert len(ask(port, "describe_client_quotas", 0, components=[])["entries"]) == n
    users = ask(port, "describe_user_scram_credentials", 0,
                users=[{"name": f"u{i}"} for i in range(MOST)])["results"]
    assert sum(len(u["credential_infos"]) == 2 for u in users) == n
