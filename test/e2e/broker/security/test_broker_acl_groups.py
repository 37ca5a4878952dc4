# SPDX-License-Identifier: Apache-2.0
"""ACLs for the groups that a token names."""
import kwire
import pytest
from cluster import Cluster
from console_client import Browser
from harness import free_port, poll_until
from issuer import AUDIENCE, NAME, Key, key_set
from kshell import Shell
from logins import is_admitted
from token_listener import MODULE, log_in, message, serving, verdict

KEY = Key("k")
CLAIM = "https://example.com/groups"


def token(*groups, **more):
    return KEY.token(**{CLAIM: list(groups)}, **more)


@pytest.fixture(scope="module", name="b")
def broker(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("groups"), free_port()
    (folder / "keys").write_text(key_set([KEY]))
    with serving(folder, f"file:{folder}/keys", sasl_oauthbearer_groups_claim_name=CLAIM,
                 super_users="User:ANONYMOUS;User:root;Group:staff", console_access="all",
                 authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
                 delegation_token_secret_key="key",
                 console_listener=f"http://127.0.0.1:{port}") as b:
        b.console_port, b.sh = port, Shell(b.address)
        for topic in ("open", "secret"):
            b.sh.ok("topic", "create", topic)
        # With so many ACLs, the verdicts of a resource are cached.
        others = [word for i in range(9) for word in ("--allow-principal", f"Group:other-{i}")]
        b.sh.ok("acl", "create", "--allow-principal", "Group:staff", "--allow-principal", "ben",
                *others, "--operation", "All", "--topic", "*", "--group", "*", "--cluster")
        b.sh.ok("acl", "create", "--deny-principal", "Group:guests", "--operation", "All",
                "--topic", "sec", "--resource-pattern-type", "prefixed")
        yield b


def visible(conn):
    return sorted(t["name"] for t in conn.ask("metadata", 4, {"topics": None})["topics"]
                  if not t["is_internal"])


@pytest.mark.parametrize("user, groups, topics", [
    ("ann", ["staff"], ["open", "secret"]), ("ann", ["staff", "guests"], ["open"]),
    ("ben", ["guests"], ["open"]), ("root", ["guests"], ["open", "secret"]),
    ("staff", [], []), ("ann", ["ben", "Staff", "staff,x", "*"], []),
    ("ann", [f"{i:03}-{i:026}" for i in range(998)] + ["guests", "staff"], ["open"])])
def test_a_denial_for_any_group_wins(b, user, groups, topics):
    with kwire.Conn(b.token_port) as conn:
        log_in(conn, message(token(*groups, sub=user)))
        assert visible(conn) == topics


def test_no_group_is_dropped(b):
    for groups in ([str(i) for i in range(1001)], ["a" * 32000], ["a\nstaff"], [{"id": "guests"}]):
        assert verdict(b.token_port, token(*groups)) == "refused"
    overage = KEY.token(_claim_names={CLAIM: "src1"})  # of Entra ID
    assert verdict(b.token_port, overage) == "refused"
    b.wait_logged("too many groups")


def test_a_new_token_replaces_the_groups(b):
    with kwire.Conn(b.token_port) as conn:
        for groups, topics in ((["staff"], ["open", "secret"]), ([], []),
                               (["staff", "guests"], ["open"]), (["staff"], ["open", "secret"])):
            log_in(conn, message(token(*groups)))
            assert visible(conn) == topics


@pytest.mark.parametrize("groups, error", [(["staff"], 0), (["staff", "guests"], 65)])
def test_no_delegation_token_escapes_a_denial(b, groups, error):
    with kwire.Conn(b.token_port) as conn:
        log_in(conn, message(token(*groups, sub="ben")))
        assert conn.ask("create_delegation_token", 2, {"renewers": []})["error_code"] == error


def test_a_pattern_finds_what_the_groups_may_describe(b):
    def joins():
        b.ask("find_coordinator", 0, key="g")
        answer = conn.ask("consumer_group_heartbeat", 1, request)
        request["member_epoch"] = answer["member_epoch"]
        return answer["assignment"] and answer["assignment"]["topic_partitions"]

    request = {"group_id": "g", "member_id": "m", "rebalance_timeout_ms": 60000, "rack_id": None,
               "subscribed_topic_regex": "open|secret", "subscribed_topic_names": None,
               "topic_partitions": [], "instance_id": None, "server_assignor": None}
    with kwire.Conn(b.token_port) as conn:
        log_in(conn, message(token("staff", "guests")))
        assert len(poll_until(joins, 30)) == 1


def acl(verb, permission, principal):
    return {"verb": verb, "resource_type": "cluster", "resource_name": "kafka-cluster",
            "pattern_type": "literal", "principal": principal, "host": "*", "operation": "All",
            "permission": permission}


def test_the_console(b):
    def as_member(*groups):
        return Browser(b.console_port).ready().log_in(token=token(*groups))

    staff = as_member("staff", "ops")
    assert {"open", "secret"} <= set(staff.names("topics"))
    assert "secret" not in as_member("staff", "guests").names("topics")
    assert as_member().names("topics") == []
    for change in (acl("add", "Deny", "Group:ops"), acl("remove", "Allow", "Group:staff")):
        assert "You would lose" in staff.post("change-acls", **change)["warnings"][0]
    assert staff.post("change-acls", **acl("add", "Deny", "Group:none")) == {"warnings": []}
    assert staff.status("POST", "change-acls", **acl("add", "Allow", "Group:")) == 400


def test_a_group_admits_nodes_to_the_controller(tmp_path):
    (tmp_path / "keys").write_text(key_set([KEY]))
    (tmp_path / "token").write_text(token(sub="node"))
    with Cluster(tmp_path, ["broker,controller"]) as c:
        c.set({"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
               "sasl.enabled.mechanisms": "OAUTHBEARER", "super.users": "User:ANONYMOUS",
               "sasl.mechanism.controller.protocol": "OAUTHBEARER",
               "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
               "sasl.oauthbearer.jwks.endpoint.url": f"file:{tmp_path}/keys",
               "sasl.oauthbearer.token.endpoint.url": f"file:{tmp_path}/token",
               "sasl.oauthbearer.expected.issuer": NAME,
               "sasl.oauthbearer.groups.claim.name": CLAIM,
               "sasl.oauthbearer.expected.audience": AUDIENCE})
        node = c.nodes[0].launch().wait_ready()
        Shell(node.address).ok("acl", "create", "--allow-principal", "Group:nodes", "--cluster",
                               "--deny-principal", "Group:retired", "--operation", "ClusterAction")
        for groups, expected in ((["nodes"], True), (["nodes", "retired"], False), ([], False)):
            with kwire.Conn(node.controller_port) as conn:
                log_in(conn, message(token(*groups)))
                assert is_admitted(conn) == expected


def test_the_shell_warns_of_a_denial_for_a_group(b, tmp_path):
    (tmp_path / "token").write_text(token("staff"))
    (tmp_path / "client").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
        f"sasl.jaas.config={MODULE};\nsasl.oauthbearer.token.endpoint.url=file:{tmp_path}/token\n")
    deny = ("acl", "create", "--deny-principal", "Group:staff", "--operation", "All", "--cluster",
            "--dry-run")
    with_token = Shell(f"127.0.0.1:{b.token_port}", "-F", tmp_path / "client")
    assert b"you lose the right to manage ACLs" in with_token.run(*deny).stderr
    assert b"you lose" not in b.sh.run(*deny).stderr
    assert "Group:guests" in with_token.ok("acl", "list", "--principal", "Group:guests")
