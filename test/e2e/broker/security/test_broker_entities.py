# SPDX-License-Identifier: Apache-2.0
"""ACLs and quotas in their znodes: changes at the same time, and what Kafka finds there."""
import json

import pytest
from administer import acl_entry
from harness import poll_until
from kwire import Conn

TOPIC, LITERAL, READ, ALLOW, ANY = 2, 3, 3, 3, 1
INVALID_REQUEST, TOPIC_AUTHORIZATION_FAILED = 42, 29
AUTHORIZER = {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
              "allow.everyone.if.no.acl.found": "true"}


@pytest.fixture
def cluster(on_service):
    """Two brokers, and a client of their coordination service."""
    c = on_service(2, AUTHORIZER)
    return c.nodes, c.zk


def creation(principal, topic="t"):
    return acl_entry(TOPIC, topic, principal, READ, ALLOW)


def deletion(principal):
    return {"resource_type_filter": TOPIC, "resource_name_filter": "t",
            "pattern_type_filter": LITERAL, "principal_filter": principal, "host_filter": None,
            "operation": ANY, "permission_type": ANY}


def quota(user, key, value):
    return {"entries": [{"entity": [{"entity_type": "user", "entity_name": user}],
                         "ops": [{"key": key, "value": value, "remove": False}]}]}


def at_once(brokers, requests):
    """Sends each request on a connection of its own, then reads the responses."""
    conns = [Conn(brokers[i % len(brokers)].port) for i in range(len(requests))]
    for c, (name, version, values) in zip(conns, requests):
        c.send(c.frame(name, version, values))
    return [c.answer(name, version) for c, (name, version, _) in zip(conns, requests)]


def principals(zk):
    return {acl["principal"] for acl in json.loads(zk.get("/kafka-acl/Topic/t")[0])["acls"]}


def test_changes_of_one_znode_at_the_same_time_all_count(cluster):
    brokers, zk = cluster
    first, second = ([f"User:{x}{i}" for i in range(20)] for x in "ab")
    got = at_once(brokers, [("create_acls", 1, {"creations": [creation(p)]}) for p in first])
    assert [r["results"][0]["error_code"] for r in got] == [0] * 20
    assert principals(zk) == set(first)

    # Each ACL is deleted at the broker that has created it, which therefore knows it.
    at_once(brokers, [("delete_acls", 1, {"filters": [deletion(p)]}) for p in first] +
            [("create_acls", 1, {"creations": [creation(p)]}) for p in second])
    assert principals(zk) == set(second)

    keys = ["producer_byte_rate", "consumer_byte_rate", "request_percentage"]
    at_once(brokers, [("alter_client_quotas", 0, quota("ann", key, 50.0)) for key in keys])
    assert set(json.loads(zk.get("/config/users/ann")[0])["config"]) == set(keys)


def test_what_a_znode_cannot_hold_is_refused(cluster):
    brokers, zk = cluster
    c = Conn(brokers[0].port)

    def create(names):
        got = c.ask("create_acls", 1, {"creations": [creation(p) for p in names]})
        return {r["error_code"] for r in got["results"]}

    assert create(["User:ann"]) == {0}
    assert create([f"User:{i}" + "x" * 1500 for i in range(900)]) == {INVALID_REQUEST}
    assert create(["User:a\0b"]) == {INVALID_REQUEST}
    assert principals(zk) == {"User:ann"}


def test_acls_that_cannot_be_read_deny_and_are_kept(cluster):
    brokers, zk = cluster
    c = Conn(brokers[0].port)
    cut = b'{"version":1,"acls":[{"principal":"User:*","permissionType":"Deny"'
    zk.create("/kafka-acl/Topic/t", cut, makepath=True)
    asked = {"topics": [{"name": "t"}], "allow_auto_topic_creation": False}
    poll_until(lambda: c.ask("metadata", 4, asked)["topics"][0]["error_code"] ==
               TOPIC_AUTHORIZATION_FAILED, 20, "the topic is denied")
    got = c.ask("create_acls", 1, {"creations": [creation("User:ann")]})
    assert got["results"][0]["error_code"] == INVALID_REQUEST
    assert zk.get("/kafka-acl/Topic/t")[0] == cut


def test_a_tilde_is_written_as_kafka_writes_it_and_found_in_both_spellings(cluster):
    brokers, zk = cluster
    c = Conn(brokers[0].port)
    zk.create("/config/users/old~user", b'{"version":1,"config":{"producer_byte_rate":"7"}}')
    everybody = {"components": [], "strict": False}
    poll_until(lambda: c.ask("describe_client_quotas", 0, everybody)["entries"], 20, "the quota")
    for user in ("old~user", "new~user"):
        got = c.ask("alter_client_quotas", 0, quota(user, "consumer_byte_rate", 9.0))
        assert got["entries"][0]["error_code"] == 0
    assert sorted(zk.get_children("/config/users")) == ["new%7Euser", "old~user"]
    described = {e["entity"][0]["entity_name"]: len(e["values"])
                 for e in c.ask("describe_client_quotas", 0, everybody)["entries"]}
    assert described == {"old~user": 2, "new~user": 1}


def test_long_names_that_differ_at_the_end_have_their_own_znodes(cluster):
    brokers, zk = cluster
    c = Conn(brokers[0].port)
    for end in "ab":  # each "=" takes three bytes in the path
        got = c.ask("alter_client_quotas", 0, quota("=" * 500 + end, "consumer_byte_rate", 9.0))
        assert got["entries"][0]["error_code"] == 0
    assert sorted(zk.get_children("/config/users")) == ["%3D" * 500 + end for end in "ab"]


def test_entities_without_settings_leave_no_znodes(cluster):
    brokers, zk = cluster
    empty = b'{"version":1,"config":{}}'
    for path in "users/old", "ips/10.0.0.1", "brokers/7", "foreign/x":
        zk.create(f"/config/{path}", empty, makepath=True)
    zk.create("/kafka-acl-extended/prefixed/Group/g", b'{"version":1,"acls":[]}', makepath=True)
    zk.create("/kafka-acl/Topic/malformed", b"{", makepath=True)
    limited = b'{"version":1,"config":{"producer_byte_rate":"9"}}'
    for user, data in ("both", empty), ("kept", limited):
        multi = zk.transaction()  # or a sweep could take a parent before it has its child
        multi.create(f"/config/users/{user}")
        multi.create(f"/config/users/{user}/clients")
        multi.create(f"/config/users/{user}/clients/c", data)
        assert multi.commit()[-1] == f"/config/users/{user}/clients/c"
    conn = Conn(brokers[1].port)
    removal = quota("ann", "producer_byte_rate", 0.0)
    removal["entries"][0]["ops"][0]["remove"] = True
    left = {"/config/users": ["kept"], "/config/ips": [], "/config/brokers": [],
            "/config/foreign": ["x"], "/kafka-acl/Topic": ["malformed"],
            "/kafka-acl-extended/prefixed/Group": []}
    for _ in range(2):
        conn.ask("create_acls", 1, {"creations": [creation("User:ann")]})
        assert principals(zk) == {"User:ann"}
        deleted = conn.ask("delete_acls", 1, {"filters": [deletion("User:ann")]})
        assert [a["error_code"] for a in deleted["filter_results"][0]["matching_acls"]] == [0]
        for change in quota("ann", "producer_byte_rate", 50.0), removal, removal:
            assert conn.ask("alter_client_quotas", 0, change)["entries"][0]["error_code"] == 0
        poll_until(lambda: {path: zk.get_children(path) for path in left} == left, 20, "a sweep")


def test_a_change_ends_although_its_znode_is_deleted_at_once(cluster):
    brokers, zk = cluster
    zk.ensure_path("/kafka-acl/Topic")

    @zk.ChildrenWatch("/kafka-acl/Topic")
    def delete(names):
        for name in names:
            zk.delete_async(f"/kafka-acl/Topic/{name}")

    many = [creation("User:ann", f"t{i}") for i in range(500)]
    got = Conn(brokers[0].port).ask("create_acls", 1, {"creations": many})
    assert {r["error_code"] for r in got["results"]} == {0}
    # kazoo's stop() hangs if the watcher still sends.
    poll_until(lambda: not zk.get_children("/kafka-acl/Topic"), 60, "the last deletion")
