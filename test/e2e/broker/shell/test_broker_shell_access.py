# SPDX-License-Identifier: Apache-2.0
"""reeve kafka acl, user and quota. The long way runs the same tests against Apache Kafka."""
import brokers
import harness
import pytest
from harness import free_port, poll_until
from kshell import NO, NO_CONNECTION, OK, USAGE, Shell


@pytest.fixture(scope="module", params=["reeve", *harness.long("kafka4")])
def node(request, tmp_path_factory):
    if request.param == "kafka4":
        yield request.getfixturevalue("kafka4")
        return
    b = brokers.Broker(tmp_path_factory.mktemp("access"), super_users="User:ANONYMOUS",
                       authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
                       sasl_enabled_mechanisms="SCRAM-SHA-256,SCRAM-SHA-512")
    b.login_address = f"127.0.0.1:{free_port()}"
    b.settings["listeners"] = f"PLAINTEXT://{b.address},SASL_PLAINTEXT://{b.login_address}"
    yield b.start()
    b.stop()


@pytest.fixture
def shell(node):
    return Shell(node.address)


def becomes(get, expected):
    """A node of Kafka learns of a change a moment after it has confirmed it."""
    poll_until(lambda: get() == expected, 30, lambda: f"{get()} is not {expected}")


def acls(shell, *options):
    return [" ".join(a.values()) for a in shell.json("acl", "list", *options)["acls"]]


def as_user(node, name, password, bits=256):
    return Shell(node.login_address, "-Xsecurity.protocol=SASL_PLAINTEXT",
                 f"-Xsasl.mechanism=SCRAM-SHA-{bits}", f"-Xsasl.username={name}",
                 f"-Xsasl.password={password}")


def is_admitted(*login):
    return as_user(*login).run("user", "list").returncode != NO_CONNECTION


def test_acls(shell):
    assert "created 6 ACLs" in shell.ok(
        "acl", "create", "--allow-principal", "ann", "--producer", "--consumer", "--idempotent",
        "--topic", "acl-a", "--group", "acl-g")
    shell.ok("acl", "create", "--deny-principal", "User:CN=bob,O=a:b", "--deny-host", "10.0.0.7",
             "--operation", "describe-configs,READ", "--topic", "acl-",
             "--resource-pattern-type", "PREFIXED")
    denials = ["topic acl- prefixed User:CN=bob,O=a:b 10.0.0.7 Read Deny",
               "topic acl- prefixed User:CN=bob,O=a:b 10.0.0.7 DescribeConfigs Deny"]
    own = [f"topic acl-a literal User:ann * {op} Allow"
           for op in ("Read", "Write", "Create", "Describe")]
    becomes(lambda: acls(shell, "--topic", "acl-a", "--resource-pattern-type", "match"),
            denials + own)
    assert acls(shell, "--principal", "CN=bob,O=a:b") == denials
    assert acls(shell, "--cluster", "--principal", "ann") == [
        "cluster kafka-cluster literal User:ann * IdempotentWrite Allow"]

    shell.ok("acl", "create", "--deny-principal", "eve", "--operation", "write", "-t", "acl-e",
             "--deny-host", "2001:0DB8::7")
    becomes(lambda: acls(shell, "--deny-host", "2001:db8::7"),
            ["topic acl-e literal User:eve 2001:db8:0:0:0:0:0:7 Write Deny"])
    assert "no ACL matches" in shell.fails(NO, "acl", "delete", "-t", "acl-e", "--producer", "-y")
    shell.ok("acl", "delete", "-t", "acl-e", "--producer", "--deny-principal", "eve", "-y")

    removal = ["acl", "delete", "--allow-principal", "ann", "--topic", "acl-a", "--producer"]
    assert "--yes" in shell.fails(USAGE, *removal)
    assert "would delete 3 ACLs" in shell.ok(*removal, "--dry-run")
    code, shown = shell.in_terminal(*removal, typed=b"y\n")
    assert code == OK
    assert b"Delete 3 ACLs?" in shown
    becomes(lambda: acls(shell, "--topic", "acl-a"), own[:1])
    assert "no ACL matches" in shell.fails(NO, "acl", "delete", "--topic", "acl-", "--yes")
    assert len(shell.json("acl", "delete", "--principal", "CN=bob,O=a:b", "-y")["acls"]) == 2


def test_names_stay_text(shell):
    name = "g\x1b[2J\n<b>"
    shown = shell.ok("acl", "create", "--allow-principal", name, "--operation", "read", "-g", "g")
    assert "\x1b" not in shown
    assert len(shown.splitlines()) == 3
    becomes(lambda: len(acls(shell, "--principal", name)), 1)
    shell.ok("acl", "delete", "--principal", name, "-y")


def test_a_first_acl_is_announced(shell, tmp_path):
    def warnings(at, command):
        done = at.run("acl", "create", "--operation", "describe", *command.split())
        assert done.returncode == OK, done
        return done.stderr.decode()

    assert not warnings(shell, "--allow-principal link --cluster --topic * --dry-run")
    b = brokers.Broker(tmp_path, allow_everyone_if_no_acl_found="true",
                       authorizer_class_name="kafka.security.authorizer.AclAuthorizer").start()
    try:
        everyone = Shell(b.address)
        assert "allow.everyone.if.no.acl.found=true, so a first ACL closes each topic" in warnings(
            everyone, "--allow-principal link --topic *")
        assert not warnings(everyone, "--allow-principal ann --topic t")
        code, shown = everyone.in_terminal("acl", "create", "--allow-principal", "link",
                                           "--operation", "describe", "--cluster", typed=b"n\n")
        assert code == NO and b"you lose the right to manage ACLs" in shown
        assert not acls(everyone, "--cluster")
        assert "you lose" not in warnings(
            everyone, "--allow-principal ANONYMOUS --operation alter --cluster")
        assert not warnings(everyone, "--allow-principal link --cluster")
        assert "you lose" in warnings(everyone, "--deny-principal * --cluster")
    finally:
        b.stop()


def test_a_string_that_is_too_long_is_never_cut(broker):
    shell, key = Shell(broker.address), "leader.replication.throttled.replicas"
    said = shell.fails(NO, "group", "describe", "g" * 32768)
    assert "is too long; Kafka's protocol allows 32767 bytes" in said and len(said) < 10000
    assert b"client.id" in shell.run("topic", "list", "-X", "client.id=" + "c" * 32768).stderr
    shell.ok("topic", "create", "appended")
    answers = [broker.ask("incremental_alter_configs", 1, resources=[
        {"resource_type": 2, "resource_name": "appended", "configs": [
            {"name": key, "config_operation": 2,
             "value": ",".join(f"{i}:{node}" for i in range(3000))}]}])["responses"][0]
        for node in (1, 2)]
    assert not answers[0]["error_code"] and "would be too long" in answers[1]["error_message"]
    described = broker.ask("consumer_group_describe", 0, group_ids=["g" * 32767])["groups"][0]
    assert described["error_code"] and described["group_id"] == "g" * 32767


@pytest.mark.parametrize(("words", "reason"), [
    ("acl create --allow-principal a --operation read", "name a resource"),
    ("acl create -t t --operation read", "name a user"),
    ("acl create -t t --allow-principal a", "name the operations"),
    ("acl create -t t --allow-principal User: --producer", "needs a name"),
    ("acl create -t t --allow-principal a --consumer", "needs --group"),
    ("acl create -g g --allow-principal a --operation write", "for --group are All, Read,"),
    ("acl create -t t --allow-principal a --operation reed", 'no operation "reed"'),
    ("acl create -t t --deny-principal a --operation all --deny-host db1", "one IP address"),
    ("acl delete --yes", "name a resource or a principal"),
    ("user create a --mechanism plain", "SCRAM-SHA-256 or"),
    ("quota set producer_byte_rate=1", "whose quota"),
    ("quota set --user a producer_byte_rate=1,5", "a number above 0"),
    ("quota set --user <default> producer_byte_rate=1", "--user-defaults"),
    ("quota set --user= producer_byte_rate=1", "needs a name"),
    ("group list --state stabel", "one of Stable, Empty"),
    ("group list --type share --type classi", "one of classic,"),
    ("quota set --user a --ip ::1 producer_byte_rate=1", "cannot be combined")])
def test_wrong_usage(words, reason):
    assert reason in Shell(f"127.0.0.1:{free_port()}").fails(USAGE, *words.split())


def test_without_an_authorizer(broker):
    assert "has no authorizer" in Shell(broker.address).fails(NO, "acl", "list")


def test_users(node, shell, tmp_path):
    name = "zoe,a=b"  # Kafka admits only names in ASCII
    assert shell.ok("user", "create", name, input="pä ss\n") == f"created user {name}\n"
    becomes(lambda: is_admitted(node, name, "pä ss", 512), True)
    assert "needs Describe" in as_user(node, name, "pä ss").fails(NO, "acl", "list")
    assert "needs a right" in as_user(node, name, "pä ss").fails(NO, "user", "list")
    assert name in shell.ok("user", "list")
    assert "exists already" in shell.fails(NO, "user", "create", name, "--password", "x")

    (tmp_path / "password").write_bytes(b"\xef\xbb\xbfsecond\r\n")
    shell.ok("user", "alter", name, "--password-file", tmp_path / "password", "--iterations", 5000)
    becomes(lambda: is_admitted(node, name, "second", 512), True)
    assert "cannot log in" in as_user(node, name, "pä ss").fails(NO_CONNECTION, "user", "list")
    assert "one line of UTF-8" in shell.fails(NO, "user", "alter", name, input="x".encode("utf-16"))
    assert "not in UTF-8" in shell.fails(NO, "user", "alter", name, input="ä".encode("latin-1"))
    assert "empty" in shell.fails(USAGE, "user", "alter", name)
    assert b"differ" in shell.in_terminal("user", "alter", name, typed=b"a\nb\n")[1]
    assert shell.in_terminal("user", "alter", name, "--mechanism", "scram-sha-256",
                             typed=b"third\nthird\n")[0] == OK
    becomes(lambda: is_admitted(node, name, "third"), True)

    shell.ok("user", "delete", name, "--mechanism", "SCRAM-SHA-256", "--yes")
    becomes(lambda: shell.json("user", "list", name, name)["users"], [
        {"name": name, "credentials": [{"mechanism": "SCRAM-SHA-512", "iterations": 5000}]}])
    shell.ok("user", "delete", name, "--yes")
    becomes(lambda: name in shell.ok("user", "list"), False)
    assert "does not exist" in shell.fails(NO, "user", "delete", name, "--yes")
    assert "does not exist" in shell.fails(NO, "user", "list", name)


def test_only_a_terminal_is_told_the_cluster(shell):
    removal = ("quota", "unset", "--user", "told", "producer_byte_rate")
    assert b"Cluster " not in shell.run(*removal).stderr
    assert b": Removing quotas of " in shell.in_terminal(*removal)[1]


def test_quotas(shell):
    def quotas(*options):
        return shell.json("quota", "list", *options)["quotas"]

    shell.ok("quota", "set", "--user", "q", "producer_byte_rate=10M", "request_percentage=12.5")
    shell.ok("quota", "set", "--user", "q", "--client-defaults", "consumer_byte_rate=2048")
    shell.ok("quota", "set", "--user", "q", "consumer_byte_rate=1", "--dry-run")
    shell.ok("quota", "set", "--ip", "192.0.2.1", "connection_creation_rate=5")
    pair = {"entity": {"user": "q", "client_id": None}, "limits": {"consumer_byte_rate": 2048}}
    alone = {"entity": {"user": "q"},
             "limits": {"producer_byte_rate": 10 << 20, "request_percentage": 12.5}}
    becomes(lambda: len(quotas()), 3)
    assert quotas("--user", "q") == [pair, alone]
    assert quotas("--user", "q", "--strict") == [alone]
    assert shell.table("quota", "list", "--client-defaults") == [
        {"USER": "q", "CLIENT": "<default>", "IP": "-", "QUOTA": "consumer_byte_rate",
         "LIMIT": "2048"}]
    assert "consumer_byte_rate" in shell.fails(NO, "quota", "set", "--user", "q", "nonsense=1")
    shell.ok("quota", "unset", "--user", "q", "producer_byte_rate", "request_percentage")
    shell.ok("quota", "unset", "--ip", "192.0.2.1", "connection_creation_rate")
    becomes(quotas, [pair])
